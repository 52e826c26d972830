/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** <daos_changes.h>: the objects of a container, its changes, and the last change of an object. */
#include <daos_changes.h>
#include <stdlib.h>

#include "base/unit_oid.h"
#include "client/client_oit.h"
#include "object/obj_changes.h"

struct listed_batch {
	daos_key_desc_t kds[OIT_BATCH_NR];
	daos_unit_oid_t oids[OIT_BATCH_NR];
};

/** Tables of objects (daos_oit_open()) are the library's own objects. */
static int
report_batch(const struct listed_batch *batch, uint32_t nr, daos_obj_id_cb_t cb, void *arg)
{
	int rc = 0;

	for (uint32_t i = 0; rc == 0 && i < nr; i++) {
		enum daos_otype_t type = daos_obj_id2type(batch->oids[i].id_pub);

		if (batch->kds[i].kd_key_len != sizeof(batch->oids[i]))
			return -DER_PROTO;
		if (type != DAOS_OT_OIT && type != DAOS_OT_OIT_V2)
			rc = cb(batch->oids[i].id_pub, arg);
	}
	return rc;
}

static int
list_batches(daos_handle_t list, daos_handle_t th, daos_obj_id_cb_t cb, void *arg)
{
	struct listed_batch *batch = calloc(1, sizeof(*batch));
	daos_anchor_t        anchor = {0};
	int                  rc = batch == NULL ? -DER_NOMEM : 0;

	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		uint32_t        nr = OIT_BATCH_NR;
		d_iov_t         iov;
		d_sg_list_t     sgl = {.sg_nr = 1, .sg_iovs = &iov};
		daos_obj_list_t args = {.oh = list, .th = th, .nr = &nr, .kds = batch->kds, .sgl = &sgl, .anchor = &anchor};

		d_iov_set(&iov, batch->oids, sizeof(batch->oids));
		rc = client_run(dc_obj_list_oid_task, &args, sizeof(args), NULL);
		if (rc == 0)
			rc = report_batch(batch, nr, cb, arg);
	}
	free(batch);
	return rc;
}

int
daos_cont_list_objects(daos_handle_t coh, daos_handle_t th, daos_obj_id_cb_t cb, void *arg)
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
	rc = list_batches(list, th, cb, arg);
	oit_hdl_drop(cl, list, DAOS_HTYPE_OBJ);
	return rc;
}

int
daos_obj_query_changes(daos_handle_t oh, struct daos_obj_changes *changes)
{
	dc_obj_query_changes_t args = {.oh = oh};

	if (changes == NULL)
		return -DER_INVAL;
	*changes = (struct daos_obj_changes){0};
	args.ret_epoch = &changes->oc_epoch;
	args.ret_grp_nr = &changes->oc_group_nr;
	return client_run(dc_obj_query_changes_task, &args, sizeof(args), NULL);
}

int
daos_cont_list_changes(daos_handle_t coh, daos_epoch_t from, daos_epoch_t to, daos_change_cb_t cb, void *arg)
{
	struct client *cl = client_current();
	daos_handle_t  list;
	int            rc;

	if (cb == NULL || from == 0 || from > to || to == DAOS_EPOCH_MAX)
		return -DER_INVAL;
	if (cl == NULL)
		return -DER_UNINIT;
	rc = dc_obj_list_open(cl, coh, &list);
	if (rc != 0)
		return rc;
	rc = dc_obj_list_changes(cl, list, (daos_epoch_range_t){from, to}, cb, arg);
	oit_hdl_drop(cl, list, DAOS_HTYPE_OBJ);
	return rc;
}
