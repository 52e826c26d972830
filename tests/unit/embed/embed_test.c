/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** libdaos_embed as a program uses it. Each case runs in a directory of its own. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <fcntl.h>
#include <ftw.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/inotify.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>
#include <daos_embed.h>
#include <daos_fs.h>

#define DO(call)    assert_int_equal(call, 0)
#define VALUE_BYTES 10000

static const daos_embed_attr_t small = {.ea_pool = "tank", .ea_size = DAOS_EMBED_SIZE_MIN};

static int
enter(void **state)
{
	*state = strdup("/tmp/embed_test_XXXXXX");
	return *state == NULL || mkdtemp(*state) == NULL || chdir(*state) != 0;
}

static int
remove_one(const char *path, const struct stat *st, int kind, struct FTW *where)
{
	return remove(path);
}

static int
remove_tree(const char *path)
{
	return nftw(path, remove_one, 8, FTW_DEPTH | FTW_PHYS);
}

static int
leave(void **state)
{
	int rc = chdir("/") != 0 || remove_tree(*state) != 0;

	free(*state);
	return daos_embed_close() != -DER_UNINIT || rc != 0;
}

static void
write_file(const char *path, const char *text)
{
	FILE *f = fopen(path, "w");

	assert_non_null(f);
	fputs(text, f);
	DO(fclose(f));
}

/** With an error, and a line in the log that has @text. */
static void
refused(const char *folder, const daos_embed_attr_t *create, int rc, const char *text)
{
	char  log[8192] = "";
	FILE *f;

	DO(setenv("D_LOG_FILE", "log", 1));
	assert_int_equal(daos_embed_open(folder, create), rc);
	DO(unsetenv("D_LOG_FILE"));
	f = fopen("log", "r");
	assert_non_null(f);
	assert_true(fread(log, 1, sizeof(log) - 1, f) > 0);
	DO(fclose(f));
	DO(unlink("log"));
	if (strstr(log, text) == NULL)
		fail_msg("no '%s' in: %s", text, log);
}

/* ---- values ---- */

struct store {
	daos_handle_t pool, cont, kv;
};

/** The connection is exclusive: it fails while a handle of an earlier program is left. */
static struct store
store_open(void)
{
	daos_obj_id_t oid = {.lo = 1};
	struct store  s;
	int           rc;

	DO(daos_embed_open("store", &small));
	DO(daos_pool_connect("tank", NULL, DAOS_PC_EX, &s.pool, NULL, NULL));
	rc = daos_cont_create_with_label(s.pool, "values", NULL, NULL, NULL);
	assert_true(rc == 0 || rc == -DER_EXIST);
	DO(daos_cont_open(s.pool, "values", DAOS_COO_RW, &s.cont, NULL, NULL));
	DO(daos_obj_generate_oid(s.cont, &oid, DAOS_OT_KV_HASHED, OC_SX, 0, 0));
	DO(daos_kv_open(s.cont, oid, DAOS_OO_RW, &s.kv, NULL));
	return s;
}

static void
store_close(const struct store *s)
{
	DO(daos_kv_close(s->kv, NULL));
	DO(daos_cont_close(s->cont, NULL));
	DO(daos_pool_disconnect(s->pool, NULL));
	DO(daos_embed_close());
}

/** Small and large by turns; it begins with its key. */
static size_t
value_of(int n, char value[VALUE_BYTES])
{
	memset(value, n, VALUE_BYTES);
	snprintf(value, VALUE_BYTES, "%d", n);
	return n % 2 == 0 ? 100 : VALUE_BYTES;
}

static void
check_value(const struct store *s, int n)
{
	char        value[VALUE_BYTES], found[VALUE_BYTES];
	daos_size_t bytes = value_of(n, value), found_bytes = sizeof(found);

	DO(daos_kv_get(s->kv, DAOS_TX_NONE, 0, value, &found_bytes, found, NULL));
	assert_int_equal(found_bytes, bytes);
	assert_memory_equal(found, value, bytes);
}

/** A process that stores values from @first on, and tells of each with a byte. It stays until it is killed. */
static pid_t
writer_start(int first, int *ret_fd)
{
	struct store s;
	int          fds[2];
	pid_t        pid;

	DO(pipe(fds));
	pid = fork();
	assert_true(pid >= 0);
	if (pid > 0) {
		close(fds[1]);
		*ret_fd = fds[0];
		return pid;
	}
	setenv("CMOCKA_TEST_ABORT", "1", 1);
	DO(prctl(PR_SET_PDEATHSIG, SIGKILL));
	s = store_open();
	for (int n = first; n < first + 1000; n++) {
		char value[VALUE_BYTES];

		DO(daos_kv_put(s.kv, DAOS_TX_NONE, 0, value, value_of(n, value), value, NULL));
		assert_int_equal(write(fds[1], "", 1), 1);
	}
	for (;;)
		pause();
}

/** Of how many values it tells, up to @nr_max. */
static int
writer_await(int fd, int nr_max)
{
	char byte;
	int  nr = 0;

	while (nr < nr_max && read(fd, &byte, 1) == 1)
		nr++;
	return nr;
}

/** Of how many more it had told. */
static int
writer_kill(pid_t pid, int fd)
{
	int status, nr;

	DO(kill(pid, SIGKILL));
	assert_int_equal(waitpid(pid, &status, 0), pid);
	assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL);
	nr = writer_await(fd, INT32_MAX);
	close(fd);
	/* The kernel keeps the device until its last request has ended; on a busy disk, longer than an opener waits. */
	fd = open("store/disk0", O_RDONLY);
	if (fd >= 0) {
		DO(flock(fd, LOCK_EX));
		close(fd);
	}
	return nr;
}

/* ---- cases ---- */

static void
files_stay_when_the_folder_moves(void **state)
{
	static char data[3 << 20], found[sizeof(data)];
	d_iov_t     iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_size_t bytes;
	dfs_obj_t  *file;
	dfs_t      *dfs;

	for (size_t i = 0; i < sizeof(data); i++)
		data[i] = (char)(i % 251);
	DO(daos_embed_open("store", &(daos_embed_attr_t){.ea_pool = "tank", .ea_size = 400000000, .ea_targets = 3}));
	DO(dfs_init());
	DO(dfs_connect("tank", NULL, "home", O_CREAT | O_RDWR, NULL, &dfs));
	DO(dfs_open(dfs, NULL, "f", S_IFREG | 0600, O_CREAT | O_RDWR, OC_SX, 0, NULL, &file));
	d_iov_set(&iov, data, sizeof(data));
	DO(dfs_write(dfs, file, &sgl, 0, NULL));
	assert_int_equal(daos_embed_close(), -DER_BUSY);
	DO(dfs_release(file));
	DO(dfs_disconnect(dfs));
	DO(dfs_fini());
	DO(daos_embed_close());

	DO(rename("store", "moved"));
	DO(daos_embed_open("moved", NULL));
	DO(dfs_init());
	DO(dfs_connect("tank", NULL, "home", O_RDWR, NULL, &dfs));
	DO(dfs_lookup(dfs, "/f", O_RDONLY, &file, NULL, NULL));
	d_iov_set(&iov, found, sizeof(found));
	DO(dfs_read(dfs, file, &sgl, 0, &bytes, NULL));
	assert_int_equal(bytes, sizeof(data));
	DO(memcmp(found, data, bytes));
	DO(dfs_release(file));
	DO(dfs_disconnect(dfs));
	DO(dfs_fini());
	DO(daos_embed_close());
}

static void
a_system_stays_as_it_was_made(void **state)
{
	daos_mgmt_pool_info_t pools[2];
	daos_size_t           nr = 2;
	daos_handle_t         pool;

	DO(daos_embed_open("store", &small));
	DO(daos_embed_close());
	DO(daos_embed_open("store", &(daos_embed_attr_t){.ea_pool = "other", .ea_targets = 4}));
	assert_int_equal(daos_pool_connect("other", NULL, DAOS_PC_RW, &pool, NULL, NULL), -DER_NONEXIST);
	DO(daos_mgmt_list_pools(NULL, &nr, pools, NULL));
	assert_int_equal(nr, 1);
	assert_string_equal(pools[0].mgpi_label, "tank");
	free(pools[0].mgpi_label);
	free(pools[0].mgpi_svc->rl_ranks);
	free(pools[0].mgpi_svc);
	DO(daos_fini()); /* out of habit */
	DO(daos_embed_close());
}

static void
a_killed_program_loses_nothing(void **state)
{
	struct store s;
	int          nr = 0, fd;

	for (int wanted = 1; wanted < 100; wanted *= 4) {
		pid_t pid = writer_start(nr, &fd);

		assert_int_equal(writer_await(fd, wanted), wanted);
		nr += wanted + writer_kill(pid, fd);
	}
	s = store_open();
	for (int n = 0; n < nr; n++)
		check_value(&s, n);
	store_close(&s);
}

/** After each name that appears: engine0.new, disk0, engine0. */
static void
killed_while_the_system_is_made(void **state)
{
	for (int name_nr = 1; name_nr <= 3; name_nr++) {
		char         event[sizeof(struct inotify_event) + 16];
		int          watch = inotify_init(), fd;
		struct store s;
		pid_t        pid;

		DO(mkdir("store", 0700));
		assert_true(inotify_add_watch(watch, "store", IN_CREATE | IN_MOVED_TO) >= 0);
		pid = writer_start(0, &fd);
		for (int i = 0; i < name_nr; i++)
			assert_int_equal(read(watch, event, sizeof(event)), sizeof(event));
		writer_kill(pid, fd);
		close(watch);
		s = store_open();
		store_close(&s);
		DO(remove_tree("store"));
	}
}

static void
a_second_opener_is_refused(void **state)
{
	int   fd;
	pid_t pid = writer_start(0, &fd);

	assert_int_equal(writer_await(fd, 1), 1);
	refused("store", &small, -DER_BUSY, "store is open in another process");
	refused("store", NULL, -DER_BUSY, "store is open in another process");
	writer_kill(pid, fd);
	DO(daos_embed_open("store", NULL));
	assert_int_equal(daos_embed_open("store", NULL), -DER_ALREADY);
	assert_int_equal(daos_embed_open("other", &small), -DER_ALREADY);
	DO(daos_embed_close());
}

/** One that a thread of the engine took would end the process. */
static void
signals_are_left_to_the_program(void **state)
{
	struct store s = store_open();
	sigset_t     set, before;
	int          sig;

	sigemptyset(&set);
	sigaddset(&set, SIGUSR1);
	DO(sigprocmask(SIG_BLOCK, &set, &before));
	assert_false(sigismember(&before, SIGUSR1));
	DO(kill(getpid(), SIGUSR1));
	store_close(&s);
	DO(sigwait(&set, &sig));
	DO(sigprocmask(SIG_SETMASK, &before, NULL));
}

static void
what_cannot_be_made_leaves_no_files(void **state)
{
	daos_embed_attr_t crowded = {.ea_pool = "tank", .ea_size = DAOS_EMBED_SIZE_MIN, .ea_targets = 16};
	struct rlimit     before;

	assert_int_equal(daos_embed_open(NULL, &small), -DER_INVAL);
	refused("store", &(daos_embed_attr_t){0}, -DER_INVAL, "ea_pool");
	refused("store", &(daos_embed_attr_t){.ea_pool = "a b"}, -DER_INVAL, "ea_pool");
	refused("store", &(daos_embed_attr_t){.ea_pool = "tank", .ea_size = 1}, -DER_INVAL, "at least 256 MiB");
	refused("store", &(daos_embed_attr_t){.ea_pool = "tank", .ea_meta_percent = 100}, -DER_INVAL, "ea_meta_percent");
	refused("store", &(daos_embed_attr_t){.ea_pool = "tank", .ea_targets = 65}, -DER_INVAL, "ea_targets");
	refused("store", NULL, -DER_NONEXIST, "cannot open the folder store");
	refused("store/below", &small, -DER_NONEXIST, "cannot make the folder store/below");
	refused("store", &(daos_embed_attr_t){.ea_pool = "tank", .ea_size = 1ULL << 51}, -DER_NOMEM, "MiB of memory");
	signal(SIGXFSZ, SIG_IGN);
	DO(getrlimit(RLIMIT_FSIZE, &before));
	DO(setrlimit(RLIMIT_FSIZE, &(struct rlimit){DAOS_EMBED_SIZE_MIN / 2, before.rlim_max}));
	refused("store", &small, -DER_NOSPACE, "cannot reserve");
	DO(setrlimit(RLIMIT_FSIZE, &before));
	refused("store", &crowded, -DER_NOSPACE, "fewer ea_targets");
	refused("store", NULL, -DER_NONEXIST, "has no system");
	DO(rmdir("store"));
}

static void
files_of_others_are_left_alone(void **state)
{
	struct stat st;

	DO(mkdir("store", 0700));
	write_file("store/disk0", "my thesis");
	refused("store", &small, -DER_EXIST, "other files, such as disk0");
	refused("store/disk0", &small, -DER_NOTDIR, "cannot open the folder");
	DO(stat("store/disk0", &st));
	assert_int_equal(st.st_size, strlen("my thesis"));
}

static void
a_part_of_a_system_is_refused(void **state)
{
	DO(daos_embed_open("store", &small));
	DO(daos_embed_close());
	write_file("store/engine0/devices", "one\ntwo\n");
	refused("store", &small, -DER_NOTSUPPORTED, "more than one engine with one disk");
	DO(unlink("store/engine0/devices"));

	DO(rename("store/disk0", "away"));
	refused("store", &small, -DER_DF_INVAL, "has lost its data");
	DO(rename("away", "store/disk0"));

	DO(rename("store/engine0/daos_system.json", "away"));
	refused("store", &small, -DER_NONEXIST, "daos_system.json");
	write_file("store/engine0/daos_system.json", "{\"crc32c\": 1, \"db\": {}}");
	refused("store", &small, -DER_DF_INVAL, "daos_system.json is damaged");
	DO(rename("away", "store/engine0/daos_system.json"));

	DO(daos_embed_open("store", NULL));
	DO(daos_embed_close());
}

static void
no_file_of_the_system_becomes_a_standard_stream(void **state)
{
	pid_t child = fork();
	int   status;

	if (child == 0) {
		struct stat st;

		closefrom(0);
		if (daos_embed_open("store", &small) != 0)
			_exit(1);
		for (int fd = 0; fd <= STDERR_FILENO; fd++)
			if (fstat(fd, &st) != 0 || !S_ISCHR(st.st_mode))
				_exit(2);
		_exit(0);
	}
	assert_int_equal(waitpid(child, &status, 0), child);
	DO(status);
}

#define CASE(fn) cmocka_unit_test_setup_teardown(fn, enter, leave)

int
main(void)
{
	const struct CMUnitTest cases[] = {
		CASE(files_stay_when_the_folder_moves),
		CASE(a_system_stays_as_it_was_made),
		CASE(a_killed_program_loses_nothing),
		CASE(killed_while_the_system_is_made),
		CASE(a_second_opener_is_refused),
		CASE(signals_are_left_to_the_program),
		CASE(no_file_of_the_system_becomes_a_standard_stream),
		CASE(what_cannot_be_made_leaves_no_files),
		CASE(files_of_others_are_left_alone),
		CASE(a_part_of_a_system_is_refused),
	};

	return cmocka_run_group_tests(cases, NULL, NULL);
}
