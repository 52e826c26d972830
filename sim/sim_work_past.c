/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Past states of a container of the worker's own: snapshots, moments of its history, rollbacks and lists of changes. The model is a
 * copy of all values for each kept state. Every second worker has no history, so that rolled-back epochs are abandoned soon.
 *
 * After a call with an unknown outcome, the worker evicts its old handle. It then repeats a write. After a rollback it reads all
 * values instead, which must be wholly the old ones or wholly the new ones.
 */
#include "sim.h"

#include <daos_changes.h>
#include <daos_errno.h>
#include <daos_history.h>
#include <stdlib.h>
#include <string.h>
#include "client/client_time.h"
#include "placement/pool_history.h"

#define OBJ_NR      2U
#define KEY_NR      8U /**< The bits of a key's number choose its object, its dkey and its akey. Odd keys are single values. */
#define BLOCK_NR    16U
#define BLOCK_BYTES ((size_t)2048)
#define KEPT_NR     3U
#define HISTORY_S   45U

struct past_state {
	daos_epoch_t epoch;                    /**< 0: the slot is free. */
	uint64_t     time;                     /**< Of a moment; 0 for a snapshot. */
	uint8_t      blocks[KEY_NR][BLOCK_NR]; /**< 0: a hole */
};

struct past_change {
	enum { CHANGE_NONE, CHANGE_WRITE, CHANGE_PUNCH, CHANGE_ROLLBACK } kind;
	uint32_t key;    /**< For a rollback, the slot of its target. */
	uint32_t lo, nr; /**< The blocks of a write. A punch covers @nr keys. */
	uint8_t  value;
};

struct past_model {
	bool               created;
	struct past_state  now, kept[KEPT_NR];
	struct past_change in_flight, last_append;
};

/** One open handle. */
struct past {
	struct sim_worker *w;
	struct past_model *m;
	daos_handle_t      coh, objs[OBJ_NR];
	uint8_t            buf[BLOCK_NR * BLOCK_BYTES];
};

static bool
has_history(const struct sim_worker *w)
{
	return (w->id + sim.opts.seed) % 2 == 0;
}

static daos_key_t
name_of(uint32_t bit)
{
	return (daos_key_t){.iov_buf = bit != 0 ? "b" : "a", .iov_len = 1, .iov_buf_len = 1};
}

static daos_iod_t
iod_of(uint32_t key, daos_recx_t *recx)
{
	if (key & 1)
		return (daos_iod_t){.iod_name = name_of(1), .iod_type = DAOS_IOD_SINGLE, .iod_size = recx->rx_nr, .iod_nr = 1};
	return (daos_iod_t){.iod_name = name_of(0), .iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 1, .iod_recxs = recx};
}

/* ---- reading ---- */

static int
read_all(struct past *p, daos_handle_t th, struct past_state *ret_state)
{
	int rc = 0;

	for (uint32_t key = 0; key < KEY_NR && rc == 0; key++) {
		daos_recx_t all = {0, sizeof(p->buf)};
		daos_key_t  dkey = name_of(key & 2);
		daos_iod_t  iod = iod_of(key, &all);
		d_iov_t     iov;

		d_iov_set(&iov, memset(p->buf, 0, sizeof(p->buf)), sizeof(p->buf));
		p->w->since_ns = psim_now();
		rc = daos_obj_fetch(p->objs[key / 4], th, 0, &dkey, 1, &iod, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, NULL,
				    NULL);
		for (uint32_t i = 0; i < BLOCK_NR && rc == 0; i++) {
			const uint8_t *block = p->buf + i * BLOCK_BYTES;

			SIM_CHECK(memcmp(block, block + 1, BLOCK_BYTES - 1) == 0, "worker %u: block %u of key %u is torn", p->w->id,
				  i, key);
			ret_state->blocks[key][i] = *block;
		}
	}
	return rc;
}

static void
compare(const struct past *p, const struct past_state *found, const struct past_state *wanted)
{
	for (uint32_t key = 0; key < KEY_NR; key++)
		for (uint32_t i = 0; i < BLOCK_NR; i++)
			SIM_CHECK(found->blocks[key][i] == wanted->blocks[key][i],
				  "worker %u: block %u of key %u at epoch %lx is %u, and should be %u", p->w->id, i, key,
				  (unsigned long)wanted->epoch, found->blocks[key][i], wanted->blocks[key][i]);
}

/** As sim_call_end(), for a call about @state. Only an expired moment may be gone, or any moment of a pool that gets full. */
static bool
past_call_end(struct past *p, int rc, const struct past_state *state)
{
	struct daos_history_info info;

	if (state->time == 0 || (rc != -DER_NONEXIST && rc != -DER_EP_OLD))
		return sim_call_end(p->w, rc, 0);
	if (sim_call_end(p->w, client_query_logical_history(p->coh, &info), 0))
		SIM_CHECK(state->time < info.hi_seconds_from && (sim.fills || state->time + HISTORY_S <= info.hi_now),
			  "worker %u: moment %lx is gone after %lu seconds", p->w->id, (unsigned long)state->epoch,
			  (unsigned long)(info.hi_now - state->time));
	return false;
}

/** The present has the epoch 0. */
static void
check_state(struct past *p, const struct past_state *state)
{
	struct past_state found = {0};
	daos_handle_t     th = DAOS_TX_NONE;
	int               rc = 0;

	sim_call_begin(p->w, state->epoch == 0 ? "reading the present" : "reading a past state");
	if (state->epoch != 0)
		rc = daos_tx_open_snap(p->coh, state->epoch, &th, NULL);
	if (past_call_end(p, rc != 0 ? rc : read_all(p, th, &found), state))
		compare(p, &found, state);
	if (daos_handle_is_valid(th))
		(void)daos_tx_close(th, NULL);
}

/** What a list of changes has named. */
struct replay {
	uint64_t covered[KEY_NR][BLOCK_NR]; /**< bytes */
};

static int
replay_change(const struct daos_change *change, void *arg)
{
	struct replay *replay = arg;
	uint32_t       key = (uint32_t)(change->dch_oid.lo - 1) * 4, key_nr = 4 >> MIN_OF(change->dch_scope, 2U);
	daos_recx_t    bytes = change->dch_scope == DAOS_CHANGE_RECORDS ? change->dch_records : (daos_recx_t){0, UINT32_MAX};

	if (change->dch_scope >= DAOS_CHANGE_DKEY)
		key += *(char *)change->dch_dkey.iov_buf == 'b' ? 2 : 0;
	if (change->dch_scope >= DAOS_CHANGE_AKEY)
		key += *(char *)change->dch_akey.iov_buf == 'b';
	SIM_CHECK(key + key_nr <= KEY_NR, "a list of changes names an object that was never written");
	for (uint32_t i = 0; i < key_nr * BLOCK_NR; i++) {
		uint64_t lo = MAX_OF(bytes.rx_idx, i % BLOCK_NR * BLOCK_BYTES);
		uint64_t hi = MIN_OF(bytes.rx_idx + bytes.rx_nr, (i % BLOCK_NR + 1) * BLOCK_BYTES);

		replay->covered[key + i / BLOCK_NR][i % BLOCK_NR] += lo < hi ? hi - lo : 0;
	}
	return 0;
}

static bool
pool_reports_loss(void)
{
	const struct pool_map *map = sim_newest_map();

	return map != NULL && pool_map_verdict(map, sim.opts.redun_fac) == POOL_DATA_LOST;
}

static void
check_changes(struct past *p, const struct past_state *from, const struct past_state *to)
{
	struct replay replay = {0};
	bool          was_lost;
	int           rc;

	if (from->epoch == 0 || from->epoch >= to->epoch)
		return;
	sim_call_begin(p->w, "listing changes");
	was_lost = pool_reports_loss();
	rc = daos_cont_list_changes(p->coh, from->epoch, to->epoch, replay_change, &replay);
	/* A list does not wait for excluded groups, and is refused while the pool cannot rule out a loss. */
	if ((rc == -DER_RF && !sim.verifying) || (rc == -DER_DATA_LOSS && (was_lost || pool_reports_loss()))) {
		(void)sim_call_end(p->w, rc, rc);
		return;
	}
	if (!past_call_end(p, rc, from->time != 0 ? from : to))
		return;
	for (uint32_t key = 0; key < KEY_NR; key++)
		for (uint32_t i = 0; i < BLOCK_NR; i++)
			SIM_CHECK(from->blocks[key][i] == to->blocks[key][i] || replay.covered[key][i] >= BLOCK_BYTES,
				  "worker %u: the changes from %lx to %lx lack block %u of key %u", p->w->id,
				  (unsigned long)from->epoch, (unsigned long)to->epoch, i, key);
}

/* ---- keeping states ---- */

/** Waits for the next full second. The query counts only if all engines have answered it, and so have shown their clocks. */
static int
await_moment(struct past *p, struct past_state *state)
{
	struct daos_history_info info;
	int                      rc = client_query_logical_history(p->coh, &info);

	if (rc != 0 || info.hi_bytes == UINT64_MAX)
		return rc != 0 ? rc : -DER_ALREADY;
	state->time = info.hi_now + 1;
	do {
		psim_sleep_ns(SIM_SEC / 2);
		rc = client_find_logical_moment(p->coh, state->time, &state->epoch, &info.hi_now);
	} while (rc == -DER_INVAL && !sim_work_over(p->w));
	if (rc == 0 && info.hi_now != state->time)
		return -DER_NONEXIST;
	return rc == -DER_INVAL ? -DER_ALREADY : rc;
}

static void
forget(struct past *p, struct past_state *slot)
{
	daos_epoch_range_t range = {slot->epoch, slot->epoch};

	slot->epoch = 0;
	if (range.epr_lo == 0 || slot->time != 0)
		return;
	sim_call_begin(p->w, "destroying a snapshot");
	(void)sim_call_end(p->w, daos_cont_destroy_snap(p->coh, range, NULL), 0);
}

static void
keep(struct past *p, struct past_state *slot)
{
	struct past_state state = p->m->now;
	int               rc;

	forget(p, slot);
	sim_call_begin(p->w, "keeping the present state");
	rc = has_history(p->w) && psim_below(4) != 0 ? await_moment(p, &state)
						     : daos_cont_create_snap(p->coh, &state.epoch, NULL, NULL);
	if (past_call_end(p, rc == -DER_ALREADY ? 0 : rc, &state) && rc == 0)
		*slot = state;
	sim_log("worker %u keeps epoch %lx", p->w->id, (unsigned long)slot->epoch);
}

/* ---- changes ---- */

static int
send_change(struct past *p, const struct past_change *change)
{
	daos_handle_t oh = p->objs[change->key / 4];
	daos_recx_t   recx = {change->lo * BLOCK_BYTES, change->nr * BLOCK_BYTES};
	daos_key_t    dkey = name_of(change->key & 2);
	daos_iod_t    iod = iod_of(change->key, &recx);
	d_iov_t       iov;

	if (change->kind == CHANGE_PUNCH && change->nr == 4)
		return daos_obj_punch(oh, DAOS_TX_NONE, 0, NULL);
	if (change->kind == CHANGE_PUNCH)
		return change->nr == 2 ? daos_obj_punch_dkeys(oh, DAOS_TX_NONE, 0, 1, &dkey, NULL)
				       : daos_obj_punch_akeys(oh, DAOS_TX_NONE, 0, &dkey, 1, &iod.iod_name, NULL);
	if (change->value == 0)
		iod.iod_size = 0;
	d_iov_set(&iov, memset(p->buf, change->value, recx.rx_nr), recx.rx_nr);
	return daos_obj_update(oh, DAOS_TX_NONE, 0, &dkey, 1, &iod, &(d_sg_list_t){.sg_nr = change->value != 0, .sg_iovs = &iov},
			       NULL);
}

static void
finish_write(struct past *p)
{
	struct past_change *change = &p->m->in_flight;
	uint32_t            emptied_nr = change->kind == CHANGE_PUNCH ? change->nr : change->key & 1;

	sim_call_begin(p->w, change->kind == CHANGE_PUNCH ? "punching" : "writing");
	sim_log("worker %u: key %u, from %u, count %u, value %u", p->w->id, change->key, change->lo, change->nr, change->value);
	if (!sim_call_end(p->w, send_change(p, change), 0))
		return;
	for (uint32_t i = 0; i < emptied_nr; i++)
		memset(p->m->now.blocks[change->key + i], 0, BLOCK_NR);
	if (change->kind == CHANGE_WRITE)
		memset(&p->m->now.blocks[change->key][change->lo], change->value, change->nr);
	change->kind = CHANGE_NONE;
}

static void
write_some(struct past *p)
{
	struct past_change change = {.kind = psim_below(7) == 0 ? CHANGE_PUNCH : CHANGE_WRITE, .key = psim_below(KEY_NR)};

	if (change.kind == CHANGE_PUNCH) {
		change.nr = 1U << psim_below(3);
		change.key -= change.key % change.nr;
	} else {
		change.lo = change.key & 1 ? 0 : psim_below(BLOCK_NR);
		change.nr = psim_between(1, BLOCK_NR - change.lo);
		change.value = psim_below(5) == 0 ? 0 : psim_between(1, 255);
	}
	p->m->in_flight = change;
	finish_write(p);
}

/** Whole disk blocks in a row. Aggregation merges those that are neighbours on its disk, so each replica merges others. */
static void
append_block(struct past *p)
{
	struct past_change *last = &p->m->last_append;
	uint32_t            lo = (last->lo + last->nr) % BLOCK_NR, key = lo != 0 ? last->key : 2 * psim_below(KEY_NR / 2);

	*last = (struct past_change){.kind = CHANGE_WRITE, .key = key, .lo = lo, .nr = 2, .value = psim_between(1, 255)};
	p->m->in_flight = *last;
	finish_write(p);
}

static void
roll_back(struct past *p, uint32_t slot)
{
	struct past_model *m = p->m;

	sim_call_begin(p->w, "rolling back");
	sim_log("worker %u rolls back to epoch %lx", p->w->id, (unsigned long)m->kept[slot].epoch);
	m->in_flight = (struct past_change){.kind = CHANGE_ROLLBACK, .key = slot};
	if (!past_call_end(p, daos_cont_rollback(p->coh, m->kept[slot].epoch, NULL), &m->kept[slot]))
		return;
	memcpy(m->now.blocks, m->kept[slot].blocks, sizeof(m->now.blocks));
	m->in_flight.kind = CHANGE_NONE;
	check_state(p, &m->now);
}

static void
resolve_rollback(struct past *p)
{
	struct past_model *m = p->m;
	struct past_state  found = {0};

	sim_call_begin(p->w, "reading after a failed rollback");
	if (!sim_call_end(p->w, read_all(p, DAOS_TX_NONE, &found), 0))
		return;
	if (memcmp(found.blocks, m->now.blocks, sizeof(found.blocks)) != 0)
		compare(p, &found, &m->kept[m->in_flight.key]);
	m->now = found;
	m->in_flight.kind = CHANGE_NONE;
}

/* ---- the life of a worker ---- */

static int
open_all(struct past *p)
{
	struct daos_prop_entry history = {.dpe_type = DAOS_PROP_CO_HISTORY, .dpe_val = HISTORY_S};
	char                   label[32];
	int                    rc;

	(void)snprintf(label, sizeof(label), "past%u", p->w->id);
	rc = p->m->created ? 0 : daos_cont_create_with_label(p->w->poh, label, sim_cont_props(), NULL, NULL);
	if (rc == 0 || rc == -DER_EXIST)
		rc = daos_cont_open(p->w->poh, label, DAOS_COO_EX | DAOS_COO_EVICT_ALL, &p->coh, NULL, NULL);
	if (rc == 0 && !p->m->created && has_history(p->w))
		rc = daos_cont_set_prop(p->coh, &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &history}, NULL);
	for (uint32_t i = 0; i < OBJ_NR && rc == 0; i++) {
		daos_obj_id_t oid = {.lo = i + 1};

		p->m->created = true;
		rc = daos_obj_generate_oid(p->coh, &oid, DAOS_OT_MULTI_HASHED, sim_oclass(), 0, 0);
		if (rc == 0)
			rc = daos_obj_open(p->coh, oid, DAOS_OO_RW, &p->objs[i], NULL);
	}
	return rc;
}

/** Runs @fn with a new handle, once the model is certain. */
static void
with_handle(struct sim_worker *w, void (*fn)(struct past *p))
{
	struct past *p = calloc(1, sizeof(*p));

	if (w->model == NULL)
		w->model = psim_world_alloc(sizeof(struct past_model));
	p->w = w;
	p->m = w->model;
	sim_call_begin(w, "opening a container");
	if (sim_call_end(w, open_all(p), 0)) {
		if (p->m->in_flight.kind == CHANGE_ROLLBACK)
			resolve_rollback(p);
		else if (p->m->in_flight.kind != CHANGE_NONE)
			finish_write(p);
		if (p->m->in_flight.kind == CHANGE_NONE)
			fn(p);
	}
	for (uint32_t i = 0; i < OBJ_NR && daos_handle_is_valid(p->objs[i]); i++)
		(void)daos_obj_close(p->objs[i], NULL);
	if (daos_handle_is_valid(p->coh))
		(void)daos_cont_close(p->coh, NULL);
	free(p);
}

/** The pauses let aggregation catch up with the kept states. */
static void
take_steps(struct past *p)
{
	while (!sim_work_over(p->w) && p->m->in_flight.kind == CHANGE_NONE && psim_below(100) != 0) {
		uint32_t           kind = psim_below(40), slot = psim_below(KEPT_NR);
		struct past_state *state = &p->m->kept[slot];

		if (kind < 18 && sim.opts.seed % 4 >= 2)
			append_block(p);
		else if (kind < 22)
			write_some(p);
		else if (kind < 25)
			keep(p, state);
		else if (kind < 26)
			forget(p, state);
		else if (kind < 29 && state->epoch != 0)
			roll_back(p, slot);
		else if (kind < 32)
			check_state(p, state->epoch != 0 ? state : &p->m->now);
		else if (kind < 33)
			check_state(p, &p->m->now);
		else if (kind < 39)
			check_changes(p, state, &p->m->kept[(slot + 1 + kind % 2) % KEPT_NR]);
		else
			psim_sleep_ns(psim_below(30) * SIM_SEC);
	}
}

static void
check_all(struct past *p)
{
	check_state(p, &p->m->now);
	for (uint32_t i = 0; i < KEPT_NR; i++) {
		if (p->m->kept[i].epoch != 0)
			check_state(p, &p->m->kept[i]);
		for (uint32_t k = 0; k < KEPT_NR; k++)
			check_changes(p, &p->m->kept[i], &p->m->kept[k]);
	}
}

static void
past_run(struct sim_worker *w)
{
	while (!sim_work_over(w))
		with_handle(w, take_steps);
}

static void
past_verify(struct sim_worker *w)
{
	with_handle(w, check_all);
}

const struct sim_work sim_work_past = {.name = "past", .run = past_run, .verify = past_verify, .think_ns = 200 * SIM_MS};
