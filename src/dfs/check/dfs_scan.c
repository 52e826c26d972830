/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** dfs_cont_scan(): how many files of what size a file system has. */
#include <inttypes.h>
#include <stdio.h>

#include "dfs/check/dfs_tree.h"
#include "platform/platform.h"

struct scan {
	uint64_t      file_nr, dir_nr, link_nr, other_nr, bad_nr;
	uint64_t      bytes, largest_bytes;
	uint64_t      dir_entry_nr, largest_dir_nr; /* of the directory being read; of the fullest */
	daos_obj_id_t dir;
	uint32_t      depth;
};

static int
count(dfs_t *dfs, const struct dfs_tree_item *item, void *arg)
{
	struct scan *s = arg;
	struct stat  st;
	int          rc;

	if (s->dir_entry_nr == 0 || item->dir->oid.hi != s->dir.hi || item->dir->oid.lo != s->dir.lo)
		s->dir_entry_nr = 0;
	s->dir = item->dir->oid;
	s->dir_entry_nr++;
	s->largest_dir_nr = MAX_OF(s->largest_dir_nr, s->dir_entry_nr);
	s->depth = MAX_OF(s->depth, item->depth);
	if (item->entry == NULL) {
		s->bad_nr++;
		return 0;
	}
	s->dir_nr += S_ISDIR(item->entry->mode);
	s->link_nr += S_ISLNK(item->entry->mode);
	s->other_nr += dfs_is_special(item->entry->mode);
	if (!S_ISREG(item->entry->mode))
		return 0;
	rc = dfs_entry_stat(dfs, item->entry, DAOS_HDL_INVAL, &st);
	if (rc != 0)
		return rc;
	s->file_nr++;
	s->bytes += (uint64_t)st.st_size / st.st_nlink; /* each name has its share */
	s->largest_bytes = MAX_OF(s->largest_bytes, (uint64_t)st.st_size);
	return 0;
}

static void
print(const struct scan *s, uint64_t took_ns)
{
	uint64_t all_nr = s->file_nr + s->dir_nr + s->link_nr + s->other_nr + s->bad_nr;
	const struct {
		uint64_t    value;
		const char *what;
	} lines[] = {{all_nr, "scanned objects"},
		     {s->file_nr, "files"},
		     {s->link_nr, "symlinks"},
		     {s->dir_nr, "directories"},
		     {s->depth, "max tree depth"},
		     {s->bytes, "bytes of total data"},
		     {s->file_nr > 0 ? s->bytes / s->file_nr : 0, "bytes per file on average"},
		     {s->largest_bytes, "bytes is largest file size"},
		     {s->largest_dir_nr, "entries in the largest directory"}};

	printf("DFS scanner: Done! (runtime: %" PRIu64 " sec)\n", took_ns / 1000000000);
	for (unsigned i = 0; i < ARRAY_NR(lines); i++)
		printf("DFS scanner: %" PRIu64 " %s\n", lines[i].value, lines[i].what);
	if (s->bad_nr > 0)
		printf("DFS scanner: %" PRIu64 " damaged entries\n", s->bad_nr);
}

int
dfs_cont_scan(daos_handle_t poh, const char *cont, uint64_t flags, const char *name)
{
	uint64_t      begin_ns = plat_now_ns();
	struct scan   s = {0};
	dfs_obj_t    *top;
	daos_handle_t coh;
	dfs_t        *dfs;
	int           rc;

	if (cont == NULL || flags != 0)
		return EINVAL;
	rc = daos_der2errno(daos_cont_open(poh, cont, DAOS_COO_RO, &coh, NULL, NULL));
	if (rc != 0)
		return rc;
	rc = dfs_mount(poh, coh, O_RDONLY | DFS_BALANCED, &dfs);
	if (rc == 0) {
		rc = dfs_lookup(dfs, name == NULL ? "/" : name, O_RDONLY, &top, NULL, NULL);
		if (rc == 0) {
			rc = S_ISDIR(top->mode) ? dfs_tree_each(dfs, top, count, &s) : ENOTDIR;
			(void)dfs_release(top);
		}
		(void)dfs_umount(dfs);
	}
	daos_cont_close(coh, NULL);
	if (rc == 0)
		print(&s, plat_now_ns() - begin_ns);
	return rc;
}
