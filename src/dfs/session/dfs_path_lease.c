/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The row of the lease passes through three states, each time in a transaction that has read it:
 *
 *     VACANT ---> GRANTED ---> REVOKED ---> VACANT
 *            take        revoke        the move, after its client has waited
 *
 * A move always writes the row, so it conflicts with a client that takes the lease at the same moment. Clients measure the lease
 * with their own monotonic clocks. The time of day in the row only decides when a new lease is worth taking.
 */
#include "dfs/session/dfs_path_lease.h"

#include "dfs/dfs_internal.h"
#include "dfs/dir/dfs_sorted.h"
#include "platform/platform.h"

#define EXPIRY_NS    (DFS_PATH_LEASE_NS + DFS_PATH_LEASE_NS / 10) /* with a margin for clocks that run at different rates */
#define QUIET_S      30
#define NUMBER_BYTES 8
#define ROW_BYTES    (3 * NUMBER_BYTES)

/** These numbers are stored. A missing row is VACANT. */
enum lease_state { LEASE_VACANT, LEASE_GRANTED, LEASE_REVOKED };

struct lease_row {
	enum lease_state state;
	uint64_t         term;      /**< a random number for each grant */
	uint64_t         changed_s; /**< since 1970 */
};

struct lease_change {
	dfs_t           *dfs;
	struct lease_row row;
};

static uint64_t
seconds_now(void)
{
	return plat_realtime_ns() / NSEC_PER_SEC;
}

/** A row that makes no sense counts as revoked, so the next move waits and then replaces it. */
static int
lease_row_read(dfs_t *dfs, daos_handle_t th, struct lease_row *ret_row)
{
	uint8_t        buf[ROW_BYTES] = {0};
	size_t         bytes = sizeof(buf);
	uint64_t       state;
	struct dfs_row row;
	int            rc = dfs_row_open(dfs, DFS_ROW_PATH_LEASE, 0, &row);

	if (rc != 0)
		return rc;
	rc = dfs_row_get(&row, th, buf, &bytes);
	dfs_row_close(&row);
	if (rc != 0 && rc != ENOENT && rc != ERANGE)
		return rc;
	(void)dfs_get_le(dfs_get_le(dfs_get_le(buf, &state, NUMBER_BYTES), &ret_row->term, NUMBER_BYTES), &ret_row->changed_s,
			 NUMBER_BYTES);
	if (rc == ENOENT)
		*ret_row = (struct lease_row){.state = LEASE_VACANT};
	else if (bytes != sizeof(buf) || state > LEASE_REVOKED || (state != LEASE_VACANT && ret_row->term == 0))
		*ret_row = (struct lease_row){.state = LEASE_REVOKED, .term = 1, .changed_s = seconds_now()};
	else
		ret_row->state = (enum lease_state)state;
	return 0;
}

static int
lease_row_write(dfs_t *dfs, daos_handle_t th, enum lease_state state, uint64_t term)
{
	uint8_t        buf[ROW_BYTES];
	struct dfs_row row;
	int            rc = dfs_row_open(dfs, DFS_ROW_PATH_LEASE, 0, &row);

	if (rc != 0)
		return rc;
	(void)dfs_put_le(dfs_put_le(dfs_put_le(buf, state, NUMBER_BYTES), term, NUMBER_BYTES), seconds_now(), NUMBER_BYTES);
	rc = dfs_row_put(&row, th, 0, buf, sizeof(buf));
	dfs_row_close(&row);
	return rc;
}

bool
dfs_has_path_leases(const dfs_t *dfs)
{
	return dfs_dir_is_sorted(&dfs->root);
}

/* ---- holders ---- */

/** A time that lies far in the future comes from a wrong clock, and must not prevent leases for ever. */
static bool
is_quiet(const struct lease_row *row)
{
	uint64_t now_s = seconds_now();

	return MAX_OF(now_s, row->changed_s) - MIN_OF(now_s, row->changed_s) >= QUIET_S;
}

static int
grant_tx(daos_handle_t th, void *arg)
{
	struct lease_change *c = arg;
	int                  rc = lease_row_read(c->dfs, th, &c->row);

	if (rc != 0 || c->row.state == LEASE_GRANTED)
		return rc;
	if (!is_quiet(&c->row))
		return EBUSY;
	c->row.term = plat_random() | 1;
	return lease_row_write(c->dfs, th, LEASE_GRANTED, c->row.term);
}

int
dfs_path_lease_take(dfs_t *dfs, uint64_t *ret_term)
{
	struct lease_change c = {.dfs = dfs};
	int                 rc = dfs_has_path_leases(dfs) ? lease_row_read(dfs, DAOS_TX_NONE, &c.row) : ENOTSUP;

	if (rc == 0 && c.row.state != LEASE_GRANTED) {
		rc = is_quiet(&c.row) ? dfs_write_check(dfs) : EBUSY;
		if (rc == 0)
			rc = dfs_tx_run(dfs, grant_tx, &c);
	}
	if (rc == 0)
		*ret_term = c.row.term;
	return rc;
}

/* ---- clients that move directories ---- */

int
dfs_path_lease_pass(dfs_t *dfs, daos_handle_t th, uint64_t expired_term)
{
	struct lease_row row;
	int              rc;

	if (!dfs_has_path_leases(dfs))
		return 0;
	rc = lease_row_read(dfs, th, &row);
	if (rc != 0)
		return rc;
	if (row.state == LEASE_GRANTED || (row.state == LEASE_REVOKED && row.term != expired_term))
		return EINPROGRESS;
	return lease_row_write(dfs, th, LEASE_VACANT, 0);
}

static int
revoke_tx(daos_handle_t th, void *arg)
{
	struct lease_change *c = arg;
	int                  rc = lease_row_read(c->dfs, th, &c->row);

	return rc != 0 || c->row.state == LEASE_VACANT ? rc : lease_row_write(c->dfs, th, LEASE_REVOKED, c->row.term);
}

int
dfs_path_lease_revoke(dfs_t *dfs, uint64_t *ret_expired_term)
{
	struct lease_change c = {.dfs = dfs};
	int                 rc = dfs_tx_run(dfs, revoke_tx, &c);
	uint64_t            now_ns = plat_now_ns(), until_ns = now_ns + EXPIRY_NS;

	if (rc != 0 || c.row.state == LEASE_VACANT)
		return rc;
	for (; now_ns < until_ns; now_ns = plat_now_ns()) /* a signal can end a pause early */
		dfs_pause(until_ns - now_ns);
	*ret_expired_term = c.row.term;
	return 0;
}
