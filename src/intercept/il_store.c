/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Containers stay open until the process ends. After exec, _exit() or a signal, daos_agent closes them. */
#include "intercept/il_store.h"

#include <daos_fs.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include "base/errno_map.h"
#include "base/list.h"
#include "base/log.h"
#include "client/client_init.h"
#include "dc/dc.h"
#include "dc/dc_call.h"
#include "dfs/dfs_ext.h"

/* To *_global2local() O_RDONLY alone, which is 0, means "as described". */
#define ONLY_READ (O_RDONLY | O_NOCTTY)

struct container {
	d_list_t                  link;
	struct dfuse_bypass_mount where;
	daos_handle_t             poh, coh;
	dfs_t                    *dfs;
	int                       flags; /* O_RDWR or ONLY_READ */
	atomic_bool               failed;
};

struct il_object {
	d_list_t          link;
	struct container *cont;
	dfs_obj_t        *obj;
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* of the lists */
static d_list_t        containers, objects;

static void
container_disconnect(struct container *c)
{
	if (c->dfs != NULL)
		(void)dfs_umount(c->dfs);
	if (daos_handle_is_valid(c->coh))
		(void)daos_cont_close(c->coh, NULL);
	if (daos_handle_is_valid(c->poh))
		(void)daos_pool_disconnect(c->poh, NULL);
}

static int
container_connect(struct container *c)
{
	char    pool[UUID_STR_LEN], cont[UUID_STR_LEN];
	d_iov_t desc;
	int     rc;

	uuid_unparse(c->where.pool, pool);
	uuid_unparse(c->where.cont, cont);
	rc = daos_pool_connect(pool, NULL, DAOS_PC_RO, &c->poh, NULL, NULL);
	if (rc != 0)
		return daos_der2errno(rc);
	c->flags = O_RDWR;
	rc = c->where.read_only ? -DER_NO_PERM : daos_cont_open(c->poh, cont, DAOS_COO_RW, &c->coh, NULL, NULL);
	if (rc == -DER_NO_PERM) {
		c->flags = ONLY_READ;
		rc = daos_cont_open(c->poh, cont, DAOS_COO_RO, &c->coh, NULL, NULL);
	}
	d_iov_set(&desc, c->where.desc, c->where.desc_bytes);
	rc = rc != 0 ? daos_der2errno(rc) : dfs_global2local(c->poh, c->coh, c->flags, desc, &c->dfs);
	if (rc != 0)
		container_disconnect(c);
	return rc;
}

/** With the lock held. */
static int
container_get(const struct dfuse_bypass_mount *where, struct container **ret_cont)
{
	struct container *c;
	int               rc;

	d_list_for_each(c, &containers, link) {
		if (memcmp(&c->where, where, sizeof(*where)) == 0) {
			*ret_cont = c;
			return c->failed ? EALREADY : 0;
		}
	}
	c = calloc(1, sizeof(*c));
	if (c == NULL)
		return ENOMEM;
	c->where = *where;
	rc = container_connect(c);
	c->failed = rc != 0;
	d_list_add_tail(&c->link, &containers);
	*ret_cont = c;
	return rc;
}

static int
store_open(struct dfuse_bypass_file *where, struct il_object **ret_object)
{
	struct il_object *object;
	d_iov_t           desc;
	int               rc;

	if (where->desc_bytes > sizeof(where->desc) || where->mount.desc_bytes > sizeof(where->mount.desc))
		return EPROTO;
	object = calloc(1, sizeof(*object));
	if (object == NULL)
		return ENOMEM;
	d_iov_set(&desc, where->desc, where->desc_bytes);
	pthread_mutex_lock(&lock);
	rc = container_get(&where->mount, &object->cont);
	if (rc == 0)
		rc = dfs_obj_global2local(object->cont->dfs, object->cont->flags, desc, &object->obj);
	if (rc == 0)
		d_list_add_tail(&object->link, &objects);
	pthread_mutex_unlock(&lock);
	if (rc == 0)
		*ret_object = object;
	else
		free(object);
	return rc;
}

static void
store_close(struct il_object *object)
{
	pthread_mutex_lock(&lock);
	d_list_del(&object->link);
	pthread_mutex_unlock(&lock);
	(void)dfs_release(object->obj);
	free(object);
}

/**
 * A file that another client has removed reads like a hole. So if there was a hole and the file's name is gone, this reports that
 * nothing was read. The caller then reads through the mount, which can tell a renamed file from a removed one.
 */
static int
read_confirmed(struct il_object *object, d_sg_list_t *sgl, off_t offset, daos_size_t *ret_bytes)
{
	uint64_t hole_read_nr = dfs_file_hole_read_nr(object->obj);
	int      rc = dfs_read(object->cont->dfs, object->obj, sgl, offset, ret_bytes, NULL);

	if (rc == 0 && dfs_file_hole_read_nr(object->obj) != hole_read_nr && dfs_obj_confirm(object->obj) != 0)
		*ret_bytes = 0;
	return rc;
}

static int
store_transfer(struct il_object *object, bool write, const struct iovec *iovs, int iov_nr, off_t offset, size_t *ret_bytes)
{
	struct container *c = object->cont;
	d_sg_list_t       sgl = {.sg_nr = (uint32_t)iov_nr};
	daos_size_t       bytes = 0;
	int               rc;

	if (c->failed)
		return EALREADY;
	if (write && c->flags != O_RDWR)
		return EACCES;
	sgl.sg_iovs = malloc(sgl.sg_nr * sizeof(*sgl.sg_iovs));
	if (sgl.sg_iovs == NULL)
		return ENOMEM;
	for (int i = 0; i < iov_nr; i++) {
		d_iov_set(&sgl.sg_iovs[i], iovs[i].iov_base, iovs[i].iov_len);
		bytes += iovs[i].iov_len;
	}
	rc = write ? dfs_write(c->dfs, object->obj, &sgl, offset, NULL) : read_confirmed(object, &sgl, offset, &bytes);
	free(sgl.sg_iovs);
	if (rc == 0)
		*ret_bytes = bytes;
	else if (rc != ENOSPC && rc != ENOMEM) /* evicted, or out of reach: each further try could take a timeout */
		c->failed = true;
	return rc;
}

static uint64_t
store_chunk_bytes(struct il_object *object)
{
	daos_size_t bytes;

	return dfs_get_chunk_size(object->obj, &bytes) == 0 ? bytes : DFS_DEFAULT_CHUNK_SIZE;
}

static uint64_t
store_written_at(struct il_object *object)
{
	struct timespec mtime;
	daos_epoch_t    epoch;

	return dfs_obj_changed_at(object->obj, &epoch, &mtime) == 0 ? epoch : 0;
}

static int
store_stat(struct il_object *dir, const char *name, dfs_wanted_cb_t wanted, void *arg, struct stat *ret_st)
{
	int rc = dir->cont->failed ? EALREADY : dfs_stat_if(dir->obj, name, wanted, arg, ret_st);

	if (rc != 0 && rc != ENOENT && rc != ECANCELED && rc != ENOMEM)
		dir->cont->failed = true;
	return rc;
}

static int
store_start(uint32_t ctx_nr_max)
{
	struct client_attr attr = {.modules = client_modules, .module_nr = CLIENT_MODULE_NR, .sync_ctx_nr_max = ctx_nr_max};
	int                rc;

	d_list_init(&containers);
	d_list_init(&objects);
	if (client_current() != NULL)
		return daos_der2errno(client_default_reinit(&attr));
	rc = d_log_init();
	return daos_der2errno(rc != 0 ? rc : client_default_init(&attr));
}

static void
store_stop(void)
{
	struct il_object *object;
	struct container *c;

	while ((object = d_list_first(&objects, struct il_object, link)) != NULL)
		store_close(object);
	while ((c = d_list_first(&containers, struct container, link)) != NULL) {
		d_list_del(&c->link);
		if (!c->failed)
			container_disconnect(c);
		free(c);
	}
	(void)daos_fini();
}

__attribute__((visibility("default"))) const struct il_store il_store __asm__(IL_STORE_SYMBOL) = {
	.start = store_start,
	.stop = store_stop,
	.open = store_open,
	.close = store_close,
	.transfer = store_transfer,
	.chunk_bytes = store_chunk_bytes,
	.written_at = store_written_at,
	.stat = store_stat,
};
