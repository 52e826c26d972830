/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A holder of read leases, in place of dfuse. It follows the rules of readlease_sessions.c and readlease_cache.c in
 * src/dfuse/readlease, with a thread for each session. Simulated threads switch only when they wait, so it needs no lock.
 *
 * The holder measures its lease with the world's clock, so that other nodes can ask what it would answer. Its own clock differs
 * from that by 50 ppm at most.
 */
#include "sim_mount.h"

#include <daos_errno.h>
#include <stdlib.h>
#include "client/client_internal.h"
#include "object/obj_client.h"
#include "object/obj_client_read_lease.h"
#include "platform/platform.h"

#define RETRY_MIN_NS (20 * SIM_MS)
#define RETRY_MAX_NS SIM_SEC

struct session {
	struct sim_holder  *holder;
	struct plat_thread *thread;
	uint32_t            target_id;
	uint64_t            serial, acked_nr;
	uint64_t            until_ns; /**< 0: the target has not granted the session */
};

struct sim_holder {
	struct sim_mount    *mount;
	struct dc_read_watch watch;
	struct plat_thread  *thread;
	daos_handle_t        oh;
	bool                 is_stopping;

	struct session *sessions; /**< one for each target that is in service under map_version */
	uint32_t        session_nr, map_version;
	uint64_t        serial;

	struct sim_answer *answers;
	uint32_t           answer_nr;
	uint64_t           ticket_nr;
	uint64_t           first_ticket; /**< answers with an earlier ticket are not cached */
	uint64_t           until_ns;     /**< the lease lasts until then; 0: it has lapsed */
	uint64_t           blocked_ns;   /**< nothing is cached until then, because a write lease may expire; 0: none may */
};

/* ---- the cache ---- */

uint64_t
sim_holder_ticket(struct sim_holder *holder)
{
	return ++holder->ticket_nr;
}

static void
lease_until_set(struct sim_holder *holder, uint64_t until_ns)
{
	if (until_ns == 0 || holder->until_ns == 0) {
		holder->first_ticket = sim_holder_ticket(holder);
		for (uint32_t i = 0; i < holder->answer_nr; i++)
			holder->answers[i].is_cached = false;
	}
	holder->until_ns = until_ns;
}

/** Applies what the passing of time has changed. */
static void
lease_refresh(struct sim_holder *holder)
{
	if (holder->until_ns != 0 && psim_now() >= holder->until_ns)
		lease_until_set(holder, 0);
	if (holder->blocked_ns != 0 && psim_now() >= holder->blocked_ns) {
		holder->blocked_ns = 0;
		holder->first_ticket = sim_holder_ticket(holder);
	}
}

/** Keeps reads of @slot that are in flight out of the cache. A recall also drops the cached answers. */
static void
slot_stamp(struct sim_holder *holder, uint32_t slot, bool is_recall)
{
	for (struct sim_answer *answer = holder->answers; answer < holder->answers + holder->answer_nr; answer++) {
		if (obj_read_lease_slot(answer->oids[0]) != slot && obj_read_lease_slot(answer->oids[1]) != slot)
			continue;
		answer->stamp = sim_holder_ticket(holder);
		if (is_recall)
			answer->is_cached = false;
	}
}

void
sim_holder_cache(struct sim_holder *holder, struct sim_answer *answer, uint64_t ticket, uint32_t version)
{
	lease_refresh(holder);
	answer->is_cached =
		holder->until_ns != 0 && holder->blocked_ns == 0 && ticket > holder->first_ticket && ticket > answer->stamp;
	answer->version = version;
}

bool
sim_holder_has(struct sim_holder *holder, const struct sim_answer *answer)
{
	return answer->is_cached && psim_now() < holder->until_ns;
}

static void
read_was_unleased(struct dc_read_watch *watch, daos_obj_id_t oid)
{
	slot_stamp(CONTAINER_OF(watch, struct sim_holder, watch), obj_read_lease_slot(oid), false);
}

static void
write_lease_ends(void *arg, daos_obj_id_t dir, uint64_t answers_until_ns)
{
	struct sim_holder *holder = arg;
	uint64_t           now_ns = plat_boot_ns();

	lease_refresh(holder);
	if (answers_until_ns > now_ns) /* the margin covers the drift between the two clocks */
		holder->blocked_ns = MAX_OF(holder->blocked_ns, psim_now() + answers_until_ns - now_ns + SIM_MS);
	slot_stamp(holder, obj_read_lease_slot(dir), true);
}

/** There is no kernel to notify. */
static void
write_lease_flush(void *arg)
{
}

static const struct dfs_lease_end_ops write_lease_ops = {.on_dir = write_lease_ends, .flush = write_lease_flush};

/* ---- sessions ---- */

/** The lease lasts as long as the shortest session. */
static void
session_until_set(struct session *session, uint64_t until_ns)
{
	struct sim_holder *holder = session->holder;

	lease_refresh(holder);
	session->until_ns = until_ns;
	for (uint32_t i = 0; i < holder->session_nr; i++)
		until_ns = MIN_OF(until_ns, holder->sessions[i].until_ns);
	lease_until_set(holder, until_ns > psim_now() ? until_ns : 0);
}

/** Sends one request, and drops what the reply recalls. */
static int
session_step(struct session *session, enum obj_read_lease_step step)
{
	struct sim_holder           *holder = session->holder;
	struct dc_read_lease_recalls recalls = {0};
	dc_obj_read_lease_t          args = {.oh = holder->oh,
					     .target_id = session->target_id,
					     .map_version = holder->map_version,
					     .step = step,
					     .serial = session->serial,
					     .acked_nr = session->acked_nr,
					     .ret_recalls = &recalls};
	uint64_t                     sent_ns = psim_now();
	int                          rc = client_run(dc_obj_read_lease_task, &args, sizeof(args), NULL);

	if (rc == 0 && step == OBJ_READ_LEASE_KEEP && psim_now() >= session->until_ns)
		rc = -DER_TIMEDOUT;
	if (step != OBJ_READ_LEASE_KEEP || rc != 0 || recalls.nr > 0)
		sim_log("worker %u: session with target %u, map %u, step %d: %d, %u recalls", holder->mount->w->id,
			session->target_id, holder->map_version, step, rc, recalls.nr);
	for (uint32_t i = 0; rc == 0 && i < recalls.nr; i++)
		slot_stamp(holder, recalls.slots[i], true);
	session->acked_nr += recalls.nr;
	session_until_set(session, rc == 0 && step != OBJ_READ_LEASE_GIVE ? sent_ns + OBJ_READ_LEASE_NS : 0);
	return rc;
}

static bool
sessions_are_over(const struct sim_holder *holder)
{
	return holder->is_stopping || dc_read_lease_map_version(client_current(), holder->mount->coh) != holder->map_version;
}

static void
session_run(void *arg)
{
	struct session    *session = arg;
	struct sim_holder *holder = session->holder;
	uint64_t           pause_ns = RETRY_MIN_NS;

	client_set_current(holder->mount->w->sc->cl);
	while (!sessions_are_over(holder)) {
		int rc;

		session->serial = ++holder->serial;
		session->acked_nr = 0;
		rc = session_step(session, OBJ_READ_LEASE_TAKE);
		pause_ns = rc == 0 ? RETRY_MIN_NS : MIN_OF(2 * pause_ns, RETRY_MAX_NS);
		while (rc == 0 && !sessions_are_over(holder))
			rc = session_step(session, OBJ_READ_LEASE_KEEP);
		session_until_set(session, 0); /* the target lets writers go on as soon as it hears of the end */
		(void)session_step(session, OBJ_READ_LEASE_GIVE);
		if (!sessions_are_over(holder))
			psim_sleep_ns(pause_ns);
	}
	client_set_current(NULL);
}

/** Returns when the pool map has changed, or the holder is stopping. */
static void
sessions_run(struct sim_holder *holder)
{
	struct dc_read_lease_targets targets;

	SIM_CHECK(dc_read_lease_targets_get(client_current(), holder->mount->coh, &targets) == 0, "a holder has no pool map");
	holder->map_version = targets.map_version;
	holder->session_nr = targets.nr;
	holder->sessions = psim_world_alloc(targets.nr * sizeof(*holder->sessions));
	for (uint32_t i = 0; i < targets.nr; i++) {
		struct session *session = &holder->sessions[i];

		*session = (struct session){.holder = holder, .target_id = targets.ids[i]};
		SIM_CHECK(plat_thread_create("session", session_run, session, &session->thread) == 0, "no thread");
	}
	for (uint32_t i = 0; i < targets.nr; i++)
		plat_thread_join(holder->sessions[i].thread);
	psim_world_free(holder->sessions);
	free(targets.ids);
}

static void
holder_run(void *arg)
{
	struct sim_holder *holder = arg;

	client_set_current(holder->mount->w->sc->cl);
	SIM_CHECK(dc_obj_list_open(client_current(), holder->mount->coh, &holder->oh) == 0, "a holder cannot send requests");
	while (!holder->is_stopping) {
		sessions_run(holder);
		psim_sleep_ns(RETRY_MIN_NS);
	}
	(void)daos_obj_close(holder->oh, NULL);
	client_set_current(NULL);
}

struct sim_holder *
sim_holder_start(struct sim_mount *mount, struct sim_answer *answers, uint32_t nr)
{
	struct sim_holder *holder = psim_world_alloc(sizeof(*holder));

	*holder = (struct sim_holder){.mount = mount, .watch.on_unleased = read_was_unleased, .answers = answers, .answer_nr = nr};
	if (mount->has_write_leases)
		dfs_leases_watch_ends(mount->dfs, &write_lease_ops, holder);
	SIM_CHECK(dc_read_watch_set(client_current(), mount->coh, &holder->watch) == 0, "a holder has no container");
	SIM_CHECK(plat_thread_create("holder", holder_run, holder, &holder->thread) == 0, "no thread");
	return holder;
}

void
sim_holder_stop(struct sim_holder *holder)
{
	holder->is_stopping = true;
	plat_thread_join(holder->thread);
	holder->answer_nr = 0;
	(void)!dc_read_watch_set(client_current(), holder->mount->coh, NULL);
}
