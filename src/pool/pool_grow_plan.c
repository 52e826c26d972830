/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "pool/pool_grow_plan.h"

#include <stdlib.h>
#include "bio/bio.h"

/** Moves the blobs that share the target and the device of @first to the device with the most room, if they fit there. */
static void
move_shard(struct grow_plan *plan, const struct grow_blob *first)
{
	struct grow_dev *best = NULL;
	uint32_t         roles = 0;
	int64_t          bytes = 0;

	for (const struct grow_blob *blob = plan->blobs; blob < plan->blobs + plan->blob_nr; blob++) {
		if (blob->tgt == first->tgt && blob->from == first->from) {
			roles |= blob->role;
			bytes += (int64_t)blob->bytes;
		}
	}
	for (struct grow_dev *dev = plan->devs; dev < plan->devs + plan->dev_nr; dev++)
		if ((dev->roles & roles) == roles && dev->room >= bytes && (best == NULL || dev->room > best->room))
			best = dev;
	if (best == NULL)
		return;
	best->room -= bytes;
	plan->devs[first->from].room += bytes;
	for (struct grow_blob *blob = plan->blobs; blob < plan->blobs + plan->blob_nr; blob++)
		if (blob->tgt == first->tgt && blob->from == first->from)
			blob->to = (uint32_t)(best - plan->devs);
}

/**
 * Moves come first, because they make room. Metadata comes before data, because it needs room for its old and its new blob at once.
 */
static int64_t
order_of(const struct grow_blob *blob)
{
	int64_t phase = blob->to != blob->from ? 0 : blob->role;

	return phase << 40 | (int64_t)blob->tgt << 8 | blob->role;
}

static int
compare_blobs(const void *a, const void *b)
{
	return (order_of(a) > order_of(b)) - (order_of(a) < order_of(b));
}

static void
reset_rooms(struct grow_plan *plan)
{
	for (uint32_t i = 0; i < plan->dev_nr; i++)
		plan->devs[i].room = (int64_t)plan->devs[i].free_bytes;
}

static bool
each_step_fits(struct grow_plan *plan)
{
	reset_rooms(plan);
	for (const struct grow_blob *blob = plan->blobs; blob < plan->blobs + plan->blob_nr; blob++) {
		bool is_copied = blob->to != blob->from || (blob->role == BIO_ROLE_META && blob->bytes > blob->old_bytes);

		if (plan->devs[blob->to].room < (int64_t)(is_copied ? blob->bytes : blob->bytes - blob->old_bytes))
			return false;
		plan->devs[blob->to].room -= (int64_t)blob->bytes;
		plan->devs[blob->from].room += (int64_t)blob->old_bytes;
	}
	return true;
}

bool
pool_grow_plan(struct grow_plan *plan, uint64_t meta_bytes, uint64_t data_bytes)
{
	reset_rooms(plan);
	for (struct grow_blob *blob = plan->blobs; blob < plan->blobs + plan->blob_nr; blob++) {
		uint64_t wanted = align_up(blob->role == BIO_ROLE_META ? meta_bytes : data_bytes, BIO_CLUSTER_BYTES);

		blob->to = blob->from;
		blob->bytes = blob->role == BIO_ROLE_WAL ? blob->old_bytes : MAX_OF(wanted, blob->old_bytes);
		plan->devs[blob->from].room -= (int64_t)(blob->bytes - blob->old_bytes);
	}
	for (const struct grow_blob *blob = plan->blobs; blob < plan->blobs + plan->blob_nr; blob++)
		if (blob->to == blob->from && plan->devs[blob->from].room < 0)
			move_shard(plan, blob);
	qsort(plan->blobs, plan->blob_nr, sizeof(*plan->blobs), compare_blobs);
	return each_step_fits(plan);
}
