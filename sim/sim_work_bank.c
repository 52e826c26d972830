/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Accounts in one object, spread over its groups, that all clients move money between, in transactions. Whoever reads all of them
 * in one transaction finds as much as there ever was, whatever fails in between. An account without a value has START.
 * The history of all transactions is strictly serializable (sim_serial.c).
 */
#include "sim.h"

#include <daos_errno.h>
#include "sim_serial.h"

#define ACCOUNT_NR SIM_SERIAL_KEY_NR
#define START      1000
#define BANK_LO    0xba4bull
#define DAWDLE_NS  (100 * SIM_MS)

struct account {
	int64_t  money;
	uint64_t writer;
};

/** One try of a transaction. */
struct visit {
	daos_handle_t oh, th;
	uint32_t      nr;                /**< in the history */
	uint32_t      order[ACCOUNT_NR]; /**< it uses the first ones */
};

static int
account_io(const struct visit *v, uint32_t i, struct account *account, bool write)
{
	char        name[16];
	daos_key_t  dkey;
	daos_iod_t  iod = {.iod_type = DAOS_IOD_SINGLE, .iod_size = sizeof(*account), .iod_nr = 1};
	d_iov_t     iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	int         rc;

	d_iov_set(&dkey, name, snprintf(name, sizeof(name), "account %u", i));
	d_iov_set(&iod.iod_name, "money", 5);
	d_iov_set(&iov, account, sizeof(*account));
	if (write)
		return daos_obj_update(v->oh, v->th, 0, &dkey, 1, &iod, &sgl, NULL);
	rc = daos_obj_fetch(v->oh, v->th, 0, &dkey, 1, &iod, &sgl, NULL, NULL);
	if (rc == 0 && iod.iod_size == 0)
		*account = (struct account){.money = START};
	return rc;
}

/** Its first @nr accounts. Some take their time, so that whole transactions of others fall between two reads. */
static int
accounts_read(const struct visit *v, uint32_t nr, struct account *accounts)
{
	for (uint32_t i = 0; i < nr; i++) {
		int rc = account_io(v, v->order[i], &accounts[i], false);

		if (rc != 0)
			return rc;
		sim_serial_read(v->nr, v->order[i], (uint32_t)accounts[i].writer);
		sim_log("transaction %u: account %u has %ld, of %u", v->nr, v->order[i], (long)accounts[i].money,
			(unsigned)accounts[i].writer);
		if (nr < ACCOUNT_NR && psim_below(4) == 0)
			psim_sleep_ns(psim_delay(DAWDLE_NS));
	}
	return 0;
}

/** Between two accounts, or nothing with one; it may read one more than it writes. */
static int
transfer(const struct visit *v)
{
	struct account accounts[3] = {0};
	uint32_t       nr = psim_below(4) == 0 ? 1 : 2;
	int64_t        sum = nr == 1 ? 0 : (int64_t)psim_below(50);
	int            rc = accounts_read(v, nr + (psim_below(3) == 0), accounts);

	for (uint32_t i = 0; i < nr && rc == 0; i++) {
		accounts[i] = (struct account){accounts[i].money + (i == 0 ? -sum : sum), v->nr};
		sim_serial_write(v->nr, v->order[i]);
		rc = account_io(v, v->order[i], &accounts[i], true);
	}
	return rc;
}

static int
glance(const struct visit *v)
{
	struct account accounts[3];

	return accounts_read(v, psim_between(1, ARRAY_NR(accounts)), accounts);
}

/** Reads show one moment, also if the commit fails. */
static int
count(const struct visit *v)
{
	struct account accounts[ACCOUNT_NR];
	int64_t        sum = 0;
	int            rc = accounts_read(v, ACCOUNT_NR, accounts);

	for (uint32_t i = 0; i < ACCOUNT_NR && rc == 0; i++)
		sum += accounts[i].money;
	SIM_CHECK(rc != 0 || sum == (int64_t)ACCOUNT_NR * START, "transaction %u counts %ld, there is %d", v->nr, (long)sum,
		  (int)ACCOUNT_NR * START);
	return rc;
}

static const struct errand {
	const char *name;
	int (*run)(const struct visit *v);
	uint64_t flags;
} errands[] = {
	{"counting all money", count, DAOS_TF_RDONLY},
	{"reading some accounts", glance, DAOS_TF_RDONLY},
	{"moving money", transfer},
	{"moving money", transfer},
	{"moving money", transfer},
};

static int
errand_try(const struct errand *errand, daos_handle_t oh, daos_handle_t th)
{
	struct visit v = {oh, th, sim_serial_begin()};
	int          rc;

	for (uint32_t i = 0; i < ACCOUNT_NR; i++) {
		uint32_t other = psim_below(i + 1);

		v.order[i] = v.order[other];
		v.order[other] = i;
	}
	rc = errand->run(&v);
	if (rc == 0)
		rc = daos_tx_commit(th, NULL);
	if (rc == 0)
		sim_serial_committed(v.nr);
	else if (rc == -DER_TX_RESTART)
		sim_serial_refused(v.nr);
	sim_log("transaction %u ends: %d", v.nr, rc);
	return rc;
}

/** One transaction, begun again as long as others are in its way and there is time. */
static void
transact(struct sim_worker *w, daos_handle_t oh, const struct errand *errand)
{
	daos_handle_t th;
	int           rc = daos_tx_open(w->coh, &th, errand->flags, NULL);

	if (rc == -DER_NO_HDL && sim_fault_ruins()) /* The worker has given up opening its container. */
		return;
	SIM_CHECK(rc == 0, "a transaction cannot be opened: " DF_RC, DP_RC(rc));
	do {
		sim_call_begin(w, errand->name);
		rc = errand_try(errand, oh, th);
		(void)sim_call_end(w, rc, -DER_TX_RESTART);
	} while (rc == -DER_TX_RESTART && daos_tx_restart(th, NULL) == 0 && !sim_work_over(w));
	(void)daos_tx_close(th, NULL);
}

static daos_handle_t
bank_open(struct sim_worker *w)
{
	daos_obj_id_t oid = {.lo = BANK_LO};
	daos_handle_t oh = DAOS_HDL_INVAL;

	SIM_RETRY(w, "making an object ID", daos_obj_generate_oid(w->coh, &oid, 0, sim_oclass(), 0, 0));
	SIM_RETRY(w, "opening an object", daos_obj_open(w->coh, oid, DAOS_OO_RW, &oh, NULL));
	return oh;
}

static void
bank_run(struct sim_worker *w)
{
	daos_handle_t oh = bank_open(w);

	while (!sim_work_over(w))
		transact(w, oh, &errands[psim_below(ARRAY_NR(errands))]);
	(void)daos_obj_close(oh, NULL);
}

static void
bank_verify(struct sim_worker *w)
{
	daos_handle_t oh = bank_open(w);

	transact(w, oh, &errands[0]);
	sim_serial_check();
	(void)daos_obj_close(oh, NULL);
}

const struct sim_work sim_work_bank = {.name = "bank", .run = bank_run, .verify = bank_verify, .think_ns = 200 * SIM_MS};
