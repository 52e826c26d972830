/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** A disk that failed is replaced while its engine serves: a new one is formatted, then takes its place. Or it is removed. */
#include <daos_errno.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "bio/bio_probe.h"
#include "control/hardware/ctl_disk_name.h"
#include "control/server/host/server_disk.h"
#include "control/server/sysdb/server_db.h"
#include "drpc/drpc_modules.h"
#include "platform/platform.h"

#define REPLACE_TIMEOUT_S 280
#define EXCLUSION_NS      (30 * NSEC_PER_SEC) /* for the pools to exclude the targets of a disk that has just become faulty */
#define RETRY_US          500000
#define GIVE_UP           "`dmg pool exclude POOL --ranks RANK --target-idx TARGETS --force`"

static int
refuse_not_blank(struct answer *a, const char *path)
{
	struct bio_probe probe;
	char             remedy[PATH_MAX + 128];

	bio_probe_path(path, &probe);
	if (probe.busy)
		return answer_fail(a, -DER_EXIST, "%s is not empty: it is still the old disk, or is mounted or otherwise in use",
				   path);
	bio_probe_remedy(path, &probe, remedy, sizeof(remedy));
	return answer_fail(a, -DER_EXIST, "%s is not empty: it %s%s", path, probe.what, remedy);
}

int
method_storage_add(struct server *srv, json_t *req, struct answer *a)
{
	Mgmt__DevAddReq   msg = MGMT__DEV_ADD_REQ__INIT;
	const char       *path = db_str(req, "path");
	uint64_t          idx = db_int(req, "engine");
	Mgmt__DevAddResp *resp;
	int               rc;

	if (idx >= srv->cfg->engines_count)
		return answer_fail(a, -DER_NONEXIST, "%s has no engine %llu", srv->addr, (unsigned long long)idx);
	msg.path = (char *)path;
	msg.old_uuid = (char *)db_str(req, "old_uuid");
	rc = server_engine_call(&srv->engines[idx], DRPC_METHOD_MGMT_DEV_ADD, &msg.base, &mgmt__dev_add_resp__descriptor,
				REPLACE_TIMEOUT_S, (ProtobufCMessage **)&resp);
	if (rc != 0)
		return answer_fail(a, rc, "engine %llu of %s does not answer: %s", (unsigned long long)idx, srv->addr,
				   d_errdesc(rc));
	rc = resp->status;
	if (rc == 0)
		a->response = json_pack("{s:s, s:s}", "path", path, "uuid", resp->uuid);
	protobuf_c_message_free_unpacked(&resp->base, NULL);
	switch (rc) {
	case 0:
		return 0;
	case -DER_NONEXIST:
		return answer_fail(a, rc,
				   "%s: there is no such disk, or it does not replace a disk of the engine. A new disk must have "
				   "the path of the failed disk, unless that disk is faulty and its path no longer exists",
				   path);
	case -DER_BUSY:
		return answer_fail(a, rc, "%s is in use and not faulty: to replace it, first run `dmg storage set nvme-faulty`",
				   path);
	case -DER_ALREADY:
		return answer_fail(a, rc, "%s was already added: continue with `dmg storage replace nvme`", path);
	case -DER_NOTSUPPORTED:
		return answer_fail(a, rc, "bdev_list has no place for %s: add it there, and restart daos_server", path);
	case -DER_NOSPACE:
		return answer_fail(a, rc, "%s has too little space for the pools on the old disk", path);
	case -DER_EXIST:
		return refuse_not_blank(a, path);
	default:
		return answer_fail(a, rc, "%s cannot be formatted: %s", path, d_errdesc(rc));
	}
}

static int
refuse_last_disk(struct answer *a, const char *disk)
{
	return answer_fail(a, -DER_NOTSUPPORTED,
			   "the engine has no other working disk with the roles of %s: use `dmg storage replace disk`, or remove "
			   "the rank with `dmg system remove`",
			   disk);
}

static int
explain_refusal(struct server *srv, int rc, const char *old_uuid, const char *new_uuid, struct answer *a)
{
	switch (rc) {
	case -DER_NONEXIST:
		return answer_fail(a, rc,
				   "no engine of %s has a device %s; `dmg storage query list-devices` lists the devices in use",
				   srv->addr, old_uuid);
	case -DER_UNINIT:
		return answer_fail(
			a, rc,
			"%s was not added as a replacement for %s: `dmg storage nvme-add-device` adds a disk and prints its UUID",
			new_uuid, old_uuid);
	case -DER_BUSY:
		return answer_fail(a, rc,
				   "%s is in use: it is not faulty, or a pool still depends on its targets; to give up those "
				   "targets and their data, run " GIVE_UP,
				   old_uuid);
	case -DER_NOTSUPPORTED:
		return refuse_last_disk(a, old_uuid);
	case -DER_NOTREPLICA:
		return answer_fail(
			a, rc,
			"%s may have the last copy of a whole pool, which `dmg status` names. Attach the disk, and restart "
			"the engine. If the disk is lost, first run `dmg pool recover-service` or destroy that pool",
			old_uuid);
	case -DER_IO:
		return answer_fail(
			a, rc,
			"%s could not be given up: a write failed. Check that the engine's scm_mount is writable and has "
			"free space, and repeat the command",
			old_uuid);
	case -DER_RF:
		return answer_fail(
			a, rc,
			"%s may have the last copy of some data. If the disk still works, restart its engine, and wait for "
			"the rebuild. To give that data up, run " GIVE_UP,
			old_uuid);
	default:
		return answer_fail(a, rc, "%s could not be given up: %s; `dmg status` shows whether its pools respond", old_uuid,
				   d_errdesc(rc));
	}
}

/** Without @new_uuid, the disk is removed. */
static int
retire(struct server *srv, const char *old_uuid, const char *new_uuid, struct answer *a)
{
	Mgmt__DevReplaceReq msg = MGMT__DEV_REPLACE_REQ__INIT;
	ProtobufCMessage   *resp;
	int                 rc = -DER_NONEXIST;

	msg.old_uuid = (char *)old_uuid;
	msg.removes = new_uuid == NULL;
	if (new_uuid != NULL)
		msg.new_uuid = (char *)new_uuid;
	for (uint32_t i = 0; i < srv->cfg->engines_count && rc == -DER_NONEXIST; i++) {
		if (srv->engines[i].pid == 0 || server_engine_call(&srv->engines[i], DRPC_METHOD_MGMT_DEV_REPLACE, &msg.base,
								   &mgmt__daos_resp__descriptor, REPLACE_TIMEOUT_S, &resp) != 0)
			continue;
		rc = ((Mgmt__DaosResp *)resp)->status;
		protobuf_c_message_free_unpacked(resp, NULL);
	}
	if (rc != 0)
		return explain_refusal(srv, rc, old_uuid, msg.new_uuid, a);
	a->response = json_object();
	return 0;
}

int
method_storage_replace(struct server *srv, json_t *req, struct answer *a)
{
	return retire(srv, db_str(req, "old_uuid"), db_str(req, "new_uuid"), a);
}

/* ---- both steps in one call ---- */

/** Returns the entry of host/storage-scan for the disk to replace, or NULL with the reason in @a. */
static const json_t *
find_old_disk(const json_t *disks, const json_t *req, struct answer *a)
{
	const char   *old = db_str(req, "old");
	const json_t *found = NULL, *disk;
	size_t        i, nr = 0;

	json_array_foreach(disks, i, disk) {
		bool is_named = strcasecmp(db_str(disk, "uuid"), old) == 0 || strcmp(db_str(disk, "path"), old) == 0;

		if (db_str(disk, "uuid")[0] != '\0' && (old[0] != '\0' ? is_named : strcmp(db_str(disk, "state"), "faulty") == 0)) {
			found = disk;
			nr++;
		}
	}
	if (nr != 1 && old[0] != '\0')
		answer_fail(a, -DER_NONEXIST, "no running engine has the disk %s; see `dmg storage query list-devices`", old);
	else if (nr != 1)
		answer_fail(a, -DER_INVAL, "the running engines have %zu faulty disks: name the disk to replace with --old", nr);
	else if (strcmp(db_str(found, "state"), "faulty") != 0 && !json_is_true(json_object_get(req, "force")))
		answer_fail(a, -DER_BUSY, "%s is not faulty; --force takes it out of service, and rebuilds its data from replicas",
			    old);
	return a->status == 0 ? found : NULL;
}

static int
check_new_path(const json_t *old, const char *path, struct answer *a)
{
	struct stat st;
	bool        is_block_device = stat(path, &st) == 0 && S_ISBLK(st.st_mode);

	if (path[0] != '/' || strlen(path) >= PATH_MAX || strpbrk(path, "\r\n") != NULL)
		return answer_fail(a, -DER_INVAL, "'%.200s' is not a valid absolute path", path);
	if (strcmp(db_str(old, "class"), "file") != 0 && !is_block_device)
		return answer_fail(a, -DER_NONEXIST, "%s is not a block device; `daos_server nvme scan` lists the disks of a host",
				   path);
	if (strcmp(db_str(old, "class"), "file") == 0 && is_block_device)
		return answer_fail(a, -DER_INVAL, "%s is a file, so its replacement must be a file too", db_str(old, "path"));
	return 0;
}

/** A disk that works is not marked as faulty unless every pool can lose it. */
static int
check_spare(struct server *srv, const json_t *old, bool removes, struct answer *a)
{
	Mgmt__DevReplaceReq msg = MGMT__DEV_REPLACE_REQ__INIT;
	ProtobufCMessage   *resp;
	int                 rc;

	msg.old_uuid = (char *)db_str(old, "uuid");
	msg.only_check = true;
	msg.removes = removes;
	rc = server_engine_call(&srv->engines[db_int(old, "engine")], DRPC_METHOD_MGMT_DEV_REPLACE, &msg.base,
				&mgmt__daos_resp__descriptor, REPLACE_TIMEOUT_S, &resp);
	if (rc == 0) {
		rc = ((Mgmt__DaosResp *)resp)->status;
		protobuf_c_message_free_unpacked(resp, NULL);
	}
	if (rc == -DER_NOTSUPPORTED)
		return refuse_last_disk(a, db_str(old, "path"));
	if (rc == -DER_RF)
		return answer_fail(
			a, rc,
			"a pool cannot do without %s, and nothing was changed. If `dmg status` shows a degraded pool, wait for "
			"its rebuild. If a container has no redundancy, first move its data with `dmg pool drain`",
			db_str(old, "path"));
	return rc == 0 ? 0
		       : answer_fail(a, rc, "a pool on %s does not say whether it can do without that disk: %s; see `dmg status`",
				     db_str(old, "path"), d_errdesc(rc));
}

/** Calls @method with @req, which it takes. The answer replaces the one that @a had. */
static int
run_step(int (*method)(struct server *, json_t *, struct answer *), struct server *srv, json_t *req, struct answer *a)
{
	int rc;

	json_decref(a->response);
	*a = (struct answer){0};
	rc = method(srv, req, a);
	json_decref(req);
	return rc;
}

static int
fail_and_retire(struct server *srv, const char *old_uuid, const char *new_uuid, struct answer *a)
{
	int rc = run_step(method_storage_set_faulty, srv, json_pack("{s:s}", "uuid", old_uuid), a);

	if (rc != 0)
		return rc;
	for (uint64_t end_ns = plat_now_ns() + EXCLUSION_NS;; usleep(RETRY_US)) {
		json_decref(a->response);
		*a = (struct answer){0};
		rc = retire(srv, old_uuid, new_uuid, a);
		if (rc != -DER_BUSY || plat_now_ns() >= end_ns)
			return rc;
	}
}

/** The old disk stays in service until the new one has been formatted. */
static int
replace_disk(struct server *srv, const json_t *old, const char *path, struct answer *a)
{
	const char *old_uuid = db_str(old, "uuid");
	const char *configured = db_str(old, json_object_get(old, "configured_path") != NULL ? "configured_path" : "path");
	char        stable[PATH_MAX], new_uuid[37];
	int         rc;

	if (strcmp(path, configured) != 0 && strncmp(path, "/dev/disk/", 10) != 0 &&
	    ctl_disk_name(CTL_DISKS_BY_ID, path, stable, sizeof(stable)))
		path = stable;
	rc = run_step(method_storage_add, srv,
		      json_pack("{s:s, s:O, s:s}", "path", path, "engine", json_object_get(old, "engine"), "old_uuid", old_uuid),
		      a);
	if (rc == -DER_ALREADY)
		return answer_fail(a, rc, "another disk was already formatted to replace %s: name that disk", db_str(old, "path"));
	snprintf(new_uuid, sizeof(new_uuid), "%s", db_str(a->response, "uuid"));
	if (rc == 0)
		rc = fail_and_retire(srv, old_uuid, new_uuid, a);
	if (rc == 0)
		server_storage_note(&srv->engines[db_int(old, "engine")]);
	if (rc == 0)
		json_object_update_new(a->response, json_pack("{s:s, s:s, s:s, s:s}", "old_uuid", old_uuid, "new_uuid", new_uuid,
							      "path", path, "configured_path", configured));
	return rc;
}

int
method_storage_replace_disk(struct server *srv, json_t *req, struct answer *a)
{
	struct answer scan = {0};
	const json_t *old = NULL;
	int           rc = method_storage_scan(srv, NULL, &scan);

	if (rc == 0) {
		old = find_old_disk(json_object_get(scan.response, "bdevs"), req, a);
		rc = old != NULL ? check_new_path(old, db_str(req, "path"), a) : a->status;
	}
	if (rc == 0 && strcmp(db_str(old, "state"), "faulty") != 0)
		rc = check_spare(srv, old, false, a);
	if (rc == 0)
		rc = replace_disk(srv, old, db_str(req, "path"), a);
	json_decref(scan.response);
	return rc;
}

int
method_storage_remove_disk(struct server *srv, json_t *req, struct answer *a)
{
	struct answer scan = {0};
	const json_t *old = NULL;
	int           rc;

	if (db_str(req, "old")[0] == '\0')
		return answer_fail(a, -DER_INVAL, "name the disk to remove, by its UUID or path");
	rc = method_storage_scan(srv, NULL, &scan);
	if (rc == 0) {
		old = find_old_disk(json_object_get(scan.response, "bdevs"), req, a);
		rc = a->status;
	}
	if (rc == 0 && strcmp(db_str(old, "state"), "faulty") != 0)
		rc = check_spare(srv, old, true, a);
	if (rc == 0)
		rc = fail_and_retire(srv, db_str(old, "uuid"), NULL, a);
	if (rc == 0)
		json_object_update_new(a->response,
				       json_pack("{s:s, s:s}", "uuid", db_str(old, "uuid"), "path", db_str(old, "path")));
	json_decref(scan.response);
	return rc;
}
