/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Arrays that grow at their end. */
#pragma once

#include <daos_errno.h>
#include <stdlib.h>

/** Make sure that *@array, which has @nr of *@capacity elements, can take one more. NOMEM leaves it as it is. */
static inline int
array_make_room(void **array, size_t nr, size_t *capacity, size_t element_bytes)
{
	size_t more_nr = 2 * *capacity + 16;
	void  *larger;

	if (nr < *capacity)
		return 0;
	larger = reallocarray(*array, more_nr, element_bytes);
	if (larger == NULL)
		return -DER_NOMEM;
	*array = larger;
	*capacity = more_nr;
	return 0;
}

/** For a struct with the members v, nr and capacity. */
#define LIST_MAKE_ROOM(list) array_make_room((void **)&(list)->v, (list)->nr, &(list)->capacity, sizeof(*(list)->v))
