/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Mounts and open objects that processes share: descriptions of them, and what is opened from these. A description is for
 * programs of this version; it is not stored.
 */
#include "dfs/dfs_internal.h"

#include "base/iov.h"
#include "container/cont_client.h"

#define DESC_MOUNT_MAGIC 0xda05df50U
#define DESC_OBJ_MAGIC   0xdf500b90U
#define DESC_ALL_MAGIC   0xda05dfa1U
#define DESC_MODE_ACL    (1U << 16) /* above the bits of a mode */

struct mount_desc {
	uint32_t                  magic;
	int32_t                   flags;
	uint32_t                  mode;
	uint32_t                  reserved;
	uuid_t                    cont;
	struct daos_prop_co_roots roots;
	daos_epoch_t              snap; /* 0: none */
};

struct obj_desc {
	uint32_t      magic;
	int32_t       flags;
	uint32_t      mode;
	uint32_t      oclass;
	daos_obj_id_t oid, parent_oid;
	uint64_t      chunk_size;
	char          name[DFS_MAX_NAME + 1];
	char          value[DFS_MAX_PATH];
	uuid_t        cont;
};

static int
hand_out(d_iov_t *glob, const void *desc, size_t bytes)
{
	return d_iov_hand_out(glob, desc, bytes) == 0 ? 0 : ENOBUFS;
}

/** 0, or an errno. */
static int
cont_uuid(daos_handle_t coh, uuid_t uuid)
{
	struct client  *cl = client_current();
	struct dc_cont *cont = cl == NULL ? NULL : dc_hdl2cont(cl, coh);

	if (cont == NULL)
		return daos_der2errno(-DER_NO_HDL);
	uuid_copy(uuid, cont->dc_uuid);
	dc_cont_put(cont);
	return 0;
}

/** EINVAL: a description made in another container than that of @coh. */
static int
cont_check(daos_handle_t coh, const uuid_t described)
{
	uuid_t uuid;
	int    rc = cont_uuid(coh, uuid);

	return rc == 0 && uuid_compare(uuid, described) != 0 ? EINVAL : rc;
}

/* ---- a mount ---- */

int
dfs_local2global(dfs_t *dfs, d_iov_t *glob)
{
	struct mount_desc desc = {.magic = DESC_MOUNT_MAGIC};
	int               rc;

	if (dfs == NULL || glob == NULL)
		return EINVAL;
	rc = cont_uuid(dfs->coh, desc.cont);
	if (rc != 0)
		return rc;
	desc.flags = dfs->writable ? O_RDWR : O_RDONLY;
	desc.mode = dfs->mode;
	desc.roots.cr_oids[0] = dfs->super_oid;
	desc.roots.cr_oids[1] = dfs->root.oid;
	desc.snap = dfs->snap;
	return hand_out(glob, &desc, sizeof(desc));
}

int
dfs_global2local(daos_handle_t poh, daos_handle_t coh, int flags, d_iov_t glob, dfs_t **dfs)
{
	struct mount_desc desc;
	int               rc;

	if (dfs == NULL || glob.iov_buf == NULL || glob.iov_len != sizeof(desc))
		return EINVAL;
	memcpy(&desc, glob.iov_buf, sizeof(desc));
	if (desc.magic != DESC_MOUNT_MAGIC)
		return EINVAL;
	rc = cont_check(coh, desc.cont);
	if (rc == 0 && desc.snap != 0)
		rc = dfs_mount_at(poh, coh, desc.snap, &desc.roots, dfs);
	else if (rc == 0)
		rc = dfs_mount_roots(poh, coh, flags == 0 ? desc.flags : flags, &desc.roots, dfs);
	if (rc == 0)
		(*dfs)->mode = desc.mode;
	return rc;
}

/* ---- a mount with its handles: | bytes of pool, container, mount 4 each | magic 4 | the three | ---- */

enum { ALL_POOL, ALL_CONT, ALL_MOUNT, ALL_NR };

struct all_desc {
	uint32_t bytes[ALL_NR];
	uint32_t magic;
};

/** @parts: without buffers only the sizes. */
static int
parts_describe(dfs_t *dfs, d_iov_t parts[ALL_NR])
{
	int rc = daos_der2errno(daos_pool_local2global(dfs->poh, &parts[ALL_POOL]));

	if (rc == 0)
		rc = daos_der2errno(daos_cont_local2global(dfs->coh, &parts[ALL_CONT]));
	return rc == 0 ? dfs_local2global(dfs, &parts[ALL_MOUNT]) : rc;
}

int
dfs_local2global_all(dfs_t *dfs, d_iov_t *glob)
{
	struct all_desc desc = {.magic = DESC_ALL_MAGIC};
	d_iov_t         parts[ALL_NR] = {0};
	size_t          bytes = sizeof(desc);
	char           *buf;
	int             rc;

	if (dfs == NULL || glob == NULL || (glob->iov_buf != NULL && glob->iov_buf_len == 0))
		return EINVAL;
	rc = parts_describe(dfs, parts);
	if (rc != 0)
		return rc;
	for (unsigned i = 0; i < ALL_NR; i++) {
		desc.bytes[i] = (uint32_t)parts[i].iov_buf_len;
		bytes += parts[i].iov_buf_len;
	}
	buf = malloc(bytes);
	if (buf == NULL)
		return ENOMEM;
	memcpy(buf, &desc, sizeof(desc));
	for (unsigned i = 0, at = sizeof(desc); i < ALL_NR; at += desc.bytes[i++])
		parts[i].iov_buf = buf + at;
	rc = parts_describe(dfs, parts); /* EMSGSIZE: the pool grew just now */
	if (rc == 0)
		rc = hand_out(glob, buf, bytes);
	free(buf);
	return rc;
}

static int
parts_find(const d_iov_t *glob, d_iov_t parts[ALL_NR])
{
	struct all_desc desc;
	uint64_t        at = sizeof(desc);

	if (glob->iov_buf == NULL || glob->iov_len < sizeof(desc) || glob->iov_buf_len < glob->iov_len)
		return EINVAL;
	memcpy(&desc, glob->iov_buf, sizeof(desc));
	for (unsigned i = 0; i < ALL_NR; at += desc.bytes[i++])
		d_iov_set(&parts[i], (char *)glob->iov_buf + at, desc.bytes[i]);
	return desc.magic != DESC_ALL_MAGIC || at > glob->iov_len ? EINVAL : 0;
}

int
dfs_global2local_all(int flags, d_iov_t glob, dfs_t **dfs)
{
	d_iov_t       parts[ALL_NR];
	daos_handle_t poh = DAOS_HDL_INVAL, coh = DAOS_HDL_INVAL;
	dfs_t        *mounted = NULL;
	int           rc;

	if (dfs == NULL)
		return EINVAL;
	if (!dfs_is_init())
		return EACCES;
	rc = parts_find(&glob, parts);
	if (rc == 0)
		rc = daos_der2errno(daos_pool_global2local(parts[ALL_POOL], &poh));
	if (rc == 0)
		rc = daos_der2errno(daos_cont_global2local(poh, parts[ALL_CONT], &coh));
	if (rc == 0)
		rc = dfs_global2local(poh, coh, flags, parts[ALL_MOUNT], &mounted);
	if (rc == 0)
		rc = dfs_handles_give(mounted, poh, coh);
	if (rc == 0) {
		*dfs = mounted;
		return 0;
	}
	if (mounted != NULL)
		(void)dfs_umount(mounted);
	if (daos_handle_is_valid(coh))
		daos_cont_close(coh, NULL);
	if (daos_handle_is_valid(poh))
		daos_pool_disconnect(poh, NULL);
	return rc;
}

/* ---- an open object ---- */

int
dfs_obj_local2global(dfs_t *dfs, dfs_obj_t *obj, d_iov_t *glob)
{
	struct obj_desc desc = {.magic = DESC_OBJ_MAGIC};
	int             rc;

	if (dfs == NULL || obj == NULL || glob == NULL)
		return EINVAL;
	rc = cont_uuid(dfs->coh, desc.cont);
	if (rc != 0)
		return rc;
	desc.flags = obj->flags;
	desc.mode = obj->mode | (obj->has_acl ? DESC_MODE_ACL : 0);
	desc.oclass = obj->oclass;
	desc.oid = obj->oid;
	desc.parent_oid = obj->parent_oid;
	desc.chunk_size = obj->chunk_size;
	memcpy(desc.name, obj->name, sizeof(desc.name));
	if (obj->value != NULL)
		snprintf(desc.value, sizeof(desc.value), "%s", obj->value);
	return hand_out(glob, &desc, sizeof(desc));
}

int
dfs_obj_global2local(dfs_t *dfs, int flags, d_iov_t glob, dfs_obj_t **obj)
{
	struct obj_desc  desc;
	struct dfs_entry entry;
	int              rc;

	if (dfs == NULL || obj == NULL || glob.iov_buf == NULL || glob.iov_len != sizeof(desc))
		return EINVAL;
	memcpy(&desc, glob.iov_buf, sizeof(desc));
	desc.name[sizeof(desc.name) - 1] = '\0';
	desc.value[sizeof(desc.value) - 1] = '\0';
	if (desc.magic != DESC_OBJ_MAGIC)
		return EINVAL;
	rc = cont_check(dfs->coh, desc.cont);
	if (rc != 0)
		return rc;
	entry = (struct dfs_entry){.mode = desc.mode & ~DESC_MODE_ACL,
				   .size = desc.mode & DESC_MODE_ACL ? DFS_SIZE_ACL : 0,
				   .oid = desc.oid,
				   .chunk_size = desc.chunk_size,
				   .oclass = desc.oclass,
				   .value = S_ISLNK(desc.mode) ? desc.value : NULL};
	return dfs_obj_from_entry(dfs, desc.parent_oid, desc.name, flags == 0 ? desc.flags : flags, &entry, obj);
}
