/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A device file without direct I/O, of which the kernel drops a page. The flush of another target has taken the error of the
 * device's descriptor, so the real flushes here succeed. Wrappers refuse O_DIRECT, and fail each other descriptor once.
 */
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>
#include <daos_errno.h>
#include "bio/bio_int.h"

#define BUF_BYTES (128u << 10)

enum way { WAY_SMALL_WRITE, WAY_LARGE_WRITE, WAY_FLUSH, WAY_TABLE, WAY_NR };

struct fixture {
	struct bio_dev  *dev;
	struct bio_blob *blob;
	void            *buf;
	enum way         way;
	bool             threaded;
};

static const struct bio_blob_id blob_id = {.pool = "pool", .role = BIO_ROLE_WAL};
static bool                     is_unreported[1024]; /* by descriptor */

int __real_open64(const char *path, int flags, mode_t mode);
int __wrap_open64(const char *path, int flags, mode_t mode);
int __real_sync_file_range(int fd, off64_t off, off64_t bytes, unsigned flags);
int __wrap_sync_file_range(int fd, off64_t off, off64_t bytes, unsigned flags);

int
__wrap_open64(const char *path, int flags, mode_t mode)
{
	int fd = (flags & O_DIRECT) != 0 ? -1 : __real_open64(path, flags, mode);

	if ((flags & O_DIRECT) != 0)
		errno = EINVAL;
	if (fd >= 0)
		is_unreported[fd] = false;
	return fd;
}

int
__wrap_sync_file_range(int fd, off64_t off, off64_t bytes, unsigned flags)
{
	if (!is_unreported[fd])
		return __real_sync_file_range(fd, off, bytes, flags);
	is_unreported[fd] = false;
	errno = EIO;
	return -1;
}

static int
make_durable(struct fixture *f)
{
	struct iovec iov = {f->buf, f->way == WAY_SMALL_WRITE ? BIO_BLOCK_BYTES : BUF_BYTES};

	if (f->way == WAY_TABLE)
		return bio_dev_sync(f->dev);
	return f->way == WAY_FLUSH ? bio_flush(f->blob) : bio_writev_flush(f->blob, 0, &iov, 1);
}

static void
in_ult(void *arg)
{
	struct fixture *f = arg;
	struct bio_ctx *ctx;

	assert_int_equal(f->threaded ? bio_ctx_create_threaded(&ctx) : bio_ctx_create(&ctx), 0);
	assert_int_equal(bio_blob_open(ctx, f->dev, &blob_id, &f->blob), 0);
	assert_int_equal(make_durable(f), 0);
	memset(is_unreported, true, sizeof(is_unreported));
	is_unreported[f->dev->fd] = false;
	assert_int_equal(make_durable(f), -DER_IO);
	assert_int_equal(make_durable(f), -DER_IO); /* as a third target's flush would */
	bio_dev_forbid_write_errors(f->dev);
	assert_int_equal(make_durable(f), -DER_IO);
	assert_int_equal(bio_dev_fault(f->dev), BIO_FAULT_WRITE);
	bio_blob_close(f->blob);
	bio_ctx_destroy(ctx);
}

static void
each_flush_learns_of_a_dropped_page(void **state)
{
	for (unsigned i = 0; i < 2 * WAY_NR; i++) {
		char                path[] = "/tmp/bio_writeback_XXXXXX";
		struct fixture      f = {.buf = aligned_alloc(BIO_BLOCK_BYTES, BUF_BYTES), .way = i / 2, .threaded = i % 2};
		struct bio_dev_attr attr = {.kind = BIO_FILE, .path = path, .size_bytes = 8u << 20};

		memset(f.buf, 7, BUF_BYTES);
		close(mkstemp(path));
		assert_int_equal(bio_dev_format(&attr, (const unsigned char *)"a system, bytes!", false), 0);
		assert_int_equal(bio_dev_open(&attr, &f.dev), 0);
		unlink(path);
		assert_int_equal(fcntl(f.dev->fd, F_GETFL) & O_DIRECT, 0);
		assert_int_equal(bio_blob_create(f.dev, &blob_id, 1u << 20), 0);
		assert_int_equal(ult_xs_run(&(struct ult_xs_attr){.name = "test", .core = -1}, in_ult, &f), 0);
		bio_dev_close(f.dev);
		free(f.buf);
	}
}

int
main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(each_flush_learns_of_a_dropped_page)};

	return cmocka_run_group_tests_name("bio/writeback", tests, NULL, NULL);
}
