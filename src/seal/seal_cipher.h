/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Encryption of payloads, by OpenSSL. The container's key encrypts nothing itself. Each request draws a salt of 128 bits, from
 * which HKDF gives it a key of its own, and numbers its parcels: the number is the IV of AES-GCM, and the tweak of AES-XTS. So no
 * pair of key and nonce comes twice, whatever number of clients write, fork or restart, and nobody has to keep a counter.
 */
#pragma once

#include <daos_types.h>
#include "seal/seal.h"
#include "seal/seal_conf.h"

/** Where a parcel belongs. AES-GCM refuses it anywhere else. */
struct seal_place {
	daos_obj_id_t  oid;
	const d_iov_t *dkey, *akey;
	uint32_t       dkey_sum, akey_sum;
};

/** One direction. Zeroed but for the first three to begin. For one thread at a time. */
struct seal_cipher {
	uint32_t                  type; /**< DAOS_PROP_CO_ENCRYPT_*, not OFF */
	bool                      encrypts;
	const uint8_t            *key; /**< the container's, SEAL_KEY_BYTES; borrowed */
	struct evp_cipher_ctx_st *ctx;
	bool                      keyed; /**< @ctx has the key of nonce.salt */
	struct seal_nonce         nonce;
};
void seal_cipher_fini(struct seal_cipher *cipher);
/** The next parcel draws a new salt. */
static inline void
seal_cipher_renew(struct seal_cipher *cipher)
{
	cipher->keyed = false;
}
/** seal->stored_bytes from @src to @dst, which may be the same. Fills in nonce and tag. Errors: MISC OpenSSL failed */
int seal_encrypt(struct seal_cipher *cipher, const struct seal_place *place, struct seal *seal, const void *src,
		 void *dst) MUST_CHECK;
/** Errors: CSUM the tag is wrong, and what is in @dst is worth nothing | MISC */
int seal_decrypt(struct seal_cipher *cipher, const struct seal_place *place, const struct seal *seal, const void *src,
		 void *dst) MUST_CHECK;
