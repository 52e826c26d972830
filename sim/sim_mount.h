/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Mounts of one file system that the workloads `turns', `tree' and `cached' share. They use libdfs as dfuse does. */
#pragma once

#include "sim.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include "dfs/session/dfs_read_leases.h"

/* ---- the background tasks of the write-back cache (sim_tasks.c) ---- */

/** A worker calls this before it starts the write-back cache. */
void sim_tasks_begin(const struct sim_client *sc);
/** The dfs_spawn_t of the simulation. */
int sim_task_spawn(void (*fn)(void *arg), void *arg);
/** A worker has stopped its cache. Waits until the client's other workers have done so too, and all their tasks have ended. */
void sim_tasks_end(const struct sim_client *sc);

/* ---- mounts (sim_mount.c) ---- */

struct sim_mount {
	struct sim_worker *w;
	daos_handle_t      coh;
	dfs_t             *dfs;
	dfs_obj_t         *top; /**< the directory of the workload */
	bool               has_write_leases;

	struct dfs_read_leases *read_leases; /**< NULL: none. sim_mount_close() ends them. */
};

/** Mounts the file system for one life of @w. False: the faults ended first. Call sim_mount_close() in both cases. */
bool sim_mount_open(struct sim_mount *mount, struct sim_worker *w);
/** Stores what is cached, and unmounts. The caller has released its objects. */
void sim_mount_close(struct sim_mount *mount);
/** With --splits, this sometimes splits @dir. The checks of the workloads hold whether that succeeds or not. */
void sim_mount_risk_split(struct sim_mount *mount, dfs_obj_t *dir);
/** Asks for the write lease of @dir, and creates and opens a file or directory in it. */
int sim_mount_create(struct sim_mount *mount, dfs_obj_t *dir, const char *name, mode_t mode, dfs_obj_t **ret_obj);
int sim_mount_read(struct sim_mount *mount, dfs_obj_t *file, void *buf, size_t bytes, daos_size_t *ret_bytes);
int sim_mount_write(struct sim_mount *mount, dfs_obj_t *file, const void *buf, size_t bytes, daos_off_t offset);

#define SIM_LISTING_MAX 512u
struct sim_listing {
	uint32_t nr;
	char     names[SIM_LISTING_MAX][64];
};
int sim_mount_list(dfs_obj_t *dir, struct sim_listing *ret_listing);

/** sim_call_end() for an errno. True: the call has succeeded, or was refused because of the names in the tree. */
bool sim_mount_call_end(struct sim_mount *mount, int err);
/** Waits for the next burst of calls. Bursts of all workers begin together, so that few calls make many races. False: stop */
bool sim_mount_await_burst(struct sim_mount *mount);
/** Now and then aims a fault at the mount's client. Call it just before the mount has something to lose. */
void sim_mount_risk_fault(struct sim_mount *mount);
/** True until the first fault or change of the pool map. So far no lease can have expired. */
bool sim_is_calm(void);
