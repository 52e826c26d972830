/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Open containers that processes share: a description of one, and a handle made of it. */
#define D_LOGFAC LOG_FAC_CONTAINER
#include <endian.h>
#include <daos_errno.h>
#include "base/iov.h"
#include "base/log.h"
#include "container/cont_client_int.h"
#include "dc/dc_call.h"
#include "seal/sealer.h"

#define CONT_DESC_MAGIC   0xda05c0417a000001ULL
#define CONT_SEALED_MAGIC 0xda05c0417a000002ULL /**< a release that seals nothing refuses it */
#define CONT_PROP_NR      (sizeof(struct dc_cont_props) / sizeof(uint64_t))
#define CAPAS_HAS_LEADS   (1ULL << 63) /**< The pool's calendar is needed. Earlier releases ignore this bit. */
#define CAPAS_HAS_SHAPE   (1ULL << 62) /**< They ignore this one too, and the shape. */

/** All numbers little endian; the properties are those of struct dc_cont_props, in its order. */
struct cont_desc {
	uint64_t         magic;
	uint64_t         flags, capas, snap;
	uuid_t           pool_hdl, cont, hdl;
	uint64_t         props[CONT_PROP_NR];
	struct seal_conf seal; /**< only with CONT_SEALED_MAGIC. The key is wrapped: each process needs the owner's secret */

	/** Only with CAPAS_HAS_SHAPE. The padding before it belongs to a sealed description. */
	alignas(uint64_t) char shape[DAOS_POOL_SHAPE_BYTES];
};
#define CONT_DESC_PLAIN_BYTES  offsetof(struct cont_desc, seal)
#define CONT_DESC_SEALED_BYTES offsetof(struct cont_desc, shape)
static_assert(sizeof(struct dc_cont_props) % sizeof(uint64_t) == 0, "numbers only");

int
dc_cont_share(struct client *cl, daos_handle_t coh, d_iov_t *glob)
{
	struct dc_cont  *cont = dc_hdl2cont(cl, coh);
	struct cont_desc desc;
	size_t           bytes;

	if (cont == NULL)
		return -DER_NO_HDL;
	memset(&desc, 0, sizeof(desc));
	desc.magic = htole64(cont->dc_sealer != NULL ? CONT_SEALED_MAGIC : CONT_DESC_MAGIC);
	bytes = cont->dc_sealer != NULL ? CONT_DESC_SEALED_BYTES : CONT_DESC_PLAIN_BYTES;
	if (cont->dc_sealer != NULL)
		desc.seal = *sealer_conf(cont->dc_sealer);
	desc.flags = htole64(cont->dc_flags);
	desc.capas = htole64(cont->dc_capas | (cont->dc_pool->dp_has_leads ? CAPAS_HAS_LEADS : 0));
	if (cont->dc_shape.node_nr != 0) {
		desc.capas |= htole64(CAPAS_HAS_SHAPE);
		pl_shape_text(&cont->dc_shape, desc.shape);
		bytes = sizeof(desc);
	}
	desc.snap = htole64(cont->dc_snap);
	uuid_copy(desc.pool_hdl, cont->dc_pool->dp_hdl);
	uuid_copy(desc.cont, cont->dc_uuid);
	uuid_copy(desc.hdl, cont->dc_hdl);
	memcpy(desc.props, &cont->dc_props, sizeof(desc.props));
	for (uint32_t i = 0; i < CONT_PROP_NR; i++)
		desc.props[i] = htole64(desc.props[i]);
	dc_cont_put(cont);
	return d_iov_hand_out(glob, &desc, bytes);
}

static void
cont_take(struct dc_cont *cont, struct cont_desc *desc)
{
	cont->dc_shared = true;
	cont->dc_capas = le64toh(desc->capas) & ~(CAPAS_HAS_LEADS | CAPAS_HAS_SHAPE);
	if ((le64toh(desc->capas) & CAPAS_HAS_LEADS) != 0)
		cont->dc_pool->dp_has_leads = true;
	cont->dc_snap = le64toh(desc->snap);
	uuid_copy(cont->dc_uuid, desc->cont);
	uuid_copy(cont->dc_hdl, desc->hdl);
	for (uint32_t i = 0; i < CONT_PROP_NR; i++)
		desc->props[i] = le64toh(desc->props[i]);
	memcpy(&cont->dc_props, desc->props, sizeof(desc->props));
}

static bool
shape_take(struct dc_cont *cont, const struct cont_desc *desc, size_t bytes)
{
	if ((le64toh(desc->capas) & CAPAS_HAS_SHAPE) == 0)
		return true;
	return bytes >= sizeof(*desc) && pl_shape_parse(desc->shape, strnlen(desc->shape, sizeof(desc->shape)), &cont->dc_shape);
}

int
dc_cont_shared_open(struct client *cl, daos_handle_t poh, const d_iov_t *glob, daos_handle_t *ret_coh)
{
	struct cont_desc desc;
	struct dc_cont  *cont;
	bool             sealed;
	int              rc;

	if (glob->iov_buf == NULL || glob->iov_len < CONT_DESC_PLAIN_BYTES)
		return -DER_INVAL;
	memcpy(&desc, glob->iov_buf, MIN_OF(glob->iov_len, sizeof(desc)));
	sealed = le64toh(desc.magic) == CONT_SEALED_MAGIC;
	if (sealed ? glob->iov_len < CONT_DESC_SEALED_BYTES : le64toh(desc.magic) != CONT_DESC_MAGIC)
		return -DER_INVAL;
	rc = cont_make(cl, poh, le64toh(desc.flags), &cont);
	if (rc != 0)
		return rc;
	if (uuid_compare(desc.pool_hdl, cont->dc_pool->dp_hdl) != 0 || !shape_take(cont, &desc, glob->iov_len)) {
		rc = -DER_INVAL;
	} else {
		cont_take(cont, &desc);
		rc = sealed ? cont_seal_take(cont, &desc.seal, sizeof(desc.seal)) : 0;
	}
	if (rc == 0)
		rc = dc_hdl_insert(cl, &cont->dc_hlink, ret_coh);
	if (rc != 0)
		cont_uncount(cont);
	dc_cont_put(cont);
	return rc;
}
