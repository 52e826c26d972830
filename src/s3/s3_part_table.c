/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_part_table.h"

#include <endian.h>
#include <string.h>

#define TABLE_VERSION 1
#define HEAD_BYTES    4
#define END_BYTES     sizeof(uint64_t)

void
s3_part_table_encode(const struct s3_part_row *rows, uint32_t nr, enum s3_sum_kind sum_kind, bool has_ivs, struct s3_text *to)
{
	const uint8_t head[HEAD_BYTES] = {TABLE_VERSION, (uint8_t)sum_kind, has_ivs, 0};
	uint64_t      end = 0;

	s3_text_add(to, head, sizeof(head));
	for (uint32_t i = 0; i < nr; i++) {
		end += rows[i].size;
		s3_text_add(to, &(uint64_t){htole64(end)}, END_BYTES);
		s3_text_add(to, rows[i].iv.bytes, has_ivs ? S3_CIPHER_IV_BYTES : 0);
		s3_text_add(to, rows[i].sum.bytes, s3_sum_bytes(sum_kind));
	}
}

static size_t
row_bytes(const struct s3_part_table *table)
{
	return END_BYTES + (table->has_ivs ? S3_CIPHER_IV_BYTES : 0) + s3_sum_bytes(table->sum_kind);
}

static uint64_t
end_of_row(const struct s3_part_table *table, uint32_t index)
{
	uint64_t end;

	memcpy(&end, table->rows + index * row_bytes(table), END_BYTES);
	return le64toh(end);
}

bool
s3_part_table_decode(const void *data, size_t len, uint64_t object_size, struct s3_part_table *ret_table)
{
	const uint8_t       *head = data;
	struct s3_part_table table;

	if (len <= HEAD_BYTES || head[0] != TABLE_VERSION || head[1] >= S3_SUM_KIND_NR || head[2] > 1 || head[3] != 0)
		return false;
	table = (struct s3_part_table){.rows = head + HEAD_BYTES, .sum_kind = head[1], .has_ivs = head[2]};
	if ((len - HEAD_BYTES) % row_bytes(&table) != 0 || (len - HEAD_BYTES) / row_bytes(&table) > S3_TABLE_ROWS_MAX)
		return false;
	table.nr = (uint32_t)((len - HEAD_BYTES) / row_bytes(&table));
	for (uint32_t i = 1; i < table.nr; i++)
		if (end_of_row(&table, i) < end_of_row(&table, i - 1))
			return false;
	if (end_of_row(&table, table.nr - 1) != object_size)
		return false;
	*ret_table = table;
	return true;
}

struct s3_part_row
s3_part_table_row(const struct s3_part_table *table, uint32_t index)
{
	const uint8_t     *at = table->rows + index * row_bytes(table) + END_BYTES;
	struct s3_part_row row = {.begin = index == 0 ? 0 : end_of_row(table, index - 1), .sum.kind = table->sum_kind};

	row.size = end_of_row(table, index) - row.begin;
	if (table->has_ivs) {
		memcpy(row.iv.bytes, at, S3_CIPHER_IV_BYTES);
		at += S3_CIPHER_IV_BYTES;
	}
	memcpy(row.sum.bytes, at, s3_sum_bytes(table->sum_kind));
	return row;
}

/** Returns the index of the part that has the byte at @offset, or table->nr. */
static uint32_t
find_row(const struct s3_part_table *table, uint64_t offset)
{
	uint32_t low = 0, high = table->nr;

	while (low < high) {
		uint32_t middle = low + (high - low) / 2;

		if (end_of_row(table, middle) <= offset)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

bool
s3_part_table_decrypt(const struct s3_part_table *table, const struct s3_cipher_key *key, uint64_t offset, void *data, size_t len)
{
	uint8_t *at = data;

	for (uint32_t i = find_row(table, offset); len > 0 && i < table->nr; i++) {
		struct s3_part_row row = s3_part_table_row(table, i);
		size_t             nr = MIN_OF(row.begin + row.size - offset, (uint64_t)len);

		if (!s3_cipher_apply(key, &row.iv, offset - row.begin, at, nr))
			return false;
		offset += nr;
		at += nr;
		len -= nr;
	}
	return len == 0;
}
