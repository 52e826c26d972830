/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/daos/daos_obj_copy.h"

#include <daos_errno.h>
#include <stdlib.h>

static int
obj_read(daos_handle_t coh, daos_handle_t th, daos_obj_id_t oid, obj_put_t put, void *arg)
{
	struct obj_reader reader = {.th = th, .put = put, .arg = arg};
	int               rc = daos_obj_open(coh, oid, DAOS_OO_RO, &reader.oh, NULL);

	if (rc != 0)
		return rc;
	rc = obj_read_all(&reader);
	(void)daos_obj_close(reader.oh, NULL);
	free(reader.buf);
	return rc;
}

int
obj_punch_by_id(daos_handle_t coh, daos_obj_id_t oid)
{
	daos_handle_t oh;
	int           rc = daos_obj_open(coh, oid, DAOS_OO_RW, &oh, NULL);

	if (rc != 0)
		return rc;
	rc = daos_obj_punch(oh, DAOS_TX_NONE, 0, NULL);
	(void)daos_obj_close(oh, NULL);
	return rc;
}

/** The library unwraps the container's key when it opens the first object. */
int
obj_check_secret(daos_handle_t coh)
{
	daos_obj_id_t oid = {.lo = 1};
	daos_handle_t oh;
	int           rc = daos_obj_generate_oid(coh, &oid, DAOS_OT_MULTI_HASHED, OC_UNKNOWN, 0, 0);

	if (rc == 0)
		rc = daos_obj_open(coh, oid, DAOS_OO_RO, &oh, NULL);
	return rc != 0 ? rc : daos_obj_close(oh, NULL);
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
