/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** daos container receive: a follower runs it on the other system. It writes the copy, and talks on stdin and stdout. */
#include <daos_creation.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/prop_table.h"
#include "control/daos/daos_cont_cmd.h"
#include "control/daos/daos_copy_acl.h"
#include "control/daos/daos_like.h"
#include "control/daos/daos_link.h"
#include "control/daos/daos_obj_copy.h"
#include "control/daos/daos_settings.h"
#include "control/daos/daos_standby.h"
#include "control/daos/daos_table.h"
#include "control/daos/daos_workers.h"

/** The receiver of a follower that has just died can still write two heartbeats. */
#define HEARTBEATS_OF_LIFE 3

/** What the present state of the copy is, as opposed to its snapshots. */
enum copy_phase {
	PHASE_UNKNOWN, /**< An earlier receiver may have left a part of a transfer. */
	PHASE_CLEAN,   /**< It equals the last complete snapshot. */
	PHASE_WRITING, /**< The importer is running. */
};

struct receiver {
	struct link    *link;
	const char     *label;
	const char     *refusal; /**< why the follower must give up; NULL: it may try again */
	uuid_t          source, follower;
	uuid_t          known_copy; /**< the container that this follower has written so far; null: none */
	int             timeout_s;
	json_t         *settings; /**< as the last commit has applied them */
	enum copy_phase phase;
	bool            is_full; /**< the present transfer has all objects */
	struct importer importer;

	pthread_mutex_t lock; /**< orders the writes of copy.state */
	pthread_cond_t  ending;
	bool            is_ending;
	struct standby  copy;
};

static int
refuse_follower(struct receiver *r, int rc, const char *why)
{
	r->refusal = why;
	return rc;
}

/** A user who has lost access to the source must lose it to the copy, before a snapshot there has later files. */
static int
follow_source_acl(struct receiver *r, const json_t *settings)
{
	int rc = json_equal(settings, r->settings) ? 0 : copy_acl_follow(r->copy.coh, settings);

	if (rc == -DER_NO_PERM)
		return refuse_follower(r, rc,
				       "the source's ACL has changed, and the receiver needs the permissions 'aA' on the copy");
	if (rc == -DER_OVERFLOW)
		return refuse_follower(r, rc, "the copy's ACL has no room for the source's new entries: delete some there");
	if (rc == -DER_CSUM)
		return refuse_follower(r, rc, "the copy's attribute " COPY_ACL_ATTR " is invalid: follow into a new copy");
	return rc;
}

/* ---- becoming the writer ---- */

static int
mark_and_label(struct receiver *r, const char *uuid, const json_t *settings)
{
	struct daos_prop_entry label = {.dpe_type = DAOS_PROP_CO_LABEL, .dpe_str = (char *)r->label};
	struct cont_copy_df    state = {0};
	daos_handle_t          coh;
	int                    rc = daos_cont_open(r->copy.poh, uuid, DAOS_COO_RW | CONT_OPEN_COPY_WRITER, &coh, NULL, NULL);

	if (rc != 0)
		return rc == -DER_INVAL ? refuse_follower(r, rc, "its servers run an earlier release: upgrade them") : rc;
	uuid_copy(state.source, r->source);
	rc = standby_state_write(coh, &state) ?: copy_acl_follow(coh, settings);
	if (rc == 0)
		rc = daos_cont_set_prop(coh, &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &label}, NULL);
	(void)daos_cont_close(coh, NULL);
	return rc;
}

/** The container gets its label last, so a crash never leaves that label on a container without the mark. */
static int
create_copy(struct receiver *r, const json_t *settings)
{
	struct daos_prop_entry *snapshot_max;
	daos_prop_t            *props;
	struct daos_cont_creation creation;
	int                     rc = settings_props(settings, &props);

	if (rc != 0)
		return -DER_PROTO;
	snapshot_max = daos_prop_entry_get(props, DAOS_PROP_CO_SNAPSHOT_MAX);
	if (snapshot_max != NULL) /* each reader may hold a snapshot */
		snapshot_max->dpe_val = 0;
	rc = like_set_label(&props, "") ?: daos_cont_creation_begin(r->copy.poh, props, &creation);
	daos_prop_free(props);
	if (rc == -DER_INVAL || rc == -DER_NOTSUPPORTED)
		return refuse_follower(r, rc, "its pool does not accept the properties of the source, such as rd_fac");
	return rc != 0 ? rc : daos_cont_creation_end(&creation, mark_and_label(r, creation.cc_name, settings));
}

/** Reads the state of the copy, and checks that it belongs to the follower's source. */
static int
find_copy(struct receiver *r)
{
	int  rc = standby_peek(r->copy.poh, r->label, &r->copy.state, r->copy.uuid);
	bool is_replaced = rc == -DER_NONEXIST || (rc == 0 && uuid_compare(r->known_copy, r->copy.uuid) != 0);

	if (rc == -DER_MISMATCH)
		return refuse_follower(r, rc, "the container has been promoted, or was never a copy: choose a new label");
	if (!uuid_is_null(r->known_copy) && is_replaced)
		return refuse_follower(r, -DER_MISMATCH, "the copy has been destroyed or renamed");
	if (rc == 0 && uuid_compare(r->copy.state.source, r->source) != 0)
		return refuse_follower(r, -DER_MISMATCH, "the container is a copy of another container: choose a new label");
	return rc;
}

/** Another writer is evicted if it serves the same follower, or if its heartbeat has stopped. */
static int
open_as_writer(struct receiver *r)
{
	uint64_t heartbeat = r->copy.state.heartbeat;
	char     uuid[UUID_STR_LEN];

	for (int silent_s = 0, heard_nr = 0; heard_nr < HEARTBEATS_OF_LIFE; silent_s++) {
		bool     takes_over = silent_s >= r->timeout_s || uuid_compare(r->copy.state.follower, r->follower) == 0;
		unsigned flags = DAOS_COO_RW | (takes_over ? CONT_OPEN_COPY_TAKE_OVER : 0);
		int      rc;

		if (link_fault(r->link) != NULL)
			return -DER_UNREACH;
		rc = standby_open(&r->copy, uuid_text(r->copy.uuid, uuid), flags);
		if (rc != -DER_BUSY || takes_over)
			return rc;
		sleep(1);
		rc = find_copy(r);
		if (rc != 0)
			return rc;
		if (r->copy.state.heartbeat != heartbeat) {
			heartbeat = r->copy.state.heartbeat;
			silent_s = 0;
			heard_nr++;
		}
	}
	return refuse_follower(r, -DER_BUSY, "another follower is writing the copy: stop that one first");
}

static int
accept_hello(struct receiver *r, json_t *hello)
{
	const char *source, *follower, *copy;
	json_t     *settings;
	int         worker_nr, rc;

	if (json_unpack(hello, "{s:s, s:s, s:s, s:i, s:i, s:o}", "source", &source, "follower", &follower, "copy", &copy, "timeout",
			&r->timeout_s, "workers", &worker_nr, "settings", &settings) != 0 ||
	    uuid_parse(source, r->source) != 0 || uuid_parse(follower, r->follower) != 0 || uuid_parse(copy, r->known_copy) != 0 ||
	    r->timeout_s < 1 || r->timeout_s > (int)LINK_TIMEOUT_MAX_S || worker_nr < 1 || worker_nr > (int)WORKERS_MAX)
		return -DER_PROTO;
	link_set_timeout(r->link, (uint32_t)r->timeout_s);
	r->copy.worker_nr = (uint32_t)worker_nr;
	rc = find_copy(r);
	if (rc == -DER_NONEXIST)
		rc = create_copy(r, settings) ?: find_copy(r);
	if (rc == 0)
		rc = open_as_writer(r);
	if (rc == -DER_NO_PERM)
		return refuse_follower(r, rc, "permission denied: check the ACLs there and, with encryption, DAOS_KEY_FILE");
	if (rc != 0)
		return rc;
	if (obj_check_secret(r->copy.coh) == -DER_NO_PERM)
		return refuse_follower(r, -DER_NO_PERM, "the copy is encrypted, and " SECRET_IS_WRONG " on that system");
	uuid_copy(r->copy.state.follower, r->follower);
	return standby_state_write(r->copy.coh, &r->copy.state) ?: follow_source_acl(r, settings);
}

static void *
heartbeat_main(void *arg)
{
	struct receiver *r = arg;
	struct timespec  next;

	pthread_mutex_lock(&r->lock);
	while (!r->is_ending) {
		if (link_was_heard(r->link)) {
			r->copy.state.heartbeat++;
			(void)!standby_state_write(r->copy.coh, &r->copy.state); /* the next commit reports a lasting error */
		}
		clock_gettime(CLOCK_MONOTONIC, &next);
		next.tv_sec++;
		(void)pthread_cond_clockwait(&r->ending, &r->lock, CLOCK_MONOTONIC, &next);
	}
	pthread_mutex_unlock(&r->lock);
	return NULL;
}

/* ---- transfers ---- */

static int
send_state(struct receiver *r)
{
	char uuid[UUID_STR_LEN];

	return link_send_json(
		r->link, LINK_STATE,
		json_pack("{s:s, s:I}", "copy", uuid_text(r->copy.uuid, uuid), "epoch", (json_int_t)r->copy.state.source_epoch));
}

static int
make_clean(struct receiver *r)
{
	if (r->phase != PHASE_UNKNOWN)
		return 0;
	r->phase = PHASE_CLEAN;
	return r->copy.state.snapshot == 0 ? -DER_PROTO : standby_repair(&r->copy);
}

static int
begin_writing(struct receiver *r)
{
	if (r->phase == PHASE_WRITING)
		return 0;
	r->phase = PHASE_WRITING;
	return standby_import_begin(&r->copy, &r->importer);
}

/** The write of the state is the commit point: readers that open the copy afterwards get the new snapshot. */
static int
commit_transfer(struct receiver *r, json_t *commit)
{
	daos_epoch_t snapshot = r->copy.state.snapshot;
	json_int_t   epoch;
	json_t      *settings;
	bool         may_lack, is_damaged = false;
	int          rc = json_unpack(commit, "{s:I, s:o}", "epoch", &epoch, "settings", &settings) == 0 ? 0 : -DER_PROTO;

	if (rc == 0)
		rc = follow_source_acl(r, settings);
	if (rc == 0 && r->phase == PHASE_WRITING)
		rc = standby_import_end(&r->importer, 0) ?: standby_snapshot(&r->copy, &snapshot);
	if (rc == 0 && !json_equal(settings, r->settings))
		rc = settings_update(r->copy.coh, settings);
	if (rc == 0)
		rc = table_may_lack_objects(r->copy.coh, &may_lack) ?: (may_lack ? -DER_RF : 0);
	if (rc == 0 && !r->is_full)
		rc = standby_is_damaged(&r->copy, &is_damaged);
	if (is_damaged)
		return refuse_follower(r, -DER_DATA_LOSS,
				       "a loss has hit the copy. Run `daos container accept-loss` on it, "
				       "and then start the follower once with --full");
	if (rc != 0)
		return rc;
	r->is_full = false;
	r->phase = PHASE_CLEAN;
	json_decref(r->settings);
	r->settings = json_incref(settings);
	pthread_mutex_lock(&r->lock);
	r->copy.state.snapshot = snapshot;
	r->copy.state.source_epoch = (uint64_t)epoch;
	rc = standby_state_write(r->copy.coh, &r->copy.state);
	pthread_mutex_unlock(&r->lock);
	if (rc == 0)
		rc = send_state(r);
	return rc != 0 ? rc : standby_prune(&r->copy);
}

static int
with_json(struct receiver *r, const struct link_message *message, int (*handler)(struct receiver *r, json_t *body))
{
	json_t *body = json_loadb(message->body, message->bytes, 0, NULL);
	int     rc = body == NULL ? -DER_PROTO : handler(r, body);

	json_decref(body);
	return rc;
}

static int
handle_message(struct receiver *r, const struct link_message *message)
{
	int rc;

	switch (message->kind) {
	case LINK_CLEAR:
		rc = r->phase == PHASE_WRITING ? -DER_PROTO : standby_clear(&r->copy);
		r->is_full = true;
		return rc != 0 ? rc : begin_writing(r);
	case LINK_RECORDS:
		rc = make_clean(r) ?: begin_writing(r);
		return rc != 0 ? rc : record_each(message->body, message->bytes, import_record, &r->importer);
	case LINK_COMMIT:
		return make_clean(r) ?: with_json(r, message, commit_transfer);
	default:
		return -DER_PROTO;
	}
}

/** Returns only with an error, which may be the end of the link. */
static int
receive_transfers(struct receiver *r)
{
	pthread_t heartbeat;
	int       rc = send_state(r);

	if (pthread_create(&heartbeat, NULL, heartbeat_main, r) != 0)
		return -DER_NOMEM;
	while (rc == 0) {
		struct link_message message;

		rc = link_receive(r->link, &message) ?: handle_message(r, &message);
		free(message.body);
	}
	pthread_mutex_lock(&r->lock);
	r->is_ending = true;
	pthread_cond_signal(&r->ending);
	pthread_mutex_unlock(&r->lock);
	pthread_join(heartbeat, NULL);
	return standby_import_end(&r->importer, rc);
}

/* ---- the command ---- */

static int
serve_follower(struct cli *cli, struct receiver *r)
{
	struct daos_cli    *s = cli->data;
	struct link_message hello;
	int                 rc = link_receive(r->link, &hello);

	if (rc == 0)
		rc = hello.kind == LINK_HELLO ? daos_init() : -DER_PROTO;
	s->inited = rc == 0;
	if (rc == 0)
		rc = daos_pool_connect(cli_arg(cli, 0), cli_get(cli, "sys-name"), DAOS_PC_RW, &s->poh, NULL, NULL);
	if (rc == -DER_NONEXIST || rc == -DER_NO_PERM)
		r->refusal = "the pool does not exist, or the user may not write to it";
	r->copy.poh = s->poh;
	if (rc == 0)
		rc = with_json(r, &hello, accept_hello);
	free(hello.body);
	return rc != 0 ? rc : receive_transfers(r);
}

static void
report_failure(struct receiver *r, int rc)
{
	const char *hint = rc == -DER_INVAL || rc == -DER_NOSPACE ? "; " POOL_MAY_BE_SMALL : "";
	char        text[512];

	if (r->refusal != NULL)
		snprintf(text, sizeof(text), "%s", r->refusal);
	else
		snprintf(text, sizeof(text), "%s (%s)%s", d_errdesc(rc), d_errstr(rc), hint);
	(void)!link_send(r->link, r->refusal != NULL ? LINK_REFUSED : LINK_FAILED, text, strlen(text));
}

int
cont_run_receive(struct cli *cli)
{
	struct receiver r = {.label = cli_arg(cli, 1), .lock = PTHREAD_MUTEX_INITIALIZER, .ending = PTHREAD_COND_INITIALIZER};
	int             in_fd, out_fd, rc;

	if (isatty(STDIN_FILENO) || isatty(STDOUT_FILENO))
		return cli_fail(cli, CLI_USAGE, -DER_INVAL,
				"`daos container backup --follow` runs this command, without a terminal");
	/* Neither the log nor a DAOS_KEY_COMMAND may touch the link. */
	in_fd = fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 3);
	out_fd = fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 3);
	if (in_fd < 0 || out_fd < 0 || freopen("/dev/null", "r", stdin) == NULL || dup2(STDERR_FILENO, STDOUT_FILENO) < 0 ||
	    link_open(in_fd, out_fd, LINK_TIMEOUT_S, &r.link) != 0)
		return cli_fail(cli, CLI_FAILED, -DER_MISC, "cannot use the standard input and output as a link");
	rc = serve_follower(cli, &r);
	if (link_fault(r.link) != NULL)
		fprintf(stderr, "daos: the receiver of %s ends: %s\n", r.label, link_fault(r.link));
	report_failure(&r, rc);
	link_close(r.link);
	standby_close(&r.copy);
	json_decref(r.settings);
	daos_cli_close(cli);
	return CLI_FAILED;
}
