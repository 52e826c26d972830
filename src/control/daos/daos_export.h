/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Reads a snapshot, or its differences from another snapshot, as records. The number of workers does not affect their order. */
#pragma once

#include "control/daos/daos_delta.h"
#include "control/daos/daos_record.h"

struct export_args {
	daos_handle_t       poh, coh;
	daos_epoch_t        epoch;      /**< the snapshot that the records describe */
	daos_epoch_t        base;       /**< with @delta: the snapshot that the receiver of the records has */
	const struct delta *delta;      /**< NULL: the receiver is empty, and gets all objects */
	bool                with_times; /**< the container is a file system, and the records include modification times */
	const struct oid_list *omitted;    /**< NULL, or without @delta the result of salvage_begin() */
	uint32_t            worker_nr;
	record_cb_t         sink; /**< is called by one thread at a time */
	void               *sink_arg;
};

struct export_counts {
	uint64_t visited_nr; /**< the objects that were read */
	int64_t  added_nr;   /**< how many more objects the snapshot has than the base */
};

/** @param ret_counts  may be NULL, which saves two requests for each changed object */
int export_run(const struct export_args *args, struct export_counts *ret_counts) MUST_CHECK;
