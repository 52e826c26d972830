/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Everything is done before daos_server.yml appears, which is renamed into place at the end: a start that was cut off is repeated
 * by the next one. From then on the file counts, and may be edited.
 */
#include "control/server/setup/server_auto.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>
#include <jansson.h>
#include <daos_errno.h>

#include "base/file.h"
#include "bio/bio_probe.h"
#include "cli/cli_text.h"
#include "control/config/ctl_config.h"
#include "control/common/ctl_dir.h"
#include "control/hardware/ctl_disk_name.h"
#include "control/common/ctl_file.h"
#include "control/common/ctl_join.h"
#include "control/common/ctl_new_file.h"
#include "control/server/setup/server_cert.h"
#include "control/server/setup/server_scan.h"
#include "control/server/sysdb/server_db.h"
#include "platform/platform.h"
#include "platform/platform_cgroup.h"

#define OURS          "# Written by `daos_server start --auto`, which formats the storage below if it is not formatted."
#define ORDER_SUFFIX  ".format"
#define ALONE         "# It is for this host alone"
#define DEVICES_MAX   15 /* each is a tier, and an engine has at most 16 with that of class ram */
#define DATABASE      "engine0/daos_system.json"
#define FILE_MIN      (256ull << 20)
#define FILE_AUTO_MAX (100ull << 30)
#define TARGET_NR_MAX 16

struct device {
	char     path[PATH_MAX];
	bool     is_disk;
	uint64_t file_bytes;
	dev_t    dev; /**< with @ino, it tells whether two paths lead to the same device */
	ino_t    ino;
};

/** What the files say. Strings are whole paths. */
struct plan {
	char     dir[PATH_MAX - 64];   /**< of the configuration */
	char     state[PATH_MAX - 64]; /**< for the engine's own files */
	const struct server_auto *wanted;
	struct device             devices[DEVICES_MAX];
	uint32_t                  device_nr;
	uint32_t target_nr;
	bool     is_etc; /**< programs find everything by themselves */
};

static int
fail(char *error, size_t bytes, int rc, const char *fmt, ...) PRINTF_LIKE(4, 5);
static int
fail(char *error, size_t bytes, int rc, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(error, bytes, fmt, ap);
	va_end(ap);
	return rc;
}

/* ---- the storage ---- */

/** Nothing that somebody may want is overwritten. */
static int
check_contents(const char *path, char *error, size_t bytes)
{
	struct bio_probe probe;
	char             remedy[PATH_MAX + 128];

	bio_probe_path(path, &probe);
	if (probe.busy)
		return fail(error, bytes, -DER_BUSY, "cannot use %s: it is mounted, part of another device, or open in an engine",
			    path);
	if (probe.content == BIO_CONTENT_BLANK)
		return 0;
	if (probe.content == BIO_CONTENT_MISSING || probe.content == BIO_CONTENT_UNREADABLE)
		return fail(error, bytes, -DER_NO_PERM, "cannot use %s: it %s", path, probe.what);
	bio_probe_remedy(path, &probe, remedy, sizeof(remedy));
	return fail(error, bytes, -DER_EXIST, "%s is not empty: it %s%s%s", path, probe.what,
		    probe.content == BIO_CONTENT_OURS ? ". `daos_server import` brings its data back, as does --keep-data" : "",
		    remedy);
}

static int
plan_folder(const struct server_auto *a, const char *folder, struct plan *p, char *error, size_t bytes)
{
	struct bio_probe probe;
	struct statvfs vfs;
	uint64_t       free_bytes, wanted = 0;

	if (ctl_dirs_make(folder, 0755) != 0 || statvfs(folder, &vfs) != 0)
		return fail(error, bytes, -DER_NO_PERM, "cannot create the folder %s: %s; choose another with --storage", folder,
			    strerror(errno));
	p->device_nr = 1;
	snprintf(p->devices[0].path, sizeof(p->devices[0].path), "%s/disk0", folder);
	bio_probe_content(p->devices[0].path, &probe);
	if (probe.content == BIO_CONTENT_OURS)
		return check_contents(p->devices[0].path, error, bytes);
	free_bytes = (uint64_t)vfs.f_bavail * vfs.f_frsize;
	if (a->size != NULL && text_parse_size(a->size, &wanted) != 0)
		return fail(error, bytes, -DER_INVAL, "--size=%s is not a valid size, such as 20GB", a->size);
	if (a->size == NULL)
		wanted = MIN_OF(MIN_OF(free_bytes / 4, FILE_AUTO_MAX),
				plat_memory_bytes() * 8); /* metadata, 6 % of it, fits the cache */
	if (wanted < FILE_MIN || wanted > free_bytes)
		return fail(error, bytes, -DER_NOSPACE,
			    "%s has %lu MiB free; the size must be at least %llu MiB and fit into the free space. Choose another "
			    "location with --storage, or another size with --size",
			    folder, (unsigned long)(free_bytes >> 20), FILE_MIN >> 20);
	p->devices[0].file_bytes = wanted;
	return 0;
}

static bool
has_system(const char *folder)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/" DATABASE, folder);
	return access(path, F_OK) == 0;
}

/** One that a program has made (daos_embed.h), or whose configuration is gone, is served as it is. */
static int
plan_system(const struct server_auto *a, const char *folder, struct plan *p, char *error, size_t bytes)
{
	char          path[PATH_MAX];
	const json_t *member;
	json_t       *doc;
	struct stat   st;
	int           rc;

	p->device_nr = 1;
	snprintf(p->devices[0].path, sizeof(p->devices[0].path), "%s/disk0", folder);
	if (stat(p->devices[0].path, &st) != 0) /* it was never formatted */
		return plan_folder(a, folder, p, error, bytes);
	if (a->size != NULL)
		return fail(error, bytes, -DER_INVAL,
			    "%s already holds a system, whose size cannot be changed: start without --size", folder);
	snprintf(path, sizeof(path), "%s/" DATABASE, folder);
	rc = server_file_read(path, &doc, error, bytes);
	if (rc != 0)
		return rc;
	member = json_array_get(json_object_get(doc, "members"), 0);
	if (db_int(member, "ntgts") != 0)
		p->target_nr = db_int(member, "ntgts");
	json_decref(doc);
	p->devices[0].file_bytes = st.st_size;
	if (folder != p->state)
		snprintf(p->state, sizeof(p->state), "%s", folder);
	return 0;
}

/** Adds a disk or an existing file. */
static int
plan_device(const char *path, struct plan *p, char *error, size_t bytes)
{
	struct device *d;
	struct stat    st;

	if (p->device_nr == DEVICES_MAX)
		return fail(error, bytes, -DER_INVAL, "--storage takes at most %d disks; add the others later", DEVICES_MAX);
	if (path[0] != '/')
		return fail(error, bytes, -DER_INVAL, "--storage: '%s' is not an absolute path", path);
	if (stat(path, &st) != 0)
		return fail(error, bytes, -DER_NONEXIST, "cannot use %s: %s; `lsblk` lists the disks", path, strerror(errno));
	if (p->wanted->size != NULL)
		return fail(error, bytes, -DER_INVAL, "--size applies only to a folder; %s is used in full", path);
	if (S_ISDIR(st.st_mode))
		return fail(error, bytes, -DER_INVAL, "--storage: the folder %s cannot be part of a list", path);
	d = &p->devices[p->device_nr++];
	snprintf(d->path, sizeof(d->path), "%s", path);
	d->is_disk = S_ISBLK(st.st_mode);
	d->dev = d->is_disk ? st.st_rdev : st.st_dev;
	d->ino = d->is_disk ? 0 : st.st_ino;
	d->file_bytes = st.st_size;
	for (const struct device *other = p->devices; other < d; other++)
		if (other->dev == d->dev && other->ino == d->ino)
			return fail(error, bytes, -DER_INVAL, "--storage names %s twice", path);
	if (d->is_disk && strncmp(path, "/dev/disk/", strlen("/dev/disk/")) != 0 &&
	    !ctl_disk_name(CTL_DISKS_BY_ID, path, d->path, sizeof(d->path)))
		(void)ctl_disk_name(CTL_DISKS_BY_PATH, path, d->path, sizeof(d->path));
	if (!d->is_disk && !S_ISREG(st.st_mode))
		return fail(error, bytes, -DER_INVAL, "--storage=%s is not a disk, a file or a folder", path);
	if (!d->is_disk && d->file_bytes < FILE_MIN)
		return fail(error, bytes, -DER_NOSPACE, "%s is smaller than 256 MiB: enlarge it, for example with truncate -s 20G",
			    path);
	return check_contents(path, error, bytes);
}

const char *
server_auto_take_path(const char *list, char path[PATH_MAX])
{
	size_t len = access(list, F_OK) == 0 ? strlen(list) : strcspn(list, ",");

	snprintf(path, PATH_MAX, "%.*s", (int)len, list);
	return list[len] == ',' ? list + len + 1 : NULL;
}

/** A path that does not exist is a new folder, unless it looks like a list or like the mistyped name of a disk. */
static bool
means_folder(const char *path)
{
	struct stat st;

	if (stat(path, &st) == 0)
		return S_ISDIR(st.st_mode);
	if (strncmp(path, "/dev/", strlen("/dev/")) == 0 && strncmp(path, "/dev/shm/", strlen("/dev/shm/")) != 0)
		return false;
	return strchr(path, ',') == NULL;
}

static int
plan_storage(const struct server_auto *a, struct plan *p, char *error, size_t bytes)
{
	const char *path = a->storage != NULL ? a->storage : p->state;
	char        whole[PATH_MAX - 64], device[PATH_MAX];
	int         rc = 0;

	if (path[0] == '\0')
		return fail(error, bytes, -DER_INVAL, "--storage is empty; name a folder or a disk");
	if (path[0] != '/') {
		char cwd[PATH_MAX];

		if (getcwd(cwd, sizeof(cwd)) == NULL || snprintf(whole, sizeof(whole), "%s/%s", cwd, path) >= (int)sizeof(whole))
			return fail(error, bytes, -DER_INVAL, "--storage=%s: specify an absolute path", path);
		path = whole;
	}
	if (has_system(path))
		return plan_system(a, path, p, error, bytes);
	if (means_folder(path))
		return plan_folder(a, path, p, error, bytes);
	while (path != NULL && rc == 0) {
		path = server_auto_take_path(path, device);
		rc = plan_device(device, p, error, bytes);
	}
	return rc;
}

static int
make_plan(const struct server_auto *a, struct plan *p, char *error, size_t bytes)
{
	long cores = plat_core_budget();

	p->wanted = a;
	snprintf(p->dir, sizeof(p->dir), "%s", a->config);
	if (strrchr(p->dir, '/') == NULL)
		return fail(error, bytes, -DER_INVAL, "%s: the configuration file needs an absolute path", a->config);
	*strrchr(p->dir, '/') = '\0';
	p->is_etc = strcmp(p->dir, CTL_ETC) == 0;
	snprintf(p->state, sizeof(p->state), "%s", p->is_etc ? SERVER_AUTO_STATE : p->dir);
	p->target_nr = cores <= 3 ? 1 : MIN_OF(cores - 2, TARGET_NR_MAX); /* two are for the engine itself */
	if (ctl_dirs_make(p->dir, 0755) != 0 || ctl_dirs_make(p->state, 0755) != 0)
		return fail(error, bytes, -DER_NO_PERM,
			    "cannot create the folders %s and %s: %s. Choose another location with `-o FOLDER/daos_server.yml`",
			    p->dir, p->state, strerror(errno));
	return a->imported != NULL ? 0 : plan_storage(a, p, error, bytes);
}

/* ---- the files ---- */

/** A path as YAML has it, whatever is in it. */
static void
print_path(FILE *f, const char *fmt, ...) PRINTF_LIKE(2, 3);
static void
print_path(FILE *f, const char *fmt, ...)
{
	char    path[PATH_MAX + 64];
	json_t *json;
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(path, sizeof(path), fmt, ap);
	va_end(ap);
	json = json_string(path);
	if (json == NULL || json_dumpf(json, f, JSON_ENCODE_ANY) != 0)
		fputs("\"a path that is no UTF-8\"", f);
	json_decref(json);
}

static void
print_transport(FILE *f, const struct plan *p, const char *role)
{
	fputs("transport_config:\n  ca_cert: ", f);
	print_path(f, "%s/certs/daosCA.crt", p->dir);
	fputs("\n  cert: ", f);
	print_path(f, "%s/certs/%s.crt", p->dir, role);
	fputs("\n  key: ", f);
	print_path(f, "%s/certs/%s.key", p->dir, role);
	fputc('\n', f);
}

static bool
has_cert_file(const struct plan *p, const char *name)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/certs/%s", p->dir, name);
	return access(path, F_OK) == 0;
}

static void
print_key_if_present(FILE *f, const struct plan *p, const char *key, const char *name)
{
	if (!has_cert_file(p, name))
		return;
	fprintf(f, "%s: ", key);
	print_path(f, "%s/certs/%s", p->dir, name);
	fputc('\n', f);
}

/** Prints all of an engine but the tiers of its disks. */
static void
print_engine(FILE *f, const struct plan *p, uint32_t idx, uint32_t target_nr)
{
	fprintf(f, "- targets: %u\n  fabric_iface: %s\n  fabric_iface_port: %u\n  log_file: ", target_nr,
		p->wanted->system != NULL ? p->wanted->iface : "lo", 31416 + 1000 * idx);
	print_path(f, "%s/daos_engine.%u.log", p->is_etc ? "/var/log" : p->dir, idx);
	fputs("\n  storage:\n  - class: ram\n    scm_mount: ", f);
	print_path(f, "%s/engine%u", p->state, idx);
	fputc('\n', f);
}

static bool
shares_tier(const struct scan_disk *disk, const struct scan_disk *first)
{
	return disk->state != SCAN_DISK_OUTDATED && disk->roles == first->roles && disk->file_bytes == first->file_bytes;
}

/** Prints the tier that begins with @first, if one does. An engine may have more disks than tiers. */
static void
print_imported_tier(FILE *f, const struct scan_engine *engine, const struct scan_disk *first)
{
	static const char *const roles[] = {NULL, "wal", "meta", "wal, meta", "data", "wal, data", "meta, data"};
	const struct scan_disk  *disk = engine->disks;

	while (disk != NULL && !shares_tier(disk, first))
		disk = disk->next;
	if (disk != first)
		return;
	fprintf(f, "  - class: %s\n    bdev_list: [", first->file_bytes == 0 ? "kdev" : "file");
	for (; disk != NULL; disk = disk->next) {
		if (!shares_tier(disk, first))
			continue;
		fputs(disk != first ? ", " : "", f);
		if (disk->state == SCAN_DISK_FOUND)
			print_path(f, "%s", disk->path);
		else
			print_path(f, SERVER_SCAN_MISSING "%s", disk->uuid);
	}
	fputs("]\n", f);
	if (first->file_bytes != 0)
		fprintf(f, "    bdev_size: %lluMiB\n", (unsigned long long)first->file_bytes >> 20);
	if (first->roles > 0 && first->roles < ARRAY_NR(roles))
		fprintf(f, "    bdev_roles: [%s]\n", roles[first->roles]);
}

static void
print_imported(FILE *f, const struct plan *p)
{
	uint32_t idx = 0;

	for (const struct scan_engine *engine = p->wanted->imported; engine != NULL; engine = engine->next) {
		uint32_t helper_nr = (uint32_t)db_int(json_object_get(engine->description, "engine"), "nr_xs_helpers");

		print_engine(f, p, idx++, engine->target_nr != 0 ? engine->target_nr : p->target_nr);
		for (const struct scan_disk *disk = engine->disks; disk != NULL; disk = disk->next)
			print_imported_tier(f, engine, disk);
		if (helper_nr != 0)
			fprintf(f, "  nr_xs_helpers: %u\n", helper_nr);
	}
}

static void
print_server(FILE *f, const struct plan *p)
{
	fputs(OURS "\n# Once this host has joined, that needs `dmg storage format`.\n", f);
	if (p->wanted->system != NULL)
		ctl_join_print_settings(f, p->wanted->system);
	else
		fprintf(f,
			ALONE ". `daos_server init` opens it to other hosts.\n"
			      "name: daos_server\nmgmt_svc_replicas: [localhost]\ncontrol_iface: lo\nprovider: "
			      "ofi+tcp\nfabric_security: %s\n",
			p->wanted->insecure ? "none" : "signed");
	print_key_if_present(f, p, "fabric_key", "fabric.key");
	print_key_if_present(f, p, "ca_key", "daosCA.key");
	print_transport(f, p, "server");
	if (!p->is_etc) {
		fputs("socket_dir: ", f);
		print_path(f, "%s/run", p->dir);
		fputc('\n', f);
	}
	fputs("engines:\n", f);
	if (p->wanted->imported != NULL)
		print_imported(f, p);
	else
		print_engine(f, p, 0, p->target_nr);
	for (const struct device *d = p->devices; d < p->devices + p->device_nr; d++) {
		fprintf(f, "  - class: %s\n    bdev_list: [", d->is_disk ? "kdev" : "file");
		print_path(f, "%s", d->path);
		fputs("]\n", f);
		if (!d->is_disk)
			fprintf(f, "    bdev_size: %lluMiB\n", (unsigned long long)d->file_bytes >> 20);
	}
}

static void
print_agent(FILE *f, const struct plan *p)
{
	fputs("# For daos_agent -o.\naccess_points: [localhost]\nruntime_dir: ", f);
	print_path(f, "%s/agent", p->dir);
	fputc('\n', f);
	print_transport(f, p, "agent");
}

static void
print_control(FILE *f, const struct plan *p)
{
	fputs("# For dmg -o.\nhostlist: [localhost]\n", f);
	print_transport(f, p, "admin");
}

/** Whole, or not at all. */
static int
write_file(const char *path, void (*print)(FILE *f, const struct plan *p), const struct plan *p, char *error, size_t bytes)
{
	struct ctl_new_file f;
	int                 rc = ctl_new_file_open(&f, path, 0644, error, bytes);

	if (rc != 0)
		return rc;
	print(f.stream, p);
	rc = ctl_new_file_close(&f, !ferror(f.stream), error, bytes);
	return rc != 0 ? rc : ctl_new_file_publish(&f, error, bytes);
}

static int
make_certs(const struct plan *p, char *error, size_t bytes)
{
	char certs[PATH_MAX];

	snprintf(certs, sizeof(certs), "%s/certs", p->dir);
	if (server_certs_are_partial(certs))
		return server_certs_complete(certs, CTL_SYS_DEFAULT, error, bytes);
	if (!has_cert_file(p, "server.key"))
		return server_certs_generate(certs, CTL_SYS_DEFAULT, false, error, bytes);
	if (has_cert_file(p, "fabric.key") || strcmp(db_str(p->wanted->system, "fabric_security"), "none") == 0)
		return 0;
	return server_fabric_key_generate(certs, error, bytes);
}

static int
write_order(const char *config, char *error, size_t bytes)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s" ORDER_SUFFIX, config);
	return ctl_new_file_write(path, 0644, "While this file exists, `daos_server start --auto` formats blank storage.\n", error,
				  bytes);
}

static int
write_files(const struct server_auto *a, const struct plan *p, char *error, size_t bytes)
{
	char path[PATH_MAX];
	int  rc = make_certs(p, error, bytes);

	snprintf(path, sizeof(path), "%s/daos_agent.yml", p->dir);
	if (rc == 0 && !p->is_etc && access(path, F_OK) != 0)
		rc = write_file(path, print_agent, p, error, bytes);
	snprintf(path, sizeof(path), "%s/daos_control.yml", p->dir);
	if (rc == 0 && !p->is_etc && access(path, F_OK) != 0)
		rc = write_file(path, print_control, p, error, bytes);
	if (rc == 0 && a->imported == NULL)
		rc = write_order(a->config, error, bytes);
	return rc != 0 ? rc : write_file(a->config, print_server, p, error, bytes);
}

/* ---- the configuration that is there ---- */

static bool
mentions_storage(const char *text, const char *list)
{
	char path[PATH_MAX], stable[PATH_MAX];
	bool found = true;

	while (list != NULL && found) {
		list = server_auto_take_path(list, path);
		found = strstr(text, path) != NULL ||
			(ctl_disk_name(CTL_DISKS_BY_ID, path, stable, sizeof(stable)) && strstr(text, stable) != NULL) ||
			(ctl_disk_name(CTL_DISKS_BY_PATH, path, stable, sizeof(stable)) && strstr(text, stable) != NULL);
	}
	return found;
}

/** Asked for storage again, it must be what is configured: nobody shall think that another disk is used now. */
static int
check_there(const struct server_auto *a, bool *ret_ours, char *error, size_t bytes)
{
	char *text = NULL;
	FILE *f = fopen(a->config, "re");
	bool  has_storage;

	if (f == NULL || getdelim(&text, &(size_t){0}, '\0', f) < 0) {
		if (f != NULL)
			fclose(f);
		free(text);
		return fail(error, bytes, -DER_NO_PERM, "cannot read %s, or it is empty", a->config);
	}
	fclose(f);
	*ret_ours = strncmp(text, OURS, strlen(OURS)) == 0;
	has_storage = mentions_storage(text, a->storage);
	free(text);
	if (has_storage)
		return 0;
	return fail(error, bytes, -DER_EXIST,
		    "%s already exists, and its storage is not %s. Start without --storage to use it, or move it away", a->config,
		    a->storage);
}

int
server_auto_prepare(const struct server_auto *a, bool *ret_ours, char *error, size_t error_bytes)
{
	struct plan *p;
	int          rc;

	if (!d_file_is_absent(a->config))
		return check_there(a, ret_ours, error, error_bytes);
	p = calloc(1, sizeof(*p));
	if (p == NULL)
		return fail(error, error_bytes, -DER_NOMEM, "out of memory");
	rc = make_plan(a, p, error, error_bytes);
	if (rc == 0)
		rc = write_files(a, p, error, error_bytes);
	free(p);
	*ret_ours = rc == 0;
	return rc;
}

int
server_format_order_give(const char *config, char *error, size_t error_bytes)
{
	bool is_ours = false;
	int  rc = check_there(&(struct server_auto){.config = config}, &is_ours, error, error_bytes);

	return rc == 0 && is_ours ? write_order(config, error, error_bytes) : rc;
}

bool
server_format_order_stands(const char *config)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s" ORDER_SUFFIX, config);
	return access(path, F_OK) == 0;
}

int
server_format_order_end(const char *config, char *error, size_t error_bytes)
{
	char path[PATH_MAX];
	int  err;

	if (!server_format_order_stands(config))
		return 0;
	snprintf(path, sizeof(path), "%s" ORDER_SUFFIX, config);
	err = unlink(path) == 0 || errno == ENOENT ? d_file_sync_name(path) : errno;
	if (err == 0)
		return 0;
	return fail(error, error_bytes, -DER_IO,
		    "cannot remove %s: %s. Remove it, or a start will format new storage in a folder that is not mounted", path,
		    strerror(err));
}

/** Such a database holds nothing that the disks lack. */
static bool
has_only_begun_import(const char *folder)
{
	const struct ms_db *db = NULL;
	json_t             *doc = NULL;
	char                path[PATH_MAX], ignored[256];
	bool                is_unused;

	snprintf(path, sizeof(path), "%s/" DATABASE, folder);
	is_unused = server_file_read(path, &doc, ignored, sizeof(ignored)) == 0 && ms_db_decode(doc, &db, NULL) == 0 &&
		    db->imported.stored != NULL && db->imported.map_version == db->map_version &&
		    db->imported.serial == db_int(doc, "serial");
	ms_db_release(db);
	json_decref(doc);
	return is_unused;
}

int
server_auto_check_unused(const struct server_auto *a, char *error, size_t error_bytes)
{
	struct plan *p = calloc(1, sizeof(*p));
	char         superblock[PATH_MAX];
	bool         repeats_import;
	int          rc;

	if (p == NULL)
		return fail(error, error_bytes, -DER_NOMEM, "out of memory");
	rc = make_plan(a, p, error, error_bytes);
	snprintf(superblock, sizeof(superblock), "%s/engine0/superblock.json", p->state);
	repeats_import = rc == 0 && a->imported != NULL && has_only_begun_import(p->state);
	if (rc == 0 && ((has_system(p->state) && !repeats_import) || access(superblock, F_OK) == 0))
		rc = fail(error, error_bytes, -DER_EXIST,
			  "%s holds the engine of an earlier system; move it away if this host is to start over", p->state);
	if (rc == 0 && access(p->devices[0].path, F_OK) == 0) /* the file in a folder has not been checked yet */
		rc = check_contents(p->devices[0].path, error, error_bytes);
	free(p);
	return rc;
}

/* ---- from the loopback interface to the network ---- */

/** Copies @text, which it cuts into lines. False: the lines to be replaced are not as print_server() wrote them. */
static bool
print_networked(FILE *out, char *text, const char *iface, const char *addr)
{
	bool has_ca_key = strstr(text, "\nca_key:") != NULL, has_spread = strstr(text, "\nmgmt_svc_spread:") != NULL;
	bool replicas_done = false, iface_done = false;

	while (text != NULL && text[0] != '\0') {
		const char *line = strsep(&text, "\n");

		if (strcmp(line, "mgmt_svc_replicas: [localhost]") == 0) {
			fprintf(out, "mgmt_svc_replicas: [\"%s\"]\n", addr);
			if (!has_spread)
				fputs("mgmt_svc_spread: true\n", out);
			if (!has_ca_key)
				fputs("ca_key: " CTL_CERTS "/daosCA.key\n", out);
			replicas_done = true;
		} else if (strcmp(line, "  fabric_iface: lo") == 0) {
			fprintf(out, "  fabric_iface: %s\n", iface);
			iface_done = true;
		} else if (strcmp(line, "control_iface: lo") != 0 && strncmp(line, ALONE, strlen(ALONE)) != 0) {
			fprintf(out, "%s\n", line);
		}
	}
	return replicas_done && iface_done;
}

int
server_auto_networked_text(const char *config, const char *iface, const char *addr, char **ret_text, char *why)
{
	char  *text, cause[256];
	size_t bytes;
	bool   replaced;
	FILE  *out;
	int    rc = ctl_file_read(config, &text, &bytes, cause, sizeof(cause));

	if (rc != 0)
		return CTL_FAIL(why, rc, "cannot read %s: %s", config, cause);
	out = open_memstream(ret_text, &bytes);
	replaced = out != NULL && print_networked(out, text, iface, addr);
	free(text);
	if (out == NULL || fclose(out) != 0)
		return CTL_FAIL(why, -DER_NOMEM, "out of memory");
	if (!replaced)
		return CTL_FAIL(why, -DER_INVAL,
				"%s was edited, and nothing was changed. Restore its lines `mgmt_svc_replicas: [localhost]` and "
				"`fabric_iface: lo`, and repeat this command",
				config);
	return 0;
}
