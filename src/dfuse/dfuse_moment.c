/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "dfuse/dfuse_moment.h"

#include <daos_undo.h>
#include "base/moment.h"
#include "client/client_history.h"
#include "dfuse/dfuse_snap.h"

#define NAME_NR         64   /* names of moments that the kernel may keep */
#define MOMENT_NR_MAX   4096 /* moments that programs may use at once */
#define PIN_S           60   /* a moment stays pinned for so long after a use, less the time to the next renewal */
#define PIN_RENEWAL_S   15
#define KERNEL_TICK_SEC 0.02 /* the kernel rounds a timeout up by less than this */

struct dfuse_moment {
	struct dfuse_cont     cont;
	struct dfuse_moments *all;
	d_list_t              link;
	uint64_t              time;
	uint64_t              ref_nr;
	_Atomic uint64_t      renewal_ns; /* the next use after this time renews the pin */
};

/** A name that the kernel has looked up. */
struct moment_name {
	struct fuse_session *session;
	fuse_ino_t           dir;
	uint64_t             used_at; /* a value of lookup_nr; 0: the place is free */
	char                 text[DFS_MAX_NAME + 1];
};

struct dfuse_moments {
	pthread_mutex_t lock; /* of the list, its length, and the reference counts */
	d_list_t        list;
	uint32_t        nr;

	uint64_t           lookup_nr; /* under the lock of struct dfuse, like the names */
	struct moment_name names[NAME_NR];
};

/* ---- references ---- */

void
dfuse_moment_get(struct dfuse_cont *cont)
{
	if (cont == NULL || cont->moment == NULL)
		return;
	pthread_mutex_lock(&cont->moment->all->lock);
	cont->moment->ref_nr++;
	pthread_mutex_unlock(&cont->moment->all->lock);
}

void
dfuse_moment_put(struct dfuse_cont *cont)
{
	struct dfuse_moment *moment = cont != NULL ? cont->moment : NULL;
	bool                 was_last;

	if (moment == NULL)
		return;
	pthread_mutex_lock(&moment->all->lock);
	was_last = --moment->ref_nr == 0;
	if (was_last) {
		d_list_del(&moment->link);
		moment->all->nr--;
	}
	pthread_mutex_unlock(&moment->all->lock);
	if (was_last) {
		(void)dfs_umount(cont->dfs);
		free(moment);
	}
}

/** The kernel keeps inodes long after their last use. The pin therefore runs out, and does not wait for the end of the moment. */
MAY_YIELD void
dfuse_moment_use(const struct dfuse_cont *cont)
{
	struct dfuse_moment *moment = cont != NULL ? cont->moment : NULL;
	uint64_t             due_ns = moment != NULL ? moment->renewal_ns : 0, now_ns;
	int                  rc;

	if (moment == NULL || (now_ns = plat_now_ns()) < due_ns ||
	    !atomic_compare_exchange_strong(&moment->renewal_ns, &due_ns, now_ns + PIN_RENEWAL_S * NSEC_PER_SEC))
		return;
	rc = client_pin_request((struct dc_cont_pin_args){
		.coh = cont->live->coh, .action = CONT_PIN_READ, .epoch = cont->snap, .id = cont->snap, .seconds = PIN_S});
	if (rc != 0 && rc != -DER_NO_PERM && rc != -DER_NONEXIST)
		D_WARN("a moment in " DFUSE_SNAPS_NAME " is not pinned, and can leave the history while it is read: " DF_RC "\n",
		       DP_RC(rc));
}

static int
moments_init(struct dfuse *d)
{
	d->moments = calloc(1, sizeof(*d->moments));
	if (d->moments == NULL)
		return ENOMEM;
	pthread_mutex_init(&d->moments->lock, NULL);
	d_list_init(&d->moments->list);
	return 0;
}

void
dfuse_moments_fini(struct dfuse *d)
{
	if (d->moments != NULL)
		pthread_mutex_destroy(&d->moments->lock);
	free(d->moments);
	d->moments = NULL;
}

/* ---- opening, under the lock of struct dfuse ---- */

/** Returns the moment with a reference, or NULL. */
static struct dfuse_cont *
moment_find(struct dfuse_moments *all, const struct dfuse_cont *live, daos_epoch_t epoch)
{
	struct dfuse_moment *moment;
	struct dfuse_cont   *found = NULL;

	pthread_mutex_lock(&all->lock);
	d_list_for_each(moment, &all->list, link) {
		if (moment->cont.live == live && moment->cont.snap == epoch) {
			moment->ref_nr++;
			found = &moment->cont;
			break;
		}
	}
	pthread_mutex_unlock(&all->lock);
	return found;
}

/** Inode numbers contain 16 bits of the slot. If two states shared them, diff(1) would take their files for one and the same. */
static bool
slot_is_taken(struct dfuse *d, uint16_t slot)
{
	struct dfuse_moment *moment;

	for (const struct dfuse_cont *cont = d->conts; cont != NULL; cont = cont->next)
		if ((uint16_t)cont->slot == slot)
			return true;
	d_list_for_each(moment, &d->moments->list, link) {
		if ((uint16_t)moment->cont.slot == slot)
			return true;
	}
	return false;
}

static int
moment_mount(struct dfuse *d, struct dfuse_cont *live, const struct daos_moment *named, struct dfuse_cont **ret_cont)
{
	struct dfuse_moment *moment = malloc(sizeof(*moment));
	int                  rc;

	if (moment == NULL)
		return ENOMEM;
	*moment = (struct dfuse_moment){.all = d->moments, .time = named->dm_time, .ref_nr = 1};
	rc = dfuse_snap_init(d, live, named->dm_epoch, NULL, &moment->cont);
	if (rc != 0) {
		free(moment);
		return rc;
	}
	moment->cont.moment = moment;
	pthread_mutex_lock(&d->moments->lock);
	for (unsigned nr = 0; nr < UINT16_MAX && slot_is_taken(d, (uint16_t)d->cont_nr); nr++)
		d->cont_nr++;
	moment->cont.slot = d->cont_nr++;
	d_list_add(&moment->link, &d->moments->list);
	rc = ++d->moments->nr > MOMENT_NR_MAX ? ENFILE : 0;
	pthread_mutex_unlock(&d->moments->lock);
	*ret_cont = &moment->cont;
	return rc;
}

/** The caller drops the reference to *@ret_cont, also after an error. */
static int
moment_open(struct dfuse *d, struct dfuse_cont *live, const struct daos_moment *named, struct dfuse_cont **ret_cont)
{
	if (d->moments == NULL && moments_init(d) != 0)
		return ENOMEM;
	*ret_cont = dfuse_snap_find(d, live, named->dm_epoch); /* a restart of the daemon reopens moments as snapshots */
	if (*ret_cont == NULL)
		*ret_cont = moment_find(d->moments, live, named->dm_epoch);
	return *ret_cont != NULL ? 0 : moment_mount(d, live, named, ret_cont);
}

/* ---- names in the kernel ---- */

static int
name_invalidate(void *arg)
{
	const struct moment_name *name = arg;

	return fuse_lowlevel_notify_inval_entry(name->session, name->dir, name->text, strlen(name->text));
}

/** The kernel first waits for the lookups in the directory, so a lookup must not wait for this function. */
static MAY_YIELD void
name_evict(void *name)
{
	(void)!ult_offload(name_invalidate, name);
	free(name);
}

static void
name_note_use(struct dfuse *d, fuse_ino_t dir, const char *text)
{
	struct moment_name *names = d->moments->names, *oldest = names, *evicted;

	for (struct moment_name *name = names; name < names + NAME_NR; name++) {
		if (name->dir == dir && strcmp(name->text, text) == 0) {
			name->used_at = ++d->moments->lookup_nr;
			return;
		}
		if (name->used_at < oldest->used_at)
			oldest = name;
	}
	evicted = oldest->used_at != 0 ? malloc(sizeof(*evicted)) : NULL;
	if (evicted != NULL) {
		*evicted = *oldest;
		if (dfuse_aside(name_evict, evicted) != 0)
			free(evicted);
	}
	*oldest = (struct moment_name){.session = d->session, .dir = dir, .used_at = ++d->moments->lookup_nr};
	snprintf(oldest->text, sizeof(oldest->text), "%s", text);
}

/** A lookup cannot tell the program that it has found an earlier moment than the one named. So it refuses such a moment. */
MAY_YIELD int
dfuse_moment_lookup(struct dfuse *d, struct dfuse_inode *dir, const char *name, struct dfuse_inode **ret_inode)
{
	struct dfuse_cont *cont = NULL;
	struct daos_moment named;
	int                rc;

	if (strlen(name) > DFS_MAX_NAME)
		return ENAMETOOLONG;
	rc = daos_cont_resolve_moment(dir->snaps_of->coh, name, &named);
	if (rc != 0 || named.dm_kind == DAOS_MOMENT_THINNED) {
		D_WARN("cannot open a moment in " DFUSE_SNAPS_NAME ": %s\n", named.dm_message);
		return rc == 0 || rc == -DER_INVAL || rc == -DER_NOTSUPPORTED ? ENOENT : daos_der2errno(rc);
	}
	ult_mutex_lock(&d->lock);
	rc = moment_open(d, dir->snaps_of, &named, &cont);
	if (rc == 0)
		name_note_use(d, dfuse_ino_of(d, dir), name);
	ult_mutex_unlock(&d->lock);
	if (rc == 0)
		rc = dfuse_inode_get_cont(d, cont, ret_inode);
	dfuse_moment_put(cont);
	return rc == EPERM ? ENOENT : rc;
}

/** A relative name keeps its meaning until the present second ends. */
void
dfuse_moment_limit_entry(const char *name, const struct dfuse_cont *cont, struct fuse_entry_param *entry)
{
	struct timespec now = dfs_now();
	double          left = 1 - (double)now.tv_nsec / 1e9 - KERNEL_TICK_SEC;
	char            why[MOMENT_WHY_BYTES];
	uint64_t        time;

	if (name[0] != '@' || moment_parse(name + 1, (uint64_t)now.tv_sec, &time, why) != MOMENT_RELATIVE)
		return;
	if (left < 0 || cont->moment == NULL || cont->moment->time != time)
		left = 0;
	entry->entry_timeout = MIN_OF(entry->entry_timeout, left);
}
