/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "dfs/diff/diff_hint.h"

#include "base/hlc.h"
#include "client/client_array.h"
#include "container/cont_client.h"

int
dfs_hint_init(dfs_t *dfs)
{
	struct dc_cont *cont = dc_hdl2cont(client_current(), dfs->coh);

	if (cont == NULL)
		return EINVAL;
	dfs->kept_state_ns = &cont->dc_kept_state_ns;
	dfs->notice = &cont->dc_notice;
	dc_cont_put(cont);
	return 0;
}

/** The hint has the form of a stored place. It lies under the dkey of array attributes, which files do not use. */
struct hint_io {
	uint64_t    dkey_nr;
	uint8_t     bytes[DFS_OID_BYTES + DFS_MAX_NAME + 1];
	d_iov_t     dkey, iov;
	daos_iod_t  iod;
	d_sg_list_t sgl;
};

static void
hint_io_init(struct hint_io *io, size_t name_bytes)
{
	*io = (struct hint_io){.dkey_nr = ARRAY_DKEY_ATTR,
			       .iod = {.iod_type = DAOS_IOD_SINGLE, .iod_size = DFS_OID_BYTES + name_bytes, .iod_nr = 1},
			       .sgl = {.sg_nr = 1, .sg_iovs = &io->iov}};
	d_iov_set(&io->dkey, &io->dkey_nr, sizeof(io->dkey_nr));
	d_iov_set(&io->iod.iod_name, DFS_VALUE_AKEY, strlen(DFS_VALUE_AKEY));
	d_iov_set(&io->iov, io->bytes, io->iod.iod_size);
}

void
dfs_hint_store(dfs_obj_t *file)
{
	struct dfs_place     place = dfs_obj_place(file);
	struct client_array *array;
	struct hint_io       io;
	int                  rc;

	if (dfs_name_check(place.name) != 0 || atomic_exchange(&file->findable_ns, DFS_HINT_STORED) == DFS_HINT_STORED)
		return; /* The file has no name yet, or another thread stores the hint. */
	array = client_array_get(client_current(), file->oh);
	if (array == NULL)
		return;
	hint_io_init(&io, strlen(place.name));
	dfs_oid_encode(place.dir, io.bytes);
	memcpy(io.bytes + DFS_OID_BYTES, place.name, strlen(place.name));
	/* The array's own handle must see this write, because a modification time that is set later refers to its newest change. */
	rc = daos_obj_update(array->oh, DAOS_TX_NONE, 0, &io.dkey, 1, &io.iod, &io.sgl, NULL);
	if (rc != 0)
		D_DEBUG("the path hint of \"%s\" was not stored: " DF_RC "\n", place.name, DP_RC(rc));
	client_array_put(array);
}

void
dfs_hint_store_if_changed(dfs_obj_t *file)
{
	daos_epoch_t epoch = 0;

	if (client_array_changed_at(file->oh, &epoch) == 0 && hlc_to_unix_ns(epoch) >= *file->dfs->kept_state_ns)
		dfs_hint_store(file);
}

int
dfs_hint_get(daos_handle_t coh, daos_obj_id_t oid, struct dfs_place *ret_place)
{
	struct hint_io io;
	const char    *name = (char *)io.bytes + DFS_OID_BYTES;
	daos_handle_t  oh;
	int            rc = daos_obj_open(coh, oid, DAOS_OO_RO, &oh, NULL);

	if (rc != 0)
		return daos_der2errno(rc);
	hint_io_init(&io, DFS_MAX_NAME);
	io.iod.iod_size = DAOS_REC_ANY;
	rc = daos_obj_fetch(oh, DAOS_TX_NONE, 0, &io.dkey, 1, &io.iod, &io.sgl, NULL, NULL);
	(void)daos_obj_close(oh, NULL);
	if (rc == -DER_REC2BIG || (rc == 0 && dfs_name_check(name) != 0))
		return ENOENT;
	if (rc == 0)
		*ret_place = dfs_place_of(dfs_oid_decode(io.bytes), name);
	return daos_der2errno(rc);
}
