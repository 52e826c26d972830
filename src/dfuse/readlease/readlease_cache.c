/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Which cached attributes depend on which slot of object IDs, and what a recall of a slot does.
 *
 * Invariants, checked by readlease_check_invariants():
 *  1. Attributes are leased only while the inode depends on the slots of its object and of its entry.
 *  2. A directory has valid names only while it depends on the slot of all its entries. A listing needs that of its object too.
 *  3. Nothing depends on any slot while the lease has lapsed.
 *  4. The kernel caches no attributes beyond the end of the lease, so a stopped dfuse need not tell it anything.
 *  5. A recall takes only readlease.lock. It never waits for an engine, or for the lock of an inode here or in the kernel.
 *
 * test_two_mounts_change_one_directory_at_once in tests/system/test_read_leases.py covers item 5.
 */
#include "dfuse/readlease/readlease_internal.h"

#include "platform/platform.h"

#define ADJUSTED_SEC 1.0 /* then the engines are asked what a change of this mount has really done */

static uint64_t
ticket_next(struct readlease *rl)
{
	return ++rl->d->ticket_nr;
}

uint64_t
readlease_ticket(const struct dfuse_cont *cont)
{
	return cont == NULL || cont->readlease == NULL ? 0 : ticket_next(cont->readlease);
}

static bool
dep_is_linked(const struct readlease_dep *dep)
{
	return !d_list_empty(&dep->link);
}

static void
readlease_check_invariants(const struct readlease *rl, const struct dfuse_inode *inode)
{
	const struct readlease_inode *lease = &inode->readlease;

	D_ASSERT(lease->attrs_ticket == 0 || (dep_is_linked(&lease->object) && dep_is_linked(&lease->entry)));
	D_ASSERT(dep_is_linked(&lease->entry) == dep_is_linked(&lease->entries));
	D_ASSERT(lease->dir == NULL || dep_is_linked(&lease->names) || d_list_empty(&lease->dir->valid));
	D_ASSERT(lease->dir == NULL || dep_is_linked(&lease->object) || lease->dir->listing == NULL);
	D_ASSERT(rl->until_ns != 0 || (!dep_is_linked(&lease->object) && !dep_is_linked(&lease->entry)));
}

/* ---- recalls ---- */

void
readlease_dep_link(struct readlease *rl, struct readlease_dep *dep, uint32_t slot)
{
	d_list_t *deps = &rl->slots[slot];

	if (deps->next == NULL)
		d_list_init(deps);
	d_list_del(&dep->link);
	d_list_add(&dep->link, deps);
	dep->slot = slot;
}

void
readlease_drop_queue(struct readlease *rl, struct dfuse_inode *inode)
{
	if ((inode->readlease.told_ns != 0 || inode->readlease.has_told_acl) && d_list_empty(&inode->readlease.drop_link))
		d_list_add_tail(&inode->readlease.drop_link, &rl->drops);
}

static void
entry_recall(struct readlease *rl, struct dfuse_inode *inode)
{
	d_list_del(&inode->readlease.entry.link);
	d_list_del(&inode->readlease.entries.link);
	inode->readlease.attrs_ticket = 0;
	readlease_drop_queue(rl, inode);
}

static void
object_recall(struct readlease *rl, struct dfuse_inode *inode)
{
	readlease_pages_watch(rl, inode);
	d_list_del(&inode->readlease.object.link);
	inode->readlease.attrs_ticket = 0;
	readlease_drop_queue(rl, inode);
	readlease_listing_recall(rl, inode);
}

static void
names_recall(struct readlease *rl, struct dfuse_inode *inode)
{
	object_recall(rl, inode);
	d_list_del(&inode->readlease.names.link);
	readlease_dir_recall(rl, inode);
}

static void
slot_drop(struct readlease *rl, uint32_t slot, bool with_pages)
{
	d_list_t *deps = &rl->slots[slot];

	while (deps->next != NULL && !d_list_empty(deps)) {
		struct readlease_dep *dep = d_list_first(deps, struct readlease_dep, link);

		if (dep->kind == READLEASE_DEP_OBJECT && with_pages)
			readlease_pages_recall(rl, CONTAINER_OF(dep, struct dfuse_inode, readlease.object));
		if (dep->kind == READLEASE_DEP_OBJECT)
			object_recall(rl, CONTAINER_OF(dep, struct dfuse_inode, readlease.object));
		else if (dep->kind == READLEASE_DEP_NAMES)
			names_recall(rl, CONTAINER_OF(dep, struct dfuse_inode, readlease.names));
		else if (dep->kind == READLEASE_DEP_NAME)
			readlease_name_recall(rl, CONTAINER_OF(dep, struct readlease_name, dep));
		else if (dep->kind == READLEASE_DEP_ENTRIES)
			entry_recall(rl, CONTAINER_OF(dep, struct dfuse_inode, readlease.entries));
		else
			entry_recall(rl, CONTAINER_OF(dep, struct dfuse_inode, readlease.entry));
	}
}

void
readlease_slot_recall(struct readlease *rl, uint32_t slot)
{
	slot_drop(rl, slot, true);
}

void
readlease_slot_lapse(struct readlease *rl, uint32_t slot)
{
	slot_drop(rl, slot, false);
}

void
readlease_recall_all(struct readlease *rl)
{
	struct dfuse_inode *inode;

	rl->first_ticket = ticket_next(rl);
	while ((inode = d_list_first(&rl->inodes, struct dfuse_inode, readlease.link)) != NULL) {
		d_list_del(&inode->readlease.link);
		names_recall(rl, inode);
		entry_recall(rl, inode);
	}
}

void
readlease_until_set(struct readlease *rl, uint64_t until_ns)
{
	if (until_ns == 0 || rl->until_ns == 0)
		readlease_recall_all(rl);
	rl->until_ns = until_ns;
}

void
readlease_lock(struct readlease *rl)
{
	pthread_mutex_lock(&rl->lock);
	if (rl->until_ns != 0 && plat_boot_ns() >= rl->until_ns)
		readlease_until_set(rl, 0);
}

void
readlease_unlock(struct readlease *rl)
{
	pthread_mutex_unlock(&rl->lock);
}

bool
readlease_covers(struct readlease *rl, uint32_t slot, uint64_t ticket)
{
	return rl->until_ns != 0 && ticket > rl->first_ticket && dfs_read_leases_cover(rl->leases, slot, ticket);
}

/* ---- inodes ---- */

void
readlease_inode_init(struct dfuse_inode *inode)
{
	struct readlease_inode *lease = &inode->readlease;

	lease->object.kind = READLEASE_DEP_OBJECT;
	lease->entry.kind = READLEASE_DEP_ENTRY;
	lease->names.kind = READLEASE_DEP_NAMES;
	lease->entries.kind = READLEASE_DEP_ENTRIES;
	d_list_init(&lease->names.link);
	d_list_init(&lease->entries.link);
	d_list_init(&lease->object.link);
	d_list_init(&lease->entry.link);
	d_list_init(&lease->link);
	d_list_init(&lease->drop_link);
	d_list_init(&lease->pages_link);
	d_list_init(&lease->watch_link);
}

void
readlease_inode_fini(struct dfuse_inode *inode)
{
	struct readlease_inode *lease = &inode->readlease;
	struct readlease       *rl = readlease_of(inode);

	if (rl == NULL)
		return;
	readlease_lock(rl);
	readlease_dir_free(rl, inode);
	d_list_del(&lease->object.link);
	d_list_del(&lease->names.link);
	d_list_del(&lease->entry.link);
	d_list_del(&lease->entries.link);
	d_list_del(&lease->link);
	d_list_del(&lease->drop_link);
	d_list_del(&lease->pages_link);
	d_list_del(&lease->watch_link);
	if (rl->dropping == inode)
		rl->dropping = NULL;
	readlease_unlock(rl);
}

/** The size of a file that ends in its first chunk comes from one target: docs/internals/small-files.md. */
static off_t
leased_size_max(const struct dfuse_inode *inode, off_t stored_size)
{
	daos_size_t chunk_bytes;

	if (!S_ISREG(inode->st.st_mode) || dfs_get_chunk_size(inode->obj, &chunk_bytes) != 0)
		return INT64_MAX;
	return (daos_size_t)stored_size <= chunk_bytes ? (off_t)MIN_OF(chunk_bytes, (daos_size_t)INT64_MAX) : INT64_MAX;
}

/** Adds the dependencies that are covered since @ticket. @param slot  of the inode's object. @param entry  may be NULL */
static void
attrs_link(struct readlease *rl, struct dfuse_inode *inode, uint32_t slot, const struct dfs_entry_slots *entry, uint64_t ticket)
{
	struct readlease_inode *lease = &inode->readlease;
	bool                    is_dir = S_ISDIR(inode->st.st_mode);

	if (!readlease_covers(rl, slot, ticket) || (is_dir && !readlease_covers(rl, obj_read_lease_dkeys_slot(slot), ticket)))
		return;
	if (!dep_is_linked(&lease->object))
		lease->object_ticket = ticket_next(rl);
	readlease_dep_link(rl, &lease->object, slot);
	if (is_dir)
		readlease_dep_link(rl, &lease->names, obj_read_lease_dkeys_slot(slot));
	if (d_list_empty(&lease->link))
		d_list_add_tail(&lease->link, &rl->inodes);
	if (entry == NULL || !readlease_covers(rl, entry->all, ticket) || !readlease_covers(rl, entry->own, ticket))
		return;
	readlease_dep_link(rl, &lease->entries, entry->all);
	readlease_dep_link(rl, &lease->entry, entry->own);
	lease->attrs_ticket = ticket;
}

void
readlease_attrs_learnt(struct dfuse_inode *inode, off_t stored_size, uint64_t ticket)
{
	struct readlease_inode *lease = &inode->readlease;
	struct readlease       *rl = readlease_of(inode);
	struct dfs_entry_slots  entry;
	bool                    has_entry;

	if (rl == NULL)
		return;
	has_entry = dfs_obj_entry_slots(inode->obj, &entry);
	readlease_lock(rl);
	lease->attrs_ticket = 0;
	lease->learnt_ticket = ticket;
	lease->size_max = leased_size_max(inode, stored_size);
	attrs_link(rl, inode, obj_read_lease_slot(inode->ie.oid), has_entry ? &entry : NULL, ticket);
	D_CHECK_INVARIANTS(readlease_check_invariants(rl, inode));
	readlease_unlock(rl);
}

/** The lease of a directory's object covers all its entries, including those that this mount adds. */
void
readlease_attrs_created(struct dfuse_inode *inode, struct dfuse_inode *dir, uint64_t ticket)
{
	struct readlease      *rl = readlease_of(inode);
	struct dfs_entry_slots entry;

	if (rl == NULL || !dfs_obj_entry_slots(inode->obj, &entry) || !dfs_read_leases_hold_new(inode->obj))
		return;
	readlease_lock(rl);
	if (inode->readlease.learnt_ticket == 0 && readlease_dir_is_leased(rl, dir, ticket))
		attrs_link(rl, inode, OBJ_READ_LEASE_SLOT_NEW, &entry, ticket);
	readlease_unlock(rl);
}

void
readlease_change_note(struct readlease *rl, struct dfuse_inode *inode, int by)
{
	struct readlease_inode *lease = &inode->readlease;

	lease->change_nr += (uint32_t)by;
	rl->change_nr += (uint32_t)by;
	rl->change_ticket = lease->change_ticket = ticket_next(rl);
	/*
	 * This change becomes the file's newest one. It may hide an earlier one by another client, of which the kernel knows
	 * nothing.
	 */
	if (!inode->gone_set && (lease->told_ns == 0 || !d_list_empty(&lease->drop_link)))
		inode->pages_doubted = true;
}

void
readlease_change_count(struct dfuse_inode *inode, int by)
{
	struct readlease *rl = readlease_of(inode);

	readlease_lock(rl);
	readlease_change_note(rl, inode, by);
	readlease_unlock(rl);
}

bool
readlease_covers_object(struct dfuse_inode *inode, daos_obj_id_t oid, uint64_t ticket)
{
	struct readlease *rl = readlease_of(inode);
	bool              covers;

	if (rl == NULL)
		return false;
	readlease_lock(rl);
	covers = readlease_covers(rl, obj_read_lease_slot(oid), ticket);
	readlease_unlock(rl);
	return covers;
}

static enum readlease_attrs
attrs_state(const struct dfuse_inode *inode)
{
	const struct readlease_inode *lease = &inode->readlease;

	if (lease->attrs_ticket == 0)
		return READLEASE_ATTRS_UNLEASED;
	if (lease->change_nr == 0 && lease->change_ticket <= lease->attrs_ticket)
		return READLEASE_ATTRS_EXACT;
	return dfuse_file_size(inode) > lease->size_max ? READLEASE_ATTRS_UNLEASED : READLEASE_ATTRS_ADJUSTED;
}

enum readlease_attrs
readlease_attrs_state(struct dfuse_inode *inode)
{
	struct readlease    *rl = readlease_of(inode);
	enum readlease_attrs state;

	readlease_lock(rl);
	state = attrs_state(inode);
	readlease_unlock(rl);
	return state;
}

bool
readlease_attrs_have_own_changes(struct dfuse_inode *inode)
{
	struct readlease *rl = readlease_of(inode);
	bool              has_all;

	if (rl == NULL)
		return false;
	readlease_lock(rl);
	has_all = inode->readlease.change_nr == 0 && inode->readlease.change_ticket < inode->readlease.learnt_ticket;
	readlease_unlock(rl);
	return has_all;
}

bool
readlease_may_be_changing(struct dfuse_inode *inode)
{
	struct readlease *rl = readlease_of(inode);
	bool              is_changing;

	if (rl == NULL)
		return true;
	readlease_lock(rl);
	is_changing = inode->readlease.change_nr > 0;
	readlease_unlock(rl);
	return is_changing;
}

bool
readlease_has_object(struct dfuse_inode *inode)
{
	struct readlease *rl = readlease_of(inode);
	bool              has_object;

	if (rl == NULL)
		return false;
	readlease_lock(rl);
	has_object = dep_is_linked(&inode->readlease.object);
	readlease_unlock(rl);
	return has_object;
}

/** The caller holds the lock, and has found that the kernel may cache the attributes. */
static double
attrs_tell(struct readlease *rl, struct dfuse_inode *inode)
{
	struct readlease_inode *lease = &inode->readlease;
	double                  sec = attrs_state(inode) == READLEASE_ATTRS_EXACT ? DFUSE_FOREVER_TIMEOUT : ADJUSTED_SEC;

	lease->told_ns = plat_boot_ns();
	sec = MIN_OF(sec, (double)rl->cont->caching.attr_sec);
	return MIN_OF(sec, (double)(rl->until_ns - MIN_OF(lease->told_ns, rl->until_ns)) / 1e9); /* invariant 4 */
}

MAY_YIELD double
readlease_attr_timeout(struct dfuse_inode *inode, const struct stat *st, uint64_t ticket)
{
	struct readlease_inode *lease = &inode->readlease;
	struct readlease       *rl = readlease_of(inode);
	double                  sec = 0;

	lease->shown_mtime_ns = (uint64_t)st->st_mtim.tv_sec * NSEC_PER_SEC + (uint64_t)st->st_mtim.tv_nsec;
	if (st->st_size < inode->cut_from) /* any notification, even for a later recall, could make the kernel ignore this size */
		return 0;
	if (!dfuse_pages_are_current(inode)) {
		/* This makes the kernel ignore the reply. With a larger size it would show the zeros that pad its old last page. */
		dfuse_attrs_drop(rl->d, inode);
		return 0;
	}
	if (dfuse_has_lost_locks(inode))
		return 0;
	if (inode->gone_set) /* it has no entry that another client could change */
		return ADJUSTED_SEC;
	readlease_lock(rl);
	if (attrs_state(inode) != READLEASE_ATTRS_UNLEASED && readlease_covers(rl, lease->object.slot, ticket) &&
	    readlease_covers(rl, lease->entry.slot, ticket) && readlease_covers(rl, lease->entries.slot, ticket) &&
	    !readlease_dir_has_doubts(inode))
		sec = attrs_tell(rl, inode);
	D_CHECK_INVARIANTS(readlease_check_invariants(rl, inode));
	readlease_unlock(rl);
	return dfuse_behind_overtakes(inode, ticket) ? 0 : sec; /* a buffered write gets its time when it is stored */
}

/**
 * The kernel drops all pages of a file when it sees a new modification time, even after its own writes. A read(2) needs no time, so
 * it gets the old one. The kernel must not show that time to stat(2), and therefore may not cache it.
 */
MAY_YIELD double
readlease_attr_timeout_in_read(struct dfuse_inode *inode, struct stat *st, uint64_t ticket)
{
	uint64_t        shown_ns = inode->readlease.shown_mtime_ns;
	struct timespec shown = {(time_t)(shown_ns / NSEC_PER_SEC), (long)(shown_ns % NSEC_PER_SEC)};

	inode->readlease.fills_unleased = true; /* each read(2) checks the pages first */
	if (!__atomic_load_n(&inode->wrote, __ATOMIC_RELAXED) || dfs_is_same_time(&shown, &st->st_mtim) ||
	    st->st_size < inode->cut_from)
		return readlease_attr_timeout(inode, st, ticket);
	st->st_mtim = shown;
	(void)readlease_attr_timeout(inode, st, ticket);
	return 0;
}

void
readlease_acl_tell(struct dfuse_inode *inode)
{
	struct readlease *rl = readlease_of(inode);

	readlease_lock(rl);
	inode->readlease.has_told_acl = true;
	readlease_unlock(rl);
}

/** The engines recall nothing for a change of this mount, and the kernel updates its caches only after a success. */
MAY_YIELD void
readlease_request_abandoned(const struct readlease_request *request)
{
	for (unsigned i = 0; request->changes && i < ARRAY_NR(request->inodes); i++) {
		struct dfuse_inode *inode = request->inodes[i];
		struct readlease   *rl;

		if (inode == NULL)
			continue;
		rl = readlease_of(inode);
		readlease_lock(rl);
		inode->pages_doubted = true;
		names_recall(rl, inode);
		readlease_unlock(rl);
		readlease_flush(rl);
	}
}

MAY_YIELD void
readlease_attrs_forget(struct dfuse_inode *inode)
{
	struct readlease *rl = readlease_of(inode);

	if (rl == NULL)
		return;
	readlease_lock(rl);
	inode->readlease.change_ticket = ticket_next(rl);
	entry_recall(rl, inode);
	readlease_unlock(rl);
	readlease_flush(rl);
}
