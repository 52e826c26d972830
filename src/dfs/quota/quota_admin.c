/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Sets, recounts and reports quotas. While a container has any quota, it counts all files for all users and groups. Setting a limit
 * for a user or group therefore only stores a number. Adding or removing the quota of a directory needs a recount of its tree. The
 * directory's account outlives its quota, without limits, because unlinked open files may still be charged to ancestors through it.
 *
 * Most containers have no quotas, so mounts must not send requests to find out. A new mount sees quotas in the superblock version.
 * A running one gets a notice with the reply to its next change (cont_notice.h). Most see them before that, in a mark that the
 * count leaves in the entries of directories.
 *
 * Several commands can run at once. Each step that stores a limit or removes an account is therefore a transaction, which reads
 * what the command has decided by. If that has changed, the command starts again.
 */
#include "dfs/quota/quota_charge.h"

#include "container/cont_client.h"
#include "container/cont_notice.h"
#include "dfs/check/dfs_tree.h"
#include "dfs/quota/quota_intent.h"
#include "platform/platform.h"
#include "security/sec_capas.h"

#define OLD_CACHE_NS (2200 * NSEC_PER_SEC / 1000) /* the kernel and dfuse each cache attributes for a second */
#define ROUND_NR_MAX 3                            /* rounds of one recount */
#define TRY_NR_MAX   100                          /* of one command */

static const enum dfs_row_kind row_kinds[] = {
	[DFS_QUOTA_DIR] = DFS_ROW_DIR, [DFS_QUOTA_USER] = DFS_ROW_USER, [DFS_QUOTA_GROUP] = DFS_ROW_GROUP};

static int
admin_check(dfs_t *dfs)
{
	struct client  *cl = client_current();
	struct dc_cont *cont = dfs == NULL || cl == NULL ? NULL : dc_hdl2cont(cl, dfs->coh);
	bool            may;

	if (cont == NULL)
		return EINVAL;
	may = cont->dc_capas & SEC_CONT_CAPA_SET_ACL;
	dc_cont_put(cont);
	return may ? dfs_write_check(dfs) : EPERM;
}

/** Reports all usage of this mount, and invalidates its cached accounts. */
static int
mount_resync(dfs_t *dfs)
{
	uint64_t round;
	int      rc;

	dfs_ledger_hint(dfs);
	rc = dfs_quota_sync(dfs);
	return rc == 0 ? dfs_ledger_round(dfs, 0, &round) : rc;
}

static bool
is_account(const char *key, struct dfs_account_id *ret_id)
{
	*ret_id = (struct dfs_account_id){(enum dfs_row_kind)key[0], strtoull(key + 1, NULL, 16)};
	return key[0] == DFS_ROW_DIR || key[0] == DFS_ROW_USER || key[0] == DFS_ROW_GROUP;
}

/* ---- changing the head ---- */

/** ECANCELED: another client has changed the head record since it was @seen */
static int
head_require(dfs_t *dfs, daos_handle_t th, const struct dfs_ledger_head *seen)
{
	struct dfs_ledger_head head;
	int                    rc = dfs_head_get(dfs, th, &head);

	return rc == 0 && (head.round != seen->round || head.state != seen->state) ? ECANCELED : rc;
}

/** Returns the head of a new round. Its number comes from the clock, so that it is new even if the head record was lost. */
static struct dfs_ledger_head
head_after(const struct dfs_ledger_head *head, enum dfs_ledger_state state)
{
	return (struct dfs_ledger_head){MAX_OF(head->round + 1, plat_realtime_ns()), state};
}

struct head_change {
	dfs_t                 *dfs;
	struct dfs_ledger_head from, to;
};

static int
head_tx(daos_handle_t th, void *arg)
{
	const struct head_change *c = arg;

	return head_require(c->dfs, th, &c->from) ?: dfs_head_put(c->dfs, th, &c->to);
}

/** Begins the round after @head, which then describes the new one. ECANCELED */
static int
round_begin(dfs_t *dfs, struct dfs_ledger_head *head, enum dfs_ledger_state state)
{
	struct head_change c = {dfs, *head, head_after(head, state)};

	*head = c.to;
	return dfs_ledger_tx(dfs, head_tx, &c) ?: mount_resync(dfs);
}

/** Declares the count of @round complete, unless that round is over. */
static int
count_end(dfs_t *dfs, uint64_t round)
{
	int rc = dfs_ledger_tx(dfs, head_tx, &(struct head_change){dfs, {round, DFS_LEDGER_COUNTING}, {round, DFS_LEDGER_COUNTED}});

	return rc == ECANCELED ? 0 : rc;
}

/* ---- walking the tree ---- */

/** Sets or clears a directory's quota mark. Writes only that byte, because the byte before it says whether there is an ACL. */
static int
mark_set(const struct dfs_tree_item *item, bool is_marked)
{
	daos_handle_t oh;
	uint8_t       byte = is_marked ? DFS_SIZE_QUOTA >> 8 : 0;
	daos_recx_t   recx;
	d_iov_t       dkey, iov;
	d_sg_list_t   sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_iod_t    iod = {.iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 1, .iod_recxs = &recx};
	int           rc;

	if (item->entry == NULL || !S_ISDIR(item->entry->mode) || dfs_entry_has_quota_mark(item->entry) == is_marked)
		return 0;
	rc = daos_der2errno(dfs_holder_open(item->dir->dfs->coh, item->dir->oid, DAOS_OO_RW, &oh));
	if (rc != 0)
		return rc;
	dfs_field_extent(DFS_F_SIZE, &recx);
	recx = (daos_recx_t){.rx_idx = recx.rx_idx + 1, .rx_nr = 1};
	d_iov_set(&dkey, (char *)item->name, strlen(item->name));
	d_iov_set(&iod.iod_name, DFS_INODE_AKEY, strlen(DFS_INODE_AKEY));
	d_iov_set(&iov, &byte, 1);
	rc = daos_der2errno(dfs_quiet_update(oh, DAOS_TX_NONE, DAOS_COND_AKEY_UPDATE, &dkey, 1, &iod, &sgl));
	daos_obj_close(oh, NULL);
	return rc == ENOENT ? 0 : rc;
}

/** Like dfs_tree_each(), but begins with @top itself, as an entry of its parent or of the super object. */
static int
tree_walk(dfs_obj_t *top, dfs_tree_cb_t cb, void *arg)
{
	dfs_obj_t        parent = {.dfs = top->dfs, .oid = top->parent_oid, .mode = S_IFDIR};
	struct dfs_entry entry;
	int              rc = dfs_parent_open(top->dfs, top, false, &parent.oh);

	if (rc != 0)
		return rc;
	rc = dfs_obj_entry(top, parent.oh, top->name, &entry);
	if (rc == 0)
		rc = cb(top->dfs, &(struct dfs_tree_item){.dir = &parent, .name = top->name, .entry = &entry}, arg);
	daos_obj_close(parent.oh, NULL);
	return rc == 0 ? dfs_tree_each(top->dfs, top, cb, arg) : rc;
}

static int
mark_one(dfs_t *dfs, const struct dfs_tree_item *item, void *arg)
{
	return mark_set(item, true);
}

static int
clear_one(dfs_t *dfs, const struct dfs_tree_item *item, void *arg)
{
	int rc = item->entry == NULL ? ENOENT : dfs_row_remove(dfs, DFS_ROW_CHARGE, dfs_oid2ino(item->entry->oid));

	return rc == 0 || rc == ENOENT ? mark_set(item, false) : rc;
}

/* ---- counting ---- */

/**
 * If a directory has a quota, this links its account to the nearest ancestor with a quota.
 * @param relinked  set if the link was wrong, which means that the ancestor's account lacks this directory's usage
 */
static int
dir_link(dfs_t *dfs, const struct dfs_tree_item *item, bool *relinked)
{
	struct dfs_account_setting to = {{DFS_ROW_DIR, dfs_oid2ino(item->entry->oid)}, {DFS_QUOTA_KEEP, DFS_QUOTA_KEEP}, 0};
	struct dfs_account         account;
	int                        rc = dfs_account_get(dfs, DAOS_TX_NONE, to.id, 0, &account);

	if (rc != 0 || !dfs_account_has_limit(&account) || to.id.number == DFS_ROOT_INO)
		return rc == ENOENT ? 0 : rc;
	rc = dfs_charge_dir(dfs, item->dir->oid, &to.above);
	if (rc != 0 || to.above == account.above)
		return rc;
	*relinked = true;
	return dfs_account_set(dfs, &to);
}

static int
count_one(dfs_t *dfs, const struct dfs_tree_item *item, void *arg)
{
	int rc = mark_set(item, true);

	if (rc == 0 && item->entry != NULL && S_ISDIR(item->entry->mode))
		rc = dir_link(dfs, item, arg);
	return rc != 0 || item->entry == NULL ? rc : dfs_charge_count(item->dir, item->name, item->entry->oid);
}

struct row_removal {
	dfs_t                        *dfs;
	struct dfs_account_id         id;
	const struct dfs_ledger_head *head; /* for clear_tx() */
};

static int
sweep_tx(daos_handle_t th, void *arg)
{
	const struct row_removal *r = arg;
	struct dfs_account        account;
	int                       rc = dfs_account_get(r->dfs, th, r->id, 0, &account);

	if ((rc != 0 && rc != ENOENT) || dfs_account_has_limit(&account))
		return rc;
	return dfs_ledger_punch(r->dfs, th, (struct dfs_account_id){DFS_ROW_PATH, r->id.number})
		       ?: dfs_ledger_punch(r->dfs, th, r->id);
}

/** Removes the account of a directory that no longer has a quota. Runs before a new round begins. */
static int
row_sweep(dfs_t *dfs, dfs_obj_t *super, const char *key, void *arg)
{
	struct row_removal r = {dfs};

	if (!is_account(key, &r.id) || r.id.kind != DFS_ROW_DIR || r.id.number == DFS_ROOT_INO)
		return 0;
	return dfs_ledger_tx(dfs, sweep_tx, &r);
}

/** Does nothing if another client has removed all quotas. */
static int
count_all(dfs_t *dfs)
{
	struct dfs_ledger_head head = {0};
	bool                   relinked = true;
	int                    rc = 0;

	for (unsigned i = 0; rc == 0 && relinked && i < ROUND_NR_MAX; i++) {
		relinked = false;
		rc = dfs_ledger_each_row(dfs, row_sweep, NULL) ?: ECANCELED;
		for (unsigned nr = 0; rc == ECANCELED && nr < TRY_NR_MAX; nr++) {
			rc = dfs_head_get(dfs, DAOS_TX_NONE, &head);
			if (rc != 0 || head.state == DFS_LEDGER_OFF)
				return rc;
			rc = round_begin(dfs, &head, DFS_LEDGER_COUNTING);
		}
		if (rc == 0)
			rc = tree_walk(&dfs->root, count_one, &relinked);
	}
	if (rc == 0)
		rc = dfs_quota_sync(dfs);
	return rc == 0 && !relinked ? count_end(dfs, head.round) : rc;
}

/** Recounts the tree of @dir within @round, after the directory gained or lost its quota. */
static int
count_tree(dfs_obj_t *dir, uint64_t round)
{
	bool relinked = false;
	int  rc = mount_resync(dir->dfs);

	if (rc == 0)
		rc = tree_walk(dir, count_one, &relinked);
	if (rc == 0)
		rc = dfs_quota_sync(dir->dfs);
	if (rc != 0)
		return rc;
	return relinked ? count_all(dir->dfs) : count_end(dir->dfs, round);
}

/** Clients of release 3 get no notices. They see the marks when their cached attributes have expired. */
static int
old_clients_tell(dfs_t *dfs)
{
	int rc = tree_walk(&dfs->root, mark_one, NULL);

	dfs_pause(OLD_CACHE_NS);
	return rc;
}

/** After this, each change of a file either is stored before the count begins, or tells its client of the quotas. */
static int
clients_tell(dfs_t *dfs)
{
	int rc = client_run(dc_cont_notify, &dfs->coh, sizeof(dfs->coh), NULL);

	return rc == -DER_INVAL ? old_clients_tell(dfs) : daos_der2errno(rc);
}

/** Makes all mounts charge their files, and counts the existing ones. */
static int
count_first(dfs_t *dfs)
{
	return dfs_super_version_set(dfs, DFS_SB_VERSION) ?: clients_tell(dfs) ?: count_all(dfs);
}

int
dfs_quota_recount(dfs_t *dfs)
{
	struct dfs_ledger_head head;
	int                    rc = admin_check(dfs);

	if (rc == 0)
		rc = dfs_head_get(dfs, DAOS_TX_NONE, &head);
	if (rc != 0)
		return rc;
	if (head.state == DFS_LEDGER_COUNTING) /* the first count may have been interrupted */
		return count_first(dfs);
	return head.state == DFS_LEDGER_OFF ? ENODATA : count_all(dfs);
}

/* ---- removing all quotas ---- */

static int
clear_tx(daos_handle_t th, void *arg)
{
	const struct row_removal *r = arg;

	return head_require(r->dfs, th, r->head) ?: dfs_ledger_punch(r->dfs, th, r->id);
}

/** @param head  says that quotas are off. ECANCELED: it has changed */
static int
row_clear(dfs_t *dfs, dfs_obj_t *super, const char *key, void *head)
{
	struct row_removal r = {dfs, .head = head};

	if (is_account(key, &r.id) || r.id.kind == DFS_ROW_PATH || r.id.kind == DFS_ROW_USAGE || r.id.kind == DFS_ROW_INTENT ||
	    r.id.kind == DFS_ROW_DOOMED)
		return dfs_ledger_tx(dfs, clear_tx, &r);
	return 0;
}

/** Removes accounts, charges and marks, after @head has turned quotas off. */
static int
remains_clear(dfs_t *dfs, struct dfs_ledger_head head)
{
	int rc = dfs_ledger_each_row(dfs, row_clear, &head);

	if (rc == ECANCELED) /* a later command has taken over */
		return mount_resync(dfs);
	if (rc == 0)
		rc = tree_walk(&dfs->root, clear_one, NULL);
	if (rc == 0)
		rc = dfs_super_version_set(dfs, DFS_SB_VERSION_LINKS);
	if (rc == 0)
		rc = dfs_head_get(dfs, DAOS_TX_NONE, &head);
	if (rc == 0 && head.state != DFS_LEDGER_OFF) /* the last steps may have undone the count for a new quota */
		rc = count_first(dfs);
	return rc == 0 ? mount_resync(dfs) : rc;
}

int
dfs_quota_clear(dfs_t *dfs)
{
	struct dfs_ledger_head head;
	int                    rc = admin_check(dfs) ?: ECANCELED;

	for (unsigned nr = 0; rc == ECANCELED && nr < TRY_NR_MAX; nr++) {
		rc = dfs_head_get(dfs, DAOS_TX_NONE, &head);
		if (rc == 0 && head.round != 0) /* otherwise the container never had quotas */
			rc = round_begin(dfs, &head, DFS_LEDGER_OFF) ?: remains_clear(dfs, head);
	}
	return rc;
}

/** Returns EEXIST if the row is an account with a limit, other than the account @but. */
static int
row_has_limit(dfs_t *dfs, dfs_obj_t *super, const char *key, void *but)
{
	const struct dfs_account_id *other = but;
	struct dfs_account_id        id;
	struct dfs_account           account;
	int                          rc;

	if (!is_account(key, &id) || (id.kind == other->kind && id.number == other->number))
		return 0;
	rc = dfs_account_get(dfs, DAOS_TX_NONE, id, 0, &account);
	if (rc == 0 && dfs_account_has_limit(&account))
		return EEXIST;
	return rc == ENOENT ? 0 : rc;
}

/* ---- setting ---- */

/** Finds the account of @owner. @param ret_dir  the open directory, which the caller releases; NULL for a user or group */
static int
owner_find(dfs_t *dfs, const dfs_quota_owner_t *owner, struct dfs_account_id *ret_id, dfs_obj_t **ret_dir)
{
	int rc;

	*ret_dir = NULL;
	if (owner == NULL || (unsigned)owner->dqo_kind >= ARRAY_NR(row_kinds))
		return EINVAL;
	*ret_id = (struct dfs_account_id){row_kinds[owner->dqo_kind], owner->dqo_id};
	if (owner->dqo_kind != DFS_QUOTA_DIR)
		return 0;
	rc = dfs_lookup(dfs, owner->dqo_path, O_RDONLY, ret_dir, NULL, NULL);
	if (rc == 0)
		ret_id->number = dfs_oid2ino((*ret_dir)->oid);
	return rc;
}

/** A change of one account's limits. */
struct change {
	dfs_t                     *dfs;
	struct dfs_account_setting to;
	dfs_obj_t                 *dir; /**< NULL unless the account belongs to a directory below the root */
	const char                *path;
	struct dfs_ledger_head     head, next; /**< the head record before and after the change */
};

/** Writes the head record even if it stays the same, so that this conflicts with the beginning of a round. */
static int
change_tx(daos_handle_t th, void *arg)
{
	const struct change *c = arg;
	struct dfs_row       path_row = dfs_ledger_row(c->dfs, (struct dfs_account_id){DFS_ROW_PATH, c->to.id.number});
	int                  rc = head_require(c->dfs, th, &c->head) ?: dfs_account_change(c->dfs, th, &c->to);

	if (rc == 0 && c->dir != NULL)
		rc = dfs_row_put(&path_row, th, 0, c->path, strlen(c->path));
	return rc != 0 ? rc : dfs_head_put(c->dfs, th, &c->next);
}

/** Stores new limits. If they need a recount, the head record says "counting" until that recount is done. ECANCELED */
static int
change_store(dfs_t *dfs, struct change *c, bool needs_count)
{
	int rc = 0;

	c->next = c->head;
	if (c->head.state != DFS_LEDGER_COUNTED)
		c->next = head_after(&c->head, DFS_LEDGER_COUNTING);
	else if (needs_count)
		c->next.state = DFS_LEDGER_COUNTING;
	c->to.above = 0;
	if (c->head.state == DFS_LEDGER_OFF) {
		c->to.above = c->dir != NULL ? DFS_ROOT_INO : 0;
		rc = dfs_ledger_each_row(dfs, row_clear, &c->head); /* the removal of the last quota may have been interrupted */
		if (rc == 0)
			rc = dfs_super_version_set(dfs, DFS_SB_VERSION);
	} else if (needs_count) {
		rc = dfs_charge_dir(dfs, c->dir->parent_oid, &c->to.above);
	}
	if (rc == 0)
		rc = dfs_ledger_tx(dfs, change_tx, c);
	if (rc == 0 && c->head.state != DFS_LEDGER_COUNTED)
		rc = count_first(dfs);
	else if (rc == 0 && needs_count)
		rc = count_tree(c->dir, c->head.round);
	return rc == 0 ? mount_resync(dfs) : rc;
}

static bool
leaves_limit(const struct change *c, const struct dfs_account *account)
{
	for (unsigned r = 0; r < DFS_RESOURCE_NR; r++)
		if ((c->to.limit[r] == DFS_QUOTA_KEEP ? account->limit[r] : c->to.limit[r]) != DFS_QUOTA_NONE)
			return true;
	return false;
}

/**
 * Turns quotas off, unless a limit remains (EEXIST). The search is outside of @th, or reports of usage would restart it. That is
 * safe, because whoever stores a limit writes the head record, which @th has read. ECANCELED
 */
static int
last_tx(daos_handle_t th, void *arg)
{
	struct change     *c = arg;
	struct dfs_account account;
	int                rc = head_require(c->dfs, th, &c->head);

	if (rc == 0)
		rc = dfs_account_get(c->dfs, DAOS_TX_NONE, c->to.id, 0, &account);
	if (rc != 0 && rc != ENOENT)
		return rc;
	if (leaves_limit(c, &account))
		return ECANCELED;
	c->next = head_after(&c->head, DFS_LEDGER_OFF);
	return dfs_ledger_each_row(c->dfs, row_has_limit, &c->to.id) ?: dfs_head_put(c->dfs, th, &c->next);
}

/** ECANCELED: try again */
static int
change_try(dfs_t *dfs, struct change *c)
{
	struct dfs_account account = {0};
	bool               gets_limit;
	int                rc = dfs_head_get(dfs, DAOS_TX_NONE, &c->head);

	if (rc == 0 && c->head.state != DFS_LEDGER_OFF)
		rc = dfs_account_get(dfs, DAOS_TX_NONE, c->to.id, c->head.round, &account);
	if (rc != 0 && rc != ENOENT)
		return rc;
	gets_limit = leaves_limit(c, &account);
	if (!dfs_account_has_limit(&account) && !gets_limit)
		return ENODATA;
	rc = gets_limit ? EEXIST : dfs_ledger_tx(dfs, last_tx, c);
	if (rc == EEXIST)
		return change_store(dfs, c, c->dir != NULL && dfs_account_has_limit(&account) != gets_limit);
	return rc ?: mount_resync(dfs) ?: remains_clear(dfs, c->next);
}

int
dfs_quota_set(dfs_t *dfs, const dfs_quota_owner_t *owner, uint64_t bytes_limit, uint64_t files_limit)
{
	struct change c = {dfs, .to.limit = {[DFS_BYTES] = bytes_limit, [DFS_FILES] = files_limit}};
	dfs_obj_t    *dir = NULL;
	int           rc = admin_check(dfs);

	for (unsigned r = 0; rc == 0 && r < DFS_RESOURCE_NR; r++)
		rc = c.to.limit[r] > INT64_MAX && c.to.limit[r] != DFS_QUOTA_KEEP ? EINVAL : 0;
	if (rc == 0)
		rc = owner_find(dfs, owner, &c.to.id, &dir);
	if (rc == 0 && dir != NULL && !S_ISDIR(dir->mode))
		rc = ENOTDIR;
	if (rc == 0) {
		c.dir = c.to.id.number == DFS_ROOT_INO ? NULL : dir;
		c.path = owner->dqo_path;
		rc = ECANCELED;
	}
	for (unsigned nr = 0; rc == ECANCELED && nr < TRY_NR_MAX; nr++)
		rc = change_try(dfs, &c);
	if (dir != NULL)
		(void)dfs_release(dir);
	return rc;
}

/* ---- reporting ---- */

struct report {
	struct dfs_ledger_head head;
	dfs_quota_cb_t         cb;
	void                  *arg;
};

static int
path_get(dfs_t *dfs, uint64_t dir, char ret_path[DFS_MAX_PATH])
{
	struct dfs_row row = dfs_ledger_row(dfs, (struct dfs_account_id){DFS_ROW_PATH, dir});
	size_t         bytes = DFS_MAX_PATH - 1;
	int            rc = dir == DFS_ROOT_INO ? ENOENT : dfs_row_get(&row, DAOS_TX_NONE, ret_path, &bytes);

	if (rc == 0)
		ret_path[bytes] = '\0';
	else
		snprintf(ret_path, DFS_MAX_PATH, "%s", dir == DFS_ROOT_INO ? "/" : "?");
	return rc == ENOENT || rc == ERANGE ? 0 : rc;
}

static int
account_report(dfs_t *dfs, const struct report *r, struct dfs_account_id id, const struct dfs_account *a)
{
	char        path[DFS_MAX_PATH];
	dfs_quota_t q = {.dq_owner = {id.kind == DFS_ROW_USER ? DFS_QUOTA_USER : DFS_QUOTA_GROUP, (uint32_t)id.number, NULL},
			 .dq_bytes = (uint64_t)MAX_OF(a->used[DFS_BYTES], 0),
			 .dq_bytes_limit = a->limit[DFS_BYTES],
			 .dq_files = (uint64_t)MAX_OF(a->used[DFS_FILES], 0),
			 .dq_files_limit = a->limit[DFS_FILES],
			 .dq_counted = r->head.state == DFS_LEDGER_COUNTED};
	int         rc = 0;

	if (id.kind == DFS_ROW_DIR) {
		q.dq_owner = (dfs_quota_owner_t){DFS_QUOTA_DIR, 0, path};
		rc = path_get(dfs, id.number, path);
	}
	return rc == 0 ? r->cb(&q, r->arg) : rc;
}

static int
row_report(dfs_t *dfs, dfs_obj_t *super, const char *key, void *arg)
{
	const struct report  *r = arg;
	struct dfs_account_id id;
	struct dfs_account    a;
	int                   rc = is_account(key, &id) ? dfs_account_get(dfs, DAOS_TX_NONE, id, r->head.round, &a) : ENOENT;

	if (rc != 0)
		return rc == ENOENT ? 0 : rc;
	if (!dfs_account_has_limit(&a) && (a.used[DFS_FILES] <= 0 || (id.kind == DFS_ROW_DIR && id.number != DFS_ROOT_INO)))
		return 0;
	return account_report(dfs, r, id, &a);
}

static int
owner_report(dfs_t *dfs, const struct report *r, const dfs_quota_owner_t *owner)
{
	struct dfs_account_id id;
	struct dfs_account    a;
	dfs_obj_t            *obj;
	int                   rc = owner_find(dfs, owner, &id, &obj);

	if (obj != NULL) {
		rc = dfs_charge_dir(dfs, obj->oid, &id.number);
		(void)dfs_release(obj);
	}
	for (unsigned depth = 0; rc == 0; depth++) {
		rc = dfs_account_get(dfs, DAOS_TX_NONE, id, r->head.round, &a);
		if (rc == 0 || rc == ENOENT)
			rc = account_report(dfs, r, id, &a);
		if (id.kind != DFS_ROW_DIR || (id.number = dfs_account_above(id.number, &a, depth)) == 0)
			break;
	}
	return rc;
}

int
dfs_quota_report(dfs_t *dfs, const dfs_quota_owner_t *owner, dfs_quota_cb_t cb, void *arg)
{
	struct report r = {.cb = cb, .arg = arg};
	int           rc = dfs == NULL || cb == NULL ? EINVAL : dfs_quota_sync(dfs);

	if (rc == 0)
		rc = dfs_head_get(dfs, DAOS_TX_NONE, &r.head);
	if (rc == 0 && r.head.state == DFS_LEDGER_OFF)
		rc = ENODATA;
	if (rc != 0)
		return rc;
	dfs_ledger_hint(dfs);
	rc = dfs_quota_recover(dfs);
	if (rc != 0)
		D_WARN("the usage of quotas may lack the last changes of other clients: %s\n", strerror(rc));
	return owner == NULL ? dfs_ledger_each_row(dfs, row_report, &r) : owner_report(dfs, &r, owner);
}
