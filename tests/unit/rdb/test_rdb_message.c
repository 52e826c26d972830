/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What replicas tell each other: messages there and back, and damaged ones. What they mean is tested in tests/unit/raft. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <cmocka.h>
#include <stdlib.h>
#include <string.h>
#include <daos_errno.h>
#include "rdb/rdb_internal.h"
#include "rdb/rdb_rpc.h"

/** Encode, decode as the receiver does. Fills *@ret, to be freed by rdb_msg_fini(); it points into *@in. */
static void
there_and_back(const struct rdb_msg *msg, struct rdb_msg_in *in, struct rdb_msg *ret)
{
	*in = (struct rdb_msg_in){.from = 7};
	assert_int_equal(rdb_msg_encode(msg, in), 0);
	assert_int_equal(rdb_msg_decode(in, msg->m.type, ret), 0);
	assert_int_equal(ret->m.type, msg->m.type);
	assert_int_equal(ret->m.from, 7);
	assert_int_equal(ret->m.term, msg->m.term);
	assert_int_equal(ret->m.index, msg->m.index);
	assert_int_equal(ret->m.log_term, msg->m.log_term);
	assert_int_equal(ret->m.extra, msg->m.extra);
	assert_int_equal(ret->m.stamp, msg->m.stamp);
	assert_int_equal(ret->m.flags, msg->m.flags);
	assert_int_equal(ret->m.entry_nr, msg->m.entry_nr);
}

/** All kinds have all fields. */
static void
fields(void **state)
{
	for (uint32_t type = RAFT_APPEND; type <= RAFT_MSG_TYPE_NR; type++) {
		struct rdb_msg
			msg = {.m = {.type = type, .term = 2, .index = 3, .log_term = 4, .extra = 5, .stamp = 6, .flags = 9}},
			got;
		struct rdb_msg_in in;

		msg.conf = (struct raft_conf){.nr = 1, .servers = {{1, RAFT_VOTER}}};
		there_and_back(&msg, &in, &got);
		rdb_msg_fini(&got);
		free(in.body.iov_buf);
	}
}

#define ENTRY_NR 3
static const char *const texts[ENTRY_NR] = {"first", "", "the third"};

/** A message with entries; their bytes are the texts. */
static struct rdb_msg
append_of(struct raft_entry entries[ENTRY_NR])
{
	struct rdb_msg msg = {.m = {.type = RAFT_APPEND, .term = 4, .index = 11, .log_term = 1, .extra = 10, .entry_nr = ENTRY_NR}};

	for (uint32_t i = 0; i < ENTRY_NR; i++)
		entries[i] = (struct raft_entry){.term = 1 + i,
						 .type = i == 1 ? RAFT_BARRIER : RAFT_COMMAND,
						 .data = texts[i],
						 .len = (uint32_t)strlen(texts[i])};
	msg.entries = entries;
	return msg;
}

static void
entries(void **state)
{
	struct raft_entry e[ENTRY_NR];
	struct rdb_msg    msg = append_of(e), got;
	struct rdb_msg_in in;

	there_and_back(&msg, &in, &got);
	for (uint32_t i = 0; i < ENTRY_NR; i++) {
		const struct raft_entry *back = &got.m.entries[i];

		assert_int_equal(back->term, e[i].term);
		assert_int_equal(back->type, e[i].type);
		assert_int_equal(back->len, strlen(texts[i]));
		assert_memory_equal(back->data, texts[i], strlen(texts[i]));
	}
	rdb_msg_fini(&got);
	free(in.body.iov_buf);
}

/** Cut anywhere but between two entries, the list is refused. */
static void
entries_cut_short(void **state)
{
	struct raft_entry e[ENTRY_NR];
	struct rdb_msg    msg = append_of(e), got;
	struct rdb_msg_in in = {0};
	uint32_t          whole = 0;
	size_t            bytes;

	assert_int_equal(rdb_msg_encode(&msg, &in), 0);
	bytes = in.body.iov_len;
	for (in.body.iov_len = 0; in.body.iov_len < bytes; in.body.iov_len++) {
		int rc = rdb_msg_decode(&in, RAFT_APPEND, &got);

		if (rc == 0)
			assert_int_equal(got.m.entry_nr, whole++);
		else
			assert_int_equal(rc, -DER_PROTO);
		rdb_msg_fini(&got);
	}
	assert_int_equal(whole, ENTRY_NR);
	free(in.body.iov_buf);
}

/** A snapshot's body: replicas as given, then "data". */
static d_iov_t
snapshot_body(uint32_t nr, const uint64_t *ids, uint32_t id_nr)
{
	char   *buf = malloc(4 + 12 * id_nr + 4), *pos = buf;
	d_iov_t iov;

	assert_non_null(buf);
	memcpy(pos, &nr, 4);
	pos += 4;
	for (uint32_t i = 0; i < id_nr; i++, pos += 12) {
		uint32_t role = RAFT_VOTER;

		memcpy(pos, &ids[i], 8);
		memcpy(pos + 8, &role, 4);
	}
	memcpy(pos, "data", 4);
	d_iov_set(&iov, buf, 4 + 12 * id_nr + 4);
	return iov;
}

static void
snapshots(void **state)
{
	static const struct {
		uint32_t nr, id_nr;
		uint64_t ids[3];
		int      rc;
	} rows[] = {
		{3, 3, {1, 2, 9}, 0},
		{1, 1, {1}, 0},
		{0, 0, {0}, -DER_PROTO},                         /* nobody */
		{2, 2, {5, 5}, -DER_PROTO},                      /* one replica twice */
		{2, 2, {5, 0}, -DER_PROTO},                      /* no rank has this number */
		{3, 2, {1, 2}, -DER_PROTO},                      /* one is missing */
		{RDB_REPLICA_MAX + 1, 3, {1, 2, 3}, -DER_PROTO}, /* too many */
		{UINT32_MAX, 3, {1, 2, 3}, -DER_PROTO},
	};

	for (size_t i = 0; i < ARRAY_NR(rows); i++) {
		struct rdb_msg    got, again;
		struct rdb_msg_in in = {.term = 2, .index = 30, .log_term = 2, .extra = 4}, in2;

		in.body = snapshot_body(rows[i].nr, rows[i].ids, rows[i].id_nr);
		assert_int_equal(rdb_msg_decode(&in, RAFT_SNAPSHOT, &got), rows[i].rc);
		if (rows[i].rc == 0) {
			there_and_back(&got, &in2, &again);
			assert_int_equal(again.m.conf->nr, rows[i].nr);
			for (uint32_t k = 0; k < rows[i].nr; k++)
				assert_int_equal(again.m.conf->servers[k].id, rows[i].ids[k]);
			assert_int_equal(again.snap.iov_len, 4);
			assert_memory_equal(again.snap.iov_buf, "data", 4);
			free(in2.body.iov_buf);
		}
		free(in.body.iov_buf);
	}
}

static void
no_such_message(void **state)
{
	struct rdb_msg    msg = {.m = {.type = 99}};
	struct rdb_msg_in in = {0};

	assert_int_equal(rdb_msg_encode(&msg, &in), -DER_INVAL);
	assert_int_equal(rdb_msg_decode(&in, 99, &msg), -DER_PROTO);
	assert_int_equal(rdb_msg_decode(&in, 0, &msg), -DER_PROTO);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(fields),
		cmocka_unit_test(entries),
		cmocka_unit_test(entries_cut_short),
		cmocka_unit_test(snapshots),
		cmocka_unit_test(no_such_message),
	};

	return cmocka_run_group_tests_name("rdb messages", tests, NULL, NULL);
}
