/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The version of the API that the programs offer, and the number of their release. */
#pragma once

#include <daos_version.h>

#define D_VERSION_STR(x)  D_VERSION_STR_(x)
#define D_VERSION_STR_(x) #x
/** "2.8.0", the version of public DAOS. Scripts compare it, so it is the same in all releases. */
#define D_VERSION \
	D_VERSION_STR(DAOS_VERSION_MAJOR) "." D_VERSION_STR(DAOS_VERSION_MINOR) "." D_VERSION_STR(DAOS_VERSION_FIX)
/** It grows by one with each release. meson.build and debian/changelog have it too. */
#define D_RELEASE 4
/** "2.8.0+4", for people and package managers. */
#define D_RELEASE_NAME D_VERSION "+" D_VERSION_STR(D_RELEASE)

/** Was the program called with --version alone? Then it was printed, and there is nothing more to do. */
bool d_version_shown(const char *program, int argc, char **argv);
