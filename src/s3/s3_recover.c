/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_recover.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "dfs/names/dfs_expect.h"
#include "dfs/orphans/orphan_reaper.h"
#include "s3/s3_commit.h"
#include "s3/s3_upload.h"

#define XATTR_KEY "user.s3.key" /* the key that a PUT of an earlier release has displaced a file from */

struct recovery {
	struct s3_bucket *b;
	dfs_obj_t        *dir;           /**< S3_HIDDEN/new */
	time_t            remove_before; /**< 0: remove nothing */
	bool              has_versions;
	int               first_error;
};

/** @obj does not record a key. Earlier releases did not record one in a displaced version either, so their files stay. */
static int
remove_if_abandoned(const struct recovery *rec, const char *name, const struct s3_object *obj)
{
	if (rec->remove_before == 0 || obj->st.st_ctim.tv_sec >= rec->remove_before)
		return 0;
	if (!rec->has_versions || strncmp(name, S3_NEW_PREFIX, strlen(S3_NEW_PREFIX)) == 0)
		return dfs_remove_if(rec->b->dfs, rec->dir, name, obj->st.st_ino);
	fprintf(stderr,
		"daos_s3: bucket %s: an earlier release left " S3_HIDDEN "/new/%s, which is an incomplete upload or an older "
		"version of an object. Look at it on a mount, then move or remove it\n",
		rec->b->name, name);
	return 0;
}

static int
recover_file(const struct recovery *rec, const char *name)
{
	char             key[S3_KEY_MAX + 1] = "";
	daos_size_t      size = S3_KEY_MAX;
	struct s3_object obj;
	int              rc = s3_object_open_at(rec->b, rec->dir, name, false, &obj);

	if (rc != 0)
		return rc;
	rc = dfs_getxattr(rec->b->dfs, obj.file, XATTR_KEY, key, &size);
	if (rc == 0)
		rc = key[0] == '\0' ? EINVAL : s3_commit_recover(&(struct s3_change){.b = rec->b, .key = key}, rec->dir, name);
	else if (rc == ENODATA)
		rc = remove_if_abandoned(rec, name, &obj);
	s3_object_close(&obj);
	return rc;
}

static int
recover_or_report(void *arg, const char *name, mode_t type)
{
	struct recovery *rec = arg;
	int              rc = recover_file(rec, name);

	if (rc == 0 || rc == ENOENT || rc == ESTALE) /* its request may have moved it meanwhile */
		return 0;
	fprintf(stderr, "daos_s3: bucket %s: cannot recover " S3_HIDDEN "/new/%s, which stays: %s\n", rec->b->name, name,
		strerror(rc));
	if (rec->first_error == 0)
		rec->first_error = rc;
	return 0;
}

static int
recover_files(struct recovery *rec)
{
	int rc = s3_bucket_hidden(rec->b, "new", false, &rec->dir);

	if (rc != 0)
		return rc == ENOENT ? 0 : rc;
	rc = s3_dir_each(rec->dir, "", NULL, recover_or_report, rec);
	(void)dfs_release(rec->dir);
	return rc != 0 ? rc : rec->first_error;
}

int
s3_recover_versions(struct s3_bucket *b)
{
	return recover_files(&(struct recovery){.b = b});
}

/** Earlier releases kept replaced objects there for their downloads. */
static void
remove_dead_files(struct s3_bucket *b)
{
	dfs_obj_t *hidden;

	if (dfs_lookup(b->dfs, S3_HIDDEN, O_RDWR | O_NOFOLLOW, &hidden, NULL, NULL) != 0)
		return;
	(void)dfs_remove(b->dfs, hidden, "dead", true, NULL);
	(void)dfs_release(hidden);
}

void
s3_recover_and_clean(struct s3_bucket *b, const json_t *config, time_t before)
{
	struct recovery rec = {.b = b, .remove_before = before, .has_versions = s3_versioning_of(config) != S3_VERSIONS_NONE};

	(void)recover_files(&rec);
	s3_upload_purge_ended(b);
	remove_dead_files(b);
	(void)!dfs_reap_all(b->dfs); /* the next pass tries again */
}
