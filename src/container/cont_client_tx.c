/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Transaction handles. Those of a snapshot only read: their reads name its epoch, and an engine that has let go of that epoch
 * says so (-DER_EP_OLD). A container handle can be of a snapshot, too. The
 * others have data of the object module, which does all the rest (object/client/obj_client_tx.c).
 */
#define D_LOGFAC LOG_FAC_CONTAINER
#include <stdlib.h>
#include <daos_errno.h>
#include "base/log.h"
#include "container/cont_client_int.h"
#include "dc/dc_call.h"
#include "seal/sealer.h"

static void
tx_free(struct d_hlink *hlink)
{
	struct dc_tx *tx = CONTAINER_OF(hlink, struct dc_tx, dt_hlink);

	if (tx->dt_free != NULL)
		tx->dt_free(tx->dt_data);
	dc_cont_put(tx->dt_cont);
	free(tx);
}

static const struct d_hlink_ops tx_hlink_ops = {.type = DAOS_HTYPE_TX, .free = tx_free};

struct dc_tx *
dc_hdl2tx(struct client *cl, daos_handle_t th)
{
	struct d_hlink *hlink = dc_hdl_lookup(cl, th, DAOS_HTYPE_TX);

	return hlink == NULL ? NULL : CONTAINER_OF(hlink, struct dc_tx, dt_hlink);
}

void
dc_tx_put(struct dc_tx *tx)
{
	if (tx != NULL)
		d_hlink_putref(&tx->dt_hlink);
}

int
cont_tx_insert(struct client *cl, struct dc_cont *cont, daos_epoch_t epoch, daos_handle_t *ret_th)
{
	return dc_tx_insert(cl, cont, epoch, NULL, NULL, ret_th);
}

int
dc_tx_insert(struct client *cl, struct dc_cont *cont, daos_epoch_t epoch, void *data, void (*data_free)(void *data),
	     daos_handle_t *ret_th)
{
	struct dc_tx *tx = calloc(1, sizeof(*tx));
	int           rc;

	if (tx == NULL)
		return -DER_NOMEM;
	d_hlink_init(&tx->dt_hlink, &tx_hlink_ops);
	dc_cont_addref(cont);
	tx->dt_cont = cont;
	tx->dt_epoch = epoch;
	tx->dt_data = data;
	tx->dt_free = data_free;
	rc = dc_hdl_insert(cl, &tx->dt_hlink, ret_th);
	if (rc != 0)
		tx->dt_free = NULL; /* @data stays the caller's */
	d_hlink_putref(&tx->dt_hlink);
	return rc;
}

int
dc_tx_close(tse_task_t *task)
{
	const daos_tx_close_t *args = dc_task_get_args(task);
	int                    rc = dc_hdl_delete(dc_task2client(task), args->th, DAOS_HTYPE_TX);

	tse_task_complete(task, rc);
	return rc;
}

int
dc_tx_epoch(struct client *cl, daos_handle_t th, const struct dc_cont *cont, daos_epoch_t *ret_epoch)
{
	struct dc_tx *tx = dc_hdl2tx(cl, th);
	int           rc = 0;

	if (tx == NULL)
		return -DER_NO_HDL;
	if (cont != NULL && uuid_compare(cont->dc_uuid, tx->dt_cont->dc_uuid) != 0)
		rc = -DER_INVAL;
	else if (tx->dt_epoch == 0)
		rc = -DER_UNINIT;
	else
		*ret_epoch = tx->dt_epoch;
	d_hlink_putref(&tx->dt_hlink);
	return rc;
}

int
dc_cont_at_snap(struct client *cl, daos_handle_t coh, daos_epoch_t epoch, daos_handle_t *ret_coh)
{
	struct dc_cont *of = dc_hdl2cont(cl, coh), *cont;
	int             rc;

	if (of == NULL)
		return -DER_NO_HDL;
	dc_pool_addref(of->dc_pool);
	rc = cont_make_in(of->dc_pool, DAOS_COO_RO, &cont);
	if (rc == 0) {
		cont->dc_shared = true; /* the engines know one handle */
		cont->dc_snap = epoch;
		cont->dc_salvages = of->dc_salvages;
		cont->dc_checks_files = of->dc_checks_files;
		cont->dc_capas = of->dc_capas;
		cont->dc_props = of->dc_props;
		cont->dc_shape = of->dc_shape;
		cont->dc_refusal_watch = of->dc_refusal_watch;
		cont->dc_sealer = sealer_get(of->dc_sealer);
		uuid_copy(cont->dc_uuid, of->dc_uuid);
		uuid_copy(cont->dc_hdl, of->dc_hdl);
		rc = dc_hdl_insert(cl, &cont->dc_hlink, ret_coh);
		if (rc != 0)
			cont_uncount(cont);
		dc_cont_put(cont);
	}
	dc_cont_put(of);
	return rc;
}
