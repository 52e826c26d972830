/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Faults for tests of the checker: reports nobody found, and pools of which system database and engines know different things. */
#include <daos_errno.h>
#include <stdlib.h>
#include <string.h>
#include <uuid/uuid.h>

#include "cli/cli_text.h"
#include "control/server/check/server_check.h"
#include "control/server/sysdb/server_db.h"
#include "control/server/host/server_fault.h"
#include "control/server/pools/server_pool_call.h"
#include "drpc/drpc_modules.h"
#include "platform/platform.h"

static int
need_faults(struct answer *a)
{
	return getenv("CRT_CTL_ENABLE") != NULL ? 0
						: answer_fail(a, -DER_NOSYS,
							      "fault injection is disabled on this server; for tests only, start "
							      "it with CRT_CTL_ENABLE=1 in its environment");
}

/* ---- reports ---- */

/** Of a pool that is not there; all ways to repair it are offered. */
static json_t *
	make_report(enum check_class class)
{
	unsigned char uuid[16];
	char          text[37];

	plat_uuid_generate(uuid);
	uuid_unparse_lower(uuid, text);
	return json_pack("{s:i, s:i, s:s, s:s}", "class", class, "action", CHECK_INTERACT, "pool_uuid", text, "msg",
			 "this report was injected for testing");
}

/** Members that `dmg check query` shows have their types, whatever file it came from. */
static int
check_members(const json_t *report, struct answer *a)
{
	static const char *const texts[] = {"pool_uuid", "pool_label", "cont_uuid", "cont_label", "msg", "timestamp"};
	const json_t *class = json_object_get(report, "class"), *action = json_object_get(report, "action"), *one;
	size_t i;

	if (!json_is_integer(class) || json_integer_value(class) <= 0 || json_integer_value(class) >= CHECK_CLASS_END)
		return answer_fail(a, -DER_INVAL, "report: `class` must be a number from 1 to %d", CHECK_CLASS_END - 1);
	if (action != NULL &&
	    (!json_is_integer(action) || json_integer_value(action) < 0 || json_integer_value(action) >= CHECK_ACTION_END))
		return answer_fail(a, -DER_INVAL, "report: `action` must be a number from 0 to %d", CHECK_ACTION_END - 1);
	for (i = 0; i < ARRAY_NR(texts); i++) {
		one = json_object_get(report, texts[i]);
		if (one != NULL && !json_is_string(one))
			return answer_fail(a, -DER_INVAL, "report: `%s` must be a string", texts[i]);
	}
	return 0;
}

int
method_fault_report(struct server *srv, json_t *req, struct answer *a)
{
	const char *name = db_str(req, "class");
	enum check_class class = check_class_parse(name);
	json_t *given = json_object_get(req, "report"), *report;
	int     rc = need_faults(a);

	if (rc == 0 && given == NULL && class == 0)
		rc = answer_fail(a, -DER_INVAL, "%s: no such class of inconsistency; `dmg check get-policy` lists them", name);
	if (rc == 0 && given != NULL)
		rc = check_members(given, a);
	if (rc != 0)
		return rc;
	report = given != NULL ? json_deep_copy(given) : make_report(class);
	return check_report_add(srv, report, a);
}

/* ---- pools ---- */

/** What the fault is to be; "" and none where the request leaves it open. */
struct pool_fault {
	enum check_class class;
	char    label[256];
	json_t *ranks; /* borrowed */
};

static int
parse(const json_t *req, const struct pool_call *c, struct pool_fault *f, struct answer *a)
{
	const char *label = db_str(req, "label");

	f->class = check_class_parse(db_str(req, "class"));
	f->ranks = json_object_get(req, "ranks");
	if (f->class == 0)
		return answer_fail(a, -DER_INVAL, "%s: no such class of inconsistency; `dmg check get-policy` lists them",
				   db_str(req, "class"));
	if (label[0] != '\0')
		snprintf(f->label, sizeof(f->label), "%s", label);
	else
		snprintf(f->label, sizeof(f->label), "%s-fault", c->rec->label);
	return text_is_label(f->label) ? 0 : answer_fail(a, -DER_INVAL, "'%s' is not a valid label", f->label);
}

static int
no_such_fault(enum check_class class, const char *there, struct answer *a)
{
	return answer_fail(a, -DER_NOTSUPPORTED, "%s cannot be injected here; expected %s", check_class_name(class), there);
}

/** Other replicas than there are. */
static int
put_wrong_replicas(struct server *srv, const struct pool_call *c, const json_t *given, struct answer *a)
{
	struct rank_array ranks;

	pool_ranks_read(given, &ranks);
	if (ranks.n == 0)
		ranks.v[ranks.n++] = c->svc.v[0] + (c->svc.n == 1);
	return check_record_put(srv, &(struct ms_pool){.uuid = c->rec->uuid, .svc_reps = pool_ranks_view(&ranks)},
				CHECK_PUT_REPLICAS, a);
}

int
method_fault_ms_pool(struct server *srv, json_t *req, struct answer *a)
{
	struct pool_fault f;
	struct pool_call  c;
	const char       *uuid;
	int               rc = need_faults(a);

	if (rc != 0 || (rc = pool_call_begin(srv, req, &c, a)) != 0)
		return rc;
	uuid = c.rec->uuid;
	rc = parse(req, &c, &f, a);
	if (rc != 0)
		;
	else if (f.class == CHECK_POOL_BAD_LABEL)
		rc = check_record_put(srv, &(struct ms_pool){.uuid = uuid, .label = f.label}, CHECK_PUT_LABEL, a);
	else if (f.class == CHECK_POOL_BAD_SVCL)
		rc = put_wrong_replicas(srv, &c, f.ranks, a);
	else if (f.class == CHECK_POOL_NONEXIST_ON_MS)
		rc = pool_forget(srv, uuid, NULL, a);
	else
		rc = no_such_fault(f.class, "POOL_BAD_LABEL, POOL_BAD_SVCL or POOL_NONEXIST_ON_MS", a);
	pool_call_end(&c);
	return rc;
}

/** With the pool's service alone. */
static int
relabel_service(struct pool_call *c, const char *label, struct answer *a)
{
	Mgmt__PoolProperty   prop = MGMT__POOL_PROPERTY__INIT, *ptr = &prop;
	Mgmt__PoolSetPropReq msg = MGMT__POOL_SET_PROP_REQ__INIT;

	prop.number = DAOS_PROP_PO_LABEL;
	prop.value_case = MGMT__POOL_PROPERTY__VALUE_STRVAL;
	prop.strval = (char *)label;
	msg.properties = &ptr;
	msg.n_properties = 1;
	msg.uuid = (char *)c->rec->uuid;
	msg.n_svc_ranks = c->svc.n;
	msg.svc_ranks = c->svc.v;
	return pool_call_send(c, DRPC_METHOD_MGMT_POOL_SET_PROP, &msg.base, &mgmt__daos_resp__descriptor, a);
}

int
method_fault_pool_svc(struct server *srv, json_t *req, struct answer *a)
{
	struct pool_fault f;
	struct pool_call  c;
	int               rc = need_faults(a);

	if (rc != 0 || (rc = pool_call_begin(srv, req, &c, a)) != 0)
		return rc;
	rc = parse(req, &c, &f, a);
	if (rc != 0)
		;
	else if (f.class == CHECK_POOL_BAD_LABEL)
		rc = relabel_service(&c, f.label, a);
	else if (f.class == CHECK_POOL_NONEXIST_ON_ENGINE)
		rc = check_destroy_everywhere(srv, c.rec->uuid, a);
	else
		rc = no_such_fault(f.class, "POOL_BAD_LABEL or POOL_NONEXIST_ON_ENGINE", a);
	pool_call_end(&c);
	return rc;
}
