/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Giving a name to a restored file. The copy has no name while it is written. One transaction then stores its entry with all
 * attributes, in place of whichever file has the name by then. Quotas count the copy from then on, so a file that fills its quota
 * can be restored.
 */
#include "dfs/undo/undo.h"

#include "client/client_array.h"
#include "dfs/dfs_ctime.h"
#include "dfs/names/dfs_record.h"
#include "dfs/orphans/orphan_list.h"
#include "dfs/quota/quota_charge.h"

struct install {
	const struct undo_name *at;
	daos_obj_id_t           oid;
	struct dfs_entry_image *image; /* the entry of a copy; NULL: the name becomes a further link to @oid */
	struct dfs_gone         replaced;
	struct dfs_gone         copy; /* found: it has data, and is on the list of orphans */
};

/* ---- the transaction ---- */

/** Counts the new name of a file with hard links. */
static int
row_add_name(const struct install *in, daos_handle_t th)
{
	struct dfs_entry entry;
	struct dfs_row   row;
	int              rc = dfs_row_open(in->at->dir->dfs, DFS_ROW_ENTRY, dfs_oid2ino(in->oid), &row);

	if (rc != 0)
		return rc;
	if (in->image != NULL) {
		rc = dfs_image_insert(row.oh, th, row.key, in->image);
	} else if ((rc = dfs_entry_fetch_tx(row.oh, th, row.key, false, &entry)) == 0) {
		entry.ctime = dfs_ctime_now(in->at->dir->dfs);
		if (entry.link_nr == 0)
			rc = ENOENT;
		else if (++entry.link_nr > DFS_LINK_NR_MAX)
			rc = EMLINK;
		else
			rc = dfs_row_change(&row, th, DFS_FIELD(LINK_NR) | DFS_FIELDS_CTIME, &entry);
	}
	dfs_row_close(&row);
	return rc;
}

/** @param old  the entry that has the name, or NULL */
static int
name_write(struct install *in, daos_handle_t th, struct dfs_entry_image *old)
{
	dfs_obj_t  *dir = in->at->dir;
	const char *name = in->at->name;
	int         rc;

	if (old == NULL)
		rc = dfs_dir_require(dir, th, name);
	else if (S_ISDIR(dfs_image_entry(old)->mode))
		rc = EISDIR;
	else
		rc = dfs_name_dropped_at(dir->dfs, th, dir->oh, name, dfs_image_entry(old), &in->replaced);
	if (rc != 0)
		return rc;
	if (in->image == NULL || dfs_image_entry(in->image)->link_nr > 0) {
		rc = row_add_name(in, th);
		return rc != 0 ? rc : dfs_pointer_write(dir->oh, th, name, in->oid, old);
	}
	return old == NULL ? dfs_image_insert(dir->oh, th, name, in->image) : dfs_image_replace(dir->oh, th, name, in->image, old);
}

static int
install_tx(daos_handle_t th, void *arg)
{
	struct install         *in = arg;
	struct dfs_entry_image *old = NULL;
	int                     rc = dfs_image_load(in->at->dir->oh, th, in->at->name, &old);

	in->replaced = (struct dfs_gone){0};
	if (rc == ENOENT || (rc == 0 && !dfs_same_oid(dfs_image_entry(old)->oid, in->oid)))
		rc = name_write(in, th, old);
	dfs_image_free(old);
	return rc == 0 && in->copy.found ? dfs_unnamed_take(in->at->dir->dfs, th, in->oid, true) : rc;
}

int
undo_install_link(const struct undo_name *at, daos_obj_id_t oid)
{
	struct install in = {.at = at, .oid = oid};
	int            rc = dfs_tx_run_in(at->dir, at->dir, install_tx, &in);

	return rc != 0 ? rc : dfs_gone_destroy(at->dir->dfs, &in.replaced);
}

/* ---- the copy ---- */

static struct dfs_charge
charge_for(const struct undo_node *node, uint64_t dir)
{
	uint64_t bytes = S_ISREG(node->st.st_mode) ? (uint64_t)node->st.st_size : 0;

	return (struct dfs_charge){.dir = dir, .uid = node->st.st_uid, .gid = node->st.st_gid, .bytes = bytes};
}

/** Reserves the quota that the past file needs beyond that of the present one. */
static int
reserve_difference(const struct undo_name *at, struct dfs_delta *reservation)
{
	dfs_t            *dfs = at->dir->dfs;
	struct dfs_charge added, freed;
	uint64_t          round, dir;
	int               rc = dfs_ledger_round(dfs, 0, &round);

	if (rc != 0 || round == 0)
		return rc;
	rc = dfs_charge_dir(dfs, at->dir->oid, &dir);
	added = charge_for(&at->past, dir);
	freed = charge_for(&at->now, dir);
	if (rc == 0)
		rc = dfs_delta_add(dfs, reservation, &added, 1);
	if (rc == 0 && at->now.st.st_nlink == 1)
		rc = dfs_delta_add(dfs, reservation, &freed, -1);
	return rc != 0 ? rc : dfs_delta_reserve(dfs, reservation);
}

/** The copy gets the type and class of the past object, which are the upper half of `hi'. */
static int
choose_oid(const struct undo_name *at, daos_obj_id_t *ret_oid)
{
	const struct dfs_entry *past = &at->past.entry;
	int                     rc;

	if (client_array_is_head(past->oid))
		return dfs_file_oid_new(at->dir->dfs, at->dir, at->name, OC_UNKNOWN, ret_oid);
	rc = dfs_oid_new(at->dir->dfs, at->dir, past->mode, OC_UNKNOWN, ret_oid);
	if (rc == 0 && obj_split_is_head(*ret_oid) && ret_oid->hi >> 32 != past->oid.hi >> 32)
		ret_oid->lo = (uint32_t)ret_oid->lo; /* A directory of another class cannot split. */
	ret_oid->hi = (past->oid.hi & ~(uint64_t)UINT32_MAX) | (uint32_t)ret_oid->hi;
	return rc;
}

static int
load_image(dfs_obj_t *obj, daos_handle_t oh, const char *key, void *ret_image)
{
	return dfs_image_load(oh, DAOS_TX_NONE, key, ret_image);
}

/** Makes the entry of the copy from that of the past file. */
static int
make_entry(struct install *in)
{
	const struct undo_node *past = &in->at->past;
	struct dfs_entry       *entry;
	int                     rc = choose_oid(in->at, &in->oid);

	if (rc == 0)
		rc = dfs_with_entry(past->obj->dfs, past->obj, DFS_USE_READ, load_image, &in->image);
	if (rc != 0)
		return rc;
	entry = dfs_image_entry(in->image);
	entry->oid = in->oid;
	entry->mtime = past->st.st_mtim;
	entry->ctime = dfs_ctime_now(in->at->dir->dfs);
	entry->epoch = 0;
	entry->link_nr = entry->link_nr > 1; /* further names will follow, so the entry goes to a table */
	if (!S_ISLNK(entry->mode))
		entry->size &= DFS_SIZE_ACL;
	if (entry->link_nr > 0 || dfs_entry_has_acl(entry) || dfs_is_device(entry->mode))
		return dfs_super_raise(in->at->dir->dfs);
	return 0;
}

static int
copy_pieces(const struct daos_undo *undo, const struct undo_node *past, dfs_obj_t *copy)
{
	char        *buf = malloc(MIN_OF((size_t)past->st.st_size, UNDO_PIECE_BYTES));
	daos_range_t piece = {0};
	uint64_t     end = 0;
	d_iov_t      iov;
	int          rc = buf == NULL ? ENOMEM : 0;

	while (rc == 0 && (rc = undo_next_piece(past, &piece)) == 0 && piece.rg_len > 0) {
		d_iov_set(&iov, buf, piece.rg_len);
		rc = undo_is_stopped(undo) ? ECANCELED : undo_read_piece(past, piece, buf);
		if (rc == 0)
			rc = dfs_write(copy->dfs, copy, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, piece.rg_idx, NULL);
		end = piece.rg_idx + piece.rg_len;
	}
	free(buf);
	return rc == 0 && end < (uint64_t)past->st.st_size ? dfs_extend(copy->dfs, copy, (daos_size_t)past->st.st_size) : rc;
}

/** Writes the data of the copy, and declares the past modification time valid for that data. */
static int
copy_data(const struct daos_undo *undo, const struct undo_name *at, struct dfs_entry *entry)
{
	struct client_array_usage usage = {0};
	dfs_obj_t                *copy;
	int                       rc = dfs_obj_from_entry(at->dir->dfs, at->dir->oid, "/", O_RDWR, entry, &copy);

	if (rc != 0)
		return rc;
	rc = dfs_unnamed_add(copy, entry);
	if (rc == 0)
		rc = copy_pieces(undo, &at->past, copy);
	if (rc == 0)
		rc = daos_der2errno(client_array_get_usage(copy->oh, &usage, NULL));
	entry->epoch = usage.newest;
	(void)dfs_release(copy);
	return rc;
}

/** If the transaction fails, it may have committed all the same. The copy is freed only if it is still an orphan. */
int
undo_install_copy(struct daos_undo *undo, const struct undo_name *at, daos_obj_id_t *ret_oid)
{
	struct install   in = {.at = at};
	struct dfs_delta reservation = {0};
	int              rc = reserve_difference(at, &reservation);

	if (rc == 0)
		rc = make_entry(&in);
	if (rc == 0 && S_ISREG(at->past.st.st_mode) && at->past.st.st_size > 0) {
		in.copy = (struct dfs_gone){.oid = in.oid, .mode = S_IFREG, .found = true, .kind = DFS_ORPHAN_UNNAMED};
		rc = copy_data(undo, at, dfs_image_entry(in.image));
	}
	if (rc == 0)
		rc = dfs_intend_name(at->dir, at->name, in.oid, &reservation);
	if (rc == 0)
		rc = dfs_tx_run_in(at->dir, at->dir, install_tx, &in);
	if (rc == 0) {
		rc = dfs_gone_destroy(at->dir->dfs, &in.replaced);
		dfs_charge_moved(at->dir, at->name, in.oid, &reservation);
	} else {
		(void)!dfs_gone_destroy(at->dir->dfs, &in.copy);
	}
	dfs_delta_cancel(at->dir->dfs, &reservation);
	dfs_image_free(in.image);
	*ret_oid = in.oid;
	return rc;
}
