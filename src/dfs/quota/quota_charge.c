/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * In a container with quotas each file has a charge: a row, found by inode number, that says what the file adds to which accounts.
 * Accounts change only by the amount by which a charge changes, and a charge changes in a transaction. So nothing is counted twice
 * when many clients write one file. Names do not matter either, which covers hard links and open files without a name.
 *
 * A client that has changed a file reads the charge, then reads the file's present state, and then writes the charge. If two
 * clients do so at once, one of them retries, so the last writer has seen both changes. A recount does the same for each file. It
 * updates a directory before it lists it, so a file created meanwhile is either listed or inherits the directory's new charge.
 *
 * A growing file is charged ahead of its writes, so that few writes wait for a charge. Closing the file corrects the charge.
 */
#include "dfs/quota/quota_charge.h"

#include <stdatomic.h>

#include "dfs/quota/quota_intent.h"
#include "dfs/writeback/wb_ops.h"
#include "object/client/obj_client.h"
#include "platform/platform.h"

#define RECOVER_NS      (60 * NSEC_PER_SEC) /* how often a mount in use looks for what crashed clients have left */
#define AHEAD_BYTES_MAX (64 << 20)
#define AHEAD_SHARE     16 /* charge ahead by at most this fraction of the remaining quota */

/* ---- rows ---- */

/** Reads a charge. A missing charge reads as all zeros. */
static int
charge_get(const struct dfs_row *row, daos_handle_t th, struct dfs_charge *ret_charge)
{
	uint64_t v[5];
	int      rc = dfs_numbers_get(row, th, v, ARRAY_NR(v));

	*ret_charge = (struct dfs_charge){v[0], v[1], v[2], v[3], v[4]};
	return rc == ENOENT ? 0 : rc;
}

static int
charge_put(const struct dfs_row *row, daos_handle_t th, const struct dfs_charge *c)
{
	const uint64_t v[] = {c->round, c->dir, c->uid, c->gid, c->bytes};

	return c->dir == 0 ? dfs_entry_remove(row->oh, th, row->key) : dfs_numbers_put(row, th, v, ARRAY_NR(v));
}

static int
charge_of(dfs_t *dfs, daos_obj_id_t oid, struct dfs_charge *ret_charge)
{
	struct dfs_row row;
	int            rc = dfs_row_open(dfs, DFS_ROW_CHARGE, dfs_oid2ino(oid), &row);

	*ret_charge = (struct dfs_charge){0};
	if (rc != 0)
		return rc;
	rc = charge_get(&row, DAOS_TX_NONE, ret_charge);
	dfs_row_close(&row);
	return rc;
}

/** Reading the directory's charge also tells the mount at once that a recount has begun. */
int
dfs_charge_dir_stored(dfs_t *dfs, daos_obj_id_t oid, uint64_t *ret_dir)
{
	struct dfs_charge charge;
	uint64_t          round;
	int               rc = charge_of(dfs, oid, &charge);

	*ret_dir = charge.dir != 0 ? charge.dir : DFS_ROOT_INO;
	return rc == 0 ? dfs_ledger_round(dfs, charge.round, &round) : rc;
}

int
dfs_charge_dir(dfs_t *dfs, daos_obj_id_t oid, uint64_t *ret_dir)
{
	int rc = wb_quota_dir(dfs, oid, ret_dir);

	return rc == WB_NOT_CACHED ? dfs_charge_dir_stored(dfs, oid, ret_dir) : rc;
}

int
dfs_charge_insert(dfs_t *dfs, daos_handle_t th, daos_obj_id_t oid, const struct dfs_charge *charge, struct dfs_delta *delta)
{
	struct dfs_row row;
	int            rc = dfs_row_open(dfs, DFS_ROW_CHARGE, dfs_oid2ino(oid), &row);

	if (rc != 0)
		return rc;
	rc = charge_put(&row, th, charge);
	dfs_row_close(&row);
	return rc != 0 ? rc : dfs_delta_add(dfs, delta, charge, 1);
}

/** True if the container has quotas. Otherwise the caller returns *ret_rc. */
static bool
has_quotas(dfs_t *dfs, int *ret_rc)
{
	uint64_t round;

	*ret_rc = dfs_ledger_round(dfs, 0, &round);
	return *ret_rc == 0 && round != 0;
}

/* ---- changing a charge ---- */

/** What an update does to the intents of its file. */
enum intent_step { INTENT_NONE, INTENT_BEGIN_SIZE, INTENT_END_SIZE, INTENT_END_DROP };

/** One update of a file's charge: the inputs first, then the state of the transaction. */
struct charge_update {
	dfs_t        *dfs;
	daos_obj_id_t oid;
	/** Turns @charge from its stored value into its new value. */
	int (*edit)(const struct charge_update *charge_update, struct dfs_charge *charge);
	struct dfs_delta *reservation; /**< released when the update commits; may be NULL */

	dfs_obj_t              *obj;          /**< set if the file's data changes; caches the new charge */
	daos_size_t             end;          /**< the size to charge for */
	bool                    charge_ahead; /**< the update may charge for more than `end' */
	daos_handle_t           oh;           /**< the object that holds the file's entry */
	const char             *key;          /**< the key of that entry; NULL: use `entry' */
	const struct dfs_entry *entry;        /**< the entry of a new file */
	daos_obj_id_t           parent;       /**< the directory whose quota the file comes under */
	bool                    keeps_dir;    /**< an existing charge keeps its directory */
	bool                    is_recount;   /**< a recount trusts nothing in the stored charge */
	daos_size_t             chunk_size;   /**< of a file whose size is repaired */
	daos_epoch_t            decided_at;   /**< of a removal, as in struct dfs_gone */
	enum intent_step        step;

	bool               is_full;     /**< the pool has no space for further rows */
	uint64_t           size_intent; /**< the ID of the intent that the transaction stores, or 0 */
	struct dfs_row     row;
	struct dfs_charge  old, now;
	struct dfs_delta   delta;
};

/** Returns ECANCELED if there is nothing to change. */
static int
intent_step_tx(struct charge_update *j, daos_handle_t th)
{
	const dfs_obj_t *obj = j->obj;

	j->size_intent = 0;
	if (j->step == INTENT_END_DROP)
		return dfs_ledger_end_doom(j->dfs, th, dfs_oid2ino(j->oid), j->decided_at);
	if (j->step == INTENT_END_SIZE && obj->size_intent != 0)
		return dfs_ledger_punch(j->dfs, th, (struct dfs_account_id){DFS_ROW_INTENT, obj->size_intent});
	if (j->step != INTENT_BEGIN_SIZE || j->is_full ||
	    (obj->size_intent != 0 && plat_now_ns() - obj->size_intent_ns < DFS_INTENT_RENEW_NS))
		return ECANCELED;
	j->size_intent = obj->size_intent != 0 ? obj->size_intent : dfs_ledger_new_id(j->dfs);
	return dfs_intent_put(j->dfs, th, j->size_intent, &(struct dfs_intent){DFS_INTENT_SIZE, obj->oid, obj->chunk_size});
}

/** The transaction of an update. Returns ECANCELED if there is nothing to change. */
static int
update_tx(daos_handle_t th, void *arg)
{
	struct charge_update *j = arg;
	uint64_t    round = 0;
	int         rc = charge_get(&j->row, th, &j->old);

	dfs_delta_cancel(j->dfs, &j->delta);
	j->now = j->old;
	if (rc == 0)
		rc = j->edit(j, &j->now);
	if (rc == 0)
		rc = dfs_ledger_round(j->dfs, j->old.round, &round);
	if (rc != 0)
		return rc;
	j->now.round = round;
	rc = round == 0 ? ECANCELED : intent_step_tx(j, th);
	if (round == 0 || (j->old.dir == 0 && j->now.dir == 0) || memcmp(&j->old, &j->now, sizeof(j->old)) == 0)
		return rc;
	if (rc == ECANCELED)
		rc = 0;
	if (rc == 0 && j->old.dir != 0 && j->old.round == round)
		rc = dfs_delta_add(j->dfs, &j->delta, &j->old, -1);
	if (rc == 0 && j->now.dir != 0)
		rc = dfs_delta_add(j->dfs, &j->delta, &j->now, 1);
	if (rc == 0 && j->end > j->old.bytes)
		rc = dfs_delta_reserve(j->dfs, &j->delta);
	if (rc == 0 && !j->is_full)
		rc = dfs_delta_store(j->dfs, th, &j->delta, round);
	return rc == 0 ? charge_put(&j->row, th, &j->now) : rc;
}

static int
update_run(struct charge_update *j)
{
	ino_t    ino = dfs_oid2ino(j->oid);
	uint64_t begin_ns;
	int      rc;

	if (!has_quotas(j->dfs, &rc) || (rc = dfs_row_open(j->dfs, DFS_ROW_CHARGE, ino, &j->row)) != 0)
		return rc;
	dfs_ledger_lock(j->dfs, ino);
	begin_ns = plat_now_ns();
	rc = dfs_ledger_tx(j->dfs, update_tx, j);
	j->is_full = rc == ENOSPC;
	if (j->is_full) /* files must be removable from a full pool */
		rc = dfs_ledger_tx(j->dfs, update_tx, j);
	if (rc == 0 && j->obj != NULL && (j->size_intent != 0 || j->step == INTENT_END_SIZE)) {
		j->obj->size_intent = j->size_intent;
		j->obj->size_intent_ns = begin_ns;
	}
	if (j->obj != NULL) {
		j->obj->charged_bytes = (rc == 0 || rc == ECANCELED) && j->now.dir != 0 ? j->now.bytes : 0;
		j->obj->charged_ns = begin_ns;
	}
	if (rc == 0)
		dfs_delta_commit(j->dfs, &j->delta, j->now.round, j->reservation);
	dfs_delta_cancel(j->dfs, &j->delta);
	dfs_ledger_unlock(j->dfs, ino);
	dfs_row_close(&j->row);
	if (rc == 0)
		dfs_ledger_report_if_due(j->dfs);
	return rc == ECANCELED ? 0 : rc;
}

/** Runs an update for a change that cannot be undone, so it only logs a failure. The intents then stay. */
static void
update_or_log(struct charge_update *j)
{
	int rc = update_run(j);

	if (rc != 0 && j->reservation != NULL)
		memset(j->reservation->intents, 0, sizeof(j->reservation->intents));
	if (rc != 0)
		D_WARN("quotas lack a change of inode %ju: %s. Another client, or `daos fs get-quota`, will add it\n",
		       (uintmax_t)dfs_oid2ino(j->oid), strerror(rc));
}

/* ---- names and owners ---- */

/** Reads the file's present entry. ECANCELED: the file was removed or moved, and the call that did so updates the charge. */
static int
entry_now(const struct charge_update *j, struct dfs_entry *ret_entry)
{
	int rc;

	if (j->key == NULL) {
		*ret_entry = *j->entry;
		return 0;
	}
	rc = dfs_entry_find(j->dfs, j->oh, j->key, false, ret_entry);
	return rc == ENOENT || (rc == 0 && !dfs_same_oid(ret_entry->oid, j->oid)) ? ECANCELED : rc;
}

static int
edit_entry(const struct charge_update *j, struct dfs_charge *c)
{
	ino_t            ino = dfs_oid2ino(j->oid);
	bool             is_sized = !j->is_recount && (c->dir != 0 || j->entry != NULL);
	struct dfs_account account = {0};
	struct dfs_entry entry;
	int              rc = entry_now(j, &entry);

	if (rc == 0 && j->is_recount && S_ISDIR(entry.mode)) /* after the charge, because another command may be changing both */
		rc = dfs_account_get(j->dfs, DAOS_TX_NONE, (struct dfs_account_id){DFS_ROW_DIR, ino}, 0, &account);
	if (rc != 0 && rc != ENOENT)
		return rc;
	rc = 0;
	c->uid = entry.uid;
	c->gid = entry.gid;
	if (ino == DFS_ROOT_INO || (j->is_recount ? dfs_account_has_limit(&account) : c->dir == ino))
		c->dir = ino;
	else if (c->dir == 0 || !j->keeps_dir)
		rc = dfs_charge_dir(j->dfs, j->parent, &c->dir);
	if (!S_ISREG(entry.mode))
		c->bytes = 0;
	else if (rc == 0 && !is_sized)
		rc = dfs_get_size_by_oid(j->dfs, j->oid, entry.chunk_size, &c->bytes);
	return rc;
}

static struct charge_update
update_for_name(dfs_obj_t *parent, const char *name, daos_obj_id_t oid, struct dfs_delta *reservation)
{
	return (struct charge_update){.dfs = parent->dfs,
				      .oid = oid,
				      .edit = edit_entry,
				      .reservation = reservation,
				      .oh = parent->oh,
				      .key = name,
				      .parent = parent->oid};
}

void
dfs_charge_new(dfs_obj_t *obj, dfs_obj_t *parent, const struct dfs_entry *entry, struct dfs_delta *reservation)
{
	struct charge_update j;

	if (!dfs_may_have_quotas(obj->dfs))
		return;
	j = update_for_name(parent, dfs_name_check(obj->name) == 0 ? obj->name : NULL, obj->oid, reservation);
	j.entry = entry;
	update_or_log(&j);
	if (S_ISREG(entry->mode)) /* others may have written the file before it had a charge */
		dfs_charge_wrote(obj);
}

void
dfs_charge_moved(dfs_obj_t *parent, const char *name, daos_obj_id_t oid, struct dfs_delta *reservation)
{
	struct charge_update j = update_for_name(parent, name, oid, reservation);

	update_or_log(&j);
}

void
dfs_charge_chown(dfs_obj_t *obj, daos_handle_t oh, const char *key, struct dfs_delta *reservation)
{
	update_or_log(&(struct charge_update){.dfs = obj->dfs,
					      .oid = obj->oid,
					      .edit = edit_entry,
					      .reservation = reservation,
					      .oh = oh,
					      .key = key,
					      .parent = obj->parent_oid,
					      .keeps_dir = true});
}

int
dfs_charge_count(dfs_obj_t *parent, const char *name, daos_obj_id_t oid)
{
	struct charge_update j = update_for_name(parent, name, oid, NULL);

	j.is_recount = true;
	return update_run(&j);
}

static int
edit_remove(const struct charge_update *j, struct dfs_charge *c)
{
	c->dir = 0;
	return 0;
}

void
dfs_charge_drop_decided(dfs_t *dfs, daos_obj_id_t oid, daos_epoch_t decided_at)
{
	struct charge_update j = {.dfs = dfs, .oid = oid, .edit = edit_remove, .decided_at = decided_at, .step = INTENT_END_DROP};
	int        rc;

	update_or_log(&j);
	if (j.old.dir != dfs_oid2ino(oid))
		return;
	rc = dfs_account_set(dfs, &(struct dfs_account_setting){.id = {DFS_ROW_DIR, j.old.dir}, .removed_at = decided_at});
	if (rc != 0)
		D_WARN("the quota of a directory that is removed stays in reports: %s\n", strerror(rc));
}

void
dfs_charge_drop(dfs_t *dfs, daos_obj_id_t oid)
{
	dfs_charge_drop_decided(dfs, oid, 0);
}

/* ---- intents ---- */

static int
intend(dfs_t *dfs, const struct dfs_intent *intent, struct dfs_delta *reservation)
{
	uint64_t *id = &reservation->intents[reservation->intents[0] != 0];

	D_ASSERT(*id == 0);
	*id = dfs_ledger_new_id(dfs);
	return dfs_intent_put(dfs, DAOS_TX_NONE, *id, intent);
}

int
dfs_intend_name(const dfs_obj_t *parent, const char *name, daos_obj_id_t oid, struct dfs_delta *reservation)
{
	if (!dfs_may_have_quotas(parent->dfs))
		return 0;
	return intend(parent->dfs, &(struct dfs_intent){DFS_INTENT_NAME, oid, .place = dfs_place_of(parent->oid, name)},
		      reservation);
}

int
dfs_intend_chown(dfs_obj_t *obj, daos_handle_t oh, const char *key, struct dfs_delta *reservation)
{
	daos_obj_id_t holder;
	int           rc;

	if (!dfs_may_have_quotas(obj->dfs))
		return 0;
	rc = daos_der2errno(dc_obj_id(client_current(), oh, &holder));
	return rc != 0 ? rc
		       : intend(obj->dfs, &(struct dfs_intent){DFS_INTENT_OWNER, obj->oid, .place = dfs_place_of(holder, key)},
				reservation);
}

int
dfs_intend_drop(dfs_t *dfs, daos_handle_t th, daos_obj_id_t oid)
{
	struct dfs_row row = dfs_ledger_row(dfs, (struct dfs_account_id){DFS_ROW_DOOMED, dfs_oid2ino(oid)});

	if (!dfs_may_have_quotas(dfs) || plat_now_ns() < dfs->full_until_ns)
		return 0;
	return dfs_numbers_put(&row, th, &(uint64_t){dfs_ledger_new_id(dfs)}, 1);
}

/** This must not wait for the write-back cache, whose batches take the locks of charges. */
static int
edit_size(const struct charge_update *j, struct dfs_charge *c)
{
	return c->dir == 0 ? 0 : dfs_get_size_by_oid(j->dfs, j->oid, j->chunk_size, &c->bytes);
}

int
dfs_charge_repair(dfs_t *dfs, const struct dfs_intent *intent)
{
	struct charge_update j = {.dfs = dfs, .oid = intent->oid, .edit = edit_size, .chunk_size = intent->chunk_size};
	int                  rc;

	if (intent->kind == DFS_INTENT_SIZE)
		return update_run(&j);
	rc = daos_der2errno(dfs_holder_open(dfs->coh, intent->place.dir, DAOS_OO_RO, &j.oh));
	if (rc != 0)
		return rc;
	j.edit = edit_entry;
	j.key = intent->place.name;
	j.parent = intent->place.dir;
	j.keeps_dir = intent->kind == DFS_INTENT_OWNER;
	rc = update_run(&j);
	(void)daos_obj_close(j.oh, NULL);
	return rc;
}

void
dfs_charge_placed(dfs_t *dfs, struct dfs_place place, daos_obj_id_t oid)
{
	int rc = dfs_charge_repair(dfs, &(struct dfs_intent){DFS_INTENT_NAME, oid, .place = place});

	if (rc != 0)
		D_ERROR("quotas may have missed \"%s\": %s. Run `daos fs recount-quota`\n", place.name, strerror(rc));
}

/* ---- reserving quota ---- */

/** A crashed client may hold quota that it does not use. */
static int
reserve(dfs_t *dfs, struct dfs_delta *reservation)
{
	int rc;

	(void)dfs_quota_recover_if_due(dfs, RECOVER_NS);
	rc = dfs_delta_reserve(dfs, reservation);
	return rc == EDQUOT && dfs_quota_recover_if_due(dfs, DFS_QUOTA_FRESH_NS) ? dfs_delta_reserve(dfs, reservation) : rc;
}

int
dfs_reserve_new(dfs_obj_t *parent, const struct dfs_entry *entry, struct dfs_delta *reservation)
{
	struct dfs_charge charge = {.uid = entry->uid, .gid = entry->gid};
	int               rc;

	if (!has_quotas(parent->dfs, &rc))
		return rc;
	rc = dfs_charge_dir(parent->dfs, parent->oid, &charge.dir);
	if (rc == 0)
		rc = dfs_delta_add(parent->dfs, reservation, &charge, 1);
	return rc == 0 ? reserve(parent->dfs, reservation) : rc;
}

/** Adds the difference between a file's stored charge and its new one. @param dir  the new directory; 0: unchanged */
static int
change_add(dfs_t *dfs, const struct dfs_entry *entry, uint64_t dir, struct dfs_delta *reservation)
{
	struct dfs_charge c;
	int               rc = charge_of(dfs, entry->oid, &c);

	if (rc != 0 || c.dir == 0)
		return rc;
	rc = dfs_delta_add(dfs, reservation, &c, -1);
	c = (struct dfs_charge){.dir = dir != 0 ? dir : c.dir, .uid = entry->uid, .gid = entry->gid, .bytes = c.bytes};
	return rc == 0 ? dfs_delta_add(dfs, reservation, &c, 1) : rc;
}

int
dfs_reserve_change(dfs_t *dfs, const struct dfs_entry *entry, const dfs_obj_t *parent, struct dfs_delta *reservation)
{
	uint64_t dir = 0;
	int      rc;

	if (!has_quotas(dfs, &rc))
		return rc;
	if (parent != NULL)
		rc = dfs_charge_dir(dfs, parent->oid, &dir);
	if (rc == 0)
		rc = change_add(dfs, entry, dir, reservation);
	return rc == 0 ? reserve(dfs, reservation) : rc;
}

static int
move_add(dfs_obj_t *from, const char *name, dfs_obj_t *to, const char *to_name, uint64_t to_dir, struct dfs_delta *reservation)
{
	struct dfs_entry entry;
	int              rc = wb_flush_dir(from->dfs, from->oid);

	if (rc == 0)
		rc = dfs_entry_find(from->dfs, from->oh, name, false, &entry);
	if (rc == 0)
		rc = S_ISDIR(entry.mode) || entry.link_nr > 1 ? EXDEV : change_add(from->dfs, &entry, to_dir, reservation);
	return rc != 0 ? rc : dfs_intend_name(to, to_name, entry.oid, reservation);
}

int
dfs_reserve_move(dfs_obj_t *from, const char *name, dfs_obj_t *to, const char *to_name, bool exchanges,
		 struct dfs_delta *reservation)
{
	uint64_t from_dir, to_dir;
	int      rc = 0;

	if (dfs_same_oid(from->oid, to->oid) || !has_quotas(from->dfs, &rc))
		return rc;
	rc = dfs_charge_dir(from->dfs, from->oid, &from_dir);
	if (rc == 0)
		rc = dfs_charge_dir(from->dfs, to->oid, &to_dir);
	if (rc != 0 || from_dir == to_dir)
		return rc;
	rc = move_add(from, name, to, to_name, to_dir, reservation);
	if (rc == 0 && exchanges)
		rc = move_add(to, to_name, from, name, from_dir, reservation);
	return rc == 0 ? reserve(from->dfs, reservation) : rc;
}

int
dfs_charge_link_check(dfs_obj_t *obj, const dfs_obj_t *parent)
{
	struct dfs_charge charge;
	uint64_t          dir = 0;
	int               rc;

	if (!has_quotas(obj->dfs, &rc))
		return rc;
	rc = wb_flush_dir(obj->dfs, dfs_obj_place(obj).dir);
	if (rc == 0)
		rc = charge_of(obj->dfs, obj->oid, &charge);
	if (rc == 0)
		rc = dfs_charge_dir(obj->dfs, parent->oid, &dir);
	return rc == 0 && charge.dir != 0 && charge.dir != dir ? EXDEV : rc;
}

/* ---- sizes ---- */

/** Charges ahead by up to the file's size so far. A file that is written in one call is therefore charged only once. */
static int
edit_longer(const struct charge_update *j, struct dfs_charge *c)
{
	struct dfs_headroom headroom[DFS_RESOURCE_NR];
	uint64_t        had = c->bytes, left;
	int             rc;

	if (c->dir == 0 || had >= j->end)
		return 0;
	c->bytes = j->end;
	if (!j->charge_ahead)
		return 0;
	rc = dfs_ledger_headroom(j->dfs, c, true, headroom);
	left = (uint64_t)headroom[DFS_BYTES].left;
	if (left > j->end - had)
		c->bytes += MIN_OF(MIN_OF(had, (uint64_t)AHEAD_BYTES_MAX), (left - (j->end - had)) / AHEAD_SHARE);
	return rc;
}

static int
charge_extend(dfs_obj_t *obj, daos_size_t end, bool charge_ahead)
{
	struct charge_update j = {.dfs = obj->dfs,
				  .oid = obj->oid,
				  .edit = edit_longer,
				  .obj = obj,
				  .end = end,
				  .charge_ahead = charge_ahead,
				  .step = INTENT_BEGIN_SIZE};
	int                  rc;

	(void)dfs_quota_recover_if_due(obj->dfs, RECOVER_NS);
	rc = update_run(&j);
	return rc == EDQUOT && dfs_quota_recover_if_due(obj->dfs, DFS_QUOTA_FRESH_NS) ? update_run(&j) : rc;
}

static void
charge_set_true_size(dfs_obj_t *obj)
{
	update_or_log(&(struct charge_update){.dfs = obj->dfs,
					      .oid = obj->oid,
					      .edit = edit_size,
					      .obj = obj,
					      .chunk_size = obj->chunk_size,
					      .step = INTENT_END_SIZE});
}

void
dfs_charge_wrote(dfs_obj_t *obj)
{
	enum dfs_unsettled state = dfs_may_have_quotas(obj->dfs) ? DFS_UNSETTLED : DFS_WRITTEN;

	if (obj->unsettled != state)
		obj->unsettled = state;
}

int
dfs_charge_write(dfs_obj_t *obj, daos_size_t end)
{
	dfs_charge_wrote(obj);
	if (!dfs_may_have_quotas(obj->dfs) || (end <= obj->charged_bytes && plat_now_ns() - obj->charged_ns <= DFS_QUOTA_FRESH_NS))
		return 0;
	return charge_extend(obj, end, true);
}

int
dfs_charge_resize(dfs_obj_t *obj, daos_size_t size, int (*fn)(daos_handle_t oh, uint64_t size))
{
	int rc = charge_extend(obj, size, false);

	if (rc != 0)
		return rc;
	rc = daos_der2errno(fn(obj->oh, size));
	charge_set_true_size(obj);
	return rc;
}

void
dfs_quota_settle(dfs_obj_t *obj)
{
	if (obj->unsettled != DFS_SETTLED && atomic_exchange(&obj->unsettled, DFS_SETTLED) != DFS_SETTLED)
		charge_set_true_size(obj);
}

/* ---- remaining quota ---- */

int
dfs_quota_left(dfs_obj_t *obj, uint64_t *ret_bytes)
{
	struct dfs_headroom headroom[DFS_RESOURCE_NR];
	struct dfs_charge charge;
	int               rc;

	*ret_bytes = INT64_MAX;
	if (!has_quotas(obj->dfs, &rc))
		return rc;
	if ((wb_charge_get(obj, &charge) != 0 && (rc = charge_of(obj->dfs, obj->oid, &charge)) != 0) || charge.dir == 0)
		return rc;
	rc = dfs_ledger_headroom(obj->dfs, &charge, true, headroom);
	*ret_bytes = (uint64_t)headroom[DFS_BYTES].left;
	return rc;
}

int
dfs_quota_statvfs(dfs_obj_t *obj, struct statvfs *st)
{
	struct dfs_headroom headroom[DFS_RESOURCE_NR] = {0};
	struct dfs_charge charge = {0};
	int               rc = dfs_quota_sync(obj->dfs);

	if ((rc != 0 && rc != ENOSPC) || !has_quotas(obj->dfs, &rc))
		return rc;
	(void)dfs_quota_recover_if_due(obj->dfs, RECOVER_NS);
	rc = dfs_charge_dir(obj->dfs, obj->oid, &charge.dir);
	if (rc == 0)
		rc = dfs_ledger_headroom(obj->dfs, &charge, false, headroom);
	if (rc == 0 && headroom[DFS_BYTES].limit != 0) {
		st->f_blocks = headroom[DFS_BYTES].limit / st->f_frsize;
		st->f_bfree = (uint64_t)headroom[DFS_BYTES].left / st->f_frsize;
		st->f_bavail = MIN_OF(st->f_bavail, st->f_bfree);
	}
	if (rc == 0 && headroom[DFS_FILES].limit != 0) {
		st->f_files = headroom[DFS_FILES].limit;
		st->f_ffree = st->f_favail = (uint64_t)headroom[DFS_FILES].left;
	}
	return rc;
}
