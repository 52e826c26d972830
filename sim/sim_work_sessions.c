/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The promises of sessions (docs/internals/sessions.md), checked on the code that mounts run.
 *
 * Workers increment counters under locks. No counter may fall, and no two increments may succeed with the same value, however long
 * a worker is paused or cut off. Workers also replace a file while others have it open. It stays whole for each reader whose
 * session was not fenced.
 */
#include "dfs/session/session_internal.h"
#include "sim_mount.h"

#define COUNTER_NR 2u
#define VALUE_MAX  60000u
#define TIMEOUT_S  5u
#define TEXT_BYTES 5000u /* two chunks */

static struct counter {
	uint32_t acked; /**< the highest value whose write has succeeded */
	bool     is_acked[VALUE_MAX];
} counters[COUNTER_NR];

static const struct cont_lock value_lock = {.last = 3, .type = CONT_LOCK_WRITE};
static const struct cont_lock other_lock = {.first = 4, .last = 4, .type = CONT_LOCK_READ};

static uint64_t
ino_of(const dfs_obj_t *file)
{
	return dfs_oid2ino(file->oid);
}

/** Mostly short, and sometimes long enough for an election. */
static void
dawdle(void)
{
	psim_sleep_ns(psim_below(psim_below(8) == 0 ? 4000 : 20) * SIM_MS);
}

static dfs_obj_t *
file_open(struct sim_mount *mount, const char *name, bool dawdles)
{
	dfs_obj_t *file = NULL;
	int        err;

	sim_call_begin(mount->w, "opening a file");
	err = dfs_lookup_rel(mount->dfs, mount->top, name, O_RDWR, &file, NULL, NULL);
	SIM_CHECK(err != ENOENT, "worker %u does not find %s", mount->w->id, name);
	if (err == 0 && dawdles)
		dawdle();
	if (err == 0 && (err = dfs_session_pin(file)) != 0)
		(void)dfs_release(file);
	(void)sim_mount_call_end(mount, err);
	return err == 0 ? file : NULL;
}

static void
file_close(dfs_obj_t *file)
{
	dfs_session_unpin(file);
	(void)dfs_release(file);
}

/* ---- counters ---- */

static bool
counter_read(struct sim_mount *mount, dfs_obj_t *file, const struct counter *counter, uint32_t *ret_value)
{
	uint32_t    acked = counter->acked;
	daos_size_t bytes;
	int         err;

	*ret_value = 0;
	sim_call_begin(mount->w, "reading a counter");
	err = sim_mount_read(mount, file, ret_value, sizeof(*ret_value), &bytes);
	(void)sim_mount_call_end(mount, err);
	SIM_CHECK(err != 0 || *ret_value >= acked, "worker %u reads %u from a counter that was %u", mount->w->id, *ret_value,
		  acked);
	return err == 0;
}

/** As a hard mount does, this keeps the lock until the write has an outcome. */
static void
counter_write(struct sim_mount *mount, dfs_obj_t *file, struct counter *counter, uint32_t value)
{
	int err;

	do {
		sim_call_begin(mount->w, "writing a counter");
		err = sim_mount_write(mount, file, &value, sizeof(value), 0);
		if (err != 0 && dfs_lock_state(mount->dfs, ino_of(file)) == DFS_LOCKS_LOST) {
			SIM_CHECK(!sim_is_calm(), "worker %u has lost a lock without a fault", mount->w->id);
			(void)sim_mount_call_end(mount, 0);
			return;
		}
		(void)sim_mount_call_end(mount, err);
	} while (err != 0);
	sim_log("worker %u: counter %td is %u", mount->w->id, counter - counters, value);
	SIM_CHECK(!counter->is_acked[value], "worker %u is the second to count to %u under one lock", mount->w->id, value);
	counter->is_acked[value] = true;
	counter->acked = MAX_OF(counter->acked, value);
}

/** A mount gives a program the result of a read only if it knows of no lost lock afterwards. */
static void
counter_check_unchanged(struct sim_mount *mount, dfs_obj_t *file, const struct counter *counter, uint32_t value)
{
	uint32_t again;

	if (counter_read(mount, file, counter, &again) && dfs_lock_state(mount->dfs, ino_of(file)) != DFS_LOCKS_LOST)
		SIM_CHECK(again == value, "worker %u reads %u and then %u under one lock", mount->w->id, value, again);
}

static void
counter_increment(struct sim_mount *mount, dfs_obj_t *file, struct counter *counter)
{
	struct dfs_lock_wait wait = {.limit_ns = sim.verifying ? 120 * SIM_SEC : psim_below(3) * 8 * SIM_SEC};
	uint32_t             value;
	int                  err = dfs_lock_take(mount->dfs, ino_of(file), &value_lock, &wait);

	SIM_CHECK(err == 0 || (!sim.verifying && (err == EAGAIN || (err == ENOLCK && !sim_is_calm()))),
		  "worker %u gets no lock: %s", mount->w->id, strerror(err));
	if (err != 0)
		return;
	if (counter_read(mount, file, counter, &value) && value + 1 < VALUE_MAX) {
		if (!sim.verifying)
			sim_mount_risk_fault(mount);
		dawdle();
		if (psim_below(2) == 0)
			counter_check_unchanged(mount, file, counter, value);
		counter_write(mount, file, counter, value + 1);
	}
	dfs_lock_release_tagged(mount->dfs, ino_of(file), 0);
}

/** A worker that is alone on the file gets a delegation with its first lock, so the service may not know of the value's lock. */
static void
counter_use(struct sim_mount *mount, uint32_t i)
{
	char       name[] = {(char)('0' + i), '\0'};
	dfs_obj_t *file = file_open(mount, name, false);

	if (file == NULL)
		return;
	if (psim_below(2) == 0 && dfs_lock_take(mount->dfs, ino_of(file), &other_lock, &(struct dfs_lock_wait){0}) == 0)
		dfs_lock_release_tagged(mount->dfs, ino_of(file), 0);
	for (uint32_t nr = 1 + psim_below(3); nr > 0; nr--) {
		counter_increment(mount, file, &counters[i]);
		dawdle();
	}
	file_close(file);
}

/* ---- a file that is replaced ---- */

static int
text_create(struct sim_mount *mount, const char *name)
{
	char       text[TEXT_BYTES];
	dfs_obj_t *file;
	int        err = sim_mount_create(mount, mount->top, name, S_IFREG | 0644, &file);

	if (err != 0)
		return err;
	memset(text, 't', sizeof(text));
	err = sim_mount_write(mount, file, text, sizeof(text), 0);
	(void)dfs_release(file);
	return err;
}

static void
text_replace(struct sim_mount *mount)
{
	static uint32_t serial;
	char            name[16];
	int             err;

	snprintf(name, sizeof(name), "new%u", serial++);
	sim_call_begin(mount->w, "replacing a file");
	err = text_create(mount, name);
	if (err == 0)
		err = dfs_move(mount->dfs, mount->top, name, mount->top, "text", NULL);
	(void)sim_mount_call_end(mount, err);
}

/** Waits for a renewal that is sent from now on, because only then does the session know. */
static bool
was_fenced_since(const struct dfs_session *session, uint64_t complete_from)
{
	uint64_t valid_ns = plat_boot_ns() + TIMEOUT_S * SIM_SEC / 2;

	while (session->valid_ns < valid_ns)
		psim_sleep_ns(100 * SIM_MS);
	return session->complete_from != complete_from;
}

static void
text_read(struct sim_mount *mount)
{
	const struct dfs_session *session = mount->dfs->session;
	uint64_t                  complete_from = session->complete_from;
	bool                      is_active = session->state == SESSION_ACTIVE;
	dfs_obj_t                *file = file_open(mount, "text", true);
	char                      text[TEXT_BYTES] = {0};
	daos_size_t               bytes;
	int                       err;

	if (file == NULL)
		return;
	dawdle();
	sim_call_begin(mount->w, "reading an open file");
	err = sim_mount_read(mount, file, text, sizeof(text), &bytes);
	(void)sim_mount_call_end(mount, err);
	if (err == 0 && memchr(text, 0, sizeof(text)) != NULL)
		SIM_CHECK(!sim_is_calm() && (!is_active || was_fenced_since(session, complete_from)),
			  "file %jx was freed while worker %u had it open", (uintmax_t)ino_of(file), mount->w->id);
	file_close(file);
}

/* ---- lives ---- */

static int
sessions_populate(dfs_t *dfs, dfs_obj_t *top)
{
	struct sim_mount mount = {.dfs = dfs, .top = top, .has_write_leases = true /* so it splits nothing */};
	int              err = text_create(&mount, "text");

	for (uint32_t i = 0; err == 0 && i < COUNTER_NR; i++) {
		dfs_obj_t *file;

		err = sim_mount_create(&mount, top, (char[]){(char)('0' + i), '\0'}, S_IFREG | 0644, &file);
		if (err == 0)
			(void)dfs_release(file);
	}
	return err;
}

static bool
session_start(struct sim_mount *mount)
{
	int err;

	do {
		sim_call_begin(mount->w, "starting a session");
		err = dfs_session_start(mount->dfs, &(struct dfs_session_conf){.timeout_s = TIMEOUT_S, .program = "sim"});
		(void)sim_mount_call_end(mount, err);
	} while (err != 0 && !sim_work_gives_up(mount->w));
	return err == 0;
}

static void
sessions_run(struct sim_worker *w)
{
	struct sim_mount mount;
	bool             is_open = sim_mount_open(&mount, w) && session_start(&mount);

	for (uint32_t i = 0; is_open && sim.verifying && i < COUNTER_NR; i++)
		counter_use(&mount, i);
	while (is_open && !sim.verifying && sim_mount_await_burst(&mount)) {
		uint32_t choice = psim_below(COUNTER_NR + 2);

		if (choice < COUNTER_NR)
			counter_use(&mount, choice);
		else if (choice == COUNTER_NR)
			text_replace(&mount);
		else
			text_read(&mount);
	}
	sim_mount_close(&mount);
}

const struct sim_work sim_work_sessions = {
	.name = "sessions", .populate = sessions_populate, .run = sessions_run, .verify = sessions_run, .think_ns = SIM_MS};
