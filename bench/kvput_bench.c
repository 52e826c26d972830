/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * kvput_bench POOL CONT NUMBER IN_FLIGHT [BYTES]: store so many values under text keys, with events; prints how many a second.
 * Without BYTES a value is its key. It uses the public API alone, so it runs with the libdaos of any release.
 */
#include <daos.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define TEXT_BYTES    16
#define IN_FLIGHT_MAX 256

static void
must(int rc, const char *what)
{
	if (rc == 0)
		return;
	fprintf(stderr, "kvput_bench: %s: %s\n", what, d_errstr(rc));
	exit(1);
}

static double
now(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return (double)t.tv_sec + (double)t.tv_nsec * 1e-9;
}

struct run {
	daos_handle_t kv, queue;
	char (*keys)[TEXT_BYTES];
	uint32_t nr, next;
	char    *value; /* NULL: the key */
	size_t   bytes;
};

static void
put_next(struct run *r, daos_event_t *ev)
{
	const char *key = r->keys[r->next++];
	const char *value = r->value != NULL ? r->value : key;

	must(daos_event_init(ev, r->queue, NULL), "event");
	must(daos_kv_put(r->kv, DAOS_TX_NONE, 0, key, r->value != NULL ? r->bytes : strlen(key), value, ev), "put");
}

static void
put_all(struct run *r, uint32_t in_flight)
{
	static daos_event_t events[IN_FLIGHT_MAX];
	daos_event_t       *ended[IN_FLIGHT_MAX];

	while (r->next < r->nr && r->next < in_flight)
		put_next(r, &events[r->next]);
	for (uint32_t done = 0; done < r->nr;) {
		int got = daos_eq_poll(r->queue, 1, DAOS_EQ_WAIT, IN_FLIGHT_MAX, ended);

		must(got < 0 ? got : 0, "poll");
		done += (uint32_t)got;
		for (int i = 0; i < got; i++) {
			must(ended[i]->ev_error, "value");
			must(daos_event_fini(ended[i]), "event");
			if (r->next < r->nr)
				put_next(r, ended[i]);
		}
	}
}

int
main(int argc, char **argv)
{
	daos_obj_id_t oid = {0};
	daos_handle_t poh, coh;
	struct run    r = {0};
	uint32_t      in_flight;
	double        begin;

	if (argc < 5 || argc > 6 || (r.nr = (uint32_t)atoi(argv[3])) == 0 || (in_flight = (uint32_t)atoi(argv[4])) == 0 ||
	    in_flight > IN_FLIGHT_MAX) {
		fprintf(stderr, "usage: kvput_bench POOL CONT NUMBER IN_FLIGHT(1-%d) [BYTES]\n", IN_FLIGHT_MAX);
		return 2;
	}
	if (argc == 6) {
		r.bytes = strtoul(argv[5], NULL, 0);
		r.value = calloc(1, r.bytes);
		must(r.value == NULL ? -DER_NOMEM : 0, "value");
	}
	must(daos_init(), "init");
	must(daos_pool_connect(argv[1], NULL, DAOS_PC_RW, &poh, NULL, NULL), "pool");
	must(daos_cont_open(poh, argv[2], DAOS_COO_RW, &coh, NULL, NULL), "container");
	must(daos_cont_alloc_oids(coh, 1, &oid.lo, NULL), "number");
	must(daos_obj_generate_oid(coh, &oid, DAOS_OT_KV_HASHED, OC_UNKNOWN, 0, 0), "object");
	must(daos_kv_open(coh, oid, DAOS_OO_RW, &r.kv, NULL), "store");
	must(daos_eq_create(&r.queue), "queue");
	r.keys = calloc(r.nr, sizeof(*r.keys));
	must(r.keys == NULL ? -DER_NOMEM : 0, "keys");
	for (uint32_t i = 0; i < r.nr; i++)
		snprintf(r.keys[i], TEXT_BYTES, "key%u", i);
	begin = now();
	put_all(&r, in_flight);
	printf("%.0f\n", r.nr / (now() - begin));
	free(r.keys);
	free(r.value);
	must(daos_eq_destroy(r.queue, 0), "queue");
	must(daos_kv_close(r.kv, NULL), "store");
	must(daos_cont_close(coh, NULL), "container");
	must(daos_pool_disconnect(poh, NULL), "pool");
	return daos_fini() != 0;
}
