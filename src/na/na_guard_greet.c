/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * How a channel comes up: one round trip, in which each end shows its ticket and adds a nonce.
 *
 *     caller ── HELLO: ticket, nonce, signed with the ticket's key ──▶ other end
 *            ◀── WELCOME: ticket, nonce, proof that it has the keys ──
 *            ── the first sealed message: the caller's proof ──▶
 *
 * The channel's keys come from both greetings and from the key of the client's ticket, whichever end that is; between engines
 * from the caller's. So a client knows that the other end is an engine, and an engine which user is there, and nothing that was
 * recorded earlier is of use. A client cannot check an engine's HELLO; it relies on the caller's proof. Clients do not talk to
 * each other.
 */
#define D_LOGFAC LOG_FAC_NA
#include <daos_errno.h>
#include <openssl/crypto.h>
#include <stdlib.h>
#include "base/log.h"
#include "na/na_guard_int.h"
#include "platform/platform.h"

#define FRESH_NS (10 * NSEC_PER_SEC) /**< asking again for a pass that is younger is of no use */

void
guard_warn(struct guard_ep *g, const char *text)
{
	uint64_t now_ns = plat_boot_ns();

	if (g->warned_ns != 0 && now_ns - g->warned_ns < NSEC_PER_SEC)
		return;
	g->warned_ns = now_ns;
	D_ERROR("%s", text);
}

/** With the present pass, whose key it returns. */
static int
greeting_make(struct guard_na *na, struct guard_channel *ch, struct guard_greeting *ret_greeting, uint8_t ret_key[NA_KEY_BYTES])
{
	pthread_mutex_lock(&na->lock);
	*ret_greeting = (struct guard_greeting){.id = ch->id, .ticket = na->pass.ticket};
	memcpy(ret_key, na->pass.key, NA_KEY_BYTES);
	ch->pass_nr = na->pass_nr;
	pthread_mutex_unlock(&na->lock);
	return na_random(ret_greeting->nonce, sizeof(ret_greeting->nonce));
}

static int
hello_mac(const uint8_t key[NA_KEY_BYTES], const struct guard_greeting *hello, uint8_t ret_mac[NA_KEY_BYTES])
{
	return na_hmac(key, hello, offsetof(struct guard_greeting, mac), ret_mac);
}

static int
ticket_key(const struct guard_na *na, const struct na_ticket *ticket, uint8_t ret_key[NA_KEY_BYTES])
{
	D_ASSERT(na->is_engine);
	return na_ticket_key(&na->secrets, ticket, plat_realtime_ns() / NSEC_PER_SEC, ret_key);
}

/* ---- the caller ---- */

void
guard_hello_send(struct guard_ep *g, struct guard_channel *ch)
{
	D_ASSERT(ch->state == GUARD_CALLING);
	guard_plain_send(g, ch->addr, (struct guard_tail){.from = ch->id, .kind = GUARD_HELLO}, ch->hello, sizeof(*ch->hello));
}

int
guard_call(struct guard_ep *g, struct guard_channel *ch)
{
	int rc;

	ch->hello = malloc(sizeof(*ch->hello));
	rc = ch->hello == NULL ? -DER_NOMEM : greeting_make(g->na, ch, ch->hello, ch->pass_key);
	if (rc == 0)
		rc = hello_mac(ch->pass_key, ch->hello, ch->hello->mac);
	if (rc == 0)
		guard_hello_send(g, ch);
	return rc;
}

/** What the messages that wait fail with. Callers repeat them after UNREACH: by then there may be a better pass. */
static int
refusal_reason(struct guard_ep *g, const struct na_msg *msg)
{
	int32_t why = 0;

	if (msg->len == sizeof(why))
		memcpy(&why, msg->data, sizeof(why));
	if (why == -DER_NOMEM)
		return -DER_UNREACH;
	if (g->na->is_engine)
		guard_warn(g, "an engine refuses this one: all servers need the same fabric_security and fabric_key");
	else if (why == -DER_TIMEDOUT)
		guard_warn(
			g,
			"engines refuse this program, for its pass has expired: is daos_agent running, and can it reach a server?");
	else
		guard_warn(g,
			   "engines refuse the pass of this program: it is of another system, or of before a change of fabric_key");
	if (g->na->is_engine)
		return -DER_UNREACH;
	if (g->na->renew == NULL || plat_boot_ns() < g->na->pass_ns + FRESH_NS)
		return -DER_NO_PERM;
	g->na->renew(g->na->arg);
	return -DER_UNREACH;
}

static int
welcome_check(struct guard_ep *g, struct guard_channel *ch, const struct guard_greeting *welcome)
{
	uint8_t mac[NA_KEY_BYTES];
	int     rc = 0;

	if (welcome->ticket.user != 0)
		rc = g->na->is_engine ? ticket_key(g->na, &welcome->ticket, ch->pass_key) : -DER_NO_PERM;
	if (rc == 0)
		rc = guard_keys_set(ch, ch->pass_key, ch->hello, welcome, mac);
	if (rc == 0 && CRYPTO_memcmp(mac, welcome->mac, sizeof(mac)) != 0)
		rc = -DER_NO_PERM;
	if (rc != 0)
		guard_warn(g, "a peer that was called has no valid pass of this system; nothing is sent to it");
	return rc == 0 ? 0 : -DER_UNREACH;
}

int
guard_answer_recv(struct guard_ep *g, struct guard_channel *ch, const struct guard_tail *tail, const struct na_msg *msg)
{
	struct guard_greeting welcome;
	struct na_msg        *waiting;
	int                   rc;

	D_ASSERT(ch->state == GUARD_CALLING);
	if (tail->kind == GUARD_REFUSED)
		return refusal_reason(g, msg);
	if (msg->len != sizeof(welcome))
		return -DER_UNREACH;
	memcpy(&welcome, msg->data, sizeof(welcome));
	rc = welcome_check(g, ch, &welcome);
	if (rc != 0)
		return rc;
	free(ch->hello);
	ch->hello = NULL;
	ch->peer_id = welcome.id;
	ch->user = welcome.ticket.user;
	ch->end_s = welcome.ticket.end_s;
	ch->state = GUARD_UP;
	guard_channel_heard(g, ch);
	while ((waiting = d_list_first(&ch->waiting, struct na_msg, link)) != NULL) {
		d_list_del(&waiting->link);
		guard_msg_send(g, ch, waiting);
	}
	return guard_rmas_begin(g, ch);
}

/* ---- the other end ---- */

/** An engine's look at a HELLO. Errors: NO_PERM | TIMEDOUT | NOMEM */
static int
hello_check(struct guard_ep *g, const struct guard_greeting *hello, uint8_t ret_key[NA_KEY_BYTES])
{
	uint8_t mac[NA_KEY_BYTES];
	int     rc = ticket_key(g->na, &hello->ticket, ret_key);

	if (rc == 0)
		rc = hello_mac(ret_key, hello, mac);
	if (rc == 0 && CRYPTO_memcmp(mac, hello->mac, sizeof(mac)) != 0)
		rc = -DER_NO_PERM;
	if (rc == -DER_NO_PERM)
		guard_warn(g, "a caller was refused: its pass is forged, or made with another fabric_key or fabric_security");
	return rc;
}

/** @callers_key: NULL at a client, whose own one counts. */
static int
welcome_send(struct guard_ep *g, na_addr_t from, const struct guard_greeting *hello, const uint8_t *callers_key)
{
	struct guard_channel *ch = guard_channel_new(g, from, false);
	struct guard_greeting welcome;
	uint8_t               own_key[NA_KEY_BYTES];
	int                   rc;

	if (ch == NULL)
		return -DER_NOMEM;
	rc = greeting_make(g->na, ch, &welcome, own_key);
	if (rc == 0)
		rc = guard_keys_set(ch, callers_key != NULL ? callers_key : own_key, hello, &welcome, welcome.mac);
	OPENSSL_cleanse(own_key, sizeof(own_key));
	if (rc != 0) {
		guard_channel_end(g, ch, rc);
		return rc;
	}
	ch->peer_id = hello->id;
	ch->user = hello->ticket.user;
	ch->end_s = hello->ticket.end_s;
	guard_plain_send(g, from, (struct guard_tail){.to = hello->id, .from = ch->id, .kind = GUARD_WELCOME}, &welcome,
			 sizeof(welcome));
	return 0;
}

void
guard_hello_recv(struct guard_ep *g, na_addr_t from, const struct guard_tail *tail, const struct na_msg *msg)
{
	struct guard_greeting hello;
	uint8_t               key[NA_KEY_BYTES];
	int32_t               rc;

	if (msg->len != sizeof(hello))
		return;
	memcpy(&hello, msg->data, sizeof(hello));
	if (g->na->is_engine)
		rc = hello_check(g, &hello, key);
	else
		rc = hello.ticket.user == 0 && hello.ticket.end_s == 0 ? 0 : -DER_NO_PERM;
	if (rc == 0)
		rc = welcome_send(g, from, &hello, g->na->is_engine ? key : NULL);
	if (rc != 0)
		guard_plain_send(g, from, (struct guard_tail){.to = tail->from, .kind = GUARD_REFUSED}, &rc, sizeof(rc));
	OPENSSL_cleanse(key, sizeof(key));
}
