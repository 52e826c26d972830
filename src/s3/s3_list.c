/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_list.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "dfs/dfs_names.h"

/* Names in memory: few where directories are deep, as those above keep theirs. */
#define NAMES_MAX      4096u
#define NAMES_MAX_DEEP 64u
#define DEEP           8

/** The state of one listing. */
struct walk {
	struct s3_bucket          *b;
	const struct s3_list_args *args;
	s3_list_cb_t               cb;
	void                      *arg;
	uint32_t                   nr;
	bool                       more;
	char                       common[S3_KEY_MAX + 1]; /**< the last common prefix */
};

/** A directory of the bucket and the one of its versions; either may be NULL. */
struct level {
	dfs_obj_t *dirs[2];
	char       base[S3_KEY_MAX + 2]; /**< the key of all in it begins so */
	int        depth;
};

static int walk_level(struct walk *w, const struct level *l);

static void
close_level(const struct level *l)
{
	for (int i = 0; i < 2; i++)
		if (l->dirs[i] != NULL)
			(void)dfs_release(l->dirs[i]);
}

static int
open_dir(struct walk *w, dfs_obj_t *parent, const char *name, dfs_obj_t **ret_dir)
{
	mode_t mode;
	int    rc = dfs_lookup_rel(w->b->dfs, parent, name, O_RDONLY | O_NOFOLLOW, ret_dir, &mode, NULL);

	if (rc == 0 && !S_ISDIR(mode)) {
		(void)dfs_release(*ret_dir);
		*ret_dir = NULL;
	}
	return rc == ENOENT ? 0 : rc;
}

/** Give the caller one item, or find that there are more than it wanted. */
static int
give(struct walk *w, const struct s3_list_item *item)
{
	int rc = w->nr == w->args->max ? S3_LIST_STOP : w->cb(w->arg, item);

	w->nr++;
	w->more |= rc == S3_LIST_STOP;
	return rc;
}

/** How much of @key is a common prefix; 0: it has none. */
static size_t
common_len(const struct walk *w, const char *key)
{
	size_t      skip = strlen(w->args->prefix);
	const char *at = w->args->delimiter[0] == '\0' || strlen(key) < skip ? NULL : strstr(key + skip, w->args->delimiter);

	return at == NULL ? 0 : (size_t)(at - key) + strlen(w->args->delimiter);
}

static int
give_common(struct walk *w, const char *key, size_t len)
{
	struct s3_list_item item = {.key = w->common, .common = true};

	if (strlen(w->common) == len && strncmp(w->common, key, len) == 0)
		return 0;
	if (strlen(w->args->after) == len && strncmp(w->args->after, key, len) == 0)
		return 0;
	snprintf(w->common, sizeof(w->common), "%.*s", (int)len, key);
	return give(w, &item);
}

/** An object, or the common prefix it is part of. */
static int
give_key(struct walk *w, const struct s3_list_item *item)
{
	size_t common = common_len(w, item->key);

	if (strcmp(item->key, w->args->after) <= 0 || strncmp(item->key, w->args->prefix, strlen(w->args->prefix)) != 0)
		return 0;
	return common > 0 ? give_common(w, item->key, common) : give(w, item);
}

/** A directory of versions may be there for longer keys alone. */
static int
has_version(struct walk *w, dfs_obj_t *dir, bool *ret_has)
{
	struct dirent entries[16];
	daos_anchor_t anchor = {0};
	int           rc = 0;

	*ret_has = false;
	while (rc == 0 && !*ret_has && !daos_anchor_is_eof(&anchor)) {
		uint32_t nr = ARRAY_NR(entries);

		rc = dfs_readdir(w->b->dfs, dir, &anchor, &nr, entries);
		for (uint32_t i = 0; rc == 0 && i < nr; i++)
			*ret_has |= s3_is_version_name(entries[i].d_name);
	}
	return rc;
}

static int
visit_file(struct walk *w, const struct level *l, const struct dfs_name *name)
{
	char                key[2 * S3_KEY_MAX];
	struct s3_list_item item = {.key = key, .dir = l->dirs[0], .name = name->text, .now = name->where & DFS_NAME_FIRST};
	bool                found = false;
	int                 rc = 0;

	if (snprintf(key, sizeof(key), "%s%s", l->base, name->text) > S3_KEY_MAX)
		return 0; /* made on a mount: no key can be so long */
	if (name->where & DFS_NAME_SECOND)
		rc = open_dir(w, l->dirs[1], name->text, &item.versions);
	if (rc == 0 && !item.now && item.versions != NULL)
		rc = has_version(w, item.versions, &found);
	if (rc == 0 && (item.now || found))
		rc = give_key(w, &item);
	if (item.versions != NULL)
		(void)dfs_release(item.versions);
	return rc;
}

/** Whether the folder is an object itself. */
static int
is_object(struct walk *w, dfs_obj_t *dir, bool *ret_is)
{
	daos_size_t size = 0;
	int         rc = dir == NULL ? 0 : dfs_getxattr(w->b->dfs, dir, S3_XATTR_IMPLIED, NULL, &size);

	*ret_is = dir != NULL && rc == ENODATA;
	return rc == ENODATA ? 0 : rc;
}

/** One object is enough to know that a common prefix is there. */
static int
found_one(void *arg, const struct s3_list_item *item)
{
	*(bool *)arg = true;
	return 0;
}

static int
visit_common(struct walk *w, const struct level *next, size_t len)
{
	bool                any = false;
	struct s3_list_args args = {
		.prefix = "", .delimiter = "", .after = w->args->after, .max = 1, .versions = w->args->versions};
	struct walk         one = {.b = w->b, .args = &args, .cb = found_one, .arg = &any};
	int                 rc = is_object(w, next->dirs[0], &any);

	any = any && strcmp(next->base, w->args->after) > 0;
	if (rc == 0 && !any)
		rc = walk_level(&one, next);
	rc = rc == S3_LIST_STOP ? 0 : rc;
	return rc == 0 && any ? give_common(w, next->base, len) : rc;
}

static int
visit_folder(struct walk *w, const struct level *l, const struct dfs_name *name)
{
	struct level next = {.depth = l->depth + 1};
	char         own[DFS_MAX_NAME + 1];
	bool         object = false;
	size_t       common;
	int          rc = 0;

	if (strlen(l->base) + strlen(name->text) > S3_KEY_MAX)
		return 0;
	snprintf(next.base, sizeof(next.base), "%s%s", l->base, name->text);
	snprintf(own, sizeof(own), "%.*s", (int)strlen(name->text) - 1, name->text);
	common = common_len(w, next.base);
	if (common > 0 && (strncmp(w->common, next.base, common) == 0 ||
			   (strlen(w->args->after) == common && strncmp(w->args->after, next.base, common) == 0)))
		return 0; /* it is part of what was listed */
	if (name->where & DFS_NAME_FIRST)
		rc = open_dir(w, l->dirs[0], own, &next.dirs[0]);
	if (rc == 0 && (name->where & DFS_NAME_SECOND))
		rc = open_dir(w, l->dirs[1], own, &next.dirs[1]);
	if (rc == 0 && common > 0) {
		rc = visit_common(w, &next, common);
	} else if (rc == 0) {
		struct s3_list_item item = {.key = next.base, .dir = l->dirs[0], .name = own, .folder = true, .now = true};

		rc = is_object(w, next.dirs[0], &object);
		if (rc == 0 && object)
			rc = give_key(w, &item);
		if (rc == 0)
			rc = walk_level(w, &next);
	}
	close_level(&next);
	return rc;
}

/** The rest of @text behind the level's base; "": it says nothing of what is in it. */
static const char *
rest_of(const char *text, const struct level *l)
{
	size_t len = strlen(l->base);

	return strncmp(text, l->base, len) == 0 ? text + len : "";
}

static int
walk_level(struct walk *w, const struct level *l)
{
	struct dfs_names_args args = {
		.dfs = w->b->dfs,
		.dirs = {l->dirs[0], l->dirs[1]},
		.hide = l->base[0] == '\0' ? &S3_HIDDEN[1] : NULL,
		.prefix = rest_of(w->args->prefix, l),
		.after = rest_of(w->args->after, l),
		.around = true,
		.nr_max = l->depth < DEEP ? NAMES_MAX : NAMES_MAX_DEEP,
	};
	char last[DFS_MAX_NAME + 2];
	bool more = l->dirs[0] != NULL || l->dirs[1] != NULL;
	int  rc = 0;

	while (rc == 0 && more) {
		struct dfs_names names;

		rc = dfs_names_load(&args, &names);
		for (uint32_t i = 0; rc == 0 && i < names.nr; i++) {
			size_t len = strlen(names.all[i].text);

			if (names.all[i].text[len - 1] == '/')
				rc = visit_folder(w, l, &names.all[i]);
			else
				rc = visit_file(w, l, &names.all[i]);
		}
		more = names.more;
		if (more) {
			snprintf(last, sizeof(last), "%s", names.all[names.nr - 1].text);
			args.after = last;
			args.around = false;
		}
		dfs_names_fini(&names);
	}
	return rc;
}

/** The directory that all keys with the prefix are in. */
static int
open_first(struct walk *w, struct level *l)
{
	const char *slash = strrchr(w->args->prefix, '/');
	char        path[S3_KEY_MAX + 2] = "/", old[S3_KEY_MAX + 16];
	int         rc;

	if (slash != NULL) {
		snprintf(l->base, sizeof(l->base), "%.*s", (int)(slash - w->args->prefix) + 1, w->args->prefix);
		if (s3_key_check(l->base) != S3_OK)
			return ENOENT;
		snprintf(path, sizeof(path), "/%.*s", (int)(slash - w->args->prefix), w->args->prefix);
	}
	if (slash == NULL)
		rc = dfs_lookup(w->b->dfs, path, O_RDONLY, &l->dirs[0], NULL, NULL);
	else
		rc = s3_dir_open(w->b, path + 1, false, &l->dirs[0]);
	if ((rc == 0 || rc == ENOENT || rc == ENOTDIR) && w->args->versions) {
		snprintf(old, sizeof(old), "versions%s%s", path[1] == '\0' ? "" : "/", path + 1);
		rc = s3_bucket_hidden(w->b, old, false, &l->dirs[1]);
	}
	return rc == ENOENT || rc == ENOTDIR ? 0 : rc;
}

/** A folder that the prefix names is an object with it. */
static int
give_first(struct walk *w, const struct level *l)
{
	struct s3_place     place;
	struct s3_list_item item = {.key = l->base, .folder = true, .now = true, .name = place.name};
	bool                object = false;
	int                 rc = 0;

	if (l->base[0] != '\0' && strcmp(l->base, w->args->prefix) == 0)
		rc = is_object(w, l->dirs[0], &object);
	if (rc != 0 || !object)
		return rc;
	rc = s3_place_find(w->b, l->base, false, &place);
	if (rc != 0)
		return rc;
	item.dir = place.dir;
	rc = give_key(w, &item);
	s3_place_end(&place);
	return rc;
}

int
s3_list(struct s3_bucket *b, const struct s3_list_args *args, s3_list_cb_t cb, void *arg, bool *ret_more)
{
	struct walk  *w;
	struct level *first;
	int           rc;

	*ret_more = false;
	if (args->max == 0 || strlen(args->prefix) > S3_KEY_MAX)
		return 0;
	w = calloc(1, sizeof(*w) + sizeof(*first));
	if (w == NULL)
		return ENOMEM;
	first = (struct level *)(w + 1);
	*w = (struct walk){.b = b, .args = args, .cb = cb, .arg = arg};
	rc = open_first(w, first);
	if (rc == 0)
		rc = give_first(w, first);
	if (rc == 0)
		rc = walk_level(w, first);
	close_level(first);
	*ret_more = w->more;
	free(w);
	return rc == S3_LIST_STOP || rc == ENOENT ? 0 : rc;
}
