/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The least that a replicated update takes: a client tells a leader, which tells the other members; each writes to its file and
 * flushes, and the answers go back. Messages are counters in shared memory, and nothing is computed or kept.
 *
 *     least_bench poll|sleep BYTES KEPT NUMBER FILE...      a member for each file, which raw_bench has written before
 *
 * Each update writes BYTES to blocks that were written before, as those of a log are. KEPT bytes of it get a place of their own,
 * reserved and never written, in the cheapest way: those of LOAD_NR updates in one write. Prints {"update": 1/s}.
 * Who polls offers its core to others between two looks.
 */
#include <errno.h>
#include <fcntl.h>
#include <linux/futex.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>
#include "bench_util.h"

#define MEMBER_NR_MAX 6
#define BLOCK_BYTES   4096
#define LOAD_NR       1000

struct counter {
	alignas(64) _Atomic uint32_t nr;
};

struct member {
	struct counter ready, asked, answered;
};

static bool     polls;
static size_t   write_bytes, kept_bytes;
static uint32_t update_nr;

static void
tell(struct counter *counter, uint32_t nr)
{
	counter->nr = nr;
	if (!polls)
		(void)syscall(SYS_futex, &counter->nr, FUTEX_WAKE, 1, NULL, NULL, 0);
}

static void
await(struct counter *counter, uint32_t nr)
{
	while (counter->nr != nr) {
		if (polls)
			(void)sched_yield();
		else
			(void)syscall(SYS_futex, &counter->nr, FUTEX_WAIT, nr - 1, NULL, NULL, 0);
	}
}

/** It leads the @led_nr members behind it. */
static void
serve(struct member *self, int led_nr, const char *path)
{
	int         fd = open(path, O_WRONLY | O_DIRECT | O_CLOEXEC);
	size_t      load_bytes = LOAD_NR * kept_bytes;
	char       *buf = aligned_alloc(BLOCK_BYTES, write_bytes + load_bytes);
	struct stat st;

	BENCH_CHECK(buf != NULL && fd >= 0 && fstat(fd, &st) == 0 && (size_t)st.st_size > update_nr * write_bytes);
	memset(buf, 7, write_bytes + load_bytes);
	BENCH_CHECK(kept_bytes == 0 || (fallocate(fd, 0, st.st_size, (off_t)(update_nr * kept_bytes)) == 0 && fsync(fd) == 0));
	tell(&self->ready, 1);
	for (uint32_t nr = 1; nr <= update_nr; nr++) {
		await(&self->asked, nr);
		for (int i = 1; i <= led_nr; i++)
			tell(&self[i].asked, nr);
		if (kept_bytes > 0 && nr % LOAD_NR == 0) {
			off_t place = st.st_size + (off_t)((nr - LOAD_NR) * kept_bytes);

			BENCH_CHECK(pwrite(fd, buf, load_bytes, place) == (ssize_t)load_bytes);
		}
		BENCH_CHECK(pwrite(fd, buf, write_bytes, (off_t)(nr * write_bytes)) == (ssize_t)write_bytes && fdatasync(fd) == 0);
		for (int i = 1; i <= led_nr; i++)
			await(&self[i].answered, nr);
		tell(&self->answered, nr);
	}
	await(&self->asked, update_nr + 1);
	BENCH_CHECK(ftruncate(fd, st.st_size) == 0 && fsync(fd) == 0);
	free(buf);
}

/** Else all others would wait for ever for one that has failed. */
static void
member_ended(int sig, siginfo_t *info, void *context)
{
	if (info->si_status != 0)
		_exit(1);
}

int
main(int argc, char **argv)
{
	int            member_nr = argc - 5;
	struct member *members;
	uint64_t       begin_ns;

	if (member_nr < 1 || member_nr > MEMBER_NR_MAX) {
		fprintf(stderr, "usage: least_bench poll|sleep BYTES KEPT NUMBER FILE...\n");
		return 2;
	}
	polls = strcmp(argv[1], "poll") == 0;
	write_bytes = strtoull(argv[2], NULL, 0);
	kept_bytes = strtoull(argv[3], NULL, 0);
	update_nr = (uint32_t)strtoul(argv[4], NULL, 0);
	members = mmap(NULL, member_nr * sizeof(*members), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	BENCH_CHECK(members != MAP_FAILED);
	BENCH_CHECK(sigaction(SIGCHLD, &(struct sigaction){.sa_sigaction = member_ended, .sa_flags = SA_SIGINFO | SA_NOCLDSTOP},
			      NULL) == 0);
	for (int i = 0; i < member_nr; i++) {
		pid_t pid = fork();

		BENCH_CHECK(pid >= 0);
		if (pid == 0) {
			BENCH_CHECK(prctl(PR_SET_PDEATHSIG, SIGKILL) == 0);
			serve(&members[i], i == 0 ? member_nr - 1 : 0, argv[5 + i]);
			return 0;
		}
	}
	for (int i = 0; i < member_nr; i++)
		await(&members[i].ready, 1);
	begin_ns = bench_now_ns();
	for (uint32_t nr = 1; nr <= update_nr; nr++) {
		tell(&members[0].asked, nr);
		await(&members[0].answered, nr);
	}
	printf("{\"update\": %.1f}\n", update_nr * 1e9 / (double)(bench_now_ns() - begin_ns));
	for (int i = 0; i < member_nr; i++)
		tell(&members[i].asked, update_nr + 1);
	while (wait(NULL) > 0 || errno == EINTR)
		;
	return 0;
}
