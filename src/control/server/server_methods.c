/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The methods of the management API, who may call each, and those that only concern this host's processes. */
#include <daos_errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/cli.h"
#include "control/server/host/server_clock.h"
#include "control/server/keys/server_keys.h"
#include "control/server/members/server_catch_up.h"
#include "control/server/members/server_replace.h"
#include "control/server/pools/server_pool_room.h"
#include "control/server/host/server_disk.h"
#include "control/server/server.h"
#include "control/server/check/server_check.h"
#include "control/server/server_resend.h"
#include "control/server/sysdb/server_db.h"
#include "control/server/sysdb/server_db_copy.h"
#include "control/server/sysdb/server_description.h"
#include "control/server/sysdb/server_events.h"
#include "control/server/host/server_fault.h"
#include "control/server/pools/server_guard.h"
#include "control/server/pools/server_known.h"
#include "control/server/sysdb/server_lead.h"
#include "control/server/host/server_metrics.h"
#include "control/server/sysdb/server_ms_hosts.h"
#include "control/server/sysdb/server_ms_move.h"
#include "control/server/pools/server_pool_service.h"
#include "control/server/server_relay.h"
#include "control/server/members/server_remove.h"
#include "control/server/setup/server_auto.h"
#include "control/server/setup/server_import.h"
#include "control/server/setup/server_renew.h"
#include "control/server/setup/server_token.h"
#include "control/server/sysdb/server_own_system.h"
#include "control/server/sysdb/server_users.h"
#include "control/server/members/server_witness.h"
#include "control/server/status/status.h"
#include "drpc/drpc_modules.h"

void
server_say(const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	fputs("daos_server: ", stdout);
	vprintf(fmt, ap);
	putchar('\n');
	fflush(stdout);
	va_end(ap);
}

int
answer_fail(struct answer *a, int status, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(a->error, sizeof(a->error), fmt, ap);
	va_end(ap);
	a->status = status;
	return status;
}

static int
method_version(struct server *srv, json_t *req, struct answer *a)
{
	a->response = cli_version_doc("DAOS Control Server");
	return 0;
}

/** Whether a rank of this host is among those asked for; an empty list is all. */
static bool
asked_for(const json_t *ranks, const struct server_engine *eng)
{
	json_t *r;
	size_t  i;

	json_array_foreach(ranks, i, r)
		if ((uint32_t)json_integer_value(r) == eng->rank)
			return true;
	return json_array_size(ranks) == 0;
}

static json_t *
rank_result(const struct server_engine *eng, const char *action, int rc, const char *msg)
{
	return json_pack("{s:s, s:I, s:s, s:b, s:s, s:s}", "addr", eng->srv->addr, "rank", (json_int_t)eng->rank, "action", action,
			 "errored", rc != 0, "msg", rc ? msg : "OK", "state", engine_state_name(eng->state));
}

static int
start_ranks(struct server *srv, json_t *req, struct answer *a)
{
	const json_t *ranks = json_object_get(req, "ranks");
	json_t       *results = json_array();
	bool          wait = !json_is_true(json_object_get(req, "no_wait"));
	uint32_t      i;
	int           rc;

	pthread_mutex_lock(&srv->lock);
	for (i = 0; i < srv->cfg->engines_count; i++)
		if (asked_for(ranks, &srv->engines[i]))
			server_engine_want(&srv->engines[i], true);
	pthread_mutex_unlock(&srv->lock);
	for (i = 0; i < srv->cfg->engines_count; i++) {
		struct server_engine *eng = &srv->engines[i];

		if (!asked_for(ranks, eng))
			continue;
		rc = wait ? server_engine_wait(eng, true, 60) : 0;
		json_array_append_new(results, rank_result(eng, "start", rc, eng->error[0] ? eng->error : d_errdesc(rc)));
	}
	a->response = json_pack("{s:o}", "results", results);
	return 0;
}

static int
settle_ranks(struct server *srv, json_t *req, struct answer *a)
{
	for (uint32_t i = 0; i < srv->cfg->engines_count; i++)
		if (asked_for(json_object_get(req, "ranks"), &srv->engines[i]))
			server_engine_settle(&srv->engines[i]);
	a->response = json_pack("{s:[]}", "results");
	return 0;
}

static int
stop_ranks(struct server *srv, json_t *req, struct answer *a)
{
	const json_t *ranks = json_object_get(req, "ranks");
	bool          force = json_is_true(json_object_get(req, "force"));
	json_t       *results = json_array();
	uint32_t      i;
	int           rc;

	pthread_mutex_lock(&srv->lock);
	for (i = 0; i < srv->cfg->engines_count; i++)
		if (asked_for(ranks, &srv->engines[i])) {
			srv->engines[i].all_stop = json_is_true(json_object_get(req, "all_stop"));
			server_engine_want(&srv->engines[i], false);
		}
	pthread_mutex_unlock(&srv->lock);
	for (i = 0; i < srv->cfg->engines_count; i++) {
		struct server_engine *eng = &srv->engines[i];

		if (!asked_for(ranks, eng))
			continue;
		rc = server_engine_wait(eng, false, force ? 5 : 60);
		if (rc != 0 && force) {
			pthread_mutex_lock(&srv->lock);
			server_engine_kill(eng);
			pthread_mutex_unlock(&srv->lock);
			rc = server_engine_wait(eng, false, 30);
		}
		json_array_append_new(results, rank_result(eng, "stop", rc, "did not stop in time; --force kills it"));
	}
	a->response = json_pack("{s:o}", "results", results);
	return 0;
}

static int
reset_format(struct server *srv, json_t *req, struct answer *a)
{
	json_t  *results = json_array();
	char     error[1024];
	bool     is_erased = true;
	uint32_t i;
	int      rc;

	for (i = 0; i < srv->cfg->engines_count; i++) {
		struct server_engine *eng = &srv->engines[i];
		uint32_t              rank = eng->rank;

		error[0] = '\0';
		rc = eng->pid != 0 ? -DER_BUSY : server_engine_erase(eng, error, sizeof(error));
		if (rc == -DER_BUSY)
			snprintf(error, sizeof(error), "the engine is running: stop it first with `dmg system stop`");
		if (rc == 0) {
			pthread_mutex_lock(&srv->lock);
			eng->state = ENGINE_AWAIT_FORMAT;
			eng->want = true;
			pthread_mutex_unlock(&srv->lock);
			server_own_system_leave(srv);
		}
		json_array_append_new(results, json_pack("{s:s, s:I, s:s, s:b, s:s, s:s}", "addr", srv->addr, "rank",
							 (json_int_t)rank, "action", "reset format", "errored", rc != 0, "msg",
							 error, "state", engine_state_name(eng->state)));
		is_erased = is_erased && rc == 0;
	}
	if (is_erased && srv->formats && server_format_order_give(srv->config_path, error, sizeof(error)) != 0)
		server_say("WARNING: %s; the storage waits for `dmg storage format`", error);
	a->response = json_pack("{s:o}", "results", results);
	return 0;
}

static int
set_logmasks(struct server *srv, json_t *req, struct answer *a)
{
	json_t  *results = json_array();
	uint32_t i;

	for (i = 0; i < srv->cfg->engines_count; i++) {
		struct server_engine  *eng = &srv->engines[i];
		Mgmt__SetLogMasksReq   msg = MGMT__SET_LOG_MASKS_REQ__INIT;
		Mgmt__SetLogMasksResp *resp = NULL;
		const char            *masks = json_string_value(json_object_get(req, "masks"));
		int                    rc;

		msg.masks = (char *)(masks ? masks : eng->cfg->log_mask ? eng->cfg->log_mask : "ERR");
		msg.streams = (char *)db_str(req, "streams");
		msg.subsystems = (char *)db_str(req, "subsystems");
		rc = server_engine_call(eng, DRPC_METHOD_MGMT_SET_LOG_MASKS, &msg.base, &mgmt__set_log_masks_resp__descriptor, 20,
					(ProtobufCMessage **)&resp);
		if (rc == 0)
			rc = resp->status;
		json_array_append_new(results, json_pack("{s:I, s:i, s:s}", "rank", (json_int_t)eng->rank, "status", rc, "masks",
							 rc == 0 && resp->masks ? resp->masks : ""));
		if (resp != NULL)
			mgmt__set_log_masks_resp__free_unpacked(resp, NULL);
	}
	a->response = json_pack("{s:o}", "results", results);
	return 0;
}

static int
join_system(struct server *srv, json_t *req, struct answer *a)
{
	int rc = server_import_admit(srv, req, a);

	if (rc == 0)
		rc = method_join(srv, req, a);
	if (rc == 0) {
		json_object_set_new(a->response, "keys", server_keys_offer(srv));
		server_keys_wake(srv);
	}
	return rc;
}

static const struct method {
	const char *name;
	unsigned    callers; /**< enum caller */
	bool        ms;      /**< answered by the management service */
	int       (*run)(struct server *srv, json_t *req, struct answer *a);

	bool changes_disks; /**< each disk lists the others of its engine, so all are updated afterwards */

	server_method_t resume; /**< server_resend.h */
} methods[] = {
	{"host/server-version", CALLER_ADMIN | CALLER_AGENT | CALLER_SERVER, false, method_version},
	{"host/storage-scan", CALLER_ADMIN | CALLER_SERVER, false, method_storage_scan},
	{"host/storage-set-faulty", CALLER_ADMIN, false, method_guarded_set_faulty, .changes_disks = true},
	{"host/storage-add", CALLER_ADMIN, false, method_storage_add},
	{"host/storage-replace", CALLER_ADMIN, false, method_storage_replace, .changes_disks = true},
	{"host/storage-replace-disk", CALLER_ADMIN, false, method_storage_replace_disk, .changes_disks = true},
	{"host/storage-remove-disk", CALLER_ADMIN, false, method_storage_remove_disk, .changes_disks = true},
	{"host/storage-pools", CALLER_ADMIN, false, method_storage_pools},
	{"host/storage-usage", CALLER_ADMIN, false, method_storage_usage},
	{"host/pool-room", CALLER_ADMIN | CALLER_SERVER, false, method_pool_room},
	{"host/pool-grow", CALLER_SERVER, false, method_rank_grow},
	{"host/storage-format", CALLER_ADMIN, false, method_storage_format},
	/* A server of an earlier release would ignore "engines", and erase all. It does not know this name. */
	{"host/engines-format", CALLER_ADMIN, false, method_storage_format},
	{"host/network-scan", CALLER_ADMIN, false, method_network_scan},
	{"host/hardware-scan", CALLER_ADMIN, false, method_hardware_scan},
	{"host/storage-led", CALLER_ADMIN, false, method_storage_led},
	{"host/nvme-bind", CALLER_ADMIN, false, method_nvme_bind},
	{"host/metrics", CALLER_ADMIN, false, method_metrics},
	{"host/support-list", CALLER_ADMIN, false, method_support_list},
	{"host/support-read", CALLER_ADMIN, false, method_support_read},
	{"host/start-ranks", CALLER_ADMIN | CALLER_SERVER, false, start_ranks},
	{"host/settle-ranks", CALLER_SERVER, false, settle_ranks},
	{"host/stop-ranks", CALLER_ADMIN | CALLER_SERVER, false, stop_ranks},
	{"host/reset-format", CALLER_ADMIN | CALLER_SERVER, false, reset_format},
	{"host/set-logmasks", CALLER_ADMIN, false, set_logmasks},
	{"host/pools", CALLER_SERVER, false, method_known_pools},
	{"host/db-copy", CALLER_SERVER, false, method_db_copy},
	{"host/engine-call", CALLER_SERVER, false, method_engine_call},
	{"host/engine-runs", CALLER_SERVER, false, method_engine_runs},
	{"host/group-map", CALLER_SERVER, false, method_group_map},
	{"host/probe", CALLER_SERVER, false, method_probe},
	{"ms/message", CALLER_SERVER, false, method_ms_message},
	{"ms/announce", CALLER_SERVER, false, method_ms_announce},
	{"ms/state", CALLER_SERVER, false, method_ms_state},
	{"attach-info", CALLER_ADMIN | CALLER_AGENT | CALLER_SERVER, true, method_attach_info},
	{"clock", CALLER_AGENT | CALLER_SERVER, false, method_clock},
	{"system/starting", CALLER_SERVER, true, method_starting},
	{"system/join", CALLER_SERVER, true, join_system},
	{"system/finish-import", CALLER_ADMIN, true, method_import_finish},
	{"system/predecessor", CALLER_SERVER, true, method_predecessor},
	{"system/replace", CALLER_ADMIN, true, method_system_replace},
	{"system/joined", CALLER_SERVER, true, method_joined},
	{"system/dead", CALLER_SERVER, true, method_dead},
	{"system/ended", CALLER_SERVER, true, method_ended},
	{"system/query", CALLER_ADMIN, true, method_system_query},
	{"system/status", CALLER_ADMIN, false, method_system_status},
	{"status/roster", CALLER_SERVER, false, method_status_roster},
	{"status/host", CALLER_SERVER, false, method_status_host},
	{"status/pool", CALLER_SERVER, true, method_status_pool},
	{"system/start", CALLER_ADMIN, true, method_system_start},
	{"system/stop", CALLER_ADMIN, true, method_system_stop},
	{"system/guard", CALLER_ADMIN | CALLER_SERVER, true, method_system_guard},
	{"system/erase", CALLER_ADMIN, true, method_system_erase},
	{"system/event", CALLER_SERVER, true, method_event},
	{"system/events", CALLER_ADMIN, true, method_events},
	{"system/exclude", CALLER_ADMIN, true, method_guarded_exclude},
	{"system/drain", CALLER_ADMIN, true, method_system_drain},
	{"system/remove", CALLER_ADMIN, true, method_system_remove},
	{"system/rebuild", CALLER_ADMIN, true, method_system_rebuild},
	{"system/cleanup", CALLER_ADMIN, true, method_system_cleanup},
	{"system/self-heal-eval", CALLER_ADMIN, true, method_self_heal_eval},
	{"system/leader-query", CALLER_ADMIN, true, method_leader_query},
	{"system/get-replicas", CALLER_ADMIN | CALLER_AGENT | CALLER_SERVER, true, method_get_replicas},
	{"system/set-replicas", CALLER_ADMIN, true, method_set_replicas},
	{"system/get-prop", CALLER_ADMIN, true, method_system_get},
	{"system/get-attr", CALLER_ADMIN, true, method_system_get},
	{"system/set-prop", CALLER_ADMIN, true, method_system_set},
	{"system/set-attr", CALLER_ADMIN, true, method_system_set, .resume = resume_nothing},
	{"pool/find", CALLER_SERVER, true, method_pool_find},
	{"pool/replicas", CALLER_SERVER, true, method_pool_replicas},
	{"pool/claim", CALLER_SERVER, true, method_pool_claim},
	{"pool/recover-service", CALLER_ADMIN, true, method_pool_recover_service, .resume = resume_pool_recover_service},
	{"pool/create", CALLER_ADMIN, true, method_pool_create, .resume = resume_pool_create},
	{"pool/destroy", CALLER_ADMIN, true, method_pool_destroy, .resume = resume_pool_destroy},
	{"pool/list", CALLER_ADMIN, true, method_pool_list},
	{"pool/query", CALLER_ADMIN, true, method_pool_query},
	{"pool/query-targets", CALLER_ADMIN, true, method_pool_query_targets},
	{"pool/exclude", CALLER_ADMIN, true, method_pool_exclude},
	{"pool/reintegrate", CALLER_ADMIN, true, method_pool_reintegrate},
	{"pool/drain", CALLER_ADMIN, true, method_pool_drain},
	{"pool/extend", CALLER_ADMIN, true, method_pool_extend, .resume = resume_pool_extend},
	{"pool/grow", CALLER_ADMIN, true, method_pool_grow},
	{"pool/room", CALLER_ADMIN, true, method_pool_size_and_room},
	{"pool/rebuild-start", CALLER_ADMIN, true, method_pool_rebuild_start},
	{"pool/rebuild-stop", CALLER_ADMIN, true, method_pool_rebuild_stop},
	{"pool/scrub", CALLER_ADMIN, true, method_pool_scrub},
	{"pool/accept-loss", CALLER_ADMIN, true, method_pool_accept_loss},
	{"pool/confirm-time", CALLER_ADMIN, true, method_pool_confirm_time},
	{"pool/accept-loss-hidden", CALLER_ADMIN, true, method_pool_accept_hidden},
	{"pool/evict", CALLER_ADMIN, true, method_pool_evict},
	{"pool/close-handles", CALLER_ADMIN | CALLER_AGENT | CALLER_SERVER, true, method_pool_close_handles},
	{"pool/get-prop", CALLER_ADMIN, true, method_pool_get_prop},
	{"pool/set-prop", CALLER_ADMIN, true, method_pool_set_prop, .resume = method_pool_set_prop},
	{"pool/get-acl", CALLER_ADMIN, true, method_pool_get_acl},
	{"pool/overwrite-acl", CALLER_ADMIN, true, method_pool_overwrite_acl},
	{"pool/update-acl", CALLER_ADMIN, true, method_pool_update_acl},
	{"pool/delete-acl", CALLER_ADMIN, true, method_pool_delete_acl, .resume = resume_pool_delete_acl},
	{"host/pool-parts", CALLER_SERVER, false, method_pool_parts},
	{"host/cont-sizes", CALLER_ADMIN, false, method_cont_sizes},
	{"host/cont-discard", CALLER_SERVER, false, method_cont_discard},
	{"token/create", CALLER_ADMIN, true, method_token_create, .resume = resume_token_create},
	{"token/list", CALLER_ADMIN, true, method_token_list},
	{"token/revoke", CALLER_ADMIN, true, method_token_revoke, .resume = resume_nothing},
	{"join/authority", CALLER_ANYONE, false, method_join_authority},
	{"join/servers", CALLER_ANYONE, true, method_join_servers},
	{"join/enroll", CALLER_ANYONE, true, method_join_enroll},
	{"cert/renew", CALLER_ADMIN | CALLER_AGENT, true, method_cert_renew},
	{"host/keys", CALLER_SERVER, false, method_host_keys},
	{"key/check", CALLER_ADMIN, false, method_key_check},
	{"key/chain", CALLER_ANYONE, false, method_key_chain},
	{"key/close", CALLER_ADMIN, true, method_key_close},
	{"key/readmit", CALLER_ADMIN, true, method_key_readmit},
	{"key/list", CALLER_ADMIN, true, method_key_list},
	{"key/trust", CALLER_ADMIN, true, method_key_trust},
	{"key/revoke", CALLER_ADMIN, true, method_key_revoke},
	{"key/rotate", CALLER_ADMIN, true, method_key_rotate, .resume = method_key_progress},
	{"key/progress", CALLER_ADMIN, true, method_key_progress},
	{"key/dismiss", CALLER_ADMIN, true, method_key_dismiss, .resume = resume_nothing},
	{"console/users", CALLER_ADMIN, true, method_users},
	{"console/set-user", CALLER_ADMIN, true, method_user_set, .resume = resume_nothing},
	{"console/remove-user", CALLER_ADMIN, true, method_user_remove, .resume = resume_nothing},
	{"check/enable", CALLER_ADMIN, true, method_check_enable, .resume = resume_check_enable},
	{"check/disable", CALLER_ADMIN, true, method_check_disable, .resume = resume_nothing},
	{"check/start", CALLER_ADMIN, true, method_check_start},
	{"check/stop", CALLER_ADMIN, true, method_check_stop},
	{"check/query", CALLER_ADMIN, true, method_check_query},
	{"check/set-policy", CALLER_ADMIN, true, method_check_set_policy},
	{"check/get-policy", CALLER_ADMIN, true, method_check_get_policy},
	{"check/repair", CALLER_ADMIN, true, method_check_repair, .resume = resume_nothing},
	{"cont/set-owner", CALLER_ADMIN, true, method_cont_set_owner},
	{"cont/unlock-history", CALLER_ADMIN, true, method_cont_unlock_history},
	{"faults/report", CALLER_ADMIN, true, method_fault_report},
	{"faults/ms-pool", CALLER_ADMIN, true, method_fault_ms_pool},
	{"faults/pool-svc", CALLER_ADMIN, true, method_fault_pool_svc},
};

static const struct method *
find_method(const char *name)
{
	for (size_t i = 0; i < ARRAY_NR(methods); i++)
		if (strcmp(methods[i].name, name) == 0)
			return &methods[i];
	return NULL;
}

unsigned
server_method_callers(const char *name)
{
	const struct method *method = find_method(name);

	return method != NULL ? method->callers : 0;
}

/** Would an empty database give an untrue answer? A server or an agent that asks about a pool shows that there was one. */
static bool
lacks_the_pools(struct server *srv, const struct method *method)
{
	bool of_pool = strncmp(method->name, "pool/", strlen("pool/")) == 0;

	if ((!of_pool && strcmp(method->name, "attach-info") != 0) || !server_ms_is_blank(srv))
		return false;
	if (of_pool && method->callers != CALLER_ADMIN)
		return true;
	return server_own_system_has_traces(srv) && server_ms_is_blank(srv); /* the first engine may have joined meanwhile */
}

int
server_method_run(struct server *srv, const char *name, enum caller caller, json_t *request, struct answer *a)
{
	const struct method *method = find_method(name);
	const char          *sys = db_str(request, "sys");

	if (method == NULL)
		return -DER_NONEXIST;
	if (!(method->callers & caller))
		return -DER_NO_PERM;
	if (server_own_system_check(srv, name, method->ms, request, a) != 0)
		return 0;
	if (sys[0] != '\0' && strcmp(sys, srv->cfg->name) != 0)
		answer_fail(a, -DER_NONEXIST, "this is system '%s', not '%s': check `name` in the configuration of the client",
			    srv->cfg->name, sys);
	else if (method->ms && !server_leads(srv))
		server_ms_redirect(srv, a);
	else if (method->ms && lacks_the_pools(srv, method))
		answer_fail(a, -DER_UNREACH, SERVER_MS_BLANK); /* the caller then asks its other hosts */
	else if (method->ms)
		a->status = server_request_run(srv, method->run, method->resume, request, a);
	else
		a->status = method->run(srv, request, a);
	if (method->changes_disks)
		(void)server_describe(srv, NULL);
	if (a->status != 0 && a->error[0] == '\0')
		snprintf(a->error, sizeof(a->error), "%s: %s", name, d_errdesc(a->status));
	return 0;
}
