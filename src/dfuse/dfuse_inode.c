/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Inodes: their lookup, their attributes, and how often they are open. */
#include "dfuse/dfuse.h"

#include <daos_uns.h>
#include <fcntl.h>
#include <unistd.h>
#include "dfs/dfs_ctime.h"
#include "dfs/orphans/orphan_reaper.h"
#include "dfuse/dfuse_moment.h"
#include "dfuse/dfuse_snap.h"
#include "dfuse/dfuse_top.h"
#include "dfuse/dfuse_wal.h"
#include "dfuse/restart/restart.h"
#include "platform/platform.h"
#include "dfs/dir/dfs_listing.h"
#include "dfs/session/dfs_session.h"
#include "dfs/session/dfs_read_leases.h"
#include "dfuse/ops/dfuse_permit.h"

#define DAY_SEC       86400
#define LOOKUP_TRY_NR 100
#define ADJUSTED_SEC  1u /* then the engines are asked what a change of this mount has really done */
/* Nothing is recalled when a container or a snapshot is destroyed, so the kernel asks again for their roots. */
#define ROOT_ATTR_SEC 1u
#define ROOT_NAME_SEC 5u
/* The kernel's clock for files moves in ticks: by it a file is written before it was made. */
#define KERNEL_LAG_NS 20000000

int
dfuse_errno(int err)
{
	switch (err) {
	case ETIMEDOUT:
	case EHOSTUNREACH:
	case ECONNREFUSED:
	case ECONNRESET:
	case ENOTCONN:
	case ECOMM:
	case EBADE:
	case ENETUNREACH:
	case ESHUTDOWN:
	case ENOSYS: /* would make the kernel stop asking */
		return EIO;
	case EPERM:
		return EACCES;
	case DFS_NOT_OWNER:
		return EPERM;
	}
	return err;
}

static bool
is_cont_root(const struct dfuse_inode *inode)
{
	return dfs_oid2ino(inode->ie.oid) == 1;
}

double
dfuse_attr_timeout(const struct dfuse_inode *inode)
{
	if (inode->cont == NULL || inode->cont->live == NULL || dfuse_has_lost_locks(inode))
		return 0;
	return MIN_OF(inode->cont->caching.attr_sec, is_cont_root(inode) ? ROOT_ATTR_SEC : DFUSE_FOREVER_SEC);
}

/* ---- making and freeing ---- */

static struct dfuse_inode *
inode_alloc(const void *space, daos_obj_id_t oid)
{
	struct dfuse_inode *inode = calloc(1, sizeof(*inode));

	if (inode == NULL)
		return NULL;
	dfuse_ientry_init(&inode->ie, space, oid);
	ult_rwlock_init(&inode->lock);
	ult_rwlock_init(&inode->direct.lock);
	readlease_inode_init(inode);
	return inode;
}

static void
inode_free(struct dfuse_inode *inode)
{
	int rc;

	readlease_inode_fini(inode);
	dfuse_behind_free(inode);
	if (inode->gone.found && !dfuse_cont_is_stale(inode->cont)) {
		rc = dfs_gone_destroy(inode->cont->dfs, &inode->gone);
		if (rc != 0)
			D_ERROR("cannot free the space of an unlinked file: %s\n", strerror(rc));
	}
	restart_node_remove(inode);
	if (inode->obj != NULL)
		(void)dfs_release(inode->obj);
	dfuse_mark_clear(inode);
	dfuse_moment_put(inode->cont);
	free(inode);
}

static void
inode_free_cb(struct dfuse_ientry *e)
{
	inode_free(CONTAINER_OF(e, struct dfuse_inode, ie));
}

void
dfuse_inodes_free(struct dfuse *d)
{
	dfuse_quotas_stop(d);
	dfuse_itable_destroy(d->itable, inode_free_cb);
	d->itable = NULL;
	dfuse_marks_fini(d);
	dfuse_moments_fini(d);
}

void
dfuse_inode_put(struct dfuse *d, struct dfuse_inode *inode, uint64_t nr)
{
	if (dfuse_itable_put(d->itable, &inode->ie, nr))
		inode_free(inode);
}

static struct dfuse_inode *
inode_insert(struct dfuse *d, struct dfuse_inode *fresh)
{
	struct dfuse_ientry *e;

	restart_node_add(d, fresh);
	e = dfuse_itable_insert(d->itable, &fresh->ie);
	if (e != &fresh->ie)
		inode_free(fresh);
	return CONTAINER_OF(e, struct dfuse_inode, ie);
}

int
dfuse_inode_revive(struct dfuse *d, const void *space, daos_obj_id_t oid, struct dfuse_inode **ret_inode)
{
	struct dfuse_inode  *inode = inode_alloc(space, oid);
	struct dfuse_ientry *old;

	if (inode == NULL)
		return ENOMEM;
	inode->has_pages = true; /* from the last daemon */
	old = dfuse_itable_find(d->itable, space, oid);
	(void)dfuse_itable_replace(d->itable, old, &inode->ie);
	if (old != NULL)
		dfuse_inode_put(d, CONTAINER_OF(old, struct dfuse_inode, ie), 1);
	*ret_inode = inode;
	return 0;
}

/* ---- directories of pools and containers ---- */

static struct stat
virtual_dir(const void *what)
{
	return (struct stat){.st_ino = (ino_t)(uintptr_t)what, .st_mode = S_IFDIR | 0755, .st_nlink = 1,
			     .st_uid = geteuid(), .st_gid = getegid(), .st_blksize = 4096};
}

int
dfuse_inode_get_virtual(struct dfuse *d, const void *what, struct dfuse_pool *pool, struct dfuse_cont *snaps_of,
			struct dfuse_inode **ret_inode)
{
	struct dfuse_inode *inode = inode_alloc(what, DAOS_OBJ_NIL);

	if (inode == NULL)
		return ENOMEM;
	inode->pool = pool;
	inode->snaps_of = snaps_of;
	inode->st = virtual_dir(what);
	if (snaps_of != NULL && d->args.private_snaps)
		inode->st.st_mode = S_IFDIR | S_IRWXU;
	*ret_inode = inode_insert(d, inode);
	return 0;
}

int
dfuse_inode_get_pool(struct dfuse *d, struct dfuse_pool *pool, struct dfuse_inode **ret_inode)
{
	return dfuse_inode_get_virtual(d, pool == NULL ? (const void *)d : pool, pool, NULL, ret_inode);
}

MAY_YIELD int
dfuse_inode_get_cont(struct dfuse *d, struct dfuse_cont *cont, struct dfuse_inode **ret_inode)
{
	uint64_t    ticket = readlease_ticket(cont);
	struct stat st;
	dfs_obj_t  *obj;
	int         rc;

	rc = dfuse_top_open(d, cont, &obj, &st);
	return rc == 0 ? dfuse_inode_get(d, &(struct dfuse_inode){.cont = cont}, NULL, obj, &st, ticket, ret_inode) : rc;
}

MAY_YIELD int
dfuse_root_make(struct dfuse *d, struct dfuse_pool *pool, struct dfuse_cont *cont)
{
	struct dfuse_inode *root = NULL;
	int                 rc;

	if (cont != NULL)
		cont->exported = d->args.exported;
	rc = cont == NULL ? dfuse_inode_get_pool(d, pool, &root) : dfuse_inode_get_cont(d, cont, &root);
	d->root = root;
	return rc;
}

/* ---- inodes of containers ---- */

ino_t
dfuse_inode_number(const struct dfuse_cont *cont, ino_t ino)
{
	return ino ^ ((ino_t)cont->slot << 48);
}

bool
dfuse_inode_is_behind(struct dfuse_inode *inode)
{
	struct timespec mtime;
	daos_epoch_t    own = 0;

	(void)!dfs_obj_changed_at(inode->obj, &own, &mtime);
	return inode->seen_at > MAX_OF(inode->pages_at, own);
}

void
dfuse_inode_rename(struct dfuse_inode *inode, const struct dfuse_inode *dir, const char *name)
{
	daos_obj_id_t was;

	if (atomic_exchange(&inode->lost_name, false))
		inode->named_ns = plat_now_ns();
	if (strcmp(dfs_obj_where(inode->obj, &was), name) == 0 && was.lo == dir->ie.oid.lo && was.hi == dir->ie.oid.hi)
		return;
	dfs_obj_rename(inode->obj, dir->obj, name);
	inode->named_ns = plat_now_ns();
	dfuse_export_note(inode);
}

/** It was found under @name: that is how its attributes are reached from now on. */
static MAY_YIELD void
inode_found(struct dfuse_inode *inode, const struct dfuse_inode *parent, const char *name, dfs_obj_t *obj, const struct stat *st,
	    uint64_t ticket)
{
	ult_rwlock_wrlock(&inode->lock);
	inode->seen_at = MAX_OF(inode->seen_at, dfs_obj_seen_at(obj));
	dfs_obj_learn(inode->obj, obj);
	if (inode->may_have_name || (S_ISREG(st->st_mode) && !inode->gone.found)) /* a cached removal can be lost */
		inode->gone_set = inode->may_have_name = false;
	if (name != NULL)
		dfuse_inode_rename(inode, parent, name);
	dfuse_inode_learn(inode, st, ticket);
	if (inode->cont->readlease != NULL && readlease_attrs_state(inode) != READLEASE_ATTRS_EXACT)
		inode->st_until_ns = 0; /* a change of this mount may have overtaken the lookup, which held no lock */
	else if (inode->cont->readlease != NULL && inode->open_nr == 0)
		inode->kernel_size = inode->st.st_size; /* the kernel takes this size, also if another client has cut the file */
	ult_rwlock_unlock(&inode->lock);
}

MAY_YIELD int
dfuse_inode_get(struct dfuse *d, struct dfuse_inode *parent, const char *name, dfs_obj_t *obj, const struct stat *st,
		uint64_t ticket, struct dfuse_inode **ret_inode)
{
	struct dfuse_cont   *cont = parent->cont;
	struct dfuse_inode  *inode;
	struct dfuse_ientry *e;
	daos_obj_id_t        oid;

	(void)dfs_obj2id(obj, &oid);
	e = dfuse_itable_find(d->itable, cont, oid);
	if (e != NULL) {
		*ret_inode = CONTAINER_OF(e, struct dfuse_inode, ie);
		inode_found(*ret_inode, parent, name, obj, st, ticket);
		(void)dfs_release(obj);
		return 0;
	}
	inode = inode_alloc(cont, oid);
	if (inode == NULL) {
		(void)dfs_release(obj);
		return ENOMEM;
	}
	dfuse_moment_get(cont);
	inode->cont         = cont;
	inode->obj          = obj;
	inode->used_at = inode->named_ns = plat_now_ns();
	if (ult_self() != NULL) /* the root is made before the workers */
		dfuse_prune_note(d);
	dfs_obj_follow_renames(obj, S_ISDIR(st->st_mode) || cont->exported);
	dfuse_inode_learn(inode, st, ticket);
	inode->kernel_size  = st->st_size;
	inode->seen_at = dfs_obj_seen_at(obj);
	inode->pages_at = inode->seen_at;
	dfuse_export_note(inode);
	*ret_inode = inode_insert(d, inode);
	return 0;
}

MAY_YIELD int
dfuse_inode_get_new(struct dfuse *d, struct dfuse_inode *parent, const char *name, dfs_obj_t *obj, const struct stat *st,
		    uint64_t ticket, struct dfuse_inode **ret_inode)
{
	bool is_cached = ticket != 0 && dfs_obj_is_cached(obj), is_created = dfs_obj_is_created(obj);
	int  rc = dfuse_inode_get(d, parent, name, obj, st, is_cached ? ticket : 0, ret_inode);

	if (rc == 0 && !is_cached && is_created && name != NULL)
		readlease_attrs_created(*ret_inode, parent, ticket);
	return rc;
}

/** Finds the root of the container that directory @obj stands for. ENODATA: it stands for none | ENOENT: that is gone */
static MAY_YIELD int
follow_link(struct dfuse *d, dfs_obj_t *obj, struct dfuse_inode *parent, struct dfuse_inode **ret_inode)
{
	char               value[DUNS_MAX_XATTR_LEN];
	daos_size_t        bytes = sizeof(value);
	struct duns_attr_t attr  = {0};
	struct dfuse_pool *pool;
	struct dfuse_cont *cont;
	int                rc;

	if (dfuse_is_confined(d))
		return ENODATA;
	rc = dfs_xattr_get(parent->cont->dfs, obj, DUNS_XATTR_NAME, value, &bytes);
	if (rc != 0)
		return rc == ENODATA || rc == ERANGE ? ENODATA : rc;
	rc = duns_parse_attr(value, bytes, &attr);
	if (rc != 0 || attr.da_type != DAOS_PROP_CO_LAYOUT_POSIX)
		return ENODATA;
	rc = dfuse_pool_get(d, attr.da_pool, &pool);
	if (rc == 0)
		rc = dfuse_cont_get(d, pool, attr.da_cont, &cont);
	if (rc != 0)
		return rc;
	rc = dfuse_rollback_get_root(d, cont, ret_inode);
	return rc != 0 && dfuse_cont_is_destroyed(cont) ? ENOENT : rc;
}

static MAY_YIELD int
lookup_virtual(struct dfuse *d, struct dfuse_inode *parent, const char *name,
	       struct dfuse_inode **ret_inode)
{
	struct dfuse_pool *pool = parent->pool;
	struct dfuse_cont *cont;
	int                rc;

	if (parent->snaps_of != NULL) {
		rc = dfuse_snap_lookup(d, parent->snaps_of, name, &cont);
		if (rc == ENOENT && name[0] == '@')
			return dfuse_moment_lookup(d, parent, name, ret_inode);
		return rc == 0 ? dfuse_inode_get_cont(d, cont, ret_inode) : rc;
	}
	if (strlen(name) > DAOS_PROP_LABEL_MAX_LEN)
		return ENOENT;
	if (!daos_label_is_valid(name) && !daos_is_valid_uuid_string(name, UUID_SST_NONE))
		return ENOENT;
	if (pool == NULL) {
		rc = dfuse_pool_get(d, name, &pool);
		return rc == 0 ? dfuse_inode_get_pool(d, pool, ret_inode) : rc;
	}
	rc = dfuse_cont_get(d, pool, name, &cont);
	return rc == 0 ? dfuse_rollback_get_root(d, cont, ret_inode) : rc;
}

/** If another client replaces a file between our requests for its entry and for its size, the file looks truncated. */
static int
lookup_stored(struct dfuse_inode *parent, const char *name, const struct dfs_listed *listed, dfs_obj_t **ret_obj,
	      struct stat *ret_st)
{
	int flags = (parent->cont->read_only ? O_RDONLY : O_RDWR) | O_NOFOLLOW;

	for (unsigned nr = 0; nr < LOOKUP_TRY_NR; nr++) {
		int rc = listed != NULL && nr == 0
				 ? dfs_listed_open(parent->obj, listed, flags, ret_obj, ret_st)
				 : dfs_lookup_rel(parent->cont->dfs, parent->obj, name, flags, ret_obj, NULL, ret_st);

		if (rc != 0 || ret_st->st_size > 0 || dfs_obj_seen_at(*ret_obj) == 0)
			return rc;
		rc = dfs_obj_confirm(*ret_obj);
		if (rc != 0)
			(void)dfs_release(*ret_obj);
		if (rc != ENOENT)
			return rc;
	}
	return ESTALE;
}

/** The attributes that a lookup tells the kernel, after the engines have answered with @st. */
static MAY_YIELD void
lookup_attrs(struct dfuse_inode *inode, const struct stat *st, struct stat *ret_st)
{
	ult_rwlock_wrlock(&inode->lock);
	if (inode->behind != NULL) { /* the engines may have lacked a write */
		dfuse_inode_known(inode, ret_st);
	} else {
		*ret_st = *st;
		ret_st->st_ino = dfuse_inode_number(inode->cont, st->st_ino);
		ret_st->st_nlink = inode->st.st_nlink;
	}
	ult_rwlock_unlock(&inode->lock);
}

/** @param listed  what a page has of the name, or NULL. @param ticket  from before that page was read, or from now */
static MAY_YIELD int
lookup_in_cont(struct dfuse *d, struct dfuse_inode *parent, const char *name, const struct dfs_listed *listed, uint64_t ticket,
	       struct dfuse_inode **ret_inode, struct stat *ret_st)
{
	struct stat st;
	dfs_obj_t  *obj;
	int         rc = lookup_stored(parent, name, listed, &obj, &st);

	if (rc == ENOENT && UNLIKELY(dfuse_snap_is_dir(d, parent, name))) {
		rc = dfuse_snap_dir(d, parent->cont, ret_inode);
		return rc == 0 ? dfuse_inode_stat(*ret_inode, ret_st) : rc;
	}
	if (rc != 0)
		return dfuse_moment_errno(parent, rc);
	/* In a snapshot a link is an ordinary directory. It would otherwise lead to present files, which programs can delete. */
	if (S_ISDIR(st.st_mode) && parent->cont->live == NULL && (listed == NULL || !listed->is_whole || listed->has_duns)) {
		rc = follow_link(d, obj, parent, ret_inode);
		if (rc != ENODATA && rc != ENOENT) { /* of a container that is gone the directory is left, to be removed */
			(void)dfs_release(obj);
			return rc == 0 ? dfuse_inode_stat(*ret_inode, ret_st) : rc;
		}
	}
	rc = dfuse_inode_get(d, parent, name, obj, &st, ticket, ret_inode);
	if (rc == 0)
		lookup_attrs(*ret_inode, &st, ret_st);
	return rc;
}

/** A directory whose name is still leased needs only new attributes. Returns a reference, or NULL. */
static MAY_YIELD struct dfuse_inode *
subdir_refresh(struct dfuse *d, struct dfuse_inode *parent, const char *name, struct stat *ret_st)
{
	daos_obj_id_t        oid;
	bool                 is_present = readlease_name_find(parent, name, &oid) == READLEASE_NAME_PRESENT;
	struct dfuse_ientry *e = is_present ? dfuse_itable_find(d->itable, parent->cont, oid) : NULL;
	struct dfuse_inode  *inode = e == NULL ? NULL : CONTAINER_OF(e, struct dfuse_inode, ie);

	if (inode == NULL || (S_ISDIR(inode->st.st_mode) && dfuse_inode_stat(inode, ret_st) == 0 && !inode->lost_name &&
			      readlease_name_find(parent, name, &oid) == READLEASE_NAME_PRESENT && dfs_same_oid(oid, e->oid)))
		return inode;
	dfuse_inode_put(d, inode, 1);
	return NULL;
}

static bool
inode_exists(struct dfuse *d, const struct dfuse_cont *cont, daos_obj_id_t oid)
{
	struct dfuse_ientry *e = dfuse_itable_find(d->itable, cont, oid);

	if (e != NULL)
		dfuse_inode_put(d, CONTAINER_OF(e, struct dfuse_inode, ie), 1);
	return e != NULL;
}

/** One request brings the entry, and the size of a small file that is on the same target. */
static MAY_YIELD int
lookup_surveyed(struct dfuse *d, struct dfuse_inode *parent, const char *name, struct dfuse_inode **ret_inode, struct stat *ret_st)
{
	uint64_t            ticket = readlease_ticket(parent->cont);
	struct dfs_listing *page = NULL;
	int                 rc;

	*ret_inode = subdir_refresh(d, parent, name, ret_st);
	if (*ret_inode != NULL)
		return 0;
	rc = dfuse_snap_is_dir(d, parent, name) ? ENOTSUP : dfs_listing_read_name(parent->obj, name, &page);
	if (rc != 0 && rc != ENOTSUP)
		return dfuse_moment_errno(parent, rc);
	if (page != NULL && S_ISDIR(page->names[0].entry.mode))
		page->names[0].is_counted = inode_exists(d, parent->cont, page->names[0].entry.oid);
	rc = lookup_in_cont(d, parent, name, page == NULL ? NULL : page->names, ticket, ret_inode, ret_st);
	dfs_listing_free(page);
	return rc;
}

MAY_YIELD int
dfuse_lookup(struct dfuse *d, struct dfuse_inode *parent, const char *name, struct dfuse_inode **ret_inode, struct stat *ret_st)
{
	int rc;

	if (parent->cont != NULL)
		return lookup_surveyed(d, parent, name, ret_inode, ret_st);
	rc = lookup_virtual(d, parent, name, ret_inode);
	return rc == 0 ? dfuse_inode_stat(*ret_inode, ret_st) : rc;
}

MAY_YIELD int
dfuse_lookup_listed(struct dfuse *d, struct dfuse_inode *parent, const struct dfs_listed *listed, uint64_t ticket,
		    struct dfuse_inode **ret_inode, struct stat *ret_st)
{
	return lookup_in_cont(d, parent, listed->name, listed, listed->has_usage && !listed->is_leased ? 0 : ticket, ret_inode,
			      ret_st);
}

/** May inode->st be used without asking the engines? With the lock held. */
static bool
attrs_are_fresh(struct dfuse_inode *inode)
{
	enum readlease_attrs state = inode->cont->readlease == NULL ? READLEASE_ATTRS_ADJUSTED : readlease_attrs_state(inode);

	if (state == READLEASE_ATTRS_EXACT)
		return inode->st_until_ns != 0;
	return state == READLEASE_ATTRS_ADJUSTED && plat_now_ns() < inode->st_until_ns;
}

MAY_YIELD int
dfuse_lookup_leased(struct dfuse *d, struct dfuse_inode *parent, const char *name, struct dfuse_inode **ret_inode,
		    struct stat *ret_st)
{
	daos_obj_id_t             oid;
	enum readlease_name_state state = readlease_name_find(parent, name, &oid);
	struct dfuse_ientry      *e = state == READLEASE_NAME_PRESENT ? dfuse_itable_find(d->itable, parent->cont, oid) : NULL;
	struct dfuse_inode       *inode;
	bool                      is_known;

	if (e == NULL)
		return state == READLEASE_NAME_MISSING ? ENOENT : EAGAIN;
	inode = CONTAINER_OF(e, struct dfuse_inode, ie);
	ult_rwlock_wrlock(&inode->lock);
	is_known = !inode->gone_set && !inode->gone.found && !inode->lost_name && attrs_are_fresh(inode);
	if (is_known)
		dfuse_inode_known(inode, ret_st);
	ult_rwlock_unlock(&inode->lock);
	if (!is_known) {
		dfuse_inode_put(d, inode, 1);
		return EAGAIN;
	}
	*ret_inode = inode;
	return 0;
}

void
dfuse_entry_fill(struct dfuse_inode *inode, const struct stat *st, struct fuse_entry_param *ret_entry)
{
	const struct dfuse_caching *c = inode->cont == NULL ? NULL : &inode->cont->caching;

	*ret_entry = (struct fuse_entry_param){.ino = dfuse_node_of(inode), .attr = *st};
	inode->used_at = plat_now_ns();
	restart_node_count(inode, 1);
	if (!(ret_entry->ino & 1) && inode->record != NULL)
		ret_entry->generation = inode->generation;
	else if (!(ret_entry->ino & 1)) /* addresses are used again: an old handle must not open another file */
		ret_entry->generation = (dfs_oid2ino(inode->ie.oid) + (uintptr_t)inode->ie.space) * 0x9e3779b97f4a7c15ULL >> 32;
	if (c == NULL)
		return;
	ret_entry->attr_timeout = dfuse_attr_timeout(inode);
	if (is_cont_root(inode))
		ret_entry->entry_timeout = MIN_OF(c->dentry_dir_sec, ROOT_NAME_SEC);
	else if (inode->cont->live != NULL)
		ret_entry->entry_timeout = S_ISDIR(st->st_mode) ? c->dentry_dir_sec : c->dentry_sec;
}

/* ---- attributes ---- */

/** With the write lock held: what has no name any more has its last attributes, and its own size. */
static int
stat_gone(struct dfuse_inode *inode, struct stat *ret_st)
{
	uint64_t ticket = readlease_ticket(inode->cont);
	int      rc;

	*ret_st = inode->st;
	ret_st->st_nlink = 0;
	rc = dfs_stat_data(inode->cont->dfs, inode->obj, ret_st);
	if (rc != 0 || inode->cont->readlease == NULL)
		return rc;
	if (dfuse_behind_overtakes(inode, ticket))
		ret_st->st_size = MAX_OF(ret_st->st_size, dfuse_file_size(inode));
	dfuse_pages_note_size(inode, dfuse_file_size_max(inode), ret_st->st_size);
	inode->st.st_size = ret_st->st_size;
	inode->seen_at = MAX_OF(inode->seen_at, dfs_obj_seen_at(inode->obj));
	return 0;
}

/** Under a read lease, this time matters only for attributes that a change of this mount has adjusted. */
static uint32_t
attrs_sec(const struct dfuse_cont *cont)
{
	return cont->readlease != NULL && cont->caching.attr_sec == DFUSE_FOREVER_SEC ? ADJUSTED_SEC : cont->caching.attr_sec;
}

void
dfuse_inode_learn(struct dfuse_inode *inode, const struct stat *st, uint64_t ticket)
{
	nlink_t link_nr = S_ISDIR(st->st_mode) ? dfuse_subdirs_links(inode, st) : st->st_nlink;
	off_t   size_before = dfuse_file_size_max(inode);

	if (inode->st.st_uid != st->st_uid)
		inode->past_owners |= dfuse_owner_bit(inode->st.st_uid);
	if (inode->st.st_uid != st->st_uid || inode->st.st_gid != st->st_gid)
		inode->readlease.owner_ticket = readlease_ticket(inode->cont);
	inode->st          = *st;
	inode->st.st_nlink = link_nr;
	inode->st.st_ino = dfuse_inode_number(inode->cont, st->st_ino);
	inode->asked_ns = plat_now_ns();
	if (dfuse_behind_overtakes(inode, ticket))
		inode->st.st_size = MAX_OF(st->st_size, dfuse_file_size(inode));
	else
		__atomic_store_n(&inode->written_bytes, 0, __ATOMIC_RELAXED);
	dfuse_pages_note_size(inode, size_before, inode->st.st_size);
	/* The reply may include a change of ours that is still in flight, and later ones of others. For files, seen_at tells. */
	if (S_ISDIR(st->st_mode) && readlease_may_be_changing(inode))
		inode->learnt_at = DAOS_EPOCH_MAX;
	else
		(void)!dfs_obj_changed_at(inode->obj, &inode->learnt_at, &(struct timespec){0});
	inode->st_until_ns = inode->asked_ns + attrs_sec(inode->cont) * NSEC_PER_SEC;
	readlease_attrs_learnt(inode, st->st_size, ticket);
	restart_node_save(inode);
}

/**
 * Is a change of ours missing in what was learnt? If it is not, others may have set an earlier time since.
 * Times decide only for a change that may have overtaken the reply, because a learnt time can lie in the future.
 */
static bool
is_news(const struct dfuse_inode *inode, daos_epoch_t epoch, const struct timespec *mtime)
{
	return epoch > MAX_OF(inode->set_at, inode->seen_at) &&
	       (epoch > inode->learnt_at ||
		dfs_is_later(mtime, S_ISDIR(inode->st.st_mode) ? &inode->st.st_ctim : &inode->st.st_mtim));
}

void
dfuse_inode_known(struct dfuse_inode *inode, struct stat *ret_st)
{
	struct stat    *st = &inode->st;
	struct timespec mtime;
	daos_epoch_t    epoch;

	if (S_ISREG(st->st_mode) && __atomic_load_n(&inode->wrote, __ATOMIC_RELAXED)) {
		uint64_t written = __atomic_exchange_n(&inode->written_bytes, 0, __ATOMIC_RELAXED);

		/* what was written since then is somewhere in it */
		st->st_size = MAX_OF(st->st_size, dfuse_file_size(inode));
		st->st_blocks = MIN_OF(st->st_blocks + (blkcnt_t)(written + 511) / 512, (st->st_size + 511) / 512);
	}
	if (dfs_obj_changed_at(inode->obj, &epoch, &mtime) == 0 && is_news(inode, epoch, &mtime) &&
	    !readlease_attrs_have_own_changes(inode)) {
		st->st_mtim = mtime;
		if (dfs_is_later(&mtime, &st->st_ctim))
			st->st_ctim = mtime;
	}
	*ret_st = *st;
}

void
dfuse_inode_changed(struct dfuse_inode *inode)
{
	struct stat st;

	dfuse_inode_known(inode, &st); /* applies earlier changes */
	inode->st.st_ctim = inode->cont == NULL ? dfs_now() : dfs_ctime_now(inode->cont->dfs);
	restart_node_save(inode);
}

int
dfuse_inode_ask(struct dfuse_inode *inode)
{
	off_t       believed = dfuse_file_size(inode);
	uint64_t    ticket = readlease_ticket(inode->cont);
	struct stat st;
	int         rc;

	rc = dfs_ostat(inode->cont->dfs, inode->obj, &st);
	if (rc == 0) {
		bool is_cut = st.st_size < believed && !dfuse_behind_overtakes(inode, ticket); /* by another client */

		if (dfs_obj_relocate(inode->obj)) {
			inode->lost_name = true;
			ticket = 0; /* the place that it has now may be newer than the attributes */
		}
		if (S_ISDIR(st.st_mode) && st.st_nlink >= DFUSE_NEW_DIR_LINKS) /* it was counted under the inode's lock */
			inode->subdirs = (struct dfuse_subdirs){0};
		if (st.st_nlink == 0 && !inode->gone.found)
			inode->lost_name = true;
		dfuse_inode_learn(inode, &st, ticket);
		if (is_cut && inode->cached_nr == 0)
			__atomic_compare_exchange_n(&inode->kernel_size, &believed, st.st_size, false, __ATOMIC_RELAXED,
						    __ATOMIC_RELAXED);
		inode->seen_at = MAX_OF(inode->seen_at, dfs_obj_seen_at(inode->obj));
	}
	return dfuse_moment_errno(inode, rc);
}

MAY_YIELD int
dfuse_inode_stat(struct dfuse_inode *inode, struct stat *ret_st)
{
	int rc = 0;

	if (inode->cont == NULL) {
		*ret_st = inode->st;
		return 0;
	}
	ult_rwlock_wrlock(&inode->lock);
	if (inode->gone_set) {
		rc = stat_gone(inode, ret_st);
	} else {
		if (!attrs_are_fresh(inode))
			rc = dfuse_inode_ask(inode);
		if (rc == 0)
			dfuse_inode_known(inode, ret_st);
	}
	ult_rwlock_unlock(&inode->lock);
	return rc;
}

/** The rule of relatime, but once for each change: else a time in the future would make every read a write. */
static bool
atime_is_due(const struct dfuse_inode *inode, const struct stat *st, struct timespec now)
{
	struct timespec changed = st->st_ctim;

	changed.tv_nsec += KERNEL_LAG_NS;
	if (changed.tv_nsec >= (long)NSEC_PER_SEC)
		changed = (struct timespec){changed.tv_sec + (changed.tv_sec < INT64_MAX), changed.tv_nsec - (long)NSEC_PER_SEC};
	return st->st_atim.tv_sec <= now.tv_sec - DAY_SEC ||
	       (!dfs_is_later(&st->st_atim, &changed) && dfs_is_later(&st->st_ctim, &inode->read_ctime));
}

MAY_YIELD void
dfuse_inode_accessed(struct dfuse *d, struct dfuse_inode *inode, int flags)
{
	struct timespec now;
	struct stat     st;
	bool            is_due;

	if (!d->args.atime || inode->cont == NULL || inode->cont->read_only || (flags & O_NOATIME) ||
	    (flags & O_ACCMODE) == O_WRONLY)
		return;
	now = dfs_now();
	ult_rwlock_wrlock(&inode->lock);
	dfuse_inode_known(inode, &st);
	is_due = (d->args.strict_atime || atime_is_due(inode, &st, now)) && !(S_ISDIR(st.st_mode) && d->args.no_dir_atime);
	if (is_due) {
		if (!inode->gone_set)
			(void)!dfs_accessed(inode->cont->dfs, inode->obj, now); /* no reason for a read to fail */
		inode->st.st_atim = now;
		inode->read_ctime = st.st_ctim;
	}
	ult_rwlock_unlock(&inode->lock);
	if (is_due) /* the kernel asks again only after reads that came here */
		dfuse_attrs_drop(d, inode);
}

/* ---- opening, closing, losing the name ---- */

/** The caller holds the inode's write lock. */
static void
dfuse_inode_check_invariants(const struct dfuse_inode *inode)
{
	D_ASSERT(inode->open_nr <= INT32_MAX); /* the count has not wrapped below zero */
	D_ASSERT(inode->writer_nr <= inode->open_nr && inode->cached_nr <= inode->open_nr && inode->reader_nr <= inode->open_nr);
	D_ASSERT(inode->wb_writer_nr <= inode->writer_nr && inode->wb_writer_nr <= inode->cached_nr);
	D_ASSERT(!inode->gone.found || inode->open_nr > 0 || inode->is_tmpfile); /* invariant 3 */
}

/** Count one open more, or less, with the lock held. */
static void
count_open(struct dfuse_inode *inode, uint64_t fh, int by)
{
	inode->open_nr += (uint32_t)by;
	if (S_ISREG(inode->st.st_mode) && !inode->cont->exported) /* a closed file is only reached by its name */
		dfs_obj_follow_renames(inode->obj, inode->open_nr > 0);
	if ((fh & DFUSE_FH_WRITES) && __atomic_add_fetch(&inode->writer_nr, (uint32_t)by, __ATOMIC_RELAXED) == 0)
		inode->has_written_back = false;
	if (fh & DFUSE_FH_READS)
		inode->reader_nr += (uint32_t)by;
	if (inode->reader_nr == 0 || !(fh & DFUSE_FH_PAST)) /* a mapping of a direct descriptor shares the pages of the others */
		inode->may_be_mapped = inode->reader_nr > 0;
	if (fh & DFUSE_FH_PAST)
		return;
	inode->cached_nr += (uint32_t)by;
	if (fh & DFUSE_FH_WRITES)
		__atomic_fetch_add(&inode->wb_writer_nr, (uint32_t)by, __ATOMIC_RELAXED);
}

MAY_YIELD int
dfuse_inode_open(struct dfuse *d, struct dfuse_inode *inode, uint64_t fh)
{
	int rc = S_ISREG(inode->st.st_mode) ? dfs_session_pin(inode->obj) : 0;

	if (rc != 0)
		return rc == ENOENT ? ESTALE : rc;
	if (S_ISREG(inode->st.st_mode))
		dfuse_wal_open(d, inode);
	if (fh & DFUSE_FH_WRITES)
		dfuse_mark_set(d, inode);
	ult_rwlock_wrlock(&inode->lock);
	if (inode->gone_set && inode->open_nr == 0 && !(fh & DFUSE_FH_GONE))
		rc = ESTALE;
	else
		count_open(inode, fh, 1);
	D_CHECK_INVARIANTS(dfuse_inode_check_invariants(inode));
	ult_rwlock_unlock(&inode->lock);
	if (rc == 0) {
		dfuse_itable_get(d->itable, &inode->ie);
		d->open_nr++;
		readlease_pages_used(inode);
	} else if (S_ISREG(inode->st.st_mode)) {
		dfs_session_unpin(inode->obj);
	}
	return rc;
}

MAY_YIELD void
dfuse_inode_close(struct dfuse *d, struct dfuse_inode *inode, uint64_t fh)
{
	struct dfs_gone gone = {0};
	int             rc;

	if (inode->obj != NULL)
		dfs_quota_settle(inode->obj);
	ult_rwlock_wrlock(&inode->lock);
	count_open(inode, fh, -1);
	if (inode->open_nr == 0) {
		inode->close_ns = plat_now_ns();
		if (inode->wrote && inode->cont != NULL) {
			struct stat st;

			dfuse_inode_known(inode, &st); /* stays in inode->st */
		}
		inode->wrote = false;
		gone = inode->gone;
		gone.bytes = (daos_size_t)inode->st.st_size;
		inode->gone_set |= gone.found;
		/* A cached removal can be lost, so only the list says what may be freed. The next daemon must not add to it. */
		inode->may_have_name |= gone.found && gone.kind == DFS_ORPHAN_REMOVED;
		inode->gone.found = false; /* what is destroyed now */
		restart_node_save(inode);
	}
	D_CHECK_INVARIANTS(dfuse_inode_check_invariants(inode));
	ult_rwlock_unlock(&inode->lock);
	if (S_ISREG(inode->st.st_mode))
		dfs_session_unpin(inode->obj);
	rc = inode->cont == NULL || dfuse_cont_is_stale(inode->cont) ? 0 : dfs_gone_destroy(inode->cont->dfs, &gone);
	if (rc != 0)
		D_ERROR("cannot free the space of an unlinked file: %s\n", strerror(rc));
	if (inode->cont != NULL && (fh & DFUSE_FH_WRITES))
		dfs_reaper_search_soon(inode->cont->dfs);
	d->open_nr--;
	dfuse_inode_put(d, inode, 1);
}

MAY_YIELD void
dfuse_inode_gone(struct dfuse *d, struct dfuse_cont *cont, struct dfs_gone *gone)
{
	struct dfuse_ientry *e = dfuse_itable_find(d->itable, cont, gone->oid);
	struct dfuse_inode  *inode;
	bool                 is_kept = !gone->found;

	gone->stays_charged = dfs_may_have_quotas(cont->dfs);
	if (gone->found && cont->exported)
		(void)!dfs_place_forget(cont->dfs, gone); /* else a check does */
	if (e == NULL)
		return;
	inode = CONTAINER_OF(e, struct dfuse_inode, ie);
	ult_rwlock_wrlock(&inode->lock);
	if (gone->found) {
		if (cont->readlease != NULL && readlease_attrs_state(inode) == READLEASE_ATTRS_UNLEASED)
			inode->pages_doubted = true; /* another client may have written to it */
		is_kept = inode->open_nr > 0 && gone->kind != DFS_ORPHAN_NONE;
		inode->gone_set = !is_kept;
		gone->bytes = (daos_size_t)inode->st.st_size;
		inode->gone = *gone;
		inode->gone.found = inode->open_nr > 0; /* then it is freed when it is closed */
		gone->found = inode->open_nr == 0;
		restart_node_save(inode);
	}
	if (is_kept) {
		inode->st_until_ns = 0; /* it has one link less */
		dfuse_inode_changed(inode);
	}
	ult_rwlock_unlock(&inode->lock);
	if (is_kept)
		readlease_attrs_forget(inode);
	dfuse_inode_put(d, inode, 1);
}
