/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "seal/seal_conf.h"

#include <daos_errno.h>
#include <string.h>
#include "base/prop_table.h"
#include "seal/seal.h"

#define CHUNK_BYTES_DEFAULT (32u << 10)

bool
seal_conf_of_props(const daos_prop_t *prop, struct seal_conf *ret_conf)
{
	struct seal_conf conf = {.version = SEAL_CONF_VERSION};

	if (prop == NULL)
		return false;
	conf.chunk_bytes = (uint32_t)prop_list_num(prop, DAOS_PROP_CO_CSUM_CHUNK_SIZE, CHUNK_BYTES_DEFAULT);
	conf.csum = (uint8_t)prop_list_num(prop, DAOS_PROP_CO_CSUM, DAOS_PROP_CO_CSUM_OFF);
	conf.codec = (uint8_t)prop_list_num(prop, DAOS_PROP_CO_COMPRESS, DAOS_PROP_CO_COMPRESS_OFF);
	conf.cipher = (uint8_t)prop_list_num(prop, DAOS_PROP_CO_ENCRYPT, DAOS_PROP_CO_ENCRYPT_OFF);
	conf.srv_verify = prop_list_num(prop, DAOS_PROP_CO_CSUM_SERVER_VERIFY, 0) != 0;
	if (conf.csum == 0 && conf.codec == 0 && conf.cipher == 0 && conf.srv_verify == 0)
		return false;
	if (conf.csum == DAOS_PROP_CO_CSUM_OFF) /* one wrong bit would spoil a whole chunk, and engines could not tell */
		conf.csum = DAOS_PROP_CO_CSUM_CRC32;
	*ret_conf = conf;
	return true;
}

int
seal_conf_decode(const void *buf, size_t bytes, struct seal_conf *ret_conf)
{
	struct seal_conf conf;

	if (bytes != sizeof(conf))
		return -DER_NOTSUPPORTED;
	memcpy(&conf, buf, sizeof(conf));
	if (conf.version != SEAL_CONF_VERSION || conf.chunk_bytes == 0 || conf.csum == DAOS_PROP_CO_CSUM_OFF ||
	    conf.codec > DAOS_PROP_CO_COMPRESS_ZSTD || seal_bytes_of(conf.csum, conf.cipher) == 0)
		return -DER_NOTSUPPORTED;
	*ret_conf = conf;
	return 0;
}

bool
seal_conf_is_like(const struct seal_conf *a, const struct seal_conf *b)
{
	return memcmp(a, b, offsetof(struct seal_conf, wrapped)) == 0;
}
