/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/* Parcels of every type give back their records, and nothing when any bit of them is changed. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>
#include <daos_errno.h>
#include <openssl/evp.h>
#include <openssl/kdf.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>
#include "seal/sealer.h"

#define SECRET "echo 0123456789abcdef0123456789abcdef"

static const struct seal_secret secret = {.command = SECRET};
static const uuid_t             cont = {1, 2, 3};
static const d_iov_t            dkey = {"dkey", 4, 4}, akey = {"a", 1, 1};
static const uint8_t ciphers[] = {DAOS_PROP_CO_ENCRYPT_OFF, DAOS_PROP_CO_ENCRYPT_AES_XTS128, DAOS_PROP_CO_ENCRYPT_AES_XTS256,
				  DAOS_PROP_CO_ENCRYPT_AES_GCM128, DAOS_PROP_CO_ENCRYPT_AES_GCM256};

struct made {
	struct sealer    *sealer;
	struct seal_work *work;
	struct seal_place place;
	uint8_t           room[SEAL_BYTES_MAX];
	struct seal      *seal;
	uint8_t          *payload;
};

static void
begin(struct made *m, uint8_t csum, uint8_t codec, uint8_t cipher)
{
	struct seal_conf conf = {
		.version = SEAL_CONF_VERSION, .chunk_bytes = 32768, .csum = csum, .codec = codec, .cipher = cipher};

	*m = (struct made){.place = {{7, 8}, &dkey, &akey, seal_key_sum(&dkey), seal_key_sum(&akey)}};
	m->seal = (struct seal *)m->room;
	if (cipher != 0)
		assert_int_equal(seal_key_create(&secret, cont, &conf), 0);
	assert_int_equal(sealer_create(&conf, cont, &m->sealer), 0);
	assert_int_equal(sealer_unlock(m->sealer, &secret), 0);
	m->work = seal_work_get(m->sealer);
	assert_non_null(m->work);
}

static void
make(struct made *m, const void *plain, uint32_t bytes)
{
	free(m->payload);
	m->payload = malloc(MAX_OF(bytes, SEAL_PADDED_BYTES));
	*m->seal = (struct seal){.lo = 5, .rec_nr = bytes, .rsize = 1};
	assert_int_equal(seal_make(m->work, &m->place, plain, m->seal, m->payload), 0);
}

static void
end(struct made *m)
{
	free(m->payload);
	seal_work_put(m->work);
	sealer_put(m->sealer);
}

/** As a reader does it. */
static int
take(struct made *m, void *plain, uint64_t bytes)
{
	d_iov_t            seals = {m->room, sizeof(m->room), sizeof(m->room)};
	const struct seal *seal = seal_next(&seals);

	if (seal == NULL || seal_plain_bytes(seal) != bytes || seal->stored_bytes > MAX_OF(bytes, (uint64_t)SEAL_PADDED_BYTES))
		return -DER_CSUM;
	return seal_open(m->work, &m->place, seal, m->payload, plain);
}

static uint8_t *
bytes_make(uint32_t bytes, bool text)
{
	uint8_t *buf = malloc(bytes);
	uint32_t x = bytes;

	for (uint32_t i = 0; i < bytes; i++) {
		x = x * 1664525 + 1013904223;
		buf[i] = text && i >= 23 && i % 64 != 0 ? buf[i - 23] : x >> 24;
	}
	return buf;
}

static void
round_trip(struct made *m, uint32_t bytes, bool text)
{
	uint8_t *plain = bytes_make(bytes, text), *got = malloc(bytes);
	bool     packs = sealer_conf(m->sealer)->codec != 0 && text;

	make(m, plain, bytes);
	if (bytes >= 4096)
		assert_true(packs ? m->seal->stored_bytes < bytes / 2 : m->seal->stored_bytes == bytes);
	assert_int_equal(take(m, got, bytes), 0);
	assert_memory_equal(got, plain, bytes);
	assert_int_equal(take(m, m->payload, bytes), 0);
	assert_memory_equal(m->payload, plain, bytes);
	free(plain);
	free(got);
}

static void
all_types_give_back_their_records(void **state)
{
	static const uint32_t lengths[] = {1, 15, 16, 17, 63, 64, 1000, 4096, 32768};
	struct made           m;

	for (uint32_t i = 0; i < (DAOS_PROP_CO_COMPRESS_ZSTD + 1) * ARRAY_NR(ciphers); i++) {
		begin(&m, 1 + i % DAOS_PROP_CO_CSUM_ADLER32, i / ARRAY_NR(ciphers), ciphers[i % ARRAY_NR(ciphers)]);
		for (uint32_t l = 0; l < 2 * ARRAY_NR(lengths); l++)
			round_trip(&m, lengths[l / 2], l % 2);
		end(&m);
	}
}

/** Longer than what AES-XTS takes at once, and with a rest that is shorter than its block. */
static void
long_values_are_encrypted_in_steps(void **state)
{
	struct made m;

	begin(&m, DAOS_PROP_CO_CSUM_CRC32, 0, DAOS_PROP_CO_ENCRYPT_AES_XTS256);
	round_trip(&m, (17u << 20) + 5, false);
	end(&m);
	begin(&m, DAOS_PROP_CO_CSUM_CRC32, 0, DAOS_PROP_CO_ENCRYPT_AES_GCM128);
	round_trip(&m, (2u << 20) + 17, false);
	end(&m);
}

static void
every_bit_counts(void **state)
{
	uint8_t    *plain = bytes_make(200, true), got[200];
	struct made m;

	for (uint32_t csum = DAOS_PROP_CO_CSUM_CRC16; csum <= DAOS_PROP_CO_CSUM_ADLER32; csum++) {
		begin(&m, csum, csum % 2 ? DAOS_PROP_CO_COMPRESS_LZ4 : 0, ciphers[csum % ARRAY_NR(ciphers)]);
		make(&m, plain, sizeof(got));
		for (uint32_t bit = 0, seal_bytes = m.seal->bytes, nr = 8 * (seal_bytes + m.seal->stored_bytes); bit < nr; bit++) {
			uint8_t *at = bit / 8 < seal_bytes ? &m.room[bit / 8] : &m.payload[bit / 8 - seal_bytes];

			*at ^= 1 << bit % 8;
			assert_int_equal(take(&m, got, sizeof(got)), -DER_CSUM);
			*at ^= 1 << bit % 8;
		}
		assert_int_equal(take(&m, got, sizeof(got)), 0);
		m.place.akey_sum++;
		assert_int_equal(take(&m, got, sizeof(got)), -DER_CSUM);
		end(&m);
	}
	free(plain);
}

/** Whoever has no key can make a checksum fit, but not a tag. */
static void
gcm_refuses_what_was_changed_or_moved(void **state)
{
	uint8_t     plain[40] = "forty bytes", got[40];
	struct made m;

	begin(&m, DAOS_PROP_CO_CSUM_CRC32, 0, DAOS_PROP_CO_ENCRYPT_AES_GCM256);
	for (uint32_t how = 0; how < 5; how++) {
		make(&m, plain, sizeof(plain));
		m.payload[3] ^= how == 1;
		m.seal->lo += how == 2;
		m.place.oid.lo += how == 3;
		if (how == 4) {
			m.seal->cipher = 0;
			m.seal->bytes = seal_bytes_of(m.seal->csum, 0);
		}
		assert_int_equal(seal_sum_set(m.seal, m.payload), 0);
		assert_int_equal(take(&m, got, sizeof(got)), how == 0 ? 0 : -DER_CSUM);
	}
	end(&m);
}

/** What is stored must be read by later releases: the format, worked out with other calls of OpenSSL than the product's. */
static void
the_format_is_hkdf_and_aes_gcm(void **state)
{
	uint8_t plain[40] = "forty bytes", got[40], key[SEAL_KEY_BYTES], own[64], info[32] = "daos parcel key", iv[12] = {1};
	uint64_t        head[4] = {7, 8, 4, 1};
	size_t          own_bytes = sizeof(own);
	EVP_PKEY_CTX   *kdf = EVP_PKEY_CTX_new_id(EVP_PKEY_HKDF, NULL);
	EVP_CIPHER_CTX *ctx = EVP_CIPHER_CTX_new();
	struct made     m;
	int             len;

	begin(&m, DAOS_PROP_CO_CSUM_SHA256, 0, DAOS_PROP_CO_ENCRYPT_AES_GCM256);
	make(&m, plain, sizeof(plain));
	make(&m, plain, sizeof(plain)); /* number 1 */
	assert_int_equal(seal_key_unwrap(&secret, cont, sealer_conf(m.sealer), key), 0);
	memcpy(info + 16, m.seal->tail, SEAL_SALT_BYTES);
	assert_true(EVP_PKEY_derive_init(kdf) == 1 && EVP_PKEY_CTX_set_hkdf_mode(kdf, EVP_PKEY_HKDEF_MODE_EXPAND_ONLY) == 1 &&
		    EVP_PKEY_CTX_set_hkdf_md(kdf, EVP_sha512()) == 1 && EVP_PKEY_CTX_set1_hkdf_key(kdf, key, sizeof(key)) == 1 &&
		    EVP_PKEY_CTX_add1_hkdf_info(kdf, info, sizeof(info)) == 1 && EVP_PKEY_derive(kdf, own, &own_bytes) == 1);
	assert_true(EVP_DecryptInit(ctx, EVP_aes_256_gcm(), own, iv) &&
		    EVP_DecryptUpdate(ctx, NULL, &len, (uint8_t *)head, sizeof(head)) &&
		    EVP_DecryptUpdate(ctx, NULL, &len, m.room, 32) &&
		    EVP_DecryptUpdate(ctx, NULL, &len, (const uint8_t *)"dkeya", 5) &&
		    EVP_DecryptUpdate(ctx, got, &len, m.payload, sizeof(got)) &&
		    EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_AEAD_SET_TAG, 16, m.room + 52) && EVP_DecryptFinal(ctx, own, &len));
	assert_memory_equal(got, plain, sizeof(got));
	EVP_PKEY_CTX_free(kdf);
	EVP_CIPHER_CTX_free(ctx);
	end(&m);
}

static struct seal_nonce
nonce_of_request(struct made *m)
{
	struct seal_nonce nonce;

	seal_work_put(m->work);
	m->work = seal_work_get(m->sealer);
	make(m, "x", 1);
	memcpy(&nonce, m->seal->tail, sizeof(nonce));
	return nonce;
}

static void
nonces_differ_also_after_a_fork(void **state)
{
	struct seal_nonce nonces[4];
	struct made       m;
	int               fds[2], status;
	pid_t             pid;

	begin(&m, DAOS_PROP_CO_CSUM_CRC32, 0, DAOS_PROP_CO_ENCRYPT_AES_GCM128);
	nonces[0] = nonce_of_request(&m);
	make(&m, "x", 1);
	memcpy(&nonces[1], m.seal->tail, sizeof(nonces[1]));
	assert_int_equal(pipe(fds), 0);
	pid = fork();
	assert_true(pid >= 0);
	nonces[2] = nonce_of_request(&m);
	if (pid == 0)
		_exit(write(fds[1], &nonces[2], sizeof(nonces[2])) != sizeof(nonces[2]));
	close(fds[1]);
	assert_int_equal(read(fds[0], &nonces[3], sizeof(nonces[3])), sizeof(nonces[3]));
	assert_int_equal(waitpid(pid, &status, 0), pid);
	close(fds[0]);
	for (uint32_t i = 0; i < ARRAY_NR(nonces); i++)
		for (uint32_t k = 0; k < i; k++)
			assert_memory_not_equal(&nonces[i], &nonces[k], sizeof(nonces[0]));
	end(&m);
}

static void
added_white_space_does_not_change_a_secret(void **state)
{
	static const struct seal_secret spaced = {.command = SECRET " | sed 's/$/ /'"};
	static const struct seal_secret padded = {.command = SECRET " | sed 's/$/  /'; echo '  '"};
	struct seal_conf                conf = {0};
	uint8_t                         key[SEAL_KEY_BYTES], again[SEAL_KEY_BYTES];

	assert_int_equal(seal_key_create(&secret, cont, &conf), 0);
	assert_int_equal(seal_key_unwrap(&secret, cont, &conf, key), 0);
	assert_int_equal(seal_key_rewrap(&padded, &spaced, cont, &conf), 0);
	/* Clients of earlier releases count the space, so a new key must count it too. */
	assert_int_equal(seal_key_unwrap(&secret, cont, &conf, again), -DER_NO_PERM);
	assert_int_equal(seal_key_unwrap(&spaced, cont, &conf, again), 0);
	assert_int_equal(seal_key_unwrap(&padded, cont, &conf, again), 0);
	assert_memory_equal(key, again, sizeof(key));
}

static int    sync_error;
static mode_t synced_types;

/** Takes the place of the C library's function. */
int
fsync(int fd)
{
	struct stat st;

	assert_int_equal(fstat(fd, &st), 0);
	synced_types |= st.st_mode & S_IFMT;
	errno = sync_error;
	return sync_error == 0 ? 0 : -1;
}

static void
a_key_file_is_durable_before_it_wraps_a_key(void **state)
{
	char               path[] = "/tmp/seal_test_XXXXXX";
	struct seal_secret file = {.file = path};
	struct seal_conf   conf = {0};
	uint8_t            key[SEAL_KEY_BYTES];
	int                fd = mkstemp(path);

	assert_int_equal(write(fd, SECRET, sizeof(SECRET)), sizeof(SECRET));
	assert_int_equal(close(fd), 0);
	assert_int_equal(seal_key_create(&secret, cont, &conf), 0);
	sync_error = EIO;
	assert_int_equal(seal_key_rewrap(&secret, &file, cont, &conf), -DER_NO_PERM);
	sync_error = 0;
	assert_int_equal(seal_key_rewrap(&secret, &file, cont, &conf), 0);
	assert_int_equal(synced_types, S_IFREG | S_IFDIR);
	sync_error = EIO;
	assert_int_equal(seal_key_unwrap(&file, cont, &conf, key), 0);
	sync_error = EINVAL;
	assert_int_equal(seal_key_create(&file, cont, &conf), 0);
	assert_int_equal(unlink(path), 0);
}

static void
only_the_secret_unwraps_a_key(void **state)
{
	static const struct seal_secret other = {.command = "echo $DAOS_KEY_CONT"}, bare = {.command = SECRET " | tr -d '\\n'"};
	static const struct seal_secret of_windows = {.command = SECRET " | sed 's/$/\\r/'"};
	static const struct seal_secret none[] = {
		{0},           {"/dev/null", SECRET},     {.file = "/dev/null"},        {.file = "/dev/zero"},
		{.file = "/"}, {.command = "echo short"}, {.command = SECRET "; false"}};
	struct seal_conf                conf = {0};
	uint8_t                         key[SEAL_KEY_BYTES], again[SEAL_KEY_BYTES];

	for (uint32_t i = 0; i < ARRAY_NR(none); i++)
		assert_int_equal(seal_key_create(&none[i], cont, &conf), -DER_NO_PERM);
	assert_int_equal(seal_key_create(&secret, cont, &conf), 0);
	assert_int_equal(seal_key_unwrap(&bare, cont, &conf, key), 0);
	assert_null(memmem(conf.wrapped, sizeof(conf.wrapped), key, 8));
	assert_int_equal(seal_key_unwrap(&other, cont, &conf, again), -DER_NO_PERM);
	assert_int_equal(seal_key_unwrap(&of_windows, cont, &conf, again), 0);
	assert_int_equal(seal_key_unwrap(&secret, (const uuid_t){9}, &conf, again), -DER_NO_PERM);
	assert_int_equal(seal_key_rewrap(&secret, &other, cont, &conf), 0);
	assert_int_equal(seal_key_unwrap(&secret, cont, &conf, again), -DER_NO_PERM);
	assert_int_equal(seal_key_unwrap(&other, cont, &conf, again), 0);
	assert_memory_equal(key, again, sizeof(key));
}

/** A payload that has a right checksum, and is no output of its compressor. */
static void
nonsense_is_not_unpacked(void **state)
{
	uint8_t    *plain = bytes_make(4096, true), *got = malloc(4096);
	struct made m;

	for (uint32_t codec = DAOS_PROP_CO_COMPRESS_LZ4; codec <= DAOS_PROP_CO_COMPRESS_ZSTD; codec++) {
		begin(&m, DAOS_PROP_CO_CSUM_CRC32, codec, 0);
		make(&m, plain, 4096);
		m.seal->stored_bytes /= 2;
		assert_int_equal(seal_sum_set(m.seal, m.payload), 0);
		assert_int_equal(take(&m, got, 4096), -DER_CSUM);
		end(&m);
	}
	free(plain);
	free(got);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(all_types_give_back_their_records),
		cmocka_unit_test(long_values_are_encrypted_in_steps),
		cmocka_unit_test(every_bit_counts),
		cmocka_unit_test(gcm_refuses_what_was_changed_or_moved),
		cmocka_unit_test(the_format_is_hkdf_and_aes_gcm),
		cmocka_unit_test(nonces_differ_also_after_a_fork),
		cmocka_unit_test(added_white_space_does_not_change_a_secret),
		cmocka_unit_test(a_key_file_is_durable_before_it_wraps_a_key),
		cmocka_unit_test(only_the_secret_unwraps_a_key),
		cmocka_unit_test(nonsense_is_not_unpacked),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
