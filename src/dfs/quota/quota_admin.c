/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Sets, recounts and reports quotas. While a container has any quota, it counts all files for all users and groups. Setting a limit
 * for a user or group therefore only stores a number. Adding or removing the quota of a directory needs a recount of its tree. The
 * directory's account outlives its quota, without limits, because unlinked open files may still be charged to ancestors through it.
 *
 * Most containers have no quotas, so mounts must not send requests to find out. A new mount sees quotas in the superblock version.
 * A running one gets a notice with the reply to its next change (cont_notice.h). Most see them before that, in a mark that the
 * count leaves in the entries of directories.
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

static bool
has_limit(const struct dfs_account *a)
{
	return a->limit[DFS_BYTES] != DFS_QUOTA_NONE || a->limit[DFS_FILES] != DFS_QUOTA_NONE;
}

/* ---- changing the head ---- */

struct head_change {
	dfs_t                 *dfs;
	struct dfs_ledger_head head;
};

/** Stores the head record. Returns ECANCELED if another client has begun a new round. */
static int
head_tx(daos_handle_t th, void *arg)
{
	struct head_change    *c = arg;
	struct dfs_ledger_head head;
	int                    rc = dfs_head_get(c->dfs, th, &head);

	if (rc == 0 && c->head.round != head.round)
		rc = ECANCELED;
	return rc == 0 ? dfs_head_put(c->dfs, th, &c->head) : rc;
}

/** Sets the state in the head record, unless @round is over. */
static int
state_set(dfs_t *dfs, uint64_t round, enum dfs_ledger_state state)
{
	int rc = dfs_ledger_tx(dfs, head_tx, &(struct head_change){dfs, {round, state}});

	return rc == ECANCELED ? 0 : rc;
}

/** Begins a new round. Its number comes from the clock, so that it is new even if the head record was lost. */
static int
round_begin(dfs_t *dfs, enum dfs_ledger_state state, uint64_t *ret_round)
{
	struct dfs_ledger_head head;
	int                    rc = dfs_head_get(dfs, DAOS_TX_NONE, &head);

	head = (struct dfs_ledger_head){MAX_OF(head.round + 1, plat_realtime_ns()), state};
	*ret_round = head.round;
	if (rc == 0)
		rc = dfs_head_put(dfs, DAOS_TX_NONE, &head);
	return rc == 0 ? mount_resync(dfs) : rc;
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
 * Finds out whether a directory has a quota, and if so links its account to the nearest ancestor with a quota.
 * @param relinked  set if the link was wrong, which means that the ancestor's account lacks this directory's usage
 */
static int
dir_link(dfs_t *dfs, const struct dfs_tree_item *item, bool *relinked, bool *ret_has_quota)
{
	struct dfs_account_setting to = {{DFS_ROW_DIR, dfs_oid2ino(item->entry->oid)}, {DFS_QUOTA_KEEP, DFS_QUOTA_KEEP}, 0};
	struct dfs_account         account;
	int                        rc = dfs_account_get(dfs, DAOS_TX_NONE, to.id, 0, &account);

	if (rc != 0 || !has_limit(&account) || to.id.number == DFS_ROOT_INO)
		return rc == ENOENT ? 0 : rc;
	*ret_has_quota = true;
	rc = dfs_charge_dir(dfs, item->dir->oid, &to.above);
	if (rc != 0 || to.above == account.above)
		return rc;
	*relinked = true;
	return dfs_account_set(dfs, &to);
}

static int
count_one(dfs_t *dfs, const struct dfs_tree_item *item, void *arg)
{
	bool has_quota = false;
	int  rc = mark_set(item, true);

	if (rc == 0 && item->entry != NULL && S_ISDIR(item->entry->mode))
		rc = dir_link(dfs, item, arg, &has_quota);
	return rc != 0 || item->entry == NULL ? rc : dfs_charge_count(item->dir, item->name, item->entry->oid, has_quota);
}

static int
row_remove(dfs_t *dfs, struct dfs_account_id id)
{
	struct dfs_row row = dfs_ledger_row(dfs, id);
	int            rc = dfs_entry_remove(row.oh, DAOS_TX_NONE, row.key);

	return rc == ENOENT ? 0 : rc;
}

/** Removes the account of a directory that no longer has a quota. Runs before a new round begins. */
static int
row_sweep(dfs_t *dfs, dfs_obj_t *super, const char *key, void *arg)
{
	struct dfs_account_id id;
	struct dfs_account    account;
	int                   rc;

	if (!is_account(key, &id) || id.kind != DFS_ROW_DIR || id.number == DFS_ROOT_INO)
		return 0;
	rc = dfs_account_get(dfs, DAOS_TX_NONE, id, 0, &account);
	if ((rc != 0 && rc != ENOENT) || has_limit(&account))
		return rc;
	rc = row_remove(dfs, (struct dfs_account_id){DFS_ROW_PATH, id.number});
	return rc == 0 ? row_remove(dfs, id) : rc;
}

static int
count_all(dfs_t *dfs)
{
	bool     relinked = true;
	uint64_t round = 0;
	int      rc = 0;

	for (unsigned i = 0; rc == 0 && relinked && i < ROUND_NR_MAX; i++) {
		relinked = false;
		rc = dfs_ledger_each_row(dfs, row_sweep, NULL);
		if (rc == 0)
			rc = round_begin(dfs, DFS_LEDGER_COUNTING, &round);
		if (rc == 0)
			rc = tree_walk(&dfs->root, count_one, &relinked);
	}
	if (rc == 0)
		rc = dfs_quota_sync(dfs);
	return rc == 0 && !relinked ? state_set(dfs, round, DFS_LEDGER_COUNTED) : rc;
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
	return relinked ? count_all(dir->dfs) : state_set(dir->dfs, round, DFS_LEDGER_COUNTED);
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

static int
quotas_begin(dfs_t *dfs)
{
	uint64_t round;
	int      rc = dfs_super_version_set(dfs, DFS_SB_VERSION);

	return rc == 0 ? round_begin(dfs, DFS_LEDGER_COUNTING, &round) : rc;
}

int
dfs_quota_recount(dfs_t *dfs)
{
	struct dfs_ledger_head head;
	int                    rc = admin_check(dfs);

	if (rc == 0)
		rc = dfs_head_get(dfs, DAOS_TX_NONE, &head);
	if (rc == 0 && head.state == DFS_LEDGER_COUNTING) /* the first count may have been interrupted */
		rc = clients_tell(dfs);
	if (rc != 0)
		return rc;
	return head.state == DFS_LEDGER_OFF ? ENODATA : count_all(dfs);
}

/* ---- removing all quotas ---- */

static int
row_clear(dfs_t *dfs, dfs_obj_t *super, const char *key, void *arg)
{
	struct dfs_account_id id;

	if (is_account(key, &id) || id.kind == DFS_ROW_PATH)
		return row_remove(dfs, id);
	return id.kind == DFS_ROW_USAGE || id.kind == DFS_ROW_INTENT || id.kind == DFS_ROW_DOOMED ? row_remove(dfs, id) : 0;
}

int
dfs_quota_clear(dfs_t *dfs)
{
	struct dfs_ledger_head head;
	int                    rc = admin_check(dfs);

	if (rc == 0)
		rc = dfs_head_get(dfs, DAOS_TX_NONE, &head);
	if (rc != 0 || head.round == 0) /* the container never had quotas */
		return rc;
	rc = round_begin(dfs, DFS_LEDGER_OFF, &head.round);
	if (rc == 0)
		rc = dfs_ledger_each_row(dfs, row_clear, NULL);
	if (rc == 0)
		rc = tree_walk(&dfs->root, clear_one, NULL);
	if (rc == 0)
		rc = dfs_super_version_set(dfs, DFS_SB_VERSION_LINKS);
	return rc == 0 ? mount_resync(dfs) : rc;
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
	if (rc == 0 && has_limit(&account))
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
	struct dfs_account_setting to;
	dfs_obj_t                 *dir; /**< NULL unless the account belongs to a directory below the root */
	const char                *path;
	struct dfs_ledger_head     head; /**< the head record before the change */
	bool                       had_limit, has_limit;
};

/** Stores new limits. If they need a recount, the head record says "counting" until that recount is done. */
static int
change_store(dfs_t *dfs, struct change *c)
{
	struct dfs_row path_row = dfs_ledger_row(dfs, (struct dfs_account_id){DFS_ROW_PATH, c->to.id.number});
	bool           needs_count = c->dir != NULL && c->had_limit != c->has_limit;
	int            rc = 0;

	if (c->head.state == DFS_LEDGER_OFF) {
		c->to.above = c->dir != NULL ? DFS_ROOT_INO : 0;
		rc = dfs_ledger_each_row(dfs, row_clear, NULL); /* the removal of the last quota may have been interrupted */
		if (rc == 0)
			rc = quotas_begin(dfs);
	} else if (needs_count) {
		rc = dfs_charge_dir(dfs, c->dir->parent_oid, &c->to.above);
		if (rc == 0)
			rc = state_set(dfs, c->head.round, DFS_LEDGER_COUNTING);
	}
	if (rc == 0 && c->dir != NULL)
		rc = dfs_row_put(&path_row, DAOS_TX_NONE, 0, c->path, strlen(c->path));
	if (rc == 0)
		rc = dfs_account_set(dfs, &c->to);
	if (rc == 0 && c->head.state != DFS_LEDGER_COUNTED)
		rc = clients_tell(dfs) ?: count_all(dfs);
	else if (rc == 0 && needs_count)
		rc = count_tree(c->dir, c->head.round);
	return rc == 0 ? mount_resync(dfs) : rc;
}

static int
change_run(dfs_t *dfs, struct change *c)
{
	struct dfs_account account = {0};
	int                rc = dfs_head_get(dfs, DAOS_TX_NONE, &c->head);

	if (rc == 0 && c->head.state != DFS_LEDGER_OFF)
		rc = dfs_account_get(dfs, DAOS_TX_NONE, c->to.id, c->head.round, &account);
	if (rc != 0 && rc != ENOENT)
		return rc;
	c->had_limit = has_limit(&account);
	for (unsigned r = 0; r < DFS_RESOURCE_NR; r++)
		c->has_limit |= (c->to.limit[r] == DFS_QUOTA_KEEP ? account.limit[r] : c->to.limit[r]) != DFS_QUOTA_NONE;
	if (!c->had_limit && !c->has_limit)
		return ENODATA;
	rc = c->has_limit ? EEXIST : dfs_ledger_each_row(dfs, row_has_limit, &c->to.id);
	if (rc == EEXIST)
		return change_store(dfs, c);
	return rc == 0 ? dfs_quota_clear(dfs) : rc;
}

int
dfs_quota_set(dfs_t *dfs, const dfs_quota_owner_t *owner, uint64_t bytes_limit, uint64_t files_limit)
{
	struct change c = {.to.limit = {[DFS_BYTES] = bytes_limit, [DFS_FILES] = files_limit}};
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
		rc = change_run(dfs, &c);
	}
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
	if (!has_limit(&a) && (a.used[DFS_FILES] <= 0 || (id.kind == DFS_ROW_DIR && id.number != DFS_ROOT_INO)))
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
