/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The superblock: written by format and when the device is enlarged or labelled, twice on the device. Either copy opens the
 * device; a bad one is reported and left alone.
 */
#define D_LOGFAC LOG_FAC_BIO

#include <linux/fs.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include "base/log.h"
#include "bio/bio_int.h"

static const uint64_t copy_off[2] = {0, BIO_SUPER_COPY_OFF};

static int
super_load(struct bio_dev *dev, struct bio_super_df **ret_df, enum bio_super_state state[2])
{
	struct bio_super_df *df = aligned_alloc(BIO_BLOCK_BYTES, 2 * sizeof(*df));
	int                  rc = df == NULL ? -DER_NOMEM : 0;

	for (int i = 0; rc == 0 && i < 2; i++) {
		rc = bio_dev_pread(dev, copy_off[i], &df[i], sizeof(df[i]));
		if (rc == 0)
			state[i] = bio_super_judge(&df[i]);
	}
	if (rc != 0) {
		free(df);
		return rc;
	}
	*ret_df = df;
	return 0;
}

static int
super_none(const struct bio_dev *dev, const struct bio_super_df *df, const enum bio_super_state state[2])
{
	for (int i = 0; i < 2; i++) {
		if (state[i] == BIO_SUPER_OTHER_VERSION) {
			D_ERROR("%s: format version %u, this program reads %u; use the program "
				"that formatted it\n", dev->name, df[i].version, BIO_VERSION);
			return -DER_DF_INCOMPT;
		}
	}
	/* Neither block carries our magic: foreign or empty, never ours. */
	if (df[0].magic != BIO_SUPER_MAGIC && df[1].magic != BIO_SUPER_MAGIC) {
		D_ERROR("%s: not formatted for this system (no superblock); format it first\n",
			dev->name);
		return -DER_UNINIT;
	}
	D_ERROR("%s: both copies of the superblock are damaged; nothing was changed. Restore the "
		"device, or reformat it and rebuild its contents from replicas\n",
		dev->name);
	return -DER_DF_INVAL;
}

int
bio_super_read(struct bio_dev *dev)
{
	struct bio_super_df *df = NULL;
	enum bio_super_state state[2];
	int                  good, rc;

	rc = super_load(dev, &df, state);
	if (rc != 0)
		return rc;
	good = state[0] == BIO_SUPER_GOOD ? 0 : 1;
	if (state[good] != BIO_SUPER_GOOD) {
		rc = super_none(dev, df, state);
		free(df);
		return rc;
	}
	if (state[!good] != BIO_SUPER_GOOD || memcmp(&df[0], &df[1], sizeof(df[0])) != 0)
		D_WARN("%s: copy %d of the superblock (byte %lu) is damaged; using the other one. "
		       "The device may be failing\n", dev->name, !good, copy_off[!good]);
	memcpy(dev->uuid, df[good].dev_uuid, sizeof(dev->uuid));
	memcpy(dev->system_uuid, df[good].system_uuid, sizeof(dev->system_uuid));
	dev->size_bytes = df[good].size_bytes;
	dev->cluster_nr = df[good].cluster_nr;
	dev->roles      = df[good].roles;
	free(df);
	return 0;
}

int
bio_super_heal(struct bio_dev *dev, unsigned *nr)
{
	struct bio_super_df *df = NULL;
	enum bio_super_state state[2];
	int                  good, rc;

	rc = super_load(dev, &df, state);
	if (rc != 0)
		return rc;
	good = state[0] == BIO_SUPER_GOOD ? 0 : 1;
	if (state[good] != BIO_SUPER_GOOD) {
		rc = super_none(dev, df, state);
	} else if (memcmp(&df[0], &df[1], sizeof(df[0])) != 0) {
		rc = bio_dev_pwrite(dev, copy_off[!good], &df[good], sizeof(df[good]));
		if (rc == 0)
			rc = bio_dev_sync(dev);
		*nr += rc == 0;
	}
	free(df);
	return rc;
}

/** Where the kernel makes no partitions, as on a multipath disk, udev may run kpartx. Its mapping would lock the engine out. */
static bool
kernel_makes_partitions(int fd)
{
	struct stat st;
	char        path[64], range[16];
	FILE       *file;
	bool        makes;

	if (fstat(fd, &st) != 0)
		return false;
	snprintf(path, sizeof(path), "/sys/dev/block/%u:%u/ext_range", major(st.st_rdev), minor(st.st_rdev));
	file = fopen(path, "re");
	if (file == NULL)
		return false;
	makes = fgets(range, sizeof(range), file) != NULL && strcmp(range, "1\n") != 0;
	fclose(file);
	return makes;
}

/** One partition covers all but the first cluster, as far as 32 bits of sectors reach. */
static void
label_fill(const struct bio_dev *dev, struct bio_super_df *df)
{
	static const unsigned char nobody[16];
	int                        sector_bytes = 512;

	if (dev->kind == BIO_RAM || memcmp(df->system_uuid, nobody, sizeof(nobody)) == 0)
		return;
	if (dev->kind == BIO_KDEV)
		(void)ioctl(dev->fd, BLKSSZGET, &sector_bytes);
	df->label = (struct bio_label_df){.first_chs = {0xfe, 0xff, 0xff},
					  .type = BIO_LABEL_TYPE,
					  .last_chs = {0xfe, 0xff, 0xff},
					  .first_sector = BIO_CLUSTER_BYTES / sector_bytes,
					  .signature = BIO_LABEL_SIGNATURE};
	if (dev->kind != BIO_KDEV || kernel_makes_partitions(dev->fd))
		df->label.sector_nr = MIN_OF(df->size_bytes / sector_bytes, UINT32_MAX) - df->label.first_sector;
	memcpy(df->label.disk_id, df->dev_uuid, sizeof(df->label.disk_id));
}

/** Lets lsblk show the change without a boot. A device that cannot have partitions refuses. */
static void
label_announce(const struct bio_dev *dev)
{
	if (dev->kind == BIO_KDEV)
		(void)ioctl(dev->fd, BLKRRPART);
}

int
bio_super_label(struct bio_dev *dev)
{
	struct bio_super_df *df = NULL;
	enum bio_super_state state[2];
	int                  rc = super_load(dev, &df, state);

	if (rc == 0 && dev->kind != BIO_RAM && state[0] == BIO_SUPER_GOOD && df->label.signature == 0)
		rc = bio_super_resize(dev, dev->size_bytes);
	free(df);
	return rc;
}

/** The copy that an opening reads is written last, so the next start repeats an interrupted change. */
int
bio_super_resize(struct bio_dev *dev, uint64_t bytes)
{
	struct bio_super_df *df = NULL;
	enum bio_super_state state[2];
	unsigned             healed_nr = 0;
	int                  rc = bio_super_heal(dev, &healed_nr);

	if (rc == 0)
		rc = super_load(dev, &df, state);
	if (rc != 0)
		return rc;
	rc = state[0] == BIO_SUPER_GOOD ? 0 : -DER_IO;
	df->size_bytes = bytes;
	df->cluster_nr = bytes / BIO_CLUSTER_BYTES;
	label_fill(dev, df);
	df->crc = bio_super_crc(df);
	for (int i = 1; i >= 0 && rc == 0; i--) {
		rc = bio_dev_pwrite(dev, copy_off[i], df, sizeof(*df));
		if (rc == 0)
			rc = bio_dev_sync(dev);
	}
	if (rc == 0) {
		dev->size_bytes = bytes;
		dev->cluster_nr = df->cluster_nr;
		label_announce(dev);
	}
	free(df);
	return rc;
}

uint32_t
bio_dev_roles(const struct bio_dev *dev)
{
	return dev->roles;
}

int
bio_dev_heal(struct bio_dev *dev, unsigned *ret_nr)
{
	int rc;

	*ret_nr = 0;
	rc      = bio_super_heal(dev, ret_nr);
	return rc != 0 ? rc : bio_table_heal(dev, ret_nr);
}

int
bio_super_write(struct bio_dev *dev, uint32_t roles)
{
	struct bio_super_df *df = aligned_alloc(BIO_BLOCK_BYTES, sizeof(*df));
	int                  rc = 0;

	if (df == NULL)
		return -DER_NOMEM;
	memset(df, 0, sizeof(*df));
	df->magic         = BIO_SUPER_MAGIC;
	df->version       = BIO_VERSION;
	df->size_bytes    = dev->size_bytes;
	df->cluster_bytes = BIO_CLUSTER_BYTES;
	df->cluster_nr    = dev->cluster_nr;
	df->roles         = roles;
	memcpy(df->dev_uuid, dev->uuid, sizeof(df->dev_uuid));
	memcpy(df->system_uuid, dev->system_uuid, sizeof(df->system_uuid));
	label_fill(dev, df);
	df->crc = bio_super_crc(df);
	for (int i = 0; rc == 0 && i < 2; i++)
		rc = bio_dev_pwrite(dev, copy_off[i], df, sizeof(*df));
	free(df);
	if (rc == 0)
		rc = bio_dev_sync(dev);
	if (rc == 0)
		label_announce(dev);
	return rc;
}
