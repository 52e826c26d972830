/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Limits of operations and bytes a second, the service's side: it hands out to targets what a container or the pool may use
 * (cont_limit_book()). The other side is cont_tgt_limit.c.
 *
 * Invariants, checked by budget_check_invariants():
 *  1. A budget is a copy of properties. It is made under the service's lock, and dropped after each change of the properties. Each
 *     container, and the pool, has at most one budget.
 *  2. Budgets exist only in the leader's memory. A new leader starts with none.
 * tests/system/test_overload.py sets and changes limits under load.
 */
#define D_LOGFAC LOG_FAC_CONTAINER
#include <daos_errno.h>
#include "base/invariants.h"
#include "base/log.h"
#include "base/prop_table.h"
#include "container/cont_internal.h"
#include "platform/platform.h"

#define IDLE_NS (10 * NSEC_PER_SEC) /**< a budget of which nothing was booked for so long is dropped */

struct budget {
	d_list_t           link; /**< cont_svc.budgets */
	uuid_t             cont; /**< null: of the pool */
	struct cont_limits limits;
	struct cont_ledger ledger;
};

MAY_YIELD int
cont_limits_get(struct rdb_tx *tx, const unsigned char *cont, struct cont_limits *ret_limits)
{
	static const uint32_t types[2][CONT_MEASURE_NR] = {{DAOS_PROP_PO_MAX_IOPS, DAOS_PROP_PO_MAX_BW},
							   {DAOS_PROP_CO_MAX_IOPS, DAOS_PROP_CO_MAX_BW}};
	bool                  of_cont = cont != NULL && !uuid_is_null(cont);
	struct rdb_path       path = of_cont ? cont_props_path(cont) : pool_path("props");
	daos_prop_t          *prop;
	int                   rc = pool_props_get(tx, &path, of_cont, types[of_cont], CONT_MEASURE_NR, &prop);

	if (rc != 0)
		return rc;
	ret_limits->version = hlc_get(dss_hlc(dss_engine()));
	for (int m = 0; m < CONT_MEASURE_NR; m++)
		ret_limits->rates[m] = prop->dpp_entries[m].dpe_val;
	daos_prop_free(prop);
	return 0;
}

static void
budget_free(struct budget *budget)
{
	d_list_del(&budget->link);
	free(budget);
}

static struct budget *
budget_find(struct cont_svc *cs, const uuid_t cont)
{
	uint64_t       now = plat_now_ns();
	struct budget *budget, *tmp;

	D_ASSERT_SYS_XS();
	d_list_for_each_safe(budget, tmp, &cs->budgets, link) {
		if (uuid_compare(budget->cont, cont) == 0)
			return budget;
		if (MAX_OF(budget->ledger.free_ns[CONT_OPS], budget->ledger.free_ns[CONT_BYTES]) + IDLE_NS < now)
			budget_free(budget);
	}
	return NULL;
}

void
cont_budgets_drop(struct cont_svc *cs, const unsigned char *cont)
{
	struct budget *budget, *tmp;

	d_list_for_each_safe(budget, tmp, &cs->budgets, link)
		if (cont == NULL || uuid_compare(budget->cont, cont) == 0)
			budget_free(budget);
}

/** Checks the budget that was just added against the most recent of the other budgets. */
static void
budget_check_invariants(const struct cont_svc *cs, const struct budget *added)
{
	const struct budget *budget;
	uint32_t             nr = 0;

	D_ASSERT_SYS_XS();
	d_list_for_each(budget, &cs->budgets, link) {
		D_ASSERT((uuid_compare(budget->cont, added->cont) == 0) == (budget == added));
		if (++nr == 32)
			break;
	}
}

static void
grant(struct budget *budget, crt_rpc_t *rpc)
{
	const struct cont_limit_ask_in *in = rpc->cr_input;
	struct cont_limit_ask_out      *out = rpc->cr_output;

	D_ASSERT(uuid_compare(budget->cont, in->cont.b) == 0);
	out->limits = budget->limits;
	out->granted = in->wanted;
	out->wait_ns = cont_limit_book(&budget->ledger, &budget->limits, 1, plat_now_ns(), &in->owed, &out->granted);
}

MAY_YIELD static int
grant_first_tx(struct cont_svc *cs, struct rdb_tx *tx, crt_rpc_t *rpc)
{
	const struct cont_limit_ask_in *in = rpc->cr_input;
	struct cont_limits              limits;
	struct budget                  *budget;
	int                             rc = cont_limits_get(tx, in->cont.b, &limits);

	if (rc != 0)
		return rc;
	budget = budget_find(cs, in->cont.b); /* another target may have asked meanwhile */
	if (budget == NULL) {
		budget = calloc(1, sizeof(*budget));
		if (budget == NULL)
			return -DER_NOMEM;
		uuid_copy(budget->cont, in->cont.b);
		budget->limits = limits;
		d_list_add(&budget->link, &cs->budgets);
		D_CHECK_INVARIANTS(budget_check_invariants(cs, budget));
	}
	grant(budget, rpc);
	return 0;
}

MAY_YIELD int
cont_op_limit_ask(struct pool_svc *svc, crt_rpc_t *rpc)
{
	const struct cont_limit_ask_in *in = rpc->cr_input;
	struct budget                  *budget;
	struct rdb_tx                  *tx;
	int                             rc;

	if (rpc->cr_ep.ep_rank == CRT_NO_RANK)
		return -DER_NO_PERM;
	budget = budget_find(svc->ps_cont, in->cont.b);
	if (budget != NULL) {
		grant(budget, rpc);
		return 0;
	}
	rc = pool_tx_begin(svc, false, &tx);
	return rc != 0 ? rc : pool_tx_end(svc, tx, false, grant_first_tx(svc->ps_cont, tx, rpc));
}

MAY_YIELD int
cont_limits_changed(struct pool_svc *svc, const unsigned char *cont)
{
	static const uuid_t of_pool;
	struct cont_limits  limits;
	struct rdb_tx      *tx;
	int                 rc;

	if (cont == NULL)
		cont = of_pool;
	cont_budgets_drop(svc->ps_cont, cont);
	rc = pool_tx_begin(svc, false, &tx);
	if (rc == 0)
		rc = pool_tx_end(svc, tx, false, cont_limits_get(tx, cont, &limits));
	if (rc != 0)
		return rc;
	rc = cont_tgts_limits(svc, cont, &limits);
	if (rc != 0)
		D_WARN("pool " DF_UUID ": not all engines were notified of a new limit: " DF_RC
		       "; they learn it with the next container handle that they fetch",
		       DP_UUID(svc->ps_rsvc.rs_uuid), DP_RC(rc));
	return 0;
}
