/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "seal/sealer.h"

#include <daos_errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include "base/invariants.h"
#include "seal/seal_codec.h"

#define IDLE_NR_MAX    16u
#define IDLE_BYTES_MAX (4u << 20) /**< of a buffer that is kept */
#define PACK_BYTES_MIN 64u
#define PACK_GAIN      16u /**< records are stored as they are unless compression saves one byte in so many */

struct seal_work {
	struct sealer     *sealer;
	struct seal_work  *next; /**< while it is idle */
	struct seal_codec  codec;
	struct seal_cipher encrypter, decrypter;
	d_iov_t            bufs[SEAL_BUF_NR];
};

struct sealer {
	_Atomic uint32_t  ref;
	struct seal_conf  conf;
	uuid_t            cont;
	pthread_mutex_t   lock; /**< guards what follows; the key is constant once it is there */
	struct seal_work *idle;
	uint32_t          idle_nr;
	bool              unlocked;
	uint8_t           key[SEAL_KEY_BYTES];
};

/* ---- life ---- */

int
sealer_create(const struct seal_conf *conf, const uuid_t cont, struct sealer **ret_sealer)
{
	struct sealer *sealer = calloc(1, sizeof(*sealer));

	D_ASSERT(conf->version == SEAL_CONF_VERSION && conf->csum != DAOS_PROP_CO_CSUM_OFF);
	if (sealer == NULL)
		return -DER_NOMEM;
	sealer->ref = 1;
	sealer->conf = *conf;
	sealer->unlocked = conf->cipher == DAOS_PROP_CO_ENCRYPT_OFF;
	uuid_copy(sealer->cont, cont);
	pthread_mutex_init(&sealer->lock, NULL);
	*ret_sealer = sealer;
	return 0;
}

static void
work_free(struct seal_work *work)
{
	seal_codec_fini(&work->codec);
	seal_cipher_fini(&work->encrypter);
	seal_cipher_fini(&work->decrypter);
	for (uint32_t i = 0; i < SEAL_BUF_NR; i++)
		free(work->bufs[i].iov_buf);
	free(work);
}

struct sealer *
sealer_get(struct sealer *sealer)
{
	if (sealer != NULL)
		atomic_fetch_add(&sealer->ref, 1);
	return sealer;
}

void
sealer_put(struct sealer *sealer)
{
	if (sealer == NULL || atomic_fetch_sub(&sealer->ref, 1) > 1)
		return;
	while (sealer->idle != NULL) {
		struct seal_work *work = sealer->idle;

		sealer->idle = work->next;
		work_free(work);
	}
	explicit_bzero(sealer->key, sizeof(sealer->key));
	pthread_mutex_destroy(&sealer->lock);
	free(sealer);
}

const struct seal_conf *
sealer_conf(const struct sealer *sealer)
{
	return &sealer->conf;
}

int
sealer_unlock(struct sealer *sealer, const struct seal_secret *secret)
{
	int rc;

	pthread_mutex_lock(&sealer->lock);
	rc = sealer->unlocked ? 0 : seal_key_unwrap(secret, sealer->cont, &sealer->conf, sealer->key);
	sealer->unlocked = rc == 0;
	pthread_mutex_unlock(&sealer->lock);
	return rc;
}

struct seal_work *
seal_work_get(struct sealer *sealer)
{
	struct seal_work *work;

	pthread_mutex_lock(&sealer->lock);
	D_ASSERT(sealer->unlocked);
	work = sealer->idle;
	if (work != NULL) {
		sealer->idle = work->next;
		sealer->idle_nr--;
	}
	pthread_mutex_unlock(&sealer->lock);
	if (work == NULL && (work = malloc(sizeof(*work))) != NULL)
		*work = (struct seal_work){.sealer = sealer,
					   .codec.type = sealer->conf.codec,
					   .encrypter = {.type = sealer->conf.cipher, .encrypts = true, .key = sealer->key},
					   .decrypter = {.type = sealer->conf.cipher, .key = sealer->key}};
	if (work != NULL) /* this may be a child process, whose parent goes on counting under the same salt */
		seal_cipher_renew(&work->encrypter);
	return work;
}

void
seal_work_put(struct seal_work *work)
{
	struct sealer *sealer;
	bool           kept;

	if (work == NULL)
		return;
	sealer = work->sealer;
	for (uint32_t i = 0; i < SEAL_BUF_NR; i++) {
		if (work->bufs[i].iov_buf_len <= IDLE_BYTES_MAX)
			continue;
		free(work->bufs[i].iov_buf);
		work->bufs[i] = (d_iov_t){0};
	}
	pthread_mutex_lock(&sealer->lock);
	kept = sealer->idle_nr < IDLE_NR_MAX;
	if (kept) {
		work->next = sealer->idle;
		sealer->idle = work;
		sealer->idle_nr++;
	}
	pthread_mutex_unlock(&sealer->lock);
	if (!kept)
		work_free(work);
}

void *
seal_work_buf(struct seal_work *work, enum seal_buf which, size_t bytes)
{
	d_iov_t *buf = &work->bufs[which];

	D_ASSERT(which < SEAL_BUF_NR && bytes > 0);
	if (buf->iov_buf_len < bytes) {
		free(buf->iov_buf);
		buf->iov_buf = malloc(bytes);
		buf->iov_buf_len = buf->iov_buf == NULL ? 0 : bytes;
	}
	return buf->iov_buf;
}

/* ---- parcels ---- */

/** Into @payload, if that pays. */
static int
pack(struct seal_work *work, const void *plain, struct seal *seal, void *payload)
{
	uint32_t bytes = seal->stored_bytes, packed = 0;
	int      rc = 0;

	if (work->codec.type != DAOS_PROP_CO_COMPRESS_OFF && bytes >= PACK_BYTES_MIN)
		rc = seal_codec_pack(&work->codec, plain, bytes, payload, bytes - bytes / PACK_GAIN, &packed);
	if (packed >= SEAL_PADDED_BYTES) {
		seal->codec = work->codec.type;
		seal->stored_bytes = packed;
	}
	return rc;
}

void
seal_outline(const struct sealer *sealer, const struct seal_place *place, struct seal *seal)
{
	const struct seal_conf *conf = &sealer->conf;

	D_ASSERT(seal_plain_bytes(seal) > 0 && seal_plain_bytes(seal) <= UINT32_MAX);
	*seal = (struct seal){
		.lo = seal->lo,
		.rec_nr = seal->rec_nr,
		.rsize = seal->rsize,
		.stored_bytes = seal->rec_nr * seal->rsize,
		.dkey_sum = place->dkey_sum,
		.akey_sum = place->akey_sum,
		.csum = conf->csum,
		.cipher = conf->cipher,
		.bytes = seal_bytes_of(conf->csum, conf->cipher),
	};
	memset(seal->tail, 0, seal->bytes - sizeof(*seal));
}

/** Checks the header of a chunk that was just encoded: its sizes must agree, and it must not pass for an engine's stub. */
static void
seal_check_invariants(const struct seal *seal, const struct seal_conf *conf)
{
	D_ASSERT(seal->bytes == seal_bytes_of(seal->csum, seal->cipher) && !seal_is_note(seal));
	D_ASSERT(seal->stored_bytes > 0 && seal->stored_bytes <= MAX_OF(seal_plain_bytes(seal), (uint64_t)SEAL_PADDED_BYTES));
	D_ASSERT(seal->csum == conf->csum && seal->cipher == conf->cipher);
}

int
seal_make(struct seal_work *work, const struct seal_place *place, const void *plain, struct seal *seal, void *payload)
{
	const struct seal_conf *conf = &work->sealer->conf;
	const void             *src;
	int                     rc;

	D_ASSERT(payload != NULL || (conf->codec == 0 && conf->cipher == 0));
	seal_outline(work->sealer, place, seal);
	if (payload == NULL)
		return seal_sum_set(seal, plain);
	rc = pack(work, plain, seal, payload);
	if (rc != 0)
		return rc;
	src = seal->codec != 0 ? payload : plain;
	if (conf->cipher != 0 && !seal_cipher_is_gcm(conf->cipher) && seal->stored_bytes < SEAL_PADDED_BYTES) {
		src = memcpy(memset(payload, 0, SEAL_PADDED_BYTES), plain, seal->stored_bytes);
		seal->stored_bytes = SEAL_PADDED_BYTES;
	}
	if (conf->cipher != 0)
		rc = seal_encrypt(&work->encrypter, place, seal, src, payload);
	else if (src != payload)
		memcpy(payload, src, seal->stored_bytes);
	if (rc == 0)
		D_CHECK_INVARIANTS(seal_check_invariants(seal, conf));
	return rc != 0 ? rc : seal_sum_set(seal, payload);
}

int
seal_open(struct seal_work *work, const struct seal_place *place, const struct seal *seal, const void *payload, void *plain)
{
	const struct seal_conf *conf = &work->sealer->conf;
	uint32_t                bytes = (uint32_t)seal_plain_bytes(seal);
	void                   *clear = plain;
	int                     rc;

	if (seal->csum != conf->csum || seal->cipher != conf->cipher || (seal->codec != 0 && seal->codec != conf->codec))
		return -DER_CSUM;
	rc = seal_verify(seal, payload, place->dkey_sum, place->akey_sum);
	if (rc != 0)
		return rc;
	if (seal->codec != 0 && seal->cipher == 0 && payload != plain)
		return seal_codec_unpack(&work->codec, payload, seal->stored_bytes, plain, bytes);
	if (seal->stored_bytes != bytes && (clear = seal_work_buf(work, SEAL_BUF_PACKED, seal->stored_bytes)) == NULL)
		return -DER_NOMEM;
	if (seal->cipher != 0)
		rc = seal_decrypt(&work->decrypter, place, seal, payload, clear);
	else if (clear != payload)
		memcpy(clear, payload, seal->stored_bytes);
	if (rc == 0 && seal->codec != 0)
		return seal_codec_unpack(&work->codec, clear, seal->stored_bytes, plain, bytes);
	if (rc == 0 && clear != plain)
		memcpy(plain, clear, bytes);
	return rc;
}
