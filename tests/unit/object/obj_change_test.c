/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A target that has just become a group's leader gets a change twice at once: from the client, and from the leader before it,
 * whose values were still on their way. The client must not take what VOS says of the id for a condition that does not hold.
 *
 * A member must not store a write that was aborted, or whose leader was replaced, while the member wrote the values to its device.
 */
#include "../vos/vos_test_util.h"
#include "base/errno_map.h"
#include "dtx/dtx_internal.h"
#include "object/server/obj_server.h"

static enum vos_dtx_how rival_how;

/** The other copy ends while this one waits. */
MAY_YIELD static int
judge_with_rival(struct obj_call *call, struct vos_dtx *dtx, uint64_t flags, struct vos_io **ret_io)
{
	daos_unit_oid_t oid = test_oid(DAOS_OT_MULTI_HASHED, 1);
	struct vos_dtx *rival;

	assert_int_equal(vos_dtx_begin(obj_call_vos(call), &call->dti, call->epoch - 1, &rival), 0);
	assert_int_equal(vos_dtx_punch(rival, oid, 0, NULL, 0, NULL), 0);
	assert_int_equal(vos_dtx_end(rival, rival_how), 0);
	return vos_dtx_punch(dtx, oid, flags, NULL, 0, NULL);
}

MAY_YIELD static int
judge_missing(struct obj_call *call, struct vos_dtx *dtx, uint64_t flags, struct vos_io **ret_io)
{
	return vos_dtx_punch(dtx, test_oid(DAOS_OT_MULTI_HASHED, 2), DAOS_COND_PUNCH, NULL, 0, NULL);
}

MAY_YIELD static int
carry_out(const struct obj_body *body)
{
	struct rig         rig;
	struct ds_cont_hdl hdl = {0};
	struct obj_call    call = {.hdl = &hdl, .dti = {.hlc = 7}, .epoch = 10};
	int                rc;

	rig_init(&rig, RIG_VOLATILE, &(struct rig_size){.meta_bytes = 8 << 20});
	hdl.sch_vos = rig.cont;
	rc = obj_carry_out(&call, body, 0, VOS_DTX_PREPARE, NULL, NULL);
	rig_fini(&rig);
	return rc;
}

MAY_YIELD static void
client_asks_again_if_another_copy_was_faster(void **state)
{
	for (rival_how = VOS_DTX_PREPARE; rival_how <= VOS_DTX_COMMIT; rival_how++) {
		int rc = carry_out(&(struct obj_body){.judge = judge_with_rival});

		assert_true(daos_rc_is_transient(rc) && daos_rc_is_undone(rc));
	}
}

MAY_YIELD static void
condition_that_does_not_hold_is_told(void **state)
{
	assert_int_equal(carry_out(&(struct obj_body){.judge = judge_missing}), -DER_NONEXIST);
}

/* ---- events while the values are written ---- */

static ult_fn_t meanwhile;

MAY_YIELD static int
judge_large(struct obj_call *call, struct vos_dtx *dtx, uint64_t flags, struct vos_io **ret_io)
{
	static daos_iod_t iod = {.iod_name = {"k", 1, 1}, .iod_type = DAOS_IOD_SINGLE, .iod_size = 64 << 10, .iod_nr = 1};

	return vos_dtx_update_begin(dtx, test_oid(DAOS_OT_MULTI_HASHED, 1), flags, &iod.iod_name, 1, &iod, ret_io);
}

MAY_YIELD static int
fill_large(struct obj_call *call, struct vos_dtx *dtx, struct vos_io *io, uint32_t *ret_csum)
{
	memset(vos_io_sgl(io, 0)->sg_iovs[0].iov_buf, 'v', 64 << 10);
	assert_int_equal(ult_create(NULL, ULT_POOL_IO, meanwhile, call, 0, NULL), 0);
	return vos_dtx_update(dtx, io);
}

MAY_YIELD static int
member_stores(ult_fn_t event)
{
	static struct dtx_gone gone[DTX_GONE_NR];
	static struct dtx_tgt  tgt = {.gone = gone};
	struct ds_pool         pool = {.sp_map_version = 1};
	struct ds_pool_child   child = {.spc_pool = &pool, .spc_dtx = &tgt};
	struct ds_cont_hdl     hdl = {.sch_pool = &child};
	struct obj_hdr         in = {.map_version = 1};
	struct obj_call        call = {.hdl = &hdl, .in = &in, .member = true, .dti = {.hlc = 7}, .epoch = 10};
	struct rig             rig;
	int                    rc;

	rig_init(&rig, RIG_VOLATILE_DATA, &(struct rig_size){.meta_bytes = 8 << 20, .data_bytes = 8 << 20});
	memset(gone, 0, sizeof(gone));
	hdl.sch_vos = rig.cont;
	meanwhile = event;
	rc = obj_carry_out(&call, &(struct obj_body){.judge = judge_large, .fill = fill_large}, VOS_UPDATE_JUDGED, VOS_DTX_PREPARE,
			   NULL, NULL);
	assert_int_equal(vos_dtx_check(rig.cont, &call.dti, NULL), rc == 0 ? VOS_DTX_PREPARED : VOS_DTX_UNKNOWN);
	rig_fini(&rig);
	return rc;
}

static void
nothing_happens(void *arg)
{
}

static void
write_is_aborted(void *arg)
{
	struct obj_call *call = arg;
	struct dtx_tgt  *tgt = call->hdl->sch_pool->spc_dtx;

	for (uint32_t i = 0; i < DTX_GONE_NR; i++)
		tgt->gone[i] = (struct dtx_gone){call->dti, call->epoch};
}

static void
map_changes(void *arg)
{
	((struct obj_call *)arg)->hdl->sch_pool->spc_pool->sp_map_version++;
}

MAY_YIELD static void
member_refuses_a_write_that_was_aborted_meanwhile(void **state)
{
	assert_int_equal(member_stores(nothing_happens), 0);
	assert_int_equal(member_stores(write_is_aborted), -DER_CANCELED);
}

MAY_YIELD static void
member_refuses_a_write_of_an_older_map(void **state)
{
	assert_int_equal(member_stores(map_changes), -DER_STALE);
}

static int
group(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(client_asks_again_if_another_copy_was_faster),
		cmocka_unit_test(condition_that_does_not_hold_is_told),
		cmocka_unit_test(member_refuses_a_write_that_was_aborted_meanwhile),
		cmocka_unit_test(member_refuses_a_write_of_an_older_map),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

int
main(void)
{
	return vos_test_run(group);
}
