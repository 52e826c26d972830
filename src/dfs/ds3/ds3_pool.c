/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include <daos.h>

#include "dc/dc_call.h"
#include "dfs/dfs_connect.h"
#include "dfs/dfs_internal.h"
#include "dfs/ds3/ds3_internal.h"

static const char *const dir_names[DS3_DIR_NR] = {
	[DS3_USERS] = "users", [DS3_EMAILS] = "emails", [DS3_ACCESS_KEYS] = "access_keys", [DS3_MULTIPART] = "multipart"};

int
ds3_init(void)
{
	return -dfs_init();
}

int
ds3_fini(void)
{
	return -dfs_fini();
}

/* ---- shared helpers ---- */

int
ds3_done(int err, daos_event_t *ev)
{
	int rc = ev == NULL || err != 0 ? 0 : dc_event_launch(ev);

	if (ev != NULL && err == 0 && rc == 0) {
		daos_event_errno_rc(ev);
		dc_event_complete(ev, 0);
	}
	return err != 0 ? -err : -daos_der2errno(rc);
}

/** The scatter-gather list of an asynchronous call, which must live until the call completes. */
struct io {
	d_iov_t     iov;
	d_sg_list_t sgl;
};

static int
io_ended(void *arg, daos_event_t *ev, int rc)
{
	free(arg);
	return 0;
}

int
ds3_io(dfs_t *dfs, dfs_obj_t *file, void *buf, daos_off_t off, daos_size_t *size, bool write, daos_event_t *ev)
{
	struct io here, *io = ev == NULL ? &here : malloc(sizeof(*io));
	int       rc;

	if (io == NULL)
		return ENOMEM;
	d_iov_set(&io->iov, buf, *size);
	io->sgl = (d_sg_list_t){.sg_nr = 1, .sg_iovs = &io->iov};
	if (ev != NULL) {
		rc = daos_event_register_comp_cb(ev, io_ended, io);
		if (rc != 0) {
			free(io);
			return daos_der2errno(rc);
		}
	}
	return write ? dfs_write(dfs, file, &io->sgl, off, ev) : dfs_read(dfs, file, &io->sgl, off, size, ev);
}

int
ds3_info_get(dfs_t *dfs, dfs_obj_t *obj, const char *name, void *encoded, size_t *length)
{
	daos_size_t size = *length;
	int         rc = dfs_xattr_get(dfs, obj, name, encoded, &size);

	if (rc == 0 || rc == ERANGE)
		*length = size;
	return rc;
}

int
ds3_info_set(dfs_t *dfs, dfs_obj_t *obj, const char *name, const void *encoded, size_t length)
{
	return dfs_xattr_set(dfs, obj, name, encoded, length, 0);
}

/** Replaces *@dir by its subdirectory @name, and releases the old directory. */
static int
dir_descend(dfs_t *dfs, const char *name, bool create, dfs_obj_t **dir)
{
	dfs_obj_t *next;
	mode_t     mode;
	int        rc = create ? dfs_mkdir(dfs, *dir, name, 0755, 0) : 0;

	if (rc == 0 || rc == EEXIST)
		rc = dfs_lookup_rel(dfs, *dir, name, O_RDWR, &next, &mode, NULL);
	if (rc == 0 && !S_ISDIR(mode)) {
		(void)dfs_release(next);
		rc = ENOTDIR;
	}
	if (*dir != NULL)
		(void)dfs_release(*dir);
	*dir = rc == 0 ? next : NULL;
	return rc;
}

int
ds3_parent_open(dfs_t *dfs, const char *key, bool create, dfs_obj_t **ret_dir, const char **ret_name)
{
	dfs_obj_t  *dir = NULL;
	const char *slash;
	int         rc = 0;

	if (key == NULL || strnlen(key, DS3_MAX_KEY) == DS3_MAX_KEY)
		return EINVAL;
	for (slash = strchr(key, '/'); rc == 0 && slash != NULL; slash = strchr(key, '/')) {
		char name[DFS_MAX_NAME + 1];

		if (slash - key > DFS_MAX_NAME)
			rc = ENAMETOOLONG;
		snprintf(name, sizeof(name), "%.*s", (int)(slash - key), key);
		if (rc == 0 && name[0] != '\0')
			rc = dir_descend(dfs, name, create, &dir);
		key = slash + 1;
	}
	if (rc != 0) {
		if (dir != NULL)
			(void)dfs_release(dir);
		return rc;
	}
	*ret_dir = dir;
	*ret_name = key;
	return 0;
}

/* ---- pools ---- */

/** Builds container properties that admit only the owner, because the container stores the users' secret keys. */
static int
owner_only(daos_prop_t **ret_props)
{
	struct daos_ace *ace = daos_ace_create(DAOS_ACL_OWNER, NULL);
	struct daos_acl *acl = NULL;
	daos_prop_t     *props = daos_prop_alloc(1);

	if (ace != NULL) {
		ace->dae_access_types = DAOS_ACL_ACCESS_ALLOW;
		ace->dae_allow_perms = DAOS_ACL_PERM_CONT_ALL;
		acl = daos_acl_create(&ace, 1);
		daos_ace_free(ace);
	}
	if (props == NULL || acl == NULL) {
		daos_acl_free(acl);
		daos_prop_free(props);
		return ENOMEM;
	}
	props->dpp_entries[0].dpe_type = DAOS_PROP_CO_ACL;
	props->dpp_entries[0].dpe_val_ptr = acl;
	*ret_props = props;
	return 0;
}

static int
meta_open(ds3_t *ds3)
{
	dfs_attr_t  attr = {0};
	const char *sys = ds3->sys[0] == '\0' ? NULL : ds3->sys;
	int         rc = owner_only(&attr.da_props);

	if (rc == 0)
		rc = dfs_connect_uncached(ds3->pool, sys, DS3_META_BUCKET, O_RDWR | O_CREAT, &attr, &ds3->meta);
	daos_prop_free(attr.da_props);
	for (int i = 0; rc == 0 && i < DS3_DIR_NR; i++)
		rc = dir_descend(ds3->meta, dir_names[i], true, &ds3->dirs[i]);
	return rc;
}

static void
ds3_free(ds3_t *ds3)
{
	for (int i = 0; i < DS3_DIR_NR; i++)
		if (ds3->dirs[i] != NULL)
			(void)dfs_release(ds3->dirs[i]);
	if (ds3->meta != NULL)
		(void)dfs_disconnect(ds3->meta);
	free(ds3);
}

int
ds3_connect(const char *pool, const char *sys, ds3_t **ds3, daos_event_t *ev)
{
	ds3_t *made;
	int    rc;

	if (pool == NULL || ds3 == NULL || strlen(pool) > DAOS_PROP_LABEL_MAX_LEN ||
	    (sys != NULL && strlen(sys) > DAOS_SYS_NAME_MAX))
		return -EINVAL;
	made = calloc(1, sizeof(*made));
	if (made == NULL)
		return -ENOMEM;
	snprintf(made->pool, sizeof(made->pool), "%s", pool);
	snprintf(made->sys, sizeof(made->sys), "%s", sys == NULL ? "" : sys);
	rc = daos_der2errno(daos_pool_connect(pool, sys, DAOS_PC_RW, &made->poh, NULL, NULL));
	if (rc == 0) {
		rc = meta_open(made);
		if (rc != 0)
			(void)daos_pool_disconnect(made->poh, NULL);
	}
	if (rc != 0) {
		ds3_free(made);
		return -rc;
	}
	*ds3 = made;
	return ds3_done(0, ev);
}

int
ds3_disconnect(ds3_t *ds3, daos_event_t *ev)
{
	int rc = 0;

	if (ds3 != NULL) {
		rc = daos_der2errno(daos_pool_disconnect(ds3->poh, NULL));
		ds3_free(ds3);
	}
	return ds3_done(rc, ev);
}
