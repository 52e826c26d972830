/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/pki/ctl_password.h"

#include <crypt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <daos_errno.h>
#include <openssl/crypto.h>

#define METHOD "$y$" /* yescrypt, Debian's own choice */

bool
ctl_user_name_ok(const char *name)
{
	size_t len = strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-");

	return len > 0 && len < 64 && name[len] == '\0' && name[0] != '.' && name[0] != '-';
}

/** The hash with the method, cost and salt that @setting begins with. */
static int
hash_with(const char *password, const char *setting, char ret_hash[CTL_PASSWORD_BYTES])
{
	struct crypt_data *work = calloc(1, sizeof(*work)); /* 32 KiB */
	const char        *out = work != NULL ? crypt_r(password, setting, work) : NULL;
	int                rc = 0;

	if (out == NULL || out[0] == '*' || strlen(out) >= CTL_PASSWORD_BYTES)
		rc = -DER_MISC;
	else
		snprintf(ret_hash, CTL_PASSWORD_BYTES, "%s", out);
	if (work != NULL)
		OPENSSL_cleanse(work, sizeof(*work));
	free(work);
	return rc;
}

int
ctl_password_hash(const char *password, char ret_hash[CTL_PASSWORD_BYTES])
{
	char   setting[CRYPT_GENSALT_OUTPUT_SIZE];
	size_t len = strlen(password);

	if (len < CTL_PASSWORD_MIN || len > CTL_PASSWORD_MAX)
		return -DER_INVAL;
	if (crypt_gensalt_rn(METHOD, 0, NULL, 0, setting, sizeof(setting)) == NULL)
		return -DER_MISC;
	return hash_with(password, setting, ret_hash);
}

bool
ctl_password_is(const char *password, const char *hash)
{
	static const char nobody[] = "$y$j9T$......................$";
	char              found[CTL_PASSWORD_BYTES];

	if (strlen(password) > CTL_PASSWORD_MAX)
		return false;
	return hash_with(password, hash != NULL ? hash : nobody, found) == 0 && hash != NULL && strlen(found) == strlen(hash) &&
	       CRYPTO_memcmp(found, hash, strlen(hash)) == 0;
}
