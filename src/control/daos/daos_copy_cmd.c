/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** daos filesystem copy. */
#include <errno.h>
#include <string.h>

#include "base/errno_map.h"
#include "control/daos/daos_copy.h"
#include "base/prop_table.h"
#include "control/daos/daos_fs_cmd.h"
#include "control/daos/daos_salvage.h"
#include "control/daos/daos_settings.h"

static int
losses_report(struct cli *cli, const struct place *src)
{
	daos_handle_t coh;
	bool          has_open_loss = false;
	int err = daos_errno2der(place_container(src, &coh)) ?: salvage_doubts_source(coh, DAOS_EPOCH_MAX, &has_open_loss);

	if (err != 0)
		return daos_cli_error(cli, "query the losses of", cli_get(cli, "src"), err);
	return has_open_loss ? cli_fail(cli, CLI_FAILED, -DER_DATA_LOSS, "the copy was written, but it " SALVAGE_DOUBT_TEXT)
			     : CLI_OK;
}

static int
print(struct cli *cli, const struct copy *c)
{
	const struct copy_stats *n = &c->stats;
	int                      rc;

	copy_s3_warn(&c->s3);
	if (n->container_nr > 0 && !cli_has(cli, "ignore-unsupported"))
		return cli_fail(cli, CLI_FAILED, -DER_NOTSUPPORTED,
				"the contents of %llu linked containers were not copied; --ignore-unsupported accepts that",
				(unsigned long long)n->container_nr);
	if (n->skipped_nr > 0 && !cli_has(cli, "ignore-unsupported"))
		return cli_fail(cli, CLI_FAILED, -DER_NOTSUPPORTED,
				"%llu FIFOs, sockets or devices were not copied, but everything else was; "
				"--ignore-unsupported accepts that",
				(unsigned long long)n->skipped_nr);
	if (n->skipped_nr > 0)
		fprintf(stderr, "Not copied: %llu FIFOs, sockets or devices\n", (unsigned long long)n->skipped_nr);
	if (n->mode_lost_nr > 0 && !cli_has(cli, "ignore-unsupported"))
		return cli_fail(cli, CLI_FAILED, -DER_NOTSUPPORTED,
				"all files were copied, but the destination cannot store the permissions of %llu files; "
				"--ignore-unsupported accepts that",
				(unsigned long long)n->mode_lost_nr);
	if (c->src->sys != NULL && (rc = losses_report(cli, c->src)) != CLI_OK)
		return rc;
	if (!cli->json)
		printf("Successfully copied to %s: %s\n    Directories: %llu\n    Files:       %llu\n    Links:       %llu\n",
		       c->dst->sys != NULL ? "DAOS" : "POSIX", cli_get(cli, "dst"), (unsigned long long)n->dir_nr,
		       (unsigned long long)n->file_nr, (unsigned long long)n->link_nr);
	rc = daos_cli_json(cli, json_pack("{s:s, s:s, s:s, s:s, s:{s:I, s:I, s:I}}", "src_pool", c->src->pool, "src_cont",
					  c->src->cont, "dst_pool", c->dst->pool, "dst_cont", c->dst->cont, "copy_stats",
					  "num_dirs", (json_int_t)n->dir_nr, "num_files", (json_int_t)n->file_nr, "num_links",
					  (json_int_t)n->link_nr));
	return rc < 0 ? CLI_OK : rc;
}

static int
parse(struct cli *cli, const char *opt, struct place *p)
{
	int err = place_parse(cli_get(cli, opt), p);

	return err == 0 ? CLI_OK
			: cli_fail(cli, CLI_USAGE, daos_errno2der(err),
				   "--%s=%s: %s; expected a path, or daos://POOL/CONTAINER[/PATH]", opt, cli_get(cli, opt),
				   strerror(err));
}

/* ---- --preserve-props ---- */

static int
settings_save(struct cli *cli, const struct place *src, const char *path, json_t **ret_settings)
{
	daos_handle_t coh;
	uint64_t      layout;
	int           rc = daos_errno2der(place_container(src, &coh));

	*ret_settings = json_object();
	if (rc == 0)
		rc = settings_read(coh, *ret_settings, &layout);
	if (rc != 0)
		return daos_cli_error(cli, "read the properties of", cli_get(cli, "src"), rc);
	if (json_dump_file(*ret_settings, path, JSON_INDENT(1)) != 0)
		return daos_cli_errno(cli, "--preserve-props", path, errno);
	return CLI_OK;
}

static int
settings_load(struct cli *cli, const char *path, json_t **ret_settings)
{
	json_error_t error;

	*ret_settings = json_load_file(path, 0, &error);
	if (*ret_settings != NULL)
		return CLI_OK;
	return cli_fail(cli, CLI_FAILED, -DER_INVAL,
			"--preserve-props=%s: %s; specify the file that was written by a copy from a container", path, error.text);
}

/** Removes the properties that belong to the old container's objects or name. A copy of files has its own. */
static void
props_drop_identity(daos_prop_t *props)
{
	uint32_t kept = 0;

	for (uint32_t i = 0; i < props->dpp_nr; i++) {
		struct daos_prop_entry *entry = &props->dpp_entries[i];

		if (entry->dpe_type == DAOS_PROP_CO_LABEL || entry->dpe_type == DAOS_PROP_CO_ROOTS ||
		    entry->dpe_type == DAOS_PROP_CO_ALLOCED_OID)
			prop_entry_fini(entry);
		else
			props->dpp_entries[kept++] = *entry;
	}
	props->dpp_nr = kept;
}

/** Opens the destination. With @settings, a new container gets their properties, and any container the attributes that it lacks. */
static int
destination_open(struct cli *cli, struct place *dst, const json_t *settings)
{
	dfs_attr_t    attr = {0};
	daos_handle_t coh;
	int           rc;

	if (settings != NULL && settings_props(settings, &attr.da_props) != 0)
		return cli_fail(cli, CLI_FAILED, -DER_INVAL,
				"--preserve-props=%s: the file does not contain valid container properties",
				cli_get(cli, "preserve-props"));
	if (attr.da_props != NULL)
		props_drop_identity(attr.da_props);
	rc = place_open(dst, cli_get(cli, "sys-name"), &attr);
	daos_prop_free(attr.da_props);
	if (rc != 0)
		return daos_cli_errno(cli, "destination", cli_get(cli, "dst"), rc);
	if (settings == NULL || dst->sys == NULL)
		return CLI_OK;
	rc = daos_errno2der(place_container(dst, &coh));
	if (rc == 0)
		rc = settings_set_attrs(coh, settings, SETTINGS_MISSING_ATTRS);
	return rc == 0 ? CLI_OK : daos_cli_error(cli, "set the attributes of", cli_get(cli, "dst"), rc);
}

/* ---- the command ---- */

static const char *
explain_errno(int err)
{
	if (err == EINVAL)
		return "the source is inside the destination, or the destination is inside the source";
	if (err == ENOKEY)
		return "it is an encrypted S3 object, and the destination cannot store the extended attributes that have its key. "
		       "Use `daos container backup`, or download the object through S3";
	return strerror(err);
}

int
fs_run_copy(struct cli *cli)
{
	const char  *sys = cli_get(cli, "sys-name"), *props_path = cli_get(cli, "preserve-props");
	struct place src = {0}, dst = {0};
	struct copy  c = {.src = &src, .dst = &dst};
	json_t      *settings = NULL;
	int          err, rc;

	err = dfs_init();
	if (err != 0)
		return daos_cli_error(cli, "start", "the DAOS client", daos_errno2der(err));
	rc = parse(cli, "src", &src);
	if (rc == CLI_OK)
		rc = parse(cli, "dst", &dst);
	if (rc == CLI_OK && (err = place_open(&src, sys, NULL)) != 0)
		rc = daos_cli_errno(cli, "source", cli_get(cli, "src"), err);
	if (rc == CLI_OK && props_path != NULL && src.sys != NULL)
		rc = settings_save(cli, &src, props_path, &settings);
	else if (rc == CLI_OK && props_path != NULL && dst.cont[0] != '\0')
		rc = settings_load(cli, props_path, &settings);
	if (rc == CLI_OK)
		rc = destination_open(cli, &dst, settings);
	if (rc == CLI_OK && (err = copy_run(&c)) != 0)
		rc = cli_fail(cli, CLI_FAILED, daos_errno2der(err), "copy stopped at %s: %s", c.failed, explain_errno(err));
	if (rc == CLI_OK)
		rc = print(cli, &c);
	json_decref(settings);
	place_close(&src);
	place_close(&dst);
	(void)dfs_fini();
	return rc;
}
