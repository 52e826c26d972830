/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A syndrome is a stored row of parity, plus that row as computed from the pages that were read. It depends only on their errors.
 * Checksums tell which pages are wrong, so each intact row restores one page, whatever that page holds now.
 *
 * If more pages are wrong, the decoder first looks at each column of bytes. Where a single page is wrong in a column, the ratios
 * between the syndromes identify that page. Scattered bad bits are therefore corrected in any number of pages.
 */
#include "umem/umem_parity.h"

#include <isa-l/erasure_code.h>
#include <string.h>
#include "base/crc32c.h"
#include "base/log.h"
#include "umem/umem_table.h"

#define GF_TABLE_BYTES 32U /**< ISA-L expands each coefficient to this size. */

static_assert(META_STRIPE_SLOTS + META_PARITY_NR <= 256, "the code works on bytes");

/** The coefficients form a Cauchy matrix, so each square part of it has an inverse. */
static uint8_t
coefficient(uint32_t row, uint32_t idx)
{
	return gf_inv((uint8_t)((META_STRIPE_SLOTS + row) ^ idx));
}

void
parity_add(uint8_t *rows, size_t page_bytes, uint32_t idx, const uint8_t *image)
{
	uint8_t coefficients[META_PARITY_NR], tables[META_PARITY_NR * GF_TABLE_BYTES], *to[META_PARITY_NR];

	D_ASSERT(idx < META_STRIPE_SLOTS);
	for (uint32_t row = 0; row < META_PARITY_NR; row++) {
		coefficients[row] = coefficient(row, idx);
		to[row] = rows + row * page_bytes;
	}
	ec_init_tables(1, META_PARITY_NR, coefficients, tables);
	ec_encode_data_update((int)page_bytes, 1, META_PARITY_NR, 0, tables, (uint8_t *)image, to);
}

struct findings {
	uint32_t bad_pages[META_STRIPE_SLOTS], bad_page_nr;
	uint32_t good_rows[META_PARITY_NR], good_row_nr;
};

static bool
is_intact(const struct parity_stripe *s, uint32_t idx)
{
	return d_crc32c(0, s->images + idx * s->page_bytes, s->page_bytes) == s->df->page_crcs[idx];
}

/** Also leaves the syndromes in s->scratch. */
static void
examine(const struct parity_stripe *s, struct findings *found)
{
	found->bad_page_nr = found->good_row_nr = 0;
	memcpy(s->scratch, s->rows, META_PARITY_NR * s->page_bytes);
	for (uint32_t idx = 0; idx < META_STRIPE_SLOTS; idx++) {
		if (!bit_get(s->df->members, idx))
			continue;
		parity_add(s->scratch, s->page_bytes, idx, s->images + idx * s->page_bytes);
		if (!is_intact(s, idx))
			found->bad_pages[found->bad_page_nr++] = idx;
	}
	for (uint32_t row = 0; row < META_PARITY_NR; row++)
		if (d_crc32c(0, s->rows + row * s->page_bytes, s->page_bytes) == s->df->row_crcs[row])
			found->good_rows[found->good_row_nr++] = row;
}

/** Corrects @column if one wrong byte explains all of its syndromes. */
static void
column_correct(const struct parity_stripe *s, const struct findings *found, size_t column)
{
	const uint8_t *syndromes = s->scratch + column;
	uint32_t       wrong_nr = 0, wrong_row = 0;

	for (uint32_t row = 0; row < META_PARITY_NR; row++) {
		if (syndromes[row * s->page_bytes] != 0) {
			wrong_nr++;
			wrong_row = row;
		}
	}
	if (wrong_nr == 1) /* An error in a page would show in every row. */
		s->rows[wrong_row * s->page_bytes + column] ^= syndromes[wrong_row * s->page_bytes];
	for (uint32_t i = 0; wrong_nr == META_PARITY_NR && i < found->bad_page_nr; i++) {
		uint32_t idx = found->bad_pages[i], row = 1;
		uint8_t  error = gf_mul(syndromes[0], gf_inv(coefficient(0, idx)));

		while (row < META_PARITY_NR && gf_mul(error, coefficient(row, idx)) == syndromes[row * s->page_bytes])
			row++;
		if (row == META_PARITY_NR)
			s->images[idx * s->page_bytes + column] ^= error;
	}
}

static void
pages_solve(const struct parity_stripe *s, const struct findings *found)
{
	uint32_t nr = found->bad_page_nr;
	uint8_t  matrix[META_PARITY_NR * META_PARITY_NR], inverse[sizeof(matrix)], tables[sizeof(matrix) * GF_TABLE_BYTES];
	uint8_t *images[META_PARITY_NR];
	int      singular;

	D_ASSERT(nr > 0 && nr <= found->good_row_nr);
	for (uint32_t i = 0; i < nr; i++) {
		images[i] = s->images + found->bad_pages[i] * s->page_bytes;
		for (uint32_t k = 0; k < nr; k++)
			matrix[i * nr + k] = coefficient(found->good_rows[i], found->bad_pages[k]);
	}
	singular = gf_invert_matrix(matrix, inverse, (int)nr);
	D_ASSERT(!singular);
	ec_init_tables((int)nr, (int)nr, inverse, tables);
	for (uint32_t i = 0; i < nr; i++)
		ec_encode_data_update((int)s->page_bytes, (int)nr, (int)nr, (int)i, tables,
				      s->scratch + found->good_rows[i] * s->page_bytes, images);
}

bool
parity_restore(const struct parity_stripe *stripe, uint32_t idx)
{
	struct findings found;

	D_ASSERT(bit_get(stripe->df->members, idx));
	examine(stripe, &found);
	if (found.bad_page_nr > found.good_row_nr) {
		for (size_t column = 0; column < stripe->page_bytes; column++)
			column_correct(stripe, &found, column);
		examine(stripe, &found);
	}
	if (found.bad_page_nr > 0 && found.bad_page_nr <= found.good_row_nr)
		pages_solve(stripe, &found);
	return is_intact(stripe, idx);
}
