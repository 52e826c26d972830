/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The life of a session. A thread, the *keeper*, keeps one renewal in flight, and joins again when the token is refused.
 *
 * The session learns a generation only from a renewal, and so only after it has reclaimed its locks. By then it knows which files
 * have lost theirs. That order keeps a write under a lost lock from ever carrying a generation that the engines accept.
 * It also means that a read which the engines have accepted is either older than the loss, or ends after the session knows of it.
 */
#include "dfs/session/session_internal.h"

#include <stdatomic.h>
#include <unistd.h>
#include "dc/dc.h"

#define PAUSE_MIN_NS (20 * NSEC_PER_MSEC)
#define PAUSE_MAX_NS (500 * NSEC_PER_MSEC)
#define REFUSED_NS   (2 * NSEC_PER_SEC)  /* between two attempts that an earlier release makes fail */
#define START_NS     (30 * NSEC_PER_SEC) /* as for other requests to the pool service */
#define REPORT_NS    NSEC_PER_SEC        /* the least time between two reports of open files */
#define NO_FILE      UINT64_MAX          /* see dfs_creator_of() */

/* ---- tables ---- */

static bool
item_has_ino(const struct d_hash_node *node, const void *ino, size_t bytes)
{
	return CONTAINER_OF(node, struct session_item, node)->ino == *(const uint64_t *)ino;
}

struct session_item *
session_item_find(const struct d_hash *table, uint64_t ino)
{
	struct d_hash_node *node = d_hash_find(table, &ino, sizeof(ino));

	return node == NULL ? NULL : CONTAINER_OF(node, struct session_item, node);
}

void
session_item_insert(struct d_hash *table, struct session_item *item, uint64_t ino)
{
	int rc;

	item->ino = ino;
	rc = d_hash_insert(table, &item->node, &item->ino, sizeof(ino));
	D_ASSERT(rc == 0);
}

static int
item_append(struct d_hash_node *node, void *arg)
{
	struct crt_u64_array *inos = arg;

	inos->v[inos->nr++] = CONTAINER_OF(node, struct session_item, node)->ino;
	return 0;
}

int
session_items_list(struct d_hash *table, struct crt_u64_array *ret_inos)
{
	*ret_inos = (struct crt_u64_array){.v = calloc(table->node_nr + 1, sizeof(uint64_t))};
	if (ret_inos->v == NULL)
		return -DER_NOMEM;
	d_hash_foreach(table, item_append, ret_inos);
	qsort(ret_inos->v, ret_inos->nr, sizeof(uint64_t), cont_files_compare);
	return 0;
}

/* ---- requests ---- */

int
session_call(dfs_t *dfs, struct cont_session_in *in, int (*on_reply)(const struct cont_session_out *out, void *arg), void *arg)
{
	struct dc_cont_session_args args = {dfs->coh, in, on_reply, arg};
	const struct dfs_session   *session = dfs->session;

	if (session != NULL) {
		in->id = session->id;
		in->token = session->token;
	}
	return client_run(dc_cont_session, &args, sizeof(args), NULL);
}

/** What one renewal leaves to the next. */
struct renewal {
	struct crt_u64_array files, recalls; /**< owned */
	uint64_t             question_nr, generation;
	uint64_t             reported_ns; /**< 0: this leader has no report */
};

/** The service checks the token of an empty claim, and has nothing else to do. */
int
session_confirm(struct dfs_session *session)
{
	struct cont_session_in in = {.step = CONT_SESSION_CLAIM, .flags = CONT_CLAIM_ENDS, .file = NO_FILE};

	return session_call(session->dfs, &in, NULL, NULL);
}

static int
array_replace(struct crt_u64_array *own, struct crt_u64_array news)
{
	uint64_t *copy = calloc((size_t)news.nr + 1, sizeof(*copy));

	if (copy == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < news.nr; i++)
		copy[i] = news.v[i];
	free(own->v);
	*own = (struct crt_u64_array){.nr = news.nr, .v = copy};
	return 0;
}

static int
renewal_replied(const struct cont_session_out *out, void *arg)
{
	struct renewal *renewal = arg;
	int             rc = out->rc != 0 ? out->rc : array_replace(&renewal->recalls, out->recalls);

	if (rc == 0)
		rc = array_replace(&renewal->files, out->files);
	renewal->question_nr = rc == 0 ? out->serial : 0;
	renewal->generation = out->generation;
	return rc;
}

static void
renewal_reset(struct renewal *renewal)
{
	free(renewal->files.v);
	free(renewal->recalls.v);
	*renewal = (struct renewal){0};
}

static void
report_attach(struct dfs_session *session, struct renewal *renewal, struct cont_session_in *in)
{
	pthread_mutex_lock(&session->lock);
	if ((renewal->reported_ns == 0 || (session->pins_have_changed && plat_now_ns() - renewal->reported_ns > REPORT_NS)) &&
	    session_items_list(&session->pins, &in->report) == 0) {
		in->flags |= CONT_RENEW_REPORTS;
		session->pins_have_changed = false;
		renewal->reported_ns = plat_now_ns();
	}
	pthread_mutex_unlock(&session->lock);
}

static int
session_renew(struct dfs_session *session, struct renewal *renewal)
{
	struct cont_session_in in = {.step = CONT_SESSION_RENEW, .serial = renewal->question_nr, .files = renewal->files};
	uint64_t               sent_ns = plat_boot_ns();
	int                    rc;

	report_attach(session, renewal, &in);
	rc = session_call(session->dfs, &in, renewal_replied, renewal);
	free(in.report.v);
	if (rc != 0) {
		renewal_reset(renewal);
		return rc;
	}
	session->generation = renewal->generation;
	session->valid_ns = sent_ns + session->timeout_s * NSEC_PER_SEC / 2;
	session_pins_answer(session, &renewal->files);
	for (uint32_t i = 0; i < renewal->recalls.nr; i++)
		session_locks_recall(session, renewal->recalls.v[i]);
	return 0;
}

static int
join_replied(const struct cont_session_out *out, void *arg)
{
	struct dfs_session *session = arg;

	if (out->rc == -DER_MISMATCH && session->refusal != -DER_MISMATCH)
		D_ERROR("clients of an earlier release write to this container, and would ignore the locks of this one. Stop or "
			"upgrade them on these hosts:%.*s. If a host is gone, run `dmg system cleanup HOST`\n",
			(int)out->text.iov_len, (const char *)out->text.iov_buf);
	if (out->rc != 0)
		return out->rc;
	if (out->verdict == CONT_LOST)
		session->complete_from = session->fenced_at = ++session->clock;
	session->token = out->token;
	session->timeout_s = (uint32_t)out->serial;
	return 0;
}

static int
session_join(struct dfs_session *session)
{
	struct cont_session_in in = {.step = CONT_SESSION_JOIN, .flags = session->join_flags, .pid = (uint32_t)session->pid};
	struct renewal         first = {0};
	int                    rc;

	in.timeout_s = session->conf.timeout_s;
	in.program = (char *)session->conf.program;
	rc = session_call(session->dfs, &in, join_replied, session);
	if (!daos_rc_ask_again(rc))
		session->join_flags &= ~(uint32_t)CONT_JOIN_INHERITS;
	if (rc == 0)
		rc = session_locks_reclaim(session);
	if (rc == 0)
		rc = session_renew(session, &first);
	renewal_reset(&first);
	return rc;
}

/** Takes the result of a join or a renewal. */
static void
state_update(struct dfs_session *session, int rc)
{
	if (rc == -DER_UNREG && session->refusal != rc)
		D_ERROR("the pool service runs an earlier release, so file locks fail; upgrade all servers\n");
	if (rc == 0 || rc == -DER_MISMATCH || rc == -DER_UNREG)
		session->refusal = rc;
	if (rc == 0)
		session->state = SESSION_ACTIVE;
	else if (rc == -DER_NO_HDL)
		session->state = SESSION_ENDED;
	else if (rc == -DER_MISMATCH || rc == -DER_UNREG)
		session->state = SESSION_REFUSED;
	else if (rc == -DER_NONEXIST && session->state != SESSION_NEW)
		session->state = SESSION_UNSERVED;
	else if (rc == -DER_EVICTED && session->state == SESSION_ACTIVE)
		session->state = SESSION_JOINING;
	if (session->state != SESSION_ACTIVE)
		session->valid_ns = 0;
	if (session->state == SESSION_REFUSED) /* Clients of that release can take any lock. */
		session_locks_lose(session);
}

static void
keeper_run(void *arg)
{
	struct dfs_session *session = arg;
	struct renewal      renewal = {0};
	uint64_t            pause_ns = 0;
	int                 rc;

	client_set_current(session->client);
	if (session->conf.shares_context)
		dc_ctx_share_first(session->client);
	while (session->state != SESSION_ENDED && !ult_eventual_is_set(&session->stop)) {
		rc = session->state == SESSION_ACTIVE ? session_renew(session, &renewal) : session_join(session);
		state_update(session, rc);
		pause_ns = rc == 0 ? 0 : MIN_OF(2 * pause_ns + PAUSE_MIN_NS, PAUSE_MAX_NS);
		if (rc != 0)
			(void)!ult_eventual_timedwait(&session->stop, session->state == SESSION_REFUSED ? REFUSED_NS : pause_ns,
						      &rc);
	}
	renewal_reset(&renewal);
}

/* ---- beginning and ending ---- */

/** An earlier copy of the change may have arrived while the locks were valid, so its outcome is uncertain. */
static int
fence_check(struct dc_fence *fence, daos_obj_id_t oid, uint64_t *ret_generation)
{
	struct dfs_session *session = CONTAINER_OF(fence, struct dfs_session, fence);

	*ret_generation = session->generation; /* It is read first, so that it is not newer than the state of the locks. */
	if (!daos_obj_id_is_nil(oid) && !daos_is_array(oid)) /* The super object has number 0 too. */
		return 0;
	return dfs_lock_state(session->dfs, dfs_oid2ino(oid)) == DFS_LOCKS_LOST ? -DER_TX_UNCERTAIN : 0;
}

/** Other reads carry no generation, so a fenced session can go on with them while it cannot join. */
static uint64_t
fence_of_read(struct dc_fence *fence, daos_obj_id_t oid)
{
	struct dfs_session *session = CONTAINER_OF(fence, struct dfs_session, fence);
	uint64_t            generation = session->generation; /* first, as for a change */

	return daos_is_array(oid) && dfs_lock_state(session->dfs, dfs_oid2ino(oid)) == DFS_LOCKED ? generation : 0;
}

static void
session_free(struct dfs_session *session)
{
	session_locks_free(session);
	session_pins_free(session);
	pthread_mutex_destroy(&session->lock);
	free((char *)session->conf.program);
	free(session);
}

/** Leaving also makes the service reply to the keeper. If it fails, the session ends with its handle, or expires. */
static void
session_leave(struct dc_ending *ending)
{
	struct dfs_session    *session = CONTAINER_OF(ending, struct dfs_session, ending);
	struct cont_session_in in = {.step = CONT_SESSION_LEAVE};

	if (ult_eventual_is_set(&session->stop))
		return;
	ult_eventual_set(&session->stop, 0);
	in.flags = session_has_locks(session) ? CONT_LEAVE_LOCKED : 0;
	if (session->token != 0 && session_call(session->dfs, &in, NULL, NULL) == 0 && session->conf.on_left != NULL)
		session->conf.on_left(session->conf.arg);
	if (session->keeper != NULL)
		plat_thread_join(session->keeper);
}

/** The caller holds dfs->lock. */
static int
session_create(dfs_t *dfs, const struct dfs_session_conf *conf)
{
	struct dfs_session *session = calloc(1, sizeof(*session));
	int                 rc;

	if (session == NULL)
		return ENOMEM;
	session->dfs = dfs;
	session->client = client_current();
	session->conf = *conf;
	session->conf.program = strdup(conf->program != NULL ? conf->program : program_invocation_short_name);
	session->conf.timeout_s = conf->timeout_s != 0 ? conf->timeout_s : CONT_SESSION_TIMEOUT_S;
	session->id = conf->id != 0 ? conf->id : plat_random() | 1;
	session->join_flags = conf->id != 0 && !conf->ends_with_process ? CONT_JOIN_RESUMABLE : 0;
	session->pid = getpid();
	session->state = dfs->snap != 0 ? SESSION_LOCAL : SESSION_NEW;
	session->fence = (struct dc_fence){.check = fence_check, .of_read = fence_of_read};
	session->ending.run = session_leave;
	d_list_init(&session->ending.link);
	ult_mutex_init(&session->start_lock);
	ult_eventual_init(&session->stop);
	pthread_mutex_init(&session->lock, NULL);
	d_hash_init(&session->pins, item_has_ino);
	d_hash_init(&session->files, item_has_ino);
	d_list_init(&session->local_waiters);
	rc = session->conf.program == NULL ? ENOMEM : daos_der2errno(dc_cont_fence_set(session->client, dfs->coh, &session->fence));
	if (rc == 0)
		dfs->session = session;
	else
		session_free(session);
	return rc;
}

int
dfs_session_prepare(dfs_t *dfs, const struct dfs_session_conf *conf)
{
	int rc;

	pthread_mutex_lock(&dfs->lock);
	rc = dfs->session != NULL ? 0 : session_create(dfs, conf);
	pthread_mutex_unlock(&dfs->lock);
	return rc;
}

/** The keeper of an optional session also starts if the service does not reply, so that later calls need not wait for it. */
static int
session_launch(struct dfs_session *session, bool is_optional)
{
	uint64_t until_ns = plat_now_ns() + (is_optional ? CONT_SESSION_QUIET_NS : START_NS);
	int      rc;

	do
		rc = session_join(session);
	while ((daos_rc_ask_again(rc) || rc == -DER_EVICTED || rc == -DER_ALREADY) && plat_now_ns() < until_ns);
	if (rc == 0) /* An earlier process may have answered for the files that this one has taken over. */
		session->complete_from = ++session->clock;
	state_update(session, rc);
	if (rc == 0 || session->state == SESSION_REFUSED || (is_optional && daos_rc_ask_again(rc)))
		rc = plat_thread_create("dfs-session", keeper_run, session, &session->keeper);
	return daos_der2errno(rc);
}

static int
session_start(dfs_t *dfs, const struct dfs_session_conf *conf, bool is_optional)
{
	int                 rc = dfs_session_prepare(dfs, conf);
	struct dfs_session *session = dfs->session;

	if (rc != 0 || session->state == SESSION_LOCAL)
		return rc;
	ult_mutex_lock(&session->start_lock);
	if (session->keeper == NULL)
		rc = session_launch(session, is_optional);
	ult_mutex_unlock(&session->start_lock);
	return rc == 0 && session->refusal == -DER_MISMATCH ? EPROTONOSUPPORT : rc;
}

/** An active session has no join in flight, which could undo this with the old flags. */
int
dfs_session_make_resumable(dfs_t *dfs)
{
	struct dfs_session    *session = dfs->session;
	struct cont_session_in in = {.step = CONT_SESSION_LEAVE, .flags = CONT_LEAVE_TO_SUCCESSOR};
	enum session_state     state;

	if (session == NULL || !session->conf.ends_with_process)
		return 0;
	session->join_flags |= CONT_JOIN_RESUMABLE;
	state = session->state;
	if (state != SESSION_ACTIVE)
		return state == SESSION_JOINING ? EAGAIN : 0;
	return daos_der2errno(session_call(dfs, &in, NULL, NULL));
}

int
dfs_session_start(dfs_t *dfs, const struct dfs_session_conf *conf)
{
	return session_start(dfs, conf, false);
}

int
dfs_session_try_start(dfs_t *dfs)
{
	return session_start(dfs, &(struct dfs_session_conf){0}, true) ?: dfs->session->state == SESSION_NEW ? EAGAIN : 0;
}

bool
dfs_session_was_admitted(dfs_t *dfs)
{
	const struct dfs_session *session = dfs->session;

	return session != NULL && session->token != 0 && session->refusal == 0;
}

void
dfs_session_end(dfs_t *dfs)
{
	struct dfs_session *session = dfs->session;

	if (session == NULL || session->pid != getpid()) /* A forked child has no keeper, and the session is its parent's. */
		return;
	dc_ending_remove(&session->ending);
	session_leave(&session->ending);
	(void)!dc_cont_fence_set(session->client, dfs->coh, NULL);
	dfs->session = NULL;
	session_free(session);
}
