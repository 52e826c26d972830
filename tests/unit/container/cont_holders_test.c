/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The service revokes handles at the engines that have fetched them, also if engines do not answer or the leader changes. */
#include "svc_world.h"

#include <string.h>
#include "base/log.h"
#include "container/cont_lockset.h"
#include "container/cont_notice.h"
#include "container/cont_session.h"
#include "container/session/svc_session.h"
#include "platform/platform.h"
#include "pool/pool_df.h"
#include "raft/raft.h"

#define RANKS  4u
#define HDL_NR 4u
#define CONT   sw_uuid(10)
#define HDL(i) sw_uuid(100 + (i))

/** The engines. */
static struct {
	bool     has[RANKS][HDL_NR];
	int      fails[RANKS]; /**< the error of the transport */
	uint32_t told_nr[RANKS];
	uint32_t drain_nr;
	void (*meanwhile)(void); /**< runs once, while a revocation is on its way */
} e;

static int
serve_close(d_rank_t rank, crt_rpc_t *rpc)
{
	const struct cont_tgt_close_in *in = rpc->cr_input;
	struct cont_hdl_filter          filter = {CONT_HDLS_NAMED, in->hdls.iov_buf, in->hdls.iov_len / sizeof(uuid_t)};
	void (*meanwhile)(void) = e.meanwhile;

	if (CRT_OPC_MOD(rpc->cr_opc) == CRT_MOD_CONT)
		e.told_nr[rank]++;
	if (rpc->cr_opc != CONT_OPC(CONT_TGT_CLOSE))
		return 0;
	e.drain_nr += in->drains;
	e.meanwhile = NULL;
	if (meanwhile != NULL)
		meanwhile();
	if (in->closes_others)
		filter = (struct cont_hdl_filter){CONT_HDLS_ALL_BUT, in->open_hdls.iov_buf, in->open_hdls.iov_len / sizeof(uuid_t)};
	for (uint32_t i = 0; i < HDL_NR && e.fails[rank] == 0; i++)
		e.has[rank][i] &= !cont_hdl_filter_matches(&filter, CONT.b, HDL(i).b, NULL);
	return e.fails[rank];
}

static int
open_hdl(uint32_t i, uint64_t flags)
{
	struct cont_open_in in = {.hdl = sw_uuid(1), .cont = CONT, .cont_hdl = HDL(i), .flags = flags};

	return sw_rc(SW_CONT(OPEN, in));
}

static int
close_hdl(uint32_t i)
{
	struct cont_close_in in = {.hdl = sw_uuid(1), .cont = CONT, .cont_hdl = HDL(i)};

	return sw_rc(SW_CONT(CLOSE, in));
}

/** @askers NULL: the sender asks for itself, as engines of earlier releases do. */
static void
fetch_hdl(d_rank_t sender, uint32_t i, d_rank_list_t *askers)
{
	struct cont_hdl_find_in in = {.cont = CONT, .cont_hdl = HDL(i), .askers = askers};

	sw.from = sender;
	assert_int_equal(sw_rc(SW_CONT(HDL_FIND, in)), 0);
	sw.from = CRT_NO_RANK;
	e.has[sender][i] |= askers == NULL;
	for (uint32_t k = 0; askers != NULL && k < askers->rl_nr; k++)
		e.has[askers->rl_ranks[k]][i] = true;
}

/** The handles 0 and 1 are open. Rank 1 has both, and rank 2 has handle 0. */
static void
begin_with_two(void)
{
	struct cont_create_in in = {.hdl = sw_uuid(1), .cont = CONT, .props = sw_props(NULL)};

	ult_sleep_ns(NSEC_PER_SEC); /* the new leader has told the engines everything */
	memset(&e, 0, sizeof(e));
	sw.serve = serve_close;
	assert_int_equal(sw_connect(1, DAOS_PC_RW, NULL), 0);
	assert_int_equal(sw_rc(SW_CONT(CREATE, in)), 0);
	assert_int_equal(open_hdl(0, DAOS_COO_RW), 0);
	assert_int_equal(open_hdl(1, DAOS_COO_RW), 0);
	fetch_hdl(1, 0, NULL);
	fetch_hdl(1, 1, NULL);
	fetch_hdl(3, 0, &(d_rank_list_t){.rl_ranks = (d_rank_t[]){2}, .rl_nr = 1});
}

static uint32_t
holder_nr(uint32_t i)
{
	uint32_t nr = 0;

	for (d_rank_t rank = 0; rank < RANKS; rank++)
		nr += e.has[rank][i];
	return nr;
}

static void
only_holders_are_told(void)
{
	struct pool_disconnect_in in = {.hdl = sw_uuid(1)};

	begin_with_two();
	assert_memory_equal(e.told_nr, ((uint32_t[]){0, 0, 0, 0}), sizeof(e.told_nr));
	e.fails[0] = e.fails[3] = -DER_TIMEDOUT;
	assert_int_equal(close_hdl(0), 0);
	assert_int_equal(close_hdl(0), 0);
	assert_memory_equal(e.told_nr, ((uint32_t[]){0, 1, 1, 0}), sizeof(e.told_nr));
	assert_true(holder_nr(0) == 0 && holder_nr(1) == 1);
	assert_int_equal(sw_rc(SW_POOL(DISCONNECT, in)), 0);
	assert_memory_equal(e.told_nr, ((uint32_t[]){0, 2, 1, 0}), sizeof(e.told_nr));
	assert_int_equal(holder_nr(1), 0);
}

/** Handle 1 makes the change. */
static int
set_entry(const char *entry)
{
	struct cont_acl_change_in in = {.hdl = sw_uuid(1), .cont = CONT, .cont_hdl = HDL(1), .change = POOL_ACL_UPDATE};
	struct daos_acl          *acl;
	int                       rc;

	assert_int_equal(daos_acl_from_strs(&entry, 1, &acl), 0);
	d_iov_set(&in.acl, acl, daos_acl_get_size(acl));
	rc = sw_rc(SW_CONT(ACL_CHANGE, in));
	daos_acl_free(acl);
	return rc;
}

static void
changed_rights_reach_a_silent_holder(void)
{
	begin_with_two();
	assert_int_equal(set_entry("A::OWNER@:rwt"), 0);
	assert_memory_equal(e.told_nr, ((uint32_t[]){1, 1, 1, 1}), sizeof(e.told_nr)); /* only the recall of leases */
	assert_int_equal(holder_nr(0), 2);
	e.fails[2] = -DER_TIMEDOUT;
	assert_int_equal(set_entry("A::OWNER@:rt"), -DER_UNREACH);
	assert_int_equal(set_entry("A::OWNER@:rt"), -DER_UNREACH);
	e.fails[2] = 0;
	assert_int_equal(set_entry("A::OWNER@:rt"), 0);
	assert_true(holder_nr(0) == 0 && holder_nr(1) == 1);
	fetch_hdl(2, 0, NULL);
}

static void
a_former_owner_is_evicted(void)
{
	struct cont_set_owner_in in = {.cont = CONT, .user = "heir@", .group = "heirs@"};
	struct cont_query_in     query = {.hdl = sw_uuid(1), .cont = CONT, .cont_hdl = HDL(0)};
	struct cont_hdl_find_in  find = {.cont = CONT, .cont_hdl = HDL(0)};

	begin_with_two();
	sw.from = 0;
	assert_int_equal(sw_rc(SW_CONT(SET_OWNER, in)), 0);
	assert_true(holder_nr(0) == 0 && holder_nr(1) == 0);

	/* He may have joined the heirs, so his handles are only suspended, until he shows his groups. */
	assert_int_equal(sw_rc(SW_CONT(QUERY, query)), -DER_NO_PERM);
	assert_int_equal(close_hdl(1), 0);
	assert_int_equal(sw_connect(1, POOL_CONNECT_RENEW, "heir@"), -DER_NO_PERM);
	fetch_hdl(2, 0, NULL);
	assert_int_equal(sw_connect(1, POOL_CONNECT_RENEW, NULL), 0);
	assert_int_equal(holder_nr(0), 0);
	sw.from = 0;
	assert_int_equal(sw_rc(SW_CONT(HDL_FIND, find)), -DER_NO_HDL);
}

static int
serve_recall(d_rank_t rank, crt_rpc_t *rpc)
{
	if (rpc->cr_opc != CONT_OPC(CONT_TGT_SNAPS))
		return 0;
	e.told_nr[rank]++;
	if (rank != 2)
		return 0;
	ult_sleep_ns(5 * NSEC_PER_SEC);
	return -DER_TIMEDOUT;
}

static void
a_silent_engine_stops_no_recall(void)
{
	uint64_t begun_ns;

	begin_with_two();
	for (uint32_t i = 2; i < 71; i++) {
		struct cont_create_in create = {.hdl = sw_uuid(1), .cont = sw_uuid(10 + i), .props = sw_props(NULL)};
		struct cont_open_in   in = {.hdl = sw_uuid(1), .cont = create.cont, .cont_hdl = HDL(i), .flags = DAOS_COO_RW};

		assert_int_equal(sw_rc(SW_CONT(CREATE, create)), 0);
		assert_int_equal(sw_rc(SW_CONT(OPEN, in)), 0);
	}
	sw.serve = serve_recall;
	begun_ns = plat_now_ns();
	cont_recall_writers(sw.svc, NULL);
	assert_memory_equal(e.told_nr, ((uint32_t[]){70, 70, 70, 70}), sizeof(e.told_nr));
	assert_true(plat_now_ns() - begun_ns < 30 * NSEC_PER_SEC);
}

static void
close_waits_for_a_silent_holder(void)
{
	begin_with_two();
	e.fails[1] = -DER_TIMEDOUT;
	assert_int_equal(close_hdl(0), -DER_UNREACH);
	assert_int_equal(close_hdl(0), -DER_UNREACH);
	e.fails[1] = 0;
	assert_int_equal(close_hdl(0), 0);
	assert_true(holder_nr(0) == 0 && holder_nr(1) == 1);
}

static void
a_holder_that_seemed_dead_is_told_later(void)
{
	begin_with_two();
	e.fails[1] = -DER_UNREACH;
	assert_int_equal(close_hdl(0), 0);
	ult_sleep_ns(100 * NSEC_PER_SEC);
	e.fails[1] = 0;
	ult_sleep_ns(5 * NSEC_PER_SEC);
	assert_true(holder_nr(0) == 0 && holder_nr(1) == 1);
	e.told_nr[1] = 0;
	ult_sleep_ns(100 * NSEC_PER_SEC);
	assert_int_equal(e.told_nr[1], 0);
}

static void
eviction_insists(void)
{
	struct pool_evict_in         in = {.machine = ""};
	const struct pool_evict_out *out;

	begin_with_two();
	e.fails[2] = -DER_UNREACH;
	sw.from = 0;
	assert_int_equal(sw_rc(SW_POOL(EVICT, in)), -DER_UNREACH);
	sw_step_over();
	assert_int_equal(sw_rc(sw_ask_again()), -DER_UNREACH);
	e.fails[2] = 0;
	out = sw_ask_again();
	assert_true(out->rc == 0 && out->count == 1);
	assert_int_equal(holder_nr(0) + holder_nr(1), 0);
}

static void
a_new_eviction_finishes_a_failed_one(void)
{
	begin_with_two();
	e.fails[2] = -DER_TIMEDOUT;
	assert_int_equal(open_hdl(2, DAOS_COO_RO | DAOS_COO_EVICT), -DER_UNREACH);
	assert_int_equal(open_hdl(3, DAOS_COO_RO | DAOS_COO_EVICT), -DER_UNREACH);
	e.fails[2] = -DER_OOG; /* it has left the system */
	assert_int_equal(sw_rc(sw_ask_again()), 0);
	e.fails[2] = 0;
	assert_int_equal(sw_rc(sw_ask_again()), 0);
	assert_int_equal(holder_nr(0) + holder_nr(1), 0);
}

static void
an_excluded_holder_is_not_awaited(void)
{
	begin_with_two();
	e.fails[2] = -DER_TIMEDOUT;
	sw.serve = NULL;
	sw_rank_down(2);
	sw.serve = serve_close;
	assert_false(pool_svc_rank_is_in(sw.svc, 2));
	assert_int_equal(open_hdl(2, DAOS_COO_RO | DAOS_COO_EVICT), 0);
	assert_false(e.has[1][0]);
}

static void
a_new_leader_tells_all(void)
{
	begin_with_two();
	sw_step_over();
	ult_sleep_ns(NSEC_PER_SEC);
	assert_true(holder_nr(0) == 2 && holder_nr(1) == 1); /* open handles stay */
	assert_int_equal(close_hdl(0), 0);
	assert_int_equal(holder_nr(0), 0);
	e.fails[1] = -DER_TIMEDOUT;
	assert_int_equal(close_hdl(1), -DER_UNREACH);
	sw_step_over();
	e.fails[1] = 0;
	ult_sleep_ns(5 * NSEC_PER_SEC); /* the client does not ask again */
	assert_int_equal(holder_nr(1), 0);
}

static void
close_overtakes(void)
{
	assert_int_equal(close_hdl(0), 0);
	assert_int_equal(holder_nr(0), 0);
}

static void
close_during_an_eviction(void)
{
	begin_with_two();
	e.meanwhile = close_overtakes;
	assert_int_equal(open_hdl(2, DAOS_COO_RO | DAOS_COO_EVICT), 0);
	assert_null(e.meanwhile);
}

static void
pool_properties_come_on_request(void)
{
	struct cont_hdl_find_in         in = {.cont = CONT, .cont_hdl = HDL(0)};
	const struct cont_hdl_find_out *out;
	daos_prop_t                    *prop;

	begin_with_two();
	sw.from = 0;
	out = SW_CONT(HDL_FIND, in);
	assert_int_equal(out->pool_props.iov_len, 0);
	in.wants_props = true;
	out = SW_CONT(HDL_FIND, in);
	assert_int_equal(prop_list_decode(out->pool_props.iov_buf, out->pool_props.iov_len, &prop), 0);
	assert_non_null(daos_prop_entry_get(prop, DAOS_PROP_PO_RECLAIM));
	daos_prop_free(prop);
}

/* ---- sessions ---- */

static void
open_current_hdl(uint32_t i)
{
	struct cont_open_in in = {.hdl = sw_uuid(1), .cont = CONT, .cont_hdl = HDL(i), .flags = DAOS_COO_RW};

	in.knows_sessions = true;
	assert_int_equal(sw_rc(SW_CONT(OPEN, in)), 0);
	fetch_hdl(1, i, NULL);
}

/** Only the handles 2 and 3 are open. They belong to clients of this release, and rank 1 has both. */
static void
begin_with_current_clients(void)
{
	begin_with_two();
	for (uint32_t i = 0; i < 2; i++) {
		assert_int_equal(close_hdl(i), 0);
		open_current_hdl(2 + i);
	}
}

static const struct cont_session_out *
session_step(uint32_t i, enum cont_session_step step, uint64_t token)
{
	struct cont_session_in in = {.hdl = sw_uuid(1), .cont = CONT, .cont_hdl = HDL(i), .step = step, .token = token};

	in.id = 7;
	in.timeout_s = CONT_SESSION_TIMEOUT_S;
	return SW_CONT(SESSION, in);
}

/** Returns the reply to the first renewal, or the refusal. */
static const struct cont_session_out *
session_join(uint32_t i)
{
	const struct cont_session_out *out = session_step(i, CONT_SESSION_JOIN, 0);

	return out->rc != 0 ? out : session_step(i, CONT_SESSION_RENEW, out->token);
}

static uint64_t
timeout_granted(uint32_t i, uint32_t wanted_s)
{
	struct cont_session_in in = {.hdl = sw_uuid(1), .cont = CONT, .cont_hdl = HDL(i), .step = CONT_SESSION_JOIN, .id = i};
	const struct cont_session_out *out;

	in.timeout_s = wanted_s;
	out = SW_CONT(SESSION, in);
	assert_int_equal(out->rc, 0);
	return out->serial;
}

static void
the_service_limits_the_timeout_of_a_session(void)
{
	begin_with_current_clients();
	assert_int_equal(open_hdl(4, DAOS_COO_RO), 0);
	assert_int_equal(timeout_granted(2, 100), 100);
	assert_int_equal(timeout_granted(3, UINT32_MAX), CONT_SESSION_TIMEOUT_S_MAX);
	assert_int_equal(timeout_granted(4, 100), CONT_SESSION_TIMEOUT_S);
	assert_int_equal(timeout_granted(4, 2), 2);
}

typeof(calloc) __wrap_calloc, __real_calloc;

static bool lacks_memory_for_sessions;

void *
__wrap_calloc(size_t nr, size_t bytes)
{
	return lacks_memory_for_sessions && bytes == sizeof(struct svc_session) ? NULL : __real_calloc(nr, bytes);
}

/** The next leader would find a session beside an exempt handle, and so no later join would end the exemption. */
static void
a_join_without_memory_leaves_no_session(void)
{
	begin_with_current_clients();
	lacks_memory_for_sessions = true;
	assert_int_equal(session_join(2)->rc, -DER_NOMEM);
	lacks_memory_for_sessions = false;
	assert_int_equal(session_step(3, CONT_SESSION_EXEMPT, 0)->rc, 0);
	sw_step_over();
	assert_int_equal(session_step(3, CONT_SESSION_LIST, 0)->text.iov_len, 0);
}

static uint64_t
flags_of(uint32_t i)
{
	struct cont_hdl_df df;
	struct rdb_tx     *tx;

	assert_int_equal(pool_tx_begin(sw.svc, false, &tx), 0);
	assert_int_equal(pool_tx_end(sw.svc, tx, false, cont_hdl_get(tx, HDL(i).b, &df)), 0);
	return df.flags;
}

static void
service_recover(void)
{
	struct rdb_tx *tx;

	assert_int_equal(pool_tx_begin(sw.svc, true, &tx), 0);
	assert_int_equal(pool_tx_end(sw.svc, tx, true, pool_module_of(sw.svc->ps_rsvc.rs_engine)->cont_ops->recover(tx)), 0);
	sw.svc->ps_rsvc.rs_term = RAFT_EPOCH_FIRST_TERM(1);
	sw_step_over();
}

static void
a_recovery_fences_each_handle_that_knows_sessions(void)
{
	uint64_t generation;

	begin_with_two();
	open_current_hdl(2);
	generation = cont_hdl_generation(flags_of(2));
	service_recover();
	ult_sleep_ns(NSEC_PER_SEC);                                       /* the new leader has told the engines everything */
	assert_true(cont_hdl_generation(flags_of(2)) > generation + 100); /* the lost leader may have raised it too */
	assert_int_not_equal(flags_of(2) >> CONT_NOTICE_SHIFT, 0);
	assert_int_equal(holder_nr(2), 0);
	assert_int_equal(session_step(2, CONT_SESSION_EXEMPT, 0)->rc, -DER_EXIST);
	assert_true(flags_of(0) == DAOS_COO_RW && holder_nr(0) == 2); /* an earlier client would misread a notice */
}

/** A recovery from a copy that has missed all these attempts must still overtake the generation. */
static void
failed_attempts_to_fence_raise_the_generation_once(void)
{
	begin_with_current_clients();
	for (int round = 0; round < 2; round++) {
		uint64_t known = session_join(2)->generation;

		fetch_hdl(1, 2, NULL);
		e.fails[1] = -DER_UNREACH;
		for (int i = 0; i < 3; i++) {
			assert_int_equal(session_step(3, CONT_SESSION_EVICT, 0)->rc, -DER_UNREACH);
			assert_int_equal(cont_hdl_generation(flags_of(2)), known + 1);
		}
	}
	e.fails[1] = 0;
	assert_int_equal(session_step(3, CONT_SESSION_EVICT, 0)->rc, 0);
	assert_int_equal(holder_nr(2), 0);
}

/** The lost leader may have given handle 3 a lock or an exemption. It has also opened handle 0. */
static void
no_session_joins_before_the_engines_know_of_a_recovery(void)
{
	begin_with_current_clients();
	assert_int_equal(session_join(2)->rc, 0);
	e.has[1][0] = true;
	e.fails[1] = -DER_TIMEDOUT;
	e.fails[3] = -DER_UNREACH; /* the host of the lost leader */
	service_recover();
	assert_int_equal(session_join(2)->rc, -DER_UNREACH);
	sw_step_over();
	assert_int_equal(session_join(2)->rc, -DER_UNREACH);
	e.fails[1] = 0;
	e.drain_nr = 0;
	for (int i = 0; i < 2; i++) {
		assert_int_equal(session_join(2)->generation, cont_hdl_generation(flags_of(2)));
		assert_true(holder_nr(0) == 0 && holder_nr(3) == 0 && e.drain_nr == RANKS);
	}
}

/** Joins, and reclaims a lock. The reclaim is complete only with @renews. */
static enum cont_verdict
lock_reclaim(bool renews)
{
	struct cont_session_in in = {.hdl = sw_uuid(1), .cont = CONT, .cont_hdl = HDL(2), .step = CONT_SESSION_CLAIM, .id = 7};
	const struct cont_session_out *out;
	uint64_t                       words[CONT_LOCK_WORDS];
	enum cont_verdict              verdict;

	cont_lock_encode(&(struct cont_lock){.last = CONT_LOCK_END, .type = CONT_LOCK_WRITE}, words);
	in.held = (struct crt_u64_array){.nr = CONT_LOCK_WORDS, .v = words};
	in.token = session_step(2, CONT_SESSION_JOIN, 0)->token;
	out = SW_CONT(SESSION, in);
	assert_int_equal(out->rc, 0);
	verdict = out->verdict;
	if (renews)
		assert_int_equal(session_step(2, CONT_SESSION_RENEW, in.token)->rc, 0);
	return verdict;
}

/** Handle @i has the session @i, and asks for the lock of one file. */
static void
lock_ask(uint32_t i, uint64_t token)
{
	struct cont_session_in in = {.hdl = sw_uuid(1), .cont = CONT, .cont_hdl = HDL(i), .step = CONT_SESSION_CLAIM, .id = i};
	uint64_t               words[CONT_LOCK_WORDS];

	cont_lock_encode(&(struct cont_lock){.last = CONT_LOCK_END, .type = CONT_LOCK_WRITE}, words);
	in.want = (struct crt_u64_array){.nr = CONT_LOCK_WORDS, .v = words};
	in.token = token;
	in.serial = plat_now_ns();
	assert_int_equal(sw_rc(SW_CONT(SESSION, in)), 0);
}

static void
a_lock_holder_gets_its_notice_after_an_outage(void)
{
	uint64_t tokens[4];

	begin_with_current_clients();
	sw.svc->ps_rsvc.rs_state = RSVC_UP; /* A request that waits checks this. */
	for (uint32_t i = 2; i < 4; i++) {
		struct cont_session_in in = {
			.hdl = sw_uuid(1), .cont = CONT, .cont_hdl = HDL(i), .step = CONT_SESSION_JOIN, .id = i};

		in.timeout_s = CONT_SESSION_TIMEOUT_S;
		in.token = tokens[i] = ((const struct cont_session_out *)SW_CONT(SESSION, in))->token;
		in.step = CONT_SESSION_RENEW;
		assert_int_equal(sw_rc(SW_CONT(SESSION, in)), 0);
	}
	lock_ask(2, tokens[2]);
	lock_ask(3, tokens[3]);
	ult_sleep_ns((CONT_SESSION_TIMEOUT_S + 1) * NSEC_PER_SEC);
	e.drain_nr = 0;
	for (uint64_t waited_ns = 0; waited_ns < CONT_SESSION_NOTICE_NS + NSEC_PER_SEC; waited_ns += NSEC_PER_SEC) {
		lock_ask(3, tokens[3]);
		assert_true(e.drain_nr == 0 || waited_ns >= CONT_SESSION_NOTICE_NS);
		ult_sleep_ns(NSEC_PER_SEC);
	}
	lock_ask(3, tokens[3]);
	assert_int_not_equal(e.drain_nr, 0);
}

static void
a_recovery_from_a_copy_ends_the_locks_once_and_keeps_open_files(void)
{
	struct cont_session_in ask = {.hdl = sw_uuid(1), .cont = CONT, .cont_hdl = HDL(3), .step = CONT_SESSION_ASK};
	struct rdb_path        path = pool_path(POOL_KVS_POOL);
	struct rdb_tx         *tx;
	d_iov_t                key, value;

	begin_with_current_clients();
	assert_int_equal(session_join(2)->rc, 0);
	d_iov_set(&key, POOL_KEY_GAP, strlen(POOL_KEY_GAP));
	d_iov_set(&value, &(uint32_t){1}, sizeof(uint32_t));
	assert_int_equal(pool_tx_begin(sw.svc, true, &tx), 0);
	assert_int_equal(pool_tx_end(sw.svc, tx, true, rdb_tx_update(tx, &path, &key, &value)), 0);
	service_recover();
	sw.svc->ps_rsvc.rs_state = RSVC_UP; /* A request that waits checks this. */
	ask.files = (struct crt_u64_array){.nr = 1, .v = &(uint64_t){5}};
	assert_int_equal(sw_rc(SW_CONT(SESSION, ask)), -DER_BUSY);
	assert_int_equal(lock_reclaim(false), CONT_LOST);
	sw_step_over();
	assert_int_equal(lock_reclaim(true), CONT_LOST);
	sw_step_over();
	assert_int_equal(lock_reclaim(true), CONT_GRANTED);
}

static void
a_new_leader_completes_the_end_of_an_exemption(void)
{
	begin_with_current_clients();
	assert_int_equal(session_step(3, CONT_SESSION_EXEMPT, 0)->rc, 0);
	e.fails[1] = -DER_UNREACH;
	assert_int_equal(session_join(2)->rc, -DER_UNREACH);
	sw_step_over();
	assert_int_equal(session_join(2)->rc, -DER_UNREACH);
	e.fails[1] = 0;
	assert_int_equal(session_join(2)->rc, 0);
	assert_true(holder_nr(3) == 0 && flags_of(3) >> CONT_NOTICE_SHIFT != 0);
}

/** A mount that restarts has no open handle for a moment. */
static void
a_session_does_not_continue_beside_an_earlier_writer(void)
{
	begin_with_current_clients();
	assert_int_equal(session_join(2)->rc, 0);
	assert_int_equal(open_hdl(0, DAOS_COO_RW), -DER_NOTSUPPORTED);
	assert_int_equal(close_hdl(2), 0);
	assert_int_equal(open_hdl(0, DAOS_COO_RW), 0);
	sw_step_over();
	for (d_rank_t rank = 0; rank < RANKS; rank++)
		e.fails[rank] = -DER_TIMEDOUT;
	assert_int_equal(session_join(3)->rc, -DER_UNREACH);
	memset(e.fails, 0, sizeof(e.fails));
	for (int i = 0; i < 2; i++)
		assert_int_equal(session_join(3)->rc, -DER_MISMATCH);
	assert_int_equal(close_hdl(0), 0);
	assert_int_equal(session_join(3)->rc, 0);
}

static void
run_case(void **state)
{
	sw_run(RANKS, 1, *(void (**)(void)) * state);
}

#define CASE(fn) \
	{ \
		.name = #fn, .test_func = run_case, .initial_state = &(void (*)(void)) \
		{ \
			fn \
		} \
	}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(only_holders_are_told),
		CASE(close_waits_for_a_silent_holder),
		CASE(a_holder_that_seemed_dead_is_told_later),
		CASE(eviction_insists),
		CASE(changed_rights_reach_a_silent_holder),
		CASE(a_former_owner_is_evicted),
		CASE(a_silent_engine_stops_no_recall),
		CASE(a_new_eviction_finishes_a_failed_one),
		CASE(an_excluded_holder_is_not_awaited),
		CASE(a_new_leader_tells_all),
		CASE(close_during_an_eviction),
		CASE(pool_properties_come_on_request),
		CASE(the_service_limits_the_timeout_of_a_session),
		CASE(a_join_without_memory_leaves_no_session),
		CASE(a_recovery_fences_each_handle_that_knows_sessions),
		CASE(failed_attempts_to_fence_raise_the_generation_once),
		CASE(no_session_joins_before_the_engines_know_of_a_recovery),
		CASE(a_recovery_from_a_copy_ends_the_locks_once_and_keeps_open_files),
		CASE(a_lock_holder_gets_its_notice_after_an_outage),
		CASE(a_new_leader_completes_the_end_of_an_exemption),
		CASE(a_session_does_not_continue_beside_an_earlier_writer),
	};

	if (d_log_setmasks("FATAL") != 0)
		return 1;
	return cmocka_run_group_tests_name("container/holders", tests, NULL, NULL);
}
