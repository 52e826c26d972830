/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The outbox has DFS_OUTBOX_PART_NR objects, so that it spreads over targets. A message is a row of one of them. */
#include "dfs/names/dfs_outbox.h"

#include <daos_event.h>
#include <inttypes.h>

#include "dfs/dfs_internal.h"

#define LIST_NR    256
#define REMOVAL_NR 32u /* at a time. One request for several rows would conflict with each transaction that adds a message. */

/** Sends no request. */
static int
message_open(dfs_t *dfs, uint64_t number, struct dfs_row *ret_row)
{
	daos_obj_id_t oid = {.hi = (dfs->super_oid.hi & ~(uint64_t)UINT32_MAX) | (DFS_OID_HI_OUTBOX + number % DFS_OUTBOX_PART_NR)};

	snprintf(ret_row->key, sizeof(ret_row->key), "%c%" PRIx64, DFS_ROW_MESSAGE, number);
	return daos_der2errno(daos_obj_open(dfs->coh, oid, dfs->writable ? DAOS_OO_RW : DAOS_OO_RO, &ret_row->oh, NULL));
}

int
dfs_outbox_add(dfs_t *dfs, struct dfs_txn *txn, uint64_t number, const void *message, size_t bytes)
{
	struct dfs_row row;
	int            rc = dfs_write_check(dfs) ?: message_open(dfs, number, &row);

	if (rc != 0)
		return rc;
	rc = dfs_row_put(&row, dfs_txn_handle(txn), DAOS_COND_DKEY_INSERT, message, bytes);
	dfs_row_close(&row);
	return rc == EEXIST ? ERESTART : rc;
}

int
dfs_outbox_read(dfs_t *dfs, uint64_t number, void *buf, size_t *bytes)
{
	struct dfs_row row;
	int            rc = message_open(dfs, number, &row);

	if (rc != 0)
		return rc;
	rc = dfs_row_get(&row, DAOS_TX_NONE, buf, bytes);
	dfs_row_close(&row);
	return rc;
}

/* ---- listing ---- */

struct numbers {
	uint64_t *all;
	size_t    nr, room;
};

static int
numbers_make_room(struct numbers *n)
{
	uint64_t *all;

	if (n->nr + LIST_NR <= n->room)
		return 0;
	all = reallocarray(n->all, 2 * (n->nr + LIST_NR), sizeof(*all));
	if (all == NULL)
		return ENOMEM;
	n->all = all;
	n->room = 2 * (n->nr + LIST_NR);
	return 0;
}

static int
list_part(const struct dfs_row *part, struct numbers *n)
{
	daos_anchor_t   anchor = DAOS_ANCHOR_INIT;
	daos_key_desc_t kds[LIST_NR];
	char            buf[LIST_NR * sizeof(part->key)], key[sizeof(part->key)];
	int             rc = 0;

	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		uint32_t    nr = LIST_NR;
		const char *at = buf;
		d_iov_t     iov;
		d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

		d_iov_set(&iov, buf, sizeof(buf));
		rc = numbers_make_room(n);
		if (rc == 0)
			rc = daos_der2errno(daos_obj_list_dkey(part->oh, DAOS_TX_NONE, &nr, kds, &sgl, &anchor, NULL));
		for (uint32_t i = 0; rc == 0 && i < nr; at += kds[i].kd_key_len, i++) {
			snprintf(key, sizeof(key), "%.*s", (int)kds[i].kd_key_len, at);
			if (key[0] == DFS_ROW_MESSAGE)
				n->all[n->nr++] = strtoull(key + 1, NULL, 16);
		}
	}
	return rc;
}

static int
by_number(const void *a, const void *b)
{
	return (*(const uint64_t *)a > *(const uint64_t *)b) - (*(const uint64_t *)a < *(const uint64_t *)b);
}

int
dfs_outbox_list(dfs_t *dfs, uint64_t **ret_numbers, size_t *ret_nr)
{
	struct numbers n = {0};
	int            rc = 0;

	for (uint64_t i = 0; i < DFS_OUTBOX_PART_NR; i++) {
		struct dfs_row part;
		int            part_rc = message_open(dfs, i, &part);

		if (part_rc == 0) {
			part_rc = list_part(&part, &n);
			dfs_row_close(&part);
		}
		rc = rc ?: part_rc;
	}
	if (n.nr > 0)
		qsort(n.all, n.nr, sizeof(*n.all), by_number);
	*ret_numbers = n.all;
	*ret_nr = n.nr;
	return rc;
}

/* ---- removing ---- */

struct removal {
	struct dfs_row row;
	d_iov_t        dkey;
	daos_event_t   ev;
};

static int
removal_begin(dfs_t *dfs, uint64_t number, struct removal *r)
{
	int rc = message_open(dfs, number, &r->row);

	if (rc != 0)
		return rc;
	d_iov_set(&r->dkey, r->row.key, strlen(r->row.key));
	rc = daos_event_init(&r->ev, DAOS_HDL_INVAL, NULL);
	if (rc == 0 && (rc = daos_obj_punch_dkeys(r->row.oh, DAOS_TX_NONE, DAOS_COND_PUNCH, 1, &r->dkey, &r->ev)) != 0)
		(void)daos_event_fini(&r->ev);
	if (rc != 0)
		dfs_row_close(&r->row);
	return daos_der2errno(rc);
}

static int
removal_end(struct removal *r)
{
	bool has_ended = false;
	int  rc;

	while (!has_ended) /* The request uses @r until then. */
		(void)daos_event_test(&r->ev, DAOS_EQ_WAIT, &has_ended);
	rc = daos_der2errno(r->ev.ev_error);
	(void)daos_event_fini(&r->ev);
	dfs_row_close(&r->row);
	return rc == ENOENT ? 0 : rc;
}

int
dfs_outbox_remove(dfs_t *dfs, const uint64_t *numbers, size_t nr)
{
	struct removal removals[REMOVAL_NR];
	int            rc = dfs_write_check(dfs);

	for (size_t first = 0; rc == 0 && first < nr; first += REMOVAL_NR) {
		size_t begun_nr = 0;

		while (begun_nr < MIN_OF(nr - first, (size_t)REMOVAL_NR) &&
		       (rc = removal_begin(dfs, numbers[first + begun_nr], &removals[begun_nr])) == 0)
			begun_nr++;
		for (size_t i = 0; i < begun_nr; i++)
			rc = removal_end(&removals[i]) ?: rc;
	}
	return rc;
}
