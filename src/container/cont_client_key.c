/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What objects ask of a sealed container: its key, and whether engines can read its values. */
#include "container/cont_client.h"
#include "seal/sealer.h"

int
dc_cont_unlock(struct dc_cont *cont)
{
	struct seal_secret secret;

	if (cont->dc_sealer == NULL || sealer_conf(cont->dc_sealer)->cipher == DAOS_PROP_CO_ENCRYPT_OFF)
		return 0;
	secret = seal_secret_of_env();
	return sealer_unlock(cont->dc_sealer, &secret);
}

bool
dc_cont_is_opaque(const struct dc_cont *cont)
{
	return cont->dc_sealer != NULL && (sealer_conf(cont->dc_sealer)->codec != 0 || sealer_conf(cont->dc_sealer)->cipher != 0);
}
