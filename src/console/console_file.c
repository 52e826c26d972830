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

#define ENTRY_MAX 10000 /* shown; nobody reads more */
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
entry_json(const struct dirent *entry, const struct stat *st)
{
	json_t *name = json_string(entry->d_name), *doc;
	char    shown[sizeof(entry->d_name)];
	bool    odd = name == NULL;

	if (odd) {
		snprintf(shown, sizeof(shown), "%s", entry->d_name);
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

struct batch {
	struct dirent entries[BATCH];
	struct stat   stats[BATCH];
};

static int
list_dir(dfs_t *dfs, dfs_obj_t *dir, json_t *list, bool *ret_more)
{
	struct batch *b = calloc(1, sizeof(*b));
	daos_anchor_t anchor = {0};
	uint32_t      nr;
	int           rc = b == NULL ? ENOMEM : 0;

	while (rc == 0 && !daos_anchor_is_eof(&anchor) && json_array_size(list) < ENTRY_MAX) {
		nr = BATCH;
		rc = dfs_readdirplus(dfs, dir, &anchor, &nr, b->entries, b->stats);
		for (uint32_t i = 0; rc == 0 && i < nr; i++)
			json_array_append_new(list, entry_json(&b->entries[i], &b->stats[i]));
	}
	*ret_more = rc == 0 && !daos_anchor_is_eof(&anchor);
	free(b);
	return rc;
}

int
con_run_dir(struct con_req *r)
{
	const char      *path = con_arg(r, "path");
	struct con_place p;
	dfs_obj_t       *dir;
	json_t          *list = json_array();
	mode_t           mode;
	bool             more = false;
	int              err, rc = con_open_files(r, false, &p);

	if (rc == 0) {
		err = dfs_lookup(p.dfs, path[0] != '\0' ? path : "/", O_RDONLY, &dir, &mode, NULL);
		if (err == 0) {
			err = S_ISDIR(mode) ? list_dir(p.dfs, dir, list, &more) : ENOTDIR;
			(void)dfs_release(dir);
		}
		rc = err == 0 ? 0 : con_fail_errno(r, path, err);
	}
	con_close(&p);
	r->out = json_pack("{s:o, s:b}", "entries", list, "more", more);
	return rc;
}

/* ---- changes ---- */

/** Another name, which is not replaced if it is there: nobody asked for that. */
static int
rename_to(dfs_t *dfs, const struct con_path *from, const char *to)
{
	struct con_path new;
	struct stat st;
	int         err = con_path_open(dfs, to, &new);

	if (err != 0)
		return err;
	err = dfs_stat(dfs, new.parent, new.name, &st) == 0 ? EEXIST : 0;
	if (err == 0)
		err = dfs_move(dfs, from->parent, from->name, new.parent, new.name, NULL);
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
