/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "na/auth/na_keyring.h"

#include <openssl/crypto.h>
#include <string.h>

enum na_secret_state
na_keys_judge(const struct na_keys *keys, uint32_t secret_id)
{
	for (uint32_t i = 0; i < keys->secrets.nr; i++)
		if (keys->ids[i] == secret_id)
			return i == 0 ? NA_SECRET_CURRENT : NA_SECRET_ACCEPTED;
	for (uint32_t i = 0; i < keys->retired_nr && i < NA_RETIRED_NR; i++)
		if (keys->retired[i] == secret_id)
			return NA_SECRET_RETIRED;
	return NA_SECRET_FOREIGN;
}

static int
keys_advance(const struct na_keys *now, const struct na_secrets *secrets, struct na_keys *next)
{
	int rc;

	*next = *now;
	next->version++;
	next->secrets = *secrets;
	rc = na_ticket_issue(secrets, 0, 0, &next->session);
	for (uint32_t i = 0; i < secrets->nr && rc == 0; i++)
		rc = na_secret_id(secrets->keys[i], &next->ids[i]);
	for (uint32_t i = 0; i < now->secrets.nr; i++)
		if (na_keys_judge(next, now->ids[i]) == NA_SECRET_FOREIGN)
			next->retired[next->retired_nr++ % NA_RETIRED_NR] = now->ids[i];
	return rc;
}

int
na_keyring_set(struct na_keyring *ring, const struct na_secrets *secrets)
{
	struct na_keys next;
	int            rc;

	pthread_mutex_lock(&ring->lock);
	rc = keys_advance(&ring->keys, secrets, &next);
	if (rc == 0 && memcmp(&ring->keys.secrets, secrets, sizeof(*secrets)) != 0) {
		ring->keys = next;
		ring->version = next.version;
	}
	pthread_mutex_unlock(&ring->lock);
	OPENSSL_cleanse(&next, sizeof(next));
	return rc;
}

void
na_keyring_get(struct na_keyring *ring, struct na_keys *ret_keys)
{
	pthread_mutex_lock(&ring->lock);
	*ret_keys = ring->keys;
	pthread_mutex_unlock(&ring->lock);
}
