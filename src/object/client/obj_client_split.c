/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Routing the operations of a handle that follows a split (obj_client_split.h).
 *
 * A handle without a split map assumes that there is none, and says so in each request. If an engine refuses that, the client
 * fetches the map and runs the operation again. A map never changes, so the client keeps it for later handles of the same head.
 */
#define D_LOGFAC LOG_FAC_OBJECT
#include "object/client/obj_client_split.h"

#include <daos_api.h>
#include <stdlib.h>

#include "base/log.h"
#include "base/uuid.h"
#include "dc/dc.h"
#include "dc/dc_call.h"
#include "object/obj_check.h"
#include "object/client/obj_client_tx.h"
#include "tse/tse.h"

/** Identifies the state of a head that a map belongs to. A rollback can undo a split. */
struct map_key {
	uuid_t        cont_hdl;
	daos_epoch_t  snap;
	uint64_t      rollback_nr;
	daos_obj_id_t head;
};

struct obj_split_map {
	_Atomic uint32_t ref;
	struct map_key   key;
	uint32_t         nr;
	uint32_t         hashes[];
};

/* ---- maps ---- */

static struct map_key
key_of(const struct dc_obj *head)
{
	struct map_key key = {.snap = head->cont->dc_snap, .rollback_nr = head->cont->dc_rollback_nr, .head = head->oid};

	d_uuid_copy(key.cont_hdl, head->cont->dc_hdl);
	return key;
}

static bool
map_has_key(const struct obj_split_map *map, const struct map_key *key)
{
	return map->key.head.hi == key->head.hi && memcmp(&map->key, key, sizeof(*key)) == 0;
}

void
obj_split_map_put(struct obj_split_map *map)
{
	if (map != NULL && atomic_fetch_sub(&map->ref, 1) == 1)
		free(map);
}

/** Removes the map with @key from the client's cache, and returns its reference or NULL. The caller holds the client's lock. */
static struct obj_split_map *
cache_take(struct obj_client *oc, const struct map_key *key)
{
	for (uint32_t i = 0; i < oc->split_map_nr; i++) {
		struct obj_split_map *map = oc->split_maps[i];

		if (!map_has_key(map, key))
			continue;
		memmove(&oc->split_maps[i], &oc->split_maps[i + 1], (--oc->split_map_nr - i) * sizeof(struct obj_split_map *));
		return map;
	}
	return NULL;
}

/** Takes the caller's reference. The least recently used map goes, because a restarted transaction needs its recent ones. */
static void
cache_add(struct obj_client *oc, struct obj_split_map *map)
{
	if (oc->split_map_nr == OBJ_SPLIT_CACHE_NR)
		obj_split_map_put(cache_take(oc, &oc->split_maps[0]->key));
	oc->split_maps[oc->split_map_nr++] = map;
}

/** Gives @map, which may be NULL, to the handle and to the cache. Takes the caller's reference. The caller holds the lock. */
static void
map_install(struct dc_obj *head, struct obj_split_map *map)
{
	obj_split_map_put(head->split_map);
	head->split_map = map;
	if (map == NULL)
		return;
	map->ref++;
	cache_add(obj_client_of(head->cl), map);
}

/** Takes the caller's reference to @map. NULL makes the client forget the split. */
static void
map_set(struct dc_obj *head, struct obj_split_map *map)
{
	struct obj_client   *oc = obj_client_of(head->cl);
	const struct map_key key = key_of(head);

	pthread_mutex_lock(&oc->lock);
	obj_split_map_put(cache_take(oc, &key));
	map_install(head, map);
	pthread_mutex_unlock(&oc->lock);
}

/** Returns a reference, or NULL if no split is known. The handle keeps a map that it finds in the cache. */
static struct obj_split_map *
map_get(struct dc_obj *head)
{
	struct obj_client    *oc = obj_client_of(head->cl);
	struct obj_split_map *map;
	struct map_key        key;

	if (!head->follows_split)
		return NULL;
	key = key_of(head);
	pthread_mutex_lock(&oc->lock);
	if (head->split_map == NULL || !map_has_key(head->split_map, &key))
		map_install(head, cache_take(oc, &key));
	map = head->split_map;
	if (map != NULL)
		map->ref++;
	pthread_mutex_unlock(&oc->lock);
	return map;
}

static int
hash_compare(const void *a, const void *b)
{
	return (*(const uint32_t *)a > *(const uint32_t *)b) - (*(const uint32_t *)a < *(const uint32_t *)b);
}

static bool
stays_in_head(const struct obj_split_map *map, const daos_key_t *dkey)
{
	uint32_t hash = obj_split_hash(dkey);

	return bsearch(&hash, map->hashes, map->nr, sizeof(hash), hash_compare) != NULL;
}

/* ---- routing ---- */

/** Replaces the reference *@obj to a head by one to its tail. The tail is opened on first use, because its layout is expensive. */
static int
tail_take(struct dc_obj **obj)
{
	struct dc_obj *head = *obj, *tail = head->tail, *opened;

	if (tail == NULL) {
		int rc = dc_obj_open_beside(head, obj_split_tail_of(head->oid), &opened);

		if (rc != 0)
			return rc;
		if (atomic_compare_exchange_strong(&head->tail, &tail, opened))
			tail = opened;
		else
			dc_obj_put(opened);
	}
	dc_obj_get(tail);
	dc_obj_put(head);
	*obj = tail;
	return 0;
}

int
obj_split_holder(struct dc_obj **obj, const daos_key_t *dkey)
{
	struct obj_split_map *map = map_get(*obj);
	bool                  is_in_tail = map != NULL && !stays_in_head(map, dkey);

	obj_split_map_put(map);
	return is_in_tail ? tail_take(obj) : 0;
}

/** Returns the anchor of an operation that goes through all dkeys, and otherwise NULL. */
static daos_anchor_t *
anchor_of(const struct obj_op *op)
{
	const daos_pipeline_run_t *run = op->kind->opc == OBJ_OPC_PIPE ? ((const dc_obj_pipe_t *)op->args)->run : NULL;

	if (op->kind->opc == OBJ_OPC_ENUM_DKEY)
		return ((const daos_obj_list_t *)op->args)->anchor;
	return run != NULL && run->dkey == NULL ? run->anchor : NULL;
}

/** *@ret_dkey is NULL for an operation on the whole object. NOTSUPPORTED: the operation cannot be routed */
static int
dkey_of(const struct obj_op *op, const daos_key_t **ret_dkey)
{
	const daos_obj_punch_t *punch = op->args;

	switch (op->kind->opc) {
	case OBJ_OPC_UPDATE:
	case OBJ_OPC_FETCH:
		*ret_dkey = ((const daos_obj_rw_t *)op->args)->dkey;
		break;
	case OBJ_OPC_ENUM_AKEY:
	case OBJ_OPC_ENUM_RECX:
	case OBJ_OPC_ENUM:
		*ret_dkey = ((const daos_obj_list_t *)op->args)->dkey;
		break;
	case OBJ_OPC_PUNCH_DKEY:
	case OBJ_OPC_PUNCH_AKEY:
		if (op->kind->opc == OBJ_OPC_PUNCH_DKEY && punch->akey_nr != 1)
			return -DER_NOTSUPPORTED;
		*ret_dkey = punch->dkey;
		break;
	case OBJ_OPC_ENUM_DKEY:
	case OBJ_OPC_PIPE:
	case OBJ_OPC_PUNCH:
	case OBJ_OPC_QUERY_KEY:
		*ret_dkey = NULL;
		return op->kind->opc == OBJ_OPC_PIPE && anchor_of(op) == NULL ? -DER_NOTSUPPORTED : 0;
	default:
		return -DER_NOTSUPPORTED;
	}
	return obj_dkey_check(op->obj->oid, *ret_dkey);
}

static int
route_by_map(struct obj_op *op, const struct obj_split_map *map)
{
	const daos_key_t *dkey = NULL;
	int               rc = dkey_of(op, &dkey);

	if (rc != 0)
		return rc;
	if (op->tx != NULL && obj_tx_assumes_unsplit(op->tx, op->obj))
		return -DER_TX_RESTART; /* It would not see its own earlier changes. */
	op->route = dkey == NULL || stays_in_head(map, dkey) ? OBJ_ROUTE_HEAD : OBJ_ROUTE_TAIL;
	return 0;
}

int
obj_split_route(struct obj_op *op)
{
	const daos_anchor_t  *anchor = anchor_of(op);
	struct obj_split_map *map;
	int                   rc = 0;

	if (op->tx == NULL && op->epoch != op->obj->cont->dc_snap) /* The map would have to be that of this epoch. */
		return -DER_NOTSUPPORTED;
	map = map_get(op->obj);
	if (anchor != NULL && dc_obj_anchor_is_in_tail(anchor)) {
		op->route = OBJ_ROUTE_TAIL;
	} else if (map != NULL) {
		rc = route_by_map(op, map);
	} else {
		op->route = OBJ_ROUTE_UNSPLIT;
		op->req_flags |= OBJ_RF_UNSPLIT;
	}
	obj_split_map_put(map);
	return rc == 0 && op->route == OBJ_ROUTE_TAIL ? tail_take(&op->obj) : rc;
}

void
obj_split_finish(struct obj_op *op, int rc)
{
	daos_anchor_t *anchor = anchor_of(op);

	if (anchor == NULL)
		return;
	if (op->route == OBJ_ROUTE_TAIL)
		anchor->da_flags |= OBJ_ANCHOR_IN_TAIL;
	else if (op->route == OBJ_ROUTE_HEAD && rc == 0 && op->part1.sent && daos_anchor_is_eof(anchor) &&
		 !(anchor->da_flags & OBJ_ANCHOR_ONE_GRP))
		*anchor = (daos_anchor_t){.da_flags = OBJ_ANCHOR_IN_TAIL};
}

/* ---- fetching maps after a refusal ---- */

/** The engine does not say which head of a transaction is split, so this asks for the map of each one in turn. */
struct learning {
	struct obj_op        *op; /**< a reference */
	daos_handle_t         oh; /**< the current head, without following its split */
	struct map_key        key;
	struct obj_split_map *map; /**< NULL while its size is being fetched */
	daos_key_t            dkey;
	daos_iod_t            iod;
	d_iov_t               iov;
	d_sg_list_t           sgl;
	uint32_t              nr;
	struct dc_obj       **heads; /**< [nr] references. The last one is the current head. */
};

/** A commit ends, and its transaction restarts. Any other operation runs again, so its task makes a new struct obj_op. */
static void
op_repeat(struct obj_op *op, int rc)
{
	if (rc == 0 && op->kind->opc != OBJ_OPC_TX) {
		tse_task_set_priv_internal(op->task, NULL);
		if (tse_task_reinit_with_delay(op->task, 0) == 0)
			return;
		rc = -DER_CANCELED;
	}
	rc = rc == 0 ? -DER_TX_RESTART : rc;
	tse_task_complete(op->task, op->kind->opc == OBJ_OPC_TX ? op->kind->finish(op, rc) : rc);
}

static void
learning_end(struct learning *l, int rc)
{
	if (l->op->task != NULL) /* NULL: its scheduler has cancelled it */
		op_repeat(l->op, rc);
	obj_op_put(l->op);
	while (l->nr > 0)
		dc_obj_put(l->heads[--l->nr]);
	free(l->heads);
	free(l);
}

static int
map_damaged(const struct learning *l)
{
	D_ERROR("the split map of directory %016lx.%016lx is damaged; restore the directory from a snapshot or a backup",
		l->key.head.hi, l->key.head.lo);
	return -DER_IO;
}

static int
map_allocate(struct learning *l)
{
	size_t bytes = l->iod.iod_size;

	if (bytes == 0 || bytes > OBJ_SPLIT_HASH_NR_MAX * sizeof(uint32_t))
		return map_damaged(l);
	l->map = malloc(sizeof(*l->map) + bytes);
	if (l->map == NULL)
		return -DER_NOMEM;
	*l->map = (struct obj_split_map){.ref = 1, .key = l->key, .nr = (uint32_t)(bytes / sizeof(uint32_t))};
	d_iov_set(&l->iov, l->map->hashes, bytes);
	l->sgl = (d_sg_list_t){.sg_nr = 1, .sg_iovs = &l->iov};
	return 0;
}

static void learning_go_on(struct learning *l);

/** NONEXIST means that the current head has no map. */
static void
head_end(struct learning *l, int rc)
{
	struct dc_obj *head = l->heads[--l->nr];

	if (rc == 0 && (l->iod.iod_size != l->iov.iov_buf_len || !obj_split_map_decode(l->map->hashes, l->iod.iod_size)))
		rc = map_damaged(l);
	if (rc == 0)
		map_set(head, l->map);
	else
		obj_split_map_put(l->map);
	l->map = NULL;
	(void)!dc_hdl_delete(head->cl, l->oh, DAOS_HTYPE_OBJ);
	dc_obj_put(head);
	if (rc == 0 || rc == -DER_NONEXIST)
		learning_go_on(l);
	else
		learning_end(l, rc);
}

static void fetch_start(struct learning *l);

static int
fetch_ended(tse_task_t *task, void *arg)
{
	struct learning *l = *(struct learning **)arg;
	int              rc = l->op->task == NULL ? -DER_CANCELED : task->dt_result;

	if (rc == 0 && l->map == NULL && (rc = map_allocate(l)) == 0)
		fetch_start(l);
	else
		head_end(l, rc);
	return 0;
}

static void
fetch_start(struct learning *l)
{
	tse_task_t *task;
	int         rc = dc_task_create_part(dc_obj_fetch_task, l->op->task, &task);

	if (rc == 0 && (rc = tse_task_register_comp_cb(task, fetch_ended, &l, sizeof(struct learning *))) != 0)
		dc_task_free(task);
	if (rc != 0) {
		head_end(l, rc);
		return;
	}
	obj_split_keys(&l->dkey, &l->iod);
	*(daos_obj_fetch_t *)dc_task_get_args(task) = (daos_obj_fetch_t){.oh = l->oh,
									 .flags = DAOS_COND_DKEY_FETCH,
									 .dkey = &l->dkey,
									 .nr = 1,
									 .iods = &l->iod,
									 .sgls = l->map == NULL ? NULL : &l->sgl};
	(void)dc_task_schedule(task, true); /* errors come to fetch_ended() */
}

static void
learning_go_on(struct learning *l)
{
	struct dc_obj *head = l->nr == 0 ? NULL : l->heads[l->nr - 1], *plain;
	int            rc = head == NULL ? 0 : dc_obj_open_beside(head, head->oid, &plain);

	if (head != NULL && rc == 0) {
		l->key = key_of(head);
		rc = dc_hdl_insert(head->cl, &plain->hlink, &l->oh);
		dc_obj_put(plain);
	}
	if (head != NULL && rc == 0)
		fetch_start(l);
	else
		learning_end(l, rc);
}

void
obj_split_learn(struct obj_op *op)
{
	struct learning *l = calloc(1, sizeof(*l));
	int              rc = 0;

	if (l == NULL) {
		op_repeat(op, -DER_NOMEM);
		return;
	}
	l->op = op;
	op->ref++;
	if (op->kind->opc == OBJ_OPC_TX) {
		rc = obj_tx_unsplit_heads(op->tx, &l->heads, &l->nr);
	} else if (op->route != OBJ_ROUTE_UNSPLIT) {
		rc = -DER_PROTO;
	} else if ((l->heads = malloc(sizeof(struct dc_obj *))) == NULL) {
		rc = -DER_NOMEM;
	} else {
		dc_obj_get(op->obj);
		l->heads[l->nr++] = op->obj;
	}
	if (rc == 0)
		learning_go_on(l);
	else
		learning_end(l, rc);
}

/* ---- handles and anchors ---- */

void
dc_obj_follow_split(struct client *cl, daos_handle_t oh)
{
	struct dc_obj *obj = dc_hdl2obj(cl, oh);

	if (obj == NULL)
		return;
	obj->follows_split = obj_split_is_head(obj->oid);
	dc_obj_put(obj);
}

/** Returns a reference, or NULL. */
static struct obj_split_map *
map_of_handle(struct client *cl, daos_handle_t oh)
{
	struct dc_obj        *obj = dc_hdl2obj(cl, oh);
	struct obj_split_map *map = obj == NULL ? NULL : map_get(obj);

	if (obj != NULL)
		dc_obj_put(obj);
	return map;
}

bool
dc_obj_is_split(struct client *cl, daos_handle_t oh)
{
	struct obj_split_map *map = map_of_handle(cl, oh);
	bool                  is_split = map != NULL;

	obj_split_map_put(map);
	return is_split;
}

void
dc_obj_forget_split(struct client *cl, daos_handle_t oh)
{
	struct dc_obj *obj = dc_hdl2obj(cl, oh);

	if (obj == NULL)
		return;
	map_set(obj, NULL);
	dc_obj_put(obj);
}

void
dc_cont_forget_splits(struct client *cl, daos_handle_t coh)
{
	struct obj_client *oc = obj_client_of(cl);
	struct dc_cont    *cont = dc_hdl2cont(cl, coh);

	if (cont == NULL)
		return;
	pthread_mutex_lock(&oc->lock);
	for (uint32_t i = oc->split_map_nr; i-- > 0;) {
		const struct map_key *key = &oc->split_maps[i]->key;

		if (d_uuid_equal(key->cont_hdl, cont->dc_hdl) && key->snap == cont->dc_snap)
			obj_split_map_put(cache_take(oc, key));
	}
	pthread_mutex_unlock(&oc->lock);
	dc_cont_put(cont);
}

uint32_t
dc_obj_split_part(struct client *cl, daos_handle_t oh, const daos_key_t *dkey)
{
	struct obj_split_map *map = map_of_handle(cl, oh);
	uint32_t              part = 0;

	if (map != NULL && !stays_in_head(map, dkey))
		part = 1 +
		       pl_dkey_group(pl_dkey_hash(obj_split_tail_of(map->key.head), dkey), obj_split_tail_grp_nr(map->key.head));
	obj_split_map_put(map);
	return part;
}

void
dc_obj_anchor_to_part(daos_anchor_t *anchor, uint32_t part)
{
	anchor->da_flags &= ~OBJ_ANCHOR_IN_TAIL;
	if (part == 0)
		return;
	anchor->da_shard = (uint16_t)(part - 1);
	anchor->da_flags |= OBJ_ANCHOR_IN_TAIL;
}

bool
dc_obj_anchor_is_in_tail(const daos_anchor_t *anchor)
{
	return (anchor->da_flags & OBJ_ANCHOR_IN_TAIL) != 0;
}
