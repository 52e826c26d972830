/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Names of past states. The commands, dfuse, the console and Python all resolve them here, and so give the same explanations. */
#include "dfs/dfs_internal.h"

#include <daos_history.h>
#include <daos_undo.h>
#include "base/hlc.h"
#include "base/moment.h"
#include "platform/platform.h"

#define SNAPS_AT_ONCE    64
#define MARK_PAUSE_NS    (NSEC_PER_SEC / 10)
#define CLOCK_LEAD_MAX_S 4
#define MARK_TRY_NR      50

#define EXPLAIN(moment, ...) snprintf((moment)->dm_message, sizeof((moment)->dm_message), __VA_ARGS__)

static void
moment_set_snapshot(daos_handle_t coh, struct daos_moment *moment, daos_epoch_t epoch, const char *name)
{
	*moment = (struct daos_moment){.dm_epoch = epoch, .dm_kind = DAOS_MOMENT_SNAPSHOT};
	moment->dm_time = (uint64_t)daos_cont_epoch_time(coh, epoch).tv_sec;
	snprintf(moment->dm_name, sizeof(moment->dm_name), "%s", name);
}

/** Leaves dm_epoch 0 if no snapshot has @text as its name or epoch. */
static int
find_snapshot(daos_handle_t coh, const char *text, struct daos_moment *moment)
{
	char          bufs[SNAPS_AT_ONCE][DAOS_SNAPSHOT_MAX_LEN], *names[SNAPS_AT_ONCE], number[24];
	daos_anchor_t anchor = DAOS_ANCHOR_INIT;
	int           rc = 0;

	for (int i = 0; i < SNAPS_AT_ONCE; i++)
		names[i] = bufs[i];
	while (rc == 0 && text[0] != '\0' && !daos_anchor_is_eof(&anchor)) {
		daos_epoch_t epochs[SNAPS_AT_ONCE] = {0};
		int          nr = SNAPS_AT_ONCE;

		rc = daos_cont_list_snap(coh, &nr, epochs, names, &anchor, NULL);
		for (int i = 0; rc == 0 && i < SNAPS_AT_ONCE && epochs[i] != 0; i++) {
			snprintf(number, sizeof(number), "%#jx", (uintmax_t)epochs[i]);
			if (strcmp(names[i], text) == 0 || strcmp(number, text) == 0) {
				moment_set_snapshot(coh, moment, epochs[i], text);
				return 0;
			}
		}
	}
	return rc;
}

static int
find_second(daos_handle_t coh, uint64_t time, struct daos_moment *moment)
{
	char asked[MOMENT_TEXT_BYTES], kept[MOMENT_TEXT_BYTES];
	int  rc = daos_cont_find_moment(coh, time, &moment->dm_epoch, &moment->dm_time);

	if (rc != 0)
		return rc;
	moment->dm_kind = moment->dm_time == time ? DAOS_MOMENT_EXACT : DAOS_MOMENT_THINNED;
	snprintf(moment->dm_name, sizeof(moment->dm_name), "%s", moment_format(moment->dm_time, kept));
	if (moment->dm_kind == DAOS_MOMENT_THINNED)
		EXPLAIN(moment, "the history does not keep %s; the latest moment before it is %s", moment_format(time, asked),
			kept);
	return 0;
}

/** Says why the history has no moment for @time. */
static int
explain_missing(const struct daos_history_info *info, uint64_t time, struct daos_moment *moment)
{
	char asked[MOMENT_TEXT_BYTES], limit[MOMENT_TEXT_BYTES];

	moment_format(time, asked);
	if (info->hi_now == 0) {
		EXPLAIN(moment, "the history is off, so only snapshots can be named; "
				"`daos container set-prop POOL CONTAINER history:3d` keeps every second from now on");
		return -DER_NONEXIST;
	}
	if (time >= info->hi_now) {
		EXPLAIN(moment, "%s is in the future: it is now %s; for an earlier day, add 'yesterday' or the date", asked,
			moment_format(info->hi_now, limit));
		return -DER_INVAL;
	}
	EXPLAIN(moment, "%s is before the history, which begins at %s; name a later time or a snapshot", asked,
		moment_format(info->hi_oldest, limit));
	return -DER_NONEXIST;
}

static int
find_time(daos_handle_t coh, const char *text, struct daos_moment *moment)
{
	struct daos_history_info info = {0};
	char                     why[MOMENT_WHY_BYTES];
	uint64_t                 time, now = (uint64_t)dfs_now().tv_sec;
	enum moment_form         form = moment_parse(text + (text[0] == '@'), now, &time, why);
	int                      rc;

	if (form == MOMENT_UNKNOWN) {
		EXPLAIN(moment, "'%.128s' is neither a snapshot nor a time; %s, or see `daos container list-snaps`", text, why);
		return -DER_NONEXIST;
	}
	if (form == MOMENT_REFUSED) {
		EXPLAIN(moment, "'%.128s': %s", text, why);
		return -DER_INVAL;
	}
	rc = find_second(coh, time, moment);
	if (rc == -DER_INVAL && time <= now) { /* the clock of the engines may be up to a second behind */
		dfs_pause(HLC_EPSILON_NS);
		rc = find_second(coh, time, moment);
	}
	if (rc == -DER_HLC_SYNC)
		EXPLAIN(moment, "a wrong clock on the servers has made '%.128s' ambiguous; name a later time or a snapshot", text);
	if (rc == -DER_NOTSUPPORTED)
		EXPLAIN(moment, "an engine runs a release that keeps no history; name a snapshot");
	if (rc != -DER_NONEXIST && rc != -DER_INVAL)
		return rc;
	rc = daos_cont_query_history(coh, &info);
	return rc != 0 ? rc : explain_missing(&info, time, moment);
}

int
daos_cont_resolve_moment(daos_handle_t coh, const char *text, struct daos_moment *moment)
{
	int rc;

	if (moment == NULL)
		return -DER_INVAL;
	*moment = (struct daos_moment){0};
	rc = text == NULL ? -DER_INVAL : find_snapshot(coh, text, moment);
	if (rc == 0 && moment->dm_epoch == 0)
		rc = find_time(coh, text, moment);
	if (rc != 0 && moment->dm_message[0] == '\0')
		EXPLAIN(moment, "cannot look up the snapshots and the history: %s (%s)", d_errdesc(rc), d_errstr(rc));
	return rc;
}

/**
 * Finds a second that has not begun on the engines, or returns 0 if there is no history. daos_cont_query_history() would tell their
 * time, but it also counts the space of a history, which takes long in a large container.
 */
static uint64_t
find_future_second(daos_handle_t coh)
{
	struct daos_history_info info;
	daos_epoch_t             epoch;
	uint64_t                 now = (uint64_t)dfs_now().tv_sec;

	for (uint64_t time = now; time < now + CLOCK_LEAD_MAX_S; time++) {
		int rc = daos_cont_find_moment(coh, time, &epoch, NULL);

		if (rc == -DER_INVAL)
			return time;
		if (rc != 0)
			break;
	}
	return daos_cont_query_history(coh, &info) == 0 && info.hi_now != 0 ? info.hi_now + 1 : 0;
}

/** False: the history does not keep the next second. */
static bool
await_next_second(daos_handle_t coh, struct daos_moment *moment)
{
	uint64_t next = find_future_second(coh);
	int      rc = -DER_INVAL;

	if (next == 0)
		return false;
	for (unsigned nr = 0; rc == -DER_INVAL && nr < MARK_TRY_NR; nr++) {
		dfs_pause(MARK_PAUSE_NS);
		rc = find_second(coh, next, moment);
	}
	return rc == 0 && moment->dm_kind == DAOS_MOMENT_EXACT;
}

int
daos_cont_mark_moment(daos_handle_t coh, struct daos_moment *moment)
{
	struct timespec now = dfs_now();
	char            date[32], name[DAOS_SNAPSHOT_MAX_LEN];
	daos_epoch_t    epoch = 0;
	struct tm       tm;
	int             rc;

	if (moment == NULL)
		return -DER_INVAL;
	*moment = (struct daos_moment){0};
	if (await_next_second(coh, moment))
		return 0;
	*moment = (struct daos_moment){0};
	strftime(date, sizeof(date), "%Y%m%d-%H%M%S", gmtime_r(&now.tv_sec, &tm));
	snprintf(name, sizeof(name), "before-undo-%s-%06ld", date, now.tv_nsec / 1000);
	rc = daos_cont_create_snap(coh, &epoch, name, NULL);
	if (rc == 0)
		moment_set_snapshot(coh, moment, epoch, name);
	else
		EXPLAIN(moment, "cannot take a snapshot of the present state: %s (%s)", d_errdesc(rc), d_errstr(rc));
	return rc;
}
