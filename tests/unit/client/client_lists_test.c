/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Lists of a container's objects at a snapshot, and lists of keys in parts or from a key on. */
#include <stdlib.h>
#include <string.h>
#include <daos.h>
#include <daos_changes.h>
#include "client/client_internal.h"
#include "object/client/obj_client.h"
#include "testcluster.h"

#define OBJ_NR 700

static struct testcluster *tc;
static struct client      *client;
static daos_handle_t       poh, coh;

static int
start(void **state)
{
	(void)state;
	tc = tc_start(&(struct tc_opts){.engine_nr = 2, .tgt_nr = 2});
	tc_pool_create(tc, "pool", NULL);
	client = tc_client_start(tc);
	assert_int_equal(daos_pool_connect("pool", NULL, DAOS_PC_RW, &poh, NULL, NULL), 0);
	assert_int_equal(daos_cont_create_with_label(poh, "cont", NULL, NULL, NULL), 0);
	assert_int_equal(daos_cont_open(poh, "cont", DAOS_COO_RW, &coh, NULL, NULL), 0);
	return 0;
}

static int
stop(void **state)
{
	(void)state;
	assert_int_equal(daos_cont_close(coh, NULL), 0);
	assert_int_equal(daos_pool_disconnect(poh, NULL), 0);
	tc_client_stop(tc, client);
	tc_stop(tc);
	return 0;
}

static daos_handle_t
object(uint64_t lo, enum daos_otype_t type, daos_oclass_id_t cid, daos_obj_id_t *ret_oid)
{
	daos_obj_id_t oid = {.lo = lo};
	daos_handle_t oh;

	assert_int_equal(daos_obj_generate_oid(coh, &oid, type, cid, 0, 0), 0);
	assert_int_equal(daos_obj_open(coh, oid, DAOS_OO_RW, &oh, NULL), 0);
	if (ret_oid != NULL)
		*ret_oid = oid;
	return oh;
}

static void
put(daos_handle_t oh, const char *dkey, const char *akey)
{
	d_iov_t     iov, key;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_iod_t  iod = {.iod_type = DAOS_IOD_SINGLE, .iod_size = 1, .iod_nr = 1};

	d_iov_set(&iov, "x", 1);
	d_iov_set(&key, (void *)dkey, strlen(dkey));
	d_iov_set(&iod.iod_name, (void *)akey, strlen(akey));
	assert_int_equal(daos_obj_update(oh, DAOS_TX_NONE, 0, &key, 1, &iod, &sgl, NULL), 0);
}

static void
make(uint64_t lo)
{
	daos_handle_t oh = object(lo, DAOS_OT_MULTI_HASHED, lo % 2 == 0 ? OC_SX : OC_UNKNOWN, NULL);

	put(oh, "one", "a");
	put(oh, "two", "a");
	assert_int_equal(daos_obj_close(oh, NULL), 0);
}

/* ---- tables of objects ---- */

static daos_oit_filter_cb *chosen; /* NULL: all */

/** List in small steps; each number 1..OBJ_NR that is listed is counted in @seen. Returns how many were. */
static uint32_t
table_list(daos_handle_t oit, uint32_t room, uint32_t *seen)
{
	daos_anchor_t anchor = {0};
	daos_obj_id_t oids[64];
	uint32_t      total = 0, nr;

	memset(seen, 0, (OBJ_NR + 1) * sizeof(*seen));
	while (!daos_anchor_is_eof(&anchor)) {
		nr = room;
		if (chosen == NULL)
			assert_int_equal(daos_oit_list(oit, oids, &nr, &anchor, NULL), 0);
		else
			assert_int_equal(daos_oit_list_filter(oit, oids, &nr, &anchor, chosen, NULL), 0);
		assert_true(nr == room || daos_anchor_is_eof(&anchor));
		for (uint32_t i = 0; i < nr; i++) {
			assert_in_range(oids[i].lo, 1, OBJ_NR);
			seen[oids[i].lo]++;
		}
		total += nr;
	}
	return total;
}

static int
refuse(daos_obj_id_t oid, d_iov_t *marker)
{
	return -DER_CANCELED;
}

static int
marked_seven(daos_obj_id_t oid, d_iov_t *marker)
{
	return marker != NULL && marker->iov_len == 5 && memcmp(marker->iov_buf, "seven", 5) == 0;
}

static void
tables_have_each_object_once(void **state)
{
	static uint32_t seen[OBJ_NR + 1];
	daos_epoch_t    epoch, plain;
	daos_handle_t   oit, oh;
	daos_obj_id_t   gone, seven = {0}, oids[2];
	daos_anchor_t   anchor = {0};
	d_iov_t         mark;
	uint32_t        nr = 2;

	(void)state;
	for (uint64_t i = 1; i <= OBJ_NR; i++)
		make(i);
	oh = object(OBJ_NR + 1, DAOS_OT_MULTI_HASHED, OC_UNKNOWN, &gone);
	put(oh, "dkey", "akey");
	assert_int_equal(daos_obj_punch(oh, DAOS_TX_NONE, 0, NULL), 0);
	assert_int_equal(daos_obj_close(oh, NULL), 0);

	assert_int_equal(daos_cont_create_snap_opt(coh, &epoch, NULL, DAOS_SNAP_OPT_OIT, NULL), -DER_INVAL);
	assert_int_equal(daos_cont_create_snap_opt(coh, &epoch, NULL, DAOS_SNAP_OPT_CR | DAOS_SNAP_OPT_OIT, NULL), 0);
	make(OBJ_NR + 2);
	assert_int_equal(daos_oit_open(coh, epoch + 1, &oit, NULL), -DER_NONEXIST);
	assert_int_equal(daos_oit_open(coh, epoch, NULL, NULL), -DER_INVAL);
	assert_int_equal(daos_oit_open(coh, epoch, &oit, NULL), 0);
	assert_int_equal(table_list(oit, 64, seen), OBJ_NR);
	for (int i = 1; i <= OBJ_NR; i++)
		assert_int_equal(seen[i], 1);
	assert_int_equal(table_list(oit, 1, seen), OBJ_NR);

	assert_int_equal(daos_obj_generate_oid(coh, &seven, DAOS_OT_MULTI_HASHED, OC_UNKNOWN, 0, 0), 0);
	seven.lo = 7;
	d_iov_set(&mark, "seven", 5);
	assert_int_equal(daos_oit_mark(oit, seven, &mark, NULL), 0);
	assert_int_equal(daos_oit_mark(oit, gone, &mark, NULL), -DER_NONEXIST);
	d_iov_set(&mark, "", 0);
	assert_int_equal(daos_oit_mark(oit, seven, &mark, NULL), -DER_INVAL);
	d_iov_set(&mark, seen, DAOS_OIT_MARKER_MAX_LEN + 1);
	assert_int_equal(daos_oit_mark(oit, seven, &mark, NULL), -DER_INVAL);
	chosen = marked_seven;
	assert_int_equal(table_list(oit, 64, seen), 1);
	assert_int_equal(seen[7], 1);
	assert_int_equal(daos_oit_list_filter(oit, oids, &nr, &anchor, refuse, NULL), -DER_CANCELED);
	anchor = (daos_anchor_t){0};
	for (nr = 2; !daos_anchor_is_eof(&anchor); nr = 2) {
		assert_int_equal(daos_oit_list_unmarked(oit, oids, &nr, &anchor, NULL), 0);
		for (uint32_t i = 0; i < nr; i++)
			assert_int_not_equal(oids[i].lo, 7);
	}
	assert_int_equal(daos_oit_mark(oit, seven, NULL, NULL), 0);
	assert_int_equal(table_list(oit, 64, seen), 0);
	chosen = NULL;
	assert_int_equal(daos_cont_snap_oit_destroy(coh, oit, NULL), 0);
	assert_int_equal(daos_oit_close(oit, NULL), 0);
	assert_int_equal(daos_oit_open(coh, epoch, &oit, NULL), -DER_NONEXIST);

	/* afterwards, of a snapshot without one; tables are not listed */
	assert_int_equal(daos_cont_create_snap(coh, &plain, NULL, NULL), 0);
	assert_int_equal(daos_oit_open(coh, plain, &oit, NULL), -DER_NONEXIST);
	assert_int_equal(daos_cont_snap_oit_create(coh, plain + 1, NULL, NULL), -DER_NONEXIST);
	assert_int_equal(daos_cont_snap_oit_create(coh, epoch, NULL, NULL), 0);
	assert_int_equal(daos_oit_open(coh, epoch, &oit, NULL), 0);
	assert_int_equal(table_list(oit, 64, seen), OBJ_NR);
	assert_int_equal(daos_oit_close(oit, NULL), 0);
}

struct searched {
	daos_obj_id_t oid;
	uint32_t      seen_nr;
};

static int
count_searched(daos_obj_id_t oid, void *arg)
{
	struct searched *s = arg;

	assert_int_not_equal(daos_obj_id2type(oid), DAOS_OT_OIT_V2);
	s->seen_nr += oid.hi == s->oid.hi && oid.lo == s->oid.lo;
	return 0;
}

static int
end_the_list(daos_obj_id_t oid, void *arg)
{
	return -DER_CANCELED;
}

static void
objects_are_listed_now_and_at_a_snapshot(void **state)
{
	struct searched s = {0};
	daos_handle_t   th, oh = object(100001, DAOS_OT_MULTI_HASHED, OC_S1, &s.oid);
	daos_epoch_t    epoch;

	put(oh, "dkey", "akey");
	assert_int_equal(daos_cont_create_snap_opt(coh, &epoch, NULL, DAOS_SNAP_OPT_CR | DAOS_SNAP_OPT_OIT, NULL), 0);
	assert_int_equal(daos_obj_punch(oh, DAOS_TX_NONE, 0, NULL), 0);
	assert_int_equal(daos_cont_list_objects(coh, DAOS_TX_NONE, count_searched, &s), 0);
	assert_int_equal(s.seen_nr, 0);
	assert_int_equal(daos_tx_open_snap(coh, epoch, &th, NULL), 0);
	assert_int_equal(daos_cont_list_objects(coh, th, count_searched, &s), 0);
	assert_int_equal(s.seen_nr, 1);
	assert_int_equal(daos_cont_list_objects(coh, th, end_the_list, NULL), -DER_CANCELED);
	assert_int_equal(daos_cont_list_objects(coh, th, NULL, NULL), -DER_INVAL);
	assert_int_equal(daos_cont_list_objects(DAOS_HDL_INVAL, th, count_searched, &s), -DER_NO_HDL);
	assert_int_equal(daos_tx_close(th, NULL), 0);
	assert_int_equal(daos_obj_close(oh, NULL), 0);
}

/** As libdfs stores a change of mode. */
static void
put_quietly(daos_handle_t oh)
{
	d_iov_t       iov, key;
	d_sg_list_t   sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_iod_t    iod = {.iod_type = DAOS_IOD_SINGLE, .iod_size = 1, .iod_nr = 1};
	daos_obj_rw_t args = {.oh = oh, .dkey = &key, .nr = 1, .iods = &iod, .sgls = &sgl};

	d_iov_set(&iov, "y", 1);
	d_iov_set(&key, "dkey", 4);
	d_iov_set(&iod.iod_name, "akey", 4);
	assert_int_equal(client_run(dc_obj_update_quiet_task, &args, sizeof(args), NULL), 0);
}

static void
every_change_of_an_object_is_reported(void **state)
{
	daos_handle_t           oh = object(100002, DAOS_OT_MULTI_HASHED, OC_RP_2GX, NULL);
	struct daos_obj_changes changes;
	daos_epoch_t            snapshot, modified;

	assert_int_equal(daos_obj_query_changes(oh, &changes), 0);
	assert_true(changes.oc_epoch == 0 && changes.oc_group_nr == 0);
	put(oh, "dkey", "akey");
	assert_int_equal(daos_cont_create_snap(coh, &snapshot, NULL, NULL), 0);
	assert_int_equal(daos_obj_query_changes(oh, &changes), 0);
	assert_true(changes.oc_epoch != 0 && changes.oc_epoch <= snapshot && changes.oc_group_nr == 1);
	put_quietly(oh);
	assert_int_equal(daos_obj_query_max_epoch(oh, DAOS_TX_NONE, &modified, NULL), 0);
	assert_int_equal(modified, changes.oc_epoch);
	assert_int_equal(daos_obj_query_changes(oh, &changes), 0);
	assert_true(changes.oc_epoch > snapshot);
	assert_int_equal(daos_obj_query_changes(oh, NULL), -DER_INVAL);
	assert_int_equal(daos_obj_close(oh, NULL), 0);
	assert_int_equal(daos_obj_query_changes(oh, &changes), -DER_NO_HDL);
}

/* ---- lists of keys ---- */

/** List dkeys (or with @dkey its akeys) from @anchor on; returns their number, and the first. */
static uint32_t
keys(daos_handle_t oh, const char *dkey, daos_anchor_t *anchor, char first[8])
{
	char            buf[64];
	daos_key_desc_t kds[4];
	d_iov_t         iov, key;
	d_sg_list_t     sgl = {.sg_nr = 1, .sg_iovs = &iov};
	uint32_t        total = 0, nr;

	d_iov_set(&key, (void *)dkey, dkey == NULL ? 0 : strlen(dkey));
	while (!daos_anchor_is_eof(anchor)) {
		nr = 4;
		d_iov_set(&iov, buf, sizeof(buf));
		if (dkey == NULL)
			assert_int_equal(daos_obj_list_dkey(oh, DAOS_TX_NONE, &nr, kds, &sgl, anchor, NULL), 0);
		else
			assert_int_equal(daos_obj_list_akey(oh, DAOS_TX_NONE, &key, &nr, kds, &sgl, anchor, NULL), 0);
		if (total == 0 && nr > 0)
			snprintf(first, 8, "%.*s", (int)kds[0].kd_key_len, buf);
		total += nr;
	}
	return total;
}

static void
keys_are_listed_in_parts(void **state)
{
	daos_handle_t oh = object(9001, DAOS_OT_MULTI_HASHED, OC_SX, NULL);
	daos_anchor_t anchors[16], anchor;
	uint32_t      parts = 0, total = 0;
	char          key[8];

	(void)state;
	for (int i = 0; i < 100; i++) {
		snprintf(key, sizeof(key), "%d", i);
		put(oh, key, "a");
	}
	assert_int_equal(daos_obj_anchor_split(oh, NULL, NULL), -DER_INVAL);
	assert_int_equal(daos_obj_anchor_split((daos_handle_t){77}, &parts, NULL), -DER_NO_HDL);
	assert_int_equal(daos_obj_anchor_split(oh, &parts, NULL), 0);
	assert_in_range(parts, 2, 16);
	assert_int_equal(daos_obj_anchor_split(oh, &parts, anchors), 0);
	for (uint32_t i = 0; i < parts; i++)
		total += keys(oh, NULL, &anchors[i], key);
	assert_int_equal(total, 100);
	total = 0;
	for (uint32_t i = 0; i < parts; i++) {
		assert_int_equal(daos_obj_anchor_set(oh, i, &anchor), 0);
		total += keys(oh, NULL, &anchor, key);
	}
	assert_int_equal(total, 100);
	assert_int_equal(daos_obj_anchor_set(oh, parts, &anchor), -DER_INVAL);
	parts++;
	assert_int_equal(daos_obj_anchor_split(oh, &parts, NULL), -DER_INVAL);
	assert_int_equal(daos_obj_close(oh, NULL), 0);
}

static void
lists_begin_at_a_key(void **state)
{
	daos_handle_t oh = object(9002, DAOS_OT_MULTI_LEXICAL, OC_S1, NULL);
	daos_anchor_t anchor;
	daos_key_t    dkey, akey;
	char          first[8], key[8], big[200] = "";

	(void)state;
	for (int i = 10; i < 40; i++) {
		snprintf(key, sizeof(key), "%d", i);
		put(oh, key, "a");
		put(oh, "30", key);
	}
	d_iov_set(&dkey, "25", 2);
	assert_int_equal(daos_obj_key2anchor(oh, DAOS_TX_NONE, &dkey, NULL, &anchor, NULL), 0);
	assert_int_equal(keys(oh, NULL, &anchor, first), 15);
	assert_string_equal(first, "25");
	d_iov_set(&dkey, "30", 2);
	d_iov_set(&akey, "381", 3); /* which there isn't: what comes next */
	assert_int_equal(daos_obj_key2anchor(oh, DAOS_TX_NONE, &dkey, &akey, &anchor, NULL), 0);
	assert_int_equal(keys(oh, "30", &anchor, first), 2);
	assert_string_equal(first, "39");
	assert_int_equal(daos_obj_key2anchor(oh, DAOS_TX_NONE, NULL, NULL, &anchor, NULL), -DER_INVAL);
	memset(big, 'x', sizeof(big));
	d_iov_set(&dkey, big, sizeof(big));
	assert_int_equal(daos_obj_key2anchor(oh, DAOS_TX_NONE, &dkey, NULL, &anchor, NULL), -DER_KEY2BIG);
	assert_int_equal(daos_obj_close(oh, NULL), 0);
}

/** Integer keys, as arrays have them: their ends are found; extents are listed, akeys removed. */
static void
ends_are_found_and_extents_listed(void **state)
{
	daos_handle_t      oh = object(9003, DAOS_OT_MULTI_UINT64, OC_SX, NULL);
	uint64_t           dkey_at, akey_at;
	daos_recx_t        recx = {.rx_nr = 3}, found[8];
	daos_epoch_range_t eprs[8];
	daos_iod_t         iod = {.iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 1, .iod_recxs = &recx};
	daos_key_t         dkey, akey;
	d_iov_t            iov;
	d_sg_list_t        sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_anchor_t      anchor = {0};
	daos_epoch_t       newest = 0, before;
	daos_size_t        size;
	uint32_t           nr = 8;

	(void)state;
	d_iov_set(&dkey, &dkey_at, sizeof(dkey_at));
	d_iov_set(&akey, &akey_at, sizeof(akey_at));
	iod.iod_name = akey;
	assert_int_equal(daos_obj_query_max_epoch(oh, DAOS_TX_NONE, &newest, NULL), 0);
	assert_int_equal(newest, 0);
	for (dkey_at = 4; dkey_at <= 8; dkey_at += 2)
		for (akey_at = 1; akey_at <= 2; akey_at++)
			for (recx.rx_idx = 10; recx.rx_idx <= 50; recx.rx_idx += 20) {
				d_iov_set(&iov, "abc", 3);
				assert_int_equal(daos_obj_update(oh, DAOS_TX_NONE, 0, &dkey, 1, &iod, &sgl, NULL), 0);
			}
	assert_int_equal(daos_obj_query_max_epoch(oh, DAOS_TX_NONE, &newest, NULL), 0);
	assert_true(newest > 0);

	assert_int_equal(daos_obj_query_key(oh, DAOS_TX_NONE, DAOS_GET_MAX | DAOS_GET_DKEY | DAOS_GET_AKEY | DAOS_GET_RECX, &dkey,
					    &akey, &recx, NULL),
			 0);
	assert_int_equal(dkey_at, 8);
	assert_int_equal(akey_at, 2);
	assert_int_equal(recx.rx_idx, 50);
	assert_int_equal(recx.rx_nr, 3);
	assert_int_equal(daos_obj_query_key(oh, DAOS_TX_NONE, DAOS_GET_MIN | DAOS_GET_DKEY, &dkey, NULL, NULL, NULL), 0);
	assert_int_equal(dkey_at, 4);
	assert_int_equal(daos_obj_query_key(oh, DAOS_TX_NONE, DAOS_GET_DKEY, &dkey, NULL, NULL, NULL), -DER_INVAL);

	dkey_at = 6;
	akey_at = 1;
	assert_int_equal(daos_obj_list_recx(oh, DAOS_TX_NONE, &dkey, &akey, &size, &nr, found, eprs, &anchor, true, NULL), 0);
	assert_int_equal(nr, 3);
	assert_int_equal(size, 1);
	assert_true(daos_anchor_is_eof(&anchor));
	for (uint32_t i = 0; i < 3; i++) {
		assert_int_equal(found[i].rx_idx, 10 + 20 * i);
		assert_int_equal(found[i].rx_nr, 3);
		assert_true(eprs[i].epr_hi <= newest);
	}
	anchor = (daos_anchor_t){0};
	nr = 1;
	assert_int_equal(daos_obj_list_recx(oh, DAOS_TX_NONE, &dkey, &akey, &size, &nr, found, NULL, &anchor, false, NULL), 0);
	assert_int_equal(nr, 1);
	assert_int_equal(found[0].rx_idx, 50);

	assert_int_equal(daos_obj_punch_akeys(oh, DAOS_TX_NONE, 0, &dkey, 1, &akey, NULL), 0);
	assert_int_equal(daos_obj_punch_akeys(oh, DAOS_TX_NONE, DAOS_COND_PUNCH, &dkey, 1, &akey, NULL), -DER_NONEXIST);
	assert_int_equal(daos_obj_punch_akeys(oh, DAOS_TX_NONE, 0, &dkey, 0, NULL, NULL), -DER_INVAL);
	anchor = (daos_anchor_t){0};
	nr = 8;
	assert_int_equal(daos_obj_list_recx(oh, DAOS_TX_NONE, &dkey, &akey, &size, &nr, found, NULL, &anchor, true, NULL), 0);
	assert_int_equal(nr, 0);
	before = newest;
	assert_int_equal(daos_obj_query_max_epoch(oh, DAOS_TX_NONE, &newest, NULL), 0);
	assert_true(newest > before);
	assert_int_equal(daos_obj_close(oh, NULL), 0);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(tables_have_each_object_once),
		cmocka_unit_test(objects_are_listed_now_and_at_a_snapshot),
		cmocka_unit_test(every_change_of_an_object_is_reported),
		cmocka_unit_test(keys_are_listed_in_parts),
		cmocka_unit_test(lists_begin_at_a_key),
		cmocka_unit_test(ends_are_found_and_extents_listed),
	};

	return cmocka_run_group_tests_name("client/lists", tests, start, stop);
}
