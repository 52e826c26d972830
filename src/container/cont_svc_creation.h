/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Creations of several steps. CONT_CREATE_BEGIN makes a *hidden* container: it has no label, clients do not get it in lists, and
 * only the connection of its creator can open it. CONT_CREATE_END either gives it its label, or discards it. The service also
 * discards it when that connection ends. A container is thus complete or absent, even if its creator is killed.
 *
 * Setting a label also ends the creation. A creator that does so last is safe with the service of an earlier release, too.
 */
#pragma once

#include "container/cont_internal.h"

/**
 * Notes that the new container @cont is hidden, and will get @label.
 * Errors: INPROGRESS another creation of that label will probably end soon | INVAL
 */
MAY_YIELD int cont_creation_begin(struct pool_svc *svc, struct rdb_tx *tx, const uuid_t cont, const uuid_t pool_hdl,
				  const char *label) MUST_CHECK;
/** Errors: NONEXIST the container is hidden from @pool_hdl. With NULL, that is so of every hidden container. */
MAY_YIELD int cont_creation_check_visible(struct rdb_tx *tx, const uuid_t cont, const unsigned char *pool_hdl) MUST_CHECK;
/** The container is not hidden any more, because it gets a label or is destroyed. 0 also if it was not hidden. */
int cont_creation_forget(struct rdb_tx *tx, const uuid_t cont) MUST_CHECK;
/** Discards the hidden containers of connections that end in @tx. The caller closes their container handles. */
MAY_YIELD int cont_creations_discard(struct pool_svc *svc, struct rdb_tx *tx, const uuid_t *pool_hdls, uint32_t nr) MUST_CHECK;
/** A recovered service may have missed the end of a creation, and the container may have data by now. So it shows them all. */
MAY_YIELD int cont_creations_recover(struct rdb_tx *tx) MUST_CHECK;
