/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Keys through a draft. Whether those that it names are there is found out first, since a list's callback may not yield. Then
 * they are merged into the list of the stored ones, which has the same order, and take the place of those with their names.
 */
#define D_LOGFAC LOG_FAC_VOS

#include <stdlib.h>
#include "base/log.h"
#include "vos/vos_draft_int.h"

enum presence { ABSENT, PRESENT, PRESENT_ARRAY };

static daos_key_t
name_of(const struct draft_key *key)
{
	return (daos_key_t){.iov_buf = (void *)key->probe.buf, .iov_buf_len = key->probe.bytes, .iov_len = key->probe.bytes};
}

/* ---- what is there; each returns an enum presence, or an error ---- */

/** @param names it. */
MAY_YIELD static int
akey_presence(const struct draft_key *akey, const struct vos_iter_param *param)
{
	const daos_iod_t     *last = akey->nr == 0 ? NULL : akey->iods[akey->nr - 1];
	struct vos_iter_entry ent;
	int                   rc;

	if (last != NULL && last->iod_size > 0)
		return last->iod_type == DAOS_IOD_ARRAY ? PRESENT_ARRAY : PRESENT;
	rc = vos_draft_first(akey, param, VOS_ITER_SINGLE, &ent);
	if (rc == -DER_NONEXIST)
		rc = vos_draft_first(akey, param, VOS_ITER_RECX, &ent);
	if (rc != 0)
		return rc == -DER_NONEXIST ? ABSENT : rc;
	return ent.is_array ? PRESENT_ARRAY : PRESENT;
}

struct other {
	const struct draft_key *dkey;
	bool                    found;
};

static int
other_look(const struct vos_iter_entry *ent, void *arg)
{
	struct other        *other = arg;
	struct vos_key_probe probe;
	struct draft_key     akey;
	int                  rc = vos_key_probe_init(&probe, vos_akey_kind(ent->oid), &ent->key);

	if (rc != 0)
		return rc;
	akey = vos_draft_key(other->dkey, &probe);
	other->found = !akey.replaces && akey.nr == 0;
	return other->found;
}

/** An akey of the draft is there, or a stored one that it does not name. */
MAY_YIELD static int
dkey_presence(const struct draft_key *dkey, const struct vos_iter_param *param)
{
	struct vos_iter_param below = *param;
	struct other          other = {.dkey = dkey};
	daos_anchor_t         anchor = {0};
	int                   rc = ABSENT;

	for (uint32_t i = 0; i < dkey->nr && rc == ABSENT; i++) {
		below.akey = name_of(&dkey->keys[i]);
		rc = akey_presence(&dkey->keys[i], &below);
	}
	if (rc != ABSENT || dkey->replaces)
		return MIN_OF(rc, (int)PRESENT);
	rc = vos_iterate(param, VOS_ITER_AKEY, &anchor, other_look, &other);
	return rc != 0 ? rc : other.found;
}

MAY_YIELD int
vos_draft_find(const struct vos_draft *draft, daos_epoch_t epoch, const daos_key_t *dkey, const daos_key_t *akey)
{
	struct vos_iter_param param = {.cont = draft->cont, .oid = draft->oid, .dkey = *dkey, .epoch = epoch};
	struct draft_key      key;
	int                   rc;

	if (akey != NULL)
		param.akey = *akey;
	rc = vos_draft_enter(draft, &param, akey != NULL, &key);
	if (rc == 0)
		rc = akey != NULL ? akey_presence(&key, &param) : dkey_presence(&key, &param);
	return rc == ABSENT ? -DER_NONEXIST : MIN_OF(rc, 0);
}

/* ---- lists ---- */

struct merge {
	const struct vos_iter_param *param;
	enum vos_iter_type           type;
	enum vos_key_kind            kind;
	const struct draft_key      *above;
	uint8_t                     *presence; /**< of each of its keys */
	uint32_t                     next;     /**< of them */
	daos_anchor_t               *anchor;
	bool                         seeks;   /**< for the key of the anchor, which has only the beginning of it */
	bool                         stopped; /**< by cb */
	vos_iter_cb_t                cb;
	void                        *arg;
};

MAY_YIELD static int
presence_find(struct merge *m, uint32_t first)
{
	struct vos_iter_param below = *m->param;
	int                   rc = 0;

	for (uint32_t i = first; i < m->above->nr && rc >= 0; i++) {
		const struct draft_key *key = &m->above->keys[i];

		*(m->type == VOS_ITER_DKEY ? &below.dkey : &below.akey) = name_of(key);
		rc = m->type == VOS_ITER_DKEY ? dkey_presence(key, &below) : akey_presence(key, &below);
		m->presence[i] = MAX_OF(rc, 0);
		if (i % VOS_ITER_SLICE_NR == VOS_ITER_SLICE_NR - 1)
			ult_yield();
	}
	return MIN_OF(rc, 0);
}

/** The list comes to a key. @ent NULL: it is not there. */
static int
key_pass(struct merge *m, const struct vos_key_probe *probe, const struct vos_iter_entry *ent)
{
	int rc;

	if (m->seeks) {
		m->seeks = !vos_anchor_names(m->anchor, probe);
		return 0;
	}
	if (ent == NULL)
		return 0;
	rc = m->cb(ent, m->arg);
	if (rc >= 0)
		vos_anchor_set_key(m->anchor, probe);
	m->stopped = rc > 0;
	return rc;
}

static int
drafted_pass(struct merge *m)
{
	const struct draft_key *key = &m->above->keys[m->next];
	enum presence           presence = m->presence[m->next++];
	struct vos_iter_entry   ent = {
		  .oid = m->param->oid, .key = name_of(key), .epoch = m->param->epoch, .is_array = presence == PRESENT_ARRAY};

	return key_pass(m, &key->probe, presence == ABSENT ? NULL : &ent);
}

static int
stored_pass(const struct vos_iter_entry *ent, void *arg)
{
	struct merge        *m = arg;
	struct vos_key_probe probe;
	int                  rc = vos_key_probe_init(&probe, m->kind, &ent->key), order = -1;

	while (rc == 0 && order < 0 && m->next < m->above->nr &&
	       (order = vos_key_probe_cmp(&m->above->keys[m->next].probe, &probe)) <= 0)
		rc = drafted_pass(m);
	return rc != 0 || order == 0 ? rc : key_pass(m, &probe, ent);
}

/** The stored keys from @from on, and the draft's from @first on. */
MAY_YIELD static int
merge_run(struct merge *m, daos_anchor_t from, uint32_t first)
{
	int rc = 0;

	m->next = first;
	if (!m->above->replaces)
		rc = vos_iterate(m->param, m->type, &from, stored_pass, m);
	while (rc == 0 && !m->stopped && m->next < m->above->nr)
		rc = drafted_pass(m);
	return MIN_OF(rc, 0);
}

MAY_YIELD static int
keys_list(struct merge *m)
{
	daos_anchor_t from = *m->anchor;
	uint32_t      first = 0;
	int           rc;

	m->seeks = vos_anchor_rewind(&from, m->kind);
	while (first < m->above->nr && vos_anchor_has_passed(&from, &m->above->keys[first].probe))
		first++;
	m->presence = malloc((size_t)m->above->nr + 1);
	if (m->presence == NULL)
		return -DER_NOMEM;
	rc = presence_find(m, first);
	if (rc == 0)
		rc = merge_run(m, from, first);
	if (rc == 0 && m->seeks) { /* that key is gone: as in vos_iterate(), some that begin like it may come twice */
		m->seeks = false;
		rc = merge_run(m, from, first);
	}
	if (rc == 0 && !m->stopped)
		m->anchor->da_type = DAOS_ANCHOR_TYPE_EOF;
	free(m->presence);
	return rc;
}

MAY_YIELD int
vos_draft_iterate(const struct vos_draft *draft, const struct vos_iter_param *param, enum vos_iter_type type, daos_anchor_t *anchor,
		  vos_iter_cb_t cb, void *arg)
{
	struct vos_iter_param here = *param;
	struct draft_key      key = draft->root;
	struct merge          m = {.param = &here, .type = type, .above = &key, .anchor = anchor, .cb = cb, .arg = arg};
	int                   rc;

	D_ASSERT(param->cont == draft->cont && !param->all);
	if (type < VOS_ITER_DKEY || type > VOS_ITER_RECX || param->epoch == 0)
		return -DER_INVAL;
	here.lends = false;
	rc = type == VOS_ITER_DKEY ? 0 : vos_draft_enter(draft, param, type != VOS_ITER_AKEY, &key);
	if (rc != 0 || anchor->da_type == DAOS_ANCHOR_TYPE_EOF)
		return rc;
	if (type >= VOS_ITER_SINGLE)
		return vos_draft_values(&key, &here, type, anchor, cb, arg);
	m.kind = type == VOS_ITER_DKEY ? vos_dkey_kind(draft->oid) : vos_akey_kind(draft->oid);
	return keys_list(&m);
}
