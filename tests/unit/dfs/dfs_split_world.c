/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "dfs_split_world.h"

#include "dfs/dfs_feature.h"
#include "dfs/dir/dfs_sorted.h"
#include "dfs/names/dfs_txn.h"
#include "object/server/obj_server.h"

struct world world;
struct mount splitter, stale;

/* ---- counting requests, and making one fail ---- */

struct requests requests;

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

_Atomic bool     is_crowded;
_Atomic uint32_t decline_nr;

typeof(obj_split_admit) __wrap_obj_split_admit, __real_obj_split_admit;

int
__wrap_obj_split_admit(struct obj_call *call)
{
	int rc = __real_obj_split_admit(call);

	decline_nr += (call->in->flags & OBJ_RF_DECLINES_SPLIT) != 0;
	return rc == 0 && is_crowded && (call->in->flags & OBJ_RF_OFFERS_SPLIT) ? OBJ_RC_CROWDED : rc;
}

/* ---- mounts ---- */

void
mount_open(struct mount *mount)
{
	OK(daos_cont_open(world.poh, world.label, DAOS_COO_RW, &mount->coh, NULL, NULL));
	OK(dfs_mount(world.poh, mount->coh, O_RDWR, &mount->fs));
	if (dfs_lookup_rel(mount->fs, NULL, "dir", O_RDWR, &mount->dir, NULL, NULL) != 0)
		mount->dir = NULL;
}

void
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

int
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

void
files_create(const char *prefix, uint32_t nr)
{
	for (uint32_t i = 0; i < nr; i++) {
		char name[16];

		snprintf(name, sizeof(name), "%s%u", prefix, i);
		OK(file_create(&splitter, name));
	}
}

void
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

void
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

int
replicated_start(void **state)
{
	container_start("rd_fac:1");
	return 0;
}

int
single_start(void **state)
{
	container_start("rd_fac:0");
	return 0;
}

int
encrypted_start(void **state)
{
	container_start("rd_fac:1,compression:zstd,encryption:aes-gcm256");
	return 0;
}

int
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

int
plain_bucket_start(void **state)
{
	OK(setenv("DFS_PLAIN_LAYOUT", "1", 1));
	bucket_start(state);
	return unsetenv("DFS_PLAIN_LAYOUT");
}

int
compat_bucket_start(void **state)
{
	OK(setenv("DAOS_COMPAT", "3", 1));
	bucket_start(state);
	return unsetenv("DAOS_COMPAT");
}

int
encrypted_bucket_start(void **state)
{
	encrypted_start(state);
	dfs_sort_new_dirs(splitter.fs);
	OK(dfs_add_feature(splitter.fs, DFS_FEATURE_SORTED_SPLIT));
	dir_prepare();
	return 0;
}

int
container_stop(void **state)
{
	victim_set(NULL);
	is_crowded = false;
	mount_close(&splitter);
	mount_close(&stale);
	return 0;
}

void
stale_reopen(void)
{
	mount_close(&stale);
	mount_open(&stale);
}

int
world_start(void **state)
{
	OK(unsetenv("DFS_PLAIN_LAYOUT"));
	world.tc = tc_start(&(struct tc_opts){.engine_nr = 3, .tgt_nr = 3});
	tc_pool_create(world.tc, "pool", NULL);
	world.client = tc_client_start(world.tc);
	OK(daos_pool_connect("pool", NULL, DAOS_PC_RW, &world.poh, NULL, NULL));
	return 0;
}

int
world_stop(void **state)
{
	OK(daos_pool_disconnect(world.poh, NULL));
	tc_client_stop(world.tc, world.client);
	tc_stop(world.tc);
	return 0;
}

/* ---- listings ---- */

bool
names_have(const struct names *names, const char *name)
{
	for (uint32_t i = 0; i < names->nr; i++)
		if (strcmp(names->v[i], name) == 0)
			return true;
	return false;
}

void
names_add(struct names *names, const char *name)
{
	assert_false(names_have(names, name));
	assert_true(names->nr < NAMES_MAX && strlen(name) < sizeof(names->v[0]));
	memcpy(names->v[names->nr++], name, strlen(name) + 1);
}

void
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

void
rest_read(dfs_obj_t *dir, enum reader reader, daos_anchor_t anchor, struct names *names)
{
	while (!daos_anchor_is_eof(&anchor))
		page_read(dir, reader, &anchor, names);
}

struct names
names_of(dfs_obj_t *dir, enum reader reader)
{
	struct names names = {0};

	rest_read(dir, reader, (daos_anchor_t)DAOS_ANCHOR_INIT, &names);
	return names;
}

void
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

/* ---- objects ---- */

uint32_t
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

void
object_punch(daos_obj_id_t oid)
{
	daos_handle_t oh;

	OK(daos_obj_open(splitter.coh, oid, DAOS_OO_RW, &oh, NULL));
	OK(daos_obj_punch(oh, DAOS_TX_NONE, 0, NULL));
	OK(daos_obj_close(oh, NULL));
}
