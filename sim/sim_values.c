/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The clients of a scenario, and the model that each of their reads is checked against.
 *
 * Each object has one thread that writes and punches it, so the versions of a value are ordered. All threads read all objects. A
 * read must return a version that is at least as new as the newest one that was acknowledged or read before the read began. A
 * write that has failed is *doubtful*: it may take effect at any time until the pool has settled.
 *
 * With --transactions, a thread also borrows the object of another one, and writes a value of each in one transaction. A read of
 * one of these versions shows that the transaction was committed, so the other version counts as read too.
 */
#include "sim_disaster.h"

#include <daos_damage.h>
#include <daos_errno.h>
#include <stdlib.h>
#include <string.h>
#include "base/errno_map.h"

#define WORK_CLIENT_NR   (DISASTER_CLIENT_NR - 1)
#define POLL_NS          (250 * SIM_MS)
#define CALL_NS_MAX      (900 * SIM_SEC)
#define SINGLE_BYTES     64u
#define INLINE_BYTES     6000u /* travels in a message, and is stored in the data blob */
#define BULK_BYTES       20480u
#define SNAP_NR          2u
#define SNAP_THINK_X     3
#define BALLAST_LANE_NR  8u
#define BALLAST_RETRY_NR 10

enum version_flag { VERSION_PUNCH = 1, VERSION_DOUBTFUL = 2 };

/** The versions that a read may return: those from @floor to @top, and doubtful ones from @doubts_from on. */
struct window {
	uint32_t doubts_from, floor, top;
	bool     given_up; /**< the administrator has accepted the loss of these versions */
};

struct snapshot {
	daos_epoch_t  epoch; /**< 0: this entry is unused */
	bool          precedes_loss; /**< so it gives errors for the absent values of lost groups */
	struct window windows[VALUE_NR];
};

struct worker {
	uint32_t      obj; /**< the object that it writes; VALUE_OBJ_NR: it takes the snapshots */
	uint32_t      probe_seq;
	bool          writes; /**< or another worker has borrowed its object */
	bool          ended;
	daos_handle_t coh;
};

struct value values[VALUE_NR];

static struct {
	uuid_t            cont;
	enum values_load  load;
	uint64_t          think_ns, bulk_bytes;
	enum values_probe probe;
	uint32_t          probe_seq;
	bool              stops;
	struct worker     workers[VALUE_OBJ_NR + 1];
	struct snapshot   snapshots[SNAP_NR];
} work;

/* ---- the model ---- */

const char *
values_name(const struct value *value)
{
	static char text[80];

	snprintf(text, sizeof(text), "value %u (object %lx.%lx, dkey %lu)", (uint32_t)(value - values),
		 (unsigned long)value->oid.hi, (unsigned long)value->oid.lo, (unsigned long)value->dkey);
	return text;
}

static struct window
window_now(const struct value *value)
{
	return (struct window){.doubts_from = value->doubts_from,
			       .floor = value->given_up ? 0 : value->floor,
			       .top = value->issued,
			       .given_up = value->given_up};
}

static bool
window_has(const struct value *value, struct window window, uint32_t version)
{
	bool doubtful = version >= window.doubts_from && (value->flags[version] & VERSION_DOUBTFUL) != 0;

	return version <= window.top && (version >= window.floor || doubtful);
}

static bool
window_has_punch(const struct value *value, struct window window)
{
	for (uint32_t version = 0; version <= window.top; version++)
		if ((value->flags[version] & VERSION_PUNCH) != 0 && window_has(value, window, version))
			return true;
	return false;
}

bool
values_may_be_absent(const struct value *value)
{
	return window_has_punch(value, window_now(value));
}

bool
values_may_come_late(const struct value *value, uint32_t version)
{
	return version < value->floor && version >= value->doubts_from && (value->flags[version] & VERSION_DOUBTFUL) != 0;
}

void
values_forget_doubts(void)
{
	for (struct value *value = values; value < values + VALUE_NR; value++)
		value->doubts_from = value->floor;
}

void
values_give_up(struct value *value)
{
	value->given_up = true;
	values_give_up_past(value);
}

void
values_give_up_past(const struct value *value)
{
	for (uint32_t i = 0; i < SNAP_NR; i++) {
		work.snapshots[i].windows[value - values].floor = 0;
		work.snapshots[i].windows[value - values].given_up = true;
	}
}

int
values_accept_loss(daos_handle_t poh, void *arg)
{
	daos_handle_t coh;
	int           rc = daos_cont_open(poh, "values", DAOS_COO_RO | DAOS_COO_FORCE, &coh, NULL, NULL);

	if (rc != 0)
		return rc;
	rc = daos_cont_accept_loss(coh, false);
	(void)daos_cont_close(coh, NULL);
	for (uint32_t i = 0; i < SNAP_NR; i++)
		work.snapshots[i].precedes_loss = true;
	return rc;
}

bool
values_lack_cells(daos_obj_id_t oid)
{
	for (const struct value *value = values; value < values + VALUE_NR; value++)
		if (value->lacks_cells && value->oid.lo == oid.lo && value->oid.hi == oid.hi)
			return true;
	return false;
}

/** Each word depends on its position, on the value and on the version. The first word shows the latter two. */
static uint64_t
word_of(uint32_t id, uint32_t version, uint32_t pos)
{
	return ((uint64_t)id << 32 | version) * (1 + pos * 0x9e3779b97f4a7c16ULL);
}

static void
words_fill(uint64_t *words, uint32_t bytes, uint32_t id, uint32_t version)
{
	for (uint32_t pos = 0; pos < bytes / sizeof(*words); pos++)
		words[pos] = word_of(id, version, pos);
}

static bool
words_match(const uint64_t *words, uint32_t bytes, uint32_t id, uint32_t version)
{
	for (uint32_t pos = 0; pos < bytes / sizeof(*words); pos++)
		if (words[pos] != word_of(id, version, pos))
			return false;
	return true;
}

/** Returns whether the faults of this episode explain the error. sim_judge.c later decides which calls must succeed. */
static bool
error_is_explained(int rc)
{
	if (rc == -DER_DATA_LOSS)
		return hosts.destroyed != 0 && hosts_count(hosts.destroyed | hosts.missed) > hosts.tolerance;
	if (rc == -DER_NOSPACE)
		return hosts.full;
	if (rc == -DER_IO || rc == -DER_NVME_IO)
		return hosts.has_hung;
	return hosts.troubled && (rc == -DER_RF || rc == -DER_EXCLUDED || rc == -DER_TX_UNCERTAIN || daos_rc_is_transient(rc) ||
				  daos_rc_ask_again(rc));
}

static void
call_check(const struct value *value, const char *what, uint32_t version, int rc)
{
	sim.op_nr++;
	psim_trace("call", value - values, version, rc);
	sim_log("%s: %s, version %u: %d", values_name(value), what, version, rc);
	if (rc == 0 || error_is_explained(rc))
		return;
	census_print(value);
	sim_fail("%s: %s fails with " DF_RC ", which the faults do not explain", values_name(value), what, DP_RC(rc));
}

/* ---- calls ---- */

/** Writes the data with its tag if @version is not 0, and otherwise reads the data. @ret_size is 0 if there is none. */
static int
value_transfer(daos_handle_t coh, daos_handle_t th, const struct value *value, uint32_t version, void *buf, uint64_t *ret_size)
{
	daos_recx_t   recx = {.rx_nr = value->bytes};
	daos_iod_t    iods[2] = {{.iod_type = DAOS_IOD_SINGLE, .iod_size = value->bytes, .iod_nr = 1},
				 {.iod_type = DAOS_IOD_SINGLE, .iod_size = sizeof(version), .iod_nr = 1}};
	d_iov_t       dkey, iovs[2];
	d_sg_list_t   sgls[2] = {{.sg_nr = 1, .sg_iovs = &iovs[0]}, {.sg_nr = 1, .sg_iovs = &iovs[1]}};
	daos_handle_t oh;
	int           rc = daos_obj_open(coh, value->oid, DAOS_OO_RW, &oh, NULL);

	if (rc != 0)
		return rc;
	if (value->is_array)
		iods[0] = (daos_iod_t){.iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 1, .iod_recxs = &recx};
	d_iov_set(&dkey, (void *)&value->dkey, sizeof(value->dkey));
	d_iov_set(&iods[0].iod_name, VALUE_AKEY_DATA, 1);
	d_iov_set(&iods[1].iod_name, VALUE_AKEY_TAG, 1);
	d_iov_set(&iovs[0], buf, value->bytes);
	d_iov_set(&iovs[1], &version, sizeof(version));
	if (version != 0)
		rc = daos_obj_update(oh, th, 0, &dkey, 2, iods, sgls, NULL);
	else
		rc = daos_obj_fetch(oh, th, 0, &dkey, 1, iods, sgls, NULL, NULL);
	*ret_size = iods[0].iod_size;
	(void)daos_obj_close(oh, NULL);
	return rc;
}

static uint32_t
change_begin(struct value *value, uint8_t flags)
{
	SIM_CHECK(value->issued + 1 < VALUE_VERSION_MAX, "%s has more versions than the model holds", values_name(value));
	value->flags[++value->issued] = flags;
	return value->issued;
}

static void
change_end(struct value *value, const char *what, int rc)
{
	call_check(value, what, value->issued, rc);
	if (rc != 0) {
		value->flags[value->issued] |= VERSION_DOUBTFUL;
		return;
	}
	value->floor = value->issued;
	value->given_up = value->lacks_cells = false;
}

static int
value_write(struct worker *worker, struct value *value)
{
	uint32_t  version = change_begin(value, 0);
	uint64_t *buf = malloc(value->bytes), size;
	int       rc;

	words_fill(buf, value->bytes, value - values, version);
	work.bulk_bytes += value->bytes > NA_MSG_BYTES_MAX ? value->bytes : 0;
	rc = value_transfer(worker->coh, DAOS_TX_NONE, value, version, buf, &size);
	free(buf);
	change_end(value, "a write", rc);
	return rc;
}

static int
pair_commit(daos_handle_t coh, daos_handle_t th, struct value *pair[2])
{
	uint64_t *bufs[2] = {}, size;
	int       rc = 0;

	for (uint32_t i = 0; i < 2 && rc == 0; i++) {
		bufs[i] = malloc(pair[i]->bytes);
		words_fill(bufs[i], pair[i]->bytes, pair[i] - values, pair[i]->issued);
		rc = value_transfer(coh, th, pair[i], pair[i]->issued, bufs[i], &size);
	}
	if (rc == 0)
		rc = daos_tx_commit(th, NULL);
	free(bufs[0]);
	free(bufs[1]);
	return rc;
}

static void
pair_write(struct worker *worker, struct value *pair[2])
{
	daos_handle_t th;
	int           rc = daos_tx_open(worker->coh, &th, 0, NULL);

	SIM_CHECK(rc == 0, "a transaction cannot be opened: " DF_RC, DP_RC(rc));
	for (uint32_t i = 0; i < 2; i++)
		(void)change_begin(pair[i], 0);
	for (uint32_t i = 0; i < 2; i++) {
		pair[i]->partners[pair[i]->issued].value = pair[1 - i] - values;
		pair[i]->partners[pair[i]->issued].version = pair[1 - i]->issued;
	}
	do
		rc = pair_commit(worker->coh, th, pair);
	while (rc == -DER_TX_RESTART && daos_tx_restart(th, NULL) == 0);
	(void)daos_tx_close(th, NULL);
	for (uint32_t i = 0; i < 2; i++)
		change_end(pair[i], "a transaction", rc);
}

/** A write takes effect only once. If it has done so before the next one begins, it can no longer cover that one. */
static void
version_note_stored(struct value *value, uint32_t version)
{
	value->floor = MAX_OF(value->floor, version);
	if (version == value->issued)
		value->flags[version] &= ~VERSION_DOUBTFUL;
}

static void
version_note_read(struct value *value, uint32_t version)
{
	version_note_stored(value, version);
	if (value->partners[version].version != 0)
		version_note_stored(&values[value->partners[version].value], value->partners[version].version);
}

/** Punches one dkey, or the whole object if @nr is VALUE_KEY_NR. */
static void
values_punch(struct worker *worker, struct value *first, uint32_t nr)
{
	daos_handle_t oh;
	d_iov_t       dkey;
	int           rc = daos_obj_open(worker->coh, first->oid, DAOS_OO_RW, &oh, NULL);

	for (uint32_t i = 0; i < nr; i++)
		(void)change_begin(&first[i], VERSION_PUNCH);
	d_iov_set(&dkey, &first->dkey, sizeof(first->dkey));
	if (rc == 0) {
		rc = nr == 1 ? daos_obj_punch_dkeys(oh, DAOS_TX_NONE, 0, 1, &dkey, NULL)
			     : daos_obj_punch(oh, DAOS_TX_NONE, 0, NULL);
		(void)daos_obj_close(oh, NULL);
	}
	for (uint32_t i = 0; i < nr; i++)
		change_end(&first[i], nr == 1 ? "a punch" : "a punch of the object", rc);
}

/** Checks what a read has returned. @words is NULL if the value was absent. */
static void
read_check(const struct value *value, const char *what, struct window window, const uint64_t *words)
{
	uint32_t version = words == NULL ? 0 : (uint32_t)words[0];

	if (words != NULL)
		SIM_CHECK(version > 0 && version <= value->issued && words_match(words, value->bytes, value - values, version),
			  "%s: %s returns bytes that were never written, beginning with %lx", values_name(value), what,
			  (unsigned long)words[0]);
	if (words == NULL ? window_has_punch(value, window) : window_has(value, window, version))
		return;
	census_print(value);
	SIM_CHECK(words != NULL, "%s: %s finds nothing, without an error, but version %u was acknowledged", values_name(value),
		  what, window.floor);
	sim_fail("%s: %s returns version %u, without an error, but only versions %u to %u are current", values_name(value), what,
		 version, window.floor, window.top);
}

/** Reads the current version, or the one of @snapshot. */
static int
value_read(struct worker *worker, struct value *value, const struct snapshot *snapshot)
{
	const char   *what = snapshot == NULL ? "a read" : "a read of a snapshot";
	struct window window = snapshot == NULL ? window_now(value) : snapshot->windows[value - values];
	daos_epoch_t  epoch = snapshot == NULL ? 0 : snapshot->epoch;
	daos_handle_t th = DAOS_TX_NONE;
	uint64_t     *buf = calloc(1, value->bytes), size = 0;
	int           rc = snapshot == NULL ? 0 : daos_tx_open_snap(worker->coh, epoch, &th, NULL);

	if (rc == 0)
		rc = value_transfer(worker->coh, th, value, 0, buf, &size);
	if (daos_handle_is_valid(th))
		(void)daos_tx_close(th, NULL);
	if (snapshot == NULL)
		window.top = value->issued;
	if (rc == -DER_DATA_LOSS && window.given_up && value->data_nr != 0) { /* a lost stripe stays lost until it is overwritten */
		free(buf);
		return 0;
	}
	if (rc == -DER_DATA_LOSS && snapshot != NULL && snapshot->precedes_loss && window_has_punch(value, window)) {
		size = 0;
		rc = 0;
	}
	if (snapshot == NULL || snapshot->epoch == epoch) { /* else the snapshot was destroyed meanwhile */
		call_check(value, what, (uint32_t)buf[0], rc);
		if (rc == 0)
			read_check(value, what, window, size == 0 ? NULL : buf);
	}
	if (rc == 0 && size != 0 && snapshot == NULL)
		version_note_read(value, (uint32_t)buf[0]);
	free(buf);
	return rc;
}

/** Replaces one of the snapshots with a new one. A snapshot whose call fails may stay, which only takes space. */
static void
snapshot_replace(struct worker *worker)
{
	struct snapshot *snapshot = &work.snapshots[psim_below(SNAP_NR)];
	daos_epoch_t     epoch = snapshot->epoch;
	int              rc;

	snapshot->epoch = 0;
	snapshot->precedes_loss = false;
	if (epoch != 0)
		(void)daos_cont_destroy_snap(worker->coh, (daos_epoch_range_t){epoch, epoch}, NULL);
	for (uint32_t i = 0; i < VALUE_NR; i++)
		snapshot->windows[i] = window_now(&values[i]);
	rc = daos_cont_create_snap(worker->coh, &epoch, NULL, NULL);
	sim_log("a snapshot is taken: %d", rc);
	SIM_CHECK(rc == 0 || error_is_explained(rc), "a snapshot fails with " DF_RC ", which the faults do not explain", DP_RC(rc));
	for (uint32_t i = 0; i < VALUE_NR; i++)
		snapshot->windows[i].top = values[i].issued;
	snapshot->epoch = rc == 0 ? epoch : 0;
}

/* ---- the threads of the clients ---- */

static void
worker_write(struct worker *worker, struct value *own)
{
	struct worker *lender = sim.opts.transactions && psim_below(2) == 0 ? &work.workers[psim_below(VALUE_OBJ_NR)] : worker;

	if (lender->writes) {
		(void)value_write(worker, own);
		return;
	}
	lender->writes = true;
	pair_write(worker, (struct value *[]){own, &values[lender->obj * VALUE_KEY_NR + psim_below(VALUE_KEY_NR)]});
	lender->writes = false;
}

static void
worker_change(struct worker *worker)
{
	struct value *own = &values[worker->obj * VALUE_KEY_NR];
	uint64_t      choice = psim_below(16), key = psim_below(VALUE_KEY_NR);

	worker->writes = true;
	if (worker->obj == VALUE_OBJ_NR)
		snapshot_replace(worker);
	else if (choice == 0)
		values_punch(worker, own, VALUE_KEY_NR);
	else if (choice == 1)
		values_punch(worker, &own[key], 1);
	else
		worker_write(worker, &own[key]);
	worker->writes = false;
}

static void
worker_step(struct worker *worker)
{
	struct snapshot *snapshot = &work.snapshots[psim_below(SNAP_NR)];
	struct value    *value = &values[psim_below(VALUE_NR)];

	if (work.load == VALUES_WRITE && psim_below(worker->obj == VALUE_OBJ_NR ? SNAP_THINK_X : 2) == 0)
		worker_change(worker);
	else if (worker->obj < VALUE_OBJ_NR)
		(void)value_read(worker, value, snapshot->epoch != 0 && psim_below(4) == 0 ? snapshot : NULL);
}

static void
worker_probe(struct worker *worker)
{
	for (uint32_t key = 0; key < VALUE_KEY_NR && worker->obj < VALUE_OBJ_NR; key++) {
		struct value *value = &values[worker->obj * VALUE_KEY_NR + key];

		if (work.probe == VALUES_PROBE_WRITE) {
			worker->writes = true;
			value->probe_rc = value_write(worker, value);
			worker->writes = false;
			continue;
		}
		value->probe_rc = value_read(worker, value, NULL);
		for (uint32_t i = 0; i < SNAP_NR && value->probe_rc == 0; i++)
			if (work.snapshots[i].epoch != 0)
				value->probe_rc = value_read(worker, value, &work.snapshots[i]);
	}
	worker->probe_seq = work.probe_seq;
}

static void
worker_main(void *arg)
{
	struct worker *worker = arg;

	client_set_current(sim.clients[worker->obj % WORK_CLIENT_NR].cl);
	while (!work.stops) {
		psim_sleep_ns(psim_between(1, 2 * POLL_NS));
		if (worker->writes)
			continue;
		if (worker->probe_seq != work.probe_seq)
			worker_probe(worker);
		else if (work.load != VALUES_IDLE && psim_below(work.think_ns) < POLL_NS)
			worker_step(worker);
	}
	client_set_current(NULL);
	worker->ended = true;
}

static void
client_work(struct sim_client *sc)
{
	daos_handle_t poh, coh;
	int           rc = daos_pool_connect("pool", NULL, DAOS_PC_RW, &poh, NULL, NULL);

	if (rc == 0)
		rc = daos_cont_open(poh, "values", DAOS_COO_RW, &coh, NULL, NULL);
	SIM_CHECK(rc == 0, "the container cannot be opened: " DF_RC, DP_RC(rc));
	for (uint32_t obj = sc->idx; obj <= VALUE_OBJ_NR; obj += WORK_CLIENT_NR) {
		work.workers[obj] = (struct worker){.obj = obj, .coh = coh};
		psim_node_thread(sc->node, "worker", worker_main, &work.workers[obj]);
	}
	for (uint32_t obj = sc->idx; obj <= VALUE_OBJ_NR; obj += WORK_CLIENT_NR)
		while (!work.workers[obj].ended)
			psim_sleep_ns(SIM_SEC);
	(void)daos_cont_close(coh, NULL);
	(void)daos_pool_disconnect(poh, NULL);
}

/* ---- for the director ---- */

static daos_oclass_id_t
class_of(bool coded, bool wide)
{
	static const daos_oclass_id_t replicated[SIM_RF_MAX][2] = {{OC_RP_2G1, OC_RP_2GX}, {OC_RP_3G1, OC_RP_3GX}};
	static const daos_oclass_id_t one_group[2][SIM_RF_MAX] = {{OC_EC_2P1G1, OC_EC_2P2G1}, {OC_EC_4P1G1, OC_EC_4P2G1}};

	if (!coded)
		return replicated[sim.opts.redun_fac - 1][wide];
	return wide ? sim_oclass() : one_group[sim.opts.ec_data_nr == 4][sim.opts.redun_fac - 1];
}

/** With erasure coding, half of the objects are coded. Their arrays are one stripe, and their single values are replicated. */
static int
value_init(daos_handle_t coh, struct value *value)
{
	uint32_t obj = (value - values) / VALUE_KEY_NR;
	bool     coded = sim.opts.ec_data_nr != 0 && obj % 2 == 0;

	value->dkey = (value - values) % VALUE_KEY_NR;
	value->is_array = value->dkey == 1;
	value->data_nr = coded && value->is_array ? sim.opts.ec_data_nr : 0;
	value->width = sim.opts.redun_fac + (coded ? sim.opts.ec_data_nr : 1);
	value->bytes = obj % 4 == 3 ? INLINE_BYTES : BULK_BYTES;
	if (value->data_nr != 0)
		value->bytes = value->data_nr * sim_cell_bytes();
	if (!value->is_array)
		value->bytes = SINGLE_BYTES;
	value->flags[0] = VERSION_PUNCH;
	value->oid.lo = sim.opts.seed << 8 | obj;
	return daos_obj_generate_oid(coh, &value->oid, DAOS_OT_MULTI_HASHED, class_of(coded, obj % 3 == 0), 0, 0);
}

static int
values_create(daos_handle_t poh, void *arg)
{
	daos_handle_t coh;
	int           rc = daos_cont_create_with_label(poh, "values", NULL, &work.cont, NULL);

	if (rc == 0)
		rc = daos_cont_open(poh, "values", DAOS_COO_RW, &coh, NULL, NULL);
	if (rc != 0)
		return rc;
	for (uint32_t i = 0; i < VALUE_NR && rc == 0; i++)
		rc = value_init(coh, &values[i]);
	(void)daos_cont_close(coh, NULL);
	return rc;
}

void
values_start(void)
{
	int rc = hosts_client_run(values_create, NULL);

	SIM_CHECK(rc == 0, "the container cannot be created: " DF_RC, DP_RC(rc));
	for (uint32_t i = 0; i < WORK_CLIENT_NR; i++)
		sim_client_start(&sim.clients[i], client_work);
	values_probe(VALUES_PROBE_WRITE);
}

static bool
clients_have_ended(void)
{
	for (uint32_t i = 0; i < WORK_CLIENT_NR; i++)
		if (sim.clients[i].running)
			return false;
	return true;
}

void
values_stop(void)
{
	work.stops = true;
	hosts_await(clients_have_ended, CALL_NS_MAX, "the clients end");
}

void
values_set_load(enum values_load load, uint64_t think_ns)
{
	work.load = load;
	work.think_ns = think_ns;
}

bool
values_are_written(void)
{
	for (uint32_t obj = 0; obj <= VALUE_OBJ_NR; obj++)
		if (work.workers[obj].writes)
			return true;
	return work.load == VALUES_WRITE;
}

static bool
probe_has_ended(void)
{
	for (uint32_t obj = 0; obj <= VALUE_OBJ_NR; obj++)
		if (work.workers[obj].probe_seq != work.probe_seq)
			return false;
	return true;
}

void
values_probe(enum values_probe probe)
{
	work.probe = probe;
	work.probe_seq++;
	hosts_await(probe_has_ended, CALL_NS_MAX, "the calls of the clients return");
}

const unsigned char *
values_cont_uuid(void)
{
	return work.cont;
}

uint64_t
values_bulk_bytes(void)
{
	return work.bulk_bytes;
}

/* ---- ballast ---- */

/** One operation on each object of the ballast, by several threads. The first error ends it. */
struct ballast_job {
	struct ballast *ballast;
	int (*fn)(struct ballast_job *job, struct value *value, uint64_t *buf);
	struct client *cl;
	daos_handle_t  coh;
	uint32_t       next, end, lane_nr;
	int            rc;
};

static void
ballast_lane(void *arg)
{
	struct ballast_job *job = arg;
	struct value       *value = calloc(1, sizeof(*value));
	uint64_t           *buf = malloc(job->ballast->obj_bytes);

	client_set_current(job->cl);
	while (job->rc == 0 && job->next < job->end) {
		int rc;

		*value = (struct value){.oid.lo = job->next++, .bytes = job->ballast->obj_bytes, .is_array = true};
		rc = daos_obj_generate_oid(job->coh, &value->oid, DAOS_OT_MULTI_HASHED, class_of(false, false), 0, 0);
		if (rc == 0)
			rc = job->fn(job, value, buf);
		if (job->rc == 0)
			job->rc = rc;
	}
	client_set_current(NULL);
	free(buf);
	free(value);
	job->lane_nr--;
}

static int
ballast_task(daos_handle_t poh, void *arg)
{
	struct ballast_job *job = arg;
	struct sim_client  *sc = &sim.clients[DISASTER_CLIENT_NR - 1];
	int                 rc = daos_cont_open(poh, "ballast", DAOS_COO_RW, &job->coh, NULL, NULL);

	if (rc == -DER_NONEXIST && daos_cont_create_with_label(poh, "ballast", NULL, NULL, NULL) == 0)
		rc = daos_cont_open(poh, "ballast", DAOS_COO_RW, &job->coh, NULL, NULL);
	if (rc != 0)
		return rc;
	job->cl = sc->cl;
	for (job->lane_nr = 0; job->lane_nr < BALLAST_LANE_NR; job->lane_nr++)
		psim_node_thread(sc->node, "ballast", ballast_lane, job);
	while (job->lane_nr > 0)
		psim_sleep_ns(10 * SIM_MS);
	(void)daos_cont_close(job->coh, NULL);
	return job->rc;
}

static int
ballast_write_one(struct ballast_job *job, struct value *value, uint64_t *buf)
{
	uint64_t size;

	job->ballast->oid_hi = value->oid.hi;
	words_fill(buf, value->bytes, value->oid.lo, 1);
	return value_transfer(job->coh, DAOS_TX_NONE, value, 1, buf, &size);
}

static int
ballast_verify_one(struct ballast_job *job, struct value *value, uint64_t *buf)
{
	uint64_t size;
	int      rc = value_transfer(job->coh, DAOS_TX_NONE, value, 0, buf, &size);

	SIM_CHECK(rc != 0 || (size != 0 && words_match(buf, value->bytes, value->oid.lo, 1)),
		  "object %lu of the ballast has lost its bytes", (unsigned long)value->oid.lo);
	return rc;
}

static int
ballast_punch_one(struct ballast_job *job, struct value *value, uint64_t *buf)
{
	daos_handle_t oh;
	int           rc = daos_obj_open(job->coh, value->oid, DAOS_OO_RW, &oh, NULL);

	if (rc != 0)
		return rc;
	for (int try = 0; try == 0 || (try < BALLAST_RETRY_NR && daos_rc_is_transient(rc)); try++)
		rc = daos_obj_punch(oh, DAOS_TX_NONE, 0, NULL);
	(void)daos_obj_close(oh, NULL);
	return rc;
}

void
ballast_write(struct ballast *ballast)
{
	struct ballast_job job = {.ballast = ballast, .fn = ballast_write_one, .end = ballast->obj_nr};
	int                rc = hosts_client_run(ballast_task, &job);

	SIM_CHECK(rc == 0 || (rc == -DER_NOSPACE && hosts.full), "the ballast cannot be written: " DF_RC, DP_RC(rc));
	ballast->written_nr = job.next;
}

void
ballast_verify(struct ballast *ballast)
{
	struct ballast_job job = {.ballast = ballast, .fn = ballast_verify_one, .end = ballast->written_nr};
	int                rc = hosts_client_run(ballast_task, &job);

	SIM_CHECK(rc == 0, "the ballast cannot be read: " DF_RC, DP_RC(rc));
}

void
ballast_punch(struct ballast *ballast)
{
	struct ballast_job job = {.ballast = ballast, .fn = ballast_punch_one, .end = ballast->written_nr};
	int                rc = hosts_client_run(ballast_task, &job);

	SIM_CHECK(rc == 0, "the ballast cannot be deleted: " DF_RC, DP_RC(rc));
}
