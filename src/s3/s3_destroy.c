/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_destroy.h"

#include <errno.h>
#include <string.h>

#include "dfs/dfs_bucket.h"
#include "s3/s3_exclusive.h"
#include "s3/s3_object.h"
#include "s3/s3_recover.h"
#include "s3/s3_text.h"

#define DEPTH_MAX (S3_PATH_NAME_NR + 2)

/** Where a directory is, which decides what in it counts as data. */
enum area {
	AREA_ROOT,
	AREA_OBJECTS,  /**< all counts but folders that only came with a key */
	AREA_HIDDEN,   /**< S3_HIDDEN itself */
	AREA_VERSIONS, /**< all counts but directories */
};

/** A search for the first thing that is data. It ends with ENOTEMPTY, and @why then says what was found. */
struct search {
	enum area area;
	unsigned  depth;
	char     *why;
	size_t    why_bytes;
};

static int search_entry(dfs_t *dfs, dfs_obj_t *dir, const char name[], void *arg);

static int
search_dir(dfs_t *dfs, dfs_obj_t *dir, struct search *s)
{
	daos_anchor_t anchor = {0};
	int           rc = 0;

	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		uint32_t nr = 16;

		rc = dfs_iterate(dfs, dir, &anchor, &nr, (size_t)nr * (DFS_MAX_NAME + 1), search_entry, s);
	}
	return rc;
}

static int
report_data(const struct search *s, const char *name, mode_t mode)
{
	if (s->area == AREA_VERSIONS)
		snprintf(s->why, s->why_bytes, "The bucket has older versions or delete markers: delete these first");
	else if (S_ISREG(mode) || S_ISDIR(mode))
		snprintf(s->why, s->why_bytes, "The bucket is not empty: delete its objects first");
	else
		snprintf(s->why, s->why_bytes,
			 "The bucket has \"%s\", a symbolic link or special file that S3 does not list: remove it on a mount",
			 name);
	return ENOTEMPTY;
}

static int
search_subdir(dfs_t *dfs, dfs_obj_t *dir, const char *name, const struct search *s)
{
	struct search below = *s;
	daos_size_t   size = 0;
	int           rc = 0;

	below.depth++;
	if (s->area == AREA_ROOT)
		below.area = strcmp(name, &S3_HIDDEN[1]) == 0 ? AREA_HIDDEN : AREA_OBJECTS;
	else if (s->area == AREA_HIDDEN)
		below.area = AREA_VERSIONS;
	if (below.area == AREA_OBJECTS)
		rc = dfs_getxattr(dfs, dir, S3_XATTR_IMPLIED, NULL, &size);
	if (rc == ENODATA || below.depth > DEPTH_MAX)
		return report_data(s, name, S_IFDIR);
	return rc != 0 ? rc : search_dir(dfs, dir, &below);
}

static int
search_entry(dfs_t *dfs, dfs_obj_t *dir, const char name[], void *arg)
{
	const struct search *s = arg;
	dfs_obj_t           *obj;
	mode_t               mode;
	int                  rc;

	/* As in S3, uploads that were never completed end with their bucket. So do dead files. */
	if (s->area == AREA_HIDDEN && s3_words_have("new uploads dead", name))
		return 0;
	rc = dfs_lookup_rel(dfs, dir, name, O_RDONLY | O_NOFOLLOW, &obj, &mode, NULL);
	if (rc != 0)
		return rc == ENOENT ? 0 : rc;
	rc = S_ISDIR(mode) ? search_subdir(dfs, obj, name, s) : report_data(s, name, mode);
	(void)dfs_release(obj);
	return rc;
}

/** ENOTEMPTY, with the reason in @s. Past states count as content: an administrator keeps them in case S3 keys are misused. */
static int
check_empty(dfs_t *dfs, daos_handle_t coh, struct search *s)
{
	static const char *const reasons[] = {
		[DFS_PAST_SNAPSHOTS] = "has snapshots: remove them first, with `daos container destroy-snap`",
		[DFS_PAST_HISTORY] = "keeps a history: turn that off first, with `daos container set-prop POOL BUCKET "
				     "history:off,history_hourly:off,history_daily:off`",
	};
	enum dfs_past past = DFS_PAST_NONE;
	dfs_obj_t    *root;
	int           rc = dfs_lookup(dfs, "/", O_RDONLY, &root, NULL, NULL);

	if (rc != 0)
		return rc;
	rc = search_dir(dfs, root, s);
	(void)dfs_release(root);
	if (rc == 0)
		rc = dfs_cont_query_past(coh, &past);
	if (rc != 0 || past == DFS_PAST_NONE)
		return rc;
	snprintf(s->why, s->why_bytes, "The bucket's container %s", reasons[past]);
	return ENOTEMPTY;
}

static int
destroy_if_empty(daos_handle_t poh, const char *id, daos_handle_t coh, void *search)
{
	dfs_t *dfs;
	int    rc = dfs_mount(poh, coh, O_RDONLY, &dfs);

	if (rc == 0) {
		rc = check_empty(dfs, coh, search);
		(void)dfs_umount(dfs);
	}
	/* By force, which ends only the exclusive handle. */
	return rc != 0 ? rc : daos_der2errno(daos_cont_destroy(poh, id, 1, NULL));
}

enum s3_code
s3_bucket_destroy(struct s3_pool *p, struct s3_bucket *b, char *why, size_t why_bytes)
{
	struct search s = {.area = AREA_ROOT, .why = why, .why_bytes = why_bytes};
	int           rc = s3_recover_versions(b);

	if (rc == 0) /* most buckets that are not empty are refused here, without a wait */
		rc = check_empty(b->dfs, b->coh, &s);
	if (rc == 0)
		rc = s3_bucket_run_alone(p, b, destroy_if_empty, &s);
	else
		s3_bucket_put(p, b);
	switch (rc) {
	case 0:
		return S3_OK;
	case ENOTEMPTY:
		return S3_BUCKET_NOT_EMPTY;
	case ENOENT:
		return S3_NO_SUCH_BUCKET;
	case EBUSY:
		snprintf(why, why_bytes, "The bucket is in use by a mount, a program or other requests: end these, and try again");
		return S3_INVALID_BUCKET_STATE;
	default:
		snprintf(why, why_bytes, "The bucket's container cannot be destroyed: %s", strerror(rc));
		return s3_error_of(rc);
	}
}
