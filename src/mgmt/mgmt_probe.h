/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Tests of the network between this engine and another rank. docs/internals/membership.md says who asks for them, and when. */
#pragma once

#include "engine/engine.h"

#define MGMT_PROBE_LARGE_BYTES 12288 /**< more than a jumbo frame holds, and little enough to travel as one message */

struct mgmt_probe_failure {
	uint32_t tag;   /**< the context of the other rank that did not answer */
	bool     large; /**< it answers small messages */
};
/**
 * Sends requests to @rank, from any xstream. With @tag_nr 0, it is one small request to the monitoring xstream, which has a second
 * to answer. Otherwise each of the first @tag_nr contexts gets a small request, and then context 0 gets a large one.
 * Errors: UNREACH with @ret_failure | OOG the rank is not in this engine's group | SHUTDOWN | NOMEM
 */
MAY_YIELD int mgmt_probe(struct engine *eng, d_rank_t rank, uint32_t tag_nr, struct mgmt_probe_failure *ret_failure) MUST_CHECK;

/** Sends a large message to one rank after the other, and raises an event for a link that carries only small messages. */
struct mgmt_link_watch;
int            mgmt_link_watch_start(struct engine *eng, struct mgmt_link_watch **ret_watch) MUST_CHECK;
/** @watch may be NULL. */
MAY_YIELD void mgmt_link_watch_stop(struct mgmt_link_watch *watch);

void mgmt_echo_handler(crt_rpc_t *rpc);
