/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "engine/engine_slow.h"

void
slow_dev_sample(struct slow_dev *dev, struct bio_latency now)
{
	uint64_t request_nr;

	if (now.request_nr < dev->seen.request_nr || now.sum_ns < dev->seen.sum_ns)
		*dev = (struct slow_dev){.roles = dev->roles};
	request_nr = now.request_nr - dev->seen.request_nr;
	dev->mean_ns = request_nr == 0 ? 0 : MAX_OF((now.sum_ns - dev->seen.sum_ns) / request_nr, 1);
	dev->seen = now;
}

/** The peers of devs[idx] that were in use, and took at most @limit_ns. */
static uint32_t
count_peers(const struct slow_dev *devs, uint32_t nr, uint32_t idx, uint64_t limit_ns)
{
	uint32_t peer_nr = 0;

	for (uint32_t i = 0; i < nr; i++)
		peer_nr += i != idx && devs[i].roles == devs[idx].roles && devs[i].mean_ns != 0 && devs[i].mean_ns <= limit_ns;
	return peer_nr;
}

uint64_t
slow_dev_peers_ns(const struct slow_dev *devs, uint32_t nr, uint32_t idx)
{
	uint32_t peer_nr = count_peers(devs, nr, idx, UINT64_MAX);
	uint64_t median_ns = UINT64_MAX;

	if (peer_nr == 0)
		return 0;
	for (uint32_t i = 0; i < nr; i++) /* the lowest mean that at least half of the peers do not exceed */
		if (devs[i].mean_ns < median_ns && 2 * count_peers(devs, nr, idx, devs[i].mean_ns) >= peer_nr)
			median_ns = devs[i].mean_ns;
	return median_ns;
}

bool
slow_dev_judge(struct slow_dev *dev, uint64_t peers_ns)
{
	uint64_t limit_ns = peers_ns == 0 ? SLOW_ALONE_NS : MAX_OF(SLOW_FLOOR_NS, SLOW_FACTOR * peers_ns);

	if (dev->mean_ns == 0)
		return false;
	if (dev->slow) /* it does not recover by being near the limit, or because its peers have become idle */
		limit_ns = MAX_OF(SLOW_FLOOR_NS, SLOW_FACTOR * peers_ns) / 2;
	dev->against_nr = (dev->mean_ns >= limit_ns) != dev->slow ? dev->against_nr + 1 : 0;
	if (dev->against_nr < SLOW_PERIOD_NR)
		return false;
	dev->slow = !dev->slow;
	dev->against_nr = 0;
	return true;
}
