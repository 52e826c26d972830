/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Unit tests by the names that scripts know: vos_tests, eq_test, daos_test. This program runs what its name stands for. A single
 * test program takes its place, so that a debugger started with one is in the other.
 */
#include <errno.h>
#include <glob.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

static const struct entry {
	const char *name, *option, *what;
	const char *programs[4]; /**< patterns below UNIT_TESTS_DIR */
	const char *filter;      /**< of tests in them */
} entries[] = {
	{"vos_tests", NULL, "the versioned object store", {"vos/test_vos_*"}, NULL},
	{"vos_tests", "-p", "its pools alone", {"vos/test_vos_ops"}, "*pool*"},
	{"eq_test", NULL, "events and their queues", {"dc/dc_event_test"}, NULL},
	{"daos_test",
	 NULL,
	 "what libdaos does",
	 {"client/client_*_test", "pool/*_test", "container/*_test", "object/*_test"},
	 NULL},
};
#define ENTRY_NR (sizeof(entries) / sizeof(entries[0]))

static int
usage(const char *name, bool wanted)
{
	FILE *out = wanted ? stdout : stderr;

	for (size_t i = 0; i < ENTRY_NR; i++)
		if (strcmp(entries[i].name, name) == 0)
			fprintf(out, "%s %-3s tests %s\n", name, entries[i].option != NULL ? entries[i].option : "",
				entries[i].what);
	return wanted ? 0 : 2;
}

static int
run_one(const char *program, const char *filter)
{
	execl(program, program, filter, (char *)NULL);
	fprintf(stderr, "%s: %s\n", program, strerror(errno));
	return 127;
}

static bool
passes(const char *program, const char *filter)
{
	pid_t pid;
	int   status = -1;

	fflush(stdout);
	pid = fork();
	if (pid == 0)
		_exit(run_one(program, filter));
	return pid > 0 && waitpid(pid, &status, 0) == pid && status == 0;
}

static int
run(const struct entry *e)
{
	char   pattern[4096];
	glob_t found = {0};
	int    failed_nr = 0, nr = 0;

	for (size_t i = 0; i < sizeof(e->programs) / sizeof(e->programs[0]) && e->programs[i] != NULL; i++) {
		snprintf(pattern, sizeof(pattern), "%s/%s", UNIT_TESTS_DIR, e->programs[i]);
		(void)glob(pattern, i == 0 ? 0 : GLOB_APPEND, NULL, &found);
	}
	if (found.gl_pathc == 1)
		return run_one(found.gl_pathv[0], e->filter);
	for (size_t i = 0; i < found.gl_pathc; i++) {
		const char *program = found.gl_pathv[i];

		if (program[strlen(program) - 2] == '.') /* a directory of the compiler's */
			continue;
		nr++;
		if (!passes(program, e->filter)) {
			failed_nr++;
			fprintf(stderr, "FAILED: %s\n", program);
		}
	}
	globfree(&found);
	if (nr == 0)
		fprintf(stderr, "%s: no tests in %s; build them with `make build`\n", e->name, UNIT_TESTS_DIR);
	printf("%d test programs, %d failed\n", nr, failed_nr);
	return nr == 0 || failed_nr > 0;
}

int
main(int argc, char **argv)
{
	const char *slash = strrchr(argv[0], '/'), *name = slash == NULL ? argv[0] : slash + 1;
	const char *option = argc > 1 ? argv[1] : NULL;

	for (size_t i = 0; i < ENTRY_NR && argc <= 2; i++) {
		const struct entry *e = &entries[i];

		if (strcmp(e->name, name) == 0 &&
		    (option == NULL ? e->option == NULL : e->option != NULL && strcmp(e->option, option) == 0))
			return run(e);
	}
	return usage(name, option != NULL && strcmp(option, "--help") == 0);
}
