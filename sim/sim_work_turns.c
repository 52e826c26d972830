/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Several mounts take turns to make calls in one tree, and each result must equal that of a model (sim_tree_model.h). The mounts
 * keep directories and files open while the others rename, move and remove them.
 *
 * A *round* is the life of one tree. The model is exact, so a round ends when the outcome of a call is unknown, and the next round
 * begins in a new directory. Until the first fault, a mount leaves its changes in its write-back cache, and the next mount must
 * recall them. After that a lease can expire, so each mount flushes its cache at the end of its turn.
 */
#include "sim_mount.h"
#include "sim_tree_model.h"

#define HANDLE_NR     5u /* of each type */
#define TURN_CALL_MAX 16u
#define TURN_TRY_NR   8u
#define TURN_RETRY_NS (30 * SIM_MS)

enum round_state {
	ROUND_OVER,      /**< the model says nothing; the next turn begins a round */
	ROUND_FLUSHED,   /**< the engines have the changes of all earlier turns */
	ROUND_UNFLUSHED, /**< some of those changes may be in a write-back cache, so a fault ends the round */
};

static struct {
	uint32_t          nr;
	enum round_state  state;
	bool              in_turn; /**< stays set if the client is killed during its turn */
	struct model_tree tree;
} this_round;

struct handle {
	dfs_obj_t         *obj; /**< NULL: the handle is unused */
	struct model_node *node;
};

/** One life of a worker. */
struct player {
	struct sim_mount   mount;
	uint32_t           round_nr;        /**< to which the handles belong */
	struct handle      dirs[HANDLE_NR]; /**< the first one is the top of the round's tree */
	struct handle      files[HANDLE_NR];
	struct sim_listing listing;
};

static const char *const names[MODEL_NAME_NR] = {"a", "b", "c", "d"};

static uint32_t
node_id(const struct model_node *node)
{
	return (uint32_t)(node - this_round.tree.nodes);
}

/* ---- calls and their results ---- */

static void
call_begin(struct player *player, const char *what, const struct handle *handle, const char *name)
{
	sim_call_begin(player->mount.w, what);
	sim_log("worker %u: %s: round %u, node %u, name '%s'", player->mount.w->id, what, this_round.nr, node_id(handle->node),
		name);
}

/** Compares the result with the @allowed ones. True: the call has succeeded, and the round goes on. */
static bool
call_end(struct player *player, int err, model_results_t allowed)
{
	struct sim_worker *w = player->mount.w;

	if (!sim_mount_call_end(&player->mount, err) || (this_round.state == ROUND_UNFLUSHED && !sim_is_calm()))
		this_round.state = ROUND_OVER;
	if (this_round.state == ROUND_OVER)
		return false;
	SIM_CHECK(allowed & MODEL_RESULT(err), "worker %u: %s: %s, but the model says: %s", w->id, w->doing, strerror(err),
		  strerror(__builtin_ctzll(allowed)));
	return err == 0;
}

/* ---- handles ---- */

static void
handle_close(struct handle *handle)
{
	if (handle->obj != NULL)
		(void)dfs_release(handle->obj);
	*handle = (struct handle){0};
}

static void
handles_close(struct player *player)
{
	for (uint32_t i = 0; i < HANDLE_NR; i++) {
		handle_close(&player->dirs[i]);
		handle_close(&player->files[i]);
	}
}

/** Keeps @obj open in place of another object. */
static void
handle_keep(struct player *player, dfs_obj_t *obj, struct model_node *node)
{
	struct handle *handle =
		S_ISDIR(node->mode) ? &player->dirs[psim_between(1, HANDLE_NR - 1)] : &player->files[psim_below(HANDLE_NR)];

	handle_close(handle);
	*handle = (struct handle){obj, node};
}

/** Tells the mount's own handles of a rename, as dfuse does. The handles of other mounts have to find the new name. */
static void
handles_follow(struct player *player, const struct handle *dir, uint32_t name)
{
	for (uint32_t i = 0; i < 2 * HANDLE_NR; i++) {
		const struct handle *handle = i < HANDLE_NR ? &player->dirs[i] : &player->files[i - HANDLE_NR];

		if (handle->node == dir->node->children[name])
			dfs_obj_rename(handle->obj, dir->obj, names[name]);
	}
}

static struct handle *
dir_pick(struct player *player)
{
	struct handle *dir = &player->dirs[psim_below(HANDLE_NR)];

	return dir->obj != NULL ? dir : &player->dirs[0];
}

/** Prefers a name that exists. */
static uint32_t
name_pick(const struct handle *dir)
{
	uint32_t name = psim_below(MODEL_NAME_NR);

	for (uint32_t try_nr = 0; try_nr < 2 * MODEL_NAME_NR && dir->node->children[name] == NULL; try_nr++)
		name = psim_below(MODEL_NAME_NR);
	return name;
}

/* ---- calls on directories ---- */

static void
name_create(struct player *player, const struct handle *dir, mode_t mode)
{
	uint32_t   name = psim_below(MODEL_NAME_NR);
	dfs_obj_t *obj;
	int        err;

	call_begin(player, S_ISDIR(mode) ? "creating a directory" : "creating a file", dir, names[name]);
	err = sim_mount_create(&player->mount, dir->obj, names[name], mode, &obj);
	if (call_end(player, err, model_create(&this_round.tree, dir->node, name, mode)))
		handle_keep(player, obj, dir->node->children[name]);
	else if (err == 0)
		(void)dfs_release(obj);
}

/** False: nothing was opened. */
static bool
name_open(struct player *player, const struct handle *dir, uint32_t name, struct handle *ret_handle)
{
	struct model_node *node = dir->node->children[name];
	mode_t             mode = 0;
	int                err;

	*ret_handle = (struct handle){.node = node};
	call_begin(player, "opening a name", dir, names[name]);
	err = dfs_lookup_rel(player->mount.dfs, dir->obj, names[name], O_RDWR, &ret_handle->obj, &mode, NULL);
	if (!call_end(player, err, node != NULL ? MODEL_OK : MODEL_RESULT(ENOENT))) {
		handle_close(ret_handle);
		return false;
	}
	SIM_CHECK(mode == node->mode, "node %u has mode %o, but %o in the model", node_id(node), mode, node->mode);
	return true;
}

static void
name_remove(struct player *player, const struct handle *dir)
{
	uint32_t name = name_pick(dir);
	int      err;

	call_begin(player, "removing a name", dir, names[name]);
	dfs_lease_want(dir->obj);
	err = dfs_remove(player->mount.dfs, dir->obj, names[name], false, NULL);
	(void)call_end(player, err, model_remove(dir->node, name));
}

static void
name_rename(struct player *player, const struct handle *dir, const struct handle *new_dir)
{
	uint32_t name = name_pick(dir), new_name = psim_below(MODEL_NAME_NR);
	int      err;

	call_begin(player, "renaming", dir, names[name]);
	sim_log("worker %u: to node %u, name '%s'", player->mount.w->id, node_id(new_dir->node), names[new_name]);
	err = dfs_move(player->mount.dfs, dir->obj, names[name], new_dir->obj, names[new_name], NULL);
	if (call_end(player, err, model_rename(dir->node, name, new_dir->node, new_name)))
		handles_follow(player, new_dir, new_name);
}

static void
names_exchange(struct player *player, const struct handle *dir1, const struct handle *dir2)
{
	uint32_t name1 = name_pick(dir1), name2 = name_pick(dir2);
	int      err;

	call_begin(player, "exchanging", dir1, names[name1]);
	sim_log("worker %u: with node %u, name '%s'", player->mount.w->id, node_id(dir2->node), names[name2]);
	err = dfs_exchange(player->mount.dfs, dir1->obj, names[name1], dir2->obj, names[name2]);
	if (!call_end(player, err, model_exchange(dir1->node, name1, dir2->node, name2)))
		return;
	handles_follow(player, dir1, name1);
	handles_follow(player, dir2, name2);
}

static void
dir_compare(struct player *player, const struct handle *dir)
{
	uint32_t listed = 0, present = 0; /* a bit for each name */

	call_begin(player, "listing a directory", dir, "");
	if (!call_end(player, sim_mount_list(dir->obj, &player->listing), MODEL_OK))
		return;
	for (uint32_t i = 0; i < player->listing.nr; i++)
		listed += 1u << (player->listing.names[i][0] - 'a');
	for (uint32_t name = 0; name < MODEL_NAME_NR; name++)
		present |= dir->node->children[name] != NULL ? 1u << name : 0;
	SIM_CHECK(listed == present, "node %u lists the names %x, but %x in the model", node_id(dir->node), listed, present);
}

static void
dir_confirm(struct player *player, const struct handle *dir)
{
	call_begin(player, "confirming a directory", dir, "");
	(void)call_end(player, dfs_dir_confirm(dir->obj), dir->node->is_removed ? MODEL_RESULT(ENOENT) : MODEL_OK);
}

/* ---- calls on files ---- */

static void
file_compare(struct player *player, const struct handle *file)
{
	const struct model_node *node = file->node;
	uint8_t                  bytes[MODEL_FILE_BYTES + 1];
	daos_size_t              byte_nr = 0;
	struct stat              st = {0};
	int                      err;

	call_begin(player, "examining and reading a file", file, "");
	err = dfs_ostat(player->mount.dfs, file->obj, &st);
	if (err == 0)
		err = sim_mount_read(&player->mount, file->obj, bytes, sizeof(bytes), &byte_nr);
	if (!call_end(player, err, MODEL_OK))
		return;
	SIM_CHECK(st.st_mode == node->mode && st.st_size == node->size,
		  "node %u has mode %o and size %ld, but %o and %u in the model", node_id(node), st.st_mode, (long)st.st_size,
		  node->mode, node->size);
	SIM_CHECK(byte_nr == node->size && memcmp(bytes, node->bytes, byte_nr) == 0, "node %u has other bytes than in the model",
		  node_id(node));
}

static void
file_write(struct player *player, const struct handle *file)
{
	uint8_t  bytes[MODEL_FILE_BYTES / 2];
	uint32_t byte_nr = psim_between(1, sizeof(bytes));
	uint32_t offset = psim_below(2) == 0 ? 0 : psim_below(MODEL_FILE_BYTES - byte_nr);

	for (uint32_t i = 0; i < byte_nr; i++)
		bytes[i] = (uint8_t)psim_rand();
	call_begin(player, "writing a file", file, "");
	if (call_end(player, sim_mount_write(&player->mount, file->obj, bytes, byte_nr, offset), MODEL_OK))
		model_write(file->node, bytes, byte_nr, offset);
}

static void
file_truncate(struct player *player, const struct handle *file)
{
	uint32_t size = psim_below(MODEL_FILE_BYTES);

	call_begin(player, "truncating a file", file, "");
	if (call_end(player, dfs_punch(player->mount.dfs, file->obj, size, DFS_MAX_FSIZE), MODEL_OK))
		model_truncate(file->node, size);
}

static void
file_chmod(struct player *player, const struct handle *file)
{
	mode_t mode = S_IFREG | 0600 | (mode_t)psim_below(0100);

	call_begin(player, "changing the mode of a file", file, "");
	if (call_end(player, dfs_osetattr(player->mount.dfs, file->obj, &(struct stat){.st_mode = mode}, DFS_SET_ATTR_MODE),
		     MODEL_OK))
		file->node->mode = mode;
}

/** These mounts pin no files, so a file that was removed is only closed. */
static void
file_step(struct player *player, struct handle *file)
{
	static void (*const calls[])(struct player *, const struct handle *) = {file_compare, file_compare, file_write,
										file_write,   file_chmod,   file_truncate};

	if (file->obj == NULL || file->node->is_removed)
		handle_close(file);
	else
		calls[psim_below(ARRAY_NR(calls))](player, file);
}

/* ---- turns ---- */

static void
turn_step(struct player *player)
{
	struct handle *dir = dir_pick(player), *other_dir = dir_pick(player), opened;
	uint64_t       kind = psim_below(36);

	if (kind < 5) {
		name_create(player, dir, S_IFDIR | 0755);
	} else if (kind < 8) {
		name_create(player, dir, S_IFREG | 0644);
	} else if (kind < 14) {
		if (name_open(player, dir, name_pick(dir), &opened))
			handle_keep(player, opened.obj, opened.node);
	} else if (kind < 20) {
		name_rename(player, dir, other_dir);
	} else if (kind < 21) {
		names_exchange(player, dir, other_dir);
	} else if (kind < 25) {
		name_remove(player, dir);
	} else if (kind < 26) {
		dir_compare(player, dir);
	} else if (kind < 27) {
		dir_confirm(player, dir);
	} else {
		file_step(player, &player->files[psim_below(HANDLE_NR)]);
	}
}

static void
subtree_compare(struct player *player, const struct handle *top)
{
	struct handle child;

	if (!S_ISDIR(top->node->mode)) {
		file_compare(player, top);
		return;
	}
	dir_compare(player, top);
	for (uint32_t name = 0; name < MODEL_NAME_NR && this_round.state != ROUND_OVER; name++) {
		if (top->node->children[name] == NULL || !name_open(player, top, name, &child))
			continue;
		subtree_compare(player, &child);
		handle_close(&child);
	}
}

/** Opens the tree of the present round, or begins a round if there is none. False: the round is over. */
static bool
round_join(struct player *player)
{
	struct handle *top = &player->dirs[0];
	bool           is_new = this_round.state == ROUND_OVER;
	char           name[24];
	int            err;

	if (is_new) {
		this_round.nr++;
		this_round.state = ROUND_FLUSHED;
		model_init(&this_round.tree);
	}
	if (player->round_nr == this_round.nr)
		return true;
	handles_close(player);
	player->round_nr = this_round.nr;
	top->node = &this_round.tree.nodes[0];
	snprintf(name, sizeof(name), "round%u", this_round.nr);
	call_begin(player, "joining a round", top, name);
	if (is_new)
		err = sim_mount_create(&player->mount, player->mount.top, name, top->node->mode, &top->obj);
	else
		err = dfs_lookup_rel(player->mount.dfs, player->mount.top, name, O_RDWR, &top->obj, NULL, NULL);
	return call_end(player, err, MODEL_OK);
}

static void
turn_play(struct player *player)
{
	if (!round_join(player))
		return;
	for (uint32_t nr = psim_between(1, TURN_CALL_MAX); nr > 0 && this_round.state != ROUND_OVER; nr--) {
		if (this_round.tree.node_nr < MODEL_NODE_MAX && !sim.verifying) {
			turn_step(player);
		} else {
			subtree_compare(player, &player->dirs[0]);
			this_round.state = ROUND_OVER;
		}
	}
	if (this_round.state == ROUND_OVER || !player->mount.has_write_leases)
		return;
	if (sim_is_calm()) {
		this_round.state = ROUND_UNFLUSHED;
	} else {
		call_begin(player, "flushing the cache", &player->dirs[0], "");
		(void)call_end(player, dfs_leases_flush(player->mount.dfs), MODEL_OK);
	}
}

/** Plays one turn, unless other workers keep playing for long. */
static void
turn_take(struct player *player)
{
	for (uint32_t nr = 0; nr < TURN_TRY_NR && sim_work_holders(&this_round) > 0; nr++)
		psim_sleep_ns(psim_below(TURN_RETRY_NS));
	if (sim_work_holders(&this_round) > 0)
		return;
	if (this_round.in_turn || (this_round.state == ROUND_UNFLUSHED && !sim_is_calm()))
		this_round.state = ROUND_OVER;
	if (sim.verifying && this_round.state == ROUND_OVER)
		return;
	player->mount.w->holds = &this_round;
	this_round.in_turn = true;
	sim_mount_risk_fault(&player->mount);
	turn_play(player);
	this_round.in_turn = false;
	player->mount.w->holds = NULL;
}

static void
turns_run(struct sim_worker *w)
{
	struct player *player = psim_world_alloc(sizeof(*player));

	if (sim_mount_open(&player->mount, w)) {
		if (sim.verifying)
			turn_take(player);
		while (!sim.verifying && sim_mount_await_burst(&player->mount))
			turn_take(player);
	}
	handles_close(player);
	sim_mount_close(&player->mount);
	psim_world_free(player);
}

const struct sim_work sim_work_turns = {.name = "turns", .run = turns_run, .verify = turns_run, .think_ns = SIM_MS / 5};
