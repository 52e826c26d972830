/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** daos_obj_verify(): copies that are alike, while others write and after values were overwritten; each kind of difference. */
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <daos.h>
#include "base/hlc.h"
#include "cart/crt_fault.h"
#include "container/cont_server.h"
#include "object/client/obj_client.h"
#include "object/obj_rpc.h"
#include "testcluster.h"
#include "vos/vos.h"

#define MEMBER_NR 3u
#define WRITE_NR  300

static struct testcluster *tc;
static struct client      *cl;
static daos_handle_t       poh, coh;
static uuid_t              pool, cont;
static char                log_path[] = "/tmp/client_verify_XXXXXX";

static int
start(void **state)
{
	daos_cont_info_t info;
	int              fd = mkstemp(log_path);

	(void)state;
	assert_true(fd >= 0);
	close(fd);
	assert_int_equal(setenv("D_LOG_FILE", log_path, 1), 0);
	tc = tc_start(&(struct tc_opts){.engine_nr = MEMBER_NR, .tgt_nr = 1});
	tc_pool_create(tc, "pool", pool);
	cl = tc_client_start(tc);
	assert_int_equal(daos_pool_connect("pool", NULL, DAOS_PC_RW, &poh, NULL, NULL), 0);
	assert_int_equal(daos_cont_create_with_label(poh, "cont", NULL, NULL, NULL), 0);
	assert_int_equal(daos_cont_open(poh, "cont", DAOS_COO_RW, &coh, &info, NULL), 0);
	uuid_copy(cont, info.ci_uuid);
	return 0;
}

static int
stop(void **state)
{
	(void)state;
	assert_int_equal(daos_cont_close(coh, NULL), 0);
	assert_int_equal(daos_pool_disconnect(poh, NULL), 0);
	tc_client_stop(tc, cl);
	tc_stop(tc);
	assert_int_equal(unlink(log_path), 0);
	return 0;
}

static daos_obj_id_t
oid_of(uint64_t nr, daos_oclass_id_t cid)
{
	daos_obj_id_t oid = {.lo = nr};

	assert_int_equal(daos_obj_generate_oid(coh, &oid, DAOS_OT_MULTI_HASHED, cid, 0, 0), 0);
	return oid;
}

/* ---- writing ---- */

/** @bytes of @fill: a single value, or cells from @from on if that is not -1. */
struct piece {
	const char *dkey, *akey;
	int         fill;
	uint64_t    bytes;
	int64_t     from;
	daos_key_t  key;
	daos_iod_t  iod;
	daos_recx_t recx;
	d_iov_t     iov;
	d_sg_list_t sgl;
	char       *buf;
};

static void
piece_make(struct piece *p)
{
	p->buf = malloc(p->bytes);
	assert_non_null(p->buf);
	memset(p->buf, p->fill, p->bytes);
	d_iov_set(&p->key, (char *)p->dkey, strlen(p->dkey));
	d_iov_set(&p->iov, p->buf, p->bytes);
	p->sgl = (d_sg_list_t){.sg_nr = 1, .sg_iovs = &p->iov};
	p->recx = (daos_recx_t){.rx_idx = (uint64_t)p->from, .rx_nr = p->bytes};
	p->iod = (daos_iod_t){.iod_type = p->from < 0 ? DAOS_IOD_SINGLE : DAOS_IOD_ARRAY,
			      .iod_size = p->from < 0 ? p->bytes : 1,
			      .iod_nr = 1,
			      .iod_recxs = p->from < 0 ? NULL : &p->recx};
	d_iov_set(&p->iod.iod_name, (char *)p->akey, strlen(p->akey));
}

static void
put(daos_handle_t oh, struct piece p)
{
	piece_make(&p);
	assert_int_equal(daos_obj_update(oh, DAOS_TX_NONE, 0, &p.key, 1, &p.iod, &p.sgl, NULL), 0);
	free(p.buf);
}

static daos_handle_t
obj_filled(daos_obj_id_t oid)
{
	daos_handle_t oh;

	assert_int_equal(daos_obj_open(coh, oid, DAOS_OO_RW, &oh, NULL), 0);
	put(oh, (struct piece){"d", "single", 'a', 10, -1});
	put(oh, (struct piece){"d", "long", 'b', 2500000, -1});
	put(oh, (struct piece){"d", "cells", 'c', 3000000, 0});
	put(oh, (struct piece){"d", "cells", 'd', 100000, 500000});
	put(oh, (struct piece){"d", "cells", 'e', 100, 9000000});
	return oh;
}

/* ---- one member, behind the system's back ---- */

struct hidden {
	daos_obj_id_t oid;
	struct piece  piece;
	bool          punch; /**< the akey, instead */
	int           rc;
	_Atomic bool  done;
};

MAY_YIELD static void
write_hidden(void *arg)
{
	struct hidden      *h = arg;
	struct ds_cont_hdl *hdl;

	h->rc = ds_cont_hdl_local(pool, cont, &hdl);
	if (h->rc == 0) {
		daos_unit_oid_t oid = {.id_pub = h->oid};
		daos_epoch_t    epoch = hlc_get(dss_hlc(dss_engine()));

		h->rc = h->punch ? vos_obj_punch(hdl->sch_vos, oid, epoch, 0, &h->piece.key, 1, &h->piece.iod.iod_name)
				 : vos_obj_update(hdl->sch_vos, oid, epoch, 0, &h->piece.key, 1, &h->piece.iod, &h->piece.sgl);
		ds_cont_hdl_put(hdl);
	}
	atomic_store(&h->done, true);
}

static void
hide(uint32_t member, daos_obj_id_t oid, struct piece piece, bool punch)
{
	struct hidden        h = {.oid = oid, .piece = piece, .punch = punch};
	struct dc_obj_member members[DC_OBJ_MEMBER_MAX];
	uint32_t             nr, version;
	daos_handle_t        oh;

	assert_int_equal(daos_obj_open(coh, oid, DAOS_OO_RO, &oh, NULL), 0);
	assert_int_equal(dc_obj_members(cl, oh, 0, &nr, members, &version), 0);
	assert_int_equal(nr, MEMBER_NR);
	piece_make(&h.piece);
	assert_int_equal(
		dss_ult_create(tc_engine(tc, members[member].rank), DSS_XS_OF_TGT(0), ULT_POOL_GENERIC, write_hidden, &h, NULL), 0);
	while (!atomic_load(&h.done))
		sched_yield();
	assert_int_equal(h.rc, 0);
	free(h.piece.buf);
	assert_int_equal(daos_obj_close(oh, NULL), 0);
}

static bool
log_says(const char *text)
{
	FILE *f = fopen(log_path, "r");
	char  line[1024];
	bool  found = false;

	assert_non_null(f);
	while (!found && fgets(line, sizeof(line), f) != NULL)
		found = strstr(line, text) != NULL;
	fclose(f);
	return found;
}

/* ---- the tests ---- */

static void
copies_are_alike(void **state)
{
	daos_obj_id_t      oid = oid_of(1, OC_RP_3G1), wide = oid_of(2, OC_RP_2GX);
	daos_handle_t      oh = obj_filled(oid), many;
	daos_epoch_t       snap;
	daos_epoch_range_t range;

	(void)state;
	assert_int_equal(daos_obj_verify(coh, oid, DAOS_EPOCH_MAX), 0);
	assert_int_equal(daos_obj_open(coh, wide, DAOS_OO_RW, &many, NULL), 0);
	for (int i = 0; i < 300; i++) {
		char dkey[16];

		snprintf(dkey, sizeof(dkey), "%d", i);
		put(many, (struct piece){dkey, "a", i, 5, -1});
	}
	assert_int_equal(daos_obj_verify(coh, wide, DAOS_EPOCH_MAX), 0);
	assert_int_equal(daos_cont_create_snap(coh, &snap, NULL, NULL), 0);
	hide(1, oid, (struct piece){"d", "later", 'x', 5, -1}, false);
	assert_int_equal(daos_obj_verify(coh, oid, snap), 0);
	assert_int_equal(daos_obj_verify(coh, oid, DAOS_EPOCH_MAX), -DER_MISMATCH);
	range = (daos_epoch_range_t){.epr_lo = snap, .epr_hi = snap};
	assert_int_equal(daos_cont_destroy_snap(coh, range, NULL), 0);
	assert_int_equal(daos_obj_close(oh, NULL), 0);
	assert_int_equal(daos_obj_close(many, NULL), 0);
}

static void
nothing_and_one_copy_do_not_differ(void **state)
{
	daos_obj_id_t once = oid_of(3, OC_SX), ec = oid_of(3, OC_EC_2P1G1);
	daos_handle_t oh = obj_filled(once);

	(void)state;
	assert_int_equal(daos_obj_verify(coh, once, DAOS_EPOCH_MAX), 0);
	assert_int_equal(daos_obj_verify(coh, oid_of(4, OC_RP_3G1), DAOS_EPOCH_MAX), 0);
	assert_int_equal(daos_obj_verify((daos_handle_t){9}, once, DAOS_EPOCH_MAX), -DER_NO_HDL);
	assert_int_equal(daos_obj_verify(coh, once, 0), -DER_INVAL);
	assert_int_equal(daos_obj_verify(coh, ec, DAOS_EPOCH_MAX), 0);
	assert_int_equal(daos_obj_close(oh, NULL), 0);
}

static void
differences_are_found(void **state)
{
	static const struct {
		struct piece piece;
		bool         punch;
		const char  *says;
	} kinds[] = {
		{{"e", "a", 'x', 5, -1}, false, "in the list of dkeys rank"},
		{{"d", "more", 'x', 5, -1}, false, "in the list of akeys of dkey d rank"},
		{{"d", "single", 'x', 10, -1}, true, "in the list of akeys of dkey d rank"},
		{{"d", "single", 'x', 10, -1}, false, "dkey d akey single: the value of rank"},
		{{"d", "long", 'b', 2499999, -1}, false, "dkey d akey long: the value of rank"},
		{{"d", "cells", 'x', 1, 2999999}, false, "dkey d akey cells: data of rank"},
		{{"d", "cells", 'x', 1, 5000000}, false, "dkey d akey cells: which cells there are of rank"},
	};

	(void)state;
	for (uint32_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
		for (uint32_t member = 0; member < MEMBER_NR; member++) {
			daos_obj_id_t oid = oid_of(100 + i * MEMBER_NR + member, OC_RP_3G1);
			daos_handle_t oh = obj_filled(oid);
			char          text[64];

			assert_int_equal(daos_obj_verify(coh, oid, DAOS_EPOCH_MAX), 0);
			hide(member, oid, kinds[i].piece, kinds[i].punch);
			assert_int_equal(daos_obj_verify(coh, oid, DAOS_EPOCH_MAX), -DER_MISMATCH);
			snprintf(text, sizeof(text), "%016lx.%016lx in group 0", oid.hi, oid.lo);
			assert_true(log_says(text));
			assert_int_equal(daos_obj_close(oh, NULL), 0);
		}
		assert_true(log_says(kinds[i].says));
	}
}

/** Members hear of a change one after the other. */
static void *
write_on(void *arg)
{
	struct client *own = tc_client_start(tc);
	daos_handle_t  own_poh, own_coh, oh;

	assert_int_equal(daos_pool_connect("pool", NULL, DAOS_PC_RW, &own_poh, NULL, NULL), 0);
	assert_int_equal(daos_cont_open(own_poh, "cont", DAOS_COO_RW, &own_coh, NULL, NULL), 0);
	assert_int_equal(daos_obj_open(own_coh, *(daos_obj_id_t *)arg, DAOS_OO_RW, &oh, NULL), 0);
	for (int i = 0; i < WRITE_NR; i++) {
		char dkey[16], akey[16];

		snprintf(dkey, sizeof(dkey), "%d", i % 20);
		snprintf(akey, sizeof(akey), "%d", i / 40);
		put(oh, (struct piece){dkey, akey, i, (i % 4 < 2 ? 100 : 40000) + (uint64_t)i, i % 2 == 0 ? -1 : i});
	}
	assert_int_equal(daos_obj_close(oh, NULL), 0);
	assert_int_equal(daos_cont_close(own_coh, NULL), 0);
	assert_int_equal(daos_pool_disconnect(own_poh, NULL), 0);
	tc_client_stop(tc, own);
	return NULL;
}

/** Some changes come late to a member. */
static void
be_late(bool on)
{
	const struct crt_fault_rule rule = {.id = 1,
					    .where = CRT_FAULT_RECEIVE,
					    .what = CRT_FAULT_DELAY,
					    .arg = 5000000,
					    .opc = OBJ_OPC(OBJ_OPC_UPDATE),
					    .rank = CRT_FAULT_ANY_RANK,
					    .prob_ppm = 300000};

	for (uint32_t i = 0; i < MEMBER_NR; i++) {
		struct crt *crt = dss_crt(tc_engine(tc, i));

		crt_faults_reset(crt, 1 + i);
		assert_int_equal(crt_fault_set(crt, &rule), 0);
		crt_faults_enable(crt, on);
	}
}

static void
writers_are_no_difference(void **state)
{
	daos_obj_id_t oid = oid_of(5, OC_RP_3G1);
	pthread_t     writer;
	uint32_t      nr = 0;

	(void)state;
	be_late(true);
	assert_int_equal(pthread_create(&writer, NULL, write_on, &oid), 0);
	while (pthread_tryjoin_np(writer, NULL) != 0) {
		assert_int_equal(daos_obj_verify(coh, oid, DAOS_EPOCH_MAX), 0);
		nr++;
	}
	assert_true(nr > 1);
	be_late(false);
	assert_int_equal(daos_obj_verify(coh, oid, DAOS_EPOCH_MAX), 0);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(copies_are_alike),
		cmocka_unit_test(nothing_and_one_copy_do_not_differ),
		cmocka_unit_test(differences_are_found),
		cmocka_unit_test(writers_are_no_difference),
	};

	return cmocka_run_group_tests(tests, start, stop);
}
