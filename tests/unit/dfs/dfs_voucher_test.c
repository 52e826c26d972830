/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** A client gives up on a change, and repeats it with its vouchers. The change takes effect once, in each class of objects. */
#include "testcluster.h"

#include <daos.h>
#include <fcntl.h>
#include <stdlib.h>
#include "dfs/dfs_internal.h"
#include "dfs/names/dfs_voucher.h"
#include "object/client/obj_client_int.h"
#include "ult/ult_local.h"

#define OK(call)    assert_int_equal(call, 0)
#define ENGINE_NR   3u
#define CHUNK_BYTES 4u
#define RANGE_NR    (DFS_PUNCH_CHUNK_NR + 2)

static const struct {
	daos_oclass_id_t oclass;
	const char      *props;
} kinds[] = {{OC_S1, "rd_fac:0"}, {OC_SX, "cksum:crc32"}, {OC_RP_2GX, "rd_fac:0"}, {OC_EC_2P1G1, "rd_fac:0"}};

static struct {
	struct testcluster  *tc;
	struct client       *cl;
	daos_handle_t        poh, cohs[ARRAY_NR(kinds)];
	dfs_t               *mounts[ARRAY_NR(kinds)], *dfs;
	dfs_obj_t           *file;
	char                 name[16];
	unsigned             file_nr;
	struct dfs_vouchers *vouchers;
} t;

static int
start(void **state)
{
	t.tc = tc_start(&(struct tc_opts){.engine_nr = ENGINE_NR, .tgt_nr = 1});
	tc_pool_create(t.tc, "pool", NULL);
	t.cl = tc_client_start(t.tc);
	OK(daos_pool_connect("pool", NULL, DAOS_PC_RW, &t.poh, NULL, NULL));
	for (size_t i = 0; i < ARRAY_NR(kinds); i++) {
		dfs_attr_t attr = {.da_props = tc_props(kinds[i].props)};
		uuid_t     uuid;

		OK(dfs_cont_create(t.poh, &uuid, &attr, &t.cohs[i], &t.mounts[i]));
		daos_prop_free(attr.da_props);
	}
	t.vouchers = calloc(1, dfs_vouchers_bytes(RANGE_NR));
	t.vouchers->range_nr = RANGE_NR;
	return 0;
}

static int
stop(void **state)
{
	for (size_t i = 0; i < ARRAY_NR(kinds); i++) {
		OK(dfs_umount(t.mounts[i]));
		OK(daos_cont_close(t.cohs[i], NULL));
	}
	OK(daos_pool_disconnect(t.poh, NULL));
	tc_client_stop(t.tc, t.cl);
	tc_stop(t.tc);
	free(t.vouchers);
	return 0;
}

/* ---- a file ---- */

static int
text_write(daos_off_t off, const char *text)
{
	d_iov_t iov;

	d_iov_set(&iov, (void *)text, strlen(text));
	return dfs_write(t.dfs, t.file, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, off, NULL);
}

static void
file_begin(size_t kind, const char *text)
{
	t.dfs = t.mounts[kind];
	snprintf(t.name, sizeof(t.name), "%u", t.file_nr++);
	OK(dfs_open(t.dfs, NULL, t.name, S_IFREG | 0644, O_CREAT | O_RDWR, kinds[kind].oclass, CHUNK_BYTES, NULL, &t.file));
	OK(text_write(0, text));
	dfs_vouchers_clear(t.vouchers);
}

/** A dot stands for a zero. The text is valid until the next call. */
static const char *
text_read(void)
{
	static char buf[128];
	daos_size_t got = 0;
	d_iov_t     iov;

	d_iov_set(&iov, buf, sizeof(buf) - 1);
	OK(dfs_read(t.dfs, t.file, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, 0, &got, NULL));
	for (daos_size_t i = 0; i < got; i++)
		buf[i] = buf[i] == 0 ? '.' : buf[i];
	buf[got] = 0;
	return buf;
}

static void
file_end(const char *text)
{
	assert_string_equal(text_read(), text);
	OK(dfs_release(t.file));
}

/* ---- outages ---- */

/** The changes of this thread get through until the outage begins. The first one in it may lose only its reply. */
static thread_local struct {
	bool     is_due, loses_reply;
	unsigned spared_nr;
	crt_cb_t answered;
} outage;

typeof(crt_req_send) __wrap_crt_req_send, __real_crt_req_send;

static void
reply_lose(const struct crt_cb_info *info)
{
	outage.answered(&(struct crt_cb_info){.cci_rpc = info->cci_rpc, .cci_arg = info->cci_arg, .cci_rc = -DER_UNREACH});
}

int
__wrap_crt_req_send(crt_rpc_t *rpc, crt_cb_t cb, void *arg)
{
	bool is_change = rpc->cr_opc == OBJ_OPC(OBJ_OPC_UPDATE) || rpc->cr_opc == OBJ_OPC(OBJ_OPC_PUNCH) ||
			 rpc->cr_opc == OBJ_OPC(OBJ_OPC_PUNCH_DKEY) || rpc->cr_opc == OBJ_OPC(OBJ_OPC_TX);

	if (!outage.is_due || !is_change)
		return __real_crt_req_send(rpc, cb, arg);
	if (outage.spared_nr > 0) {
		outage.spared_nr--;
		return __real_crt_req_send(rpc, cb, arg);
	}
	if (!outage.loses_reply) /* An engine refuses a change without a name, and keeps no trace of it. */
		((struct obj_hdr *)rpc->cr_input)->dti.hlc = 0;
	outage.loses_reply = false;
	outage.answered = cb;
	return __real_crt_req_send(rpc, reply_lose, arg);
}

/** Runs @call with the vouchers, in an outage. They keep their names, as if the call were still running. */
static int
run_in_outage(int (*call)(void), unsigned spared_nr, bool loses_reply)
{
	int rc;

	outage = (typeof(outage)){true, loses_reply, spared_nr};
	obj_client_of(t.cl)->retry_ns = 1;
	dfs_vouchers_begin(t.vouchers);
	rc = call();
	*ult_local() = NULL;
	obj_client_of(t.cl)->retry_ns = OBJ_RETRY_S_DEFAULT * NSEC_PER_SEC;
	outage.is_due = false;
	return rc;
}

static void
repeat(int (*call)(void))
{
	dfs_vouchers_begin(t.vouchers);
	OK(call());
	dfs_vouchers_end();
	assert_true(d_list_empty(&obj_client_of(t.cl)->changes));
}

/* ---- tests ---- */

#define OLD   "0123456789"
#define NEWER "NEW"

static int
call_write(void)
{
	return text_write(2, "abcdefg");
}

static int
call_hole(void)
{
	return dfs_punch_hole(t.dfs, t.file, 1, 200);
}

static int
call_empty(void)
{
	return dfs_punch(t.dfs, t.file, 0, DFS_MAX_FSIZE);
}

static int
call_shorten(void)
{
	return dfs_punch(t.dfs, t.file, 2, DFS_MAX_FSIZE);
}

static int
call_lengthen(void)
{
	return dfs_punch(t.dfs, t.file, 14, DFS_MAX_FSIZE);
}

static int
call_extend(void)
{
	return dfs_extend(t.dfs, t.file, 14);
}

static int
call_rename(void)
{
	return dfs_move(t.dfs, NULL, t.name, NULL, "renamed", NULL);
}

/** If the call seems complete, another writer replaces the contents before the repetition. False: the outage came too late. */
static bool
call_try(size_t kind, int (*call)(void), const char *result, unsigned spared_nr, bool loses_reply)
{
	bool is_hit;

	file_begin(kind, OLD);
	is_hit = run_in_outage(call, spared_nr, loses_reply) != 0;
	if (strcmp(text_read(), result) == 0) {
		OK(call_empty());
		OK(text_write(0, result = NEWER));
	}
	repeat(call);
	file_end(result);
	return is_hit;
}

static void
a_change_takes_effect_once_wherever_an_outage_begins(void **state)
{
	static const struct {
		int (*call)(void);
		const char *result;
	} calls[] = {{call_write, "01abcdefg9"}, {call_hole, "0........."},   {call_empty, ""},
		     {call_shorten, "01"},       {call_lengthen, OLD "...."}, {call_extend, OLD "...."}};

	for (size_t kind = 0; kind < ARRAY_NR(kinds); kind++) {
		for (size_t i = 0; i < 2 * ARRAY_NR(calls); i++) {
			unsigned spared_nr = 0;

			while (call_try(kind, calls[i / 2].call, calls[i / 2].result, spared_nr, i % 2))
				spared_nr++;
			assert_int_not_equal(spared_nr, 0);
		}
	}
}

static void
only_the_missing_chunks_are_written_again(void **state)
{
	file_begin(0, OLD);
	assert_int_not_equal(run_in_outage(call_write, 1, true), 0);
	OK(text_write(0, "ABCDEFGHIJ"));
	repeat(call_write);
	file_end("ABCDEFGHgJ");
}

/** Later writes let the engines forget all other names of this client. */
static void
a_name_outlasts_later_writes_and_a_restart_of_the_engines(void **state)
{
	for (size_t kind = 0; kind < ARRAY_NR(kinds); kind++) {
		file_begin(kind, OLD);
		assert_int_not_equal(run_in_outage(call_rename, 0, true), 0);
		for (unsigned i = 0; i < 200; i++)
			OK(dfs_setxattr(t.dfs, &t.dfs->root, "user.a", "b", 1, 0));
		for (d_rank_t rank = 0; kind == 2 && rank < ENGINE_NR; rank++) {
			tc_engine_stop(t.tc, rank);
			tc_engine_start(t.tc, rank);
		}
		OK(dfs_vouchers_redeem(t.dfs, t.vouchers));
		assert_int_equal(t.vouchers->names.state, DC_VOUCHER_DONE);
		OK(dfs_release(t.file));
	}
}

static void
an_old_name_that_no_engine_knows_proves_nothing(void **state)
{
	for (int is_old = 0; is_old < 2; is_old++) {
		file_begin(0, OLD);
		assert_int_not_equal(run_in_outage(call_rename, 0, false), 0);
		t.vouchers->names.sent_ns -= is_old ? OBJ_RESEND_NS_MAX : 0;
		OK(dfs_vouchers_redeem(t.dfs, t.vouchers));
		assert_int_equal(t.vouchers->names.state, is_old ? DC_VOUCHER_UNKNOWN : DC_VOUCHER_BLANK);
		file_end(OLD);
	}
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_change_takes_effect_once_wherever_an_outage_begins),
		cmocka_unit_test(only_the_missing_chunks_are_written_again),
		cmocka_unit_test(a_name_outlasts_later_writes_and_a_restart_of_the_engines),
		cmocka_unit_test(an_old_name_that_no_engine_knows_proves_nothing),
	};

	return cmocka_run_group_tests_name("voucher", tests, start, stop);
}
