/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A target reads encoded chunks from another target, for rebuild or repair. A copy keeps the client's checksum header, and is
 * verified against it before it is stored. Corruption on the source or in transit therefore never spreads to the group.
 */
#define D_LOGFAC LOG_FAC_REBUILD
#include "object/csum/csum_server.h"

#include <daos_errno.h>
#include <stdlib.h>
#include "base/errno_map.h"
#include "base/log.h"
#include "base/planted.h"
#include "pool/pool_suppliers.h"
#include "vos/vos_sealed.h"

#define TRY_NR 6u /**< The number of attempts at one member whose chunks arrive corrupted. */

/** One extent or single value, as fetched from another member. */
struct fetched {
	const struct vos_wanted *wanted;
	crt_rpc_t               *rpc;
	d_iov_t                  bufs[2]; /**< The buffers for the records and for the spill. */
	struct obj_csum_found   *found;   /**< The pieces, each with its payload set. */
	uint32_t                 nr;
};

static void
fetched_clear(struct fetched *f)
{
	if (f->rpc != NULL)
		crt_req_decref(f->rpc);
	free(f->found);
	f->rpc = NULL;
	f->found = NULL;
}

static void
fetched_fini(struct fetched *f)
{
	fetched_clear(f);
	free(f->bufs[0].iov_buf);
	free(f->bufs[1].iov_buf);
}

static int
buf_make(d_iov_t *buf, uint64_t bytes)
{
	free(buf->iov_buf);
	d_iov_set(buf, malloc(bytes), bytes);
	return buf->iov_buf == NULL ? -DER_NOMEM : 0;
}

/** Checks that the pieces cover all wanted records, and were written at the wanted epoch. */
static int
pieces_check(struct fetched *f)
{
	uint64_t bytes = 0;

	for (struct obj_csum_found *one = f->found; one < f->found + f->nr; one++) {
		if (one->piece->epoch != f->wanted->epoch || one->seal->rsize != f->wanted->iod.iod_size)
			return -DER_DATA_LOSS;
		if (one->payload == NULL)
			one->payload = (char *)f->bufs[0].iov_buf + one->off;
		bytes += (uint64_t)one->piece->nr * one->seal->rsize;
	}
	return bytes == obj_wanted_bytes(f->wanted) ? 0 : -DER_DATA_LOSS;
}

/**
 * Sends one fetch. It has its own bulk handle, so that a late reply cannot write into the buffers. @how holds enum obj_csum_flags.
 */
MAY_YIELD static int
fetch_once(const struct obj_peer *peer, struct fetched *f, uint32_t how, uint64_t *ret_spill_bytes)
{
	const struct vos_wanted *w = f->wanted;
	struct obj_csum_head     head = {.flags = how, .spill_bytes = f->bufs[1].iov_len};
	daos_iod_t               iod = w->iod;
	uint64_t                 room = f->bufs[0].iov_len;
	struct obj_rw_in        *in;
	int                      rc = obj_peer_request(peer, OBJ_OPC_FETCH, OBJ_RF_CSUM, w->cont, w->oid, w->epoch, &f->rpc);

	if (rc != 0) {
		f->rpc = NULL;
		return rc;
	}
	in = f->rpc->cr_input;
	in->dkey = w->dkey;
	in->iods = (struct obj_iods){.nr = 1, .v = &iod};
	in->rooms = (struct crt_u64_array){.nr = 1, .v = &room};
	head.sum = obj_csum_keys_sum(&(struct obj_keys){1, &in->dkey}, &in->iods, NULL);
	d_iov_set(&in->data, &head, sizeof(head));
	if (room > OBJ_INLINE_BYTES_MAX || head.spill_bytes > 0)
		rc = crt_bulk_create(dss_self()->dx_ctx, &(d_sg_list_t){.sg_nr = 1 + (head.spill_bytes > 0), .sg_iovs = f->bufs},
				     CRT_BULK_WO,
				     &in->bulk);
	if (rc == 0)
		rc = obj_peer_send(f->rpc);
	if (rc == 0)
		rc = obj_csum_reply_take(in, f->rpc->cr_output, &f->bufs[1], &f->found, &f->nr, ret_spill_bytes);
	crt_bulk_free(in->bulk);
	in->bulk = NULL;
	return rc;
}

/** Fetches the chunks, and enlarges the spill buffer if necessary. It does not verify them. */
MAY_YIELD static int
fetch_unverified(const struct obj_peer *peer, struct fetched *f, uint32_t how)
{
	uint64_t spill_bytes = 0;
	int      rc = f->bufs[0].iov_buf != NULL ? 0 : buf_make(&f->bufs[0], obj_wanted_bytes(f->wanted));

	while (rc == 0) {
		fetched_clear(f);
		rc = fetch_once(peer, f, how, &spill_bytes);
		if (rc != -DER_TRUNC || spill_bytes <= f->bufs[1].iov_len)
			return rc != 0 ? rc : pieces_check(f);
		rc = buf_make(&f->bufs[1], spill_bytes);
	}
	return rc;
}

/* ---- reading for repair ---- */

/** The other full members come first, and then the suppliers. Returns false if there are not that many. */
static bool
source_get(const struct dtx_group *group, uint32_t idx, struct obj_peer *peer)
{
	struct pool_supplier supplier;

	peer->version = group->version;
	if (idx < group->full_nr)
		peer->who = group->others[idx];
	else if (pool_suppliers_get(peer->child, idx - group->full_nr, &supplier))
		peer->who = (struct dtx_member){supplier.rank, supplier.tgt_idx};
	else
		return false;
	return true;
}

MAY_YIELD int
obj_csum_read_raw(struct ds_pool_child *child, const struct vos_wanted *wanted, void *buf)
{
	struct vos_wanted first = *wanted;
	daos_recx_t       recx = {wanted->iod.iod_type == DAOS_IOD_ARRAY ? wanted->iod.iod_recxs[0].rx_idx : 0, 1};
	struct fetched    f = {.wanted = &first};
	struct obj_peer   peer = {.child = child};
	struct dtx_group  group;
	int               rc = -DER_NONEXIST;

	D_ASSERT(wanted->parcel_bytes > 0);
	if (child->spc_dtx != NULL)
		rc = dtx_group_find(child, wanted->oid.id_pub, wanted->oid.id_shard, &group);
	if (rc != 0 || !source_get(&group, wanted->member, &peer))
		return -DER_NONEXIST;
	first.iod.iod_recxs = wanted->iod.iod_type == DAOS_IOD_ARRAY ? &recx : NULL;
	rc = fetch_unverified(&peer, &f, OBJ_CSUM_RAW);
	if (rc == -DER_NONEXIST ||
	    (rc == 0 && (uint64_t)f.found->seal->bytes + f.found->seal->stored_bytes != wanted->parcel_bytes))
		rc = -DER_DATA_LOSS;
	if (rc == 0)
		memcpy(mempcpy(buf, f.found->seal, f.found->seal->bytes), f.found->payload, f.found->seal->stored_bytes);
	if (rc == 0 && wanted->member >= group.full_nr) /* An outdated parcel matches its own seal, so the local one must decide. */
		memset(buf, 0, f.found->seal->bytes);
	fetched_fini(&f);
	return rc;
}

/* ---- copying for rebuild ---- */

static int
fetched_verify(const struct fetched *f)
{
	uint32_t dkey_sum = seal_key_sum(&f->wanted->dkey), akey_sum = seal_key_sum(&f->wanted->iod.iod_name);
	int      rc = 0;

	for (const struct obj_csum_found *one = f->found; one < f->found + f->nr && rc == 0; one++) {
		if (D_PLANTED(D_PLANTED_SEALED_ANEW) && one->seal->csum != DAOS_PROP_CO_CSUM_OFF)
			rc = seal_sum_set((struct seal *)one->seal, one->payload);
		else
			rc = seal_verify(one->seal, one->payload, dkey_sum, akey_sum);
	}
	return rc;
}

/**
 * Fetches and verifies the chunks. It returns CSUM only if the member itself reports corruption. Chunks that keep arriving
 * corrupted are not lost, so the result is then AGAIN.
 */
MAY_YIELD static int
fetch_verified(const struct obj_peer *peer, struct fetched *f)
{
	for (uint32_t i = 0; i < TRY_NR; i++) {
		int rc = fetch_unverified(peer, f, i == 0 ? 0 : OBJ_CSUM_VERIFY);

		if (rc == -DER_CSUM && ((struct obj_rhdr *)f->rpc->cr_output)->rc == -DER_CSUM)
			return rc;
		if (rc == 0)
			rc = fetched_verify(f);
		if (rc != -DER_CSUM)
			return rc;
	}
	return -DER_AGAIN;
}

MAY_YIELD static int
fetch_from_any(const struct obj_peer *source, struct fetched *f)
{
	struct obj_peer  peer = *source;
	struct dtx_group group;
	int              one, rc = fetch_verified(source, f);

	if (source->is_only) /* An unreadable sector must not cost the chunks around it. */
		return rc == -DER_IO ? -DER_CSUM : rc;
	if (!daos_rc_is_damage(rc))
		return rc;
	one = dtx_group_find(peer.child, f->wanted->oid.id_pub, f->wanted->oid.id_shard, &group);
	if (one != 0 || group.version != peer.version)
		return one != 0 ? one : -DER_AGAIN;
	for (uint32_t i = 0; i < group.full_nr && rc != 0; i++) {
		peer.who = group.others[i];
		if (peer.who.rank == source->who.rank && peer.who.tgt_idx == source->who.tgt_idx)
			continue;
		one = fetch_verified(&peer, f);
		/* Chunks keep their epochs. A full member that lacks a piece has therefore reclaimed it, and no reader needs it. */
		if (one == 0 || (rc == -DER_CSUM && one != -DER_DATA_LOSS && one != -DER_NONEXIST))
			rc = one;
	}
	return rc;
}

static bool
is_whole(const struct obj_csum_found *one)
{
	return one->piece->nr == one->seal->rec_nr;
}

/**
 * Stores @nr adjacent pieces. They are either whole chunks whose headers follow each other in the reply, or one piece that is any
 * part of its chunk.
 */
MAY_YIELD static int
pieces_store(struct vos_cont *vos, const struct vos_wanted *wanted, const struct obj_csum_found *found, uint32_t nr)
{
	struct vos_wanted w = *wanted;
	daos_recx_t       recx = {.rx_idx = found->piece->lo};
	d_sg_list_t       payloads = {.sg_nr = nr, .sg_iovs = calloc(nr, sizeof(d_iov_t))};
	uint64_t          seals_bytes = 0;
	d_iov_t           seals;
	int               rc;

	if (payloads.sg_iovs == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < nr; i++) {
		D_ASSERT((const char *)found[i].seal == (const char *)found->seal + seals_bytes);
		d_iov_set(&payloads.sg_iovs[i], found[i].payload, found[i].seal->stored_bytes);
		recx.rx_nr += found[i].piece->nr;
		seals_bytes += found[i].seal->bytes;
	}
	d_iov_set(&seals, (void *)found->seal, seals_bytes);
	w.iod.iod_recxs = w.iod.iod_type == DAOS_IOD_ARRAY ? &recx : NULL;
	rc = is_whole(found) || w.iod.iod_recxs == NULL ? -DER_NONEXIST : vos_sealed_share(vos, &w, found->seal);
	if (rc == -DER_NONEXIST)
		rc = vos_sealed_copy(vos, &w, &seals, &payloads);
	free(payloads.sg_iovs);
	return rc;
}

MAY_YIELD static int
fetched_store(struct vos_cont *vos, const struct fetched *f)
{
	int rc = 0;

	for (uint32_t i = 0, nr; i < f->nr && rc == 0; i += nr) {
		for (nr = 1; is_whole(&f->found[i]) && i + nr < f->nr; nr++)
			if (!is_whole(&f->found[i + nr]) || f->found[i + nr].piece->first != i + nr ||
			    f->found[i].piece->first != i)
				break;
		rc = pieces_store(vos, f->wanted, &f->found[i], nr);
	}
	return rc;
}

MAY_YIELD static int
lost_store(struct vos_cont *vos, const struct vos_wanted *w)
{
	daos_recx_t recx = w->iod.iod_type == DAOS_IOD_ARRAY ? w->iod.iod_recxs[0] : (daos_recx_t){0, 1};
	struct seal seal;
	char        nothing = 0;
	d_iov_t     seals, payload;

	D_ERROR("container " DF_UUID " object " DF_UOID ": %lu bytes are lost because no replica is readable; "
		"overwrite them from a backup",
		DP_UUID(w->cont), DP_UOID(w->oid), (unsigned long)obj_wanted_bytes(w));
	seal_set_lost(&seal, recx.rx_idx, (uint32_t)recx.rx_nr, (uint32_t)w->iod.iod_size, &w->dkey, &w->iod.iod_name);
	d_iov_set(&seals, &seal, sizeof(seal));
	d_iov_set(&payload, &nothing, 1);
	return vos_sealed_copy(vos, w, &seals, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &payload});
}

MAY_YIELD int
obj_csum_copy(const struct obj_peer *source, struct vos_cont *vos, const struct vos_wanted *wanted, bool least)
{
	struct fetched   f = {.wanted = wanted};
	struct obj_pace *pace = obj_pace_own();
	int              rc = fetch_from_any(source, &f);

	if (rc == 0 || (rc == -DER_CSUM && least)) {
		uint64_t begun = obj_pace_rebuild(source->child->spc_pool->sp_uuid);

		rc = rc == 0 ? fetched_store(vos, &f) : lost_store(vos, wanted);
		obj_pace_end(pace, begun);
	}
	fetched_fini(&f);
	return rc;
}
