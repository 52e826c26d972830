/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Making and unmaking the shards of a pool on an engine; on xstream 0.
 *
 * Whoever asked for shards may be gone, and another has asked to destroy what there is. An engine that stood still meanwhile
 * gets both requests at once, in any order. Nobody will ask a second time, so:
 *  1. Shards of one pool are made and unmade in turns.
 *  2. A request to make them that was sent before one to destroy them is refused. A later one may use the UUID again.
 *  3. Shards are made only where there are none. The clean-up after a failure or a crash therefore erases only new ones.
 */
#define D_LOGFAC LOG_FAC_POOL
#include <daos_errno.h>
#include "base/log.h"
#include "bio/bio_fault.h"
#include "pool/pool_internal.h"

MAY_YIELD int
pool_shard_create(const struct vos_store *on, const uuid_t pool, const struct vos_pool_size *size)
{
	struct vos_store *own = &dss_self()->dx_store, store = *own;

	if (own->wal == NULL) /* volatile: the store itself keeps it */
		return vos_pool_create(own, pool, size);
	store.wal = on->wal;
	store.meta = on->meta;
	store.data = on->data;
	return vos_pool_create(&store, pool, size);
}

struct tgts_make {
	const unsigned char        *uuid;
	uint32_t                    tgt_nr;
	const struct vos_pool_size *size;
	struct vos_store           *stores; /* [tgt_nr] the devices that were chosen */
	bool                       *made;   /* [targets of the engine] by this call */
};

/** Errors: EXIST some device has a shard of the pool for this target, even one that does not open */
static int
check_on(void *arg, uint32_t tgt)
{
	const struct tgts_make *make = arg;
	const struct vos_store *store = &dss_self()->dx_store;
	struct bio_blob_id      id = {.tgt = store->tgt, .role = BIO_ROLE_META};
	struct bio_dev         *dev;

	uuid_copy(id.pool, make->uuid);
	dev = vos_store_dev(store, &id);
	return dev != NULL && bio_blob_exists(dev, &id) ? -DER_EXIST : 0;
}

MAY_YIELD static int
make_on(void *arg, uint32_t tgt)
{
	struct tgts_make *make = arg;
	int               rc;

	if (tgt >= make->tgt_nr)
		return 0;
	rc = pool_shard_create(&make->stores[tgt], make->uuid, make->size);
	make->made[tgt] = rc == 0;
	return rc;
}

MAY_YIELD static int
unmake_on(void *arg, uint32_t tgt)
{
	struct tgts_make *make = arg;
	int               rc;

	if (make->made != NULL && !make->made[tgt])
		return 0;
	rc = vos_pool_destroy(&dss_self()->dx_store, make->uuid);
	return rc == -DER_NONEXIST ? 0 : rc;
}

/**
 * While shards are being made, a small blob on each of their devices says so. Should the engine end meanwhile, its next start takes
 * away what there is: later nobody could tell pieces that never were whole from damaged shards. No pool starts beside its mark, so
 * a blob on a marked device has never served. One on another device may have, while the marked devices were absent.
 *
 * A faulty device keeps its mark, and the pool stays closed on this engine. No shards are made elsewhere meanwhile, because the
 * device may have blobs of the same names, which could take their place when it works again.
 */
struct mark {
	struct bio_dev    *dev;
	struct bio_blob_id id;
};

static struct mark
mark_of(const uuid_t uuid, struct bio_dev *dev)
{
	struct mark mark = {.dev = dev, .id = {.tgt = BIO_TGT_SYS, .role = POOL_MAKING_ROLE}};

	uuid_copy(mark.id.pool, uuid);
	return mark;
}

static int
mark_create(void *arg)
{
	struct mark *mark = arg;

	return bio_blob_create(mark->dev, &mark->id, BIO_CLUSTER_BYTES);
}

static int
mark_destroy(void *arg)
{
	struct mark *mark = arg;

	return bio_blob_destroy(mark->dev, &mark->id);
}

static int
mark_forget(void *arg)
{
	struct mark *mark = arg;

	bio_blob_forget(mark->dev, &mark->id);
	return 0;
}

/** The last space of a device is for the pool. */
static bool
gets_mark(const struct tgts_make *make, struct bio_dev *dev)
{
	struct vos_pool_size space;
	struct bio_dev_space left;
	uint64_t             bytes = 0;

	vos_pool_space(make->size, &space);
	for (const struct vos_store *on = make->stores; on < make->stores + make->tgt_nr; on++)
		bytes += (on->wal == dev) * space.wal_bytes + (on->meta == dev) * space.meta_bytes +
			 (on->data == dev) * space.data_bytes;
	bio_dev_space(dev, &left);
	return (bytes > 0 || dev == dss_self()->dx_store.meta) && bytes + BIO_CLUSTER_BYTES <= left.free_bytes;
}

MAY_YIELD static int
marks_set(const struct tgts_make *make)
{
	const struct vos_store *own = &dss_self()->dx_store;
	int                     rc = 0;

	D_ASSERT_SYS_XS();
	for (uint32_t i = 0; own->meta != NULL && i < own->dev_nr && (rc == 0 || rc == -DER_NOSPACE); i++) {
		struct mark mark = mark_of(make->uuid, own->devs[i]);

		rc = gets_mark(make, mark.dev) ? ult_offload(mark_create, &mark) : 0;
	}
	return rc == -DER_NOSPACE ? 0 : rc;
}

MAY_YIELD static int
marks_clear(const uuid_t uuid)
{
	const struct vos_store *own = &dss_self()->dx_store;
	int                     rc = 0;

	D_ASSERT_SYS_XS();
	for (uint32_t i = 0; i < own->dev_nr; i++) {
		struct mark mark = mark_of(uuid, own->devs[i]);
		int         dev_rc = bio_blob_exists(mark.dev, &mark.id) ? ult_offload(mark_destroy, &mark) : 0;

		rc = rc ?: dev_rc;
	}
	return rc;
}

bool
pool_is_marked(const uuid_t uuid)
{
	const struct vos_store *own = &dss_self()->dx_store;

	for (uint32_t i = 0; i < own->dev_nr; i++) {
		struct mark mark = mark_of(uuid, own->devs[i]);

		if (bio_blob_exists(mark.dev, &mark.id))
			return true;
	}
	return false;
}

/** The marks go last. Errors: NVME_IO a faulty device keeps a part */
MAY_YIELD static int
unmake_all(struct engine *eng, const uuid_t uuid)
{
	int rc = dss_tgt_collective(eng, unmake_on, &(struct tgts_make){.uuid = uuid});

	return rc != 0 ? rc : marks_clear(uuid);
}

/** The blobs of shards, on devices with the mark and on others. */
struct census {
	uint32_t marked_nr, other_nr;
};

static void
census_add(struct census *census, const uuid_t uuid, uint32_t tgt)
{
	static const uint32_t   roles[] = {BIO_ROLE_WAL, BIO_ROLE_META, BIO_ROLE_DATA};
	const struct vos_store *own = &dss_self()->dx_store;

	for (uint32_t i = 0; i < own->dev_nr; i++) {
		struct mark        mark = mark_of(uuid, own->devs[i]);
		struct bio_blob_id id = mark.id;
		uint32_t          *nr = bio_blob_exists(mark.dev, &mark.id) ? &census->marked_nr : &census->other_nr;

		id.tgt = tgt;
		for (size_t k = 0; k < ARRAY_NR(roles); k++) {
			id.role = roles[k];
			*nr += bio_blob_exists(mark.dev, &id);
		}
	}
}

/** Errors: BUSY the shard has a container, or it does not open and may have one */
MAY_YIELD static int
check_unused_on(void *uuid, uint32_t tgt)
{
	struct vos_pool_info info;
	struct vos_pool     *shard;
	struct census        census = {0};

	census_add(&census, uuid, tgt);
	if (vos_pool_open(&dss_self()->dx_store, uuid, &shard) != 0)
		return census.other_nr == 0 ? 0 : -DER_BUSY;
	vos_pool_query(shard, &info);
	vos_pool_close(shard);
	return info.cont_nr > 0 ? -DER_BUSY : 0;
}

/** An earlier attempt has left marks, because a device was faulty. That device may have been replaced or removed since. */
MAY_YIELD static int
remains_remove(struct engine *eng, const uuid_t uuid)
{
	int rc;

	if (!pool_module_of(eng)->set_up || !pool_is_marked(uuid))
		return 0;
	rc = dss_tgt_collective(eng, check_unused_on, (void *)uuid);
	if (rc == -DER_BUSY)
		return -DER_EXIST;
	return rc != 0 ? rc : unmake_all(eng, uuid);
}

static void
make_fini(struct tgts_make *make)
{
	free(make->made);
	free(make->stores);
}

static int
make_init(struct engine *eng, struct tgts_make *make)
{
	struct vos_pool_size space;

	make->made = calloc(dss_tgt_nr(eng), sizeof(*make->made));
	make->stores = calloc(make->tgt_nr, sizeof(*make->stores));
	vos_pool_space(make->size, &space);
	return make->made == NULL || make->stores == NULL ? -DER_NOMEM
							  : dss_stores_choose(eng, make->tgt_nr, NULL, &space, make->stores);
}

MAY_YIELD static int
make_all(struct engine *eng, const uuid_t uuid, uint32_t tgt_nr, const struct vos_pool_size *size)
{
	struct tgts_make make = {.uuid = uuid, .tgt_nr = tgt_nr, .size = size};
	int              rc, undo;

	if (tgt_nr == 0 || tgt_nr > dss_tgt_nr(eng))
		return -DER_INVAL;
	rc = remains_remove(eng, uuid);
	if (rc == 0)
		rc = dss_tgt_collective(eng, check_on, &make);
	if (rc == 0)
		rc = make_init(eng, &make);
	if (rc != 0) {
		make_fini(&make);
		return rc;
	}
	rc = marks_set(&make);
	if (rc == 0)
		rc = dss_tgt_collective(eng, make_on, &make);
	if (rc == 0)
		rc = marks_clear(uuid);
	if (rc == 0)
		rc = pool_start_created(eng, uuid, tgt_nr);
	if (rc != 0) {
		undo = dss_tgt_collective(eng, unmake_on, &make);
		if (undo == 0)
			undo = marks_clear(uuid);
		if (undo != 0)
			D_ERROR("pool " DF_UUID ": shards of a failed creation remain: " DF_RC, DP_UUID(uuid), DP_RC(undo));
	}
	make_fini(&make);
	return rc;
}

static struct ult_mutex *
turn_of(struct pool_module *pm, const uuid_t uuid)
{
	return &pm->making[uuid[0] % ARRAY_NR(pm->making)];
}

static bool
destroyed_since(const struct pool_module *pm, const uuid_t uuid, uint64_t hlc)
{
	for (size_t i = 0; i < ARRAY_NR(pm->destroyed); i++)
		if (pm->destroyed[i].sent > hlc && uuid_compare(pm->destroyed[i].uuid, uuid) == 0)
			return true;
	return false;
}

MAY_YIELD int
pool_tgts_create(struct engine *eng, const uuid_t uuid, uint32_t tgt_nr, const struct vos_pool_size *size, uint64_t sent)
{
	struct pool_module *pm = pool_module_of(eng);
	int                 rc;

	D_ASSERT_SYS_XS();
	ult_mutex_lock(turn_of(pm, uuid));
	rc = destroyed_since(pm, uuid, sent) ? -DER_CANCELED : make_all(eng, uuid, tgt_nr, size);
	ult_mutex_unlock(turn_of(pm, uuid));
	return rc;
}

MAY_YIELD int
pool_tgts_destroy(struct engine *eng, const uuid_t uuid, uint64_t sent)
{
	struct pool_module    *pm = pool_module_of(eng);
	struct pool_destroyed *note = &pm->destroyed[pm->destroyed_nr++ % ARRAY_NR(pm->destroyed)];
	int                    rc;

	D_ASSERT_SYS_XS();
	uuid_copy(note->uuid, uuid);
	note->sent = sent;
	ult_mutex_lock(turn_of(pm, uuid));
	pool_stop(eng, uuid);
	rc = unmake_all(eng, uuid);
	ult_mutex_unlock(turn_of(pm, uuid));
	return rc;
}

/** For marks on devices without a blob of the shards. One on a faulty device stays there, and is found idle again. */
MAY_YIELD static int
idle_marks_drop(const uuid_t uuid)
{
	const struct vos_store *own = &dss_self()->dx_store;
	int                     rc = marks_clear(uuid);

	for (uint32_t i = 0; i < own->dev_nr; i++) {
		struct mark mark = mark_of(uuid, own->devs[i]);

		if (bio_dev_is_faulty(mark.dev))
			(void)!ult_offload(mark_forget, &mark);
	}
	return pool_is_marked(uuid) ? rc : 0;
}

MAY_YIELD int
pool_tgts_settle(struct engine *eng, const uuid_t uuid)
{
	struct census census = {0};
	int           rc;

	for (uint32_t tgt = 0; tgt < dss_tgt_nr(eng); tgt++)
		census_add(&census, uuid, tgt);
	/* The write of a mark can fail and still reach the disk. A later attempt has then made these shards without that disk. */
	if (census.marked_nr == 0 && census.other_nr > 0) {
		D_NOTE("pool " DF_UUID ": the mark of unfinished shards is on no disk of its shards, so they stay", DP_UUID(uuid));
		return idle_marks_drop(uuid);
	}
	rc = dss_tgt_collective(eng, check_unused_on, (void *)uuid);
	if (rc == -DER_BUSY) { /* The disks with the mark may have been absent, while the shards on the others have served. */
		D_NOTE("pool " DF_UUID ": its shards are marked as unfinished, but may be in use, so they stay", DP_UUID(uuid));
		return marks_clear(uuid);
	}
	if (rc != 0)
		return rc;
	D_NOTE("pool " DF_UUID ": the engine ended while its shards were being made; what there is of them is removed",
	       DP_UUID(uuid));
	rc = pool_tgts_destroy(eng, uuid, 0);
	if (rc == -DER_NVME_IO)
		D_WARN("pool " DF_UUID ": a faulty disk keeps unfinished shards, so this rank cannot join the pool; replace or "
		       "remove that disk",
		       DP_UUID(uuid));
	return rc == -DER_NVME_IO ? 0 : rc;
}
