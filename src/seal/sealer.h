/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Making and opening the parcels of one container: compress, encrypt, sum up; and the other way round. Only clients do. */
#pragma once

#include "seal/seal_cipher.h"
#include "seal/seal_key.h"

struct sealer;    /**< counted; for any thread */
struct seal_work; /**< the libraries' contexts and memory, for one request at a time */

int  sealer_create(const struct seal_conf *conf, const uuid_t cont, struct sealer **ret_sealer) MUST_CHECK;
/** Both take NULL. */
struct sealer *sealer_get(struct sealer *sealer);
void sealer_put(struct sealer *sealer);
const struct seal_conf *sealer_conf(const struct sealer *sealer);
/** Before parcels are made or opened: get the key, if one is needed and was not got before. Errors: as seal_key_unwrap() */
int sealer_unlock(struct sealer *sealer, const struct seal_secret *secret) MUST_CHECK;

/** NULL: no memory. The sealer outlives it. */
struct seal_work *seal_work_get(struct sealer *sealer);
/** Takes NULL. */
void seal_work_put(struct seal_work *work);
enum seal_buf {
	SEAL_BUF_PAYLOADS, /**< the caller's, as the next one is */
	SEAL_BUF_RECORDS,
	SEAL_BUF_PACKED,
	SEAL_BUF_NR
};
/** Memory that is kept from one request to the next; what it held is lost. NULL: there is none. */
void *seal_work_buf(struct seal_work *work, enum seal_buf which, size_t bytes);

/**
 * @param seal     room for seal_bytes_of() the configuration; lo, rec_nr and rsize are set
 * @param payload  room for the records, and SEAL_PADDED_BYTES at least; NULL without compression and cipher: @plain is the payload
 * Errors: NOMEM | MISC
 */
int seal_make(struct seal_work *work, const struct seal_place *place, const void *plain, struct seal *seal,
	      void *payload) MUST_CHECK;
/** All of seal_make() that does not look at the records. Without compression and cipher only seal_sum_set() is left. */
void seal_outline(const struct sealer *sealer, const struct seal_place *place, struct seal *seal);
/**
 * Verify a parcel and give its records. @plain has room for them, and is either @payload or apart from it.
 * Errors: CSUM, and what is in @plain is worth nothing | NOMEM | MISC
 */
int seal_open(struct seal_work *work, const struct seal_place *place, const struct seal *seal, const void *payload,
	      void *plain) MUST_CHECK;
