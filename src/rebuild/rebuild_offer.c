/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A target that catches up may have the last readable copy of a block that is damaged on all full members. Epochs cannot tell
 * whether its bytes are current, because each replica merges extents in its own way. The checksum of the damaged block can. So the
 * target offers its bytes to the members, and each member repairs the blocks whose checksums they match.
 */
#define D_LOGFAC LOG_FAC_REBUILD
#include <daos_errno.h>
#include <stdlib.h>
#include "base/errno_map.h"
#include "base/log.h"
#include "rebuild/rebuild_copy.h"
#include "vos/vos_offer.h"

uint32_t
rebuild_member_id(const struct rebuild_round *round, const struct dtx_member *member)
{
	uint32_t id = 0;

	while (rebuild_member(round, id).rank != member->rank || rebuild_member(round, id).tgt_idx != member->tgt_idx) {
		id++;
		D_ASSERT(id < pool_map_target_nr(round->map));
	}
	return id;
}

MAY_YIELD static int
offer_send(struct rebuild_copy *copy, const struct dtx_member *to, const struct vos_wanted *own, d_iov_t bytes)
{
	struct rebuild_offer_in *in;
	crt_rpc_t               *rpc;
	int                      rc = rebuild_request(copy->round, rebuild_member_id(copy->round, to), REBUILD_OFFER, &rpc);

	if (rc != 0)
		return rc;
	in = rpc->cr_input;
	uuid_copy(in->cont.b, copy->cont);
	in->hi = copy->from.id_pub.hi;
	in->lo = copy->from.id_pub.lo;
	in->shard = copy->from.id_shard;
	in->layout = copy->from.id_layout_ver;
	in->dkey = own->dkey;
	in->akey = own->iod.iod_name;
	in->idx = own->iod.iod_recxs->rx_idx;
	in->rsize = own->iod.iod_size;
	in->bytes = bytes;
	rc = dss_rpc_send(rpc);
	if (rc == 0)
		rc = ((struct rebuild_offer_out *)rpc->cr_output)->rc;
	crt_req_decref(rpc);
	if (rc == -DER_UNREG)
		D_ERROR("container " DF_UUID " object " DF_UOID ": this target may have the last readable copy of a block, and "
			"rank %u runs a release that cannot verify it; the rebuild continues when that rank is upgraded",
			DP_UUID(copy->cont), DP_UOID(copy->to), to->rank);
	return rc == -DER_UNREG || rc == -DER_NONEXIST ? -DER_AGAIN : rc;
}

MAY_YIELD int
rebuild_offer(struct rebuild_copy *copy, const struct vos_wanted *own, bool *ret_readable)
{
	uint64_t         size = obj_wanted_bytes(own);
	daos_iod_t       iod = own->iod;
	struct dtx_group group;
	d_iov_t          bytes;
	int              rc;

	d_iov_set(&bytes, calloc(1, size), size);
	if (bytes.iov_buf == NULL)
		return -DER_NOMEM;
	rc = vos_obj_fetch(copy->vos, own->oid, own->epoch, 0, &own->dkey, 1, &iod, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &bytes});
	bytes.iov_len = size;
	*ret_readable = rc == 0;
	if (rc == 0)
		rc = dtx_group_find(copy->source.child, copy->from.id_pub, copy->from.id_shard, &group);
	if (rc == 0 && group.version != copy->source.version)
		rc = -DER_AGAIN;
	for (uint32_t i = 0; rc == 0 && i < group.full_nr; i++)
		rc = offer_send(copy, &group.others[i], own, bytes);
	free(bytes.iov_buf);
	return !*ret_readable && daos_rc_is_damage(rc) ? 0 : rc;
}

MAY_YIELD static int
offer_take(struct rebuild_round *round, const struct rebuild_offer_in *in)
{
	daos_recx_t       recx = {in->idx, in->rsize == 0 ? 0 : in->bytes.iov_len / in->rsize};
	struct vos_wanted offered = {.cont = in->cont.b, .dkey = in->dkey};
	struct vos_cont  *vos;
	int               rc;

	if (recx.rx_nr == 0 || in->bytes.iov_len % in->rsize != 0 || recx.rx_idx > UINT64_MAX - recx.rx_nr)
		return -DER_PROTO;
	offered.oid = (daos_unit_oid_t){.id_pub = {.lo = in->lo, .hi = in->hi}, .id_shard = in->shard, .id_layout_ver = in->layout};
	offered.iod = (daos_iod_t){
		.iod_name = in->akey, .iod_type = DAOS_IOD_ARRAY, .iod_size = in->rsize, .iod_nr = 1, .iod_recxs = &recx};
	rc = vos_cont_open(round->child->spc_vos, in->cont.b, &vos);
	if (rc != 0)
		return rc;
	rc = vos_extent_offer(vos, &offered, in->bytes.iov_buf);
	vos_cont_close(vos);
	return rc;
}

MAY_YIELD void
rebuild_offer_handler(crt_rpc_t *rpc)
{
	struct rebuild_round *round;
	int                   rc = rebuild_round_of(rpc, &round);

	if (rc == 0) {
		rc = offer_take(round, rpc->cr_input);
		rebuild_round_put(round);
	}
	((struct rebuild_offer_out *)rpc->cr_output)->rc = rc;
	(void)!crt_reply_send(rpc);
}
