/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/daos/daos_cont_user.h"

#include <daos_fs.h>
#include <fcntl.h>
#include <grp.h>
#include <limits.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>

#include "base/util.h"
#include "control/common/ctl_http.h"
#include "control/config/ctl_config.h"
#include "control/daos/daos_cont_cmd.h"

#define MS_TIMEOUT_S 60

struct new_owner {
	char  name[DAOS_ACL_MAX_PRINCIPAL_LEN], principal[DAOS_ACL_MAX_PRINCIPAL_BUF_LEN];
	uid_t uid;
	gid_t gid;
};

static int
find_owner(struct cli *cli, struct new_owner *owner)
{
	const char          *text = cli_get(cli, "user");
	size_t               len = strcspn(text, "@");
	const struct passwd *entry = NULL;

	snprintf(owner->name, sizeof(owner->name), "%.*s", (int)len, text);
	snprintf(owner->principal, sizeof(owner->principal), "%s@", owner->name);
	if (strcmp(text, owner->name) == 0 || strcmp(text, owner->principal) == 0)
		entry = getpwnam(owner->name);
	if (entry == NULL)
		return cli_fail(cli, CLI_FAILED, -DER_NONEXIST,
				"--user=%s: this host has no such user; add the user, with the same ID as on the clients", text);
	owner->uid = entry->pw_uid;
	owner->gid = entry->pw_gid;
	return CLI_OK;
}

int
cont_user_check(struct cli *cli)
{
	return cli_has(cli, "user") ? find_owner(cli, &(struct new_owner){0}) : CLI_OK;
}

/** Returns an errno. */
static int
give_root_directory(const struct daos_cli *s, const struct new_owner *owner)
{
	dfs_t *dfs;
	int    err = dfs_mount(s->poh, s->coh, O_RDWR | DFS_BALANCED, &dfs), umount_err;

	if (err != 0)
		return err;
	err = dfs_chown(dfs, NULL, NULL, owner->uid, owner->gid, 0);
	umount_err = dfs_umount(dfs);
	return err != 0 ? err : umount_err;
}

static int
pool_perms_of(daos_handle_t poh, const struct new_owner *owner, uint64_t *ret_perms)
{
	static const uint32_t types[] = {DAOS_PROP_PO_ACL, DAOS_PROP_PO_OWNER, DAOS_PROP_PO_OWNER_GROUP};
	daos_prop_t          *props = daos_prop_alloc(ARRAY_NR(types));
	int                   gid_nr = NGROUPS_MAX, rc = -DER_NOMEM;
	gid_t                *gids = calloc(NGROUPS_MAX, sizeof(*gids));

	if (props != NULL && gids != NULL && getgrouplist(owner->name, owner->gid, gids, &gid_nr) >= 0) {
		for (size_t i = 0; i < ARRAY_NR(types); i++)
			props->dpp_entries[i].dpe_type = types[i];
		rc = daos_pool_query(poh, NULL, NULL, props, NULL);
	}
	if (rc == 0)
		rc = daos_pool_get_perms(props, owner->uid, gids, (size_t)gid_nr, ret_perms);
	daos_prop_free(props);
	free(gids);
	return rc;
}

/** Only the management service changes a pool's ACL, so this uses the configuration and the certificate of dmg. */
static int
add_pool_entry(daos_handle_t poh, const char *entry, char *why, size_t why_bytes)
{
	struct ctl_client_config *config = NULL;
	struct ctl_http          *http;
	daos_pool_info_t          info = {0};
	char                      uuid[DAOS_UUID_STR_SIZE];
	int                       rc = daos_pool_query(poh, NULL, &info, NULL, NULL);

	snprintf(why, why_bytes, "%s", d_errdesc(rc));
	if (rc == 0)
		rc = ctl_client_config_load(NULL, &config, why, why_bytes);
	if (rc != 0)
		return rc;
	uuid_unparse_lower(info.pi_uuid, uuid); /* dmg may be configured for another system, with the same labels */
	rc = ctl_http_open(config->transport_config, MS_TIMEOUT_S, &http, why, why_bytes);
	if (rc == 0) {
		json_t *req = json_pack("{s:s, s:[s]}", "id", uuid, "entries", entry), *resp = NULL;

		rc = ctl_ms_call(http, config->hostlist, config->hostlist_count, config->port, "pool/update-acl", req, &resp, why,
				 why_bytes);
		json_decref(req);
		json_decref(resp);
		ctl_http_close(http);
	}
	ctl_client_config_free(config);
	return rc;
}

/** An entry for a user hides those of the user's groups, so it repeats what they allowed. */
static int
admit_to_pool(struct cli *cli, const struct new_owner *owner)
{
	const struct daos_cli *s = cli->data;
	char                   entry[sizeof(owner->principal) + 16], why[2048];
	uint64_t               perms = 0;
	int                    rc = pool_perms_of(s->poh, owner, &perms);

	if (rc != 0)
		return daos_cli_error(cli, "access control list of pool", s->pool, rc);
	if (perms & (DAOS_ACL_PERM_READ | DAOS_ACL_PERM_GET_PROP))
		return CLI_OK;
	snprintf(entry, sizeof(entry), "A::%s:r%s%s%s", owner->principal, perms & DAOS_ACL_PERM_WRITE ? "w" : "",
		 perms & DAOS_ACL_PERM_CREATE_CONT ? "c" : "", perms & DAOS_ACL_PERM_DEL_CONT ? "d" : "");
	rc = add_pool_entry(s->poh, entry, why, sizeof(why));
	if (rc != 0)
		return cli_fail(cli, CLI_FAILED, rc,
				"%s has no access to pool %s, and giving it failed. Run this command as root on a storage host, or "
				"first run `dmg pool update-acl %s --entry %s` there. The cause: %s",
				owner->name, s->pool, s->pool, entry, why);
	if (!cli->json)
		printf("Added %s to the access control list of pool %s\n", entry, s->pool);
	return CLI_OK;
}

int
cont_user_give(struct cli *cli, const char *cont, bool is_posix)
{
	struct daos_cli *s = cli->data;
	struct new_owner owner = {0};
	int              rc;

	if (!cli_has(cli, "user"))
		return CLI_OK;
	rc = find_owner(cli, &owner);
	if (rc != CLI_OK)
		return rc;
	rc = daos_handle_is_valid(s->coh) ? 0 : daos_cont_open(s->poh, cont, DAOS_COO_RW, &s->coh, NULL, NULL);
	if (rc == 0 && is_posix)
		rc = daos_errno_to_der(give_root_directory(s, &owner));
	if (rc == 0)
		rc = daos_cont_set_owner_no_check(s->coh, owner.principal, NULL, NULL);
	return rc == 0 ? admit_to_pool(cli, &owner) : daos_cli_error(cli, "owner of container", cont, rc);
}
