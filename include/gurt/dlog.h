/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The library's log for programs: messages go where those of libdaos go (D_LOG_FILE, else the terminal), if D_LOG_MASK
 * lets their priority through for "client". <gurt/debug.h> has the macros.
 */
#ifndef _DLOG_H_
#define _DLOG_H_

#include <inttypes.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdlib.h>

#if defined(__cplusplus)
extern "C" {
#endif

typedef uint64_t d_dbug_t;

#define D_NOOP(...)

/** Priorities, highest first. */
#define D_FOREACH_PRIO_MASK(ACTION, arg)                                                           \
	ACTION(DLOG_EMIT, emit, emit, 0x08000000, arg)                                             \
	ACTION(DLOG_EMERG, fatal, fatal, 0x07000000, arg)                                          \
	ACTION(DLOG_ALERT, alert, alert, 0x06000000, arg)                                          \
	ACTION(DLOG_CRIT, crit, crit, 0x05000000, arg)                                             \
	ACTION(DLOG_ERR, err, err, 0x04000000, arg)                                                \
	ACTION(DLOG_WARN, warn, warn, 0x03000000, arg)                                             \
	ACTION(DLOG_NOTE, note, note, 0x02000000, arg)                                             \
	ACTION(DLOG_INFO, info, info, 0x01000000, arg)                                             \
	ACTION(DLOG_DBG, debug, debug, 0x00ffff00, arg)
#define D_PRIO_ENUM(name, id, longid, mask, arg) name = mask,
enum {
	D_FOREACH_PRIO_MASK(D_PRIO_ENUM, D_NOOP)
};

#define DLOG_PRIMASK   0x0fffff00 /**< of flags: the priority */
#define DLOG_PRINDMASK 0x0f000000 /**< the same, without the bits of debugging */
#define DLOG_PRISHIFT  24
#define DLOG_DPRISHIFT 8
#define DLOG_FACMASK   0x000000ff
#define DLOG_PRI(flag) (((flag)&DLOG_PRINDMASK) >> DLOG_PRISHIFT)

#define DLOG_STDERR 0x20000000 /**< flags of a message, accepted */
#define DLOG_STDOUT 0x10000000
#define DLOG_UNINIT 0x80000000 /**< in a cache: d_log_check() has to be asked */

/** How public DAOS's log looks and where it goes: accepted, D_LOG_FILE and DD_STDERR decide. */
#define DLOG_FLV_LOGPID  (1 << 0)
#define DLOG_FLV_FQDN    (1 << 1)
#define DLOG_FLV_FAC     (1 << 2)
#define DLOG_FLV_YEAR    (1 << 3)
#define DLOG_FLV_TAG     (1 << 4)
#define DLOG_FLV_STDOUT  (1 << 5)
#define DLOG_FLV_STDERR  (1 << 6)
#define DLOG_FLV_DEFAULT (DLOG_FLV_FAC | DLOG_FLV_LOGPID | DLOG_FLV_TAG | DLOG_FLV_YEAR)

#define DD_MASK_ENV     "DD_MASK" /**< kinds of debug messages of the program that are logged */
#define DD_MASK_DEFAULT "all"
#define DD_SEP          ","
#define DD_STDERR_ENV   "DD_STDERR"
#define DD_FAC_ENV      "DD_SUBSYS"
#define DD_FAC_ALL      "all"

/* ---- the log's state: to be read, and changed only by the functions below ---- */

struct dlog_fac {
	char *fac_aname;
	char *fac_lname;
	int   fac_mask;   /**< DLOG_*: the least priority that is logged; or the DB_* bits that are, with all other priorities */
	bool  is_enabled; /**< false: DD_SUBSYS leaves it out, and only errors and worse are logged */
};

struct d_log_xstate {
	char            *tag;       /**< what lines have before the process's number; NULL: the log is not open */
	struct dlog_fac *dlog_facs; /**< [fac_cnt], by their numbers */
	char            *nodename;
	int              fac_cnt;
};
extern struct d_log_xstate d_log_xst;

struct d_debug_data {
	d_dbug_t dd_mask;     /**< DB_*: kinds of debug messages that are logged */
	d_dbug_t dd_prio_err; /**< DLOG_*: from here on a message goes to stderr too */
	int      dbg_bit_cnt; /**< kinds that have a name */
	int      dbg_grp_cnt; /**< groups of them */
};
extern struct d_debug_data d_dbglog_data;

/** Rows of the tables of names: of priorities, of kinds of debug messages, and of their groups. Sizes count the NUL. */
struct d_debug_priority {
	char    *dd_name;
	d_dbug_t dd_prio;
	size_t   dd_name_size;
};
struct d_debug_bit {
	d_dbug_t *db_bit;
	char     *db_name;
	char     *db_lname;
	size_t    db_name_size;
	size_t    db_lname_size;
};
struct d_debug_grp {
	char    *dg_name;
	size_t   dg_name_size;
	d_dbug_t dg_mask;
};

/** Counted: each init needs one fini. daos_init() has its own. */
int
d_log_init(void);
void
d_log_fini(void);

/** The flags if such a message would be written, else 0. */
int
d_log_check(int flags);
/** The same, which is also stored in *@kept. */
int
d_log_check_keep(int *kept, int flags);
/** @param flags  DLOG_* or DB_* */
void
d_vlog(int flags, const char *fmt, va_list ap);
void
d_log(int flags, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/** The same, with the place that says it. */
void
d_log_at(int flags, const char *file, int line, const char *func, const char *fmt, ...)
	__attribute__((format(printf, 5, 6)));
/* ---- a program's own facilities: "ERR,mine=DEBUG" in D_LOG_MASK finds them by both names ---- */

/** The number to add to the flags of messages, 1 to 63; -1: there are too many. */
int
d_log_allocfacility(const char *aname, const char *lname);
/** @param mask  DLOG_*, the least priority that is logged; 0: as for libdaos. -1: there is no such facility */
int
d_log_setlogmask(int facility, int mask);
/** Read D_LOG_MASK and DD_MASK again. */
void
d_log_sync_mask(void);
void
d_log_sync_mask_ex(const char *log_mask, const char *dd_mask);
/** The levels as d_log_setmasks() takes them: returns the bytes of the text from @discard on that fit; @buf NULL: its length.
 *  @unterm: no NUL */
int
d_log_getmasks(char *buf, int discard, int len, int unterm) __asm__("gurt_log_getmasks");

/* ---- kinds of debug messages: bits of DB_*; 0, or -1: there is none left, or no such name ---- */

enum d_log_flag_bits {
	D_LOG_SET_AS_DEFAULT = 1U, /**< of a group: only these are logged unless DD_MASK says otherwise */
};
int
d_log_dbg_bit_alloc(d_dbug_t *dbgbit, char *name, char *lname);
int
d_log_dbg_bit_dealloc(char *name);
int
d_log_dbg_grp_alloc(d_dbug_t dbgmask, char *grpname, uint32_t flags);
int
d_log_dbg_grp_dealloc(char *grpname);

/* ---- opening it otherwise than by d_log_init(): tags, flavours and callbacks are accepted without effect ---- */

typedef void (*d_log_id_cb_t)(uint32_t *xs_id, uint64_t *ult_id);
/** 0 or -1 */
int
d_log_open(char *tag, int maxfac_hint, int default_mask, int stderr_mask, char *logfile, int flags, d_log_id_cb_t id_cb);
int
d_log_init_adv(char *log_tag, char *log_file, unsigned int flavor, d_dbug_t def_mask, d_dbug_t err_mask, d_log_id_cb_t id_cb);
void
d_log_close(void);
/** The program logs nothing more. */
void
d_log_disable_logging(void);
/** @cache, [nr] answers of d_log_check(), becomes DLOG_UNINIT whenever they may be out of date. It is borrowed for good. */
void
d_log_add_cache(int *cache, int nr);
/** These two do nothing. */
void
d_log_rank_setup(int rank);
void
d_log_reset(void);

/** What was logged is in the file when this returns. */
void
d_log_sync(void);

/**
 * Opens the log file again by its name, after logrotate has renamed it. Not for signal handlers. Public DAOS lacks this function.
 * Returns 0, or -DER_* if the file cannot be opened; the log then continues in the old file.
 */
int d_log_reopen(void);

/** "ERR,client=DEBUG"; @param mlen  length, 0: up to the NUL. Returns 0 or -DER_INVAL */
int
d_log_setmasks(const char *mstr, int mlen) __asm__("gurt_log_setmasks");

#if defined(__cplusplus)
}
#endif

#endif /* _DLOG_H_ */
