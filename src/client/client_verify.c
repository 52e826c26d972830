/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * daos_obj_verify(): do the members of an object's groups have the same? The first is compared with each of the others, list by
 * list and value by value, as of one epoch:
 *
 *     group ── some dkeys at a time: members, epoch ── akeys ─┬─ single value
 *                                                             └─ extents, joined where they touch ── cells, in pieces
 *
 * Members that are away or being filled are left out. Before each part of the list of dkeys the group's leader lets earlier changes
 * end (dc_obj_settle_task()), so that whatever differs then is a fault. If the pool's map changed meanwhile the part is done again.
 * How values are cut into extents may differ: it depends on when space was reclaimed.
 */
#define D_LOGFAC LOG_FAC_CLIENT
#include <ctype.h>
#include <stdlib.h>
#include "base/errno_map.h"
#include "base/iov.h"
#include "base/log.h"
#include "client/client_internal.h"
#include "object/client/obj_client.h"

#define DKEY_NR     64u          /**< of a part */
#define AKEY_NR     256u         /**< of a list */
#define EXTENT_NR   64u          /**< of a list */
#define KEYS_BYTES  (1u << 20)   /**< the longest key fits */
#define PIECE_BYTES (1ull << 20) /**< cells are compared in pieces of so many, records whole */
#define OLD_NR_MAX  8            /**< times that an epoch of our own choice may be too old before a part is done */

/** A part of a list of keys. */
struct keys {
	uint32_t        nr;
	daos_key_desc_t kds[AKEY_NR];
	char           *buf; /**< [KEYS_BYTES] */
};
/** Where a member's list of extents is. */
struct extents {
	daos_anchor_t anchor;
	uint32_t      nr, at;
	daos_recx_t   recxs[EXTENT_NR];
	uint64_t      rsize;
};
struct value {
	char    *buf;
	uint64_t room, bytes;
};
struct verify {
	struct client       *cl;
	daos_handle_t        oh;
	daos_obj_id_t        oid;
	uint32_t             grp;
	daos_epoch_t         epoch;
	uint32_t             nr; /**< members */
	struct dc_obj_member members[DC_OBJ_MEMBER_MAX];
	struct keys          dkeys[2], akeys[2]; /**< of the first member, of another */
	struct extents       extents[DC_OBJ_MEMBER_MAX];
	struct value         values[2];
};

/* ---- what is reported ---- */

#define NAME_BYTES 80
static const char *
key_name(const daos_key_t *key, char *buf)
{
	const unsigned char *k = key->iov_buf;
	size_t               at = 0, i;
	bool                 text = key->iov_len > 0;

	for (i = 0; i < key->iov_len; i++)
		text = text && k[i] < 0x80 && isprint(k[i]);
	for (i = 0; i < key->iov_len && at < NAME_BYTES - 8; i++)
		at += (size_t)snprintf(buf + at, NAME_BYTES - at, text ? "%c" : "%02x", k[i]);
	snprintf(buf + at, NAME_BYTES - at, "%s", i < key->iov_len ? "..." : "");
	return buf;
}

#define DF_OBJ          "object %016" PRIx64 ".%016" PRIx64 " in group %u at epoch %#" PRIx64
#define DP_OBJ(v)       (v)->oid.hi, (v)->oid.lo, (v)->grp, (v)->epoch
#define DF_MEMBER       "rank %u target %u"
#define DP_MEMBER(v, m) (v)->members[m].rank, (v)->members[m].tgt_idx

/** A member that cannot read what it stores does not have it. */
static int
looked(const struct verify *v, uint32_t member, const char *what, const daos_key_t *dkey, int rc)
{
	char name[NAME_BYTES] = "";

	if (!daos_rc_is_damage(rc))
		return rc;
	D_ERROR(DF_OBJ ": " DF_MEMBER " cannot read %s %s: " DF_RC, DP_OBJ(v), DP_MEMBER(v, member), what,
		dkey == NULL ? "" : key_name(dkey, name), DP_RC(rc));
	return -DER_MISMATCH;
}

static int
value_differs(const struct verify *v, uint32_t member, const daos_key_t *dkey, const daos_key_t *akey, const char *how)
{
	char dname[NAME_BYTES], aname[NAME_BYTES];

	D_ASSERT(member > 0 && member < v->nr);
	D_ERROR(DF_OBJ ": dkey %s akey %s: %s of " DF_MEMBER " differs from that of " DF_MEMBER, DP_OBJ(v), key_name(dkey, dname),
		key_name(akey, aname), how, DP_MEMBER(v, member), DP_MEMBER(v, 0));
	return -DER_MISMATCH;
}

/* ---- keys ---- */

/** Key number @i, @at where those before it end. */
static daos_key_t
key_at(const struct keys *keys, uint32_t i, uint64_t at)
{
	daos_key_t key = {0};

	D_ASSERT(i >= keys->nr || at + keys->kds[i].kd_key_len <= KEYS_BYTES);
	if (i < keys->nr)
		d_iov_set(&key, keys->buf + at, keys->kds[i].kd_key_len);
	return key;
}

/** @dkey NULL: dkeys */
static int
keys_list(struct verify *v, uint32_t member, daos_key_t *dkey, daos_anchor_t *anchor, struct keys *keys)
{
	d_iov_t     iov = {0};
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	int         rc = dc_obj_look_at(v->cl, v->oh, member, v->epoch);

	d_iov_set(&iov, keys->buf, KEYS_BYTES);
	keys->nr = dkey == NULL ? DKEY_NR : AKEY_NR;
	if (rc == 0 && dkey == NULL)
		rc = daos_obj_list_dkey(v->oh, DAOS_TX_NONE, &keys->nr, keys->kds, &sgl, anchor, NULL);
	else if (rc == 0)
		rc = daos_obj_list_akey(v->oh, DAOS_TX_NONE, dkey, &keys->nr, keys->kds, &sgl, anchor, NULL);
	return looked(v, member, dkey == NULL ? "its dkeys" : "the akeys of dkey", dkey, rc);
}

/** keys[0] are the first member's, keys[1] those of @member. */
static int
keys_compare(const struct verify *v, uint32_t member, const daos_key_t *dkey, const struct keys *keys)
{
	char     dname[NAME_BYTES] = "", name[2][NAME_BYTES];
	uint64_t at = 0;

	for (uint32_t i = 0; i < keys[0].nr || i < keys[1].nr; i++) {
		daos_key_t a = key_at(&keys[0], i, at), b = key_at(&keys[1], i, at);
		bool       same = i < keys[0].nr && i < keys[1].nr && d_iov_equal(&a, &b);

		if (same && (dkey == NULL || keys[0].kds[i].kd_val_type == keys[1].kds[i].kd_val_type)) {
			at += a.iov_len;
			continue;
		}
		if (same)
			return value_differs(v, member, dkey, &a, "the kind of value");
		D_ERROR(DF_OBJ ": %s%s " DF_MEMBER " has %s where " DF_MEMBER " has %s", DP_OBJ(v),
			dkey == NULL ? "in the list of dkeys" : "in the list of akeys of dkey ",
			dkey == NULL ? "" : key_name(dkey, dname), DP_MEMBER(v, 0),
			i < keys[0].nr ? key_name(&a, name[0]) : "nothing more", DP_MEMBER(v, member),
			i < keys[1].nr ? key_name(&b, name[1]) : "nothing more");
		return -DER_MISMATCH;
	}
	return 0;
}

/** The next part of a list, which all members have. */
static int
keys_next(struct verify *v, daos_key_t *dkey, daos_anchor_t *anchor, struct keys *keys)
{
	daos_anchor_t from = *anchor;
	int           rc = keys_list(v, 0, dkey, anchor, &keys[0]);

	for (uint32_t m = 1; rc == 0 && m < v->nr; m++) {
		daos_anchor_t own = from;

		rc = keys_list(v, m, dkey, &own, &keys[1]);
		if (rc == 0)
			rc = keys_compare(v, m, dkey, keys);
	}
	return rc;
}

/* ---- values ---- */

static int
value_room(struct value *value, uint64_t bytes)
{
	char *buf = value->room >= bytes ? value->buf : realloc(value->buf, bytes);

	if (buf == NULL)
		return -DER_NOMEM;
	value->buf = buf;
	value->room = MAX_OF(value->room, bytes);
	return 0;
}

/** What @iod says; its size is set. */
static int
value_fetch(struct verify *v, uint32_t member, daos_key_t *dkey, daos_iod_t *iod, struct value *value)
{
	uint64_t said = iod->iod_size;
	bool     longer = true;
	int      rc = 0;

	while (rc == 0 && longer) {
		d_iov_t     iov;
		d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

		rc = dc_obj_look_at(v->cl, v->oh, member, v->epoch);
		d_iov_set(&iov, value->buf, value->room);
		iod->iod_size = said;
		if (rc == 0)
			rc = daos_obj_fetch(v->oh, DAOS_TX_NONE, 0, dkey, 1, iod, &sgl, NULL, NULL);
		value->bytes = rc == 0 && sgl.sg_nr_out > 0 ? iov.iov_len : 0;
		longer = rc == -DER_REC2BIG && iod->iod_size > value->room;
		if (longer)
			rc = value_room(value, iod->iod_size);
	}
	return looked(v, member, "dkey", dkey, rc);
}

static int
values_compare(struct verify *v, daos_key_t *dkey, daos_iod_t *iod)
{
	const char *what = iod->iod_type == DAOS_IOD_ARRAY ? "data" : "the value";
	uint64_t    said = iod->iod_size, size;
	int         rc = value_fetch(v, 0, dkey, iod, &v->values[0]);

	size = iod->iod_size;
	for (uint32_t m = 1; rc == 0 && m < v->nr; m++) {
		iod->iod_size = said;
		rc = value_fetch(v, m, dkey, iod, &v->values[1]);
		if (rc == 0 && (iod->iod_size != size || v->values[0].bytes != v->values[1].bytes ||
				memcmp(v->values[0].buf, v->values[1].buf, v->values[0].bytes) != 0))
			rc = value_differs(v, m, dkey, &iod->iod_name, what);
	}
	return rc;
}

/* ---- arrays ---- */

/** Is there another extent? *ret_recx: it, in the list still. */
static int
extent_peek(struct verify *v, uint32_t member, daos_key_t *dkey, daos_key_t *akey, daos_recx_t **ret_recx)
{
	struct extents *ext = &v->extents[member];
	int             rc = 0;

	while (rc == 0 && ext->at == ext->nr && !daos_anchor_is_eof(&ext->anchor)) {
		ext->at = 0;
		ext->nr = EXTENT_NR;
		rc = dc_obj_look_at(v->cl, v->oh, member, v->epoch);
		if (rc == 0)
			rc = daos_obj_list_recx(v->oh, DAOS_TX_NONE, dkey, akey, &ext->rsize, &ext->nr, ext->recxs, NULL,
						&ext->anchor, true, NULL);
	}
	*ret_recx = rc == 0 && ext->at < ext->nr ? &ext->recxs[ext->at] : NULL;
	return looked(v, member, "the extents of dkey", dkey, rc);
}

/** The next cells without a hole, and their size; none: rx_nr is 0. */
static int
run_next(struct verify *v, uint32_t member, daos_key_t *dkey, daos_key_t *akey, daos_recx_t *ret_run, uint64_t *ret_rsize)
{
	daos_recx_t *recx;
	int          rc = extent_peek(v, member, dkey, akey, &recx);

	*ret_run = (daos_recx_t){0};
	*ret_rsize = v->extents[member].rsize;
	while (rc == 0 && recx != NULL && v->extents[member].rsize == *ret_rsize &&
	       (ret_run->rx_nr == 0 || recx->rx_idx == ret_run->rx_idx + ret_run->rx_nr)) {
		if (ret_run->rx_nr == 0)
			ret_run->rx_idx = recx->rx_idx;
		ret_run->rx_nr += recx->rx_nr;
		v->extents[member].at++;
		rc = extent_peek(v, member, dkey, akey, &recx);
	}
	return rc;
}

static int
run_compare(struct verify *v, daos_key_t *dkey, daos_key_t *akey, daos_recx_t run, uint64_t rsize)
{
	uint64_t    step = MAX_OF(PIECE_BYTES / MAX_OF(rsize, 1ull), 1ull);
	daos_recx_t piece = {.rx_idx = run.rx_idx};
	int         rc = value_room(&v->values[0], MAX_OF(rsize, PIECE_BYTES));

	if (rc == 0)
		rc = value_room(&v->values[1], MAX_OF(rsize, PIECE_BYTES));
	D_ASSERT(run.rx_nr > 0 && run.rx_idx + run.rx_nr - 1 >= run.rx_idx);
	for (uint64_t left = run.rx_nr; rc == 0 && left > 0; left -= piece.rx_nr) {
		daos_iod_t iod = {
			.iod_name = *akey, .iod_type = DAOS_IOD_ARRAY, .iod_size = rsize, .iod_nr = 1, .iod_recxs = &piece};

		piece.rx_nr = MIN_OF(left, step);
		rc = values_compare(v, dkey, &iod);
		piece.rx_idx += piece.rx_nr;
	}
	return rc;
}

static int
array_compare(struct verify *v, daos_key_t *dkey, daos_key_t *akey)
{
	daos_recx_t run = {0};
	int         rc = 0;

	for (uint32_t m = 0; m < v->nr; m++)
		v->extents[m] = (struct extents){0};
	do {
		uint64_t rsize = 0;

		rc = run_next(v, 0, dkey, akey, &run, &rsize);
		for (uint32_t m = 1; rc == 0 && m < v->nr; m++) {
			daos_recx_t other;
			uint64_t    other_rsize = 0;

			rc = run_next(v, m, dkey, akey, &other, &other_rsize);
			if (rc == 0 && (other.rx_idx != run.rx_idx || other.rx_nr != run.rx_nr || other_rsize != rsize))
				rc = value_differs(v, m, dkey, akey, "which cells there are");
		}
		if (rc == 0 && run.rx_nr > 0)
			rc = run_compare(v, dkey, akey, run, rsize);
	} while (rc == 0 && run.rx_nr > 0);
	return rc;
}

/* ---- from the object down ---- */

static int
akeys_compare(struct verify *v, daos_key_t *dkey)
{
	daos_anchor_t anchor = {0};
	int           rc = 0;

	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		uint64_t at = 0;

		rc = keys_next(v, dkey, &anchor, v->akeys);
		for (uint32_t i = 0; rc == 0 && i < v->akeys[0].nr; i++) {
			daos_key_t akey = key_at(&v->akeys[0], i, at);
			daos_iod_t iod = {.iod_name = akey, .iod_type = DAOS_IOD_SINGLE, .iod_size = DAOS_REC_ANY, .iod_nr = 1};

			at += akey.iov_len;
			rc = v->akeys[0].kds[i].kd_val_type == DAOS_IOD_ARRAY ? array_compare(v, dkey, &akey)
									      : values_compare(v, dkey, &iod);
		}
	}
	return rc;
}

/** Some dkeys from @anchor on. */
static int
part_compare(struct verify *v, daos_anchor_t *anchor)
{
	const dc_obj_settle_t args = {.oh = v->oh, .grp = v->grp, .epoch = &v->epoch};
	uint64_t              at = 0;
	int                   rc = client_run(dc_obj_settle_task, &args, sizeof(args), NULL);

	D_ASSERT(rc != 0 || (v->epoch != 0 && v->epoch != DAOS_EPOCH_MAX));
	if (rc == 0)
		rc = keys_next(v, NULL, anchor, v->dkeys);
	for (uint32_t i = 0; rc == 0 && i < v->dkeys[0].nr; i++) {
		daos_key_t dkey = key_at(&v->dkeys[0], i, at);

		at += dkey.iov_len;
		rc = akeys_compare(v, &dkey);
	}
	return rc;
}

static int
grp_compare(struct verify *v, daos_epoch_t epoch)
{
	daos_anchor_t anchor, next;
	uint32_t      version, version_after, old_nr = 0;
	int           rc = 0;

	dc_obj_anchor_grp(&anchor, v->grp);
	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		rc = dc_obj_members(v->cl, v->oh, v->grp, &v->nr, v->members, &version);
		if (rc != 0 || v->nr < 2)
			return rc;
		next = anchor;
		v->epoch = epoch;
		rc = part_compare(v, &next);
		if (rc != -DER_NO_HDL && dc_obj_members(v->cl, v->oh, v->grp, &v->nr, v->members, &version_after) == 0 &&
		    version_after != version)
			rc = 0; /* others were asked than we think */
		else if (rc == -DER_EP_OLD && epoch == DAOS_EPOCH_MAX && ++old_nr <= OLD_NR_MAX)
			rc = 0; /* what only readers of the past see was reclaimed meanwhile */
		else if (rc == 0) {
			anchor = next;
			old_nr = 0;
		}
	}
	return rc;
}

static int
verify_init(struct verify *v)
{
	struct keys *all[] = {&v->dkeys[0], &v->dkeys[1], &v->akeys[0], &v->akeys[1]};

	for (uint32_t i = 0; i < ARRAY_NR(all); i++) {
		all[i]->buf = malloc(KEYS_BYTES);
		if (all[i]->buf == NULL)
			return -DER_NOMEM;
	}
	return value_room(&v->values[0], PIECE_BYTES) != 0 ? -DER_NOMEM : value_room(&v->values[1], PIECE_BYTES);
}

static void
verify_free(struct verify *v)
{
	for (uint32_t i = 0; v != NULL && i < 2; i++) {
		free(v->dkeys[i].buf);
		free(v->akeys[i].buf);
		free(v->values[i].buf);
	}
	free(v);
}

int
daos_obj_verify(daos_handle_t coh, daos_obj_id_t oid, daos_epoch_t epoch)
{
	struct verify *v = calloc(1, sizeof(*v));
	uint32_t       grp_nr = 0;
	int            rc = v == NULL ? -DER_NOMEM : verify_init(v);

	if (rc == 0)
		rc = epoch == 0 ? -DER_INVAL : daos_obj_open(coh, oid, DAOS_OO_RO, &v->oh, NULL);
	if (rc != 0) {
		verify_free(v);
		return rc;
	}
	v->cl = client_current();
	v->oid = oid;
	rc = dc_obj_grps(v->cl, v->oh, &grp_nr);
	for (v->grp = 0; rc == 0 && v->grp < grp_nr; v->grp++)
		rc = grp_compare(v, epoch);
	(void)daos_obj_close(v->oh, NULL);
	verify_free(v);
	return rc;
}
