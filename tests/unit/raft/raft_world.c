/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Disks, clocks and the network around the replicas; theory in raft_world.h. */
#include "raft_world.h"

#include <daos_errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct w_world w;

uint32_t
rnd(uint32_t bound)
{
	w.seed ^= w.seed << 13;
	w.seed ^= w.seed >> 7;
	w.seed ^= w.seed << 17;
	return (uint32_t)((w.seed >> 16) % bound);
}

void
world_fail(const char *format, ...)
{
	va_list args;

	va_start(args, format);
	vsnprintf(w.why, sizeof(w.why), format, args);
	va_end(args);
	longjmp(w.failed, 1);
}

void
world_trace(const char *format, ...)
{
	va_list args;

	if (!w.trace)
		return;
	va_start(args, format);
	printf("%8lu ", (unsigned long)w.now_ms);
	vprintf(format, args);
	printf("\n");
	va_end(args);
}

uint32_t
node_nr(const struct w_node *n)
{
	return (uint32_t)(n - w.nodes);
}

uint64_t
node_now(const struct w_node *n)
{
	return n->clock_ns + w.now_ms * n->clock_ppm;
}

/* ---- bytes of entries live as long as the run ---- */

static void *
keep(const void *data, size_t len)
{
	void **block = malloc(sizeof(void *) + len);

	if (block == NULL)
		abort();
	*block = w.blocks;
	w.blocks = block;
	return memcpy(block + 1, data, len);
}

/* ---- the network ---- */

static void
send_msg(struct w_node *n, const struct raft_act *act)
{
	struct w_flight *f = &w.flight[w.flight_nr];
	uint32_t         from = node_nr(n), to = (uint32_t)act->msg.to - 1;

	if (act->msg.type == RAFT_APPEND_RESULT && !(act->msg.flags & RAFT_REFUSED))
		oracle_stored(n, act->msg.index);
	if (w.cut[from][to] || rnd(100) < w.loss_percent || w.flight_nr == FLIGHT_MAX)
		return;
	f->msg = act->msg;
	f->due_ms = w.now_ms + 1 + rnd(8);
	if (!w.calm && rnd(100) < (f->msg.type == RAFT_HANDOVER ? 50 : 3))
		f->due_ms += rnd(5 * ELECTION_MS);
	if (f->msg.entry_nr > BATCH_MAX)
		world_fail("node %u sends %u entries", from, f->msg.entry_nr);
	for (uint32_t i = 0; i < f->msg.entry_nr; i++) {
		uint64_t index = f->msg.index + 1 + i;

		if (index < n->start || index > n->last)
			return; /* a snapshot took its place meanwhile */
		f->entries[i] = n->log[index].e;
	}
	if (f->msg.type == RAFT_SNAPSHOT) {
		f->snap = n->snap;
		f->msg.index = n->snap.at.index;
		f->msg.log_term = n->snap.at.term;
		f->msg.extra = n->snap.conf_index;
	}
	w.flight_nr++;
	if (!w.calm && rnd(100) < (f->msg.type == RAFT_SNAPSHOT ? 50 : 3) && w.flight_nr < FLIGHT_MAX) {
		w.flight[w.flight_nr] = *f;
		w.flight[w.flight_nr++].due_ms += rnd(2 * ELECTION_MS);
	}
}

static void
arrive(struct w_flight *f)
{
	struct w_node *n = &w.nodes[f->msg.to - 1];
	int            rc;

	if (!n->up || w.cut[f->msg.from - 1][f->msg.to - 1])
		return;
	f->msg.entries = f->entries;
	f->msg.conf = &f->snap.conf;
	if (f->msg.type == RAFT_SNAPSHOT && !n->installing && n->next_snap.at.index != 0)
		return; /* one at a time */
	world_trace("%u <- %u type %u flags %u term %lu index %lu/%lu extra %lu entries %u", node_nr(n), (uint32_t)f->msg.from - 1,
		    f->msg.type, f->msg.flags, (unsigned long)f->msg.term, (unsigned long)f->msg.index,
		    (unsigned long)f->msg.log_term, (unsigned long)f->msg.extra, f->msg.entry_nr);
	rc = raft_receive(&n->raft, node_now(n), &f->msg);
	if (rc != 0)
		world_fail("node %u refuses what a sound one says: %d", node_nr(n), rc);
	for (uint32_t i = 0; i < n->raft.act_nr; i++) {
		if (n->raft.acts[i].type == RAFT_DO_INSTALL) {
			n->next_snap = f->snap;
			n->installing = true;
			n->snap_due_ms = w.now_ms + rnd(50);
		}
	}
	node_act(n);
}

static void
network_step(void)
{
	static struct w_flight f;

	for (uint32_t i = 0; i < w.flight_nr;) {
		if (w.flight[i].due_ms > w.now_ms) {
			i++;
			continue;
		}
		f = w.flight[i];
		w.flight[i] = w.flight[--w.flight_nr];
		arrive(&f);
	}
}

/* ---- disks ---- */

static void
store(struct w_node *n, const struct raft_act *act)
{
	struct w_write *wr = &n->writes[n->write_nr];
	uint64_t        due_ms = w.now_ms + rnd(n->disk_ms + 1);

	if (act->index != n->last + 1)
		world_fail("node %u appends at %lu after %lu", node_nr(n), (unsigned long)act->index, (unsigned long)n->last);
	if (n->last + act->entry_nr >= LOG_MAX || n->write_nr == WRITE_MAX)
		world_fail("the run is too long");
	n->write_no++;
	for (uint32_t i = 0; i < act->entry_nr; i++) {
		n->log[++n->last] = (struct w_entry){.e = act->entries[i], .write_no = n->write_no};
		oracle_append(n, n->last);
	}
	if (n->write_nr > 0)
		due_ms = MAX_OF(due_ms, wr[-1].due_ms);
	*wr = (struct w_write){.no = n->write_no, .index = n->last, .epoch = act->epoch, .due_ms = due_ms};
	n->write_nr++;
}

static void
disk_step(struct w_node *n)
{
	while (n->up && n->write_nr > 0 && n->writes[0].due_ms <= w.now_ms) {
		struct w_write wr = n->writes[0];

		memmove(n->writes, n->writes + 1, --n->write_nr * sizeof(wr));
		n->synced_no = wr.no;
		raft_stored(&n->raft, node_now(n), wr.index, wr.epoch);
		node_act(n);
	}
}

/* ---- snapshots ---- */

static void
snap_begin(struct w_node *n)
{
	const struct raft_conf *conf = raft_conf_at(&n->raft, n->applied.index, &n->next_snap.conf_index);

	if (conf == NULL)
		return;
	n->next_snap.conf = *conf;
	n->next_snap.at = n->applied;
	n->installing = false;
	n->snap_due_ms = w.now_ms + rnd(50);
}

static void
snap_end(struct w_node *n)
{
	uint64_t index = n->next_snap.at.index;

	n->snap = n->next_snap;
	n->next_snap.at.index = 0;
	if (n->installing) {
		n->installing = false;
		n->start = index + 1;
		n->last = index;
		n->applied = n->snap.at;
		n->commit = index;
		w.install_nr++;
		world_trace("%u installed %lu", node_nr(n), (unsigned long)index);
		raft_installed(&n->raft, node_now(n), true);
	} else {
		n->start = MAX_OF(n->start, index - MIN_OF(index - 1, (uint64_t)rnd(20)));
		raft_compacted(&n->raft, node_now(n), index, n->start);
	}
	node_act(n);
}

static void
snap_step(struct w_node *n)
{
	if (n->up && n->next_snap.at.index != 0 && n->snap_due_ms <= w.now_ms)
		snap_end(n);
	else if (n->up && n->next_snap.at.index == 0 && n->raft.installing == 0 &&
		 n->applied.index > n->snap.at.index + 30 && rnd(50) == 0)
		snap_begin(n);
}

/* ---- a replica ---- */

void
node_start(struct w_node *n)
{
	struct raft_opts  opts = {.election_ns = ELECTION_MS * MS,
				  .heartbeat_ns = ELECTION_MS * MS / 10,
				  .msg_entries_max = w.batch,
				  .msg_bytes_max = 100,
				  .flight_bytes_max = 300};
	struct raft_saved saved = {.term = n->term, .vote = n->vote, .start_index = n->start};
	bool              fresh = n->write_no == 1;

	saved.snap_index = n->snap.at.index;
	saved.snap_term = n->snap.at.term;
	saved.snap_conf_index = n->snap.conf_index;
	saved.snap_conf = &n->snap.conf;
	n->up = true;
	n->commit = 0;
	n->old_state = RAFT_FOLLOWER;
	n->applied = n->snap.at;
	if (raft_init(&n->raft, node_nr(n) + 1, &opts, &saved) != 0)
		world_fail("node %u can't begin", node_nr(n));
	for (uint64_t i = n->start; i <= n->last; i++) {
		if (raft_load(&n->raft, &n->log[i].e) != 0)
			world_fail("node %u can't read entry %lu", node_nr(n), (unsigned long)i);
	}
	if (raft_start(&n->raft, node_now(n), fresh) != 0)
		world_fail("node %u can't start", node_nr(n));
	world_trace("%u starts in term %lu with %lu entries", node_nr(n), (unsigned long)n->term, (unsigned long)n->last);
	node_act(n);
}

/** It was removed, and is made anew: nothing is left of what it had. */
void
node_wipe(struct w_node *n)
{
	if (n->up)
		node_crash(n);
	memset(&n->snap, 0, sizeof(n->snap));
	n->vote = n->last = 0;
	n->term = n->start = n->write_no = n->synced_no = 1;
	oracle_forget(n);
	world_trace("%u is made anew", node_nr(n));
	node_start(n);
}

/** Of what is not synced some entries are there all the same, in order. */
void
node_crash(struct w_node *n)
{
	uint64_t no = n->synced_no + (rnd(2) == 0 ? 0 : rnd(n->write_nr + 1));

	while (n->last >= n->start && n->log[n->last].write_no > no)
		n->last--;
	n->write_no++;
	n->synced_no = n->write_no;
	n->write_nr = 0;
	n->next_snap.at.index = 0;
	n->installing = false;
	n->ticket = 0;
	n->fuse = 0;
	n->up = false;
	raft_fini(&n->raft);
	world_trace("%u dies, with %lu entries", node_nr(n), (unsigned long)n->last);
}

static void
apply(struct w_node *n)
{
	uint64_t to = raft_apply_index(&n->raft);

	while (n->applied.index < to) {
		uint64_t        index = n->applied.index + 1;
		struct w_entry *e = &n->log[index];
		uint64_t        value = 0;

		if (index < n->start || index > n->last)
			world_fail("node %u has to apply %lu and doesn't have it", node_nr(n), (unsigned long)index);
		memcpy(&value, e->e.data, MIN_OF(e->e.len, sizeof(value)));
		n->applied.digest = (n->applied.digest ^ value ^ index * 31) * 0x9e3779b97f4a7c15ULL;
		n->applied.index = index;
		n->applied.term = e->e.term;
		oracle_apply(n, index, e->e.term, n->applied.digest);
	}
}

void
node_act(struct w_node *n)
{
	const struct raft_act *act;

	while ((act = raft_next_act(&n->raft)) != NULL) {
		if (n->fuse > 0 && --n->fuse == 0) {
			node_crash(n);
			return;
		}
		if (act->type == RAFT_DO_SAVE) {
			n->term = n->raft.term;
			n->vote = n->raft.vote;
			oracle_vote(n, n->term, n->vote);
		} else if (act->type == RAFT_DO_TRUNCATE) {
			n->last = act->index - 1;
		} else if (act->type == RAFT_DO_STORE && !w.calm && rnd(1000) == 0) {
			raft_not_stored(&n->raft, node_now(n), act->index);
			node_act(n);
			return;
		} else if (act->type == RAFT_DO_STORE) {
			store(n, act);
		} else if (act->type == RAFT_DO_SEND) {
			send_msg(n, act);
		}
	}
	apply(n);
	oracle_look(n);
}

int
node_propose(struct w_node *n, uint32_t nr)
{
	struct raft_entry entries[4];
	uint64_t          index;
	int               rc;

	for (uint32_t i = 0; i < nr; i++) {
		char bytes[40] = {0};

		w.value++;
		memcpy(bytes, &w.value, sizeof(w.value));
		entries[i] = (struct raft_entry){.type = RAFT_COMMAND, .len = 8 + rnd(32), .data = keep(bytes, sizeof(bytes))};
	}
	rc = raft_propose(&n->raft, node_now(n), entries, nr, &index);
	if (rc == 0)
		node_act(n);
	return rc;
}

int
node_change(struct w_node *n, const struct raft_conf *conf)
{
	char              bytes[RAFT_CONF_BYTES_MAX];
	struct raft_entry e = {.type = RAFT_CHANGE};
	uint64_t          index;
	int               rc;

	e.len = (uint32_t)raft_conf_encode(conf, bytes);
	e.data = keep(bytes, e.len);
	rc = raft_propose(&n->raft, node_now(n), &e, 1, &index);
	if (rc == 0)
		node_act(n);
	return rc;
}

/* ---- the world ---- */

void
world_begin(uint64_t seed)
{
	struct raft_conf  conf = {.nr = 3, .servers = {{1, RAFT_VOTER}, {2, RAFT_VOTER}, {3, RAFT_VOTER}}};
	char              bytes[RAFT_CONF_BYTES_MAX];
	struct raft_entry e = {.term = 1, .type = RAFT_CHANGE};

	memset(&w.flight_nr, 0, sizeof(w) - offsetof(struct w_world, flight_nr));
	w.seed = seed * 0x9e3779b97f4a7c15ULL + 1;
	w.now_ms = 1;
	w.loss_percent = rnd(4) * 5;
	w.quiet = 50u << rnd(6);
	w.batch = rnd(2) == 0 ? 1 : BATCH_MAX;
	w.crowd = rnd(4) != 0 ? 3 : NODE_NR;
	w.churn = rnd(2) == 0 ? 600 : 40;
	oracle_begin();
	e.len = (uint32_t)raft_conf_encode(&conf, bytes);
	e.data = keep(bytes, e.len);
	for (uint32_t i = 0; i < NODE_NR; i++) {
		struct w_node *n = &w.nodes[i];

		memset(n, 0, offsetof(struct w_node, log));
		memset(&n->snap, 0, sizeof(*n) - offsetof(struct w_node, snap));
		n->clock_ppm = MS - 40000 + rnd(80000); /* four percent slow to four percent fast */
		n->clock_ns = rnd(1000) * MS;
		n->disk_ms = rnd(3) == 0 ? rnd(5 * ELECTION_MS) : 4;
		n->term = n->start = n->write_no = n->synced_no = 1;
		if (!raft_conf_votes(&conf, i + 1))
			continue; /* empty, for later */
		n->last = 1;
		n->log[1] = (struct w_entry){.e = e, .write_no = 1};
		oracle_append(n, 1);
	}
	for (uint32_t i = 0; i < NODE_NR; i++)
		node_start(&w.nodes[i]);
}

void
world_end(void)
{
	for (uint32_t i = 0; i < NODE_NR; i++) {
		if (w.nodes[i].up)
			raft_fini(&w.nodes[i].raft);
		w.nodes[i].up = false;
	}
	while (w.blocks != NULL) {
		void *next = *(void **)w.blocks;

		free(w.blocks);
		w.blocks = next;
	}
}

void
world_step(void)
{
	w.now_ms++;
	network_step();
	for (uint32_t i = 0; i < NODE_NR; i++) {
		struct w_node *n = &w.nodes[i];

		disk_step(n);
		snap_step(n);
		if (n->up && (w.now_ms + i) % 5 == 0) {
			raft_tick(&n->raft, node_now(n), rnd(1u << 30));
			node_act(n);
		}
	}
}
