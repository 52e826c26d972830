/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Names of DAOS's facilities and kinds of debug messages, for programs that log under them: #define D_LOGFAC DD_FAC(tests) comes
 * before this header. All have the level of "client".
 */
#ifndef __DAOS_DEBUG_H__
#define __DAOS_DEBUG_H__

#include <gurt/debug_setup.h>

#define DAOS_FOREACH_LOG_FAC(ACTION, arg) \
	ACTION(daos, daos, arg) \
	ACTION(array, array, arg) ACTION(kv, kv, arg) ACTION(common, common, arg) ACTION(tree, tree, arg) ACTION(vos, vos, arg) \
		ACTION(pmdk, pmdk, arg) ACTION(dlck, dlck, arg) ACTION(client, client, arg) ACTION(server, server, arg) \
			ACTION(rdb, rdb, arg) ACTION(rsvc, rsvc, arg) ACTION(pool, pool, arg) ACTION(container, container, arg) \
				ACTION(object, object, arg) ACTION(placement, placement, arg) ACTION(rebuild, rebuild, arg) \
					ACTION(mgmt, mgmt, arg) ACTION(bio, bio, arg) ACTION(tests, tests, arg) \
						ACTION(dfs, dfs, arg) ACTION(duns, duns, arg) ACTION(drpc, drpc, arg) \
							ACTION(security, security, arg) ACTION(dtx, dtx, arg) \
								ACTION(chk, chk, arg) ACTION(dfuse, dfuse, arg) \
									ACTION(il, il, arg) ACTION(csum, csum, arg) \
										ACTION(pipeline, pipeline, arg) \
											ACTION(stack, stack, arg) \
												ACTION(ddb, ddb, arg)

#define DAOS_FOREACH_DB(ACTION, arg) \
	ACTION(DB_MD, md, metadata, 0x4000, arg) \
	ACTION(DB_PL, pl, placement, 0x8000, arg) \
	ACTION(DB_MGMT, mgmt, management, 0x10000, arg) \
	ACTION(DB_EPC, epc, epoch, 0x20000, arg) \
	ACTION(DB_DF, df, durable_format, 0x40000, arg) \
	ACTION(DB_REBUILD, rebuild, rebuild, 0x80000, arg) \
	ACTION(DB_SEC, sec, security, 0x100000, arg) \
	ACTION(DB_CSUM, csum, checksum, 0x200000, arg)
enum {
	DAOS_FOREACH_DB(D_PRIO_ENUM, D_NOOP)
};
DAOS_FOREACH_LOG_FAC(_D_LOG_LIBRARY_FAC, DAOS_FOREACH_DB)
#define DB_DEFAULT DLOG_DBG
#define DB_NULL    0
#define DF_MISC    DB_ANY

#include <gurt/common.h>
#include <gurt/debug.h>

#if defined(__cplusplus)
extern "C" {
#endif

/** Open the log, as d_log_init(). @param logfile  NULL: D_LOG_FILE. 0 or -DER_* */
int
daos_debug_init(char *logfile);
int
daos_debug_init_ex(char *logfile, d_dbug_t logmask);
void
daos_debug_fini(void);
/** Does nothing. */
void
daos_debug_set_id_cb(d_log_id_cb_t id_cb);

#if defined(__cplusplus)
}
#endif

#endif /* __DAOS_DEBUG_H__ */
