/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Snapshots: epochs that aggregation keeps. A new one is the present time, later than what any
 * target has aggregated (cont_agg.c).
 *
 * A snapshot is stored only after all engines have accepted it. Until then it is pending: it is in the leader's memory, and in each
 * list that an engine gets. So after any failure, no snapshot is listed whose data an engine may reclaim.
 * The database names its container meanwhile, so that the next leader can tell the engines to drop it.
 *
 * A client whose answer was lost asks again, perhaps another leader. The record of its request (pool/README.md) says which epoch
 * it got. A copy of the request may also come after the client has that answer, so no copy ever removes the snapshot.
 * The leader of an earlier release stores a snapshot before it tells the engines. They are told again of such a one.
 * No two snapshots of a container have the same name.
 * With each snapshot the number of the call that took it is kept, too, for pools that keep no records.
 */
#define D_LOGFAC LOG_FAC_CONTAINER
#include <daos_errno.h>
#include "base/log.h"
#include "base/prop_table.h"
#include "container/cont_internal.h"
#include "container/cont_svc_copy.h"

static struct rdb_path
snaps_path(const uuid_t cont)
{
	return pool_path_uuid_kvs(CONT_KVS_CONT, cont, CONT_SUB_SNAPS);
}

int
cont_snap_put(struct rdb_tx *tx, const uuid_t cont, uint64_t epoch, uint64_t call, const char *name)
{
	struct rdb_path path = snaps_path(cont);
	struct cont_snap_df df = {.call = call};
	size_t          len = name == NULL ? 0 : strlen(name);
	d_iov_t         key, value;

	D_ASSERT(len < sizeof(df.name) && epoch != 0);
	memcpy(df.name, name == NULL ? "" : name, len);
	d_iov_set(&key, &epoch, sizeof(epoch));
	d_iov_set(&value, &df, offsetof(struct cont_snap_df, name) + len);
	return rdb_tx_update(tx, &path, &key, &value);
}

/** @ret_df  its name ends with NUL */
static int
snap_decode(const d_iov_t *key, const d_iov_t *value, struct cont_snap_df *ret_df)
{
	if (key->iov_len != sizeof(uint64_t) || value->iov_len < offsetof(struct cont_snap_df, name) ||
	    value->iov_len >= sizeof(*ret_df))
		return -DER_DF_INVAL;
	memset(ret_df, 0, sizeof(*ret_df));
	memcpy(ret_df, value->iov_buf, value->iov_len);
	return 0;
}

MAY_YIELD int
cont_snap_get(struct rdb_tx *tx, const uuid_t cont, uint64_t epoch, struct cont_snap_df *ret_df)
{
	struct rdb_path path = snaps_path(cont);
	d_iov_t         key, value = {0};
	int             rc;

	d_iov_set(&key, &epoch, sizeof(epoch));
	rc = rdb_tx_lookup(tx, &path, &key, &value);
	return rc != 0 ? rc : snap_decode(&key, &value, ret_df);
}

struct snap_search {
	uint64_t    call, epoch; /**< epoch 0: none found */
	const char *name;        /**< NULL: none */
	bool        name_taken;  /**< by another */
};

static int
snap_search_cb(const d_iov_t *key, const d_iov_t *value, void *arg)
{
	struct snap_search *search = arg;
	struct cont_snap_df df;
	int                 rc = snap_decode(key, value, &df);

	if (rc != 0)
		return rc;
	if (df.call == search->call)
		memcpy(&search->epoch, key->iov_buf, sizeof(search->epoch));
	else if (search->name != NULL && strcmp(search->name, df.name) == 0)
		search->name_taken = true;
	return 0;
}

/** The snapshot that call took before; 0: none. EXIST: another has the name. */
MAY_YIELD static int
snap_find(struct rdb_tx *tx, const uuid_t cont, uint64_t call, const char *name, uint64_t *ret_epoch)
{
	struct rdb_path    path = snaps_path(cont);
	struct snap_search search = {.call = call, .name = name};
	int                rc = rdb_tx_iterate(tx, &path, snap_search_cb, &search);

	*ret_epoch = search.epoch;
	return rc == 0 && search.epoch == 0 && search.name_taken ? -DER_EXIST : rc;
}

MAY_YIELD int
cont_snap_check_name(struct rdb_tx *tx, const uuid_t cont, const char *name)
{
	struct rdb_path    path = snaps_path(cont);
	struct snap_search search = {.name = name};
	int                rc = rdb_tx_iterate(tx, &path, snap_search_cb, &search);

	return rc == 0 && search.name_taken ? -DER_EXIST : rc;
}

int
cont_snap_del(struct rdb_tx *tx, const uuid_t cont, uint64_t epoch)
{
	struct rdb_path path = snaps_path(cont);
	d_iov_t         key;

	d_iov_set(&key, &epoch, sizeof(epoch));
	return rdb_tx_delete(tx, &path, &key);
}

MAY_YIELD int
cont_snap_check_count(struct rdb_tx *tx, const uuid_t cont, uint32_t nr)
{
	static const uint32_t type = DAOS_PROP_CO_SNAPSHOT_MAX;
	struct rdb_path       path = pool_path_uuid_kvs(CONT_KVS_CONT, cont, CONT_SUB_PROPS);
	daos_prop_t          *prop;
	uint64_t              max;
	int                   rc = pool_props_get(tx, &path, true, &type, 1, &prop);

	if (rc != 0)
		return rc;
	max = prop->dpp_entries[0].dpe_val;
	daos_prop_free(prop);
	return cont_snap_fits(nr, max) ? 0 : -DER_NOSPACE;
}

/** May the handle change snapshots? @ret_snaps: those there are. */
MAY_YIELD static int
check_and_list(struct pool_op *op, struct cont_snaps *ret_snaps)
{
	const struct cont_snap_op_in *in = op->rpc->cr_input;
	struct cont_hdl_df            df;
	int rc = cont_hdl_check(op->tx, in->cont.b, in->cont_hdl.b, SEC_CONT_CAPA_WRITE_DATA, &df);

	return rc != 0 ? rc : cont_snaps_get(op->tx, in->cont.b, op->rpc, ret_snaps);
}

/** Finds the snapshot that an earlier copy of the request has stored. Without one, the epoch is 0, and a new one is allowed. */
MAY_YIELD static int
find_stored(struct pool_op *op, uint64_t *ret_epoch, struct cont_snaps *ret_snaps)
{
	const struct cont_snap_op_in *in = op->rpc->cr_input;
	int                           rc;

	if (op->found && op->rec.rc != 0)
		return op->rec.rc;
	rc = check_and_list(op, ret_snaps);
	if (rc == 0 && op->found)
		return pool_op_replied(op, ret_epoch, sizeof(*ret_epoch)) ? 0 : -DER_DF_INVAL;
	if (rc == 0)
		rc = snap_find(op->tx, in->cont.b, in->lo, in->name, ret_epoch);
	if (rc != 0)
		return rc;
	if (*ret_epoch == 0)
		return cont_snap_check_count(op->tx, in->cont.b, ret_snaps->epochs.nr);
	pool_op_reply(op, ret_epoch, sizeof(*ret_epoch));
	return 0;
}

int
cont_snaps_add_pending(const struct cont_svc *cs, const uuid_t cont, crt_rpc_t *rpc, struct cont_snaps *snaps)
{
	uint32_t  nr = snaps->epochs.nr;
	uint64_t *v;

	if (cs->pending.epoch == 0 || uuid_compare(cs->pending.cont, cont) != 0)
		return 0;
	if (nr > 0 && snaps->epochs.v[nr - 1] >= cs->pending.epoch) /* It has just been stored. */
		return 0;
	v = crt_req_alloc(rpc, (nr + 1) * sizeof(*v));
	if (v == NULL)
		return -DER_NOMEM;
	if (nr > 0)
		memcpy(v, snaps->epochs.v, nr * sizeof(*v));
	v[nr] = cs->pending.epoch;
	snaps->epochs = (struct crt_u64_array){.nr = nr + 1, .v = v};
	return 0;
}

/** @cont NULL: no engine has a snapshot that is not stored. */
static int
pending_put(struct rdb_tx *tx, const unsigned char *cont)
{
	struct rdb_path root = {.nr = 0};
	d_iov_t         key, value;

	d_iov_set(&key, CONT_KEY_PENDING, strlen(CONT_KEY_PENDING));
	d_iov_set(&value, (void *)cont, sizeof(uuid_t));
	return cont == NULL ? rdb_tx_delete(tx, &root, &key) : rdb_tx_update(tx, &root, &key, &value);
}

/** Errors: NONEXIST */
MAY_YIELD static int
pending_read(struct pool_svc *svc, uuid_t ret_cont)
{
	struct rdb_path root = {.nr = 0};
	struct rdb_tx  *tx;
	d_iov_t         key, value;
	int             rc = pool_tx_begin(svc, false, &tx);

	d_iov_set(&key, CONT_KEY_PENDING, strlen(CONT_KEY_PENDING));
	d_iov_set(&value, ret_cont, sizeof(uuid_t));
	return rc != 0 ? rc : pool_tx_end(svc, tx, false, rdb_tx_lookup(tx, &root, &key, &value));
}

/** Makes the engines drop a snapshot that was pending, and has not been stored. The caller holds snap_lock. */
MAY_YIELD static int
pending_drop(struct pool_svc *svc)
{
	struct cont_snaps snaps;
	struct rdb_tx    *tx;
	crt_rpc_t        *memory;
	uuid_t            cont;
	int               rc = pending_read(svc, cont) ?: cont_memory_create(&memory);

	if (rc != 0)
		return rc == -DER_NONEXIST ? 0 : rc;
	rc = cont_snaps_read(svc, cont, memory, &snaps) ?: cont_tgts_snaps_again(svc, cont, snaps);
	crt_req_decref(memory);
	if (rc == 0 || rc == -DER_NONEXIST) /* The container may have been destroyed. */
		rc = pool_tx_begin(svc, true, &tx) ?: pool_tx_end(svc, tx, true, pending_put(tx, NULL));
	return rc;
}

/** It does not wait for the lock, whose holder may be waiting for an engine that the caller has to exclude. */
MAY_YIELD int
cont_snaps_sweep(struct pool_svc *svc)
{
	struct cont_svc *cs = svc->ps_cont;
	uuid_t           cont;
	int              rc = pending_read(svc, cont);

	if (rc != 0)
		return rc == -DER_NONEXIST ? 0 : rc;
	if (!ult_mutex_trylock(&cs->snap_lock))
		return -DER_BUSY;
	rc = pending_drop(svc);
	ult_mutex_unlock(&cs->snap_lock);
	return rc;
}

/** Ends the transaction of @op. Its commit shows that no later leader has read a list before @ret_snaps. */
MAY_YIELD static int
begin_pending(struct pool_op *op, uint64_t epoch, struct cont_snaps *ret_snaps)
{
	const struct cont_snap_op_in *in = op->rpc->cr_input;
	struct cont_svc              *cs = op->svc->ps_cont;
	int                           rc = cont_mtime_update(op->svc, op->tx, in->cont.b);

	uuid_copy(cs->pending.cont, in->cont.b);
	cs->pending.epoch = epoch;
	if (rc == 0)
		rc = pending_put(op->tx, in->cont.b);
	if (rc == 0)
		rc = cont_snaps_get(op->tx, in->cont.b, op->rpc, ret_snaps);
	if (rc == 0)
		rc = cont_snaps_add_pending(cs, in->cont.b, op->rpc, ret_snaps);
	return rc != 0 ? pool_op_end(op, rc) : pool_tx_end(op->svc, op->tx, true, 0);
}

static int
accepted_put(struct rdb_tx *tx, const uuid_t cont, uint64_t epoch)
{
	struct rdb_path path = pool_path_uuid(CONT_KVS_CONT, cont);
	d_iov_t         key, value;

	d_iov_set(&key, CONT_KEY_ACCEPTED, strlen(CONT_KEY_ACCEPTED));
	d_iov_set(&value, &epoch, sizeof(epoch));
	return rdb_tx_update(tx, &path, &key, &value);
}

/** Leaves *@ret_epoch as it is if only earlier releases have taken snapshots. */
MAY_YIELD static int
accepted_get(struct rdb_tx *tx, const uuid_t cont, uint64_t *ret_epoch)
{
	struct rdb_path path = pool_path_uuid(CONT_KVS_CONT, cont);
	d_iov_t         key, value;
	int             rc;

	d_iov_set(&key, CONT_KEY_ACCEPTED, strlen(CONT_KEY_ACCEPTED));
	d_iov_set(&value, ret_epoch, sizeof(*ret_epoch));
	rc = rdb_tx_lookup(tx, &path, &key, &value);
	return rc == -DER_NONEXIST ? 0 : rc;
}

/** Stores the pending snapshot, or records why the engines have not accepted it. */
MAY_YIELD static int
store_pending_tx(struct pool_op *op, void *told_rc)
{
	const struct cont_snap_op_in *in = op->rpc->cr_input;
	const struct cont_svc        *cs = op->svc->ps_cont;
	struct cont_hdl_df            df;
	int                           rc = *(const int *)told_rc;

	if (rc == 0)
		rc = cont_hdl_check(op->tx, in->cont.b, in->cont_hdl.b, SEC_CONT_CAPA_WRITE_DATA, &df);
	if (rc == 0)
		rc = cont_snap_put(op->tx, in->cont.b, cs->pending.epoch, in->lo, in->name);
	if (rc == 0)
		rc = accepted_put(op->tx, in->cont.b, cs->pending.epoch) ?: pending_put(op->tx, NULL);
	if (rc != 0)
		return rc;
	pool_op_reply(op, &cs->pending.epoch, sizeof(cs->pending.epoch));
	return cont_mtime_update(op->svc, op->tx, in->cont.b);
}

/** Ends the transaction of @op. */
MAY_YIELD static int
take_new(struct pool_op *op, uint64_t epoch)
{
	const struct cont_snap_op_in *in = op->rpc->cr_input;
	struct cont_svc              *cs = op->svc->ps_cont;
	struct cont_snaps             snaps;
	int                           rc = begin_pending(op, epoch, &snaps);

	if (rc == 0) {
		int told_rc = cont_tgts_snaps(op->svc, in->cont.b, snaps, false);

		rc = pool_op_run(op->svc, op->rpc, store_pending_tx, &told_rc);
	}
	cs->pending.epoch = 0;
	if (rc != 0 && pending_drop(op->svc) != 0)
		pool_svc_sweep_anew(op->svc);
	return rc;
}

MAY_YIELD static int
create_locked(struct pool_svc *svc, crt_rpc_t *rpc, uint64_t *epoch)
{
	struct cont_snap_op_in *in = rpc->cr_input;
	struct daos_pool_space  space;
	struct cont_snaps       snaps;
	struct pool_op          op;
	uint64_t                accepted = 0;
	int                     rc;

	rc = cont_tgts_recall(svc, in->cont.b) ?: pending_drop(svc); /* The database names only one container. */
	if (rc != 0)
		return rc;
	/* Any question to all engines does: their answers carry their clocks, which are above all that they have stored. */
	rc = pool_svc_space(svc, &space, NULL, NULL);
	if (rc == 0)
		rc = pool_op_begin(svc, rpc, &op);
	if (rc != 0)
		return rc;
	rc = find_stored(&op, epoch, &snaps);
	if (rc == 0 && *epoch == 0) {
		*epoch = snaps.version;
		return take_new(&op, *epoch);
	}
	rc = pool_op_end(&op, rc ?: accepted_get(op.tx, in->cont.b, &accepted));
	return rc != 0 || *epoch <= accepted ? rc : cont_tgts_snaps(svc, in->cont.b, snaps, false);
}

/** Under the lock, no other list of snapshots is sent, which would lack the pending one. */
MAY_YIELD int
cont_op_snap_create(struct pool_svc *svc, crt_rpc_t *rpc)
{
	struct cont_snap_op_out *out = rpc->cr_output;
	const struct cont_snap_op_in *in = rpc->cr_input;
	struct cont_svc         *cs = svc->ps_cont;
	uint64_t                *epoch = crt_req_alloc(rpc, sizeof(*epoch));
	int                      rc;

	if (epoch == NULL)
		return -DER_NOMEM;
	if (in->name != NULL && !cont_snap_name_is_valid(in->name))
		return -DER_INVAL;
	ult_mutex_lock(&cs->snap_lock);
	rc = create_locked(svc, rpc, epoch);
	ult_mutex_unlock(&cs->snap_lock);
	if (rc != 0)
		return rc;
	out->epochs.nr = 1;
	out->epochs.v = epoch;
	return 0;
}

MAY_YIELD static int
destroy_tx(struct pool_op *op, void *ret_snaps)
{
	const struct cont_snap_op_in *in = op->rpc->cr_input;
	struct cont_snaps             snaps;
	uint32_t                      nr = 0;
	int                           rc = check_and_list(op, &snaps);

	if (rc == 0)
		rc = cont_copy_check_unused(op->tx, in->cont.b, in->lo, in->hi);
	for (uint32_t i = 0; rc == 0 && i < snaps.epochs.nr; i++) {
		if (snaps.epochs.v[i] < in->lo || snaps.epochs.v[i] > in->hi)
			continue;
		rc = cont_snap_del(op->tx, in->cont.b, snaps.epochs.v[i]);
		nr++;
	}
	if (rc == 0 && nr == 0)
		return -DER_NONEXIST;
	if (rc == 0)
		rc = cont_mtime_update(op->svc, op->tx, in->cont.b);
	return rc != 0 ? rc : cont_snaps_get(op->tx, in->cont.b, op->rpc, ret_snaps);
}

MAY_YIELD static int
destroy_locked(struct pool_svc *svc, crt_rpc_t *rpc)
{
	struct cont_snap_op_in *in = rpc->cr_input;
	struct cont_snaps       snaps;
	struct pool_op          op;
	int                     rc = pool_op_begin(svc, rpc, &op);

	if (rc != 0)
		return rc;
	rc = pool_op_end(&op, op.found ? op.rec.rc : destroy_tx(&op, &snaps));
	if (rc == 0 && !op.found) /* an engine that misses it keeps more than it needs */
		(void)!cont_tgts_snaps(svc, in->cont.b, snaps, true);
	return rc;
}

MAY_YIELD int
cont_op_snap_destroy(struct pool_svc *svc, crt_rpc_t *rpc)
{
	struct cont_snap_op_in *in = rpc->cr_input;
	struct cont_svc        *cs = svc->ps_cont;
	int                     rc;

	if (in->lo > in->hi)
		return -DER_INVAL;
	ult_mutex_lock(&cs->snap_lock);
	rc = destroy_locked(svc, rpc);
	ult_mutex_unlock(&cs->snap_lock);
	return rc;
}

/** Names one after the other, in memory of the request. */
struct snap_names {
	crt_rpc_t *rpc;
	char      *buf;
	size_t     len, room;
};

static int
name_cb(const d_iov_t *key, const d_iov_t *value, void *arg)
{
	struct snap_names *names = arg;
	struct cont_snap_df df;
	size_t             bytes;
	int                 rc = snap_decode(key, value, &df);

	if (rc != 0)
		return rc;
	bytes = strlen(df.name) + 1;
	if (names->len + bytes > names->room) {
		size_t room = MAX_OF(names->room * 2, 4 * sizeof(df.name));
		char  *buf = crt_req_alloc(names->rpc, room);

		if (buf == NULL)
			return -DER_NOMEM;
		if (names->len > 0)
			memcpy(buf, names->buf, names->len);
		names->buf = buf;
		names->room = room;
	}
	D_ASSERT(names->len + bytes <= names->room);
	memcpy(names->buf + names->len, df.name, bytes);
	names->len += bytes;
	return 0;
}

MAY_YIELD static int
list_tx(struct rdb_tx *tx, crt_rpc_t *rpc)
{
	struct cont_snap_op_in  *in = rpc->cr_input;
	struct cont_snap_op_out *out = rpc->cr_output;
	struct rdb_path          path = snaps_path(in->cont.b);
	struct snap_names        names = {.rpc = rpc};
	struct cont_hdl_df       df;
	struct cont_snaps        snaps;
	int                      rc = cont_hdl_check(tx, in->cont.b, in->cont_hdl.b, 0, &df);

	if (rc == 0)
		rc = cont_snaps_get(tx, in->cont.b, rpc, &snaps);
	if (rc == 0)
		rc = rdb_tx_iterate(tx, &path, name_cb, &names);
	if (rc == 0) {
		out->epochs = snaps.epochs;
		out->is_moment = cont_history_offers(cont_history_of(&snaps), in->lo);
		d_iov_set(&out->names, names.buf, names.len);
	}
	return rc;
}

MAY_YIELD int
cont_op_snap_list(struct pool_svc *svc, crt_rpc_t *rpc)
{
	struct rdb_tx *tx;
	int            rc = pool_tx_begin(svc, false, &tx);

	return rc != 0 ? rc : pool_tx_end(svc, tx, false, list_tx(tx, rpc));
}
