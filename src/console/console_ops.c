/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The table, pages, and logging in. */
#include "console/console_ops.h"

#include <string.h>
#include <daos_errno.h>

#include "console/console_assets.h"
#include "control/pki/ctl_password.h"
#include "control/common/ctl_admission.h"

static int
run_page(struct con_req *r)
{
	const char             *name = r->rest[0] == '\0' ? "index.html" : r->rest;
	const struct con_asset *a = con_assets;
	const char             *seen = MHD_lookup_connection_value(r->conn, MHD_HEADER_KIND, "If-None-Match");
	bool                    same;

	while (a->name != NULL && strcmp(a->name, name) != 0)
		a++;
	if (a->name == NULL)
		return con_fail(r, -DER_NONEXIST, "there is no page %.200s", name);
	same = seen != NULL && strcmp(seen, a->etag) == 0;
	r->response = MHD_create_response_from_buffer(same ? 0 : a->gzip_bytes, (void *)a->gzip, MHD_RESPMEM_PERSISTENT);
	if (r->response == NULL)
		return -DER_NOMEM;
	r->http = same ? MHD_HTTP_NOT_MODIFIED : MHD_HTTP_OK;
	MHD_add_response_header(r->response, "ETag", a->etag);
	MHD_add_response_header(r->response, "Cache-Control", "no-cache");
	if (!same) {
		MHD_add_response_header(r->response, "Content-Type", a->type);
		MHD_add_response_header(r->response, "Content-Encoding", "gzip");
	}
	return 0;
}

/* ---- sessions ---- */

static json_t *
session_json(const struct con_req *r, const struct con_session *s)
{
	return json_pack("{s:s, s:b, s:b, s:s}", "user", s->user, "admin", s->admin, "has_password", s->hash[0] != '\0', "system",
			 r->con->system);
}

/** "admin" is administrator as nobody in particular, "admin.alice" as alice. */
static int
login_by_certificate(struct con_req *r, struct con_session **ret_session)
{
	struct ctl_peer peer = ctl_admission_peer(r->conn);
	const char     *user;
	char            error[CON_ERROR_BYTES];
	int             rc;

	if (peer.why[0] != '\0')
		return con_fail(r, -DER_NO_PERM, "%s", peer.why);
	user = strncmp(peer.cn, "admin.", 6) == 0 ? peer.cn + 6 : peer.cn;
	if (!ctl_peer_is_admin(&peer) || !ctl_user_name_ok(user))
		return con_fail(r, -DER_NO_PERM, "a certificate for '%s' is not one of an administrator", peer.cn);
	rc = con_key_check(r->con, peer.key_id, error);
	if (rc != 0)
		return con_fail(r, rc, "%s", error);
	rc = con_login_as(r->con, user, true, NULL, ret_session);
	if (rc == 0) /* no other request has its token yet */
		memcpy((*ret_session)->key_id, peer.key_id, sizeof(peer.key_id));
	return rc;
}

/** The request's session ends, and @s, taken, is the browser's. */
static void
enter(struct con_req *r, struct con_session *s)
{
	if (r->session != NULL)
		con_logout(r->con, r->session);
	con_cookie_set(r, s->token);
	r->out = session_json(r, s);
	con_session_put(r->con, s);
}

static int
run_login(struct con_req *r)
{
	struct con_session *s;
	int                 rc;

	if (json_is_true(json_object_get(r->in, "certificate")))
		rc = login_by_certificate(r, &s);
	else
		rc = con_login(r->con, con_text(r, "user"), con_text(r, "password"), &s, r->error);
	if (rc == 0)
		enter(r, s);
	else if (rc == -DER_BUSY && r->error[0] == '\0')
		con_fail(r, rc, "the console has too many sessions; try again when another user has logged out");
	return rc;
}

/** {"old", "password"}: of who asks. All sessions with the old one end. */
static int
run_password(struct con_req *r)
{
	const char         *user = r->session->user;
	struct con_session *s;
	json_t             *request, *response;
	int                 rc = con_login(r->con, user, con_text(r, "old"), &s, r->error);

	if (rc != 0)
		return rc;
	con_logout(r->con, s);
	con_session_put(r->con, s);
	rc = con_hash_password(r);
	if (rc != 0)
		return rc;
	request = json_pack("{s:s, s:s}", "name", user, "hash", con_text(r, "hash"));
	rc = con_call(r->con, "console/set-user", request, &response, r->error);
	json_decref(request);
	if (rc != 0)
		return rc;
	json_decref(response);
	rc = con_login(r->con, user, con_text(r, "password"), &s, r->error);
	if (rc == 0)
		enter(r, s);
	return rc;
}

static int
run_logout(struct con_req *r)
{
	con_logout(r->con, r->session);
	con_cookie_set(r, "");
	return 0;
}

static int
run_session(struct con_req *r)
{
	r->out = session_json(r, r->session);
	return 0;
}

const struct con_op con_ops[] = {{"POST", "/api/login", CON_ANYBODY, run_login},
				 {"POST", "/api/logout", CON_USER, run_logout},
				 {"POST", "/api/password", CON_USER, run_password},
				 {"GET", "/api/session", CON_USER, run_session},
				 {"POST", "/api/call/", CON_ADMIN, con_run_call},
				 {"GET", "/api/hosts", CON_ADMIN, con_run_hosts},
				 {"POST", "/api/host/", CON_ADMIN, con_run_host_call},
				 {"GET", "/api/status", CON_ADMIN, con_run_status},
				 {"GET", "/api/pools", CON_USER, con_run_pools},
				 {"GET", "/api/metrics", CON_USER, con_run_metrics},
				 {"GET", "/api/conts", CON_USER, con_run_cont_list},
				 {"POST", "/api/conts", CON_USER, con_run_cont_create},
				 {"GET", "/api/cont", CON_USER, con_run_cont_get},
				 {"POST", "/api/cont", CON_USER, con_run_cont_set},
				 {"DELETE", "/api/cont", CON_USER, con_run_cont_destroy},
				 {"POST", "/api/grant", CON_ADMIN, con_run_cont_grant},
				 {"GET", "/api/snapshots", CON_USER, con_run_snap_list},
				 {"POST", "/api/snapshots", CON_USER, con_run_snap_create},
				 {"DELETE", "/api/snapshots", CON_USER, con_run_snap_destroy},
				 {"GET", "/api/moment", CON_USER, con_run_moment},
				 {"POST", "/api/undo", CON_USER, con_run_undo},
				 {"GET", "/api/quotas", CON_USER, con_run_quota_list},
				 {"POST", "/api/quotas", CON_USER, con_run_quota_set},
				 {"GET", "/api/dir", CON_USER, con_run_dir},
				 {"POST", "/api/dir", CON_USER, con_run_dir_change},
				 {"GET", "/api/file", CON_USER, con_run_download},
				 {"GET", "/api/upload-check", CON_USER, con_run_upload_check},
				 {"PUT", "/api/file", CON_USER, con_run_upload, con_upload_take, con_upload_end},
				 {"GET", "/api/s3", CON_ADMIN, con_run_s3_list},
				 {"POST", "/api/s3", CON_ADMIN, con_run_s3_add},
				 {"DELETE", "/api/s3", CON_ADMIN, con_run_s3_remove},
				 {"GET", "/", CON_ANYBODY, run_page},
				 {0}};
