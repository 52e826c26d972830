/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Replicas come and go: filled by log and by snapshot, lost, made anew, while others lead. */
#include "engine_testlib.h"
#include <daos_errno.h>
#include <glob.h>
#include <sys/stat.h>
#include "platform/platform.h"
#include "rdb/rdb_fork.h"
#include "rdb/rdb_internal.h"

#define ENGINE_NR 5
#define DEV_BYTES (192u << 20)
#define DB_BYTES  (32u << 20)

static const struct dss_module *const modules[] = {&dss_module_rdb, NULL};

struct replica {
	struct engine *eng;
	struct rdb    *db; /**< NULL: it doesn't run */
	uint64_t       term;
	uint32_t       lost_nr, up_nr, missing_nr;
	uint32_t       newest_epoch; /**< what the arbiter tells it at a start */
	int            up_rc; /**< what step_up returns */
};

struct fixture {
	struct et_world w;
	struct replica  r[ENGINE_NR];
	uint32_t        value; /**< written last; they count up from 1 */
	d_rank_t        rank;  /**< for a change */
};
static uuid_t uuid;

MAY_YIELD static int
on_up(struct rdb *db, uint64_t term, void *arg)
{
	struct replica *r = arg;

	r->up_nr++;
	if (r->up_rc == 0)
		r->term = term;
	return r->up_rc;
}

MAY_YIELD static void
on_down(struct rdb *db, uint64_t term, void *arg)
{
	((struct replica *)arg)->term = 0;
}

static void
on_lost(struct rdb *db, d_rank_t rank, void *arg)
{
	((struct replica *)arg)->lost_nr++;
}

static void
on_peer_missing(struct rdb *db, void *arg)
{
	((struct replica *)arg)->missing_nr++;
}

MAY_YIELD static uint32_t
on_newest_epoch(struct rdb *db, void *arg)
{
	return ((struct replica *)arg)->newest_epoch;
}

static const struct rdb_cbs cbs = {
	.step_up = on_up, .step_down = on_down, .lost = on_lost, .peer_missing = on_peer_missing, .newest_epoch = on_newest_epoch};

static int
setup(void **state)
{
	struct fixture *f = calloc(1, sizeof(*f));
	char            name[16];
	struct et_opts  opts = {.modules = modules, .dev_name = name, .dev_bytes = DEV_BYTES};

	assert_non_null(f);
	setenv("RDB_COMPACT_THRESHOLD", "16", 1);
	setenv("RDB_ELECTION_TIMEOUT", "300", 1);
	setenv("RDB_REQUEST_TIMEOUT", "1000", 1);
	plat_uuid_generate(uuid);
	et_world_init(&f->w);
	for (int i = 0; i < ENGINE_NR; i++) {
		snprintf(name, sizeof(name), "dev%d", i);
		f->r[i].eng = et_start(&f->w, i, &opts);
	}
	et_group(&f->w);
	*state = f;
	return 0;
}

MAY_YIELD static int
stop_ult(void *arg)
{
	struct replica *r = arg;

	if (r->db != NULL)
		rdb_stop(r->db);
	r->db = NULL;
	return 0;
}

static void
stop(struct fixture *f, int i)
{
	assert_int_equal(et_run(f->r[i].eng, 0, stop_ult, &f->r[i]), 0);
}

static int
teardown(void **state)
{
	struct fixture *f = *state;

	for (int i = 0; i < ENGINE_NR; i++)
		stop(f, i);
	et_world_fini(&f->w);
	free(f);
	return 0;
}

/* ---- what is done to one ---- */

MAY_YIELD static int
first_ult(void *arg)
{
	struct replica *r = arg;
	d_rank_t        ranks[3] = {0, 1, 2};
	d_rank_list_t   list = {.rl_ranks = ranks, .rl_nr = 1};

	return rdb_create(r->eng, uuid, DB_BYTES, &list, &cbs, r, &r->db);
}

MAY_YIELD static int
empty_ult(void *arg)
{
	struct replica *r = arg;

	return rdb_create(r->eng, uuid, DB_BYTES, NULL, &cbs, r, &r->db);
}

MAY_YIELD static int
start_ult(void *arg)
{
	struct replica *r = arg;

	return rdb_start(r->eng, uuid, &cbs, r, &r->db);
}

MAY_YIELD static int
destroy_ult(void *arg)
{
	struct replica *r = arg;

	return rdb_destroy(r->eng, uuid);
}

static void
destroy(struct fixture *f, int i)
{
	stop(f, i);
	assert_int_equal(et_run(f->r[i].eng, 0, destroy_ult, &f->r[i]), 0);
}

/* ---- what is done by who leads ---- */

struct job {
	struct fixture *f;
	int             at;
	int (*fn)(struct job *job, struct replica *r);
	uint32_t value;
	d_rank_t rank;
};

MAY_YIELD static int
job_ult(void *arg)
{
	struct job     *job = arg;
	struct replica *r = &job->f->r[job->at];

	return r->db == NULL || r->term == 0 ? -DER_NOTLEADER : job->fn(job, r);
}

/** Until one that leads has done it. */
static void
do_lead(struct fixture *f, struct job job)
{
	int rc = -DER_NOTLEADER;

	job.f = f;
	for (int i = 0; rc != 0; i = (i + 1) % ENGINE_NR) {
		job.at = i;
		rc = et_run(f->r[i].eng, 0, job_ult, &job);
		assert_true(rc == 0 || rc == -DER_NOTLEADER || rc == -DER_BUSY);
		sched_yield();
	}
}

MAY_YIELD static int
write_one(struct job *job, struct replica *r)
{
	struct rdb_path root = {.nr = 0};
	struct rdb_tx  *tx;
	d_iov_t         key, value;
	int             rc = rdb_tx_begin(r->db, r->term, &tx);

	if (rc != 0)
		return rc;
	d_iov_set(&key, &job->value, sizeof(job->value));
	d_iov_set(&value, &job->value, sizeof(job->value));
	rc = rdb_tx_update(tx, &root, &key, &value);
	if (rc == 0)
		rc = rdb_tx_commit(tx);
	rdb_tx_end(tx);
	return rc;
}

static void
write_some(struct fixture *f, int nr)
{
	while (nr-- > 0)
		do_lead(f, (struct job){.fn = write_one, .value = ++f->value});
}

static int
count_one(const d_iov_t *key, const d_iov_t *value, void *arg)
{
	(*(uint32_t *)arg)++;
	return 0;
}

MAY_YIELD static int
check_all(struct job *job, struct replica *r)
{
	struct rdb_path root = {.nr = 0};
	struct rdb_tx  *tx;
	uint32_t        nr = 0;
	int             rc = rdb_tx_begin(r->db, r->term, &tx);

	if (rc != 0)
		return rc;
	rc = rdb_tx_iterate(tx, &root, count_one, &nr);
	rdb_tx_end(tx);
	if (rc == 0)
		assert_int_equal(nr, job->f->value);
	return rc;
}

MAY_YIELD static int
add_one(struct job *job, struct replica *r)
{
	return rdb_replica_add(r->db, job->rank);
}

MAY_YIELD static int
remove_one(struct job *job, struct replica *r)
{
	return rdb_replica_remove(r->db, job->rank);
}

/** Wait until the replicas that vote are as many as @value. */
MAY_YIELD static int
await_votes(struct job *job, struct replica *r)
{
	struct rdb_replica v[RDB_REPLICA_NR_MAX];
	uint32_t           votes = 0, nr = rdb_replicas(r->db, v);

	for (uint32_t i = 0; i < nr; i++)
		votes += v[i].votes;
	return votes == job->value && nr == votes ? 0 : -DER_BUSY;
}

MAY_YIELD static int
await_lost(struct job *job, struct replica *r)
{
	struct rdb_replica v[RDB_REPLICA_NR_MAX];
	uint32_t           nr = rdb_replicas(r->db, v);

	for (uint32_t i = 0; i < nr; i++) {
		if (v[i].rank == job->rank && v[i].lost)
			return 0;
	}
	return -DER_BUSY;
}

static void
add(struct fixture *f, int i)
{
	assert_int_equal(et_run(f->r[i].eng, 0, empty_ult, &f->r[i]), 0);
	do_lead(f, (struct job){.fn = add_one, .rank = i});
	do_lead(f, (struct job){.fn = add_one, .rank = i}); /* again */
}

static void
remove_at(struct fixture *f, int i)
{
	do_lead(f, (struct job){.fn = remove_one, .rank = i});
	do_lead(f, (struct job){.fn = remove_one, .rank = i});
}

static void
voters_are(struct fixture *f, uint32_t nr)
{
	do_lead(f, (struct job){.fn = await_votes, .value = nr});
}

/** Time in which an election could begin. */
MAY_YIELD static int
pass_ult(void *arg)
{
	ult_sleep_ns(50 * NSEC_PER_MSEC);
	return 0;
}

/* ---- cases ---- */

/** The database moves from rank to rank, and nothing is lost. */
static void
test_move(void **state)
{
	struct fixture *f = *state;

	assert_int_equal(et_run(f->r[0].eng, 0, first_ult, &f->r[0]), 0);
	write_some(f, 5);
	add(f, 1); /* filled by log */
	write_some(f, 60);
	add(f, 2); /* by snapshot */
	voters_are(f, 3);
	for (int i = 0; i < 4; i++) {
		stop(f, i % ENGINE_NR);
		write_some(f, 10);
		do_lead(f, (struct job){.fn = check_all});
		add(f, (i + 3) % ENGINE_NR);
		remove_at(f, i % ENGINE_NR);
		voters_are(f, 3);
		if (i % 2 == 0)
			write_some(f, 30);
		destroy(f, i % ENGINE_NR);
	}
	do_lead(f, (struct job){.fn = check_all});
}

MAY_YIELD static int
resign(struct job *job, struct replica *r)
{
	rdb_resign(r->db);
	return 0;
}

/** Replicas none of which can step up don't hand the leadership to each other all the time. */
static void
test_nobody_steps_up(void **state)
{
	struct fixture *f = *state;
	uint32_t        up_nr = 0;

	assert_int_equal(et_run(f->r[0].eng, 0, first_ult, &f->r[0]), 0);
	add(f, 1);
	add(f, 2);
	voters_are(f, 3);
	for (int i = 0; i < 3; i++)
		f->r[i].up_rc = -DER_UNINIT;
	do_lead(f, (struct job){.fn = resign});
	for (int i = 0; i < 20; i++)
		assert_int_equal(et_run(f->r[0].eng, 0, pass_ult, NULL), 0);
	for (int i = 0; i < 3; i++) {
		up_nr += f->r[i].up_nr;
		f->r[i].up_rc = 0;
	}
	assert_in_range(up_nr, 2, 10);
	write_some(f, 1);
}

/** What was removed while it was away comes back with old data: it elects nobody, and takes nothing away from the others. */
static void
test_back_from_the_past(void **state)
{
	struct fixture *f = *state;
	uint64_t        terms[2] = {0};

	assert_int_equal(et_run(f->r[0].eng, 0, first_ult, &f->r[0]), 0);
	add(f, 1);
	add(f, 2);
	voters_are(f, 3);
	write_some(f, 10);
	stop(f, 0);
	add(f, 3);
	remove_at(f, 0);
	voters_are(f, 3);
	write_some(f, 10);
	for (int i = 1; i < 4; i++)
		terms[0] = MAX_OF(terms[0], f->r[i].term);
	assert_int_equal(et_run(f->r[0].eng, 0, start_ult, &f->r[0]), 0);
	for (int i = 0; i < 20; i++) {
		assert_int_equal(et_run(f->r[0].eng, 0, pass_ult, NULL), 0);
		write_some(f, 1);
	}
	for (int i = 1; i < 4; i++)
		terms[1] = MAX_OF(terms[1], f->r[i].term);
	assert_int_equal(terms[0], terms[1]);
	assert_int_equal(f->r[0].term, 0);
	/* It may belong again, with what it has. */
	do_lead(f, (struct job){.fn = add_one, .rank = 0});
	voters_are(f, 4);
	do_lead(f, (struct job){.fn = check_all});
}

/** Its disk was replaced: the leader says so, and the replica is made anew on the same rank. */
static void
test_lost(void **state)
{
	struct fixture *f = *state;

	assert_int_equal(et_run(f->r[0].eng, 0, first_ult, &f->r[0]), 0);
	add(f, 1);
	add(f, 2);
	voters_are(f, 3);
	write_some(f, 40);
	stop(f, 2);
	write_some(f, 1);
	for (int i = 0; i < ENGINE_NR; i++)
		assert_int_equal(f->r[i].lost_nr, 0); /* away, but not lost */
	destroy(f, 2);
	do_lead(f, (struct job){.fn = await_lost, .rank = 2});
	assert_int_equal(f->r[0].lost_nr + f->r[1].lost_nr, 1);
	remove_at(f, 2);
	add(f, 2);
	voters_are(f, 3);
	do_lead(f, (struct job){.fn = check_all});
}

/** A replica is being added while leaders die, and the new one, too: it votes in the end. */
static void
test_interrupted(void **state)
{
	struct fixture *f = *state;

	assert_int_equal(et_run(f->r[0].eng, 0, first_ult, &f->r[0]), 0);
	add(f, 1);
	add(f, 2);
	voters_are(f, 3);
	write_some(f, 100);
	for (int round = 0; round < 6; round++) {
		int i = round % 3;

		add(f, 3);
		stop(f, round % 2 == 0 ? i : 3);
		write_some(f, 3);
		assert_int_equal(et_run(f->r[round % 2 == 0 ? i : 3].eng, 0, start_ult, &f->r[round % 2 == 0 ? i : 3]), 0);
		voters_are(f, 4);
		stop(f, 3);
		remove_at(f, 3);
		destroy(f, 3);
	}
	do_lead(f, (struct job){.fn = check_all});
}

/* ---- copies, mirrors and epochs ---- */

static void
run_on(struct fixture *f, int i, int (*fn)(void *arg))
{
	assert_int_equal(et_run(f->r[i].eng, 0, fn, &f->r[i]), 0);
}

MAY_YIELD static int
add_copy(struct job *job, struct replica *r)
{
	return rdb_copy_add(r->db, job->rank);
}

MAY_YIELD static int
set_mirror(struct job *job, struct replica *r)
{
	return rdb_mirror_set(r->db, job->rank);
}

MAY_YIELD static int
await_copy_filled(struct job *job, struct replica *r)
{
	struct rdb_replica v[RDB_REPLICA_NR_MAX];

	assert_int_equal(rdb_copies(r->db, v), 1);
	return v[0].filled ? 0 : -DER_BUSY;
}

MAY_YIELD static int
is_fenced_ult(void *arg)
{
	return rdb_status(((struct replica *)arg)->db).fenced;
}

MAY_YIELD static int
await_fenced_ult(void *arg)
{
	struct replica *r = arg;

	while (!rdb_status(r->db).fenced || r->term != 0)
		ult_sleep_ns(NSEC_PER_MSEC);
	return 0;
}

MAY_YIELD static int
await_missing_ult(void *arg)
{
	struct replica *r = arg;

	for (r->missing_nr = 0; r->missing_nr == 0;)
		ult_sleep_ns(NSEC_PER_MSEC);
	return 0;
}

MAY_YIELD static int
seize_ult(void *arg)
{
	struct replica *r = arg;

	ult_sleep_ns(rdb_seize_prepare(r->db));
	assert_int_equal(rdb_seize(r->db, 1), 0);
	assert_int_equal(rdb_seize(r->db, 1), -DER_STALE);
	return 0;
}

MAY_YIELD static int
drop_mirror_ult(void *arg)
{
	struct replica *r = arg;
	uint64_t        conf_index = rdb_status(r->db).conf_index;

	assert_int_equal(rdb_mirror_drop(r->db, conf_index - 1), -DER_BUSY);
	return rdb_mirror_drop(r->db, conf_index);
}

/** Rank 0 is the only voter, and rank 1 its mirror. */
static void
make_mirrored(struct fixture *f)
{
	run_on(f, 0, first_ult);
	write_some(f, 40);
	run_on(f, 1, empty_ult);
	do_lead(f, (struct job){.fn = add_copy, .rank = 1});
	do_lead(f, (struct job){.fn = set_mirror, .rank = 1});
	write_some(f, 5);
	voters_are(f, 1);
}

static void
test_leader_commits_nothing_without_its_mirror(void **state)
{
	struct fixture *f = *state;
	struct job      lonely = {.f = f, .at = 0, .fn = write_one};

	make_mirrored(f);
	stop(f, 1);
	lonely.value = ++f->value;
	assert_int_equal(et_run(f->r[0].eng, 0, job_ult, &lonely), -DER_NOTLEADER);
	stop(f, 0);
	run_on(f, 0, start_ult);
	run_on(f, 0, await_missing_ult);
	assert_int_equal(f->r[0].term, 0);
	run_on(f, 0, drop_mirror_ult);
	do_lead(f, lonely);
	do_lead(f, (struct job){.fn = check_all});
}

static void
test_mirror_takes_over_with_every_commit(void **state)
{
	struct fixture *f = *state;

	make_mirrored(f);
	stop(f, 0);
	run_on(f, 1, await_missing_ult);
	run_on(f, 1, seize_ult);
	do_lead(f, (struct job){.fn = check_all});
	f->r[0].up_nr = 0;
	run_on(f, 0, start_ult); /* no arbiter tells it, so it learns from its former mirror */
	run_on(f, 0, await_fenced_ult);
	assert_int_equal(f->r[0].up_nr, 0);
	write_some(f, 3);
	destroy(f, 0);
	add(f, 0);
	voters_are(f, 2);
	do_lead(f, (struct job){.fn = check_all});
}

MAY_YIELD static int
await_copy_level(struct job *job, struct replica *r)
{
	return raft_is_behind(&r->db->raft, RDB_ID_OF_RANK(1)) ? -DER_BUSY : 0;
}

MAY_YIELD static int
await_compaction(struct job *job, struct replica *r)
{
	return r->db->snap_put != NULL ? -DER_BUSY : 0;
}

MAY_YIELD static int
last_sum_ult(void *arg)
{
	const struct raft_log *log = &((struct replica *)arg)->db->raft.log;

	return (int)(raft_log_sum(log, log->last) >> 8);
}

static int
last_sum(struct fixture *f, int i)
{
	return et_run(f->r[i].eng, 0, last_sum_ult, &f->r[i]);
}

static void
make_copied(struct fixture *f)
{
	run_on(f, 0, first_ult);
	write_some(f, 40);
	do_lead(f, (struct job){.fn = await_compaction});
	run_on(f, 1, empty_ult);
	do_lead(f, (struct job){.fn = add_copy, .rank = 1});
	do_lead(f, (struct job){.fn = await_copy_level});
}

/** The voter is stopped, so the copy can have the checksum only from its own store. */
static void
test_checksums_outlast_snapshots_and_restarts(void **state)
{
	struct fixture *f = *state;

	make_copied(f);
	for (int round = 0; round < 3; round++) {
		int sum = last_sum(f, 0);

		assert_int_not_equal(sum, 0);
		stop(f, 0);
		stop(f, 1);
		run_on(f, 1, start_ult);
		assert_int_equal(last_sum(f, 1), sum);
		run_on(f, 0, start_ult);
		write_some(f, 50);
		do_lead(f, (struct job){.fn = await_copy_level});
	}
}

static size_t
unchecked_file_nr(struct fixture *f)
{
	char   pattern[128];
	glob_t found = {0};
	size_t nr;

	snprintf(pattern, sizeof(pattern), "%s/unchecked-*", f->w.dir);
	nr = glob(pattern, 0, NULL, &found) == 0 ? found.gl_pathc : 0;
	globfree(&found);
	return nr;
}

MAY_YIELD static int
keep_lost_changes_ult(void *arg)
{
	struct rdb *db = ((struct replica *)arg)->db;

	db->mod->request_s = 60; /* A busy machine may not answer within the second of setup(). */
	return rdb_keep_lost_changes(db, 0);
}

static void
leave_copy_behind(struct fixture *f)
{
	stop(f, 1);
	write_some(f, 100);
	do_lead(f, (struct job){.fn = await_compaction});
}

static void
test_copy_saves_what_it_cannot_compare(void **state)
{
	struct fixture *f = *state;

	make_copied(f);
	assert_int_equal(unchecked_file_nr(f), 0);
	leave_copy_behind(f);
	run_on(f, 1, start_ult);
	do_lead(f, (struct job){.fn = await_copy_level});
	assert_int_equal(unchecked_file_nr(f), 1);
	leave_copy_behind(f);
	remove_at(f, 1);
	run_on(f, 1, start_ult);
	run_on(f, 1, keep_lost_changes_ult);
	assert_int_equal(unchecked_file_nr(f), 2);
	run_on(f, 1, keep_lost_changes_ult);
	assert_int_equal(unchecked_file_nr(f), 2);
	for (int i = 0; i < 7; i++) {
		stop(f, 1);
		run_on(f, 1, start_ult);
		run_on(f, 1, keep_lost_changes_ult);
	}
	assert_int_equal(unchecked_file_nr(f), 8);
}

/** Returns the size of the state. */
MAY_YIELD static int
state_bytes_ult(void *arg)
{
	void  *data;
	size_t len;

	assert_int_equal(rdb_snap_encode(((struct replica *)arg)->db->root, &data, &len), 0);
	free(data);
	return (int)len;
}

MAY_YIELD static int
admit_without_commit_ult(void *arg)
{
	struct rdb *db = ((struct replica *)arg)->db;

	db->raft.saved_commit = 0;
	return rdb_fork_admit(db, db->root);
}

static void
test_copy_saves_entries_whose_commit_it_missed(void **state)
{
	struct fixture *f = *state;
	struct stat     st;
	char            name[37], path[128];
	int             bytes;

	run_on(f, 0, first_ult);
	run_on(f, 1, empty_ult);
	do_lead(f, (struct job){.fn = add_copy, .rank = 1});
	write_some(f, 3);
	do_lead(f, (struct job){.fn = await_copy_level});
	bytes = et_run(f->r[0].eng, 0, state_bytes_ult, &f->r[0]);
	stop(f, 0);
	stop(f, 1);
	run_on(f, 1, start_ult);
	run_on(f, 1, admit_without_commit_ult);
	uuid_unparse_lower(uuid, name);
	snprintf(path, sizeof(path), "%s/unchecked-%s-1", f->w.dir, name);
	assert_int_equal(stat(path, &st), 0);
	assert_int_equal(st.st_size, bytes);
}

/** Gives a stopped copy one more entry of the present term, which its voter does not know. */
MAY_YIELD static int
append_stray_ult(void *arg)
{
	struct raft_entry entry = {.type = RAFT_BARRIER, .len = 1, .data = "x"};
	struct rdb_store *store;
	uint64_t          vote, seq;

	assert_int_equal(rdb_store_open(&dss_self()->dx_store, uuid, &store), 0);
	rdb_store_vote(store, &entry.term, &vote);
	assert_int_equal(rdb_store_append(store, &entry, 1, &seq), 0);
	assert_int_equal(rdb_store_wait(store, seq), 0);
	rdb_store_close(store);
	return 0;
}

static void
test_removed_copy_asks_for_its_last_entry(void **state)
{
	struct fixture *f = *state;

	run_on(f, 0, first_ult);
	run_on(f, 1, empty_ult);
	do_lead(f, (struct job){.fn = add_copy, .rank = 1});
	do_lead(f, (struct job){.fn = await_copy_level});
	stop(f, 1);
	remove_at(f, 1);
	stop(f, 0); /* so that no message to the copy is left */
	run_on(f, 0, start_ult);
	write_some(f, 1);
	for (size_t stray_nr = 0; stray_nr < 2; stray_nr++) {
		run_on(f, 1, start_ult);
		run_on(f, 1, keep_lost_changes_ult);
		assert_int_equal(unchecked_file_nr(f), stray_nr);
		stop(f, 1);
		run_on(f, 1, append_stray_ult);
	}
}

/** Makes the snapshot of a stopped replica like one of an earlier release. */
MAY_YIELD static int
erase_sum_ult(void *arg)
{
	struct rdb_snap_meta meta;
	struct rdb_store    *store;
	void                *data;
	size_t               len;

	assert_int_equal(rdb_store_open(&dss_self()->dx_store, uuid, &store), 0);
	assert_int_equal(rdb_store_snap_get(store, &meta, &data, &len), 0);
	meta.sum = 0;
	assert_int_equal(rdb_store_snap_put(store, &meta, data, len, 1), 0);
	free(data);
	rdb_store_close(store);
	return 0;
}

MAY_YIELD static int
await_stored_sum_ult(void *arg)
{
	struct rdb_snap_meta meta = {0};

	while (meta.sum == 0) {
		ult_sleep_ns(NSEC_PER_MSEC);
		assert_int_equal(rdb_store_snap_get(((struct replica *)arg)->db->store, &meta, NULL, NULL), 0);
	}
	return 0;
}

static void
test_upgraded_copy_stores_the_checksum(void **state)
{
	struct fixture *f = *state;

	make_copied(f);
	stop(f, 1);
	run_on(f, 1, erase_sum_ult);
	run_on(f, 1, start_ult);
	write_some(f, 1);
	run_on(f, 1, await_stored_sum_ult);
	do_lead(f, (struct job){.fn = await_copy_level});
	assert_int_equal(last_sum(f, 1), last_sum(f, 0));
}

static const d_iov_t jumps_key = {.iov_buf = "rdb.jumps", .iov_buf_len = 9, .iov_len = 9};

MAY_YIELD static int
jump_ult(void *arg)
{
	return rdb_seize(((struct replica *)arg)->db, 1);
}

/** Leaves the state as if the leader had ended before its record. */
MAY_YIELD static int
forget_jumps(struct job *job, struct replica *r)
{
	struct rdb_tx *tx;
	int            rc = rdb_tx_begin(r->db, r->term, &tx);

	if (rc != 0)
		return rc;
	rc = rdb_kvs_find(r->db->root, &jumps_key) == NULL ? -DER_NONEXIST : rdb_tx_delete(tx, &(struct rdb_path){0}, &jumps_key);
	if (rc == 0)
		rc = rdb_tx_commit(tx);
	rdb_tx_end(tx);
	return rc;
}

static void
test_jump_before_the_snapshot_is_recorded(void **state)
{
	struct fixture *f = *state;

	run_on(f, 0, first_ult);
	write_some(f, 5);
	run_on(f, 0, jump_ult);
	do_lead(f, (struct job){.fn = forget_jumps});
	write_some(f, 10);
	do_lead(f, (struct job){.fn = await_compaction});
	stop(f, 0);
	run_on(f, 0, start_ult);
	do_lead(f, (struct job){.fn = forget_jumps});
}

/** Ranks 0 to 2 vote, and rank 3 has a copy, from which the database is recovered. */
static void
make_recovered(struct fixture *f)
{
	run_on(f, 0, first_ult);
	add(f, 1);
	add(f, 2);
	voters_are(f, 3);
	write_some(f, 20);
	run_on(f, 3, empty_ult);
	do_lead(f, (struct job){.fn = add_copy, .rank = 3});
	do_lead(f, (struct job){.fn = await_copy_filled});
	voters_are(f, 3);
	for (int i = 0; i < 3; i++)
		stop(f, i);
	run_on(f, 3, seize_ult);
	write_some(f, 2);
}

static void
test_old_majority_is_fenced_by_the_new_leader(void **state)
{
	struct fixture *f = *state;

	make_recovered(f);
	for (int i = 0; i < 3; i++)
		run_on(f, i, start_ult);
	/* Only a leader talks to a copy, so each leader that the old majority elects is fenced, until no majority is left. */
	for (uint32_t fenced_nr = 0; fenced_nr < 2; run_on(f, 3, pass_ult)) {
		fenced_nr = 0;
		for (int i = 0; i < 3; i++)
			fenced_nr += et_run(f->r[i].eng, 0, is_fenced_ult, &f->r[i]);
	}
	for (int i = 0; i < 3; i++)
		stop(f, i);
	do_lead(f, (struct job){.fn = check_all});
}

static void
test_old_majority_starts_fenced(void **state)
{
	struct fixture *f = *state;

	make_recovered(f);
	stop(f, 3);
	for (int i = 0; i < 4; i++) {
		f->r[i].newest_epoch = 1;
		run_on(f, i, start_ult);
		assert_int_equal(et_run(f->r[i].eng, 0, is_fenced_ult, &f->r[i]), i < 3);
	}
	do_lead(f, (struct job){.fn = check_all});
}

int
main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(test_move, setup, teardown),
		cmocka_unit_test_setup_teardown(test_nobody_steps_up, setup, teardown),
		cmocka_unit_test_setup_teardown(test_back_from_the_past, setup, teardown),
		cmocka_unit_test_setup_teardown(test_lost, setup, teardown),
		cmocka_unit_test_setup_teardown(test_interrupted, setup, teardown),
		cmocka_unit_test_setup_teardown(test_leader_commits_nothing_without_its_mirror, setup, teardown),
		cmocka_unit_test_setup_teardown(test_mirror_takes_over_with_every_commit, setup, teardown),
		cmocka_unit_test_setup_teardown(test_checksums_outlast_snapshots_and_restarts, setup, teardown),
		cmocka_unit_test_setup_teardown(test_copy_saves_what_it_cannot_compare, setup, teardown),
		cmocka_unit_test_setup_teardown(test_copy_saves_entries_whose_commit_it_missed, setup, teardown),
		cmocka_unit_test_setup_teardown(test_jump_before_the_snapshot_is_recorded, setup, teardown),
		cmocka_unit_test_setup_teardown(test_removed_copy_asks_for_its_last_entry, setup, teardown),
		cmocka_unit_test_setup_teardown(test_upgraded_copy_stores_the_checksum, setup, teardown),
		cmocka_unit_test_setup_teardown(test_old_majority_is_fenced_by_the_new_leader, setup, teardown),
		cmocka_unit_test_setup_teardown(test_old_majority_starts_fenced, setup, teardown),
	};

	if (argc > 1)
		cmocka_set_test_filter(argv[1]);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
