/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Times of a caller that holds writes back. It has shown programs when they wrote; the epoch of the write is later, and would
 * stand for that (dfs_stat.c). So its time is recorded beside the epoch of its own last write: what others wrote since counts.
 */
#include "dfs/writeback/wb_ops.h"

struct shown {
	const struct dfs_times *times;
	daos_epoch_t            epoch; /* of the last write through the object */
	struct timespec         wrote; /* the time that has stood for it so far */
};

static int
shown_init(dfs_obj_t *obj, const struct dfs_times *times, struct shown *s)
{
	int rc;

	*s = (struct shown){.times = times};
	rc = dfs_obj_changed_at(obj, &s->epoch, &s->wrote);
	s->epoch = MAX_OF(s->epoch, wb_data_epoch(obj));
	return rc;
}

/** Returns the fields that change. What was set after the write stays. */
static uint32_t
shown_apply(const struct shown *s, struct dfs_entry *entry)
{
	uint32_t fields = DFS_FIELDS_MTIME;

	if (entry->epoch >= s->epoch && !dfs_is_same_time(&entry->mtime, &s->wrote))
		return 0;
	entry->mtime = s->times->mtime;
	entry->epoch = s->epoch;
	if (!dfs_is_later(&entry->ctime, &s->wrote)) {
		entry->ctime = s->times->ctime;
		fields |= DFS_FIELDS_CTIME;
	}
	return fields;
}

bool
dfs_times_keep(dfs_obj_t *obj, const struct dfs_times *times, bool of_write)
{
	struct dfs_entry entry;
	struct shown     s;
	bool             plain;

	if (wb_entry_get(obj, &entry, &plain) != 0 || !plain)
		return false;
	if (of_write && (shown_init(obj, times, &s) != 0 || shown_apply(&s, &entry) == 0))
		return false;
	entry.ctime = times->ctime;
	return wb_setattr(obj, &entry, of_write ? WB_SET_MTIME_AND_EPOCH : WB_SET_NO_MTIME) == 0;
}

static int
store_at(dfs_obj_t *obj, daos_handle_t oh, const char *key, void *shown)
{
	struct dfs_entry entry;
	int              rc = dfs_obj_entry(obj, oh, key, &entry);

	return rc != 0 ? rc : dfs_entry_change(oh, key, shown_apply(shown, &entry), &entry);
}

int
dfs_times_store(dfs_obj_t *obj, const struct dfs_times *times)
{
	struct shown s;
	int          rc = wb_obj_uncache(obj);

	if (rc != 0 || dfs_times_keep(obj, times, true))
		return rc;
	rc = shown_init(obj, times, &s);
	return rc != 0 || s.epoch == 0 ? rc : dfs_with_entry(obj->dfs, obj, DFS_USE_ATTRS, store_at, &s);
}
