/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/daos/daos_parity.h"

#include <isa-l/erasure_code.h>
#include <stdlib.h>
#include <string.h>

#include "base/crc32c.h"
#include "base/util.h"

/* These numbers and ISA-L's Cauchy matrix are part of the stored format. */
#define DATA_NR         PARITY_DATA_NR
#define PARITY_NR       10
#define BLOCK_NR        (DATA_NR + PARITY_NR)
#define BLOCK_BYTES_MIN 512u
#define SECTOR_BYTES    4096u
#define TABLE_BYTES     (BLOCK_NR * sizeof(uint32_t))

#define BLOCK_BYTES_MAX        (1u << 20) /**< far more than a file of a backup needs */
#define ISAL_BYTES_PER_ELEMENT 32

/** A file that is padded with zeros, and its parity blocks behind it. */
struct stripe {
	size_t   block_bytes;
	uint8_t *bytes;
	uint8_t *blocks[BLOCK_NR];
	uint8_t  matrix[BLOCK_NR][DATA_NR];
	uint8_t  tables[PARITY_NR * DATA_NR * ISAL_BYTES_PER_ELEMENT];
};

static struct stripe *
stripe_new(size_t block_bytes, const void *data, size_t bytes)
{
	struct stripe *s = malloc(sizeof(*s));

	if (s == NULL)
		return NULL;
	s->block_bytes = block_bytes;
	s->bytes = calloc(BLOCK_NR, block_bytes);
	if (s->bytes == NULL) {
		free(s);
		return NULL;
	}
	for (size_t i = 0; i < BLOCK_NR; i++)
		s->blocks[i] = s->bytes + i * block_bytes;
	if (bytes > 0)
		memcpy(s->bytes, data, MIN_OF(bytes, DATA_NR * block_bytes));
	gf_gen_cauchy1_matrix((uint8_t *)s->matrix, BLOCK_NR, DATA_NR);
	return s;
}

static void
stripe_encode(struct stripe *s)
{
	ec_init_tables(DATA_NR, PARITY_NR, (uint8_t *)s->matrix + DATA_NR * DATA_NR, s->tables);
	ec_encode_data((int)s->block_bytes, DATA_NR, PARITY_NR, s->tables, s->blocks, s->blocks + DATA_NR);
}

/** A bad sector costs one block, except in a small file, where ten whole sectors of parity would be most of an increment. */
static size_t
block_bytes_for(size_t bytes)
{
	size_t row_bytes = (size_t)DATA_NR * SECTOR_BYTES;

	return bytes <= DATA_NR * BLOCK_BYTES_MIN ? BLOCK_BYTES_MIN : (bytes + row_bytes - 1) / row_bytes * SECTOR_BYTES;
}

void *
parity_make(const void *data, size_t bytes, size_t *ret_bytes)
{
	size_t         block_bytes = block_bytes_for(bytes);
	struct stripe *s = stripe_new(block_bytes, data, bytes);
	uint32_t       crcs[BLOCK_NR];
	char          *parity;

	if (s == NULL)
		return NULL;
	stripe_encode(s);
	for (size_t i = 0; i < BLOCK_NR; i++)
		crcs[i] = d_crc32c(0, s->blocks[i], block_bytes);
	*ret_bytes = TABLE_BYTES + PARITY_NR * block_bytes;
	parity = malloc(*ret_bytes);
	if (parity != NULL)
		memcpy(mempcpy(parity, crcs, TABLE_BYTES), s->blocks[DATA_NR], PARITY_NR * block_bytes);
	free(s->bytes);
	free(s);
	return parity;
}

/**
 * With zeros in place of the bad blocks, a parity block differs from the stored one by a linear combination of those blocks alone.
 * That gives one equation for each intact parity block.
 */
static bool
stripe_solve(struct stripe *s, const uint32_t crcs[BLOCK_NR], const uint8_t *stored)
{
	uint8_t  equations[PARITY_NR * PARITY_NR], inverse[PARITY_NR * PARITY_NR];
	uint8_t *differences[PARITY_NR], *targets[PARITY_NR];
	int      bad[PARITY_NR], bad_nr = 0, equation_nr = 0;

	for (int i = 0; i < DATA_NR; i++) {
		if (d_crc32c(0, s->blocks[i], s->block_bytes) == crcs[i])
			continue;
		if (bad_nr == PARITY_NR)
			return false;
		memset(s->blocks[i], 0, s->block_bytes);
		targets[bad_nr] = s->blocks[i];
		bad[bad_nr++] = i;
	}
	if (bad_nr == 0)
		return true;
	stripe_encode(s);
	for (int row = DATA_NR; row < BLOCK_NR && equation_nr < bad_nr; row++, stored += s->block_bytes) {
		if (d_crc32c(0, stored, s->block_bytes) != crcs[row])
			continue;
		for (size_t at = 0; at < s->block_bytes; at++)
			s->blocks[row][at] ^= stored[at];
		for (int i = 0; i < bad_nr; i++)
			equations[equation_nr * bad_nr + i] = s->matrix[row][bad[i]];
		differences[equation_nr++] = s->blocks[row];
	}
	if (equation_nr < bad_nr || gf_invert_matrix(equations, inverse, bad_nr) != 0)
		return false;
	ec_init_tables(bad_nr, bad_nr, inverse, s->tables);
	ec_encode_data((int)s->block_bytes, bad_nr, bad_nr, s->tables, differences, targets);
	return true;
}

enum parity_result
parity_repair(const void *parity, size_t parity_bytes, const void *data, size_t bytes, void **ret_data, size_t *ret_bytes)
{
	size_t         block_bytes = parity_bytes < TABLE_BYTES ? 0 : (parity_bytes - TABLE_BYTES) / PARITY_NR;
	uint32_t       crcs[BLOCK_NR];
	struct stripe *s;
	bool           is_solved;

	if (block_bytes < BLOCK_BYTES_MIN || block_bytes > BLOCK_BYTES_MAX)
		return PARITY_USELESS;
	s = stripe_new(block_bytes, data, bytes);
	if (s == NULL)
		return PARITY_NO_MEMORY;
	memcpy(crcs, parity, TABLE_BYTES);
	is_solved = stripe_solve(s, crcs, (const uint8_t *)parity + TABLE_BYTES);
	if (is_solved) {
		*ret_data = s->bytes;
		*ret_bytes = DATA_NR * block_bytes;
	} else {
		free(s->bytes);
	}
	free(s);
	return is_solved ? PARITY_REPAIRED : PARITY_USELESS;
}

/** A CRC is linear, so those of the blocks give that of the padded file. @zeros is one block. */
static bool
table_fits(const uint32_t crcs[DATA_NR], const uint8_t *zeros, size_t block_bytes, size_t bytes, uint32_t crc)
{
	uint32_t of_zeros = d_crc32c(0, zeros, block_bytes), sum = 0;

	for (int i = 0; i < DATA_NR; i++)
		sum = d_crc32c(sum, zeros, block_bytes) ^ of_zeros ^ crcs[i];
	for (size_t padding = DATA_NR * block_bytes - bytes; padding > 0; padding -= MIN_OF(padding, block_bytes))
		crc = d_crc32c(crc, zeros, MIN_OF(padding, block_bytes));
	return sum == crc;
}

bool
parity_map_make(const void *parity, size_t parity_bytes, const void *data, size_t bytes, uint32_t crc, struct parity_map *ret_map)
{
	uint32_t       crcs[DATA_NR];
	struct stripe *s;

	*ret_map = (struct parity_map){0};
	if (parity_bytes < sizeof(crcs))
		return true;
	s = stripe_new(block_bytes_for(bytes), data, bytes);
	if (s == NULL)
		return false;
	memcpy(crcs, parity, sizeof(crcs));
	if (table_fits(crcs, s->blocks[DATA_NR], s->block_bytes, bytes, crc))
		ret_map->block_bytes = s->block_bytes;
	for (int i = 0; ret_map->block_bytes != 0 && i < DATA_NR; i++)
		ret_map->is_intact[i] = d_crc32c(0, s->blocks[i], s->block_bytes) == crcs[i];
	free(s->bytes);
	free(s);
	return true;
}

bool
parity_map_is_intact(const struct parity_map *map, size_t off, size_t bytes)
{
	if (map->block_bytes == 0)
		return false;
	for (size_t i = off / map->block_bytes; i * map->block_bytes < off + bytes; i++)
		if (!map->is_intact[i])
			return false;
	return true;
}
