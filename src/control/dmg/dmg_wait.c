/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * --wait: until a pool's data has been copied. On a terminal a line shows how far it is, else a line is printed for each tenth.
 * Ctrl-C ends the waiting, not the copying.
 */
#include <daos_errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/util.h"
#include "cli/cli_text.h"
#include "control/dmg/dmg.h"

#define LOOK_MS      300
#define SILENT_NR    200 /**< a pool that does not answer so often in a row is given up */
#define CALM_NR      3   /**< nothing is left to do, seen so often: between two steps it may look like that */
#define BAR_WIDTH    30
#define UNKNOWN_LEFT UINT32_MAX

static volatile sig_atomic_t interrupted;

static void
on_interrupt(int sig)
{
	(void)sig;
	interrupted = 1;
}

struct wait {
	const char *pool;
	bool        silent, tty;
	int         shown;     /**< the tenth that was printed last; -1: none */
	char        note[512]; /**< printed last */
};

/** "1204 of 2600 objects, 1.2 GB, 3 min left" */
static void
progress_text(const json_t *rebuild, char *buf, size_t bytes)
{
	uint64_t objs = jint(rebuild, "objects"), todo = jint(rebuild, "total_objects"), left = UNKNOWN_LEFT;
	char     size[32], time[32] = "";

	if (json_is_integer(json_object_get(rebuild, "seconds_left")))
		left = jint(rebuild, "seconds_left");
	if (left != UNKNOWN_LEFT && left < 120)
		snprintf(time, sizeof(time), ", %u s left", (unsigned)left);
	else if (left != UNKNOWN_LEFT)
		snprintf(time, sizeof(time), ", %u min left", (unsigned)(left / 60));
	text_bytes(jint(rebuild, "bytes"), size, sizeof(size));
	if (todo > 0)
		snprintf(buf, bytes, "%llu of %llu objects, %s%s", (unsigned long long)MIN_OF(objs, todo), (unsigned long long)todo,
			 size, time);
	else if (objs > 0)
		snprintf(buf, bytes, "%llu objects, %s", (unsigned long long)objs, size);
	else
		snprintf(buf, bytes, "scanning for objects to rebuild");
}

static void
show_copying(struct wait *w, const json_t *rebuild)
{
	uint64_t todo = jint(rebuild, "total_objects");
	int      pct = todo > 0 ? (int)(MIN_OF(jint(rebuild, "objects"), todo) * 100 / todo) : 0, full = pct * BAR_WIDTH / 100;
	char     text[160], bar[BAR_WIDTH + 1];

	progress_text(rebuild, text, sizeof(text));
	if (w->tty) {
		memset(bar, '.', BAR_WIDTH);
		memset(bar, '#', (size_t)full);
		bar[BAR_WIDTH] = '\0';
		printf("\r\033[K%s [%s] %3d %%  %s", w->pool, bar, pct, text);
	} else if (pct / 10 != w->shown) {
		printf("%s: %d %%, %s\n", w->pool, pct, text);
		w->shown = pct / 10;
	}
	fflush(stdout);
}

/** What it waits for; once. */
static void
show_note(struct wait *w, const json_t *pool)
{
	const char *note = json_string_value(json_array_get(json_object_get(pool, "notes"), 0));

	if (note == NULL || strcmp(note, w->note) == 0)
		return;
	snprintf(w->note, sizeof(w->note), "%s", note);
	printf("%s%s: %s\n", w->tty ? "\r\033[K" : "", w->pool, note);
	fflush(stdout);
}

enum outcome { GOES_ON, DONE, STUCK };

static enum outcome
look(struct wait *w, const json_t *pool)
{
	const json_t *rebuild = json_object_get(pool, "rebuild");
	const char   *next = jstr(rebuild, "next");

	if (strcmp(jstr(rebuild, "state"), "busy") == 0) {
		if (!w->silent)
			show_copying(w, rebuild);
		return GOES_ON;
	}
	if (strcmp(next, "waits") == 0)
		return STUCK;
	if (!w->silent && strcmp(next, "soon") == 0)
		show_note(w, pool);
	return strcmp(next, "soon") == 0 ? GOES_ON : DONE;
}

static int
finish(struct cli *cli, const struct wait *w, enum outcome outcome, json_t *pool)
{
	const char *note = json_string_value(json_array_get(json_object_get(pool, "notes"), 0));

	if (w->tty)
		printf("\r\033[K");
	if (interrupted)
		return cli_fail(cli, CLI_FAILED, -DER_CANCELED,
				"stopped waiting; the rebuild continues, and `dmg pool query %s` shows its progress", w->pool);
	if (outcome == STUCK)
		return cli_fail(cli, CLI_FAILED, -DER_AGAIN, "pool %s: %s", w->pool,
				note != NULL ? note : "the rebuild cannot proceed at present");
	if (!w->silent)
		printf("%s: rebuild complete\n", w->pool);
	return CLI_OK;
}

int
dmg_wait(struct cli *cli, const char *id)
{
	struct wait      w = {.pool = id, .silent = cli->json, .tty = !cli->json && isatty(STDOUT_FILENO), .shown = -1};
	struct sigaction act = {.sa_handler = on_interrupt}, before;
	struct timespec  pause = {.tv_nsec = LOOK_MS * 1000000L};
	enum outcome     outcome = GOES_ON;
	json_t          *pool = NULL;
	int              calm = 0, silent = 0, rc;

	sigaction(SIGINT, &act, &before);
	while (!interrupted && calm < CALM_NR && silent < SILENT_NR) {
		json_t *now;

		if (dmg_ms_quiet(cli, "pool/query", json_pack("{s:s, s:b}", "id", id, "health_only", 1), &now) == 0) {
			json_decref(pool);
			pool = now;
			silent = 0;
			outcome = look(&w, pool);
			calm = outcome == GOES_ON ? 0 : calm + 1;
		} else {
			silent++;
		}
		if (calm < CALM_NR)
			nanosleep(&pause, NULL);
	}
	sigaction(SIGINT, &before, NULL);
	if (!interrupted && silent == SILENT_NR)
		rc = cli_fail(cli, CLI_FAILED, -DER_TIMEDOUT,
			      "pool %s is not responding; the operation continues in the background", id);
	else
		rc = finish(cli, &w, outcome, pool);
	json_decref(pool);
	return rc;
}
