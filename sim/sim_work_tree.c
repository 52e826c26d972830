/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Several mounts change one tree at the same time. They keep directories and files open while the others rename, move and remove
 * them. The outcome of a race is not modelled. Instead the workload checks what must hold after any order of the calls:
 *
 *  - A file that was synced, and that no worker has tried to remove, has exactly one name, and has its synced bytes.
 *  - No read returns a byte that was not written there.
 *  - A directory that was stored is reachable by exactly one path, or is empty. So there is no cycle, and no name is left in a
 *    removed directory.
 *
 * A file is called "f<number>.<serial>", and its bytes follow from its number. Only its creator writes it, by appending.
 * Directories share a few names, so that they replace each other. Races need a small tree, and write leases need directories that
 * have not been contended, so the workers go on to a new subtree after every few bursts. That is a *round*.
 */
#include "sim_mount.h"

#include <stdlib.h>
#include "dfs/dfs_format.h"

#define BURST_MAX      4000u /* the workers stop after so many bursts, so that the tables below have a bound */
#define FILE_MAX       (BURST_MAX * BURST_CALL_MAX)
#define DIR_MAX        (BURST_MAX * 2 * BURST_CALL_MAX)
#define FILE_BYTES_MAX 12000u
#define DIR_HANDLE_NR  5u
#define FILE_HANDLE_NR 2u
#define BURST_CALL_MAX 10u
#define ROUND_BURST_NR 16u
#define MEET_NS        (20 * SIM_MS)
#define LATE_NS_MAX    (400 * SIM_MS)

static struct file {
	uint32_t begun_size;  /**< no write has gone beyond this */
	uint32_t synced_size; /**< the bytes below this are durable */
	bool     is_synced;
	bool     may_be_removed;
	bool     is_found; /**< by the final walk */
} files[FILE_MAX];
static uint32_t file_nr;

/** The directories whose names are known to have reached the engines. A crash can leave names in the others. */
static struct stored_dir {
	struct dfs_obj_facts facts;
	bool                 is_found;
} stored_dirs[DIR_MAX];
static uint32_t stored_dir_nr;

static uint32_t serial_nr, burst_nr;
static bool     is_verified;

struct open_file {
	dfs_obj_t *obj; /**< NULL: the handle is unused */
	uint32_t   number;
	bool       is_own; /**< this handle has created the file, and all its writes have succeeded */
};

/** One life of a worker. */
struct mover {
	struct sim_mount   mount;
	uint32_t           round_nr;
	dfs_obj_t         *dirs[DIR_HANDLE_NR]; /**< the first one is the top of the round; the others may be NULL */
	uint32_t           newest_dir;          /**< the index of the directory that was opened last */
	struct open_file   files[FILE_HANDLE_NR];
	struct sim_listing listing;
	uint8_t            bytes[FILE_BYTES_MAX + 1];
};

/** A name in an open directory. */
struct place {
	dfs_obj_t *dir;
	char       name[64];
};

static const char *const dir_names[] = {"a", "b", "c"};

/* ---- what is known of files and directories ---- */

/** Never 0, which is what a hole reads as. */
static uint8_t
byte_of(uint32_t number, uint32_t offset)
{
	return (uint8_t)(1 + (number * 2654435761u + offset * 40503u) % 251);
}

static bool
name_is_file(const char *name)
{
	return name[0] == 'f';
}

static uint32_t
name_to_number(const char *name)
{
	return (uint32_t)strtoul(name + 1, NULL, 10);
}

static daos_obj_id_t
oid_of(dfs_obj_t *obj)
{
	daos_obj_id_t oid = {0};

	(void)dfs_obj2id(obj, &oid);
	return oid;
}

static struct stored_dir *
stored_dir_note(dfs_obj_t *dir)
{
	uint32_t i = 0;

	while (i < stored_dir_nr && !dfs_same_oid(stored_dirs[i].facts.oid, oid_of(dir)))
		i++;
	D_ASSERT(i < DIR_MAX);
	if (i == stored_dir_nr)
		dfs_obj_facts_get(dir, &stored_dirs[stored_dir_nr++].facts);
	return &stored_dirs[i];
}

/** Reads a file, and checks its bytes. */
static int
file_check(struct mover *mover, dfs_obj_t *obj, uint32_t number)
{
	const struct file *file = &files[number];
	uint32_t           synced_size = file->synced_size;
	daos_size_t        size = 0;
	int                err = sim_mount_read(&mover->mount, obj, mover->bytes, sizeof(mover->bytes), &size);

	if (err != 0)
		return err;
	if (file->may_be_removed)
		synced_size = 0;
	SIM_CHECK(size >= synced_size && size <= file->begun_size, "file %u has %lu bytes: %u were synced, %u written", number,
		  (unsigned long)size, synced_size, file->begun_size);
	for (uint32_t at = 0; at < size; at++)
		SIM_CHECK(mover->bytes[at] == byte_of(number, at) || (mover->bytes[at] == 0 && at >= synced_size),
			  "byte %u of file %u is wrong", at, number);
	return 0;
}

/* ---- handles ---- */

static void
dir_keep(struct mover *mover, dfs_obj_t *dir)
{
	mover->newest_dir = psim_between(1, DIR_HANDLE_NR - 1);
	if (mover->dirs[mover->newest_dir] != NULL)
		(void)dfs_release(mover->dirs[mover->newest_dir]);
	mover->dirs[mover->newest_dir] = dir;
}

static void
dirs_close(struct mover *mover)
{
	for (uint32_t i = 0; i < DIR_HANDLE_NR; i++) {
		if (mover->dirs[i] != NULL)
			(void)dfs_release(mover->dirs[i]);
		mover->dirs[i] = NULL;
	}
}

static void
file_keep(struct open_file *handle, struct open_file file)
{
	if (handle->obj != NULL)
		(void)dfs_release(handle->obj);
	*handle = file;
}

/** Prefers the newest directory, as a program does that unpacks or removes a tree. */
static dfs_obj_t *
dir_pick(struct mover *mover)
{
	dfs_obj_t *dir = mover->dirs[psim_below(2) == 0 ? mover->newest_dir : psim_below(DIR_HANDLE_NR)];

	return dir != NULL ? dir : mover->dirs[0];
}

/** Tells the mount's own handles of a rename, as dfuse does. */
static void
handles_follow(struct mover *mover, daos_obj_id_t moved, const struct place *to)
{
	for (uint32_t i = 0; i < DIR_HANDLE_NR + FILE_HANDLE_NR; i++) {
		dfs_obj_t *obj = i < DIR_HANDLE_NR ? mover->dirs[i] : mover->files[i - DIR_HANDLE_NR].obj;

		if (obj != NULL && dfs_same_oid(oid_of(obj), moved))
			dfs_obj_rename(obj, to->dir, to->name);
	}
}

static void
place_log(const struct mover *mover, const struct place *place)
{
	sim_log("worker %u: %s: '%s' in directory %lx", mover->mount.w->id, mover->mount.w->doing, place->name,
		(unsigned long)dfs_oid2ino(oid_of(place->dir)));
}

/** Picks one of the names that directories can have. */
static struct place
dir_place_pick(struct mover *mover)
{
	struct place place = {.dir = dir_pick(mover)};

	snprintf(place.name, sizeof(place.name), "%s", dir_names[psim_below(ARRAY_NR(dir_names))]);
	place_log(mover, &place);
	return place;
}

/** Picks a name that exists. ENOENT: the directory is empty */
static int
listed_place_pick(struct mover *mover, struct place *ret_place)
{
	int err;

	ret_place->dir = dir_pick(mover);
	err = sim_mount_list(ret_place->dir, &mover->listing);
	if (err != 0 || mover->listing.nr == 0)
		return err != 0 ? err : ENOENT;
	memcpy(ret_place->name, mover->listing.names[psim_below(mover->listing.nr)], sizeof(ret_place->name));
	place_log(mover, ret_place);
	return 0;
}

/* ---- calls ---- */

static int
dir_sync(dfs_obj_t *dir)
{
	int err = dfs_obj_sync(dir);

	if (err == 0)
		(void)stored_dir_note(dir);
	return err;
}

/** Opens a directory, and creates it without a lease if it is missing. */
static int
dir_open_or_create(struct mover *mover, dfs_obj_t *parent, const char *name, dfs_obj_t **ret_dir)
{
	int err = dfs_open(mover->mount.dfs, parent, name, S_IFDIR | 0755, O_CREAT | O_RDWR, OC_UNKNOWN, 0, NULL, ret_dir);

	if (err == 0)
		(void)dir_sync(*ret_dir);
	return err;
}

static int
dir_create(struct mover *mover)
{
	struct place place = dir_place_pick(mover);
	dfs_obj_t   *dir;
	int          err = sim_mount_create(&mover->mount, place.dir, place.name, S_IFDIR | 0755, &dir);

	if (err != 0)
		return err;
	sim_log("worker %u: created directory %lx", mover->mount.w->id, (unsigned long)dfs_oid2ino(oid_of(dir)));
	dir_keep(mover, dir);
	return mover->mount.has_write_leases && psim_below(2) == 0 ? 0 : dir_sync(dir);
}

static int
file_append(struct mover *mover, struct open_file *handle)
{
	struct file *file = &files[handle->number];
	uint32_t     offset = file->begun_size, wanted_nr = psim_below(4) == 0 ? 6000 : 200;
	uint32_t     byte_nr = psim_between(1, MIN_OF(wanted_nr, FILE_BYTES_MAX - offset));
	int          err;

	for (uint32_t i = 0; i < byte_nr; i++)
		mover->bytes[i] = byte_of(handle->number, offset + i);
	file->begun_size += byte_nr;
	err = sim_mount_write(&mover->mount, handle->obj, mover->bytes, byte_nr, offset);
	if (err == 0 && (!mover->mount.has_write_leases || psim_below(2) == 0) && (err = dfs_obj_sync(handle->obj)) == 0) {
		sim_log("worker %u: synced %u bytes of file %u", mover->mount.w->id, file->begun_size, handle->number);
		file->is_synced = true;
		file->synced_size = file->begun_size;
	}
	handle->is_own = err == 0 && file->begun_size < FILE_BYTES_MAX;
	return err;
}

static int
file_create_in(struct mover *mover, dfs_obj_t *dir)
{
	struct open_file *handle = &mover->files[psim_below(FILE_HANDLE_NR)];
	struct open_file  file = {.number = file_nr++, .is_own = true};
	struct place      place = {.dir = dir};
	int               err;

	D_ASSERT(file.number < FILE_MAX);
	snprintf(place.name, sizeof(place.name), "f%u.0", file.number);
	place_log(mover, &place);
	err = sim_mount_create(&mover->mount, place.dir, place.name, S_IFREG | 0644, &file.obj);
	if (err != 0)
		return err;
	file_keep(handle, file);
	return file_append(mover, handle);
}

static int
file_create(struct mover *mover)
{
	return file_create_in(mover, dir_pick(mover));
}

/** Creates a directory with a file in it. Under a write lease, both can stay in the cache. */
static int
archive_unpack(struct mover *mover)
{
	int err = dir_create(mover);

	return err != 0 ? err : file_create_in(mover, mover->dirs[mover->newest_dir]);
}

static int
file_use(struct mover *mover)
{
	struct open_file *handle = &mover->files[psim_below(FILE_HANDLE_NR)];

	if (handle->obj == NULL)
		return 0;
	if (handle->is_own && psim_below(2) == 0)
		return file_append(mover, handle);
	return file_check(mover, handle->obj, handle->number);
}

static int
name_open(struct mover *mover)
{
	struct place place;
	dfs_obj_t   *obj;
	int          err = listed_place_pick(mover, &place);

	if (err == 0)
		err = dfs_lookup_rel(mover->mount.dfs, place.dir, place.name, O_RDWR, &obj, NULL, NULL);
	if (err != 0)
		return err;
	if (name_is_file(place.name)) {
		file_keep(&mover->files[psim_below(FILE_HANDLE_NR)], (struct open_file){obj, name_to_number(place.name), false});
		return file_check(mover, obj, name_to_number(place.name));
	}
	sim_log("worker %u: opened directory %lx", mover->mount.w->id, (unsigned long)dfs_oid2ino(oid_of(obj)));
	if (!mover->mount.has_write_leases)
		(void)stored_dir_note(obj);
	dir_keep(mover, obj);
	return 0;
}

static int
place_move(struct mover *mover, const struct place *from, struct place to)
{
	struct dfs_gone gone;
	daos_obj_id_t   moved;
	int             err;

	if (name_is_file(from->name))
		snprintf(to.name, sizeof(to.name), "f%u.%u", name_to_number(from->name), ++serial_nr);
	err = dfs_rename(mover->mount.dfs, from->dir, from->name, to.dir, to.name, 0, &moved, &gone);
	if (err != 0)
		return err;
	handles_follow(mover, moved, &to);
	return dfs_gone_destroy(mover->mount.dfs, &gone);
}

static int
name_move(struct mover *mover)
{
	struct place from;
	int          err = listed_place_pick(mover, &from);

	return err != 0 ? err : place_move(mover, &from, dir_place_pick(mover));
}

static int
dir_move(struct mover *mover)
{
	struct place from = dir_place_pick(mover);

	return place_move(mover, &from, dir_place_pick(mover));
}

/** Opens a path from the top of the round, and creates what is missing. Each letter of @path is a name. */
static int
path_open(struct mover *mover, const char *path, dfs_obj_t **ret_dir)
{
	dfs_obj_t *dir = NULL, *parent = mover->dirs[0];
	int        err = 0;

	for (; err == 0 && *path != '\0'; path++, parent = dir) {
		err = dir_open_or_create(mover, parent, (char[]){*path, '\0'}, &dir);
		if (parent != mover->dirs[0])
			(void)dfs_release(parent);
	}
	*ret_dir = err == 0 ? dir : NULL;
	return err;
}

/**
 * Moves a/c into b/c/c, or b/c into a/c/c. The two moves change different directories, so only their checks of the ancestors keep
 * both from succeeding. The move waits for the next multiple of MEET_NS, to meet the other one.
 */
static int
crosswise_move(struct mover *mover)
{
	bool         is_from_a = psim_below(2) == 0;
	struct place from = {.name = "c"}, to = {.name = "a"};
	int          err = path_open(mover, is_from_a ? "a" : "b", &from.dir);

	if (err != 0)
		return err;
	err = path_open(mover, is_from_a ? "bcc" : "acc", &to.dir);
	if (err == 0) {
		psim_sleep_ns(MEET_NS - psim_now() % MEET_NS);
		place_log(mover, &from);
		place_log(mover, &to);
		err = place_move(mover, &from, to);
		dir_keep(mover, to.dir);
	}
	(void)dfs_release(from.dir);
	return err;
}

static int
dirs_exchange(struct mover *mover)
{
	struct place first = dir_place_pick(mover);
	struct place second = dir_place_pick(mover);

	return dfs_exchange(mover->mount.dfs, first.dir, first.name, second.dir, second.name);
}

static int
place_remove(struct mover *mover, const struct place *place)
{
	if (name_is_file(place->name))
		files[name_to_number(place->name)].may_be_removed = true;
	dfs_lease_want(place->dir);
	return dfs_remove(mover->mount.dfs, place->dir, place->name, false, NULL);
}

static int
name_remove(struct mover *mover)
{
	struct place place;
	int          err = listed_place_pick(mover, &place);

	return err != 0 ? err : place_remove(mover, &place);
}

static int
dir_remove(struct mover *mover)
{
	struct place place = dir_place_pick(mover);

	return place_remove(mover, &place);
}

/** Removes the directories below @dir that have no files. This recalls their leases, or waits until those have expired. */
static int
empty_dirs_remove(struct mover *mover, dfs_obj_t *dir)
{
	int err = 0;

	for (uint32_t i = 0; i < ARRAY_NR(dir_names) && (err == 0 || err == ENOENT || err == ENOTEMPTY); i++) {
		dfs_obj_t *child;

		err = dfs_lookup_rel(mover->mount.dfs, dir, dir_names[i], O_RDWR, &child, NULL, NULL);
		if (err != 0)
			continue;
		err = empty_dirs_remove(mover, child);
		(void)dfs_release(child);
		if (err == 0)
			err = dfs_remove(mover->mount.dfs, dir, dir_names[i], false, NULL);
	}
	return err == ENOENT || err == ENOTEMPTY ? 0 : err;
}

static int
round_prune(struct mover *mover)
{
	return empty_dirs_remove(mover, mover->dirs[0]);
}

static void
call_make(struct mover *mover, const char *what, int (*fn)(struct mover *mover))
{
	sim_call_begin(mover->mount.w, what);
	(void)sim_mount_call_end(&mover->mount, fn(mover));
}

static void
burst_step(struct mover *mover)
{
	static const struct {
		uint32_t    weight;
		const char *what;
		int (*fn)(struct mover *mover);
	} calls[] = {
		{5, "creating a directory", dir_create},
		{4, "creating a file", file_create},
		{3, "using an open file", file_use},
		{6, "opening a name", name_open},
		{3, "moving a name", name_move},
		{2, "moving a directory", dir_move},
		{1, "exchanging directories", dirs_exchange},
		{4, "removing a name", name_remove},
		{2, "removing a directory", dir_remove},
	};
	uint32_t total = 0, i = 0;

	for (uint32_t j = 0; j < ARRAY_NR(calls); j++)
		total += calls[j].weight;
	for (uint64_t draw = psim_below(total); draw >= calls[i].weight; i++)
		draw -= calls[i].weight;
	call_make(mover, calls[i].what, calls[i].fn);
}

static int
round_join(struct mover *mover)
{
	char name[24];

	dirs_close(mover);
	snprintf(name, sizeof(name), "round%u", mover->round_nr);
	return dir_open_or_create(mover, mover->mount.top, name, &mover->dirs[0]);
}

/** Half of the bursts begin late. They are more likely to run alone, and so to keep their write leases. */
static void
burst_run(struct mover *mover)
{
	uint32_t round_nr = burst_nr++ / ROUND_BURST_NR;

	if (mover->dirs[0] != NULL && mover->round_nr != round_nr && psim_below(2) == 0)
		call_make(mover, "removing all empty directories", round_prune);
	if (mover->dirs[0] == NULL || mover->round_nr != round_nr) {
		mover->round_nr = round_nr;
		call_make(mover, "joining a round", round_join);
	}
	if (mover->dirs[0] == NULL)
		return;
	if (psim_below(2) == 0)
		psim_sleep_ns(psim_below(LATE_NS_MAX));
	else if (psim_below(2) == 0)
		call_make(mover, "moving directories crosswise", crosswise_move);
	sim_mount_risk_fault(&mover->mount);
	for (uint32_t nr = psim_below(BURST_CALL_MAX); nr > 0; nr--)
		burst_step(mover);
	call_make(mover, "unpacking an archive", archive_unpack); /* so that the fault finds a dirty cache */
}

/* ---- the final checks ---- */

static int subtree_walk(struct mover *mover, dfs_obj_t *dir);

static int
name_visit(struct mover *mover, dfs_obj_t *dir, const char *name)
{
	dfs_obj_t *obj;
	bool      *is_found;
	mode_t     mode;
	int        err = dfs_lookup_rel(mover->mount.dfs, dir, name, O_RDWR, &obj, &mode, NULL);

	if (err != 0)
		return err;
	if (S_ISREG(mode) && !name_is_file(name)) /* a substitute can be that of another workload */
		return dfs_release(obj);
	is_found = name_is_file(name) ? &files[name_to_number(name)].is_found : &stored_dir_note(obj)->is_found;
	SIM_CHECK(!*is_found, "'%s' in directory %lx has a second name", name, (unsigned long)dfs_oid2ino(oid_of(dir)));
	*is_found = true;
	err = name_is_file(name) ? file_check(mover, obj, name_to_number(name)) : subtree_walk(mover, obj);
	(void)dfs_release(obj);
	return err;
}

static int
subtree_walk(struct mover *mover, dfs_obj_t *dir)
{
	struct sim_listing *listing = psim_world_alloc(sizeof(*listing));
	int                 err = sim_mount_list(dir, listing);

	for (uint32_t i = 0; err == 0 && i < listing->nr; i++)
		err = name_visit(mover, dir, listing->names[i]);
	psim_world_free(listing);
	return err;
}

/** A late batch keeps the names of a removed directory in a substitute, which is beside the top. */
static int
substitutes_walk(struct mover *mover)
{
	dfs_obj_t *root;
	int        err = dfs_lookup(mover->mount.dfs, "/", O_RDWR, &root, NULL, NULL);

	if (err != 0)
		return err;
	err = sim_mount_list(root, &mover->listing);
	for (uint32_t i = 0; err == 0 && i < mover->listing.nr; i++)
		if (strstr(mover->listing.names[i], ".conflict-") != NULL)
			err = name_visit(mover, root, mover->listing.names[i]);
	(void)dfs_release(root);
	return err;
}

static int
unreachable_dir_check(struct mover *mover, const struct stored_dir *stored)
{
	dfs_obj_t *dir;
	int        err = dfs_obj_reopen(mover->mount.dfs, &stored->facts, oid_of(mover->mount.top), "unreachable", "", &dir);

	if (err != 0)
		return err;
	err = sim_mount_list(dir, &mover->listing);
	SIM_CHECK(err != 0 || mover->listing.nr == 0, "directory %lx has the name '%s', but was removed or is part of a cycle",
		  (unsigned long)dfs_oid2ino(stored->facts.oid), mover->listing.names[0]);
	(void)dfs_release(dir);
	return err;
}

static void
tree_verify(struct mover *mover)
{
	int err;

	sim_call_begin(mover->mount.w, "walking the tree");
	err = subtree_walk(mover, mover->mount.top);
	if (err == 0)
		err = substitutes_walk(mover);
	for (uint32_t i = 0; err == 0 && i < stored_dir_nr; i++)
		if (!stored_dirs[i].is_found)
			err = unreachable_dir_check(mover, &stored_dirs[i]);
	if (!sim_mount_call_end(&mover->mount, err))
		return;
	SIM_CHECK(err == 0, "cannot walk the tree: %s", strerror(err));
	for (uint32_t i = 0; i < file_nr; i++)
		SIM_CHECK(files[i].is_found || !files[i].is_synced || files[i].may_be_removed, "file %u was synced, and is lost",
			  i);
}

/* ---- lives ---- */

static void
tree_run(struct sim_worker *w)
{
	struct mover *mover = psim_world_alloc(sizeof(*mover));

	if (sim_mount_open(&mover->mount, w)) {
		while (!sim.verifying && sim_mount_await_burst(&mover->mount) && burst_nr < BURST_MAX)
			burst_run(mover);
		if (sim.verifying && !is_verified) {
			is_verified = true;
			tree_verify(mover);
		}
	}
	dirs_close(mover);
	for (uint32_t i = 0; i < FILE_HANDLE_NR; i++)
		file_keep(&mover->files[i], (struct open_file){0});
	sim_mount_close(&mover->mount);
	psim_world_free(mover);
}

const struct sim_work sim_work_tree = {.name = "tree", .run = tree_run, .verify = tree_run, .think_ns = SIM_MS / 5};
