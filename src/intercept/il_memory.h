/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Which memory of the program may be given to the client. */
#pragma once

#include <stddef.h>

/** Bring its pages in. False: a bad address, or a mapped file; the kernel deals with both. @param filled  it will be written */
bool il_memory_prepare(void *start, size_t bytes, bool filled);
