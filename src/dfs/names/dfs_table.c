/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Tables: objects for what is found by a number, not by a name. There are many, so that they spread over the targets. Their IDs
 * follow from the root's, and an object needs no creation: so every file system has them.
 */
#include "dfs/dfs_internal.h"
#include "dfs/orphans/orphan_list.h"

#include <inttypes.h>

daos_obj_id_t
dfs_table_oid(const dfs_t *dfs, uint64_t number)
{
	uint64_t table = (number + (number >> 32)) % DFS_TABLE_NR;

	return (daos_obj_id_t){.hi = (dfs->root.oid.hi & ~(uint64_t)UINT32_MAX) | (DFS_OID_HI_TABLE + table)};
}

bool
dfs_obj_entry_oid(const dfs_obj_t *obj, daos_obj_id_t *ret_oid)
{
	if (obj->orphan != DFS_ORPHAN_NONE) {
		*ret_oid = dfs_orphan_part_oid(obj->dfs, dfs_orphan_part(dfs_oid2ino(obj->oid)));
		return true;
	}
	*ret_oid = obj->in_table ? dfs_table_oid(obj->dfs, dfs_oid2ino(obj->oid)) : dfs_obj_place(obj).dir;
	return obj->in_table || !obj->displaced;
}

int
dfs_row_open(dfs_t *dfs, enum dfs_row_kind kind, uint64_t number, struct dfs_row *ret_row)
{
	daos_obj_id_t oid = dfs_table_oid(dfs, number);

	snprintf(ret_row->key, sizeof(ret_row->key), "%c%" PRIx64, (char)kind, number);
	return daos_der2errno(daos_obj_open(dfs->coh, oid, dfs->writable ? DAOS_OO_RW : DAOS_OO_RO, &ret_row->oh, NULL));
}

void
dfs_row_close(struct dfs_row *row)
{
	daos_obj_close(row->oh, NULL);
}

bool
dfs_oid_is_table(daos_obj_id_t oid)
{
	uint32_t hi = (uint32_t)oid.hi;

	return oid.lo == 0 && (hi - DFS_OID_HI_TABLE < DFS_TABLE_NR || hi - DFS_OID_HI_ORPHANS < DFS_ORPHAN_PART_NR ||
			       hi - DFS_OID_HI_OUTBOX < DFS_OUTBOX_PART_NR);
}

struct row_io {
	d_iov_t     dkey, iov;
	daos_iod_t  iod;
	d_sg_list_t sgl;
};

static void
io_init(struct row_io *io, const struct dfs_row *row, const void *buf, size_t bytes)
{
	io->iod = (daos_iod_t){.iod_type = DAOS_IOD_SINGLE, .iod_size = bytes, .iod_nr = 1};
	io->sgl = (d_sg_list_t){.sg_nr = 1, .sg_iovs = &io->iov};
	d_iov_set(&io->dkey, (char *)row->key, strlen(row->key));
	d_iov_set(&io->iod.iod_name, DFS_VALUE_AKEY, strlen(DFS_VALUE_AKEY));
	d_iov_set(&io->iov, (void *)buf, bytes);
}

int
dfs_row_get(const struct dfs_row *row, daos_handle_t th, void *buf, size_t *bytes)
{
	struct row_io io;
	int           rc;

	io_init(&io, row, buf, *bytes);
	io.iod.iod_size = DAOS_REC_ANY;
	rc = daos_obj_fetch(row->oh, th, 0, &io.dkey, 1, &io.iod, &io.sgl, NULL, NULL);
	*bytes = io.iod.iod_size;
	if (rc == -DER_REC2BIG)
		return ERANGE;
	return rc == 0 && *bytes == 0 ? ENOENT : daos_der2errno(rc);
}

int
dfs_row_put(const struct dfs_row *row, daos_handle_t th, uint64_t cond, const void *buf, size_t bytes)
{
	struct row_io io;

	io_init(&io, row, buf, bytes);
	return daos_der2errno(daos_obj_update(row->oh, th, cond, &io.dkey, 1, &io.iod, &io.sgl, NULL));
}

int
dfs_row_remove(dfs_t *dfs, enum dfs_row_kind kind, uint64_t number)
{
	struct dfs_row row;
	int            rc = dfs_row_open(dfs, kind, number, &row);

	if (rc != 0)
		return rc;
	rc = dfs_entry_remove(row.oh, DAOS_TX_NONE, row.key);
	dfs_row_close(&row);
	return rc;
}
