/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/server/sysdb/server_change.h"

#include <daos_errno.h>
#include <stdlib.h>
#include <string.h>

#include "control/server/pools/server_known.h"

#define QUEUED_MAX   4096 /* while the database cannot be written; the oldest facts are dropped */
#define RECEIPTS_MAX 128  /* A request is resent within seconds, and the oldest receipts are dropped. */

struct server_fact {
	struct server_fact *next;
	ms_note_t           note;
	json_t             *fact;
};

struct change {
	struct server *srv;
	ms_edit_t      edit;
	void          *arg;
	int            refusal;
};

const struct ms_db *
server_db_get(struct server *srv)
{
	const struct ms_db *db;

	pthread_mutex_lock(&srv->lock);
	db = ms_db_hold(srv->db->now);
	pthread_mutex_unlock(&srv->lock);
	return db;
}

/* ---- facts ---- */

static void
drop_oldest(struct server *srv)
{
	struct server_fact *oldest = srv->facts;

	srv->facts = oldest->next;
	json_decref(oldest->fact);
	free(oldest);
}

void
server_changes_drop(struct server *srv)
{
	while (srv->facts != NULL)
		drop_oldest(srv);
}

void
server_change_soon(struct server *srv, ms_note_t note, const json_t *fact)
{
	struct server_fact **end = &srv->facts;
	size_t               nr = 0;

	for (; *end != NULL; end = &(*end)->next)
		nr++;
	*end = malloc(sizeof(**end));
	if (*end == NULL)
		return;
	**end = (struct server_fact){.note = note, .fact = json_deep_copy(fact)};
	if (nr == QUEUED_MAX)
		drop_oldest(srv);
	pthread_cond_signal(&srv->tell);
}

bool
server_change_is_due(const struct server *srv)
{
	return srv->facts != NULL || srv->db->is_unsure;
}

/* ---- changes ---- */

/** Do other hosts have to hear of this? They ask for the rest of a service's record when they need it. */
static bool
pools_have_changed(const struct ms_db *before, const struct ms_db *after)
{
	if (before->pools.n != after->pools.n)
		return true;
	for (size_t i = 0; i < after->pools.n; i++) {
		const struct ms_pool *old = &before->pools.v[i], *pool = &after->pools.v[i];

		if (strcmp(old->uuid, pool->uuid) != 0 || strcmp(old->label, pool->label) != 0 || old->state != pool->state ||
		    old->service.epoch != pool->service.epoch || !ms_ranks_equal(old->svc_reps, pool->svc_reps) ||
		    !ms_ranks_equal(old->ranks, pool->ranks))
			return true;
	}
	return false;
}

static void
add_receipt(struct ms_db *draft, const struct answer *a)
{
	const struct ms_receipt *replaced = ms_db_receipt(draft, a->request_id);

	if (replaced == NULL && draft->receipts.n >= RECEIPTS_MAX)
		replaced = draft->receipts.v;
	if (replaced != NULL)
		MS_REMOVE(draft, receipts, replaced);
	MS_ADD(draft, receipts, .request_id = a->request_id, .subject = a->subject);
}

static int
edit_after_facts(struct ms_db *draft, void *arg, struct answer *a)
{
	struct change *change = arg;

	for (const struct server_fact *queued = change->srv->facts; queued != NULL; queued = queued->next)
		queued->note(draft, queued->fact);
	change->refusal = change->edit != NULL ? change->edit(draft, change->arg, a) : 0;
	if (change->refusal == 0 && a->request_id != NULL)
		add_receipt(draft, a);
	return change->refusal;
}

int
server_change_locked(struct server *srv, ms_edit_t edit, void *arg, struct answer *a)
{
	const struct ms_db *before = ms_db_hold(srv->db->now);
	struct change       change = {srv, edit, arg};
	struct answer       unused = {0};
	bool                had_failed = srv->db->is_unsure;
	int                 rc;

	if (a == NULL)
		a = &unused;
	rc = server_db_change(srv->db, edit_after_facts, &change, a);
	if (rc == 0) {
		server_changes_drop(srv);
		pthread_cond_broadcast(&srv->changed);
		if (pools_have_changed(before, srv->db->now))
			server_known_tell(srv);
		if (had_failed) /* The clean-up of pools may have waited for this. */
			server_known_joined(srv);
	} else if (change.refusal == 0 && rc == -DER_NOTLEADER) {
		answer_fail(a, rc, "a new leader of the management service is taking over: try again");
	} else if (change.refusal == 0) {
		answer_fail(a, rc, "the system database cannot be written: %s; check the disk under control_metadata",
			    d_errdesc(rc));
		if (!had_failed)
			server_say("%s", a->error);
		pthread_cond_signal(&srv->tell);
	}
	ms_db_release(before);
	return rc;
}

int
server_change(struct server *srv, ms_edit_t edit, void *arg, struct answer *a)
{
	int rc;

	pthread_mutex_lock(&srv->lock);
	rc = server_change_locked(srv, edit, arg, a);
	pthread_mutex_unlock(&srv->lock);
	return rc;
}
