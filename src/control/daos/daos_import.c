/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** One worker writes all records of a dkey, so they keep their order. */
#include "control/daos/daos_import.h"

#include <daos/dfs_lib_int.h>
#include <daos/dfs_mtime.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/crc32c.h"
#include "control/daos/daos_obj_copy.h"
#include "control/daos/daos_workers.h"

#define RECLAIM_WAIT_S 120

struct job {
	const struct importer *im;
	daos_obj_id_t          oid;
	daos_handle_t          oh;
	size_t                 bytes;
	char                   encoded[];
};

/**
 * An akey can change between a single value and an array only after the engines have reclaimed its punched values. Until then they
 * reply -DER_NO_PERM. The source had to wait for that, too.
 */
static int
update_akey(const struct job *job, struct record *r)
{
	daos_recx_t recx = {.rx_idx = r->head.idx, .rx_nr = r->head.nr};
	daos_iod_t  iod = {.iod_name = r->akey, .iod_type = DAOS_IOD_SINGLE, .iod_size = r->head.rec_bytes, .iod_nr = 1};
	d_sg_list_t sgl = {.sg_nr = r->data.iov_len > 0, .sg_iovs = &r->data};

	if (r->head.type != RECORD_SINGLE) {
		iod.iod_type = DAOS_IOD_ARRAY;
		iod.iod_recxs = &recx;
	}
	for (int waited_s = 0;; waited_s++) {
		int rc = daos_obj_update(job->oh, DAOS_TX_NONE, 0, &r->dkey, 1, &iod, &sgl, NULL);

		if (rc != -DER_NO_PERM || !job->im->has_punches || waited_s == RECLAIM_WAIT_S)
			return rc;
		sleep(1);
	}
}

static struct file_time
time_of(const struct record *record)
{
	struct file_time time;

	memcpy(&time, record->data.iov_buf, sizeof(time));
	return time;
}

static int
write_record(void *arg, const struct record *record)
{
	const struct job *job = arg;
	struct record     r = *record;

	switch (r.head.type) {
	case RECORD_PUNCH_OBJECT:
		return daos_obj_punch(job->oh, DAOS_TX_NONE, 0, NULL);
	case RECORD_PUNCH_DKEY:
		return daos_obj_punch_dkeys(job->oh, DAOS_TX_NONE, 0, 1, &r.dkey, NULL);
	case RECORD_PUNCH_AKEY:
		return daos_obj_punch_akeys(job->oh, DAOS_TX_NONE, 0, &r.dkey, 1, &r.akey, NULL);
	case RECORD_ENTRY_TIME:
		return entry_index_put(job->im->index, time_of(&r).ino, job->oid, &r.dkey);
	default:
		return update_akey(job, &r);
	}
}

static int
job_run(void *arg, struct worker *worker, void *queued)
{
	struct job *job = queued;
	int         rc = worker_open(worker, job->im->coh, job->oid, DAOS_OO_RW, &job->oh);

	return rc != 0 ? rc : record_each(job->encoded, job->bytes, write_record, job);
}

/** The first object of a file has one worker. Any other object has several, so its punch must end before they begin. */
static int
job_submit(struct importer *im, const struct record *record)
{
	uint32_t      lane = d_crc32c(0, &im->oid, sizeof(im->oid));
	daos_obj_id_t tail;
	struct job   *job;

	if (dfs_oid2tail(im->oid, &tail) != 0) {
		if (record->head.type == RECORD_PUNCH_OBJECT)
			return obj_punch_by_id(im->coh, im->oid);
		lane = d_crc32c(lane, record->dkey.iov_buf, record->dkey.iov_len);
	}
	job = malloc(sizeof(*job) + record->encoded.iov_len);
	if (job == NULL)
		return -DER_NOMEM;
	*job = (struct job){.im = im, .oid = im->oid, .bytes = record->encoded.iov_len};
	memcpy(job->encoded, record->encoded.iov_buf, job->bytes);
	return workers_submit(im->workers, lane, job, job->bytes);
}

int
import_begin(struct importer *im)
{
	im->has_oid = false;
	im->notes.pass++;
	return workers_start(im->worker_nr, job_run, NULL, &im->workers);
}

int
import_object(struct importer *im, daos_obj_id_t oid)
{
	im->oid = oid;
	im->has_oid = true;
	return im->index == NULL ? 0 : time_notes_add(&im->notes, TIME_UNCHANGED, (struct file_time){.ino = dfs_oid_to_ino(oid)});
}

int
import_record(void *arg, const struct record *record)
{
	struct importer *im = arg;
	int              rc;

	if (record->head.type == RECORD_OBJECT)
		return import_object(im, (daos_obj_id_t){.hi = record->head.idx, .lo = record->head.nr});
	if (!im->has_oid)
		return -DER_PROTO;
	if (record->head.type == RECORD_WRITE_TIME)
		return time_notes_add(&im->notes, TIME_OF_WRITE, time_of(record));
	if (record->head.type == RECORD_ENTRY_TIME) {
		rc = time_notes_add(&im->notes, TIME_OF_ENTRY, time_of(record));
		if (rc != 0 || im->index == NULL)
			return rc;
	}
	return job_submit(im, record);
}

int
import_end(struct importer *im, int rc)
{
	if (im->workers != NULL)
		rc = workers_finish(im->workers, rc);
	im->workers = NULL;
	return rc;
}
