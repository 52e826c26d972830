/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_load.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#define RESERVE_DIVISOR 4  /* the part of a limit that a busy bucket cannot take */
#define FEW_DIVISOR     64 /* a bucket with less than this part of the slots is not busy */

struct s3_load_bucket {
	d_list_t link;
	uint32_t request_nr, slot_nr;
	char     name[];
};

struct waiter {
	d_list_t              link;
	pthread_cond_t        woken;
	struct s3_load_share *share;
	enum s3_load_slot     kind;
};

void
s3_load_init(struct s3_load *load, uint32_t slot_max)
{
	*load = (struct s3_load){.slot_max = slot_max};
	pthread_mutex_init(&load->lock, NULL);
	d_list_init(&load->buckets);
	d_list_init(&load->waiters);
}

void
s3_load_fini(struct s3_load *load)
{
	D_ASSERT(load->slot_nr == 0 && load->waiting_nr == 0 && d_list_empty(&load->buckets));
	pthread_mutex_destroy(&load->lock);
}

static struct s3_load_bucket *
bucket_find_or_add(struct s3_load *load, const char *name)
{
	struct s3_load_bucket *b;

	d_list_for_each(b, &load->buckets, link)
		if (strcmp(b->name, name) == 0)
			return b;
	b = calloc(1, sizeof(*b) + strlen(name) + 1);
	if (b != NULL) {
		memcpy(b->name, name, strlen(name));
		d_list_add(&b->link, &load->buckets);
	}
	return b;
}

bool
s3_load_enter(struct s3_load *load, const char *bucket, uint32_t thread_max, struct s3_load_share *share)
{
	struct s3_load_bucket *b;

	pthread_mutex_lock(&load->lock);
	b = bucket_find_or_add(load, bucket);
	if (b != NULL && (b->request_nr == 0 || b->request_nr < thread_max - thread_max / RESERVE_DIVISOR)) {
		b->request_nr++;
		share->bucket = b;
	}
	pthread_mutex_unlock(&load->lock);
	return share->bucket != NULL;
}

static bool
has_room(uint32_t used_nr, uint32_t max, const struct s3_load_bucket *b)
{
	return used_nr < (b->slot_nr * FEW_DIVISOR < max ? max : max - max / RESERVE_DIVISOR);
}

static bool
try_take(struct s3_load *load, struct s3_load_share *share, enum s3_load_slot kind)
{
	if (load->closed || !has_room(load->slot_nr, load->slot_max, share->bucket) ||
	    (kind == S3_LOAD_UNSIGNED && !has_room(load->unsigned_nr, (load->slot_max + 1) / 2, share->bucket)))
		return false;
	share->slot = kind;
	share->bucket->slot_nr++;
	load->slot_nr++;
	load->unsigned_nr += kind == S3_LOAD_UNSIGNED;
	return true;
}

static void
await_slot(struct s3_load *load, struct s3_load_share *share, enum s3_load_slot kind, unsigned wait_s)
{
	struct waiter   w = {.woken = PTHREAD_COND_INITIALIZER, .share = share, .kind = kind};
	struct timespec until;
	int             rc = 0;

	clock_gettime(CLOCK_MONOTONIC, &until);
	until.tv_sec += wait_s;
	d_list_add_tail(&w.link, &load->waiters);
	load->waiting_nr++;
	while (rc == 0 && !load->closed && share->slot == S3_LOAD_NONE)
		rc = pthread_cond_clockwait(&w.woken, &load->lock, CLOCK_MONOTONIC, &until);
	load->waiting_nr--;
	d_list_del(&w.link);
	pthread_cond_destroy(&w.woken);
}

bool
s3_load_take(struct s3_load *load, struct s3_load_share *share, enum s3_load_slot kind, unsigned wait_s)
{
	D_ASSERT(share->bucket != NULL && share->slot == S3_LOAD_NONE);
	pthread_mutex_lock(&load->lock);
	if (!try_take(load, share, kind))
		await_slot(load, share, kind, wait_s);
	pthread_mutex_unlock(&load->lock);
	return share->slot != S3_LOAD_NONE;
}

/** The slot goes to the oldest request that may have it. Waking all requests would wake thousands of a stalled bucket. */
static void
release_slot(struct s3_load *load, const struct s3_load_share *share)
{
	struct waiter *w;

	D_ASSERT(load->slot_nr > 0 && load->unsigned_nr <= load->slot_nr);
	share->bucket->slot_nr--;
	load->slot_nr--;
	load->unsigned_nr -= share->slot == S3_LOAD_UNSIGNED;
	d_list_for_each(w, &load->waiters, link)
		if (try_take(load, w->share, w->kind)) {
			d_list_del(&w->link);
			pthread_cond_signal(&w->woken);
			break;
		}
}

void
s3_load_leave(struct s3_load *load, struct s3_load_share *share)
{
	if (share->bucket == NULL)
		return;
	pthread_mutex_lock(&load->lock);
	if (share->slot != S3_LOAD_NONE)
		release_slot(load, share);
	if (--share->bucket->request_nr == 0) {
		d_list_del(&share->bucket->link);
		free(share->bucket);
	}
	pthread_mutex_unlock(&load->lock);
	*share = (struct s3_load_share){0};
}

void
s3_load_close(struct s3_load *load)
{
	struct waiter *w;

	pthread_mutex_lock(&load->lock);
	load->closed = true;
	d_list_for_each(w, &load->waiters, link)
		pthread_cond_signal(&w->woken);
	pthread_mutex_unlock(&load->lock);
}

uint32_t
s3_load_waiting_nr(struct s3_load *load)
{
	uint32_t nr;

	pthread_mutex_lock(&load->lock);
	nr = load->waiting_nr;
	pthread_mutex_unlock(&load->lock);
	return nr;
}
