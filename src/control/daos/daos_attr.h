/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Reads the attributes of a pool or a container whole, also while another client enlarges them. */
#pragma once

#include <daos.h>

#include "base/util.h"

struct attr_ops {
	int (*list)(daos_handle_t hdl, char *buf, size_t *size, daos_event_t *ev);
	int (*get)(daos_handle_t hdl, int n, char const *const names[], void *const bufs[], size_t sizes[], daos_event_t *ev);
	int (*set)(daos_handle_t hdl, int n, char const *const names[], void const *const values[], size_t const sizes[],
		   daos_event_t *ev);
	int (*del)(daos_handle_t hdl, int n, char const *const names[], daos_event_t *ev);
};

extern const struct attr_ops attr_ops_of_cont;

/** Each name ends with NUL. The caller frees @ret_names. */
int attr_list_names(const struct attr_ops *ops, daos_handle_t hdl, char **ret_names, size_t *ret_bytes) MUST_CHECK;
/** A NUL follows the value. The caller frees @ret_value. Errors: NONEXIST */
int attr_get_value(const struct attr_ops *ops, daos_handle_t hdl, const char *name, char **ret_value, size_t *ret_bytes) MUST_CHECK;
