/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The promise of read leases: a cached answer is never older than a change that another client finished before the call began.
 *
 * All workers hold read leases, and read and change a few *items*. An item is a property of the file system that
 * counts its own changes. One worker at a time changes it. When a change is finished, the writer looks into the caches of all other
 * workers. That checks every call that could begin from then on, and not only the calls that the workers happen to make.
 */
#include "sim_mount.h"

#include <stdlib.h>
#include "platform/platform.h"

#define ITEM_NR      6u
#define VERSION_MAX  60000u
#define POLL_NS      SIM_MS
#define POLL_STEP_NS (SIM_MS / 50)
#define BULK_BYTES   20000u /* an engine fetches so much data from the client, and serves reads meanwhile */
#define WORKER_MAX   (2 * SIM_CLIENT_MAX)

/** Each kind of change reaches the engines in another way. Item i has kind i % ITEM_KIND_NR, and a directory of its own. */
enum item_kind {
	ITEM_SIZE,  /**< the size of a file beyond BULK_BYTES: an update of an array */
	ITEM_OWNER, /**< the owner of a file: an update of an entry, or a batch under a write lease */
	ITEM_NAME,  /**< the name of a file, as a listing shows it: a transaction on two objects */
	ITEM_KIND_NR
};

static struct item {
	daos_obj_id_t dir_oid, file_oid;
	uint32_t      begun;                  /**< the newest version that a worker has tried to write */
	uint32_t      returned;               /**< the newest version whose call has succeeded */
	uint32_t      synced;                 /**< the newest version that is also durable */
	bool          is_synced[VERSION_MAX]; /**< a version that is not synced may reach the engines after later ones */
} items[ITEM_NR];

/** What a worker has cached of an item, as dfuse would. */
struct answer {
	uint32_t slots[3]; /**< that it depends on */
	bool     is_cached;
	uint32_t version;
};

/** One life of a worker. It lives in the world's memory, so that other workers can look at its cache. */
struct reader {
	struct sim_mount   mount;
	uint32_t           life_nr;
	_Atomic uint64_t   ticket_nr;
	uint64_t           until_ns; /**< of its cache, by the world's clock, from which its own differs by 50 ppm at most */
	dfs_obj_t         *dirs[ITEM_NR], *files[ITEM_NR];
	struct answer      answers[ITEM_NR];
	struct sim_listing listing;
};
static struct reader *readers[WORKER_MAX];

/* ---- the cache ---- */

/** Would a call that begins now get item @i from the cache? Any node may ask, even while the reader is paused. */
static bool
cache_has(const struct reader *reader, uint32_t i)
{
	return reader->answers[i].is_cached && psim_now() < reader->until_ns;
}

static void
cache_put(struct reader *reader, uint32_t i, uint64_t ticket, uint32_t version)
{
	struct answer *answer = &reader->answers[i];

	answer->version = version;
	answer->is_cached = true;
	for (uint32_t s = 0; s < ARRAY_NR(answer->slots); s++)
		answer->is_cached &= dfs_read_leases_cover(reader->mount.read_leases, answer->slots[s], ticket);
}

static void
cache_recall(void *arg, uint32_t slot, bool will_change)
{
	struct reader *reader = arg;

	for (struct answer *answer = reader->answers; answer < reader->answers + ITEM_NR; answer++)
		for (uint32_t s = 0; s < ARRAY_NR(answer->slots); s++)
			answer->is_cached &= answer->slots[s] != slot;
}

static void
cache_set_until(void *arg, uint64_t until_ns)
{
	struct reader *reader = arg;

	for (uint32_t i = 0; i < ITEM_NR; i++)
		reader->answers[i].is_cached = cache_has(reader, i);
	reader->until_ns = until_ns == 0 ? 0 : psim_now() + until_ns - plat_boot_ns();
}

/** There is no kernel to notify. */
static void
cache_flush(void *arg, bool with_pages)
{
}

static void
leases_run(void *leases)
{
	dfs_read_leases_run(leases);
}

static void
cache_start(struct reader *reader)
{
	static const struct dfs_read_cache_ops ops = {.recall = cache_recall, .set_until = cache_set_until, .flush = cache_flush};
	struct dfs_read_leases_conf            conf = {&ops, reader, sim_task_spawn, &reader->ticket_nr, .idle_ns = SIM_SEC / 2};

	for (uint32_t i = 0; i < ITEM_NR; i++) {
		struct dfs_entry_slots entry = dfs_name_slots(items[i].dir_oid, "0");
		uint32_t               dir = obj_read_lease_slot(items[i].dir_oid);

		if (i % ITEM_KIND_NR == ITEM_NAME)
			reader->answers[i] = (struct answer){{dir, dir, dir}};
		else
			reader->answers[i] = (struct answer){{entry.all, entry.own, obj_read_lease_slot(items[i].file_oid)}};
	}
	conf.eager_nr = psim_below(2) == 0 ? 0 : UINT32_MAX;
	SIM_CHECK(dfs_read_leases_create(reader->mount.dfs, &conf, &reader->mount.read_leases) == 0, "no memory for read leases");
	SIM_CHECK(sim_task_spawn(leases_run, reader->mount.read_leases) == 0, "no thread");
}

/* ---- checks ---- */

/** The newest version that all calls must see. After a fault, a change counts only if it is durable. */
static uint32_t
item_finished(const struct item *item)
{
	return sim_is_calm() ? item->returned : item->synced;
}

static bool
version_is_outdated(const struct item *item, uint32_t version, uint32_t finished)
{
	return version < finished && (sim_is_calm() || version == 0 || item->is_synced[version]);
}

static void
caches_check(uint32_t i)
{
	for (uint32_t id = 0; id < WORKER_MAX; id++) {
		const struct reader     *reader = readers[id];
		const struct sim_client *sc = reader == NULL ? NULL : reader->mount.w->sc;

		if (sc == NULL || !sc->running || sc->life_nr != reader->life_nr)
			continue;
		SIM_CHECK(!cache_has(reader, i) ||
				  !version_is_outdated(&items[i], reader->answers[i].version, item_finished(&items[i])),
			  "worker %u answers version %u of item %u from its cache, but version %u is finished", id,
			  reader->answers[i].version, i, item_finished(&items[i]));
	}
}

/* ---- reading and writing items ---- */

static int
item_open(struct reader *reader, uint32_t i)
{
	dfs_t *dfs = reader->mount.dfs;
	char   name[16];
	int    err = 0;

	snprintf(name, sizeof(name), "item%u", i);
	if (reader->dirs[i] == NULL)
		err = dfs_lookup_rel(dfs, reader->mount.top, name, O_RDWR, &reader->dirs[i], NULL, NULL);
	if (err == 0 && reader->files[i] == NULL && i % ITEM_KIND_NR != ITEM_NAME)
		err = dfs_lookup_rel(dfs, reader->dirs[i], "0", O_RDWR, &reader->files[i], NULL, NULL);
	return err;
}

static int
version_read(struct reader *reader, uint32_t i, uint32_t *ret_version)
{
	struct stat st = {0};
	int         err = item_open(reader, i);

	if (err != 0)
		return err;
	if (i % ITEM_KIND_NR != ITEM_NAME) {
		err = dfs_ostat(reader->mount.dfs, reader->files[i], &st);
		*ret_version = i % ITEM_KIND_NR == ITEM_SIZE ? (uint32_t)MAX_OF(st.st_size - BULK_BYTES, 0) : st.st_uid;
		return err;
	}
	do /* a listing that runs beside a rename may have both names, or none */
		err = sim_mount_list(reader->dirs[i], &reader->listing);
	while (err == 0 && reader->listing.nr != 1);
	*ret_version = (uint32_t)strtoul(reader->listing.names[0], NULL, 10);
	return err;
}

/** ENOENT: an earlier rename, which got no answer, has arrived meanwhile */
static int
name_write(struct reader *reader, uint32_t i, uint32_t version)
{
	char     name[16], new_name[16];
	uint32_t old_version;
	int      err = version_read(reader, i, &old_version);

	if (err != 0)
		return err;
	snprintf(name, sizeof(name), "%u", old_version);
	snprintf(new_name, sizeof(new_name), "%u", version);
	sim_mount_risk_split(&reader->mount, reader->dirs[i]);
	return dfs_move(reader->mount.dfs, reader->dirs[i], name, reader->dirs[i], new_name, NULL);
}

static int
version_write(struct reader *reader, uint32_t i, uint32_t version)
{
	static const char zeros[BULK_BYTES];
	uint32_t          byte_nr = psim_below(4) == 0 ? BULK_BYTES : 1;
	int               err = item_open(reader, i);

	if (err != 0)
		return err;
	if (psim_below(2) == 0)
		dfs_lease_want(reader->dirs[i]);
	if (i % ITEM_KIND_NR == ITEM_SIZE)
		return sim_mount_write(&reader->mount, reader->files[i], zeros, byte_nr, BULK_BYTES + version - byte_nr);
	if (i % ITEM_KIND_NR == ITEM_OWNER)
		return dfs_osetattr(reader->mount.dfs, reader->files[i], &(struct stat){.st_uid = version}, DFS_SET_ATTR_UID);
	return name_write(reader, i, version);
}

/** Fills the cache, unless it has the item. */
static void
item_read(struct reader *reader, uint32_t i)
{
	struct sim_worker *w = reader->mount.w;
	uint32_t           version = 0, returned, synced;
	uint64_t           ticket;
	int                err;

	if (cache_has(reader, i))
		return;
	sim_call_begin(w, "reading an item");
	returned = items[i].returned;
	synced = items[i].synced;
	ticket = ++reader->ticket_nr;
	err = version_read(reader, i, &version);
	if (!sim_mount_call_end(&reader->mount, err))
		return;
	SIM_CHECK(err == 0, "worker %u cannot read item %u: %s", w->id, i, strerror(err));
	SIM_CHECK(version <= items[i].begun && !version_is_outdated(&items[i], version, sim_is_calm() ? returned : synced),
		  "worker %u reads version %u of item %u: %u was written, %u synced", w->id, version, i, returned, synced);
	cache_put(reader, i, ticket, version);
	sim_log("worker %u: item %u has version %u, cached: %d", w->id, i, version, reader->answers[i].is_cached);
	caches_check(i);
}

static void
item_change(struct reader *reader, uint32_t i)
{
	struct sim_worker *w = reader->mount.w;
	struct item       *item = &items[i];
	uint32_t           version;
	int                err;

	if (sim_work_holders(item) > 0 || item->begun + 1 == VERSION_MAX)
		return;
	w->holds = item;
	version = ++item->begun;
	reader->answers[i].is_cached = false; /* the engines recall nothing from the writer */
	sim_call_begin(w, "changing an item");
	sim_log("worker %u: item %u gets version %u", w->id, i, version);
	err = version_write(reader, i, version);
	if (err == 0) {
		item->returned = version;
		caches_check(i);
	}
	if (err == 0 && (!sim_is_calm() || psim_below(2) == 0)) {
		err = dfs_obj_sync(reader->dirs[i]);
		item->is_synced[version] = err == 0;
		item->synced = err == 0 ? version : item->synced;
		caches_check(i);
	}
	w->holds = NULL;
	SIM_CHECK(!sim_mount_call_end(&reader->mount, err) || err == 0 || (err == ENOENT && !sim_is_calm()),
		  "worker %u cannot change item %u: %s", w->id, i, strerror(err));
}

/* ---- lives ---- */

static int
item_create(dfs_t *dfs, dfs_obj_t *top, uint32_t i)
{
	dfs_obj_t *dir, *file;
	char       name[16];
	int        err;

	snprintf(name, sizeof(name), "item%u", i);
	err = dfs_open(dfs, top, name, S_IFDIR | 0755, O_CREAT | O_EXCL | O_RDWR, OC_UNKNOWN, 0, NULL, &dir);
	if (err != 0)
		return err;
	(void)dfs_obj2id(dir, &items[i].dir_oid);
	err = dfs_open_stat(dfs, dir, "0", S_IFREG | 0644, O_CREAT | O_EXCL | O_RDWR, OC_UNKNOWN, 0, NULL, &file,
			    &(struct stat){.st_uid = 0});
	if (err == 0) {
		(void)dfs_obj2id(file, &items[i].file_oid);
		(void)dfs_release(file);
	}
	(void)dfs_release(dir);
	return err;
}

static int
cached_populate(dfs_t *dfs, dfs_obj_t *top)
{
	int err = 0;

	for (uint32_t i = 0; err == 0 && i < ITEM_NR; i++)
		err = item_create(dfs, top, i);
	return err;
}

static void
cache_fill(struct reader *reader)
{
	uint32_t first = psim_below(ITEM_NR);

	for (uint32_t i = 0; i < ITEM_NR; i++)
		item_read(reader, (first + i) % ITEM_NR);
}

/** A burst ends with a full cache. Some bursts only read, and do so again right after each recall, to race with the change. */
static void
burst_run(struct reader *reader)
{
	uint32_t change_nr = psim_below(4);
	uint64_t until_ns = psim_now() + POLL_NS;

	for (uint32_t i = 0; i < change_nr; i++)
		item_change(reader, psim_below(ITEM_NR));
	cache_fill(reader);
	while (change_nr == 0 && psim_now() < until_ns) {
		psim_sleep_ns(POLL_STEP_NS);
		cache_fill(reader);
	}
	sim_mount_risk_fault(&reader->mount);
}

static void
reader_run(struct reader *reader)
{
	uint32_t id = reader->mount.w->id;

	cache_start(reader);
	readers[id] = reader;
	for (uint32_t i = 0; sim.verifying && i < ITEM_NR; i++)
		item_read(reader, i);
	while (!sim.verifying && sim_mount_await_burst(&reader->mount))
		burst_run(reader);
	readers[id] = NULL;
}

static void
cached_run(struct sim_worker *w)
{
	struct reader *reader = psim_world_alloc(sizeof(*reader));

	reader->life_nr = w->sc->life_nr;
	if (sim_mount_open(&reader->mount, w))
		reader_run(reader);
	for (uint32_t i = 0; i < ITEM_NR; i++) {
		if (reader->files[i] != NULL)
			(void)dfs_release(reader->files[i]);
		if (reader->dirs[i] != NULL)
			(void)dfs_release(reader->dirs[i]);
	}
	sim_mount_close(&reader->mount);
	psim_world_free(reader);
}

const struct sim_work sim_work_cached = {
	.name = "cached", .populate = cached_populate, .run = cached_run, .verify = cached_run, .think_ns = POLL_STEP_NS};
