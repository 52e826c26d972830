/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** One client truncates a log while another appends to it, as with copytruncate of logrotate. Each pauses before each request. */
#include "testcluster.h"

#include <fcntl.h>
#include <semaphore.h>
#include <stdio.h>
#include <string.h>
#include <daos.h>
#include <daos_fs.h>
#include "dc/dc_call.h"
#include "dfs/dfs_ext.h"
#include "object/obj_rpc.h"
#include "platform/platform.h"
#include "vos/vos.h"

#define CHUNK    4096u
#define RECORD   "record"
#define OK(call) assert_int_equal(call, 0)

static struct testcluster *tc;

static struct actor {
	struct client *client;
	daos_handle_t  poh, coh;
	dfs_t         *fs;
	dfs_obj_t     *file;
	unsigned       request_nr, pause_at; /* pause_at 0: never */
	void (*pause)(void);
	int rc;
} cutter, appender;

static struct plat_thread *append_thread;
static sem_t               append_rests, cut_ended;

int __wrap_dc_req_create(tse_task_t *task, d_rank_t rank, uint32_t tag, uint32_t opc, crt_rpc_t **ret_rpc);
int __real_dc_req_create(tse_task_t *task, d_rank_t rank, uint32_t tag, uint32_t opc, crt_rpc_t **ret_rpc);

int
__wrap_dc_req_create(tse_task_t *task, d_rank_t rank, uint32_t tag, uint32_t opc, crt_rpc_t **ret_rpc)
{
	struct actor *actor = dc_task2client(task) == cutter.client ? &cutter : &appender;

	if (CRT_OPC_MOD(opc) == CRT_MOD_OBJ && ++actor->request_nr == actor->pause_at)
		actor->pause();
	return __real_dc_req_create(task, rank, tag, opc, ret_rpc);
}

static _Atomic bool chunks_are_lost;

typeof(vos_obj_query_key) __wrap_vos_obj_query_key, __real_vos_obj_query_key;

/** A shard that has lost the last chunk still knows where the array ends, but refuses a query of that chunk. */
MAY_YIELD int
__wrap_vos_obj_query_key(struct vos_cont *cont, daos_unit_oid_t oid, uint32_t flags, daos_epoch_t epoch, daos_key_t *dkey,
			 daos_key_t *akey, daos_recx_t *recx, daos_size_t *ret_cell_size, daos_epoch_t *ret_max_write)
{
	if (chunks_are_lost && flags == (DAOS_GET_MAX | DAOS_GET_RECX))
		return -DER_IO;
	return __real_vos_obj_query_key(cont, oid, flags, epoch, dkey, akey, recx, ret_cell_size, ret_max_write);
}

static int
start(void **state)
{
	struct actor *actors[] = {&appender, &cutter};

	tc = tc_start(&(struct tc_opts){.engine_nr = 1, .tgt_nr = 2});
	tc_pool_create(tc, "pool", NULL);
	for (unsigned i = 0; i < ARRAY_NR(actors); i++) {
		struct actor *a = actors[i];

		a->client = tc_client_start(tc);
		OK(daos_pool_connect("pool", NULL, DAOS_PC_RW, &a->poh, NULL, NULL));
		if (i == 0)
			OK(dfs_cont_create_with_label(a->poh, "cont", &(dfs_attr_t){.da_chunk_size = CHUNK}, NULL, NULL, NULL));
		OK(daos_cont_open(a->poh, "cont", DAOS_COO_RW, &a->coh, NULL, NULL));
		OK(dfs_mount(a->poh, a->coh, O_RDWR, &a->fs));
	}
	return 0;
}

static int
stop(void **state)
{
	struct actor *actors[] = {&appender, &cutter};

	for (unsigned i = 0; i < ARRAY_NR(actors); i++) {
		client_set_current(actors[i]->client);
		OK(dfs_umount(actors[i]->fs));
		OK(daos_cont_close(actors[i]->coh, NULL));
		OK(daos_pool_disconnect(actors[i]->poh, NULL));
		tc_client_stop(tc, actors[i]->client);
	}
	tc_stop(tc);
	return 0;
}

static int
bytes_write(struct actor *actor, daos_off_t off, size_t bytes)
{
	char    text[2 * CHUNK];
	d_iov_t iov;

	d_iov_set(&iov, memset(text, 'x', bytes), bytes);
	return dfs_write(actor->fs, actor->file, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, off, NULL);
}

static void
log_open(daos_oclass_id_t cid, size_t bytes)
{
	static unsigned nr;
	char            name[16];

	snprintf(name, sizeof(name), "log%u", nr++);
	client_set_current(appender.client);
	OK(dfs_open(appender.fs, NULL, name, S_IFREG | 0600, O_RDWR | O_CREAT, cid, 0, NULL, &appender.file));
	OK(bytes_write(&appender, 0, bytes));
	client_set_current(cutter.client);
	OK(dfs_lookup_rel(cutter.fs, NULL, name, O_RDWR, &cutter.file, NULL, NULL));
	cutter.request_nr = appender.request_nr = 0;
}

static void
log_close(void)
{
	OK(dfs_release(cutter.file));
	client_set_current(appender.client);
	OK(dfs_release(appender.file));
}

/** The log has its first @kept bytes, and then the whole record or nothing. */
static bool
log_is_right(size_t kept)
{
	char        text[3 * CHUNK + 1] = {0};
	daos_size_t bytes;
	d_iov_t     iov;

	d_iov_set(&iov, text, sizeof(text) - 1);
	OK(dfs_read(cutter.fs, cutter.file, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, 0, &bytes, NULL));
	return strspn(text, "x") == kept && (bytes == kept || (bytes == kept + strlen(RECORD) && strcmp(text + kept, RECORD) == 0));
}

static void
append_run(void *arg)
{
	client_set_current(appender.client);
	appender.rc = dfs_append(appender.fs, appender.file, RECORD, strlen(RECORD), &(daos_off_t){0}, &(size_t){0});
	sem_post(&append_rests);
}

static void
append_begin(void)
{
	OK(plat_thread_create("appender", append_run, NULL, &append_thread));
	OK(sem_wait(&append_rests));
}

static void
append_pause(void)
{
	sem_post(&append_rests);
	sem_wait(&cut_ended);
}

struct race {
	daos_oclass_id_t cid;
	size_t           from, to; /* the size of the log */
	unsigned         cut_at, append_at;
};

enum paused { PAUSED_NONE, PAUSED_CUTTER, PAUSED_BOTH };

/** The append begins before request @cut_at of the truncation. Its own request @append_at waits until the truncation has ended. */
static enum paused
race_run(const struct race *race)
{
	enum paused paused = PAUSED_NONE;

	OK(sem_init(&append_rests, 0, 0));
	OK(sem_init(&cut_ended, 0, 0));
	log_open(race->cid, race->from);
	cutter.pause = append_begin;
	cutter.pause_at = race->cut_at;
	appender.pause = append_pause;
	appender.pause_at = race->append_at;
	OK(dfs_punch(cutter.fs, cutter.file, race->to, DFS_MAX_FSIZE));
	sem_post(&cut_ended);
	if (cutter.request_nr >= race->cut_at) {
		plat_thread_join(append_thread);
		OK(appender.rc);
		paused = appender.request_nr >= race->append_at ? PAUSED_BOTH : PAUSED_CUTTER;
	}
	cutter.pause_at = appender.pause_at = 0;
	if (!log_is_right(race->to))
		fail_msg("from %zu to %zu bytes, with pauses at %u and %u", race->from, race->to, race->cut_at, race->append_at);
	log_close();
	return paused;
}

static void
races_run(daos_oclass_id_t cid)
{
	static const size_t sizes[][2] = {{CHUNK - 2, 0}, {CHUNK, 0}, {2 * CHUNK - 2, 0}, {2 * CHUNK, 0}, {2 * CHUNK, CHUNK + 5}};

	for (unsigned i = 0; i < ARRAY_NR(sizes); i++) {
		struct race race = {cid, sizes[i][0], sizes[i][1], 1, 1};
		enum paused paused;

		while ((paused = race_run(&race)) != PAUSED_NONE) {
			race.cut_at += paused == PAUSED_CUTTER;
			race.append_at = paused == PAUSED_CUTTER ? 1 : race.append_at + 1;
		}
		assert_true(race.cut_at > 1);
	}
}

static void
a_progressive_log_gets_no_zeros(void **state)
{
	races_run(0);
}

static void
a_plain_log_gets_no_zeros(void **state)
{
	races_run(OC_SX);
}

static void
a_lost_chunk_does_not_stop_an_append_behind_it(void **state)
{
	chunks_are_lost = true;
	races_run(OC_SX);
	chunks_are_lost = false;
}

static void
write_far(void *arg)
{
	client_set_current(appender.client);
	appender.rc = appender.rc ?: bytes_write(&appender, 2 * CHUNK, 1);
}

static void
write_before_each_request(void)
{
	OK(plat_thread_create("writer", write_far, NULL, &append_thread));
	plat_thread_join(append_thread);
	cutter.pause_at++;
}

/** Such a write looks like a stray append. */
static void
a_steady_writer_does_not_starve_a_truncation(void **state)
{
	log_open(0, CHUNK);
	cutter.pause = write_before_each_request;
	cutter.pause_at = 1;
	OK(dfs_punch(cutter.fs, cutter.file, 0, DFS_MAX_FSIZE));
	cutter.pause_at = 0;
	OK(appender.rc);
	log_close();
}

static void
append_chunk(void *arg)
{
	static char text[CHUNK];

	client_set_current(appender.client);
	memset(text, 'x', CHUNK);
	appender.rc = appender.rc ?: dfs_append(appender.fs, appender.file, text, CHUNK, &(daos_off_t){0}, &(size_t){0});
}

static void
append_before_each_request(void)
{
	OK(plat_thread_create("writer", append_chunk, NULL, &append_thread));
	plat_thread_join(append_thread);
	cutter.pause_at++;
}

static void
a_fast_log_is_emptied_without_zeros(void **state)
{
	char        first;
	daos_size_t bytes;
	d_iov_t     iov;

	log_open(0, CHUNK);
	cutter.pause = append_before_each_request;
	cutter.pause_at = 1;
	OK(dfs_punch(cutter.fs, cutter.file, 0, DFS_MAX_FSIZE));
	cutter.pause_at = 0;
	OK(appender.rc);
	d_iov_set(&iov, &first, 1);
	OK(dfs_read(cutter.fs, cutter.file, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, 0, &bytes, NULL));
	assert_true(bytes == 0 || first == 'x');
	log_close();
}

static void
write_last(void *arg)
{
	client_set_current(appender.client);
	appender.rc = bytes_write(&appender, 4, 1);
}

static void
write_last_now(void)
{
	OK(plat_thread_create("writer", write_last, NULL, &append_thread));
	plat_thread_join(append_thread);
}

/** The truncation writes a zero there if it finds a hole. */
static void
a_new_last_byte_stays(void **state)
{
	for (unsigned at = 1;; at++) {
		log_open(0, 4);
		OK(bytes_write(&cutter, 9, 1));
		cutter.request_nr = 0;
		cutter.pause = write_last_now;
		cutter.pause_at = at;
		OK(dfs_punch(cutter.fs, cutter.file, 5, DFS_MAX_FSIZE));
		cutter.pause_at = 0;
		if (cutter.request_nr < at)
			break;
		OK(appender.rc);
		assert_true(log_is_right(5));
		log_close();
	}
	log_close();
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_progressive_log_gets_no_zeros),
		cmocka_unit_test(a_plain_log_gets_no_zeros),
		cmocka_unit_test(a_steady_writer_does_not_starve_a_truncation),
		cmocka_unit_test(a_fast_log_is_emptied_without_zeros),
		cmocka_unit_test(a_new_last_byte_stays),
		cmocka_unit_test(a_lost_chunk_does_not_stop_an_append_behind_it),
	};

	return cmocka_run_group_tests_name("dfs/rotation", tests, start, stop);
}
