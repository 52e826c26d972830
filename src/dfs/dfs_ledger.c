/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Accounts are rows of the super object. If each change of a file went there, all mounts would wait for one row. So a mount adds
 * up its changes in memory, and exchanges them for the sum of all when they exceed its allowance, when what it knows is a second
 * old, and before it refuses something. The allowance shrinks with the room that is left, down to nothing.
 *
 * A count of all files begins a new round. What accounts, charges (dfs_charge.c) and mounts have of another round is nothing. So
 * a count needs to stop nobody, and forgets what dead mounts never told.
 *
 * Invariants:
 *   1. What an account has used, plus what mounts have not told, is the sum of the charges of this round that name it.
 *   2. A mount has not told of more than its allowance, but for calls under way.
 *   3. Locks: a file's, then `exchanging`, then `lock`, which is never held during a request.
 */
#include "dfs/dfs_ledger.h"

#include <inttypes.h>
#include <stdatomic.h>
#include "base/hash.h"
#include "platform/platform.h"
#include "ult/ult.h"

#define NUMBER_NR_MAX   6
#define FILE_LOCK_NR    64
#define ALLOWANCE_SHARE 8      /* of the room that is left */
#define RETRY_PAUSE_NS  200000 /* at most, the first time */

static const int64_t allowance_max[DFS_RESOURCE_NR] = {[DFS_BYTES] = 256 << 20, [DFS_FILES] = 256};

/** An account as a mount knows it. It stays until the mount ends. */
struct known {
	struct d_hash_node    node;
	struct known         *next;
	struct dfs_account_id id;
	struct dfs_account    stored;
	uint64_t              asked_ns; /**< when the request for that began; 0: it is not to be believed */
	int64_t               untold[DFS_RESOURCE_NR];
	int64_t               held[DFS_RESOURCE_NR]; /**< for calls under way */
};

struct dfs_booking_item {
	struct known *account;
	int64_t       by[DFS_RESOURCE_NR];
};

struct dfs_ledger {
	_Atomic bool hinted; /**< the container has quotas, or there was a sign of it */
	void (*on_untold)(void *arg);
	void            *on_untold_arg;
	struct ult_mutex file_locks[FILE_LOCK_NR];
	struct ult_mutex exchanging;
	pthread_mutex_t  lock;     /**< of what follows, and of the accounts */
	uint64_t         round;    /**< 0: no quotas */
	uint64_t         asked_ns; /**< as of an account */
	struct d_hash    by_id;
	struct known    *accounts;
};

/** Sparse files can add up to more than any number. */
static int64_t
sum(int64_t a, int64_t b)
{
	int64_t c;

	if (__builtin_add_overflow(a, b, &c) || c == INT64_MIN)
		return b > 0 ? INT64_MAX : -INT64_MAX;
	return c;
}

/* ---- what is stored ---- */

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

struct setting {
	dfs_t                            *dfs;
	const struct dfs_account_setting *to;
};

static int
setting_tx(daos_handle_t th, void *arg)
{
	const struct setting  *s = arg;
	struct dfs_ledger_head head;
	struct dfs_account     account;
	int                    rc = dfs_head_get(s->dfs, th, &head);

	if (rc != 0)
		return rc;
	rc = dfs_account_get(s->dfs, th, s->to->id, head.round, &account);
	if (rc != 0 && rc != ENOENT)
		return rc;
	for (unsigned r = 0; r < DFS_RESOURCE_NR; r++)
		if (s->to->limit[r] != DFS_QUOTA_KEEP)
			account.limit[r] = s->to->limit[r];
	if (s->to->above != 0)
		account.above = s->to->above;
	return account_put(s->dfs, th, s->to->id, head.round, &account);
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

/** Blocks a thread and yields a ULT. */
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

struct patient {
	int (*fn)(daos_handle_t th, void *arg);
	void    *arg;
	unsigned try_nr;
};

static int
patient_try(daos_handle_t th, void *arg)
{
	struct patient *p = arg;

	if (p->try_nr > 0)
		dfs_pause(plat_random() % ((uint64_t)RETRY_PAUSE_NS << MIN_OF(p->try_nr, 10u)));
	p->try_nr++;
	return p->fn(th, p->arg);
}

int
dfs_ledger_tx(dfs_t *dfs, int (*fn)(daos_handle_t th, void *arg), void *arg)
{
	return dfs_tx_run(dfs, patient_try, &(struct patient){fn, arg, 0});
}

/* ---- a mount's ledger ---- */

static bool
has_id(const struct d_hash_node *node, const void *key, size_t key_bytes)
{
	const struct known *k = CONTAINER_OF((struct d_hash_node *)node, struct known, node);
	const uint64_t     *id = key;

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
	ult_mutex_init(&l->exchanging);
	pthread_mutex_init(&l->lock, NULL);
	d_hash_init(&l->by_id, has_id);
	return l;
}

void
dfs_ledger_destroy(struct dfs_ledger *l)
{
	struct known *k;

	if (l == NULL)
		return;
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
dfs_ledger_hint(dfs_t *dfs)
{
	if (!dfs->ledger->hinted)
		dfs->ledger->hinted = true;
}

bool
dfs_may_have_quotas(const dfs_t *dfs)
{
	return dfs->ledger->hinted;
}

void
dfs_quota_watch(dfs_t *dfs, void (*on_untold)(void *arg), void *arg)
{
	dfs->ledger->on_untold = on_untold;
	dfs->ledger->on_untold_arg = arg;
}

/* ---- exchanging ---- */

struct exchange {
	dfs_t             *dfs;
	struct known      *account; /**< NULL: only the round is asked for */
	int64_t            told[DFS_RESOURCE_NR];
	uint64_t           told_round;
	uint64_t           round; /**< from here on what was found */
	struct dfs_account stored;
};

/** Without a transaction nothing is told. */
static int
exchange_tx(daos_handle_t th, void *arg)
{
	struct exchange       *x = arg;
	struct dfs_ledger_head head;
	int                    rc = dfs_head_get(x->dfs, th, &head);

	x->round = head.state == DFS_LEDGER_OFF ? 0 : head.round;
	if (rc != 0 || x->account == NULL || x->round == 0)
		return rc;
	rc = dfs_account_get(x->dfs, th, x->account->id, x->round, &x->stored);
	if (rc == ENOENT && x->account->id.kind == DFS_ROW_DIR && x->account->id.number != DFS_ROOT_INO)
		return 0; /* its quota is removed */
	if (rc != 0 && rc != ENOENT)
		return rc;
	if (daos_handle_is_inval(th) || x->round != x->told_round)
		return 0;
	for (unsigned r = 0; r < DFS_RESOURCE_NR; r++)
		x->stored.used[r] = sum(x->stored.used[r], x->told[r]);
	return account_put(x->dfs, th, x->account->id, x->round, &x->stored);
}

/** With the lock held. */
static void
exchange_learn(struct dfs_ledger *l, const struct exchange *x, uint64_t asked_ns)
{
	for (unsigned r = 0; x->account != NULL && r < DFS_RESOURCE_NR; r++)
		x->account->untold[r] = sum(x->account->untold[r], -x->told[r]);
	for (struct known *k = l->accounts; k != NULL && x->round != l->round; k = k->next) {
		memset(k->untold, 0, sizeof(k->untold));
		k->asked_ns = 0;
	}
	l->round = x->round;
	l->asked_ns = asked_ns;
	l->hinted = x->round != 0;
	if (x->account != NULL) {
		x->account->stored = x->stored;
		x->account->asked_ns = asked_ns;
	}
}

/** Tell an account what it lacks, and learn what it has. Who waited for another's exchange of it may need none. */
static int
exchange(dfs_t *dfs, struct known *account)
{
	struct dfs_ledger *l = dfs->ledger;
	struct exchange    x = {.dfs = dfs, .account = account};
	uint64_t           wanted_ns = plat_now_ns(), asked_ns;
	bool               is_done;
	int                rc = 0;

	dfs_ledger_wait(&l->exchanging);
	asked_ns = plat_now_ns();
	pthread_mutex_lock(&l->lock);
	is_done = (account != NULL ? account->asked_ns : l->asked_ns) > wanted_ns;
	x.told_round = l->round;
	if (account != NULL)
		memcpy(x.told, account->untold, sizeof(x.told));
	pthread_mutex_unlock(&l->lock);
	if (!is_done && (x.told[DFS_BYTES] != 0 || x.told[DFS_FILES] != 0))
		rc = dfs_ledger_tx(dfs, exchange_tx, &x);
	else if (!is_done)
		rc = exchange_tx(DAOS_TX_NONE, &x);
	pthread_mutex_lock(&l->lock);
	if (!is_done && rc == 0)
		exchange_learn(l, &x, asked_ns);
	pthread_mutex_unlock(&l->lock);
	ult_mutex_unlock(&l->exchanging);
	return rc;
}

static bool
is_old(uint64_t asked_ns)
{
	return asked_ns == 0 || plat_now_ns() - asked_ns > DFS_QUOTA_FRESH_NS;
}

int
dfs_ledger_round(dfs_t *dfs, uint64_t seen, uint64_t *ret_round)
{
	struct dfs_ledger *l = dfs->ledger;
	bool               is_due;
	int                rc;

	*ret_round = 0;
	if (!l->hinted)
		return 0;
	pthread_mutex_lock(&l->lock);
	is_due = l->round == 0 || seen > l->round || is_old(l->asked_ns);
	pthread_mutex_unlock(&l->lock);
	rc = is_due ? exchange(dfs, NULL) : 0;
	pthread_mutex_lock(&l->lock);
	*ret_round = l->round;
	pthread_mutex_unlock(&l->lock);
	return rc;
}

int
dfs_quota_sync(dfs_t *dfs)
{
	struct dfs_ledger *l = dfs->ledger;
	int                rc = 0;

	if (!l->hinted)
		return 0;
	pthread_mutex_lock(&l->lock);
	l->asked_ns = 0;
	for (struct known *k = l->accounts; k != NULL && rc == 0; k = k->next) {
		k->asked_ns = 0;
		if (k->untold[DFS_BYTES] == 0 && k->untold[DFS_FILES] == 0)
			continue;
		pthread_mutex_unlock(&l->lock);
		rc = exchange(dfs, k);
		pthread_mutex_lock(&l->lock);
	}
	pthread_mutex_unlock(&l->lock);
	return rc;
}

/* ---- accounts; the first two with the lock held ---- */

static int64_t
left_of(const struct known *k, enum dfs_resource r)
{
	int64_t used = sum(sum(k->stored.used[r], k->untold[r]), k->held[r]);

	return k->stored.limit[r] == 0 ? INT64_MAX : MAX_OF((int64_t)k->stored.limit[r] - MAX_OF(used, 0), 0);
}

static bool
is_due(const struct known *k)
{
	bool due = is_old(k->asked_ns);

	for (unsigned r = 0; r < DFS_RESOURCE_NR; r++) {
		int64_t allowance = MIN_OF(left_of(k, r) / ALLOWANCE_SHARE, allowance_max[r]);

		due |= k->untold[r] > allowance || k->untold[r] < -allowance;
	}
	return due;
}

static int
exchange_if_due(dfs_t *dfs, struct known *k)
{
	bool due;
	int  rc;

	pthread_mutex_lock(&dfs->ledger->lock);
	due = is_due(k);
	pthread_mutex_unlock(&dfs->ledger->lock);
	rc = due ? exchange(dfs, k) : 0;
	return rc == ENOSPC ? 0 : rc; /* it stays to be told: files must be removable from a full pool */
}

static int
known_get(dfs_t *dfs, struct dfs_account_id id, struct known **ret_account)
{
	struct dfs_ledger  *l = dfs->ledger;
	const uint64_t      key[] = {id.kind, id.number};
	struct d_hash_node *node;
	struct known       *k;

	pthread_mutex_lock(&l->lock);
	node = d_hash_find(&l->by_id, key, sizeof(key));
	k = node != NULL ? CONTAINER_OF(node, struct known, node) : calloc(1, sizeof(*k));
	if (node == NULL && k != NULL) {
		k->id = id;
		k->next = l->accounts;
		l->accounts = k;
		(void)!d_hash_insert(&l->by_id, &k->node, key, sizeof(key));
	}
	pthread_mutex_unlock(&l->lock);
	*ret_account = k;
	return k == NULL ? ENOMEM : exchange_if_due(dfs, k);
}

/* ---- bookings ---- */

/** @param ret_account  NULL: not wanted */
static int
item_add(dfs_t *dfs, struct dfs_booking *b, struct dfs_account_id id, const int64_t by[DFS_RESOURCE_NR],
	 struct dfs_account *ret_account)
{
	struct dfs_booking_item *items;
	struct known            *k;
	uint32_t                 i = 0;
	int                      rc = known_get(dfs, id, &k);

	if (rc != 0)
		return rc;
	while (i < b->nr && b->items[i].account != k)
		i++;
	if (i == b->nr) {
		items = realloc(b->items, (b->nr + 1) * sizeof(*items));
		if (items == NULL)
			return ENOMEM;
		b->items = items;
		b->items[b->nr++] = (struct dfs_booking_item){.account = k};
	}
	for (unsigned r = 0; r < DFS_RESOURCE_NR; r++)
		b->items[i].by[r] = sum(b->items[i].by[r], by[r]);
	pthread_mutex_lock(&dfs->ledger->lock);
	if (ret_account != NULL)
		*ret_account = k->stored;
	pthread_mutex_unlock(&dfs->ledger->lock);
	return 0;
}

static int
dirs_add(dfs_t *dfs, struct dfs_booking *b, uint64_t dir, const int64_t by[DFS_RESOURCE_NR])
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
dfs_booking_add(dfs_t *dfs, struct dfs_booking *b, const struct dfs_charge *charge, int sign)
{
	const int64_t bytes = (int64_t)MIN_OF(charge->bytes, (uint64_t)INT64_MAX);
	const int64_t by[DFS_RESOURCE_NR] = {[DFS_BYTES] = sign * bytes, [DFS_FILES] = sign};
	int           rc = item_add(dfs, b, (struct dfs_account_id){DFS_ROW_USER, charge->uid}, by, NULL);

	D_ASSERT(!b->is_held);
	if (rc == 0)
		rc = item_add(dfs, b, (struct dfs_account_id){DFS_ROW_GROUP, charge->gid}, by, NULL);
	return rc == 0 ? dirs_add(dfs, b, charge->dir, by) : rc;
}

/** With the lock held, as the next. */
static void
held_set(struct dfs_booking *b, bool is_held)
{
	for (uint32_t i = 0; i < b->nr && b->is_held != is_held; i++) {
		for (unsigned r = 0; r < DFS_RESOURCE_NR; r++) {
			int64_t *held = &b->items[i].account->held[r], by = MAX_OF(b->items[i].by[r], 0);

			*held = MAX_OF(sum(*held, is_held ? by : -by), 0);
		}
	}
	b->is_held = is_held;
}

static struct known *
first_without_room(const struct dfs_booking *b)
{
	for (uint32_t i = 0; i < b->nr; i++)
		for (unsigned r = 0; r < DFS_RESOURCE_NR; r++)
			if (b->items[i].by[r] > left_of(b->items[i].account, r))
				return b->items[i].account;
	return NULL;
}

int
dfs_booking_hold(dfs_t *dfs, struct dfs_booking *b)
{
	struct known *full, *asked = NULL;

	for (uint32_t tries = 0;; tries++, asked = full) { /* others may have made room, or raised the limit */
		int rc;

		pthread_mutex_lock(&dfs->ledger->lock);
		full = first_without_room(b);
		held_set(b, full == NULL);
		pthread_mutex_unlock(&dfs->ledger->lock);
		if (full == NULL)
			return 0;
		rc = full == asked || tries > b->nr ? EDQUOT : exchange(dfs, full);
		if (rc != 0)
			return rc;
	}
}

void
dfs_booking_cancel(dfs_t *dfs, struct dfs_booking *b)
{
	if (b->is_held) {
		pthread_mutex_lock(&dfs->ledger->lock);
		held_set(b, false);
		pthread_mutex_unlock(&dfs->ledger->lock);
	}
	free(b->items);
	*b = (struct dfs_booking){0};
}

void
dfs_booking_commit(dfs_t *dfs, struct dfs_booking *b, uint64_t round, struct dfs_booking *hold)
{
	struct dfs_ledger *l = dfs->ledger;
	int                rc = 0;

	pthread_mutex_lock(&l->lock);
	for (uint32_t i = 0; i < b->nr && round == l->round; i++)
		for (unsigned r = 0; r < DFS_RESOURCE_NR; r++)
			b->items[i].account->untold[r] = sum(b->items[i].account->untold[r], b->items[i].by[r]);
	held_set(b, false);
	if (hold != NULL)
		held_set(hold, false);
	pthread_mutex_unlock(&l->lock);
	for (uint32_t i = 0; i < b->nr && rc == 0; i++) /* what fails stays to be told */
		rc = exchange_if_due(dfs, b->items[i].account);
	if (l->on_untold != NULL)
		l->on_untold(l->on_untold_arg);
	dfs_booking_cancel(dfs, b);
}

int
dfs_ledger_room(dfs_t *dfs, const struct dfs_charge *charge, bool with_owners, struct dfs_room ret_room[DFS_RESOURCE_NR])
{
	const int64_t      nothing[DFS_RESOURCE_NR] = {0};
	struct dfs_booking b = {0};
	int                rc = with_owners ? dfs_booking_add(dfs, &b, charge, 1) : dirs_add(dfs, &b, charge->dir, nothing);

	pthread_mutex_lock(&dfs->ledger->lock);
	for (unsigned r = 0; r < DFS_RESOURCE_NR; r++) {
		ret_room[r] = (struct dfs_room){.left = INT64_MAX};
		for (uint32_t i = 0; i < b.nr; i++) {
			const struct known *k = b.items[i].account;

			if (left_of(k, r) < ret_room[r].left)
				ret_room[r] = (struct dfs_room){k->stored.limit[r], left_of(k, r)};
		}
	}
	pthread_mutex_unlock(&dfs->ledger->lock);
	dfs_booking_cancel(dfs, &b);
	return rc;
}
