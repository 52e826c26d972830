/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/server/pools/server_pool_room.h"

#include <daos_errno.h>

#include "control/server/pools/server_pool_call.h"
#include "control/server/sysdb/server_change.h"

/** Lowers @least to the room of each of @ranks at @addr, and counts them in @rank_nr. */
static int
ask_host(struct server *srv, const char *addr, json_t *req, struct ms_ranks ranks, struct ms_pool_bytes *least, size_t *rank_nr,
	 struct answer *a)
{
	struct answer host = {0};
	json_t       *engine;
	size_t        i;
	int           rc = server_host_call(srv, addr, "host/pool-room", req, &host);

	json_array_foreach(json_object_get(host.response, "engines"), i, engine) {
		struct ms_pool_bytes room = {db_int(engine, "meta_bytes"), db_int(engine, "data_bytes")};

		if (ms_ranks_have(ranks, (uint32_t)db_int(engine, "rank")) &&
		    (++*rank_nr == 1 || room.meta + room.data < least->meta + least->data))
			*least = room;
	}
	json_decref(host.response);
	return rc == 0 ? 0 : answer_fail(a, rc, "%s did not report its free space: %s", addr, host.error);
}

int
pool_room_of(struct server *srv, struct ms_ranks ranks, double meta_percent, struct ms_pool_bytes *ret_room, struct answer *a)
{
	const struct ms_db *db = server_db_get(srv);
	json_t             *req = json_pack("{s:f}", "meta_percent", meta_percent), *asked = json_object();
	size_t              rank_nr = 0;
	int                 rc = 0;

	*ret_room = (struct ms_pool_bytes){0};
	MS_EACH(rank, ranks) {
		const char *addr = ms_db_addr_of(db, *rank);

		if (rc == 0 && json_object_get(asked, addr) == NULL)
			rc = ask_host(srv, addr, req, ranks, ret_room, &rank_nr, a);
		json_object_set_new(asked, addr, json_true());
	}
	if (rc == 0 && rank_nr < ranks.n)
		rc = answer_fail(a, -DER_UNREACH, "only %zu of %zu ranks reported their free space; see `dmg status`", rank_nr,
				 ranks.n);
	json_decref(asked);
	json_decref(req);
	ms_db_release(db);
	return rc;
}

/** A request to grow is repeated, so it must name an absolute size. dmg computes that from these figures. */
static int
report_room(struct server *srv, const struct ms_pool *pool, struct answer *a)
{
	uint64_t             bytes = pool->bytes.meta + pool->bytes.data, free_bytes;
	struct ms_pool_bytes room;
	int                  rc;

	if (bytes == 0)
		return answer_fail(a, -DER_INVAL, "the size of pool %s is not recorded: give --meta-size and --data-size",
				   pool->label);
	rc = pool_room_of(srv, pool->ranks, 100.0 * (double)pool->bytes.meta / (double)bytes, &room, a);
	bytes *= pool->ranks.n;
	free_bytes = (room.meta + room.data) * pool->ranks.n;
	if (rc == 0)
		a->response = json_pack("{s:I, s:I}", "total_bytes", (json_int_t)bytes, "room_bytes", (json_int_t)free_bytes);
	return rc;
}

int
method_pool_size_and_room(struct server *srv, json_t *req, struct answer *a)
{
	const struct ms_db   *db = server_db_get(srv);
	const struct ms_pool *pool = pool_record(db, req, a);
	int                   rc = pool != NULL ? report_room(srv, pool, a) : a->status;

	ms_db_release(db);
	return rc;
}
