/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "base/release.h"

#include <stdlib.h>
#include <string.h>

#include "base/util.h"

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
	static const struct {
		const char  *name;
		enum release release;
	} names[] = {
		{"1", RELEASE_83982D6},       {"83982d6", RELEASE_83982D6}, {"8d816ae", RELEASE_8D816AE},
		{"2", RELEASE_3480B63},       {"3480b63", RELEASE_3480B63}, {"3", RELEASE_D558E95},
		{"d558e95", RELEASE_D558E95}, {"4", RELEASE_PRESENT},       {"", RELEASE_PRESENT},
	};
	const char *value = getenv(D_COMPAT_VARIABLE);

	if (value == NULL)
		return RELEASE_PRESENT;
	for (size_t i = 0; i < ARRAY_NR(names); i++)
		if (strcmp(value, names[i].name) == 0)
			return names[i].release;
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

bool
d_compat_d558e95(void)
{
	return release_selected() <= RELEASE_D558E95;
}
