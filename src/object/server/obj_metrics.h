/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What a target counts of its requests, whatever the pool: io/ops/<request> and io/latency/<request>/<size>, as public DAOS. */
#pragma once

#include <stdint.h>

struct engine;
struct obj_call;

/** Of the calling target xstream; NULL: it runs without. free() ends it. */
struct obj_metrics *obj_metrics_open(struct engine *eng, uint32_t tgt);
/** Before anything else of a request. */
void obj_metrics_begin(struct obj_call *call);
/** It is about to be answered with @rc. */
void obj_metrics_end(const struct obj_call *call, int rc);
/** Adds the work of a list of changes: struct vos_changes_work. */
void obj_metrics_count_changes(const struct obj_call *call, uint64_t visit_nr, uint64_t scan_nr);
