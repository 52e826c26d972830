/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Requests of browsers: HTTP, and what operations need of it. */
#pragma once

#include <microhttpd.h>

#include "console/console.h"
#include "console/console_call.h"
#include "console/console_session.h"

struct con_req;

/** Who may ask for it. Each includes those below. */
enum con_who { CON_ANYBODY, CON_USER, CON_ADMIN };

/**
 * An operation: a row of a table. Returns 0 with r->out or r->response, or -DER_* with r->error; what is not said there is said by
 * the code's own text.
 */
struct con_op {
	const char  *method;
	const char  *path; /**< with a slash at the end, what follows is r->rest */
	enum con_who who;
	int (*run)(struct con_req *r);
	void (*take)(struct con_req *r, const char *data, size_t bytes); /**< the body, in pieces; NULL: it is JSON, r->in */
	void (*end)(struct con_req *r);                                  /**< frees r->state; also of a request that was cut off */
};

struct con_req {
	struct console        *con;
	struct MHD_Connection *conn;
	const struct con_op   *op;
	const char            *rest;    /**< of the path */
	struct con_session    *session; /**< NULL: not logged in */
	bool                   begun;
	char                  *data; /**< the body */
	size_t                 data_bytes;
	json_t                *in;  /**< an object; {} without a body */
	json_t                *out; /**< what is answered */
	struct MHD_Response   *response;
	unsigned               http; /**< its status; 0: 200 */
	int                    rc;
	char                   error[CON_ERROR_BYTES];
	char                   cookie[160]; /**< to be set; "": none */
	void                  *state;       /**< the operation's */
	uint64_t               cont_cookie; /**< of the container handle that the request has opened, or 0 */
};

/** Of the query; "" if absent. */
const char *con_arg(struct con_req *r, const char *name);
/** Of the body; "" if absent. */
const char *con_text(const struct con_req *r, const char *name);
/** Set r->error. Returns @rc. */
int con_fail(struct con_req *r, int rc, const char *fmt, ...) PRINTF_LIKE(3, 4);
/** r->cookie: the session, or its end. */
void con_cookie_set(struct con_req *r, const char *token);

/** Says why not. Errors: BAD_CERT | NO_CERT | BUSY the port is another's | NOMEM */
int  con_http_start(struct console *con) MUST_CHECK;
void con_http_stop(struct console *con);
