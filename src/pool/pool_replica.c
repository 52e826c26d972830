/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A replica of a pool's service, as its own engine sees it: made when the service wants it, destroyed when the service
 * does without it.
 *
 * One that was removed while it was away hears of nobody any more, and nobody will tell it why. So whoever has a reason to
 * doubt (the service named others as its replicas; the engine was restarted) asks the service, and destroys the replica if
 * it is none. That is safe: the answer is of a leader that proved to be one, the list is committed, and if the replica was
 * added again after that, a leader has spoken to it since.
 */
#define D_LOGFAC LOG_FAC_POOL
#include <daos_errno.h>
#include "base/log.h"
#include "platform/platform.h"
#include "pool/pool_internal.h"
#include "rdb/rdb_fork.h"
#include "rdb/rdb_vacate.h"

#define TOLD_PAUSE_NS  (2 * NSEC_PER_SEC)
#define START_PAUSE_NS (30 * NSEC_PER_SEC) /**< a leader is elected sooner */
#define PAUSE_NS_MAX   (60 * NSEC_PER_SEC)
#define ASK_TIMEOUT_S  10

/** A restart and the service's word each have their own doubt, so the long pause after a restart does not delay the other. */
enum doubt_cause { DOUBT_RESTARTED, DOUBT_TOLD };

struct doubt {
	struct ds_pool *pool; /**< with a reference */
	enum doubt_cause cause;
	uint64_t        pause_ns;
};

/* ---- making ---- */

/** The lock keeps the engine's disks from being replaced meanwhile. Errors: NVME_IO no other disk can take the replica */
MAY_YIELD static int
move_locked(struct engine *eng, const uuid_t uuid, uint64_t bytes)
{
	struct vos_store    *own = &dss_self()->dx_store, chosen;
	struct vos_pool_size space = {0};
	int                  rc;

	rdb_space(bytes, &space.wal_bytes, &space.meta_bytes);
	if (!dss_replica_can_move(eng, uuid, &space, &chosen))
		return -DER_NVME_IO;
	rc = rdb_vacate(eng, uuid);
	if (rc != 0)
		return rc == -DER_BUSY ? -DER_AGAIN : rc;
	D_NOTE("pool " DF_UUID ": the replica of its service moves to %s", DP_UUID(uuid), bio_dev_name(chosen.meta));
	own->wal = chosen.wal;
	own->meta = chosen.meta;
	rc = rsvc_create(eng, RSVC_CLASS_POOL, uuid, NULL, bytes, NULL);
	engine_store_of(eng, BIO_TGT_SYS, own);
	return rc == -DER_ALREADY ? -DER_AGAIN : rc;
}

MAY_YIELD static int
make_off_faulty_disk(struct engine *eng, const uuid_t uuid, uint64_t bytes)
{
	struct pool_module *pm = pool_module_of(eng);
	struct ds_pool     *pool;
	int                 rc;

	ult_mutex_lock(&pm->start_stop);
	pool = pm->heal_stopping ? NULL : ds_pool_lookup(eng, uuid);
	rc = pool == NULL ? -DER_NVME_IO : dss_tgt_is_faulty(eng, uuid, BIO_TGT_SYS) ? move_locked(eng, uuid, bytes) : -DER_AGAIN;
	if (pool != NULL)
		ds_pool_put(pool);
	ult_mutex_unlock(&pm->start_stop);
	return rc;
}

MAY_YIELD int
pool_replica_make(struct engine *eng, const uuid_t uuid, uint64_t bytes, d_rank_t leader)
{
	struct rdb     *db = rsvc_rdb(eng, RSVC_CLASS_POOL, uuid);
	struct ds_pool *pool;
	uint64_t        heard_ns;
	int             rc;

	if (!pool_module_of(eng)->set_up)
		return -DER_AGAIN;
	if (db == NULL && dss_tgt_is_faulty(eng, uuid, BIO_TGT_SYS))
		return make_off_faulty_disk(eng, uuid, bytes);
	if (db != NULL && rdb_status(db).fenced) {
		if (rdb_keep_lost_changes(db, leader) != 0 || !rdb_status(db).fenced)
			return -DER_AGAIN;
		D_NOTE("pool " DF_UUID ": the fenced replica of its service gives way to a new one", DP_UUID(uuid));
		if (rsvc_stop(eng, RSVC_CLASS_POOL, uuid, true) != 0)
			return -DER_AGAIN;
	}
	pool = ds_pool_lookup(eng, uuid);
	if (pool == NULL)
		return -DER_NONEXIST;
	rc = rsvc_create(eng, RSVC_CLASS_POOL, uuid, NULL, bytes, NULL);
	ds_pool_put(pool);
	if (rc != -DER_ALREADY)
		return rc;
	/* It has old data, or this is asked again: both are fine. Or it is just being destroyed. */
	return rsvc_heard(eng, RSVC_CLASS_POOL, uuid, &heard_ns) == 0 ? 0 : -DER_AGAIN;
}

/* ---- who has one ---- */

/** Does the system database know a mirror of the pool's service? A mirror that takes over becomes a replica in the same step. */
MAY_YIELD static bool
has_mirror(struct engine *eng, const uuid_t uuid)
{
	struct mgmt_svc_grant grant;

	return ds_mgmt_pool_svc_grant(eng, uuid, &grant) == 0 && grant.mirror != MGMT_NO_MIRROR;
}

MAY_YIELD int
pool_replica_find(struct engine *eng, const uuid_t uuid, d_rank_t *ret_rank)
{
	struct ds_pool *pool = ds_pool_lookup(eng, uuid);
	bool            mirrored = pool == NULL && has_mirror(eng, uuid);
	d_rank_list_t  *ranks;
	int             rc = pool == NULL ? ds_mgmt_pool_svc(eng, uuid, &ranks) : ds_pool_svc_ranks(pool, &ranks);

	if (rc == 0) {
		d_rank_list_del(ranks, crt_rank_self(dss_crt(eng)));
		/* Any: the first one may be dead, and whoever asks comes again. */
		*ret_rank = ranks->rl_nr == 0 ? CRT_NO_RANK : ranks->rl_ranks[plat_random() % ranks->rl_nr];
		rc = pool == NULL && ranks->rl_nr == 0 && dss_absent_dev_nr(eng) == 0 ? -DER_NONEXIST : 0;
		if (pool != NULL && pool->sp_map != NULL && ds_mgmt_has_arbiter(eng))
			mirrored = pool_map_nodes_with(pool->sp_map, PO_ST_SERVES) == 2;
		if (ranks->rl_nr == 0 && mirrored)
			rc = -DER_AGAIN;
		d_rank_list_free(ranks);
	}
	if (pool != NULL)
		ds_pool_put(pool);
	return rc;
}

/* ---- doubts ---- */

/** Does @leader count this engine's replica among its copies? */
MAY_YIELD static int
ask_if_copy(struct ds_pool *pool, d_rank_t leader, bool *ret_counts)
{
	const struct pool_svc_state_out *out;
	crt_rpc_t                       *rpc;
	int                              rc = pool_svc_state_ask(pool->sp_uuid, leader, &rpc);

	if (rc != 0)
		return rc == -DER_UNREG ? 0 : rc; /* a leader of an earlier release keeps no copies */
	out = rpc->cr_output;
	rc = out->rc == 0 && out->leads ? 0 : -DER_NOTLEADER;
	for (uint32_t i = 0; i < out->copies.nr; i++)
		*ret_counts |= out->copies.v[i] == crt_rank_self(dss_crt(pool->sp_engine));
	crt_req_decref(rpc);
	return rc;
}

/** Is this engine's replica one of the service's? If not, it may be destroyed now. */
MAY_YIELD static int
ask(struct ds_pool *pool, bool *ret_counts)
{
	struct pool_query_in   in = {.map_version = pool->sp_map_version};
	struct pool_query_out *out;
	struct rdb            *db;
	d_rank_list_t         *ranks;
	crt_rpc_t             *rpc;
	int                    rc = ds_pool_svc_ranks(pool, &ranks);

	if (rc != 0)
		return rc;
	uuid_copy(in.pool.b, pool->sp_uuid);
	rc = ds_pool_svc_call(ranks, POOL_OPC(POOL_QUERY), &in, sizeof(in), ASK_TIMEOUT_S, &rpc);
	d_rank_list_free(ranks);
	if (rc != 0)
		return rc;
	out = rpc->cr_output;
	*ret_counts = out->svc_ranks == NULL || d_rank_list_find(out->svc_ranks, crt_rank_self(dss_crt(pool->sp_engine))) >= 0;
	if (!*ret_counts)
		rc = ask_if_copy(pool, out->leader, ret_counts);
	db = rsvc_rdb(pool->sp_engine, RSVC_CLASS_POOL, pool->sp_uuid);
	if (rc == 0 && !*ret_counts && db != NULL)
		rc = rdb_keep_lost_changes(db, out->leader);
	crt_req_decref(rpc);
	return rc;
}

static bool
keeps_watching(const struct doubt *doubt)
{
	return doubt->cause == DOUBT_TOLD && CONTAINER_OF(doubt->pool, struct pool_entry, pub)->replica_unnamed;
}

/** False: there is no doubt any more. */
MAY_YIELD static bool
look(struct doubt *doubt)
{
	struct ds_pool     *pool = doubt->pool;
	struct pool_module *pm = pool_module_of(pool->sp_engine);
	uint64_t            before_ns, now_ns;
	bool                counts = true;
	int                 stopped;

	if (rsvc_heard(pool->sp_engine, RSVC_CLASS_POOL, pool->sp_uuid, &before_ns) != 0)
		return false;
	(void)!ult_eventual_timedwait(&pm->heal_stop, doubt->pause_ns, &stopped);
	doubt->pause_ns = MIN_OF(2 * doubt->pause_ns, PAUSE_NS_MAX);
	if (pm->heal_stopping || rsvc_heard(pool->sp_engine, RSVC_CLASS_POOL, pool->sp_uuid, &now_ns) != 0)
		return false;
	if (now_ns != before_ns)
		return now_ns != UINT64_MAX && keeps_watching(doubt);
	if (ask(pool, &counts) != 0)
		return true;
	if (rsvc_heard(pool->sp_engine, RSVC_CLASS_POOL, pool->sp_uuid, &now_ns) != 0)
		return false;
	if (counts) /* the leader never names its copies, so a copy keeps watching for its removal */
		return keeps_watching(doubt);
	if (now_ns != before_ns)
		return true;
	D_NOTE("pool " DF_UUID ": the service does without the replica here, which is destroyed", DP_UUID(pool->sp_uuid));
	return rsvc_stop(pool->sp_engine, RSVC_CLASS_POOL, pool->sp_uuid, true) != 0;
}

MAY_YIELD static void
doubt_ult(void *arg)
{
	struct doubt       *doubt = arg;
	struct pool_module *pm = pool_module_of(doubt->pool->sp_engine);

	D_ASSERT(pm->heal_nr > 0);
	while (look(doubt))
		;
	if (doubt->cause == DOUBT_TOLD)
		CONTAINER_OF(doubt->pool, struct pool_entry, pub)->replica_doubted = false;
	ds_pool_put(doubt->pool);
	free(doubt);
	pool_heal_left(pm);
}

static void
doubt_begin(struct ds_pool *pool, enum doubt_cause cause)
{
	struct pool_module *pm = pool_module_of(pool->sp_engine);
	struct pool_entry  *entry = CONTAINER_OF(pool, struct pool_entry, pub);
	struct doubt       *doubt;
	uint64_t            heard_ns;

	D_ASSERT_SYS_XS();
	if ((cause == DOUBT_TOLD && entry->replica_doubted) || pm->heal_stopping ||
	    rsvc_heard(pool->sp_engine, RSVC_CLASS_POOL, pool->sp_uuid, &heard_ns) != 0)
		return;
	doubt = malloc(sizeof(*doubt));
	if (doubt == NULL)
		return; /* until the service tells its replicas again */
	*doubt = (struct doubt){.pool = pool, .cause = cause, .pause_ns = cause == DOUBT_TOLD ? TOLD_PAUSE_NS : START_PAUSE_NS};
	pool->sp_ref++;
	pm->heal_nr++;
	if (dss_ult_create(pool->sp_engine, DSS_TAG_SYS, ULT_POOL_GENERIC, doubt_ult, doubt, NULL) == 0) {
		entry->replica_doubted |= cause == DOUBT_TOLD;
		return;
	}
	ds_pool_put(pool);
	free(doubt);
	pool_heal_left(pm);
}

void
pool_replica_told(struct ds_pool *pool, const d_rank_list_t *ranks)
{
	struct pool_entry *entry = CONTAINER_OF(pool, struct pool_entry, pub);

	if (ranks == NULL || ranks->rl_nr == 0)
		return;
	entry->replica_unnamed = d_rank_list_find(ranks, crt_rank_self(dss_crt(pool->sp_engine))) < 0;
	if (entry->replica_unnamed)
		doubt_begin(pool, DOUBT_TOLD);
}

void
pool_replicas_started(struct engine *eng)
{
	struct pool_module *pm = pool_module_of(eng);
	struct pool_entry  *entry;

	D_ASSERT_SYS_XS();
	rdb_allow_moves(eng, POOL_SVC_BYTES);
	d_list_for_each(entry, &pm->pools, link) /* the system xstream alone changes the list, and nothing here yields */
		doubt_begin(&entry->pub, DOUBT_RESTARTED);
}
