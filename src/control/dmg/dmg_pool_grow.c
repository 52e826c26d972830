/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** dmg pool grow */
#include <daos_errno.h>
#include <string.h>

#include "base/util.h"
#include "cli/cli_number.h"
#include "cli/cli_text.h"
#include "control/dmg/dmg.h"

const struct cli_opt dmg_pool_grow_opts[] = {
	{"size", 'z', CLI_VALUE, "SIZE", "new total size on all ranks, +SIZE to add, or the percentage of the free space to add"},
	{"meta-size", 0, CLI_VALUE, "SIZE", "new size of the metadata on each rank"},
	{"data-size", 0, CLI_VALUE, "SIZE", "new size of the data on each rank"},
	{0},
};

/** Turns "+100GB" or "50%" into a total size. Returns an exit code. */
static int
resolve_size(struct cli *cli, const char *text, uint64_t *ret_bytes)
{
	uint64_t added = 0;
	double   percent = 0;
	json_t  *room;
	int      rc;

	if (text[0] == '+' && strchr(text, '%') != NULL)
		return cli_fail(cli, CLI_USAGE, -DER_INVAL,
				"--size=%s is ambiguous: write +100GB to add a size, or 50%% to add half of the free space", text);
	rc = text[0] == '+' ? text_parse_size(text + 1, &added) : text_parse_percent(text, &percent);
	if (rc != 0 || (text[0] == '+' && (added < TEXT_POOL_BYTES_MIN || added > INT64_MAX / 2)))
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--size=%s is not a valid size, such as 4TB, +100GB or 50%%", text);
	rc = dmg_ms(cli, "pool/room", json_pack("{s:s}", "id", cli_arg(cli, 0)), &room);
	if (rc != CLI_OK)
		return rc;
	added += (uint64_t)((double)jint(room, "room_bytes") * percent / 100);
	*ret_bytes = jint(room, "total_bytes") + added;
	json_decref(room);
	if (added == 0)
		return cli_fail(cli, CLI_FAILED, -DER_NOSPACE,
				"a rank of pool %s has no free space; add or enlarge disks. To continue an interrupted growth, "
				"give its size in bytes",
				cli_arg(cli, 0));
	fprintf(stderr, "If this command is interrupted, continue with --size=%llu\n", (unsigned long long)*ret_bytes);
	return CLI_OK;
}

/** Returns an exit code. */
static int
put_sizes(struct cli *cli, json_t *req)
{
	static const char *const keys[][2] = {{"size", "total_bytes"}, {"meta-size", "meta_bytes"}, {"data-size", "data_bytes"}};

	if (cli_has(cli, "size") == (cli_has(cli, "meta-size") || cli_has(cli, "data-size")))
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "give either --size, or one or both of --meta-size and --data-size");
	for (size_t i = 0; i < ARRAY_NR(keys); i++) {
		const char *text = cli_get(cli, keys[i][0]);
		uint64_t    bytes = 0;
		int         rc;

		if (text == NULL)
			continue;
		if (cli_has(cli, "size") && strpbrk(text, "+%") != NULL)
			rc = resolve_size(cli, text, &bytes);
		else
			rc = cli_get_size(cli, keys[i][0], 0, &bytes);
		if (rc != CLI_OK)
			return rc;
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
