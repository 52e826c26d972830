/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Appending to an array of bytes, by any number of clients at once. Nothing stores where the array
 * ends, and no lock is taken: an append looks for the end, then writes there on the condition that
 * the chunk still ends there. Of those who saw the same end one is the first, and the others look
 * again.
 *
 * Bytes that cross the border of a chunk are two requests, often to two targets. The first one,
 * which decides about the place, leaves a note beside its bytes:
 *
 *     dkey of the chunk, akey "append", single value, 1 byte: these bytes go on in the next chunk
 *
 * Whoever finds the end exactly at a border, and the note before it, waits for the rest. The note
 * is removed after that. When a client dies in between, the others wait REST_WAIT_NS once and go on
 * behind what there is. Should it not be dead but slow, it finds the place taken, and appends the
 * rest behind: nothing is overwritten, and there are no holes.
 */
#define D_LOGFAC LOG_FAC_ARRAY
#include <stdlib.h>
#include <daos_errno.h>
#include "base/log.h"
#include "client/client_array.h"
#include "object/obj_client.h"
#include "platform/platform.h"

#define REST_WAIT_NS   (2 * NSEC_PER_SEC)
#define PAUSE_US_MIN   200
#define PAUSE_US_MAX   20000
#define PAUSE_AFTER_NR 4 /* tries; before that the next one is made at once */

struct append {
	struct client_array *array;
	daos_handle_t        oh; /* of the array */
	const char          *buf;
	size_t               left;
	unsigned             try_nr;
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

/* ---- the note that an append goes on in the next chunk ---- */

static void
note_akey(d_iov_t *akey)
{
	static char name[] = "append";

	d_iov_set(akey, name, sizeof(name) - 1);
}

static int
note_find(struct client_array *array, uint64_t chunk, bool *ret_found)
{
	uint64_t   dkey_nr = chunk + 1;
	daos_iod_t iod = {.iod_type = DAOS_IOD_SINGLE, .iod_size = DAOS_REC_ANY, .iod_nr = 1};
	d_iov_t    dkey;
	daos_handle_t oh;
	int           rc = array_chunk_object(array, dkey_nr, &oh);

	d_iov_set(&dkey, &dkey_nr, sizeof(dkey_nr));
	note_akey(&iod.iod_name);
	if (rc == 0)
		rc = daos_obj_fetch(oh, DAOS_TX_NONE, 0, &dkey, 1, &iod, NULL, NULL, NULL);
	*ret_found = rc == 0 && iod.iod_size != 0;
	return rc;
}

/** One that stays makes others wait once, should the array be cut at this border: not worth an
 * error. */
static void
note_remove(struct client_array *array, uint64_t chunk)
{
	uint64_t dkey_nr = chunk + 1;
	d_iov_t  dkey, akey;
	daos_handle_t oh;
	int           rc = array_chunk_object(array, dkey_nr, &oh);

	d_iov_set(&dkey, &dkey_nr, sizeof(dkey_nr));
	note_akey(&akey);
	if (rc == 0)
		rc = daos_obj_punch_akeys(oh, DAOS_TX_NONE, 0, &dkey, 1, &akey, NULL);
	if (rc != 0)
		D_DEBUG("the note of an append stays: " DF_RC "\n", DP_RC(rc));
}

/* ---- finding the end ---- */

/** The end, when no append is about to go on there. */
static int
end_find(struct append *a, uint64_t *ret_end)
{
	uint64_t chunk_cells = a->array->chunk_cells, begin_ns = plat_now_ns(), seen = 0, end;
	unsigned waited_nr = 0;
	bool     note;
	int      rc;

	for (;;) {
		rc = daos_array_get_size(a->oh, DAOS_TX_NONE, &end, NULL);
		if (rc != 0)
			return rc;
		if (end == 0 || end % chunk_cells != 0)
			break;
		rc = note_find(a->array, end / chunk_cells - 1, &note);
		if (rc != 0)
			return rc;
		if (!note)
			break;
		if (end != seen) {
			seen = end;
			begin_ns = plat_now_ns();
		} else if (plat_now_ns() - begin_ns > REST_WAIT_NS) {
			note_remove(a->array, end / chunk_cells - 1);
			break;
		}
		rc = wait_a_little(waited_nr++);
		if (rc != 0)
			return rc;
	}
	*ret_end = end;
	return 0;
}

/* ---- writing there ---- */

/** As many bytes as the chunk has room for. EXIST, NONEXIST: the array does not end at @end. */
static int
piece_write(struct append *a, uint64_t end, size_t *ret_bytes)
{
	static char mark = 1;
	uint64_t    chunk_cells = a->array->chunk_cells, dkey_nr = end / chunk_cells + 1;
	size_t      bytes = MIN_OF(a->left, chunk_cells - end % chunk_cells);
	daos_recx_t recx = {.rx_idx = end % chunk_cells, .rx_nr = bytes};
	daos_iod_t  iods[2] = {
		 {.iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 1, .iod_recxs = &recx},
		 {.iod_type = DAOS_IOD_SINGLE, .iod_size = 1, .iod_nr = 1}};
	d_iov_t       dkey, iovs[2];
	d_sg_list_t   sgls[2] = {{.sg_nr = 1, .sg_iovs = &iovs[0]},
				 {.sg_nr = 1, .sg_iovs = &iovs[1]}};
	daos_obj_rw_t args = {.th = DAOS_TX_NONE, .dkey = &dkey, .nr = bytes < a->left ? 2 : 1, .iods = iods, .sgls = sgls};
	int           rc = array_chunk_prepare(a->array, dkey_nr, &args.oh);

	if (rc != 0)
		return rc;
	D_ASSERT(bytes > 0 && recx.rx_idx + recx.rx_nr <= chunk_cells);
	d_iov_set(&dkey, &dkey_nr, sizeof(dkey_nr));
	client_array_akey(&iods[0].iod_name);
	note_akey(&iods[1].iod_name);
	d_iov_set(&iovs[0], (void *)a->buf, bytes);
	d_iov_set(&iovs[1], &mark, 1);
	rc = client_run(dc_obj_update_at_end_task, &args, sizeof(args), NULL);
	if (rc == 0) {
		a->buf += bytes;
		a->left -= bytes;
		*ret_bytes = bytes;
	}
	return rc;
}

static bool
is_overtaken(int rc)
{
	return rc == -DER_EXIST || rc == -DER_NONEXIST;
}

/** The first piece: it decides where the bytes go. */
static int
begin_at_end(struct append *a, uint64_t *ret_end, size_t *ret_bytes)
{
	int rc;

	do {
		rc = a->try_nr < PAUSE_AFTER_NR ? 0 : wait_a_little(a->try_nr - PAUSE_AFTER_NR);
		if (rc == 0)
			rc = end_find(a, ret_end);
		if (rc == 0)
			rc = piece_write(a, *ret_end, ret_bytes);
		a->try_nr++;
	} while (is_overtaken(rc));
	return rc;
}

/** The chunks behind the first one. The place there is ours, unless others waited for too long. */
static int
go_on(struct append *a, uint64_t end)
{
	int rc = 0;

	while (rc == 0 && a->left > 0) {
		uint64_t chunk = end / a->array->chunk_cells - 1;
		size_t   bytes = 0;

		D_ASSERT(end > 0 && end % a->array->chunk_cells == 0); /* it goes on at a border */
		rc = piece_write(a, end, &bytes);
		note_remove(a->array, chunk);
		if (is_overtaken(rc))
			rc = begin_at_end(a, &end, &bytes);
		end += bytes;
	}
	return rc;
}

int
client_array_append(daos_handle_t oh, const void *buf, size_t bytes, uint64_t *ret_off,
		    size_t *ret_bytes)
{
	struct append a = {.oh = oh, .buf = buf, .left = bytes};
	size_t        first;
	int           rc;

	a.array = client_array_get(client_current(), oh);
	if (a.array == NULL)
		return -DER_NO_HDL;
	if (!client_array_is_bytes(a.array) || bytes == 0) {
		client_array_put(a.array);
		return -DER_INVAL;
	}
	rc = begin_at_end(&a, ret_off, &first);
	if (rc == 0 && a.left > 0)
		rc = go_on(&a, *ret_off + first);
	client_array_put(a.array);
	*ret_bytes = bytes - a.left;
	return *ret_bytes > 0 ? 0 : rc;
}

int
client_array_extend(daos_handle_t oh, uint64_t size)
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

	if (rc == 0 && end < size) {
		dkey_nr = (size - 1) / array->chunk_cells + 1;
		recx.rx_idx = (size - 1) % array->chunk_cells;
		d_iov_set(&dkey, &dkey_nr, sizeof(dkey_nr));
		client_array_akey(&iod.iod_name);
		d_iov_set(&iov, &zero, 1);
		rc = array_chunk_prepare(array, dkey_nr, &args.oh);
		if (rc == 0)
			rc = client_run(dc_obj_update_beyond_task, &args, sizeof(args), NULL);
		rc = rc == -DER_EXIST ? 0 : rc; /* somebody was faster */
	}
	client_array_put(array);
	return rc;
}
