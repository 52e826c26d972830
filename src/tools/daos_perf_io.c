/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What the commands of daos_perf do: up to -C calls under way, each with a buffer of one stride. */
#include <inttypes.h>
#include <stdckdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "platform/platform.h"
#include "tools/daos_perf.h"
#include "tools/daos_perf_pattern.h"
#include "tools/tool_args.h"

#define KEY_BYTES 32

/** A stride: where it is. */
struct place {
	uint64_t obj, dkey, akey, recx;
};

/** A call under way, and the memory that it uses. */
struct call {
	daos_event_t event; /* first: a completed event is its call */
	struct place place;
	char         dkey_text[KEY_BYTES], akey_text[KEY_BYTES];
	daos_key_t   dkey;
	daos_iod_t   iod;
	daos_recx_t  recx;
	d_iov_t      iov;
	d_sg_list_t  sgl;
	uint8_t     *buf;
	uint64_t     begin_ns;
};

struct perf_io {
	const struct daos_perf_opts *opts;
	daos_handle_t               *ohs;   /* [obj_nr] */
	uint64_t                    *order; /* [recx_nr] */
	uint64_t                     open_nr;
	struct call                 *calls; /* [call_nr] */
	uint32_t                     call_nr, event_nr;
	daos_handle_t                queue;
	struct perf_pattern          pattern;
	/* the running command */
	const struct perf_cmd *cmd;
	struct perf_sum       *sum;
	bool                   update, verify;
};

/* ---- one call ---- */

static struct place
place_of(const struct perf_io *io, uint64_t op)
{
	const struct daos_perf_opts *o = io->opts;
	struct place                 p;
	uint64_t                     dkeys;

	p.obj = op % o->obj_nr;
	op /= o->obj_nr;
	p.recx = io->order[op % o->recx_nr];
	op /= o->recx_nr;
	p.akey = op % o->akey_nr;
	dkeys = op / o->akey_nr;
	p.dkey = io->cmd->new_keys ? dkeys : dkeys % o->dkey_nr;
	return p;
}

/** Single values of one akey are all the same: whichever came last is right. */
static uint64_t
place_id(const struct perf_io *io, const struct place *p)
{
	return perf_mix(perf_mix(perf_mix(p->obj) + p->dkey) + p->akey) + (io->opts->array ? p->recx : 0);
}

static void
call_prepare(struct perf_io *io, struct call *call, uint64_t op)
{
	const struct perf_cmd *cmd = io->cmd;
	bool                   array = io->opts->array;
	struct place          *p = &call->place;
	/* A fetched value may be longer than what this command would write. */
	uint64_t room = io->update || array ? cmd->size : io->opts->stride_bytes;

	*p = place_of(io, op);
	d_iov_set(&call->dkey, call->dkey_text, snprintf(call->dkey_text, KEY_BYTES, "dkey-%" PRIu64, p->dkey));
	call->iod = (daos_iod_t){.iod_type = array ? DAOS_IOD_ARRAY : DAOS_IOD_SINGLE,
				 .iod_size = array ? 1 : room,
				 .iod_nr = 1,
				 .iod_recxs = array ? &call->recx : NULL};
	d_iov_set(&call->iod.iod_name, call->akey_text, snprintf(call->akey_text, KEY_BYTES, "akey-%" PRIu64, p->akey));
	call->recx = (daos_recx_t){p->recx * io->opts->stride_bytes + cmd->off, cmd->size};
	d_iov_set(&call->iov, call->buf, room);
	call->sgl = (d_sg_list_t){.sg_nr = 1, .sg_iovs = &call->iov};
	if (io->update)
		perf_pattern_mark(&io->pattern, place_id(io, p), cmd->off, cmd->size, call->buf);
	else if (io->verify)
		memset(call->buf, 0, room);
	if (cmd->verbose)
		printf("%s object=%" PRIu64 " dkey=%s akey=%s\n", io->update ? "Update" : "Fetch ", p->obj, call->dkey_text,
		       call->akey_text);
}

static int
call_start(struct perf_io *io, struct call *call, uint64_t op)
{
	daos_event_t *event = io->event_nr > 0 ? &call->event : NULL;
	daos_handle_t oh;

	call_prepare(io, call, op);
	oh = io->ohs[call->place.obj];
	call->begin_ns = plat_now_ns();
	return io->update ? daos_obj_update(oh, DAOS_TX_NONE, 0, &call->dkey, 1, &call->iod, &call->sgl, event)
			  : daos_obj_fetch(oh, DAOS_TX_NONE, 0, &call->dkey, 1, &call->iod, &call->sgl, NULL, event);
}

static int
value_check(const struct perf_io *io, const struct call *call)
{
	const struct perf_cmd *cmd = io->cmd;
	uint64_t               bad = perf_pattern_differs(&io->pattern, place_id(io, &call->place), cmd->off, cmd->size, call->buf);

	if (bad == cmd->size && call->iod.iod_size > 0)
		return 0;
	tool_say("object %" PRIu64 ", %s, %s, extent %" PRIu64 ": %s %" PRIu64, call->place.obj, call->dkey_text, call->akey_text,
		 call->place.recx,
		 call->iod.iod_size == 0 ? "nothing there, expected bytes from" : "not what was written, from byte",
		 cmd->off + bad % cmd->size);
	return -DER_CSUM;
}

static int
call_end(struct perf_io *io, const struct call *call, int rc)
{
	io->sum->latency_ns += plat_now_ns() - call->begin_ns;
	io->sum->op_nr++;
	io->sum->bytes += io->update || io->opts->array ? io->cmd->size : call->iod.iod_size;
	return rc == 0 && io->verify ? value_check(io, call) : rc;
}

/* ---- all calls of a command ---- */

static int
run_one_by_one(struct perf_io *io, uint64_t op_nr)
{
	int rc = 0;

	for (uint64_t op = 0; op < op_nr && rc == 0; op++)
		rc = call_end(io, &io->calls[0], call_start(io, &io->calls[0], op));
	return rc;
}

/** After an error nothing more is started, but what is under way is waited for. */
static int
run_queued(struct perf_io *io, uint64_t op_nr)
{
	daos_event_t *done[PERF_CREDITS_MAX];
	uint64_t      started = 0, ended = 0;
	int           rc = 0, call_rc;

	for (; started < MIN_OF(op_nr, io->call_nr) && rc == 0; started += rc == 0)
		rc = call_start(io, &io->calls[started], started);
	while (ended < started) {
		int nr = daos_eq_poll(io->queue, 1, DAOS_EQ_WAIT, PERF_CREDITS_MAX, done);

		if (nr < 0)
			return nr;
		for (int i = 0; i < nr; i++, ended++) {
			struct call *call = (struct call *)done[i];

			call_rc = call_end(io, call, done[i]->ev_error);
			if (rc == 0)
				rc = call_rc;
			if (rc == 0 && started < op_nr) {
				rc = call_start(io, call, started);
				started += rc == 0;
			}
		}
	}
	return rc;
}

static int
transfer(struct perf_io *io, const struct perf_cmd *cmd, struct perf_sum *sum, bool update, bool verify)
{
	const struct daos_perf_opts *o = io->opts;
	uint64_t                     op_nr = cmd->iteration_nr, begin_ns = plat_now_ns();
	int                          rc;

	if (ckd_mul(&op_nr, op_nr, o->obj_nr * o->dkey_nr * o->akey_nr * o->recx_nr))
		return -DER_OVERFLOW;
	io->cmd = cmd;
	io->sum = sum;
	io->update = update;
	io->verify = verify;
	rc = io->event_nr > 0 ? run_queued(io, op_nr) : run_one_by_one(io, op_nr);
	sum->wall_ns = plat_now_ns() - begin_ns;
	return rc;
}

int
perf_update(struct perf_io *io, const struct perf_cmd *cmd, struct perf_sum *sum)
{
	perf_pattern_renew(&io->pattern, cmd->off, cmd->size, !io->opts->array);
	for (uint32_t i = 0; i < io->call_nr; i++)
		memcpy(io->calls[i].buf, io->pattern.expect + cmd->off, cmd->size);
	return transfer(io, cmd, sum, true, false);
}

int
perf_fetch(struct perf_io *io, const struct perf_cmd *cmd, struct perf_sum *sum)
{
	return transfer(io, cmd, sum, false, false);
}

int
perf_verify(struct perf_io *io, const struct perf_cmd *cmd, struct perf_sum *sum)
{
	if (!perf_pattern_known(&io->pattern, cmd->off, cmd->size)) {
		tool_say("V: this run wrote nothing at offset %" PRIu64 ", size %" PRIu64, cmd->off, cmd->size);
		return -DER_INVAL;
	}
	return transfer(io, cmd, sum, false, true);
}

/* ---- punch and list ---- */

static int
punch_one(struct perf_io *io, uint64_t obj, uint64_t dkey_idx, struct perf_sum *sum)
{
	char       text[KEY_BYTES];
	daos_key_t dkey;
	uint64_t   begin_ns = plat_now_ns();
	int        rc;

	d_iov_set(&dkey, text, snprintf(text, sizeof(text), "dkey-%" PRIu64, dkey_idx));
	rc = io->cmd->dkeys ? daos_obj_punch_dkeys(io->ohs[obj], DAOS_TX_NONE, 0, 1, &dkey, NULL)
			    : daos_obj_punch(io->ohs[obj], DAOS_TX_NONE, 0, NULL);
	sum->latency_ns += plat_now_ns() - begin_ns;
	sum->op_nr++;
	return rc;
}

int
perf_punch(struct perf_io *io, const struct perf_cmd *cmd, struct perf_sum *sum)
{
	uint64_t dkey_nr = cmd->dkeys ? io->opts->dkey_nr : 1, begin_ns = plat_now_ns();
	int      rc = 0;

	io->cmd = cmd;
	perf_pattern_forget(&io->pattern);
	for (uint64_t i = 0; i < cmd->iteration_nr; i++) {
		for (uint64_t dkey = 0; dkey < dkey_nr; dkey++) {
			for (uint64_t obj = 0; obj < io->opts->obj_nr && rc == 0; obj++)
				rc = punch_one(io, obj, cmd->new_keys ? i * dkey_nr + dkey : dkey, sum);
		}
	}
	sum->wall_ns = plat_now_ns() - begin_ns;
	return rc;
}

static int
table_list(daos_handle_t table, bool verbose, uint64_t *ret_nr)
{
	daos_obj_id_t oids[64];
	daos_anchor_t anchor = {0};
	int           rc = 0;

	while (!daos_anchor_is_eof(&anchor) && rc == 0) {
		uint32_t nr = ARRAY_NR(oids);

		rc = daos_oit_list(table, oids, &nr, &anchor, NULL);
		for (uint32_t i = 0; rc == 0 && i < nr; i++, ++*ret_nr) {
			if (verbose)
				printf("oid[%" PRIu64 "] =%" PRIu64 ".%" PRIu64 "\n", *ret_nr, oids[i].hi, oids[i].lo);
		}
	}
	return rc;
}

/** Take a snapshot with its table of objects, list that, and drop the snapshot. */
static int
snapshot_list(struct perf_io *io, bool verbose, uint64_t *ret_nr)
{
	daos_handle_t coh = io->opts->cont.coh, table;
	daos_epoch_t  epoch = 0;
	int           rc = daos_cont_create_snap_opt(coh, &epoch, NULL, DAOS_SNAP_OPT_CR | DAOS_SNAP_OPT_OIT, NULL), end_rc;

	if (rc == 0)
		rc = daos_oit_open(coh, epoch, &table, NULL);
	if (rc == 0) {
		rc = table_list(table, verbose, ret_nr);
		end_rc = daos_oit_close(table, NULL);
		rc = rc != 0 ? rc : end_rc;
	}
	if (epoch != 0) {
		end_rc = daos_cont_destroy_snap(coh, (daos_epoch_range_t){epoch, epoch}, NULL);
		rc = rc != 0 ? rc : end_rc;
	}
	return rc;
}

int
perf_list_objects(struct perf_io *io, const struct perf_cmd *cmd, struct perf_sum *sum)
{
	uint64_t begin_ns = plat_now_ns(), nr = 0;
	int      rc = 0;

	for (; sum->op_nr < cmd->iteration_nr && rc == 0; sum->op_nr++) {
		nr = 0;
		rc = snapshot_list(io, cmd->verbose, &nr);
	}
	sum->wall_ns = sum->latency_ns = plat_now_ns() - begin_ns;
	if (rc == 0)
		printf("listed %" PRIu64 " objects\n", nr);
	return rc;
}

/* ---- objects and memory ---- */

static int
objects_open(struct perf_io *io)
{
	const struct daos_perf_opts *o = io->opts;

	for (; io->open_nr < o->obj_nr; io->open_nr++) {
		/* The same seed finds the same objects again. */
		daos_obj_id_t oid = {.lo = io->open_nr + 1, .hi = (uint32_t)o->seed};
		int           rc = daos_obj_generate_oid(o->cont.coh, &oid, DAOS_OT_MULTI_HASHED, o->class_id, 0, 0);

		if (rc == 0)
			rc = daos_obj_open(o->cont.coh, oid, DAOS_OO_RW, &io->ohs[io->open_nr], NULL);
		if (rc != 0) {
			tool_say("no object of class %s (-c) in this pool: %s (%s)", o->class_name, d_errdesc(rc), d_errstr(rc));
			return rc;
		}
	}
	return 0;
}

static int
calls_make(struct perf_io *io)
{
	int rc = io->opts->credit_nr > 0 ? daos_eq_create(&io->queue) : 0;

	io->call_nr = MAX_OF(io->opts->credit_nr, 1ull);
	io->calls = calloc(io->call_nr, sizeof(*io->calls));
	if (io->calls == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < io->call_nr && rc == 0; i++) {
		io->calls[i].buf = malloc(io->opts->stride_bytes);
		if (io->calls[i].buf == NULL)
			return -DER_NOMEM;
		if (io->opts->credit_nr > 0)
			rc = daos_event_init(&io->calls[i].event, io->queue, NULL);
		io->event_nr += rc == 0 && io->opts->credit_nr > 0;
	}
	return rc;
}

/** Ascending, or shuffled (Fisher and Yates). */
static void
order_set(struct perf_io *io)
{
	for (uint64_t i = 0; i < io->opts->recx_nr; i++) {
		uint64_t j = io->opts->random ? perf_mix(io->opts->seed + i) % (i + 1) : i;

		io->order[i] = io->order[j];
		io->order[j] = i;
	}
}

int
perf_io_open(const struct daos_perf_opts *opts, struct perf_io **ret_io)
{
	struct perf_io *io = calloc(1, sizeof(*io));
	int             rc = -DER_NOMEM;

	*ret_io = io;
	if (io != NULL) {
		io->opts = opts;
		io->ohs = calloc(opts->obj_nr, sizeof(*io->ohs));
		io->order = calloc(opts->recx_nr, sizeof(*io->order));
		if (io->ohs != NULL && io->order != NULL)
			rc = perf_pattern_init(&io->pattern, opts->stride_bytes, opts->seed);
	}
	if (rc == 0)
		rc = calls_make(io);
	if (rc != 0) {
		tool_say("cannot prepare: %s (%s)", d_errdesc(rc), d_errstr(rc));
		return rc;
	}
	order_set(io);
	return objects_open(io);
}

void
perf_io_close(struct perf_io *io)
{
	for (uint64_t i = 0; i < io->open_nr; i++)
		(void)daos_obj_close(io->ohs[i], NULL);
	for (uint32_t i = 0; i < io->event_nr; i++)
		(void)daos_event_fini(&io->calls[i].event);
	if (daos_handle_is_valid(io->queue))
		(void)daos_eq_destroy(io->queue, 0);
	for (uint32_t i = 0; io->calls != NULL && i < io->call_nr; i++)
		free(io->calls[i].buf);
	perf_pattern_fini(&io->pattern);
	free(io->calls);
	free(io->order);
	free(io->ohs);
	free(io);
}
