/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Seals. A client cuts what it writes into parcels: a single value, or the records of one extent that lie in one chunk. A parcel
 * is a seal and a payload, and nobody changes either afterwards. This is the part that needs no key: engines use it, too.
 *
 *      0  first record      8  records      12  record size     16  bytes of the payload
 *     20  CRC-32C of the dkey              24  of the akey      28  checksum type, compression, cipher, bytes of the seal
 *     32  with a cipher: salt 16, number 4; with AES-GCM: tag 16
 *         the checksum: of all the bytes of the seal before it, and then of the payload
 *
 * A *note* stands in for a parcel whose payload is in cells of an erasure code (object/ec/ec.h). It is a parcel of the same
 * records, made by an engine. Its payload says where the other one is, and has that parcel's seal as the client made it.
 */
#pragma once

#include <gurt/types.h>
#include "base/util.h"

#define SEAL_SALT_BYTES   16u
#define SEAL_TAG_BYTES    16u
#define SEAL_BYTES_MAX    132u
#define SEAL_PADDED_BYTES 16u /**< AES-XTS takes no less; no other payload is longer than its records */

/** Little-endian, at any address. */
struct seal {
	uint64_t lo; /**< a single value is record 0 */
	uint32_t rec_nr;
	uint32_t rsize;
	uint32_t stored_bytes;
	uint32_t dkey_sum, akey_sum;
	uint8_t  csum;   /**< DAOS_PROP_CO_CSUM_*; OFF: the parcel stands for one that is lost, and never verifies */
	uint8_t  codec;  /**< DAOS_PROP_CO_COMPRESS_*; OFF also where compressing did not pay */
	uint8_t  cipher; /**< DAOS_PROP_CO_ENCRYPT_* */
	uint8_t  bytes;
	uint8_t  tail[];
} __attribute__((packed));
static_assert(sizeof(struct seal) == 32, "stored and sent");

/** The payload of a note. All payloads of a stripe follow each other, and are cut into cells of equal length. */
struct seal_note {
	uint64_t cell_off; /**< where the stripe's cells begin in their shards */
	uint32_t cell_bytes;
	uint32_t off; /**< of the payload, among those of the stripe */
	uint8_t  seal[];
} __attribute__((packed));
static_assert(sizeof(struct seal_note) == 16, "stored and sent");
#define SEAL_CODEC_NOTE      255u
#define SEAL_NOTE_SEAL_BYTES 36u /**< of a note's own seal */

/** The beginning of the tail, with a cipher. */
struct seal_nonce {
	uint8_t  salt[SEAL_SALT_BYTES];
	uint32_t number;
} __attribute__((packed));

static inline uint64_t
seal_plain_bytes(const struct seal *seal)
{
	return (uint64_t)seal->rec_nr * seal->rsize;
}

/** Is the payload the records as they are? */
static inline bool
seal_is_clear(const struct seal *seal)
{
	return seal->codec == 0 && seal->cipher == 0;
}

static inline bool
seal_is_note(const struct seal *seal)
{
	return seal->codec == SEAL_CODEC_NOTE;
}

bool seal_cipher_is_gcm(uint32_t cipher);
/** Of a seal with these types; 0: there is no such seal. */
uint32_t seal_bytes_of(uint32_t csum, uint32_t cipher);
/** Of its checksum, which is its end. */
uint32_t seal_sum_bytes(const struct seal *seal);
/** The seal that @seals begins with, which then begins behind it. NULL: there is none, or it contradicts itself. */
const struct seal *seal_next(d_iov_t *seals);
/** The checksum of a key. */
uint32_t seal_key_sum(const d_iov_t *key);
/** Fill in the checksum; all else of the seal is set. NOMEM */
int seal_sum_set(struct seal *seal, const void *payload) MUST_CHECK;
/** Are seal and payload as they were made, and for these keys? CSUM | NOMEM */
int seal_verify(const struct seal *seal, const void *payload, uint32_t dkey_sum, uint32_t akey_sum) MUST_CHECK;
/** The note for parcel @of. @note has its place, and room for @of behind that; @seal has SEAL_NOTE_SEAL_BYTES. */
void seal_note_make(const struct seal *of, struct seal_note *note, struct seal *seal);
/** The seal in a note that was verified. NULL: it is none of the same records. */
const struct seal *seal_of_note(const struct seal *seal, const struct seal_note *note);
/** A seal for records that nobody can read any more. Its payload is one byte. */
void seal_set_lost(struct seal *seal, uint64_t lo, uint32_t rec_nr, uint32_t rsize, const d_iov_t *dkey, const d_iov_t *akey);
