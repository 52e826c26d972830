/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The health of a device: its counters, and the errors that make it faulty. bio_timeout.c notices a device that hangs. */
#define D_LOGFAC LOG_FAC_BIO

#include <linux/fs.h>
#include <sys/ioctl.h>
#include "base/log.h"
#include "bio/bio_int.h"

const char *
bio_fault_text(enum bio_fault fault)
{
	static const char *const texts[] = {
		[BIO_FAULT_NONE] = "it works",
		[BIO_FAULT_WRITE] = "a write failed",
		[BIO_FAULT_FULL] = "the file system or volume that holds it is full",
		[BIO_FAULT_ASKED] = "an administrator marked it",
		[BIO_FAULT_ERRORS] = "too many requests failed",
		[BIO_FAULT_CSUMS] = "too many blocks did not match their checksums",
		[BIO_FAULT_HUNG] = "it does not answer",
		[BIO_FAULT_DELETED] = "its file was deleted",
		[BIO_FAULT_DEAD] = "it has lost its capacity, or cannot be read",
		[BIO_FAULT_ABSENT] = "it was missing or unreadable when the engine started",
		[BIO_FAULT_BLANK] = "it was erased or overwritten while in use",
	};

	return texts[fault];
}

enum bio_fault
bio_dev_fault(const struct bio_dev *dev)
{
	return __atomic_load_n(&dev->fault, __ATOMIC_RELAXED);
}

bool
bio_dev_is_faulty(const struct bio_dev *dev)
{
	return bio_dev_fault(dev) != BIO_FAULT_NONE;
}

bool
bio_dev_refuses(const struct bio_dev *dev, enum bio_op op)
{
	enum bio_fault fault = bio_dev_fault(dev);

	if (bio_dev_has_hung(dev))
		return true;
	if (fault == BIO_FAULT_BLANK)
		return op != BIO_OP_READ;
	return fault != BIO_FAULT_NONE && (op != BIO_OP_READ || (fault > BIO_FAULT_FULL && fault != BIO_FAULT_DELETED));
}

/** The numbers travel between servers, so BLANK is the last one although it is mild. */
static int
severity_of(enum bio_fault fault)
{
	return fault == BIO_FAULT_BLANK ? BIO_FAULT_FULL : (int)fault;
}

/** A more severe cause replaces an earlier one, but only the first is reported. */
void
bio_dev_fail(struct bio_dev *dev, enum bio_fault fault)
{
	enum bio_fault before = bio_dev_fault(dev);

	do {
		if (severity_of(before) >= severity_of(fault))
			return;
	} while (!__atomic_compare_exchange_n(&dev->fault, &before, fault, false, __ATOMIC_RELAXED, __ATOMIC_RELAXED));
	if (before != BIO_FAULT_NONE)
		return;
	D_CRIT("%s: the device is faulty, because %s (%lu failed requests, %lu checksum errors). Pools continue without the "
	       "targets on this device, where they can. Remove the cause and restart the engine, or put another device in "
	       "its place with `dmg storage replace disk`\n",
	       dev->name, bio_fault_text(fault), __atomic_load_n(&dev->health.err_nr, __ATOMIC_RELAXED),
	       __atomic_load_n(&dev->health.csum_err_nr, __ATOMIC_RELAXED));
	if (dev->faulty_fn != NULL)
		dev->faulty_fn(dev->faulty_arg);
}

void
bio_dev_set_faulty(struct bio_dev *dev)
{
	bio_dev_fail(dev, BIO_FAULT_ASKED);
}

/** Linux also answers ENOSPC to a write beyond the end of a disk, and a dead disk often has a capacity of zero. */
static enum bio_fault
fault_of_no_space(const struct bio_dev *dev)
{
	uint64_t bytes = 0;

	if (dev->kind == BIO_KDEV && (ioctl(dev->fd, BLKGETSIZE64, &bytes) != 0 || bytes < dev->size_bytes))
		return BIO_FAULT_DEAD;
	return BIO_FAULT_FULL;
}

int
bio_dev_note_error(struct bio_dev *dev, enum bio_op op, int rc)
{
	uint64_t nr = __atomic_add_fetch(&dev->health.err_nr, 1, __ATOMIC_RELAXED);

	if (op != BIO_OP_READ && dev->write_errors_forbidden && rc != -DER_NOMEM) { /* callers retry after NOMEM */
		bio_dev_fail(dev, rc == -DER_NOSPACE ? fault_of_no_space(dev) : BIO_FAULT_WRITE);
		rc = -DER_IO; /* NOSPACE would tell the client that the pool is full, and it would not retry */
	}
	if (dev->err_limit != 0 && nr >= dev->err_limit)
		bio_dev_fail(dev, BIO_FAULT_ERRORS);
	return rc;
}

void
bio_blob_note_csum_err(struct bio_blob *blob)
{
	struct bio_dev *dev = blob->dev;
	uint64_t        nr = __atomic_add_fetch(&dev->health.csum_err_nr, 1, __ATOMIC_RELAXED);

	if (dev->csum_limit != 0 && nr >= dev->csum_limit)
		bio_dev_fail(dev, BIO_FAULT_CSUMS);
}

void
bio_dev_set_faulty_fn(struct bio_dev *dev, void (*fn)(void *arg), void *arg)
{
	dev->faulty_fn = fn;
	dev->faulty_arg = arg;
}

void
bio_blob_set_known_damage_fn(struct bio_blob *blob, bool (*fn)(void *arg, uint64_t blk_off, uint64_t blk_nr), void *arg)
{
	blob->known_damage_fn = fn;
	blob->known_damage_arg = arg;
}

void
bio_dev_set_err_limit(struct bio_dev *dev, uint64_t err_nr)
{
	dev->err_limit = err_nr;
}

void
bio_dev_set_csum_limit(struct bio_dev *dev, uint64_t csum_err_nr)
{
	dev->csum_limit = csum_err_nr;
}

void
bio_dev_forbid_write_errors(struct bio_dev *dev)
{
	dev->write_errors_forbidden = true;
}

void
bio_dev_health(const struct bio_dev *dev, struct bio_dev_health *ret_health)
{
	const uint64_t *from = (const uint64_t *)&dev->health;
	uint64_t       *to = (uint64_t *)ret_health;

	for (size_t i = 0; i < sizeof(*ret_health) / sizeof(*to); i++)
		to[i] = __atomic_load_n(&from[i], __ATOMIC_RELAXED);
}
