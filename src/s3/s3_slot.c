/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_slot.h"

#include <errno.h>
#include <string.h>

#include "s3/s3_folders.h"

static int
load_entry(struct s3_slot *slot, struct dfs_txn *txn)
{
	int rc = s3_object_load(slot->b, txn, slot->dir, slot->name, &slot->entry);

	return rc == ENOENT ? 0 : rc;
}

static bool
has_directory(const struct s3_slot *slot)
{
	return slot->entry.file != NULL && S_ISDIR(slot->entry.st.st_mode);
}

/** Moves the slot's directory to @holder, and continues with @name in it. */
static int
enter_directory(struct s3_slot *slot, struct dfs_txn *txn, struct s3_object *holder, const char *name)
{
	*holder = slot->entry;
	slot->dir = holder->file;
	snprintf(slot->name, sizeof(slot->name), "%s", name);
	return load_entry(slot, txn);
}

/** ESTALE: the file may have moved out of its wrapper between the two reads, which removes the wrapper. */
static int
confirm_wrapper(const struct s3_slot *slot)
{
	int rc = dfs_obj_confirm(slot->wrapper.file);

	return rc == ENOENT ? ESTALE : rc;
}

static int
find_file(struct s3_slot *slot, struct dfs_txn *txn, bool is_folder_key)
{
	int rc = load_entry(slot, txn);

	if (rc == 0 && is_folder_key && !has_directory(slot))
		return 0;
	slot->reached = true;
	if (rc == 0 && is_folder_key)
		rc = enter_directory(slot, txn, &slot->folder, S3_NAME_ESCAPE);
	if (rc != 0 || !has_directory(slot))
		return rc;
	rc = enter_directory(slot, txn, &slot->wrapper, S3_NAME_SELF);
	return rc == 0 && txn == NULL && slot->entry.file == NULL ? confirm_wrapper(slot) : rc;
}

/** Returns true if the cached directory of @path has the file. Otherwise the slot is as it was. */
static bool
find_in_cached_folder(struct s3_slot *slot, uint64_t term, const char *path, const char *last_slash)
{
	struct s3_bucket *b = slot->b;

	slot->dir = slot->walked = s3_folders_open(b->folders, term, path, (size_t)(last_slash - path));
	if (slot->dir == NULL)
		return false;
	snprintf(slot->name, sizeof(slot->name), "%s", last_slash + 1);
	if (find_file(slot, NULL, false) == 0 && s3_slot_current(slot) != NULL)
		return true;
	s3_slot_close(slot);
	*slot = (struct s3_slot){.b = b};
	return false;
}

int
s3_slot_open(struct s3_bucket *b, struct dfs_txn *txn, const char *key, struct s3_slot *ret_slot)
{
	char            path[S3_PATH_BYTES];
	struct s3_place place;
	const char     *last_slash;
	uint64_t        term;
	bool            is_folder_key;
	int             rc;

	*ret_slot = (struct s3_slot){.b = b};
	if (s3_key_validate(key) != S3_OK)
		return ENOENT;
	s3_key_to_path(key, path);
	is_folder_key = key[strlen(key) - 1] == '/';
	if (is_folder_key)
		*strrchr(path, '/') = '\0';
	last_slash = strrchr(path, '/');
	term = txn == NULL && !is_folder_key && last_slash != NULL ? s3_folders_term(b->folders) : 0;
	if (term != 0 && find_in_cached_folder(ret_slot, term, path, last_slash))
		return 0;
	rc = s3_place_walk(b, path, &place);
	if (term != 0)
		s3_folders_set(b->folders, term, path, (size_t)(last_slash - path), rc == 0 ? place.dir : NULL);
	ret_slot->dir = ret_slot->walked = place.dir;
	memcpy(ret_slot->name, place.name, sizeof(place.name));
	if (rc == 0)
		return find_file(ret_slot, txn, is_folder_key);
	if (rc != ENOENT || txn == NULL)
		return rc == ENOENT ? 0 : rc;
	rc = load_entry(ret_slot, txn); /* the transaction must notice if the missing directory appears */
	return rc == 0 && has_directory(ret_slot) ? ESTALE : rc;
}

void
s3_slot_close(struct s3_slot *slot)
{
	s3_object_close(&slot->entry);
	s3_object_close(&slot->wrapper);
	s3_object_close(&slot->folder);
	if (slot->walked != NULL)
		(void)dfs_release(slot->walked);
	slot->dir = slot->walked = NULL;
}

int
s3_slot_confirm(struct s3_slot *slot, struct dfs_txn *txn)
{
	struct dfs_item item;
	int             rc = dfs_item_open(slot->b->dfs, txn, slot->dir, slot->name, &s3_item_attrs, &item);

	dfs_item_close(&item);
	if (rc != ENOENT)
		return rc;
	rc = slot->dir == NULL ? 0 : dfs_dir_confirm(slot->dir); /* the key may be in a new directory of the same name */
	return rc == ENOENT ? ESTALE : rc;
}

struct s3_object *
s3_slot_current(struct s3_slot *slot)
{
	if (slot->reached && slot->entry.file != NULL && S_ISREG(slot->entry.st.st_mode))
		return &slot->entry;
	return slot->folder.file != NULL && !slot->folder.item.has_flag ? &slot->folder : NULL;
}

dfs_obj_t *
s3_slot_current_dir(struct s3_slot *slot)
{
	return s3_slot_current(slot) == &slot->folder ? slot->walked : slot->dir;
}

int
s3_slot_take(struct s3_slot *slot, enum s3_intent intent, struct s3_object *ret_obj)
{
	struct s3_object *current = s3_slot_current(slot);
	int               rc = current == NULL ? ENOENT : s3_object_finish(slot->b, s3_slot_current_dir(slot), intent, current);

	if (rc != 0)
		return rc;
	*ret_obj = *current;
	*current = (struct s3_object){0};
	return 0;
}
