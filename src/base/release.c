/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "base/release.h"

#include <stdlib.h>
#include <string.h>

enum release {
	RELEASE_83982D6,
	RELEASE_8D816AE,
	RELEASE_3480B63,
	RELEASE_D558E95,
	RELEASE_PRESENT,
	RELEASE_UNKNOWN,
};

static enum release
release_selected(void)
{
	static const char *const names[] = {"83982d6", "8d816ae", "3480b63", "d558e95", ""};
	const char              *value = getenv(D_COMPAT_VARIABLE);

	if (value == NULL)
		return RELEASE_PRESENT;
	for (enum release release = 0; release < RELEASE_UNKNOWN; release++)
		if (strcmp(value, names[release]) == 0)
			return release;
	return RELEASE_UNKNOWN;
}

bool
d_compat_is_valid(void)
{
	return release_selected() != RELEASE_UNKNOWN;
}

bool
d_compat_3480b63(void)
{
	return release_selected() <= RELEASE_3480B63;
}
