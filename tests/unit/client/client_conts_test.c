/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Calls about pools and containers with a service behind them: filters, access control lists, targets, tasks. */
#include <inttypes.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <daos.h>
#include <daos_mgmt.h>
#include <daos_task.h>
#include "testcluster.h"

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
	for (int i = 0; i < 4; i++)
		assert_int_equal(daos_cont_create_with_label(poh, (const char *[]){"a", "b", "c", "d"}[i], NULL, NULL, NULL), 0);
	assert_int_equal(daos_cont_open(poh, "a", DAOS_COO_RW, &coh, NULL, NULL), 0);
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

/* ---- filters ---- */

static daos_size_t
matches(daos_pool_cont_filter_t *filter, struct daos_pool_cont_info2 *ret_first)
{
	struct daos_pool_cont_info2 found[4];
	daos_size_t                 nr = 4, counted = 0;

	assert_int_equal(daos_pool_filter_cont(poh, filter, &nr, found, NULL), 0);
	assert_int_equal(daos_pool_filter_cont(poh, filter, &counted, NULL, NULL), 0);
	assert_int_equal(nr, counted);
	if (nr > 0)
		*ret_first = found[0];
	return nr;
}

static void
filtered_lists(void **state)
{
	daos_pool_cont_filter_part_t open = {.pcfp_func = PCF_FUNC_GE, .pcfp_key = PCF_KEY_NUM_HANDLES, .pcfp_val64 = 1};
	daos_pool_cont_filter_part_t snaps = {.pcfp_func = PCF_FUNC_EQ, .pcfp_key = PCF_KEY_NUM_SNAPSHOTS, .pcfp_val64 = 1};
	daos_pool_cont_filter_t      filter;
	struct daos_pool_cont_info2  first;
	daos_handle_t                b;
	daos_epoch_t                 epoch;
	daos_size_t                  nr = 1;

	(void)state;
	assert_int_equal(daos_cont_open(poh, "b", DAOS_COO_RW, &b, NULL, NULL), 0);
	assert_int_equal(daos_cont_create_snap(b, &epoch, NULL, NULL), 0);
	assert_int_equal(daos_pool_cont_filter_init(NULL, 0), -DER_INVAL);
	assert_int_equal(daos_pool_cont_filter_init(&filter, 2), -DER_INVAL);
	assert_int_equal(daos_pool_cont_filter_init(&filter, PCF_COMBINE_LOGICAL_AND), 0);
	assert_int_equal(matches(&filter, &first), 4);
	assert_int_equal(matches(NULL, &first), 4);
	assert_int_equal(daos_pool_cont_filter_add(&filter, &open), 0);
	assert_int_equal(matches(&filter, &first), 2);
	assert_int_equal(daos_pool_cont_filter_add(&filter, &snaps), 0);
	assert_int_equal(matches(&filter, &first), 1);
	assert_string_equal(first.pci_id.pci_label, "b");
	assert_int_equal(first.pci_cinfo.ci_nsnapshots, 1);
	assert_int_equal(first.pci_cinfo.ci_lsnapshot, epoch);
	filter.pcf_combine_func = PCF_COMBINE_LOGICAL_OR;
	assert_int_equal(matches(&filter, &first), 2);
	assert_int_equal(daos_pool_filter_cont(poh, &filter, &nr, &first, NULL), -DER_TRUNC);
	assert_int_equal(nr, 2);
	open.pcfp_func = PCF_FUNC_MAX;
	assert_int_equal(daos_pool_filter_cont(poh, &filter, &nr, NULL, NULL), -DER_INVAL);
	assert_int_equal(daos_pool_filter_cont(poh, &filter, NULL, NULL, NULL), -DER_INVAL);
	while (filter.pcf_nparts <= DAOS_POOL_CONT_FILTER_MAX_NPARTS)
		assert_int_equal(daos_pool_cont_filter_add(&filter, &snaps), 0);
	assert_int_equal(daos_pool_filter_cont(poh, &filter, &nr, NULL, NULL), -DER_INVAL);
	daos_pool_cont_filter_fini(&filter);
	assert_int_equal(filter.pcf_nparts, 0);
	assert_string_equal(daos_pool_cont_filter_key_str(PCF_KEY_MD_MTIME), "md_modify_time");
	assert_string_equal(daos_pool_cont_filter_func_str(PCF_FUNC_NE), "!=");
	assert_int_equal(daos_cont_close(b, NULL), 0);
}

/* ---- access control lists ---- */

/** What the list grants a user; UINT64_MAX: it has no entry of that name. */
static uint64_t
granted(enum daos_acl_principal_type type, const char *name)
{
	daos_prop_t     *prop;
	struct daos_ace *ace;
	uint64_t         perms = UINT64_MAX;

	assert_int_equal(daos_cont_get_acl(coh, &prop, NULL), 0);
	if (daos_acl_get_ace_for_principal(daos_prop_entry_get(prop, DAOS_PROP_CO_ACL)->dpe_val_ptr, type, name, &ace) == 0)
		perms = ace->dae_allow_perms;
	daos_prop_free(prop);
	return perms;
}

static struct daos_acl *
acl_of(const char *name, uint64_t perms)
{
	struct daos_ace *ace = daos_ace_create(DAOS_ACL_USER, name);
	struct daos_acl *acl;

	assert_non_null(ace);
	ace->dae_access_types = DAOS_ACL_ACCESS_ALLOW;
	ace->dae_allow_perms = perms;
	acl = daos_acl_create(&ace, 1);
	assert_non_null(acl);
	daos_ace_free(ace);
	return acl;
}

static void
list_entries_change_one_by_one(void **state)
{
	struct daos_acl *acl = acl_of("alice@", DAOS_ACL_PERM_READ), *more = acl_of("alice@", DAOS_ACL_PERM_WRITE);
	uint64_t         owners = granted(DAOS_ACL_OWNER, NULL);

	(void)state;
	assert_int_equal(granted(DAOS_ACL_USER, "alice@"), UINT64_MAX);
	assert_int_equal(daos_cont_update_acl(coh, acl, NULL), 0);
	assert_int_equal(granted(DAOS_ACL_USER, "alice@"), DAOS_ACL_PERM_READ);
	assert_int_equal(daos_cont_update_acl(coh, more, NULL), 0);
	assert_int_equal(granted(DAOS_ACL_USER, "alice@"), DAOS_ACL_PERM_WRITE);
	assert_int_equal(granted(DAOS_ACL_OWNER, NULL), owners);
	assert_int_equal(daos_cont_update_acl(coh, NULL, NULL), -DER_INVAL);
	assert_int_equal(daos_cont_delete_acl(coh, DAOS_ACL_USER, "bob@", NULL), -DER_NONEXIST);
	assert_int_equal(daos_cont_delete_acl(coh, DAOS_ACL_USER, NULL, NULL), -DER_INVAL);
	assert_int_equal(daos_cont_delete_acl(coh, NUM_DAOS_ACL_TYPES, NULL, NULL), -DER_INVAL);
	assert_int_equal(daos_cont_delete_acl(coh, DAOS_ACL_USER, "alice@", NULL), 0);
	assert_int_equal(granted(DAOS_ACL_USER, "alice@"), UINT64_MAX);
	daos_acl_free(acl);
	daos_acl_free(more);
}

static void
perms_of_local_users(void **state)
{
	struct passwd *nobody = getpwnam("nobody");
	gid_t          gids[1];
	uid_t          uid;
	uint64_t       perms;
	daos_prop_t   *prop = daos_prop_alloc(3);

	(void)state;
	assert_non_null(nobody);
	uid = nobody->pw_uid;
	gids[0] = nobody->pw_gid;
	for (int i = 0; i < 3; i++)
		prop->dpp_entries[i].dpe_type =
			(uint32_t[]){DAOS_PROP_PO_ACL, DAOS_PROP_PO_OWNER, DAOS_PROP_PO_OWNER_GROUP}[i];
	prop->dpp_entries[0].dpe_val_ptr = acl_of("nobody@", DAOS_ACL_PERM_READ);
	assert_int_equal(daos_prop_set_str(prop, DAOS_PROP_PO_OWNER, "root@", 5), 0);
	assert_int_equal(daos_pool_get_perms(prop, uid, gids, 1, &perms), -DER_INVAL); /* no owner group */
	assert_int_equal(daos_prop_set_str(prop, DAOS_PROP_PO_OWNER_GROUP, "root@", 5), 0);
	assert_int_equal(daos_pool_get_perms(prop, uid, gids, 1, &perms), 0);
	assert_int_equal(perms, DAOS_ACL_PERM_READ);
	assert_int_equal(daos_pool_get_perms(prop, 0, NULL, 0, &perms), 0);
	assert_int_equal(perms, 0);
	assert_int_equal(daos_pool_get_perms(prop, 0, NULL, 1, &perms), -DER_INVAL);
	assert_int_equal(daos_pool_get_perms(prop, 3999999999u, NULL, 0, &perms), -DER_NONEXIST);
	daos_prop_free(prop);

	assert_int_equal(daos_cont_get_acl(coh, &prop, NULL), 0);
	assert_int_equal(daos_cont_get_perms(prop, uid, gids, 1, &perms), 0);
	assert_int_equal(perms, 0);
	assert_int_equal(daos_cont_get_perms(NULL, uid, gids, 1, &perms), -DER_INVAL);
	assert_int_equal(daos_prop_set_str(prop, DAOS_PROP_CO_OWNER, "nobody@", 7), 0);
	assert_int_equal(daos_cont_get_perms(prop, uid, gids, 1, &perms), 0);
	assert_int_equal(perms & (DAOS_ACL_PERM_GET_ACL | DAOS_ACL_PERM_SET_ACL), DAOS_ACL_PERM_GET_ACL | DAOS_ACL_PERM_SET_ACL);
	daos_prop_free(prop);
}

/* ---- the system ---- */

static void
the_system_tells_about_itself(void **state)
{
	daos_mgmt_pool_info_t pools[3];
	daos_size_t           nr = 0;
	uint32_t              version[3];
	char                 *tag;
	uuid_t                uuid = {1};
	int                   dev_state;

	(void)state;
	tc_pool_create_sized(tc, "second", 48 << 20, 64 << 20, NULL);
	assert_int_equal(daos_mgmt_list_pools(NULL, &nr, NULL, NULL), 0);
	assert_int_equal(nr, 2);
	nr = 3;
	assert_int_equal(daos_mgmt_list_pools(NULL, &nr, pools, NULL), 0);
	assert_int_equal(nr, 2);
	assert_string_equal(pools[0].mgpi_label, "pool");
	assert_string_equal(pools[1].mgpi_label, "second");
	for (int i = 0; i < 2; i++) {
		assert_int_equal(pools[i].mgpi_svc->rl_nr, 1);
		assert_int_equal(pools[i].mgpi_ldr, 0);
		free(pools[i].mgpi_label);
		free(pools[i].mgpi_svc->rl_ranks);
		free(pools[i].mgpi_svc);
	}
	nr = 0;
	assert_int_equal(daos_mgmt_list_pools(NULL, &nr, pools, NULL), 0);
	assert_int_equal(nr, 2);
	nr = 1;
	assert_int_equal(daos_mgmt_list_pools(NULL, &nr, pools, NULL), -DER_OVERFLOW);
	assert_int_equal(daos_mgmt_list_pools(NULL, NULL, pools, NULL), -DER_INVAL);
	assert_int_equal(dc_mgmt_srv_version(&version[0], &version[1], &version[2], &tag), 0);
	assert_int_equal(version[0], DAOS_VERSION_MAJOR);
	assert_int_equal(version[1], DAOS_VERSION_MINOR);
	assert_int_equal(dc_mgmt_srv_version(NULL, NULL, NULL, NULL), -DER_INVAL);
	assert_int_equal(daos_debug_add_mark("a test was here"), 0);
	assert_int_equal(daos_debug_add_mark(NULL), -DER_INVAL);
	assert_int_equal(daos_mgmt_get_bs_state(NULL, uuid, &dev_state, NULL), -DER_NONEXIST);
	assert_int_equal(daos_mgmt_get_bs_state(NULL, uuid, NULL, NULL), -DER_INVAL);
	assert_int_equal(daos_debug_set_params(NULL, 0, DMG_KEY_FAIL_LOC, 0, 0, NULL), -DER_NOSYS);
	tc_pool_destroy(tc, "second");
}

static void
reserved_calls_are_not_there(void **state)
{
	daos_obj_id_t once = {.lo = 1};
	daos_handle_t oh;

	(void)state;
	assert_int_equal(daos_obj_generate_oid(coh, &once, 0, OC_SX, 0, 0), 0);
	assert_int_equal(daos_obj_open(coh, once, DAOS_OO_RO, &oh, NULL), 0);
	assert_int_equal(daos_obj_query(oh, NULL, NULL, NULL), -DER_NOSYS);
	assert_int_equal(daos_obj_query_class(coh, OC_S1, NULL, NULL), -DER_NOSYS);
	assert_int_equal(daos_obj_register_class(coh, OC_S1, NULL, NULL), -DER_NOSYS);
	assert_int_equal(daos_obj_list_class(coh, NULL, NULL, NULL), -DER_NOSYS);
	assert_int_equal(daos_obj_close(oh, NULL), 0);
}

/** Each engine is asked: the device of one is found, and its state is that engine's. */
static void
devices_have_a_state(void **state)
{
	struct dss_dev_info dev;
	int                 dev_state = 7;

	(void)state;
	assert_int_equal(dss_dev_info(tc_engine(tc, 1), 0, &dev), 0);
	assert_int_equal(daos_mgmt_get_bs_state(NULL, dev.uuid, &dev_state, NULL), 0);
	assert_int_equal(dev_state, 0);
}

/* ---- tasks ---- */

/** A task can be made for each operation, but those of transactions. */
static void
every_operation_is_a_task(void **state)
{
	tse_sched_t sched;
	tse_task_t *task;
	int         nr = 0;

	(void)state;
	assert_int_equal(tse_sched_init(&sched, NULL, NULL), 0);
	for (int opc = DAOS_OPC_MGMT_LIST_POOLS; opc < DAOS_OPC_MAX; opc++) {
		int rc = daos_task_create((daos_opc_t)opc, &sched, 0, NULL, &task);

		if (rc == 0) {
			nr++;
			assert_non_null(daos_task_get_args(task));
			tse_task_decref(task);
		} else {
			assert_int_equal(rc, -DER_NOSYS);
			assert_in_range(opc, DAOS_OPC_TX_OPEN, DAOS_OPC_TX_RESTART + 1);
		}
	}
	assert_true(nr >= 70);
	tse_sched_complete(&sched, 0, false);
}

static void
a_task_is_used_again(void **state)
{
	daos_cont_info_t       info = {0};
	daos_cont_query_t     *query;
	daos_cont_aggregate_t *args;
	tse_sched_t            sched;
	tse_task_t            *task;
	bool                   empty;

	(void)state;
	assert_int_equal(tse_sched_init(&sched, NULL, NULL), 0);
	assert_int_equal(daos_task_create(DAOS_OPC_CONT_AGGREGATE, &sched, 0, NULL, &task), 0);
	tse_task_addref(task); /* each schedule takes one */
	tse_task_addref(task);
	args = daos_task_get_args(task);
	*args = (daos_cont_aggregate_t){.coh = coh, .epoch = DAOS_EPOCH_MAX};
	assert_int_equal(daos_task_reset(task, DAOS_OPC_CONT_QUERY), -DER_NO_PERM); /* it has not run */
	assert_int_equal(tse_task_schedule(task, false), 0);
	assert_int_equal(daos_progress(&sched, DAOS_EQ_WAIT, &empty), 0);
	assert_int_equal(task->dt_result, -DER_INVAL);
	assert_int_equal(daos_task_reset(task, DAOS_OPC_MAX), -DER_NOSYS);
	assert_int_equal(daos_task_reset(NULL, DAOS_OPC_CONT_QUERY), -DER_INVAL);
	assert_int_equal(daos_task_reset(task, DAOS_OPC_CONT_QUERY), 0);
	query = daos_task_get_args(task);
	assert_memory_equal(query, &(daos_cont_query_t){0}, sizeof(*query));
	*query = (daos_cont_query_t){.coh = coh, .info = &info};
	assert_int_equal(tse_task_schedule(task, false), 0);
	assert_int_equal(daos_progress(&sched, DAOS_EQ_WAIT, &empty), 0);
	assert_int_equal(task->dt_result, 0);
	assert_false(uuid_is_null(info.ci_uuid));
	tse_task_decref(task);
	tse_sched_complete(&sched, 0, false);
}

static int
does_nothing(tse_task_t *task)
{
	tse_task_complete(task, 0);
	return 0;
}

struct one_value {
	daos_handle_t oh;
	daos_key_t    dkey;
	daos_iod_t    iod;
	d_sg_list_t   sgl;
	d_iov_t       iov;
	char          buf[8];
	int           rc;
};

/** Reads what the task has written, with a call that waits. */
static int
reads_it_back(tse_task_t *task, void *arg)
{
	struct one_value *v = tse_task_get_priv(task);

	(void)arg;
	memset(v->buf, 0, sizeof(v->buf));
	d_iov_set(&v->iov, v->buf, sizeof(v->buf));
	v->rc = daos_obj_fetch(v->oh, DAOS_TX_NONE, 0, &v->dkey, 1, &v->iod, &v->sgl, NULL, NULL);
	return 0;
}

/** A program's own task becomes one of an object, with its private data and a callback that waits. */
static void
tasks_of_programs_and_of_objects(void **state)
{
	struct one_value   v = {.buf = "value", .rc = -1, .iod = {.iod_type = DAOS_IOD_SINGLE, .iod_size = 5, .iod_nr = 1}};
	daos_obj_id_t      oid = {.lo = 77};
	daos_obj_punch_t  *punch;
	daos_obj_update_t *update;
	tse_sched_t        sched;
	tse_task_t        *task;
	bool               empty;

	(void)state;
	assert_int_equal(daos_obj_generate_oid(coh, &oid, DAOS_OT_MULTI_HASHED, OC_S1, 0, 0), 0);
	assert_int_equal(daos_obj_open(coh, oid, DAOS_OO_RW, &v.oh, NULL), 0);
	d_iov_set(&v.dkey, "d", 1);
	d_iov_set(&v.iod.iod_name, "a", 1);
	d_iov_set(&v.iov, v.buf, 5);
	v.sgl = (d_sg_list_t){.sg_nr = 1, .sg_iovs = &v.iov};
	assert_int_equal(tse_sched_init(&sched, NULL, NULL), 0);
	assert_int_equal(tse_task_create(does_nothing, &sched, NULL, &task), 0);
	tse_task_addref(task); /* each schedule takes one */
	tse_task_addref(task);
	tse_task_addref(task);
	assert_int_equal(tse_task_schedule(task, false), 0);
	assert_int_equal(daos_progress(&sched, DAOS_EQ_WAIT, &empty), 0);

	assert_int_equal(daos_task_reset(task, DAOS_OPC_OBJ_UPDATE), 0);
	update = daos_task_get_args(task);
	*update = (daos_obj_update_t){.oh = v.oh, .dkey = &v.dkey, .nr = 1, .iods = &v.iod, .sgls = &v.sgl};
	tse_task_set_priv(task, &v);
	assert_int_equal(tse_task_register_comp_cb(task, reads_it_back, NULL, 0), 0);
	assert_int_equal(tse_task_schedule(task, false), 0);
	assert_int_equal(daos_progress(&sched, DAOS_EQ_WAIT, &empty), 0);
	assert_int_equal(task->dt_result, 0);
	assert_int_equal(v.rc, 0);
	assert_string_equal(v.buf, "value");

	assert_int_equal(daos_task_reset(task, DAOS_OPC_OBJ_PUNCH_DKEYS), 0);
	punch = daos_task_get_args(task);
	*punch = (daos_obj_punch_t){.oh = v.oh, .dkey = &v.dkey, .flags = DAOS_COND_PUNCH};
	tse_task_set_priv(task, &v);
	assert_int_equal(tse_task_register_comp_cb(task, reads_it_back, NULL, 0), 0);
	assert_int_equal(tse_task_schedule(task, false), 0);
	assert_int_equal(daos_progress(&sched, DAOS_EQ_WAIT, &empty), 0);
	assert_int_equal(task->dt_result, 0);
	assert_int_equal(v.iod.iod_size, 0);
	tse_task_decref(task);
	tse_sched_complete(&sched, 0, false);
	assert_int_equal(daos_obj_close(v.oh, NULL), 0);
}

/* ---- owners and health ---- */

/** The value of one of the container's properties: a string, or a number as text. */
static void
property(uint32_t type, char ret_text[64])
{
	daos_prop_t *prop = daos_prop_alloc(1);

	prop->dpp_entries[0].dpe_type = type;
	assert_int_equal(daos_cont_query(coh, NULL, prop, NULL), 0);
	if (daos_prop_has_str(&prop->dpp_entries[0]))
		snprintf(ret_text, 64, "%s", prop->dpp_entries[0].dpe_str);
	else
		snprintf(ret_text, 64, "%" PRIu64, prop->dpp_entries[0].dpe_val);
	daos_prop_free(prop);
}

static void
owners_this_host_does_not_know(void **state)
{
	char user[64], group[64];

	(void)state;
	property(DAOS_PROP_CO_OWNER_GROUP, group);
	assert_int_equal(daos_cont_set_owner(coh, "stranger@", NULL, NULL), -DER_NONEXIST);
	assert_int_equal(daos_cont_set_owner_no_check(coh, "stranger@", NULL, NULL), 0);
	property(DAOS_PROP_CO_OWNER, user);
	assert_string_equal(user, "stranger@");
	property(DAOS_PROP_CO_OWNER_GROUP, user);
	assert_string_equal(user, group);
	assert_int_equal(daos_cont_set_owner_no_check(coh, NULL, NULL, NULL), -DER_INVAL);
	assert_int_equal(daos_cont_set_owner_no_check(coh, "no at sign", NULL, NULL), -DER_INVAL);
}

static void
only_writers_declare_a_container_healthy(void **state)
{
	daos_handle_t ro;
	char          text[64];

	(void)state;
	assert_int_equal(daos_cont_status_clear(coh, NULL), 0);
	property(DAOS_PROP_CO_STATUS, text);
	assert_int_equal(strtoull(text, NULL, 10) >> 32, DAOS_PROP_CO_HEALTHY);
	assert_int_equal(daos_cont_open(poh, "a", DAOS_COO_RO, &ro, NULL, NULL), 0);
	assert_int_equal(daos_cont_status_clear(ro, NULL), -DER_NO_PERM);
	assert_int_equal(daos_cont_close(ro, NULL), 0);
	assert_int_equal(daos_cont_status_clear(ro, NULL), -DER_NO_HDL);
}

static void
whose_handles_go(void **state)
{
	daos_handle_t first, second;

	(void)state;
	for (int i = 0; i < 3; i++)
		assert_int_equal(daos_cont_open(poh, "d",
						(unsigned[]){DAOS_COO_RO | DAOS_COO_EVICT | DAOS_COO_EVICT_ALL,
							     DAOS_COO_EX | DAOS_COO_EVICT, DAOS_COO_EVICT}[i],
						&second, NULL, NULL),
				 -DER_INVAL);
	assert_int_equal(daos_cont_open(poh, "d", DAOS_COO_EX, &first, NULL, NULL), 0);
	assert_int_equal(daos_cont_open(poh, "d", DAOS_COO_RO, &second, NULL, NULL), -DER_BUSY);
	assert_int_equal(daos_cont_open(poh, "d", DAOS_COO_RW | DAOS_COO_EVICT, &second, NULL, NULL), 0);
	assert_int_equal(daos_cont_query(first, NULL, NULL, NULL), -DER_NO_HDL);
	assert_int_equal(daos_cont_close(second, NULL), 0);
	(void)daos_cont_close(first, NULL);
}

/* ---- targets and service ---- */

static void
targets(void **state)
{
	daos_target_info_t info;

	(void)state;
	assert_int_equal(daos_pool_query_target(poh, 1, 1, &info, NULL), 0);
	assert_int_equal(info.ta_state, DAOS_TS_UP_IN);
	assert_true(info.ta_space.s_free[0] > 0 && info.ta_space.s_free[0] <= info.ta_space.s_total[0]);
	assert_int_equal(daos_pool_query_target(poh, 2, 1, &info, NULL), -DER_NONEXIST);
	assert_int_equal(daos_pool_query_target(poh, 0, 2, &info, NULL), -DER_NONEXIST);
	assert_int_equal(daos_pool_query_target(poh, 0, 0, NULL, NULL), -DER_INVAL);
	assert_int_equal(daos_pool_query_target((daos_handle_t){5}, 0, 0, &info, NULL), -DER_NO_HDL);
}

static void
the_service_resigns_and_goes_on(void **state)
{
	daos_handle_t ro;

	(void)state;
	assert_int_equal(daos_pool_stop_svc(poh, NULL), 0);
	assert_int_equal(daos_pool_query(poh, NULL, NULL, NULL, NULL), 0);
	assert_int_equal(daos_pool_connect("pool", NULL, DAOS_PC_RO, &ro, NULL, NULL), 0);
	assert_int_equal(daos_pool_stop_svc(ro, NULL), -DER_NO_PERM);
	assert_int_equal(daos_pool_disconnect(ro, NULL), 0);
	assert_int_equal(daos_pool_stop_svc((daos_handle_t){5}, NULL), -DER_NO_HDL);
}

static void
aggregation_is_a_writers(void **state)
{
	daos_handle_t ro;

	(void)state;
	assert_int_equal(daos_cont_aggregate(coh, 0, NULL), 0);
	assert_int_equal(daos_cont_aggregate(coh, DAOS_EPOCH_MAX, NULL), -DER_INVAL);
	assert_int_equal(daos_cont_open(poh, "a", DAOS_COO_RO, &ro, NULL, NULL), 0);
	assert_int_equal(daos_cont_aggregate(ro, 0, NULL), -DER_NO_PERM);
	assert_int_equal(daos_cont_close(ro, NULL), 0);
	assert_int_equal(daos_cont_rollback(coh, 1, NULL), -DER_NONEXIST);
	assert_int_equal(daos_cont_subscribe(coh, &(daos_epoch_t){0}, NULL), -DER_NOSYS);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(filtered_lists),
		cmocka_unit_test(list_entries_change_one_by_one),
		cmocka_unit_test(perms_of_local_users),
		cmocka_unit_test(the_system_tells_about_itself),
		cmocka_unit_test(reserved_calls_are_not_there),
		cmocka_unit_test(devices_have_a_state),
		cmocka_unit_test(every_operation_is_a_task),
		cmocka_unit_test(a_task_is_used_again),
		cmocka_unit_test(tasks_of_programs_and_of_objects),
		cmocka_unit_test(owners_this_host_does_not_know),
		cmocka_unit_test(only_writers_declare_a_container_healthy),
		cmocka_unit_test(whose_handles_go),
		cmocka_unit_test(targets),
		cmocka_unit_test(the_service_resigns_and_goes_on),
		cmocka_unit_test(aggregation_is_a_writers),
	};

	return cmocka_run_group_tests_name("client/conts", tests, start, stop);
}
