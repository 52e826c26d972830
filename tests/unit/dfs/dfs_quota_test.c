/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Quotas: random calls through two mounts against a model (QUOTA_SEED, QUOTA_STEPS); many at once; what it costs to have none. */
#include "dfs/quota/quota_ledger.h"

#include <stdatomic.h>
#include "dfs_mounted.h"
#include "object/client/obj_client.h"

#define KEEP         DFS_QUOTA_KEEP
#define NONE         DFS_QUOTA_NONE
#define DIR_AT(path) (&(dfs_quota_owner_t){DFS_QUOTA_DIR, 0, path})
#define USER(id)     (&(dfs_quota_owner_t){DFS_QUOTA_USER, id, NULL})
#define GROUP(id)    (&(dfs_quota_owner_t){DFS_QUOTA_GROUP, id, NULL})
#define OK(call)     assert_int_equal(call, 0)

static char          data[64 << 10];
static daos_handle_t coh;
static dfs_t        *mounts[2];
static atomic_uint   call_nr;

int __wrap_dc_task_create(tse_task_func_t func, tse_sched_t *sched, daos_event_t *ev, tse_task_t **ret_task);
int __real_dc_task_create(tse_task_func_t func, tse_sched_t *sched, daos_event_t *ev, tse_task_t **ret_task);

static unsigned calls_to_stop; /* 0: no client is going to stop */
static void     usage_check(void);

static thread_local unsigned calls_to_rival; /* 0: no second command is going to run */
static void                  rival_run(void);

static thread_local enum { WATCH_OFF, WATCH_ON, WATCH_LOOKING } watch;
static void watched_check(void);

/** All calls of libdaos begin with it. */
int
__wrap_dc_task_create(tse_task_func_t func, tse_sched_t *sched, daos_event_t *ev, tse_task_t **ret_task)
{
	call_nr++;
	if (calls_to_stop > 0 && (func == dc_tx_open_task || func == dc_tx_close_task) && --calls_to_stop == 0)
		usage_check();
	if (calls_to_rival > 0 && --calls_to_rival == 0)
		rival_run();
	if (watch == WATCH_ON)
		watched_check();
	return __real_dc_task_create(func, sched, ev, ret_task);
}

static int
cont_start(void **state)
{
	static unsigned nr;
	char            label[16];

	snprintf(label, sizeof(label), "quota%u", nr++);
	OK(dfs_cont_create_with_label(m.poh, label, &(dfs_attr_t){.da_chunk_size = 16 << 10}, NULL, &coh, &mounts[0]));
	return dfs_mount(m.poh, coh, O_RDWR, &mounts[1]);
}

static int
cont_stop(void **state)
{
	OK(dfs_umount(mounts[0]));
	OK(dfs_umount(mounts[1]));
	return daos_cont_close(coh, NULL);
}

static int
take_first(const dfs_quota_t *quota, void *ret_quota)
{
	*(dfs_quota_t *)ret_quota = *quota;
	return ECANCELED;
}

static dfs_quota_t
quota_of(const dfs_quota_owner_t *owner)
{
	dfs_quota_t quota;

	OK(dfs_quota_sync(mounts[1]));
	assert_int_equal(dfs_quota_report(mounts[0], owner, take_first, &quota), ECANCELED);
	return quota;
}

static void
assert_usage(const dfs_quota_owner_t *owner, uint64_t bytes, uint64_t files)
{
	dfs_quota_t quota = quota_of(owner);

	assert_int_equal(quota.dq_bytes, bytes);
	assert_int_equal(quota.dq_files, files);
	assert_true(quota.dq_counted);
}

static dfs_obj_t *
open_at(dfs_t *fs, const char *path)
{
	dfs_obj_t *obj;

	OK(dfs_lookup(fs, path, O_RDWR, &obj, NULL, NULL));
	return obj;
}

static int
write_at(dfs_obj_t *file, daos_off_t off, size_t bytes)
{
	d_iov_t iov;

	d_iov_set(&iov, data, bytes);
	return dfs_write(file->dfs, file, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, off, NULL);
}

static int
file_make(dfs_t *fs, dfs_obj_t *dir, const char *name, size_t bytes)
{
	dfs_obj_t *file;
	int        rc = dfs_open(fs, dir, name, S_IFREG | 0644, O_CREAT | O_EXCL | O_RDWR, 0, 0, NULL, &file);

	if (rc != 0)
		return rc;
	rc = write_at(file, 0, bytes);
	return dfs_release(file) == 0 ? rc : EIO;
}

/** As if its process was killed and another came. */
static void
mount_forget(dfs_t *fs)
{
	dfs_ledger_destroy(fs->ledger);
	fs->ledger = dfs_ledger_create();
	dfs_ledger_hint(fs);
}

/* ---- the model: directory 0 is the root; accounts are directories, users, groups ---- */

enum { DIR_NR = 6, NAME_NR = 3, OWNER_NR = 3, FILE_NR = DIR_NR * NAME_NR + 2, ACCOUNT_NR = DIR_NR + 2 * OWNER_NR, ID_FIRST = 5000 };

static struct model {
	int parent[DIR_NR];
	int names[DIR_NR][NAME_NR]; /* 0: none */
	struct model_file {
		int     name_nr, dir, uid, gid;
		int64_t bytes;
	} files[FILE_NR];
	int64_t limits[ACCOUNT_NR][2];
} now, next;

static const char *const names[NAME_NR] = {"a", "b", "c"};
static unsigned          refused_nr, crossing_nr;

struct step {
	dfs_t             *fs;
	int                d[2], n[2];
	dfs_obj_t         *dirs[2], *obj; /* that has the first name, or NULL */
	struct model_file *file, *other;  /* of both names, in @next */
};

static char *
path_of(int dir, char path[64])
{
	if (dir == 0)
		return strcpy(path, "/");
	(void)path_of(now.parent[dir], path);
	sprintf(path + strlen(path), "d%d/", dir);
	return path;
}

static bool
is_below(const struct model *s, int dir, int top)
{
	return dir == top || (dir != 0 && is_below(s, s->parent[dir], top));
}

static bool
has_quota(int account)
{
	return now.limits[account][0] != 0 || now.limits[account][1] != 0;
}

static int
quota_dir(int dir)
{
	return dir == 0 || has_quota(dir) ? dir : quota_dir(now.parent[dir]);
}

static int64_t
usage(const struct model *s, int account, enum dfs_resource r)
{
	int64_t sum = 0;

	for (int d = 0; d < DIR_NR && account < DIR_NR && r == DFS_FILES; d++)
		sum += is_below(s, d, account);
	for (const struct model_file *f = s->files; f < s->files + FILE_NR; f++)
		if (f->name_nr > 0 && (account < DIR_NR ? is_below(s, f->dir, account)
							: account == DIR_NR + f->uid || account == DIR_NR + OWNER_NR + f->gid))
			sum += r == DFS_FILES ? 1 : f->bytes;
	return sum;
}

static dfs_quota_owner_t
owner_of(int account, char path[64])
{
	if (account < DIR_NR)
		return *DIR_AT(path_of(account, path));
	return account < DIR_NR + OWNER_NR ? *USER(ID_FIRST + account - DIR_NR) : *GROUP(ID_FIRST + account - DIR_NR - OWNER_NR);
}

/** A call that was to lead to @next has said @rc. */
static bool
judge(int rc, bool is_crossing)
{
	int want = is_crossing ? EXDEV : 0;

	for (int a = 0; a < ACCOUNT_NR && want == 0; a++)
		for (unsigned r = 0; r < DFS_RESOURCE_NR; r++)
			if (now.limits[a][r] != 0 && usage(&next, a, r) > MAX_OF(usage(&now, a, r), now.limits[a][r]))
				want = EDQUOT;
	assert_int_equal(rc, want);
	refused_nr += rc == EDQUOT;
	crossing_nr += rc == EXDEV;
	if (rc == 0)
		now = next;
	return rc == 0;
}

static void
step_create(struct step *s)
{
	int         f = 1;
	struct stat st = {.st_uid = ID_FIRST + rand() % OWNER_NR, .st_gid = ID_FIRST + rand() % OWNER_NR};

	while (next.files[f].name_nr > 0)
		f++;
	next.files[f] = (struct model_file){1, s->d[0], (int)st.st_uid - ID_FIRST, (int)st.st_gid - ID_FIRST, 0};
	next.names[s->d[0]][s->n[0]] = f;
	(void)judge(dfs_open_stat(s->fs, s->dirs[0], names[s->n[0]], S_IFREG | 0600, O_CREAT | O_RDWR, 0, 0, NULL, &s->obj, &st),
		    false);
}

static void
step_write(struct step *s)
{
	for (int64_t off = rand() % 30000, nr = 1 + rand() % 4; nr > 0; nr--, off += 5000) {
		next = now;
		s->file->bytes = MAX_OF(s->file->bytes, off + 5000);
		(void)judge(write_at(s->obj, (daos_off_t)off, 5000), false);
	}
}

static void
step_append(struct step *s)
{
	daos_off_t off;
	size_t     bytes = 1 + (size_t)rand() % 9000;

	s->file->bytes += (int64_t)bytes;
	(void)judge(dfs_append(s->fs, s->obj, data, bytes, &off, &bytes), false);
}

static void
step_resize(struct step *s)
{
	struct stat st = {.st_size = rand() % 60000};
	int         way = rand() % 4, rc = EINVAL;
	dfs_obj_t  *again;

	s->file->bytes = way == 0 ? 0 : way == 1 ? MAX_OF(s->file->bytes, st.st_size)
						 : st.st_size;
	if (way == 0 && (rc = dfs_open(s->fs, s->dirs[0], names[s->n[0]], S_IFREG, O_RDWR | O_TRUNC, 0, 0, NULL, &again)) == 0)
		OK(dfs_release(again));
	else if (way == 1)
		rc = dfs_extend(s->fs, s->obj, (daos_size_t)st.st_size);
	else if (way == 2)
		rc = dfs_punch(s->fs, s->obj, (daos_off_t)st.st_size, DFS_MAX_FSIZE);
	else if (way == 3)
		rc = dfs_osetattr(s->fs, s->obj, &st, DFS_SET_ATTR_SIZE);
	(void)judge(rc, false);
}

static void
step_chown(struct step *s)
{
	s->file->uid = rand() % OWNER_NR;
	s->file->gid = rand() % OWNER_NR;
	(void)judge(dfs_chown(s->fs, s->dirs[0], names[s->n[0]], ID_FIRST + s->file->uid, ID_FIRST + s->file->gid, 0), false);
}

static void
step_remove(struct step *s)
{
	s->file->name_nr--;
	next.names[s->d[0]][s->n[0]] = 0;
	(void)judge(dfs_remove(s->fs, s->dirs[0], names[s->n[0]], false, NULL), false);
}

static void
step_link(struct step *s)
{
	if (s->other != NULL)
		return;
	s->file->name_nr++;
	next.names[s->d[1]][s->n[1]] = now.names[s->d[0]][s->n[0]];
	(void)judge(dfs_hard_link(s->fs, s->obj, s->dirs[1], names[s->n[1]]), quota_dir(s->d[0]) != quota_dir(s->d[1]));
}

/** What a rename replaces takes room until it is done. */
static void
step_rename(struct step *s)
{
	bool crosses = quota_dir(s->d[0]) != quota_dir(s->d[1]), swaps = s->other != NULL && rand() % 2;
	int  other = now.names[s->d[1]][s->n[1]];

	if (s->file == s->other)
		return;
	s->file->dir = s->d[1];
	next.names[s->d[1]][s->n[1]] = now.names[s->d[0]][s->n[0]];
	next.names[s->d[0]][s->n[0]] = swaps ? other : 0;
	if (swaps) {
		s->other->dir = s->d[0];
		(void)judge(dfs_exchange(s->fs, s->dirs[0], names[s->n[0]], s->dirs[1], names[s->n[1]]),
			    crosses && s->file->name_nr + s->other->name_nr > 2);
	} else if (judge(dfs_move(s->fs, s->dirs[0], names[s->n[0]], s->dirs[1], names[s->n[1]], NULL),
			 crosses && s->file->name_nr > 1)) {
		now.files[other].name_nr -= other != 0;
	}
}

/** Names of one file under two quotas leave it open which is charged: so they go before a directory gets one, or moves. */
static void
links_remove(struct step *s)
{
	char path[64];

	for (int d = 0; d < DIR_NR; d++) {
		for (int n = 0; n < NAME_NR; n++) {
			struct model_file *f = &now.files[now.names[d][n]];
			dfs_obj_t         *dir;

			f->dir = d;
			if (f->name_nr < 2)
				continue;
			dir = open_at(s->fs, path_of(d, path));
			OK(dfs_remove(s->fs, dir, names[n], false, NULL));
			OK(dfs_release(dir));
			f->name_nr--;
			now.names[d][n] = 0;
		}
	}
}

static void
step_move_dir(struct step *s)
{
	char       path[64], name[16];
	dfs_obj_t *from;

	if (is_below(&now, s->d[1], s->d[0]))
		return;
	links_remove(s);
	next = now;
	next.parent[s->d[0]] = s->d[1];
	from = open_at(s->fs, path_of(now.parent[s->d[0]], path));
	snprintf(name, sizeof(name), "d%d", s->d[0]);
	(void)judge(dfs_move(s->fs, from, name, s->dirs[1], name, NULL), quota_dir(now.parent[s->d[0]]) != quota_dir(s->d[1]));
	OK(dfs_release(from));
}

static void
step_limit(struct step *s)
{
	char              path[64];
	int               a = rand() % ACCOUNT_NR;
	bool              had = has_quota(a), removes = rand() % 3 == 0;
	dfs_quota_owner_t owner = owner_of(a, path);

	if (a < DIR_NR)
		links_remove(s);
	now.limits[a][DFS_BYTES] = removes || rand() % 4 == 0 ? 0 : 1 + usage(&now, a, DFS_BYTES) * 3 / 4 + rand() % 80000;
	now.limits[a][DFS_FILES] = removes || rand() % 2 == 0 ? 0 : 1 + usage(&now, a, DFS_FILES) * 3 / 4 + rand() % 4;
	assert_int_equal(dfs_quota_set(s->fs, &owner, (uint64_t)now.limits[a][DFS_BYTES], (uint64_t)now.limits[a][DFS_FILES]),
			 had || has_quota(a) ? 0 : ENODATA);
}

static void
step_run(bool has_quotas)
{
	static void (*const file_steps[])(struct step *) = {step_write, step_write, step_append, step_resize, step_chown,
							    step_remove, step_link, step_rename, step_rename};
	struct step s = {mounts[rand() % 2], {rand() % DIR_NR, rand() % DIR_NR}, {rand() % NAME_NR, rand() % NAME_NR}};
	int         file = now.names[s.d[0]][s.n[0]], other = now.names[s.d[1]][s.n[1]], what = rand() % 100;
	char        path[64];

	next = now;
	s.file = &next.files[file];
	s.other = other == 0 ? NULL : &next.files[other];
	for (int i = 0; i < 2; i++)
		s.dirs[i] = open_at(s.fs, path_of(s.d[i], path));
	if (file != 0)
		OK(dfs_lookup_rel(s.fs, s.dirs[0], names[s.n[0]], O_RDWR, &s.obj, NULL, NULL));
	if (what < 8 && has_quotas)
		step_limit(&s);
	else if (what < 12)
		step_move_dir(&s);
	else if (file == 0)
		step_create(&s);
	else
		file_steps[rand() % ARRAY_NR(file_steps)](&s);
	OK(s.obj == NULL ? 0 : dfs_release(s.obj));
	OK(dfs_release(s.dirs[0]));
	OK(dfs_release(s.dirs[1]));
	if (what >= 98 && has_quotas) {
		mount_forget(s.fs);
		OK(dfs_quota_recount(mounts[rand() % 2]));
	}
}

static void
accounts_compare(void)
{
	char path[64];

	for (int a = 0; a < ACCOUNT_NR; a++) {
		dfs_quota_owner_t owner = owner_of(a, path);

		if (a == 0 || a >= DIR_NR || has_quota(a))
			assert_usage(&owner, (uint64_t)usage(&now, a, DFS_BYTES), (uint64_t)usage(&now, a, DFS_FILES));
	}
}

static void
random_calls_against_a_model(void **state)
{
	const char *seed = getenv("QUOTA_SEED"), *steps = getenv("QUOTA_STEPS");
	char        path[64], name[16];

	srand(seed == NULL ? 1 : (unsigned)strtoul(seed, NULL, 10));
	for (int d = 1; d < DIR_NR; d++) {
		dfs_obj_t *dir = open_at(mounts[0], path_of(now.parent[d] = d / 2, path));

		snprintf(name, sizeof(name), "d%d", d);
		OK(dfs_mkdir(mounts[0], dir, name, 0755, 0));
		OK(dfs_release(dir));
	}
	for (int i = 0; i < 60; i++)
		step_run(false);
	OK(dfs_quota_set(mounts[0], USER(ID_FIRST - 1), 1, 1)); /* the first, and never removed */
	OK(dfs_stat(mounts[1], NULL, NULL, &(struct stat){0}));
	for (unsigned long left = steps == NULL ? 400 : strtoul(steps, NULL, 10); left > 0; left--) {
		accounts_compare();
		step_run(true);
	}
	accounts_compare();
	assert_true(refused_nr > 0 && crossing_nr > 0);
}

/* ---- single cases ---- */

static unsigned
calls_of_some_work(dfs_t *fs)
{
	unsigned   before = call_nr;
	dfs_obj_t *dir;

	OK(dfs_mkdir(fs, NULL, "work", 0755, 0));
	dir = open_at(fs, "/work");
	OK(file_make(fs, dir, "f", 100));
	OK(dfs_chown(fs, dir, "f", 7, 7, 0));
	OK(dfs_move(fs, dir, "f", NULL, "f", NULL));
	OK(dfs_release(dir));
	OK(dfs_remove(fs, NULL, "f", false, NULL));
	OK(dfs_remove(fs, NULL, "work", false, NULL));
	OK(dfs_sync(fs));
	return call_nr - before;
}

static void
no_quotas_cost_nothing(void **state)
{
	unsigned plain;

	(void)calls_of_some_work(mounts[0]); /* takes numbers for objects */
	plain = calls_of_some_work(mounts[0]);
	assert_false(dfs_may_have_quotas(mounts[0]));
	assert_int_equal(dfs_quota_report(mounts[0], NULL, take_first, NULL), ENODATA);
	assert_int_equal(dfs_quota_recount(mounts[0]), ENODATA);
	OK(dfs_quota_set(mounts[0], DIR_AT("/"), 1000, KEEP));
	OK(dfs_quota_set(mounts[0], GROUP(7), KEEP, 10));
	OK(dfs_quota_set(mounts[0], DIR_AT("/"), NONE, KEEP));
	assert_true(calls_of_some_work(mounts[0]) > plain);
	OK(dfs_quota_set(mounts[0], GROUP(7), NONE, NONE));
	assert_int_equal(calls_of_some_work(mounts[0]), plain);
	OK(dfs_umount(mounts[1]));
	OK(dfs_mount(m.poh, coh, O_RDWR, &mounts[1]));
	assert_false(dfs_may_have_quotas(mounts[1]));
}

static void
wrong_calls_are_refused(void **state)
{
	dfs_t *reader;

	OK(file_make(mounts[0], NULL, "f", 10));
	assert_int_equal(dfs_quota_set(NULL, USER(1), 1, 1), EINVAL);
	assert_int_equal(dfs_quota_set(mounts[0], NULL, 1, 1), EINVAL);
	assert_int_equal(dfs_quota_set(mounts[0], &(dfs_quota_owner_t){.dqo_kind = 9}, 1, 1), EINVAL);
	assert_int_equal(dfs_quota_set(mounts[0], USER(1), 1ULL << 63, 1), EINVAL);
	assert_int_equal(dfs_quota_set(mounts[0], DIR_AT(NULL), 1, 1), EINVAL);
	assert_int_equal(dfs_quota_set(mounts[0], DIR_AT("/missing"), 1, 1), ENOENT);
	assert_int_equal(dfs_quota_set(mounts[0], DIR_AT("/f"), 1, 1), ENOTDIR);
	OK(dfs_mount(m.poh, coh, O_RDONLY, &reader));
	assert_int_equal(dfs_quota_set(reader, USER(1), 1, 1), EPERM);
	assert_int_equal(dfs_quota_clear(reader), EPERM);
	OK(dfs_umount(reader));
	OK(dfs_quota_set(mounts[0], DIR_AT("/"), 5, 1)); /* less than there is */
	assert_int_equal(file_make(mounts[0], NULL, "g", 0), EDQUOT);
	assert_int_equal(file_make(mounts[0], NULL, "f", 0), EEXIST);
	OK(dfs_quota_clear(mounts[0]));
	OK(file_make(mounts[0], NULL, "g", 100));
}

static void
files_without_a_name_count(void **state)
{
	struct dfs_unnamed unnamed = {0};
	struct dfs_gone    gone;
	dfs_obj_t         *file, *dir;

	OK(dfs_mkdir(mounts[0], NULL, "d", 0755, 0));
	OK(dfs_quota_set(mounts[0], DIR_AT("/d"), 100, NONE));
	dir = open_at(mounts[0], "/d");
	OK(dfs_open_unnamed(mounts[0], NULL, 0600, &file, &unnamed.st));
	OK(write_at(file, 0, 101));
	assert_usage(DIR_AT("/"), 101, 3);
	assert_int_equal(dfs_name_give(mounts[0], file, dir, "f", &unnamed), EDQUOT);
	OK(dfs_punch(mounts[0], file, 60, DFS_MAX_FSIZE));
	OK(dfs_name_give(mounts[0], file, dir, "f", &unnamed));
	OK(dfs_unlink(mounts[0], dir, "f", 0, &gone));
	assert_int_equal(write_at(file, 100, 1), EDQUOT);
	assert_usage(DIR_AT("/d"), 60, 2);
	OK(dfs_gone_destroy(mounts[0], &gone));
	OK(dfs_release(file));
	OK(dfs_release(dir));
	assert_usage(DIR_AT("/d"), 0, 1);
	OK(dfs_remove(mounts[0], NULL, "d", false, NULL));
	assert_usage(DIR_AT("/"), 0, 1);
	assert_int_equal(dfs_quota_set(mounts[0], USER(1), 1, 1), 0);
	assert_int_equal(dfs_quota_set(mounts[0], USER(1), NONE, NONE),
			 0); /* the directory's has gone with it: this was the last */
	assert_false(dfs_may_have_quotas(mounts[0]));
}

static void
open_files_outlast_their_quota(void **state)
{
	struct dfs_gone gone;
	dfs_obj_t      *outer, *inner, *file;

	OK(dfs_mkdir(mounts[0], NULL, "outer", 0755, 0));
	outer = open_at(mounts[0], "/outer");
	OK(dfs_mkdir(mounts[0], outer, "inner", 0755, 0));
	inner = open_at(mounts[0], "/outer/inner");
	OK(file_make(mounts[0], inner, "f", 10));
	OK(dfs_quota_set(mounts[0], DIR_AT("/outer/inner"), 100, NONE));
	OK(dfs_quota_set(mounts[0], DIR_AT("/outer"), 100, NONE));
	file = open_at(mounts[0], "/outer/inner/f");
	OK(dfs_unlink(mounts[0], inner, "f", 0, &gone));
	OK(dfs_remove(mounts[0], outer, "inner", false, NULL));
	assert_usage(DIR_AT("/outer"), 10, 2);
	OK(dfs_gone_destroy(mounts[0], &gone));
	assert_usage(DIR_AT("/outer"), 0, 1);
	OK(dfs_release(file));
	OK(dfs_release(inner));
	OK(dfs_release(outer));
}

static void
damaged_accounts_are_mended(void **state)
{
	struct dfs_row row = dfs_ledger_row(mounts[0], (struct dfs_account_id){DFS_ROW_DIR, DFS_ROOT_INO});

	OK(dfs_quota_set(mounts[0], USER(1), 1, 1));
	for (size_t bytes = 47; bytes <= 49; bytes++) {
		memset(data, bytes == 48 ? 0x80 : 0xff, bytes);
		OK(dfs_row_put(&row, DAOS_TX_NONE, 0, data, bytes));
		OK(dfs_quota_sync(mounts[0]));
		OK(file_make(mounts[0], NULL, names[bytes - 47], 10));
	}
	OK(dfs_quota_recount(mounts[0]));
	assert_usage(DIR_AT("/"), 30, 4);
}

static void
damaged_usage_rows_and_intents_are_removed(void **state)
{
	static const size_t sizes[] = {1, 8, 39, 40, 56, 57, 311, 312, 1000};

	OK(dfs_quota_set(mounts[0], USER(1), 1, 1));
	for (unsigned i = 0; i < 2 * ARRAY_NR(sizes); i++) {
		struct dfs_row row = dfs_ledger_row(mounts[0], (struct dfs_account_id){i % 2 ? DFS_ROW_USAGE : DFS_ROW_INTENT, 7});
		size_t         bytes = sizes[i / 2];

		memset(data, 0x81, bytes);
		memset(data, 0, 16);
		data[0] = (char)(1 + i % 3);
		data[8] = DFS_ROW_USER;
		OK(dfs_row_put(&row, DAOS_TX_NONE, 0, data, bytes));
		assert_usage(DIR_AT("/"), 0, 1);
		assert_int_equal(dfs_row_get(&row, DAOS_TX_NONE, data, &bytes), ENOENT);
	}
}

static void
open_objects_notice_the_first_quota(void **state)
{
	dfs_obj_t *dir, *file;

	OK(dfs_mkdir(mounts[1], NULL, "d", 0755, 0));
	dir = open_at(mounts[1], "/d");
	OK(file_make(mounts[1], dir, "old", 10));
	file = open_at(mounts[1], "/d/old");
	OK(dfs_quota_set(mounts[0], DIR_AT("/d"), 100, 3));
	OK(file_make(mounts[1], dir, "new", 20));
	assert_int_equal(file_make(mounts[1], dir, "more", 0), EDQUOT);
	assert_int_equal(write_at(file, 0, 81), EDQUOT);
	assert_usage(DIR_AT("/d"), 30, 3);
	OK(dfs_release(file));
	OK(dfs_release(dir));
}

/* ---- crashes: mount 1 stops before or after a transaction, and mount 0 compares the usage with the files ---- */

static void
usage_check(void)
{
	static const char *const paths[] = {"/f", "/d/f", "/d/sub"};
	const dfs_quota_owner_t *owners[] = {DIR_AT("/"), DIR_AT("/d"), USER(77)};
	uint64_t                 bytes[3] = {0}, files[3] = {2, 1, 0};

	for (unsigned i = 0; i < ARRAY_NR(paths); i++) {
		dfs_obj_t  *obj;
		struct stat st;

		if (dfs_lookup(mounts[0], paths[i], O_RDONLY, &obj, NULL, &st) != 0)
			continue;
		OK(dfs_release(obj));
		for (unsigned k = 0; k < ARRAY_NR(owners); k++) {
			bool counts = k == 0 || (k == 1 ? i > 0 : st.st_uid == 77);

			files[k] += counts;
			bytes[k] += counts && S_ISREG(st.st_mode) ? st.st_size : 0;
		}
	}
	for (unsigned k = 0; k < ARRAY_NR(owners); k++) {
		dfs_quota_t quota;

		assert_int_equal(dfs_quota_report(mounts[0], owners[k], take_first, &quota), ECANCELED);
		assert_int_equal(quota.dq_bytes, bytes[k]);
		assert_int_equal(quota.dq_files, files[k]);
	}
}

static void
a_client_can_stop_at_any_step(void **state)
{
	dfs_t     *fs = mounts[1];
	dfs_obj_t *dir, *file;
	unsigned   step = 0;

	OK(dfs_mkdir(fs, NULL, "d", 0755, 0));
	OK(dfs_quota_set(mounts[0], DIR_AT("/d"), 1 << 30, NONE));
	dir = open_at(fs, "/d");
	for (bool has_stopped = true; has_stopped;) {
		calls_to_stop = ++step;
		OK(dfs_open(fs, NULL, "f", S_IFREG | 0644, O_CREAT | O_RDWR, 0, 0, NULL, &file));
		OK(write_at(file, 0, 100));
		OK(write_at(file, 100, 10));
		OK(dfs_punch(fs, file, 30, DFS_MAX_FSIZE));
		OK(dfs_release(file));
		OK(dfs_chown(fs, NULL, "f", 77, 77, 0));
		OK(dfs_move(fs, NULL, "f", dir, "f", NULL));
		OK(dfs_mkdir(fs, dir, "sub", 0755, 0));
		OK(dfs_remove(fs, dir, "sub", false, NULL));
		OK(dfs_remove(fs, dir, "f", false, NULL));
		OK(dfs_quota_sync(fs));
		has_stopped = calls_to_stop == 0;
		calls_to_stop = 0;
		usage_check();
	}
	assert_true(step > 20);
	OK(dfs_release(dir));
}

/* ---- many at once ---- */

enum { THREAD_NR = 4, ROUND_NR = 25, PIECE = 4096 };

static struct worker {
	pthread_t thread;
	int       idx, rc;
	dfs_t    *fs;
	uint64_t  made_nr;
} workers[THREAD_NR];

static void
workers_start(void *(*fn)(void *))
{
	for (int i = 0; i < THREAD_NR; i++) {
		workers[i] = (struct worker){.idx = i, .fs = mounts[i % 2]};
		OK(dfs_stat(workers[i].fs, NULL, NULL, &(struct stat){0}));
		OK(pthread_create(&workers[i].thread, NULL, fn, &workers[i]));
	}
}

static uint64_t
workers_join(int want_rc)
{
	uint64_t made_nr = 0;

	for (int i = 0; i < THREAD_NR; i++) {
		OK(pthread_join(workers[i].thread, NULL));
		made_nr += workers[i].made_nr;
	}
	for (int i = 0; i < THREAD_NR; i++)
		assert_int_equal(workers[i].rc, want_rc);
	return made_nr;
}

static void *
fill_run(void *arg)
{
	struct worker *w = arg;
	char           name[32];

	client_set_current(m.client);
	do
		snprintf(name, sizeof(name), "%d.%ju", w->idx, (uintmax_t)w->made_nr);
	while ((w->rc = file_make(w->fs, NULL, name, 0)) == 0 && ++w->made_nr < 1000);
	return NULL;
}

static void
mounts_overrun_a_limit_by_little(void **state)
{
	uint64_t made_nr;

	OK(dfs_quota_set(mounts[0], DIR_AT("/"), NONE, 161));
	workers_start(fill_run);
	made_nr = workers_join(EDQUOT);
	assert_in_range(made_nr, 160, 160 + 160 / 8 + THREAD_NR);
	assert_usage(DIR_AT("/"), 0, made_nr + 1);
}

/** Its pieces of one file that all write, and files of its own of which every second goes again. */
static void *
share_run(void *arg)
{
	struct worker *w = arg;
	dfs_obj_t     *dir = NULL, *file = NULL;
	char           name[32];

	client_set_current(m.client);
	w->rc = dfs_lookup(w->fs, "/d", O_RDWR, &dir, NULL, NULL);
	if (w->rc == 0)
		w->rc = dfs_open(w->fs, dir, "shared", S_IFREG | 0644, O_CREAT | O_RDWR, 0, 0, NULL, &file);
	for (int i = 0; i < ROUND_NR && w->rc == 0; i++) {
		snprintf(name, sizeof(name), "%d.%d", w->idx, i);
		w->rc = write_at(file, (daos_off_t)(i * THREAD_NR + w->idx) * PIECE, PIECE);
		if (w->rc == 0)
			w->rc = file_make(w->fs, dir, name, PIECE);
		if (w->rc == 0 && i % 2 == 1)
			w->rc = dfs_remove(w->fs, dir, name, false, NULL);
		w->made_nr += i % 2 == 0;
	}
	(void)dfs_release(file);
	(void)dfs_release(dir);
	return NULL;
}

static void
counts_are_right_while_others_work(void **state)
{
	OK(dfs_quota_set(mounts[0], DIR_AT("/"), 1 << 30, NONE));
	for (int recounts = 0; recounts < 2; recounts++) {
		uint64_t made_nr;

		OK(dfs_mkdir(mounts[0], NULL, "d", 0755, 0));
		workers_start(share_run);
		OK(dfs_quota_set(mounts[0], DIR_AT("/d"), 1 << 29, NONE));
		for (int i = 0; i < 3 * recounts; i++)
			OK(dfs_quota_recount(mounts[i % 2]));
		made_nr = workers_join(0);
		assert_usage(DIR_AT("/d"), (made_nr + (uint64_t)ROUND_NR * THREAD_NR) * PIECE, made_nr + 2);
		assert_usage(DIR_AT("/"), (made_nr + (uint64_t)ROUND_NR * THREAD_NR) * PIECE, made_nr + 3);
		OK(dfs_remove(mounts[1], NULL, "d", true, NULL));
		assert_usage(DIR_AT("/"), 0, 1);
	}
}

/* ---- two commands at once ---- */

static void
rival_run(void)
{
	OK(dfs_quota_set(mounts[1], DIR_AT("/d"), 77, NONE));
}

static void
rival_check(void)
{
	dfs_t *fresh;

	assert_int_equal(quota_of(DIR_AT("/d")).dq_bytes_limit, 77);
	assert_usage(DIR_AT("/d"), 0, 1);
	OK(dfs_mount(m.poh, coh, O_RDWR, &fresh));
	assert_true(dfs_may_have_quotas(fresh));
	OK(dfs_umount(fresh));
}

/** The rival's whole command runs before each call in turn of one that changes a user's limit. */
static void
race_at_each_call(uint64_t old_limit, uint64_t new_limit)
{
	OK(dfs_mkdir(mounts[0], NULL, "d", 0755, 0));
	for (unsigned nr = 1;; nr++) {
		if (old_limit != NONE)
			OK(dfs_quota_set(mounts[0], USER(1), old_limit, NONE));
		calls_to_rival = nr;
		OK(dfs_quota_set(mounts[0], USER(1), new_limit, NONE));
		if (calls_to_rival > 0)
			break;
		rival_check();
		assert_int_equal(quota_of(USER(1)).dq_bytes_limit, new_limit);
		OK(dfs_quota_clear(mounts[0]));
	}
	calls_to_rival = 0;
}

static void
two_first_quotas_both_stay(void **state)
{
	race_at_each_call(NONE, 5);
}

static void
a_quota_outlasts_the_removal_of_the_last_other_one(void **state)
{
	race_at_each_call(5, NONE);
}

/** What another client finds if the command is killed here. */
static void
watched_check(void)
{
	dfs_quota_t quota;

	watch = WATCH_LOOKING;
	if (dfs_quota_report(mounts[1], DIR_AT("/"), take_first, &quota) != ENODATA) {
		assert_int_equal(quota.dq_bytes, 100);
		assert_true(quota.dq_counted);
	}
	watch = WATCH_ON;
}

static void
the_last_quota_keeps_its_usage_until_it_is_gone(void **state)
{
	OK(file_make(mounts[0], NULL, "f", 100));
	OK(dfs_quota_set(mounts[0], DIR_AT("/"), 1000, NONE));
	watch = WATCH_ON;
	OK(dfs_quota_set(mounts[0], DIR_AT("/"), NONE, NONE));
	watch = WATCH_OFF;
	assert_int_equal(dfs_quota_recount(mounts[0]), ENODATA);
}

static void
a_quota_that_returns_outlasts_a_recount(void **state)
{
	OK(dfs_mkdir(mounts[0], NULL, "d", 0755, 0));
	OK(dfs_quota_set(mounts[0], USER(1), 5, NONE));
	rival_run();
	for (unsigned nr = 1; calls_to_rival == 0; nr++) {
		OK(dfs_quota_set(mounts[0], DIR_AT("/d"), NONE, NONE)); /* the recount removes its account */
		calls_to_rival = nr;
		OK(dfs_quota_recount(mounts[0]));
		if (calls_to_rival == 0)
			rival_check();
	}
	calls_to_rival = 0;
}

int
main(void)
{
#define TEST(fn) cmocka_unit_test_setup_teardown(fn, cont_start, cont_stop)
	const struct CMUnitTest tests[] = {
		TEST(random_calls_against_a_model),
		TEST(no_quotas_cost_nothing),
		TEST(wrong_calls_are_refused),
		TEST(files_without_a_name_count),
		TEST(open_files_outlast_their_quota),
		TEST(damaged_accounts_are_mended),
		TEST(damaged_usage_rows_and_intents_are_removed),
		TEST(open_objects_notice_the_first_quota),
		TEST(a_client_can_stop_at_any_step),
		TEST(mounts_overrun_a_limit_by_little),
		TEST(counts_are_right_while_others_work),
		TEST(two_first_quotas_both_stay),
		TEST(a_quota_outlasts_the_removal_of_the_last_other_one),
		TEST(a_quota_that_returns_outlasts_a_recount),
		TEST(the_last_quota_keeps_its_usage_until_it_is_gone),
	};

	return cmocka_run_group_tests_name("dfs/quota", tests, mounted_start, mounted_stop);
}
