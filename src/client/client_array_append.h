/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The limit of client_array_append(). */
#pragma once

#include <daos_types.h>

/** How many of @bytes one append can store atomically. It refuses more. */
size_t client_array_append_fit(daos_handle_t oh, size_t bytes);
