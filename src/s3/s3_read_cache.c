/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_read_cache.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "base/list.h"

struct s3_content {
	atomic_uint ref_nr;
	/* While it is in the cache: */
	struct d_hash_node    node;
	d_list_t              link;
	struct s3_content_key key;

	char bytes[];
};

struct s3_read_cache {
	uint64_t                 bytes_max;
	pthread_mutex_t          lock; /**< of what follows */
	struct d_hash            table;
	d_list_t                 by_use; /**< the least recently used first */
	struct s3_read_cache_use use;
};

struct s3_content *
s3_content_create(size_t len)
{
	struct s3_content *content = malloc(sizeof(*content) + len);

	if (content != NULL)
		atomic_init(&content->ref_nr, 1);
	return content;
}

char *
s3_content_bytes(struct s3_content *content)
{
	return content->bytes;
}

void
s3_content_put(struct s3_content *content)
{
	if (content != NULL && atomic_fetch_sub(&content->ref_nr, 1) == 1)
		free(content);
}

static bool
content_has_key(const struct d_hash_node *node, const void *key, size_t key_bytes)
{
	return memcmp(&CONTAINER_OF(node, const struct s3_content, node)->key, key, key_bytes) == 0;
}

static uint64_t
memory_of(const struct s3_content_key *key)
{
	return sizeof(struct s3_content) + key->len;
}

static void
shrink_to(struct s3_read_cache *cache, uint64_t bytes)
{
	struct s3_content *content, *next;

	d_list_for_each_safe(content, next, &cache->by_use, link) {
		if (cache->use.bytes <= bytes)
			break;
		d_hash_remove(&cache->table, &content->node);
		d_list_del(&content->link);
		cache->use.bytes -= memory_of(&content->key);
		s3_content_put(content);
	}
}

struct s3_read_cache *
s3_read_cache_create(uint64_t bytes_max)
{
	struct s3_read_cache *cache = calloc(1, sizeof(*cache));

	if (cache == NULL)
		return NULL;
	cache->bytes_max = bytes_max;
	pthread_mutex_init(&cache->lock, NULL);
	d_hash_init(&cache->table, content_has_key);
	d_list_init(&cache->by_use);
	return cache;
}

void
s3_read_cache_destroy(struct s3_read_cache *cache)
{
	if (cache == NULL)
		return;
	shrink_to(cache, 0);
	d_hash_fini(&cache->table);
	pthread_mutex_destroy(&cache->lock);
	free(cache);
}

struct s3_read_cache_use
s3_read_cache_use(struct s3_read_cache *cache)
{
	struct s3_read_cache_use use;

	pthread_mutex_lock(&cache->lock);
	use = cache->use;
	pthread_mutex_unlock(&cache->lock);
	return use;
}

struct s3_content *
s3_read_cache_find(struct s3_read_cache *cache, const struct s3_content_key *key)
{
	struct s3_content  *content = NULL;
	struct d_hash_node *node;

	pthread_mutex_lock(&cache->lock);
	node = d_hash_find(&cache->table, key, sizeof(*key));
	if (node != NULL) {
		content = CONTAINER_OF(node, struct s3_content, node);
		atomic_fetch_add(&content->ref_nr, 1);
		d_list_del(&content->link);
		d_list_add_tail(&content->link, &cache->by_use);
	}
	cache->use.hit_nr += node != NULL;
	cache->use.miss_nr += node == NULL;
	pthread_mutex_unlock(&cache->lock);
	return content;
}

void
s3_read_cache_add(struct s3_read_cache *cache, const struct s3_content_key *key, struct s3_content *content)
{
	if (memory_of(key) > cache->bytes_max)
		return;
	content->key = *key;
	pthread_mutex_lock(&cache->lock);
	if (d_hash_insert(&cache->table, &content->node, key, sizeof(*key)) == 0) { /* otherwise another request was faster */
		atomic_fetch_add(&content->ref_nr, 1);
		d_list_add_tail(&content->link, &cache->by_use);
		cache->use.bytes += memory_of(key);
		shrink_to(cache, cache->bytes_max);
	}
	pthread_mutex_unlock(&cache->lock);
}
