/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * daos container backup --follow: sends the changes of a container to a receiver, again and again. The copy records which snapshot
 * of the source it has. The follower stores nothing, so any signal may end it.
 */
#include <daos_history.h>
#include <daos_uns.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/errno_map.h"
#include "base/hlc.h"
#include "cli/cli_number.h"
#include "container/cont_session.h"
#include "control/daos/daos_cont_cmd.h"
#include "control/daos/daos_export.h"
#include "control/daos/daos_follow_metrics.h"
#include "control/daos/daos_link.h"
#include "control/daos/daos_linked.h"
#include "control/daos/daos_obj_copy.h"
#include "control/daos/daos_salvage.h"
#include "control/daos/daos_series.h"
#include "control/daos/daos_settings.h"
#include "control/daos/daos_table.h"
#include "control/daos/daos_workers.h"
#include "dfs/session/dfs_stalled.h"

#define INTERVAL_S  2u
#define PAUSE_MAX_S 10u
#define BATCH_BYTES (1u << 20)
#define WHY_BYTES   1024

struct follower {
	struct cli        *cli;
	struct duns_attr_t to;
	uint32_t           interval_s, timeout_s, worker_nr;
	char               pool[UUID_STR_LEN], source[UUID_STR_LEN], id[UUID_STR_LEN];
	uuid_t             copy; /**< null until a receiver has named it */
	char               series[SERIES_PREFIX_BYTES];
	bool               wants_full;

	daos_handle_t     poh, coh;
	uint64_t          examined; /**< of salvage_check_source(), for this handle */
	pid_t             receiver;
	struct link      *link;
	struct record_buf batch;
	struct linked     linked;             /**< of the present transfer */
	char              stalled[WHY_BYTES]; /**< the warnings about its snapshot, or "" */

	bool                  gives_up;
	char                  why[WHY_BYTES], printed[WHY_BYTES];
	struct follow_metrics metrics;
};

/** Prints a line of the log, unless it repeats the previous one. */
static void
log_line(struct follower *f, const char *text, const char *suffix)
{
	if (strcmp(text, f->printed) != 0)
		fprintf(stderr, "%s: %s%s\n", cli_get(f->cli, "to"), text, suffix);
	snprintf(f->printed, sizeof(f->printed), "%s", text);
}

static int
fail_with(struct follower *f, int rc, const char *why)
{
	snprintf(f->why, sizeof(f->why), "%s", why);
	return rc;
}

/* ---- the receiver ---- */

/** Labels have no characters that a shell interprets, so they also pass the remote shell of ssh. Returns an errno. */
static int
spawn_receiver(struct follower *f, const posix_spawn_file_actions_t *actions)
{
	const char *via = cli_get(f->cli, "via");
	char       *argv[] = {"sh", "-c", NULL, "sh", "daos", "container", "receive", "--", f->to.da_pool, f->to.da_cont, NULL};
	int         err;

	if (via == NULL)
		return posix_spawn(&f->receiver, "/proc/self/exe", actions, NULL, argv + 4, environ);
	if (asprintf(&argv[2], "exec %s \"$@\"", via) < 0)
		return ENOMEM;
	err = posix_spawn(&f->receiver, "/bin/sh", actions, NULL, argv, environ);
	free(argv[2]);
	return err;
}

static int
start_receiver(struct follower *f)
{
	posix_spawn_file_actions_t actions;
	int                        to[2], from[2], err, rc;

	if (pipe2(to, O_CLOEXEC) != 0)
		return -DER_NOMEM;
	if (pipe2(from, O_CLOEXEC) != 0) {
		close(to[0]);
		close(to[1]);
		return -DER_NOMEM;
	}
	(void)fcntl(to[1], F_SETPIPE_SZ, BATCH_BYTES);
	posix_spawn_file_actions_init(&actions);
	err = posix_spawn_file_actions_adddup2(&actions, to[0], STDIN_FILENO);
	if (err == 0)
		err = posix_spawn_file_actions_adddup2(&actions, from[1], STDOUT_FILENO) ?: spawn_receiver(f, &actions);
	posix_spawn_file_actions_destroy(&actions);
	close(to[0]);
	close(from[1]);
	rc = link_open(from[0], to[1], f->timeout_s, &f->link);
	if (err == 0)
		return rc;
	f->receiver = 0;
	snprintf(f->why, sizeof(f->why), "cannot start the receiver: %s", strerror(err));
	return daos_errno2der(err);
}

/** The process has a second to close its handles. A shell exits with 126 or 127 if it cannot run a command. */
static void
stop_receiver(struct follower *f)
{
	int status = 0, code;

	if (f->link != NULL)
		link_close(f->link);
	for (int i = 0; f->receiver > 0 && waitpid(f->receiver, &status, WNOHANG) == 0; i++) {
		if (i == 20)
			kill(f->receiver, SIGKILL);
		usleep(50000);
	}
	f->link = NULL;
	f->receiver = 0;
	code = WIFEXITED(status) ? WEXITSTATUS(status) : 0;
	if (uuid_is_null(f->copy) && (code == CLI_USAGE || code == 126 || code == 127)) {
		f->gives_up = true;
		(void)fail_with(f, 0, "cannot run `daos container receive`: check --via, and that the other host has this release");
	}
}

static void
note_copied(struct follower *f, daos_epoch_t epoch)
{
	struct timespec time = daos_cont_epoch_time(f->coh, epoch);

	f->metrics.copied_epoch = epoch;
	f->metrics.copied_time = hlc_from_timespec(&time);
}

static int
accept_state(struct follower *f, const struct link_message *message)
{
	json_t     *state = json_loadb(message->body, message->bytes, 0, NULL);
	const char *copy;
	json_int_t  epoch;
	bool        is_valid = json_unpack(state, "{s:s, s:I}", "copy", &copy, "epoch", &epoch) == 0;

	is_valid = is_valid && message->kind == LINK_STATE && uuid_parse(copy, f->copy) == 0;
	if (is_valid) {
		snprintf(f->series, sizeof(f->series), SERIES_OF_FOLLOWERS "%.13s-", copy);
		note_copied(f, (daos_epoch_t)epoch);
	}
	json_decref(state);
	return is_valid ? 0 : fail_with(f, -DER_PROTO, "the receiver sent an invalid reply");
}

/** Waits for the reply to a message whose sending ended with @sent. After a failure, the reply or the link says why. */
static int
await_state(struct follower *f, int sent)
{
	struct link_message message;
	int                 rc;

	if (sent != 0 && sent != -DER_UNREACH)
		return sent;
	rc = link_receive(f->link, &message);
	if (rc != 0)
		return fail_with(f, rc, link_fault(f->link));
	if (message.kind == LINK_FAILED || message.kind == LINK_REFUSED) {
		for (char *p = message.body; *p != '\0'; p++)
			if (*p < ' ' || *p > '~')
				*p = '?';
		f->gives_up = message.kind == LINK_REFUSED;
		snprintf(f->why, sizeof(f->why), "the receiver %s: %s", f->gives_up ? "refuses" : "failed", message.body);
		rc = -DER_CANCELED;
	} else {
		rc = sent ?: accept_state(f, &message);
	}
	free(message.body);
	return rc;
}

static int
send_hello(struct follower *f)
{
	json_t  *hello, *settings = json_object();
	char     copy[UUID_STR_LEN];
	uint64_t layout;
	int      rc = settings_read(f->coh, settings, &layout);

	if (rc != 0) {
		json_decref(settings);
		return rc;
	}
	hello = json_pack("{s:s, s:s, s:s, s:i, s:i, s:o}", "source", f->source, "follower", f->id, "copy",
			  uuid_text(f->copy, copy), "timeout", f->timeout_s, "workers", f->worker_nr, "settings", settings);
	return await_state(f, link_send_json(f->link, LINK_HELLO, hello));
}

/* ---- a transfer ---- */

/** Sends the batch, which may be empty, as a message that has no reply. */
static int
send_batch(struct follower *f, enum link_kind kind)
{
	int rc = link_send(f->link, kind, f->batch.v ?: "", f->batch.bytes);

	if (rc != 0)
		return await_state(f, rc);
	f->metrics.sent_bytes += f->batch.bytes;
	f->batch.bytes = 0;
	return 0;
}

static int
send_record(void *arg, const struct record *record)
{
	struct follower *f = arg;
	int              rc = record_append(&f->batch, record->head, &record->dkey, &record->akey, record->data.iov_buf);

	if (rc == 0)
		rc = linked_note(&f->linked, record);
	return rc == 0 && f->batch.bytes >= BATCH_BYTES ? send_batch(f, LINK_RECORDS) : rc;
}

static int
check_not_rewound(struct follower *f)
{
	daos_epoch_t earlier = 0;
	int          rc = f->wants_full ? 0 : series_find_rewind(f->coh, f->series, f->metrics.copied_epoch, &earlier);

	if (earlier == 0)
		return rc;
	return fail_with(f, -DER_STALE,
			 "the source has gone back in time, so the copy may have newer data. Save that data, "
			 "and then start the follower once with --full");
}

/** Sends the changes since the state that the copy has. Without that snapshot, the copy is cleared and gets all objects. */
static int
send_objects(struct follower *f, daos_epoch_t epoch, bool has_files)
{
	struct export_args export = {.poh = f->poh, .coh = f->coh, .epoch = epoch, .sink = send_record, .sink_arg = f};
	struct delta delta = {0};
	int          rc = -DER_NONEXIST;

	export.base = f->metrics.copied_epoch;
	export.with_times = has_files;
	export.worker_nr = f->worker_nr;
	f->batch.bytes = 0;
	if (export.base != 0 && !f->wants_full)
		rc = snapshot_check(f->coh, export.base) ?: delta_read(f->coh, export.base, epoch, &delta);
	if (rc == -DER_NOTSUPPORTED)
		return fail_with(f, rc, "engines of the source run an earlier release, and cannot list changes: upgrade them");
	if (rc == -DER_NONEXIST || rc == -DER_EP_OLD) {
		rc = check_not_rewound(f);
		if (rc == 0)
			log_line(f, "sending the whole container", "");
		if (rc == 0)
			rc = send_batch(f, LINK_CLEAR) ?: export_run(&export, NULL);
	} else if (rc == 0 && delta.nr > 0) {
		export.delta = &delta;
		rc = export_run(&export, NULL);
	}
	delta_free(&delta);
	if (rc == 0)
		json_decref(linked_warn(&f->linked, "The copy lacks its files, so follow it too"));
	linked_clear(&f->linked);
	return rc == 0 && f->batch.bytes > 0 ? send_batch(f, LINK_RECORDS) : rc;
}

/** A damaged source must not overwrite a good copy. */
static int
check_source(struct follower *f)
{
	bool may_lack;
	int  rc = table_may_lack_objects(f->coh, &may_lack);

	if (!may_lack)
		return rc;
	return fail_with(f, -DER_RF, "more ranks of the source have failed than its weakest objects survive");
}

static int
check_losses(struct follower *f, daos_epoch_t epoch)
{
	daos_epoch_t base = f->metrics.copied_epoch;
	bool         has_open_loss = false;
	int          rc = salvage_check_source(f->poh, f->coh, epoch, &f->examined, f->why, sizeof(f->why));

	if (rc == 0)
		rc = salvage_doubts_source(f->coh, epoch, &has_open_loss);
	if (has_open_loss)
		return fail_with(f, -DER_DATA_LOSS, "a new copy " SALVAGE_DOUBT_TEXT);
	if (rc != 0 || base == 0 || f->examined < base || f->wants_full)
		return rc;
	return fail_with(f, -DER_DATA_LOSS,
			 "a loss was accepted, so the copy may have newer data than the source. Save that data, "
			 "and then start the follower once with --full");
}

/** The source may get another label. But if its successor takes the old one, the metrics would say that this one has a copy. */
static int
check_label(struct follower *f, const json_t *settings)
{
	const char                   *given = ((const struct daos_cli *)f->cli->data)->cont;
	const struct daos_prop_entry *label;
	daos_cont_info_t              info = {0};
	daos_prop_t                  *props;
	daos_handle_t                 coh;
	char                          uuid[UUID_STR_LEN];
	bool                          is_renamed;
	int                           rc = settings_props(settings, &props);

	if (rc != 0)
		return rc;
	label = daos_prop_entry_get(props, DAOS_PROP_CO_LABEL);
	is_renamed = daos_label_is_valid(given) && (label == NULL || label->dpe_str == NULL || strcmp(label->dpe_str, given) != 0);
	daos_prop_free(props);
	if (!is_renamed || daos_cont_open(f->poh, given, DAOS_COO_RO | DAOS_COO_RO_MDSTATS, &coh, &info, NULL) != 0)
		return 0;
	(void)daos_cont_close(coh, NULL);
	if (strcmp(uuid_text(info.ci_uuid, uuid), f->source) == 0)
		return 0;
	f->gives_up = true;
	return fail_with(f, -DER_MISMATCH, "another container has taken the label of the source: follow it into a new copy");
}

static int
stalled_note(void *arg, const dfs_client_t *client)
{
	struct follower *f = arg;
	size_t           used = strlen(f->stalled);
	char             text[STALLED_TEXT_BYTES];

	if (client->dc_state == DFS_CLIENT_ACTIVE ||
	    (client->dc_state == DFS_CLIENT_SILENT && client->dc_silent_s < CONT_SESSION_QUIET_NS / NSEC_PER_SEC))
		return 0;
	stalled_name(client, text, "it does not respond");
	snprintf(f->stalled + used, sizeof(f->stalled) - used, "%s%s", used == 0 ? "Warning: " : "; ", text);
	return 0;
}

/** dfs_clients_list_stalled() also questions the clients. Every few seconds, that would get each mount fenced that pauses. */
static void
find_stalled(struct follower *f)
{
	int err;

	f->stalled[0] = '\0';
	err = dfs_clients_list(f->coh, stalled_note, f);
	if (err != 0 && err != ENOTSUP)
		snprintf(f->stalled, sizeof(f->stalled),
			 "Warning: the latest files of a stalled mount may be missing; cannot list the clients: %s", strerror(err));
}

static int
transfer_once(struct follower *f)
{
	json_t      *commit, *settings = json_object();
	daos_epoch_t epoch = 0;
	uint64_t     layout = 0;
	int          rc = check_source(f) ?: series_add(f->coh, f->series, &epoch);

	if (rc == -DER_NOSPACE)
		rc = fail_with(f, rc, "cannot take a snapshot of the source: its max_snapshot must leave two for the follower");
	if (rc == 0)
		find_stalled(f);
	if (rc == 0) /* after the snapshot, so that the settings cover all its object IDs */
		rc = settings_read(f->coh, settings, &layout) ?: check_label(f, settings) ?: check_losses(f, epoch);
	if (rc == 0)
		rc = send_objects(f, epoch, layout == DAOS_PROP_CO_LAYOUT_POSIX) ?: check_source(f) ?: check_losses(f, epoch);
	if (rc != 0) {
		json_decref(settings);
		return rc;
	}
	commit = json_pack("{s:I, s:o}", "epoch", (json_int_t)epoch, "settings", settings);
	return await_state(f, link_send_json(f->link, LINK_COMMIT, commit));
}

/** Connects to both systems, and transfers until something fails. */
static int
run_connection(struct follower *f)
{
	int rc = daos_pool_connect(f->pool, cli_get(f->cli, "sys-name"), DAOS_PC_RO, &f->poh, NULL, NULL);

	if (rc == 0)
		rc = daos_cont_open(f->poh, f->source, DAOS_COO_RW, &f->coh, NULL, NULL);
	if (rc == 0 && obj_check_secret(f->coh) == -DER_NO_PERM)
		rc = fail_with(f, -DER_NO_PERM, "the source is encrypted, and " SECRET_IS_WRONG);
	f->examined = 0; /* A rollback evicts the handle, and can bring lost files back. */
	f->gives_up = rc == -DER_NONEXIST || rc == -DER_CONT_DESTROYING || rc == -DER_NO_PERM;
	if (rc == 0)
		rc = start_receiver(f) ?: send_hello(f);
	f->metrics.is_connected = rc == 0;
	if (rc == 0)
		rc = check_not_rewound(f) ?: series_prune(f->coh, f->series, f->metrics.copied_epoch);
	while (rc == 0) {
		rc = transfer_once(f);
		if (rc != 0)
			break;
		f->wants_full = false;
		rc = series_prune(f->coh, f->series, f->metrics.copied_epoch);
		f->metrics.transfer_nr++;
		log_line(f, f->stalled[0] != '\0' ? f->stalled : "the copy follows the source", "");
		sleep(f->interval_s);
	}
	return rc;
}

static void
close_source(daos_handle_t *poh, daos_handle_t *coh)
{
	if (daos_handle_is_valid(*coh))
		(void)daos_cont_close(*coh, NULL);
	if (daos_handle_is_valid(*poh))
		(void)daos_pool_disconnect(*poh, NULL);
	*poh = *coh = DAOS_HDL_INVAL;
}

static int
follow_forever(struct follower *f)
{
	for (uint32_t pause_s = 0;; sleep(pause_s)) {
		uint64_t transfer_nr = f->metrics.transfer_nr;
		int      rc = run_connection(f);

		if (f->why[0] == '\0')
			snprintf(f->why, sizeof(f->why), "cannot use the source: %s (%s)", d_errdesc(rc), d_errstr(rc));
		f->metrics.is_connected = false;
		f->metrics.failure_nr++;
		stop_receiver(f);
		close_source(&f->poh, &f->coh);
		if (f->gives_up)
			return cli_fail(f->cli, CLI_FAILED, rc, "%s: %s", cli_get(f->cli, "to"), f->why);
		log_line(f, f->why, "; trying again");
		f->why[0] = '\0';
		pause_s = f->metrics.transfer_nr != transfer_nr ? 1 : MIN_OF(pause_s + 1, PAUSE_MAX_S);
	}
}

/* ---- the command ---- */

static int
read_options(struct cli *cli, struct follower *f)
{
	const char *to = cli_get(cli, "to"), *via = cli_get(cli, "via");
	int         rc = cli_get_period(cli, "interval", 0, 86400, &f->interval_s);

	if (rc == CLI_OK)
		rc = cli_get_period(cli, "timeout", 2, LINK_TIMEOUT_MAX_S, &f->timeout_s);
	if (rc == CLI_OK)
		rc = cli_get_number(cli, "workers", 1, WORKERS_MAX, &f->worker_nr);
	if (rc != CLI_OK)
		return rc;
	if (via != NULL && via[strspn(via, " \t")] == '\0')
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--via is empty: specify a command such as 'ssh HOST'");
	if (strncmp(to, "daos://", 7) != 0 || duns_resolve_path(to, &f->to) != 0 || !daos_label_is_valid(f->to.da_cont) ||
	    (f->to.da_rel_path != NULL && f->to.da_rel_path[strspn(f->to.da_rel_path, "/")] != '\0'))
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--to=%s: with --follow, expected daos://POOL/LABEL", to);
	f->wants_full = cli_has(cli, "full");
	return CLI_OK;
}

/** Each connection opens the source again by its UUID, because handles can be evicted and labels can move. */
static int
identify_source(struct cli *cli, struct follower *f)
{
	struct daos_cli *s = cli->data;
	daos_pool_info_t pool = {0};
	daos_cont_info_t cont = {0};
	uuid_t           id;
	int              rc = daos_pool_query(s->poh, NULL, &pool, NULL, NULL) ?: daos_cont_query(s->coh, &cont, NULL, NULL);

	if (rc != 0)
		return daos_cli_error(cli, "container", s->cont, rc);
	close_source(&s->poh, &s->coh);
	uuid_generate_random(id);
	uuid_text(id, f->id);
	uuid_text(pool.pi_uuid, f->pool);
	uuid_text(cont.ci_uuid, f->source);
	snprintf(f->metrics.labels, sizeof(f->metrics.labels), "pool=\"%s\",container=\"%s\",copy=\"%s/%s\"", s->pool, s->cont,
		 f->to.da_pool, f->to.da_cont);
	return CLI_OK;
}

int
cont_run_follow(struct cli *cli)
{
	struct follower f = {.cli = cli, .interval_s = INTERVAL_S, .timeout_s = LINK_TIMEOUT_S, .worker_nr = WORKERS_DEFAULT};
	int             rc = read_options(cli, &f);

	if (rc == CLI_OK)
		rc = daos_cli_open(cli, WANT_POOL | WANT_CONT, DAOS_PC_RO, DAOS_COO_RO);
	if (rc == CLI_OK)
		rc = identify_source(cli, &f);
	if (rc == CLI_OK)
		rc = follow_metrics_start(cli, &f.metrics);
	if (rc == CLI_OK)
		rc = follow_forever(&f);
	follow_metrics_stop(&f.metrics);
	duns_destroy_attr(&f.to);
	free(f.batch.v);
	daos_cli_close(cli);
	return rc;
}
