/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#define D_LOGFAC LOG_FAC_MGMT
#include "embed/embed_folder.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>
#include "base/errno_map.h"
#include "base/file.h"
#include "base/log.h"
#include "base/rank_list.h"
#include "control/server/sysdb/server_db.h"
#include "platform/platform.h"

#define DEVICE     "disk0"
#define ENGINE     "engine0"
#define ENGINE_NEW "engine0.new"
#define SUPER      "/superblock.json"
#define DATABASE   "/daos_system.json"
#define SYS_NAME   "daos_server"

/** Of errno. */
static int
failed(const char *verb, const char *path)
{
	int err = errno;

	D_ERROR("cannot %s %s: %s", verb, path, strerror(err));
	return daos_errno2der(err);
}

static int
pool_add(struct mgmt_pools *pools, const uuid_t uuid, const char *label)
{
	struct mgmt_pool *pool = reallocarray(pools->v, pools->nr + 1, sizeof(*pool));

	if (pool == NULL)
		return -DER_NOMEM;
	pools->v = pool;
	pool += pools->nr++;
	*pool = (struct mgmt_pool){.label = strdup(label), .svc_ranks = d_rank_list_alloc(1)};
	if (pool->label == NULL || pool->svc_ranks == NULL)
		return -DER_NOMEM;
	uuid_copy(pool->uuid.b, uuid);
	pool->svc_ranks->rl_ranks[0] = EMBED_RANK;
	return 0;
}

/* ---- a system that is there ---- */

/** A server's engine lists its devices, one a line (engine/engine_known.c). */
static int
count_devices(const struct embed_folder *f, uint32_t *ret_nr)
{
	char  path[PATH_MAX];
	FILE *list;
	int   rc;

	snprintf(path, sizeof(path), "%s/" ENGINE "/devices", f->path);
	list = fopen(path, "re");
	*ret_nr = list == NULL ? 1 : 0;
	if (list == NULL)
		return errno == ENOENT ? 0 : failed("read", path);
	for (int c = getc(list); c != EOF; c = getc(list))
		*ret_nr += c == '\n';
	rc = ferror(list) ? failed("read", path) : 0;
	fclose(list);
	return rc;
}

/** A part of a larger system, changed by itself, would differ from the other parts. */
static int
check_whole(const struct embed_folder *f, const struct ms_db *db)
{
	uint32_t      dev_nr;
	int           rc = count_devices(f, &dev_nr);

	if (rc != 0)
		return rc;
	if (dev_nr == 1 && db->members.n == 1 && db->members.v[0].rank == EMBED_RANK && json_object_get(db->stored, "raft") == NULL)
		return 0;
	D_ERROR("the system in %s is more than one engine with one disk: start its servers, and use daos_init()", f->path);
	return -DER_NOTSUPPORTED;
}

static int
take_doc(struct embed_folder *f, const struct ms_db *db)
{
	snprintf(f->sys_name, sizeof(f->sys_name), "%s", db->system);
	f->tgt_nr = db->members.v[0].ntgts;
	MS_EACH(pool, db->pools) {
		uuid_t uuid;
		int    rc;

		if (pool->state != MS_POOL_READY) /* a server was cut off; the next one goes on */
			continue;
		if (uuid_parse(pool->uuid, uuid) != 0) {
			D_ERROR("%s/" ENGINE DATABASE ": a pool has no UUID; restore the file from a backup", f->path);
			return -DER_DF_INVAL;
		}
		rc = pool_add(&f->pools, uuid, pool->label);
		if (rc != 0)
			return rc;
	}
	return 0;
}

static int
load(struct embed_folder *f)
{
	char    path[PATH_MAX], why[PATH_MAX + 256] = "";
	const struct ms_db *db = NULL;
	json_t *doc;
	int                 rc;

	snprintf(path, sizeof(path), "%s/" ENGINE DATABASE, f->path);
	if (eaccess(path, R_OK) != 0)
		return failed("read", path);
	rc = server_file_read(path, &doc, why, sizeof(why));
	if (rc != 0) {
		D_ERROR("%s; %s", why, rc == -DER_IO ? "check the disk" : "restore the file from a backup");
		return rc;
	}
	rc = server_db_check(path, doc, db_str(doc, "system"), why, sizeof(why));
	if (rc != 0)
		D_ERROR("%s", why);
	if (rc == 0)
		rc = ms_db_decode(doc, &db, NULL);
	if (rc == 0)
		rc = check_whole(f, db);
	if (rc == 0)
		rc = take_doc(f, db);
	ms_db_release(db);
	json_decref(doc);
	return rc;
}

/* ---- a new system ---- */

static int
is_content(const struct dirent *entry)
{
	return strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0 && strcmp(entry->d_name, "lost+found") != 0;
}

static int
check_empty(const struct embed_folder *f)
{
	struct dirent **entries;
	int             nr = scandir(f->path, &entries, is_content, NULL);

	if (nr < 0)
		return failed("list", f->path);
	if (nr > 0)
		D_ERROR("%s has no system, but other files, such as %s: name a folder that is empty or missing", f->path,
			entries[0]->d_name);
	for (int i = 0; i < nr; i++)
		free(entries[i]);
	free(entries);
	return nr > 0 ? -DER_EXIST : 0;
}

/** Remove a system that was not made to the end. The name that says so goes last. */
static int
discard(const struct embed_folder *f)
{
	static const char *const files[] = {DEVICE, (ENGINE_NEW SUPER), (ENGINE_NEW SUPER ".new"), (ENGINE_NEW DATABASE),
					    (ENGINE_NEW DATABASE ".new")};
	bool                     ok = true;

	for (size_t i = 0; i < ARRAY_NR(files) && ok; i++)
		ok = unlinkat(f->fd, files[i], 0) == 0 || errno == ENOENT;
	ok = ok && fsync(f->fd) == 0 && unlinkat(f->fd, ENGINE_NEW, AT_REMOVEDIR) == 0;
	return ok ? 0 : failed("remove the unfinished system in", f->path);
}

static int
begin(struct embed_folder *f, const char *label, uint32_t tgt_nr)
{
	uuid_t pool;
	int    rc = faccessat(f->fd, ENGINE_NEW, F_OK, AT_EACCESS) == 0 ? discard(f) : 0;

	if (rc == 0)
		rc = check_empty(f);
	if (rc != 0)
		return rc;
	if (mkdirat(f->fd, ENGINE_NEW, 0700) != 0)
		return failed("write in", f->path);
	f->is_new = true;
	errno = fsync(f->fd) != 0 ? errno : d_file_sync_name(f->path);
	if (errno != 0 && errno != EACCES) /* a parent that we may not read is not ours to sync */
		return failed("sync", f->path);
	snprintf(f->sys_name, sizeof(f->sys_name), SYS_NAME);
	f->tgt_nr = tgt_nr;
	plat_uuid_generate(f->engine);
	plat_uuid_generate(pool);
	return pool_add(&f->pools, pool, label);
}

/** As control/server/sysdb/server_db.h has it. The member gets its addresses when it joins a server. NULL: no memory. */
static json_t *
new_doc(const struct embed_folder *f, const char *engine, json_int_t meta_bytes, json_int_t data_bytes)
{
	char             pool_uuid[UUID_STR_LEN], system_uuid[UUID_STR_LEN];
	uint32_t         rank = EMBED_RANK;
	struct ms_member member = {.rank = rank, .uuid = engine, .ntgts = f->tgt_nr};
	struct ms_pool   pool = {.uuid = pool_uuid,
				 .label = f->pools.v[0].label,
				 .ranks = {1, &rank},
				 .svc_reps = {1, &rank},
				 .bytes = {(uint64_t)meta_bytes, (uint64_t)data_bytes}};
	uuid_t           uuid;

	plat_uuid_generate(uuid);
	uuid_unparse_lower(uuid, system_uuid);
	uuid_unparse_lower(f->pools.v[0].uuid.b, pool_uuid);
	return ms_db_encode(&(struct ms_db){.version = MS_DB_VERSION,
					    .system = f->sys_name,
					    .uuid = system_uuid,
					    .members = {1, &member},
					    .pools = {1, &pool}});
}

/** @body: taken; NULL: there was no memory for it */
static int
store(const struct embed_folder *f, const char *name, json_t *body)
{
	char path[PATH_MAX];
	int  rc;

	snprintf(path, sizeof(path), "%s/%s", f->path, name);
	rc = body == NULL ? -DER_NOMEM : server_file_replace(path, body);
	if (rc != 0)
		D_ERROR("cannot write %s: " DF_RC, path, DP_RC(rc));
	json_decref(body);
	return rc;
}

int
embed_folder_commit(struct embed_folder *f, uint64_t meta_bytes, uint64_t data_bytes)
{
	char engine[UUID_STR_LEN];
	int  rc;

	D_ASSERT(f->is_new && f->pools.nr == 1);
	uuid_unparse_lower(f->engine, engine);
	rc = store(f, ENGINE_NEW SUPER, server_super_doc(engine, EMBED_RANK, f->sys_name));
	if (rc == 0)
		rc = store(f, ENGINE_NEW DATABASE, new_doc(f, engine, meta_bytes, data_bytes));
	if (rc != 0)
		return rc;
	if (renameat(f->fd, ENGINE_NEW, f->fd, ENGINE) != 0)
		return failed("rename " ENGINE_NEW " in", f->path);
	f->is_new = false;
	return fsync(f->fd) == 0 ? 0 : failed("sync", f->path);
}

/* ---- open and close ---- */

static int
locate(struct embed_folder *f, const char *path, bool create)
{
	char whole[PATH_MAX];

	if (create && mkdir(path, 0700) != 0 && errno != EEXIST)
		return failed("make the folder", path);
	if (realpath(path, whole) == NULL)
		return failed("open the folder", path);
	if (snprintf(f->path, sizeof(f->path), "%s", whole) >= (int)sizeof(f->path)) {
		D_ERROR("a folder's path has at most %zu bytes: %s", sizeof(f->path) - 1, path);
		return -DER_INVAL;
	}
	snprintf(f->device, sizeof(f->device), "%s/" DEVICE, f->path);
	f->fd = open(f->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	return f->fd >= 0 ? 0 : failed("open the folder", path);
}

/** The device has a lock, too, which keeps servers out; this one is there before the device is. */
static int
lock(const struct embed_folder *f)
{
	if (flock(f->fd, LOCK_EX | LOCK_NB) == 0)
		return 0;
	if (errno != EWOULDBLOCK)
		return failed("lock", f->path);
	D_ERROR("%s is open in another process: end that one, or serve the folder to both with daos_server", f->path);
	return -DER_BUSY;
}

static int
load_or_begin(struct embed_folder *f, const char *new_pool, uint32_t new_tgt_nr)
{
	if (faccessat(f->fd, ENGINE, F_OK, AT_EACCESS) == 0)
		return load(f);
	if (errno != ENOENT)
		return failed("look into", f->path);
	if (new_pool != NULL)
		return begin(f, new_pool, new_tgt_nr);
	D_ERROR("%s has no system; the second argument of daos_embed_open() creates one", f->path);
	return -DER_NONEXIST;
}

int
embed_folder_open(struct embed_folder *f, const char *path, const char *new_pool, uint32_t new_tgt_nr)
{
	int rc;

	memset(f, 0, sizeof(*f));
	rc = locate(f, path, new_pool != NULL);
	if (rc != 0)
		return rc;
	rc = lock(f);
	if (rc == 0)
		rc = load_or_begin(f, new_pool, new_tgt_nr);
	if (rc != 0)
		embed_folder_close(f);
	return rc;
}

void
embed_folder_close(struct embed_folder *f)
{
	if (f->is_new)
		(void)discard(f); /* else the next one does */
	mgmt_pools_free(&f->pools);
	(void)flock(f->fd, LOCK_UN); /* a child that is about to exec has the descriptor, too */
	close(f->fd);
}
