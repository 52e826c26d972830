/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/daos/daos_standby.h"

#include <daos/dfs_mtime.h>
#include <daos_damage.h>
#include <errno.h>
#include <stdlib.h>

#include "base/errno_map.h"
#include "base/prop_table.h"
#include "control/daos/daos_copy_acl.h"
#include "control/daos/daos_export.h"
#include "control/daos/daos_like.h"
#include "control/daos/daos_obj_copy.h"
#include "control/daos/daos_series.h"
#include "control/daos/daos_table.h"

/** Users cannot take snapshots of a copy, so the prefix needs no ID. */
#define SERIES "copy-"

static const char *const attr_name = CONT_ATTR_COPY;

int
standby_state_read(daos_handle_t coh, struct cont_copy_df *ret_state)
{
	void  *value = ret_state;
	size_t bytes = sizeof(*ret_state);
	int    rc = daos_cont_get_attr(coh, 1, &attr_name, &value, &bytes, NULL);

	return rc == 0 && bytes != sizeof(*ret_state) ? -DER_NONEXIST : rc;
}

int
standby_state_write(daos_handle_t coh, const struct cont_copy_df *state)
{
	const void *value = state;
	size_t      bytes = sizeof(*state);

	return daos_cont_set_attr(coh, 1, &attr_name, &value, &bytes, NULL);
}

static int
open_with_state(struct standby *copy, const char *cont, unsigned flags)
{
	daos_cont_info_t info = {0};
	int              rc = daos_cont_open(copy->poh, cont, flags, &copy->coh, &info, NULL);

	if (rc != 0)
		return rc;
	uuid_copy(copy->uuid, info.ci_uuid);
	rc = standby_state_read(copy->coh, &copy->state);
	return rc == -DER_NONEXIST ? -DER_MISMATCH : rc;
}

void
standby_close(struct standby *copy)
{
	if (daos_handle_is_valid(copy->coh))
		(void)daos_cont_close(copy->coh, NULL);
	copy->coh = DAOS_HDL_INVAL;
}

int
standby_peek(daos_handle_t poh, const char *cont, struct cont_copy_df *ret_state, uuid_t ret_uuid)
{
	struct standby copy = {.poh = poh};
	int            rc = open_with_state(&copy, cont, DAOS_COO_RO | DAOS_COO_RO_MDSTATS | DAOS_COO_FORCE);

	standby_close(&copy);
	*ret_state = copy.state;
	uuid_copy(ret_uuid, copy.uuid);
	return rc;
}

int
standby_open(struct standby *copy, const char *cont, unsigned flags)
{
	const struct daos_prop_entry *roots;
	daos_prop_t                  *props;
	int                           rc = open_with_state(copy, cont, flags | CONT_OPEN_COPY_WRITER);

	if (rc == 0)
		rc = like_props(copy->coh, &props);
	if (rc != 0) {
		standby_close(copy);
		return rc;
	}
	roots = daos_prop_entry_get(props, DAOS_PROP_CO_ROOTS);
	copy->index = (struct entry_index){.poh = copy->poh, .coh = copy->coh};
	copy->has_files = roots != NULL && prop_list_num(props, DAOS_PROP_CO_LAYOUT_TYPE, 0) == DAOS_PROP_CO_LAYOUT_POSIX;
	if (copy->has_files)
		copy->index.root = ((const struct daos_prop_co_roots *)roots->dpe_val_ptr)->cr_oids[1];
	daos_prop_free(props);
	return 0;
}

int
standby_is_damaged(const struct standby *copy, bool *ret_is)
{
	uint64_t examined = copy->state.snapshot;
	char     path[1];
	int      rc = dfs_find_lost_file(copy->poh, copy->coh, copy->state.snapshot, &examined, path, sizeof(path));

	*ret_is = rc == ENODATA || examined > copy->state.snapshot;
	return rc == ENODATA ? 0 : daos_errno2der(rc);
}

int
standby_import_begin(const struct standby *copy, struct importer *ret_importer)
{
	*ret_importer = (struct importer){.coh = copy->coh, .worker_nr = copy->worker_nr, .has_punches = true};
	ret_importer->index = copy->has_files ? &copy->index : NULL;
	return import_begin(ret_importer);
}

int
standby_import_end(struct importer *importer, int rc)
{
	rc = import_end(importer, rc);
	if (rc == 0 && importer->index != NULL)
		rc = entry_index_set_times(importer->index, &importer->notes, importer->worker_nr);
	free(importer->notes.v);
	*importer = (struct importer){0};
	return rc;
}

int
standby_clear(const struct standby *copy)
{
	struct oid_list oids = {0};
	int             rc = oid_list_add_all(&oids, copy->coh, DAOS_TX_NONE);

	for (size_t i = 0; rc == 0 && i < oids.nr; i++)
		rc = obj_punch_by_id(copy->coh, oids.v[i]);
	free(oids.v);
	return rc;
}

int
standby_snapshot(const struct standby *copy, daos_epoch_t *ret_epoch)
{
	return series_add(copy->coh, SERIES, ret_epoch);
}

int
standby_prune(const struct standby *copy)
{
	return series_prune(copy->coh, SERIES, copy->state.snapshot);
}

/** Lists the writes after the last complete snapshot. @ret_now gets a temporary snapshot that has them. */
static int
list_unfinished_writes(const struct standby *copy, daos_epoch_t *ret_now, struct delta *delta)
{
	int rc = series_add(copy->coh, SERIES "incomplete-", ret_now);

	return rc != 0 ? rc : delta_read(copy->coh, copy->state.snapshot, *ret_now, delta);
}

int
standby_repair(const struct standby *copy)
{
	struct importer importer;
	struct delta    delta = {0};
	struct export_args export = {.coh = copy->coh, .epoch = copy->state.snapshot, .delta = &delta, .sink = import_record};
	int pruned, rc = list_unfinished_writes(copy, &export.base, &delta);

	export.worker_nr = copy->worker_nr;
	export.sink_arg = &importer;
	if (rc == 0 && delta.nr > 0) {
		rc = standby_import_begin(copy, &importer) ?: export_run(&export, NULL);
		rc = standby_import_end(&importer, rc);
	}
	delta_free(&delta);
	pruned = standby_prune(copy);
	return rc != 0 ? rc : pruned;
}

/** A rollback may count as a write to the objects that it changes. */
static int
restore_times(const struct standby *copy, const struct delta *delta)
{
	struct time_notes notes = {0};
	int               rc = 0;

	for (size_t i = 0; rc == 0 && i < delta->nr; i++)
		rc = time_notes_add(&notes, TIME_UNCHANGED, (struct file_time){.ino = dfs_oid_to_ino(delta->v[i].dch_oid)});
	if (rc == 0)
		rc = entry_index_set_times(&copy->index, &notes, copy->worker_nr);
	free(notes.v);
	return rc;
}

/** Only the rollback is essential. A full pool must not prevent a promotion, even if some files then have a later time. */
int
standby_promote(struct standby *copy)
{
	struct delta delta = {0};
	daos_epoch_t now;
	bool         is_clean = list_unfinished_writes(copy, &now, &delta) == 0 && delta.nr == 0;
	int          rc = standby_prune(copy);

	if (rc == 0 && !is_clean)
		rc = daos_cont_rollback(copy->coh, copy->state.snapshot, NULL);
	if (rc == 0 && copy->has_files) {
		rc = restore_times(copy, &delta);
		if (rc == 0 || rc == -DER_NOSPACE)
			rc = entry_index_destroy(&copy->index);
	}
	delta_free(&delta);
	if (rc == 0)
		rc = daos_cont_del_attr(copy->coh, 2, (const char *const[]){CONT_ATTR_COPY, COPY_ACL_ATTR}, NULL);
	if (rc == 0) /* a snapshot that remains only takes space */
		(void)!series_prune(copy->coh, SERIES, 0);
	return rc;
}
