/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/daos/daos_unfinished.h"

#include <daos_creation.h>
#include <inttypes.h>
#include <stdio.h>

#include "control/daos/daos_standby.h"

static const char *const attr_name = CONT_ATTR_UNFINISHED;

static int
unfinished_mark(daos_handle_t coh, const struct cont_unfinished_df *mark)
{
	const void *value = mark;
	size_t      bytes = sizeof(*mark);

	return daos_cont_set_attr(coh, 1, &attr_name, &value, &bytes, NULL);
}

int
unfinished_create(daos_handle_t poh, daos_prop_t *props, enum cont_unfinished_kind kind, uuid_t ret_uuid, daos_handle_t *ret_coh)
{
	struct daos_cont_creation creation;
	daos_handle_t             coh = DAOS_HDL_INVAL;
	int                       rc = daos_cont_creation_begin(poh, props, &creation);

	if (rc != 0)
		return rc;
	rc = daos_cont_open(poh, creation.cc_name, DAOS_COO_RW, &coh, NULL, NULL);
	if (rc == 0)
		rc = unfinished_mark(coh, &(struct cont_unfinished_df){.kind = kind});
	rc = daos_cont_creation_end(&creation, rc);
	if (rc == 0) {
		uuid_copy(ret_uuid, creation.cc_uuid);
		*ret_coh = coh;
	} else if (daos_handle_is_valid(coh)) {
		(void)daos_cont_close(coh, NULL);
	}
	return rc;
}

int
unfinished_read(daos_handle_t coh, struct cont_unfinished_df *ret_mark)
{
	void  *value = ret_mark;
	size_t bytes = sizeof(*ret_mark);
	int    rc;

	*ret_mark = (struct cont_unfinished_df){.kind = CONT_FINISHED};
	rc = daos_cont_get_attr(coh, 1, &attr_name, &value, &bytes, NULL);
	if (rc != 0)
		return rc == -DER_NONEXIST ? 0 : rc;
	if (bytes != sizeof(*ret_mark) || ret_mark->kind == CONT_FINISHED || ret_mark->kind > CONT_UNFINISHED_RESTORE)
		return -DER_DF_INVAL;
	return 0;
}

int
unfinished_clear(daos_handle_t coh)
{
	return daos_cont_del_attr(coh, 1, &attr_name, NULL);
}

const char *
unfinished_rollback_advice(const char *pool, const char *cont, const struct cont_unfinished_df *mark, char *buf, size_t buf_bytes)
{
	char undo[96] = "";

	if (mark->undo != 0 && mark->undo != mark->target)
		snprintf(undo, sizeof(undo), " To return to the state before the rollback, use --epc %#" PRIx64 " instead.",
			 mark->undo);
	snprintf(buf, buf_bytes,
		 "The container holds a mix of two states, and cannot be opened until a rollback finishes. "
		 "To finish it, run `daos container rollback %s %s --epc %#" PRIx64 "`.%s",
		 pool, cont, mark->target, undo);
	return buf;
}

int
unfinished_explain(struct cli *cli, daos_handle_t poh, const char *pool, const char *cont)
{
	struct cont_unfinished_df mark;
	struct cont_copy_df       copy;
	bool                      is_copy = false;
	daos_handle_t             coh;
	char                      advice[1024];
	unsigned                  flags = DAOS_COO_RO | DAOS_COO_RO_MDSTATS | DAOS_COO_FORCE;
	int                       rc = daos_cont_open(poh, cont, flags, &coh, NULL, NULL);

	if (rc == -DER_BUSY)
		return cli_fail(cli, CLI_FAILED, -DER_RF,
				"container %s: a rollback is running. If its host has died, run `daos container evict --all`, and "
				"then the rollback again",
				cont);
	if (rc == 0) {
		rc = unfinished_read(coh, &mark);
		is_copy = standby_state_read(coh, &copy) == 0;
		(void)daos_cont_close(coh, NULL);
	}
	if (is_copy)
		return cli_fail(cli, CLI_FAILED, -DER_RF, "container %s is a follower's copy: wait for its first transfer to end",
				cont);
	if (rc == -DER_DF_INVAL)
		return cli_fail(cli, CLI_FAILED, -DER_RF,
				"container %s has an invalid attribute %s. `daos container rollback %s %s --abandon` removes it",
				cont, attr_name, pool, cont);
	if (rc != 0 || mark.kind == CONT_FINISHED)
		return daos_cli_error(cli, "container", cont, -DER_RF);
	if (mark.kind == CONT_UNFINISHED_ROLLBACK)
		return cli_fail(cli, CLI_FAILED, -DER_RF, "container %s: a rollback was interrupted. %s", cont,
				unfinished_rollback_advice(pool, cont, &mark, advice, sizeof(advice)));
	return cli_fail(cli, CLI_FAILED, -DER_RF,
			"container %s is incomplete: the %s that writes it has not finished. If that command no longer runs, "
			"destroy the container and repeat the command",
			cont, mark.kind == CONT_UNFINISHED_CLONE ? "clone" : "restore");
}
