/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Storage of this host's engines: superblocks, device lists, scan and format.
 *
 * An engine's superblock is <scm_mount>/superblock.json: {version, uuid, rank, system, replace, recovered}. It is
 * written last when formatting, so an engine is formatted when it is there. The old one stays until then: if formatting is
 * refused, the engine still has its data. Devices are formatted by daos_engine, which alone knows their layout.
 */
#include <daos_errno.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/sysinfo.h>
#include <sys/wait.h>
#include <linux/fs.h>
#include <unistd.h>

#include "bio/bio_probe.h"
#include "control/common/ctl_dir.h"
#include "control/server/host/server_hung.h"
#include "control/server/host/server_disk.h"
#include "control/server/members/server_replace.h"
#include "control/server/server.h"
#include "control/server/sysdb/server_db.h"
#include "control/server/sysdb/server_own_system.h"
#include "drpc/drpc_modules.h"
#include "platform/platform.h"

#define JOIN_TIMEOUT_S 90

void
server_engine_binary(char *buf, size_t bytes)
{
	(void)ctl_program_find("rsvc/daos_engine", buf, bytes);
}

static void
super_path(const struct server_engine *eng, char *buf, size_t bytes)
{
	snprintf(buf, bytes, "%s/superblock.json", server_ram_tier(eng->cfg)->scm_mount);
}

static int
super_read(struct server_engine *eng)
{
	char    path[4200], errors[400];
	json_t *super = NULL;
	int     rc;

	super_path(eng, path, sizeof(path));
	rc = server_file_read(path, &super, errors, sizeof(errors));
	if (rc == -DER_NONEXIST)
		return -DER_UNINIT;
	if (rc == 0 && (db_int(super, "version") != SERVER_SUPER_VERSION || uuid_parse(db_str(super, "uuid"), eng->uuid) != 0 ||
			strcmp(db_str(super, "system"), eng->srv->cfg->name) != 0)) {
		snprintf(errors, sizeof(errors), "%s has version %u and system '%s'; expected %d and '%s'", path,
			 (unsigned)db_int(super, "version"), db_str(super, "system"), SERVER_SUPER_VERSION, eng->srv->cfg->name);
		rc = -DER_DF_INCOMPT;
	}
	if (rc == -DER_IO) /* The file may be intact. */
		snprintf(eng->error, sizeof(eng->error), "%.400s; check its owner and mode", errors);
	else if (rc != 0)
		snprintf(eng->error, sizeof(eng->error),
			 "%s; restore the file from a backup, or erase the engine's data with `dmg storage format --force -l HOST`",
			 errors);
	if (rc != 0) {
		json_decref(super);
		return rc;
	}
	eng->rank = (uint32_t)db_int(super, "rank");
	eng->replace = json_is_true(json_object_get(super, "replace"));
	eng->recovered = json_is_true(json_object_get(super, "recovered"));
	json_decref(super);
	return 0;
}

int
server_super_load(struct server_engine *eng)
{
	eng->super_rc = super_read(eng);
	return eng->super_rc;
}

static bool
file_has(const char *path, const json_t *doc)
{
	char    ignored[256];
	json_t *stored = NULL;
	bool    is_equal = server_file_read(path, &stored, ignored, sizeof(ignored)) == 0 && json_equal(stored, doc);

	json_decref(stored);
	return is_equal;
}

/** A file that is right is not written again, so that a rank can rejoin while the system disk is full. */
int
server_super_save(const struct server_engine *eng)
{
	char    path[4200], uuid[37];
	json_t *super;
	int     rc;

	super_path(eng, path, sizeof(path));
	uuid_unparse_lower(eng->uuid, uuid);
	super = server_super_doc(uuid, eng->rank, eng->srv->cfg->name);
	if (super != NULL && eng->replace) /* until it has joined */
		json_object_set_new(super, "replace", json_true());
	if (super == NULL)
		return -DER_NOMEM;
	rc = file_has(path, super) ? 0 : server_file_replace(path, super);
	json_decref(super);
	return rc;
}

/* ---- device lists ---- */

/** For the engine: when the tier's devices are faulty. */
static json_t *
auto_faulty(const struct server_auto_faulty *f)
{
	json_t *out = json_pack("{s:b}", "enable", f->enable);

	if (f->max_io_errs != NULL)
		json_object_set_new(out, "max_io_errs", json_integer(*f->max_io_errs));
	if (f->max_csum_errs != NULL)
		json_object_set_new(out, "max_csum_errs", json_integer(*f->max_csum_errs));
	return out;
}

static json_t *
tier_devices(const struct server_engine *eng, uint32_t tier_idx)
{
	const struct server_tier *t = &eng->cfg->storage[tier_idx];
	uint32_t                  roles = server_tier_roles(t), i;
	uint64_t                  bytes = 0;
	json_t                   *list = json_array(), *names = json_array();

	for (i = 0; i < 3; i++)
		if (roles & (1u << i))
			json_array_append_new(names, json_string((const char *[]){"wal", "meta", "data"}[i]));
	if (t->bdev_size != NULL && server_size(t->bdev_size, &bytes) != 0)
		bytes = 0;
	for (i = 0; i < t->bdev_list_count; i++) {
		json_t *dev = json_pack("{s:i, s:s, s:s, s:I, s:O}", "tier", (int)tier_idx, "class", t->class, "path",
					t->bdev_list[i], "size", (json_int_t)bytes, "roles", names);

		if (t->bdev_auto_faulty != NULL)
			json_object_set_new(dev, "auto_faulty", auto_faulty(t->bdev_auto_faulty));
		json_array_append_new(list, dev);
	}
	json_decref(names);
	return list;
}

/** [{"tier","class","path","size","roles"}] of all device tiers. */
static json_t *
engine_devices(const struct server_engine *eng)
{
	json_t  *all = json_array();
	uint32_t i;

	for (i = 0; i < eng->cfg->storage_count; i++) {
		if (strcmp(eng->cfg->storage[i].class, "ram") != 0) {
			json_t *some = tier_devices(eng, i);

			json_array_extend(all, some);
			json_decref(some);
		}
	}
	return all;
}

/** After a boot, a disk of this engine may have the name that another engine's bdev_list holds. */
static json_t *
other_paths(const struct server_engine *eng)
{
	const struct server_config *cfg = eng->srv->cfg;
	json_t                     *paths = json_array();

	for (uint32_t e = 0; e < cfg->engines_count; e++)
		for (uint32_t t = 0; e != eng->idx && t < cfg->engines[e].storage_count; t++)
			for (uint32_t i = 0; i < cfg->engines[e].storage[t].bdev_list_count; i++)
				json_array_append_new(paths, json_string(cfg->engines[e].storage[t].bdev_list[i]));
	return paths;
}

int
server_bdevs_write(const struct server_engine *eng, char *path, size_t path_bytes)
{
	json_t *all = engine_devices(eng);
	int     rc = 0;

	path[0] = '\0';
	if (json_array_size(all) > 0) {
		json_t *doc = json_pack("{s:O, s:o}", "bdevs", all, "other_paths", other_paths(eng));

		snprintf(path, path_bytes, "%s/daos_engine_%u.bdevs.json", eng->srv->cfg->socket_dir, eng->idx);
		if (json_dump_file(doc, path, JSON_INDENT(1)) != 0)
			rc = -DER_IO;
		json_decref(doc);
	}
	json_decref(all);
	return rc;
}

/* ---- format ---- */

/** Run daos_engine with a few arguments; its last line of stderr is the message. */
static int
run_engine(const struct server_engine *eng, const char *verb, bool force, char *error, size_t error_bytes)
{
	char        binary[4096], bdevs[4096], uuid[37], line[1024];
	const char *argv[16];
	int         fds[2], n = 0, status = 0, rc = server_bdevs_write(eng, bdevs, sizeof(bdevs));
	FILE       *f;
	pid_t       pid;

	if (rc != 0 || bdevs[0] == '\0')
		return rc;
	server_engine_binary(binary, sizeof(binary));
	uuid_unparse_lower(eng->uuid, uuid);
	argv[n++] = "daos_engine";
	argv[n++] = verb;
	argv[n++] = "-n", argv[n++] = bdevs;
	argv[n++] = "-s", argv[n++] = server_ram_tier(eng->cfg)->scm_mount;
	argv[n++] = "--uuid", argv[n++] = uuid;
	if (force)
		argv[n++] = "--force";
	argv[n] = NULL;
	if (pipe2(fds, O_CLOEXEC) != 0)
		return -DER_NOMEM;
	pid = fork();
	if (pid == 0) {
		dup2(fds[1], 1);
		dup2(fds[1], 2);
		setenv("D_LOG_MASK", "ERR", 1);
		unsetenv("D_LOG_FILE");
		execv(binary, (char *const *)argv);
		_exit(127);
	}
	close(fds[1]);
	snprintf(error, error_bytes, "%s could not be run", binary);
	f = fdopen(fds[0], "r");
	while (f != NULL && fgets(line, sizeof(line), f) != NULL) {
		line[strcspn(line, "\n")] = '\0';
		if (line[0] != '\0')
			snprintf(error, error_bytes, "%s", line);
	}
	if (f != NULL)
		fclose(f);
	if (pid < 0 || waitpid(pid, &status, 0) < 0)
		return -DER_NOMEM;
	return WIFEXITED(status) && WEXITSTATUS(status) == 0 ? 0 : -DER_IO;
}

int
server_engine_format(struct server_engine *eng, bool force, bool replace, char *error, size_t error_bytes)
{
	const char *mount = server_ram_tier(eng->cfg)->scm_mount;
	char        path[4200];
	uuid_t      old_uuid;
	int         rc;

	rc = server_format_check(eng, replace, error, error_bytes);
	if (rc != 0)
		return rc;
	rc = ctl_dirs_make(mount, 0700);
	if (rc != 0) {
		snprintf(error, error_bytes, "cannot create %s: %s", mount, strerror(errno));
		return rc;
	}
	super_path(eng, path, sizeof(path));
	if (!force && access(path, F_OK) == 0) {
		snprintf(error, error_bytes, "storage is already formatted; --force erases its data");
		return -DER_ALREADY;
	}
	uuid_copy(old_uuid, eng->uuid);
	plat_uuid_generate(eng->uuid);
	rc = run_engine(eng, "--format", force, error, error_bytes);
	if (rc != 0) {
		uuid_copy(eng->uuid, old_uuid);
		return rc;
	}
	eng->rank = NO_RANK;
	server_own_system_leave(eng->srv);
	eng->replace = replace;
	eng->recovered = false;
	eng->super_rc = 0;
	rc = server_super_save(eng);
	if (rc != 0)
		snprintf(error, error_bytes, "cannot write %s: %s", path, d_errdesc(rc));
	return rc;
}

/** A lost disk must not prevent an erasure. But it may only be detached, with all its data. */
static void
warn_of_missing_disk(const struct server_engine *eng, char *warning, size_t warning_bytes)
{
	json_t          *devs = engine_devices(eng), *dev;
	struct bio_probe probe;
	size_t           i;

	json_array_foreach(devs, i, dev) {
		bio_probe_content(db_str(dev, "path"), &probe);
		if (probe.content == BIO_CONTENT_MISSING)
			snprintf(warning, warning_bytes, "OK, but %s was not found, and may keep its data", db_str(dev, "path"));
	}
	json_decref(devs);
}

int
server_engine_erase(struct server_engine *eng, char *error, size_t error_bytes)
{
	char path[4200];
	int  rc;

	super_path(eng, path, sizeof(path));
	if (unlink(path) != 0 && errno != ENOENT) {
		snprintf(error, error_bytes, "cannot remove %s: %s", path, strerror(errno));
		return -DER_NO_PERM;
	}
	rc = run_engine(eng, "--erase", true, error, error_bytes);
	if (rc == 0)
		snprintf(error, error_bytes, "OK");
	if (rc == 0 && eng->super_rc != -DER_UNINIT)
		warn_of_missing_disk(eng, error, error_bytes);
	eng->rank = NO_RANK;
	eng->super_rc = -DER_UNINIT;
	return rc;
}

/** Are all disks of the engine there, and formatted together? It may then hold the last copy of some data. */
static bool
has_intact_disks(const struct server_engine *eng)
{
	json_t          *devs = engine_devices(eng), *dev;
	bool             intact = json_array_size(devs) > 0;
	struct bio_probe first, probe;
	size_t           i;

	json_array_foreach(devs, i, dev) {
		bio_probe_content(db_str(dev, "path"), &probe);
		if (i == 0)
			first = probe;
		intact = intact && probe.content == BIO_CONTENT_OURS && uuid_compare(probe.owner, first.owner) == 0;
	}
	json_decref(devs);
	return intact;
}

/** Without its superblock, @eng can be the owner of any disk that is not of @at. */
static bool
may_own(const struct server_engine *eng, const struct server_engine *at, const uuid_t owner)
{
	if (uuid_is_null(eng->uuid) && eng->super_rc != -DER_UNINIT)
		return uuid_compare(owner, at->uuid) != 0;
	return uuid_compare(owner, eng->uuid) == 0;
}

/** Does the bdev_list of @at name a disk of @owner, or of any engine if that is NULL? A boot can change the names of disks. */
static bool
has_disk_of(const struct server_engine *at, const struct server_engine *owner)
{
	json_t          *devs = engine_devices(at), *dev;
	bool             has = false;
	struct bio_probe probe;
	size_t           i;

	json_array_foreach(devs, i, dev) {
		(void)server_probe_disk(bio_probe_content, db_str(dev, "path"), &probe);
		has = has || (probe.content == BIO_CONTENT_OURS && !uuid_is_null(probe.owner) &&
			      (owner == NULL || may_own(owner, at, probe.owner)));
	}
	json_decref(devs);
	return has;
}

/** An engine serves with any of its disks. */
static bool
has_any_disk(const struct server_engine *eng)
{
	bool has = has_disk_of(eng, NULL);

	for (uint32_t i = 0; i < eng->srv->cfg->engines_count && !has; i++)
		has = has_disk_of(&eng->srv->engines[i], eng);
	return has;
}

/**
 * Keeps the server from starting the engine during a format. An attempt in progress is ended, if the engine keeps failing
 * because it lacks its disks. Returns false if the engine runs.
 */
static bool
hold_stopped(struct server_engine *eng, bool force, bool *ret_wanted)
{
	bool is_failing, is_held;

	pthread_mutex_lock(&eng->srv->lock);
	is_failing = force && eng->restart_nr > 0 && eng->state != ENGINE_READY && eng->state != ENGINE_JOINED;
	pthread_mutex_unlock(&eng->srv->lock);
	is_failing = is_failing && !has_intact_disks(eng);
	pthread_mutex_lock(&eng->srv->lock);
	is_held = eng->pid == 0 || (is_failing && eng->state == ENGINE_STARTING);
	*ret_wanted = eng->want;
	if (is_held && force) {
		server_engine_want(eng, false);
		server_engine_kill(eng);
	}
	pthread_mutex_unlock(&eng->srv->lock);
	return is_held && (!force || server_engine_wait(eng, false, JOIN_TIMEOUT_S) == 0);
}

static int
refuse_running(struct server_engine *eng, char *error, size_t error_bytes)
{
	pthread_mutex_lock(&eng->srv->lock);
	snprintf(error, error_bytes,
		 "the engine is running (%s) and cannot be formatted; to replace its storage, first stop it with `dmg system stop "
		 "--ranks RANK`",
		 engine_state_name(eng->state));
	pthread_mutex_unlock(&eng->srv->lock);
	return -DER_BUSY;
}

/** Formatted, the engine starts. 0, or why not. */
static int
format_engine(struct server_engine *eng, bool force, bool replace, char *error, size_t error_bytes)
{
	struct server *srv = eng->srv;
	bool           wanted;
	int            rc;

	if (!hold_stopped(eng, force, &wanted))
		return refuse_running(eng, error, error_bytes);
	rc = server_engine_format(eng, force, replace, error, error_bytes);
	pthread_mutex_lock(&srv->lock);
	if (rc != 0) {
		if (force)
			server_engine_want(eng, wanted);
		pthread_mutex_unlock(&srv->lock);
		return rc;
	}
	eng->state = ENGINE_STOPPED;
	eng->error[0] = '\0';
	server_engine_want(eng, true);
	pthread_mutex_unlock(&srv->lock);
	server_say("engine %u: storage formatted", eng->idx);
	return 0;
}

static void
explain_no_format(const struct server_engine *eng, char *error, size_t error_bytes)
{
	snprintf(error, error_bytes,
		 "nothing was formatted: this host was set up earlier, but %s has no superblock. If that folder is not mounted, "
		 "mount it, and restart daos_server. If only the folder is lost, run `daos_server storage recover`. For blank "
		 "disks, "
		 "run `dmg -l %s storage format`, with --replace to keep the rank",
		 server_ram_tier(eng->cfg)->scm_mount, eng->srv->addr);
}

void
server_auto_format(struct server *srv, bool is_ordered)
{
	char     error[1024];
	uint32_t i;

	for (i = 0; i < srv->cfg->engines_count; i++) {
		struct server_engine *eng = &srv->engines[i];
		bool                  wanted;

		pthread_mutex_lock(&srv->lock);
		wanted = eng->state == ENGINE_AWAIT_FORMAT;
		pthread_mutex_unlock(&srv->lock);
		if (!wanted || (is_ordered && format_engine(eng, false, false, error, sizeof(error)) == 0))
			continue;
		if (!is_ordered)
			explain_no_format(eng, error, sizeof(error));
		server_say("engine %u: %s", eng->idx, error);
		pthread_mutex_lock(&srv->lock);
		snprintf(eng->error, sizeof(eng->error), "%.*s", (int)sizeof(eng->error) - 1, error);
		pthread_mutex_unlock(&srv->lock);
	}
}

/** Until then no pool can be made. */
static int
await_join(struct server_engine *eng, char *error, size_t error_bytes)
{
	int rc = server_engine_wait(eng, true, JOIN_TIMEOUT_S);

	if (rc == 0)
		return 0;
	pthread_mutex_lock(&eng->srv->lock);
	snprintf(error, error_bytes, "formatted, but it has not joined the system: %s",
		 eng->error[0] != '\0' ? eng->error : d_errdesc(rc));
	pthread_mutex_unlock(&eng->srv->lock);
	return rc;
}

struct format {
	bool is_chosen;
	int  rc;
	char error[1024];
};

/**
 * A forced format that names no engines is meant for the failed ones. It spares those that are merely stopped, unless the whole
 * host is stopped and intact, and starts afresh.
 */
static void
spare_intact(struct server *srv, bool replace, struct format *formats)
{
	uint32_t nr = srv->cfg->engines_count, intact_nr = 0;

	for (uint32_t i = 0; i < nr; i++) {
		if (srv->engines[i].state != ENGINE_JOINED && !has_any_disk(&srv->engines[i]))
			continue;
		if (srv->engines[i].pid != 0) { /* It may end while another engine is formatted. */
			formats[i].rc = refuse_running(&srv->engines[i], formats[i].error, sizeof(formats[i].error));
			continue;
		}
		intact_nr += has_intact_disks(&srv->engines[i]);
		formats[i].rc = -DER_EXIST;
		snprintf(
			formats[i].error, sizeof(formats[i].error),
			"its disks hold data, and the host has %u engines, so it was not formatted; add `--engines %u` to erase it",
			nr, i);
	}
	for (uint32_t i = 0; i < nr && intact_nr == nr && !replace; i++)
		formats[i].rc = 0;
}

/** A format erases the paths of its engine. It must not reach a disk of an engine that is to keep its data. */
static void
spare_others_disks(struct server *srv, struct format *formats)
{
	uint32_t nr = srv->cfg->engines_count;

	for (uint32_t round = 0; round < nr; round++) /* An engine that is spared now can have a disk at the path of a third. */
		for (uint32_t i = 0; i < nr; i++)
			for (uint32_t kept = 0; kept < nr && formats[i].is_chosen && formats[i].rc == 0; kept++) {
				if ((formats[kept].is_chosen && formats[kept].rc == 0) ||
				    !has_disk_of(&srv->engines[i], &srv->engines[kept]))
					continue;
				formats[i].rc = -DER_EXIST;
				snprintf(formats[i].error, sizeof(formats[i].error),
					 "a disk in its bdev_list holds data of engine %u, so it was not formatted; correct the "
					 "names in bdev_list",
					 kept);
			}
}

static int
choose_engines(struct server *srv, const json_t *named, struct format *formats, struct answer *a)
{
	uint32_t nr = srv->cfg->engines_count;
	json_t  *idx;
	size_t   k;

	for (uint32_t i = 0; i < nr; i++)
		formats[i].is_chosen = named == NULL;
	if (named != NULL && json_array_size(named) == 0)
		return answer_fail(a, -DER_INVAL, "engines must be a list of numbers, such as [0]");
	json_array_foreach(named, k, idx) {
		if (!json_is_integer(idx) || (uint64_t)json_integer_value(idx) >= nr)
			return answer_fail(a, -DER_INVAL, "this host has the engines 0 to %u; nothing was formatted", nr - 1);
		formats[json_integer_value(idx)].is_chosen = true;
	}
	return 0;
}

int
method_storage_format(struct server *srv, json_t *req, struct answer *a)
{
	bool force = json_is_true(json_object_get(req, "reformat")), replace = json_is_true(json_object_get(req, "replace"));
	const json_t  *named = json_object_get(req, "engines");
	uint32_t       nr = srv->cfg->engines_count, i;
	struct format *done = calloc(nr, sizeof(*done));
	int            rc = done != NULL ? choose_engines(srv, named, done, a) : -DER_NOMEM;
	json_t        *list;

	if (rc != 0) {
		free(done);
		return rc;
	}
	if (force && named == NULL && nr > 1)
		spare_intact(srv, replace, done);
	if (force)
		spare_others_disks(srv, done);
	for (i = 0; i < nr; i++)
		if (done[i].is_chosen && done[i].rc == 0)
			done[i].rc = format_engine(&srv->engines[i], force, replace, done[i].error, sizeof(done[i].error));
	list = json_array();
	for (i = 0; i < nr; i++) {
		if (!done[i].is_chosen)
			continue;
		if (done[i].rc == 0)
			done[i].rc = await_join(&srv->engines[i], done[i].error, sizeof(done[i].error));
		json_array_append_new(list, json_pack("{s:i, s:i, s:s, s:s, s:o}", "idx", (int)i, "status", done[i].rc, "error",
						      done[i].rc ? done[i].error : "", "scm_mount",
						      server_ram_tier(srv->engines[i].cfg)->scm_mount, "bdevs",
						      engine_devices(&srv->engines[i])));
	}
	free(done);
	a->response = json_pack("{s:o}", "engines", list);
	return 0;
}

/* ---- scan ---- */

static uint64_t
device_bytes(const char *path)
{
	struct stat st;
	uint64_t    bytes = 0;
	int         fd;

	if (stat(path, &st) != 0)
		return 0;
	if (!S_ISBLK(st.st_mode))
		return (uint64_t)st.st_size;
	fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd >= 0) {
		if (ioctl(fd, BLKGETSIZE64, &bytes) != 0)
			bytes = 0;
		close(fd);
	}
	return bytes;
}

/** What the running engine knows of its devices, or NULL. */
static Mgmt__StorageQueryResp *
ask_engine(struct server_engine *eng)
{
	Mgmt__Empty       req = MGMT__EMPTY__INIT;
	ProtobufCMessage *resp;

	if (server_engine_call(eng, DRPC_METHOD_MGMT_SMD_LIST_DEVS, &req.base, &mgmt__storage_query_resp__descriptor, 20, &resp) !=
	    0)
		return NULL;
	return (Mgmt__StorageQueryResp *)resp;
}

/** What a running engine knows of the device. */
static void
add_live(json_t *dev, const Mgmt__StorageDevice *live)
{
	json_t *tgt_ids = json_array();

	for (size_t i = 0; i < live->n_tgt_ids; i++)
		json_array_append_new(tgt_ids, json_integer(live->tgt_ids[i]));
	json_object_set_new(dev, "tgt_ids", tgt_ids);
	json_object_set_new(dev, "size_bytes", json_integer(live->total_bytes)); /* unless the device itself can be asked */
	json_object_set_new(dev, "free_bytes", json_integer(live->free_bytes));
	json_object_set_new(dev, "uuid", json_string(live->uuid));
	json_object_set_new(dev, "state", json_string(live->faulty ? "faulty" : "ok"));
	if (strcmp(live->path, db_str(dev, "path")) != 0) {
		json_object_set(dev, "configured_path", json_object_get(dev, "path"));
		json_object_set_new(dev, "path", json_string(live->path));
	}
	json_object_set_new(dev, "health",
			    json_pack("{s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I}", "reads", (json_int_t)live->reads,
				      "read_bytes", (json_int_t)live->read_bytes, "writes", (json_int_t)live->writes, "write_bytes",
				      (json_int_t)live->write_bytes, "flushes", (json_int_t)live->flushes, "retries",
				      (json_int_t)live->retries, "errors", (json_int_t)live->errors, "checksum_errors",
				      (json_int_t)live->csum_errors, "max_io_errs", (json_int_t)live->max_errors, "max_csum_errs",
				      (json_int_t)live->max_csum_errors));
}

/** @refusal: errno. NULL: io_uring is used. */
static json_t *
io_note(uint32_t idx, uint32_t refusal)
{
	if (refusal == 0)
		return NULL;
	return json_sprintf("engine %u: the kernel refuses io_uring (%s), so helper threads read and write, which is slower; allow "
			    "it by the sysctl "
			    "kernel.io_uring_disabled, or in the container's seccomp profile",
			    idx, strerror((int)refusal));
}

/** NULL: the space that the device has reserved is safe. */
static json_t *
file_note(const Mgmt__StorageDevice *dev)
{
	int         fd = dev->faulty || strcmp(dev->class_name, "file") != 0 ? -1 : open(dev->path, O_RDONLY | O_CLOEXEC);
	const char *risk = fd >= 0 ? bio_probe_file_risk(fd) : NULL;

	if (fd >= 0)
		close(fd);
	return risk != NULL ? json_sprintf("%s: %s", dev->path, risk) : NULL;
}

static void
add_notes(const struct server_engine *eng, const Mgmt__StorageQueryResp *live, json_t *notes)
{
	json_array_append_new(notes, io_note(eng->idx, live->io_refusal)); /* appends nothing for NULL */
	for (size_t i = 0; i < live->n_devices; i++)
		json_array_append_new(notes, file_note(live->devices[i]));
}

static bool
is_of_this_host(const struct server *srv, const uuid_t owner)
{
	for (uint32_t i = 0; i < srv->cfg->engines_count; i++)
		if (srv->engines[i].state != ENGINE_AWAIT_FORMAT && uuid_compare(srv->engines[i].uuid, owner) == 0)
			return true;
	return false;
}

bool
server_engine_has_former_disk(struct server_engine *eng)
{
	json_t          *devs, *dev;
	bool             has = false;
	struct bio_probe probe;
	size_t           i;

	pthread_mutex_lock(&eng->srv->lock);
	devs = eng->state == ENGINE_AWAIT_FORMAT || uuid_is_null(eng->uuid) ? engine_devices(eng) : NULL;
	pthread_mutex_unlock(&eng->srv->lock);
	json_array_foreach(devs, i, dev)
		has = has || !server_probe_disk(bio_probe_content, db_str(dev, "path"), &probe) ||
		      (probe.content == BIO_CONTENT_OURS && uuid_compare(probe.owner, eng->uuid) != 0); /* else a format runs */
	json_decref(devs);
	return has;
}

static const char *
probed_state(const struct server_engine *eng, const json_t *dev, const struct bio_probe *probe)
{
	bool awaits_format = eng->state == ENGINE_AWAIT_FORMAT;

	switch (probe->content) {
	case BIO_CONTENT_MISSING:
		return awaits_format && strcmp(db_str(dev, "class"), "file") == 0 ? "unformatted" : "missing";
	case BIO_CONTENT_BLANK:
		return probe->busy ? "busy" : "unformatted";
	case BIO_CONTENT_FOREIGN:
		return probe->busy ? "busy" : "foreign";
	case BIO_CONTENT_INSIDE:
		return "busy";
	case BIO_CONTENT_OURS: /* engines find their devices among all of the host */
		return !awaits_format && is_of_this_host(eng->srv, probe->owner) ? "ok" : "foreign";
	default:
		return "damaged";
	}
}

/** The state of a device that no engine reports on. */
static void
add_probed(const struct server_engine *eng, json_t *dev, json_t *notes)
{
	const char      *path = db_str(dev, "path"), *state;
	struct bio_probe probe;

	server_probe_disk(bio_probe_path, path, &probe);
	state = probed_state(eng, dev, &probe);
	json_object_set_new(dev, "state", json_string(state));
	if (strcmp(state, "busy") == 0)
		json_array_append_new(notes, json_sprintf("%s is mounted, or part of another device", path));
	else if (probe.content == BIO_CONTENT_OURS && strcmp(state, "foreign") == 0)
		json_array_append_new(notes, json_sprintf("%s was formatted for another engine", path));
	else if (strcmp(state, "foreign") == 0 || strcmp(state, "damaged") == 0)
		json_array_append_new(notes, json_sprintf("%s %s", path, probe.what));
}

/** Gives a device of a running engine to the entry with its roles and, if @by_path, its path. */
static void
add_live_to_entry(json_t *entries, const struct server_engine *eng, const Mgmt__StorageDevice *live, bool by_path)
{
	json_t *dev;
	size_t  i;

	json_array_foreach(entries, i, dev) {
		if (strcmp(db_str(dev, "uuid"), live->uuid) == 0)
			return;
	}
	json_array_foreach(entries, i, dev) {
		if (json_object_get(dev, "uuid") == NULL &&
		    server_tier_roles(&eng->cfg->storage[db_int(dev, "tier")]) == live->roles &&
		    (!by_path || strcmp(db_str(dev, "path"), live->path) == 0)) {
			add_live(dev, live);
			return;
		}
	}
	if (by_path)
		return;
	/* An absent disk that bdev_list no longer names. */
	dev = json_pack("{s:i, s:I, s:i, s:s, s:s, s:[]}", "engine", (int)eng->idx, "rank", (json_int_t)eng->rank, "tier", 0,
			"class", live->class_name, "path", live->path, "roles");
	add_live(dev, live);
	json_array_append_new(entries, dev);
}

static void
scan_engine(struct server_engine *eng, json_t *out, json_t *notes)
{
	Mgmt__StorageQueryResp *live = eng->pid != 0 ? ask_engine(eng) : NULL;
	json_t                 *devs = engine_devices(eng), *entries = json_array(), *d;
	size_t                  i;

	json_array_foreach(devs, i, d)
		json_array_append_new(entries, json_pack("{s:i, s:I, s:O, s:O, s:O, s:O, s:I, s:O, s:s}", "engine", (int)eng->idx,
							 "rank", (json_int_t)eng->rank, "tier", json_object_get(d, "tier"), "class",
							 json_object_get(d, "class"), "path", json_object_get(d, "path"),
							 "size_bytes", json_object_get(d, "size"), "free_bytes", (json_int_t)0,
							 "roles", json_object_get(d, "roles"), "state", "unknown"));
	for (int by_path = 1; live != NULL && by_path >= 0; by_path--)
		for (i = 0; i < live->n_devices; i++)
			add_live_to_entry(entries, eng, live->devices[i], by_path);
	for (i = json_array_size(entries); live != NULL && live->status == 0 && i-- > 0;)
		if (json_object_get(json_array_get(entries, i), "uuid") == NULL) /* that disk was removed */
			json_array_remove(entries, i);
	json_array_foreach(entries, i, d) {
		uint64_t bytes = 0;

		/* The device of an engine that has joined and is silent may hang, and so may a faulty one. */
		if (live == NULL && eng->state != ENGINE_JOINED)
			add_probed(eng, d, notes);
		if (strcmp(db_str(d, "state"), "faulty") != 0 && strcmp(db_str(d, "state"), "unknown") != 0)
			bytes = device_bytes(db_str(d, "path"));
		if (bytes != 0)
			json_object_set_new(d, "size_bytes", json_integer((json_int_t)bytes));
	}
	server_disks_identify(eng, entries);
	json_array_extend(out, entries);
	if (live != NULL) {
		add_notes(eng, live, notes);
		mgmt__storage_query_resp__free_unpacked(live, NULL);
	}
	json_decref(entries);
	json_decref(devs);
}

void
server_storage_note(struct server_engine *eng)
{
	json_t *disks = json_array(), *notes = json_array(), *note;
	size_t  i;

	scan_engine(eng, disks, notes); /* which also remembers the serial numbers */
	json_array_foreach(notes, i, note)
		server_say("WARNING: %s", json_string_value(note));
	json_decref(notes);
	json_decref(disks);
}

int
method_storage_scan(struct server *srv, json_t *req, struct answer *a)
{
	struct sysinfo si;
	json_t        *devs = json_array(), *mounts = json_array(), *notes = json_array();
	uint32_t       i;

	sysinfo(&si);
	for (i = 0; i < srv->cfg->engines_count; i++) {
		scan_engine(&srv->engines[i], devs, notes);
		json_array_append_new(
			mounts, json_pack("{s:s, s:s}", "path", server_ram_tier(srv->engines[i].cfg)->scm_mount, "class", "ram"));
	}
	a->response = json_pack("{s:[], s:[], s:[], s:o, s:o, s:o, s:{s:I, s:I}}", "nvme_devices", "scm_modules", "scm_namespaces",
				"scm_mount_points", mounts, "bdevs", devs, "notes", notes, "mem_info", "total_bytes",
				(json_int_t)plat_memory_bytes(), "available_bytes",
				(json_int_t)MIN_OF((uint64_t)(si.freeram + si.bufferram) * si.mem_unit, plat_memory_bytes()));
	return 0;
}

/* ---- what is on them ---- */

/** The entry of this pool in the list, made if there is none. */
static json_t *
pool_entry(json_t *pools, size_t first, const char *uuid, uint32_t rank)
{
	json_t *one;
	size_t  i;

	for (i = first; i < json_array_size(pools); i++)
		if (strcmp(db_str(json_array_get(pools, i), "uuid"), uuid) == 0)
			return json_array_get(pools, i);
	one = json_pack("{s:s, s:I, s:[], s:I, s:I, s:[]}", "uuid", uuid, "rank", (json_int_t)rank, "tgt_ids", "meta_bytes",
			(json_int_t)0, "data_bytes", (json_int_t)0, "blobs");
	json_array_append_new(pools, one);
	return one;
}

static void
add_bytes(json_t *pool, const char *key, uint64_t bytes)
{
	json_object_set_new(pool, key, json_integer(json_integer_value(json_object_get(pool, key)) + (json_int_t)bytes));
}

/** Ascending. */
static void
add_target(json_t *tgts, uint32_t tgt)
{
	size_t i = 0;

	while (i < json_array_size(tgts) && json_integer_value(json_array_get(tgts, i)) < (json_int_t)tgt)
		i++;
	json_array_insert_new(tgts, i, json_integer(tgt));
}

static void
add_blob(json_t *pool, const Mgmt__StorageBlob *blob)
{
	const char *role = blob->role == 1 ? "wal" : blob->role == 2 ? "meta" : "data";
	bool        system = blob->tgt == UINT32_MAX; /* the pool's service, of no target */
	json_t     *tgts = json_object_get(pool, "tgt_ids");

	if (!system && blob->role == 2)
		add_target(tgts, blob->tgt);
	add_bytes(pool, blob->role == 4 ? "data_bytes" : "meta_bytes", blob->bytes);
	json_array_append_new(json_object_get(pool, "blobs"),
			      json_pack("{s:I, s:s, s:I, s:s}", "tgt", system ? (json_int_t)-1 : (json_int_t)blob->tgt, "role",
					role, "bytes", (json_int_t)blob->bytes, "device", blob->device));
}

int
method_storage_pools(struct server *srv, json_t *req, struct answer *a)
{
	Mgmt__Empty msg = MGMT__EMPTY__INIT;
	json_t     *pools = json_array();
	uint32_t    i;
	size_t      k;

	for (i = 0; i < srv->cfg->engines_count; i++) {
		struct server_engine   *eng = &srv->engines[i];
		size_t                  first = json_array_size(pools);
		ProtobufCMessage       *resp;
		Mgmt__StoragePoolsResp *blobs;

		if (eng->pid == 0 || server_engine_call(eng, DRPC_METHOD_MGMT_SMD_LIST_POOLS, &msg.base,
							&mgmt__storage_pools_resp__descriptor, 20, &resp) != 0)
			continue;
		blobs = (Mgmt__StoragePoolsResp *)resp;
		for (k = 0; k < blobs->n_blobs; k++)
			add_blob(pool_entry(pools, first, blobs->blobs[k]->pool, eng->rank), blobs->blobs[k]);
		protobuf_c_message_free_unpacked(resp, NULL);
	}
	a->response = json_pack("{s:o}", "pools", pools);
	return 0;
}

/** The largest pool that fits on the engine: what can be had of its free space. */
static int
ask_room(struct server_engine *eng, double meta_percent, uint64_t *ret_meta, uint64_t *ret_data)
{
	Mgmt__PoolRoomReq   msg = MGMT__POOL_ROOM_REQ__INIT;
	Mgmt__PoolRoomResp *room;
	ProtobufCMessage   *resp;
	int                 rc;

	msg.meta_percent = meta_percent;
	rc = server_engine_call(eng, DRPC_METHOD_MGMT_POOL_ROOM, &msg.base, &mgmt__pool_room_resp__descriptor, 20, &resp);
	if (rc != 0)
		return rc;
	room = (Mgmt__PoolRoomResp *)resp;
	rc = room->status;
	*ret_meta = room->meta_bytes;
	*ret_data = room->data_bytes;
	protobuf_c_message_free_unpacked(resp, NULL);
	return rc;
}

int
method_pool_room(struct server *srv, json_t *req, struct answer *a)
{
	double   meta_percent = json_number_value(json_object_get(req, "meta_percent"));
	json_t  *engines = json_array();
	uint64_t meta, data;
	uint32_t i;

	for (i = 0; i < srv->cfg->engines_count; i++)
		if (srv->engines[i].pid != 0 && ask_room(&srv->engines[i], meta_percent, &meta, &data) == 0)
			json_array_append_new(engines, json_pack("{s:I, s:I, s:I}", "rank", (json_int_t)srv->engines[i].rank,
								 "meta_bytes", (json_int_t)meta, "data_bytes", (json_int_t)data));
	a->response = json_pack("{s:o}", "engines", engines);
	return 0;
}

int
method_storage_usage(struct server *srv, json_t *req, struct answer *a)
{
	json_t  *engines = json_array();
	uint32_t i;

	for (i = 0; i < srv->cfg->engines_count; i++) {
		struct server_engine   *eng = &srv->engines[i];
		Mgmt__StorageQueryResp *live = eng->pid != 0 ? ask_engine(eng) : NULL;
		uint64_t                meta = 0, data = 0;

		if (live == NULL)
			continue;
		if (ask_room(eng, POOL_META_PERCENT, &meta, &data) != 0)
			meta = data = 0;
		json_array_append_new(engines,
				      json_pack("{s:I, s:I, s:I, s:I, s:I, s:I, s:I}", "rank", (json_int_t)eng->rank, "scm_total",
						(json_int_t)live->scm_total, "scm_free", (json_int_t)live->scm_free, "nvme_total",
						(json_int_t)live->nvme_total, "nvme_free", (json_int_t)live->nvme_free,
						"scm_usable", (json_int_t)meta, "nvme_usable", (json_int_t)data));
		mgmt__storage_query_resp__free_unpacked(live, NULL);
	}
	a->response = json_pack("{s:o}", "engines", engines);
	return 0;
}

/** The engine that has the device says whether there is one of this UUID. */
int
method_storage_set_faulty(struct server *srv, json_t *req, struct answer *a)
{
	Mgmt__SetFaultyReq msg = MGMT__SET_FAULTY_REQ__INIT;
	uint32_t           i;
	int                status = -DER_NONEXIST;

	msg.uuid = (char *)db_str(req, "uuid");
	for (i = 0; i < srv->cfg->engines_count && status == -DER_NONEXIST; i++) {
		struct server_engine *eng = &srv->engines[i];
		ProtobufCMessage     *resp;

		if (eng->pid == 0 || server_engine_call(eng, DRPC_METHOD_MGMT_DEV_SET_FAULTY, &msg.base,
							&mgmt__daos_resp__descriptor, 20, &resp) != 0)
			continue;
		status = ((Mgmt__DaosResp *)resp)->status;
		protobuf_c_message_free_unpacked(resp, NULL);
	}
	a->response = json_pack("{s:i}", "status", status);
	return 0;
}
