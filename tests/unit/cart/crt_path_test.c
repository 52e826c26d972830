/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What other threads learn about a probed path. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>
#include "cart/crt_path_internal.h"
#include "crt_test_util.h"
#include "platform/platform.h"

static void
ignore(void *arg)
{
}

static void
the_first_reply_ends_a_suspicion(void **state)
{
	uint64_t       end_ns = plat_now_ns() + 60 * NSEC_PER_SEC;
	struct t_world w;
	struct t_node *witness = &w.srv[0];

	t_world_start(&w, 2, 1, 0);
	crt_paths_enable(witness->crt, &(struct crt_path_config){UINT64_MAX, UINT64_MAX, UINT32_MAX, ignore});
	crt_path_test(witness->ctx[0], &(crt_endpoint_t){.ep_rank = 1});
	while (!crt_rank_is_suspect(witness->crt, 1)) { /* Rank 1 pauses. */
		(void)!crt_progress(witness->ctx[0], 10000);
		assert_true(plat_now_ns() < end_ns);
	}
	while (crt_path_is_late(crt_path_to_rank(witness->ctx[0], 1))) {
		t_pump(&w);
		assert_true(plat_now_ns() < end_ns);
	}
	assert_false(crt_rank_is_suspect(witness->crt, 1));
	t_world_stop(&w);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(the_first_reply_ends_a_suspicion)};

	t_provider = "self";
	return cmocka_run_group_tests_name("cart/path", tests, NULL, NULL);
}
