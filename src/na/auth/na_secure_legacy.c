/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The handshake of release 3480b63, which is used only with programs and engines of that release. It has no forward secrecy. It
 * takes one round trip, in which each end presents its ticket and adds a nonce.
 *
 *     caller ── HELLO: ticket, nonce, signed with the ticket's key ──▶ other end
 *            ◀── WELCOME: ticket, nonce, proof that it has the keys ──
 *            ── the first protected message: the caller's proof ──▶
 *
 * The channel's keys are derived from both handshake messages and from the key of the client's ticket, whichever end the client is.
 * Between two engines the caller's ticket is used. The client thereby knows that its peer is an engine, the engine knows the
 * client's user, and recorded messages cannot be replayed. A client cannot verify an engine's HELLO, and relies on the caller's
 * proof instead. Clients do not talk to each other.
 */
#define D_LOGFAC LOG_FAC_NA
#include <daos_errno.h>
#include <openssl/crypto.h>
#include <stdlib.h>
#include "base/log.h"
#include "na/auth/na_secure_int.h"
#include "platform/platform_time.h"

/** A HELLO whose nonce begins with these bytes says that its sender has tried TLS first, like TLS_FALLBACK_SCSV of RFC 7507. */
#define FALLBACK_MARK       "FALLBACK"
#define FALLBACK_MARK_BYTES 8

/** Derives a channel's keys from a ticket's key and both handshake messages. @ret_mac is the proof that WELCOME must carry. */
static int
keys_derive(struct secure_channel *ch, const uint8_t key[NA_KEY_BYTES], const struct secure_handshake *hello,
	    const struct secure_handshake *welcome, uint8_t ret_mac[NA_KEY_BYTES])
{
	struct secure_handshake both[2] = {*hello, *welcome};
	uint8_t                 master[NA_KEY_BYTES], keys[2][NA_KEY_BYTES];
	int                     rc = na_hmac(key, both, sizeof(both) - sizeof(both[1].mac), master);

	if (rc == 0)
		rc = na_hmac(master, "from the caller", strlen("from the caller"), keys[0]);
	if (rc == 0)
		rc = na_hmac(master, "to the caller", strlen("to the caller"), keys[1]);
	if (rc == 0)
		rc = secure_keys_set(ch, keys[!ch->calls], keys[ch->calls]);
	if (rc == 0)
		rc = na_hmac(master, "welcome", strlen("welcome"), ret_mac);
	OPENSSL_cleanse(master, sizeof(master));
	OPENSSL_cleanse(keys, sizeof(keys));
	return rc;
}

/** Builds a handshake message with the current session ticket, and returns that ticket's key. */
static int
handshake_make(struct secure_na *na, struct secure_channel *ch, struct secure_handshake *ret_handshake,
	       uint8_t ret_key[NA_KEY_BYTES])
{
	pthread_mutex_lock(&na->lock);
	*ret_handshake = (struct secure_handshake){.id = ch->id, .ticket = na->session.ticket};
	memcpy(ret_key, na->session.key, NA_KEY_BYTES);
	ch->ticket_nr = na->ticket_nr;
	pthread_mutex_unlock(&na->lock);
	return na_random(ret_handshake->nonce, sizeof(ret_handshake->nonce));
}

static int
hello_mac(const uint8_t key[NA_KEY_BYTES], const struct secure_handshake *hello, uint8_t ret_mac[NA_KEY_BYTES])
{
	return na_hmac(key, hello, offsetof(struct secure_handshake, mac), ret_mac);
}

static int
ticket_key_derive(const struct secure_ep *g, const struct na_ticket *ticket, uint8_t ret_key[NA_KEY_BYTES])
{
	D_ASSERT(g->na->is_engine);
	return secure_refusal_of(g, ticket, na_ticket_key(&g->keys.secrets, ticket, plat_system_ns() / NSEC_PER_SEC, ret_key));
}

/* ---- the caller ---- */

int
secure_legacy_call(struct secure_ep *g, struct secure_channel *ch)
{
	int rc;

	secure_channel_drop_handshake(g, ch);
	ch->protocol = SECURE_LEGACY;
	ch->hello = malloc(sizeof(*ch->hello));
	rc = ch->hello == NULL ? -DER_NOMEM : handshake_make(g->na, ch, ch->hello, ch->ticket_key);
	if (rc != 0)
		return rc;
	memcpy(ch->hello->nonce, FALLBACK_MARK, FALLBACK_MARK_BYTES);
	return hello_mac(ch->ticket_key, ch->hello, ch->hello->mac);
}

static int
welcome_check(struct secure_ep *g, struct secure_channel *ch, const struct secure_handshake *welcome)
{
	uint8_t mac[NA_KEY_BYTES];
	int     rc = 0;

	if (welcome->ticket.user != 0)
		rc = g->na->is_engine ? ticket_key_derive(g, &welcome->ticket, ch->ticket_key) : -DER_NO_PERM;
	if (rc == 0)
		rc = keys_derive(ch, ch->ticket_key, ch->hello, welcome, mac);
	if (rc == 0 && CRYPTO_memcmp(mac, welcome->mac, sizeof(mac)) != 0)
		rc = -DER_NO_PERM;
	if (rc != 0)
		secure_warn(g, "a peer has no valid session ticket for this system; nothing is sent to it");
	return rc == 0 ? 0 : -DER_UNREACH;
}

int
secure_legacy_welcome_recv(struct secure_ep *g, struct secure_channel *ch, const struct na_msg *msg)
{
	struct secure_handshake welcome;
	int                     rc;

	if (msg->len != sizeof(welcome))
		return -DER_UNREACH;
	memcpy(&welcome, msg->data, sizeof(welcome));
	rc = welcome_check(g, ch, &welcome);
	if (rc != 0)
		return rc;
	ch->peer_id = welcome.id;
	ch->user = welcome.ticket.user;
	ch->end_s = welcome.ticket.end_s;
	ch->secret_id = ch->user != 0 ? welcome.ticket.secret_id : ch->hello->ticket.secret_id;
	return secure_channel_up(g, ch);
}

/* ---- the accepting end ---- */

/** Verifies a HELLO on an engine. Errors: NO_PERM | TIMEDOUT | NOMEM */
static int
hello_check(struct secure_ep *g, const struct secure_handshake *hello, uint8_t ret_key[NA_KEY_BYTES])
{
	uint8_t mac[NA_KEY_BYTES];
	int     rc = ticket_key_derive(g, &hello->ticket, ret_key);

	if (rc == 0)
		rc = hello_mac(ret_key, hello, mac);
	if (rc == 0 && CRYPTO_memcmp(mac, hello->mac, sizeof(mac)) != 0)
		rc = -DER_NO_PERM;
	return rc;
}

/** Accepts a channel and sends WELCOME. @callers_key is NULL on a client, which uses the key of its own ticket. */
static int
welcome_send(struct secure_ep *g, na_addr_t from, const struct secure_handshake *hello, const uint8_t *callers_key)
{
	struct secure_channel  *ch = secure_channel_new(g, from, SECURE_ACCEPTED);
	struct secure_handshake welcome;
	uint8_t                 own_key[NA_KEY_BYTES];
	int                     rc;

	if (ch == NULL)
		return -DER_NOMEM;
	rc = handshake_make(g->na, ch, &welcome, own_key);
	if (rc == 0)
		rc = keys_derive(ch, callers_key != NULL ? callers_key : own_key, hello, &welcome, welcome.mac);
	OPENSSL_cleanse(own_key, sizeof(own_key));
	if (rc != 0) {
		secure_channel_end(g, ch, rc);
		return rc;
	}
	ch->protocol = SECURE_LEGACY;
	ch->peer_id = hello->id;
	ch->user = hello->ticket.user;
	ch->end_s = hello->ticket.end_s;
	ch->secret_id = hello->ticket.secret_id;
	secure_plain_send(g, from, (struct secure_tail){.to = hello->id, .from = ch->id, .kind = SECURE_WELCOME}, &welcome,
			  sizeof(welcome));
	return 0;
}

int
secure_legacy_hello_recv(struct secure_ep *g, na_addr_t from, const struct na_msg *msg)
{
	struct secure_handshake hello;
	uint8_t                 key[NA_KEY_BYTES];
	int                     rc;

	if (msg->len != sizeof(hello))
		return -DER_NO_PERM;
	memcpy(&hello, msg->data, sizeof(hello));
	/* Both ends know TLS. Either an attacker has made the caller fall back, or this end has just been upgraded. */
	if (memcmp(hello.nonce, FALLBACK_MARK, FALLBACK_MARK_BYTES) == 0)
		return -DER_AGAIN;
	if (g->na->is_engine)
		rc = hello_check(g, &hello, key);
	else
		rc = hello.ticket.user == 0 && hello.ticket.end_s == 0 ? 0 : -DER_NO_PERM;
	if (rc == 0)
		rc = welcome_send(g, from, &hello, g->na->is_engine ? key : NULL);
	OPENSSL_cleanse(key, sizeof(key));
	return rc;
}
