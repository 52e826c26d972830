/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Decisions one by one: up to five replicas, a network that loses what a test says, disks that write when a test says. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <cmocka.h>
#include <daos_errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "raft/raft_internal.h"

#define NODE_MAX 5u
#define LOG_MAX  300u
#define E_NS     1000ull /* an election's time */

static struct node {
	struct raft       raft;
	struct raft_entry log[LOG_MAX];
	uint32_t          barrier_data[LOG_MAX];
	uint64_t          stored_index, stored_epoch; /**< of the write under way; 0: none */
	bool              slow, deaf;
} nodes[NODE_MAX + 1]; /* by id */

static struct raft_msg   queue[1000];
static struct raft_entry queued[1000][8];
static uint32_t          queue_nr, sent_nr[RAFT_MSG_TYPE_NR + 1];
static uint32_t          lost_type; /**< messages of this kind don't arrive */
static bool              sums_entries;
static uint64_t          now_ns;
static char              conf_bytes[RAFT_CONF_BYTES_MAX];
static struct raft_conf  first_conf;

static void act(struct node *n);

static void
write_ends(struct node *n)
{
	uint64_t index = n->stored_index;

	n->stored_index = 0;
	if (index != 0) {
		raft_stored(&n->raft, now_ns, index, n->stored_epoch);
		act(n);
	}
}

static void
send_one(struct node *n, const struct raft_msg *m)
{
	assert_in_range(m->entry_nr, 0, 8);
	sent_nr[m->type]++;
	if (m->type == lost_type || n->deaf || nodes[m->to].deaf)
		return;
	assert_in_range(queue_nr, 0, ARRAY_NR(queue) - 1);
	for (uint32_t i = 0; i < m->entry_nr; i++)
		queued[queue_nr][i] = n->log[m->index + 1 + i];
	queue[queue_nr] = *m;
	queue_nr++;
}

/** A leader reuses the buffer of its barrier. */
static void
store_one(struct node *n, uint64_t index, const struct raft_entry *e)
{
	n->log[index] = *e;
	if (e->type == RAFT_BARRIER && e->len == sizeof(n->barrier_data[0]))
		n->log[index].data = memcpy(&n->barrier_data[index], e->data, e->len);
}

/** Carry out what the last input left. */
static void
act(struct node *n)
{
	bool wrote = false;

	for (uint32_t i = 0; i < n->raft.act_nr; i++) {
		const struct raft_act *a = &n->raft.acts[i];

		if (a->type == RAFT_DO_STORE) {
			for (uint32_t k = 0; k < a->entry_nr; k++)
				store_one(n, a->index + k, &a->entries[k]);
			n->stored_index = a->index + a->entry_nr - 1;
			n->stored_epoch = a->epoch;
			wrote = true;
		} else if (a->type == RAFT_DO_SEND) {
			send_one(n, &a->msg);
		}
	}
	if (wrote && !n->slow)
		write_ends(n);
}

/** Messages arrive until there are none. */
static void
settle(void)
{
	for (uint32_t i = 0; i < queue_nr; i++) {
		struct raft_msg m = queue[i];

		m.entries = queued[i];
		assert_int_equal(raft_receive(&nodes[m.to].raft, now_ns, &m), 0);
		act(&nodes[m.to]);
	}
	queue_nr = 0;
}

static void
pass(uint64_t ns)
{
	for (uint64_t end_ns = now_ns + ns; now_ns < end_ns;) {
		now_ns += E_NS / 20;
		for (uint32_t id = 1; id <= first_conf.nr; id++) {
			raft_tick(&nodes[id].raft, now_ns, id * 100); /* 1 is the first to lose patience */
			act(&nodes[id]);
			settle();
		}
	}
}

static void
begin(uint32_t voter_nr, uint32_t standby_nr)
{
	struct raft_opts  opts = {.election_ns = E_NS,
				  .heartbeat_ns = E_NS / 10,
				  .msg_entries_max = 8,
				  .msg_bytes_max = 100,
				  .flight_bytes_max = 150,
				  .sums_entries = sums_entries};
	struct raft_saved saved = {.term = 1, .start_index = 1};
	struct raft_entry e = {.term = 1, .type = RAFT_CHANGE, .data = conf_bytes};

	first_conf.nr = voter_nr + standby_nr;
	for (uint32_t i = 0; i < first_conf.nr; i++)
		first_conf.servers[i] = (struct raft_server){.id = i + 1, .role = i < voter_nr ? RAFT_VOTER : RAFT_STANDBY};
	e.len = (uint32_t)raft_conf_encode(&first_conf, conf_bytes);
	memset(nodes, 0, sizeof(nodes));
	memset(sent_nr, 0, sizeof(sent_nr));
	queue_nr = lost_type = 0;
	now_ns = 100;
	for (uint32_t id = 1; id <= first_conf.nr; id++) {
		struct node *n = &nodes[id];

		n->log[1] = e;
		assert_int_equal(raft_init(&n->raft, id, &opts, &saved), 0);
		assert_int_equal(raft_load(&n->raft, &e), 0);
		assert_int_equal(raft_start(&n->raft, now_ns, true), 0);
		act(n);
	}
}

static int
end(void **state)
{
	for (uint32_t id = 1; id <= NODE_MAX; id++)
		raft_fini(&nodes[id].raft);
	memset(nodes, 0, sizeof(nodes));
	sums_entries = false;
	return 0;
}

static int
propose(uint32_t id, uint32_t len)
{
	struct raft_entry e = {.type = RAFT_COMMAND, .len = len, .data = "x"};
	uint64_t          index;
	int               rc = raft_propose(&nodes[id].raft, now_ns, &e, 1, &index);

	if (rc == 0)
		act(&nodes[id]);
	return rc;
}

static int
change(uint32_t id, const struct raft_conf *conf)
{
	static char       bytes[RAFT_CONF_BYTES_MAX];
	struct raft_entry e = {.type = RAFT_CHANGE, .data = bytes};
	uint64_t          index;
	int               rc;

	e.len = (uint32_t)raft_conf_encode(conf, bytes);
	rc = raft_propose(&nodes[id].raft, now_ns, &e, 1, &index);
	if (rc == 0)
		act(&nodes[id]);
	return rc;
}

/** 1 leads, and all know. */
static void
begin_led(uint32_t voter_nr, uint32_t standby_nr)
{
	begin(voter_nr, standby_nr);
	pass(2 * E_NS);
	assert_true(raft_leads(&nodes[1].raft));
	assert_int_equal(nodes[voter_nr].raft.leader, 1);
}

/* ---- configurations ---- */

/** Logs that exist have these bytes. */
static void
test_conf_bytes(void **state)
{
	static const unsigned char want[48] = {
		1, 3, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, '0', 0, 1, 12, 0, 0, 0, 0, 0, 0, 0, '1', '1', 0, 0,
		44, 1, 0, 0, 0, 0, 0, 0, '2', '9', '9', 0, 2, 0, 0, 0};
	struct raft_conf conf = {.nr = 3, .servers = {{1, RAFT_VOTER}, {12, RAFT_STANDBY}, {300, RAFT_COPY}}}, got;
	char             buf[RAFT_CONF_BYTES_MAX];

	assert_int_equal(raft_conf_encode(&conf, buf), sizeof(want));
	assert_memory_equal(buf, want, sizeof(want));
	assert_int_equal(raft_conf_decode(want, sizeof(want), &got), 0);
	assert_int_equal(got.nr, 3);
	for (uint32_t i = 0; i < 3; i++) {
		assert_int_equal(got.servers[i].id, conf.servers[i].id);
		assert_int_equal(got.servers[i].role, conf.servers[i].role);
	}
	for (size_t len = 0; len < 45; len++)
		assert_int_equal(raft_conf_decode(want, len, &got), -DER_PROTO);
	conf.servers[2].id = 12;
	assert_int_equal(raft_conf_check(&conf), -DER_INVAL);
	for (uint32_t i = 0; i < RAFT_SERVER_MAX; i++)
		conf.servers[i] = (struct raft_server){.id = UINT64_MAX - i, .role = RAFT_VOTER};
	conf.nr = RAFT_SERVER_MAX;
	assert_int_equal(raft_conf_decode(buf, raft_conf_encode(&conf, buf), &got), 0);
	assert_int_equal(got.nr, RAFT_SERVER_MAX);
}

/** One at a time, after the last one and an entry of the term are committed. */
static void
test_change(void **state)
{
	struct raft_conf conf;

	begin_led(3, 1);
	conf = first_conf;
	conf.servers[3].role = RAFT_VOTER;
	assert_int_equal(change(1, &conf), 0);
	assert_int_equal(change(1, &conf), -DER_BUSY);
	settle();
	conf.nr = 2;
	assert_int_equal(change(1, &conf), -DER_INVAL); /* two go */
	conf.nr = 4;
	conf.servers[0] = conf.servers[3]; /* the leader goes */
	conf.nr = 3;
	assert_int_equal(change(1, &conf), 0);
	assert_int_equal(nodes[1].raft.state, RAFT_LEADER); /* until that is committed */
	settle();
	assert_int_equal(nodes[1].raft.state, RAFT_FOLLOWER);
	pass(4 * E_NS);
	assert_int_not_equal(nodes[1].raft.state, RAFT_LEADER);
	assert_true(raft_leads(&nodes[2].raft) || raft_leads(&nodes[3].raft) || raft_leads(&nodes[4].raft));
	assert_int_equal(nodes[4].raft.conf.nr, 3);
}

/** A change that was never committed is taken back. */
static void
test_change_back(void **state)
{
	struct raft_conf conf;

	begin_led(3, 0);
	conf = first_conf;
	conf.nr = 2;
	nodes[1].deaf = true;
	assert_int_equal(change(1, &conf), 0);
	assert_int_equal(nodes[1].raft.conf.nr, 2);
	pass(4 * E_NS);
	nodes[1].deaf = false;
	pass(2 * E_NS);
	assert_int_equal(nodes[1].raft.conf.nr, 3);
	assert_int_equal(nodes[1].raft.state, RAFT_FOLLOWER);
}

/** Those who answer must be able to commit a change, or nobody leads ever after when one that doesn't is lost for good. */
static void
test_change_without_majority(void **state)
{
	struct raft_conf conf;

	begin_led(3, 0);
	nodes[3].deaf = true;
	pass(2 * E_NS);
	assert_true(raft_answers(&nodes[1].raft, now_ns, 2));
	assert_false(raft_answers(&nodes[1].raft, now_ns, 3));
	conf = first_conf;
	conf.servers[1] = conf.servers[2];
	conf.nr = 2;
	assert_int_equal(change(1, &conf), -DER_BUSY); /* 1 and 3 would be left */
	assert_int_equal(nodes[1].raft.conf.nr, 3);
	conf.servers[1] = first_conf.servers[1];
	assert_int_equal(change(1, &conf), 0);
	settle();
	assert_int_equal(nodes[1].raft.commit, nodes[1].raft.conf_index);
	nodes[1].deaf = true;
	pass(E_NS * 2);
	nodes[1].deaf = false;
	pass(E_NS * 4);
	assert_true(raft_leads(&nodes[1].raft) || raft_leads(&nodes[2].raft));
}

/** A replica that begins with nothing votes when it has been fed, and no sooner. */
static void
test_empty(void **state)
{
	struct raft_opts  opts = {.election_ns = E_NS, .heartbeat_ns = E_NS / 10, .msg_entries_max = 8, .msg_bytes_max = 100};
	struct raft_saved saved = {.term = 1, .start_index = 1};
	struct raft_msg   ask = {.type = RAFT_VOTE, .from = 2, .to = 4, .term = 9, .index = 1, .log_term = 1};
	struct raft_conf  conf;

	begin_led(3, 0);
	assert_int_equal(raft_init(&nodes[4].raft, 4, &opts, &saved), 0);
	assert_int_equal(raft_start(&nodes[4].raft, now_ns, true), 0);
	assert_int_equal(raft_receive(&nodes[4].raft, now_ns, &ask), 0);
	assert_null(raft_next_act(&nodes[4].raft));
	conf = first_conf;
	conf.servers[conf.nr++] = (struct raft_server){.id = 4, .role = RAFT_VOTER};
	assert_int_equal(change(1, &conf), -DER_BUSY);
	conf.servers[3].role = RAFT_STANDBY;
	assert_int_equal(change(1, &conf), 0);
	assert_false(raft_is_filled(&nodes[1].raft, 4));
	settle();
	pass(E_NS);
	assert_true(raft_is_filled(&nodes[1].raft, 4));
	assert_int_equal(nodes[4].raft.log.last, nodes[1].raft.log.last);
	conf.servers[3].role = RAFT_VOTER;
	assert_int_equal(change(1, &conf), 0);
	settle();
	ask.index = nodes[4].raft.log.last;
	ask.log_term = nodes[1].raft.term;
	assert_int_equal(raft_receive(&nodes[4].raft, now_ns + 2 * E_NS, &ask), 0);
	assert_int_equal(nodes[4].raft.vote, 2);
}

/* ---- elections ---- */

static void
test_alone(void **state)
{
	begin(1, 0);
	assert_true(raft_leads(&nodes[1].raft)); /* at once */
	assert_true(raft_has_lease(&nodes[1].raft, now_ns + 100 * E_NS));
	assert_int_equal(propose(1, 1), 0);
	assert_int_equal(raft_apply_index(&nodes[1].raft), 3);
	pass(5 * E_NS);
	assert_int_equal(nodes[1].raft.term, 2);
	assert_int_equal(sent_nr[RAFT_APPEND], 0);
}

/** Whoever was cut off and comes back changes nobody's term. */
static void
test_return(void **state)
{
	begin_led(3, 0);
	nodes[3].deaf = true;
	pass(10 * E_NS);
	assert_int_equal(nodes[3].raft.term, nodes[1].raft.term);
	nodes[3].deaf = false;
	pass(E_NS);
	assert_int_equal(nodes[3].raft.leader, 1);
	assert_int_equal(nodes[1].raft.state, RAFT_LEADER);
}

/** Answer of a replica that has two entries of term 2, stored or not, in term 2. */
static void
test_votes(void **state)
{
	static const struct {
		uint64_t term, index, log_term;
		uint32_t flags, sent_ns; /* after it heard of a leader */
		bool     slow;
		int      want; /* -1: none, else the flags */
	} rows[] = {
		{3, 3, 2, 0, 2000, false, RAFT_GRANTED},
		{3, 3, 2, RAFT_PRE, 2000, false, RAFT_GRANTED | RAFT_PRE},
		{3, 2, 2, 0, 2000, false, 0},           /* shorter */
		{3, 9, 1, 0, 2000, false, 0},           /* older */
		{3, 2, 2, 0, 2000, true, RAFT_GRANTED}, /* what isn't stored doesn't count */
		{3, 3, 2, 0, 999, false, -1},           /* it follows another */
		{3, 3, 2, RAFT_PRE, 999, false, -1},
		{3, 3, 2, RAFT_BY_HANDOVER, 10, false, RAFT_GRANTED},
		{2, 3, 2, RAFT_PRE, 2000, false, RAFT_PRE}, /* no newer term */
		{1, 3, 2, 0, 2000, false, 0},
	};

	for (size_t i = 0; i < ARRAY_NR(rows); i++) {
		struct raft_entry e[] = {{.term = 2, .type = RAFT_BARRIER},
					 {.term = 2, .type = RAFT_COMMAND, .len = 1, .data = "x"}};
		struct raft_msg   m = {
			  .type = RAFT_APPEND,
			  .from = 2,
			  .to = 1,
			  .term = 2,
			  .index = 1,
			  .log_term = 1,
			  .entry_nr = 1,
			  .entries = e,
                };
		struct raft      *r = &nodes[1].raft;

		begin(3, 0);
		assert_int_equal(raft_receive(r, now_ns, &m), 0);
		act(&nodes[1]);
		nodes[1].slow = rows[i].slow;
		m.index = m.log_term = 2;
		m.entries = e + 1;
		assert_int_equal(raft_receive(r, now_ns, &m), 0);
		act(&nodes[1]);
		m = (struct raft_msg){.type = RAFT_VOTE,
				      .from = 3,
				      .to = 1,
				      .term = rows[i].term,
				      .index = rows[i].index,
				      .log_term = rows[i].log_term,
				      .flags = rows[i].flags};
		assert_int_equal(raft_receive(r, now_ns + rows[i].sent_ns, &m), 0);
		if (rows[i].want < 0) {
			assert_int_equal(r->act_nr, 0);
			assert_int_equal(r->term, 2);
		} else {
			assert_int_equal(r->acts[r->act_nr - 1].msg.flags, rows[i].want);
			/* a vote is stored before it is sent */
			assert_int_equal(r->act_nr, rows[i].flags & RAFT_PRE || rows[i].term < 2 ? 1 : 2);
			assert_int_equal(r->vote, rows[i].want == RAFT_GRANTED ? 3 : 0);
		}
		end(state);
	}
}

/* ---- entries ---- */

/** A leader's own entries count when they are stored, like others'. */
static void
test_slow_leader(void **state)
{
	begin_led(3, 0);
	nodes[1].slow = nodes[3].deaf = true;
	assert_int_equal(propose(1, 1), 0);
	settle();
	assert_int_equal(nodes[2].raft.stored, 3);
	assert_int_equal(nodes[1].raft.commit, 2);
	write_ends(&nodes[1]);
	assert_int_equal(nodes[1].raft.commit, 3);
}

/** Figure 8 of the paper: an entry of an older term that a majority has may be replaced still. */
static void
test_old_term(void **state)
{
	struct raft_entry old = {.term = 2, .type = RAFT_COMMAND, .len = 1, .data = "x"};
	struct raft_msg m = {.type = RAFT_APPEND, .from = 3, .term = 2, .index = 1, .log_term = 1, .entry_nr = 1, .entries = &old};

	begin(3, 0);
	for (uint32_t id = 1; id <= 2; id++) { /* 3 led, and told both */
		m.to = id;
		assert_int_equal(raft_receive(&nodes[id].raft, now_ns, &m), 0);
		act(&nodes[id]);
	}
	queue_nr = 0;
	nodes[3].deaf = nodes[2].slow = true; /* the first entry of the new term does not get to be stored */
	pass(2 * E_NS);
	assert_int_equal(nodes[1].raft.state, RAFT_LEADER);
	assert_int_equal(nodes[1].raft.peers[1].match, 2);
	assert_int_equal(nodes[1].raft.commit, 1);
	write_ends(&nodes[2]);
	settle();
	assert_int_equal(nodes[1].raft.commit, 3);
}

/** A write that ends late says nothing of entries that replaced what it wrote. */
static void
test_late_write(void **state)
{
	struct raft_entry e = {.term = 2, .type = RAFT_COMMAND, .len = 1, .data = "x"};
	struct raft_msg   m = {
		  .type = RAFT_APPEND, .from = 2, .to = 1, .term = 2, .index = 1, .log_term = 1, .entry_nr = 1, .entries = &e};
	struct raft      *r;
	uint64_t          epoch;

	begin(3, 0);
	r = &nodes[1].raft;
	assert_int_equal(raft_receive(r, now_ns, &m), 0);
	epoch = r->acts[r->act_nr - 1].epoch;
	e.term = m.term = 3;
	m.from = 3;
	assert_int_equal(raft_receive(r, now_ns, &m), 0);
	assert_int_equal(r->act_nr, 3);
	assert_int_equal(r->acts[0].type, RAFT_DO_SAVE);
	assert_int_equal(r->acts[1].type, RAFT_DO_TRUNCATE);
	assert_int_equal(r->acts[1].index, 2);
	raft_stored(r, now_ns, 2, epoch);
	assert_int_equal(r->stored, 1);
	assert_int_equal(r->act_nr, 0);
	raft_stored(r, now_ns, 2, epoch + 1);
	assert_int_equal(r->stored, 2);
	assert_int_equal(r->acts[0].msg.index, 2);
}

/** Messages and what is under way are bounded, and all gets there. */
static void
test_flow(void **state)
{
	begin_led(2, 0);
	nodes[2].slow = true;
	sent_nr[RAFT_APPEND] = 0;
	for (uint32_t i = 0; i < 100; i++)
		assert_int_equal(propose(1, 30), 0);
	assert_int_equal(sent_nr[RAFT_APPEND], 5); /* of 30 bytes each, to 150 */
	settle();
	assert_int_equal(nodes[2].raft.log.last, 7);
	nodes[2].slow = false;
	write_ends(&nodes[2]);
	settle();
	assert_int_equal(nodes[2].raft.log.last, 102);
	assert_int_equal(nodes[1].raft.commit, 102);
	assert_int_equal(propose(1, 1000), 0); /* one entry may be larger than all limits */
	settle();
	assert_int_equal(nodes[1].raft.commit, 103);
}

static void
test_lost_entries(void **state)
{
	begin_led(3, 0);
	lost_type = RAFT_APPEND;
	assert_int_equal(propose(1, 1), 0);
	settle();
	lost_type = 0;
	assert_int_equal(nodes[1].raft.commit, 2);
	pass(E_NS / 5); /* the next heartbeat tells */
	assert_int_equal(nodes[1].raft.commit, 3);
	assert_int_equal(nodes[3].raft.log.last, 3);
}

/** A replica that was away for a moment goes on at once, also when nothing new comes. */
static void
test_restart(void **state)
{
	struct raft_saved saved = {.start_index = 1};
	struct raft      *r = &nodes[3].raft;
	struct raft_opts  opts;
	uint64_t          last;

	begin_led(3, 0);
	assert_int_equal(propose(1, 1), 0);
	settle();
	opts = r->opts;
	last = r->log.last;
	saved.term = r->term;
	saved.vote = r->vote;
	raft_fini(r);
	assert_int_equal(raft_init(r, 3, &opts, &saved), 0);
	for (uint64_t i = 1; i <= last; i++)
		assert_int_equal(raft_load(r, &nodes[3].log[i]), 0);
	assert_int_equal(raft_start(r, now_ns, false), 0);
	assert_int_equal(r->commit, 1);
	pass(E_NS / 5);
	assert_int_equal(raft_apply_index(r), last);
	assert_int_equal(r->leader, 1);
}

/** A follower starts from an older image of its log. Its leader sends again what the follower had acknowledged. */
static void
test_older_image(void **state)
{
	struct raft      *r = &nodes[3].raft;
	struct raft_saved saved;
	struct raft_opts  opts;
	uint64_t          image_last;

	begin_led(3, 0);
	opts = r->opts;
	saved = (struct raft_saved){.start_index = 1, .term = r->term, .vote = r->vote};
	image_last = r->log.last;
	for (uint32_t i = 0; i < 3; i++)
		assert_int_equal(propose(1, 1), 0);
	settle();
	assert_int_equal(r->log.last, image_last + 3);
	raft_fini(r);
	assert_int_equal(raft_init(r, 3, &opts, &saved), 0);
	for (uint64_t i = 1; i <= image_last; i++)
		assert_int_equal(raft_load(r, &nodes[3].log[i]), 0);
	assert_int_equal(raft_start(r, now_ns, false), 0);
	pass(E_NS / 2);
	assert_int_equal(raft_apply_index(r), image_last + 3);
}

static void
restart_with(uint32_t id, uint64_t last)
{
	struct raft      *r = &nodes[id].raft;
	struct raft_saved saved = {.start_index = 1, .term = r->term, .vote = r->vote};
	struct raft_opts  opts = r->opts;

	raft_fini(r);
	assert_int_equal(raft_init(r, id, &opts, &saved), 0);
	for (uint64_t i = 1; i <= last; i++)
		assert_int_equal(raft_load(r, &nodes[id].log[i]), 0);
	assert_int_equal(raft_start(r, now_ns, false), 0);
}

/** 1 and 3 commit an entry without 2. All restart: 3 from an image without the entry, and 1 too late to stand first. */
static void
restart_with_two_old_logs(void)
{
	begin_led(3, 0);
	nodes[2].deaf = true;
	assert_int_equal(propose(1, 1), 0);
	settle();
	assert_int_equal(nodes[1].raft.commit, 3);
	nodes[1].deaf = true;
	restart_with(2, 2);
	restart_with(3, 2);
	pass(E_NS * 9 / 10);
	restart_with(1, 3);
	nodes[1].deaf = nodes[2].deaf = false;
}

static void
test_older_image_elects_no_old_log(void **state)
{
	restart_with_two_old_logs();
	pass(2 * E_NS);
	assert_true(raft_leads(&nodes[1].raft));
	assert_int_equal(nodes[3].log[3].type, RAFT_COMMAND);
}

static void
test_newer_log_is_not_awaited_for_ever(void **state)
{
	restart_with_two_old_logs();
	pass(E_NS / 2);
	assert_true(raft_gives_way(&nodes[2].raft, now_ns));
	nodes[1].deaf = true;
	pass(4 * E_NS);
	assert_true(raft_leads(&nodes[2].raft));
}

/** The only voter commits entry 4, and server 2 stores it. */
static void
begin_with_copy(enum raft_role role)
{
	struct raft_conf conf = {.nr = 2, .servers = {{1, RAFT_VOTER}, {2, role}}};

	sums_entries = true;
	begin_led(1, 1);
	assert_int_equal(change(1, &conf), 0);
	settle();
	assert_int_equal(propose(1, 1), 0);
	settle();
	assert_int_equal(nodes[1].raft.commit, 4);
}

static void
test_copy_proves_a_lost_entry(void **state)
{
	begin_with_copy(RAFT_COPY);
	pass(E_NS);
	restart_with(1, 3);
	pass(E_NS);
	nodes[2].deaf = true;
	pass(20 * E_NS);
	assert_true(raft_is_outdated(&nodes[1].raft));
}

static void
test_newer_mirror_is_awaited_until_it_concedes(void **state)
{
	begin_with_copy(RAFT_MIRROR);
	restart_with(1, 3);
	pass(20 * E_NS);
	assert_true(raft_gives_way(&nodes[1].raft, now_ns));
	raft_concede(&nodes[2].raft);
	pass(5 * E_NS);
	assert_true(raft_leads(&nodes[1].raft));
}

static void
test_resumed_leader_steps_down(void **state)
{
	static struct raft snapshot;

	begin_led(3, 0);
	snapshot = nodes[1].raft;
	assert_int_equal(propose(1, 1), 0);
	settle();
	nodes[1].raft = snapshot;
	pass(4 * E_NS);
	assert_true(raft_leads(&nodes[2].raft));
	assert_int_equal(nodes[1].raft.commit, 4);
}

/** Each letter is an entry. */
static void
propose_letters(const char *letters)
{
	for (; *letters != '\0'; letters++) {
		struct raft_entry e = {.type = RAFT_COMMAND, .len = 1, .data = letters};
		uint64_t          index;

		assert_int_equal(raft_propose(&nodes[1].raft, now_ns, &e, 1, &index), 0);
		act(&nodes[1]);
	}
}

enum resumed {
	COPY_LISTENS,
	ENTRIES_ARE_LOST,
	NOTHING_IS_SENT,
	VOTER_RESTARTS,
	COPY_RESTARTS,
	COPY_COMPACTS,
	COPY_WAS_UPGRADED,
	MIRROR_IS_RELEASED,
	COPY_IS_PROMOTED,
	COPY_BECOMES_MIRROR,
	RESUMED_NR
};

/** The only voter forgets the entries @lost, and commits @fresh before its copy answers. */
static bool
copy_diverges(enum resumed how, const char *lost, const char *fresh)
{
	static struct raft snapshot;

	(void)end(NULL);
	begin_with_copy(how == MIRROR_IS_RELEASED ? RAFT_MIRROR : RAFT_COPY);
	if (how == COPY_WAS_UPGRADED)
		raft_log_set_last_sum(&nodes[2].raft.log, 0);
	snapshot = nodes[1].raft;
	propose_letters(lost);
	pass(E_NS / 4);
	if (how == COPY_COMPACTS)
		raft_compacted(&nodes[2].raft, now_ns, nodes[2].raft.log.last, nodes[2].raft.log.last + 1);
	nodes[1].raft = snapshot;
	nodes[2].deaf = how != COPY_LISTENS;
	if (how == MIRROR_IS_RELEASED) {
		assert_int_equal(raft_drop_mirror(&nodes[1].raft, now_ns), 0);
		act(&nodes[1]);
	}
	if (how == NOTHING_IS_SENT)
		pass(2 * E_NS);
	propose_letters(fresh);
	if (how == COPY_IS_PROMOTED)
		assert_int_equal(change(1, &(struct raft_conf){.nr = 2, .servers = {{1, RAFT_VOTER}, {2, RAFT_STANDBY}}}), 0);
	if (how == COPY_BECOMES_MIRROR)
		assert_int_equal(change(1, &(struct raft_conf){.nr = 2, .servers = {{1, RAFT_VOTER}, {2, RAFT_MIRROR}}}), 0);
	if (how == VOTER_RESTARTS)
		restart_with(1, nodes[1].raft.log.last);
	if (how == COPY_RESTARTS)
		restart_with(2, nodes[2].raft.log.last);
	nodes[2].deaf = false;
	pass(4 * E_NS);
	assert_true(raft_leads(&nodes[1].raft));
	assert_true(nodes[2].raft.diverges || nodes[2].raft.commit == nodes[1].raft.commit);
	return nodes[2].raft.diverges;
}

static void
test_resumed_voter_is_found_by_its_copy(void **state)
{
	for (enum resumed how = 0; how < RESUMED_NR; how++) {
		assert_false(copy_diverges(how, "", "cd"));
		assert_true(copy_diverges(how, "ab", "cd"));
		assert_true(copy_diverges(how, "ab", "cde"));
		assert_true(copy_diverges(how, "ab", "cb"));
		assert_true(copy_diverges(how, "abbbbbbbbbbb", "cbbbbbbbbbbbb"));
	}
}

/** The voter commits @letters, and begins @term_nr terms while its copy is away. */
static void
commit_and_restart(const char *letters, uint32_t term_nr)
{
	nodes[2].deaf = true;
	propose_letters(letters);
	while (term_nr-- > 0) {
		restart_with(1, nodes[1].raft.log.last);
		pass(20 * E_NS);
	}
	nodes[2].deaf = false;
	pass(4 * E_NS);
}

static void
test_fork_is_found_behind_an_equal_term(void **state)
{
	struct raft *voter = &nodes[1].raft, *copy = &nodes[2].raft;
	struct raft  snapshot;

	begin_with_copy(RAFT_COPY);
	snapshot = *voter;
	snapshot.log.slots = calloc(voter->log.size, sizeof(struct raft_slot));
	assert_non_null(snapshot.log.slots);
	memcpy(snapshot.log.slots, voter->log.slots, voter->log.size * sizeof(struct raft_slot));
	commit_and_restart("a", 1);
	assert_false(copy->diverges);
	raft_compacted(copy, now_ns, copy->log.last, copy->log.last + 1);
	raft_fini(voter);
	*voter = snapshot;
	commit_and_restart("c", 2);
	assert_int_equal(raft_log_term(&voter->log, copy->log.snap_index), copy->log.snap_term);
	assert_true(copy->diverges);
}

/* ---- snapshots ---- */

/** One whose entries are here takes nothing away: others may count on what follows. */
static void
test_snapshot_of_what_is_here(void **state)
{
	struct raft_entry e[] = {
		{.term = 2, .type = RAFT_BARRIER}, {.term = 2, .type = RAFT_BARRIER}, {.term = 2, .type = RAFT_BARRIER}};
	struct raft_msg m = {
		.type = RAFT_APPEND, .from = 2, .to = 1, .term = 2, .index = 1, .log_term = 1, .entry_nr = 3, .entries = e};
	struct raft      *r;

	begin(3, 0);
	r = &nodes[1].raft;
	assert_int_equal(raft_receive(r, now_ns, &m), 0);
	act(&nodes[1]);
	m = (struct raft_msg){
		.type = RAFT_SNAPSHOT, .from = 2, .to = 1, .term = 2, .index = 3, .log_term = 2, .extra = 1, .conf = &first_conf};
	assert_int_equal(raft_receive(r, now_ns, &m), 0);
	assert_int_equal(r->log.last, 4);
	assert_int_equal(r->commit, 3);
	assert_int_equal(r->acts[0].msg.index, 4);
	m.index = 9;
	assert_int_equal(raft_receive(r, now_ns, &m), 0);
	assert_int_equal(r->acts[0].type, RAFT_DO_INSTALL);
	raft_installed(r, now_ns, false);
	assert_int_equal(r->log.last, 4);
	assert_int_equal(raft_receive(r, now_ns, &m), 0);
	raft_installed(r, now_ns, true);
	assert_int_equal(r->log.last, 9);
	assert_int_equal(r->commit, 9);
	assert_int_equal(r->acts[0].msg.index, 9);
}

/* ---- leaders that go ---- */

/** Whoever is to take over is asked again; then the next one; then all goes on as before. */
static void
test_handover_lost(void **state)
{
	begin_led(3, 0);
	lost_type = RAFT_HANDOVER;
	assert_int_equal(raft_handover(&nodes[1].raft, now_ns, 7), -DER_NONEXIST);
	assert_int_equal(raft_handover(&nodes[1].raft, now_ns, 0), 0);
	act(&nodes[1]);
	assert_int_equal(raft_handover(&nodes[1].raft, now_ns, 0), -DER_BUSY);
	assert_int_equal(propose(1, 1), -DER_NOTLEADER);
	assert_int_equal(nodes[1].raft.heir, 2);
	pass(E_NS + E_NS / 5);
	assert_int_equal(nodes[1].raft.heir, 3);
	assert_true(sent_nr[RAFT_HANDOVER] > 5);
	pass(E_NS + E_NS / 5);
	assert_int_equal(nodes[1].raft.heir, 0);
	assert_int_equal(propose(1, 1), 0);
	settle();
	assert_true(raft_leads(&nodes[1].raft));
	assert_false(raft_has_lease(&nodes[1].raft, now_ns)); /* a message may arrive yet */
	lost_type = 0;
	assert_int_equal(raft_handover(&nodes[1].raft, now_ns, 3), 0);
	act(&nodes[1]);
	settle();
	assert_true(raft_leads(&nodes[3].raft));
	assert_int_equal(nodes[1].raft.leader, 3);
}

/** Followers elect another leader when they would lose patience, or at once if they know that the first one has ended. */
static void
test_leader_ended(void **state)
{
	begin_led(3, 0);
	nodes[1].deaf = true;
	raft_campaign(&nodes[2].raft, now_ns);
	assert_int_equal(nodes[2].raft.act_nr, 0);
	for (uint32_t id = 2; id <= 3; id++)
		raft_leader_ended(&nodes[id].raft);
	raft_campaign(&nodes[2].raft, now_ns);
	act(&nodes[2]);
	settle();
	assert_true(raft_leads(&nodes[2].raft));
	raft_leader_ended(&nodes[2].raft); /* late news */
	assert_true(raft_leads(&nodes[2].raft));
}

/** Reads wait for a majority; a lease ends in time; a leader that hears nobody is none. */
static void
test_reads(void **state)
{
	struct raft *r;
	uint64_t     ticket;

	begin_led(3, 0);
	r = &nodes[1].raft;
	assert_true(raft_has_lease(r, now_ns));
	assert_int_equal(raft_read(&nodes[2].raft, now_ns, &ticket), -DER_NOTLEADER);
	assert_int_equal(raft_read(r, now_ns, &ticket), 0);
	act(&nodes[1]);
	assert_true(raft_confirmed(r) < ticket);
	settle();
	assert_true(raft_confirmed(r) >= ticket);
	assert_true(raft_has_lease(r, now_ns + E_NS * 8 / 10));
	assert_false(raft_has_lease(r, now_ns + E_NS * 9 / 10 + 10));
	nodes[1].deaf = true;
	pass(E_NS * 9 / 10);
	assert_int_equal(r->state, RAFT_LEADER);
	pass(E_NS / 5);
	assert_int_equal(r->state, RAFT_FOLLOWER);
	assert_int_equal(raft_confirmed(r), 0);
}

/* ---- no memory ---- */

static bool no_memory;

void *__real_malloc(size_t size);
void *__wrap_malloc(size_t size);
void *
__wrap_malloc(size_t size)
{
	return no_memory ? NULL : __real_malloc(size);
}

/** Only entries need memory, and what can't be noted was never proposed, or is lost on its way. */
static void
test_no_memory(void **state)
{
	struct raft_entry e = {.term = 2, .type = RAFT_COMMAND, .len = 1, .data = "x"};
	struct raft_msg   m = {.type = RAFT_APPEND, .from = 1, .to = 2, .term = 2, .entry_nr = 1, .entries = &e};
	uint64_t          last;
	int               rc;

	begin_led(3, 0);
	no_memory = true;
	do {
		last = nodes[1].raft.log.last;
		rc = propose(1, 1);
		settle();
	} while (rc == 0);
	assert_int_equal(rc, -DER_NOMEM);
	assert_int_equal(nodes[1].raft.log.last, last);
	assert_int_equal(nodes[2].raft.log.last, last);
	m.index = last;
	m.log_term = 2;
	assert_int_equal(raft_receive(&nodes[2].raft, now_ns, &m), -DER_NOMEM);
	assert_int_equal(nodes[2].raft.log.last, last);
	nodes[1].deaf = true;
	pass(5 * E_NS); /* nobody stands for election without room for a leader's first entry */
	assert_int_equal(nodes[2].raft.term, 2);
	no_memory = false;
	pass(5 * E_NS);
	assert_true(raft_leads(&nodes[2].raft) || raft_leads(&nodes[3].raft));
}

/** A write that can't begin leaves nothing behind, here or there. */
static void
test_no_space(void **state)
{
	struct raft_entry e = {.type = RAFT_COMMAND, .len = 1, .data = "x"};
	uint64_t          index;

	begin_led(3, 0);
	assert_int_equal(raft_propose(&nodes[1].raft, now_ns, &e, 1, &index), 0);
	raft_not_stored(&nodes[1].raft, now_ns, index);
	act(&nodes[1]);
	assert_int_equal(nodes[1].raft.log.last, index - 1);
	assert_int_equal(propose(1, 1), 0);
	settle();
	assert_int_equal(nodes[1].raft.commit, index);
	assert_int_equal(nodes[3].raft.stored, index);
}

/** One that lags gets two changes in one message, and can't store them. */
static void
test_no_space_for_changes(void **state)
{
	char              bytes[2][RAFT_CONF_BYTES_MAX];
	struct raft_entry entries[2];
	struct raft_msg m = {.type = RAFT_APPEND, .from = 1, .to = 2, .term = 2, .log_term = 2, .entry_nr = 2, .entries = entries};
	struct raft      *r = &nodes[2].raft;
	struct raft_conf  conf;

	begin_led(3, 2);
	m.index = r->log.last;
	conf = first_conf;
	for (int i = 0; i < 2; i++) {
		conf.nr--;
		entries[i] = (struct raft_entry){.term = 2, .type = RAFT_CHANGE, .data = bytes[i]};
		entries[i].len = (uint32_t)raft_conf_encode(&conf, bytes[i]);
	}
	assert_int_equal(raft_receive(r, now_ns, &m), 0);
	raft_not_stored(r, now_ns, m.index + 1);
	assert_int_equal(r->conf.nr, 5);
	assert_int_equal(raft_receive(r, now_ns, &m), 0);
	assert_int_equal(r->conf.nr, 3);
}

/* ---- what no sound peer says ---- */

static void
test_nonsense(void **state)
{
	struct raft_entry bad = {.term = 9, .type = RAFT_COMMAND},
			  change_entry = {.term = 2, .type = RAFT_CHANGE, .len = 3, .data = "abc"};
	struct raft_entry other = {.term = 2, .type = RAFT_BARRIER};
	struct raft_conf  none = {0};
	struct raft_msg   rows[] = {
		  {.type = 0, .from = 2, .term = 2},
		  {.type = 7, .from = 2, .term = 2},
		  {.type = RAFT_APPEND, .from = 0, .term = 2},
		  {.type = RAFT_APPEND, .from = 1, .term = 2},
		  {.type = RAFT_APPEND, .from = 2, .term = 0},
		  {.type = RAFT_APPEND, .from = 3, .term = 2}, /* 1 leads term 2 */
		  {.type = RAFT_APPEND_RESULT, .from = 2, .term = 2, .index = 50},
		  {.type = RAFT_APPEND_RESULT, .from = 2, .term = 2, .stamp = UINT64_MAX},
		  {.type = RAFT_APPEND, .from = 2, .term = 3, .index = 2, .log_term = 2, .entry_nr = 1, .entries = &bad},
		  {.type = RAFT_APPEND, .from = 2, .term = 3, .index = 2, .log_term = 2, .entry_nr = 1, .entries = &change_entry},
		  {.type = RAFT_APPEND,
		   .from = 2,
		   .term = 3,
		   .index = 0,
		   .log_term = 0,
		   .entry_nr = 1,
		   .entries = &other}, /* 1 is committed */
		  {.type = RAFT_APPEND, .from = 2, .term = 3, .index = 1, .log_term = 2},
		  {.type = RAFT_SNAPSHOT, .from = 2, .term = 3, .index = 5, .log_term = 2, .conf = &none},
		  {.type = RAFT_SNAPSHOT, .from = 2, .term = 3, .index = 5, .log_term = 4, .conf = &first_conf},
        };

	begin_led(3, 0);
	for (size_t i = 0; i < ARRAY_NR(rows); i++) {
		rows[i].to = 1;
		assert_int_equal(raft_receive(&nodes[1].raft, now_ns, &rows[i]), -DER_PROTO);
		assert_int_equal(nodes[1].raft.log.last, 2);
	}
}

/** What was stored is checked, too. */
static void
test_bad_store(void **state)
{
	struct raft_opts  opts = {.election_ns = E_NS, .heartbeat_ns = 1, .msg_entries_max = 1};
	struct raft_conf  conf = {.nr = 1, .servers = {{1, RAFT_VOTER}}};
	struct raft_saved rows[] = {
		{.term = 1, .start_index = 0},
		{.term = 1, .start_index = 2},
		{.term = 1, .start_index = 1, .snap_index = 3, .snap_term = 1},
		{.term = 1, .start_index = 1, .snap_index = 3, .snap_term = 2, .snap_conf = &conf},
		{.term = 1, .start_index = 5, .snap_index = 3, .snap_term = 1, .snap_conf = &conf},
	};
	struct raft_saved good = {.term = 2, .start_index = 1};
	struct raft_entry e = {.term = 1, .type = RAFT_COMMAND};
	struct raft      *r = &nodes[1].raft;

	for (size_t i = 0; i < ARRAY_NR(rows); i++)
		assert_int_equal(raft_init(r, 1, &opts, &rows[i]), -DER_DF_INVAL);
	assert_int_equal(raft_init(r, 0, &opts, &good), -DER_INVAL);
	assert_int_equal(raft_init(r, 1, &opts, &good), 0);
	assert_int_equal(raft_load(r, &e), -DER_DF_INVAL); /* the first one has the configuration */
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_conf_bytes),
		cmocka_unit_test_teardown(test_change, end),
		cmocka_unit_test_teardown(test_change_back, end),
		cmocka_unit_test_teardown(test_change_without_majority, end),
		cmocka_unit_test_teardown(test_empty, end),
		cmocka_unit_test_teardown(test_alone, end),
		cmocka_unit_test_teardown(test_return, end),
		cmocka_unit_test_teardown(test_votes, end),
		cmocka_unit_test_teardown(test_slow_leader, end),
		cmocka_unit_test_teardown(test_old_term, end),
		cmocka_unit_test_teardown(test_late_write, end),
		cmocka_unit_test_teardown(test_flow, end),
		cmocka_unit_test_teardown(test_lost_entries, end),
		cmocka_unit_test_teardown(test_restart, end),
		cmocka_unit_test_teardown(test_older_image, end),
		cmocka_unit_test_teardown(test_older_image_elects_no_old_log, end),
		cmocka_unit_test_teardown(test_newer_log_is_not_awaited_for_ever, end),
		cmocka_unit_test_teardown(test_copy_proves_a_lost_entry, end),
		cmocka_unit_test_teardown(test_newer_mirror_is_awaited_until_it_concedes, end),
		cmocka_unit_test_teardown(test_resumed_leader_steps_down, end),
		cmocka_unit_test_teardown(test_resumed_voter_is_found_by_its_copy, end),
		cmocka_unit_test_teardown(test_fork_is_found_behind_an_equal_term, end),
		cmocka_unit_test_teardown(test_snapshot_of_what_is_here, end),
		cmocka_unit_test_teardown(test_handover_lost, end),
		cmocka_unit_test_teardown(test_leader_ended, end),
		cmocka_unit_test_teardown(test_reads, end),
		cmocka_unit_test_teardown(test_no_memory, end),
		cmocka_unit_test_teardown(test_no_space, end),
		cmocka_unit_test_teardown(test_no_space_for_changes, end),
		cmocka_unit_test_teardown(test_nonsense, end),
		cmocka_unit_test_teardown(test_bad_store, end),
	};

	return cmocka_run_group_tests_name("raft/core", tests, NULL, NULL);
}
