/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#define D_LOGFAC LOG_FAC_SECURITY
#include "seal/seal_key.h"

#include <daos_errno.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/kdf.h>
#include <openssl/rand.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "base/log.h"

#define WRAP_LABEL "daos container key"

struct secret_bytes {
	size_t  len;
	uint8_t buf[SEAL_SECRET_BYTES_MAX + 1];
};

static const char *
env_or_null(const char *name)
{
	const char *text = secure_getenv(name);

	return text == NULL || text[0] == '\0' ? NULL : text;
}

struct seal_secret
seal_secret_of_env(void)
{
	return (struct seal_secret){.file = env_or_null("DAOS_KEY_FILE"), .command = env_or_null("DAOS_KEY_COMMAND")};
}

/* ---- the owner's secret ---- */

/** Without stdio, whose buffers nobody wipes. Returns NULL, or what went wrong. */
static const char *
fd_read(int fd, struct secret_bytes *bytes)
{
	while (bytes->len < sizeof(bytes->buf)) {
		ssize_t got = read(fd, bytes->buf + bytes->len, sizeof(bytes->buf) - bytes->len);

		if (got == 0)
			break;
		if (got < 0 && errno != EINTR)
			return strerror(errno);
		bytes->len += got > 0 ? got : 0;
	}
	return NULL;
}

static const char *
file_read(const char *path, struct secret_bytes *bytes)
{
	int         fd = open(path, O_RDONLY | O_CLOEXEC);
	const char *why = fd < 0 ? strerror(errno) : fd_read(fd, bytes);

	if (fd >= 0)
		close(fd);
	return why;
}

/** A read-only medium has nothing to write, and a user need not be able to read the directory. Returns an errno. */
static int
path_sync(const char *path)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	int err = fd < 0 || fsync(fd) != 0 ? errno : 0;

	if (fd >= 0)
		close(fd);
	return err == EINVAL || err == EROFS || err == EACCES || err == ENOTSUP ? 0 : err;
}

/** The user may have just written the file. If a power cut took it after it has wrapped a key, nothing would open the data. */
static int
file_make_durable(const char *path, const uuid_t cont)
{
	char       *real = realpath(path, NULL);
	struct stat st;
	int         err = 0;

	if (real != NULL && stat(real, &st) == 0 && S_ISREG(st.st_mode)) {
		err = path_sync(real);
		if (err == 0)
			err = path_sync(dirname(real));
	}
	free(real);
	if (err == 0)
		return 0;
	D_ERROR("container " DF_UUID ": the key file %s cannot be written to its disk: %s; keep the secret in another place",
		DP_UUID(cont), path, strerror(err));
	return -DER_NO_PERM;
}

/** The command finds the container's UUID in $DAOS_KEY_CONT. */
static const char *
command_read(const char *command, const uuid_t cont, struct secret_bytes *bytes)
{
	char        uuid[UUID_STR_LEN], *line;
	const char *why;
	FILE       *out;
	int         status;

	uuid_unparse_lower(cont, uuid);
	if (asprintf(&line, "export DAOS_KEY_CONT=%s; %s", uuid, command) < 0)
		return strerror(ENOMEM);
	out = popen(line, "re"); /* NOLINT(cert-env33-c): the user has named a command of the shell */
	why = out == NULL ? strerror(errno) : fd_read(fileno(out), bytes);
	free(line);
	if (out == NULL)
		return why;
	status = pclose(out);
	/* A program that ignores SIGCHLD, or waits for any child, takes the status away. */
	return why == NULL && status != 0 && !(status < 0 && errno == ECHILD) ? "it failed" : why;
}

static int
secret_read(const struct seal_secret *secret, const uuid_t cont, struct secret_bytes *bytes)
{
	const char *why;

	if ((secret->file == NULL) == (secret->command == NULL)) {
		D_ERROR("container " DF_UUID
			" is encrypted: set either DAOS_KEY_FILE or DAOS_KEY_COMMAND, to a file that holds its owner's "
			"secret or a command that prints it",
			DP_UUID(cont));
		return -DER_NO_PERM;
	}
	why = secret->file != NULL ? file_read(secret->file, bytes) : command_read(secret->command, cont, bytes);
	while (bytes->len > SEAL_SECRET_BYTES_MIN && bytes->len <= SEAL_SECRET_BYTES_MAX &&
	       (bytes->buf[bytes->len - 1] == '\n' || bytes->buf[bytes->len - 1] == '\r'))
		bytes->len--; /* a secret is the same with and without the end of its line */
	if (why == NULL && (bytes->len < SEAL_SECRET_BYTES_MIN || bytes->len > SEAL_SECRET_BYTES_MAX))
		why = "a secret has 32 to 4096 bytes; make one with `openssl rand -hex 32`";
	if (why == NULL)
		return 0;
	D_ERROR("container " DF_UUID ": cannot get the secret from the key %s %s: %s", DP_UUID(cont),
		secret->file != NULL ? "file" : "command", secret->file != NULL ? secret->file : "of the shell", why);
	return -DER_NO_PERM;
}

/* ---- wrapping ---- */

static int
openssl_failed(const uuid_t cont)
{
	D_ERROR("container " DF_UUID ": OpenSSL cannot generate its keys; check the memory of this process and "
		"openssl.cnf",
		DP_UUID(cont));
	return -DER_MISC;
}

static bool
derive(const struct secret_bytes *bytes, const uuid_t cont, uint8_t ret_key[SEAL_KEY_BYTES])
{
	EVP_PKEY_CTX *ctx = EVP_PKEY_CTX_new_id(EVP_PKEY_HKDF, NULL);
	size_t        len = SEAL_KEY_BYTES;
	bool          ok = ctx != NULL && EVP_PKEY_derive_init(ctx) == 1 && EVP_PKEY_CTX_set_hkdf_md(ctx, EVP_sha256()) == 1;

	ok = ok && EVP_PKEY_CTX_set1_hkdf_salt(ctx, cont, sizeof(uuid_t)) == 1 &&
	     EVP_PKEY_CTX_set1_hkdf_key(ctx, bytes->buf, (int)bytes->len) == 1 &&
	     EVP_PKEY_CTX_add1_hkdf_info(ctx, (const uint8_t *)WRAP_LABEL, sizeof(WRAP_LABEL)) == 1 &&
	     EVP_PKEY_derive(ctx, ret_key, &len) == 1;
	EVP_PKEY_CTX_free(ctx);
	return ok;
}

/** An editor may have added white space to the secret. But it may also belong to the secret, so each length gets its try. */
static bool
drop_last_space(struct secret_bytes *bytes)
{
	uint8_t last = bytes->buf[bytes->len - 1];

	if (bytes->len <= SEAL_SECRET_BYTES_MIN || (last != ' ' && last != '\t' && last != '\r' && last != '\n'))
		return false;
	bytes->len--;
	return true;
}

/** Wrap SEAL_KEY_BYTES, or unwrap SEAL_WRAPPED_BYTES. @dst has room for SEAL_WRAPPED_BYTES. */
static int
wrap_run(const struct seal_secret *secret, const uuid_t cont, const uint8_t *src, int src_bytes, uint8_t *dst)
{
	struct secret_bytes *bytes = calloc(1, sizeof(*bytes));
	EVP_CIPHER_CTX      *ctx = EVP_CIPHER_CTX_new();
	uint8_t              wrapping[SEAL_KEY_BYTES];
	bool                 wraps = src_bytes == SEAL_KEY_BYTES;
	int                  got, rc = bytes == NULL || ctx == NULL ? -DER_NOMEM : secret_read(secret, cont, bytes);

	D_ASSERT(wraps || src_bytes == SEAL_WRAPPED_BYTES);
	if (rc == 0 && wraps && secret->file != NULL)
		rc = file_make_durable(secret->file, cont);
	ERR_set_mark(); /* a failed try must not show in the program's own use of OpenSSL */
	while (rc == 0) {
		bool is_ready = derive(bytes, cont, wrapping) &&
				EVP_CipherInit_ex(ctx, EVP_aes_256_wrap(), NULL, wrapping, NULL, wraps) == 1;

		if (is_ready && EVP_CipherUpdate(ctx, dst, &got, src, src_bytes) == 1)
			break;
		if (!is_ready || wraps) {
			rc = openssl_failed(cont);
		} else if (!drop_last_space(bytes)) {
			rc = -DER_NO_PERM;
			D_ERROR("container " DF_UUID ": the secret does not unwrap the container's key; check DAOS_KEY_FILE or "
				"DAOS_KEY_COMMAND",
				DP_UUID(cont));
		}
	}
	ERR_pop_to_mark();
	EVP_CIPHER_CTX_free(ctx);
	OPENSSL_cleanse(wrapping, sizeof(wrapping));
	if (bytes != NULL)
		OPENSSL_cleanse(bytes, sizeof(*bytes));
	free(bytes);
	return rc;
}

int
seal_key_create(const struct seal_secret *secret, const uuid_t cont, struct seal_conf *conf)
{
	uint8_t key[SEAL_KEY_BYTES];
	int     rc = RAND_priv_bytes(key, sizeof(key)) == 1 ? wrap_run(secret, cont, key, sizeof(key), conf->wrapped)
							    : openssl_failed(cont);

	OPENSSL_cleanse(key, sizeof(key));
	return rc;
}

int
seal_key_unwrap(const struct seal_secret *secret, const uuid_t cont, const struct seal_conf *conf, uint8_t ret_key[SEAL_KEY_BYTES])
{
	uint8_t key[SEAL_WRAPPED_BYTES];
	int     rc = wrap_run(secret, cont, conf->wrapped, SEAL_WRAPPED_BYTES, key);

	if (rc == 0)
		memcpy(ret_key, key, SEAL_KEY_BYTES);
	OPENSSL_cleanse(key, sizeof(key));
	return rc;
}

/** The old secret is about to stop working, so a command must show that it can print the new one again. */
static int
command_check(const struct seal_secret *secret, const uuid_t cont, const struct seal_conf *conf)
{
	uint8_t key[SEAL_KEY_BYTES];
	int     rc = seal_key_unwrap(secret, cont, conf, key);

	OPENSSL_cleanse(key, sizeof(key));
	if (rc == -DER_NO_PERM)
		D_ERROR("container " DF_UUID ": the new key command did not print the same secret twice, so the old one stays",
			DP_UUID(cont));
	return rc;
}

int
seal_key_rewrap(const struct seal_secret *from, const struct seal_secret *to, const uuid_t cont, struct seal_conf *conf)
{
	uint8_t key[SEAL_KEY_BYTES];
	int     rc = seal_key_unwrap(from, cont, conf, key);

	if (rc == 0)
		rc = wrap_run(to, cont, key, sizeof(key), conf->wrapped);
	if (rc == 0 && to->command != NULL)
		rc = command_check(to, cont, conf);
	OPENSSL_cleanse(key, sizeof(key));
	return rc;
}
