/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Requests of a target for what another one stores. The other side is begin_copy() in obj_server.c. */
#define D_LOGFAC LOG_FAC_REBUILD
#include "object/csum/csum_server.h"

#include <daos_errno.h>
#include "base/errno_map.h"
#include "base/log.h"
#include "object/ec/ec_server.h"
#include "pool/pool_suppliers.h"

#define TIMEOUT_S 5

int
obj_peer_request(const struct obj_peer *peer, enum obj_opc opc, uint32_t flags, const uuid_t cont, daos_unit_oid_t oid,
		 daos_epoch_t epoch, crt_rpc_t **ret_rpc)
{
	crt_endpoint_t  ep = {.ep_rank = peer->who.rank, .ep_tag = OBJ_TAG_OF_TGT(peer->who.tgt_idx)};
	struct obj_hdr *hdr;
	int             rc = crt_req_create(dss_self()->dx_ctx, &ep, OBJ_OPC(opc), ret_rpc);

	D_ASSERT_TGT_XS();
	if (rc != 0)
		return rc;
	hdr = (*ret_rpc)->cr_input;
	uuid_copy(hdr->pool.b, peer->child->spc_pool->sp_uuid);
	uuid_copy(hdr->cont.b, cont);
	hdr->oid = oid;
	hdr->flags = flags | OBJ_RF_COPY;
	hdr->epoch = epoch;
	hdr->map_version = peer->version;
	rc = crt_req_set_timeout(*ret_rpc, TIMEOUT_S);
	if (rc != 0)
		crt_req_decref(*ret_rpc);
	return rc;
}

MAY_YIELD int
obj_peer_send(crt_rpc_t *rpc)
{
	int rc = dss_rpc_send(rpc);

	return rc != 0 ? rc : ((struct obj_rhdr *)rpc->cr_output)->rc;
}

uint64_t
obj_wanted_bytes(const struct vos_wanted *wanted)
{
	D_ASSERT(wanted->iod.iod_nr == 1);
	return wanted->iod.iod_size * (wanted->iod.iod_type == DAOS_IOD_ARRAY ? wanted->iod.iod_recxs[0].rx_nr : 1);
}

/** @bulk NULL: the bytes come with the reply. */
MAY_YIELD static int
fetch(const struct obj_peer *peer, const struct vos_wanted *w, crt_bulk_t bulk, void *buf)
{
	uint64_t           bytes = obj_wanted_bytes(w);
	daos_iod_t         iod = w->iod;
	struct obj_rw_out *out;
	struct obj_rw_in  *in;
	crt_rpc_t         *rpc;
	int                rc = obj_peer_request(peer, OBJ_OPC_FETCH, w->exact ? OBJ_RF_KEPT : 0, w->cont, w->oid, w->epoch, &rpc);

	if (rc != 0)
		return rc;
	in = rpc->cr_input;
	in->dkey = w->dkey;
	in->iods = (struct obj_iods){.nr = 1, .v = &iod};
	in->rooms = (struct crt_u64_array){.nr = 1, .v = &bytes};
	in->bulk = bulk;
	rc = obj_peer_send(rpc);
	out = rpc->cr_output;
	if (rc == 0 && (out->runs.nr != 2 || out->runs.v[0] != 0 || out->runs.v[1] != bytes))
		rc = -DER_DATA_LOSS;
	if (rc == 0 && bulk == NULL && out->data.iov_len != bytes)
		rc = -DER_DATA_LOSS;
	if (rc == 0 && bulk == NULL)
		memcpy(buf, out->data.iov_buf, bytes);
	crt_req_decref(rpc);
	return rc;
}

MAY_YIELD int
obj_peer_shows(const struct obj_peer *peer, const struct vos_wanted *wanted, bool *ret_shows)
{
	daos_iod_t         iod = wanted->iod;
	struct obj_rw_out *out;
	struct obj_rw_in  *in;
	crt_rpc_t         *rpc;
	int                rc;

	rc = obj_peer_request(peer, OBJ_OPC_FETCH, OBJ_RF_SIZE_ONLY, wanted->cont, wanted->oid, wanted->epoch, &rpc);
	if (rc != 0)
		return rc;
	in = rpc->cr_input;
	in->dkey = wanted->dkey;
	in->iods = (struct obj_iods){.nr = 1, .v = &iod};
	rc = obj_peer_send(rpc);
	out = rpc->cr_output;
	if (rc == 0 && out->sizes.nr != 1)
		rc = -DER_PROTO;
	if (rc == 0)
		*ret_shows = out->sizes.v[0] != 0;
	crt_req_decref(rpc);
	return rc;
}

/** With a handle of its own: who answers too late cannot write into @buf. */
MAY_YIELD static int
read_from(const struct obj_peer *peer, const struct vos_wanted *wanted, void *buf)
{
	d_iov_t     iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	crt_bulk_t  bulk = NULL;
	int         rc = 0;

	d_iov_set(&iov, buf, obj_wanted_bytes(wanted));
	if (iov.iov_len > OBJ_INLINE_BYTES_MAX)
		rc = crt_bulk_create(dss_self()->dx_ctx, &sgl, CRT_BULK_WO, &bulk);
	if (rc == 0)
		rc = fetch(peer, wanted, bulk, buf);
	crt_bulk_free(bulk);
	return rc;
}

MAY_YIELD int
obj_peer_fragment(const struct obj_peer *peer, const struct vos_wanted *w, uint64_t off, bool repairs, char *buf,
		  struct vos_fragment *ret_fragment)
{
	daos_iod_t               iod = w->iod;
	struct obj_fragment_out *out;
	struct obj_fragment_in  *in;
	crt_rpc_t               *rpc;
	int rc = obj_peer_request(peer, OBJ_OPC_FRAGMENT, w->exact ? OBJ_RF_KEPT : 0, w->cont, w->oid, w->epoch, &rpc);

	if (rc != 0)
		return rc;
	in = rpc->cr_input;
	in->dkey = w->dkey;
	in->iods = (struct obj_iods){.nr = 1, .v = &iod};
	in->off = off;
	in->repairs = repairs;
	rc = obj_peer_send(rpc);
	out = rpc->cr_output;
	if (rc == 0 && (out->bytes == 0 || out->bytes > MIN_OF(obj_wanted_bytes(w) - off, VOS_FRAGMENT_BYTES_MAX) ||
			(out->data.iov_len != 0 && out->data.iov_len != out->bytes)))
		rc = -DER_PROTO;
	if (rc == 0)
		*ret_fragment = (struct vos_fragment){.bytes = out->bytes, .is_intact = out->data.iov_len > 0, .csum = out->csum};
	if (rc == 0 && ret_fragment->is_intact && buf != NULL)
		memcpy(buf, out->data.iov_buf, out->bytes);
	if (rc == 0 && ret_fragment->is_intact && w->exact && !vos_fragment_matches(ret_fragment, buf ?: out->data.iov_buf)) {
		D_WARN("object " DF_UOID ": bytes from rank %u have changed on the way, so no repair uses them; if this repeats, "
		       "check the memory and the network of both hosts",
		       DP_UOID(w->oid), peer->who.rank);
		ret_fragment->is_intact = false;
		rc = -DER_AGAIN;
	}
	crt_req_decref(rpc);
	return rc == -DER_UNREG ? -DER_NONEXIST : rc;
}

static uint64_t
needed_end(const struct vos_wanted *w)
{
	return w->need_bytes != 0 ? w->need_off + w->need_bytes : obj_wanted_bytes(w);
}

/**
 * The bytes of an exact read may get a new checksum, so they come in fragments, which carry the member's checksums.
 * A member that has no fragments to give has only verified the bytes on its own side.
 */
MAY_YIELD static int
read_exactly(const struct obj_peer *peer, const struct vos_wanted *w, char *buf)
{
	struct vos_fragment fragment;

	for (uint64_t at = w->need_off; at < needed_end(w); at += fragment.bytes) {
		int rc = obj_peer_fragment(peer, w, at, false, buf + at, &fragment);

		if (rc == -DER_NONEXIST || (rc == 0 && fragment.csum == 0 && w->alone))
			return w->alone ? -DER_DATA_LOSS : read_from(peer, w, buf);
		if (rc != 0 || !fragment.is_intact)
			return rc ?: -DER_CSUM;
	}
	return 0;
}

/**
 * Takes each fragment from the first full member that has it intact. @rc says why no member could read all of the value.
 * The result is CSUM if the members have nothing worse than bad blocks, even unreadable ones.
 */
MAY_YIELD static int
read_fragments(struct obj_peer peer, const struct dtx_group *group, const struct vos_wanted *w, char *buf, int rc)
{
	struct vos_fragment fragment;

	for (uint64_t at = w->need_off; at < needed_end(w); at += fragment.bytes) {
		int worst = -DER_NONEXIST;

		fragment.is_intact = false;
		for (uint32_t i = w->member; i < group->full_nr && !fragment.is_intact; i++) {
			int one;

			peer.who = group->others[i];
			one = obj_peer_fragment(&peer, w, at, false, buf + at, &fragment) ?: -DER_CSUM;
			if (one != -DER_NONEXIST && (worst == -DER_NONEXIST || worst == -DER_CSUM))
				worst = one;
		}
		if (!fragment.is_intact)
			return worst == -DER_NONEXIST ? rc : worst;
	}
	return 0;
}

/** From the first full member but @asked that has it. @rc is what that one has said. */
MAY_YIELD static int
read_from_others(const struct obj_peer *asked, const struct vos_wanted *wanted, void *buf, int rc)
{
	struct obj_peer  peer = *asked;
	struct dtx_group group;
	int              one = dtx_group_find(peer.child, wanted->oid.id_pub, wanted->oid.id_shard, &group);

	if (one != 0)
		return one;
	if (group.version != peer.version || (wanted->exact && !group.full))
		return -DER_AGAIN;
	if (wanted->exact && !ds_cont_is_informed(peer.child, wanted->cont)) /* Both members must see the same version. */
		return -DER_AGAIN;
	if (wanted->alone && wanted->member >= group.full_nr)
		return -DER_NONEXIST;
	for (uint32_t i = wanted->member; i < group.full_nr && rc != 0; i++) {
		peer.who = group.others[i];
		if (peer.who.rank == asked->who.rank && peer.who.tgt_idx == asked->who.tgt_idx)
			continue;
		one = wanted->exact ? read_exactly(&peer, wanted, buf) : read_from(&peer, wanted, buf);
		if (wanted->alone)
			return one;
		if (!wanted->exact && (one == -DER_NONEXIST || one == -DER_DATA_LOSS)) /* overwritten, and reclaimed there first */
			continue;
		if (one == 0 || rc == -DER_CSUM)
			rc = one == -DER_NONEXIST ? -DER_DATA_LOSS : one; /* that one lacks it, which does not make it gone */
	}
	return rc == -DER_CSUM || rc == -DER_IO ? read_fragments(peer, &group, wanted, buf, rc) : rc;
}

/** Cells are known by their own epoch, so they are always exact. */
MAY_YIELD static int
read_cells(struct ds_pool_child *child, const struct vos_wanted *w, bool suspect, void *buf)
{
	struct obj_cells cells = {
		.child = child, .cont = w->cont, .oid = w->oid, .dkey = w->dkey, .akey = w->iod.iod_name, .epoch = w->written};

	if (w->iod.iod_type != DAOS_IOD_ARRAY || w->iod.iod_size != 1)
		return -DER_PROTO;
	if (w->member > 0 || w->alone) /* No other member has the same cell, so each further parity stands for one. */
		return obj_cells_compute(&cells, uoid_slot(w->oid.id_shard), w->member, w->iod.iod_recxs->rx_idx,
					 obj_wanted_bytes(w), buf);
	return obj_cells_read(&cells, uoid_slot(w->oid.id_shard), suspect, w->iod.iod_recxs->rx_idx, obj_wanted_bytes(w), buf);
}

MAY_YIELD int
obj_peer_read(const struct obj_peer *peer, const struct vos_wanted *wanted, void *buf)
{
	int rc;

	if (peer->is_only)
		return read_from(peer, wanted, buf);
	if (uoid_has_cells(wanted->oid.id_shard))
		return read_cells(peer->child, wanted, false, buf);
	rc = read_from(peer, wanted, buf);
	return daos_rc_is_damage(rc) ? read_from_others(peer, wanted, buf, rc) : rc;
}

/** Returns whether a supplier has the bytes. Only the checksum of the damaged block can tell whether they are current. */
MAY_YIELD static bool
read_from_suppliers(struct obj_peer peer, const struct vos_wanted *wanted, void *buf)
{
	struct vos_wanted    latest = *wanted;
	struct pool_supplier supplier;
	int                  rc = -DER_NONEXIST;

	latest.epoch = hlc_get(dss_hlc(peer.child->spc_pool->sp_engine));
	for (uint32_t i = 0; rc != 0 && pool_suppliers_get(peer.child, i, &supplier); i++) {
		peer.who = (struct dtx_member){supplier.rank, supplier.tgt_idx};
		rc = read_from(&peer, wanted, buf);
		if (rc == -DER_DATA_LOSS) /* The supplier may have merged the bytes with later ones. */
			rc = read_from(&peer, &latest, buf);
		if (rc == -DER_TIMEDOUT) /* Otherwise each further block would wait as long. */
			pool_suppliers_remove(peer.child, supplier);
	}
	return rc == 0;
}

MAY_YIELD int
obj_peer_read_any(struct ds_pool_child *child, const struct vos_wanted *wanted, void *buf)
{
	struct obj_peer nobody = {.child = child, .who.rank = CRT_NO_RANK, .version = child->spc_pool->sp_map_version};
	int             rc;

	if (wanted->parcel_bytes != 0)
		return obj_csum_read_raw(child, wanted, buf);
	if (child->spc_dtx == NULL)
		return -DER_NOTSUPPORTED;
	if (uoid_has_cells(wanted->oid.id_shard))
		return read_cells(child, wanted, true, buf);
	rc = read_from_others(&nobody, wanted, buf, -DER_CSUM);
	return rc != 0 && !wanted->exact && read_from_suppliers(nobody, wanted, buf) ? 0 : rc;
}
