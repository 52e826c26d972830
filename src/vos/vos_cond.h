/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What an update or a fetch names, and its conditions. */
#pragma once

#include "vos/vos.h"

struct vos_cond {
	daos_unit_oid_t   oid;
	daos_epoch_t      epoch;
	uint64_t          flags; /**< DAOS_COND_*, VOS_UPDATE_* */
	const daos_key_t *dkey;
	unsigned          nr;
	const daos_iod_t *iods;
	uint64_t          reader; /**< not 0: the transaction that reads (vos_ts.h) */
	const d_iov_t    *seals;  /**< of an update's parcels (vos_sealed.h); NULL: its values are plain */
};

#define VOS_COND_DKEY (DAOS_COND_DKEY_INSERT | DAOS_COND_DKEY_UPDATE | DAOS_COND_DKEY_FETCH)
#define VOS_COND_AKEY (DAOS_COND_AKEY_INSERT | DAOS_COND_AKEY_UPDATE | DAOS_COND_AKEY_FETCH)

/** The flags that hold for an akey. */
static inline uint64_t
vos_cond_akey_flags(const struct vos_cond *cond, unsigned idx)
{
	return cond->flags & DAOS_COND_PER_AKEY ? cond->iods[idx].iod_flags : cond->flags;
}

/** vos_cond_check() of an operation that has conditions. */
int vos_cond_ask(struct vos_cont *cont, const struct vos_cond *cond) MUST_CHECK;

/** Do they hold, as the trees are? EXIST, NONEXIST | INPROGRESS: where an array ends depends on something prepared. */
static inline int
vos_cond_check(struct vos_cont *cont, const struct vos_cond *cond)
{
	return cond->flags & (DAOS_COND_MASK | VOS_UPDATE_AT_END | VOS_UPDATE_BEYOND) ? vos_cond_ask(cont, cond) : 0;
}
