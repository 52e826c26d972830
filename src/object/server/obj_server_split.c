/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** An engine's part in splitting an object (obj_split.h): it refuses clients that have not heard of the split. */
#include "base/planted.h"
#include "base/uuid.h"
#include "object/server/obj_server.h"
#include "object/obj_split.h"

MAY_YIELD int
obj_split_check(struct obj_call *call, daos_epoch_t epoch)
{
	daos_key_t dkey;
	daos_iod_t iod;
	uint64_t   bytes;
	int        rc;

	if (!obj_split_is_head(call->in->oid.id_pub))
		return -DER_INVAL;
	obj_split_keys(&dkey, &iod);
	rc = vos_fetch_sizes(obj_call_vos(call), call->in->oid, epoch, DAOS_COND_DKEY_FETCH, &dkey, 1, &iod, &bytes);
	if (rc == 0)
		return OBJ_RC_SPLIT;
	return rc == -DER_NONEXIST ? 0 : rc;
}

MAY_YIELD int
obj_split_admit(struct obj_call *call)
{
	struct obj_crowds   *crowds = &call->tls->crowds;
	struct obj_crowd_key key = {.oid = call->in->oid.id_pub};
	int                  rc = obj_split_check(call, DAOS_EPOCH_MAX); /* The epoch of a part can be older than the split. */
	uint64_t             now_ns = plat_now_ns();

	if (rc != 0)
		return rc == OBJ_RC_SPLIT && D_PLANTED(D_PLANTED_SPLIT_IGNORED) ? 0 : rc;
	d_uuid_copy(key.cont, call->in->cont.b);
	if (call->in->flags & OBJ_RF_DECLINES_SPLIT)
		obj_crowd_resume(crowds, &key, now_ns);
	if (obj_crowd_is_paused(crowds, &key, now_ns))
		return -DER_OVERLOAD_RETRY;
	if (!(call->in->flags & OBJ_RF_OFFERS_SPLIT) || call->slot == NULL || call->slot->change_nr < OBJ_CROWD_IN_FLIGHT_NR)
		return 0;
	return obj_crowd_count(crowds, &key, obj_call_holder(call), now_ns) ? OBJ_RC_CROWDED : 0;
}
