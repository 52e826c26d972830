/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "dfs/orphans/orphan_list.h"

#include <inttypes.h>
#include "client/client_layout.h"
#include "dfs/quota/quota_charge.h"
#include "dfs/session/dfs_session.h"
#include "object/client/obj_client.h"
#include "object/session/obj_client_read_lease.h"
#include "platform/platform.h"

#define FULL_NS (5 * NSEC_PER_SEC)
#define LIST_NR 256u

daos_obj_id_t
dfs_orphan_part_oid(const dfs_t *dfs, uint32_t part)
{
	return (daos_obj_id_t){.hi = (dfs->super_oid.hi & ~(uint64_t)UINT32_MAX) | (DFS_OID_HI_ORPHANS + part)};
}

static int
part_open(dfs_t *dfs, uint32_t part, daos_handle_t *ret_oh)
{
	unsigned int mode = dfs->writable ? DAOS_OO_RW : DAOS_OO_RO;

	return daos_der2errno(daos_obj_open(dfs->coh, dfs_orphan_part_oid(dfs, part), mode, ret_oh, NULL));
}

static void
row_set_key(struct dfs_row *row, enum dfs_orphan_kind kind, uint64_t ino)
{
	snprintf(row->key, sizeof(row->key), "%c%" PRIx64, (char)kind, ino);
}

int
dfs_orphan_row_open(dfs_t *dfs, enum dfs_orphan_kind kind, uint64_t ino, struct dfs_row *ret_row)
{
	row_set_key(ret_row, kind, ino);
	return part_open(dfs, dfs_orphan_part(ino), &ret_row->oh);
}

/* ---- adding ---- */

struct adding {
	dfs_t               *dfs;
	enum dfs_orphan_kind kind;
	struct dfs_entry     entry;
	daos_handle_t        oh; /* where the extended attributes are */
	const char          *key;
	daos_epoch_t         decided_at; /* if an earlier transaction has removed the name */
};

daos_epoch_t
dfs_decided_at(daos_handle_t th)
{
	daos_epoch_t epoch;

	return daos_tx_hdl2epoch(th, &epoch) == 0 ? epoch : 0;
}

static int
add_tx(daos_handle_t th, void *arg)
{
	struct adding *a = arg;
	uint8_t        oid[DFS_OID_BYTES];
	struct dfs_row row;
	int            rc = dfs_orphan_row_open(a->dfs, a->kind, dfs_oid2ino(a->entry.oid), &row);

	if (rc != 0)
		return rc;
	dc_obj_set_decided_at(client_current(), row.oh, a->decided_at);
	a->entry.link_nr = 0;
	a->entry.size |= DFS_SIZE_UNLINKED;
	dfs_oid_encode(a->entry.oid, oid);
	rc = dfs_entry_copy(a->oh, a->key, &a->entry, th, &row);
	if (rc == 0)
		rc = dfs_row_put(&row, th, 0, oid, sizeof(oid));
	dfs_row_close(&row);
	return rc;
}

/** Setting an extended attribute changes the ctime. So such an entry has none but those of the S3 gateway, which describe a key. */
static bool
is_as_created(const struct dfs_entry *entry)
{
	return !dfs_entry_has_acl(entry) && dfs_is_same_time(&entry->ctime, &entry->mtime) &&
	       dfs_is_same_time(&entry->ctime, &entry->atime);
}

/** Intact files must stay removable while a part is lost. Sends no request. */
static bool
part_is_damaged(dfs_t *dfs, uint32_t part)
{
	struct pl_layout *layout;
	bool              is_damaged;

	if (client_obj_layout(dfs->coh, dfs_orphan_part_oid(dfs, part), &layout) != 0)
		return false;
	is_damaged = client_layout_damage(layout) >= DAOS_DAMAGE_WAITING;
	free(layout);
	return is_damaged;
}

int
dfs_orphan_add(dfs_t *dfs, daos_handle_t th, daos_handle_t oh, const char *key, const struct dfs_entry *entry,
	       struct dfs_gone *ret_gone)
{
	struct adding adding = {dfs, DFS_ORPHAN_REMOVED, *entry, oh, is_as_created(entry) ? NULL : key};

	*ret_gone = dfs_gone_of(entry);
	ret_gone->decided_at = dfs_decided_at(th);
	if (plat_now_ns() < dfs->full_until_ns || part_is_damaged(dfs, dfs_orphan_part(dfs_oid2ino(entry->oid))))
		ret_gone->kind = DFS_ORPHAN_NONE;
	adding.entry.ctime = dfs_now();
	return dfs_intend_drop(dfs, th, entry->oid) ?: (ret_gone->kind == DFS_ORPHAN_NONE ? 0 : add_tx(th, &adding));
}

bool
dfs_orphan_is_plain(const dfs_t *dfs, const struct dfs_entry *entry)
{
	return S_ISREG(entry->mode) && !entry->is_pointer && entry->size == 0 && is_as_created(entry) && !dfs_may_have_quotas(dfs);
}

int
dfs_orphan_add_late(dfs_t *dfs, const struct dfs_entry *entry, daos_epoch_t decided_at)
{
	return dfs_tx_run(dfs, add_tx, &(struct adding){dfs, DFS_ORPHAN_REMOVED, *entry, .decided_at = decided_at});
}

void
dfs_orphans_note_full(dfs_t *dfs)
{
	dfs->full_until_ns = plat_now_ns() + FULL_NS;
}

/* ---- files that get their name later ---- */

int
dfs_creator_pin(dfs_t *dfs, daos_obj_id_t oid)
{
	return dfs_session_pin_number(dfs, dfs_creator_of(dfs_oid2ino(oid)));
}

int
dfs_unnamed_resume(dfs_obj_t *file)
{
	file->orphan = DFS_ORPHAN_UNNAMED;
	return dfs_creator_pin(file->dfs, file->oid);
}

int
dfs_unnamed_add(dfs_obj_t *file, const struct dfs_entry *entry)
{
	int rc;

	/* Without a session, a reaper can take the file. The call that names it then fails, so nothing is lost unnoticed. */
	(void)!dfs_session_try_start(file->dfs);
	rc = dfs_unnamed_resume(file);
	return rc != 0 ? rc : dfs_tx_run(file->dfs, add_tx, &(struct adding){file->dfs, DFS_ORPHAN_UNNAMED, *entry});
}

int
dfs_orphan_adopt(dfs_obj_t *file, const struct stat *st, enum dfs_orphan_kind kind)
{
	struct adding adding = {file->dfs, kind, dfs_obj_as_entry(file)};

	adding.entry.mode = st->st_mode;
	adding.entry.uid = st->st_uid;
	adding.entry.gid = st->st_gid;
	adding.entry.mtime = st->st_mtim;
	adding.entry.ctime = st->st_ctim;
	file->orphan = kind;
	return dfs_creator_pin(file->dfs, file->oid) ?: dfs_tx_run(file->dfs, add_tx, &adding);
}

/** Returns a DER. */
static int
inode_punch(const struct dfs_row *row, daos_handle_t th, uint64_t cond)
{
	d_iov_t dkey, akey;

	d_iov_set(&dkey, (char *)row->key, strlen(row->key));
	d_iov_set(&akey, DFS_INODE_AKEY, strlen(DFS_INODE_AKEY));
	return daos_obj_punch_akeys(row->oh, th, cond, &dkey, 1, &akey, NULL);
}

int
dfs_unnamed_take(dfs_t *dfs, daos_handle_t th, daos_obj_id_t oid, bool is_retry)
{
	struct dfs_entry entry;
	struct dfs_row   row;
	int              rc = dfs_orphan_row_open(dfs, DFS_ORPHAN_UNNAMED, dfs_oid2ino(oid), &row);

	if (rc != 0)
		return rc;
	if (is_retry) /* the condition below may be why the last commit failed */
		rc = dfs_entry_fetch(row.oh, row.key, false, &entry);
	if (rc == 0)
		rc = daos_der2errno(inode_punch(&row, th, DAOS_COND_PUNCH));
	if (rc == 0)
		rc = dfs_entry_remove(row.oh, th, row.key);
	dfs_row_close(&row);
	return rc;
}

/* ---- finding and removing ---- */

/** ENOENT: the row is gone, or does not describe the file that its key names */
static int
row_read(const struct dfs_row *row, struct dfs_gone *ret_orphan)
{
	enum dfs_orphan_kind kind = row->key[0] == DFS_ORPHAN_UNNAMED ? DFS_ORPHAN_UNNAMED : DFS_ORPHAN_REMOVED;
	uint8_t              oid[DFS_OID_BYTES] = {0};
	size_t               bytes = sizeof(oid);
	struct dfs_row       expected;
	int                  rc = dfs_row_get(row, DAOS_TX_NONE, oid, &bytes);

	if (rc != 0)
		return rc == ERANGE ? ENOENT : rc;
	*ret_orphan = (struct dfs_gone){.oid = dfs_oid_decode(oid), .mode = S_IFREG, .found = true, .kind = kind};
	ret_orphan->is_placed = true; /* perhaps */
	row_set_key(&expected, kind, dfs_oid2ino(ret_orphan->oid));
	return daos_is_array(ret_orphan->oid) && strcmp(expected.key, row->key) == 0 ? 0 : ENOENT;
}

/** Returns a DER. */
static int
keys_list(daos_handle_t oh, int64_t timeout_us, uint32_t *nr, daos_key_desc_t *kds, d_sg_list_t *sgl, daos_anchor_t *anchor)
{
	daos_event_t ev;
	bool         has_ended = false;
	int          rc = daos_event_init(&ev, DAOS_HDL_INVAL, NULL);

	if (rc != 0)
		return rc;
	rc = daos_obj_list_dkey(oh, DAOS_TX_NONE, nr, kds, sgl, anchor, &ev);
	if (rc == 0 && (daos_event_test(&ev, timeout_us, &has_ended) != 0 || !has_ended)) {
		(void)daos_event_abort(&ev);
		(void)daos_event_test(&ev, DAOS_EQ_WAIT, &has_ended);
		rc = -DER_TIMEDOUT;
	}
	rc = rc ?: ev.ev_error;
	(void)daos_event_fini(&ev);
	return rc;
}

int
dfs_orphans_each(dfs_t *dfs, uint32_t part, int64_t timeout_us, dfs_orphan_cb_t cb, void *arg)
{
	daos_anchor_t   anchor = DAOS_ANCHOR_INIT;
	daos_key_desc_t kds[LIST_NR];
	struct dfs_gone orphan;
	struct dfs_row  row;
	char            buf[LIST_NR * sizeof(row.key)];
	int             rc = part_open(dfs, part, &row.oh);

	if (rc != 0)
		return rc;
	dc_obj_read_unleased(client_current(), row.oh); /* otherwise removals on all mounts would wait for this one */
	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		uint32_t    nr = LIST_NR;
		const char *at = buf;
		d_iov_t     iov;
		d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

		d_iov_set(&iov, buf, sizeof(buf));
		rc = daos_der2errno(keys_list(row.oh, timeout_us, &nr, kds, &sgl, &anchor));
		for (uint32_t i = 0; rc == 0 && i < nr; at += kds[i].kd_key_len, i++) {
			snprintf(row.key, sizeof(row.key), "%.*s", (int)kds[i].kd_key_len, at);
			rc = row_read(&row, &orphan);
			if (rc == 0)
				rc = cb(arg, &orphan);
			else if (rc == ENOENT)
				rc = 0;
		}
	}
	dfs_row_close(&row);
	return rc;
}

/**
 * Applies @change, which returns a DER, to the rows of @orphans in one request. The transaction reads nothing.
 * @param epoch  [in] for dc_obj_set_decided_at() [out] that of the commit
 */
static int
rows_change(dfs_t *dfs, const struct dfs_gone *orphans, uint32_t nr, int (*change)(const struct dfs_row *row, daos_handle_t th),
	    daos_epoch_t *epoch)
{
	struct dfs_row row;
	daos_handle_t  th;
	int            rc = part_open(dfs, dfs_orphan_part(dfs_oid2ino(orphans->oid)), &row.oh);

	if (rc != 0)
		return rc;
	dc_obj_set_decided_at(client_current(), row.oh, *epoch);
	rc = daos_tx_open(dfs->coh, &th, DAOS_TF_COND_AT_COMMIT, NULL);
	if (rc == 0) {
		for (uint32_t i = 0; rc == 0 && i < nr; i++) {
			row_set_key(&row, orphans[i].kind, dfs_oid2ino(orphans[i].oid));
			rc = change(&row, th);
		}
		if (rc == 0)
			rc = daos_tx_commit(th, NULL) ?: daos_tx_hdl2epoch(th, epoch);
		(void)daos_tx_close(th, NULL);
	}
	dfs_row_close(&row);
	return daos_der2errno(rc);
}

static int
row_claim(const struct dfs_row *row, daos_handle_t th)
{
	d_iov_t dkey;

	d_iov_set(&dkey, (char *)row->key, strlen(row->key));
	return dc_tx_guard(client_current(), th, row->oh, &dkey) ?: inode_punch(row, th, 0);
}

int
dfs_orphans_claim(dfs_t *dfs, struct dfs_gone *orphans, uint32_t nr)
{
	daos_epoch_t epoch = 0;
	int          rc = rows_change(dfs, orphans, nr, row_claim, &epoch);

	for (uint32_t i = 0; rc == 0 && i < nr; i++)
		orphans[i].decided_at = epoch;
	return rc;
}

static int
row_punch(const struct dfs_row *row, daos_handle_t th)
{
	d_iov_t dkey;

	d_iov_set(&dkey, (char *)row->key, strlen(row->key));
	return daos_obj_punch_dkeys(row->oh, th, 0, 1, &dkey, NULL);
}

int
dfs_orphans_remove(dfs_t *dfs, const struct dfs_gone *orphans, uint32_t nr)
{
	return rows_change(dfs, orphans, nr, row_punch, &(daos_epoch_t){orphans->decided_at});
}
