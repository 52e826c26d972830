/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "pool/pool_bad_keys.h"

#include <stdlib.h>
#include <string.h>
#include "base/iov.h"

static bool
is_key_of(const struct pool_bad_key *key, const struct vos_wanted *w)
{
	return uuid_compare(key->cont, w->cont) == 0 && key->oid.hi == w->oid.id_pub.hi && key->oid.lo == w->oid.id_pub.lo &&
	       key->shard == w->oid.id_shard && d_iov_equal(&key->dkey, &w->dkey) && d_iov_equal(&key->akey, &w->iod.iod_name);
}

void
pool_bad_keys_add(struct pool_bad_keys *keys, const struct vos_wanted *wanted)
{
	const daos_key_t    *dkey = &wanted->dkey, *akey = &wanted->iod.iod_name;
	struct pool_bad_key *key;
	char                *names;

	if (keys->nr > 0 && is_key_of(&keys->v[keys->nr - 1], wanted))
		return;
	if (keys->nr == keys->cap && (key = reallocarray(keys->v, 2 * keys->cap + 1, sizeof(*key))) != NULL) {
		keys->v = key;
		keys->cap = 2 * keys->cap + 1;
	}
	names = keys->nr < keys->cap ? malloc(dkey->iov_len + akey->iov_len) : NULL;
	if (names == NULL) {
		keys->is_partial = true;
		return;
	}
	key = &keys->v[keys->nr++];
	uuid_copy(key->cont, wanted->cont);
	key->oid = wanted->oid.id_pub;
	key->shard = wanted->oid.id_shard;
	d_iov_set(&key->dkey, memcpy(names, dkey->iov_buf, dkey->iov_len), dkey->iov_len);
	d_iov_set(&key->akey, memcpy(names + dkey->iov_len, akey->iov_buf, akey->iov_len), akey->iov_len);
}

void
pool_bad_keys_fini(struct pool_bad_keys *keys)
{
	for (size_t i = 0; i < keys->nr; i++)
		free(keys->v[i].dkey.iov_buf);
	free(keys->v);
	*keys = (struct pool_bad_keys){0};
}
