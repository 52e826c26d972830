/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A loan lets the kernel cache the name of a busy directory for a short time, so that a path costs one lookup.
 *
 * dfuse cannot take a name back, because that needs the kernel's lock of the parent. But the kernel checks the mode of the parent
 * before it uses any name in it. So a recall puts the loan in doubt, and drops the parent's attributes. Each path then begins with
 * a GETATTR, which reads the entry again. If the entry has changed, that request waits until the loan has expired.
 */
#include "dfuse/readlease/readlease_internal.h"

#include "dfs/dir/dfs_listing.h"
#include "dfuse/restart/restart.h"
#include "platform/platform.h"

#define LOAN_NS        (50 * NSEC_PER_MSEC)
#define BUSY_LOOKUP_NR 8u                  /* within LOAN_NS */
#define LOAN_NR_MAX    64u                 /* in one directory, since each can cost a request after a recall */
#define PAUSE_NS       (30 * NSEC_PER_SEC) /* without new loans, after a request had to wait for one */

struct readlease_loan {
	d_list_t               link;          /**< in readlease_dir.loans, ordered by ticket */
	struct readlease_name *name;          /**< NULL: the loan is in doubt */
	uint64_t               ticket;        /**< identifies it */
	uint64_t               lookup_ticket; /**< from the last lookup */
	uint64_t               end_ns;
	daos_obj_id_t          oid;
	uid_t                  uid; /**< chmod(2) and rmdir(2) use the owner that the last lookup has brought */
	gid_t                  gid;
	char                   text[DFS_MAX_NAME + 1];
};

static void
loan_free(struct readlease_loan *loan)
{
	if (loan->name != NULL)
		loan->name->loan = NULL;
	d_list_del(&loan->link);
	free(loan);
}

unsigned
readlease_loans_expire(struct readlease_dir *dir, uint64_t now_ns)
{
	struct readlease_loan *loan, *next;
	unsigned               nr = 0;

	d_list_for_each_safe(loan, next, &dir->loans, link) {
		if (loan->end_ns <= now_ns)
			loan_free(loan);
		else
			nr++;
	}
	return nr;
}

/* ---- lending ---- */

static bool
name_is_busy(struct readlease_name *name, uint64_t now_ns)
{
	if (now_ns - name->counted_ns > LOAN_NS) {
		name->counted_ns = now_ns;
		name->lookup_nr = 0;
	}
	return ++name->lookup_nr >= BUSY_LOOKUP_NR;
}

double
readlease_name_lend(struct readlease *rl, struct readlease_name *name, const struct stat *st)
{
	struct readlease_dir  *dir = name->dir->readlease.dir;
	uint64_t               now_ns = plat_boot_ns();
	unsigned               nr = readlease_loans_expire(dir, now_ns);
	struct readlease_loan *loan = name->loan;

	if (now_ns < rl->lends_from_ns || rl->cont->caching.dentry_dir_sec == 0)
		return 0;
	if (loan == NULL) {
		loan = nr < LOAN_NR_MAX && name_is_busy(name, now_ns) ? malloc(sizeof(*loan)) : NULL;
		if (loan == NULL)
			return 0;
		*loan = (struct readlease_loan){.name = name, .ticket = readlease_ticket(rl->cont), .oid = name->oid};
		snprintf(loan->text, sizeof(loan->text), "%s", name->text);
		d_list_add_tail(&loan->link, &dir->loans);
		name->loan = loan;
	}
	loan->lookup_ticket = readlease_ticket(rl->cont);
	loan->uid = st->st_uid;
	loan->gid = st->st_gid;
	loan->end_ns = now_ns + LOAN_NS + READLEASE_REPLY_NS;
	restart_loan_save(rl->d, loan->end_ns);
	return (double)LOAN_NS / NSEC_PER_SEC;
}

/* ---- doubts ---- */

void
readlease_loan_doubt(struct readlease *rl, struct readlease_name *name)
{
	if (name->loan == NULL)
		return;
	name->loan->name = NULL;
	name->loan = NULL;
	readlease_drop_queue(rl, name->dir);
}

/** Returns the first loan in doubt whose ticket is at least @from, or NULL. */
static struct readlease_loan *
doubt_find(const struct dfuse_inode *inode, uint64_t from)
{
	struct readlease_dir  *dir = inode->readlease.dir;
	struct readlease_loan *loan;

	if (dir == NULL || d_list_empty(&dir->loans) || readlease_loans_expire(dir, plat_boot_ns()) == 0)
		return NULL;
	d_list_for_each(loan, &dir->loans, link)
		if (loan->name == NULL && loan->ticket >= from)
			return loan;
	return NULL;
}

bool
readlease_dir_has_doubts(const struct dfuse_inode *dir)
{
	return doubt_find(dir, 0) != NULL;
}

static bool
loan_matches(const struct readlease_loan *loan, daos_obj_id_t oid, uid_t uid, gid_t gid)
{
	return dfs_same_oid(loan->oid, oid) && loan->uid == uid && loan->gid == gid;
}

/** Where possible this reads only the entry, because the targets of the subdirectory may be down. */
static MAY_YIELD bool
entry_is_unchanged(struct readlease *rl, struct dfuse_inode *dir, const struct readlease_loan *loan)
{
	struct dfs_listing *page;
	struct dfuse_inode *inode;
	struct stat         st;
	bool                is_same = false;
	int                 rc = dfs_listing_read_name(dir->obj, loan->text, &page);

	if (rc == 0) {
		const struct dfs_entry *entry = &page->names->entry;

		is_same = page->names->is_whole && !page->names->has_duns && loan_matches(loan, entry->oid, entry->uid, entry->gid);
		dfs_listing_free(page);
	} else if (rc == ENOTSUP && dfuse_lookup(rl->d, dir, loan->text, &inode, &st) == 0) {
		is_same = inode->cont == rl->cont && loan_matches(loan, inode->ie.oid, st.st_uid, st.st_gid);
		dfuse_inode_put(rl->d, inode, 1);
	}
	return is_same;
}

/**
 * A lookup would renew the kernel's owner and ACLs of the subdirectory, which may have no lease of their own. This drops the ACLs.
 * Returns false if the kernel may have got another owner since the last lookup, because no notification corrects that.
 */
static MAY_YIELD bool
subdir_revalidate(struct readlease *rl, const struct readlease_loan *loan)
{
	struct dfuse_ientry *e = dfuse_itable_find(rl->d->itable, rl->cont, loan->oid);
	struct dfuse_inode  *inode;
	bool                 has_same_owner;

	if (e == NULL)
		return true;
	inode = CONTAINER_OF(e, struct dfuse_inode, ie);
	readlease_lock(rl);
	if (inode->readlease.has_told_acl)
		readlease_drop_queue(rl, inode);
	readlease_unlock(rl);
	readlease_flush(rl);
	has_same_owner = inode->readlease.owner_ticket < loan->lookup_ticket;
	dfuse_inode_put(rl->d, inode, 1);
	return has_same_owner;
}

/** The doubt stays unless a lease covers the entry that @reply has read. */
static void
loan_confirm(struct readlease *rl, struct readlease_loan *loan, const struct readlease_reply *reply)
{
	struct readlease_name *name = readlease_name_cache(rl, reply, loan->oid);

	if (name == NULL)
		return;
	if (name->loan == NULL) {
		name->loan = loan;
		loan->name = name;
	} else {
		name->loan->end_ns = MAX_OF(name->loan->end_ns, loan->end_ns);
		loan_free(loan);
	}
}

static MAY_YIELD void
expiry_await(uint64_t end_ns)
{
	uint64_t now_ns = plat_boot_ns();

	if (now_ns < end_ns)
		ult_sleep_ns(end_ns - now_ns);
}

MAY_YIELD bool
readlease_loans_check(struct dfuse_inode *dir)
{
	struct readlease      *rl = readlease_of(dir);
	struct readlease_loan *loan, seen = {0};
	uint64_t               begin = readlease_ticket(dir->cont), end_ns = 0;

	readlease_lock(rl);
	while ((loan = doubt_find(dir, seen.ticket + 1)) != NULL && loan->ticket < begin) {
		struct readlease_reply reply = {dir, seen.text, readlease_ticket(dir->cont)};
		bool                   is_same;

		seen = *loan;
		readlease_unlock(rl);
		is_same = entry_is_unchanged(rl, dir, &seen) && subdir_revalidate(rl, &seen);
		readlease_lock(rl);
		loan = doubt_find(dir, seen.ticket);
		if (loan == NULL || loan->ticket != seen.ticket)
			continue;
		if (is_same) {
			loan_confirm(rl, loan, &reply);
		} else {
			end_ns = MAX_OF(end_ns, loan->end_ns);
			rl->lends_from_ns = end_ns + PAUSE_NS;
		}
	}
	readlease_unlock(rl);
	expiry_await(end_ns);
	return seen.ticket != 0;
}

/* ---- changes by this mount ---- */

/** Moves the loans of a name to @taken. */
static void
loans_take(struct readlease *rl, struct dfuse_inode *dir, const char *text, d_list_t *taken)
{
	struct readlease_loan *loan, *next;

	if (dir->readlease.dir == NULL)
		return;
	d_list_for_each_safe(loan, next, &dir->readlease.dir->loans, link) {
		if (strcmp(loan->text, text) != 0)
			continue;
		if (loan->name != NULL)
			readlease_loan_doubt(rl, loan->name);
		d_list_del(&loan->link);
		d_list_add_tail(&loan->link, taken);
	}
}

/** Gives the loans on @taken another name, or ends them if @inode is NULL. Returns when the last of the ended ones expires. */
static uint64_t
loans_put(struct readlease *rl, d_list_t *taken, struct dfuse_inode *inode, const char *text)
{
	struct readlease_loan *loan, *next;
	uint64_t               end_ns = 0;

	d_list_for_each_safe(loan, next, taken, link) {
		if (inode == NULL || readlease_dir_get(inode) == NULL) {
			end_ns = MAX_OF(end_ns, loan->end_ns);
			loan_free(loan);
			continue;
		}
		loan->ticket = readlease_ticket(rl->cont);
		snprintf(loan->text, sizeof(loan->text), "%s", text);
		d_list_del(&loan->link);
		d_list_add_tail(&loan->link, &inode->readlease.dir->loans);
		readlease_drop_queue(rl, inode);
	}
	return end_ns;
}

void
readlease_loans_remove(struct dfuse_inode *dir, const char *name)
{
	struct readlease *rl = readlease_of(dir);
	D_LIST_HEAD(removed);

	if (rl == NULL)
		return;
	readlease_lock(rl);
	loans_take(rl, dir, name, &removed);
	(void)loans_put(rl, &removed, NULL, NULL);
	readlease_unlock(rl);
}

MAY_YIELD void
readlease_loans_rename(struct dfuse_inode *dir, const char *name, struct dfuse_inode *new_dir, const char *new_name, bool exchanges)
{
	struct readlease *rl = readlease_of(dir);
	uint64_t          moved_ns, replaced_ns;
	D_LIST_HEAD(moved);
	D_LIST_HEAD(replaced);

	if (rl == NULL)
		return;
	readlease_lock(rl);
	loans_take(rl, dir, name, &moved);
	loans_take(rl, new_dir, new_name, &replaced);
	moved_ns = loans_put(rl, &moved, new_dir, new_name);
	replaced_ns = loans_put(rl, &replaced, exchanges ? dir : NULL, name);
	readlease_unlock(rl);
	expiry_await(MAX_OF(moved_ns, exchanges ? replaced_ns : 0)); /* only without memory for their new place */
}
