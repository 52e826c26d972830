/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Merges a late batch with the changes that other clients have made since its lease expired. Their changes always stay, because
 * they may be synced. A new object that cannot have its name gets another one, and a conflicting removal or attribute is dropped.
 * An entry or a file that cannot be read (EIO) counts as changed.
 *
 * These functions run in the transaction of the batch, without the lock. The names of a batch do not change.
 */
#include "dfs/writeback/wb_cache.h"

#include "base/hlc.h"
#include "dfs/dfs_ctime.h"
#include "dfs/names/dfs_record.h"
#include "dfs/orphans/orphan_list.h"
#include "platform/platform.h"

#define STEM_BYTES_MAX 220 /* leaves room for the suffix */

/* ---- tracing the new objects of a commit that got no answer: 0 says that it was stored, ENOENT that nothing shows that ---- */

#define ASIDE_MARK ".conflict-"

/** Each rename notes the new place. So does a commit that stores the object aside, which must still be reported. */
static int
place_trace(struct wb_merge *m, struct wb_name *name)
{
	dfs_t           *dfs = m->dir_obj->dfs;
	struct dfs_place place, above;
	int rc = dfs_place_noted(&(dfs_obj_t){.dfs = dfs, .oid = name->entry.oid, .mode = name->entry.mode}, m->th, &place);

	if (rc == 0)
		rc = dfs_place_confirm(dfs, m->th, &place, name->entry.oid);
	if (rc != 0)
		return rc;
	if (dfs_same_oid(place.dir, m->dir->oid)) {
		if (strstr(place.name, ASIDE_MARK) != NULL)
			name->fate = WB_FATE_ASIDE;
		return 0;
	}
	rc = dfs_record_get(dfs, m->th, place.dir, &above);
	if (rc == 0 && dfs_is_root(dfs, above.dir) && strstr(above.name, ASIDE_MARK) != NULL) {
		name->fate = WB_FATE_ASIDE;
		m->dir_is_removed = true;
		m->substitute = place.dir;
		m->substitute_place = above;
	}
	return rc == ENOENT ? 0 : rc;
}

/** Closes @row. */
static int
row_trace(const struct wb_merge *m, struct dfs_row *row)
{
	struct dfs_entry entry;
	int              rc = dfs_entry_fetch_tx(row->oh, m->th, row->key, false, &entry);

	dfs_row_close(row);
	return rc;
}

/** Has another client renamed, linked or removed the object? */
static int
object_trace(struct wb_merge *m, struct wb_name *name)
{
	uint64_t       ino = dfs_oid2ino(name->entry.oid);
	struct dfs_row row;
	int            rc = place_trace(m, name);

	if (rc == ENOENT)
		rc = dfs_row_open(m->dir_obj->dfs, DFS_ROW_ENTRY, ino, &row) ?: row_trace(m, &row);
	if (rc != ENOENT)
		return rc;
	rc = dfs_orphan_row_open(m->dir_obj->dfs, DFS_ORPHAN_REMOVED, ino, &row) ?: row_trace(m, &row);
	return rc == EIO ? ENOENT : rc; /* removals do not use a lost part of the list */
}

/** None of the new objects was under its name. While the lease is valid, only this batch can have put them elsewhere. */
static MAY_YIELD int
batch_trace(struct wb_merge *m)
{
	struct wb_cache *wb = m->dir_obj->dfs->wb;
	struct wb_name  *name;
	bool             is_late, is_stored = false;

	wb_lock(wb);
	is_late = plat_boot_ns() >= m->dir->lease->until_ns;
	wb_unlock(wb);
	d_list_for_each(name, &m->dir->batch, link) {
		bool is_new = name->state == WB_NAME_PRESENT && wb_batch_old_name(m->dir, name->entry.oid) == NULL;
		int  rc = is_new && (is_late || name->fate == WB_FATE_ASIDE) ? object_trace(m, name) : ENOENT;

		if (rc != 0 && rc != ENOENT)
			return rc;
		is_stored |= rc == 0;
	}
	return is_stored ? 0 : ENOENT;
}

/* ---- judging ---- */

static bool
is_present(const struct wb_name *name)
{
	return name->state == WB_NAME_PRESENT;
}

const struct wb_name *
wb_batch_old_name(const struct wb_dir *dir, daos_obj_id_t oid)
{
	const struct wb_name *name;

	d_list_for_each(name, &dir->batch, link)
		if (name->had && dfs_same_oid(name->had_oid, oid))
			return name;
	return NULL;
}

/** Only this batch can have given a name to a new object, or its present ctime to an old one. */
static bool
is_our_entry(const struct wb_name *name, const struct dfs_entry *found)
{
	return is_present(name) && dfs_same_oid(found->oid, name->entry.oid) &&
	       (dfs_is_same_time(&found->ctime, &name->entry.ctime) || wb_batch_old_name(name->dir, found->oid) == NULL);
}

static bool
batch_unlinks(const struct wb_dir *dir, daos_obj_id_t oid)
{
	const struct wb_file *file;

	d_list_for_each(file, &dir->batch_unlinked, link)
		if (dfs_same_oid(file->oid, oid))
			return true;
	return false;
}

/**
 * A write does not change the entry. Other clients got to the file only after the lease had expired, by more than clocks differ.
 * Call this after the entry was read: a later lookup makes the transaction fail.
 */
static MAY_YIELD int
file_is_untouched(const struct wb_merge *m, const struct dfs_entry *entry, bool *ret_untouched)
{
	dfs_t             *dfs = m->dir_obj->dfs;
	daos_array_stbuf_t data = {0};
	daos_handle_t      oh;
	uint64_t           until_ns, now_ns;
	daos_epoch_t       present = dfs_decided_at(m->th); /* An engine has chosen it, so this host's clock plays no part. */
	int                rc;

	wb_lock(dfs->wb);
	until_ns = m->dir->lease->until_ns;
	wb_unlock(dfs->wb);
	now_ns = plat_boot_ns();
	*ret_untouched = now_ns < until_ns;
	if (*ret_untouched)
		return 0;
	rc = dfs_array_open(dfs, entry->oid, DAOS_OO_RO, entry->chunk_size ?: dfs->attr.da_chunk_size, &oh);
	if (rc != 0)
		return daos_der2errno(rc);
	rc = daos_array_stat(oh, DAOS_TX_NONE, &data, NULL);
	(void)daos_array_close(oh, NULL);
	*ret_untouched = data.st_max_epoch <= present - MIN_OF(present, hlc_span_from_ns(now_ns - until_ns));
	return daos_der2errno(rc);
}

static MAY_YIELD int
name_compare(const struct wb_merge *m, struct wb_name *name)
{
	struct dfs_entry found;
	bool             may_go = true;
	int rc = name->had || is_present(name) ? dfs_entry_fetch_tx(m->dir_obj->oh, m->th, name->text, false, &found) : ENOENT;

	if (rc == ENOENT) {
		name->found = name->had ? WB_FOUND_REMOVED : WB_FOUND_UNCHANGED;
		return 0;
	}
	if (rc == EIO && !m->dir->commit_in_doubt) { /* otherwise the entry may be ours, and its object would get a second name */
		name->found = WB_FOUND_CHANGED;
		return 0;
	}
	if (rc != 0)
		return rc;
	if (!name->had || found.is_pointer || !dfs_same_oid(found.oid, name->had_oid) ||
	    !dfs_is_same_time(&found.ctime, &name->had_ctime)) {
		name->found = is_our_entry(name, &found) ? WB_FOUND_OURS : WB_FOUND_CHANGED;
		return 0;
	}
	if (name->had_dir && !wb_name_is_stored(name))
		rc = dfs_dir_is_empty(m->dir_obj->dfs, m->th, name->had_oid, &may_go);
	else if (S_ISREG(found.mode) && batch_unlinks(m->dir, found.oid))
		rc = file_is_untouched(m, &found, &may_go);
	name->found = rc == 0 && may_go ? WB_FOUND_UNCHANGED : WB_FOUND_CHANGED;
	return rc == EIO ? 0 : rc;
}

/** @param keeps_old  some data did not fit. It may be a copy of any file that the batch removes, so the batch removes none. */
static enum wb_fate
fate_of(const struct wb_merge *m, const struct wb_name *name, bool keeps_old)
{
	if (name->lacks_data)
		return WB_FATE_DROP;
	if (name->found == WB_FOUND_REMOVED && !is_present(name))
		return WB_FATE_SKIP;
	if (wb_name_is_stored(name))
		return name->found == WB_FOUND_UNCHANGED ? WB_FATE_STORE : WB_FATE_DROP;
	if (name->found == WB_FOUND_UNCHANGED && !(keeps_old && name->had) && !(m->dir_is_removed && is_present(name)))
		return WB_FATE_STORE;
	return is_present(name) ? WB_FATE_ASIDE : WB_FATE_DROP;
}

/** A renamed file gets its new name only if it loses the old one. Returns true if that has dropped a further name. */
static bool
renames_drop(const struct wb_dir *dir)
{
	struct wb_name *name;
	bool            has_dropped = false;

	d_list_for_each(name, &dir->batch, link) {
		const struct wb_name *old = is_present(name) ? wb_batch_old_name(dir, name->entry.oid) : NULL;

		if (old != NULL && old->fate != WB_FATE_STORE && name->fate != WB_FATE_DROP) {
			name->fate = WB_FATE_DROP;
			has_dropped = true;
		}
	}
	return has_dropped;
}

MAY_YIELD int
wb_merge_judge(struct wb_merge *m)
{
	struct wb_name *name;
	bool            lacks_data = m->dir->has_lost_data, is_unsent = !m->dir->commit_in_doubt;
	int             rc;

	d_list_for_each(name, &m->dir->batch, link) {
		rc = name_compare(m, name);
		if (rc != 0 || name->found == WB_FOUND_OURS)
			return rc != 0 ? rc : EALREADY;
		lacks_data |= name->lacks_data;
		is_unsent |= name->had && name->found == WB_FOUND_UNCHANGED && name->fate == WB_FATE_STORE;
	}
	/* Another client may have moved our files, and they must not get a second name. The voucher expires, but this does not. */
	rc = is_unsent && !m->is_stored ? ENOENT : batch_trace(m);
	if (rc != 0 && rc != ENOENT)
		return rc;
	if (rc == 0 || m->is_stored)
		return EALREADY;
	d_list_for_each(name, &m->dir->batch, link)
		name->fate = D_PLANTED(D_PLANTED_NO_COMPARE) ? WB_FATE_STORE : fate_of(m, name, lacks_data);
	while (renames_drop(m->dir))
		;
	return 0;
}

/* ---- storing under another name ---- */

struct dfs_place
wb_aside_place(daos_obj_id_t dir, const char *name, daos_obj_id_t oid)
{
	struct dfs_place place = {.dir = dir};
	int              len = (int)strnlen(name, STEM_BYTES_MAX);

	while (len > 0 && (name[len] & 0xc0) == 0x80) /* the middle of a UTF-8 character */
		len--;
	snprintf(place.name, sizeof(place.name), "%.*s" ASIDE_MARK "%jx", len, name, (uintmax_t)dfs_oid2ino(oid));
	return place;
}

static int
entry_insert_at(const struct wb_merge *m, const struct dfs_place *place, struct dfs_entry entry)
{
	dfs_t        *dfs = m->dir_obj->dfs;
	daos_handle_t oh;
	int           rc = daos_der2errno(dfs_holder_open(dfs->coh, place->dir, DAOS_OO_RW, &oh));

	if (rc != 0)
		return rc;
	rc = dfs_place_moved(dfs, m->th, &entry, place); /* for programs that have it open */
	if (rc == 0)
		rc = dfs_entry_insert_tx(oh, m->th, place->name, &entry);
	(void)daos_obj_close(oh, NULL);
	return rc;
}

/**
 * Finds or creates the substitute of a removed directory. It is private, because the path to that directory may have been.
 * Its name has the number of object @id. EEXIST: that name belongs to another user, or to a file
 */
static int
substitute_get(struct wb_merge *m, const struct dfs_entry *owner, daos_obj_id_t id)
{
	dfs_t           *dfs = m->dir_obj->dfs;
	struct dfs_place place = wb_aside_place(dfs->root.oid, m->dir_obj->name, id);
	struct timespec  now = dfs_now();
	struct dfs_entry entry = {0};
	int              rc = dfs_entry_fetch_tx(dfs->root.oh, m->th, place.name, false, &entry);

	if (rc == 0 && (!S_ISDIR(entry.mode) || entry.uid != owner->uid))
		return EEXIST;
	if (rc == ENOENT) {
		entry = (struct dfs_entry){.mode = S_IFDIR | 0700,
					   .uid = owner->uid,
					   .gid = owner->gid,
					   .mtime = now,
					   .ctime = dfs_ctime_at(dfs, now)};
		rc = dfs_oid_new(dfs, &dfs->root, S_IFDIR, OC_UNKNOWN, &entry.oid);
		if (rc == EIO) /* the pool service may have no leader */
			return EAGAIN;
		if (rc == 0)
			rc = entry_insert_at(m, &place, entry);
	}
	m->substitute = entry.oid;
	m->substitute_place = place;
	return rc;
}

struct dfs_place
wb_merge_place(const struct wb_merge *m, const struct wb_name *name)
{
	if (name->fate != WB_FATE_ASIDE)
		return dfs_place_of(m->dir->oid, name->text);
	return m->dir_is_removed ? dfs_place_of(m->substitute, name->text)
				 : wb_aside_place(m->dir->oid, name->text, name->entry.oid);
}

int
wb_merge_store_aside(struct wb_merge *m, const struct wb_name *name)
{
	int rc = m->dir_is_removed && daos_obj_id_is_nil(m->substitute) ? substitute_get(m, &name->entry, m->dir->oid) : 0;
	struct dfs_place place;

	if (rc == EEXIST)
		rc = substitute_get(m, &name->entry, name->entry.oid);
	place = wb_merge_place(m, name);
	return rc != 0 ? rc : entry_insert_at(m, &place, name->entry);
}
