/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Options: taken, and printed so that they can be given again. */
#include "sim_cli.h"

#include <getopt.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include "sim_disaster.h"

#define ENGINE_NR_MIN  3 /* where a seed chooses: to 7 */
#define ENGINE_NR_SPAN 5
#define ENGINE_NR_YEARS 5 /* the same where some are away for long */
#define JOB_NR_MAX     64

static const char usage[] =
	"daos_sim: a whole cluster in one process, determined by a seed\n\n"
	"  --seed N           run this one (1)\n"
	"  --seeds A..B       run these\n"
	"  --fresh SECONDS    run seeds nobody has seen for that long\n"
	"  --nodes N          engines (3 to 7, by the seed)\n"
	"  --clients N        clients (5)\n"
	"  --targets N        targets of an engine (2)\n"
	"  --helpers N        xstreams of an engine that take work from its targets (by the seed: 0 or 1)\n"
	"  --rf N             engines that may be lost: objects are stored N + 1 times (by the seed: 0 to 2)\n"
	"  --progressive      file systems are upgraded to the progressive layout\n"
	"  --splits           mounts split the directories of their shared file system; needs 8 targets in all\n"
	"  --copied           classes with X are chosen for three times as many targets, as in a copy from a wider pool\n"
	"  --seal             containers have checksums, and bits of values flip in engines and on their way\n"
	"  --ec K             erasure code in place of copies: K data cells, 2 or 4, and N of parity\n"
	"  --cache KIB        memory of a target for metadata; absent pages are guarded (by the seed: 64, or enough)\n"
	"  --hours H          of virtual time, until faults stop; --seconds S as well (300 s)\n"
	"  --faults PROFILE   none, default, network, disk, crash, storm, outage, memory, full, rot, wear, ruin, years,\n"
	"                     members, cable, decay, wreck\n"
	"  --only KIND,...    of the profile's faults only these: "
	"see --list\n"
	"  --work NAME,...    only these workloads\n"
	"  --scale N,...      what systems of N engines cost: messages, time, memory; with --json a line for each step\n"
	"  --io500 N,...      counts the requests and bytes of the IO500 phases on N hosts (10 or more), and prints JSON\n"
	"  --crowd N          N clients (1000 to 100000) overload one target: memory, fairness\n"
	"  --cores            calls a second of one engine, whose --targets have a core each\n"
	"  --handles          evicted handles stop working on 40 engines, whatever the network does to the messages\n"
	"  --limits           max_iops and max_bw of pools and containers hold, and are reached\n"
	"  --clocks           wrong clocks neither move the epochs nor expire or mislead a history, on 1, 3 or 5 hosts\n"
	"  --disasters        hosts die, boot late, lose disks or return with old ones, also beyond what --rf survives;\n"
	"                     takes --hosts, --nodes, --targets, --rf, --ec, and --only with the events of --list\n"
	"  --hosts N          with --disasters: hosts (2 to 7, by the seed); --nodes is then N or twice as many\n"
	"  --transactions     with --disasters: half of the writes change two objects in one transaction\n"
	"  --drains           with --disasters: the administrator drains a host among the events, and takes it back afterwards\n"
	"  --avoid-defects    with --disasters: the administrator takes the ways around the known defects\n"
	"  --count WHAT       what a rebuild costs, and whether that is within its bound: scan, restarts, rolling, crowded or "
	"keys;\n"
	"                     with files, the requests for small files and for a listing\n"
	"  --story NAME       a fixed course of disasters: siblings, revival, stray, dropped, vacant or rollback\n"
	"  --replay 'OPTIONS' what a failure printed: the same again, with the course of events\n"
	"  --trace FILE       every step; --trace-bytes: messages, too\n"
	"  --no-shrink        do not make a failure small\n"
	"  --jobs N           processes at a time (1)\n"
	"  --hashes FILE      a line for each seed, to compare\n"
	"  --json --verbose --list --help\n";

/* ---- options ---- */

static int
names_to_mask(const char *list, const char *(*name_of)(uint32_t i), uint32_t nr, uint32_t *ret_mask)
{
	char buf[256], *save = NULL;

	snprintf(buf, sizeof(buf), "%s", list);
	*ret_mask = 0;
	for (char *word = strtok_r(buf, ",", &save); word != NULL; word = strtok_r(NULL, ",", &save)) {
		uint32_t i = 0;

		while (i < nr && strcmp(name_of(i), word) != 0)
			i++;
		if (i == nr) {
			fprintf(stderr, "daos_sim: '%s' is not known; see --list\n", word);
			return -1;
		}
		*ret_mask |= 1u << i;
	}
	return 0;
}

static const char *
fault_name(uint32_t i)
{
	return sim_fault_names[i];
}

static const char *
work_name(uint32_t i)
{
	return sim_works[i]->name;
}

static const char *
event_name(uint32_t i)
{
	return disaster_event_names[i];
}

static void
list_print(void)
{
	printf("faults:   ");
	for (uint32_t i = 0; i < SIM_F_NR; i++)
		printf(" %s", fault_name(i));
	printf("\ndisasters:");
	for (uint32_t i = 0; i < DISASTER_EVENT_NR; i++)
		printf(" %s", event_name(i));
	printf("\nworkloads:");
	for (uint32_t i = 0; i < SIM_WORK_NR; i++)
		printf(" %s", work_name(i));
	printf("\n");
	sim_bugs_print();
}

enum {
	OPT_SEED = 256,
	OPT_SEEDS,
	OPT_FRESH,
	OPT_NODES,
	OPT_CLIENTS,
	OPT_TARGETS,
	OPT_HOURS,
	OPT_SECONDS,
	OPT_FAULTS,
	OPT_ONLY,
	OPT_WORK,
	OPT_REPLAY,
	OPT_TRACE,
	OPT_TRACE_BYTES,
	OPT_NO_SHRINK,
	OPT_JOBS,
	OPT_HASHES,
	OPT_EC,
	OPT_SEAL,
	OPT_JSON,
	OPT_VERBOSE,
	OPT_LIST,
	OPT_HELP,
	OPT_BUG,
	OPT_FAILURES,
	OPT_SCALE,
	OPT_RF,
	OPT_CROWD,
	OPT_LIMITS,
	OPT_CACHE,
	OPT_HELPERS,
	OPT_CORES,
	OPT_HANDLES,
	OPT_DISASTERS,
	OPT_HOSTS,
	OPT_COUNT,
	OPT_STORY,
	OPT_PROGRESSIVE,
	OPT_IO500,
	OPT_CLOCKS,
	OPT_SPLITS,
	OPT_COPIED,
	OPT_TRANSACTIONS,
	OPT_DRAINS,
	OPT_AVOID_DEFECTS
};

static const struct option long_options[] = {{"ec", 1, NULL, OPT_EC},           {"cache", 1, NULL, OPT_CACHE},
					     {"seal", 0, NULL, OPT_SEAL},       {"progressive", 0, NULL, OPT_PROGRESSIVE},
					     {"copied", 0, NULL, OPT_COPIED},   {"transactions", 0, NULL, OPT_TRANSACTIONS},
					     {"drains", 0, NULL, OPT_DRAINS},   {"avoid-defects", 0, NULL, OPT_AVOID_DEFECTS},
					     {"splits", 0, NULL, OPT_SPLITS},   {"seed", 1, NULL, OPT_SEED},
					     {"seeds", 1, NULL, OPT_SEEDS},     {"fresh", 1, NULL, OPT_FRESH},
					     {"nodes", 1, NULL, OPT_NODES},     {"clients", 1, NULL, OPT_CLIENTS},
					     {"targets", 1, NULL, OPT_TARGETS}, {"hours", 1, NULL, OPT_HOURS},
					     {"seconds", 1, NULL, OPT_SECONDS}, {"faults", 1, NULL, OPT_FAULTS},
					     {"only", 1, NULL, OPT_ONLY},       {"work", 1, NULL, OPT_WORK},
					     {"replay", 1, NULL, OPT_REPLAY},   {"trace", 1, NULL, OPT_TRACE},
					     {"jobs", 1, NULL, OPT_JOBS},       {"trace-bytes", 0, NULL, OPT_TRACE_BYTES},
					     {"json", 0, NULL, OPT_JSON},       {"no-shrink", 0, NULL, OPT_NO_SHRINK},
					     {"hashes", 1, NULL, OPT_HASHES},   {"bug", 1, NULL, OPT_BUG},
					     {"verbose", 0, NULL, OPT_VERBOSE}, {"failures", 1, NULL, OPT_FAILURES},
					     {"list", 0, NULL, OPT_LIST},       {"help", 0, NULL, OPT_HELP},
					     {"scale", 1, NULL, OPT_SCALE},     {"io500", 1, NULL, OPT_IO500},
					     {"rf", 1, NULL, OPT_RF},           {"crowd", 1, NULL, OPT_CROWD},
					     {"handles", 0, NULL, OPT_HANDLES}, {"limits", 0, NULL, OPT_LIMITS},
					     {"clocks", 0, NULL, OPT_CLOCKS},   {"helpers", 1, NULL, OPT_HELPERS},
					     {"cores", 0, NULL, OPT_CORES},     {"disasters", 0, NULL, OPT_DISASTERS},
					     {"hosts", 1, NULL, OPT_HOSTS},     {"count", 1, NULL, OPT_COUNT},
					     {"story", 1, NULL, OPT_STORY},     {NULL, 0, NULL, 0}};

static int
replay_parse(struct cli *cli, const char *line)
{
	static char buf[512];
	static char *words[64];
	char        *save = NULL;
	int          nr = 0;

	snprintf(buf, sizeof(buf), "%s", line);
	words[nr++] = "daos_sim";
	for (char *word = strtok_r(buf, " ", &save); word != NULL && nr < 63; word = strtok_r(NULL, " ", &save))
		words[nr++] = word;
	words[nr] = NULL;
	cli->opts.verbose = true;
	cli->shrink = false;
	optind = 0;
	return cli_parse(cli, nr, words);
}

static int
scale_parse(struct cli *cli, const char *list)
{
	char buf[128], *save = NULL;

	snprintf(buf, sizeof(buf), "%s", list);
	for (char *word = strtok_r(buf, ",", &save); word != NULL; word = strtok_r(NULL, ",", &save)) {
		unsigned long nr = strtoul(word, NULL, 10);

		if (nr == 0 || nr > SIM_ENGINE_MAX || cli->scale_nr == SCALE_NR_MAX)
			return -1;
		cli->scale[cli->scale_nr++] = nr;
	}
	return cli->scale_nr > 0 ? 0 : -1;
}

static int
io500_parse(struct cli *cli, const char *list)
{
	int rc = scale_parse(cli, list);

	for (uint32_t i = 0; i < cli->scale_nr; i++)
		if (cli->scale[i] < 10)
			rc = -1;
	if (rc != 0)
		fprintf(stderr, "daos_sim: --io500 takes numbers of hosts from 10 to %u, not '%s'\n", SIM_ENGINE_MAX, list);
	cli->opts.io500 = cli->opts.json = cli->json = true;
	return rc;
}

static const char *const count_names[] = {
	[SIM_SCENARIO_SCAN] = "scan",       [SIM_SCENARIO_RESTARTS] = "restarts", [SIM_SCENARIO_ROLLING] = "rolling",
	[SIM_SCENARIO_CROWDED] = "crowded", [SIM_SCENARIO_KEYS] = "keys",         [SIM_SCENARIO_FILES] = "files"};

static int
count_parse(struct sim_opts *opts, const char *name)
{
	for (opts->scenario = SIM_SCENARIO_SCAN; opts->scenario < ARRAY_NR(count_names); opts->scenario++)
		if (strcmp(name, count_names[opts->scenario]) == 0)
			return 0;
	fprintf(stderr, "daos_sim: --count takes scan, restarts, rolling, crowded, keys or files, not '%s'\n", name);
	return -1;
}

static const char *const story_names[] = {
	[SIM_SCENARIO_SIBLINGS] = "siblings", [SIM_SCENARIO_REVIVAL] = "revival", [SIM_SCENARIO_STRAY] = "stray",
	[SIM_SCENARIO_DROPPED] = "dropped",   [SIM_SCENARIO_VACANT] = "vacant",   [SIM_SCENARIO_ROLLBACK] = "rollback"};

static int
story_parse(struct sim_opts *opts, const char *name)
{
	for (opts->scenario = SIM_SCENARIO_SIBLINGS; opts->scenario < ARRAY_NR(story_names); opts->scenario++)
		if (strcmp(name, story_names[opts->scenario]) == 0)
			return 0;
	fprintf(stderr, "daos_sim: --story takes siblings, revival, stray, dropped, vacant or rollback, not '%s'\n", name);
	return -1;
}

static int
option_take(struct cli *cli, int opt, const char *arg)
{
	struct sim_opts *o = &cli->opts;

	switch (opt) {
	case OPT_SEED:
		cli->seed_first = cli->seed_last = strtoull(arg, NULL, 0);
		return 0;
	case OPT_SEEDS:
		return sscanf(arg, "%lu..%lu", &cli->seed_first, &cli->seed_last) == 2 ? 0 : -1;
	case OPT_FRESH:
		cli->budget_s = strtoul(arg, NULL, 0);
		cli->seed_first = (uint64_t)time(NULL) * 1000;
		cli->seed_last = UINT64_MAX - 1;
		return 0;
	case OPT_NODES:
		o->engine_nr = strtoul(arg, NULL, 0);
		return o->engine_nr >= 1 && o->engine_nr <= SIM_ENGINE_MAX ? 0 : -1;
	case OPT_CLIENTS:
		o->client_nr = strtoul(arg, NULL, 0);
		return o->client_nr >= 1 && o->client_nr <= SIM_CLIENT_MAX ? 0 : -1;
	case OPT_TARGETS:
		o->tgt_nr = strtoul(arg, NULL, 0);
		return o->tgt_nr >= 1 && o->tgt_nr <= 16 ? 0 : -1;
	case OPT_CACHE:
		o->cache_kib = strtoul(arg, NULL, 0);
		return o->cache_kib > 0 ? 0 : -1;
	case OPT_HELPERS:
		o->helper_nr = strtoul(arg, NULL, 0);
		return o->helper_nr >= 1 && o->helper_nr <= 16 ? 0 : -1;
	case OPT_CORES:
		o->cores = true;
		return 0;
	case OPT_RF:
		o->redun_fac = strtoul(arg, NULL, 0);
		return o->redun_fac <= SIM_RF_MAX ? 0 : -1;
	case OPT_EC:
		o->ec_data_nr = strtoul(arg, NULL, 0);
		return o->ec_data_nr == 2 || o->ec_data_nr == 4 ? 0 : -1;
	case OPT_HOURS:
		o->run_ns = strtod(arg, NULL) * 3600 * SIM_SEC;
		return 0;
	case OPT_SECONDS:
		o->run_ns = strtod(arg, NULL) * SIM_SEC;
		return 0;
	case OPT_FAULTS:
		o->faults = arg;
		return sim_profile_exists(arg) ? 0 : -1;
	case OPT_ONLY:
		cli->only = arg;
		return 0;
	case OPT_DISASTERS:
		o->scenario = SIM_SCENARIO_DISASTERS;
		return 0;
	case OPT_HOSTS:
		o->host_nr = strtoul(arg, NULL, 0);
		return o->host_nr >= 2 && o->host_nr <= DISASTER_HOST_MAX ? 0 : -1;
	case OPT_COUNT:
		return count_parse(o, arg);
	case OPT_STORY:
		return story_parse(o, arg);
	case OPT_WORK:
		return names_to_mask(arg, work_name, SIM_WORK_NR, &o->work_mask);
	case OPT_BUG:
		o->bug = strtoul(arg, NULL, 0);
		return sim_bug_exists(o->bug) ? 0 : -1;
	case OPT_SCALE:
		return scale_parse(cli, arg);
	case OPT_IO500:
		return io500_parse(cli, arg);
	case OPT_CROWD:
		o->crowd_nr = strtoul(arg, NULL, 0);
		return o->crowd_nr >= 1000 && o->crowd_nr <= 100000 ? 0 : -1;
	case OPT_CLOCKS:
		o->clocks = true;
		return 0;
	case OPT_HANDLES:
		o->handles = true;
		return 0;
	case OPT_LIMITS:
		o->limits = true;
		return 0;
	case OPT_REPLAY:
		return replay_parse(cli, arg);
	case OPT_TRACE:
		cli->trace_path = arg;
		return 0;
	case OPT_COPIED:
		o->copied = true;
		return 0;
	case OPT_TRANSACTIONS:
		o->transactions = true;
		return 0;
	case OPT_DRAINS:
		o->drains = true;
		return 0;
	case OPT_AVOID_DEFECTS:
		o->avoids_defects = true;
		return 0;
	case OPT_SPLITS:
		o->splits = o->progressive = true;
		return 0;
	case OPT_PROGRESSIVE:
		o->progressive = true;
		return 0;
	case OPT_SEAL:
		o->seal = true;
		return 0;
	case OPT_TRACE_BYTES:
		o->trace_bytes = true;
		return 0;
	case OPT_NO_SHRINK:
		cli->shrink = false;
		return 0;
	case OPT_JOBS:
		cli->job_nr = strtoul(arg, NULL, 0);
		return cli->job_nr >= 1 && cli->job_nr <= JOB_NR_MAX ? 0 : -1;
	case OPT_FAILURES:
		cli->fail_max = strtoul(arg, NULL, 0);
		return 0;
	case OPT_HASHES:
		cli->hash_path = arg;
		return 0;
	case OPT_JSON:
		cli->json = o->json = true;
		return 0;
	case OPT_VERBOSE:
		o->verbose = true;
		return 0;
	case OPT_LIST:
		list_print();
		exit(0);
	case OPT_HELP:
		fputs(usage, stdout);
		exit(0);
	default:
		return -1;
	}
}

/** Returns whether @option has a meaning in a run of @scenario. */
static bool
option_applies(int option, enum sim_scenario scenario)
{
	switch (option) {
	case OPT_HOSTS:
	case OPT_TRANSACTIONS:
	case OPT_DRAINS:
	case OPT_AVOID_DEFECTS:
		return scenario == SIM_SCENARIO_DISASTERS;
	case OPT_NODES:
	case OPT_TARGETS:
	case OPT_RF:
	case OPT_EC:
	case OPT_ONLY:
		return scenario == SIM_SCENARIO_DISASTERS || scenario == SIM_SCENARIO_NONE;
	case OPT_CLIENTS:
	case OPT_HOURS:
	case OPT_SECONDS:
	case OPT_FAULTS:
	case OPT_WORK:
	case OPT_PROGRESSIVE:
	case OPT_SPLITS:
	case OPT_SEAL:
	case OPT_CACHE:
	case OPT_SCALE:
	case OPT_IO500:
	case OPT_CROWD:
	case OPT_LIMITS:
	case OPT_CORES:
	case OPT_CLOCKS:
	case OPT_HANDLES:
		return scenario == SIM_SCENARIO_NONE;
	default:
		return true;
	}
}

/** Checks the options against each other. @given has a bit for each option, counted from OPT_SEED. */
static int
options_finish(struct cli *cli, uint64_t given)
{
	struct sim_opts *o = &cli->opts;
	const char      *conflict = o->scenario == SIM_SCENARIO_DISASTERS ? disaster_opts_conflict(o) : NULL;

	for (const struct option *option = long_options; option->name != NULL; option++) {
		if ((given >> (option->val - OPT_SEED) & 1) == 0 || option_applies(option->val, o->scenario))
			continue;
		fprintf(stderr, "daos_sim: --%s has no meaning in this kind of run; see --help\n", option->name);
		return -1;
	}
	if (conflict != NULL) {
		fprintf(stderr, "daos_sim: %s\n", conflict);
		return -1;
	}
	if (o->scenario != SIM_SCENARIO_NONE)
		cli->shrink = false;
	if (cli->only != NULL && o->scenario == SIM_SCENARIO_DISASTERS)
		return names_to_mask(cli->only, event_name, DISASTER_EVENT_NR, &o->event_mask);
	return cli->only == NULL ? 0 : names_to_mask(cli->only, fault_name, SIM_F_NR, &o->fault_mask);
}

int
cli_parse(struct cli *cli, int argc, char **argv)
{
	uint64_t given = 0;
	int      opt;

	while ((opt = getopt_long(argc, argv, "", long_options, NULL)) != -1) {
		if (option_take(cli, opt, optarg) != 0) {
			fprintf(stderr, "daos_sim: see --help\n");
			return -1;
		}
		if (opt == OPT_REPLAY)
			return 0; /* it parsed all there is */
		given |= 1ull << (opt - OPT_SEED);
	}
	return options_finish(cli, given);
}

/* ---- printing ---- */

void
opts_by_seed(struct sim_opts *opts)
{
	bool years = sim_profile_is_years(opts->faults);

	if (opts->scenario == SIM_SCENARIO_DISASTERS)
		disaster_opts_by_seed(opts);
	else if (opts->scenario >= SIM_SCENARIO_SIBLINGS)
		stories_opts_set(opts);
	else if (opts->scenario != SIM_SCENARIO_NONE)
		counts_opts_set(opts);
	if (opts->scenario != SIM_SCENARIO_NONE)
		return;
	if (opts->cache_kib == 0 && !opts->scale && (opts->seed * 0xd6e8feb86659fd93ULL >> 39) % 4 == 0)
		opts->cache_kib = 64;
	if (opts->helper_nr == 0 && !opts->scale && (opts->seed * 0xd6e8feb86659fd93ULL >> 39) % 8 < 2)
		opts->helper_nr = 1;
	if ((opts->work_mask & SIM_WORK_MOUNTS) && (opts->seed * 0xe7037ed1a0b428dbULL >> 43) % 2 == 0)
		opts->progressive = true;
	if (opts->ec_data_nr != 0) { /* as few engines as a group needs, or up to two more */
		if (opts->redun_fac == SIM_RF_BY_SEED || opts->redun_fac == 0)
			opts->redun_fac = 1 + (opts->seed * 0xc3a5c85c97cb3127ULL >> 35) % SIM_RF_MAX;
		if (opts->engine_nr == 0)
			opts->engine_nr =
				opts->ec_data_nr + opts->redun_fac + years + (opts->seed * 0x9e3779b97f4a7c15ULL >> 33) % 3;
		opts->engine_nr = MAX_OF(opts->engine_nr, opts->ec_data_nr + opts->redun_fac);
	}
	if (opts->engine_nr == 0)
		opts->engine_nr =
			(years ? ENGINE_NR_YEARS : ENGINE_NR_MIN) + (opts->seed * 0x9e3779b97f4a7c15ULL >> 33) % ENGINE_NR_SPAN;
	if (opts->redun_fac != SIM_RF_BY_SEED)
		return;
	opts->redun_fac = (opts->seed * 0xc3a5c85c97cb3127ULL >> 35) % (SIM_RF_MAX + 1);
	opts->redun_fac = MIN_OF(years ? MAX_OF(opts->redun_fac, 1u) : opts->redun_fac, opts->engine_nr - 1);
}

static void
mask_print(FILE *out, const char *option, uint32_t mask, uint32_t nr, const char *(*name_of)(uint32_t i))
{
	const char *sep = " ";

	fprintf(out, " %s", option);
	for (uint32_t i = 0; i < nr; i++) {
		if ((mask & 1u << i) == 0)
			continue;
		fprintf(out, "%s%s", sep, name_of(i));
		sep = ",";
	}
}

/** Prints only the options that were given, because the seed's choices depend on which ones were. */
static void
scenario_opts_print(FILE *out, const struct sim_opts *o)
{
	fprintf(out, "--seed %lu", (unsigned long)o->seed);
	if (o->scenario == SIM_SCENARIO_DISASTERS)
		fprintf(out, " --disasters --targets %u", o->tgt_nr);
	else if (o->scenario >= SIM_SCENARIO_SIBLINGS)
		fprintf(out, " --story %s", story_names[o->scenario]);
	else
		fprintf(out, " --count %s", count_names[o->scenario]);
	if (o->transactions)
		fprintf(out, " --transactions");
	if (o->drains)
		fprintf(out, " --drains");
	if (o->avoids_defects)
		fprintf(out, " --avoid-defects");
	if (o->host_nr != 0)
		fprintf(out, " --hosts %u", o->host_nr);
	if (o->engine_nr != 0)
		fprintf(out, " --nodes %u", o->engine_nr);
	if (o->redun_fac != SIM_RF_BY_SEED)
		fprintf(out, " --rf %u", o->redun_fac);
	if (o->ec_data_nr != 0)
		fprintf(out, " --ec %u", o->ec_data_nr);
	if (o->helper_nr != 0)
		fprintf(out, " --helpers %u", o->helper_nr);
	if (o->event_mask != 0)
		mask_print(out, "--only", o->event_mask, DISASTER_EVENT_NR, event_name);
	if (o->bug != 0)
		fprintf(out, " --bug %u", o->bug);
}

void
cli_opts_print(FILE *out, const struct sim_opts *o)
{
	struct sim_opts all = *o;

	if (o->scenario != SIM_SCENARIO_NONE) {
		scenario_opts_print(out, o);
		return;
	}
	opts_by_seed(&all);
	fprintf(out, "--seed %lu --nodes %u --clients %u --targets %u --rf %u --seconds %.3f", (unsigned long)o->seed,
		all.engine_nr, o->client_nr, o->tgt_nr, all.redun_fac, o->run_ns / 1e9);
	if (o->progressive)
		fprintf(out, o->splits ? " --splits" : " --progressive");
	if (o->copied)
		fprintf(out, " --copied");
	if (o->seal)
		fprintf(out, " --seal");
	if ((o->fault_mask & ((1u << SIM_F_NR) - 1)) == 0) {
		fprintf(out, " --faults none");
	} else {
		fprintf(out, " --faults %s", o->faults);
		if ((o->fault_mask & ((1u << SIM_F_NR) - 1)) != (1u << SIM_F_NR) - 1)
			mask_print(out, "--only", o->fault_mask, SIM_F_NR, fault_name);
	}
	if (o->work_mask != SIM_WORK_DEFAULT)
		mask_print(out, "--work", o->work_mask, SIM_WORK_NR, work_name);
	if (o->ec_data_nr != 0)
		fprintf(out, " --ec %u", o->ec_data_nr);
	if (o->cache_kib != 0)
		fprintf(out, " --cache %u", o->cache_kib);
	if (o->helper_nr != 0)
		fprintf(out, " --helpers %u", o->helper_nr);
	if (o->bug != 0)
		fprintf(out, " --bug %u", o->bug);
}
