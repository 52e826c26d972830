/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Tells which of the addresses of an interface will last. */
#pragma once

#include <sys/socket.h>

/** A higher value is a better address to serve on. */
enum d_address_life {
	D_ADDRESS_UNUSABLE, /**< another host has it too */
	D_ADDRESS_DEPRECATED,
	D_ADDRESS_TEMPORARY, /**< of the privacy extensions */
	D_ADDRESS_LEASED,
	D_ADDRESS_FIXED, /**< also each address of IPv4, and one that the kernel does not list */
};
enum d_address_life d_address_life(const struct sockaddr *addr);
