/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/server/sysdb/server_description.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <zstd.h>

#include "bio/bio_description.h"
#include "control/server/sysdb/server_db.h"
#include "control/server/sysdb/server_db_copy.h"
#include "control/server/sysdb/server_events.h"
#include "drpc/drpc_modules.h"
#include "platform/platform_time.h"

#define VERSION        1
#define TEXT_BYTES_MAX (64u << 20)
#define WARNING_BYTES  400
#define ENGINE_S       2
#define DISKS_NS       (5 * NSEC_PER_SEC)

/* ---- the document ---- */

static const char *const left_out[] = {"events", "tokens", "check", "receipts", SERVER_DB_REPLICA_SET, "mgmt_svc_wanted"};

/** Returns the part of the database that disks keep. */
static json_t *
lasting_part(json_t *doc)
{
	json_t *kept = json_copy(doc);

	for (size_t i = 0; i < ARRAY_NR(left_out); i++)
		json_object_del(kept, left_out[i]);
	return kept;
}

json_t *
server_description_complete(json_t *copy, const json_t *own)
{
	json_t *doc = json_copy(copy);

	json_object_del(doc, SERVER_DB_REPLICA_SET); /* it has to match the log of @own */
	for (size_t i = 0; i < ARRAY_NR(left_out); i++)
		if (json_object_get(doc, left_out[i]) == NULL)
			json_object_set(doc, left_out[i], json_object_get(own, left_out[i]));
	if (json_object_get(doc, "attrs") == NULL)
		json_object_set(doc, "attrs", json_object_get(own, "attrs"));
	return doc;
}

static json_t *
without_news(json_t *doc)
{
	json_t *kept = json_copy(doc), *pools = json_deep_copy(json_object_get(doc, "pools")), *pool;
	size_t  i;

	json_object_del(kept, "serial");
	json_object_del(kept, "events");
	json_array_foreach(pools, i, pool)
		json_object_del(json_object_get(pool, "service"), "mirror_index");
	json_object_set_new(kept, "pools", pools);
	return kept;
}

bool
server_db_differs_in_news_only(json_t *a, json_t *b)
{
	json_t *of_a = without_news(a), *of_b = without_news(b);
	bool    equal = json_equal(of_a, of_b);

	json_decref(of_a);
	json_decref(of_b);
	return equal;
}

bool
server_description_is_newer(const json_t *a, const json_t *b)
{
	const json_t *db_a = json_object_get(a, "db"), *db_b = json_object_get(b, "db");

	return server_db_is_newer(db_a, db_b) || (!server_db_is_newer(db_b, db_a) && db_int(a, "time") > db_int(b, "time"));
}

json_t *
server_description_decode(const void *data, size_t bytes)
{
	unsigned long long  text_bytes = ZSTD_getFrameContentSize(data, bytes);
	char               *text = text_bytes <= TEXT_BYTES_MAX ? malloc(text_bytes + 1) : NULL;
	const struct ms_db *state = NULL;
	json_t             *found = NULL, *db;

	if (text != NULL && ZSTD_decompress(text, text_bytes, data, bytes) == text_bytes)
		found = json_loadb(text, text_bytes, 0, NULL);
	free(text);
	db = json_object_get(found, "db");
	if (db_int(found, "version") != VERSION || !json_is_object(json_object_get(found, "engine")) || !server_db_is_doc(db) ||
	    ms_db_decode(db, &state, NULL) != 0) {
		json_decref(found);
		return NULL;
	}
	ms_db_release(state);
	return found;
}

json_t *
server_description_read(const char *path, const uuid_t disk)
{
	void   *data = NULL;
	size_t  bytes;
	json_t *found = bio_description_read(path, disk, &data, &bytes) == 0 ? server_description_decode(data, bytes) : NULL;

	free(data);
	return found;
}

/** Returns an errno. */
static int
write_description(const char *path, const uuid_t disk, const json_t *description)
{
	char *text = json_dumps(description, JSON_COMPACT), *packed = malloc(BIO_DESCRIPTION_MAX);
	int   err = ENOMEM;

	if (text != NULL && packed != NULL) {
		size_t bytes = ZSTD_compress(packed, BIO_DESCRIPTION_MAX, text, strlen(text), ZSTD_CLEVEL_DEFAULT);

		err = ZSTD_isError(bytes) || strlen(text) > TEXT_BYTES_MAX ? EFBIG
									   : bio_description_write(path, disk, packed, bytes);
	}
	free(text);
	free(packed);
	return err;
}

/* ---- one disk ---- */

/** Each disk is written by a thread of its own, so one that hangs holds up neither the others nor the end of the server. */
struct update {
	struct update      *next;
	struct plat_thread *thread;
	char                path[PATH_MAX];
	uuid_t              disk;
	json_t             *description;
	enum { UPDATE_RUNS, UPDATE_HANGS, UPDATE_DONE } state;
	int  err;
	bool lacks_attrs;
	bool is_due; /**< the present round needs this disk, which is not so for a faulty one */
};

/** These are not part of struct server, because a thread that hangs outlives it. */
static pthread_mutex_t round_lock = PTHREAD_MUTEX_INITIALIZER, state_lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t  update_done = PTHREAD_COND_INITIALIZER;
static struct update  *updates;                     /**< under round_lock, as the next */
static json_t         *newest_doc;                  /**< that a leader has sent */
static char            last_warning[WARNING_BYTES]; /**< written under both locks */

static void
update_run(void *arg)
{
	struct update *u = arg;
	json_t        *old = server_description_read(u->path, u->disk), *db = json_object_get(u->description, "db");

	if (!json_equal(json_object_get(old, "engine"), json_object_get(u->description, "engine")) ||
	    !server_db_differs_in_news_only(json_object_get(old, "db"), db))
		u->err = write_description(u->path, u->disk, u->description);
	json_decref(old);
	if (u->err == EFBIG) {
		u->lacks_attrs = true;
		json_object_del(db, "attrs");
		u->err = write_description(u->path, u->disk, u->description);
	}
	pthread_mutex_lock(&state_lock);
	u->state = UPDATE_DONE;
	pthread_cond_signal(&update_done);
	pthread_mutex_unlock(&state_lock);
}

static bool
update_start(const Mgmt__StorageDevice *dev, const json_t *description)
{
	struct update *u;
	uuid_t         disk;

	if (uuid_parse(dev->uuid, disk) != 0)
		return false;
	for (u = updates; u != NULL; u = u->next)
		if (uuid_compare(u->disk, disk) == 0) {
			u->is_due = true;
			return false;
		}
	u = malloc(sizeof(*u));
	if (u == NULL)
		return false;
	*u = (struct update){.next = updates, .is_due = true, .description = json_deep_copy(description)};
	uuid_copy(u->disk, disk);
	snprintf(u->path, sizeof(u->path), "%s", dev->path);
	if (plat_thread_create("describe", update_run, u, &u->thread) != 0) {
		json_decref(u->description);
		free(u);
		return false;
	}
	updates = u;
	return true;
}

/** Waits for the running updates, and frees those that are done. False: one has failed or begun to hang. It may set @warning. */
static bool
updates_collect(char warning[WARNING_BYTES])
{
	uint64_t        at = plat_now_ns() + DISKS_NS;
	struct timespec until = {.tv_sec = (time_t)(at / NSEC_PER_SEC), .tv_nsec = (long)(at % NSEC_PER_SEC)};
	bool            ok = true;

	pthread_mutex_lock(&state_lock);
	for (struct update **link = &updates; *link != NULL;) {
		struct update *u = *link;

		while (u->state == UPDATE_RUNS && pthread_cond_clockwait(&update_done, &state_lock, CLOCK_MONOTONIC, &until) == 0)
			;
		if (u->state != UPDATE_DONE) {
			ok = ok && u->state == UPDATE_HANGS;
			u->state = UPDATE_HANGS;
			if (u->is_due)
				snprintf(warning, WARNING_BYTES, "%.200s has not stored the system database in time", u->path);
			u->is_due = false;
			link = &u->next;
			continue;
		}
		if (u->err != 0 || u->lacks_attrs)
			snprintf(warning, WARNING_BYTES, "%.200s lacks a part of the system database: %s", u->path,
				 u->err != 0 ? strerror(u->err) : "the system attributes do not fit");
		ok = ok && u->err == 0;
		*link = u->next;
		plat_thread_join(u->thread);
		json_decref(u->description);
		free(u);
	}
	pthread_mutex_unlock(&state_lock);
	return ok;
}

/* ---- the engines of this host ---- */

static bool
is_disk(const Mgmt__StorageDevice *dev)
{
	return strcmp(dev->class_name, "ram") != 0;
}

/** Returns the size for a replacement. The engine's own figure leaves the tables out, and is 0 for a missing file. */
static uint64_t
configured_bytes(const struct server_engine_config *engine, const char *path)
{
	uint64_t largest = 0, bytes;

	for (const struct server_tier *tier = engine->storage; tier < engine->storage + engine->storage_count; tier++) {
		if (tier->bdev_size == NULL || server_size(tier->bdev_size, &bytes) != 0)
			continue;
		for (uint32_t i = 0; i < tier->bdev_list_count; i++)
			if (strcmp(tier->bdev_list[i], path) == 0)
				return bytes;
		largest = MAX_OF(largest, bytes);
	}
	return largest;
}

static json_t *
engine_json(const struct server_engine *eng, const struct ms_member *member, const Mgmt__StorageQueryResp *live)
{
	const struct server_config *cfg = eng->srv->cfg;
	json_t                     *disks = json_array();

	for (size_t i = 0; i < live->n_devices; i++) {
		const Mgmt__StorageDevice *dev = live->devices[i];
		uint64_t file_bytes = strcmp(dev->class_name, "file") == 0 ? configured_bytes(eng->cfg, dev->path) : 0;

		if (is_disk(dev))
			json_array_append_new(disks, json_pack("{s:s, s:o*, s:i, s:b, s:I}", "uuid", dev->uuid, "path",
							       json_string(dev->path), "roles", (int)dev->roles, "faulty",
							       dev->faulty, "file_bytes", (json_int_t)file_bytes));
	}
	return json_pack("{s:s, s:I, s:i, s:i, s:o, s:i, s:s, s:s, s:s*}", "uuid", member->uuid, "rank", (json_int_t)member->rank,
			 "targets", (int)member->ntgts, "nr_xs_helpers", (int)eng->cfg->nr_xs_helpers, "disks", disks, "port",
			 (int)cfg->port, "provider", cfg->provider, "fabric_security", cfg->fabric_security, "fault_path",
			 cfg->fault_path);
}

/** Only a database in which the engine has joined may replace the one on its disks. */
static bool
describe_engine(struct server_engine *eng, const struct ms_db *db)
{
	Mgmt__Empty             req = MGMT__EMPTY__INIT;
	Mgmt__StorageQueryResp *live;
	const struct ms_member *member;
	json_t                 *description;
	char                    uuid[UUID_STR_LEN] = "";
	bool                    ok = true;

	pthread_mutex_lock(&eng->srv->lock);
	if (eng->state == ENGINE_READY || eng->state == ENGINE_JOINED)
		uuid_unparse_lower(eng->uuid, uuid);
	pthread_mutex_unlock(&eng->srv->lock);
	member = ms_db_member_by_uuid(db, uuid);
	if (!ms_member_is(member, MS_MEMBER_JOINED))
		return true;
	if (server_engine_call(eng, DRPC_METHOD_MGMT_SMD_LIST_DEVS, &req.base, &mgmt__storage_query_resp__descriptor, ENGINE_S,
			       (ProtobufCMessage **)&live) != 0)
		return false;
	description = json_pack("{s:i, s:I, s:o, s:o}", "version", VERSION, "time", (json_int_t)plat_system_ns(), "engine",
				engine_json(eng, member, live), "db", lasting_part(db->stored));
	for (size_t i = 0; i < live->n_devices; i++)
		if (is_disk(live->devices[i]) && !live->devices[i]->faulty)
			ok = update_start(live->devices[i], description) && ok;
	json_decref(description);
	mgmt__storage_query_resp__free_unpacked(live, NULL);
	return ok;
}

/**
 * Returns the document to write. Requests overtake each other, because a leader gives up on a slow one, or is replaced. The host's
 * own file is not remembered, because its last entry may never be committed. With round_lock.
 */
static json_t *
choose_doc(struct server *srv, json_t *sent)
{
	json_t *doc = sent != NULL ? json_incref(sent) : server_db_read_local(srv);

	if (server_db_overtakes(newest_doc, doc)) {
		json_decref(doc);
		return json_incref(newest_doc);
	}
	if (sent != NULL) {
		json_decref(newest_doc);
		newest_doc = json_incref(sent);
	}
	return doc;
}

json_t *
server_description_trouble(void)
{
	json_t *text;

	pthread_mutex_lock(&state_lock);
	text = last_warning[0] != '\0' ? json_string(last_warning) : NULL;
	pthread_mutex_unlock(&state_lock);
	return text;
}

bool
server_describe(struct server *srv, json_t *doc)
{
	const struct ms_db *db = NULL;
	char                warning[WARNING_BYTES] = "";
	bool                ok, is_news;

	pthread_mutex_lock(&round_lock);
	(void)updates_collect(warning); /* a disk that hung may have answered since */
	warning[0] = '\0';
	doc = choose_doc(srv, doc);
	ok = doc != NULL && ms_db_decode(doc, &db, NULL) == 0;
	for (uint32_t i = 0; db != NULL && srv->engines != NULL && i < srv->cfg->engines_count; i++)
		ok = describe_engine(&srv->engines[i], db) && ok;
	ok = updates_collect(warning) && ok;
	is_news = warning[0] != '\0' && strcmp(warning, last_warning) != 0;
	pthread_mutex_lock(&state_lock);
	strcpy(last_warning, !ok && db != NULL && warning[0] == '\0' ? "its engine or a disk did not answer in time" : warning);
	pthread_mutex_unlock(&state_lock);
	pthread_mutex_unlock(&round_lock);
	if (is_news)
		server_event(srv, &(struct server_event){"disk_description_outdated", SEVERITY_WARNING},
			     "%s; keep a backup of daos_system.json", warning);
	ms_db_release(db);
	json_decref(doc);
	return ok;
}
