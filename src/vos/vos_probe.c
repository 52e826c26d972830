/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "vos/vos_probe.h"

#include "bio/bio_scrub.h"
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

static bool
is_same_disk(const struct bio_blob *a, const struct bio_blob *b)
{
	return a != NULL && b != NULL && bio_blob_same_dev(a, b);
}

static int
disk_scrub(void *blob)
{
	int rc = bio_dev_scrub(bio_blob_dev(blob));

	return rc == -DER_NVME_IO ? 0 : rc;
}

MAY_YIELD int
vos_pool_scrub_disks(struct vos_pool *pool)
{
	int rc = pool->data == NULL ? 0 : ult_offload(disk_scrub, pool->data);

	if (rc == 0 && pool->meta != NULL && !is_same_disk(pool->meta, pool->data))
		rc = ult_offload(disk_scrub, pool->meta);
	if (rc == 0 && pool->wal != NULL && !is_same_disk(pool->wal, pool->data) && !is_same_disk(pool->wal, pool->meta))
		rc = ult_offload(disk_scrub, pool->wal);
	return rc;
}

bool
vos_pool_shares_disk(const struct vos_pool *pool, const struct vos_pool *other)
{
	return is_same_disk(pool->data, other->data) || is_same_disk(pool->meta, other->data);
}

bool
vos_pool_shares_meta_disk(const struct vos_pool *pool, const struct vos_pool *other)
{
	return is_same_disk(pool->data, other->meta) || is_same_disk(pool->meta, other->meta);
}

uint64_t
vos_pool_set_repair_fn(struct vos_pool *pool, void (*fn)(void *arg), void *arg)
{
	struct umem_stat stat;

	umem_set_repair_fn(pool->umem, fn, arg);
	umem_stat(pool->umem, &stat);
	return stat.repaired_nr;
}
