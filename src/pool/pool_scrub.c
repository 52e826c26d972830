/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * One ULT for a shard, from when there is something to do. It mends the blocks that were found damaged, whatever the pool's
 * properties say, and between that it reads the superblocks, all metadata and all blocks in use, once in scrub_freq seconds:
 *
 *     timed   evenly over the whole period, at most half of the time, users or not
 *     lazy    half of the time while the target has no users, and otherwise as timed
 *
 * Disks often fail in several places, so a bad block or page makes all shards on its disk suspect. Each of them then begins a
 * hurried pass, which takes a tenth of the time while there are users.
 *
 * Before another engine erases a damaged shard, it asks for a pass (pool_scrub_verify()). That pass takes half of the time.
 * A shard runs the same pass if its list of damaged blocks was in a lost page.
 *
 * What cannot be mended is tried again after growing pauses, and soon after a new map: another copy may be back.
 */
#define D_LOGFAC LOG_FAC_POOL
#include "pool/pool_scrub.h"

#include <daos_errno.h>
#include <stdlib.h>
#include "base/log.h"
#include "base/prop_table.h"
#include "bio/bio.h"
#include "platform/platform.h"
#include "pool/pool_internal.h"
#include "pool/pool_metrics.h"
#include "rdb/rdb_scrub.h"
#include "umem/umem.h"
#include "vos/vos_lost.h"
#include "vos/vos_mend.h"
#include "vos/vos_probe.h"

#define STEP_BLK_NR  64u
#define MARK_NS      (60 * NSEC_PER_SEC) /**< so much of a pass is repeated after a restart */
#define BUSY_NS      NSEC_PER_SEC
#define RECORD_NS    (5 * NSEC_PER_SEC) /**< while blocks are damaged: readers repair some, and aggregation frees others */
#define FAILED_NS    (60 * NSEC_PER_SEC)
#define RETRY_NS_MIN NSEC_PER_SEC
#define RETRY_NS_MAX (3600 * NSEC_PER_SEC)
#define NAMED_MAX    10u /**< values that one walk names in the log */
#define SUSPECT_NS   (3600 * NSEC_PER_SEC) /**< between the end of a hurried pass and the start of the next */
#define HURRIED_PART 10u
#define NEVER        UINT64_MAX

enum suspicion {
	SUSPICION_NONE,
	SUSPICION_WAITS,   /**< for the next pass */
	SUSPICION_HURRIES, /**< the present pass */
};

struct pool_scrub {
	struct ds_pool_child *child;
	struct ult           *ult; /**< NULL: there was nothing to do yet */
	struct ult_eventual   wake;
	bool                  stopping;
	uint64_t              mode, freq_s, thresh; /**< the properties */
	/* scrubbing */
	struct umem_scrub meta;
	struct vos_scrub  at;
	bool              running;
	uint64_t          begun_s, marked_ns, step_due_ns, pass_nr, read_nr;
	uint64_t          begun_epoch, verified_epoch; /**< when this pass began, and the last complete one; 0: before the start */
	uint64_t          wanted_epoch;                /**< another engine waits for a pass that begins after this */
	uint64_t          busy_due_ns;                 /**< when the next step is due although there are users */
	enum suspicion    suspicion;
	uint64_t          suspect_due_ns; /**< no suspicion begins a pass before this */
	uint64_t          alerted_nr;     /**< bad blocks of which the other shards have heard */
	bool              is_new;         /**< the shard has just been created, so its first pass is due after one period */
	/* mending */
	uint64_t               mended_ns, retry_ns; /**< when the last walk ended; how long after it the next one is due */
	uint32_t               failed_nr;           /**< in this walk */
	struct pool_bad_keys   bad_keys, walk_keys; /**< of the last walk, and of the present one */
	uint64_t               noted_nr, listed_nr; /**< reports of damage: all, and those before the last walk */
	uint64_t               recorded_ns, recorded_version;
	struct vos_damage_stat said;                /**< by the last event */
	uint64_t               worn_nr;             /**< blocks that were found when it asked to be drained last */
	bool                   lost, lost_told;     /**< a page of the metadata */
	bool                   lacks_page;
	bool                   lacks_list; /**< The stored list of damaged blocks was unreadable, and no pass has replaced it. */
	/* repairs that the heap has made by itself: all, those in the last event, and those of which the other shards have heard */
	uint64_t page_nr, said_page_nr, alerted_page_nr;
};

static struct pool_scrub *
scrub_of(const struct ds_pool_child *child)
{
	D_ASSERT_TGT_XS();
	return CONTAINER_OF((struct ds_pool_child *)child, struct pool_child, pub)->scrub;
}

/** NULL: the object module is not loaded, or not set up yet. */
static const struct ds_pool_obj_ops *
obj_ops(const struct pool_scrub *s)
{
	return pool_module_of(s->child->spc_pool->sp_engine)->obj_ops;
}

static void rouse(struct pool_scrub *s);

/* ---- mending ---- */

MAY_YIELD static int
mend_read(void *arg, const struct vos_wanted *wanted, void *buf)
{
	struct pool_scrub *s = arg;

	return obj_ops(s) == NULL ? -DER_AGAIN : obj_ops(s)->read_copy(s->child, wanted, buf);
}

static void
mend_failed(void *arg, const struct vos_wanted *wanted)
{
	struct pool_scrub *s = arg;

	pool_bad_keys_add(&s->walk_keys, wanted);
	if (s->failed_nr++ < NAMED_MAX && !s->stopping)
		D_ERROR("pool " DF_UUID " container " DF_UUID " object " DF_UOID ": a block on target %u is damaged, and is not "
			"repaired yet; if no replica is intact, restore the object from a backup",
			DP_UUID(s->child->spc_pool->sp_uuid), DP_UUID(wanted->cont), DP_UOID(wanted->oid), s->child->spc_tgt_idx);
}

static daos_epoch_t
mend_now(void *arg)
{
	return hlc_get(dss_hlc(((struct pool_scrub *)arg)->child->spc_pool->sp_engine));
}

static bool
mend_stop(void *arg)
{
	const struct pool_scrub *s = arg;

	return s->stopping || ds_pool_is_stopping(s->child->spc_pool);
}

MAY_YIELD static bool
mend_knows_readers(void *arg, const unsigned char *cont)
{
	const struct pool_scrub       *s = arg;
	const struct ds_pool_cont_ops *ops = pool_module_of(s->child->spc_pool->sp_engine)->cont_ops;

	return ops != NULL && s->child->spc_cont_data != NULL && ops->child_is_informed(s->child, cont);
}

/** Damage that no reader needs is nothing for an administrator. It ends when its space is reclaimed. */
static struct vos_damage_stat
damage_shown(const struct pool_scrub *s)
{
	struct vos_damage_stat stat;

	vos_pool_damage(s->child->spc_vos, &stat);
	stat.left_nr -= stat.unneeded_nr;
	return stat;
}

static void
say_damage(struct pool_scrub *s)
{
	struct ds_pool        *pool = s->child->spc_pool;
	struct dss_ras         event = {.id = "corruption_detected", .of_rank = true, .pool = pool->sp_uuid};
	struct vos_damage_stat now = damage_shown(s);

	if (now.mended_nr == s->said.mended_nr && now.left_nr <= s->said.left_nr)
		return;
	event.sev = now.left_nr > 0 ? DSS_RAS_ERROR : DSS_RAS_WARNING;
	dss_ras(pool->sp_engine, &event, "damaged blocks on target %u of rank %u: %lu repaired from replicas, %lu left",
		s->child->spc_tgt_idx, crt_rank_self(dss_crt(pool->sp_engine)), (unsigned long)now.mended_nr,
		(unsigned long)now.left_nr);
	s->said = now;
}

static void
say_repaired_pages(struct pool_scrub *s)
{
	struct ds_pool *pool = s->child->spc_pool;
	struct dss_ras  event = {.id = "corruption_detected", .sev = DSS_RAS_WARNING, .of_rank = true, .pool = pool->sp_uuid};

	if (s->page_nr == s->said_page_nr)
		return;
	s->said_page_nr = s->page_nr;
	dss_ras(pool->sp_engine, &event, "corrupt pages of metadata on target %u of rank %u: %lu restored; the disk may be failing",
		s->child->spc_tgt_idx, crt_rank_self(dss_crt(pool->sp_engine)), (unsigned long)s->page_nr);
}

/** After mending, so that there is something to copy. One that is reintegrated begins to count anew. */
MAY_YIELD static void
drain_if_worn(struct pool_scrub *s)
{
	struct vos_damage_stat now;

	vos_pool_damage(s->child->spc_vos, &now);
	if (s->thresh != 0 && now.found_nr - s->worn_nr >= s->thresh && pool_shard_worn(s->child) == 0)
		s->worn_nr = now.found_nr;
}

static uint64_t
mend_due_ns(const struct pool_scrub *s)
{
	struct vos_damage_stat stat;

	vos_pool_damage(s->child->spc_vos, &stat);
	return stat.left_nr == 0 ? NEVER : s->mended_ns + s->retry_ns;
}

static uint64_t
record_due_ns(const struct pool_scrub *s)
{
	struct vos_damage_stat stat;

	vos_pool_damage(s->child->spc_vos, &stat);
	if (stat.left_nr == 0 && stat.version == s->recorded_version && s->page_nr == s->said_page_nr)
		return NEVER;
	return s->recorded_ns + RECORD_NS;
}

/** Stores the damage and reports it. If storing fails, it is repeated while blocks are damaged. */
MAY_YIELD static void
record(struct pool_scrub *s)
{
	const struct ds_pool_cont_ops *ops = pool_module_of(s->child->spc_pool->sp_engine)->cont_ops;
	struct vos_damage_stat         stat;

	vos_pool_damage(s->child->spc_vos, &stat);
	s->recorded_version = stat.version;
	(void)!vos_pool_damage_save(s->child->spc_vos);
	s->recorded_ns = plat_now_ns();
	if (mend_stop(s))
		return;
	if (stat.left_nr > 0 && ops != NULL)
		ops->child_damaged(s->child);
	pool_tgt_metrics_sample(s->child); /* `dmg status` must agree with the event, and with a scrub that ends now. */
	say_damage(s);
	say_repaired_pages(s);
	drain_if_worn(s);
}

MAY_YIELD static void
mend(struct pool_scrub *s)
{
	struct vos_mender mender = {mend_read, mend_failed, mend_now, mend_stop, s, mend_knows_readers};
	uint64_t          noted_nr = s->noted_nr;
	int               rc;

	D_ASSERT(s->retry_ns >= RETRY_NS_MIN);
	s->failed_nr = 0;
	s->retry_ns = MIN_OF(2 * s->retry_ns, RETRY_NS_MAX);
	(void)!vos_pool_damage_save(s->child->spc_vos); /* The walk can take long. */
	rc = vos_pool_mend(s->child->spc_vos, &mender);
	pool_bad_keys_fini(&s->bad_keys);
	s->bad_keys = s->walk_keys;
	s->bad_keys.epoch = mend_now(s);
	s->bad_keys.is_partial |= rc != 0;
	s->walk_keys = (struct pool_bad_keys){0};
	s->listed_nr = noted_nr;
	s->mended_ns = plat_now_ns();
	if (rc != 0)
		D_WARN("pool " DF_UUID ": target %u postpones its repairs: " DF_RC, DP_UUID(s->child->spc_pool->sp_uuid),
		       s->child->spc_tgt_idx, DP_RC(rc));
	record(s);
}

/* ---- scrubbing ---- */

static uint64_t
used_bytes(const struct pool_scrub *s, bool with_meta)
{
	struct vos_pool_info info;

	vos_pool_query(s->child->spc_vos, &info);
	return info.nvme_total - info.nvme_free + (with_meta ? info.scm_total - info.scm_free : 0);
}

static bool
is_verifying(const struct pool_scrub *s)
{
	return s->wanted_epoch > s->verified_epoch;
}

static uint64_t
ns_until(uint64_t due_ns)
{
	uint64_t now = plat_now_ns();

	return due_ns > now ? due_ns - now : 0;
}

/** A slow pass may have read the bad part of the disk days ago, so it starts again. */
static void
suspect(struct pool_scrub *s)
{
	if (s->mode == DAOS_SCRUB_MODE_OFF || s->suspicion != SUSPICION_NONE || is_verifying(s))
		return;
	s->suspicion = SUSPICION_WAITS;
	s->step_due_ns = 0;
	rouse(s);
}

struct alert {
	const struct vos_pool *vos;
	bool                   of_data, of_meta;
};

static int
suspect_on(void *arg, uint32_t tgt)
{
	const struct alert *alert = arg;
	struct pool_tls    *tls = dss_module_tls(&pool_module_key);
	struct pool_child  *child;

	d_list_for_each(child, &tls->children, pub.spc_link)
		if ((alert->of_data && vos_pool_shares_disk(child->pub.spc_vos, alert->vos)) ||
		    (alert->of_meta && vos_pool_shares_meta_disk(child->pub.spc_vos, alert->vos)))
			suspect(child->scrub);
	return 0;
}

/** Tells the shards on this disk of new bad blocks and pages, this shard included. */
MAY_YIELD static void
alert_disk(struct pool_scrub *s)
{
	uint64_t               page_nr = s->page_nr;
	struct alert           alert = {.vos = s->child->spc_vos, .of_meta = page_nr != s->alerted_page_nr};
	struct vos_damage_stat stat;

	vos_pool_damage(s->child->spc_vos, &stat);
	alert.of_data = stat.found_nr != s->alerted_nr;
	if ((alert.of_data || alert.of_meta) && !mend_stop(s) &&
	    dss_tgt_collective(s->child->spc_pool->sp_engine, suspect_on, &alert) == 0) {
		s->alerted_nr = stat.found_nr;
		s->alerted_page_nr = page_nr;
	}
}

/** Begin a pass if it is time; else returns in how many nanoseconds it is. A clock that was set back delays none. */
static uint64_t
pass_begin(struct pool_scrub *s)
{
	uint64_t now_s = plat_realtime_ns() / NSEC_PER_SEC, wait_ns = 0;

	if (!is_verifying(s) && s->begun_s != 0 && now_s >= s->begun_s && now_s - s->begun_s < s->freq_s)
		wait_ns = (s->freq_s - (now_s - s->begun_s)) * NSEC_PER_SEC;
	if (s->suspicion == SUSPICION_WAITS)
		wait_ns = MIN_OF(wait_ns, ns_until(s->suspect_due_ns));
	if (wait_ns > 0)
		return wait_ns;
	if (s->suspicion == SUSPICION_WAITS)
		s->suspicion = SUSPICION_HURRIES;
	s->meta = (struct umem_scrub){0};
	s->at = (struct vos_scrub){0};
	s->begun_s = now_s;
	s->begun_epoch = MAX_OF(mend_now(s), s->wanted_epoch);
	s->running = true;
	return 0;
}

static bool
has_users(const struct pool_scrub *s)
{
	return obj_ops(s) != NULL && obj_ops(s)->has_users();
}

MAY_YIELD static int
mark_store(struct pool_scrub *s)
{
	s->marked_ns = plat_now_ns();
	return vos_pool_set_scrub_mark(s->child->spc_vos, (struct vos_scrub_mark){s->begun_s, s->at.blk_off});
}

/** Whoever waits for the pass wants to know what remains after the repairs. */
MAY_YIELD static void
pass_end(struct pool_scrub *s)
{
	if (mend_due_ns(s) != NEVER)
		mend(s);
	alert_disk(s);
	if (s->suspicion == SUSPICION_HURRIES) {
		s->suspicion = SUSPICION_NONE;
		s->suspect_due_ns = plat_now_ns() + SUSPECT_NS;
	}
	if (s->lacks_list && s->begun_epoch != 0 && !mend_stop(s)) {
		(void)!vos_pool_damage_renew(s->child->spc_vos); /* After a failure, the next start repeats the pass. */
		s->lacks_list = false;
	}
	s->running = false;
	s->pass_nr++;
	if (!mend_stop(s))
		s->verified_epoch = s->begun_epoch;
}

MAY_YIELD static int
service_scrub_on_sys(void *arg)
{
	struct ds_pool *pool = arg;

	return rdb_scrub(pool->sp_engine, pool->sp_uuid);
}

/** The engine's first target in service also scrubs its replica of the pool service. */
MAY_YIELD static int
service_scrub(struct pool_scrub *s)
{
	struct ds_pool *pool = s->child->spc_pool;

	for (uint32_t tgt = 0; tgt < s->child->spc_tgt_idx; tgt++)
		if ((pool->sp_tgt_status[tgt] & PO_ST_SERVES) != 0)
			return 0;
	return dss_ult_execute(pool->sp_engine, DSS_TAG_SYS, service_scrub_on_sys, pool);
}

MAY_YIELD static int
read_some(struct pool_scrub *s)
{
	struct vos_pool *vos = s->child->spc_vos;
	uint64_t         before = s->at.checked_nr;
	int              rc = s->meta.ended || s->meta.checked_bytes > 0 ? 0 : vos_pool_scrub_disks(vos);

	if (rc == 0 && !s->meta.ended && s->meta.checked_bytes == 0)
		rc = service_scrub(s);
	if (rc == 0 && !s->meta.ended)
		rc = vos_pool_scrub_meta(vos, &s->meta, (uint64_t)STEP_BLK_NR * BIO_BLOCK_BYTES);
	if (rc != 0 || !s->meta.ended) /* A mark without a block would say that the pass has ended. */
		return rc;
	rc = vos_pool_scrub(vos, &s->at, STEP_BLK_NR);
	s->read_nr += s->at.checked_nr - before;
	if (rc == 0 && s->at.ended)
		pass_end(s);
	return rc == 0 && (s->at.ended || plat_now_ns() - s->marked_ns >= MARK_NS) ? mark_store(s) : rc;
}

/** Returns the pause before the next one. */
MAY_YIELD static uint64_t
step(struct pool_scrub *s)
{
	uint64_t begun_ns = plat_now_ns(), took_ns, share_ns;
	bool     uses_idle_time = s->mode == DAOS_SCRUB_MODE_LAZY || s->suspicion == SUSPICION_HURRIES;

	if (s->is_new) {
		s->is_new = false;
		s->begun_s = plat_realtime_ns() / NSEC_PER_SEC;
		return mark_store(s) == 0 ? 0 : FAILED_NS;
	}
	if (!s->running || s->begun_epoch < s->wanted_epoch || (s->suspicion == SUSPICION_WAITS && begun_ns >= s->suspect_due_ns)) {
		s->busy_due_ns = 0;
		return pass_begin(s);
	}
	if (!is_verifying(s) && uses_idle_time && begun_ns < s->busy_due_ns && has_users(s))
		return MIN_OF(s->busy_due_ns - begun_ns, BUSY_NS);
	if (read_some(s) != 0)
		return FAILED_NS; /* the device, or the log, has said why */
	took_ns = plat_now_ns() - begun_ns;
	share_ns = s->freq_s * NSEC_PER_SEC / (used_bytes(s, true) / BIO_BLOCK_BYTES / STEP_BLK_NR + 1);
	if (s->suspicion == SUSPICION_HURRIES)
		share_ns = MIN_OF(share_ns, HURRIED_PART * took_ns);
	s->busy_due_ns = begun_ns + MAX_OF(share_ns, 2 * took_ns);
	return uses_idle_time || is_verifying(s) || !s->running ? took_ns : ns_until(s->busy_due_ns);
}

/* ---- the ULT ---- */

MAY_YIELD static void
scrub_main(void *arg)
{
	struct pool_scrub *s = arg;

	while (!s->stopping) {
		uint64_t now = plat_now_ns(), mend_ns = mend_due_ns(s),
			 step_ns = s->mode == DAOS_SCRUB_MODE_OFF && !is_verifying(s) ? NEVER : s->step_due_ns;
		uint64_t record_ns = record_due_ns(s), damage_ns = MIN_OF(mend_ns, record_ns), due = MIN_OF(damage_ns, step_ns);
		int      value;

		if (s->lost && !s->lost_told) {
			s->lost_told = pool_shard_lost_page(s->child) == 0;
			if (!s->lost_told) /* The heap does not report the same page again. */
				ult_sleep_ns(RETRY_NS_MIN);
		} else if (damage_ns <= now) {
			if (mend_ns <= now)
				mend(s);
			else
				record(s);
			alert_disk(s);
		} else if (step_ns <= now) {
			s->step_due_ns = NEVER;
			step_ns = step(s);
			step_ns += plat_now_ns();
			s->step_due_ns = MIN_OF(s->step_due_ns, step_ns); /* A request may have come meanwhile. */
			ult_yield();
		} else {
			ult_eventual_reset(&s->wake);
			(void)!ult_eventual_timedwait(&s->wake, due == NEVER ? ULT_WAIT_FOREVER : due - now, &value);
		}
	}
}

/** Without memory for the ULT, the next reason starts it. */
static void
rouse(struct pool_scrub *s)
{
	if (!ult_eventual_is_set(&s->wake))
		ult_eventual_set(&s->wake, 0);
	if (s->ult == NULL && !s->stopping && ult_create(NULL, ULT_POOL_GENERIC, scrub_main, s, 0, &s->ult) != 0)
		s->ult = NULL;
}

/** There is a new reason to try the repairs. */
static void
wake(void *arg)
{
	struct pool_scrub *s = arg;

	s->retry_ns = RETRY_NS_MIN;
	rouse(s);
}

static void
damage_noted(void *arg)
{
	struct pool_scrub *s = arg;

	s->noted_nr++;
	wake(s);
}

static void
page_repaired(void *arg)
{
	struct pool_scrub *s = arg;

	s->page_nr++;
	if (s->freq_s != 0) /* Otherwise pool_scrub_told() starts the ULT, which needs the properties. */
		rouse(s);
}

static void
page_lost(void *arg)
{
	struct pool_scrub *s = arg;

	s->child->spc_damaged = true; /* before the call that has needed the page returns */
	s->lost = s->lacks_page = true;
	wake(s);
}

MAY_YIELD int
pool_scrub_open(struct ds_pool_child *child)
{
	struct vos_scrub_mark mark = vos_pool_scrub_mark(child->spc_vos);
	struct pool_scrub    *s = malloc(sizeof(*s));
	int                   rc;

	if (s == NULL)
		return -DER_NOMEM;
	*s = (struct pool_scrub){.child = child, .at.blk_off = mark.blk_off, .running = mark.blk_off != 0, .begun_s = mark.begun_s};
	s->meta.ended = s->running;
	s->is_new = child->spc_pool->sp_creating;
	s->lacks_page = s->lost_told = child->spc_damaged;
	s->retry_ns = RETRY_NS_MIN;
	ult_eventual_init(&s->wake);
	CONTAINER_OF(child, struct pool_child, pub)->scrub = s;
	s->noted_nr = 1; /* the stored damage, whose repair begins with the first map */
	rc = vos_pool_damage_load(child->spc_vos);
	s->lacks_list = rc != 0;
	if (rc == -DER_TRUNC)
		s->wanted_epoch = 1; /* Any whole pass will do. */
	else if (rc != 0)
		D_ERROR("pool " DF_UUID
			": target %u cannot read its list of damaged blocks; run `dmg pool scrub` to find them again",
			DP_UUID(child->spc_pool->sp_uuid), child->spc_tgt_idx);
	vos_pool_set_damage_fn(child->spc_vos, damage_noted, s);
	vos_pool_set_lost_fn(child->spc_vos, page_lost, s);
	s->page_nr = vos_pool_set_repair_fn(child->spc_vos, page_repaired, s);
	return 0;
}

MAY_YIELD void
pool_scrub_stop(struct ds_pool_child *child)
{
	struct pool_scrub *s = scrub_of(child);

	D_ASSERT(!s->stopping);
	s->stopping = true;
	(void)vos_pool_set_repair_fn(child->spc_vos, NULL, NULL);
	wake(s);
	if (s->ult != NULL)
		ult_join(s->ult);
	record(s);
	pool_bad_keys_fini(&s->bad_keys);
}

void
pool_scrub_told(struct ds_pool_child *child, const daos_prop_t *prop)
{
	struct pool_scrub *s = scrub_of(child);
	uint64_t           mode = prop_list_num(prop, DAOS_PROP_PO_SCRUB_MODE, s->mode);
	uint64_t           freq_s = MAX_OF(prop_list_num(prop, DAOS_PROP_PO_SCRUB_FREQ, s->freq_s), 1);

	if (mode != s->mode || freq_s != s->freq_s)
		s->step_due_ns = s->busy_due_ns = 0;
	s->is_new &= mode != DAOS_SCRUB_MODE_OFF;
	s->mode = mode;
	s->freq_s = freq_s;
	s->thresh = prop_list_num(prop, DAOS_PROP_PO_SCRUB_THRESH, s->thresh);
	if (mode != DAOS_SCRUB_MODE_OFF || is_verifying(s) || mend_due_ns(s) != NEVER || s->page_nr != s->said_page_nr)
		wake(s);
}

void
pool_scrub_retry(struct ds_pool_child *child)
{
	wake(scrub_of(child));
}

/* ---- what it says ---- */

enum pool_verified
pool_scrub_verify(struct ds_pool_child *child, uint64_t since)
{
	struct pool_scrub     *s = scrub_of(child);
	struct vos_damage_stat stat = damage_shown(s);

	if (s->verified_epoch < since) {
		s->wanted_epoch = MAX_OF(s->wanted_epoch, since);
		s->step_due_ns = 0;
		rouse(s);
		return POOL_VERIFIED_NOT_YET;
	}
	return s->lacks_page || stat.left_nr > 0 || vos_pool_lost_nr(child->spc_vos) > 0 ? POOL_VERIFIED_DAMAGED
											 : POOL_VERIFIED_INTACT;
}

bool
pool_scrub_renews_list(const struct ds_pool_child *child)
{
	return scrub_of(child)->lacks_list && is_verifying(scrub_of(child));
}

void
pool_scrub_counts(const struct ds_pool_child *child, uint64_t ret_counts[POOL_SCRUB_COUNT_NR])
{
	const struct pool_scrub *s = scrub_of(child);
	bool                     running = s->running && (s->mode != DAOS_SCRUB_MODE_OFF || is_verifying(s));
	struct vos_damage_stat   stat = damage_shown(s);

	ret_counts[POOL_SCRUB_PASSES] = s->pass_nr;
	ret_counts[POOL_SCRUB_BYTES] = s->read_nr * BIO_BLOCK_BYTES;
	ret_counts[POOL_SCRUB_FOUND] = stat.found_nr;
	ret_counts[POOL_SCRUB_MENDED] = stat.mended_nr;
	/* Nothing repairs or frees the blocks of a target whose data has moved away. */
	ret_counts[POOL_SCRUB_LEFT] = child->spc_pool->sp_tgt_status[child->spc_tgt_idx] == PO_COMP_ST_DOWNOUT ? 0 : stat.left_nr;
	ret_counts[POOL_SCRUB_RUNNING] = running;
	ret_counts[POOL_SCRUB_ASKED] = is_verifying(s);
	ret_counts[POOL_SCRUB_TODO] = running ? used_bytes(s, false) : 0;
	ret_counts[POOL_SCRUB_DONE] = MIN_OF(s->at.checked_nr * BIO_BLOCK_BYTES, ret_counts[POOL_SCRUB_TODO]);
}

int
pool_scrub_bad_keys(const struct ds_pool_child *child, const struct pool_bad_keys **ret_keys)
{
	static const struct pool_bad_keys none;
	const struct pool_scrub          *s = scrub_of(child);
	bool                              has_damage = mend_due_ns(s) != NEVER;

	*ret_keys = has_damage ? &s->bad_keys : &none;
	if (mend_stop((void *)s) || (has_damage && s->listed_nr != s->noted_nr))
		return -DER_AGAIN;
	return s->lacks_list || (*ret_keys)->is_partial ? -DER_TRUNC : 0;
}
