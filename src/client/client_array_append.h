/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Appending to an array of bytes. */
#pragma once

#include <daos_types.h>
#include "base/util.h"

/**
 * Writes behind the last cell. Of appends at the same time, each gets a place of its own.
 * @param off     [in] the size of the array, if the caller is sure of it [out] where @buf was put
 * @param verify  is called after each search for the end, and can refuse it with an error
 */
int client_array_append(daos_handle_t oh, const void *buf, size_t bytes, uint64_t *off, int (*verify)(void *arg),
			void *arg) MUST_CHECK;
/** How many of @bytes one append can store atomically. It refuses more. */
size_t client_array_append_fit(daos_handle_t oh, size_t bytes);
