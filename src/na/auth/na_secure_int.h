/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The internal interface of the secure channel, and its wire format. All numbers are little endian. */
#pragma once

#include <openssl/evp.h>
#include <pthread.h>
#include <stdatomic.h>
#include "base/hash.h"
#include "na/na_class.h"
#include "na/auth/na_secure.h"
#include "na/auth/na_tls.h"

#define SECURE_MAGIC     0x31445247u /* "GRD1" */
#define SECURE_TAG_BYTES 16
#define SECURE_POLL_US   250000u /**< The interval at which waiting channels are checked. */
/** Marks the address of an accepted channel. Like a link's address, it needs no release. */
#define SECURE_ACCEPTED_BIT (3ULL << 62)
/** Bounds the memory that replayed hellos can occupy. An unfinished TLS handshake takes about 60 KiB. */
#define SECURE_ANSWERING_NR_MAX 512u
#define SECURE_ROUND_BYTES      (1u << 20) /**< A transfer is cut into rounds of this size. */

enum secure_kind {
	SECURE_HELLO = 1, /**< Opens a channel with the legacy handshake. The body is struct secure_handshake. */
	SECURE_WELCOME,   /**< Accepts a HELLO. The body is struct secure_handshake. */
	SECURE_REFUSED,   /**< Refuses a hello, with an int32_t error code. On a channel that is up, it asks for a newer ticket. */
	SECURE_UNKNOWN,   /**< Answers a protected message whose channel does not exist. */
	SECURE_MESSAGE,   /**< A message of the endpoint's user. The kinds from here to TAKEN are protected. */
	SECURE_READ,      /**< Requests the bytes that a struct secure_piece names. */
	SECURE_BYTES,     /**< Answers READ: data, followed by struct secure_piece. */
	SECURE_WRITE,     /**< Writes memory: data, followed by struct secure_piece. */
	SECURE_WRITTEN,   /**< Acknowledges a round of WRITE with a struct secure_piece. */
	SECURE_PROBE,     /**< Has no body. It fails, or is answered by UNKNOWN, if the peer is gone. */
	SECURE_OFFER,     /**< Stands for a whole round of BYTES or WRITE. The body is struct secure_offer. */
	SECURE_TAKEN,     /**< Frees the buffer of an OFFER, and repeats its body. */

	/* These have TLS records as their bodies. Release 3480b63 takes them for protected messages of an unknown channel. */
	SECURE_TLS_HELLO = 64,
	SECURE_TLS_REVERSE,
	SECURE_TLS_FLIGHT,
};

/** The trailer of every message. */
struct secure_tail {
	uint64_t to, from;                /**< The channel's IDs at the receiver and at the sender. */
	uint64_t seq;                     /**< Counts the protected messages in this direction, from 0. */
	uint64_t cookie;                  /**< The sender's cookie, which SECURE_UNKNOWN returns. */
	uint8_t  name[NA_NAME_BYTES_MAX]; /**< The sender's address. */
	uint16_t name_bytes;
	uint16_t kind;
	uint32_t magic;
	uint8_t  tag[SECURE_TAG_BYTES];
};
#define SECURE_BODY_BYTES_MAX (NA_MSG_BYTES_MAX - sizeof(struct secure_tail))

struct secure_handshake {
	uint64_t         id; /**< The channel's ID at the sender. */
	struct na_ticket ticket;
	uint8_t          nonce[16];
	uint8_t          mac[NA_KEY_BYTES];
};

struct secure_piece {
	uint64_t op;    /**< The ID of the round, chosen by its initiator. */
	uint64_t key;   /**< The key of the registered memory. */
	uint64_t off;   /**< The offset in that memory. */
	uint32_t bytes; /**< READ: the requested length. WRITE: the rest of the round, including this piece. */
	int32_t  rc;
};

/** Names a staging buffer with the encrypted bytes of a round, which the receiver reads by RDMA. */
struct secure_offer {
	struct secure_piece piece;
	uint64_t            kind;      /**< SECURE_BYTES or SECURE_WRITE. */
	uint64_t            seq;       /**< That of the OFFER. It identifies the buffer, and is a part of its nonce. */
	uint64_t            base, key; /**< Where the provider finds the buffer. */
	uint8_t             tag[SECURE_TAG_BYTES];
};

struct secure_na {
	struct na         na;
	struct na        *inner;
	SSL_CTX          *tls_context;
	bool              is_engine;
	bool              encrypts;
	uint64_t          user;    /**< A client's user. */
	struct na_keyring *keyring; /**< An engine's secrets. It may point to @fixed. That of a client is empty. */
	struct na_keyring  fixed;
	void (*renew)(void *arg, bool was_refused);
	void                    *arg;
	pthread_mutex_t          lock; /**< Protects @session. */
	struct na_session_ticket session;
	_Atomic uint32_t         ticket_nr; /**< Counts the session tickets that were installed. */
	_Atomic uint64_t         ticket_ns; /**< When the ticket was last set, by plat_boot_ns(). */
	_Atomic bool             is_confirmed; /**< See na_secure_ticket_set(). */
};

enum secure_protocol { SECURE_TLS, SECURE_LEGACY };

enum secure_state {
	SECURE_CALLING,   /**< This end has opened the channel, and its handshake is not complete. */
	SECURE_ANSWERING, /**< This end has answered TLS_HELLO, and its handshake is not complete. */
	SECURE_ACCEPTED,  /**< This end has sent WELCOME. The peer has not yet proved that it has the keys. */
	SECURE_UP,
	SECURE_BROKEN, /**< The peer has lost the channel. It is kept to learn which messages were lost. */
};

struct secure_channel {
	struct d_hash_node       by_id, by_addr;
	d_list_t                 link;      /**< In secure_ep.channels. */
	d_list_t                 watch;     /**< In secure_ep.watched. */
	d_list_t                 answering; /**< In secure_ep.answering. */
	uint64_t                 id, peer_id;
	na_addr_t                addr;     /**< A reference to the peer's address at the inner endpoint. */
	bool                     calls;    /**< This end opened the channel. */
	bool                     is_found; /**< The channel is in by_addr, so messages to the address use it. */
	enum secure_state        state;
	enum secure_protocol     protocol;
	uint32_t                 ticket_nr;
	uint64_t                 user;  /**< The peer's user, or 0 for an engine. */
	uint64_t                 end_s; /**< The expiry time of the peer's ticket. */
	uint32_t                 secret_id; /**< Of the ticket from which the channel's keys come. */
	EVP_CIPHER_CTX          *send_cipher, *recv_cipher;
	uint64_t                 sent_nr, received_nr;
	uint64_t                 heard_ns;                 /**< The last sign of life, or the creation, by plat_boot_ns(). */
	uint64_t                 up_ns;                    /**< The end of its handshake. */
	uint64_t                 probed_ns;                /**< When the last HELLO or PROBE was sent. */
	struct na_tls           *tls;                      /**< The TLS handshake, while CALLING or ANSWERING. */
	struct secure_handshake *hello;                    /**< The legacy HELLO that was sent, while CALLING. */
	uint8_t                  ticket_key[NA_KEY_BYTES]; /**< The key of the ticket in @hello. */
	d_list_t                 waiting;                  /**< The queued struct na_msg, while CALLING. */
	d_list_t                 rmas;                     /**< The struct na_rma in flight. */
	d_list_t                 offers;                   /**< The staging buffers that the peer is to read. */
};

struct secure_ep {
	struct na_ep      ep; /**< ep.inner carries all traffic. */
	struct secure_na *na;
	struct na_ep_attr attr;
	struct na_keys    keys; /**< A copy of the keyring, as of the last secure_keys_sync(). */
	struct d_hash     by_id, by_addr, mrs;
	d_list_t          channels;  /**< All channels, the longest idle first. */
	d_list_t          watched;   /**< The channels that wait for their peer. */
	d_list_t          answering; /**< The channels that are ANSWERING, the oldest first. */
	uint32_t          answering_nr;
	d_list_t          stages_idle, stages_filling; /**< The staging buffers that no channel offers. */
	uint32_t          stage_nr;                    /**< Counts all staging buffers. */
	bool              registration_failed; /**< The provider has refused a staging buffer, so no further one is tried. */
	uint64_t          poll_ns;             /**< When the watched channels are checked next. */
	d_list_t          failed;              /**< Failed struct na_msg, with the address in peer and the error in len. */
	d_list_t          rmas_done;
	uint64_t          op_nr;
	uint64_t          warned_ns;
	bool              stopped;
};

/** The first @bytes bytes of a message body, which are still at @src. The rest of the body is in the message. */
struct secure_source {
	const void *src;
	uint32_t    bytes;
};

/* na_secure.c */
/** Catches up with the keyring. The channels that this end has opened are then replaced as they are used. */
void secure_keys_sync(struct secure_ep *g);

/* na_secure_cipher.c */
/** Errors: NOMEM */
int secure_keys_set(struct secure_channel *ch, const uint8_t send_key[NA_KEY_BYTES],
		    const uint8_t recv_key[NA_KEY_BYTES]) MUST_CHECK;
/**
 * Protects a message, and sets the tag in @tail. msg->len excludes the tail. It includes the bytes of @first, for which the message
 * has space at its beginning.
 */
int secure_protect(EVP_CIPHER_CTX *cipher, bool encrypt, struct secure_tail *tail, struct na_msg *msg,
	       struct secure_source first) MUST_CHECK;
/** Verifies and decrypts a message. Returns false if it is not authentic. Its bytes are then garbage. */
bool secure_verify(EVP_CIPHER_CTX *cipher, bool encrypt, const struct secure_tail *tail, struct na_msg *msg);
/** Encrypts the bytes of an offer, and sets its tag. Errors: NOMEM */
int secure_offer_encrypt(EVP_CIPHER_CTX *cipher, struct secure_offer *offer, void *to, const void *from) MUST_CHECK;
/** Decrypts the bytes of an offer. If they are not authentic, it fills @to with zeros and returns false. */
bool secure_offer_decrypt(EVP_CIPHER_CTX *cipher, const struct secure_offer *offer, void *to, const void *from);

/* na_secure_channel.c */
void secure_channels_init(struct secure_ep *g);
void secure_channels_fini(struct secure_ep *g);
/** Asserts the invariants of na_secure.c and na_secure_channel.c on the most recently used channels. */
void secure_ep_check_invariants(const struct secure_ep *g);
struct secure_channel *secure_channel_find(struct secure_ep *g, uint64_t id);
/** Finds or opens the channel to an address. The channel may still be CALLING. Errors: UNREACH | NOMEM */
int secure_channel_to(struct secure_ep *g, na_addr_t addr, struct secure_channel **ret_ch) MUST_CHECK;
/** Replaces *@ch, which this end has called, by a new channel to its address. Its RMAs go on. Errors: as above */
int secure_channel_recall(struct secure_ep *g, struct secure_channel **ch) MUST_CHECK;
/** Frees a channel. The operations that wait for it fail with @rc. */
void secure_channel_end(struct secure_ep *g, struct secure_channel *ch, int rc);
/** Fails the operations that wait for a channel with UNREACH. The channel stays BROKEN until it has been idle long enough. */
void secure_channel_break(struct secure_ep *g, struct secure_channel *ch);
/** Returns the address by which the endpoint's user knows a channel. */
na_addr_t secure_channel_addr(const struct secure_channel *ch);
void secure_channel_heard(struct secure_ep *g, struct secure_channel *ch);
/** Starts the timeouts for a channel's peer. Call this before adding an RMA or an offer to the channel. */
void secure_channel_watch(struct secure_ep *g, struct secure_channel *ch);
/** Repeats HELLOs, sends probes, and ends the channels whose peers have timed out. */
void secure_channels_poll(struct secure_ep *g);
/** Protects and sends @msg, and consumes it. After an error the caller ends the channel. */
int secure_channel_put(struct secure_ep *g, struct secure_channel *ch, enum secure_kind kind, struct na_msg *msg,
		      struct secure_source first) MUST_CHECK;
/** Sends or queues a message of the endpoint's user, and consumes it. */
void secure_msg_send(struct secure_ep *g, struct secure_channel *ch, struct na_msg *msg);
/** Queues the failure of @msg for the next progress call, and consumes @msg. */
void secure_msg_fail(struct secure_ep *g, na_addr_t to, struct na_msg *msg, int rc);
/** Sends an unprotected message. If memory runs out, nothing is sent. */
void secure_plain_send(struct secure_ep *g, na_addr_t to, struct secure_tail tail, const void *body, uint32_t bytes);
/** Creates a channel to @addr, and takes a reference to the address. Returns NULL if memory runs out. */
struct secure_channel *secure_channel_new(struct secure_ep *g, na_addr_t addr, enum secure_state state);
/** Frees what only the handshake needs. */
void secure_channel_drop_handshake(struct secure_ep *g, struct secure_channel *ch);
/** The handshake is complete. This sends what has waited for it. After an error the caller ends the channel. */
int secure_channel_up(struct secure_ep *g, struct secure_channel *ch) MUST_CHECK;

/* na_secure_handshake.c */
/** Begins the handshake. */
int secure_call(struct secure_ep *g, struct secure_channel *ch) MUST_CHECK;
/** Sends the last handshake message of a channel that is CALLING, or repeats it. */
void secure_hello_send(struct secure_ep *g, struct secure_channel *ch);
/** Handles TLS_HELLO or HELLO. */
void secure_hello_recv(struct secure_ep *g, na_addr_t from, const struct secure_tail *tail, const struct na_msg *msg);
/** Handles an unprotected message for a channel that is CALLING or ANSWERING. After an error the caller ends the channel. */
int secure_handshake_recv(struct secure_ep *g, struct secure_channel *ch, const struct secure_tail *tail,
		      const struct na_msg *msg) MUST_CHECK;
/** Returns the reason for REFUSED, after the check of @ticket has ended with @rc. */
int secure_refusal_of(const struct secure_ep *g, const struct na_ticket *ticket, int rc);
/** Logs an error, at most once a second, because unauthenticated peers can cause these errors. */
void secure_warn(struct secure_ep *g, const char *text);

/* na_secure_legacy.c */
/** Replaces the TLS handshake of a caller by the legacy one, and builds its HELLO. */
int secure_legacy_call(struct secure_ep *g, struct secure_channel *ch) MUST_CHECK;
/** Accepts a channel and sends WELCOME, or returns the reason for REFUSED. */
int secure_legacy_hello_recv(struct secure_ep *g, na_addr_t from, const struct na_msg *msg) MUST_CHECK;
/** After an error the caller ends the channel. */
int secure_legacy_welcome_recv(struct secure_ep *g, struct secure_channel *ch, const struct na_msg *msg) MUST_CHECK;

/* na_secure_stage.c. After an error of these functions the caller ends the channel. */
/** Gets the still encrypted bytes of an offer. */
typedef int (*secure_pulled_cb_t)(struct secure_ep *g, struct secure_channel *ch, const struct secure_offer *offer,
				  const void *bytes);
/** Sends a round as an OFFER if RDMA is possible and worthwhile. Otherwise it does nothing, and clears *@ret_offered. */
int secure_stage_offer(struct secure_ep *g, struct secure_channel *ch, struct secure_offer offer, const void *src,
		       bool *ret_offered) MUST_CHECK;
/** Reads the buffer of a peer's OFFER, and answers TAKEN. It calls @pulled later, unless the channel ends first. */
int secure_stage_pull(struct secure_ep *g, struct secure_channel *ch, const struct secure_offer *offer,
		      secure_pulled_cb_t pulled) MUST_CHECK;
/** Handles TAKEN. */
int secure_stage_taken(struct secure_ep *g, struct secure_channel *ch, const struct secure_offer *offer) MUST_CHECK;
/** Takes back all buffers that a channel offers. */
void secure_stages_withdraw(struct secure_ep *g, struct secure_channel *ch);
/** Frees all buffers, after the inner endpoint has stopped. */
void secure_stages_fini(struct secure_ep *g);

/* na_secure_rma.c */
void secure_mrs_init(struct secure_ep *g);
int  secure_mr_create(struct na_ep *ep, void *buf, size_t bytes, unsigned access, struct na_mr **ret_mr,
		     struct na_mr_remote *ret_remote) MUST_CHECK;
void secure_mr_destroy(struct na_ep *ep, struct na_mr *mr);
void secure_rma_start(struct na_ep *ep, struct na_rma *rma);
void secure_rma_abort(struct na_ep *ep, struct na_rma *rma);
/** Starts the RMAs that waited for the handshake. After an error the caller ends the channel. */
int secure_rmas_begin(struct secure_ep *g, struct secure_channel *ch) MUST_CHECK;
void secure_rma_end(struct secure_ep *g, struct na_rma *rma, int rc);
/** Handles a verified message of a transfer. After an error the caller ends the channel. */
int secure_piece_recv(struct secure_ep *g, struct secure_channel *ch, enum secure_kind kind, const struct na_msg *msg) MUST_CHECK;

static inline struct secure_ep *
secure_ep_of(struct na_ep *ep)
{
	return CONTAINER_OF(ep, struct secure_ep, ep);
}
