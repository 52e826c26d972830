/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A *claim* is a stored statement about where an object is: an entry in a directory, a pointer, an entry in a table, or a row of
 * the list of orphans. Transactions keep the claims of an object consistent. An old copy brings earlier claims back, and they then
 * *dispute* the object. A removal would take one of them for the last, and free an object that still has a name.
 *
 * A survey reads all claims in a snapshot. One transaction then settles each dispute, if the claims are still there. No call
 * creates a dispute, so the repair is complete when a survey finds none. It deletes no data, and leaves each object a name.
 */
#include "dfs/check/dfs_claims.h"

#include <daos/dfs_lib_int.h>
#include <inttypes.h>
#include <limits.h>
#include <search.h>

#include "base/grow.h"
#include "client/client_layout.h"
#include "dfs/check/dfs_tree.h"
#include "dfs/dfs_loss.h"
#include "dfs/names/dfs_record.h"
#include "dfs/orphans/orphan_list.h"
#include "dfs/orphans/orphan_reaper.h"
#include "platform/platform.h"

#define EXCHANGE_PREFIX ".dfs-exchange-"
#define SURVEY_NR_MAX   10

/** A directory that the survey has read, with the name through which it first came there. */
struct folder {
	daos_obj_id_t        oid;
	const struct folder *parent; /**< NULL: the root */
	struct folder       *next;   /**< in the queue of leads_to_root() */
	const struct claim  *mark;   /**< for which leads_to_root() has last queued it */
	enum dfs_loss        loss;
	char                 name[];
};

/** In the order of preference as the source of an entry. */
enum claim_kind {
	CLAIM_TABLE,
	CLAIM_NAME,
	CLAIM_ORPHAN,
	CLAIM_FREEING, /**< a row of the list of orphans whose entry a reaper has removed */
	CLAIM_POINTER,
};

struct claim {
	daos_obj_id_t        oid;
	struct folder       *folder; /**< of a name or a pointer */
	char                *name;
	int64_t              ctime_ns;
	enum claim_kind      kind;
	enum dfs_orphan_kind list;
	mode_t               mode;
	uint32_t             link_nr;
	bool                 is_dropped; /**< another name of the object is to stay */
	bool                 may_be_old; /**< the row of a new file, which may have got a name since, and lost it */
};

struct survey {
	dfs_t         *view;
	daos_epoch_t   epoch; /**< of its snapshot, or 0 */
	bool           is_of_copy;
	void          *folders; /**< of tsearch() */
	struct folder *current;
	struct claim  *v; /**< sorted by claim_cmp() in the end */
	size_t         nr, capacity;
};

/** The claims of one object. */
struct dispute {
	dfs_t        *dfs;
	struct claim *v;
	size_t        nr;
	uint32_t      name_nr, pointer_nr, orphan_nr, old_row_nr;
	struct claim *kept; /**< the name that stays, unless the object has hard links */
};

static int
oid_cmp(const void *a, const void *b)
{
	return memcmp(a, b, sizeof(daos_obj_id_t));
}

/** An interrupted exchange of the first release could leave such a second name. */
static bool
is_temporary(const struct claim *name)
{
	return strncmp(name->name, EXCHANGE_PREFIX, strlen(EXCHANGE_PREFIX)) == 0;
}

/** The present name of an object precedes its former ones: those can only be in old copies, and a rename sets the ctime. */
static int
claim_cmp(const void *a, const void *b)
{
	const struct claim *x = a, *y = b;
	int                 order = oid_cmp(&x->oid, &y->oid) ?: (int)x->kind - (int)y->kind;

	if (order == 0 && x->kind == CLAIM_NAME)
		order = (int)is_temporary(x) - (int)is_temporary(y) ?: (int)x->folder->loss - (int)y->folder->loss;
	return order ?: (x->ctime_ns < y->ctime_ns) - (x->ctime_ns > y->ctime_ns);
}

/* ---- the survey ---- */

static int
claim_add(struct survey *s, struct claim claim, const struct dfs_entry *entry, const char *name)
{
	if (LIST_MAKE_ROOM(s) != 0 || (name != NULL && (claim.name = strdup(name)) == NULL))
		return ENOMEM;
	claim.oid = entry->oid;
	claim.mode = entry->mode;
	claim.ctime_ns = (int64_t)((uint64_t)entry->ctime.tv_sec * NSEC_PER_SEC + (uint64_t)entry->ctime.tv_nsec);
	claim.link_nr = dfs_file_has_flag(entry, DFS_SIZE_UNLINKED) ? 0 : entry->link_nr;
	s->v[s->nr++] = claim;
	return 0;
}

static struct folder *
folder_find(const struct survey *s, daos_obj_id_t oid)
{
	struct folder **found = tfind(&oid, &s->folders, oid_cmp);

	return found == NULL ? NULL : *found;
}

/** Reads a directory only once, although it may have several names. */
static int
folder_read(dfs_t *dfs, dfs_obj_t *dir, uint32_t depth, dfs_filler_cb_t visit, void *visit_arg, void *survey)
{
	struct survey *s = survey;
	size_t         name_bytes = strlen(dir->name) + 1;

	if (folder_find(s, dir->oid) != NULL)
		return 0;
	s->current = malloc(sizeof(*s->current) + name_bytes);
	if (s->current == NULL)
		return ENOMEM;
	*s->current = (struct folder){.oid = dir->oid, .parent = depth == 0 ? NULL : folder_find(s, dir->parent_oid)};
	memcpy(s->current->name, dir->name, name_bytes);
	if (tsearch(s->current, &s->folders, oid_cmp) == NULL) {
		free(s->current);
		return ENOMEM;
	}
	/* The listing finds a split. */
	return dfs_each_remaining(dir, NULL, visit, visit_arg) ?: dfs_loss_find(dir, &s->current->loss);
}

static int
entry_read(dfs_t *dfs, dfs_obj_t *dir, const char *name, struct dfs_entry *ret_entry, void *survey)
{
	return dfs_entry_fetch(dir->oh, name, false, ret_entry);
}

static int
name_note(dfs_t *dfs, const struct dfs_tree_item *item, void *survey)
{
	struct survey *s = survey;

	if (item->entry == NULL)
		return 0;
	return claim_add(s, (struct claim){.folder = s->current, .kind = item->entry->is_pointer ? CLAIM_POINTER : CLAIM_NAME},
			 item->entry, item->name);
}

static int
table_row_note(dfs_t *dfs, dfs_obj_t *table, const char *key, void *survey)
{
	struct dfs_entry entry;
	int              rc = key[0] == DFS_ROW_ENTRY ? dfs_entry_fetch(table->oh, key, false, &entry) : ENOENT;

	if (rc == ENOENT || rc == EIO)
		return 0;
	return rc ?: claim_add(survey, (struct claim){.kind = CLAIM_TABLE}, &entry, NULL);
}

static int
table_read(struct survey *s, uint32_t number)
{
	const struct dfs_entry entry = {.oid = dfs_table_oid(s->view, number), .mode = S_IFDIR}; /* its keys list like names */
	dfs_obj_t             *table;
	int                    rc = dfs_obj_from_entry(s->view, s->view->super_oid, "", O_RDONLY, &entry, &table);

	if (rc != 0)
		return rc;
	rc = dfs_each_remaining(table, NULL, table_row_note, s);
	(void)dfs_release(table);
	return rc;
}

static bool
row_may_be_old(const struct survey *s, daos_obj_id_t file)
{
	daos_obj_id_t part = dfs_orphan_part_oid(s->view, dfs_orphan_part(dfs_oid2ino(file)));

	return s->is_of_copy || (dfs_loss_may_hide_name(s->view, file, 0) && dfs_loss_has_hit(s->view, part));
}

static int
orphan_note(void *survey, const struct dfs_gone *orphan)
{
	struct survey   *s = survey;
	struct dfs_entry entry;
	struct claim     claim = {.list = orphan->kind};
	struct dfs_row   row;
	int              rc = dfs_orphan_row_open(s->view, orphan->kind, dfs_oid2ino(orphan->oid), &row);

	if (rc != 0)
		return rc;
	rc = dfs_entry_fetch(row.oh, row.key, false, &entry);
	dfs_row_close(&row);
	if (rc == ENOENT || rc == EIO)
		entry = (struct dfs_entry){.oid = orphan->oid};
	else if (rc != 0)
		return rc;
	claim.kind = rc == 0 ? CLAIM_ORPHAN : CLAIM_FREEING;
	claim.may_be_old = orphan->kind == DFS_ORPHAN_UNNAMED && row_may_be_old(s, orphan->oid);
	return claim_add(s, claim, &entry, NULL);
}

static int
survey_read(struct survey *s)
{
	static const struct dfs_tree_reader reader = {.list = folder_read, .find = entry_read};
	int                                 rc = dfs_tree_read(s->view, &s->view->root, &reader, name_note, s);

	if (rc == 0 && client_cont_losses(s->view->coh).accepted != NULL)
		rc = dfs_loss_refresh(s->view);
	for (uint32_t number = 0; rc == 0 && number < DFS_TABLE_NR; number++)
		rc = table_read(s, number);
	for (uint32_t part = 0; rc == 0 && part < DFS_ORPHAN_PART_NR; part++)
		rc = dfs_orphans_each(s->view, part, DAOS_EQ_WAIT, orphan_note, s);
	if (s->nr > 0)
		qsort(s->v, s->nr, sizeof(*s->v), claim_cmp);
	return rc;
}

/** A read-only mount cannot make a snapshot, and is read as it is. The caller ends @s, also after an error. */
static int
survey_take(dfs_t *dfs, struct survey *s)
{
	struct daos_prop_co_roots roots = {.cr_oids = {dfs->super_oid, dfs->root.oid}};
	int                       rc;

	s->view = dfs;
	if (!dfs->writable)
		return survey_read(s);
	rc = daos_der2errno(daos_cont_create_snap(dfs->coh, &s->epoch, NULL, NULL));
	if (rc != 0)
		return rc;
	rc = dfs_mount_at(dfs->poh, dfs->coh, s->epoch, &roots, &s->view);
	if (rc == 0) {
		rc = survey_read(s);
		(void)dfs_umount(s->view);
	}
	(void)daos_cont_destroy_snap(dfs->coh, (daos_epoch_range_t){.epr_lo = s->epoch, .epr_hi = s->epoch}, NULL);
	return rc;
}

static void
survey_end(struct survey *s)
{
	for (size_t i = 0; i < s->nr; i++)
		free(s->v[i].name);
	free(s->v);
	tdestroy(s->folders, free);
}

/* ---- disputes ---- */

static bool
has_hard_links(const struct dispute *d)
{
	return d->v->kind == CLAIM_TABLE || d->pointer_nr > 0;
}

/** A count of links that is too high stays. It frees nothing, and a relink may bring the missing names back. */
static bool
is_disputed(const struct dispute *d)
{
	if (d->name_nr + d->pointer_nr == 0) /* Without its row, the file stays until a check relinks or removes it. */
		return d->old_row_nr > 0;
	if (d->v->kind == CLAIM_TABLE)
		return d->name_nr + d->orphan_nr > 0 || d->v->link_nr < d->pointer_nr;
	return d->nr > 1 && d->v->kind <= CLAIM_ORPHAN;
}

/** Finds the first dispute from claim *@at on, and moves *@at behind it. */
static bool
dispute_next(const struct survey *s, size_t *at, struct dispute *d)
{
	while (*at < s->nr) {
		*d = (struct dispute){.dfs = d->dfs, .v = &s->v[*at]};
		for (; *at < s->nr && dfs_same_oid(s->v[*at].oid, d->v->oid); ++*at, d->nr++) {
			d->name_nr += s->v[*at].kind == CLAIM_NAME;
			d->old_row_nr += s->v[*at].may_be_old;
			d->pointer_nr += s->v[*at].kind == CLAIM_POINTER;
			d->orphan_nr += s->v[*at].kind == CLAIM_ORPHAN || s->v[*at].kind == CLAIM_FREEING;
		}
		if (is_disputed(d))
			return true;
	}
	return false;
}

/** Returns the start of the path in @buf. A path that is too long loses its beginning. */
static const char *
path_of(const struct claim *claim, char buf[PATH_MAX])
{
	const char *name = claim->name;
	char       *start = buf + PATH_MAX - 1;

	*start = '\0';
	for (const struct folder *folder = claim->folder; folder != NULL && (size_t)(start - buf) > strlen(name);
	     name = folder->name, folder = folder->parent) {
		start -= strlen(name);
		memcpy(start, name, strlen(name));
		*--start = '/';
	}
	return start;
}

static const struct claim *
first_claim_of(const struct survey *s, daos_obj_id_t oid)
{
	const struct claim *claim = bsearch(&oid, s->v, s->nr, sizeof(*s->v), oid_cmp);

	while (claim != NULL && claim > s->v && dfs_same_oid(claim[-1].oid, oid))
		claim--;
	return claim;
}

/** Can a path reach this name of a directory without passing through that directory? Old copies can form loops. */
static bool
leads_to_root(const struct survey *s, const struct claim *name)
{
	struct folder *queue = name->folder;

	queue->next = NULL;
	queue->mark = name;
	while (queue != NULL) {
		const struct folder *folder = queue;

		queue = queue->next;
		if (folder->parent == NULL)
			return true;
		if (dfs_same_oid(folder->oid, name->oid))
			continue;
		for (const struct claim *up = first_claim_of(s, folder->oid);
		     up < s->v + s->nr && dfs_same_oid(up->oid, folder->oid); up++)
			if (up->folder != NULL && !up->is_dropped && up->folder->mark != name) {
				up->folder->mark = name;
				up->folder->next = queue;
				queue = up->folder;
			}
	}
	return false;
}

/** The S3 gateway moves versions without setting their ctime, but it notes their place. */
static struct claim *
tie_break(const struct dispute *d)
{
	struct dfs_place noted = {0};
	struct dfs_row   row;

	if (S_ISREG(d->v->mode) && dfs_row_open(d->dfs, DFS_ROW_PLACE, dfs_oid2ino(d->v->oid), &row) == 0) {
		(void)!dfs_place_get(row.oh, DAOS_TX_NONE, row.key, &noted);
		dfs_row_close(&row);
	}
	for (struct claim *name = d->v; name < d->v + d->name_nr && claim_cmp(name, d->v) == 0; name++)
		if (dfs_same_oid(name->folder->oid, noted.dir) && strcmp(name->name, noted.name) == 0)
			return name;
	return d->v;
}

static void
name_choose(const struct survey *s, struct dispute *d)
{
	d->kept = tie_break(d);
	while (S_ISDIR(d->kept->mode) && !leads_to_root(s, d->kept))
		d->kept++;
	D_ASSERT(d->kept < d->v + d->name_nr); /* Each earlier choice has left a path to every directory. */
	for (uint32_t i = 0; i < d->name_nr; i++)
		d->v[i].is_dropped = &d->v[i] != d->kept;
}

/* ---- settling ---- */

/** Opens the object with the dkey of @claim. @ret_key points into @claim or @ret_row. */
static int
claim_open(dfs_t *dfs, const struct claim *claim, struct dfs_row *ret_row, const char **ret_key)
{
	*ret_key = claim->kind == CLAIM_NAME ? claim->name : ret_row->key;
	if (claim->kind == CLAIM_NAME)
		return daos_der2errno(dfs_holder_open(dfs->coh, claim->folder->oid, DAOS_OO_RW, &ret_row->oh));
	if (claim->kind == CLAIM_TABLE)
		return dfs_row_open(dfs, DFS_ROW_ENTRY, dfs_oid2ino(claim->oid), ret_row);
	return dfs_orphan_row_open(dfs, claim->list, dfs_oid2ino(claim->oid), ret_row);
}

/** Makes the entry in the table count all names. @image is the entry of the first claim. */
static int
table_entry_store(const struct dispute *d, daos_handle_t th, struct dfs_entry_image *image)
{
	struct dfs_entry *entry = dfs_image_entry(image);
	uint32_t          name_nr = d->name_nr + d->pointer_nr;
	struct dfs_row    row;
	int               rc = dfs_row_open(d->dfs, DFS_ROW_ENTRY, dfs_oid2ino(entry->oid), &row);

	if (rc != 0)
		return rc;
	if (dfs_file_has_flag(entry, DFS_SIZE_UNLINKED)) {
		entry->size &= ~(daos_size_t)DFS_SIZE_UNLINKED;
		entry->link_nr = 0;
	}
	entry->link_nr += name_nr - MIN_OF(name_nr, d->v->link_nr); /* Links may have come or gone since the survey. */
	if (d->v->kind == CLAIM_TABLE)
		rc = dfs_row_change(&row, th, DFS_FIELD(LINK_NR) | DFS_FIELD(SIZE), entry);
	else if ((rc = dfs_entry_fetch_tx(row.oh, th, row.key, false, &(struct dfs_entry){0})) == ENOENT)
		rc = dfs_image_insert(row.oh, th, row.key, image);
	else if (rc == 0) /* It is newer than the survey. */
		rc = ENOENT;
	dfs_row_close(&row);
	return rc;
}

/** ENOENT: the claim is not there any more */
static int
claim_settle(const struct dispute *d, daos_handle_t th, const struct claim *claim, daos_handle_t oh, const char *key)
{
	struct dfs_entry_image *image = NULL;
	int                     rc = claim->kind == CLAIM_FREEING ? 0 : dfs_image_load(oh, th, key, &image);

	if (image != NULL && (dfs_image_entry(image)->is_pointer || !dfs_same_oid(dfs_image_entry(image)->oid, claim->oid)))
		rc = ENOENT;
	if (rc == 0 && claim == d->v && has_hard_links(d))
		rc = table_entry_store(d, th, image);
	if (rc == 0 && claim->kind == CLAIM_NAME && has_hard_links(d))
		rc = dfs_pointer_write(oh, th, key, claim->oid, image);
	else if (rc == 0 && claim != d->kept && claim->kind != CLAIM_TABLE)
		rc = dfs_entry_remove(oh, th, key);
	dfs_image_free(image);
	return rc;
}

static int
settle_tx(daos_handle_t th, void *dispute)
{
	const struct dispute *d = dispute;
	struct dfs_place      place;
	int                   rc = 0;

	for (size_t i = 0; rc == 0 && i < d->nr - d->pointer_nr; i++) {
		struct dfs_row row;
		const char    *key;

		rc = claim_open(d->dfs, &d->v[i], &row, &key);
		if (rc != 0)
			return rc;
		rc = claim_settle(d, th, &d->v[i], row.oh, key);
		dfs_row_close(&row);
	}
	if (rc != 0 || d->kept == NULL || !S_ISDIR(d->kept->mode))
		return rc;
	place = dfs_place_of(d->kept->folder->oid, d->kept->name);
	return dfs_record_put(d->dfs, th, d->kept->oid, &place);
}

static int
dispute_settle(const struct survey *s, struct dispute *d, FILE *out)
{
	char dropped[PATH_MAX], kept[PATH_MAX];
	int  rc = has_hard_links(d) ? dfs_super_raise(d->dfs) : 0;

	if (!has_hard_links(d) && d->name_nr > 0)
		name_choose(s, d);
	if (rc == 0)
		rc = dfs_tx_run(d->dfs, settle_tx, d);
	if (rc == 0 && d->name_nr + d->pointer_nr == 0)
		fprintf(out,
			"The file %" PRIu64 ".%" PRIu64 " may have lost its name; a check with --flags relink gives it a new one\n",
			d->v->oid.hi, d->v->oid.lo);
	for (size_t i = 0; rc == 0 && i < d->nr; i++)
		if (d->v[i].is_dropped)
			fprintf(out, "Removed the name %s, which an old copy had restored. The present name is %s\n",
				path_of(&d->v[i], dropped), path_of(d->kept, kept));
	return rc == ENOENT ? 0 : rc; /* The next survey sees what has changed. */
}

int
dfs_claims_count(dfs_t *dfs, FILE *out, uint64_t *ret_nr)
{
	struct dispute d = {0};
	struct survey  s = {0};
	char           path[PATH_MAX];
	int            rc = survey_take(dfs, &s);

	*ret_nr = 0;
	for (size_t at = 0; rc == 0 && dispute_next(&s, &at, &d); ++*ret_nr)
		for (size_t i = 0; i < d.nr; i++)
			if (d.v[i].name != NULL)
				fprintf(out, "The name %s conflicts with another entry of its file or directory\n",
					path_of(&d.v[i], path));
	survey_end(&s);
	return rc;
}

/** Asks whether the pool has accepted a further loss since @before. */
static int
loss_is_new(dfs_t *dfs, const struct accepted_loss *before, bool *ret_is_new)
{
	int rc = daos_pool_query(dfs->poh, NULL, &(daos_pool_info_t){0}, NULL, NULL);

	*ret_is_new = client_cont_losses(dfs->coh).accepted != before;
	return daos_der2errno(rc);
}

int
dfs_claims_settle(dfs_t *dfs, bool is_copy, FILE *out)
{
	for (uint32_t survey_nr = 0; survey_nr < SURVEY_NR_MAX; survey_nr++) {
		const struct accepted_loss *newest = client_cont_losses(dfs->coh).accepted;
		struct dispute              d = {.dfs = dfs};
		struct survey               s = {.is_of_copy = is_copy};
		bool                        is_outdated = false;
		int                         rc = survey_take(dfs, &s);

		for (size_t at = 0; rc == 0 && dispute_next(&s, &at, &d); is_outdated = true)
			rc = dfs->writable ? dispute_settle(&s, &d, out) : EROFS;
		survey_end(&s);
		if (rc == 0 && !is_outdated)
			rc = loss_is_new(dfs, newest, &is_outdated);
		if (rc != 0)
			return rc;
		if (!is_outdated) {
			dfs_reaper_trust_names(dfs, s.epoch);
			return 0;
		}
	}
	return EBUSY;
}

int
dfs_settle_names(daos_handle_t poh, daos_handle_t coh, enum dfs_settling how, FILE *out)
{
	struct daos_prop_co_roots roots;
	dfs_t                    *dfs;
	int                       rc;

	if (out == NULL || !daos_handle_is_valid(coh) || how > DFS_SETTLE_NOTHING)
		return EINVAL;
	rc = dfs_roots_query(coh, &roots);
	if (rc != 0)
		return rc == ENOENT || rc == EINVAL ? 0 : rc;
	rc = dfs_mount(poh, coh, (how == DFS_SETTLE_NOTHING ? O_RDONLY : O_RDWR) | DFS_BALANCED, &dfs);
	if (rc != 0)
		return rc;
	(void)!dfs_begin_maintenance(dfs); /* If this fails, a bucket with object lock stays read-only. */
	rc = dfs_claims_settle(dfs, how == DFS_SETTLE_COPY, out);
	if (rc == 0 && dfs->writable)
		(void)!dfs_reap_all(dfs); /* A later search frees what this one cannot. */
	(void)dfs_umount(dfs);
	return rc;
}
