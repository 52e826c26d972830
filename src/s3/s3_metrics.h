/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What a gateway counts, and the text in which Prometheus reads it. No label names a bucket or a user. */
#pragma once

#include "s3/s3_request.h"

/** NULL: there is no memory. */
struct s3_metrics *s3_metrics_create(void);
void               s3_metrics_destroy(struct s3_metrics *m);
/** Counts a request that has ended. @op is NULL if the gateway does not have the operation. */
void s3_metrics_add(struct s3_metrics *m, const struct s3_op *op, const struct s3_outcome *outcome);
/** Appends all metrics of the gateway to @out. */
void s3_metrics_write(struct s3_gateway *gw, struct s3_text *out);
