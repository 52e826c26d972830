/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The pool service: a replicated service (rsvc) per pool that keeps the pool's map, properties,
 * attributes and handles, and the containers' metadata, in one rdb (pool_df.h).
 *
 * Invariants, checked by pool_svc_check_invariants():
 *  1. A transaction that writes holds ps_lock for writing from begin to end. One that only reads holds it for reading. So no
 *     transaction sees a part of another's changes.
 *  2. While the service is up, ps_map is the map that is stored in the rdb; otherwise it is NULL. It changes under the write lock.
 *     A ULT that uses it across a yield takes a reference.
 *  3. No change by a request exists only in memory. A new leader reads everything from the rdb.
 * pool_svc_check() asserts item 1 in every process. tests/unit/pool/pool_map_test.c tests that the map survives a restart.
 */
#define D_LOGFAC LOG_FAC_POOL
#include <daos_errno.h>
#include "base/invariants.h"
#include "base/log.h"
#include "base/prop_table.h"
#include "pool/pool_internal.h"
#include "pool/pool_stall.h"

/* ---- transactions ---- */

/** Asserts that the caller is inside a transaction (invariant 1). */
void
pool_svc_check(const struct pool_svc *svc, bool write)
{
	D_ASSERT_SYS_XS();
	D_ASSERT(svc->ps_lock.holders != 0);
	D_ASSERT(!write || svc->ps_lock.holders < 0);
}

MAY_YIELD int
pool_tx_begin(struct pool_svc *svc, bool write, struct rdb_tx **ret_tx)
{
	int rc;

	D_ASSERT_SYS_XS();
	if (write)
		ult_rwlock_wrlock(&svc->ps_lock);
	else
		ult_rwlock_rdlock(&svc->ps_lock);
	rc = rdb_tx_begin(svc->ps_rsvc.rs_rdb, svc->ps_rsvc.rs_term, ret_tx);
	if (rc != 0)
		ult_rwlock_unlock(&svc->ps_lock);
	else
		rdb_tx_set_level(*ret_tx, RDB_VITAL); /* pool_op_begin() lowers it for the requests of users */
	return rc;
}

MAY_YIELD int
pool_tx_end(struct pool_svc *svc, struct rdb_tx *tx, bool write, int rc)
{
	pool_svc_check(svc, write);
	if (write && rc == 0)
		rc = rdb_tx_commit(tx);
	rdb_tx_end(tx);
	ult_rwlock_unlock(&svc->ps_lock);
	pool_svc_care_changes(svc);
	return rc;
}

static void
path_add(struct rdb_path *path, const void *key, size_t bytes)
{
	D_ASSERT(path->nr < ARRAY_NR(path->keys));
	d_iov_set(&path->keys[path->nr++], (void *)key, bytes);
}

struct rdb_path
pool_path(const char *kvs)
{
	struct rdb_path path = {.nr = 0};

	path_add(&path, kvs, strlen(kvs));
	return path;
}

struct rdb_path
pool_path_uuid(const char *kvs, const uuid_t uuid)
{
	struct rdb_path path = pool_path(kvs);

	path_add(&path, uuid, sizeof(uuid_t));
	return path;
}

struct rdb_path
pool_path_uuid_kvs(const char *kvs, const uuid_t uuid, const char *sub)
{
	struct rdb_path path = pool_path_uuid(kvs, uuid);

	path_add(&path, sub, strlen(sub));
	return path;
}

/* ---- life of the service ---- */

static struct rsvc *
svc_alloc(struct engine *eng, const uuid_t uuid)
{
	struct pool_svc *svc = calloc(1, sizeof(*svc));

	if (svc == NULL)
		return NULL;
	ult_rwlock_init(&svc->ps_lock);
	d_list_init(&svc->ps_running);
	svc->ps_full = CRT_NO_RANK;
	return &svc->ps_rsvc;
}

static void
svc_free(struct rsvc *rsvc)
{
	struct pool_svc *svc = CONTAINER_OF(rsvc, struct pool_svc, ps_rsvc);

	D_ASSERT(svc->ps_map == NULL && d_list_empty(&svc->ps_running));
	free(svc->ps_faulty.rl_ranks);
	free(svc->ps_keepers.rl_ranks);
	free(svc->ps_dying.rl_ranks);
	free(svc);
}

static int
put_str_key(struct rdb_tx *tx, const struct rdb_path *path, const char *name, const void *data, size_t bytes)
{
	d_iov_t key, value;

	d_iov_set(&key, (void *)name, strlen(name));
	d_iov_set(&value, (void *)data, bytes);
	return rdb_tx_update(tx, path, &key, &value);
}

static int
create_kvs(struct rdb_tx *tx, const char *name, enum rdb_kvs_kind kind)
{
	struct rdb_path root = {.nr = 0};
	d_iov_t         key;

	d_iov_set(&key, (void *)name, strlen(name));
	return rdb_tx_create_kvs(tx, &root, &key, kind);
}

int
pool_map_put(struct rdb_tx *tx, const struct pool_map *map)
{
	struct rdb_path path = pool_path(POOL_KVS_POOL);
	size_t          bytes = pool_map_packed_bytes(map);
	void           *buf = malloc(bytes);
	int             rc;

	if (buf == NULL)
		return -DER_NOMEM;
	pool_map_pack(map, buf);
	rc = put_str_key(tx, &path, POOL_KEY_MAP, buf, bytes);
	free(buf);
	return rc;
}

static struct pool_affinity
affinity_of(const daos_prop_t *prop)
{
	struct pool_affinity affinity = {.ec = (uint32_t)prop_list_num(prop, DAOS_PROP_PO_EC_PDA, 0),
					 .rp = (uint32_t)prop_list_num(prop, DAOS_PROP_PO_RP_PDA, 0)};

	if (prop_list_num(prop, DAOS_PROP_PO_PERF_DOMAIN, 0) != DAOS_PROP_PERF_DOMAIN_GROUP || affinity.ec == 0 || affinity.rp == 0)
		return (struct pool_affinity){0};
	return affinity;
}

/** The initial content. */
static int
put_initial(struct rdb_tx *tx, const struct pool_create_arg *arg)
{
	struct pool_layout_df layout = {.magic = POOL_LAYOUT_MAGIC, .version = POOL_LAYOUT_VERSION};
	struct rdb_path       pool = pool_path(POOL_KVS_POOL), props = pool_path(POOL_KVS_PROPS);
	struct pool_map      *map;
	int                   rc;

	rc = create_kvs(tx, POOL_KVS_POOL, RDB_KVS_BYTES);
	if (rc == 0)
		rc = create_kvs(tx, POOL_KVS_PROPS, RDB_KVS_U64);
	if (rc == 0)
		rc = create_kvs(tx, POOL_KVS_ATTRS, RDB_KVS_BYTES);
	if (rc == 0)
		rc = create_kvs(tx, POOL_KVS_HDLS, RDB_KVS_BYTES);
	if (rc == 0)
		rc = rsvc_ops_bootstrap(tx);
	if (rc == 0)
		rc = put_str_key(tx, &pool, POOL_KEY_LAYOUT, &layout, sizeof(layout));
	if (rc == 0)
		rc = pool_props_put(tx, &props, arg->prop);
	if (rc == 0)
		rc = pool_map_create(arg->ranks, arg->nodes, arg->tgts_per_rank, 1, &map);
	if (rc == 0) {
		pool_map_set_groups(map, affinity_of(arg->prop), arg->ranks, arg->groups);
		rc = pool_map_put(tx, map);
		pool_map_decref(map);
	}
	return rc;
}

MAY_YIELD static int
svc_bootstrap(struct rsvc *rsvc, void *create_arg)
{
	struct pool_svc               *svc = CONTAINER_OF(rsvc, struct pool_svc, ps_rsvc);
	const struct ds_pool_cont_ops *ops = pool_module_of(rsvc->rs_engine)->cont_ops;
	struct rdb_tx                 *tx;
	int                            rc = pool_tx_begin(svc, true, &tx);

	if (rc != 0)
		return rc;
	rc = put_initial(tx, create_arg);
	if (rc == 0 && ops != NULL)
		rc = ops->bootstrap(tx);
	return pool_tx_end(svc, tx, true, rc);
}

MAY_YIELD static int
check_layout(struct rdb_tx *tx, const struct rdb_path *path)
{
	struct pool_layout_df df;
	d_iov_t               key, value;
	int                   rc;

	d_iov_set(&key, POOL_KEY_LAYOUT, strlen(POOL_KEY_LAYOUT));
	d_iov_set(&value, &df, sizeof(df));
	rc = rdb_tx_lookup(tx, path, &key, &value);
	if (rc != 0)
		return rc == -DER_NONEXIST ? -DER_UNINIT : rc;
	if (value.iov_len != sizeof(df) || df.magic != POOL_LAYOUT_MAGIC)
		return -DER_DF_INVAL;
	return df.version == POOL_LAYOUT_VERSION ? 0 : -DER_DF_INCOMPT;
}

MAY_YIELD static int
load(struct pool_svc *svc, struct rdb_tx *tx)
{
	struct rdb_path path = pool_path(POOL_KVS_POOL);
	d_iov_t         key, value = {0};
	int             rc = check_layout(tx, &path);

	D_ASSERT(svc->ps_map == NULL);
	if (rc != 0)
		return rc;
	d_iov_set(&key, POOL_KEY_MAP, strlen(POOL_KEY_MAP));
	rc = rdb_tx_lookup(tx, &path, &key, &value);
	if (rc != 0)
		return rc == -DER_NONEXIST ? -DER_DF_INVAL : rc;
	rc = pool_map_unpack(value.iov_buf, value.iov_len, &svc->ps_map);
	if (rc == 0)
		rc = pool_stall_load(svc, tx);
	return rc != 0 ? rc : pool_record_load(svc, tx);
}

MAY_YIELD static void
svc_step_down(struct rsvc *rsvc)
{
	struct pool_svc               *svc = CONTAINER_OF(rsvc, struct pool_svc, ps_rsvc);
	const struct ds_pool_cont_ops *ops = pool_module_of(rsvc->rs_engine)->cont_ops;

	D_ASSERT(d_list_empty(&svc->ps_running));
	if (ops != NULL)
		ops->step_down(svc);
	if (svc->ps_map != NULL)
		pool_map_decref(svc->ps_map);
	svc->ps_map = NULL;
	free(svc->ps_record);
	svc->ps_record = NULL;
	svc->ps_dying.rl_nr = 0;
	pool_stall_free(svc);
}

static uint32_t
engine_map_version(struct rsvc *rsvc)
{
	struct ds_pool *pool = ds_pool_lookup(rsvc->rs_engine, rsvc->rs_uuid);
	uint32_t        version = pool == NULL ? 0 : pool->sp_map_version;

	if (pool != NULL)
		ds_pool_put(pool);
	return version;
}

/**
 * Raft elects only a replica that has all committed maps, unless a voter was started from an older image of its disk. A leader
 * whose database lacks the map of version @known, which its engine had before the database was read, must not serve.
 */
static int
check_not_outdated(struct pool_svc *svc, uint32_t known)
{
	if (pool_map_version(svc->ps_map) >= known)
		return 0;
	D_ERROR("pool " DF_UUID ": the replica of its service has map version %u, but the pool has reached version %u",
		DP_UUID(svc->ps_rsvc.rs_uuid), pool_map_version(svc->ps_map), known);
	rdb_fence(svc->ps_rsvc.rs_rdb);
	return -DER_STALE;
}

MAY_YIELD static int
svc_step_up(struct rsvc *rsvc)
{
	struct pool_svc               *svc = CONTAINER_OF(rsvc, struct pool_svc, ps_rsvc);
	const struct ds_pool_cont_ops *ops = pool_module_of(rsvc->rs_engine)->cont_ops;
	uint32_t                       known = engine_map_version(rsvc);
	struct rdb_tx                 *tx;
	int                            rc = pool_tx_begin(svc, false, &tx);

	if (rc != 0)
		return rc;
	rc = pool_tx_end(svc, tx, false, load(svc, tx));
	if (rc == 0)
		rc = pool_svc_finish_recovery(svc);
	if (rc == 0)
		rc = check_not_outdated(svc, known);
	if (rc == 0 && ops != NULL)
		rc = ops->step_up(svc);
	if (rc != 0) {
		svc_step_down(rsvc);
		if (rc != -DER_UNINIT)
			D_ERROR("pool " DF_UUID ": its service cannot become leader: " DF_RC, DP_UUID(rsvc->rs_uuid), DP_RC(rc));
		return rc;
	}
	D_NOTE("pool " DF_UUID ": service leads, term %lu, map version %u", DP_UUID(rsvc->rs_uuid),
	       (unsigned long)rsvc->rs_term, pool_map_version(svc->ps_map));
	pool_svc_leader_news(svc);
	pool_svc_verdict_step_up(svc);
	svc->ps_heal_term = 0;
	pool_svc_heal(svc); /* tells the engines, once the service is up */
	svc->ps_care_term = 0;
	pool_svc_care(svc);
	return 0;
}

static void
svc_replica_lost(struct rsvc *rsvc)
{
	pool_svc_care(CONTAINER_OF(rsvc, struct pool_svc, ps_rsvc));
}

const struct rsvc_ops pool_rsvc_ops = {
	.alloc = svc_alloc,
	.free = svc_free,
	.bootstrap = svc_bootstrap,
	.step_up = svc_step_up,
	.step_down = svc_step_down,
	.replica_lost = svc_replica_lost,
	.peer_missing = pool_failover_begin,
	.newest_epoch = pool_svc_newest_epoch,
};

/* ---- replicas ---- */

/** One of the first. */
MAY_YIELD static int
create_first(const struct pool_svc_create_in *in)
{
	struct pool_create_arg arg = {.ranks = in->ranks, .nodes = in->nodes.nr > 0 ? in->nodes.v : NULL, .tgts_per_rank = in->tgts_per_rank};
	daos_prop_t           *prop = NULL;
	struct ds_pool        *pool;
	int                    rc;

	if (in->ranks == NULL || in->ranks->rl_nr == 0 || in->tgts_per_rank == 0 ||
	    (in->nodes.nr != 0 && in->nodes.nr != in->ranks->rl_nr) || (in->groups.nr != 0 && in->groups.nr != in->ranks->rl_nr))
		return -DER_INVAL;
	pool = ds_pool_lookup(dss_engine(), in->pool.b);
	if (pool == NULL) /* this comes late, and the creation was undone */
		return pool_module_of(dss_engine())->set_up ? -DER_NONEXIST : -DER_AGAIN;
	ds_pool_put(pool);
	arg.groups = in->groups.nr > 0 ? in->groups.v : NULL;
	rc = prop_list_decode(in->props.iov_buf, in->props.iov_len, &prop);
	if (rc == 0) {
		arg.prop = prop;
		rc = rsvc_create(dss_engine(), RSVC_CLASS_POOL, in->pool.b, in->svc_ranks, in->bytes,
				 in->bootstrap ? &arg : NULL);
	}
	daos_prop_free(prop);
	return rc;
}

MAY_YIELD void
pool_svc_create_handler(crt_rpc_t *rpc)
{
	struct pool_svc_create_in  *in = rpc->cr_input;
	struct pool_svc_create_out *out = rpc->cr_output;
	int                         rc;

	if (rpc->cr_ep.ep_rank == CRT_NO_RANK)
		rc = -DER_NO_PERM;
	else if (in->svc_ranks == NULL || in->svc_ranks->rl_nr == 0)
		rc = pool_replica_make(dss_engine(), in->pool.b, in->bytes, rpc->cr_ep.ep_rank);
	else
		rc = create_first(in);
	if (rc != 0)
		D_ERROR("pool " DF_UUID ": cannot create a replica of its service on this rank: " DF_RC, DP_UUID(in->pool.b),
			DP_RC(rc));
	out->rc = rc;
	crt_reply_send(rpc);
}

MAY_YIELD void
pool_svc_stop_handler(crt_rpc_t *rpc)
{
	struct pool_svc_stop_in  *in = rpc->cr_input;
	struct pool_svc_stop_out *out = rpc->cr_output;

	out->rc = rpc->cr_ep.ep_rank == CRT_NO_RANK
		      ? -DER_NO_PERM
		      : rsvc_stop(dss_engine(), RSVC_CLASS_POOL, in->pool.b, in->destroy);
	/* It is repeated, or the replica stays on a faulty disk, which the destruction of the targets then reports. */
	if (out->rc == -DER_NONEXIST || out->rc == -DER_NVME_IO)
		out->rc = 0;
	crt_reply_send(rpc);
}

/** Who has a replica, then? Where nothing of the pool is, it was destroyed, or this engine has lost its disks. */
MAY_YIELD static int
no_replica(const uuid_t uuid, struct rsvc_hint *hint)
{
	int rc;

	if (!pool_module_of(dss_engine())->set_up)
		return -DER_INPROGRESS; /* what is stored here is not started yet */
	rc = pool_replica_find(dss_engine(), uuid, &hint->sh_rank);
	hint->sh_flags = rc == 0 && hint->sh_rank != CRT_NO_RANK ? 1 : 0;
	if (rc == -DER_AGAIN)
		return -DER_NOTLEADER;
	return rc == -DER_NONEXIST ? rc : -DER_NOTREPLICA;
}

/** Not while another copy of it is under way. */
MAY_YIELD static int
run_once(struct pool_svc *svc, crt_rpc_t *rpc, pool_svc_op_t op)
{
	struct dtx_id          id = pool_op_id(rpc);
	struct rsvc_op_running run;
	int                    rc;

	if (id.hlc == 0)
		return op(svc, rpc);
	rc = rsvc_op_enter(&svc->ps_running, &id, &run);
	if (rc != 0)
		return rc;
	rc = op(svc, rpc);
	rsvc_op_leave(&run);
	return rc;
}

/** Checks a leading service, to which the caller holds a leader reference. */
static void
pool_svc_check_invariants(const struct pool_svc *svc)
{
	D_ASSERT(svc->ps_rsvc.rs_leader_ref > 0);
	D_ASSERT(svc->ps_rsvc.rs_state != RSVC_UP || svc->ps_map != NULL);
	D_ASSERT(svc->ps_lock.holders >= -1);
}

MAY_YIELD void
ds_pool_svc_handle(crt_rpc_t *rpc, pool_svc_op_t op)
{
	struct pool_in_head  *in = rpc->cr_input;
	struct pool_out_head *out = rpc->cr_output;
	struct rsvc_hint      hint = {0};
	struct rsvc          *rsvc;

	D_ASSERT_SYS_XS();
	out->rc = rsvc_lookup_leader(dss_engine(), RSVC_CLASS_POOL, in->pool.b, &rsvc, &hint);
	if (out->rc == -DER_NOTREPLICA)
		out->rc = no_replica(in->pool.b, &hint);
	if (out->rc == -DER_STALE) { /* the replica here is fenced: the service is elsewhere, or is about to be here */
		(void)no_replica(in->pool.b, &hint);
		out->rc = -DER_NOTLEADER;
	}
	if (out->rc == 0) {
		D_CHECK_INVARIANTS(pool_svc_check_invariants(CONTAINER_OF(rsvc, struct pool_svc, ps_rsvc)));
		out->begun = true;
		out->time = hlc_get(dss_hlc(dss_engine()));
		out->rc = run_once(CONTAINER_OF(rsvc, struct pool_svc, ps_rsvc), rpc, op);
		if (out->rc == -DER_CANCELED &&
		    rsvc->rs_stopping) /* The caller has cancelled nothing, and must ask the next leader. */
			out->rc = -DER_NOTLEADER;
		rsvc_put_leader(rsvc);
	} else if (hint.sh_flags & 1) {
		out->hint_valid = true;
		out->hint_rank = hint.sh_rank;
		out->hint_term = hint.sh_term;
	}
	crt_reply_send(rpc);
}
