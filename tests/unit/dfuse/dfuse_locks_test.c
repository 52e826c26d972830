/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** File locks: their rules against an array of bytes, and two mounts of one container. Processes: tests/system/test_posix.py */
#include <fcntl.h>
#include <stdio.h>
#include <sys/file.h>
#include <unistd.h>
#include "mount_util.h"
#include "container/cont_lockset.h"

static struct mount one, two;

static int
start(void **state)
{
	const struct dfuse_args args = {.caching = true, .write_behind = true, .lock_sec = 1000, .thread_nr = 2};

	mount_cluster_start();
	mount_start_with(&one, "pool", "cont", &args);
	mount_start_with(&two, "pool", "cont", &args);
	return 0;
}

static int
stop(void **state)
{
	mount_stop(&one);
	mount_stop(&two);
	mount_cluster_stop();
	return 0;
}

#define OWNER_NR 3
#define BYTE_NR  12

static void
rules_byte_by_byte(void **state)
{
	uint8_t            model[OWNER_NR][BYTE_NR] = {0};
	struct cont_lockset set = {0}, next;

	srand(1);
	for (int step = 0; step < 20000; step++) {
		struct cont_lock want = {.owner = rand() % OWNER_NR, .first = rand() % BYTE_NR, .type = rand() % 3};
		uint8_t         has[OWNER_NR][BYTE_NR] = {0};
		bool            refused = false;
		uint32_t        run_nr = 0;

		want.last = want.first + rand() % (BYTE_NR - want.first);
		for (unsigned o = 0; o < OWNER_NR; o++)
			for (uint64_t b = want.first; b <= want.last; b++)
				refused |= o != want.owner && model[o][b] * want.type >= CONT_LOCK_WRITE;
		assert_int_equal(cont_lockset_conflict(&set, &want) != NULL, refused);
		if (refused)
			continue;
		assert_int_equal(cont_lockset_apply(&set, &want, &next), 0);
		free(set.v);
		set = next;
		memset(&model[want.owner][want.first], (int)want.type, want.last - want.first + 1);
		for (const struct cont_lock *l = set.v; l < set.v + set.nr; l++)
			memset(&has[l->owner][l->first], (int)l->type, l->last - l->first + 1);
		assert_memory_equal(has, model, sizeof(model));
		for (unsigned o = 0; o < OWNER_NR; o++)
			for (unsigned b = 0; b < BYTE_NR; b++)
				run_nr += model[o][b] != 0 && (b == 0 || model[o][b - 1] != model[o][b]);
		assert_int_equal(set.nr, run_nr);
	}
	free(set.v);
}

static void
wrong_bytes(void **state)
{
	uint64_t            words[2 * CONT_LOCK_WORDS], again[CONT_LOCK_WORDS];
	struct cont_lockset set;
	unsigned            valid_nr = 0;

	cont_lock_encode(&(struct cont_lock){.first = 2, .last = 1, .type = CONT_LOCK_READ}, words);
	assert_int_equal(cont_lockset_decode(words, CONT_LOCK_WORDS, &set), EINVAL);
	assert_int_equal(cont_lockset_decode(words, CONT_LOCK_WORDS - 1, &set), EINVAL);
	for (int round = 0; round < 20000; round++) {
		for (size_t i = 0; i < ARRAY_NR(words); i++)
			words[i] = (uint64_t)(rand() % 10 - 2);
		if (cont_lockset_decode(words, rand() % (ARRAY_NR(words) + 1), &set) != 0)
			continue;
		for (size_t i = 0; i < set.nr; i++, valid_nr++) {
			cont_lockset_check_invariants(&(struct cont_lockset){&set.v[i], 1});
			cont_lock_encode(&set.v[i], again);
			assert_memory_equal(again, words + i * CONT_LOCK_WORDS, sizeof(again));
		}
		free(set.v);
	}
	assert_true(valid_nr > 0);
}

static int
open_in(const struct mount *m, const char *name)
{
	int fd = open(mount_path(m, name), O_CREAT | O_RDWR, 0644);

	succeeds(fd);
	return fd;
}

static int
lock(int fd, int cmd, short type, off_t start, off_t len)
{
	return fcntl(fd, cmd, &(struct flock){.l_type = type, .l_start = start, .l_len = len});
}

static void
ranges(void **state)
{
	int          a = open_in(&one, "ranges"), b = open_in(&two, "ranges");
	struct flock found = {.l_type = F_RDLCK, .l_start = 55, .l_len = 10};

	succeeds(lock(a, F_SETLK, F_WRLCK, 10, 0));
	succeeds(lock(a, F_SETLK, F_RDLCK, 50, 10));
	succeeds(lock(b, F_SETLK, F_WRLCK, 0, 10));
	succeeds(lock(b, F_SETLK, F_RDLCK, 50, 10));
	fails(lock(b, F_SETLK, F_WRLCK, 50, 1), EAGAIN);
	succeeds(fcntl(b, F_GETLK, &found));
	assert_true(found.l_type == F_WRLCK && found.l_start == 60 && found.l_len == 0);
	succeeds(flock(b, LOCK_EX | LOCK_NB));
	close(open_in(&one, "ranges")); /* any descriptor of the process */
	succeeds(lock(b, F_SETLK, F_WRLCK, 0, 0));
	for (int i = 0; i < 200; i++)
		succeeds(lock(b, F_SETLK, F_UNLCK, 2 * i, 1));
	succeeds(lock(a, F_SETLK, F_WRLCK, 398, 1));
	fails(lock(a, F_SETLK, F_WRLCK, 397, 1), EAGAIN);
	close(a);
	close(b);
}

static void
locks_of_open_files(void **state)
{
	int a = open_in(&one, "open"), copy = dup(a), others[] = {open_in(&one, "open"), open_in(&two, "open")};

	succeeds(flock(a, LOCK_EX));
	succeeds(lock(a, F_OFD_SETLK, F_WRLCK, 0, 0));
	close(a);
	for (int i = 0; i < 2; i++) {
		fails(flock(others[i], LOCK_SH | LOCK_NB), EAGAIN);
		fails(lock(others[i], F_OFD_SETLK, F_RDLCK, 0, 0), EAGAIN);
	}
	close(copy);
	for (int i = 0; i < 2; i++) {
		succeeds(flock(others[i], LOCK_SH));
		succeeds(lock(others[i], F_OFD_SETLKW, F_RDLCK, 0, 0));
	}
	close(others[0]);
	close(others[1]);
}

static void
data_follows_the_lock(void **state)
{
	static const char *const texts[] = {"", "first", "other", "a longer one", "short", "s", "", "again"};
	int                      fds[] = {open_in(&one, "data"), open_in(&two, "data")};

	for (size_t i = 1; i < ARRAY_NR(texts); i++) {
		char buf[32] = "";
		int  fd = fds[i % 2];

		succeeds(flock(fd, LOCK_EX));
		assert_int_equal(pread(fd, buf, sizeof(buf), 0), strlen(texts[i - 1]));
		assert_string_equal(buf, texts[i - 1]);
		succeeds(ftruncate(fd, 0));
		succeeds(pwrite(fd, texts[i], strlen(texts[i]), 0));
		succeeds(flock(fd, LOCK_UN));
	}
	close(fds[0]);
	close(fds[1]);
}

int
main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(rules_byte_by_byte),
		cmocka_unit_test(wrong_bytes),
		cmocka_unit_test(ranges),
		cmocka_unit_test(locks_of_open_files),
		cmocka_unit_test(data_follows_the_lock),
	};

	if (!mount_can_test(argc, argv))
		return 77;
	setlinebuf(stdout);
	return cmocka_run_group_tests_name("dfuse locks", tests, start, stop);
}
