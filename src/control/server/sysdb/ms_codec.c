/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The stored form of the system database. The tables below are its schema: a new field needs a member in ms_db.h and one line here.
 *
 * Servers of different releases share the document during an upgrade. So a field that is absent reads as zero, and a field that
 * the tables lack is written back unchanged.
 */
#include <daos_errno.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "control/server/sysdb/ms_db.h"

/* ---- the schema ---- */

enum kind {
	KIND_BOOL,
	KIND_U32,
	KIND_U64,
	KIND_TEXT,
	KIND_ENUM,      /**< stored by name */
	KIND_OPEN_ENUM, /**< the same, but an unknown name reads as zero, so it cannot make the database unreadable */
	KIND_OPTIONAL_RANK,
	KIND_POOL_BYTES, /**< [meta, data] */
	KIND_RECORD,
	KIND_LIST,
	KIND_MAP,    /**< a list of struct keyed, stored as {key: record} */
	KIND_OBJECT, /**< json_t * */
};
/** Earlier releases test some fields only for their presence, so those must be absent while they are zero. */
enum presence { ALWAYS, UNLESS_ZERO };

struct type {
	enum kind           kind;
	size_t              bytes;
	const char *const  *names;  /**< of an enum; they end with NULL */
	const struct field *fields; /**< of KIND_RECORD; they end with an empty one */
	const struct type  *item;   /**< of KIND_LIST and KIND_MAP */
};
struct field {
	const char        *key;
	size_t             offset;
	const struct type *type;
	enum presence      presence;
};
/** The layout of each MS_LIST(). */
struct list {
	size_t n;
	char  *v;
};
/** The beginning of each record in a map. */
struct keyed {
	json_t     *stored;
	const char *key;
};

#define AT(record, member)    offsetof(struct record, member)
#define ENUM(name_table)      (&(const struct type){KIND_ENUM, sizeof(uint32_t), .names = (name_table)})
#define OPEN_ENUM(name_table) (&(const struct type){KIND_OPEN_ENUM, sizeof(uint32_t), .names = (name_table)})
#define RECORD(name, table)   (&(const struct type){KIND_RECORD, sizeof(struct name), .fields = (table)})
#define LIST(of)              (&(const struct type){KIND_LIST, sizeof(struct list), .item = (of)})
#define MAP(of)               (&(const struct type){KIND_MAP, sizeof(struct list), .item = (of)})

static const struct type boolean = {KIND_BOOL, sizeof(bool)};
static const struct type u32 = {KIND_U32, sizeof(uint32_t)};
static const struct type u64 = {KIND_U64, sizeof(uint64_t)};
static const struct type text = {KIND_TEXT, sizeof(char *)};
static const struct type optional_rank = {KIND_OPTIONAL_RANK, sizeof(struct ms_optional_rank)};
static const struct type pool_bytes = {KIND_POOL_BYTES, sizeof(struct ms_pool_bytes)};
static const struct type object = {KIND_OBJECT, sizeof(void *)};

static const char *const member_states[] = {
	[MS_MEMBER_STOPPED] = "stopped",
	[MS_MEMBER_JOINING] = "joining",
	[MS_MEMBER_JOINED] = "joined",
	[MS_MEMBER_ERRORED] = "errored",
	[MS_MEMBER_UNRESPONSIVE] = "unresponsive",
	[MS_MEMBER_EXCLUDED] = "excluded",
	[MS_MEMBER_BARRED] = "adminexcluded",
	NULL,
};
static const char *const pool_states[] = {[MS_POOL_READY] = "ready", [MS_POOL_CREATING] = "creating", NULL};
static const char *const event_types[] = {"INFO", "STATE_CHANGE", NULL};
static const char *const severities[] = {"UNKNOWN", "ERROR", "WARNING", "NOTICE", NULL};
static const char *const check_statuses[] = {"INIT", "RUNNING", "COMPLETED", "STOPPED", "FAILED", NULL};
static const char *const check_phases[] = {"PREPARE", "POOL_LIST", "POOL_MBS", "DONE", NULL};
static const char *const check_pool_statuses[] = {"CPS_UNCHECKED", "CPS_CHECKING", "CPS_CHECKED", NULL};
static const char *const check_pool_phases[] = {"CSP_PREPARE", "CSP_POOL_MBS", "CSP_DONE", NULL};
static const char *const check_actions[] = {CHECK_ACTIONS(CHECK_NAME) NULL};

static const struct field member_fields[] = {
	{"rank", AT(ms_member, rank), &u32},
	{"uuid", AT(ms_member, uuid), &text},
	{"state", AT(ms_member, state), ENUM(member_states)},
	{"info", AT(ms_member, info), &text},
	{"dead", AT(ms_member, silent), &boolean, UNLESS_ZERO},
	{"awaited", AT(ms_member, awaited), &boolean, UNLESS_ZERO},
	{"addr", AT(ms_member, addr), &text},
	{"idx", AT(ms_member, idx), &u32},
	{"host", AT(ms_member, host), &text, UNLESS_ZERO},
	{"fault_domain", AT(ms_member, fault_domain), &text},
	{"uri", AT(ms_member, uri), &text},
	{"secondary_uris", AT(ms_member, secondary_uris), LIST(&text)},
	{"nctxs", AT(ms_member, nctxs), &u32},
	{"ntgts", AT(ms_member, ntgts), &u32},
	{"incarnation", AT(ms_member, incarnation), &u64},
	{"ended", AT(ms_member, ended), &u32, UNLESS_ZERO},
	{0},
};
static const struct field service_fields[] = {
	{"epoch", AT(ms_service, epoch), &u32},
	{"serial", AT(ms_service, serial), &u64},
	{"leader", AT(ms_service, leader), &u32},
	{"mirror", AT(ms_service, mirror), &optional_rank, UNLESS_ZERO},
	{"copies", AT(ms_service, copies), LIST(&u32)},
	{"settled", AT(ms_service, settled), &boolean},
	{"pending", AT(ms_service, pending), &boolean, UNLESS_ZERO},
	{"map_version", AT(ms_service, map_version), &u32},
	{"map_index", AT(ms_service, map_index), &u64},
	{"mirror_index", AT(ms_service, mirror_index), &u64, UNLESS_ZERO},
	{0},
};
static const struct field pool_fields[] = {
	{"uuid", AT(ms_pool, uuid), &text},
	{"label", AT(ms_pool, label), &text},
	{"state", AT(ms_pool, state), ENUM(pool_states)},
	{"ranks", AT(ms_pool, ranks), LIST(&u32)},
	{"svc_reps", AT(ms_pool, svc_reps), LIST(&u32)},
	{"tier_bytes", AT(ms_pool, bytes), &pool_bytes},
	{"service", AT(ms_pool, service), RECORD(ms_service, service_fields), UNLESS_ZERO},
	{0},
};
static const struct field left_fields[] = {
	{"uuid", AT(ms_left, uuid), &text},
	{"label", AT(ms_left, label), &text},
	{"ranks", AT(ms_left, ranks), LIST(&u32)},
	{"destroyed", AT(ms_left, destroyed), &boolean},
	{0},
};
static const struct field removed_fields[] = {
	{"rank", AT(ms_removed, rank), &u32},
	{"uuid", AT(ms_removed, uuid), &text},
	{0},
};
static const struct field token_fields[] = {
	{"digest", AT(ms_token, digest), &text},
	{"role", AT(ms_token, role), &text},
	{"expires", AT(ms_token, expires), &u64},
	{0},
};
static const char *const  key_states[] = {"trusted", "shared", "revoked", NULL};
static const struct field key_fields[] = {
	{"role", AT(ms_key, role), &text},
	{"host", AT(ms_key, host), &text},
	{"state", AT(ms_key, state), ENUM(key_states), UNLESS_ZERO},
	{"version", AT(ms_key, version), &u64, UNLESS_ZERO},
	{"sponsor", AT(ms_key, sponsor), &text, UNLESS_ZERO},
	{"signature", AT(ms_key, signature), &text, UNLESS_ZERO},
	{"left_with", AT(ms_key, left_with), &text, UNLESS_ZERO},
	{"left_at", AT(ms_key, left_at), &text, UNLESS_ZERO},
	{"first_day", AT(ms_key, first_day), &u32, UNLESS_ZERO},
	{"last_day", AT(ms_key, last_day), &u32, UNLESS_ZERO},
	{0},
};
static const struct field holder_fields[] = {
	{"host", AT(ms_holder, host), &text},
	{"addr", AT(ms_holder, addr), &text},
	{"server", AT(ms_holder, server), &text},
	{"admin", AT(ms_holder, admin), &text},
	{"agent", AT(ms_holder, agent), &text},
	{"issues", AT(ms_holder, issues), &boolean},
	{"removed_itself", AT(ms_holder, removed_itself), &boolean, UNLESS_ZERO},
	{0},
};
static const char *const  exposure_causes[] = {"shared", "unknown", "admin", "authority", NULL};
static const struct field exposure_fields[] = {
	{"host", AT(ms_exposure, host), &text},
	{"cause", AT(ms_exposure, cause), ENUM(exposure_causes)},
	{"key", AT(ms_exposure, key), &text},
	{0},
};
static const char *const  rotations[] = {"none", "due", "add", "use", "drop", NULL};
static const struct field trust_fields[] = {
	{"authority", AT(ms_trust, authority), &text},
	{"closed", AT(ms_trust, closed), &boolean},
	{"learning", AT(ms_trust, learning), &boolean, UNLESS_ZERO},
	{"rotation", AT(ms_trust, rotation), ENUM(rotations)},
	{"generation", AT(ms_trust, generation), &u32},
	{"clients_check", AT(ms_trust, clients_check), &boolean, UNLESS_ZERO},
	{"version", AT(ms_trust, version), &u64, UNLESS_ZERO},
	{"day", AT(ms_trust, day), &u32, UNLESS_ZERO},
	{"date", AT(ms_trust, date), &u32, UNLESS_ZERO},
	{"keys", AT(ms_trust, keys), MAP(RECORD(ms_key, key_fields))},
	{"holders", AT(ms_trust, holders), MAP(RECORD(ms_holder, holder_fields))},
	{"exposures", AT(ms_trust, exposures), LIST(RECORD(ms_exposure, exposure_fields))},
	{0},
};
static const struct field user_fields[] = {
	{"hash", AT(ms_user, hash), &text},
	{"admin", AT(ms_user, admin), &boolean},
	{0},
};
static const struct field receipt_fields[] = {
	{"request_id", AT(ms_receipt, request_id), &text},
	{"subject", AT(ms_receipt, subject), &text, UNLESS_ZERO},
	{0},
};
static const struct field event_fields[] = {
	{"id", AT(ms_event, id), &text},
	{"timestamp", AT(ms_event, timestamp), &text},
	{"type", AT(ms_event, type), OPEN_ENUM(event_types)},
	{"severity", AT(ms_event, severity), OPEN_ENUM(severities)},
	{"msg", AT(ms_event, msg), &text},
	{"hostname", AT(ms_event, hostname), &text},
	{"proc_id", AT(ms_event, pid), &u32},
	{"rank", AT(ms_event, rank), &optional_rank, UNLESS_ZERO},
	{"incarnation", AT(ms_event, incarnation), &u64, UNLESS_ZERO},
	{"hw_id", AT(ms_event, hw_id), &text, UNLESS_ZERO},
	{"pool_uuid", AT(ms_event, pool), &text, UNLESS_ZERO},
	{"kept_s", AT(ms_event, kept_s), &u64, UNLESS_ZERO},
	{0},
};
#define POLICY_FIELD(name) {#name, AT(ms_check_policies, of[CHECK_##name]), OPEN_ENUM(check_actions), UNLESS_ZERO},
static const struct field policy_fields[] = {CHECK_CLASSES(POLICY_FIELD){0}};
static const struct field check_pool_fields[] = {
	{"uuid", AT(ms_check_pool, uuid), &text},
	{"label", AT(ms_check_pool, label), &text},
	{"status", AT(ms_check_pool, progress), OPEN_ENUM(check_pool_statuses)},
	{"phase", AT(ms_check_pool, progress), OPEN_ENUM(check_pool_phases)},
	{"rank_count", AT(ms_check_pool, rank_nr), &u32},
	{"start_time", AT(ms_check_pool, start_time), &text},
	{"remaining", AT(ms_check_pool, remaining_s), &u32},
	{"elapsed", AT(ms_check_pool, elapsed_s), &u32},
	{0},
};
static const struct field report_fields[] = {
	{"seq", AT(ms_check_report, seq), &u64},
	{"class", AT(ms_check_report, class), &u32},
	{"action", AT(ms_check_report, action), &u32},
	{"rank", AT(ms_check_report, rank), &u32},
	{"result", AT(ms_check_report, result), &u64},
	{"pool_uuid", AT(ms_check_report, pool), &text, UNLESS_ZERO},
	{"pool_label", AT(ms_check_report, label), &text, UNLESS_ZERO},
	{"cont_uuid", AT(ms_check_report, cont), &text, UNLESS_ZERO},
	{"timestamp", AT(ms_check_report, timestamp), &text},
	{"msg", AT(ms_check_report, msg), &text},
	{"act_choices", AT(ms_check_report, choices), LIST(&u32)},
	{"act_details", AT(ms_check_report, details), LIST(&text)},
	{"act_msgs", AT(ms_check_report, summaries), LIST(&text)},
	{0},
};
static const struct field check_fields[] = {
	{"enabled", AT(ms_check, enabled), &boolean},
	{"status", AT(ms_check, status), OPEN_ENUM(check_statuses)},
	{"phase", AT(ms_check, phase), OPEN_ENUM(check_phases)},
	{"start_time", AT(ms_check, start_time), &text},
	{"seq", AT(ms_check, seq), &u64},
	{"policies", AT(ms_check, policies), RECORD(ms_check_policies, policy_fields)},
	{"last", AT(ms_check, last), RECORD(ms_check_policies, policy_fields)},
	{"pools", AT(ms_check, pools), MAP(RECORD(ms_check_pool, check_pool_fields))},
	{"reports", AT(ms_check, reports), LIST(RECORD(ms_check_report, report_fields))},
	{0},
};
static const struct field age_fields[] = {
	{"recovered_at", AT(ms_age, recovered_at), &u64},
	{"map_version", AT(ms_age, map_version), &u64},
	{"serial", AT(ms_age, serial), &u64},
	{0},
};
static const struct field db_fields[] = {
	{"version", AT(ms_db, version), &u32},
	{"system", AT(ms_db, system), &text},
	{"uuid", AT(ms_db, uuid), &text},
	{"map_version", AT(ms_db, map_version), &u32},
	{"recovered_at", AT(ms_db, recovered_at), &u64, UNLESS_ZERO},
	{"imported", AT(ms_db, imported), RECORD(ms_age, age_fields), UNLESS_ZERO},
	{"members", AT(ms_db, members), LIST(RECORD(ms_member, member_fields))},
	{"pools", AT(ms_db, pools), LIST(RECORD(ms_pool, pool_fields))},
	{"left", AT(ms_db, left), LIST(RECORD(ms_left, left_fields))},
	{"removed", AT(ms_db, removed), LIST(RECORD(ms_removed, removed_fields)), UNLESS_ZERO},
	{"tokens", AT(ms_db, tokens), MAP(RECORD(ms_token, token_fields)), UNLESS_ZERO},
	{"users", AT(ms_db, users), MAP(RECORD(ms_user, user_fields)), UNLESS_ZERO},
	{"trust", AT(ms_db, trust), RECORD(ms_trust, trust_fields), UNLESS_ZERO},
	{"props", AT(ms_db, props), &object},
	{"attrs", AT(ms_db, attrs), &object},
	{"receipts", AT(ms_db, receipts), LIST(RECORD(ms_receipt, receipt_fields)), UNLESS_ZERO},
	{"events", AT(ms_db, events), LIST(RECORD(ms_event, event_fields)), UNLESS_ZERO},
	{"check", AT(ms_db, check), RECORD(ms_check, check_fields), UNLESS_ZERO},
	{"mgmt_svc", AT(ms_db, replica_set), &object, UNLESS_ZERO},
	{"mgmt_svc_wanted", AT(ms_db, wanted), &object, UNLESS_ZERO},
	{0},
};
static const struct type *const db_type = RECORD(ms_db, db_fields);

static_assert(AT(ms_token, id) == AT(keyed, key) && AT(ms_user, name) == AT(keyed, key), "the key follows the stored object");
static_assert(AT(ms_key, id) == AT(keyed, key) && AT(ms_holder, uuid) == AT(keyed, key), "the key follows the stored object");
static_assert(AT(ms_check_pool, uuid) == AT(keyed, key), "the key follows the stored object");
static_assert(sizeof(enum ms_member_state) == sizeof(uint32_t), "enums are accessed as uint32_t");

const char *
ms_member_state_name(enum ms_member_state state)
{
	return member_states[state];
}

const char *
ms_check_status_name(enum ms_check_status status)
{
	return check_statuses[status];
}

const char *
ms_check_phase_name(enum ms_check_phase phase)
{
	return check_phases[phase];
}

/* ---- memory ---- */

struct block {
	struct block *next;
	max_align_t   data[];
};
struct ms_memory {
	struct ms_db     db;
	_Atomic uint32_t ref_nr;
	json_t          *doc; /**< has the strings */
	struct block    *blocks;
	bool             is_draft, ran_out;
	const char      *bad_key; /**< the innermost field that could not be read */
};

void *
ms_db_alloc(struct ms_db *draft, size_t bytes)
{
	struct block *block = calloc(1, sizeof(*block) + bytes);

	if (block == NULL) {
		draft->memory->ran_out = true;
		return NULL;
	}
	block->next = draft->memory->blocks;
	draft->memory->blocks = block;
	return block->data;
}

bool
ms_db_ran_out(const struct ms_db *draft)
{
	return draft->memory != NULL && draft->memory->ran_out;
}

void *
ms_db_edit(struct ms_db *draft, const void *record)
{
	D_ASSERT(draft->memory->is_draft);
	return (void *)record;
}

const struct ms_db *
ms_db_hold(const struct ms_db *db)
{
	if (db != NULL)
		db->memory->ref_nr++;
	return db;
}

void
ms_db_release(const struct ms_db *db)
{
	struct ms_memory *memory = db != NULL ? db->memory : NULL;

	if (memory == NULL || --memory->ref_nr > 0)
		return;
	while (memory->blocks != NULL) {
		struct block *block = memory->blocks;

		memory->blocks = block->next;
		free(block);
	}
	json_decref(memory->doc);
	free(memory);
}

/* ---- reading ---- */

static bool decode_value(struct ms_db *db, const struct type *type, json_t *json, void *to);

static bool
decode_record(struct ms_db *db, const struct type *type, json_t *json, char *to)
{
	*(json_t **)to = json;
	for (const struct field *field = type->fields; field->key != NULL; field++) {
		json_t   *value = json_object_get(json, field->key);
		enum kind kind = field->type->kind;

		if (json_is_null(value))
			value = NULL;
		if (value == NULL && db->memory->is_draft && kind == KIND_OBJECT) {
			value = json_object();
			if (json_object_set_new(json, field->key, value) != 0)
				return false;
		}
		if (value == NULL && kind == KIND_TEXT)
			*(const char **)(to + field->offset) = "";
		if (value != NULL && !decode_value(db, field->type, value, to + field->offset)) {
			if (db->memory->bad_key == NULL)
				db->memory->bad_key = field->key;
			return false;
		}
	}
	return true;
}

static bool
decode_list(struct ms_db *db, const struct type *item, json_t *json, struct list *to)
{
	to->v = ms_db_alloc(db, json_array_size(json) * item->bytes);
	for (; to->n < json_array_size(json); to->n++)
		if (to->v == NULL || !decode_value(db, item, json_array_get(json, to->n), to->v + to->n * item->bytes))
			return false;
	return true;
}

static bool
decode_map(struct ms_db *db, const struct type *item, json_t *json, struct list *to)
{
	const char *key;
	json_t     *value;

	to->v = ms_db_alloc(db, json_object_size(json) * item->bytes);
	if (to->v == NULL)
		return false;
	json_object_foreach(json, key, value) {
		struct keyed *record = (struct keyed *)(to->v + to->n++ * item->bytes);

		record->key = key;
		if (!decode_value(db, item, value, record))
			return false;
	}
	return true;
}

static bool
decode_enum(const char *const *names, const char *name, uint32_t *to)
{
	for (*to = 0; names[*to] != NULL; ++*to)
		if (strcmp(names[*to], name) == 0)
			return true;
	*to = 0;
	return false;
}

static bool
decode_value(struct ms_db *db, const struct type *type, json_t *json, void *to)
{
	uint64_t number = (uint64_t)json_integer_value(json);

	switch (type->kind) {
	case KIND_BOOL:
		*(bool *)to = json_is_true(json);
		return json_is_boolean(json);
	case KIND_U32:
		*(uint32_t *)to = (uint32_t)number;
		return json_is_integer(json) && number <= UINT32_MAX;
	case KIND_U64:
		*(uint64_t *)to = number;
		return json_is_integer(json);
	case KIND_TEXT:
		*(const char **)to = json_string_value(json);
		return json_is_string(json);
	case KIND_ENUM:
	case KIND_OPEN_ENUM:
		return json_is_string(json) &&
		       (decode_enum(type->names, json_string_value(json), to) || type->kind == KIND_OPEN_ENUM);
	case KIND_OPTIONAL_RANK:
		((struct ms_optional_rank *)to)->is_set = true;
		return decode_value(db, &u32, json, &((struct ms_optional_rank *)to)->rank);
	case KIND_POOL_BYTES:
		return json_array_size(json) == 2 &&
		       decode_value(db, &u64, json_array_get(json, 0), &((struct ms_pool_bytes *)to)->meta) &&
		       decode_value(db, &u64, json_array_get(json, 1), &((struct ms_pool_bytes *)to)->data);
	case KIND_RECORD:
		return json_is_object(json) && decode_record(db, type, json, to);
	case KIND_LIST:
		return json_is_array(json) && decode_list(db, type->item, json, to);
	case KIND_MAP:
		return json_is_object(json) && decode_map(db, type->item, json, to);
	case KIND_OBJECT:
		*(json_t **)to = json;
		return json_is_object(json);
	}
	return false;
}

static int
decode_doc(json_t *doc, bool is_draft, const struct ms_db **ret_db, char *why)
{
	struct ms_memory *memory = malloc(sizeof(*memory));
	int               rc = 0;

	*ret_db = NULL;
	if (memory == NULL)
		return -DER_NOMEM;
	*memory = (struct ms_memory){.db.memory = memory, .ref_nr = 1, .doc = json_incref(doc), .is_draft = is_draft};
	if (!decode_value(&memory->db, db_type, doc, &memory->db))
		rc = memory->ran_out ? -DER_NOMEM : -DER_DF_INVAL;
	if (rc == -DER_DF_INVAL && why != NULL)
		snprintf(why, MS_WHY_BYTES, "a field \"%s\" has an invalid value",
			 memory->bad_key != NULL ? memory->bad_key : "db");
	if (rc == 0)
		*ret_db = &memory->db;
	else
		ms_db_release(&memory->db);
	return rc;
}

int
ms_db_decode(json_t *doc, const struct ms_db **ret_db, char *why)
{
	return decode_doc(doc, false, ret_db, why);
}

const struct ms_db *
ms_db_of_list(const char *key, const json_t *list)
{
	json_t             *doc = json_pack("{s:o}", key, json_deep_copy(list));
	const struct ms_db *db;

	(void)decode_doc(doc, false, &db, NULL);
	json_decref(doc);
	return db;
}

const struct ms_db *
ms_db_of_record(const char *key, const json_t *record)
{
	json_t             *list = json_pack("[O]", record);
	const struct ms_db *db = ms_db_of_list(key, list);

	json_decref(list);
	return db;
}

struct ms_db *
ms_db_draft(const struct ms_db *db)
{
	json_t             *doc = json_deep_copy(db->stored);
	const struct ms_db *draft;

	(void)decode_doc(doc, true, &draft, NULL);
	json_decref(doc);
	return (struct ms_db *)draft;
}

/* ---- writing ---- */

static json_t *encode_value(const struct type *type, const void *from);

static bool
is_zero(const struct type *type, const char *value)
{
	switch (type->kind) {
	case KIND_TEXT:
		return *(const char *const *)value == NULL || **(const char *const *)value == '\0';
	case KIND_OPTIONAL_RANK:
		return !((const struct ms_optional_rank *)value)->is_set;
	case KIND_RECORD:
		for (const struct field *field = type->fields; field->key != NULL; field++)
			if (!is_zero(field->type, value + field->offset))
				return false;
		return *(json_t *const *)value == NULL;
	case KIND_LIST:
	case KIND_MAP:
		return ((const struct list *)value)->n == 0;
	case KIND_OBJECT:
		return json_object_size(*(json_t *const *)value) == 0;
	default:
		return value[0] == 0 && memcmp(value, value + 1, type->bytes - 1) == 0;
	}
}

static json_t *
encode_record(const struct type *type, const char *from)
{
	json_t *stored = *(json_t *const *)from, *json = stored != NULL ? json_copy(stored) : json_object();

	for (const struct field *field = type->fields; field->key != NULL; field++) {
		if (field->presence == UNLESS_ZERO && is_zero(field->type, from + field->offset)) {
			json_object_del(json, field->key);
		} else if (json_object_set_new(json, field->key, encode_value(field->type, from + field->offset)) != 0) {
			json_decref(json);
			return NULL;
		}
	}
	return json;
}

static json_t *
encode_items(const struct type *type, const struct list *list)
{
	json_t *json = type->kind == KIND_MAP ? json_object() : json_array();
	int     rc = 0;

	for (size_t i = 0; i < list->n && rc == 0; i++) {
		const void *item = list->v + i * type->item->bytes;

		if (type->kind == KIND_MAP)
			rc = json_object_set_new(json, ((const struct keyed *)item)->key, encode_value(type->item, item));
		else
			rc = json_array_append_new(json, encode_value(type->item, item));
	}
	if (rc == 0)
		return json;
	json_decref(json);
	return NULL;
}

static json_t *
encode_value(const struct type *type, const void *from)
{
	const struct ms_pool_bytes *bytes = from;

	switch (type->kind) {
	case KIND_BOOL:
		return json_boolean(*(const bool *)from);
	case KIND_U32:
		return json_integer(*(const uint32_t *)from);
	case KIND_U64:
		return json_integer(*(const int64_t *)from);
	case KIND_TEXT:
		return json_string(is_zero(type, from) ? "" : *(const char *const *)from);
	case KIND_ENUM:
	case KIND_OPEN_ENUM:
		return json_string(type->names[*(const uint32_t *)from]);
	case KIND_OPTIONAL_RANK:
		return json_integer(((const struct ms_optional_rank *)from)->rank);
	case KIND_POOL_BYTES:
		return json_pack("[I, I]", (json_int_t)bytes->meta, (json_int_t)bytes->data);
	case KIND_RECORD:
		return encode_record(type, from);
	case KIND_LIST:
	case KIND_MAP:
		return encode_items(type, from);
	case KIND_OBJECT:
		return is_zero(type, from) ? json_object() : json_deep_copy(*(json_t *const *)from);
	}
	return NULL;
}

json_t *
ms_db_encode(const struct ms_db *draft)
{
	return ms_db_ran_out(draft) ? NULL : encode_value(db_type, draft);
}

/* ---- single records ---- */

json_t *
ms_event_encode(const struct ms_event *event)
{
	return encode_value(RECORD(ms_event, event_fields), event);
}

json_t *
ms_check_encode(const struct ms_check *check)
{
	return encode_value(RECORD(ms_check, check_fields), check);
}

bool
ms_event_decode(json_t *json, struct ms_event *ret_event)
{
	struct ms_memory none = {.db.memory = &none}; /* an event has no lists */

	*ret_event = (struct ms_event){0};
	return decode_value(&none.db, RECORD(ms_event, event_fields), json, ret_event);
}

bool
ms_check_report_decode(struct ms_db *draft, json_t *json, struct ms_check_report *ret_report)
{
	*ret_report = (struct ms_check_report){0};
	return decode_value(draft, RECORD(ms_check_report, report_fields), json, ret_report);
}
