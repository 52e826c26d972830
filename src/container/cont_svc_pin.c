/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Pins keep the moments that clients are reading. A history gives way in a full pool, and a program that restores files from a
 * moment may be the one that fills it.
 *
 * Targets know nothing of pins. The transaction in which a pinned moment leaves the history makes it a snapshot:
 *
 *  - "reading-TIME" if the moment has expired. The service destroys that snapshot when no pin is left.
 *  - "pinned-TIME" if the history has given way. The reader may fail for lack of space next, so that snapshot stays.
 *
 * A snapshot of a moment needs no acknowledgment from the targets. They keep the moment until they get a timeline without it, and
 * each timeline travels with the list of snapshots that was read in the same transaction.
 */
#define D_LOGFAC LOG_FAC_CONTAINER
#include <daos_errno.h>
#include <time.h>
#include "base/log.h"
#include "container/cont_internal.h"
#include "container/cont_pin.h"

/** A value in the store of the container: an array of struct pin_df. Pins that have ended stay in it until its next change. */
#define KEY_PINS   "pins"
#define PIN_NR_MAX 256

/** cont_snap_df.call of the snapshots that this file makes. */
enum cont_pin_snap { SNAP_OF_READERS = 1, SNAP_PINNED, SNAP_OF_USER };

struct pin_df {
	uint8_t  hdl[16];
	uint64_t id, epoch;
	uint64_t until;  /**< HLC */
	uint64_t action; /**< CONT_PIN_READ or CONT_PIN_COMPARE */
};
static_assert(sizeof(struct pin_df) == 48, "stored");

struct pins {
	struct pin_df *v; /**< has space for one more */
	size_t         nr;
};

static daos_epoch_t
now(void)
{
	return hlc_get(dss_hlc(dss_engine()));
}

/* ---- stored pins ---- */

/** Reads the pins that are in force. The caller frees the array, also after an error. */
MAY_YIELD static int
pins_get(struct rdb_tx *tx, const uuid_t cont, struct pins *ret_pins)
{
	struct rdb_path path = pool_path_uuid(CONT_KVS_CONT, cont);
	d_iov_t         key, value = {0};
	int             rc;

	d_iov_set(&key, KEY_PINS, strlen(KEY_PINS));
	rc = rdb_tx_lookup(tx, &path, &key, &value);
	*ret_pins = (struct pins){.v = malloc(value.iov_len + sizeof(struct pin_df))};
	if (rc != 0 && rc != -DER_NONEXIST)
		return rc;
	if (ret_pins->v == NULL)
		return -DER_NOMEM;
	for (size_t off = 0; off + sizeof(struct pin_df) <= value.iov_len; off += sizeof(struct pin_df)) {
		struct pin_df     *pin = memcpy(&ret_pins->v[ret_pins->nr], (char *)value.iov_buf + off, sizeof(*pin));
		struct cont_hdl_df hdl;

		rc = cont_hdl_get(tx, pin->hdl, &hdl);
		if (rc != 0 && rc != -DER_NO_HDL)
			return rc;
		ret_pins->nr += rc == 0 && pin->until > now();
	}
	return 0;
}

static int
pins_put(struct rdb_tx *tx, const uuid_t cont, const struct pins *pins)
{
	struct rdb_path path = pool_path_uuid(CONT_KVS_CONT, cont);
	d_iov_t         key, value;

	d_iov_set(&key, KEY_PINS, strlen(KEY_PINS));
	d_iov_set(&value, pins->v, pins->nr * sizeof(*pins->v));
	return pins->nr == 0 ? rdb_tx_delete(tx, &path, &key) : rdb_tx_update(tx, &path, &key, &value);
}

static bool
pins_have(const struct pins *pins, daos_epoch_t epoch)
{
	for (size_t i = 0; i < pins->nr; i++)
		if (pins->v[i].epoch == epoch)
			return true;
	return false;
}

/* ---- snapshots of moments ---- */

/** Finds the cont_snap_df.call of the snapshot at @epoch, or 0 if there is none. */
MAY_YIELD static int
snap_kind(struct rdb_tx *tx, const uuid_t cont, daos_epoch_t epoch, uint64_t *ret_kind)
{
	struct cont_snap_df df;
	int                 rc = cont_snap_get(tx, cont, epoch, &df);

	*ret_kind = rc == 0 ? df.call : 0;
	return rc == -DER_NONEXIST ? 0 : rc;
}

/** The snapshot stays without a name if a user has given that name to another one. */
MAY_YIELD static int
snap_make(struct rdb_tx *tx, const uuid_t cont, daos_epoch_t epoch, enum cont_pin_snap kind)
{
	time_t    time = (time_t)(hlc_to_unix_ns(epoch) / NSEC_PER_SEC);
	char      name[64];
	struct tm tm;
	int       rc;

	gmtime_r(&time, &tm);
	(void)strftime(name, sizeof(name), kind == SNAP_PINNED ? "pinned-%Y%m%d-%H%M%S" : "reading-%Y%m%d-%H%M%S", &tm);
	rc = cont_snap_check_name(tx, cont, name);
	return rc != 0 && rc != -DER_EXIST ? rc : cont_snap_put(tx, cont, epoch, kind, rc == 0 ? name : NULL);
}

MAY_YIELD static int
drop_unread_snaps(struct rdb_tx *tx, const uuid_t cont, const struct cont_snaps *snaps, const struct pins *pins)
{
	int rc = 0;

	for (uint32_t i = 0; i < snaps->epochs.nr && rc == 0; i++) {
		daos_epoch_t epoch = snaps->epochs.v[i];
		uint64_t     kind;

		if (!cont_epoch_is_second(epoch) || pins_have(pins, epoch))
			continue;
		rc = snap_kind(tx, cont, epoch, &kind);
		if (rc == 0 && kind == SNAP_OF_READERS)
			rc = cont_snap_del(tx, cont, epoch);
	}
	return rc;
}

/** The moment of @pin is leaving the history. max_snapshot does not apply, because the state would be lost. */
MAY_YIELD static int
keep_moment(struct rdb_tx *tx, const uuid_t cont, const struct pin_df *pin, bool gives_way)
{
	enum cont_pin_snap wanted = gives_way && pin->action == CONT_PIN_READ ? SNAP_PINNED : SNAP_OF_READERS;
	uint64_t           kind;
	int                rc = snap_kind(tx, cont, pin->epoch, &kind);

	if (rc == 0 && (kind == 0 || (kind == SNAP_OF_READERS && wanted == SNAP_PINNED)))
		rc = snap_make(tx, cont, pin->epoch, wanted);
	return rc;
}

MAY_YIELD int
cont_pins_put_timeline(struct rdb_tx *tx, crt_rpc_t *rpc, const uuid_t cont, const struct cont_history *before, bool gives_way,
		       struct cont_snaps *snaps)
{
	const struct cont_history *after = cont_history_of(snaps);
	struct pins                pins;
	int                        rc = pins_get(tx, cont, &pins);

	if (cont_history_period(after, VOS_DAYS) == 0) /* Without a history, nothing would remove the snapshots of readers later. */
		pins.nr = 0;
	for (size_t i = 0; i < pins.nr && rc == 0; i++)
		if (cont_history_offers(before, pins.v[i].epoch) && !cont_history_offers(after, pins.v[i].epoch))
			rc = keep_moment(tx, cont, &pins.v[i], gives_way);
	if (rc == 0)
		rc = drop_unread_snaps(tx, cont, snaps, &pins);
	if (rc == 0)
		rc = pins_put(tx, cont, &pins);
	free(pins.v);
	if (rc == 0)
		rc = cont_timeline_put(tx, cont, snaps);
	return rc != 0 ? rc : cont_snaps_get(tx, cont, rpc, snaps);
}

/* ---- requests ---- */

struct pinning {
	struct rdb_tx                   *tx;
	const struct cont_moment_pin_in *in;
	struct cont_hdl_df               hdl;
	struct cont_snaps                snaps;
	uint64_t                         kind;       /**< of the snapshot at the request's epoch, as snap_kind() returns it */
	bool                             is_offered; /**< The history has that moment. */
	uint32_t                         snap_nr;    /**< before the request */
};

/** A pin can take space that writers need. It is therefore only for users who may write, although their handle may be read-only. */
MAY_YIELD static int
pin_add(const struct pinning *p, struct pins *pins)
{
	const struct cont_moment_pin_in *in = p->in;
	struct pin_df                    pin = {.id = in->id, .epoch = in->epoch, .until = DAOS_EPOCH_MAX, .action = in->action};
	struct cont_rights               rights;
	int                              rc = cont_rights_get(p->tx, in->cont.b, p->hdl.pool_hdl, &rights);

	if (rc != 0 || !(rights.perms & DAOS_ACL_PERM_WRITE))
		return rc != 0 ? rc : -DER_NO_PERM;
	if (!p->is_offered && p->kind != SNAP_OF_READERS)
		return p->kind == 0 ? -DER_NONEXIST : 0;
	if (pins->nr >= PIN_NR_MAX)
		return -DER_OVERFLOW;
	uuid_copy(pin.hdl, in->cont_hdl.b);
	if (in->seconds != 0)
		pin.until = now() + hlc_span_from_ns(MIN_OF(in->seconds, 86400u) * NSEC_PER_SEC);
	pins->v[pins->nr++] = pin;
	return 0;
}

MAY_YIELD static int
pins_change(const struct pinning *p)
{
	const struct cont_moment_pin_in *in = p->in;
	struct pins                      pins;
	size_t                           nr = 0;
	int                              rc = pins_get(p->tx, in->cont.b, &pins);

	for (size_t i = 0; i < pins.nr; i++)
		if (pins.v[i].id != in->id || uuid_compare(pins.v[i].hdl, in->cont_hdl.b) != 0)
			pins.v[nr++] = pins.v[i];
	pins.nr = nr;
	if (rc == 0 && in->action != CONT_PIN_RELEASE)
		rc = pin_add(p, &pins);
	if (rc == 0)
		rc = drop_unread_snaps(p->tx, in->cont.b, &p->snaps, &pins);
	if (rc == 0)
		rc = pins_put(p->tx, in->cont.b, &pins);
	free(pins.v);
	return rc;
}

/** A snapshot that the service has made becomes the user's, so that neither a reader nor an undo destroys it. */
MAY_YIELD static int
snapshot_for_user(const struct pinning *p)
{
	const struct cont_moment_pin_in *in = p->in;
	int                              rc = 0;

	if (p->kind == 0)
		rc = p->is_offered ? cont_snap_check_count(p->tx, in->cont.b, p->snap_nr) : -DER_NONEXIST;
	else if (p->kind != SNAP_OF_READERS && p->kind != SNAP_PINNED)
		rc = -DER_ALREADY;
	if (rc == 0 && in->name != NULL)
		rc = cont_snap_check_name(p->tx, in->cont.b, in->name);
	return rc != 0 ? rc : cont_snap_put(p->tx, in->cont.b, in->epoch, SNAP_OF_USER, in->name);
}

MAY_YIELD static int
snapshot_for_undo(const struct pinning *p)
{
	int rc = 0;

	if (p->kind == 0)
		rc = p->is_offered ? cont_snap_check_count(p->tx, p->in->cont.b, p->snap_nr) : -DER_NONEXIST;
	else if (p->kind != SNAP_OF_READERS)
		rc = -DER_ALREADY;
	return rc != 0 ? rc : snap_make(p->tx, p->in->cont.b, p->in->epoch, SNAP_PINNED);
}

MAY_YIELD static int
apply_action(const struct pinning *p)
{
	enum cont_pin_action action = p->in->action;

	if (action != CONT_PIN_SNAPSHOT)
		rdb_tx_set_level(p->tx, RDB_PREFERRED);
	if (action == CONT_PIN_READ || action == CONT_PIN_COMPARE || action == CONT_PIN_RELEASE)
		return pins_change(p);
	if (!(p->hdl.capas & SEC_CONT_CAPA_WRITE_DATA))
		return -DER_NO_PERM;
	if (action == CONT_PIN_UNDO_END) /* The snapshot must not be all that is left of the state. */
		return p->kind == SNAP_PINNED && p->is_offered ? cont_snap_del(p->tx, p->in->cont.b, p->in->epoch) : 0;
	return action == CONT_PIN_SNAPSHOT ? snapshot_for_user(p) : snapshot_for_undo(p);
}

MAY_YIELD static int
pin_tx(struct pool_op *op, void *arg)
{
	const struct cont_moment_pin_in *in = op->rpc->cr_input;
	struct pinning                  *p = arg;
	int                              rc = cont_hdl_check(op->tx, in->cont.b, in->cont_hdl.b, SEC_CONT_CAPA_READ_DATA, &p->hdl);

	p->tx = op->tx;
	if (rc == 0)
		rc = cont_snaps_get(op->tx, in->cont.b, op->rpc, &p->snaps);
	if (rc == 0)
		rc = snap_kind(op->tx, in->cont.b, in->epoch, &p->kind);
	if (rc != 0)
		return rc;
	p->snap_nr = p->snaps.epochs.nr;
	p->is_offered = cont_history_offers(cont_history_of(&p->snaps), in->epoch);
	rc = apply_action(p);
	if (rc == 0 && in->action == CONT_PIN_SNAPSHOT)
		rc = cont_mtime_update(op->svc, op->tx, in->cont.b);
	return rc != 0 ? rc : cont_snaps_get(op->tx, in->cont.b, op->rpc, &p->snaps);
}

MAY_YIELD int
cont_op_moment_pin(struct pool_svc *svc, crt_rpc_t *rpc)
{
	const struct cont_moment_pin_in *in = rpc->cr_input;
	struct cont_svc                 *cs = svc->ps_cont;
	struct pinning                   p = {.in = in};
	int                              rc;

	if (in->action >= CONT_PIN_ACTION_NR || (in->name != NULL && !cont_snap_name_is_valid(in->name)))
		return -DER_INVAL;
	ult_mutex_lock(&cs->snap_lock);
	rc = pool_op_run(svc, rpc, pin_tx, &p);
	if (rc == 0 && p.snaps.epochs.nr != p.snap_nr)
		(void)!cont_tgts_snaps(svc, in->cont.b, p.snaps, true);
	ult_mutex_unlock(&cs->snap_lock);
	return rc;
}
