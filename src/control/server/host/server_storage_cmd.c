/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * daos_server storage recover: writes the superblocks of a reinstalled host again. Each disk holds the UUID of its engine, and the
 * system database knows the rank of that UUID. Nothing else in an engine's scm_mount is needed to start it.
 */
#include <daos_errno.h>
#include <string.h>
#include <unistd.h>

#include "bio/bio_probe.h"
#include "control/common/ctl_dir.h"
#include "control/common/ctl_why.h"
#include "control/server/server.h"
#include "control/server/sysdb/server_db.h"
#include "control/server/host/server_host_cmd.h"

/** Adds one disk to the search for the engine's UUID. @owner is null before the first disk. */
static int
check_disk(uint32_t idx, const char *path, uuid_t owner, char *why)
{
	struct bio_probe probe;

	bio_probe_path(path, &probe);
	if (probe.content != BIO_CONTENT_OURS || uuid_is_null(probe.owner))
		return CTL_FAIL(
			why, -DER_UNINIT,
			"engine %u: %s is missing, unreadable or not formatted for an engine. Correct bdev_list. If the disk is "
			"lost, use `dmg -l HOST storage format --force --replace`",
			idx, path);
	if (probe.busy)
		return CTL_FAIL(why, -DER_BUSY, "engine %u: %s is in use: stop daos_server on this host first", idx, path);
	if (!uuid_is_null(owner) && uuid_compare(owner, probe.owner) != 0)
		return CTL_FAIL(why, -DER_MISMATCH,
				"engine %u: %s belongs to another engine than the disks before it; correct bdev_list", idx, path);
	uuid_copy(owner, probe.owner);
	return 0;
}

static int
find_owner(const struct server_engine_config *engine, uint32_t idx, uuid_t ret_owner, char *why)
{
	int rc = 0;

	uuid_clear(ret_owner);
	for (uint32_t t = 0; t < engine->storage_count; t++)
		for (uint32_t i = 0; i < engine->storage[t].bdev_list_count && rc == 0; i++)
			rc = check_disk(idx, engine->storage[t].bdev_list[i], ret_owner, why);
	if (rc == 0 && uuid_is_null(ret_owner))
		rc = CTL_FAIL(why, -DER_NONEXIST, "engine %u has no disks, so there is nothing to recover", idx);
	return rc;
}

/** Appends the engine to @recovered, unless it has its superblock. */
static int
recover_engine(const struct server_config *cfg, uint32_t idx, json_t *recovered, char *why)
{
	const char *mount = server_ram_tier(&cfg->engines[idx])->scm_mount;
	char        path[4200], text[UUID_STR_LEN];
	uuid_t      owner;
	json_t     *super;
	int         rc;

	snprintf(path, sizeof(path), "%s/superblock.json", mount);
	if (access(path, F_OK) == 0)
		return 0;
	rc = find_owner(&cfg->engines[idx], idx, owner, why);
	if (rc != 0)
		return rc;
	uuid_unparse_lower(owner, text);
	super = server_super_doc(text, NO_RANK, cfg->name);
	rc = json_object_set_new(super, "recovered", json_true()) == 0 ? ctl_dirs_make(mount, 0700) : -DER_NOMEM;
	if (rc == 0)
		rc = server_file_replace(path, super);
	json_decref(super);
	if (rc != 0)
		return CTL_FAIL(why, rc, "cannot write %s: %s", path, d_errdesc(rc));
	json_array_append_new(recovered, json_pack("{s:i, s:s}", "idx", (int)idx, "uuid", text));
	return 0;
}

int
server_storage_recover(const struct server_config *cfg, json_t *recovered, char *why)
{
	int rc = 0;

	for (uint32_t i = 0; rc == 0 && i < cfg->engines_count; i++)
		rc = recover_engine(cfg, i, recovered, why);
	return rc;
}

static int
run_recover(struct cli *cli)
{
	struct server_config *cfg = NULL;
	json_t               *recovered = json_array();
	int                   rc = server_cmd_config(cli, &cfg);
	char                  why[CTL_WHY_BYTES];
	int                   err = rc == CLI_OK ? server_storage_recover(cfg, recovered, why) : 0;

	for (size_t i = 0; i < json_array_size(recovered) && !cli->json; i++)
		printf("Engine %u is recovered from its disks (UUID %s). It rejoins when daos_server is started again.\n",
		       (unsigned)db_int(json_array_get(recovered, i), "idx"), db_str(json_array_get(recovered, i), "uuid"));
	if (err != 0)
		rc = cli_fail(cli, CLI_FAILED, err, "%s", why);
	if (rc == CLI_OK && cli->json)
		rc = cli_json_out(cli, json_pack("{s:O}", "engines", recovered), NULL, 0) == 0 ? CLI_OK : CLI_FAILED;
	else if (rc == CLI_OK && json_array_size(recovered) == 0)
		printf("Every engine has its superblock, so there is nothing to recover.\n");
	json_decref(recovered);
	server_config_free(cfg);
	return rc;
}

static const struct cli_opt recover_opts[] = {
	{"config", 'o', CLI_VALUE, "PATH", "configuration file (default " CONFIG_PATH ")"},
	{0},
};

const struct cli_cmd server_storage_cmds[] = {
	{"recover", NULL, "Let the engines of a reinstalled host use their intact disks again", .opts = recover_opts,
	 .run = run_recover},
	{0},
};
