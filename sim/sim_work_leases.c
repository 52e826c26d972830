/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Mounts with leases of one file system. Each worker replaces a file of its own again and again, as an editor does, in one of two
 * directories that all share, and reads those of others. Each directory has one more file, which all of its workers replace. Who
 * reads gets a whole version, and none older than the last one that was synced; without faults, than the last one that was written.
 * Now and then a worker gives a directory of its own a new mode and time, or removes it; what it has synced it finds again.
 * It does the same to a file that stays, whose extended attribute must stay, too.
 */
#include "sim_mount.h"

#include <daos/dfs_lib_int.h>
#include <daos_errno.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include "base/errno_map.h"

#define WORKER_MAX (2 * SIM_CLIENT_MAX)
#define COMMON     WORKER_MAX /* the files of no worker: this and the next */
#define RECENT_NR  4096u
#define WORDS_MAX  1500u

/** Versions of a file; 0: none. */
static struct versions {
	uint32_t begun, written, synced;
	uint32_t reader_nr; /* that have opened one: it is destroyed when there is none */
} files[COMMON + 2], stones[WORKER_MAX];
/** Of the common files' recent versions: the newest one that had begun when it was written; 0: it may yet be. */
static uint32_t written_at[2][RECENT_NR];
static bool     created;

/* ---- calls ---- */

struct nest {
	uint32_t life_nr, begun, synced; /* synced 0: it is not there */
};

struct mount {
	struct sim_worker *w;
	daos_handle_t      coh;
	dfs_t             *dfs;
	dfs_obj_t         *dirs[2];
	struct nest        nest;
	uint32_t           words[WORDS_MAX];
};

static bool
call_end(struct sim_worker *w, int err, int expected)
{
	int rc = err == 0 ? 0 : err == expected ? -DER_NONEXIST
						: daos_errno2der(err);

	SIM_CHECK(err == 0 || err == expected || sim.fault_nr > 0, "worker %u: %s: %s, without a fault", w->id, w->doing,
		  strerror(err));
	if (err == EIO || err == EAGAIN || err == EHOSTUNREACH || err == ENOTCONN || err == EBUSY)
		rc = -DER_TIMEDOUT;
	return sim_call_end(w, rc, expected != 0 ? -DER_NONEXIST : 0);
}

static uint32_t
words_of(uint32_t version)
{
	return 1 + version * 2654435761U % WORDS_MAX;
}

static uint32_t
version_begin(uint32_t id)
{
	uint32_t version = ++files[id].begun;

	if (id >= COMMON)
		written_at[id % 2][version % RECENT_NR] = 0;
	return version;
}

static void
version_written(uint32_t id, uint32_t version)
{
	files[id].written = MAX_OF(files[id].written, version);
	if (id >= COMMON)
		written_at[id % 2][version % RECENT_NR] = files[id].begun;
}

/** Was @version done with before @other began? */
static bool
is_older(uint32_t id, uint32_t version, uint32_t other)
{
	uint32_t at = written_at[id % 2][version % RECENT_NR];

	if (id < COMMON || version == 0 || version + RECENT_NR <= files[id].begun)
		return version < other;
	return at != 0 && at < other;
}

static int
replace(struct mount *m, uint32_t id, bool syncs)
{
	dfs_obj_t      *dir = m->dirs[id % 2], *obj;
	uint32_t        version = version_begin(id);
	char            name[32], new_name[16];
	d_iov_t         iov;
	struct dfs_gone gone = {0};
	daos_obj_id_t   oid;
	int             err;

	snprintf(name, sizeof(name), "new%u.%u", id, version);
	snprintf(new_name, sizeof(new_name), "file%u", id);
	for (uint32_t i = 0; i < words_of(version); i++)
		m->words[i] = version + i;
	d_iov_set(&iov, m->words, words_of(version) * sizeof(*m->words));
	dfs_lease_want(dir);
	err = dfs_open(m->dfs, dir, name, S_IFREG | 0644, O_CREAT | O_EXCL | O_RDWR, OC_UNKNOWN, 4096, NULL, &obj);
	if (err != 0)
		return err;
	err = dfs_write(m->dfs, obj, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, 0, NULL);
	if (err == 0)
		err = dfs_rename(m->dfs, dir, name, dir, new_name, 0, &oid, &gone);
	if (err == 0) {
		dfs_obj_rename(obj, dir, new_name);
		version_written(id, version);
	}
	if (err == 0 && id < COMMON && files[id].reader_nr == 0)
		err = dfs_gone_destroy(m->dfs, &gone);
	if (err == 0 && syncs && (err = dfs_obj_sync(obj)) == 0)
		files[id].synced = MAX_OF(files[id].synced, version);
	(void)dfs_release(obj);
	return err;
}

static void
file_check(struct mount *m, uint32_t id)
{
	d_iov_t         iov;
	daos_size_t     got = 0;
	dfs_obj_t      *obj;
	char            name[16];
	struct versions before;
	int             err;

	snprintf(name, sizeof(name), "file%u", id);
	d_iov_set(&iov, m->words, sizeof(m->words));
	sim_call_begin(m->w, "reading a file");
	before = files[id];
	files[id].reader_nr++;
	err = dfs_lookup_rel(m->dfs, m->dirs[id % 2], name, O_RDONLY, &obj, NULL, NULL);
	if (err == 0) {
		err = dfs_read(m->dfs, obj, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, 0, &got, NULL);
		(void)dfs_release(obj);
	}
	files[id].reader_nr--;
	if (!call_end(m->w, err, ENOENT))
		return;
	if (err == 0 && got == 0 && id < COMMON && sim.fault_nr > 0 && files[id].begun > 1 && !sim.verifying)
		return; /* a holder that was away has replaced and destroyed it since it was opened */
	if (err != 0 || got == 0)
		m->words[0] = 0;
	SIM_CHECK(!is_older(id, m->words[0], sim.fault_nr == 0 ? before.written : before.synced) && m->words[0] <= files[id].begun,
		  "worker %u reads version %u of %s: %u was synced, %u written", m->w->id, m->words[0], name, before.synced,
		  before.written);
	SIM_CHECK(err != 0 || got == words_of(m->words[0]) * sizeof(*m->words), "%s has %lu bytes", name, (unsigned long)got);
	for (uint32_t i = 0; i < got / sizeof(*m->words); i++)
		SIM_CHECK(m->words[i] == m->words[0] + i, "word %u of %s is of another version", i, name);
}

/* ---- a worker's own directory ---- */

/** Of one that has got a name and is synced: its time is then stored after its batches. */
static int
nest_mark(struct mount *m, dfs_obj_t *nest)
{
	struct stat st = {.st_mode = 0700 | (m->nest.begun + 1) % 0100, .st_mtime = m->nest.begun + 1};
	int         err = dfs_mkdir(m->dfs, nest, "egg", 0755, OC_UNKNOWN);

	if (err == 0 || err == EEXIST)
		err = dfs_obj_sync(nest);
	if (err == 0)
		err = dfs_osetattr(m->dfs, nest, &st, DFS_SET_ATTR_MODE | DFS_SET_ATTR_MTIME);
	m->nest.begun++;
	if (err == 0 && (err = dfs_obj_sync(nest)) == 0)
		m->nest.synced = m->nest.begun;
	return err;
}

static int
nest_change(struct mount *m)
{
	dfs_obj_t  *dir = m->dirs[m->w->id % 2], *nest;
	uint32_t    synced = m->nest.synced;
	char        name[32];
	struct stat st = {0};
	int         err;

	snprintf(name, sizeof(name), "nest%u.%u.%u", m->w->id, m->w->sc->life_nr, m->nest.life_nr);
	dfs_lease_want(dir);
	err = dfs_open_stat(m->dfs, dir, name, S_IFDIR | 0755, O_RDWR | (synced == 0 ? O_CREAT | O_EXCL : 0), OC_UNKNOWN, 0, NULL,
			    &nest, &st);
	SIM_CHECK(synced == 0 ||
			  (err != ENOENT && (err != 0 || (st.st_mtime == synced && (st.st_mode & 0777) == (0700 | synced % 0100)))),
		  "%s was synced with mode and time %u, and has %o and %ld: %s", name, synced, st.st_mode, (long)st.st_mtime,
		  strerror(err));
	m->nest.synced = 0;
	if (err == 0) {
		err = synced != 0 && psim_below(2) == 0 ? dfs_remove(m->dfs, dir, name, true, NULL) : nest_mark(m, nest);
		(void)dfs_release(nest);
	}
	m->nest.life_nr += m->nest.synced == 0; /* whatever became of it */
	return err;
}

/* ---- a worker's file that stays ---- */

/** Its time counts the changes, and its mode follows that. */
static int
stone_check(struct mount *m, uint32_t id, const char *name, dfs_obj_t **ret_obj)
{
	struct versions before = stones[id];
	daos_size_t     bytes = 0;
	struct stat     st;
	int             err = dfs_lookup_rel(m->dfs, m->dirs[id % 2], name, O_RDWR, ret_obj, NULL, &st);

	if (err != 0 || before.synced == 0)
		return err;
	SIM_CHECK(st.st_mtime >= (sim.fault_nr == 0 ? before.written : before.synced) && st.st_mtime <= stones[id].begun &&
			  (st.st_mode & 0777) == (0700 | st.st_mtime % 0100),
		  "%s has mode %o and time %ld: %u was synced, %u set", name, st.st_mode, (long)st.st_mtime, before.synced,
		  before.written);
	if (psim_below(4) == 0)
		SIM_CHECK(dfs_getxattr(m->dfs, *ret_obj, "user.kind", NULL, &bytes) != ENODATA, "%s has lost its attribute", name);
	return 0;
}

static int
stone_mark(struct mount *m, dfs_obj_t *obj, struct versions *stone)
{
	uint32_t    version = ++stone->begun;
	struct stat st = {.st_mode = 0700 | version % 0100, .st_mtime = version};
	int         err = stone->synced == 0 ? dfs_setxattr(m->dfs, obj, "user.kind", "stone", 5, 0) : 0;

	if (err == 0)
		err = dfs_osetattr(m->dfs, obj, &st, DFS_SET_ATTR_MODE | DFS_SET_ATTR_MTIME);
	if (err == 0)
		stone->written = version;
	if (err == 0 && psim_below(2) == 0 && (err = dfs_obj_sync(obj)) == 0)
		stone->synced = version;
	return err;
}

static int
stone_step(struct mount *m, uint32_t id)
{
	bool       is_own = id == m->w->id;
	dfs_obj_t *obj;
	char       name[16];
	int        err;

	snprintf(name, sizeof(name), "stone%u", id);
	if (is_own)
		dfs_lease_want(m->dirs[id % 2]);
	err = stone_check(m, id, name, &obj);
	if (err == ENOENT && is_own && stones[id].synced == 0)
		err = dfs_open(m->dfs, m->dirs[id % 2], name, S_IFREG | 0644, O_CREAT | O_RDWR, OC_UNKNOWN, 4096, NULL, &obj);
	if (err != 0)
		return err;
	if (is_own)
		err = stone_mark(m, obj, &stones[id]);
	(void)dfs_release(obj);
	return err;
}

/* ---- lives ---- */

static int
dirs_open(struct mount *m)
{
	int err = m->dirs[0] != NULL ? 0 : dfs_lookup(m->dfs, "/", O_RDWR, &m->dirs[0], NULL, NULL);

	if (err == 0)
		err = dfs_mkdir(m->dfs, NULL, "dir", 0755, OC_UNKNOWN);
	return err != 0 && err != EEXIST ? err : dfs_lookup_rel(m->dfs, NULL, "dir", O_RDWR, &m->dirs[1], NULL, NULL);
}

static bool
mount_open(struct mount *m)
{
	struct sim_worker *w = m->w;
	dfs_attr_t         attr = {.da_file_oclass_id = sim_file_oclass(), .da_props = sim.opts.seal ? sim_cont_props() : NULL};

	while (!created && !sim_work_gives_up(w)) {
		sim_call_begin(w, "creating a file system");
		if (call_end(w, dfs_cont_create_with_label(w->poh, "leases", &attr, NULL, NULL, NULL), EEXIST))
			created = true;
	}
	if (created)
		SIM_RETRY(w, "opening a container", daos_cont_open(w->poh, "leases", DAOS_COO_RW, &m->coh, NULL, NULL));
	while (daos_handle_is_valid(m->coh) && m->dfs == NULL && !sim_work_gives_up(w)) {
		sim_call_begin(w, "mounting");
		(void)call_end(w, dfs_mount(w->poh, m->coh, O_RDWR, &m->dfs), ENOENT); /* another is making it */
		if (m->dfs == NULL && sim.verifying)
			break; /* and has died */
	}
	for (bool is_done = !sim.opts.progressive; !is_done && m->dfs != NULL && !sim_work_gives_up(w);) {
		sim_call_begin(w, "upgrading the layout");
		is_done = call_end(w, dfs_upgrade_layout(m->dfs), EALREADY);
	}
	while (m->dfs != NULL && m->dirs[1] == NULL && !sim_work_gives_up(w)) {
		sim_call_begin(w, "opening directories");
		(void)call_end(w, dirs_open(m), 0);
	}
	return m->dirs[1] != NULL && dfs_leases_start(m->dfs, sim_task_spawn) == 0;
}

static void
step(struct mount *m)
{
	uint32_t kind = psim_below(45), id = psim_below(4) == 0 ? COMMON + m->w->id % 2 : m->w->id;

	if (kind == 0) {
		file_check(m, psim_below(2 * sim.opts.client_nr));
	} else if (kind < 6) {
		file_check(m, id);
	} else if (kind == 6) {
		psim_sleep_ns(psim_below(8 * SIM_SEC)); /* another one has the directory to himself */
	} else if (kind >= 40) {
		sim_call_begin(m->w, "changing attributes");
		(void)call_end(m->w, stone_step(m, psim_below(8) == 0 ? psim_below(2 * sim.opts.client_nr) : m->w->id), ENOENT);
	} else if (kind > 36) {
		sim_call_begin(m->w, "changing a directory");
		(void)call_end(m->w, nest_change(m), sim.fault_nr > 0 ? ENOENT : 0);
	} else {
		sim_call_begin(m->w, "replacing a file");
		(void)call_end(m->w, replace(m, id, kind < 12), sim.fault_nr > 0 ? ENOENT : 0);
	}
}

static void
leases_run(struct sim_worker *w)
{
	struct mount *m = psim_world_alloc(sizeof(*m));

	*m = (struct mount){.w = w, .coh = DAOS_HDL_INVAL};
	sim_tasks_begin(w->sc);
	if (mount_open(m)) {
		while (!sim.verifying && !sim_work_over(w))
			step(m);
		for (uint32_t id = 0; sim.verifying && id < 2 * sim.opts.client_nr; id++)
			file_check(m, id);
		if (sim.verifying)
			file_check(m, COMMON + w->id % 2);
		dfs_leases_stop(m->dfs);
	}
	sim_tasks_end(w->sc);
	for (unsigned i = 0; i < ARRAY_NR(m->dirs); i++)
		if (m->dirs[i] != NULL)
			(void)dfs_release(m->dirs[i]);
	if (m->dfs != NULL)
		(void)dfs_umount(m->dfs);
	if (daos_handle_is_valid(m->coh))
		(void)daos_cont_close(m->coh, NULL);
	psim_world_free(m);
}

const struct sim_work sim_work_leases = {.name = "leases", .run = leases_run, .verify = leases_run, .think_ns = 40 * SIM_MS};
