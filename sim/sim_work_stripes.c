/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * For erasure code: arrays of a few stripes and single values of a few cells, in a container of the worker's own, and the same
 * bytes in memory, with their holes. Extents begin and end at and beside the borders of cells. Now and then the worker rests,
 * so that stripes are folded.
 *
 * A change is repeated until it has succeeded, also by the next life of the client, so the model is always exact. In the end, and
 * at a snapshot, daos_obj_verify() finds all cells at all members, and that they fit their parity.
 */
#include "sim.h"

#include <daos_errno.h>
#include <stdlib.h>
#include <string.h>

#define KEY_NR    3u
#define STRIPE_NR 5u
#define ROOM      (STRIPE_NR * SIM_EC_DATA_MAX * SIM_EC_CELL_BYTES_MAX + 1)
#define STEP_MAX  3u
#define HOLE      0xee /**< in buffers before a read; written bytes are odd */

/** Bytes of the records of each dkey's array: cells hold whole ones. */
static const uint64_t rsizes[KEY_NR] = {1, 1, 24};

enum step_kind { WRITE, PUNCH_EXTENT, WRITE_SINGLE, PUNCH_AKEY, PUNCH_DKEY };
struct step {
	enum step_kind kind;
	uint32_t       key, seed;
	daos_recx_t    recx; /**< of a single value: rx_nr bytes */
};
struct state {
	unsigned char array[KEY_NR][ROOM], single[KEY_NR][ROOM];
	uint64_t      single_bytes[KEY_NR];
};
struct stripes_model {
	bool         created;
	struct state now, snap;
	daos_epoch_t snap_epoch; /**< 0: there is none */
	uint32_t     step_nr;    /**< of the change under way; several are a transaction */
	struct step  steps[STEP_MAX];
};
/** One life's. */
struct stripes {
	struct sim_worker    *w;
	struct stripes_model *m;
	daos_handle_t         coh, oh;
	daos_obj_id_t         oid;
	unsigned char         buf[ROOM];
};

/** Keys and descriptor of a step, or of a read. */
struct named {
	uint64_t    key;
	daos_key_t  dkey;
	daos_recx_t recx;
	daos_iod_t  iod;
	d_iov_t     iovs[2];
	d_sg_list_t sgl;
};

static void
name(struct named *n, uint32_t key, bool single, daos_recx_t recx, unsigned char *buf)
{
	uint64_t bytes = recx.rx_nr * (single ? 1 : rsizes[key]), first = psim_below(2) == 0 ? bytes : psim_between(1, bytes);

	*n = (struct named){.key = key, .recx = recx, .sgl = {.sg_nr = first < bytes ? 2 : 1, .sg_iovs = n->iovs}};
	d_iov_set(&n->dkey, &n->key, sizeof(n->key));
	n->iod = (daos_iod_t){.iod_type = single ? DAOS_IOD_SINGLE : DAOS_IOD_ARRAY,
			      .iod_size = single ? bytes : rsizes[key],
			      .iod_nr = 1,
			      .iod_recxs = single ? NULL : &n->recx};
	d_iov_set(&n->iod.iod_name, single ? "single" : "array!", 6);
	d_iov_set(&n->iovs[0], buf, first);
	d_iov_set(&n->iovs[1], buf + first, bytes - first);
}

static uint64_t
records_of(uint32_t key)
{
	return STRIPE_NR * MAX_OF(sim.opts.ec_data_nr, 2u) * (sim_cell_bytes() / rsizes[key]);
}

static uint64_t
border_pick(uint32_t key)
{
	uint64_t at = psim_below(records_of(key) + 1), kind = psim_below(4);

	if (kind == 0)
		return at;
	at -= at % (kind == 1 ? records_of(key) / STRIPE_NR : sim_cell_bytes() / rsizes[key]);
	return kind == 3 && at > 0 && at < records_of(key) ? at - 1 + 2 * psim_below(2) : at;
}

static daos_recx_t
extent_pick(uint32_t key)
{
	uint64_t a = border_pick(key), b = psim_below(3) == 0 ? a + psim_between(1, 100) : border_pick(key);

	b = MIN_OF(b, records_of(key));
	if (a == b)
		return (daos_recx_t){.rx_nr = records_of(key)};
	return (daos_recx_t){.rx_idx = MIN_OF(a, b), .rx_nr = MAX_OF(a, b) - MIN_OF(a, b)};
}

/* ---- changes ---- */

/** Up to half of them repeat, so that there is something to compress. */
static void
bytes_make(unsigned char *dst, uint32_t seed, uint64_t bytes)
{
	for (uint64_t i = 0; i < bytes; i++) {
		uint64_t like = i % 512 < seed % 5 * 64 ? i / 512 + i % 7 : i;

		dst[i] = (unsigned char)(((seed * 0x9e3779b97f4a7c15ULL ^ like) * 0xff51afd7ed558ccdULL) >> 40) | 1;
	}
}

static void
step_note(struct state *state, const struct step *step)
{
	unsigned char *at = state->array[step->key] + step->recx.rx_idx * rsizes[step->key];

	if (step->kind == WRITE)
		bytes_make(at, step->seed, step->recx.rx_nr * rsizes[step->key]);
	if (step->kind == PUNCH_EXTENT)
		memset(at, HOLE, step->recx.rx_nr * rsizes[step->key]);
	if (step->kind == PUNCH_AKEY || step->kind == PUNCH_DKEY)
		memset(state->array[step->key], HOLE, ROOM);
	if (step->kind == WRITE_SINGLE)
		bytes_make(state->single[step->key], step->seed, step->recx.rx_nr);
	if (step->kind == WRITE_SINGLE || step->kind == PUNCH_DKEY)
		state->single_bytes[step->key] = step->kind == PUNCH_DKEY ? 0 : step->recx.rx_nr;
}

static int
step_do(struct stripes *s, daos_handle_t th, const struct step *step)
{
	struct named n;

	sim_log("worker %u: step %u of dkey %u, %lu at %lu", s->w->id, step->kind, step->key, (unsigned long)step->recx.rx_nr,
		(unsigned long)step->recx.rx_idx);
	name(&n, step->key, step->kind == WRITE_SINGLE, step->recx, s->buf);
	if (step->kind == PUNCH_DKEY)
		return daos_obj_punch_dkeys(s->oh, th, 0, 1, &n.dkey, NULL);
	if (step->kind == PUNCH_AKEY)
		return daos_obj_punch_akeys(s->oh, th, 0, &n.dkey, 1, &n.iod.iod_name, NULL);
	bytes_make(s->buf, step->seed, n.iovs[0].iov_len + n.iovs[1].iov_len);
	if (step->kind == PUNCH_EXTENT)
		n.iod.iod_size = 0;
	return daos_obj_update(s->oh, th, 0, &n.dkey, 1, &n.iod, step->kind == PUNCH_EXTENT ? NULL : &n.sgl, NULL);
}

static int
change_do(struct stripes *s)
{
	daos_handle_t th = DAOS_TX_NONE;
	int           rc = s->m->step_nr == 1 ? 0 : daos_tx_open(s->coh, &th, 0, NULL);

	for (uint32_t i = 0; i < s->m->step_nr && rc == 0; i++)
		rc = step_do(s, th, &s->m->steps[i]);
	if (!daos_handle_is_valid(th))
		return rc;
	if (rc == 0)
		rc = daos_tx_commit(th, NULL);
	(void)daos_tx_close(th, NULL);
	return rc;
}

/** False: it is left to the next life. */
static bool
change_finish(struct stripes *s)
{
	while (s->m->step_nr > 0 && !sim_work_gives_up(s->w)) {
		sim_call_begin(s->w, "changing stripes");
		if (!sim_call_end(s->w, change_do(s), 0))
			continue;
		for (uint32_t i = 0; i < s->m->step_nr; i++)
			step_note(&s->m->now, &s->m->steps[i]);
		s->m->step_nr = 0;
	}
	return s->m->step_nr == 0;
}

static void
change_pick(struct stripes *s)
{
	static const enum step_kind kinds[] = {WRITE, WRITE, WRITE, WRITE, WRITE, WRITE, WRITE, WRITE, WRITE, WRITE,
					       WRITE_SINGLE, WRITE_SINGLE, WRITE_SINGLE, PUNCH_EXTENT, PUNCH_AKEY, PUNCH_DKEY};
	uint32_t                    nr = psim_below(5) == 0 ? psim_between(2, STEP_MAX) : 1;

	for (uint32_t i = 0; i < nr; i++) {
		struct step *step = &s->m->steps[i];

		*step = (struct step){.kind = kinds[psim_below(ARRAY_NR(kinds))], .seed = s->w->id << 24 | ++s->w->seq};
		step->key = psim_below(KEY_NR);
		step->recx = extent_pick(step->kind == WRITE_SINGLE ? 0 : step->key);
	}
	s->m->step_nr = nr;
}

/* ---- reading ---- */

static void
value_check(struct stripes *s, daos_handle_t th, uint32_t key, bool single, daos_recx_t recx)
{
	const struct state  *state = daos_handle_is_valid(th) ? &s->m->snap : &s->m->now;
	const unsigned char *want = single ? state->single[key] : state->array[key] + recx.rx_idx * rsizes[key];
	uint64_t             bytes = single ? state->single_bytes[key] : recx.rx_nr * rsizes[key];
	struct named         n;

	name(&n, key, single, single ? (daos_recx_t){.rx_nr = bytes + 1} : recx, s->buf);
	memset(s->buf, HOLE, ROOM);
	sim_call_begin(s->w, "reading stripes");
	if (!sim_call_end(s->w, daos_obj_fetch(s->oh, th, 0, &n.dkey, 1, &n.iod, &n.sgl, NULL, NULL), 0))
		return;
	SIM_CHECK(!single || n.iod.iod_size == bytes, "worker %u: the single value of dkey %u has %lu bytes, it should have %lu",
		  s->w->id, key, (unsigned long)n.iod.iod_size, (unsigned long)bytes);
	for (uint64_t i = 0; i < bytes; i++)
		SIM_CHECK(s->buf[i] == want[i],
			  "worker %u: byte %lu of %lu records at %lu of dkey %u's %s%s is %02x, it should be %02x", s->w->id,
			  (unsigned long)i, (unsigned long)recx.rx_nr, (unsigned long)recx.rx_idx, key,
			  single ? "single value" : "array", daos_handle_is_valid(th) ? " at the snapshot" : "", s->buf[i],
			  want[i]);
}

/** Where an array ends does not depend on where its bytes are. */
static void
end_check(struct stripes *s, uint32_t key)
{
	uint64_t     end = records_of(key) * rsizes[key];
	daos_recx_t  last = {0};
	struct named n;
	int          rc;

	while (end > 0 && s->m->now.array[key][end - 1] == HOLE)
		end--;
	name(&n, key, false, (daos_recx_t){.rx_nr = 1}, s->buf);
	sim_call_begin(s->w, "asking where an array ends");
	rc = daos_obj_query_key(s->oh, DAOS_TX_NONE, DAOS_GET_RECX | DAOS_GET_MAX, &n.dkey, &n.iod.iod_name, &last, NULL);
	if (sim_call_end(s->w, rc, -DER_NONEXIST))
		SIM_CHECK((rc == 0 ? last.rx_idx + last.rx_nr : 0) * rsizes[key] == end,
			  "worker %u: the array of dkey %u ends at record %lu, it should at byte %lu", s->w->id, key,
			  (unsigned long)(last.rx_idx + last.rx_nr), (unsigned long)end);
}

/** With @recx NULL all of the dkey. */
static void
key_check(struct stripes *s, bool at_snap, uint32_t key, const daos_recx_t *recx)
{
	daos_handle_t th = DAOS_TX_NONE;
	bool          single = psim_below(4) == 0;

	if (at_snap) {
		sim_call_begin(s->w, "opening a snapshot");
		if (!sim_call_end(s->w, daos_tx_open_snap(s->coh, s->m->snap_epoch, &th, NULL), 0))
			return;
	}
	if (recx == NULL || single)
		value_check(s, th, key, true, (daos_recx_t){0});
	if (recx == NULL || !single)
		value_check(s, th, key, false, recx != NULL ? *recx : (daos_recx_t){.rx_nr = records_of(key)});
	if (at_snap)
		(void)daos_tx_close(th, NULL);
}

/** Damage shows as a mismatch. */
static void
members_check(struct stripes *s, daos_epoch_t epoch)
{
	int rc;

	sim_call_begin(s->w, "verifying stripes");
	rc = daos_obj_verify(s->coh, s->oid, epoch);
	if (rc == -DER_MISMATCH && sim_fault_rots(-DER_CSUM) && !sim_fault_excuses(-DER_CSUM, s->w->begin_ns))
		rc = 0; /* It is right to report a corrupt cell. sim_equal_verify() checks the repair. */
	if (rc == -DER_MISMATCH && sim_fault_excuses(-DER_CSUM, s->w->begin_ns))
		rc = -DER_CSUM;
	(void)sim_call_end(s->w, rc, -DER_NONEXIST);
}

/** A new one; the one before goes. */
static void
snap_take(struct stripes *s)
{
	daos_epoch_range_t old = {.epr_lo = s->m->snap_epoch, .epr_hi = s->m->snap_epoch};
	daos_epoch_t       epoch = 0;

	if (old.epr_lo != 0) {
		sim_call_begin(s->w, "destroying a snapshot");
		s->m->snap_epoch = 0;
		(void)sim_call_end(s->w, daos_cont_destroy_snap(s->coh, old, NULL), 0);
	}
	sim_call_begin(s->w, "taking a snapshot");
	if (!sim_call_end(s->w, daos_cont_create_snap(s->coh, &epoch, NULL, NULL), 0))
		return;
	s->m->snap = s->m->now;
	s->m->snap_epoch = epoch;
}

/* ---- lives ---- */

static bool
stripes_open(struct stripes *s)
{
	struct sim_worker *w = s->w;
	char               label[32];

	snprintf(label, sizeof(label), "stripes%u", w->id);
	while (!s->m->created && !sim_work_over(w) && !sim.verifying) {
		sim_call_begin(w, "creating a container");
		s->m->created =
			sim_call_end(w, daos_cont_create_with_label(w->poh, label, sim_cont_props(), NULL, NULL), -DER_EXIST);
	}
	if (!s->m->created)
		return false;
	SIM_RETRY(w, "opening a container", daos_cont_open(w->poh, label, DAOS_COO_RW, &s->coh, NULL, NULL));
	if (!daos_handle_is_valid(s->coh))
		return false;
	SIM_RETRY(w, "making an object ID", daos_obj_generate_oid(s->coh, &s->oid, DAOS_OT_DKEY_UINT64, sim_oclass(), 0, 0));
	SIM_RETRY(w, "opening an object", daos_obj_open(s->coh, s->oid, DAOS_OO_RW, &s->oh, NULL));
	return daos_handle_is_valid(s->oh) && change_finish(s);
}

static void
stripes_live(struct sim_worker *w, void (*fn)(struct stripes *s))
{
	struct stripes *s = calloc(1, sizeof(*s));

	SIM_CHECK(s != NULL, "no memory for a worker");
	if (w->model == NULL) {
		struct stripes_model *m = w->model = psim_world_alloc(sizeof(*m));

		memset(m->now.array, HOLE, sizeof(m->now.array));
	}
	s->w = w;
	s->m = w->model;
	s->oid.lo = 1 + w->id;
	if (stripes_open(s))
		fn(s);
	if (daos_handle_is_valid(s->oh))
		(void)daos_obj_close(s->oh, NULL);
	if (daos_handle_is_valid(s->coh))
		(void)daos_cont_close(s->coh, NULL);
	free(s);
}

static void
work(struct stripes *s)
{
	while (change_finish(s) && !sim_work_over(s->w)) {
		uint32_t    kind = psim_below(40), key = psim_below(KEY_NR);
		daos_recx_t recx = extent_pick(key);

		if (kind < 16)
			change_pick(s);
		else if (kind < 34)
			key_check(s, kind >= 28 && s->m->snap_epoch != 0, key, &recx);
		else if (kind < 37)
			end_check(s, key);
		else if (kind == 37)
			snap_take(s);
		else if (kind == 38)
			members_check(s, DAOS_EPOCH_MAX);
		else
			sim_pause(6 * SIM_SEC);
	}
}

static void
verify(struct stripes *s)
{
	for (uint32_t key = 0; key < KEY_NR; key++) {
		key_check(s, false, key, NULL);
		end_check(s, key);
		if (s->m->snap_epoch != 0)
			key_check(s, true, key, NULL);
	}
	members_check(s, DAOS_EPOCH_MAX);
	if (s->m->snap_epoch != 0)
		members_check(s, s->m->snap_epoch);
}

static void
stripes_run(struct sim_worker *w)
{
	stripes_live(w, work);
}

static void
stripes_verify(struct sim_worker *w)
{
	stripes_live(w, verify);
}

const struct sim_work sim_work_stripes = {.name = "stripes", .run = stripes_run, .verify = stripes_verify};
