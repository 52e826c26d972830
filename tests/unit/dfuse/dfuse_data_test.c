/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The data of one file under every call that changes it, against memory (DFUSE_SEED, DFUSE_STEPS); copies; huge files. */
#include <fcntl.h>
#include <linux/fuse.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/statvfs.h>
#include <sys/wait.h>
#include <unistd.h>
#include "mount_util.h"

#define MIB        ((off_t)1 << 20)
#define TIB        ((off_t)1 << 40)
#define FILE_BYTES (3 * MIB)

static struct mount cached, through, uncached;

static int
start(void **state)
{
	mount_cluster_start();
	mount_start(&cached, "pool", "cont", true, true);
	mount_start(&through, "pool", "cont", false, true);
	mount_start(&uncached, "pool", "cont", false, false);
	return 0;
}

static int
stop(void **state)
{
	mount_stop(&cached);
	mount_stop(&through);
	mount_stop(&uncached);
	mount_cluster_stop();
	return 0;
}

static int
open_in(const struct mount *m, const char *name, int flags)
{
	int fd = open(mount_path(m, name), O_RDWR | flags, 0644);

	succeeds(fd);
	return fd;
}

static void
copy_all(int from, off_t from_at, int to, off_t to_at, off_t bytes)
{
	for (off_t end = from_at + bytes; from_at < end;)
		assert_true(copy_file_range(from, &from_at, to, &to_at, (size_t)(end - from_at), 0) > 0);
}

/* ---- random calls ---- */

struct model {
	const struct mount *mount;
	int                 fd;
	off_t               size;
	char                bytes[FILE_BYTES]; /* zeros beyond the size */
	char                buf[FILE_BYTES];
	off_t               at, len; /* of this step */
};

static void
model_fill(struct model *m)
{
	unsigned word = (unsigned)rand();

	for (off_t i = 0; i < m->len; i++)
		m->bytes[m->at + i] = (char)((word + i) % 251 + 1);
	m->size = MAX_OF(m->size, m->at + m->len);
}

/** Returns how much of the step's range is in the file. */
static off_t
model_inside(const struct model *m)
{
	return MAX_OF(MIN_OF(m->len, m->size - m->at), 0);
}

static void
step_read(struct model *m)
{
	assert_int_equal(pread(m->fd, m->buf, m->len, m->at), model_inside(m));
	assert_true(memcmp(m->buf, m->bytes + m->at, model_inside(m)) == 0);
}

static void
step_write(struct model *m)
{
	model_fill(m);
	assert_int_equal(pwrite(m->fd, m->bytes + m->at, m->len, m->at), m->len);
}

/** Returns an exit status. */
static int
mapped_use(const struct model *m, bool writes)
{
	char *map = mmap(NULL, FILE_BYTES, PROT_READ | PROT_WRITE, MAP_SHARED, m->fd, 0);

	if (map == MAP_FAILED && errno == ENODEV && m->mount == &uncached) /* before Linux 6.6 */
		return writes && pwrite(m->fd, m->bytes + m->at, m->len, m->at) != m->len;
	if (map == MAP_FAILED)
		return 1;
	if (!writes)
		return memcmp(map + m->at, m->bytes + m->at, m->len) == 0 ? 0 : 2;
	memcpy(map + m->at, m->bytes + m->at, m->len);
	return msync(map, FILE_BYTES, MS_SYNC) == 0 ? 0 : 3;
}

/** In a child: the kernel waits for the mount with the address space locked, and the mount's threads are in ours. */
static void
step_map(struct model *m)
{
	bool  writes = rand() % 2 == 0;
	pid_t child;
	int   status;

	m->len = model_inside(m);
	if (m->len == 0)
		return;
	if (writes)
		model_fill(m);
	child = fork();
	if (child == 0)
		_exit(mapped_use(m, writes));
	succeeds(child);
	assert_int_equal(waitpid(child, &status, 0), child);
	assert_int_equal(status, 0);
}

static void
step_truncate(struct model *m)
{
	succeeds(ftruncate(m->fd, m->at));
	memset(m->bytes + m->at, 0, MAX_OF(m->size - m->at, 0));
	m->size = m->at;
}

/** DFUSE_AVOID=fallocate-counts-deleted-data leaves out that known defect, which a long run meets in this small pool. */
static bool
avoids_allocation(const struct model *m)
{
	struct statvfs st;

	if (strcmp(getenv("DFUSE_AVOID") ?: "", "fallocate-counts-deleted-data") != 0)
		return false;
	succeeds(fsync(m->fd));
	succeeds(fstatvfs(m->fd, &st));
	return st.f_bavail * st.f_frsize < (uint64_t)m->len;
}

static void
step_allocate(struct model *m)
{
	static const int modes[] = {0, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, FALLOC_FL_ZERO_RANGE};
	int              mode = modes[rand() % ARRAY_NR(modes)];

	if (!(mode & FALLOC_FL_PUNCH_HOLE) && avoids_allocation(m))
		return;
	succeeds(fallocate(m->fd, mode, m->at, m->len));
	if (mode != 0)
		memset(m->bytes + m->at, 0, m->len);
	if (!(mode & FALLOC_FL_KEEP_SIZE))
		m->size = MAX_OF(m->size, m->at + m->len);
}

static void
step_copy(struct model *m)
{
	off_t to = rand() % FILE_BYTES, bytes = MIN_OF(MIN_OF(model_inside(m), FILE_BYTES - to), llabs(to - m->at));

	copy_all(m->fd, m->at, m->fd, to, bytes);
	memcpy(m->bytes + to, m->bytes + m->at, bytes);
	if (bytes > 0)
		m->size = MAX_OF(m->size, to + bytes);
}

static void
step_reopen(struct model *m)
{
	succeeds(close(m->fd));
	m->fd = open_in(m->mount, "random", 0);
}

static unsigned
env_number(const char *name, unsigned otherwise)
{
	return getenv(name) == NULL ? otherwise : (unsigned)strtoul(getenv(name), NULL, 10);
}

static void
random_calls(void **state)
{
	static void (*const steps[])(struct model *) = {step_read, step_read, step_write, step_write, step_map,
							step_truncate, step_allocate, step_copy, step_reopen};
	struct model *m = calloc(1, sizeof(*m));
	struct stat   st;

	srand(env_number("DFUSE_SEED", 1));
	m->mount = *state;
	m->fd = open_in(m->mount, "random", O_CREAT | O_TRUNC);
	for (unsigned left = env_number("DFUSE_STEPS", 400); left > 0; left--) {
		off_t len = 1 + (rand() % FILE_BYTES >> rand() % 12);

		m->at = rand() % FILE_BYTES;
		m->len = MIN_OF(len, FILE_BYTES - m->at);
		steps[rand() % ARRAY_NR(steps)](m);
		succeeds(fstat(m->fd, &st));
		assert_int_equal(st.st_size, m->size);
	}
	m->mount = &uncached; /* what is stored */
	m->at = 0;
	m->len = FILE_BYTES;
	step_reopen(m);
	step_read(m);
	succeeds(close(m->fd));
	succeeds(unlink(mount_path(*state, "random")));
	free(m);
}

/* ---- copies ---- */

static void
a_copy_passes_no_page(void **state)
{
	const off_t bytes = 20 * MIB + 5;
	char       *data = malloc(bytes), *back = malloc(bytes);
	int         from = open_in(&cached, "original", O_CREAT), to = open_in(&cached, "copy", O_CREAT);
	uint64_t    before;

	for (off_t i = 0; i < bytes; i++)
		data[i] = (char)(i % 253);
	assert_int_equal(write(from, data, bytes), bytes);
	succeeds(fsync(from));
	before = cached.d.op_nrs[FUSE_READ] + cached.d.op_nrs[FUSE_WRITE];
	copy_all(from, 0, to, 7, bytes);
	assert_int_equal(cached.d.op_nrs[FUSE_READ] + cached.d.op_nrs[FUSE_WRITE], before);
	assert_int_equal(copy_file_range(from, NULL, to, NULL, 1, 0), 0);
	assert_int_equal(pread(to, back, bytes, 7), bytes);
	assert_true(memcmp(data, back, bytes) == 0);
	close(from);
	close(to);
	free(data);
	free(back);
}

/** The engines know nothing of the file yet. */
static void
a_hole_before_unsent_pages_is_copied(void **state)
{
	int from = open_in(&cached, "unsent", O_CREAT), to = open_in(&cached, "zeros", O_CREAT);

	assert_int_equal(pwrite(from, "x", 1, 9 * MIB), 1);
	copy_all(from, 0, to, 0, 100);
	copy_all(from, 0, to, 100, 4 * MIB);
	close(from);
	close(to);
	to = open_in(&uncached, "zeros", 0);
	assert_int_equal(lseek(to, 0, SEEK_END), 4 * MIB + 100);
	close(to);
}

/** Whatever took time by the size of the file would not end. */
static void
twenty_tebibytes(void **state)
{
	int         from = open_in(&cached, "huge", O_CREAT), to = open_in(&cached, "huge copy", O_CREAT);
	char        text[4] = "";
	struct stat st;

	assert_int_equal(pwrite(from, "mid", 3, 10 * TIB), 3);
	assert_int_equal(pwrite(from, "end", 3, 20 * TIB - 3), 3);
	assert_int_equal(lseek(from, 0, SEEK_DATA), 10 * TIB);
	copy_all(from, 20 * TIB - 8192 * MIB, to, 20 * TIB - 8192 * MIB, 8192 * MIB);
	close(to);
	to = open_in(&uncached, "huge copy", 0);
	succeeds(fstat(to, &st));
	assert_true(st.st_size == 20 * TIB && st.st_blocks * 512 < 4 * MIB);
	assert_int_equal(pread(to, text, 3, 20 * TIB - 3), 3);
	assert_string_equal(text, "end");
	succeeds(ftruncate(from, 10 * TIB + 1));
	assert_int_equal(pread(from, text, 3, 10 * TIB), 1);
	succeeds(fallocate(from, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 1, 10 * TIB));
	assert_true(pread(from, text, 3, 10 * TIB) == 1 && text[0] == 0);
	succeeds(fallocate(to, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, 20 * TIB - 2));
	assert_true(pread(to, text, 3, 20 * TIB - 3) == 3 && memcmp(text, "\0nd", 3) == 0);
	close(from);
	close(to);
	succeeds(unlink(mount_path(&cached, "huge")));
}

int
main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_prestate(random_calls, &cached),
		cmocka_unit_test_prestate(random_calls, &through),
		cmocka_unit_test_prestate(random_calls, &uncached),
		cmocka_unit_test(a_copy_passes_no_page),
		cmocka_unit_test(a_hole_before_unsent_pages_is_copied),
		cmocka_unit_test(twenty_tebibytes),
	};

	if (!mount_can_test(argc, argv))
		return 77;
	setlinebuf(stdout);
	return cmocka_run_group_tests_name("dfuse data", tests, start, stop);
}
