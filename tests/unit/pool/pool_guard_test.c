/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Engines that want a pass: who is served, and who is refused. */
#include "testcluster.h"
#include <daos.h>
#include <string.h>
#include "na/auth/na_secure.h"
#include "platform/platform.h"
#include "pool/pool_rpc.h"

#define VALUE_BYTES (3u << 20)

static const struct na_secrets     secrets = {.level = NA_SECURE_ENCRYPTED, .nr = 1, .keys = {"the secret"}};
static const struct na_secure_attr of_engines = {.secrets = &secrets};
static struct testcluster        *tc;

static int
start(void **state)
{
	tc = tc_start(&(struct tc_opts){.engine_nr = 2, .tgt_nr = 1, .guard = &of_engines});
	tc_pool_create(tc, "tank", NULL);
	return 0;
}

static int
stop(void **state)
{
	tc_stop(tc);
	return 0;
}

static struct na_session_ticket
pass_of(const char *user, int64_t life_s)
{
	struct na_session_ticket grant, pass;

	assert_int_equal(na_ticket_issue(&secrets, plat_realtime_ns() / NSEC_PER_SEC + life_s, 1, &grant), 0);
	assert_int_equal(na_ticket_for_user(&grant, na_user_of(user), &pass), 0);
	return pass;
}

/** With the credential of the pool's owner, whatever its pass says. @pass NULL: it has none. */
static struct client *
client_with(const struct na_session_ticket *pass)
{
	struct client_attr   attr = *tc_client_attr(tc);
	struct na_secure_attr guard = {.session = pass};
	struct client       *cl;

	attr.guard = pass == NULL ? NULL : &guard;
	assert_int_equal(client_create(&attr, &cl), 0);
	client_set_current(cl);
	return cl;
}

static int
connects_with(const struct na_session_ticket *pass)
{
	struct client *cl = client_with(pass);
	daos_handle_t  poh;
	int            rc = daos_pool_connect("tank", NULL, DAOS_PC_RW, &poh, NULL, NULL);

	if (rc == 0)
		assert_int_equal(daos_pool_disconnect(poh, NULL), 0);
	client_destroy(cl);
	return rc;
}

static void
only_a_valid_pass_lets_in(void **state)
{
	struct na_session_ticket good = pass_of(TC_USER, 1000), expired = pass_of(TC_USER, -1), other = pass_of("eve@", 1000),
				 forged = other;

	forged.ticket.user = good.ticket.user;
	assert_int_equal(connects_with(NULL), -DER_NO_PERM);
	assert_int_equal(connects_with(&forged), -DER_NO_PERM);
	assert_int_equal(connects_with(&expired), -DER_NO_PERM);
	assert_int_equal(connects_with(&other), -DER_NO_PERM); /* its credential is one that it overheard */
	assert_int_equal(connects_with(&good), 0);
}

static int
value_io(daos_handle_t coh, char *value, bool write)
{
	daos_obj_id_t oid = {.lo = 1};
	daos_iod_t    iod = {.iod_type = DAOS_IOD_SINGLE, .iod_size = VALUE_BYTES, .iod_nr = 1};
	d_iov_t       iov, dkey;
	d_sg_list_t   sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_handle_t oh;
	int           rc;

	assert_int_equal(daos_obj_generate_oid(coh, &oid, 0, OC_RP_2G1, 0, 0), 0);
	assert_int_equal(daos_obj_open(coh, oid, DAOS_OO_RW, &oh, NULL), 0);
	d_iov_set(&dkey, "d", 1);
	d_iov_set(&iod.iod_name, "a", 1);
	d_iov_set(&iov, value, VALUE_BYTES);
	rc = write ? daos_obj_update(oh, DAOS_TX_NONE, 0, &dkey, 1, &iod, &sgl, NULL)
		   : daos_obj_fetch(oh, DAOS_TX_NONE, 0, &dkey, 1, &iod, &sgl, NULL, NULL);
	assert_int_equal(daos_obj_close(oh, NULL), 0);
	return rc;
}

/** Another program uses the handles, and all its calls end with @rc. */
static void
shares(const char *user, d_iov_t pool, d_iov_t cont, const char *value, int rc)
{
	struct na_session_ticket pass = pass_of(user, 2000);
	struct client *cl = client_with(&pass);
	char          *got = calloc(1, VALUE_BYTES);
	daos_handle_t  poh, coh;

	assert_non_null(got);
	assert_int_equal(daos_pool_global2local(pool, &poh), 0);
	assert_int_equal(daos_cont_global2local(poh, cont, &coh), 0);
	assert_int_equal(daos_pool_query(poh, NULL, &(daos_pool_info_t){0}, NULL, NULL), rc);
	assert_int_equal(daos_cont_query(coh, &(daos_cont_info_t){0}, NULL, NULL), rc);
	assert_int_equal(value_io(coh, got, false), rc);
	assert_int_equal(memcmp(got, value, VALUE_BYTES) == 0, rc == 0);
	assert_int_equal(value_io(coh, got, true), rc);
	assert_int_equal(daos_cont_close(coh, NULL), 0);
	assert_int_equal(daos_pool_disconnect(poh, NULL), 0);
	client_destroy(cl);
	free(got);
}

static void
handles_are_of_one_user(void **state)
{
	static char    bufs[2][8192], value[VALUE_BYTES];
	struct na_session_ticket pass = pass_of(TC_USER, 1000);
	struct client *cl = client_with(&pass);
	d_iov_t        pool = {bufs[0], sizeof(bufs[0]), sizeof(bufs[0])}, cont = {bufs[1], sizeof(bufs[1]), sizeof(bufs[1])};
	daos_handle_t  poh, coh;

	plat_random_bytes(value, sizeof(value));
	assert_int_equal(daos_pool_connect("tank", NULL, DAOS_PC_RW, &poh, NULL, NULL), 0);
	assert_int_equal(daos_cont_create_with_label(poh, "box", NULL, NULL, NULL), 0);
	assert_int_equal(daos_cont_open(poh, "box", DAOS_COO_RW, &coh, NULL, NULL), 0);
	assert_int_equal(value_io(coh, value, true), 0);
	assert_int_equal(daos_pool_local2global(poh, &pool), 0);
	assert_int_equal(daos_cont_local2global(coh, &cont), 0);
	shares("eve@", pool, cont, value, -DER_NO_PERM);
	shares(TC_USER, pool, cont, value, 0);
	client_set_current(cl);
	assert_int_equal(daos_cont_close(coh, NULL), 0);
	assert_int_equal(daos_pool_disconnect(poh, NULL), 0);
	client_destroy(cl);
}

static void
note_rc(const struct crt_cb_info *info)
{
	*(int *)info->cci_arg = info->cci_rc == 0 ? 1 : info->cci_rc;
}

static int
has_ended(void *rc)
{
	return *(int *)rc != 0;
}

/** What becomes of a request that says that it is of @rank: 1 it is answered. */
static int
asks_as(struct crt *crt, d_rank_t rank, uint32_t timeout_s)
{
	crt_context_t ctx;
	crt_rpc_t    *rpc;
	int           rc = 0;

	crt_rank_self_set(crt, rank);
	assert_int_equal(crt_context_create(crt, &ctx), 0);
	assert_int_equal(crt_req_create(ctx, &(crt_endpoint_t){0, 0}, POOL_OPC(POOL_QUERY), &rpc), 0);
	assert_int_equal(crt_req_set_timeout(rpc, timeout_s), 0);
	assert_int_equal(crt_req_send(rpc, note_rc, &rc), 0);
	assert_int_equal(crt_progress_cond(ctx, -1, has_ended, &rc), 1);
	crt_context_destroy(ctx);
	return rc;
}

static void
a_client_is_no_rank(void **state)
{
	struct na_session_ticket pass = pass_of(TC_USER, 1000);
	struct client *cl = client_with(&pass);

	assert_int_equal(asks_as(client_crt(cl), CRT_NO_RANK, 60), 1);
	assert_int_equal(asks_as(client_crt(cl), 1, 1), -DER_TIMEDOUT);
	client_destroy(cl);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_a_valid_pass_lets_in),
		cmocka_unit_test(handles_are_of_one_user),
		cmocka_unit_test(a_client_is_no_rank),
	};

	return cmocka_run_group_tests_name("pool/guard", tests, start, stop);
}
