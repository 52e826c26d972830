/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Completes or discards the replacement of blobs; bio_grow.h has the protocol. */
#include "bio/bio_grow.h"
#include "bio/bio_int.h"

static int
find_successor(const struct bio_blob_id *id, uint64_t bytes, void *ret_id)
{
	*(struct bio_blob_id *)ret_id = *id;
	return (id->role & (BIO_ROLE_UNFINISHED | BIO_ROLE_FINISHED)) != 0;
}

static int
promote_successor(struct bio_dev *const *devs, uint32_t dev_nr, struct bio_dev *dev, const struct bio_blob_id *successor)
{
	struct bio_blob_id id = *successor;
	unsigned           healed_nr = 0;
	int                rc = 0;

	id.role &= ~BIO_ROLE_FINISHED;
	/* A killed process may have written one copy of a table without a flush. The next steps rely on that copy. */
	for (uint32_t i = 0; i < dev_nr && rc == 0; i++) {
		if (bio_dev_fault(devs[i]) == BIO_FAULT_ABSENT)
			continue;
		rc = bio_dev_sync(devs[i]);
		if (rc == 0)
			rc = bio_table_heal(devs[i], &healed_nr);
	}
	for (uint32_t i = 0; i < dev_nr && rc == 0; i++)
		if (bio_blob_exists(devs[i], &id))
			rc = bio_blob_destroy(devs[i], &id);
	return rc != 0 ? rc : bio_blob_set_role(dev, successor, id.role);
}

int
bio_successors_settle(struct bio_dev *const *devs, uint32_t dev_nr)
{
	struct bio_blob_id id;
	int                rc = 0;

	for (uint32_t i = 0; i < dev_nr; i++)
		while (rc == 0 && bio_blob_list(devs[i], find_successor, &id) != 0)
			rc = (id.role & BIO_ROLE_FINISHED) ? promote_successor(devs, dev_nr, devs[i], &id)
							   : bio_blob_destroy(devs[i], &id);
	return rc;
}

struct dev_set {
	struct bio_dev *const *devs;
	uint32_t               nr;
	struct bio_blob_id     found;
};

static int
find_needless(const struct bio_blob_id *id, uint64_t bytes, void *arg)
{
	struct dev_set    *set = arg;
	struct bio_blob_id original = *id;

	set->found = *id;
	original.role &= ~BIO_ROLE_FINISHED;
	for (uint32_t i = 0; i < set->nr && original.role != id->role; i++)
		if (bio_blob_exists(set->devs[i], &original))
			return 1;
	return 0;
}

int
bio_successors_recover(struct bio_dev *const *devs, uint32_t dev_nr, bool has_all)
{
	struct dev_set set = {.devs = devs, .nr = dev_nr};
	int            rc = 0;

	for (uint32_t i = 0; i < dev_nr; i++)
		while (rc == 0 && bio_blob_list(devs[i], find_needless, &set) != 0)
			rc = bio_blob_destroy(devs[i], &set.found);
	return rc != 0 || !has_all ? rc : bio_successors_settle(devs, dev_nr);
}
