/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** <daos_creation.h>: other clients find a container complete or absent. */
#include "testcluster.h"
#include <daos_creation.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <unistd.h>
#include "container/cont_internal.h"
#include "platform/platform.h"

#define RANK_NR 4

static struct testcluster *tc;
static uuid_t              pool;
static daos_handle_t       poh, other_poh;

static daos_handle_t
connect_pool(void)
{
	daos_handle_t hdl;

	assert_int_equal(daos_pool_connect("tank", NULL, DAOS_PC_RW, &hdl, NULL, NULL), 0);
	return hdl;
}

static int
start(void **state)
{
	tc = tc_start(&(struct tc_opts){.engine_nr = 1, .tgt_nr = 1});
	tc_pool_create(tc, "tank", pool);
	assert_int_equal(client_default_init(tc_client_attr(tc)), 0);
	poh = connect_pool();
	other_poh = connect_pool();
	return 0;
}

static int
stop(void **state)
{
	assert_int_equal(daos_pool_disconnect(poh, NULL), 0);
	assert_int_equal(daos_pool_disconnect(other_poh, NULL), 0);
	assert_int_equal(client_default_fini(), 0);
	tc_stop(tc);
	return 0;
}

static int
open_and_mount(const char *name)
{
	daos_handle_t coh;
	dfs_t        *dfs;
	int           rc = daos_cont_open(other_poh, name, DAOS_COO_RW, &coh, NULL, NULL);

	if (rc != 0)
		return rc;
	rc = dfs_mount(other_poh, coh, O_RDWR, &dfs) ?: dfs_umount(dfs);
	return daos_cont_close(coh, NULL) ?: rc;
}

static daos_size_t
listed_nr(void)
{
	daos_size_t nr = 0;

	assert_int_equal(daos_pool_list_cont(other_poh, &nr, NULL, NULL), 0);
	return nr;
}

MAY_YIELD static int
open_shard(void *cont)
{
	struct ds_pool_child *child = ds_pool_child_lookup(pool);
	struct vos_cont      *vos;
	int                   rc = vos_cont_open(child->spc_vos, cont, &vos);

	if (rc == 0)
		vos_cont_close(vos);
	ds_pool_child_put(child);
	return rc;
}

static bool
has_shard(uuid_t cont)
{
	return dss_ult_execute(tc_engine(tc, 0), DSS_XS_OF_TGT(0), open_shard, cont) == 0;
}

static void
await_no_shard(uuid_t cont)
{
	uint64_t limit_ns = plat_now_ns() + 60 * NSEC_PER_SEC;

	while (has_shard(cont)) {
		assert_true(plat_now_ns() < limit_ns);
		usleep(10000);
	}
}

static void
a_container_appears_at_the_end(void **state)
{
	struct daos_cont_creation creation;
	daos_size_t               before = listed_nr();

	assert_int_equal(dfs_cont_creation_begin(poh, "late", NULL, &creation), 0);
	assert_int_equal(open_and_mount("late"), -DER_NONEXIST);
	assert_int_equal(open_and_mount(creation.cc_name), -DER_NONEXIST);
	assert_int_equal(listed_nr(), before);
	creation.cc_poh = other_poh;
	assert_int_equal(daos_cont_creation_end(&creation, 0), -DER_NO_PERM);
	creation.cc_poh = poh;
	assert_int_equal(daos_cont_creation_end(&creation, 0), 0);
	assert_int_equal(listed_nr(), before + 1);
	assert_int_equal(dfs_cont_create_with_label(poh, "late", NULL, NULL, NULL, NULL), EEXIST);
	assert_int_equal(daos_cont_creation_end(&creation, -DER_TIMEDOUT), -DER_TIMEDOUT); /* as if the reply had been lost */
	assert_int_equal(open_and_mount("late"), 0);
}

static void
a_creation_ends_with_its_connection(void **state)
{
	struct daos_cont_creation creation;
	daos_handle_t             creator = connect_pool();

	assert_int_equal(dfs_cont_creation_begin(creator, "killed", NULL, &creation), 0);
	assert_true(has_shard(creation.cc_uuid));
	assert_int_equal(daos_pool_disconnect(creator, NULL), 0);
	await_no_shard(creation.cc_uuid);
	assert_int_equal(daos_cont_destroy(poh, creation.cc_name, 1, NULL), -DER_NONEXIST);
	assert_int_equal(dfs_cont_create_with_label(poh, "killed", NULL, NULL, NULL, NULL), 0);
	assert_int_equal(open_and_mount("killed"), 0);
}

static void
a_label_ends_a_creation(void **state)
{
	struct daos_prop_entry    label = {.dpe_type = DAOS_PROP_CO_LABEL, .dpe_str = "named"};
	struct daos_cont_creation creation;
	daos_handle_t             creator = connect_pool(), coh;

	assert_int_equal(dfs_cont_creation_begin(creator, NULL, NULL, &creation), 0);
	assert_int_equal(daos_cont_open(creator, creation.cc_name, DAOS_COO_RW, &coh, NULL, NULL), 0);
	assert_int_equal(daos_cont_set_prop(coh, &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &label}, NULL), 0);
	assert_int_equal(open_and_mount("named"), 0);
	assert_int_equal(daos_cont_close(coh, NULL), 0);
	assert_int_equal(daos_pool_disconnect(creator, NULL), 0);
	assert_int_equal(open_and_mount("named"), 0);
}

/** Nobody could destroy this container, because its history is locked. */
static void
the_loser_of_a_label_leaves_nothing(void **state)
{
	struct daos_cont_creation creation;
	dfs_attr_t                attr = {.da_props = tc_props("history:1d,history_lock:on")};

	assert_int_equal(dfs_cont_creation_begin(poh, "taken", &attr, &creation), 0);
	assert_int_equal(daos_cont_create_with_label(other_poh, "taken", NULL, NULL, NULL), 0);
	assert_int_equal(daos_cont_creation_end(&creation, 0), -DER_EXIST);
	await_no_shard(creation.cc_uuid);
	assert_int_equal(daos_cont_destroy(poh, creation.cc_name, 1, NULL), -DER_NONEXIST);
	assert_int_equal(daos_cont_destroy(poh, "taken", 0, NULL), 0);
	daos_prop_free(attr.da_props);
}

/** The record of a creation. A leader of an earlier release does not know it, and leaves it whatever happens to the container. */
struct record {
	unsigned char *cont;
	bool           is_saved;
	size_t         bytes;
	char           value[256];
};

MAY_YIELD static int
record_access(void *arg)
{
	struct record   *record = arg;
	struct rdb_path  path = pool_path("creating");
	d_iov_t          key = {record->cont, sizeof(uuid_t), sizeof(uuid_t)};
	d_iov_t          value = {record->value, sizeof(record->value), record->bytes};
	struct pool_svc *svc;
	struct rsvc     *rsvc;
	struct rdb_tx   *tx;
	int              rc;

	assert_int_equal(rsvc_lookup_leader(dss_engine(), RSVC_CLASS_POOL, pool, &rsvc, NULL), 0);
	svc = CONTAINER_OF(rsvc, struct pool_svc, ps_rsvc);
	assert_int_equal(pool_tx_begin(svc, true, &tx), 0);
	rc = record->is_saved ? rdb_tx_update(tx, &path, &key, &value) : rdb_tx_lookup(tx, &path, &key, &value);
	rc = pool_tx_end(svc, tx, true, rc);
	rsvc_put_leader(rsvc);
	record->bytes = value.iov_len;
	record->is_saved = true;
	return rc;
}

/** The first call saves the record, and the second one puts it back. */
static void
save_or_restore(struct record *record)
{
	assert_int_equal(dss_ult_execute(tc_engine(tc, 0), DSS_TAG_SYS, record_access, record), 0);
}

static void
an_earlier_release_gives_the_label(void **state)
{
	struct daos_cont_creation creation;
	struct record             record = {.cont = creation.cc_uuid};
	daos_handle_t             creator = connect_pool();
	daos_size_t               before = listed_nr();

	assert_int_equal(dfs_cont_creation_begin(creator, "bucket", NULL, &creation), 0);
	save_or_restore(&record);
	assert_int_equal(daos_cont_creation_end(&creation, 0), 0);
	save_or_restore(&record);
	assert_int_equal(open_and_mount("bucket"), 0);
	assert_int_equal(listed_nr(), before + 1);
	assert_int_equal(daos_pool_disconnect(creator, NULL), 0);
	assert_int_equal(open_and_mount("bucket"), 0);
}

static void
an_earlier_release_ends_the_connection(void **state)
{
	struct daos_cont_creation creation;
	struct record             record = {.cont = creation.cc_uuid};
	daos_handle_t             creator = connect_pool();
	daos_size_t               before = listed_nr();

	assert_int_equal(dfs_cont_creation_begin(creator, NULL, NULL, &creation), 0);
	save_or_restore(&record);
	assert_int_equal(daos_cont_creation_end(&creation, 0), 0);
	assert_int_equal(daos_pool_disconnect(creator, NULL), 0);
	save_or_restore(&record);
	assert_int_equal(open_and_mount(creation.cc_name), 0);
	assert_int_equal(listed_nr(), before + 1);
}

/** The replica from which it recovers the service has missed the end of the creation. */
static void
an_earlier_release_recovers_the_service(void **state)
{
	struct daos_cont_creation creation;
	struct record             record = {.cont = creation.cc_uuid};
	daos_handle_t             creator = connect_pool();

	assert_int_equal(dfs_cont_creation_begin(creator, NULL, NULL, &creation), 0);
	save_or_restore(&record);
	assert_int_equal(daos_cont_creation_end(&creation, 0), 0);
	record.value[record.bytes - sizeof(uint64_t)] ^= 1; /* its last field is the service's epoch */
	save_or_restore(&record);
	assert_int_equal(daos_pool_disconnect(creator, NULL), 0);
	assert_int_equal(open_and_mount(creation.cc_name), 0);
}

static _Atomic int created_nr, mounted_nr;

static void *
create_or_mount(void *together)
{
	int rc;

	pthread_barrier_wait(together);
	rc = dfs_cont_create_with_label(poh, "job", NULL, NULL, NULL, NULL);
	created_nr += rc == 0;
	mounted_nr += rc == EEXIST && open_and_mount("job") == 0;
	return NULL;
}

static void
all_ranks_create_one_container(void **state)
{
	pthread_barrier_t together;
	pthread_t         threads[RANK_NR];
	daos_size_t       before = listed_nr();

	pthread_barrier_init(&together, NULL, RANK_NR);
	for (int i = 0; i < RANK_NR; i++)
		assert_int_equal(pthread_create(&threads[i], NULL, create_or_mount, &together), 0);
	for (int i = 0; i < RANK_NR; i++)
		pthread_join(threads[i], NULL);
	pthread_barrier_destroy(&together);
	assert_int_equal(created_nr, 1);
	assert_int_equal(mounted_nr, RANK_NR - 1);
	assert_int_equal(listed_nr(), before + 1);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_container_appears_at_the_end),
		cmocka_unit_test(a_creation_ends_with_its_connection),
		cmocka_unit_test(a_label_ends_a_creation),
		cmocka_unit_test(the_loser_of_a_label_leaves_nothing),
		cmocka_unit_test(all_ranks_create_one_container),
		cmocka_unit_test(an_earlier_release_gives_the_label),
		cmocka_unit_test(an_earlier_release_ends_the_connection),
		cmocka_unit_test(an_earlier_release_recovers_the_service),
	};

	return cmocka_run_group_tests_name("container creation", tests, start, stop);
}
