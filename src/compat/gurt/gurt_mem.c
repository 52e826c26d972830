/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Memory, growing strings and random numbers of <gurt/common.h>. */
#include <malloc.h>
#include <stdarg.h>
#include <gurt/common.h>

/* The callbacks that track allocations, or NULL. */
static d_alloc_track_cb_t on_alloc, on_free;
static thread_local void *track_arg;

void
d_set_alloc_track_cb(d_alloc_track_cb_t alloc_cb, d_alloc_track_cb_t free_cb, void *arg)
{
	on_alloc = alloc_cb;
	on_free = free_cb;
	track_arg = arg;
}

static void *
track_alloc(void *ptr)
{
	if (on_alloc != NULL && ptr != NULL)
		on_alloc(track_arg, malloc_usable_size(ptr));
	return ptr;
}

static void
track_free(void *ptr)
{
	if (on_free != NULL && ptr != NULL)
		on_free(track_arg, malloc_usable_size(ptr));
}

void
d_free(void *ptr)
{
	track_free(ptr);
	free(ptr);
}

void *
d_calloc(size_t nmemb, size_t size)
{
	return track_alloc(calloc(nmemb, size));
}

void *
d_malloc(size_t size)
{
	return track_alloc(malloc(size));
}

void *
d_realloc(void *ptr, size_t size)
{
	size_t old = on_free != NULL && ptr != NULL ? malloc_usable_size(ptr) : 0;
	void  *grown = realloc(ptr, size);

	if (old > 0 && (grown != NULL || size == 0))
		on_free(track_arg, old);
	return track_alloc(grown);
}

char *
d_strndup(const char *s, size_t n)
{
	return track_alloc(strndup(s, n));
}

int
d_asprintf(char **strp, const char *fmt, ...)
{
	va_list ap;
	int     len;

	va_start(ap, fmt);
	len = vasprintf(strp, fmt, ap);
	va_end(ap);
	if (len >= 0)
		(void)track_alloc(*strp);
	return len;
}

char *
d_asprintf2(int *rc, const char *fmt, ...)
{
	char   *text = NULL;
	va_list ap;

	va_start(ap, fmt);
	*rc = vasprintf(&text, fmt, ap);
	va_end(ap);
	return *rc < 0 ? NULL : track_alloc(text);
}

void *
d_aligned_alloc(size_t alignment, size_t size, bool zero)
{
	void *ptr = NULL;

	if (posix_memalign(&ptr, alignment, size) != 0)
		return NULL;
	return track_alloc(zero ? memset(ptr, 0, size) : ptr);
}

char *
d_realpath(const char *path, char *resolved_path)
{
	char *real = realpath(path, resolved_path);

	return resolved_path == NULL ? track_alloc(real) : real;
}

/* ---- strings ---- */

static int
string_room(struct d_string_buffer_t *buf, size_t bytes)
{
	char *grown;

	if (buf->str != NULL && buf->buf_size >= bytes)
		return 0;
	grown = realloc(buf->str, MAX(2 * buf->buf_size, bytes));
	if (grown == NULL)
		return -DER_NOMEM;
	buf->buf_size = MAX(2 * buf->buf_size, bytes);
	buf->str = grown;
	return 0;
}

int
d_write_string_buffer(struct d_string_buffer_t *buf, const char *fmt, ...)
{
	va_list ap;
	int     len;

	if (buf == NULL || buf->status != 0)
		return -DER_NO_PERM;
	va_start(ap, fmt);
	len = vsnprintf(NULL, 0, fmt, ap);
	va_end(ap);
	buf->status = len < 0 ? -DER_TRUNC : string_room(buf, buf->str_size + (size_t)len + 1);
	if (buf->status != 0)
		return buf->status;
	va_start(ap, fmt);
	vsnprintf(buf->str + buf->str_size, (size_t)len + 1, fmt, ap);
	va_end(ap);
	buf->str_size += (size_t)len;
	return 0;
}

void
d_free_string(struct d_string_buffer_t *buf)
{
	free(buf->str);
	*buf = (struct d_string_buffer_t){0};
}

/* ---- numbers ---- */

#define MURMUR_MULT 0xc6a4a7935bd1e995ULL

uint64_t
d_hash_murmur64(const unsigned char *key, unsigned int key_len, unsigned int seed)
{
	uint64_t hash = seed ^ (key_len * MURMUR_MULT), word;

	for (; key_len >= sizeof(word); key += sizeof(word), key_len -= sizeof(word)) {
		memcpy(&word, key, sizeof(word));
		word *= MURMUR_MULT;
		word = (word ^ (word >> 47)) * MURMUR_MULT;
		hash = (hash ^ word) * MURMUR_MULT;
	}
	if (key_len > 0) {
		word = 0;
		for (unsigned int i = 0; i < key_len; i++)
			word |= (uint64_t)key[i] << (8 * i);
		hash = (hash ^ word) * MURMUR_MULT;
	}
	hash = (hash ^ (hash >> 47)) * MURMUR_MULT;
	return hash ^ (hash >> 47);
}

uint32_t
d_hash_jump(uint64_t key, uint32_t num_buckets)
{
	int64_t bucket = -1;

	for (int64_t next = 0; next < num_buckets;) {
		bucket = next;
		key = key * 2862933555777941757ULL + 1;
		next = (int64_t)((double)(bucket + 1) * ((double)(1LL << 31) / (double)((key >> 33) + 1)));
	}
	return (uint32_t)bucket;
}

uint32_t
d_hash_string_u32(const char *string, unsigned int len)
{
	uint32_t hash = 5381;

	for (unsigned int i = 0; i < len; i++)
		hash = hash * 33 + (unsigned char)string[i];
	return hash;
}

void
d_srand(long int seed)
{
	srandom((unsigned int)seed);
}

long int
d_rand(void)
{
	return random();
}

double
d_randd(void)
{
	return (double)random() / ((double)D_RAND_MAX + 1);
}
