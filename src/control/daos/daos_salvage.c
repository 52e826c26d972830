/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/daos/daos_salvage.h"

#include <daos/dfs_lib_int.h>
#include <daos/dfs_mtime.h>
#include <daos_damage.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/errno_map.h"
#include "control/daos/daos_path_text.h"
#include "dfs/dfs_format.h"

struct salvage {
	daos_handle_t    coh;
	struct oid_list *omitted;
	struct oid_list  kept; /**< files with affected groups that hold none of their bytes */
};

/** The head and the tail of a file have one inode number. */
static daos_obj_id_t
key_of(daos_obj_id_t oid)
{
	return (daos_obj_id_t){.lo = dfs_oid_to_ino(oid)};
}

static int
named_add(const struct dfs_damage *damage, void *arg)
{
	struct salvage *s = arg;
	char           *path;

	if (damage->dd_reverted)
		return 0;
	if (damage->dd_part == DFS_DAMAGE_FILE_SIZE)
		return daos_der2errno(oid_list_add(key_of(damage->dd_oid), &s->kept));
	if (damage->dd_part == DFS_DAMAGE_SUPERBLOCK)
		return EIO;
	path = path_escape(damage->dd_path, false);
	if (path == NULL)
		return ENOMEM;
	fprintf(stderr, "Left out: %s%s\n", damage->dd_part == DFS_DAMAGE_DIRECTORY ? "the damaged names in " : "", path);
	free(path);
	if (damage->dd_part == DFS_DAMAGE_DIRECTORY || daos_obj_id_is_nil(damage->dd_oid))
		return 0;
	return daos_der2errno(oid_list_add(key_of(damage->dd_oid), s->omitted));
}

/** A file is left out as a whole. Any other object is listed under its own ID, and loses only some keys. */
static int
unreadable_add(daos_obj_id_t oid, void *arg)
{
	return oid_list_add(daos_is_array(oid) ? key_of(oid) : oid, ((struct salvage *)arg)->omitted);
}

/** An affected file without a name would be restored with holes. */
static int
affected_add(daos_obj_id_t oid, void *arg)
{
	struct salvage  *s = arg;
	enum daos_damage damage;
	int              rc = daos_obj_query_damage(s->coh, oid, &damage);

	if (rc != 0 || damage == DAOS_DAMAGE_NONE || !daos_is_array(oid) || oid_list_has(&s->kept, key_of(oid)))
		return rc;
	return unreadable_add(oid, s);
}

int
salvage_begin(daos_handle_t poh, daos_handle_t coh, struct oid_list *omitted)
{
	struct salvage s = {.coh = coh, .omitted = omitted};
	int            rc = daos_cont_salvage(coh) ?: daos_errno2der(dfs_list_damaged(poh, coh, named_add, &s));

	oid_list_sort(&s.kept);
	if (rc == 0 || rc == -DER_TRUNC) /* A corrupt block that is not listed fails the backup when it is read. */
		rc = daos_cont_list_objects(coh, DAOS_TX_NONE, affected_add, &s)
			     ?: daos_cont_list_unreadable(coh, unreadable_add, &s);
	oid_list_sort(omitted);
	free(s.kept.v);
	return rc == -DER_TRUNC ? 0 : rc;
}

bool
salvage_omits_object(const struct oid_list *omitted, daos_obj_id_t oid)
{
	return daos_is_array(oid) && oid_list_has(omitted, key_of(oid));
}

bool
salvage_omits_keys(const struct oid_list *omitted, daos_obj_id_t oid)
{
	return oid_list_has(omitted, oid);
}

bool
salvage_drops_key(const struct oid_list *omitted, daos_obj_id_t oid, const char *dkey, int rc)
{
	char *name;

	if (!daos_rc_is_damage(rc) || !salvage_omits_keys(omitted, oid) || strcmp(dkey, DFS_ROOT_NAME) == 0)
		return false;
	name = path_escape(dkey, false);
	if (name == NULL)
		return false;
	fprintf(stderr, "Left out: the name %s in object %" PRIu64 ".%" PRIu64 "\n", name, oid.hi, oid.lo);
	free(name);
	return true;
}

static bool
has_name(const daos_iod_t *iod, const char *name)
{
	return iod->iod_name.iov_len == strlen(name) && memcmp(iod->iod_name.iov_buf, name, strlen(name)) == 0;
}

bool
salvage_omits_entry(const struct oid_list *omitted, const daos_iod_t *iod, const void *data, size_t bytes)
{
	bool          is_inode = has_name(iod, DFS_INODE_AKEY) && iod->iod_type == DAOS_IOD_ARRAY && iod->iod_recxs->rx_idx == 0;
	size_t        off = is_inode ? sizeof(uint32_t) : 0; /* The mode comes first. */
	daos_obj_id_t oid;

	if ((!is_inode && !has_name(iod, DFS_POINTER_AKEY)) || bytes < off + DFS_OID_BYTES)
		return false;
	memcpy(&oid, (const char *)data + off, DFS_OID_BYTES);
	return oid_list_has(omitted, key_of(oid));
}

int
salvage_check_source(daos_handle_t poh, daos_handle_t coh, daos_epoch_t epoch, uint64_t *examined, char *why, size_t why_bytes)
{
	char path[120], *shown;
	int  rc = dfs_find_lost_file(poh, coh, epoch, examined, path, sizeof(path));

	if (rc != ENODATA)
		return daos_errno2der(rc);
	if (path[0] == '\0') {
		snprintf(why, why_bytes,
			 "the container has lost data, unless its lost groups were empty, and a copy would hide that. "
			 "Check it, and then run `daos container accept-loss`");
		return -DER_DATA_LOSS;
	}
	shown = path_escape(path, false);
	snprintf(why, why_bytes,
		 "%s has lost data, which a copy would hide. Restore or delete the files that `daos container list-damaged` "
		 "names, or back up the others with --salvage. If they are intact, run `daos container accept-loss`",
		 shown != NULL ? shown : "a file");
	free(shown);
	return -DER_DATA_LOSS;
}

int
salvage_doubts_source(daos_handle_t coh, daos_epoch_t epoch, bool *ret_doubts)
{
	return daos_errno2der(dfs_loss_is_open(coh, epoch, ret_doubts));
}

void
salvage_settle_copy(daos_handle_t poh, daos_handle_t coh)
{
	int err = dfs_settle_names(poh, coh, DFS_SETTLE_COPY, stderr);

	if (err != 0)
		fprintf(stderr,
			"Warning: the names of the copy cannot be checked (%s). Do not mount it for writing until `daos filesystem "
			"check --flags relink` succeeds, or a removal can empty another file\n",
			strerror(err));
}
