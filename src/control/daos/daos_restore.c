/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Creates a container from a backup. It writes the last full backup, then the changes of each later one, and finally the
 * modification times.
 */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/prop_table.h"
#include "control/daos/daos_backup_number.h"
#include "control/daos/daos_import.h"
#include "control/daos/daos_like.h"
#include "control/daos/daos_obj_copy.h"
#include "control/daos/daos_salvage.h"
#include "control/daos/daos_settings.h"
#include "control/daos/daos_times.h"
#include "control/daos/daos_unfinished.h"

struct restoring {
	const struct restore_args *args;
	struct backup_stats       *stats;
	struct importer            importer;
	uint64_t                   nr; /**< the backup that the next three members belong to; 0: none */
	json_t                    *desc;
	struct backup_key          key;
	struct stream_in           data;
	struct record_buf          record;
	char                      *why;
};

/* ---- reading a backup ---- */

static void
close_backup(struct restoring *r)
{
	stream_in_close(&r->data);
	backup_key_wipe(&r->key);
	json_decref(r->desc);
	r->desc = NULL;
	r->nr = 0;
}

static bool
open_stream(struct restoring *r, const char *kind, struct stream_in *in)
{
	json_t *desc = json_object_get(r->desc, kind);

	return stream_in_open(in, r->args->store, (uint32_t)r->nr, kind, desc, &r->key, r->why, BACKUP_WHY);
}

static int
open_backup(struct restoring *r, uint64_t backup)
{
	uint32_t nr = (uint32_t)backup;
	int      rc;

	if (backup == 0 || backup > UINT32_MAX)
		return -DER_PROTO;
	if (r->nr == backup)
		return 0;
	close_backup(r);
	r->desc = backup_read(r->args->store, nr, r->why);
	if (r->desc == NULL)
		return -DER_IO;
	r->nr = nr;
	rc = backup_key_open(r->desc, &r->key);
	if (rc == -DER_NO_PERM)
		snprintf(r->why, BACKUP_WHY, "backup %u is encrypted, and " SECRET_IS_WRONG, nr);
	else if (rc == -DER_IO)
		snprintf(r->why, BACKUP_WHY, "backup %u is damaged: its key is invalid", nr);
	if (rc == 0 && !open_stream(r, "data", &r->data))
		rc = -DER_IO;
	r->data.salvages = r->args->salvages;
	return rc;
}

/**
 * Reads a stream of the open backup that is a list of structs of @size bytes. The caller frees it, also after an error.
 * Errors: CSUM it is damaged, and the restore salvages | IO | NOMEM
 */
static int
read_list(struct restoring *r, const char *kind, size_t size, void **ret_list, size_t *ret_nr)
{
	struct stream_in in;
	int              rc = open_stream(r, kind, &in) ? 0 : -DER_IO;

	*ret_list = rc == 0 ? calloc(in.bytes / size + 1, size) : NULL;
	*ret_nr = in.bytes / size;
	if (rc == 0 && *ret_list == NULL)
		rc = -DER_NOMEM;
	if (rc == 0 && !stream_in_read(&in, 0, *ret_list, in.bytes))
		rc = in.has_met_damage && r->args->salvages ? -DER_CSUM : -DER_IO;
	stream_in_close(&in);
	return rc;
}

static int
restore_record(void *arg, const struct record *record)
{
	struct restoring *r = arg;

	if (record->head.type == RECORD_PUNCH_OBJECT)
		left_out_forget(&r->stats->left_out, r->importer.oid);
	if (record->head.type != RECORD_OBJECT && left_out_has(&r->stats->left_out, r->importer.oid))
		return 0;
	return import_record(&r->importer, record) ?: linked_note(&r->stats->linked, record);
}

/** Imports the records in a range of the open backup's data. Errors: PROTO they are not valid */
static int
restore_records(struct restoring *r, uint64_t off, uint64_t bytes)
{
	int rc = 0;

	for (size_t size; rc == 0 && bytes > 0; off += size, bytes -= size) {
		struct record_head head;

		if (!stream_in_read(&r->data, off, &head, sizeof(head)))
			return -DER_IO;
		size = record_size(&head);
		if (size == 0 || size > bytes)
			return -DER_PROTO;
		if (record_buf_reserve(&r->record, size) != 0)
			return -DER_NOMEM;
		memcpy(r->record.v, &head, sizeof(head));
		if (!stream_in_read(&r->data, off + sizeof(head), r->record.v + sizeof(head), size - sizeof(head)))
			return -DER_IO;
		rc = record_each(r->record.v, size, restore_record, r);
	}
	return rc;
}

/* ---- objects and times ---- */

/** As the data lies, so that each file of it is read once. */
static int
by_place(const void *a, const void *b)
{
	const struct backup_object *x = a, *y = b;

	return x->backup != y->backup ? (x->backup < y->backup ? -1 : 1) : x->off != y->off ? (x->off < y->off ? -1 : 1)
											    : 0;
}

/** In an incremental backup of an earlier release, the list also refers to the data of other backups. */
static int
restore_objects(struct restoring *r, struct backup_object *objects, size_t nr)
{
	int rc = 0;

	if (nr > 0)
		qsort(objects, nr, sizeof(*objects), by_place);
	for (size_t i = 0; rc == 0 && i < nr; i++) {
		const struct backup_object *o = &objects[i];
		daos_obj_id_t               oid = {.hi = o->hi, .lo = o->lo};

		r->stats->linked.oid = oid;
		r->data.has_met_damage = false;
		rc = open_backup(r, o->backup) ?: import_object(&r->importer, oid) ?: restore_records(r, o->off, o->bytes);
		if (r->data.has_met_damage && r->args->salvages) {
			r->why[0] = '\0';
			rc = left_out_add(&r->stats->left_out, oid);
		}
	}
	return rc;
}

static int
note_all_times(struct restoring *r)
{
	struct file_time *times;
	size_t            nr;
	int               rc = read_list(r, "times", sizeof(*times), (void **)&times, &nr);

	for (size_t i = 0; rc == 0 && i < nr; i++)
		rc = time_notes_add(&r->importer.notes, TIME_OF_ENTRY, times[i]);
	free(times);
	if (rc != -DER_CSUM)
		return rc;
	r->why[0] = '\0';
	return left_out_note_times(&r->stats->left_out);
}

static int
restore_full(struct restoring *r)
{
	struct backup_object *objects = NULL;
	size_t                nr = 0;
	int                   rc = note_all_times(r) ?: read_list(r, "objects", sizeof(*objects), (void **)&objects, &nr);

	if (rc == 0)
		rc = restore_objects(r, objects, nr);
	r->stats->obj_nr = nr;
	free(objects);
	return rc == -DER_CSUM ? -DER_IO : rc;
}

/** Without their list, nothing tells which objects the damaged records belong to. */
static int
restore_changes(struct restoring *r)
{
	struct backup_object *objects = NULL;
	size_t                nr = 0, used;
	int                   rc = -DER_CSUM;

	if (r->args->salvages && json_object_get(r->desc, BACKUP_CHANGED) != NULL)
		rc = read_list(r, BACKUP_CHANGED, sizeof(*objects), (void **)&objects, &nr);
	if (rc == -DER_CSUM) {
		r->why[0] = '\0';
		rc = restore_records(r, 0, r->data.bytes);
		used = strlen(r->why);
		if (r->data.has_met_damage && r->args->salvages)
			snprintf(r->why + used, BACKUP_WHY - used,
				 ", and that backup has no list of its objects. Restore the one before it with --number %" PRIu64,
				 backup_number(r->desc, "since"));
	} else if (rc == 0) {
		rc = restore_objects(r, objects, nr);
	}
	free(objects);
	return rc;
}

static int
restore_one_backup(struct restoring *r, const json_t *desc)
{
	bool has_changes = json_object_get(desc, "objects") == NULL;
	int  rc = open_backup(r, backup_number(desc, "number"));

	r->importer.has_punches = has_changes;
	r->stats->obj_nr = backup_number(desc, "object_count");
	if (rc == 0)
		rc = import_begin(&r->importer);
	if (rc == 0)
		rc = has_changes ? restore_changes(r) : restore_full(r);
	rc = import_end(&r->importer, rc);
	if (rc == -DER_PROTO)
		snprintf(r->why, BACKUP_WHY, "backup %u is damaged: its data has an invalid record", (uint32_t)r->nr);
	else if (rc == -DER_INVAL || rc == -DER_NOSPACE)
		snprintf(r->why, BACKUP_WHY, "an object cannot be written (%s); " POOL_MAY_BE_SMALL, d_errstr(rc));
	return rc;
}

static int
restore_times(struct restoring *r)
{
	struct time_notes *notes = &r->importer.notes;
	struct file_times  times = {0};
	int                rc;

	time_notes_merge(notes);
	times.v = calloc(notes->nr + 1, sizeof(*times.v));
	if (times.v == NULL)
		return -DER_NOMEM;
	for (; times.nr < notes->nr; times.nr++)
		times.v[times.nr] = notes->v[times.nr].time;
	rc = file_times_write(r->args->poh, r->importer.coh, &times);
	free(times.v);
	return rc;
}

/* ---- the container ---- */

/** As the backup describes it; with another label, if there is one. */
static int
create(daos_handle_t poh, const char *label, const json_t *desc, char name[DAOS_PROP_MAX_LABEL_BUF_LEN], daos_handle_t *ret_coh,
       char why[BACKUP_WHY])
{
	daos_prop_t            *props;
	struct daos_prop_entry *entry;
	uuid_t                  uuid;
	int                     rc = settings_props(desc, &props);

	if (rc != 0) {
		snprintf(why, BACKUP_WHY, "the backup is damaged: its container properties are invalid");
		return -DER_IO;
	}
	if (label != NULL)
		rc = like_set_label(&props, label);
	entry = daos_prop_entry_get(props, DAOS_PROP_CO_LABEL);
	if (rc == 0)
		rc = unfinished_create(poh, props, CONT_UNFINISHED_RESTORE, uuid, ret_coh);
	if (rc == -DER_EXIST)
		snprintf(why, BACKUP_WHY, "a container %s already exists: choose another name",
			 entry != NULL ? entry->dpe_str : "of that name");
	if (rc == 0)
		uuid_unparse_lower(uuid, name);
	daos_prop_free(props);
	return rc;
}

static int
remove_damaged(struct restoring *r, daos_handle_t coh)
{
	struct daos_prop_entry layout = {.dpe_type = DAOS_PROP_CO_LAYOUT_TYPE};
	int                    rc = daos_cont_query(coh, NULL, &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &layout}, NULL);

	if (rc == 0)
		rc = left_out_remove(&r->stats->left_out, r->args->poh, coh, layout.dpe_val == DAOS_PROP_CO_LAYOUT_POSIX);
	if (rc == -DER_DATA_LOSS)
		snprintf(
			r->why, BACKUP_WHY,
			"the backup is damaged: the superblock of the file system is lost. Restore a backup that does not need the "
			"damaged file; `daos container verify-backup` lists them");
	return rc;
}

/** Closes @coh. */
static int
fill_container(struct restoring *r, daos_handle_t coh, const json_t *chain)
{
	int rc = settings_set_attrs(coh, json_array_get(chain, 0), SETTINGS_ALL_ATTRS);

	r->importer = (struct importer){.coh = coh, .worker_nr = r->args->worker_nr};
	for (size_t i = json_array_size(chain); rc == 0 && i > 0; i--)
		rc = restore_one_backup(r, json_array_get(chain, i - 1));
	if (r->data.has_met_damage && rc != 0 && !r->args->salvages)
		snprintf(r->why + strlen(r->why), BACKUP_WHY - strlen(r->why), ". --salvage restores the intact files");
	if (rc == 0 && r->args->salvages)
		rc = remove_damaged(r, coh);
	if (rc == 0 && json_is_true(json_object_get(json_array_get(chain, 0), "incomplete")))
		salvage_settle_copy(r->args->poh, coh);
	if (rc == 0)
		rc = restore_times(r) ?: unfinished_clear(coh);
	free(r->importer.notes.v);
	(void)daos_cont_close(coh, NULL);
	return rc;
}

/** The file "latest" has no checksum. If it is old or wrong, the next number usually exists too. */
static uint32_t
choose_latest(struct store *store, struct backup_stats *stats, char why[BACKUP_WHY])
{
	uint32_t    nr = backup_latest(store, why);
	struct part next = backup_description_part(nr + 1);
	char        ignored[BACKUP_WHY];

	if (nr == 0 && why[0] == '\0')
		snprintf(why, BACKUP_WHY, "there are no backups");
	if (nr != 0 && store_has(store, next.name, ignored, sizeof(ignored)) == STORE_FOUND)
		stats->later = nr + 1;
	return nr;
}

int
backup_restore(const struct restore_args *args, char ret_name[DAOS_PROP_MAX_LABEL_BUF_LEN], struct backup_stats *stats,
	       char why[BACKUP_WHY])
{
	struct restoring r = {.args = args, .stats = stats, .why = why};
	json_t          *chain, *desc;
	daos_handle_t    coh = DAOS_HDL_INVAL;
	int              rc;

	why[0] = '\0';
	stats->nr = args->nr ?: choose_latest(args->store, stats, why);
	desc = stats->nr == 0 ? NULL : backup_read(args->store, stats->nr, why);
	if (desc == NULL)
		return -DER_NONEXIST;
	stats->doubt = backup_doubt(desc);
	chain = json_array();
	rc = backup_chain(args->store, stats->nr, chain, why);
	if (rc == -DER_CSUM) /* scripts know damage of a backup by this status */
		rc = -DER_IO;
	if (rc == 0)
		rc = open_backup(&r, stats->nr); /* that checks the secret */
	if (rc == 0)
		rc = create(args->poh, args->label, desc, ret_name, &coh, why);
	if (rc == 0) {
		rc = fill_container(&r, coh, chain);
		if (rc != 0) /* a part of a container is of no use */
			(void)daos_cont_destroy(args->poh, ret_name, 1, NULL);
	}
	close_backup(&r);
	free(r.record.v);
	json_decref(chain);
	json_decref(desc);
	return rc;
}
