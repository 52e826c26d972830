/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Lists and queries through a draft show what plain ones do once its changes are stored; also with many keys and pieces. */
#include "vos_test_util.h"
#include "vos/vos_draft.h"

#define CHANGE_NR 1500u
#define DKEY_NR   200u
#define AKEY_NR   3u /* the last is a single value */
#define RECORD_NR 8000u

struct change {
	uint64_t    dkey, akey;
	daos_recx_t recx;
	daos_iod_t  iod;
};

struct world {
	struct rig        rig;
	struct rnd        rnd;
	daos_unit_oid_t   oid;
	daos_epoch_t      epoch;
	struct vos_draft *draft; /* NULL: plain looks */
	struct change     own[CHANGE_NR];
	struct vos_change changes[CHANGE_NR];
};

/** Half of them are of one array, which gets many pieces. */
static struct vos_change
change_draw(struct rnd *rnd, struct change *c)
{
	bool              hot = rnd_below(rnd, 2) == 0;
	uint64_t          what = rnd_below(rnd, 8);
	struct vos_change change = {.nr = 1, .iods = &c->iod};

	*c = (struct change){.dkey = hot ? DKEY_NR / 2 : rnd_below(rnd, DKEY_NR / 2) * 2 + 1,
			     .akey = hot ? 0 : rnd_below(rnd, AKEY_NR),
			     .recx = {rnd_below(rnd, hot ? RECORD_NR : 20), 1 + rnd_below(rnd, 12)}};
	c->iod = (daos_iod_t){.iod_type = DAOS_IOD_SINGLE, .iod_size = what > 3, .iod_nr = 1};
	if (c->akey < AKEY_NR - 1) {
		c->iod.iod_type = DAOS_IOD_ARRAY;
		c->iod.iod_recxs = &c->recx;
	}
	d_iov_set(&c->iod.iod_name, &c->akey, sizeof(c->akey));
	if (!hot && what < 2)
		change = (struct vos_change){.nr = what, .akeys = &c->iod.iod_name};
	d_iov_set(&change.dkey, &c->dkey, sizeof(c->dkey));
	return change;
}

static void
change_store(struct world *w, const struct vos_change *c)
{
	char        bytes[16] = {0};
	d_iov_t     iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	d_iov_set(&iov, bytes, sizeof(bytes));
	w->epoch++;
	if (c->iods == NULL)
		assert_int_equal(vos_obj_punch(w->rig.cont, w->oid, w->epoch, 0, &c->dkey, c->nr, c->akeys), 0);
	else
		assert_int_equal(vos_obj_update(w->rig.cont, w->oid, w->epoch, 0, &c->dkey, 1, c->iods, &sgl), 0);
}

/* ---- all that can be seen, as one number ---- */

struct seen {
	uint64_t sum;
	bool     reverse;
	uint32_t left; /* entries until the list is stopped */
	uint32_t key_nr;
	uint64_t keys[DKEY_NR];
};

static uint64_t
sum_add(uint64_t sum, uint64_t value)
{
	return (sum ^ value) * 0x9e3779b97f4a7c15ULL + 1;
}

static int
key_see(const struct vos_iter_entry *ent, void *arg)
{
	struct seen *seen = arg;

	assert_in_range(seen->key_nr, 0, DKEY_NR - 1);
	memcpy(&seen->keys[seen->key_nr], ent->key.iov_buf, sizeof(uint64_t));
	seen->sum = sum_add(seen->sum, 2 * seen->keys[seen->key_nr++] + ent->is_array);
	return --seen->left == 0;
}

static int
value_see(const struct vos_iter_entry *ent, void *arg)
{
	struct seen *seen = arg;

	for (uint64_t i = 0; i < ent->recx.rx_nr; i++)
		seen->sum = sum_add(seen->sum, ent->recx.rx_idx + (seen->reverse ? ent->recx.rx_nr - 1 - i : i));
	seen->sum = ent->is_array ? seen->sum : sum_add(seen->sum, ent->rsize);
	return --seen->left == 0;
}

static void
list_see(struct world *w, const struct vos_iter_param *param, enum vos_iter_type type, daos_anchor_t anchor, struct seen *seen)
{
	vos_iter_cb_t cb = type <= VOS_ITER_AKEY ? key_see : value_see;

	seen->reverse = param->reverse;
	seen->key_nr = 0;
	while (anchor.da_type != DAOS_ANCHOR_TYPE_EOF) {
		seen->left = 1 + rnd_below(&w->rnd, 400);
		assert_int_equal(w->draft != NULL ? vos_draft_iterate(w->draft, param, type, &anchor, cb, seen)
						  : vos_iterate(param, type, &anchor, cb, seen),
				 0);
	}
}

static uint64_t
queries_sum(struct world *w, uint64_t given)
{
	uint64_t sum = 0;

	for (uint32_t i = 2; i < 16; i++) {
		uint32_t flags = (i & 1 ? DAOS_GET_MAX : DAOS_GET_MIN) | (i & 2 ? DAOS_GET_DKEY : 0) | (i & 4 ? DAOS_GET_AKEY : 0) |
				 (i & 8 ? DAOS_GET_RECX : 0);
		uint64_t    keys[2] = {given, given % AKEY_NR};
		daos_key_t  dkey = {&keys[0], 8, 8}, akey = {&keys[1], 8, 8};
		daos_recx_t recx = {0};
		int         rc = w->draft != NULL
					 ? vos_draft_query_key(w->draft, flags, w->epoch, &dkey, &akey, &recx, NULL, NULL)
					 : vos_obj_query_key(w->rig.cont, w->oid, flags, w->epoch, &dkey, &akey, &recx, NULL, NULL);

		assert_true(rc == 0 || rc == -DER_NONEXIST);
		sum = sum_add(sum,
			      rc == 0 ? (keys[0] * AKEY_NR + keys[1]) * 2 * RECORD_NR + recx.rx_idx + (i & 1) * recx.rx_nr : -1);
	}
	return sum;
}

static uint64_t
all_sum(struct world *w)
{
	struct vos_iter_param param = {.cont = w->rig.cont, .oid = w->oid, .epoch = w->epoch};
	struct seen           dkeys = {0}, akeys = {0}, values = {0};
	const daos_anchor_t   first = {0};

	list_see(w, &param, VOS_ITER_DKEY, first, &dkeys);
	for (uint32_t d = 0; d < dkeys.key_nr; d++) {
		d_iov_set(&param.dkey, &dkeys.keys[d], sizeof(uint64_t));
		list_see(w, &param, VOS_ITER_AKEY, first, &akeys);
		for (uint32_t i = 0; i < 2 * akeys.key_nr; i++) {
			d_iov_set(&param.akey, &akeys.keys[i / 2], sizeof(uint64_t));
			param.reverse = i % 2;
			list_see(w, &param, VOS_ITER_SINGLE, first, &values);
			list_see(w, &param, VOS_ITER_RECX, first, &values);
		}
		values.sum = sum_add(values.sum, queries_sum(w, dkeys.keys[d]));
	}
	return sum_add(sum_add(dkeys.sum, akeys.sum), values.sum);
}

/** An anchor comes from a client: whatever it is, the list ends. */
static void
any_anchors_try(struct world *w)
{
	uint64_t              keys[2] = {DKEY_NR / 2, 0};
	struct vos_iter_param param = {
		.cont = w->rig.cont, .oid = w->oid, .epoch = w->epoch, .dkey = {keys, 8, 8}, .akey = {keys + 1, 8, 8}};

	for (uint32_t i = 0; i < 32; i++) {
		daos_anchor_t anchor = {.da_type = rnd_below(&w->rnd, DAOS_ANCHOR_TYPE_EOF + 1)};

		for (uint32_t k = 0; k < sizeof(anchor.da_buf); k++)
			anchor.da_buf[k] = rnd_below(&w->rnd, 4) == 0 ? rnd_next(&w->rnd) : 0;
		param.reverse = i / 4 % 2;
		list_see(w, &param, VOS_ITER_DKEY + i % 4, anchor, &(struct seen){0});
	}
}

static void
draft_shows_what_storing_does(void **state)
{
	static struct world w;

	w.rnd = rnd_init("drafts", 1);
	w.oid = test_oid(DAOS_OT_MULTI_UINT64, 1);
	w.epoch = 1;
	rig_init(&w.rig, RIG_RAM, &(struct rig_size){32 << 20, 16 << 20});
	for (uint32_t round = 0; round < rnd_rounds(getenv("TEST_CACHE_BYTES") != NULL ? 2 : 30); round++) {
		uint32_t nr = 1 + rnd_below(&w.rnd, round % 2 ? CHANGE_NR / 30 : CHANGE_NR);
		uint64_t through;

		for (uint32_t i = 0; i < nr; i++)
			w.changes[i] = change_draw(&w.rnd, &w.own[i]);
		assert_int_equal(vos_draft_make(w.rig.cont, w.oid, w.changes, nr, &w.draft), 0);
		through = all_sum(&w);
		any_anchors_try(&w);
		vos_draft_free(w.draft);
		w.draft = NULL;
		for (uint32_t i = 0; i < nr; i++)
			change_store(&w, &w.changes[i]);
		assert_int_equal(through, all_sum(&w));
	}
	rig_fini(&w.rig);
}

static void
wrong_keys_are_refused(void **state)
{
	daos_unit_oid_t   oid = test_oid(DAOS_OT_MULTI_UINT64, 1);
	daos_key_t        integer = {&oid, 8, 8}, other = {&oid, 3, 3};
	struct vos_draft *draft = NULL;

	assert_int_equal(vos_draft_make(NULL, oid, &(struct vos_change){.dkey = other}, 1, &draft), -DER_INVAL);
	assert_int_equal(vos_draft_make(NULL, oid, &(struct vos_change){.dkey = integer, .nr = 1, .akeys = &other}, 1, &draft),
			 -DER_INVAL);
	assert_null(draft);
}

static int
group(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(draft_shows_what_storing_does),
		cmocka_unit_test(wrong_keys_are_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

int
main(void)
{
	return vos_test_run(group);
}
