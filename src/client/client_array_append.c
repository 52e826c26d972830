/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Appending to an array of bytes, by any number of clients at once. Nothing stores where the array
 * ends, and no lock is taken: an append looks for the end, then writes there on the condition that
 * the chunk still ends there. Of those who saw the same end one is the first, and the others look
 * again.
 *
 * A record that crosses the border of a chunk is stored by one transaction, so a client that pauses or dies leaves all of it or
 * nothing. The caller divides what is too large for that.
 *
 * An append that begins a chunk during a truncation could stay behind a hole. So such an append is a transaction that reads the
 * chunk before. A truncation may have listed its chunks before that append, so it looks at the end again after its punches.
 */
#define D_LOGFAC LOG_FAC_ARRAY
#include <endian.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <daos_api.h>
#include <daos_errno.h>
#include "base/log.h"
#include "client/client_array.h"
#include "client/client_array_append.h"
#include "client/client_array_receipt.h"
#include "client/client_array_voucher.h"
#include "object/client/obj_client.h"
#include "platform/platform.h"

#define PAUSE_US_MIN   200
#define PAUSE_US_MAX   20000
#define PAUSE_AFTER_NR 4 /* tries; before that the next one is made at once */

/* The largest record that one transaction stores. */
#define WHOLE_BYTES_MAX    (4u << 20)
#define WHOLE_CHUNK_NR_MAX 1000u

#define CUT_NR_MAX 16 /* passes of one truncation; a steady writer of whole chunks must not starve it */

struct append {
	struct client_array *array;
	daos_handle_t        oh; /* of the array */
	const char          *buf;
	size_t               bytes;
	uint64_t             off; /* where the array is believed to end */
};

/* ---- waiting ---- */

struct pause_args {
	uint64_t us;
	bool     over;
};

static int
pause_task(tse_task_t *task)
{
	struct pause_args *args = dc_task_get_args(task);
	int                rc = 0;

	if (!args->over) {
		args->over = true;
		rc = tse_task_reinit_with_delay(task, args->us);
		if (rc == 0)
			return 0;
	}
	tse_task_complete(task, rc);
	return rc;
}

/** Doubles from try to try; a random half, so that those who met go on apart. */
static int
wait_a_little(unsigned try_nr)
{
	uint64_t          us = MIN_OF((uint64_t)PAUSE_US_MIN << MIN_OF(try_nr, 10u), (uint64_t)PAUSE_US_MAX);
	struct pause_args args = {.us = us / 2 + plat_random() % (us / 2)};

	return client_run(pause_task, &args, sizeof(args), NULL);
}

/* ---- receipts: one single value for each writer, in the chunk where its record begins ---- */

struct receipt_value {
	char     akey[24];
	uint64_t serial;
	d_iov_t  iov;
};

static void
receipt_describe(const struct client_array_receipt *receipt, struct receipt_value *value, daos_iod_t *ret_iod, d_sg_list_t *ret_sgl)
{
	*ret_iod = (daos_iod_t){.iod_type = DAOS_IOD_SINGLE, .iod_size = sizeof(value->serial), .iod_nr = 1};
	*ret_sgl = (d_sg_list_t){.sg_nr = 1, .sg_iovs = &value->iov};
	d_iov_set(&ret_iod->iod_name, value->akey,
		  (size_t)snprintf(value->akey, sizeof(value->akey), "r%016jx", (uintmax_t)receipt->writer));
	d_iov_set(&value->iov, &value->serial, sizeof(value->serial));
	value->serial = htole64(receipt->serial);
}

/** NONEXIST */
static int
receipt_find(struct client_array *array, const struct client_array_receipt *receipt)
{
	uint64_t             dkey_nr = receipt->off / array->chunk_cells + 1;
	struct receipt_value value;
	daos_iod_t           iod;
	d_sg_list_t          sgl;
	d_iov_t              dkey;
	daos_handle_t        oh;
	int                  rc = array_chunk_object(array, dkey_nr, &oh);

	d_iov_set(&dkey, &dkey_nr, sizeof(dkey_nr));
	receipt_describe(receipt, &value, &iod, &sgl);
	if (rc == 0)
		rc = daos_obj_fetch(oh, DAOS_TX_NONE, 0, &dkey, 1, &iod, &sgl, NULL, NULL);
	return rc == 0 && (iod.iod_size == 0 || le64toh(value.serial) != receipt->serial) ? -DER_NONEXIST : rc;
}

void
client_array_receipt_set(daos_handle_t oh, struct client_array_receipt *old, struct client_array_receipt *receipt)
{
	struct client_array *array = client_array_get(client_current(), oh);

	if (array == NULL)
		return;
	if (receipt != NULL)
		array->receipt = receipt;
	else
		atomic_compare_exchange_strong(&array->receipt, &old, NULL);
	client_array_put(array);
}

/* ---- pieces: the parts of a record in one chunk ---- */

/** The length of the piece that begins at byte @from of the record. */
static size_t
piece_bytes(const struct append *a, size_t from)
{
	uint64_t chunk_cells = a->array->chunk_cells;

	return MIN_OF(a->bytes - from, chunk_cells - (a->off + from) % chunk_cells);
}

/** An empty chunk does not show that the array still reaches it. */
static bool
begins_at_border(const struct append *a, size_t from)
{
	return a->off + from > 0 && (a->off + from) % a->array->chunk_cells == 0;
}

/** Without a transaction, the chunk must end where the piece begins. In one, a chunk that the piece begins must be empty. */
static int
piece_write(const struct append *a, daos_handle_t th, size_t from)
{
	uint64_t                     chunk_cells = a->array->chunk_cells, dkey_nr = (a->off + from) / chunk_cells + 1;
	daos_recx_t                  recx = {.rx_idx = (a->off + from) % chunk_cells, .rx_nr = piece_bytes(a, from)};
	daos_iod_t                   iods[2] = {{.iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 1, .iod_recxs = &recx}};
	d_iov_t                      dkey, iov;
	d_sg_list_t                  sgls[2] = {{.sg_nr = 1, .sg_iovs = &iov}};
	struct receipt_value         value;
	struct client_array_receipt *receipt = from < piece_bytes(a, 0) ? a->array->receipt : NULL;
	daos_obj_rw_t                args = {.th = th, .dkey = &dkey, .nr = 1, .iods = iods, .sgls = sgls};
	int           rc = array_chunk_prepare(a->array, dkey_nr, &args.oh);

	if (rc != 0)
		return rc;
	if (begins_at_border(a, from)) { /* An old receipt may have outlived the data of the chunk. */
		args.flags = DAOS_COND_PER_AKEY;
		iods[0].iod_flags = DAOS_COND_AKEY_INSERT;
	}
	d_iov_set(&dkey, &dkey_nr, sizeof(dkey_nr));
	client_array_akey(&iods[0].iod_name);
	d_iov_set(&iov, (void *)(a->buf + from), recx.rx_nr);
	if (receipt != NULL) {
		receipt->off = a->off;
		receipt_describe(receipt, &value, &iods[1], &sgls[1]);
		args.nr = 2;
	}
	return client_run(daos_handle_is_valid(th) ? dc_obj_update_task : dc_obj_update_at_end_task, &args, sizeof(args), NULL);
}

/* ---- records that cross a border, or begin at one ---- */

static size_t
record_bytes_max(const struct client_array *array)
{
	return array->chunk_cells > WHOLE_BYTES_MAX / WHOLE_CHUNK_NR_MAX ? WHOLE_BYTES_MAX
									 : array->chunk_cells * WHOLE_CHUNK_NR_MAX;
}

size_t
client_array_append_fit(daos_handle_t oh, size_t bytes)
{
	struct client_array *array = client_array_get(client_current(), oh);

	if (array != NULL) {
		bytes = MIN_OF(bytes, record_bytes_max(array));
		client_array_put(array);
	}
	return bytes;
}

/**
 * A leader that has lost keys of the last chunk refuses its query, but the transaction counts that as a read all the same. The
 * commit thus fails if the chunk changes after this query, which another replica or the record of the loss can answer.
 */
static int
lost_end_confirm(const struct append *a)
{
	uint64_t size = 0;

	return daos_array_get_size(a->oh, DAOS_TX_NONE, &size, NULL) ?: size == a->off ? 0 : -DER_EXIST;
}

/** Reads the end of the last chunk in @th, and follows it if it has grown. EXIST: the array may end in another chunk by now */
static int
end_confirm(struct append *a, daos_handle_t th)
{
	uint64_t      chunk_cells = a->array->chunk_cells, dkey_nr = a->off / chunk_cells + !begins_at_border(a, 0), end;
	daos_recx_t   recx = {0};
	d_iov_t       dkey, akey;
	daos_handle_t oh;
	int           rc = array_chunk_object(a->array, dkey_nr, &oh);

	d_iov_set(&dkey, &dkey_nr, sizeof(dkey_nr));
	client_array_akey(&akey);
	if (rc == 0)
		rc = daos_obj_query_key(oh, th, DAOS_GET_MAX | DAOS_GET_RECX, &dkey, &akey, &recx, NULL);
	if (rc != 0 && rc != -DER_NONEXIST)
		return rc == -DER_IO ? lost_end_confirm(a) : rc;
	end = recx.rx_idx + recx.rx_nr;
	if (begins_at_border(a, 0))
		return end == chunk_cells ? 0 : -DER_EXIST;
	if (end < a->off % chunk_cells || end >= chunk_cells)
		return -DER_EXIST;
	a->off += end - a->off % chunk_cells;
	return 0;
}

static int
crossing_commit(struct append *a, daos_handle_t th)
{
	int rc = end_confirm(a, th);

	for (size_t from = 0; rc == 0 && from < a->bytes; from += piece_bytes(a, from))
		rc = piece_write(a, th, from);
	return rc != 0 ? rc : daos_tx_commit(th, NULL);
}

static int
crossing_write(struct append *a)
{
	daos_handle_t th, last_oh;
	/* A spread mark that was stored later would restart the transaction. */
	int rc = array_chunk_prepare(a->array, (a->off + a->bytes - 1) / a->array->chunk_cells + 1, &last_oh);

	if (rc == 0)
		rc = daos_tx_open(a->array->coh, &th, DAOS_TF_COND_AT_COMMIT, NULL);
	if (rc != 0)
		return rc;
	rc = crossing_commit(a, th);
	(void)daos_tx_close(th, NULL);
	return rc;
}

/* ---- appending ---- */

/** The groups answer one after the other. So an end at a border may lie inside a new record, which a second query shows. */
static int
end_find(struct append *a)
{
	uint64_t before;
	int      rc;

	a->off = 0;
	do {
		before = a->off;
		rc = daos_array_get_size(a->oh, DAOS_TX_NONE, &a->off, NULL);
	} while (rc == 0 && a->off != before && a->off % a->array->chunk_cells == 0);
	return rc;
}

static bool
is_overtaken(int rc)
{
	return rc == -DER_EXIST || rc == -DER_NONEXIST || rc == -DER_TX_RESTART;
}

/** A record within one chunk. After a long outage the engines have forgotten the request, but its receipt tells the outcome. */
static int
inner_write(const struct append *a)
{
	const struct client_array_receipt *receipt = a->array->receipt;
	int                                rc = piece_write(a, DAOS_TX_NONE, 0);

	return rc == -DER_TX_UNCERTAIN && receipt != NULL ? receipt_find(a->array, receipt) : rc;
}

static int
append_try(struct append *a)
{
	return piece_bytes(a, 0) == a->bytes && !begins_at_border(a, 0) ? inner_write(a) : crossing_write(a);
}

int
client_array_append(daos_handle_t oh, const void *buf, size_t bytes, uint64_t *off, int (*verify)(void *arg), void *arg)
{
	struct append a = {.array = client_array_get(client_current(), oh), .oh = oh, .buf = buf, .bytes = bytes, .off = *off};
	int           rc;

	if (a.array == NULL)
		return -DER_NO_HDL;
	if (!client_array_is_bytes(a.array) || bytes == 0 || bytes > record_bytes_max(a.array))
		rc = -DER_INVAL;
	else
		rc = a.off == CLIENT_ARRAY_END_UNKNOWN ? -DER_EXIST : append_try(&a);
	for (unsigned try_nr = 0; is_overtaken(rc); try_nr++) {
		rc = try_nr < PAUSE_AFTER_NR ? 0 : wait_a_little(try_nr - PAUSE_AFTER_NR);
		if (rc == 0)
			rc = end_find(&a) ?: verify(arg);
		if (rc == 0)
			rc = append_try(&a);
	}
	client_array_put(a.array);
	*off = a.off;
	return rc;
}

int
client_array_receipt_redeem(daos_handle_t oh, const struct client_array_receipt *receipt, size_t *bytes)
{
	struct client_array *array = client_array_get(client_current(), oh);
	int                  rc;

	if (array == NULL)
		return -DER_NO_HDL;
	rc = receipt_find(array, receipt);
	*bytes = MIN_OF(*bytes, record_bytes_max(array));
	client_array_put(array);
	return rc;
}

/* ---- changing the size beside appends ---- */

/** EXIST: behind @size there is a hole, and then data from the border of a chunk on */
static int
stray_find(struct client_array *array, daos_handle_t oh, uint64_t size)
{
	uint64_t end = 0, hole = size, data = size;
	int      rc = daos_array_get_size(oh, DAOS_TX_NONE, &end, NULL);

	if (rc != 0 || end <= size || (end - 1) / array->chunk_cells == size / array->chunk_cells)
		return rc == -DER_IO ? 0 : rc;        /* Lost keys hide the end from appends, too. */
	while (rc == 0 && data == hole && data < end) /* An append may fill the hole between the two searches. */
		rc = client_array_seek(oh, data, false, &hole) ?: client_array_seek(oh, hole, true, &data);
	if (rc == 0 && data > hole && data % array->chunk_cells == 0)
		return -DER_EXIST;
	return rc == -DER_NONEXIST ? 0 : rc;
}

int
client_array_truncate(daos_handle_t oh, uint64_t size, struct array_size_vouchers *vouchers)
{
	struct client_array *array = client_array_get(client_current(), oh);
	int                  rc = array == NULL ? -DER_NO_HDL : -DER_EXIST;

	if (array != NULL && vouchers != NULL && vouchers->last.state == DC_VOUCHER_DONE)
		rc = 0;
	for (unsigned nr = 0; rc == -DER_EXIST && nr < CUT_NR_MAX; nr++)
		rc = client_array_resize(oh, size, nr == 0 ? vouchers : NULL) ?: stray_find(array, oh, size);
	client_array_put(array);
	return rc == -DER_EXIST ? 0 : rc;
}

int
client_array_extend(daos_handle_t oh, uint64_t size, struct array_size_vouchers *vouchers)
{
	static char          zero;
	struct client_array *array = client_array_get(client_current(), oh);
	uint64_t             dkey_nr, end = 0;
	daos_recx_t          recx = {.rx_nr = 1};
	daos_iod_t           iod = {
			  .iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 1, .iod_recxs = &recx};
	d_iov_t       dkey, iov;
	d_sg_list_t   sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_obj_rw_t args = {
		.th = DAOS_TX_NONE, .dkey = &dkey, .nr = 1, .iods = &iod, .sgls = &sgl};
	int rc = array == NULL ? -DER_NO_HDL : daos_array_get_size(oh, DAOS_TX_NONE, &end, NULL);

	if (rc == 0 && end < size && (vouchers == NULL || vouchers->last.state != DC_VOUCHER_DONE)) {
		dkey_nr = (size - 1) / array->chunk_cells + 1;
		recx.rx_idx = (size - 1) % array->chunk_cells;
		d_iov_set(&dkey, &dkey_nr, sizeof(dkey_nr));
		client_array_akey(&iod.iod_name);
		d_iov_set(&iov, &zero, 1);
		rc = array_chunk_prepare(array, dkey_nr, &args.oh);
		if (rc == 0)
			rc = client_run_with(dc_obj_update_beyond_task, &args, sizeof(args),
					     vouchers == NULL ? NULL : &vouchers->last);
		rc = rc == -DER_EXIST ? 0 : rc; /* somebody was faster */
	}
	client_array_put(array);
	return rc;
}
