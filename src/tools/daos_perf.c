/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** daos_perf: the program and its options. Manual: docs/man/daos_perf.1. */
#include <getopt.h>
#include <stdckdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>
#include "base/version.h"
#include "platform/platform.h"
#include "tools/daos_perf.h"
#include "tools/tool_args.h"

#define COUNT_MAX      (1u << 30)
#define STRIDE_MAX     (1u << 30)
#define POOL_BYTES_MIN (16ull << 20)
#define POOL_BYTES_MAX (UINT64_MAX / 4)

static const struct option long_opts[] = {
	{"type", required_argument, NULL, 'T'},
	{"credits", required_argument, NULL, 'C'},
	{"class", required_argument, NULL, 'c'},
	{"dmg_conf", required_argument, NULL, 'g'},
	{"pool_scm", required_argument, NULL, 'P'},
	{"pool_nvme", required_argument, NULL, 'N'},
	{"obj", required_argument, NULL, 'o'},
	{"dkey", required_argument, NULL, 'd'},
	{"akey", required_argument, NULL, 'a'},
	{"num", required_argument, NULL, 'n'},
	{"stride", required_argument, NULL, 's'},
	{"size", required_argument, NULL, 's'},
	{"array", optional_argument, NULL, 'A'},
	{"run", required_argument, NULL, 'R'},
	{"wait", no_argument, NULL, 'w'},
	{"seed", required_argument, NULL, 'G'},
	{"pool", required_argument, NULL, 'u'},
	{"cont", required_argument, NULL, 'X'},
	{"help", no_argument, NULL, 'h'},
	{0},
};

static const char usage[] =
	"Usage: daos_perf [options] -R COMMANDS: measure and verify updates and fetches of objects\n"
	"  -R, --run=COMMANDS    U update, F fetch, V verify, P punch, O list objects. Parameters follow semicolons:\n"
	"                        p print results, i=N iterations, k new dkeys in each iteration, o=N offset, s=N size,\n"
	"                        d punch dkeys, v verbose\n"
	"  -o, --obj=N           number of objects (1)\n"
	"  -d, --dkey=N          dkeys per object (256)\n"
	"  -a, --akey=N          akeys per dkey (16)\n"
	"  -n, --num=N           values or extents per akey (16)\n"
	"  -s, --size=BYTES      size of a value, or stride between extents (64)\n"
	"  -A, --array[=R]       use array extents instead of single values; R selects random order\n"
	"  -C, --credits=N       operations in flight, 1 to 64; 0 uses blocking calls (0)\n"
	"  -c, --class=CLASS     TINY, LARGE, R2S, R3S, R4S, EC2P1, EC2P2, EC4P2, EC8P2, or an object class name (LARGE)\n"
	"  -T, --type=daos       measure client, network and storage together; this is the only type\n"
	"  -u, --pool=POOL       label or UUID of the pool (a temporary pool)\n"
	"  -X, --cont=CONT       label or UUID of the container (a temporary container)\n"
	"  -P, --pool_scm=SIZE   metadata size per rank of a temporary pool (512M)\n"
	"  -N, --pool_nvme=SIZE  data size per rank of a temporary pool (2G)\n"
	"  -g, --dmg_conf=FILE   configuration of dmg, which creates the temporary pool\n"
	"  -G, --seed=N          seed for object IDs, values and random order (the current time)\n"
	"  -w, --wait            wait for Enter before the first command\n"
	"Defaults are in parentheses. Numbers accept the suffixes k, m, g (powers of 1000) and K, M, G (powers of 1024).\n"
	"Example: daos_perf -C 16 -A -R 'U;p F;i=5;p V'\n";

static struct daos_perf_opts opts = {
	.cont = {.scm_bytes = 512ull << 20, .nvme_bytes = 2ull << 30},
	.class_name = "LARGE",
	.obj_nr = 1,
	.dkey_nr = 256,
	.akey_nr = 16,
	.recx_nr = 16,
	.stride_bytes = 64,
};

static daos_oclass_id_t
class_of(const char *name)
{
	static const char *const names[][2] = {
		{"TINY", "S1"},
		{"LARGE", "SX"},
		{"R2S", "RP_2G1"},
		{"R3S", "RP_3G1"},
		{"R4S", "RP_4G1"},
		{"EC2P1", "EC_2P1G1"},
		{"EC2P2", "EC_2P2G1"},
		{"EC2P", "EC_2P2G1"},
		{"EC4P2", "EC_4P2G1"},
		{"EC8P2", "EC_8P2G1"},
	};
	const char *full = name;
	int         id;

	for (size_t i = 0; i < ARRAY_NR(names); i++) {
		if (strcasecmp(names[i][0], name) == 0)
			full = names[i][1];
	}
	id = daos_oclass_name2id(full);
	if (id == OC_UNKNOWN)
		tool_misused("-c %s: no such object class", name);
	return id;
}

static void
check_type(const char *type)
{
	if (strcasecmp(type, "vos") == 0)
		tool_misused("-T vos: use vos_perf to measure the store of one target");
	if (strcasecmp(type, "echo") == 0)
		tool_misused("-T echo: use self_test to measure the network");
	if (strcasecmp(type, "daos") != 0)
		tool_misused("-T %s: daos is expected", type);
}

/** Options that are numbers. */
static const struct {
	char      letter;
	uint64_t *value;
	uint64_t  min, max;
} numbers[] = {
	{'C', &opts.credit_nr, 0, PERF_CREDITS_MAX},
	{'P', &opts.cont.scm_bytes, POOL_BYTES_MIN, POOL_BYTES_MAX},
	{'N', &opts.cont.nvme_bytes, POOL_BYTES_MIN, POOL_BYTES_MAX},
	{'o', &opts.obj_nr, 1, COUNT_MAX},
	{'d', &opts.dkey_nr, 1, COUNT_MAX},
	{'a', &opts.akey_nr, 1, COUNT_MAX},
	{'n', &opts.recx_nr, 1, COUNT_MAX},
	{'s', &opts.stride_bytes, 1, STRIDE_MAX},
	{'G', &opts.seed, 0, UINT32_MAX},
};

static bool
set_number(int c)
{
	char name[] = {'-', (char)c, '\0'};

	for (size_t i = 0; i < ARRAY_NR(numbers); i++) {
		if (numbers[i].letter == c) {
			*numbers[i].value = tool_option_number(name, optarg, numbers[i].min, numbers[i].max);
			return true;
		}
	}
	return false;
}

static void
set_option(int c)
{
	switch (c) {
	case 'T':
		check_type(optarg);
		break;
	case 'c':
		opts.class_name = optarg;
		break;
	case 'g':
		opts.cont.dmg_conf = optarg;
		break;
	case 'A':
		opts.array = true;
		if (optarg != NULL && strcasecmp(optarg, "R") != 0)
			tool_misused("-A%s: R or nothing is expected", optarg);
		opts.random = optarg != NULL;
		break;
	case 'R':
		opts.commands = optarg;
		break;
	case 'w':
		opts.pause = true;
		break;
	case 'u':
		opts.cont.pool = optarg;
		break;
	case 'X':
		opts.cont.cont = optarg;
		break;
	case 'h':
		fputs(usage, stdout);
		exit(0);
	default:
		if (!set_number(c))
			tool_misused("nothing was done");
	}
}

static void
check_options(void)
{
	uint64_t nr;

	if (opts.commands == NULL)
		tool_misused("specify the commands, such as -R 'U;p F;p V'");
	if (opts.cont.cont != NULL && opts.cont.pool == NULL)
		tool_misused("-X %s: its pool is missing; specify it with -u", opts.cont.cont);
	if (ckd_mul(&nr, opts.obj_nr * opts.dkey_nr, opts.akey_nr) || ckd_mul(&nr, nr, opts.recx_nr))
		tool_misused("-o, -d, -a, -n: their product is too large");
	opts.class_id = class_of(opts.class_name);
	if (!perf_commands_ok(&opts))
		exit(2);
}

static void
print_options(void)
{
	printf("Test :\n\tDAOS %s (full stack)\n", opts.class_name);
	printf("Pool :\n\t%s\n", opts.cont.pool_name);
	printf("Parameters :\n");
	if (opts.cont.pool_made)
		printf("\tpool size     : SCM: %lu MB, NVMe: %lu MB\n", opts.cont.scm_bytes >> 20, opts.cont.nvme_bytes >> 20);
	printf("\tcredits       : %lu (sync I/O for 0)\n", opts.credit_nr);
	printf("\tobj_per_cont  : %lu\n", opts.obj_nr);
	printf("\tdkey_per_obj  : %lu\n", opts.dkey_nr);
	printf("\takey_per_dkey : %lu\n", opts.akey_nr);
	printf("\trecx_per_akey : %lu\n", opts.recx_nr);
	printf("\tvalue type    : %s\n", opts.array ? "array" : "single");
	printf("\tstride size   : %lu\n", opts.stride_bytes);
	printf("\tseed          : %lu\n", opts.seed);
}

static void
wait_for_enter(void)
{
	int c;

	printf("Process %d waits for Enter: ", getpid());
	fflush(stdout);
	do {
		c = getchar();
	} while (c != '\n' && c != EOF);
}

int
main(int argc, char **argv)
{
	struct perf_io *io = NULL;
	int             c, rc, close_rc;

	if (d_version_shown("daos_perf", argc, argv))
		return 0;
	opts.seed = (uint32_t)(plat_realtime_ns() / 1000);
	while ((c = getopt_long(argc, argv, "T:C:c:g:P:N:o:d:a:n:s:A::R:wG:u:X:h", long_opts, NULL)) != -1)
		set_option(c);
	if (optind < argc)
		tool_misused("'%s' is not an option; the commands of -R are one argument, in quotes", argv[optind]);
	check_options();
	rc = tool_cont_open(&opts.cont);
	if (rc == 0) {
		print_options();
		rc = perf_io_open(&opts, &io);
	}
	if (rc == 0 && opts.pause)
		wait_for_enter();
	if (rc == 0)
		rc = perf_commands_run(&opts, io);
	if (io != NULL)
		perf_io_close(io);
	close_rc = tool_cont_close(&opts.cont);
	return rc != 0 || close_rc != 0;
}
