/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/daos/daos_obj_copy.h"

#include <daos_errno.h>
#include <stdlib.h>
#include <string.h>

#define KEYS_AT_ONCE  128
#define LIST_BYTES    65536
#define RECXS_AT_ONCE 64
#define PIECE_BYTES   (4u << 20)

/** An object while it is read. */
struct job {
	daos_handle_t src, th;
	daos_key_t   *dkey; /**< that is being read */
	obj_put_t     put;
	void         *arg;
	char         *buf;
	size_t        room;
};

static int
reserve(struct job *j, size_t bytes)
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
move(struct job *j, daos_key_t *dkey, daos_iod_t *iod, size_t bytes)
{
	d_iov_t     iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	int         rc = reserve(j, bytes);

	if (rc != 0)
		return rc;
	d_iov_set(&iov, j->buf, bytes);
	rc = daos_obj_fetch(j->src, j->th, 0, dkey, 1, iod, &sgl, NULL, NULL);
	if (rc != 0)
		return rc;
	return j->put(j->arg, dkey, iod, j->buf, bytes);
}

static int
copy_single(struct job *j, daos_key_t *dkey, daos_key_t *akey)
{
	daos_iod_t iod = {.iod_name = *akey, .iod_type = DAOS_IOD_SINGLE, .iod_size = DAOS_REC_ANY, .iod_nr = 1};
	int        rc = daos_obj_fetch(j->src, j->th, 0, dkey, 1, &iod, NULL, NULL, NULL);

	return rc != 0 || iod.iod_size == 0 ? rc : move(j, dkey, &iod, iod.iod_size);
}

static int
copy_array(struct job *j, daos_key_t *dkey, daos_key_t *akey)
{
	daos_recx_t        recxs[RECXS_AT_ONCE], piece;
	daos_epoch_range_t eprs[RECXS_AT_ONCE];
	daos_anchor_t      anchor = {0};
	daos_iod_t         iod = {.iod_name = *akey, .iod_type = DAOS_IOD_ARRAY, .iod_nr = 1, .iod_recxs = &piece};
	int                rc = 0;

	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		uint32_t nr = RECXS_AT_ONCE, i;

		rc = daos_obj_list_recx(j->src, j->th, dkey, akey, &iod.iod_size, &nr, recxs, eprs, &anchor, true, NULL);
		for (i = 0; rc == 0 && i < nr; i++) {
			uint64_t end = recxs[i].rx_idx + recxs[i].rx_nr, at_once = MAX_OF(PIECE_BYTES / iod.iod_size, 1u);

			for (piece = recxs[i]; rc == 0 && piece.rx_idx < end; piece.rx_idx += piece.rx_nr) {
				piece.rx_nr = MIN_OF(end - piece.rx_idx, at_once);
				rc = move(j, dkey, &iod, piece.rx_nr * iod.iod_size);
			}
		}
	}
	return rc;
}

/** A list of keys under way: dkeys, or those of one. */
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
	struct job *j = arg;

	return kd->kd_val_type == DAOS_IOD_ARRAY ? copy_array(j, j->dkey, akey) : copy_single(j, j->dkey, akey);
}

static int
copy_dkey(void *arg, daos_key_t *dkey, const daos_key_desc_t *kd)
{
	struct job *j = arg;

	j->dkey = dkey;
	return obj_each_key(j->src, j->th, dkey, copy_akey, j);
}

int
obj_read(daos_handle_t coh, daos_handle_t th, daos_obj_id_t oid, obj_put_t put, void *arg)
{
	struct job j = {.th = th, .put = put, .arg = arg};
	int        rc = daos_obj_open(coh, oid, DAOS_OO_RO, &j.src, NULL);

	if (rc != 0)
		return rc;
	rc = obj_each_key(j.src, th, NULL, copy_dkey, &j);
	(void)daos_obj_close(j.src, NULL);
	free(j.buf);
	return rc;
}

/** An object that is written. */
struct copy_to {
	struct obj_copy *c;
	daos_handle_t    dst;
};

static int
write_value(void *arg, daos_key_t *dkey, daos_iod_t *iod, void *data, size_t bytes)
{
	struct copy_to *to = arg;
	d_iov_t         iov;
	d_sg_list_t     sgl = {.sg_nr = 1, .sg_iovs = &iov};

	d_iov_set(&iov, data, bytes);
	to->c->bytes += bytes;
	return daos_obj_update(to->dst, DAOS_TX_NONE, 0, dkey, 1, iod, &sgl, NULL);
}

int
obj_copy_run(struct obj_copy *c, daos_obj_id_t oid)
{
	struct copy_to to = {.c = c};
	int            rc = daos_obj_open(c->dst, oid, DAOS_OO_RW, &to.dst, NULL);

	if (rc != 0)
		return rc;
	rc = obj_read(c->src, c->th, oid, write_value, &to);
	(void)daos_obj_close(to.dst, NULL);
	c->obj_nr++;
	return rc;
}
