/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Hash tables of records that contain a d_list_t. What a record's key is, and when it is freed, is said by functions of the
 * table's owner.
 */
#ifndef __GURT_HASH_H__
#define __GURT_HASH_H__

#include <inttypes.h>
#include <pthread.h>
#include <stdbool.h>

#include <gurt/list.h>
#include <gurt/types.h>
#include <gurt/atomic.h>

#if defined(__cplusplus)
extern "C" {
#endif

struct d_hash_table;

/** Only hop_key_cmp is needed. All are called with the table locked, except hop_rec_free. */
typedef struct {
	/** Whether the record has this key. */
	bool (*hop_key_cmp)(struct d_hash_table *htable, d_list_t *link, const void *key, unsigned int ksize);
	/** Give the record a key, for d_hash_rec_insert_anonym(). */
	void (*hop_key_init)(struct d_hash_table *htable, d_list_t *link, void *arg);
	/** NULL: d_hash_string_u32() */
	uint32_t (*hop_key_hash)(struct d_hash_table *htable, const void *key, unsigned int ksize);
	/** What hop_key_hash says of the record's key. The table can do without. */
	uint32_t (*hop_rec_hash)(struct d_hash_table *htable, d_list_t *link);
	void (*hop_rec_addref)(struct d_hash_table *htable, d_list_t *link);
	/** True: it was the last reference, and the record is to be freed. */
	bool (*hop_rec_decref)(struct d_hash_table *htable, d_list_t *link);
	/** Drop several; returns 1 after the last, or a negative error. */
	int (*hop_rec_ndecref)(struct d_hash_table *htable, d_list_t *link, int count);
	void (*hop_rec_free)(struct d_hash_table *htable, d_list_t *link);
} d_hash_table_ops_t;

/** Each table has one lock, unless its owner has. */
enum d_hash_feats {
	D_HASH_FT_NOLOCK = (1 << 0),
	D_HASH_FT_MUTEX = (1 << 1), /**< this kind of lock, and the next, are wishes */
	D_HASH_FT_RWLOCK = (1 << 2),
	/** The table has no reference of its records: who drops the last one takes the record out. */
	D_HASH_FT_EPHEMERAL = (1 << 3),
	D_HASH_FT_LRU = (1 << 4), /**< a record that was found is found faster the next time */
	D_HASH_FT_NO_KEYINIT_LOCK = (1 << 5),
	D_HASH_FT_GLOCK = (1 << 15),
};

struct d_hash_bucket {
	d_list_t hb_head;
};

/** Tables here use the mutex, whatever their features say. */
union d_hash_lock {
	pthread_mutex_t    mutex;
	pthread_rwlock_t   rwlock;
	pthread_spinlock_t spin;
};

struct d_hash_table {
	union d_hash_lock     ht_lock;
	uint32_t              ht_bits;
	uint32_t              ht_feats;
	void                 *ht_priv; /**< the owner's */
	d_hash_table_ops_t   *ht_ops;
	struct d_hash_bucket *ht_buckets; /**< [1 << ht_bits] */
};

/** @param bits  of the number of buckets, at most 30. INVAL | NOMEM */
int
d_hash_table_create(uint32_t feats, uint32_t bits, void *priv, d_hash_table_ops_t *hops,
		    struct d_hash_table **htable_pp);
int
d_hash_table_create_inplace(uint32_t feats, uint32_t bits, void *priv, d_hash_table_ops_t *hops,
			    struct d_hash_table *htable);
/** @param force  take out what is left. BUSY there are records | UNINIT */
int
d_hash_table_destroy(struct d_hash_table *htable, bool force);
int
d_hash_table_destroy_inplace(struct d_hash_table *htable, bool force);

typedef int (*d_hash_traverse_cb_t)(d_list_t *link, void *arg);
/** Ends with the first result of @cb that is not 0, and returns it. */
int
d_hash_table_traverse(struct d_hash_table *htable, d_hash_traverse_cb_t cb, void *arg);

/** With a reference; NULL: there is none. */
d_list_t *
d_hash_rec_find(struct d_hash_table *htable, const void *key, unsigned int ksize);
/** The record that has the key already, with a reference, or @link, which was inserted. */
d_list_t *
d_hash_rec_find_insert(struct d_hash_table *htable, const void *key, unsigned int ksize, d_list_t *link);
/** EXIST with @exclusive: there is such a key */
int
d_hash_rec_insert(struct d_hash_table *htable, const void *key, unsigned int ksize, d_list_t *link, bool exclusive);
/** The key is made by hop_key_init. INVAL without that and hop_rec_hash */
int
d_hash_rec_insert_anonym(struct d_hash_table *htable, d_list_t *link, void *arg);
/** Whether it was there. */
bool
d_hash_rec_delete(struct d_hash_table *htable, const void *key, unsigned int ksize);
bool
d_hash_rec_delete_at(struct d_hash_table *htable, d_list_t *link);
/** With D_HASH_FT_LRU: find it last from now on. */
bool
d_hash_rec_evict(struct d_hash_table *htable, const void *key, unsigned int ksize);
bool
d_hash_rec_evict_at(struct d_hash_table *htable, d_list_t *link);
void
d_hash_rec_addref(struct d_hash_table *htable, d_list_t *link);
void
d_hash_rec_decref(struct d_hash_table *htable, d_list_t *link);
/** INVAL there were not so many */
int
d_hash_rec_ndecref(struct d_hash_table *htable, int count, d_list_t *link);
bool
d_hash_rec_unlinked(d_list_t *link);
/** Any record, without a reference; NULL: the table is empty. */
d_list_t *
d_hash_rec_first(struct d_hash_table *htable);

/** Log how full the table is. */
void
d_hash_table_debug(struct d_hash_table *htable);
#define D_HASH_DEBUG 0

/* ---- things with handles: a number of 64 bits each, whose least D_HTYPE_BITS say of what type ---- */

#define D_HHASH_BITS 16
#define D_HTYPE_BITS 4
#define D_HTYPE_MASK ((1ULL << D_HTYPE_BITS) - 1)
/** The handle is the address; all other types are odd. */
enum { D_HTYPE_PTR = 0 };

/** Counts references. The functions below do all with it. */
struct d_rlink {
	d_list_t        rl_link;
	ATOMIC uint32_t rl_ref;
	uint32_t        rl_initialized : 1;
};
struct d_hlink;
struct d_hlink_ops {
	void (*hop_free)(struct d_hlink *hlink); /**< with the last reference */
};
/** Part of a thing that has a handle. */
struct d_hlink {
	struct d_rlink      hl_link;
	uint64_t            hl_key;
	struct d_hlink_ops *hl_ops;
};
struct d_hhash;
typedef int (*d_hhash_traverse_cb_t)(struct d_hlink *link, void *arg);

/** @param feats, bits  as d_hash_table_create() */
int
d_hhash_create(uint32_t feats, uint32_t bits, struct d_hhash **hhash);
void
d_hhash_destroy(struct d_hhash *hhash);
/** With one reference, the caller's. */
void
d_hhash_hlink_init(struct d_hlink *hlink, struct d_hlink_ops *hl_ops);
/** Give it a handle; the table takes a reference. */
void
d_hhash_link_insert(struct d_hhash *hhash, struct d_hlink *hlink, int type);
/** With a reference; NULL: there is none. */
struct d_hlink *
d_hhash_link_lookup(struct d_hhash *hhash, uint64_t key);
void
d_hhash_link_getref(struct d_hhash *hhash, struct d_hlink *hlink);
void
d_hhash_link_putref(struct d_hhash *hhash, struct d_hlink *hlink);
/** The handle is nobody's from now on; false: it was not there. */
bool
d_hhash_link_delete(struct d_hhash *hhash, struct d_hlink *hlink);
bool
d_hhash_link_empty(struct d_hlink *hlink);
void
d_hhash_link_key(struct d_hlink *hlink, uint64_t *key);
int
d_hhash_key_type(uint64_t key);
bool
d_hhash_key_isptr(uint64_t key);
/** All handles are addresses: nothing is looked up, so only valid ones may be asked for. ALREADY there are others */
int
d_hhash_set_ptrtype(struct d_hhash *hhash);
bool
d_hhash_is_ptrtype(struct d_hhash *hhash);
/** Those of a type, but no addresses; ends as d_hash_table_traverse(). */
int
d_hhash_traverse(struct d_hhash *hhash, int type, d_hhash_traverse_cb_t cb, void *arg);

/* ---- things with UUIDs ---- */

struct d_ulink;
struct d_ulink_ops {
	void (*uop_free)(struct d_ulink *ulink);                /**< with the last reference */
	bool (*uop_cmp)(struct d_ulink *ulink, void *cmp_args); /**< NULL, or what else has to be the same */
};
struct d_ulink {
	struct d_rlink      ul_link;
	struct d_uuid       ul_uuid;
	struct d_ulink_ops *ul_ops;
};

int
d_uhash_create(uint32_t feats, uint32_t bits, struct d_hash_table **htable);
void
d_uhash_destroy(struct d_hash_table *htable);
void
d_uhash_ulink_init(struct d_ulink *ulink, struct d_ulink_ops *ul_ops);
bool
d_uhash_link_empty(struct d_ulink *ulink);
bool
d_uhash_link_last_ref(struct d_ulink *ulink);
void
d_uhash_link_addref(struct d_hash_table *htable, struct d_ulink *ulink);
void
d_uhash_link_putref(struct d_hash_table *htable, struct d_ulink *ulink);
void
d_uhash_link_delete(struct d_hash_table *htable, struct d_ulink *ulink);
/** EXIST */
int
d_uhash_link_insert(struct d_hash_table *htable, struct d_uuid *key, void *cmp_args, struct d_ulink *ulink);
/** With a reference; NULL: there is none. */
struct d_ulink *
d_uhash_link_lookup(struct d_hash_table *htable, struct d_uuid *key, void *cmp_args);

#if defined(__cplusplus)
}
#endif

#endif /* __GURT_HASH_H__ */
