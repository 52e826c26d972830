/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Small direct-mapped caches. Nothing is ever dropped from them: each use checks the mark of what it finds. */
#include "dfs/session/read_leases.h"

#include "client/client_array.h"

#define ENTRY_NR 256u
#define NAMES_NR 32u
#define END_NR   1024u

struct memo_entry {
	struct read_mark mark;
	char             key[DFS_MAX_NAME + 1];
	struct dfs_entry entry;
};

struct memo_names {
	struct read_mark mark;
	uint32_t         nr, hashes[READ_MEMO_NAME_NR_MAX];
};

struct memo_end {
	struct read_mark mark;
	uint64_t         end;
};

struct read_memo {
	pthread_mutex_t   lock;
	struct memo_entry entries[ENTRY_NR];
	struct memo_names names[NAMES_NR];
	struct memo_end   ends[END_NR];
};

struct read_memo *
read_memo_create(void)
{
	struct read_memo *memo = calloc(1, sizeof(*memo));

	if (memo != NULL)
		pthread_mutex_init(&memo->lock, NULL);
	return memo;
}

void
read_memo_destroy(struct read_memo *memo)
{
	pthread_mutex_destroy(&memo->lock);
	free(memo);
}

/** Returns NULL if the mount has no read leases. */
static struct read_memo *
memo_lock(const dfs_t *dfs)
{
	if (dfs->read_memo != NULL)
		pthread_mutex_lock(&dfs->read_memo->lock);
	return dfs->read_memo;
}

static bool
object_is_unchanged(const dfs_obj_t *obj, const struct read_mark *mark)
{
	return dfs_same_oid(mark->oid, obj->oid) && read_mark_holds(obj->dfs, mark, obj_read_lease_slot(obj->oid));
}

void
read_memo_put_entry(const dfs_t *dfs, const struct read_mark *mark, const char *key, const struct dfs_entry *entry)
{
	struct read_memo  *memo = memo_lock(dfs);
	struct memo_entry *kept;

	if (memo == NULL)
		return;
	kept = &memo->entries[obj_read_lease_slot(entry->oid) % ENTRY_NR];
	kept->mark = *mark;
	kept->entry = *entry;
	snprintf(kept->key, sizeof(kept->key), "%s", key);
	pthread_mutex_unlock(&memo->lock);
}

bool
read_memo_get_entry(const dfs_obj_t *obj, daos_obj_id_t holder, const char *key, struct dfs_entry *ret_entry)
{
	struct read_memo        *memo = memo_lock(obj->dfs);
	const struct memo_entry *kept;
	struct dfs_entry_slots   slots;
	bool                     is_valid;

	if (memo == NULL)
		return false;
	kept = &memo->entries[obj_read_lease_slot(obj->oid) % ENTRY_NR];
	slots = dfs_name_slots(holder, key);
	is_valid = dfs_same_oid(kept->entry.oid, obj->oid) && dfs_same_oid(kept->mark.oid, holder) && strcmp(kept->key, key) == 0 &&
		   read_mark_holds(obj->dfs, &kept->mark, slots.all) && read_mark_holds(obj->dfs, &kept->mark, slots.own);
	if (is_valid)
		*ret_entry = kept->entry;
	pthread_mutex_unlock(&memo->lock);
	return is_valid;
}

void
read_memo_put_names(const dfs_t *dfs, const struct read_mark *mark, const daos_key_desc_t *kds, const char *keys, uint32_t nr)
{
	struct read_memo  *memo = memo_lock(dfs);
	struct memo_names *kept;

	D_ASSERT(nr <= READ_MEMO_NAME_NR_MAX);
	if (memo == NULL)
		return;
	kept = &memo->names[obj_read_lease_slot(mark->oid) % NAMES_NR];
	kept->mark = *mark;
	kept->nr = nr;
	for (uint32_t i = 0; i < nr; keys += kds[i++].kd_key_len)
		kept->hashes[i] = d_crc32c(0, keys, kds[i].kd_key_len);
	pthread_mutex_unlock(&memo->lock);
}

bool
read_memo_lacks_name(const dfs_obj_t *dir, const char *name)
{
	uint32_t                 hash = d_crc32c(0, name, strlen(name));
	struct read_memo        *memo = memo_lock(dir->dfs);
	const struct memo_names *kept;
	bool                     lacks;

	if (memo == NULL)
		return false;
	kept = &memo->names[obj_read_lease_slot(dir->oid) % NAMES_NR];
	lacks = object_is_unchanged(dir, &kept->mark);
	for (uint32_t i = 0; lacks && i < kept->nr; i++)
		lacks = kept->hashes[i] != hash;
	pthread_mutex_unlock(&memo->lock);
	return lacks;
}

/** An append that spreads a file to other targets is more than one change. So the next one asks them, and gets their leases. */
void
read_memo_put_end(const dfs_t *dfs, const struct read_mark *mark, uint64_t end)
{
	struct read_memo *memo = memo_lock(dfs);

	if (memo == NULL)
		return;
	memo->ends[obj_read_lease_slot(mark->oid) % END_NR] =
		(struct memo_end){{mark->oid, mark->ticket, mark->change_nr + 1}, end};
	pthread_mutex_unlock(&memo->lock);
}

uint64_t
read_memo_get_end(const dfs_obj_t *file)
{
	struct read_memo *memo = memo_lock(file->dfs);
	struct memo_end   kept;

	if (memo == NULL)
		return CLIENT_ARRAY_END_UNKNOWN;
	kept = memo->ends[obj_read_lease_slot(file->oid) % END_NR];
	pthread_mutex_unlock(&memo->lock);
	return object_is_unchanged(file, &kept.mark) ? kept.end : CLIENT_ARRAY_END_UNKNOWN;
}
