/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Encryption of backups. Each backup has a random key, which its description holds wrapped by the owner's secret (seal/seal_key.h).
 * Each file of its streams is encrypted with AES-256-GCM, under a random nonce. The tag also covers the file's name.
 */
#pragma once

#include <jansson.h>

#include "seal/seal_conf.h"

/** The nonce and the tag follow the ciphertext. */
#define BACKUP_TRAILER_BYTES 28u

/** Zeroed: the backup is not encrypted. */
struct backup_key {
	bool    is_set;
	uint8_t bytes[SEAL_KEY_BYTES];
};

/** Adds a new key to the description @desc, which must name its container. Errors: NO_PERM there is no secret | MISC */
int  backup_key_create(json_t *desc, struct backup_key *ret_key) MUST_CHECK;
/** Finds the key of a backup, if it has one. Errors: NO_PERM the secret is missing or wrong | IO @desc is damaged | MISC */
int  backup_key_open(const json_t *desc, struct backup_key *ret_key) MUST_CHECK;
void backup_key_wipe(struct backup_key *key);

/** Both work in place. The trailer lies behind the @bytes of @buf. */
bool backup_encrypt(const struct backup_key *key, const char *name, void *buf, size_t bytes) MUST_CHECK;
bool backup_decrypt(const struct backup_key *key, const char *name, void *buf, size_t bytes) MUST_CHECK;
