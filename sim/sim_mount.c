/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Creates and mounts the shared file system, paces the calls, and decides which errors a fault excuses. */
#include "sim_mount.h"

#include <daos/dfs_lib_int.h>
#include <daos_errno.h>
#include "base/errno_map.h"
#include "dfs/dir/dfs_split.h"

#define LABEL              "mounts"
#define CHUNK_BYTES        4096u
#define BEAT_NS            SIM_SEC
#define CALM_BEAT_NS       (250 * SIM_MS) /* most runs are calm for only a few seconds */
#define PLAIN_ONE_IN       4u             /* so few mounts have no write leases, like a program that uses libdfs */
#define SPLIT_ONE_IN       3u             /* with --splits, so few creates of those mounts split their directory first */
#define CALM_STRIKE_ONE_IN 50u
#define STRIKE_ONE_IN      8u /* so few bursts are hit by a fault of their own client */

bool
sim_is_calm(void)
{
	return sim.fault_nr == 0 && !sim.map_has_changed;
}

static void
work_dir_create(dfs_t *dfs, const struct sim_work *work)
{
	dfs_obj_t *top;
	int        err = dfs_open(dfs, NULL, work->name, S_IFDIR | 0755, O_CREAT | O_EXCL | O_RDWR, OC_UNKNOWN, 0, NULL, &top);

	if (err == 0 && work->populate != NULL)
		err = work->populate(dfs, top);
	SIM_CHECK(err == 0, "cannot create the files of the workload %s: %s", work->name, strerror(err));
	(void)dfs_release(top);
}

void
sim_mounts_set_up(daos_handle_t poh)
{
	dfs_attr_t    attr = {.da_file_oclass_id = sim_file_oclass(), .da_props = sim.opts.seal ? sim_cont_props() : NULL};
	daos_handle_t coh;
	dfs_t        *dfs;
	int           err = dfs_cont_create_with_label(poh, LABEL, &attr, NULL, &coh, &dfs);

	if (err == 0 && sim.opts.progressive)
		err = dfs_upgrade_layout(dfs);
	SIM_CHECK(err == 0 || err == EALREADY, "cannot create the shared file system: %s", strerror(err));
	for (uint32_t i = 0; i < SIM_WORK_NR; i++)
		if (sim.opts.work_mask & SIM_WORK_MOUNTS & 1u << i)
			work_dir_create(dfs, sim_works[i]);
	(void)dfs_umount(dfs);
	(void)daos_cont_close(coh, NULL);
}

/* ---- mounting ---- */

static int
top_open(struct sim_mount *mount)
{
	int err = mount->dfs != NULL ? 0 : dfs_mount(mount->w->poh, mount->coh, O_RDWR, &mount->dfs);

	return err != 0 ? err : dfs_lookup_rel(mount->dfs, NULL, mount->w->work->name, O_RDWR, &mount->top, NULL, NULL);
}

bool
sim_mount_open(struct sim_mount *mount, struct sim_worker *w)
{
	*mount = (struct sim_mount){.w = w, .coh = DAOS_HDL_INVAL};
	sim_tasks_begin(w->sc);
	SIM_RETRY(w, "opening a container", daos_cont_open(w->poh, LABEL, DAOS_COO_RW, &mount->coh, NULL, NULL));
	while (daos_handle_is_valid(mount->coh) && mount->top == NULL && !sim_work_gives_up(w)) {
		int err;

		sim_call_begin(w, "mounting");
		err = top_open(mount);
		SIM_CHECK(!sim_mount_call_end(mount, err) || err == 0, "worker %u cannot mount: %s", w->id, strerror(err));
	}
	if (mount->top == NULL)
		return false;
	mount->has_write_leases = psim_below(sim.opts.splits ? 2 : PLAIN_ONE_IN) != 0;
	SIM_CHECK(!mount->has_write_leases || dfs_leases_start(mount->dfs, sim_task_spawn) == 0, "no memory for leases");
	return true;
}

void
sim_mount_close(struct sim_mount *mount)
{
	if (mount->dfs != NULL)
		dfs_leases_stop(mount->dfs);
	if (mount->read_leases != NULL)
		dfs_read_leases_stop(mount->read_leases);
	sim_tasks_end(mount->w->sc);
	if (mount->read_leases != NULL)
		dfs_read_leases_destroy(mount->read_leases);
	if (mount->top != NULL)
		(void)dfs_release(mount->top);
	if (mount->dfs != NULL)
		(void)dfs_umount(mount->dfs);
	if (daos_handle_is_valid(mount->coh))
		(void)daos_cont_close(mount->coh, NULL);
}

/* ---- calls ---- */

void
sim_mount_risk_split(struct sim_mount *mount, dfs_obj_t *dir)
{
	daos_obj_id_t oid;
	int           err;

	if (!sim.opts.splits || mount->has_write_leases || psim_below(SPLIT_ONE_IN) != 0)
		return;
	(void)dfs_obj2id(dir, &oid);
	err = dfs_dir_split(mount->dfs, oid);
	sim_log("worker %u: splitting directory %lx: %s", mount->w->id, (unsigned long)dfs_oid2ino(oid), strerror(err));
}

int
sim_mount_create(struct sim_mount *mount, dfs_obj_t *dir, const char *name, mode_t mode, dfs_obj_t **ret_obj)
{
	sim_mount_risk_split(mount, dir);
	dfs_lease_want(dir);
	return dfs_open(mount->dfs, dir, name, mode, O_CREAT | O_EXCL | O_RDWR, OC_UNKNOWN, S_ISREG(mode) ? CHUNK_BYTES : 0, NULL,
			ret_obj);
}

int
sim_mount_read(struct sim_mount *mount, dfs_obj_t *file, void *buf, size_t bytes, daos_size_t *ret_bytes)
{
	d_iov_t iov;

	d_iov_set(&iov, buf, bytes);
	return dfs_read(mount->dfs, file, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, 0, ret_bytes, NULL);
}

int
sim_mount_write(struct sim_mount *mount, dfs_obj_t *file, const void *buf, size_t bytes, daos_off_t offset)
{
	d_iov_t iov;

	d_iov_set(&iov, (void *)buf, bytes);
	return dfs_write(mount->dfs, file, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, offset, NULL);
}

static int
listing_add(void *arg, const char *name, mode_t type, ino_t ino)
{
	struct sim_listing *listing = arg;

	SIM_CHECK(listing->nr < SIM_LISTING_MAX && strlen(name) < sizeof(listing->names[0]), "a listing is too long, at %s", name);
	memcpy(listing->names[listing->nr++], name, strlen(name) + 1);
	return 0;
}

int
sim_mount_list(dfs_obj_t *dir, struct sim_listing *ret_listing)
{
	daos_anchor_t anchor = {0};
	int           err = 0;

	ret_listing->nr = 0;
	while (err == 0 && !daos_anchor_is_eof(&anchor))
		err = dfs_list_typed(dir, &anchor, listing_add, ret_listing);
	return err;
}

bool
sim_mount_call_end(struct sim_mount *mount, int err)
{
	struct sim_worker *w = mount->w;

	if (err != 0)
		sim_log("worker %u: %s", w->id, strerror(err));
	if (err == 0 || err == ENOENT || err == EEXIST || err == ENOTEMPTY || err == EINVAL || err == EISDIR || err == ENOTDIR)
		return sim_call_end(w, 0, 0);
	SIM_CHECK(!sim_is_calm(), "worker %u: %s: %s, without a fault", w->id, w->doing, strerror(err));
	if (err == EIO) /* libdfs has this errno for most errors of libdaos, and for changes that were lost with a lease */
		return sim_call_end(w, sim_fault_excuses(-DER_CSUM, w->begin_ns) ? -DER_CSUM : -DER_TIMEDOUT, 0);
	return sim_call_end(w, daos_errno2der(err), 0);
}

bool
sim_mount_await_burst(struct sim_mount *mount)
{
	do {
		uint64_t beat_ns = sim_is_calm() ? CALM_BEAT_NS : BEAT_NS;

		psim_sleep_ns(beat_ns - psim_now() % beat_ns);
	} while (psim_below(2) == 0 && !sim_work_over(mount->w));
	return !sim_work_over(mount->w);
}

void
sim_mount_risk_fault(struct sim_mount *mount)
{
	if (psim_below(sim_is_calm() ? CALM_STRIKE_ONE_IN : STRIKE_ONE_IN) == 0)
		sim_client_strike_soon(mount->w->sc);
}
