/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Error codes. Functions return 0 or the negative of one of these. The two tables below are the
 * only list: X(arg, name, number, class, words without a comma), where the class tells how to react:
 *   CALLER    the request cannot succeed as it stands
 *   RETRY     the same request may succeed later
 *   REDIRECT  the same request may succeed elsewhere
 *   MEDIA     stored data or the device are damaged
 *   FATAL     give up
 */
#ifndef __DAOS_ERRNO_H__
#define __DAOS_ERRNO_H__

#if defined(__cplusplus)
extern "C" {
#endif

/* clang-format off */
/** Codes of the utility and network layers. */
#define D_ERR_TABLE_GURT(X, arg) \
	X(arg, DER_NO_PERM, 1001, CALLER, The caller lacks permission for this operation) \
	X(arg, DER_NO_HDL, 1002, CALLER, The handle is not open or is of another kind) \
	X(arg, DER_INVAL, 1003, CALLER, An argument is invalid) \
	X(arg, DER_EXIST, 1004, CALLER, It exists already) \
	X(arg, DER_NONEXIST, 1005, CALLER, No such thing exists) \
	X(arg, DER_UNREACH, 1006, RETRY, The peer cannot be reached) \
	X(arg, DER_NOSPACE, 1007, CALLER, No space is left on a storage target) \
	X(arg, DER_ALREADY, 1008, CALLER, This was done before) \
	X(arg, DER_NOMEM, 1009, FATAL, Memory ran out) \
	X(arg, DER_NOSYS, 1010, CALLER, This function is not available) \
	X(arg, DER_TIMEDOUT, 1011, RETRY, No answer arrived in time) \
	X(arg, DER_BUSY, 1012, RETRY, The resource is in use) \
	X(arg, DER_AGAIN, 1013, RETRY, Not possible right now: try again) \
	X(arg, DER_PROTO, 1014, FATAL, Peers speak incompatible protocols) \
	X(arg, DER_UNINIT, 1015, CALLER, The library or device is not initialized) \
	X(arg, DER_TRUNC, 1016, CALLER, The buffer is too short) \
	X(arg, DER_OVERFLOW, 1017, CALLER, The value exceeds its type or buffer) \
	X(arg, DER_CANCELED, 1018, CALLER, The operation was canceled) \
	X(arg, DER_OOG, 1019, RETRY, The rank is not in the group) \
	X(arg, DER_HG, 1020, RETRY, The network transport failed) \
	X(arg, DER_UNREG, 1021, FATAL, The RPC or its protocol version is not registered) \
	X(arg, DER_ADDRSTR_GEN, 1022, FATAL, No address string could be made) \
	X(arg, DER_PMIX, 1023, FATAL, The process manager interface failed) \
	X(arg, DER_IVCB_FORWARD, 1024, REDIRECT, The variable is not here: ask the parent) \
	X(arg, DER_MISC, 1025, FATAL, An error with no code of its own) \
	X(arg, DER_BADPATH, 1026, CALLER, The path is malformed) \
	X(arg, DER_NOTDIR, 1027, CALLER, It is not a directory) \
	X(arg, DER_CORPC_INCOMPLETE, 1028, RETRY, A collective RPC did not reach all members) \
	X(arg, DER_NO_RAS_RANK, 1029, FATAL, No rank receives RAS events) \
	X(arg, DER_NOTATTACH, 1030, CALLER, The group is not attached) \
	X(arg, DER_MISMATCH, 1031, CALLER, Versions do not match) \
	X(arg, DER_EXCLUDED, 1032, FATAL, The rank was excluded) \
	X(arg, DER_NOREPLY, 1033, RETRY, The RPC handler ended without a reply) \
	X(arg, DER_DOS, 1034, RETRY, Refused: too many requests) \
	X(arg, DER_BAD_TARGET, 1035, REDIRECT, The RPC reached a target that is not concerned) \
	X(arg, DER_GRPVER, 1036, RETRY, Group versions differ) \
	X(arg, DER_HLC_SYNC, 1037, FATAL, Clocks are too far apart) \
	X(arg, DER_NO_SHMEM, 1038, FATAL, Shared memory ran out) \
	X(arg, DER_ADD_METRIC_FAILED, 1039, FATAL, The metric could not be added) \
	X(arg, DER_DURATION_MISMATCH, 1040, CALLER, A duration ended that was not started) \
	X(arg, DER_OP_NOT_PERMITTED, 1041, CALLER, This type of metric has no such operation) \
	X(arg, DER_EXCEEDS_PATH_LEN, 1042, CALLER, The path is too long) \
	X(arg, DER_METRIC_NOT_FOUND, 1043, CALLER, No metric has this path) \
	X(arg, DER_SHMEM_PERMS, 1044, CALLER, Shared memory belongs to another user or group) \
	X(arg, DER_HG_FATAL, 1045, FATAL, The network transport failed for good) \
	X(arg, DER_QUOTA_LIMIT, 1046, CALLER, A quota is used up)

/** Codes of the storage layers. */
#define D_ERR_TABLE_DAOS(X, arg) \
	X(arg, DER_IO, 2001, MEDIA, Input or output failed) \
	X(arg, DER_FREE_MEM, 2002, FATAL, Memory could not be freed) \
	X(arg, DER_ENOENT, 2003, CALLER, The entry was not found) \
	X(arg, DER_NOTYPE, 2004, CALLER, The object type is unknown) \
	X(arg, DER_NOSCHEMA, 2005, CALLER, The object schema is unknown) \
	X(arg, DER_NOLOCAL, 2006, REDIRECT, The object is not stored here) \
	X(arg, DER_STALE, 2007, RETRY, The pool map is out of date) \
	X(arg, DER_NOTLEADER, 2008, REDIRECT, This replica does not lead the service) \
	X(arg, DER_TGT_CREATE, 2009, FATAL, A target could not be created) \
	X(arg, DER_EP_RO, 2010, CALLER, The epoch can only be read) \
	X(arg, DER_EP_OLD, 2011, CALLER, The epoch is too old: its data were reclaimed) \
	X(arg, DER_KEY2BIG, 2012, CALLER, The key is too long) \
	X(arg, DER_REC2BIG, 2013, CALLER, The record is too large) \
	X(arg, DER_IO_INVAL, 2014, CALLER, Buffers and extents differ in size) \
	X(arg, DER_EQ_BUSY, 2015, CALLER, The event queue still has events in flight) \
	X(arg, DER_DOMAIN, 2016, CALLER, Components do not fit the fault domain tree) \
	X(arg, DER_SHUTDOWN, 2017, RETRY, The service is going down) \
	X(arg, DER_INPROGRESS, 2018, RETRY, The operation is under way) \
	X(arg, DER_NOTAPPLICABLE, 2019, CALLER, This does not apply here) \
	X(arg, DER_NOTREPLICA, 2020, REDIRECT, This rank holds no replica of the service) \
	X(arg, DER_CSUM, 2021, MEDIA, Data do not match their checksum) \
	X(arg, DER_DF_INVAL, 2022, MEDIA, The stored format is not recognized) \
	X(arg, DER_DF_INCOMPT, 2023, FATAL, The stored format has an incompatible version) \
	X(arg, DER_REC_SIZE, 2024, CALLER, The record size is wrong) \
	X(arg, DER_TX_RESTART, 2025, RETRY, The transaction has to be restarted) \
	X(arg, DER_DATA_LOSS, 2026, MEDIA, Data are lost and cannot be recovered) \
	X(arg, DER_OP_CANCELED, 2027, CALLER, The operation was canceled) \
	X(arg, DER_TX_BUSY, 2028, RETRY, The transaction is not committed yet) \
	X(arg, DER_AGENT_INCOMPAT, 2029, FATAL, The agent and the library have incompatible versions) \
	X(arg, DER_NEED_TX, 2030, RETRY, This needs a distributed transaction) \
	X(arg, DER_RF, 2031, FATAL, More failed than the redundancy factor allows) \
	X(arg, DER_FETCH_AGAIN, 2032, RETRY, The data have to be fetched again) \
	X(arg, DER_TX_UNCERTAIN, 2033, FATAL, The outcome of the transaction is unknown) \
	X(arg, DER_AGENT_COMM, 2034, CALLER, The agent does not answer) \
	X(arg, DER_ID_MISMATCH, 2035, CALLER, Identifiers do not match) \
	X(arg, DER_TGT_RETRY, 2036, REDIRECT, Another target has to be tried) \
	X(arg, DER_NOTSUPPORTED, 2037, CALLER, This is not supported) \
	X(arg, DER_CONTROL_INCOMPAT, 2038, FATAL, Control plane versions do not fit each other) \
	X(arg, DER_NO_SERVICE, 2039, RETRY, The service is not available) \
	X(arg, DER_TX_ID_REUSED, 2040, FATAL, The transaction identifier may be in use again) \
	X(arg, DER_UPDATE_AGAIN, 2041, RETRY, The update has to be sent again) \
	X(arg, DER_NVME_IO, 2042, MEDIA, The storage device failed) \
	X(arg, DER_NO_CERT, 2043, CALLER, A certificate is missing or cannot be read) \
	X(arg, DER_BAD_CERT, 2044, CALLER, A certificate is not valid) \
	X(arg, DER_VOS_PARTIAL_UPDATE, 2045, CALLER, Partial overwrite in the same epoch) \
	X(arg, DER_CHKPT_BUSY, 2046, RETRY, The page is being checkpointed) \
	X(arg, DER_DIV_BY_ZERO, 2047, CALLER, Division by zero) \
	X(arg, DER_OVERLOAD_RETRY, 2048, RETRY, The service is overloaded: try later) \
	X(arg, DER_NOT_RESUME, 2049, CALLER, The earlier check cannot be resumed) \
	X(arg, DER_CONT_NONEXIST, 2050, CALLER, The container does not exist) \
	X(arg, DER_CONT_DESTROYING, 2051, RETRY, The container is being destroyed) \
	X(arg, DER_IGNORE, 2052, CALLER, The item is to be skipped)
/* clang-format on */

/** ACTION(name, words) for each code of a table, in the order of their numbers. */
#define D_FOREACH_GURT_ERR(ACTION) D_ERR_TABLE_GURT(D_ERR_WORDS_, ACTION)
#define D_FOREACH_DAOS_ERR(ACTION) D_ERR_TABLE_DAOS(D_ERR_WORDS_, ACTION)

#define D_ERR_WORDS_(ACTION, name, number, class, words) ACTION(name, words)
#define D_ERR_NUMBER_(arg, name, number, class, words)   name = (number),

/** X(table, the number before its first) */
#define D_FOREACH_ERR_RANGE(X)              X(GURT, 1000) X(DAOS, 2000)
#define D_DEFINE_RANGE_ERRNO(table, number) DER_ERR_##table##_BASE = (number), D_ERR_TABLE_##table(D_ERR_NUMBER_, )

enum daos_errno {
	DER_SUCCESS = 0,
	/* clang-format off */
	D_FOREACH_ERR_RANGE(D_DEFINE_RANGE_ERRNO)
	/* clang-format on */
	DER_LAST_VALID,
	DER_UNKNOWN = (DER_ERR_GURT_BASE + 500000),
};

/** Name of a code, given as returned (negative); "DER_UNKNOWN" for a number that is none. */
const char *
d_errstr(int errnum);

/** Text of a code, given as returned (negative); static memory. */
const char *
d_errdesc(int errnum);

/** As ACTION: an enumerator, the name, or the text of each code, with a comma. */
#define D_DEFINE_ERRNO(name, words)   name,
#define D_DEFINE_ERRSTR(name, words)  #name,
#define D_DEFINE_ERRDESC(name, words) #words,

#ifndef DO_PRAGMA
#define DO_PRAGMA(words) _Pragma(#words)
#endif
/** The code @now, and a note from the compiler that @before is its older name. */
#define DEPRECATE_ERROR(before, now)                                                               \
	__extension__({ DO_PRAGMA(message(#before " is called " #now " now")) now; })

/** Its older name. */
#define DER_EVICTED DER_EXCLUDED

#ifndef DF_RC
/** For printf-like calls: DF_RC in the format, DP_RC(rc) among the arguments. */
#define DF_RC     "%s(%d): '%s'"
#define DP_RC(rc) d_errstr(rc), rc, d_errdesc(rc)
#endif

/** X(name, number, class, text) for each code of both tables. */
#define D_FOREACH_ERR(X)                          D_ERR_TABLE_GURT(D_ERR_ALL_, X) D_ERR_TABLE_DAOS(D_ERR_ALL_, X)
#define D_ERR_ALL_(X, name, number, class, words) X(name, number, class, #words)

#if defined(__cplusplus)
}
#endif

#endif /* __DAOS_ERRNO_H__ */
