/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** From an engine's metrics to Prometheus's text, and from that to the sets that dmg prints. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>
#include <daos_errno.h>
#include "base/telemetry.h"
#include "control/common/ctl_metrics.h"
#include "control/server/host/server_prom.h"

static uint64_t
zero_ns(void)
{
	return 0;
}

static const struct d_tm_clock no_clock = {zero_ns, zero_ns};

static void
test_names(void **state)
{
	static const char *const cases[][3] = {
		{"started_at", "started_at", "rank=\"3\""},
		{"pool/u-1/ops/update/tgt_12", "pool_ops_update", "pool=\"u-1\",target=\"12\",rank=\"3\""},
		{"pool/u-1/svc/leader", "pool_svc_leader", "pool=\"u-1\",rank=\"3\""},
		{"io/latency/update/4KB/tgt_0", "io_latency_update", "size=\"4KB\",target=\"0\",rank=\"3\""},
		{"io/ops/fetch/active/tgt_0", "io_ops_fetch_active", "target=\"0\",rank=\"3\""},
		{"sched/xs_2/pool/u-1/run", "sched_pool_run", "xstream=\"2\",pool=\"u-1\",rank=\"3\""},
		{"net/rpc/obj_rw/sent", "net_rpc_sent", "request=\"obj_rw\",rank=\"3\""},
		{"net/req_sent/ctx_1", "net_req_sent", "context=\"1\",rank=\"3\""},
		{"nvme/!dev!sda/commands/media_errs", "nvme_commands_media_errs", "device=\"/dev/sda\",rank=\"3\""},
		{"nvme/a\"\\b/faulty", "nvme_faulty", "device=\"a\\\"\\\\b\",rank=\"3\""},
		{"Some-Thing/tgt_nr", "some_thing_tgt_nr", "rank=\"3\""},
	};
	char name[PROM_NAME_BYTES], labels[PROM_LABEL_BYTES], path[D_TM_PATH_BYTES * 3];

	for (size_t i = 0; i < ARRAY_NR(cases); i++) {
		assert_true(prom_name(cases[i][0], 3, name, labels));
		assert_string_equal(name, cases[i][1]);
		assert_string_equal(labels, cases[i][2]);
	}
	assert_false(prom_name("", 3, name, labels));
	for (size_t i = 0; i < sizeof(path) - 1; i++)
		path[i] = i % 50 == 49 ? '/' : 'x';
	path[sizeof(path) - 1] = '\0';
	assert_false(prom_name(path, 3, name, labels));
}

/** A tree with one metric of each kind. */
static struct d_tm *
make_tree(void)
{
	struct d_tm      *tm;
	struct d_tm_node *node;

	assert_int_equal(d_tm_create(NULL, 0, &no_clock, &tm), 0);
	assert_int_equal(d_tm_add_metric(tm, &node, D_TM_COUNTER, "Updates", "ops", "pool/p/ops/update/tgt_0"), 0);
	d_tm_inc_counter(node, 7);
	assert_int_equal(d_tm_add_metric(tm, &node, D_TM_COUNTER, "Updates", "ops", "pool/p/ops/update/tgt_1"), 0);
	assert_int_equal(d_tm_add_metric(tm, &node, D_TM_GAUGE, "Size", "bytes", "pool/p/vos_space/scm_total/tgt_0"), 0);
	d_tm_set_gauge(node, 1ULL << 40);
	assert_int_equal(d_tm_add_metric(tm, &node, D_TM_COUNTER, "Running", "ns", "sched/xs_0/run"), 0);
	d_tm_inc_counter(node, 1500000000);
	assert_int_equal(d_tm_add_metric(tm, &node, D_TM_STATS_GAUGE, "Queue", "requests", "sched/xs_0/queue_len"), 0);
	d_tm_set_gauge(node, 2);
	d_tm_set_gauge(node, 4);
	assert_int_equal(d_tm_add_metric(tm, &node, D_TM_STATS_GAUGE, "Time", "us", "pool/p/latency/update/tgt_0"), 0);
	assert_int_equal(d_tm_add_buckets(tm, node), 0);
	d_tm_own_sample(node, 3);
	d_tm_own_sample(node, 1000);
	return tm;
}

static void
assert_has(const char *text, const char *wanted)
{
	if (strstr(text, wanted) == NULL)
		fail_msg("no '%s' in:\n%s", wanted, text);
}

static char *
text_of(struct d_tm *tm, bool typed)
{
	struct prom *prom;
	char        *text;
	size_t       bytes;

	assert_int_equal(prom_create(&prom), 0);
	prom_add_engine(prom, tm, 1);
	prom_add(prom, PROM_GAUGE, "daos_half", "Half", NULL, 0.5);
	assert_int_equal(prom_text(prom, typed, &text, &bytes), 0);
	assert_int_equal(strlen(text), bytes);
	prom_destroy(prom);
	return text;
}

static void
test_text(void **state)
{
	struct d_tm *tm = make_tree();
	char        *text = text_of(tm, false);

	assert_has(text, "# HELP engine_pool_ops_update Updates\n# TYPE engine_pool_ops_update untyped\n"
			 "engine_pool_ops_update{pool=\"p\",target=\"0\",rank=\"1\"} 7\n"
			 "engine_pool_ops_update{pool=\"p\",target=\"1\",rank=\"1\"} 0\n");
	assert_has(text, "# TYPE engine_pool_vos_space_scm_total untyped\n");
	assert_has(text, "{pool=\"p\",target=\"0\",rank=\"1\"} 1099511627776\n");
	assert_has(text, "engine_sched_run_seconds{xstream=\"0\",rank=\"1\"} 1.5\n");
	assert_has(text, "engine_sched_queue_len_mean{xstream=\"0\",rank=\"1\"} 3\n");
	assert_has(text, "# TYPE engine_pool_latency_update_seconds histogram\n");
	assert_has(text, "_seconds_bucket{pool=\"p\",target=\"0\",rank=\"1\",le=\"2e-06\"} 0\n");
	assert_has(text, "_seconds_bucket{pool=\"p\",target=\"0\",rank=\"1\",le=\"5e-06\"} 1\n");
	assert_has(text, "_seconds_bucket{pool=\"p\",target=\"0\",rank=\"1\",le=\"+Inf\"} 2\n");
	assert_has(text, "_seconds_sum{pool=\"p\",target=\"0\",rank=\"1\"} 0.001003\n");
	assert_has(text, "# TYPE daos_half gauge\ndaos_half 0.5\n");
	free(text);
	text = text_of(tm, true);
	assert_has(text, "# TYPE engine_pool_ops_update counter\n");
	assert_has(text, "# TYPE engine_pool_vos_space_scm_total gauge\n");
	free(text);
	d_tm_destroy(tm);
}

static json_t *
set_named(json_t *sets, const char *name)
{
	json_t *set;
	size_t  i;

	json_array_foreach(sets, i, set)
		if (strcmp(json_string_value(json_object_get(set, "name")), name) == 0)
			return set;
	fail_msg("no set %s", name);
	return NULL;
}

static void
test_read_back(void **state)
{
	struct d_tm *tm = make_tree();
	char        *text = text_of(tm, true), errors[256];
	json_t      *sets, *metrics, *value;

	assert_int_equal(ctl_metrics_parse(text, &sets, errors, sizeof(errors)), 0);
	metrics = json_object_get(set_named(sets, "engine_pool_ops_update"), "metrics");
	assert_int_equal(json_array_size(metrics), 2);
	assert_true(json_real_value(json_object_get(json_array_get(metrics, 0), "value")) == 7);
	metrics = json_object_get(set_named(sets, "engine_pool_latency_update_seconds"), "metrics");
	assert_int_equal(json_array_size(metrics), 1);
	value = json_array_get(metrics, 0);
	assert_int_equal(json_integer_value(json_object_get(value, "sample_count")), 2);
	assert_int_equal(json_array_size(json_object_get(value, "buckets")), D_TM_BUCKET_NR);
	assert_string_equal(json_string_value(json_object_get(json_object_get(value, "labels"), "pool")), "p");
	json_decref(sets);
	free(text);
	d_tm_destroy(tm);
}

/** What others may write, and what nobody should. */
static void
test_parse(void **state)
{
	static const char *const bad[] = {"x",    "x{a=\"b\"", "x{a=\"b\" 1", "x{a=b} 1",       "x{a=\"\\",
					  "{} 1", "x 1a",      "x{=\"\"} 1",  "x{a=\"\xff\"} 1"};
	char                     errors[256];
	json_t                  *sets, *metric;

	assert_int_equal(ctl_metrics_parse("# a comment\n\nup 1 1700000000000\nn{a=\"x\\\\n\\n\\\"\",} NaN\n"
					   "# TYPE s summary\ns{quantile=\"0.5\"} 3\ns_sum 9\ns_count 2\n",
					   &sets, errors, sizeof(errors)),
			 0);
	assert_int_equal(json_array_size(sets), 3);
	metric = json_array_get(json_object_get(set_named(sets, "n"), "metrics"), 0);
	assert_string_equal(json_string_value(json_object_get(json_object_get(metric, "labels"), "a")), "x\\n\n\"");
	assert_string_equal(json_string_value(json_object_get(metric, "value")), "NaN");
	metric = json_array_get(json_object_get(set_named(sets, "s"), "metrics"), 0);
	assert_int_equal(json_integer_value(json_object_get(metric, "sample_count")), 2);
	assert_string_equal(json_string_value(json_object_get(json_object_get(metric, "quantiles"), "0.5")), "3");
	json_decref(sets);
	for (size_t i = 0; i < ARRAY_NR(bad); i++) {
		assert_int_equal(ctl_metrics_parse(bad[i], &sets, errors, sizeof(errors)), -DER_PROTO);
		assert_non_null(strstr(errors, "line 1"));
	}
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_names),
		cmocka_unit_test(test_text),
		cmocka_unit_test(test_read_back),
		cmocka_unit_test(test_parse),
	};

	return cmocka_run_group_tests_name("control/prom", tests, NULL, NULL);
}
