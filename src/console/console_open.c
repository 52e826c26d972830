/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "console/console_open.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <daos_errno.h>
#include <daos_undo.h>

#include "base/errno_map.h"
#include "container/cont_client_eviction.h"
#include "dc/dc_call.h"

static bool
was_evicted(const struct con_req *r)
{
	return r->cont_cookie != 0 && dc_cont_was_refused(client_current(), (daos_handle_t){r->cont_cookie});
}

static int
fail_evicted(struct con_req *r, const char *what)
{
	return con_fail(r, -DER_BUSY, "%s: a rollback or another command has taken over the container; try again", what);
}

int
con_fail_der(struct con_req *r, const char *what, int rc)
{
	if (rc == -DER_NO_PERM)
		return con_fail(r, rc, "%s: its access list does not allow %s that", what, r->session->user);
	return con_fail(r, rc, "%s: %s", what, d_errdesc(rc));
}

int
con_fail_errno(struct con_req *r, const char *what, int err)
{
	if (was_evicted(r))
		return fail_evicted(r, what);
	return con_fail(r, daos_errno2der(err), "%s: %s", what, strerror(err));
}

int
con_open_pool(struct con_req *r, const char *pool, unsigned flags, struct con_place *p)
{
	int rc;

	*p = (struct con_place){0};
	if (pool[0] == '\0')
		return con_fail(r, -DER_INVAL, "which pool?");
	rc = con_act_as(r->con, r->session, r->error);
	if (rc != 0)
		return rc;
	rc = daos_pool_connect(pool, NULL, flags, &p->poh, NULL, NULL);
	p->pool_open = rc == 0;
	return rc == 0 ? 0 : con_fail_der(r, pool, rc);
}

int
con_open_cont(struct con_req *r, const char *pool, const char *cont, unsigned flags, struct con_place *p)
{
	int rc = con_open_pool(r, pool, DAOS_PC_RO, p); /* to write into a container takes no more */

	if (rc != 0)
		return rc;
	if (cont[0] == '\0')
		return con_fail(r, -DER_INVAL, "which container?");
	rc = daos_cont_open(p->poh, cont, flags, &p->coh, NULL, NULL);
	p->cont_open = rc == 0;
	r->cont_cookie = p->coh.cookie;
	if (rc == -DER_BUSY)
		return fail_evicted(r, cont);
	return rc == 0 ? 0 : con_fail_der(r, cont, rc);
}

int
con_find_past(struct con_req *r, const struct con_place *p, const char *text, daos_epoch_t *ret_epoch)
{
	struct daos_moment moment;
	int                rc = daos_cont_resolve_moment(p->coh, text, &moment);

	if (rc == 0 && moment.dm_kind == DAOS_MOMENT_THINNED)
		rc = -DER_NONEXIST;
	*ret_epoch = moment.dm_epoch;
	return rc == 0 ? 0 : con_fail(r, rc, "%s", moment.dm_message);
}

int
con_open_files(struct con_req *r, bool writes, struct con_place *p)
{
	const char  *cont = con_arg(r, "cont"), *at = con_arg(r, "at");
	daos_epoch_t past = 0;
	int         rc = con_open_cont(r, con_arg(r, "pool"), cont, writes ? DAOS_COO_RW : DAOS_COO_RO, p), err;

	if (rc == 0 && at[0] != '\0')
		rc = writes ? con_fail(r, -DER_INVAL, "a past state cannot be modified") : con_find_past(r, p, at, &past);
	if (rc != 0)
		return rc;
	if (past != 0)
		err = dfs_mount_snap(p->poh, p->coh, O_RDONLY, past, NULL, &p->dfs);
	else
		err = dfs_mount(p->poh, p->coh, (writes ? O_RDWR : O_RDONLY) | DFS_BALANCED, &p->dfs);
	if (err == EINVAL && daos_cont_query(p->coh, NULL, NULL, NULL) == -DER_NO_HDL)
		return fail_evicted(r, cont);
	if (err == EINVAL)
		return con_fail(r, -DER_INVAL, "%s has no files: it is not a POSIX container", cont);
	return err == 0 ? 0 : con_fail_errno(r, cont, err);
}

void
con_close(struct con_place *p)
{
	if (p->dfs != NULL)
		(void)dfs_umount(p->dfs);
	if (p->cont_open)
		(void)daos_cont_close(p->coh, NULL);
	if (p->pool_open)
		(void)daos_pool_disconnect(p->poh, NULL);
	*p = (struct con_place){0};
	con_act_end();
}
