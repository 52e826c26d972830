/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "dfuse/dfuse_itable.h"

#include <stdlib.h>
#include "base/invariants.h"

#define CHECK_NR_MAX 16u /* entries that are checked in each list */

static uint64_t
hash_of(const void *space, daos_obj_id_t oid)
{
	uint64_t h = (uint64_t)(uintptr_t)space ^ (uint32_t)oid.lo * 0x9e3779b97f4a7c15ULL;

	h = (h ^ (h >> 29) ^ (uint32_t)oid.hi) * 0xbf58476d1ce4e5b9ULL; /* of the number, without the class */
	return h ^ (h >> 32);
}

static struct dfuse_istripe *
stripe_of(struct dfuse_itable *t, uint64_t hash)
{
	return &t->stripes[hash % DFUSE_ITABLE_STRIPES];
}

static struct dfuse_ientry **
bucket_of(struct dfuse_istripe *s, uint64_t hash)
{
	return &s->buckets[hash / DFUSE_ITABLE_STRIPES % DFUSE_ITABLE_BUCKETS];
}

struct dfuse_itable *
dfuse_itable_create(void)
{
	struct dfuse_itable *t = calloc(1, sizeof(*t));

	for (unsigned i = 0; t != NULL && i < DFUSE_ITABLE_STRIPES; i++)
		pthread_mutex_init(&t->stripes[i].lock, NULL);
	return t;
}

static void
list_free(struct dfuse_ientry *e, void (*free_cb)(struct dfuse_ientry *))
{
	while (e != NULL) {
		struct dfuse_ientry *next = e->next;

		free_cb(e);
		e = next;
	}
}

void
dfuse_itable_destroy(struct dfuse_itable *t, void (*free_cb)(struct dfuse_ientry *))
{
	if (t == NULL)
		return;
	for (unsigned i = 0; i < DFUSE_ITABLE_STRIPES; i++) {
		struct dfuse_istripe *s = &t->stripes[i];

		for (unsigned b = 0; b < DFUSE_ITABLE_BUCKETS; b++)
			list_free(s->buckets[b], free_cb);
		list_free(s->replaced, free_cb);
		pthread_mutex_destroy(&s->lock);
	}
	free(t);
}

void
dfuse_ientry_init(struct dfuse_ientry *e, const void *space, daos_obj_id_t oid)
{
	*e = (struct dfuse_ientry){.space = space, .oid = oid};
}

static struct dfuse_ientry *
bucket_find(struct dfuse_ientry *e, const void *space, daos_obj_id_t oid)
{
	while (e != NULL && (e->space != space || e->oid.lo != oid.lo || e->oid.hi != oid.hi))
		e = e->next;
	return e;
}

/** Checks the bucket of @hash, and the replaced entries of its stripe. The caller holds the stripe's lock. */
static void
dfuse_itable_check_invariants(struct dfuse_itable *t, uint64_t hash)
{
	struct dfuse_istripe *s = stripe_of(t, hash);
	struct dfuse_ientry **bucket = bucket_of(s, hash), *e = *bucket;

	for (unsigned nr = 1; e != NULL && nr <= CHECK_NR_MAX; e = e->next, nr++) {
		uint64_t own_hash = hash_of(e->space, e->oid);

		D_ASSERT(e->attached && e->ref_nr > 0 && nr <= s->entry_nr);
		D_ASSERT(stripe_of(t, own_hash) == s && bucket_of(s, own_hash) == bucket);
		D_ASSERT(bucket_find(*bucket, e->space, e->oid) == e); /* invariant 3 */
	}
	e = s->replaced;
	for (unsigned nr = 1; e != NULL && nr <= CHECK_NR_MAX; e = e->next, nr++)
		D_ASSERT(!e->attached && e->ref_nr > 0);
}

static void
attach(struct dfuse_istripe *s, struct dfuse_ientry **bucket, struct dfuse_ientry *e)
{
	D_ASSERT(!e->attached && e->ref_nr == 0);
	e->next     = *bucket;
	e->attached = true;
	e->ref_nr   = 1;
	*bucket     = e;
	s->entry_nr++;
}

static void
unlink_entry(struct dfuse_ientry **list, struct dfuse_ientry *e)
{
	while (*list != e)
		list = &(*list)->next;
	*list = e->next;
}

static void
detach(struct dfuse_istripe *s, struct dfuse_ientry **bucket, struct dfuse_ientry *e)
{
	unlink_entry(bucket, e);
	e->attached = false;
	s->entry_nr--;
}

struct dfuse_ientry *
dfuse_itable_find(struct dfuse_itable *t, const void *space, daos_obj_id_t oid)
{
	uint64_t              hash = hash_of(space, oid);
	struct dfuse_istripe *s    = stripe_of(t, hash);
	struct dfuse_ientry  *e;

	pthread_mutex_lock(&s->lock);
	e = bucket_find(*bucket_of(s, hash), space, oid);
	if (e != NULL)
		e->ref_nr++;
	pthread_mutex_unlock(&s->lock);
	return e;
}

struct dfuse_ientry *
dfuse_itable_peek(struct dfuse_itable *t, const void *space, uint64_t lo, uint32_t hi)
{
	uint64_t              hash = hash_of(space, (daos_obj_id_t){.lo = lo, .hi = hi});
	struct dfuse_istripe *s = stripe_of(t, hash);
	struct dfuse_ientry  *e;

	pthread_mutex_lock(&s->lock);
	e = *bucket_of(s, hash);
	while (e != NULL && (e->space != space || (uint32_t)e->oid.lo != lo || (uint32_t)e->oid.hi != hi))
		e = e->next;
	pthread_mutex_unlock(&s->lock);
	return e;
}

struct dfuse_ientry *
dfuse_itable_replace(struct dfuse_itable *t, struct dfuse_ientry *old, struct dfuse_ientry *fresh)
{
	uint64_t              hash   = hash_of(fresh->space, fresh->oid);
	struct dfuse_istripe *s      = stripe_of(t, hash);
	struct dfuse_ientry **bucket = bucket_of(s, hash), *e;

	pthread_mutex_lock(&s->lock);
	if (old != NULL && old->attached) {
		detach(s, bucket, old);
		old->next = s->replaced;
		s->replaced = old;
	}
	e = bucket_find(*bucket, fresh->space, fresh->oid);
	if (e != NULL) {
		e->ref_nr++;
	} else {
		attach(s, bucket, fresh);
		e = fresh;
	}
	D_CHECK_INVARIANTS(dfuse_itable_check_invariants(t, hash));
	pthread_mutex_unlock(&s->lock);
	return e;
}

struct dfuse_ientry *
dfuse_itable_insert(struct dfuse_itable *t, struct dfuse_ientry *fresh)
{
	return dfuse_itable_replace(t, NULL, fresh);
}

void
dfuse_itable_get(struct dfuse_itable *t, struct dfuse_ientry *e)
{
	struct dfuse_istripe *s = stripe_of(t, hash_of(e->space, e->oid));

	pthread_mutex_lock(&s->lock);
	D_ASSERT(e->ref_nr > 0);
	e->ref_nr++;
	pthread_mutex_unlock(&s->lock);
}

bool
dfuse_itable_put(struct dfuse_itable *t, struct dfuse_ientry *e, uint64_t nr)
{
	uint64_t              hash = hash_of(e->space, e->oid);
	struct dfuse_istripe *s    = stripe_of(t, hash);
	bool                  last;

	pthread_mutex_lock(&s->lock);
	D_ASSERT(e->ref_nr >= nr);
	e->ref_nr -= nr;
	last = e->ref_nr == 0;
	if (last && e->attached)
		detach(s, bucket_of(s, hash), e);
	else if (last)
		unlink_entry(&s->replaced, e);
	D_CHECK_INVARIANTS(dfuse_itable_check_invariants(t, hash));
	pthread_mutex_unlock(&s->lock);
	return last;
}

uint64_t
dfuse_itable_nr(struct dfuse_itable *t)
{
	uint64_t nr = 0;

	for (unsigned i = 0; i < DFUSE_ITABLE_STRIPES; i++) {
		pthread_mutex_lock(&t->stripes[i].lock);
		nr += t->stripes[i].entry_nr;
		pthread_mutex_unlock(&t->stripes[i].lock);
	}
	return nr;
}

bool
dfuse_itable_has(struct dfuse_itable *t, bool (*is)(const struct dfuse_ientry *e, const void *arg), const void *arg)
{
	bool found = false;

	for (unsigned i = 0; i < DFUSE_ITABLE_STRIPES && !found; i++) {
		struct dfuse_istripe *s = &t->stripes[i];

		pthread_mutex_lock(&s->lock);
		for (unsigned b = 0; b < DFUSE_ITABLE_BUCKETS && !found; b++)
			for (struct dfuse_ientry *e = s->buckets[b]; e != NULL && !found; e = e->next)
				found = is(e, arg);
		pthread_mutex_unlock(&s->lock);
	}
	return found;
}

void
dfuse_itable_each(struct dfuse_itable *t, void (*fn)(struct dfuse_ientry *e, void *arg), void *arg)
{
	for (struct dfuse_istripe *s = t->stripes; s < t->stripes + DFUSE_ITABLE_STRIPES; s++) {
		pthread_mutex_lock(&s->lock);
		for (unsigned b = 0; b < DFUSE_ITABLE_BUCKETS; b++)
			for (struct dfuse_ientry *e = s->buckets[b]; e != NULL; e = e->next)
				fn(e, arg);
		for (struct dfuse_ientry *e = s->replaced; e != NULL; e = e->next)
			fn(e, arg);
		pthread_mutex_unlock(&s->lock);
	}
}
