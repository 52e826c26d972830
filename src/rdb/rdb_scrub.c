/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A running replica has its whole heap in memory, so a scrub can rewrite any number of bad pages. It also gives parity to the pages
 * of earlier releases. A checkpoint comes first, after which no start reads the present records of the heap's log.
 *
 * A replica that cannot be repaired stops. If it does not open again, its leader replaces it.
 */
#define D_LOGFAC LOG_FAC_RDB
#include "rdb/rdb_scrub.h"

#include <daos_errno.h>
#include "base/log.h"
#include "rdb/rdb_internal.h"
#include "umem/umem.h"

#define STEP_BYTES (256u << 10)

static void
say_repairs(struct rdb *db)
{
	struct dss_ras   event = {.id = "corruption_detected", .sev = DSS_RAS_WARNING, .of_rank = true, .pool = db->uuid};
	struct umem_stat stat;

	umem_stat(rdb_store_heap(db->store), &stat);
	if (stat.repaired_nr == db->said_repaired_nr)
		return;
	db->said_repaired_nr = stat.repaired_nr;
	dss_ras(db->engine, &event, "corrupt pages of the pool service on rank %u: %lu restored; the disk may be failing",
		RDB_RANK_OF_ID(db->raft.id), (unsigned long)stat.repaired_nr);
}

MAY_YIELD static int
scrub_locked(struct rdb *db)
{
	struct umem      *heap = rdb_store_heap(db->store);
	struct umem_scrub at = {0};
	int               rc = umem_checkpoint(heap);

	while (rc == 0 && !at.ended && !db->stopping) {
		rc = umem_scrub(heap, &at, STEP_BYTES);
		ult_yield();
	}
	say_repairs(db);
	if (rc == 0 || rc == -DER_NOMEM)
		return rc;
	rdb_fail(db, rc, "its storage can't be repaired");
	return 0;
}

MAY_YIELD int
rdb_scrub(struct engine *eng, const uuid_t uuid)
{
	struct rdb *db = rdb_lookup(eng, uuid);
	int         rc;

	if (db == NULL || !db->started)
		return 0;
	rdb_get(db);
	ult_mutex_lock(&db->scrub_lock);
	rc = db->stopping ? 0 : scrub_locked(db);
	ult_mutex_unlock(&db->scrub_lock);
	rdb_put(db);
	return rc;
}
