/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Lets a watchdog find a ULT that nobody will wake (engine/engine_watchdog.c). */
#pragma once

#include "ult/ult.h"

/** Identifies the present wait of @ult, on its own xstream. Returns 0 if it does not wait, has a timeout, or is patient. */
uint64_t ult_wait_id(const struct ult *ult);

/*
 * A *patient* wait may rightly last for any time, because it depends on other threads, on other ranks, or on throttled work.
 * ult_join() and ult_offload() are patient too.
 */
MAY_YIELD int  ult_eventual_wait_patiently(struct ult_eventual *ev);
MAY_YIELD void ult_mutex_lock_patiently(struct ult_mutex *m);
MAY_YIELD void ult_cond_wait_patiently(struct ult_cond *c, struct ult_mutex *m);
