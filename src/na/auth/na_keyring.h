/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The secrets of an engine, which can change while its networks run. Any thread may call these functions. */
#pragma once

#include <pthread.h>
#include "na/auth/na_ticket.h"

#define NA_RETIRED_NR 16

/** One state of a keyring. Each endpoint works with a copy. */
struct na_keys {
	uint32_t                 version;
	struct na_secrets        secrets;
	uint32_t                 ids[NA_SECRET_NR_MAX];  /**< Of @secrets, as tickets name them. */
	struct na_session_ticket session;                /**< The engine's own ticket. */
	uint32_t                 retired[NA_RETIRED_NR]; /**< The IDs of the secrets that were dropped last. */
	uint32_t                 retired_nr;             /**< Counts all dropped secrets. */
};

struct na_keyring {
	pthread_mutex_t  lock;
	_Atomic uint32_t version; /**< That of @keys. */
	struct na_keys   keys;
	const char      *path; /**< The key file, for the owner's use. */
};
#define NA_KEYRING_INIT ((struct na_keyring){.lock = PTHREAD_MUTEX_INITIALIZER})

enum na_secret_state {
	NA_SECRET_CURRENT,  /**< New tickets come from it. */
	NA_SECRET_ACCEPTED, /**< It is about to become current, or to be retired. */
	NA_SECRET_RETIRED,
	NA_SECRET_FOREIGN,
};

/** After this call, no endpoint delivers another message under a secret that @secrets lacks. Errors: NOMEM */
int na_keyring_set(struct na_keyring *ring, const struct na_secrets *secrets) MUST_CHECK;
void na_keyring_get(struct na_keyring *ring, struct na_keys *ret_keys);
enum na_secret_state na_keys_judge(const struct na_keys *keys, uint32_t secret_id);
