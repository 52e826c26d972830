/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "object/obj_split.h"

#include <endian.h>
#include <string.h>
#include <xxhash.h>

#include "base/log.h"

/* The field `lo` of both IDs has a tag, and the number of groups of the tail. */
#define TAG          0xd1u
#define TAG_SHIFT    56
#define GRP_NR_SHIFT 40

void
obj_split_keys(daos_key_t *ret_dkey, daos_iod_t *ret_iod)
{
	static const char slashes[OBJ_SPLIT_KEY_BYTES] = {[0 ... OBJ_SPLIT_KEY_BYTES - 1] = '/'};

	d_iov_set(ret_dkey, (char *)slashes, sizeof(slashes));
	*ret_iod = (daos_iod_t){.iod_type = DAOS_IOD_SINGLE, .iod_size = DAOS_REC_ANY, .iod_nr = 1};
	d_iov_set(&ret_iod->iod_name, "V", 1);
}

uint32_t
obj_split_hash(const daos_key_t *dkey)
{
	return (uint32_t)(XXH3_64bits(dkey->iov_buf, dkey->iov_len) >> 32);
}

bool
obj_split_map_decode(uint32_t *hashes, size_t bytes)
{
	size_t nr = bytes / sizeof(*hashes);

	if (nr == 0 || nr > OBJ_SPLIT_HASH_NR_MAX || bytes % sizeof(*hashes) != 0)
		return false;
	for (size_t i = 0; i < nr; i++) {
		hashes[i] = le32toh(hashes[i]);
		if (i > 0 && hashes[i] <= hashes[i - 1])
			return false;
	}
	return true;
}

static uint16_t
grp_nr_of(daos_obj_id_t oid)
{
	return (uint16_t)(oid.hi >> OID_FMT_META_SHIFT);
}

static daos_obj_id_t
with_grp_nr(daos_obj_id_t oid, uint16_t grp_nr)
{
	oid.hi = (oid.hi & ~((uint64_t)UINT16_MAX << OID_FMT_META_SHIFT)) | (uint64_t)grp_nr << OID_FMT_META_SHIFT;
	return oid;
}

static bool
has_tag(daos_obj_id_t oid)
{
	return oid.lo >> TAG_SHIFT == TAG && obj_split_tail_grp_nr(oid) > 1 &&
	       (daos_obj_id2type(oid) == DAOS_OT_MULTI_HASHED || daos_obj_id2type(oid) == DAOS_OT_DKEY_LEXICAL);
}

daos_obj_id_t
obj_split_head_id(daos_obj_id_t oid, uint16_t tail_grp_nr)
{
	D_ASSERT(oid.lo <= UINT32_MAX);
	oid.lo |= (uint64_t)TAG << TAG_SHIFT | (uint64_t)tail_grp_nr << GRP_NR_SHIFT;
	D_ASSERT(obj_split_is_head(oid));
	return oid;
}

bool
obj_split_is_head(daos_obj_id_t oid)
{
	return has_tag(oid) && grp_nr_of(oid) == 1;
}

bool
obj_split_is_tail(daos_obj_id_t oid)
{
	return has_tag(oid) && grp_nr_of(oid) == obj_split_tail_grp_nr(oid);
}

uint16_t
obj_split_tail_grp_nr(daos_obj_id_t head)
{
	return (uint16_t)(head.lo >> GRP_NR_SHIFT);
}

daos_obj_id_t
obj_split_tail_of(daos_obj_id_t head)
{
	D_ASSERT(obj_split_is_head(head));
	return with_grp_nr(head, obj_split_tail_grp_nr(head));
}

daos_obj_id_t
obj_split_head_of(daos_obj_id_t tail)
{
	D_ASSERT(obj_split_is_tail(tail));
	return with_grp_nr(tail, 1);
}
