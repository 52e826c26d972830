/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Decides whether a device is slow, from its mean time for a request in successive periods. A busy device takes many times as long
 * as an idle one, so a device that is faster than SLOW_FLOOR_NS is never slow. These functions do no I/O, and read no clock.
 */
#pragma once

#include "bio/bio_fault.h"
#include "platform/platform.h"

#define SLOW_FLOOR_NS  (100 * NSEC_PER_MSEC)
#define SLOW_FACTOR    10u
#define SLOW_ALONE_NS  NSEC_PER_SEC /**< the limit for a device that has no peer in use */
#define SLOW_PERIOD_NR 4u           /**< so many periods with requests have to agree before the verdict changes */

/** Begins zeroed. */
struct slow_dev {
	uint32_t           roles;      /**< devices with the same roles are peers */
	struct bio_latency seen;       /**< the counters at the end of the last period */
	uint64_t           mean_ns;    /**< in that period; 0: it completed no request */
	bool               slow;       /**< the verdict */
	uint32_t           against_nr; /**< periods in a row that contradicted the verdict */
};

/** Ends a period. Counters that have fallen are those of a new device, which starts without a verdict. */
void     slow_dev_sample(struct slow_dev *dev, struct bio_latency now);
/** The median of the means of the peers of devs[idx] that completed requests in the last period. 0: there is none. */
uint64_t slow_dev_peers_ns(const struct slow_dev *devs, uint32_t nr, uint32_t idx);
/** Once after each period. Returns whether dev->slow has changed. */
bool     slow_dev_judge(struct slow_dev *dev, uint64_t peers_ns);
