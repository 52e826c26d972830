/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "pydaos/pydaos_past.h"

#include <daos_history.h>
#include <string.h>

#include "client/client_internal.h"
#include "container/cont_client.h"

int
pydaos_keep_history(const struct pydaos_cont *c, uint64_t seconds)
{
	struct daos_prop_entry entry = {.dpe_type = DAOS_PROP_CO_HISTORY, .dpe_val = seconds};

	return daos_cont_set_prop(c->coh, &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &entry}, NULL);
}

int
pydaos_moment(const struct pydaos_cont *c, const char *text, struct daos_moment *ret_moment)
{
	return text != NULL ? daos_cont_resolve_moment(c->coh, text, ret_moment) : daos_cont_mark_moment(c->coh, ret_moment);
}

int
pydaos_past_open(const struct pydaos_cont *c, uint64_t epoch, struct pydaos_cont *ret)
{
	int rc;

	*ret = *c;
	rc = dc_cont_at_snap(client_current(), c->coh, epoch, &ret->coh);
	if (rc != 0)
		return rc;
	rc = daos_kv_open(ret->coh, c->names_oid, DAOS_OO_RO, &ret->names, NULL);
	if (rc != 0)
		(void)daos_cont_close(ret->coh, NULL);
	else /* Without a pin, reads work while the history lasts. */
		(void)daos_cont_pin_moment(ret->coh, epoch, &ret->pin);
	return rc;
}

int
pydaos_past_close(const struct pydaos_cont *past)
{
	int rc = daos_kv_close(past->names, NULL), closed;

	(void)daos_cont_unpin_moment(past->coh, past->pin);
	closed = daos_cont_close(past->coh, NULL);
	return rc != 0 ? rc : closed;
}

int
pydaos_undo(const struct pydaos_cont *c, uint64_t epoch, const struct pydaos_entry *entry, const char *key,
	    struct daos_moment *before)
{
	struct daos_undo undo = {.du_epoch = epoch, .du_flags = DAOS_UNDO_MAY_REMOVE, .du_before = *before};
	daos_key_t       dkey;
	int              rc;

	d_iov_set(&dkey, (char *)key, key != NULL ? strlen(key) : 0);
	rc = daos_obj_undo(c->coh, entry != NULL ? entry->oid : c->names_oid, key != NULL ? &dkey : NULL, &undo);
	*before = undo.du_before;
	return rc;
}

int
pydaos_rollback(const struct pydaos_cont *c, uint64_t epoch)
{
	return daos_cont_rollback(c->coh, epoch, NULL);
}
