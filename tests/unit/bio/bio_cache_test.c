/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Which blocks are kept, and that a copy is never older than its block. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>
#include "bio/bio_cache.h"
#include "bio/bio_int.h"

#define BLK_NR  256u
#define ROOM_NR 16u

struct fixture {
	struct bio_dev  *dev;
	struct bio_ctx  *ctx;
	struct bio_blob *blobs[2];
	void (*body)(struct fixture *f);
	bool ran;
};

static const struct bio_blob_id blob_ids[2] = {{.pool = "one", .role = BIO_ROLE_DATA}, {.pool = "two", .role = BIO_ROLE_DATA}};

static void
in_ult(void *arg)
{
	struct fixture *f = arg;

	assert_int_equal(bio_ctx_create(&f->ctx), 0);
	bio_cache_limit(f->ctx, (uint64_t)ROOM_NR * BIO_BLOCK_BYTES);
	for (int i = 0; i < 2; i++)
		assert_int_equal(bio_blob_open(f->ctx, f->dev, &blob_ids[i], &f->blobs[i]), 0);
	f->body(f);
	for (int i = 0; i < 2; i++)
		bio_blob_close(f->blobs[i]);
	bio_ctx_destroy(f->ctx);
	f->ran = true;
}

static void
run(void (*body)(struct fixture *f))
{
	struct fixture      f = {.body = body};
	struct bio_dev_attr attr = {.kind = BIO_RAM, .path = "memory", .size_bytes = 8u << 20};
	struct ult_xs_attr  xs = {.name = "test", .core = -1};

	assert_int_equal(bio_dev_open(&attr, &f.dev), 0);
	for (int i = 0; i < 2; i++)
		assert_int_equal(bio_blob_create(f.dev, &blob_ids[i], (uint64_t)BLK_NR * BIO_BLOCK_BYTES), 0);
	assert_int_equal(ult_xs_run(&xs, in_ult, &f), 0);
	assert_true(f.ran);
	bio_dev_close(f.dev);
}

/** As an owner reads a block whose bytes are all @content. Was it in the cache? */
static bool
reads_from_cache(struct bio_blob *blob, uint64_t blk, int content)
{
	char is[BIO_BLOCK_BYTES], got[BIO_BLOCK_BYTES];

	memset(is, content, sizeof(is));
	if (!bio_cache_read(blob, blk, 1, got)) {
		bio_cache_offer(blob, blk, 1, is);
		return false;
	}
	assert_memory_equal(got, is, sizeof(is));
	return true;
}

static void
read_twice(struct bio_blob *blob, uint64_t blk, int content)
{
	assert_false(reads_from_cache(blob, blk, content));
	assert_false(reads_from_cache(blob, blk, content));
}

static void
scan(struct fixture *f)
{
	read_twice(f->blobs[0], 7, 'a');
	for (uint64_t blk = 0; blk < BLK_NR; blk++)
		assert_false(reads_from_cache(f->blobs[1], blk, 'b'));
	assert_int_equal(f->blobs[1]->cached_nr, 0);
	assert_true(reads_from_cache(f->blobs[0], 7, 'a'));
}

static void
what_is_read_once_is_not_kept(void **state)
{
	run(scan);
}

static void
overfill(struct fixture *f)
{
	char two[2 * BIO_BLOCK_BYTES];

	for (uint64_t blk = 0; blk < ROOM_NR; blk++)
		read_twice(f->blobs[0], blk, 'a');
	assert_true(reads_from_cache(f->blobs[0], 0, 'a'));
	read_twice(f->blobs[1], 0, 'b');
	assert_int_equal(f->blobs[0]->cached_nr, ROOM_NR - 1);
	assert_false(bio_cache_read(f->blobs[0], 0, 2, two));
	assert_true(bio_cache_read(f->blobs[0], 2, 2, two));
	assert_true(reads_from_cache(f->blobs[0], 0, 'a'));
	bio_dev_set_faulty(f->dev);
	assert_false(bio_cache_read(f->blobs[0], 2, 2, two));
}

static void
the_block_unused_for_longest_gives_way(void **state)
{
	run(overfill);
}

static void
random_use(struct fixture *f)
{
	unsigned char contents[2][ROOM_NR] = {0};
	unsigned      seed = 1, hit_nr = 0;

	for (unsigned i = 0; i < 20000; i++) {
		unsigned of = rand_r(&seed) % 2, blk = rand_r(&seed) % (ROOM_NR - 1), what = rand_r(&seed) % 200;

		if (what == 0) {
			bio_blob_close(f->blobs[of]);
			memset(contents[of], (int)i, sizeof(contents[of]));
			assert_int_equal(bio_blob_open(f->ctx, f->dev, &blob_ids[of], &f->blobs[of]), 0);
		} else if (what < 20) {
			contents[of][blk]++;
			contents[of][blk + 1]++;
			bio_cache_forget(f->blobs[of], blk, 2);
		} else {
			hit_nr += reads_from_cache(f->blobs[of], blk, contents[of][blk]);
		}
		assert_true(f->blobs[0]->cached_nr + f->blobs[1]->cached_nr <= ROOM_NR);
	}
	assert_true(hit_nr > 5000);
}

static void
copies_follow_their_blocks(void **state)
{
	run(random_use);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(what_is_read_once_is_not_kept),
		cmocka_unit_test(the_block_unused_for_longest_gives_way),
		cmocka_unit_test(copies_follow_their_blocks),
	};

	return cmocka_run_group_tests_name("bio/cache", tests, NULL, NULL);
}
