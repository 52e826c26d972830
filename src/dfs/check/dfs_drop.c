/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Nobody knows the keys in a lost range, so only a punch of the whole object ends that range. The readable keys wait meanwhile in
 * another object, the *shelter*:
 *
 *  1. Each key that any replica can read is copied to the shelter, and is read back. The object's targets must have space for it.
 *  2. The superblock gets a mark that names the object, and that makes mounts fail.
 *  3. The object is punched. The keys are copied back, and are read back.
 *  4. The mark allows mounts again, and the shelter is removed. Until a relink has ended, no check deletes files without a name.
 *
 * A run that finds the mark of step 2 continues with step 3. The file system then lacks some keys, as after an accepted loss.
 * The rest of the check repairs that. The static functions return a DER, because EIO would not tell lost keys from other errors.
 */
#include "dfs/check/dfs_drop.h"

#include <daos/dfs_lib_int.h>
#include <daos_damage.h>
#include <endian.h>
#include <inttypes.h>
#include <stdio.h>

#include "base/grow.h"
#include "client/client_array.h"
#include "client/client_layout.h"
#include "client/client_reader.h"
#include "dfs/dfs_feature.h"
#include "object/client/obj_client.h"
#include "placement/pl_class.h"

#define MARK_AKEY "DFS_REWRITE"

/* Upper estimates of what a target stores beside the keys and values. */
#define KEY_BYTES          320u
#define EXTENT_BYTES       128u
#define BLOCK_BYTES        4096u
#define META_RESERVE_BYTES (1u << 20) /* that a target keeps, whatever the pool's property says */

/** What the copy takes in one replica. */
struct cost {
	uint64_t data_thresh, reserve_pct; /**< of the pool */
	uint64_t bytes[DAOS_MEDIA_MAX];
};

struct rewrite {
	daos_obj_id_t     oid, shelter_oid;
	daos_handle_t     super, object, shelter; /**< these handles follow no split */
	daos_handle_t     remains;                /**< the object, for lists with gaps */
	struct obj_reader reader;
	daos_handle_t     to;       /**< gets the values that are read */
	uint64_t          value_nr; /**< that were written */
	uint64_t          dkey_nr;  /**< in the shelter */
	struct cost       cost;
	bool              has_protected_objects; /**< of S3, with a key or a retention in an extended attribute */
};

static daos_key_t
key_of(const char *text)
{
	return (daos_key_t){(char *)text, strlen(text), strlen(text)};
}

static bool
is_lost(int rc)
{
	return rc == -DER_IO || rc == -DER_CSUM;
}

static int
errno_of(int rc)
{
	if (rc == -DER_ALREADY) /* of loss_confirm() */
		return EIO;
	return rc == -DER_RF ? EHOSTDOWN : daos_der2errno(rc);
}

/* ---- the mark ---- */

enum mark_state { MARK_NONE, MARK_REWRITING, MARK_RELINK_DUE };

/** As it is stored, in little endian. MARK_REWRITING is a bit of the layout, so that earlier releases refuse to mount too. */
struct mark {
	uint16_t layout;
	struct {
		uint8_t  oid[DFS_OID_BYTES]; /**< nil: MARK_NONE */
		uint64_t dkey_nr;
	} object;
};

enum mark_access { MARK_FETCH, MARK_UPDATE };

static int
mark_transfer(daos_handle_t super, enum mark_access access, struct mark *mark)
{
	daos_key_t  dkey = key_of(DFS_SB_DKEY);
	d_iov_t     iovs[2];
	d_sg_list_t sgls[2];
	daos_iod_t  iods[2] = {{.iod_name = key_of(DFS_LAYOUT_AKEY)}, {.iod_name = key_of(MARK_AKEY)}};

	d_iov_set(&iovs[0], &mark->layout, sizeof(mark->layout));
	d_iov_set(&iovs[1], &mark->object, sizeof(mark->object));
	for (unsigned i = 0; i < ARRAY_NR(iods); i++) {
		iods[i].iod_type = DAOS_IOD_SINGLE;
		iods[i].iod_size = iovs[i].iov_len;
		iods[i].iod_nr = 1;
		sgls[i] = (d_sg_list_t){.sg_nr = 1, .sg_iovs = &iovs[i]};
	}
	if (access == MARK_UPDATE)
		return daos_obj_update(super, DAOS_TX_NONE, 0, &dkey, ARRAY_NR(iods), iods, sgls, NULL);
	return daos_obj_fetch(super, DAOS_TX_NONE, 0, &dkey, ARRAY_NR(iods), iods, sgls, NULL, NULL);
}

/** Sets the object and the number of dkeys of @r. */
static int
mark_get(struct rewrite *r, enum mark_state *ret_state)
{
	struct mark mark = {0};
	int         rc = mark_transfer(r->super, MARK_FETCH, &mark);

	r->oid = dfs_oid_decode(mark.object.oid);
	r->dkey_nr = le64toh(mark.object.dkey_nr);
	if (le16toh(mark.layout) & DFS_FEATURE_IN_REPAIR)
		*ret_state = MARK_REWRITING;
	else
		*ret_state = daos_obj_id_is_nil(r->oid) ? MARK_NONE : MARK_RELINK_DUE;
	return rc;
}

static int
mark_set(const struct rewrite *r, enum mark_state state)
{
	struct mark mark = {0};
	int         rc = mark_transfer(r->super, MARK_FETCH, &mark);
	unsigned    layout = le16toh(mark.layout) & ~(unsigned)DFS_FEATURE_IN_REPAIR;

	mark.layout = htole16((uint16_t)(state == MARK_REWRITING ? layout | DFS_FEATURE_IN_REPAIR : layout));
	dfs_oid_encode(state == MARK_NONE ? DAOS_OBJ_NIL : r->oid, mark.object.oid);
	mark.object.dkey_nr = htole64(r->dkey_nr);
	return rc != 0 ? rc : mark_transfer(r->super, MARK_UPDATE, &mark);
}

int
dfs_drop_check_relinked(dfs_t *dfs)
{
	enum mark_state state;
	int             rc = mark_get(&(struct rewrite){.super = dfs->super_oh}, &state);

	if (rc != 0 || state == MARK_NONE)
		return daos_der2errno(rc);
	printf("DFS checker: a repair has not ended, so files may still lack their names; run the check with the flag drop-lost\n");
	return EUCLEAN;
}

int
dfs_drop_note_relinked(dfs_t *dfs)
{
	struct rewrite  r = {.super = dfs->super_oh};
	enum mark_state state;
	int             rc = mark_get(&r, &state);

	return daos_der2errno(rc == 0 && state == MARK_RELINK_DUE ? mark_set(&r, MARK_NONE) : rc);
}

/* ---- space ---- */

static int
cost_begin(struct cost *cost, daos_handle_t poh)
{
	struct daos_prop_entry entries[] = {{.dpe_type = DAOS_PROP_PO_DATA_THRESH}, {.dpe_type = DAOS_PROP_PO_SPACE_RB}};
	int rc = daos_pool_query(poh, NULL, NULL, &(daos_prop_t){.dpp_nr = ARRAY_NR(entries), .dpp_entries = entries}, NULL);

	*cost = (struct cost){.data_thresh = entries[0].dpe_val, .reserve_pct = entries[1].dpe_val};
	return rc;
}

/** Each value counts with both its keys twice, because the index of changes stores them too. */
static void
cost_add(struct cost *cost, const daos_key_t *dkey, const daos_iod_t *iod, size_t bytes)
{
	cost->bytes[DAOS_MEDIA_SCM] += KEY_BYTES + 2 * (dkey->iov_len + iod->iod_name.iov_len) + iod->iod_nr * EXTENT_BYTES;
	if (bytes >= cost->data_thresh)
		cost->bytes[DAOS_MEDIA_NVME] += align_up(bytes, (size_t)BLOCK_BYTES);
	else
		cost->bytes[DAOS_MEDIA_SCM] += bytes + bytes / 4; /* the heap rounds sizes up */
}

static uint32_t
replicas_on(const struct pl_layout *layout, uint32_t tgt_id)
{
	uint32_t nr = 0;

	for (uint32_t i = 0; i < layout->shard_nr; i++)
		nr += layout->shards[i].keeps && layout->shards[i].tgt_id == tgt_id;
	return nr;
}

/** Of several groups, one may get twice its share. NOSPACE */
static int
target_check_space(const struct cost *cost, daos_handle_t poh, const struct pl_layout *layout, const struct pl_shard *shard)
{
	uint32_t           replica_nr = replicas_on(layout, shard->tgt_id);
	uint64_t           need[DAOS_MEDIA_MAX];
	daos_target_info_t info;
	int                rc = daos_pool_query_target(poh, shard->tgt_idx, shard->rank, &info, NULL);

	if (rc != 0)
		return rc;
	for (unsigned m = 0; m < DAOS_MEDIA_MAX; m++)
		need[m] = MIN_OF(cost->bytes[m], 2 * cost->bytes[m] * replica_nr / layout->grp_nr);
	if (info.ta_space.s_total[DAOS_MEDIA_NVME] == 0) {
		need[DAOS_MEDIA_SCM] += need[DAOS_MEDIA_NVME];
		need[DAOS_MEDIA_NVME] = 0;
	}
	for (unsigned m = 0; m < DAOS_MEDIA_MAX; m++) {
		uint64_t reserve = info.ta_space.s_total[m] / 100 * cost->reserve_pct;
		uint64_t wanted = need[m] + MAX_OF(reserve, m == DAOS_MEDIA_SCM ? META_RESERVE_BYTES : 0);

		if (need[m] == 0 || wanted <= info.ta_space.s_free[m])
			continue;
		printf("DFS checker: target %u of rank %u needs %" PRIu64 " kB more free %s space; the object is unchanged\n",
		       shard->tgt_idx, shard->rank, (wanted - info.ta_space.s_free[m]) / 1000 + 1,
		       m == DAOS_MEDIA_SCM ? "metadata" : "data");
		return -DER_NOSPACE;
	}
	return 0;
}

/** The punch may free nothing, because of a snapshot or a history. NOSPACE */
static int
space_check(const struct rewrite *r, const dfs_t *dfs)
{
	struct pl_layout *layout;
	int               rc = client_obj_layout(dfs->coh, r->oid, &layout);

	if (rc != 0)
		return rc;
	for (uint32_t i = 0; rc == 0 && i < layout->shard_nr; i++)
		if (layout->shards[i].keeps)
			rc = target_check_space(&r->cost, dfs->poh, layout, &layout->shards[i]);
	free(layout);
	return rc;
}

/* ---- copying ---- */

static int
value_put(void *arg, daos_key_t *dkey, daos_iod_t *iod, void *data, size_t bytes)
{
	struct rewrite *r = arg;
	d_sg_list_t     sgl = {.sg_nr = 1, .sg_iovs = &(d_iov_t){data, bytes, bytes}};
	int             rc = daos_obj_update(r->to, DAOS_TX_NONE, 0, dkey, 1, iod, &sgl, NULL);

	r->value_nr++;
	cost_add(&r->cost, dkey, iod, bytes);
	return is_lost(rc) ? -DER_UNREACH : rc; /* The callers would take a failed write for a lost key, and drop that. */
}

static int
value_ignore(void *arg, daos_key_t *dkey, daos_iod_t *iod, void *data, size_t bytes)
{
	return 0;
}

static int
key_count(void *nr, daos_key_t *key, const daos_key_desc_t *kd)
{
	++*(uint64_t *)nr;
	return 0;
}

/** MISMATCH: the object does not have @dkey_nr dkeys */
static int
copy_verify(daos_handle_t oh, uint64_t dkey_nr)
{
	struct obj_reader reader = {.oh = oh, .put = value_ignore};
	uint64_t          nr = 0;
	int               rc = obj_read_all(&reader) ?: obj_each_key(oh, DAOS_TX_NONE, NULL, key_count, &nr);

	free(reader.buf);
	return rc == 0 && nr != dkey_nr ? -DER_MISMATCH : rc;
}

static int
akey_save(void *arg, daos_key_t *akey, const daos_key_desc_t *kd)
{
	struct rewrite *r = arg;
	int             rc = obj_read_akey(&r->reader, r->reader.dkey, akey);

	return is_lost(rc) ? 0 : rc;
}

/** A lost ACL may have denied what the mode allows. */
static int
mode_restrict(daos_handle_t oh, const char *name)
{
	struct dfs_entry entry;
	int              rc = dfs_entry_fetch(oh, name, false, &entry);

	if (rc != 0 || !dfs_entry_has_acl(&entry))
		return daos_errno2der(rc);
	printf("DFS checker: \"%s\" had an ACL; only its owner has access now\n", name);
	entry.mode &= ~(mode_t)(S_IRWXG | S_IRWXO);
	return daos_errno2der(dfs_entry_change(oh, name, DFS_FIELD(MODE), &entry));
}

/** An entry that has lost only extended attributes stays. Returns NONEXIST for any other dkey. */
static int
damaged_dkey_save(struct rewrite *r, daos_key_t *dkey)
{
	daos_key_t needed[] = {key_of(DFS_INODE_AKEY), key_of(DFS_POINTER_AKEY), key_of(DFS_SLINK_AKEY)};
	daos_key_t of_s3 = key_of(DFS_XATTR_PREFIX "user.s3");
	char       name[DFS_MAX_NAME + 1];
	int        rc = 0;

	snprintf(name, sizeof(name), "%.*s", (int)dkey->iov_len, (const char *)dkey->iov_buf);
	r->value_nr = 0;
	for (unsigned i = 0; rc == 0 && i < ARRAY_NR(needed); i++)
		rc = obj_read_akey(&r->reader, dkey, &needed[i]);
	if (rc == 0 && r->value_nr > 0 && r->has_protected_objects) /* Without this, a gateway would serve ciphertext. */
		rc = obj_read_akey(&r->reader, dkey, &of_s3);
	if (is_lost(rc) || (rc == 0 && r->value_nr == 0)) {
		if (dkey->iov_len <= DFS_MAX_NAME)
			printf("DFS checker: dropping the lost entry \"%s\"\n", name);
		return daos_obj_punch_dkeys(r->shelter, DAOS_TX_NONE, 0, 1, dkey, NULL) ?: -DER_NONEXIST;
	}
	if (rc != 0)
		return rc;
	printf("DFS checker: \"%s\" has lost extended attributes\n", name);
	return obj_each_key(r->remains, DAOS_TX_NONE, dkey, akey_save, r) ?: mode_restrict(r->shelter, name);
}

/** The values come from whichever replica has them. */
static int
dkey_save(void *arg, daos_key_t *dkey, const daos_key_desc_t *kd)
{
	struct rewrite *r = arg;
	uint64_t        saved_nr = 0;
	int             rc = obj_each_key(r->shelter, DAOS_TX_NONE, dkey, key_count, &saved_nr);

	if (rc != 0 || saved_nr > 0)
		return rc;
	r->value_nr = 0;
	rc = obj_read_dkey(&r->reader, dkey);
	if (is_lost(rc))
		rc = damaged_dkey_save(r, dkey);
	r->dkey_nr += rc == 0 && r->value_nr > 0;
	return rc == -DER_NONEXIST ? 0 : rc;
}

/** Lists the dkeys of each replica, and so fails if one does not answer. That needs a fixed epoch. */
static int
replicas_list(daos_handle_t coh, daos_obj_id_t oid, uint32_t replica_nr, typeof(key_count) *cb, void *arg)
{
	daos_epoch_t  epoch = 0;
	daos_handle_t oh;
	int           rc = daos_obj_open(coh, oid, DAOS_OO_RO, &oh, NULL);

	if (rc != 0)
		return rc;
	rc = daos_obj_salvage(oh) ?: daos_cont_create_snap(coh, &epoch, NULL, NULL);
	for (uint32_t i = 0; rc == 0 && i < MIN_OF(replica_nr, DC_OBJ_MEMBER_MAX); i++)
		rc = dc_obj_look_at(client_current(), oh, i, epoch) ?: obj_each_key(oh, DAOS_TX_NONE, NULL, cb, arg);
	if (epoch != 0)
		(void)daos_cont_destroy_snap(coh, (daos_epoch_range_t){epoch, epoch}, NULL);
	(void)daos_obj_close(oh, NULL);
	return rc;
}

/** Replicas can lack different keys until they have filled each other's ranges. So each is listed. */
static int
shelter_fill(struct rewrite *r, daos_handle_t coh, uint32_t replica_nr)
{
	r->reader.oh = r->object;
	r->to = r->shelter;
	return daos_obj_punch(r->shelter, DAOS_TX_NONE, 0, NULL)
		       ?: replicas_list(coh, r->oid, replica_nr, dkey_save, r) ?: copy_verify(r->shelter, r->dkey_nr);
}

/** Step 4, unless step 3 has failed with @rc. */
static int
refill_end(const struct rewrite *r, int rc)
{
	if (rc == 0)
		rc = mark_set(r, MARK_RELINK_DUE);
	if (rc != 0)
		printf("DFS checker: the container cannot be mounted until the flag drop-lost completes this repair\n");
	return rc != 0 ? rc : daos_obj_punch(r->shelter, DAOS_TX_NONE, 0, NULL);
}

/** Steps 3 and 4. The shelter has been read whole. */
static int
object_refill(struct rewrite *r)
{
	int rc = daos_obj_punch(r->object, DAOS_TX_NONE, 0, NULL);

	r->reader.oh = r->shelter;
	r->to = r->object;
	if (rc == 0)
		rc = obj_read_all(&r->reader) ?: copy_verify(r->object, r->dkey_nr);
	return refill_end(r, rc);
}

/* ---- one object ---- */

/** The shelter has a type that no check takes for a directory without a name. Call rewrite_close() after an error too. */
static int
rewrite_open(struct rewrite *r, daos_handle_t coh)
{
	daos_obj_id_t shelter = {.hi = DFS_OID_HI_SHELTER};
	int           rc;

	pl_oid_set(&shelter, DAOS_OT_AKEY_LEXICAL, daos_obj_id2class(r->oid)); /* in a copy, the class may be wider than the pool */
	r->shelter_oid = shelter;
	r->reader = (struct obj_reader){.put = value_put, .arg = r};
	rc = daos_obj_open(coh, shelter, DAOS_OO_RW, &r->shelter, NULL);
	if (rc == 0)
		rc = daos_obj_open(coh, r->oid, DAOS_OO_RW, &r->object, NULL);
	if (rc == 0)
		rc = daos_obj_open(coh, r->oid, DAOS_OO_RO, &r->remains, NULL) ?: daos_obj_salvage(r->remains);
	return rc;
}

static void
rewrite_close(struct rewrite *r)
{
	const daos_handle_t handles[] = {r->shelter, r->object, r->remains};

	for (unsigned i = 0; i < ARRAY_NR(handles); i++)
		if (daos_handle_is_valid(handles[i]))
			(void)daos_obj_close(handles[i], NULL);
	free(r->reader.buf);
}

/** Uses the newest pool map. RF: a replica is out of service, or is still being filled */
static int
replicas_count(daos_handle_t poh, daos_handle_t coh, daos_obj_id_t oid, uint32_t *ret_nr, uint32_t *ret_version)
{
	struct pl_layout *layout;
	int rc = daos_pool_query(poh, NULL, &(daos_pool_info_t){0}, NULL, NULL) ?: client_obj_layout(coh, oid, &layout);

	if (rc != 0)
		return rc;
	for (uint32_t i = 0; i < layout->shard_nr; i++)
		if (layout->shards[i].keeps && !pl_shard_is_full(layout, &layout->shards[i]))
			rc = -DER_RF;
	*ret_nr = layout->copy_nr;
	*ret_version = layout->map_version;
	free(layout);
	return rc;
}

/** EXIST: the two are the same */
static int
object_match(daos_obj_id_t oid, void *wanted)
{
	return dfs_same_oid(oid, *(const daos_obj_id_t *)wanted) ? -DER_EXIST : 0;
}

/**
 * Any other I/O error may pass. The pool map does not show a replica that has only just stopped, so each one must answer.
 * ALREADY: @oid has no recorded damage that makes a read fail | RF: a replica is absent
 */
static int
loss_confirm(daos_handle_t poh, daos_handle_t coh, daos_obj_id_t oid)
{
	uint32_t replica_nr = 0, version = 0, version_after = 0;
	int      rc = replicas_count(poh, coh, oid, &replica_nr, &version);

	if (rc == 0)
		rc = replicas_list(coh, oid, replica_nr, key_count, &(uint64_t){0});
	if (rc == 0)
		rc = daos_cont_list_unreadable(coh, object_match, &oid) ?: -DER_ALREADY;
	if (rc == -DER_EXIST)
		rc = replicas_count(poh, coh, oid, &replica_nr, &version_after);
	return rc == 0 && version_after != version ? -DER_RF : rc;
}

static int
rewrite_run(struct rewrite *r, const dfs_t *dfs)
{
	uint32_t replica_nr = 0, version = 0, version_after = 0;
	int      rc = replicas_count(dfs->poh, dfs->coh, r->oid, &replica_nr, &version);

	if (rc != 0)
		return rc;
	D_ASSERT(replica_nr > 0);
	r->has_protected_objects =
		dfs_has_feature(dfs, DFS_FEATURE_OBJECT_LOCK) || dfs_has_feature(dfs, DFS_FEATURE_ENCRYPTED_OBJECTS);
	rc = cost_begin(&r->cost, dfs->poh) ?: shelter_fill(r, dfs->coh, replica_nr) ?: space_check(r, dfs);
	if (rc == 0)
		rc = replicas_count(dfs->poh, dfs->coh, r->oid, &replica_nr, &version_after);
	if (rc == 0 && version_after != version) /* A read may have failed only because its replica was absent. */
		rc = -DER_RF;
	if (rc == 0)
		return mark_set(r, MARK_REWRITING) ?: object_refill(r);
	(void)daos_obj_punch(r->shelter, DAOS_TX_NONE, 0, NULL);
	return rc;
}

int
dfs_drop_lost_of(dfs_t *dfs, daos_obj_id_t oid)
{
	struct rewrite r = {.oid = oid, .super = dfs->super_oh};
	int            rc = rewrite_open(&r, dfs->coh) ?: rewrite_run(&r, dfs);

	rewrite_close(&r);
	dc_cont_forget_splits(client_current(), dfs->coh); /* A split map may have been dropped. */
	return errno_of(rc);
}

static int
dkey_return(void *arg, daos_key_t *dkey, const daos_key_desc_t *kd)
{
	struct rewrite *r = arg;
	int             rc = obj_read_dkey(&r->reader, dkey);

	return is_lost(rc) ? 0 : rc;
}

/** The shelter has lost keys since the interruption. The object may still have them, so it is not punched. */
static int
object_complete(struct rewrite *r)
{
	int rc = daos_obj_salvage(r->shelter);

	printf("DFS checker: the copy of object %" PRIu64 ".%" PRIu64 " is damaged; its remaining keys return\n", r->oid.hi,
	       r->oid.lo);
	r->reader.oh = r->shelter;
	r->to = r->object;
	return rc ?: refill_end(r, obj_each_key(r->shelter, DAOS_TX_NONE, NULL, dkey_return, r));
}

static int
rewrite_resume(struct rewrite *r, daos_handle_t poh, daos_handle_t coh)
{
	enum mark_state state;
	int             rc = mark_get(r, &state);

	if (rc != 0 || state != MARK_REWRITING)
		return rc;
	rc = rewrite_open(r, coh) ?: copy_verify(r->shelter, r->dkey_nr);
	if (rc == 0)
		rc = object_refill(r);
	else if (rc == -DER_MISMATCH)
		rc = object_complete(r);
	else if (is_lost(rc))
		rc = loss_confirm(poh, coh, r->shelter_oid) ?: object_complete(r);
	rewrite_close(r);
	return rc;
}

int
dfs_drop_resume(daos_handle_t poh, daos_handle_t coh)
{
	struct daos_prop_co_roots roots;
	struct rewrite            r = {0};
	int                       rc = dfs_roots_query(coh, &roots);

	if (rc == 0)
		rc = daos_der2errno(daos_obj_open(coh, roots.cr_oids[0], DAOS_OO_RW, &r.super, NULL));
	if (rc != 0)
		return rc;
	rc = rewrite_resume(&r, poh, coh);
	(void)daos_obj_close(r.super, NULL);
	return errno_of(rc);
}

/* ---- all objects ---- */

struct damaged_objects {
	daos_obj_id_t *v;
	size_t         nr, capacity;
};

static int
damaged_add(daos_obj_id_t oid, void *arg)
{
	struct damaged_objects *list = arg;

	if (daos_obj_id2type(oid) != DAOS_OT_MULTI_HASHED && daos_obj_id2type(oid) != DAOS_OT_DKEY_LEXICAL)
		return 0;
	for (size_t i = 0; i < list->nr; i++)
		if (dfs_same_oid(list->v[i], oid))
			return 0;
	if (LIST_MAKE_ROOM(list) != 0)
		return -DER_NOMEM;
	list->v[list->nr++] = oid;
	return 0;
}

/** Only damage that the engines have recorded counts, because any other I/O error may pass. */
int
dfs_drop_lost(dfs_t *dfs)
{
	struct damaged_objects list = {0};
	int                    rc = daos_cont_list_unreadable(dfs->coh, damaged_add, &list);

	rc = rc == -DER_TRUNC ? 0 : daos_der2errno(rc);
	for (size_t i = 0; rc == 0 && i < list.nr; i++) {
		if (dfs_same_oid(list.v[i], dfs->super_oid)) /* It holds the mark. */
			continue;
		printf("DFS checker: rewriting object %" PRIu64 ".%" PRIu64 " without its lost keys\n", list.v[i].hi, list.v[i].lo);
		rc = dfs_drop_lost_of(dfs, list.v[i]);
	}
	free(list.v);
	return rc;
}

/* ---- files ---- */

int
dfs_remove_sizeless(dfs_t *dfs, dfs_obj_t *parent, const char *name)
{
	struct dfs_entry entry;
	int              rc = dfs_parent_check(dfs, &parent) ?: dfs_name_check(name);

	if (rc == 0)
		rc = dfs_name_find(parent, name, false, &entry);
	if (rc != 0)
		return rc;
	rc = S_ISREG(entry.mode) ? dfs_entry_stat(dfs, &entry, DAOS_HDL_INVAL, &(struct stat){0}) : 0;
	if (rc != EIO)
		return rc ?: EALREADY;
	rc = loss_confirm(dfs->poh, dfs->coh, entry.oid);
	if ((rc == 0 || rc == -DER_ALREADY) && client_array_is_head(entry.oid)) {
		int tail_rc = loss_confirm(dfs->poh, dfs->coh, client_array_tail_of(entry.oid));

		rc = tail_rc == -DER_ALREADY ? rc : tail_rc;
	}
	return rc == 0 ? dfs_remove(dfs, parent, name, false, NULL) : errno_of(rc);
}
