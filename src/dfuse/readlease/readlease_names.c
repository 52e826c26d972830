/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The names and listings of leased directories. Missing names and listings last until the directory changes, and other names until
 * their own entry does. The kernel caches only those that readlease_loans.c lends to it.
 */
#include "dfuse/readlease/readlease_internal.h"

#include "dfs/dfs_format.h"
#include "platform/platform.h"

#define NAME_NR_MAX       (1u << 20)  /* with more valid names in a container, the cache is emptied */
#define LISTING_BYTES_MAX (64u << 20) /* of all listings of a container; further ones are not kept */

static bool
name_has_text(const struct d_hash_node *node, const void *text, size_t bytes)
{
	const struct readlease_name *name = CONTAINER_OF((struct d_hash_node *)node, struct readlease_name, node);

	return strncmp(name->text, text, bytes) == 0 && name->text[bytes] == '\0';
}

struct readlease_dir *
readlease_dir_get(struct dfuse_inode *inode)
{
	struct readlease_dir *dir = inode->readlease.dir;

	if (dir != NULL)
		return dir;
	dir = inode->readlease.dir = calloc(1, sizeof(*dir));
	if (dir != NULL) {
		d_hash_init(&dir->names, name_has_text);
		d_list_init(&dir->valid);
		d_list_init(&dir->loans);
	}
	return dir;
}

bool
readlease_dir_is_leased(struct readlease *rl, const struct dfuse_inode *dir, uint64_t ticket)
{
	const struct readlease_inode *lease = &dir->readlease;

	return !d_list_empty(&lease->object.link) && lease->object_ticket < ticket &&
	       readlease_covers(rl, lease->object.slot, ticket);
}

/** Has this mount left @dir alone since before @ticket? */
static bool
dir_is_unchanged(const struct dfuse_inode *dir, uint64_t ticket)
{
	return dir->readlease.change_nr == 0 && dir->readlease.change_ticket < ticket;
}

/* ---- records ---- */

static struct readlease_name *
name_find(const struct dfuse_inode *dir, const char *text)
{
	struct d_hash_node *node = dir->readlease.dir == NULL ? NULL : d_hash_find(&dir->readlease.dir->names, text, strlen(text));

	return node == NULL ? NULL : CONTAINER_OF(node, struct readlease_name, node);
}

/** Finds or makes the valid record of a name. Returns NULL if there is no memory. */
static struct readlease_name *
name_get(struct readlease *rl, struct dfuse_inode *dir, const char *text)
{
	struct readlease_name *name = name_find(dir, text);
	size_t                 length = strlen(text);
	int                    rc;

	if (name != NULL || readlease_dir_get(dir) == NULL)
		return name;
	name = calloc(1, sizeof(*name) + length + 1);
	if (name == NULL)
		return NULL;
	memcpy(name->text, text, length);
	name->dir = dir;
	name->dep.kind = READLEASE_DEP_NAME;
	d_list_init(&name->dep.link);
	rc = d_hash_insert(&dir->readlease.dir->names, &name->node, name->text, length);
	D_ASSERT(rc == 0);
	d_list_add_tail(&name->link, &dir->readlease.dir->valid);
	rl->name_nr++;
	return name;
}

void
readlease_name_recall(struct readlease *rl, struct readlease_name *name)
{
	struct readlease_dir *dir = name->dir->readlease.dir;

	readlease_loan_doubt(rl, name);
	d_hash_remove(&dir->names, &name->node);
	d_list_del(&name->link);
	d_list_del(&name->dep.link);
	rl->name_nr--;
	free(name);
}

/** @name may be NULL. */
static void
name_free(struct readlease *rl, struct readlease_name *name)
{
	if (name == NULL)
		return;
	readlease_name_recall(rl, name);
}

static void
listing_free(struct readlease *rl, struct readlease_dir *dir)
{
	free(dir->listing);
	rl->listing_bytes -= dir->listing_bytes;
	dir->listing = NULL;
	dir->listing_bytes = 0;
}

void
readlease_listing_recall(struct readlease *rl, struct dfuse_inode *inode)
{
	if (inode->readlease.dir != NULL)
		listing_free(rl, inode->readlease.dir);
}

void
readlease_dir_recall(struct readlease *rl, struct dfuse_inode *inode)
{
	struct readlease_dir  *dir = inode->readlease.dir;
	struct readlease_name *name, *next;

	if (dir == NULL)
		return;
	d_list_for_each_safe(name, next, &dir->valid, link)
		readlease_name_recall(rl, name);
	listing_free(rl, dir);
}

void
readlease_dir_free(struct readlease *rl, struct dfuse_inode *inode)
{
	struct readlease_dir  *dir = inode->readlease.dir;

	if (dir == NULL)
		return;
	readlease_dir_recall(rl, inode);
	(void)readlease_loans_expire(dir, UINT64_MAX);
	d_hash_fini(&dir->names);
	free(dir);
	inode->readlease.dir = NULL;
}

/* ---- lookups ---- */

struct readlease_name *
readlease_name_cache(struct readlease *rl, const struct readlease_reply *reply, daos_obj_id_t oid)
{
	struct readlease_name *name;
	uint32_t               slot =
                daos_obj_id_is_nil(oid) ? reply->dir->readlease.object.slot : dfs_name_slots(reply->dir->ie.oid, reply->name).own;

	if (rl->name_nr >= NAME_NR_MAX)
		readlease_recall_all(rl);
	if (!readlease_dir_is_leased(rl, reply->dir, reply->ticket) ||
	    (!reply->is_new && !dir_is_unchanged(reply->dir, reply->ticket)))
		return NULL;
	name = readlease_covers(rl, slot, reply->ticket) ? name_get(rl, reply->dir, reply->name) : NULL;
	if (name == NULL)
		return NULL;
	if (!dfs_same_oid(name->oid, oid))
		readlease_loan_doubt(rl, name);
	name->oid = oid;
	name->ticket = reply->ticket;
	readlease_dep_link(rl, &name->dep, slot);
	return name;
}

MAY_YIELD void
readlease_entry_cache(const struct readlease_reply *reply, struct dfuse_inode *inode, struct fuse_entry_param *entry)
{
	struct readlease      *rl = readlease_of(reply->dir);
	struct readlease_name *name;

	if (inode != NULL && readlease_of(inode) != NULL)
		entry->attr_timeout = readlease_attr_timeout(inode, &entry->attr, reply->ticket);
	if (rl == NULL)
		return;
	entry->entry_timeout = 0;
	if (inode != NULL && inode->cont != rl->cont) /* .snapshots, or a container that may be destroyed without a recall */
		return;
	readlease_lock(rl);
	name = readlease_name_cache(rl, reply, inode == NULL ? DAOS_OBJ_NIL : inode->ie.oid);
	if (name != NULL && reply->may_lend && S_ISDIR(entry->attr.st_mode))
		entry->entry_timeout = readlease_name_lend(rl, name, &entry->attr);
	readlease_unlock(rl);
}

enum readlease_name_state
readlease_name_find(struct dfuse_inode *dir, const char *text, daos_obj_id_t *ret_oid)
{
	struct readlease         *rl = readlease_of(dir);
	enum readlease_name_state state = READLEASE_NAME_UNKNOWN;
	struct readlease_name    *name;

	if (rl == NULL)
		return state;
	readlease_lock(rl);
	name = name_find(dir, text);
	if (name != NULL && (!daos_obj_id_is_nil(name->oid) || dir_is_unchanged(dir, name->ticket))) {
		*ret_oid = name->oid;
		state = daos_obj_id_is_nil(name->oid) ? READLEASE_NAME_MISSING : READLEASE_NAME_PRESENT;
	}
	readlease_unlock(rl);
	return state;
}

/* ---- changes by this mount ---- */

void
readlease_name_removed(struct dfuse_inode *dir, const char *text)
{
	struct readlease *rl = readlease_of(dir);

	if (rl == NULL)
		return;
	readlease_lock(rl);
	name_free(rl, name_find(dir, text));
	readlease_unlock(rl);
}

/* ---- listings ---- */

void
readlease_listing_store(struct dfuse_inode *inode, uint64_t ticket, void *data, size_t bytes)
{
	struct readlease     *rl = readlease_of(inode);
	struct readlease_dir *dir;

	readlease_lock(rl);
	dir = readlease_dir_is_leased(rl, inode, ticket) && dir_is_unchanged(inode, ticket) ? readlease_dir_get(inode) : NULL;
	if (dir != NULL)
		listing_free(rl, dir);
	if (dir != NULL && rl->listing_bytes + bytes <= LISTING_BYTES_MAX) {
		dir->listing = data;
		dir->listing_bytes = bytes;
		dir->listing_ticket = ticket;
		rl->listing_bytes += bytes;
		data = NULL;
	}
	readlease_unlock(rl);
	free(data);
}

void *
readlease_listing_copy(struct dfuse_inode *inode, size_t *ret_bytes)
{
	struct readlease     *rl = readlease_of(inode);
	struct readlease_dir *dir;
	void                 *copy = NULL;

	if (rl == NULL)
		return NULL;
	readlease_lock(rl);
	dir = inode->readlease.dir;
	if (dir != NULL && !dir_is_unchanged(inode, dir->listing_ticket))
		listing_free(rl, dir);
	if (dir != NULL && dir->listing != NULL)
		copy = malloc(dir->listing_bytes + 1);
	if (copy != NULL) {
		memcpy(copy, dir->listing, dir->listing_bytes);
		*ret_bytes = dir->listing_bytes;
	}
	readlease_unlock(rl);
	return copy;
}

bool
readlease_is_quiet_since(struct dfuse_inode *dir, uint64_t ticket)
{
	struct readlease *rl = readlease_of(dir);
	bool              is_quiet;

	if (rl == NULL)
		return false;
	readlease_lock(rl);
	is_quiet = readlease_dir_is_leased(rl, dir, ticket) && rl->change_nr == 0 && rl->change_ticket < ticket;
	readlease_unlock(rl);
	return is_quiet;
}

bool
readlease_dir_was_searched(struct dfuse_inode *inode)
{
	struct readlease *rl = readlease_of(inode);
	bool              was_searched;

	if (rl == NULL)
		return false;
	readlease_lock(rl);
	was_searched = inode->readlease.was_searched;
	inode->readlease.was_searched = false;
	readlease_unlock(rl);
	return was_searched;
}
