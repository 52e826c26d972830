/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/server/sysdb/server_rewind.h"

#include <daos_errno.h>
#include <string.h>

#include "control/server/host/server_hung.h"
#include "control/server/sysdb/server_db_copy.h"
#include "control/server/sysdb/server_description.h"
#include "control/server/sysdb/server_fork.h"
#include "control/server/sysdb/server_replica.h"

bool
server_rewind_lacks(const json_t *doc, const json_t *copy)
{
	if (server_fork_wins(doc, copy))
		return false;
	return doc != NULL && copy != NULL && strcmp(db_str(doc, "uuid"), db_str(copy, "uuid")) == 0 &&
	       db_int(doc, "recovered_at") == db_int(copy, "recovered_at") && db_int(doc, "serial") < db_int(copy, "serial");
}

static void
keep_newer(json_t **newest, json_t *copy)
{
	if (!server_rewind_lacks(*newest, copy))
		return;
	json_decref(*newest);
	*newest = json_incref(copy);
}

/** It stops at a disk that hangs. The others may share its controller, and each would delay the start. */
static void
read_disks(const struct server_engine_config *engine, json_t **newest)
{
	for (const struct server_tier *tier = engine->storage; tier < engine->storage + engine->storage_count; tier++) {
		for (uint32_t i = 0; i < tier->bdev_list_count; i++) {
			struct bio_probe probe;
			json_t          *description;

			if (!server_probe_disk(bio_probe_content, tier->bdev_list[i], &probe))
				return;
			description =
				probe.content == BIO_CONTENT_OURS ? server_description_read(tier->bdev_list[i], probe.uuid) : NULL;
			keep_newer(newest, json_object_get(description, "db"));
			json_decref(description);
		}
	}
}

static bool
is_only_replica(const struct server_log *log)
{
	struct replica_set set;

	if (replica_set_decode(json_object_get(server_log_newest(log), SERVER_DB_REPLICA_SET), &set) == 0)
		return set.nr == 1;
	return json_array_size(log->replicas) <= 1;
}

static int
continue_with(struct server_log *log, bool is_bare, const char *path, json_t *doc)
{
	int rc;

	if (is_bare)
		return server_file_replace(path, doc);
	rc = server_log_append(log, log->term, doc);
	return rc != 0 ? rc : server_log_write(log);
}

static int
use_copy(struct server *srv, struct server_log *log, bool is_bare, json_t *copy)
{
	json_t *doc = server_description_complete(copy, server_log_newest(log));
	char    path[4200];
	int     rc;

	if (doc == NULL)
		return -DER_NOMEM;
	if (!is_only_replica(log)) {
		server_say("this host's replica of the system database lacks recent changes, so only a host that has them can "
			   "lead. If "
			   "all such hosts are lost, run `daos_server ms recover` here");
		srv->ms->committed = doc;
		snprintf(path, sizeof(path), "%s/" SERVER_DB_COPY_NAME, server_db_dir(srv->cfg));
		(void)!server_file_replace(path, doc); /* a full disk must not keep the host from following a leader */
		return 0;
	}
	server_say("%s has gone back in time. The server continues with a newer copy from a data disk or another host",
		   srv->ms->path);
	rc = continue_with(log, is_bare, srv->ms->path, doc);
	if (rc != 0)
		server_say("%s cannot be written: %s", srv->ms->path, d_errdesc(rc));
	json_decref(doc);
	return rc;
}

int
server_rewind_check(struct server *srv, json_t *of_others)
{
	struct server_log log;
	char              errors[4600];
	int               file = server_log_read(&log, srv->ms->path, errors, sizeof(errors)), rc = 0;
	json_t           *newest = file == 0 || file == -DER_UNINIT ? json_incref(server_log_newest(&log)) : NULL;

	if (newest != NULL) {
		json_decref(srv->ms->learned);
		srv->ms->learned = json_incref(log.snap.doc);
	}
	for (uint32_t i = 0; newest != NULL && i < srv->cfg->engines_count; i++)
		read_disks(&srv->cfg->engines[i], &srv->ms->learned);
	keep_newer(&newest, of_others);
	keep_newer(&newest, srv->ms->learned);
	if (newest != NULL && newest != server_log_newest(&log))
		rc = use_copy(srv, &log, file == -DER_UNINIT, newest);
	json_decref(newest);
	server_log_free(&log);
	return rc;
}
