/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Attributes. An entry records all but the size of a file, which is its array's, and times of
 * changes of data: of a file the epoch of the newest write, of a directory that of the newest change
 * of an entry. The recorded modification time counts while nothing newer than the recorded epoch
 * happened: so a time that was set holds until the next write. The time of change is at least the
 * time of modification. Reading does not change the access time: dfs_accessed() does.
 */
#include "dfs/quota/quota_charge.h"
#include "client/client_time.h"
#include "dfs/dfs_ctime.h"
#include "dfs/writeback/wb_ops.h"

#include <sys/sysmacros.h>
#include <unistd.h>
#include "client/client_array.h"
#include "dfs/dfs_acl.h"
#include "dfs/dir/dfs_listing.h"
#include "dfs/session/read_leases.h"
#include "object/client/obj_client.h"
#include "platform/platform.h"
#include "dfs/names/dfs_permit.h"

#define STAT_DIR_BYTES 4096 /* what local file systems say of a small directory */

struct timespec
dfs_now(void)
{
	uint64_t now_ns = plat_realtime_ns();

	return (struct timespec){.tv_sec = (time_t)(now_ns / 1000000000), .tv_nsec = now_ns % 1000000000};
}

struct timespec
dfs_ctime_at(dfs_t *dfs, struct timespec now)
{
	return client_latest_time(dfs->coh, now);
}

/** What @oh is an open handle of: size, newest epoch, how much of it is there. */
static int
data_stat(dfs_t *dfs, mode_t mode, daos_handle_t oh, struct client_array_usage *ret_data)
{
	*ret_data = (struct client_array_usage){.size = STAT_DIR_BYTES, .used = STAT_DIR_BYTES};
	if (S_ISREG(mode))
		return daos_der2errno(client_array_get_usage(oh, ret_data, NULL));
	return daos_der2errno(dfs_dir_newest(dfs, oh, &ret_data->newest));
}

static int
data_stat_by_oid(dfs_t *dfs, const struct dfs_entry *entry, struct client_array_usage *ret_data)
{
	daos_size_t   chunk = entry->chunk_size != 0 ? entry->chunk_size : dfs->attr.da_chunk_size;
	daos_handle_t oh;
	int           rc;

	if (S_ISREG(entry->mode))
		rc = dfs_array_open(dfs, entry->oid, DAOS_OO_RO, chunk, &oh);
	else
		rc = dfs_holder_open(dfs->coh, entry->oid, DAOS_OO_RO, &oh);
	if (rc != 0)
		return daos_der2errno(rc);
	rc = data_stat(dfs, entry->mode, oh, ret_data);
	if (S_ISREG(entry->mode))
		daos_array_close(oh, NULL);
	else
		daos_obj_close(oh, NULL);
	return rc;
}

static void
st_set_size(struct stat *st, const struct client_array_usage *data)
{
	st->st_size = (off_t)data->size;
	st->st_blocks = (blkcnt_t)((data->used + 511) / 512);
}

static void
st_set_times(dfs_t *dfs, struct stat *st, const struct dfs_entry *entry, daos_epoch_t epoch)
{
	st->st_mtim = entry->mtime;
	if (epoch > entry->epoch)
		st->st_mtim = daos_cont_epoch_time(dfs->coh, epoch);
	st->st_ctim = dfs_is_later(&entry->ctime, &st->st_mtim) ? entry->ctime : st->st_mtim;
	st->st_atim = entry->has_atime ? entry->atime : st->st_mtim;
}

static void
entry_to_stat(dfs_t *dfs, const struct dfs_entry *entry, const struct client_array_usage *data, struct stat *st)
{
	*st          = (struct stat){0};
	st->st_ino   = dfs_oid2ino(entry->oid);
	st->st_mode  = entry->mode;
	st->st_nlink = dfs_file_has_flag(entry, DFS_SIZE_UNLINKED) ? 0 : MAX_OF(entry->link_nr, 1u);
	st->st_uid   = entry->uid;
	st->st_gid   = entry->gid;
	st->st_blksize =
	    (blksize_t)(S_ISREG(entry->mode) && entry->chunk_size != 0 ? entry->chunk_size
								       : dfs->attr.da_chunk_size);
	if (dfs_is_device(entry->mode))
		st->st_rdev = makedev((uint32_t)(entry->device >> 32), (uint32_t)entry->device);
	st_set_size(st, data);
	st_set_times(dfs, st, entry, dfs->reads_copy ? 0 : data->newest);
}

static struct client_array_usage
data_of_new(const struct dfs_entry *entry)
{
	daos_size_t bytes = S_ISLNK(entry->mode) ? entry->size : 0;

	if (S_ISDIR(entry->mode))
		bytes = STAT_DIR_BYTES;
	return (struct client_array_usage){.size = bytes, .used = bytes};
}

int
dfs_entry_stat(dfs_t *dfs, const struct dfs_entry *entry, daos_handle_t oh, struct stat *ret_st)
{
	struct client_array_usage data = data_of_new(entry);
	struct dfs_entry          now = *entry;
	int                       rc = 0;

	if ((S_ISREG(entry->mode) || S_ISDIR(entry->mode)) && wb_size_get(dfs, &now, &data) != 0)
		rc = daos_handle_is_valid(oh) ? data_stat(dfs, entry->mode, oh, &data) : data_stat_by_oid(dfs, entry, &data);
	if (rc == 0)
		entry_to_stat(dfs, &now, &data, ret_st);
	return rc;
}

void
dfs_entry_stat_with(dfs_t *dfs, const struct dfs_entry *entry, const struct client_array_usage *data, struct stat *ret_st)
{
	struct client_array_usage known = *data;
	struct dfs_entry          now = *entry;

	if (S_ISDIR(entry->mode))
		known.size = known.used = STAT_DIR_BYTES;
	(void)!wb_size_get(dfs, &now, &known);
	entry_to_stat(dfs, &now, &known, ret_st);
}

void
dfs_entry_stat_new(dfs_t *dfs, const struct dfs_entry *entry, struct stat *ret_st)
{
	struct client_array_usage data = data_of_new(entry);

	entry_to_stat(dfs, entry, &data, ret_st);
}

int
dfs_stat_data(dfs_t *dfs, dfs_obj_t *obj, struct stat *st)
{
	struct client_array_usage data;
	int                       rc;

	if (!S_ISREG(obj->mode))
		return 0;
	rc = wb_size_get(dfs, &(struct dfs_entry){.mode = obj->mode, .oid = obj->oid}, &data);
	if (rc == WB_NOT_CACHED)
		rc = data_stat(dfs, obj->mode, obj->oh, &data);
	if (rc != 0)
		return rc;
	st_set_size(st, &data);
	return 0;
}

int
dfs_obj_changed_at(dfs_obj_t *obj, daos_epoch_t *ret_epoch, struct timespec *ret_mtime)
{
	int rc;

	*ret_epoch = 0;
	if (S_ISREG(obj->mode))
		rc = client_array_changed_at(obj->oh, ret_epoch);
	else if (S_ISDIR(obj->mode))
		rc = dc_obj_changed_at(client_current(), obj->oh, ret_epoch);
	else
		return 0;
	if (obj->tx_at > *ret_epoch)
		*ret_epoch = obj->tx_at;
	if (rc == 0 && *ret_epoch != 0)
		*ret_mtime = client_known_time_of(obj->dfs->coh, *ret_epoch);
	return daos_der2errno(rc);
}

daos_epoch_t
dfs_obj_seen_at(dfs_obj_t *obj)
{
	daos_epoch_t epoch = 0;

	return S_ISREG(obj->mode) && client_array_seen_at(obj->oh, &epoch) == 0 && epoch > wb_data_epoch(obj) ? epoch : 0;
}

/** The entry and what is known of the data, asked for at the same time. */
static int
entry_and_data(dfs_obj_t *obj, daos_handle_t oh, daos_handle_t th, const char *key, struct dfs_entry *ret_entry,
	       struct client_array_usage *ret_data)
{
	daos_event_t ev;
	bool         ended;
	int          rc, rc_data;

	*ret_data = (struct client_array_usage){.size = STAT_DIR_BYTES, .used = STAT_DIR_BYTES};
	rc        = daos_event_init(&ev, DAOS_HDL_INVAL, NULL);
	if (rc != 0)
		return daos_der2errno(rc);
	if (S_ISREG(obj->mode))
		rc_data = client_array_get_usage(obj->oh, ret_data, &ev);
	else
		rc_data = daos_obj_query_max_epoch(obj->oh, DAOS_TX_NONE, &ret_data->newest, &ev);
	rc = dfs_obj_entry_tx(obj, oh, th, key, ret_entry);
	if (rc_data == 0) {
		rc_data = daos_event_test(&ev, DAOS_EQ_WAIT, &ended);
		if (rc_data == 0)
			rc_data = ev.ev_error;
	}
	(void)daos_event_fini(&ev);
	if (rc == 0 && rc_data == 0 && S_ISDIR(obj->mode))
		rc_data = dfs_tail_newest(obj->dfs, obj->oh, &ret_data->newest);
	return rc != 0 ? rc : daos_der2errno(rc_data);
}

/**
 * The engines may have answered for the entry before another client removed the file, and for the data afterwards. The size would
 * then be too small. That is possible if the newest change of the data is not one that @obj knows.
 */
static bool
may_be_removed(dfs_obj_t *obj, daos_epoch_t seen_before, const struct client_array_usage *data)
{
	struct timespec mtime;
	daos_epoch_t    own = 0;

	(void)!dfs_obj_changed_at(obj, &own, &mtime);
	return S_ISREG(obj->mode) && data->newest > MAX_OF(MAX_OF(seen_before, own), wb_data_epoch(obj)) &&
	       (seen_before != 0 || data->size == 0);
}

/** Without a lease, each path through @dir comes here. Its names are then listed only while it keeps changing. */
static int
dir_examine(dfs_obj_t *dir, const struct dfs_entry *entry, struct stat *ret_st)
{
	struct read_mark mark = read_mark_take(dir->dfs, dir->oid);
	int              rc = dir->is_polled ? dfs_entry_stat(dir->dfs, entry, dir->oh, ret_st) : dfs_dir_stat(dir, entry, ret_st);

	if (rc != 0)
		return rc;
	dir->is_polled =
		dir->mtime_nsec == ret_st->st_mtim.tv_nsec && !read_mark_holds(dir->dfs, &mark, obj_read_lease_slot(dir->oid));
	dir->mtime_nsec = ret_st->st_mtim.tv_nsec;
	return 0;
}

/** A new name changes the times of its directory, but not the directory's entry, which a read lease keeps current. */
static int
leased_dir_stat(dfs_obj_t *dir, daos_handle_t oh, const char *key, struct stat *ret_st)
{
	struct dfs_entry entry;
	daos_obj_id_t    holder;
	int              rc = daos_der2errno(dc_obj_id(client_current(), oh, &holder));

	if (rc == 0 && !read_memo_get_entry(dir, holder, key, &entry)) {
		struct read_mark mark = read_mark_take(dir->dfs, holder);

		rc = dfs_obj_entry(dir, oh, key, &entry);
		if (rc == 0)
			read_memo_put_entry(dir->dfs, &mark, key, &entry);
	}
	return rc != 0 ? rc : dir_examine(dir, &entry, ret_st);
}

static int
stat_at(dfs_obj_t *obj, daos_handle_t oh, const char *key, void *stbuf)
{
	struct client_array_usage data;
	struct dfs_entry          entry;
	daos_epoch_t              seen_before = dfs_obj_seen_at(obj);
	int                       rc;

	if (!S_ISREG(obj->mode) && !S_ISDIR(obj->mode)) {
		rc = dfs_obj_entry(obj, oh, key, &entry);
		return rc != 0 ? rc : dfs_entry_stat(obj->dfs, &entry, obj->oh, stbuf);
	}
	if (S_ISDIR(obj->mode) && obj->dfs->read_leases != NULL)
		return leased_dir_stat(obj, oh, key, stbuf);
	rc = entry_and_data(obj, oh, DAOS_TX_NONE, key, &entry, &data);
	if (rc == 0 && may_be_removed(obj, seen_before, &data))
		rc = dfs_obj_entry(obj, oh, key, &entry);
	if (rc != 0)
		return rc;
	(void)!wb_size_get(obj->dfs, &entry, &data);
	entry_to_stat(obj->dfs, &entry, &data, stbuf);
	return 0;
}

int
dfs_ostat(dfs_t *dfs, dfs_obj_t *obj, struct stat *stbuf)
{
	struct dfs_entry entry;
	bool             plain;

	if (dfs == NULL || obj == NULL || stbuf == NULL)
		return EINVAL;
	if (wb_entry_get(obj, &entry, &plain) == 0 && !dfs_entry_has_acl(&entry))
		return dfs_entry_stat(dfs, &entry, obj->oh, stbuf);
	return dfs_with_entry(dfs, obj, DFS_USE_READ, stat_at, stbuf);
}

int
dfs_stat(dfs_t *dfs, dfs_obj_t *parent, const char *name, struct stat *stbuf)
{
	struct dfs_entry entry;
	int              rc;

	if (dfs == NULL || stbuf == NULL)
		return EINVAL;
	rc = dfs_parent_check(dfs, &parent);
	if (rc != 0)
		return rc;
	if (name == NULL || strcmp(name, "/") == 0)
		return parent == &dfs->root ? dfs_ostat(dfs, parent, stbuf) : EINVAL;
	rc = dfs_name_check(name);
	if (rc == 0)
		rc = dfs_name_find(parent, name, false, &entry);
	return rc == 0 ? dfs_entry_stat(dfs, &entry, DAOS_HDL_INVAL, stbuf) : rc;
}

int
dfs_stat_if(dfs_obj_t *dir, const char *name, dfs_wanted_cb_t wanted, void *arg, struct stat *ret_st)
{
	struct dfs_entry entry;
	int              rc = S_ISDIR(dir->mode) ? dfs_name_check(name) : ENOTDIR;

	if (rc == 0)
		rc = dfs_name_find(dir, name, false, &entry);
	if (rc == 0 && !wanted(arg, entry.mode, dfs_oid2ino(entry.oid)))
		rc = ECANCELED;
	return rc == 0 ? dfs_entry_stat(dir->dfs, &entry, DAOS_HDL_INVAL, ret_st) : rc;
}

/* ---- setting ---- */

#define SET_ATTR_ALL                                                                               \
	(DFS_SET_ATTR_MODE | DFS_SET_ATTR_ATIME | DFS_SET_ATTR_MTIME | DFS_SET_ATTR_SIZE |         \
	 DFS_SET_ATTR_UID | DFS_SET_ATTR_GID)

static int
set_check(dfs_t *dfs, dfs_obj_t *obj, const struct stat *st, int flags)
{
	if (dfs == NULL || obj == NULL || st == NULL || (flags & ~SET_ATTR_ALL))
		return EINVAL;
	if ((flags & DFS_SET_ATTR_MODE) && S_ISLNK(obj->mode))
		return ENOTSUP;
	if ((flags & DFS_SET_ATTR_MODE) && (st->st_mode & S_IFMT) != 0 &&
	    (st->st_mode & S_IFMT) != (obj->mode & S_IFMT))
		return EINVAL;
	if ((flags & DFS_SET_ATTR_SIZE) && !S_ISREG(obj->mode))
		return S_ISDIR(obj->mode) ? EISDIR : EINVAL;
	if ((flags & DFS_SET_ATTR_SIZE) && st->st_size < 0)
		return EINVAL;
	if ((flags & DFS_SET_ATTR_MTIME) &&
	    (st->st_mtim.tv_nsec < 0 || st->st_mtim.tv_nsec >= 1000000000))
		return EINVAL;
	if ((flags & DFS_SET_ATTR_ATIME) && (st->st_atim.tv_nsec < 0 || st->st_atim.tv_nsec >= 1000000000))
		return EINVAL;
	return dfs_write_check(dfs);
}

/** What changes in the entry; *@entry becomes the new one. */
static uint32_t
entry_apply(dfs_t *dfs, struct dfs_entry *entry, const struct stat *st, int flags)
{
	uint32_t fields = 0;

	if (flags & DFS_SET_ATTR_MODE) {
		if (flags & DFS_SET_ATTR_CLEARS_IDS)
			entry->mode &= st->st_mode | ~(mode_t)(S_ISUID | S_ISGID);
		else
			entry->mode = (entry->mode & S_IFMT) | (st->st_mode & ~(mode_t)S_IFMT);
		fields |= DFS_FIELD(MODE);
	}
	if (flags & DFS_SET_ATTR_UID) {
		entry->uid = st->st_uid;
		fields |= DFS_FIELD(UID);
	}
	if (flags & DFS_SET_ATTR_GID) {
		entry->gid = st->st_gid;
		fields |= DFS_FIELD(GID);
	}
	if (flags & DFS_SET_ATTR_MTIME) {
		entry->mtime = st->st_mtim;
		fields |= DFS_FIELDS_MTIME;
	}
	if (flags & DFS_SET_ATTR_ATIME) {
		entry->atime = st->st_atim;
		entry->has_atime = true;
		fields |= DFS_FIELDS_ATIME;
	}
	if (fields != 0) {
		entry->ctime = dfs_ctime_now(dfs);
		fields |= DFS_FIELDS_CTIME;
	}
	return fields;
}

struct setting {
	struct stat *st;
	int          flags;
	uid_t        owner;      /* the entry must have this one; 0: any */
	bool         is_resized; /* by an earlier try; a second truncation would remove what other clients have written since */
	daos_epoch_t resized_at; /* the newest write after that try; later ones must still move the modification time */
};

static int
owner_check(const struct setting *set, const struct dfs_entry *entry)
{
	return set->owner == 0 || set->owner == entry->uid ? 0 : DFS_NOT_OWNER;
}

/** A setting, applied to the entry at one place. */
struct set_job {
	struct setting           *set;
	dfs_obj_t                *obj;
	daos_handle_t             oh;
	const char               *key;
	struct dfs_entry          entry;
	struct client_array_usage data;
	struct dfs_delta          reservation;
};

/** The entry, and the data as it is once it has the size that is asked for. */
static int
set_prepare(struct set_job *job, daos_handle_t th)
{
	dfs_obj_t *obj = job->obj;
	bool       resizes = job->set->flags & DFS_SET_ATTR_SIZE;
	int        rc;

	if ((S_ISREG(obj->mode) || S_ISDIR(obj->mode)) && !resizes)
		return entry_and_data(obj, job->oh, th, job->key, &job->entry, &job->data);
	rc = dfs_obj_entry_tx(obj, job->oh, th, job->key, &job->entry);
	if (rc != 0)
		return rc;
	job->data = data_of_new(&job->entry);
	if (!resizes)
		return 0;
	if (job->set->is_resized)
		return data_stat(obj->dfs, obj->mode, obj->oh, &job->data);
	rc = dfs_size_set(obj, (daos_size_t)job->set->st->st_size);
	job->set->is_resized = rc == 0;
	rc = rc ?: data_stat(obj->dfs, obj->mode, obj->oh, &job->data);
	job->set->resized_at = job->data.newest;
	if (job->set->flags & DFS_SET_ATTR_MTIME_NOW) /* That may be another client's write, and this time replaces its time. */
		job->set->st->st_mtim = dfs_now();
	return rc;
}

static int
set_tx(daos_handle_t th, void *arg)
{
	struct set_job       *job = arg;
	const struct setting *set = job->set;
	uint32_t              fields;
	int                   rc = set_prepare(job, th) ?: owner_check(set, &job->entry);

	if (rc != 0)
		return rc;
	if (set->flags & DFS_SET_ATTR_MTIME)
		job->entry.epoch = set->is_resized ? set->resized_at : job->data.newest;
	fields = entry_apply(job->obj->dfs, &job->entry, set->st, set->flags);
	dfs_delta_cancel(job->obj->dfs, &job->reservation); /* of an earlier try */
	if (set->flags & (DFS_SET_ATTR_UID | DFS_SET_ATTR_GID))
		rc = dfs_reserve_change(job->obj->dfs, &job->entry, NULL, &job->reservation)
			     ?: dfs_intend_chown(job->obj, job->oh, job->key, &job->reservation);
	return rc != 0 ? rc : dfs_entry_change_tx(job->oh, th, job->key, fields, &job->entry);
}

/** Attributes change in a transaction. Without one they would go to a file that takes the name after the entry was read. */
static int
set_at(dfs_obj_t *obj, daos_handle_t oh, const char *key, void *arg)
{
	struct set_job job = {.set = arg, .obj = obj, .oh = oh, .key = key};
	bool           gives = job.set->flags & (DFS_SET_ATTR_UID | DFS_SET_ATTR_GID);
	int            rc = job.set->flags & ~DFS_SET_ATTR_SIZE ? dfs_tx_run(obj->dfs, set_tx, &job) : set_tx(DAOS_TX_NONE, &job);

	if (rc == 0 && gives)
		dfs_charge_chown(obj, oh, key, &job.reservation);
	dfs_delta_cancel(obj->dfs, &job.reservation);
	if (rc == 0)
		entry_to_stat(obj->dfs, &job.entry, &job.data, job.set->st);
	return rc;
}

static int
setattr_cached(dfs_obj_t *obj, const struct setting *set)
{
	enum wb_mtime_mode        how = set->flags & DFS_SET_ATTR_MTIME ? WB_SET_MTIME : WB_SET_NO_MTIME;
	struct client_array_usage data;
	struct dfs_entry          entry;
	bool                      plain;
	int                       rc = set->flags & DFS_SET_ATTR_SIZE ? WB_NOT_CACHED : wb_entry_load(obj);

	if (rc != 0)
		return rc;
	if (wb_entry_get(obj, &entry, &plain) != 0 || dfs_entry_has_acl(&entry) || owner_check(set, &entry) != 0)
		return WB_NOT_CACHED;
	if (how == WB_SET_MTIME && S_ISREG(obj->mode) && wb_size_get(obj->dfs, &entry, &data) != 0) {
		if (data_stat(obj->dfs, obj->mode, obj->oh, &data) != 0)
			return WB_NOT_CACHED;
		entry.epoch = data.newest;
		how = WB_SET_MTIME_AND_EPOCH;
	}
	(void)entry_apply(obj->dfs, &entry, set->st, set->flags);
	if (wb_setattr(obj, &entry, how) != 0)
		return WB_NOT_CACHED;
	if (how != WB_SET_MTIME_AND_EPOCH)
		return dfs_entry_stat(obj->dfs, &entry, obj->oh, set->st);
	entry_to_stat(obj->dfs, &entry, &data, set->st);
	return 0;
}

int
dfs_osetattr(dfs_t *dfs, dfs_obj_t *obj, struct stat *stbuf, int flags)
{
	return flags & DFS_SET_ATTR_INTERNAL ? EINVAL : dfs_osetattr_as_owner(dfs, obj, stbuf, flags, 0);
}

int
dfs_osetattr_as_owner(dfs_t *dfs, dfs_obj_t *obj, struct stat *stbuf, int flags, uid_t owner)
{
	struct setting set = {.st = stbuf, .flags = flags, .owner = owner};
	int            rc = set_check(dfs, obj, stbuf, flags & ~DFS_SET_ATTR_INTERNAL);

	if (rc == 0)
		rc = setattr_cached(obj, &set);
	if (rc != WB_NOT_CACHED)
		return rc;
	rc = wb_obj_uncache(obj);
	return rc != 0 ? rc : dfs_with_entry(dfs, obj, DFS_USE_ATTRS, set_at, &set);
}

int
dfs_accessed(dfs_t *dfs, dfs_obj_t *obj, struct timespec when)
{
	return dfs_obj_change(dfs, obj, DFS_FIELDS_ATIME, &(struct dfs_entry){.atime = when, .has_atime = true});
}

static int
set_by_name(dfs_t *dfs, dfs_obj_t *parent, const char *name, int open_flags, struct stat *st,
	    int flags)
{
	dfs_obj_t *obj;
	int        rc;

	if (dfs == NULL)
		return EINVAL;
	rc = dfs_write_check(dfs);
	if (rc == 0)
		rc = dfs_obj_find(dfs, parent, name, O_RDWR | open_flags, &obj);
	if (rc != 0)
		return rc;
	rc = dfs_osetattr(dfs, obj, st, flags);
	(void)dfs_release(obj);
	return rc;
}

int
dfs_chmod(dfs_t *dfs, dfs_obj_t *parent, const char *name, mode_t mode)
{
	struct stat st = {.st_mode = mode}; /* a type is taken if it is the right one */

	return set_by_name(dfs, parent, name, 0, &st, DFS_SET_ATTR_MODE);
}

int
dfs_chown(dfs_t *dfs, dfs_obj_t *parent, const char *name, uid_t uid, gid_t gid, int flags)
{
	struct stat st  = {.st_uid = uid, .st_gid = gid};
	int         set = 0;

	if (uid != (uid_t)-1)
		set |= DFS_SET_ATTR_UID;
	if (gid != (gid_t)-1)
		set |= DFS_SET_ATTR_GID;
	return set == 0 ? 0 : set_by_name(dfs, parent, name, flags & O_NOFOLLOW, &st, set);
}

/* ---- permissions ---- */

static bool
in_group(gid_t gid)
{
	int    nr     = getgroups(0, NULL);
	gid_t *groups = nr <= 0 ? NULL : calloc((size_t)nr, sizeof(*groups));
	bool   found  = gid == getegid();

	nr = groups == NULL ? 0 : getgroups(nr, groups);
	for (int i = 0; i < nr && !found; i++)
		found = groups[i] == gid;
	free(groups);
	return found;
}

int
dfs_mode_check(mode_t mode, bool is_owner, bool is_in_group, int mask)
{
	unsigned int bits = (is_owner ? mode >> 6 : is_in_group ? mode >> 3
								: mode) &
			    7;

	return ((unsigned int)mask & ~bits) == 0 ? 0 : EACCES;
}

int
dfs_obj_access(dfs_t *dfs, dfs_obj_t *obj, int mask)
{
	void       *acl = NULL;
	daos_size_t bytes;
	struct stat st;
	int         rc;

	if (mask & ~(R_OK | W_OK | X_OK))
		return EINVAL;
	if ((mask & W_OK) && !dfs->writable)
		return EPERM;
	rc = dfs_ostat(dfs, obj, &st);
	if (rc == 0)
		rc = dfs_acl_load(obj, DFS_ACL_ACCESS, &acl, &bytes);
	if (rc != 0)
		return rc;
	if (acl == NULL)
		return dfs_mode_check(st.st_mode, geteuid() == st.st_uid, in_group(st.st_gid), mask);
	rc = dfs_acl_permits(acl, bytes, &st, geteuid(), in_group, (unsigned)mask) ? 0 : EACCES;
	free(acl);
	return rc;
}

int
dfs_access(dfs_t *dfs, dfs_obj_t *parent, const char *name, int mask)
{
	dfs_obj_t *obj;
	int        rc;

	if (dfs == NULL)
		return EINVAL;
	rc = dfs_obj_find(dfs, parent, name, O_RDONLY, &obj);
	if (rc != 0)
		return rc;
	rc = dfs_obj_access(dfs, obj, mask);
	(void)dfs_release(obj);
	return rc;
}
