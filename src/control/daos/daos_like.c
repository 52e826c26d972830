/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/daos/daos_like.h"

#include <string.h>

#include "base/prop_table.h"

/** Owners are those of the new container. */
static const uint32_t types[] = {
	DAOS_PROP_CO_LAYOUT_TYPE,
	DAOS_PROP_CO_LAYOUT_VER,
	DAOS_PROP_CO_CSUM,
	DAOS_PROP_CO_CSUM_CHUNK_SIZE,
	DAOS_PROP_CO_CSUM_SERVER_VERIFY,
	DAOS_PROP_CO_COMPRESS,
	DAOS_PROP_CO_ENCRYPT,
	DAOS_PROP_CO_REDUN_FAC,
	DAOS_PROP_CO_REDUN_LVL,
	DAOS_PROP_CO_SNAPSHOT_MAX,
	DAOS_PROP_CO_ACL,
	DAOS_PROP_CO_ROOTS,
	DAOS_PROP_CO_ALLOCED_OID,
	DAOS_PROP_CO_EC_CELL_SZ,
	DAOS_PROP_CO_PERF_DOMAIN,
	DAOS_PROP_CO_LABEL,
};

/** A container that holds no files has no roots: what is not set cannot be given to a new one. */
static void
drop_unset(daos_prop_t *props)
{
	uint32_t kept = 0;

	for (uint32_t i = 0; i < props->dpp_nr; i++) {
		struct daos_prop_entry *e = &props->dpp_entries[i];

		if (prop_value_bytes(prop_desc_by_type(e->dpe_type), e) > 0)
			props->dpp_entries[kept++] = *e;
		else
			prop_entry_fini(e);
	}
	props->dpp_nr = kept;
}

int
like_props(daos_handle_t coh, daos_prop_t **ret_props)
{
	daos_prop_t *props = daos_prop_alloc(ARRAY_NR(types));
	int          rc;

	if (props == NULL)
		return -DER_NOMEM;
	for (size_t i = 0; i < ARRAY_NR(types); i++)
		props->dpp_entries[i].dpe_type = types[i];
	rc = daos_cont_query(coh, NULL, props, NULL);
	if (rc != 0) {
		daos_prop_free(props);
		return rc;
	}
	drop_unset(props);
	*ret_props = props;
	return 0;
}

int
like_set_label(daos_prop_t **props, const char *label)
{
	struct daos_prop_entry *e = daos_prop_entry_get(*props, DAOS_PROP_CO_LABEL);
	daos_prop_t            *own, *all = NULL;
	int                     rc;

	if (label[0] == '\0') {
		if (e != NULL) {
			prop_entry_fini(e);
			*e = (*props)->dpp_entries[--(*props)->dpp_nr];
		}
		return 0;
	}
	own = daos_prop_alloc(1);
	if (own == NULL)
		return -DER_NOMEM;
	own->dpp_entries[0].dpe_type = DAOS_PROP_CO_LABEL;
	rc = daos_prop_entry_set_str(&own->dpp_entries[0], label, strlen(label));
	if (rc == 0)
		all = daos_prop_merge(*props, own);
	daos_prop_free(own);
	if (all == NULL)
		return rc != 0 ? rc : -DER_NOMEM;
	daos_prop_free(*props);
	*props = all;
	return 0;
}
