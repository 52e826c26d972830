/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** daos container: list-objects, stat, check: what is in a container, whatever its type. */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "control/daos/daos_cont_cmd.h"
#include "control/daos/daos_table.h"

/** --epc; 0 without. An exit code. */
static int
get_epoch(struct cli *cli, daos_epoch_t *ret_epoch)
{
	const char *text = cli_get(cli, "epc");
	char       *end;

	*ret_epoch = 0;
	if (text == NULL)
		return CLI_OK;
	errno = 0;
	*ret_epoch = strtoull(text, &end, 0);
	if (end == text || *end != '\0' || errno != 0 || *ret_epoch == 0)
		return cli_fail(cli, CLI_USAGE, -DER_INVAL,
				"--epc=%s: expected the epoch of a snapshot; `daos cont list-snap` shows them", text);
	return CLI_OK;
}

/** The objects of the container that is named; an exit code. */
static int
objects_open(struct cli *cli, struct obj_table *t)
{
	struct daos_cli *s = cli->data;
	daos_epoch_t     epoch;
	int              err, rc = get_epoch(cli, &epoch);

	if (rc == CLI_OK)
		rc = daos_cli_open(cli, WANT_POOL | WANT_CONT, DAOS_PC_RW, DAOS_COO_RW);
	if (rc != CLI_OK)
		return rc;
	err = table_open(s->coh, epoch, t);
	return err != 0 ? daos_cli_error(cli, "objects of container", s->cont, err) : CLI_OK;
}

/** Call @fn with each, and close the table; an exit code. */
static int
objects_each(struct cli *cli, struct obj_table *t, int (*fn)(daos_obj_id_t oid, void *arg), void *arg)
{
	struct daos_cli *s = cli->data;
	int              err = table_each(t, fn, arg), closed = table_close(t);

	err = err != 0 ? err : closed;
	return err != 0 ? daos_cli_error(cli, "objects of container", s->cont, err) : CLI_OK;
}

static int
on_table(struct cli *cli, int (*fn)(daos_obj_id_t oid, void *arg), void *arg)
{
	struct obj_table t;
	int              rc = objects_open(cli, &t);

	return rc == CLI_OK ? objects_each(cli, &t, fn, arg) : rc;
}

struct list {
	struct cli *cli;
	json_t     *oids;
};

static int
list_one(daos_obj_id_t oid, void *arg)
{
	struct list *l = arg;

	if (l->cli->json)
		return json_array_append_new(l->oids,
					     json_sprintf("%llu.%llu", (unsigned long long)oid.hi, (unsigned long long)oid.lo)) == 0
			       ? 0
			       : -DER_NOMEM;
	printf("%llu.%llu\n", (unsigned long long)oid.hi, (unsigned long long)oid.lo);
	return 0;
}

int
cont_run_list_objects(struct cli *cli)
{
	struct list l = {.cli = cli, .oids = json_array()};
	int         rc = on_table(cli, list_one, &l);

	if (rc == CLI_OK && cli->json)
		rc = cli_json_out(cli, l.oids, NULL, 0) == 0 ? CLI_OK : CLI_FAILED;
	else
		json_decref(l.oids);
	daos_cli_close(cli);
	return rc;
}

/* ---- stat ---- */

struct classes {
	uint64_t total;
	json_t  *nr; /**< {class: objects} */
};

static int
count_one(daos_obj_id_t oid, void *arg)
{
	struct classes *c = arg;
	char            name[16] = "UNKNOWN";

	(void)daos_oclass_id2name(daos_obj_id2class(oid), name);
	json_object_set_new(c->nr, name, json_integer(json_integer_value(json_object_get(c->nr, name)) + 1));
	c->total++;
	return 0;
}

int
cont_run_stat(struct cli *cli)
{
	struct classes c = {.nr = json_object()};
	const char *class;
	json_t *nr;
	int     rc = on_table(cli, count_one, &c);

	if (rc == CLI_OK && !cli->json) {
		printf("Objects: %llu\n", (unsigned long long)c.total);
		json_object_foreach(c.nr, class, nr)
			printf("  %-8s %lld\n", class, (long long)json_integer_value(nr));
	}
	if (rc == CLI_OK && cli->json)
		rc = cli_json_out(cli, json_pack("{s:I, s:O}", "objects", (json_int_t)c.total, "object_classes", c.nr), NULL, 0) ==
				     0
			     ? CLI_OK
			     : CLI_FAILED;
	json_decref(c.nr);
	daos_cli_close(cli);
	return rc;
}

/* ---- check ---- */

struct check {
	struct cli      *cli;
	struct obj_table objects;
	uint64_t         checked, skipped, inconsistent;
};

static int
check_one(daos_obj_id_t oid, void *arg)
{
	struct check *c = arg;
	int           rc = daos_obj_verify(c->objects.coh, oid, c->objects.epoch);

	if (rc == -DER_NOSYS || rc == -DER_NOTSUPPORTED) {
		c->skipped++;
		return 0;
	}
	c->checked++;
	if (rc != -DER_MISMATCH)
		return rc;
	fprintf(stderr, "found data inconsistency for object: %" PRIu64 ".%" PRIu64 "\n", oid.hi, oid.lo);
	c->inconsistent++;
	return 0;
}

/** What the log has of an object says where its copies differ. */
static int
check_report(const struct check *c, const char *cont, time_t begin, time_t end)
{
	uint64_t seconds = end > begin ? (uint64_t)(end - begin) : 1;
	json_t  *doc = json_pack("{s:I, s:I, s:I, s:I}", "checked", (json_int_t)c->checked, "skipped", (json_int_t)c->skipped,
				 "inconsistent", (json_int_t)c->inconsistent, "run_time", (json_int_t)seconds);

	if (!c->cli->json)
		printf("check container %s completed at: %s\nchecked: %" PRIu64 "\nskipped: %" PRIu64 "\ninconsistent: %" PRIu64
		       "\nrun_time: %" PRIu64 " seconds\nscan_speed: %" PRIu64 " objs/sec\n",
		       cont, ctime(&end), c->checked, c->skipped, c->inconsistent, seconds, (c->checked + c->skipped) / seconds);
	return daos_cli_verdict(c->cli, doc,
				c->inconsistent > 0 ? "replicas or parity differ; the log (D_LOG_FILE) names the ranks and keys"
						    : NULL);
}

int
cont_run_check(struct cli *cli)
{
	struct daos_cli *s = cli->data;
	struct check     c = {.cli = cli};
	time_t           begin;
	int              rc = objects_open(cli, &c.objects);

	begin = time(NULL);
	if (rc == CLI_OK && !cli->json)
		printf("check container %s started at: %s\n", s->cont, ctime(&begin));
	if (rc == CLI_OK)
		rc = objects_each(cli, &c.objects, check_one, &c);
	if (rc == CLI_OK)
		rc = check_report(&c, s->cont, begin, time(NULL));
	daos_cli_close(cli);
	return rc;
}
