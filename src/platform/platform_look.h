/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What the kernel says about another thread of this process. These functions take no lock, and allocate nothing. */
#pragma once

#include <stdint.h>

struct plat_thread_look {
	bool     is_busy;  /**< It runs, or waits for a core, a page or a disk. Otherwise it sleeps, or is stopped. */
	uint64_t fault_nr; /**< Pages that it had to read from swap or from a file. */
};

/** Of the calling thread. */
int plat_thread_id(void);
/** A thread counts as busy if the kernel does not tell. */
struct plat_thread_look plat_thread_look(int id);
/** The sum of fault_nr over all threads. */
uint64_t plat_process_fault_nr(void);
