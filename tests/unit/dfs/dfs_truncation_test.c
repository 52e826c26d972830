/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Each request of a truncation fails in turn. The file is then a prefix of the old one, and not shorter than requested. */
#include "testcluster.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <daos.h>
#include <daos_fs.h>
#include "dc/dc_call.h"
#include "object/obj_rpc.h"

#define CHUNK     8192ul /* one stripe */
#define BYTES_MAX (400 * CHUNK)
#define OK(call)  assert_int_equal(call, 0)

static struct testcluster *tc;
static struct client      *client;
static daos_handle_t       poh, coh;
static dfs_t              *fs;
static char                old[BYTES_MAX], now[BYTES_MAX];

static struct {
	unsigned nr, fail_at; /* of requests; fail_at 0: none */
	bool     dies;        /* all later requests fail too */
	unsigned refusal_nr;  /* of updates that will find no space */
	uint32_t grp_nr;      /* that each object seems to have; 0: the true number */
} faults;

static struct {
	dfs_t     *fs;
	dfs_obj_t *file;
	void (*change)(void); /* of the file's entry; NULL: it has run */
} rival;

int __wrap_dc_req_create(tse_task_t *task, d_rank_t rank, uint32_t tag, uint32_t opc, crt_rpc_t **ret_rpc);
int __real_dc_req_create(tse_task_t *task, d_rank_t rank, uint32_t tag, uint32_t opc, crt_rpc_t **ret_rpc);
int __wrap_dc_obj_grps(struct client *cl, daos_handle_t oh, uint32_t *ret_nr);
int __real_dc_obj_grps(struct client *cl, daos_handle_t oh, uint32_t *ret_nr);

int
__wrap_dc_req_create(tse_task_t *task, d_rank_t rank, uint32_t tag, uint32_t opc, crt_rpc_t **ret_rpc)
{
	if (CRT_OPC_MOD(opc) != CRT_MOD_OBJ)
		return __real_dc_req_create(task, rank, tag, opc, ret_rpc);
	if (++faults.nr == faults.fail_at || (faults.dies && faults.nr > faults.fail_at))
		return -DER_INVAL;
	if (CRT_OPC_IDX(opc) == OBJ_OPC_UPDATE && faults.refusal_nr > 0) {
		faults.refusal_nr--;
		return -DER_NOSPACE;
	}
	return __real_dc_req_create(task, rank, tag, opc, ret_rpc);
}

int
__wrap_dc_obj_grps(struct client *cl, daos_handle_t oh, uint32_t *ret_nr)
{
	*ret_nr = faults.grp_nr;
	return faults.grp_nr != 0 ? 0 : __real_dc_obj_grps(cl, oh, ret_nr);
}

typeof(daos_tx_commit) __wrap_daos_tx_commit, __real_daos_tx_commit;

/** Before the first commit that follows the truncation, the rival writes the file and changes its entry. */
int
__wrap_daos_tx_commit(daos_handle_t th, daos_event_t *ev)
{
	void (*change)(void) = rival.change;
	daos_size_t size;
	d_iov_t     iov;

	if (change != NULL && dfs_get_size(rival.fs, rival.file, &size) == 0 && size == 0) {
		rival.change = NULL;
		d_iov_set(&iov, "new", 3);
		OK(dfs_write(rival.fs, rival.file, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, 0, NULL));
		change();
	}
	return __real_daos_tx_commit(th, ev);
}

static int
start(void **state)
{
	dfs_attr_t attr = {.da_chunk_size = CHUNK, .da_props = tc_props("rd_fac:0,ec_cell_sz:4096")};

	tc = tc_start(&(struct tc_opts){.engine_nr = 3, .tgt_nr = 2});
	tc_pool_create(tc, "pool", NULL);
	client = tc_client_start(tc);
	OK(daos_pool_connect("pool", NULL, DAOS_PC_RW, &poh, NULL, NULL));
	OK(dfs_cont_create_with_label(poh, "cont", &attr, NULL, &coh, &fs));
	daos_prop_free(attr.da_props);
	return 0;
}

static int
stop(void **state)
{
	OK(dfs_umount(fs));
	OK(daos_cont_close(coh, NULL));
	OK(daos_pool_disconnect(poh, NULL));
	tc_client_stop(tc, client);
	tc_stop(tc);
	return 0;
}

struct cut {
	size_t from, to;            /* the size of the file */
	size_t hole_from, hole_end; /* both 0: it has no hole */
};

static void
range_write(dfs_obj_t *file, size_t from, size_t end)
{
	d_iov_t iov;

	d_iov_set(&iov, memset(old + from, 'x', end - from), end - from);
	OK(dfs_write(fs, file, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, from, NULL));
}

static dfs_obj_t *
file_make(daos_oclass_id_t cid, const struct cut *cut)
{
	static unsigned nr;
	char            name[16];
	dfs_obj_t      *file;

	snprintf(name, sizeof(name), "f%u", nr++);
	OK(dfs_open(fs, NULL, name, S_IFREG | 0600, O_RDWR | O_CREAT, cid, 0, NULL, &file));
	memset(old, 0, MAX_OF(cut->from, cut->to));
	range_write(file, 0, cut->hole_from);
	range_write(file, cut->hole_end, cut->from);
	faults.nr = 0;
	return file;
}

/** Returns the size of the file. */
static size_t
prefix_check(dfs_obj_t *file, const struct cut *cut)
{
	daos_size_t bytes;
	d_iov_t     iov;

	memset(&faults, 0, sizeof(faults));
	d_iov_set(&iov, now, MAX_OF(cut->from, cut->to) + 1);
	OK(dfs_read(fs, file, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, 0, &bytes, NULL));
	assert_in_range(bytes, MIN_OF(cut->from, cut->to), MAX_OF(cut->from, cut->to));
	assert_true(memcmp(now, old, bytes) == 0);
	return bytes;
}

/** The file stays in use for as long as it is unchanged. Returns whether it has ever had a third size. */
static bool
requests_fail(daos_oclass_id_t cid, const struct cut *cut, typeof(faults) with)
{
	dfs_obj_t *file = file_make(cid, cut);
	bool       was_between = false;
	size_t     bytes;
	int        rc;

	do {
		with.fail_at++;
		faults = with;
		rc = dfs_punch(fs, file, cut->to, DFS_MAX_FSIZE);
		assert_int_equal(rc, faults.nr >= faults.fail_at ? EINVAL : 0);
		bytes = prefix_check(file, cut);
		was_between |= bytes != cut->from && bytes != cut->to;
		if (rc != 0 && (bytes != cut->from || cut->hole_end > 0)) { /* A hole may have got its zero. */
			OK(dfs_release(file));
			file = file_make(cid, cut);
		}
	} while (rc != 0);
	assert_int_equal(bytes, cut->to);
	OK(dfs_release(file));
	return was_between;
}

static const daos_oclass_id_t classes[] = {0 /* progressive */, OC_SX, OC_S1, OC_EC_2P1G2};

static void
a_file_has_its_old_size_or_the_new_one(void **state)
{
	static const struct cut cuts[] = {
		{8 * CHUNK, 0},
		{8 * CHUNK, 5},
		{8 * CHUNK, CHUNK},
		{8 * CHUNK, 2 * CHUNK + 5},
		{100, 50, 10, 90},
		{4 * CHUNK, 50, 10, 2 * CHUNK},
		{5 * CHUNK, 2 * CHUNK + 5, 10, 3 * CHUNK},
		{5 * CHUNK, 2 * CHUNK + 5, 10, 2 * CHUNK + 9},
		{5, 2 * CHUNK + 5},
	};

	for (unsigned c = 0; c < ARRAY_NR(classes); c++)
		for (unsigned i = 0; i < ARRAY_NR(cuts); i++)
			assert_false(requests_fail(classes[c], &cuts[i], (typeof(faults)){.dies = i % 2 == c % 2}));
}

static void
a_long_file_shrinks_from_its_end(void **state)
{
	assert_true(requests_fail(OC_S2, &(struct cut){300 * CHUNK, CHUNK + 5}, (typeof(faults)){0}));
}

static void
a_file_may_be_too_wide_for_a_transaction(void **state)
{
	for (unsigned c = 0; c < 2; c++)
		for (size_t to = 0; to <= 5; to += 5)
			(void)requests_fail(classes[c], &(struct cut){8 * CHUNK, to},
					    (typeof(faults)){.grp_nr = OBJ_TX_GRP_NR_MAX});
}

/** The new last byte lies in a hole, so it needs space. */
static void
a_sparse_file_frees_space_for_its_end(void **state)
{
	static const struct cut cut = {8 * CHUNK, 50, 10, 2 * CHUNK};

	for (unsigned c = 0; c < 2; c++) {
		dfs_obj_t *file = file_make(classes[c], &cut);

		faults.refusal_nr = 2;
		assert_int_equal(dfs_punch(fs, file, cut.to, DFS_MAX_FSIZE), ENOSPC);
		assert_int_equal(prefix_check(file, &cut), 3 * CHUNK);
		OK(dfs_release(file));
		(void)requests_fail(classes[c], &cut, (typeof(faults)){.refusal_nr = 1});
	}
}

/** Small writes fill the metadata, which the records of a transaction need too. */
static void
a_full_pool_allows_a_truncation(void **state)
{
	dfs_attr_t    attr = {.da_chunk_size = 1024, .da_props = tc_props("rd_fac:0")};
	daos_handle_t pool, cont;
	dfs_t        *full;
	dfs_obj_t    *file;
	daos_size_t   size;
	size_t        off = 0;
	d_iov_t       iov;
	int           rc;

	tc_pool_create_sized(tc, "full", 32u << 20, 32u << 20, NULL);
	OK(daos_pool_connect("full", NULL, DAOS_PC_RW, &pool, NULL, NULL));
	OK(dfs_cont_create_with_label(pool, "cont", &attr, NULL, &cont, &full));
	daos_prop_free(attr.da_props);
	OK(dfs_open(full, NULL, "file", S_IFREG | 0600, O_RDWR | O_CREAT, OC_S2, 0, NULL, &file));
	d_iov_set(&iov, old, 256 * 1024);
	while ((rc = dfs_write(full, file, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, off, NULL)) == 0)
		off += iov.iov_len;
	assert_int_equal(rc, ENOSPC);
	OK(dfs_punch(full, file, 5, DFS_MAX_FSIZE));
	OK(dfs_get_size(full, file, &size));
	assert_int_equal(size, 5);
	OK(dfs_write(full, file, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, 0,
		     NULL)); /* Each target knows that it can reclaim. */
	OK(dfs_release(file));
	OK(dfs_umount(full));
	OK(daos_cont_close(cont, NULL));
	OK(daos_pool_disconnect(pool, NULL));
}

static void
rival_chmod(void)
{
	OK(dfs_chmod(rival.fs, NULL, "shared", 0640));
}

static void
rival_rename(void)
{
	OK(dfs_move(rival.fs, NULL, "shared", NULL, "moved", NULL));
}

static void
a_conflict_on_the_entry_does_not_repeat_a_truncation(void **state)
{
	void (*const changes[])(void) = {rival_chmod, rival_rename};
	dfs_obj_t *file;

	OK(dfs_mount(poh, coh, O_RDWR, &rival.fs));
	OK(dfs_open(fs, NULL, "shared", S_IFREG | 0600, O_RDWR | O_CREAT, 0, 0, NULL, &file));
	OK(dfs_lookup_rel(rival.fs, NULL, "shared", O_RDWR, &rival.file, NULL, NULL));
	for (unsigned i = 0; i < ARRAY_NR(changes); i++) {
		struct stat st = {.st_mtim.tv_sec = 1};
		daos_size_t bytes;
		d_iov_t     iov;

		range_write(file, 0, 5);
		rival.change = changes[i];
		OK(dfs_osetattr(fs, file, &st, DFS_SET_ATTR_SIZE | DFS_SET_ATTR_MTIME));
		assert_true(rival.change == NULL);
		d_iov_set(&iov, now, 5);
		OK(dfs_read(fs, file, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, 0, &bytes, NULL));
		assert_int_equal(bytes, 3);
		assert_memory_equal(now, "new", 3);
		assert_int_equal(st.st_size, 3);
		OK(dfs_ostat(fs, file, &st));
		assert_true(st.st_mtim.tv_sec > 1); /* that of the later write */
	}
	OK(dfs_release(file));
	OK(dfs_release(rival.file));
	OK(dfs_umount(rival.fs));
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_file_has_its_old_size_or_the_new_one),
		cmocka_unit_test(a_long_file_shrinks_from_its_end),
		cmocka_unit_test(a_file_may_be_too_wide_for_a_transaction),
		cmocka_unit_test(a_sparse_file_frees_space_for_its_end),
		cmocka_unit_test(a_full_pool_allows_a_truncation),
		cmocka_unit_test(a_conflict_on_the_entry_does_not_repeat_a_truncation),
	};

	return cmocka_run_group_tests_name("dfs/truncation", tests, start, stop);
}
