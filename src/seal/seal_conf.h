/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** How a container's values are sealed. The client that creates it says so, and the container service keeps it. */
#pragma once

#include <daos_prop.h>
#include "base/util.h"

#define SEAL_CONF_VERSION  1u
#define SEAL_KEY_BYTES     32u
#define SEAL_WRAPPED_BYTES (SEAL_KEY_BYTES + 8)

/** Little-endian. */
struct seal_conf {
	uint32_t version;
	uint32_t chunk_bytes;
	uint8_t  csum, codec, cipher;         /**< as in struct seal; there is always a checksum */
	uint8_t  srv_verify;                  /**< engines verify parcels before they store them */
	uint8_t  wrapped[SEAL_WRAPPED_BYTES]; /**< with a cipher: the container's key, wrapped by its owner's. Only this changes */
};
static_assert(sizeof(struct seal_conf) == 52, "stored and sent");

/** What the properties of a new container ask for, without a key. False: no seals. @prop may be NULL. */
bool seal_conf_of_props(const daos_prop_t *prop, struct seal_conf *ret_conf);
/** Errors: NOTSUPPORTED the bytes are not what this release makes */
int seal_conf_decode(const void *buf, size_t bytes, struct seal_conf *ret_conf) MUST_CHECK;
/** Are they the same but for the wrapped key? */
bool seal_conf_is_like(const struct seal_conf *a, const struct seal_conf *b);
