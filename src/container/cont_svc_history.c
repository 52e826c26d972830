/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The history of a container in the pool service. Only the service decides which moments exist, so all targets agree on them as
 * they do on snapshots. It has no timer: targets ask for the expiry of old moments (cont_tgt_history.c).
 *
 * Moments expire by the time that has passed according to the pool's calendar, and not by any clock.
 */
#define D_LOGFAC LOG_FAC_CONTAINER
#include <daos_errno.h>
#include <time.h>
#include "base/log.h"
#include "base/prop_table.h"
#include "container/cont_internal.h"
#include "container/cont_svc_calendar.h"

static daos_epoch_t
now(void)
{
	return hlc_get(dss_hlc(dss_engine()));
}

/* ---- settings ---- */

bool
cont_props_have_history(const daos_prop_t *prop)
{
	for (uint32_t i = 0; prop != NULL && i < prop->dpp_nr; i++)
		if (prop->dpp_entries[i].dpe_type >= DAOS_PROP_CO_HISTORY &&
		    prop->dpp_entries[i].dpe_type <= DAOS_PROP_CO_HISTORY_LOCK)
			return true;
	return false;
}

MAY_YIELD static int
settings_apply(struct pool_op *op, const uuid_t cont, const daos_prop_t *prop, struct cont_snaps *ret_snaps)
{
	struct cont_history *history, before;
	int                  rc = cont_snaps_get(op->tx, cont, op->rpc, ret_snaps);

	if (rc != 0)
		return rc;
	history = &cont_timeline_edit(ret_snaps)->history;
	before = *history;
	for (enum vos_tier tier = 0; tier < VOS_TIER_NR; tier++)
		history->periods[tier] = prop_list_num(prop, DAOS_PROP_CO_HISTORY + tier, history->periods[tier]);
	history->locked = prop_list_num(prop, DAOS_PROP_CO_HISTORY_LOCK, history->locked);
	if (!cont_history_may_become(&before, history))
		return -DER_NO_PERM;
	cont_history_begin(history, now(), NULL, 0);
	if (history->locked && cont_history_period(history, VOS_DAYS) == 0)
		return -DER_INVAL;
	return cont_pins_put_timeline(op->tx, op->rpc, cont, &before, false, ret_snaps);
}

MAY_YIELD int
cont_history_create(struct pool_op *op, const uuid_t cont, const daos_prop_t *prop)
{
	struct cont_snaps snaps;
	int               rc = settings_apply(op, cont, prop, &snaps);

	if (rc != 0)
		return rc;
	cont_history_finish(&cont_timeline_edit(&snaps)->history, now()); /* No target has the container yet. */
	return cont_timeline_put(op->tx, cont, &snaps);
}

MAY_YIELD int
cont_history_set(struct pool_op *op, const uuid_t cont, const daos_prop_t *prop)
{
	struct cont_snaps snaps;

	return settings_apply(op, cont, prop, &snaps);
}

MAY_YIELD int
cont_history_check_unlocked(struct pool_op *op, const uuid_t cont)
{
	struct cont_snaps snaps;
	int               rc = cont_snaps_get(op->tx, cont, op->rpc, &snaps);

	return rc == 0 && cont_history_of(&snaps)->locked ? -DER_NO_PERM : rc;
}

/* ---- the two steps ---- */

enum step { STEP_BEGIN, STEP_FINISH };

MAY_YIELD static int
step_commit(struct pool_svc *svc, crt_rpc_t *rpc, const uuid_t cont, enum step step, daos_epoch_t cut, struct cont_snaps *ret_snaps)
{
	struct cont_history before;
	struct rdb_tx      *tx;
	int                 rc = pool_tx_begin(svc, true, &tx);

	if (rc != 0)
		return rc;
	rc = cont_snaps_get(tx, cont, rpc, ret_snaps);
	if (rc != 0)
		return pool_tx_end(svc, tx, true, rc);
	before = *cont_history_of(ret_snaps);
	if (step == STEP_BEGIN) {
		const struct calendar *cal = cont_calendar_now(svc);

		cont_history_begin(&cont_timeline_edit(ret_snaps)->history, now(), cal, cut);
		rc = cont_pins_put_timeline(tx, rpc, cont, &before, cut != 0, ret_snaps);
	} else {
		cont_history_finish(&cont_timeline_edit(ret_snaps)->history, now());
		rc = cont_timeline_put(tx, cont, ret_snaps);
	}
	return pool_tx_end(svc, tx, true, rc);
}

MAY_YIELD int
cont_history_settle(struct pool_svc *svc, crt_rpc_t *rpc, const uuid_t cont, daos_epoch_t cut)
{
	struct cont_snaps first, second;
	int               rc = cont_tgts_probe(svc);

	if (rc == 0)
		rc = step_commit(svc, rpc, cont, STEP_BEGIN, cut, &first);
	if (rc == 0)
		rc = cont_tgts_snaps(svc, cont, first, true);
	if (rc == 0)
		rc = step_commit(svc, rpc, cont, STEP_FINISH, 0, &second);
	/* A target that misses the second step asks for it later. */
	if (rc == 0 && cont_history_is_changing(cont_history_of(&first)))
		(void)!cont_tgts_snaps(svc, cont, second, true);
	return rc;
}

/* ---- requests ---- */

/** Reads the history that a CONT_HISTORY_IN names. Clients need a handle. */
MAY_YIELD static int
history_read(struct pool_svc *svc, crt_rpc_t *rpc, struct cont_history *ret_history)
{
	const struct cont_history_in *in = rpc->cr_input;
	struct cont_hdl_df            hdl;
	struct cont_snaps             snaps;
	struct rdb_tx                *tx;
	int                           rc = pool_tx_begin(svc, false, &tx);

	*ret_history = (struct cont_history){0};
	if (rc != 0)
		return rc;
	if (rpc->cr_ep.ep_rank == CRT_NO_RANK)
		rc = cont_hdl_check(tx, in->cont.b, in->cont_hdl.b, 0, &hdl);
	if (rc == 0)
		rc = cont_snaps_get(tx, in->cont.b, rpc, &snaps);
	if (rc == 0)
		*ret_history = *cont_history_of(&snaps);
	return pool_tx_end(svc, tx, false, rc);
}

static bool
needs_steps(struct pool_svc *svc, const struct cont_history *history, daos_epoch_t epoch)
{
	return cont_history_is_due(history, now(), cont_calendar_now(svc)) ||
	       vos_moments_last(&history->offered, epoch) > history->final;
}

/** As history_read(), after the changes that are due, and when the moments up to @epoch are final. */
MAY_YIELD static int
history_read_settled(struct pool_svc *svc, crt_rpc_t *rpc, daos_epoch_t epoch, struct cont_history *ret_history)
{
	const struct cont_history_in *in = rpc->cr_input;
	struct cont_svc              *cs = svc->ps_cont;
	int                           rc = history_read(svc, rpc, ret_history);

	if (rc != 0 || !needs_steps(svc, ret_history, epoch))
		return rc;
	ult_mutex_lock(&cs->snap_lock);
	rc = history_read(svc, rpc, ret_history);
	if (rc == 0 && needs_steps(svc, ret_history, epoch))
		rc = cont_history_settle(svc, rpc, in->cont.b, 0);
	ult_mutex_unlock(&cs->snap_lock);
	return rc != 0 ? rc : history_read(svc, rpc, ret_history);
}

bool
cont_history_offers(const struct cont_history *history, daos_epoch_t epoch)
{
	return epoch <= history->final && vos_moments_have(&history->offered, epoch);
}

/** A second keeps its name after it has left the history, if it has become a snapshot. Errors: NONEXIST */
MAY_YIELD static int
check_snapshot(struct pool_svc *svc, const uuid_t cont, daos_epoch_t second)
{
	struct cont_snap_df df;
	struct rdb_tx      *tx;
	int                 rc = pool_tx_begin(svc, false, &tx);

	return rc != 0 ? rc : pool_tx_end(svc, tx, false, cont_snap_get(tx, cont, second, &df));
}

MAY_YIELD int
cont_op_moment_find(struct pool_svc *svc, crt_rpc_t *rpc)
{
	const struct cont_history_in *in = rpc->cr_input;
	struct cont_history_out      *out = rpc->cr_output;
	struct cont_history           history;
	daos_epoch_t                  epoch = in->epoch;
	int                           rc = cont_calendar_reply(svc, rpc, &out->calendar);

	if (rc == 0 && in->by_time && !calendar_epoch_of(cont_calendar_now(svc), in->epoch, &epoch))
		rc = -DER_HLC_SYNC;
	if (rc == 0)
		rc = epoch > now() ? -DER_INVAL : history_read_settled(svc, rpc, epoch, &history);
	if (rc != 0)
		return rc;
	out->moment = vos_tier_floor(VOS_SECONDS, epoch);
	rc = cont_history_offers(&history, out->moment) ? 0 : check_snapshot(svc, in->cont.b, out->moment);
	if (rc != -DER_NONEXIST)
		return rc;
	out->moment = vos_moments_last(&history.offered, epoch);
	return cont_history_offers(&history, out->moment) ? 0 : -DER_NONEXIST;
}

MAY_YIELD int
cont_op_history_query(struct pool_svc *svc, crt_rpc_t *rpc)
{
	const struct cont_history_in *in = rpc->cr_input;
	struct cont_history_out      *out = rpc->cr_output;
	struct cont_history           history;
	int                           rc = history_read(svc, rpc, &history);

	if (rc == 0)
		rc = cont_calendar_reply(svc, rpc, &out->calendar);
	if (rc != 0 || history.offered.from[VOS_DAYS] == 0)
		return rc;
	if (cont_tgts_history_space(svc, in->cont.b, &out->bytes) != 0)
		out->bytes = UINT64_MAX;
	out->moment = vos_tier_floor(VOS_SECONDS, now());
	out->oldest = vos_moments_first(&history.offered, 0);
	out->seconds_from = history.offered.from[VOS_SECONDS];
	out->hours_from = history.offered.from[VOS_HOURS];
	if (out->seconds_from != 0)
		out->hours_from = MIN_OF(out->hours_from, out->seconds_from);
	return 0;
}

static void
report_full(struct pool_svc *svc, const crt_rpc_t *rpc, const struct cont_history *history)
{
	const struct cont_history_in *in = rpc->cr_input;
	struct dss_ras                event = {.id = "history_shortened", .sev = DSS_RAS_WARNING, .pool = in->pool.b};
	daos_epoch_t                  first = calendar_time_of(cont_calendar_now(svc), vos_tier_ceil(VOS_SECONDS, in->epoch));
	time_t                        cut = (time_t)(hlc_to_unix_ns(first) / 1000000000);
	struct tm                     tm;
	char                          text[32];

	if (history->locked) {
		event.id = "history_fills_pool";
		event.sev = DSS_RAS_ERROR;
		dss_ras(dss_engine(), &event,
			"rank %u is full and refuses writes, and the locked history of container " DF_UUID
			" takes space there; add space, or run `dmg container unlock-history`",
			rpc->cr_ep.ep_rank, DP_UUID(in->cont.b));
	} else if (in->epoch > vos_moments_first(&history->offered, 0)) {
		(void)strftime(text, sizeof(text), "%FT%TZ", gmtime_r(&cut, &tm));
		dss_ras(dss_engine(), &event, "rank %u is full, so container " DF_UUID " gives up its history before %s",
			rpc->cr_ep.ep_rank, DP_UUID(in->cont.b), text);
	}
}

MAY_YIELD int
cont_op_history_trim(struct pool_svc *svc, crt_rpc_t *rpc)
{
	const struct cont_history_in *in = rpc->cr_input;
	struct cont_svc              *cs = svc->ps_cont;
	struct cont_history           history;
	int                           rc;

	if (rpc->cr_ep.ep_rank == CRT_NO_RANK)
		return -DER_NO_PERM;
	if (in->epoch == 0)
		return history_read_settled(svc, rpc, 0, &history);
	ult_mutex_lock(&cs->snap_lock);
	rc = history_read(svc, rpc, &history);
	if (rc == 0 && in->epoch > vos_moments_first(&history.kept, 0)) {
		report_full(svc, rpc, &history);
		rc = cont_history_settle(svc, rpc, in->cont.b, in->epoch);
	}
	ult_mutex_unlock(&cs->snap_lock);
	return rc;
}

MAY_YIELD static int
unlock_tx(struct pool_op *op, void *cont)
{
	const struct cont_history_unlock_in *in = op->rpc->cr_input;
	struct daos_prop_entry               entry = {.dpe_type = DAOS_PROP_CO_HISTORY_LOCK};
	struct rdb_path                      path = cont_props_path(cont);
	struct cont_snaps                    snaps;
	int                                  rc = cont_find(op->tx, in->label, in->cont.b, cont);

	if (rc == 0)
		rc = cont_snaps_get(op->tx, cont, op->rpc, &snaps);
	if (rc != 0 || !cont_history_of(&snaps)->locked)
		return rc != 0 ? rc : -DER_ALREADY;
	cont_timeline_edit(&snaps)->history.locked = 0;
	rc = cont_timeline_put(op->tx, cont, &snaps);
	return rc != 0 ? rc : pool_props_put(op->tx, &path, &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &entry});
}

MAY_YIELD int
cont_op_history_unlock(struct pool_svc *svc, crt_rpc_t *rpc)
{
	struct dss_ras   event = {.id = "history_unlocked", .sev = DSS_RAS_NOTICE, .pool = svc->ps_rsvc.rs_uuid};
	struct cont_svc *cs = svc->ps_cont;
	uuid_t           cont = {0};
	int              rc;

	if (rpc->cr_ep.ep_rank == CRT_NO_RANK)
		return -DER_NO_PERM;
	ult_mutex_lock(&cs->snap_lock);
	rc = pool_op_run(svc, rpc, unlock_tx, cont);
	if (rc == 0 && !uuid_is_null(cont)) {
		dss_ras(dss_engine(), &event, "an administrator has unlocked the history of container " DF_UUID, DP_UUID(cont));
		(void)!cont_history_settle(svc, rpc, cont, 0); /* A full target that misses this asks the service anyway. */
	}
	ult_mutex_unlock(&cs->snap_lock);
	return rc == -DER_ALREADY ? 0 : rc;
}
