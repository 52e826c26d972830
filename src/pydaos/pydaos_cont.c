/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Containers of Python: a key-value store has the names of all dictionaries and arrays. */
#include <string.h>

#include <daos_creation.h>
#include <daos_uns.h>

#include "pydaos/pydaos_native.h"

#define NAMES_LO 1 /* number of the object with the names; daos_cont_alloc_oids() gives others */

static_assert(sizeof(struct pydaos_entry) == 64, "it is stored");

/** The container's type and the object its names are in. */
static int
get_roots(daos_handle_t coh, struct daos_prop_co_roots *ret_roots)
{
	daos_prop_t                     *prop = daos_prop_alloc(2);
	const struct daos_prop_co_roots *roots;
	int                              rc;

	if (prop == NULL)
		return -DER_NOMEM;
	prop->dpp_entries[0].dpe_type = DAOS_PROP_CO_LAYOUT_TYPE;
	prop->dpp_entries[1].dpe_type = DAOS_PROP_CO_ROOTS;
	rc = daos_cont_query(coh, NULL, prop, NULL);
	if (rc == 0 && prop->dpp_entries[0].dpe_val != DAOS_PROP_CO_LAYOUT_PYTHON)
		rc = -DER_INVAL;
	roots = rc == 0 ? prop->dpp_entries[1].dpe_val_ptr : NULL;
	*ret_roots = roots != NULL ? *roots : (struct daos_prop_co_roots){0};
	daos_prop_free(prop);
	return rc;
}

/** A container is first used: whoever else does that now chooses the same. */
static int
set_roots(daos_handle_t coh, struct daos_prop_co_roots *roots)
{
	daos_prop_t *prop = daos_prop_alloc(1);
	int          rc;

	if (prop == NULL)
		return -DER_NOMEM;
	roots->cr_oids[0] = (daos_obj_id_t){.lo = NAMES_LO};
	rc = daos_obj_generate_oid(coh, &roots->cr_oids[0], DAOS_OT_KV_HASHED, OC_UNKNOWN, 0, 0);
	prop->dpp_entries[0].dpe_type = DAOS_PROP_CO_ROOTS;
	if (rc == 0)
		rc = daos_prop_entry_set_ptr(&prop->dpp_entries[0], roots, sizeof(*roots));
	if (rc == 0)
		rc = daos_cont_set_prop(coh, prop, NULL);
	daos_prop_free(prop);
	return rc;
}

static int
open_names(struct pydaos_cont *c, bool writable)
{
	struct daos_prop_co_roots roots;
	int                       rc = get_roots(c->coh, &roots);

	if (rc == 0 && roots.cr_oids[0].hi == 0)
		rc = writable ? set_roots(c->coh, &roots) : -DER_NONEXIST;
	if (rc != 0)
		return rc;
	c->names_oid = roots.cr_oids[0];
	return daos_kv_open(c->coh, c->names_oid, writable ? DAOS_OO_RW : DAOS_OO_RO, &c->names, NULL);
}

static int
set_first_roots(const struct daos_cont_creation *creation)
{
	struct daos_prop_co_roots roots = {0};
	daos_handle_t             coh;
	int                       rc = daos_cont_open(creation->cc_poh, creation->cc_name, DAOS_COO_RW, &coh, NULL, NULL);

	if (rc != 0)
		return rc;
	rc = set_roots(coh, &roots);
	(void)daos_cont_close(coh, NULL);
	return rc;
}

/** It is no error if another process has just created the container. */
static int
create_container(const char *pool, const char *cont)
{
	struct daos_prop_entry    entries[] = {{.dpe_type = DAOS_PROP_CO_LAYOUT_TYPE, .dpe_val = DAOS_PROP_CO_LAYOUT_PYTHON},
					       {.dpe_type = DAOS_PROP_CO_LABEL, .dpe_str = (char *)cont}};
	daos_prop_t               prop = {.dpp_nr = 2, .dpp_entries = entries};
	struct daos_cont_creation creation;
	daos_handle_t          poh;
	int                    rc = daos_pool_connect(pool, NULL, DAOS_PC_RW, &poh, NULL, NULL);

	if (rc != 0)
		return rc;
	rc = daos_label_is_valid(cont) ? daos_cont_creation_begin(poh, &prop, &creation) : -DER_INVAL;
	if (rc == 0) /* Other processes may be writing to a container that is not hidden, and an error would destroy it. */
		rc = daos_cont_creation_end(&creation, creation.cc_is_hidden ? set_first_roots(&creation) : 0);
	(void)daos_pool_disconnect(poh, NULL);
	return rc == -DER_EXIST ? 0 : rc;
}

int
pydaos_cont_open(const char *pool, const char *cont, int create, struct pydaos_cont *ret)
{
	struct pydaos_cont c = {0};
	bool               writable = true;
	int                rc = daos_pool_connect(pool, NULL, DAOS_PC_RO, &c.poh, NULL, NULL);

	if (rc != 0)
		return rc;
	rc = daos_cont_open(c.poh, cont, DAOS_COO_RW, &c.coh, NULL, NULL);
	if (rc == -DER_NONEXIST && create) {
		rc = create_container(pool, cont);
		if (rc == 0)
			rc = daos_cont_open(c.poh, cont, DAOS_COO_RW, &c.coh, NULL, NULL);
	} else if (rc == -DER_NO_PERM) {
		writable = false;
		rc = daos_cont_open(c.poh, cont, DAOS_COO_RO, &c.coh, NULL, NULL);
	}
	if (rc == 0) {
		rc = open_names(&c, writable);
		if (rc != 0)
			(void)daos_cont_close(c.coh, NULL);
	}
	if (rc != 0)
		(void)daos_pool_disconnect(c.poh, NULL);
	else
		*ret = c;
	return rc;
}

int
pydaos_cont_open_path(const char *path, struct pydaos_cont *ret)
{
	struct duns_attr_t attr = {0};
	int                rc = duns_resolve_path(path, &attr);

	if (rc == 0)
		rc = pydaos_cont_open(attr.da_pool, attr.da_cont, false, ret);
	duns_destroy_attr(&attr);
	return rc;
}

int
pydaos_cont_close(const struct pydaos_cont *c)
{
	int rc = daos_kv_close(c->names, NULL), closed = daos_cont_close(c->coh, NULL), gone = daos_pool_disconnect(c->poh, NULL);

	return rc != 0 ? rc : closed != 0 ? closed
					  : gone;
}

/* ---- names ---- */

int
pydaos_make(const struct pydaos_cont *c, const char *name, const char *class, struct pydaos_entry *entry, uint64_t bytes)
{
	enum daos_otype_t type = entry->type == PYDAOS_DICT ? DAOS_OT_KV_HASHED : DAOS_OT_ARRAY_ATTR;
	daos_oclass_id_t  cid = OC_UNKNOWN;
	int               rc;

	if (strncmp(class, "OC_", 3) == 0)
		class += 3;
	if (strcmp(class, "0") != 0 && strcmp(class, "UNKNOWN") != 0 && (cid = daos_oclass_name2id(class)) == OC_UNKNOWN)
		return -DER_INVAL;
	rc = daos_cont_alloc_oids(c->coh, 1, &entry->oid.lo, NULL);
	entry->oid.hi = 1; /* the object with the names has 0 */
	if (rc == 0)
		rc = daos_obj_generate_oid(c->coh, &entry->oid, type, cid, 0, 0);
	return rc == 0 ? daos_kv_put(c->names, DAOS_TX_NONE, DAOS_COND_KEY_INSERT, name, bytes, entry, NULL) : rc;
}

int
pydaos_unmake(const struct pydaos_cont *c, const char *name, const struct pydaos_entry *entry)
{
	daos_handle_t oh;
	int           rc = daos_obj_open(c->coh, entry->oid, DAOS_OO_RW, &oh, NULL);

	if (rc != 0)
		return rc;
	rc = daos_obj_punch(oh, DAOS_TX_NONE, 0, NULL);
	(void)daos_obj_close(oh, NULL);
	return rc == 0 ? daos_kv_remove(c->names, DAOS_TX_NONE, 0, name, NULL) : rc;
}
