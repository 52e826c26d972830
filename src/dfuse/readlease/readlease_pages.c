/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Mappings, sendfile(2) and splice(2) use the pages of an open file without asking for its attributes. So the lease of the file's
 * object covers these pages: a recall drops them, and the next page fault gets the lease back first.
 *
 * An open file that has no lease is *watched*. A task asks for its attributes until it has one, and tells the kernel of changes.
 */
#include "dfuse/readlease/readlease_internal.h"

#include "platform/platform.h"

#define WATCH_NS       NSEC_PER_SEC
#define POLL_MIN_NS    (50 * NSEC_PER_USEC)
#define POLL_MAX_NS    (5 * NSEC_PER_MSEC)
#define BLOCKED_NS     (500 * NSEC_PER_MSEC) /* a read that holds up a recall for so long may itself be waiting for it */
#define LEASE_PAUSE_NS (20 * NSEC_PER_MSEC)
#define LEASE_TRY_NR   12 /* longer than a target refuses the lease of a file after many recalls */
#define HELPER_NR_MAX  4  /* the other helper threads stay free for attributes, which never wait for an engine */

/** Returns a reference, or NULL if @inode is being freed. This releases the lock for a moment. */
static struct dfuse_inode *
inode_hold(struct readlease *rl, const struct dfuse_inode *inode)
{
	daos_obj_id_t        oid = inode->ie.oid;
	struct dfuse_ientry *e;

	readlease_unlock(rl);
	e = dfuse_itable_find(rl->d->itable, rl->cont, oid);
	readlease_lock(rl);
	return e == NULL ? NULL : CONTAINER_OF(e, struct dfuse_inode, ie);
}

/* ---- watching ---- */

void
readlease_pages_watch(struct readlease *rl, struct dfuse_inode *inode)
{
	if (inode->may_be_mapped && d_list_empty(&inode->readlease.watch_link))
		d_list_add_tail(&inode->readlease.watch_link, &rl->watched);
}

/** The caller holds the lock. A file that this mount has changed since @ticket waits, so that a writer pays nothing. */
static MAY_YIELD void
watched_check(struct readlease *rl, struct dfuse_inode *inode, uint64_t ticket)
{
	if (!inode->may_be_mapped || rl->until_ns == 0 || inode->readlease.change_ticket > ticket) {
		readlease_pages_watch(rl, inode);
		return;
	}
	inode = inode_hold(rl, inode);
	if (inode == NULL)
		return;
	readlease_unlock(rl);
	if (dfuse_pages_follow(rl->d, inode) == 0 && !readlease_has_object(inode))
		readlease_pages_used(inode);
	dfuse_inode_put(rl->d, inode, 1);
	readlease_lock(rl);
}

static MAY_YIELD void
watcher_run(void *arg)
{
	struct readlease   *rl = arg;
	struct dfuse_inode *inode;
	d_list_t            round;

	d_list_init(&round);
	for (bool goes_on = true; goes_on;) {
		uint64_t ticket = readlease_ticket(rl->cont);

		if (!dfuse_pause(WATCH_NS) || dfuse_cont_is_stale(rl->cont))
			return;
		readlease_lock(rl);
		d_list_splice_tail(&rl->watched, &round);
		while ((inode = d_list_first(&round, struct dfuse_inode, readlease.watch_link)) != NULL) {
			d_list_del(&inode->readlease.watch_link);
			watched_check(rl, inode, ticket);
		}
		goes_on = rl->has_watcher = !d_list_empty(&rl->watched);
		readlease_unlock(rl);
	}
}

/** The caller holds the lock. Without memory, the next renewal tries again. */
static void
watcher_start(struct readlease *rl)
{
	if (!rl->has_watcher && !d_list_empty(&rl->watched))
		rl->has_watcher = dfuse_aside(watcher_run, rl) == 0;
}

void
readlease_pages_used(struct dfuse_inode *inode)
{
	struct readlease *rl = readlease_of(inode);

	if (rl == NULL || !inode->may_be_mapped || inode->gone_set || readlease_attrs_state(inode) != READLEASE_ATTRS_UNLEASED)
		return;
	readlease_lock(rl);
	readlease_pages_watch(rl, inode);
	watcher_start(rl);
	readlease_unlock(rl);
}

/* ---- filling ---- */

static bool
needs_lease(struct readlease *rl, const struct dfuse_inode *inode)
{
	bool needs;

	readlease_lock(rl);
	needs = rl->until_ns != 0 && d_list_empty(&inode->readlease.object.link);
	readlease_unlock(rl);
	return needs && !inode->readlease.fills_unleased && !inode->gone_set;
}

MAY_YIELD void
readlease_pages_lease(struct dfuse_inode *inode)
{
	struct readlease *rl = readlease_of(inode);

	for (unsigned nr = 0; rl != NULL && needs_lease(rl, inode); nr++)
		if (nr == LEASE_TRY_NR || (nr > 0 && !dfuse_pause(LEASE_PAUSE_NS)) ||
		    dfuse_inode_stat(inode, &(struct stat){0}) != 0) {
			inode->readlease.fills_unleased = true;
			break;
		}
	readlease_pages_used(inode);
}

/* ---- recalls ---- */

void
readlease_pages_recall(struct readlease *rl, struct dfuse_inode *inode)
{
	struct readlease_inode *lease = &inode->readlease;

	lease->fills_unleased = false;
	if (!inode->may_be_mapped || !dfuse_pages_exist(inode))
		return;
	if (lease->pages == READLEASE_PAGES_KEPT) {
		d_list_add_tail(&lease->pages_link, &rl->page_drops);
		lease->pages = READLEASE_PAGES_RECALLED;
		lease->recalled_ns = plat_now_ns();
	} else if (lease->pages == READLEASE_PAGES_DROPPING) {
		lease->pages = READLEASE_PAGES_RECALLED_AGAIN;
	}
}

/** The caller holds the lock. */
static struct dfuse_inode *
recalled_find(struct readlease *rl)
{
	struct dfuse_inode *inode;

	d_list_for_each(inode, &rl->page_drops, readlease.pages_link)
		if (inode->readlease.pages == READLEASE_PAGES_RECALLED)
			return inode;
	return NULL;
}

/** The caller holds the lock, and a reference, which this takes. */
static MAY_YIELD void
recalled_drop(struct readlease *rl, struct dfuse_inode *inode)
{
	readlease_unlock(rl);
	if (!dfuse_has_ended())
		dfuse_pages_drop(rl->d, inode, 0);
	readlease_lock(rl);
	if (inode->readlease.pages == READLEASE_PAGES_DROPPING) {
		inode->readlease.pages = READLEASE_PAGES_KEPT;
		d_list_del(&inode->readlease.pages_link);
	} else if (inode->readlease.pages == READLEASE_PAGES_RECALLED_AGAIN) {
		inode->readlease.pages = READLEASE_PAGES_RECALLED;
		inode->readlease.recalled_ns = plat_now_ns();
	}
	readlease_unlock(rl);
	dfuse_inode_put(rl->d, inode, 1);
	readlease_lock(rl);
}

static MAY_YIELD void
dropper_run(void *arg)
{
	struct readlease   *rl = arg;
	struct dfuse_inode *inode;

	readlease_lock(rl);
	while ((inode = recalled_find(rl)) != NULL) {
		inode->readlease.pages = READLEASE_PAGES_DROPPING;
		inode = inode_hold(rl, inode);
		if (inode != NULL)
			recalled_drop(rl, inode);
	}
	rl->dropper_nr--;
	readlease_unlock(rl);
}

void
readlease_pages_inherit(struct dfuse_inode *inode)
{
	struct readlease *rl = readlease_of(inode);

	if (rl == NULL || !inode->may_be_mapped)
		return;
	readlease_pages_used(inode);
	readlease_lock(rl);
	readlease_pages_recall(rl, inode);
	if (rl->dropper_nr < HELPER_NR_MAX && dfuse_aside(dropper_run, rl) == 0)
		rl->dropper_nr++;
	readlease_unlock(rl);
}

/** The kernel cannot drop a page that is being read or written. That request may wait for a client which waits for our recall. */
static bool
drop_may_deadlock(const struct readlease_inode *lease)
{
	return lease->change_nr > 0 || (lease->fill_nr > 0 && plat_now_ns() - lease->recalled_ns > BLOCKED_NS);
}

/** The caller holds the lock. Is there a drop that will end by itself? */
static bool
drops_proceed(struct readlease *rl)
{
	struct dfuse_inode *inode;
	uint32_t            blocked_nr = 0;
	bool                proceeds = false;

	d_list_for_each(inode, &rl->page_drops, readlease.pages_link) {
		if (!drop_may_deadlock(&inode->readlease))
			proceeds = true;
		else if (inode->readlease.pages != READLEASE_PAGES_RECALLED)
			blocked_nr++;
	}
	return proceeds && blocked_nr < HELPER_NR_MAX;
}

MAY_YIELD void
readlease_pages_flush(struct readlease *rl)
{
	for (uint64_t pause_ns = POLL_MIN_NS;; pause_ns = MIN_OF(pause_ns + pause_ns / 2, POLL_MAX_NS)) {
		bool waits;

		readlease_lock(rl);
		watcher_start(rl);
		if (rl->dropper_nr < HELPER_NR_MAX && recalled_find(rl) != NULL && dfuse_aside(dropper_run, rl) == 0)
			rl->dropper_nr++;
		waits = rl->until_ns != 0 && drops_proceed(rl);
		readlease_unlock(rl);
		if (!waits || !dfuse_pause(pause_ns))
			return;
	}
}
