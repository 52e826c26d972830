/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "dfs/dfs_internal.h"

#include "base/hlc.h"
#include "base/invariants.h"
#include "dfs/dfs_lock.h"
#include "dfs/writeback/wb_ops.h"
#include "object/obj_client.h"
#include "platform/platform.h"

#define FEW_BYTES (128 * DFS_LOCK_BYTES) /* so many come in the answer itself */
#define ALL_BYTES (DFS_LOCK_NR_MAX * DFS_LOCK_BYTES)

/* ---- holders ---- */

static int
holder_write(dfs_t *dfs, struct dfs_holder *h, uint64_t cond)
{
	uint64_t       sent_ns = plat_boot_ns();
	uint8_t        until[8];
	daos_epoch_t   epoch = 0;
	struct dfs_row row;
	int            rc = dfs_row_open(dfs, DFS_ROW_HOLDER, h->id, &row);

	if (rc != 0)
		return rc;
	(void)dfs_put_le(until, h->engine_ns + (sent_ns - h->sent_ns) + h->life_ns, sizeof(until));
	rc = dfs_row_put(&row, DAOS_TX_NONE, cond, until, sizeof(until));
	if (rc == 0)
		rc = daos_der2errno(dc_obj_changed_at(client_current(), row.oh, &epoch));
	dfs_row_close(&row);
	if (rc == 0) {
		h->engine_ns = hlc_to_unix_ns(epoch);
		h->sent_ns = sent_ns;
		h->got_ns = plat_boot_ns();
	}
	return rc;
}

int
dfs_holder_renew(dfs_t *dfs, struct dfs_holder *holder)
{
	return holder_write(dfs, holder, DAOS_COND_DKEY_UPDATE);
}

int
dfs_holder_begin(dfs_t *dfs, uint64_t life_ns, struct dfs_holder *ret_holder)
{
	struct dfs_holder h = {.id = plat_random() | 1, .life_ns = life_ns};
	int               rc = holder_write(dfs, &h, 0); /* tells the time; nobody looks at the row yet */

	if (rc == 0)
		rc = dfs_holder_renew(dfs, &h);
	if (rc == 0)
		*ret_holder = h;
	return rc;
}

int
dfs_holder_end(dfs_t *dfs, const struct dfs_holder *holder)
{
	int rc = dfs_row_remove(dfs, DFS_ROW_HOLDER, holder->id);

	return rc == ENOENT ? 0 : rc;
}

int
dfs_holder_confirm(dfs_t *dfs, uint64_t id, uint64_t now_ns)
{
	uint64_t       until_ns;
	uint8_t        until[8] = {0};
	size_t         bytes = sizeof(until);
	struct dfs_row row;
	int            rc = dfs_row_open(dfs, DFS_ROW_HOLDER, id, &row);

	if (rc != 0)
		return rc;
	rc = dfs_row_get(&row, DAOS_TX_NONE, until, &bytes);
	dfs_row_close(&row);
	(void)dfs_get_le(until, &until_ns, sizeof(until));
	return rc == 0 && until_ns < now_ns - HLC_EPSILON_NS ? ENOENT : rc;
}

/** 0: holder @id lives. ENOENT: it has ended, or @th ends it, unless it renews before the commit. */
static int
holder_judge(dfs_t *dfs, daos_handle_t th, const struct dfs_holder *self, uint64_t id)
{
	uint64_t       until_ns, now_ns = self->engine_ns + (plat_boot_ns() - self->got_ns);
	uint8_t        until[8] = {0};
	size_t         bytes = sizeof(until);
	struct dfs_row row;
	int            rc = dfs_row_open(dfs, DFS_ROW_HOLDER, id, &row);

	if (rc != 0)
		return rc;
	rc = dfs_row_get(&row, th, until, &bytes);
	(void)dfs_get_le(until, &until_ns, sizeof(until));
	if (rc == 0 && until_ns < now_ns - HLC_EPSILON_NS) {
		rc = dfs_entry_remove(row.oh, th, row.key);
		rc = rc == 0 ? ENOENT : rc;
	}
	dfs_row_close(&row);
	return rc;
}

/* ---- the locks of a file ---- */

struct storing {
	dfs_t                    *dfs;
	const struct dfs_holder  *holder;
	const struct dfs_lockset *own;
	struct dfs_row            row;
	struct dfs_lock           want;
	struct dfs_lock           other; /**< DFS_LOCK_NONE: nothing is in the way */
};

static int
locks_load(const struct dfs_row *row, daos_handle_t th, size_t bytes, struct dfs_lockset *ret_set)
{
	uint8_t *buf = malloc(bytes);
	int      rc = buf == NULL ? ENOMEM : dfs_row_get(row, th, buf, &bytes);

	if (rc == 0) {
		rc = dfs_lockset_decode(buf, bytes, ret_set);
		if (rc == EIO)
			D_ERROR("row \"%s\" with the locks of a file is damaged: run `daos fs check --flags remove`\n", row->key);
	}
	free(buf);
	return rc == ENOENT ? 0 : rc;
}

static int
locks_save(const struct storing *s, daos_handle_t th, const struct dfs_lockset *others)
{
	size_t   nr = others->nr + s->own->nr;
	uint8_t *buf, *at;
	int      rc;

	D_CHECK_INVARIANTS(dfs_lockset_check_invariants(s->own));
	if (nr == 0)
		return dfs_entry_remove(s->row.oh, th, s->row.key);
	if (nr > DFS_LOCK_NR_MAX)
		return ENOLCK;
	at = buf = malloc(nr * DFS_LOCK_BYTES);
	if (buf == NULL)
		return ENOMEM;
	for (uint32_t i = 0; i < others->nr; i++, at += DFS_LOCK_BYTES)
		dfs_lock_encode(&others->v[i], others->v[i].owner, at);
	for (uint32_t i = 0; i < s->own->nr; i++, at += DFS_LOCK_BYTES)
		dfs_lock_encode(&s->own->v[i], s->holder->id, at);
	rc = dfs_row_put(&s->row, th, 0, buf, nr * DFS_LOCK_BYTES);
	free(buf);
	return rc;
}

/** Sets s->other. Holders that are in the way and have ended leave @set. */
static int
find_other(struct storing *s, daos_handle_t th, struct dfs_lockset *set)
{
	const struct dfs_lock *other;

	s->other.type = DFS_LOCK_NONE;
	while ((other = dfs_lockset_conflict(set, &s->want)) != NULL) {
		int rc = holder_judge(s->dfs, th, s->holder, other->owner);

		if (rc != ENOENT) {
			s->other = *other;
			return rc;
		}
		dfs_lockset_drop(set, other->owner);
	}
	return 0;
}

static int
store_tx(daos_handle_t th, void *arg)
{
	struct storing    *s = arg;
	struct dfs_lockset set = {0};
	bool               changes;
	int                rc = locks_load(&s->row, th, FEW_BYTES, &set);

	if (rc == ERANGE)
		rc = locks_load(&s->row, th, ALL_BYTES, &set);
	if (rc != 0)
		return rc;
	changes = s->own != NULL && (set.nr > 0 || s->own->nr > 0);
	dfs_lockset_drop(&set, s->holder->id);
	rc = find_other(s, th, &set);
	if (rc == 0 && changes && s->other.type == DFS_LOCK_NONE)
		rc = locks_save(s, th, &set);
	free(set.v);
	return rc;
}

int
dfs_locks_store(dfs_t *dfs, const struct dfs_holder *holder, daos_obj_id_t oid, const struct dfs_lockset *own,
		const struct dfs_lock *want, struct dfs_lock *ret_other)
{
	struct storing s = {.dfs = dfs, .holder = holder, .own = own};
	int            rc = dfs_row_open(dfs, DFS_ROW_LOCKS, dfs_oid2ino(oid), &s.row);

	if (rc != 0)
		return rc;
	if (want != NULL)
		s.want = *want;
	s.want.owner = holder->id;
	rc = dfs_tx_run(dfs, store_tx, &s);
	dfs_row_close(&s.row);
	if (rc != 0 || s.other.type == DFS_LOCK_NONE)
		return rc;
	*ret_other = s.other;
	return EAGAIN;
}

int
dfs_locks_prepare(dfs_obj_t *obj)
{
	return wb_obj_uncache(obj);
}
