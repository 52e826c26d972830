/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** A database like rdb/rdb.h: a transaction has a copy of all rows, and a commit makes it everybody's. */
#include "svc_world.h"

#include <stdlib.h>
#include <string.h>
#include "platform/platform.h"

#define PATH_MAX_BYTES 128u
#define WRITE_NS       (50 * NSEC_PER_USEC)

struct path {
	unsigned char bytes[PATH_MAX_BYTES];
	size_t        len;
};
struct row {
	struct path       path; /**< of the store it is in */
	d_iov_t           key, value;
	bool              store;
	enum rdb_kvs_kind kind;
};
struct rows {
	struct row *v;
	uint32_t    nr, room;
};
struct rdb {
	struct rows rows;
};
struct rdb_tx {
	struct rows rows;
};
static struct rdb db;

/** The call fails, if it is the one that the test chose. */
static int
call(void)
{
	return ++sw.calls == sw.fault_at ? sw.fault_rc : 0;
}

static void
path_add(struct path *path, const d_iov_t *key)
{
	uint32_t len = (uint32_t)key->iov_len;

	assert_true(path->len + sizeof(len) + len <= sizeof(path->bytes));
	memcpy(path->bytes + path->len, &len, sizeof(len));
	memcpy(path->bytes + path->len + sizeof(len), key->iov_buf, len);
	path->len += sizeof(len) + len;
}

static struct path
path_of(const struct rdb_path *path)
{
	struct path p = {.len = 0};

	for (uint32_t i = 0; i < path->nr; i++)
		path_add(&p, &path->keys[i]);
	return p;
}

static bool
is_below(const struct path *path, const struct path *top)
{
	return path->len >= top->len && memcmp(path->bytes, top->bytes, top->len) == 0;
}

static bool
same_path(const struct path *a, const struct path *b)
{
	return a->len == b->len && is_below(a, b);
}

static struct row *
row_find(struct rdb_tx *tx, const struct path *path, const d_iov_t *key)
{
	for (uint32_t i = 0; i < tx->rows.nr; i++) {
		struct row *row = &tx->rows.v[i];

		if (row->key.iov_len == key->iov_len && memcmp(row->key.iov_buf, key->iov_buf, key->iov_len) == 0 &&
		    same_path(&row->path, path))
			return row;
	}
	return NULL;
}

static void
row_add(struct rdb_tx *tx, struct row row)
{
	if (tx->rows.nr == tx->rows.room) {
		tx->rows.room = MAX_OF(64u, 2 * tx->rows.room);
		tx->rows.v = reallocarray(tx->rows.v, tx->rows.room, sizeof(*tx->rows.v));
		assert_non_null(tx->rows.v);
	}
	row.key.iov_buf = sw_keep(row.key.iov_buf, row.key.iov_len);
	row.value.iov_buf = sw_keep(row.value.iov_buf, row.value.iov_len);
	tx->rows.v[tx->rows.nr++] = row;
}

static void
row_del(struct rdb_tx *tx, struct row *row)
{
	*row = tx->rows.v[--tx->rows.nr];
}

/** Is there a store at @path? *ret_kind: of its keys. */
static int
store_find(struct rdb_tx *tx, const struct rdb_path *path, enum rdb_kvs_kind *ret_kind)
{
	struct rdb_path parent = *path;
	struct path     p;
	struct row     *row;

	*ret_kind = RDB_KVS_BYTES;
	if (path->nr == 0)
		return 0;
	parent.nr--;
	p = path_of(&parent);
	row = row_find(tx, &p, &path->keys[parent.nr]);
	if (row == NULL || !row->store)
		return -DER_NONEXIST;
	*ret_kind = row->kind;
	return 0;
}

/* ---- transactions ---- */

static struct rows
rows_copy(const struct rows *rows)
{
	struct rows copy = {.v = malloc(rows->nr * sizeof(*rows->v) + 1), .nr = rows->nr, .room = rows->nr};

	assert_non_null(copy.v);
	if (rows->nr > 0)
		memcpy(copy.v, rows->v, rows->nr * sizeof(*rows->v));
	return copy;
}

MAY_YIELD int
rdb_tx_begin(struct rdb *rdb, uint64_t term, struct rdb_tx **ret_tx)
{
	int rc = call();

	(void)rdb;
	if (rc == 0 && (sw.svc == NULL || sw.svc->ps_rsvc.rs_term != term))
		rc = -DER_NOTLEADER;
	if (rc != 0)
		return rc;
	*ret_tx = malloc(sizeof(**ret_tx));
	assert_non_null(*ret_tx);
	(*ret_tx)->rows = rows_copy(&db.rows);
	return 0;
}

MAY_YIELD int
rdb_tx_commit(struct rdb_tx *tx)
{
	int rc = call();

	ult_sleep_ns(WRITE_NS);
	if (rc != 0 && !sw.unknown)
		return rc;
	free(db.rows.v);
	db.rows = rows_copy(&tx->rows);
	if (sw.committed != NULL)
		sw.committed();
	return rc;
}

void
rdb_tx_end(struct rdb_tx *tx)
{
	free(tx->rows.v);
	free(tx);
}

int
rdb_tx_create_kvs(struct rdb_tx *tx, const struct rdb_path *parent, const d_iov_t *key, enum rdb_kvs_kind kind)
{
	struct row row = {.path = path_of(parent), .key = *key, .store = true, .kind = kind};
	int        rc = call();

	if (rc == 0)
		rc = store_find(tx, parent, &kind);
	if (rc == 0 && row_find(tx, &row.path, key) != NULL)
		rc = -DER_EXIST;
	if (rc == 0)
		row_add(tx, row);
	return rc;
}

int
rdb_tx_destroy_kvs(struct rdb_tx *tx, const struct rdb_path *parent, const d_iov_t *key)
{
	struct path path = path_of(parent);
	struct row *row = row_find(tx, &path, key);
	int         rc = call();

	if (rc == 0 && (row == NULL || !row->store))
		rc = -DER_NONEXIST;
	if (rc != 0)
		return rc;
	row_del(tx, row);
	path_add(&path, key);
	for (uint32_t i = tx->rows.nr; i-- > 0;)
		if (is_below(&tx->rows.v[i].path, &path))
			row_del(tx, &tx->rows.v[i]);
	return 0;
}

int
rdb_tx_update(struct rdb_tx *tx, const struct rdb_path *kvs, const d_iov_t *key, const d_iov_t *value)
{
	struct row        row = {.path = path_of(kvs), .key = *key, .value = *value}, *old = row_find(tx, &row.path, key);
	enum rdb_kvs_kind kind;
	int               rc = call();

	if (rc == 0)
		rc = store_find(tx, kvs, &kind);
	if (rc == 0 && kind == RDB_KVS_U64 && key->iov_len != sizeof(uint64_t))
		rc = -DER_INVAL;
	if (rc == 0 && old != NULL && old->store)
		rc = -DER_EXIST;
	if (rc != 0)
		return rc;
	if (old != NULL)
		row_del(tx, old);
	row_add(tx, row);
	return 0;
}

int
rdb_tx_delete(struct rdb_tx *tx, const struct rdb_path *kvs, const d_iov_t *key)
{
	struct path path = path_of(kvs);
	struct row *row = row_find(tx, &path, key);
	int         rc = call();

	if (rc == 0 && row != NULL)
		row_del(tx, row);
	return rc;
}

MAY_YIELD int
rdb_tx_lookup(struct rdb_tx *tx, const struct rdb_path *kvs, const d_iov_t *key, d_iov_t *value)
{
	struct path path = path_of(kvs);
	struct row *row = row_find(tx, &path, key);
	int         rc = call();

	if (rc != 0 || row == NULL)
		return rc != 0 ? rc : -DER_NONEXIST;
	value->iov_len = row->value.iov_len;
	if (value->iov_buf == NULL)
		value->iov_buf = row->value.iov_buf;
	else if (value->iov_buf_len < row->value.iov_len)
		return -DER_TRUNC;
	else
		memcpy(value->iov_buf, row->value.iov_buf, row->value.iov_len);
	return 0;
}

static int
by_bytes(const void *va, const void *vb)
{
	const struct row *a = va, *b = vb;
	int               cmp = memcmp(a->key.iov_buf, b->key.iov_buf, MIN_OF(a->key.iov_len, b->key.iov_len));

	return cmp != 0 ? cmp : a->key.iov_len < b->key.iov_len ? -1
								: 1;
}

static int
by_number(const void *va, const void *vb)
{
	uint64_t a, b;

	memcpy(&a, ((const struct row *)va)->key.iov_buf, sizeof(a));
	memcpy(&b, ((const struct row *)vb)->key.iov_buf, sizeof(b));
	return a < b ? -1 : 1;
}

MAY_YIELD int
rdb_tx_iterate(struct rdb_tx *tx, const struct rdb_path *kvs, int (*cb)(const d_iov_t *key, const d_iov_t *value, void *arg),
	       void *arg)
{
	struct path       path = path_of(kvs);
	enum rdb_kvs_kind kind = RDB_KVS_BYTES;
	struct rows       in = {.v = calloc(tx->rows.nr + 1, sizeof(*in.v))};
	int               rc = call();

	assert_non_null(in.v);
	if (rc == 0)
		rc = store_find(tx, kvs, &kind);
	for (uint32_t i = 0; i < tx->rows.nr && rc == 0; i++)
		if (same_path(&tx->rows.v[i].path, &path))
			in.v[in.nr++] = tx->rows.v[i];
	qsort(in.v, in.nr, sizeof(*in.v), kind == RDB_KVS_U64 ? by_number : by_bytes);
	for (uint32_t i = 0; i < in.nr && rc == 0; i++)
		rc = cb(&in.v[i].key, &in.v[i].value, arg);
	free(in.v);
	return MIN_OF(rc, 0);
}

/* ---- the rest ---- */

int
rdb_get_replicas(struct rdb *rdb, d_rank_list_t **ret_ranks)
{
	d_rank_t      zero = 0;
	d_rank_list_t list = {.rl_ranks = &zero, .rl_nr = 1};

	(void)rdb;
	return d_rank_list_dup(&list, ret_ranks);
}

uint32_t
rdb_replicas(struct rdb *rdb, struct rdb_replica *ret_v)
{
	ret_v[0] = (struct rdb_replica){.votes = true};
	return 1;
}

/* This database is never full. */
void
rdb_tx_set_level(struct rdb_tx *tx, enum rdb_level level)
{
}

bool
rdb_tx_grows(const struct rdb_tx *tx)
{
	return true;
}

uint64_t
rdb_state_bytes(struct rdb *rdb)
{
	return 0;
}

uint64_t
rdb_state_bytes_max(struct rdb *rdb)
{
	(void)rdb;
	return 16u << 20;
}

void
rdb_resign(struct rdb *rdb)
{
	(void)rdb;
}

struct rdb_status
rdb_status(struct rdb *rdb)
{
	return (struct rdb_status){.voter_nr = 1};
}

void
rdb_fence(struct rdb *rdb)
{
	fail_msg("the replica is fenced, although it has every map");
}

struct pool_map *
sw_map(void)
{
	struct rdb_tx    tx = {.rows = db.rows};
	struct rdb_path  store = pool_path(POOL_KVS_POOL);
	struct path      path = path_of(&store);
	struct pool_map *map;
	struct row      *row;
	d_iov_t          key;

	d_iov_set(&key, POOL_KEY_MAP, strlen(POOL_KEY_MAP));
	row = row_find(&tx, &path, &key);
	if (row == NULL)
		return NULL;
	assert_int_equal(pool_map_unpack(row->value.iov_buf, row->value.iov_len, &map), 0);
	return map;
}

uint32_t
sw_row_nr(void)
{
	struct path ops = {.len = 0};
	uint32_t    nr = 0;
	d_iov_t     name;

	d_iov_set(&name, "ops", 3);
	path_add(&ops, &name);
	for (uint32_t i = 0; i < db.rows.nr; i++)
		nr += !is_below(&db.rows.v[i].path, &ops);
	return nr;
}

void
sw_db_clear(void)
{
	free(db.rows.v);
	db = (struct rdb){0};
}
