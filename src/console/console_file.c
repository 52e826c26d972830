/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Directories: what is in them; making, renaming, removing. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <daos_errno.h>

#include "console/console_open.h"
#include "console/console_ops.h"
#include "console/console_path.h"

#define PAGE_ENTRY_NR 100u
#define NAME_NR_MAX   1000000u /* that one request holds in memory */
#define BATCH     128

/* ---- list ---- */

static const char *
kind_of(mode_t mode)
{
	return S_ISDIR(mode) ? "dir" : S_ISREG(mode) ? "file"
			       : S_ISLNK(mode)       ? "link"
						     : "other";
}

/** Bytes that are no UTF-8 cannot be sent: such a name is shown with question marks, and cannot be chosen. */
static json_t *
entry_json(const char *text, const struct stat *st)
{
	json_t *name = json_string(text), *doc;
	char    shown[DFS_MAX_NAME + 1];
	bool    odd = name == NULL;

	if (odd) {
		snprintf(shown, sizeof(shown), "%s", text);
		for (char *p = shown; *p != '\0'; p++)
			*p = (*p & 0x80) != 0 ? '?' : *p;
		name = json_string(shown);
	}
	doc = json_pack("{s:o, s:s, s:I, s:I}", "name", name, "kind", kind_of(st->st_mode), "size", (json_int_t)st->st_size,
			"changed", (json_int_t)st->st_mtime);
	if (odd)
		json_object_set_new(doc, "odd", json_true());
	return doc;
}

struct name_list {
	char **names;
	size_t nr, capacity;
};

static bool
is_upload(const char *name)
{
	size_t len = strlen(CON_UPLOAD_PREFIX);

	return strncmp(name, CON_UPLOAD_PREFIX, len) == 0 && strspn(name + len, "0123456789abcdef") == 16 && name[len + 16] == '\0';
}

static int
add_name(struct name_list *list, const char *name)
{
	if (list->nr == list->capacity) {
		char **larger = reallocarray(list->names, 2 * list->capacity + BATCH, sizeof(*larger));

		if (larger == NULL)
			return ENOMEM;
		list->names = larger;
		list->capacity = 2 * list->capacity + BATCH;
	}
	list->names[list->nr] = strdup(name);
	return list->names[list->nr++] != NULL ? 0 : ENOMEM;
}

static int
compare_names(const void *a, const void *b)
{
	return strverscmp(*(char *const *)a, *(char *const *)b);
}

/** Reads and sorts the names that contain @search. A directory has no order of its own, so each page needs all names. */
static int
read_names(dfs_t *dfs, dfs_obj_t *dir, const char *search, struct name_list *list)
{
	struct dirent *entries = calloc(BATCH, sizeof(*entries));
	daos_anchor_t  anchor = {0};
	int            err = entries == NULL ? ENOMEM : 0;

	while (err == 0 && !daos_anchor_is_eof(&anchor) && list->nr <= NAME_NR_MAX) {
		uint32_t nr = BATCH;

		err = dfs_readdir(dfs, dir, &anchor, &nr, entries);
		for (uint32_t i = 0; err == 0 && i < nr; i++)
			if (!is_upload(entries[i].d_name) && strcasestr(entries[i].d_name, search) != NULL)
				err = add_name(list, entries[i].d_name);
	}
	free(entries);
	if (err == 0 && list->nr > 0)
		qsort(list->names, list->nr, sizeof(*list->names), compare_names);
	return err;
}

/** A page beyond the end is the last page, because the directory may have shrunk. */
static int
list_page(struct con_req *r, dfs_t *dfs, dfs_obj_t *dir, size_t page)
{
	struct name_list list = {0};
	json_t          *entries = json_array();
	int              err = read_names(dfs, dir, con_arg(r, "search"), &list);
	size_t           page_nr = MAX_OF((list.nr + PAGE_ENTRY_NR - 1) / PAGE_ENTRY_NR, 1u);

	page = MIN_OF(page, page_nr - 1);
	for (size_t i = page * PAGE_ENTRY_NR; err == 0 && i < list.nr && i < (page + 1) * PAGE_ENTRY_NR; i++) {
		struct stat st;

		err = dfs_stat(dfs, dir, list.names[i], &st);
		if (err == 0)
			json_array_append_new(entries, entry_json(list.names[i], &st));
		else if (err == ENOENT)
			err = 0;
	}
	r->out = json_pack("{s:o, s:b, s:i, s:i, s:i, s:b}", "entries", entries, "more", page + 1 < page_nr, "page", (int)page,
			   "pages", (int)page_nr, "total", (int)list.nr, "truncated", list.nr > NAME_NR_MAX);
	while (list.nr > 0)
		free(list.names[--list.nr]);
	free(list.names);
	return err;
}

/** ?pool&cont&path&search&page; pages count from 0 */
int
con_run_dir(struct con_req *r)
{
	const char      *path = con_arg(r, "path"), *page = con_arg(r, "page");
	struct con_place p;
	dfs_obj_t       *dir;
	mode_t           mode;
	int              err, rc;

	if (page[strspn(page, "0123456789")] != '\0')
		return con_fail(r, -DER_INVAL, "'%.40s' is not the number of a page", page);
	rc = con_open_files(r, false, &p);
	if (rc == 0) {
		err = dfs_lookup(p.dfs, path[0] != '\0' ? path : "/", O_RDONLY, &dir, &mode, NULL);
		if (err == 0) {
			err = S_ISDIR(mode) ? list_page(r, p.dfs, dir, strtoul(page, NULL, 10)) : ENOTDIR;
			(void)dfs_release(dir);
		}
		rc = err == 0 ? 0 : con_fail_errno(r, path, err);
	}
	con_close(&p);
	return rc;
}

/* ---- changes ---- */

/** Another name, which is not replaced if it is there: nobody asked for that. */
static int
rename_to(dfs_t *dfs, const struct con_path *from, const char *to)
{
	struct con_path new;
	int         err = con_path_open(dfs, to, &new);

	if (err != 0)
		return err;
	err = con_path_rename_new(dfs, from, &new);
	con_path_close(&new);
	return err;
}

static int
change(dfs_t *dfs, const struct con_path *at, const char *what, const char *to)
{
	if (strcmp(what, "mkdir") == 0)
		return dfs_mkdir(dfs, at->parent, at->name, 0755, 0);
	if (strcmp(what, "remove") == 0)
		return dfs_remove(dfs, at->parent, at->name, true, NULL);
	return strcmp(what, "rename") == 0 ? rename_to(dfs, at, to) : EOPNOTSUPP;
}

/** ?pool&cont&path, {"do": "mkdir" | "remove" | "rename", "to": path} */
int
con_run_dir_change(struct con_req *r)
{
	const char      *path = con_arg(r, "path");
	struct con_place p;
	struct con_path  at;
	int              err, rc = con_open_files(r, true, &p);

	if (rc == 0) {
		err = con_path_open(p.dfs, path, &at);
		if (err == 0) {
			err = change(p.dfs, &at, con_text(r, "do"), con_text(r, "to"));
			if (err == 0 && strcmp(con_text(r, "do"), "mkdir") == 0)
				con_path_own(p.dfs, &at, r->session->user);
			con_path_close(&at);
		}
		rc = err == 0 ? 0
			      : con_fail_errno(r, err == EEXIST && con_text(r, "to")[0] != '\0' ? con_text(r, "to") : path, err);
	}
	con_close(&p);
	return rc;
}
