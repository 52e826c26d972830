/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The superblock: written by format and when the device is enlarged or labelled, twice on the device. Either copy opens the
 * device; a bad one is reported and left alone.
 */
#define D_LOGFAC LOG_FAC_BIO

#include <fcntl.h>
#include <linux/fs.h>
#include <string.h>
#include <sys/ioctl.h>
#include "base/log.h"
#include "bio/bio_int.h"

static const uint64_t copy_off[2] = {0, BIO_SUPER_COPY_OFF};

/** An unreadable copy counts as bad. Without a good copy the read error is returned, so that the device never looks empty. */
static int
super_load(struct bio_dev *dev, struct bio_super_df **ret_df, enum bio_super_state state[2])
{
	struct bio_super_df *df = aligned_alloc(BIO_BLOCK_BYTES, 2 * sizeof(*df));
	int                  read_rc = 0, rc = df == NULL ? -DER_NOMEM : 0;

	for (int i = 0; rc == 0 && i < 2; i++) {
		rc = bio_dev_pread(dev, copy_off[i], &df[i], sizeof(df[i]));
		if (rc == -DER_IO) {
			memset(&df[i], 0, sizeof(df[i]));
			read_rc = rc;
			rc = 0;
		}
		if (rc == 0)
			state[i] = bio_super_judge(&df[i]);
	}
	if (rc == 0 && state[0] != BIO_SUPER_GOOD && state[1] != BIO_SUPER_GOOD)
		rc = read_rc;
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

/** The kernel drops the partitions that the disk had. udev, which lsblk asks, probes a disk again when a writer closes it. */
static void
label_announce(const struct bio_dev *dev)
{
	int fd = dev->kind == BIO_KDEV ? open(dev->name, O_WRONLY | O_CLOEXEC) : -1;

	if (fd < 0)
		return;
	(void)ioctl(dev->fd, BLKRRPART);
	close(fd);
}

/** An erased device gets zeroes instead. */
static int
signature_update(struct bio_dev *dev)
{
	static const unsigned char nobody[16];
	struct bio_signature_df   *df; /* the wanted one, and the present one */
	int                        rc = 0;

	if (dev->kind == BIO_RAM)
		return 0;
	df = aligned_alloc(BIO_BLOCK_BYTES, 2 * sizeof(*df));
	if (df == NULL)
		return -DER_NOMEM;
	*df = (struct bio_signature_df){BIO_SIGNATURE_MAGIC, BIO_SIGNATURE_LABEL, sizeof(BIO_SIGNATURE_LABEL) - 1};
	memcpy(df->uuid, dev->uuid, sizeof(df->uuid));
	if (memcmp(dev->system_uuid, nobody, sizeof(nobody)) == 0)
		memset(df, 0, sizeof(*df));
	if (bio_dev_pread(dev, BIO_SIGNATURE_OFF, &df[1], sizeof(*df)) != 0 || memcmp(&df[0], &df[1], sizeof(*df)) != 0) {
		rc = bio_dev_pwrite(dev, BIO_SIGNATURE_OFF, df, sizeof(*df));
		if (rc == 0)
			rc = bio_dev_sync(dev);
		label_announce(dev);
	}
	free(df);
	return rc;
}

int
bio_super_label(struct bio_dev *dev)
{
	struct bio_super_df *df = NULL;
	enum bio_super_state state[2];
	int                  rc = super_load(dev, &df, state);

	if (rc == 0)
		rc = signature_update(dev);
	/* kpartx would map the partition if the disk became a multipath disk, and the engine would find it busy. */
	if (rc == 0 && state[0] == BIO_SUPER_GOOD && df->label.signature != 0)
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
	df->label = (struct bio_label_df){0};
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
	df->crc = bio_super_crc(df);
	for (int i = 0; rc == 0 && i < 2; i++)
		rc = bio_dev_pwrite(dev, copy_off[i], df, sizeof(*df));
	free(df);
	if (rc == 0)
		rc = bio_dev_sync(dev);
	return rc != 0 ? rc : signature_update(dev);
}
