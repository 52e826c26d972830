/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A *keeper* task has the session with one target. It starts when a read needs that session, and ends when it holds nothing.
 *
 * Invariants, checked by read_leases_check_invariants():
 *  1. A read is covered only if the keepers of all members of its group hold its slot, because any member may lead next.
 *     Only a keeper with a live session holds slots.
 *  2. The cache answers only until the first session runs out. A session counts for that until its slots were dropped and flushed.
 *  3. While the pool map is not settled, any target may lead next. The cache then needs all sessions.
 *
 * sim/sim_work_cached.c checks the promise to programs under faults.
 */
#include "dfs/session/read_leases.h"

#include "base/errno_map.h"
#include "base/invariants.h"
#include "client/client_layout.h"
#include "dfs/session/dfs_session.h"
#include "object/client/obj_client.h"
#include "object/session/obj_client_read_lease.h"
#include "placement/placement.h"
#include "platform/platform.h"
#include "ult/ult.h"

#define RETRY_MIN_NS (20 * NSEC_PER_MSEC)
#define RETRY_MAX_NS NSEC_PER_SEC
#define COUNTER_NR   8192u
#define WORD_NR      (OBJ_READ_LEASE_SLOT_NR / 64)

enum keeper_state {
	KEEPER_IDLE,   /**< it has no task */
	KEEPER_WANTED, /**< its task is about to start */
	KEEPER_TAKING, /**< its task has no session that reads can use */
	KEEPER_LIVE,
};

struct keeper {
	struct dfs_read_leases *leases;
	d_list_t                link; /**< in dfs_read_leases.active, unless it is idle */
	enum keeper_state       state;
	uint32_t                target_id, level;
	bool                    is_tried; /**< a request has ended */
	uint64_t                serial, acked_nr;
	uint64_t                until_ns;         /**< by plat_boot_ns(); 0: it has no session */
	uint64_t                live_ns, used_ns; /**< by plat_now_ns(): when the session began, and when it was last needed */
	uint32_t                held_nr;
	uint64_t               *held; /**< a bit for each slot, while it has a task */
};

struct dfs_read_leases {
	dfs_t                      *dfs;
	struct dfs_read_leases_conf conf;
	struct dc_read_watch        watch;
	daos_handle_t               oh;
	uint32_t                    own_lo;

	pthread_mutex_t     lock; /**< of what follows, and of the keepers; atomic members can be read without it */
	struct ult_eventual wake, tried, stopped;
	struct keeper      *keepers; /**< [keeper_nr] by target ID, under map_version */
	uint32_t            keeper_nr, map_version;
	bool                is_settled, is_outdated; /**< that map */
	bool                has_warned;
	d_list_t            active;
	uint64_t            serial;
	_Atomic uint64_t    until_ns;     /**< as the cache was told */
	_Atomic uint64_t    first_ticket; /**< no earlier one is covered */
	_Atomic uint64_t    blocked_ns;   /**< nothing is covered until then, because a write lease may expire; 0: none may */

	_Atomic uint64_t change_nrs[COUNTER_NR];         /**< by slot: changes of this mount */
	_Atomic uint64_t stamps[OBJ_READ_LEASE_SLOT_NR]; /**< a ticket from the last recall, or the last read without a lease */
};

static uint64_t
ticket_next(const struct dfs_read_leases *leases)
{
	return ++*leases->conf.ticket_nr;
}

/* ---- slots. These functions need the lock. ---- */

static void
read_leases_check_invariants(const struct dfs_read_leases *leases)
{
	const struct keeper *keeper;

	d_list_for_each(keeper, &leases->active, link) {
		D_ASSERT(keeper->held_nr == 0 || keeper->state == KEEPER_LIVE);
		D_ASSERT(keeper->state != KEEPER_LIVE || keeper->until_ns != 0);
		D_ASSERT(leases->until_ns <= keeper->until_ns || (keeper->until_ns == 0 && leases->is_settled));
	}
}

static void
event_raise(struct ult_eventual *event)
{
	if (!ult_eventual_is_set(event))
		ult_eventual_set(event, 0);
}

static void
until_update(struct dfs_read_leases *leases)
{
	uint64_t       until_ns = UINT64_MAX, now_ns = plat_boot_ns();
	uint32_t       nr = 0;
	struct keeper *keeper;

	d_list_for_each(keeper, &leases->active, link) {
		nr += keeper->until_ns != 0;
		until_ns = MIN_OF(until_ns, keeper->until_ns ?: UINT64_MAX);
	}
	if (nr == 0 || (!leases->is_settled && nr < leases->keeper_nr) || until_ns <= now_ns ||
	    ult_eventual_is_set(&leases->stopped))
		until_ns = 0;
	if (leases->until_ns <= now_ns || (leases->blocked_ns != 0 && leases->blocked_ns <= now_ns))
		leases->first_ticket = ticket_next(leases);
	if (leases->blocked_ns <= now_ns)
		leases->blocked_ns = 0;
	leases->until_ns = until_ns;
	leases->conf.ops->set_until(leases->conf.arg, until_ns);
	D_CHECK_INVARIANTS(read_leases_check_invariants(leases));
}

static void
slot_hold(struct keeper *keeper, uint32_t slot)
{
	keeper->held_nr += !(keeper->held[slot / 64] >> slot % 64 & 1);
	keeper->held[slot / 64] |= 1ULL << slot % 64;
}

static void
slot_recall(struct dfs_read_leases *leases, uint32_t slot, bool will_change)
{
	struct keeper *keeper;

	leases->stamps[slot] = ticket_next(leases);
	leases->conf.ops->recall(leases->conf.arg, slot, will_change);
	d_list_for_each(keeper, &leases->active, link) {
		if (keeper->held_nr == 0 || !(keeper->held[slot / 64] >> slot % 64 & 1))
			continue;
		keeper->held[slot / 64] &= ~(1ULL << slot % 64);
		keeper->held_nr--;
	}
}

static void
keeper_want(struct keeper *keeper, uint64_t now_ns)
{
	keeper->used_ns = now_ns;
	if (keeper->state != KEEPER_IDLE || keeper->leases->is_outdated)
		return;
	keeper->state = KEEPER_WANTED;
	d_list_add_tail(&keeper->link, &keeper->leases->active);
	event_raise(&keeper->leases->wake);
}

static int
keeper_compare(const void *id, const void *keeper)
{
	uint32_t a = *(const uint32_t *)id, b = ((const struct keeper *)keeper)->target_id;

	return (a > b) - (a < b);
}

/** Invariant 1. Returns false, and asks for the missing sessions, unless all were live at @level before the read began. */
static bool
group_hold(struct dfs_read_leases *leases, const struct dc_read *read, uint32_t slot, enum obj_read_lease_level level)
{
	const struct pl_layout *layout = read->layout;
	bool                    is_held = read->is_granted;

	if (layout == NULL || layout->map_version != leases->map_version || read->grp >= layout->grp_nr) {
		event_raise(&leases->wake);
		return false;
	}
	for (uint32_t i = 0; i < layout->grp_size; i++) {
		struct keeper *keeper = bsearch(&layout->shards[read->grp * layout->grp_size + i].tgt_id, leases->keepers,
						leases->keeper_nr, sizeof(*keeper), keeper_compare);

		if (keeper == NULL) /* it is out of service, and can lead only after a rebuild */
			continue;
		keeper_want(keeper, MAX_OF(keeper->used_ns, read->begin_ns));
		is_held &= keeper->state == KEEPER_LIVE && keeper->live_ns <= read->begin_ns && keeper->level >= level;
		if (is_held)
			slot_hold(keeper, slot);
	}
	return is_held;
}

static bool
read_note(struct dfs_read_leases *leases, const struct dc_read *read, uint32_t slot)
{
	if (group_hold(leases, read, slot, OBJ_READ_LEASE_OBJECTS))
		return true;
	leases->stamps[slot] = ticket_next(leases);
	return false;
}

/* ---- what the mount reads and changes ---- */

static void
on_read(struct dc_read_watch *watch, const struct dc_read *read)
{
	struct dfs_read_leases *leases = CONTAINER_OF(watch, struct dfs_read_leases, watch);
	uint32_t                slot = obj_read_lease_slot(read->oid);

	pthread_mutex_lock(&leases->lock);
	(void)read_note(leases, read, slot);
	if (!daos_is_array(read->oid))
		(void)read_note(leases, read, obj_read_lease_dkeys_slot(slot));
	pthread_mutex_unlock(&leases->lock);
}

static void
on_change(struct dc_read_watch *watch, daos_obj_id_t oid)
{
	CONTAINER_OF(watch, struct dfs_read_leases, watch)->change_nrs[obj_read_lease_slot(oid) % COUNTER_NR]++;
}

bool
read_leases_note_array(const dfs_t *dfs, daos_obj_id_t oid, uint64_t begin_ns, bool is_granted)
{
	struct dfs_read_leases *leases = dfs->read_leases;
	struct pl_layout       *layout;
	bool                    is_held;

	if (leases == NULL)
		return false;
	if (client_obj_layout(dfs->coh, oid, &layout) != 0)
		layout = NULL;
	pthread_mutex_lock(&leases->lock);
	is_held = read_note(leases, &(struct dc_read){oid, 0, begin_ns, layout, is_granted}, obj_read_lease_slot(oid));
	pthread_mutex_unlock(&leases->lock);
	free(layout);
	return is_held;
}

bool
dfs_obj_is_created(const dfs_obj_t *obj)
{
	return obj->is_created;
}

/** A file with several groups could grow on targets without a session. The start of each session stamps the slot. */
bool
dfs_read_leases_hold_new(dfs_obj_t *obj)
{
	struct dfs_read_leases *leases = obj->dfs->read_leases;
	struct pl_layout       *layout;
	bool                    is_held;

	if (leases == NULL || !S_ISREG(obj->mode) || (uint16_t)daos_obj_id2class(obj->oid) != 1 ||
	    client_obj_layout(obj->dfs->coh, obj->oid, &layout) != 0)
		return false;
	pthread_mutex_lock(&leases->lock);
	is_held = leases->own_lo != 0 && leases->own_lo == (uint32_t)obj->oid.lo &&
		  group_hold(leases, &(struct dc_read){obj->oid, 0, plat_now_ns(), layout, true}, OBJ_READ_LEASE_SLOT_NEW,
			     OBJ_READ_LEASE_DKEYS);
	pthread_mutex_unlock(&leases->lock);
	free(layout);
	return is_held;
}

bool
dfs_read_leases_cover(struct dfs_read_leases *leases, uint32_t slot, uint64_t ticket)
{
	return plat_boot_ns() < leases->until_ns && leases->blocked_ns == 0 && ticket > leases->first_ticket &&
	       ticket > leases->stamps[slot];
}

struct read_mark
read_mark_take(const dfs_t *dfs, daos_obj_id_t oid)
{
	struct dfs_read_leases *leases = dfs->read_leases;

	if (leases == NULL)
		return (struct read_mark){oid};
	return (struct read_mark){oid, ticket_next(leases), leases->change_nrs[obj_read_lease_slot(oid) % COUNTER_NR]};
}

bool
read_mark_holds(const dfs_t *dfs, const struct read_mark *mark, uint32_t slot)
{
	return mark->ticket != 0 && mark->change_nr == dfs->read_leases->change_nrs[obj_read_lease_slot(mark->oid) % COUNTER_NR] &&
	       dfs_read_leases_cover(dfs->read_leases, slot, mark->ticket);
}

struct dfs_entry_slots
dfs_name_slots(daos_obj_id_t dir, const char *name)
{
	uint32_t slot = obj_read_lease_slot(dir);

	return (struct dfs_entry_slots){obj_read_lease_dkeys_slot(slot), obj_read_lease_dkey_slot(slot, name, strlen(name))};
}

bool
dfs_obj_entry_slots(const dfs_obj_t *obj, struct dfs_entry_slots *ret_slots)
{
	struct dfs_place place = dfs_obj_place(obj);
	daos_obj_id_t    holder;
	bool             is_known = dfs_obj_entry_oid(obj, &holder);

	*ret_slots = dfs_name_slots(holder, place.name);
	if (!dfs_same_oid(holder, place.dir)) /* a row of a table has another key */
		ret_slots->own = obj_read_lease_slot(holder);
	return is_known;
}

/**
 * The write-back cache has answered for this object without asking the engines, so they would not recall those answers. The
 * attributes of a file go with its entry, so only the pages of an open one are left. If the lease only expires, they stay watched.
 */
static void
write_lease_ends(void *arg, daos_obj_id_t oid, uint64_t answers_until_ns)
{
	struct dfs_read_leases *leases = arg;
	bool                    is_file = daos_is_array(oid);

	if (is_file && !dfs_session_is_pinned(leases->dfs, dfs_oid2ino(oid)))
		return;
	pthread_mutex_lock(&leases->lock);
	if (answers_until_ns > leases->blocked_ns)
		leases->blocked_ns = answers_until_ns;
	slot_recall(leases, obj_read_lease_slot(oid), !is_file || answers_until_ns == 0);
	if (!is_file)
		slot_recall(leases, obj_read_lease_dkeys_slot(obj_read_lease_slot(oid)), true);
	pthread_mutex_unlock(&leases->lock);
}

static MAY_YIELD void
write_lease_flush(void *arg)
{
	struct dfs_read_leases *leases = arg;

	leases->conf.ops->flush(leases->conf.arg, true);
}

static const struct dfs_lease_end_ops write_lease_ops = {.on_object = write_lease_ends, .flush = write_lease_flush};

/* ---- one session ---- */

static MAY_YIELD void
cache_flush(struct dfs_read_leases *leases)
{
	leases->conf.ops->flush(leases->conf.arg, false);
}

static MAY_YIELD int
step_send(struct keeper *keeper, enum obj_read_lease_step step, struct dc_read_lease_recalls *ret_recalls)
{
	struct dfs_read_leases *leases = keeper->leases;
	dc_obj_read_lease_t     args = {leases->oh, keeper->target_id, .step = step, .ret_recalls = ret_recalls};
	int                     rc;

	pthread_mutex_lock(&leases->lock);
	if (step == OBJ_READ_LEASE_TAKE) {
		keeper->serial = ++leases->serial;
		keeper->acked_nr = 0;
	}
	args.map_version = leases->map_version;
	args.serial = keeper->serial;
	args.acked_nr = keeper->acked_nr;
	args.own_lo = leases->own_lo;
	pthread_mutex_unlock(&leases->lock);
	rc = client_run(dc_obj_read_lease_task, &args, sizeof(args), NULL);
	if (rc == -DER_NO_HDL && leases->conf.ops->on_no_handle != NULL)
		leases->conf.ops->on_no_handle(leases->conf.arg);
	return rc;
}

static MAY_YIELD int
session_take(struct keeper *keeper)
{
	struct dfs_read_leases      *leases = keeper->leases;
	struct dc_read_lease_recalls recalls = {0};
	uint64_t                     until_ns = plat_boot_ns() + OBJ_READ_LEASE_NS;
	int                          rc = step_send(keeper, OBJ_READ_LEASE_TAKE, &recalls);

	pthread_mutex_lock(&leases->lock);
	if (rc == 0) {
		keeper->state = KEEPER_LIVE;
		keeper->level = recalls.level;
		keeper->live_ns = plat_now_ns();
		keeper->until_ns = until_ns;
		leases->stamps[OBJ_READ_LEASE_SLOT_NEW] = ticket_next(leases);
		until_update(leases);
	} else if (!leases->has_warned && !daos_rc_is_transient(rc)) {
		leases->has_warned = true;
		D_WARN("target %u refuses read leases, so its files are not cached: " DF_RC
		       "; if this lasts, upgrade the servers\n",
		       keeper->target_id, DP_RC(rc));
	}
	keeper->is_tried = true;
	event_raise(&leases->wake);
	pthread_mutex_unlock(&leases->lock);
	return rc;
}

/** Renews the session, and drops what the reply recalls. */
static MAY_YIELD int
session_keep(struct keeper *keeper)
{
	struct dfs_read_leases      *leases = keeper->leases;
	struct dc_read_lease_recalls recalls = {0};
	uint64_t                     until_ns = plat_boot_ns() + OBJ_READ_LEASE_NS;
	int                          rc = step_send(keeper, OBJ_READ_LEASE_KEEP, &recalls);

	if (rc != 0 || plat_boot_ns() >= keeper->until_ns)
		return rc != 0 ? rc : -DER_TIMEDOUT;
	pthread_mutex_lock(&leases->lock);
	for (uint32_t i = 0; i < recalls.nr; i++) {
		slot_recall(leases, recalls.slots[i], true);
		if (keeper->level == OBJ_READ_LEASE_OBJECTS)
			slot_recall(leases, obj_read_lease_dkeys_slot(recalls.slots[i]), true);
	}
	keeper->acked_nr += recalls.nr;
	keeper->until_ns = until_ns;
	until_update(leases);
	pthread_mutex_unlock(&leases->lock);
	leases->conf.ops->flush(leases->conf.arg, true);
	return 0;
}

/** The target lets writers go on as soon as it hears of the end, so the cache must have dropped its slots before. */
static MAY_YIELD void
session_end(struct keeper *keeper)
{
	struct dfs_read_leases *leases = keeper->leases;

	pthread_mutex_lock(&leases->lock);
	for (uint32_t i = 0; keeper->held_nr > 0 && i < WORD_NR; i++)
		while (keeper->held[i] != 0)
			slot_recall(leases, i * 64 + (uint32_t)__builtin_ctzll(keeper->held[i]), false);
	keeper->state = KEEPER_TAKING;
	pthread_mutex_unlock(&leases->lock);
	cache_flush(leases); /* invariant 2 */
	pthread_mutex_lock(&leases->lock);
	keeper->until_ns = 0;
	until_update(leases);
	pthread_mutex_unlock(&leases->lock);
	cache_flush(leases); /* invariant 3 */
	(void)step_send(keeper, OBJ_READ_LEASE_GIVE, &(struct dc_read_lease_recalls){0});
}

/** Takes the lock, and notes whether the sessions of the present pool map have to end. */
static void
leases_lock_and_check(struct dfs_read_leases *leases)
{
	uint32_t version = dc_read_lease_map_version(client_current(), leases->dfs->coh);

	pthread_mutex_lock(&leases->lock);
	leases->is_outdated |= version != leases->map_version || ult_eventual_is_set(&leases->stopped);
}

static bool
keeper_is_needed(struct keeper *keeper)
{
	struct dfs_read_leases *leases = keeper->leases;
	bool                    is_needed;

	leases_lock_and_check(leases);
	is_needed = !leases->is_outdated &&
		    (!leases->is_settled || keeper->held_nr > 0 || plat_now_ns() - keeper->used_ns < leases->conf.idle_ns);
	pthread_mutex_unlock(&leases->lock);
	return is_needed;
}

/** Returns false if the leases were stopped. */
static MAY_YIELD bool
leases_pause(struct dfs_read_leases *leases, uint64_t ns)
{
	return ult_eventual_timedwait(&leases->stopped, ns, &(int){0}) != 0;
}

static void
keeper_retire(struct keeper *keeper)
{
	struct dfs_read_leases *leases = keeper->leases;

	pthread_mutex_lock(&leases->lock);
	free(keeper->held);
	keeper->held = NULL;
	keeper->state = KEEPER_IDLE;
	d_list_del(&keeper->link);
	leases->is_outdated |= !leases->is_settled; /* nothing else would start this keeper again */
	event_raise(&leases->wake);
	pthread_mutex_unlock(&leases->lock);
}

static MAY_YIELD void
keeper_run(void *arg)
{
	struct keeper *keeper = arg;
	uint64_t       pause_ns = RETRY_MIN_NS;

	while (keeper_is_needed(keeper)) {
		int rc = session_take(keeper);

		pause_ns = rc == 0 ? RETRY_MIN_NS : MIN_OF(2 * pause_ns, RETRY_MAX_NS);
		while (rc == 0 && keeper_is_needed(keeper))
			rc = session_keep(keeper);
		D_DEBUG("the session with target %u ends: " DF_RC "\n", keeper->target_id, DP_RC(rc));
		session_end(keeper);
		if (keeper_is_needed(keeper))
			(void)leases_pause(keeper->leases, pause_ns);
	}
	keeper_retire(keeper);
}

/* ---- all sessions ---- */

/** Waits for a keeper that needs a task. Returns NULL when the map is outdated. */
static MAY_YIELD struct keeper *
wanted_await(struct dfs_read_leases *leases)
{
	for (;;) {
		struct keeper *keeper, *wanted = NULL;
		bool           are_tried = true, is_outdated;

		leases_lock_and_check(leases);
		ult_eventual_reset(&leases->wake);
		d_list_for_each(keeper, &leases->active, link) {
			are_tried &= keeper->is_tried;
			wanted = keeper->state == KEEPER_WANTED ? keeper : wanted;
		}
		if (are_tried)
			event_raise(&leases->tried);
		if (wanted != NULL)
			wanted->state = KEEPER_TAKING;
		is_outdated = leases->is_outdated;
		pthread_mutex_unlock(&leases->lock);
		if (wanted != NULL || is_outdated)
			return wanted;
		(void)ult_eventual_wait(&leases->wake);
	}
}

/** A target holds a renewal for a second, which would delay an unmount. Ending the session makes it reply. */
static MAY_YIELD void
keepers_hurry(struct dfs_read_leases *leases)
{
	cache_flush(leases);
	for (struct keeper *keeper = leases->keepers; keeper < leases->keepers + leases->keeper_nr; keeper++) {
		bool is_live;

		pthread_mutex_lock(&leases->lock);
		is_live = keeper->state == KEEPER_LIVE;
		pthread_mutex_unlock(&leases->lock);
		if (is_live)
			(void)step_send(keeper, OBJ_READ_LEASE_GIVE, &(struct dc_read_lease_recalls){0});
	}
}

static bool
keepers_create(struct dfs_read_leases *leases)
{
	struct dc_read_lease_targets targets;
	struct keeper               *keepers;
	daos_obj_id_t                next = {0};

	if (leases->own_lo == 0 && leases->dfs->writable && dfs_oid_mark(leases->dfs, &next) != 0)
		next.lo = 0;
	if (dc_read_lease_targets_get(client_current(), leases->dfs->coh, &targets) != 0)
		return false;
	keepers = calloc(targets.nr + 1, sizeof(*keepers));
	pthread_mutex_lock(&leases->lock);
	leases->own_lo = leases->own_lo ?: (uint32_t)next.lo;
	leases->keepers = keepers;
	leases->keeper_nr = keepers == NULL ? 0 : targets.nr;
	leases->map_version = keepers == NULL ? 0 : targets.map_version;
	leases->is_settled = targets.is_settled;
	leases->is_outdated = false;
	for (uint32_t i = 0; i < leases->keeper_nr; i++) {
		keepers[i] = (struct keeper){.leases = leases, .target_id = targets.ids[i]};
		if (!targets.is_settled || targets.nr <= leases->conf.eager_nr)
			keeper_want(&keepers[i], plat_now_ns());
	}
	pthread_mutex_unlock(&leases->lock);
	free(targets.ids);
	return keepers != NULL;
}

static MAY_YIELD void
keepers_destroy(struct dfs_read_leases *leases)
{
	pthread_mutex_lock(&leases->lock);
	while (!d_list_empty(&leases->active)) {
		ult_eventual_reset(&leases->wake);
		pthread_mutex_unlock(&leases->lock);
		(void)ult_eventual_wait(&leases->wake);
		pthread_mutex_lock(&leases->lock);
	}
	free(leases->keepers);
	leases->keepers = NULL;
	leases->keeper_nr = leases->map_version = 0;
	pthread_mutex_unlock(&leases->lock);
}

MAY_YIELD void
dfs_read_leases_run(struct dfs_read_leases *leases)
{
	struct keeper *keeper;

	do {
		if (!keepers_create(leases))
			continue;
		while ((keeper = wanted_await(leases)) != NULL) {
			keeper->held = calloc(WORD_NR, sizeof(*keeper->held));
			if (keeper->held == NULL || leases->conf.spawn(keeper_run, keeper) != 0)
				keeper_retire(keeper);
		}
		if (ult_eventual_is_set(&leases->stopped))
			keepers_hurry(leases);
		keepers_destroy(leases);
	} while (leases_pause(leases, RETRY_MIN_NS));
}

MAY_YIELD void
dfs_read_leases_await(struct dfs_read_leases *leases, uint64_t ns)
{
	(void)!ult_eventual_timedwait(&leases->tried, ns, &(int){0});
}

void
dfs_read_leases_stop(struct dfs_read_leases *leases)
{
	pthread_mutex_lock(&leases->lock);
	event_raise(&leases->stopped);
	event_raise(&leases->wake);
	until_update(leases);
	pthread_mutex_unlock(&leases->lock);
}

int
dfs_read_leases_create(dfs_t *dfs, const struct dfs_read_leases_conf *conf, struct dfs_read_leases **ret_leases)
{
	struct dfs_read_leases *leases = calloc(1, sizeof(*leases));
	int                     rc;

	if (leases == NULL)
		return ENOMEM;
	leases->dfs = dfs;
	leases->serial = plat_boot_ns(); /* higher than those of a dead process whose sessions ours replace */
	leases->conf = *conf;
	leases->watch = (struct dc_read_watch){.on_read = on_read, .on_change = on_change};
	pthread_mutex_init(&leases->lock, NULL);
	ult_eventual_init(&leases->wake);
	ult_eventual_init(&leases->tried);
	ult_eventual_init(&leases->stopped);
	d_list_init(&leases->active);
	dfs->read_leases = leases;
	dfs->read_memo = read_memo_create();
	rc = dfs->read_memo == NULL ? -DER_NOMEM : dc_obj_list_open(client_current(), dfs->coh, &leases->oh);
	if (rc == 0)
		rc = dc_read_watch_set(client_current(), dfs->coh, &leases->watch);
	if (rc != 0) {
		dfs_read_leases_destroy(leases);
		return daos_der2errno(rc);
	}
	if (dfs->wb != NULL)
		dfs_leases_watch_ends(dfs, &write_lease_ops, leases);
	*ret_leases = leases;
	return 0;
}

void
dfs_read_leases_destroy(struct dfs_read_leases *leases)
{
	dfs_t *dfs = leases->dfs;

	D_ASSERT(leases->keepers == NULL);
	(void)!dc_read_watch_set(client_current(), dfs->coh, NULL);
	if (daos_handle_is_valid(leases->oh))
		(void)daos_obj_close(leases->oh, NULL);
	if (dfs->read_memo != NULL)
		read_memo_destroy(dfs->read_memo);
	dfs->read_memo = NULL;
	dfs->read_leases = NULL;
	pthread_mutex_destroy(&leases->lock);
	free(leases);
}
