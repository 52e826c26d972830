/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Lists of a replicated object and of its container end, and are complete, while writers keep adding keys to it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <daos.h>
#include <daos_changes.h>
#include <daos_pipeline.h>
#include <pthread.h>
#include <stdatomic.h>
#include "testcluster.h"

#define KEPT_NR           100u
#define DEAD_NR           30000u /* An engine yields to the writers after every 64 keys that it has examined. */
#define WRITER_MAX        16u
#define LIST_NR           4096u
#define WRITE_MAX         10000u  /* A list that has not ended after so many writes is starving. */
#define OBJECTS_WRITE_MAX 200000u /* The same for a list in another thread, which may have to wait for a CPU. */

struct writer {
	daos_event_t event;
	uint64_t     name;
	daos_key_t   key;
	daos_iod_t   iod;
	d_sg_list_t  sgl;
};

struct list {
	daos_event_t    event;
	daos_anchor_t   anchor;
	uint32_t        nr;
	daos_key_desc_t kds[LIST_NR];
	uint64_t        names[LIST_NR];
	d_iov_t         iov;
	d_sg_list_t     sgl;
	uint32_t        iod_nr;
};

static struct testcluster *tc;
static struct client      *client;
static daos_handle_t       poh, coh, eq, oh;
static uint64_t            next_name;

static int
start(void **state)
{
	daos_obj_id_t oid = {.lo = 1};

	tc = tc_start(&(struct tc_opts){.engine_nr = 2, .tgt_nr = 1, .dev_bytes = 600u << 20});
	tc_pool_create_sized(tc, "pool", 128u << 20, 64u << 20, NULL);
	client = tc_client_start(tc);
	assert_int_equal(daos_pool_connect("pool", NULL, DAOS_PC_RW, &poh, NULL, NULL), 0);
	assert_int_equal(daos_cont_create_with_label(poh, "cont", NULL, NULL, NULL), 0);
	assert_int_equal(daos_cont_open(poh, "cont", DAOS_COO_RW, &coh, NULL, NULL), 0);
	assert_int_equal(daos_obj_generate_oid(coh, &oid, DAOS_OT_MULTI_HASHED, OC_RP_2G1, 0, 0), 0);
	assert_int_equal(daos_obj_open(coh, oid, DAOS_OO_RW, &oh, NULL), 0);
	return daos_eq_create(&eq);
}

static int
stop(void **state)
{
	assert_int_equal(daos_eq_destroy(eq, 0), 0);
	assert_int_equal(daos_obj_close(oh, NULL), 0);
	assert_int_equal(daos_cont_close(coh, NULL), 0);
	assert_int_equal(daos_pool_disconnect(poh, NULL), 0);
	tc_client_stop(tc, client);
	tc_stop(tc);
	return 0;
}

static void
write_start(struct writer *writer, bool waits)
{
	writer->name = next_name++;
	d_iov_set(&writer->key, &writer->name, sizeof(writer->name));
	writer->iod = (daos_iod_t){.iod_name = writer->key, .iod_type = DAOS_IOD_SINGLE, .iod_size = sizeof(uint64_t), .iod_nr = 1};
	writer->sgl = (d_sg_list_t){.sg_nr = 1, .sg_iovs = &writer->key};
	if (!waits)
		assert_int_equal(daos_event_init(&writer->event, eq, NULL), 0);
	assert_int_equal(
		daos_obj_update(oh, DAOS_TX_NONE, 0, &writer->key, 1, &writer->iod, &writer->sgl, waits ? NULL : &writer->event),
		0);
}

/** Afterwards the names below KEPT_NR exist. All others are punched, and a snapshot keeps their records. */
static void
object_renew(void)
{
	struct writer writer;
	daos_epoch_t  snapshot;
	uint64_t      name;

	while (next_name < KEPT_NR + DEAD_NR)
		write_start(&writer, true);
	assert_int_equal(daos_cont_create_snap(coh, &snapshot, NULL, NULL), 0);
	assert_int_equal(daos_obj_punch(oh, DAOS_TX_NONE, 0, NULL), 0);
	name = next_name;
	for (next_name = 0; next_name < KEPT_NR;)
		write_start(&writer, true);
	next_name = name;
}

static void
list_start(struct list *list, bool is_pipeline)
{
	static daos_pipeline_t pipeline;

	list->nr = LIST_NR;
	d_iov_set(&list->iov, list->names, sizeof(list->names));
	list->sgl = (d_sg_list_t){.sg_nr = 1, .sg_iovs = &list->iov};
	assert_int_equal(daos_event_init(&list->event, eq, NULL), 0);
	daos_pipeline_init(&pipeline);
	if (is_pipeline)
		assert_int_equal(daos_pipeline_run(coh, oh, &pipeline, DAOS_TX_NONE, 0, NULL, &list->iod_nr, NULL, &list->anchor,
						   &list->nr, list->kds, &list->sgl, NULL, NULL, NULL, NULL, &list->event),
				 0);
	else
		assert_int_equal(
			daos_obj_list_dkey(oh, DAOS_TX_NONE, &list->nr, list->kds, &list->sgl, &list->anchor, &list->event), 0);
}

static void
list_count(const struct list *list, unsigned *counts)
{
	for (uint32_t i = 0; i < list->nr; i++) {
		assert_not_in_range(list->names[i], KEPT_NR, KEPT_NR + DEAD_NR - 1);
		if (list->names[i] < KEPT_NR)
			counts[list->names[i]]++;
	}
}

static void
list_beside(uint32_t writer_nr, bool is_pipeline)
{
	static struct list   list;
	static struct writer writers[WRITER_MAX];
	unsigned             counts[KEPT_NR] = {0};
	bool                 has_ended = false;
	uint64_t             first;

	object_renew();
	first = next_name;
	list.anchor = (daos_anchor_t){0};
	for (uint32_t i = 0; i < writer_nr; i++)
		write_start(&writers[i], false);
	list_start(&list, is_pipeline);
	for (uint32_t running_nr = writer_nr + 1; running_nr > 0;) {
		daos_event_t *event;

		assert_int_equal(daos_eq_poll(eq, 1, DAOS_EQ_WAIT, 1, &event), 1);
		assert_int_equal(event->ev_error, 0);
		assert_int_equal(daos_event_fini(event), 0);
		if (event == &list.event) {
			list_count(&list, counts);
			has_ended = daos_anchor_is_eof(&list.anchor);
		}
		if (has_ended || (event != &list.event && next_name - first >= WRITE_MAX))
			running_nr--;
		else if (event == &list.event)
			list_start(&list, is_pipeline);
		else
			write_start((struct writer *)event, false);
	}
	print_message("%u writers: %lu writes during the list\n", writer_nr, (unsigned long)(next_name - first));
	assert_true(next_name - first < WRITE_MAX);
	for (uint32_t name = 0; name < KEPT_NR; name++)
		assert_int_equal(counts[name], 1);
}

static void
list_ends_beside_one_writer(void **state)
{
	list_beside(1, false);
}

static void
list_ends_beside_many_writers(void **state)
{
	list_beside(WRITER_MAX, false);
}

static void
pipeline_ends_beside_one_writer(void **state)
{
	list_beside(1, true);
}

static void
pipeline_ends_beside_many_writers(void **state)
{
	list_beside(WRITER_MAX, true);
}

struct object_list {
	unsigned    shard_nr;
	int         rc;
	atomic_bool has_ended;
};

static int
shard_count(daos_obj_id_t oid, void *arg)
{
	((struct object_list *)arg)->shard_nr++;
	return 0;
}

/** The call has no event, so it needs a thread. */
static void *
objects_list(void *arg)
{
	struct object_list *list = arg;

	client_set_current(client);
	list->rc = daos_cont_list_objects(coh, DAOS_TX_NONE, shard_count, list);
	list->has_ended = true;
	return NULL;
}

static void
list_of_objects_ends_beside_writers(void **state)
{
	static struct writer writers[WRITER_MAX];
	struct object_list   list = {0};
	uint64_t             first = next_name;
	pthread_t            thread;

	write_start(&writers[0], true);
	for (uint32_t i = 0; i < WRITER_MAX; i++)
		write_start(&writers[i], false);
	assert_int_equal(pthread_create(&thread, NULL, objects_list, &list), 0);
	for (uint32_t running_nr = WRITER_MAX; running_nr > 0;) {
		daos_event_t *event;

		assert_int_equal(daos_eq_poll(eq, 1, DAOS_EQ_WAIT, 1, &event), 1);
		assert_int_equal(event->ev_error, 0);
		assert_int_equal(daos_event_fini(event), 0);
		if (list.has_ended || next_name - first >= OBJECTS_WRITE_MAX)
			running_nr--;
		else
			write_start((struct writer *)event, false);
	}
	assert_int_equal(pthread_join(thread, NULL), 0);
	print_message("%lu writes during the list of objects\n", (unsigned long)(next_name - first));
	assert_true(next_name - first < OBJECTS_WRITE_MAX);
	assert_int_equal(list.rc, 0);
	assert_int_equal(list.shard_nr, 2);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(list_ends_beside_one_writer),         cmocka_unit_test(list_ends_beside_many_writers),
		cmocka_unit_test(pipeline_ends_beside_one_writer),     cmocka_unit_test(pipeline_ends_beside_many_writers),
		cmocka_unit_test(list_of_objects_ends_beside_writers),
	};

	return cmocka_run_group_tests_name("object/busy_list", tests, start, stop);
}
