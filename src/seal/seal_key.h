/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Keys. A container's key is random and never changes. It leaves the client only wrapped (AES key wrap, RFC 3394) by a key that
 * HKDF derives from its owner's secret and the container's UUID. All functions block while a file is read or a command runs, and
 * log why they fail.
 */
#pragma once

#include <uuid/uuid.h>
#include "seal/seal_conf.h"

#define SEAL_SECRET_BYTES_MIN 32u
#define SEAL_SECRET_BYTES_MAX 4096u

/** Where the owner's secret is: in a file, or what a command of the shell prints. One of them. */
struct seal_secret {
	const char *file, *command;
};
/** $DAOS_KEY_FILE and $DAOS_KEY_COMMAND */
struct seal_secret seal_secret_of_env(void);

/** A new key, as conf->wrapped. Errors: NO_PERM there is no secret to be had | MISC OpenSSL failed */
int seal_key_create(const struct seal_secret *secret, const uuid_t cont, struct seal_conf *conf) MUST_CHECK;
/** Errors: the same; NO_PERM also for another secret */
int seal_key_unwrap(const struct seal_secret *secret, const uuid_t cont, const struct seal_conf *conf,
		    uint8_t ret_key[SEAL_KEY_BYTES]) MUST_CHECK;
/** The same key, wrapped by the secret @to, whose command runs twice. After an error, @conf must not be stored. */
int seal_key_rewrap(const struct seal_secret *from, const struct seal_secret *to, const uuid_t cont,
		    struct seal_conf *conf) MUST_CHECK;
