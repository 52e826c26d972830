/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The replica of a pool's service moves from a faulty disk to another disk of its engine. The engine tells the service's leader
 * that the replica is lost. The leader removes it from the service, and then asks for a new one.
 *
 * The old replica cannot be erased, and must not vote if its disk returns: it lacks what the new one has promised. So a note in
 * the engine's folder condemns it before the new one is made. If that folder is lost, the rosters tell the two apart.
 */
#define D_LOGFAC LOG_FAC_BIO
#include <daos_errno.h>
#include "base/log.h"
#include "bio/bio_fault.h"
#include "engine/engine_absent.h"
#include "engine/engine_known.h"
#include "engine/engine_roster.h"

static const uint32_t replica_roles[] = {BIO_ROLE_WAL, BIO_ROLE_META};

struct note_name {
	char text[UUID_STR_LEN];
};

static struct note_name
note_of(const uuid_t pool)
{
	struct note_name name;

	uuid_unparse_lower(pool, name.text);
	return name;
}

static struct bio_blob_id
replica_blob(const uuid_t pool, uint32_t role)
{
	struct bio_blob_id id = {.tgt = BIO_TGT_SYS, .role = role};

	uuid_copy(id.pool, pool);
	return id;
}

/* ---- moving ---- */

static bool
has_room(struct bio_dev *dev, uint64_t bytes)
{
	struct bio_dev_space space;

	if (dev == NULL || bio_dev_is_faulty(dev))
		return false;
	bio_dev_space(dev, &space);
	return space.free_bytes >= bytes;
}

bool
dss_replica_can_move(struct engine *eng, const uuid_t pool, const struct vos_pool_size *space, struct vos_store *ret_store)
{
	bool has_shard = false; /* a service makes no replica on a rank that serves nothing */

	for (uint32_t i = 0; i < eng->dev_nr; i++)
		if (eng->devs[i].state == ENGINE_DEV_UNNAMED || eng->devs[i].kind == BIO_RAM) /* no note could name it */
			return false;
	for (uint32_t t = 0; t < eng->tgt_nr; t++)
		has_shard |= dss_has_blob(eng, pool, t, BIO_ROLE_META) && !dss_tgt_is_faulty(eng, pool, t);
	if (!has_shard || dss_stores_choose(eng, 1, NULL, space, ret_store) != 0)
		return false;
	return has_room(ret_store->wal, space->wal_bytes) &&
	       has_room(ret_store->meta, space->meta_bytes + (ret_store->meta == ret_store->wal ? space->wal_bytes : 0));
}

struct vacate {
	struct engine       *eng;
	const unsigned char *pool;
};

static void
roster_note_vacated(const struct engine *eng, const struct bio_dev *dev)
{
	struct bio_roster_df        roster;
	struct bio_roster_entry_df *own;

	engine_roster_read(eng, &roster);
	own = engine_roster_add(&roster, dev);
	for (const struct bio_roster_entry_df *other = roster.of; other < roster.of + roster.nr; other++)
		if (other != own && other->vacated >= own->vacated)
			own->vacated = other->vacated + 1;
	engine_roster_write(eng, &roster);
}

static int
vacate_blocking(void *arg)
{
	const struct vacate *job = arg;

	for (uint32_t i = 0; i < job->eng->dev_nr; i++) {
		struct bio_dev *dev = job->eng->devs[i].dev;

		if (!bio_dev_is_faulty(dev) || !dss_dev_serves(job->eng, i, job->pool, BIO_TGT_SYS))
			continue;
		if (!engine_note_add(job->eng, dev, note_of(job->pool).text))
			return -DER_IO;
		roster_note_vacated(job->eng, dev);
		for (size_t k = 0; k < ARRAY_NR(replica_roles); k++) {
			struct bio_blob_id id = replica_blob(job->pool, replica_roles[k]);

			bio_blob_forget(dev, &id);
		}
	}
	return 0;
}

MAY_YIELD int
dss_replica_vacate(struct engine *eng, const uuid_t pool)
{
	return ult_offload(vacate_blocking, &(struct vacate){eng, pool});
}

/* ---- a disk that has returned ---- */

struct search {
	const struct engine *eng;
	struct bio_roster_df roster;
	struct bio_dev      *dev;
	struct bio_blob_id   found;
};

static uint32_t
vacated_of(const struct search *s, const struct bio_dev *dev)
{
	const struct bio_roster_entry_df *entry = engine_roster_find(&s->roster, dev);

	return entry != NULL ? entry->vacated : 0;
}

static bool
is_condemned(const struct search *s, const struct bio_dev *dev, const uuid_t pool)
{
	uuid_t disk;

	bio_dev_uuid(dev, disk);
	return engine_note_exists(s->eng, disk, note_of(pool).text);
}

/** A note counts more than the rosters, which do not say of which pool a replica has left a disk. */
static int
find_moved(const struct bio_blob_id *id, uint64_t bytes, void *arg)
{
	struct search *s = arg;

	if (id->tgt != BIO_TGT_SYS || (id->role != BIO_ROLE_WAL && id->role != BIO_ROLE_META))
		return 0;
	s->found = *id;
	for (const struct engine_dev *other = s->eng->devs; other < s->eng->devs + s->eng->dev_nr; other++)
		if (vacated_of(s, other->dev) < vacated_of(s, s->dev) && bio_blob_exists(other->dev, id) &&
		    !is_condemned(s, other->dev, id->pool))
			return 1;
	return is_condemned(s, s->dev, id->pool);
}

static int
settle_disk(struct search *s)
{
	while (bio_blob_list(s->dev, find_moved, s) != 0) {
		int rc = bio_blob_destroy(s->dev, &s->found);

		if (rc != 0 && !bio_dev_is_faulty(s->dev))
			return rc;
		if (rc != 0)
			bio_blob_forget(s->dev, &s->found);
	}
	/* A note that stayed would condemn the next replica on this disk. */
	return bio_dev_is_faulty(s->dev) ? 0 : engine_notes_drop(s->eng, s->dev);
}

int
engine_vacated_settle(struct engine *eng)
{
	struct search s = {.eng = eng};
	int           rc = 0;

	engine_roster_read(eng, &s.roster);
	for (uint32_t i = 0; i < eng->dev_nr && rc == 0; i++) {
		s.dev = eng->devs[i].dev;
		rc = eng->devs[i].kind != BIO_RAM ? settle_disk(&s) : 0;
	}
	return rc;
}
