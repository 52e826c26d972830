/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Requests about space: of the file system, and of files that have holes. */
#include "dfuse/dfuse.h"

#include <fcntl.h>
#include <linux/falloc.h>
#include <sys/statvfs.h>
#include <unistd.h>
#include "placement/pl_class.h"

/* ---- the file system ---- */

struct space {
	uint64_t total, free, available; /* bytes */
};

/** Percent of each target that writes leave alone. */
static uint64_t
reserve_pct(const daos_prop_t *prop)
{
	struct daos_prop_entry *entry =
		daos_prop_entry_get((daos_prop_t *)prop, DAOS_PROP_PO_SPACE_RB);

	return entry == NULL ? 0 : MIN_OF(entry->dpe_val, 100U);
}

/** By how much the target that gets most of a file's chunks exceeds the others, as a rule: they are
 * dealt by hash. */
static uint64_t
uneven(uint64_t bytes, uint32_t target_nr)
{
	uint64_t chunk_nr = bytes / DFS_DEFAULT_CHUNK_SIZE, root = 0;

	while (root * root < chunk_nr)
		root += 1 + root / 16;
	return target_nr < 2 ? 0 : root * 3 / 2 * DFS_DEFAULT_CHUNK_SIZE;
}

/**
 * Files lie on the data device, or in memory where there is none. A large file is on all targets,
 * so it grows until the fullest one is full, down to the reserve.
 */
static void
space_count(const daos_pool_info_t *info, uint64_t pct, struct space *ret_space)
{
	const struct daos_pool_space *s = &info->pi_space;
	unsigned                      media =
                s->ps_space.s_total[DAOS_MEDIA_NVME] > 0 ? DAOS_MEDIA_NVME : DAOS_MEDIA_SCM;
	uint32_t nr = MAX_OF(s->ps_ntargets, 1u);
	uint64_t least = s->ps_free_min[media]; /* of one target, as the next two */
	uint64_t kept = s->ps_space.s_total[media] / nr / 100 * pct + uneven(least, nr);

	*ret_space =
		(struct space){.total = s->ps_space.s_total[media], .free = s->ps_space.s_free[media]};
	ret_space->available = least > kept ? (least - kept) * nr : 0;
}

static int
space_query(struct dfuse_pool *pool, struct space *ret_space)
{
	daos_pool_info_t info = {.pi_bits = DPI_SPACE};
	daos_prop_t     *prop = daos_prop_alloc(1);
	int              rc;

	if (prop == NULL)
		return ENOMEM;
	prop->dpp_entries[0].dpe_type = DAOS_PROP_PO_SPACE_RB;
	rc = daos_der2errno(daos_pool_query(pool->poh, NULL, &info, prop, NULL));
	if (rc == 0)
		space_count(&info, reserve_pct(prop), ret_space);
	daos_prop_free(prop);
	return rc;
}

/** Replicas and parity take their share: what is left is for file @inode, or for new files in directory @inode. */
static void
space_deduct_redundancy(const struct dfuse_inode *inode, struct space *space)
{
	dfs_obj_info_t  info;
	struct pl_class cls;
	uint32_t        data_nr;

	if (inode->cont == NULL || dfs_obj_get_info(inode->cont->dfs, inode->obj, &info) != 0 ||
	    pl_class_find(S_ISDIR(inode->st.st_mode) ? info.doi_file_oclass_id : info.doi_oclass_id, &cls) != 0 || cls.grp_size < 2)
		return;
	data_nr = cls.ec ? cls.grp_size - cls.parity_nr : 1;
	space->total = space->total / cls.grp_size * data_nr;
	space->free = space->free / cls.grp_size * data_nr;
	space->available = space->available / cls.grp_size * data_nr;
}

int
dfuse_space_available(struct dfuse_inode *inode, uint64_t *ret_bytes)
{
	struct space space = {0};
	int          rc = space_query(inode->cont->pool, &space);

	space_deduct_redundancy(inode, &space);
	*ret_bytes = space.available;
	return rc;
}

static void
reply_space(fuse_req_t req, fuse_ino_t ino)
{
	struct dfuse_inode *inode = dfuse_inode_of(dfuse_of(req), ino);
	struct dfuse_pool  *pool = inode->cont != NULL ? inode->cont->pool : inode->pool;
	struct space        space = {0};
	struct statvfs      st = {.f_bsize = 4096,
				  .f_frsize = 4096,
				  .f_namemax = DFS_MAX_NAME,
				  .f_files = UINT64_MAX,
				  .f_ffree = UINT64_MAX,
				  .f_favail = UINT64_MAX};
	int                 rc = pool == NULL ? 0 : space_query(pool, &space);

	space_deduct_redundancy(inode, &space);
	st.f_blocks = space.total / st.f_frsize;
	st.f_bfree = space.free / st.f_frsize;
	st.f_bavail = space.available / st.f_frsize;
	if (rc == 0 && inode->cont != NULL)
		rc = dfs_quota_statvfs(inode->obj, &st);
	if (rc != 0)
		dfuse_reply_err(req, rc);
	else
		fuse_reply_statfs(req, &st);
}

/** STATFS is also how an unmount waits until all changes are stored: both umount(8) and the gate send it. See dfuse_gate.c. */
MAY_YIELD void
dfuse_op_statfs(fuse_req_t req, fuse_ino_t ino)
{
	struct dfuse *d = dfuse_of(req);

	if (d->gate.helper_pid != 0 && fuse_req_ctx(req)->pid == d->gate.helper_pid) {
		dfuse_gate_hold(d);
		fuse_reply_statfs(req, &(struct statvfs){0});
		return;
	}
	(void)!dfuse_leases_flush(d); /* an error is no reason for df(1) to fail, and does not stop umount(8) */
	reply_space(req, ino);
}

/* ---- files ---- */

/** Pools set nothing aside for a file; but what they have no room for now is refused. */
static int
room_check(struct dfuse_inode *inode, off_t offset, off_t length)
{
	uint64_t    available;
	daos_size_t missing;
	int         rc;

	rc = dfs_missing(inode->cont->dfs, inode->obj, (daos_off_t)offset, (daos_size_t)length,
			 &missing);
	if (rc == 0)
		rc = dfuse_space_available(inode, &available);
	return rc == 0 && missing > available ? ENOSPC : rc;
}

static int
allocate(struct dfuse_inode *inode, int mode, off_t offset, off_t length)
{
	dfs_t *dfs = inode->cont->dfs;
	bool   keep = mode & FALLOC_FL_KEEP_SIZE;
	int    rc;

	if (offset < 0 || length <= 0)
		return EINVAL;
	if (length > INT64_MAX - offset)
		return EFBIG;
	switch (mode & ~FALLOC_FL_KEEP_SIZE) {
	case 0:
		rc = room_check(inode, offset, length);
		break;
	case FALLOC_FL_PUNCH_HOLE:
		return dfs_punch_hole(dfs, inode->obj, (daos_off_t)offset, (daos_size_t)length);
	case FALLOC_FL_ZERO_RANGE:
		rc = room_check(inode, offset, length);
		if (rc == 0)
			rc = dfs_punch_hole(dfs, inode->obj, (daos_off_t)offset,
					    (daos_size_t)length);
		break;
	default:
		return EOPNOTSUPP;
	}
	return rc != 0 || keep ? rc : dfs_extend(dfs, inode->obj, (daos_size_t)(offset + length));
}

MAY_YIELD void
dfuse_op_fallocate(fuse_req_t req, fuse_ino_t ino, int mode, off_t offset, off_t length,
		   struct fuse_file_info *fi)
{
	struct dfuse       *d = dfuse_of(req);
	struct dfuse_inode *inode = dfuse_inode_of(d, ino);
	int                 rc;

	(void)fi;
	if (d->kills_priv && fuse_req_ctx(req)->uid != 0) /* the kernel says so of writes alone */
		dfuse_priv_kill(d, inode, fuse_req_ctx(req));
	__atomic_store_n(&inode->wrote, true, __ATOMIC_RELAXED);
	rc = dfuse_locks_check(inode);
	if (rc == 0)
		rc = allocate(inode, mode, offset, length) ?: dfuse_pin_check(inode);
	if (rc == 0 && (mode & ~FALLOC_FL_ZERO_RANGE) == 0)
		dfuse_file_reached(inode, offset + length);
	dfuse_reply_err(req, rc);
}

/** A removed file looks like a hole, and cp(1) would copy it as zeros. @param found  -1: nothing, which is ENXIO */
static MAY_YIELD int
seek_confirm(struct dfuse *d, struct dfuse_inode *inode, int whence, off_t from, off_t found)
{
	off_t hole_at = whence == SEEK_HOLE && found >= 0 ? found : from;
	int   rc = whence == SEEK_DATA && found == from ? 0 : dfuse_file_confirm_end(d, inode, hole_at);

	return rc == 0 && found < 0 ? ENXIO : rc;
}

/** A file that was only made longer ends in a hole and one stored zero, which gives it its size. Is that zero at @at? */
static bool
is_size_marker(struct dfuse_inode *inode, daos_off_t at)
{
	char        bytes[2] = {1};
	d_iov_t     iov;
	daos_size_t got = 0, missing = 1;

	d_iov_set(&iov, bytes, sizeof(bytes));
	if ((off_t)at < dfuse_file_size(inode) - 1 ||
	    dfs_read(inode->cont->dfs, inode->obj, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, at, &got, NULL) != 0)
		return false;
	return got == 1 && bytes[0] == 0 && (at == 0 || dfs_missing(inode->cont->dfs, inode->obj, at - 1, 1, &missing) == 0) &&
	       missing == 1;
}

/** dfs_seek() that counts the size marker as a part of the hole before it. */
static int
seek_in_file(struct dfuse_inode *inode, daos_off_t from, int whence, daos_off_t *ret_found)
{
	int rc = dfs_seek(inode->cont->dfs, inode->obj, from, whence == SEEK_DATA, ret_found);

	if (rc == 0 && whence == SEEK_DATA && is_size_marker(inode, *ret_found))
		return ENXIO;
	if (rc == 0 && whence == SEEK_HOLE && *ret_found == from + 1 && is_size_marker(inode, from))
		*ret_found = from;
	return rc;
}

/** SEEK_DATA or SEEK_HOLE. */
MAY_YIELD void
dfuse_op_lseek(fuse_req_t req, fuse_ino_t ino, off_t off, int whence, struct fuse_file_info *fi)
{
	struct dfuse       *d = dfuse_of(req);
	struct dfuse_inode *inode = dfuse_inode_of(d, ino);
	daos_off_t          found = 0;
	int                 rc = EINVAL;

	(void)fi;
	if (inode->cont != NULL && (whence == SEEK_DATA || whence == SEEK_HOLE)) {
		/* a page that is not sent yet is no hole */
		if (dfuse_pages_may_be_dirty(inode))
			dfuse_pages_drop(d, inode, 0);
		rc = off < 0 ? ENXIO : seek_in_file(inode, (daos_off_t)off, whence, &found);
		if (off >= 0 && (rc == 0 || rc == ENXIO))
			rc = seek_confirm(d, inode, whence, off, rc == 0 ? (off_t)found : -1);
		rc = dfuse_locks_check_read(inode) ?: rc;
	}
	if (rc != 0)
		dfuse_reply_err(req, rc);
	else
		fuse_reply_lseek(req, (off_t)found);
}
