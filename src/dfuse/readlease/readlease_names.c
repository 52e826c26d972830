/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The names and listings of leased directories. dfuse has a record of each name that the kernel may cache, because the kernel can
 * expire names only one by one. The records also answer lookups, until this mount changes their directory.
 */
#include "dfuse/readlease/readlease_internal.h"

#include "platform/platform.h"

#define NAME_NR_MAX       (1u << 20)  /* with more valid names in a container, the cache is emptied */
#define LISTING_BYTES_MAX (64u << 20) /* of all listings of a container; further ones are not kept */

static bool
name_has_text(const struct d_hash_node *node, const void *text, size_t bytes)
{
	const struct readlease_name *name = CONTAINER_OF((struct d_hash_node *)node, struct readlease_name, node);

	return strncmp(name->text, text, bytes) == 0 && name->text[bytes] == '\0';
}

/** Returns NULL if there is no memory. */
static struct readlease_dir *
dir_get(struct dfuse_inode *inode)
{
	struct readlease_dir *dir = inode->readlease.dir;

	if (dir != NULL)
		return dir;
	dir = inode->readlease.dir = calloc(1, sizeof(*dir));
	if (dir != NULL) {
		d_hash_init(&dir->names, name_has_text);
		d_list_init(&dir->valid);
		d_list_init(&dir->old);
	}
	return dir;
}

/** Has @dir been leased since before @ticket? */
static bool
dir_is_leased(struct readlease *rl, const struct dfuse_inode *dir, uint64_t ticket)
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

	if (name != NULL || dir_get(dir) == NULL)
		return name;
	name = calloc(1, sizeof(*name) + length + 1);
	if (name == NULL)
		return NULL;
	memcpy(name->text, text, length);
	name->dir = dir;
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

	d_hash_remove(&dir->names, &name->node);
	d_list_del(&name->link);
	rl->name_nr--;
	if (name->told_ns == 0) {
		free(name);
		return;
	}
	d_list_add_tail(&name->link, &dir->old);
	readlease_drop_queue(rl, name->dir);
}

/** Frees a valid record of a name that the kernel does not cache any more. @name may be NULL. */
static void
name_free(struct readlease *rl, struct readlease_name *name)
{
	if (name == NULL)
		return;
	name->told_ns = 0;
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
	struct readlease_name *name, *next;

	if (dir == NULL)
		return;
	readlease_dir_recall(rl, inode);
	d_list_for_each_safe(name, next, &dir->old, link)
		free(name);
	d_hash_fini(&dir->names);
	free(dir);
	inode->readlease.dir = NULL;
}

bool
readlease_dir_has_old_names(const struct dfuse_inode *inode)
{
	const struct readlease_dir *dir = inode->readlease.dir;

	return dir != NULL && (!d_list_empty(&dir->old) || dir->begun_nr != dir->done_nr);
}

/* ---- lookups ---- */

/** Without a watchdog, a stopped dfuse could not end the caching. Older kernels cannot expire a name without detaching it. */
static bool
kernel_may_cache_names(const struct readlease *rl)
{
	return rl->deadline_ns != NULL && rl->d->can_expire_names;
}

/** The caller holds the lock. Returns the timeout of the name. */
static double
name_cache(struct readlease *rl, const struct readlease_reply *reply, daos_obj_id_t oid)
{
	struct readlease_name *name;

	if (rl->name_nr >= NAME_NR_MAX)
		readlease_recall_all(rl);
	if (!dir_is_leased(rl, reply->dir, reply->ticket) || (!reply->is_new && !dir_is_unchanged(reply->dir, reply->ticket)))
		return 0;
	name = name_get(rl, reply->dir, reply->name);
	if (name == NULL)
		return 0;
	name->oid = oid;
	name->ticket = reply->ticket;
	if (!kernel_may_cache_names(rl))
		return 0;
	name->told_ns = plat_boot_ns();
	name->lookup_pid = reply->lookup_pid;
	return DFUSE_FOREVER_TIMEOUT;
}

MAY_YIELD void
readlease_entry_cache(const struct readlease_reply *reply, struct dfuse_inode *inode, struct fuse_entry_param *entry)
{
	struct readlease *rl = readlease_of(reply->dir);
	double            sec;

	if (inode != NULL && readlease_of(inode) != NULL)
		entry->attr_timeout = readlease_attr_timeout(inode, &entry->attr, reply->ticket);
	if (rl == NULL)
		return;
	entry->entry_timeout = 0;
	if (inode != NULL ? inode->cont == NULL : strcmp(reply->name, DFUSE_SELF_DIR) == 0) /* no engine knows these names */
		return;
	readlease_lock(rl);
	sec = name_cache(rl, reply, inode == NULL ? DAOS_OBJ_NIL : inode->ie.oid);
	if (inode != NULL && inode->cont != rl->cont) { /* a link to a container, which may be destroyed without a recall */
		struct readlease_name *name = name_find(reply->dir, reply->name);

		if (name != NULL)
			name->ticket = 0;
		sec = MIN_OF(sec, dfuse_timeout(rl->cont->caching.dentry_dir_sec));
	}
	readlease_unlock(rl);
	entry->entry_timeout = sec;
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
	if (name != NULL && dir_is_unchanged(dir, name->ticket)) {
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

static bool
kernel_may_have_name(const struct dfuse_inode *dir, const char *text)
{
	const struct readlease_name *name = name_find(dir, text);

	return readlease_dir_has_old_names(dir) || (name != NULL && name->told_ns != 0);
}

/** Records that the kernel has a name which it must look up again. */
static void
old_name_add(struct readlease *rl, struct dfuse_inode *dir, const char *text)
{
	struct readlease_name *name = name_get(rl, dir, text);

	if (name == NULL) {
		D_ERROR("out of memory: this mount may go on showing %s after another client has removed it\n", text);
		return;
	}
	name->told_ns = plat_boot_ns();
	name->lookup_pid = 0;
	readlease_name_recall(rl, name);
}

/** Within one directory a valid name stays valid under @new_text. Returns false if there is no memory. */
static bool
name_rename(struct readlease *rl, struct readlease_name *name, const char *new_text)
{
	struct readlease_name *renamed = name_get(rl, name->dir, new_text);

	if (renamed == NULL)
		return false;
	renamed->ticket = 0;
	renamed->told_ns = name->told_ns;
	renamed->lookup_pid = name->lookup_pid;
	return true;
}

/** The old name keeps its record, because a rename between two links of one file leaves both names. */
MAY_YIELD void
readlease_name_moved(struct dfuse_inode *dir, const char *text, struct dfuse_inode *new_dir, const char *new_text, bool is_exchange)
{
	struct readlease      *rl = readlease_of(dir);
	struct readlease_name *name;
	bool                   has_name, has_new_name;

	if (rl == NULL)
		return;
	readlease_lock(rl);
	name = name_find(dir, text);
	has_name = kernel_may_have_name(dir, text);
	has_new_name = kernel_may_have_name(new_dir, new_text);
	if (has_name && (is_exchange || dir != new_dir || name == NULL || name->told_ns == 0 || !name_rename(rl, name, new_text)))
		old_name_add(rl, new_dir, new_text);
	if (has_new_name && is_exchange)
		old_name_add(rl, dir, text);
	readlease_unlock(rl);
	readlease_flush(rl);
}

/* ---- listings ---- */

void
readlease_listing_store(struct dfuse_inode *inode, uint64_t ticket, void *data, size_t bytes)
{
	struct readlease     *rl = readlease_of(inode);
	struct readlease_dir *dir;

	readlease_lock(rl);
	dir = dir_is_leased(rl, inode, ticket) && dir_is_unchanged(inode, ticket) ? dir_get(inode) : NULL;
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

/** Returns the objects of the valid names of @dir, which the caller frees, or NULL. The caller holds the lock. */
static daos_obj_id_t *
named_oids(const struct readlease_dir *dir, size_t *ret_nr)
{
	daos_obj_id_t               *oids = malloc((dir->names.node_nr + 1) * sizeof(*oids));
	const struct readlease_name *name;

	*ret_nr = 0;
	if (oids == NULL)
		return NULL;
	d_list_for_each(name, &dir->valid, link)
		if (!daos_obj_id_is_nil(name->oid))
			oids[(*ret_nr)++] = name->oid;
	return oids;
}

static bool
kernel_has_attrs(struct readlease *rl, daos_obj_id_t oid)
{
	struct dfuse_ientry *e = dfuse_itable_find(rl->d->itable, rl->cont, oid);
	struct dfuse_inode  *inode;
	bool                 has_attrs;

	if (e == NULL)
		return false;
	inode = CONTAINER_OF(e, struct dfuse_inode, ie);
	has_attrs = !inode->readlease.lacks_atime && readlease_attrs_state(inode) == READLEASE_ATTRS_EXACT;
	dfuse_inode_put(rl->d, inode, 1);
	return has_attrs;
}

enum readlease_listing_use
readlease_listing_use(struct dfuse_inode *inode)
{
	struct readlease     *rl = readlease_of(inode);
	struct readlease_dir *dir;
	daos_obj_id_t        *oids = NULL;
	size_t                nr = 0;
	bool                  is_leased, keeps;

	if (rl == NULL || !kernel_may_cache_names(rl) || rl->d->args.atime)
		return READLEASE_LISTING_IGNORE;
	readlease_lock(rl);
	dir = inode->readlease.dir;
	is_leased = !d_list_empty(&inode->readlease.object.link);
	if (dir != NULL && dir->listing != NULL && dir_is_unchanged(inode, dir->listing_ticket))
		oids = named_oids(dir, &nr);
	readlease_unlock(rl);
	keeps = oids != NULL;
	for (size_t i = 0; keeps && i < nr; i++)
		keeps = kernel_has_attrs(rl, oids[i]);
	free(oids);
	if (keeps)
		return READLEASE_LISTING_KEEP;
	return is_leased ? READLEASE_LISTING_REFILL : READLEASE_LISTING_IGNORE;
}

bool
readlease_is_quiet_since(struct dfuse_inode *dir, uint64_t ticket)
{
	struct readlease *rl = readlease_of(dir);
	bool              is_quiet;

	if (rl == NULL)
		return false;
	readlease_lock(rl);
	is_quiet = dir_is_leased(rl, dir, ticket) && rl->change_nr == 0 && rl->change_ticket < ticket;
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
