/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/daos/daos_delta.h"

#include <string.h>

#include "base/grow.h"

static int
number_compare(uint64_t a, uint64_t b)
{
	return (a > b) - (a < b);
}

/** An empty key sorts first. */
static int
key_compare(const daos_key_t *a, const daos_key_t *b)
{
	return a->iov_len != b->iov_len ? number_compare(a->iov_len, b->iov_len) : memcmp(a->iov_buf, b->iov_buf, a->iov_len);
}

static int
place_compare(const struct daos_change *a, const struct daos_change *b, enum daos_change_scope scope)
{
	int order = number_compare(a->dch_oid.hi, b->dch_oid.hi);

	if (order == 0)
		order = number_compare(a->dch_oid.lo, b->dch_oid.lo);
	if (order == 0 && scope >= DAOS_CHANGE_DKEY)
		order = key_compare(&a->dch_dkey, &b->dch_dkey);
	if (order == 0 && scope >= DAOS_CHANGE_AKEY)
		order = key_compare(&a->dch_akey, &b->dch_akey);
	return order;
}

/** A change sorts before the changes that it covers. */
static int
change_compare(const void *left, const void *right)
{
	const struct daos_change *a = left, *b = right;
	int                       order = place_compare(a, b, DAOS_CHANGE_AKEY);

	if (order == 0)
		order = number_compare(a->dch_scope, b->dch_scope);
	return order != 0 ? order : number_compare(a->dch_records.rx_idx, b->dch_records.rx_idx);
}

/** Returns true if @last covers @next, or has been extended to cover it. */
static bool
change_absorb(struct daos_change *last, const struct daos_change *next)
{
	uint64_t distance = next->dch_records.rx_idx - last->dch_records.rx_idx;

	if (place_compare(last, next, last->dch_scope) != 0)
		return false;
	if (last->dch_scope != DAOS_CHANGE_RECORDS)
		return true;
	if (distance > last->dch_records.rx_nr)
		return false;
	last->dch_records.rx_nr = MAX_OF(last->dch_records.rx_nr, distance + next->dch_records.rx_nr);
	return true;
}

static void
delta_merge(struct delta *delta)
{
	size_t kept = 0;

	if (delta->nr > 0)
		qsort(delta->v, delta->nr, sizeof(*delta->v), change_compare);
	for (size_t i = 0; i < delta->nr; i++) {
		if (kept > 0 && change_absorb(&delta->v[kept - 1], &delta->v[i]))
			free(delta->v[i].dch_dkey.iov_buf);
		else
			delta->v[kept++] = delta->v[i];
	}
	delta->nr = kept;
}

static int
delta_add(const struct daos_change *change, void *arg)
{
	struct delta      *delta = arg;
	struct daos_change own = *change;
	enum daos_otype_t  type = daos_obj_id2type(change->dch_oid);
	char              *keys;

	if (type == DAOS_OT_OIT || type == DAOS_OT_OIT_V2) /* tables of objects belong to snapshots */
		return 0;
	if (delta->nr == delta->capacity) { /* the array grows only if it is still half full without the overlaps */
		delta_merge(delta);
		if (array_make_room((void **)&delta->v, 2 * delta->nr, &delta->capacity, sizeof(*delta->v)) != 0)
			return -DER_NOMEM;
	}
	keys = malloc(own.dch_dkey.iov_len + own.dch_akey.iov_len + 1);
	if (keys == NULL)
		return -DER_NOMEM;
	d_iov_set(&own.dch_dkey, keys, own.dch_dkey.iov_len);
	d_iov_set(&own.dch_akey, keys + own.dch_dkey.iov_len, own.dch_akey.iov_len);
	if (own.dch_dkey.iov_len > 0)
		memcpy(own.dch_dkey.iov_buf, change->dch_dkey.iov_buf, own.dch_dkey.iov_len);
	if (own.dch_akey.iov_len > 0)
		memcpy(own.dch_akey.iov_buf, change->dch_akey.iov_buf, own.dch_akey.iov_len);
	own.dch_records.rx_nr = MIN_OF(own.dch_records.rx_nr, UINT64_MAX - own.dch_records.rx_idx);
	delta->v[delta->nr++] = own;
	return 0;
}

int
delta_read(daos_handle_t coh, daos_epoch_t from, daos_epoch_t to, struct delta *delta)
{
	int rc = from == to ? 0 : daos_cont_list_changes(coh, from, to, delta_add, delta);

	if (rc == 0)
		delta_merge(delta);
	else
		delta_free(delta);
	return rc;
}

void
delta_free(struct delta *delta)
{
	for (size_t i = 0; i < delta->nr; i++)
		free(delta->v[i].dch_dkey.iov_buf);
	free(delta->v);
	*delta = (struct delta){0};
}

size_t
delta_run_length(const struct daos_change *first, size_t nr, enum daos_change_scope scope)
{
	size_t length = 1;

	while (length < nr && place_compare(first, &first[length], scope) == 0)
		length++;
	return length;
}
