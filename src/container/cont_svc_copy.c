/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "container/cont_svc_copy.h"

#include <daos_errno.h>

/** A value in the store of the container: an array of struct reader_df. Closed handles stay in it until the next open. */
#define KEY_READERS "readers"

struct reader_df {
	uint8_t  hdl[16];
	uint64_t snapshot;
};
static_assert(sizeof(struct reader_df) == 24, "stored");

/** Errors: NONEXIST the container is not a copy */
MAY_YIELD static int
last_snapshot_get(struct rdb_tx *tx, const uuid_t cont, uint64_t *ret_snapshot)
{
	struct rdb_path path = pool_path_uuid_kvs(CONT_KVS_CONT, cont, CONT_SUB_ATTRS);
	d_iov_t         key, value = {0};
	int             rc;

	d_iov_set(&key, CONT_ATTR_COPY, strlen(CONT_ATTR_COPY));
	rc = rdb_tx_lookup(tx, &path, &key, &value);
	if (rc != 0)
		return rc;
	if (value.iov_len != sizeof(struct cont_copy_df)) /* a user has set it, and must be able to delete it */
		return -DER_NONEXIST;
	memcpy(ret_snapshot, value.iov_buf, sizeof(*ret_snapshot));
	return 0;
}

/** Lists the readers whose handles are open. The array has space for one more. The caller frees it, also after an error. */
MAY_YIELD static int
readers_get(struct rdb_tx *tx, const uuid_t cont, struct reader_df **ret_readers, size_t *ret_nr)
{
	struct rdb_path   path = pool_path_uuid(CONT_KVS_CONT, cont);
	struct reader_df *readers;
	d_iov_t           key, value = {0};
	int               rc;

	d_iov_set(&key, KEY_READERS, strlen(KEY_READERS));
	rc = rdb_tx_lookup(tx, &path, &key, &value);
	if (rc != 0 && rc != -DER_NONEXIST)
		return rc;
	*ret_nr = 0;
	*ret_readers = readers = malloc(value.iov_len + sizeof(*readers));
	if (readers == NULL)
		return -DER_NOMEM;
	for (size_t off = 0; off + sizeof(*readers) <= value.iov_len; off += sizeof(*readers)) {
		struct cont_hdl_df hdl;

		memcpy(&readers[*ret_nr], (char *)value.iov_buf + off, sizeof(*readers));
		rc = cont_hdl_get(tx, readers[*ret_nr].hdl, &hdl);
		if (rc == 0)
			(*ret_nr)++;
		else if (rc != -DER_NO_HDL)
			return rc;
	}
	return 0;
}

/** Records that @hdl reads *@snapshot. A resent request gets the snapshot of the first one instead. */
MAY_YIELD static int
reader_add(struct rdb_tx *tx, const uuid_t cont, const uuid_t hdl, uint64_t *snapshot)
{
	struct rdb_path   path = pool_path_uuid(CONT_KVS_CONT, cont);
	struct reader_df *readers = NULL;
	d_iov_t           key, value;
	size_t            nr = 0, i = 0;
	int               rc = readers_get(tx, cont, &readers, &nr);

	while (i < nr && uuid_compare(readers[i].hdl, hdl) != 0)
		i++;
	if (rc == 0 && i < nr) {
		*snapshot = readers[i].snapshot;
	} else if (rc == 0) {
		uuid_copy(readers[nr].hdl, hdl);
		readers[nr].snapshot = *snapshot;
		d_iov_set(&key, KEY_READERS, strlen(KEY_READERS));
		d_iov_set(&value, readers, (nr + 1) * sizeof(*readers));
		rc = rdb_tx_update(tx, &path, &key, &value);
	}
	free(readers);
	return rc;
}

MAY_YIELD int
cont_copy_admit(struct rdb_tx *tx, const uuid_t cont, crt_rpc_t *rpc)
{
	const struct cont_open_in *in = rpc->cr_input;
	struct cont_open_out      *out = rpc->cr_output;
	int                        rc;

	if (in->flags & CONT_OPEN_COPY_WRITER)
		return in->flags & DAOS_COO_RO ? -DER_INVAL : 0;
	rc = last_snapshot_get(tx, cont, &out->snapshot);
	if (rc != 0)
		return rc == -DER_NONEXIST ? 0 : rc;
	if (!(in->flags & DAOS_COO_RO))
		return -DER_NO_PERM;
	if (!in->knows_copies)
		return -DER_NOTSUPPORTED;
	if (out->snapshot == 0)
		return in->flags & DAOS_COO_FORCE ? 0 : -DER_RF;
	return reader_add(tx, cont, in->cont_hdl.b, &out->snapshot);
}

MAY_YIELD int
cont_copy_replace_writer(struct rdb_tx *tx, uint64_t flags, struct cont_hdls *hdls, struct cont_hdls *evicted)
{
	for (uint32_t i = 0; i < hdls->nr; i++) {
		struct cont_hdl_df hdl;
		int                rc = cont_hdl_get(tx, hdls->v[i], &hdl);

		if (rc != 0)
			return rc;
		if (!(hdl.flags & CONT_OPEN_COPY_WRITER))
			continue;
		if (!(flags & CONT_OPEN_COPY_TAKE_OVER) || (hdl.flags & DAOS_COO_EX) || evicted->v != NULL)
			return -DER_BUSY;
		evicted->v = malloc(sizeof(*evicted->v));
		if (evicted->v == NULL)
			return -DER_NOMEM;
		uuid_copy(evicted->v[evicted->nr++], hdls->v[i]);
		memmove(hdls->v[i], hdls->v[--hdls->nr], sizeof(uuid_t));
		break;
	}
	return 0;
}

MAY_YIELD int
cont_copy_check_unused(struct rdb_tx *tx, const uuid_t cont, uint64_t lo, uint64_t hi)
{
	struct reader_df *readers = NULL;
	uint64_t          last;
	size_t            nr = 0;
	int               rc = last_snapshot_get(tx, cont, &last);

	if (rc != 0)
		return rc == -DER_NONEXIST ? 0 : rc;
	if (last != 0 && lo <= last && last <= hi)
		return -DER_BUSY;
	rc = readers_get(tx, cont, &readers, &nr);
	for (size_t i = 0; rc == 0 && i < nr; i++)
		if (lo <= readers[i].snapshot && readers[i].snapshot <= hi)
			rc = -DER_BUSY;
	free(readers);
	return rc;
}
