/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "vos/vos_probe.h"

#include "umem/umem_probe.h"
#include "vos/vos_internal.h"

MAY_YIELD int
vos_pool_probe(struct vos_pool *pool)
{
	struct vos_scrub scrub = {0};
	int              rc = pool->err;

	if (rc != 0)
		return rc;
	vos_tx_begin(pool);
	rc = vos_tx_end(pool, NULL, umem_tx_add(pool->umem, &pool->df->whole_to, sizeof(pool->df->whole_to)));
	if (rc == 0)
		rc = umem_probe(pool->umem);
	/* A corrupt block is repaired and reported as after any other read. */
	return rc == 0 ? vos_pool_scrub(pool, &scrub, 1) : rc;
}
