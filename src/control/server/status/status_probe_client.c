/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The process `daos_server probe` (status_probe.h). */
#include <daos_errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "control/server/server_relay.h"
#include "control/server/status/status_probe.h"
#include "na/auth/na_secure.h"
#include "pool/pool_rpc.h"

#define REQUEST_S  6
#define PROCESS_S  12
#define DATA_BYTES 12288 /* more than a jumbo frame holds */

struct prober {
	const struct ms_db *db;
	d_iov_t             cred;
	char                data[DATA_BYTES];
	crt_context_t       ctx;
	size_t              pending_nr;
	json_t             *failures; /**< {"pool rank": failure} */
};

static void
note_failure(struct prober *p, const crt_rpc_t *rpc, int rc, bool replied)
{
	const struct pool_tgt_probe_in *in = rpc->cr_input;
	char                            pool[UUID_STR_LEN], key[UUID_STR_LEN + 16];
	const json_t                   *known;

	uuid_unparse_lower(in->pool.b, pool);
	snprintf(key, sizeof(key), "%s %u", pool, rpc->cr_ep.ep_rank);
	known = json_object_get(p->failures, key);
	if (known == NULL || json_is_true(json_object_get(known, "of_service"))) /* a fault of the rank says more */
		json_object_set_new(p->failures, key,
				    json_pack("{s:s, s:I, s:i, s:b, s:b}", "pool", pool, "rank", (json_int_t)rpc->cr_ep.ep_rank,
					      "status", rc, "of_shard", replied && rpc->cr_ep.ep_tag >= MS_OWN_TAG_NR, "of_service",
					      in->of_service));
}

static void
on_reply(const struct crt_cb_info *info)
{
	const struct pool_tgt_probe_out *out = info->cci_rpc->cr_output;
	struct prober                   *p = info->cci_arg;

	p->pending_nr--;
	if (info->cci_rc == -DER_UNREG) /* an engine of an earlier release has admitted the client, and has answered */
		return;
	if (info->cci_rc != 0)
		note_failure(p, info->cci_rpc, info->cci_rc, false);
	else if (out->rc != 0)
		note_failure(p, info->cci_rpc, out->rc, true);
	else if (out->data.iov_len != DATA_BYTES || memcmp(out->data.iov_buf, p->data, DATA_BYTES) != 0)
		note_failure(p, info->cci_rpc, -DER_CSUM, false);
}

static int
send_probe(struct prober *p, const struct ms_pool *pool, uint32_t rank, uint32_t tag, d_iov_t cred)
{
	struct pool_tgt_probe_in in = {.cred = cred, .of_service = tag == 0 && cred.iov_len == 0};
	crt_rpc_t               *rpc;
	int                      rc;

	if (uuid_parse(pool->uuid, in.pool.b) != 0)
		return -DER_INVAL;
	d_iov_set(&in.data, p->data, DATA_BYTES);
	rc = crt_req_create(p->ctx, &(crt_endpoint_t){rank, tag}, POOL_OPC(POOL_TGT_PROBE), &rpc);
	if (rc != 0)
		return rc;
	crt_req_set_input(rpc, &in, sizeof(in));
	p->pending_nr++;
	return crt_req_send(rpc, on_reply, p);
}

static int
probe_member(struct prober *p, const struct ms_member *member)
{
	bool is_first = true;
	int  rc = 0;

	MS_EACH(pool, p->db->pools) {
		if (rc != 0 || pool->state != MS_POOL_READY || !ms_ranks_have(pool->ranks, member->rank))
			continue;
		if (is_first) /* its server checks credentials one at a time, so hundreds of pools would run out of time */
			rc = send_probe(p, pool, member->rank, 0, p->cred);
		is_first = false;
		if (rc == 0)
			rc = send_probe(p, pool, member->rank, 0, (d_iov_t){0});
		for (uint32_t tag = MS_OWN_TAG_NR; tag < ms_member_tag_nr(member) && rc == 0; tag++)
			rc = send_probe(p, pool, member->rank, tag, (d_iov_t){0});
	}
	return rc;
}

static int
probe_all(struct prober *p, struct crt *crt)
{
	int rc = crt_proto_register(crt, &pool_proto_client);

	if (rc == 0)
		rc = crt_context_create(crt, &p->ctx);
	if (rc != 0)
		return rc;
	MS_EACH(member, p->db->members)
		if (rc == 0 && member->state == MS_MEMBER_JOINED)
			rc = probe_member(p, member);
	while (p->pending_nr > 0)
		(void)crt_progress(p->ctx, -1);
	crt_context_destroy(p->ctx);
	return rc;
}

/** Derives the ticket from the agent key "grant", as an agent does. */
static int
open_network(const json_t *order, const char *peer, struct crt **ret_crt)
{
	struct na_session_ticket session;
	struct na_secure_attr    guard = {.session = &session};
	struct crt_attr          attr = {
			 .provider = db_str(order, "provider"),
			 .interface = db_str(order, "iface"),
			 .peer = peer,
			 .timeout_s = REQUEST_S,
        };
	int rc = 0;

	if (json_object_get(order, "grant") != NULL) {
		attr.guard = &guard;
		rc = na_ticket_from_agent_key(db_str(order, "grant"), POOL_PROBE_USER, &session);
	}
	return rc != 0 ? rc : crt_init(&attr, ret_crt);
}

static int
probe_system(struct prober *p, const json_t *order)
{
	struct crt_member *group = calloc(p->db->members.n + 1, sizeof(*group));
	struct crt        *crt;
	uint32_t           nr = 0;
	int                rc = 0;

	if (group == NULL)
		return -DER_NOMEM;
	MS_EACH(member, p->db->members)
		if (member->state == MS_MEMBER_JOINED)
			group[nr++] = (struct crt_member){member->rank, member->uri};
	if (nr > 0 && (rc = open_network(order, group[0].uri, &crt)) == 0) {
		rc = crt_group_set(crt, MAX_OF(p->db->map_version, 1u), nr, group);
		if (rc == 0)
			rc = probe_all(p, crt);
		crt_fini(crt);
	}
	free(group);
	return rc;
}

int
status_run_probe(struct cli *cli)
{
	struct prober p = {.failures = json_object()};
	json_t       *order;
	sigset_t      none;
	int           rc;

	sigemptyset(&none);
	pthread_sigmask(SIG_SETMASK, &none, NULL); /* the server's thread has passed on its blocked signals */
	alarm(PROCESS_S);
	order = json_loadf(stdin, 0, NULL);
	for (size_t i = 0; i < DATA_BYTES; i++)
		p.data[i] = (char)(i % 251);
	rc = server_unbase64(json_object_get(order, "cred"), &p.cred.iov_buf, &p.cred.iov_len);
	p.cred.iov_buf_len = p.cred.iov_len;
	if (rc == 0)
		rc = ms_db_decode(json_object_get(order, "db"), &p.db, NULL);
	if (rc == 0)
		rc = probe_system(&p, order);
	if (rc == 0 && json_dumpf(p.failures, stdout, JSON_COMPACT) != 0)
		rc = -DER_IO;
	ms_db_release(p.db);
	free(p.cred.iov_buf);
	json_decref(p.failures);
	json_decref(order);
	return rc == 0 ? CLI_OK : cli_fail(cli, CLI_FAILED, rc, "the test client of `dmg status` cannot run: %s", d_errdesc(rc));
}
