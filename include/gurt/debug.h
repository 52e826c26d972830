/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Log lines with their place in the source, and assertions. */
#ifndef __GURT_DEBUG_H__
#define __GURT_DEBUG_H__

#include <stdio.h>
#include <stddef.h>
#include <string.h>
#include <assert.h>

#include <gurt/debug_setup.h>
#include <daos_errno.h>

#if defined(__cplusplus)
extern "C" {
#endif

#define D_LOG_FILE_ENV            "D_LOG_FILE"
#define D_LOG_SIZE_ENV            "D_LOG_SIZE"
#define D_LOG_MASK_ENV            "D_LOG_MASK"
#define D_LOG_FILE_APPEND_PID_ENV "D_LOG_FILE_APPEND_PID"
#define D_LOG_TRUNCATE_ENV        "D_LOG_TRUNCATE"
/** These three are not read here. */
#define D_LOG_FILE_APPEND_RANK_ENV "D_LOG_FILE_APPEND_RANK"
#define D_LOG_FLUSH_ENV            "D_LOG_FLUSH"
#define D_LOG_STDERR_IN_LOG_ENV    "D_LOG_STDERR_IN_LOG"
#define DB_ALL_BITS                "all"

#define DF_U64 "%" PRIu64
#define DF_X64 "%" PRIx64

/** What d_log_check() says of @flags; it is asked only if *@kept is DLOG_UNINIT. */
static inline int
d_log_check_kept(int *kept, int flags)
{
	int answer = __atomic_load_n(kept, __ATOMIC_RELAXED);

	return answer == (int)DLOG_UNINIT ? d_log_check_keep(kept, flags) : answer;
}

/** @param flag  one name, DLOG_* or DB_*; d_log_check() takes any value */
#define D_LOG_ENABLED(flag) (d_log_check_kept(&DD_FLAG(flag, D_LOGFAC), (int)(flag) | D_LOGFAC) != 0)

#define _D_LOG_NOCHECK(flag, fmt, ...)                                                             \
	d_log_at((int)(flag), __FILE__, __LINE__, __func__, fmt, ##__VA_ARGS__)
#define _D_TRACE_NOCHECK(flag, ptr, fmt, ...)                                                      \
	d_log_at((int)(flag), __FILE__, __LINE__, __func__, "%p: " fmt, ptr, ##__VA_ARGS__)

/** For macros of a program's own: @write(flags, ...), if such a message is logged. @answer, @kept: an int for d_log_check()'s. */
#define _D_LOG_CHECK(write, answer, flags, ...) \
	do { \
		(answer) = d_log_check((int)(flags)); \
		if ((answer) != 0) { \
			write(answer, ##__VA_ARGS__); \
		} \
	} while (0)
#define _D_LOG(write, flags, ...) \
	do { \
		int d_answer_; \
		_D_LOG_CHECK(write, d_answer_, flags, ##__VA_ARGS__); \
	} while (0)
#define _D_DEBUG_W_SAVED_MASK(write, kept, flag, ...) \
	do { \
		if (d_log_check_kept(&(kept), (int)(flag) | D_LOGFAC) != 0) { \
			write((int)(flag) | D_LOGFAC, ##__VA_ARGS__); \
		} \
	} while (0)
#define _D_DEBUG(write, flag, ...) _D_DEBUG_W_SAVED_MASK(write, DD_FLAG(flag, D_LOGFAC), flag, ##__VA_ARGS__)

/** @param flag  as for D_LOG_ENABLED() */
#define D_DEBUG(flag, fmt, ...) _D_DEBUG(_D_LOG_NOCHECK, flag, fmt, ##__VA_ARGS__)
/** With a pointer that tells messages about one thing from those about others. */
#define D_TRACE_DEBUG(flag, ptr, fmt, ...) _D_DEBUG(_D_TRACE_NOCHECK, flag, ptr, fmt, ##__VA_ARGS__)
#define D_CDEBUG(cond, flag_true, flag_false, ...)                                                 \
	do {                                                                                       \
		if (cond)                                                                          \
			D_DEBUG(flag_true, __VA_ARGS__);                                           \
		else                                                                               \
			D_DEBUG(flag_false, __VA_ARGS__);                                          \
	} while (0)

#define D_INFO(fmt, ...)  D_DEBUG(DLOG_INFO, fmt, ##__VA_ARGS__)
#define D_NOTE(fmt, ...)  D_DEBUG(DLOG_NOTE, fmt, ##__VA_ARGS__)
#define D_WARN(fmt, ...)  D_DEBUG(DLOG_WARN, fmt, ##__VA_ARGS__)
#define D_ERROR(fmt, ...) D_DEBUG(DLOG_ERR, fmt, ##__VA_ARGS__)
#define D_ALERT(fmt, ...) D_DEBUG(DLOG_ALERT, fmt, ##__VA_ARGS__)
#define D_CRIT(fmt, ...)  D_DEBUG(DLOG_CRIT, fmt, ##__VA_ARGS__)
#define D_FATAL(fmt, ...) D_DEBUG(DLOG_EMERG, fmt, ##__VA_ARGS__)
#define D_EMIT(fmt, ...)  D_DEBUG(DLOG_EMIT, fmt, ##__VA_ARGS__)

#define D_TRACE_INFO(ptr, fmt, ...)  D_TRACE_DEBUG(DLOG_INFO, ptr, fmt, ##__VA_ARGS__)
#define D_TRACE_NOTE(ptr, fmt, ...)  D_TRACE_DEBUG(DLOG_NOTE, ptr, fmt, ##__VA_ARGS__)
#define D_TRACE_WARN(ptr, fmt, ...)  D_TRACE_DEBUG(DLOG_WARN, ptr, fmt, ##__VA_ARGS__)
#define D_TRACE_ERROR(ptr, fmt, ...) D_TRACE_DEBUG(DLOG_ERR, ptr, fmt, ##__VA_ARGS__)
#define D_TRACE_ALERT(ptr, fmt, ...) D_TRACE_DEBUG(DLOG_ALERT, ptr, fmt, ##__VA_ARGS__)
#define D_TRACE_CRIT(ptr, fmt, ...)  D_TRACE_DEBUG(DLOG_CRIT, ptr, fmt, ##__VA_ARGS__)
#define D_TRACE_FATAL(ptr, fmt, ...) D_TRACE_DEBUG(DLOG_EMERG, ptr, fmt, ##__VA_ARGS__)
#define D_TRACE_EMIT(ptr, fmt, ...)  D_TRACE_DEBUG(DLOG_EMIT, ptr, fmt, ##__VA_ARGS__)
#define D_TRACE_UP(flag, ptr, parent, type)                                                        \
	D_TRACE_DEBUG(flag, ptr, "is a new '%s' of %p\n", type, parent)
#define D_TRACE_ROOT(flag, ptr, type) D_TRACE_DEBUG(flag, ptr, "is a new '%s'\n", type)
#define D_TRACE_DOWN(flag, ptr)       D_TRACE_DEBUG(flag, ptr, "ends\n")

/* Messages that end with an error: -DER_* (DL), errno (DS); of a pointer (DHL, DHS). */
#define DL_INFO(_rc, _fmt, ...)  D_INFO(_fmt ": " DF_RC "\n", ##__VA_ARGS__, DP_RC(_rc))
#define DL_WARN(_rc, _fmt, ...)  D_WARN(_fmt ": " DF_RC "\n", ##__VA_ARGS__, DP_RC(_rc))
#define DL_ERROR(_rc, _fmt, ...) D_ERROR(_fmt ": " DF_RC "\n", ##__VA_ARGS__, DP_RC(_rc))
#define DL_CDEBUG(cond, flag_true, flag_false, _rc, _fmt, ...)                                     \
	D_CDEBUG(cond, flag_true, flag_false, _fmt ": " DF_RC "\n", ##__VA_ARGS__, DP_RC(_rc))
#define DS_INFO(_rc, _fmt, ...)  D_INFO(_fmt ": %d (%s)\n", ##__VA_ARGS__, _rc, strerror(_rc))
#define DS_WARN(_rc, _fmt, ...)  D_WARN(_fmt ": %d (%s)\n", ##__VA_ARGS__, _rc, strerror(_rc))
#define DS_ERROR(_rc, _fmt, ...) D_ERROR(_fmt ": %d (%s)\n", ##__VA_ARGS__, _rc, strerror(_rc))
#define DHL_INFO(_desc, _rc, _fmt, ...)                                                            \
	D_TRACE_INFO(_desc, _fmt ": " DF_RC "\n", ##__VA_ARGS__, DP_RC(_rc))
#define DHL_WARN(_desc, _rc, _fmt, ...)                                                            \
	D_TRACE_WARN(_desc, _fmt ": " DF_RC "\n", ##__VA_ARGS__, DP_RC(_rc))
#define DHL_ERROR(_desc, _rc, _fmt, ...)                                                           \
	D_TRACE_ERROR(_desc, _fmt ": " DF_RC "\n", ##__VA_ARGS__, DP_RC(_rc))
#define DHS_INFO(_desc, _rc, _fmt, ...)                                                            \
	D_TRACE_INFO(_desc, _fmt ": %d (%s)\n", ##__VA_ARGS__, _rc, strerror(_rc))
#define DHS_WARN(_desc, _rc, _fmt, ...)                                                            \
	D_TRACE_WARN(_desc, _fmt ": %d (%s)\n", ##__VA_ARGS__, _rc, strerror(_rc))
#define DHS_ERROR(_desc, _rc, _fmt, ...)                                                           \
	D_TRACE_ERROR(_desc, _fmt ": %d (%s)\n", ##__VA_ARGS__, _rc, strerror(_rc))

/** To the terminal. */
#define D_PRINT(fmt, ...)                                                                          \
	do {                                                                                       \
		fprintf(stdout, fmt, ##__VA_ARGS__);                                               \
		fflush(stdout);                                                                    \
	} while (0)
#define D_PRINT_ERR(fmt, ...)                                                                      \
	fprintf(stderr, "%s:%d:%s() " fmt, __FILE__, __LINE__, __func__, ##__VA_ARGS__)

/** As d_log_allocfacility(). */
static inline int
d_add_log_facility(const char *aname, const char *lname)
{
	return d_log_allocfacility(aname, lname);
}

/** A facility of the program, for D_LOG_REGISTER_FAC(). 0 or -DER_UNINIT */
int
d_init_log_facility(int *fac, const char *aname, const char *lname);
/** The bits of a kind of debug messages, or of a group. -1: there is no such name */
int
d_log_getdbgbit(d_dbug_t *dbgbit, char *bitname);

/** Have a function called before a failed assertion ends the program. INVAL: NULL */
int
d_register_alt_assert(void (*alt_assert)(const int result, const char *expr, const char *file, const int line));
/** That function, or NULL. */
extern void (*d_alt_assert)(const int result, const char *expr, const char *file, const int line);
/** Ends the program with SIGABRT. */
void
d_assert_failed(const char *expr, const char *file, int line, const char *fmt, ...)
	__attribute__((noreturn, format(printf, 4, 5)));
/** Log memory as numbers, 32 bytes a line. */
void
d_log_memory(const uint8_t *ptr, size_t size);

#define D_ASSERT(e) ((e) ? (void)0 : d_assert_failed(#e, __FILE__, __LINE__, "%s", ""))
#define D_ASSERTF(cond, ...)                                                                       \
	((cond) ? (void)0 : d_assert_failed(#cond, __FILE__, __LINE__, __VA_ARGS__))
#define D_ASSERTF_MEM(cond, ptr, size, ...)                                                        \
	((cond) ? (void)0                                                                          \
		: (d_log_memory((const uint8_t *)(ptr), size),                                     \
		   d_assert_failed(#cond, __FILE__, __LINE__, __VA_ARGS__)))
#ifdef __cplusplus
#define D_CASSERT(cond, ...) static_assert(cond, #cond ": " __VA_ARGS__)
#else
#define D_CASSERT(cond, ...) _Static_assert(cond, #cond ": " __VA_ARGS__)
#endif

/** As DF_RC and DP_RC(), for a program that uses the library Mercury itself. */
#ifndef DF_HG_RC
#define DF_HG_RC       "%d (%s)"
#define DP_HG_RC(code) (code), HG_Error_to_string(code)
#endif

#if defined(__cplusplus)
}
#endif

#endif /* __GURT_DEBUG_H__ */
