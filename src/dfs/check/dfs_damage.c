/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * dfs_list_damaged(): the files and directories that lie in redundancy groups without current data, or that have lost blocks.
 *
 * The state of a group follows from the pool map. The walk looks at it before each request, because a request to a waiting
 * group would block for minutes.
 */
#include <endian.h>
#include "client/client_array.h"
#include "client/client_layout.h"
#include "dfs/dfs_feature.h"
#include "dfs/dfs_loss.h"
#include "dfs/check/dfs_tree.h"
#include "object/client/obj_client.h"

#define CHUNKS_PER_GROUP 64 /**< a file with so many chunks for each group is taken to have data in every group */

struct damage_walk {
	dfs_damage_cb_t cb;
	void           *arg;
	char           *path;     /**< of the directory that is being read; empty for the root */
	size_t         *path_len; /**< [depth] the length of the path of each ancestor, and of that directory */
	uint32_t        depth_room;
	uint64_t        report_nr;
	uint64_t        left_nr;    /**< names that it may still examine */
	daos_obj_id_t  *unreadable; /**< [unreadable_nr] sorted: the objects with lost blocks */
	size_t          unreadable_nr;
};

static int
oid_cmp(const void *a, const void *b)
{
	return memcmp(a, b, sizeof(daos_obj_id_t));
}

static int
unreadable_add(daos_obj_id_t oid, void *arg)
{
	struct damage_walk *walk = arg;
	daos_obj_id_t      *more = reallocarray(walk->unreadable, walk->unreadable_nr + 1, sizeof(oid));

	if (more == NULL)
		return -DER_NOMEM;
	walk->unreadable = more;
	more[walk->unreadable_nr++] = oid;
	return 0;
}

static bool
has_lost_blocks(const struct damage_walk *walk, daos_obj_id_t oid)
{
	return walk->unreadable_nr > 0 && bsearch(&oid, walk->unreadable, walk->unreadable_nr, sizeof(oid), oid_cmp) != NULL;
}

static int
layout_get(const dfs_t *dfs, daos_obj_id_t oid, struct pl_layout **ret_layout)
{
	return daos_der2errno(client_obj_layout(dfs->coh, oid, ret_layout));
}

/** An erasure-coded group that lacks only cells still serves its keys, and all values that are smaller than a stripe. */
static enum daos_damage
keys_damage(const struct pl_layout *layout, uint32_t grp)
{
	return pl_group_leader(layout, grp) != NULL ? DAOS_DAMAGE_NONE : client_group_damage(layout, grp);
}

static uint32_t
group_of_key(const struct pl_layout *layout, daos_obj_id_t oid, const void *key, size_t key_bytes)
{
	d_iov_t dkey;

	d_iov_set(&dkey, (void *)key, key_bytes);
	return pl_dkey_group(pl_dkey_hash(oid, &dkey), layout->grp_nr);
}

/** Reports @name of the directory that is being read, or that directory itself if @name is NULL. */
static int
report_damage(struct damage_walk *walk, const char *name, struct dfs_damage damage)
{
	char *path;
	int   rc;

	if (asprintf(&path, "%s%s%s", walk->path, name != NULL || walk->path[0] == '\0' ? "/" : "", name != NULL ? name : "") < 0)
		return ENOMEM;
	damage.dd_path = path;
	walk->report_nr++;
	rc = walk->cb(&damage, walk->arg);
	free(path);
	return rc;
}

static struct dfs_damage
damage_of(daos_obj_id_t oid, enum dfs_damage_part part, enum daos_damage state)
{
	return (struct dfs_damage){.dd_oid = oid, .dd_part = part, .dd_damage = state, .dd_size = DFS_DAMAGE_SIZE_UNKNOWN};
}

/* ---- files ---- */

/** The last byte that the intact groups of a file hold. */
struct file_end {
	uint64_t dkey;  /**< of its chunk, which is the chunk's number plus 1; 0: these groups hold nothing */
	uint64_t bytes; /**< of that chunk */
};

static int
file_end_find(const dfs_t *dfs, daos_obj_id_t oid, const struct pl_layout *layout, struct file_end *ret_end)
{
	d_iov_t               dkey, akey;
	daos_recx_t           recx = {0};
	dc_obj_query_served_t args = {
		.query = {.dkey = &dkey, .akey = &akey, .recx = &recx, .flags = DAOS_GET_MAX | DAOS_GET_DKEY | DAOS_GET_RECX},
		.layout = layout};
	int rc = daos_obj_open(dfs->coh, oid, DAOS_OO_RO, &args.query.oh, NULL);

	if (rc != 0)
		return daos_der2errno(rc);
	*ret_end = (struct file_end){0};
	d_iov_set(&dkey, &ret_end->dkey, sizeof(ret_end->dkey));
	client_array_akey(&akey);
	rc = client_run(dc_obj_query_served_task, &args, sizeof(args), NULL);
	daos_obj_close(args.query.oh, NULL);
	ret_end->bytes = recx.rx_idx + recx.rx_nr;
	return daos_der2errno(rc);
}

struct damaged_file {
	daos_obj_id_t     id;  /**< that its entry names */
	daos_obj_id_t     oid; /**< that is examined: the same, or the tail of a progressive file whose head is intact */
	struct pl_layout *layout;
	uint64_t          chunk_bytes;  /**< 0: unknown, because there is no superblock */
	uint64_t          stripe_bytes; /**< 0: the file has no erasure code */
	struct file_end   end;
};

/** Returns the damage of the chunk with @dkey, which holds @bytes. */
static enum daos_damage
chunk_damage(const struct damaged_file *file, uint64_t dkey, uint64_t bytes)
{
	uint64_t key = htole64(dkey);
	uint32_t grp = group_of_key(file->layout, file->oid, &key, sizeof(key));

	if (dkey < ARRAY_DKEY_MARK && client_array_is_head(file->id))
		return DAOS_DAMAGE_NONE;
	return bytes < file->stripe_bytes ? keys_damage(file->layout, grp) : client_group_damage(file->layout, grp);
}

/** Returns the worst damage of the chunks up to the last known one. */
static enum daos_damage
known_chunks_damage(const struct damaged_file *file)
{
	enum daos_damage worst = DAOS_DAMAGE_NONE, of_all = client_layout_damage(file->layout);

	if (file->end.dkey > (uint64_t)CHUNKS_PER_GROUP * file->layout->grp_nr)
		return of_all;
	for (uint64_t dkey = 1; dkey <= file->end.dkey && worst < of_all; dkey++) {
		enum daos_damage of_chunk = chunk_damage(file, dkey, dkey == file->end.dkey ? file->end.bytes : UINT64_MAX);

		worst = MAX_OF(worst, of_chunk);
	}
	return worst;
}

/** A file whose last known chunk is full may continue in the next chunk. */
static struct dfs_damage
file_damage(const struct damaged_file *file)
{
	struct file_end   end = file->end;
	bool              may_go_on = end.dkey == 0 || end.bytes >= file->chunk_bytes;
	enum daos_damage  of_next = may_go_on ? chunk_damage(file, end.dkey + 1, 0) : DAOS_DAMAGE_NONE;
	enum daos_damage  of_known = known_chunks_damage(file);
	struct dfs_damage damage = damage_of(file->id, DFS_DAMAGE_FILE, MAX_OF(of_known, of_next));

	if (damage.dd_damage == DAOS_DAMAGE_NONE)
		damage = damage_of(file->id, DFS_DAMAGE_FILE_SIZE, client_layout_damage(file->layout));
	if (of_next == DAOS_DAMAGE_NONE && end.dkey <= 1)
		damage.dd_size = end.bytes;
	else if (of_next == DAOS_DAMAGE_NONE && file->chunk_bytes != 0)
		damage.dd_size = (end.dkey - 1) * file->chunk_bytes + end.bytes;
	return damage;
}

/** Finds the end of chunk 0, for a spread file of which the intact groups of the tail hold nothing. */
static int
head_end_find(const dfs_t *dfs, daos_obj_id_t head, struct file_end *ret_end)
{
	daos_recx_t   recx = {0};
	d_iov_t       dkey, akey;
	daos_handle_t oh;
	int           rc = daos_obj_open(dfs->coh, head, DAOS_OO_RO, &oh, NULL);

	if (rc != 0)
		return daos_der2errno(rc);
	ret_end->dkey = 1;
	d_iov_set(&dkey, &ret_end->dkey, sizeof(ret_end->dkey));
	client_array_akey(&akey);
	rc = daos_obj_query_key(oh, DAOS_TX_NONE, DAOS_GET_MAX | DAOS_GET_RECX, &dkey, &akey, &recx, NULL);
	daos_obj_close(oh, NULL);
	ret_end->bytes = recx.rx_idx + recx.rx_nr;
	return daos_der2errno(rc);
}

static int
report_file(struct damage_walk *walk, const dfs_t *dfs, const char *name, struct damaged_file *file)
{
	daos_oclass_id_t cid = daos_obj_id2class(file->oid);
	int              rc = daos_der2errno(dc_obj_coded_oclass(client_current(), dfs->coh, &cid, &file->stripe_bytes));

	if (rc == 0)
		rc = file_end_find(dfs, file->oid, file->layout, &file->end);
	if (rc == 0 && file->end.dkey == 0 && client_array_is_head(file->id))
		rc = head_end_find(dfs, file->id, &file->end);
	if (rc == EIO)
		return report_damage(walk, name, damage_of(file->id, DFS_DAMAGE_FILE, client_layout_damage(file->layout)));
	return rc != 0 ? rc : report_damage(walk, name, file_damage(file));
}

/** Reports a progressive file whose head is damaged. Otherwise finds out whether its tail needs to be examined. */
static int
examine_head(struct damage_walk *walk, const dfs_t *dfs, const char *name, daos_obj_id_t head, bool *ret_is_spread)
{
	struct file_end   end = {0};
	struct pl_layout *layout;
	enum daos_damage  damage;
	int               rc = layout_get(dfs, head, &layout);

	if (rc != 0)
		return rc;
	damage = client_layout_damage(layout);
	if (damage == DAOS_DAMAGE_NONE)
		rc = file_end_find(dfs, head, layout, &end);
	free(layout);
	*ret_is_spread = rc == 0 && end.dkey >= ARRAY_DKEY_MARK;
	return damage != DAOS_DAMAGE_NONE || rc == EIO ? report_damage(walk, name, damage_of(head, DFS_DAMAGE_FILE, damage)) : rc;
}

static int
examine_file(struct damage_walk *walk, const dfs_t *dfs, const char *name, const struct dfs_entry *entry)
{
	struct damaged_file file = {
		.id = entry->oid,
		.oid = client_array_is_head(entry->oid) ? client_array_tail_of(entry->oid) : entry->oid,
		.chunk_bytes = entry->chunk_size != 0 ? entry->chunk_size : dfs->attr.da_chunk_size,
	};
	bool is_spread = true;
	int  rc;

	if (has_lost_blocks(walk, file.id) || has_lost_blocks(walk, file.oid))
		return report_damage(walk, name, damage_of(file.id, DFS_DAMAGE_FILE, DAOS_DAMAGE_NONE));
	rc = client_array_is_head(entry->oid) ? examine_head(walk, dfs, name, entry->oid, &is_spread) : 0;
	if (rc != 0 || !is_spread)
		return rc;
	rc = layout_get(dfs, file.oid, &file.layout);
	if (rc != 0)
		return rc;
	if (client_layout_damage(file.layout) != DAOS_DAMAGE_NONE)
		rc = report_file(walk, dfs, name, &file);
	free(file.layout);
	return rc;
}

static int
refuse_file(const struct dfs_damage *damage, void *arg)
{
	return damage->dd_part == DFS_DAMAGE_FILE ? EIO : 0;
}

int
dfs_damage_check_file(dfs_obj_t *file)
{
	struct dfs_entry entry = dfs_obj_as_entry(file);

	return examine_file(&(struct damage_walk){.cb = refuse_file, .path = (char[]){""}}, file->dfs, "", &entry);
}

/** All groups of @obj are active. */
static int
report_accepted(struct damage_walk *walk, const char *name, dfs_obj_t *obj)
{
	struct dfs_damage damage =
		damage_of(obj->oid, S_ISDIR(obj->mode) ? DFS_DAMAGE_DIRECTORY : DFS_DAMAGE_FILE, DAOS_DAMAGE_LOST);
	enum dfs_loss loss;
	int           rc = dfs_loss_find(obj, &loss);

	if (rc == EIO)
		return report_damage(walk, name, damage_of(obj->oid, damage.dd_part, DAOS_DAMAGE_NONE));
	damage.dd_reverted = loss == DFS_LOSS_REVERTED;
	return rc != 0 || loss == DFS_LOSS_NONE ? rc : report_damage(walk, name, damage);
}

static int
examine_item(dfs_t *dfs, const struct dfs_tree_item *item, void *arg)
{
	struct damage_walk *walk = arg;
	uint64_t            report_nr = walk->report_nr;
	dfs_obj_t          *file;
	int                 rc;

	if (walk->left_nr-- == 0)
		return E2BIG;
	if (item->entry == NULL)
		return report_damage(arg, item->name, damage_of((daos_obj_id_t){0}, DFS_DAMAGE_ENTRY, DAOS_DAMAGE_NONE));
	if (!S_ISREG(item->entry->mode))
		return 0;
	rc = examine_file(walk, dfs, item->name, item->entry);
	if (rc != 0 || walk->report_nr != report_nr || client_cont_losses(dfs->coh).accepted == NULL)
		return rc;
	if (item->entry->chunk_size == 0 && dfs->attr.da_chunk_size == 0) /* The lost superblock was reported. */
		return 0;
	rc = dfs_obj_from_entry(dfs, item->dir->oid, item->name, O_RDONLY, (struct dfs_entry[]){*item->entry}, &file);
	if (rc != 0)
		return rc;
	rc = report_accepted(walk, item->name, file);
	(void)dfs_release(file);
	return rc;
}

/* ---- entries and directories ---- */

/** The entry of a file with hard links is a row of a table. Finds the damage of that row. */
static int
row_damage(dfs_t *dfs, daos_obj_id_t file_oid, enum daos_damage *ret_damage)
{
	struct pl_layout *layout;
	struct dfs_row    row;
	daos_obj_id_t     table;
	int               rc = dfs_row_open(dfs, DFS_ROW_ENTRY, dfs_oid2ino(file_oid), &row);

	if (rc != 0)
		return rc;
	rc = daos_der2errno(dc_obj_id(client_current(), row.oh, &table));
	dfs_row_close(&row);
	if (rc == 0)
		rc = layout_get(dfs, table, &layout);
	if (rc != 0)
		return rc;
	*ret_damage = keys_damage(layout, group_of_key(layout, table, row.key, strlen(row.key)));
	free(layout);
	return 0;
}

/** A hard link whose row is affected is reported here, and then skipped. */
static int
find_intact_entry(dfs_t *dfs, dfs_obj_t *dir, const char *name, struct dfs_entry *ret_entry, void *arg)
{
	enum daos_damage damage;
	int              rc = dfs_entry_fetch(dir->oh, name, false, ret_entry);

	if (rc != 0 || !ret_entry->is_pointer)
		return rc;
	rc = row_damage(dfs, ret_entry->oid, &damage);
	if (rc != 0)
		return rc;
	if (damage == DAOS_DAMAGE_NONE)
		return dfs_entry_find(dfs, dir->oh, name, false, ret_entry);
	rc = report_damage(arg, name, damage_of(ret_entry->oid, DFS_DAMAGE_ENTRY, damage));
	return rc != 0 ? rc : ENOENT;
}

/** The walk is depth first, so the path of the last directory begins with the path of the parent of @dir. */
static int
path_set(struct damage_walk *walk, const dfs_obj_t *dir, uint32_t depth)
{
	size_t parent_len = depth == 0 ? 0 : walk->path_len[depth - 1];
	char  *path = realloc(walk->path, parent_len + DFS_MAX_NAME + 2);

	if (path == NULL)
		return ENOMEM;
	walk->path = path;
	if (depth >= walk->depth_room) {
		size_t *lens = reallocarray(walk->path_len, 2 * ((size_t)depth + 8), sizeof(*lens));

		if (lens == NULL)
			return ENOMEM;
		walk->path_len = lens;
		walk->depth_room = 2 * (depth + 8);
	}
	path[parent_len] = '\0';
	if (depth > 0)
		snprintf(path + parent_len, DFS_MAX_NAME + 2, "/%s", dir->name);
	walk->path_len[depth] = strlen(path);
	return 0;
}

/** Passes names on to the walk, and tells its failures from those of the listing. */
struct name_relay {
	dfs_filler_cb_t visit;
	void           *arg;
	int             rc;
};

static int
relay_name(dfs_t *dfs, dfs_obj_t *dir, const char name[], void *arg)
{
	struct name_relay *relay = arg;

	relay->rc = relay->visit(dfs, dir, name, relay->arg);
	return relay->rc;
}

static int
list_part(dfs_obj_t *dir, uint32_t part, struct name_relay *relay)
{
	daos_anchor_t anchor;

	dfs_dir_part_anchor(dir, part, &anchor);
	return dfs_each_remaining(dir, &anchor, relay_name, relay);
}

/** Lists the intact groups of @oid, which is @dir or its tail. Reports the directory if there are others. */
static int
list_object(struct damage_walk *walk, dfs_obj_t *dir, daos_obj_id_t oid, struct name_relay *relay, bool *ret_is_intact)
{
	uint32_t          first_part = dfs_same_oid(oid, dir->oid) ? 0 : 1;
	struct pl_layout *layout;
	enum daos_damage  damage = DAOS_DAMAGE_NONE;
	bool              is_unreadable = false;
	int               rc = layout_get(dir->dfs, oid, &layout);

	if (rc != 0)
		return rc;
	for (uint32_t grp = 0; grp < layout->grp_nr && rc == 0; grp++) {
		enum daos_damage of_group = keys_damage(layout, grp);

		damage = MAX_OF(damage, of_group);
		if (of_group == DAOS_DAMAGE_NONE)
			rc = list_part(dir, first_part + grp, relay);
		if (rc == EIO && relay->rc == 0) {
			is_unreadable = true;
			rc = 0;
		}
	}
	free(layout);
	*ret_is_intact = damage == DAOS_DAMAGE_NONE && !is_unreadable;
	if (rc != 0 || (*ret_is_intact && !has_lost_blocks(walk, oid)))
		return rc;
	return report_damage(walk, NULL, damage_of(oid, DFS_DAMAGE_DIRECTORY, damage));
}

/** Without its head, no name of a split directory can be looked up. */
static int
list_intact_names(dfs_t *dfs, dfs_obj_t *dir, uint32_t depth, dfs_filler_cb_t visit, void *visit_arg, void *arg)
{
	struct name_relay relay = {.visit = visit, .arg = visit_arg};
	bool              is_intact = false;
	int               rc = path_set(arg, dir, depth);

	/* Such a directory is reported in any case, so its list need not fail. */
	if (rc == 0 &&
	    (has_lost_blocks(arg, dir->oid) || (obj_split_is_head(dir->oid) && has_lost_blocks(arg, obj_split_tail_of(dir->oid)))))
		rc = daos_der2errno(daos_obj_salvage(dir->oh));
	if (rc == 0)
		rc = list_object(arg, dir, dir->oid, &relay, &is_intact);
	if (rc == 0 && is_intact && dc_obj_is_split(client_current(), dir->oh))
		rc = list_object(arg, dir, obj_split_tail_of(dir->oid), &relay, &is_intact);
	return rc == 0 && is_intact && (depth > 0 || daos_handle_is_valid(dfs->super_oh)) ? report_accepted(arg, NULL, dir) : rc;
}

/* ---- the file system ---- */

static int
mount_for_walk(daos_handle_t poh, daos_handle_t coh, const struct damage_walk *walk, dfs_t **ret_dfs)
{
	struct daos_prop_co_roots roots;
	struct dfs_damage         damage;
	enum daos_damage          state = DAOS_DAMAGE_NONE;
	int                       rc = dfs_roots_query(coh, &roots);

	if (rc == 0)
		rc = daos_der2errno(daos_obj_query_damage(coh, roots.cr_oids[0], &state));
	if (rc != 0)
		return rc;
	if (state == DAOS_DAMAGE_NONE) {
		rc = dfs_mount_roots(poh, coh, O_RDONLY, &roots, ret_dfs);
		if (rc != ENOENT && rc != EIO)
			return rc;
	}
	damage = damage_of(roots.cr_oids[0], DFS_DAMAGE_SUPERBLOCK, state);
	damage.dd_path = "/";
	rc = walk->cb(&damage, walk->arg);
	return rc != 0 ? rc : dfs_mount_without_super(poh, coh, &roots, ret_dfs);
}

static int
walk_run(daos_handle_t poh, daos_handle_t coh, struct damage_walk *walk)
{
	static const struct dfs_tree_reader reader = {.list = list_intact_names, .find = find_intact_entry};
	dfs_t                              *dfs;
	int                                 rc = mount_for_walk(poh, coh, walk, &dfs);

	if (rc != 0)
		return rc;
	/* A salvage can mount such a file system, but the walk would not notice the missing names. */
	rc = dfs_has_feature(dfs, DFS_FEATURE_IN_REPAIR) ? EUCLEAN : dfs_tree_read(dfs, &dfs->root, &reader, examine_item, walk);
	(void)dfs_umount(dfs);
	free(walk->path);
	free(walk->path_len);
	return rc;
}

int
dfs_damage_walk(daos_handle_t poh, daos_handle_t coh, uint64_t name_nr_max, dfs_damage_cb_t cb, void *arg)
{
	return walk_run(poh, coh, &(struct damage_walk){.cb = cb, .arg = arg, .left_nr = name_nr_max});
}

int
dfs_list_damaged(daos_handle_t poh, daos_handle_t coh, dfs_damage_cb_t cb, void *arg)
{
	struct damage_walk walk = {.cb = cb, .arg = arg, .left_nr = UINT64_MAX};
	int                rc;

	if (cb == NULL)
		return EINVAL;
	rc = daos_pool_query(poh, NULL, &(daos_pool_info_t){0}, NULL, NULL); /* fetches the newest pool map */
	if (rc == 0)
		rc = daos_cont_list_unreadable(coh, unreadable_add, &walk);
	rc = rc == -DER_TRUNC ? EMSGSIZE : daos_der2errno(rc);
	if (walk.unreadable_nr > 0)
		qsort(walk.unreadable, walk.unreadable_nr, sizeof(*walk.unreadable), oid_cmp);
	if (rc == 0 || rc == EMSGSIZE)
		rc = walk_run(poh, coh, &walk) ?: rc;
	free(walk.unreadable);
	return rc;
}
