/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** dmg pool grow */
#include <daos_errno.h>

#include "base/util.h"
#include "cli/cli_text.h"
#include "control/dmg/dmg.h"

const struct cli_opt dmg_pool_grow_opts[] = {
	{"size", 'z', CLI_VALUE, "SIZE", "new total size on all ranks; metadata keeps its share"},
	{"meta-size", 0, CLI_VALUE, "SIZE", "new size of the metadata on each rank"},
	{"data-size", 0, CLI_VALUE, "SIZE", "new size of the data on each rank"},
	{0},
};

/** Returns an exit code. */
static int
put_sizes(struct cli *cli, json_t *req)
{
	static const char *const keys[][2] = {{"size", "total_bytes"}, {"meta-size", "meta_bytes"}, {"data-size", "data_bytes"}};

	if (cli_has(cli, "size") == (cli_has(cli, "meta-size") || cli_has(cli, "data-size")))
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "give either --size, or one or both of --meta-size and --data-size");
	for (size_t i = 0; i < ARRAY_NR(keys); i++) {
		const char *text = cli_get(cli, keys[i][0]);
		uint64_t    bytes;

		if (text == NULL)
			continue;
		if (text_parse_size(text, &bytes) != 0 || bytes > INT64_MAX)
			return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--%s=%s is not a valid size, such as 4TB or 512MiB",
					keys[i][0], text);
		json_object_set_new(req, keys[i][1], json_integer((json_int_t)bytes));
	}
	return CLI_OK;
}

int
dmg_pool_run_grow(struct cli *cli)
{
	json_t *req = json_pack("{s:s}", "id", cli_arg(cli, 0)), *resp = NULL;
	char    meta[32], data[32];
	int     rc = put_sizes(cli, req);

	if (rc == CLI_OK)
		rc = dmg_ms(cli, "pool/grow", json_incref(req), &resp);
	if (rc == CLI_OK)
		rc = dmg_await_steps(cli, "pool/grow", json_incref(req), &resp);
	json_decref(req);
	if (rc != CLI_OK || (rc = dmg_json_done(cli, resp)) >= 0)
		return rc;
	printf("Pool %s has %s of metadata and %s of data on each rank\n", cli_arg(cli, 0),
	       text_bytes(jint(resp, "meta_bytes"), meta, sizeof(meta)), text_bytes(jint(resp, "data_bytes"), data, sizeof(data)));
	json_decref(resp);
	return CLI_OK;
}
