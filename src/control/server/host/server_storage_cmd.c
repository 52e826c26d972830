/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * daos_server storage recover, which is also the last step of `daos_server import`. It writes the files in the scm_mount of a
 * configured engine again, from what its disks say. The superblock comes last, so an interrupted run can be repeated.
 */
#include <daos_errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "control/common/ctl_dir.h"
#include "control/common/ctl_new_file.h"
#include "control/common/ctl_why.h"
#include "control/server/server.h"
#include "control/server/setup/server_scan.h"
#include "control/server/sysdb/server_db.h"
#include "control/server/sysdb/server_db_copy.h"
#include "control/server/host/server_host_cmd.h"

/** A disk that is blank, unreadable or silent is as lost as an absent one. */
static int
scan_unless_lost(struct server_scan *scan, const char *path, char *why)
{
	int rc = access(path, F_OK) == 0 ? server_scan_disk(scan, path, why) : 0;

	if (rc == -DER_UNINIT)
		fprintf(stderr, "WARNING: %s. It counts as lost.\n", why);
	return rc == -DER_UNINIT ? 0 : rc;
}

static int
scan_configured(const struct server_engine_config *engine, bool may_lack_disks, struct server_scan *scan, char *why)
{
	int rc = 0;

	for (const struct server_tier *tier = engine->storage; tier < engine->storage + engine->storage_count; tier++)
		for (uint32_t i = 0; i < tier->bdev_list_count && rc == 0; i++)
			rc = (may_lack_disks ? scan_unless_lost : server_scan_disk)(scan, tier->bdev_list[i], why);
	if (rc != 0)
		return rc;
	if (scan->engines == NULL)
		return CTL_FAIL(why, -DER_NONEXIST, "it has no disks, so there is nothing to recover");
	if (scan->engines->next != NULL)
		return CTL_FAIL(why, -DER_MISMATCH, "%s belongs to another engine than the disks before it; correct bdev_list",
				scan->engines->next->disks->path);
	rc = server_scan_finish(scan, why);
	return rc != 0 || may_lack_disks ? rc : server_scan_check_whole(scan, why);
}

/** A server that was started before this command may have created an empty database. */
static bool
has_db(const struct server_config *cfg)
{
	char    path[4200], ignored[256];
	json_t *doc = NULL;
	bool    is_empty;
	int     rc;

	snprintf(path, sizeof(path), "%s/daos_system.json", server_db_dir(cfg));
	rc = server_file_read(path, &doc, ignored, sizeof(ignored));
	is_empty = server_db_is_doc(doc) && db_int(doc, "map_version") == 0 && json_object_get(doc, "raft") == NULL;
	json_decref(doc);
	return rc != -DER_NONEXIST && !is_empty;
}

/** The file may have survived, or come from the disks of another engine of this host. */
static bool
has_newer_copy(const char *path, const json_t *copy)
{
	char    ignored[256];
	json_t *own = NULL;
	bool    is_newer = server_file_read(path, &own, ignored, sizeof(ignored)) == 0 &&
			strcmp(db_str(own, "uuid"), db_str(copy, "uuid")) == 0 && server_db_is_newer(own, copy);

	json_decref(own);
	return is_newer;
}

/**
 * The copy becomes the system database if this host has all ranks. Otherwise another host may have a newer one, and the copy is
 * only kept for `daos_server ms recover`.
 */
static int
recover_db(const struct server_config *cfg, json_t *copy, char *why)
{
	json_t *members = json_object_get(copy, "members"), *member;
	char    path[4200];
	bool    is_alone = cfg->ms_replicas_count <= 1;
	size_t  i;
	int     rc;

	if (copy == NULL || has_db(cfg))
		return 0;
	json_array_foreach(members, i, member)
		is_alone = is_alone && strcmp(db_str(member, "addr"), db_str(json_array_get(members, 0), "addr")) == 0;
	if (is_alone)
		return server_ms_import(copy, server_db_dir(cfg), why);
	snprintf(path, sizeof(path), "%s/" SERVER_DB_COPY_NAME, server_db_dir(cfg));
	if (has_newer_copy(path, copy))
		return 0;
	rc = ctl_dirs_make(server_db_dir(cfg), 0700) == 0 ? server_file_replace(path, copy) : -DER_NO_PERM;
	return rc == 0 ? 0 : CTL_FAIL(why, rc, "cannot write %s: %s", path, d_errdesc(rc));
}

/** With this list (engine_known.c), the engine notices a missing disk, and does not use a replaced one. */
static int
write_disk_list(const char *mount, const struct scan_engine *engine, char *why)
{
	struct ctl_new_file file;
	char                path[4200];
	int                 rc;

	snprintf(path, sizeof(path), "%s/devices", mount);
	rc = ctl_new_file_open(&file, path, 0644, why, CTL_WHY_BYTES);
	if (rc != 0)
		return rc;
	for (const struct scan_disk *disk = engine->disks; disk != NULL; disk = disk->next)
		if (disk->state == SCAN_DISK_FOUND)
			fprintf(file.stream, "%s %s\n", disk->uuid, disk->path);
		else if (disk->state != SCAN_DISK_OUTDATED)
			fprintf(file.stream, "%s " SERVER_SCAN_MISSING "%s\n", disk->uuid, disk->uuid);
	rc = ctl_new_file_close(&file, !ferror(file.stream), why, CTL_WHY_BYTES);
	return rc != 0 ? rc : ctl_new_file_publish(&file, why, CTL_WHY_BYTES);
}

/** It holds the copy of the database until the engine has joined; see server_import_offer(). */
static int
write_super(const char *path, const char *system, const struct scan_engine *engine, char *why)
{
	json_t *super = server_super_doc(engine->uuid, NO_RANK, system);
	json_t *more = json_pack("{s:b, s:O*}", "recovered", true, "db", json_object_get(engine->description, "db"));
	int     rc = json_object_update_new(super, more) == 0 ? server_file_replace(path, super) : -DER_NOMEM;

	json_decref(super);
	return rc == 0 ? 0 : CTL_FAIL(why, rc, "cannot write %s: %s", path, d_errdesc(rc));
}

/** Appends the engine to @recovered, unless it has its superblock. */
static int
recover_engine(const struct server_config *cfg, uint32_t idx, unsigned flags, json_t *recovered, char *why)
{
	const char        *mount = server_ram_tier(&cfg->engines[idx])->scm_mount;
	struct server_scan scan = {0};
	char               path[4200];
	int                rc;

	snprintf(path, sizeof(path), "%s/superblock.json", mount);
	if (access(path, F_OK) == 0)
		return 0;
	rc = scan_configured(&cfg->engines[idx], flags & RECOVER_MAY_LACK_DISKS, &scan, why);
	if (rc == 0 && ctl_dirs_make(mount, 0700) != 0)
		rc = CTL_FAIL(why, -DER_NO_PERM, "cannot create %s", mount);
	if (rc == 0 && !(flags & RECOVER_JOINS))
		rc = recover_db(cfg, json_object_get(scan.newest, "db"), why);
	if (rc == 0)
		rc = write_disk_list(mount, scan.engines, why);
	if (rc == 0)
		rc = write_super(path, cfg->name, scan.engines, why);
	if (rc == 0)
		json_array_append_new(recovered, json_pack("{s:i, s:s}", "idx", (int)idx, "uuid", scan.engines->uuid));
	server_scan_free(&scan);
	return rc;
}

/** Keeps in *@newest the newer of that copy and the one on the disks of engine @idx. */
static int
find_newer_db(const struct server_config *cfg, uint32_t idx, bool may_lack_disks, json_t **newest, char *why)
{
	struct server_scan scan = {0};
	int                rc = scan_configured(&cfg->engines[idx], may_lack_disks, &scan, why);
	json_t            *copy = rc == 0 ? json_object_get(scan.newest, "db") : NULL;
	bool               has_no_disks = rc == -DER_NONEXIST && scan.engines == NULL;

	if (copy != NULL && (*newest == NULL || server_db_is_newer(copy, *newest))) {
		json_decref(*newest);
		*newest = json_incref(copy);
	}
	server_scan_free(&scan);
	return has_no_disks ? 0 : rc;
}

/**
 * An engine that has kept its superblock offers no copy when it joins, so the newest copy of all engines is chosen here.
 * A host that has a copy from another leader needs none, and neither does one whose server runs.
 */
static int
recover_newest_db(const struct server_config *cfg, unsigned flags, char *why)
{
	char    path[4200], cause[CTL_WHY_BYTES];
	json_t *newest = NULL;
	int     rc = 0;

	snprintf(path, sizeof(path), "%s/" SERVER_DB_COPY_NAME, server_db_dir(cfg));
	if ((flags & RECOVER_JOINS) || cfg->ms_replicas_count > 1 || has_db(cfg) || access(path, F_OK) == 0)
		return 0;
	for (uint32_t i = 0; i < cfg->engines_count && rc == 0; i++) {
		rc = find_newer_db(cfg, i, flags & RECOVER_MAY_LACK_DISKS, &newest, cause);
		if (rc != 0)
			rc = CTL_FAIL(why, rc, "engine %u: %s", i, cause);
	}
	if (rc == 0)
		rc = recover_db(cfg, newest, why);
	json_decref(newest);
	return rc == -DER_BUSY ? 0 : rc;
}

int
server_storage_recover(const struct server_config *cfg, unsigned flags, json_t *recovered, char *why)
{
	char cause[CTL_WHY_BYTES];
	int  rc = recover_newest_db(cfg, flags, why);

	for (uint32_t i = 0; i < cfg->engines_count && rc == 0; i++) {
		rc = recover_engine(cfg, i, flags, recovered, cause);
		if (rc != 0)
			return CTL_FAIL(why, rc, "engine %u: %s", i, cause);
	}
	return rc;
}

static int
run_recover(struct cli *cli)
{
	struct server_config *cfg = NULL;
	json_t               *recovered = json_array();
	int                   rc = server_cmd_config(cli, &cfg);
	char                  why[CTL_WHY_BYTES];
	unsigned              flags = cli_has(cli, "missing-disks") ? RECOVER_MAY_LACK_DISKS : 0;
	bool                  lacked_db = rc == CLI_OK && !has_db(cfg);
	int                   err = rc == CLI_OK ? server_storage_recover(cfg, flags, recovered, why) : 0;

	for (size_t i = 0; i < json_array_size(recovered) && !cli->json; i++)
		printf("Engine %u is recovered from its disks (UUID %s). It rejoins when daos_server is started again.\n",
		       (unsigned)db_int(json_array_get(recovered, i), "idx"), db_str(json_array_get(recovered, i), "uuid"));
	if (err != 0)
		rc = cli_fail(cli, CLI_FAILED, err, "%s", why);
	if (rc == CLI_OK && cli->json)
		rc = cli_json_out(cli, json_pack("{s:O}", "engines", recovered), NULL, 0) == 0 ? CLI_OK : CLI_FAILED;
	else if (rc == CLI_OK && lacked_db && has_db(cfg))
		printf("The system database is recovered from the disks. Start daos_server again.\n");
	else if (rc == CLI_OK && json_array_size(recovered) == 0)
		printf("Every engine has its superblock, so there is nothing to recover. If a single host has lost its system "
		       "database, stop daos_server first.\n");
	json_decref(recovered);
	server_config_free(cfg);
	return rc;
}

static const struct cli_opt recover_opts[] = {
	{"config", 'o', CLI_VALUE, "PATH", "configuration file (default " CONFIG_PATH ")"},
	{"missing-disks", 0, CLI_FLAG, NULL, "continue although a disk is lost; it counts as faulty"},
	{0},
};

const struct cli_cmd server_storage_cmds[] = {
	{"recover", NULL, "Let the engines of a reinstalled host use their intact disks again", .opts = recover_opts,
	 .run = run_recover},
	{0},
};
