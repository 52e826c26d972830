/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The calling thread divides the work into numbered jobs: one for each object, and one for each of its dkeys. A worker collects
 * the records of its job, and passes them to the sink when all earlier jobs have ended.
 */
#include "control/daos/daos_export.h"

#include <daos_damage.h>
#include <daos_history.h>
#include <daos/dfs_lib_int.h>
#include <daos/dfs_mtime.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "base/errno_map.h"
#include "control/daos/daos_obj_copy.h"
#include "control/daos/daos_salvage.h"
#include "control/daos/daos_table.h"
#include "control/daos/daos_times.h"
#include "control/daos/daos_workers.h"
#include "dfs/dfs_format.h"

#define COLLECT_BYTES (4u << 20)

struct exporter {
	const struct export_args *args;
	daos_handle_t             th, base_th;
	dfs_t                    *dfs; /**< the mounted snapshot; NULL: no times are wanted */
	struct workers           *workers;
	daos_obj_id_t             oid; /**< the object that is being divided into jobs */
	uint64_t                  job_nr, visited_nr;
	bool                      counts_objects;
	_Atomic int64_t           added_nr;

	pthread_mutex_t lock;
	pthread_cond_t  turn_of[WORKERS_MAX];
	uint64_t        turn; /**< the number of the job that may call the sink */
	int             rc;
};

enum job_kind {
	JOB_OBJECT_KEPT,     /**< begins an object of which some keys have changed */
	JOB_OBJECT_REPLACED, /**< begins an object of which all keys follow */
	JOB_OBJECT_WHOLE,    /**< the same, and reads those keys */
	JOB_DKEY,            /**< reads all of one dkey */
	JOB_CHANGES,         /**< reads the changes of one dkey */
};

struct job {
	struct exporter          *ex;
	enum job_kind             kind;
	uint64_t                  number;
	daos_obj_id_t             oid;
	const struct daos_change *changes;
	size_t                    change_nr;
	struct obj_reader         reader;
	struct record_buf         records;
	bool                      has_inode, is_omitted;
	daos_key_t                dkey;
	char                      dkey_bytes[]; /**< with a NUL behind them */
};

/* ---- output in order ---- */

static int
job_flush(struct job *job)
{
	struct exporter *ex = job->ex;
	int              rc;

	pthread_mutex_lock(&ex->lock);
	while (ex->rc == 0 && ex->turn != job->number)
		pthread_cond_wait(&ex->turn_of[job->number % ex->args->worker_nr], &ex->lock);
	rc = ex->rc;
	pthread_mutex_unlock(&ex->lock);
	if (rc == 0 && !job->is_omitted)
		rc = record_each(job->records.v, job->records.bytes, ex->args->sink, ex->args->sink_arg);
	job->records.bytes = 0;
	return rc;
}

/** A job has ended with @rc. After an error no job waits for its turn any longer. */
static void
turn_pass(struct exporter *ex, int rc)
{
	pthread_mutex_lock(&ex->lock);
	if (ex->rc == 0)
		ex->rc = rc;
	ex->turn++;
	for (uint32_t i = 0; i < ex->args->worker_nr; i++)
		if (rc != 0 || i == ex->turn % ex->args->worker_nr)
			pthread_cond_signal(&ex->turn_of[i]);
	pthread_mutex_unlock(&ex->lock);
}

static int
emit_record(struct job *job, struct record_head head, const daos_key_t *dkey, const daos_key_t *akey, const void *data)
{
	int rc = record_append(&job->records, head, dkey, akey, data);

	return rc == 0 && job->records.bytes >= COLLECT_BYTES ? job_flush(job) : rc;
}

static int
emit_value(void *arg, daos_key_t *dkey, daos_iod_t *iod, void *data, size_t bytes)
{
	struct job        *job = arg;
	struct record_head head = {.type = iod->iod_type, .rec_bytes = iod->iod_size, .nr = 1};
	const daos_key_t  *akey = &iod->iod_name;

	if (iod->iod_type == DAOS_IOD_ARRAY) {
		head.idx = iod->iod_recxs->rx_idx;
		head.nr = iod->iod_recxs->rx_nr;
	}
	if (akey->iov_len == strlen(DFS_INODE_AKEY) && memcmp(akey->iov_buf, DFS_INODE_AKEY, akey->iov_len) == 0)
		job->has_inode = true;
	job->is_omitted |= job->ex->args->omitted != NULL && salvage_omits_entry(job->ex->args->omitted, iod, data, bytes);
	return emit_record(job, head, dkey, akey, data);
}

/* ---- modification times ---- */

static int
emit_time(struct job *job, enum record_type type, uint64_t ino, struct timespec mtime)
{
	struct file_time time = {.ino = ino, .s = mtime.tv_sec, .ns = (uint64_t)mtime.tv_nsec};

	return emit_record(job, (struct record_head){.type = type, .rec_bytes = sizeof(time), .nr = 1}, &job->dkey, NULL, &time);
}

static int
emit_entry_time(struct job *job)
{
	struct timespec mtime;
	uint64_t        ino;
	int             err;

	if (job->dkey.iov_len == 0 || job->dkey.iov_len > DFS_MAX_NAME || strlen(job->dkey_bytes) != job->dkey.iov_len)
		return 0;
	err = dfs_entry_get_mtime(job->ex->dfs, job->oid, job->dkey_bytes, &ino, &mtime);
	if (err != 0)
		return err == ENOENT ? 0 : daos_errno2der(err);
	return emit_time(job, RECORD_ENTRY_TIME, ino, mtime);
}

/** A write or rollback after the base is later than the epoch in an unchanged entry, so it sets the modification time. */
static int
emit_write_time(struct job *job)
{
	struct timespec mtime;
	daos_epoch_t    newest = 0;
	int             rc = daos_obj_query_max_epoch(job->reader.oh, job->ex->th, &newest, NULL);

	if (rc != 0 || newest <= job->ex->args->base)
		return rc == -DER_NONEXIST ? 0 : rc;
	mtime = daos_cont_epoch_time(job->ex->args->coh, newest);
	return emit_time(job, RECORD_WRITE_TIME, dfs_oid_to_ino(job->oid), mtime);
}

/* ---- the changes of a dkey ---- */

static int
replace_akey(struct job *job, daos_key_t *akey)
{
	int rc = emit_record(job, (struct record_head){.type = RECORD_PUNCH_AKEY}, &job->dkey, akey, NULL);

	return rc != 0 ? rc : obj_read_akey(&job->reader, &job->dkey, akey);
}

/** Punches the records from @idx to before @end that the base has. */
static int
emit_hole(struct job *job, daos_key_t *akey, const struct obj_extents *base, uint64_t idx, uint64_t end)
{
	daos_recx_t part;
	int         rc = 0;

	for (; rc == 0 && obj_extents_first(base, idx, end, &part); idx = part.rx_idx + part.rx_nr) {
		struct record_head head = {.type = RECORD_PUNCH_EXTENT, .idx = part.rx_idx, .nr = part.rx_nr};

		rc = emit_record(job, head, &job->dkey, akey, NULL);
	}
	return rc;
}

static int
emit_range(struct job *job, daos_key_t *akey, const struct obj_extents *base, const struct obj_extents *now, daos_recx_t range)
{
	uint64_t    idx = range.rx_idx, end = range.rx_idx + range.rx_nr;
	daos_recx_t part;
	int         rc = 0;

	for (; rc == 0 && obj_extents_first(now, idx, end, &part); idx = part.rx_idx + part.rx_nr) {
		rc = emit_hole(job, akey, base, idx, part.rx_idx);
		if (rc == 0)
			rc = obj_read_extent(&job->reader, &job->dkey, akey, now->rec_bytes, part);
	}
	return rc != 0 ? rc : emit_hole(job, akey, base, idx, end);
}

static int
emit_akey_changes(struct job *job, const struct daos_change *changes, size_t nr)
{
	struct obj_extents base = {0}, now = {0};
	daos_key_t         akey = changes->dch_akey;
	int                rc;

	if (changes->dch_scope == DAOS_CHANGE_AKEY)
		return replace_akey(job, &akey);
	rc = obj_extents_list(job->reader.oh, job->ex->th, &job->dkey, &akey, &now);
	if (rc == 0)
		rc = obj_extents_list(job->reader.oh, job->ex->base_th, &job->dkey, &akey, &base);
	if (rc == 0 && base.nr > 0 && base.rec_bytes != now.rec_bytes) /* the array is empty, or has another record size */
		rc = replace_akey(job, &akey);
	else
		for (size_t i = 0; rc == 0 && i < nr; i++)
			rc = emit_range(job, &akey, &base, &now, changes[i].dch_records);
	free(base.v);
	free(now.v);
	return rc;
}

static int
emit_dkey_changes(struct job *job)
{
	int rc = 0;

	if (job->changes->dch_scope == DAOS_CHANGE_DKEY) {
		rc = emit_record(job, (struct record_head){.type = RECORD_PUNCH_DKEY}, &job->dkey, NULL, NULL);
		return rc != 0 ? rc : obj_read_dkey(&job->reader, &job->dkey);
	}
	for (size_t i = 0, nr; rc == 0 && i < job->change_nr; i += nr) {
		nr = delta_run_length(&job->changes[i], job->change_nr - i, DAOS_CHANGE_AKEY);
		rc = emit_akey_changes(job, &job->changes[i], nr);
	}
	return rc;
}

/* ---- jobs ---- */

static int
stop_at_first_key(void *arg, daos_key_t *key, const daos_key_desc_t *kd)
{
	return 1;
}

/** Adds @step to the number of objects, and sets *@has_keys, if the object has a key in the snapshot that @th reads. */
static int
count_object(struct job *job, daos_handle_t th, int step, bool *has_keys)
{
	int rc = obj_each_key(job->reader.oh, th, NULL, stop_at_first_key, NULL);

	if (rc == 1) {
		job->ex->added_nr += step;
		*has_keys = true;
	}
	return MIN_OF(rc, 0);
}

/** Its records always have one byte. In another array, a punch also frees the size of the records, even if it has none left. */
static bool
is_part_of_file(daos_obj_id_t oid)
{
	daos_obj_id_t tail;

	return daos_obj_id2type(oid) == DAOS_OT_ARRAY_BYTE || dfs_oid2tail(oid, &tail) == 0;
}

/** A file that has come and gone between the two states gets no punch. Each one would cost a restore a durable write. */
static int
emit_object_changes(struct job *job)
{
	struct exporter *ex = job->ex;
	bool             has_keys = !ex->counts_objects;
	int              rc = 0;

	if (ex->counts_objects)
		rc = count_object(job, ex->th, 1, &has_keys) ?: count_object(job, ex->base_th, -1, &has_keys);
	if (rc == 0 && job->kind != JOB_OBJECT_KEPT && (has_keys || !is_part_of_file(job->oid)))
		rc = emit_record(job, (struct record_head){.type = RECORD_PUNCH_OBJECT}, NULL, NULL, NULL);
	return rc == 0 && ex->dfs != NULL ? emit_write_time(job) : rc;
}

static int
emit_object(struct job *job)
{
	struct record_head head = {.type = RECORD_OBJECT, .idx = job->oid.hi, .nr = job->oid.lo};
	int                rc = emit_record(job, head, NULL, NULL, NULL);

	if (rc == 0 && job->ex->args->delta != NULL)
		rc = emit_object_changes(job);
	return rc == 0 && job->kind == JOB_OBJECT_WHOLE ? obj_read_all(&job->reader) : rc;
}

static int
emit_dkey(struct job *job)
{
	const struct oid_list *omitted = job->ex->args->omitted;
	int                    rc = obj_read_dkey(&job->reader, &job->dkey);

	if (omitted == NULL || !salvage_drops_key(omitted, job->oid, job->dkey_bytes, rc))
		return rc;
	job->is_omitted = true;
	job->has_inode = false;
	return 0;
}

static int
job_run(void *arg, struct worker *worker, void *queued)
{
	struct exporter *ex = arg;
	struct job      *job = queued;
	int              rc;

	job->reader = (struct obj_reader){.th = ex->th, .put = emit_value, .arg = job};
	rc = worker_open(worker, ex->args->coh, job->oid, DAOS_OO_RO, &job->reader.oh);
	if (rc == 0 && job->kind == JOB_DKEY)
		rc = emit_dkey(job);
	else if (rc == 0 && job->kind == JOB_CHANGES)
		rc = emit_dkey_changes(job);
	else if (rc == 0)
		rc = emit_object(job);
	if (rc == 0 && job->has_inode && ex->dfs != NULL)
		rc = emit_entry_time(job);
	if (rc == 0)
		rc = job_flush(job);
	turn_pass(ex, rc);
	free(job->reader.buf);
	free(job->records.v);
	return rc;
}

static int
job_submit(struct exporter *ex, enum job_kind kind, const daos_key_t *dkey, const struct daos_change *changes, size_t change_nr)
{
	size_t      dkey_bytes = dkey == NULL ? 0 : dkey->iov_len;
	struct job *job = calloc(1, sizeof(*job) + dkey_bytes + 1);

	if (job == NULL)
		return -DER_NOMEM;
	*job = (struct job){.ex = ex, .kind = kind, .oid = ex->oid, .changes = changes, .change_nr = change_nr};
	job->number = ex->job_nr++;
	if (dkey != NULL)
		memcpy(job->dkey_bytes, dkey->iov_buf, dkey_bytes);
	d_iov_set(&job->dkey, job->dkey_bytes, dkey_bytes);
	return workers_submit(ex->workers, job->number, job, dkey_bytes);
}

static int
submit_dkey(void *arg, daos_key_t *dkey, const daos_key_desc_t *kd)
{
	return job_submit(arg, JOB_DKEY, dkey, NULL, 0);
}

/** The first object of a file holds one chunk, and is one job. Any other object may be large, so the workers share its dkeys. */
static int
submit_object(struct exporter *ex)
{
	daos_obj_id_t tail;
	daos_handle_t oh;
	int           rc;

	if (dfs_oid2tail(ex->oid, &tail) == 0)
		return job_submit(ex, JOB_OBJECT_WHOLE, NULL, NULL, 0);
	rc = job_submit(ex, JOB_OBJECT_REPLACED, NULL, NULL, 0);
	if (rc == 0)
		rc = daos_obj_open(ex->args->coh, ex->oid, DAOS_OO_RO, &oh, NULL);
	if (rc != 0)
		return rc;
	if (ex->args->omitted != NULL && salvage_omits_keys(ex->args->omitted, ex->oid))
		rc = daos_obj_salvage(oh);
	if (rc == 0)
		rc = obj_each_key(oh, ex->th, NULL, submit_dkey, ex);
	(void)daos_obj_close(oh, NULL);
	return rc;
}

static int
submit_all(struct exporter *ex)
{
	struct oid_list oids = {0};
	int             rc = oid_list_add_all(&oids, ex->args->coh, ex->th);

	for (size_t i = 0; rc == 0 && i < oids.nr; i++) {
		ex->oid = oids.v[i];
		if (ex->args->omitted != NULL && salvage_omits_object(ex->args->omitted, ex->oid))
			continue;
		ex->visited_nr++;
		rc = submit_object(ex);
	}
	ex->added_nr = (int64_t)ex->visited_nr;
	free(oids.v);
	return rc;
}

static int
submit_object_changes(struct exporter *ex, const struct daos_change *changes, size_t change_nr)
{
	int rc;

	ex->oid = changes->dch_oid;
	ex->visited_nr++;
	if (changes->dch_scope == DAOS_CHANGE_OBJECT)
		return submit_object(ex);
	rc = job_submit(ex, JOB_OBJECT_KEPT, NULL, NULL, 0);
	for (size_t i = 0, nr; rc == 0 && i < change_nr; i += nr) {
		nr = delta_run_length(&changes[i], change_nr - i, DAOS_CHANGE_DKEY);
		rc = job_submit(ex, JOB_CHANGES, &changes[i].dch_dkey, &changes[i], nr);
	}
	return rc;
}

static int
submit_delta(struct exporter *ex, const struct delta *delta)
{
	int rc = 0;

	for (size_t i = 0, nr; rc == 0 && i < delta->nr; i += nr) {
		nr = delta_run_length(&delta->v[i], delta->nr - i, DAOS_CHANGE_OBJECT);
		rc = submit_object_changes(ex, &delta->v[i], nr);
	}
	return rc;
}

int
export_run(const struct export_args *args, struct export_counts *ret_counts)
{
	struct exporter ex = {.args = args, .counts_objects = ret_counts != NULL, .lock = PTHREAD_MUTEX_INITIALIZER};
	int             rc = snapshot_tx_open(args->coh, args->epoch, &ex.th);

	for (uint32_t i = 0; i < WORKERS_MAX; i++)
		ex.turn_of[i] = (pthread_cond_t)PTHREAD_COND_INITIALIZER;
	if (rc == 0 && args->delta != NULL)
		rc = snapshot_tx_open(args->coh, args->base, &ex.base_th);
	if (rc == 0 && args->with_times)
		rc = daos_errno2der(dfs_mount_snap(args->poh, args->coh, O_RDONLY, args->epoch, NULL, &ex.dfs));
	if (rc == 0)
		rc = workers_start(args->worker_nr, job_run, &ex, &ex.workers);
	if (rc == 0)
		rc = workers_finish(ex.workers, args->delta == NULL ? submit_all(&ex) : submit_delta(&ex, args->delta));
	if (ex.dfs != NULL)
		(void)dfs_umount(ex.dfs);
	if (daos_handle_is_valid(ex.base_th))
		(void)daos_tx_close(ex.base_th, NULL);
	if (daos_handle_is_valid(ex.th))
		(void)daos_tx_close(ex.th, NULL);
	if (rc == 0) /* reads of a snapshot that was destroyed meanwhile may have missed data */
		rc = snapshot_check(args->coh, args->epoch);
	if (rc == 0 && args->delta != NULL)
		rc = snapshot_check(args->coh, args->base);
	if (ret_counts != NULL)
		*ret_counts = (struct export_counts){.visited_nr = ex.visited_nr, .added_nr = ex.added_nr};
	return rc;
}
