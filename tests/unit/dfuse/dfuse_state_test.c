/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The records that a supervised daemon leaves to the next one: after a kill at any point, and after random damage. */
#include <errno.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>
#include <cmocka.h>
#include "dfuse/restart/restart_state.h"

#define STATE_BYTES (1u << 20)
#define KEY_NR      16
#define KIND        1

static void *
memory_make(void)
{
	void *memory = mmap(NULL, STATE_BYTES, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);

	assert_true(memory != MAP_FAILED);
	restart_state_format(memory);
	return memory;
}

/** Publishes a record of a random size whose bytes all equal its key, and then frees @old. */
static struct restart_record *
record_replace(struct restart_state *state, struct restart_record *old, uint64_t key, unsigned *seed)
{
	struct restart_record *record = restart_record_new(state, key, (size_t)rand_r(seed) % 3000);

	memset(record->data, (int)key, record->bytes);
	restart_record_publish(record, KIND);
	restart_record_free(state, old);
	return record;
}

/** Checks that all records are whole, and keeps the newest one of each key. */
static void
newest_find(struct restart_state *state, struct restart_record *newest[KEY_NR])
{
	memset(newest, 0, KEY_NR * sizeof(*newest));
	for (struct restart_record *r = NULL; (r = restart_record_next(state, r, KIND)) != NULL;) {
		struct restart_record *older = r;

		assert_in_range(r->key, 0, KEY_NR - 1);
		assert_ptr_equal(restart_record_at(state, restart_record_offset(state, r), KIND), r);
		for (size_t i = 0; i < r->bytes; i++)
			assert_int_equal(((const uint8_t *)r->data)[i], r->key);
		if (newest[r->key] == NULL || newest[r->key]->serial < r->serial) {
			older = newest[r->key];
			newest[r->key] = r;
		}
		restart_record_free(state, older);
	}
}

static void
writer_run(struct restart_state *state, struct restart_record *newest[KEY_NR], unsigned seed, int begun_fd)
{
	for (unsigned nr = 0;; nr++) {
		newest[nr % KEY_NR] = record_replace(state, newest[nr % KEY_NR], nr % KEY_NR, &seed);
		if (nr == KEY_NR && write(begun_fd, "", 1) != 1)
			_exit(1);
	}
}

static void
a_killed_writer_leaves_every_record_whole(void **unused)
{
	struct restart_record *newest[KEY_NR] = {0};
	struct restart_state   state;
	void                  *memory = memory_make();
	int                    begun[2];

	assert_int_equal(pipe(begun), 0);
	assert_int_equal(restart_state_attach(&state, memory, STATE_BYTES), 0);
	for (unsigned round = 0; round < 30; round++) {
		pid_t writer = fork();

		assert_true(writer >= 0);
		if (writer == 0)
			writer_run(&state, newest, round, begun[1]);
		assert_int_equal(read(begun[0], &(char){0}, 1), 1);
		assert_int_equal(kill(writer, SIGKILL), 0);
		assert_int_equal(waitpid(writer, NULL, 0), writer);
		assert_int_equal(restart_state_attach(&state, memory, STATE_BYTES), 0);
		newest_find(&state, newest);
		for (unsigned key = 0; key < KEY_NR; key++)
			assert_non_null(newest[key]);
	}
	assert_true(state.header->end < STATE_BYTES / 4); /* the space of freed records is used again */
	close(begun[0]);
	close(begun[1]);
	munmap(memory, STATE_BYTES);
}

static void
a_full_state_and_another_version_are_refused(void **unused)
{
	struct restart_state state;
	void                *memory = memory_make();

	assert_int_equal(restart_state_attach(&state, memory, STATE_BYTES), 0);
	assert_null(restart_record_new(&state, 0, SIZE_MAX));
	assert_non_null(restart_record_new(&state, 0, STATE_BYTES / 4));
	assert_null(restart_record_new(&state, 0, STATE_BYTES / 4));
	state.header->version++;
	assert_int_equal(restart_state_attach(&state, memory, STATE_BYTES), EPROTO);
	munmap(memory, STATE_BYTES);
}

static void
damage_is_refused_or_stays_inside_the_state(void **unused)
{
	unsigned seed = 1, refused_nr = 0;

	for (unsigned round = 0; round < 1000; round++) {
		struct restart_state   state;
		struct restart_record *records[KEY_NR];
		void                  *memory = memory_make();

		assert_int_equal(restart_state_attach(&state, memory, STATE_BYTES), 0);
		for (unsigned key = 0; key < KEY_NR; key++)
			records[key] = record_replace(&state, NULL, key, &seed);
		((uint8_t *)records[rand_r(&seed) % KEY_NR])[(size_t)rand_r(&seed) % sizeof(**records)] = (uint8_t)rand_r(&seed);
		if (restart_state_attach(&state, memory, STATE_BYTES) == EIO)
			refused_nr++;
		else
			for (struct restart_record *r = NULL; (r = restart_record_next(&state, r, KIND)) != NULL;)
				assert_true(restart_record_offset(&state, r) + sizeof(*r) + r->bytes <= state.header->end);
		munmap(memory, STATE_BYTES);
	}
	assert_in_range(refused_nr, 1, 999);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_killed_writer_leaves_every_record_whole),
		cmocka_unit_test(a_full_state_and_another_version_are_refused),
		cmocka_unit_test(damage_is_refused_or_stays_inside_the_state),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
