/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * What the container module stores in its pool's rdb, beside pool/pool_df.h. Below the root:
 *
 *   conts    container UUID -> struct cont_df
 *   labels   label -> container UUID
 *   chdls    handle UUID -> struct cont_hdl_df
 *   gone     container UUID -> HLC of its destruction, while targets may have some of it; made with its first entry
 *   past     slot (4 bytes) -> UUID of a recently destroyed container (cont_svc_gone.c); made with its first entry
 *   creating container UUID -> its creator and its label, while it is hidden (cont_svc_creation.c); made with its first entry
 *   calendar a value: struct calendar (cont_svc_calendar.c)
 *   pending  a value: the UUID of a container, while engines may have a snapshot of it that is not stored (cont_svc_snap.c)
 *   cont     parent of a store for each container, named by its UUID, which is the parent of
 *              props   property number -> value
 *              attrs   attribute -> value
 *              snaps   epoch (8 bytes) -> number of the call that took it (8 bytes), then its name, without NUL
 *              sessions  ID -> struct svc_session_df (session/svc_session.h); made with its first entry
 *            and has the values
 *              seal    struct seal_conf, if the container has checksums, compression or encryption
 *              timeline  struct cont_timeline, if the container has had a history or a rollback
 *              accepted  the epoch of the last snapshot that was stored after all engines had accepted it (cont_svc_snap.c)
 *              reopen  one byte, if the last eviction was that of a rollback (cont_svc_rollback.c)
 *              losses  struct cont_loss for the first losses of the pool (cont_svc_losses.c)
 *              weakest struct weakness_df, if it has had an object with less redundancy than rd_fac (cont_svc_losses.c)
 *              doomed  cont_df.otime when its destruction began (cont_svc.c)
 *              pins    the moments that handles are reading (cont_svc_pin.c)
 *              readers the snapshot that each reader of a follower's copy uses (cont_svc_copy.c)
 */
#pragma once

#include <stdint.h>

struct cont_df {
	uint64_t oid_next; /**< object numbers below it were handed out */
	uint64_t otime;    /**< last open, HLC */
	uint64_t mtime;    /**< last change of metadata or close, HLC */
	uint64_t ctime;    /**< creation, HLC */
};
static_assert(sizeof(struct cont_df) == 32, "stored");

struct cont_hdl_df {
	uint8_t  cont[16];
	uint8_t  pool_hdl[16];
	uint64_t flags; /**< DAOS_COO_* */
	uint64_t capas; /**< SEC_CONT_CAPA_* */
};
static_assert(sizeof(struct cont_hdl_df) == 48, "stored");
/** In cont_hdl_df.capas: its rights to data have changed since the open, so an engine's copy may be out of date. */
#define CONT_HDL_REVISED (1ull << 63)
/* In cont_hdl_df.flags. */
#define CONT_HDL_KNOWS_SESSIONS (1ull << 32) /**< The client is of release 4 or later. */
#define CONT_HDL_EXEMPT         (1ull << 33) /**< It may be freeing files without a question: session/svc_exemptions.c. */
#define CONT_HDL_FENCES_SHIFT   34           /**< These bits count how often a session of the handle was fenced. */

/** Engines refuse a request through the handle that carries an earlier generation. 0 stands for a client without a session. */
static inline uint64_t
cont_hdl_generation(uint64_t flags)
{
	return 1 + (flags << 8 >> 8 >> CONT_HDL_FENCES_SHIFT); /* The top byte is that of cont_notice.h. */
}

#define CONT_KVS_CONTS  "conts"
#define CONT_KVS_LABELS "labels"
#define CONT_KVS_HDLS   "chdls"
#define CONT_KVS_GONE   "gone"
#define CONT_KVS_PAST     "past"
#define CONT_KVS_CONT   "cont"
#define CONT_SUB_PROPS  "props"
#define CONT_SUB_ATTRS  "attrs"
#define CONT_SUB_SNAPS  "snaps"
#define CONT_SUB_SESSIONS "sessions"
#define CONT_KEY_PENDING  "pending"
#define CONT_KEY_SEAL   "seal"
#define CONT_KEY_TIMELINE "timeline"
#define CONT_KEY_ACCEPTED "accepted"
#define CONT_KEY_LOSSES   "losses"
#define CONT_KEY_WEAKEST  "weakest"
#define CONT_KEY_DOOMED   "doomed"
