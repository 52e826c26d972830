/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A target that has just become a group's leader gets a change twice at once: from the client, and from the leader before it,
 * whose values were still on their way. The client must not take what VOS says of the id for a condition that does not hold.
 */
#include "../vos/vos_test_util.h"
#include "base/errno_map.h"
#include "object/obj_server.h"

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

static int
group(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(client_asks_again_if_another_copy_was_faster),
		cmocka_unit_test(condition_that_does_not_hold_is_told),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

int
main(void)
{
	return vos_test_run(group);
}
