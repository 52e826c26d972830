/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The bodies of recent GET responses. Engines read large values past the kernel's page cache, so each repeated read would
 * otherwise go to a disk and through the network. If the cache is full, the bodies that were not used for the longest time leave
 * it.
 *
 * The cache never needs to be told of a change. Each GET asks the engines which file has the key and when its data last changed,
 * and both are part of the key of a body. The functions are thread safe.
 */
#pragma once

#include "base/util.h"

struct s3_read_cache;
/** A counted reference to bytes, which stay valid after they have left the cache. */
struct s3_content;

/** Says which bytes a body has. */
struct s3_content_key {
	char     bucket[128];    /**< with zeros behind the name */
	uint64_t oid_lo, oid_hi; /**< of the file */
	uint64_t epoch;          /**< of the newest change of its data */
	uint64_t off, len;
};

struct s3_read_cache_use {
	uint64_t bytes, hit_nr, miss_nr;
};

/** Returns NULL if there is no memory. A cache of 0 bytes keeps nothing. */
struct s3_read_cache *s3_read_cache_create(uint64_t bytes_max);
/** NULL is allowed. */
void                     s3_read_cache_destroy(struct s3_read_cache *cache);
struct s3_read_cache_use s3_read_cache_use(struct s3_read_cache *cache);

/** Returns a new reference, or NULL. */
struct s3_content *s3_read_cache_find(struct s3_read_cache *cache, const struct s3_content_key *key);
/** Adds @content, which must not change any more, and has key->len bytes. The caller keeps its reference. */
void s3_read_cache_add(struct s3_read_cache *cache, const struct s3_content_key *key, struct s3_content *content);

/** Room for @len bytes, with one reference. Returns NULL if there is no memory. */
struct s3_content *s3_content_create(size_t len);
char              *s3_content_bytes(struct s3_content *content);
/** NULL is allowed. */
void s3_content_put(struct s3_content *content);
