/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Every change of a key reads and writes the name of the key's slot (s3_slot.h), even if it only changes older versions. Two
 * changes of one key therefore always conflict, and a change may list the older versions outside its transaction. Changes of
 * different keys share no name.
 *
 * The versioning state is part of the bucket's settings, which a gateway caches. A change that discards a version because of that
 * state reads the fence of the file system, with s3_bucket_config_in(). s3_bucket_configure() raises the fence.
 */
#include "s3/s3_commit.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "dfs/dfs_loss.h"
#include "dfs/orphans/orphan_reaper.h"
#include "platform/platform.h"
#include "s3/s3_arrival.h"
#include "s3/s3_lock.h"
#include "s3/s3_slot.h"

#define PATIENCE_NS (60 * NSEC_PER_SEC) /* with conflicts */
#define SKEW_NS     (60 * NSEC_PER_SEC) /* a modification time may be this far ahead, to be later than the one before it */
#define ABSENT      ENOMSG              /* the key lacks the version; ENOENT of libdfs means that a directory was removed */

/** What one try has opened. */
struct attempt {
	struct dfs_txn    *txn;
	struct s3_slot     slot;
	dfs_obj_t         *versions;
	struct s3_object   older;     /**< an older version that the try removes or edits, or the file that it recovers */
	struct s3_object   successor; /**< the older version that becomes current */
	enum s3_versioning how;
};

struct commit {
	struct s3_change *c;
	int (*step)(struct commit *m);
	struct attempt at;

	/* The arguments of the steps. */
	struct s3_new    *bytes;
	json_t           *meta;
	s3_edit_t         edit;
	void             *edit_arg;
	enum s3_edit_kind edit_kind;
	dfs_obj_t        *from_dir;
	const char       *from_name;

	bool is_too_wide; /**< the file of a condition has more groups than a transaction can have */
	bool is_too_full; /**< a deletion has found no space */
	/* What some try has left to tidy. */
	bool has_made_folders, has_vacated, has_used_versions;
};

static int
refuse_unless_ok(struct commit *m, enum s3_code code)
{
	m->c->refusal = code;
	return code == S3_OK ? 0 : ECANCELED;
}

static struct timespec
timespec_of_ns(uint64_t ns)
{
	return (struct timespec){.tv_sec = (time_t)(ns / NSEC_PER_SEC), .tv_nsec = (long)(ns % NSEC_PER_SEC)};
}

static bool
is_folder_key(const char *key)
{
	return key[strlen(key) - 1] == '/';
}

static bool
is_null_version(const struct s3_object *obj)
{
	return strcmp(s3_version_of(obj), "null") == 0;
}

/** The current version, unless that is a folder. */
static struct s3_object *
current_file(struct commit *m)
{
	return s3_slot_current(&m->at.slot) == &m->at.slot.entry ? &m->at.slot.entry : NULL;
}

/* ---- guards ---- */

static int
test_permission(struct commit *m, const struct s3_object *obj)
{
	return m->c->permission == NULL ? 0 : refuse_unless_ok(m, m->c->permission(m->c->arg, obj));
}

/**
 * A write on a mount changes the ETag and the age of a file, so it must conflict with the commit. A refusal comes before a restart,
 * because a file that is being written would restart every try.
 * @param obj  loaded from @dir, or NULL
 */
static int
test_condition(struct commit *m, dfs_obj_t *dir, struct s3_object *obj)
{
	int rc = test_permission(m, obj), depend_rc = 0;

	if (rc != 0 || m->c->condition == NULL)
		return rc;
	if (obj != NULL && !m->is_too_wide)
		depend_rc = dfs_txn_depend_on_data(m->at.txn, &obj->item);
	if (obj != NULL)
		rc = s3_object_finish(m->c->b, dir, S3_FOR_METADATA, obj);
	if (rc == 0)
		rc = refuse_unless_ok(m, m->c->condition(m->c->arg, obj));
	return rc != 0 ? rc : depend_rc;
}

/** Every version that a request or a lifecycle rule removes for good passes here, inside the transaction. */
static int
test_destruction(struct commit *m, const struct s3_object *obj)
{
	return refuse_unless_ok(m, s3_lock_guard(m->c->b, obj->meta, m->c->client_ms, m->c->bypass_governance));
}

/** Makes the commit depend on the versioning state. */
static int
rely_on_settings(struct commit *m)
{
	json_t *config;
	int     rc = s3_bucket_config_in(m->c->b, m->at.txn, m->c->key, &config);

	if (rc != 0)
		return rc;
	rc = s3_versioning_of(config) == m->at.how ? 0 : ERESTART;
	json_decref(config);
	return rc;
}

static int
run_also(struct commit *m)
{
	return m->c->also == NULL ? 0 : m->c->also(m->at.txn, m->c->also_arg);
}

/* ---- what steps share ---- */

static int
store_meta(struct commit *m, dfs_obj_t *dir, const struct s3_object *obj, const json_t *meta)
{
	char *text = json_dumps(meta, JSON_COMPACT);
	int   rc = ENOMEM;

	if (text != NULL)
		rc = dfs_txn_set_xattr(m->at.txn, dir, &obj->item, &(struct dfs_xattr){S3_XATTR, text, strlen(text)});
	free(text);
	return rc;
}

/** Creates the directories of the key in transactions of their own, and asks for another try. */
static int
make_folders(struct commit *m)
{
	char       path[S3_PATH_BYTES];
	dfs_obj_t *dir;
	int        rc;

	s3_key_to_path(m->c->key, path);
	*strrchr(path, '/') = '\0';
	m->has_made_folders = true;
	rc = s3_dir_open(m->c->b, path, true, &dir);
	if (rc != 0)
		return rc;
	(void)dfs_release(dir);
	return ERESTART;
}

/** Without @create, m->at.versions stays NULL if the key has no older versions. */
static int
open_versions(struct commit *m, bool create)
{
	int rc = m->at.versions != NULL ? 0 : s3_versions_open(m->c->b, m->c->key, create, &m->at.versions);

	m->has_used_versions |= create;
	return rc == ENOENT && !create ? 0 : rc;
}

/** For a change that would otherwise leave the name of the slot alone. */
static int
touch_slot(struct commit *m)
{
	struct s3_slot *slot = &m->at.slot;

	return dfs_txn_touch(m->at.txn, slot->dir, slot->name, slot->entry.file == NULL ? NULL : &slot->entry.item);
}

/** The name of a loaded file among the older versions. */
static int
version_name_of(struct commit *m, dfs_obj_t *dir, struct s3_object *obj, char ret_name[S3_VERSION_NAME_BYTES])
{
	int rc = is_null_version(obj) ? s3_object_finish(m->c->b, dir, S3_FOR_METADATA, obj) : 0;

	s3_version_make_name(s3_version_of(obj), s3_timespec_ns(obj->st.st_mtim), ret_name);
	return rc;
}

/** Chooses the ID and time of a new version. The ID sorts before all others of the key, whatever the clocks of gateways say. */
static int
stamp_version(struct commit *m, char ret_name[S3_VERSION_NAME_BYTES])
{
	uint64_t now_ns = plat_realtime_ns(), ns = now_ns;
	char     newest[S3_VERSION_NAME_BYTES] = "@";
	int      rc = 0;

	if (m->at.how != S3_VERSIONS_NONE && current_file(m) != NULL) {
		rc = version_name_of(m, m->at.slot.dir, current_file(m), newest);
	} else if (m->at.how != S3_VERSIONS_NONE && (rc = open_versions(m, false)) == 0 && m->at.versions != NULL) {
		rc = s3_versions_next(m->at.versions, NULL, newest);
		rc = rc == ENOENT ? 0 : rc;
	}
	ns = MAX_OF(ns, s3_version_name_ns(newest) + 1);
	m->c->mtime = timespec_of_ns(ns - now_ns < SKEW_NS ? ns : now_ns);
	if (m->at.how == S3_VERSIONS_ON)
		s3_version_make_id(ns, m->c->id);
	else if (m->at.how == S3_VERSIONS_SUSPENDED)
		snprintf(m->c->id, sizeof(m->c->id), "null");
	s3_version_make_name(m->c->id, ns, ret_name);
	return rc;
}

/** Removes a version for good. Readers take a small object at once, so only a large one must outlive its name. */
static int
discard_version(struct commit *m, dfs_obj_t *dir, const struct s3_object *obj)
{
	int rc = test_destruction(m, obj);

	return rc != 0 ? rc : dfs_txn_remove(m->at.txn, dir, &obj->item);
}

/**
 * A user of a mount can bring back a copy or a hard link of an older version, with its ID or time. Both stay, so this one gets a
 * new ID. Only its name has that ID, because a change of its metadata would reach all hard links.
 */
static int
archive_under_new_id(struct commit *m, dfs_obj_t *dir, struct s3_object *obj, uint64_t ns)
{
	char id[S3_VERSION_BYTES], name[S3_VERSION_NAME_BYTES];

	s3_version_make_id(ns, id);
	s3_version_make_name(id, ns, name);
	return dfs_txn_move(m->at.txn, dir, &obj->item, m->at.versions, name, NULL);
}

/** Moves a loaded file to the older versions. */
static int
archive_version(struct commit *m, dfs_obj_t *dir, struct s3_object *obj)
{
	char            name[S3_VERSION_NAME_BYTES];
	struct dfs_item taken;
	int             rc = version_name_of(m, dir, obj, name);

	if (rc == 0)
		rc = open_versions(m, true);
	if (rc != 0)
		return rc;
	rc = dfs_item_open(m->c->b->dfs, NULL, m->at.versions, name, &s3_item_attrs, &taken);
	dfs_item_close(&taken);
	if (rc == ENOENT)
		return dfs_txn_move(m->at.txn, dir, &obj->item, m->at.versions, name, NULL);
	return rc != 0 ? rc : archive_under_new_id(m, dir, obj, s3_version_name_ns(name));
}

/** While versions are suspended, a key has one version "null" at a time. */
static int
discard_older_null(struct commit *m)
{
	int rc = open_versions(m, false);

	if (rc != 0 || m->at.versions == NULL)
		return rc;
	rc = s3_versions_load(m->c->b, m->at.txn, m->at.versions, "null", &m->at.older);
	if (rc != 0)
		return rc == ENOENT ? 0 : rc;
	m->has_used_versions = true;
	if (!s3_version_is_mark(&m->at.older)) /* a delete marker has no tags to test */
		rc = test_permission(m, &m->at.older);
	if (rc == 0)
		rc = rely_on_settings(m);
	return rc != 0 ? rc : discard_version(m, m->at.versions, &m->at.older);
}

/** Makes room for a new version or a delete marker: the current file is kept or discarded, as the versioning state says. */
static int
supersede_current(struct commit *m)
{
	struct s3_object *file = current_file(m);
	int               rc = m->at.how == S3_VERSIONS_SUSPENDED ? discard_older_null(m) : 0;

	if (rc != 0 || file == NULL)
		return rc;
	if (m->at.how == S3_VERSIONS_ON || (m->at.how == S3_VERSIONS_SUSPENDED && !is_null_version(file)))
		return archive_version(m, m->at.slot.dir, file);
	rc = rely_on_settings(m);
	return rc != 0 ? rc : discard_version(m, m->at.slot.dir, file);
}

/** The directory of a key that ends with a slash stops being an object, if it is one. */
static int
unmark_folder(struct commit *m)
{
	struct s3_slot *slot = &m->at.slot;
	int             rc;

	if (slot->folder.file == NULL || slot->folder.item.has_flag)
		return 0;
	rc = test_destruction(m, &slot->folder);
	if (rc == 0)
		rc = dfs_txn_set_xattr(m->at.txn, slot->walked, &slot->folder.item, &s3_implied_xattr);
	return rc != 0 ? rc : dfs_txn_set_xattr(m->at.txn, slot->walked, &slot->folder.item, &(struct dfs_xattr){.name = S3_XATTR});
}

/* ---- putting ---- */

static int
put_folder(struct commit *m)
{
	struct s3_slot *slot = &m->at.slot;
	int             rc = slot->folder.item.has_flag ? 0 : test_destruction(m, &slot->folder);

	m->c->mtime = dfs_now();
	if (rc == 0)
		rc = store_meta(m, slot->walked, &slot->folder, m->meta);
	if (rc == 0 && slot->folder.item.has_flag)
		rc = dfs_txn_set_xattr(m->at.txn, slot->walked, &slot->folder.item, &(struct dfs_xattr){.name = S3_XATTR_IMPLIED});
	return rc != 0 ? rc : touch_slot(m);
}

static int
put_step(struct commit *m)
{
	struct s3_slot *slot = &m->at.slot;
	char            name[S3_VERSION_NAME_BYTES];
	int             rc = run_also(m);

	json_object_del(m->meta, "version");
	if (rc == 0)
		rc = test_condition(m, s3_slot_current_dir(slot), s3_slot_current(slot));
	if (rc != 0 || !slot->reached)
		return rc != 0 ? rc : make_folders(m);
	/* A directory has no versions, so it cannot be a locked object. */
	if (is_folder_key(m->c->key) && m->bytes->size == 0 && m->bytes->state == S3_NEW_IN_MEMORY && current_file(m) == NULL &&
	    m->bytes->table == NULL && !s3_lock_is_enabled(m->c->b))
		return put_folder(m);
	rc = stamp_version(m, name);
	if (rc == 0 && m->at.how == S3_VERSIONS_ON && json_object_set_new(m->meta, "version", json_string(m->c->id)) != 0)
		rc = ENOMEM;
	if (rc == 0)
		rc = supersede_current(m);
	if (rc == 0 && slot->entry.file != NULL && current_file(m) == NULL) /* a symbolic link or a special file */
		rc = dfs_txn_remove(m->at.txn, slot->dir, &slot->entry.item);
	if (rc == 0)
		rc = s3_new_create(m->bytes, m->at.txn, slot->dir, slot->name, m->meta, m->c->mtime);
	return rc != 0 ? rc : unmark_folder(m);
}

/* ---- deleting ---- */

static int
create_marker(struct commit *m, const char *name)
{
	json_t *meta =
		json_pack("{s:b, s:s, s:I}", "deleted", 1, "version", m->c->id, "mtime", (json_int_t)s3_timespec_ns(m->c->mtime));
	int rc = meta == NULL ? ENOMEM : open_versions(m, true);

	if (rc == 0)
		rc = s3_empty_file_create(m->at.txn, m->at.versions, name, meta, m->c->mtime);
	json_decref(meta);
	m->c->mark = true;
	return rc;
}

static int
delete_step(struct commit *m)
{
	struct s3_slot *slot = &m->at.slot;
	char            name[S3_VERSION_NAME_BYTES];
	int             rc = test_condition(m, s3_slot_current_dir(slot), s3_slot_current(slot));

	if (rc == 0)
		rc = run_also(m);
	if (rc != 0)
		return rc;
	m->has_vacated |= s3_slot_current(slot) != NULL;
	if (s3_slot_current(slot) == &slot->folder)
		return unmark_folder(m);
	if (current_file(m) == NULL && (m->at.how == S3_VERSIONS_NONE || is_folder_key(m->c->key)))
		return ABSENT;
	rc = stamp_version(m, name);
	if (rc == 0)
		rc = supersede_current(m);
	if (rc == 0 && current_file(m) == NULL)
		rc = touch_slot(m);
	if (rc == 0)
		rc = unmark_folder(m);
	return rc != 0 || m->at.how == S3_VERSIONS_NONE ? rc : create_marker(m, name);
}

/** Loads the version that the change names, and tests the condition on it. */
static int
load_target(struct commit *m, dfs_obj_t **ret_dir, struct s3_object **ret_obj)
{
	struct s3_object *obj = s3_slot_current(&m->at.slot);
	int               rc = 0;

	*ret_dir = s3_slot_current_dir(&m->at.slot);
	if (m->c->version != NULL && (obj == NULL || strcmp(s3_version_of(obj), m->c->version) != 0)) {
		rc = open_versions(m, false);
		if (rc == 0)
			rc = m->at.versions == NULL
				     ? ENOENT
				     : s3_versions_load(m->c->b, m->at.txn, m->at.versions, m->c->version, &m->at.older);
		obj = rc == 0 ? &m->at.older : NULL;
		*ret_dir = m->at.versions;
		if (rc == ENOENT)
			rc = s3_slot_confirm(&m->at.slot, m->at.txn);
	}
	if (rc == 0)
		rc = test_condition(m, *ret_dir, obj);
	*ret_obj = obj;
	return rc == 0 && obj == NULL ? ABSENT : rc;
}

/** If @removed is the newest version of the key, loads the one before it, unless that is a delete marker. */
static int
load_successor(struct commit *m, const struct s3_object *removed)
{
	char          newest[S3_VERSION_NAME_BYTES], name[S3_VERSION_NAME_BYTES];
	daos_obj_id_t dir_oid;
	int           rc = removed == &m->at.older && current_file(m) != NULL ? ENOENT : open_versions(m, false);

	if (rc == 0)
		rc = m->at.versions == NULL ? ENOENT : s3_versions_next(m->at.versions, NULL, newest);
	if (rc == 0 && removed != &m->at.older)
		memcpy(name, newest, sizeof(name));
	else if (rc == 0)
		rc = strcmp(newest, dfs_obj_where(removed->file, &dir_oid)) == 0 ? s3_versions_next(m->at.versions, newest, name)
										 : ENOENT;
	if (rc == 0) /* The true successor may be lost. */
		rc = dfs_loss_check_names(m->at.versions);
	if (rc != 0)
		return rc == ENOENT ? 0 : rc;
	rc = s3_versions_load_name(m->c->b, m->at.txn, m->at.versions, name, &m->at.successor);
	if (rc == 0 && s3_version_is_mark(&m->at.successor))
		s3_object_close(&m->at.successor);
	return rc;
}

/** Moves a loaded file to the slot, which has no current version once the transaction's earlier changes apply. */
static int
promote_version(struct commit *m, dfs_obj_t *dir, const struct s3_object *obj)
{
	struct s3_slot  *slot = &m->at.slot;
	struct dfs_xattr meta = {.name = S3_XATTR};
	char            *text;
	int              rc;

	if (!slot->reached)
		return make_folders(m);
	if (slot->entry.file != NULL && current_file(m) == NULL)
		return EEXIST;                                               /* a symbolic link or a special file has the name */
	text = obj->has_new_id ? json_dumps(obj->meta, JSON_COMPACT) : NULL; /* the new name does not tell the ID */
	if (obj->has_new_id && text == NULL)
		return ENOMEM;
	meta.value = text;
	meta.bytes = text == NULL ? 0 : strlen(text);
	rc = dfs_txn_move(m->at.txn, dir, &obj->item, slot->dir, slot->name, text == NULL ? NULL : &meta);
	free(text);
	return rc != 0 ? rc : unmark_folder(m);
}

static int
delete_version_step(struct commit *m)
{
	struct s3_object *target;
	dfs_obj_t        *dir;
	int               rc = load_target(m, &dir, &target);

	if (rc == 0)
		rc = run_also(m);
	if (rc != 0)
		return rc;
	if (target != &m->at.older && m->c->noncurrent_only)
		return refuse_unless_ok(m, S3_PRECONDITION_FAILED);
	m->has_vacated |= target != &m->at.older;
	if (target == &m->at.slot.folder)
		return unmark_folder(m);
	m->c->mark = s3_version_is_mark(target);
	rc = load_successor(m, target);
	m->has_used_versions |= m->at.versions != NULL;
	if (rc == 0)
		rc = discard_version(m, dir, target);
	if (rc != 0)
		return rc;
	if (m->at.successor.file != NULL)
		return promote_version(m, m->at.versions, &m->at.successor);
	return target == &m->at.older ? touch_slot(m) : 0;
}

/* ---- editing and recovering ---- */

static int
renew_version(struct commit *m, dfs_obj_t *dir, struct s3_object *obj, bool was_as_stored)
{
	int rc = m->at.how == S3_VERSIONS_NONE ? rely_on_settings(m) : EXDEV;

	m->c->mtime = dfs_now();
	if (rc == 0 && was_as_stored &&
	    json_object_set_new(obj->meta, "mtime", json_integer((json_int_t)s3_timespec_ns(m->c->mtime))) != 0)
		rc = ENOMEM;
	return rc != 0 ? rc : dfs_txn_set_mtime(m->at.txn, dir, &obj->item, m->c->mtime);
}

static int
edit_step(struct commit *m)
{
	struct s3_object *target;
	dfs_obj_t        *dir;
	bool              was_as_stored;
	int               rc = load_target(m, &dir, &target);

	if (rc == 0 && m->c->condition == NULL)
		rc = s3_object_finish(m->c->b, dir, S3_FOR_METADATA, target);
	if (rc != 0)
		return rc;
	was_as_stored = s3_object_is_as_stored(target);
	if (m->at.how != S3_VERSIONS_NONE && !S_ISDIR(target->st.st_mode))
		snprintf(m->c->id, sizeof(m->c->id), "%s", s3_version_of(target));
	rc = refuse_unless_ok(m, m->edit(m->edit_arg, target));
	if (rc == 0 && m->edit_kind == S3_EDIT_RENEW)
		rc = renew_version(m, dir, target, was_as_stored);
	if (rc == 0 && S_ISREG(target->st.st_mode))
		rc = s3_arrival_keep(target, m->at.txn);
	if (rc == 0)
		rc = store_meta(m, dir, target, target->meta);
	return rc == 0 && target == &m->at.older ? touch_slot(m) : rc;
}

/** The file becomes the object again if clients have removed all newer versions meanwhile. */
static int
recover_step(struct commit *m)
{
	struct s3_object *file = &m->at.older;
	char              name[S3_VERSION_NAME_BYTES], newest[S3_VERSION_NAME_BYTES];
	int               rc = s3_object_load(m->c->b, m->at.txn, m->from_dir, m->from_name, file);

	if (rc != 0)
		return rc == ENOENT ? ABSENT : rc;
	rc = version_name_of(m, m->from_dir, file, name);
	if (rc == 0)
		rc = open_versions(m, true);
	if (rc != 0)
		return rc;
	rc = s3_versions_next(m->at.versions, NULL, newest);
	if (current_file(m) == NULL && (rc == ENOENT || (rc == 0 && strcmp(name, newest) < 0)))
		return promote_version(m, m->from_dir, file);
	if (rc == 0 || rc == ENOENT)
		rc = archive_version(m, m->from_dir, file);
	return rc != 0 ? rc : touch_slot(m);
}

/* ---- running ---- */

static void
attempt_end(struct attempt *at)
{
	s3_slot_close(&at->slot);
	s3_object_close(&at->older);
	s3_object_close(&at->successor);
	if (at->versions != NULL)
		(void)dfs_release(at->versions);
	at->versions = NULL;
}

static int
attempt_run(struct dfs_txn *txn, void *arg)
{
	struct commit    *m = arg;
	struct s3_bucket *b = m->c->b;
	json_t           *config;
	int               rc;

	attempt_end(&m->at);
	m->c->id[0] = '\0';
	m->c->mark = false;
	m->at.txn = txn;
	if (!s3_bucket_refresh(b->pool, b))
		return EIO;
	config = s3_bucket_config(b->pool, b);
	m->at.how = s3_versioning_of(config);
	json_decref(config);
	rc = s3_slot_open(b, txn, m->c->key, &m->at.slot);
	if (rc == 0)
		rc = m->step(m);
	if (rc == 0 && m->c->announce != NULL)
		rc = m->c->announce(m->c, m->is_too_full ? NULL : txn);
	return rc == ENOENT || rc == ESTALE ? ERESTART : rc;
}

static int
run_until_decided(struct commit *m)
{
	uint64_t until_ns = plat_now_ns() + PATIENCE_NS;
	int      rc;

	do {
		rc = dfs_txn_run(m->c->b->dfs, attempt_run, m);
	} while (rc == EBUSY && plat_now_ns() < until_ns);
	return rc;
}

/** Removes the directories that the change has emptied, or has created in vain. */
static void
tidy_after(struct commit *m, int rc)
{
	char path[S3_PATH_BYTES];

	if (rc == 0 ? m->has_vacated : m->has_made_folders) {
		s3_key_to_path(m->c->key, path);
		if (strchr(path, '/') != NULL || m->at.slot.wrapper.file != NULL)
			s3_dir_prune(m->c->b, path);
	}
	if (m->has_used_versions && (rc != 0 || m->c->version != NULL || m->at.older.file != NULL))
		s3_versions_prune(m->c->b, m->c->key);
}

static int
commit_run(struct commit *m)
{
	pthread_mutex_t *lock;
	int              rc;

	m->c->refusal = S3_OK;
	if (s3_key_validate(m->c->key) != S3_OK)
		return ENOENT;
	lock = s3_bucket_lock_key(m->c->b, m->c->key); /* only to spare this gateway's requests from conflicting with each other */
	rc = run_until_decided(m);
	if (rc == EOVERFLOW) {
		m->is_too_wide = true;
		rc = run_until_decided(m);
	}
	if (rc == ENOSPC && dfs_reap_for_space(m->c->b->dfs))
		rc = run_until_decided(m);
	if (rc == ENOSPC && m->c->announce != NULL && (m->step == delete_step || m->step == delete_version_step)) {
		m->is_too_full = true;
		rc = run_until_decided(m);
	}
	pthread_mutex_unlock(lock);
	tidy_after(m, rc);
	attempt_end(&m->at);
	return rc == ABSENT ? ENOENT : rc;
}

int
s3_commit_put(struct s3_change *c, struct s3_new *n, json_t *meta)
{
	int rc = commit_run(&(struct commit){.c = c, .step = put_step, .bytes = n, .meta = meta});

	if (rc == 0)
		n->state = S3_NEW_KEPT;
	return rc;
}

int
s3_commit_delete(struct s3_change *c)
{
	return commit_run(&(struct commit){.c = c, .step = c->version == NULL ? delete_step : delete_version_step});
}

int
s3_commit_edit(struct s3_change *c, enum s3_edit_kind kind, s3_edit_t edit, void *arg)
{
	return commit_run(&(struct commit){.c = c, .step = edit_step, .edit = edit, .edit_arg = arg, .edit_kind = kind});
}

int
s3_commit_recover(struct s3_change *c, dfs_obj_t *dir, const char *name)
{
	return commit_run(&(struct commit){.c = c, .step = recover_step, .from_dir = dir, .from_name = name});
}
