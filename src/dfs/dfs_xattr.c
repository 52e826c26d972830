/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Extended attributes: akeys "x:" + name of the entry's dkey, single values of a tag byte and the
 * attribute's bytes, so that an empty attribute is not an empty value, which would be none.
 */
#include "dfs/writeback/wb_ops.h"

#include <sys/xattr.h>
#include "dfs/dfs_acl.h"
#include "dfs/dfs_ctime.h"

#define XATTR_AKEY_BYTES (sizeof(DFS_XATTR_PREFIX) + DFS_MAX_XATTR_NAME)
#define XATTR_LIST_NR    64
#define ACL_USUAL_BYTES  1024

static int
akey_make(const char *name, char akey[XATTR_AKEY_BYTES])
{
	if (name == NULL || name[0] == '\0')
		return EINVAL;
	if (strnlen(name, DFS_MAX_XATTR_NAME + 1) > DFS_MAX_XATTR_NAME)
		return ERANGE;
	snprintf(akey, XATTR_AKEY_BYTES, "%s%s", DFS_XATTR_PREFIX, name);
	return 0;
}

static bool
is_security_name(const char *name)
{
	return strncmp(name, "security.", strlen("security.")) == 0;
}

bool
dfs_xattr_is_flagged(const char *name)
{
	return dfs_acl_is_name(name) || is_security_name(name);
}

/** Is it known, without asking, to have none? */
static bool
has_none(dfs_obj_t *obj)
{
	struct dfs_entry entry;
	bool             plain;

	return wb_entry_get(obj, &entry, &plain) == 0 && plain;
}

/* ---- listing ---- */

/** Of @names [nr], those that have a value. */
static int
each_with_value(daos_handle_t oh, daos_handle_t th, d_iov_t *dkey, char (*names)[XATTR_AKEY_BYTES], uint32_t nr,
		dfs_xattr_cb_t cb, void *arg)
{
	daos_iod_t iods[XATTR_LIST_NR];
	int        rc;

	for (uint32_t i = 0; i < nr; i++) {
		iods[i] = (daos_iod_t){.iod_type = DAOS_IOD_SINGLE, .iod_size = DAOS_REC_ANY, .iod_nr = 1};
		d_iov_set(&iods[i].iod_name, names[i], strlen(names[i]));
	}
	rc = nr == 0 ? 0
		     : daos_der2errno(
			       daos_obj_fetch(oh, th, 0, dkey, nr, iods, NULL, NULL, NULL));
	for (uint32_t i = 0; rc == 0 && i < nr; i++)
		if (iods[i].iod_size > 0)
			rc = cb(arg, names[i], iods[i].iod_size);
	return rc;
}

/** The akeys of a listing that are attributes. */
static uint32_t
take_names(const daos_key_desc_t *kds, uint32_t nr, const char *buf,
	   char (*names)[XATTR_AKEY_BYTES], bool *has_inode)
{
	const size_t prefix = strlen(DFS_XATTR_PREFIX);
	uint32_t     taken  = 0;

	for (uint32_t i = 0; i < nr; buf += kds[i].kd_key_len, i++) {
		size_t len = kds[i].kd_key_len;

		*has_inode |= len == strlen(DFS_INODE_AKEY) && memcmp(buf, DFS_INODE_AKEY, len) == 0;
		if (len <= prefix || len >= XATTR_AKEY_BYTES ||
		    memcmp(buf, DFS_XATTR_PREFIX, prefix) != 0)
			continue;
		memcpy(names[taken], buf, len);
		names[taken++][len] = '\0';
	}
	return taken;
}

int
dfs_xattr_each(daos_handle_t parent_oh, daos_handle_t th, const char *name, dfs_xattr_cb_t cb, void *arg)
{
	const size_t buf_bytes = XATTR_LIST_NR * XATTR_AKEY_BYTES;
	char (*names)[XATTR_AKEY_BYTES] = malloc(2 * buf_bytes);
	char           *buf    = (char *)names + buf_bytes;
	daos_anchor_t   anchor = DAOS_ANCHOR_INIT;
	daos_key_desc_t kds[XATTR_LIST_NR];
	d_iov_t         dkey, iov;
	bool            has_inode = false;
	int             rc = 0;

	if (names == NULL)
		return ENOMEM;
	d_iov_set(&dkey, (char *)name, strlen(name));
	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		uint32_t    nr  = XATTR_LIST_NR;
		d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

		d_iov_set(&iov, buf, buf_bytes);
		rc = daos_der2errno(daos_obj_list_akey(parent_oh, th, &dkey, &nr, kds, &sgl,
						       &anchor, NULL));
		if (rc == 0)
			rc = each_with_value(parent_oh, th, &dkey, names,
					     take_names(kds, nr, buf, names, &has_inode), cb, arg);
	}
	free(names);
	return rc == 0 && !has_inode ? ENOENT : rc;
}

struct name_list {
	char       *buf;
	daos_size_t room, bytes;
};

static int
list_add(void *arg, const char *akey, daos_size_t bytes)
{
	struct name_list *list = arg;
	const char       *name = akey + strlen(DFS_XATTR_PREFIX);
	size_t            len  = strlen(name) + 1;

	(void)bytes;
	if (list->bytes + len <= list->room)
		memcpy(list->buf + list->bytes, name, len);
	list->bytes += len;
	return 0;
}

static int
list_at(dfs_obj_t *obj, daos_handle_t oh, const char *key, void *arg)
{
	struct name_list *list = arg;

	list->bytes = 0;
	return dfs_xattr_each(oh, DAOS_TX_NONE, key, list_add, list);
}

int
dfs_xattr_list(dfs_t *dfs, dfs_obj_t *obj, char *list, daos_size_t *size)
{
	struct name_list names;
	int              rc;

	if (dfs == NULL || obj == NULL || size == NULL)
		return EINVAL;
	names = (struct name_list){.buf = list, .room = list == NULL ? 0 : *size};
	rc = has_none(obj) ? 0 : dfs_with_entry(dfs, obj, DFS_USE_READ, list_at, &names);
	if (rc != 0 && rc != ENOENT) /* what is gone has none */
		return rc;
	rc = names.bytes > names.room ? ERANGE : 0;
	*size = names.bytes;
	return rc;
}

/* ---- one attribute ---- */

struct xattr {
	char        akey[XATTR_AKEY_BYTES];
	void       *value; /**< to change it: NULL removes it */
	daos_size_t bytes; /**< to get it: [in] room [out] its size */
	uint64_t    cond;  /**< to change it: 0, or DAOS_COND_AKEY_* */
};

static bool
is_access_acl(const struct xattr *x)
{
	return strcmp(x->akey, DFS_XATTR_PREFIX DFS_ACL_ACCESS) == 0;
}

/** The inode comes with it: without one the attribute is not missing, but elsewhere. */
static int
get_at(dfs_obj_t *obj, daos_handle_t oh, const char *key, void *arg)
{
	struct xattr *x = arg;
	uint8_t       tag, inode[DFS_INODE_BYTES] = {0};
	daos_recx_t   recx = {.rx_nr = sizeof(inode)};
	d_iov_t       dkey, iovs[3];
	d_sg_list_t   sgls[2] = {{.sg_nr = 2, .sg_iovs = iovs}, {.sg_nr = 1, .sg_iovs = &iovs[2]}};
	daos_iod_t    iods[2] = {{.iod_type = DAOS_IOD_SINGLE, .iod_size = DAOS_REC_ANY, .iod_nr = 1},
				 {.iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 1, .iod_recxs = &recx}};
	struct dfs_entry entry;
	int              rc;

	d_iov_set(&dkey, (char *)key, strlen(key));
	d_iov_set(&iods[0].iod_name, x->akey, strlen(x->akey));
	d_iov_set(&iods[1].iod_name, DFS_INODE_AKEY, strlen(DFS_INODE_AKEY));
	d_iov_set(&iovs[0], &tag, 1);
	d_iov_set(&iovs[1], x->value, x->bytes);
	d_iov_set(&iovs[2], inode, sizeof(inode));
	if (x->bytes == 0) /* only the sizes are fetched */
		iods[1].iod_size = DAOS_REC_ANY;
	rc = daos_obj_fetch(oh, DAOS_TX_NONE, 0, &dkey, 2, iods, x->bytes > 0 ? sgls : NULL, NULL, NULL);
	if (rc == -DER_REC2BIG && iods[0].iod_size > 0) {
		x->bytes = iods[0].iod_size - 1;
		return ERANGE;
	}
	if (rc != 0)
		return daos_der2errno(rc);
	dfs_inode_fields(inode, &entry);
	if (x->bytes > 0 && iods[1].iod_size != 0 && !dfs_same_oid(entry.oid, obj->oid))
		return ENOENT; /* another file has taken the name */
	if (iods[0].iod_size == 0)
		return iods[1].iod_size == 0 ? ENOENT : ENODATA;
	if (x->bytes > 0 && is_access_acl(x) && dfs_acl_is_valid(x->value, iods[0].iod_size - 1))
		dfs_acl_from_mode(x->value, iods[0].iod_size - 1, entry.mode);
	x->bytes = iods[0].iod_size - 1;
	return 0;
}

int
dfs_xattr_get(dfs_t *dfs, dfs_obj_t *obj, const char *name, void *value, daos_size_t *size)
{
	struct xattr x = {.value = value};
	int          rc;

	if (dfs == NULL || obj == NULL || size == NULL)
		return EINVAL;
	x.bytes = value == NULL ? 0 : *size;
	rc = akey_make(name, x.akey);
	if (rc != 0)
		return rc;
	rc = has_none(obj) ? ENODATA : dfs_with_entry(dfs, obj, DFS_USE_READ, get_at, &x);
	if (rc == 0 || rc == ERANGE)
		*size = x.bytes;
	return rc == ENOENT ? ENODATA : rc;
}

int
dfs_acl_load(dfs_obj_t *obj, const char *name, void **ret_acl, daos_size_t *ret_bytes)
{
	daos_size_t bytes = ACL_USUAL_BYTES;
	void       *acl = NULL;
	int         rc = obj->has_acl ? ERANGE : ENODATA;

	while (rc == ERANGE && bytes <= DFS_MAX_XATTR_LEN) {
		free(acl);
		acl = malloc(bytes);
		rc = acl == NULL ? ENOMEM : dfs_xattr_get(obj->dfs, obj, name, acl, &bytes);
	}
	if (rc == ERANGE || (rc == 0 && !dfs_acl_is_valid(acl, bytes))) {
		D_ERROR("%s of \"%s\" is damaged: set it again, or remove it\n", name, obj->name);
		rc = EIO;
	}
	*ret_acl = rc == 0 ? acl : NULL;
	*ret_bytes = rc == 0 ? bytes : 0;
	if (rc != 0)
		free(acl);
	return rc == ENODATA ? 0 : rc;
}

static int
set_args_check(dfs_t *dfs, dfs_obj_t *obj, const void *value, daos_size_t size, int flags)
{
	if (dfs == NULL || obj == NULL || (value == NULL && size > 0) ||
	    (flags & ~(XATTR_CREATE | XATTR_REPLACE)) || flags == (XATTR_CREATE | XATTR_REPLACE))
		return EINVAL;
	if (size > DFS_MAX_XATTR_LEN)
		return E2BIG;
	return dfs_write_check(dfs);
}

/** Of the field `size', only the byte with DFS_SIZE_ACL is written. Other clients may be changing the flags in the next byte. */
static void
size_extent_narrow(daos_recx_t *recxs, d_iov_t *iovs, unsigned nr)
{
	daos_recx_t size;

	dfs_field_extent(DFS_F_SIZE, &size);
	for (unsigned i = 0; i < nr; i++) {
		if (recxs[i].rx_idx == size.rx_idx) {
			recxs[i].rx_nr = 1;
			d_iov_set(&iovs[i], iovs[i].iov_buf, 1);
		}
	}
}

/** Value, change time and @fields of @entry in one update. Transaction @th has read the entry. */
static int
xattr_update(dfs_t *dfs, daos_handle_t oh, daos_handle_t th, const char *key, const struct xattr *x, uint32_t fields,
	     struct dfs_entry *entry)
{
	uint8_t     bytes[DFS_INODE_BYTES], tag = DFS_XATTR_TAG;
	daos_recx_t recxs[DFS_F_NR];
	d_iov_t     dkey, value_iovs[2], inode_iovs[DFS_F_NR];
	d_sg_list_t sgls[2] = {{.sg_nr = x->bytes > 0 ? 2 : 1, .sg_iovs = value_iovs}, {.sg_iovs = inode_iovs}};
	daos_iod_t  iods[2] = {{.iod_type = DAOS_IOD_SINGLE, .iod_size = x->bytes + 1, .iod_nr = 1},
			       {.iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_recxs = recxs}};

	entry->ctime = dfs_ctime_now(dfs);
	dfs_inode_encode(entry, bytes);
	iods[1].iod_nr = sgls[1].sg_nr = dfs_fields_extents(fields | DFS_FIELDS_CTIME, bytes, recxs, inode_iovs);
	size_extent_narrow(recxs, inode_iovs, iods[1].iod_nr);
	d_iov_set(&dkey, (char *)key, strlen(key));
	d_iov_set(&iods[0].iod_name, (char *)x->akey, strlen(x->akey));
	d_iov_set(&iods[1].iod_name, DFS_INODE_AKEY, strlen(DFS_INODE_AKEY));
	d_iov_set(&value_iovs[0], &tag, 1);
	d_iov_set(&value_iovs[1], x->value, x->bytes);
	if (x->value == NULL) {
		iods[0].iod_size = 0;
		sgls[0] = (d_sg_list_t){0};
	}
	return daos_der2errno(dfs_quiet_update(oh, th, 0, &dkey, 2, iods, sgls));
}

/** A change of one attribute. It is a transaction, so that it cannot go to a file that takes the name meanwhile. */
struct xattr_job {
	struct xattr *x;
	dfs_obj_t    *obj;
	daos_handle_t oh;
	const char   *key;
};

/** EEXIST | ENODATA */
static int
cond_check(const struct xattr_job *job, daos_handle_t th)
{
	daos_iod_t iod = {.iod_type = DAOS_IOD_SINGLE, .iod_size = DAOS_REC_ANY, .iod_nr = 1};
	d_iov_t    dkey;
	int        rc;

	if (job->x->cond == 0)
		return 0;
	d_iov_set(&dkey, (char *)job->key, strlen(job->key));
	d_iov_set(&iod.iod_name, job->x->akey, strlen(job->x->akey));
	rc = daos_der2errno(daos_obj_fetch(job->oh, th, 0, &dkey, 1, &iod, NULL, NULL, NULL));
	if (rc != 0 || (iod.iod_size > 0) == (job->x->cond == DAOS_COND_AKEY_UPDATE))
		return rc;
	return iod.iod_size > 0 ? EEXIST : ENODATA;
}

static int
change_tx(daos_handle_t th, void *arg)
{
	const struct xattr_job *job = arg;
	const struct xattr     *x = job->x;
	struct dfs_entry        entry;
	bool flags = x->value != NULL && !S_ISLNK(job->obj->mode) && is_security_name(x->akey + strlen(DFS_XATTR_PREFIX));
	int  rc = dfs_obj_entry_tx(job->obj, job->oh, th, job->key, &entry);

	if (rc == 0)
		rc = cond_check(job, th);
	if (rc != 0)
		return rc;
	if (flags) {
		entry.size |= DFS_SIZE_ACL;
		dfs_obj_acl_seen(job->obj);
	}
	return xattr_update(job->obj->dfs, job->oh, th, job->key, x, flags ? DFS_FIELD(SIZE) : 0, &entry);
}

static int
change_at(dfs_obj_t *obj, daos_handle_t oh, const char *key, void *x)
{
	return dfs_tx_run(obj->dfs, change_tx, &(struct xattr_job){x, obj, oh, key});
}

/** An access list sets the mode, in the same update, and is kept only if it says more. */
static int
set_acl_tx(daos_handle_t th, void *arg)
{
	const struct xattr_job *job = arg;
	struct xattr            x = *job->x;
	struct dfs_entry        entry;
	uint32_t                fields = is_access_acl(&x) ? DFS_FIELD(MODE) : 0;
	int                     rc = dfs_obj_entry_tx(job->obj, job->oh, th, job->key, &entry);

	if (rc != 0)
		return rc;
	entry.mode = dfs_acl_to_mode(x.value, x.bytes, entry.mode);
	if (is_access_acl(&x) && !dfs_acl_is_extended(x.bytes)) {
		x.value = NULL;
		entry.ctime = dfs_ctime_now(job->obj->dfs);
		return dfs_entry_has_acl(&entry) ? xattr_update(job->obj->dfs, job->oh, th, job->key, &x, fields, &entry)
						 : dfs_entry_change_tx(job->oh, th, job->key, fields | DFS_FIELDS_CTIME, &entry);
	}
	entry.size |= DFS_SIZE_ACL;
	dfs_obj_acl_seen(job->obj);
	rc = dfs_super_raise(job->obj->dfs);
	return rc != 0 ? rc : xattr_update(job->obj->dfs, job->oh, th, job->key, &x, fields | DFS_FIELD(SIZE), &entry);
}

static int
set_acl_at(dfs_obj_t *obj, daos_handle_t oh, const char *key, void *x)
{
	return dfs_tx_run(obj->dfs, set_acl_tx, &(struct xattr_job){x, obj, oh, key});
}

static int
set_acl(dfs_t *dfs, dfs_obj_t *obj, struct xattr *x)
{
	struct dfs_entry entry;
	bool             plain;

	if (S_ISLNK(obj->mode))
		return ENOTSUP;
	if (!is_access_acl(x) && !S_ISDIR(obj->mode))
		return EACCES;
	if (!dfs_acl_is_valid(x->value, x->bytes))
		return EINVAL;
	if (is_access_acl(x) && !dfs_acl_is_extended(x->bytes) && wb_entry_get(obj, &entry, &plain) == 0 && plain) {
		struct stat st = {.st_mode = dfs_acl_to_mode(x->value, x->bytes, entry.mode)};

		return dfs_osetattr(dfs, obj, &st, DFS_SET_ATTR_MODE); /* cp -p sets modes this way */
	}
	return dfs_with_entry(dfs, obj, DFS_USE_XATTRS, set_acl_at, x);
}

int
dfs_xattr_set(dfs_t *dfs, dfs_obj_t *obj, const char *name, const void *value, daos_size_t size, int flags)
{
	struct xattr x = {.value = (void *)(value == NULL ? "" : value), .bytes = size};
	int          rc = set_args_check(dfs, obj, value, size, flags);

	if (rc == 0)
		rc = akey_make(name, x.akey);
	if (rc == 0 && dfs_acl_is_name(name))
		return set_acl(dfs, obj, &x);
	if (flags != 0)
		x.cond = flags == XATTR_CREATE ? DAOS_COND_AKEY_INSERT : DAOS_COND_AKEY_UPDATE;
	return rc != 0 ? rc : dfs_with_entry(dfs, obj, DFS_USE_XATTRS, change_at, &x);
}

int
dfs_xattr_remove(dfs_t *dfs, dfs_obj_t *obj, const char *name)
{
	struct xattr x = {.cond = DAOS_COND_AKEY_UPDATE};
	int          rc = dfs == NULL || obj == NULL ? EINVAL : dfs_write_check(dfs);

	if (rc == 0)
		rc = akey_make(name, x.akey);
	return rc != 0 ? rc : dfs_with_entry(dfs, obj, DFS_USE_XATTRS, change_at, &x);
}

/* ---- the public functions: names and codes of public DAOS, where not those of the kernel ---- */

int
dfs_listxattr(dfs_t *dfs, dfs_obj_t *obj, char *list, daos_size_t *size)
{
	int rc = dfs_xattr_list(dfs, obj, list, size);

	return rc == ERANGE ? 0 : rc; /* @size tells */
}

int
dfs_getxattr(dfs_t *dfs, dfs_obj_t *obj, const char *name, void *value, daos_size_t *size)
{
	int rc = name == NULL || strnlen(name, DFS_MAX_XATTR_NAME + 1) > DFS_MAX_XATTR_NAME
			 ? EINVAL
			 : dfs_xattr_get(dfs, obj, name, value, size);

	return rc == ERANGE ? E2BIG : rc;
}

int
dfs_setxattr(dfs_t *dfs, dfs_obj_t *obj, const char *name, const void *value, daos_size_t size, int flags)
{
	int rc = dfs_xattr_set(dfs, obj, name, value, size, flags);

	return rc == ENODATA ? ENOENT : rc == ERANGE || rc == E2BIG ? EINVAL
								    : rc;
}

int
dfs_removexattr(dfs_t *dfs, dfs_obj_t *obj, const char *name)
{
	int rc = dfs_xattr_remove(dfs, obj, name);

	return rc == ENODATA ? ENOENT : rc == ERANGE ? EINVAL
						     : rc;
}
