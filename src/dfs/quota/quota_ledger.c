/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Accounts are rows of the super object. If every change of a file updated them, all mounts would contend for one row. A mount
 * therefore accumulates its changes in memory, and synchronizes an account only now and then: it reports its changes and reads the
 * total. It does so when the changes exceed its allowance, when its copy is a second old, and before it refuses a call. The
 * allowance shrinks with the remaining quota, down to zero.
 *
 * The transaction that changes a charge also stores the difference in a new *usage row*, which conflicts with nothing. A report
 * adds such rows to the accounts and removes them, on the condition that they exist. So any client can report them, and each
 * counts once.
 *
 * A recount of all files starts a new round. Usage that accounts, charges (quota_charge.c) and mounts hold for another round counts
 * as zero. A recount therefore does not have to stop any mount.
 *
 * Invariants, checked by dfs_ledger_check_invariants():
 *   1. An account's stored usage plus that of the usage rows equals the sum of its charges in this round. Without
 *      quotas a mount has no unreported usage.
 *   2. A mount's unreported usage stays within its allowance, except for calls in flight.
 *   3. The lock order is: a file's lock, `sync_lock`, `lock`. The last one is never held during a request.
 *   4. A mount caches each account once, and a delta names each account once. Reservations are never negative, and every amount
 *      can be negated without overflow.
 *
 * Items 1 to 3 involve several mounts or order in time. tests/unit/dfs/dfs_quota_test.c covers them: see
 * random_calls_against_a_model, mounts_overrun_a_limit_by_little and counts_are_right_while_others_work.
 */
#include "dfs/quota/quota_ledger.h"

#include <inttypes.h>
#include <stdatomic.h>
#include <stdckdint.h>
#include "base/hash.h"
#include "object/client/obj_client.h"
#include "base/invariants.h"
#include "base/list.h"
#include "platform/platform.h"
#include "ult/ult.h"
#include "dfs/dfs_loss.h"

#define NUMBER_NR_MAX   6
#define FILE_LOCK_NR    64
#define ALLOWANCE_SHARE 8      /* the allowance is this fraction of the remaining quota */
#define REPORT_NR_MAX   256u   /* usage rows in one transaction */
#define REPORT_TRY_NR   1000u
#define ITEM_NUMBER_NR  4u /* a usage row has its round, and then for each account: kind, number, bytes, files */
#define ITEM_BYTES      (ITEM_NUMBER_NR * sizeof(uint64_t))
#define USAGE_BYTES_MAX (128u << 10)
#define RETRY_PAUSE_NS  200000 /* the longest pause before the first retry */

static const int64_t allowance_max[DFS_RESOURCE_NR] = {[DFS_BYTES] = 256 << 20, [DFS_FILES] = 256};
static const int64_t nothing[DFS_RESOURCE_NR];

/** A mount's copy of an account. It is freed only at unmount. */
struct cached_account {
	struct d_hash_node     node;
	struct cached_account *next;
	struct dfs_account_id  id;
	struct dfs_account     stored;
	struct dfs_account     incoming;   /**< the result of a report in flight, under `sync_lock' */
	uint64_t               fetched_ns; /**< when the request that read `stored' began; 0: the copy is invalid */
	int64_t                unreported[DFS_RESOURCE_NR];
	int64_t                reserved[DFS_RESOURCE_NR]; /**< reserved by calls in flight and by cached files */
};

struct dfs_delta_item {
	struct cached_account *account;
	int64_t                by[DFS_RESOURCE_NR];
};

/** A committed delta that this mount has not reported yet. */
struct usage {
	d_list_t         link;
	struct dfs_delta delta;
	uint64_t         round;
	bool             is_reported; /**< by another client */
};

struct dfs_ledger {
	_Atomic bool hinted; /**< the container has quotas, or the mount saw a sign of them */
	_Atomic uint32_t notice; /**< the handle's notice before `round' was read */
	void (*on_unreported)(void *arg);
	void                  *on_untold_arg;
	struct ult_mutex       file_locks[FILE_LOCK_NR];
	struct ult_mutex       sync_lock;
	pthread_mutex_t        lock;       /**< protects the fields below, and the cached accounts */
	uint64_t               round;      /**< 0: there are no quotas */
	uint64_t               fetched_ns; /**< when the request that read `round' began; 0: it is invalid */
	struct d_hash          by_id;
	struct cached_account *accounts;
	d_list_t               usages; /**< oldest first; only the holder of `sync_lock' removes one */
	uint32_t               usage_nr;
	uint64_t               first_id, id_nr;
	uint64_t               recovered_ns;
};

/** Adds with saturation, because the sizes of sparse files can add up to more than 64 bits. */
static int64_t
add_saturated(int64_t a, int64_t b)
{
	int64_t c;

	if (ckd_add(&c, a, b) || c == INT64_MIN)
		return b > 0 ? INT64_MAX : -INT64_MAX;
	return c;
}

/* ---- checking the invariants ---- */

#define CHECK_NR_MAX 16u /* accounts that are checked in each list, which keeps the check cheap */

static void
cached_account_check(const struct dfs_ledger *l, const struct cached_account *k)
{
	const uint64_t key[] = {k->id.kind, k->id.number};

	D_ASSERT(d_hash_find(&l->by_id, key, sizeof(key)) == &k->node);
	for (unsigned r = 0; r < DFS_RESOURCE_NR; r++) {
		D_ASSERT(l->round != 0 || k->unreported[r] == 0); /* invariant 1 */
		D_ASSERT(k->reserved[r] >= 0);
		D_ASSERT(k->unreported[r] != INT64_MIN);
		D_ASSERT(k->stored.used[r] != INT64_MIN && k->stored.limit[r] <= INT64_MAX); /* dfs_account_get() clamps both */
	}
}

/** Checks the newest cached accounts, and those of @delta unless it is NULL. The caller holds the lock. */
static void
dfs_ledger_check_invariants(const struct dfs_ledger *l, const struct dfs_delta *delta)
{
	const struct cached_account *k = l->accounts;
	uint32_t                     nr = 0;

	for (; k != NULL && nr < CHECK_NR_MAX; k = k->next, nr++)
		cached_account_check(l, k);
	D_ASSERT(k == NULL ? nr == l->by_id.node_nr : nr < l->by_id.node_nr);
	for (uint32_t i = 0; delta != NULL && i < MIN_OF(delta->nr, CHECK_NR_MAX); i++) {
		cached_account_check(l, delta->items[i].account);
		for (uint32_t j = 0; j < i; j++)
			D_ASSERT(delta->items[j].account != delta->items[i].account);
		for (unsigned r = 0; r < DFS_RESOURCE_NR; r++)
			D_ASSERT(delta->items[i].by[r] != INT64_MIN);
	}
}

/* ---- stored records ---- */

int
dfs_numbers_get(const struct dfs_row *row, daos_handle_t th, uint64_t *ret_numbers, unsigned nr)
{
	uint8_t buf[NUMBER_NR_MAX * 8];
	size_t  bytes = sizeof(buf);
	int     rc = dfs_row_get(row, th, buf, &bytes);

	D_ASSERT(nr <= NUMBER_NR_MAX);
	if (rc == ERANGE || (rc == 0 && bytes != (size_t)nr * 8)) {
		D_ERROR("record \"%s\" of the quotas is damaged and ignored: set them again, and run `daos fs recount-quota`\n",
			row->key);
		rc = ENOENT;
	}
	memset(ret_numbers, 0, nr * sizeof(*ret_numbers));
	for (size_t i = 0; rc == 0 && i < nr; i++)
		(void)dfs_get_le(buf + i * 8, &ret_numbers[i], 8);
	return rc;
}

int
dfs_numbers_put(const struct dfs_row *row, daos_handle_t th, const uint64_t *numbers, unsigned nr)
{
	uint8_t buf[NUMBER_NR_MAX * 8], *at = buf;

	D_ASSERT(nr <= NUMBER_NR_MAX);
	for (unsigned i = 0; i < nr; i++)
		at = dfs_put_le(at, numbers[i], 8);
	return dfs_row_put(row, th, 0, buf, (size_t)(at - buf));
}

struct dfs_row
dfs_ledger_row(const dfs_t *dfs, struct dfs_account_id id)
{
	struct dfs_row row = {.oh = dfs->super_oh};

	snprintf(row.key, sizeof(row.key), "%c%" PRIx64, (char)id.kind, id.number);
	return row;
}

static int
row_punch(struct dfs_row *row, daos_handle_t th)
{
	d_iov_t dkey;

	d_iov_set(&dkey, row->key, strlen(row->key));
	return daos_der2errno(daos_obj_punch_dkeys(row->oh, th, 0, 1, &dkey, NULL));
}

int
dfs_ledger_punch(dfs_t *dfs, daos_handle_t th, struct dfs_account_id id)
{
	struct dfs_row row = dfs_ledger_row(dfs, id);

	return row_punch(&row, th);
}

/** The engines take the condition from the handle of a transaction's first change, and all calls share dfs->super_oh. */
int
dfs_ledger_end_doom(dfs_t *dfs, daos_handle_t th, uint64_t ino, daos_epoch_t decided_at)
{
	struct dfs_row row = dfs_ledger_row(dfs, (struct dfs_account_id){DFS_ROW_DOOMED, ino});
	int            rc = daos_der2errno(daos_obj_open(dfs->coh, dfs->super_oid, DAOS_OO_RW, &row.oh, NULL));

	if (rc != 0)
		return rc;
	dc_obj_set_decided_at(client_current(), row.oh, decided_at);
	rc = row_punch(&row, th);
	dfs_row_close(&row);
	return rc;
}

int
dfs_ledger_each_row(dfs_t *dfs, dfs_filler_cb_t fn, void *arg)
{
	dfs_obj_t super = {.dfs = dfs, .oid = dfs->super_oid, .oh = dfs->super_oh, .mode = S_IFDIR};

	return dfs_each_remaining(&super, NULL, fn, arg);
}

int
dfs_head_get(dfs_t *dfs, daos_handle_t th, struct dfs_ledger_head *ret_head)
{
	uint64_t v[2];
	int      rc = dfs_numbers_get(&(struct dfs_row){dfs->super_oh, DFS_QUOTA_DKEY}, th, v, ARRAY_NR(v));

	*ret_head = (struct dfs_ledger_head){v[0], v[1]};
	return rc == ENOENT ? 0 : rc;
}

int
dfs_head_put(dfs_t *dfs, daos_handle_t th, const struct dfs_ledger_head *head)
{
	const uint64_t v[] = {head->round, head->state};

	return dfs_numbers_put(&(struct dfs_row){dfs->super_oh, DFS_QUOTA_DKEY}, th, v, ARRAY_NR(v));
}

int
dfs_account_get(dfs_t *dfs, daos_handle_t th, struct dfs_account_id id, uint64_t round, struct dfs_account *ret_account)
{
	struct dfs_row row = dfs_ledger_row(dfs, id);
	uint64_t       v[6];
	int            rc = dfs_numbers_get(&row, th, v, ARRAY_NR(v));

	*ret_account = (struct dfs_account){.above = v[5]};
	for (unsigned r = 0; r < DFS_RESOURCE_NR; r++) {
		ret_account->limit[r] = MIN_OF(v[r], (uint64_t)INT64_MAX);
		ret_account->used[r] = v[4] == round ? MAX_OF((int64_t)v[2 + r], -INT64_MAX) : 0;
	}
	return rc;
}

static int
account_put(dfs_t *dfs, daos_handle_t th, struct dfs_account_id id, uint64_t round, const struct dfs_account *a)
{
	struct dfs_row row = dfs_ledger_row(dfs, id);
	const uint64_t v[] = {a->limit[0], a->limit[1], (uint64_t)a->used[0], (uint64_t)a->used[1], round, a->above};

	return dfs_numbers_put(&row, th, v, ARRAY_NR(v));
}

int
dfs_account_change(dfs_t *dfs, daos_handle_t th, const struct dfs_account_setting *to)
{
	struct dfs_ledger_head head;
	struct dfs_account     account;
	int                    rc = dfs_head_get(dfs, th, &head);

	if (rc != 0)
		return rc;
	rc = dfs_account_get(dfs, th, to->id, head.round, &account);
	if (rc != 0 && rc != ENOENT)
		return rc;
	for (unsigned r = 0; r < DFS_RESOURCE_NR; r++)
		if (to->limit[r] != DFS_QUOTA_KEEP)
			account.limit[r] = to->limit[r];
	if (to->above != 0)
		account.above = to->above;
	rc = to->removed_at == 0 ? 0 : dfs_ledger_end_doom(dfs, th, to->id.number, to->removed_at);
	return rc != 0 ? rc : account_put(dfs, th, to->id, head.round, &account);
}

struct setting {
	dfs_t                            *dfs;
	const struct dfs_account_setting *to;
};

static int
setting_tx(daos_handle_t th, void *arg)
{
	const struct setting *s = arg;

	return dfs_account_change(s->dfs, th, s->to);
}

int
dfs_account_set(dfs_t *dfs, const struct dfs_account_setting *setting)
{
	return dfs_ledger_tx(dfs, setting_tx, &(struct setting){dfs, setting});
}

uint64_t
dfs_account_above(uint64_t dir, const struct dfs_account *account, unsigned depth)
{
	if (dir == DFS_ROOT_INO)
		return 0;
	return account->above == 0 || depth >= DFS_QUOTA_NEST_MAX ? DFS_ROOT_INO : account->above;
}

/* ---- waiting; not inlined, so that scripts/check-yield finds its boundary in the call graph ---- */

/** Takes @mutex. Waiting blocks a thread or yields a ULT. */
__attribute__((noinline)) static void
dfs_ledger_wait(struct ult_mutex *mutex)
{
	ult_mutex_lock(mutex);
}

void
dfs_ledger_lock(dfs_t *dfs, ino_t ino)
{
	dfs_ledger_wait(&dfs->ledger->file_locks[ino % FILE_LOCK_NR]);
}

void
dfs_ledger_unlock(dfs_t *dfs, ino_t ino)
{
	ult_mutex_unlock(&dfs->ledger->file_locks[ino % FILE_LOCK_NR]);
}

struct backoff {
	int (*fn)(daos_handle_t th, void *arg);
	void    *arg;
	unsigned try_nr;
};

static void
retry_pause(unsigned try_nr)
{
	if (try_nr > 0)
		dfs_pause(plat_random() % ((uint64_t)RETRY_PAUSE_NS << MIN_OF(try_nr, 10u)));
}

static int
backoff_try(daos_handle_t th, void *arg)
{
	struct backoff *p = arg;

	retry_pause(p->try_nr++);
	return p->fn(th, p->arg);
}

int
dfs_ledger_tx(dfs_t *dfs, int (*fn)(daos_handle_t th, void *arg), void *arg)
{
	return dfs_tx_run(dfs, backoff_try, &(struct backoff){fn, arg, 0});
}

/* ---- a mount's ledger ---- */

static bool
has_id(const struct d_hash_node *node, const void *key, size_t key_bytes)
{
	const struct cached_account *k = CONTAINER_OF((struct d_hash_node *)node, struct cached_account, node);
	const uint64_t              *id = key;

	return k->id.kind == id[0] && k->id.number == id[1];
}

struct dfs_ledger *
dfs_ledger_create(void)
{
	struct dfs_ledger *l = calloc(1, sizeof(*l));

	if (l == NULL)
		return NULL;
	for (unsigned i = 0; i < FILE_LOCK_NR; i++)
		ult_mutex_init(&l->file_locks[i]);
	ult_mutex_init(&l->sync_lock);
	pthread_mutex_init(&l->lock, NULL);
	d_hash_init(&l->by_id, has_id);
	d_list_init(&l->usages);
	return l;
}

static void
usage_free_oldest(struct dfs_ledger *l)
{
	struct usage *usage = d_list_first(&l->usages, struct usage, link);

	d_list_del(&usage->link);
	l->usage_nr--;
	free(usage->delta.items);
	free(usage);
}

void
dfs_ledger_destroy(struct dfs_ledger *l)
{
	struct cached_account *k;

	if (l == NULL)
		return;
	while (l->usage_nr > 0)
		usage_free_oldest(l);
	while ((k = l->accounts) != NULL) {
		l->accounts = k->next;
		d_hash_remove(&l->by_id, &k->node);
		free(k);
	}
	d_hash_fini(&l->by_id);
	pthread_mutex_destroy(&l->lock);
	free(l);
}

void
dfs_ledger_skip_notices(dfs_t *dfs)
{
	dfs->ledger->notice = *dfs->notice;
}

void
dfs_ledger_hint(dfs_t *dfs)
{
	if (!dfs->ledger->hinted)
		dfs->ledger->hinted = true;
}

bool
dfs_may_have_quotas(const dfs_t *dfs)
{
	return dfs->ledger->hinted || dfs->ledger->notice != *dfs->notice;
}

void
dfs_quota_watch(dfs_t *dfs, void (*on_unreported)(void *arg), void *arg)
{
	dfs->ledger->on_unreported = on_unreported;
	dfs->ledger->on_untold_arg = arg;
}

uint64_t
dfs_ledger_new_id(dfs_t *dfs)
{
	struct dfs_ledger *l = dfs->ledger;
	uint64_t           id;

	pthread_mutex_lock(&l->lock);
	if (l->id_nr == 0)
		l->first_id = plat_random() / 2 + 1;
	id = l->first_id + l->id_nr++;
	pthread_mutex_unlock(&l->lock);
	return id;
}

bool
dfs_ledger_id_is_own(dfs_t *dfs, uint64_t id)
{
	bool is_own;

	pthread_mutex_lock(&dfs->ledger->lock);
	is_own = id - dfs->ledger->first_id < dfs->ledger->id_nr;
	pthread_mutex_unlock(&dfs->ledger->lock);
	return is_own;
}

bool
dfs_ledger_recovery_is_due(dfs_t *dfs, uint64_t period_ns)
{
	struct dfs_ledger *l = dfs->ledger;
	bool               is_due;

	pthread_mutex_lock(&l->lock);
	is_due = l->recovered_ns == 0 || plat_now_ns() - l->recovered_ns >= period_ns;
	if (is_due)
		l->recovered_ns = plat_now_ns();
	pthread_mutex_unlock(&l->lock);
	return is_due;
}

/* ---- reporting usage, and reading accounts ---- */

/** Adds @by to the item of account @k. */
static int
item_merge(struct dfs_delta *b, struct cached_account *k, const int64_t by[DFS_RESOURCE_NR])
{
	uint32_t i = 0;

	while (i < b->nr && b->items[i].account != k)
		i++;
	if (i == b->nr) {
		struct dfs_delta_item *items = realloc(b->items, (b->nr + 1) * sizeof(*items));

		if (items == NULL)
			return ENOMEM;
		b->items = items;
		b->items[b->nr++] = (struct dfs_delta_item){.account = k};
	}
	for (unsigned r = 0; r < DFS_RESOURCE_NR; r++)
		b->items[i].by[r] = add_saturated(b->items[i].by[r], by[r]);
	return 0;
}

/** The caller holds the lock. */
static void
usage_count(const struct dfs_ledger *l, const struct usage *usage)
{
	for (uint32_t i = 0; i < usage->delta.nr && usage->round == l->round && l->round != 0; i++) {
		const struct dfs_delta_item *item = &usage->delta.items[i];

		for (unsigned r = 0; r < DFS_RESOURCE_NR; r++)
			item->account->unreported[r] = add_saturated(item->account->unreported[r], item->by[r]);
	}
}

struct report {
	dfs_t                 *dfs;
	struct cached_account *wanted; /**< is read even if no usage concerns it; may be NULL */
	struct usage          *usages[REPORT_NR_MAX];
	uint32_t               usage_nr, notice;
	uint64_t               round; /**< this field and the next are the results */
	struct dfs_delta       sum;
};

static int
usage_report(struct report *x, daos_handle_t th, const struct usage *usage)
{
	struct dfs_row row = dfs_ledger_row(x->dfs, (struct dfs_account_id){DFS_ROW_USAGE, usage->delta.row_id});
	int            rc = usage->is_reported || usage->delta.row_id == 0 ? 0 : dfs_entry_remove(row.oh, th, row.key);

	for (uint32_t i = 0; rc == 0 && x->round != 0 && usage->round == x->round && i < usage->delta.nr; i++)
		rc = item_merge(&x->sum, usage->delta.items[i].account, usage->is_reported ? nothing : usage->delta.items[i].by);
	return rc;
}

static int
item_report(const struct report *x, daos_handle_t th, const struct dfs_delta_item *item)
{
	struct cached_account *k = item->account;
	int                    rc = dfs_account_get(x->dfs, th, k->id, x->round, &k->incoming);

	if (rc != 0 && rc != ENOENT)
		return rc;
	if (rc == ENOENT && k->id.kind == DFS_ROW_DIR && k->id.number != DFS_ROOT_INO)
		return 0; /* the directory's quota was removed */
	if (item->by[DFS_BYTES] == 0 && item->by[DFS_FILES] == 0)
		return 0;
	for (unsigned r = 0; r < DFS_RESOURCE_NR; r++)
		k->incoming.used[r] = add_saturated(k->incoming.used[r], item->by[r]);
	return account_put(x->dfs, th, k->id, x->round, &k->incoming);
}

/** Without usages this only reads, and needs no transaction. */
static int
report_tx(struct report *x, daos_handle_t th)
{
	struct dfs_ledger_head head;
	int                    rc = dfs_head_get(x->dfs, th, &head);

	x->round = head.state == DFS_LEDGER_OFF ? 0 : head.round;
	x->sum.nr = 0;
	if (rc == 0 && x->wanted != NULL && x->round != 0)
		rc = item_merge(&x->sum, x->wanted, nothing);
	for (uint32_t i = 0; rc == 0 && i < x->usage_nr; i++)
		rc = usage_report(x, th, x->usages[i]);
	for (uint32_t i = 0; rc == 0 && i < x->sum.nr; i++)
		rc = item_report(x, th, &x->sum.items[i]);
	return rc;
}

static int
usage_row_found(dfs_t *dfs, dfs_obj_t *super, const char *key, void *report)
{
	struct report *x = report;
	uint64_t       id = strtoull(key + 1, NULL, 16);

	for (uint32_t i = 0; key[0] == DFS_ROW_USAGE && i < x->usage_nr; i++)
		x->usages[i]->is_reported &= x->usages[i]->delta.row_id != id;
	return 0;
}

/** Finds the usages that another client has reported. ERESTART */
static int
usages_verify(struct report *x)
{
	int rc;

	for (uint32_t i = 0; i < x->usage_nr; i++)
		x->usages[i]->is_reported = x->usages[i]->delta.row_id != 0;
	rc = dfs_ledger_each_row(x->dfs, usage_row_found, x);
	for (uint32_t i = 0; rc != 0 && i < x->usage_nr; i++)
		x->usages[i]->is_reported = false;
	return rc != 0 ? rc : ERESTART;
}

static int
report_commit(struct report *x)
{
	int rc = ERESTART;

	for (unsigned nr = 0; (rc == ERESTART || rc == EAGAIN) && nr < REPORT_TRY_NR; nr++) {
		daos_handle_t th;

		retry_pause(nr);
		rc = daos_der2errno(daos_tx_open(x->dfs->coh, &th, DAOS_TF_COND_AT_COMMIT, NULL));
		if (rc != 0)
			return rc;
		rc = report_tx(x, th);
		if (rc == 0)
			rc = daos_der2errno(daos_tx_commit(th, NULL));
		(void)daos_tx_close(th, NULL);
		if (rc == ENOENT)
			rc = usages_verify(x);
	}
	return rc == ERESTART ? EBUSY : rc;
}

/** Updates the cache with the results of a report. The caller holds the lock. */
static void
report_apply(struct dfs_ledger *l, const struct report *x, uint64_t fetched_ns)
{
	const struct usage *usage;

	for (uint32_t i = 0; i < x->usage_nr; i++)
		usage_free_oldest(l);
	for (struct cached_account *k = l->accounts; k != NULL; k = k->next) {
		memset(k->unreported, 0, sizeof(k->unreported));
		k->fetched_ns = x->round == l->round ? k->fetched_ns : 0;
	}
	l->round = x->round;
	l->fetched_ns = fetched_ns;
	l->hinted = x->round != 0;
	l->notice = x->notice;
	for (uint32_t i = 0; i < x->sum.nr; i++) {
		x->sum.items[i].account->stored = x->sum.items[i].account->incoming;
		x->sum.items[i].account->fetched_ns = fetched_ns;
	}
	d_list_for_each(usage, &l->usages, link)
		usage_count(l, usage);
}

/** Reports the oldest @nr usages, and reads the round and @wanted. The caller holds `sync_lock' and `lock'; this drops `lock'. */
static int
report_run(dfs_t *dfs, struct cached_account *wanted, uint32_t nr)
{
	struct dfs_ledger *l = dfs->ledger;
	struct report      x = {.dfs = dfs, .wanted = wanted, .notice = *dfs->notice};
	uint64_t           fetched_ns = plat_now_ns();
	int                rc;

	for (d_list_t *at = l->usages.next; x.usage_nr < nr; at = at->next)
		x.usages[x.usage_nr++] = d_list_entry(at, struct usage, link);
	pthread_mutex_unlock(&l->lock);
	rc = nr > 0 ? report_commit(&x) : report_tx(&x, DAOS_TX_NONE);
	pthread_mutex_lock(&l->lock);
	if (rc == 0)
		report_apply(l, &x, fetched_ns);
	free(x.sum.items);
	return rc;
}

/**
 * Reports all usage, and reads the round and @account, which may be NULL. Does nothing if another call did so while this one
 * waited. In a full pool it only reads, because files must be removable there.
 */
static int
account_sync(dfs_t *dfs, struct cached_account *account)
{
	struct dfs_ledger *l = dfs->ledger;
	const uint64_t    *fetched_ns = account != NULL ? &account->fetched_ns : &l->fetched_ns;
	uint64_t           wanted_ns = plat_now_ns();
	uint32_t           left_nr;
	bool               is_done;
	int                rc = 0;

	dfs_ledger_wait(&l->sync_lock);
	pthread_mutex_lock(&l->lock);
	left_nr = l->usage_nr;
	for (is_done = *fetched_ns > wanted_ns && left_nr < REPORT_NR_MAX; rc == 0 && !is_done; is_done = left_nr == 0) {
		uint32_t nr = MIN_OF(left_nr, REPORT_NR_MAX);

		rc = report_run(dfs, account, nr);
		left_nr -= nr;
	}
	if (rc == ENOSPC)
		rc = report_run(dfs, account, 0);
	D_CHECK_INVARIANTS(dfs_ledger_check_invariants(l, NULL));
	pthread_mutex_unlock(&l->lock);
	ult_mutex_unlock(&l->sync_lock);
	return rc;
}

static bool
is_stale(uint64_t fetched_ns)
{
	return fetched_ns == 0 || plat_now_ns() - fetched_ns > DFS_QUOTA_FRESH_NS;
}

int
dfs_ledger_round(dfs_t *dfs, uint64_t seen, uint64_t *ret_round)
{
	struct dfs_ledger *l = dfs->ledger;
	bool               is_due;
	int                rc;

	*ret_round = 0;
	if (!dfs_may_have_quotas(dfs))
		return 0;
	pthread_mutex_lock(&l->lock);
	is_due = l->round == 0 || l->notice != *dfs->notice || seen > l->round || is_stale(l->fetched_ns);
	pthread_mutex_unlock(&l->lock);
	rc = is_due ? account_sync(dfs, NULL) : 0;
	pthread_mutex_lock(&l->lock);
	*ret_round = l->round;
	pthread_mutex_unlock(&l->lock);
	return rc;
}

int
dfs_quota_flush(dfs_t *dfs)
{
	struct dfs_ledger *l = dfs->ledger;
	int                rc = 0;

	if (!l->hinted)
		return 0;
	dfs_ledger_wait(&l->sync_lock);
	pthread_mutex_lock(&l->lock);
	for (uint32_t left_nr = l->usage_nr; rc == 0 && left_nr > 0; left_nr -= MIN_OF(left_nr, REPORT_NR_MAX))
		rc = report_run(dfs, NULL, MIN_OF(left_nr, REPORT_NR_MAX));
	pthread_mutex_unlock(&l->lock);
	ult_mutex_unlock(&l->sync_lock);
	return rc;
}

int
dfs_quota_sync(dfs_t *dfs)
{
	struct dfs_ledger *l = dfs->ledger;
	int                rc = dfs_quota_flush(dfs);

	pthread_mutex_lock(&l->lock);
	l->fetched_ns = 0;
	for (struct cached_account *k = l->accounts; k != NULL; k = k->next)
		k->fetched_ns = 0;
	pthread_mutex_unlock(&l->lock);
	return rc;
}

/* ---- cached accounts; these need the lock ---- */

static int64_t
account_remaining(const struct cached_account *k, enum dfs_resource r)
{
	int64_t used = add_saturated(add_saturated(k->stored.used[r], k->unreported[r]), k->reserved[r]);

	return k->stored.limit[r] == 0 ? INT64_MAX : MAX_OF((int64_t)k->stored.limit[r] - MAX_OF(used, 0), 0);
}

static bool
allowance_is_spent(const struct cached_account *k)
{
	bool is_spent = false;

	for (unsigned r = 0; r < DFS_RESOURCE_NR; r++) {
		int64_t allowance = MIN_OF(account_remaining(k, r) / ALLOWANCE_SHARE, allowance_max[r]);

		is_spent |= k->unreported[r] > allowance || k->unreported[r] < -allowance;
	}
	return is_spent;
}

/** A new account is invalid. NULL: no memory */
static struct cached_account *
cached_account_get(struct dfs_ledger *l, struct dfs_account_id id)
{
	const uint64_t         key[] = {id.kind, id.number};
	struct d_hash_node    *node = d_hash_find(&l->by_id, key, sizeof(key));
	struct cached_account *k = node != NULL ? CONTAINER_OF(node, struct cached_account, node) : calloc(1, sizeof(*k));

	if (node == NULL && k != NULL) {
		k->id = id;
		k->next = l->accounts;
		l->accounts = k;
		(void)!d_hash_insert(&l->by_id, &k->node, key, sizeof(key));
	}
	return k;
}

/* ---- deltas ---- */

/** Adds @by to the item of account @id. @param ret_account  gets the cached account; may be NULL */
static int
item_add(dfs_t *dfs, struct dfs_delta *b, struct dfs_account_id id, const int64_t by[DFS_RESOURCE_NR],
	 struct dfs_account *ret_account)
{
	struct dfs_ledger     *l = dfs->ledger;
	struct cached_account *k;
	int                    rc;

	pthread_mutex_lock(&l->lock);
	k = cached_account_get(l, id);
	rc = k == NULL ? ENOMEM : item_merge(b, k, by);
	if (rc == 0 && (is_stale(k->fetched_ns) || allowance_is_spent(k))) {
		pthread_mutex_unlock(&l->lock);
		rc = account_sync(dfs, k);
		pthread_mutex_lock(&l->lock);
	}
	if (rc == 0 && ret_account != NULL)
		*ret_account = k->stored;
	pthread_mutex_unlock(&l->lock);
	return rc;
}

static int
dirs_add(dfs_t *dfs, struct dfs_delta *b, uint64_t dir, const int64_t by[DFS_RESOURCE_NR])
{
	struct dfs_account account;

	for (unsigned depth = 0; dir != 0; dir = dfs_account_above(dir, &account, depth++)) {
		int rc = item_add(dfs, b, (struct dfs_account_id){DFS_ROW_DIR, dir}, by, &account);

		if (rc != 0)
			return rc;
	}
	return 0;
}

int
dfs_delta_add(dfs_t *dfs, struct dfs_delta *b, const struct dfs_charge *charge, int sign)
{
	const int64_t bytes = (int64_t)MIN_OF(charge->bytes, (uint64_t)INT64_MAX);
	const int64_t by[DFS_RESOURCE_NR] = {[DFS_BYTES] = sign * bytes, [DFS_FILES] = sign};
	int           rc = item_add(dfs, b, (struct dfs_account_id){DFS_ROW_USER, charge->uid}, by, NULL);

	D_ASSERT(!b->is_reserved);
	if (rc == 0)
		rc = item_add(dfs, b, (struct dfs_account_id){DFS_ROW_GROUP, charge->gid}, by, NULL);
	return rc == 0 ? dirs_add(dfs, b, charge->dir, by) : rc;
}

/** Takes or releases the reservation of a delta. The caller holds the lock. */
static void
reservation_set(struct dfs_delta *b, bool is_reserved)
{
	for (uint32_t i = 0; i < b->nr && b->is_reserved != is_reserved; i++) {
		for (unsigned r = 0; r < DFS_RESOURCE_NR; r++) {
			int64_t *reserved = &b->items[i].account->reserved[r], by = MAX_OF(b->items[i].by[r], 0);

			*reserved = MAX_OF(add_saturated(*reserved, is_reserved ? by : -by), 0);
		}
	}
	b->is_reserved = is_reserved;
}

/** Returns the first account that has too little quota left for the delta, or NULL. The caller holds the lock. */
static struct cached_account *
first_over_limit(const struct dfs_delta *b)
{
	for (uint32_t i = 0; i < b->nr; i++)
		for (unsigned r = 0; r < DFS_RESOURCE_NR; r++)
			if (b->items[i].by[r] > account_remaining(b->items[i].account, r))
				return b->items[i].account;
	return NULL;
}

int
dfs_delta_reserve(dfs_t *dfs, struct dfs_delta *b)
{
	struct cached_account *full, *asked = NULL;

	for (uint32_t tries = 0;; tries++, asked = full) { /* others may have freed quota, or raised the limit */
		int rc;

		pthread_mutex_lock(&dfs->ledger->lock);
		full = first_over_limit(b);
		reservation_set(b, full == NULL);
		D_CHECK_INVARIANTS(dfs_ledger_check_invariants(dfs->ledger, b));
		pthread_mutex_unlock(&dfs->ledger->lock);
		if (full == NULL)
			return 0;
		rc = full == asked || tries > b->nr ? EDQUOT : account_sync(dfs, full);
		if (rc != 0)
			return rc;
	}
}

void
dfs_delta_cancel(dfs_t *dfs, struct dfs_delta *b)
{
	if (b->is_reserved) {
		pthread_mutex_lock(&dfs->ledger->lock);
		reservation_set(b, false);
		pthread_mutex_unlock(&dfs->ledger->lock);
	}
	for (unsigned i = 0; i < ARRAY_NR(b->intents) && b->intents[i] != 0; i++) /* after a failure, a recovery removes it */
		(void)!dfs_ledger_punch(dfs, DAOS_TX_NONE, (struct dfs_account_id){DFS_ROW_INTENT, b->intents[i]});
	free(b->items);
	*b = (struct dfs_delta){0};
}

/** Returns the account if it can lend @by, or NULL. The caller holds the lock. */
static const struct cached_account *
item_borrow(struct dfs_ledger *l, struct dfs_delta *b, struct dfs_account_id id, const int64_t by[DFS_RESOURCE_NR])
{
	struct cached_account *k = cached_account_get(l, id);

	if (k == NULL || k->fetched_ns == 0 || plat_now_ns() - k->fetched_ns > 2 * DFS_QUOTA_FRESH_NS)
		return NULL;
	for (unsigned r = 0; r < DFS_RESOURCE_NR; r++) {
		int64_t unknown_to_others = add_saturated(MAX_OF(k->unreported[r], 0), k->reserved[r]);

		if (add_saturated(unknown_to_others, by[r]) > account_remaining(k, r) / ALLOWANCE_SHARE)
			return NULL;
	}
	return item_merge(b, k, by) == 0 ? k : NULL;
}

bool
dfs_delta_borrow(dfs_t *dfs, struct dfs_delta *loan, const struct dfs_charge *charge)
{
	const int64_t                by[DFS_RESOURCE_NR] = {[DFS_BYTES] = (int64_t)charge->bytes, [DFS_FILES] = 1};
	struct dfs_ledger           *l = dfs->ledger;
	struct dfs_delta             b = {0};
	const struct cached_account *k;
	uint64_t                     dir = charge->dir;

	pthread_mutex_lock(&l->lock);
	reservation_set(loan, false);
	k = item_borrow(l, &b, (struct dfs_account_id){DFS_ROW_USER, charge->uid}, by);
	if (k != NULL)
		k = item_borrow(l, &b, (struct dfs_account_id){DFS_ROW_GROUP, charge->gid}, by);
	for (unsigned depth = 0; k != NULL && dir != 0; depth++) {
		k = item_borrow(l, &b, (struct dfs_account_id){DFS_ROW_DIR, dir}, by);
		dir = k == NULL ? 0 : dfs_account_above(dir, &k->stored, depth);
	}
	free(k == NULL ? b.items : loan->items);
	if (k != NULL)
		*loan = b;
	reservation_set(loan, loan->nr > 0);
	pthread_mutex_unlock(&l->lock);
	return k != NULL;
}

int
dfs_delta_store(dfs_t *dfs, daos_handle_t th, struct dfs_delta *b, uint64_t round)
{
	uint8_t       *buf = b->nr == 0 ? NULL : malloc(sizeof(round) + b->nr * ITEM_BYTES), *at;
	struct dfs_row row;
	int            rc;

	if (buf == NULL)
		return b->nr == 0 ? 0 : ENOMEM;
	at = dfs_put_le(buf, round, 8);
	for (const struct dfs_delta_item *item = b->items; item < b->items + b->nr; item++) {
		at = dfs_put_le(dfs_put_le(at, item->account->id.kind, 8), item->account->id.number, 8);
		at = dfs_put_le(dfs_put_le(at, (uint64_t)item->by[DFS_BYTES], 8), (uint64_t)item->by[DFS_FILES], 8);
	}
	b->row_id = dfs_ledger_new_id(dfs);
	row = dfs_ledger_row(dfs, (struct dfs_account_id){DFS_ROW_USAGE, b->row_id});
	rc = dfs_row_put(&row, th, 0, buf, (size_t)(at - buf));
	free(buf);
	return rc;
}

/** The caller holds the lock. */
static bool
usage_is_known(const struct dfs_ledger *l, uint64_t row_id)
{
	const struct usage *usage;

	d_list_for_each(usage, &l->usages, link)
		if (usage->delta.row_id == row_id)
			return true;
	return false;
}

/** Without memory, the usage row waits for the next recovery. */
void
dfs_delta_commit(dfs_t *dfs, struct dfs_delta *b, uint64_t round, struct dfs_delta *reservation)
{
	struct dfs_ledger *l = dfs->ledger;
	struct usage      *usage;

	pthread_mutex_lock(&l->lock);
	reservation_set(b, false);
	if (reservation != NULL)
		reservation_set(reservation, false);
	D_CHECK_INVARIANTS(dfs_ledger_check_invariants(l, b));
	usage = (b->row_id == 0 ? b->nr == 0 : usage_is_known(l, b->row_id)) ? NULL : malloc(sizeof(*usage));
	if (usage != NULL) {
		*usage = (struct usage){.delta = *b, .round = round};
		*b = (struct dfs_delta){0};
		d_list_add_tail(&usage->link, &l->usages);
		l->usage_nr++;
		usage_count(l, usage);
	}
	pthread_mutex_unlock(&l->lock);
	dfs_delta_cancel(dfs, b);
}

/** Items that make no sense are skipped, so that the next report removes a damaged row. */
int
dfs_ledger_adopt(dfs_t *dfs, uint64_t id)
{
	struct dfs_row   row = dfs_ledger_row(dfs, (struct dfs_account_id){DFS_ROW_USAGE, id});
	struct dfs_delta b = {.row_id = id};
	size_t           bytes = USAGE_BYTES_MAX;
	uint8_t         *buf = id == 0 ? NULL : calloc(1, bytes);
	uint64_t         round = 0, v[ITEM_NUMBER_NR];
	int              rc = buf == NULL ? ENOMEM : dfs_row_get(&row, DAOS_TX_NONE, buf, &bytes);

	if (rc == 0)
		(void)dfs_get_le(buf, &round, 8);
	pthread_mutex_lock(&dfs->ledger->lock);
	for (size_t off = sizeof(round); rc == 0 && off + ITEM_BYTES <= bytes; off += ITEM_BYTES) {
		struct cached_account *k;

		for (size_t i = 0; i < ITEM_NUMBER_NR; i++)
			(void)dfs_get_le(buf + off + i * 8, &v[i], 8);
		if (v[0] != DFS_ROW_DIR && v[0] != DFS_ROW_USER && v[0] != DFS_ROW_GROUP)
			continue;
		k = cached_account_get(dfs->ledger, (struct dfs_account_id){(enum dfs_row_kind)v[0], v[1]});
		rc = k == NULL ? ENOMEM : item_merge(&b, k, (int64_t[]){(int64_t)v[2], (int64_t)v[3]});
	}
	pthread_mutex_unlock(&dfs->ledger->lock);
	if (rc == 0 || rc == ERANGE)
		dfs_delta_commit(dfs, &b, round, NULL);
	dfs_delta_cancel(dfs, &b);
	free(buf);
	return rc == ERANGE ? 0 : rc;
}

void
dfs_ledger_report_if_due(dfs_t *dfs)
{
	struct dfs_ledger *l = dfs->ledger;
	bool               is_due;

	pthread_mutex_lock(&l->lock);
	is_due = l->usage_nr >= REPORT_NR_MAX;
	for (const struct cached_account *k = l->accounts; k != NULL && !is_due; k = k->next)
		is_due = allowance_is_spent(k);
	pthread_mutex_unlock(&l->lock);
	if (is_due)
		(void)account_sync(dfs, NULL);
	if (l->on_unreported != NULL)
		l->on_unreported(l->on_untold_arg);
}

int
dfs_ledger_headroom(dfs_t *dfs, const struct dfs_charge *charge, bool with_owners,
		    struct dfs_headroom ret_headroom[DFS_RESOURCE_NR])
{
	struct dfs_delta b = {0};
	int              rc = with_owners ? dfs_delta_add(dfs, &b, charge, 1) : dirs_add(dfs, &b, charge->dir, nothing);

	pthread_mutex_lock(&dfs->ledger->lock);
	for (unsigned r = 0; r < DFS_RESOURCE_NR; r++) {
		ret_headroom[r] = (struct dfs_headroom){.left = INT64_MAX};
		for (uint32_t i = 0; i < b.nr; i++) {
			const struct cached_account *k = b.items[i].account;

			if (account_remaining(k, r) < ret_headroom[r].left)
				ret_headroom[r] = (struct dfs_headroom){k->stored.limit[r], account_remaining(k, r)};
		}
	}
	pthread_mutex_unlock(&dfs->ledger->lock);
	dfs_delta_cancel(dfs, &b);
	return rc;
}
