/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** A request to grow is repeated, so it must name an absolute size. dmg computes that from these figures. */
#include "control/server/pools/server_pool_room.h"

#include <daos_errno.h>

#include "control/server/pools/server_pool_call.h"
#include "control/server/sysdb/server_change.h"

/** Lowers @bytes to what @rank has free, with the share of metadata in @req. */
static int
limit_to_rank(struct server *srv, const char *addr, uint32_t rank, json_t *req, uint64_t *bytes, struct answer *a)
{
	struct answer host = {0};
	bool          has_replied = false;
	json_t       *engine;
	size_t        i;

	if (server_host_call(srv, addr, "host/pool-room", req, &host) == 0) {
		json_array_foreach(json_object_get(host.response, "engines"), i, engine) {
			if (db_int(engine, "rank") != rank)
				continue;
			has_replied = true;
			*bytes = MIN_OF(*bytes, db_int(engine, "meta_bytes") + db_int(engine, "data_bytes"));
		}
	}
	json_decref(host.response);
	return has_replied ? 0 : answer_fail(a, -DER_UNREACH, "rank %u did not report its free space; see `dmg status`", rank);
}

static int
report_room(struct server *srv, const struct ms_db *db, const struct ms_pool *pool, struct answer *a)
{
	uint64_t          bytes = pool->bytes.meta + pool->bytes.data, free_bytes = UINT64_MAX;
	struct rank_array ranks;
	json_t           *req;
	int               rc = 0;

	if (bytes == 0)
		return answer_fail(a, -DER_INVAL, "the size of pool %s is not recorded: give --meta-size and --data-size",
				   pool->label);
	req = json_pack("{s:f}", "meta_percent", 100.0 * (double)pool->bytes.meta / (double)bytes);
	pool_ranks_copy(pool->ranks, &ranks);
	for (size_t i = 0; i < ranks.n && rc == 0; i++)
		rc = limit_to_rank(srv, ms_db_addr_of(db, ranks.v[i]), ranks.v[i], req, &free_bytes, a);
	json_decref(req);
	bytes *= ranks.n;
	free_bytes *= ranks.n;
	if (rc == 0)
		a->response = json_pack("{s:I, s:I}", "total_bytes", (json_int_t)bytes, "room_bytes", (json_int_t)free_bytes);
	return rc;
}

int
method_pool_size_and_room(struct server *srv, json_t *req, struct answer *a)
{
	const struct ms_db   *db = server_db_get(srv);
	const struct ms_pool *pool = pool_record(db, req, a);
	int                   rc = pool != NULL ? report_room(srv, db, pool, a) : a->status;

	ms_db_release(db);
	return rc;
}
