/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * \file
 * The clients of a POSIX container, with their open files and locks. Public DAOS has no such functions. They return 0 or an errno.
 * docs/operate/clients-and-locks.md is the manual.
 */
#ifndef __DAOS_FS_SESSION_H__
#define __DAOS_FS_SESSION_H__

#include <daos_fs.h>

#if defined(__cplusplus)
extern "C" {
#endif

/**
 * Keeps the data of a regular file until dfs_release() of \a file, even if a client removes or replaces it. The first call
 * starts the mount's session, which has a thread until dfs_umount(). Further calls normally send no request.
 * If the file is freed after an eviction, reads and writes fail with ESTALE. They wait for that check, also with an event.
 * ESTALE: the file has already lost its name | EEXIST: another mount of this container handle has a session
 * EPROTONOSUPPORT: a client of an earlier release writes to the container | EAGAIN: the pool service has not replied yet
 */
int dfs_keep_open(dfs_obj_t *file);

/** How the pool service sees a client. */
typedef enum {
	DFS_CLIENT_ACTIVE,
	DFS_CLIENT_SILENT, /**< It has sent no request for some seconds. */
	DFS_CLIENT_FENCED, /**< The engines refuse its writes, and others may take its locks. */
} dfs_client_state_t;

/** A client with a session. The pointers are valid during the callback. */
typedef struct {
	uint64_t           dc_id;
	const char        *dc_host, *dc_user, *dc_program;
	uint32_t           dc_pid;
	dfs_client_state_t dc_state;
	uint64_t           dc_silent_s;
	uint32_t           dc_open_nr;    /**< files, as of a few seconds ago */
	uint32_t           dc_waiting_nr; /**< calls that wait for a lock */
	uint32_t           dc_locked_nr;
	const uint64_t    *dc_locked; /**< inode numbers */
} dfs_client_t;

/** Gets one client. It must not call DAOS. An errno ends the list. */
typedef int (*dfs_client_cb_t)(void *arg, const dfs_client_t *client);

/** Calls \a cb for each client of the container. ENOTSUP: the servers are of an earlier release */
int dfs_clients_list(daos_handle_t coh, dfs_client_cb_t cb, void *arg);

/**
 * Call this right after taking a snapshot, which may lack the closed files of a stalled client. \a cb gets each client that is
 * silent or fenced, without its locks. Unless one is silent, it also gets those that cannot store their cached changes in time, or
 * could not within the last 30 s. A mount of an earlier release does not tell the latter. EAGAIN: no answer | ENOTSUP: as above
 */
int dfs_clients_list_stalled(daos_handle_t coh, dfs_client_cb_t cb, void *arg);

/**
 * Takes all locks from a client. When this returns, no engine accepts a write that the client has made under them.
 * ENOENT | EPERM: the caller is neither the client's user nor the container's owner
 */
int dfs_client_evict(daos_handle_t coh, uint64_t id);

#if defined(__cplusplus)
}
#endif

#endif /* __DAOS_FS_SESSION_H__ */
