/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The files that a mount has open. Only this table knows them, and the session answers from it when orphans are to be freed.
 *
 * A program can look a file up, and open it after the session has answered that it is closed. So the session remembers such
 * answers. If one may concern the file, a pin checks that the file still has a name. Any later question then finds the pin.
 */
#include "dfs/session/session_internal.h"

#include <daos_fs_session.h>
#include <stdatomic.h>
#include "base/planted.h"
#include "dfs/orphans/orphan_reaper.h"
#include "dfs/writeback/wb_ops.h"

static_assert(DFS_SESSION_ASK_NR_MAX == CONT_SESSION_ASK_NR_MAX, "one call is one request");

struct session_pin {
	struct session_item item;
	uint32_t            nr;
	bool                is_confirmed; /**< The file cannot have been freed before the first pin. */
	bool                was_asked;    /**< A reaper has had to leave it. */
	uint64_t            key, guard;   /**< of dfs_session_set_guard() */
};

static struct session_pin *
pin_find(struct dfs_session *session, uint64_t ino)
{
	return (struct session_pin *)session_item_find(&session->pins, ino);
}

static struct session_release *
release_of(struct dfs_session *session, uint64_t ino)
{
	return &session->releases[(ino * 0x9e3779b97f4a7c15ULL >> 40) % SESSION_RELEASE_NR];
}

uint64_t
dfs_session_now(dfs_t *dfs)
{
	const struct dfs_session *session = dfs->session;

	return session == NULL ? 0 : session->clock;
}

/** The time matters only for answers that the session has forgotten. */
static bool
may_be_freed(struct dfs_session *session, const dfs_obj_t *file)
{
	const struct session_release *release = release_of(session, dfs_oid2ino(file->oid));

	if (D_PLANTED(D_PLANTED_LATE_PIN) || file->orphan == DFS_ORPHAN_UNNAMED)
		return false;
	return release->ino == dfs_oid2ino(file->oid) || release->others_at > file->named_at ||
	       session->complete_from > file->named_at;
}

/** EAGAIN: the pin is counted, but the caller must confirm the name */
static int
pin_count(struct dfs_session *session, uint64_t ino, bool is_doubted)
{
	struct session_pin *pin = pin_find(session, ino);

	if (pin == NULL) {
		if (session->pins.node_nr == CONT_SESSION_FILE_NR_MAX)
			return ENFILE;
		pin = calloc(1, sizeof(*pin));
		if (pin == NULL)
			return ENOMEM;
		session_item_insert(&session->pins, &pin->item, ino);
		pin->is_confirmed = !is_doubted;
		session->pins_have_changed = true;
	}
	pin->nr++;
	return pin->is_confirmed ? 0 : EAGAIN;
}

static int
entry_has_name(dfs_obj_t *file, daos_handle_t oh, const char *key, void *arg)
{
	struct dfs_entry entry;
	int              rc = dfs_obj_entry(file, oh, key, &entry);

	return rc == 0 && dfs_file_has_flag(&entry, DFS_SIZE_UNLINKED) ? ENOENT : rc;
}

static int
pin_confirm(struct dfs_session *session, dfs_obj_t *file)
{
	uint64_t now = session->clock;
	int      rc = dfs_with_entry(file->dfs, file, DFS_USE_READ, entry_has_name, NULL);

	if (rc != 0) {
		dfs_session_unpin(file);
		return rc;
	}
	file->named_at = now;
	pthread_mutex_lock(&session->lock);
	pin_find(session, dfs_oid2ino(file->oid))->is_confirmed = true;
	pthread_mutex_unlock(&session->lock);
	return 0;
}

int
dfs_session_pin(dfs_obj_t *file)
{
	struct dfs_session *session = file->dfs->session;
	int                 rc;

	if (session == NULL || session->state == SESSION_LOCAL)
		return 0;
	pthread_mutex_lock(&session->lock);
	rc = pin_count(session, dfs_oid2ino(file->oid), may_be_freed(session, file));
	pthread_mutex_unlock(&session->lock);
	return rc == EAGAIN ? pin_confirm(session, file) : rc;
}

int
dfs_keep_open(dfs_obj_t *file)
{
	struct dfs_session *session;
	int                 rc;

	if (file == NULL || !S_ISREG(file->mode))
		return EINVAL;
	rc = dfs_session_try_start(file->dfs);
	session = file->dfs->session;
	if (session != NULL)
		dc_ending_add(session->client, &session->ending);
	if (rc != 0)
		return rc;
	rc = dfs_session_pin(file);
	if (rc == 0 && atomic_exchange(&file->is_kept, true))
		dfs_session_unpin(file);
	if (rc == 0)
		rc = dfs_session_confirm_pin(file);
	return rc == ENOENT ? ESTALE : rc;
}

void
dfs_session_set_guard(dfs_obj_t *file, uint64_t key, uint64_t guard)
{
	struct dfs_session *session = file->dfs->session;
	struct session_pin *pin;

	if (session == NULL)
		return;
	pthread_mutex_lock(&session->lock);
	pin = pin_find(session, dfs_oid2ino(file->oid));
	if (pin != NULL) {
		pin->key = key;
		pin->guard = guard;
	}
	pthread_mutex_unlock(&session->lock);
}

uint64_t
session_pins_key(struct dfs_session *session, uint64_t ino)
{
	const struct session_pin *pin = pin_find(session, ino);

	return pin == NULL ? 0 : pin->key;
}

uint64_t
session_pins_guard(struct dfs_session *session, uint64_t ino)
{
	const struct session_pin *pin = pin_find(session, ino);

	return pin == NULL ? 0 : pin->guard;
}

int
dfs_session_pin_number(dfs_t *dfs, uint64_t number)
{
	struct dfs_session *session = dfs->session;
	int                 rc;

	if (session == NULL)
		return 0;
	pthread_mutex_lock(&session->lock);
	rc = pin_find(session, number) != NULL ? 0 : pin_count(session, number, false);
	pthread_mutex_unlock(&session->lock);
	return rc;
}

static int
pin_free(struct d_hash_node *node, void *session)
{
	d_hash_remove(&((struct dfs_session *)session)->pins, node);
	free(node);
	return 0;
}

void
dfs_session_unpin(dfs_obj_t *file)
{
	struct dfs_session *session = file->dfs->session;
	struct session_pin *pin;
	bool                was_last, was_asked = false;

	if (session == NULL)
		return;
	pthread_mutex_lock(&session->lock);
	pin = pin_find(session, dfs_oid2ino(file->oid));
	was_last = pin != NULL && --pin->nr == 0;
	if (was_last) {
		was_asked = pin->was_asked;
		pin_free(&pin->item.node, session);
		session->pins_have_changed = true;
	}
	pthread_mutex_unlock(&session->lock);
	if (was_last)
		session_locks_close(session, dfs_oid2ino(file->oid));
	if (was_asked)
		dfs_reaper_closed(file);
}

bool
dfs_session_is_pinned(dfs_t *dfs, ino_t ino)
{
	struct dfs_session *session = dfs->session;
	bool                is_pinned;

	if (session == NULL)
		return false;
	pthread_mutex_lock(&session->lock);
	is_pinned = pin_find(session, ino) != NULL;
	pthread_mutex_unlock(&session->lock);
	return is_pinned;
}

/** A reaper may have heard during the fence that an orphan is closed, and can free it later. So each call checks an orphan. */
int
dfs_session_confirm_pin(dfs_obj_t *file)
{
	const struct dfs_session *session = file->dfs->session;
	uint64_t                  from = session == NULL ? 0 : session->complete_from;
	int                       rc;

	if (file->named_at >= from)
		return 0;
	rc = dfs_obj_confirm(file);
	if (rc == 0 && (file->orphan == DFS_ORPHAN_NONE || file->named_at >= session->fenced_at))
		file->named_at = from;
	return rc == ENOENT ? ESTALE : rc;
}

/** A join moves complete_from before the token. */
static bool
pin_has_lasted(struct dfs_session *session, const dfs_obj_t *file)
{
	return session_confirm(session) == 0 && file->named_at >= session->complete_from;
}

/** The entry answers without the pool service. But a file that was removed from a full pool has none, and can still be intact. */
int
dfs_session_confirm_data(dfs_obj_t *file)
{
	struct dfs_session *session = file->dfs->session;
	int                 rc = session == NULL || session->state == SESSION_LOCAL ? 0 : dfs_obj_confirm(file);

	if (rc == ENOENT)
		rc = pin_has_lasted(session, file) ? 0 : ESTALE;
	return rc;
}

/** Returns whether the file is pinned. The caller holds the lock. */
static bool
answer_one(struct dfs_session *session, uint64_t ino)
{
	struct session_release *release = release_of(session, ino);
	struct session_pin     *pin = pin_find(session, ino);

	if (pin != NULL) {
		pin->was_asked = true;
		return true;
	}
	if (release->ino != ino)
		release->others_at = release->at;
	release->ino = ino;
	release->at = ++session->clock;
	return false;
}

void
session_pins_answer(struct dfs_session *session, struct crt_u64_array *files)
{
	uint64_t late_number = session_late_number(session->id);
	uint32_t nr = 0;
	bool     is_late = false;

	for (uint32_t i = 0; i < files->nr; i++)
		if (files->v[i] == late_number)
			is_late = wb_is_late(session->dfs);
	pthread_mutex_lock(&session->lock);
	for (uint32_t i = 0; i < files->nr; i++)
		if ((is_late && files->v[i] == late_number) || answer_one(session, files->v[i]))
			files->v[nr++] = files->v[i];
	pthread_mutex_unlock(&session->lock);
	files->nr = nr;
	qsort(files->v, nr, sizeof(*files->v), cont_files_compare);
}

struct question {
	struct crt_u64_array files;
	bool                *is_open;
};

/** The reply keeps the order of the question. */
static int
question_replied(const struct cont_session_out *out, void *arg)
{
	struct question *question = arg;
	uint32_t         open_nr = 0;

	if (out->rc != 0)
		return out->rc;
	for (uint32_t i = 0; i < question->files.nr && open_nr < out->files.nr; i++) {
		question->is_open[i] = out->files.v[open_nr] == question->files.v[i];
		open_nr += question->is_open[i];
	}
	return open_nr == out->files.nr ? 0 : -DER_PROTO;
}

int
dfs_session_find_open(dfs_t *dfs, const uint64_t *inos, uint32_t nr, bool *ret_is_open)
{
	struct question        question = {{.nr = nr, .v = (uint64_t *)inos}, ret_is_open};
	struct cont_session_in in = {.step = CONT_SESSION_ASK, .files = question.files};
	struct dfs_session    *session;
	int                    rc;

	if (nr == 0)
		return 0;
	memset(ret_is_open, 0, nr * sizeof(*ret_is_open));
	rc = session_call(dfs, &in, question_replied, &question);
	if (rc != 0 && rc != -DER_UNREG) /* A service of an earlier release has no sessions. */
		return rc == -DER_BUSY || daos_rc_ask_again(rc) ? EAGAIN : daos_der2errno(rc);
	session = dfs->session;
	if (session == NULL)
		return 0;
	pthread_mutex_lock(&session->lock);
	for (uint32_t i = 0; i < nr; i++)
		ret_is_open[i] |= answer_one(session, inos[i]);
	pthread_mutex_unlock(&session->lock);
	return 0;
}

int
dfs_session_exempt(dfs_t *dfs)
{
	return daos_der2errno(session_call(dfs, &(struct cont_session_in){.step = CONT_SESSION_EXEMPT}, NULL, NULL));
}

void
session_pins_free(struct dfs_session *session)
{
	d_hash_foreach(&session->pins, pin_free, session);
	d_hash_fini(&session->pins);
}
