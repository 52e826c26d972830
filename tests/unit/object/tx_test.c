/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/* Transactions over objects of several classes on three engines. */
#include "testcluster.h"
#include <cmocka.h>
#include <daos.h>
#include <daos_errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define OBJ_NR 4u

static struct testcluster *tc;
static struct client      *cl;
static daos_handle_t       poh, coh, oh[OBJ_NR];

static int
start(void **state)
{
	static const daos_oclass_id_t classes[OBJ_NR] = {OC_S1, OC_RP_2G1, OC_S2, OC_RP_3G1};

	(void)state;
	tc = tc_start(&(struct tc_opts){.engine_nr = 3, .tgt_nr = 2});
	tc_pool_create(tc, "pool", NULL);
	cl = tc_client_start(tc);
	assert_int_equal(daos_pool_connect("pool", NULL, DAOS_PC_RW, &poh, NULL, NULL), 0);
	assert_int_equal(daos_cont_create_with_label(poh, "cont", tc_env_props(), NULL, NULL), 0);
	assert_int_equal(daos_cont_open(poh, "cont", DAOS_COO_RW, &coh, NULL, NULL), 0);
	for (uint32_t i = 0; i < OBJ_NR; i++) {
		daos_obj_id_t oid = {.lo = i + 1};

		assert_int_equal(daos_obj_generate_oid(coh, &oid, DAOS_OT_MULTI_HASHED, classes[i], 0, 0), 0);
		assert_int_equal(daos_obj_open(coh, oid, DAOS_OO_RW, &oh[i], NULL), 0);
	}
	return 0;
}

static int
stop(void **state)
{
	(void)state;
	for (uint32_t i = 0; i < OBJ_NR; i++)
		assert_int_equal(daos_obj_close(oh[i], NULL), 0);
	assert_int_equal(daos_cont_close(coh, NULL), 0);
	assert_int_equal(daos_pool_disconnect(poh, NULL), 0);
	tc_client_stop(tc, cl);
	tc_stop(tc);
	return 0;
}

static int
put(daos_handle_t th, uint32_t obj, const char *dkey_text, const char *text, uint64_t conds)
{
	daos_key_t  dkey;
	daos_iod_t  iod = {.iod_type = DAOS_IOD_SINGLE, .iod_size = strlen(text), .iod_nr = 1};
	d_iov_t     iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	d_iov_set(&dkey, (void *)dkey_text, strlen(dkey_text));
	d_iov_set(&iod.iod_name, "a", 1);
	d_iov_set(&iov, (void *)text, strlen(text));
	return daos_obj_update(oh[obj], th, conds, &dkey, 1, &iod, &sgl, NULL);
}

/** Compares; "": nothing is there. Returns the call's result. */
static int
get(daos_handle_t th, uint32_t obj, const char *dkey_text, const char *want)
{
	char        buf[64] = {0};
	daos_key_t  dkey;
	daos_iod_t  iod = {.iod_type = DAOS_IOD_SINGLE, .iod_size = DAOS_REC_ANY, .iod_nr = 1};
	d_iov_t     iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	int         rc;

	d_iov_set(&dkey, (void *)dkey_text, strlen(dkey_text));
	d_iov_set(&iod.iod_name, "a", 1);
	d_iov_set(&iov, buf, sizeof(buf));
	rc = daos_obj_fetch(oh[obj], th, 0, &dkey, 1, &iod, &sgl, NULL, NULL);
	if (rc == 0 && want != NULL) {
		assert_int_equal(iod.iod_size, strlen(want));
		assert_string_equal(iod.iod_size == 0 ? "" : buf, want);
	}
	return rc;
}

static int
punch(daos_handle_t th, uint32_t obj, const char *dkey_text)
{
	daos_key_t dkey;

	d_iov_set(&dkey, (void *)dkey_text, strlen(dkey_text));
	return daos_obj_punch_dkeys(oh[obj], th, 0, 1, &dkey, NULL);
}

static daos_handle_t
tx_open(uint64_t flags)
{
	daos_handle_t th;

	assert_int_equal(daos_tx_open(coh, &th, flags, NULL), 0);
	return th;
}

static void
test_all_objects_change_together(void **state)
{
	daos_handle_t th = tx_open(0);
	daos_epoch_t  epoch, changed;

	(void)state;
	for (uint32_t i = 0; i < OBJ_NR; i++)
		assert_int_equal(put(th, i, "together", "one", 0), 0);
	assert_int_equal(daos_tx_hdl2epoch(th, &epoch), -DER_UNINIT);
	for (uint32_t i = 0; i < OBJ_NR; i++)
		assert_int_equal(get(DAOS_TX_NONE, i, "together", ""), 0);
	assert_int_equal(daos_tx_commit(th, NULL), 0);
	for (uint32_t i = 0; i < OBJ_NR; i++)
		assert_int_equal(get(DAOS_TX_NONE, i, "together", "one"), 0);
	assert_int_equal(daos_tx_hdl2epoch(th, &epoch), 0);
	for (uint32_t i = 0; i < OBJ_NR; i++) {
		assert_int_equal(daos_obj_query_max_epoch(oh[i], DAOS_TX_NONE, &changed, NULL), 0);
		assert_int_equal(changed, epoch);
	}
	assert_int_equal(put(th, 0, "together", "two", 0), -DER_NO_PERM);
	assert_int_equal(daos_tx_commit(th, NULL), -DER_ALREADY);
	assert_int_equal(daos_tx_close(th, NULL), 0);
	assert_int_equal(daos_tx_commit(th, NULL), -DER_NO_HDL);
}

static void
test_abort_leaves_nothing(void **state)
{
	daos_handle_t th = tx_open(0);

	(void)state;
	assert_int_equal(put(th, 0, "aborted", "x", 0), 0);
	assert_int_equal(put(th, 1, "aborted", "x", 0), 0);
	assert_int_equal(daos_tx_abort(th, NULL), 0);
	assert_int_equal(daos_tx_commit(th, NULL), -DER_NO_PERM);
	assert_int_equal(daos_tx_close(th, NULL), 0);
	assert_int_equal(get(DAOS_TX_NONE, 0, "aborted", ""), 0);
	assert_int_equal(get(DAOS_TX_NONE, 1, "aborted", ""), 0);
}

static void
test_own_writes_are_seen(void **state)
{
	daos_handle_t th = tx_open(0);

	(void)state;
	assert_int_equal(put(DAOS_TX_NONE, 1, "own", "before", 0), 0);
	assert_int_equal(put(th, 1, "own", "after it", 0), 0);
	assert_int_equal(get(th, 1, "own", "after it"), 0);
	assert_int_equal(punch(th, 1, "own"), 0);
	assert_int_equal(get(th, 1, "own", ""), 0);
	assert_int_equal(put(th, 1, "own", "again", 0), 0);
	assert_int_equal(get(th, 1, "own", "again"), 0);
	assert_int_equal(get(DAOS_TX_NONE, 1, "own", "before"), 0);
	assert_int_equal(daos_tx_commit(th, NULL), 0);
	assert_int_equal(get(DAOS_TX_NONE, 1, "own", "again"), 0);
	assert_int_equal(daos_tx_close(th, NULL), 0);
}

/** A condition that does not hold in one group undoes the others. */
static void
test_conditions_are_of_all(void **state)
{
	daos_handle_t th = tx_open(DAOS_TF_COND_AT_COMMIT);

	(void)state;
	assert_int_equal(put(DAOS_TX_NONE, 3, "cond", "there", 0), 0);
	assert_int_equal(put(th, 0, "cond", "x", 0), 0);
	assert_int_equal(put(th, 1, "cond", "x", 0), 0);
	assert_int_equal(put(th, 3, "cond", "x", DAOS_COND_DKEY_INSERT), 0);
	assert_int_equal(daos_tx_commit(th, NULL), -DER_EXIST);
	assert_int_equal(daos_tx_close(th, NULL), 0);
	assert_int_equal(get(DAOS_TX_NONE, 0, "cond", ""), 0);
	assert_int_equal(get(DAOS_TX_NONE, 1, "cond", ""), 0);
	assert_int_equal(get(DAOS_TX_NONE, 3, "cond", "there"), 0);
}

/** Until it is done: a target's first transaction may be asked to begin again. */
static void
read_two(daos_handle_t th, const char *want)
{
	int rc;

	do {
		rc = get(th, 0, "conflict", want);
		if (rc == 0)
			rc = get(th, 1, "conflict", want);
		if (rc == -DER_TX_RESTART)
			assert_int_equal(daos_tx_restart(th, NULL), 0);
	} while (rc == -DER_TX_RESTART);
	assert_int_equal(rc, 0);
}

static void
test_what_was_read_must_not_change(void **state)
{
	daos_handle_t th = tx_open(0);

	(void)state;
	assert_int_equal(put(DAOS_TX_NONE, 0, "conflict", "0", 0), 0);
	assert_int_equal(put(DAOS_TX_NONE, 1, "conflict", "0", 0), 0);
	read_two(th, "0");
	assert_int_equal(put(DAOS_TX_NONE, 1, "conflict", "1", 0), 0);
	assert_int_equal(put(th, 0, "conflict", "9", 0), 0);
	assert_int_equal(daos_tx_commit(th, NULL), -DER_TX_RESTART);
	assert_int_equal(put(th, 0, "conflict", "9", 0), -DER_NO_PERM);
	assert_int_equal(get(DAOS_TX_NONE, 0, "conflict", "0"), 0);
	assert_int_equal(daos_tx_restart(th, NULL), 0);
	assert_int_equal(get(th, 1, "conflict", "1"), 0);
	assert_int_equal(put(th, 0, "conflict", "9", 0), 0);
	assert_int_equal(daos_tx_commit(th, NULL), 0);
	assert_int_equal(get(DAOS_TX_NONE, 0, "conflict", "9"), 0);
	assert_int_equal(daos_tx_close(th, NULL), 0);
}

static void
test_one_that_reads(void **state)
{
	daos_handle_t th = tx_open(DAOS_TF_RDONLY);

	(void)state;
	assert_int_equal(put(DAOS_TX_NONE, 0, "conflict", "r", 0), 0);
	assert_int_equal(put(DAOS_TX_NONE, 1, "conflict", "r", 0), 0);
	read_two(th, "r");
	assert_int_equal(put(th, 0, "conflict", "9", 0), -DER_NO_PERM);
	assert_int_equal(daos_tx_commit(th, NULL), 0);
	assert_int_equal(daos_tx_close(th, NULL), 0);
	assert_int_equal(daos_tx_open(coh, &th, 1ull << 40, NULL), -DER_INVAL);
}

static void
test_one_that_reads_needs_all_unchanged_at_its_commit(void **state)
{
	for (uint32_t obj = 0; obj < 2; obj++) {
		daos_handle_t th = tx_open(DAOS_TF_RDONLY);

		read_two(th, NULL);
		assert_int_equal(put(DAOS_TX_NONE, obj, "conflict", "later", 0), 0);
		assert_int_equal(daos_tx_commit(th, NULL), -DER_TX_RESTART);
		assert_int_equal(daos_tx_close(th, NULL), 0);
	}
}

/* ---- a transaction reads what a program would that has made the same changes without one ---- */

#define AKEY_NR    3u /* the last is a single value */
#define RECORD_NR  24u
#define RECORD_LEN 2u

/** Arguments and results of an update or fetch. */
struct io {
	uint32_t    nr;
	uint64_t    conds;
	daos_iod_t  iods[AKEY_NR];
	d_sg_list_t sgls[AKEY_NR];
	daos_iom_t  ioms[AKEY_NR];
	daos_recx_t recxs[AKEY_NR][2], found[AKEY_NR][RECORD_NR];
	d_iov_t     iovs[AKEY_NR][2];
	char        bufs[AKEY_NR][RECORD_NR * RECORD_LEN];
};

static void
value_draw(struct io *io, uint32_t akey, bool update, unsigned *seed)
{
	uint32_t    i = io->nr++;
	bool        single = akey == AKEY_NR - 1;
	size_t      bytes = single ? 4 + rand_r(seed) % 20 : sizeof(io->bufs[i]);
	daos_iod_t *iod = &io->iods[i];

	*iod = single ? (daos_iod_t){.iod_type = DAOS_IOD_SINGLE, .iod_nr = 1, .iod_size = update ? bytes : DAOS_REC_ANY}
		      : (daos_iod_t){.iod_type = DAOS_IOD_ARRAY, .iod_nr = 2, .iod_size = RECORD_LEN, .iod_recxs = io->recxs[i]};
	d_iov_set(&iod->iod_name, &"abc"[akey], 1);
	iod->iod_flags = !update && rand_r(seed) % 2 ? DAOS_COND_AKEY_FETCH : 0;
	for (uint32_t k = 0; k < 2; k++) {
		io->recxs[i][k].rx_idx = k * RECORD_NR / 2 + rand_r(seed) % (RECORD_NR / 4);
		io->recxs[i][k].rx_nr = 1 + rand_r(seed) % (RECORD_NR / 4);
	}
	for (size_t k = 0; k < bytes && update; k++)
		io->bufs[i][k] = (char)(1 + rand_r(seed) % 100);
	d_iov_set(&io->iovs[i][0], io->bufs[i], 3);
	d_iov_set(&io->iovs[i][1], io->bufs[i] + 3, bytes - 3);
	io->sgls[i] = (d_sg_list_t){.sg_nr = 2, .sg_iovs = io->iovs[i]};
	io->ioms[i] = (daos_iom_t){.iom_flags = DAOS_IOMF_DETAIL, .iom_nr = RECORD_NR, .iom_recxs = io->found[i]};
}

static void
io_draw(struct io *io, bool update, unsigned seed)
{
	static const uint64_t conds[] = {0, 0, DAOS_COND_DKEY_FETCH, DAOS_COND_AKEY_FETCH, DAOS_COND_PER_AKEY};
	uint32_t              akeys = 1 + rand_r(&seed) % ((1u << AKEY_NR) - 1);

	memset(io, 0, sizeof(*io));
	io->conds = conds[rand_r(&seed) % ARRAY_NR(conds)];
	for (uint32_t akey = 0; akey < AKEY_NR; akey++)
		if (akeys >> akey & 1)
			value_draw(io, akey, update, &seed);
}

static int
change_drawn(daos_handle_t obj, daos_handle_t th, daos_key_t *dkey, struct io *io, unsigned seed)
{
	if (seed % 8 == 0)
		return daos_obj_punch_dkeys(obj, th, 0, 1, dkey, NULL);
	if (seed % 8 == 1)
		return daos_obj_punch_akeys(obj, th, 0, dkey, 1, &io->iods[0].iod_name, NULL);
	if (seed % 8 < 4)
		io->iods[0].iod_size = 0;
	return daos_obj_update(obj, th, 0, dkey, io->nr, io->iods, io->sgls, NULL);
}

static int
change_at_random(daos_handle_t obj, daos_handle_t th, daos_key_t *dkey, unsigned seed)
{
	struct io io;

	io_draw(&io, true, seed);
	return change_drawn(obj, th, dkey, &io, seed);
}

static void
assert_fetches_alike(daos_handle_t th, daos_key_t *dkey, unsigned seed)
{
	struct io got, want;
	int       rc;

	io_draw(&want, false, seed);
	io_draw(&got, false, seed);
	rc = daos_obj_fetch(oh[0], DAOS_TX_NONE, want.conds, dkey, want.nr, want.iods, want.sgls, want.ioms, NULL);
	assert_int_equal(daos_obj_fetch(oh[1], th, got.conds, dkey, got.nr, got.iods, got.sgls, got.ioms, NULL), rc);
	for (uint32_t i = 0; i < want.nr && rc != -DER_NONEXIST; i++) {
		if (want.iods[i].iod_type == DAOS_IOD_SINGLE || want.sgls[i].sg_nr_out > 0)
			assert_int_equal(got.iods[i].iod_size, want.iods[i].iod_size);
		if (rc != 0)
			continue;
		assert_memory_equal(got.bufs[i], want.bufs[i], sizeof(want.bufs[i]));
		assert_int_equal(got.sgls[i].sg_nr_out, want.sgls[i].sg_nr_out);
		for (uint32_t k = 0; k < want.sgls[i].sg_nr_out; k++)
			assert_int_equal(got.iovs[i][k].iov_len, want.iovs[i][k].iov_len);
		assert_int_equal(got.ioms[i].iom_nr_out, want.ioms[i].iom_nr_out);
		assert_memory_equal(got.found[i], want.found[i], sizeof(want.found[i]));
	}
}

static void
test_own_changes_read_as_stored_ones(void **state)
{
	for (unsigned round = 1; round <= 300; round++) {
		daos_handle_t th = tx_open(0);
		daos_key_t    dkey;
		unsigned      seed = round;

		d_iov_set(&dkey, &round, sizeof(round));
		for (unsigned step = 0; step < 7; step++) {
			daos_handle_t in = step < round % 4 ? DAOS_TX_NONE : th;
			unsigned      change = rand_r(&seed);

			assert_int_equal(change_at_random(oh[0], DAOS_TX_NONE, &dkey, change), 0);
			assert_int_equal(change_at_random(oh[1], in, &dkey, change), 0);
			assert_fetches_alike(in, &dkey, rand_r(&seed));
		}
		assert_int_equal(daos_tx_commit(th, NULL), 0);
		assert_int_equal(daos_tx_close(th, NULL), 0);
		for (unsigned i = 0; i < 4; i++)
			assert_fetches_alike(DAOS_TX_NONE, &dkey, rand_r(&seed));
	}
}

/* ---- it lists and finds what everybody does after its commit ---- */

#define DKEY_NR    6u
#define PREFIX_LEN 100u /* more than an anchor holds */

struct key {
	daos_key_t iov;
	char       bytes[PREFIX_LEN + 2];
};

/** An object that is looked at, and what was seen. */
struct view {
	daos_handle_t oh, th;
	bool          integers;
	uint32_t      page_nr; /**< entries that a call may list */
	FILE         *seen;
};

/** Of other keys every second one is long, and they differ at their ends. */
static daos_key_t *
key_make(struct key *key, bool integer, uint64_t nr)
{
	size_t bytes = nr % 2 == 0 ? sizeof(key->bytes) : 1;

	memset(key->bytes, 'k', sizeof(key->bytes));
	key->bytes[bytes - 1] = (char)('h' + nr);
	if (integer)
		memcpy(key->bytes, &nr, sizeof(nr));
	d_iov_set(&key->iov, key->bytes, integer ? sizeof(nr) : bytes);
	return &key->iov;
}

static void
key_print(const struct view *v, const daos_key_t *key)
{
	const unsigned char *bytes = key->iov_buf;

	fprintf(v->seen, " %zu:%u", key->iov_len, key->iov_len == 0 ? 0 : bytes[v->integers ? 0 : key->iov_len - 1]);
}

/** Where extents that touch are cut is not compared. */
static void
extents_see(const struct view *v, daos_key_t *dkey, daos_key_t *akey, bool rising)
{
	daos_anchor_t anchor = {0};
	daos_recx_t   recxs[RECORD_NR];

	while (!daos_anchor_is_eof(&anchor)) {
		daos_size_t size = 0;
		uint32_t    nr = v->page_nr;

		assert_int_equal(daos_obj_list_recx(v->oh, v->th, dkey, akey, &size, &nr, recxs, NULL, &anchor, rising, NULL), 0);
		for (uint32_t i = 0; i < nr; i++) {
			assert_int_equal(size, RECORD_LEN);
			for (uint64_t k = 0; k < recxs[i].rx_nr; k++)
				fprintf(v->seen, ",%u", (unsigned)(recxs[i].rx_idx + (rising ? k : recxs[i].rx_nr - 1 - k)));
		}
	}
}

/** All dkeys, or the akeys of @dkey, with what is below them. */
static void
keys_see(const struct view *v, daos_key_t *dkey)
{
	daos_anchor_t   anchor = {0};
	daos_key_desc_t kds[DKEY_NR];
	char            buf[DKEY_NR * sizeof(struct key)];
	d_iov_t         iov;
	d_sg_list_t     sgl = {.sg_nr = 1, .sg_iovs = &iov};

	while (!daos_anchor_is_eof(&anchor)) {
		uint32_t nr = v->page_nr;
		char    *at = buf;

		d_iov_set(&iov, buf, sizeof(buf));
		assert_int_equal(dkey == NULL ? daos_obj_list_dkey(v->oh, v->th, &nr, kds, &sgl, &anchor, NULL)
					      : daos_obj_list_akey(v->oh, v->th, dkey, &nr, kds, &sgl, &anchor, NULL),
				 0);
		for (uint32_t i = 0; i < nr; at += kds[i++].kd_key_len) {
			daos_key_t key;

			d_iov_set(&key, at, kds[i].kd_key_len);
			key_print(v, &key);
			fprintf(v->seen, "/%u(", kds[i].kd_val_type);
			if (dkey == NULL)
				keys_see(v, &key);
			for (int rising = 0; dkey != NULL && rising < 2; rising++)
				extents_see(v, dkey, &key, rising);
			fputc(')', v->seen);
		}
	}
}

static void
queries_see(const struct view *v, unsigned seed)
{
	for (uint32_t i = 2; i < 16; i++) {
		uint64_t flags = (i & 1 ? DAOS_GET_MAX : DAOS_GET_MIN) | (i & 2 ? DAOS_GET_DKEY : 0) | (i & 4 ? DAOS_GET_AKEY : 0) |
				 (i & 8 ? DAOS_GET_RECX : 0);
		struct key  dkey, akey;
		daos_recx_t recx = {0};

		if (!v->integers && (flags & (DAOS_GET_DKEY | DAOS_GET_AKEY)))
			continue;
		assert_int_equal(daos_obj_query_key(v->oh, v->th, flags, key_make(&dkey, v->integers, rand_r(&seed) % DKEY_NR),
						    key_make(&akey, v->integers, rand_r(&seed) % AKEY_NR), &recx, NULL),
				 0);
		key_print(v, &dkey.iov);
		key_print(v, &akey.iov);
		fprintf(v->seen, "=%u", (unsigned)(recx.rx_idx + (flags & DAOS_GET_MAX ? recx.rx_nr : 0)));
	}
}

/** free() it. */
static char *
all_see(struct view v, unsigned seed)
{
	char  *text = NULL;
	size_t bytes;

	v.seen = open_memstream(&text, &bytes);
	assert_non_null(v.seen);
	keys_see(&v, NULL);
	queries_see(&v, seed);
	assert_int_equal(fclose(v.seen), 0);
	return text;
}

static int
any_key_change(const struct view *v, daos_handle_t th, unsigned seed)
{
	struct key dkey, akeys[AKEY_NR];
	struct io  io;

	if (seed % 41 == 0)
		return daos_obj_punch(v->oh, th, 0, NULL);
	io_draw(&io, true, seed);
	for (uint32_t i = 0; i < io.nr; i++)
		io.iods[i].iod_name = *key_make(&akeys[i], v->integers, *(char *)io.iods[i].iod_name.iov_buf - 'a');
	return change_drawn(v->oh, th, key_make(&dkey, v->integers, seed / 8 % DKEY_NR), &io, seed);
}

/** A target's first transaction may be asked to begin again: those of the object have had theirs. */
static daos_handle_t
object_make(enum daos_otype_t type, daos_oclass_id_t class_id)
{
	static uint64_t nr = OBJ_NR;
	daos_obj_id_t   oid = {.lo = ++nr};
	daos_handle_t   obj, th = tx_open(0);
	daos_epoch_t    epoch;
	int             rc;

	assert_int_equal(daos_obj_generate_oid(coh, &oid, type, class_id, 0, 0), 0);
	assert_int_equal(daos_obj_open(coh, oid, DAOS_OO_RW, &obj, NULL), 0);
	rc = daos_obj_query_max_epoch(obj, th, &epoch, NULL);
	assert_true(rc == 0 || rc == -DER_TX_RESTART);
	assert_int_equal(daos_tx_close(th, NULL), 0);
	return obj;
}

static void
test_lists_and_queries_show_own_changes(void **state)
{
	static const enum daos_otype_t types[] = {DAOS_OT_MULTI_HASHED, DAOS_OT_MULTI_LEXICAL, DAOS_OT_MULTI_UINT64};
	static const daos_oclass_id_t  classes[] = {OC_S1, OC_RP_2G2, OC_EC_2P1G1, OC_SX};

	for (unsigned kind = 0; kind < ARRAY_NR(types) * ARRAY_NR(classes); kind++) {
		struct view v = {.oh = object_make(types[kind % 3], classes[kind % 4]),
				 .integers = types[kind % 3] == DAOS_OT_MULTI_UINT64};
		unsigned    seed = kind;

		for (unsigned round = 0; round < 30; round++) {
			char *within, *after;

			v.th = tx_open(0);
			v.page_nr = 1 + rand_r(&seed) % DKEY_NR;
			for (unsigned nr = 1 + rand_r(&seed) % 12; nr > 0; nr--)
				assert_int_equal(any_key_change(&v, v.th, rand_r(&seed)), 0);
			within = all_see(v, seed);
			assert_int_equal(daos_tx_commit(v.th, NULL), 0);
			assert_int_equal(daos_tx_close(v.th, NULL), 0);
			v.th = DAOS_TX_NONE;
			after = all_see(v, seed);
			assert_string_equal(within, after);
			free(within);
			free(after);
		}
		assert_int_equal(daos_obj_close(v.oh, NULL), 0);
	}
}

static void
key_put(daos_handle_t obj, daos_handle_t th, uint64_t nr)
{
	struct key dkey;
	struct io  io;

	io_draw(&io, true, nr);
	assert_int_equal(daos_obj_update(obj, th, 0, key_make(&dkey, false, nr), io.nr, io.iods, io.sgls, NULL), 0);
}

/** Stored keys and own ones alternate, and begin alike. Returns how many were listed, which must be in order. */
static uint32_t
long_keys_list(daos_handle_t obj, daos_handle_t th, bool punches)
{
	daos_anchor_t anchor = {0};
	uint32_t      listed_nr = 0;

	while (!daos_anchor_is_eof(&anchor)) {
		struct key      got, want;
		daos_key_desc_t kd;
		d_sg_list_t     sgl = {.sg_nr = 1, .sg_iovs = key_make(&got, false, 0)};
		uint32_t        nr = 1;

		assert_int_equal(daos_obj_list_dkey(obj, th, &nr, &kd, &sgl, &anchor, NULL), 0);
		if (nr == 0)
			continue;
		key_make(&want, false, 2 * listed_nr++);
		assert_memory_equal(got.bytes, want.bytes, sizeof(want.bytes));
		if (punches)
			assert_int_equal(daos_obj_punch_dkeys(obj, th, 0, 1, &got.iov, NULL), 0);
	}
	return listed_nr;
}

static void
test_a_list_goes_on_behind_keys_that_it_punches(void **state)
{
	daos_handle_t obj = object_make(DAOS_OT_DKEY_LEXICAL, OC_RP_2G1), th = tx_open(0);

	for (uint64_t i = 0; i < 10; i++)
		key_put(obj, i % 2 == 0 ? th : DAOS_TX_NONE, 2 * i);
	assert_int_equal(long_keys_list(obj, th, false), 10);
	assert_int_equal(long_keys_list(obj, th, true), 10);
	assert_int_equal(long_keys_list(obj, th, false), 0);
	assert_int_equal(daos_tx_close(th, NULL), 0);
	assert_int_equal(daos_obj_close(obj, NULL), 0);
}

/** Every @step-th record from @first on; @rsize 0: holes. */
static int
records_put(daos_handle_t obj, daos_handle_t th, daos_key_t *key, uint32_t first, uint32_t step, uint32_t nr, uint64_t rsize)
{
	daos_recx_t *recxs = calloc(nr, sizeof(*recxs));
	daos_iod_t   iod = {.iod_name = *key, .iod_type = DAOS_IOD_ARRAY, .iod_size = rsize, .iod_nr = nr, .iod_recxs = recxs};
	d_iov_t      iov;
	int          rc;

	d_iov_set(&iov, recxs, nr); /* any bytes */
	for (uint32_t i = 0; i < nr; i++)
		recxs[i] = (daos_recx_t){first + (uint64_t)i * step, 1};
	rc = daos_obj_update(obj, th, 0, key, 1, &iod, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, NULL);
	free(recxs);
	return rc;
}

static void
test_many_own_extents(void **state)
{
	daos_handle_t obj = object_make(DAOS_OT_MULTI_HASHED, OC_S1), th = tx_open(0);
	struct key    key;
	daos_recx_t   recx;
	daos_key_t   *name = key_make(&key, false, 1);

	assert_int_equal(records_put(obj, DAOS_TX_NONE, name, 0, 2, 1000, 1), 0);
	assert_int_equal(records_put(obj, th, name, 2, 2, 999, 0), 0);
	assert_int_equal(daos_obj_query_key(obj, th, DAOS_GET_MAX | DAOS_GET_RECX, name, name, &recx, NULL), 0);
	assert_int_equal(recx.rx_idx, 0);
	assert_int_equal(recx.rx_nr, 1);
	assert_int_equal(records_put(obj, th, name, 1, 2, 65536, 1), 0);
	assert_int_equal(daos_obj_query_key(obj, th, DAOS_GET_MAX | DAOS_GET_RECX, name, name, &recx, NULL), -DER_REC2BIG);
	assert_int_equal(daos_tx_close(th, NULL), 0);
	assert_int_equal(daos_obj_close(obj, NULL), 0);
}

static int
cells_move(daos_handle_t array, daos_handle_t th, bool writes, char *cells, uint64_t nr)
{
	daos_array_iod_t iod = {.arr_nr = 1, .arr_rgs = &(daos_range_t){.rg_len = nr}};
	d_iov_t          iov;
	d_sg_list_t      sgl = {.sg_nr = 1, .sg_iovs = &iov};

	d_iov_set(&iov, cells, nr);
	return writes ? daos_array_write(array, th, &iod, &sgl, NULL) : daos_array_read(array, th, &iod, &sgl, NULL);
}

static void
assert_array_is(daos_handle_t array, daos_handle_t th, const char *want)
{
	char        got[32] = {0};
	daos_size_t size;

	assert_int_equal(daos_array_get_size(array, th, &size, NULL), 0);
	assert_int_equal(size, strlen(want));
	assert_int_equal(cells_move(array, th, false, got, size), 0);
	assert_string_equal(got, want);
}

static void
test_an_array_is_cut_where_it_was_written(void **state)
{
	daos_handle_t array, th = tx_open(0);
	daos_obj_id_t oid = {.lo = 1000};
	char          cells[] = "abcdefghijklmnop";

	assert_int_equal(daos_obj_close(object_make(DAOS_OT_MULTI_HASHED, OC_SX), NULL), 0);
	assert_int_equal(daos_array_generate_oid(coh, &oid, true, OC_RP_2GX, 0, 0), 0);
	assert_int_equal(daos_array_create(coh, oid, DAOS_TX_NONE, 1, 4, &array, NULL), 0);
	assert_int_equal(cells_move(array, DAOS_TX_NONE, true, cells + 13, 3), 0);
	assert_int_equal(cells_move(array, th, true, cells, 16), 0);
	assert_array_is(array, th, cells);
	assert_int_equal(daos_array_set_size(array, th, 6, NULL), 0);
	assert_array_is(array, th, "abcdef");
	assert_array_is(array, DAOS_TX_NONE, "nop");
	assert_int_equal(daos_tx_commit(th, NULL), 0);
	assert_array_is(array, DAOS_TX_NONE, "abcdef");
	assert_int_equal(daos_tx_close(th, NULL), 0);
	assert_int_equal(daos_array_close(array, NULL), 0);
}

/** The list has its changes still. */
static void
test_abort_while_a_list_is_under_way(void **state)
{
	daos_handle_t   obj = object_make(DAOS_OT_MULTI_HASHED, OC_SX), th = tx_open(0), queue;
	daos_event_t    event, *done;
	daos_anchor_t   anchor = {0};
	daos_key_desc_t kd;
	struct key      got;
	d_sg_list_t     sgl = {.sg_nr = 1, .sg_iovs = key_make(&got, false, 0)};
	uint32_t        nr = 1;

	key_put(obj, th, 1);
	assert_int_equal(daos_eq_create(&queue), 0);
	assert_int_equal(daos_event_init(&event, queue, NULL), 0);
	assert_int_equal(daos_obj_list_dkey(obj, th, &nr, &kd, &sgl, &anchor, &event), 0);
	assert_int_equal(daos_tx_abort(th, NULL), 0);
	assert_int_equal(daos_eq_poll(queue, 1, DAOS_EQ_WAIT, 1, &done), 1);
	assert_int_equal(done->ev_error, 0);
	assert_int_equal(nr, 1);
	assert_int_equal(daos_event_fini(&event), 0);
	assert_int_equal(daos_eq_destroy(queue, 0), 0);
	assert_int_equal(daos_tx_close(th, NULL), 0);
	assert_int_equal(daos_obj_close(obj, NULL), 0);
}

static void
events_await(daos_handle_t queue, uint32_t nr)
{
	daos_event_t *done;

	for (uint32_t i = 0; i < nr; i++) {
		assert_int_equal(daos_eq_poll(queue, 1, DAOS_EQ_WAIT, 1, &done), 1);
		assert_int_equal(done->ev_error, 0);
	}
}

/** Reads that begin together get several epochs. A commit under way needs what the transaction keeps. */
static void
test_reads_and_commit_with_events(void **state)
{
	daos_handle_t th = tx_open(DAOS_TF_RDONLY), queue;
	daos_event_t  events[OBJ_NR];
	struct io     ios[OBJ_NR];
	daos_key_t    dkey;

	d_iov_set(&dkey, "events", 6);
	assert_int_equal(daos_eq_create(&queue), 0);
	for (uint32_t i = 0; i < OBJ_NR; i++) {
		io_draw(&ios[i], false, i);
		assert_int_equal(daos_event_init(&events[i], queue, NULL), 0);
		assert_int_equal(daos_obj_fetch(oh[i], th, 0, &dkey, ios[i].nr, ios[i].iods, ios[i].sgls, NULL, &events[i]), 0);
	}
	events_await(queue, OBJ_NR);
	assert_int_equal(daos_tx_commit(th, &events[0]), 0);
	assert_int_equal(daos_tx_abort(th, NULL), -DER_NO_PERM);
	assert_int_equal(daos_tx_restart(th, NULL), -DER_NO_PERM);
	assert_int_equal(daos_tx_commit(th, NULL), -DER_INPROGRESS);
	assert_int_equal(daos_tx_close(th, NULL), -DER_BUSY);
	events_await(queue, 1);
	for (uint32_t i = 0; i < OBJ_NR; i++)
		assert_int_equal(daos_event_fini(&events[i]), 0);
	assert_int_equal(daos_eq_destroy(queue, 0), 0);
	assert_int_equal(daos_tx_close(th, NULL), 0);
}

/* ---- conditions are judged by the call that states them ---- */

static int
change_conditionally(daos_handle_t obj, daos_handle_t th, unsigned seed)
{
	static const uint64_t dkey_conds[] = {0, DAOS_COND_DKEY_INSERT, DAOS_COND_DKEY_UPDATE};
	static const uint64_t akey_conds[] = {0, DAOS_COND_AKEY_INSERT, DAOS_COND_AKEY_UPDATE, DAOS_COND_PER_AKEY};
	uint32_t              kind = rand_r(&seed) % 16, first = rand_r(&seed) % 3;
	daos_key_t            dkeys[2], akeys[AKEY_NR];
	struct io             io;

	io_draw(&io, true, seed);
	d_iov_set(&dkeys[0], &"xyzx"[first], 1);
	d_iov_set(&dkeys[1], &"xyzx"[first + 1], 1);
	for (uint32_t i = 0; i < io.nr; i++) {
		akeys[i] = io.iods[i].iod_name;
		io.iods[i].iod_flags = akey_conds[rand_r(&seed) % 3];
	}
	if (kind == 0)
		return daos_obj_punch(obj, th, DAOS_COND_PUNCH, NULL);
	if (kind < 4)
		return daos_obj_punch_dkeys(obj, th, DAOS_COND_PUNCH, kind == 1 ? 2 : 1, dkeys, NULL);
	if (kind < 7)
		return daos_obj_punch_akeys(obj, th, DAOS_COND_PUNCH, dkeys, io.nr, akeys, NULL);
	io.conds = dkey_conds[rand_r(&seed) % 3];
	io.conds |= akey_conds[rand_r(&seed) % 4];
	return daos_obj_update(obj, th, io.conds, dkeys, io.nr, io.iods, io.sgls, NULL);
}

/** One object gets the calls in transactions, and another gets them without. */
static void
test_conditions_hold_as_without_a_transaction(void **state)
{
	static const daos_oclass_id_t classes[] = {OC_RP_2G1, OC_EC_2P1G1};
	unsigned                      seed = 1, refused_nr = 0, accepted_nr = 0;

	for (uint32_t c = 0; c < ARRAY_NR(classes); c++) {
		daos_handle_t within = object_make(DAOS_OT_MULTI_HASHED, classes[c]);
		daos_handle_t without = object_make(DAOS_OT_MULTI_HASHED, classes[c]);

		for (uint32_t round = 0; round < 30; round++) {
			daos_handle_t th = tx_open(0);

			for (uint32_t step = 0; step < 5; step++) {
				unsigned drawn = rand_r(&seed);
				int      rc = change_conditionally(within, th, drawn);

				assert_int_equal(rc, change_conditionally(without, DAOS_TX_NONE, drawn));
				refused_nr += rc == -DER_EXIST || rc == -DER_NONEXIST;
				accepted_nr += rc == 0;
			}
			assert_int_equal(daos_tx_commit(th, NULL), 0);
			assert_int_equal(daos_tx_close(th, NULL), 0);
		}
		assert_int_equal(daos_obj_close(within, NULL), 0);
		assert_int_equal(daos_obj_close(without, NULL), 0);
	}
	assert_true(refused_nr > 50 && accepted_nr > 50);
}

/** Two transactions insert one key. The later commit must restart, whether its condition held or not. */
static void
test_a_condition_must_stay_true_until_the_commit(void **state)
{
	daos_handle_t first = tx_open(0), second = tx_open(0), third = tx_open(0);

	assert_int_equal(put(first, 1, "race", "first", DAOS_COND_DKEY_INSERT), 0);
	assert_int_equal(put(second, 1, "race", "second", DAOS_COND_DKEY_INSERT), 0);
	assert_int_equal(put(third, 1, "race", "third", DAOS_COND_DKEY_UPDATE), -DER_NONEXIST);
	assert_int_equal(put(third, 0, "race", "was absent", 0), 0);
	assert_int_equal(daos_tx_commit(first, NULL), 0);
	assert_int_equal(daos_tx_commit(second, NULL), -DER_TX_RESTART);
	assert_int_equal(put(third, 1, "race", "third", DAOS_COND_DKEY_INSERT), -DER_TX_RESTART);
	assert_int_equal(daos_tx_commit(third, NULL), -DER_TX_RESTART);
	assert_int_equal(daos_tx_restart(second, NULL), 0);
	assert_int_equal(put(second, 1, "race", "second", DAOS_COND_DKEY_INSERT), -DER_EXIST);
	assert_int_equal(put(second, 1, "race", "second", DAOS_COND_DKEY_UPDATE), 0);
	assert_int_equal(daos_tx_commit(second, NULL), 0);
	assert_int_equal(get(DAOS_TX_NONE, 1, "race", "second"), 0);
	assert_int_equal(get(DAOS_TX_NONE, 0, "race", ""), 0);
	assert_int_equal(daos_tx_close(first, NULL), 0);
	assert_int_equal(daos_tx_close(second, NULL), 0);
	assert_int_equal(daos_tx_close(third, NULL), 0);
}

/* ---- states ---- */

static void
assert_refuses(daos_handle_t th, int commit_rc, int abort_rc, int restart_rc)
{
	assert_int_equal(put(th, 0, "states", "x", 0), -DER_NO_PERM);
	assert_int_equal(put(th, 0, "states", "x", DAOS_COND_DKEY_INSERT), -DER_NO_PERM);
	assert_int_equal(get(th, 0, "states", NULL), -DER_NO_PERM);
	assert_int_equal(daos_tx_commit(th, NULL), commit_rc);
	assert_int_equal(daos_tx_abort(th, NULL), abort_rc);
	assert_int_equal(daos_tx_restart(th, NULL), restart_rc);
	assert_int_equal(daos_tx_close(th, NULL), 0);
}

static void
test_each_state_answers_as_in_public_daos(void **state)
{
	daos_handle_t th = tx_open(0);
	daos_epoch_t  read_at, committed_at;

	assert_int_equal(get(th, 0, "states", ""), 0);
	assert_int_equal(daos_tx_hdl2epoch(th, &read_at), 0);
	assert_int_equal(put(th, 0, "states", "one", 0), 0);
	assert_int_equal(daos_tx_commit(th, NULL), 0);
	assert_int_equal(daos_tx_hdl2epoch(th, &committed_at), 0);
	assert_true(read_at > 0 && committed_at >= read_at);
	assert_refuses(th, -DER_ALREADY, -DER_NO_PERM, -DER_NO_PERM);

	th = tx_open(0);
	assert_int_equal(daos_tx_abort(th, NULL), 0);
	assert_refuses(th, -DER_NO_PERM, -DER_ALREADY, -DER_NO_PERM);

	th = tx_open(0);
	assert_int_equal(get(th, 0, "states", "one"), 0);
	assert_int_equal(put(th, 0, "states", "lost", 0), 0);
	assert_int_equal(put(DAOS_TX_NONE, 0, "states", "two", 0), 0);
	assert_int_equal(daos_tx_commit(th, NULL), -DER_TX_RESTART);
	assert_refuses(th, -DER_NO_PERM, 0, 0);
	assert_int_equal(daos_tx_hdl2epoch(DAOS_TX_NONE, &read_at), -DER_INVAL);
}

static void
test_a_restart_forgets_the_changes_of_an_open_transaction(void **state)
{
	daos_handle_t th = tx_open(0);

	assert_int_equal(put(th, 0, "thought", "first", 0), 0);
	assert_int_equal(daos_tx_restart(th, NULL), 0);
	assert_int_equal(put(th, 1, "thought", "second", 0), 0);
	assert_int_equal(daos_tx_commit(th, NULL), 0);
	assert_int_equal(daos_tx_close(th, NULL), 0);
	assert_int_equal(get(DAOS_TX_NONE, 0, "thought", ""), 0);
	assert_int_equal(get(DAOS_TX_NONE, 1, "thought", "second"), 0);
}

/** Aggregation may reclaim the epoch at any moment. The read then fails, and never shows the newer value. */
static void
test_the_epoch_of_a_commit_can_be_read(void **state)
{
	daos_handle_t th = tx_open(0), past;
	daos_epoch_t  epoch;
	int           rc;

	assert_int_equal(put(th, 1, "past", "then", 0), 0);
	assert_int_equal(daos_tx_commit(th, NULL), 0);
	assert_int_equal(daos_tx_hdl2epoch(th, &epoch), 0);
	assert_int_equal(daos_tx_close(th, NULL), 0);
	assert_int_equal(put(DAOS_TX_NONE, 1, "past", "later", 0), 0);
	assert_int_equal(daos_tx_open_snap(coh, epoch, &past, NULL), 0);
	rc = get(past, 1, "past", "then");
	assert_true(rc == 0 || rc == -DER_EP_OLD);
	assert_int_equal(daos_tx_commit(past, NULL), 0);
	assert_int_equal(daos_tx_restart(past, NULL), -DER_NO_PERM);
	assert_int_equal(daos_tx_close(past, NULL), 0);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_all_objects_change_together),
		cmocka_unit_test(test_abort_leaves_nothing),
		cmocka_unit_test(test_a_restart_forgets_the_changes_of_an_open_transaction),
		cmocka_unit_test(test_own_writes_are_seen),
		cmocka_unit_test(test_conditions_are_of_all),
		cmocka_unit_test(test_what_was_read_must_not_change),
		cmocka_unit_test(test_one_that_reads),
		cmocka_unit_test(test_one_that_reads_needs_all_unchanged_at_its_commit),
		cmocka_unit_test(test_reads_and_commit_with_events),
		cmocka_unit_test(test_own_changes_read_as_stored_ones),
		cmocka_unit_test(test_lists_and_queries_show_own_changes),
		cmocka_unit_test(test_a_list_goes_on_behind_keys_that_it_punches),
		cmocka_unit_test(test_many_own_extents),
		cmocka_unit_test(test_an_array_is_cut_where_it_was_written),
		cmocka_unit_test(test_abort_while_a_list_is_under_way),
		cmocka_unit_test(test_conditions_hold_as_without_a_transaction),
		cmocka_unit_test(test_a_condition_must_stay_true_until_the_commit),
		cmocka_unit_test(test_each_state_answers_as_in_public_daos),
		cmocka_unit_test(test_the_epoch_of_a_commit_can_be_read),
	};

	return cmocka_run_group_tests(tests, start, stop);
}
