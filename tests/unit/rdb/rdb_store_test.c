/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * What raft finds again: log, vote and snapshot, compared with a model after each change, and after power failures. Then the store
 * is as it was after one of its changes, and not before the last one that was waited for.
 */
#include "engine_testlib.h"
#include <daos_errno.h>
#include <stdlib.h>
#include <string.h>
#include "base/log.h"
#include "bio/bio_ram.h"
#include "platform/platform.h"
#include "rdb/rdb_store.h"

#define DEV_BYTES   (128u << 20)
#define STORE_BYTES (24u << 20)
#define ENTRIES_MAX 200u
#define CHANGES     60u /* in a round */

static const struct dss_module *const modules[] = {&dss_module_rdb, NULL};

/* ---- the model ---- */

/** Bytes follow from a number, and are as many as that says. */
struct bytes {
	uint32_t no, len;
};
struct entry {
	uint64_t     term;
	struct bytes data;
};
struct state {
	uint64_t     term, vote;
	uint64_t     start; /**< index of the first entry */
	uint32_t     nr;
	struct entry v[ENTRIES_MAX];
	uint64_t     snap_index, snap_term; /**< 0: there is no snapshot */
	struct bytes snap;
};

static struct {
	struct state states[CHANGES + 2]; /**< after each change of this round */
	uint32_t     nr;
	uint32_t     sure; /**< the store is at least so new */
	uint32_t     last_no;
	bool         created;
	uuid_t       uuid;
} m;

static uint64_t seed = 4711;

static uint32_t
rnd(uint32_t bound)
{
	seed ^= seed << 13;
	seed ^= seed >> 7;
	seed ^= seed << 17;
	return (uint32_t)((seed >> 16) % bound);
}

static struct state *
now(void)
{
	return &m.states[m.nr - 1];
}

/** The state that the next change makes, as yet like the present one. */
static struct state *
next(void)
{
	assert_true(m.nr < ARRAY_NR(m.states));
	m.states[m.nr] = m.states[m.nr - 1];
	return &m.states[m.nr++];
}

static void
fill(char *buf, struct bytes b)
{
	for (uint32_t i = 0; i < b.len; i++)
		buf[i] = (char)(b.no * 31 + i * 7 + (i >> 8));
}

static bool
is_filled(const void *data, size_t len, struct bytes b)
{
	char *want = malloc(b.len + 1);
	bool  same;

	assert_non_null(want);
	fill(want, b);
	same = len == b.len && memcmp(data, want, len) == 0;
	free(want);
	return same;
}

static bool
has_entries(struct rdb_store *store, const struct state *s)
{
	struct raft_entry e;

	for (uint32_t i = 0; i < s->nr; i++) {
		if (rdb_store_entry(store, s->start + i, &e) != 0 || e.term != s->v[i].term ||
		    !is_filled(e.data, e.len, s->v[i].data))
			return false;
	}
	return rdb_store_entry(store, s->start + s->nr, &e) == -DER_NONEXIST &&
	       rdb_store_entry(store, s->start - 1, &e) == -DER_NONEXIST;
}

static bool
is_like(struct rdb_store *store, const struct state *s)
{
	struct rdb_snap_meta meta;
	uint64_t             term, vote;
	void                *data;
	size_t               len;
	int                  rc = rdb_store_snap_get(store, &meta, &data, &len);
	bool                 same_snap = rc == -DER_NONEXIST && s->snap_index == 0;

	if (rc == 0) {
		same_snap = meta.index == s->snap_index && meta.term == s->snap_term && is_filled(data, len, s->snap);
		free(data);
	} else {
		assert_int_equal(rc, -DER_NONEXIST);
	}
	rdb_store_vote(store, &term, &vote);
	return same_snap && term == s->term && vote == s->vote && rdb_store_start_index(store) == s->start &&
	       rdb_store_entry_nr(store) == s->nr && has_entries(store, s);
}

/* ---- changes; each returns what the store says ---- */

MAY_YIELD static int
append(struct rdb_store *store)
{
	struct state     *s = next();
	struct raft_entry entries[4];
	char             *bytes[4];
	uint32_t          nr = 1 + rnd(ARRAY_NR(entries));
	uint64_t          seq;
	int               rc;

	for (uint32_t i = 0; i < nr; i++) {
		struct entry e = {.term = s->term, .data = {.no = ++m.last_no, .len = rnd(10) == 0 ? rnd(60000) : 8 + rnd(300)}};

		bytes[i] = malloc(e.data.len + 1);
		assert_non_null(bytes[i]);
		fill(bytes[i], e.data);
		entries[i] = (struct raft_entry){.term = e.term, .type = RAFT_COMMAND, .data = bytes[i], .len = e.data.len};
		assert_true(s->nr < ENTRIES_MAX);
		s->v[s->nr++] = e;
	}
	rc = rdb_store_append(store, entries, nr, &seq);
	for (uint32_t i = 0; i < nr; i++)
		free(bytes[i]);
	if (rc != 0 || rnd(2) == 0)
		return rc;
	rc = rdb_store_wait(store, seq);
	if (rc == 0)
		m.sure = m.nr - 1;
	return rc;
}

MAY_YIELD static int
truncate_some(struct rdb_store *store)
{
	struct state *s = next();
	uint32_t      left = rnd(s->nr + 1);

	s->nr = left;
	return rdb_store_truncate(store, s->start + left);
}

MAY_YIELD static int
vote(struct rdb_store *store)
{
	struct state *s = next();

	s->term += 1 + rnd(3);
	s->vote = rnd(4);
	return rdb_store_set_vote(store, s->term, s->vote);
}

/** A snapshot stands for the entries up to one of them, some of which stay for followers that are behind. */
MAY_YIELD static int
snapshot(struct rdb_store *store)
{
	struct state        *s = next();
	uint32_t             covered = 1 + rnd(s->nr), trailing = rnd(3) == 0 ? 0 : rnd(40), gone;
	struct rdb_snap_meta meta = {.index = s->start + covered - 1,
				     .term = s->v[covered - 1].term,
				     .conf_index = 1,
				     .conf = {.nr = 1, .servers = {{1, RAFT_VOTER}}}};
	struct bytes         b = {.no = ++m.last_no, .len = 1 + rnd(400000)};
	char                *data = malloc(b.len);
	int                  rc;

	assert_non_null(data);
	fill(data, b);
	rc = rdb_store_snap_put(store, &meta, data, b.len, trailing);
	free(data);
	s->snap_index = meta.index;
	s->snap_term = meta.term;
	s->snap = b;
	gone = trailing == 0 ? s->nr : covered > trailing ? covered - trailing
							  : 0;
	s->start = trailing == 0 ? meta.index + 1 : s->start + gone;
	memmove(s->v, s->v + gone, (s->nr - gone) * sizeof(s->v[0]));
	s->nr -= gone;
	return rc;
}

MAY_YIELD static int
change(struct rdb_store *store)
{
	uint32_t dice = rnd(12);
	int      rc;

	if (now()->nr > ENTRIES_MAX - 10 || (dice == 0 && now()->nr > 0))
		rc = snapshot(store);
	else if (dice == 1)
		rc = vote(store);
	else if (dice == 2)
		rc = truncate_some(store);
	else
		return append(store);
	if (rc == 0)
		m.sure = m.nr - 1;
	return rc;
}

/* ---- rounds ---- */

static struct bio_ram *ram;

MAY_YIELD static struct rdb_store *
store_open(void)
{
	static const struct bytes conf = {.no = 1, .len = 40};
	struct rdb_store         *store;
	const struct vos_store   *vs = &dss_self()->dx_store;
	struct bio_blob_id        half = {.tgt = BIO_TGT_SYS, .role = BIO_ROLE_WAL};
	char                      data[40];

	if (m.created) {
		assert_int_equal(rdb_store_open(vs, m.uuid, &store), 0);
		return store;
	}
	assert_int_equal(rdb_store_open(vs, m.uuid, &store), -DER_NONEXIST);
	fill(data, conf);
	uuid_copy(half.pool, m.uuid);
	assert_int_equal(bio_blob_create(vs->wal, &half, BIO_CLUSTER_BYTES), 0); /* the engine ended after that */
	assert_int_equal(rdb_store_create(vs, m.uuid, STORE_BYTES, data, sizeof(data), &store), 0);
	assert_int_equal(rdb_store_create(vs, m.uuid, STORE_BYTES, data, sizeof(data), &store), -DER_EXIST);
	m.created = true;
	m.nr = 1;
	m.states[0] = (struct state){.term = 1, .start = 1, .nr = 1, .v = {{.term = 1, .data = conf}}};
	m.last_no = 1;
	return store;
}

/** Go on from the newest state that the store can be in; there must be one. */
static void
find_state(struct rdb_store *store)
{
	uint32_t i = m.nr;

	while (i > m.sure && !is_like(store, &m.states[i - 1]))
		i--;
	assert_true(i > m.sure);
	m.states[0] = m.states[i - 1];
	m.nr = 1;
	m.sure = 0;
}

MAY_YIELD static int
round_ult(void *arg)
{
	bool              crash = *(bool *)arg;
	struct rdb_store *store = store_open();
	int               rc = 0;

	find_state(store);
	if (crash)
		bio_ram_fail_after(ram, rnd(200));
	for (uint32_t i = 0; i < CHANGES && rc == 0; i++) {
		rc = change(store);
		assert_true(rc == 0 || crash);
		if (rc == 0)
			assert_true(is_like(store, now()));
	}
	rdb_store_close(store);
	if (!crash)
		m.sure = m.nr - 1;
	return 0;
}

static void
test_store_against_model(void **state)
{
	struct et_world     w;
	struct bio_dev_attr dev = {.kind = BIO_RAM, .path = "ram", .size_bytes = DEV_BYTES, .roles = 7};
	struct et_opts      opts = {.modules = modules};
	uuid_t              uuid;

	assert_int_equal(d_log_setmasks("FATAL"), 0); /* devices fail all the time */
	et_world_init(&w);
	assert_int_equal(bio_ram_create(DEV_BYTES, &ram), 0);
	dev.ram = opts.ram = ram;
	plat_uuid_generate(uuid);
	plat_uuid_generate(m.uuid);
	assert_int_equal(bio_dev_format(&dev, uuid, true), 0);
	assert_int_equal(bio_ram_track(ram), 0);
	for (uint32_t round = 0; round < 40; round++) {
		bool           crash = round % 4 != 0;
		struct engine *eng = et_start(&w, 0, &opts);

		assert_int_equal(et_run(eng, 0, round_ult, &crash), 0);
		et_stop(&w, 0);
		if (crash)
			bio_ram_power_loss(ram, rnd(1000000));
	}
	bio_ram_destroy(ram);
	et_world_fini(&w);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(test_store_against_model)};

	return cmocka_run_group_tests_name("rdb/store", tests, NULL, NULL);
}
