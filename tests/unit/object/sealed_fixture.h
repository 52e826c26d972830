/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/* A pool on ENGINE_NR engines, one container and object at a time, and a model of its values. */
#pragma once

#include "testcluster.h"
#include <cmocka.h>
#include <daos.h>
#include <daos_errno.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "base/fault.h"
#include "object/client/obj_client.h"
#include "pool/pool_server.h"
#include "vos/vos_mend.h"

#define ROOM      (160u << 10)
#define UNTOUCHED 0xee
#define SECRET    TC_KEY_COMMAND

static struct testcluster *tc;
static struct client      *cl;
static daos_handle_t       poh, coh, oh;
static daos_obj_id_t       oid;
static uuid_t              pool_uuid;
static char                label[16];
static uint64_t            rng = 1;
static daos_key_t          dkey = {"d", 1, 1};

static uint64_t
below(uint64_t nr)
{
	rng = rng * 6364136223846793005ull + 1442695040888963407ull;
	return (rng >> 33) % nr;
}

static void
fill(uint8_t *buf, size_t bytes, bool text)
{
	for (size_t i = 0; i < bytes; i++)
		buf[i] = text && i >= 23 && i % 16 != 0 ? buf[i - 23] : below(256);
}

static int
start(void **state)
{
	setenv("DAOS_KEY_COMMAND", SECRET, 1);
	unsetenv("DAOS_KEY_FILE");
	tc = tc_start(&(struct tc_opts){.engine_nr = ENGINE_NR, .tgt_nr = 1});
	tc_pool_create(tc, "pool", pool_uuid);
	cl = tc_client_start(tc);
	assert_int_equal(daos_pool_connect("pool", NULL, DAOS_PC_RW, &poh, NULL, NULL), 0);
	return 0;
}

static int
stop(void **state)
{
	assert_int_equal(daos_pool_disconnect(poh, NULL), 0);
	tc_client_stop(tc, cl);
	tc_stop(tc);
	return 0;
}

/* ---- containers ---- */

/** @text: "name:value,..." */
static int
cont_create(const char *text)
{
	static uint32_t count;
	daos_prop_t    *prop = tc_props(text);
	int             rc;

	snprintf(label, sizeof(label), "c%u", count++);
	rc = daos_cont_create_with_label(poh, label, prop, NULL, NULL);
	daos_prop_free(prop);
	return rc;
}

static void
begin(const char *props, daos_oclass_id_t oclass)
{
	oid = (daos_obj_id_t){.lo = 1};
	assert_int_equal(cont_create(props), 0);
	assert_int_equal(daos_cont_open(poh, label, DAOS_COO_RW, &coh, NULL, NULL), 0);
	assert_int_equal(daos_obj_generate_oid(coh, &oid, DAOS_OT_MULTI_HASHED, oclass, 0, 0), 0);
	assert_int_equal(daos_obj_open(coh, oid, DAOS_OO_RW, &oh, NULL), 0);
}

struct shard_look {
	struct vos_damage_stat damage;
	struct vos_pool_info   info;
	bool                   scrubs;
};

static int
shard_look_ult(void *arg)
{
	struct shard_look    *look = arg;
	struct ds_pool_child *child = ds_pool_child_lookup(pool_uuid);
	int                   rc = look->scrubs ? vos_pool_scrub(child->spc_vos, &(struct vos_scrub){0}, UINT32_MAX) : 0;

	if (rc == 0)
		rc = vos_pool_check(child->spc_vos);
	vos_pool_damage(child->spc_vos, &look->damage);
	vos_pool_query(child->spc_vos, &look->info);
	ds_pool_child_put(child);
	return rc;
}

/** It checks the shard's invariants, too. */
static struct shard_look
shard_look(d_rank_t rank, bool scrubs)
{
	struct shard_look look = {.scrubs = scrubs};

	assert_int_equal(dss_ult_execute(tc_engine(tc, rank), DSS_XS_OF_TGT(0), shard_look_ult, &look), 0);
	return look;
}

static void
end(void)
{
	assert_int_equal(daos_obj_close(oh, NULL), 0);
	assert_int_equal(daos_cont_close(coh, NULL), 0);
	for (d_rank_t rank = 0; rank < ENGINE_NR; rank++)
		(void)shard_look(rank, false);
}

/* ---- values ---- */

/** An array of bytes, or with @off UINT64_MAX a single value. */
static int
move(bool writes, daos_handle_t th, const char *akey, uint64_t off, void *buf, uint64_t bytes)
{
	daos_recx_t recx = {off, bytes};
	daos_iod_t  iod = {.iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 1, .iod_recxs = &recx};
	d_iov_t     iov = {buf, bytes, bytes};
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	if (off == UINT64_MAX)
		iod = (daos_iod_t){.iod_type = DAOS_IOD_SINGLE, .iod_size = writes ? bytes : DAOS_REC_ANY, .iod_nr = 1};
	d_iov_set(&iod.iod_name, (void *)akey, strlen(akey));
	if (writes)
		return daos_obj_update(oh, th, 0, &dkey, 1, &iod, &sgl, NULL);
	memset(buf, UNTOUCHED, bytes);
	return daos_obj_fetch(oh, th, 0, &dkey, 1, &iod, &sgl, NULL, NULL);
}

static void
put(const char *akey, uint64_t off, void *buf, uint64_t bytes)
{
	assert_int_equal(move(true, DAOS_TX_NONE, akey, off, buf, bytes), 0);
}

static void
expect(const char *akey, uint64_t off, const void *want, uint64_t bytes)
{
	uint8_t *got = malloc(bytes);

	assert_int_equal(move(false, DAOS_TX_NONE, akey, off, got, bytes), 0);
	assert_true(memcmp(got, want, bytes) == 0);
	free(got);
}

/** An array as it should be. Records that do not exist are UNTOUCHED. */
struct model {
	uint32_t rsize, rec_nr;
	uint8_t  bytes[ROOM];
	bool     exists[ROOM];
};

/** Two extents, the later one first, in three buffers. */
struct request {
	daos_recx_t recxs[2];
	daos_iod_t  iod;
	d_iov_t     iovs[3];
	d_sg_list_t sgl;
	uint8_t     buf[ROOM];
};

static void
request_pick(const struct model *m, struct request *r)
{
	uint64_t half = m->rec_nr / 2, bytes = 0, cuts[2];

	for (uint32_t i = 0; i < 2; i++) {
		uint64_t nr = 1 + below(below(3) == 0 ? half : MIN_OF(half, 40ul));

		r->recxs[i] = (daos_recx_t){(i == 0 ? half : 0) + below(half - nr + 1), nr};
		bytes += nr * m->rsize;
	}
	r->iod = (daos_iod_t){
		.iod_name = {"m", 1, 1}, .iod_type = DAOS_IOD_ARRAY, .iod_size = m->rsize, .iod_nr = 2, .iod_recxs = r->recxs};
	cuts[0] = below(bytes);
	cuts[1] = cuts[0] + below(bytes - cuts[0]);
	d_iov_set(&r->iovs[0], r->buf, cuts[0]);
	d_iov_set(&r->iovs[1], r->buf + cuts[0], cuts[1] - cuts[0]);
	d_iov_set(&r->iovs[2], r->buf + cuts[1], bytes - cuts[1]);
	r->sgl = (d_sg_list_t){.sg_nr = 3, .sg_iovs = r->iovs};
}

static void
model_write(struct model *m, struct request *r, daos_handle_t th, bool punches)
{
	uint8_t *at = r->buf;

	request_pick(m, r);
	for (const daos_recx_t *x = r->recxs; x < r->recxs + 2; at += x++->rx_nr * m->rsize) {
		fill(at, x->rx_nr * m->rsize, below(2));
		if (punches)
			memset(at, UNTOUCHED, x->rx_nr * m->rsize);
		memcpy(m->bytes + x->rx_idx * m->rsize, at, x->rx_nr * m->rsize);
		memset(m->exists + x->rx_idx, !punches, x->rx_nr);
	}
	r->iod.iod_size = punches ? 0 : m->rsize;
	assert_int_equal(daos_obj_update(oh, th, 0, &dkey, 1, &r->iod, punches ? NULL : &r->sgl, NULL), 0);
}

static void
model_read(const struct model *m, struct request *r, daos_handle_t th, bool maps)
{
	daos_iom_t iom = {.iom_flags = DAOS_IOMF_DETAIL};
	uint8_t   *at = r->buf;
	uint64_t   exist_nr = 0;

	request_pick(m, r);
	memset(r->buf, UNTOUCHED, ROOM);
	assert_int_equal(daos_obj_fetch(oh, th, 0, &dkey, 1, &r->iod, &r->sgl, maps ? &iom : NULL, NULL), 0);
	for (const daos_recx_t *x = r->recxs; x < r->recxs + 2; at += x++->rx_nr * m->rsize) {
		assert_true(memcmp(at, m->bytes + x->rx_idx * m->rsize, x->rx_nr * m->rsize) == 0);
		for (uint64_t i = 0; i < x->rx_nr; i++)
			exist_nr += m->exists[x->rx_idx + i];
	}
	for (uint32_t i = 0; i < iom.iom_nr_out; i++)
		exist_nr -= iom.iom_recxs[i].rx_nr;
	assert_true(!maps || exist_nr == 0);
	free(iom.iom_recxs);
}

static void
model_transaction(struct model *m, struct request *r)
{
	daos_handle_t th;

	assert_int_equal(daos_tx_open(coh, &th, 0, NULL), 0);
	for (uint64_t seed = rng;; rng = seed) { /* the same writes again */
		int rc;

		model_write(m, r, th, false);
		model_write(m, r, th, false);
		model_read(m, r, th, false);
		rc = daos_tx_commit(th, NULL);
		if (rc == 0)
			break;
		assert_int_equal(rc, -DER_TX_RESTART);
		assert_int_equal(daos_tx_restart(th, NULL), 0);
	}
	assert_int_equal(daos_tx_close(th, NULL), 0);
}

static void
model_run(uint32_t rsize, uint32_t bytes)
{
	struct model   *m = calloc(2, sizeof(*m)), *then = m + 1;
	struct request *r = malloc(sizeof(*r));
	daos_handle_t   snap;
	daos_epoch_t    epoch;

	m->rsize = rsize;
	m->rec_nr = bytes / rsize;
	memset(m->bytes, UNTOUCHED, ROOM);
	for (uint32_t step = 0; step < 40; step++) {
		if (step % 10 == 9)
			model_transaction(m, r);
		else
			model_write(m, r, DAOS_TX_NONE, below(6) == 0);
		model_read(m, r, DAOS_TX_NONE, true);
		if (step == 20) {
			assert_int_equal(daos_cont_create_snap(coh, &epoch, NULL, NULL), 0);
			assert_int_equal(daos_tx_open_snap(coh, epoch, &snap, NULL), 0);
			*then = *m;
		}
		if (step >= 20)
			model_read(then, r, snap, true);
	}
	assert_int_equal(daos_tx_close(snap, NULL), 0);
	for (uint64_t len = 1; len <= ROOM; len = len * 7 + 3) {
		fill(r->buf, len, len % 3 != 0);
		put("single", UINT64_MAX, r->buf, len);
		expect("single", UINT64_MAX, r->buf, len);
	}
	free(r);
	free(m);
}

/* ---- wrong bytes ---- */

/** The next @nr payloads that pass the point on that engine get a bit flipped. */
static void
garble(d_rank_t rank, enum d_fault_id point, uint64_t nr)
{
	d_fault_arm(dss_faults(tc_engine(tc, rank)), point, &(struct d_fault_rule){D_FAULT_KIND_CORRUPT, 1, 0, 1000000, nr});
}

static uint64_t
garbled_nr(d_rank_t rank, enum d_fault_id point)
{
	d_fault_disarm(dss_faults(tc_engine(tc, rank)), point);
	return d_fault_fire_nr(dss_faults(tc_engine(tc, rank)), point);
}
