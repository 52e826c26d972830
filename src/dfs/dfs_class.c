/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Which class new objects get, and their numbers. In order: what the caller says, what the directory
 * says, what the container says (for files, for directories, for all), what its hints say, what the
 * library picks: all groups for files, one for directories.
 */
#include "dfs/dfs_internal.h"

#include <strings.h>
#include "client/client_layout.h"
#include "client/client_array.h"
#include "dfs/names/dfs_record.h"
#include "object/client/obj_client.h"
#include "placement/pl_class.h"

struct hint_word {
	const char         *word;
	daos_oclass_hints_t hint;
};

static const struct hint_word hint_words[] = {
    {"single", DAOS_OCH_SHD_TINY}, {"tiny", DAOS_OCH_SHD_TINY}, {"regular", DAOS_OCH_SHD_REG},
    {"high", DAOS_OCH_SHD_HI},     {"extended", DAOS_OCH_SHD_EXT}, {"max", DAOS_OCH_SHD_MAX},
};

/** Parse one "file:max"; *ret_file or *ret_dir is set. */
static int
hint_parse_one(const char *text, size_t len, daos_oclass_hints_t *ret_file,
	       daos_oclass_hints_t *ret_dir)
{
	const char *colon = memchr(text, ':', len);
	size_t      who, what;

	if (colon == NULL)
		return EINVAL;
	who  = (size_t)(colon - text);
	what = len - who - 1;
	for (unsigned i = 0; i < ARRAY_NR(hint_words); i++) {
		if (strlen(hint_words[i].word) != what ||
		    strncasecmp(colon + 1, hint_words[i].word, what) != 0)
			continue;
		if (who == 4 && strncasecmp(text, "file", who) == 0)
			*ret_file = hint_words[i].hint;
		else if ((who == 3 && strncasecmp(text, "dir", who) == 0) ||
			 (who == 9 && strncasecmp(text, "directory", who) == 0))
			*ret_dir = hint_words[i].hint;
		else
			return EINVAL;
		return 0;
	}
	return EINVAL;
}

int
dfs_hints_parse(const char *hints, daos_oclass_hints_t *ret_file, daos_oclass_hints_t *ret_dir)
{
	daos_oclass_hints_t file = 0, dir = 0;
	int                 rc   = 0;

	while (rc == 0 && *hints != '\0') {
		size_t len = strcspn(hints, ",");

		rc = hint_parse_one(hints, len, &file, &dir);
		hints += len;
		if (*hints == ',')
			hints++;
	}
	if (rc == 0) {
		*ret_file = file;
		*ret_dir  = dir;
	}
	return rc;
}

/** A directory is sorted (dfs_sorted.h) if its parent is, or if the mount asks for that. */
static enum daos_otype_t
dir_type_in(const dfs_t *dfs, const dfs_obj_t *parent)
{
	return dfs->sorts_new_dirs || daos_is_dkey_lexical(parent->oid) ? DAOS_OT_DKEY_LEXICAL : DAOS_OT_MULTI_HASHED;
}

/**
 * The class that a subdirectory takes from its parent. Entries are too small for erasure coding. In its place the subdirectory gets
 * the container's class for directories, or else replicas that survive as many failures.
 */
static daos_oclass_id_t
inherited_dir_class(const dfs_t *dfs, daos_oclass_id_t of_parent)
{
	static const daos_oclass_id_t by_parity_nr[] = {OC_S1, OC_RP_2G1, OC_RP_3G1, OC_RP_4G1};
	struct pl_class               cls;

	if (of_parent == OC_UNKNOWN || pl_class_find(of_parent, &cls) != 0 || !cls.ec)
		return of_parent;
	D_ASSERT(cls.parity_nr < ARRAY_NR(by_parity_nr));
	return dfs->attr.da_dir_oclass_id != OC_UNKNOWN ? dfs->attr.da_dir_oclass_id : by_parity_nr[cls.parity_nr];
}

/** Returns the class that the caller, the directory or the container names for a new object, or OC_UNKNOWN. */
static daos_oclass_id_t
named_class(const dfs_t *dfs, const dfs_obj_t *parent, mode_t type, daos_oclass_id_t cid)
{
	if (cid == OC_UNKNOWN)
		cid = S_ISREG(type) ? parent->oclass : inherited_dir_class(dfs, parent->oclass);
	if (cid == OC_UNKNOWN)
		cid = S_ISREG(type) ? dfs->attr.da_file_oclass_id : dfs->attr.da_dir_oclass_id;
	return cid == OC_UNKNOWN ? dfs->attr.da_oclass_id : cid;
}

/** A copy from a wider pool can have a default class with more groups than fit here. Its new objects get as many as fit. */
static daos_oclass_id_t
default_class(const dfs_t *dfs, const dfs_obj_t *parent, mode_t type)
{
	daos_oclass_id_t cid = named_class(dfs, parent, type, OC_UNKNOWN);
	struct pl_class  cls;

	if (cid == OC_UNKNOWN || pl_class_find(cid, &cls) != 0 || cls.all_domains || cls.grp_nr == 1 ||
	    cls.grp_nr == MAX_NUM_GROUPS || cls.grp_nr * cls.grp_size <= dc_obj_target_nr(client_current(), dfs->coh))
		return cid;
	return OBJ_CLASS_DEF((uint32_t)cls.redun, MAX_NUM_GROUPS);
}

int
dfs_oid_class(dfs_t *dfs, const dfs_obj_t *parent, mode_t type, daos_oclass_id_t cid,
	      daos_obj_id_t *oid)
{
	bool                file = S_ISREG(type);
	enum daos_otype_t   otype = file ? DAOS_OT_ARRAY_BYTE : dir_type_in(dfs, parent);
	daos_oclass_hints_t hint = file ? dfs->file_hint : dfs->dir_hint;
	int                 rc = 0;

	if (cid == OC_UNKNOWN)
		cid = default_class(dfs, parent, type);
	if (cid == OC_UNKNOWN)
		rc = dc_obj_get_oclass(client_current(), dfs->coh, otype, hint, &cid);
	else /* the ID is stored, so a class like SX may use ranks that came later */
		rc = dc_obj_fit_oclass(client_current(), dfs->coh, &cid);
	if (!file)
		cid = dfs_dir_class_limit(cid);
	return daos_der2errno(rc != 0 ? rc : daos_obj_generate_oid(dfs->coh, oid, otype, cid, hint, 0));
}

int
dfs_default_oclass(dfs_t *dfs, mode_t type, daos_oclass_id_t *ret_cid)
{
	const dfs_obj_t says_nothing = {0};
	daos_obj_id_t   oid = {0};
	int             rc = dfs_oid_class(dfs, &says_nothing, type, OC_UNKNOWN, &oid);

	if (rc == 0)
		*ret_cid = daos_obj_id2class(oid);
	return rc;
}

int
dfs_attr_choose(daos_handle_t coh, bool has_chunk_size, dfs_attr_t *attr)
{
	daos_oclass_id_t named = attr->da_file_oclass_id != OC_UNKNOWN ? attr->da_file_oclass_id : attr->da_oclass_id, cid = named;
	daos_oclass_hints_t file = 0, dir = 0;
	uint64_t         stripe_bytes = 0;
	int                 rc = dfs_hints_parse(attr->da_hints, &file, &dir);

	if (rc != 0)
		return rc;
	if (named != OC_UNKNOWN || file == 0 || file == DAOS_OCH_SHD_MAX)
		rc = dc_obj_coded_oclass(client_current(), coh, &cid, &stripe_bytes);
	if (rc != 0 || stripe_bytes == 0)
		return daos_der2errno(rc);
	if (named == OC_UNKNOWN)
		attr->da_file_oclass_id = cid;
	if (!has_chunk_size)
		attr->da_chunk_size = (attr->da_chunk_size + stripe_bytes - 1) / stripe_bytes * stripe_bytes;
	return 0;
}

static bool
oid_number_take(dfs_t *dfs, daos_obj_id_t *ret_oid)
{
	const struct accepted_loss *loss = client_cont_losses(dfs->coh).accepted;
	bool left;

	pthread_mutex_lock(&dfs->lock);
	if (UNLIKELY(dfs->oid_loss != loss)) { /* The number of a file tells whether it existed at a loss. */
		dfs->oid_loss = loss;
		dfs->oid_lo = 0;
	}
	left = dfs->oid_lo != 0 && dfs->oid_hi != UINT32_MAX;
	if (left)
		*ret_oid = (daos_obj_id_t){.lo = dfs->oid_lo, .hi = dfs->oid_hi++};
	if (left && dfs->wb != NULL &&
	    dfs_may_have_quotas(dfs)) { /* the charges of a batch share a table, which changes now and then */
		uint32_t skip = DFS_TABLE_NR - (ret_oid->hi / DFS_TABLE_NR % DFS_TABLE_NR != 0);

		dfs->oid_hi += MIN_OF(skip, UINT32_MAX - dfs->oid_hi);
	}
	pthread_mutex_unlock(&dfs->lock);
	return left;
}

/** The next number: each mount reserves a value of lo, and counts in hi. The lock is not held while waiting. */
static int
oid_number(dfs_t *dfs, daos_obj_id_t *ret_oid)
{
	uint64_t lo;
	int      rc;

	while (!oid_number_take(dfs, ret_oid)) {
		lo = 0;
		do
			rc = daos_cont_alloc_oids(dfs->coh, 1, &lo, NULL);
		while (rc == 0 && lo == 0); /* 0 is for what the file system is made of */
		if (rc != 0)
			return daos_der2errno(rc);
		pthread_mutex_lock(&dfs->lock);
		if (dfs->oid_lo == 0 || dfs->oid_hi == UINT32_MAX) { /* else somebody else was faster: lo stays unused */
			dfs->oid_lo = lo;
			dfs->oid_hi = 0;
		}
		pthread_mutex_unlock(&dfs->lock);
	}
	return 0;
}

int
dfs_oid_mark(dfs_t *dfs, daos_obj_id_t *ret_mark)
{
	return oid_number(dfs, ret_mark);
}

bool
dfs_oid_is_after_mark(daos_obj_id_t oid, daos_obj_id_t mark)
{
	uint64_t lo = client_array_is_head(oid) || obj_split_is_head(oid) ? (uint32_t)oid.lo : oid.lo;

	return lo == mark.lo && (uint32_t)oid.hi > (uint32_t)mark.hi;
}

int
dfs_oid_new(dfs_t *dfs, const dfs_obj_t *parent, mode_t type, daos_oclass_id_t cid,
	    daos_obj_id_t *ret_oid)
{
	daos_obj_id_t oid;
	int           rc;

	rc = oid_number(dfs, &oid);
	if (rc == 0)
		rc = dfs_oid_class(dfs, parent, type, cid, &oid);
	if (rc == 0 && S_ISDIR(type) && named_class(dfs, parent, type, cid) == OC_UNKNOWN && dfs->dir_hint == 0)
		rc = dfs_dir_make_head(dfs, &oid);
	if (rc == 0 && S_ISDIR(type))
		dfs_dir_note_new(dfs, oid);
	if (rc == 0)
		*ret_oid = oid;
	return rc;
}

int
dfs_suggest_oclass(dfs_t *dfs, const char *hint, daos_oclass_id_t *cid)
{
	daos_oclass_hints_t file = 0, dir = 0;
	daos_obj_id_t       oid  = {0};
	daos_oclass_id_t    coded = OC_UNKNOWN;
	uint64_t            stripe_bytes;
	int                 rc;

	if (dfs == NULL || hint == NULL || cid == NULL)
		return EINVAL;
	rc = hint_parse_one(hint, strlen(hint), &file, &dir);
	if (rc == 0 && file == DAOS_OCH_SHD_MAX) /* as dfs_attr_choose() does for the files of a new container */
		rc = daos_der2errno(dc_obj_coded_oclass(client_current(), dfs->coh, &coded, &stripe_bytes));
	if (rc == 0 && coded != OC_UNKNOWN)
		rc = daos_der2errno(dc_obj_fit_oclass(client_current(), dfs->coh, &coded));
	if (rc == 0)
		rc = daos_der2errno(daos_obj_generate_oid(dfs->coh, &oid, file != 0 ? DAOS_OT_ARRAY_BYTE : DAOS_OT_MULTI_HASHED,
							  coded, file != 0 ? file : dir, 0));
	if (rc == 0)
		*cid = daos_obj_id2class(oid);
	return rc;
}
