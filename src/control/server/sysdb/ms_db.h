/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The contents of the system database. ms_codec.c has the stored form, which is one JSON document.
 *
 * A *state* never changes, so a thread that holds a reference reads it without a lock. A *draft* is a private copy, which
 * server_db_change() gives to an edit. Strings and lists that an edit puts into a draft are borrowed until that call returns.
 * No string of a state is NULL, except in a record that is absent.
 */
#pragma once

#include <jansson.h>

#include "base/util.h"
#include "control/common/ctl_check.h"

#define MS_DB_VERSION 1
#define MS_OWN_TAG_NR 2 /**< the contexts of an engine that come before those of its targets */

#define MS_LIST(type) \
	struct { \
		size_t      n; \
		type const *v; \
	}
#define MS_EACH(each, list) for (typeof(&*(list).v) each = (list).v; (size_t)(each - (list).v) < (list).n; each++)

struct ms_ranks {
	size_t          n;
	const uint32_t *v;
};
struct ms_optional_rank {
	bool     is_set;
	uint32_t rank;
};

/* Each record begins with the object that it was read from, so that fields of a later release survive a change. */

enum ms_member_state {
	MS_MEMBER_STOPPED, /**< its engine has ended, or is starting */
	MS_MEMBER_JOINING, /**< in the group map, and not set up yet */
	MS_MEMBER_JOINED,
	MS_MEMBER_ERRORED,      /**< its engine has ended by itself */
	MS_MEMBER_UNRESPONSIVE, /**< its server did not answer a command */
	MS_MEMBER_EXCLUDED,     /**< found dead; it can join again */
	MS_MEMBER_BARRED,       /**< excluded by an administrator */
};
struct ms_member {
	json_t              *stored;
	uint32_t             rank;
	const char          *uuid; /**< of its storage */
	enum ms_member_state state;
	const char          *info;   /**< the reason for the state */
	bool                 silent; /**< it was found dead, and self_heal does not exclude it */
	const char          *addr;   /**< of its daos_server */
	uint32_t             idx;    /**< its position among the engines of that server */
	const char          *host;   /**< the name of its machine; empty if its server is of an earlier release */
	const char          *fault_domain, *uri;
	uint32_t             nctxs, ntgts;
	uint64_t             incarnation; /**< of the process that joined last; a later process has a higher one */
	uint32_t             ended;       /**< the life of its last process that is known to have ended, or 0 */

	bool awaited; /**< an import waits for its disks (setup/server_import.h) */

	MS_LIST(const char *) secondary_uris; /**< by provider; empty for one that did not come up */
};

/** What the arbiter knows of a pool's service (pools/server_arbiter.h). */
struct ms_service {
	json_t                 *stored;
	uint32_t                epoch;  /**< counts failovers and recoveries */
	uint64_t                serial; /**< orders the claims of one epoch */
	uint32_t                leader;
	struct ms_optional_rank mirror; /**< may take over */
	struct ms_ranks         copies;
	bool                    settled;     /**< the service has made all its copies */
	bool                    pending;     /**< from the grant of an epoch until its leader reports */
	uint32_t                map_version; /**< the pool map of a replica whose log reaches map_index */
	uint64_t                map_index;
	uint64_t                mirror_index; /**< the last commit that a leader with a mirror has reported */
};

enum ms_pool_state { MS_POOL_READY, MS_POOL_CREATING };
struct ms_pool_bytes {
	uint64_t meta, data;
};
struct ms_pool {
	json_t              *stored;
	const char          *uuid, *label;
	enum ms_pool_state   state;
	struct ms_ranks      ranks; /**< all that may have a part of it */
	struct ms_ranks      svc_reps;
	struct ms_pool_bytes bytes; /**< of each rank */
	struct ms_service    service;
};

/** A pool that does not exist any more, with the ranks that may still hold a part of it. */
struct ms_left {
	json_t         *stored;
	const char     *uuid, *label;
	struct ms_ranks ranks;
	bool            destroyed; /**< by an administrator. Otherwise the clean-up keeps shards with containers. */
};

/** A member that was removed permanently. Pool maps still contain its rank, so no other engine may get it. */
struct ms_removed {
	json_t     *stored;
	uint32_t    rank;
	const char *uuid;
};

struct ms_token {
	json_t     *stored;
	const char *id;     /**< the start of the digest */
	const char *digest; /**< SHA-256 of the secret, so a copy of the database lets no host join */
	const char *role;
	uint64_t    expires; /**< in seconds */
};

/** The public key of a certificate (keys/ms_trust.h). */
struct ms_key {
	json_t     *stored;
	const char *id; /**< ctl_pki_key_id() */
	const char *role, *host;
	enum ms_key_state { MS_KEY_TRUSTED, MS_KEY_SHARED /**< trusted, and on several hosts */, MS_KEY_REVOKED } state;

	uint64_t    version; /**< with the next two, the endorsement of a server's key (pki/ctl_servers.h) */
	const char *sponsor, *signature;
	const char *left_with, *left_at; /**< if a removal has revoked it: the server key and the address of that host */

	uint32_t first_day, last_day; /**< ms_trust.day when it was added, and when it last called as an agent */
};
/** The keys on the host of one member. */
struct ms_holder {
	json_t     *stored;
	const char *uuid; /**< of the member's storage */
	const char *host, *addr;
	const char *server, *admin, *agent; /**< IDs. Without the first, the host has not reported yet. */
	bool        issues;                 /**< it has `ca_key`, as the hosts of `init` and `join` do */
	bool        removed_itself;         /**< its removal was requested with its own administrator's key */
};
/** A host that has left, and has keys that still work. */
struct ms_exposure {
	json_t     *stored;
	const char *host;
	enum ms_exposure_cause { MS_EXPOSED_SHARED, MS_EXPOSED_UNKNOWN, MS_EXPOSED_ADMIN, MS_EXPOSED_AUTHORITY } cause;
	const char *key; /**< of MS_EXPOSED_ADMIN */
};
/** The last step of a rotation that has begun. */
enum ms_rotation { MS_ROTATION_NONE, MS_ROTATION_DUE, MS_ROTATION_ADD, MS_ROTATION_USE, MS_ROTATION_DROP };
struct ms_trust {
	json_t          *stored;
	const char      *authority; /**< the ID of the authority's key; NULL if the whole record is absent */
	bool             closed;    /**< a key that is not in the list is refused */
	bool             learning;  /**< clients may be missing, so only an administrator closes the list */
	enum ms_rotation rotation;
	uint32_t         generation; /**< of the key file that all hosts should have */

	bool     clients_check; /**< a server's key was revoked, so clients get the list of servers */
	uint64_t version;       /**< of that list */

	uint32_t day, date; /**< a count of the days with calls, and the last of them in days since 1970 */

	MS_LIST(struct ms_key) keys;
	MS_LIST(struct ms_holder) holders;
	MS_LIST(struct ms_exposure) exposures;
};

/** A user of the web console. */
struct ms_user {
	json_t     *stored;
	const char *name, *hash;
	bool        admin;
};

/** A request has changed the database (server_resend.h). */
struct ms_receipt {
	json_t     *stored;
	const char *request_id;
	const char *subject; /**< the UUID of its pool, the ID of its token, or empty */
};

enum server_severity { SEVERITY_UNKNOWN, SEVERITY_ERROR, SEVERITY_WARNING, SEVERITY_NOTICE }; /* ClusterEventReq.severity */
enum ms_event_type { MS_EVENT_INFO, MS_EVENT_STATE_CHANGE };
/** See server_events.h. */
struct ms_event {
	json_t                 *stored;
	const char             *id, *timestamp, *msg, *hostname;
	enum ms_event_type      type;
	enum server_severity    severity;
	uint32_t                pid;
	struct ms_optional_rank rank;
	uint64_t                incarnation;
	const char             *hw_id, *pool; /**< may be empty; @pool is a UUID */
	uint64_t                kept_s;       /**< when the leader stored it */
};

/* The state of the checker (check/server_check.h). */

enum ms_check_status { MS_CHECK_INIT, MS_CHECK_RUNNING, MS_CHECK_COMPLETED, MS_CHECK_STOPPED, MS_CHECK_FAILED };
enum ms_check_phase { MS_PHASE_PREPARE, MS_PHASE_POOL_LIST, MS_PHASE_POOL_MBS, MS_PHASE_DONE };
enum ms_check_progress { MS_POOL_UNCHECKED, MS_POOL_CHECKING, MS_POOL_CHECKED };
struct ms_check_policies {
	json_t           *stored;
	enum check_action of[CHECK_CLASS_END];
};
struct ms_check_pool {
	json_t                *stored;
	const char            *uuid, *label, *start_time;
	enum ms_check_progress progress;
	uint32_t               rank_nr;
	uint32_t               remaining_s, elapsed_s; /**< always 0; public DAOS shows them */
};
struct ms_check_report {
	json_t  *stored;
	uint64_t seq;
	enum check_class class;
	enum check_action action; /**< CHECK_INTERACT until somebody has decided */
	uint32_t          rank;
	int64_t           result; /**< 0, the error of the repair, or 1 after a dry run */
	const char       *pool, *label, *cont, *timestamp, *msg;

	MS_LIST(enum check_action) choices;
	MS_LIST(const char *) details, summaries; /**< of each choice */
};
struct ms_check {
	json_t                  *stored;
	bool                     enabled;
	enum ms_check_status     status;
	enum ms_check_phase      phase;
	const char              *start_time;
	uint64_t                 seq;            /**< of the last report */
	struct ms_check_policies policies, last; /**< for the next check; of the last one */

	MS_LIST(struct ms_check_pool) pools;
	MS_LIST(struct ms_check_report) reports;
	size_t report_room; /**< not stored: the capacity of that list, once a scan has enlarged it */
};

/** Orders the states of one system, by these fields in turn. server_db_change() counts the document's "serial". */
struct ms_age {
	json_t  *stored;
	uint64_t recovered_at, map_version, serial;
};

struct ms_db {
	json_t     *stored; /**< the whole document */
	uint32_t    version;
	const char *system, *uuid;
	uint32_t    map_version;  /**< of the group map */
	uint64_t    recovered_at; /**< when `daos_server ms recover` or `ms restore` made this the system's database, or 0 */

	MS_LIST(struct ms_member) members;
	MS_LIST(struct ms_pool) pools;
	MS_LIST(struct ms_left) left;
	MS_LIST(struct ms_removed) removed;
	MS_LIST(struct ms_token) tokens;
	MS_LIST(struct ms_user) users;
	MS_LIST(struct ms_receipt) receipts; /**< the oldest first */
	MS_LIST(struct ms_event) events;     /**< likewise */
	struct ms_check check;

	struct ms_trust trust;

	/* The management API shows these documents as they are. In a state they may be NULL. An edit changes them in place. */
	json_t *props, *attrs; /**< {name: value} */
	json_t *replica_set;   /**< server_replica_set.h; absent until the hosts of the database first change */
	json_t *wanted;        /**< {address: true} of the hosts that the database is moving to (server_ms_move.h) */

	struct ms_age imported; /**< of the copy that the last import took from a disk */

	struct ms_memory *memory;
};

/* ---- ms_codec.c ---- */

#define MS_WHY_BYTES 128
/** Reads @doc, which must not change afterwards. Errors: NOMEM | DF_INVAL @why, unless NULL, names the field */
int ms_db_decode(json_t *doc, const struct ms_db **ret_db, char *why) MUST_CHECK;
/** Reads one list of a message, such as "members", as a state that has nothing else. NULL: it is invalid, or there is no memory. */
const struct ms_db *ms_db_of_list(const char *key, const json_t *list);
/** The same for a list of one @record. */
const struct ms_db *ms_db_of_record(const char *key, const json_t *record);
/** NULL: no memory. */
struct ms_db *ms_db_draft(const struct ms_db *db);
/** Returns a new document. NULL: no memory, now or during an edit. */
json_t *ms_db_encode(const struct ms_db *draft);
const struct ms_db *ms_db_hold(const struct ms_db *db);
/** Drops a reference to a state or a draft. @db may be NULL. */
void ms_db_release(const struct ms_db *db);
/** Returns zeros that live as long as @draft. After NULL, ms_db_encode() fails, so an edit need not report it. */
void *ms_db_alloc(struct ms_db *draft, size_t bytes);
/** Has ms_db_alloc() failed for @draft? */
bool ms_db_ran_out(const struct ms_db *draft);
/** Gives write access to a record of @draft. @record may be NULL. */
void *ms_db_edit(struct ms_db *draft, const void *record);
const char *ms_member_state_name(enum ms_member_state state);
const char *ms_check_status_name(enum ms_check_status status);
const char *ms_check_phase_name(enum ms_check_phase phase);
/** Messages and replies carry these records in their stored form. An encoded record is new; NULL: no memory. */
json_t *ms_event_encode(const struct ms_event *event);
json_t *ms_check_encode(const struct ms_check *check);
/** A decoded record borrows from @json. False: a field is invalid. */
bool ms_event_decode(json_t *json, struct ms_event *ret_event) MUST_CHECK;
bool ms_check_report_decode(struct ms_db *draft, json_t *json, struct ms_check_report *ret_report) MUST_CHECK;

/* ---- ms_db.c: look-ups, which return NULL for what is not there ---- */

const struct ms_member *ms_db_member(const struct ms_db *db, uint32_t rank);
const struct ms_member *ms_db_member_by_uuid(const struct ms_db *db, const char *uuid);
/** @id is a label or a UUID. */
const struct ms_pool *ms_db_pool(const struct ms_db *db, const char *id);
const struct ms_left *ms_db_left(const struct ms_db *db, const char *uuid);
const struct ms_token *ms_db_token(const struct ms_db *db, const char *id);
const struct ms_user *ms_db_user(const struct ms_db *db, const char *name);
const struct ms_receipt *ms_db_receipt(const struct ms_db *db, const char *request_id);
/** Returns "" for a rank that is no member. */
const char *ms_db_addr_of(const struct ms_db *db, uint32_t rank);
bool ms_db_rank_is_removed(const struct ms_db *db, uint32_t rank);
bool ms_db_storage_is_removed(const struct ms_db *db, const char *uuid);
/** The next two functions return false for NULL. A member serves if it has joined, or is about to. */
bool ms_member_is(const struct ms_member *member, enum ms_member_state state);
bool ms_member_serves(const struct ms_member *member);
/** It serves, and has not been found dead. Without self_heal, a dead rank stays joined. */
bool ms_member_answers(const struct ms_member *member);
/** The contexts that other engines send to. Each has a port. */
uint32_t ms_member_tag_nr(const struct ms_member *member);
bool ms_ranks_have(struct ms_ranks ranks, uint32_t rank);
bool ms_ranks_equal(struct ms_ranks a, struct ms_ranks b);

/* ---- ms_db.c: edits ---- */

/** Appends a record, which is given by its initializers. That moves the other records of the list. */
#define MS_ADD(draft, list, ...) MS_APPEND(draft, list, (&(typeof(*(draft)->list.v)){__VA_ARGS__}))
#define MS_APPEND(draft, list, record) \
	((draft)->list.v = ms_list_add(draft, (draft)->list.v, &(draft)->list.n, record, sizeof(*(draft)->list.v)))
/** The later records of the list move up. */
#define MS_REMOVE(draft, list, record) ms_list_remove(draft, (draft)->list.v, &(draft)->list.n, record, sizeof(*(draft)->list.v))
const void *ms_list_add(struct ms_db *draft, const void *records, size_t *nr, const void *record, size_t record_bytes);
void ms_list_remove(struct ms_db *draft, const void *records, size_t *nr, const void *record, size_t record_bytes);
/** The results of these functions live as long as @draft. */
const char *ms_db_printf(struct ms_db *draft, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
struct ms_ranks ms_ranks_with(struct ms_db *draft, struct ms_ranks ranks, struct ms_ranks added);
struct ms_ranks ms_ranks_without(struct ms_db *draft, struct ms_ranks ranks, struct ms_ranks taken);
