/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Making a draft: its changes are taken apart by key and sorted, and what a later one replaces is left out. */
#define D_LOGFAC LOG_FAC_VOS

#include <stdlib.h>
#include "base/log.h"
#include "vos/vos_draft_int.h"

/** What a change does to one key. */
struct step {
	struct vos_key_probe dkey, akey; /**< akey.buf NULL: the dkey is punched */
	const daos_iod_t    *iod;        /**< NULL: a punch */
	uint32_t             age;        /**< from 1; a later one has more */
};

/** A punch of a dkey comes before its akeys. */
static int
step_cmp(const void *a, const void *b)
{
	const struct step *x = a, *y = b;
	int                c = vos_key_probe_cmp(&x->dkey, &y->dkey);

	if (c == 0)
		c = (x->akey.buf != NULL) - (y->akey.buf != NULL);
	if (c == 0 && x->akey.buf != NULL)
		c = vos_key_probe_cmp(&x->akey, &y->akey);
	return c != 0 ? c : (x->age > y->age) - (x->age < y->age);
}

static int
steps_count(const struct vos_change *changes, uint32_t nr, uint32_t *ret_nr)
{
	uint64_t step_nr = 0, extent_nr = 0;

	for (const struct vos_change *c = changes; c < changes + nr; c++) {
		step_nr += MAX_OF(c->nr, 1U);
		for (uint32_t i = 0; c->iods != NULL && i < c->nr; i++)
			extent_nr += c->iods[i].iod_type == DAOS_IOD_ARRAY ? c->iods[i].iod_nr : 0;
	}
	*ret_nr = step_nr;
	return step_nr + extent_nr > VOS_DRAFT_MAX ? -DER_REC2BIG : 0;
}

static int
steps_fill(daos_unit_oid_t oid, const struct vos_change *changes, uint32_t nr, struct step *steps)
{
	uint32_t age = 0;
	int      rc = 0;

	for (const struct vos_change *c = changes; c < changes + nr && rc == 0; c++) {
		struct vos_key_probe dkey = {0};

		rc = vos_key_probe_init(&dkey, vos_dkey_kind(oid), &c->dkey);
		for (uint32_t i = 0; i < MAX_OF(c->nr, 1U) && rc == 0; i++, steps++) {
			*steps = (struct step){
				.dkey = dkey, .iod = c->iods == NULL || c->nr == 0 ? NULL : &c->iods[i], .age = ++age};
			if (c->nr > 0)
				rc = vos_key_probe_init(&steps->akey, vos_akey_kind(oid),
							c->iods == NULL ? &c->akeys[i] : &c->iods[i].iod_name);
		}
	}
	return rc;
}

/** The last of @dkey's akeys, which gets what @step does. */
static void
akey_step(struct draft_key *dkey, const struct step *step, const daos_iod_t ***next_iod)
{
	struct draft_key *akey;

	if (dkey->nr == 0 || vos_key_probe_cmp(&dkey->keys[dkey->nr - 1].probe, &step->akey) != 0)
		dkey->keys[dkey->nr++] = (struct draft_key){.probe = step->akey, .replaces = dkey->replaces, .iods = *next_iod};
	akey = &dkey->keys[dkey->nr - 1];
	/* The commit refuses a mixture of kinds. Until then the last one counts. */
	if (step->iod == NULL || step->iod->iod_type == DAOS_IOD_SINGLE ||
	    (akey->nr > 0 && akey->iods[0]->iod_type == DAOS_IOD_SINGLE)) {
		akey->replaces = true;
		akey->nr = 0;
	}
	if (step->iod != NULL)
		akey->iods[akey->nr++] = step->iod;
	*next_iod = akey->iods + akey->nr;
}

static void
keys_fill(struct vos_draft *draft, const struct step *steps, uint32_t nr)
{
	struct draft_key  *root = &draft->root, *dkey = NULL;
	const daos_iod_t **next_iod = draft->iods;
	uint32_t           punched_at = 0;

	for (const struct step *step = steps; step < steps + nr; step++) {
		if (dkey == NULL || vos_key_probe_cmp(&dkey->probe, &step->dkey) != 0) {
			struct draft_key *akeys = dkey == NULL ? draft->akeys : dkey->keys + dkey->nr;

			dkey = &root->keys[root->nr++];
			*dkey = (struct draft_key){.probe = step->dkey, .replaces = root->replaces, .keys = akeys};
			punched_at = 0;
		}
		if (step->akey.buf == NULL) {
			D_ASSERT(dkey->nr == 0);
			dkey->replaces = true;
			punched_at = step->age;
		} else if (step->age > punched_at) {
			akey_step(dkey, step, &next_iod);
		}
	}
	D_ASSERT(root->nr <= nr && next_iod <= draft->iods + nr);
}

static int
draft_fill(struct vos_draft *draft, const struct vos_change *changes, uint32_t nr)
{
	struct step *steps;
	uint32_t     step_nr;
	int          rc = steps_count(changes, nr, &step_nr);

	if (rc != 0 || step_nr == 0)
		return rc;
	steps = calloc(step_nr, sizeof(*steps));
	draft->dkeys = draft->root.keys = calloc(step_nr, sizeof(*draft->dkeys));
	draft->akeys = calloc(step_nr, sizeof(*draft->akeys));
	draft->iods = calloc(step_nr, sizeof(*draft->iods));
	if (steps == NULL || draft->dkeys == NULL || draft->akeys == NULL || draft->iods == NULL)
		rc = -DER_NOMEM;
	else
		rc = steps_fill(draft->oid, changes, nr, steps);
	if (rc == 0) {
		qsort(steps, step_nr, sizeof(*steps), step_cmp);
		keys_fill(draft, steps, step_nr);
	}
	free(steps);
	return rc;
}

int
vos_draft_make(struct vos_cont *cont, daos_unit_oid_t oid, const struct vos_change *changes, uint32_t nr,
	       struct vos_draft **ret_draft)
{
	struct vos_draft *draft = calloc(1, sizeof(*draft));
	uint32_t          first = nr; /* behind the last punch of the object */
	int               rc;

	if (draft == NULL)
		return -DER_NOMEM;
	while (first > 0 && changes[first - 1].dkey.iov_len > 0)
		first--;
	*draft = (struct vos_draft){.cont = cont, .oid = oid, .root.replaces = first > 0};
	rc = draft_fill(draft, changes + first, nr - first);
	if (rc != 0) {
		vos_draft_free(draft);
		return rc;
	}
	*ret_draft = draft;
	return 0;
}

void
vos_draft_free(struct vos_draft *draft)
{
	if (draft == NULL)
		return;
	free(draft->dkeys);
	free(draft->akeys);
	free(draft->iods);
	free(draft);
}

static int
key_cmp(const void *probe, const void *key)
{
	return vos_key_probe_cmp(probe, &((const struct draft_key *)key)->probe);
}

struct draft_key
vos_draft_key(const struct draft_key *above, const struct vos_key_probe *probe)
{
	const struct draft_key *key = above->nr == 0 ? NULL : bsearch(probe, above->keys, above->nr, sizeof(*key), key_cmp);

	return key != NULL ? *key : (struct draft_key){.probe = *probe, .replaces = above->replaces};
}

int
vos_draft_enter(const struct vos_draft *draft, const struct vos_iter_param *param, bool with_akey, struct draft_key *ret_key)
{
	struct vos_key_probe probe;
	int                  rc = vos_key_probe_init(&probe, vos_dkey_kind(draft->oid), &param->dkey);

	if (rc == 0)
		*ret_key = vos_draft_key(&draft->root, &probe);
	if (rc != 0 || !with_akey)
		return rc;
	rc = vos_key_probe_init(&probe, vos_akey_kind(draft->oid), &param->akey);
	if (rc == 0)
		*ret_key = vos_draft_key(ret_key, &probe);
	return rc;
}
