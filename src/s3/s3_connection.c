/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_connection.h"

#include <stdio.h>
#include <stdlib.h>

static int
connect_to_pool(const struct s3_connector *cr, struct s3_connection **ret_conn)
{
	struct s3_connection *conn = malloc(sizeof(*conn));
	int                   rc;

	if (conn == NULL)
		return -DER_NOMEM;
	atomic_init(&conn->ref_nr, 1);
	rc = daos_pool_connect(cr->pool, cr->sys, DAOS_PC_RW, &conn->poh, NULL, NULL);
	if (rc == -DER_NO_PERM)
		rc = daos_pool_connect(cr->pool, cr->sys, DAOS_PC_RO, &conn->poh, NULL, NULL);
	if (rc == 0)
		*ret_conn = conn;
	else
		free(conn);
	return rc;
}

struct s3_connection *
s3_connection_hold(struct s3_connection *conn)
{
	atomic_fetch_add(&conn->ref_nr, 1);
	return conn;
}

void
s3_connection_put(struct s3_connection *conn)
{
	if (conn == NULL || atomic_fetch_sub(&conn->ref_nr, 1) > 1)
		return;
	(void)daos_pool_disconnect(conn->poh, NULL);
	free(conn);
}

int
s3_connector_open(struct s3_connector *cr, const char *pool, const char *sys)
{
	*cr = (struct s3_connector){.pool = pool, .sys = sys, .lock = PTHREAD_MUTEX_INITIALIZER};
	return connect_to_pool(cr, &cr->current);
}

void
s3_connector_close(struct s3_connector *cr)
{
	s3_connection_put(cr->current);
	pthread_mutex_destroy(&cr->lock);
}

static struct s3_connection *
hold_current(struct s3_connector *cr)
{
	struct s3_connection *conn;

	pthread_mutex_lock(&cr->lock);
	conn = s3_connection_hold(cr->current);
	pthread_mutex_unlock(&cr->lock);
	return conn;
}

/** Several threads may connect at once. The connection of the first one stays. */
static int
replace_ended(struct s3_connector *cr, struct s3_connection *ended)
{
	struct s3_connection *surplus;
	int                   rc = connect_to_pool(cr, &surplus);

	if (rc != 0) {
		fprintf(stderr, "daos_s3: the connection to pool %s has ended, and a new one fails: %s\n", cr->pool, d_errdesc(rc));
		return rc;
	}
	pthread_mutex_lock(&cr->lock);
	if (cr->current == ended) {
		cr->current = surplus;
		surplus = ended;
	}
	pthread_mutex_unlock(&cr->lock);
	s3_connection_put(surplus);
	return 0;
}

int
s3_connector_call(struct s3_connector *cr, int (*fn)(struct s3_connection *conn, void *arg), void *arg)
{
	struct s3_connection *conn = hold_current(cr);
	int                   rc = fn(conn, arg);

	if (rc == -DER_NO_HDL && (rc = replace_ended(cr, conn)) == 0) {
		s3_connection_put(conn);
		conn = hold_current(cr);
		rc = fn(conn, arg);
	}
	s3_connection_put(conn);
	return rc;
}
