/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "dfs/dfs_feature.h"

#include <daos/dfs_lib_int.h>
#include <endian.h>

#include "container/cont_client.h"
#include "dfs/dfs_internal.h"
#include "security/sec_capas.h"

bool
dfs_has_feature(const dfs_t *dfs, enum dfs_feature feature)
{
	return (dfs->features & feature) != 0;
}

struct feature_change {
	dfs_t           *dfs;
	enum dfs_feature feature;
};

static int
add_feature_tx(daos_handle_t th, void *arg)
{
	const struct feature_change *change = arg;
	uint16_t                     layout = 0;
	daos_iod_t                   iod = {.iod_type = DAOS_IOD_SINGLE, .iod_size = sizeof(layout), .iod_nr = 1};
	d_iov_t                      dkey, value;
	d_sg_list_t                  sgl = {.sg_nr = 1, .sg_iovs = &value};
	int                          rc;

	d_iov_set(&dkey, DFS_SB_DKEY, strlen(DFS_SB_DKEY));
	d_iov_set(&iod.iod_name, DFS_LAYOUT_AKEY, strlen(DFS_LAYOUT_AKEY));
	d_iov_set(&value, &layout, sizeof(layout));
	rc = daos_der2errno(daos_obj_fetch(change->dfs->super_oh, th, 0, &dkey, 1, &iod, &sgl, NULL, NULL));
	if (rc == 0 && iod.iod_size != sizeof(layout))
		rc = EIO;
	if (rc != 0 || (le16toh(layout) & change->feature) != 0)
		return rc;
	layout = htole16((uint16_t)(le16toh(layout) | change->feature));
	return daos_der2errno(daos_obj_update(change->dfs->super_oh, th, 0, &dkey, 1, &iod, &sgl, NULL));
}

int
dfs_add_feature(dfs_t *dfs, enum dfs_feature feature)
{
	int rc;

	if (dfs_has_feature(dfs, feature))
		return 0;
	rc = dfs_write_check(dfs);
	if (rc == 0)
		rc = dfs_tx_run(dfs, add_feature_tx, &(struct feature_change){dfs, feature});
	if (rc == 0)
		dfs->features |= feature;
	return rc;
}

bool
dfs_has_object_lock(const dfs_t *dfs)
{
	return dfs != NULL && dfs_has_feature(dfs, DFS_FEATURE_OBJECT_LOCK);
}

int
dfs_enable_object_lock(dfs_t *dfs)
{
	return dfs == NULL ? EINVAL : dfs_add_feature(dfs, DFS_FEATURE_OBJECT_LOCK);
}

int
dfs_allow_encrypted_objects(dfs_t *dfs)
{
	return dfs == NULL ? EINVAL : dfs_add_feature(dfs, DFS_FEATURE_ENCRYPTED_OBJECTS);
}

void
dfs_allow_locked_writes(dfs_t *dfs)
{
	dfs->writable = dfs->root.flags == O_RDWR; /* the root is opened as the caller of the mount asked */
}

int
dfs_begin_maintenance(dfs_t *dfs)
{
	struct client  *cl = client_current();
	struct dc_cont *cont = dfs == NULL || cl == NULL ? NULL : dc_hdl2cont(cl, dfs->coh);
	bool            is_admin;

	if (cont == NULL)
		return EINVAL;
	is_admin = cont->dc_capas & SEC_CONT_CAPA_SET_ACL;
	dc_cont_put(cont);
	if (!dfs_has_feature(dfs, DFS_FEATURE_OBJECT_LOCK))
		return 0;
	if (!is_admin)
		return EPERM;
	dfs_allow_locked_writes(dfs);
	return 0;
}
