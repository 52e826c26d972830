/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Who is logged in. A session has a secret number, which the browser keeps in a cookie that no script can read, and a client of
 * libdaos that is the user to the engines. It ends when the user leaves, an hour after the last request, twelve after the login,
 * or within a minute after the user was removed or has another password.
 */
#pragma once

#include "console/console.h"
#include "console/console_call.h"
#include "control/pki/ctl_password.h"
#include "control/pki/ctl_pki.h"

#define CON_TOKEN_BYTES 65 /**< 256 bits, hexadecimal */

struct client;

struct con_session {
	char            token[CON_TOKEN_BYTES];
	char            user[64];
	bool            admin;                    /**< may do what dmg does */
	char            hash[CTL_PASSWORD_BYTES]; /**< of the password then; "": a certificate was shown */
	char            key_id[CTL_KEY_ID_BYTES]; /**< of that certificate */
	uint64_t        begin_ns, used_ns, checked_ns;
	uint32_t        ref_nr;      /**< requests that use it, and the list */
	pthread_mutex_t lock;        /**< of what follows */
	struct client  *cl;          /**< NULL: not made yet */
	uint64_t        attached_ns; /**< when it heard where ranks are */
	uint32_t        secret_id;   /**< for con_client_refresh() */
	json_t         *access;      /**< console_access.c; NULL: not asked yet */
	uint64_t        access_ns;
};

/** Errors: NOMEM */
int  con_sessions_open(struct console *con) MUST_CHECK;
void con_sessions_close(struct console *con);

/** Errors: NO_PERM name or password is wrong | those of con_call(), with @error */
int con_login(struct console *con, const char *user, const char *password, struct con_session **ret_session,
	      char error[CON_ERROR_BYTES]) MUST_CHECK;
/** Asks this host's server about the key of a certificate. Errors: NO_PERM it is refused | those of con_call() */
int con_key_check(struct console *con, const char *key_id, char error[CON_ERROR_BYTES]) MUST_CHECK;
/** Of somebody whom a certificate names, with @hash NULL. Errors: NOMEM | BUSY too many sessions */
int con_login_as(struct console *con, const char *user, bool admin, const char *hash, struct con_session **ret_session) MUST_CHECK;
/** NULL: there is none, or it has ended. Ends with con_session_put(). */
struct con_session *con_session_get(struct console *con, const char *token);
void con_session_put(struct console *con, struct con_session *s);
/** For who uses it longer than the request does. Returns @s. */
struct con_session *con_session_ref(struct console *con, struct con_session *s);
void con_logout(struct console *con, struct con_session *s);

/**
 * The calling thread's libdaos calls are the user's from now on, until con_act_end().
 * Errors: those of client_create() and con_call(), with @error
 */
int  con_act_as(struct console *con, struct con_session *s, char error[CON_ERROR_BYTES]) MUST_CHECK;
void con_act_end(void);
