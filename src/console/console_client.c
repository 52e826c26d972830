/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "console/console_client.h"

#include <stdlib.h>
#include <unistd.h>
#include <daos_errno.h>

#include "client/client_init.h"
#include "control/pki/ctl_cred.h"
#include "na/auth/na_secure.h"
#include "platform/platform.h"

#define REFRESH_NS (5 * NSEC_PER_SEC)

/** What the API says about ranks, as a client takes it. Strings are borrowed from the answer. */
struct ranks {
	struct crt_member *members;
	uint32_t           nr;
	uint32_t           version;
};

static int
ranks_take(const json_t *info, struct ranks *ret)
{
	const json_t *uris = json_object_get(info, "rank_uris"), *one;
	size_t        i;

	*ret = (struct ranks){.version = MAX_OF((uint32_t)json_integer_value(json_object_get(info, "map_version")), 1u)};
	ret->members = calloc(json_array_size(uris) + 1, sizeof(*ret->members));
	if (ret->members == NULL)
		return -DER_NOMEM;
	json_array_foreach(uris, i, one) {
		const char *uri = json_string_value(json_object_get(one, "uri"));

		if (uri != NULL)
			ret->members[ret->nr++] =
				(struct crt_member){.rank = (d_rank_t)json_integer_value(json_object_get(one, "rank")), .uri = uri};
	}
	return 0;
}

static int
make_cred(const struct console *con, const char *user, d_iov_t *ret_cred)
{
	static pthread_mutex_t names = PTHREAD_MUTEX_INITIALIZER; /* getpwnam() and its like serve one thread */
	char                   host[256] = "";
	struct ctl_cred_maker  maker = {.host = host, .origin = "agent", .key_pem = con->agent_key, .cert_pem = con->agent_cert};
	int                    rc;

	(void)gethostname(host, sizeof(host) - 1);
	pthread_mutex_lock(&names);
	rc = ctl_cred_make_named(user, &maker, ret_cred);
	pthread_mutex_unlock(&names);
	return rc;
}

static int
make(const struct console *con, const json_t *info, const struct ranks *ranks, const d_iov_t *cred,
     const struct na_secure_attr *guard, struct client **ret_cl)
{
	const json_t      *hint = json_object_get(info, "client_net_hint"), *ms = json_object_get(info, "ms_ranks"), *rank;
	d_rank_t          *ms_ranks = calloc(json_array_size(ms) + 1, sizeof(*ms_ranks));
	struct client_attr attr = {.sys_name = con->system,
				   .modules = client_modules,
				   .module_nr = CLIENT_MODULE_NR,
				   .provider = json_string_value(json_object_get(hint, "provider")),
				   .interface = json_string_value(json_object_get(hint, "interface")),
				   .domain = json_string_value(json_object_get(hint, "domain")),
				   .timeout_s = (uint32_t)json_integer_value(json_object_get(hint, "crt_timeout")),
				   .members = ranks->members,
				   .member_nr = ranks->nr,
				   .group_version = ranks->version,
				   .ms_ranks = ms_ranks,
				   .cred = cred,
				   .guard = guard};
	size_t             i;
	int                rc;

	if (ms_ranks == NULL)
		return -DER_NOMEM;
	json_array_foreach(ms, i, rank)
		ms_ranks[attr.ms_rank_nr++] = (d_rank_t)json_integer_value(rank);
	rc = attr.provider == NULL ? -DER_PROTO : client_create(&attr, ret_cl);
	free(ms_ranks);
	return rc;
}

/** It lasts for longer than a session. */
static int
make_pass(const char *grant, const char *user, struct na_session_ticket *ret_pass)
{
	char *principal;
	int   rc;

	if (asprintf(&principal, "%s@", user) < 0)
		return -DER_NOMEM;
	rc = na_ticket_from_agent_key(grant, principal, ret_pass);
	free(principal);
	return rc;
}

int
con_client_make(struct console *con, const char *user, struct client **ret_cl, uint64_t *ret_at_ns, char error[CON_ERROR_BYTES])
{
	struct ranks   ranks;
	d_iov_t        cred = {0};
	struct na_session_ticket pass;
	const char    *grant;
	json_t        *info, *ask = json_pack("{s:b}", "grant", true);
	int            rc = con_call(con, "attach-info", ask, &info, error);

	json_decref(ask);
	if (rc != 0)
		return rc;
	grant = json_string_value(json_object_get(info, "grant"));
	rc = ranks_take(info, &ranks);
	if (rc == 0 && grant != NULL)
		rc = make_pass(grant, user, &pass);
	if (rc == 0)
		rc = make_cred(con, user, &cred);
	if (rc == 0)
		rc = make(con, info, &ranks, &cred, grant != NULL ? &(struct na_secure_attr){.session = &pass} : NULL, ret_cl);
	if (rc == 0)
		*ret_at_ns = plat_now_ns();
	else
		snprintf(error, CON_ERROR_BYTES, "the console cannot reach the engines: %s", d_errdesc(rc));
	free(cred.iov_buf);
	free(ranks.members);
	json_decref(info);
	return rc;
}

/** Another ticket makes the client repeat its handshakes, so it gets one only after a rotation of the secret. */
static void
renew_pass(struct client *cl, const char *user, const char *grant, uint32_t *secret_id)
{
	struct na_session_ticket pass;

	if (grant == NULL || make_pass(grant, user, &pass) != 0 || pass.ticket.secret_id == *secret_id)
		return;
	crt_pass_set(client_crt(cl), &pass, false);
	*secret_id = pass.ticket.secret_id;
}

int
con_client_refresh(struct console *con, const char *user, struct client *cl, uint64_t *at_ns, uint32_t *secret_id)
{
	char         error[CON_ERROR_BYTES];
	struct ranks ranks;
	json_t      *info, *ask;
	int          rc;

	if (plat_now_ns() - *at_ns < REFRESH_NS)
		return 0;
	ask = json_pack("{s:b}", "grant", true);
	rc = con_call(con, "attach-info", ask, &info, error);
	json_decref(ask);
	if (rc != 0)
		return 0;
	renew_pass(cl, user, json_string_value(json_object_get(info, "grant")), secret_id);
	rc = ranks_take(info, &ranks);
	if (rc == 0)
		rc = client_members_set(cl, ranks.version, ranks.nr, ranks.members);
	free(ranks.members);
	json_decref(info);
	*at_ns = plat_now_ns();
	return rc == -DER_GRPVER ? 0 : rc;
}
