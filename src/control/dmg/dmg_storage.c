/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** dmg storage, dmg network. */
#include <daos_errno.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/util.h"
#include "cli/cli_number.h"
#include "cli/cli_text.h"
#include "control/dmg/dmg.h"
#include "platform/platform.h"

/** Tenths of a second that `storage format` gives all servers to begin to listen. */
#define START_TRIES 100

static const json_t *
host_responses(const json_t *resp)
{
	return json_object_get(resp, "host_responses");
}

/** "wal,meta,data" of a JSON array of strings. */
static char *
join(const json_t *array, char *buf, size_t bytes)
{
	json_t *item;
	size_t  i, len = 0;

	buf[0] = '\0';
	json_array_foreach(array, i, item)
		len += snprintf(buf + MIN_OF(len, bytes), bytes - MIN_OF(len, bytes), "%s%s", i ? "," : "", json_string_value(item));
	return buf;
}

/* ---- storage scan ---- */

static void
scan_short(const json_t *resp)
{
	struct text_table *t = text_table_new(4, (const char *[]){"Hosts", "SCM Total", "NVMe Total", "State"});
	const char        *host;
	json_t            *one, *dev;
	size_t             i;

	json_object_foreach((json_t *)host_responses(resp), host, one) {
		uint64_t    bytes = 0, nr = 0;
		const char *state = "-";
		char        nvme[64], scm[64], size[32];

		json_array_foreach(json_object_get(one, "bdevs"), i, dev) {
			bytes += jint(dev, "size_bytes");
			nr++;
			if (i == 0 || strcmp(state, "ok") == 0)
				state = jstr(dev, "state");
		}
		snprintf(nvme, sizeof(nvme), "%s (%llu device%s)", text_bytes(bytes, size, sizeof(size)), (unsigned long long)nr,
			 nr == 1 ? "" : "s");
		snprintf(scm, sizeof(scm), "%s (memory)",
			 text_bytes(jint(json_object_get(one, "mem_info"), "available_bytes"), size, sizeof(size)));
		text_table_row(t, (const char *[]){host, scm, nvme, state});
	}
	text_table_print(t, stdout);
	text_table_free(t);
}

static void
scan_verbose(const json_t *resp)
{
	static const char *const titles[] = {"Engine", "Tier", "Class", "Device", "Size", "Free", "Roles", "State"};
	const char              *host;
	json_t                  *one, *dev;
	size_t                   i;

	json_object_foreach((json_t *)host_responses(resp), host, one) {
		struct text_table *t = text_table_new(ARRAY_NR(titles), titles);

		printf("%s\n", host);
		json_array_foreach(json_object_get(one, "bdevs"), i, dev) {
			char eng[16], tier[16], size[32], free_text[32], roles[64];

			snprintf(eng, sizeof(eng), "%u", (unsigned)jint(dev, "engine"));
			snprintf(tier, sizeof(tier), "%u", (unsigned)jint(dev, "tier"));
			text_table_row(t, (const char *[]){eng, tier, jstr(dev, "class"), jstr(dev, "path"),
			    text_bytes(jint(dev, "size_bytes"), size, sizeof(size)),
			    text_bytes(jint(dev, "free_bytes"), free_text, sizeof(free_text)),
			    join(json_object_get(dev, "roles"), roles, sizeof(roles)), jstr(dev, "state")});
		}
		text_table_print(t, stdout);
		text_table_free(t);
	}
}

static const char *
print_limit(const json_t *health, const char *key, char *buf, size_t bytes)
{
	unsigned long long nr = jint(health, key);

	if (nr == 0)
		return "any number of";
	snprintf(buf, bytes, "%llu", nr);
	return buf;
}

/** Requests since the engine started; a device of an engine that does not run has none. */
static void
print_health(const json_t *dev)
{
	const json_t *h = json_object_get(dev, "health");
	char	      in[32], out[32];

	printf("  %s\n", jstr(dev, "path"));
	if (h == NULL) {
		printf("    no engine uses it\n");
		return;
	}
	printf("    Reads:%llu (%s) Writes:%llu (%s) Flushes:%llu Retries:%llu Errors:%llu Checksum Errors:%llu\n",
	       (unsigned long long)jint(h, "reads"),
	       text_bytes(jint(h, "read_bytes"), in, sizeof(in)), (unsigned long long)jint(h, "writes"),
	       text_bytes(jint(h, "write_bytes"), out, sizeof(out)), (unsigned long long)jint(h, "flushes"),
	       (unsigned long long)jint(h, "retries"), (unsigned long long)jint(h, "errors"),
	       (unsigned long long)jint(h, "checksum_errors"));
	printf("    Faulty after: %s errors, %s checksum errors\n", print_limit(h, "max_io_errs", in, sizeof(in)),
	       print_limit(h, "max_csum_errs", out, sizeof(out)));
}

static void
print_all_health(const json_t *resp)
{
	const char *host;
	json_t     *one, *dev;
	size_t      i;

	json_object_foreach((json_t *)host_responses(resp), host, one) {
		printf("%s\n", host);
		json_array_foreach(json_object_get(one, "bdevs"), i, dev)
			print_health(dev);
	}
}

/** What makes storage slow. */
static void
print_notes(const json_t *resp)
{
	const char *host;
	json_t     *one, *note;
	size_t      i;

	json_object_foreach((json_t *)host_responses(resp), host, one)
		json_array_foreach(json_object_get(one, "notes"), i, note)
			printf("%s: %s\n", host, json_string_value(note));
}

static int
run_scan(struct cli *cli)
{
	json_t *req = json_pack("{s:b, s:b}", "verbose", cli_has(cli, "verbose"), "nvme_health", cli_has(cli, "nvme-health")), *resp;
	int     rc = dmg_hosts(cli, "host/storage-scan", req, &resp);

	if (rc != 0 || (rc = dmg_json_done(cli, resp)) >= 0)
		return rc;
	if (cli_has(cli, "verbose"))
		scan_verbose(resp);
	else
		scan_short(resp);
	if (cli_has(cli, "nvme-health"))
		print_all_health(resp);
	print_notes(resp);
	rc = dmg_print_host_errors(resp);
	json_decref(resp);
	return rc;
}

/* ---- storage query list-devices, storage set nvme-faulty ---- */

static bool
is_wanted(struct cli *cli, const json_t *dev)
{
	if (cli_has(cli, "uuid") && strcmp(cli_get(cli, "uuid"), jstr(dev, "uuid")) != 0)
		return false;
	if (cli_has(cli, "show-evicted") && strcmp(jstr(dev, "state"), "faulty") != 0)
		return false;
	return !cli_has(cli, "rank") || strtoull(cli_get(cli, "rank"), NULL, 10) == jint(dev, "rank");
}

/** Leave only what was asked for. */
static void
devices_choose(struct cli *cli, const json_t *resp)
{
	const char *host;
	json_t     *one;

	json_object_foreach((json_t *)host_responses(resp), host, one) {
		json_t *devs = json_object_get(one, "bdevs");

		for (size_t i = json_array_size(devs); i-- > 0;)
			if (!is_wanted(cli, json_array_get(devs, i)))
				json_array_remove(devs, i);
	}
}

static void
devices_print(struct cli *cli, const json_t *resp)
{
	static const char *const titles[] = {"UUID", "Device", "Rank", "Roles", "State"};
	const char              *host;
	json_t                  *one, *dev;
	size_t                   i;

	json_object_foreach((json_t *)host_responses(resp), host, one) {
		struct text_table *t = text_table_new(ARRAY_NR(titles), titles);

		printf("%s\n", host);
		json_array_foreach(json_object_get(one, "bdevs"), i, dev) {
			char        rank[24], roles[64];
			const char *uuid = jstr(dev, "uuid");

			snprintf(rank, sizeof(rank), "%llu", (unsigned long long)jint(dev, "rank"));
			text_table_row(t, (const char *[]){uuid[0] != '\0' ? uuid : "-", jstr(dev, "path"), uuid[0] != '\0' ? rank : "-",
			    join(json_object_get(dev, "roles"), roles, sizeof(roles)), jstr(dev, "state")});
		}
		text_table_print(t, stdout);
		text_table_free(t);
		json_array_foreach(json_object_get(one, "bdevs"), i, dev)
			if (jstr(dev, "model")[0] != '\0' || jstr(dev, "serial")[0] != '\0')
				printf("  %s Model:%s Serial:%s\n", jstr(dev, "path"), jstr(dev, "model"), jstr(dev, "serial"));
	}
	if (cli_has(cli, "health"))
		print_all_health(resp);
}

static int
run_list_devices(struct cli *cli)
{
	json_t *resp;
	int     rc = cli_get_number(cli, "rank", 0, UINT32_MAX, &(uint32_t){0});

	if (rc == CLI_OK)
		rc = dmg_hosts(cli, "host/storage-scan", json_pack("{s:b, s:b}", "verbose", 1, "nvme_health", 1), &resp);
	if (rc != 0)
		return rc;
	devices_choose(cli, resp);
	rc = dmg_json_done(cli, resp);
	if (rc >= 0)
		return rc;
	devices_print(cli, resp);
	rc = dmg_print_host_errors(resp);
	json_decref(resp);
	return rc;
}

static size_t
devices_count(const json_t *resp)
{
	const char *host;
	json_t     *one;
	size_t      nr = 0;

	json_object_foreach((json_t *)host_responses(resp), host, one)
		nr += json_array_size(json_object_get(one, "bdevs"));
	return nr;
}

static int
run_device_health(struct cli *cli)
{
	json_t *resp;
	size_t  nr;
	int     rc = dmg_hosts(cli, "host/storage-scan", json_pack("{s:b, s:b}", "verbose", 1, "nvme_health", 1), &resp);

	if (rc != 0)
		return rc;
	devices_choose(cli, resp);
	nr = devices_count(resp);
	rc = nr > 0 ? dmg_json_done(cli, resp) : -1;
	if (rc < 0) {
		if (!cli->json)
			print_all_health(resp);
		rc = dmg_print_host_errors(resp);
		json_decref(resp);
	}
	if (nr == 0)
		return cli_fail(cli, CLI_FAILED, -DER_NONEXIST,
				"no running engine has a device %s; `dmg storage query list-devices` lists the devices in use",
				cli_get(cli, "uuid"));
	return rc;
}

/** Every host is asked: only the one that has the device says 0. */
static int
faulty_status(const json_t *resp)
{
	const char *host;
	json_t     *one;
	int         status = -DER_NONEXIST;

	json_object_foreach((json_t *)host_responses(resp), host, one) {
		int of_host = json_integer_value(json_object_get(one, "status"));

		if (of_host != -DER_NONEXIST)
			status = of_host;
	}
	return status;
}

static int
run_set_faulty(struct cli *cli)
{
	const char *uuid = cli_get(cli, "uuid");
	json_t     *resp;
	int         status, rc;

	if (!cli_has(cli, "force"))
		return cli_fail(cli, CLI_USAGE, -DER_INVAL,
				"a faulty device is not used again until the engine restarts; confirm with --force");
	rc = dmg_hosts(cli, "host/storage-set-faulty", json_pack("{s:s}", "uuid", uuid), &resp);
	if (rc != 0)
		return rc;
	status = faulty_status(resp);
	rc = status == 0 ? dmg_json_done(cli, resp) : -1;
	if (rc < 0)
		json_decref(resp);
	if (status != 0)
		return cli_fail(cli, CLI_FAILED, status,
				"device %s could not be set faulty; `dmg storage query list-devices` lists the devices in use",
				uuid);
	if (rc < 0)
		printf("Device %s is now marked faulty\n", uuid);
	return CLI_OK;
}

/* ---- storage query list-pools, usage ---- */

static void
pools_choose(struct cli *cli, const json_t *resp)
{
	const char *host;
	json_t     *one;

	json_object_foreach((json_t *)host_responses(resp), host, one) {
		json_t *pools = json_object_get(one, "pools");

		for (size_t i = json_array_size(pools); i-- > 0;)
			if (!is_wanted(cli, json_array_get(pools, i)))
				json_array_remove(pools, i);
	}
}

static void
pool_blobs_print(const json_t *pool)
{
	json_t *blob;
	size_t  i;

	json_array_foreach(json_object_get(pool, "blobs"), i, blob) {
		char tgt[24] = "service", size[32];

		if (json_integer_value(json_object_get(blob, "tgt")) >= 0)
			snprintf(tgt, sizeof(tgt), "target %llu", (unsigned long long)jint(blob, "tgt"));
		printf("    %s %s: %s on %s\n", tgt, jstr(blob, "role"), text_bytes(jint(blob, "bytes"), size, sizeof(size)),
		       jstr(blob, "device"));
	}
}

static void
pools_print(struct cli *cli, const json_t *resp)
{
	const char *host;
	json_t     *one, *pool;
	size_t      i;

	json_object_foreach((json_t *)host_responses(resp), host, one) {
		printf("%s\n", host);
		if (json_array_size(json_object_get(one, "pools")) == 0)
			printf("  No pools found\n");
		json_array_foreach(json_object_get(one, "pools"), i, pool) {
			char *tgts = jranks(json_object_get(pool, "tgt_ids")), meta[32], data[32];

			printf("  UUID:%s Rank:%llu Targets:[%s] Metadata:%s Data:%s\n", jstr(pool, "uuid"),
			       (unsigned long long)jint(pool, "rank"), tgts, text_bytes(jint(pool, "meta_bytes"), meta, sizeof(meta)),
			       text_bytes(jint(pool, "data_bytes"), data, sizeof(data)));
			free(tgts);
			if (cli_has(cli, "verbose"))
				pool_blobs_print(pool);
		}
	}
}

static int
run_list_pools(struct cli *cli)
{
	json_t *resp;
	int     rc = cli_get_number(cli, "rank", 0, UINT32_MAX, &(uint32_t){0});

	if (rc == CLI_OK)
		rc = dmg_hosts(cli, "host/storage-pools", json_object(), &resp);
	if (rc != 0)
		return rc;
	pools_choose(cli, resp);
	rc = dmg_json_done(cli, resp);
	if (rc >= 0)
		return rc;
	pools_print(cli, resp);
	rc = dmg_print_host_errors(resp);
	json_decref(resp);
	return rc;
}

static uint64_t
sum_of(const json_t *host, const char *key)
{
	uint64_t sum = 0;
	json_t  *eng;
	size_t   i;

	json_array_foreach(json_object_get(host, "engines"), i, eng)
		sum += jint(eng, key);
	return sum;
}

/** Total, free and used part of one kind of space of a host's engines, as three columns. */
static void
usage_columns(const json_t *host, const char *total_key, const char *free_key, char text[3][32])
{
	uint64_t total = sum_of(host, total_key), left = sum_of(host, free_key);

	text_bytes(total, text[0], 32);
	text_bytes(left, text[1], 32);
	snprintf(text[2], 32, "%u %%", total > 0 ? (unsigned)((total - left) * 100 / total) : 0);
}

static int
run_usage(struct cli *cli)
{
	static const char *const free_titles[] = {"Hosts", "SCM-Total", "SCM-Free", "SCM-Used", "NVMe-Total", "NVMe-Free", "NVMe-Used"};
	static const char *const usable_titles[] = {"Hosts", "SCM-Total", "SCM-Usable", "SCM-Used", "NVMe-Total", "NVMe-Usable",
						    "NVMe-Used"};
	bool                     usable = cli_has(cli, "show-usable");
	struct text_table *t;
	const char        *host;
	json_t            *resp, *one;
	int                rc = dmg_hosts(cli, "host/storage-usage", json_object(), &resp);

	if (rc != 0 || (rc = dmg_json_done(cli, resp)) >= 0)
		return rc;
	t = text_table_new(ARRAY_NR(free_titles), usable ? usable_titles : free_titles);
	json_object_foreach((json_t *)host_responses(resp), host, one) {
		char scm[3][32], nvme[3][32];

		usage_columns(one, "scm_total", "scm_free", scm);
		usage_columns(one, "nvme_total", "nvme_free", nvme);
		if (usable) {
			text_bytes(sum_of(one, "scm_usable"), scm[1], sizeof(scm[1]));
			text_bytes(sum_of(one, "nvme_usable"), nvme[1], sizeof(nvme[1]));
		}
		text_table_row(t, (const char *[]){host, scm[0], scm[1], scm[2], nvme[0], nvme[1], nvme[2]});
	}
	text_table_print(t, stdout);
	text_table_free(t);
	rc = dmg_print_host_errors(resp);
	json_decref(resp);
	return rc;
}

/* ---- what only disks behind a controller of their own can do ---- */

/** Is there a device of this UUID, or at this path, in use? An exit code, CLI_OK if so. */
static int
device_find(struct cli *cli, const char *id)
{
	const char *host;
	json_t     *resp, *one, *dev;
	size_t      i, nr = 0;
	int         rc = dmg_hosts(cli, "host/storage-scan", json_pack("{s:b}", "verbose", 1), &resp);

	if (rc != 0)
		return rc;
	json_object_foreach((json_t *)host_responses(resp), host, one)
		json_array_foreach(json_object_get(one, "bdevs"), i, dev)
			nr += strcmp(jstr(dev, "uuid"), id) == 0 || strcmp(jstr(dev, "path"), id) == 0;
	json_decref(resp);
	if (nr > 0)
		return CLI_OK;
	return cli_fail(cli, CLI_FAILED, -DER_NONEXIST,
			"no running engine has a device %s; `dmg storage query list-devices` lists the devices in use", id);
}

/** What one host has to do. @request is taken. */
static int
one_host(struct cli *cli, const char *method, json_t *request, json_t **ret_resp)
{
	const char *host;
	json_t     *resp, *one;
	int         rc = dmg_hosts(cli, method, request, &resp);

	if (rc != 0)
		return rc;
	*ret_resp = NULL;
	json_object_foreach((json_t *)host_responses(resp), host, one)
		if (*ret_resp == NULL)
			*ret_resp = json_incref(one);
	json_decref(resp);
	return CLI_OK;
}

static int
run_replace(struct cli *cli)
{
	const char *old = cli_get(cli, "old-uuid"), *new = cli_get(cli, "new-uuid");
	json_t     *resp;
	int         rc = device_find(cli, old);

	if (rc == CLI_OK)
		rc = one_host(cli, "host/storage-replace", json_pack("{s:s, s:s}", "old_uuid", old, "new_uuid", new), &resp);
	if (rc != CLI_OK || (rc = dmg_json_done(cli, resp)) >= 0)
		return rc;
	printf("Device %s has replaced %s and is being rebuilt\n", new, old);
	json_decref(resp);
	return CLI_OK;
}

static int
run_replace_disk(struct cli *cli)
{
	const struct dmg *dmg = cli->data;
	json_t           *resp;
	int               rc;

	if (dmg->config->hostlist_count != 1)
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "name the one host that has the disk with -l HOST");
	rc = one_host(
		cli, "host/storage-replace-disk",
		json_pack("{s:s, s:s*, s:b}", "path", cli_arg(cli, 0), "old", cli_get(cli, "old"), "force", cli_has(cli, "force")),
		&resp);
	if (rc != CLI_OK || (rc = dmg_json_done(cli, resp)) >= 0)
		return rc;
	printf("%s has replaced device %s and is being rebuilt\n", jstr(resp, "path"), jstr(resp, "old_uuid"));
	if (strcmp(jstr(resp, "path"), jstr(resp, "configured_path")) != 0)
		printf("The engine remembers that path. Before you format or reinstall the host, put it into bdev_list instead of "
		       "%s\n",
		       jstr(resp, "configured_path"));
	json_decref(resp);
	return CLI_OK;
}

static int
run_remove_disk(struct cli *cli)
{
	const struct dmg *dmg = cli->data;
	json_t           *resp;
	int               rc;

	if (dmg->config->hostlist_count != 1)
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "name the one host that has the disk with -l HOST");
	rc = one_host(cli, "host/storage-remove-disk",
		      json_pack("{s:s, s:b}", "old", cli_arg(cli, 0), "force", cli_has(cli, "force")), &resp);
	if (rc != CLI_OK || (rc = dmg_json_done(cli, resp)) >= 0)
		return rc;
	printf("%s is removed, and the pools rebuild its data. Before you format or reinstall the host, take it out of bdev_list\n",
	       jstr(resp, "path"));
	json_decref(resp);
	return CLI_OK;
}

/** The first that failed, or NULL. */
static json_t *
led_failed(const json_t *resp, uint32_t *ret_nr)
{
	const char *host;
	json_t     *one, *led, *failed = NULL;
	size_t      i;

	*ret_nr = 0;
	json_object_foreach((json_t *)host_responses(resp), host, one)
		json_array_foreach(json_object_get(one, "leds"), i, led) {
			++*ret_nr;
			if (failed == NULL && json_integer_value(json_object_get(led, "status")) != 0)
				failed = led;
		}
	return failed;
}

/** What the kernel can do: LEDs of slots. They stay as they are set, so --timeout is for who asks. */
static int
run_led(struct cli *cli)
{
	json_t     *ids = json_array(), *req = json_pack("{s:o}", "ids", ids), *resp;
	json_t     *led, *one;
	const char *host;
	uint32_t    nr;
	size_t      k;
	int         rc;

	for (int i = 0; cli_arg(cli, i) != NULL; i++)
		json_array_append_new(ids, json_string(cli_arg(cli, i)));
	if (cli->path[cli->depth - 1]->data != 0)
		json_object_set_new(req, "set", json_boolean(!cli_has(cli, "reset")));
	rc = dmg_hosts(cli, "host/storage-led", req, &resp);
	if (rc != 0)
		return rc;
	led = led_failed(resp, &nr);
	if (nr == 0)
		rc = cli_fail(cli, CLI_FAILED, -DER_NONEXIST,
			      "no running engine has such a device; `dmg storage query list-devices` lists the devices in use");
	else if (led != NULL)
		rc = cli_fail(cli, CLI_FAILED, (int)json_integer_value(json_object_get(led, "status")), "%s", jstr(led, "error"));
	if (rc != 0) {
		json_decref(resp);
		return rc;
	}
	if ((rc = dmg_json_done(cli, resp)) >= 0)
		return rc;
	json_object_foreach((json_t *)host_responses(resp), host, one)
		json_array_foreach(json_object_get(one, "leds"), k, led)
			printf("%s: %s LED:%s\n", host, jstr(led, "device"), jstr(led, "state"));
	rc = dmg_print_host_errors(resp);
	json_decref(resp);
	return rc;
}

static int
run_rebind(struct cli *cli)
{
	json_t     *resp, *one, *path;
	const char *host;
	size_t      i;
	int         rc = dmg_hosts(cli, "host/nvme-bind", json_pack("{s:s}", "pci", cli_get(cli, "pci-address")), &resp);

	if (rc != 0 || (rc = dmg_json_done(cli, resp)) >= 0)
		return rc;
	json_object_foreach((json_t *)host_responses(resp), host, one) {
		printf("%s: %s is bound to the kernel's nvme driver", host, cli_get(cli, "pci-address"));
		json_array_foreach(json_object_get(one, "block_devices"), i, path)
			printf("%s%s", i == 0 ? ": " : ", ", json_string_value(path));
		putchar('\n');
	}
	json_decref(resp);
	return CLI_OK; /* the other hosts have no such disk */
}

/** The block device of a PCI address; other addresses are paths. free() */
static char *
disk_path(struct cli *cli, const char *addr)
{
	json_t *resp;
	char   *path = NULL;

	if (addr[0] == '/')
		return strdup(addr);
	if (one_host(cli, "host/nvme-bind", json_pack("{s:s}", "pci", addr), &resp) != CLI_OK)
		return NULL;
	if (json_array_size(json_object_get(resp, "block_devices")) > 0)
		path = strdup(json_string_value(json_array_get(json_object_get(resp, "block_devices"), 0)));
	else
		cli_fail(cli, CLI_FAILED, -DER_NONEXIST, "the kernel has no block device for %s", addr);
	json_decref(resp);
	return path;
}

static int
run_add_device(struct cli *cli)
{
	const char *nr = cli_get(cli, "engine-index");
	char       *path, *end;
	long        idx = strtol(nr, &end, 10);
	json_t     *resp;
	int         rc;

	if (end == nr || *end != '\0' || idx < 0)
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--engine-index=%s is not a number", nr);
	path = disk_path(cli, cli_get(cli, "pci-address"));
	if (path == NULL)
		return CLI_FAILED;
	rc = one_host(cli, "host/storage-add", json_pack("{s:s, s:I}", "path", path, "engine", (json_int_t)idx), &resp);
	if (rc == CLI_OK && (rc = dmg_json_done(cli, resp)) < 0) {
		printf("%s is device %s. To replace the faulty device with it, run\n"
		       "    dmg storage replace nvme --old-uuid OLD --new-uuid %s\n",
		       path, jstr(resp, "uuid"), jstr(resp, "uuid"));
		json_decref(resp);
		rc = CLI_OK;
	}
	free(path);
	return rc;
}

/* ---- storage format ---- */

static int
print_formatted(const json_t *resp)
{
	struct text_table *t = text_table_new(4, (const char *[]){"Host", "Engine", "Devices", "Format Result"});
	const char        *host;
	json_t            *one, *eng, *dev;
	size_t             i, k;
	int                failed = 0;

	json_object_foreach((json_t *)host_responses(resp), host, one) {
		json_array_foreach(json_object_get(one, "engines"), i, eng) {
			char   idx[16], devs[1024] = "";
			size_t len = 0;

			failed += jint(eng, "status") != 0;
			snprintf(idx, sizeof(idx), "%u", (unsigned)jint(eng, "idx"));
			json_array_foreach(json_object_get(eng, "bdevs"), k, dev)
				len += snprintf(devs + MIN_OF(len, sizeof(devs)), sizeof(devs) - MIN_OF(len, sizeof(devs)), "%s%s",
						k ? "," : "", json_is_string(dev) ? json_string_value(dev) : jstr(dev, "path"));
			text_table_row(t, (const char *[]){host, idx, devs, jint(eng, "status") ? jstr(eng, "error") : "CREATED"});
		}
	}
	text_table_print(t, stdout);
	text_table_free(t);
	return failed;
}

static int
count_failed(const json_t *resp)
{
	const char *host;
	json_t     *one, *eng;
	size_t      i;
	int         failed = 0;

	json_object_foreach((json_t *)host_responses(resp), host, one)
		json_array_foreach(json_object_get(one, "engines"), i, eng)
			failed += jint(eng, "status") != 0;
	return failed;
}

/** Formatting follows on starting the servers, which may not listen yet. */
static void
await_servers(struct cli *cli)
{
	const struct timespec pause = {.tv_nsec = 100 * NSEC_PER_MSEC};
	struct dmg           *dmg = cli->data;
	char                  errors[4096];
	uint32_t              host = 0, tries;

	for (tries = 0; tries < START_TRIES && host < dmg->config->hostlist_count; tries++) {
		json_t *resp = NULL;

		if (ctl_http_call(dmg->http, dmg->config->hostlist[host], dmg->config->port, "host/server-version", NULL, &resp,
				  errors, sizeof(errors)) == -DER_UNREACH)
			nanosleep(&pause, NULL);
		else
			host++;
		json_decref(resp);
	}
}

/**
 * While a part of the system runs, a forced format of all hosts would erase just the engines that happen to be stopped.
 * The hosts tell what runs, because the management service may be offline or out of date. A silent host counts as running.
 */
static int
check_hosts_are_named(struct cli *cli)
{
	json_t     *resp, *answers, *errors, *one;
	const char *host;
	bool        is_in_use = cli_has(cli, "replace") || cli_has(cli, "engines");
	size_t      host_nr;
	int         rc = dmg_hosts(cli, "host/storage-usage", json_object(), &resp);

	if (rc != CLI_OK)
		return rc;
	answers = json_object_get(resp, "host_responses");
	errors = json_object_get(resp, "host_errors");
	if (json_object_get(errors, "discover_hosts") != NULL) {
		json_decref(resp);
		return cli_fail(cli, CLI_FAILED, -DER_BUSY,
				"the management service does not list the hosts. Nothing was formatted. Name the host with -l");
	}
	host_nr = json_object_size(answers) + json_object_size(errors);
	is_in_use |= json_object_size(errors) > 0;
	json_object_foreach(answers, host, one)
		is_in_use |= json_array_size(json_object_get(one, "engines")) > 0;
	json_decref(resp);
	if (!is_in_use || host_nr <= 1)
		return CLI_OK;
	return cli_fail(
		cli, CLI_FAILED, -DER_BUSY,
		"--force would erase the stopped engines of %zu hosts. Nothing was formatted. Name the host with -l. To erase "
		"the whole system, all its servers must respond: run `dmg system stop` first, and omit --replace and --engines",
		host_nr);
}

static int
put_engines(struct cli *cli, json_t *req)
{
	json_t   *engines;
	uint32_t *indexes = NULL, nr = 0;

	if (text_parse_ranks(cli_get(cli, "engines"), &indexes, &nr) != 0 || nr == 0) {
		free(indexes);
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--engines: '%s' is not a list of engines, such as 0,1",
				cli_get(cli, "engines"));
	}
	engines = json_array();
	for (uint32_t i = 0; i < nr; i++)
		json_array_append_new(engines, json_integer(indexes[i]));
	json_object_set_new(req, "engines", engines);
	free(indexes);
	return CLI_OK;
}

static int
run_format(struct cli *cli)
{
	json_t *req = json_pack("{s:b, s:b}", "reformat", cli_has(cli, "force"), "replace", cli_has(cli, "replace")), *resp;
	int     failed, rc = cli_has(cli, "engines") ? put_engines(cli, req) : CLI_OK;

	if (rc == CLI_OK && cli_has(cli, "force") && cli_has(cli, "host-list"))
		dmg_readmit_hosts(cli);
	if (rc == CLI_OK)
		await_servers(cli);
	if (rc == CLI_OK && cli_has(cli, "force") && !cli_has(cli, "host-list"))
		rc = check_hosts_are_named(cli);
	if (rc != CLI_OK) {
		json_decref(req);
		return rc;
	}
	rc = dmg_hosts(cli, cli_has(cli, "engines") ? "host/engines-format" : "host/storage-format", req, &resp);
	if (rc != 0)
		return rc;
	failed = count_failed(resp);
	rc = dmg_json_done(cli, resp);
	if (rc >= 0)
		return failed ? CLI_FAILED : rc;
	print_formatted(resp);
	rc = dmg_print_host_errors(resp);
	json_decref(resp);
	if (failed)
		return cli_fail(cli, CLI_FAILED, -DER_MISC, "%d engine%s could not be formatted", failed, failed > 1 ? "s" : "");
	return rc;
}

/* ---- network scan ---- */

static int
run_net_scan(struct cli *cli)
{
	json_t     *req = json_object(), *resp, *one, *dev;
	const char *host;
	size_t      i;
	int         rc;

	if (cli_has(cli, "provider"))
		json_object_set_new(req, "provider", json_string(cli_get(cli, "provider")));
	rc = dmg_hosts(cli, "host/network-scan", req, &resp);
	if (rc != 0 || (rc = dmg_json_done(cli, resp)) >= 0)
		return rc;
	json_object_foreach(json_object_get(resp, "host_responses"), host, one) {
		struct text_table *t = text_table_new(3, (const char *[]){"NUMA Socket", "Network Device", "Provider(s)"});

		printf("%s\n", host);
		json_array_foreach(json_object_get(one, "interfaces"), i, dev) {
			char numa[16];

			snprintf(numa, sizeof(numa), "%u", (unsigned)jint(dev, "numa_node"));
			text_table_row(t, (const char *[]){numa, jstr(dev, "device"), jstr(dev, "provider")});
		}
		text_table_print(t, stdout);
		text_table_free(t);
	}
	rc = dmg_print_host_errors(resp);
	json_decref(resp);
	return rc;
}

static const struct cli_opt scan_opts[] = {
	{"verbose", 'v', CLI_FLAG, NULL, "show one row per device"},
	{"nvme-health", 'n', CLI_FLAG, NULL, "include health counters"},
	{0},
};
static const struct cli_opt format_opts[] = {
	{"force", 0, CLI_FLAG, NULL, "erase existing data"},
	{"engines", 0, CLI_VALUE, "LIST", "format only these engines of the host; the first in its configuration is 0"},
	{"replace", 0, CLI_FLAG, NULL, "take over the rank of a lost engine"},
	{"verbose", 'v', CLI_FLAG, NULL, "show more detail"},
	{0},
};
static const struct cli_opt net_opts[] = {
	{"provider", 'p', CLI_VALUE, "NAME", "show only this provider, or \"all\" for every provider"},
	{0},
};

static const struct cli_opt list_opts[] = {
	{"rank", 'r', CLI_VALUE, "RANK", "only this rank"},
	{"health", 'b', CLI_FLAG, NULL, "include health counters"},
	{"uuid", 'u', CLI_VALUE, "UUID", "only this device"},
	{"show-evicted", 'e', CLI_FLAG, NULL, "show only faulty devices"},
	{0},
};
static const struct cli_opt health_opts[] = {
	{"uuid", 'u', CLI_VALUE, "UUID", "UUID of the device, as shown by list-devices", .required = true},
	{0},
};
static const struct cli_opt faulty_opts[] = {
	{"uuid", 'u', CLI_VALUE, "UUID", "UUID of the device, as shown by list-devices", .required = true},
	{"force", 'f', CLI_FLAG, NULL, "confirm the operation"},
	{0},
};
static const struct cli_opt pools_opts[] = {
	{"rank", 'r', CLI_VALUE, "RANK", "only this rank"},
	{"uuid", 'u', CLI_VALUE, "UUID", "only this pool"},
	{"verbose", 'v', CLI_FLAG, NULL, "show the allocations on each device"},
	{0},
};
static const struct cli_opt usage_opts[] = {
	{"show-usable", 'u', CLI_FLAG, NULL, "show the space that is available to new pools"},
	{"mem-ratio", 0, CLI_VALUE, "RATIO", "accepted for compatibility; has no effect"},
	{0},
};
static const struct cli_opt replace_opts[] = {
	{"old-uuid", 0, CLI_VALUE, "UUID", "UUID of the faulty device", .required = true},
	{"new-uuid", 0, CLI_VALUE, "UUID", "UUID of the new device", .required = true},
	{0},
};
static const struct cli_opt replace_disk_opts[] = {
	{"old", 0, CLI_VALUE, "DISK", "UUID or path of the disk to replace (default: the host's only faulty disk)"},
	{"force", 'f', CLI_FLAG, NULL, "replace a disk that is not faulty"},
	{0},
};
static const struct cli_opt identify_opts[] = {
	{"timeout", 0, CLI_VALUE, "MINUTES", "accepted for compatibility; the LED stays on until --reset", .hidden = true},
	{"reset", 0, CLI_FLAG, NULL, "turn the LED off"},
	{0},
};
static const struct cli_opt rebind_opts[] = {
	{"pci-address", 'a', CLI_VALUE, "ADDR", "PCI address of the disk", .required = true},
	{0},
};
static const struct cli_opt add_opts[] = {
	{"pci-address", 'a', CLI_VALUE, "ADDR", "PCI address of the disk, or its path in bdev_list", .required = true},
	{"engine-index", 'e', CLI_VALUE, "NR", "index of the engine on its host", .required = true},
	{"tier-index", 't', CLI_VALUE, "NR", "index of the storage tier"},
	{0},
};
static const struct cli_cmd replace_cmds[] = {
	{"disk", NULL, "Format a blank disk, and put it in the place of a failed one", "<path>", 1, 1, replace_disk_opts,
	 .run = run_replace_disk},
	{"nvme", NULL, "Replace a failed disk with a new one", .opts = replace_opts, .run = run_replace},
	{0},
};
static const struct cli_opt remove_disk_opts[] = {
	{"force", 'f', CLI_FLAG, NULL, "remove a disk that is not faulty"},
	{0},
};
static const struct cli_cmd remove_cmds[] = {
	{"disk", NULL, "Remove a disk permanently; name it by UUID or path", "<disk>", 1, 1, remove_disk_opts,
	 .run = run_remove_disk},
	{0},
};
static const struct cli_cmd led_cmds[] = {
	{"check", NULL, "Show the state of the LEDs", "<ids>", 1, -1, .run = run_led},
	{"identify", NULL, "Turn LEDs on to locate disks", "<ids>", 1, -1, .opts = identify_opts, .run = run_led, .data = 1},
	{0},
};
static const struct cli_cmd query_cmds[] = {
	{"list-pools", NULL, "List the pools on each host, with their targets and sizes", .opts = pools_opts,
	 .run = run_list_pools},
	{"usage", NULL, "Show the space usage of each host", .opts = usage_opts, .run = run_usage},
	{"list-devices", NULL, "List the devices of each host, with UUID, rank, roles and state", .opts = list_opts,
	 .run = run_list_devices},
	{"device-health", NULL, "Show the health counters of a device", .opts = health_opts, .run = run_device_health},
	{0},
};
static const struct cli_cmd set_cmds[] = {
	{"nvme-faulty", NULL, "Mark a device as faulty and stop using it", .opts = faulty_opts, .run = run_set_faulty},
	{0},
};

const struct cli_cmd dmg_storage_cmds[] = {
	{"query", NULL, "Query devices, their health, pools and space usage", .subs = query_cmds},
	{"set", NULL, "Change the state of a device", .subs = set_cmds},
	{"replace", NULL, "Replace a device", .subs = replace_cmds},
	{"remove", NULL, "Remove a device", .subs = remove_cmds},
	{"led", NULL, "Query and switch the LEDs of devices", .subs = led_cmds},
	{"nvme-rebind", NULL, "Bind a disk to the kernel's nvme driver, so that engines can use it", .opts = rebind_opts,
	 .run = run_rebind},
	{"nvme-add-device", NULL, "Prepare a new disk as the replacement for a failed one", .opts = add_opts,
	 .run = run_add_device},
	{"scan", NULL, "List the storage of each host", .opts = scan_opts, .run = run_scan},
	{"format", NULL, "Format the configured storage and start the engines", .opts = format_opts, .run = run_format},
	{0},
};
const struct cli_cmd dmg_network_cmds[] = {
	{"scan", NULL, "List the network interfaces and providers of each host", .opts = net_opts, .run = run_net_scan},
	{0},
};
