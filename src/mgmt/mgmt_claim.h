/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The system database is the arbiter of pool services: it records which replica may go on without the others. Engines send it
 * claims. docs/internals/service-recovery.md explains the protocol.
 */
#pragma once

#include <gurt/types.h>

/** Every host of a pool with at most so many hosts has a replica or a copy of the pool's service. */
#define POOL_SVC_COPY_HOSTS_MAX 5

/** The values travel between engines and servers. */
enum mgmt_claim_kind {
	MGMT_CLAIM_REPORT = 0,    /**< the leader reports its copies, and a mirror that has caught up */
	MGMT_CLAIM_RELEASE = 1,   /**< the leader asks to go on without its mirror */
	MGMT_CLAIM_TAKE_OVER = 2, /**< the mirror asks to go on without its leader */
};

struct mgmt_svc_claim {
	enum mgmt_claim_kind kind;
	d_rank_t             rank; /**< the sender */
	uint32_t             epoch;
	uint64_t             conf_index; /**< the log entry that has the sender's configuration */
	d_rank_t             mirror;     /**< MGMT_NO_MIRROR: there is none */
	uint64_t             commit;     /**< the leader's last commit, or the mirror's last entry */

	/* MGMT_CLAIM_REPORT */
	d_rank_list_t copies; /**< the mirror is among them */
	uint32_t      map_version; /**< a replica whose log reaches @commit has this pool map */
	bool          settled;     /**< the leader plans no further change of its members */

	/* MGMT_CLAIM_TAKE_OVER */
	bool     leader_lost; /**< the leader's engine runs, and says that it has no replica that works */
	uint32_t silent_s;    /**< how long the mirror has not heard its leader */
};
#define MGMT_NO_MIRROR UINT32_MAX

/** What the system database has recorded after a claim. */
struct mgmt_svc_grant {
	uint32_t epoch;
	d_rank_t mirror;
};
