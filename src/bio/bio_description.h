/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The place on a device where daos_server describes the system. Engines never touch it, so the server writes it while they have the
 * device open. Both functions block. They belong to the library of bio_probe.h.
 */
#pragma once

#include <stddef.h>

#define BIO_DESCRIPTION_MAX (380u * 1024)

/** The caller frees @ret_data. Returns an errno: ENODATA there is no intact description | ENXIO @path is not the device @uuid */
int bio_description_read(const char *path, const unsigned char uuid[16], void **ret_data, size_t *ret_bytes);
/** A crash leaves the old description or the new one. Returns an errno: EFBIG | ENXIO */
int bio_description_write(const char *path, const unsigned char uuid[16], const void *data, size_t bytes);
