/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * --handles: a client reads from every engine, and has its handle evicted at the worst moments. When an eviction has succeeded, no
 * engine may accept the handle. The pool is large enough for relays. See docs/internals/handles.md.
 */
#include "sim_load.h"

#include <daos_errno.h>
#include "cart/crt_wire.h"
#include "container/cont_rpc.h"

#define MUST(call) succeed(call, #call)
#define KEY_NR     200u /**< enough to reach nearly every engine */
#define CUT_RANK   32u  /**< a relay, and not a replica of the service */

enum weather { CALM, SLOW_FETCHES, ENGINE_SILENT, ENGINE_REFUSES, CLOSES_LOST, NO_QUORUM };

static struct {
	enum weather weather;
	crt_opcode_t opc;      /**< of the message whose fate is decided next */
	bool         is_reply; /**< the same */
	uint64_t     fetch_nr; /**< requests for handles so far */
	uint64_t     hit_nr;   /**< messages that the weather has delayed or dropped */
} net;

static daos_handle_t poh, eq;

static void
succeed(int rc, const char *what)
{
	SIM_CHECK(rc == 0, "%s: " DF_RC, what, DP_RC(rc));
}

/* ---- the network ---- */

static void
note_message(void *arg, uint32_t from, uint32_t to, const void *data, size_t bytes)
{
	const struct crt_hdr_wire *hdr = data;

	if (bytes < sizeof(*hdr))
		return;
	net.opc = hdr->opc;
	net.is_reply = hdr->kind == CRT_MSG_REPLY;
	net.fetch_nr += !net.is_reply && net.opc == CONT_OPC(CONT_HDL_FIND);
}

static d_rank_t
rank_of_node(uint32_t node)
{
	for (uint32_t i = 0; i < sim.opts.engine_nr; i++)
		if (sim.engines[i].node == node)
			return i;
	return CRT_NO_RANK;
}

static bool
is_hit(d_rank_t from, d_rank_t to)
{
	if (from == CRT_NO_RANK || to == CRT_NO_RANK) /* the client always reaches all engines */
		return false;
	switch (net.weather) {
	case SLOW_FETCHES:
		return net.is_reply && (net.opc == CONT_OPC(CONT_HDL_FIND) || net.opc == CONT_OPC(CONT_TGT_FETCH));
	case ENGINE_SILENT:
	case ENGINE_REFUSES:
		return (from == CUT_RANK) != (to == CUT_RANK);
	case CLOSES_LOST:
		return net.opc == CONT_OPC(CONT_TGT_CLOSE);
	case NO_QUORUM:
		return from != to && CRT_OPC_MOD(net.opc) == CRT_MOD_RDB;
	default:
		return false;
	}
}

static enum na_sim_fate
decide_fate(void *arg, uint32_t from, uint32_t to, size_t bytes, uint64_t *ret_delay_ns)
{
	bool hit = is_hit(rank_of_node(from), rank_of_node(to));

	net.opc = 0;
	net.hit_nr += hit;
	*ret_delay_ns = hit && net.weather == SLOW_FETCHES ? 400 * SIM_MS : SCALE_HOP_NS;
	if (!hit || net.weather == SLOW_FETCHES)
		return NA_SIM_ARRIVES;
	return net.weather == ENGINE_REFUSES ? NA_SIM_REFUSED : NA_SIM_LOST;
}

static const struct na_sim_policy policy = {.fate = decide_fate, .seen = note_message, .lost_rma_ns = 5 * SIM_SEC};

static void
weather_set(enum weather weather)
{
	SIM_CHECK(net.weather == CALM || net.hit_nr > 0, "weather %d has not hit any message", net.weather);
	net.weather = weather;
	net.hit_nr = 0;
}

/* ---- the client ---- */

/** A handle that is going to be evicted, with an object that has shards on all engines. */
struct victim {
	daos_handle_t coh, oh;
	uint64_t      key;
	daos_key_t    dkey;
	daos_iod_t    iod;
};

static void
victim_open(struct victim *victim)
{
	daos_obj_id_t oid = {.lo = 1};

	MUST(daos_cont_open(poh, "cont", DAOS_COO_RW, &victim->coh, NULL, NULL));
	MUST(daos_obj_generate_oid(victim->coh, &oid, DAOS_OT_MULTI_HASHED, OC_SX, 0, 0));
	MUST(daos_obj_open(victim->coh, oid, DAOS_OO_RW, &victim->oh, NULL));
}

static void
victim_close(struct victim *victim)
{
	MUST(daos_obj_close(victim->oh, NULL));
	MUST(daos_cont_close(victim->coh, NULL));
}

/** Asks for the size of a value, which need not exist. */
static int
victim_read(struct victim *victim, uint64_t key, daos_event_t *ev)
{
	victim->key = key;
	victim->iod = (daos_iod_t){.iod_type = DAOS_IOD_SINGLE, .iod_size = DAOS_REC_ANY, .iod_nr = 1};
	d_iov_set(&victim->iod.iod_name, "a", 1);
	d_iov_set(&victim->dkey, &victim->key, sizeof(victim->key));
	return daos_obj_fetch(victim->oh, DAOS_TX_NONE, 0, &victim->dkey, 1, &victim->iod, NULL, NULL, ev);
}

static void
expect_reads(struct victim *victim, int expected, const char *when)
{
	for (uint64_t key = 0; key < KEY_NR; key++) {
		int rc = victim_read(victim, key, NULL);

		SIM_CHECK(rc == expected, "%s, a read of key %lu returns " DF_RC, when, (unsigned long)key, DP_RC(rc));
	}
}

/** Returns true if the one event that is under way has ended within @ns. */
static bool
event_ends(uint64_t ns)
{
	daos_event_t *ended;

	return daos_eq_poll(eq, 1, (int64_t)(ns / 1000), 1, &ended) == 1;
}

static void
evicted_while_it_is_fetched(uint64_t key)
{
	struct victim victim;
	daos_handle_t evictor;
	daos_event_t  ev;

	victim_open(&victim);
	weather_set(SLOW_FETCHES);
	MUST(daos_event_init(&ev, eq, NULL));
	MUST(victim_read(&victim, key, &ev));
	SIM_CHECK(!event_ends(100 * SIM_MS), "the read has not waited for its handle");
	MUST(daos_cont_open(poh, "cont", DAOS_COO_RO | DAOS_COO_EVICT, &evictor, NULL, NULL));
	SIM_CHECK(event_ends(60 * SIM_SEC), "the read does not end");
	MUST(daos_event_fini(&ev));
	weather_set(CALM);
	SIM_CHECK(victim_read(&victim, key, NULL) == -DER_NO_HDL, "a handle that was evicted while it was fetched still works");
	victim_close(&victim);
	MUST(daos_cont_close(evictor, NULL));
}

/** The eviction cannot succeed while @weather lasts. With CLOSES_LOST, another term of the service has to finish it. */
static void
evicted_in(enum weather weather)
{
	struct victim victim;
	daos_handle_t evictor;
	daos_event_t  ev;

	victim_open(&victim);
	expect_reads(&victim, 0, "before the eviction");
	weather_set(weather);
	MUST(daos_event_init(&ev, eq, NULL));
	MUST(daos_cont_open(poh, "cont", DAOS_COO_RO | DAOS_COO_EVICT, &evictor, NULL, &ev));
	SIM_CHECK(!event_ends(weather == CLOSES_LOST ? SIM_SEC : 7 * SIM_SEC), "an eviction ends though an engine was not told");
	if (weather == CLOSES_LOST)
		MUST(daos_pool_stop_svc(poh, NULL));
	weather_set(CALM);
	SIM_CHECK(event_ends(60 * SIM_SEC), "the eviction does not end");
	MUST(ev.ev_error);
	MUST(daos_event_fini(&ev));
	expect_reads(&victim, -DER_NO_HDL, "after the eviction");
	victim_close(&victim);
	MUST(daos_cont_close(evictor, NULL));
}

static void
works_without_the_service(void)
{
	struct victim victim;
	uint64_t      fetch_nr = net.fetch_nr;

	victim_open(&victim);
	expect_reads(&victim, 0, "at first");
	SIM_CHECK(net.fetch_nr - fetch_nr <= sim.opts.engine_nr, "engines have fetched one handle %lu times",
		  (unsigned long)(net.fetch_nr - fetch_nr));
	fetch_nr = net.fetch_nr;
	weather_set(NO_QUORUM);
	psim_sleep_ns(20 * SIM_SEC);
	expect_reads(&victim, 0, "while the service has no leader");
	SIM_CHECK(net.fetch_nr == fetch_nr, "an engine has asked again for a handle that it had");
	weather_set(CALM);
	victim_close(&victim);
}

static void
client_main(struct sim_client *sc)
{
	MUST(daos_pool_connect("pool", NULL, DAOS_PC_RW, &poh, NULL, NULL));
	MUST(daos_cont_create_with_label(poh, "cont", NULL, NULL, NULL));
	MUST(daos_eq_create(&eq));
	for (uint64_t key = 0; key < 8; key++)
		evicted_while_it_is_fetched(key);
	evicted_in(ENGINE_REFUSES);
	evicted_in(ENGINE_SILENT);
	evicted_in(CLOSES_LOST);
	works_without_the_service();
	MUST(daos_eq_destroy(eq, 0));
	MUST(daos_pool_disconnect(poh, NULL));
}

static bool
client_has_ended(void)
{
	return !sim.clients[0].running;
}

void
sim_handles_direct(void *arg)
{
	scale_engines_start();
	MUST(sim_pool_create("pool", sim.opts.engine_nr, 3, 16ull << 20, 16ull << 20));
	psim_sleep_ns(5 * SIM_SEC);
	na_sim_set_policy(sim.net, &policy);
	sim_client_start(&sim.clients[0], client_main);
	scale_wait_until(client_has_ended, "the client ends");
	printf("evicted handles stop working on all of %u engines\n", sim.opts.engine_nr);
	scale_engines_stop();
	psim_stop();
}
