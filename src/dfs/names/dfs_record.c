/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The record of a directory: a dkey in the directory's own object that says that the directory exists, and where its entry is.
 * README.md explains why, and docs/internals/formats/dfs.md draws the bytes.
 *
 * A directory gets its record with its first name, so mkdir stays one update, and the directories of older releases need no
 * conversion. A missing record therefore means "removed" only if the directory's entry is missing too.
 */
#include "dfs/names/dfs_record.h"

#include <stdatomic.h>
#include "base/planted.h"
#include "dfs/check/dfs_tree.h"
#include "dfs/names/dfs_voucher.h"
#include "dfs/orphans/orphan_list.h"
#include "dfs/writeback/wb_ops.h"
#include "object/client/obj_client.h"
#include "placement/placement.h"

#define KEY_PREFIX "/DFS_DIR/"

/** Key number 0 is the record. A directory with several groups has a copy of it, with a higher number, in each other group. */
struct record_key {
	char    text[DFS_RECORD_KEY_BYTES + 1];
	d_iov_t dkey;
};

static void
key_make(struct record_key *key, uint32_t number)
{
	int len = snprintf(key->text, sizeof(key->text), KEY_PREFIX "%x", number);

	memset(key->text + len, '/', DFS_RECORD_KEY_BYTES - (size_t)len);
	key->text[DFS_RECORD_KEY_BYTES] = '\0';
	d_iov_set(&key->dkey, key->text, DFS_RECORD_KEY_BYTES);
}

/**
 * The lowest key number of each group, for all directories with `grp_nr` groups. Finding one takes about as many tries as there
 * are groups, so a mount remembers the results.
 */
struct dfs_record_numbers {
	uint32_t grp_nr;
	uint32_t first; /* 1 for tails, because key number 0 is in the head */
	uint32_t tried_nr;
	uint32_t lowest[]; /* [grp_nr] UINT32_MAX: not found yet */
};

/** The caller holds the mount's lock. */
static int
key_number_in(const dfs_obj_t *dir, uint32_t grp, uint32_t grp_nr, uint32_t *ret_number)
{
	struct dfs_record_numbers *numbers = dir->dfs->record_numbers;
	uint32_t                   first = obj_split_is_head(dir->oid);

	if (numbers == NULL || numbers->grp_nr != grp_nr || numbers->first != first) {
		numbers = realloc(dir->dfs->record_numbers, sizeof(*numbers) + grp_nr * sizeof(numbers->lowest[0]));
		if (numbers == NULL)
			return ENOMEM;
		*numbers = (struct dfs_record_numbers){.grp_nr = grp_nr, .first = first, .tried_nr = first};
		memset(numbers->lowest, 0xff, grp_nr * sizeof(numbers->lowest[0]));
		dir->dfs->record_numbers = numbers;
	}
	for (; numbers->lowest[grp] == UINT32_MAX; numbers->tried_nr++) {
		struct record_key key;
		uint32_t         *lowest;

		key_make(&key, numbers->tried_nr);
		lowest = &numbers->lowest[pl_dkey_group(pl_dkey_hash(dir->oid, &key.dkey), grp_nr)];
		*lowest = MIN_OF(*lowest, numbers->tried_nr);
	}
	*ret_number = numbers->lowest[grp];
	return 0;
}

/** Finds the lowest number whose key is stored in the same group as @name. */
static int
key_number_beside(const dfs_obj_t *dir, const char *name, uint32_t *ret_number)
{
	d_iov_t  dkey;
	uint32_t grp_nr;
	int      rc = dc_obj_grps(client_current(), dir->oh, &grp_nr);

	*ret_number = 0;
	if (rc != 0 || name == NULL)
		return daos_der2errno(rc);
	d_iov_set(&dkey, (char *)name, strlen(name));
	if (obj_split_is_head(dir->oid) && dc_obj_split_part(client_current(), dir->oh, &dkey) > 0)
		grp_nr = obj_split_tail_grp_nr(dir->oid);
	if (grp_nr == 1)
		return 0;
	pthread_mutex_lock(&dir->dfs->lock);
	rc = key_number_in(dir, pl_dkey_group(pl_dkey_hash(dir->oid, &dkey), grp_nr), grp_nr, ret_number);
	pthread_mutex_unlock(&dir->dfs->lock);
	return rc;
}

static int
record_get(daos_handle_t oh, daos_handle_t th, uint32_t number, struct dfs_place *ret_place)
{
	struct record_key key;

	key_make(&key, number);
	return dfs_place_get(oh, th, key.text, ret_place);
}

static int
record_put(daos_handle_t oh, daos_handle_t th, uint32_t number, const struct dfs_place *place)
{
	struct record_key key;

	key_make(&key, number);
	return dfs_place_put(oh, th, key.text, place);
}

int
dfs_record_put(dfs_t *dfs, daos_handle_t th, daos_obj_id_t dir, const struct dfs_place *place)
{
	daos_handle_t oh;
	int           rc = daos_der2errno(dfs_holder_open(dfs->coh, dir, DAOS_OO_RW, &oh));

	if (rc != 0)
		return rc;
	rc = record_put(oh, th, 0, place);
	(void)daos_obj_close(oh, NULL);
	return rc;
}

int
dfs_record_get(dfs_t *dfs, daos_handle_t th, daos_obj_id_t dir, struct dfs_place *ret_place)
{
	daos_handle_t oh;
	int           rc = daos_der2errno(dfs_holder_open(dfs->coh, dir, DAOS_OO_RO, &oh));

	if (rc != 0)
		return rc;
	rc = record_get(oh, th, 0, ret_place);
	(void)daos_obj_close(oh, NULL);
	return rc;
}

/* ---- adding names ---- */

/** A split ends with the removal of the directory, or with a rollback by a process that shares this handle. ERESTART */
static int
split_confirm(dfs_obj_t *dir, daos_handle_t th)
{
	bool exists = true;
	int  rc = dc_obj_is_split(client_current(), dir->oh) ? dfs_split_map_exists(dir->dfs, th, dir->oid, &exists) : 0;

	if (rc != 0 || exists)
		return rc;
	dc_obj_forget_split(client_current(), dir->oh);
	return ERESTART;
}

/** Reads in @th that @dir exists, although copy @number of its record is missing. */
static int
existence_read(dfs_obj_t *dir, daos_handle_t th, uint32_t number, struct dfs_place *ret_place)
{
	int rc = split_confirm(dir, th);

	if (rc == 0)
		rc = number == 0 ? ENOENT : record_get(dir->oh, th, 0, ret_place);
	if (rc != ENOENT)
		return rc;
	*ret_place = dfs_obj_place(dir);
	return dfs_place_confirm(dir->dfs, th, ret_place, dir->oid);
}

/**
 * Makes @th depend on the existence of @dir, and writes copy @number of its record if that is missing.
 *
 * Transactions that read the same key restart each other, and all groups of a wide directory need their copies at the same time.
 * A copy is therefore confirmed outside of @th. That is enough: @th has read the copy's key before, and a later removal of the
 * directory punches that key, which restarts @th.
 */
static int
record_establish(dfs_obj_t *dir, daos_handle_t th, uint32_t number)
{
	struct dfs_place place;
	int              rc = record_get(dir->oh, th, number, &place);

	if (rc != ENOENT)
		return rc;
	if (number != 0)
		rc = existence_read(dir, DAOS_TX_NONE, number, &place);
	if (rc == ENOENT) /* only @th can tell a removal from a concurrent rename */
		rc = existence_read(dir, th, number, &place);
	return rc != 0 ? rc : record_put(dir->oh, th, number, &place);
}

int
dfs_dir_require(dfs_obj_t *dir, daos_handle_t th, const char *name)
{
	struct record_key key;
	uint32_t          number;
	int               rc;

	if (dfs_is_root(dir->dfs, dir->oid) || D_PLANTED(D_PLANTED_NO_RECORD))
		return 0;
	rc = key_number_beside(dir, name, &number);
	if (rc != 0)
		return rc;
	if (!dir->record_doubted) {
		key_make(&key, number);
		return daos_der2errno(dc_tx_guard(client_current(), th, dir->oh, &key.dkey));
	}
	rc = record_establish(dir, th, number);
	if (rc == 0)
		dir->record_doubted = false;
	return rc;
}

struct inserting {
	dfs_obj_t              *dir;
	const char             *name;
	const struct dfs_entry *entry;
	const struct dfs_xattr *xattrs;
	uint32_t                xattr_nr;
	enum dc_split_role      role;
	bool                    is_unnamed; /* the file leaves the list of orphans */
	uint32_t                try_nr;
};

static int
insert_tx(daos_handle_t th, void *arg)
{
	struct inserting *in = arg;
	int               rc;

	if (in->role != DC_SPLIT_NO_ROLE)
		dc_tx_set_split_role(client_current(), th, in->role);
	rc = dfs_dir_require(in->dir, th, in->name);
	if (rc == 0)
		rc = dfs_entry_insert_with(in->dir->oh, th, in->name, in->entry, in->xattrs, in->xattr_nr);
	return rc == 0 && in->is_unnamed ? dfs_unnamed_take(in->dir->dfs, th, in->entry->oid, in->try_nr++ > 0) : rc;
}

enum dc_split_role
dfs_dir_split_crowded(dfs_t *dfs, daos_obj_id_t head)
{
	int rc = dfs_dir_split(dfs, head);

	if (rc != 0)
		D_INFO("the directory with inode %ju is crowded, but cannot be split: %s", (uintmax_t)dfs_oid2ino(head),
		       strerror(rc));
	return rc == 0 ? DC_SPLIT_NO_ROLE : DC_SPLIT_DECLINES;
}

/** The leader of a crowded directory asks one client to split it. The insert does not depend on the success of that. */
static int
insert_run(struct inserting *in)
{
	dfs_obj_t *dir = in->dir;
	int        rc;

	if (obj_split_is_head(dir->oid) && !dir->dfs->keeps_dirs_whole && dir->dfs->wb == NULL)
		in->role = DC_SPLIT_OFFERS;
	rc = dfs_tx_run_insert(dir, insert_tx, in);
	if (rc != EUSERS)
		return rc;
	in->role = dfs_dir_split_crowded(dir->dfs, dir->oid);
	return dfs_tx_run_insert(dir, insert_tx, in);
}

int
dfs_dir_insert(dfs_obj_t *dir, const char *name, const struct dfs_entry *entry, const struct dfs_xattr *xattrs, uint32_t xattr_nr)
{
	struct inserting in = {dir, name, entry, xattrs, xattr_nr, DC_SPLIT_NO_ROLE};
	int              rc = wb_bypass_begin(dir->dfs, dir->oid, name, DFS_USE_NAME);

	if (rc == 0 && dfs_is_root(dir->dfs, dir->oid)) /* Only a transaction fills in the voucher of names. */
		rc = dfs_vouchers_get() != NULL ? dfs_tx_run_insert(dir, insert_tx, &in)
						: dfs_entry_insert_with(dir->oh, DAOS_TX_NONE, name, entry, xattrs, xattr_nr);
	else if (rc == 0)
		rc = insert_run(&in);
	wb_bypass_end(dir->dfs, dir->oid, DFS_USE_NAME, rc);
	return rc;
}

int
dfs_dir_insert_unnamed(dfs_obj_t *dir, const char *name, const struct dfs_entry *entry, const struct dfs_unnamed *file)
{
	struct inserting in = {dir, name, entry, file->xattrs, file->xattr_nr, .is_unnamed = true};
	int              rc = wb_bypass_begin(dir->dfs, dir->oid, name, DFS_USE_NAME);

	if (rc == 0)
		rc = insert_run(&in);
	wb_bypass_end(dir->dfs, dir->oid, DFS_USE_NAME, rc);
	return rc;
}

static int
establish_tx(daos_handle_t th, void *dir)
{
	return record_establish(dir, th, 0);
}

int
dfs_record_establish(dfs_obj_t *dir)
{
	return dfs_tx_run(dir->dfs, establish_tx, dir);
}

int
dfs_dir_confirm(dfs_obj_t *dir)
{
	int rc = dfs_is_root(dir->dfs, dir->oid) ? 0 : wb_dir_exists(dir);

	return rc == WB_NOT_CACHED ? dfs_obj_confirm(dir) : rc;
}

/* ---- removing ---- */

int
dfs_dir_retire(dfs_t *dfs, daos_handle_t th, daos_obj_id_t dir)
{
	bool empty;
	int  rc = dfs_dir_is_empty(dfs, th, dir, &empty);

	if (rc != 0 || !empty)
		return rc != 0 ? rc : ENOTEMPTY;
	return daos_der2errno(dfs_dir_punch(dfs, th, dir));
}

/* ---- trails: the directories through which an open directory was reached ---- */

struct dfs_trail {
	_Atomic uint32_t  refs;
	struct dfs_trail *above; /* a reference */
	daos_obj_id_t     oid, parent_oid;
	char              name[];
};

struct dfs_trail *
dfs_trail_get(struct dfs_trail *trail)
{
	if (trail != NULL)
		trail->refs++;
	return trail;
}

void
dfs_trail_put(struct dfs_trail *trail)
{
	while (trail != NULL && atomic_fetch_sub(&trail->refs, 1) == 1) {
		struct dfs_trail *above = trail->above;

		free(trail);
		trail = above;
	}
}

struct dfs_trail *
dfs_trail_extend(struct dfs_trail *above, daos_obj_id_t dir, daos_obj_id_t parent_oid, const char *name)
{
	size_t            bytes = strlen(name) + 1;
	struct dfs_trail *trail = malloc(sizeof(*trail) + bytes);

	if (trail == NULL)
		return above; /* a trail is only a hint */
	atomic_init(&trail->refs, 1);
	trail->above = above;
	trail->oid = dir;
	trail->parent_oid = parent_oid;
	memcpy(trail->name, name, bytes);
	return trail;
}

void
dfs_trail_set(dfs_obj_t *obj, dfs_obj_t *parent)
{
	struct dfs_place place;

	if (!S_ISDIR(obj->mode) || dfs_is_root(parent->dfs, parent->oid))
		return;
	place = dfs_obj_place(parent);
	obj->trail = dfs_trail_extend(dfs_trail_get(parent->trail), parent->oid, place.dir, place.name);
}

/** Where @dir was when @start was opened. @dir is @start or one of its ancestors. ENOENT: the trail does not have it */
static int
trail_find(dfs_obj_t *start, daos_obj_id_t dir, struct dfs_place *ret_place)
{
	if (dfs_same_oid(start->oid, dir)) {
		*ret_place = dfs_obj_place(start);
		return 0;
	}
	for (const struct dfs_trail *trail = start->trail; trail != NULL; trail = trail->above) {
		if (dfs_same_oid(trail->oid, dir)) {
			*ret_place = dfs_place_of(trail->parent_oid, trail->name);
			return 0;
		}
	}
	return ENOENT;
}

/* ---- moving directories ---- */

struct search {
	daos_obj_id_t    wanted;
	struct dfs_place place;
};

/** EEXIST: found */
static int
search_visit(dfs_t *dfs, const struct dfs_tree_item *item, void *arg)
{
	struct search *search = arg;

	if (item->entry == NULL || !dfs_same_oid(item->entry->oid, search->wanted))
		return 0;
	search->place = dfs_place_of(item->dir->oid, item->name);
	return EEXIST;
}

/** Visits everything below @top, which is slow. ENOENT: @wanted is not there */
static int
subtree_search(dfs_t *dfs, daos_obj_id_t top, daos_obj_id_t wanted, struct dfs_place *ret_place)
{
	const struct dfs_entry entry = {.oid = top, .mode = S_IFDIR};
	struct search          search = {.wanted = wanted};
	dfs_obj_t             *dir;
	int                    rc = dfs_obj_from_entry(dfs, dfs->super_oid, "", O_RDONLY, &entry, &dir);

	if (rc != 0)
		return rc;
	rc = dfs_tree_each(dfs, dir, search_visit, &search);
	(void)dfs_release(dir);
	*ret_place = search.place;
	if (rc == 0)
		return ENOENT;
	return rc == EEXIST ? 0 : rc;
}

/**
 * Reads the entry of @dir in @th, at the place that its record or the trail of @start names. If a client of an older release has
 * moved @dir, both are wrong, and only a search finds it. The record is then written, so that this happens once.
 * ENOENT: no path leads to @dir | ENODATA: nothing says where it is
 */
static int
dir_locate(dfs_obj_t *start, daos_handle_t th, daos_obj_id_t dir, struct dfs_place *ret_place)
{
	dfs_t *dfs = start->dfs;
	int    rc = dfs_record_get(dfs, th, dir, ret_place);
	bool   has_record = rc == 0;

	if (has_record)
		rc = dfs_place_confirm(dfs, th, ret_place, dir);
	if (rc != ENOENT)
		return rc;
	if (trail_find(start, dir, ret_place) == 0)
		rc = dfs_place_confirm(dfs, th, ret_place, dir);
	else if (!has_record)
		return ENODATA;
	if (rc == ENOENT && (has_record || !dfs_same_oid(dir, start->oid))) { /* otherwise @start was simply removed */
		rc = subtree_search(dfs, dfs->root.oid, dir, ret_place);
		if (rc == 0)
			rc = dfs_place_confirm(dfs, th, ret_place, dir);
	}
	return rc != 0 ? rc : dfs_record_put(dfs, th, dir, ret_place);
}

/** For an ancestor whose place is unknown. EINVAL: it is below @moved */
static int
ancestor_check_slowly(dfs_t *dfs, daos_obj_id_t moved, daos_obj_id_t ancestor)
{
	struct dfs_place place;
	int              rc = subtree_search(dfs, moved, ancestor, &place);

	if (rc == 0)
		return EINVAL;
	return rc == ENOENT ? 0 : rc;
}

int
dfs_dir_move_check(daos_handle_t th, daos_obj_id_t moved, const dfs_obj_t *old_parent, dfs_obj_t *new_parent)
{
	daos_obj_id_t dir = new_parent->oid, milestone = dir;

	if (D_PLANTED(D_PLANTED_NO_ANCESTORS))
		return 0;
	if (D_PLANTED(D_PLANTED_STALE_ANCESTORS))
		th = DAOS_TX_NONE;
	for (uint32_t step = 1; !dfs_is_root(new_parent->dfs, dir) && !dfs_same_oid(dir, old_parent->oid); step++) {
		struct dfs_place place;
		int              rc = dfs_same_oid(dir, moved) ? EINVAL : dir_locate(new_parent, th, dir, &place);

		if (rc != 0)
			return rc == ENODATA ? ancestor_check_slowly(new_parent->dfs, moved, dir) : rc;
		dir = place.dir;
		if (dfs_same_oid(dir, milestone))
			return ENOENT; /* older clients have made a loop, which no path reaches */
		if ((step & (step - 1)) == 0)
			milestone = dir;
	}
	return 0;
}
