/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/daos/daos_times.h"

#include <daos/dfs_lib_int.h>
#include <daos_fs.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

#include "base/errno_map.h"
#include "base/grow.h"

#define ENTRIES_AT_ONCE 64

/* ---- reading; helpers return an errno ---- */

static int
note_time(struct file_times *times, const struct stat *st)
{
	if (LIST_MAKE_ROOM(times) != 0)
		return ENOMEM;
	times->v[times->nr++] = (struct file_time){.ino = st->st_ino, .s = st->st_mtim.tv_sec, .ns = (uint64_t)st->st_mtim.tv_nsec};
	return 0;
}

static int
read_below(dfs_t *dfs, dfs_obj_t *dir, struct file_times *times)
{
	struct dirent *entries = calloc(ENTRIES_AT_ONCE, sizeof(*entries));
	struct stat   *stats = calloc(ENTRIES_AT_ONCE, sizeof(*stats));
	daos_anchor_t  anchor = {0};
	int            rc = entries == NULL || stats == NULL ? ENOMEM : 0;

	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		uint32_t nr = ENTRIES_AT_ONCE;

		rc = dfs_readdirplus(dfs, dir, &anchor, &nr, entries, stats);
		for (uint32_t i = 0; rc == 0 && i < nr; i++) {
			dfs_obj_t *sub;

			rc = note_time(times, &stats[i]);
			if (rc != 0 || !S_ISDIR(stats[i].st_mode))
				continue;
			rc = dfs_lookup_rel(dfs, dir, entries[i].d_name, O_RDONLY | O_NOFOLLOW, &sub, NULL, NULL);
			if (rc == 0) {
				rc = read_below(dfs, sub, times);
				(void)dfs_release(sub);
			}
		}
	}
	free(entries);
	free(stats);
	return rc;
}

/** It looks up each name by itself, so that a damaged one costs no others. */
static int
salvage_below(dfs_t *dfs, dfs_obj_t *dir, struct file_times *times)
{
	struct dirent *entries = calloc(ENTRIES_AT_ONCE, sizeof(*entries));
	daos_anchor_t  anchor = {0};
	int            rc = entries == NULL ? ENOMEM : 0;

	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		uint32_t nr = ENTRIES_AT_ONCE;

		rc = dfs_readdir(dfs, dir, &anchor, &nr, entries);
		for (uint32_t i = 0; rc == 0 && i < nr; i++) {
			struct stat st;
			dfs_obj_t  *obj;

			rc = dfs_lookup_rel(dfs, dir, entries[i].d_name, O_RDONLY | O_NOFOLLOW, &obj, NULL, &st);
			if (rc != 0) {
				rc = rc == EIO || rc == ENOENT ? 0 : rc;
				continue;
			}
			rc = note_time(times, &st);
			if (rc == 0 && S_ISDIR(st.st_mode))
				rc = salvage_below(dfs, obj, times);
			(void)dfs_release(obj);
		}
	}
	free(entries);
	return rc == EIO ? 0 : rc;
}

static int
read_snapshot(daos_handle_t poh, daos_handle_t coh, daos_epoch_t epoch, bool salvages, struct file_times *times)
{
	struct stat st;
	dfs_obj_t  *root;
	dfs_t      *dfs;
	int         rc = dfs_mount_snap(poh, coh, O_RDONLY, epoch, NULL, &dfs);

	if (rc != 0)
		return daos_errno2der(rc);
	dfs_ignore_lost_names(dfs);
	rc = dfs_lookup(dfs, "/", O_RDONLY, &root, NULL, &st);
	if (rc == 0) {
		rc = note_time(times, &st);
		if (rc == 0)
			rc = (salvages ? salvage_below : read_below)(dfs, root, times);
		(void)dfs_release(root);
	}
	(void)dfs_umount(dfs);
	return daos_errno2der(rc);
}

int
file_times_read(daos_handle_t poh, daos_handle_t coh, daos_epoch_t epoch, struct file_times *times)
{
	return read_snapshot(poh, coh, epoch, false, times);
}

int
file_times_salvage(daos_handle_t poh, daos_handle_t coh, daos_epoch_t epoch, struct file_times *times)
{
	return read_snapshot(poh, coh, epoch, true, times);
}

/* ---- writing ---- */

static int
by_ino(const void *a, const void *b)
{
	const struct file_time *x = a, *y = b;

	return (x->ino > y->ino) - (x->ino < y->ino);
}

static int
set_time(dfs_t *dfs, dfs_obj_t *obj, const struct stat *st, const struct file_times *times)
{
	const struct file_time  key = {.ino = st->st_ino};
	const struct file_time *t = bsearch(&key, times->v, times->nr, sizeof(key), by_ino);
	struct stat             set = *st;

	if (t == NULL)
		return 0;
	set.st_mtim = (struct timespec){.tv_sec = t->s, .tv_nsec = (long)t->ns};
	return dfs_osetattr(dfs, obj, &set, DFS_SET_ATTR_MTIME);
}

static int
write_below(dfs_t *dfs, dfs_obj_t *dir, const struct file_times *times)
{
	struct dirent *entries = calloc(ENTRIES_AT_ONCE, sizeof(*entries));
	daos_anchor_t  anchor = {0};
	int            rc = entries == NULL ? ENOMEM : 0;

	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		uint32_t nr = ENTRIES_AT_ONCE;

		rc = dfs_readdir(dfs, dir, &anchor, &nr, entries);
		for (uint32_t i = 0; rc == 0 && i < nr; i++) {
			struct stat st;
			dfs_obj_t  *obj;

			rc = dfs_lookup_rel(dfs, dir, entries[i].d_name, O_RDWR | O_NOFOLLOW, &obj, NULL, &st);
			if (rc == EIO) { /* The source has lost the entry of this hard link, which must not cost the other files. */
				fprintf(stderr, "WARNING: a name of the copy is damaged; `daos container list-damaged` shows it\n");
				rc = 0;
				continue;
			}
			if (rc != 0)
				break;
			rc = S_ISDIR(st.st_mode) ? write_below(dfs, obj, times) : 0;
			if (rc == 0)
				rc = set_time(dfs, obj, &st, times);
			(void)dfs_release(obj);
		}
	}
	free(entries);
	return rc;
}

int
file_times_write(daos_handle_t poh, daos_handle_t coh, struct file_times *times)
{
	struct stat st;
	dfs_obj_t  *root;
	dfs_t      *dfs;
	int         rc;

	if (times->nr == 0)
		return 0;
	qsort(times->v, times->nr, sizeof(*times->v), by_ino);
	rc = dfs_mount(poh, coh, O_RDWR | DFS_BALANCED, &dfs);
	if (rc != 0)
		return daos_errno2der(rc);
	rc = dfs_begin_maintenance(dfs);
	if (rc == 0)
		rc = dfs_lookup(dfs, "/", O_RDWR, &root, NULL, &st);
	if (rc == 0) {
		rc = write_below(dfs, root, times);
		if (rc == 0)
			rc = set_time(dfs, root, &st, times);
		(void)dfs_release(root);
	}
	(void)dfs_umount(dfs);
	return daos_errno2der(rc);
}
