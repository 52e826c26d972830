/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Carries the TLS handshake of a secure channel (na_tls.h) in messages. A call to an engine takes one round trip:
 *
 *     caller ── TLS_HELLO: ClientHello ──▶ engine
 *            ◀── TLS_FLIGHT: ServerHello to Finished ──
 *            ── TLS_FLIGHT: Finished; then protected messages ──▶
 *
 * An engine calls a client to access its memory. A client cannot be the TLS server, because it can derive no keys. It therefore
 * answers TLS_HELLO with TLS_REVERSE, which has its own ClientHello, and the engine continues as the server. Clients do not talk to
 * each other.
 *
 * A peer of release 3480b63 answers TLS_HELLO with UNKNOWN. The caller then falls back to na_secure_legacy.c.
 */
#define D_LOGFAC LOG_FAC_NA
#include <daos_errno.h>
#include <openssl/crypto.h>
#include "base/log.h"
#include "na/auth/na_secure_int.h"
#include "platform/platform.h"

#define ANSWERING_NS         (60 * NSEC_PER_SEC) /**< A caller may take this long to finish its handshake. */
#define ANSWERING_CROWDED_NS (2 * NSEC_PER_SEC)  /**< The same, while further callers are waiting for room. */
#define FRESH_NS             (10 * NSEC_PER_SEC) /**< After this time, a refusal has a confirmed ticket renewed again. */

void
secure_warn(struct secure_ep *g, const char *text)
{
	uint64_t now_ns = plat_boot_ns();

	if (g->warned_ns != 0 && now_ns - g->warned_ns < NSEC_PER_SEC)
		return;
	g->warned_ns = now_ns;
	D_ERROR("%s", text);
}

/* ---- both ends ---- */

/** After NO_PERM, a client can give up. After AGAIN, clients of all releases ask once more. */
int
secure_refusal_of(const struct secure_ep *g, const struct na_ticket *ticket, int rc)
{
	return rc == -DER_NO_PERM && na_keys_judge(&g->keys, ticket->secret_id) == NA_SECRET_RETIRED ? -DER_AGAIN : rc;
}

/** Makes this end the TLS client, with the current session ticket. */
static int
client_begin(struct secure_na *na, struct secure_channel *ch)
{
	pthread_mutex_lock(&na->lock);
	ch->tls = na_tls_client_new(na->tls_context, &na->session);
	ch->ticket_nr = na->ticket_nr;
	pthread_mutex_unlock(&na->lock);
	return ch->tls == NULL ? -DER_NOMEM : na_tls_step(ch->tls, NULL, 0);
}

/** Makes this engine the TLS server for the ClientHello in @msg. */
static int
server_begin(struct secure_ep *g, struct secure_channel *ch, const struct na_msg *msg)
{
	D_ASSERT(g->na->is_engine);
	na_tls_free(ch->tls);
	ch->tls = na_tls_server_new(g->na->tls_context, &g->keys.secrets);
	if (ch->tls == NULL)
		return -DER_NOMEM;
	return secure_refusal_of(g, &ch->tls->session.ticket, na_tls_step(ch->tls, msg->data, msg->len));
}

static void
flight_send(struct secure_ep *g, struct secure_channel *ch, enum secure_kind kind)
{
	if (ch->tls->flight_bytes > 0)
		secure_plain_send(g, ch->addr, (struct secure_tail){.to = ch->peer_id, .from = ch->id, .kind = kind},
				  ch->tls->flight, ch->tls->flight_bytes);
}

/** TLS does not cover the tails of its messages. So the keys depend on the channel's IDs, and on which end has called. */
static int
handshake_complete(struct secure_ep *g, struct secure_channel *ch)
{
	bool     is_server = ch->tls->secrets != NULL;
	uint64_t binding[] = {ch->calls ? ch->id : ch->peer_id, ch->calls ? ch->peer_id : ch->id, ch->calls == is_server};
	uint8_t  keys[2][NA_KEY_BYTES];
	int      rc = na_tls_export(ch->tls, binding, sizeof(binding), keys[0], keys[1]);

	if (rc == 0)
		rc = secure_keys_set(ch, keys[0], keys[1]);
	OPENSSL_cleanse(keys, sizeof(keys));
	if (rc != 0)
		return rc;
	ch->secret_id = ch->tls->session.ticket.secret_id;
	if (is_server) {
		ch->user = ch->tls->session.ticket.user;
		ch->end_s = ch->tls->session.ticket.end_s;
	}
	return secure_channel_up(g, ch);
}

static int
peer_distrust(struct secure_ep *g)
{
	secure_warn(g, "a peer has no valid session ticket for this system; nothing is sent to it");
	return -DER_UNREACH;
}

/** Each end receives one TLS_FLIGHT, which completes its handshake. */
static int
flight_recv(struct secure_ep *g, struct secure_channel *ch, const struct secure_tail *tail, const struct na_msg *msg)
{
	if (na_tls_step(ch->tls, msg->data, msg->len) != 0 || !na_tls_is_complete(ch->tls))
		return peer_distrust(g);
	ch->peer_id = tail->from;
	flight_send(g, ch, SECURE_TLS_FLIGHT);
	return handshake_complete(g, ch);
}

/* ---- the caller ---- */

void
secure_hello_send(struct secure_ep *g, struct secure_channel *ch)
{
	D_ASSERT(ch->state == SECURE_CALLING);
	if (ch->protocol == SECURE_LEGACY)
		secure_plain_send(g, ch->addr, (struct secure_tail){.from = ch->id, .kind = SECURE_HELLO}, ch->hello,
				  sizeof(*ch->hello));
	else
		flight_send(g, ch, ch->tls->secrets == NULL ? SECURE_TLS_HELLO : SECURE_TLS_FLIGHT);
}

int
secure_call(struct secure_ep *g, struct secure_channel *ch)
{
	int rc = client_begin(g->na, ch);

	if (rc == 0)
		secure_hello_send(g, ch);
	return rc;
}

/**
 * Handles REFUSED, and returns the error for the waiting messages. Callers retry after UNREACH, when the ticket may have been
 * renewed.
 */
static int
refusal_reason(struct secure_ep *g, const struct secure_channel *ch, const struct na_msg *msg)
{
	int32_t why = 0;

	if (msg->len == sizeof(why))
		memcpy(&why, msg->data, sizeof(why));
	if (why == -DER_AGAIN && g->na->renew != NULL)
		g->na->renew(g->na->arg, false);
	if (why == -DER_NOMEM || why == -DER_AGAIN || ch->ticket_nr != g->na->ticket_nr)
		return -DER_UNREACH;
	if (g->na->is_engine) {
		secure_warn(g, "another engine refused to authenticate this engine: all servers need the same "
			       "fabric_security and fabric_key");
		return -DER_UNREACH;
	}
	if (why == -DER_TIMEDOUT)
		secure_warn(g, "authentication failed because this program's session ticket has expired; check that "
			       "daos_agent is running and can reach a server");
	else
		secure_warn(g, "authentication failed because the engines refuse this program's session ticket: it is from "
			       "another system, or was issued before fabric_key changed");
	if (g->na->renew == NULL || (g->na->is_confirmed && plat_boot_ns() < g->na->ticket_ns + FRESH_NS))
		return -DER_NO_PERM;
	g->na->renew(g->na->arg, true);
	return -DER_UNREACH;
}

static int
reverse_recv(struct secure_ep *g, struct secure_channel *ch, const struct secure_tail *tail, const struct na_msg *msg)
{
	if (!g->na->is_engine) {
		secure_warn(g, "another client answers at the address of an engine; nothing is sent to it");
		return -DER_NO_PERM;
	}
	if (server_begin(g, ch, msg) != 0 || ch->tls->session.ticket.user == 0)
		return peer_distrust(g);
	ch->peer_id = tail->from;
	flight_send(g, ch, SECURE_TLS_FLIGHT);
	return 0;
}

static int
fall_back(struct secure_ep *g, struct secure_channel *ch)
{
	int rc = secure_legacy_call(g, ch);

	if (rc == 0)
		secure_hello_send(g, ch);
	return rc;
}

/** A hello is repeated until it is answered, so answers can come twice. Whatever does not fit the channel's state is ignored. */
int
secure_handshake_recv(struct secure_ep *g, struct secure_channel *ch, const struct secure_tail *tail, const struct na_msg *msg)
{
	D_ASSERT(ch->state == SECURE_CALLING || ch->state == SECURE_ANSWERING);
	if (ch->calls && tail->kind == SECURE_REFUSED)
		return refusal_reason(g, ch, msg);
	if (ch->protocol == SECURE_LEGACY)
		return tail->kind == SECURE_WELCOME ? secure_legacy_welcome_recv(g, ch, msg) : 0;
	if (tail->kind == SECURE_TLS_FLIGHT)
		return flight_recv(g, ch, tail, msg);
	if (!ch->calls || ch->tls->secrets != NULL)
		return 0;
	if (tail->kind == SECURE_TLS_REVERSE)
		return reverse_recv(g, ch, tail, msg);
	return tail->kind == SECURE_UNKNOWN ? fall_back(g, ch) : 0;
}

/* ---- the accepting end ---- */

/** Ends the handshakes whose callers are gone. Returns false if there is no room for another one. */
static bool
answering_make_room(struct secure_ep *g)
{
	uint64_t               now_ns = plat_boot_ns();
	struct secure_channel *ch, *next;

	d_list_for_each_safe(ch, next, &g->answering, answering) {
		if (now_ns - ch->heard_ns < (g->answering_nr < SECURE_ANSWERING_NR_MAX ? ANSWERING_NS : ANSWERING_CROWDED_NS))
			break;
		secure_channel_end(g, ch, -DER_UNREACH);
	}
	return g->answering_nr < SECURE_ANSWERING_NR_MAX;
}

static int
tls_hello_recv(struct secure_ep *g, na_addr_t from, const struct secure_tail *tail, const struct na_msg *msg)
{
	enum secure_kind       answer = g->na->is_engine ? SECURE_TLS_FLIGHT : SECURE_TLS_REVERSE;
	struct secure_channel *ch;
	int                    rc;

	d_list_for_each(ch, &g->answering, answering) {
		if (ch->peer_id == tail->from && ch->addr == from) { /* The caller has repeated its hello. */
			flight_send(g, ch, answer);
			return 0;
		}
	}
	if (!answering_make_room(g))
		return 0; /* The caller will repeat its hello. */
	ch = secure_channel_new(g, from, SECURE_ANSWERING);
	if (ch == NULL)
		return -DER_NOMEM;
	ch->peer_id = tail->from;
	rc = g->na->is_engine ? server_begin(g, ch, msg) : client_begin(g->na, ch);
	if (rc == 0)
		flight_send(g, ch, answer);
	else
		secure_channel_end(g, ch, rc);
	return rc;
}

void
secure_hello_recv(struct secure_ep *g, na_addr_t from, const struct secure_tail *tail, const struct na_msg *msg)
{
	int32_t rc = tail->kind == SECURE_TLS_HELLO ? tls_hello_recv(g, from, tail, msg) : secure_legacy_hello_recv(g, from, msg);

	if (rc == -DER_NO_PERM)
		secure_warn(g, "refused a handshake: the peer's session ticket is forged, or was issued with another "
			       "fabric_key or fabric_security");
	if (rc != 0)
		secure_plain_send(g, from, (struct secure_tail){.to = tail->from, .kind = SECURE_REFUSED}, &rc, sizeof(rc));
}
