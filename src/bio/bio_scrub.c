/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#define D_LOGFAC LOG_FAC_BIO
#include "bio/bio_scrub.h"

#include <string.h>
#include "base/log.h"
#include "bio/bio_int.h"

struct bio_dev *
bio_blob_dev(const struct bio_blob *blob)
{
	return blob->dev;
}

static bool
super_is_intact(struct bio_dev *dev, uint32_t copy, struct bio_super_df *df)
{
	return bio_dev_pread(dev, (uint64_t)BIO_SUPER_COPY_OFF * copy, df, sizeof(*df)) == 0 &&
	       bio_super_judge(df) == BIO_SUPER_GOOD && memcmp(df->dev_uuid, dev->uuid, sizeof(dev->uuid)) == 0;
}

static bool
table_names_device(struct bio_dev *dev, uint32_t copy, void *block)
{
	return bio_dev_pread(dev, BIO_TABLE_OFF(copy), block, BIO_BLOCK_BYTES) == 0 &&
	       memcmp((char *)block + offsetof(struct bio_table_df, dev_uuid), dev->uuid, sizeof(dev->uuid)) == 0;
}

/** The caller holds change_lock. An intact copy is not written, so that a crash cannot tear it. */
static int
supers_scrub(struct bio_dev *dev, struct bio_super_df df[2], unsigned *ret_nr)
{
	bool first = super_is_intact(dev, 0, &df[0]), second = super_is_intact(dev, 1, &df[1]);
	int  rc;

	*ret_nr = !first + !second;
	if (!first && !second && !table_names_device(dev, 0, df) && !table_names_device(dev, 1, df) && !bio_dev_is_faulty(dev))
		bio_dev_fail(dev, BIO_FAULT_BLANK);
	if (bio_dev_is_faulty(dev))
		return -DER_NVME_IO;
	if (first == second)
		return first ? 0 : bio_super_write(dev, dev->roles);
	rc = bio_dev_pwrite(dev, first ? BIO_SUPER_COPY_OFF : 0, &df[second], sizeof(*df));
	return rc != 0 ? rc : bio_dev_sync(dev);
}

int
bio_dev_scrub(struct bio_dev *dev)
{
	struct bio_super_df *df;
	unsigned             nr = 0;
	int                  rc;

	if (bio_dev_is_faulty(dev))
		return -DER_NVME_IO;
	df = aligned_alloc(BIO_BLOCK_BYTES, 2 * sizeof(*df));
	if (df == NULL)
		return -DER_NOMEM;
	pthread_mutex_lock(&dev->change_lock);
	rc = supers_scrub(dev, df, &nr);
	pthread_mutex_unlock(&dev->change_lock);
	free(df);
	if (rc == 0)
		rc = bio_table_heal(dev, &nr);
	if (rc != 0 || nr == 0)
		return rc;
	__atomic_add_fetch(&dev->health.csum_err_nr, nr, __ATOMIC_RELAXED);
	D_ERROR("%s: %u copies of the superblock and the blob table were damaged, and are rewritten. The device may be failing\n",
		dev->name, nr);
	return 0;
}
