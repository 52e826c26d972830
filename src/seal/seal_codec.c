/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "seal/seal_codec.h"

#include <daos_errno.h>
#include <daos_prop.h>
#include <isa-l/igzip_lib.h>
#include <lz4.h>
#include <stdlib.h>
#include <zstd.h>
#include <zstd_errors.h>

#define ZSTD_LEVEL 1

/* ---- LZ4 ---- */

static int
lz4_pack(struct seal_codec *codec, const void *src, uint32_t bytes, void *dst, uint32_t room, uint32_t *ret_bytes)
{
	if (codec->packer == NULL)
		codec->packer = malloc(LZ4_sizeofState());
	if (codec->packer == NULL)
		return -DER_NOMEM;
	if (bytes <= LZ4_MAX_INPUT_SIZE)
		*ret_bytes = LZ4_compress_fast_extState(codec->packer, src, dst, (int)bytes, (int)room, 1);
	return 0;
}

static int
lz4_unpack(struct seal_codec *codec, const void *src, uint32_t bytes, void *dst, uint32_t plain_bytes)
{
	if (plain_bytes > LZ4_MAX_INPUT_SIZE)
		return -DER_CSUM;
	return LZ4_decompress_safe(src, dst, (int)bytes, (int)plain_bytes) == (int)plain_bytes ? 0 : -DER_CSUM;
}

/* ---- DEFLATE ---- */

struct deflater {
	struct isal_zstream stream;
	uint8_t             level_buf[ISAL_DEF_LVL3_DEFAULT];
};

static int
deflate_pack(struct seal_codec *codec, const void *src, uint32_t bytes, void *dst, uint32_t room, uint32_t *ret_bytes)
{
	struct deflater *d;

	if (codec->packer == NULL)
		codec->packer = calloc(1, sizeof(*d));
	d = codec->packer;
	if (d == NULL)
		return -DER_NOMEM;
	isal_deflate_stateless_init(&d->stream);
	d->stream.level = codec->type == DAOS_PROP_CO_COMPRESS_DEFLATE ? 1 : codec->type - DAOS_PROP_CO_COMPRESS_DEFLATE1;
	d->stream.level_buf = d->level_buf;
	d->stream.level_buf_size = sizeof(d->level_buf);
	d->stream.end_of_stream = 1;
	d->stream.next_in = (uint8_t *)src;
	d->stream.avail_in = bytes;
	d->stream.next_out = dst;
	d->stream.avail_out = room;
	if (isal_deflate_stateless(&d->stream) == COMP_OK)
		*ret_bytes = d->stream.total_out;
	return 0;
}

static int
deflate_unpack(struct seal_codec *codec, const void *src, uint32_t bytes, void *dst, uint32_t plain_bytes)
{
	struct inflate_state *state;

	if (codec->unpacker == NULL)
		codec->unpacker = calloc(1, sizeof(*state));
	state = codec->unpacker;
	if (state == NULL)
		return -DER_NOMEM;
	isal_inflate_init(state);
	state->next_in = (uint8_t *)src;
	state->avail_in = bytes;
	state->next_out = dst;
	state->avail_out = plain_bytes;
	return isal_inflate_stateless(state) == ISAL_DECOMP_OK && state->total_out == plain_bytes ? 0 : -DER_CSUM;
}

/* ---- Zstandard ---- */

static int
zstd_pack(struct seal_codec *codec, const void *src, uint32_t bytes, void *dst, uint32_t room, uint32_t *ret_bytes)
{
	size_t got;

	if (codec->packer == NULL)
		codec->packer = ZSTD_createCCtx();
	if (codec->packer == NULL)
		return -DER_NOMEM;
	got = ZSTD_compressCCtx(codec->packer, dst, room, src, bytes, ZSTD_LEVEL);
	if (!ZSTD_isError(got))
		*ret_bytes = (uint32_t)got;
	return 0;
}

static int
zstd_unpack(struct seal_codec *codec, const void *src, uint32_t bytes, void *dst, uint32_t plain_bytes)
{
	size_t got;

	if (codec->unpacker == NULL)
		codec->unpacker = ZSTD_createDCtx();
	if (codec->unpacker == NULL)
		return -DER_NOMEM;
	got = ZSTD_decompressDCtx(codec->unpacker, dst, plain_bytes, src, bytes);
	if (ZSTD_getErrorCode(got) == ZSTD_error_memory_allocation)
		return -DER_NOMEM;
	return got == plain_bytes ? 0 : -DER_CSUM;
}

/* ---- any ---- */

static const struct {
	int (*pack)(struct seal_codec *codec, const void *src, uint32_t bytes, void *dst, uint32_t room, uint32_t *ret_bytes);
	int (*unpack)(struct seal_codec *codec, const void *src, uint32_t bytes, void *dst, uint32_t plain_bytes);
} codec_types[] = {
	[DAOS_PROP_CO_COMPRESS_LZ4] = {lz4_pack, lz4_unpack},
	[DAOS_PROP_CO_COMPRESS_DEFLATE... DAOS_PROP_CO_COMPRESS_DEFLATE4] = {deflate_pack, deflate_unpack},
	[DAOS_PROP_CO_COMPRESS_ZSTD] = {zstd_pack, zstd_unpack},
};

void
seal_codec_fini(struct seal_codec *codec)
{
	if (codec->type == DAOS_PROP_CO_COMPRESS_ZSTD) {
		ZSTD_freeCCtx(codec->packer);
		ZSTD_freeDCtx(codec->unpacker);
	} else {
		free(codec->packer);
		free(codec->unpacker);
	}
}

int
seal_codec_pack(struct seal_codec *codec, const void *src, uint32_t bytes, void *dst, uint32_t room, uint32_t *ret_bytes)
{
	D_ASSERT(codec->type != DAOS_PROP_CO_COMPRESS_OFF && codec->type < ARRAY_NR(codec_types) && room < bytes);
	*ret_bytes = 0;
	return codec_types[codec->type].pack(codec, src, bytes, dst, room, ret_bytes);
}

int
seal_codec_unpack(struct seal_codec *codec, const void *src, uint32_t bytes, void *dst, uint32_t plain_bytes)
{
	D_ASSERT(codec->type != DAOS_PROP_CO_COMPRESS_OFF && codec->type < ARRAY_NR(codec_types) && bytes < plain_bytes);
	return codec_types[codec->type].unpack(codec, src, bytes, dst, plain_bytes);
}
