/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Finding an engine's devices at its start. Linux names disks in the order in which it detects them, so a path in bdev_list may
 * lead to another disk after a boot. The superblock of a device holds the UUID of its engine and its own UUID, and those decide.
 *
 *  1. Every device in the engine's list (engine_known.c) is looked for: at a path of its own bdev_list, at a path of another
 *     engine of the host, at the path that it had as a replacement, or, for a block device, at the path in the list.
 *     Without a list, all that carry the engine's UUID count.
 *  2. Each of them stands for one entry of bdev_list, which gives it its roles and limits.
 *  3. The absent and the removed devices of the list take entries too. Whatever is at those paths stays untouched.
 *  4. An entry that is left over is a device to add. It must be blank. Without a list, it stands for an absent device.
 */
#define D_LOGFAC LOG_FAC_BIO
#include <daos_errno.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/stat.h>
#include "base/log.h"
#include "bio/bio_probe.h"
#include "engine/engine_known.h"
#include "platform/platform_join.h"

enum candidate_state { CANDIDATE_UNUSED, CANDIDATE_MEMBER, CANDIDATE_ASSIGNED };

/** The first bdev_nr candidates are the entries of bdev_list, in their order. */
struct candidate {
	const char          *path;
	const char          *listed_path; /**< of a member, in the engine's list; else NULL */
	bool                 is_linked;   /**< it is a replacement that bdev_list does not name */
	struct bio_probe     probe;
	enum candidate_state state;
};

struct search {
	const struct engine_attr *attr;
	struct engine_known       known;
	struct candidate         *cands;
	uint32_t                  cand_nr;
	bool                      has_others; /**< the other engines' paths are among the candidates */
	struct engine_found      *found;
	uint32_t                  found_nr;
	bool                     *is_settled; /**< [known.nr] it is a member, or has its entry */
	uint32_t                  timeout_s;
};

/** The last of the two threads frees it. */
struct probe_job {
	char             path[PATH_MAX];
	struct bio_probe probe;
	atomic_bool      is_left;
};

static void
probe_job_leave(struct probe_job *job)
{
	if (atomic_exchange(&job->is_left, true))
		free(job);
}

static void
probe_main(void *arg)
{
	struct probe_job *job = arg;

	bio_probe_content(job->path, &job->probe);
	probe_job_leave(job);
}

static void
probe_within(const char *path, uint32_t timeout_s, struct bio_probe *ret_probe)
{
	struct probe_job   *job = timeout_s > 0 ? calloc(1, sizeof(*job)) : NULL;
	struct plat_thread *thread;

	if (job != NULL)
		snprintf(job->path, sizeof(job->path), "%s", path);
	if (job == NULL || plat_thread_create("disk-probe", probe_main, job, &thread) != 0) {
		free(job);
		bio_probe_content(path, ret_probe);
		return;
	}
	if (plat_thread_join_within(thread, timeout_s))
		*ret_probe = job->probe;
	else
		*ret_probe = (struct bio_probe){.content = BIO_CONTENT_UNREADABLE, .what = "does not answer"};
	probe_job_leave(job);
}

static struct candidate *
candidate_add(struct search *s, const char *path)
{
	struct candidate *c = &s->cands[s->cand_nr++];

	c->path = path;
	for (const struct candidate *before = s->cands; before < c; before++) {
		if (strcmp(before->path, path) == 0) { /* a disk that hangs is waited for only once */
			c->probe = before->probe;
			return c;
		}
	}
	probe_within(path, s->timeout_s, &c->probe);
	return c;
}

/** Only when needed: a disk of another engine may hang. */
static void
candidates_add_others(struct search *s)
{
	for (uint32_t i = 0; !s->has_others && i < s->attr->other_path_nr; i++)
		candidate_add(s, s->attr->other_paths[i]);
	s->has_others = true;
}

static bool
is_owned(const struct search *s, const struct candidate *c)
{
	return c->probe.content == BIO_CONTENT_OURS && uuid_compare(c->probe.owner, s->attr->uuid) == 0;
}

static const char *
content_text(const struct search *s, const struct candidate *c)
{
	if (c->probe.content != BIO_CONTENT_OURS)
		return c->probe.what;
	return is_owned(s, c) ? "holds another device of this engine" : "belongs to another engine";
}

/* ---- 1: the members ---- */

/** Among the candidates @from to @to - 1. *ret_match stays NULL if there is none. Errors: EXIST there are two */
static int
match_uuid(struct search *s, const uuid_t uuid, uint32_t from, uint32_t to, struct candidate **ret_match)
{
	for (uint32_t i = from; i < to; i++) {
		struct candidate *c = &s->cands[i];

		if (!is_owned(s, c) || uuid_compare(c->probe.uuid, uuid) != 0)
			continue;
		if (*ret_match != NULL) {
			D_ERROR("%s: %s and %s are the same device, or copies of one: remove one of them from bdev_list",
				s->attr->name, (*ret_match)->path, c->path);
			return -DER_EXIST;
		}
		*ret_match = c;
	}
	return 0;
}

static void
report_missing(const struct search *s, const struct engine_known_dev *dev)
{
	const char *there = "is not in bdev_list";

	for (uint32_t i = 0; i < s->attr->bdev_nr; i++)
		if (strcmp(s->cands[i].path, dev->path) == 0)
			there = content_text(s, &s->cands[i]);
	D_ERROR("%s: device %s is missing: that path %s, and no other path of this host leads to the device (" DF_UUID "). "
		"Attach it, or correct bdev_list. If it is lost, see \"When a disk fails\" in the manual",
		s->attr->name, dev->path, there, DP_UUID(dev->uuid));
}

static int
member_find(struct search *s, const struct engine_known_dev *dev)
{
	struct candidate *match = NULL;
	struct stat       st;
	int               rc = match_uuid(s, dev->uuid, 0, s->attr->bdev_nr, &match);

	if (rc == 0 && match == NULL) {
		candidates_add_others(s);
		rc = match_uuid(s, dev->uuid, s->attr->bdev_nr, s->cand_nr, &match);
	}
	if (rc == 0 && match == NULL && dev->linked[0] != '\0') {
		candidate_add(s, dev->linked)->is_linked = true;
		rc = match_uuid(s, dev->uuid, s->cand_nr - 1, s->cand_nr, &match);
	}
	/* A replacement has a new name in /dev/disk/by-id. A file at the listed path may be the original of a copied system. */
	if (rc == 0 && match == NULL && stat(dev->path, &st) == 0 && S_ISBLK(st.st_mode)) {
		candidate_add(s, dev->path);
		rc = match_uuid(s, dev->uuid, s->cand_nr - 1, s->cand_nr, &match);
	}
	if (rc != 0 || match == NULL)
		return rc;
	s->is_settled[dev - s->known.devs] = true;
	match->state = CANDIDATE_MEMBER;
	match->listed_path = dev->path;
	return 0;
}

static int
members_find_without_list(struct search *s)
{
	int rc = 0;

	for (uint32_t i = 0; i < s->attr->bdev_nr; i++)
		if (!is_owned(s, &s->cands[i]))
			candidates_add_others(s);
	for (uint32_t i = 0; rc == 0 && i < s->cand_nr; i++) {
		struct candidate *match = NULL;

		if (!is_owned(s, &s->cands[i]))
			continue;
		rc = match_uuid(s, s->cands[i].probe.uuid, 0, s->cand_nr, &match);
		s->cands[i].state = CANDIDATE_MEMBER;
	}
	return rc;
}

/* ---- 2: their entries of bdev_list ---- */

/** From the best reason to the worst. An administrator may have changed the roles of an entry since the format. */
enum match_rule { MATCH_PATH_AND_ROLES, MATCH_PATH_AS_BEFORE, MATCH_REPLACED, MATCH_ROLES, MATCH_PATH, MATCH_ANY, MATCH_RULE_NR };

static bool
rule_holds(const struct search *s, enum match_rule rule, uint32_t cand, uint32_t entry)
{
	const struct candidate *c = &s->cands[cand];
	bool                    same_roles = c->probe.roles == s->attr->bdevs[entry].attr.roles;

	switch (rule) {
	case MATCH_PATH_AND_ROLES:
		return cand == entry && same_roles;
	case MATCH_PATH_AS_BEFORE:
		return cand == entry && c->listed_path != NULL && strcmp(c->listed_path, c->path) == 0;
	case MATCH_REPLACED:
		return c->is_linked && strcmp(c->listed_path, s->cands[entry].path) == 0;
	case MATCH_ROLES:
		return same_roles;
	case MATCH_PATH:
		return cand == entry;
	default:
		return true;
	}
}

static void
entry_assign(struct search *s, uint32_t entry, uint32_t cand, enum engine_find_result result)
{
	struct engine_found *found = &s->found[entry];
	struct candidate    *c = &s->cands[cand];

	c->state = CANDIDATE_ASSIGNED;
	found->result = result;
	uuid_copy(found->uuid, c->probe.uuid);
	found->attr = s->attr->bdevs[cand < s->attr->bdev_nr ? cand : entry].attr;
	found->attr.roles = s->attr->bdevs[entry].attr.roles;
	if (cand >= s->attr->bdev_nr)
		found->attr.kind = c->probe.is_block_device ? BIO_KDEV : BIO_FILE;
	snprintf(found->path, sizeof(found->path), "%s", c->path);
	found->attr.path = found->path;
	if (cand != entry)
		D_WARN("%s: the device for the entry %s of bdev_list is at %s now. Name disks by /dev/disk/by-id, which does not "
		       "change at a boot",
		       s->attr->name, s->attr->bdevs[entry].attr.path, c->path);
}

static int
members_assign(struct search *s)
{
	for (int rule = 0; rule < MATCH_RULE_NR; rule++)
		for (uint32_t i = 0; i < s->cand_nr; i++)
			for (uint32_t entry = 0; entry < s->attr->bdev_nr && s->cands[i].state == CANDIDATE_MEMBER; entry++)
				if (s->found[entry].result == ENGINE_FOUND_NOTHING && rule_holds(s, rule, i, entry))
					entry_assign(s, entry, i, ENGINE_FOUND_KNOWN);
	for (uint32_t i = 0; i < s->cand_nr; i++) {
		if (s->cands[i].state != CANDIDATE_MEMBER)
			continue;
		D_ERROR("%s: the device at %s belongs to this engine, but its bdev_list has no entry for it: add one. To do "
			"without the device, then run `dmg storage remove disk`",
			s->attr->name, s->cands[i].path);
		return -DER_UNINIT;
	}
	return 0;
}

/* ---- 3: absent and removed devices ---- */

/** @entry may lie beyond bdev_list. Such a device may have had any role. */
static void
entry_reserve(struct search *s, uint32_t entry, const char *path, enum engine_find_result result)
{
	struct engine_found *found = &s->found[entry];

	found->result = result;
	found->attr = s->attr->bdevs[entry < s->attr->bdev_nr ? entry : 0].attr;
	for (uint32_t i = 0; entry >= s->attr->bdev_nr && i < s->attr->bdev_nr; i++)
		found->attr.roles |= s->attr->bdevs[i].attr.roles;
	snprintf(found->path, sizeof(found->path), "%s", path);
	found->attr.path = found->path;
}

static void
listed_settle(struct search *s, uint32_t idx, uint32_t entry)
{
	const struct engine_known_dev *dev = &s->known.devs[idx];

	s->is_settled[idx] = true;
	if (uuid_is_null(dev->uuid) && !dev->is_removed && entry < s->attr->bdev_nr) {
		for (uint32_t i = 0; i < s->cand_nr; i++) {
			if (s->cands[i].state == CANDIDATE_UNUSED && is_owned(s, &s->cands[i])) {
				entry_assign(s, entry, i, ENGINE_FOUND_UNLISTED);
				return;
			}
		}
	}
	if (!dev->is_removed)
		report_missing(s, dev);
	entry_reserve(s, entry, dev->linked[0] != '\0' ? dev->linked : dev->path,
		      dev->is_removed ? ENGINE_FOUND_REMOVED : ENGINE_FOUND_ABSENT);
	uuid_copy(s->found[entry].uuid, dev->uuid);
}

/** A blank disk in the place of a removed one is a disk to add. */
static bool
may_take(const struct search *s, const struct engine_known_dev *dev, uint32_t entry, bool by_path)
{
	enum bio_content content = s->cands[entry].probe.content;

	if (s->found[entry].result != ENGINE_FOUND_NOTHING || (dev->is_removed && content == BIO_CONTENT_BLANK))
		return false;
	if (by_path)
		return strcmp(dev->path, s->cands[entry].path) == 0;
	return !dev->is_removed || content != BIO_CONTENT_MISSING || s->attr->bdevs[entry].attr.kind != BIO_FILE;
}

static void
absent_assign(struct search *s)
{
	for (int by_path = 1; by_path >= 0; by_path--)
		for (uint32_t i = 0; i < s->known.nr; i++)
			for (uint32_t entry = 0; entry < s->attr->bdev_nr && !s->is_settled[i]; entry++)
				if (may_take(s, &s->known.devs[i], entry, by_path))
					listed_settle(s, i, entry);
	for (uint32_t i = 0; i < s->known.nr; i++)
		if (!s->is_settled[i] && !s->known.devs[i].is_removed)
			listed_settle(s, i, s->found_nr++);
}

/* ---- 4: devices to add ---- */

static bool
has_member(const struct search *s)
{
	for (uint32_t i = 0; i < s->cand_nr; i++)
		if (s->cands[i].state == CANDIDATE_ASSIGNED && is_owned(s, &s->cands[i]))
			return true;
	return false;
}

static int
entry_fill(struct search *s, uint32_t entry)
{
	uint32_t                cand = entry;
	const struct candidate *c;
	char                    remedy[PATH_MAX + 128] = "";
	bool                    is_blank;

	if (s->cands[cand].state != CANDIDATE_UNUSED) /* then another entry's path is unused, since this entry is left over */
		for (cand = 0; s->cands[cand].state != CANDIDATE_UNUSED; cand++)
			D_ASSERT(cand + 1 < s->attr->bdev_nr);
	c = &s->cands[cand];
	is_blank = c->probe.content == BIO_CONTENT_BLANK ||
		   (c->probe.content == BIO_CONTENT_MISSING && s->attr->bdevs[cand].attr.kind == BIO_FILE);
	if (is_owned(s, c) || (is_blank && s->known.exists)) {
		entry_assign(s, entry, cand, is_blank ? ENGINE_FOUND_BLANK : ENGINE_FOUND_UNLISTED);
		return 0;
	}
	if (!s->known.exists && has_member(s)) {
		D_ERROR("%s: a device is missing: %s %s. See \"When a disk fails\" in the manual", s->attr->name, c->path,
			content_text(s, c));
		entry_reserve(s, entry, c->path, ENGINE_FOUND_ABSENT);
		s->cands[cand].state = CANDIDATE_ASSIGNED;
		return 0;
	}
	if (is_blank) {
		D_ERROR("%s: device %s is not formatted. If another one was there, see \"When a disk fails\" in the manual",
			s->attr->name, c->path);
		return -DER_UNINIT;
	}
	if (c->probe.content != BIO_CONTENT_OURS) /* another engine's device may only have changed its name */
		bio_probe_remedy(c->path, &c->probe, remedy, sizeof(remedy));
	D_ERROR("%s: %s %s, so the engine leaves it alone and does not start. Correct bdev_list%s", s->attr->name, c->path,
		content_text(s, c), remedy);
	return -DER_EXIST;
}

static int
search_run(struct search *s)
{
	int rc = 0;

	s->cands = calloc(s->attr->bdev_nr + s->attr->other_path_nr + 2 * s->known.nr + 1, sizeof(*s->cands));
	s->is_settled = calloc(s->known.nr + 1, sizeof(*s->is_settled));
	if (s->cands == NULL || s->is_settled == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < s->attr->bdev_nr; i++) {
		if (s->attr->bdevs[i].attr.kind != BIO_RAM) {
			candidate_add(s, s->attr->bdevs[i].attr.path);
			continue;
		}
		s->cands[s->cand_nr++].path = s->attr->bdevs[i].attr.path;
		entry_assign(s, i, i, ENGINE_FOUND_KNOWN);
	}
	if (!s->known.exists)
		rc = members_find_without_list(s);
	for (uint32_t i = 0; rc == 0 && i < s->known.nr; i++)
		if (!s->known.devs[i].is_removed)
			rc = member_find(s, &s->known.devs[i]);
	if (rc == 0)
		rc = members_assign(s);
	if (rc == 0 && s->known.exists && !has_member(s)) { /* its server starts it again, and the disks may only be late */
		for (uint32_t i = 0; i < s->known.nr; i++)
			if (!s->known.devs[i].is_removed)
				report_missing(s, &s->known.devs[i]);
		return -DER_UNINIT;
	}
	if (rc == 0)
		absent_assign(s);
	for (uint32_t i = 0; rc == 0 && i < s->attr->bdev_nr; i++)
		if (s->found[i].result == ENGINE_FOUND_NOTHING)
			rc = entry_fill(s, i);
	return rc;
}

int
engine_devs_find(const struct engine_attr *attr, uint32_t timeout_s, struct engine_found **ret_found, uint32_t *ret_nr)
{
	struct search s = {.attr = attr, .found_nr = attr->bdev_nr, .timeout_s = timeout_s};
	bool          is_checked = !uuid_is_null(attr->uuid);
	int           rc = is_checked ? engine_known_read(attr->storage_path, &s.known) : 0;

	s.found = calloc(attr->bdev_nr + s.known.nr + 1, sizeof(*s.found));
	if (s.found == NULL)
		rc = -DER_NOMEM;
	for (uint32_t i = 0; rc == 0 && !is_checked && i < attr->bdev_nr; i++) {
		s.found[i].result = ENGINE_FOUND_KNOWN;
		s.found[i].attr = attr->bdevs[i].attr;
	}
	if (rc == 0 && is_checked)
		rc = search_run(&s);
	*ret_found = s.found;
	*ret_nr = s.found_nr;
	free(s.is_settled);
	free(s.cands);
	free(s.known.devs);
	return rc;
}
