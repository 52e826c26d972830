/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * What a pool says of itself: which ranks are not as they should be, what comes next and when, and what an administrator can do.
 * A line each, for people; "{pool}" stands for the pool's label.
 */
#define D_LOGFAC LOG_FAC_POOL
#include <daos_errno.h>
#include <stdarg.h>
#include "base/rank_list.h"
#include "placement/pl_class.h"
#include "platform/platform.h"
#include "pool/pool_internal.h"
#include "pool/pool_stall.h"

struct outlook {
	struct pool_svc       *svc;
	const struct pool_map *map;
	const d_rank_list_t   *members; /**< of the system */
	uint32_t               redun_fac;
	uint32_t               lost;        /**< pool_movable() */
	uint32_t               drain_needs; /**< nodes that erasure coding needs, if a drain would leave fewer; otherwise 0 */
	uint64_t               policy; /**< DAOS_SELF_HEAL_* */
	struct pool_outlook   *to;
	size_t                 len;
};

/** Ranks as a sentence begins with them: "Rank 3 is", "Ranks 3, 5 are". */
struct subject {
	char     text[160];
	uint32_t nr;
};

static void __attribute__((format(printf, 2, 3)))
say(struct outlook *o, const char *fmt, ...)
{
	va_list ap;
	int     len;

	if (o->len + 2 >= sizeof(o->to->text))
		return;
	if (o->len > 0)
		o->to->text[o->len++] = '\n';
	va_start(ap, fmt);
	len = vsnprintf(o->to->text + o->len, sizeof(o->to->text) - o->len, fmt, ap);
	va_end(ap);
	o->len = MIN_OF(o->len + (size_t)len, sizeof(o->to->text) - 1);
}

/** Which targets a sentence is about. */
struct kind {
	uint32_t status;
	int      moves, held, alive; /**< -1: whatever */
};

static bool
is_of(const struct outlook *o, const struct pool_target *tgt, struct kind kind)
{
	return (tgt->status & kind.status) != 0 && (kind.moves < 0 || pool_target_moves(tgt) == (kind.moves != 0)) &&
	       (kind.held < 0 || tgt->held == (kind.held != 0)) &&
	       (kind.alive < 0 || (d_rank_list_find(o->members, tgt->rank) >= 0) == (kind.alive != 0));
}

static void
subject_add(struct subject *s, d_rank_t rank)
{
	size_t len = strlen(s->text);

	if (s->nr++ < 16)
		snprintf(s->text + len, sizeof(s->text) - len, "%s%u", s->nr > 1 ? "," : "", rank);
}

/** Ranks that have such targets. */
static uint32_t
find(const struct outlook *o, struct kind kind, struct subject *ret)
{
	*ret = (struct subject){0};
	for (uint32_t i = 0; i < pool_map_rank_nr(o->map); i++) {
		const struct pool_domain *dom = pool_map_domain(o->map, i);
		bool                      has = false;

		for (uint32_t t = 0; t < dom->tgt_nr; t++)
			has = has || is_of(o, pool_map_target(o->map, dom->tgt_first + t), kind);
		if (has)
			subject_add(ret, dom->rank);
	}
	return ret->nr;
}

#define RANKS_FMT    "Rank%s %s %s"
#define RANKS_ARG(s) (s).nr > 1 ? "s" : "", (s).text, (s).nr > 1 ? "are" : "is"

/* ---- what happens now ---- */

static void
say_copying(struct outlook *o)
{
	struct subject s;

	if (find(o, (struct kind){PO_COMP_ST_UP, -1, -1, -1}, &s) > 0)
		say(o, RANKS_FMT " being filled with missing data. Existing replicas are kept meanwhile", RANKS_ARG(s));
	if (find(o, (struct kind){PO_ST_FAILED, 1, -1, -1}, &s) > 0)
		say(o, RANKS_FMT " excluded, and the data is being copied to other ranks", RANKS_ARG(s));
	if (find(o, (struct kind){PO_COMP_ST_DRAIN, 1, -1, -1}, &s) > 0)
		say(o, RANKS_FMT " being drained, and will serve the data until other ranks have it", RANKS_ARG(s));
	if (find(o, (struct kind){PO_COMP_ST_NEW, -1, -1, -1}, &s) > 0)
		say(o, RANKS_FMT " new, and being filled with a share of the data", RANKS_ARG(s));
	if (pool_map_has_history(o->map) && pool_map_count(o->map, PO_COMP_ST_UP) == 0 &&
	    find(o, (struct kind){~0u, 1, -1, -1}, &s) == 0)
		say(o, "Replicas that lack data are being brought up to date");
	if (o->svc->ps_full != CRT_NO_RANK)
		say(o,
		    "The rebuild waits, because rank %u is full: delete data or snapshots, or add a host and run `dmg pool extend "
		    "{pool}`",
		    o->svc->ps_full);
}

/* ---- what comes, or doesn't ---- */

static bool
has_given_up_rank(const struct pool_map *map)
{
	for (uint32_t id = 0; id < pool_map_target_nr(map); id++)
		if (pool_map_target(map, id)->status == PO_COMP_ST_DOWN && pool_map_target(map, id)->given_up)
			return true;
	return false;
}

/** Engines of release 3480b63 cannot read the history that a rebuild needs after more failures than a container survives. */
static bool
is_held_by_old_engines(const struct outlook *o)
{
	return o->svc->ps_verdict.current != POOL_DATA_SERVED && !pool_map_has_history(o->map) &&
	       !pool_record_has(o->svc, POOL_RECORD_WITNESSED);
}

static bool
rebuild_waits(const struct outlook *o)
{
	const enum pool_rebuild wish = o->svc->ps_rebuild;
	bool is_automatic = (o->policy & DAOS_SELF_HEAL_AUTO_REBUILD) != 0 && (o->policy & DAOS_SELF_HEAL_DELAY_REBUILD) == 0;

	if (o->lost == 0 || wish == POOL_REBUILD_NOT || is_held_by_old_engines(o))
		return true;
	return wish != POOL_REBUILD_NOW && !is_automatic && !has_given_up_rank(o->map);
}

/** Why the data of ranks that are out is not copied, or when it will be. */
static void
say_rebuild(struct outlook *o, const struct subject *s, bool now)
{
	uint64_t after_ns = pool_module_of(o->svc->ps_rsvc.rs_engine)->rebuild_after_ns, boot_ns = plat_boot_ns();
	uint64_t due_ns = o->svc->ps_down_ns + after_ns, left_s = due_ns > boot_ns ? (due_ns - boot_ns) / NSEC_PER_SEC : 0;

	if (o->redun_fac == 0)
		say(o,
		    RANKS_FMT
		    " excluded, so the unreplicated data there is unavailable. `dmg system query` shows whether the engine runs",
		    RANKS_ARG(*s));
	else if (o->lost == 0)
		say(o,
		    RANKS_FMT
		    " excluded, and too few nodes are left for a rebuild: no other node could take the replicas. Restart or "
		    "reintegrate the ranks, or add a host and run `dmg pool extend {pool}`",
		    RANKS_ARG(*s));
	else if (is_held_by_old_engines(o))
		say(o, RANKS_FMT " excluded. After so many failures, a rebuild requires that all engines of the pool are upgraded",
		    RANKS_ARG(*s));
	else if (o->svc->ps_rebuild == POOL_REBUILD_NOT)
		say(o, RANKS_FMT " excluded, and an administrator has stopped the rebuild: `dmg pool rebuild start {pool}`",
		    RANKS_ARG(*s));
	else if (rebuild_waits(o))
		say(o, RANKS_FMT " excluded, and self_heal forbids an automatic rebuild: `dmg pool rebuild start {pool}`",
		    RANKS_ARG(*s));
	else if (now || o->svc->ps_rebuild == POOL_REBUILD_NOW || left_s < 2 || pool_record_has(o->svc, POOL_RECORD_OVERDUE))
		say(o, RANKS_FMT " excluded; the rebuild is about to start", RANKS_ARG(*s));
	else if (left_s < 120)
		say(o, RANKS_FMT " excluded; the rebuild starts in %u s", RANKS_ARG(*s), (unsigned)left_s);
	else
		say(o, RANKS_FMT " excluded; the rebuild starts in %u min", RANKS_ARG(*s), (unsigned)((left_s + 30) / 60));
}

/** Beside engines of earlier releases, all unreplicated objects keep their places while some are on an excluded target. */
static bool
drain_is_held_up(const struct pool_map *map)
{
	bool is_stuck = false, has_more = false;

	for (uint32_t id = 0; id < pool_map_target_nr(map); id++) {
		const struct pool_target *tgt = pool_map_target(map, id);

		is_stuck |=
			tgt->status == PO_COMP_ST_DOWNOUT && !tgt->given_up && ((tgt->now.out | tgt->now.fresh) & PO_SIZE(1)) == 0;
		has_more |= tgt->status == PO_COMP_ST_DRAIN && (tgt->now.out | PO_SIZE(1)) != PO_SIZES_ALL;
	}
	return is_stuck && !has_more;
}

/* Only the targets know the classes in use. They refuse a drain by the same rule. */
MAY_YIELD uint32_t
pool_drain_needs(struct pool_svc *svc, const struct pool_map *map)
{
	uint32_t left = pool_map_nodes_with(map, PO_COMP_ST_UPIN | PO_COMP_ST_NEW), cid = 0;

	if (pool_map_count(map, PO_COMP_ST_DRAIN) == 0 || pool_map_count(map, PO_COMP_ST_DOWN) > 0 || left >= PL_CELL_NR_MAX ||
	    pool_svc_widest(svc, &cid) != 0)
		return 0;
	return pl_class_cell_nr(cid) > left ? pl_class_cell_nr(cid) : 0;
}

static void
say_waiting(struct outlook *o)
{
	struct subject s;

	if (find(o, (struct kind){PO_COMP_ST_DOWN, -1, 1, -1}, &s) > 0)
		say_rebuild(o, &s, true);
	if (find(o, (struct kind){PO_COMP_ST_DOWN, -1, 0, 0}, &s) > 0)
		say_rebuild(o, &s, false);
	if (find(o, (struct kind){PO_COMP_ST_DOWN, -1, 0, 1}, &s) > 0)
		say(o, RANKS_FMT " back, and will serve again after being filled with missing data", RANKS_ARG(s));
	if (find(o, (struct kind){PO_COMP_ST_DRAIN, 0, -1, -1}, &s) > 0 && o->lost == 0)
		say(o,
		    RANKS_FMT
		    " waiting to be drained, because too few nodes are left for all replicas: %u with complete data are needed. "
		    "Restart the excluded ranks, or add a host and run `dmg pool extend {pool}`",
		    RANKS_ARG(s), o->redun_fac + 1);
	else if (s.nr > 0 && o->drain_needs > 0)
		say(o,
		    RANKS_FMT
		    " waiting to be drained, because erasure-coded objects need %u nodes. "
		    "Add a host and run `dmg pool extend {pool}`, or cancel with `dmg pool reintegrate {pool} --ranks %s`",
		    RANKS_ARG(s), o->drain_needs, s.text);
	else if (s.nr > 0 && !pool_record_has(o->svc, POOL_RECORD_RELEASE_4) && drain_is_held_up(o->map))
		say(o,
		    RANKS_FMT " drained of all redundant data. Data without redundancy cannot move while an excluded rank may "
			      "have some. Restart that rank, or give it up with `dmg pool exclude {pool} --ranks N --force`",
		    RANKS_ARG(s));
	else if (s.nr > 0)
		say(o, RANKS_FMT " about to be drained", RANKS_ARG(s));
	if (find(o, (struct kind){PO_COMP_ST_NEW, -1, -1, -1}, &s) > 0)
		say(o, RANKS_FMT " new, and about to get a share of the data", RANKS_ARG(s));
}

/** A pool without redundancy does not exclude a dead rank by itself, and no copy proceeds without all ranks in service. */
static void
say_drain_blocked(struct outlook *o)
{
	struct subject s;

	if (o->redun_fac == 0 && pool_map_count(o->map, PO_COMP_ST_DRAIN) > 0 &&
	    find(o, (struct kind){PO_COMP_ST_UPIN, -1, -1, 0}, &s) > 0)
		say(o,
		    RANKS_FMT
		    " not running, so the drain waits. Restart, or run `dmg pool exclude {pool} --ranks %s --force` once, "
		    "which keeps the data there for a later `dmg pool reintegrate`",
		    RANKS_ARG(s), s.text);
}

/** Such a rank is removed from @members: its engine runs, but its targets will not come back by themselves. */
static void
say_faulty(struct outlook *o, d_rank_list_t *members)
{
	for (uint32_t i = 0; i < pool_map_target_nr(o->map); i++) {
		const struct pool_target *tgt = pool_map_target(o->map, i);

		if (tgt->status == PO_COMP_ST_DOWN && d_rank_list_find(&o->svc->ps_faulty, tgt->rank) >= 0 &&
		    d_rank_list_del(members, tgt->rank))
			say(o, "Rank %u has a faulty disk, or a shard that does not open: `dmg status` names it", tgt->rank);
	}
}

/** Such a rank is removed from @members too. */
static void
say_stalled(struct outlook *o, d_rank_list_t *members)
{
	for (uint32_t i = 0; i < pool_map_rank_nr(o->map); i++) {
		d_rank_t                rank = pool_map_domain(o->map, i)->rank;
		const struct pool_path *cause = pool_stall_cause(o->svc, rank);
		uint32_t                hold_s = pool_stall_hold_s(o->svc, rank);
		char                    why[96];

		if (cause == NULL || !d_rank_list_del(members, rank))
			continue;
		pool_path_describe(cause, why, sizeof(why));
		if (hold_s == 0)
			say(o, "Rank %u has excluded targets, because %s. They return when that path works again", rank, why);
		else if (!pool_stall_has_passed(o->svc, cause))
			say(o,
			    "Rank %u has excluded targets, because %s. They return when that path works again and the rank's hold "
			    "has ended. The hold has up to %u s left",
			    rank, why, hold_s);
		else
			say(o,
			    "Rank %u has excluded targets, because it has stalled repeatedly. Its hold has up to %u s left. "
			    "If you have repaired its link to rank %u, run `dmg pool reintegrate {pool} --ranks %u`",
			    rank, hold_s, cause->from.rank == rank ? cause->to.rank : cause->from.rank, rank);
	}
}

static void
say_rebuild_error(struct outlook *o)
{
	int rc = o->svc->ps_rebuild_rc;

	if (rc != 0 && (rc != -DER_NOSPACE || o->svc->ps_full == CRT_NO_RANK)) /* say_copying() names a full rank */
		say(o, "The rebuild keeps failing on rank %u with %s (%s). The log of that rank's engine has the details",
		    o->svc->ps_rebuild_rank, d_errstr(rc), d_errdesc(rc));
}

static void
say_verdict(struct outlook *o)
{
	struct subject absent;

	if (o->svc->ps_verdict.current == POOL_DATA_LOST && find(o, (struct kind){PO_ST_FAILED, -1, -1, -1}, &absent) > 0)
		say(o,
		    RANKS_FMT " excluded, and may have old copies of lost data. Restart or reintegrate before you accept the loss",
		    RANKS_ARG(absent));
	if (o->svc->ps_verdict.current == POOL_DATA_LOST)
		say(o, "Data may be lost, because more hosts failed than a container's rd_fac allows. Save the output of `daos "
		       "container list-damaged --all {pool} CONTAINER` for each container, then run `dmg pool accept-loss {pool}`");
	if (o->svc->ps_verdict.current != POOL_DATA_SERVED)
		say(o, "Intact files that fail or wait can be read with the option salvage of dfuse, daos_s3 and backups");
	if (o->svc->ps_verdict.current != POOL_DATA_WAITING)
		return;
	if (pool_map_wants_sync(o->map) && !pool_map_is_copying(o->map))
		say(o, "The loss was accepted. Some data is unavailable for a few more seconds");
	else if (find(o, (struct kind){PO_ST_FAILED, -1, -1, -1}, &absent) > 0)
		say(o,
		    "Some data is unavailable until enough of the excluded ranks %s return: restart or reintegrate them, and do "
		    "not format them. `daos container list-damaged {pool} CONTAINER` lists that data. If they will never return, "
		    "see `dmg pool accept-loss {pool} --ranks RANKS`",
		    absent.text);
}

static void
say_keepers(struct outlook *o)
{
	struct subject s = {0};

	for (uint32_t i = 0; i < pool_map_rank_nr(o->map); i++) {
		d_rank_t rank = pool_map_domain(o->map, i)->rank;

		if (pool_rank_has(o->map, i, PO_ST_HAS_ALL) && d_rank_list_find(&o->svc->ps_keepers, rank) >= 0)
			subject_add(&s, rank);
	}
	if (s.nr > 0)
		say(o,
		    RANKS_FMT
		    " keeping old copies after an accepted loss, of objects that are damaged or could not be checked yet. "
		    "That space returns when a later check finds them intact, overwritten or freed: "
		    "see `daos container list-damaged {pool} CONTAINER`",
		    RANKS_ARG(s));
}

static void
say_history(struct outlook *o)
{
	if (pool_map_step_nr(o->map) > POOL_STEP_NR_RELEASE_3 / 2)
		say(o,
		    "The pool map has recorded %u failures and returns, which slows requests down. Clients of earlier releases "
		    "cannot "
		    "use more than %u. Bring the excluded ranks back, or see `dmg pool accept-loss {pool}`",
		    pool_map_step_nr(o->map), POOL_STEP_NR_RELEASE_3);
}

static enum pool_next
next_of(const struct outlook *o, bool copying)
{
	struct subject s;
	bool           down =
		find(o, (struct kind){PO_COMP_ST_DOWN, -1, 1, -1}, &s) + find(o, (struct kind){PO_COMP_ST_DOWN, -1, 0, 0}, &s) > 0;
	bool           drain = pool_map_count(o->map, PO_COMP_ST_DRAIN) > 0;

	if (copying || pool_map_wants_sync(o->map))
		return POOL_NEXT_SOON;
	if (o->drain_needs > 0)
		return POOL_NEXT_WAITS;
	if ((down && !rebuild_waits(o)) || (drain && o->lost != 0) || find(o, (struct kind){PO_COMP_ST_DOWN, -1, 0, 1}, &s) > 0 ||
	    pool_move_is_wanted(o->map))
		return POOL_NEXT_SOON;
	return down || drain ? POOL_NEXT_WAITS : POOL_NEXT_NOTHING;
}

/* ---- how far it is ---- */

/** By objects: how large those are that are left is not known. */
static uint32_t
seconds_left(const struct pool_svc *svc)
{
	uint64_t spent_s = (plat_boot_ns() - svc->ps_copy_ns) / NSEC_PER_SEC, done = svc->ps_copied.objs,
		 todo = svc->ps_copied.todo;

	if (done == 0 || todo == 0)
		return POOL_LEFT_UNKNOWN;
	return done >= todo ? 0 : (uint32_t)MIN_OF((spent_s + 1) * (todo - done) / done + 1, (uint64_t)POOL_LEFT_UNKNOWN - 1);
}

MAY_YIELD int
pool_svc_outlook(struct pool_svc *svc, bool asks_targets, struct pool_outlook *ret)
{
	struct pool_map *map = pool_map_addref(svc->ps_map);
	d_rank_list_t   *members = NULL;
	struct outlook   o = {.svc = svc, .map = map, .to = ret};
	bool             copying = pool_map_is_copying(map);
	int              rc = crt_group_ranks(dss_crt(svc->ps_rsvc.rs_engine), &members);

	*ret = (struct pool_outlook){.left_s = copying ? seconds_left(svc) : 0};
	if (rc == 0)
		rc = pool_svc_rebuild_fac(svc, map, &o.redun_fac);
	if (rc == 0)
		rc = pool_svc_heal_policy(svc, &o.policy);
	if (rc == 0)
		rc = pool_svc_replicas_lacking(svc, &ret->svc_lacks);
	if (rc == 0) {
		o.drain_needs = copying || !asks_targets ? 0 : pool_drain_needs(svc, map);
		o.members = members;
		o.lost = pool_movable(map, o.redun_fac, 0, NULL);
		say_drain_blocked(&o);
		say_faulty(&o, members);
		say_stalled(&o, members);
		if (copying)
			say_copying(&o);
		else
			say_waiting(&o);
		say_rebuild_error(&o);
		say_history(&o);
		say_verdict(&o);
		say_keepers(&o);
		if (ret->svc_lacks > 0)
			say(&o,
			    "The pool's service lacks %u of its replicas. It creates them within seconds, if a running rank "
			    "without a replica has free space on a working disk",
			    ret->svc_lacks);
		ret->next = next_of(&o, copying);
	}
	d_rank_list_free(members);
	pool_map_decref(map);
	return rc;
}
