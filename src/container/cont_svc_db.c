/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Records of containers and handles in the pool's rdb (cont_df.h). */
#define D_LOGFAC LOG_FAC_CONTAINER
#include <daos_errno.h>
#include "base/log.h"
#include "container/cont_internal.h"
#include "container/cont_notice.h"
#include "container/cont_session.h"

/* ---- any record ---- */

MAY_YIELD static int
df_get(struct rdb_tx *tx, const char *kvs, const void *key, size_t key_bytes, void *df, size_t df_bytes)
{
	struct rdb_path path = pool_path(kvs);
	d_iov_t         k, value = {0};
	int             rc;

	d_iov_set(&k, (void *)key, key_bytes);
	rc = rdb_tx_lookup(tx, &path, &k, &value);
	if (rc != 0)
		return rc;
	if (value.iov_len != df_bytes)
		return -DER_DF_INVAL;
	memcpy(df, value.iov_buf, df_bytes);
	return 0;
}

static int
df_put(struct rdb_tx *tx, const char *kvs, const void *key, size_t key_bytes, const void *df, size_t df_bytes)
{
	struct rdb_path path = pool_path(kvs);
	d_iov_t         k, value;

	d_iov_set(&k, (void *)key, key_bytes);
	d_iov_set(&value, (void *)df, df_bytes);
	return rdb_tx_update(tx, &path, &k, &value);
}

static int
df_del(struct rdb_tx *tx, const char *kvs, const void *key, size_t key_bytes)
{
	struct rdb_path path = pool_path(kvs);
	d_iov_t         k;

	d_iov_set(&k, (void *)key, key_bytes);
	return rdb_tx_delete(tx, &path, &k);
}

/* ---- containers ---- */

MAY_YIELD int
cont_find(struct rdb_tx *tx, const char *label, const uuid_t uuid, uuid_t ret_uuid)
{
	struct cont_df df;
	uuid_t         found;
	int            rc;

	if (label == NULL || label[0] == '\0') {
		uuid_copy(found, uuid);
		rc = cont_get(tx, found, &df);
	} else if (!daos_label_is_valid(label)) {
		rc = -DER_INVAL;
	} else if (!cont_is_label(label)) {
		rc = -DER_NONEXIST;
	} else {
		rc = df_get(tx, CONT_KVS_LABELS, label, strlen(label), found, sizeof(found));
	}
	if (rc == 0)
		uuid_copy(ret_uuid, found);
	return rc;
}

MAY_YIELD int
cont_get(struct rdb_tx *tx, const uuid_t uuid, struct cont_df *ret_df)
{
	return df_get(tx, CONT_KVS_CONTS, uuid, sizeof(uuid_t), ret_df, sizeof(*ret_df));
}

int
cont_put(struct rdb_tx *tx, const uuid_t uuid, const struct cont_df *df)
{
	return df_put(tx, CONT_KVS_CONTS, uuid, sizeof(uuid_t), df, sizeof(*df));
}

int
cont_label_put(struct rdb_tx *tx, const char *label, const uuid_t uuid)
{
	if (strcmp(label, ".") == 0 || strcmp(label, "..") == 0)
		return -DER_INVAL; /* a directory of containers could not show it */
	return df_put(tx, CONT_KVS_LABELS, label, strlen(label), uuid, sizeof(uuid_t));
}

int
cont_label_del(struct rdb_tx *tx, const char *label)
{
	return df_del(tx, CONT_KVS_LABELS, label, strlen(label));
}

int
cont_remove(struct rdb_tx *tx, const uuid_t uuid)
{
	struct rdb_path parent = pool_path(CONT_KVS_CONT);
	d_iov_t         key;
	int             rc = df_del(tx, CONT_KVS_CONTS, uuid, sizeof(uuid_t));

	d_iov_set(&key, (void *)uuid, sizeof(uuid_t));
	if (rc == 0)
		rc = rdb_tx_destroy_kvs(tx, &parent, &key);
	return rc;
}

/* ---- handles ---- */

MAY_YIELD int
cont_hdl_get(struct rdb_tx *tx, const uuid_t hdl, struct cont_hdl_df *ret_df)
{
	int rc = df_get(tx, CONT_KVS_HDLS, hdl, sizeof(uuid_t), ret_df, sizeof(*ret_df));

	return rc == -DER_NONEXIST ? -DER_NO_HDL : rc;
}

int
cont_hdl_put(struct rdb_tx *tx, const uuid_t hdl, const struct cont_hdl_df *df)
{
	D_ASSERT(!uuid_is_null(df->cont) && !uuid_is_null(hdl));
	return df_put(tx, CONT_KVS_HDLS, hdl, sizeof(uuid_t), df, sizeof(*df));
}

int
cont_hdl_del(struct rdb_tx *tx, const uuid_t hdl)
{
	return df_del(tx, CONT_KVS_HDLS, hdl, sizeof(uuid_t));
}

MAY_YIELD int
cont_hdl_of(struct rdb_tx *tx, const uuid_t cont, const uuid_t hdl, struct cont_hdl_df *ret_df)
{
	int rc = cont_hdl_get(tx, hdl, ret_df);

	return rc == 0 && uuid_compare(ret_df->cont, cont) != 0 ? -DER_NO_HDL : rc;
}

MAY_YIELD int
cont_hdl_check(struct rdb_tx *tx, const uuid_t cont, const uuid_t hdl, uint64_t capa, struct cont_hdl_df *ret_df)
{
	int rc = cont_hdl_of(tx, cont, hdl, ret_df);

	if (rc != 0)
		return rc;
	return (ret_df->capas & ~CONT_HDL_REVISED) != 0 && (ret_df->capas & capa) == capa ? 0 : -DER_NO_PERM;
}

struct match {
	const unsigned char *cont;
	const uuid_t        *pool_hdls;
	uint32_t             nr;
	struct cont_hdls    *hdls;
};

static int
hdls_add(struct cont_hdls *hdls, const void *uuid)
{
	if (hdls->nr == hdls->room) {
		uint32_t room = MAX_OF(hdls->room * 2, 16u);
		uuid_t  *v = realloc(hdls->v, room * sizeof(*v));

		if (v == NULL)
			return -DER_NOMEM;
		hdls->v = v;
		hdls->room = room;
	}
	D_ASSERT(hdls->nr < hdls->room);
	memcpy(hdls->v[hdls->nr++], uuid, sizeof(uuid_t));
	return 0;
}

static int
match_cb(const d_iov_t *key, const d_iov_t *value, void *arg)
{
	struct match      *match = arg;
	struct cont_hdl_df df;
	bool               fits = match->pool_hdls == NULL;

	if (key->iov_len != sizeof(uuid_t) || value->iov_len != sizeof(df))
		return -DER_DF_INVAL;
	memcpy(&df, value->iov_buf, sizeof(df));
	for (uint32_t i = 0; i < match->nr && !fits; i++)
		fits = uuid_compare(df.pool_hdl, match->pool_hdls[i]) == 0;
	if (match->cont != NULL && uuid_compare(df.cont, match->cont) != 0)
		fits = false;
	if (!fits)
		return 0;
	match->hdls->exclusive |= (df.flags & DAOS_COO_EX) != 0;
	return hdls_add(match->hdls, key->iov_buf);
}

MAY_YIELD int
cont_hdls_find(struct rdb_tx *tx, const unsigned char *cont, const uuid_t *pool_hdls, uint32_t pool_hdl_nr,
	       struct cont_hdls *ret_hdls)
{
	struct rdb_path  path = pool_path(CONT_KVS_HDLS);
	struct cont_hdls hdls = {0};
	struct match     match = {.cont = cont, .pool_hdls = pool_hdls, .nr = pool_hdl_nr, .hdls = &hdls};
	int              rc = rdb_tx_iterate(tx, &path, match_cb, &match);

	if (rc != 0) {
		free(hdls.v);
		return rc;
	}
	*ret_hdls = hdls;
	return 0;
}

static int
unrevised_cb(const d_iov_t *key, const d_iov_t *value, void *hdls)
{
	struct cont_hdl_df df;

	if (key->iov_len != sizeof(uuid_t) || value->iov_len != sizeof(df))
		return -DER_DF_INVAL;
	memcpy(&df, value->iov_buf, sizeof(df));
	return df.capas & CONT_HDL_REVISED ? 0 : hdls_add(hdls, key->iov_buf);
}

MAY_YIELD int
cont_hdls_find_unrevised(struct rdb_tx *tx, struct cont_hdls *ret_hdls)
{
	struct rdb_path path = pool_path(CONT_KVS_HDLS);

	*ret_hdls = (struct cont_hdls){0};
	return rdb_tx_iterate(tx, &path, unrevised_cb, ret_hdls);
}

static int
uuid_cb(const d_iov_t *key, const d_iov_t *value, void *arg)
{
	return key->iov_len == sizeof(uuid_t) ? hdls_add(arg, key->iov_buf) : -DER_DF_INVAL;
}

MAY_YIELD int
cont_uuids_get(struct rdb_tx *tx, struct cont_hdls *ret_conts)
{
	struct rdb_path path = pool_path(CONT_KVS_CONTS);

	*ret_conts = (struct cont_hdls){0};
	return rdb_tx_iterate(tx, &path, uuid_cb, ret_conts);
}

MAY_YIELD int
cont_redun_facs(struct rdb_tx *tx, struct pool_cont_facs *ret_facs)
{
	struct rdb_path  path = pool_path(CONT_KVS_CONTS);
	struct cont_hdls conts = {0};
	int              rc = rdb_tx_iterate(tx, &path, uuid_cb, &conts);

	*ret_facs = POOL_CONT_FACS_NONE;
	for (uint32_t i = 0, rd_fac = 0, weakest = 0; i < conts.nr && rc == 0; i++) {
		rc = cont_redundancy_get(tx, conts.v[i], &rd_fac, &weakest);
		ret_facs->lowest = MIN_OF(ret_facs->lowest, rd_fac);
		ret_facs->highest = MAX_OF(ret_facs->highest, rd_fac);
		ret_facs->weakest = MIN_OF(ret_facs->weakest, weakest);
	}
	free(conts.v);
	return rc;
}

/** More object ids than a lost leader can have handed out without its other replicas hearing of it. */
#define SKIPPED_OID_NR (1ull << 40)

MAY_YIELD int
cont_skip_oids(struct rdb_tx *tx)
{
	struct cont_hdls conts;
	int              rc = cont_uuids_get(tx, &conts);

	for (uint32_t i = 0; i < conts.nr && rc == 0; i++) {
		struct cont_df df;

		rc = cont_get(tx, conts.v[i], &df);
		if (rc != 0 || df.oid_next > UINT64_MAX - SKIPPED_OID_NR)
			continue;
		df.oid_next += SKIPPED_OID_NR;
		rc = df_put(tx, CONT_KVS_CONTS, conts.v[i], sizeof(uuid_t), &df, sizeof(df));
	}
	free(conts.v);
	return rc;
}

void
cont_hdl_notice_raise(struct cont_hdl_df *df)
{
	uint64_t number = df->flags >> CONT_NOTICE_SHIFT;

	df->flags ^= (number ^ (number % CONT_NOTICE_MAX + 1)) << CONT_NOTICE_SHIFT;
	df->capas |= CONT_HDL_REVISED;
}

MAY_YIELD int
cont_hdls_fence_all(struct rdb_tx *tx)
{
	struct cont_hdls hdls = {0};
	int              rc = cont_hdls_find(tx, NULL, NULL, 0, &hdls);

	for (uint32_t i = 0; i < hdls.nr && rc == 0; i++) {
		struct cont_hdl_df df;

		rc = cont_hdl_get(tx, hdls.v[i], &df);
		if (rc != 0 || !(df.flags & CONT_HDL_KNOWS_SESSIONS))
			continue;
		df.flags += CONT_SESSION_RECOVERY_STEP << CONT_HDL_FENCES_SHIFT;
		cont_hdl_notice_raise(&df); /* The lost leader may have exempted it. */
		rc = cont_hdl_put(tx, hdls.v[i], &df);
	}
	free(hdls.v);
	return rc;
}

/* ---- snapshots ---- */

struct snaps {
	crt_rpc_t *rpc;
	uint64_t  *v;
	uint32_t   nr, room;
};

static int
snap_cb(const d_iov_t *key, const d_iov_t *value, void *arg)
{
	struct snaps *snaps = arg;

	if (key->iov_len != sizeof(uint64_t))
		return -DER_DF_INVAL;
	if (snaps->nr == snaps->room) {
		uint32_t  room = MAX_OF(snaps->room * 2, 16u);
		uint64_t *v = crt_req_alloc(snaps->rpc, room * sizeof(*v));

		if (v == NULL)
			return -DER_NOMEM;
		if (snaps->nr > 0)
			memcpy(v, snaps->v, snaps->nr * sizeof(*v));
		snaps->v = v;
		snaps->room = room;
	}
	D_ASSERT(snaps->nr < snaps->room);
	memcpy(&snaps->v[snaps->nr++], key->iov_buf, sizeof(uint64_t));
	return 0;
}

static d_iov_t
timeline_key(void)
{
	d_iov_t key;

	d_iov_set(&key, CONT_KEY_TIMELINE, strlen(CONT_KEY_TIMELINE));
	return key;
}

/** The copy has space for cont_timeline_edit(). */
MAY_YIELD static int
timeline_get(struct rdb_tx *tx, const uuid_t cont, crt_rpc_t *rpc, struct crt_u64_array *ret_words)
{
	struct rdb_path path = pool_path_uuid(CONT_KVS_CONT, cont);
	d_iov_t         key = timeline_key(), value = {0};
	int             rc = rdb_tx_lookup(tx, &path, &key, &value);

	if (rc != 0 && rc != -DER_NONEXIST)
		return rc;
	ret_words->nr = value.iov_len / sizeof(uint64_t);
	ret_words->v = crt_req_alloc(rpc, MAX_OF(value.iov_len, sizeof(struct cont_timeline)) + sizeof(struct vos_rollback));
	if (ret_words->v == NULL)
		return -DER_NOMEM;
	memset(ret_words->v, 0, sizeof(struct cont_timeline));
	if (value.iov_len > 0)
		memcpy(ret_words->v, value.iov_buf, value.iov_len);
	return value.iov_len % sizeof(uint64_t) == 0 && cont_timeline_is_valid(ret_words->v, ret_words->nr) ? 0 : -DER_DF_INVAL;
}

struct cont_timeline *
cont_timeline_edit(struct cont_snaps *snaps)
{
	snaps->timeline.nr = MAX_OF(snaps->timeline.nr, CONT_TIMELINE_HEAD_NR);
	return (struct cont_timeline *)snaps->timeline.v;
}

int
cont_timeline_put(struct rdb_tx *tx, const uuid_t cont, const struct cont_snaps *snaps)
{
	struct rdb_path path = pool_path_uuid(CONT_KVS_CONT, cont);
	d_iov_t         key = timeline_key(), value;

	if (!cont_timeline_is_valid(snaps->timeline.v, snaps->timeline.nr)) /* The clock is years behind the stored epochs. */
		return -DER_HLC_SYNC;
	d_iov_set(&value, snaps->timeline.v, snaps->timeline.nr * sizeof(uint64_t));
	return rdb_tx_update(tx, &path, &key, &value);
}

MAY_YIELD int
cont_snaps_get(struct rdb_tx *tx, const uuid_t cont, crt_rpc_t *rpc, struct cont_snaps *ret_snaps)
{
	struct rdb_path path = pool_path_uuid_kvs(CONT_KVS_CONT, cont, CONT_SUB_SNAPS);
	struct snaps    snaps = {.rpc = rpc};
	int             rc = rdb_tx_iterate(tx, &path, snap_cb, &snaps);

	if (rc == 0)
		rc = timeline_get(tx, cont, rpc, &ret_snaps->timeline);
	if (rc != 0)
		return rc;
	/* After all clocks were set back, a new snapshot or rollback must still be later than the stored ones. */
	(void)!hlc_follow(dss_hlc(dss_engine()), MAX_OF(snaps.nr == 0 ? 0 : snaps.v[snaps.nr - 1],
							cont_timeline_floor(ret_snaps->timeline.v, ret_snaps->timeline.nr)));
	ret_snaps->version = hlc_get(dss_hlc(dss_engine()));
	ret_snaps->epochs = (struct crt_u64_array){.nr = snaps.nr, .v = snaps.v};
	return 0;
}

MAY_YIELD int
cont_snaps_read(struct pool_svc *svc, const uuid_t cont, crt_rpc_t *rpc, struct cont_snaps *ret_snaps)
{
	struct rdb_tx *tx;
	int            rc = pool_tx_begin(svc, false, &tx);

	return rc != 0 ? rc : pool_tx_end(svc, tx, false, cont_snaps_get(tx, cont, rpc, ret_snaps));
}
