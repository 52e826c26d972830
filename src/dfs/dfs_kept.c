/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Records of directories, names and files under leases. dfs_kept.h has the invariants. */
#include "dfs/dfs_kept.h"

#include "base/hlc.h"
#include "dc/dc.h"
#include "platform/platform.h"

#define DEBT_NR_MAX 32768u
#define WEIGHT_MAX  1024u /* of a batch: its engine does nothing else meanwhile */

/* ---- waiting blocks a thread and yields a ULT; not inlined, so that scripts/check-yield finds its boundary ---- */

__attribute__((noinline)) void
kept_lock(struct dfs_leases *ls)
{
	ult_mutex_lock(&ls->lock);
}

__attribute__((noinline)) void
kept_wait(struct dfs_leases *ls, struct ult_cond *cond, uint64_t ns)
{
	(void)!ult_cond_timedwait(cond, &ls->lock, ns);
}

void
kept_unlock(struct dfs_leases *ls)
{
	ult_mutex_unlock(&ls->lock);
}

/* ---- tables ---- */

#define OWNER(at, type) CONTAINER_OF((struct d_hash_node *)(at), type, node)

static bool
dir_has_key(const struct d_hash_node *node, const void *key, size_t bytes)
{
	return memcmp(&OWNER(node, struct kept_dir)->oid, key, bytes) == 0;
}

static bool
file_has_key(const struct d_hash_node *node, const void *key, size_t bytes)
{
	return memcmp(&OWNER(node, struct kept_file)->oid, key, bytes) == 0;
}

static bool
name_has_key(const struct d_hash_node *node, const void *key, size_t bytes)
{
	const char *text = OWNER(node, struct kept_name)->text;

	return strncmp(text, key, bytes) == 0 && text[bytes] == '\0';
}

void
kept_tables_init(struct dfs_leases *ls)
{
	d_hash_init(&ls->dirs, dir_has_key);
	d_hash_init(&ls->files, file_has_key);
}

static void
table_add(struct d_hash *table, struct d_hash_node *node, const void *key, size_t bytes)
{
	int rc = d_hash_insert(table, node, key, bytes);

	D_ASSERT(rc == 0);
}

struct kept_slot *
kept_slot(struct dfs_leases *ls, daos_obj_id_t oid)
{
	return &ls->slots[((oid.lo * 0x9e3779b97f4a7c15ULL + oid.hi) * 0xff51afd7ed558ccdULL >> 32) % KEPT_SLOT_NR];
}

struct timespec
kept_now(dfs_obj_t *obj)
{
	daos_epoch_t    epoch = hlc_get(client_hlc(client_current()));
	struct timespec now = {0};

	(void)daos_hlc2timespec(epoch, &now);
	dfs_obj_note_change(obj, epoch);
	return now;
}

/* ---- directories ---- */

bool
kept_is_valid(const struct kept_dir *dir)
{
	uint64_t now_ns = plat_boot_ns();

	if (dir == NULL || dir->lease == NULL || dir->cut || now_ns >= dir->lease->until_ns)
		return false;
	dir->lease->used_ns = now_ns;
	return true;
}

bool
kept_takes_changes(const struct dfs_leases *ls, const struct kept_dir *dir)
{
	return kept_is_valid(dir) && !dir->lease->ending && !dir->removed && dir->weight < WEIGHT_MAX &&
	       ls->debt_nr < DEBT_NR_MAX && !dfs_may_have_quotas(ls->dfs);
}

bool
kept_has_unsent(const struct kept_dir *dir)
{
	return !d_list_empty(&dir->changed) || dir->taken_nr != dir->done_nr;
}

struct kept_dir *
kept_dir_find(struct dfs_leases *ls, daos_obj_id_t oid)
{
	struct d_hash_node *node = d_hash_find(&ls->dirs, &oid, sizeof(oid));

	return node == NULL ? NULL : OWNER(node, struct kept_dir);
}

struct kept_dir *
kept_dir_new(struct dfs_leases *ls, struct kept_lease *lease, daos_obj_id_t oid, daos_obj_id_t parent, const char *name)
{
	struct kept_dir *dir = calloc(1, sizeof(*dir));
	char            *copy = strdup(name);

	if (dir == NULL || copy == NULL) {
		free(dir);
		free(copy);
		return NULL;
	}
	*dir = (struct kept_dir){.oid = oid, .refs = 1, .lease = lease, .parent_oid = parent, .name = copy};
	d_hash_init(&dir->names, name_has_key);
	d_list_init(&dir->turn);
	d_list_init(&dir->changed);
	d_list_init(&dir->batch);
	d_list_init(&dir->gone);
	d_list_init(&dir->batch_gone);
	d_list_add_tail(&dir->link, &lease->dirs);
	table_add(&ls->dirs, &dir->node, &dir->oid, sizeof(dir->oid));
	if (ls->watch != NULL)
		ls->watch(ls->watch_arg, dfs_oid2ino(oid), true);
	return dir;
}

dfs_obj_t
kept_dir_object(const struct dfs_leases *ls, const struct kept_dir *dir)
{
	dfs_obj_t obj = {.dfs = ls->dfs, .oid = dir->oid, .mode = S_IFDIR, .parent_oid = dir->parent_oid};

	snprintf(obj.name, sizeof(obj.name), "%s", dir->name);
	return obj;
}

void
kept_dir_follow(struct kept_dir *dir, const dfs_obj_t *obj)
{
	char *name = dfs_same_oid(dir->parent_oid, obj->parent_oid) && strcmp(dir->name, obj->name) == 0 ? NULL : strdup(obj->name);

	if (name == NULL)
		return;
	free(dir->name);
	dir->name = name;
	dir->parent_oid = obj->parent_oid;
}

static void
name_free(struct dfs_leases *ls, struct kept_name *name)
{
	D_ASSERT(d_list_empty(&name->link));
	kept_name_disown(ls, name);
	kept_name_set(name, KEPT_MISSING);
	if (name->child != NULL)
		name->child->entry = NULL;
	d_hash_remove(&name->dir->names, &name->node);
	ls->name_nr--;
	free(name);
}

static int
name_forget(struct d_hash_node *node, void *ls)
{
	struct kept_name *name = OWNER(node, struct kept_name);

	if (name->dir->cut && name->file != NULL)
		kept_file_become(ls, name->file, KEPT_LOST);
	if (name->dir->cut && name->child != NULL)
		name->child->cut = true;
	if (name->child != NULL && kept_is_orphan(ls, name->dir->oid))
		kept_loss_note(ls, name->child->oid, KEPT_LOSS_ORPHAN);
	name_free(ls, name);
	return 0;
}

void
kept_dir_forget(struct dfs_leases *ls, struct kept_dir *dir)
{
	D_ASSERT(dir->lease != NULL && !kept_has_unsent(dir) && d_list_empty(&dir->gone));
	if (dir->cut)
		kept_loss_note(ls, dir->oid, KEPT_LOSS_DIR);
	(void)d_hash_foreach(&dir->names, name_forget, ls);
	if (dir->entry != NULL)
		dir->entry->child = NULL;
	dir->entry = NULL;
	dir->lease = NULL;
	dir->knows_time = dir->time_due = false;
	d_hash_remove(&ls->dirs, &dir->node);
	if (ls->watch != NULL)
		ls->watch(ls->watch_arg, dfs_oid2ino(dir->oid), false);
	d_list_del(&dir->link);
	d_list_del(&dir->turn);
	kept_dir_put(dir);
}

void
kept_dir_put(struct kept_dir *dir)
{
	D_ASSERT(dir->refs > 0);
	if (--dir->refs > 0)
		return;
	d_hash_fini(&dir->names);
	free(dir->name);
	free(dir);
}

/* ---- names ---- */

struct kept_name *
kept_name_find(const struct kept_dir *dir, const char *text)
{
	struct d_hash_node *node = dir == NULL ? NULL : d_hash_find(&dir->names, text, strlen(text));

	return node == NULL ? NULL : OWNER(node, struct kept_name);
}

struct kept_name *
kept_name_get(struct dfs_leases *ls, struct kept_dir *dir, const char *text)
{
	struct kept_name *name = kept_name_find(dir, text);
	size_t            len = strlen(text);

	if (name != NULL)
		return name;
	name = calloc(1, sizeof(*name) + len + 1);
	if (name == NULL)
		return NULL;
	memcpy(name->text, text, len + 1);
	name->dir = dir;
	name->state = KEPT_MISSING;
	if (!dir->complete)
		kept_name_set(name, KEPT_UNKNOWN);
	d_list_init(&name->link);
	table_add(&dir->names, &name->node, name->text, len);
	ls->name_nr++;
	return name;
}

void
kept_name_set(struct kept_name *name, enum kept_state state)
{
	name->dir->there_nr += (state != KEPT_MISSING) - (name->state != KEPT_MISSING);
	name->state = state;
	name->listed = state == KEPT_THERE;
	free(name->entry.value);
	name->entry.value = NULL;
}

bool
kept_name_is_stored(const struct kept_name *name)
{
	return d_list_empty(&name->link) ||
	       (name->had && name->state == KEPT_THERE && dfs_same_oid(name->had_oid, name->entry.oid));
}

void
kept_name_disown(struct dfs_leases *ls, struct kept_name *name)
{
	struct kept_file *file = name->file;

	if (file == NULL)
		return;
	if (file->data != KEPT_LOST)
		kept_file_become(ls, file, KEPT_FREE);
	file->name = NULL;
	name->file = NULL;
	kept_file_put(ls, file);
}

void
kept_name_settle(struct dfs_leases *ls, struct kept_name *name)
{
	ls->debt_nr -= !d_list_empty(&name->link);
	d_list_del(&name->link);
	name->in_batch = false;
	name->fields = 0;
	if (name->state == KEPT_MISSING && name->dir->complete)
		name_free(ls, name);
}

/* ---- files ---- */

struct kept_file *
kept_file_find(struct dfs_leases *ls, daos_obj_id_t oid)
{
	struct d_hash_node *node = d_hash_find(&ls->files, &oid, sizeof(oid));

	return node == NULL ? NULL : OWNER(node, struct kept_file);
}

struct kept_file *
kept_file_new(struct dfs_leases *ls, daos_obj_id_t oid, mode_t mode)
{
	struct kept_file *file = calloc(1, sizeof(*file));

	if (file == NULL)
		return NULL;
	file->oid = oid;
	file->mode = mode;
	file->refs = 1;
	d_list_init(&file->link);
	table_add(&ls->files, &file->node, &file->oid, sizeof(file->oid));
	return file;
}

void
kept_file_become(struct dfs_leases *ls, struct kept_file *file, enum kept_data data)
{
	D_ASSERT(data != KEPT_HELD && data != KEPT_SENDING && ls->held_bytes >= file->room);
	ls->held_bytes -= file->room;
	free(file->buf);
	file->buf = NULL;
	file->room = 0;
	file->data = data;
	file->has_data |= data == KEPT_FREE;
}

void
kept_file_put(struct dfs_leases *ls, struct kept_file *file)
{
	D_ASSERT(file->refs > 0);
	if (--file->refs > 0)
		return;
	D_ASSERT(file->name == NULL && file->as_dir == NULL && d_list_empty(&file->link));
	kept_file_become(ls, file, KEPT_FREE);
	d_hash_remove(&ls->files, &file->node);
	free(file);
}

void
kept_file_stamp(const struct kept_file *file)
{
	struct dfs_entry *entry = &file->name->entry;

	entry->mtime = file->mtime;
	entry->epoch = file->epoch;
}
