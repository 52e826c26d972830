/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/daos/daos_table.h"

#include <daos_changes.h>
#include <daos_damage.h>

#include "base/grow.h"

static int
oid_compare(const void *a, const void *b)
{
	const daos_obj_id_t *x = a, *y = b;

	if (x->hi != y->hi)
		return x->hi < y->hi ? -1 : 1;
	return (x->lo > y->lo) - (x->lo < y->lo);
}

void
oid_list_sort(struct oid_list *list)
{
	size_t kept = 0;

	if (list->nr > 0)
		qsort(list->v, list->nr, sizeof(*list->v), oid_compare);
	for (size_t i = 0; i < list->nr; i++)
		if (kept == 0 || oid_compare(&list->v[kept - 1], &list->v[i]) != 0)
			list->v[kept++] = list->v[i];
	list->nr = kept;
}

/** Every target of an object reports it. The array grows only if it is still half full without the duplicates. */
int
oid_list_add(daos_obj_id_t oid, void *arg)
{
	struct oid_list *list = arg;

	if (list->nr == list->capacity) {
		oid_list_sort(list);
		if (array_make_room((void **)&list->v, 2 * list->nr, &list->capacity, sizeof(*list->v)) != 0)
			return -DER_NOMEM;
	}
	list->v[list->nr++] = oid;
	return 0;
}

bool
oid_list_has(const struct oid_list *list, daos_obj_id_t oid)
{
	return list->nr > 0 && bsearch(&oid, list->v, list->nr, sizeof(*list->v), oid_compare) != NULL;
}

int
oid_list_add_all(struct oid_list *list, daos_handle_t coh, daos_handle_t th)
{
	int rc = daos_cont_list_objects(coh, th, oid_list_add, list);

	oid_list_sort(list);
	return rc;
}

int
snapshot_check(daos_handle_t coh, daos_epoch_t epoch)
{
	daos_anchor_t anchor = {0};

	while (!daos_anchor_is_eof(&anchor)) {
		daos_epoch_t epochs[256] = {0};
		int          nr = ARRAY_NR(epochs), rc = daos_cont_list_snap(coh, &nr, epochs, NULL, &anchor, NULL);

		if (rc != 0)
			return rc;
		for (size_t i = 0; i < ARRAY_NR(epochs); i++)
			if (epochs[i] == epoch && epoch != 0)
				return 0;
	}
	return -DER_NONEXIST;
}

int
snapshot_tx_open(daos_handle_t coh, daos_epoch_t epoch, daos_handle_t *ret_th)
{
	return snapshot_check(coh, epoch) ?: daos_tx_open_snap(coh, epoch, ret_th, NULL);
}

int
table_open(daos_handle_t coh, daos_epoch_t epoch, struct obj_table *t)
{
	int rc = 0;

	*t = (struct obj_table){.coh = coh, .epoch = epoch, .is_own = epoch == 0};
	if (t->is_own)
		rc = daos_cont_create_snap(coh, &t->epoch, NULL, NULL);
	if (rc == 0)
		rc = snapshot_tx_open(coh, t->epoch, &t->th);
	if (rc == 0)
		rc = oid_list_add_all(&t->oids, coh, t->th);
	if (rc != 0)
		(void)table_close(t);
	return rc;
}

int
table_each(struct obj_table *t, int (*cb)(daos_obj_id_t oid, void *arg), void *arg)
{
	int rc = 0;

	for (size_t i = 0; rc == 0 && i < t->oids.nr; i++)
		rc = cb(t->oids.v[i], arg);
	return rc;
}

int
table_close(struct obj_table *t)
{
	int rc = 0;

	if (daos_handle_is_valid(t->th))
		(void)daos_tx_close(t->th, NULL);
	if (t->is_own && t->epoch != 0)
		rc = daos_cont_destroy_snap(t->coh, (daos_epoch_range_t){.epr_lo = t->epoch, .epr_hi = t->epoch}, NULL);
	free(t->oids.v);
	*t = (struct obj_table){0};
	return rc;
}

int
table_may_lack_objects(daos_handle_t coh, bool *ret_may_lack)
{
	struct daos_prop_entry entry = {.dpe_type = DAOS_PROP_CO_STATUS};
	struct daos_co_status  status = {0};
	enum daos_damage       damage = DAOS_DAMAGE_NONE;
	int                    rc = daos_cont_query_damage(coh, &damage);

	*ret_may_lack = damage != DAOS_DAMAGE_NONE;
	if (rc != 0 || *ret_may_lack)
		return rc;
	rc = daos_cont_query(coh, NULL, &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &entry}, NULL);
	if (rc != 0)
		return rc == -DER_NO_PERM ? 0 : rc; /* The user need not have the right to see the status. */
	daos_prop_val_2_co_status(entry.dpe_val, &status);
	*ret_may_lack = status.dcs_status == DAOS_PROP_CO_UNCLEAN;
	return 0;
}
