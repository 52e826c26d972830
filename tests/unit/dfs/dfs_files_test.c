/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What DFUSE asks of files beside the public interface: appends of many at once, holes, times of
 * directories. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <daos.h>
#include <daos_fs.h>
#include "cart/crt_fault.h"
#include "dc/dc.h"
#include "dc/dc_outage.h"
#include "dfs/dfs_ext.h"
#include "dfs/names/dfs_receipt.h"
#include "engine/engine.h"
#include "object/client/obj_client_int.h"
#include "platform/platform.h"
#include "testcluster.h"

#define CHUNK     4096 /* small, so that appends often cross a border */
#define WRITER_NR 6
#define LINE_NR   200

static struct testcluster *tc;
static struct client      *client;
static daos_handle_t       poh, coh;
static dfs_t              *fs;

static int
start(void **state)
{
	(void)state;
	tc = tc_start(&(struct tc_opts){.engine_nr = 1, .tgt_nr = 2, .dev_bytes = 512u << 20});
	tc_pool_create(tc, "pool", NULL);
	client = tc_client_start(tc);
	assert_int_equal(daos_pool_connect("pool", NULL, DAOS_PC_RW, &poh, NULL, NULL), 0);
	assert_int_equal(dfs_cont_create_with_label(poh, "cont", &(dfs_attr_t){.da_props = tc_env_props()}, NULL, &coh, &fs), 0);
	return 0;
}

static int
stop(void **state)
{
	(void)state;
	assert_int_equal(dfs_umount(fs), 0);
	assert_int_equal(daos_cont_close(coh, NULL), 0);
	assert_int_equal(daos_pool_disconnect(poh, NULL), 0);
	tc_client_stop(tc, client);
	tc_stop(tc);
	return 0;
}

static dfs_obj_t *
make(dfs_obj_t *dir, const char *name)
{
	dfs_obj_t *obj;

	assert_int_equal(dfs_open(fs, dir, name, S_IFREG | 0600, O_CREAT | O_EXCL | O_RDWR, OC_SX,
				  CHUNK, NULL, &obj),
			 0);
	return obj;
}

static void
end(dfs_obj_t *obj, const char *name)
{
	assert_int_equal(dfs_release(obj), 0);
	assert_int_equal(dfs_remove(fs, NULL, name, true, NULL), 0);
}

static void
append(dfs_obj_t *f, const void *buf, size_t bytes, daos_off_t expected_off)
{
	daos_off_t off;
	size_t     got;

	assert_int_equal(dfs_append(fs, f, buf, bytes, &off, &got), 0);
	assert_int_equal(off, expected_off);
	assert_int_equal(got, bytes);
}

static daos_size_t
read_all(dfs_obj_t *f, char *buf, size_t room)
{
	d_iov_t     iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_size_t got;

	d_iov_set(&iov, buf, room);
	assert_int_equal(dfs_read(fs, f, &sgl, 0, &got, NULL), 0);
	return got;
}

static void
write_at(dfs_obj_t *f, const void *buf, size_t bytes, daos_off_t off)
{
	d_iov_t     iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	d_iov_set(&iov, (void *)buf, bytes);
	assert_int_equal(dfs_write(fs, f, &sgl, off, NULL), 0);
}

/* ---- appends ---- */

struct writer {
	struct plat_thread *thread;
	dfs_obj_t          *file;
	int                 id, errors;
};

/** A line says who wrote it, which one it is, and how long it is: from a few bytes to more than two
 * chunks. */
static size_t
line_make(char *buf, int id, int nr)
{
	static const size_t sizes[] = {20, 75, 1000, 4096, 9000};
	size_t              bytes = sizes[(id + nr) % 5];

	memset(buf, 'a' + id, bytes);
	snprintf(buf, bytes, "%d %d %zu", id, nr, bytes);
	buf[bytes - 1] = '\n';
	return bytes;
}

static void
write_lines(void *arg)
{
	struct writer *w = arg;
	char          *line = malloc(10000);
	daos_off_t     off;
	size_t         bytes, got;

	client_set_current(client);
	for (int i = 0; i < LINE_NR; i++) {
		bytes = line_make(line, w->id, i);
		if (dfs_append(fs, w->file, line, bytes, &off, &got) != 0 || got != bytes)
			w->errors++;
	}
	free(line);
}

static void
appends_at_once(void **state)
{
	const size_t  room = WRITER_NR * LINE_NR * 9000;
	struct writer writers[WRITER_NR] = {0};
	dfs_obj_t    *f = make(NULL, "log");
	char         *all = malloc(room), *line = malloc(10000);
	int           seen[WRITER_NR] = {0}, id, nr;
	size_t        size, bytes, at = 0;

	(void)state;
	for (int i = 0; i < WRITER_NR; i++) {
		writers[i].id = i;
		writers[i].file = f;
		assert_int_equal(
			plat_thread_create("writer", write_lines, &writers[i], &writers[i].thread), 0);
	}
	for (int i = 0; i < WRITER_NR; i++) {
		plat_thread_join(writers[i].thread);
		assert_int_equal(writers[i].errors, 0);
	}
	size = read_all(f, all, room);
	while (at < size) { /* each line is whole, and those of one writer are in order */
		assert_int_equal(sscanf(all + at, "%d %d %zu", &id, &nr, &bytes), 3);
		assert_in_range(id, 0, WRITER_NR - 1);
		assert_int_equal(nr, seen[id]++);
		assert_int_equal(line_make(line, id, nr), bytes);
		assert_memory_equal(all + at, line, bytes);
		at += bytes;
	}
	for (int i = 0; i < WRITER_NR; i++)
		assert_int_equal(seen[i], LINE_NR);
	end(f, "log");
	free(all);
	free(line);
}

/** An append goes where the file ends, whoever made it so. */
static void
appends_find_the_end(void **state)
{
	dfs_obj_t *f = make(NULL, "ends");
	char       buf[64];

	(void)state;
	append(f, "one", 3, 0);
	write_at(f, "x", 1, 3 * CHUNK + 10);
	append(f, "two", 3, 3 * CHUNK + 11);
	assert_int_equal(dfs_punch(fs, f, 2, DFS_MAX_FSIZE), 0);
	append(f, "three", 5, 2);
	assert_int_equal(read_all(f, buf, sizeof(buf)), 7);
	assert_memory_equal(buf, "onthree", 7);
	assert_int_equal(dfs_punch(fs, f, CHUNK, DFS_MAX_FSIZE), 0);
	append(f, "four", 4, CHUNK);
	assert_int_equal(dfs_punch(fs, f, 0, DFS_MAX_FSIZE), 0);
	append(f, "five", 4, 0);
	end(f, "ends");
}

/** A client of an earlier release has died between the two chunks of an append, and left its note. */
static void
a_dead_client_is_passed(void **state)
{
	static char   full[CHUNK], mark = 1;
	uint64_t      dkey_nr = 1;
	dfs_obj_t    *f = make(NULL, "dead");
	daos_iod_t    iod = {.iod_type = DAOS_IOD_SINGLE, .iod_size = 1, .iod_nr = 1};
	d_iov_t       dkey, iov;
	d_sg_list_t   sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_obj_id_t oid;
	daos_handle_t oh;

	(void)state;
	append(f, full, CHUNK, 0);
	assert_int_equal(dfs_obj2id(f, &oid), 0);
	assert_int_equal(daos_obj_open(coh, oid, DAOS_OO_RW, &oh, NULL), 0);
	d_iov_set(&dkey, &dkey_nr, sizeof(dkey_nr));
	d_iov_set(&iod.iod_name, "append", 6);
	d_iov_set(&iov, &mark, 1);
	assert_int_equal(daos_obj_update(oh, DAOS_TX_NONE, 0, &dkey, 1, &iod, &sgl, NULL), 0);
	assert_int_equal(daos_obj_close(oh, NULL), 0);
	append(f, "next", 4, CHUNK);
	end(f, "dead");
}

/** A truncation that is interrupted, or that overtakes the punch of a hole, leaves such a chunk behind the end. */
static void
an_append_enters_a_punched_chunk(void **state)
{
	dfs_obj_t    *f = make(NULL, "punched");
	char          full[CHUNK] = {1}, all[2 * CHUNK];
	uint64_t      dkey_nr = 2;
	d_iov_t       dkey;
	daos_recx_t   recx = {.rx_nr = 1};
	daos_iod_t    iod = {.iod_type = DAOS_IOD_ARRAY, .iod_nr = 1, .iod_recxs = &recx};
	daos_obj_id_t oid;
	daos_handle_t oh;

	append(f, "abc", 3, 0);
	assert_int_equal(dfs_punch(fs, f, CHUNK + 1, DFS_MAX_FSIZE), 0);
	assert_int_equal(dfs_obj2id(f, &oid), 0);
	assert_int_equal(daos_obj_open(coh, oid, DAOS_OO_RW, &oh, NULL), 0);
	d_iov_set(&dkey, &dkey_nr, sizeof(dkey_nr));
	d_iov_set(&iod.iod_name, "0", 1);
	assert_int_equal(daos_obj_update(oh, DAOS_TX_NONE, 0, &dkey, 1, &iod, NULL, NULL), 0);
	assert_int_equal(daos_obj_close(oh, NULL), 0);
	append(f, full, CHUNK, 3);
	assert_int_equal(read_all(f, all, sizeof(all)), CHUNK + 3);
	assert_memory_equal(all + 3, full, CHUNK);
	end(f, "punched");
}

#define LARGE_BYTES (1000 * CHUNK) /* the most that one transaction stores */

static void
write_large(void *arg)
{
	struct writer *w = arg;
	char          *record = memset(malloc(LARGE_BYTES + 1), 'a' + w->id, LARGE_BYTES + 1);
	daos_off_t     off;
	size_t         got;

	client_set_current(client);
	w->errors = dfs_append(fs, w->file, record, LARGE_BYTES + 1, &off, &got) != 0 || got != LARGE_BYTES;
	free(record);
}

static void
large_appends_store_one_whole_piece(void **state)
{
	struct writer writers[2];
	dfs_obj_t    *f = make(NULL, "large");
	char         *all = malloc(3 * LARGE_BYTES);

	for (int i = 0; i < 2; i++) {
		writers[i] = (struct writer){.id = i, .file = f};
		assert_int_equal(plat_thread_create("writer", write_large, &writers[i], &writers[i].thread), 0);
	}
	for (int i = 0; i < 2; i++) {
		plat_thread_join(writers[i].thread);
		assert_int_equal(writers[i].errors, 0);
	}
	assert_int_equal(read_all(f, all, 2 * LARGE_BYTES + 1), 2 * LARGE_BYTES);
	assert_int_equal(all[0] + all[LARGE_BYTES], 'a' + 'b');
	assert_memory_equal(all, all + 1, LARGE_BYTES - 1);
	assert_memory_equal(all + LARGE_BYTES, all + LARGE_BYTES + 1, LARGE_BYTES - 1);
	end(f, "large");
	free(all);
}

/** The replies to the next update are lost for at least 127 ms. */
static void
replies_lose(void)
{
	struct crt           *crt = dss_crt(tc_engine(tc, 0));
	struct crt_fault_rule rule = {.where = CRT_FAULT_REPLY,
				      .what = CRT_FAULT_ERROR,
				      .arg = -DER_UNREACH,
				      .opc = OBJ_OPC(OBJ_OPC_UPDATE),
				      .rank = CRT_FAULT_ANY_RANK,
				      .prob_ppm = 1000000,
				      .fires_max = 7};

	crt_faults_reset(crt, 1);
	assert_int_equal(crt_fault_set(crt, &rule), 0);
	crt_faults_enable(crt, true);
}

/** The outage lasts longer than engines remember a write. */
static void
forgotten_writes_are_recognized(void **state)
{
	struct client_array_receipt receipt = {.writer = 1, .serial = 1};
	dfs_obj_t                  *f;
	char                        buf[16];

	obj_client_of(client)->resend_ns = 50 * NSEC_PER_MSEC;
	client_set_waits(client, true);
	replies_lose();
	f = make(NULL, "forgotten");
	assert_int_equal(dfs_receipt_attach(f, &receipt), 0);
	replies_lose();
	append(f, "once", 4, 0);
	dfs_receipt_detach(f, &receipt);
	client_set_waits(client, false);
	obj_client_of(client)->resend_ns = OBJ_RESEND_NS_MAX;
	assert_int_equal(read_all(f, buf, sizeof(buf)), 4);
	end(f, "forgotten");
}

/* ---- holes ---- */

static void
expect_seek(dfs_obj_t *f, daos_off_t from, bool data, int rc, daos_off_t expected)
{
	daos_off_t off = 0;

	assert_int_equal(dfs_seek(fs, f, from, data, &off), rc);
	if (rc == 0)
		assert_int_equal(off, expected);
}

static void
holes_are_found(void **state)
{
	dfs_obj_t  *f = make(NULL, "holes");
	char        buf[3 * CHUNK];
	struct stat st;

	(void)state;
	memset(buf, 'h', sizeof(buf));
	expect_seek(f, 0, true, ENXIO, 0);
	expect_seek(f, 0, false, ENXIO, 0);
	assert_int_equal(dfs_punch(fs, f, 300u << 20, DFS_MAX_FSIZE), 0);
	write_at(f, buf, 4, 200u << 20);
	write_at(f, buf, sizeof(buf), 10 * CHUNK + 5);
	expect_seek(f, 0, true, 0, 10 * CHUNK + 5);
	expect_seek(f, 0, false, 0, 0);
	expect_seek(f, 11 * CHUNK, true, 0, 11 * CHUNK);
	expect_seek(f, 10 * CHUNK + 5, false, 0, 13 * CHUNK + 5);
	expect_seek(f, 13 * CHUNK + 5, true, 0, 200u << 20);
	expect_seek(f, 200u << 20, false, 0, (200u << 20) + 4);
	expect_seek(f, (200u << 20) + 4, true, 0, (300u << 20) - 1);
	expect_seek(f, (300u << 20) - 1, false, 0, 300u << 20);
	expect_seek(f, 300u << 20, true, ENXIO, 0);
	assert_int_equal(dfs_ostat(fs, f, &st), 0);
	assert_int_equal(st.st_size, 300u << 20);
	assert_int_equal(st.st_blocks, (sizeof(buf) + 5 + 511) / 512);
	assert_int_equal(dfs_punch_hole(fs, f, 10 * CHUNK, 10 * CHUNK), 0);
	expect_seek(f, 0, true, 0, 200u << 20);
	end(f, "holes");
}

/** More chunks than are looked at for one answer. */
static void
holes_in_long_files(void **state)
{
	enum { NR = 1500 };
	dfs_obj_t  *f = make(NULL, "long");
	char        buf[CHUNK];
	struct stat st;

	(void)state;
	memset(buf, 'l', sizeof(buf));
	for (daos_off_t i = 0; i < NR; i++)
		write_at(f, buf, sizeof(buf), i * CHUNK);
	expect_seek(f, 0, false, 0, NR * CHUNK);
	assert_int_equal(dfs_ostat(fs, f, &st), 0);
	assert_int_equal(st.st_blocks, NR * CHUNK / 512);
	assert_int_equal(dfs_punch_hole(fs, f, (NR - 3) * CHUNK + 7, 2), 0);
	expect_seek(f, 0, false, 0, (NR - 3) * CHUNK + 7);
	end(f, "long");
}

/* ---- times of directories ---- */

static void
changes_inside_leave_times(void **state)
{
	struct stat st = {.st_mtim = {.tv_sec = 1577836800, .tv_nsec = 5}}, now;
	dfs_obj_t  *dir, *f;
	char        value[4];
	daos_size_t bytes = sizeof(value);

	(void)state;
	assert_int_equal(dfs_mkdir(fs, NULL, "dir", 0755, 0), 0);
	assert_int_equal(dfs_lookup(fs, "/dir", O_RDWR, &dir, NULL, NULL), 0);
	f = make(dir, "f");
	assert_int_equal(dfs_osetattr(fs, dir, &st, DFS_SET_ATTR_MTIME), 0);
	assert_int_equal(dfs_chmod(fs, dir, "f", 0640), 0);
	assert_int_equal(dfs_chown(fs, dir, "f", 3, 4, 0), 0);
	now = (struct stat){.st_mtim = {.tv_sec = 7}};
	assert_int_equal(dfs_osetattr(fs, f, &now, DFS_SET_ATTR_MTIME), 0);
	assert_int_equal(dfs_setxattr(fs, f, "user.a", "abc", 3, 0), 0);
	assert_int_equal(dfs_removexattr(fs, f, "user.a"), 0);
	assert_int_equal(dfs_getxattr(fs, f, "user.a", value, &bytes), ENODATA);
	write_at(f, "data", 4, 0);
	assert_int_equal(dfs_stat(fs, NULL, "dir", &now), 0);
	assert_int_equal(now.st_mtim.tv_sec, 1577836800);
	assert_int_equal(now.st_mtim.tv_nsec, 5);
	assert_int_equal(dfs_ostat(fs, f, &now), 0);
	assert_int_equal(now.st_mode & 0777, 0640);
	assert_int_equal(dfs_remove(fs, dir, "f", false, NULL), 0);
	assert_int_equal(dfs_stat(fs, NULL, "dir", &now), 0);
	assert_true(now.st_mtim.tv_sec > 1577836800);
	assert_int_equal(dfs_release(f), 0);
	end(dir, "dir");
}

/* ---- as public DAOS has it ---- */

static void
links_are_followed(void **state)
{
	dfs_obj_t  *f = make(NULL, "target"), *obj;
	struct stat st;
	mode_t      mode;

	(void)state;
	write_at(f, "data", 4, 0);
	assert_int_equal(
		dfs_open(fs, NULL, "link", S_IFLNK, O_CREAT | O_RDWR, 0, 0, "target", &obj), 0);
	assert_int_equal(dfs_release(obj), 0);
	assert_int_equal(dfs_lookup_rel(fs, NULL, "link", O_RDWR, &obj, &mode, &st), 0);
	assert_true(S_ISREG(mode));
	assert_int_equal(st.st_size, 4);
	assert_int_equal(dfs_release(obj), 0);
	assert_int_equal(dfs_lookup_rel(fs, NULL, "link", O_RDWR | O_NOFOLLOW, &obj, &mode, NULL),
			 0);
	assert_true(S_ISLNK(mode));
	assert_int_equal(dfs_release(obj), 0);
	assert_int_equal(dfs_lookup_rel(fs, NULL, "link", O_RDWR | O_TRUNC, &obj, NULL, &st), 0);
	assert_int_equal(st.st_size, 0);
	assert_int_equal(dfs_release(obj), 0);
	assert_int_equal(dfs_remove(fs, NULL, "link", false, NULL), 0);
	end(f, "target");
}

static void
what_is_refused(void **state)
{
	dfs_attr_t    balanced = {.da_mode = DFS_BALANCED}, attr;
	char          buf[8];
	d_iov_t       iov;
	d_sg_list_t   sgl = {.sg_nr = 1, .sg_iovs = &iov};
	dfs_obj_t    *f = make(NULL, "f"), *dir, *other;
	daos_size_t   size;
	daos_handle_t coh2;
	dfs_t        *fs2;

	(void)state;
	assert_int_equal(dfs_open(fs, NULL, "f", S_IFREG, O_RDWR | O_APPEND, 0, 0, NULL, &other),
			 ENOTSUP);
	assert_int_equal(dfs_chmod(fs, NULL, "f", S_IFDIR | 0700), EINVAL);
	assert_int_equal(dfs_chmod(fs, NULL, "f", S_IFREG | 0700), 0);
	assert_int_equal(dfs_mkdir(fs, NULL, "d", 0700, 0), 0);
	assert_int_equal(dfs_lookup(fs, "/d", O_RDWR, &dir, NULL, NULL), 0);
	d_iov_set(&iov, buf, sizeof(buf));
	assert_int_equal(dfs_read(fs, dir, &sgl, 0, &size, NULL), EINVAL);
	assert_int_equal(dfs_write(fs, dir, &sgl, 0, NULL), EINVAL);
	end(dir, "d");
	write_at(f, "12345678", 8, 0);
	iov.iov_len = 3; /* of a buffer of 8 */
	assert_int_equal(dfs_read(fs, f, &sgl, 1, &size, NULL), 0);
	assert_int_equal(size, 3);
	assert_memory_equal(buf, "234", 3);
	end(f, "f");
	assert_int_equal(dfs_query(fs, &attr), 0);
	assert_true(attr.da_dir_oclass_id != 0 && attr.da_file_oclass_id != 0);
	assert_int_equal(dfs_cont_create(poh, NULL, NULL, NULL, NULL), EINVAL);
	assert_int_equal(dfs_cont_create_with_label(poh, "balanced", &balanced, NULL, &coh2, NULL),
			 0);
	assert_int_equal(dfs_mount(poh, coh2, O_RDWR | DFS_RELAXED, &fs2), EPERM);
	assert_int_equal(dfs_mount(poh, coh2, O_RDWR | DFS_BALANCED, &fs2), 0);
	assert_int_equal(dfs_umount(fs2), 0);
	assert_int_equal(daos_cont_close(coh2, NULL), 0);
	assert_int_equal(daos_cont_destroy(poh, "balanced", 0, NULL), 0);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(appends_at_once),
		cmocka_unit_test(appends_find_the_end),
		cmocka_unit_test(a_dead_client_is_passed),
		cmocka_unit_test(an_append_enters_a_punched_chunk),
		cmocka_unit_test(large_appends_store_one_whole_piece),
		cmocka_unit_test(forgotten_writes_are_recognized),
		cmocka_unit_test(holes_are_found),
		cmocka_unit_test(holes_in_long_files),
		cmocka_unit_test(changes_inside_leave_times),
		cmocka_unit_test(links_are_followed),
		cmocka_unit_test(what_is_refused),
	};

	return cmocka_run_group_tests_name("dfs files", tests, start, stop);
}
