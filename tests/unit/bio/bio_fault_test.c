/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Devices that fail or hang. Another descriptor takes the place of the device's: a read from an empty pipe hangs. */
#include <fcntl.h>
#include <poll.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>
#include <daos_errno.h>
#include "bio/bio_int.h"

#define TICK_MS 10
#define LIMIT   30

struct fixture {
	char             path[64];
	struct bio_dev  *dev;
	struct bio_ctx  *ctx;
	struct bio_blob *blob;
	struct iovec     iov;
	unsigned         faulty_nr;
	void (*body)(struct fixture *f);
};

static const struct bio_blob_id blob_id = {.pool = "pool", .role = BIO_ROLE_WAL};

static void
count_faulty(void *arg)
{
	((struct fixture *)arg)->faulty_nr++;
}

static void
set_eventual(void *arg, int rc)
{
	ult_eventual_set(arg, rc);
}

static void
body_in_ult(void *arg)
{
	struct fixture *f = arg;

	assert_int_equal(bio_ctx_create(&f->ctx), 0);
	f->ctx->tick_ns = TICK_MS * 1000000ull;
	assert_int_equal(bio_blob_open(f->ctx, f->dev, &blob_id, &f->blob), 0);
	f->body(f);
	bio_blob_close(f->blob);
	bio_ctx_destroy(f->ctx);
}

static void
run_body(void (*body)(struct fixture *f))
{
	struct fixture      f = {.body = body, .path = "/tmp/bio_fault_XXXXXX", .iov = {aligned_alloc(4096, 4096), 4096}};
	struct bio_dev_attr attr = {.kind = BIO_FILE, .path = f.path, .size_bytes = 8u << 20};

	memset(f.iov.iov_base, 7, 4096);
	close(mkstemp(f.path));
	assert_int_equal(bio_dev_format(&attr, (const unsigned char *)"a system, bytes!", false), 0);
	assert_int_equal(bio_dev_open(&attr, &f.dev), 0);
	assert_int_equal(bio_blob_create(f.dev, &blob_id, 1u << 20), 0);
	bio_dev_set_faulty_fn(f.dev, count_faulty, &f);
	bio_dev_forbid_write_errors(f.dev);
	bio_dev_set_time_limit(f.dev, 100 * LIMIT); /* a real flush can take longer than LIMIT ticks */
	assert_int_equal(ult_xs_run(&(struct ult_xs_attr){.name = "test", .core = -1}, body_in_ult, &f), 0);
	bio_dev_close(f.dev);
	unlink(f.path);
	free(f.iov.iov_base);
}

static void
swap_descriptor(struct fixture *f, int fd)
{
	assert_int_equal(dup2(fd, f->dev->fd), f->dev->fd);
	close(fd);
}

static void
write_fails(struct fixture *f)
{
	struct bio_blob_id other = {.pool = "other", .role = BIO_ROLE_WAL};

	assert_int_equal(bio_writev_flush(f->blob, 0, &f->iov, 1), 0);
	swap_descriptor(f, open(f->path, O_RDONLY));
	assert_int_equal(bio_writev_flush(f->blob, 0, &f->iov, 1), -DER_IO);
	assert_int_equal(bio_dev_fault(f->dev), BIO_FAULT_WRITE);
	swap_descriptor(f, open(f->path, O_RDWR));
	assert_int_equal(bio_writev(f->blob, 0, &f->iov, 1), -DER_NVME_IO);
	assert_int_equal(bio_flush(f->blob), -DER_NVME_IO);
	assert_int_equal(bio_blob_create(f->dev, &other, 1u << 20), -DER_NVME_IO);
	memset(f->iov.iov_base, 0, 4096);
	assert_int_equal(bio_readv(f->blob, 0, &f->iov, 1), 0);
	assert_int_equal(((char *)f->iov.iov_base)[4095], 7);
	memset(f->iov.iov_base, 0, 4096);
	assert_int_equal(bio_read_now(f->blob, 0, f->iov.iov_base, 4096), 0);
	assert_int_equal(((char *)f->iov.iov_base)[4095], 7);
	bio_dev_set_faulty(f->dev);
	assert_int_equal(bio_readv(f->blob, 0, &f->iov, 1), -DER_NVME_IO);
	assert_int_equal(f->faulty_nr, 1);
}

static void
one_failed_write_makes_it_faulty_and_reads_go_on(void **state)
{
	run_body(write_fails);
}

static void
space_runs_out(struct fixture *f)
{
	swap_descriptor(f, open("/dev/full", O_RDWR));
	assert_int_equal(bio_writev(f->blob, 0, &f->iov, 1), -DER_IO);
	assert_int_equal(bio_dev_fault(f->dev), BIO_FAULT_FULL);
}

static void
a_full_file_system_is_not_a_full_pool(void **state)
{
	run_body(space_runs_out);
}

static void
read_fails(struct fixture *f)
{
	swap_descriptor(f, open(f->path, O_WRONLY));
	assert_int_equal(bio_readv(f->blob, 0, &f->iov, 1), -DER_IO);
	assert_int_equal(bio_read_now(f->blob, 0, f->iov.iov_base, 4096), -DER_IO);
	assert_false(bio_dev_is_faulty(f->dev));
}

static void
a_failed_read_only_counts(void **state)
{
	run_body(read_fails);
}

/** Starts a read that hangs. Returns the descriptor for hang_end(); -1: there is no ring. */
static int
hang_begin(struct fixture *f, struct ult_eventual *done)
{
	int fds[2];

	if (!f->ctx->has_ring)
		return -1;
	bio_dev_set_time_limit(f->dev, LIMIT);
	assert_int_equal(pipe(fds), 0);
	swap_descriptor(f, fds[0]);
	ult_eventual_init(done);
	assert_int_equal(bio_readv_async(f->blob, 0, &f->iov, 1, set_eventual, done), 0);
	return fds[1];
}

static void
hang_end(int fd, struct ult_eventual *done)
{
	static const char block[4096];

	assert_false(ult_eventual_is_set(done));
	assert_int_equal(write(fd, block, sizeof(block)), sizeof(block));
	assert_int_equal(ult_eventual_wait(done), 0);
	close(fd);
}

/** Returns the descriptor for complete_late(), or -1. */
static int
read_is_abandoned(struct fixture *f)
{
	struct ult_eventual done;
	int                 fd = hang_begin(f, &done);

	if (fd < 0)
		return fd;
	assert_int_equal(ult_eventual_wait(&done), -DER_NVME_IO);
	assert_int_equal(bio_dev_fault(f->dev), BIO_FAULT_HUNG);
	assert_int_equal(bio_readv(f->blob, 0, &f->iov, 1), -DER_NVME_IO);
	assert_int_equal(f->faulty_nr, 1);
	return fd;
}

static void
complete_late(struct fixture *f, int fd)
{
	static const char block[4096];

	if (fd < 0)
		return;
	assert_int_equal(write(fd, block, sizeof(block)), sizeof(block));
	while (!d_list_empty(&f->ctx->abandoned))
		ult_sleep_ns(f->ctx->tick_ns);
	close(fd);
}

static void
read_into_own_memory_hangs(struct fixture *f)
{
	complete_late(f, read_is_abandoned(f));
	assert_int_equal(((char *)f->iov.iov_base)[4095], 7);
}

static void
read_into_buffer_hangs(struct fixture *f, size_t bytes)
{
	void *own = f->iov.iov_base, *next, *again;
	int   fd;

	if (!f->ctx->has_ring)
		return;
	assert_int_equal(bio_buf_get(f->ctx, bytes, &f->iov.iov_base), 0);
	fd = read_is_abandoned(f);
	bio_buf_put(f->ctx, f->iov.iov_base, bytes);
	assert_int_equal(bio_buf_get(f->ctx, bytes, &next), 0);
	assert_ptr_not_equal(next, f->iov.iov_base); /* the kernel has got the buffer itself */
	memset(next, 7, 4096);
	complete_late(f, fd);
	assert_int_equal(((char *)next)[4095], 7);
	assert_int_equal(bio_buf_get(f->ctx, bytes, &again), 0);
	assert_ptr_equal(again, f->iov.iov_base);
	bio_buf_put(f->ctx, again, bytes);
	bio_buf_put(f->ctx, next, bytes);
	assert_false(bio_buf_contains(f->ctx, next, bytes));
	f->iov.iov_base = own;
}

static void
read_into_small_buffer_hangs(struct fixture *f)
{
	read_into_buffer_hangs(f, BIO_BLOCK_BYTES);
}

static void
read_into_large_buffer_hangs(struct fixture *f)
{
	read_into_buffer_hangs(f, BIO_HUGE_BYTES_MIN);
}

/** A write to a full pipe hangs. */
static void
write_hangs(struct fixture *f)
{
	char block[4096] = "";
	int  fds[2], room;

	if (!f->ctx->has_ring)
		return;
	assert_int_equal(pipe(fds), 0);
	room = fcntl(fds[1], F_GETPIPE_SZ);
	for (int at = 0; at < room; at += sizeof(block))
		assert_int_equal(write(fds[1], block, sizeof(block)), sizeof(block));
	swap_descriptor(f, fds[1]);
	bio_dev_set_time_limit(f->dev, LIMIT);
	assert_int_equal(bio_writev(f->blob, 0, &f->iov, 1), -DER_NVME_IO);
	memset(f->iov.iov_base, 9, 4096);
	for (int at = 0; at < room; at += sizeof(block))
		assert_int_equal(read(fds[0], block, sizeof(block)), sizeof(block));
	while (!d_list_empty(&f->ctx->abandoned))
		ult_sleep_ns(f->ctx->tick_ns);
	assert_int_equal(read(fds[0], block, sizeof(block)), sizeof(block));
	assert_int_equal(block[4095], 7);
	close(fds[0]);
}

static void
a_request_that_hangs_fails_and_its_late_end_is_harmless(void **state)
{
	run_body(read_into_own_memory_hangs);
	run_body(read_into_small_buffer_hangs);
	run_body(read_into_large_buffer_hangs);
	run_body(write_hangs);
}

static void
process_is_stopped(struct fixture *f)
{
	struct ult_eventual done;
	int                 fd = hang_begin(f, &done);

	if (fd < 0)
		return;
	ult_sleep_ns(f->ctx->tick_ns);
	(void)poll(NULL, 0, 2 * LIMIT * TICK_MS); /* the whole xstream stands still */
	ult_sleep_ns(2 * f->ctx->tick_ns);
	hang_end(fd, &done);
	assert_false(bio_dev_is_faulty(f->dev));
}

static void
time_without_running_does_not_count(void **state)
{
	run_body(process_is_stopped);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(one_failed_write_makes_it_faulty_and_reads_go_on),
		cmocka_unit_test(a_full_file_system_is_not_a_full_pool),
		cmocka_unit_test(a_failed_read_only_counts),
		cmocka_unit_test(a_request_that_hangs_fails_and_its_late_end_is_harmless),
		cmocka_unit_test(time_without_running_does_not_count),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
