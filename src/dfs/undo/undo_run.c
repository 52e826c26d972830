/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What the undo of files and of objects share: the options and results in struct daos_undo, and the steps around the walk. */
#include "dfs/undo/undo.h"

#include "client/client_history.h"
#include "dfs/dfs_snap.h"

#define KNOWN_FLAGS (DAOS_UNDO_DRY_RUN | DAOS_UNDO_KEEP_NEW | DAOS_UNDO_MAY_REMOVE | DAOS_UNDO_NO_MARK | DAOS_UNDO_FORCE)

int
undo_check(daos_handle_t coh, const struct daos_undo *undo)
{
	int rc;

	if (undo == NULL || undo->du_epoch == 0 || (undo->du_flags & ~(uint64_t)KNOWN_FLAGS))
		return EINVAL;
	if ((undo->du_flags & DAOS_UNDO_KEEP_NEW) && (undo->du_flags & DAOS_UNDO_MAY_REMOVE))
		return EINVAL;
	rc = dfs_past_epoch_check(coh, undo->du_epoch);
	return rc == ENOENT ? ESTALE : rc;
}

bool
undo_is_dry(const struct daos_undo *undo)
{
	return undo->du_flags & DAOS_UNDO_DRY_RUN;
}

bool
undo_is_stopped(const struct daos_undo *undo)
{
	return undo->du_stop != NULL && *undo->du_stop != 0;
}

/**
 * Pins or releases the way back. The undo's own copies can push that moment out of the history, with the only copy of what they
 * replace. The public struct has no place for the ID of a pin, so its address tells apart the undos that share a handle.
 */
static void
way_back_request(daos_handle_t coh, const struct daos_undo *undo, enum cont_pin_action action)
{
	daos_epoch_t            epoch = undo->du_before.dm_epoch;
	struct dc_cont_pin_args args = {.coh = coh, .action = action, .epoch = epoch, .id = epoch ^ (uintptr_t)undo};

	if (epoch != 0 && cont_epoch_is_second(epoch))
		(void)!client_pin_request(args); /* Without a pin, the way back works while the history lasts. */
}

int
undo_prepare_write(daos_handle_t coh, struct daos_undo *undo)
{
	D_ASSERT(!undo_is_dry(undo));
	if (undo->du_before.dm_epoch != 0 || (undo->du_flags & DAOS_UNDO_NO_MARK))
		return 0;
	if (daos_cont_mark_moment(coh, &undo->du_before) != 0)
		return ECANCELED;
	way_back_request(coh, undo, CONT_PIN_READ);
	return 0;
}

void
undo_report(struct daos_undo *undo, enum daos_undo_action action, const void *name, size_t name_len, int error)
{
	undo->du_counts[action]++;
	if (undo->du_report != NULL)
		undo->du_report(action, name, name_len, error, undo->du_arg);
}

/* ---- running ---- */

struct run {
	daos_handle_t     coh;
	struct daos_undo *undo;
	undo_walk_t       walk;
	void             *arg;
	int               walk_rc;
};

/**
 * Counts the copies with a dry walk, which is silent unless the caller has asked for it. The errors of a silent one are left to the
 * real walk. No walk is needed if all that the pool holds would fit into it once more. Errors: NOSPACE
 */
static int
check_space(struct run *r)
{
	struct daos_undo  silent = {.du_epoch = r->undo->du_epoch, .du_stop = r->undo->du_stop};
	struct undo_cost  cost = {0};
	struct undo_space space = {0};
	bool              may_misfit =
		!(r->undo->du_flags & DAOS_UNDO_FORCE) && undo_space_query(r->coh, &space) == 0 && space.used > space.available;

	silent.du_flags = r->undo->du_flags | DAOS_UNDO_DRY_RUN;
	if (undo_is_dry(r->undo))
		r->walk_rc = r->walk(r->undo, &cost, r->arg);
	else if (may_misfit)
		(void)r->walk(&silent, &cost, r->arg);
	return !may_misfit || r->walk_rc != 0 || undo_fits(r->coh, r->undo, &space, &cost) ? 0 : -DER_NOSPACE;
}

static int
pin_request(const struct run *r, enum cont_pin_action action)
{
	if (!cont_epoch_is_second(r->undo->du_epoch))
		return -DER_ALREADY;
	return client_pin_request((struct dc_cont_pin_args){.coh = r->coh, .action = action, .epoch = r->undo->du_epoch});
}

/** A snapshot outlives a failure and a crash, unlike the pin of a reader. Where there can be none, that pin has to do. */
static int
write_with_snapshot(struct run *r)
{
	struct daos_undo *undo = r->undo;
	uint64_t          counts[DAOS_UNDO_ACTION_NR];
	int               rc = pin_request(r, CONT_PIN_UNDO_BEGIN);
	bool              has_begun;

	if (rc != 0 && rc != -DER_ALREADY && rc != -DER_NOSPACE && rc != -DER_NOTSUPPORTED && rc != -DER_NO_PERM)
		return rc == -DER_NONEXIST ? -DER_EP_OLD : rc;
	memcpy(counts, undo->du_counts, sizeof(counts));
	way_back_request(r->coh, undo, CONT_PIN_READ); /* An earlier call may have marked it. */
	r->walk_rc = r->walk(undo, &(struct undo_cost){0}, r->arg);
	if (r->walk_rc == ENOSPC || r->walk_rc == -DER_NOSPACE) /* The history goes on giving way after the pin has ended. */
		way_back_request(r->coh, undo, CONT_PIN_UNDO_BEGIN);
	way_back_request(r->coh, undo, CONT_PIN_RELEASE);
	has_begun = undo->du_before.dm_epoch != 0 || memcmp(counts, undo->du_counts, sizeof(counts)) != 0;
	if (r->walk_rc == 0 || (rc == 0 && !has_begun)) /* A mistyped path leaves no snapshot, and destroys no earlier one. */
		(void)!pin_request(r, CONT_PIN_UNDO_END);
	return 0;
}

int
undo_run(daos_handle_t coh, struct daos_undo *undo, undo_walk_t walk, void *arg, int *ret_walk_rc)
{
	struct run r = {.coh = coh, .undo = undo, .walk = walk, .arg = arg};
	uint64_t   pin;
	int        rc;

	if (undo->du_before.dm_epoch == 0)
		undo->du_before.dm_message[0] = '\0';
	(void)daos_cont_pin_moment(coh, undo->du_epoch, &pin);
	rc = check_space(&r);
	if (rc == 0 && !undo_is_dry(undo))
		rc = write_with_snapshot(&r);
	(void)daos_cont_unpin_moment(coh, pin);
	*ret_walk_rc = r.walk_rc;
	return rc;
}
