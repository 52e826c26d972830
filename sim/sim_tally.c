/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The network reports messages and transfers, and the linker redirects some calls here. docs/internals/scale-model.md has more. */
#include "sim_tally.h"

#include <string.h>
#include "cart/crt_wire.h"
#include "object/obj_rpc.h"
#include "placement/pl_first.h"
#include "placement/placement.h"
#include "vos/vos_dtx.h"

enum counter {
	REQUESTS,      /* the object requests of clients, and the reads of other engines */
	WRITES,        /* the requests of a client that may change something */
	CHANGES,       /* the changes that an engine has stored */
	SERVICE_CALLS, /* the requests of clients to the pool and container services */
	INLINE_IN,     /* the bytes of write requests */
	INLINE_OUT,    /* the bytes of replies to fetches */
	LISTED,        /* the bytes of replies to listings */
	BULK_IN,
	BULK_OUT,
	RELAYED, /* the bulk bytes that an engine has sent to other engines */
	NET_IN,
	NET_OUT,
	LAYOUTS,      /* of objects with one group */
	WIDE_LAYOUTS, /* of objects with several groups */
	DIMENSIONS,   /* the calls that ask for the size of the pool */
	SEARCHES,     /* for the ID of a file's head */
	COUNTER_NR
};

static const char *const counter_names[COUNTER_NR] = {
	[REQUESTS] = "requests",     [WRITES] = "writes",
	[CHANGES] = "changes",       [SERVICE_CALLS] = "service_calls",
	[INLINE_IN] = "inline_in",   [INLINE_OUT] = "inline_out",
	[LISTED] = "listed",         [BULK_IN] = "bulk_in",
	[BULK_OUT] = "bulk_out",     [RELAYED] = "relayed",
	[NET_IN] = "net_in",         [NET_OUT] = "net_out",
	[LAYOUTS] = "layouts",       [WIDE_LAYOUTS] = "wide_layouts",
	[DIMENSIONS] = "dimensions", [SEARCHES] = "searches",
};

static uint64_t counts[PSIM_NODE_MAX][COUNTER_NR];

uint32_t
tally_process_node(uint32_t rank)
{
	return 2 + sim.opts.engine_nr + sim.opts.client_nr + rank; /* behind the director */
}

static bool
is_engine(uint32_t node)
{
	return node <= sim.opts.engine_nr;
}

/* ---- the network ---- */

static bool
is_listing(uint32_t opc)
{
	return opc == OBJ_OPC_ENUM_DKEY || opc == OBJ_OPC_PIPE || opc == OBJ_OPC_SURVEY;
}

static bool
is_read(uint32_t opc)
{
	return opc == OBJ_OPC_FETCH || opc == OBJ_OPC_CELLS || opc == OBJ_OPC_QUERY_KEY || is_listing(opc);
}

static void
object_message_count(uint32_t from, uint32_t to, const struct crt_hdr_wire *hdr)
{
	uint32_t opc = CRT_OPC_IDX(hdr->opc);

	if (hdr->kind == CRT_MSG_REPLY && is_read(opc)) {
		counts[from][is_listing(opc) ? LISTED : INLINE_OUT] += hdr->body_bytes;
		counts[to][LISTED] += is_listing(opc) ? hdr->body_bytes : 0;
	}
	if (hdr->kind != CRT_MSG_REQUEST)
		return;
	counts[to][REQUESTS] += is_read(opc) || !is_engine(from);
	counts[to][INLINE_IN] += is_read(opc) ? 0 : hdr->body_bytes;
	if (!is_engine(from)) {
		counts[from][REQUESTS]++;
		counts[from][WRITES] += !is_read(opc);
	}
}

/**
 * Between engines, only object requests count. Most other messages depend on the time, or are sent once for each peer, so a short
 * sample would overstate them. The model adds the commits to the cost of a change.
 */
static void
message_count(uint32_t from, uint32_t to, const struct crt_hdr_wire *hdr, size_t bytes)
{
	uint32_t module = CRT_OPC_MOD(hdr->opc);

	if (module == CRT_MOD_INTERNAL || (module != CRT_MOD_OBJ && is_engine(from) && is_engine(to)))
		return;
	counts[from][NET_OUT] += bytes;
	counts[to][NET_IN] += bytes;
	if (module == CRT_MOD_OBJ)
		object_message_count(from, to, hdr);
	else if (hdr->kind == CRT_MSG_REQUEST && !is_engine(from))
		counts[to][SERVICE_CALLS]++;
}

/** Counts each message of CART in one message of the network. */
static void
messages_count(void *arg, uint32_t from, uint32_t to, const void *data, size_t bytes)
{
	struct crt_hdr_wire hdr;

	for (size_t at = 0, length; at + sizeof(hdr) <= bytes; at += length) {
		memcpy(&hdr, (const char *)data + at, sizeof(hdr));
		SIM_CHECK(hdr.magic == CRT_WIRE_MAGIC, "a message has no header at byte %zu", at);
		length = sizeof(hdr) + hdr.name_bytes + (hdr.flags & CRT_MSG_RMA ? sizeof(struct crt_remote_wire) : hdr.body_bytes);
		message_count(from, to, &hdr, length);
	}
}

static void
transfer_count(void *arg, uint32_t from, uint32_t to, size_t bytes)
{
	counts[from][BULK_OUT] += bytes;
	counts[from][NET_OUT] += bytes;
	counts[to][BULK_IN] += bytes;
	counts[to][NET_IN] += bytes;
	if (is_engine(from) && is_engine(to))
		counts[from][RELAYED] += bytes;
}

static enum na_sim_fate
message_deliver(void *arg, uint32_t from, uint32_t to, size_t bytes, uint64_t *ret_delay_ns)
{
	*ret_delay_ns = SCALE_HOP_NS;
	return NA_SIM_ARRIVES;
}

/* ---- redirected calls ---- */

typeof(vos_dtx_end)      __real_vos_dtx_end, __wrap_vos_dtx_end;
typeof(pl_obj_layout)    __real_pl_obj_layout, __wrap_pl_obj_layout;
typeof(pl_dims)          __real_pl_dims, __wrap_pl_dims;
typeof(pl_first_draw_of) __real_pl_first_draw_of, __wrap_pl_first_draw_of;

MAY_YIELD int
__wrap_vos_dtx_end(struct vos_dtx *dtx, enum vos_dtx_how how)
{
	counts[psim_node_self()][CHANGES] += how != VOS_DTX_ROLLBACK;
	return __real_vos_dtx_end(dtx, how);
}

int
__wrap_pl_obj_layout(const struct pool_map *map, daos_obj_id_t oid, struct pl_layout **ret_layout)
{
	int rc = __real_pl_obj_layout(map, oid, ret_layout);

	if (rc == 0)
		counts[psim_node_self()][(*ret_layout)->grp_nr == 1 ? LAYOUTS : WIDE_LAYOUTS]++;
	return rc;
}

void
__wrap_pl_dims(const struct pool_map *map, bool at_first, uint32_t *ret_node_nr, uint32_t *ret_tgt_nr)
{
	counts[psim_node_self()][DIMENSIONS]++;
	__real_pl_dims(map, at_first, ret_node_nr, ret_tgt_nr);
	if (sim.opts.copied)
		*ret_tgt_nr *= 3;
}

struct pl_first_draw
__wrap_pl_first_draw_of(const struct pool_map *map, daos_obj_id_t oid, uint32_t copy_nr)
{
	counts[psim_node_self()][SEARCHES]++;
	return __real_pl_first_draw_of(map, oid, copy_nr);
}

/* ---- results ---- */

void
tally_begin(void)
{
	static const struct na_sim_policy policy = {
		.fate = message_deliver, .seen = messages_count, .transferred = transfer_count, .work_ns = SCALE_WORK_NS};

	na_sim_set_policy(sim.net, &policy);
	memset(counts, 0, sizeof(counts));
}

/** Prints the sum, the typical value and the highest value of each counter. The typical value weights each node by its count. */
static void
side_print(const char *side, uint32_t first_node)
{
	const char *separator = "";

	printf(", \"%s\": {", side);
	for (enum counter counter = 0; counter < COUNTER_NR; counter++) {
		double sum = 0, squares = 0, highest = 0;

		for (uint32_t node = first_node; node < first_node + sim.opts.engine_nr; node++) {
			double count = (double)counts[node][counter];

			sum += count;
			squares += count * count;
			highest = MAX_OF(highest, count);
		}
		if (sum == 0)
			continue;
		printf("%s\"%s\": [%.0f, %.1f, %.0f]", separator, counter_names[counter], sum, squares / sum, highest);
		separator = ", ";
	}
	printf("}");
}

void
tally_print(const char *phase, const char *part, uint32_t item_nr)
{
	printf("{\"hosts\": %u, \"phase\": \"%s\", \"part\": \"%s\", \"items\": %u", sim.opts.engine_nr, phase, part, item_nr);
	side_print("engines", sim.engines[0].node);
	side_print("clients", tally_process_node(0));
	printf("}\n");
	fflush(stdout);
}
