/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Versions: of the interface (source compatibility), and of the package. */
#ifndef __DAOS_VERSION_H__
#define __DAOS_VERSION_H__

#include <stdint.h>

#define DAOS_API_VERSION_MAJOR 2
#define DAOS_API_VERSION_MINOR 8
#define DAOS_API_VERSION_FIX   0

#define DAOS_VERSION_MAJOR 2
#define DAOS_VERSION_MINOR 8
#define DAOS_VERSION_FIX   0

#define DAOS_VERSION_PROTOCAL 1 /**< as public DAOS spells it */

/** The package's version in one number, in which a later one is greater. */
typedef union {
	uint32_t raw;
	struct {
		uint8_t protocol, patch, minor, major;
	};
} daos_version_t;

/** The version of these headers. */
static inline void
daos_version_pack(daos_version_t *ver)
{
	ver->raw = DAOS_VERSION_MAJOR << 24 | DAOS_VERSION_MINOR << 16 | DAOS_VERSION_FIX << 8 | DAOS_VERSION_PROTOCAL;
}

static inline uint8_t
daos_version_get_protocol(const daos_version_t *ver)
{
	return ver->protocol;
}

#endif /* __DAOS_VERSION_H__ */
