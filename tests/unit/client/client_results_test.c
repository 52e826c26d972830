/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/* Results and output arguments that programs for public DAOS rely on, although its headers do not describe them. */
#include "testcluster.h"

#include <daos.h>
#include <daos/object.h>
#include <daos_fs.h>
#include <stdlib.h>
#include <string.h>
#include "base/rank_list.h"

#define ENGINE_NR 6u /* enough for the class EC_4P1 */
#define UNTOUCHED 0x5a

static struct testcluster *tc;
static daos_handle_t       poh;

static int
system_start(void **state)
{
	tc = tc_start(&(struct tc_opts){.engine_nr = ENGINE_NR, .tgt_nr = 1});
	tc_pool_create(tc, "pool", NULL);
	assert_int_equal(client_default_init(tc_client_attr(tc)), 0);
	assert_int_equal(dfs_init(), 0);
	assert_int_equal(daos_pool_connect("pool", NULL, DAOS_PC_RW, &poh, NULL, NULL), 0);
	return 0;
}

static int
system_stop(void **state)
{
	assert_int_equal(daos_pool_disconnect(poh, NULL), 0);
	assert_int_equal(dfs_fini(), 0);
	assert_int_equal(client_default_fini(), 0);
	tc_stop(tc);
	return 0;
}

/** An object in a container of its own. */
struct object {
	daos_handle_t coh, oh;
	daos_key_t    dkey;
};

static struct object
object_make(const char *props_text, daos_oclass_id_t cid)
{
	daos_prop_t  *props = tc_props(props_text);
	daos_obj_id_t oid = {.lo = 1};
	struct object o;

	assert_int_equal(daos_cont_create_with_label(poh, "cont", props, NULL, NULL), 0);
	daos_prop_free(props);
	assert_int_equal(daos_cont_open(poh, "cont", DAOS_COO_RW, &o.coh, NULL, NULL), 0);
	assert_int_equal(daos_obj_generate_oid(o.coh, &oid, DAOS_OT_MULTI_HASHED, cid, 0, 0), 0);
	assert_int_equal(daos_obj_open(o.coh, oid, DAOS_OO_RW, &o.oh, NULL), 0);
	d_iov_set(&o.dkey, "d", 1);
	return o;
}

static void
object_destroy(const struct object *o)
{
	assert_int_equal(daos_obj_close(o->oh, NULL), 0);
	assert_int_equal(daos_cont_close(o->coh, NULL), 0);
	assert_int_equal(daos_cont_destroy(poh, "cont", 0, NULL), 0);
}

static unsigned char *
pattern_make(size_t bytes)
{
	unsigned char *data = malloc(bytes);

	assert_non_null(data);
	for (size_t i = 0; i < bytes; i++)
		data[i] = (unsigned char)(i % 251);
	return data;
}

/* ---- sizes of records ---- */

/** Two arrays hold @bytes each, in records of 4 bytes. A reader takes them for arrays of bytes. */
static void
arrays_read_as_bytes(struct object *o, size_t bytes)
{
	unsigned char *stored = pattern_make(2 * bytes), *got = malloc(2 * bytes + 1);
	daos_recx_t    recx = {.rx_nr = bytes / 4};
	daos_iod_t     iods[2];
	d_iov_t        iovs[2];
	d_sg_list_t    sgls[2] = {{.sg_nr = 1, .sg_iovs = &iovs[0]}, {.sg_nr = 1, .sg_iovs = &iovs[1]}};

	for (int i = 0; i < 2; i++) {
		iods[i] = (daos_iod_t){.iod_type = DAOS_IOD_ARRAY, .iod_size = 4, .iod_nr = 1, .iod_recxs = &recx};
		d_iov_set(&iods[i].iod_name, &"ab"[i], 1);
		d_iov_set(&iovs[i], stored + i * bytes, bytes);
	}
	assert_int_equal(daos_obj_update(o->oh, DAOS_TX_NONE, 0, &o->dkey, 2, iods, sgls, NULL), 0);
	assert_int_equal(daos_obj_fetch(o->oh, DAOS_TX_NONE, 0, &o->dkey, 2, iods, NULL, NULL, NULL), 0);
	assert_true(iods[0].iod_size == 4 && iods[1].iod_size == 4);

	for (size_t room = bytes - 1; room <= bytes; room++) {
		memset(got, UNTOUCHED, 2 * bytes + 1);
		recx.rx_nr = room;
		for (int i = 0; i < 2; i++) {
			iods[i].iod_size = 1;
			d_iov_set(&iovs[i], got + i * bytes, room);
		}
		assert_int_equal(daos_obj_fetch(o->oh, DAOS_TX_NONE, 0, &o->dkey, 2, iods, sgls, NULL, NULL),
				 room < bytes ? -DER_REC2BIG : 0);
		assert_true(iods[0].iod_size == 4 && iods[1].iod_size == 4);
		assert_int_equal(got[bytes + room], UNTOUCHED);
	}
	assert_memory_equal(got, stored, 2 * bytes);
	free(stored);
	free(got);
}

static void
holes_behind_the_data_need_no_room(void **state)
{
	static const char *const      props[] = {"ec_cell_sz:4KiB", "ec_cell_sz:4KiB,cksum:crc32"};
	static const daos_oclass_id_t classes[] = {OC_S1, OC_EC_2P1G1};

	for (size_t i = 0; i < ARRAY_NR(props) * ARRAY_NR(classes); i++) {
		struct object o = object_make(props[i % 2], classes[i / 2]);

		arrays_read_as_bytes(&o, 400);      /* in the reply */
		arrays_read_as_bytes(&o, 64 << 10); /* by a bulk transfer, and from whole stripes */
		object_destroy(&o);
	}
}

static void
a_single_value_needs_only_room(void **state)
{
	static const daos_oclass_id_t classes[] = {OC_RP_2G1, OC_EC_2P1G1};

	for (size_t i = 0; i < ARRAY_NR(classes); i++) {
		struct object o = object_make("rf:1", classes[i]);
		char          buf[100] = "value";
		daos_iod_t    iod = {.iod_name = o.dkey, .iod_type = DAOS_IOD_SINGLE, .iod_size = 50, .iod_nr = 1};
		d_iov_t       iov;
		d_sg_list_t   sgl = {.sg_nr = 1, .sg_iovs = &iov};

		d_iov_set(&iov, buf, sizeof(buf));
		assert_int_equal(daos_obj_update(o.oh, DAOS_TX_NONE, 0, &o.dkey, 1, &iod, &sgl, NULL), 0);
		iod.iod_size = 7;
		memset(buf, 0, sizeof(buf));
		assert_int_equal(daos_obj_fetch(o.oh, DAOS_TX_NONE, 0, &o.dkey, 1, &iod, &sgl, NULL, NULL), 0);
		assert_int_equal(iod.iod_size, 50);
		assert_string_equal(buf, "value");
		object_destroy(&o);
	}
}

static void
a_large_update_works_with_tiny_checksum_chunks(void **state)
{
	const size_t   bytes = (4 << 20) + 8;
	struct object  o = object_make("cksum:crc32,cksum_size:8", OC_EC_2P1G1);
	unsigned char *stored = pattern_make(bytes), *got = calloc(1, bytes);
	daos_recx_t    recx = {.rx_nr = bytes / 8};
	daos_iod_t     iod = {.iod_name = o.dkey, .iod_type = DAOS_IOD_ARRAY, .iod_size = 8, .iod_nr = 1, .iod_recxs = &recx};
	d_iov_t        iov;
	d_sg_list_t    sgl = {.sg_nr = 1, .sg_iovs = &iov};

	d_iov_set(&iov, stored, bytes);
	assert_int_equal(daos_obj_update(o.oh, DAOS_TX_NONE, 0, &o.dkey, 1, &iod, &sgl, NULL), 0);
	recx = (daos_recx_t){.rx_idx = 1000, .rx_nr = 3}; /* small chunks within a large one */
	d_iov_set(&iov, memset(stored + 8000, 'x', 24), 24);
	assert_int_equal(daos_obj_update(o.oh, DAOS_TX_NONE, 0, &o.dkey, 1, &iod, &sgl, NULL), 0);
	recx = (daos_recx_t){.rx_nr = bytes / 8};
	d_iov_set(&iov, got, bytes);
	assert_int_equal(daos_obj_fetch(o.oh, DAOS_TX_NONE, 0, &o.dkey, 1, &iod, &sgl, NULL, NULL), 0);
	assert_memory_equal(got, stored, bytes);
	free(stored);
	free(got);
	object_destroy(&o);
}

/* ---- pools and containers ---- */

static void
rank_lists_hold_what_public_daos_puts_there(void **state)
{
	d_rank_list_t *ranks = d_rank_list_alloc(3);

	assert_memory_equal(ranks->rl_ranks, ((d_rank_t[]){0, 1, 2}), 3 * sizeof(d_rank_t));
	d_rank_list_free(ranks);
	assert_int_equal(daos_pool_query(poh, &ranks, NULL, NULL, NULL), 0);
	assert_int_equal(ranks->rl_nr, 0);
	d_rank_list_free(ranks);
	assert_int_equal(daos_pool_query(poh, &ranks, &(daos_pool_info_t){.pi_bits = DPI_SPACE}, NULL, NULL), 0);
	assert_int_equal(ranks->rl_nr, 0);
	d_rank_list_free(ranks);
	assert_int_equal(daos_pool_query(poh, &ranks, &(daos_pool_info_t){.pi_bits = DPI_ENGINES_ENABLED}, NULL, NULL), 0);
	assert_int_equal(ranks->rl_nr, ENGINE_NR);
	d_rank_list_free(ranks);
}

static void
a_buffer_without_room_counts_containers(void **state)
{
	struct object               o = object_make("rf:0", OC_S1);
	struct daos_pool_cont_info2 cont;
	daos_size_t                 nr = 0;

	assert_int_equal(daos_pool_list_cont(poh, &nr, &cont.pci_id, NULL), 0);
	assert_int_equal(nr, 1);
	nr = 0;
	assert_int_equal(daos_pool_filter_cont(poh, NULL, &nr, &cont, NULL), 0);
	assert_int_equal(nr, 1);
	object_destroy(&o);
}

static void
a_buffer_that_is_too_small_stays_untouched(void **state)
{
	struct object               o = object_make("rf:0", OC_S1);
	struct daos_pool_cont_info2 cont = {0};
	daos_size_t                 nr = 1;

	assert_int_equal(daos_cont_create_with_label(poh, "second", NULL, NULL, NULL), 0);
	assert_int_equal(daos_pool_list_cont(poh, &nr, &cont.pci_id, NULL), -DER_TRUNC);
	assert_true(nr == 2 && uuid_is_null(cont.pci_id.pci_uuid));
	nr = 1;
	assert_int_equal(daos_pool_filter_cont(poh, NULL, &nr, &cont, NULL), -DER_TRUNC);
	assert_true(nr == 2 && uuid_is_null(cont.pci_id.pci_uuid));
	assert_int_equal(daos_cont_destroy(poh, "second", 0, NULL), 0);
	object_destroy(&o);
}

static void
a_listed_dkey_has_its_kind(void **state)
{
	struct object   o = object_make("rf:0", OC_S2);
	char            buf[8] = "value";
	daos_iod_t      iod = {.iod_name = o.dkey, .iod_type = DAOS_IOD_SINGLE, .iod_size = sizeof(buf), .iod_nr = 1};
	d_iov_t         iov = {.iov_buf = buf, .iov_buf_len = sizeof(buf), .iov_len = sizeof(buf)};
	d_sg_list_t     sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_key_desc_t kd;
	uint32_t        nr = 1;

	assert_int_equal(daos_obj_update(o.oh, DAOS_TX_NONE, 0, &o.dkey, 1, &iod, &sgl, NULL), 0);
	assert_int_equal(daos_obj_list_dkey(o.oh, DAOS_TX_NONE, &nr, &kd, &sgl, &(daos_anchor_t){0}, NULL), 0);
	assert_true(nr == 1 && kd.kd_val_type == OBJ_ITER_DKEY);
	object_destroy(&o);
}

static uint64_t
mtime_of(daos_handle_t coh)
{
	daos_cont_info_t info;

	assert_int_equal(daos_cont_query(coh, &info, NULL, NULL), 0);
	return info.ci_md_mtime;
}

static void
snapshots_change_the_metadata_time(void **state)
{
	struct object o = object_make("rf:0", OC_S1);
	uint64_t      before = mtime_of(o.coh), taken;
	daos_epoch_t  epoch;

	assert_int_equal(daos_cont_create_snap(o.coh, &epoch, NULL, NULL), 0);
	taken = mtime_of(o.coh);
	assert_true(taken > before);
	assert_int_equal(daos_cont_destroy_snap(o.coh, (daos_epoch_range_t){epoch, epoch}, NULL), 0);
	assert_true(mtime_of(o.coh) > taken);
	object_destroy(&o);
}

static void
ranges_of_properties_are_checked_at_creation(void **state)
{
	const char   text[] = "ec_cell_sz:2021;cksum_size:0x100";
	daos_prop_t *props;

	assert_int_equal(daos_prop_from_str(text, sizeof(text), &props), 0);
	assert_int_equal(daos_prop_entry_get(props, DAOS_PROP_CO_EC_CELL_SZ)->dpe_val, 2021);
	assert_int_equal(daos_prop_entry_get(props, DAOS_PROP_CO_CSUM_CHUNK_SIZE)->dpe_val, 256);
	assert_int_equal(daos_cont_create_with_label(poh, "odd", props, NULL, NULL), -DER_INVAL);
	daos_prop_free(props);
	assert_int_equal(daos_prop_from_str("ec_cell_sz:20x", 14, &props), -DER_INVAL);
}

/* ---- file systems ---- */

static void
a_directory_can_be_created_twice(void **state)
{
	daos_obj_id_t ids[2];
	dfs_obj_t    *obj;
	dfs_t        *fs;

	assert_int_equal(dfs_connect("pool", NULL, "fs", O_RDWR | O_CREAT, NULL, &fs), 0);
	for (int i = 0; i < 2; i++) {
		assert_int_equal(dfs_open(fs, NULL, "dir", S_IFDIR | 0755, O_RDWR | O_CREAT, 0, 0, NULL, &obj), 0);
		assert_int_equal(dfs_obj2id(obj, &ids[i]), 0);
		assert_int_equal(dfs_release(obj), 0);
	}
	assert_memory_equal(&ids[0], &ids[1], sizeof(ids[0]));
	assert_int_equal(dfs_open(fs, NULL, "dir", S_IFDIR | 0755, O_RDWR | O_CREAT | O_EXCL, 0, 0, NULL, &obj), EEXIST);
	assert_int_equal(dfs_disconnect(fs), 0);
	assert_int_equal(dfs_destroy("pool", NULL, "fs", 0, NULL), 0);
}

static void
the_suggested_class_is_that_of_large_files(void **state)
{
	static const char *const hints[] = {"", "file:max"};

	for (size_t i = 0; i < ARRAY_NR(hints); i++) {
		dfs_attr_t       attr = {.da_props = tc_props("rf:1")};
		daos_oclass_id_t suggested;
		dfs_obj_info_t   info;
		dfs_obj_t       *file;
		dfs_t           *fs;

		strcpy(attr.da_hints, hints[i]);
		assert_int_equal(dfs_connect("pool", NULL, "fs", O_RDWR | O_CREAT, &attr, &fs), 0);
		daos_prop_free(attr.da_props);
		assert_int_equal(dfs_suggest_oclass(fs, "file:max", &suggested), 0);
		assert_int_equal(suggested >> OC_REDUN_SHIFT, OR_RS_4P1);
		assert_int_equal(dfs_open(fs, NULL, "file", S_IFREG | 0644, O_RDWR | O_CREAT, 0, 0, NULL, &file), 0);
		assert_int_equal(dfs_obj_get_info(fs, file, &info), 0);
		assert_int_equal(info.doi_oclass_id, suggested);
		/* Without a hint, the ID is that of the first chunk. */
		assert_int_equal(daos_obj_id2class(info.doi_oid), hints[i][0] == '\0' ? OC_RP_2G1 : suggested);
		assert_int_equal(dfs_suggest_oclass(fs, "file:single", &suggested), 0);
		assert_int_equal(suggested, OC_RP_2G1);
		assert_int_equal(dfs_release(file), 0);
		assert_int_equal(dfs_disconnect(fs), 0);
		assert_int_equal(dfs_destroy("pool", NULL, "fs", 0, NULL), 0);
	}
}

/** Creates @name in @parent, and returns its class. */
static daos_oclass_id_t
class_of_new(dfs_t *fs, dfs_obj_t *parent, const char *name, mode_t type, dfs_obj_t **ret_obj)
{
	daos_obj_id_t oid;

	assert_int_equal(dfs_open(fs, parent, name, type | 0755, O_RDWR | O_CREAT, 0, 0, NULL, ret_obj), 0);
	assert_int_equal(dfs_obj2id(*ret_obj, &oid), 0);
	return daos_obj_id2class(oid);
}

static void
only_files_inherit_erasure_coding(void **state)
{
	dfs_obj_t *top, *sub, *file;
	dfs_t     *fs;

	assert_int_equal(dfs_connect("pool", NULL, "fs", O_RDWR | O_CREAT, NULL, &fs), 0);
	(void)class_of_new(fs, NULL, "top", S_IFDIR, &top);
	assert_int_equal(dfs_obj_set_oclass(fs, top, 0, OC_EC_2P2G1), 0);
	assert_int_equal(class_of_new(fs, top, "sub", S_IFDIR, &sub), OC_RP_3G1);
	assert_int_equal(class_of_new(fs, sub, "file", S_IFREG, &file), OC_EC_2P2G1);
	assert_true(dfs_release(file) == 0 && dfs_release(sub) == 0 && dfs_release(top) == 0);
	assert_int_equal(dfs_disconnect(fs), 0);
	assert_int_equal(dfs_destroy("pool", NULL, "fs", 0, NULL), 0);
}

/** Connects to "fs", creating it if necessary, and disconnects. Returns whether it had the directory that each visit makes. */
static bool
was_visited(void)
{
	dfs_t *fs;
	int    rc;

	assert_int_equal(dfs_connect("pool", NULL, "fs", O_RDWR | O_CREAT, NULL, &fs), 0);
	rc = dfs_mkdir(fs, NULL, "visited", 0755, 0);
	assert_true(rc == 0 || rc == EEXIST);
	assert_int_equal(dfs_disconnect(fs), 0);
	return rc == EEXIST;
}

static void
a_disconnected_container_stays_open(void **state)
{
	daos_prop_t  *label = tc_props("label:renamed");
	daos_handle_t coh;
	daos_event_t  event;
	bool          done;

	assert_false(was_visited());
	assert_true(was_visited());
	assert_int_equal(daos_cont_destroy(poh, "fs", 0, NULL), -DER_BUSY);

	assert_int_equal(daos_cont_destroy(poh, "fs", 1, NULL), 0);
	assert_false(was_visited()); /* the cached handle is dead */

	assert_int_equal(daos_cont_open(poh, "fs", DAOS_COO_RW, &coh, NULL, NULL), 0);
	assert_int_equal(daos_cont_set_prop(coh, label, NULL), 0);
	daos_prop_free(label);
	assert_int_equal(daos_cont_close(coh, NULL), 0);
	assert_false(was_visited()); /* the cached handle is of another container now */
	assert_int_equal(daos_cont_destroy(poh, "renamed", 0, NULL), 0);

	assert_int_equal(daos_event_init(&event, DAOS_HDL_INVAL, NULL), 0);
	assert_int_equal(dfs_destroy("pool", NULL, "fs", 0, &event), 0);
	assert_int_equal(daos_event_test(&event, DAOS_EQ_WAIT, &done), 0);
	assert_int_equal(event.ev_error, 0);
	assert_int_equal(daos_event_fini(&event), 0);

	assert_false(was_visited());
	assert_int_equal(dfs_fini(), 0);
	assert_int_equal(daos_cont_destroy(poh, "fs", 0, NULL), 0);
	assert_int_equal(dfs_init(), 0);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(holes_behind_the_data_need_no_room),
		cmocka_unit_test(a_single_value_needs_only_room),
		cmocka_unit_test(a_large_update_works_with_tiny_checksum_chunks),
		cmocka_unit_test(rank_lists_hold_what_public_daos_puts_there),
		cmocka_unit_test(a_buffer_without_room_counts_containers),
		cmocka_unit_test(a_buffer_that_is_too_small_stays_untouched),
		cmocka_unit_test(a_listed_dkey_has_its_kind),
		cmocka_unit_test(snapshots_change_the_metadata_time),
		cmocka_unit_test(ranges_of_properties_are_checked_at_creation),
		cmocka_unit_test(a_directory_can_be_created_twice),
		cmocka_unit_test(the_suggested_class_is_that_of_large_files),
		cmocka_unit_test(only_files_inherit_erasure_coding),
		cmocka_unit_test(a_disconnected_container_stays_open),
	};

	return cmocka_run_group_tests(tests, system_start, system_stop);
}
