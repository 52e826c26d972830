/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What the accepted losses of a pool (pool/pool_losses.h) mean for one container. docs/internals/losses.md has the rules. */
#pragma once

#include <daos_types.h>
#include "base/util.h"

/** One loss of the pool. This is also the stored form, and that on the wire. */
struct cont_loss {
	uint64_t epoch;       /**< of the pool's record */
	uint64_t oid_end;     /**< Object numbers from this one on were allocated after the loss. */
	uint64_t accepted_at; /**< The owner has accepted the states from this epoch on. 0: not yet */
	uint64_t hides_old;   /**< 1: values from before the loss give errors too */
};
#define CONT_LOSS_WORDS   (sizeof(struct cont_loss) / sizeof(uint64_t))
#define CONT_LOSS_EARLIER 1 /**< the accepted_at of a loss from before the container's creation */

struct cont_losses {
	struct cont_loss *v;
	uint32_t          nr;
	uint32_t          weakest;    /**< All objects of the container survive so many failures. */
	uint32_t          verdict;    /**< the enum pool_verdict for that number, when the service replied */
	daos_epoch_t      weak_since; /**< Before this epoch, all objects had the redundancy of rd_fac. */
};

enum cont_losses_action {
	CONT_LOSSES_QUERY,
	CONT_LOSSES_WEAKEN, /**< of an engine: an object has less redundancy than all before */
	CONT_LOSSES_SHOW_OLD,
	CONT_LOSSES_ACCEPT,
};

static inline const struct cont_loss *
cont_losses_find(const struct cont_losses *losses, daos_epoch_t epoch)
{
	for (uint32_t i = 0; i < losses->nr; i++)
		if (losses->v[i].epoch == epoch)
			return &losses->v[i];
	return NULL;
}

/** Does the loss give errors to a reader at @epoch? */
static inline bool
cont_loss_is_open(const struct cont_loss *loss, daos_epoch_t epoch)
{
	return loss->accepted_at == 0 || epoch < loss->accepted_at;
}

struct cont_losses_out;
/** Replaces *@losses, whose owner frees its v. Errors: NOMEM | PROTO */
int cont_losses_take(struct cont_losses *losses, const struct cont_losses_out *out) MUST_CHECK;

struct dc_cont;
/** In a client: sends @action to the service, waits, and calls cont_losses_take(). */
int dc_cont_losses(struct dc_cont *cont, enum cont_losses_action action, struct cont_losses *losses) MUST_CHECK;
