/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/daos/daos_copy_times.h"

#include <daos/dfs_mtime.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>

#include "base/errno_map.h"
#include "base/grow.h"
#include "control/daos/daos_obj_copy.h"
#include "control/daos/daos_workers.h"
#include "dfs/dfs_format.h"

#define INDEX_FIRST_NUMBER (DFS_OID_HI_TABLE + DFS_TABLE_NR)
#define INDEX_OBJECT_NR    64u

/* ---- notes ---- */

static int
note_compare(const void *left, const void *right)
{
	const struct time_note *a = left, *b = right;

	if (a->time.ino != b->time.ino)
		return a->time.ino < b->time.ino ? -1 : 1;
	if (a->pass != b->pass)
		return a->pass < b->pass ? -1 : 1;
	if (a->kind != b->kind)
		return a->kind < b->kind ? -1 : 1;
	if (a->time.s != b->time.s)
		return a->time.s < b->time.s ? -1 : 1;
	return (a->time.ns > b->time.ns) - (a->time.ns < b->time.ns);
}

void
time_notes_merge(struct time_notes *notes)
{
	size_t kept = 0;

	if (notes->nr > 0)
		qsort(notes->v, notes->nr, sizeof(*notes->v), note_compare);
	for (size_t i = 0; i < notes->nr; i++)
		if (i + 1 == notes->nr || notes->v[i + 1].time.ino != notes->v[i].time.ino)
			notes->v[kept++] = notes->v[i];
	notes->nr = kept;
}

int
time_notes_add(struct time_notes *notes, enum time_kind kind, struct file_time time)
{
	if (notes->nr == notes->capacity) {
		time_notes_merge(notes);
		if (array_make_room((void **)&notes->v, 2 * notes->nr, &notes->capacity, sizeof(*notes->v)) != 0)
			return -DER_NOMEM;
	}
	notes->v[notes->nr++] = (struct time_note){.time = time, .pass = notes->pass, .kind = kind};
	return 0;
}

/* ---- the index ---- */

struct index_row {
	struct {
		daos_obj_id_t holder;
		char          name[DFS_MAX_NAME + 1]; /**< is stored without its NUL */
	} value;
	uint64_t      ino;
	daos_handle_t oh;
	d_iov_t       dkey, iov;
	daos_iod_t    iod;
	d_sg_list_t   sgl;
};

static daos_obj_id_t
index_object(const struct entry_index *index, uint64_t ino)
{
	return (daos_obj_id_t){.hi = (index->root.hi >> 32 << 32) | (INDEX_FIRST_NUMBER + (ino + (ino >> 32)) % INDEX_OBJECT_NR)};
}

static int
row_open(const struct entry_index *index, uint64_t ino, size_t name_bytes, struct index_row *row)
{
	*row = (struct index_row){.ino = ino, .sgl = {.sg_nr = 1, .sg_iovs = &row->iov}};
	row->iod = (daos_iod_t){.iod_type = DAOS_IOD_SINGLE, .iod_size = sizeof(row->value.holder) + name_bytes, .iod_nr = 1};
	d_iov_set(&row->dkey, &row->ino, sizeof(row->ino));
	d_iov_set(&row->iod.iod_name, DFS_VALUE_AKEY, strlen(DFS_VALUE_AKEY));
	d_iov_set(&row->iov, &row->value, row->iod.iod_size);
	return daos_obj_open(index->coh, index_object(index, ino), DAOS_OO_RW, &row->oh, NULL);
}

int
entry_index_put(const struct entry_index *index, uint64_t ino, daos_obj_id_t holder, const daos_key_t *name)
{
	struct index_row row;
	int              rc = row_open(index, ino, name->iov_len, &row);

	if (rc != 0)
		return rc;
	row.value.holder = holder;
	memcpy(row.value.name, name->iov_buf, name->iov_len);
	rc = daos_obj_update(row.oh, DAOS_TX_NONE, 0, &row.dkey, 1, &row.iod, &row.sgl, NULL);
	(void)daos_obj_close(row.oh, NULL);
	return rc;
}

struct time_setter {
	const struct entry_index *index;
	dfs_t                    *dfs;
};

static int
set_one_time(void *arg, struct worker *worker, void *job)
{
	const struct time_setter *setter = arg;
	const struct time_note   *note = job;
	const struct timespec     mtime = {.tv_sec = note->time.s, .tv_nsec = (long)note->time.ns};
	struct index_row          row;
	int                       rc = row_open(setter->index, note->time.ino, DFS_MAX_NAME, &row);

	if (rc != 0)
		return rc;
	row.iod.iod_size = DAOS_REC_ANY;
	rc = daos_obj_fetch(row.oh, DAOS_TX_NONE, 0, &row.dkey, 1, &row.iod, &row.sgl, NULL, NULL);
	if (rc == 0 && row.value.name[0] != '\0') {
		int err = dfs_entry_set_mtime(setter->dfs, row.value.holder, row.value.name, row.ino,
					      note->kind == TIME_UNCHANGED ? NULL : &mtime);

		rc = err == ENOENT ? daos_obj_punch_dkeys(row.oh, DAOS_TX_NONE, 0, 1, &row.dkey, NULL) : daos_errno2der(err);
	}
	(void)daos_obj_close(row.oh, NULL);
	return rc;
}

static int
submit_notes(struct workers *workers, const struct time_notes *notes)
{
	int rc = 0;

	for (size_t i = 0; rc == 0 && i < notes->nr; i++) {
		struct time_note *job = malloc(sizeof(*job));

		if (job == NULL)
			return -DER_NOMEM;
		*job = notes->v[i];
		rc = workers_submit(workers, i, job, sizeof(*job));
	}
	return rc;
}

int
entry_index_set_times(const struct entry_index *index, struct time_notes *notes, uint32_t worker_nr)
{
	struct time_setter setter = {.index = index};
	struct workers    *workers;
	int                rc;

	if (notes->nr == 0)
		return 0;
	time_notes_merge(notes);
	rc = daos_errno2der(dfs_mount(index->poh, index->coh, O_RDONLY | DFS_BALANCED, &setter.dfs));
	if (rc != 0)
		return rc;
	rc = workers_start(worker_nr, set_one_time, &setter, &workers);
	if (rc == 0)
		rc = workers_finish(workers, submit_notes(workers, notes));
	(void)dfs_umount(setter.dfs);
	return rc;
}

int
entry_index_destroy(const struct entry_index *index)
{
	int rc = 0;

	for (uint32_t i = 0; rc == 0 && i < INDEX_OBJECT_NR; i++)
		rc = obj_punch_by_id(index->coh, index_object(index, i));
	return rc;
}
