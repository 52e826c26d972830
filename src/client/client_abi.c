/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Functions that public DAOS exports although its headers do not declare them under these names. Bindings such as ctypes find them
 * by name. The list UNDECLARED in dfs/libdaos_exports.py exports them.
 */
#include <daos.h>

/* The headers map each of these names to the same name with a 2 at its end. */
#undef daos_pool_connect
#undef daos_cont_create
#undef daos_cont_open
#undef daos_cont_destroy
#undef daos_obj_generate_oid

typeof(daos_pool_connect2)     daos_pool_connect;
typeof(daos_cont_create2)      daos_cont_create;
typeof(daos_cont_open2)        daos_cont_open;
typeof(daos_cont_destroy2)     daos_cont_destroy;
typeof(daos_obj_generate_oid2) daos_obj_generate_oid;

int daos_version_get(int *major, int *minor, int *fix);
int daos_tx_local2global(daos_handle_t th, d_iov_t *glob);
int daos_tx_global2local(daos_handle_t coh, d_iov_t glob, daos_handle_t *th);

int
daos_pool_connect(const char *pool, const char *sys, unsigned int flags, daos_handle_t *poh, daos_pool_info_t *info,
		  daos_event_t *ev)
{
	return daos_pool_connect2(pool, sys, flags, poh, info, ev);
}

int
daos_cont_create(daos_handle_t poh, uuid_t *uuid, daos_prop_t *cont_prop, daos_event_t *ev)
{
	return daos_cont_create2(poh, uuid, cont_prop, ev);
}

int
daos_cont_open(daos_handle_t poh, const char *cont, unsigned int flags, daos_handle_t *coh, daos_cont_info_t *info,
	       daos_event_t *ev)
{
	return daos_cont_open2(poh, cont, flags, coh, info, ev);
}

int
daos_cont_destroy(daos_handle_t poh, const char *cont, int force, daos_event_t *ev)
{
	return daos_cont_destroy2(poh, cont, force, ev);
}

int
daos_obj_generate_oid(daos_handle_t coh, daos_obj_id_t *oid, enum daos_otype_t type, daos_oclass_id_t cid,
		      daos_oclass_hints_t hints, uint32_t args)
{
	return daos_obj_generate_oid2(coh, oid, type, cid, hints, args);
}

/** The version of the library's interface, for a binding that cannot read <daos_version.h>. */
int
daos_version_get(int *major, int *minor, int *fix)
{
	if (major == NULL || minor == NULL || fix == NULL)
		return -DER_INVAL;
	*major = DAOS_API_VERSION_MAJOR;
	*minor = DAOS_API_VERSION_MINOR;
	*fix = DAOS_API_VERSION_FIX;
	return 0;
}

/** Processes cannot share a transaction. Public DAOS returns the same error. */
int
daos_tx_local2global(daos_handle_t th, d_iov_t *glob)
{
	return -DER_NOSYS;
}

int
daos_tx_global2local(daos_handle_t coh, d_iov_t glob, daos_handle_t *th)
{
	return -DER_NOSYS;
}
