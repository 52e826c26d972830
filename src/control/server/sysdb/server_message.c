/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** A message has at most one entry, since an entry is a whole document. */
#include "control/server/sysdb/server_message.h"

#include <daos_errno.h>
#include <string.h>

#include "control/server/sysdb/server_db.h"
#include "control/server/sysdb/server_fork.h"

static const struct {
	const char *key;
	size_t      at;
} numbers[] = {
	{"from", offsetof(struct raft_msg, from)},
	{"to", offsetof(struct raft_msg, to)},
	{"term", offsetof(struct raft_msg, term)},
	{"index", offsetof(struct raft_msg, index)},
	{"log_term", offsetof(struct raft_msg, log_term)},
	{"extra", offsetof(struct raft_msg, extra)},
	{"stamp", offsetof(struct raft_msg, stamp)},
};

static uint64_t *
number(const struct raft_msg *msg, size_t i)
{
	return (uint64_t *)((char *)msg + numbers[i].at);
}

/**
 * An earlier release would store a changed replica set, and still count votes by the old one. It refuses a message without "db".
 */
static const char *
key_for(const json_t *db)
{
	return json_object_get(db, SERVER_DB_REPLICA_SET) != NULL ? "moved_db" : "db";
}

static json_t *
db_in(const json_t *obj)
{
	json_t *db = json_object_get(obj, "moved_db");

	return db != NULL ? db : json_object_get(obj, "db");
}

json_t *
server_message_snapshot(const json_t *doc)
{
	return db_in(doc);
}

/** The result can stand for @db in server_rewind_lacks(). */
static json_t *
age_of(const json_t *db)
{
	return json_pack("{s:s, s:I, s:I, s:O*}", "uuid", db_str(db, "uuid"), "recovered_at",
			 (json_int_t)db_int(db, "recovered_at"), "serial", (json_int_t)db_int(db, "serial"), SERVER_DB_LEADERS,
			 json_object_get(db, SERVER_DB_LEADERS));
}

json_t *
server_message_encode(const struct raft_msg *msg, const struct server_log *log)
{
	json_t *doc = json_pack("{s:s, s:i, s:i}", "group", log->group, "type", (int)msg->type, "flags", (int)msg->flags);
	const struct server_entry *e = msg->entry_nr > 0 ? server_log_at(log, msg->index + 1) : NULL;

	D_ASSERT(msg->entry_nr <= 1 && (msg->entry_nr == 0 || e != NULL));
	for (size_t i = 0; i < ARRAY_NR(numbers); i++)
		json_object_set_new(doc, numbers[i].key, json_integer((json_int_t)*number(msg, i)));
	if (e != NULL)
		json_object_set_new(doc, "entry", json_pack("{s:I, s:O?}", "term", (json_int_t)e->term, key_for(e->doc), e->doc));
	if (msg->type == RAFT_VOTE)
		json_object_set_new(doc, "candidate", age_of(server_log_newest(log)));
	if (msg->type == RAFT_SNAPSHOT) {
		json_object_set_new(doc, "index", json_integer((json_int_t)log->snap.index));
		json_object_set_new(doc, "log_term", json_integer((json_int_t)log->snap.term));
		json_object_set(doc, key_for(log->snap.doc), log->snap.doc);
	}
	return doc;
}

static int
entry_decode(const json_t *entry, struct server_message *m)
{
	json_t *doc = db_in(entry);

	if (!json_is_integer(json_object_get(entry, "term")) || (!json_is_null(doc) && !server_db_is_doc(doc)))
		return -DER_PROTO;
	m->entry.term = db_int(entry, "term");
	m->entry.type = json_is_null(doc) ? RAFT_BARRIER : RAFT_COMMAND;
	m->entry.data = m->doc = json_is_null(doc) ? NULL : doc;
	m->entry.len = 1;
	m->msg.entries = &m->entry;
	m->msg.entry_nr = 1;
	return 0;
}

int
server_message_decode(const json_t *doc, const char *group, struct server_message *ret_m)
{
	const json_t *entry = json_object_get(doc, "entry");

	memset(ret_m, 0, sizeof(*ret_m));
	if (strcmp(db_str(doc, "group"), group) != 0 || db_int(doc, "type") == 0 || db_int(doc, "type") > RAFT_MSG_TYPE_NR)
		return -DER_PROTO;
	ret_m->msg.type = (uint32_t)db_int(doc, "type");
	ret_m->msg.flags = (uint32_t)db_int(doc, "flags");
	for (size_t i = 0; i < ARRAY_NR(numbers); i++) {
		const json_t *value = json_object_get(doc, numbers[i].key);

		if (!json_is_integer(value) || json_integer_value(value) < 0 || json_integer_value(value) > INT64_MAX / 2)
			return -DER_PROTO;
		*number(&ret_m->msg, i) = (uint64_t)json_integer_value(value);
	}
	if (ret_m->msg.type == RAFT_SNAPSHOT) {
		ret_m->doc = db_in(doc);
		return server_db_is_doc(ret_m->doc) ? 0 : -DER_PROTO;
	}
	return entry != NULL && ret_m->msg.type == RAFT_APPEND ? entry_decode(entry, ret_m) : 0;
}
