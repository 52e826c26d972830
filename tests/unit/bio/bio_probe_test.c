/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What counts as blank, on files. tests/system/test_disk_contents.py has real file systems and block devices. */
#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <cmocka.h>
#include <daos_errno.h>
#include "bio/bio_description.h"
#include "bio/bio_df.h"
#include "bio/bio_grow.h"
#include "bio/bio_probe.h"

#define DEV_BYTES (16u << 20)

static const unsigned char owner[16] = "an engine", nobody[16];
static char                path[64];
static struct bio_dev_attr attr = {.kind = BIO_FILE, .path = path, .size_bytes = DEV_BYTES, .roles = BIO_ROLE_DATA};

static int
file_make(void **state)
{
	int fd = mkstemp(strcpy(path, "/tmp/bio_probe_XXXXXX"));

	return fd < 0 || ftruncate(fd, DEV_BYTES) != 0 || close(fd) != 0;
}

static int
file_remove(void **state)
{
	unlink(path);
	return 0;
}

static void
write_at(off_t off, const void *data, size_t bytes)
{
	int fd = open(path, O_WRONLY);

	assert_int_equal(pwrite(fd, data, bytes, off), bytes);
	close(fd);
}

static void
zero_block(off_t off)
{
	static const char zeroes[BIO_BLOCK_BYTES];

	write_at(off, zeroes, sizeof(zeroes));
}

/** As btrfs has it: the first 64 KiB stay empty. */
static void
write_btrfs_magic(void)
{
	write_at(65536 + 64, "_BHRfS_M", 8);
}

static struct bio_probe
probe_now(void)
{
	struct bio_probe probe;

	bio_probe_path(path, &probe);
	return probe;
}

static void
zeroes_and_leftovers_are_blank(void **state)
{
	assert_int_equal(probe_now().content, BIO_CONTENT_BLANK);
	write_at(1100, "what wipefs leaves of a file system", 35);
	assert_int_equal(probe_now().content, BIO_CONTENT_BLANK);
	assert_int_equal(truncate(path, 0), 0);
	assert_int_equal(probe_now().content, BIO_CONTENT_BLANK);
	assert_int_equal(bio_dev_format(&attr, owner, false), 0);
	unlink(path);
	assert_int_equal(probe_now().content, BIO_CONTENT_MISSING);
}

static void
a_signature_needs_force_and_is_removed(void **state)
{
	write_btrfs_magic();
	assert_int_equal(probe_now().content, BIO_CONTENT_FOREIGN);
	assert_non_null(strstr(probe_now().what, "btrfs"));
	assert_int_equal(bio_dev_format(&attr, owner, false), -DER_EXIST);
	assert_int_equal(probe_now().content, BIO_CONTENT_FOREIGN);
	assert_int_equal(bio_dev_format(&attr, owner, true), 0);
	zero_block(0);
	assert_int_equal(probe_now().content, BIO_CONTENT_OURS); /* btrfs would win over the second copy */
}

static void
a_document_is_not_blank(void **state)
{
	write_at(0, "Dear all,", 9);
	assert_int_equal(probe_now().content, BIO_CONTENT_FOREIGN);
	assert_int_equal(truncate(path, 9), 0);
	assert_int_equal(probe_now().content, BIO_CONTENT_FOREIGN);
}

/** Earlier releases left signatures in place when they formatted. */
static void
our_superblock_wins_over_an_old_signature(void **state)
{
	assert_int_equal(bio_dev_format(&attr, owner, false), 0);
	write_btrfs_magic();
	assert_int_equal(probe_now().content, BIO_CONTENT_OURS);
	assert_memory_equal(probe_now().owner, owner, 16);
	zero_block(0); /* as mkfs.btrfs does */
	assert_int_equal(probe_now().content, BIO_CONTENT_FOREIGN);
}

static void
a_damaged_device_is_not_blank(void **state)
{
	const off_t places[] = {BIO_SUPER_COPY_OFF, BIO_TABLE_OFF(0), BIO_TABLE_OFF(1)};

	assert_int_equal(bio_dev_format(&attr, owner, false), 0);
	zero_block(0);
	for (size_t i = 0; i < ARRAY_NR(places); i++) {
		assert_int_equal(probe_now().content, i == 0 ? BIO_CONTENT_OURS : BIO_CONTENT_DAMAGED);
		assert_int_equal(bio_dev_format(&attr, owner, false), -DER_EXIST);
		zero_block(places[i]);
	}
	assert_int_equal(probe_now().content, BIO_CONTENT_BLANK);
}

static void
an_erased_device_is_blank_until_somebody_uses_it(void **state)
{
	assert_int_equal(bio_dev_format(&attr, nobody, false), 0);
	assert_int_equal(probe_now().content, BIO_CONTENT_BLANK);
	write_btrfs_magic();
	assert_int_equal(probe_now().content, BIO_CONTENT_FOREIGN);
}

static void
an_open_device_is_busy(void **state)
{
	struct bio_dev *dev;

	assert_int_equal(bio_dev_format(&attr, owner, false), 0);
	assert_int_equal(bio_dev_open(&attr, &dev), 0);
	assert_true(probe_now().busy);
	bio_dev_close(dev);
	assert_false(probe_now().busy);
}

static void
read_at(off_t off, void *data, size_t bytes)
{
	int fd = open(path, O_RDONLY);

	assert_int_equal(pread(fd, data, bytes, off), bytes);
	close(fd);
}

static void
format_with_partition_label(void)
{
	struct bio_super_df df;

	assert_int_equal(bio_dev_format(&attr, owner, true), 0);
	read_at(0, &df, sizeof(df));
	df.label = (struct bio_label_df){.first_chs = {0xfe, 0xff, 0xff},
					 .type = BIO_LABEL_TYPE,
					 .first_sector = 2048,
					 .sector_nr = 2048,
					 .signature = BIO_LABEL_SIGNATURE};
	df.crc = bio_super_crc(&df);
	write_at(0, &df, sizeof(df));
	write_at(BIO_SUPER_COPY_OFF, &df, sizeof(df));
	zero_block(BIO_SIGNATURE_OFF);
}

static void
an_old_device_gains_the_label(void **state)
{
	struct bio_signature_df signature;
	struct bio_super_df     df;
	struct bio_dev         *dev;

	for (uint64_t bytes = DEV_BYTES; bytes <= 2ull * DEV_BYTES; bytes += DEV_BYTES) {
		format_with_partition_label();
		assert_int_equal(bio_dev_open(&attr, &dev), 0);
		assert_int_equal(bio_dev_enlarge(dev, bytes), 0);
		bio_dev_close(dev);
		read_at(0, &df, sizeof(df));
		read_at(BIO_SIGNATURE_OFF, &signature, sizeof(signature));
		assert_int_equal(df.label.signature, 0);
		assert_string_equal(signature.label, "DAOS");
	}
}

static void
only_the_partitions_of_others_are_foreign(void **state)
{
	format_with_partition_label();
	write_at(3, "damage", 6);
	assert_int_equal(probe_now().content, BIO_CONTENT_OURS);
	write_at(offsetof(struct bio_super_df, label.type), "\x83", 1);
	assert_int_equal(probe_now().content, BIO_CONTENT_FOREIGN);
	assert_int_equal(bio_probe_wipe(path), 0);
	assert_int_equal(probe_now().content, BIO_CONTENT_OURS);
}

/** NULL stands for none. */
static void
expect_description(const char *text)
{
	struct bio_probe probe = probe_now();
	void            *data = NULL;
	size_t           bytes;

	assert_int_equal(bio_description_read(path, probe.uuid, &data, &bytes), text != NULL ? 0 : ENODATA);
	if (text != NULL)
		assert_string_equal(data, text);
	free(data);
}

static void
one_copy_of_the_description_is_enough(void **state)
{
	static char      largest[BIO_DESCRIPTION_MAX + 1] = "largest";
	char             old[BIO_BLOCK_BYTES];
	struct bio_probe probe;
	struct bio_dev  *dev;
	unsigned         healed_nr;

	assert_int_equal(bio_dev_format(&attr, owner, false), 0);
	probe = probe_now();
	expect_description(NULL);
	for (int copy = 0; copy < 2; copy++) {
		for (off_t at = 0; at < (off_t)sizeof(struct bio_description_df) + 4; at++) {
			assert_int_equal(bio_description_write(path, probe.uuid, "old", 4), 0);
			write_at(BIO_DESCRIPTION_OFF(copy) + at, "\xff", 1);
			expect_description("old");
		}
		read_at(BIO_DESCRIPTION_OFF(!copy), old, sizeof(old));
		assert_int_equal(bio_description_write(path, probe.uuid, "new", 4), 0);
		write_at(BIO_DESCRIPTION_OFF(copy), old, sizeof(old));
		expect_description("new");
	}
	assert_int_equal(bio_description_write(path, probe.uuid, largest, BIO_DESCRIPTION_MAX), 0);
	assert_int_equal(bio_description_write(path, probe.uuid, largest, sizeof(largest)), EFBIG);
	assert_int_equal(bio_description_write(path, owner, "other", 6), ENXIO);
	expect_description("largest");
	assert_int_equal(bio_dev_open(&attr, &dev), 0);
	assert_int_equal(bio_dev_heal(dev, &healed_nr), 0);
	assert_int_equal(healed_nr, 0);
	bio_dev_close(dev);
	assert_int_equal(bio_dev_format(&attr, owner, true), 0);
	expect_description(NULL);
}

#define ON_A_FILE(fn) cmocka_unit_test_setup_teardown(fn, file_make, file_remove)

int
main(void)
{
	const struct CMUnitTest tests[] = {
		ON_A_FILE(zeroes_and_leftovers_are_blank),
		ON_A_FILE(a_signature_needs_force_and_is_removed),
		ON_A_FILE(a_document_is_not_blank),
		ON_A_FILE(our_superblock_wins_over_an_old_signature),
		ON_A_FILE(a_damaged_device_is_not_blank),
		ON_A_FILE(an_erased_device_is_blank_until_somebody_uses_it),
		ON_A_FILE(an_open_device_is_busy),
		ON_A_FILE(an_old_device_gains_the_label),
		ON_A_FILE(only_the_partitions_of_others_are_foreign),
		ON_A_FILE(one_copy_of_the_description_is_enough),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
