/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A listing is a merge of many sorted sequences. The order of names in a directory is not the order of keys: directory "a" holds
 * the keys "a" and "a/b", but "a-b" lies between them, and reserved names (s3_key.h) sort apart from the text that they stand for.
 *
 * A heap therefore holds steps, ordered by the least key that each can produce. A step is a key that was found, a directory that is
 * not open yet, or the unread rest of a directory. The listing takes the least step, and either reports its key or replaces it with
 * the steps that it leads to. Directories that the page does not reach are never read.
 *
 * The floor is the least key that the caller still wants. It starts at the marker or the prefix, and jumps over each common prefix.
 * Steps below the floor are dropped, or seek to it.
 */
#include "s3/s3_list.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/binheap.h"
#include "dfs/dfs_ext.h"
#include "dfs/dir/dfs_sorted.h"
#include "s3/s3_key.h"
#include "dfs/dfs_loss.h"

/* How many names one request reads. The number grows while a listing goes on in one directory. */
#define BATCH_PROBE    2u /* to find out whether a common prefix exists */
#define BATCH_FIRST    64u
#define BATCH_GROWTH   4u
#define BATCH_MAX      1000u
#define BATCH_UNSORTED 4096u  /* each read of such a directory scans all of it */
#define STEP_NR_MANY   16384u /* with more steps than this in memory, batches stay small */

#define META_BYTES_MAX 2048u /* of the metadata that a step keeps */

#define TEXT_BYTES (S3_KEY_MAX + S3_NAME_MAX + 16) /* a key that is still unchecked, or a bound for keys or names */

enum tree { TREE_CURRENT, TREE_VERSIONS };

/** An open directory, which the steps in it share. */
struct dir {
	uint32_t    ref_nr;
	enum tree   tree;
	dfs_obj_t  *obj;
	struct dir *parent;   /**< a reference; NULL for the root */
	size_t      own_len;  /**< of the key of the directory's own name, which is the beginning of @base */
	bool        is_plain; /**< no reserved name leads to it */
	char       *path;     /**< in its tree, with a slash at the end; "" for the root */
	char        base[];   /**< all keys in the directory begin with this */
};

/** Among steps with equal keys, the kinds that lead to further steps come first. */
enum step_kind {
	STEP_PLAIN_NAMES,    /**< the names of @dir from @name on, without the reserved ones */
	STEP_RESERVED_NAMES, /**< the reserved names of @dir from @name on */
	STEP_SUBDIR,         /**< @name of @dir, which may turn out to be missing */
	STEP_IMPLIED_SUBDIR, /**< the same, if it is known that the directory is not an object */
	STEP_FILE,           /**< @name of @dir is the current object */
	STEP_FOLDER,         /**< @name of @dir is a directory that is an object */
	STEP_VERSIONS,       /**< @dir may have older versions of the key */
};

struct step {
	struct d_binheap_node  node;
	enum step_kind         kind;
	uint32_t               batch_nr; /**< names that the previous read of this sequence asked for; 0: there was none */
	struct dir            *dir;
	char                  *name;
	struct dfs_page_entry *entry; /**< of a file, with its metadata behind it; or NULL */
	char                   key[];
};

struct walk {
	dfs_t                     *dfs;
	const struct s3_list_args *args;
	s3_list_cb_t               cb;
	void                      *arg;
	uint32_t                   given_nr;
	struct d_binheap           steps;
	char                       floor[S3_KEY_MAX + 2];
};

/** Ends a walk that has reported all its keys. */
#define WALK_DONE (-3)

/* ---- texts ---- */

static bool
begins_with(const char *text, const char *prefix)
{
	return strncmp(text, prefix, strlen(prefix)) == 0;
}

/** Turns @text into the least text behind all that begin with it. Returns false if there is none. */
static bool
text_skip_all(char *text)
{
	size_t len = strlen(text);

	while (len > 0 && (unsigned char)text[len - 1] == 0xff)
		len--;
	text[len] = '\0';
	if (len > 0)
		text[len - 1] = (char)((unsigned char)text[len - 1] + 1);
	return len > 0;
}

size_t
s3_list_common_len(const struct s3_list_args *args, const char *key)
{
	const char *at;

	if (args->delimiter[0] == '\0' || !begins_with(key, args->prefix))
		return 0;
	at = strstr(key + strlen(args->prefix), args->delimiter);
	return at == NULL ? 0 : (size_t)(at - key) + strlen(args->delimiter);
}

/** Whether all keys that begin with @base are below the floor. */
static bool
is_passed(const struct walk *w, const char *base)
{
	return strncmp(w->floor, base, strlen(base)) > 0;
}

/* ---- directories and steps ---- */

/** Takes @obj, also after an error. @parent is NULL for the root of a tree. Returns NULL if there is no memory. */
static struct dir *
dir_create(struct dir *parent, const char *name, const char *base, dfs_obj_t *obj)
{
	size_t      base_bytes = strlen(base) + 1, path_bytes = parent == NULL ? 1 : strlen(parent->path) + strlen(name) + 2;
	struct dir *dir = malloc(sizeof(*dir) + base_bytes + path_bytes);
	const char *text;

	if (dir == NULL) {
		(void)dfs_release(obj);
		return NULL;
	}
	*dir = (struct dir){.ref_nr = 1, .obj = obj, .parent = parent, .is_plain = true};
	dir->path = mempcpy(dir->base, base, base_bytes);
	dir->path[0] = '\0';
	if (parent != NULL) {
		parent->ref_nr++;
		dir->tree = parent->tree;
		dir->is_plain = s3_name_decode(name, &text) == S3_NAME_IS_PLAIN && parent->is_plain;
		dir->own_len = strlen(parent->base) + strlen(text);
		snprintf(dir->path, path_bytes, "%s%s/", parent->path, name);
	}
	return dir;
}

static void
dir_put(struct dir *dir)
{
	while (dir != NULL && --dir->ref_nr == 0) {
		struct dir *parent = dir->parent;

		(void)dfs_release(dir->obj);
		free(dir);
		dir = parent;
	}
}

/** Whether a key leads to @name in @dir. Users of a mount can create reserved names that no key leads to. */
static bool
has_key(const struct dir *dir, const char *name)
{
	char path[S3_PATH_BYTES + sizeof(S3_NAME_ESCAPE)], key[S3_KEY_MAX + 1];

	if (dir->is_plain && !begins_with(name, S3_NAME_SELF))
		return true;
	return snprintf(path, sizeof(path), "%s%s", dir->path, name) < (int)sizeof(path) && s3_path_to_key(path, key);
}

static bool
step_is_less(const struct d_binheap_node *a, const struct d_binheap_node *b)
{
	const struct step *x = CONTAINER_OF(a, const struct step, node), *y = CONTAINER_OF(b, const struct step, node);
	int                order = strcmp(x->key, y->key);

	return order != 0 ? order < 0 : x->kind < y->kind;
}

static void
step_free(struct step *step)
{
	if (step == NULL)
		return;
	dir_put(step->dir);
	free(step->entry);
	free(step);
}

/** Returns NULL if there is no memory. */
static struct step *
step_add(struct walk *w, enum step_kind kind, struct dir *dir, const char *name, const char *key, uint32_t batch_nr)
{
	struct step *step = malloc(sizeof(*step) + strlen(key) + strlen(name) + 2);

	if (step == NULL)
		return NULL;
	*step = (struct step){.kind = kind, .batch_nr = batch_nr, .dir = dir};
	step->name = stpcpy(step->key, key) + 1;
	strcpy(step->name, name);
	dir->ref_nr++;
	if (d_binheap_insert(&w->steps, &step->node) == 0)
		return step;
	step_free(step);
	return NULL;
}

static int
step_push(struct walk *w, enum step_kind kind, struct dir *dir, const char *name, const char *key, uint32_t batch_nr)
{
	return step_add(w, kind, dir, name, key, batch_nr) == NULL ? ENOMEM : 0;
}

static struct step *
step_peek(const struct walk *w)
{
	struct d_binheap_node *node = d_binheap_min(&w->steps);

	return node == NULL ? NULL : CONTAINER_OF(node, struct step, node);
}

static struct step *
step_pop(struct walk *w)
{
	struct step *step = step_peek(w);

	if (step != NULL)
		d_binheap_remove(&w->steps, &step->node);
	return step;
}

/** Returns false if no key leads to @name of @dir. */
static bool
entry_key(enum step_kind kind, const struct dir *dir, const char *name, char ret_key[TEXT_BYTES])
{
	const char       *text;
	enum s3_name_kind name_kind = s3_name_decode(name, &text);

	if (name_kind == S3_NAME_IS_INVALID || (name_kind == S3_NAME_IS_SELF && kind != STEP_FILE && kind != STEP_VERSIONS))
		return false;
	if (dir->path[0] == '\0' && strcmp(name, S3_NAME_HIDDEN) == 0)
		return false;
	if (name_kind == S3_NAME_IS_SELF)
		snprintf(ret_key, TEXT_BYTES, "%.*s", (int)dir->own_len, dir->base);
	else
		snprintf(ret_key, TEXT_BYTES, "%s%s", dir->base, text);
	return strlen(ret_key) <= S3_KEY_MAX && ((kind != STEP_FILE && kind != STEP_VERSIONS) || has_key(dir, name));
}

/** Pushes the step for one name of @dir, unless no key leads to that name. */
static int
entry_push(struct walk *w, enum step_kind kind, struct dir *dir, const char *name)
{
	char key[TEXT_BYTES];

	return entry_key(kind, dir, name, key) ? step_push(w, kind, dir, name, key, 0) : 0;
}

/** The same for a file of a page. The step keeps a copy of an entry that has come with its inode. */
static int
file_push(struct walk *w, struct dir *dir, const struct dfs_page_entry *entry)
{
	char         key[TEXT_BYTES];
	struct step *step;

	if (!entry_key(STEP_FILE, dir, entry->name, key))
		return 0;
	step = step_add(w, STEP_FILE, dir, entry->name, key, 0);
	if (step == NULL || !entry->has_inode || entry->xattr_bytes > META_BYTES_MAX)
		return step == NULL ? ENOMEM : 0;
	step->entry = malloc(sizeof(*entry) + entry->xattr_bytes + 1);
	if (step->entry == NULL)
		return ENOMEM;
	*step->entry = *entry;
	step->entry->name = step->name;
	if (entry->xattr != NULL)
		step->entry->xattr = memcpy(step->entry + 1, entry->xattr, entry->xattr_bytes + 1);
	return 0;
}

/** Pushes the step for the names of @dir from @from on. */
static int
names_push(struct walk *w, enum step_kind kind, struct dir *dir, const char *from, uint32_t batch_nr)
{
	char key[S3_KEY_MAX + TEXT_BYTES];

	if (kind == STEP_PLAIN_NAMES && begins_with(from, S3_NAME_SELF))
		from = S3_NAME_BEYOND;
	if (kind == STEP_PLAIN_NAMES)
		snprintf(key, sizeof(key), "%s%s", dir->base, from);
	else if (begins_with(from, S3_NAME_ESCAPE))
		snprintf(key, sizeof(key), "%s%s", dir->base, from + strlen(S3_NAME_ESCAPE));
	else if (strcmp(from, S3_NAME_ESCAPE) < 0)
		snprintf(key, sizeof(key), "%.*s", (int)(strcmp(from, S3_NAME_SELF) == 0 ? dir->own_len : S3_KEY_MAX), dir->base);
	else
		return 0;
	return step_push(w, kind, dir, from, key, batch_nr);
}

/* ---- reading directories ---- */

static uint32_t
batch_nr_of(const struct walk *w, const struct dir *dir, uint32_t previous_nr)
{
	uint32_t wanted_nr = MIN_OF(w->args->max - w->given_nr, BATCH_MAX - 1) + 1;

	if (previous_nr == 0 && s3_list_common_len(w->args, dir->base) > 0)
		return dfs_dir_is_sorted(dir->obj) ? BATCH_PROBE : BATCH_FIRST;
	if (w->steps.node_nr > STEP_NR_MANY)
		return BATCH_FIRST;
	if (!dfs_dir_is_sorted(dir->obj))
		return BATCH_UNSORTED;
	return previous_nr == 0 ? MIN_OF(wanted_nr, BATCH_FIRST) : MIN_OF(previous_nr * BATCH_GROWTH, BATCH_MAX);
}

/**
 * A directory that holds only S3_NAME_SELF can be replaced by that file at any time (s3_place.h), and then reads as empty. This
 * looks at the directory's name again, so that the listing does not miss the key.
 */
static int
replaced_dir_push(struct walk *w, const struct dir *dir)
{
	daos_obj_id_t parent_oid, old_oid = {0}, oid = {0};
	const char   *name = dfs_obj_where(dir->obj, &parent_oid);
	dfs_obj_t    *obj;
	mode_t        mode;
	int           rc = dfs_lookup_rel(w->dfs, dir->parent->obj, name, O_RDONLY | O_NOFOLLOW, &obj, &mode, NULL);

	if (rc != 0)
		return rc == ENOENT ? 0 : rc;
	(void)dfs_obj2id(dir->obj, &old_oid);
	(void)dfs_obj2id(obj, &oid);
	(void)dfs_release(obj);
	if (S_ISREG(mode))
		return entry_push(w, STEP_FILE, dir->parent, name);
	return S_ISDIR(mode) && (oid.lo != old_oid.lo || oid.hi != old_oid.hi) ? entry_push(w, STEP_SUBDIR, dir->parent, name) : 0;
}

/** Reads a batch of names, and pushes their steps. @param ret_next  where the directory goes on; "" at its end */
static int
batch_read(struct walk *w, struct dir *dir, struct dfs_page_args *args, bool skips_reserved, char ret_next[S3_NAME_MAX + 2])
{
	struct dfs_page page;
	int             rc;

	args->flag = dir->tree == TREE_CURRENT ? S3_XATTR_IMPLIED : NULL;
	args->with_inodes = w->args->with_entries && dfs_dir_is_sorted(dir->obj) && s3_list_common_len(w->args, dir->base) == 0;
	args->xattr = args->with_inodes ? S3_XATTR : NULL;
	rc = dfs_page_read(dir->obj, args, &page);
	if (rc == 0 && !w->args->skips_lost)
		rc = dfs_loss_check_names(dir->obj);
	for (uint32_t i = 0; rc == 0 && i < page.nr; i++) {
		const struct dfs_page_entry *entry = &page.entries[i];

		if (skips_reserved && begins_with(entry->name, S3_NAME_SELF))
			continue;
		if (S_ISDIR(entry->type))
			rc = entry_push(w, entry->has_flag ? STEP_IMPLIED_SUBDIR : STEP_SUBDIR, dir, entry->name);
		else if (S_ISREG(entry->type) && dir->tree == TREE_CURRENT)
			rc = file_push(w, dir, entry);
	}
	if (rc == 0 && page.nr == 0 && !skips_reserved && strcmp(args->from, S3_NAME_SELF) <= 0 && dir->tree == TREE_CURRENT &&
	    dir->parent != NULL)
		rc = replaced_dir_push(w, dir);
	ret_next[0] = '\0';
	if (rc == 0 && page.more)
		snprintf(ret_next, S3_NAME_MAX + 2, "%s\x01", page.entries[page.nr - 1].name);
	dfs_page_fini(&page);
	return rc;
}

/** The first batch of a directory. One request serves both sequences, and is the only one for a small directory. */
static int
names_read_first(struct walk *w, struct dir *dir)
{
	struct dfs_page_args args = {.from = "", .nr_max = batch_nr_of(w, dir, 0)};
	char                 next[S3_NAME_MAX + 2];
	int                  rc = batch_read(w, dir, &args, false, next);

	if (rc != 0 || next[0] == '\0')
		return rc;
	rc = names_push(w, STEP_PLAIN_NAMES, dir, next, args.nr_max);
	if (rc == 0)
		rc = names_push(w, STEP_RESERVED_NAMES, dir, strcmp(next, S3_NAME_SELF) < 0 ? S3_NAME_SELF : next, 0);
	return rc;
}

static int
names_read(struct walk *w, const struct step *step)
{
	struct dfs_page_args args = {.from = step->name, .nr_max = batch_nr_of(w, step->dir, step->batch_nr)};
	char                 until[S3_KEY_MAX + 1], next[S3_NAME_MAX + 2];
	int                  rc;

	if (step->kind == STEP_RESERVED_NAMES) {
		args.until = S3_NAME_BEYOND;
	} else if (begins_with(w->args->prefix, step->dir->base)) {
		snprintf(until, sizeof(until), "%s", w->args->prefix + strlen(step->dir->base));
		args.until = text_skip_all(until) ? until : NULL;
	}
	rc = batch_read(w, step->dir, &args, step->kind == STEP_PLAIN_NAMES, next);
	return rc != 0 || next[0] == '\0' ? rc : names_push(w, step->kind, step->dir, next, args.nr_max);
}

/** A seek skips the name for the first @len bytes of @rest. Pushes it as a possible directory, if it belongs to @step. */
static int
skipped_dir_push(struct walk *w, const struct step *step, const char *rest, size_t len)
{
	bool is_reserved = step->kind == STEP_RESERVED_NAMES, reaches_floor = (unsigned char)rest[len] <= '/';
	bool is_plain = s3_name_is_plain(rest, len, step->dir->path[0] == '\0');
	char name[S3_NAME_MAX + 1];

	if (!is_reserved && !(is_plain && reaches_floor))
		return 0;
	if (is_reserved && (len > S3_CHUNK_MAX || (len < S3_CHUNK_MIN && (is_plain || !reaches_floor))))
		return 0;
	snprintf(name, sizeof(name), "%s%.*s", is_reserved ? S3_NAME_ESCAPE : "", (int)len, rest);
	return strcmp(name, step->name) < 0 ? 0 : entry_push(w, STEP_SUBDIR, step->dir, name);
}

/**
 * Moves a sequence of names forward to the floor. A directory whose name is the beginning of the floor sorts before the floor, but
 * its keys need not: "a/b" lies behind "a-b". Each such name becomes a step of its own.
 */
static int
names_seek(struct walk *w, const struct step *step)
{
	const char *rest = begins_with(w->floor, step->dir->base) ? w->floor + strlen(step->dir->base) : "";
	size_t      len = strcspn(rest, "/");
	char        from[TEXT_BYTES];
	int         rc = 0;

	if (is_passed(w, step->dir->base))
		return 0;
	for (size_t i = 0; rc == 0 && i <= len && i <= S3_NAME_MAX && rest[i] != '\0'; i++)
		rc = skipped_dir_push(w, step, rest, i);
	/* No name has a slash, and '0' is the byte behind '/'. */
	snprintf(from, sizeof(from), "%s%.*s%s", step->kind == STEP_RESERVED_NAMES ? S3_NAME_ESCAPE : "", (int)len, rest,
		 rest[len] == '/' ? "0" : "");
	/* A listing that had to jump will probably jump again, so the next batch is small. */
	return rc != 0 ? rc : names_push(w, step->kind, step->dir, from, MIN_OF(step->batch_nr, 1u));
}

/** Pushes the steps for all that is in a directory which was just opened. */
static int
dir_enter(struct walk *w, struct dir *dir)
{
	int rc = 0;

	if (dir->tree == TREE_VERSIONS)
		rc = entry_push(w, STEP_VERSIONS, dir, S3_NAME_SELF);
	if (rc == 0 && strcmp(w->floor, dir->base) <= 0)
		return names_read_first(w, dir);
	if (rc == 0)
		rc = names_push(w, STEP_PLAIN_NAMES, dir, "", 0);
	return rc != 0 ? rc : names_push(w, STEP_RESERVED_NAMES, dir, S3_NAME_SELF, 0);
}

/** Pushes @dir, which @step has opened, as an object, unless it only exists to hold keys. */
static int
folder_push(struct walk *w, const struct step *step, const struct dir *dir)
{
	daos_size_t size = 0;
	int         rc;

	if (step->kind == STEP_IMPLIED_SUBDIR || dir->tree != TREE_CURRENT || dir->base[dir->own_len] != '/')
		return 0;
	if (strcmp(dir->base, w->floor) < 0 || (!dir->is_plain && !has_key(dir, S3_NAME_ESCAPE)))
		return 0;
	rc = dfs_getxattr(w->dfs, dir->obj, S3_XATTR_IMPLIED, NULL, &size);
	if (rc == ENODATA && strlen(dir->base) <= S3_KEY_MAX)
		return step_push(w, STEP_FOLDER, step->dir, step->name, dir->base, 0);
	return rc == ENODATA || rc == ENOENT ? 0 : rc;
}

/** ENOTDIR: @name is a regular file. ENOENT: it is missing, or has any other type. */
static int
subdir_open(dfs_t *dfs, dfs_obj_t *parent, const char *name, dfs_obj_t **ret_obj)
{
	mode_t mode;
	int    rc = dfs_lookup_rel(dfs, parent, name, O_RDONLY | O_NOFOLLOW, ret_obj, &mode, NULL);

	if (rc != 0 || S_ISDIR(mode))
		return rc;
	(void)dfs_release(*ret_obj);
	return S_ISREG(mode) ? ENOTDIR : ENOENT;
}

/** EIO: @dir may have lost names, so a missing one proves nothing. */
static int
loss_check(const struct walk *w, dfs_obj_t *dir)
{
	return w->args->skips_lost ? 0 : dfs_loss_check_names(dir);
}

static int
subdir_enter(struct walk *w, const struct step *step)
{
	char        base[TEXT_BYTES];
	const char *text, *end = s3_name_decode(step->name, &text) == S3_NAME_IS_CHUNK ? "" : "/";
	struct dir *dir;
	dfs_obj_t  *obj;
	int         rc;

	snprintf(base, sizeof(base), "%s%s%s", step->dir->base, text, end);
	if (is_passed(w, base))
		return 0;
	if (strcmp(step->key, w->floor) < 0 && strcmp(base, w->floor) > 0) /* only the keys in it are wanted, and later */
		return step_push(w, step->kind, step->dir, step->name, base, 0);
	rc = subdir_open(w->dfs, step->dir->obj, step->name, &obj);
	if (rc == ENOTDIR && step->dir->tree == TREE_CURRENT) /* a file has replaced the directory since its name was read */
		return entry_push(w, STEP_FILE, step->dir, step->name);
	if (rc != 0)
		return rc == ENOENT || rc == ENOTDIR ? loss_check(w, step->dir->obj) : rc;
	dir = dir_create(step->dir, step->name, base, obj);
	if (dir == NULL)
		return ENOMEM;
	rc = folder_push(w, step, dir);
	if (rc == 0)
		rc = dir_enter(w, dir);
	dir_put(dir);
	return rc;
}

/* ---- reporting keys ---- */

/** A directory of versions may exist only for longer keys. */
static int
has_version(dfs_obj_t *dir, bool *ret_has)
{
	char                 from[S3_NAME_MAX + 2] = S3_VERSION_NAME_FROM;
	struct dfs_page_args args = {.from = from, .until = S3_VERSION_NAME_UNTIL, .nr_max = BATCH_PROBE};
	bool                 more = true;
	int                  rc = 0;

	*ret_has = false;
	for (; rc == 0 && more && !*ret_has; args.nr_max = BATCH_MAX) {
		struct dfs_page page;

		rc = dfs_page_read(dir, &args, &page);
		for (uint32_t i = 0; rc == 0 && i < page.nr; i++)
			*ret_has |= S_ISREG(page.entries[i].type);
		more = rc == 0 && page.more;
		if (more)
			snprintf(from, sizeof(from), "%s\x01", page.entries[page.nr - 1].name);
		dfs_page_fini(&page);
	}
	return rc;
}

static int
item_give(struct walk *w, const struct s3_list_item *item)
{
	int rc = w->given_nr == w->args->max ? S3_LIST_STOP : w->cb(w->arg, item);

	w->given_nr += rc == 0;
	return rc == S3_LIST_SKIP ? 0 : rc;
}

/** Reports the first @len bytes of @key as a common prefix, and raises the floor above all its keys. */
static int
common_give(struct walk *w, const char *key, size_t len)
{
	int rc;

	snprintf(w->floor, sizeof(w->floor), "%.*s", (int)len, key);
	rc = item_give(w, &(struct s3_list_item){.key = w->floor, .common = true});
	return rc == 0 && !text_skip_all(w->floor) ? WALK_DONE : rc;
}

/** Reports the key of @first, together with the other steps that have found the same key. A file hides a folder. */
static int
key_give(struct walk *w, const struct step *first)
{
	struct s3_list_item item = {.key = first->key, .now = first->kind != STEP_VERSIONS, .folder = first->kind == STEP_FOLDER};
	struct step        *last = NULL;
	size_t              common_len = s3_list_common_len(w->args, first->key);
	bool                exists = item.now;
	int                 rc = 0;

	while (step_peek(w) != NULL && strcmp(step_peek(w)->key, first->key) == 0) {
		step_free(last);
		last = step_pop(w);
	}
	if (item.now) {
		item.dir = first->dir->obj;
		item.name = first->name;
		item.entry = first->entry;
	}
	if (!item.now || (last != NULL && last->kind == STEP_VERSIONS))
		item.versions = item.now ? last->dir->obj : first->dir->obj;
	if (!exists)
		rc = has_version(item.versions, &exists);
	if (rc == 0 && exists)
		rc = common_len > 0 ? common_give(w, first->key, common_len) : item_give(w, &item);
	step_free(last);
	return rc;
}

/* ---- the walk ---- */

static int
step_take(struct walk *w, const struct step *step)
{
	bool is_below = strcmp(step->key, w->floor) < 0;

	if (!is_below && !begins_with(step->key, w->args->prefix))
		return WALK_DONE;
	switch (step->kind) {
	case STEP_PLAIN_NAMES:
	case STEP_RESERVED_NAMES:
		return is_below ? names_seek(w, step) : names_read(w, step);
	case STEP_SUBDIR:
	case STEP_IMPLIED_SUBDIR:
		return subdir_enter(w, step);
	default:
		return is_below ? 0 : key_give(w, step);
	}
}

/** Returns false if no key can follow the marker. */
static bool
floor_init(struct walk *w)
{
	const struct s3_list_args *args = w->args;
	size_t                     len = strlen(args->after), common_len = s3_list_common_len(args, args->after);
	bool                       is_included = len == 0 || (args->with_after && common_len == 0 && len <= S3_KEY_MAX);

	snprintf(w->floor, sizeof(w->floor), "%.*s", S3_KEY_MAX, args->after);
	if (len > 0 && len <= S3_KEY_MAX && common_len == len) {
		if (!text_skip_all(w->floor))
			return false;
	} else if (!is_included) {
		strcat(w->floor, "\x01"); /* keys have no NUL */
	}
	if (strcmp(w->floor, args->prefix) < 0)
		snprintf(w->floor, sizeof(w->floor), "%s", args->prefix);
	return true;
}

/** ENOENT: the bucket has never had versions. */
static int
root_open(const struct walk *w, enum tree tree, dfs_obj_t **ret_obj)
{
	dfs_t     *dfs = w->dfs;
	dfs_obj_t *hidden;
	int        rc;

	if (tree == TREE_CURRENT)
		return dfs_lookup(dfs, "/", O_RDONLY, ret_obj, NULL, NULL);
	rc = subdir_open(dfs, NULL, S3_NAME_HIDDEN, &hidden);
	if (rc != 0)
		return rc;
	rc = subdir_open(dfs, hidden, "versions", ret_obj);
	if (rc == ENOENT)
		rc = loss_check(w, hidden) ?: ENOENT;
	(void)dfs_release(hidden);
	return rc;
}

static int
tree_enter(struct walk *w, enum tree tree)
{
	struct dir *dir;
	dfs_obj_t  *obj;
	int         rc = root_open(w, tree, &obj);

	if (rc != 0)
		return (rc == ENOENT || rc == ENOTDIR) && tree == TREE_VERSIONS ? 0 : rc;
	dir = dir_create(NULL, "", "", obj);
	if (dir == NULL)
		return ENOMEM;
	dir->tree = tree;
	rc = dir_enter(w, dir);
	dir_put(dir);
	return rc;
}

int
s3_list(struct s3_bucket *b, const struct s3_list_args *args, s3_list_cb_t cb, void *arg, bool *ret_more)
{
	struct walk  w = {.dfs = b->dfs, .args = args, .cb = cb, .arg = arg};
	struct step *step;
	int          rc;

	*ret_more = false;
	if (args->max == 0 || strlen(args->prefix) > S3_KEY_MAX || !floor_init(&w))
		return 0;
	d_binheap_init(&w.steps, step_is_less);
	rc = tree_enter(&w, TREE_CURRENT);
	if (rc == 0 && args->versions)
		rc = tree_enter(&w, TREE_VERSIONS);
	while ((step = step_pop(&w)) != NULL) {
		if (rc == 0)
			rc = step_take(&w, step);
		step_free(step);
	}
	d_binheap_fini(&w.steps);
	*ret_more = rc == S3_LIST_STOP;
	return rc == S3_LIST_STOP || rc == WALK_DONE ? 0 : rc;
}
