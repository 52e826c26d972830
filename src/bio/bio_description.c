/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "bio/bio_description.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include "base/crc32c.h"
#include "bio/bio_df.h"

#define COPY_BYTES (BIO_DESCRIPTION_MAX + BIO_BLOCK_BYTES)
static_assert(BIO_DESCRIPTION_OFF(0) + COPY_BYTES <= BIO_SUPER_COPY_OFF, "a copy ends before the next structure");

struct place {
	int                        fd;
	struct bio_description_df *copies[2];
	int                        newest; /**< the intact copy that counts, or -1 */
};

static size_t
stored_bytes(const struct bio_description_df *df)
{
	return (sizeof(*df) + df->bytes + BIO_BLOCK_BYTES - 1) / BIO_BLOCK_BYTES * BIO_BLOCK_BYTES;
}

static uint32_t
crc_of(const struct bio_description_df *df)
{
	return d_crc32c(0, &df->bytes, sizeof(*df) - offsetof(struct bio_description_df, bytes) + df->bytes);
}

static bool
read_whole(int fd, uint64_t off, void *buf, size_t bytes)
{
	return pread(fd, buf, bytes, (off_t)off) == (ssize_t)bytes;
}

/** A format gives the device a new UUID, which ends its old description. */
static bool
read_copy(int fd, int copy, const unsigned char uuid[16], struct bio_description_df *df)
{
	return read_whole(fd, BIO_DESCRIPTION_OFF(copy), df, BIO_BLOCK_BYTES) && df->magic == BIO_DESCRIPTION_MAGIC &&
	       df->bytes <= BIO_DESCRIPTION_MAX && read_whole(fd, BIO_DESCRIPTION_OFF(copy), df, stored_bytes(df)) &&
	       df->bytes <= BIO_DESCRIPTION_MAX && df->crc == crc_of(df) && memcmp(df->dev_uuid, uuid, 16) == 0;
}

/** The path may lead to another disk by now, so the open descriptor is checked. */
static bool
is_device(int fd, const unsigned char uuid[16], void *block)
{
	const struct bio_super_df *df = block;

	for (uint64_t off = 0; off <= BIO_SUPER_COPY_OFF; off += BIO_SUPER_COPY_OFF)
		if (read_whole(fd, off, block, sizeof(*df)) && bio_super_judge(df) == BIO_SUPER_GOOD)
			return memcmp(df->dev_uuid, uuid, 16) == 0;
	return false;
}

/** Uses direct I/O where the engine does, because a cached page may be larger than a block. Call place_close() in any case. */
static int
place_open(struct place *p, const char *path, int flags, const unsigned char uuid[16])
{
	*p = (struct place){.fd = open(path, flags | O_CLOEXEC | O_DIRECT), .newest = -1};
	if (p->fd < 0 && errno == EINVAL)
		p->fd = open(path, flags | O_CLOEXEC);
	if (p->fd < 0)
		return errno;
	for (int i = 0; i < 2; i++)
		p->copies[i] = aligned_alloc(BIO_BLOCK_BYTES, COPY_BYTES);
	if (p->copies[0] == NULL || p->copies[1] == NULL)
		return ENOMEM;
	if (!is_device(p->fd, uuid, p->copies[0]))
		return ENXIO;
	for (int i = 0; i < 2; i++)
		if (read_copy(p->fd, i, uuid, p->copies[i]) && (p->newest < 0 || p->copies[i]->seq > p->copies[0]->seq))
			p->newest = i;
	return 0;
}

static void
place_close(struct place *p)
{
	if (p->fd >= 0)
		close(p->fd);
	free(p->copies[0]);
	free(p->copies[1]);
}

int
bio_description_read(const char *path, const unsigned char uuid[16], void **ret_data, size_t *ret_bytes)
{
	struct place p;
	int          err = place_open(&p, path, O_RDONLY, uuid);

	if (err == 0 && p.newest < 0)
		err = ENODATA;
	if (err == 0) {
		struct bio_description_df *df = p.copies[p.newest];

		p.copies[p.newest] = NULL;
		*ret_bytes = df->bytes;
		*ret_data = memmove(df, df->data, df->bytes);
	}
	place_close(&p);
	return err;
}

/** The copy that counts is overwritten last. */
static int
write_copies(struct place *p, const unsigned char uuid[16], const void *data, size_t bytes)
{
	struct bio_description_df *df = p->copies[0];
	uint64_t                   seq = p->newest >= 0 ? p->copies[p->newest]->seq + 1 : 1;

	*df = (struct bio_description_df){.magic = BIO_DESCRIPTION_MAGIC, .bytes = (uint32_t)bytes, .seq = seq};
	memcpy(df->dev_uuid, uuid, sizeof(df->dev_uuid));
	memset(df->data, 0, stored_bytes(df) - sizeof(*df));
	memcpy(df->data, data, bytes);
	df->crc = crc_of(df);
	for (int i = 0; i < 2; i++) {
		ssize_t put = pwrite(p->fd, df, stored_bytes(df), (off_t)BIO_DESCRIPTION_OFF(p->newest == 0 ? 1 - i : i));

		if (put != (ssize_t)stored_bytes(df))
			return put < 0 ? errno : EIO;
		if (fdatasync(p->fd) != 0)
			return errno;
	}
	return 0;
}

int
bio_description_write(const char *path, const unsigned char uuid[16], const void *data, size_t bytes)
{
	struct place p;
	int          err = place_open(&p, path, O_RDWR, uuid);

	if (err == 0)
		err = bytes <= BIO_DESCRIPTION_MAX ? write_copies(&p, uuid, data, bytes) : EFBIG;
	place_close(&p);
	return err;
}
