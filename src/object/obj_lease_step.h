/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What holders and lenders of leases agree on. obj_lease.c has the theory. */
#pragma once

#define OBJ_LEASE_NS      4000000000ULL /**< a holder may use it so long after he sent a step that all members granted */
#define OBJ_LEASE_KEEP_NS 1000000000ULL

enum obj_lease_step {
	OBJ_LEASE_TAKE,          /**< BUSY: not now */
	OBJ_LEASE_CLAIM,         /**< renew it, also where the member has started since, or the map has changed */
	OBJ_LEASE_KEEP,          /**< renew it; answered at a recall, or after OBJ_LEASE_KEEP_NS. NONEXIST: it has run out */
	OBJ_LEASE_KEEP_RECALLED, /**< the same by who knows of the recall */
	OBJ_LEASE_GIVE,
};
