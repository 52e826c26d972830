/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Split directories (docs/internals/split-directories.md). One client splits /dir and adds names. The other one has had /dir open
 * all along, and has not heard of the split. Each client has a container handle of its own, so they share no split map.
 */
#include "testcluster.h"

#include <daos/dfs_lib_int.h>
#include <daos_fs_diff.h>
#include <daos_undo.h>
#include <stdio.h>

#include "dfs/check/dfs_drop.h"
#include "dfs/dfs_feature.h"
#include "dfs/dir/dfs_sorted.h"
#include "dfs/names/dfs_txn.h"
#include "dfs/dfs_internal.h"
#include "object/server/obj_server.h"

#define OK(call)  assert_int_equal(call, 0)
#define OLD_NR    8u  /* the names "old0", "old1", ... from before the split */
#define NEW_NR    24u /* the names "new0", "new1", ... */
#define NAME_NR   (OLD_NR + NEW_NR)
#define NAMES_MAX 64u

struct mount {
	daos_handle_t coh;
	dfs_t        *fs;
	dfs_obj_t    *dir; /* NULL: /dir does not exist */
};

static struct {
	struct testcluster *tc;
	struct client      *client;
	daos_handle_t       poh;
	char                label[16];
	daos_obj_id_t       head;
} world;

static struct mount splitter, stale;

/* ---- counting requests, and making one fail ---- */

static struct {
	uint32_t    nr, fail_at;
	tse_task_t *victim; /**< Its repeated requests fail too. Otherwise it would survive a failed redirection to the leader. */
} requests;

static void
victim_set(tse_task_t *task)
{
	if (task != NULL)
		tse_task_addref(task);
	if (requests.victim != NULL)
		tse_task_decref(requests.victim);
	requests.victim = task;
}

int __wrap_dc_req_create(tse_task_t *task, d_rank_t rank, uint32_t tag, uint32_t opc, crt_rpc_t **ret_rpc);
int __real_dc_req_create(tse_task_t *task, d_rank_t rank, uint32_t tag, uint32_t opc, crt_rpc_t **ret_rpc);

int
__wrap_dc_req_create(tse_task_t *task, d_rank_t rank, uint32_t tag, uint32_t opc, crt_rpc_t **ret_rpc)
{
	if (CRT_OPC_MOD(opc) == CRT_MOD_OBJ && ++requests.nr == requests.fail_at)
		victim_set(task);
	if (task == requests.victim)
		return -DER_NOMEM;
	return __real_dc_req_create(task, rank, tag, opc, ret_rpc);
}

/* ---- a leader that finds every head crowded ---- */

static _Atomic bool     is_crowded;
static _Atomic uint32_t decline_nr;

typeof(obj_split_admit) __wrap_obj_split_admit, __real_obj_split_admit;

int
__wrap_obj_split_admit(struct obj_call *call)
{
	int rc = __real_obj_split_admit(call);

	decline_nr += (call->in->flags & OBJ_RF_DECLINES_SPLIT) != 0;
	return rc == 0 && is_crowded && (call->in->flags & OBJ_RF_OFFERS_SPLIT) ? OBJ_RC_CROWDED : rc;
}

/* ---- mounts ---- */

static void
mount_open(struct mount *mount)
{
	OK(daos_cont_open(world.poh, world.label, DAOS_COO_RW, &mount->coh, NULL, NULL));
	OK(dfs_mount(world.poh, mount->coh, O_RDWR, &mount->fs));
	if (dfs_lookup_rel(mount->fs, NULL, "dir", O_RDWR, &mount->dir, NULL, NULL) != 0)
		mount->dir = NULL;
}

static void
mount_close(struct mount *mount)
{
	if (mount->fs == NULL)
		return;
	if (mount->dir != NULL)
		OK(dfs_release(mount->dir));
	OK(dfs_umount(mount->fs));
	OK(daos_cont_close(mount->coh, NULL));
	*mount = (struct mount){0};
}

static int
file_create(const struct mount *mount, const char *name)
{
	dfs_obj_t *file;
	d_iov_t    iov;
	int        rc = dfs_open(mount->fs, mount->dir, name, S_IFREG | 0644, O_RDWR | O_CREAT | O_EXCL, 0, 0, NULL, &file);

	if (rc != 0)
		return rc;
	d_iov_set(&iov, (char *)name, strlen(name));
	rc = dfs_write(mount->fs, file, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, 0, NULL);
	OK(dfs_release(file));
	return rc;
}

static void
files_create(const char *prefix, uint32_t nr)
{
	for (uint32_t i = 0; i < nr; i++) {
		char name[16];

		snprintf(name, sizeof(name), "%s%u", prefix, i);
		OK(file_create(&splitter, name));
	}
}

/** Makes a new /dir with the old names, and opens it in both mounts. */
static void
dir_prepare(void)
{
	mount_close(&stale);
	if (splitter.dir != NULL) {
		OK(dfs_release(splitter.dir));
		OK(dfs_remove(splitter.fs, NULL, "dir", true, NULL));
	}
	OK(dfs_open(splitter.fs, NULL, "dir", S_IFDIR | 0755, O_RDWR | O_CREAT | O_EXCL, 0, 0, NULL, &splitter.dir));
	world.head = splitter.dir->oid;
	files_create("old", OLD_NR);
	mount_open(&stale);
}

static void
dir_split(void)
{
	OK(dfs_dir_split(splitter.fs, world.head));
	files_create("new", NEW_NR);
}

static void
container_start(const char *props)
{
	static unsigned nr;
	dfs_attr_t      attr = {.da_props = tc_props(props)};

	snprintf(world.label, sizeof(world.label), "cont%u", nr++);
	OK(dfs_cont_create_with_label(world.poh, world.label, &attr, NULL, NULL, NULL));
	daos_prop_free(attr.da_props);
	mount_open(&splitter);
	dir_prepare();
}

static int
replicated_start(void **state)
{
	container_start("rd_fac:1");
	return 0;
}

static int
single_start(void **state)
{
	container_start("rd_fac:0");
	return 0;
}

static int
encrypted_start(void **state)
{
	container_start("rd_fac:1,compression:zstd,encryption:aes-gcm256");
	return 0;
}

static int
bucket_start(void **state)
{
	static unsigned nr;
	char            text[32];
	daos_prop_t    *label;
	uuid_t          uuid;

	snprintf(world.label, sizeof(world.label), "bucket%u", nr++);
	snprintf(text, sizeof(text), "label:%s", world.label);
	label = tc_props(text);
	OK(dfs_cont_create_sorted(world.poh, &uuid, &splitter.coh, &splitter.fs));
	OK(daos_cont_set_prop(splitter.coh, label, NULL));
	daos_prop_free(label);
	dir_prepare();
	return 0;
}

static int
plain_bucket_start(void **state)
{
	OK(setenv("DFS_PLAIN_LAYOUT", "1", 1));
	bucket_start(state);
	return unsetenv("DFS_PLAIN_LAYOUT");
}

static int
compat_bucket_start(void **state)
{
	OK(setenv("DAOS_COMPAT", "3", 1));
	bucket_start(state);
	return unsetenv("DAOS_COMPAT");
}

/** The client runs the pipelines of its listings itself. */
static int
encrypted_bucket_start(void **state)
{
	encrypted_start(state);
	dfs_sort_new_dirs(splitter.fs);
	OK(dfs_add_feature(splitter.fs, DFS_FEATURE_SORTED_SPLIT));
	dir_prepare();
	return 0;
}

static int
container_stop(void **state)
{
	victim_set(NULL);
	is_crowded = false;
	mount_close(&splitter);
	mount_close(&stale);
	return 0;
}

/* ---- listings ---- */

struct names {
	uint32_t nr;
	char     v[NAMES_MAX][16];
};

static bool
names_have(const struct names *names, const char *name)
{
	for (uint32_t i = 0; i < names->nr; i++)
		if (strcmp(names->v[i], name) == 0)
			return true;
	return false;
}

static void
names_add(struct names *names, const char *name)
{
	assert_false(names_have(names, name));
	assert_true(names->nr < NAMES_MAX && strlen(name) < sizeof(names->v[0]));
	memcpy(names->v[names->nr++], name, strlen(name) + 1);
}

enum reader { READ_PLAIN, READ_PLUS, READ_FILTERED, READER_NR };

/** Adds up to three names. */
static void
page_read(dfs_obj_t *dir, enum reader reader, daos_anchor_t *anchor, struct names *names)
{
	struct dirent   entries[3];
	struct stat     stats[ARRAY_NR(entries)];
	uint32_t        nr = ARRAY_NR(entries);
	dfs_pipeline_t *all;

	OK(dfs_pipeline_create(dir->dfs, (dfs_predicate_t){0}, 0, &all));
	if (reader == READ_PLAIN)
		OK(dfs_readdir(dir->dfs, dir, anchor, &nr, entries));
	else if (reader == READ_PLUS)
		OK(dfs_readdirplus(dir->dfs, dir, anchor, &nr, entries, stats));
	else
		OK(dfs_readdir_with_filter(dir->dfs, dir, all, anchor, &nr, entries, NULL, NULL, NULL));
	OK(dfs_pipeline_destroy(all));
	for (uint32_t i = 0; i < nr; i++)
		names_add(names, entries[i].d_name);
}

static void
rest_read(dfs_obj_t *dir, enum reader reader, daos_anchor_t anchor, struct names *names)
{
	while (!daos_anchor_is_eof(&anchor))
		page_read(dir, reader, &anchor, names);
}

static struct names
names_of(dfs_obj_t *dir, enum reader reader)
{
	struct names names = {0};

	rest_read(dir, reader, (daos_anchor_t)DAOS_ANCHOR_INIT, &names);
	return names;
}

/** A new client lists @nr names, each once, and can look up each. The name @present is among them, and @absent is not. */
static void
dir_verify(uint32_t nr, const char *present, const char *absent)
{
	struct mount fresh;
	struct names names;
	struct stat  st;

	mount_open(&fresh);
	names = names_of(fresh.dir, READ_PLAIN);
	assert_int_equal(names.nr, nr);
	for (uint32_t i = 0; i < nr; i++)
		OK(dfs_stat(fresh.fs, fresh.dir, names.v[i], &st));
	assert_true(present == NULL || names_have(&names, present));
	assert_true(absent == NULL || dfs_stat(fresh.fs, fresh.dir, absent, &st) == ENOENT);
	mount_close(&fresh);
}

/* ---- the first call of the stale client ---- */

static int
stat_new(void)
{
	return dfs_stat(stale.fs, stale.dir, "new0", &(struct stat){0});
}

static int
look_up_path(void)
{
	dfs_obj_t *file;
	int        rc = dfs_lookup(stale.fs, "/dir/new0", O_RDONLY, &file, NULL, NULL);

	return rc != 0 ? rc : dfs_release(file);
}

static int
create_again(void)
{
	return file_create(&stale, "new0");
}

static int
create_more(void)
{
	return file_create(&stale, "more");
}

static int
make_subdir(void)
{
	return dfs_mkdir(stale.fs, stale.dir, "more", 0755, 0);
}

static int
remove_new(void)
{
	return dfs_remove(stale.fs, stale.dir, "new0", false, NULL);
}

static int
remove_dir(void)
{
	return dfs_remove(stale.fs, NULL, "dir", false, NULL);
}

static int
rename_old(void)
{
	return dfs_move(stale.fs, stale.dir, "old0", stale.dir, "more", NULL);
}

static int
replace_new(void)
{
	return dfs_move(stale.fs, stale.dir, "old0", stale.dir, "new0", NULL);
}

static int
replace_old(void)
{
	return dfs_move(stale.fs, stale.dir, "new0", stale.dir, "old0", NULL);
}

static int
exchange(void)
{
	return dfs_exchange(stale.fs, stale.dir, "old0", stale.dir, "new0");
}

static int
change_mode(void)
{
	return dfs_chmod(stale.fs, stale.dir, "new0", S_IFREG | 0600);
}

static int
link_with_xattr(void)
{
	dfs_obj_t  *file;
	daos_size_t bytes = 0;
	int         rc = dfs_lookup_rel(stale.fs, stale.dir, "new0", O_RDWR, &file, NULL, NULL);

	if (rc != 0)
		return rc;
	rc = dfs_setxattr(stale.fs, file, "user.a", "value", 5, 0);
	if (rc == 0)
		rc = dfs_hard_link(stale.fs, file, stale.dir, "more");
	if (rc == 0)
		rc = dfs_listxattr(stale.fs, file, NULL, &bytes);
	OK(dfs_release(file));
	assert_true(rc != 0 || bytes == sizeof("user.a"));
	return rc;
}

static int
create_in_txn(struct dfs_txn *txn, void *arg)
{
	return dfs_txn_create(txn, stale.dir, "more", &(struct dfs_txn_file){.xattr = {.name = "user.a", .value = "", .bytes = 0}});
}

static int
create_as_gateway(void)
{
	return dfs_txn_run(stale.fs, create_in_txn, NULL);
}

static const struct call {
	int (*run)(void);
	int         rc;
	uint32_t    name_nr;
	const char *present, *absent;
} calls[] = {
	{stat_new, 0, NAME_NR},
	{look_up_path, 0, NAME_NR},
	{create_again, EEXIST, NAME_NR},
	{create_more, 0, NAME_NR + 1, "more"},
	{make_subdir, 0, NAME_NR + 1, "more"},
	{remove_new, 0, NAME_NR - 1, NULL, "new0"},
	{remove_dir, ENOTEMPTY, NAME_NR},
	{rename_old, 0, NAME_NR, "more", "old0"},
	{replace_new, 0, NAME_NR - 1, "new0", "old0"},
	{replace_old, 0, NAME_NR - 1, "old0", "new0"},
	{exchange, 0, NAME_NR},
	{change_mode, 0, NAME_NR},
	{link_with_xattr, 0, NAME_NR + 1, "more"},
	{create_as_gateway, 0, NAME_NR + 1, "more"},
};

static void
each_call_can_be_the_first_after_a_split(void **state)
{
	for (const struct call *call = calls; call < calls + ARRAY_NR(calls); call++) {
		dir_prepare();
		dir_split();
		assert_int_equal(call->run(), call->rc);
		dir_verify(call->name_nr, call->present, call->absent);
	}
}

static int
typed_add(void *names, const char *name, mode_t type, ino_t ino)
{
	names_add(names, name);
	return 0;
}

static void
stale_reopen(void)
{
	mount_close(&stale);
	mount_open(&stale);
}

static void
each_kind_of_listing_has_each_name_once(void **state)
{
	struct names    typed = {0};
	struct dfs_page page;

	dir_split();
	for (enum reader reader = 0; reader < READER_NR; reader++, stale_reopen())
		assert_int_equal(names_of(stale.dir, reader).nr, NAME_NR);
	for (daos_anchor_t anchor = DAOS_ANCHOR_INIT; !daos_anchor_is_eof(&anchor);)
		OK(dfs_list_typed(stale.dir, &anchor, typed_add, &typed));
	assert_int_equal(typed.nr, NAME_NR);
	stale_reopen();
	OK(dfs_page_read(stale.dir, &(struct dfs_page_args){.from = "", .nr_max = NAMES_MAX}, &page));
	assert_int_equal(page.nr, NAME_NR);
	dfs_page_fini(&page);
}

static void
a_listing_with_attributes_takes_one_request_before_the_split(void **state)
{
	struct dirent entries[NAMES_MAX];
	struct stat   stats[NAMES_MAX];
	uint32_t      nr = NAMES_MAX;

	requests.nr = 0;
	OK(dfs_readdirplus(stale.fs, stale.dir, &(daos_anchor_t){0}, &nr, entries, stats));
	assert_int_equal(nr, OLD_NR);
	assert_int_equal(requests.nr, 1);
}

static void
a_listing_continues_across_the_split(void **state)
{
	for (enum reader reader = 0; reader < READER_NR; reader++) {
		daos_anchor_t anchor = DAOS_ANCHOR_INIT;
		struct names  names = {0};

		dir_prepare();
		page_read(stale.dir, reader, &anchor, &names);
		dir_split();
		rest_read(stale.dir, reader, anchor, &names);
		assert_int_equal(names.nr, NAME_NR);
	}
}

/** Each part is listed by a new client, as in a parallel find. */
static void
the_parts_divide_the_names(void **state)
{
	uint32_t      part_nr = 0;
	daos_anchor_t anchor;

	dir_split();
	OK(dfs_obj_anchor_split(stale.dir, &part_nr, NULL));
	assert_int_equal(part_nr, 1 + obj_split_tail_grp_nr(world.head));
	assert_int_equal(dfs_obj_anchor_set(stale.dir, part_nr, &anchor), EINVAL);
	for (enum reader reader = 0; reader < READER_NR; reader++) {
		struct names names = {0};

		for (uint32_t part = 0; part < part_nr; part++) {
			stale_reopen();
			OK(dfs_obj_anchor_set(stale.dir, part, &anchor));
			rest_read(stale.dir, reader, anchor, &names);
			assert_true(part > 0 || names.nr == OLD_NR);
		}
		assert_int_equal(names.nr, NAME_NR);
	}
}

/** An NFS client continues a listing at a position, possibly through another mount. */
static void
positions_ascend_and_survive_the_split(void **state)
{
	uint64_t     before = dfs_name_position(stale.dir, "old0");
	struct names all;

	dir_split();
	all = names_of(splitter.dir, READ_PLAIN);
	assert_int_equal(dfs_name_position(splitter.dir, "old0"), before);
	for (uint32_t i = 0; i < all.nr; i++) {
		uint64_t      position = dfs_name_position(splitter.dir, all.v[i]);
		struct names  by_position = {0}, by_name = {0};
		daos_anchor_t anchor;

		assert_true(i == 0 || position > dfs_name_position(splitter.dir, all.v[i - 1]));
		stale_reopen();
		assert_true(dfs_anchor_at(stale.dir, position, &anchor));
		rest_read(stale.dir, READ_PLUS, anchor, &by_position);
		stale_reopen();
		OK(dfs_dir_anchor_set(stale.dir, all.v[i], &anchor));
		rest_read(stale.dir, READ_PLAIN, anchor, &by_name);
		assert_int_equal(by_position.nr, all.nr - i);
		assert_int_equal(by_name.nr, all.nr - i);
	}
}

/** A restarted mount continues a listing without looking anything up. It takes a lower position for the end of the directory. */
static void
a_listing_that_begins_in_the_tail_has_its_positions(void **state)
{
	struct names  names = {0};
	daos_anchor_t anchor;

	dir_split();
	assert_true(dfs_anchor_at(stale.dir, dfs_name_position(splitter.dir, "new0"), &anchor));
	OK(dfs_list_typed(stale.dir, &anchor, typed_add, &names));
	assert_true(names_have(&names, "new0"));
	for (uint32_t i = 0; i < names.nr; i++)
		assert_int_equal(dfs_name_position(stale.dir, names.v[i]), dfs_name_position(splitter.dir, names.v[i]));
}

/* ---- the directory as a whole ---- */

static uint32_t
dkey_nr_of(daos_obj_id_t oid)
{
	static char     keys[NAMES_MAX * OBJ_SPLIT_KEY_BYTES];
	daos_key_desc_t kds[NAMES_MAX];
	daos_anchor_t   anchor = DAOS_ANCHOR_INIT;
	uint32_t        total = 0;
	daos_handle_t   oh;
	d_iov_t         iov;

	OK(daos_obj_open(splitter.coh, oid, DAOS_OO_RO, &oh, NULL));
	for (uint32_t nr = NAMES_MAX; !daos_anchor_is_eof(&anchor); total += nr, nr = NAMES_MAX) {
		d_iov_set(&iov, keys, sizeof(keys));
		OK(daos_obj_list_dkey(oh, DAOS_TX_NONE, &nr, kds, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, &anchor, NULL));
	}
	OK(daos_obj_close(oh, NULL));
	return total;
}

static void
a_name_takes_as_many_requests_as_before_and_avoids_the_head(void **state)
{
	uint32_t before;

	OK(file_create(&stale, "first"));
	requests.nr = 0;
	OK(file_create(&stale, "second"));
	assert_int_equal(dfs_stat(stale.fs, stale.dir, "missing", &(struct stat){0}), ENOENT);
	before = requests.nr;
	dir_split();
	OK(file_create(&stale, "third"));
	requests.nr = 0;
	OK(file_create(&stale, "fourth"));
	assert_int_equal(dfs_stat(stale.fs, stale.dir, "missing", &(struct stat){0}), ENOENT);
	assert_int_equal(requests.nr, before);
	assert_int_equal(dkey_nr_of(world.head), OLD_NR + 4); /* with "first", "second", the record and the map */
}

static void
the_modification_time_follows_the_tail(void **state)
{
	struct stat before, by_handle, by_name;

	dir_split();
	OK(dfs_ostat(splitter.fs, splitter.dir, &before));
	OK(dfs_remove(splitter.fs, splitter.dir, "new0", false, NULL));
	OK(dfs_ostat(stale.fs, stale.dir, &by_handle));
	stale_reopen();
	OK(dfs_stat(stale.fs, NULL, "dir", &by_name));
	assert_true(dfs_is_later(&by_handle.st_mtim, &before.st_mtim));
	assert_memory_equal(&by_name.st_mtim, &by_handle.st_mtim, sizeof(struct timespec));
}

static void
a_removed_directory_leaves_nothing_and_takes_no_name(void **state)
{
	dir_split();
	for (uint32_t i = 0; i < OLD_NR; i++)
		OK(dfs_remove(splitter.fs, splitter.dir, (char[]){'o', 'l', 'd', (char)('0' + i), '\0'}, false, NULL));
	assert_int_equal(remove_dir(), ENOTEMPTY);
	OK(dfs_remove(stale.fs, NULL, "dir", true, NULL));
	assert_int_equal(file_create(&splitter, "new0"), ENOENT);
	assert_int_equal(file_create(&stale, "old0"), ENOENT);
	assert_int_equal(dfs_dir_split(splitter.fs, world.head) != 0, true);
	assert_int_equal(dkey_nr_of(world.head) + dkey_nr_of(obj_split_tail_of(world.head)), 0);
}

/** The move reads every ancestor in one transaction, and there are more of them than a client keeps maps for. */
static void
a_directory_moves_below_many_split_ancestors(void **state)
{
	dfs_obj_t *parent, *dir, *deepest;
	char       path[2 * 200 + 8] = "/dir";

	OK(dfs_mkdir(splitter.fs, NULL, "moved", 0755, 0));
	OK(dfs_dup(splitter.fs, splitter.dir, O_RDWR, &parent));
	for (size_t len = strlen(path); len + 3 < sizeof(path); len += 2, parent = dir) {
		OK(dfs_open(splitter.fs, parent, "d", S_IFDIR | 0755, O_RDWR | O_CREAT, 0, 0, NULL, &dir));
		OK(dfs_dir_split(splitter.fs, parent->oid));
		OK(dfs_release(parent));
		memcpy(path + len, "/d", 3);
	}
	OK(dfs_release(parent));
	OK(dfs_lookup(stale.fs, path, O_RDWR, &deepest, NULL, NULL));
	OK(dfs_move(stale.fs, NULL, "moved", deepest, "moved", NULL));
	OK(dfs_release(deepest));
}

static void
a_directory_with_a_named_class_never_splits(void **state)
{
	dfs_obj_t *dir;

	OK(dfs_open(splitter.fs, NULL, "named", S_IFDIR | 0755, O_RDWR | O_CREAT, OC_RP_2G1, 0, NULL, &dir));
	assert_int_equal(dfs_dir_split(splitter.fs, dir->oid), ENOTSUP);
	OK(dfs_release(dir));
}

/* ---- failures ---- */

static void
any_request_of_a_split_or_of_the_next_create_can_fail(void **state)
{
	for (bool has_failed = true; has_failed;) {
		static uint32_t fail_at;
		bool            is_created;

		dir_prepare();
		requests.nr = 0;
		requests.fail_at = ++fail_at;
		(void)!dfs_dir_split(splitter.fs, world.head);
		(void)!create_more();
		has_failed = requests.nr >= fail_at;
		requests.fail_at = 0;
		is_created = dfs_stat(splitter.fs, splitter.dir, "more", &(struct stat){0}) == 0;
		assert_int_equal(create_more(), is_created ? EEXIST : 0);
		dir_verify(OLD_NR + 1, "more", NULL);
	}
}

static void
object_punch(daos_obj_id_t oid)
{
	daos_handle_t oh;

	OK(daos_obj_open(splitter.coh, oid, DAOS_OO_RW, &oh, NULL));
	OK(daos_obj_punch(oh, DAOS_TX_NONE, 0, NULL));
	OK(daos_obj_close(oh, NULL));
}

static void
check_run(uint64_t flags, const char *dir_name)
{
	container_stop(NULL);
	OK(dfs_cont_check(world.poh, world.label, flags, dir_name));
	mount_open(&splitter);
}

static void
file_verify(const char *dir, const char *name)
{
	char        path[128];
	struct stat st;
	dfs_obj_t  *file;

	snprintf(path, sizeof(path), "%s/%s", dir, name);
	OK(dfs_lookup(splitter.fs, path, O_RDONLY, &file, NULL, &st));
	assert_int_equal(st.st_size, strlen(name));
	OK(dfs_release(file));
}

static void
the_check_keeps_the_tail_even_if_the_head_is_lost(void **state)
{
	dir_split();
	check_run(DFS_CHECK_REMOVE, NULL);
	dir_verify(NAME_NR, NULL, NULL);
	object_punch(world.head);
	stale_reopen();
	OK(file_create(&stale, "new1")); /* It hides the name in the tail. */
	assert_int_equal(dfs_dir_split(stale.fs, world.head), ENOTSUP);
	check_run(DFS_CHECK_REMOVE, NULL);
	check_run(DFS_CHECK_RELINK, "found");
	dir_verify(NEW_NR, "new1", "old0");
	file_verify("/dir", "new0");
}

/** The file system is whole after each failure, or cannot be mounted until the rewrite is resumed. */
static void
a_rewrite_can_fail_in_any_step(void **state)
{
	uint32_t resumed_nr = 0;

	OK(dfs_dir_split(splitter.fs, world.head));
	files_create("new", 2);
	for (int of_tail = 0; of_tail <= 1; of_tail++) {
		for (int rc = ENOMEM, nr = 1; rc != 0; nr++) {
			dfs_t *fs = NULL;

			requests.fail_at = requests.nr + nr;
			rc = dfs_drop_lost_of(splitter.fs, of_tail ? obj_split_tail_of(world.head) : world.head);
			assert_int_equal(rc, requests.nr >= requests.fail_at ? ENOMEM : 0);
			requests.fail_at = 0;
			if (dfs_mount(world.poh, splitter.coh, O_RDONLY, &fs) == EUCLEAN) {
				OK(dfs_drop_resume(splitter.coh));
				resumed_nr++;
			} else {
				OK(dfs_umount(fs));
			}
			dir_verify(OLD_NR + 2, "new1", NULL);
		}
	}
	assert_true(resumed_nr > 0);
	container_stop(NULL);
	assert_int_equal(dfs_cont_check(world.poh, world.label, DFS_CHECK_REMOVE, NULL), EUCLEAN);
	check_run(DFS_CHECK_DROP_LOST | DFS_CHECK_RELINK, "found");
	check_run(DFS_CHECK_REMOVE, NULL);
	file_verify("/dir", "old0");
	file_verify("/dir", "new0");
}

static void
a_shelter_that_has_lost_keys_replaces_nothing(void **state)
{
	daos_obj_id_t shelter = {.hi = DFS_OID_HI_SHELTER};
	dfs_t        *fs;

	for (uint32_t nr = 1; dfs_mount(world.poh, splitter.coh, O_RDONLY, &fs) == 0; nr++) { /* until the punch fails */
		OK(dfs_umount(fs));
		requests.fail_at = requests.nr + nr;
		assert_int_equal(dfs_drop_lost_of(splitter.fs, world.head), ENOMEM);
	}
	OK(daos_obj_generate_oid(splitter.coh, &shelter, DAOS_OT_AKEY_LEXICAL, daos_obj_id2class(world.head), 0, 0));
	assert_int_equal(dkey_nr_of(shelter), dkey_nr_of(world.head));
	object_punch(shelter);
	check_run(DFS_CHECK_DROP_LOST | DFS_CHECK_RELINK, "found");
	dir_verify(OLD_NR, "old0", NULL);
}

static void
the_check_recovers_or_frees_a_directory_without_a_name(void **state)
{
	char path[96];

	for (int has_head = 0; has_head <= 1; has_head++) {
		dir_prepare();
		dir_split();
		if (!has_head)
			object_punch(world.head);
		OK(dfs_entry_remove(splitter.fs->root.oh, DAOS_TX_NONE, "dir"));
		check_run(DFS_CHECK_RELINK, "found");
		snprintf(path, sizeof(path), "/lost+found/found/%lu.%lu", (unsigned long)world.head.hi,
			 (unsigned long)world.head.lo);
		file_verify(path, "new0");
		OK(dfs_entry_remove(splitter.fs->root.oh, DAOS_TX_NONE, "lost+found"));
		check_run(DFS_CHECK_REMOVE, NULL);
		assert_int_equal(dkey_nr_of(world.head) + dkey_nr_of(obj_split_tail_of(world.head)), 0);
	}
}

/** Finds two names with the same hash. */
static void
twins_find(char twins[2][16])
{
	const uint32_t mask = (1u << 20) - 1;
	struct {
		uint32_t hash, number;
	} *seen = calloc(mask + 1, sizeof(*seen));

	for (uint32_t number = 1;; number++) {
		d_iov_t  dkey;
		uint32_t hash;

		d_iov_set(&dkey, twins[0], (size_t)snprintf(twins[0], sizeof(twins[0]), "t%u", number));
		hash = obj_split_hash(&dkey);
		if (seen[hash & mask].number != 0 && seen[hash & mask].hash == hash) {
			snprintf(twins[1], sizeof(twins[1]), "t%u", seen[hash & mask].number);
			break;
		}
		seen[hash & mask].hash = hash;
		seen[hash & mask].number = number;
	}
	free(seen);
}

/** The head is lost and gets new names, and then the directory loses its own name. No file of the tail may stay unreachable. */
static void
a_repair_keeps_files_whose_names_collide(void **state)
{
	char       twins[2][16], path[96], name[96];
	dfs_obj_t *hidden;

	twins_find(twins);
	dir_split();
	OK(file_create(&splitter, twins[0]));
	OK(dfs_lookup_rel(splitter.fs, splitter.dir, "new1", O_RDONLY, &hidden, NULL, NULL));
	snprintf(name, sizeof(name), "/lost+found/found/%lu.%lu", (unsigned long)hidden->oid.hi, (unsigned long)hidden->oid.lo);
	OK(dfs_release(hidden));
	object_punch(world.head);
	stale_reopen();
	OK(file_create(&stale, twins[1]));
	OK(file_create(&stale, "new1"));
	OK(dfs_entry_remove(splitter.fs->root.oh, DAOS_TX_NONE, "dir"));
	check_run(DFS_CHECK_RELINK, "found");
	snprintf(path, sizeof(path), "/lost+found/found/%lu.%lu", (unsigned long)world.head.hi, (unsigned long)world.head.lo);
	file_verify(path, twins[0]);
	file_verify(path, twins[1]);
	file_verify(path, "new1");
	OK(dfs_lookup(splitter.fs, name, O_RDONLY, &hidden, NULL, NULL));
	OK(dfs_release(hidden));
}

static void
a_damaged_map_is_an_error(void **state)
{
	uint32_t      descending[] = {2, 1};
	daos_key_t    dkey;
	daos_iod_t    iod;
	d_iov_t       iov;
	daos_handle_t oh;

	dir_split();
	obj_split_keys(&dkey, &iod);
	iod.iod_size = sizeof(descending);
	d_iov_set(&iov, descending, sizeof(descending));
	OK(daos_obj_open(splitter.coh, world.head, DAOS_OO_RW, &oh, NULL));
	OK(daos_obj_update(oh, DAOS_TX_NONE, 0, &dkey, 1, &iod, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, NULL));
	OK(daos_obj_close(oh, NULL));
	assert_int_equal(stat_new(), EIO);
	assert_int_equal(create_more(), EIO);
}

/* ---- folders of buckets ---- */

static int
name_compare(const void *a, const void *b)
{
	return strcmp(a, b);
}

/** The names "!0" and "#0" come before the keys of the map and the record, and "p0" follows all names of the head. */
static void
pages_merge_the_head_and_the_tail(void **state)
{
	static const uint32_t sizes[] = {1, 2, 7, NAMES_MAX};
	struct names          all;

	files_create("#", 1);
	dir_split();
	files_create("!", 1);
	files_create("p", 1);
	all = names_of(splitter.dir, READ_PLAIN);
	assert_int_equal(all.nr, NAME_NR + 3);
	qsort(all.v, all.nr, sizeof(all.v[0]), name_compare);
	for (const uint32_t *size = sizes; size < sizes + ARRAY_NR(sizes); size++, stale_reopen()) {
		for (uint32_t first = 0; first < all.nr; first++) {
			uint32_t             end = first % 2 == 0 ? all.nr : all.nr - 1;
			struct dfs_page_args args = {.from = all.v[first], .until = all.v[end], .nr_max = *size};
			struct dfs_page      page;

			OK(dfs_page_read(stale.dir, &args, &page));
			assert_int_equal(page.nr, MIN_OF(*size, end - first));
			assert_true(page.more || first + page.nr == end);
			for (uint32_t i = 0; i < page.nr; i++)
				assert_string_equal(page.entries[i].name, all.v[first + i]);
			dfs_page_fini(&page);
		}
	}
}

static int
touch_and_create(struct dfs_txn *txn, void *other_dir)
{
	return dfs_txn_touch(txn, other_dir, "absent", NULL) ?: create_in_txn(txn, NULL);
}

static void
a_gateway_splits_the_folder_that_is_crowded(void **state)
{
	dfs_obj_t *other;

	OK(dfs_open(stale.fs, NULL, "other", S_IFDIR | 0755, O_RDWR | O_CREAT, 0, 0, NULL, &other));
	is_crowded = true;
	OK(dfs_txn_run(stale.fs, touch_and_create, other)); /* The leader of /other gets this commit. */
	OK(dfs_release(other));
	assert_int_equal(dkey_nr_of(obj_split_tail_of(world.head)), 0);
	OK(dfs_remove(stale.fs, stale.dir, "more", false, NULL));
	OK(create_as_gateway());
	assert_int_equal(dkey_nr_of(obj_split_tail_of(world.head)), 2); /* with a copy of the record */
	dir_verify(OLD_NR + 1, "more", NULL);
}

static void
a_gateway_that_cannot_split_still_stores_its_object(void **state)
{
	dir_split();
	object_punch(world.head);
	stale_reopen();
	is_crowded = true;
	decline_nr = 0;
	OK(create_as_gateway());
	assert_true(decline_nr > 0);
	dir_verify(1, "more", NULL);
}

static int
unwrap_in_txn(struct dfs_txn *txn, void *arg)
{
	const struct dfs_item_attrs attrs = {.value = "user.a", .flag = "user.b"};
	struct dfs_item             dir, inner = {0};
	int                         rc = dfs_item_open(stale.fs, txn, NULL, "dir", &attrs, &dir);

	if (rc == 0)
		rc = dfs_item_open(stale.fs, txn, dir.obj, "new0", &attrs, &inner);
	if (rc == 0)
		rc = dfs_txn_unwrap(txn, NULL, &dir, &inner);
	dfs_item_close(&inner);
	dfs_item_close(&dir);
	return rc;
}

/** A folder gives way to its last key. A copy of its record that stayed in the tail would admit names that no path reaches. */
static void
an_unwrapped_directory_takes_no_name(void **state)
{
	struct names all;

	dir_split();
	all = names_of(splitter.dir, READ_PLAIN);
	for (uint32_t i = 0; i < all.nr; i++) {
		if (strcmp(all.v[i], "new0") == 0)
			continue;
		assert_int_equal(dfs_txn_run(stale.fs, unwrap_in_txn, NULL), ENOTEMPTY);
		OK(dfs_remove(splitter.fs, splitter.dir, all.v[i], false, NULL));
	}
	OK(dfs_txn_run(stale.fs, unwrap_in_txn, NULL));
	assert_int_equal(file_create(&splitter, "new1"), ENOENT);
	assert_int_equal(dkey_nr_of(world.head) + dkey_nr_of(obj_split_tail_of(world.head)), 0);
}

static void
a_bucket_of_release_3_splits_only_after_its_upgrade(void **state)
{
	OK(dfs_add_feature(splitter.fs, DFS_FEATURE_PROGRESSIVE));
	OK(dfs_add_feature(splitter.fs, DFS_FEATURE_SPLIT));
	dir_prepare();
	assert_int_equal(dfs_dir_split(splitter.fs, world.head), ENOTSUP);
	OK(dfs_upgrade_layout(splitter.fs));
	dir_prepare();
	dir_split();
	assert_int_equal(dfs_upgrade_layout(stale.fs), EALREADY);
}

/* ---- past states ---- */

static daos_epoch_t
snapshot_take(void)
{
	daos_epoch_t epoch = 0;

	OK(daos_cont_create_snap(splitter.coh, &epoch, NULL, NULL));
	return epoch;
}

static uint32_t
name_nr_at(daos_epoch_t epoch)
{
	dfs_t       *fs;
	dfs_obj_t   *dir;
	struct names names;

	OK(dfs_mount_snap(world.poh, splitter.coh, O_RDONLY, epoch, NULL, &fs));
	OK(dfs_lookup_rel(fs, NULL, "dir", O_RDONLY, &dir, NULL, NULL));
	names = names_of(dir, READ_PLAIN);
	for (uint32_t i = 0; i < names.nr; i++)
		OK(dfs_stat(fs, dir, names.v[i], &(struct stat){0}));
	OK(dfs_release(dir));
	OK(dfs_umount(fs));
	return names.nr;
}

static int
change_add(const struct dfs_change *change, void *names)
{
	assert_memory_equal(change->dfc_path, "/dir/", strlen("/dir/"));
	names_add(names, change->dfc_path + strlen("/dir/"));
	return 0;
}

static uint32_t
change_nr_between(daos_epoch_t from, daos_epoch_t to)
{
	struct names         names = {0};
	struct dfs_diff_info info;
	dfs_diff_t          *diff;

	OK(dfs_diff_open(world.poh, splitter.coh, from, 0, &diff));
	OK(dfs_diff_next(diff, to, change_add, &names, &info));
	OK(dfs_diff_close(diff));
	return names.nr;
}

/** "old0" is gone before the split, so the map does not have it, and the first snapshot must be read without the map. */
static void
snapshots_diffs_and_undo_see_both_objects(void **state)
{
	daos_epoch_t before = snapshot_take(), after, last;

	OK(dfs_remove(splitter.fs, splitter.dir, "old0", false, NULL));
	dir_split();
	after = snapshot_take();
	OK(change_mode());
	OK(dfs_remove(splitter.fs, splitter.dir, "new1", false, NULL));
	last = snapshot_take();
	assert_int_equal(name_nr_at(before), OLD_NR);
	assert_int_equal(name_nr_at(after), NAME_NR - 1);
	assert_int_equal(change_nr_between(before, after), 1 + NEW_NR);
	assert_int_equal(change_nr_between(after, last), 2);
	OK(dfs_remove(splitter.fs, NULL, "dir", true, NULL));
	OK(dfs_undo(splitter.fs, "/", &(struct daos_undo){.du_epoch = after}));
	dir_verify(NAME_NR - 1, "new1", "old0");
}

static void
a_rollback_undoes_the_split_for_open_directories(void **state)
{
	daos_epoch_t before = snapshot_take();

	dir_split();
	mount_close(&stale);
	OK(daos_cont_rollback(splitter.coh, before, NULL));
	OK(file_create(&splitter, "more"));
	dir_verify(OLD_NR + 1, "more", "new0");
	OK(dfs_dir_split(splitter.fs, world.head));
	OK(file_create(&splitter, "new0"));
	dir_verify(OLD_NR + 2, "new0", "new1");
}

/** One process of a job rolls back, after all have unmounted. The directory then splits again, with other names in its head. */
static void
a_rollback_undoes_the_split_for_a_shared_handle(void **state)
{
	daos_epoch_t before = snapshot_take();
	d_iov_t      shared = {0};

	mount_close(&stale);
	OK(daos_cont_local2global(splitter.coh, &shared));
	d_iov_set(&shared, malloc(shared.iov_buf_len), shared.iov_buf_len);
	OK(daos_cont_local2global(splitter.coh, &shared));
	OK(daos_cont_global2local(world.poh, shared, &stale.coh));
	free(shared.iov_buf);
	OK(dfs_remove(splitter.fs, splitter.dir, "old0", false, NULL));
	dir_split();
	OK(daos_cont_rollback(splitter.coh, before, NULL));
	OK(dfs_dir_split(splitter.fs, world.head));
	OK(dfs_mount(world.poh, stale.coh, O_RDWR, &stale.fs));
	OK(dfs_lookup_rel(stale.fs, NULL, "dir", O_RDWR, &stale.dir, NULL, NULL));
	assert_int_equal(file_create(&stale, "old0"), EEXIST);
	mount_close(&stale);
	dir_verify(OLD_NR, "old0", "new0");
}

static int
world_start(void **state)
{
	OK(unsetenv("DFS_PLAIN_LAYOUT"));
	world.tc = tc_start(&(struct tc_opts){.engine_nr = 3, .tgt_nr = 3});
	tc_pool_create(world.tc, "pool", NULL);
	world.client = tc_client_start(world.tc);
	OK(daos_pool_connect("pool", NULL, DAOS_PC_RW, &world.poh, NULL, NULL));
	return 0;
}

static int
world_stop(void **state)
{
	OK(daos_pool_disconnect(world.poh, NULL));
	tc_client_stop(world.tc, world.client);
	tc_stop(world.tc);
	return 0;
}

#define TEST_IN(kind, test) \
	{ \
#test " (" #kind ")", test, kind##_start, container_stop \
	}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		TEST_IN(replicated, each_call_can_be_the_first_after_a_split),
		TEST_IN(single, each_call_can_be_the_first_after_a_split),
		TEST_IN(encrypted, each_call_can_be_the_first_after_a_split),
		TEST_IN(replicated, each_kind_of_listing_has_each_name_once),
		TEST_IN(encrypted, each_kind_of_listing_has_each_name_once),
		TEST_IN(replicated, a_listing_with_attributes_takes_one_request_before_the_split),
		TEST_IN(replicated, a_listing_continues_across_the_split),
		TEST_IN(replicated, the_parts_divide_the_names),
		TEST_IN(encrypted, the_parts_divide_the_names),
		TEST_IN(replicated, positions_ascend_and_survive_the_split),
		TEST_IN(replicated, a_listing_that_begins_in_the_tail_has_its_positions),
		TEST_IN(replicated, a_name_takes_as_many_requests_as_before_and_avoids_the_head),
		TEST_IN(replicated, the_modification_time_follows_the_tail),
		TEST_IN(replicated, a_removed_directory_leaves_nothing_and_takes_no_name),
		TEST_IN(replicated, a_directory_moves_below_many_split_ancestors),
		TEST_IN(replicated, a_directory_with_a_named_class_never_splits),
		TEST_IN(replicated, any_request_of_a_split_or_of_the_next_create_can_fail),
		TEST_IN(replicated, the_check_keeps_the_tail_even_if_the_head_is_lost),
		TEST_IN(replicated, the_check_recovers_or_frees_a_directory_without_a_name),
		TEST_IN(replicated, a_repair_keeps_files_whose_names_collide),
		TEST_IN(replicated, a_rewrite_can_fail_in_any_step),
		TEST_IN(encrypted_bucket, a_rewrite_can_fail_in_any_step),
		TEST_IN(replicated, a_shelter_that_has_lost_keys_replaces_nothing),
		TEST_IN(replicated, a_damaged_map_is_an_error),
		TEST_IN(replicated, snapshots_diffs_and_undo_see_both_objects),
		TEST_IN(replicated, a_rollback_undoes_the_split_for_open_directories),
		TEST_IN(replicated, a_rollback_undoes_the_split_for_a_shared_handle),
		TEST_IN(bucket, each_call_can_be_the_first_after_a_split),
		TEST_IN(bucket, each_kind_of_listing_has_each_name_once),
		TEST_IN(bucket, a_listing_continues_across_the_split),
		TEST_IN(bucket, a_removed_directory_leaves_nothing_and_takes_no_name),
		TEST_IN(bucket, the_check_keeps_the_tail_even_if_the_head_is_lost),
		TEST_IN(bucket, snapshots_diffs_and_undo_see_both_objects),
		TEST_IN(bucket, a_rollback_undoes_the_split_for_open_directories),
		TEST_IN(bucket, a_gateway_splits_the_folder_that_is_crowded),
		TEST_IN(bucket, a_gateway_that_cannot_split_still_stores_its_object),
		TEST_IN(bucket, an_unwrapped_directory_takes_no_name),
		TEST_IN(bucket, pages_merge_the_head_and_the_tail),
		TEST_IN(encrypted_bucket, pages_merge_the_head_and_the_tail),
		TEST_IN(replicated, pages_merge_the_head_and_the_tail),
		TEST_IN(plain_bucket, a_bucket_of_release_3_splits_only_after_its_upgrade),
		TEST_IN(compat_bucket, a_bucket_of_release_3_splits_only_after_its_upgrade),
	};

	return cmocka_run_group_tests_name("split directories", tests, world_start, world_stop);
}
