/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The thread that applies lifecycle rules (s3_rule.h) to objects, versions and uploads. */
#pragma once

#include "s3/s3_request.h"

struct s3_keeper {
	struct s3_gateway *gw;
	uint32_t           interval_s;
	pthread_t          thread;
	pthread_mutex_t    lock;
	pthread_cond_t     wake;
	bool               stop;
};

/**
 * Closes idle buckets, tends their stored events, removes what broken requests left, and every @interval_s applies the rules
 * of all buckets. Returns 0 or an errno.
 */
int  s3_keeper_start(struct s3_keeper *k, struct s3_gateway *gw, uint32_t interval_s);
void s3_keeper_stop(struct s3_keeper *k);
