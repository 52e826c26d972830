/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Finding a file by its identity. An index of all files would cost every create a transaction. So the place of a file is noted only
 * when the file is renamed, or exported over NFS. A note is a hint: what it leads to is checked. For a directory, the note is its
 * record.
 */
#include "dfs/names/dfs_record.h"

#include "base/planted.h"
#include "dfs/session/dfs_session.h"
#include "object/client/obj_client.h"

struct dfs_place
dfs_place_of(daos_obj_id_t dir, const char *name)
{
	struct dfs_place place = {.dir = dir};

	memcpy(place.name, name, strnlen(name, DFS_MAX_NAME));
	return place;
}

struct dfs_place
dfs_obj_place(const dfs_obj_t *obj)
{
	struct dfs_place place;

	pthread_mutex_lock(&obj->dfs->lock);
	place = dfs_place_of(obj->parent_oid, obj->name);
	pthread_mutex_unlock(&obj->dfs->lock);
	return place;
}

/** A stored place: the object ID of the directory, and the name without its NUL. */
struct place_io {
	uint8_t     bytes[DFS_OID_BYTES + DFS_MAX_NAME + 1];
	d_iov_t     dkey, iov;
	daos_iod_t  iod;
	d_sg_list_t sgl;
};

static void
place_io_init(struct place_io *io, const char *key, size_t name_bytes)
{
	*io = (struct place_io){.iod = {.iod_type = DAOS_IOD_SINGLE, .iod_size = DFS_OID_BYTES + name_bytes, .iod_nr = 1},
				.sgl = {.sg_nr = 1, .sg_iovs = &io->iov}};
	d_iov_set(&io->dkey, (char *)key, strlen(key));
	d_iov_set(&io->iod.iod_name, DFS_VALUE_AKEY, strlen(DFS_VALUE_AKEY));
	d_iov_set(&io->iov, io->bytes, io->iod.iod_size);
}

int
dfs_place_get(daos_handle_t oh, daos_handle_t th, const char *key, struct dfs_place *ret_place)
{
	struct place_io io;
	const char     *name = (char *)io.bytes + DFS_OID_BYTES;
	int             rc;

	place_io_init(&io, key, DFS_MAX_NAME);
	io.iod.iod_size = DAOS_REC_ANY;
	rc = daos_obj_fetch(oh, th, 0, &io.dkey, 1, &io.iod, &io.sgl, NULL, NULL);
	if (rc == -DER_REC2BIG || (rc == 0 && dfs_name_check(name) != 0))
		return ENOENT;
	if (rc == 0)
		*ret_place = dfs_place_of(dfs_oid_decode(io.bytes), name);
	return daos_der2errno(rc);
}

int
dfs_place_put(daos_handle_t oh, daos_handle_t th, const char *key, const struct dfs_place *place)
{
	struct place_io   io;
	daos_obj_update_t args = {.oh = oh, .th = th, .dkey = &io.dkey, .nr = 1, .iods = &io.iod, .sgls = &io.sgl};

	place_io_init(&io, key, strlen(place->name));
	dfs_oid_encode(place->dir, io.bytes);
	memcpy(io.bytes + DFS_OID_BYTES, place->name, strlen(place->name));
	return daos_der2errno(client_run(dc_obj_update_quiet_task, &args, sizeof(args), NULL));
}

int
dfs_place_confirm(dfs_t *dfs, daos_handle_t th, const struct dfs_place *place, daos_obj_id_t oid)
{
	struct dfs_entry entry;
	daos_handle_t    oh;
	int              rc = daos_der2errno(dfs_holder_open(dfs->coh, place->dir, DAOS_OO_RO, &oh));

	if (rc != 0)
		return rc;
	rc = dfs_entry_fetch_tx(oh, th, place->name, false, &entry);
	(void)daos_obj_close(oh, NULL);
	return rc == 0 && !dfs_same_oid(entry.oid, oid) ? ENOENT : rc;
}

int
dfs_place_noted(dfs_obj_t *obj, daos_handle_t th, struct dfs_place *ret_place)
{
	struct dfs_row row;
	int            rc;

	if (S_ISDIR(obj->mode))
		return dfs_record_get(obj->dfs, th, obj->oid, ret_place);
	rc = dfs_row_open(obj->dfs, DFS_ROW_PLACE, dfs_oid2ino(obj->oid), &row);
	if (rc != 0)
		return rc;
	rc = dfs_place_get(row.oh, th, row.key, ret_place);
	dfs_row_close(&row);
	return rc;
}

int
dfs_place_moved(dfs_t *dfs, daos_handle_t th, struct dfs_entry *entry, const struct dfs_place *place)
{
	struct dfs_row row;
	int            rc;

	if (S_ISDIR(entry->mode))
		return dfs_record_put(dfs, th, entry->oid, place);
	if (!S_ISREG(entry->mode)) /* a hard link is found in its table, and other types are not opened */
		return 0;
	if (D_PLANTED(D_PLANTED_NO_PLACE))
		return 0;
	rc = dfs_row_open(dfs, DFS_ROW_PLACE, dfs_oid2ino(entry->oid), &row);
	if (rc != 0)
		return rc;
	entry->size |= DFS_SIZE_PLACED;
	rc = dfs_place_put(row.oh, th, row.key, place);
	dfs_row_close(&row);
	return rc;
}

void
dfs_obj_follow_renames(dfs_obj_t *obj, bool follows)
{
	obj->by_name_only = !follows;
}

bool
dfs_obj_relocate(dfs_obj_t *obj)
{
	struct dfs_place place;

	if (!obj->displaced)
		return false;
	if (dfs_place_noted(obj, DAOS_TX_NONE, &place) == 0)
		dfs_obj_rename(obj, &(dfs_obj_t){.oid = place.dir}, place.name);
	return true;
}

/** Another client may have renamed the file since it was opened. So a note that is true stays. */
static int
note_tx(daos_handle_t th, void *arg)
{
	dfs_obj_t       *obj = arg;
	struct dfs_place now = dfs_obj_place(obj), noted;
	struct dfs_row   row;
	int              rc;

	if (obj->in_table || dfs_name_check(now.name) != 0)
		return 0; /* it is found anyway, or has no name yet */
	rc = dfs_row_open(obj->dfs, DFS_ROW_PLACE, dfs_oid2ino(obj->oid), &row);
	if (rc != 0)
		return rc;
	rc = dfs_place_get(row.oh, th, row.key, &noted);
	if (rc == 0 && memcmp(&now, &noted, sizeof(now)) != 0)
		rc = dfs_place_confirm(obj->dfs, DAOS_TX_NONE, &noted, obj->oid);
	if (rc == ENOENT)
		rc = dfs_place_put(row.oh, th, row.key, &now);
	else if (rc == 0)
		rc = EALREADY; /* This spares the commit. */
	dfs_row_close(&row);
	return rc;
}

int
dfs_place_note(dfs_obj_t *obj)
{
	int rc = dfs_tx_run(obj->dfs, note_tx, obj);

	return rc == EALREADY ? 0 : rc;
}

int
dfs_place_forget(dfs_t *dfs, const struct dfs_gone *gone)
{
	struct dfs_row row;
	int            rc = dfs_row_open(dfs, DFS_ROW_PLACE, dfs_oid2ino(gone->oid), &row);

	if (rc == 0) {
		dc_obj_set_decided_at(client_current(), row.oh, gone->decided_at);
		rc = dfs_entry_remove(row.oh, DAOS_TX_NONE, row.key);
		dfs_row_close(&row);
	}
	return rc == ENOENT ? 0 : rc;
}

/** Open dkey @key of @oh, which is object @dir, if it is the entry of @ino. */
static int
open_if_same(dfs_t *dfs, daos_handle_t oh, daos_obj_id_t dir, const char *key, ino_t ino, dfs_obj_t **ret_obj)
{
	uint64_t         named_at = dfs_session_now(dfs);
	struct dfs_entry entry;
	int              rc = dfs_entry_find(dfs, oh, key, true, &entry);

	if (rc != 0)
		return rc;
	rc = dfs_oid2ino(entry.oid) != ino ? ENOENT : dfs_obj_from_entry(dfs, dir, key, dfs->root.flags, &entry, ret_obj);
	if (rc == 0)
		(*ret_obj)->named_at = named_at;
	free(entry.value);
	return rc;
}

static int
open_noted(dfs_t *dfs, ino_t ino, dfs_obj_t **ret_obj)
{
	struct dfs_place place;
	struct dfs_row   row;
	daos_handle_t    oh;
	int              rc = dfs_row_open(dfs, DFS_ROW_PLACE, ino, &row);

	if (rc != 0)
		return rc;
	rc = dfs_place_get(row.oh, DAOS_TX_NONE, row.key, &place);
	dfs_row_close(&row);
	if (rc == 0)
		rc = daos_der2errno(dfs_holder_open(dfs->coh, place.dir, DAOS_OO_RO, &oh));
	if (rc != 0)
		return rc;
	rc = open_if_same(dfs, oh, place.dir, place.name, ino, ret_obj);
	daos_obj_close(oh, NULL);
	return rc;
}

int
dfs_open_by_number(dfs_t *dfs, ino_t ino, dfs_obj_t **ret_obj)
{
	struct dfs_row row;
	int            rc;

	if (ino == dfs_oid2ino(dfs->root.oid))
		return dfs_dup(dfs, &dfs->root, dfs->root.flags, ret_obj);
	rc = open_noted(dfs, ino, ret_obj);
	if (rc != ENOENT)
		return rc;
	rc = dfs_row_open(dfs, DFS_ROW_ENTRY, ino, &row);
	if (rc != 0)
		return rc;
	rc = open_if_same(dfs, row.oh, dfs->super_oid, row.key, ino, ret_obj); /* in no directory that is known */
	dfs_row_close(&row);
	return rc;
}
