/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Files of the progressive layout and their listings (docs/internals/small-files.md), with two mounts and two replicas. */
#include "testcluster.h"

#include <daos/dfs_lib_int.h>
#include <daos/object.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "dfs/dfs_internal.h"
#include "dfs/dir/dfs_listing.h"
#include "dfs/orphans/orphan_reaper.h"
#include "object/obj_rpc.h"

#define ENGINE_NR 3u
#define TARGET_NR 2u
#define CHUNK     4096u
#define MODEL_MAX (5 * CHUNK)
#define ROUND_NR  60u
#define STEP_NR   12u
#define OK(call)  assert_int_equal(call, 0)

static struct {
	struct testcluster *tc;
	struct client      *client;
	daos_handle_t       poh, coh;
	dfs_t              *fs[2];
	char                label[16];
} world;

/* ---- counting requests, and making one fail ---- */

static struct {
	uint32_t nr;
	uint32_t fail_at; /* 0: none fails */
	bool     lacks_survey;
} requests;

int __wrap_dc_req_create(tse_task_t *task, d_rank_t rank, uint32_t tag, uint32_t opc, crt_rpc_t **ret_rpc);
int __real_dc_req_create(tse_task_t *task, d_rank_t rank, uint32_t tag, uint32_t opc, crt_rpc_t **ret_rpc);

int
__wrap_dc_req_create(tse_task_t *task, d_rank_t rank, uint32_t tag, uint32_t opc, crt_rpc_t **ret_rpc)
{
	if (CRT_OPC_MOD(opc) == CRT_MOD_OBJ && ++requests.nr == requests.fail_at)
		return -DER_NOMEM;
	if (requests.lacks_survey && opc == OBJ_OPC(OBJ_OPC_SURVEY))
		return -DER_UNREG;
	return __real_dc_req_create(task, rank, tag, opc, ret_rpc);
}

/* ---- the file system ---- */

static int
world_start(void **state)
{
	OK(unsetenv("DFS_PLAIN_LAYOUT"));
	world.tc = tc_start(&(struct tc_opts){.engine_nr = ENGINE_NR, .tgt_nr = TARGET_NR});
	tc_pool_create(world.tc, "pool", NULL);
	world.client = tc_client_start(world.tc);
	OK(daos_pool_connect("pool", NULL, DAOS_PC_RW, &world.poh, NULL, NULL));
	return 0;
}

static int
world_stop(void **state)
{
	OK(daos_pool_disconnect(world.poh, NULL));
	tc_client_stop(world.tc, world.client);
	tc_stop(world.tc);
	return 0;
}

static void
fs_create(dfs_attr_t attr, const char *props)
{
	static unsigned nr;

	snprintf(world.label, sizeof(world.label), "cont%u", nr++);
	attr.da_props = tc_props(props);
	OK(dfs_cont_create_with_label(world.poh, world.label, &attr, NULL, NULL, NULL));
	daos_prop_free(attr.da_props);
}

static void
fs_mount(void)
{
	OK(daos_cont_open(world.poh, world.label, DAOS_COO_RW, &world.coh, NULL, NULL));
	OK(dfs_mount(world.poh, world.coh, O_RDWR, &world.fs[0]));
	OK(dfs_mount(world.poh, world.coh, O_RDWR, &world.fs[1]));
}

static int
fs_unmount(void **state)
{
	OK(dfs_umount(world.fs[0]));
	OK(dfs_umount(world.fs[1]));
	OK(daos_cont_close(world.coh, NULL));
	return 0;
}

static void
fs_start(dfs_attr_t attr, const char *props)
{
	fs_create(attr, props);
	fs_mount();
}

static int
replicated_start(void **state)
{
	fs_start((dfs_attr_t){.da_chunk_size = CHUNK}, "rd_fac:1");
	return 0;
}

/** The pool is too small for erasure code by default. An upgrade takes the named class for the default. */
static int
coded_start(void **state)
{
	fs_start((dfs_attr_t){.da_chunk_size = CHUNK, .da_file_oclass_id = OC_EC_2P1GX}, "rd_fac:1");
	OK(dfs_upgrade_layout(world.fs[0]));
	fs_unmount(NULL);
	fs_mount();
	return 0;
}

static int
encrypted_start(void **state)
{
	fs_start((dfs_attr_t){.da_chunk_size = CHUNK}, "rd_fac:1,compression:zstd,encryption:aes-gcm256");
	return 0;
}

static dfs_obj_t *
file_open(unsigned mount, dfs_obj_t *dir, const char *name)
{
	dfs_obj_t *file;

	OK(dfs_open(world.fs[mount], dir, name, S_IFREG | 0644, O_RDWR | O_CREAT, 0, 0, NULL, &file));
	return file;
}

static int
bytes_write(unsigned mount, dfs_obj_t *file, uint64_t off, const void *buf, size_t bytes)
{
	d_iov_t iov;

	d_iov_set(&iov, (void *)buf, bytes);
	return dfs_write(world.fs[mount], file, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, off, NULL);
}

static size_t
bytes_read(unsigned mount, dfs_obj_t *file, void *buf, size_t room)
{
	daos_size_t bytes;
	d_iov_t     iov;

	memset(buf, 0xee, room);
	d_iov_set(&iov, buf, room);
	OK(dfs_read(world.fs[mount], file, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, 0, &bytes, NULL));
	return bytes;
}

/** Creates a file of @bytes bytes, each of which is 'x'. */
static daos_obj_id_t
file_make(dfs_obj_t *dir, const char *name, size_t bytes)
{
	static char   text[MODEL_MAX];
	dfs_obj_t    *file = file_open(0, dir, name);
	daos_obj_id_t oid;

	if (bytes > 0)
		OK(bytes_write(0, file, 0, memset(text, 'x', bytes), bytes));
	OK(dfs_obj2id(file, &oid));
	OK(dfs_release(file));
	return oid;
}

static off_t
size_of(const char *path)
{
	struct stat st;
	dfs_obj_t  *obj;

	OK(dfs_lookup(world.fs[1], path, O_RDONLY, &obj, NULL, &st));
	OK(dfs_release(obj));
	return st.st_size;
}

static bool
object_has_data(daos_obj_id_t oid)
{
	uint64_t        key;
	daos_key_desc_t kd;
	daos_anchor_t   anchor = DAOS_ANCHOR_INIT;
	daos_handle_t   oh;
	d_iov_t         iov;
	uint32_t        nr = 0;

	OK(daos_obj_open(world.coh, oid, DAOS_OO_RO, &oh, NULL));
	while (nr == 0 && !daos_anchor_is_eof(&anchor)) {
		nr = 1;
		d_iov_set(&iov, &key, sizeof(key));
		OK(daos_obj_list_dkey(oh, DAOS_TX_NONE, &nr, &kd, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, &anchor, NULL));
	}
	OK(daos_obj_close(oh, NULL));
	return nr > 0;
}

/** Punches dkey @name of an object, or with NULL the whole object. */
static void
object_punch(daos_obj_id_t oid, const char *name)
{
	daos_handle_t oh;
	d_iov_t       dkey;

	OK(daos_obj_open(world.coh, oid, DAOS_OO_RW, &oh, NULL));
	d_iov_set(&dkey, (char *)name, name == NULL ? 0 : strlen(name));
	OK(name == NULL ? daos_obj_punch(oh, DAOS_TX_NONE, 0, NULL) : daos_obj_punch_dkeys(oh, DAOS_TX_NONE, 0, 1, &dkey, NULL));
	OK(daos_obj_close(oh, NULL));
}

/* ---- the format ---- */

/** These numbers are stored, and must never change. */
static void
ids_are_as_documented(void **state)
{
	daos_obj_id_t head = client_array_head_id((daos_obj_id_t){.lo = 0x11223344, .hi = 0x55667788}, OC_RP_2G1,
						  OBJ_CLASS_DEF(OR_RS_16P1, 90), 0xab);
	daos_obj_id_t tail = client_array_tail_of(head);

	assert_int_equal(head.lo, (uint64_t)OR_RS_16P1 << 56 | 0x00005aab11223344);
	assert_int_equal(head.hi, (uint64_t)OR_RP_2 << 48 | 0x0b00000155667788);
	assert_int_equal(tail.lo, head.lo);
	assert_int_equal(tail.hi, (uint64_t)OR_RS_16P1 << 48 | 0x0d00005a55667788);
	assert_true(client_array_is_head(head) && !client_array_is_head(tail));
	assert_int_equal(dfs_oid2ino(head), 0x1122334455667788);
	assert_true(dfs_oid_is_after_mark(head, (daos_obj_id_t){.lo = 0x11223344, .hi = 5}));
}

static void
an_upgrade_changes_only_new_files(void **state)
{
	daos_obj_id_t old, named;
	dfs_obj_t    *obj;

	OK(setenv("DFS_PLAIN_LAYOUT", "1", 1));
	fs_start((dfs_attr_t){.da_chunk_size = CHUNK}, "rd_fac:1");
	OK(unsetenv("DFS_PLAIN_LAYOUT"));
	old = file_make(NULL, "old", 3 * CHUNK);
	OK(dfs_upgrade_layout(world.fs[0]));
	assert_int_equal(dfs_upgrade_layout(world.fs[0]), EALREADY);
	assert_false(client_array_is_head(old));
	assert_int_equal(size_of("/old"), 3 * CHUNK);
	named = file_make(NULL, "new", 3 * CHUNK);
	assert_int_equal(daos_obj_id2class(named), OC_RP_2G1);
	assert_int_equal(daos_obj_id2class(client_array_tail_of(named)), daos_obj_id2class(old));
	assert_int_equal(size_of("/new"), 3 * CHUNK); /* through a mount that is older than the upgrade */

	OK(dfs_open(world.fs[0], NULL, "named", S_IFREG | 0644, O_RDWR | O_CREAT, OC_RP_3G2, 0, NULL, &obj));
	OK(dfs_obj2id(obj, &named));
	OK(dfs_release(obj));
	assert_true(daos_obj_id2class(named) == OC_RP_3G2 && !client_array_is_head(named));
	OK(dfs_open(world.fs[0], NULL, "dir", S_IFDIR | 0755, O_RDWR | O_CREAT, 0, 0, NULL, &obj));
	OK(dfs_obj_set_oclass(world.fs[0], obj, 0, OC_RP_3G1));
	named = file_make(obj, "file", 0);
	OK(dfs_release(obj));
	assert_true(daos_obj_id2class(named) == OC_RP_3G1 && !client_array_is_head(named));
}

static void
a_container_with_a_named_class_is_not_upgraded(void **state)
{
	static const dfs_attr_t attrs[] = {{.da_oclass_id = OC_RP_2GX},
					   {.da_file_oclass_id = OC_RP_2GX},
					   {.da_file_oclass_id = OC_EC_2P1G1},
					   {.da_hints = "file:max"}};

	for (size_t i = 0; i < ARRAY_NR(attrs); i++) {
		fs_create(attrs[i], "rd_fac:1");
		fs_mount();
		assert_int_equal(dfs_upgrade_layout(world.fs[0]), ENOTSUP);
		assert_false(client_array_is_head(file_make(NULL, "file", 0)));
		fs_unmount(NULL);
	}
}

static void
the_layout_is_the_default_unless_a_class_is_named(void **state)
{
	static const struct {
		dfs_attr_t attr;
		bool       is_progressive;
	} cases[] = {{{.da_chunk_size = 0}, true},
		     {{.da_dir_oclass_id = OC_RP_2GX}, true},
		     {{.da_hints = "dir:max"}, true},
		     {{.da_hints = "dir:max,file:max"}, false},
		     {{.da_file_oclass_id = OC_EC_2P1GX}, false}};

	for (size_t i = 0; i < ARRAY_NR(cases); i++) {
		fs_start(cases[i].attr, "rd_fac:1");
		assert_int_equal(client_array_is_head(file_make(NULL, "file", 0)), cases[i].is_progressive);
		fs_unmount(NULL);
	}
}

/** Otherwise a release without the layout could mount the file system, and its check would delete the tails. */
static void
a_rewritten_superblock_has_the_layout(void **state)
{
	object_punch(world.fs[0]->super_oid, DFS_SB_DKEY);
	OK(dfs_recreate_sb(world.coh, &(dfs_attr_t){.da_chunk_size = CHUNK}));
	fs_unmount(NULL);
	fs_mount();
	assert_int_equal(dfs_upgrade_layout(world.fs[0]), EALREADY);
}

/* ---- programs that use the ID of a file ---- */

static void
the_id_of_a_file_opens_the_whole_array(void **state)
{
	static char      bytes[3 * CHUNK], expected[3 * CHUNK];
	daos_obj_id_t    oid = file_make(NULL, "file", 2 * CHUNK), tail;
	daos_range_t     range = {.rg_len = sizeof(bytes)};
	daos_array_iod_t iod = {.arr_nr = 1, .arr_rgs = &range};
	d_iov_t          iov;
	d_sg_list_t      sgl = {.sg_nr = 1, .sg_iovs = &iov};
	dfs_obj_t       *file = file_open(1, NULL, "file");
	daos_handle_t    oh;

	assert_int_equal(daos_array_open_with_attr(world.coh, oid, DAOS_TX_NONE, DAOS_OO_RW, 2, CHUNK, &oh, NULL), -DER_INVAL);
	OK(daos_array_open_with_attr(world.coh, oid, DAOS_TX_NONE, DAOS_OO_RW, 1, CHUNK, &oh, NULL));
	d_iov_set(&iov, bytes, sizeof(bytes));
	OK(daos_array_read(oh, DAOS_TX_NONE, &iod, &sgl, NULL));
	assert_int_equal(iod.arr_nr_read, 2 * CHUNK);
	assert_memory_equal(bytes, memset(expected, 'x', sizeof(expected)), 2 * CHUNK);
	d_iov_set(&iov, memset(expected, 'y', sizeof(expected)), sizeof(expected));
	OK(daos_array_write(oh, DAOS_TX_NONE, &iod, &sgl, NULL));
	assert_int_equal(bytes_read(1, file, bytes, sizeof(bytes)), sizeof(bytes));
	assert_memory_equal(bytes, expected, sizeof(bytes));
	OK(dfs_oid2tail(oid, &tail));
	assert_true(object_has_data(tail));
	OK(daos_array_destroy(oh, DAOS_TX_NONE, NULL));
	assert_false(object_has_data(oid) || object_has_data(tail));
	OK(daos_array_close(oh, NULL));
	OK(dfs_release(file));
}

static void
other_containers_have_no_heads(void **state)
{
	daos_obj_id_t oid = client_array_head_id((daos_obj_id_t){.lo = 1}, OC_S1, OC_S2, 0);
	daos_handle_t coh, oh;

	OK(daos_cont_create_with_label(world.poh, "objects", NULL, NULL, NULL));
	OK(daos_cont_open(world.poh, "objects", DAOS_COO_RW, &coh, NULL, NULL));
	assert_int_equal(daos_array_open_with_attr(coh, oid, DAOS_TX_NONE, DAOS_OO_RW, 1, CHUNK, &oh, NULL), -DER_INVAL);
	OK(daos_cont_close(coh, NULL));
}

/* ---- random calls against memory ---- */

static unsigned draw_state;

/** libuuid seeds random(3) anew, so a test cannot repeat its sequence. */
static long
draw(void)
{
	return rand_r(&draw_state);
}

static struct {
	size_t  size;
	uint8_t bytes[MODEL_MAX];
	bool    is_stored[MODEL_MAX]; /* false: a hole */
} model;

/** Most offsets are near the end of chunk 0, or before it. */
static size_t
offset_draw(void)
{
	switch (draw() % 4) {
	case 0:
		return (size_t)draw() % (4 * CHUNK);
	case 1:
		return CHUNK - 2 + (size_t)draw() % 5;
	default:
		return (size_t)draw() % (CHUNK / 2);
	}
}

static void
model_write(size_t off, const uint8_t *bytes, size_t nr)
{
	memcpy(model.bytes + off, bytes, nr);
	memset(model.is_stored + off, true, nr);
	model.size = MAX_OF(model.size, off + nr);
}

/** The last byte of a file is always stored. */
static void
model_resize(size_t size)
{
	memset(model.bytes + size, 0, MODEL_MAX - size);
	memset(model.is_stored + size, false, MODEL_MAX - size);
	model.size = size;
	if (size > 0)
		model.is_stored[size - 1] = true;
}

static void
change_at_random(unsigned mount, dfs_obj_t *file)
{
	size_t     off = offset_draw(), nr = 1 + (size_t)draw() % (draw() % 2 ? 3 : CHUNK), wrote;
	uint8_t    bytes[CHUNK];
	daos_off_t end;
	long       kind = draw() % 8;

	memset(bytes, 1 + (int)(draw() % 200), nr);
	if (kind < 3) {
		OK(bytes_write(mount, file, off, bytes, nr));
		model_write(off, bytes, nr);
	} else if (kind == 3 && model.size + nr <= MODEL_MAX) {
		OK(dfs_append(world.fs[mount], file, bytes, nr, &end, &wrote));
		assert_true(end == model.size && wrote == nr);
		model_write(model.size, bytes, nr);
	} else if (kind == 4) {
		OK(dfs_extend(world.fs[mount], file, off));
		model_resize(MAX_OF(model.size, off));
	} else if (kind == 5 && off + nr < model.size) {
		OK(dfs_punch_hole(world.fs[mount], file, off, nr));
		memset(model.bytes + off, 0, nr);
		memset(model.is_stored + off, false, nr);
	} else {
		off = draw() % 3 == 0 ? 0 : off;
		OK(dfs_punch(world.fs[mount], file, off, DFS_MAX_FSIZE));
		model_resize(off);
	}
}

static void
holes_compare(unsigned mount, dfs_obj_t *file)
{
	size_t      from = offset_draw(), expected = from, missing = 0;
	bool        wants_data = draw() % 2;
	daos_size_t found;

	for (size_t i = from; i < MODEL_MAX; i++)
		missing += !model.is_stored[i];
	OK(dfs_missing(world.fs[mount], file, from, MODEL_MAX - from, &found));
	assert_int_equal(found, missing);
	if (from >= model.size)
		return;
	while (expected < model.size && model.is_stored[expected] != wants_data)
		expected++;
	OK(dfs_seek(world.fs[mount], file, from, wants_data, &found));
	assert_int_equal(found, expected);
}

static void
file_compare(unsigned mount, dfs_obj_t *file, daos_epoch_t *newest, bool checks_holes)
{
	uint8_t     bytes[MODEL_MAX + 1];
	struct stat st;

	assert_int_equal(bytes_read(mount, file, bytes, sizeof(bytes)), model.size);
	assert_memory_equal(bytes, model.bytes, model.size);
	if (checks_holes)
		holes_compare(mount, file);
	OK(dfs_ostat(world.fs[mount], file, &st));
	assert_int_equal(st.st_size, model.size);
	assert_true(dfs_obj_seen_at(file) >= *newest);
	*newest = dfs_obj_seen_at(file);
}

/** Two mounts keep the file open, so each may know of the spread mark or not. A third handle is new for each comparison. */
static void
calls_compare(unsigned round_nr, bool checks_holes)
{
	draw_state = 1;
	for (unsigned round = 0; round < round_nr; round++) {
		dfs_obj_t    *files[2] = {file_open(0, NULL, "file"), file_open(1, NULL, "file")}, *fresh;
		daos_epoch_t  newest = 0, own;
		daos_obj_id_t head;

		memset(&model, 0, sizeof(model));
		for (unsigned step = 0; step < STEP_NR; step++) {
			unsigned mount = (unsigned)draw() % 2;

			change_at_random(mount, files[mount]);
			OK(dfs_obj_changed_at(files[mount], &own, &(struct timespec){0}));
			fresh = file_open(0, NULL, "file");
			file_compare(0, fresh, &newest, checks_holes);
			OK(dfs_release(fresh));
			if (draw() % 4 == 0)
				file_compare(!mount, files[!mount], &newest, checks_holes);
			assert_true(newest >= own);
		}
		OK(dfs_release(files[0]));
		OK(dfs_release(files[1]));
		OK(dfs_remove(world.fs[1], NULL, "file", false, &head));
		assert_int_equal(dfs_reap_all(world.fs[1]), 0);
		assert_false(object_has_data(head) || object_has_data(client_array_tail_of(head)));
	}
}

static void
calls_match_memory(void **state)
{
	calls_compare(ROUND_NR, true);
}

static void
coded_calls_match_memory(void **state)
{
	calls_compare(ROUND_NR / 4, true);
}

static void
encrypted_calls_match_memory(void **state)
{
	calls_compare(ROUND_NR / 4, false);
}

/* ---- the spread mark ---- */

/** A log is truncated by another client, while its writer goes on at the old offset. */
static void
the_mark_outlives_a_truncation(void **state)
{
	dfs_obj_t *writer = file_open(0, NULL, "log"), *other = file_open(1, NULL, "log");

	OK(bytes_write(0, writer, 2 * CHUNK, "a", 1));
	OK(dfs_punch(world.fs[1], other, 0, DFS_MAX_FSIZE));
	assert_int_equal(size_of("/log"), 0);
	OK(bytes_write(0, writer, 2 * CHUNK + 1, "b", 1));
	assert_int_equal(size_of("/log"), 2 * CHUNK + 2);
	OK(dfs_release(writer));
	OK(dfs_release(other));
}

/** After any request of a write has failed, the tail has no data that readers miss. */
static void
a_failed_write_hides_nothing(void **state)
{
	int rc = EIO;

	for (uint32_t at = 1; rc != 0; at++) {
		daos_obj_id_t head = file_make(NULL, "file", 10);
		dfs_obj_t    *file = file_open(0, NULL, "file");

		requests.fail_at = requests.nr + at;
		rc = bytes_write(0, file, 2 * CHUNK, "a", 1);
		requests.fail_at = 0;
		assert_int_equal(rc == 0, at == 3);
		assert_int_equal(size_of("/file"), object_has_data(client_array_tail_of(head)) ? 2 * CHUNK + 1 : 10);
		OK(bytes_write(0, file, 3 * CHUNK, "b", 1));
		assert_int_equal(size_of("/file"), 3 * CHUNK + 1);
		OK(dfs_release(file));
		OK(dfs_remove(world.fs[0], NULL, "file", false, NULL));
	}
}

static void
an_aborted_mark_is_stored_again(void **state)
{
	dfs_obj_t    *file = file_open(0, NULL, "file");
	daos_handle_t oh, th;
	daos_size_t   size;
	char          desc[128];
	d_iov_t       glob;
	int           rc;

	OK(dfs_get_file_oh(file, &oh));
	d_iov_set(&glob, desc, sizeof(desc));
	OK(daos_array_local2global(oh, &glob));
	OK(daos_array_global2local(world.coh, glob, 0, &oh));
	OK(daos_tx_open(world.coh, &th, 0, NULL));
	do /* a target restarts the first transaction that reads from it */
		rc = daos_array_set_size(oh, th, 2 * CHUNK, NULL) ?: daos_array_get_size(oh, th, &size, NULL);
	while (rc == -DER_TX_RESTART && daos_tx_restart(th, NULL) == 0);
	OK(rc);
	assert_int_equal(size, 2 * CHUNK);
	OK(daos_tx_abort(th, NULL));
	OK(daos_tx_close(th, NULL));
	assert_int_equal(size_of("/file"), 0);
	OK(daos_array_set_size(oh, DAOS_TX_NONE, 3 * CHUNK, NULL));
	assert_int_equal(size_of("/file"), 3 * CHUNK);
	OK(daos_array_close(oh, NULL));
	OK(dfs_release(file));
}

/* ---- the check ---- */

static void
check_run(uint64_t flags, const char *dir_name)
{
	fs_unmount(NULL);
	OK(dfs_cont_check(world.poh, world.label, flags, dir_name));
	fs_mount();
}

static void
the_check_treats_head_and_tail_as_one_file(void **state)
{
	daos_obj_id_t lost = file_make(NULL, "lost", 3 * CHUNK + 5), headless = file_make(NULL, "headless", 2 * CHUNK), root;
	dfs_obj_t    *obj;
	char          path[96];

	(void)file_make(NULL, "whole", 4 * CHUNK);
	OK(dfs_lookup(world.fs[0], "/", O_RDONLY, &obj, NULL, NULL));
	OK(dfs_obj2id(obj, &root));
	OK(dfs_release(obj));
	object_punch(root, "lost");
	object_punch(headless, NULL);
	assert_int_equal(size_of("/headless"), 0);
	check_run(DFS_CHECK_RELINK, "first");
	snprintf(path, sizeof(path), "/lost+found/first/%lu.%lu", (unsigned long)lost.hi, (unsigned long)lost.lo);
	assert_int_equal(size_of(path), 3 * CHUNK + 5);
	snprintf(path, sizeof(path), "/lost+found/first/%lu.%lu", (unsigned long)client_array_tail_of(lost).hi,
		 (unsigned long)lost.lo);
	assert_int_equal(dfs_lookup(world.fs[0], path, O_RDONLY, &obj, NULL, NULL), ENOENT);
	assert_int_equal(size_of("/headless"), 2 * CHUNK);

	object_punch(root, "lost+found");
	check_run(DFS_CHECK_REMOVE, NULL);
	assert_false(object_has_data(lost) || object_has_data(client_array_tail_of(lost)));
	assert_int_equal(size_of("/whole"), 4 * CHUNK);
	assert_int_equal(size_of("/headless"), 2 * CHUNK);
}

/* ---- listings ---- */

#define LISTED_MAX 1500u

static dfs_obj_t *
dir_make(dfs_obj_t *parent, const char *name)
{
	dfs_obj_t *dir;

	OK(dfs_open(world.fs[0], parent, name, S_IFDIR | 0755, O_RDWR | O_CREAT, 0, 0, NULL, &dir));
	return dir;
}

/** Lists @path through the other mount, and compares each name with dfs_stat(). Returns the requests of the listing. */
static uint32_t
listing_compare(const char *path, uint32_t name_nr, uint32_t nr_per_call)
{
	static struct dirent names[LISTED_MAX];
	static struct stat   stats[LISTED_MAX];
	daos_anchor_t        anchor = DAOS_ANCHOR_INIT;
	dfs_obj_t           *dir;
	uint32_t             found_nr = 0, request_nr;

	OK(dfs_lookup(world.fs[1], path, O_RDONLY, &dir, NULL, NULL));
	request_nr = requests.nr;
	for (uint32_t nr; !daos_anchor_is_eof(&anchor); found_nr += nr) {
		nr = MIN_OF(nr_per_call, LISTED_MAX - found_nr);
		OK(dfs_readdirplus(world.fs[1], dir, &anchor, &nr, names + found_nr, stats + found_nr));
	}
	request_nr = requests.nr - request_nr;
	assert_int_equal(found_nr, name_nr);
	for (uint32_t i = 0; i < found_nr; i++) {
		struct stat st;

		OK(dfs_stat(world.fs[1], dir, names[i].d_name, &st));
		assert_memory_equal(&st, &stats[i], sizeof(st));
	}
	OK(dfs_release(dir));
	return request_nr;
}

/** Returns the number of names. */
static uint32_t
all_kinds_make(void)
{
	dfs_obj_t *dir = dir_make(NULL, "kinds"), *obj = dir_make(dir, "subdir");

	OK(dfs_mkdir(world.fs[0], obj, "inner", 0755, 0));
	(void)file_make(obj, "file", 1);
	OK(dfs_release(obj));
	(void)file_make(dir, "empty", 0);
	(void)file_make(dir, "small", 100);
	(void)file_make(dir, "one chunk", CHUNK);
	(void)file_make(dir, "spread", 3 * CHUNK);
	obj = file_open(0, dir, "sparse");
	OK(bytes_write(0, obj, 3000, "a", 1));
	OK(dfs_osetattr(world.fs[0], obj, &(struct stat){.st_mtim = {5, 6}}, DFS_SET_ATTR_MTIME));
	OK(dfs_release(obj));
	obj = file_open(0, dir, "linked");
	OK(bytes_write(0, obj, 0, "abc", 3));
	OK(dfs_hard_link(world.fs[0], obj, dir, "linked too"));
	OK(dfs_release(obj));
	OK(dfs_open(world.fs[0], dir, "wide", S_IFREG | 0644, O_RDWR | O_CREAT, OC_RP_2GX, 0, NULL, &obj));
	OK(bytes_write(0, obj, 2 * CHUNK, "a", 1));
	OK(dfs_release(obj));
	OK(dfs_open(world.fs[0], dir, "symlink", S_IFLNK, O_RDWR | O_CREAT, 0, 0, "target", &obj));
	OK(dfs_release(obj));
	OK(dfs_release(dir));
	return 10;
}

static void
a_listing_equals_the_lookups(void **state)
{
	uint32_t name_nr = all_kinds_make();

	(void)listing_compare("/kinds", name_nr, LISTED_MAX);
	(void)listing_compare("/kinds", name_nr, 1);
	requests.lacks_survey = true;
	(void)listing_compare("/kinds", name_nr, 3);
	requests.lacks_survey = false;
}

static void
a_listed_name_opens_like_a_lookup(void **state)
{
	uint32_t            name_nr = all_kinds_make();
	daos_anchor_t       anchor = DAOS_ANCHOR_INIT;
	struct dfs_listing *page;
	dfs_obj_t          *dir, *listed, *found;
	struct stat         listed_st, found_st;

	OK(dfs_lookup(world.fs[1], "/kinds", O_RDONLY, &dir, NULL, NULL));
	OK(dfs_listing_read(dir, &anchor, 100, &page));
	assert_int_equal(page->nr, name_nr);
	for (uint32_t i = 0; i < page->nr; i++) {
		OK(dfs_listed_open(dir, &page->names[i], O_RDONLY, &listed, &listed_st));
		OK(dfs_lookup_rel(world.fs[1], dir, page->names[i].name, O_RDONLY | O_NOFOLLOW, &found, NULL, &found_st));
		if (S_ISDIR(found_st.st_mode))
			found_st.st_nlink = 3;
		assert_memory_equal(&listed_st, &found_st, sizeof(found_st));
		assert_int_equal(dfs_obj_seen_at(listed), dfs_obj_seen_at(found));
		assert_string_equal(dfs_obj_link_text(listed), dfs_obj_link_text(found));
		OK(dfs_release(listed));
		OK(dfs_release(found));
	}
	dfs_listing_free(page);
	OK(dfs_release(dir));
}

/** The first 1,024 heads are on the directory's target, and the next ones on four others at most. */
static void
a_listing_takes_one_request_for_each_target(void **state)
{
	dfs_obj_t *dir = dir_make(NULL, "many");
	char       name[16];

	for (uint32_t i = 0; i < 1200; i++) {
		snprintf(name, sizeof(name), "file%u", i);
		(void)file_make(dir, name, i % 8 == 0 ? i : 0);
		if (i == 199)
			assert_int_equal(listing_compare("/many", 200, LISTED_MAX), 1);
	}
	assert_in_range(listing_compare("/many", 1200, LISTED_MAX), 2, 5);
	OK(dfs_release(dir));
}

/** Files that are created now and filled later, or by another process, must not share one target either. */
static void
empty_files_take_the_targets_in_turn(void **state)
{
	uint32_t   head_nrs[ENGINE_NR][TARGET_NR] = {0};
	dfs_obj_t *dir;
	char       name[16];

	fs_start((dfs_attr_t){.da_chunk_size = 16 << 20}, "rd_fac:0"); /* so a run has 16 files */
	dir = dir_make(NULL, "empty");
	for (uint32_t i = 0; i < 240; i++) {
		struct daos_obj_layout      *layout;
		const struct daos_shard_loc *first;

		snprintf(name, sizeof(name), "file%u", i);
		OK(daos_obj_layout_get(world.coh, file_make(dir, name, 0), &layout));
		first = &layout->ol_shards[0]->os_shard_loc[0];
		head_nrs[first->sd_rank][first->sd_tgt_idx]++;
		OK(daos_obj_layout_free(layout));
	}
	for (uint32_t rank = 0; rank < ENGINE_NR; rank++)
		for (uint32_t target = 0; target < TARGET_NR; target++)
			assert_in_range(head_nrs[rank][target], 20, 65);
	OK(dfs_release(dir));
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(ids_are_as_documented),
		cmocka_unit_test_teardown(an_upgrade_changes_only_new_files, fs_unmount),
		cmocka_unit_test(a_container_with_a_named_class_is_not_upgraded),
		cmocka_unit_test(the_layout_is_the_default_unless_a_class_is_named),
		cmocka_unit_test_setup_teardown(a_rewritten_superblock_has_the_layout, replicated_start, fs_unmount),
		cmocka_unit_test_setup_teardown(the_id_of_a_file_opens_the_whole_array, replicated_start, fs_unmount),
		cmocka_unit_test(other_containers_have_no_heads),
		cmocka_unit_test_setup_teardown(calls_match_memory, replicated_start, fs_unmount),
		cmocka_unit_test_setup_teardown(coded_calls_match_memory, coded_start, fs_unmount),
		cmocka_unit_test_setup_teardown(encrypted_calls_match_memory, encrypted_start, fs_unmount),
		cmocka_unit_test_setup_teardown(the_mark_outlives_a_truncation, replicated_start, fs_unmount),
		cmocka_unit_test_setup_teardown(a_failed_write_hides_nothing, replicated_start, fs_unmount),
		cmocka_unit_test_setup_teardown(an_aborted_mark_is_stored_again, replicated_start, fs_unmount),
		cmocka_unit_test_setup_teardown(the_check_treats_head_and_tail_as_one_file, replicated_start, fs_unmount),
		cmocka_unit_test_setup_teardown(a_listing_equals_the_lookups, replicated_start, fs_unmount),
		cmocka_unit_test_setup_teardown(a_listing_equals_the_lookups, encrypted_start, fs_unmount),
		cmocka_unit_test_setup_teardown(a_listed_name_opens_like_a_lookup, replicated_start, fs_unmount),
		cmocka_unit_test_setup_teardown(a_listing_takes_one_request_for_each_target, replicated_start, fs_unmount),
		cmocka_unit_test_teardown(empty_files_take_the_targets_in_turn, fs_unmount),
	};

	return cmocka_run_group_tests_name("dfs/progressive", tests, world_start, world_stop);
}
