/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** daos container rollback. The pool service does the work (container/cont_svc_rollback.c). */
#include <daos/dfs_lib_int.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/errno_map.h"
#include "container/cont_client_eviction.h"
#include "control/daos/daos_cont_cmd.h"
#include "control/daos/daos_copy_s3.h"
#include "control/daos/daos_locked_versions.h"
#include "control/daos/daos_moment.h"
#include "control/daos/daos_unfinished.h"
#include "object/session/obj_read_lease_step.h"
#include "platform/platform.h"

#define BUCKET_ATTR_MAX_BYTES ((size_t)256 << 10)

static const char *
refusal_text(int err)
{
	switch (err) {
	case -DER_BUSY:
		return "it is in use. Unmount it everywhere, or use --evict";
	case -DER_NONEXIST:
		return "that state is no longer kept";
	case -DER_NO_PERM:
		return "you need the permission to write to it, and for --evict or a bucket with object lock you must be its owner";
	case -DER_NOTSUPPORTED:
		return "an engine of the pool runs an earlier release. Finish the upgrade first";
	case -DER_OVERFLOW:
		return "its list of rollbacks is full, with about 262,000 entries. "
		       "Destroy old snapshots, reintegrate or give up the excluded ranks, and keep trying for some minutes";
	default:
		return NULL;
	}
}

static int
report_failure(struct cli *cli, int err)
{
	struct daos_cli *s = cli->data;

	if (refusal_text(err) != NULL)
		return cli_fail(cli, CLI_FAILED, err, "container %s was not rolled back: %s", s->cont, refusal_text(err));
	return cli_fail(cli, CLI_FAILED, err,
			"rollback of container %s: %s (%s). It is either complete or has changed nothing. Repeat the command",
			s->cont, d_errdesc(err), d_errstr(err));
}

/** The exclusive handle keeps other clients from opening the container before the rollback. */
static int
open_exclusively(struct daos_cli *s, bool evicts)
{
	unsigned flags = DAOS_COO_EX | DAOS_COO_FORCE | (evicts ? DAOS_COO_EVICT_ALL : 0);
	int      err = daos_cont_close(s->coh, NULL);

	if (err != 0)
		return err;
	s->coh = DAOS_HDL_INVAL;
	err = daos_cont_open(s->poh, s->cont, flags | (evicts ? CONT_OPEN_FOR_ROLLBACK : 0), &s->coh, NULL, NULL);
	return err != -DER_INVAL ? err : daos_cont_open(s->poh, s->cont, flags, &s->coh, NULL, NULL);
}

/** @param epoch  0: the present. @param if_unknown  the result for a state that cannot be mounted */
static bool
is_locked_at(const struct daos_cli *s, daos_epoch_t epoch, bool if_unknown)
{
	dfs_t *dfs;
	bool   is_locked;
	int    rc = epoch == 0 ? dfs_mount(s->poh, s->coh, O_RDONLY, &dfs)
			       : dfs_mount_snap(s->poh, s->coh, O_RDONLY, epoch, NULL, &dfs);

	if (rc != 0) /* An interrupted repair must not be a way around the lock. */
		return if_unknown || rc == EUCLEAN;
	is_locked = dfs_has_object_lock(dfs);
	(void)dfs_umount(dfs);
	return is_locked;
}

/** The bucket's settings record its object lock. Unlike its files, they can be read without the key of an encrypted container. */
static int
find_object_lock(const struct daos_cli *s, bool *ret_is_locked)
{
	const char *name = BUCKET_ATTR;
	size_t      bytes = BUCKET_ATTR_MAX_BYTES;
	void       *text = malloc(bytes);
	int         err = text == NULL ? -DER_NOMEM : daos_cont_get_attr(s->coh, 1, &name, &text, &bytes, NULL);
	json_t     *settings = err == 0 ? json_loadb(text, MIN_OF(bytes, BUCKET_ATTR_MAX_BYTES), JSON_ALLOW_NUL, NULL) : NULL;

	*ret_is_locked = json_is_true(json_object_get(settings, "object_lock")) ||
			 json_object_get(settings, "default_retention") != NULL ||
			 ((err == 0 || err == -DER_NO_PERM) && is_locked_at(s, 0, false));
	json_decref(settings);
	free(text);
	return err == -DER_NONEXIST || err == -DER_NO_PERM ? 0 : err;
}

/** Object lock is a part of the data, so a rollback could take it from the bucket or from a version. */
static int
check_locks_stay(struct cli *cli, daos_epoch_t epoch)
{
	struct daos_cli *s = cli->data;
	char            *path;
	int              rc;

	if (!is_locked_at(s, epoch, true))
		return cli_fail(cli, CLI_FAILED, -DER_NO_PERM,
				"container %s was not rolled back: it is an S3 bucket with object lock, and had no lock then. "
				"Choose a later state, or read that one with `dfuse --snap`",
				s->cont);
	rc = locked_versions_find_newer(s->poh, s->coh, epoch, &path);
	if (rc != 0)
		return cli_fail(cli, CLI_FAILED, daos_errno2der(rc),
				"container %s was not rolled back: it is an S3 bucket with object lock, and its changes since that "
				"state cannot be listed: %s. `daos filesystem diff` tells more",
				s->cont, strerror(rc));
	if (path != NULL)
		rc = cli_fail(cli, CLI_FAILED, -DER_NO_PERM,
			      "container %s was not rolled back: object lock protects the version %s, which was stored or locked "
			      "after that state. Choose a later state, or read that one with `dfuse --snap`",
			      s->cont, path);
	free(path);
	return rc;
}

static bool
has_other_users(const struct daos_cli *s)
{
	daos_cont_info_t info = {0};

	return daos_cont_query(s->coh, &info, NULL, NULL) != 0 || info.ci_nhandles > 1;
}

/** An evicted mount can neither renew nor return its read leases. It may answer from its caches until they expire. */
static void
leases_await(uint64_t evicted_ns)
{
	for (uint64_t ns; (ns = plat_boot_ns() - evicted_ns) < OBJ_READ_LEASE_TARGET_NS;)
		(void)usleep((OBJ_READ_LEASE_TARGET_NS - ns) / NSEC_PER_USEC);
}

/** A rollback also ends the mixed state that an interrupted rollback of an earlier release has left. */
static int
roll_back(struct cli *cli, daos_epoch_t epoch)
{
	struct daos_cli          *s = cli->data;
	struct cont_unfinished_df mark;
	bool                      evicts_users = cli_has(cli, "evict") && has_other_users(s);
	uint64_t                  evicted_ns;
	bool                      is_locked;
	int                       rc, err = unfinished_read(s->coh, &mark);

	if (err != 0 && err != -DER_DF_INVAL)
		return daos_cli_error(cli, "attribute " CONT_ATTR_UNFINISHED " of container", s->cont, err);
	if (err != 0 || (mark.kind != CONT_FINISHED && mark.kind != CONT_UNFINISHED_ROLLBACK))
		return unfinished_explain(cli, s->poh, s->pool, s->cont);
	err = find_object_lock(s, &is_locked);
	if (err != 0)
		return daos_cli_error(cli, "attribute " BUCKET_ATTR " of container", s->cont, err);
	if (is_locked && (rc = check_locks_stay(cli, epoch)) != CLI_OK) /* A refusal should evict nobody. */
		return rc;
	if (cli_has(cli, "evict") || is_locked)
		err = open_exclusively(s, cli_has(cli, "evict"));
	evicted_ns = plat_boot_ns();
	if (err == 0 && is_locked && (rc = check_locks_stay(cli, epoch)) != CLI_OK) /* A gateway may have stored more. */
		return rc;
	if (err == 0)
		err = daos_cont_rollback(s->coh, epoch, NULL);
	if (err == 0 && mark.kind != CONT_FINISHED)
		err = unfinished_clear(s->coh);
	if (err == 0 && evicts_users)
		leases_await(evicted_ns);
	return err == 0 ? CLI_OK : report_failure(cli, err);
}

static int
run_rollback(struct cli *cli)
{
	struct daos_cli   *s = cli->data;
	struct daos_moment moment = {0};
	int                rc = cli_has(cli, "to") ? daos_cli_exact_moment(cli, cli_get(cli, "to"), &moment)
						   : cont_find_snap(cli, &moment.dm_epoch);

	if (rc == CLI_OK)
		rc = roll_back(cli, moment.dm_epoch);
	if (rc != CLI_OK)
		return rc;
	if (!cli->json && cli_has(cli, "to"))
		printf("Container %s was rolled back to %s\n", s->cont, moment.dm_name);
	else if (!cli->json)
		printf("Container %s was rolled back to snapshot %#" PRIx64 "\n", s->cont, moment.dm_epoch);
	return daos_cli_done(cli);
}

static int
run_abandon(struct cli *cli)
{
	struct daos_cli          *s = cli->data;
	struct cont_unfinished_df mark;
	int                       err = unfinished_read(s->coh, &mark);

	if (err == 0 && mark.kind == CONT_FINISHED)
		return cli_fail(cli, CLI_FAILED, -DER_NONEXIST, "container %s has no unfinished rollback", s->cont);
	if (err == 0 || err == -DER_DF_INVAL)
		err = unfinished_clear(s->coh);
	if (err != 0)
		return daos_cli_error(cli, "container", s->cont, err);
	if (!cli->json)
		printf("Container %s can be opened again. Its content may be inconsistent. Its snapshots were kept.\n", s->cont);
	return daos_cli_done(cli);
}

int
cont_run_rollback(struct cli *cli)
{
	bool abandons = cli_has(cli, "abandon");
	int  rc;

	if (abandons + cli_has(cli, "to") + (cli_has(cli, "snap") || cli_has(cli, "epc")) != 1)
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "specify one of --snap, --epc, --to and --abandon");
	if (abandons && (cli_has(cli, "evict") || cli_has(cli, "force")))
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--abandon cannot be combined with --evict or --force");
	rc = daos_cli_open(cli, WANT_POOL | WANT_CONT | WANT_WHOLE, DAOS_PC_RW,
			   (abandons ? DAOS_COO_EX : DAOS_COO_RW) | DAOS_COO_FORCE);
	if (rc == CLI_OK)
		rc = abandons ? run_abandon(cli) : run_rollback(cli);
	daos_cli_close(cli);
	return rc;
}
