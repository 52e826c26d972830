/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_load.h"

#include <time.h>

void
s3_load_init(struct s3_load *load, uint32_t slot_max)
{
	*load = (struct s3_load){.slot_max = slot_max};
	pthread_mutex_init(&load->lock, NULL);
	for (int i = 0; i < S3_LOAD_KIND_NR; i++)
		pthread_cond_init(&load->freed[i], NULL);
}

void
s3_load_fini(struct s3_load *load)
{
	D_ASSERT(load->slot_nr == 0 && load->waiting_nr == 0);
	for (int i = 0; i < S3_LOAD_KIND_NR; i++)
		pthread_cond_destroy(&load->freed[i]);
	pthread_mutex_destroy(&load->lock);
}

static bool
has_slot(const struct s3_load *load, enum s3_load_slot kind)
{
	return load->slot_nr < load->slot_max && (kind == S3_LOAD_SIGNED || load->unsigned_nr < (load->slot_max + 1) / 2);
}

static void
await_slot(struct s3_load *load, enum s3_load_slot kind, unsigned wait_s)
{
	struct timespec until;
	int             rc = 0;

	clock_gettime(CLOCK_MONOTONIC, &until);
	until.tv_sec += wait_s;
	load->waiting_nr++;
	while (rc == 0 && !load->closed && !has_slot(load, kind))
		rc = pthread_cond_clockwait(&load->freed[kind], &load->lock, CLOCK_MONOTONIC, &until);
	load->waiting_nr--;
}

enum s3_load_slot
s3_load_take(struct s3_load *load, enum s3_load_slot kind, unsigned wait_s)
{
	pthread_mutex_lock(&load->lock);
	if (!has_slot(load, kind))
		await_slot(load, kind, wait_s);
	if (load->closed || !has_slot(load, kind))
		kind = S3_LOAD_NONE;
	load->slot_nr += kind != S3_LOAD_NONE;
	load->unsigned_nr += kind == S3_LOAD_UNSIGNED;
	pthread_mutex_unlock(&load->lock);
	return kind;
}

void
s3_load_release(struct s3_load *load, enum s3_load_slot slot)
{
	if (slot == S3_LOAD_NONE)
		return;
	pthread_mutex_lock(&load->lock);
	D_ASSERT(load->slot_nr > 0 && load->unsigned_nr <= load->slot_nr);
	load->slot_nr--;
	load->unsigned_nr -= slot == S3_LOAD_UNSIGNED;
	if (load->waiting_nr > 0) {
		pthread_cond_signal(&load->freed[S3_LOAD_SIGNED]);
		pthread_cond_signal(&load->freed[S3_LOAD_UNSIGNED]);
	}
	pthread_mutex_unlock(&load->lock);
}

void
s3_load_close(struct s3_load *load)
{
	pthread_mutex_lock(&load->lock);
	load->closed = true;
	for (int i = 0; i < S3_LOAD_KIND_NR; i++)
		pthread_cond_broadcast(&load->freed[i]);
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
