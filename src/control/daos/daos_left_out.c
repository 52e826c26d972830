/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/daos/daos_left_out.h"

#include <daos/dfs_lib_int.h>
#include <daos/dfs_mtime.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/errno_map.h"
#include "control/daos/daos_obj_copy.h"
#include "control/daos/daos_path_text.h"
#include "control/daos/daos_table.h"

#define ENTRIES_AT_ONCE 64
#define SUPER_INO       0

enum loss { LOSS_FILE, LOSS_DIRECTORY, LOSS_TIMES };
static const struct {
	const char *kind, *text;
} losses[] = {
	[LOSS_FILE] = {"file", ""},
	[LOSS_DIRECTORY] = {"directory", "the names in "},
	[LOSS_TIMES] = {"times", "modification times below "},
};

/** The lists hold results of ino_key(), because a file or a directory can have two objects. */
struct removing {
	struct left_out *out;
	dfs_t           *dfs;
	struct oid_list  files, others, named;
};

static daos_obj_id_t
ino_key(uint64_t ino)
{
	return (daos_obj_id_t){.lo = ino};
}

int
left_out_add(struct left_out *out, daos_obj_id_t oid)
{
	out->objects = out->objects ?: json_object();
	return json_object_setn_new_nocheck(out->objects, (const char *)&oid, sizeof(oid), json_true()) == 0 ? 0 : -DER_NOMEM;
}

bool
left_out_has(const struct left_out *out, daos_obj_id_t oid)
{
	return json_object_getn(out->objects, (const char *)&oid, sizeof(oid)) != NULL;
}

void
left_out_forget(struct left_out *out, daos_obj_id_t oid)
{
	json_object_deln(out->objects, (const char *)&oid, sizeof(oid));
}

void
left_out_clear(struct left_out *out)
{
	json_decref(out->objects);
	json_decref(out->rows);
	*out = (struct left_out){0};
}

/* ---- the report ---- */

static int
add_row(struct left_out *out, json_t *row)
{
	out->rows = out->rows ?: json_array();
	return json_array_append_new(out->rows, row) == 0 ? 0 : -DER_NOMEM;
}

static int
report_path(struct left_out *out, enum loss loss, const char *path)
{
	json_t *row = json_pack("{s:s}", "kind", losses[loss].kind);
	char   *shown = path_escape(path, false);
	int     rc = shown == NULL || json_path_set(row, "path", path) != 0 ? -DER_NOMEM : 0;

	if (rc == 0)
		fprintf(stderr, "Left out: %s%s\n", losses[loss].text, shown);
	free(shown);
	return add_row(out, row) ?: rc;
}

static int
report_object(struct left_out *out, daos_obj_id_t oid)
{
	char id[48];

	snprintf(id, sizeof(id), "%" PRIu64 ".%" PRIu64, oid.hi, oid.lo);
	fprintf(stderr, "Left out: object %s\n", id);
	return add_row(out, json_pack("{s:s, s:s}", "kind", "object", "object", id));
}

int
left_out_note_times(struct left_out *out)
{
	return report_path(out, LOSS_TIMES, "/");
}

/* ---- names; these functions return an errno ---- */

static int visit_directory(struct removing *r, dfs_obj_t *dir, uint64_t ino, const char *path);

static int
report_name(struct removing *r, enum loss loss, uint64_t ino, const char *path)
{
	return daos_der2errno(oid_list_add(ino_key(ino), &r->named) ?: report_path(r->out, loss, path));
}

static int
visit_name(struct removing *r, dfs_obj_t *dir, const char *name, const char *path)
{
	struct stat st;
	dfs_obj_t  *obj;
	int         rc = dfs_lookup_rel(r->dfs, dir, name, O_RDWR | O_NOFOLLOW, &obj, NULL, &st);

	if (rc == EIO &&
	    r->out->may_hide_files) /* The entry of this hard link was in a lost table, so the repair removes the name. */
		return daos_der2errno(report_path(r->out, LOSS_FILE, path)) ?: dfs_obj_fix_type(r->dfs, dir, name);
	if (rc != 0)
		return rc;
	if (S_ISDIR(st.st_mode))
		rc = visit_directory(r, obj, st.st_ino, path);
	(void)dfs_release(obj);
	if (!S_ISREG(st.st_mode) || !oid_list_has(&r->files, ino_key(st.st_ino)))
		return rc;
	return report_name(r, LOSS_FILE, st.st_ino, path) ?: dfs_remove(r->dfs, dir, name, false, NULL);
}

/** The @path of the root is "". */
static int
visit_directory(struct removing *r, dfs_obj_t *dir, uint64_t ino, const char *path)
{
	struct dirent *entries = calloc(ENTRIES_AT_ONCE, sizeof(*entries));
	daos_anchor_t  anchor = {0};
	int            rc = entries == NULL ? ENOMEM : 0;

	if (rc == 0 && oid_list_has(&r->others, ino_key(ino)))
		rc = report_name(r, LOSS_DIRECTORY, ino, path[0] == '\0' ? "/" : path);
	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		uint32_t nr = ENTRIES_AT_ONCE;

		rc = dfs_readdir(r->dfs, dir, &anchor, &nr, entries);
		for (uint32_t i = 0; rc == 0 && i < nr; i++) {
			char *below;

			if (asprintf(&below, "%s/%s", path, entries[i].d_name) < 0) {
				rc = ENOMEM;
				break;
			}
			rc = visit_name(r, dir, entries[i].d_name, below);
			free(below);
		}
	}
	free(entries);
	return rc;
}

static int
remove_entry_if_lost(struct removing *r, daos_obj_id_t holder, daos_handle_t oh, d_iov_t *dkey)
{
	char     name[DFS_MAX_NAME + 1];
	uint64_t ino;
	int      rc;

	snprintf(name, sizeof(name), "%.*s", (int)dkey->iov_len, (char *)dkey->iov_buf);
	rc = strlen(name) == dkey->iov_len ? dfs_entry_get_ino(r->dfs, holder, name, &ino) : ENOENT;
	if (rc != 0 || !oid_list_has(&r->files, ino_key(ino)))
		return rc == ENOENT ? 0 : rc;
	return daos_der2errno(daos_obj_punch_dkeys(oh, DAOS_TX_NONE, 0, 1, dkey, NULL));
}

static int
remove_lost_entries(struct removing *r, daos_handle_t coh, daos_obj_id_t holder)
{
	daos_key_desc_t kds[ENTRIES_AT_ONCE];
	char            buf[ENTRIES_AT_ONCE * (DFS_MAX_NAME + 1)];
	daos_anchor_t   anchor = {};
	daos_handle_t   oh;
	int             rc = daos_der2errno(daos_obj_open(coh, holder, DAOS_OO_RW, &oh, NULL));

	if (rc != 0)
		return rc;
	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		d_iov_t  keys = {.iov_buf = buf, .iov_buf_len = sizeof(buf)}, dkey;
		uint32_t nr = ENTRIES_AT_ONCE;
		char    *at = buf;

		rc = daos_der2errno(daos_obj_list_dkey(oh, DAOS_TX_NONE, &nr, kds, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &keys},
						       &anchor, NULL));
		for (uint32_t i = 0; rc == 0 && i < nr; at += kds[i++].kd_key_len) {
			d_iov_set(&dkey, at, kds[i].kd_key_len);
			rc = remove_entry_if_lost(r, holder, oh, &dkey);
		}
	}
	(void)daos_obj_close(oh, NULL);
	return rc;
}

/** No path leads to the directories below a lost one. A check would bring them back, with their damaged files as empty ones. */
static int
visit_hidden_directories(struct removing *r, daos_handle_t coh)
{
	struct oid_list all = {};
	int             rc = daos_der2errno(oid_list_add_all(&all, coh, DAOS_TX_NONE));

	for (size_t i = 0; rc == 0 && i < all.nr; i++)
		if (!daos_is_array(all.v[i]) && !daos_is_kv(all.v[i]) && !daos_is_dkey_uint64(all.v[i]) &&
		    !daos_is_akey_uint64(all.v[i]))
			rc = remove_lost_entries(r, coh, all.v[i]);
	free(all.v);
	return rc;
}

static int
visit_tree(struct removing *r, daos_handle_t poh, daos_handle_t coh)
{
	daos_obj_id_t oid;
	dfs_obj_t    *root;
	int           rc = dfs_mount(poh, coh, O_RDWR | DFS_BALANCED, &r->dfs);

	if (rc != 0)
		return rc;
	rc = dfs_begin_maintenance(r->dfs) ?: dfs_lookup(r->dfs, "/", O_RDWR, &root, NULL, NULL);
	if (rc == 0) {
		rc = dfs_obj2id(root, &oid) ?: visit_directory(r, root, dfs_oid_to_ino(oid), "");
		(void)dfs_release(root);
	}
	if (rc == 0 && r->out->may_hide_files && r->files.nr > 0)
		rc = visit_hidden_directories(r, coh);
	(void)dfs_umount(r->dfs);
	oid_list_sort(&r->named);
	return rc;
}

/* ---- objects ---- */

/** A check would give a name to the intact object of a file that has none, and the file would have a hole. */
static int
punch_files(const struct removing *r, daos_handle_t coh)
{
	struct oid_list all = {0};
	int             rc = oid_list_add_all(&all, coh, DAOS_TX_NONE);

	for (size_t i = 0; rc == 0 && i < all.nr; i++)
		if (daos_is_array(all.v[i]) && oid_list_has(&r->files, ino_key(dfs_oid_to_ino(all.v[i]))))
			rc = obj_punch_by_id(coh, all.v[i]);
	free(all.v);
	return rc;
}

static int
remove_files(struct removing *r, daos_handle_t poh, daos_handle_t coh, const struct oid_list *oids)
{
	int rc = 0;

	for (size_t i = 0; rc == 0 && i < oids->nr; i++)
		rc = oid_list_add(ino_key(dfs_oid_to_ino(oids->v[i])), daos_is_array(oids->v[i]) ? &r->files : &r->others);
	oid_list_sort(&r->files);
	oid_list_sort(&r->others);
	if (rc == 0 && oid_list_has(&r->others, ino_key(SUPER_INO)))
		return -DER_DATA_LOSS;
	r->out->may_hide_files = r->others.nr > 0;
	return rc ?: punch_files(r, coh) ?: daos_errno2der(visit_tree(r, poh, coh));
}

static int
list_objects(const struct left_out *out, struct oid_list *oids)
{
	int rc = 0;

	for (void *at = json_object_iter(out->objects); rc == 0 && at != NULL; at = json_object_iter_next(out->objects, at)) {
		daos_obj_id_t oid;

		memcpy(&oid, json_object_iter_key(at), sizeof(oid));
		rc = oid_list_add(oid, oids);
	}
	return rc;
}

int
left_out_remove(struct left_out *out, daos_handle_t poh, daos_handle_t coh, bool has_files)
{
	struct removing r = {.out = out};
	struct oid_list oids = {0};
	int             rc = list_objects(out, &oids);

	for (size_t i = 0; rc == 0 && i < oids.nr; i++)
		rc = obj_punch_by_id(coh, oids.v[i]);
	if (rc == 0 && has_files && oids.nr > 0)
		rc = remove_files(&r, poh, coh, &oids);
	for (size_t i = 0; rc == 0 && i < oids.nr; i++)
		if (!oid_list_has(&r.named, ino_key(dfs_oid_to_ino(oids.v[i]))))
			rc = report_object(out, oids.v[i]);
	free(oids.v);
	free(r.files.v);
	free(r.others.v);
	free(r.named.v);
	return rc;
}
