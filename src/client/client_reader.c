/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "client/client_reader.h"

#include <daos_errno.h>
#include <stdlib.h>

#include "base/grow.h"

#define KEYS_AT_ONCE  128
#define LIST_BYTES    65536
#define RECXS_AT_ONCE 64
#define PIECE_BYTES   (4u << 20)

static int
reserve(struct obj_reader *j, size_t bytes)
{
	char *buf = bytes <= j->room ? j->buf : realloc(j->buf, bytes);

	if (buf == NULL)
		return -DER_NOMEM;
	j->buf = buf;
	j->room = MAX_OF(bytes, j->room);
	return 0;
}

/** Read what @iod names, and give it away. */
static int
move(struct obj_reader *j, daos_key_t *dkey, daos_iod_t *iod, size_t bytes)
{
	d_iov_t     iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	uint64_t    rec_bytes = iod->iod_size;
	int         rc = reserve(j, bytes);

	if (rc != 0)
		return rc;
	d_iov_set(&iov, j->buf, bytes);
	rc = daos_obj_fetch(j->oh, j->th, 0, dkey, 1, iod, &sgl, NULL, NULL);
	if (rc != 0)
		return rc;
	if (iod->iod_size != rec_bytes) /* the snapshot lacks a value that it has listed */
		return -DER_DATA_LOSS;
	return j->put(j->arg, dkey, iod, j->buf, bytes);
}

static int
copy_single(struct obj_reader *j, daos_key_t *dkey, daos_key_t *akey)
{
	daos_iod_t iod = {.iod_name = *akey, .iod_type = DAOS_IOD_SINGLE, .iod_size = DAOS_REC_ANY, .iod_nr = 1};
	int        rc = daos_obj_fetch(j->oh, j->th, 0, dkey, 1, &iod, NULL, NULL, NULL);

	return rc != 0 || iod.iod_size == 0 ? rc : move(j, dkey, &iod, iod.iod_size);
}

static int
extents_add(struct obj_extents *list, daos_recx_t extent)
{
	daos_recx_t *last = list->nr == 0 ? NULL : &list->v[list->nr - 1];

	if (last != NULL && extent.rx_idx < last->rx_idx)
		return -DER_PROTO;
	if (last != NULL && extent.rx_idx - last->rx_idx <= last->rx_nr) {
		last->rx_nr = MAX_OF(last->rx_nr, extent.rx_idx - last->rx_idx + extent.rx_nr);
		return 0;
	}
	if (LIST_MAKE_ROOM(list) != 0)
		return -DER_NOMEM;
	list->v[list->nr++] = extent;
	return 0;
}

int
obj_extents_list(daos_handle_t oh, daos_handle_t th, daos_key_t *dkey, daos_key_t *akey, struct obj_extents *list)
{
	daos_recx_t        recxs[RECXS_AT_ONCE];
	daos_epoch_range_t eprs[RECXS_AT_ONCE];
	daos_anchor_t      anchor = {0};
	int                rc = 0;

	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		uint32_t    nr = RECXS_AT_ONCE;
		daos_size_t rec_bytes = 0;

		rc = daos_obj_list_recx(oh, th, dkey, akey, &rec_bytes, &nr, recxs, eprs, &anchor, true, NULL);
		for (uint32_t i = 0; rc == 0 && i < nr; i++) {
			list->rec_bytes = rec_bytes;
			rc = rec_bytes == 0 ? -DER_PROTO : extents_add(list, recxs[i]);
		}
	}
	return rc;
}

bool
obj_extents_first(const struct obj_extents *list, uint64_t idx, uint64_t end, daos_recx_t *ret_part)
{
	size_t low = 0, high = list->nr;

	while (low < high) {
		size_t middle = low + (high - low) / 2;

		if (list->v[middle].rx_idx + list->v[middle].rx_nr <= idx)
			low = middle + 1;
		else
			high = middle;
	}
	if (idx >= end || low == list->nr || list->v[low].rx_idx >= end)
		return false;
	ret_part->rx_idx = MAX_OF(idx, list->v[low].rx_idx);
	ret_part->rx_nr = MIN_OF(end, list->v[low].rx_idx + list->v[low].rx_nr) - ret_part->rx_idx;
	return true;
}

/** Pieces end at multiples of their size, so that they do not cut the stripes of an erasure code. */
int
obj_read_extent(struct obj_reader *reader, daos_key_t *dkey, daos_key_t *akey, uint64_t rec_bytes, daos_recx_t extent)
{
	uint64_t    end = extent.rx_idx + extent.rx_nr, at_once = MAX_OF(PIECE_BYTES / rec_bytes, 1u);
	daos_recx_t piece = extent;
	daos_iod_t  iod = {.iod_name = *akey, .iod_type = DAOS_IOD_ARRAY, .iod_size = rec_bytes, .iod_nr = 1, .iod_recxs = &piece};
	int         rc = 0;

	for (; rc == 0 && piece.rx_idx < end; piece.rx_idx += piece.rx_nr) {
		piece.rx_nr = MIN_OF(end - piece.rx_idx, at_once - piece.rx_idx % at_once);
		rc = move(reader, dkey, &iod, piece.rx_nr * rec_bytes);
	}
	return rc;
}

static int
copy_array(struct obj_reader *j, daos_key_t *dkey, daos_key_t *akey)
{
	struct obj_extents list = {0};
	int                rc = obj_extents_list(j->oh, j->th, dkey, akey, &list);

	for (size_t i = 0; rc == 0 && i < list.nr; i++)
		rc = obj_read_extent(j, dkey, akey, list.rec_bytes, list.v[i]);
	free(list.v);
	return rc;
}

/** An akey is empty if it is read as the other kind of value. */
int
obj_read_akey(struct obj_reader *reader, daos_key_t *dkey, daos_key_t *akey)
{
	return copy_single(reader, dkey, akey) ?: copy_array(reader, dkey, akey);
}

/** A list of keys in progress: dkeys, or those of one. */
struct keys {
	daos_handle_t   oh, th;
	daos_key_t     *dkey; /**< NULL: of the object */
	daos_anchor_t   anchor;
	daos_key_desc_t kds[KEYS_AT_ONCE];
	char           *buf;
	size_t          room;
	uint32_t        nr;
};

static int
list_once(struct keys *k)
{
	d_iov_t     iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	k->nr = KEYS_AT_ONCE;
	d_iov_set(&iov, k->buf, k->room);
	if (k->dkey != NULL)
		return daos_obj_list_akey(k->oh, k->th, k->dkey, &k->nr, k->kds, &sgl, &k->anchor, NULL);
	return daos_obj_list_dkey(k->oh, k->th, &k->nr, k->kds, &sgl, &k->anchor, NULL);
}

static int
list_more(struct keys *k)
{
	int   rc = list_once(k);
	char *more;

	while (rc == -DER_KEY2BIG) {
		more = realloc(k->buf, k->kds[0].kd_key_len);
		if (more == NULL)
			return -DER_NOMEM;
		k->buf = more;
		k->room = k->kds[0].kd_key_len;
		rc = list_once(k);
	}
	return rc;
}

int
obj_each_key(daos_handle_t oh, daos_handle_t th, daos_key_t *dkey, obj_key_cb_t cb, void *arg)
{
	struct keys *k = calloc(1, sizeof(*k));
	daos_key_t   key;
	int          rc = k == NULL || (k->buf = malloc(LIST_BYTES)) == NULL ? -DER_NOMEM : 0;

	if (rc == 0)
		k->room = LIST_BYTES;
	while (rc == 0 && !daos_anchor_is_eof(&k->anchor)) {
		char    *at;
		uint32_t i;

		k->oh = oh;
		k->th = th;
		k->dkey = dkey;
		rc = list_more(k);
		at = k->buf;
		for (i = 0; rc == 0 && i < k->nr; i++) {
			d_iov_set(&key, at, k->kds[i].kd_key_len);
			rc = cb(arg, &key, &k->kds[i]);
			at += k->kds[i].kd_key_len;
		}
	}
	if (k != NULL)
		free(k->buf);
	free(k);
	return rc;
}

static int
copy_akey(void *arg, daos_key_t *akey, const daos_key_desc_t *kd)
{
	struct obj_reader *j = arg;

	return kd->kd_val_type == DAOS_IOD_ARRAY ? copy_array(j, j->dkey, akey) : copy_single(j, j->dkey, akey);
}

int
obj_read_dkey(struct obj_reader *reader, daos_key_t *dkey)
{
	reader->dkey = dkey;
	return obj_each_key(reader->oh, reader->th, dkey, copy_akey, reader);
}

static int
copy_dkey(void *arg, daos_key_t *dkey, const daos_key_desc_t *kd)
{
	return obj_read_dkey(arg, dkey);
}

int
obj_read_all(struct obj_reader *reader)
{
	return obj_each_key(reader->oh, reader->th, NULL, copy_dkey, reader);
}
