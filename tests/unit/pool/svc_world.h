/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The service of a pool with its containers, in one thread: pool_svc*.c, cont_svc*.c and the driver of the rebuild are the
 * real ones. Defined here is what they call: a database in memory, whose calls fail when a test wants it; engines that are told
 * things, and may not answer; the service's life; a clock that jumps (jumptime.h). What an engine asks the service, for the control
 * plane, reaches it, too.
 *
 *     sw_run(3, 1, test);                                        // three ranks, redundancy factor 1
 *       struct pool_connect_in in = {.hdl = sw_uuid(1), ...};
 *       const struct pool_connect_out *out = SW_POOL(CONNECT, in);    // valid until the test ends
 */
#pragma once

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <daos_errno.h>
#include "base/prop_table.h"
#include "container/cont_internal.h"
#include "pool/pool_internal.h"

#define SW_RANKS_MAX 6u
#define SW_TGTS      2u /* of each rank */
#define SW_CRED      "alice@"

/** An engine, as the service sees it. */
struct sw_rank {
	bool     up;
	bool     absent;     /**< it is down, and the control plane says so */
	bool     silent;     /**< requests to it are lost, and nobody has found it dead */
	uint32_t version;    /**< of the map it was told last; 0: none since it started */
	uint32_t shard_nr;   /**< 0: it has lost its disks */
	uint32_t knew;       /**< The newest version of the map that it has had in any of its lives. */
	bool     is_old;     /**< It runs release 3480b63. */
	bool     ready;      /**< It has got ready to copy since its engine started. */
	uint64_t since;      /**< When it last got ready to return, it was told to copy from this epoch on. */
	uint32_t reclaim_nr; /**< So many times it has reclaimed space for a copy. */
	uint32_t heal_asked; /**< for this version and purpose it works */
	bool     heal_done;  /**< That job has succeeded. */
	uint32_t filled;     /**< by this version it got all that it lacked */
	uint32_t cleaned;    /**< by this version it was asked to take away what is elsewhere */
	uint32_t refuses;    /**< an opcode that it answers with refuse_rc */
	int      refuse_rc;
	uint32_t snap_nr;  /**< snapshots it was told of last, of any container */
	uint32_t told_nr;  /**< requests it was sent */
	bool     full;     /**< it has no room for what it is to be filled with */
	uint64_t old;      /**< what its clock said an hour ago */
	uint64_t prepared; /**< the earliest change that it has prepared; 0: none */
	uint64_t forgot;   /**< the ids of before this epoch */
	uint64_t changed;  /**< its clock when it got the map; 0: it runs a release that cannot release IDs */
	uint64_t released; /**< the IDs of before this epoch */
};

extern struct sw {
	struct sw_rank   ranks[SW_RANKS_MAX];
	uint32_t         rank_nr;
	struct pool_svc *svc;      /**< NULL: it does not lead */
	d_rank_t         from;     /**< who asks; CRT_NO_RANK: a client */
	uint32_t         calls;    /**< of the database, so far */
	uint32_t         fault_at; /**< the call with this number fails; 0: none */
	int              fault_rc;
	char             event[64];                  /**< the last one's id */
	uint32_t         heal_off;                   /**< enum dss_heal: what the system leaves to the administrator */
	struct d_faults *faults;                     /**< of the engine of the service; NULL: none */
	bool             unknown;                    /**< if it is a commit, it is done all the same */
	void (*committed)(void);                     /**< called after each commit; may be NULL */
	int (*serve)(d_rank_t rank, crt_rpc_t *rpc); /**< NULL, or in place of the engines; returns what the transport does */
	void (*replied)(d_rank_t rank, crt_rpc_t *rpc); /**< NULL, or it may change the reply of an engine */
} sw;

void sw_run(uint32_t rank_nr, uint32_t redun_fac, void (*fn)(void));
/** Another replica leads: nothing but the database is left. */
MAY_YIELD void sw_step_over(void);
MAY_YIELD void sw_rank_down(d_rank_t rank);
/** It starts anew, on its disks or on empty ones. */
void sw_rank_up(d_rank_t rank, bool lost);

crt_uuid_t sw_uuid(uint32_t nr);
uint32_t   sw_rand(uint32_t bound);
/** The map in the database, to be pool_map_decref()d; NULL: none yet. */
struct pool_map *sw_map(void);
/** Records in the database, without those of requests. */
uint32_t   sw_row_nr(void);
void       sw_db_clear(void);

/** A request, with a new name unless it has one; returns its output, which begins with the rc. */
MAY_YIELD void *sw_ask(crt_opcode_t opc, const void *in, size_t in_bytes);
#define SW_POOL(id, in) sw_ask(POOL_OPC(POOL_##id), &(in), sizeof(in))
#define SW_CONT(id, in) sw_ask(CONT_OPC(CONT_##id), &(in), sizeof(in))
/** The last one comes again, with the same name. */
MAY_YIELD void *sw_ask_again(void);
static inline int
sw_rc(const void *out)
{
	return *(const int32_t *)out;
}

/** A list of properties as requests carry it; kept until the test ends. */
d_iov_t sw_props(const daos_prop_t *prop);
void   *sw_keep(const void *src, size_t bytes);

/** The devices of the engine: of each role one, or the same for several. NULL: it has none of that role. */
struct bio_dev {
	uint64_t free_bytes;
};
extern struct sw_devs {
	struct bio_dev *wal, *meta, *data;
	uint64_t        heap_bytes; /**< what other pools have for metadata */
	uint64_t        ram_bytes;  /**< for metadata, where there is no device for it */
} sw_devs;

/** Connect with the handle sw_uuid(@nr) as @user, or NULL: SW_CRED. Returns the rc. */
MAY_YIELD int sw_connect(uint32_t nr, uint64_t flags, const char *user) MUST_CHECK;
