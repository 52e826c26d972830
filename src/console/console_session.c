/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "console/console_session.h"

#include <openssl/crypto.h>
#include <openssl/rand.h>
#include <stdlib.h>
#include <string.h>
#include <daos_errno.h>

#include "base/crc32c.h"
#include "base/invariants.h"
#include "console/console_client.h"
#include "dc/dc.h"
#include "dc/dc_call.h"
#include "platform/platform.h"

#define SESSION_MAX      256
#define USER_SESSION_MAX 16 /* of one user; another login ends the one that was used least recently */
#define IDLE_NS          (3600 * NSEC_PER_SEC)
#define LIFE_NS          (12 * 3600 * NSEC_PER_SEC)
#define CHECK_NS         (30 * NSEC_PER_SEC) /* whether the user is still there */
#define WRONG_FREE       5                   /* wrong passwords of a name; then there is a pause after each */
#define WRONG_NS         (5 * NSEC_PER_SEC)
#define UNKNOWN_NR       4096

/** The wrong passwords that were given for a name since its last login. */
struct wrong {
	uint32_t nr;
	uint64_t at_ns;
};

struct user_wrong {
	struct user_wrong *next;
	char               user[64];
	struct wrong       wrong;
};

/**
 * No count of wrong passwords is ever dropped to make room. Each real user has a count. Names without a user share counts by their
 * hash, so they cause the same pauses and do not reveal which names exist.
 */
struct con_sessions {
	pthread_mutex_t     lock;
	struct con_session *all[SESSION_MAX];
	pthread_mutex_t     hashing; /**< one at a time: each takes memory and a core. It also protects what follows. */
	struct user_wrong  *users;
	struct wrong        unknown[UNKNOWN_NR];
};

int
con_sessions_open(struct console *con)
{
	con->sessions = calloc(1, sizeof(*con->sessions));
	if (con->sessions == NULL)
		return -DER_NOMEM;
	pthread_mutex_init(&con->sessions->lock, NULL);
	pthread_mutex_init(&con->sessions->hashing, NULL);
	return 0;
}

void
con_sessions_close(struct console *con)
{
	struct con_sessions *all = con->sessions;

	if (all == NULL)
		return;
	for (uint32_t i = 0; i < SESSION_MAX; i++)
		if (all->all[i] != NULL)
			con_logout(con, all->all[i]);
	for (struct user_wrong *u = all->users, *next; u != NULL; u = next) {
		next = u->next;
		free(u);
	}
	pthread_mutex_destroy(&all->lock);
	pthread_mutex_destroy(&all->hashing);
	free(all);
	con->sessions = NULL;
}

/* ---- one session ---- */

static void
session_free(struct con_session *s)
{
	client_destroy(s->cl);
	json_decref(s->access);
	pthread_mutex_destroy(&s->lock);
	OPENSSL_cleanse(s->token, sizeof(s->token));
	free(s);
}

void
con_session_put(struct console *con, struct con_session *s)
{
	bool last;

	if (s == NULL)
		return;
	pthread_mutex_lock(&con->sessions->lock);
	D_ASSERT(s->ref_nr > 0);
	last = --s->ref_nr == 0;
	pthread_mutex_unlock(&con->sessions->lock);
	if (last)
		session_free(s);
}

struct con_session *
con_session_ref(struct console *con, struct con_session *s)
{
	pthread_mutex_lock(&con->sessions->lock);
	s->ref_nr++;
	pthread_mutex_unlock(&con->sessions->lock);
	return s;
}

void
con_logout(struct console *con, struct con_session *s)
{
	bool listed = false;

	pthread_mutex_lock(&con->sessions->lock);
	for (uint32_t i = 0; i < SESSION_MAX && !listed; i++)
		if (con->sessions->all[i] == s) {
			con->sessions->all[i] = NULL;
			listed = true;
		}
	pthread_mutex_unlock(&con->sessions->lock);
	if (listed)
		con_session_put(con, s);
}

/** Another request may have used the session after @now_ns. */
static bool
has_ended(const struct con_session *s, uint64_t now_ns)
{
	return now_ns > s->used_ns + IDLE_NS || now_ns > s->begin_ns + LIFE_NS;
}

/** Ends one session whose time is over; false: there is none. */
static bool
drop_ended(struct console *con)
{
	struct con_session *ended = NULL;
	uint64_t            now_ns = plat_now_ns();

	pthread_mutex_lock(&con->sessions->lock);
	for (uint32_t i = 0; i < SESSION_MAX && ended == NULL; i++)
		if (con->sessions->all[i] != NULL && has_ended(con->sessions->all[i], now_ns)) {
			ended = con->sessions->all[i];
			con->sessions->all[i] = NULL;
		}
	pthread_mutex_unlock(&con->sessions->lock);
	con_session_put(con, ended);
	return ended != NULL;
}

/** Makes the session's secret. */
static bool
make_token(char token[CON_TOKEN_BYTES])
{
	uint8_t random[(CON_TOKEN_BYTES - 1) / 2];

	if (RAND_bytes(random, sizeof(random)) != 1)
		return false;
	for (size_t i = 0; i < sizeof(random); i++)
		snprintf(token + 2 * i, 3, "%02x", random[i]);
	return true;
}

/**
 * The slot for a new session of @user; SESSION_MAX if there is none. For a user at the limit, it is the slot of that user's session
 * that was used least recently. With the lock.
 */
static uint32_t
slot_for(const struct con_sessions *all, const char *user)
{
	uint32_t empty = SESSION_MAX, oldest = SESSION_MAX, own_nr = 0;

	for (uint32_t i = 0; i < SESSION_MAX; i++) {
		if (all->all[i] == NULL) {
			empty = i;
		} else if (strcmp(all->all[i]->user, user) == 0) {
			if (own_nr++ == 0 || all->all[i]->used_ns < all->all[oldest]->used_ns)
				oldest = i;
		}
	}
	return own_nr >= USER_SESSION_MAX || empty == SESSION_MAX ? oldest : empty;
}

int
con_login_as(struct console *con, const char *user, bool admin, const char *hash, struct con_session **ret_session)
{
	struct con_session *s = calloc(1, sizeof(*s)), *replaced = NULL;
	uint32_t            i;

	if (s == NULL || !make_token(s->token)) {
		free(s);
		return -DER_NOMEM;
	}
	while (drop_ended(con))
		;
	pthread_mutex_init(&s->lock, NULL);
	snprintf(s->user, sizeof(s->user), "%s", user);
	s->admin = admin;
	snprintf(s->hash, sizeof(s->hash), "%s", hash != NULL ? hash : "");
	s->begin_ns = s->used_ns = s->checked_ns = plat_now_ns();
	pthread_mutex_lock(&con->sessions->lock);
	i = slot_for(con->sessions, user);
	if (i < SESSION_MAX) {
		replaced = con->sessions->all[i];
		con->sessions->all[i] = s;
		s->ref_nr = 2;
	}
	pthread_mutex_unlock(&con->sessions->lock);
	con_session_put(con, replaced);
	if (i == SESSION_MAX) {
		session_free(s);
		return -DER_BUSY;
	}
	*ret_session = s;
	return 0;
}

/* ---- passwords ---- */

/** Borrowed from @users; NULL: there is none. */
static const json_t *
find_user(const json_t *users, const char *name)
{
	const json_t *user;
	size_t        i;

	json_array_foreach(json_object_get(users, "users"), i, user)
		if (strcmp(json_string_value(json_object_get(user, "name")), name) == 0)
			return user;
	return NULL;
}

static const char *
hash_of(const json_t *user)
{
	const char *hash = json_string_value(json_object_get(user, "hash"));

	return hash != NULL ? hash : "";
}

/** With the lock `hashing`. NULL: out of memory. */
static struct wrong *
wrong_of(struct con_sessions *all, const char *user, bool exists)
{
	struct user_wrong *u = all->users;

	if (!exists)
		return &all->unknown[d_crc32c(0, user, strlen(user)) % UNKNOWN_NR];
	while (u != NULL && strcmp(u->user, user) != 0)
		u = u->next;
	if (u != NULL)
		return &u->wrong;
	u = calloc(1, sizeof(*u));
	if (u == NULL)
		return NULL;
	snprintf(u->user, sizeof(u->user), "%s", user);
	u->next = all->users;
	all->users = u;
	return &u->wrong;
}

/** BUSY: too many were wrong, so it is not looked at. */
static int
check_password(struct con_sessions *all, const char *user, const char *password, const char *hash)
{
	struct wrong *wrong;
	int           rc = -DER_BUSY;

	pthread_mutex_lock(&all->hashing);
	wrong = wrong_of(all, user, hash != NULL);
	if (wrong != NULL && (wrong->nr < WRONG_FREE || plat_now_ns() - wrong->at_ns > WRONG_NS)) {
		rc = ctl_password_is(password, hash) ? 0 : -DER_NO_PERM;
		wrong->nr = rc == 0 ? 0 : wrong->nr + 1;
		wrong->at_ns = plat_now_ns();
	}
	pthread_mutex_unlock(&all->hashing);
	return rc;
}

int
con_login(struct console *con, const char *user, const char *password, struct con_session **ret_session,
	  char error[CON_ERROR_BYTES])
{
	const json_t *found;
	json_t       *users;
	int           rc;

	if (!ctl_user_name_ok(user)) {
		snprintf(error, CON_ERROR_BYTES, "user name or password is wrong");
		return -DER_NO_PERM;
	}
	rc = con_call(con, "console/users", NULL, &users, error);
	if (rc != 0)
		return rc;
	found = find_user(users, user);
	rc = check_password(con->sessions, user, password, found != NULL ? hash_of(found) : NULL);
	if (rc == 0)
		rc = con_login_as(con, user, json_is_true(json_object_get(found, "admin")), hash_of(found), ret_session);
	else
		snprintf(error, CON_ERROR_BYTES, "%s",
			 rc == -DER_BUSY ? "too many wrong passwords: wait a few seconds" : "user name or password is wrong");
	json_decref(users);
	return rc;
}

int
con_key_check(struct console *con, const char *key_id, char error[CON_ERROR_BYTES])
{
	json_t *req = json_pack("{s:s}", "id", key_id), *resp = NULL;
	int     rc = con_call(con, "key/check", req, &resp, error);

	json_decref(req);
	json_decref(resp);
	return rc;
}

/** Whoever is removed, has another password, or is no administrator any more, is out. When nobody answers, all stays as it is. */
static bool
check_again(struct console *con, struct con_session *s)
{
	char          error[CON_ERROR_BYTES];
	const json_t *found;
	json_t       *users;
	bool          there;

	if (s->key_id[0] != '\0')
		return con_key_check(con, s->key_id, error) != -DER_NO_PERM;
	if (con_call(con, "console/users", NULL, &users, error) != 0)
		return true;
	found = find_user(users, s->user);
	there = found != NULL && strcmp(s->hash, hash_of(found)) == 0 &&
		(!s->admin || json_is_true(json_object_get(found, "admin")));
	json_decref(users);
	return there;
}

struct con_session *
con_session_get(struct console *con, const char *token)
{
	struct con_session *found = NULL;
	uint64_t            now_ns = plat_now_ns();
	bool                check = false;

	pthread_mutex_lock(&con->sessions->lock);
	for (uint32_t i = 0; i < SESSION_MAX && strlen(token) == CON_TOKEN_BYTES - 1 && found == NULL; i++) {
		struct con_session *s = con->sessions->all[i];

		if (s == NULL || CRYPTO_memcmp(s->token, token, CON_TOKEN_BYTES - 1) != 0 || has_ended(s, now_ns))
			continue;
		found = s;
		s->used_ns = now_ns;
		s->ref_nr++;
		check = s->key_id[0] != '\0' || (s->hash[0] != '\0' && now_ns > s->checked_ns + CHECK_NS);
		if (check)
			s->checked_ns = now_ns;
	}
	pthread_mutex_unlock(&con->sessions->lock);
	if (!check || check_again(con, found))
		return found;
	con_logout(con, found);
	con_session_put(con, found);
	return NULL;
}

/* ---- acting as the user ---- */

/** A thread that begins to act for @s must not still act for the user of an earlier request (invariant 5 in README.md). */
static void
con_session_check_invariants(const struct con_session *s)
{
	D_ASSERT(client_current() == NULL || client_current() == s->cl);
	D_ASSERT(strlen(s->token) == CON_TOKEN_BYTES - 1);
}

int
con_act_as(struct console *con, struct con_session *s, char error[CON_ERROR_BYTES])
{
	int rc;

	pthread_mutex_lock(&s->lock);
	D_CHECK_INVARIANTS(con_session_check_invariants(s));
	rc = s->cl == NULL ? con_client_make(con, s->user, &s->cl, &s->attached_ns, error)
			   : con_client_refresh(con, s->user, s->cl, &s->attached_ns, &s->secret_id);
	pthread_mutex_unlock(&s->lock);
	if (rc == 0)
		client_set_current(s->cl);
	return rc;
}

void
con_act_end(void)
{
	client_set_current(NULL);
}
