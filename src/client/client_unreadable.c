/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** daos_cont_list_unreadable(). The targets name the akeys that have damaged blocks, and a read decides whether that matters. */
#include "client/client_unreadable.h"

#include <stdlib.h>

#include "base/errno_map.h"
#include "client/client_layout.h"
#include "client/client_oit.h"
#include "client/client_reader.h"
#include "object/obj_changes.h"

#define EXTENT_NR  64u
#define READ_BYTES (1ull << 20)

struct listing {
	daos_handle_t    coh;
	daos_obj_id_cb_t cb;
	void            *arg;
	daos_obj_id_t    last; /**< that was reported, or read whole */
};

static int
value_try(daos_handle_t oh, daos_key_t *dkey, daos_iod_t iod, uint64_t bytes)
{
	d_iov_t iov;
	int     rc;

	d_iov_set(&iov, malloc(bytes), bytes);
	if (iov.iov_buf == NULL)
		return -DER_NOMEM;
	rc = daos_obj_fetch(oh, DAOS_TX_NONE, 0, dkey, 1, &iod, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, NULL, NULL);
	free(iov.iov_buf);
	return rc == -DER_REC2BIG ? 0 : rc; /* It was overwritten meanwhile. */
}

static int
extent_try(daos_handle_t oh, daos_key_t *dkey, const daos_key_t *akey, uint64_t rsize, daos_recx_t piece)
{
	daos_iod_t iod = {.iod_name = *akey, .iod_type = DAOS_IOD_ARRAY, .iod_size = rsize, .iod_nr = 1, .iod_recxs = &piece};
	uint64_t   end = piece.rx_idx + piece.rx_nr, at_once = MAX_OF(READ_BYTES / rsize, 1ull);
	int        rc = 0;

	for (; piece.rx_idx < end && rc == 0; piece.rx_idx += piece.rx_nr) {
		piece.rx_nr = MIN_OF(end - piece.rx_idx, at_once);
		rc = value_try(oh, dkey, iod, piece.rx_nr * rsize);
	}
	return rc;
}

static int
akey_try(daos_handle_t oh, daos_key_t dkey, daos_key_t akey)
{
	daos_iod_t    single = {.iod_name = akey, .iod_type = DAOS_IOD_SINGLE, .iod_size = DAOS_REC_ANY, .iod_nr = 1};
	daos_anchor_t anchor = {0};
	int           rc = daos_obj_fetch(oh, DAOS_TX_NONE, 0, &dkey, 1, &single, NULL, NULL, NULL);

	if (rc == 0 && single.iod_size > 0)
		return value_try(oh, &dkey, single, single.iod_size);
	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		daos_recx_t        extents[EXTENT_NR];
		daos_epoch_range_t epochs[EXTENT_NR];
		daos_size_t        rsize = 0;
		uint32_t           nr = EXTENT_NR;

		rc = daos_obj_list_recx(oh, DAOS_TX_NONE, &dkey, &akey, &rsize, &nr, extents, epochs, &anchor, true, NULL);
		for (uint32_t i = 0; i < nr && rc == 0 && rsize > 0; i++)
			rc = extent_try(oh, &dkey, &akey, rsize, extents[i]);
	}
	return rc;
}

struct open_dkey {
	daos_handle_t oh;
	daos_key_t   *key;
};

static int
listed_akey_try(void *arg, daos_key_t *akey, const daos_key_desc_t *kd)
{
	const struct open_dkey *dkey = arg;

	return akey_try(dkey->oh, *dkey->key, *akey);
}

static int
listed_dkey_try(void *oh, daos_key_t *key, const daos_key_desc_t *kd)
{
	struct open_dkey dkey = {*(daos_handle_t *)oh, key};

	return obj_each_key(dkey.oh, DAOS_TX_NONE, key, listed_akey_try, &dkey);
}

/** A target has lost keys of the object. It names the object once for each range. */
static int
object_try(struct listing *listing, daos_obj_id_t oid)
{
	daos_handle_t oh;
	int           rc;

	if (oid.hi == listing->last.hi && oid.lo == listing->last.lo)
		return 0;
	listing->last = oid;
	rc = daos_obj_open(listing->coh, oid, DAOS_OO_RO, &oh, NULL);
	if (rc != 0)
		return rc;
	rc = obj_each_key(oh, DAOS_TX_NONE, NULL, listed_dkey_try, &oh);
	(void)daos_obj_close(oh, NULL);
	return daos_rc_is_damage(rc) ? listing->cb(oid, listing->arg) : rc;
}

static int
suspect_try(const struct daos_change *suspect, void *arg)
{
	struct listing   *listing = arg;
	daos_obj_id_t     oid = suspect->dch_oid;
	struct pl_layout *layout;
	enum daos_damage  damage;
	daos_handle_t     oh;
	int               rc;

	if (suspect->dch_scope == DAOS_CHANGE_OBJECT)
		return object_try(listing, oid);
	rc = client_obj_layout(listing->coh, oid, &layout);
	if (rc != 0)
		return rc;
	damage = client_group_damage(layout, pl_dkey_group(pl_dkey_hash(oid, &suspect->dch_dkey), layout->grp_nr));
	free(layout);
	if (damage != DAOS_DAMAGE_NONE || (oid.hi == listing->last.hi && oid.lo == listing->last.lo))
		return 0;
	rc = daos_obj_open(listing->coh, oid, DAOS_OO_RO, &oh, NULL);
	if (rc != 0)
		return rc;
	rc = akey_try(oh, suspect->dch_dkey, suspect->dch_akey);
	(void)daos_obj_close(oh, NULL);
	if (!daos_rc_is_damage(rc))
		return rc;
	listing->last = oid;
	return listing->cb(oid, listing->arg);
}

int
client_list_unreadable(daos_handle_t coh, uint64_t wait_ns, daos_obj_id_cb_t cb, void *arg)
{
	struct client *cl = client_current();
	daos_handle_t  list;
	int            rc;

	if (cb == NULL)
		return -DER_INVAL;
	if (cl == NULL)
		return -DER_UNINIT;
	rc = dc_obj_list_open(cl, coh, &list);
	if (rc != 0)
		return rc;
	rc = dc_obj_list_damage(cl, list, wait_ns, suspect_try, &(struct listing){.coh = coh, .cb = cb, .arg = arg});
	oit_hdl_drop(cl, list, DAOS_HTYPE_OBJ);
	return rc;
}

int
daos_cont_list_unreadable(daos_handle_t coh, daos_obj_id_cb_t cb, void *arg)
{
	return client_list_unreadable(coh, 0, cb, arg);
}
