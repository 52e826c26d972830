/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** <daos_creation.h>, without its function for file systems. */
#include "client/client_internal.h"

#include <daos_creation.h>
#include "container/cont_client_creation.h"

int
daos_cont_creation_begin(daos_handle_t poh, daos_prop_t *props, struct daos_cont_creation *creation)
{
	daos_cont_create_t args = {.poh = poh, .prop = props};
	int                rc;

	if (creation == NULL)
		return -DER_INVAL;
	*creation = (struct daos_cont_creation){.cc_poh = poh};
	args.cuuid = &creation->cc_uuid;
	rc = client_run(dc_cont_create_begin, &args, sizeof(args), NULL);
	creation->cc_is_hidden = rc == 0;
	if (rc == -DER_UNREG)
		rc = client_run(dc_cont_create, &args, sizeof(args), NULL);
	uuid_unparse_lower(creation->cc_uuid, creation->cc_name);
	return rc;
}

static int
send_end(const struct daos_cont_creation *creation, bool abandons)
{
	struct dc_cont_create_end_args args = {.poh = creation->cc_poh, .abandons = abandons};

	uuid_copy(args.cont, creation->cc_uuid);
	return client_run(dc_cont_create_end, &args, sizeof(args), NULL);
}

int
daos_cont_creation_end(const struct daos_cont_creation *creation, int rc)
{
	if (creation == NULL)
		return -DER_INVAL;
	if (rc == 0 && creation->cc_is_hidden)
		rc = send_end(creation, false);
	if (rc != 0 && creation->cc_is_hidden)
		(void)send_end(creation, true);
	else if (rc != 0)
		(void)daos_cont_destroy(creation->cc_poh, creation->cc_name, 1, NULL);
	return rc;
}
