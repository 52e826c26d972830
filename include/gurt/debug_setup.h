/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Kinds of debug messages, and how a program declares its own facilities:
 *
 *     #define MY_FACS(ACTION, arg) ACTION(mine, my_program, arg)
 *     MY_FACS(D_LOG_DECLARE_FAC, D_NOOP)               in a header; in place of D_NOOP a list of its own kinds of messages
 *     MY_FACS(D_LOG_INSTANTIATE_FAC, D_NOOP)           in one file
 *     #define D_LOGFAC DD_FAC(mine)                    before <gurt/debug.h>
 *     D_LOG_REGISTER_FAC(MY_FACS);                     once, after d_log_init()
 */
#ifndef __GURT_DEBUG_SETUP_H__
#define __GURT_DEBUG_SETUP_H__

#include <gurt/dlog.h>

#define D_FOREACH_GURT_DB(ACTION, arg)                                                             \
	ACTION(DB_ALL, all, all, DLOG_DBG, arg)                                                    \
	ACTION(DB_ANY, any, any, 0x100, arg)                                                       \
	ACTION(DB_TRACE, trace, trace, 0x200, arg)                                                 \
	ACTION(DB_MEM, mem, mem, 0x400, arg)                                                       \
	ACTION(DB_NET, net, net, 0x800, arg)                                                       \
	ACTION(DB_IO, io, io, 0x1000, arg)                                                         \
	ACTION(DB_TEST, test, test, 0x2000, arg)
enum {
	D_FOREACH_GURT_DB(D_PRIO_ENUM, D_NOOP)
};

#define DD_GURT_FAC(name) d_##name##_logfac
#ifndef DD_FAC
#define DD_FAC DD_GURT_FAC
#define D_USE_GURT_FAC
#endif
#define DD_FAC_DECL(name) DD_FAC(name)

/**
 * A facility keeps what d_log_check() said for each priority and kind of message, so one that is not logged costs a load.
 * @fac is its variable. DD_FLAG() is that answer, or DLOG_UNINIT; DD_FLAG_NAME() its number in DD_CACHE(), from 1.
 */
#define DD_FLAG(mask, fac)      DD_CACHE(fac)[DD_FLAG_NAME(mask, fac) - 1]
#define DD_CACHE(fac)           DD_CONCAT(fac, , DD_CONCAT_CACHE)
#define DD_FLAG_NAME(mask, fac) DD_CONCAT(mask, fac, DD_CONCAT_FLAG)
#define DD_CONCAT(a, b, join)   join(a, b)
#define DD_CONCAT_CACHE(fac, b) fac##_cache
#define DD_CONCAT_FLAG(a, b)    DD_FLAG_##a##_##b

#define _D_LOG_KINDS(ACTION, arg, more) D_FOREACH_PRIO_MASK(ACTION, arg) D_FOREACH_GURT_DB(ACTION, arg) more(ACTION, arg)

#define _D_LOG_DECLARE_ENUM(flag, s_name, l_name, mask, fac)     DD_FLAG_NAME(flag, fac),
#define _D_LOG_INITIALIZE_FIELD(flag, s_name, l_name, mask, arg) (int)DLOG_UNINIT,
#define _D_LOG_NUMBERS(fac, own_kinds)                                                                                             \
	enum { DD_FLAG_NAME(BEFORE, fac), _D_LOG_KINDS(_D_LOG_DECLARE_ENUM, fac, own_kinds) DD_FLAG_NAME(AFTER, fac) };

/** Facilities of the library: all are 0, whose level is that of "client", and they share its cache. */
#define D_FOREACH_GURT_FAC(ACTION, arg)                                                            \
	ACTION(misc, misc, arg) ACTION(mem, mem, arg) ACTION(swim, swim, arg) ACTION(fi, fi, arg) ACTION(telem, telem, arg)
#define _D_LOG_LIBRARY_FAC(s_name, l_name, own_kinds)                                                                              \
	enum { DD_GURT_FAC(s_name) = 0 };                                                                                          \
	_D_LOG_NUMBERS(DD_GURT_FAC(s_name), own_kinds)                                                                             \
	extern int DD_CACHE(DD_GURT_FAC(s_name))[] __asm__("gurt_log_cache");
D_FOREACH_GURT_FAC(_D_LOG_LIBRARY_FAC, D_NOOP)
#ifndef D_LOGFAC
#define D_LOGFAC DD_GURT_FAC(misc)
#endif

#define _D_LOG_DECLARE_CACHE(s_name, own_kinds) \
	_D_LOG_NUMBERS(DD_FAC(s_name), own_kinds) \
	extern int DD_CACHE(DD_FAC(s_name))[DD_FLAG_NAME(AFTER, DD_FAC(s_name)) - 1];
#define _D_LOG_INSTANTIATE_CACHE(s_name, own_kinds) \
	int DD_CACHE(DD_FAC(s_name))[] = {_D_LOG_KINDS(_D_LOG_INITIALIZE_FIELD, , own_kinds)};
#define _D_ADD_CACHE(s_name) d_log_add_cache(DD_CACHE(DD_FAC(s_name)), (int)(sizeof(DD_CACHE(DD_FAC(s_name))) / sizeof(int)));

#define D_LOG_DECLARE_FAC(s_name, l_name, own_kinds) \
	extern int DD_FAC_DECL(s_name); \
	_D_LOG_DECLARE_CACHE(s_name, own_kinds)
#define D_LOG_INSTANTIATE_FAC(s_name, l_name, own_kinds) \
	int DD_FAC_DECL(s_name); \
	_D_LOG_INSTANTIATE_CACHE(s_name, own_kinds)
#define _D_LOG_ALLOCATE_LOG_FACILITY(s_name, l_name, rc) \
	if (rc == 0 && (rc = d_init_log_facility(&DD_FAC_DECL(s_name), #s_name, #l_name)) == 0) { \
		_D_ADD_CACHE(s_name) \
	}
/** 0 or -DER_UNINIT */
#define D_LOG_REGISTER_FAC(fac_foreach)                                                            \
	({                                                                                         \
		int __rc = 0;                                                                      \
		fac_foreach(_D_LOG_ALLOCATE_LOG_FACILITY, __rc) __rc;                                       \
	})

#define D_LOG_DECLARE_DB(flag, s_name, l_name, mask, arg)     extern d_dbug_t flag;
#define D_LOG_INSTANTIATE_DB(flag, s_name, l_name, mask, arg) d_dbug_t flag;
#define _D_LOG_ALLOCATE_DBG_BIT(flag, s_name, l_name, mask, rc)                                           \
	rc = rc != 0 || d_log_dbg_bit_alloc(&flag, (char *)#s_name, (char *)#l_name) != 0 ? -DER_UNINIT : 0;
#define _D_LOG_DEALLOCATE_DBG_BIT(flag, s_name, l_name, mask, rc)                                         \
	rc = rc != 0 || d_log_dbg_bit_dealloc((char *)#s_name) != 0 ? -DER_UNINIT : 0;
/** 0 or -DER_UNINIT */
#define D_LOG_REGISTER_DB(db_foreach)                                                              \
	({                                                                                         \
		int __rc = 0;                                                                      \
		db_foreach(_D_LOG_ALLOCATE_DBG_BIT, __rc) __rc;                                           \
	})
#define D_LOG_DEREGISTER_DB(db_foreach)                                                            \
	({                                                                                         \
		int __rc = 0;                                                                      \
		db_foreach(_D_LOG_DEALLOCATE_DBG_BIT, __rc) __rc;                                         \
	})

#endif /* __GURT_DEBUG_SETUP_H__ */
