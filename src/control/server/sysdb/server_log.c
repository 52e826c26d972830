/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/server/sysdb/server_log.h"

#include <daos_errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/util.h"
#include "control/server/sysdb/server_db.h"

/* ---- in memory ---- */

static void
entries_drop(struct server_log *log, size_t from, size_t nr)
{
	D_ASSERT(from + nr <= log->nr);
	for (size_t i = from; i < from + nr; i++)
		json_decref(log->entries[i].doc);
	memmove(log->entries + from, log->entries + from + nr, (log->nr - from - nr) * sizeof(*log->entries));
	log->nr -= nr;
}

void
server_log_free(struct server_log *log)
{
	if (log->nr > 0)
		entries_drop(log, 0, log->nr);
	free(log->entries);
	json_decref(log->replicas);
	json_decref(log->snap.doc);
	memset(log, 0, sizeof(*log));
}

int
server_log_append(struct server_log *log, uint64_t term, json_t *doc)
{
	size_t               room = MAX_OF(2 * log->room, (size_t)8);
	struct server_entry *more;

	if (log->nr == log->room) {
		more = realloc(log->entries, room * sizeof(*more));
		if (more == NULL)
			return -DER_NOMEM;
		log->entries = more;
		log->room = room;
	}
	log->entries[log->nr++] = (struct server_entry){.term = term, .doc = json_incref(doc)};
	return 0;
}

void
server_log_truncate(struct server_log *log, uint64_t index)
{
	D_ASSERT(index > log->snap.index);
	if (index <= log->snap.index + log->nr)
		entries_drop(log, index - log->snap.index - 1, log->snap.index + log->nr + 1 - index);
}

void
server_log_compact(struct server_log *log, const struct server_snap *snap)
{
	json_t *old = log->snap.doc;

	D_ASSERT(snap->doc != NULL && (snap->index >= log->snap.index || log->nr == 0));
	if (log->nr > 0)
		entries_drop(log, 0, MIN_OF(snap->index - log->snap.index, (uint64_t)log->nr));
	log->snap = *snap;
	json_incref(snap->doc);
	json_decref(old);
}

const struct server_entry *
server_log_at(const struct server_log *log, uint64_t index)
{
	return index > log->snap.index && index <= log->snap.index + log->nr ? &log->entries[index - log->snap.index - 1] : NULL;
}

json_t *
server_log_newest(const struct server_log *log)
{
	for (size_t i = log->nr; i-- > 0;)
		if (log->entries[i].doc != NULL)
			return log->entries[i].doc;
	return log->snap.doc;
}

/* ---- the beginning ---- */

void
server_log_begin(struct server_log *log, const char *group, json_t *replicas, json_t *doc)
{
	D_ASSERT(log->nr == 0 && log->snap.doc == NULL && strlen(group) < sizeof(log->group));
	strcpy(log->group, group);
	log->replicas = json_incref(replicas);
	log->term = 1;
	log->snap = (struct server_snap){.index = 1, .term = 1, .doc = json_incref(doc)};
}

void
server_log_begin_bare(struct server_log *log, const char *group, json_t *replicas)
{
	json_t *doc = log->snap.doc;

	log->snap.doc = NULL;
	server_log_begin(log, group, replicas, doc);
	json_decref(doc);
}

int
server_log_take_seed(struct server_log *log, json_t *replicas, const json_t *seed)
{
	json_t *doc = json_object_get(seed, "db");

	if (strlen(db_str(seed, "group")) != sizeof(log->group) - 1 || !server_db_is_doc(doc) || db_int(seed, "index") == 0 ||
	    db_int(seed, "index_term") == 0 || db_int(seed, "index_term") > db_int(seed, "term"))
		return -DER_PROTO;
	server_log_begin(log, db_str(seed, "group"), replicas, doc);
	log->term = db_int(seed, "term");
	log->vote = db_int(seed, "vote");
	log->snap.index = db_int(seed, "index");
	log->snap.term = db_int(seed, "index_term");
	return 0;
}

/* ---- in the file ---- */

static json_t *
raft_json(const struct server_log *log, const struct server_snap *snap, bool alone)
{
	json_t *entries = json_array();
	json_t *replicas = json_object_get(snap->doc, SERVER_DB_REPLICA_SET) == NULL ? log->replicas : NULL;

	for (uint64_t i = snap->index + 1; !alone && i <= log->snap.index + log->nr; i++) {
		const struct server_entry *e = server_log_at(log, i);

		D_ASSERT(e != NULL);
		json_array_append_new(entries, json_pack("{s:I, s:O?}", "term", (json_int_t)e->term, "db", e->doc));
	}
	return json_pack("{s:s, s:O*, s:I, s:I, s:I, s:I, s:I, s:o}", "group", log->group, "replicas", replicas, "id",
			 (json_int_t)log->id, "term", (json_int_t)log->term, "vote", (json_int_t)log->vote, "index",
			 (json_int_t)snap->index, "index_term", (json_int_t)snap->term, "entries", entries);
}

json_t *
server_log_json(const struct server_log *log, const struct server_snap *snap, bool alone)
{
	json_t *doc = server_log_newest(log);

	D_ASSERT(alone || snap->index >= log->snap.index);
	if (json_array_size(log->replicas) == 1 && json_object_get(doc, SERVER_DB_REPLICA_SET) == NULL)
		return json_incref(doc);
	doc = json_copy(snap->doc);
	if (json_object_set_new(doc, "raft", raft_json(log, snap, alone)) != 0) {
		json_decref(doc);
		return NULL;
	}
	return doc;
}

int
server_log_write(const struct server_log *log)
{
	json_t *doc = server_log_json(log, &log->snap, false);
	int     rc = doc != NULL ? server_file_replace(log->path, doc) : -DER_NOMEM;

	json_decref(doc);
	return rc;
}

static int
entries_read(struct server_log *log, const json_t *entries)
{
	int rc = json_is_array(entries) ? 0 : -DER_DF_INVAL;

	for (size_t i = 0; i < json_array_size(entries) && rc == 0; i++) {
		const json_t *e = json_array_get(entries, i);
		json_t       *doc = json_object_get(e, "db");

		if (!json_is_integer(json_object_get(e, "term")) || (!json_is_null(doc) && !server_db_is_doc(doc)))
			rc = -DER_DF_INVAL;
		else
			rc = server_log_append(log, db_int(e, "term"), json_is_null(doc) ? NULL : doc);
	}
	return rc;
}

/** Of the "raft" member; the numbers are checked by who uses them (raft_init()). */
static int
raft_read(struct server_log *log, const json_t *raft)
{
	json_t *replicas = json_object_get(raft, "replicas");
	bool    has_set = json_object_get(log->snap.doc, SERVER_DB_REPLICA_SET) != NULL;

	if (strlen(db_str(raft, "group")) != sizeof(log->group) - 1 || (json_array_size(replicas) == 0 && !has_set) ||
	    json_array_size(replicas) > SERVER_REPLICAS_MAX)
		return -DER_DF_INVAL;
	strcpy(log->group, db_str(raft, "group"));
	log->replicas = json_incref(replicas);
	log->id = db_int(raft, "id");
	log->term = db_int(raft, "term");
	log->vote = db_int(raft, "vote");
	log->snap.index = db_int(raft, "index");
	log->snap.term = db_int(raft, "index_term");
	return entries_read(log, json_object_get(raft, "entries"));
}

int
server_log_read(struct server_log *log, const char *path, char *errors, size_t errors_bytes)
{
	json_t *raft;
	int     rc;

	memset(log, 0, sizeof(*log));
	snprintf(log->path, sizeof(log->path), "%s", path);
	rc = server_file_read(path, &log->snap.doc, errors, errors_bytes);
	if (rc != 0)
		return rc;
	raft = json_incref(json_object_get(log->snap.doc, "raft"));
	json_object_del(log->snap.doc, "raft");
	if (!server_db_is_doc(log->snap.doc))
		rc = -DER_DF_INVAL;
	else if (raft == NULL)
		rc = -DER_UNINIT;
	else
		rc = raft_read(log, raft);
	json_decref(raft);
	if (rc == -DER_DF_INVAL)
		snprintf(errors, errors_bytes, "%s is damaged: it contains an invalid entry", path);
	return rc;
}
