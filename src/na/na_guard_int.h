/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What the files of the guard share, and what it sends. Little endian. */
#pragma once

#include <openssl/evp.h>
#include <pthread.h>
#include <stdatomic.h>
#include "base/hash.h"
#include "na/na_class.h"
#include "na/na_guard.h"

#define GUARD_MAGIC        0x31445247u /* "GRD1" */
#define GUARD_TAG_BYTES    16
#define GUARD_LOOK_US      250000u      /**< channels that wait are looked at so often */
#define GUARD_ACCEPTED_BIT (3ULL << 62) /**< of the address of an accepted channel: nobody has to put it, as of a link */

enum guard_kind {
	GUARD_HELLO = 1, /**< struct guard_greeting */
	GUARD_WELCOME,   /**< the same, in return */
	GUARD_REFUSED,   /**< in return for a HELLO: an int32_t says why */
	GUARD_UNKNOWN,   /**< in return for a sealed message: there is no such channel */
	GUARD_MESSAGE,   /**< from here on they are sealed. One of the endpoint's user */
	GUARD_READ,      /**< struct guard_piece: send these bytes */
	GUARD_BYTES,     /**< bytes, then struct guard_piece: some that were asked for */
	GUARD_WRITE,     /**< bytes, then struct guard_piece: take these */
	GUARD_WRITTEN,   /**< struct guard_piece: a round of WRITE was taken */
	GUARD_PROBE,     /**< nothing; it fails, or is unknown, where the peer is gone */
};

/** Ends each message. */
struct guard_tail {
	uint64_t to, from;                /**< the channel's numbers at both ends */
	uint64_t seq;                     /**< of sealed messages in this direction, from 0 */
	uint64_t cookie;                  /**< the sender's; it comes back with GUARD_UNKNOWN */
	uint8_t  name[NA_NAME_BYTES_MAX]; /**< where the sender is */
	uint16_t name_bytes;
	uint16_t kind;
	uint32_t magic;
	uint8_t  tag[GUARD_TAG_BYTES];
};
#define GUARD_BODY_BYTES_MAX (NA_MSG_BYTES_MAX - sizeof(struct guard_tail))

struct guard_greeting {
	uint64_t         id; /**< of the channel at the sender */
	struct na_ticket ticket;
	uint8_t          nonce[16];
	uint8_t          mac[NA_KEY_BYTES];
};

struct guard_piece {
	uint64_t op;    /**< number of the round, chosen by who began it */
	uint64_t key;   /**< of the memory */
	uint64_t off;   /**< in it */
	uint32_t bytes; /**< READ: wanted. WRITE: of the round, from this piece on */
	int32_t  rc;
};

struct guard_na {
	struct na         na;
	struct na        *inner;
	bool              is_engine;
	bool              encrypts;
	uint64_t          user;    /**< of a client */
	struct na_secrets secrets; /**< of an engine */
	void (*renew)(void *arg);
	void            *arg;
	pthread_mutex_t  lock; /**< of pass */
	struct na_pass   pass;
	_Atomic uint32_t pass_nr; /**< counts them */
	_Atomic uint64_t pass_ns; /**< when it was set, by plat_boot_ns() */
};

enum guard_state {
	GUARD_CALLING,  /**< HELLO was sent */
	GUARD_ACCEPTED, /**< WELCOME was sent; the peer has not shown yet that it has the keys */
	GUARD_UP,
	GUARD_BROKEN, /**< the peer does not know it; it is kept to hear which messages that concerns */
};

struct guard_channel {
	struct d_hash_node     by_id, by_addr;
	d_list_t               link;  /**< guard_ep.channels */
	d_list_t               watch; /**< guard_ep.watched */
	uint64_t               id, peer_id;
	na_addr_t              addr;     /**< of the peer, at the inner endpoint; a reference */
	bool                   calls;    /**< this end began it */
	bool                   is_found; /**< by its address: what is sent there takes this one */
	enum guard_state       state;
	uint32_t               pass_nr;
	uint64_t               user;  /**< at the other end; 0: an engine */
	uint64_t               end_s; /**< of that user's ticket */
	EVP_CIPHER_CTX        *seal, *open;
	uint64_t               sent_nr, taken_nr;
	uint64_t               heard_ns;               /**< by plat_boot_ns(); at first, when it was begun */
	uint64_t               asked_ns;               /**< the last HELLO or PROBE */
	struct guard_greeting *hello;                  /**< while CALLING, */
	uint8_t                pass_key[NA_KEY_BYTES]; /**< with the key of its ticket */
	d_list_t               waiting;                /**< struct na_msg, while CALLING */
	d_list_t               rmas;                   /**< struct na_rma */
};

struct guard_ep {
	struct na_ep      ep; /**< ep.inner carries everything */
	struct guard_na  *na;
	struct na_ep_attr attr;
	struct d_hash     by_id, by_addr, mrs;
	d_list_t          channels; /**< the one that was silent for longest is first */
	d_list_t          watched;  /**< channels that wait for their peer */
	uint64_t          look_ns;  /**< when these are looked at next */
	d_list_t          failed;   /**< struct na_msg, with the address in peer and the reason in len */
	d_list_t          rmas_done;
	uint64_t          op_nr;
	uint64_t          warned_ns;
	bool              stopped;
};

/** Where the bytes of a message to be sealed are: some in the message, which follow @bytes bytes that are at @src. */
struct guard_source {
	const void *src;
	uint32_t    bytes;
};

/* na_guard_seal.c */
/** Give the channel its keys, which a pass's key and both greetings determine. @ret_mac: what the WELCOME has to say. */
int guard_keys_set(struct guard_channel *ch, const uint8_t key[NA_KEY_BYTES], const struct guard_greeting *hello,
		   const struct guard_greeting *welcome, uint8_t ret_mac[NA_KEY_BYTES]) MUST_CHECK;
/** Set the tag of @tail. msg->len counts the bytes of @first, for which there is room at the beginning, and not the tail. */
int guard_seal(EVP_CIPHER_CTX *cipher, bool encrypt, struct guard_tail *tail, struct na_msg *msg,
	       struct guard_source first) MUST_CHECK;
/** False: it is not what the peer sent; its bytes are garbage then. */
bool guard_unseal(EVP_CIPHER_CTX *cipher, bool encrypt, const struct guard_tail *tail, struct na_msg *msg);

/* na_guard_channel.c */
void guard_channels_init(struct guard_ep *g);
void guard_channels_fini(struct guard_ep *g);
struct guard_channel *guard_channel_find(struct guard_ep *g, uint64_t id);
/** The one that leads to an address, which may be CALLING. Errors: UNREACH | NOMEM */
int guard_channel_to(struct guard_ep *g, na_addr_t addr, struct guard_channel **ret_ch) MUST_CHECK;
/** What waits for it fails with @rc; it is freed. */
void guard_channel_end(struct guard_ep *g, struct guard_channel *ch, int rc);
/** The same with UNREACH, but it stays until it has been silent. */
void guard_channel_break(struct guard_ep *g, struct guard_channel *ch);
/** The address by which the endpoint's user knows it. */
na_addr_t guard_channel_addr(const struct guard_channel *ch);
void guard_channel_heard(struct guard_ep *g, struct guard_channel *ch);
/** It waits for its peer from now on; before an RMA is added. */
void guard_channel_watch(struct guard_ep *g, struct guard_channel *ch);
/** Greet again, probe, give up. */
void guard_channels_look(struct guard_ep *g);
/** Seal and send; takes @msg. On an error the caller ends the channel. */
int guard_channel_put(struct guard_ep *g, struct guard_channel *ch, enum guard_kind kind, struct na_msg *msg,
		      struct guard_source first) MUST_CHECK;
/** A message of the endpoint's user; takes it. */
void guard_msg_send(struct guard_ep *g, struct guard_channel *ch, struct na_msg *msg);
/** It is told in the next progress. Takes @msg. */
void guard_msg_fail(struct guard_ep *g, na_addr_t to, struct na_msg *msg, int rc);
/** One that is not sealed; nothing is sent without memory. */
void guard_plain_send(struct guard_ep *g, na_addr_t to, struct guard_tail tail, const void *body, uint32_t bytes);
/** A channel to @addr, with a reference of its own. NULL: no memory. */
struct guard_channel *guard_channel_new(struct guard_ep *g, na_addr_t addr, bool calls);

/* na_guard_greet.c */
/** Make the channel's HELLO, and send it. */
int guard_call(struct guard_ep *g, struct guard_channel *ch) MUST_CHECK;
void guard_hello_send(struct guard_ep *g, struct guard_channel *ch);
void guard_hello_recv(struct guard_ep *g, na_addr_t from, const struct guard_tail *tail, const struct na_msg *msg);
/** A WELCOME or REFUSED for a channel that is CALLING. On an error the caller ends it. */
int guard_answer_recv(struct guard_ep *g, struct guard_channel *ch, const struct guard_tail *tail,
		      const struct na_msg *msg) MUST_CHECK;
/** At most one a second gets into the log: anybody can cause them. */
void guard_warn(struct guard_ep *g, const char *text);

/* na_guard_rma.c */
void guard_mrs_init(struct guard_ep *g);
int  guard_mr_create(struct na_ep *ep, void *buf, size_t bytes, unsigned access, struct na_mr **ret_mr,
		     struct na_mr_remote *ret_remote) MUST_CHECK;
void guard_mr_destroy(struct na_ep *ep, struct na_mr *mr);
void guard_rma_start(struct na_ep *ep, struct na_rma *rma);
/** The channel has come up. On an error the caller ends it. */
int guard_rmas_begin(struct guard_ep *g, struct guard_channel *ch) MUST_CHECK;
void guard_rma_end(struct guard_ep *g, struct na_rma *rma, int rc);
/** A message from READ to WRITTEN, unsealed. On an error the caller ends the channel. */
int guard_piece_recv(struct guard_ep *g, struct guard_channel *ch, enum guard_kind kind, const struct na_msg *msg) MUST_CHECK;

static inline struct guard_ep *
guard_ep_of(struct na_ep *ep)
{
	return CONTAINER_OF(ep, struct guard_ep, ep);
}
