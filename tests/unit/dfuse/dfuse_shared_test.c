/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Two mounts of one container, as two machines have it: what programs of one see of the other's
 * changes. */
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>
#include "mount_util.h"

static struct testcluster *tc;
static daos_handle_t       poh;
static struct mount        one, two;

static int
start(void **state)
{
	(void)state;
	tc = tc_start(&(struct tc_opts){.engine_nr = 1, .tgt_nr = 2, .dev_bytes = 512u << 20});
	tc_pool_create(tc, "pool", NULL);
	assert_int_equal(client_default_init(tc_client_attr(tc)), 0);
	assert_int_equal(daos_pool_connect("pool", NULL, DAOS_PC_RW, &poh, NULL, NULL), 0);
	assert_int_equal(dfs_cont_create_with_label(poh, "cont", NULL, NULL, NULL, NULL), 0);
	mount_start(&one, "pool", "cont", true, true);
	mount_start(&two, "pool", "cont", true, true);
	return 0;
}

static int
stop(void **state)
{
	(void)state;
	mount_stop(&one);
	mount_stop(&two);
	assert_int_equal(daos_pool_disconnect(poh, NULL), 0);
	assert_int_equal(client_default_fini(), 0);
	tc_stop(tc);
	return 0;
}

static const char *
in(const struct mount *m, const char *name)
{
	static char paths[4][PATH_MAX];
	static int  at;

	at = (at + 1) % 4;
	snprintf(paths[at], sizeof(paths[at]), "%s/%s", m->dir, name);
	return paths[at];
}

static void
add(const char *path, const char *text)
{
	int fd = open(path, O_WRONLY | O_APPEND | O_CREAT, 0644);

	assert_true(fd >= 0);
	assert_int_equal(write(fd, text, strlen(text)), strlen(text));
	assert_int_equal(close(fd), 0);
}

static struct stat
stat_of(const char *path)
{
	struct stat st;

	assert_int_equal(stat(path, &st), 0);
	return st;
}

/* ---- close to open ---- */

static void
opened_after_closed(void **state)
{
	int fd;

	(void)state;
	fill(in(&one, "f"), "first");
	expect(in(&two, "f"), "first");
	fill(in(&one, "f"),
	     "other"); /* the names and attributes that the second mount knows are young */
	expect(in(&two, "f"), "other");
	fill(in(&one, "f"), "longer than that");
	expect(in(&two, "f"), "longer than that");
	fill(in(&one, "f"), "short");
	expect(in(&two, "f"), "short");
	fill(in(&one, "new"), "replaces it");
	assert_int_equal(rename(in(&one, "new"), in(&one, "f")), 0);
	expect(in(&two, "f"), "replaces it");
	fd = open(in(&two, "f"), O_RDONLY);
	assert_true(fd >= 0);
	assert_int_equal(unlink(in(&one, "f")), 0);
	close(fd);
	assert_int_equal(open(in(&two, "f"), O_RDONLY), -1);
	assert_int_equal(errno, ENOENT);
	fill(in(&one, "f"), "there again");
	expect(in(&two, "f"), "there again");
	assert_int_equal(unlink(in(&one, "f")), 0);
}

/** What is written to a name that another client gave to another file, or to none, must not be lost
 * with the old one. */
static void
written_after_replaced(void **state)
{
	(void)state;
	for (int i = 0; i < 2; i++) {
		fill(in(&two, "log"), "old");
		expect(in(&one, "log"), "old");
		assert_int_equal(i == 0 ? unlink(in(&one, "log"))
					: rename(in(&one, "log"), in(&one, "log.1")),
				 0);
		add(in(&two, "log"), "new");
		expect(in(&one, "log"), "new");
		assert_int_equal(unlink(in(&one, "log")), 0);
		fill(in(&two, "log"), "newer");
		expect(in(&one, "log"), "newer");
	}
	expect(in(&two, "log.1"), "old");
	assert_int_equal(unlink(in(&two, "log")), 0);
	assert_int_equal(unlink(in(&two, "log.1")), 0);
}

/** A reader that stays: those who open the file see it as it is, and it does so itself soon after.
 */
static void
opened_while_open(void **state)
{
	static const char *const texts[] = {"first, and more", "other, and more", "less",
					    "much more than there ever was"};
	struct timespec          before = {0};
	char                     buf[64];
	struct stat              st;
	int                      reader;

	(void)state;
	fill(in(&one, "log"), "first");
	reader = open(in(&two, "log"), O_RDONLY);
	assert_true(reader >= 0);
	assert_int_equal(read(reader, buf, sizeof(buf)), 5);
	for (unsigned i = 0; i < ARRAY_NR(texts); i++) {
		fill(in(&one, "log"), texts[i]);
		expect(in(&two, "log"), texts[i]);
		st = stat_of(in(&two, "log"));
		assert_int_equal(st.st_size, strlen(texts[i]));
		assert_true(dfs_is_later(
			&st.st_mtim, &before)); /* the clock of the store, not of this machine */
		before = st.st_mtim;
		assert_int_equal(pread(reader, buf, sizeof(buf), 0), strlen(texts[i]));
		assert_memory_equal(buf, texts[i], strlen(texts[i]));
	}
	add(in(&one, "log"), "\n");
	do /* as tail -f does: nobody opens it */
		assert_int_equal(fstat(reader, &st), 0);
	while (st.st_size != (off_t)strlen(texts[3]) + 1);
	assert_int_equal(pread(reader, buf, 1, st.st_size - 1), 1);
	assert_int_equal(buf[0], '\n');
	close(reader);
	assert_int_equal(unlink(in(&one, "log")), 0);
}

/** What a program here has written and not sent is not lost when others change the file. */
static void
opened_while_written(void **state)
{
	char buf[16];
	int  writer;

	(void)state;
	fill(in(&one, "w"), "0123456789");
	writer = open(in(&two, "w"), O_RDWR);
	assert_true(writer >= 0);
	assert_int_equal(pwrite(writer, "AB", 2, 2), 2);
	add(in(&one, "w"), "xyz");
	expect(in(&two, "w"), "01AB456789xyz");
	assert_int_equal(pread(writer, buf, sizeof(buf), 0), 13);
	assert_int_equal(close(writer), 0);
	expect(in(&one, "w"), "01AB456789xyz");
	assert_int_equal(unlink(in(&one, "w")), 0);
}

/* ---- a time that is set before a refresh ---- */

static const struct timespec set_times[] = {{.tv_sec = 1000}, {.tv_sec = 2000, .tv_nsec = 3}};

/** The time that a program sets stays, and the program still gets the size and the data that another client has written. */
static void
time_set_before_refresh(void **state)
{
	static const char *const texts[] = {"other", "much longer", "cut"};

	(void)state;
	for (unsigned i = 0; i < ARRAY_NR(texts); i++) {
		char        name[16], buf[16];
		struct stat st;
		int         reader;

		snprintf(name, sizeof(name), "timed%u", i);
		fill(in(&one, name), "first");
		reader = open(in(&two, name), O_RDONLY);
		succeeds(reader);
		assert_int_equal(read(reader, buf, sizeof(buf)), 5);
		fill(in(&one, name), texts[i]);
		succeeds(futimens(reader, set_times));
		succeeds(fstat(reader, &st));
		assert_int_equal(st.st_mtim.tv_sec, set_times[1].tv_sec);
		assert_int_equal(st.st_mtim.tv_nsec, set_times[1].tv_nsec);
		assert_int_equal(st.st_size, strlen(texts[i]));
		assert_int_equal(pread(reader, buf, sizeof(buf), 0), strlen(texts[i]));
		assert_memory_equal(buf, texts[i], strlen(texts[i]));
		succeeds(close(reader));
		succeeds(unlink(in(&one, name)));
	}
}

/* ---- appends ---- */

static void
appends_in_turn(void **state)
{
	char line[16], all[512] = "";

	(void)state;
	for (int i = 0; i < 20; i++) {
		snprintf(line, sizeof(line), "line %d\n", i);
		strcat(all, line);
		add(in(i % 2 ? &one : &two, "turn"), line);
	}
	expect(in(&one, "turn"), all);
	expect(in(&two, "turn"), all);
	assert_int_equal(stat_of(in(&two, "turn")).st_size, strlen(all));
	assert_int_equal(unlink(in(&one, "turn")), 0);
}

/** Others read the file on the same machine, or write it through the page cache. */
static void
appends_meet_pages(void **state)
{
	char buf[64] = {0};
	int  fd;

	(void)state;
	fd = open(in(&one, "pages"), O_CREAT | O_RDWR, 0644);
	assert_true(fd >= 0);
	assert_int_equal(write(fd, "head\n", 5), 5); /* not sent yet */
	add(in(&one, "pages"), "one\n");
	assert_int_equal(pread(fd, buf, sizeof(buf), 0), 9);
	assert_string_equal(buf, "head\none\n");
	add(in(&two, "pages"), "two\n");
	add(in(&one, "pages"), "three\n");
	assert_int_equal(pread(fd, buf, sizeof(buf), 0), 19);
	assert_string_equal(buf, "head\none\ntwo\nthree\n");
	assert_int_equal(close(fd), 0);
	expect(in(&one, "pages"), "head\none\ntwo\nthree\n");
	expect(in(&two, "pages"), "head\none\ntwo\nthree\n");
	assert_int_equal(unlink(in(&one, "pages")), 0);
}

/** Modification times follow appends, though these go past what the kernel keeps. */
static void
appends_change_times(void **state)
{
	struct timespec old[2] = {{.tv_sec = 1000}, {.tv_sec = 1000}};

	(void)state;
	fill(in(&one, "times"), "x");
	assert_int_equal(utimensat(AT_FDCWD, in(&one, "times"), old, 0), 0);
	add(in(&one, "times"), "y");
	assert_true(stat_of(in(&one, "times")).st_mtim.tv_sec > 1000);
	assert_int_equal(unlink(in(&one, "times")), 0);
}

struct appender {
	struct plat_thread *thread;
	const struct mount *mount;
	int                 id, errors;
};

static void
append_lines(void *arg)
{
	struct appender *a = arg;
	char             path[PATH_MAX], line[64];
	int              fd;

	snprintf(path, sizeof(path), "%s/together", a->mount->dir);
	for (int i = 0; i < 100; i++) {
		fd = open(path, O_WRONLY | O_APPEND);
		snprintf(line, sizeof(line), "%d %d%*s\n", a->id, i, a->id * 7, "");
		if (fd < 0 || write(fd, line, strlen(line)) != (ssize_t)strlen(line) ||
		    close(fd) != 0)
			perror(path);
	}
}

static void
appends_together(void **state)
{
	struct appender appenders[4] = {
		{.mount = &one}, {.mount = &two}, {.mount = &one}, {.mount = &two}};
	int   next[4] = {0}, id, nr;
	char  line[64];
	FILE *file;

	(void)state;
	fill(in(&one, "together"), "");
	for (int i = 0; i < 4; i++) {
		appenders[i].id = i;
		assert_int_equal(plat_thread_create("appender", append_lines, &appenders[i],
						    &appenders[i].thread),
				 0);
	}
	for (int i = 0; i < 4; i++)
		plat_thread_join(appenders[i].thread);
	file = fopen(in(&two, "together"), "r");
	assert_non_null(file);
	while (fgets(line, sizeof(line), file) != NULL) {
		assert_int_equal(sscanf(line, "%d %d", &id, &nr), 2);
		assert_int_equal(nr, next[id]++);
	}
	fclose(file);
	for (int i = 0; i < 4; i++)
		assert_int_equal(next[i], 100);
	assert_int_equal(unlink(in(&one, "together")), 0);
}

/** Names that both machines create, rename, open and remove at once: a name may be missing and an open file stale, all
 * else works. */
static void
fight_for_names(void *arg)
{
	struct appender *a = arg;
	unsigned         seed = (unsigned)a->id;
	char             path[PATH_MAX], other[PATH_MAX];

	for (int i = 0; i < 400; i++) {
		int op = rand_r(&seed) % 5, fd = -1, rc = 0;

		snprintf(path, sizeof(path), "%s/fight%d", a->mount->dir, rand_r(&seed) % 3);
		snprintf(other, sizeof(other), "%s/fight%d", a->mount->dir, rand_r(&seed) % 3);
		switch (op) {
		case 0:
			rc = rename(path, other);
			break;
		case 1:
			rc = unlink(path);
			break;
		default:
			fd = open(path,
				  op == 2   ? O_RDONLY
				  : op == 3 ? O_CREAT | O_RDWR
					    : O_CREAT | O_TRUNC | O_WRONLY,
				  0644);
			rc = fd < 0 ? -1 : 0;
		}
		if (rc == 0 && op > 2 && write(fd, path, sizeof(path)) != sizeof(path))
			rc = -1;
		if (fd >= 0 && close(fd) != 0)
			rc = -1;
		if (rc != 0 && errno != ENOENT && !(fd >= 0 && errno == ESTALE) && a->errors++ == 0)
			fprintf(stderr, "%s, step %d: %s\n", path, op, strerror(errno));
	}
}

static void
names_fought_over(void **state)
{
	struct appender fighters[4] = {
		{.mount = &one}, {.mount = &two}, {.mount = &one}, {.mount = &two}};

	(void)state;
	for (int i = 0; i < 4; i++) {
		fighters[i].id = i;
		assert_int_equal(plat_thread_create("fighter", fight_for_names, &fighters[i],
						    &fighters[i].thread),
				 0);
	}
	for (int i = 0; i < 4; i++)
		plat_thread_join(fighters[i].thread);
	for (int i = 0; i < 4; i++)
		assert_int_equal(fighters[i].errors, 0);
	for (int i = 0; i < 3; i++) {
		char name[16];

		snprintf(name, sizeof(name), "fight%d", i);
		(void)!unlink(in(&one, name));
	}
}

int
main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(opened_after_closed),     cmocka_unit_test(written_after_replaced),
		cmocka_unit_test(opened_while_open),       cmocka_unit_test(opened_while_written),
		cmocka_unit_test(time_set_before_refresh), cmocka_unit_test(appends_in_turn),
		cmocka_unit_test(appends_meet_pages),      cmocka_unit_test(appends_change_times),
		cmocka_unit_test(appends_together),        cmocka_unit_test(names_fought_over),
	};

	if (!mount_can_test(argc, argv))
		return 77;
	setlinebuf(stdout);
	return cmocka_run_group_tests_name("dfuse shared", tests, start, stop);
}
