/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Values that come and go as parcels (seal/seal.h). Descriptors, conditions, lists and queries are about their records, as with any
 * values; the bytes that move are payloads. VOS makes no seal, and verifies one only where it says so.
 *
 * @seals of an update: one after the other, in the order of descriptors and extents. Each holds the record at which the one before
 * has ended, and counts up to its own end or the extent's. Punched extents have none. Else IO_INVAL.
 */
#pragma once

#include "seal/seal.h"
#include "vos/vos_dtx.h"
#include "vos/vos_mend.h"

/** vos_dtx_update_begin(); vos_io_sgl() has a vector for each payload. The bytes of @seals are borrowed as @iods are; NULL: plain
 *  values. */
MAY_YIELD int vos_dtx_sealed_begin(struct vos_dtx *dtx, daos_unit_oid_t oid, uint64_t flags, const daos_key_t *dkey, unsigned nr,
				   const daos_iod_t *iods, const d_iov_t *seals, struct vos_io **ret_io) MUST_CHECK;
/** Store a copy of @wanted, which may be any records of its parcels. It is durable as with VOS_UPDATE_COPY. */
MAY_YIELD int vos_sealed_copy(struct vos_cont *cont, const struct vos_wanted *wanted, const d_iov_t *seals,
			      const d_sg_list_t *payloads) MUST_CHECK;
/** The same for an extent of a parcel that other records brought before, which is not stored again. NONEXIST: it is not here. */
MAY_YIELD int vos_sealed_share(struct vos_cont *cont, const struct vos_wanted *wanted, const struct seal *seal) MUST_CHECK;

/** Records that a fetch with VOS_FETCH_SEALED found in one parcel. The memory is valid until vos_fetch_end(). */
struct vos_sealed_piece {
	uint32_t           iod_idx, recx_idx;
	uint64_t           lo, nr;
	daos_epoch_t       epoch;
	uint32_t           first; /**< index of the first piece of the same parcel in this extent */
	const struct seal *seal;
	char              *payload;
};
/** They are in the order of descriptors, extents and records. */
uint32_t vos_io_piece_nr(const struct vos_io *io);
struct vos_sealed_piece vos_io_piece(const struct vos_io *io, uint32_t idx);

/**
 * Put right the parcel that holds the first record of @wanted, and was written at its epoch; by what @mender reads elsewhere, and
 * only with bytes that verify. Errors: DATA_LOSS no copy helps | NONEXIST it is gone | NOMEM, IO
 */
MAY_YIELD int vos_sealed_mend(struct vos_pool *pool, const struct vos_mender *mender, const struct vos_wanted *wanted) MUST_CHECK;
