/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Keeps the usage right across crashes. A snapshot is a state that a crash could have left, so this covers rollbacks and restores.
 *
 * A file and its charge change in two steps. A client stores an intent before the first, and removes it after the second. Any
 * other client can repair the charge from the file. It need not know whether the first client is alive, because both would store
 * the same charge. It leaves a recent intent in place, because the first step may still come.
 */
#include "dfs/quota/quota_intent.h"

#include "dfs/quota/quota_charge.h"
#include "dfs/session/dfs_session.h"
#include "platform/platform.h"

#define KEEP_NS (24 * 3600 * NSEC_PER_SEC)

/** A stored intent has these numbers, and then the name. */
enum { F_KIND, F_TIME, F_OID_LO, F_OID_HI, F_CHUNK, F_DIR_LO, F_DIR_HI, FIELD_NR };
#define HEAD_BYTES (FIELD_NR * sizeof(uint64_t))

int
dfs_intent_put(dfs_t *dfs, daos_handle_t th, uint64_t id, const struct dfs_intent *in)
{
	const uint64_t v[FIELD_NR] = {in->kind,       plat_realtime_ns(), in->oid.lo,      in->oid.hi,
				      in->chunk_size, in->place.dir.lo,   in->place.dir.hi};
	struct dfs_row row = dfs_ledger_row(dfs, (struct dfs_account_id){DFS_ROW_INTENT, id});
	uint8_t        buf[HEAD_BYTES + DFS_MAX_NAME + 1], *at = buf;

	for (unsigned i = 0; i < FIELD_NR; i++)
		at = dfs_put_le(at, v[i], 8);
	memcpy(at, in->place.name, sizeof(in->place.name));
	return dfs_row_put(&row, th, 0, buf, HEAD_BYTES + strlen(in->place.name));
}

/** A damaged intent reads as an old one of no kind. */
static int
intent_recover(dfs_t *dfs, struct dfs_account_id id)
{
	struct dfs_row row = dfs_ledger_row(dfs, id);
	uint8_t        buf[HEAD_BYTES + DFS_MAX_NAME + 1] = {0};
	uint64_t       v[FIELD_NR] = {0};
	size_t         bytes = sizeof(buf) - 1;
	int            rc = dfs_row_get(&row, DAOS_TX_NONE, buf, &bytes);

	for (size_t i = 0; rc == 0 && bytes >= HEAD_BYTES && i < FIELD_NR; i++)
		(void)dfs_get_le(buf + i * 8, &v[i], 8);
	if (v[F_KIND] >= DFS_INTENT_NAME && v[F_KIND] <= DFS_INTENT_SIZE) {
		struct dfs_intent intent = {(enum dfs_intent_kind)v[F_KIND], {.lo = v[F_OID_LO], .hi = v[F_OID_HI]}, v[F_CHUNK]};

		intent.place = dfs_place_of((daos_obj_id_t){.lo = v[F_DIR_LO], .hi = v[F_DIR_HI]}, (char *)buf + HEAD_BYTES);
		rc = dfs_charge_repair(dfs, &intent);
	}
	if (rc == ERANGE || rc == EINVAL || (rc == 0 && v[F_TIME] + KEEP_NS < plat_realtime_ns()))
		rc = dfs_ledger_punch(dfs, DAOS_TX_NONE, id);
	return rc;
}

/** A removed file counts until it is closed. */
static int
doomed_recover(dfs_t *dfs, struct dfs_account_id id)
{
	struct dfs_row row = dfs_ledger_row(dfs, id);
	uint64_t       author;
	bool           is_open = false;
	int            rc = dfs_numbers_get(&row, DAOS_TX_NONE, &author, 1);

	if (rc != 0 || dfs_ledger_id_is_own(dfs, author))
		return rc;
	rc = dfs_session_find_open(dfs, &id.number, 1, &is_open);
	if (rc == 0 && !is_open)
		dfs_charge_drop(dfs, (daos_obj_id_t){.lo = id.number >> 32, .hi = (uint32_t)id.number});
	return rc;
}

/** One file that cannot be read must not keep the others from their repair. */
static int
row_recover(dfs_t *dfs, dfs_obj_t *super, const char *key, void *first_rc)
{
	struct dfs_account_id id = {(enum dfs_row_kind)key[0], strtoull(key + 1, NULL, 16)};
	int                   rc = 0;

	if (id.kind == DFS_ROW_USAGE)
		rc = dfs_ledger_adopt(dfs, id.number);
	else if (id.kind == DFS_ROW_INTENT && !dfs_ledger_id_is_own(dfs, id.number))
		rc = intent_recover(dfs, id);
	else if (id.kind == DFS_ROW_DOOMED && *(int *)first_rc != EAGAIN) /* a silent client delays each question */
		rc = doomed_recover(dfs, id);
	if (rc != ENOENT && *(int *)first_rc == 0)
		*(int *)first_rc = rc;
	return 0;
}

int
dfs_quota_recover(dfs_t *dfs)
{
	int row_rc = 0, rc = dfs->writable ? dfs_ledger_each_row(dfs, row_recover, &row_rc) : 0;

	if (rc == 0)
		rc = dfs_quota_flush(dfs);
	return rc != 0 ? rc : row_rc;
}

bool
dfs_quota_recover_if_due(dfs_t *dfs, uint64_t period_ns)
{
	return dfs_may_have_quotas(dfs) && dfs_ledger_recovery_is_due(dfs, period_ns) && dfs_quota_recover(dfs) == 0;
}
