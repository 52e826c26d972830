/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** daos pool autotest: does a pool do what it is for? Each step writes, reads or removes, and says how fast. */
#include <daos_kv.h>
#include <stdlib.h>
#include <string.h>

#include "base/util.h"
#include "cli/cli_number.h"
#include "control/daos/daos_pool_cmd.h"
#include "platform/platform.h"

#define AT_ONCE     64
#define SMALL_BYTES 128u
#define PAGE_BYTES  4096u
#define LARGE_BYTES (1u << 20)
#define DEADLINE_S  10u
#define KEY_BYTES   512u /* of metadata, about */
#define FREE_SHARE  16u  /* the values of a step take this part of the free space, and their replicas as much again */

/** A request under way, with its memory. */
struct slot {
	daos_event_t ev;
	bool         busy;
	uint64_t     nr;
	char         key[32];
	daos_size_t  bytes;
	char        *buf;
};

struct autotest {
	struct cli   *cli;
	daos_handle_t eq, oh;
	struct slot   slots[AT_ONCE];
	uint64_t      deadline_ns; /* of a step that writes */
	uint64_t      written_nr;  /* what the step before wrote */
	uint32_t      bytes;       /* of its values */
	uint64_t      done_nr;     /* of this step; 0: nothing to count */
	char          comment[128];
	json_t       *steps;
	char          cont[DAOS_UUID_STR_SIZE]; /* the container that this run has created; "": none */
};

/* ---- values: known from their number ---- */

static void
value_fill(char *buf, uint32_t bytes, uint64_t nr)
{
	for (uint32_t i = 0; i + sizeof(nr) <= bytes; i += sizeof(nr)) {
		uint64_t word = nr * 0x9e3779b97f4a7c15ull + i;

		memcpy(buf + i, &word, sizeof(word));
	}
}

static bool
value_is(const char *buf, uint32_t bytes, uint64_t nr)
{
	for (uint32_t i = 0; i + sizeof(nr) <= bytes; i += sizeof(nr)) {
		uint64_t word = nr * 0x9e3779b97f4a7c15ull + i, have;

		memcpy(&have, buf + i, sizeof(have));
		if (have != word)
			return false;
	}
	return true;
}

/* ---- many requests at a time ---- */

/** One that ended; checks what it read. */
static int
reap(struct autotest *t, bool reads)
{
	daos_event_t *ev;
	struct slot  *s;
	int           nr = daos_eq_poll(t->eq, 1, DAOS_EQ_WAIT, 1, &ev);

	if (nr <= 0)
		return nr < 0 ? nr : -DER_TIMEDOUT;
	s = CONTAINER_OF(ev, struct slot, ev);
	s->busy = false;
	if (ev->ev_error != 0)
		return ev->ev_error;
	t->done_nr++;
	if (reads && (s->bytes != t->bytes || !value_is(s->buf, t->bytes, s->nr))) {
		snprintf(t->comment, sizeof(t->comment), "the value of key %s differs from the value that was written", s->key);
		return -DER_MISMATCH;
	}
	return 0;
}

static int
start(struct autotest *t, struct slot *s, uint64_t nr, bool reads)
{
	s->nr = nr;
	s->bytes = t->bytes;
	snprintf(s->key, sizeof(s->key), "%llu", (unsigned long long)nr);
	if (!reads)
		value_fill(s->buf, t->bytes, nr);
	s->busy = true;
	return reads ? daos_kv_get(t->oh, DAOS_TX_NONE, 0, s->key, &s->bytes, s->buf, &s->ev)
		     : daos_kv_put(t->oh, DAOS_TX_NONE, 0, s->key, t->bytes, s->buf, &s->ev);
}

static struct slot *
free_slot(struct autotest *t)
{
	for (unsigned i = 0; i < AT_ONCE; i++)
		if (!t->slots[i].busy)
			return &t->slots[i];
	return NULL;
}

/** Write until @nr or the deadline, or read what was written. */
static int
run_many(struct autotest *t, uint64_t nr, bool reads)
{
	uint64_t     i = 0;
	struct slot *s;
	int          rc = 0, err;

	while (rc == 0 && i < nr && (reads || plat_now_ns() < t->deadline_ns)) {
		s = free_slot(t);
		rc = s == NULL ? reap(t, reads) : start(t, s, i++, reads);
	}
	for (unsigned k = 0; k < AT_ONCE; k++)
		while (t->slots[k].busy) {
			err = reap(t, reads);
			rc = rc != 0 ? rc : err;
			if (err == -DER_TIMEDOUT)
				return rc;
		}
	if (!reads)
		t->written_nr = i;
	return rc;
}

/* ---- steps ---- */

static int
step_create(struct autotest *t)
{
	struct daos_cli *s = t->cli->data;
	char             label[64];
	uuid_t           uuid;
	int              rc;

	snprintf(label, sizeof(label), "autotest_cont_%08x", (unsigned)plat_random());
	rc = daos_cont_create_with_label(s->poh, label, NULL, &uuid, NULL);
	if (rc == 0)
		uuid_unparse_lower(uuid, t->cont);
	return rc;
}

static int
step_open(struct autotest *t)
{
	struct daos_cli *s = t->cli->data;

	return daos_cont_open(s->poh, t->cont, DAOS_COO_RW, &s->coh, NULL, NULL);
}

static int
step_layouts(struct autotest *t)
{
	struct daos_cli *s = t->cli->data;
	daos_handle_t    oh;
	int              rc = 0;

	for (uint64_t i = 0; rc == 0 && i < 100000 && plat_now_ns() < t->deadline_ns; i++, t->done_nr++) {
		daos_obj_id_t oid = {.lo = i + 1};

		rc = daos_obj_generate_oid(s->coh, &oid, 0, OC_UNKNOWN, 0, 0);
		if (rc == 0)
			rc = daos_obj_open(s->coh, oid, DAOS_OO_RW, &oh, NULL);
		if (rc == 0)
			rc = daos_obj_close(oh, NULL);
	}
	return rc;
}

/** Lowers @nr, so that the test does not fill a pool that others use. */
static int
limit_by_space(daos_handle_t poh, uint32_t bytes, uint64_t *nr)
{
	daos_pool_info_t         info = {.pi_bits = DPI_SPACE};
	const struct daos_space *space = &info.pi_space.ps_space;
	int                      rc = daos_pool_query(poh, NULL, &info, NULL, NULL);
	bool                     is_data = bytes >= PAGE_BYTES && space->s_total[DAOS_MEDIA_NVME] > 0;
	uint64_t                 fit_nr = space->s_free[DAOS_MEDIA_SCM] / (KEY_BYTES + (is_data ? 0 : bytes));

	if (is_data)
		fit_nr = MIN_OF(fit_nr, space->s_free[DAOS_MEDIA_NVME] / bytes);
	*nr = MIN_OF(*nr, fit_nr / FREE_SHARE + 1);
	return rc;
}

/** A store of its own for each size. */
static int
put(struct autotest *t, uint32_t bytes, uint64_t nr)
{
	struct daos_cli *s = t->cli->data;
	daos_obj_id_t    oid = {.lo = bytes};
	int              rc = daos_obj_generate_oid(s->coh, &oid, DAOS_OT_KV_HASHED, OC_UNKNOWN, 0, 0);

	t->bytes = bytes;
	if (rc == 0)
		rc = limit_by_space(s->poh, bytes, &nr);
	if (rc == 0)
		rc = daos_kv_open(s->coh, oid, DAOS_OO_RW, &t->oh, NULL);
	return rc == 0 ? run_many(t, nr, false) : rc;
}

static int
step_put_small(struct autotest *t)
{
	return put(t, SMALL_BYTES, 1000000);
}

static int
step_put_page(struct autotest *t)
{
	return put(t, PAGE_BYTES, 100000);
}

static int
step_put_large(struct autotest *t)
{
	return put(t, LARGE_BYTES, 100);
}

static int
step_get(struct autotest *t)
{
	return run_many(t, t->written_nr, true);
}

static int
step_punch(struct autotest *t)
{
	int rc = daos_kv_destroy(t->oh, DAOS_TX_NONE, NULL), err = daos_kv_close(t->oh, NULL);

	t->oh = DAOS_HDL_INVAL;
	return rc != 0 ? rc : err;
}

static int
step_close(struct autotest *t)
{
	struct daos_cli *s = t->cli->data;
	int              rc = daos_cont_close(s->coh, NULL);

	s->coh = DAOS_HDL_INVAL;
	return rc;
}

static int
step_destroy(struct autotest *t)
{
	struct daos_cli *s = t->cli->data;

	return t->cont[0] == '\0' ? 0 : daos_cont_destroy(s->poh, t->cont, 1, NULL);
}

static const struct step {
	int         id;
	const char *op;
	int (*run)(struct autotest *t);
	bool big;    /* left out with --skip-big */
	bool always; /* also when a step before failed */
} steps[] = {{2, "Creating container", step_create},
	     {3, "Opening container", step_open},
	     {10, "Generating object layouts", step_layouts},
	     {20, "Inserting 128B values", step_put_small},
	     {21, "Reading 128B values back", step_get},
	     {23, "Punching object", step_punch},
	     {24, "Inserting 4KB values", step_put_page},
	     {25, "Reading 4KB values back", step_get},
	     {27, "Punching object", step_punch},
	     {28, "Inserting 1MB values", step_put_large, true},
	     {29, "Reading 1MB values back", step_get, true},
	     {31, "Punching object", step_punch, true},
	     {96, "Closing container", step_close, false, true},
	     {97, "Destroying container", step_destroy, false, true}};

static void
report(struct autotest *t, const struct step *step, const char *status, double seconds)
{
	if (t->comment[0] == '\0' && t->done_nr > 0 && seconds > 0)
		snprintf(t->comment, sizeof(t->comment), "%.0f per second", (double)t->done_nr / seconds);
	if (!t->cli->json)
		printf("%3d  %-26s %-6s %9.3f  %s\n", step->id, step->op, status, seconds, t->comment);
	fflush(stdout);
	json_array_append_new(t->steps,
			      json_pack("{s:i, s:s, s:s, s:f, s:I, s:s}", "step", step->id, "operation", step->op, "status", status,
					"seconds", seconds, "done", (json_int_t)t->done_nr, "comment", t->comment));
}

static int
run_steps(struct autotest *t, uint64_t limit_s)
{
	int failed = 0;

	if (!t->cli->json)
		printf("Step Operation                  Status Time(sec)  Comment\n");
	for (unsigned i = 0; i < ARRAY_NR(steps); i++) {
		const struct step *step = &steps[i];
		uint64_t           begin_ns = plat_now_ns();
		int                rc;

		t->comment[0] = '\0';
		t->done_nr = 0;
		t->deadline_ns = begin_ns + limit_s * NSEC_PER_SEC;
		if ((failed > 0 && !step->always) || (step->big && cli_has(t->cli, "skip-big"))) {
			report(t, step, "SKIP", 0);
			continue;
		}
		rc = step->run(t);
		if (rc != 0 && t->comment[0] == '\0')
			snprintf(t->comment, sizeof(t->comment), "%s (%s)", d_errdesc(rc), d_errstr(rc));
		failed += rc != 0;
		report(t, step, rc == 0 ? "PASS" : "FAIL", (double)(plat_now_ns() - begin_ns) / NSEC_PER_SEC);
	}
	return failed;
}

static int
prepare(struct autotest *t)
{
	int rc = daos_eq_create(&t->eq);

	for (unsigned i = 0; rc == 0 && i < AT_ONCE; i++) {
		t->slots[i].buf = malloc(LARGE_BYTES);
		rc = t->slots[i].buf == NULL ? -DER_NOMEM : daos_event_init(&t->slots[i].ev, t->eq, NULL);
	}
	return rc;
}

int
pool_run_autotest(struct cli *cli)
{
	uint32_t        limit_s = DEADLINE_S;
	struct autotest t = {.cli = cli, .steps = json_array()};
	int             failed, err, rc = cli_get_period(cli, "deadline-limit", 1, UINT32_MAX, &limit_s);

	if (rc != CLI_OK) {
		json_decref(t.steps);
		return rc;
	}
	rc = daos_cli_open(cli, WANT_POOL, DAOS_PC_RW, 0);
	if (rc == CLI_OK && (err = prepare(&t)) != 0)
		rc = daos_cli_error(cli, "start of", "the test", err);
	if (rc == CLI_OK) {
		failed = run_steps(&t, limit_s);
		if (cli->json)
			cli_json_out(cli, json_incref(t.steps), failed > 0 ? "some steps failed" : NULL,
				     failed > 0 ? -DER_MISC : 0);
		else
			printf(failed > 0 ? "\nSome steps failed.\n" : "\nAll steps passed.\n");
		rc = failed > 0 ? CLI_FAILED : CLI_OK;
	}
	json_decref(t.steps);
	for (unsigned i = 0; i < AT_ONCE; i++) {
		if (t.slots[i].buf != NULL)
			(void)!daos_event_fini(&t.slots[i].ev);
		free(t.slots[i].buf);
	}
	if (daos_handle_is_valid(t.eq))
		(void)!daos_eq_destroy(t.eq, 0);
	daos_cli_close(cli);
	return rc;
}
