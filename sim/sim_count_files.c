/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Counts the requests that small files and a recursive listing cost in an upgraded file system. Each request of a client to an
 * engine counts, also a repeated one. sim_main.c compares the counts of 3 and of 100 engines.
 */
#include "sim_disaster.h"

#include <daos/dfs_lib_int.h>
#include <fcntl.h>
#include <stdlib.h>
#include "dc/dc_svc.h"
#include "dfs/dir/dfs_listing.h"

#define FILE_NR    20u
#define FILE_BYTES 1000u
#define DIR_NR     6u   /* below the top of the tree */
#define NAME_STEP  50u  /* each directory has so many more files than the one before */
#define PAGE_NR    200u /* about as many names as the kernel asks dfuse for */

#define CALL(call) SIM_CHECK((call) == 0, "%s has failed", #call)

static uint64_t sent_nr;

int __wrap_dc_req_create(tse_task_t *task, d_rank_t rank, uint32_t tag, crt_opcode_t opc, crt_rpc_t **ret_rpc);
int __real_dc_req_create(tse_task_t *task, d_rank_t rank, uint32_t tag, crt_opcode_t opc, crt_rpc_t **ret_rpc);

int
__wrap_dc_req_create(tse_task_t *task, d_rank_t rank, uint32_t tag, crt_opcode_t opc, crt_rpc_t **ret_rpc)
{
	sent_nr++;
	return __real_dc_req_create(task, rank, tag, opc, ret_rpc);
}

struct counted_fs {
	daos_handle_t coh;
	dfs_t        *dfs;
};

static struct counted_fs
fs_mount(daos_handle_t poh)
{
	struct counted_fs fs;

	CALL(daos_cont_open(poh, "counted", DAOS_COO_RW, &fs.coh, NULL, NULL));
	CALL(dfs_mount(poh, fs.coh, O_RDWR, &fs.dfs));
	return fs;
}

static void
fs_unmount(struct counted_fs fs)
{
	CALL(dfs_umount(fs.dfs));
	CALL(daos_cont_close(fs.coh, NULL));
}

/* ---- the life of a small file ---- */

static void
file_create(dfs_t *dfs, dfs_obj_t *dir, const char *name, size_t bytes)
{
	static char data[FILE_BYTES];
	dfs_obj_t  *file;
	d_iov_t     iov;

	d_iov_set(&iov, data, bytes);
	CALL(dfs_open(dfs, dir, name, S_IFREG | 0644, O_RDWR | O_CREAT | O_EXCL, 0, 0, NULL, &file));
	CALL(dfs_write(dfs, file, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, 0, NULL));
	CALL(dfs_release(file));
}

static void
file_read(dfs_t *dfs, const char *name)
{
	static char data[4 * FILE_BYTES];
	daos_size_t bytes = 0;
	dfs_obj_t  *file;
	d_iov_t     iov;

	d_iov_set(&iov, data, sizeof(data));
	CALL(dfs_open(dfs, NULL, name, S_IFREG, O_RDONLY, 0, 0, NULL, &file));
	CALL(dfs_read(dfs, file, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, 0, &bytes, NULL));
	SIM_CHECK(bytes == FILE_BYTES, "a read has returned %lu bytes", (unsigned long)bytes);
	CALL(dfs_release(file));
}

static void
step_run(dfs_t *dfs, enum sim_file_step step, const char *name)
{
	struct stat st;

	if (step == SIM_FILE_CREATE) {
		file_create(dfs, NULL, name, FILE_BYTES);
	} else if (step == SIM_FILE_EXAMINE) {
		CALL(dfs_stat(dfs, NULL, name, &st));
		SIM_CHECK(st.st_size == FILE_BYTES, "a file has %ld bytes", (long)st.st_size);
	} else if (step == SIM_FILE_READ) {
		file_read(dfs, name);
	} else {
		CALL(dfs_remove(dfs, NULL, name, false, NULL));
	}
}

/** The pause after each step lets all replicas learn of the writes. Otherwise a replica may send a reader on to its leader. */
static void
steps_count(dfs_t *dfs, struct sim_result *result)
{
	char name[16];

	file_create(dfs, NULL, "first", FILE_BYTES); /* the mount allocates its object numbers */
	for (enum sim_file_step step = 0; step < SIM_FILE_STEP_NR; step++) {
		uint64_t before;

		psim_sleep_ns(SIM_SEC);
		before = sent_nr;
		for (uint32_t i = 0; i < FILE_NR; i++) {
			snprintf(name, sizeof(name), "file%u", i);
			step_run(dfs, step, name);
		}
		result->file_request_nrs[step] = sent_nr - before;
	}
}

/* ---- a tree ---- */

/** Each directory is inside the one before it. File i has i + 1 bytes. */
static void
tree_create(dfs_t *dfs, dfs_obj_t *parent, uint32_t depth)
{
	dfs_obj_t *dir;
	char       name[16];

	CALL(dfs_open(dfs, parent, "tree", S_IFDIR | 0755, O_RDWR | O_CREAT | O_EXCL, 0, 0, NULL, &dir));
	for (uint32_t i = 0; i < depth * NAME_STEP; i++) {
		snprintf(name, sizeof(name), "%u", i + 1);
		file_create(dfs, dir, name, i + 1);
	}
	if (depth < DIR_NR)
		tree_create(dfs, dir, depth + 1);
	CALL(dfs_release(dir));
}

/** Makes the calls that dfuse makes for `ls -lR`. Returns the number of names. */
static uint32_t
tree_list(dfs_obj_t *dir)
{
	daos_anchor_t anchor = DAOS_ANCHOR_INIT;
	uint32_t      name_nr = 0;

	while (!daos_anchor_is_eof(&anchor)) {
		struct dfs_listing *page;

		CALL(dfs_listing_read(dir, &anchor, PAGE_NR, &page));
		for (const struct dfs_listed *listed = page->names; listed < page->names + page->nr; listed++) {
			struct stat st;
			dfs_obj_t  *obj;

			CALL(dfs_listed_open(dir, listed, O_RDONLY, &obj, &st));
			SIM_CHECK(S_ISDIR(st.st_mode) || st.st_size == strtol(listed->name, NULL, 10), "file %s has %ld bytes",
				  listed->name, (long)st.st_size);
			name_nr += 1 + (S_ISDIR(st.st_mode) ? tree_list(obj) : 0);
			CALL(dfs_release(obj));
		}
		dfs_listing_free(page);
	}
	return name_nr;
}

static int
writer_main(daos_handle_t poh, void *result)
{
	struct daos_prop_entry one_failure = {.dpe_type = DAOS_PROP_CO_REDUN_FAC, .dpe_val = 1};
	dfs_attr_t             attr = {.da_props = &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &one_failure}};
	struct counted_fs      fs;

	CALL(dfs_cont_create_with_label(poh, "counted", &attr, NULL, &fs.coh, &fs.dfs));
	steps_count(fs.dfs, result);
	tree_create(fs.dfs, NULL, 0);
	fs_unmount(fs);
	return 0;
}

static int
lister_main(daos_handle_t poh, void *arg)
{
	struct counted_fs fs = fs_mount(poh);
	dfs_obj_t        *top;
	uint64_t          request_nr;
	uint32_t          name_nr;

	CALL(dfs_lookup_rel(fs.dfs, NULL, "tree", O_RDONLY, &top, NULL, NULL));
	request_nr = sent_nr;
	name_nr = tree_list(top);
	request_nr = sent_nr - request_nr;
	printf("%u engines: listing %u names in %u directories took %lu requests\n", sim.opts.engine_nr, name_nr, DIR_NR + 1,
	       (unsigned long)request_nr);
	SIM_CHECK(name_nr == DIR_NR + NAME_STEP * DIR_NR * (DIR_NR + 1) / 2, "the listing has %u names", name_nr);
	SIM_CHECK(request_nr > DIR_NR, "the requests were not counted");
	SIM_CHECK(request_nr <= name_nr / 100 + 2 * (DIR_NR + 1),
		  "that is more than one for 100 names plus two for each directory");
	CALL(dfs_release(top));
	fs_unmount(fs);
	return 0;
}

void
counts_of_files(struct sim_result *result)
{
	const uint64_t *nrs = result->file_request_nrs;

	hosts_set_up(300, 16ull << 20);
	CALL(hosts_client_run(writer_main, result));
	printf("%u engines: %u files of %u bytes took %lu requests to create, %lu to examine, %lu to read and %lu to remove\n",
	       sim.opts.engine_nr, FILE_NR, FILE_BYTES, (unsigned long)nrs[SIM_FILE_CREATE], (unsigned long)nrs[SIM_FILE_EXAMINE],
	       (unsigned long)nrs[SIM_FILE_READ], (unsigned long)nrs[SIM_FILE_REMOVE]);
	for (enum sim_file_step step = 0; step < SIM_FILE_STEP_NR; step++)
		SIM_CHECK(nrs[step] >= FILE_NR, "the requests were not counted");
	hosts_sleep(SIM_SEC);
	CALL(hosts_client_run(lister_main, NULL));
}
