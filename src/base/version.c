/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "base/version.h"

#include <stdio.h>
#include <string.h>

bool
d_version_shown(const char *program, int argc, char **argv)
{
	if (argc != 2 || strcmp(argv[1], "--version") != 0)
		return false;
	printf("%s version %s\n", program, D_RELEASE_NAME);
	return true;
}
