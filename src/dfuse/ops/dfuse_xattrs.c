/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Requests about extended attributes. The root of each container has "user.daos", which says what
 * container it is, so that paths in a mount can be resolved (daos_uns.h); nobody stored it there. A snapshot has none: it is
 * no container that can be opened.
 */
#include "dfuse/dfuse.h"

#include <daos_uns.h>
#include "dfs/dfs_acl.h"
#include "dfuse/ops/dfuse_names.h"
#include "dfuse/kernel/dfuse_ring.h"
#include "dfuse/dfuse_top.h"
#include "dfuse/restart/restart.h"
#include "dfuse/dfuse_moment.h"
#include "dfuse/ops/dfuse_permit.h"

#define CAPS_XATTR "security.capability"

/** Attributes that are not stored: those to which other file systems give a meaning, and the one of dfuse_ring.c. */
static bool
is_refused(const char *name)
{
	return (strncmp(name, "system.", 7) == 0 && !dfs_acl_is_name(name)) || strcmp(name, DFUSE_NUDGE_XATTR) == 0;
}

/** The kernel and ls(1) ask for ACLs and security attributes all the time. A flag in the entry saves those requests. */
static bool
is_known_missing(const struct dfuse_inode *inode, const char *name)
{
	if (S_ISLNK(inode->st.st_mode) && !dfs_acl_is_name(name)) /* the entry of a symbolic link has no flags */
		return false;
	return dfs_xattr_is_flagged(name) && (inode->cont == NULL || inode->gone_set || !dfs_obj_may_have_acl(inode->obj));
}

/** The kernel asks without checking its attributes first, and caches a missing ACL until it is told to drop them. */
static MAY_YIELD void
flag_renew(struct dfuse_inode *inode, const char *name)
{
	struct stat st;

	if (inode->cont == NULL || inode->cont->readlease == NULL || !dfs_xattr_is_flagged(name))
		return;
	if (!inode->gone_set && readlease_attrs_state(inode) == READLEASE_ATTRS_UNLEASED)
		(void)!dfuse_inode_stat(inode, &st); /* after an error, the old flag is all that is known */
	if (dfs_acl_is_name(name))
		readlease_acl_tell(inode);
}

static bool
is_cont_root(const struct dfuse_inode *inode)
{
	return inode->cont != NULL && inode->cont->live == NULL && dfs_oid2ino(inode->ie.oid) == 1;
}

/** A link in a snapshot names no container. Commands that get its path would modify or destroy the present one. */
static bool
hides_links(const struct dfuse *d, const struct dfuse_inode *inode)
{
	return dfuse_is_confined(d) || (inode->cont != NULL && inode->cont->live != NULL);
}

/** Takes the name of a link's attribute out of a list of names. Returns the new size. */
static size_t
link_unlist(char *list, size_t bytes)
{
	for (size_t at = 0, name_bytes; at < bytes; at += name_bytes) {
		name_bytes = strlen(list + at) + 1;
		if (strcmp(list + at, DUNS_XATTR_NAME) == 0) {
			memmove(list + at, list + at + name_bytes, bytes - at - name_bytes);
			return bytes - name_bytes;
		}
	}
	return bytes;
}

static void
reply_value(fuse_req_t req, const void *value, size_t bytes, size_t room)
{
	if (room == 0)
		fuse_reply_xattr(req, bytes);
	else if (bytes > room)
		dfuse_reply_err(req, ERANGE);
	else
		fuse_reply_buf(req, value, bytes);
}

static void
reply_link(fuse_req_t req, const struct dfuse_cont *cont, size_t room)
{
	char text[DUNS_MAX_XATTR_LEN], pool[DAOS_UUID_STR_SIZE], uuid[DAOS_UUID_STR_SIZE];

	uuid_unparse_lower(cont->pool->uuid, pool);
	uuid_unparse_lower(cont->uuid, uuid);
	snprintf(text, sizeof(text), "DAOS.POSIX://%s/%s", pool, uuid);
	reply_value(req, text, strlen(text), room);
}

MAY_YIELD void
dfuse_op_getxattr(fuse_req_t req, fuse_ino_t ino, const char *name, size_t size)
{
	struct dfuse_inode *inode = dfuse_inode_of(dfuse_of(req), ino);
	daos_size_t         bytes = size;
	void               *value = NULL;
	int                 rc;

	flag_renew(inode, name);
	if (is_known_missing(inode, name) || (hides_links(dfuse_of(req), inode) && strcmp(name, DUNS_XATTR_NAME) == 0)) {
		dfuse_reply_err(req, ENODATA);
		return;
	}
	if (inode->cont == NULL || is_refused(name)) {
		dfuse_reply_err(req, strncmp(name, "system.", 7) == 0 ? EOPNOTSUPP : ENODATA);
		return;
	}
	if (is_cont_root(inode) && strcmp(name, DUNS_XATTR_NAME) == 0) {
		reply_link(req, inode->cont, size);
		return;
	}
	if (size > 0) {
		value = malloc(size);
		if (value == NULL) {
			dfuse_reply_err(req, ENOMEM);
			return;
		}
	}
	ult_rwlock_rdlock(&inode->lock);
	rc = inode->gone_set ? ENODATA : dfs_xattr_get(inode->cont->dfs, inode->obj, name, value, &bytes);
	ult_rwlock_unlock(&inode->lock);
	if (rc != 0)
		dfuse_reply_err(req, dfuse_moment_errno(inode, rc));
	else
		reply_value(req, value, bytes, size);
	free(value);
}

MAY_YIELD void
dfuse_op_listxattr(fuse_req_t req, fuse_ino_t ino, size_t size)
{
	struct dfuse_inode *inode = dfuse_inode_of(dfuse_of(req), ino);
	daos_size_t         bytes = size;
	char               *list  = size == 0 ? NULL : malloc(size);
	int                 rc    = 0;

	if (size > 0 && list == NULL)
		rc = ENOMEM;
	if (inode->cont != NULL) /* the list does not say whose it is, so an open file must first be found */
		(void)!dfuse_name_confirm(inode);
	ult_rwlock_rdlock(&inode->lock);
	if (inode->cont == NULL || inode->gone_set)
		bytes = 0;
	else if (rc == 0)
		rc = dfs_xattr_list(inode->cont->dfs, inode->obj, list, &bytes);
	if (rc == 0 && list != NULL && hides_links(dfuse_of(req), inode))
		bytes = link_unlist(list, bytes);
	if (rc == ERANGE && size == 0) /* that was the question */
		rc = 0;
	ult_rwlock_unlock(&inode->lock);
	if (rc != 0)
		dfuse_reply_err(req, dfuse_moment_errno(inode, rc));
	else
		reply_value(req, list, bytes, size);
	free(list);
}

/* ---- a directory becomes a container's root, or ceases to be one ---- */

struct forget_job {
	struct fuse_session *session;
	fuse_ino_t           parent;
	char                 name[DFS_MAX_NAME + 1];
};

/** The kernel waits for whoever holds the parent, who may wait for us: not on a worker. */
static int
forget_run(void *arg)
{
	struct forget_job *job = arg;

	return fuse_lowlevel_notify_inval_entry(job->session, job->parent, job->name, strlen(job->name));
}

MAY_YIELD int
dfuse_name_forget(struct dfuse *d, struct dfuse_inode *inode)
{
	struct forget_job    job = {.session = d->session};
	struct dfuse_ientry *e;
	daos_obj_id_t        oid;
	int                  rc;

	ult_rwlock_rdlock(&inode->lock);
	snprintf(job.name, sizeof(job.name), "%s", dfs_obj_where(inode->obj, &oid));
	ult_rwlock_unlock(&inode->lock);
	e = dfuse_itable_find(d->itable, inode->cont, oid);
	if (e == NULL)
		return 0;
	job.parent = dfuse_ino_of(d, CONTAINER_OF(e, struct dfuse_inode, ie));
	/* Otherwise dfuse would answer the kernel's next lookup from its own memory. */
	readlease_name_removed(CONTAINER_OF(e, struct dfuse_inode, ie), job.name);
	rc = ult_offload(forget_run, &job);
	dfuse_inode_put(d, CONTAINER_OF(e, struct dfuse_inode, ie), 1);
	return rc == -ENOENT ? 0 : -rc;
}

static MAY_YIELD void
link_changed(struct dfuse *d, struct dfuse_inode *inode)
{
	int rc = dfuse_name_forget(d, inode);

	if (rc != 0)
		D_WARN("the new container link appears only after the kernel's cache expires: %s\n", strerror(rc));
}

MAY_YIELD void
dfuse_op_setxattr(fuse_req_t req, fuse_ino_t ino, const char *name, const char *value, size_t size,
		  int flags)
{
	struct dfuse_inode *inode = dfuse_inode_of(dfuse_of(req), ino);
	int                 rc;

	if (inode->cont == NULL || is_refused(name) ||
	    ((is_cont_root(inode) || dfuse_is_confined(dfuse_of(req))) && strcmp(name, DUNS_XATTR_NAME) == 0)) {
		dfuse_reply_err(req, EOPNOTSUPP);
		return;
	}
	if (dfs_acl_is_name(name)) {
		dfuse_reply_err(req, dfuse_inode_error(dfuse_acl_set(req, inode, name, value, size)));
		return;
	}
	ult_rwlock_wrlock(&inode->lock);
	rc = dfs_xattr_set(inode->cont->dfs, inode->obj, name, value, size, flags);
	inode->lacks_caps = false;
	if (rc == 0)
		dfuse_inode_changed(inode);
	ult_rwlock_unlock(&inode->lock);
	if (rc == 0 && strcmp(name, DUNS_XATTR_NAME) == 0 && S_ISDIR(inode->st.st_mode))
		link_changed(dfuse_of(req), inode); /* before the answer: then it is seen at once */
	dfuse_reply_err(req, dfuse_inode_error(rc));
}

MAY_YIELD int
dfuse_caps_remove(struct dfuse_inode *inode)
{
	int rc;

	if (inode->lacks_caps || is_known_missing(inode, CAPS_XATTR))
		return 0;
	ult_rwlock_wrlock(&inode->lock);
	rc = dfs_xattr_get(inode->cont->dfs, inode->obj, CAPS_XATTR, NULL, &(daos_size_t){0});
	if (rc == 0 || rc == ERANGE)
		rc = dfs_xattr_remove(inode->cont->dfs, inode->obj, CAPS_XATTR);
	if (rc == ENODATA || rc == ENOENT)
		rc = 0;
	inode->lacks_caps = rc == 0;
	restart_node_save(inode);
	ult_rwlock_unlock(&inode->lock);
	return rc;
}

MAY_YIELD void
dfuse_op_removexattr(fuse_req_t req, fuse_ino_t ino, const char *name)
{
	struct dfuse_inode *inode = dfuse_inode_of(dfuse_of(req), ino);
	int                 rc    = ENODATA;

	if (inode->cont != NULL && !is_refused(name) && !is_known_missing(inode, name)) {
		rc = dfs_acl_is_name(name) ? dfuse_owner_confirm(inode, fuse_req_ctx(req)) : 0;
		ult_rwlock_wrlock(&inode->lock);
		if (rc == 0)
			rc = inode->gone_set ? ENODATA : dfs_xattr_remove(inode->cont->dfs, inode->obj, name);
		if (rc == 0)
			dfuse_inode_changed(inode);
		ult_rwlock_unlock(&inode->lock);
	}
	dfuse_reply_err(req, rc == ENODATA && dfs_acl_is_name(name) ? 0 : dfuse_inode_error(rc));
}
