/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The rules of `dmg status`: a pure function from facts about the system to its problems. It reads no clock and no socket.
 * status_gather.c collects the facts. All strings in them are borrowed, and are never NULL where a rule uses them.
 */
#pragma once

#include <jansson.h>

#include "bio/bio_fault.h"
#include "control/server/members/server_members.h"

#define STATUS_NO_RANK UINT32_MAX

/** How the request for the facts of a host or a pool ended. */
enum status_reply {
	STATUS_REPLIED,
	STATUS_FAILED,
	STATUS_TLS_FAILED,
	STATUS_OUTDATED, /**< the server is of a release without health checks */
	STATUS_SKIPPED,  /**< the check ran out of time before it sent the request */
	STATUS_FOREIGN,  /**< the server belongs to a system with another UUID */
};

struct status_host {
	const char       *name, *addr;
	bool              is_replica; /**< it has a voting replica of the system database */
	enum status_reply reply;
	const char       *error; /**< unless it replied; the members below are set only if it did */
	/** Its clock minus the clock of the checking host lies between these bounds. A slow reply widens them. */
	int64_t     clock_min_ms, clock_max_ms;
	const char *cert;       /**< the file of the certificate that expires first */
	int64_t     cert_end_s; /**< 0: it uses no certificates */
	const char *full_dir;   /**< a directory of the server without free space, or NULL */
	const char *ca_dir;     /**< the directory of its certificate if daosCA.key is there too, or NULL */

	const char *description_error; /**< why a data disk lacks the present system database, or NULL */

	int64_t clock_off_ms;  /**< its clock minus its system time */
	json_t *wrong_clients; /**< {name: the same difference}, or NULL */
};

/** An engine process, as its own server sees it. Servers send these numbers to each other, so add new ones at the end. */
enum status_process {
	STATUS_PROCESS_UNKNOWN, /**< its server did not reply */
	STATUS_PROCESS_ABSENT,  /**< its server has no engine with this rank any more */
	STATUS_PROCESS_UNFORMATTED,
	STATUS_PROCESS_STOPPED,
	STATUS_PROCESS_STARTING,
	STATUS_PROCESS_FAILED,
	STATUS_PROCESS_HUNG,
	STATUS_PROCESS_SERVING,
};

struct status_engine {
	const struct status_host *host;
	uint32_t                  idx;
	uint32_t                  rank;   /**< STATUS_NO_RANK: it has never joined */
	enum ms_member_state      member; /**< according to the system database */
	enum status_process       process;
	const char               *error;      /**< of STATUS_PROCESS_FAILED */
	uint64_t                  damaged_nr; /**< corrupt blocks that are not repaired */
	bool                      is_removed; /**< from the system, permanently */
	bool                      is_awaited; /**< by an import */
	uint32_t                  target_nr;
	const char               *shards_error; /**< why it has not reported on its shards, or NULL */
	const char               *lossy_client; /**< the address of a client that loses packets to it, or NULL */
};

/** A pool with damaged metadata on one engine. */
struct status_shard {
	const struct status_engine *engine;
	const char                 *pool;   /**< its UUID */
	const char                 *damage; /**< what has become of @target */
	uint32_t                    target;
	const char                 *unopened; /**< instead of @damage: why the shard of @target did not open */
};

/** A test request of a client (status_probe.h) has failed. */
struct status_probe {
	const char *pool; /**< its UUID */
	uint32_t    rank;
	int         status;
	bool        of_shard;   /**< a target has received it, and has replied with @status */
	bool        of_service; /**< it has tested whether the pool's service stores a connection */
};

struct status_disk {
	const struct status_engine *engine;
	const char                 *path, *uuid;
	const char                 *model, *serial; /**< NULL or empty: not known */
	enum bio_fault              fault;
	const char                 *cause; /**< the fault in words */
	bool                        is_slow;
	uint64_t                    free_bytes; /**< that no pool has reserved */
	uint64_t                    corrupt_nr; /**< blocks, since its engine started */
};

/** A path through the fabric that does not work. */
struct status_link {
	const struct status_host   *from;
	const struct status_engine *to;
	enum { STATUS_LINK_CLOSED, STATUS_LINK_SMALL_ONLY, STATUS_LINK_SILENT, STATUS_LINK_LOSSY, STATUS_LINK_SLOW } kind;
	uint32_t port, first_port, last_port; /**< of STATUS_LINK_CLOSED: the closed port, and all ports of the engine */
};

struct status_tier {
	uint64_t total;      /**< raw bytes of all targets in service */
	uint64_t least_free; /**< of the fullest target */
};

/** Numbers of hosts that may fail (pools/server_survival.h). */
struct status_survival {
	uint32_t    now, data, service, database;
	const char *text; /**< NULL: the leader is of a release without these figures */
};

struct status_pool {
	const char       *label, *uuid;
	struct ms_ranks   ranks;
	enum status_reply reply;
	const char       *error; /**< unless it replied; the members below are set only if it did */
	enum { STATUS_DATA_AVAILABLE, STATUS_DATA_WAITING, STATUS_DATA_LOST } data;
	enum {
		STATUS_REDUNDANCY_NORMAL,
		STATUS_REDUNDANCY_REDUCED,
		STATUS_REDUNDANCY_DEGRADED,
		STATUS_REDUNDANCY_FAILING
	} redundancy;
	const char        *dead_ranks; /**< "[1-2]": down, and not excluded from the pool; "": none */
	const json_t      *notes;      /**< sentences of the pool service about its rebuild */
	uint32_t           redun_fac, domain_nr, target_nr, reserve_pct;
	uint64_t           svc_bytes, svc_bytes_max; /**< the database of the pool service; 0: not known */
	uint64_t           date_delay_s;
	struct status_tier meta, bulk; /**< the metadata tier, and the data tier */

	struct ms_ranks        enabled;  /**< ranks with all targets in service */
	struct ms_ranks        disabled; /**< ranks with a target that is out of service */
	uint32_t               rank_target_nr;
	bool                   rebuild_waits; /**< for an administrator */
	const char            *scrub;         /**< the value of that property; NULL or empty: not known */
	struct status_survival survives;
};

struct status_facts {
	const char               *system;
	int64_t                   now_s;
	const struct status_host *leader; /**< of the management service. NULL: none, so the members' states may be old. */
	struct status_host       *hosts;
	struct status_engine     *engines;
	struct status_disk       *disks;
	struct status_link       *links;
	struct status_pool       *pools;
	size_t                    host_nr, engine_nr, disk_nr, link_nr, pool_nr;
	struct status_shard      *shards;
	size_t                    shard_nr;

	const json_t             *keys;    /**< server_keys_progress() of the leader, or NULL */
	const struct status_host *revoked; /**< the checking host, if the others refuse its key. It then knows nothing else. */
	const char               *refusal; /**< what they say to it */
	struct status_probe      *probes;
	size_t                    probe_nr;
	bool                      lacks_probes; /**< the test client could not run */
};

/** Returns the response of system/status, as docs/reference/management-api.md describes it. NULL: no memory. */
json_t *status_evaluate(const struct status_facts *facts);
