/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "dfuse/dfuse.h"

#include "platform/platform.h"

#define LIFE_SEC   30
#define RENEWAL_NR 6 /* in a life */

void
dfuse_holder_init(struct dfuse_holder *h, dfs_t *dfs, unsigned life_sec)
{
	*h = (struct dfuse_holder){.dfs = dfs, .life_ns = (life_sec == 0 ? LIFE_SEC : life_sec) * NSEC_PER_SEC};
	h->term = 1;
	ult_mutex_init(&h->lock);
}

/** After each change of h->stored. */
static void
validity_publish(struct dfuse_holder *h)
{
	h->valid_id = h->stored.id;
	h->valid_until_ns = h->stored.sent_ns + h->life_ns / 2;
}

int
dfuse_holder_peek(const struct dfuse_holder *h, uint64_t id)
{
	bool is_late = plat_boot_ns() > h->valid_until_ns; /* read first, so that it is not newer than the ID */

	if (h->valid_id != id)
		return ENOLCK;
	return is_late ? EAGAIN : 0;
}

/** With the lock held, as the next. If it was too late there is no holder afterwards. */
static int
renew(struct dfuse_holder *h)
{
	uint64_t previous_ns = h->stored.sent_ns;
	int      rc = h->stored.id == 0 ? 0 : dfs_holder_renew(h->dfs, &h->stored);

	if (rc == 0 && h->stored.id != 0 && h->stored.got_ns - previous_ns > h->life_ns / 2)
		h->term++;
	if (rc == ENOENT && h->use == DFUSE_HOLDER_OF_LOCKS)
		D_ERROR("the file locks of this mount are lost, because it could not renew them for %u s (--lock-timeout). "
			"Writes to locked files fail until they are unlocked or closed\n",
			(unsigned)(h->life_ns / NSEC_PER_SEC));
	if (rc == ENOENT)
		h->stored.id = 0;
	validity_publish(h);
	return rc == ENOENT ? 0 : rc;
}

static int
renew_if_late(struct dfuse_holder *h)
{
	int rc = 0;

	while (rc == 0 && h->stored.id != 0 && plat_boot_ns() - h->stored.sent_ns > h->life_ns / 2)
		rc = renew(h);
	return rc;
}

static MAY_YIELD void
renewing_run(void *arg)
{
	struct dfuse_holder *h = arg;
	bool                 goes_on;
	int                  rc;

	do {
		goes_on = dfuse_pause(h->life_ns / RENEWAL_NR);
		ult_mutex_lock(&h->lock);
		h->renewing = goes_on = goes_on && h->user_nr > 0;
		if (goes_on) {
			rc = renew(h);
			if (rc == 0) /* a renewal that has waited through an outage is old when it returns */
				rc = renew_if_late(h);
		} else {
			rc = h->stored.id == 0 ? 0 : dfs_holder_end(h->dfs, &h->stored);
			h->stored.id = 0;
			validity_publish(h);
		}
		ult_mutex_unlock(&h->lock);
		if (rc != 0)
			D_WARN("cannot %s the %s of this mount, so they may expire: %s\n", goes_on ? "renew" : "release",
			       h->use == DFUSE_HOLDER_OF_LOCKS ? "file locks" : "records of open files", strerror(rc));
	} while (goes_on);
}

MAY_YIELD int
dfuse_holder_get(struct dfuse_holder *h, uint64_t *ret_id)
{
	int rc;

	ult_mutex_lock(&h->lock);
	rc = h->renewing ? 0 : dfuse_aside(renewing_run, h);
	h->renewing = rc == 0;
	if (rc == 0)
		rc = renew_if_late(h);
	if (rc == 0 && h->stored.id == 0)
		rc = dfs_holder_begin(h->dfs, h->life_ns, &h->stored);
	validity_publish(h);
	h->user_nr += rc == 0;
	*ret_id = h->stored.id;
	ult_mutex_unlock(&h->lock);
	return rc;
}

MAY_YIELD void
dfuse_holder_put(struct dfuse_holder *h)
{
	ult_mutex_lock(&h->lock);
	D_ASSERT(h->user_nr > 0);
	h->user_nr--;
	ult_mutex_unlock(&h->lock);
}

MAY_YIELD int
dfuse_holder_confirm(struct dfuse_holder *h, uint64_t id, struct dfs_holder *ret_stored)
{
	int rc;

	ult_mutex_lock(&h->lock);
	rc = renew_if_late(h);
	*ret_stored = h->stored;
	ult_mutex_unlock(&h->lock);
	return rc == 0 && ret_stored->id != id ? ENOLCK : rc;
}

MAY_YIELD struct dfs_holder
dfuse_holder_stored(struct dfuse_holder *h)
{
	struct dfs_holder stored;

	ult_mutex_lock(&h->lock);
	stored = h->stored;
	ult_mutex_unlock(&h->lock);
	return stored;
}

void
dfuse_holder_adopt(struct dfuse_holder *h, const struct dfs_holder *stored)
{
	if (!h->renewing)
		h->stored = *stored;
	validity_publish(h);
}
