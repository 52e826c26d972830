/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Who may open a container beside whom, snapshots, labels and the status, each against a simple model of it. */
#include "svc_world.h"

#include "base/fault.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "base/log.h"
#include "platform/platform.h"

#define CONT sw_uuid(10)

static void *
create(crt_uuid_t cont, daos_prop_t *prop)
{
	struct cont_create_in in = {.hdl = sw_uuid(1), .cont = cont, .props = prop == NULL ? (d_iov_t){0} : sw_props(prop)};

	return SW_CONT(CREATE, in);
}

static int
open_cont(uint32_t pool_hdl, uint32_t nr, uint64_t flags)
{
	struct cont_open_in in = {.hdl = sw_uuid(pool_hdl), .cont = CONT, .cont_hdl = sw_uuid(nr), .flags = flags};

	return sw_rc(SW_CONT(OPEN, in));
}

static int
close_cont(uint32_t pool_hdl, uint32_t nr)
{
	struct cont_close_in in = {.hdl = sw_uuid(pool_hdl), .cont = CONT, .cont_hdl = sw_uuid(nr)};

	return sw_rc(SW_CONT(CLOSE, in));
}

/** With a pool handle of alice, 1, and the container open by the handle 100. */
static void
begin(daos_prop_t *prop)
{
	assert_int_equal(sw_connect(1, DAOS_PC_RW, NULL), 0);
	assert_int_equal(sw_rc(create(CONT, prop)), 0);
	assert_int_equal(open_cont(1, 100, DAOS_COO_RW), 0);
}

/* ---- handles ---- */

#define POOL_HDLS 4u /* two of each user */
#define HDLS_MAX  64u

struct hdl {
	uint32_t nr, pool_hdl;
	uint64_t flags;
};
static struct {
	struct hdl v[HDLS_MAX];
	uint32_t   nr;
	bool       connected[POOL_HDLS];
} model;

static const char *
user_of(uint32_t pool_hdl)
{
	return pool_hdl % 2 == 0 ? "alice@" : "bob@";
}

static void
model_del(uint32_t i)
{
	model.v[i] = model.v[--model.nr];
}

/** Handles that an open takes away, and then whether it fits beside the others. */
static int
model_open(uint32_t pool_hdl, uint32_t nr, uint64_t flags)
{
	struct hdl left[HDLS_MAX];
	uint32_t   left_nr = 0;
	bool       exclusive = (flags & DAOS_COO_EX) != 0;

	if ((flags & DAOS_COO_EVICT_ALL) != 0 && strcmp(user_of(pool_hdl), user_of(0)) != 0)
		return -DER_NO_PERM; /* only the owner may */
	for (uint32_t i = 0; i < model.nr; i++) {
		bool same_user = model.v[i].pool_hdl % 2 == pool_hdl % 2;

		if ((flags & DAOS_COO_EVICT_ALL) != 0 || ((flags & DAOS_COO_EVICT) != 0 && same_user))
			continue;
		exclusive = exclusive || (model.v[i].flags & DAOS_COO_EX) != 0;
		left[left_nr++] = model.v[i];
	}
	if (left_nr > 0 && exclusive)
		return -DER_BUSY; /* and nobody was evicted */
	memcpy(model.v, left, left_nr * sizeof(left[0]));
	model.nr = left_nr;
	model.v[model.nr++] = (struct hdl){nr, pool_hdl, flags};
	return 0;
}

/** An engine that is asked for a handle it does not know finds those that are open, and no others. */
static void
check_hdls(uint32_t last_nr)
{
	const struct cont_hdl_find_out *out;

	sw.from = 0;
	for (uint32_t nr = last_nr < 30 ? 0 : last_nr - 30; nr <= last_nr; nr++) {
		struct cont_hdl_find_in in = {.cont = CONT, .cont_hdl = sw_uuid(1000 + nr)};
		const struct hdl       *hdl = NULL;

		for (uint32_t i = 0; i < model.nr; i++)
			if (model.v[i].nr == 1000 + nr)
				hdl = &model.v[i];
		out = SW_CONT(HDL_FIND, in);
		assert_int_equal(sw_rc(out), hdl == NULL ? -DER_NO_HDL : 0);
		if (hdl != NULL)
			assert_int_equal(out->flags, hdl->flags);
	}
	sw.from = CRT_NO_RANK;
}

static void
disconnect(uint32_t pool_hdl)
{
	struct pool_disconnect_in in = {.hdl = sw_uuid(1 + pool_hdl)};

	assert_int_equal(sw_rc(SW_POOL(DISCONNECT, in)), 0);
	model.connected[pool_hdl] = false;
	for (uint32_t i = model.nr; i-- > 0;)
		if (model.v[i].pool_hdl == pool_hdl)
			model_del(i);
}

static void
run_handles(void)
{
	static const uint64_t how[] = {DAOS_COO_RO,
				       DAOS_COO_RW,
				       DAOS_COO_RW,
				       DAOS_COO_EX,
				       DAOS_COO_RW | DAOS_COO_EVICT,
				       DAOS_COO_RO | DAOS_COO_EVICT,
				       DAOS_COO_EX | DAOS_COO_EVICT_ALL,
				       DAOS_COO_EX | DAOS_COO_EVICT_ALL};

	memset(&model, 0, sizeof(model));
	assert_int_equal(sw_connect(1, DAOS_PC_RW, user_of(0)), 0);
	model.connected[0] = true;
	assert_int_equal(sw_rc(create(CONT, NULL)), 0);
	for (uint32_t nr = 0; nr < 600; nr++) {
		uint32_t pool_hdl = sw_rand(POOL_HDLS), i = sw_rand(MAX_OF(model.nr, 1));
		uint64_t flags = how[sw_rand(ARRAY_NR(how))];

		if (!model.connected[pool_hdl]) {
			assert_int_equal(sw_connect(1 + pool_hdl, DAOS_PC_RW, user_of(pool_hdl)), 0);
			model.connected[pool_hdl] = true;
		}
		if (sw_rand(20) == 0)
			disconnect(pool_hdl);
		else if (sw_rand(40) == 0)
			sw_step_over();
		else if (model.nr == HDLS_MAX || (model.nr > 0 && sw_rand(3) == 0)) {
			assert_int_equal(close_cont(1 + model.v[i].pool_hdl, model.v[i].nr), 0);
			model_del(i);
		} else {
			assert_int_equal(open_cont(1 + pool_hdl, 1000 + nr, flags), model_open(pool_hdl, 1000 + nr, flags));
		}
		check_hdls(nr);
	}
}

static void
test_handles(void **state)
{
	sw_run(2, 0, run_handles);
}

static void
run_flags(void)
{
	static const struct {
		uint64_t flags;
		int      rc;
	} rows[] = {
		{0, -DER_INVAL},
		{DAOS_COO_RO | DAOS_COO_RW, -DER_INVAL},
		{DAOS_COO_EVICT, -DER_INVAL},
		{DAOS_COO_EX | DAOS_COO_EVICT, -DER_INVAL},
		{DAOS_COO_RW | DAOS_COO_EVICT | DAOS_COO_EVICT_ALL, -DER_INVAL},
		{DAOS_COO_RW | 1u << DAOS_COO_NBITS, -DER_INVAL},
		{DAOS_COO_RO | DAOS_COO_RO_MDSTATS, 0},
		{DAOS_COO_RW | DAOS_COO_FORCE, 0},
	};

	begin(NULL);
	for (uint32_t i = 0; i < ARRAY_NR(rows); i++)
		assert_int_equal(open_cont(1, 200 + i, rows[i].flags), rows[i].rc);
	assert_int_equal(open_cont(7, 300, DAOS_COO_RW), -DER_NO_HDL);
	assert_int_equal(close_cont(1, 100), 0);
	assert_int_equal(sw_rc(sw_ask_again()), 0);          /* it came twice */
	assert_int_equal(open_cont(1, 100, DAOS_COO_RW), 0); /* with a handle of before, but another request */
	assert_int_equal(close_cont(1, 100), 0);
	assert_int_equal(open_cont(1, 101, DAOS_COO_RW), 0);
	sw_step_over();
	assert_int_equal(sw_rc(sw_ask_again()), 0); /* the copy finds the handle */
	sw.from = CRT_NO_RANK;
}

static void
test_flags(void **state)
{
	sw_run(2, 0, run_flags);
}

/* ---- snapshots ---- */

#define SNAPS_MAX 7u

struct snap {
	uint64_t epoch;
	char     name[8];
};

static const struct cont_snap_op_out *
snap_ask(uint32_t idx, uint64_t lo, uint64_t hi, char *name)
{
	struct cont_snap_op_in in = {.hdl = sw_uuid(1), .cont = CONT, .cont_hdl = sw_uuid(100), .lo = lo, .hi = hi, .name = name};

	return sw_ask(CONT_OPC(idx), &in, sizeof(in));
}

/** All that are listed are those of @snaps, by age, with their names; and so say the engines. */
static void
check_snaps(const struct snap *snaps, uint32_t nr)
{
	const struct cont_snap_op_out *out = snap_ask(CONT_SNAP_LIST, 0, 0, NULL);
	const char                    *name = out->names.iov_buf;

	assert_int_equal(out->rc, 0);
	assert_int_equal(out->epochs.nr, nr);
	for (uint32_t i = 0; i < nr; i++, name += strlen(name) + 1) {
		assert_int_equal(out->epochs.v[i], snaps[i].epoch);
		assert_string_equal(name, snaps[i].name);
	}
	for (uint32_t i = 0; i < sw.rank_nr; i++)
		assert_int_equal(sw.ranks[i].snap_nr, nr);
}

/** Returns how many there are then. */
static uint32_t
take_snapshot(struct snap *snaps, uint32_t nr, uint64_t call)
{
	const struct cont_snap_op_out *out;
	struct snap                    snap = {0};
	int                            want = nr == SNAPS_MAX ? -DER_NOSPACE : 0;
	struct sw_rank                *r = &sw.ranks[sw_rand(sw.rank_nr)];

	if (sw_rand(3) > 0)
		snprintf(snap.name, sizeof(snap.name), "s%u", sw_rand(10));
	for (uint32_t i = 0; i < nr; i++)
		if (snap.name[0] != '\0' && strcmp(snaps[i].name, snap.name) == 0)
			want = -DER_EXIST;
	if (want == 0 && sw_rand(5) == 0) { /* an engine does not hear of it: it is taken back */
		r->refuses = CONT_OPC(CONT_TGT_SNAPS);
		r->refuse_rc = want = -DER_TIMEDOUT;
	}
	out = snap_ask(CONT_SNAP_CREATE, call, 0, snap.name[0] == '\0' ? NULL : snap.name);
	assert_int_equal(out->rc, want);
	if (r->refuses != 0) {
		r->refuses = 0;
		out = sw_ask_again();
		assert_int_equal(out->rc, 0);
	}
	if (out->rc != 0)
		return nr;
	snap.epoch = out->epochs.v[0];
	assert_true(nr == 0 || snap.epoch > snaps[nr - 1].epoch);
	snaps[nr] = snap;
	out = sw_ask_again();
	assert_int_equal(out->epochs.v[0], snap.epoch);
	return nr + 1;
}

static void
run_snapshots(void)
{
	struct daos_prop_entry max = {.dpe_type = DAOS_PROP_CO_SNAPSHOT_MAX, .dpe_val = SNAPS_MAX};
	daos_prop_t            prop = {.dpp_nr = 1, .dpp_entries = &max};
	struct snap            snaps[SNAPS_MAX + 1];
	uint32_t               nr = 0;

	begin(&prop);
	for (uint32_t i = 0; i < 400; i++) {
		uint32_t first = sw_rand(nr + 1), end = first + sw_rand(nr + 1 - first);

		if (nr > 0 && end > first && sw_rand(2) == 0) {
			assert_int_equal(snap_ask(CONT_SNAP_DESTROY, snaps[first].epoch, snaps[end - 1].epoch, NULL)->rc, 0);
			memmove(&snaps[first], &snaps[end], (nr - end) * sizeof(snaps[0]));
			nr -= end - first;
		} else {
			nr = take_snapshot(snaps, nr, i + 1);
		}
		if (sw_rand(30) == 0)
			sw_step_over();
		check_snaps(snaps, nr);
	}
}

static void
test_snapshots(void **state)
{
	sw_run(3, 1, run_snapshots);
}

static void
run_snapshot_errors(void)
{
	char long_name[DAOS_SNAPSHOT_MAX_LEN + 1];

	begin(NULL);
	memset(long_name, 'x', sizeof(long_name));
	long_name[DAOS_SNAPSHOT_MAX_LEN] = '\0';
	assert_int_equal(snap_ask(CONT_SNAP_CREATE, 1, 0, "")->rc, -DER_INVAL);
	assert_int_equal(snap_ask(CONT_SNAP_CREATE, 1, 0, "a/b")->rc, -DER_INVAL);
	assert_int_equal(snap_ask(CONT_SNAP_CREATE, 1, 0, "..")->rc, -DER_INVAL);
	assert_int_equal(snap_ask(CONT_SNAP_CREATE, 1, 0, long_name)->rc, -DER_INVAL);
	assert_int_equal(snap_ask(CONT_SNAP_DESTROY, 2, 1, NULL)->rc, -DER_INVAL);
	assert_int_equal(snap_ask(CONT_SNAP_DESTROY, 1, 2, NULL)->rc, -DER_NONEXIST);
	assert_int_equal(open_cont(1, 101, DAOS_COO_RO), 0);
	assert_int_equal(close_cont(1, 100), 0);
	assert_int_equal(snap_ask(CONT_SNAP_CREATE, 1, 0, NULL)->rc, -DER_NO_HDL);
	sw.ranks[1].up = false; /* the one that reclaims what a snapshot would show must know of it */
	assert_int_equal(open_cont(1, 100, DAOS_COO_RW), 0);
	assert_int_equal(snap_ask(CONT_SNAP_CREATE, 1, 0, NULL)->rc, -DER_UNREACH);
	assert_int_equal(snap_ask(CONT_SNAP_LIST, 0, 0, NULL)->epochs.nr, 0);
	sw_rank_down(1); /* out of service it asks when it returns */
	assert_int_equal(snap_ask(CONT_SNAP_CREATE, 2, 0, NULL)->rc, 0);
	assert_int_equal(snap_ask(CONT_SNAP_LIST, 0, 0, NULL)->epochs.nr, 1);
}

static void
test_snapshot_errors(void **state)
{
	sw_run(3, 1, run_snapshot_errors);
}

/* ---- labels ---- */

#define CONTS  5u
#define LABELS 4u

static int
relabel(uint32_t cont, char *label)
{
	struct daos_prop_entry  entry = {.dpe_type = DAOS_PROP_CO_LABEL, .dpe_str = label};
	daos_prop_t             prop = {.dpp_nr = 1, .dpp_entries = &entry};
	struct cont_prop_set_in in = {
		.hdl = sw_uuid(1), .cont = sw_uuid(10 + cont), .cont_hdl = sw_uuid(100 + cont), .props = sw_props(&prop)};

	return sw_rc(SW_CONT(PROP_SET, in));
}

/** Whoever opens by label gets the container that was given it last. */
static void
run_labels(void)
{
	static char labels[LABELS][2] = {"a", "b", "c", "d"};
	int         owner[LABELS] = {-1, -1, -1, -1};

	assert_int_equal(sw_connect(1, DAOS_PC_RW, NULL), 0);
	for (uint32_t i = 0; i < CONTS; i++) {
		struct cont_open_in in = {
			.hdl = sw_uuid(1), .cont = sw_uuid(10 + i), .cont_hdl = sw_uuid(100 + i), .flags = DAOS_COO_RW};

		assert_int_equal(sw_rc(create(sw_uuid(10 + i), NULL)), 0);
		assert_int_equal(sw_rc(SW_CONT(OPEN, in)), 0);
	}
	for (uint32_t i = 0; i < 300; i++) {
		uint32_t                    cont = sw_rand(CONTS), label = sw_rand(LABELS);
		struct cont_open_in         in = {
				.hdl = sw_uuid(1), .label = labels[label], .cont_hdl = sw_uuid(1000 + i), .flags = DAOS_COO_RO};
		const struct cont_open_out *out;

		if (owner[label] >= 0 && owner[label] != (int)cont) {
			assert_int_equal(relabel(cont, labels[label]), -DER_EXIST);
		} else {
			assert_int_equal(relabel(cont, labels[label]), 0);
			for (uint32_t k = 0; k < LABELS; k++)
				owner[k] = owner[k] == (int)cont ? -1 : owner[k];
			owner[label] = (int)cont;
		}
		label = sw_rand(LABELS);
		in.label = labels[label];
		out = SW_CONT(OPEN, in);
		assert_int_equal(sw_rc(out), owner[label] < 0 ? -DER_NONEXIST : 0);
		if (owner[label] >= 0)
			assert_memory_equal(out->cont.b, sw_uuid(10 + (uint32_t)owner[label]).b, sizeof(uuid_t));
	}
}

static void
test_labels(void **state)
{
	sw_run(2, 0, run_labels);
}

static const struct cont_list_out *
list_for(d_rank_t from)
{
	const struct cont_list_in   in = {.hdl = sw_uuid(1)};
	const struct cont_list_out *out;

	sw.from = from;
	out = SW_CONT(LIST, in);
	sw.from = CRT_NO_RANK;
	assert_int_equal(out->rc, 0);
	return out;
}

static int
mend(uint32_t cont, bool by_index)
{
	const struct cont_label_mend_in in = {.cont = sw_uuid(10 + cont), .by_index = by_index};
	int                             rc;

	sw.from = 1;
	rc = sw_rc(SW_CONT(LABEL_MEND, in));
	sw.from = CRT_NO_RANK;
	return rc;
}

/** A container whose label and the pool's index disagree is told of, to engines only, and either can be believed. */
static void
run_labels_that_disagree(void)
{
	static const struct d_fault_rule rule = {.kind = D_FAULT_KIND_ERROR, .prob_ppm = 1000000};
	struct d_faults                  faults;
	const struct cont_list_out      *out;

	d_faults_init(&faults, 1);
	sw.faults = &faults;
	assert_int_equal(sw_connect(1, DAOS_PC_RW, NULL), 0);
	for (uint32_t i = 0; i < 3; i++) {
		struct cont_open_in in = {
			.hdl = sw_uuid(1), .cont = sw_uuid(10 + i), .cont_hdl = sw_uuid(100 + i), .flags = DAOS_COO_RW};

		assert_int_equal(sw_rc(create(sw_uuid(10 + i), NULL)), 0);
		assert_int_equal(sw_rc(SW_CONT(OPEN, in)), 0);
	}
	assert_int_equal(relabel(0, "old"), 0);
	assert_int_equal(relabel(1, "right"), 0);
	assert_int_equal(list_for(1)->wrong_labels.nr, 0);
	d_fault_arm(&faults, D_FAULT_CONT_LABEL, &rule);
	assert_int_equal(relabel(0, "new"), 0);
	assert_int_equal(relabel(2, "first"), 0);
	d_fault_disarm(&faults, D_FAULT_CONT_LABEL);
	assert_int_equal(list_for(CRT_NO_RANK)->wrong_labels.nr, 0);
	out = list_for(1);
	assert_int_equal(out->wrong_labels.nr, 2);
	assert_string_equal(out->wrong_labels.v[0].name, "old");
	assert_memory_equal(out->wrong_labels.v[0].value.iov_buf, sw_uuid(10).b, sizeof(uuid_t));
	assert_string_equal(out->wrong_labels.v[1].name, "");

	assert_int_equal(mend(2, true), -DER_NONEXIST); /* the index has none */
	assert_int_equal(mend(2, false), 0);
	assert_int_equal(mend(0, true), 0);
	assert_int_equal(list_for(1)->wrong_labels.nr, 0);
	assert_int_equal(relabel(1, "old"), -DER_EXIST);
	assert_int_equal(relabel(1, "first"), -DER_EXIST);
	assert_int_equal(relabel(1, "new"), 0);

	d_fault_arm(&faults, D_FAULT_CONT_LABEL, &rule);
	assert_int_equal(relabel(0, "third"), 0);
	assert_int_equal(relabel(1, "fourth"), 0);
	d_fault_disarm(&faults, D_FAULT_CONT_LABEL);
	assert_int_equal(relabel(2, "third"), 0);
	assert_int_equal(mend(0, false), -DER_EXIST); /* another has it now */
	assert_int_equal(mend(1, false), 0);
	assert_int_equal(relabel(0, "fifth"), 0); /* a new one is in both places again */
	assert_int_equal(list_for(1)->wrong_labels.nr, 0);
	assert_int_equal(relabel(1, "old"), 0); /* and leaves nothing behind */
	d_faults_fini(&faults);
	sw.faults = NULL;
}

static void
test_labels_that_disagree(void **state)
{
	sw_run(2, 0, run_labels_that_disagree);
}

/* ---- status ---- */

/** Ranks that are out of service, and containers that survive as many. */
static void
run_status(void)
{
	uint32_t type = DAOS_PROP_CO_STATUS;

	assert_int_equal(sw_connect(1, DAOS_PC_RW, NULL), 0);
	assert_int_equal(pool_record_wish(sw.svc, POOL_REBUILD_NOT), 0);
	for (uint32_t out_nr = 0; out_nr < 4; out_nr++) {
		for (uint32_t rf = 0; rf < 3; rf++) {
			struct daos_prop_entry       entry = {.dpe_type = DAOS_PROP_CO_REDUN_FAC, .dpe_val = rf};
			daos_prop_t                  prop = {.dpp_nr = 1, .dpp_entries = &entry}, *got;
			crt_uuid_t                   cont = sw_uuid(10 + rf), hdl = sw_uuid(100 + 10 * out_nr + rf);
			struct cont_open_in  open = {.hdl = sw_uuid(1), .cont = cont, .cont_hdl = hdl, .flags = DAOS_COO_RO};
			struct cont_query_in query = {.hdl = sw_uuid(1), .cont = cont, .cont_hdl = hdl, .prop_types = {1, &type}};
			const struct cont_query_out *out;
			struct daos_co_status        status;

			if (out_nr == 0)
				assert_int_equal(sw_rc(create(cont, &prop)), 0);
			assert_int_equal(sw_rc(SW_CONT(OPEN, open)), 0);
			out = SW_CONT(QUERY, query);
			assert_int_equal(out->rc, 0);
			assert_int_equal(prop_list_decode(out->props.iov_buf, out->props.iov_len, &got), 0);
			daos_prop_val_2_co_status(got->dpp_entries[0].dpe_val, &status);
			assert_int_equal(status.dcs_status, out_nr <= rf ? DAOS_PROP_CO_HEALTHY : DAOS_PROP_CO_UNCLEAN);
			assert_int_equal(status.dcs_pm_ver, 1 + out_nr);
			daos_prop_free(got);
		}
		if (out_nr < 3) {
			d_rank_t                  rank = 1 + out_nr;
			d_rank_list_t             ranks = {.rl_ranks = sw_keep(&rank, sizeof(rank)), .rl_nr = 1};
			struct pool_map_change_in in = {
				.change = POOL_MAP_EXCLUDE, .ranks = sw_keep(&ranks, sizeof(ranks)), .force = true};

			sw.from = 0;
			assert_int_equal(sw_rc(SW_POOL(MAP_CHANGE, in)), 0);
			sw.from = CRT_NO_RANK;
		}
	}
}

static void
test_status(void **state)
{
	sw_run(5, 2, run_status);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_handles),
		cmocka_unit_test(test_flags),
		cmocka_unit_test(test_snapshots),
		cmocka_unit_test(test_snapshot_errors),
		cmocka_unit_test(test_labels),
		cmocka_unit_test(test_labels_that_disagree),
		cmocka_unit_test(test_status),
	};

	return cmocka_run_group_tests_name("container/calls", tests, NULL, NULL);
}
