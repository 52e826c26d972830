/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Callers that ask again as soon as they are answered, in a world of sim_scale.h: for overload and limits. */
#pragma once

#include "sim_scale.h"

enum load_kind {
	LOAD_READS,
	LOAD_WRITES,
	LOAD_MIXED,   /**< one call in 16 writes */
	LOAD_COMMITS, /**< each write is a transaction */
};

/** The callers of one process. Each has a value of its own, and checks it with each read and in the end. No call may fail. */
struct load {
	const char      *user; /**< NULL: SIM_USER */
	const char      *cont;
	daos_oclass_id_t oclass;
	enum load_kind   kind;
	uint32_t         caller_nr, value_bytes;
	bool             own_clients; /**< each caller is a client of its own, with handles as the ranks of a job have them */
	bool             roams;       /**< LOAD_WRITES: each call has another key */

	struct load_caller *callers; /**< internal, as all below */
	struct sim_client  *sc;
	uint32_t            id, ready_nr, ended_nr;
	bool                goes, stops;
	daos_handle_t       poh, coh;
	d_iov_t             pool_glob, cont_glob;
};

/** Of a stretch of time, over all callers of some loads. */
struct load_tally {
	uint64_t call_nr, fewest, most; /**< of all; of one caller */
	uint64_t longest_ns;            /**< of one call */
};

/** Returns when all callers of @loads [nr] have written their values, and go. */
void load_start(struct load *loads, uint32_t nr);
/** Count from now on. */
void load_mark(struct load *loads, uint32_t nr);
struct load_tally load_tally(const struct load *loads, uint32_t nr);
/** Returns when their processes have ended. */
void load_stop(struct load *loads, uint32_t nr);
/** Make a container of "pool" unless it is there, and set "name:value;..." of it; NULL: nothing. */
void load_cont_set(const char *cont, const char *props);

/** In place of the steps of sim_scale.c. */
void sim_clocks_direct(void *arg);
void sim_cores_direct(void *arg);
void sim_crowd_direct(void *arg);
void sim_handles_direct(void *arg);
void sim_limits_direct(void *arg);
