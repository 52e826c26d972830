/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The client of test_client_process.py.
 *
 *     client raise SIGNAL                    connects, and raises the signal
 *     client exhaust before-init|before-put  uses up its descriptors, and tries to store a value
 *     client pause                           stops itself in the middle of a fetch, and checks its buffer afterwards
 *     client stall CLASS ENGINE,SERVER...    stops hosts in the middle of a fetch, and checks its buffer afterwards
 */
#include <daos.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define BYTES (64u << 20) /* more than the buffers of a connection hold */
#define MUST(call)                                                   \
	do {                                                         \
		int rc_ = (call);                                    \
		if (rc_ < 0) {                                       \
			fprintf(stderr, "%s: %d\n", #call, rc_);     \
			exit(1);                                     \
		}                                                    \
	} while (0)

static daos_handle_t obj, queue;
static daos_key_t    dkey;
static daos_recx_t   recx;
static daos_iod_t    iod = {.iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 1, .iod_recxs = &recx};
static d_iov_t       iov;
static d_sg_list_t   sgl = {.sg_nr = 1, .sg_iovs = &iov};

static void
object_open(const char *oclass)
{
	daos_handle_t pool, cont;
	daos_obj_id_t oid = {.lo = 7};

	MUST(daos_init());
	MUST(daos_pool_connect("tank", NULL, DAOS_PC_RW, &pool, NULL, NULL));
	MUST(daos_cont_open(pool, "objects", DAOS_COO_RW, &cont, NULL, NULL));
	MUST(daos_obj_generate_oid(cont, &oid, DAOS_OT_MULTI_HASHED, daos_oclass_name2id(oclass), 0, 0));
	MUST(daos_obj_open(cont, oid, DAOS_OO_RW, &obj, NULL));
	d_iov_set(&dkey, "d", 1);
	d_iov_set(&iod.iod_name, "a", 1);
}

static void
buffer_set(char *buf, size_t bytes)
{
	recx.rx_nr = bytes;
	d_iov_set(&iov, buf, bytes);
}

static void
descriptors_use_up(void)
{
	while (dup(STDERR_FILENO) >= 0)
		;
}

static int
put_without_descriptors(const char *when)
{
	if (strcmp(when, "before-init") == 0)
		descriptors_use_up();
	object_open("RP_2G1");
	descriptors_use_up();
	buffer_set("v", 1);
	MUST(daos_obj_update(obj, DAOS_TX_NONE, 0, &dkey, 1, &iod, &sgl, NULL));
	return 0;
}

static void
value_store(const char *oclass, char *buf)
{
	object_open(oclass);
	MUST(daos_eq_create(&queue));
	memset(buf, 'D', BYTES);
	buffer_set(buf, BYTES);
	MUST(daos_obj_update(obj, DAOS_TX_NONE, 0, &dkey, 1, &iod, &sgl, NULL));
}

/** Returns when the first bytes have arrived, and says whether the fetch has ended too. */
static bool
fetch_begin(char *buf, daos_event_t *ev)
{
	daos_event_t *done;
	int           ended = 0;

	memset(buf, 0, BYTES);
	buffer_set(buf, BYTES);
	MUST(daos_event_init(ev, queue, NULL));
	MUST(daos_obj_fetch(obj, DAOS_TX_NONE, 0, &dkey, 1, &iod, &sgl, NULL, ev));
	while (ended == 0 && ((volatile char *)buf)[BYTES / 8] == 0)
		MUST(ended = daos_eq_poll(queue, 1, DAOS_EQ_NOWAIT, 1, &done));
	return ended != 0;
}

/** Exits unless the fetch has given all bytes. */
static void
fetch_end(const char *buf, daos_event_t *ev, bool has_ended)
{
	daos_event_t *done;

	if (!has_ended)
		MUST(daos_eq_poll(queue, 1, DAOS_EQ_WAIT, 1, &done));
	MUST(ev->ev_error);
	daos_event_fini(ev);
	if (memchr(buf, 0, BYTES) != NULL)
		MUST(-DER_IO);
}

static int
fetch_with_pause(void)
{
	static char  buf[BYTES];
	daos_event_t ev;
	bool         has_ended;

	value_store("RP_2G1", buf);
	/* One poll can take most of the value, and the buffers of the connection would then hold the rest. */
	while ((has_ended = fetch_begin(buf, &ev)) || buf[BYTES / 2] != 0)
		fetch_end(buf, &ev, has_ended);
	MUST(raise(SIGSTOP));
	fetch_end(buf, &ev, false);
	return 0;
}

/** Returns whether the fetch had to wait for the stopped engine. Exits if the engine writes into @buf after the fetch has ended. */
static bool
fetch_with_stall(pid_t engine, pid_t server, char *buf, char *other)
{
	daos_event_t ev;
	bool         has_ended = fetch_begin(buf, &ev), waited;
	time_t       begin;

	MUST(kill(engine, SIGSTOP));
	MUST(kill(server, SIGSTOP));
	begin = time(NULL);
	fetch_end(buf, &ev, has_ended);
	memset(buf, 'U', BYTES);
	MUST(kill(engine, SIGCONT));
	waited = time(NULL) - begin >= 2;
	buffer_set(other, BYTES);
	for (int i = 0; i < 4; i++) /* the library makes progress on all its connections */
		MUST(daos_obj_fetch(obj, DAOS_TX_NONE, 0, &dkey, 1, &iod, &sgl, NULL, NULL));
	MUST(kill(server, SIGCONT));
	if (memchr(buf, 'D', BYTES) != NULL) {
		fprintf(stderr, "an engine wrote into the buffer after the fetch had ended\n");
		exit(1);
	}
	return waited;
}

/** Tries the hosts in turn until a host that serves the fetch has stalled. */
static int
stall_hosts(const char *oclass, char **hosts)
{
	static char buf[BYTES], other[BYTES];

	value_store(oclass, buf);
	for (int round = 0; round < 8; round++)
		for (char **host = hosts; *host != NULL; host++)
			if (fetch_with_stall(atoi(*host), atoi(strchr(*host, ',') + 1), buf, other))
				return 0;
	fprintf(stderr, "no fetch was served by a host that stalled\n");
	return 1;
}

int
main(int argc, char **argv)
{
	if (argc == 3 && strcmp(argv[1], "raise") == 0) {
		object_open("S1");
		return raise(atoi(argv[2]));
	}
	if (argc == 3 && strcmp(argv[1], "exhaust") == 0)
		return put_without_descriptors(argv[2]);
	if (argc == 2 && strcmp(argv[1], "pause") == 0)
		return fetch_with_pause();
	if (argc > 3 && strcmp(argv[1], "stall") == 0)
		return stall_hosts(argv[2], argv + 3);
	return 2;
}
