/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** daos filesystem set-quota, get-quota, remove-quota, recount-quota. */
#include <daos/dfs_lib_int.h>
#include <daos_fs_quota.h>
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <inttypes.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>

#include "base/util.h"
#include "cli/cli_text.h"
#include "control/daos/daos_fs_cmd.h"

#define CELL_BYTES 32

static const char *const kind_names[] = {[DFS_QUOTA_DIR] = "directory", [DFS_QUOTA_USER] = "user", [DFS_QUOTA_GROUP] = "group"};

struct request {
	enum fs_quota_verb verb;
	dfs_quota_owner_t  owner;
	const char        *name; /**< of the owner, as it was given */
	uint64_t           bytes_limit, files_limit;
};

/* ---- the command line; exit codes ---- */

static int
limit_parse(struct cli *cli, const char *opt, const char *example, uint64_t *ret_limit)
{
	const char *text = cli_get(cli, opt);

	*ret_limit = text == NULL ? DFS_QUOTA_KEEP : DFS_QUOTA_NONE;
	if (text == NULL || strcmp(text, "none") == 0)
		return CLI_OK;
	if (text_parse_size(text, ret_limit) != 0 || *ret_limit == 0 || *ret_limit > INT64_MAX)
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--%s=%s: expected a limit above 0, such as %s, or none", opt, text,
				example);
	return CLI_OK;
}

static int
id_parse(struct cli *cli, enum dfs_quota_kind kind, struct request *r)
{
	const char          *text = cli_get(cli, kind_names[kind]);
	const struct passwd *user = kind == DFS_QUOTA_USER ? getpwnam(text) : NULL;
	const struct group  *group = kind == DFS_QUOTA_GROUP ? getgrnam(text) : NULL;
	char                *end;
	unsigned long long   id = strtoull(text, &end, 10);

	if (user != NULL || group != NULL)
		id = user != NULL ? user->pw_uid : group->gr_gid;
	else if (text[0] < '0' || text[0] > '9' || *end != '\0' || id >= UINT32_MAX)
		return cli_fail(cli, CLI_USAGE, -DER_INVAL,
				"--%s=%s: no such %s on this host; specify an existing name or a numeric ID", kind_names[kind],
				text, kind_names[kind]);
	r->owner = (dfs_quota_owner_t){.dqo_kind = kind, .dqo_id = (uint32_t)id};
	r->name = text;
	return CLI_OK;
}

static int
request_parse(struct cli *cli, struct request *r)
{
	const char *path = cli_get(cli, "dfs-path");
	int         rc = CLI_OK;

	if (cli_has(cli, "user") + cli_has(cli, "group") + cli_has(cli, "all") + (path != NULL) > 1)
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "specify only one of --user, --group%s and --dfs-path",
				r->verb == FS_QUOTA_REMOVE ? ", --all" : "");
	if (path != NULL && cli_has(cli, "path"))
		return cli_fail(cli, CLI_USAGE, -DER_INVAL,
				"--path already identifies the pool, container and directory: use either --path or --dfs-path");
	if (path != NULL && path[0] != '/')
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "%s: a path in a container must begin with '/'", path);
	if (cli_has(cli, "user") || cli_has(cli, "group"))
		rc = id_parse(cli, cli_has(cli, "user") ? DFS_QUOTA_USER : DFS_QUOTA_GROUP, r);
	if (rc != CLI_OK || r->verb != FS_QUOTA_SET)
		return rc;
	if (!cli_has(cli, "bytes") && !cli_has(cli, "files"))
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "specify --bytes, --files or both");
	rc = limit_parse(cli, "bytes", "10GiB", &r->bytes_limit);
	return rc == CLI_OK ? limit_parse(cli, "files", "100k", &r->files_limit) : rc;
}

/* ---- reports ---- */

static json_t *
limit_json(uint64_t limit)
{
	return limit == DFS_QUOTA_NONE ? json_null() : json_integer((json_int_t)limit);
}

static json_t *
name_json(const dfs_quota_owner_t *owner)
{
	const struct passwd *user = owner->dqo_kind == DFS_QUOTA_USER ? getpwuid(owner->dqo_id) : NULL;
	const struct group  *group = owner->dqo_kind == DFS_QUOTA_GROUP ? getgrgid(owner->dqo_id) : NULL;
	const char          *name = user != NULL ? user->pw_name : group != NULL ? group->gr_name
										 : owner->dqo_path;
	json_t              *text = name == NULL ? json_sprintf("%" PRIu32, owner->dqo_id) : json_string(name);

	return text != NULL ? text : json_string("?"); /* not UTF-8 */
}

struct report {
	json_t *quotas;
	bool    counted;
};

static int
quota_add(const dfs_quota_t *q, void *arg)
{
	struct report *report = arg;
	bool           is_dir = q->dq_owner.dqo_kind == DFS_QUOTA_DIR;
	const char    *kind = is_dir && strcmp(q->dq_owner.dqo_path, "/") == 0 ? "container" : kind_names[q->dq_owner.dqo_kind];
	json_t        *row = json_pack("{s:s, s:o, s:o*, s:I, s:o, s:I, s:o}", "kind", kind, "name", name_json(&q->dq_owner), "id",
                                is_dir ? NULL : json_integer(q->dq_owner.dqo_id), "bytes", (json_int_t)q->dq_bytes, "bytes_limit",
				       limit_json(q->dq_bytes_limit), "files", (json_int_t)q->dq_files, "files_limit",
				       limit_json(q->dq_files_limit));

	report->counted = q->dq_counted;
	return json_array_append_new(report->quotas, row) == 0 ? 0 : ENOMEM;
}

static const char *
text_of(const json_t *row, const char *key)
{
	return json_string_value(json_object_get(row, key));
}

static int
row_compare(const void *a, const void *b)
{
	json_t *const *x = a, *const *y = b;
	int            order = strcmp(text_of(*x, "kind"), text_of(*y, "kind"));

	return order != 0 ? order : strverscmp(text_of(*x, "name"), text_of(*y, "name"));
}

static int
rows_sort(json_t *rows)
{
	size_t   nr = json_array_size(rows);
	json_t **v = calloc(nr + 1, sizeof(json_t *));

	if (v == NULL)
		return ENOMEM;
	for (size_t i = 0; i < nr; i++)
		v[i] = json_incref(json_array_get(rows, i));
	qsort(v, nr, sizeof(json_t *), row_compare);
	for (size_t i = 0; i < nr; i++)
		json_array_set_new(rows, i, v[i]);
	free(v);
	return 0;
}

static const char *
cell(const json_t *row, const char *key, char buf[CELL_BYTES])
{
	const json_t *value = json_object_get(row, key);

	if (json_is_null(value))
		return "none";
	if (key[0] == 'b')
		return text_ibytes((uint64_t)json_integer_value(value), buf, CELL_BYTES);
	snprintf(buf, CELL_BYTES, "%" JSON_INTEGER_FORMAT, json_integer_value(value));
	return buf;
}

static void
table_print(const struct report *report)
{
	static const char *const titles[] = {"Kind", "Name", "Bytes", "Limit", "Files", "Limit"};
	struct text_table       *t = text_table_new(ARRAY_NR(titles), titles);
	char                     bufs[4][CELL_BYTES];

	for (size_t i = 0; i < json_array_size(report->quotas); i++) {
		const json_t *row = json_array_get(report->quotas, i);

		text_table_row(t, (const char *[]){text_of(row, "kind"), text_of(row, "name"), cell(row, "bytes", bufs[0]),
						   cell(row, "bytes_limit", bufs[1]), cell(row, "files", bufs[2]),
						   cell(row, "files_limit", bufs[3])});
	}
	text_table_print(t, stdout);
	text_table_free(t);
	if (!report->counted)
		printf("Not all files are counted. Unless a recount is in progress, run `daos filesystem recount-quota`.\n");
}

/** @param owner  NULL: all */
static int
report_print(struct cli *cli, dfs_t *dfs, const dfs_quota_owner_t *owner)
{
	struct daos_cli *s = cli->data;
	struct report    report = {json_array(), true};
	int              err = dfs_quota_report(dfs, owner, quota_add, &report), rc;

	if (err == 0 && owner == NULL)
		err = rows_sort(report.quotas);
	if (err != 0 && err != ENODATA) {
		json_decref(report.quotas);
		return daos_cli_errno(cli, "quotas of", owner != NULL && owner->dqo_path != NULL ? owner->dqo_path : s->cont, err);
	}
	if (!cli->json && err == ENODATA)
		printf("Container %s has no quotas\n", s->cont);
	else if (!cli->json)
		table_print(&report);
	rc = daos_cli_json(cli, json_pack("{s:o, s:b}", "quotas", report.quotas, "counted", report.counted));
	return rc < 0 ? CLI_OK : rc;
}

/* ---- running ---- */

/** A mount that is asked for its space tells the accounts all, and reads them anew. */
static void
mount_ask(const struct daos_cli *s)
{
	struct statvfs st;

	if (s->path != NULL)
		(void)!statvfs(s->path, &st);
}

static int
change_fail(struct cli *cli, const struct request *r, int err)
{
	struct daos_cli *s = cli->data;
	const char      *kind = kind_names[r->owner.dqo_kind];

	if (err == EPERM)
		return cli_fail(cli, CLI_FAILED, -DER_NO_PERM,
				"quotas of container %s: changing them requires the permissions w (write) and A (set ACL); ask the "
				"container's owner",
				s->cont);
	if (err == ENODATA && r->verb == FS_QUOTA_RECOUNT)
		return cli_fail(cli, CLI_FAILED, -DER_NONEXIST, "container %s has no quotas, so there is nothing to count",
				s->cont);
	if (err == ENODATA)
		return cli_fail(cli, CLI_FAILED, -DER_NONEXIST, "%s %s has no quota; get-quota lists the existing quotas", kind,
				r->name);
	return daos_cli_errno(cli, "quota of", r->name, err);
}

static int
quota_skip(const dfs_quota_t *quota, void *arg)
{
	return ECANCELED;
}

/** A report through a writable mount first adds what crashed clients have left. A user who may only read goes without that. */
static void
usage_recover(const struct daos_cli *s)
{
	daos_handle_t coh;
	dfs_t        *dfs;

	if (daos_cont_open(s->poh, s->cont, DAOS_COO_RW, &coh, NULL, NULL) != 0)
		return;
	if (dfs_mount(s->poh, coh, O_RDWR | DFS_BALANCED, &dfs) == 0) {
		if (dfs_begin_maintenance(dfs) == 0)
			(void)dfs_quota_report(dfs, NULL, quota_skip, NULL);
		(void)dfs_umount(dfs);
	}
	(void)daos_cont_close(coh, NULL);
}

static int
request_run(struct cli *cli, dfs_t *dfs, struct request *r)
{
	struct daos_cli *s = cli->data;
	bool             is_all = r->owner.dqo_kind == DFS_QUOTA_DIR && !cli_has(cli, "dfs-path");
	int              err = 0;

	if (r->owner.dqo_kind == DFS_QUOTA_DIR) {
		r->name = cli_has(cli, "dfs-path") ? cli_get(cli, "dfs-path") : s->path != NULL ? s->rel_path
												: "/";
		r->owner.dqo_path = r->name;
		is_all = is_all && strcmp(r->name, "/") == 0;
	}
	mount_ask(s);
	if (r->verb == FS_QUOTA_GET && dfs_quota_report(dfs, NULL, quota_skip, NULL) == ECANCELED) /* it has quotas */
		usage_recover(s);
	if (r->verb == FS_QUOTA_GET)
		return report_print(cli, dfs, is_all ? NULL : &r->owner);
	if (r->verb == FS_QUOTA_RECOUNT)
		err = dfs_quota_recount(dfs);
	else if (cli_has(cli, "all"))
		err = dfs_quota_clear(dfs);
	else
		err = dfs_quota_set(dfs, &r->owner, r->bytes_limit, r->files_limit);
	if (err != 0)
		return change_fail(cli, r, err);
	mount_ask(s);
	if (r->verb == FS_QUOTA_REMOVE)
		return daos_cli_done(cli);
	return report_print(cli, dfs, r->verb == FS_QUOTA_SET ? &r->owner : NULL);
}

int
fs_run_quota(struct cli *cli)
{
	struct daos_cli *s = cli->data;
	struct request   r = {.verb = cli->path[cli->depth - 1]->data}; /* without limits */
	bool             reads = r.verb == FS_QUOTA_GET;
	dfs_t           *dfs = NULL;
	int              err, rc = request_parse(cli, &r);

	if (rc == CLI_OK)
		rc = daos_cli_open(cli, WANT_POOL | WANT_CONT, DAOS_PC_RO, reads ? DAOS_COO_RO : DAOS_COO_RW);
	if (rc == CLI_OK) {
		err = dfs_mount(s->poh, s->coh, (reads ? O_RDONLY : O_RDWR) | DFS_BALANCED, &dfs);
		if (err == 0 && !reads)
			err = dfs_begin_maintenance(dfs);
		rc = err != 0 ? daos_cli_errno(cli, "file system of container", s->cont, err) : request_run(cli, dfs, &r);
	}
	if (dfs != NULL)
		(void)dfs_umount(dfs);
	daos_cli_close(cli);
	return rc;
}
