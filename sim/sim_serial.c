/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Is there an order of all transactions that took effect, in which each reads the last write before it, and comes after all that
 * had ended when it began? Each reads what it overwrites, so the versions of a key have one order, and no search is needed: a
 * transaction may be next when what it has read is the present state, all other readers of what it overwrites have been, and all
 * that ended before it. Taking one such never keeps another from its place.
 */
#include "sim_serial.h"

#include <stdio.h>
#include <string.h>
#include "sim.h"

#define NEVER    UINT64_MAX
#define SHOWN_NR 12u

struct tx {
	uint64_t begin_ns, end_ns; /**< NEVER: nobody knows how it ended */
	uint32_t reads, writes;    /**< a bit for each key */
	uint32_t seen[SIM_SERIAL_KEY_NR];
	uint32_t reader_nr[SIM_SERIAL_KEY_NR]; /**< of its values, that have no place yet */
	bool     refused;
	bool     waits; /**< it took effect, and has no place yet */
};

static struct {
	struct tx *v; /**< in the order in which they began */
	uint32_t   nr, room;
} all = {.nr = 1};

/* ---- recording ---- */

uint32_t
sim_serial_begin(void)
{
	if (all.nr >= all.room) {
		struct tx *before = all.v;

		all.room = 2 * all.room + 256;
		all.v = psim_world_alloc(all.room * sizeof(*all.v));
		if (before != NULL) {
			memcpy(all.v, before, all.nr * sizeof(*all.v));
			psim_world_free(before);
		}
	}
	all.v[all.nr] = (struct tx){.begin_ns = psim_now(), .end_ns = NEVER};
	return all.nr++;
}

void
sim_serial_read(uint32_t tx, uint32_t key, uint32_t writer)
{
	SIM_CHECK(writer == 0 || (writer < all.nr && (all.v[writer].writes >> key & 1)),
		  "transaction %u reads a value of key %u that %u has not written", tx, key, writer);
	D_ASSERT((all.v[tx].reads >> key & 1) == 0);
	all.v[tx].reads |= 1u << key;
	all.v[tx].seen[key] = writer;
}

void
sim_serial_write(uint32_t tx, uint32_t key)
{
	D_ASSERT(all.v[tx].reads >> key & 1);
	all.v[tx].writes |= 1u << key;
}

void
sim_serial_committed(uint32_t tx)
{
	all.v[tx].end_ns = psim_now();
}

void
sim_serial_refused(uint32_t tx)
{
	all.v[tx].refused = true;
}

/* ---- checking ---- */

/** Those took effect that were told so, or whose values anybody has seen. */
static void
effects_find(void)
{
	for (uint32_t i = 1; i < all.nr; i++) {
		all.v[i].waits |= all.v[i].end_ns != NEVER;
		for (uint32_t key = 0; key < SIM_SERIAL_KEY_NR; key++) {
			uint32_t writer = all.v[i].seen[key];

			SIM_CHECK(!all.v[writer].refused, "transaction %u has read key %u of %u, which was refused", i, key,
				  writer);
			all.v[writer].waits |= writer != 0;
		}
	}
	for (uint32_t i = 1; i < all.nr; i++)
		for (uint32_t key = 0; key < SIM_SERIAL_KEY_NR && all.v[i].waits; key++)
			all.v[all.v[i].seen[key]].reader_nr[key] += all.v[i].reads >> key & 1;
}

static bool
fits(const struct tx *tx, const uint32_t *state)
{
	for (uint32_t key = 0; key < SIM_SERIAL_KEY_NR; key++) {
		if ((tx->reads >> key & 1) && tx->seen[key] != state[key])
			return false;
		if ((tx->writes >> key & 1) && all.v[state[key]].reader_nr[key] > 1)
			return false;
	}
	return true;
}

/** One from @first on gets its place. False: none can. */
static bool
place_one(uint32_t first, uint32_t *state)
{
	uint64_t ended_ns = NEVER;

	for (uint32_t i = first; i < all.nr && all.v[i].begin_ns <= ended_ns; i++) {
		struct tx *tx = &all.v[i];

		if (!tx->waits)
			continue;
		ended_ns = MIN_OF(ended_ns, tx->end_ns);
		if (!fits(tx, state))
			continue;
		for (uint32_t key = 0; key < SIM_SERIAL_KEY_NR; key++) {
			all.v[state[key]].reader_nr[key] -= tx->reads >> key & 1;
			state[key] = tx->writes >> key & 1 ? i : state[key];
		}
		tx->waits = false;
		return true;
	}
	return false;
}

static void
waiting_print(uint32_t first)
{
	for (uint32_t i = first, nr = 0; i < all.nr && nr < SHOWN_NR; i++) {
		const struct tx *tx = &all.v[i];

		if (!tx->waits)
			continue;
		nr++;
		fprintf(stderr, "  %12.6f .. %12.6f  transaction %u:", (double)tx->begin_ns / 1e9,
			tx->end_ns == NEVER ? 0 : (double)tx->end_ns / 1e9, i);
		for (uint32_t key = 0; key < SIM_SERIAL_KEY_NR; key++)
			if (tx->reads >> key & 1)
				fprintf(stderr, " %s %u of %u;", tx->writes >> key & 1 ? "replaces" : "reads", key, tx->seen[key]);
		fputc('\n', stderr);
	}
}

void
sim_serial_check(void)
{
	uint32_t state[SIM_SERIAL_KEY_NR] = {0};

	effects_find();
	for (uint32_t first = 1; first < all.nr; first++) {
		while (all.v[first].waits && place_one(first, state))
			;
		if (all.v[first].waits)
			waiting_print(first);
		SIM_CHECK(!all.v[first].waits, "from transaction %u on the history is not strictly serializable", first);
	}
}
