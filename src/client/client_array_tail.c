/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Progressive arrays: chunk 0 is in a narrow object, the head, and all later chunks are in a wide one, the tail. A spread mark in
 * the head says that the tail may have data. docs/internals/small-files.md explains the rules:
 *
 *   - The mark is stored before the tail is written.
 *   - Only the destruction of the array removes the mark. A handle may therefore remember the mark, but never its absence.
 *   - The tail is destroyed before the head.
 *
 * The mark is record 0 of the dkey that chunk 1 has in the tail, so one query of the head finds either the mark or the array's end.
 */
#define D_LOGFAC LOG_FAC_ARRAY
#include <daos_errno.h>
#include <stdlib.h>
#include "client/client_array.h"
#include "object/client/obj_client.h"
#include "placement/pl_class.h"

#define SALT_SHIFT   32 /* in daos_obj_id_t::lo */
#define GROUPS_SHIFT 40
#define REDUN_SHIFT  56

#define TAIL_CLOSED UINT64_MAX /* in client_array::tail_cookie */

/* ---- IDs ---- */

bool
client_array_is_head(daos_obj_id_t oid)
{
	return daos_obj_id2type(oid) == DAOS_OT_ARRAY && oid.lo >> REDUN_SHIFT != 0;
}

bool
client_array_is_tail(daos_obj_id_t oid)
{
	return daos_obj_id2type(oid) == DAOS_OT_ARRAY_BYTE && oid.lo >> REDUN_SHIFT != 0;
}

daos_obj_id_t
client_array_head_id(daos_obj_id_t number, daos_oclass_id_t head_cid, daos_oclass_id_t tail_cid, uint8_t salt)
{
	D_ASSERT(number.lo <= UINT32_MAX && tail_cid >> OC_REDUN_SHIFT != 0);
	number.lo |= (uint64_t)(tail_cid >> OC_REDUN_SHIFT) << REDUN_SHIFT;
	number.lo |= (uint64_t)(uint16_t)tail_cid << GROUPS_SHIFT | (uint64_t)salt << SALT_SHIFT;
	pl_oid_set(&number, DAOS_OT_ARRAY, head_cid);
	return number;
}

daos_obj_id_t
client_array_tail_of(daos_obj_id_t head)
{
	D_ASSERT(client_array_is_head(head));
	pl_oid_set(&head, DAOS_OT_ARRAY_BYTE,
		   (daos_oclass_id_t)(head.lo >> REDUN_SHIFT) << OC_REDUN_SHIFT | (uint16_t)(head.lo >> GROUPS_SHIFT));
	return head;
}

/* ---- the handle of the tail ---- */

/** The tail is opened on first use, because its layout is expensive in a large pool. */
static int
tail_open(struct client_array *array, daos_handle_t *ret_oh)
{
	daos_obj_open_t args = {.coh = array->coh, .oid = client_array_tail_of(array->oid), .mode = array->mode, .oh = ret_oh};
	uint64_t        cookie = array->tail_cookie;
	int             rc;

	if (cookie == 0) {
		rc = dc_obj_open(array->cl, &args);
		if (rc == 0)
			dc_obj_set_decided_at(array->cl, *ret_oh, array->decided_at);
		if (rc != 0 || atomic_compare_exchange_strong(&array->tail_cookie, &cookie, ret_oh->cookie))
			return rc;
		(void)!dc_hdl_delete(array->cl, *ret_oh, DAOS_HTYPE_OBJ); /* another thread has opened or closed it meanwhile */
	}
	ret_oh->cookie = cookie;
	return cookie == TAIL_CLOSED ? -DER_NO_HDL : 0;
}

void
array_tail_close(struct client_array *array)
{
	daos_handle_t oh = {atomic_exchange(&array->tail_cookie, TAIL_CLOSED)};

	if (oh.cookie != 0 && oh.cookie != TAIL_CLOSED)
		(void)!dc_hdl_delete(array->cl, oh, DAOS_HTYPE_OBJ);
}

daos_epoch_t
array_tail_changed_at(struct client_array *array)
{
	daos_handle_t oh = {array->tail_cookie};
	daos_epoch_t  epoch = 0;

	return oh.cookie != 0 && oh.cookie != TAIL_CLOSED && dc_obj_changed_at(array->cl, oh, &epoch) == 0 ? epoch : 0;
}

void
client_array_set_decided_at(daos_handle_t oh, daos_epoch_t epoch)
{
	struct client_array *array = client_array_get(client_current(), oh);

	if (array == NULL)
		return;
	D_ASSERT(array->tail_cookie == 0);
	array->decided_at = epoch;
	dc_obj_set_decided_at(array->cl, array->oh, epoch);
	client_array_put(array);
}

int
array_chunk_object(struct client_array *array, uint64_t dkey, daos_handle_t *ret_oh)
{
	*ret_oh = array->oh;
	return array_is_in_tail(array, dkey) ? tail_open(array, ret_oh) : 0;
}

/** A transaction can still be aborted, so a mark that it has written or seen is not remembered. */
static void
mark_remember(struct client_array *array, daos_handle_t th)
{
	if (daos_handle_is_inval(th))
		array->is_spread = true;
}

/* ---- storing the mark ---- */

struct mark_write {
	struct client_array *array;
	daos_handle_t        th;
	client_part_cb_t     done;
	void                *arg;
	uint64_t             dkey;
	uint8_t              value;
	d_iov_t              dkey_iov, iov;
	daos_recx_t          recx;
	daos_iod_t           iod;
	d_sg_list_t          sgl;
};

static void
mark_written(void *arg, int rc)
{
	struct mark_write mark = *(struct mark_write *)arg;

	free(arg);
	if (rc == 0)
		mark_remember(mark.array, mark.th);
	mark.done(mark.arg, rc);
}

int
array_mark_start(tse_task_t *parent, struct client_array *array, daos_handle_t th, client_part_cb_t done, void *arg)
{
	struct mark_write *mark;
	daos_obj_rw_t      args = {.oh = array->oh, .th = th, .nr = 1};
	daos_handle_t      tail;
	int                rc = tail_open(array, &tail); /* if the tail does not fit the pool, the head must stay readable */

	if (rc != 0)
		return rc;
	mark = malloc(sizeof(*mark));
	if (mark == NULL)
		return -DER_NOMEM;
	*mark = (struct mark_write){
		.array = array, .th = th, .done = done, .arg = arg, .dkey = ARRAY_DKEY_MARK, .value = 1, .recx = {.rx_nr = 1}};
	mark->iod = (daos_iod_t){.iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 1, .iod_recxs = &mark->recx};
	mark->sgl = (d_sg_list_t){.sg_nr = 1, .sg_iovs = &mark->iov};
	client_array_akey(&mark->iod.iod_name);
	d_iov_set(&mark->dkey_iov, &mark->dkey, sizeof(mark->dkey));
	d_iov_set(&mark->iov, &mark->value, sizeof(mark->value));
	args.dkey = &mark->dkey_iov;
	args.iods = &mark->iod;
	args.sgls = &mark->sgl;
	rc = client_part_start(parent, dc_obj_update_task, &args, sizeof(args), mark_written, mark);
	if (rc != 0)
		free(mark);
	return rc;
}

/* ---- finding the mark and the end ---- */

/** The queries in their order. Each one is sent only if the ones before it have not found the end. */
enum end_step {
	END_OF_HEAD,    /* finds the end of an array without the mark */
	END_OF_TAIL,    /* finds the end unless the tail is empty */
	END_OF_CHUNK_0, /* looks in front of the mark */
};

struct end_find {
	tse_task_t          *parent;
	struct client_array *array;
	daos_handle_t        th;
	struct array_wanted  wanted;
	client_part_cb_t     done;
	void                *arg;
	enum end_step        step;
	daos_epoch_t         newest; /* of all queries so far */
	uint64_t             used;   /* the sum of all queries so far */

	uint64_t     dkey, step_used; /* the results of one query */
	daos_epoch_t step_newest;
	daos_recx_t  recx;
	d_iov_t      dkey_iov, akey_iov;
};

static void end_answered(void *arg, int rc);

static int
end_ask(struct end_find *find, enum end_step step)
{
	dc_obj_query_used_t args = {.query = {.th = find->th,
					      .dkey = &find->dkey_iov,
					      .akey = &find->akey_iov,
					      .recx = &find->recx,
					      .max_epoch = &find->step_newest,
					      .flags = DAOS_GET_MAX | DAOS_GET_RECX | (step == END_OF_CHUNK_0 ? 0 : DAOS_GET_DKEY)},
				    .ret_used = &find->step_used};
	int                 rc = array_chunk_object(find->array, step == END_OF_TAIL ? ARRAY_DKEY_MARK : 1, &args.query.oh);

	if (rc != 0)
		return rc;
	find->step = step;
	find->dkey = 1;
	find->recx = (daos_recx_t){0};
	find->step_used = find->step_newest = 0;
	d_iov_set(&find->dkey_iov, &find->dkey, sizeof(find->dkey));
	client_array_akey(&find->akey_iov);
	if (find->wanted.used != NULL)
		return client_part_start(find->parent, dc_obj_query_used_task, &args, sizeof(args), end_answered, find);
	return client_part_start(find->parent, dc_obj_query_key_task, &args.query, sizeof(args.query), end_answered, find);
}

static void
end_report(const struct end_find *find, bool is_spread)
{
	const struct array_wanted *wanted = &find->wanted;
	uint64_t                   size = 0;

	if (find->recx.rx_nr > 0 && find->dkey != ARRAY_DKEY_ATTR)
		size = (find->dkey - 1) * find->array->chunk_cells + find->recx.rx_idx + find->recx.rx_nr;
	if (wanted->is_spread != NULL)
		*wanted->is_spread = is_spread;
	if (wanted->is_unwritten != NULL)
		*wanted->is_unwritten = !is_spread && find->recx.rx_nr == 0 && find->newest == 0;
	if (wanted->size != NULL)
		*wanted->size = size;
	if (wanted->newest != NULL)
		*wanted->newest = find->newest;
	if (wanted->used != NULL)
		*wanted->used = MIN_OF(find->used, size);
}

/** Takes the results of a query. Returns 1 if it has sent the next one. */
static int
end_advance(struct end_find *find)
{
	bool finds_mark = find->step == END_OF_HEAD && find->recx.rx_nr > 0 && find->dkey >= ARRAY_DKEY_MARK;
	int  rc;

	find->newest = MAX_OF(find->newest, find->step_newest);
	find->used += find->step_used - (finds_mark && find->step_used > 0);
	if (finds_mark)
		mark_remember(find->array, find->th);
	if (finds_mark && find->wanted.size != NULL) {
		rc = end_ask(find, END_OF_TAIL);
	} else if (find->step == END_OF_TAIL && find->recx.rx_nr == 0) {
		rc = end_ask(find, END_OF_CHUNK_0);
	} else {
		end_report(find, finds_mark || find->step != END_OF_HEAD);
		return 0;
	}
	return rc == 0 ? 1 : rc;
}

static void
end_answered(void *arg, int rc)
{
	struct end_find *find = arg;
	client_part_cb_t done = find->done;
	void            *done_arg = find->arg;

	if (rc == 0 || rc == -DER_NONEXIST)
		rc = end_advance(find);
	if (rc == 1)
		return;
	free(find);
	done(done_arg, rc);
}

int
array_end_find(tse_task_t *parent, struct client_array *array, daos_handle_t th, struct array_wanted wanted, client_part_cb_t done,
	       void *arg)
{
	struct end_find *find = malloc(sizeof(*find));
	bool             skips_head = array->is_spread && wanted.size != NULL && wanted.newest == NULL && wanted.used == NULL;
	int              rc;

	D_ASSERT(client_array_is_head(array->oid));
	D_ASSERT(wanted.size != NULL || (wanted.newest == NULL && wanted.used == NULL));
	if (find == NULL)
		return -DER_NOMEM;
	*find = (struct end_find){.parent = parent, .array = array, .th = th, .wanted = wanted, .done = done, .arg = arg};
	rc = end_ask(find, skips_head ? END_OF_TAIL : END_OF_HEAD);
	if (rc != 0)
		free(find);
	return rc;
}

/* ---- the same for callers that wait ---- */

struct mark_args {
	struct client_array *array;
	bool                *ret_is_spread; /* NULL: the mark is to be stored */
};

static void
mark_task_end(void *task, int rc)
{
	tse_task_complete(task, rc);
	tse_task_decref(task);
}

static int
mark_task(tse_task_t *task)
{
	const struct mark_args *args = dc_task_get_args(task);
	struct array_wanted     wanted = {.is_spread = args->ret_is_spread};
	int                     rc;

	tse_task_addref(task);
	if (wanted.is_spread == NULL)
		rc = array_mark_start(task, args->array, DAOS_TX_NONE, mark_task_end, task);
	else
		rc = array_end_find(task, args->array, DAOS_TX_NONE, wanted, mark_task_end, task);
	if (rc != 0)
		mark_task_end(task, rc);
	return rc;
}

int
array_mark_find(struct client_array *array, bool *ret_is_spread)
{
	struct mark_args args = {array, ret_is_spread};

	*ret_is_spread = array->is_spread;
	return *ret_is_spread ? 0 : client_run(mark_task, &args, sizeof(args), NULL);
}

int
array_chunk_prepare(struct client_array *array, uint64_t dkey, daos_handle_t *ret_oh)
{
	struct mark_args args = {.array = array};
	int              rc = 0;

	if (array_is_in_tail(array, dkey) && !array->is_spread)
		rc = client_run(mark_task, &args, sizeof(args), NULL);
	return rc != 0 ? rc : array_chunk_object(array, dkey, ret_oh);
}

int
client_array_restore_mark(daos_handle_t oh, bool stores, bool *ret_was_missing)
{
	struct client_array *array = client_array_get(client_current(), oh);
	uint64_t             dkey_nr = 0;
	daos_recx_t          recx = {0};
	d_iov_t              dkey, akey;
	daos_handle_t        tail;
	bool                 is_spread = false;
	int                  rc = array == NULL ? -DER_NO_HDL : array_mark_find(array, &is_spread);

	d_iov_set(&dkey, &dkey_nr, sizeof(dkey_nr));
	client_array_akey(&akey);
	if (rc == 0 && !is_spread)
		rc = tail_open(array, &tail);
	if (rc == 0 && !is_spread)
		rc = daos_obj_query_key(tail, DAOS_TX_NONE, DAOS_GET_MAX | DAOS_GET_DKEY | DAOS_GET_RECX, &dkey, &akey, &recx,
					NULL);
	*ret_was_missing = rc == 0 && recx.rx_nr > 0;
	if (*ret_was_missing && stores)
		rc = array_chunk_prepare(array, ARRAY_DKEY_MARK, &tail);
	client_array_put(array);
	return rc;
}

/* ---- destroying ---- */

struct array_destroy {
	tse_task_t          *task;  /* a reference */
	struct client_array *array; /* a reference */
	daos_handle_t        th;
	bool                 is_spread, is_unwritten;
};

static void
destroy_end(void *arg, int rc)
{
	struct array_destroy *destroy = arg;
	tse_task_t           *task = destroy->task;

	client_array_put(destroy->array);
	free(destroy);
	mark_task_end(task, rc == -DER_NONEXIST ? 0 : rc);
}

/** With the condition, shards without data have nothing to write. In a transaction it would cost a request. */
static void
destroy_object(struct array_destroy *destroy, uint64_t dkey, client_part_cb_t done)
{
	daos_obj_punch_t args = {.th = destroy->th, .flags = daos_handle_is_inval(destroy->th) ? DAOS_COND_PUNCH : 0};
	int              rc = array_chunk_object(destroy->array, dkey, &args.oh);

	if (rc == 0)
		rc = client_part_start(destroy->task, dc_obj_punch_task, &args, sizeof(args), done, destroy);
	if (rc != 0)
		destroy_end(destroy, rc);
}

static void
destroy_head(void *arg, int rc)
{
	struct array_destroy *destroy = arg;

	if (rc != 0 && rc != -DER_NONEXIST) {
		destroy_end(destroy, rc);
		return;
	}
	destroy->array->is_spread = false;
	destroy_object(destroy, 1, destroy_end);
}

/**
 * An array that was never written has no object to punch. A transaction punches it all the same, to conflict with writers.
 * So does a read-only handle, to get its error.
 */
static bool
destroy_needs_punch(const struct array_destroy *destroy)
{
	const struct client_array *array = destroy->array;

	return !destroy->is_unwritten || array->is_spread || daos_handle_is_valid(destroy->th) || !(array->mode & DAOS_OO_RW);
}

static void
destroy_tail(void *arg, int rc)
{
	struct array_destroy *destroy = arg;

	if ((rc == 0 && destroy->is_spread) || rc == -DER_IO) /* A head that has lost keys may have a tail. */
		destroy_object(destroy, ARRAY_DKEY_MARK, destroy_head);
	else if (rc == 0 && !destroy_needs_punch(destroy))
		destroy_end(destroy, 0);
	else
		destroy_head(destroy, rc);
}

int
array_destroy_progressive(tse_task_t *task, struct client_array *array, daos_handle_t th)
{
	struct array_destroy *destroy = malloc(sizeof(*destroy));
	struct array_wanted   wanted;
	int                   rc;

	if (destroy == NULL) {
		client_array_put(array);
		tse_task_complete(task, -DER_NOMEM);
		return -DER_NOMEM;
	}
	tse_task_addref(task);
	*destroy = (struct array_destroy){.task = task, .array = array, .th = th};
	wanted = (struct array_wanted){.is_spread = &destroy->is_spread, .is_unwritten = &destroy->is_unwritten};
	rc = array_end_find(task, array, th, wanted, destroy_tail, destroy);
	if (rc != 0)
		destroy_end(destroy, rc);
	return rc;
}
