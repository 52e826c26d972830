/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/*
 * Open objects. Opening talks to nobody: placement is computed, and an object exists once something
 * was written to it. Any mode opens it; a write is refused through one that is for reading alone,
 * and by the server where the container's handle may not write. An object holds its container, so a
 * container handle may be closed before; the server refuses what comes after.
 */
#define D_LOGFAC LOG_FAC_OBJECT
#include "dc/dc.h"
#include "base/text_parse.h"
#include "dc/dc_call.h"
#include "object/client/obj_client_int.h"

#include <stdlib.h>
#include <daos_errno.h>
#include "base/log.h"
#include "placement/pl_class.h"
#include "platform/platform.h"

/* ---- the module ---- */

static uint64_t
retry_ns_from_env(void)
{
	return text_period_of_env("DAOS_OBJ_RETRY_S", 1000000, OBJ_RETRY_S_DEFAULT) * NSEC_PER_SEC;
}

static int
obj_client_init(struct client *cl)
{
	struct obj_client *oc = calloc(1, sizeof(*oc));

	if (oc == NULL)
		return -DER_NOMEM;
	plat_uuid_generate(oc->uuid);
	pthread_mutex_init(&oc->lock, NULL);
	d_list_init(&oc->changes);
	oc->retry_ns = retry_ns_from_env();
	oc->resend_ns = OBJ_RESEND_NS_MAX;
	client_module_set_data(cl, CRT_MOD_OBJ, oc);
	return 0;
}

static void
obj_client_fini(struct client *cl)
{
	struct obj_client *oc = obj_client_of(cl);

	if (oc == NULL)
		return;
	obj_keepers_expire(oc, true);
	D_ASSERT(d_list_empty(&oc->changes));
	for (uint32_t i = 0; i < oc->split_map_nr; i++)
		obj_split_map_put(oc->split_maps[i]);
	pthread_mutex_destroy(&oc->lock);
	free(oc);
	client_module_set_data(cl, CRT_MOD_OBJ, NULL);
}

struct obj_client *
obj_client_of(struct client *cl)
{
	return client_module_data(cl, CRT_MOD_OBJ);
}

static const struct crt_proto_rpc obj_cli_rpcs[OBJ_OPC_NR] = {
#define OBJ_CLI_RPC(id, name, fmt, hdlr) [OBJ_OPC_##id] = {.format = &fmt},
    OBJ_RPCS(OBJ_CLI_RPC)
#undef OBJ_CLI_RPC
};
static const struct crt_proto obj_cli_proto = {.name    = "obj",
					       .mod_id  = CRT_MOD_OBJ,
					       .version = OBJ_PROTO_VERSION,
					       .rpc_nr  = OBJ_OPC_NR,
					       .rpcs    = obj_cli_rpcs};
const struct dc_module dc_obj_module = {.dm_name   = "obj",
					.dm_mod_id = CRT_MOD_OBJ,
					.dm_proto  = &obj_cli_proto,
					.dm_init   = obj_client_init,
					.dm_fini   = obj_client_fini};

/* ---- handles ---- */

static void
dc_obj_free(struct d_hlink *hlink)
{
	struct dc_obj *obj = CONTAINER_OF(hlink, struct dc_obj, hlink);

	D_ASSERT(atomic_load(&obj->cont->dc_obj_nr) > 0);
	atomic_fetch_sub(&obj->cont->dc_obj_nr, 1);
	if (obj->tail != NULL)
		dc_obj_put(obj->tail);
	obj_split_map_put(obj->split_map);
	dc_cont_put(obj->cont);
	free(obj->layout);
	pthread_mutex_destroy(&obj->lock);
	free(obj);
}

static const struct d_hlink_ops dc_obj_ops = {.type = DAOS_HTYPE_OBJ, .free = dc_obj_free};

void
dc_obj_get(struct dc_obj *obj)
{
	d_hlink_addref(&obj->hlink);
}

struct dc_obj *
dc_hdl2obj(struct client *cl, daos_handle_t oh)
{
	struct d_hlink *hlink = dc_hdl_lookup(cl, oh, DAOS_HTYPE_OBJ);

	return hlink == NULL ? NULL : CONTAINER_OF(hlink, struct dc_obj, hlink);
}

void
dc_obj_put(struct dc_obj *obj)
{
	d_hlink_putref(&obj->hlink);
}

void
dc_obj_set_decided_at(struct client *cl, daos_handle_t oh, daos_epoch_t epoch)
{
	struct dc_obj *obj = dc_hdl2obj(cl, oh);

	if (obj == NULL)
		return;
	obj->decided_at = epoch;
	dc_obj_put(obj);
}

int
dc_obj_changed_at(struct client *cl, daos_handle_t oh, daos_epoch_t *ret_epoch)
{
	struct dc_obj *obj = dc_hdl2obj(cl, oh), *tail;

	if (obj == NULL)
		return -DER_NO_HDL;
	*ret_epoch = atomic_load(&obj->changed_at);
	tail = obj->tail;
	if (tail != NULL && tail->changed_at > *ret_epoch)
		*ret_epoch = tail->changed_at;
	dc_obj_put(obj);
	return 0;
}

/* ---- open and close ---- */

/** A class that is named has its way, also with less redundancy than the container gives to others. */
static int
check_class(daos_obj_id_t oid)
{
	struct pl_class cls;
	int             rc = pl_class_find(daos_obj_id2class(oid), &cls);

	if (rc != 0)
		D_ERROR("object %016lx.%016lx has an unknown object class (%#x); create its ID with "
			"daos_obj_generate_oid()",
			oid.hi, oid.lo, daos_obj_id2class(oid));
	return rc;
}

/** Takes the caller's reference of @cont. */
static int
obj_create(struct client *cl, struct dc_cont *cont, const daos_obj_open_t *args, struct dc_obj **ret_obj)
{
	struct dc_obj *obj = calloc(1, sizeof(*obj));
	int            rc;

	if (obj == NULL) {
		dc_cont_put(cont);
		return -DER_NOMEM;
	}
	d_hlink_init(&obj->hlink, &dc_obj_ops);
	pthread_mutex_init(&obj->lock, NULL);
	obj->cl   = cl;
	obj->cont = cont;
	obj->oid  = args->oid;
	obj->ec = obj_ec_of(obj->oid, cont->dc_props.ec_cell_bytes);
	obj->ec_cell_bytes = obj->ec.cell_bytes;
	obj->read_only = (args->mode & (DAOS_OO_RO | DAOS_OO_RW | DAOS_OO_EXCL)) == DAOS_OO_RO;
	atomic_fetch_add(&cont->dc_obj_nr, 1);
	rc = obj_place_check(obj);
	if (rc != 0) {
		D_ERROR("object %016lx.%016lx cannot be placed in pool " DF_UUID ": " DF_RC "%s", obj->oid.hi, obj->oid.lo,
			DP_UUID(cont->dc_pool->dp_uuid), DP_RC(rc),
			rc == -DER_NOSPACE ? ". Its class needs more targets or ranks than the pool has; use a larger pool" : "");
		dc_obj_put(obj);
		return rc;
	}
	*ret_obj = obj;
	return 0;
}

int
dc_obj_open(struct client *cl, const daos_obj_open_t *args)
{
	struct dc_cont *cont;
	struct dc_obj  *obj = NULL;
	int             rc;

	if (args->oh == NULL)
		return -DER_INVAL;
	cont = dc_hdl2cont(cl, args->coh);
	if (cont == NULL)
		return -DER_NO_HDL;
	rc = check_class(args->oid);
	if (rc == 0)
		rc = dc_cont_unlock(cont);
	if (rc != 0) {
		dc_cont_put(cont);
		return rc;
	}
	rc = obj_create(cl, cont, args, &obj);
	if (rc != 0)
		return rc;
	rc = dc_hdl_insert(cl, &obj->hlink, args->oh);
	dc_obj_put(obj); /* the table has its own */
	return rc;
}

int
dc_obj_open_beside(const struct dc_obj *obj, daos_obj_id_t oid, struct dc_obj **ret_obj)
{
	const daos_obj_open_t args = {.oid = oid, .mode = obj->read_only ? DAOS_OO_RO : DAOS_OO_RW};
	int                   rc;

	dc_cont_addref(obj->cont);
	rc = obj_create(obj->cl, obj->cont, &args, ret_obj);
	if (rc == 0)
		(*ret_obj)->allows_gaps = obj->allows_gaps;
	return rc;
}

int
dc_obj_allow_gaps(struct client *cl, daos_handle_t oh)
{
	struct dc_obj *obj = dc_hdl2obj(cl, oh);

	if (obj == NULL)
		return -DER_NO_HDL;
	obj->allows_gaps = true;
	dc_obj_put(obj);
	return 0;
}

int
dc_obj_list_open(struct client *cl, daos_handle_t coh, daos_handle_t *ret_oh)
{
	const daos_obj_open_t args = {.coh = coh, .mode = DAOS_OO_RO};
	struct dc_cont       *cont = dc_hdl2cont(cl, coh);
	struct dc_obj        *obj;
	int                   rc = cont == NULL ? -DER_NO_HDL : obj_create(cl, cont, &args, &obj);

	if (rc != 0)
		return rc;
	rc = dc_hdl_insert(cl, &obj->hlink, ret_oh);
	dc_obj_put(obj);
	return rc;
}

int
dc_obj_open_task(tse_task_t *task)
{
	int rc = dc_obj_open(dc_task2client(task), dc_task_get_args(task));

	tse_task_complete(task, rc);
	return rc;
}

int
dc_obj_close_task(tse_task_t *task)
{
	const daos_obj_close_t *args = dc_task_get_args(task);
	int                     rc   = dc_hdl_delete(dc_task2client(task), args->oh, DAOS_HTYPE_OBJ);

	tse_task_complete(task, rc);
	return rc;
}

/* ---- IDs ---- */

/** What the container and its pool offer to a class. */
struct class_room {
	uint32_t rf, node_nr, tgt_nr;
	uint32_t rank_tgt_nr;
	uint32_t source_tgt_nr; /**< of the pool from which the container was copied, or 0 */
};

static int
class_room_of(struct client *cl, daos_handle_t coh, bool at_first, struct class_room *ret_room)
{
	struct dc_cont  *cont = dc_hdl2cont(cl, coh);
	struct pool_map *map;

	if (cont == NULL)
		return -DER_NO_HDL;
	map = dc_pool_map_get(cont->dc_pool);
	ret_room->rf = (uint32_t)cont->dc_props.redun_fac;
	ret_room->rank_tgt_nr = pool_map_domain(map, 0)->tgt_nr;
	pl_dims(map, at_first, &ret_room->node_nr, &ret_room->tgt_nr);
	ret_room->source_tgt_nr = cont->dc_shape.grown_tgt_nr;
	if (at_first && cont->dc_shape.node_nr != 0) {
		ret_room->node_nr = cont->dc_shape.node_nr;
		ret_room->tgt_nr = cont->dc_shape.tgt_nr;
		ret_room->rank_tgt_nr = cont->dc_shape.rank_tgt_nr;
	}
	pool_map_decref(map);
	dc_cont_put(cont);
	return 0;
}

/** Where nothing is said, public DAOS gives arrays erasure code. Here they have replicas: programs compute the IDs of their objects
 *  again, and have to find them. A file system notes the class of its files (dfs/), and chooses erasure code when it is made. */
static daos_oclass_hints_t
hints_of(const struct class_room *room, daos_oclass_hints_t hints)
{
	return room->rf > 0 && (hints & DAOS_OCH_RDD_MASK) == 0 ? hints | DAOS_OCH_RDD_RP : hints;
}

int
dc_obj_get_oclass(struct client *cl, daos_handle_t coh, enum daos_otype_t type,
		  daos_oclass_hints_t hints, daos_oclass_id_t *ret_cid)
{
	struct class_room room = {0};
	int               rc;

	if (!daos_otype_t_is_valid(type))
		return -DER_INVAL;
	rc = class_room_of(cl, coh, false, &room);
	return rc != 0 ? rc
		       : pl_class_choose(room.rf, room.node_nr, room.tgt_nr, type, hints_of(&room, hints), ret_cid);
}

/* With few nodes, copies are better: they find a place again after more losses. */
int
dc_obj_coded_oclass(struct client *cl, daos_handle_t coh, daos_oclass_id_t *cid, uint64_t *ret_stripe_bytes)
{
	struct dc_cont   *cont = dc_hdl2cont(cl, coh);
	uint64_t          cell_bytes = cont == NULL ? 0 : cont->dc_props.ec_cell_bytes;
	struct class_room room = {0};
	struct pl_class   cls = {0};
	daos_oclass_id_t  chosen = *cid;
	int               rc = class_room_of(cl, coh, false, &room);

	if (cont != NULL)
		dc_cont_put(cont);
	if (rc == 0 && chosen == OC_UNKNOWN && room.node_nr >= PL_FILE_EC_DOMAINS_MIN && room.node_nr > room.rf)
		rc = pl_class_choose(room.rf, room.node_nr, room.tgt_nr, DAOS_OT_ARRAY_BYTE, 0, &chosen);
	if (rc != 0)
		return rc;
	*ret_stripe_bytes = 0;
	if (pl_class_find(chosen, &cls) != 0 || !cls.ec)
		return 0;
	*ret_stripe_bytes = (cls.grp_size - cls.parity_nr) * cell_bytes;
	if (*cid == OC_UNKNOWN)
		*cid = OBJ_CLASS_DEF((uint32_t)cls.redun, MAX_NUM_GROUPS);
	return 0;
}

int
dc_obj_fit_oclass(struct client *cl, daos_handle_t coh, daos_oclass_id_t *cid)
{
	struct class_room room = {0};
	int               rc = class_room_of(cl, coh, false, &room);

	return rc != 0 ? rc : pl_class_fit(*cid, room.rf, room.node_nr, room.tgt_nr, cid);
}

int
dc_obj_first_shape(struct client *cl, daos_handle_t coh, struct pl_shape *ret_shape)
{
	struct class_room room = {0};
	int               rc = class_room_of(cl, coh, true, &room);

	*ret_shape = (struct pl_shape){.node_nr = room.node_nr, .tgt_nr = room.tgt_nr, .rank_tgt_nr = room.rank_tgt_nr};
	ret_shape->grown_tgt_nr = MAX_OF(MAX_OF(room.tgt_nr, room.source_tgt_nr), dc_obj_target_nr(cl, coh));
	return rc;
}

uint32_t
dc_obj_target_nr(struct client *cl, daos_handle_t coh)
{
	struct class_room room = {0};

	return class_room_of(cl, coh, false, &room) == 0 ? room.tgt_nr : 0;
}

/** Returns the fewest nodes on which class @cid fits, or any class that pl_class_choose() can return. */
static uint32_t
nodes_needed(const struct class_room *room, daos_oclass_id_t cid, daos_oclass_hints_t hints)
{
	struct pl_class cls;

	if (cid == OC_UNKNOWN && room->rf == 0 && (hints & DAOS_OCH_RDD_MASK) == DAOS_OCH_RDD_EC)
		cid = OC_EC_2P1G1;
	if (cid == OC_UNKNOWN)
		return room->rf + 1;
	return pl_class_find(cid, &cls) != 0 || cls.all_domains ? 1 : cls.grp_size;
}

/** If the pool began with fewer than @node_nr nodes, @room gets just the missing ones. Later extensions then change no ID. */
static void
class_room_widen(struct client *cl, daos_handle_t coh, uint32_t node_nr, struct class_room *room)
{
	struct class_room now = {0};

	if (room->node_nr >= node_nr || class_room_of(cl, coh, false, &now) != 0 || now.node_nr < node_nr)
		return;
	room->tgt_nr += (node_nr - room->node_nr) * room->rank_tgt_nr;
	room->node_nr = node_nr;
}

int
dc_obj_generate_oid(struct client *cl, daos_handle_t coh, daos_obj_id_t *oid, enum daos_otype_t type,
		    daos_oclass_id_t cid, daos_oclass_hints_t hints, uint32_t args)
{
	struct class_room room = {0};
	struct pl_class   cls;
	bool              sized = cid != OC_UNKNOWN && pl_class_find(cid, &cls) == 0; /* it says how many groups */
	int               rc;

	(void)args;
	if (oid == NULL || !daos_otype_t_is_valid(type))
		return -DER_INVAL;
	sized = sized && cls.grp_nr != MAX_NUM_GROUPS && !cls.all_domains;
	rc = class_room_of(cl, coh, !sized, &room);
	if (rc != 0)
		return rc;
	if (sized)
		room.tgt_nr = MAX_OF(room.tgt_nr, room.source_tgt_nr);
	class_room_widen(cl, coh, nodes_needed(&room, cid, hints), &room);
	if (cid == OC_UNKNOWN)
		rc = pl_class_choose(room.rf, room.node_nr, room.tgt_nr, type, hints_of(&room, hints), &cid);
	else
		rc = pl_class_fit(cid, room.rf, room.node_nr, room.tgt_nr, &cid);
	if (rc == 0)
		pl_oid_set(oid, type, cid);
	return rc;
}
