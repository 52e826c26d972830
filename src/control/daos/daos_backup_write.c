/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Writes a backup: takes a snapshot, chooses between all objects and the changes since the base, and keeps the next base. */
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/prop_table.h"
#include "control/daos/daos_backup_number.h"
#include "control/daos/daos_export.h"
#include "control/daos/daos_fs_cmd.h"
#include "control/daos/daos_obj_copy.h"
#include "control/daos/daos_salvage.h"
#include "control/daos/daos_series.h"
#include "control/daos/daos_settings.h"
#include "control/daos/daos_table.h"
#include "control/daos/daos_times.h"

#define IS_FULL ": this one is a full backup"

struct writing {
	const struct backup_args *args;
	struct backup_stats      *stats;
	json_t                   *desc;
	json_t                   *last; /**< the description of the previous backup, or NULL */
	uint32_t                  last_nr;
	bool                      is_last_damaged; /**< @last is then that of an earlier backup, and cannot be the base */
	char                      series[SERIES_PREFIX_BYTES];
	daos_epoch_t              epoch;
	uint64_t                  snapshot_max;
	bool                      has_files;
	daos_epoch_t              rewound_to; /**< see series_find_rewind() */
	struct delta              delta; /**< is used if stats->since is not 0 */
	struct backup_key         key;
	struct stream_out         data, objects;
	struct backup_object      object; /**< the one whose values are being written; backup 0: none */
	char                     *why;
};

/* ---- the destination ---- */

/** Behind a damaged description, an earlier one tells whose backups the destination holds, and how new they are at least. */
static int
read_last(struct writing *w)
{
	enum backup_found found = w->last_nr == 0 ? BACKUP_MISSING : backup_find(w->args->store, w->last_nr, &w->last, w->why);

	if (found == BACKUP_MISSING && w->last_nr != 0)
		w->stats->notice = "the last backup is missing" IS_FULL;
	w->is_last_damaged = found == BACKUP_DAMAGED;
	if (w->is_last_damaged)
		w->stats->notice =
			"the description of the last backup is damaged, so keep its files, which may have newer data" IS_FULL;
	for (uint32_t nr = w->last_nr; w->is_last_damaged && nr > 1 && (found == BACKUP_DAMAGED || found == BACKUP_MISSING); nr--)
		found = backup_find(w->args->store, nr - 1, &w->last, w->why);
	if (found == BACKUP_FAILED)
		return -DER_IO;
	w->why[0] = '\0';
	return 0;
}

/** Reads the description of the previous backup. */
static int
find_last(struct writing *w, const char *uuid)
{
	const char *of;
	int         rc;

	w->last_nr = backup_latest(w->args->store, w->why);
	rc = w->why[0] != '\0' ? -DER_IO : read_last(w);
	if (rc != 0 || w->args->is_full)
		return rc;
	if (w->last == NULL && w->is_last_damaged) {
		snprintf(w->why, BACKUP_WHY,
			 "the file %06u/backup.json is damaged, and no other shows whose backups these are: use --full to add to "
			 "them",
			 w->last_nr);
		return -DER_IO;
	}
	of = json_string_value(json_object_get(w->last, "container")) ?: "";
	if (w->last == NULL || strcmp(of, uuid) == 0)
		return 0;
	snprintf(w->why, BACKUP_WHY,
		 "the existing backups belong to another container, %s: choose another destination, or use --full to add to them",
		 of);
	return -DER_EXIST;
}

static int
read_id(struct writing *w, char id[UUID_STR_LEN])
{
	void            *data = NULL;
	size_t           bytes = 0;
	uuid_t           uuid;
	enum store_found found = store_get(w->args->store, "id", &data, &bytes, w->why, BACKUP_WHY);

	memset(id, 0, UUID_STR_LEN);
	if (found == STORE_FOUND && bytes == UUID_STR_LEN - 1)
		memcpy(id, data, bytes);
	free(data);
	if (found != STORE_FAILED && uuid_parse(id, uuid) != 0)
		snprintf(w->why, BACKUP_WHY, "the destination's file \"id\" does not hold a UUID: move that file away");
	return w->why[0] == '\0' ? 0 : -DER_IO;
}

/** The file "id" holds the UUID after which the destination's snapshots are named. */
static int
find_series(struct writing *w)
{
	char            id[UUID_STR_LEN];
	uuid_t          uuid;
	enum store_made made;

	uuid_generate_random(uuid);
	uuid_unparse_lower(uuid, id);
	made = store_create(w->args->store, "id", id, w->why, BACKUP_WHY);
	if (made == STORE_NOT_MADE || (made == STORE_TAKEN && read_id(w, id) != 0))
		return -DER_IO;
	snprintf(w->series, sizeof(w->series), "backup-%.13s-", id);
	return 0;
}

/** This comes just before the first write, because a bucket keeps the number even if the backup fails. */
static int
claim_number(struct writing *w)
{
	w->stats->previous = w->last_nr;
	return backup_claim_number(w->args->store, w->last_nr, &w->stats->nr, w->why) ? 0 : -DER_IO;
}

static int
publish_backup(struct writing *w)
{
	struct store *store = w->args->store;

	return backup_put_description(store, w->stats->nr, w->desc, w->why) && backup_set_latest(store, w->stats->nr, w->why)
		       ? 0
		       : -DER_IO;
}

/* ---- the source ---- */

/** The general error names no permission, and nobody expects that a backup reads the access control list. */
static int
check_permissions(struct writing *w)
{
	daos_prop_t *acl = NULL;
	int          rc = daos_cont_get_acl(w->args->coh, &acl, NULL);

	daos_prop_free(acl);
	if (rc == -DER_NO_PERM)
		snprintf(w->why, BACKUP_WHY,
			 "you lack the permission 'a' to read the container's ACL, which a backup contains; a backup needs "
			 "'rwta', or 'rta' with --snap");
	return rc;
}

/** The secret must be that of the container. A backup that reads no object would otherwise be encrypted with any secret. */
static int
inspect_source(struct writing *w, char ret_uuid[UUID_STR_LEN])
{
	struct daos_prop_entry entries[] = {{.dpe_type = DAOS_PROP_CO_ENCRYPT}, {.dpe_type = DAOS_PROP_CO_SNAPSHOT_MAX}};
	daos_prop_t            props = {.dpp_nr = ARRAY_NR(entries), .dpp_entries = entries};
	daos_cont_info_t       info = {0};
	int                    rc = daos_cont_query(w->args->coh, &info, &props, NULL);

	if (rc != 0)
		return rc;
	uuid_unparse_lower(info.ci_uuid, ret_uuid);
	json_object_set_new(w->desc, "container", json_string(ret_uuid));
	w->snapshot_max = prop_list_num(&props, DAOS_PROP_CO_SNAPSHOT_MAX, 0);
	if (prop_list_num(&props, DAOS_PROP_CO_ENCRYPT, 0) == DAOS_PROP_CO_ENCRYPT_OFF)
		return 0;
	rc = obj_check_secret(w->args->coh);
	if (rc == -DER_NO_PERM)
		snprintf(w->why, BACKUP_WHY, "the container is encrypted, and " SECRET_IS_WRONG);
	/* Release 83982d6 accepted the property without encrypting. Only such a container opens without a secret. */
	if (rc != 0 || (getenv("DAOS_KEY_FILE") == NULL && getenv("DAOS_KEY_COMMAND") == NULL))
		return rc;
	return backup_key_create(w->desc, &w->key);
}

static bool
has_free_snapshot(const struct writing *w)
{
	daos_cont_info_t info = {0};

	return w->snapshot_max == 0 || daos_cont_query(w->args->coh, &info, NULL, NULL) != 0 ||
	       info.ci_nsnapshots < w->snapshot_max;
}

/** The snapshot that shows a rewind stays until a backup has reported it. */
static int
prune_unused(const struct writing *w)
{
	return series_prune(w->args->coh, w->series, w->rewound_to ?: backup_number(w->last, "epoch"));
}

static int
find_rewind(struct writing *w, const char *uuid)
{
	if (strcmp(json_string_value(json_object_get(w->last, "container")) ?: "", uuid) != 0)
		return 0;
	return series_find_rewind(w->args->coh, w->series, backup_number(w->last, "epoch"), &w->rewound_to);
}

/** At the limit of snapshots, the base gives way to the new snapshot. */
static int
take_snapshot(struct writing *w)
{
	int rc = prune_unused(w);

	if (rc == 0 && !has_free_snapshot(w))
		rc = series_prune(w->args->coh, w->series, 0);
	if (rc == 0)
		rc = series_add(w->args->coh, w->series, &w->epoch);
	if (rc == 0)
		w->stats->stalled = fs_warn_of_stalled(w->args->coh);
	if (rc == -DER_NOSPACE && !has_free_snapshot(w))
		snprintf(w->why, BACKUP_WHY, "the container has reached its max_snapshot: destroy a snapshot, or use --snap");
	return rc;
}

/** Keeps only the snapshot of the new backup. The base never takes the last snapshot that max_snapshot allows. */
static void
keep_base(struct writing *w)
{
	int rc = series_prune(w->args->coh, w->series, w->args->keeps_base ? w->epoch : w->args->epoch);

	if (rc == 0 && w->args->keeps_base && w->args->epoch == 0 && !has_free_snapshot(w)) {
		w->stats->base_notice = "max_snapshot leaves no space for a base snapshot, so the next backup will be a full one";
		rc = series_prune(w->args->coh, w->series, 0);
	}
	if (rc != 0)
		w->stats->base_notice = "a snapshot that is no longer needed could not be destroyed; the next backup tries again";
}

/* ---- full or incremental ---- */

/** One secret must open all backups that a restore reads. */
static bool
last_has_same_secret(const struct writing *w)
{
	struct backup_key key = {0};
	bool              is_same = backup_key_open(w->last, &key) == 0 && key.is_set == w->key.is_set;

	backup_key_wipe(&key);
	return is_same;
}

/** Returns why the description of the last backup rules it out as a base, or NULL. */
static const char *
last_objection(const struct writing *w)
{
	if (json_object_get(w->last, "incomplete") == NULL || json_object_get(w->last, "object_count") == NULL)
		return "an earlier release wrote the last backup, which may lack changes" IS_FULL;
	if (json_is_true(json_object_get(w->last, "incomplete")))
		return "the last backup may lack objects" IS_FULL;
	if (w->epoch < backup_number(w->last, "epoch"))
		return "the snapshot is older than the last backup" IS_FULL;
	return last_has_same_secret(w) ? NULL : "the last backup was encrypted with another secret" IS_FULL;
}

static bool
listing_lacks_files(const json_t *sizes, uint32_t nr, const json_t *desc)
{
	for (const char *const *kind = backup_stream_kinds; *kind != NULL; kind++) {
		const json_t *stream = json_object_get(desc, *kind);

		for (size_t i = 0; i < stream_part_nr(stream); i++) {
			struct part part = stream_part(nr, *kind, stream, json_object_get(desc, "key") != NULL, i);

			if (backup_number(sizes, strchr(part.name, '/') + 1) < part.bytes)
				return true;
		}
	}
	return false;
}

/** Errors: NONEXIST a file of that backup is missing, or too short | IO */
static int
check_files(struct writing *w, const json_t *desc)
{
	uint32_t         nr = (uint32_t)backup_number(desc, "number");
	json_t          *sizes = json_object();
	char             folder[16];
	enum store_found found;
	int              rc = 0;

	snprintf(folder, sizeof(folder), "%06u/", nr);
	found = store_list(w->args->store, folder, sizes, w->why, BACKUP_WHY);
	if (found == STORE_FAILED)
		rc = -DER_IO;
	else if (found == STORE_NONE || json_object_get(sizes, "backup.json") == NULL) /* That file was just read. */
		w->stats->is_unlisted = true;
	else if (listing_lacks_files(sizes, nr, desc))
		rc = -DER_NONEXIST;
	json_decref(sizes);
	return rc;
}

/** Lists the changes since the last backup, and sets stats->since. If that is not possible, stats->notice says why. */
static int
find_changes(struct writing *w, daos_epoch_t lost_at)
{
	daos_epoch_t base = backup_number(w->last, "epoch");
	json_t      *chain;
	int          rc;

	w->stats->notice = lost_at > base ? "a loss was accepted, so data may have gone back in time" IS_FULL : last_objection(w);
	if (w->stats->notice != NULL)
		return 0;
	chain = json_array();
	rc = backup_chain(w->args->store, w->last_nr, chain, w->why);
	for (size_t i = 0; rc == 0 && i < json_array_size(chain); i++)
		rc = check_files(w, json_array_get(chain, i));
	json_decref(chain);
	if (rc == -DER_NONEXIST || rc == -DER_CSUM) {
		w->why[0] = '\0';
		w->stats->notice = rc == -DER_CSUM ? "the description of a backup that the last one builds on is damaged" IS_FULL
						   : "a backup that the last one builds on is missing or incomplete" IS_FULL;
		return 0;
	}
	if (rc == 0)
		rc = snapshot_check(w->args->coh, base) ?: delta_read(w->args->coh, base, w->epoch, &w->delta);
	if (rc == 0)
		w->stats->since = w->last_nr;
	else if (rc == -DER_NONEXIST || rc == -DER_EP_OLD)
		w->stats->notice = "the snapshot of the last backup no longer exists" IS_FULL;
	else if (rc == -DER_NOTSUPPORTED)
		w->stats->notice = "engines of an earlier release cannot list changes" IS_FULL;
	else if (rc == -DER_DATA_LOSS || rc == -DER_RF)
		w->stats->notice = "the changes cannot be listed, because too many ranks have failed" IS_FULL;
	else
		return rc;
	return 0;
}

/* ---- the streams ---- */

static int
open_stream(struct writing *w, const char *kind, struct stream_out *out)
{
	return stream_out_open(out, w->args->store, w->stats->nr, kind, &w->key, w->why, BACKUP_WHY) ? 0 : -DER_NOMEM;
}

static int
end_stream(struct writing *w, const char *kind, struct stream_out *out)
{
	return json_object_set_new(w->desc, kind, stream_out_end(out)) == 0 ? 0 : -DER_IO;
}

static int
store_record(void *arg, const struct record *record)
{
	struct writing *w = arg;

	if (!stream_out_add(&w->data, record->encoded.iov_buf, record->encoded.iov_len))
		return -DER_IO;
	return linked_note(&w->stats->linked, record);
}

static int
end_object(struct writing *w)
{
	w->object.bytes = w->data.bytes - w->object.off;
	return w->object.backup == 0 || stream_out_add(&w->objects, &w->object, sizeof(w->object)) ? 0 : -DER_IO;
}

/** A full backup has the IDs of its objects only in their list. */
static int
store_and_list_record(void *arg, const struct record *record)
{
	struct writing *w = arg;
	int             rc;

	if (record->head.type != RECORD_OBJECT)
		return store_record(w, record);
	rc = end_object(w);
	w->object = (struct backup_object){.hi = record->head.idx, .lo = record->head.nr, .off = w->data.bytes};
	w->object.backup = w->stats->nr;
	if (rc != 0)
		return rc;
	return w->stats->since != 0 ? store_record(w, record) : linked_note(&w->stats->linked, record);
}

static int
write_objects(struct writing *w, const char *list_kind, struct export_args *export, struct export_counts *ret_counts)
{
	int rc;

	export->sink = store_and_list_record;
	rc = open_stream(w, list_kind, &w->objects) ?: export_run(export, ret_counts) ?: end_object(w);
	return rc ?: end_stream(w, list_kind, &w->objects);
}

static int
write_all_times(struct writing *w)
{
	struct file_times times = {0};
	struct stream_out out = {0};
	int               rc = open_stream(w, "times", &out);

	if (rc == 0 && w->has_files)
		rc = (w->args->salvages ? file_times_salvage : file_times_read)(w->args->poh, w->args->coh, w->epoch, &times);
	if (rc == 0)
		rc = stream_out_add(&out, times.v, times.nr * sizeof(*times.v)) ? end_stream(w, "times", &out) : -DER_IO;
	stream_out_close(&out);
	free(times.v);
	return rc;
}

static int
write_full(struct writing *w, struct export_args *export, struct export_counts *ret_counts)
{
	int rc = write_all_times(w); /* first, because a later change can make a time less exact */

	return rc != 0 ? rc : write_objects(w, "objects", export, ret_counts);
}

static int
write_changes(struct writing *w, struct export_args *export, struct export_counts *ret_counts)
{
	export->delta = &w->delta;
	export->base = backup_number(w->last, "epoch");
	export->with_times = w->has_files;
	w->stats->obj_nr = backup_number(w->last, "object_count");
	if (json_object_set_new(w->desc, "base_epoch", json_integer((json_int_t) export->base)) != 0)
		return -DER_NOMEM;
	return write_objects(w, BACKUP_CHANGED, export, ret_counts);
}

/** A further failure would make more groups count as empty, in files that the backup includes. */
static int
write_salvaged(struct writing *w, struct export_args export, struct export_counts *ret_counts, bool *is_incomplete)
{
	struct oid_list  omitted = {0};
	daos_pool_info_t before = {0}, after = {0};
	int              rc;

	if (!w->has_files) {
		snprintf(w->why, BACKUP_WHY, "--salvage needs a container of the type POSIX");
		return -DER_INVAL;
	}
	export.omitted = &omitted;
	rc = daos_pool_query(export.poh, NULL, &before, NULL, NULL) ?: salvage_begin(export.poh, export.coh, &omitted);
	if (rc == 0)
		rc = write_full(w, &export, ret_counts) ?: daos_pool_query(export.poh, NULL, &after, NULL, NULL);
	*is_incomplete |= omitted.nr > 0;
	free(omitted.v);
	if (rc != 0 || after.pi_map_ver == before.pi_map_ver)
		return rc;
	snprintf(w->why, BACKUP_WHY, "the pool map has changed meanwhile; repeat the command when no rebuild runs");
	return -DER_AGAIN;
}

static int
describe_backup(struct writing *w, bool is_incomplete, bool has_open_loss)
{
	int     format = w->stats->since != 0 || w->key.is_set ? BACKUP_FORMAT_EXTENDED : BACKUP_FORMAT_PLAIN;
	json_t *more =
		json_pack("{s:i, s:I, s:i, s:I, s:b}", "format", format, "epoch", (json_int_t)w->epoch, "since", w->stats->since,
			  "object_count", (json_int_t)w->stats->obj_nr, "incomplete", is_incomplete || has_open_loss);

	if (has_open_loss && !is_incomplete)
		json_object_set_new(more, "open_loss", json_true());
	return json_object_update_new(w->desc, more) == 0 ? 0 : -DER_NOMEM;
}

static int
check_losses(struct writing *w, uint64_t *examined)
{
	return w->args->salvages ? 0 : salvage_check_source(w->args->poh, w->args->coh, w->epoch, examined, w->why, BACKUP_WHY);
}

/** A user or a second backup to the same bucket can destroy a snapshot. Later reads of it may return wrong data. */
static int
check_snapshots(struct writing *w, int rc)
{
	int exists = snapshot_check(w->args->coh, w->epoch);

	if (exists == 0 && w->stats->since != 0)
		exists = snapshot_check(w->args->coh, backup_number(w->last, "epoch"));
	if (exists != -DER_NONEXIST || w->why[0] != '\0')
		return rc != 0 ? rc : exists;
	snprintf(w->why, BACKUP_WHY, "its snapshot was destroyed meanwhile, perhaps by another backup to this destination");
	return exists;
}

/** The settings are read after the snapshot was taken, so they cover all object IDs that it uses. */
static int
write_snapshot(struct writing *w)
{
	const struct backup_args *args = w->args;
	struct export_args export = {.poh = args->poh, .coh = args->coh, .epoch = w->epoch, .sink_arg = w};
	struct export_counts counts = {0};
	uint64_t             layout = 0, examined = 0;
	bool                 is_incomplete, has_open_loss = false;
	int                  rc = table_may_lack_objects(args->coh, &is_incomplete);

	if (rc == 0)
		rc = settings_read(args->coh, w->desc, &layout) ?: check_losses(w, &examined);
	export.worker_nr = args->worker_nr;
	w->has_files = layout == DAOS_PROP_CO_LAYOUT_POSIX;
	json_object_set_new(w->desc, "time", json_integer((json_int_t)time(NULL)));
	if (rc == 0 && w->last != NULL && !w->is_last_damaged && !args->is_full)
		rc = find_changes(w, examined);
	if (rc == 0)
		rc = claim_number(w) ?: open_stream(w, "data", &w->data);
	if (rc == 0 && args->salvages)
		rc = write_salvaged(w, export, &counts, &is_incomplete);
	else if (rc == 0)
		rc = w->stats->since == 0 ? write_full(w, &export, &counts) : write_changes(w, &export, &counts);
	if (rc == 0)
		rc = end_stream(w, "data", &w->data);
	w->stats->bytes = w->data.bytes;
	w->stats->changed_nr = counts.visited_nr;
	w->stats->obj_nr += (uint64_t)counts.added_nr;
	if (rc == 0) /* ranks may have failed while the objects were read */
		rc = check_losses(w, &examined) ?: salvage_doubts_source(args->coh, w->epoch, &has_open_loss);
	if (rc == 0 && !is_incomplete)
		rc = table_may_lack_objects(args->coh, &is_incomplete);
	if (rc == 0)
		rc = describe_backup(w, is_incomplete, has_open_loss);
	return check_snapshots(w, rc) ?: publish_backup(w);
}

int
backup_write(const struct backup_args *args, struct backup_stats *stats, char why[BACKUP_WHY])
{
	struct writing w = {.args = args, .stats = stats, .desc = json_object(), .epoch = args->epoch, .why = why};
	char           uuid[UUID_STR_LEN];
	int            rc;

	why[0] = '\0';
	rc = check_permissions(&w) ?: inspect_source(&w, uuid);
	if (rc == 0 && !store_lock(args->store, why, BACKUP_WHY))
		rc = -DER_IO;
	if (rc == 0)
		rc = find_last(&w, uuid) ?: find_series(&w) ?: find_rewind(&w, uuid);
	if (rc == 0)
		rc = args->epoch == 0 ? take_snapshot(&w) : snapshot_check(args->coh, args->epoch);
	if (rc == 0)
		rc = write_snapshot(&w);
	if ((rc == -DER_CSUM || rc == -DER_DATA_LOSS || rc == -DER_RF || rc == -DER_IO) && why[0] == '\0' && w.has_files)
		snprintf(why, BACKUP_WHY,
			 DF_RC ". If `daos container list-damaged` names files, --salvage backs up the others. "
			       "After a repair, use --full",
			 DP_RC(rc));
	if (rc == 0)
		keep_base(&w);
	else if (w.epoch != args->epoch) /* The other snapshots of the series may be those of a second backup to the bucket. */
		(void)daos_cont_destroy_snap(args->coh, (daos_epoch_range_t){.epr_lo = w.epoch, .epr_hi = w.epoch}, NULL);
	if (w.rewound_to != 0)
		stats->notice = "the container has gone back in time, so keep the earlier backups, which have newer data" IS_FULL;
	stats->doubt = backup_doubt(w.desc);
	stream_out_close(&w.data);
	stream_out_close(&w.objects);
	backup_key_wipe(&w.key);
	delta_free(&w.delta);
	json_decref(w.last);
	json_decref(w.desc);
	return rc;
}
