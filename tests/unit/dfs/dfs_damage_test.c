/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * <daos_damage.h>, in a file system without redundancy whose pool lacks one rank. Each list is compared with what reads of the
 * single chunks and names return, which fail at once because an administrator has excluded the rank.
 */
#include "testcluster.h"

#include <daos/dfs_lib_int.h>
#include <daos_damage.h>
#include <daos_fs.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include "dfs/dfs_ext.h"
#include "dfs/dfs_loss.h"
#include "dfs/dir/dfs_split.h"
#include "pool/pool_internal.h"

#define RANK_NR     4u
#define CHUNK_BYTES 4096u
#define DIR_NR      8u
#define FILE_NR     12u /* in each directory */
#define ROW_MAX     256u

static struct {
	struct testcluster *tc;
	struct client      *client;
	uint32_t            tgt_nr; /* of each rank */
	uuid_t              pool;
	daos_handle_t       poh, coh;
	dfs_t              *fs;
	dfs_obj_t          *dirs[DIR_NR], *files[DIR_NR][FILE_NR];
} world;

struct rows {
	uint32_t          nr;
	struct dfs_damage v[ROW_MAX];
	char              paths[ROW_MAX][32];
};

/** Files end inside a chunk and at its boundary, and one is empty. */
static daos_size_t
size_of_file(uint32_t nr)
{
	return nr / 2 * CHUNK_BYTES + (nr % 2) * 100;
}

static void
file_create(uint32_t dir, uint32_t nr)
{
	static char data[FILE_NR * CHUNK_BYTES];
	d_iov_t     iov;
	char        name[16];

	snprintf(name, sizeof(name), "f%u", nr);
	assert_int_equal(
		dfs_open(world.fs, world.dirs[dir], name, S_IFREG | 0644, O_RDWR | O_CREAT, OC_SX, 0, NULL, &world.files[dir][nr]),
		0);
	d_iov_set(&iov, data, size_of_file(nr));
	if (iov.iov_len > 0)
		assert_int_equal(dfs_write(world.fs, world.files[dir][nr], &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, 0, NULL),
				 0);
}

/** The root and every other directory span all ranks, so each exclusion leaves some of their names. */
static int
world_start(void **state)
{
	dfs_attr_t attr = {.da_chunk_size = CHUNK_BYTES, .da_dir_oclass_id = OC_SX};
	char       name[16];

	world.tc = tc_start(&(struct tc_opts){.engine_nr = RANK_NR, .tgt_nr = world.tgt_nr});
	tc_pool_create(world.tc, "pool", world.pool);
	world.client = tc_client_start(world.tc);
	assert_int_equal(daos_pool_connect("pool", NULL, DAOS_PC_RW, &world.poh, NULL, NULL), 0);
	attr.da_props = tc_props("rd_fac:0");
	assert_int_equal(dfs_cont_create_with_label(world.poh, "cont", &attr, NULL, &world.coh, &world.fs), 0);
	daos_prop_free(attr.da_props);
	for (uint32_t d = 0; d < DIR_NR; d++) {
		snprintf(name, sizeof(name), "d%u", d);
		assert_int_equal(dfs_open(world.fs, NULL, name, S_IFDIR | 0755, O_RDWR | O_CREAT, d % 2 ? OC_S1 : OC_SX, 0, NULL,
					  &world.dirs[d]),
				 0);
		for (uint32_t f = 0; f < FILE_NR; f++)
			file_create(d, f);
	}
	return 0;
}

static int
world_stop(void **state)
{
	for (uint32_t d = 0; d < DIR_NR; d++) {
		for (uint32_t f = 0; f < FILE_NR; f++)
			assert_int_equal(dfs_release(world.files[d][f]), 0);
		assert_int_equal(dfs_release(world.dirs[d]), 0);
	}
	assert_int_equal(dfs_umount(world.fs), 0);
	assert_int_equal(daos_cont_close(world.coh, NULL), 0);
	assert_int_equal(daos_pool_disconnect(world.poh, NULL), 0);
	tc_client_stop(world.tc, world.client);
	tc_stop(world.tc);
	return 0;
}

MAY_YIELD static int
map_change_ult(void *arg)
{
	struct pool_map_change_in *in = arg;
	d_rank_t                   first = 0;
	crt_rpc_t                 *rpc;
	int rc = ds_pool_svc_call(&(d_rank_list_t){.rl_ranks = &first, .rl_nr = 1}, POOL_OPC(POOL_MAP_CHANGE), in, sizeof(*in), 60,
				  &rpc);

	if (rc == 0)
		crt_req_decref(rpc);
	return rc;
}

static void
map_change(enum pool_map_change change, d_rank_t rank)
{
	struct pool_map_change_in in = {.change = change, .ranks = &(d_rank_list_t){.rl_ranks = &rank, .rl_nr = 1}, .force = true};

	uuid_copy(in.pool.b, world.pool);
	assert_int_equal(dss_ult_execute(tc_engine(world.tc, 0), DSS_TAG_SYS, map_change_ult, &in), 0);
}

static int
row_keep(const struct dfs_damage *damage, void *arg)
{
	struct rows *rows = arg;

	assert_true(rows->nr < ROW_MAX);
	assert_int_equal(damage->dd_damage, DAOS_DAMAGE_WAITING);
	snprintf(rows->paths[rows->nr], sizeof(rows->paths[0]), "%s", damage->dd_path);
	rows->v[rows->nr++] = *damage;
	return 0;
}

static const struct dfs_damage *
row_find(const struct rows *rows, const char *path, enum dfs_damage_part part)
{
	for (uint32_t i = 0; i < rows->nr; i++)
		if (strcmp(rows->paths[i], path) == 0 && rows->v[i].dd_part == part)
			return &rows->v[i];
	return NULL;
}

static bool
name_is_readable(dfs_obj_t *dir, const char *name)
{
	dfs_obj_t *obj;
	int        rc = dfs_lookup_rel(world.fs, dir, name, O_RDONLY, &obj, NULL, NULL);

	assert_true(rc == 0 || rc == EIO);
	return rc == 0 && dfs_release(obj) == 0;
}

static bool
chunk_is_readable(daos_handle_t coh, daos_obj_id_t oid, uint64_t chunk)
{
	uint64_t      key = chunk + 1;
	d_iov_t       dkey;
	daos_iod_t    iod = {.iod_type = DAOS_IOD_ARRAY, .iod_nr = 1, .iod_recxs = &(daos_recx_t){.rx_nr = 1}};
	daos_handle_t oh;
	int           rc;

	d_iov_set(&dkey, &key, sizeof(key));
	d_iov_set(&iod.iod_name, "0", 1);
	assert_int_equal(daos_obj_open(coh, oid, DAOS_OO_RO, &oh, NULL), 0);
	rc = daos_obj_fetch(oh, DAOS_TX_NONE, 0, &dkey, 1, &iod, NULL, NULL, NULL);
	assert_int_equal(daos_obj_close(oh, NULL), 0);
	assert_true(rc == 0 || rc == -DER_RF);
	return rc == 0;
}

/** Returns how many rows the file has. A file that ends at a boundary might continue in the next chunk, so that one counts. */
static uint32_t
file_compare(const struct rows *rows, uint32_t dir, uint32_t nr)
{
	const struct dfs_damage *row;
	enum daos_damage         damage;
	daos_obj_id_t            oid;
	bool                     is_intact = true;
	char                     path[32];

	assert_int_equal(dfs_obj2id(world.files[dir][nr], &oid), 0);
	assert_int_equal(daos_obj_query_damage(world.coh, oid, &damage), 0);
	assert_int_equal(damage, DAOS_DAMAGE_WAITING);
	for (uint64_t chunk = 0; chunk <= size_of_file(nr) / CHUNK_BYTES; chunk++)
		is_intact = chunk_is_readable(world.coh, oid, chunk) && is_intact;
	snprintf(path, sizeof(path), "/d%u/f%u", dir, nr);
	row = row_find(rows, path, is_intact ? DFS_DAMAGE_FILE_SIZE : DFS_DAMAGE_FILE);
	assert_non_null(row);
	assert_memory_equal(&row->dd_oid, &oid, sizeof(oid));
	if (is_intact || row->dd_size != DFS_DAMAGE_SIZE_UNKNOWN)
		assert_int_equal(row->dd_size, size_of_file(nr));
	return 1;
}

/** Without the superblock the chunk size is unknown, so only the kinds of rows can be compared. */
static uint32_t
dir_compare(const struct rows *rows, uint32_t dir, bool has_super)
{
	uint32_t row_nr = 0, missing_nr = 0;
	char     name[32];

	for (uint32_t f = 0; f < FILE_NR; f++) {
		snprintf(name, sizeof(name), "f%u", f);
		if (!name_is_readable(world.dirs[dir], name))
			missing_nr++;
		else
			row_nr += has_super ? file_compare(rows, dir, f) : 1;
	}
	snprintf(name, sizeof(name), "/d%u", dir);
	assert_int_equal(row_find(rows, name, DFS_DAMAGE_DIRECTORY) != NULL, missing_nr > 0 || dir % 2 == 0);
	return row_nr + (row_find(rows, name, DFS_DAMAGE_DIRECTORY) != NULL);
}

static void
list_is_empty(void)
{
	static struct rows rows;

	assert_int_equal(dfs_list_damaged(world.poh, world.coh, row_keep, &rows), 0);
	assert_int_equal(rows.nr, 0);
}

static void
wait_for_resync(void)
{
	daos_pool_info_t info = {0};

	do
		assert_int_equal(daos_pool_query(world.poh, NULL, &info, NULL, NULL), 0);
	while (info.pi_rebuild_st.rs_state != DRS_COMPLETED);
	assert_int_equal(info.pi_rebuild_st.rs_flags, 0);
}

/** Each rank is excluded in turn, so one of the rounds lacks the superblock. */
static void
test_list_agrees_with_reads(void **state)
{
	static struct rows rows;
	uint32_t           without_super_nr = 0, all_row_nr = 0;
	daos_pool_info_t   info = {0};
	char               name[16];

	list_is_empty();
	for (d_rank_t rank = 0; rank < RANK_NR; rank++) {
		uint32_t row_nr;
		bool     has_super;

		rows.nr = 0;
		map_change(POOL_MAP_EXCLUDE, rank);
		assert_int_equal(dfs_list_damaged(world.poh, world.coh, row_keep, &rows), 0);
		assert_int_equal(daos_pool_query(world.poh, NULL, &info, NULL, NULL), 0);
		assert_int_equal(info.pi_rebuild_st.rs_flags, DAOS_RSF_DEGRADED | DAOS_RSF_DATA_WAITING);
		has_super = row_find(&rows, "/", DFS_DAMAGE_SUPERBLOCK) == NULL;
		without_super_nr += !has_super;
		row_nr = !has_super + (row_find(&rows, "/", DFS_DAMAGE_DIRECTORY) != NULL);
		for (uint32_t d = 0; d < DIR_NR; d++) {
			snprintf(name, sizeof(name), "d%u", d);
			row_nr += name_is_readable(NULL, name) ? dir_compare(&rows, d, has_super) : 0;
		}
		assert_int_equal(rows.nr, row_nr);
		all_row_nr += row_nr;
		map_change(POOL_MAP_REINTEGRATE, rank);
		wait_for_resync();
		list_is_empty();
	}
	assert_int_equal(without_super_nr, 1);
	assert_true(all_row_nr > DIR_NR * FILE_NR);
}

/** The decider of a transaction would wait for the missing group. One of the ranks does not hold that decider. */
static void
test_a_truncation_fails_at_once(void **state)
{
	dfs_obj_t  *file = world.files[0][FILE_NR - 1];
	daos_size_t size;

	for (d_rank_t rank = 0; rank < 2; rank++) {
		map_change(POOL_MAP_EXCLUDE, rank);
		assert_int_equal(dfs_get_size(world.fs, file, &size), EIO); /* The client learns of the exclusion. */
		assert_int_equal(dfs_punch(world.fs, file, 0, DFS_MAX_FSIZE), EIO);
		map_change(POOL_MAP_REINTEGRATE, rank);
		wait_for_resync();
		assert_int_equal(dfs_get_size(world.fs, file, &size), 0);
		assert_int_equal(size, size_of_file(FILE_NR - 1));
	}
}

static bool
file_is_readable(dfs_t *fs, dfs_obj_t *file, uint32_t nr)
{
	static char data[FILE_NR * CHUNK_BYTES];
	daos_size_t bytes;
	struct stat st;
	d_iov_t     iov;

	d_iov_set(&iov, data, MAX_OF(size_of_file(nr), 1u));
	return dfs_read(fs, file, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, 0, &bytes, NULL) == 0 &&
	       dfs_stat_data(fs, file, &st) == 0;
}

static void
progressive_files_create(daos_handle_t *ret_coh, dfs_t **ret_fs, dfs_obj_t *ret_files[2 * FILE_NR])
{
	static char data[FILE_NR * CHUNK_BYTES];
	dfs_attr_t  attr = {.da_chunk_size = CHUNK_BYTES, .da_dir_oclass_id = OC_SX, .da_props = tc_props("rd_fac:0")};
	d_iov_t     iov;
	char        name[16];

	assert_int_equal(dfs_cont_create_with_label(world.poh, "progressive", &attr, NULL, ret_coh, ret_fs), 0);
	daos_prop_free(attr.da_props);
	for (uint32_t f = 0; f < 2 * FILE_NR; f++) {
		snprintf(name, sizeof(name), "f%u", f);
		assert_int_equal(dfs_open(*ret_fs, NULL, name, S_IFREG | 0644, O_RDWR | O_CREAT, 0, 0, NULL, &ret_files[f]), 0);
		d_iov_set(&iov, data, size_of_file(f % FILE_NR));
		assert_int_equal(dfs_write(*ret_fs, ret_files[f], &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, 0, NULL), 0);
	}
}

/** A progressive file whose name can be read is listed exactly if reading it or asking for its size fails. */
static void
test_progressive_files_are_listed(void **state)
{
	static struct rows rows;
	dfs_obj_t         *files[2 * FILE_NR], *found;
	daos_handle_t      coh;
	dfs_t             *fs;
	uint32_t           counts[2] = {0}; /* of files that are not readable, and that are */
	char               path[16];

	progressive_files_create(&coh, &fs, files);
	for (d_rank_t rank = 0; rank < RANK_NR; rank++) {
		rows.nr = 0;
		map_change(POOL_MAP_EXCLUDE, rank);
		assert_int_equal(dfs_list_damaged(world.poh, coh, row_keep, &rows), 0);
		for (uint32_t f = 0; f < 2 * FILE_NR; f++) {
			const struct dfs_damage *row;

			snprintf(path, sizeof(path), "/f%u", f);
			if (dfs_lookup_rel(fs, NULL, path + 1, O_RDONLY, &found, NULL, NULL) != 0)
				continue;
			row = row_find(&rows, path, DFS_DAMAGE_FILE) ?: row_find(&rows, path, DFS_DAMAGE_FILE_SIZE);
			assert_int_equal(row == NULL, file_is_readable(fs, found, f % FILE_NR));
			assert_true(row == NULL || row->dd_size == DFS_DAMAGE_SIZE_UNKNOWN ||
				    row->dd_size == size_of_file(f % FILE_NR));
			counts[row == NULL]++;
			assert_int_equal(dfs_release(found), 0);
		}
		map_change(POOL_MAP_REINTEGRATE, rank);
		wait_for_resync();
	}
	assert_true(counts[0] > 0 && counts[1] > 0);
	for (uint32_t f = 0; f < 2 * FILE_NR; f++)
		assert_int_equal(dfs_release(files[f]), 0);
	assert_int_equal(dfs_umount(fs), 0);
	assert_int_equal(daos_cont_close(coh, NULL), 0);
}

#define SPLIT_FILE_NR 40u

/** Creates /d in a new container, splits it after its first file, and adds the others. Each file has one byte. */
static void
split_dir_create(daos_handle_t *ret_coh, dfs_t **ret_fs, dfs_obj_t **ret_dir)
{
	dfs_attr_t    attr = {.da_props = tc_props("rd_fac:0")};
	daos_obj_id_t oid;
	d_iov_t       iov;

	assert_int_equal(dfs_cont_create_with_label(world.poh, "split", &attr, NULL, ret_coh, ret_fs), 0);
	daos_prop_free(attr.da_props);
	assert_int_equal(dfs_open(*ret_fs, NULL, "d", S_IFDIR | 0755, O_RDWR | O_CREAT, 0, 0, NULL, ret_dir), 0);
	assert_int_equal(dfs_obj2id(*ret_dir, &oid), 0);
	d_iov_set(&iov, "x", 1);
	for (uint32_t f = 0; f < SPLIT_FILE_NR; f++) {
		dfs_obj_t *file;
		char       name[16];

		snprintf(name, sizeof(name), "f%u", f);
		assert_int_equal(dfs_open(*ret_fs, *ret_dir, name, S_IFREG | 0644, O_RDWR | O_CREAT, OC_SX, 0, NULL, &file), 0);
		assert_int_equal(dfs_write(*ret_fs, file, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, 0, NULL), 0);
		assert_int_equal(dfs_release(file), 0);
		assert_int_equal(dfs_dir_split(*ret_fs, oid), 0);
	}
}

/** The tail spans all ranks. While the head is intact, each unreadable file in an intact group of the tail is listed as well. */
static void
test_a_split_directory_is_listed(void **state)
{
	static struct rows rows;
	daos_handle_t      coh;
	dfs_t             *fs;
	dfs_obj_t         *dir, *file;
	uint32_t           file_row_nr = 0;
	char               path[16];

	split_dir_create(&coh, &fs, &dir);
	for (d_rank_t rank = 0; rank < RANK_NR; rank++) {
		const struct dfs_damage *row;
		daos_obj_id_t            oid;

		rows.nr = 0;
		map_change(POOL_MAP_EXCLUDE, rank);
		assert_int_equal(dfs_list_damaged(world.poh, coh, row_keep, &rows), 0);
		row = row_find(&rows, "/d", DFS_DAMAGE_DIRECTORY);
		assert_true(row != NULL || row_find(&rows, "/", DFS_DAMAGE_DIRECTORY) != NULL);
		for (uint32_t f = 0; f < SPLIT_FILE_NR && row != NULL && obj_split_is_tail(row->dd_oid); f++) {
			snprintf(path, sizeof(path), "/d/f%u", f);
			if (dfs_lookup_rel(fs, dir, path + strlen("/d/"), O_RDONLY, &file, NULL, NULL) != 0)
				continue;
			assert_int_equal(dfs_obj2id(file, &oid), 0);
			assert_int_equal(row_find(&rows, path, DFS_DAMAGE_FILE) == NULL, chunk_is_readable(coh, oid, 0));
			file_row_nr += !chunk_is_readable(coh, oid, 0);
			assert_int_equal(dfs_release(file), 0);
		}
		map_change(POOL_MAP_REINTEGRATE, rank);
		wait_for_resync();
	}
	assert_true(file_row_nr > 0);
	assert_int_equal(dfs_release(dir), 0);
	assert_int_equal(dfs_umount(fs), 0);
	assert_int_equal(daos_cont_close(coh, NULL), 0);
}

static int
row_refuse(const struct dfs_damage *damage, void *arg)
{
	++*(uint32_t *)arg;
	return EIO;
}

static void
test_errors_end_the_list(void **state)
{
	enum daos_damage damage;
	uint32_t         call_nr = 0;

	assert_int_equal(dfs_list_damaged(world.poh, world.coh, NULL, NULL), EINVAL);
	assert_int_equal(daos_obj_query_damage(world.coh, (daos_obj_id_t){0}, NULL), -DER_INVAL);
	assert_int_equal(daos_obj_query_damage(world.poh, (daos_obj_id_t){0}, &damage), -DER_NO_HDL);
	map_change(POOL_MAP_EXCLUDE, 1);
	assert_int_equal(dfs_list_damaged(world.poh, world.coh, row_refuse, &call_nr), EIO);
	assert_int_equal(call_nr, 1);
	map_change(POOL_MAP_REINTEGRATE, 1);
	wait_for_resync();
}

/* ---- calls of a client that has not yet heard of an accepted loss ---- */

#define LAST_CHUNK  6u
#define WHOLE_BYTES ((LAST_CHUNK + 1) * CHUNK_BYTES)

/** A short exclusion of @rank shows a file that has LAST_CHUNK there, and the chunks 0 and LAST_CHUNK - 1 elsewhere. */
static dfs_obj_t *
file_find_ending_on(d_rank_t rank)
{
	dfs_obj_t    *found = NULL;
	daos_obj_id_t oid;

	map_change(POOL_MAP_EXCLUDE, rank);
	for (uint32_t i = 0; i < DIR_NR * FILE_NR && found == NULL; i++) {
		assert_int_equal(dfs_obj2id(world.files[i / FILE_NR][i % FILE_NR], &oid), 0);
		if (chunk_is_readable(world.coh, oid, 0) && chunk_is_readable(world.coh, oid, LAST_CHUNK - 1) &&
		    !chunk_is_readable(world.coh, oid, LAST_CHUNK))
			found = world.files[i / FILE_NR][i % FILE_NR];
	}
	map_change(POOL_MAP_REINTEGRATE, rank);
	wait_for_resync();
	assert_non_null(found);
	return found;
}

/** Another pool handle, which has its own map, waits until all groups of @file continue on other ranks. */
static void
last_rank_give_up(dfs_obj_t *file)
{
	daos_prop_t  *props = tc_props("rd_fac:1"); /* A pool without any redundancy does not rebuild. */
	daos_handle_t poh, coh;
	daos_obj_id_t oid;
	dfs_t        *fs;

	assert_int_equal(daos_cont_create_with_label(world.poh, "redundant", props, NULL, NULL), 0);
	daos_prop_free(props);
	assert_int_equal(dfs_obj2id(file, &oid), 0);
	assert_int_equal(daos_pool_connect("pool", NULL, DAOS_PC_RO, &poh, NULL, NULL), 0);
	assert_int_equal(daos_cont_open(poh, "cont", DAOS_COO_RO, &coh, NULL, NULL), 0);
	assert_int_equal(dfs_mount(poh, coh, O_RDONLY, &fs), 0);
	map_change(POOL_MAP_EXCLUDE, RANK_NR - 1);
	map_change(POOL_MAP_ACCEPT_LOSS, RANK_NR - 1);
	map_change(POOL_MAP_REBUILD, RANK_NR - 1);
	do
		assert_int_equal(daos_pool_query(poh, NULL, &(daos_pool_info_t){0}, NULL, NULL), 0);
	while (dfs_get_size_by_oid(fs, oid, CHUNK_BYTES, &(daos_size_t){0}) != 0);
	assert_int_equal(dfs_umount(fs), 0);
	assert_int_equal(daos_cont_close(coh, NULL), 0);
	assert_int_equal(daos_pool_disconnect(poh, NULL), 0);
}

/** Returns a file of @bytes that has lost the group of LAST_CHUNK. The client still has the pool map from before. */
static dfs_obj_t *
last_chunk_lose(size_t bytes)
{
	static char data[WHOLE_BYTES];
	dfs_obj_t  *file = file_find_ending_on(RANK_NR - 1);
	d_iov_t     iov;

	d_iov_set(&iov, memset(data, 'x', bytes), bytes);
	assert_int_equal(dfs_write(world.fs, file, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, 0, NULL), 0);
	last_rank_give_up(file);
	return file;
}

static int
whole_read(dfs_obj_t *file, daos_event_t *ev)
{
	static char        data[WHOLE_BYTES];
	static d_iov_t     iov = {data, sizeof(data), sizeof(data)};
	static d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	static daos_size_t bytes;

	return dfs_read(world.fs, file, &sgl, 0, &bytes, ev);
}

static int
result_keep(void *ret_rc, daos_event_t *ev, int rc)
{
	*(int *)ret_rc = rc;
	return 0;
}

static void
test_a_read_with_an_event_reports_a_new_loss(void **state)
{
	dfs_obj_t   *file = last_chunk_lose(WHOLE_BYTES);
	daos_event_t ev;
	bool         is_done = false;
	int          heard_rc = 0;

	assert_int_equal(daos_event_init(&ev, DAOS_HDL_INVAL, NULL), 0);
	assert_int_equal(daos_event_register_comp_cb(&ev, result_keep, &heard_rc), 0);
	assert_int_equal(whole_read(file, &ev), 0);
	assert_int_equal(daos_event_test(&ev, DAOS_EQ_WAIT, &is_done), 0);
	assert_int_equal(ev.ev_error, EIO);
	assert_int_equal(heard_rc, -DER_DATA_LOSS);
	assert_int_equal(daos_event_fini(&ev), 0);
}

static void
test_an_append_does_not_cover_a_new_loss(void **state)
{
	dfs_obj_t *file = last_chunk_lose(WHOLE_BYTES);

	assert_int_equal(dfs_append(world.fs, file, "y", 1, &(daos_off_t){0}, &(size_t){0}), EIO);
	assert_int_equal(whole_read(file, NULL), EIO);
}

static void
test_an_append_into_a_lost_group_keeps_an_intact_end(void **state)
{
	dfs_obj_t *file = last_chunk_lose(LAST_CHUNK * CHUNK_BYTES - 1), *again;

	assert_int_equal(dfs_append(world.fs, file, "yy", 2, &(daos_off_t){0}, &(size_t){0}), 0);
	assert_int_equal(dfs_dup(world.fs, file, O_RDONLY, &again), 0);
	assert_int_equal(dfs_loss_check_end(again), 0);
	assert_int_equal(dfs_release(again), 0);
}

/** The punch ends where the file now seems to end, so it says nothing about the lost bytes. */
static void
test_a_punch_does_not_give_up_a_lost_end(void **state)
{
	dfs_obj_t  *file = last_chunk_lose(WHOLE_BYTES);
	daos_size_t size;

	assert_int_equal(dfs_get_size(world.fs, file, &size), 0);
	assert_in_range(size, CHUNK_BYTES, WHOLE_BYTES - CHUNK_BYTES);
	assert_int_equal(dfs_punch(world.fs, file, 1, size - 1), EIO);
	assert_int_equal(whole_read(file, NULL), EIO);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_list_agrees_with_reads),
		cmocka_unit_test(test_progressive_files_are_listed),
		cmocka_unit_test(test_a_truncation_fails_at_once),
		cmocka_unit_test(test_errors_end_the_list),
	};
	const struct CMUnitTest split_tests[] = {cmocka_unit_test(test_a_split_directory_is_listed)};
	const struct CMUnitTest loss_tests[] = {
		cmocka_unit_test_setup_teardown(test_a_read_with_an_event_reports_a_new_loss, world_start, world_stop),
		cmocka_unit_test_setup_teardown(test_an_append_does_not_cover_a_new_loss, world_start, world_stop),
		cmocka_unit_test_setup_teardown(test_an_append_into_a_lost_group_keeps_an_intact_end, world_start, world_stop),
		cmocka_unit_test_setup_teardown(test_a_punch_does_not_give_up_a_lost_end, world_start, world_stop),
	};
	int failed_nr;

	world.tgt_nr = 1;
	failed_nr = cmocka_run_group_tests_name("dfs/damage", tests, world_start, world_stop);
	failed_nr += cmocka_run_group_tests_name("dfs/damage, accepted", loss_tests, NULL, NULL);
	world.tgt_nr = DFS_SPLIT_TARGET_NR_MIN / RANK_NR;
	return failed_nr + cmocka_run_group_tests_name("dfs/damage, split", split_tests, world_start, world_stop);
}
