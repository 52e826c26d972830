/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The leader compares its epochs with its stopwatch and with the system time. It stores the calendar when a run begins, and every
 * few minutes. A reading that was not stored is harmless: the next leader counts that time only if its own stopwatch covers it.
 */
#define D_LOGFAC LOG_FAC_CONTAINER
#include "container/cont_svc_calendar.h"

#include <daos_errno.h>
#include "base/log.h"
#include "base/planted.h"
#include "container/cont_internal.h"
#include "platform/platform_time.h"

#define KEY         "calendar"
#define GUESS_KEY   "calendar_guess"
#define READ_NS     (5 * NSEC_PER_SEC)
#define STORE_NS    (300 * NSEC_PER_SEC)
#define SKIP_NS_MIN (2 * NSEC_PER_SEC) /**< Engines follow each other's clocks by up to a second. */
#define LEAD_NS_MIN (HLC_EPSILON_NS * 5 / 4)
#define ALIGNED_NS  (10 * NSEC_PER_MSEC)

struct cont_calendar {
	struct calendar  cal;
	uint64_t         mark, mark_ns; /**< an epoch and the stopwatch, from which both are compared */
	uint64_t         read_ns;       /**< the stopwatch at the last reading of this term, or 0 */
	uint64_t         store_ns;      /**< when it has to be stored next */
	uint64_t         former_epoch;  /**< as in struct calendar_reading */
	bool             is_storing;
	struct ult_timer timer;
};

static struct cont_calendar *
keeper_of(const struct pool_svc *svc)
{
	return ((struct cont_svc *)svc->ps_cont)->calendar;
}

/* ---- readings ---- */

/** A new lead is rounded up to whole seconds, so that the moments of histories are full seconds of the time of day again. */
static int64_t
lead_align(const struct cont_calendar *keeper, struct hlc *hlc, struct calendar_reading *reading)
{
	int64_t  known_s = calendar_lead_s(&keeper->cal, HLC_MAX), lead_s;
	uint64_t lead_ns = hlc_to_unix_ns(reading->epoch) - reading->time_ns, change_ns;

	if (hlc_to_unix_ns(reading->epoch) < reading->time_ns + (known_s == 0 ? LEAD_NS_MIN : 0))
		return 0;
	change_ns = (uint64_t)llabs((int64_t)lead_ns - known_s * (int64_t)NSEC_PER_SEC);
	/* Within a term, a small change may come from another pool's leader, and the two must not round up in turn. */
	if (hlc_is_leading(hlc) && (keeper->read_ns == 0 || change_ns >= SKIP_NS_MIN))
		lead_s = (int64_t)((lead_ns + NSEC_PER_SEC - ALIGNED_NS) / NSEC_PER_SEC);
	else if (change_ns >= NSEC_PER_SEC * 3 / 4)
		return (int64_t)((lead_ns + NSEC_PER_SEC / 2) / NSEC_PER_SEC);
	else
		return known_s;
	(void)!hlc_follow(hlc, hlc_from_unix_ns(reading->time_ns + (uint64_t)lead_s * NSEC_PER_SEC));
	reading->epoch = hlc_get(hlc);
	return lead_s;
}

/** Small differences add up until they count. */
static uint64_t
measure_skip(struct cont_calendar *keeper, uint64_t epoch, uint64_t now_ns)
{
	uint64_t expected = MIN_OF(keeper->mark, keeper->cal.epoch) + hlc_span_from_ns(now_ns - keeper->mark_ns);
	uint64_t skipped = epoch - MIN_OF(epoch, expected);

	if (skipped != 0 && skipped < hlc_span_from_ns(SKIP_NS_MIN))
		return 0;
	keeper->mark = epoch;
	keeper->mark_ns = now_ns;
	return D_PLANTED(D_PLANTED_JUMP_AGES) ? 0 : MIN_OF(skipped, epoch - keeper->cal.epoch);
}

/** The stopwatch of a machine that has stayed up also measures the time in which its engine did not run. */
static uint64_t
elapsed_since_last_term(const struct calendar *cal, const struct calendar_reading *reading)
{
	uint64_t steady_ns = plat_steady_since_ns(), ns = hlc_span_to_ns(reading->epoch - cal->epoch - reading->skipped);

	if (steady_ns != 0 && steady_ns <= cal->time_ns && cal->time_ns <= reading->time_ns)
		return MAX_OF(ns, reading->time_ns - cal->time_ns);
	return ns;
}

static void
report_lead(struct pool_svc *svc, int64_t lead_s)
{
	struct dss_ras event = {.id = "epochs_ahead", .sev = DSS_RAS_WARNING, .pool = svc->ps_rsvc.rs_uuid};

	dss_ras(svc->ps_rsvc.rs_engine, &event,
		"the pool's epochs are %ld s ahead of the system time, because a clock was ahead or is behind; check the clocks, "
		"and upgrade old clients, which show wrong file times",
		(long)lead_s);
}

const struct calendar *
cont_calendar_now(struct pool_svc *svc)
{
	struct cont_calendar   *keeper = keeper_of(svc);
	struct hlc             *hlc = dss_hlc(svc->ps_rsvc.rs_engine);
	struct calendar_reading reading = {.is_exact = keeper->read_ns != 0, .former_epoch = keeper->former_epoch};
	int64_t                 known_s = calendar_lead_s(&keeper->cal, HLC_MAX);
	uint64_t                now_ns, before_ns;

	do { /* Neither a pause nor a step of the system time may come between the readings. */
		before_ns = hlc->realtime_ns();
		now_ns = plat_boot_ns();
		reading.epoch = hlc_get(hlc);
		reading.time_ns = hlc->realtime_ns();
	} while (reading.time_ns - before_ns > ALIGNED_NS);
	reading.lead_s = lead_align(keeper, hlc, &reading);
	reading.skipped = measure_skip(keeper, reading.epoch, now_ns);
	reading.elapsed_ns = reading.is_exact ? now_ns - keeper->read_ns : elapsed_since_last_term(&keeper->cal, &reading);
	keeper->read_ns = now_ns;
	if (calendar_add(&keeper->cal, &reading)) {
		if (calendar_lead_s(&keeper->cal, HLC_MAX) - known_s >= (int64_t)(HLC_KEPT_LEAD_NS / NSEC_PER_SEC))
			report_lead(svc, reading.lead_s);
		keeper->store_ns = 0;
		/* A crash must change no file time, and must not make a doubtful first clock look like the former one. */
		if (calendar_has_leads(&keeper->cal) || keeper->former_epoch != 0) {
			ult_timer_cancel(&keeper->timer);
			ult_timer_arm(&keeper->timer, ALIGNED_NS);
		}
	}
	return &keeper->cal;
}

int
cont_calendar_reply(struct pool_svc *svc, crt_rpc_t *rpc, d_iov_t *ret_iov)
{
	const struct calendar *cal = cont_calendar_now(svc);
	void                  *copy;

	if (!calendar_has_leads(cal))
		return 0;
	copy = crt_req_alloc(rpc, calendar_bytes(cal));
	if (copy == NULL)
		return -DER_NOMEM;
	d_iov_set(ret_iov, memcpy(copy, cal, calendar_bytes(cal)), calendar_bytes(cal));
	return 0;
}

/** The time is no secret, so the request needs neither a handle nor a transaction. */
MAY_YIELD int
cont_op_calendar(struct pool_svc *svc, crt_rpc_t *rpc)
{
	struct cont_history_out *out = rpc->cr_output;
	int                      rc = cont_calendar_reply(svc, rpc, &out->calendar);

	out->confirmed_ns = calendar_confirmed_ns(&keeper_of(svc)->cal);
	return rc;
}

uint64_t
cont_calendar_delay_s(struct pool_svc *svc)
{
	const struct calendar *cal = cont_calendar_now(svc);

	return (cal->time_ns - calendar_confirmed_ns(cal)) / NSEC_PER_SEC;
}

/* ---- the database ---- */

int
cont_calendar_put(struct pool_svc *svc, struct rdb_tx *tx)
{
	struct calendar *cal = &keeper_of(svc)->cal;
	d_iov_t          key, value;
	int              rc;

	d_iov_set(&key, KEY, strlen(KEY));
	d_iov_set(&value, cal, calendar_bytes(cal));
	rc = rdb_tx_update(tx, &(struct rdb_path){0}, &key, &value);
	d_iov_set(&key, GUESS_KEY, strlen(GUESS_KEY));
	d_iov_set(&value, &cal->guess, sizeof(cal->guess));
	return rc != 0 ? rc : rdb_tx_update(tx, &(struct rdb_path){0}, &key, &value);
}

MAY_YIELD int
cont_calendar_confirm(struct pool_svc *svc)
{
	struct dss_ras event = {.id = "pool_time_confirmed", .sev = DSS_RAS_NOTICE, .pool = svc->ps_rsvc.rs_uuid};
	struct rdb_tx *tx;
	uint64_t       delay_s;
	int            rc = pool_tx_begin(svc, true, &tx);

	if (rc != 0)
		return rc;
	delay_s = cont_calendar_delay_s(svc);
	calendar_confirm(&keeper_of(svc)->cal);
	dss_ras(svc->ps_rsvc.rs_engine, &event, "an administrator confirmed the system time; dates had applied %lu s late",
		(unsigned long)delay_s);
	rdb_tx_set_level(tx, RDB_URGENT);
	return pool_tx_end(svc, tx, true, cont_calendar_put(svc, tx));
}

MAY_YIELD static void
store_ult(void *arg)
{
	struct pool_svc      *svc = arg;
	struct cont_calendar *keeper = keeper_of(svc);
	struct rdb_tx        *tx;
	int                   rc = pool_tx_begin(svc, true, &tx);

	keeper->store_ns = plat_boot_ns() + STORE_NS;
	if (rc == 0) {
		rdb_tx_set_level(tx, RDB_URGENT);
		rc = pool_tx_end(svc, tx, true, cont_calendar_put(svc, tx));
	}
	if (rc != 0)
		D_INFO("pool " DF_UUID ": its calendar is stored later: " DF_RC, DP_UUID(svc->ps_rsvc.rs_uuid), DP_RC(rc));
	keeper->is_storing = false;
	rsvc_put_leader(&svc->ps_rsvc);
}

static void
on_timer(void *arg)
{
	struct pool_svc      *svc = arg;
	struct cont_calendar *keeper = keeper_of(svc);
	struct rsvc          *leader;
	struct rsvc_hint      hint;

	ult_timer_arm(&keeper->timer, READ_NS);
	if (rsvc_lookup_leader(svc->ps_rsvc.rs_engine, RSVC_CLASS_POOL, svc->ps_rsvc.rs_uuid, &leader, &hint) != 0)
		return;
	(void)cont_calendar_now(svc);
	if (!keeper->is_storing && plat_boot_ns() >= keeper->store_ns &&
	    ult_create(NULL, ULT_POOL_GENERIC, store_ult, svc, 0, NULL) == 0)
		keeper->is_storing = true;
	else
		rsvc_put_leader(leader);
}

static int
latest_use_cb(const d_iov_t *key, const d_iov_t *value, void *arg)
{
	uint64_t      *epoch = arg;
	struct cont_df df;

	if (value->iov_len != sizeof(df))
		return 0;
	memcpy(&df, value->iov_buf, sizeof(df));
	*epoch = MAX_OF(*epoch, MAX_OF(df.ctime, MAX_OF(df.otime, df.mtime)));
	return 0;
}

/** A mount can write for weeks without a trace in the service. */
static uint64_t
last_write_before_start(struct pool_svc *svc)
{
	struct ds_pool *pool = ds_pool_lookup(svc->ps_rsvc.rs_engine, svc->ps_rsvc.rs_uuid);
	uint64_t        epoch = pool == NULL ? 0 : pool->sp_opened_epoch;

	if (pool != NULL)
		ds_pool_put(pool);
	return epoch;
}

/** Only a pool of an earlier release has containers and no calendar. */
MAY_YIELD static int
load(struct rdb_tx *tx, struct cont_calendar *keeper)
{
	struct rdb_path conts = pool_path(CONT_KVS_CONTS);
	d_iov_t         key, value = {0};
	int             rc;

	d_iov_set(&key, KEY, strlen(KEY));
	rc = rdb_tx_lookup(tx, &(struct rdb_path){0}, &key, &value);
	if (rc != 0)
		return rc == -DER_NONEXIST ? rdb_tx_iterate(tx, &conts, latest_use_cb, &keeper->former_epoch) : rc;
	if (!calendar_decode(value.iov_buf, value.iov_len, &keeper->cal))
		return -DER_DF_INVAL;
	d_iov_set(&key, GUESS_KEY, strlen(GUESS_KEY));
	value = (d_iov_t){0};
	rc = rdb_tx_lookup(tx, &(struct rdb_path){0}, &key, &value);
	if (rc == 0)
		calendar_decode_guess(value.iov_buf, value.iov_len, &keeper->cal);
	return rc == -DER_NONEXIST ? 0 : rc;
}

MAY_YIELD int
cont_calendar_open(struct pool_svc *svc)
{
	struct cont_calendar *keeper = calloc(1, sizeof(*keeper));
	struct hlc           *hlc = dss_hlc(svc->ps_rsvc.rs_engine);
	struct rdb_tx        *tx;
	int                   rc = keeper == NULL ? -DER_NOMEM : pool_tx_begin(svc, false, &tx);

	if (rc == 0)
		rc = pool_tx_end(svc, tx, false, load(tx, keeper));
	if (rc == 0)
		rc = hlc_follow(hlc, MAX_OF(keeper->cal.epoch, keeper->former_epoch));
	if (rc != 0) {
		free(keeper);
		return rc;
	}
	if (keeper->former_epoch != 0)
		keeper->former_epoch = MAX_OF(keeper->former_epoch, last_write_before_start(svc));
	/* If this engine has run without a jump since before the last reading, no time is lost by the election. */
	keeper->mark = hlc->start;
	keeper->mark_ns = hlc->start_steady_ns;
	keeper->timer = (struct ult_timer){.fn = on_timer, .arg = svc};
	((struct cont_svc *)svc->ps_cont)->calendar = keeper;
	ult_timer_arm(&keeper->timer, READ_NS);
	(void)cont_calendar_now(svc);
	return 0;
}

void
cont_calendar_close(struct pool_svc *svc)
{
	struct cont_calendar *keeper = keeper_of(svc);

	if (keeper != NULL)
		ult_timer_cancel(&keeper->timer);
	free(keeper);
}
