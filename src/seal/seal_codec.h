/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Compression of one payload at a time: LZ4, DEFLATE by ISA-L, Zstandard. */
#pragma once

#include "base/util.h"

/** What the libraries work in; made when it is first needed. Zeroed but for @type to begin. For one thread at a time. */
struct seal_codec {
	uint32_t type; /**< DAOS_PROP_CO_COMPRESS_*, not OFF */
	void    *packer, *unpacker;
};
void seal_codec_fini(struct seal_codec *codec);
/** *@ret_bytes: of the result in @dst; 0: it takes more than @room. NOMEM */
int seal_codec_pack(struct seal_codec *codec, const void *src, uint32_t bytes, void *dst, uint32_t room,
		    uint32_t *ret_bytes) MUST_CHECK;
/** Errors: CSUM @src does not give exactly @plain_bytes | NOMEM */
int seal_codec_unpack(struct seal_codec *codec, const void *src, uint32_t bytes, void *dst, uint32_t plain_bytes) MUST_CHECK;
