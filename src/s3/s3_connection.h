/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The gateway's connection to its pool. `dmg pool evict` ends it, and the gateway then connects again. An ended connection stays
 * in memory until its last bucket is closed. Functions return 0 or -DER_*.
 */
#pragma once

#include <daos.h>
#include <pthread.h>
#include <stdatomic.h>

#include "base/util.h"

struct s3_connection {
	daos_handle_t poh;
	atomic_uint   ref_nr;
};

struct s3_connector {
	const char           *pool, *sys;
	pthread_mutex_t       lock; /**< of @current; no request is sent under it */
	struct s3_connection *current;
};

/** Borrows @pool and @sys. */
int  s3_connector_open(struct s3_connector *cr, const char *pool, const char *sys) MUST_CHECK;
void s3_connector_close(struct s3_connector *cr);

/** Returns the result of @fn. If that is -DER_NO_HDL, it connects again, and calls @fn once more. */
int s3_connector_call(struct s3_connector *cr, int (*fn)(struct s3_connection *conn, void *arg), void *arg) MUST_CHECK;

struct s3_connection *s3_connection_hold(struct s3_connection *conn);
/** The last user disconnects. NULL is allowed. */
void s3_connection_put(struct s3_connection *conn);
