/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Open objects: making, closing, asking. Opening an object of the store is local: no request. */
#include "client/client_array.h"
#include "dfs/diff/diff_hint.h"
#include "platform/platform.h"
#include "dfs/names/dfs_record.h"
#include "dfs/writeback/wb_ops.h"
#include "dfs/session/dfs_session.h"

int
dfs_open_mode(int flags, unsigned int *ret_mode)
{
	switch (flags & O_ACCMODE) {
	case O_RDONLY:
		*ret_mode = DAOS_OO_RO;
		return 0;
	case O_WRONLY: /* a partial write of a page may have to read */
	case O_RDWR:
		*ret_mode = DAOS_OO_RW;
		return 0;
	}
	return EINVAL;
}

int
dfs_name_check(const char *name)
{
	if (name == NULL || name[0] == '\0' || strcmp(name, ".") == 0 || strcmp(name, "..") == 0)
		return EINVAL;
	if (strnlen(name, DFS_MAX_NAME + 1) > DFS_MAX_NAME)
		return ENAMETOOLONG;
	return strchr(name, '/') == NULL ? 0 : EINVAL;
}

int
dfs_parent_check(dfs_t *dfs, dfs_obj_t **parent)
{
	if (dfs == NULL)
		return EINVAL;
	if (*parent == NULL)
		*parent = &dfs->root;
	if ((*parent)->dfs != dfs)
		return EINVAL;
	return S_ISDIR((*parent)->mode) ? 0 : ENOTDIR;
}

int
dfs_parent_open(dfs_t *dfs, const dfs_obj_t *obj, bool write, daos_handle_t *ret_oh)
{
	return daos_der2errno(dfs_holder_open(dfs->coh, obj->parent_oid, write ? DAOS_OO_RW : DAOS_OO_RO, ret_oh));
}

void
dfs_obj_acl_seen(dfs_obj_t *obj)
{
	obj->has_acl = true;
	if (dfs_same_oid(obj->oid, obj->dfs->root.oid)) /* all handles of the root are copies of this one */
		obj->dfs->root.has_acl = true;
}

bool
dfs_obj_may_have_acl(const dfs_obj_t *obj)
{
	return obj->has_acl;
}

int
dfs_obj_entry(dfs_obj_t *obj, daos_handle_t oh, const char *key, struct dfs_entry *ret_entry)
{
	return dfs_obj_entry_tx(obj, oh, DAOS_TX_NONE, key, ret_entry);
}

int
dfs_obj_entry_tx(dfs_obj_t *obj, daos_handle_t oh, daos_handle_t th, const char *key, struct dfs_entry *ret_entry)
{
	int rc = dfs_entry_fetch_tx(oh, th, key, false, ret_entry);

	if (rc == 0 && (ret_entry->is_pointer || !dfs_same_oid(ret_entry->oid, obj->oid)))
		rc = ENOENT;
	if (rc == 0 && dfs_entry_has_acl(ret_entry))
		dfs_obj_acl_seen(obj);
	if (rc == 0 && dfs_entry_has_quota_mark(ret_entry))
		dfs_ledger_hint(obj->dfs);
	return rc;
}

struct change {
	uint32_t                fields;
	const struct dfs_entry *entry;
	dfs_obj_t              *obj;
	daos_handle_t           oh;
	const char             *key;
};

static int
change_tx(daos_handle_t th, void *arg)
{
	const struct change *change = arg;
	struct dfs_entry     old;
	int                  rc = dfs_obj_entry_tx(change->obj, change->oh, th, change->key, &old);

	return rc != 0 ? rc : dfs_entry_change_tx(change->oh, th, change->key, change->fields, change->entry);
}

/** Without a transaction, the change would go to a file that takes the name after the entry was read. */
static int
change_at(dfs_obj_t *obj, daos_handle_t oh, const char *key, void *arg)
{
	struct change *change = arg;

	change->oh = oh;
	change->key = key;
	return dfs_tx_run(obj->dfs, change_tx, change);
}

int
dfs_obj_change(dfs_t *dfs, dfs_obj_t *obj, uint32_t fields, const struct dfs_entry *entry)
{
	struct change change = {fields, entry, obj};
	int           rc = dfs_write_check(dfs);

	return rc != 0 ? rc : dfs_with_entry(dfs, obj, DFS_USE_ATTRS, change_at, &change);
}

/** Open the store's object of @obj, if its type has one. */
static int
obj_open_handle(dfs_obj_t *obj)
{
	dfs_t       *dfs = obj->dfs;
	unsigned int mode;
	int          rc;

	rc = dfs_open_mode(obj->flags, &mode);
	if (rc != 0)
		return rc;
	if (mode == DAOS_OO_RW && !dfs->writable)
		return EPERM;
	if (S_ISREG(obj->mode))
		rc = dfs_array_open(dfs, obj->oid, mode, obj->chunk_size, &obj->oh);
	else if (S_ISDIR(obj->mode))
		rc = dfs_holder_open(dfs->coh, obj->oid, mode, &obj->oh);
	return daos_der2errno(rc);
}

int
dfs_obj_close_handle(dfs_obj_t *obj)
{
	daos_handle_t oh = obj->oh;

	obj->oh = DAOS_HDL_INVAL;
	if (daos_handle_is_inval(oh))
		return 0;
	return daos_der2errno(S_ISREG(obj->mode) ? daos_array_close(oh, NULL) : daos_obj_close(oh, NULL));
}

int
dfs_obj_from_entry(dfs_t *dfs, daos_obj_id_t parent_oid, const char *name, int flags,
		   const struct dfs_entry *entry, dfs_obj_t **ret_obj)
{
	dfs_obj_t *obj = calloc(1, sizeof(*obj));
	int        rc;

	if (obj == NULL)
		return ENOMEM;
	obj->dfs        = dfs;
	obj->oid        = entry->oid;
	obj->mode       = entry->mode;
	obj->flags      = flags & O_ACCMODE;
	obj->chunk_size = entry->chunk_size;
	obj->oclass     = entry->oclass;
	obj->parent_oid = parent_oid;
	obj->in_table = entry->link_nr > 0;
	atomic_init(&obj->findable_ns, (uint64_t)entry->ctime.tv_sec * NSEC_PER_SEC + (uint64_t)entry->ctime.tv_nsec);
	obj->has_acl = dfs_entry_has_acl(entry);
	if (dfs_entry_has_quota_mark(entry))
		dfs_ledger_hint(dfs);
	snprintf(obj->name, sizeof(obj->name), "%s", name);
	if (S_ISREG(obj->mode) && obj->chunk_size == 0)
		obj->chunk_size = dfs->attr.da_chunk_size;
	if (entry->value != NULL) {
		obj->value = strdup(entry->value);
		if (obj->value == NULL) {
			free(obj);
			return ENOMEM;
		}
	}
	rc = obj_open_handle(obj);
	if (rc == 0) {
		wb_obj_attach(obj);
		*ret_obj = obj;
		return 0;
	}
	free(obj->value);
	free(obj);
	return rc;
}

struct dfs_entry
dfs_obj_as_entry(const dfs_obj_t *obj)
{
	return (struct dfs_entry){.mode = obj->mode,
				  .oid = obj->oid,
				  .chunk_size = obj->chunk_size,
				  .oclass = obj->oclass,
				  .size = obj->has_acl ? DFS_SIZE_ACL : 0,
				  .link_nr = obj->in_table,
				  .value = obj->value};
}

int
dfs_dup(dfs_t *dfs, dfs_obj_t *obj, int flags, dfs_obj_t **new_obj)
{
	struct dfs_entry entry;
	int              rc;

	if (dfs == NULL || obj == NULL || new_obj == NULL)
		return EINVAL;
	entry = dfs_obj_as_entry(obj);
	rc = dfs_obj_from_entry(dfs, obj->parent_oid, obj->name, flags, &entry, new_obj);
	if (rc != 0)
		return rc;
	(*new_obj)->orphan = obj->orphan;
	(*new_obj)->named_at = dfs == obj->dfs ? obj->named_at : 0;
	(*new_obj)->trail = dfs_trail_get(obj->trail);
	atomic_init(&(*new_obj)->findable_ns, obj->findable_ns);
	return 0;
}

int
dfs_release(dfs_obj_t *obj)
{
	int rc;

	if (obj == NULL || obj == &obj->dfs->root)
		return EINVAL;
	if (obj->unsettled != DFS_SETTLED && dfs_may_have_quotas(obj->dfs))
		dfs_quota_settle(obj);
	if (obj->is_kept)
		dfs_session_unpin(obj);
	wb_obj_detach(obj);
	dfs_trail_put(obj->trail);
	rc = dfs_obj_close_handle(obj);
	free(obj->value);
	free(obj);
	return rc;
}

int
dfs_update_parent(dfs_obj_t *obj, dfs_obj_t *src_obj, const char *name)
{
	int rc = name == NULL ? 0 : dfs_name_check(name);

	if (obj == NULL || src_obj == NULL || rc != 0)
		return EINVAL;
	obj->parent_oid = src_obj->parent_oid;
	if (name != NULL)
		snprintf(obj->name, sizeof(obj->name), "%s", name);
	return 0;
}

void
dfs_obj_rename(dfs_obj_t *obj, const dfs_obj_t *parent, const char *name)
{
	pthread_mutex_lock(&obj->dfs->lock);
	obj->parent_oid = parent->oid;
	snprintf(obj->name, sizeof(obj->name), "%s", name);
	obj->displaced = false;
	obj->orphan = DFS_ORPHAN_NONE;
	if (obj->findable_ns == DFS_HINT_STORED) /* The hint has the old name. */
		obj->findable_ns = 0;
	pthread_mutex_unlock(&obj->dfs->lock);
}

void
dfs_obj_learn(dfs_obj_t *obj, const dfs_obj_t *fresh)
{
	if (fresh->has_acl)
		obj->has_acl = true;
	if (fresh->in_table)
		obj->in_table = true;
	if (!S_ISDIR(obj->mode))
		return;
	obj->oclass = fresh->oclass;
	obj->chunk_size = fresh->chunk_size;
}

/* ---- asking; none of these sends a request but the two that set ---- */

int
dfs_obj2id(dfs_obj_t *obj, daos_obj_id_t *oid)
{
	if (obj == NULL || oid == NULL)
		return EINVAL;
	*oid = obj->oid;
	return 0;
}

int
dfs_get_mode(dfs_obj_t *obj, mode_t *mode)
{
	if (obj == NULL || mode == NULL)
		return EINVAL;
	*mode = obj->mode;
	return 0;
}

int
dfs_get_file_oh(dfs_obj_t *obj, daos_handle_t *oh)
{
	if (obj == NULL || oh == NULL || !S_ISREG(obj->mode))
		return EINVAL;
	*oh = obj->oh;
	return 0;
}

int
dfs_get_chunk_size(dfs_obj_t *obj, daos_size_t *chunk_size)
{
	if (obj == NULL || chunk_size == NULL || !S_ISREG(obj->mode))
		return EINVAL;
	*chunk_size = obj->chunk_size;
	return 0;
}

int
dfs_get_symlink_value(dfs_obj_t *obj, char *buf, daos_size_t *size)
{
	daos_size_t bytes;

	if (obj == NULL || size == NULL || obj->value == NULL)
		return EINVAL;
	bytes = strlen(obj->value) + 1;
	if (buf != NULL && *size > 0)
		snprintf(buf, *size, "%s", obj->value);
	*size = bytes;
	return 0;
}

int
dfs_obj_get_info(dfs_t *dfs, dfs_obj_t *obj, dfs_obj_info_t *info)
{
	daos_obj_id_t oid = {0};
	int           rc = 0;

	if (dfs == NULL || obj == NULL || info == NULL)
		return EINVAL;
	*info = (dfs_obj_info_t){.doi_oid = obj->oid, .doi_oclass_id = daos_obj_id2class(obj->oid)};
	if (S_ISREG(obj->mode))
		info->doi_chunk_size = obj->chunk_size;
	if (client_array_is_head(obj->oid))
		info->doi_oclass_id = daos_obj_id2class(client_array_tail_of(obj->oid));
	if (S_ISLNK(obj->mode))
		info->doi_oclass_id = 0; /* it is all in the directory */
	if (!S_ISDIR(obj->mode))
		return 0;
	info->doi_chunk_size = obj->chunk_size != 0 ? obj->chunk_size : dfs->attr.da_chunk_size;
	rc = dfs_oid_class(dfs, obj, S_IFDIR, 0, &oid);
	if (rc == 0) {
		info->doi_dir_oclass_id = daos_obj_id2class(oid);
		rc                      = dfs_oid_class(dfs, obj, S_IFREG, 0, &oid);
	}
	if (rc == 0)
		info->doi_file_oclass_id = daos_obj_id2class(oid);
	return rc;
}

int
dfs_obj_set_oclass(dfs_t *dfs, dfs_obj_t *obj, int flags, daos_oclass_id_t cid)
{
	struct dfs_entry entry = {.oclass = cid};
	int              rc;

	(void)flags;
	if (dfs == NULL || obj == NULL)
		return EINVAL;
	if (!S_ISDIR(obj->mode))
		return ENOTSUP;
	rc = dfs_obj_change(dfs, obj, DFS_FIELD(OCLASS), &entry);
	if (rc == 0)
		obj->oclass = cid;
	return rc;
}

int
dfs_obj_set_chunk_size(dfs_t *dfs, dfs_obj_t *obj, int flags, daos_size_t csize)
{
	struct dfs_entry entry = {.chunk_size = csize};
	daos_size_t      size  = 0;
	int              rc    = 0;

	(void)flags;
	if (dfs == NULL || obj == NULL || (csize == 0 && !S_ISDIR(obj->mode)))
		return EINVAL;
	if (S_ISREG(obj->mode))
		rc = dfs_get_size(dfs, obj, &size);
	else if (!S_ISDIR(obj->mode))
		return ENOTSUP;
	if (rc == 0 && size > 0)
		return EINVAL; /* data lies where the old size put it */
	if (rc == 0)
		rc = dfs_obj_change(dfs, obj, DFS_FIELD(CHUNK_SIZE), &entry);
	if (rc == 0 && S_ISREG(obj->mode))
		rc = daos_der2errno(daos_array_update_chunk_size(obj->oh, csize));
	if (rc == 0)
		obj->chunk_size = csize;
	return rc;
}

const char *
dfs_obj_where(const dfs_obj_t *obj, daos_obj_id_t *ret_parent)
{
	*ret_parent = obj->parent_oid;
	return obj->name;
}
