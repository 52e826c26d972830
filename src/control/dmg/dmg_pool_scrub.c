/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** dmg pool scrub: verify all stored data of a pool now. */
#include <daos_errno.h>
#include <stdlib.h>
#include <time.h>

#include "base/util.h"
#include "cli/cli_text.h"
#include "control/dmg/dmg.h"
#include "platform/platform.h"

#define LOOK_MS   500
#define REPORT_NS (10 * NSEC_PER_SEC)
#define SILENT_NS (120 * NSEC_PER_SEC) /**< by then, the pool has excluded a dead rank if it can */

const struct cli_opt dmg_pool_scrub_opts[] = {
	{"wait", 'w', CLI_FLAG, NULL, "wait until the scrub finishes, and fail if damage remains; Ctrl-C stops only the waiting"},
	{0},
};

static bool
has_ranks(const json_t *state, const char *key)
{
	return json_array_size(json_object_get(state, key)) > 0;
}

static int
fail_for_ranks(struct cli *cli, const json_t *state, const char *key, int der, const char *what)
{
	char *ranks = jranks(json_object_get(state, key));
	int   rc = cli_fail(cli, CLI_FAILED, der, "pool %s: ranks [%s] %s. `dmg status` says what to do", cli_arg(cli, 0),
                          ranks != NULL ? ranks : "", what);

	free(ranks);
	return rc;
}

static void
warn_of_absent_ranks(const char *pool, const json_t *state)
{
	char *ranks = jranks(json_object_get(state, "absent_ranks"));

	fprintf(stderr,
		"WARNING: pool %s: ranks [%s] are out of service, and are not scrubbed. Repeat the command when they are back\n",
		pool, ranks != NULL ? ranks : "");
	free(ranks);
}

/** Replaces *@state until the pass has finished, or until only silent ranks have been left for too long. */
static int
await_pass(struct cli *cli, json_t **state)
{
	uint64_t heard_ns = plat_now_ns(), reported_ns = heard_ns;
	char     size[32];

	for (bool is_last = false; !is_last && !json_is_true(json_object_get(*state, "finished"));) {
		json_t *request = json_pack("{s:s, s:s}", "id", cli_arg(cli, 0), "pass", jstr(*state, "pass")), *next;
		int     rc;

		nanosleep(&(struct timespec){.tv_nsec = LOOK_MS * 1000000L}, NULL);
		is_last = plat_now_ns() - heard_ns > SILENT_NS;
		rc = (is_last ? dmg_ms : dmg_ms_quiet)(cli, "pool/scrub", request, &next);
		if (rc != 0 && is_last)
			return rc;
		if (rc != 0)
			continue;
		json_decref(*state);
		*state = next;
		if (!has_ranks(next, "running_ranks"))
			continue;
		is_last = false;
		heard_ns = plat_now_ns();
		if (cli->json || heard_ns - reported_ns < REPORT_NS)
			continue;
		reported_ns = heard_ns;
		text_bytes(jint(next, "left_bytes"), size, sizeof(size));
		printf("%s: scrubbing, %s of data left\n", cli_arg(cli, 0), size);
		fflush(stdout);
	}
	return CLI_OK;
}

static int
report(struct cli *cli, json_t *state, uint64_t repaired_before)
{
	const char *pool = cli_arg(cli, 0);
	uint64_t    repaired = jint(state, "repaired_blocks");

	if (has_ranks(state, "silent_ranks"))
		return fail_for_ranks(cli, state, "silent_ranks", -DER_UNREACH, "do not respond, and are not scrubbed");
	if (!cli->json && !cli_has(cli, "wait"))
		printf("%s: scrub started. `dmg pool query %s` shows its progress\n", pool, pool);
	else if (!cli->json)
		printf("%s: scrub complete, %llu blocks repaired, %llu damaged\n", pool,
		       (unsigned long long)(repaired - MIN_OF(repaired, repaired_before)),
		       (unsigned long long)jint(state, "damaged_blocks"));
	fflush(stdout);
	if (!cli->json && has_ranks(state, "absent_ranks"))
		warn_of_absent_ranks(pool, state);
	if (cli_has(cli, "wait") && has_ranks(state, "damaged_ranks"))
		return fail_for_ranks(cli, state, "damaged_ranks", -DER_CSUM, "have damage that is not repaired");
	return cli->json ? dmg_json_done(cli, json_incref(state)) : CLI_OK;
}

int
dmg_pool_run_scrub(struct cli *cli)
{
	json_t  *state;
	uint64_t repaired_before;
	int      rc = dmg_ms(cli, "pool/scrub", json_pack("{s:s}", "id", cli_arg(cli, 0)), &state);

	if (rc != CLI_OK)
		return rc;
	repaired_before = jint(state, "repaired_blocks");
	if (cli_has(cli, "wait"))
		rc = await_pass(cli, &state);
	if (rc == CLI_OK)
		rc = report(cli, state, repaired_before);
	json_decref(state);
	return rc;
}
