/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Maps of arrays: where one shard has data. */
#define D_LOGFAC LOG_FAC_OBJECT
#include "object/server/obj_server.h"

#include <daos_errno.h>
#include "object/obj_check.h"

MAY_YIELD static int
do_map(struct obj_call *call, const void *vin)
{
	const struct obj_map_in *in = vin;
	struct obj_map_out      *out = call->rpc->cr_output;
	struct vos_array_map     map = {
		    .chunk_cells = in->chunk_cells, .from = in->from, .nr_max = in->nr};
	int rc;

	if (in->chunk_cells == 0 || in->nr == 0 || in->nr > OBJ_MAP_NR_MAX ||
	    !daos_is_dkey_uint64(in->hdr.oid.id_pub))
		return -DER_INVAL;
	rc = obj_akey_check(in->hdr.oid.id_pub, &in->akey);
	if (rc != 0)
		return rc;
	map.runs = crt_req_alloc(call->rpc, in->nr * sizeof(*map.runs));
	if (map.runs == NULL)
		return -DER_NOMEM;
	rc = vos_array_map(obj_call_vos(call), in->hdr.oid, call->epoch, &in->akey, &map);
	out->runs = (struct obj_recxs){.nr = map.nr, .v = map.runs};
	out->next = map.next;
	return rc;
}

MAY_YIELD void
ds_obj_map_hdlr(crt_rpc_t *rpc)
{
	struct obj_call call;
	int             rc;

	rc = obj_call_begin(&call, rpc, OBJ_READS);
	if (rc == 0)
		rc = obj_call_look(&call, do_map);
	obj_call_end(&call, rc);
}
