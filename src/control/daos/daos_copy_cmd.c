/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** daos filesystem copy. */
#include <errno.h>
#include <string.h>

#include "base/errno_map.h"
#include "control/daos/daos_copy.h"
#include "control/daos/daos_fs_cmd.h"

static int
print(struct cli *cli, const struct copy *c)
{
	const struct copy_stats *n = &c->stats;
	int                      rc;

	if (n->skipped_nr > 0 && !cli_has(cli, "ignore-unsupported"))
		return cli_fail(cli, CLI_FAILED, -DER_NOTSUPPORTED,
				"%llu FIFOs, sockets or devices were not copied, but everything else was; "
				"--ignore-unsupported accepts that",
				(unsigned long long)n->skipped_nr);
	if (n->skipped_nr > 0)
		fprintf(stderr, "Not copied: %llu FIFOs, sockets or devices\n", (unsigned long long)n->skipped_nr);
	if (n->mode_lost_nr > 0 && !cli_has(cli, "ignore-unsupported"))
		return cli_fail(cli, CLI_FAILED, -DER_NOTSUPPORTED,
				"all was copied, but %llu files have other permissions, which the destination "
				"cannot store; --ignore-unsupported accepts that",
				(unsigned long long)n->mode_lost_nr);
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
				   "--%s=%s: %s; wanted a path, or daos://POOL/CONTAINER[/PATH]", opt, cli_get(cli, opt),
				   strerror(err));
}

int
fs_run_copy(struct cli *cli)
{
	const char  *sys = cli_get(cli, "sys-name");
	struct place src = {0}, dst = {0};
	struct copy  c = {.src = &src, .dst = &dst};
	dfs_attr_t   attr = {0};
	int          err, rc;

	if (cli_has(cli, "preserve-props"))
		return cli_fail(cli, CLI_FAILED, -DER_NOTSUPPORTED,
				"--preserve-props is not supported, and nothing was copied; `daos container clone` and "
				"`daos container backup` keep a container's properties");
	err = dfs_init();
	if (err != 0)
		return daos_cli_error(cli, "start", "the DAOS client", daos_errno2der(err));
	rc = parse(cli, "src", &src);
	if (rc == CLI_OK)
		rc = parse(cli, "dst", &dst);
	if (rc == CLI_OK && (err = place_open(&src, sys, NULL)) != 0)
		rc = daos_cli_errno(cli, "source", cli_get(cli, "src"), err);
	if (rc == CLI_OK && (err = place_open(&dst, sys, &attr)) != 0)
		rc = daos_cli_errno(cli, "destination", cli_get(cli, "dst"), err);
	if (rc == CLI_OK && (err = copy_run(&c)) != 0)
		rc = cli_fail(cli, CLI_FAILED, daos_errno2der(err), "copy stopped at %s: %s", c.failed,
			      err == EINVAL ? "the source is in the destination, or the other way round" : strerror(err));
	if (rc == CLI_OK)
		rc = print(cli, &c);
	place_close(&src);
	place_close(&dst);
	(void)dfs_fini();
	return rc;
}
