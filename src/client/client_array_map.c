/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Where an array has data, and how much of it: for files with holes. */
#define D_LOGFAC LOG_FAC_ARRAY
#include <stdlib.h>
#include <daos_errno.h>
#include "client/client_array.h"
#include "object/client/obj_client.h"

#define MAP_NR 512 /* runs asked for at once */

/* ---- how much ---- */

struct usage_args {
	daos_handle_t              oh;
	struct client_array_usage *ret_usage;
};

struct usage_get {
	tse_task_t                *task;  /* a reference */
	struct client_array       *array; /* a reference */
	struct client_array_usage  usage;
	struct client_array_usage *ret_usage;
	uint64_t                   dkey; /* of the last chunk */
	d_iov_t                    dkey_iov, akey_iov;
	daos_recx_t                recx; /* the last extent */
};

static void
usage_end(void *arg, int rc)
{
	struct usage_get *get = arg;
	tse_task_t       *task = get->task;

	D_ASSERT(rc != 0 || get->array != NULL);
	if (rc == 0 && get->recx.rx_nr > 0 && get->dkey != ARRAY_DKEY_ATTR)
		get->usage.size =
			(get->dkey - 1) * get->array->chunk_cells + get->recx.rx_idx + get->recx.rx_nr;
	if (rc == -DER_NONEXIST) /* nothing is there, but there may have been a change */
		rc = 0;
	get->usage.used = MIN_OF(get->usage.used, get->usage.size);
	if (rc == 0) {
		*get->ret_usage = get->usage;
		atomic_store(&get->array->seen_at, get->usage.newest);
	}
	client_array_put(get->array);
	free(get);
	tse_task_complete(task, rc);
	tse_task_decref(task);
}

static int
usage_ask(struct usage_get *get)
{
	dc_obj_query_used_t args = {.ret_used = &get->usage.used};

	if (get->array->is_progressive) {
		struct array_wanted wanted = {.size = &get->usage.size, .used = &get->usage.used, .newest = &get->usage.newest};

		return array_end_find(get->task, get->array, DAOS_TX_NONE, wanted, usage_end, get);
	}
	d_iov_set(&get->dkey_iov, &get->dkey, sizeof(get->dkey));
	client_array_akey(&get->akey_iov);
	args.query = (daos_obj_query_key_t){.oh = get->array->oh,
					    .th = DAOS_TX_NONE,
					    .dkey = &get->dkey_iov,
					    .akey = &get->akey_iov,
					    .recx = &get->recx,
					    .max_epoch = &get->usage.newest,
					    .flags = DAOS_GET_MAX | DAOS_GET_DKEY | DAOS_GET_RECX};
	return client_part_start(get->task, dc_obj_query_used_task, &args, sizeof(args), usage_end,
				 get);
}

static int
usage_task(tse_task_t *task)
{
	struct usage_args *args = dc_task_get_args(task);
	struct usage_get  *get = calloc(1, sizeof(*get));
	int                rc;

	if (get == NULL) {
		tse_task_complete(task, -DER_NOMEM);
		return -DER_NOMEM;
	}
	tse_task_addref(task);
	get->task = task;
	get->ret_usage = args->ret_usage;
	get->array = client_array_get(dc_task2client(task), args->oh);
	rc = get->array == NULL ? -DER_NO_HDL : usage_ask(get);
	if (rc != 0)
		usage_end(get, rc);
	return rc;
}

int
client_array_get_usage(daos_handle_t oh, struct client_array_usage *ret_usage, daos_event_t *ev)
{
	struct usage_args args = {.oh = oh, .ret_usage = ret_usage};

	return client_run(usage_task, &args, sizeof(args), ev);
}

int
client_array_seen_at(daos_handle_t oh, daos_epoch_t *ret_epoch)
{
	struct client_array *array = client_array_get(client_current(), oh);

	if (array == NULL)
		return -DER_NO_HDL;
	*ret_epoch = atomic_load(&array->seen_at);
	client_array_put(array);
	return 0;
}

void
client_array_note_seen(daos_handle_t oh, daos_epoch_t epoch)
{
	struct client_array *array = client_array_get(client_current(), oh);

	if (array != NULL)
		atomic_store(&array->seen_at, epoch);
	client_array_put(array);
}

/* ---- where ---- */

/** Go on from *at, in @runs that are known up to @next. True: what is looked for is there. */
static bool
seek_in(const daos_recx_t *runs, uint32_t nr, uint64_t next, bool data, uint64_t *at)
{
	for (uint32_t i = 0; i < nr; i++) {
		uint64_t end = runs[i].rx_idx + runs[i].rx_nr;

		if (end <= *at)
			continue;
		if (data) {
			*at = MAX_OF(*at, runs[i].rx_idx);
			return true;
		}
		if (runs[i].rx_idx > *at)
			return true;
		*at = end;
	}
	if (*at < next && !data)
		return true;
	*at = MAX_OF(*at, next);
	return false;
}

/** Cuts the map of a head at @end, the end of chunk 0. What the head has behind it is the spread mark. */
static void
map_cut(daos_recx_t *runs, uint32_t *nr, uint64_t *next, uint64_t end)
{
	while (*nr > 0 && runs[*nr - 1].rx_idx >= end)
		(*nr)--;
	if (*nr > 0)
		runs[*nr - 1].rx_nr = MIN_OF(runs[*nr - 1].rx_nr, end - runs[*nr - 1].rx_idx);
	*next = MIN_OF(*next, end);
}

/** Where the array has data, from @from on: at most MAP_NR @runs, known up to *ret_next. */
static int
map_ask(struct client_array *array, uint64_t from, daos_recx_t *runs, uint32_t *nr,
	uint64_t *ret_next)
{
	d_iov_t      akey;
	dc_obj_map_t args = {.th = DAOS_TX_NONE,
			     .akey = &akey,
			     .chunk_cells = array->chunk_cells,
			     .from = from,
			     .runs = runs,
			     .nr = nr,
			     .ret_next = ret_next};
	uint64_t     dkey = from < args.chunk_cells ? 1 : ARRAY_DKEY_MARK;
	bool         may_have_data = true;
	int          rc = array_is_in_tail(array, dkey) ? array_mark_find(array, &may_have_data) : 0;

	D_ASSERT(*nr > 0 && *nr <= MAP_NR);
	client_array_akey(&akey);
	if (rc != 0 || !may_have_data) {
		*nr = 0;
		*ret_next = UINT64_MAX;
		return rc;
	}
	rc = array_chunk_object(array, dkey, &args.oh);
	if (rc == 0)
		rc = client_run(dc_obj_map_task, &args, sizeof(args), NULL);
	if (rc == 0 && array->is_progressive && dkey == 1)
		map_cut(runs, nr, ret_next, args.chunk_cells);
	return rc;
}

int
client_array_seek(daos_handle_t oh, uint64_t from, bool data, uint64_t *ret_cell)
{
	struct client_array *array = client_array_get(client_current(), oh);
	daos_recx_t         *runs = calloc(MAP_NR, sizeof(*runs));
	uint64_t             next = 0;
	uint32_t             nr;
	bool                 found = false;
	int                  rc = array == NULL ? -DER_NO_HDL : runs == NULL ? -DER_NOMEM
									     : 0;

	while (rc == 0 && !found && next != UINT64_MAX) {
		nr = data ? 1 : MAP_NR;
		rc = map_ask(array, from, runs, &nr, &next);
		if (rc == 0)
			found = seek_in(runs, nr, next, data, &from);
	}
	if (rc == 0 && !found)
		rc = -DER_NONEXIST;
	if (rc == 0)
		*ret_cell = from;
	client_array_put(array);
	free(runs);
	return rc;
}

int
client_array_missing(daos_handle_t oh, uint64_t from, uint64_t len, uint64_t *ret_cells)
{
	struct client_array *array = client_array_get(client_current(), oh);
	daos_recx_t         *runs = calloc(MAP_NR, sizeof(*runs));
	uint64_t             end = from + len, missing = len, next = 0;
	uint32_t             nr;
	int                  rc = array == NULL ? -DER_NO_HDL : runs == NULL ? -DER_NOMEM
									     : 0;

	while (rc == 0 && from < end && next != UINT64_MAX) {
		nr = MAP_NR;
		rc = map_ask(array, from, runs, &nr, &next);
		for (uint32_t i = 0; rc == 0 && i < nr && runs[i].rx_idx < end; i++)
			missing -= MIN_OF(runs[i].rx_idx + runs[i].rx_nr, end) -
				   MAX_OF(runs[i].rx_idx, from);
		from = next;
	}
	if (rc == 0)
		*ret_cells = missing;
	client_array_put(array);
	free(runs);
	return rc;
}
