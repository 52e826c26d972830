/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Does an undo fit into its pool? The answer is an estimate. An undo that fails all the same has still pinned its state. */
#include "dfs/undo/undo.h"

#include <daos_history.h>
#include "container/cont_client.h"
#include "container/cont_pin.h"
#include "placement/pl_class.h"

/** A pool that the histories of other containers have filled makes so much space at once. */
#define ALWAYS_TRIED_BYTES (4ul << 20)

static int
pool_handle_of(daos_handle_t coh, daos_handle_t *ret_poh)
{
	struct dc_cont *cont = dc_hdl2cont(client_current(), coh);

	if (cont == NULL)
		return -DER_NO_HDL;
	ret_poh->cookie = cont->dc_pool->dp_hlink.cookie;
	dc_cont_put(cont);
	return 0;
}

/** Copies go to all targets, so the fullest one sets the limit. */
int
undo_space_query(daos_handle_t coh, struct undo_space *ret_space)
{
	struct daos_prop_entry        reserve_pct = {.dpe_type = DAOS_PROP_PO_SPACE_RB};
	daos_pool_info_t              info = {.pi_bits = DPI_SPACE};
	const struct daos_pool_space *s = &info.pi_space;
	daos_handle_t                 poh;
	uint64_t                      free_bytes, reserve;
	unsigned                      media;
	int                           rc = pool_handle_of(coh, &poh);

	if (rc == 0)
		rc = daos_pool_query(poh, NULL, &info, &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &reserve_pct}, NULL);
	if (rc != 0)
		return rc;
	media = s->ps_space.s_total[DAOS_MEDIA_NVME] > 0 ? DAOS_MEDIA_NVME : DAOS_MEDIA_SCM;
	free_bytes = s->ps_free_min[media] * s->ps_ntargets;
	reserve = s->ps_space.s_total[media] / 100 * reserve_pct.dpe_val;
	ret_space->used = s->ps_space.s_total[media] - s->ps_space.s_free[media];
	ret_space->available = free_bytes - MIN_OF(free_bytes, reserve);
	return 0;
}

uint64_t
undo_stored_bytes(daos_oclass_id_t cid, uint64_t bytes)
{
	struct pl_class cls;

	if (pl_class_find(cid, &cls) != 0 || cls.all_domains)
		return bytes;
	return bytes * cls.grp_size / (cls.ec ? cls.grp_size - cls.parity_nr : 1);
}

static bool
history_is_locked(daos_handle_t coh)
{
	struct daos_prop_entry lock = {.dpe_type = DAOS_PROP_CO_HISTORY_LOCK};

	return daos_cont_query(coh, NULL, &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &lock}, NULL) == 0 && lock.dpe_val != 0;
}

/** Returns the space that becomes free while the undo runs, at most. */
static uint64_t
reclaimable_bytes(daos_handle_t coh, const struct daos_undo *undo, const struct undo_cost *cost)
{
	struct daos_history_info history = {0};
	uint64_t                 originals = cont_epoch_is_second(undo->du_epoch) ? cost->copied : 0;

	if (daos_cont_query_history(coh, &history) != 0 || history.hi_now == 0)
		return undo->du_flags & DAOS_UNDO_NO_MARK ? cost->replaced : 0;
	if (history_is_locked(coh) || history.hi_bytes == UINT64_MAX)
		return 0;
	return history.hi_bytes - MIN_OF(history.hi_bytes, originals); /* The pin keeps the originals of the copies. */
}

bool
undo_fits(daos_handle_t coh, struct daos_undo *undo, const struct undo_space *space, const struct undo_cost *cost)
{
	uint64_t needed = MIN_OF(cost->copied, space->used); /* Compressed data takes less than its size. */
	uint64_t available = space->available;

	if (needed <= MAX_OF(available, ALWAYS_TRIED_BYTES))
		return true;
	available += reclaimable_bytes(coh, undo, cost);
	if (needed <= available)
		return true;
	snprintf(undo->du_before.dm_message, sizeof(undo->du_before.dm_message),
		 "the copies need about %ju MB, and the pool has space for %ju MB", (uintmax_t)(needed + 999999) / 1000000,
		 (uintmax_t)available / 1000000);
	return false;
}
