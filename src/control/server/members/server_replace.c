/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/server/members/server_replace.h"

#include <arpa/inet.h>
#include <daos_errno.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/file.h"
#include "control/common/ctl_addr.h"
#include "control/common/ctl_dir.h"
#include "control/common/ctl_file.h"
#include "control/common/ctl_join.h"
#include "control/common/ctl_new_file.h"
#include "control/server/host/server_host_cmd.h"
#include "control/server/members/server_witness.h"
#include "control/server/pools/server_guard.h"
#include "control/server/sysdb/server_change.h"
#include "control/server/sysdb/server_lead.h"

#define CALL_TIMEOUT_S 60
#define CLAIM_FILE     "daos_system.claim.json"

/* ---- the management service ---- */

void
server_rank_claim_decode(const json_t *req, struct ms_applicant *applicant)
{
	const json_t *claim = json_object_get(req, "claim");

	applicant->claimed_uuid = json_string_value(json_object_get(claim, "uuid"));
	applicant->claimed_incarnation = db_int(claim, "incarnation");
}

int
method_predecessor(struct server *srv, json_t *req, struct answer *a)
{
	const struct ms_db *db = server_db_get(srv);
	struct ms_applicant applicant = {.addr = db_str(req, "addr"), .idx = (uint32_t)db_int(req, "idx")};
	int                 rc;

	server_rank_claim_decode(req, &applicant);
	rc = ms_predecessor(db, &applicant) != NULL ? 0 : server_refuse_replacement(applicant.addr, a);
	ms_db_release(db);
	return rc;
}

struct succession {
	uint32_t    rank;
	const char *addr;
	bool        is_present; /**< a running server has the rank's storage */
};

static int
check_succession(const struct ms_db *db, const struct succession *s, struct answer *a)
{
	const struct ms_member *old = ms_db_member(db, s->rank);

	if (old == NULL)
		return answer_fail(a, -DER_NONEXIST, "there is no rank %u; `dmg system query -v` lists the ranks", s->rank);
	if (s->is_present && strcmp(old->addr, s->addr) == 0) /* the command is repeated */
		return 0;
	if (s->is_present)
		return answer_fail(a, -DER_BUSY, "rank %u is on the running host %s; only a host that is off can be replaced",
				   s->rank, old->addr);
	if (ms_member_serves(old))
		return answer_fail(
			a, -DER_BUSY,
			"rank %u has not been excluded as dead. If its host is off, run `dmg system exclude --ranks %u` and "
			"`dmg system clear-exclude --ranks %u`, and repeat this command",
			s->rank, s->rank, s->rank);
	if (old->state == MS_MEMBER_BARRED)
		return answer_fail(a, -DER_EXCLUDED,
				   "rank %u was excluded by an administrator; run `dmg system clear-exclude --ranks %u` first",
				   s->rank, s->rank);
	MS_EACH(m, db->members)
		if (ms_member_serves(m) && strcmp(m->addr, s->addr) == 0)
			return answer_fail(a, -DER_EXIST, "%s serves as rank %u already", s->addr, m->rank);
	return 0;
}

int
method_system_replace(struct server *srv, json_t *req, struct answer *a)
{
	struct succession       s = {.rank = (uint32_t)db_int(req, "rank"), .addr = db_str(req, "addr")};
	const struct ms_db     *db;
	const struct ms_member *old;
	int                     rc = 0;

	if (!json_is_integer(json_object_get(req, "rank")) || db_int(req, "rank") >= NO_RANK || s.addr[0] == '\0')
		return answer_fail(a, -DER_INVAL, "replace: rank must be a rank, and addr the address of the new server");
	db = server_db_get(srv);
	old = ms_db_member(db, s.rank);
	s.is_present = old != NULL && server_member_is_present(srv, old);
	if (old != NULL && !s.is_present && !ms_member_serves(old) && !json_is_true(json_object_get(req, "force")))
		rc = server_guard_disks(srv, s.rank, a);
	if (rc == 0)
		rc = check_succession(db, &s, a);
	if (old != NULL && rc == 0)
		a->response = json_pack("{s:I}", "ntgts", (json_int_t)old->ntgts);
	if (old != NULL && rc == 0 && !s.is_present)
		json_object_set_new(a->response, "claim",
				    json_pack("{s:s, s:I}", "uuid", old->uuid, "incarnation", (json_int_t)old->incarnation));
	ms_db_release(db);
	return rc;
}

/* ---- the new host ---- */

static int
store_claim(const struct server_config *cfg, json_t *claim, char *why)
{
	char path[4200];
	int  rc;

	snprintf(path, sizeof(path), "%s/" CLAIM_FILE, server_db_dir(cfg));
	rc = ctl_dirs_make(server_db_dir(cfg), 0700) == 0 ? server_file_replace(path, claim) : -DER_NO_PERM;
	return rc == 0 ? 0 : CTL_FAIL(why, rc, "%s cannot be written: %s", path, d_errdesc(rc));
}

int
server_rank_claim_drop(const struct server_config *cfg, char *why)
{
	char path[4200];

	snprintf(path, sizeof(path), "%s/" CLAIM_FILE, server_db_dir(cfg));
	if (unlink(path) == 0 ? d_file_sync_name(path) == 0 : errno == ENOENT || errno == ENOTDIR)
		return 0;
	return CTL_FAIL(why, -DER_IO, "%s cannot be removed: %s", path, strerror(errno));
}

json_t *
server_rank_claim_load(const struct server_engine *eng)
{
	char    path[4200], errors[4600];
	json_t *claim;

	snprintf(path, sizeof(path), "%s/" CLAIM_FILE, server_db_dir(eng->srv->cfg));
	return eng->idx == 0 && server_file_read(path, &claim, errors, sizeof(errors)) == 0 ? claim : NULL;
}

int
server_format_check(struct server_engine *eng, bool replace, char *error, size_t error_bytes)
{
	struct answer a = {0};
	json_t       *req;
	int           rc;

	if (server_ms_is_missing(eng->srv)) {
		snprintf(error, error_bytes, "nothing was formatted: " SERVER_MS_MISSING);
		return -DER_UNINIT;
	}
	if (!replace)
		return 0;
	req = json_pack("{s:s, s:i, s:o*}", "addr", eng->srv->addr, "idx", (int)eng->idx, "claim", server_rank_claim_load(eng));
	rc = server_ms_call(eng->srv, "system/predecessor", req, &a);
	json_decref(req);
	json_decref(a.response);
	if (rc != -DER_EXIST) /* if the service is down or of an earlier release, the join decides */
		return 0;
	snprintf(error, error_bytes, "nothing was formatted: %s", a.error);
	return -DER_NONEXIST;
}

/** The pools expect the targets that the rank had, whatever the cores of this host. */
static int
adopt_target_nr(const struct server_config *cfg, uint32_t nr, char *why)
{
	char       *text = NULL, *changed, line[32];
	const char *at = NULL;
	size_t      bytes;
	int         rc;

	if (nr == 0 || nr == cfg->engines[0].targets)
		return 0;
	snprintf(line, sizeof(line), "\n- targets: %u\n", cfg->engines[0].targets);
	if (ctl_file_read(CONFIG_PATH, &text, &bytes, why, CTL_WHY_BYTES) == 0)
		at = strstr(text, line);
	if (at != NULL && asprintf(&changed, "%.*s\n- targets: %u\n%s", (int)(at - text), text, nr, at + strlen(line)) >= 0) {
		rc = ctl_new_file_write(CONFIG_PATH, 0644, changed, why, CTL_WHY_BYTES);
		free(changed);
	} else {
		rc = CTL_FAIL(why, -DER_INVAL, "set `targets: %u` in " CONFIG_PATH ", as the rank had, and repeat this command",
			      nr);
	}
	free(text);
	return rc;
}

int
server_replace_ask(const struct server_config *cfg, uint32_t rank, bool force, char *why)
{
	static const struct ctl_transport admin = {
		.ca_cert = CTL_CA_CERT, .cert = CTL_CERTS "/admin.crt", .key = CTL_CERTS "/admin.key"};
	const char             *iface = cfg->control_iface != NULL ? cfg->control_iface : cfg->engines[0].fabric.of[0].iface;
	char                    ip[INET6_ADDRSTRLEN], addr[CTL_ADDR_TEXT];
	struct server_replicas  contacts;
	struct sockaddr_storage at;
	struct ctl_http        *http;
	json_t                 *req, *response = NULL;
	int                     rc = server_replicas_find(cfg, true, &contacts, &at, why, CTL_WHY_BYTES);

	if (rc == 0 && ctl_iface_or_ip(iface, at.ss_family, &at) != 0)
		return CTL_FAIL(why, -DER_NONEXIST, "interface %s does not exist or has no address", iface);
	if (rc == 0)
		rc = ctl_http_open(&admin, CALL_TIMEOUT_S, &http, why, CTL_WHY_BYTES);
	if (rc != 0)
		return rc;
	ctl_addr_text(ctl_ip_text(&at, ip, sizeof(ip)), cfg->port, addr, sizeof(addr));
	req = json_pack("{s:I, s:s, s:b}", "rank", (json_int_t)rank, "addr", addr, "force", force);
	rc = ctl_ms_call(http, cfg->ms_replicas, cfg->ms_replicas_count, cfg->port, "system/replace", req, &response, why,
			 CTL_WHY_BYTES);
	if (rc == 0)
		rc = adopt_target_nr(cfg, (uint32_t)db_int(response, "ntgts"), why);
	if (rc == 0 && json_is_object(json_object_get(response, "claim")))
		rc = store_claim(cfg, json_object_get(response, "claim"), why);
	json_decref(req);
	json_decref(response);
	ctl_http_close(http);
	return rc;
}
