/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Cells that were stored wrong, in a sealed container. Their members cannot know: the blocks are as they were written. Only a seal
 * can tell, so a keeper computes the parcel from one choice of k members after the other, until it verifies. Who has other bytes
 * than those is told the right ones (invariant 9 of obj_ec.h).
 */
#define D_LOGFAC LOG_FAC_OBJECT
#include "object/obj_ec_server.h"

#include <daos_errno.h>
#include <stdlib.h>
#include "base/errno_map.h"
#include "base/log.h"

/** A parcel, and what members have of the columns of its stripe that it is in. */
struct search {
	const struct obj_cells *cells;
	struct obj_ec           ec;
	const struct seal_note *note;
	const struct seal      *seal;
	uint64_t                col, col_nr; /**< bytes of each cell */
	uint32_t                have;        /**< slots */
	char                   *mem;         /**< col_nr bytes for each slot */
};

static struct obj_ec_range
range_of(const struct search *s, uint32_t slot)
{
	return obj_ec_range_of(s->ec.data_nr, s->note->cell_bytes, slot, s->note->off,
			       (uint64_t)s->note->off + s->seal->stored_bytes);
}

/** Byte @off of a slot's cell. */
static char *
cell_at(const struct search *s, uint32_t slot, uint64_t off)
{
	D_ASSERT(off >= s->col && off - s->col < s->col_nr);
	return s->mem + slot * s->col_nr + (off - s->col);
}

/** Returns what counts if those that answer are not enough. */
MAY_YIELD static int
columns_read(struct search *s)
{
	int rc = -DER_CSUM;

	for (uint32_t slot = 0; slot < s->ec.data_nr + s->ec.parity_nr; slot++) {
		int one = obj_cells_read_own(s->cells, slot, s->note->cell_off + s->col, s->col_nr, cell_at(s, slot, s->col));

		if (one == 0)
			s->have |= 1u << slot;
		else if (one != -DER_RF && one != -DER_CSUM && rc != -DER_AGAIN)
			rc = one;
	}
	return rc;
}

/** The payload as the slots of @used have it. */
static void
payload_compute(const struct search *s, uint32_t used, char *payload)
{
	for (uint32_t slot = 0; slot < s->ec.data_nr; slot++) {
		struct obj_ec_range range = range_of(s, slot);
		uint32_t            slots[OBJ_EC_DATA_MAX], nr = 0;
		char               *bufs[OBJ_EC_DATA_MAX];

		if (range.bytes == 0)
			continue;
		for (uint32_t left = used; left != 0; left &= left - 1, nr++) {
			slots[nr] = (uint32_t)__builtin_ctz(left);
			bufs[nr] = cell_at(s, slots[nr], range.off);
		}
		obj_ec_decode(&s->ec, slots, bufs, slot, (uint32_t)range.bytes, payload + range.dst_off);
	}
}

MAY_YIELD static int
choices_try(const struct search *s, char *payload)
{
	uint32_t dkey_sum = seal_key_sum(&s->cells->dkey), akey_sum = seal_key_sum(&s->cells->akey);
	int      rc = -DER_CSUM;

	for (uint32_t used = s->have; used != 0 && rc == -DER_CSUM; used = (used - 1) & s->have) {
		if ((uint32_t)__builtin_popcount(used) != s->ec.data_nr)
			continue;
		payload_compute(s, used, payload);
		rc = seal_verify(s->seal, payload, dkey_sum, akey_sum);
		ult_yield();
	}
	return rc;
}

/** The reader has its bytes whether or not that succeeds; the next one tries again. */
MAY_YIELD static void
wrong_ones_tell(const struct search *s, const char *payload)
{
	for (uint32_t slot = 0; slot < s->ec.data_nr; slot++) {
		struct obj_ec_range range = range_of(s, slot);

		if (range.bytes > 0 && (s->have & 1u << slot) &&
		    memcmp(cell_at(s, slot, range.off), payload + range.dst_off, range.bytes) != 0)
			(void)!obj_cells_correct(s->cells, slot, s->note->cell_off + range.off, range.bytes,
						 payload + range.dst_off);
	}
}

MAY_YIELD int
obj_cells_find_right(const struct obj_cells *cells, const struct seal_note *note, const struct seal *seal, char *payload)
{
	struct search s = {.cells = cells, .ec = obj_ec_of(cells->oid.id_pub, 0), .note = note, .seal = seal};
	bool          in_one = (uint64_t)note->off % note->cell_bytes + seal->stored_bytes <= note->cell_bytes;
	int           rc, lack_rc;

	s.col = in_one ? note->off % note->cell_bytes : 0;
	s.col_nr = in_one ? seal->stored_bytes : note->cell_bytes;
	s.mem = malloc((s.ec.data_nr + s.ec.parity_nr) * s.col_nr);
	if (s.mem == NULL)
		return -DER_NOMEM;
	lack_rc = columns_read(&s);
	rc = choices_try(&s, payload);
	if (rc == 0)
		wrong_ones_tell(&s, payload);
	free(s.mem);
	return rc == -DER_CSUM ? lack_rc : rc;
}

MAY_YIELD int
obj_cells_make_right(const struct obj_cells *cells, const struct seal_note *note, const char *payloads, uint64_t bytes)
{
	struct obj_ec ec = obj_ec_of(cells->oid.id_pub, 0);
	uint32_t      slots[OBJ_EC_SLOT_MAX], slot_nr = ec.data_nr + ec.parity_nr;
	char         *bufs[OBJ_EC_SLOT_MAX], *mem = calloc(slot_nr, note->cell_bytes);
	int           rc = 0;

	D_ASSERT(bytes <= (uint64_t)ec.data_nr * note->cell_bytes);
	if (mem == NULL)
		return -DER_NOMEM;
	memcpy(mem, payloads, bytes);
	for (uint32_t slot = 0; slot < slot_nr && (rc == 0 || rc == -DER_RF); slot++) {
		slots[slot] = slot;
		bufs[slot] = mem + (size_t)slot * note->cell_bytes;
		if (slot >= ec.data_nr)
			obj_ec_decode(&ec, slots, bufs, slot, note->cell_bytes, bufs[slot]);
		rc = obj_cells_correct(cells, slot, note->cell_off, note->cell_bytes, bufs[slot]);
	}
	free(mem);
	return rc == -DER_RF ? 0 : rc;
}
