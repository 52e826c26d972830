/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Memory, locks, lists of ranks, buffers, environment variables and time for programs written for DAOS. */
#ifndef __GURT_COMMON_H__
#define __GURT_COMMON_H__

#include <byteswap.h>
#include <daos_errno.h>
#include <gurt/types.h>
#include <gurt/debug.h>

#if defined(__cplusplus)
extern "C" {
#endif

#ifndef likely
#define likely(x) __builtin_expect((uintptr_t)(x), 1)
#endif
#ifndef unlikely
#define unlikely(x) __builtin_expect((uintptr_t)(x), 0)
#endif
#if !defined(container_of)
#define container_of(ptr, type, member) ((type *)((char *)(ptr)-offsetof(type, member)))
#endif
#ifndef ARRAY_SIZE
#define ARRAY_SIZE(arr) (sizeof(arr) / sizeof((arr)[0]))
#endif
#ifndef MIN
#define MIN(a, b) (((a) < (b)) ? (a) : (b))
#endif
#ifndef MAX
#define MAX(a, b) (((a) > (b)) ? (a) : (b))
#endif
#ifndef __cplusplus
#ifndef min
#define min(x, y) ((x) < (y) ? (x) : (y))
#endif
#ifndef max
#define max(x, y) ((x) > (y) ? (x) : (y))
#endif
#endif
#ifndef min_t
#define min_t(type, x, y) ({ type x_ = (x), y_ = (y); x_ < y_ ? x_ : y_; })
#endif
#ifndef max_t
#define max_t(type, x, y) ({ type x_ = (x), y_ = (y); x_ > y_ ? x_ : y_; })
#endif

#define D_BIT_IS_SET(val, bit) (((val) & (bit)) ? 1 : 0)
#define D_ALIGNUP(x, a)        (((x) + ((a)-1)) & ~((a)-1))
#define LOWEST_BIT_SET(x)      ((x) & ~((x)-1))
#define D_SWAP16(x)            bswap_16(x)
#define D_SWAP32(x)            bswap_32(x)
#define D_SWAP64(x)            bswap_64(x)
#define D_SWAP16S(x) \
	do { \
		*(x) = D_SWAP16(*(x)); \
	} while (0)
#define D_SWAP32S(x) \
	do { \
		*(x) = D_SWAP32(*(x)); \
	} while (0)
#define D_SWAP64S(x) \
	do { \
		*(x) = D_SWAP64(*(x)); \
	} while (0)
#define D_GOTO(label, rc)                                                                          \
	do {                                                                                       \
		__typeof__(rc) rc_ = (rc);                                                         \
		(void)rc_;                                                                         \
		goto label;                                                                        \
	} while (0)

/* ---- memory: as the functions of the C library; d_free() frees all of it ---- */

/** Of a function that returns new memory. */
#define _dalloc_ __attribute__((malloc))

void
d_free(void *ptr);
void *
d_calloc(size_t nmemb, size_t size) _dalloc_;
void *
d_malloc(size_t size) _dalloc_;
void *
d_realloc(void *ptr, size_t size);
char *
d_strndup(const char *s, size_t n);
int
d_asprintf(char **strp, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/** @param rc  length, or a negative number. NULL without memory */
char *
d_asprintf2(int *rc, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
void *
d_aligned_alloc(size_t alignment, size_t size, bool zero);
char *
d_realpath(const char *path, char *resolved_path);

#define D_ALLOC_CHECK_(ptr, size)                                                                  \
	do {                                                                                       \
		if ((ptr) == NULL)                                                                 \
			D_ERROR("no memory for " #ptr ": %zu bytes\n", (size_t)(size));            \
	} while (0)

/** Log it, and do @on_error, if @ptr is NULL. */
#define D_CHECK_ALLOC(func, cond, ptr, name, size, count, cname, on_error)                         \
	do {                                                                                       \
		if (!(cond) || (ptr) == NULL) {                                                    \
			(void)(on_error);                                                          \
			D_ERROR(#func ": no memory for " name "\n");                               \
		}                                                                                  \
	} while (0)
/** Have functions called with the bytes of each d_malloc() and its like, and of each d_free(); @arg of the calling thread alone. */
typedef void (*d_alloc_track_cb_t)(void *arg, size_t size);
void
d_set_alloc_track_cb(d_alloc_track_cb_t alloc_cb, d_alloc_track_cb_t free_cb, void *arg);

/** Zeroed memory; NULL without. _NZ: not zeroed. */
#define D_ALLOC_CORE(ptr, size, count)                                                             \
	do {                                                                                       \
		(ptr) = (__typeof__(ptr))d_calloc(count, size);                                    \
		D_ALLOC_CHECK_(ptr, (size) * (count));                                             \
	} while (0)
#define D_ALLOC_CORE_NZ(ptr, size, count)                                                          \
	do {                                                                                       \
		(ptr) = (__typeof__(ptr))d_malloc((size) * (count));                               \
		D_ALLOC_CHECK_(ptr, (size) * (count));                                             \
	} while (0)
#define D_ALLOC(ptr, size)           D_ALLOC_CORE(ptr, size, 1)
#define D_ALLOC_PTR(ptr)             D_ALLOC(ptr, sizeof(*ptr))
#define D_ALLOC_ARRAY(ptr, count)    D_ALLOC_CORE(ptr, sizeof(*ptr), count)
#define D_ALLOC_NZ(ptr, size)        D_ALLOC_CORE_NZ(ptr, size, 1)
#define D_ALLOC_PTR_NZ(ptr)          D_ALLOC_NZ(ptr, sizeof(*ptr))
#define D_ALLOC_ARRAY_NZ(ptr, count) D_ALLOC_CORE_NZ(ptr, sizeof(*ptr), count)
#define D_ALIGNED_ALLOC(ptr, alignment, size)                                                      \
	do {                                                                                       \
		(ptr) = (__typeof__(ptr))d_aligned_alloc(alignment, size, true);                   \
		D_ALLOC_CHECK_(ptr, size);                                                         \
	} while (0)
#define D_ALIGNED_ALLOC_NZ(ptr, alignment, size)                                                   \
	do {                                                                                       \
		(ptr) = (__typeof__(ptr))d_aligned_alloc(alignment, size, false);                  \
		D_ALLOC_CHECK_(ptr, size);                                                         \
	} while (0)
#define D_STRNDUP(ptr, s, n)                                                                       \
	do {                                                                                       \
		(ptr) = d_strndup(s, n);                                                           \
		D_ALLOC_CHECK_(ptr, n);                                                            \
	} while (0)
/** Of a string literal or an array of characters. */
#define D_STRNDUP_S(ptr, s) D_STRNDUP(ptr, s, sizeof(s))
#define D_ASPRINTF(ptr, ...)                                                                       \
	do {                                                                                       \
		int bytes_;                                                                        \
		(ptr) = d_asprintf2(&bytes_, __VA_ARGS__);                                         \
		D_ALLOC_CHECK_(ptr, bytes_);                                                       \
	} while (0)
#define D_REALPATH(ptr, path) ((ptr) = d_realpath(path, NULL))

/** Grow or shrink @oldptr, which is NULL afterwards; without memory @newptr is NULL and @oldptr stays. What is new is zeroed. */
#define D_REALLOC_COMMON(newptr, oldptr, oldsize, size, cnt)                                       \
	do {                                                                                       \
		size_t old_bytes_ = (size_t)(oldsize), bytes_ = (size_t)(size) * (cnt);            \
		__typeof__(newptr) grown_ =                                                        \
		    (__typeof__(newptr))d_realloc(oldptr, bytes_ == 0 ? 1 : bytes_);               \
		if (grown_ != NULL) {                                                              \
			if (bytes_ > old_bytes_)                                                   \
				memset((char *)grown_ + old_bytes_, 0, bytes_ - old_bytes_);       \
			(oldptr) = NULL;                                                           \
		}                                                                                  \
		(newptr) = grown_;                                                                 \
		D_ALLOC_CHECK_(newptr, bytes_);                                                    \
	} while (0)
#define D_REALLOC(newptr, oldptr, oldsize, size) D_REALLOC_COMMON(newptr, oldptr, oldsize, size, 1)
#define D_REALLOC_NZ(newptr, oldptr, size)       D_REALLOC_COMMON(newptr, oldptr, size, size, 1)
#define D_REALLOC_Z(newptr, oldptr, size)        D_REALLOC_COMMON(newptr, oldptr, 0, size, 1)
#define D_REALLOC_ARRAY(newptr, oldptr, oldcount, count)                                           \
	D_REALLOC_COMMON(newptr, oldptr, (oldcount) * sizeof(*(oldptr)), sizeof(*(oldptr)), count)
#define D_REALLOC_ARRAY_NZ(newptr, oldptr, count)                                                  \
	D_REALLOC_COMMON(newptr, oldptr, (count) * sizeof(*(oldptr)), sizeof(*(oldptr)), count)
#define D_REALLOC_ARRAY_Z(newptr, oldptr, count)                                                   \
	D_REALLOC_COMMON(newptr, oldptr, 0, sizeof(*(oldptr)), count)
#define D_FREE(ptr)                                                                                \
	do {                                                                                       \
		d_free(ptr);                                                                       \
		(ptr) = NULL;                                                                      \
	} while (0)

/* ---- errors of the C library ---- */

static inline int
d_errno2der(int err)
{
	switch (err) {
	case 0:
		return 0;
	case EPERM:
	case EACCES:
		return -DER_NO_PERM;
	case ENOMEM:
		return -DER_NOMEM;
	case EDQUOT:
	case ENOSPC:
		return -DER_NOSPACE;
	case EEXIST:
		return -DER_EXIST;
	case ENOENT:
		return -DER_NONEXIST;
	case ECANCELED:
		return -DER_CANCELED;
	case EBUSY:
		return -DER_BUSY;
	default:
		return -DER_MISC;
	}
}

#define D_FPRINTF(...) (fprintf(__VA_ARGS__) < 0 ? -DER_IO : 0)

/* ---- locks: 0 or -DER_*; an error of use ends the program. TRY: -DER_BUSY, somebody has it ---- */

#define __D_PTHREAD(fn, x)                                                                         \
	({                                                                                         \
		int err_ = fn(x);                                                                  \
		D_ASSERTF(err_ == 0 || err_ == EBUSY, #fn ": %s", strerror(err_));                 \
		d_errno2der(err_);                                                                 \
	})
#define __D_PTHREAD_TRYLOCK(fn, x) __D_PTHREAD(fn, x)
/** @fn takes a lock and a time to give up. It is called until it has the lock, with a warning for each second of waiting. */
#define __D_PTHREAD_TIMED(fn, x) \
	({ \
		struct timespec until_; \
		int err_; \
		do { \
			clock_gettime(CLOCK_REALTIME, &until_); \
			until_.tv_sec++; \
			err_ = fn(x, &until_); \
			if (err_ == ETIMEDOUT) \
				D_WARN(#fn "(%p) still waits\n", (void *)(x)); \
		} while (err_ == ETIMEDOUT); \
		d_errno2der(err_); \
	})
#define __D_PTHREAD_INIT(fn, x, y) d_errno2der(fn(x, y))

#define D_MUTEX_INIT(x, y)    __D_PTHREAD_INIT(pthread_mutex_init, x, y)
#define D_MUTEX_LOCK(x)       __D_PTHREAD(pthread_mutex_lock, x)
#define D_MUTEX_TRYLOCK(x)    __D_PTHREAD(pthread_mutex_trylock, x)
#define D_MUTEX_UNLOCK(x)     __D_PTHREAD(pthread_mutex_unlock, x)
#define D_MUTEX_DESTROY(x)    __D_PTHREAD(pthread_mutex_destroy, x)
#define D_SPIN_INIT(x, y)     __D_PTHREAD_INIT(pthread_spin_init, x, y)
#define D_SPIN_LOCK(x)        __D_PTHREAD(pthread_spin_lock, x)
#define D_SPIN_UNLOCK(x)      __D_PTHREAD(pthread_spin_unlock, x)
#define D_SPIN_DESTROY(x)     __D_PTHREAD(pthread_spin_destroy, x)
#define D_RWLOCK_INIT(x, y)   __D_PTHREAD_INIT(pthread_rwlock_init, x, y)
#define D_RWLOCK_RDLOCK(x)    __D_PTHREAD(pthread_rwlock_rdlock, x)
#define D_RWLOCK_WRLOCK(x)    __D_PTHREAD(pthread_rwlock_wrlock, x)
#define D_RWLOCK_TRYWRLOCK(x) __D_PTHREAD(pthread_rwlock_trywrlock, x)
#define D_RWLOCK_UNLOCK(x)    __D_PTHREAD(pthread_rwlock_unlock, x)
#define D_RWLOCK_DESTROY(x)   __D_PTHREAD(pthread_rwlock_destroy, x)
#define D_COND_INIT(x, y)     __D_PTHREAD_INIT(pthread_cond_init, x, y)
#define D_COND_DESTROY(x)     __D_PTHREAD(pthread_cond_destroy, x)

/* ---- random numbers, hashes ---- */

#define D_RAND_MAX 0x7fffffff
void
d_srand(long int seed);
/** 0 to D_RAND_MAX. */
long int
d_rand(void);
/** 0 to 1. */
double
d_randd(void);

#define DGOLDEN_RATIO_PRIME_64 0xcbf29ce484222325ULL
#define DGOLDEN_RATIO_PRIME_32 0x9e370001UL
static inline uint64_t
d_u64_hash(uint64_t val, unsigned int bits)
{
	return (val * DGOLDEN_RATIO_PRIME_64) >> (64 - bits);
}
static inline uint32_t
d_u32_hash(uint64_t key, unsigned int bits)
{
	return (uint32_t)(DGOLDEN_RATIO_PRIME_32 * key) >> (32 - bits);
}
/** DJB2. */
uint32_t
d_hash_string_u32(const char *string, unsigned int len);
/** MurmurHash64A by Austin Appleby. */
uint64_t
d_hash_murmur64(const unsigned char *key, unsigned int key_len, unsigned int seed);
/** Jump consistent hash by Lamping and Veach: the bucket of @key; most keys keep theirs when there are more. */
uint32_t
d_hash_jump(uint64_t key, uint32_t num_buckets);
/** Mixes of numbers by Wang and Jenkins. */
uint64_t
d_hash_mix64(uint64_t key);
uint32_t
d_hash_mix96(uint32_t a, uint32_t b, uint32_t c);
/** The last of @hashes, which ascend, that is not above @value; 0: all are. */
unsigned int
d_hash_srch_u64(uint64_t *hashes, unsigned int nhashes, uint64_t value);
/** Bits it takes to tell @val things apart. */
static inline unsigned int
d_power2_nbits(unsigned int val)
{
	return val <= 1 ? 0 : 32 - (unsigned int)__builtin_clz(val - 1);
}

/* ---- lists of ranks ---- */

/** The new list holds the ranks 0 to @size - 1. */
d_rank_list_t *
d_rank_list_alloc(uint32_t size);
void
d_rank_list_free(d_rank_list_t *rank_list);
void
d_rank_list_sort(d_rank_list_t *rank_list);
int
d_rank_list_append(d_rank_list_t *rank_list, d_rank_t rank);
int
d_rank_list_dup(d_rank_list_t **dst, const d_rank_list_t *src) __asm__("gurt_rank_list_dup");
int
d_rank_list_dup_sort_uniq(d_rank_list_t **dst, const d_rank_list_t *src);
int
d_rank_list_resize(d_rank_list_t *list, uint32_t size);
/** @dst gets the size of @src. */
int
d_rank_list_copy(d_rank_list_t *dst, d_rank_list_t *src);
/** @param idx  NULL, or where it is */
bool
d_rank_list_find(d_rank_list_t *rank_list, d_rank_t rank, int *idx) __asm__("gurt_rank_list_find");
/** Of a sorted list. */
bool
d_rank_list_bsearch(d_rank_list_t *rank_list, d_rank_t rank, int *idx);
void
d_rank_list_del_at(d_rank_list_t *list, int idx);
/** 0 also if it is not there. */
int
d_rank_list_del(d_rank_list_t *rank_list, d_rank_t rank) __asm__("gurt_rank_list_del");
/** Keep in @dst_set what is in @src_set, too, or with @exclude what is not. */
void
d_rank_list_filter(d_rank_list_t *src_set, d_rank_list_t *dst_set, bool exclude);
/** Append to @src_set what only @merge_set has. */
int
d_rank_list_merge(d_rank_list_t *src_set, d_rank_list_t *merge_set);
void
d_rank_list_shuffle(d_rank_list_t *rank_list);
bool
d_rank_list_identical(d_rank_list_t *rank_list1, d_rank_list_t *rank_list2);
bool
d_rank_in_rank_list(d_rank_list_t *rank_list, d_rank_t rank);
/** NONEXIST */
int
d_idx_in_rank_list(d_rank_list_t *rank_list, d_rank_t rank, uint32_t *idx);
/** "[0-3,5]"; sorts the list. d_free(*rank_str) */
int
d_rank_list_to_str(d_rank_list_t *rank_list, char **rank_str);
/** Log it. INVAL @name is longer than @name_len */
int
d_rank_list_dump(d_rank_list_t *rank_list, d_string_t name, int name_len);

/** Ranges of ranks; NULL: no memory. */
d_rank_range_list_t *
d_rank_range_list_alloc(uint32_t size);
/** @param size  0: free it */
d_rank_range_list_t *
d_rank_range_list_realloc(d_rank_range_list_t *range_list, uint32_t size);
/** Sorts @rank_list. */
d_rank_range_list_t *
d_rank_range_list_create_from_ranks(d_rank_list_t *rank_list);
/** As d_rank_list_to_str(). */
int
d_rank_range_list_str(d_rank_range_list_t *list, char **ranks_str);
void
d_rank_range_list_free(d_rank_range_list_t *range_list);

d_rank_list_t *
uint32_array_to_rank_list(uint32_t *ints, size_t len);
int
rank_list_to_uint32_array(d_rank_list_t *rl, uint32_t **ints, size_t *len);

/* ---- scatter-gather lists ---- */

/** Copy what @src_sgl has room for; @dst_sgl has as much, in as many pieces. */
static inline void
d_sgl_buf_copy(d_sg_list_t *dst_sgl, d_sg_list_t *src_sgl)
{
	D_ASSERT(dst_sgl->sg_nr >= src_sgl->sg_nr);
	for (uint32_t i = 0; i < src_sgl->sg_nr; i++) {
		d_iov_t *dst = &dst_sgl->sg_iovs[i], *src = &src_sgl->sg_iovs[i];

		D_ASSERT(dst->iov_buf_len >= src->iov_buf_len);
		memcpy(dst->iov_buf, src->iov_buf, src->iov_buf_len);
		dst->iov_len = src->iov_len;
		dst->iov_buf_len = src->iov_buf_len;
	}
}

static inline int
d_sgl_init(d_sg_list_t *sgl, unsigned int nr)
{
	sgl->sg_nr_out = 0;
	sgl->sg_nr = nr;
	sgl->sg_iovs = nr == 0 ? NULL : (d_iov_t *)d_calloc(nr, sizeof(d_iov_t));
	return nr > 0 && sgl->sg_iovs == NULL ? -DER_NOMEM : 0;
}

/** @param free_iovs  free the buffers, too */
static inline void
d_sgl_fini(d_sg_list_t *sgl, bool free_iovs)
{
	if (sgl == NULL || sgl->sg_iovs == NULL)
		return;
	for (uint32_t i = 0; free_iovs && i < sgl->sg_nr; i++)
		d_free(sgl->sg_iovs[i].iov_buf);
	D_FREE(sgl->sg_iovs);
	sgl->sg_nr_out = 0;
	sgl->sg_nr = 0;
}

static inline size_t
d_sgl_buf_size(d_sg_list_t *sgl)
{
	size_t size = 0;

	for (uint32_t i = 0; sgl->sg_iovs != NULL && i < sgl->sg_nr; i++)
		size += sgl->sg_iovs[i].iov_buf_len;
	return size;
}

/* ---- environment variables. Errors: NONEXIST it is not set | INVAL it is no such value ---- */

bool
d_isenv_def(char *name);
/** TRUNC it is longer; what fits is there */
int
d_getenv_str(char *str_val, size_t str_size, const char *name);
/** d_freeenv_str(str_val) */
int
d_agetenv_str(char **str_val, const char *name);
void
d_freeenv_str(char **str_val);
/** All but a zero is true. */
int
d_getenv_bool(const char *name, bool *bool_val);
int
d_getenv_char(const char *name, char *char_val);
int
d_getenv_int(const char *name, unsigned int *uint_val) __attribute__((deprecated("use d_getenv_uint")));
int
d_getenv_uint(const char *name, unsigned int *uint_val);
int
d_getenv_uint32_t(const char *name, uint32_t *uint32_val);
int
d_getenv_uint64_t(const char *name, uint64_t *uint64_val);
/* As the functions of the C library without d_. */
int
d_putenv(char *name);
int
d_setenv(const char *name, const char *value, int overwrite);
int
d_unsetenv(const char *name);
int
d_clearenv(void);

/* ---- strings that grow ---- */

/** Append. Errors stay in buf->status, and end all later calls with NO_PERM. */
int
d_write_string_buffer(struct d_string_buffer_t *buf, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
void
d_free_string(struct d_string_buffer_t *buf);

/* ---- time ---- */

#ifndef NSEC_PER_SEC
#define NSEC_PER_SEC 1000000000
#endif
#ifndef NSEC_PER_MSEC
#define NSEC_PER_MSEC 1000000
#endif
#ifndef NSEC_PER_USEC
#define NSEC_PER_USEC 1000
#endif

static inline int
d_gettime(struct timespec *t)
{
	return clock_gettime(CLOCK_MONOTONIC, t) == 0 ? 0 : d_errno2der(errno);
}

static inline int
d_gettime_coarse(struct timespec *t)
{
	return clock_gettime(CLOCK_MONOTONIC_COARSE, t) == 0 ? 0 : d_errno2der(errno);
}

/** From @t1 to @t2. */
static inline int64_t
d_timediff_ns(const struct timespec *t1, const struct timespec *t2)
{
	return (int64_t)(t2->tv_sec - t1->tv_sec) * NSEC_PER_SEC + t2->tv_nsec - t1->tv_nsec;
}

static inline struct timespec
d_timediff(const struct timespec *t1, const struct timespec *t2)
{
	struct timespec diff;

	diff.tv_sec = t2->tv_sec - t1->tv_sec;
	diff.tv_nsec = t2->tv_nsec - t1->tv_nsec;
	if (diff.tv_nsec < 0) {
		diff.tv_sec--;
		diff.tv_nsec += NSEC_PER_SEC;
	}
	return diff;
}

static inline bool
d_timenull(const struct timespec *t)
{
	return t->tv_sec == 0 && t->tv_nsec == 0;
}

static inline bool
d_timeless(const struct timespec *t1, const struct timespec *t2)
{
	return d_timediff_ns(t1, t2) > 0;
}

/** Until @expiration, of d_gettime(); 0: it has passed. */
static inline int64_t
d_timeleft_ns(const struct timespec *expiration)
{
	struct timespec now;
	int64_t         left;

	(void)d_gettime(&now);
	left = d_timediff_ns(&now, expiration);
	return left < 0 ? 0 : left;
}

static inline struct timespec
d_time_elapsed(const struct timespec start)
{
	struct timespec now;

	(void)d_gettime(&now);
	return d_timediff(&start, &now);
}

static inline void
d_timeinc(struct timespec *now, uint64_t ns)
{
	ns += (uint64_t)now->tv_nsec;
	now->tv_sec += (time_t)(ns / NSEC_PER_SEC);
	now->tv_nsec = (long)(ns % NSEC_PER_SEC);
}

static inline void
d_timeinc_ms(struct timespec *now, unsigned int ms)
{
	d_timeinc(now, ms * (uint64_t)NSEC_PER_MSEC);
}

static inline struct timespec
d_time_ms(unsigned int ms)
{
	return (struct timespec){.tv_sec = (time_t)(ms / 1000), .tv_nsec = (long)(ms % 1000 * NSEC_PER_MSEC)};
}

/** Microseconds of d_gettime() in @sec_diff seconds. */
static inline uint64_t
d_timeus_secdiff(unsigned int sec_diff)
{
	struct timespec now;

	(void)d_gettime(&now);
	return ((uint64_t)now.tv_sec + sec_diff) * 1000000 + (uint64_t)now.tv_nsec / 1000;
}

static inline double
d_time2s(struct timespec t)
{
	return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

static inline double
d_time2ms(struct timespec t)
{
	return (double)t.tv_sec * 1e3 + (double)t.tv_nsec / 1e6;
}

static inline double
d_time2us(struct timespec t)
{
	return (double)t.tv_sec * 1e6 + (double)t.tv_nsec / 1e3;
}

/** The standard deviation of @nr numbers. */
double
d_stand_div(double *array, int nr);

/* ---- waiting times that grow ---- */

struct d_backoff_seq {
	uint8_t  bos_flags;
	uint8_t  bos_nzeros;
	uint16_t bos_factor;
	uint32_t bos_max;
	uint32_t bos_next;
};
/**
 * First @nzeros times 0, then random numbers up to @next, @next * @factor, ... and at most @max. INVAL one of them is 0, or @next
 * above @max
 */
int
d_backoff_seq_init(struct d_backoff_seq *seq, uint8_t nzeros, uint16_t factor, uint32_t next, uint32_t max);
void
d_backoff_seq_fini(struct d_backoff_seq *seq);
uint32_t
d_backoff_seq_next(struct d_backoff_seq *seq);

/* ---- vectors of pointers ---- */

struct d_vec_pointers {
	void   **p_buf; /**< [p_len] */
	uint32_t p_cap;
	uint32_t p_len;
};
int
d_vec_pointers_init(struct d_vec_pointers *pointers, uint32_t cap);
void
d_vec_pointers_fini(struct d_vec_pointers *pointers);
int
d_vec_pointers_append(struct d_vec_pointers *pointers, void *pointer);

/* ---- times as epochs have them: 1/16 ns since 2021, moved on by what others say ---- */

uint64_t
d_hlc_get(void);
/** Later than @msg, too. @param offset  how far that is ahead of the clock. HLC_SYNC too far */
int
d_hlc_get_msg(uint64_t msg, uint64_t *hlc_out, uint64_t *offset);
uint64_t
d_hlct_get(void);
void
d_hlct_sync(uint64_t msg);
/** Of a span. */
uint64_t
d_hlc2nsec(uint64_t hlc);
uint64_t
d_nsec2hlc(uint64_t nsec);
static inline uint64_t
d_hlc2usec(uint64_t hlc)
{
	return d_hlc2nsec(hlc) / 1000;
}
static inline uint64_t
d_hlc2msec(uint64_t hlc)
{
	return d_hlc2nsec(hlc) / NSEC_PER_MSEC;
}
static inline uint64_t
d_hlc2sec(uint64_t hlc)
{
	return d_hlc2nsec(hlc) / NSEC_PER_SEC;
}
static inline uint64_t
d_usec2hlc(uint64_t usec)
{
	return d_nsec2hlc(usec * 1000);
}
static inline uint64_t
d_msec2hlc(uint64_t msec)
{
	return d_nsec2hlc(msec * NSEC_PER_MSEC);
}
static inline uint64_t
d_sec2hlc(uint64_t sec)
{
	return d_nsec2hlc(sec * NSEC_PER_SEC);
}
/** Of a moment. 0: before 2021 or after 2057 */
uint64_t
d_hlc2unixnsec(uint64_t hlc);
uint64_t
d_unixnsec2hlc(uint64_t unixnsec);
int
d_hlc2timespec(uint64_t hlc, struct timespec *ts);
int
d_timespec2hlc(struct timespec ts, uint64_t *hlc);
/** How far clocks may be apart. */
void
d_hlc_epsilon_set(uint64_t epsilon);
uint64_t
d_hlc_epsilon_get(void);
/** What any clock may say at @hlc, at most. */
uint64_t
d_hlc_epsilon_get_bound(uint64_t hlc);
uint64_t
d_hlc_age2sec(uint64_t hlc);

/* ---- for debugging ---- */

/** Does @ptr point right above what the caller has on its stack? */
static inline bool
is_on_stack(void *ptr)
{
	char here;

	return (uintptr_t)ptr > (uintptr_t)&here && (uintptr_t)ptr < (uintptr_t)&here + 100;
}
static inline void
d_iov_set_safe(d_iov_t *iov, void *buf, size_t size)
{
	D_ASSERTF(!is_on_stack(buf), "%p is on the stack", buf);
	d_iov_set(iov, buf, size);
}

/** Have a crash print where it happened. Without effect unless DAOS_SIGNAL_REGISTER=1, or unless that is unset and enabled here. */
void
d_signal_stack_enable(bool enabled);
void
d_signal_register(void);

#ifndef D_ON_VALGRIND
#define D_ON_VALGRIND 0
#endif
#ifndef VALGRIND_MAKE_MEM_DEFINED
#define VALGRIND_MAKE_MEM_DEFINED(addr, len)                      ((void)0)
#define VALGRIND_DISABLE_ADDR_ERROR_REPORTING_IN_RANGE(addr, len) ((void)0)
#define VALGRIND_ENABLE_ADDR_ERROR_REPORTING_IN_RANGE(addr, len)  ((void)0)
#endif

#if defined(__cplusplus)
}
#endif

#endif /* __GURT_COMMON_H__ */
