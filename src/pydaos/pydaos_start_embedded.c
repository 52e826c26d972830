/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Opening and closing an embedded system. Only libpydaos_embed.so has this file. */
#include <daos_embed.h>

#include "base/util.h"
#include "pydaos/pydaos_native.h"

MAY_YIELD int
pydaos_start_embedded(const char *folder, const char *pool, uint64_t bytes, uint32_t meta_percent, uint32_t targets)
{
	daos_embed_attr_t attr = {.ea_pool = pool, .ea_size = bytes, .ea_meta_percent = meta_percent, .ea_targets = targets};
	int               rc = daos_embed_open(folder, pool == NULL ? NULL : &attr);

	if (rc != 0)
		return rc;
	rc = dfs_init();
	if (rc != 0)
		(void)daos_embed_close();
	return rc;
}

MAY_YIELD int
pydaos_stop(void)
{
	int rc = dfs_fini();

	return rc != 0 ? rc : daos_embed_close();
}
