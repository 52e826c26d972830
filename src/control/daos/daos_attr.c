/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/daos/daos_attr.h"

#include <stdlib.h>

const struct attr_ops attr_ops_of_cont = {daos_cont_list_attr, daos_cont_get_attr, daos_cont_set_attr, daos_cont_del_attr};

int
attr_list_names(const struct attr_ops *ops, daos_handle_t hdl, char **ret_names, size_t *ret_bytes)
{
	size_t bytes = 0, cap;
	char  *names = NULL;
	int    rc;

	do {
		rc = ops->list(hdl, NULL, &bytes, NULL);
		if (rc != 0)
			break;
		cap = bytes + 256;
		free(names);
		names = calloc(1, cap);
		if (names == NULL)
			return -DER_NOMEM;
		bytes = cap;
		rc = ops->list(hdl, names, &bytes, NULL);
	} while (rc == 0 && bytes > cap);
	if (rc != 0) {
		free(names);
		return rc;
	}
	*ret_names = names;
	*ret_bytes = bytes;
	return 0;
}

int
attr_get_value(const struct attr_ops *ops, daos_handle_t hdl, const char *name, char **ret_value, size_t *ret_bytes)
{
	size_t bytes = 0, cap;
	void  *value = NULL;
	int    rc = ops->get(hdl, 1, &name, &value, &bytes, NULL);

	if (rc != 0)
		return rc;
	do {
		cap = bytes;
		free(value);
		value = calloc(1, cap + 1);
		rc = value == NULL ? -DER_NOMEM : ops->get(hdl, 1, &name, &value, &bytes, NULL);
	} while (rc == 0 && bytes > cap);
	if (rc != 0) {
		free(value);
		return rc;
	}
	*ret_value = value;
	*ret_bytes = bytes;
	return 0;
}
