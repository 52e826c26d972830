/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "sim_load.h"

#include <daos_errno.h>
#include <stdlib.h>
#include <string.h>

#define MUST(call) must(call, #call)
#define OID_FIRST  100

struct load_caller {
	struct load        *load;
	struct psim_thread *thread;
	uint64_t            key, written_nr; /**< the latter is in each word of its value */
	uint64_t            call_nr, longest_ns;
	daos_handle_t       coh, oh;
	uint64_t           *buf;
};

static struct load *load_of[SIM_CLIENT_MAX];

static void
must(int rc, const char *what)
{
	SIM_CHECK(rc == 0, "%s: " DF_RC, what, DP_RC(rc));
}

/* ---- a caller ---- */

static int
move_value(struct load_caller *c, daos_handle_t th, bool writes)
{
	daos_iod_t  iod = {.iod_type = DAOS_IOD_SINGLE, .iod_size = c->load->value_bytes, .iod_nr = 1};
	d_iov_t     dkey, iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	d_iov_set(&dkey, &c->key, sizeof(c->key));
	d_iov_set(&iod.iod_name, "a", 1);
	d_iov_set(&iov, c->buf, c->load->value_bytes);
	return writes ? daos_obj_update(c->oh, th, 0, &dkey, 1, &iod, &sgl, NULL)
		      : daos_obj_fetch(c->oh, th, 0, &dkey, 1, &iod, &sgl, NULL, NULL);
}

static void
write_value(struct load_caller *c)
{
	daos_handle_t th = DAOS_TX_NONE;

	c->written_nr++;
	c->key += c->load->roams ? c->load->caller_nr : 0;
	for (uint32_t i = 0; i < c->load->value_bytes / sizeof(*c->buf); i++)
		c->buf[i] = c->written_nr;
	if (c->load->kind == LOAD_COMMITS)
		MUST(daos_tx_open(c->coh, &th, 0, NULL));
	MUST(move_value(c, th, true));
	if (c->load->kind != LOAD_COMMITS)
		return;
	MUST(daos_tx_commit(th, NULL));
	MUST(daos_tx_close(th, NULL));
}

static void
read_value(struct load_caller *c)
{
	uint32_t last = c->load->value_bytes / sizeof(*c->buf) - 1;

	c->buf[0] = c->buf[last] = 0;
	MUST(move_value(c, DAOS_TX_NONE, false));
	SIM_CHECK(c->buf[0] == c->written_nr && c->buf[last] == c->written_nr, "write %lu is lost: a reader finds %lu",
		  (unsigned long)c->written_nr, (unsigned long)c->buf[0]);
}

static void
call_until_stopped(struct load_caller *c)
{
	struct load *load = c->load;

	write_value(c);
	load->ready_nr++;
	while (!load->goes)
		psim_park();
	while (!load->stops) {
		uint64_t begin_ns = psim_now();

		if (load->kind == LOAD_READS || (load->kind == LOAD_MIXED && psim_below(16) != 0))
			read_value(c);
		else
			write_value(c);
		c->call_nr++;
		c->longest_ns = MAX_OF(c->longest_ns, psim_now() - begin_ns);
	}
	read_value(c);
}

static void
caller_main(void *arg)
{
	struct load_caller *c = arg;
	struct load        *load = c->load;
	struct client      *cl = load->own_clients ? sim_client_create(load->user) : load->sc->cl;
	daos_obj_id_t       oid = {.lo = OID_FIRST + load->id};
	daos_handle_t       poh = load->poh;

	c->thread = psim_self();
	c->coh = load->coh;
	c->buf = malloc(load->value_bytes);
	client_set_current(cl);
	if (load->own_clients) {
		MUST(daos_pool_global2local(load->pool_glob, &poh));
		MUST(daos_cont_global2local(poh, load->cont_glob, &c->coh));
	}
	MUST(daos_obj_generate_oid(c->coh, &oid, DAOS_OT_MULTI_HASHED, load->oclass, 0, 0));
	MUST(daos_obj_open(c->coh, oid, DAOS_OO_RW, &c->oh, NULL));
	call_until_stopped(c);
	MUST(daos_obj_close(c->oh, NULL));
	if (load->own_clients) {
		MUST(daos_cont_close(c->coh, NULL));
		MUST(daos_pool_disconnect(poh, NULL));
	}
	client_set_current(NULL);
	if (load->own_clients)
		client_destroy(cl);
	free(c->buf);
	load->ended_nr++;
}

/* ---- its process ---- */

static void
share(int (*local2global)(daos_handle_t hdl, d_iov_t *glob), daos_handle_t hdl, d_iov_t *glob)
{
	*glob = (d_iov_t){0};
	MUST(local2global(hdl, glob));
	d_iov_set(glob, malloc(glob->iov_buf_len), glob->iov_buf_len);
	MUST(local2global(hdl, glob));
}

static void
load_main(struct sim_client *sc)
{
	struct load *load = load_of[sc->idx];

	MUST(daos_pool_connect("pool", NULL, DAOS_PC_RW, &load->poh, NULL, NULL));
	MUST(daos_cont_open(load->poh, load->cont, DAOS_COO_RW, &load->coh, NULL, NULL));
	share(daos_pool_local2global, load->poh, &load->pool_glob);
	share(daos_cont_local2global, load->coh, &load->cont_glob);
	for (uint32_t i = 0; i < load->caller_nr; i++) {
		load->callers[i] = (struct load_caller){.load = load, .key = i};
		psim_node_thread(sc->node, "caller", caller_main, &load->callers[i]);
	}
	while (load->ended_nr < load->caller_nr)
		psim_sleep_ns(50 * SIM_MS);
	free(load->pool_glob.iov_buf);
	free(load->cont_glob.iov_buf);
	MUST(daos_cont_close(load->coh, NULL));
	MUST(daos_pool_disconnect(load->poh, NULL));
}

/* ---- for the director ---- */

static struct sim_client *
process_of(const char *user)
{
	for (uint32_t i = 0; i < sim.opts.client_nr; i++) {
		if (sim.clients[i].running)
			continue;
		sim.clients[i].user = user;
		return &sim.clients[i];
	}
	sim_fail("all %u processes of clients run", sim.opts.client_nr);
}

static void
await_end(const struct sim_client *sc)
{
	uint64_t until = psim_now() + 3600 * SIM_SEC;

	while (sc->running) {
		SIM_CHECK(psim_now() < until, "calls of client %u do not end", sc->idx);
		psim_sleep_ns(10 * SIM_MS);
	}
}

void
load_start(struct load *loads, uint32_t nr)
{
	static uint32_t id;

	for (struct load *load = loads; load < loads + nr; load++) {
		load->id = id++;
		load->callers = psim_world_alloc(load->caller_nr * sizeof(*load->callers));
		load->sc = process_of(load->user);
		load_of[load->sc->idx] = load;
		sim_client_start(load->sc, load_main);
		while (load->ready_nr < load->caller_nr)
			psim_sleep_ns(10 * SIM_MS);
	}
	for (struct load *load = loads; load < loads + nr; load++) {
		load->goes = true;
		for (uint32_t i = 0; i < load->caller_nr; i++)
			psim_unpark(load->callers[i].thread);
	}
}

void
load_mark(struct load *loads, uint32_t nr)
{
	for (struct load *load = loads; load < loads + nr; load++)
		for (uint32_t i = 0; i < load->caller_nr; i++)
			load->callers[i].call_nr = load->callers[i].longest_ns = 0;
}

struct load_tally
load_tally(const struct load *loads, uint32_t nr)
{
	struct load_tally tally = {.fewest = UINT64_MAX};

	for (const struct load *load = loads; load < loads + nr; load++) {
		for (const struct load_caller *c = load->callers; c < load->callers + load->caller_nr; c++) {
			tally.call_nr += c->call_nr;
			tally.fewest = MIN_OF(tally.fewest, c->call_nr);
			tally.most = MAX_OF(tally.most, c->call_nr);
			tally.longest_ns = MAX_OF(tally.longest_ns, c->longest_ns);
		}
	}
	return tally;
}

void
load_stop(struct load *loads, uint32_t nr)
{
	for (uint32_t i = 0; i < nr; i++)
		loads[i].stops = true;
	for (uint32_t i = 0; i < nr; i++) {
		await_end(loads[i].sc);
		psim_world_free(loads[i].callers);
	}
}

static const char *setting_cont, *setting_props;

static void
set_main(struct sim_client *sc)
{
	daos_prop_t  *prop = NULL;
	daos_handle_t poh, coh;
	int           rc;

	if (setting_props != NULL)
		MUST(daos_prop_from_str(setting_props, strlen(setting_props), &prop));
	MUST(daos_pool_connect("pool", NULL, DAOS_PC_RW, &poh, NULL, NULL));
	rc = daos_cont_create_with_label(poh, setting_cont, prop, NULL, NULL);
	if (rc == -DER_EXIST) {
		MUST(daos_cont_open(poh, setting_cont, DAOS_COO_RW, &coh, NULL, NULL));
		MUST(daos_cont_set_prop(coh, prop, NULL));
		rc = daos_cont_close(coh, NULL);
	}
	MUST(rc);
	MUST(daos_pool_disconnect(poh, NULL));
	daos_prop_free(prop);
}

void
load_cont_set(const char *cont, const char *props)
{
	struct sim_client *sc = process_of(NULL);

	setting_cont = cont;
	setting_props = props;
	sim_client_start(sc, set_main);
	await_end(sc);
}
