/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Queries through a draft: its keys and the stored ones are tried from the end on, until one has what is asked for below it. */
#define D_LOGFAC LOG_FAC_VOS

#include <string.h>
#include "base/log.h"
#include "vos/vos_draft_int.h"

struct query {
	const struct vos_draft *draft;
	struct vos_iter_param   param; /**< with the keys that are being tried, in the caller's memory */
	uint32_t                flags;
	struct vos_iter_entry   extent;
};

/** Does the key that q->param names have it? NONEXIST */
typedef MAY_YIELD int (*try_fn_t)(struct query *q);

static bool
is_further_out(const struct query *q, uint64_t a, uint64_t b)
{
	return q->param.reverse ? a > b : a < b;
}

/** The key of the draft that has @at others further out. NULL: there is none. */
static const struct draft_key *
drafted_next(const struct query *q, const struct draft_key *above, uint32_t at)
{
	return at == above->nr ? NULL : &above->keys[q->param.reverse ? above->nr - 1 - at : at];
}

/** Tries the integer keys of the object or, with @dkey, of that. Each goes to @key. */
MAY_YIELD static int
keys_try(struct query *q, const struct draft_key *above, const daos_key_t *dkey, daos_key_t *key, try_fn_t fn)
{
	const struct vos_iter_param *p = &q->param;
	uint64_t                     stored = 0;
	uint32_t                     at = 0;
	int                          stored_rc =
                above->replaces ? -DER_NONEXIST : vos_int_key_next(p->cont, p->oid, p->epoch, dkey, p->reverse, false, &stored);

	key->iov_len = sizeof(stored);
	for (uint32_t nr = 1; stored_rc == 0 || stored_rc == -DER_NONEXIST; nr++) {
		const struct draft_key *own = drafted_next(q, above, at);
		bool                    is_own = own != NULL && (stored_rc != 0 || !is_further_out(q, stored, own->probe.ord));
		uint64_t                tried = is_own ? own->probe.ord : stored;
		int                     rc;

		if (!is_own && stored_rc != 0)
			break;
		memcpy(key->iov_buf, &tried, sizeof(tried));
		rc = fn(q);
		if (rc != -DER_NONEXIST)
			return rc;
		at += is_own;
		if (stored_rc == 0 && stored == tried)
			stored_rc = vos_int_key_next(p->cont, p->oid, p->epoch, dkey, p->reverse, true, &stored);
		if (nr % VOS_ITER_SLICE_NR == 0)
			ult_yield();
	}
	return stored_rc;
}

MAY_YIELD static int
akey_try(struct query *q)
{
	struct draft_key akey;
	int              rc;

	if (!(q->flags & DAOS_GET_RECX))
		return vos_draft_find(q->draft, q->param.epoch, &q->param.dkey, &q->param.akey);
	rc = vos_draft_enter(q->draft, &q->param, true, &akey);
	return rc != 0 ? rc : vos_draft_first(&akey, &q->param, VOS_ITER_RECX, &q->extent);
}

MAY_YIELD static int
dkey_try(struct query *q)
{
	struct draft_key dkey;
	int              rc;

	if (!(q->flags & DAOS_GET_AKEY))
		return q->flags & DAOS_GET_RECX ? akey_try(q) : vos_draft_find(q->draft, q->param.epoch, &q->param.dkey, NULL);
	rc = vos_draft_enter(q->draft, &q->param, false, &dkey);
	return rc != 0 ? rc : keys_try(q, &dkey, &q->param.dkey, &q->param.akey, akey_try);
}

MAY_YIELD int
vos_draft_query_key(const struct vos_draft *draft, uint32_t flags, daos_epoch_t epoch, daos_key_t *dkey, daos_key_t *akey,
		    daos_recx_t *recx, daos_size_t *ret_cell_size, daos_epoch_t *ret_max_write)
{
	struct query q = {.draft = draft,
			  .param = {.cont = draft->cont, .oid = draft->oid, .epoch = epoch, .reverse = (flags & DAOS_GET_MAX) != 0},
			  .flags = flags};
	/* It checks the arguments, and waits for what is prepared. */
	int rc = vos_obj_query_key(draft->cont, draft->oid, flags, epoch, dkey, akey, recx, NULL, ret_max_write);

	D_ASSERT(flags != 0);
	if (rc != 0 && rc != -DER_NONEXIST)
		return rc;
	q.param.dkey = *dkey;
	if (akey != NULL)
		q.param.akey = *akey;
	rc = flags & DAOS_GET_DKEY ? keys_try(&q, &draft->root, NULL, &q.param.dkey, dkey_try) : dkey_try(&q);
	if (rc != 0)
		return rc;
	*dkey = q.param.dkey;
	if (akey != NULL)
		*akey = q.param.akey;
	if (flags & DAOS_GET_RECX)
		*recx = q.extent.recx;
	if (ret_cell_size != NULL)
		*ret_cell_size = q.extent.rsize;
	return 0;
}
