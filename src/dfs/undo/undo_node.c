/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Opening files in the past and in the present, and comparing their contents. */
#include "dfs/undo/undo.h"

#include "client/client_array.h"

/** Completes a node. @param fetch_rc  the result of fetching its entry */
static int
node_complete(dfs_t *dfs, daos_obj_id_t parent, const char *name, int fetch_rc, struct undo_node *node)
{
	int rc;

	if (fetch_rc != 0) {
		*node = (struct undo_node){0};
		return fetch_rc == ENOENT ? 0 : fetch_rc;
	}
	rc = dfs_obj_from_entry(dfs, parent, name, dfs->writable ? O_RDWR : O_RDONLY, &node->entry, &node->obj);
	if (rc == 0)
		rc = dfs_entry_stat(dfs, &node->entry, node->obj->oh, &node->st);
	if (rc != 0)
		undo_node_close(node);
	return rc;
}

int
undo_node_open(dfs_obj_t *dir, const char *name, struct undo_node *ret_node)
{
	*ret_node = (struct undo_node){0};
	if (dir == NULL)
		return 0;
	return node_complete(dir->dfs, dir->oid, name, dfs_name_find(dir, name, true, &ret_node->entry), ret_node);
}

int
undo_node_open_root(dfs_t *dfs, struct undo_node *ret_node)
{
	int rc;

	*ret_node = (struct undo_node){0};
	rc = dfs_entry_fetch(dfs->super_oh, DFS_ROOT_NAME, false, &ret_node->entry);
	return rc != 0 ? rc : node_complete(dfs, dfs->super_oid, DFS_ROOT_NAME, 0, ret_node);
}

int
undo_node_open_linked(dfs_t *dfs, daos_obj_id_t oid, struct undo_node *ret_node)
{
	*ret_node = (struct undo_node){.entry = {.oid = oid, .is_pointer = true}};
	return node_complete(dfs, dfs->root.oid, "/", dfs_entry_follow(dfs, true, &ret_node->entry), ret_node);
}

void
undo_node_close(struct undo_node *node)
{
	if (node->obj != NULL)
		(void)dfs_release(node->obj);
	free(node->entry.value);
	*node = (struct undo_node){0};
}

/** Pieces end where chunks end, so that a copy writes whole stripes of an erasure code. */
int
undo_next_piece(const struct undo_node *file, daos_range_t *piece)
{
	uint64_t chunk = MIN_OF(file->obj->chunk_size, UNDO_PIECE_BYTES), step = UNDO_PIECE_BYTES / chunk * chunk;
	uint64_t size = (uint64_t)file->st.st_size, from = piece->rg_idx + piece->rg_len, end, missing = 0;
	int      rc = from >= size ? -DER_NONEXIST : client_array_seek(file->obj->oh, from, true, &from);

	piece->rg_len = 0;
	if (rc != 0 || from >= size)
		return rc == -DER_NONEXIST ? 0 : daos_der2errno(rc);
	end = MIN_OF(from - from % step + step, size);
	rc = client_array_missing(file->obj->oh, from, end - from, &missing);
	*piece = (daos_range_t){.rg_idx = from, .rg_len = end - from};
	if (rc == 0 && missing > 0) /* without a hole nearby, the search would read the map of the whole file */
		rc = client_array_seek(file->obj->oh, from, false, &end);
	if (rc == 0 && end > from)
		piece->rg_len = MIN_OF(piece->rg_len, end - from);
	return daos_der2errno(rc);
}

int
undo_read_piece(const struct undo_node *file, daos_range_t piece, void *buf)
{
	daos_size_t bytes = 0;
	d_iov_t     iov;
	int         rc;

	d_iov_set(&iov, buf, piece.rg_len);
	rc = dfs_read(file->obj->dfs, file->obj, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, piece.rg_idx, &bytes, NULL);
	return rc == 0 && bytes != piece.rg_len ? EIO : rc;
}

/** Finds the next piece in which at least one of two files has data. */
static int
next_common_piece(const struct undo_node *past, const struct undo_node *now, daos_range_t *piece)
{
	daos_range_t other = *piece;
	int          rc = undo_next_piece(past, piece);

	if (rc == 0)
		rc = undo_next_piece(now, &other);
	if (rc == 0 && other.rg_len > 0 && (piece->rg_len == 0 || other.rg_idx < piece->rg_idx))
		*piece = other;
	return rc;
}

/** A present file that cannot be read counts as different, so that the undo replaces it. */
static int
compare_bytes(const struct undo_node *past, const struct undo_node *now, bool *ret_same)
{
	size_t       bytes = MIN_OF((size_t)past->st.st_size, UNDO_PIECE_BYTES);
	char        *both = malloc(2 * bytes);
	daos_range_t piece = {0};
	int          rc = both == NULL ? ENOMEM : 0;

	*ret_same = true;
	while (rc == 0 && *ret_same && (rc = next_common_piece(past, now, &piece)) == 0 && piece.rg_len > 0) {
		rc = undo_read_piece(past, piece, both);
		*ret_same =
			rc == 0 && undo_read_piece(now, piece, both + bytes) == 0 && memcmp(both, both + bytes, piece.rg_len) == 0;
	}
	free(both);
	return rc;
}

/** The engines stamp each write with its epoch. A program can forge a modification time, but not that epoch. */
static bool
is_unwritten_since(const struct undo_node *past, const struct undo_node *now)
{
	daos_epoch_t newest = dfs_obj_seen_at(now->obj);

	return dfs_same_oid(past->entry.oid, now->entry.oid) && newest != 0 && newest < past->obj->dfs->snap &&
	       newest == dfs_obj_seen_at(past->obj);
}

int
undo_same_content(const struct undo_node *past, const struct undo_node *now, bool *ret_same)
{
	*ret_same = (past->st.st_mode & S_IFMT) == (now->st.st_mode & S_IFMT) && past->st.st_size == now->st.st_size &&
		    past->st.st_rdev == now->st.st_rdev;
	if (*ret_same && S_ISLNK(past->st.st_mode))
		*ret_same = strcmp(past->entry.value, now->entry.value) == 0;
	if (!*ret_same || !S_ISREG(past->st.st_mode) || past->st.st_size == 0 || is_unwritten_since(past, now))
		return 0;
	return compare_bytes(past, now, ret_same);
}
