/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What a new container is like, what of it can be changed later, and which containers a filter finds. */
#include "svc_world.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "base/log.h"
#include "platform/platform.h"

#define CONT_NR 6u

static int
create(uint32_t nr, const daos_prop_t *prop)
{
	struct cont_create_in in = {
		.hdl = sw_uuid(1), .cont = sw_uuid(10 + nr), .props = prop == NULL ? (d_iov_t){0} : sw_props(prop)};

	return sw_rc(SW_CONT(CREATE, in));
}

static int
create_with(uint32_t nr, uint32_t type, uint64_t value)
{
	struct daos_prop_entry entry = {.dpe_type = type, .dpe_val = value};

	return create(nr, &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &entry});
}

static int
destroy(uint32_t nr)
{
	struct cont_destroy_in in = {.hdl = sw_uuid(1), .cont = sw_uuid(10 + nr), .force = true};

	return sw_rc(SW_CONT(DESTROY, in));
}

static int
open_by(uint32_t nr, const char *label, uint32_t hdl, uint64_t flags)
{
	struct cont_open_in in = {.hdl = sw_uuid(1), .label = (char *)label, .cont_hdl = sw_uuid(hdl), .flags = flags};

	if (label == NULL)
		in.cont = sw_uuid(10 + nr);
	return sw_rc(SW_CONT(OPEN, in));
}

/** Of the container @nr, whose handle is 100 + nr. */
static int
prop_set(uint32_t nr, uint32_t type, uint64_t value)
{
	struct daos_prop_entry  entry = {.dpe_type = type, .dpe_val = value};
	daos_prop_t             prop = {.dpp_nr = 1, .dpp_entries = &entry};
	struct cont_prop_set_in in = {
		.hdl = sw_uuid(1), .cont = sw_uuid(10 + nr), .cont_hdl = sw_uuid(100 + nr), .props = sw_props(&prop)};

	return sw_rc(SW_CONT(PROP_SET, in));
}

static const struct cont_query_out *
query(uint32_t nr, uint32_t type)
{
	struct cont_query_in in = {
		.hdl = sw_uuid(1), .cont = sw_uuid(10 + nr), .cont_hdl = sw_uuid(100 + nr), .prop_types = {1, &type}};
	void                *out = SW_CONT(QUERY, in);

	assert_int_equal(sw_rc(out), 0);
	return out;
}

static uint64_t
prop_of(uint32_t nr, uint32_t type)
{
	const struct cont_query_out *out = query(nr, type);
	daos_prop_t                 *prop;
	uint64_t                     value;

	assert_int_equal(prop_list_decode(out->props.iov_buf, out->props.iov_len, &prop), 0);
	value = prop->dpp_entries[0].dpe_val;
	daos_prop_free(prop);
	return value;
}

static int
pool_prop_set(uint32_t type, uint64_t value)
{
	struct daos_prop_entry  entry = {.dpe_type = type, .dpe_val = value};
	daos_prop_t             prop = {.dpp_nr = 1, .dpp_entries = &entry};
	struct pool_prop_set_in in = {.props = sw_props(&prop)};
	int                     rc;

	sw.from = 0;
	rc = sw_rc(SW_POOL(PROP_SET, in));
	sw.from = CRT_NO_RANK;
	return rc;
}

/* ---- new containers ---- */

/** What the pool says counts for containers made from then on, if they say nothing themselves. */
static void
run_inherited(void)
{
	assert_int_equal(sw_connect(1, DAOS_PC_RW, NULL), 0);
	assert_int_equal(create(0, NULL), 0);
	assert_int_equal(pool_prop_set(DAOS_PROP_PO_EC_CELL_SZ, 65536), 0);
	assert_int_equal(create(1, NULL), 0);
	assert_int_equal(create_with(2, DAOS_PROP_CO_EC_CELL_SZ, 0), 0); /* the same as nothing */
	assert_int_equal(create_with(3, DAOS_PROP_CO_EC_CELL_SZ, 32768), 0);
	for (uint32_t i = 0; i < 4; i++) {
		static const uint64_t bytes[] = {131072, 65536, 65536, 32768};

		assert_int_equal(open_by(i, NULL, 100 + i, DAOS_COO_RW), 0);
		assert_int_equal(prop_of(i, DAOS_PROP_CO_EC_CELL_SZ), bytes[i]);
	}
}

static void
test_inherited(void **state)
{
	sw_run(1, 0, run_inherited);
}

/** One that is to survive the loss of some nodes needs one more; what the pool says is lowered to what can be. */
static void
run_redundancy(void)
{
	assert_int_equal(sw_connect(1, DAOS_PC_RW, NULL), 0);
	assert_int_equal(create(0, NULL), 0);
	assert_int_equal(open_by(0, NULL, 100, DAOS_COO_RW), 0);
	assert_int_equal(prop_of(0, DAOS_PROP_CO_REDUN_FAC), MIN_OF(2u, sw.rank_nr - 1));
	for (uint64_t rf = 0; rf <= 4; rf++)
		assert_int_equal(create_with(1 + (uint32_t)rf, DAOS_PROP_CO_REDUN_FAC, rf), rf < sw.rank_nr ? 0 : -DER_INVAL);
}

static void
test_redundancy(void **state)
{
	for (uint32_t rank_nr = 1; rank_nr <= 4; rank_nr++)
		sw_run(rank_nr, 2, run_redundancy);
}

/* ---- changes ---- */

/** Each number that can be changed is, for the next leader, too, and the others stay. */
static void
run_changes(void)
{
	uint32_t                nr, changed_nr = 0;
	const struct prop_desc *table = prop_table(PROP_CONT, &nr);

	assert_int_equal(sw_connect(1, DAOS_PC_RW, NULL), 0);
	assert_int_equal(create(0, NULL), 0);
	assert_int_equal(open_by(0, NULL, 100, DAOS_COO_RW), 0);
	for (uint32_t i = 0; i < nr; i++) {
		uint64_t before, value;

		if (table[i].kind != PROP_KIND_NUM || table[i].type == DAOS_PROP_CO_STATUS)
			continue;
		before = prop_of(0, table[i].type);
		value = before == 0 ? 1 : before - 1;
		if (prop_set(0, table[i].type, value) == 0) {
			assert_int_equal(table[i].flags & (PROP_CREATE | PROP_SERVICE | PROP_INERT), 0);
			sw_step_over();
			assert_int_equal(prop_of(0, table[i].type), value);
			changed_nr++;
		} else {
			assert_int_equal(prop_of(0, table[i].type), before);
		}
	}
	assert_true(changed_nr > 0);
}

static void
test_changes(void **state)
{
	sw_run(1, 0, run_changes);
}

/** Who found that data is lost says so; others open it by force until it is said to be well. */
static void
run_unclean(void)
{
	assert_int_equal(sw_connect(1, DAOS_PC_RW, NULL), 0);
	assert_int_equal(create_with(0, DAOS_PROP_CO_STATUS, DAOS_PROP_CO_STATUS_VAL(DAOS_PROP_CO_UNCLEAN, 0, 1)), 0);
	assert_int_equal(open_by(0, NULL, 200, DAOS_COO_RW), -DER_RF);
	assert_int_equal(open_by(0, NULL, 201, DAOS_COO_RO), -DER_RF);
	assert_int_equal(open_by(0, NULL, 100, DAOS_COO_RW | DAOS_COO_FORCE), 0);
	assert_int_equal(prop_set(0, DAOS_PROP_CO_STATUS, DAOS_PROP_CO_STATUS_VAL(DAOS_PROP_CO_HEALTHY, 0, 0)), 0);
	assert_int_equal(open_by(0, NULL, 202, DAOS_COO_RW), 0);
}

static void
test_unclean(void **state)
{
	sw_run(1, 0, run_unclean);
}

/* ---- labels ---- */

/** The default says that there is none: any number of containers have it, and none is found by it. */
static void
run_no_label(void)
{
	uint64_t none = (uint64_t)(uintptr_t)DAOS_PROP_CO_LABEL_DEFAULT, box = (uint64_t)(uintptr_t) "box";

	assert_int_equal(sw_connect(1, DAOS_PC_RW, NULL), 0);
	assert_int_equal(create_with(0, DAOS_PROP_CO_LABEL, none), 0);
	assert_int_equal(create_with(1, DAOS_PROP_CO_LABEL, box), 0);
	assert_int_equal(create_with(2, DAOS_PROP_CO_LABEL, none), 0);
	for (uint32_t i = 0; i < 3; i++)
		assert_int_equal(open_by(i, NULL, 100 + i, DAOS_COO_RW), 0);
	assert_int_equal(prop_set(1, DAOS_PROP_CO_LABEL, none), 0); /* it had one */
	assert_int_equal(open_by(0, "box", 200, DAOS_COO_RW), -DER_NONEXIST);
	assert_int_equal(open_by(0, DAOS_PROP_CO_LABEL_DEFAULT, 201, DAOS_COO_RW), -DER_NONEXIST);
	assert_int_equal(prop_set(0, DAOS_PROP_CO_LABEL, none), 0);
	assert_int_equal(prop_set(0, DAOS_PROP_CO_LABEL, box), 0); /* it is free */
	assert_int_equal(open_by(0, "box", 202, DAOS_COO_RW), 0);
	for (uint32_t i = 0; i < 3; i++)
		assert_int_equal(destroy(i), 0);
	assert_int_equal(create_with(3, DAOS_PROP_CO_LABEL, box), 0);
	assert_int_equal(create_with(4, DAOS_PROP_CO_LABEL, none), 0);
}

static void
test_no_label(void **state)
{
	sw_run(1, 0, run_no_label);
}

static void
run_wrong_labels(void)
{
	static const char *const wrong[] = {"", ".", "..", "a b", "a/b", "11111111-2222-3333-4444-555555555555"};

	assert_int_equal(sw_connect(1, DAOS_PC_RW, NULL), 0);
	assert_int_equal(create(0, NULL), 0);
	assert_int_equal(open_by(0, NULL, 100, DAOS_COO_RW), 0);
	for (uint32_t i = 0; i < ARRAY_NR(wrong); i++) {
		assert_int_equal(create_with(1, DAOS_PROP_CO_LABEL, (uint64_t)(uintptr_t)wrong[i]), -DER_INVAL);
		assert_int_equal(prop_set(0, DAOS_PROP_CO_LABEL, (uint64_t)(uintptr_t)wrong[i]), -DER_INVAL);
	}
	assert_int_equal(open_by(1, NULL, 101, DAOS_COO_RW), -DER_NONEXIST);
}

static void
test_wrong_labels(void **state)
{
	sw_run(1, 0, run_wrong_labels);
}

/* ---- requests that no client of ours sends ---- */

static int
acl_change(uint32_t change, uint32_t type, char *principal, const void *acl, size_t bytes)
{
	struct cont_acl_change_in in = {.hdl = sw_uuid(1),
					.cont = sw_uuid(10),
					.cont_hdl = sw_uuid(100),
					.change = change,
					.principal_type = type,
					.principal = principal};

	d_iov_set(&in.acl, (void *)acl, bytes);
	return sw_rc(SW_CONT(ACL_CHANGE, in));
}

static void
run_wrong_lists(void)
{
	struct daos_acl empty = {.dal_ver = DAOS_ACL_VERSION}, long_one = {.dal_ver = DAOS_ACL_VERSION, .dal_len = 8};

	assert_int_equal(sw_connect(1, DAOS_PC_RW, NULL), 0);
	assert_int_equal(create(0, NULL), 0);
	assert_int_equal(open_by(0, NULL, 100, DAOS_COO_RW), 0);
	assert_int_equal(acl_change(POOL_ACL_DELETE, DAOS_ACL_USER, NULL, NULL, 0), -DER_INVAL);
	assert_int_equal(acl_change(POOL_ACL_DELETE, DAOS_ACL_GROUP, "", NULL, 0), -DER_INVAL);
	assert_int_equal(acl_change(POOL_ACL_DELETE, NUM_DAOS_ACL_TYPES, "a@", NULL, 0), -DER_INVAL);
	assert_int_equal(acl_change(POOL_ACL_DELETE, DAOS_ACL_EVERYONE, NULL, NULL, 0), -DER_NONEXIST);
	assert_int_not_equal(acl_change(POOL_ACL_UPDATE, 0, NULL, NULL, 0), 0);
	assert_int_not_equal(acl_change(POOL_ACL_UPDATE, 0, NULL, &long_one, sizeof(long_one)), 0);
	assert_int_equal(acl_change(POOL_ACL_OVERWRITE, 0, NULL, &empty, sizeof(empty)),
			 -DER_INVAL);                                                     /* that is setting a property */
	assert_int_equal(acl_change(POOL_ACL_UPDATE, 0, NULL, &empty, sizeof(empty)), 0); /* nothing to add */
	assert_int_equal(open_by(0, NULL, 101, DAOS_COO_RW), 0);                          /* nothing was lost */
}

static void
test_wrong_lists(void **state)
{
	sw_run(1, 0, run_wrong_lists);
}

/** Lists of properties whose bits are wrong are refused, or say something else: what is stored then can be read. */
static void
run_damaged_props(void)
{
	struct daos_prop_entry entries[] = {{.dpe_type = DAOS_PROP_CO_LABEL, .dpe_str = "box"},
					    {.dpe_type = DAOS_PROP_CO_ACL, .dpe_val_ptr = sec_acl_default_cont()},
					    {.dpe_type = DAOS_PROP_CO_OWNER, .dpe_str = "alice@"},
					    {.dpe_type = DAOS_PROP_CO_SCRUBBER_DISABLED, .dpe_val = 1}};
	daos_prop_t            prop = {.dpp_nr = ARRAY_NR(entries), .dpp_entries = entries};
	d_iov_t                good = sw_props(&prop);
	uint32_t               taken_nr = 0;

	assert_int_equal(sw_connect(1, DAOS_PC_RW, NULL), 0);
	assert_int_equal(create(0, NULL), 0);
	assert_int_equal(open_by(0, NULL, 100, DAOS_COO_RW), 0);
	for (uint32_t i = 0; i < 1500; i++) {
		d_iov_t                 bad = good;
		struct cont_prop_set_in set = {.hdl = sw_uuid(1), .cont = sw_uuid(10), .cont_hdl = sw_uuid(100)};
		struct cont_create_in new = {.hdl = sw_uuid(1), .cont = sw_uuid(11)};
		struct cont_query_in all = {.hdl = sw_uuid(1), .cont = sw_uuid(10), .cont_hdl = sw_uuid(100), .prop_all = true};

		bad.iov_buf = sw_keep(good.iov_buf, good.iov_len);
		((unsigned char *)bad.iov_buf)[sw_rand((uint32_t)good.iov_len)] ^= (unsigned char)(1u << sw_rand(8));
		set.props = new.props = bad;
		taken_nr += sw_rc(SW_CONT(PROP_SET, set)) == 0;
		assert_int_equal(sw_rc(SW_CONT(QUERY, all)), 0);
		if (sw_rc(SW_CONT(CREATE, new)) == 0)
			assert_int_equal(destroy(1), 0);
	}
	assert_true(taken_nr > 0);
	daos_acl_free(entries[1].dpe_val_ptr);
}

static void
test_damaged_props(void **state)
{
	sw_run(1, 0, run_damaged_props);
}

/* ---- what a query tells, and filters by it ---- */

static struct {
	uint32_t hdl_nr, snap_nr;
	uint64_t opened, changed; /**< not before that */
	uint64_t changed_by;      /**< not after that */
} model[CONT_NR];

static uint64_t
now(void)
{
	ult_sleep_ns(NSEC_PER_MSEC);
	return hlc_get(dss_hlc(dss_engine()));
}

/** Something happens to a container. */
static void
use(uint32_t i, uint32_t nr)
{
	struct cont_snap_op_in snap = {.hdl = sw_uuid(1), .cont = sw_uuid(10 + i), .cont_hdl = sw_uuid(100 + i), .lo = nr};
	uint64_t               since = now();

	switch (sw_rand(4)) {
	case 0:
		assert_int_equal(open_by(i, NULL, 1000 + nr, DAOS_COO_RO), 0);
		model[i].opened = since;
		model[i].hdl_nr++;
		break;
	case 1: /* who only looks leaves no trace */
		assert_int_equal(open_by(i, NULL, 1000 + nr, DAOS_COO_RO | DAOS_COO_RO_MDSTATS), 0);
		model[i].hdl_nr++;
		break;
	case 2:
		assert_int_equal(sw_rc(SW_CONT(SNAP_CREATE, snap)), 0);
		model[i].snap_nr++;
		model[i].changed = since;
		model[i].changed_by = hlc_get(dss_hlc(dss_engine()));
		break;
	default:
		assert_int_equal(prop_set(i, DAOS_PROP_CO_SCRUBBER_DISABLED, nr % 2), 0);
		model[i].changed = since;
		model[i].changed_by = since + (NSEC_PER_MSEC / 2);
	}
}

static void
check_info(uint32_t i)
{
	const daos_cont_info_t *info = &query(i, DAOS_PROP_CO_LABEL)->info;

	assert_int_equal(info->ci_nhandles, model[i].hdl_nr);
	assert_int_equal(info->ci_nsnapshots, model[i].snap_nr);
	assert_true(info->ci_md_otime > model[i].opened && info->ci_md_otime < model[i].opened + (NSEC_PER_MSEC / 2));
	assert_true(info->ci_md_mtime > model[i].changed && info->ci_md_mtime < model[i].changed_by);
}

/** Those with more than @snap_nr snapshots, or (if @any) with less than @hdl_nr handles; else with both. */
static void
check_filter(uint64_t snap_nr, uint64_t hdl_nr, bool any)
{
	uint64_t parts[] = {PCF_FUNC_GT, PCF_KEY_NUM_SNAPSHOTS, snap_nr, PCF_FUNC_LT, PCF_KEY_NUM_HANDLES, hdl_nr};
	struct cont_filter_in         in = {.hdl = sw_uuid(1), .any = any, .parts = {.nr = ARRAY_NR(parts), .v = parts}};
	const struct cont_filter_out *out = SW_CONT(FILTER, in);
	uint32_t                      found = 0;

	assert_int_equal(out->rc, 0);
	assert_int_equal(out->conts.nr, out->infos.nr);
	for (uint32_t i = 0; i < CONT_NR; i++) {
		bool     more = model[i].snap_nr > snap_nr, less = model[i].hdl_nr < hdl_nr, is_in = false;
		uint32_t k;

		for (k = 0; k < out->conts.nr && !is_in; k++)
			is_in = memcmp(out->conts.v[k].value.iov_buf, sw_uuid(10 + i).b, sizeof(uuid_t)) == 0;
		assert_int_equal(is_in, any ? more || less : more && less);
		if (!is_in)
			continue;
		found++;
		assert_int_equal(out->infos.v[k - 1].ci_nhandles, model[i].hdl_nr);
		assert_memory_equal(out->infos.v[k - 1].ci_uuid, sw_uuid(10 + i).b, sizeof(uuid_t));
	}
	assert_int_equal(out->conts.nr, found);
}

static void
run_filters(void)
{
	assert_int_equal(sw_connect(1, DAOS_PC_RW, NULL), 0);
	for (uint32_t i = 0; i < CONT_NR; i++) {
		model[i].changed = now();
		model[i].changed_by = model[i].changed + (NSEC_PER_MSEC / 2);
		assert_int_equal(create(i, NULL), 0);
		model[i].opened = now();
		assert_int_equal(open_by(i, NULL, 100 + i, DAOS_COO_RW), 0);
		model[i].hdl_nr = 1;
		model[i].snap_nr = 0;
	}
	for (uint32_t nr = 1; nr < 120; nr++) {
		uint32_t i = sw_rand(CONT_NR);

		use(i, nr);
		check_info(i);
		check_info(sw_rand(CONT_NR));
		check_filter(sw_rand(6), sw_rand(12), sw_rand(2) == 0);
	}
}

static void
test_filters(void **state)
{
	sw_run(1, 0, run_filters);
}

/** Clients of earlier releases refuse a list with a property that they do not know. */
static void
run_limits(void)
{
	struct cont_query_in all = {.hdl = sw_uuid(1), .cont = sw_uuid(10), .cont_hdl = sw_uuid(100), .prop_all = true};
	struct cont_open_in  open = {.hdl = sw_uuid(1), .cont = sw_uuid(10), .cont_hdl = sw_uuid(100), .flags = DAOS_COO_RW};
	d_iov_t              lists[2];

	assert_int_equal(sw_connect(1, DAOS_PC_RW, NULL), 0);
	assert_int_equal(create_with(0, DAOS_PROP_CO_MAX_BW, 1), -DER_INVAL);
	assert_int_equal(create_with(0, DAOS_PROP_PO_MAX_IOPS, 1), -DER_INVAL);
	assert_int_equal(create_with(0, DAOS_PROP_CO_MAX_IOPS, 70), 0);
	lists[0] = ((const struct cont_open_out *)SW_CONT(OPEN, open))->props;
	lists[1] = ((const struct cont_query_out *)SW_CONT(QUERY, all))->props;
	for (int i = 0; i < 2; i++) {
		daos_prop_t *prop;

		assert_int_equal(prop_list_decode(lists[i].iov_buf, lists[i].iov_len, &prop), 0);
		assert_int_equal(prop->dpp_nr, DAOS_PROP_CO_NUM);
		assert_null(daos_prop_entry_get(prop, DAOS_PROP_CO_MAX_IOPS));
		daos_prop_free(prop);
	}
	assert_int_equal(prop_of(0, DAOS_PROP_CO_MAX_IOPS), 70);
	assert_int_equal(prop_of(0, DAOS_PROP_CO_MAX_BW), 0);
	assert_int_equal(prop_set(0, DAOS_PROP_CO_MAX_BW, 1 << 20), 0);
	assert_int_equal(prop_of(0, DAOS_PROP_CO_MAX_BW), 1 << 20);
}

static void
test_limits(void **state)
{
	sw_run(1, 0, run_limits);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_inherited),
		cmocka_unit_test(test_redundancy),
		cmocka_unit_test(test_changes),
		cmocka_unit_test(test_unclean),
		cmocka_unit_test(test_no_label),
		cmocka_unit_test(test_wrong_labels),
		cmocka_unit_test(test_wrong_lists),
		cmocka_unit_test(test_damaged_props),
		cmocka_unit_test(test_filters),
		cmocka_unit_test(test_limits),
	};

	if (d_log_setmasks("FATAL") != 0)
		return 1;
	return cmocka_run_group_tests_name("container/props", tests, NULL, NULL);
}
