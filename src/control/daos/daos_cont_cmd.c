/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** daos container: create, list, query, destroy, attributes. Properties and ACLs are in daos_cont_prop_cmd.c. */
#include <daos_history.h>
#include <daos_creation.h>
#include <daos_damage.h>
#include <daos_fs.h>
#include <daos_uns.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#include "base/prop_table.h"
#include "base/util.h"
#include "cli/cli_text.h"
#include "control/common/ctl_json.h"
#include "control/common/pool_print.h"
#include "control/daos/daos_attr_cmd.h"
#include "control/daos/daos_cli.h"
#include "control/daos/daos_cont_cmd.h"
#include "control/daos/daos_cont_user.h"
#include "control/daos/daos_history_text.h"
#include "control/daos/daos_pool_cmd.h"
#include "control/daos/daos_reach.h"

/* ---- create ---- */

struct create_args {
	dfs_attr_t   attr;
	daos_prop_t *props;
	uint64_t     layout; /**< DAOS_PROP_CO_LAYOUT_* */
	const char  *label;
};

int
daos_cli_oclass(struct cli *cli, const char *opt, daos_oclass_id_t *ret_cid)
{
	const char *name = cli_get(cli, opt);

	if (name == NULL)
		return CLI_OK;
	*ret_cid = daos_oclass_name2id(name);
	if (*ret_cid == OC_UNKNOWN)
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--%s=%s: no such object class; for example S1, RP_2G1, SX", opt, name);
	return CLI_OK;
}

static int
parse_layout(struct cli *cli, uint64_t *ret_layout)
{
	const char             *type = cli_get(cli, "type");
	const struct prop_word *w;

	if (type == NULL)
		return CLI_OK;
	for (w = prop_layout_words; w->word != NULL; w++)
		if (strcasecmp(w->word, type) == 0) {
			*ret_layout = w->value;
			return CLI_OK;
		}
	return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--type=%s: no such container type; for example POSIX", type);
}

int
daos_cli_mode(struct cli *cli, uint32_t *ret_mode)
{
	const char *mode = cli_get(cli, "mode");

	if (mode == NULL)
		return CLI_OK;
	if (strcasecmp(mode, "relaxed") == 0)
		*ret_mode = DFS_RELAXED;
	else if (strcasecmp(mode, "balanced") == 0)
		*ret_mode = DFS_BALANCED;
	else
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--mode=%s: expected relaxed or balanced", mode);
	return CLI_OK;
}

int
daos_cli_chunk_size(struct cli *cli, uint64_t *ret_bytes)
{
	const char *text = cli_get(cli, "chunk-size");

	if (text != NULL && (text_parse_size(text, ret_bytes) != 0 || *ret_bytes == 0))
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--chunk-size=%s is not a valid size, such as 1MiB", text);
	return CLI_OK;
}

static int
add_acl_file(struct cli *cli, struct daos_prop_entry *entry)
{
	struct daos_acl *acl;
	int              rc = cont_acl_from_options(cli, &acl);

	if (rc != CLI_OK)
		return rc;
	entry->dpe_type = DAOS_PROP_CO_ACL;
	entry->dpe_val_ptr = acl;
	return CLI_OK;
}

/** Properties of --properties, and those that options of their own set. */
static int
build_props(struct cli *cli, struct create_args *a)
{
	const char             *group = cli_get(cli, "group");
	daos_prop_t            *given = NULL, *all;
	struct daos_prop_entry *e;
	int                     rc = CLI_OK;

	if (cli_has(cli, "properties"))
		rc = cont_props_parse(cli, cli_get(cli, "properties"), &given);
	if (rc != CLI_OK)
		return rc;
	all = daos_prop_alloc((given ? given->dpp_nr : 0) + 4);
	if (all == NULL)
		return cli_fail(cli, CLI_FAILED, -DER_NOMEM, "out of memory");
	all->dpp_nr = 0;
	e = all->dpp_entries;
	if (given != NULL) {
		for (; all->dpp_nr < given->dpp_nr; all->dpp_nr++, e++)
			*e = given->dpp_entries[all->dpp_nr];
		given->dpp_nr = 0; /* their values moved */
		daos_prop_free(given);
	}
	a->props = all;
	if (a->label != NULL) {
		e->dpe_type = DAOS_PROP_CO_LABEL;
		rc = daos_prop_entry_set_str(e++, a->label, strlen(a->label));
		all->dpp_nr++;
	}
	if (rc == 0 && group != NULL) {
		e->dpe_type = DAOS_PROP_CO_OWNER_GROUP;
		rc = daos_prop_entry_set_str(e++, group, strlen(group));
		all->dpp_nr++;
	}
	if (a->layout != DAOS_PROP_CO_LAYOUT_UNKNOWN && a->layout != DAOS_PROP_CO_LAYOUT_POSIX) {
		e->dpe_type = DAOS_PROP_CO_LAYOUT_TYPE;
		e++->dpe_val = a->layout;
		all->dpp_nr++;
	}
	if (rc == 0 && cli_has(cli, "acl-file")) {
		rc = add_acl_file(cli, e);
		all->dpp_nr += rc == CLI_OK;
		return rc;
	}
	return rc == 0 ? CLI_OK : cli_fail(cli, CLI_FAILED, rc, "properties: %s", d_errdesc(rc));
}

static int
parse_create(struct cli *cli, struct create_args *a)
{
	int rc;

	if (a->label != NULL && !text_is_label(a->label))
		return cli_fail(cli, CLI_USAGE, -DER_INVAL,
				"'%s' is not a valid label: use 1 to 127 letters, digits and ._:- that do not form a UUID",
				a->label);
	rc = parse_layout(cli, &a->layout);
	if (rc == CLI_OK)
		rc = cont_user_check(cli);
	if (rc == CLI_OK)
		rc = daos_cli_oclass(cli, "oclass", &a->attr.da_oclass_id);
	if (rc == CLI_OK)
		rc = daos_cli_oclass(cli, "dir-oclass", &a->attr.da_dir_oclass_id);
	if (rc == CLI_OK)
		rc = daos_cli_oclass(cli, "file-oclass", &a->attr.da_file_oclass_id);
	if (rc == CLI_OK)
		rc = daos_cli_mode(cli, &a->attr.da_mode);
	if (rc == CLI_OK)
		rc = daos_cli_chunk_size(cli, &a->attr.da_chunk_size);
	if (rc != CLI_OK)
		return rc;
	if (cli_has(cli, "hints"))
		snprintf(a->attr.da_hints, sizeof(a->attr.da_hints), "%s", cli_get(cli, "hints"));
	return build_props(cli, a);
}

static int
set_create_attrs(struct cli *cli, const char *cont)
{
	struct daos_cli             *s = cli->data;
	bool                         json = cli->json;
	int                          rc;

	if (!cli_has(cli, "attrs"))
		return CLI_OK;
	rc = daos_cont_open(s->poh, cont, DAOS_COO_RW, &s->coh, NULL, NULL);
	if (rc != 0)
		return daos_cli_error(cli, "container", cont, rc);
	cli->json = false; /* the one document to print is that of the container */
	rc = attr_run_text(cli, ATTR_SET, &attr_ops_of_cont, s->coh, "container", cont, cli_get(cli, "attrs"));
	cli->json = json;
	return rc;
}

/** Ranks that are joining the pool count for no class yet. */
static bool
pool_may_be_growing(daos_handle_t poh)
{
	daos_pool_info_t info = {.pi_bits = DPI_REBUILD_STATUS};

	if (daos_pool_query(poh, NULL, &info, NULL, NULL) != 0 || info.pi_rebuild_st.rs_state == DRS_IN_PROGRESS)
		return true;
	return info.pi_rebuild_st.rs_state == DRS_NOT_STARTED && info.pi_map_ver > 1 && info.pi_ndisabled == 0;
}

/** libdfs does not refuse such a default, because a program can name another class for each file. */
static int
check_file_class(struct cli *cli, const struct create_args *a, const char *cont)
{
	struct daos_cli *s = cli->data;
	bool             is_own = a->attr.da_file_oclass_id != OC_UNKNOWN;
	daos_oclass_id_t cid = is_own ? a->attr.da_file_oclass_id : a->attr.da_oclass_id;
	daos_obj_id_t    oid = {.lo = 1};
	daos_handle_t    coh;
	int              rc;

	if (a->layout != DAOS_PROP_CO_LAYOUT_POSIX || cid == OC_UNKNOWN || pool_may_be_growing(s->poh) ||
	    daos_cont_open(s->poh, cont, DAOS_COO_RO, &coh, NULL, NULL) != 0)
		return CLI_OK;
	rc = daos_obj_generate_oid(coh, &oid, DAOS_OT_ARRAY_BYTE, cid, 0, 0);
	(void)daos_cont_close(coh, NULL);
	if (rc != -DER_INVAL)
		return CLI_OK;
	return cli_fail(
		cli, CLI_FAILED, rc,
		"create container %s: the pool has too few hosts or targets for files of class %s; name a smaller class, or "
		"extend the pool first%s",
		a->label ? a->label : "", cli_get(cli, is_own ? "file-oclass" : "oclass"),
		s->new_path != NULL ? ". The container stays until you run `daos container destroy --path`" : "");
}

/** A container with a path is not hidden, because a mount opens it when it gets the link. */
static int
create_begin(struct cli *cli, struct create_args *a, struct daos_cont_creation *creation)
{
	struct daos_cli *s = cli->data;
	int              rc;

	a->attr.da_props = a->props;
	if (s->new_path != NULL) {
		struct duns_attr_t duns = {0};

		duns.da_type = a->layout;
		duns.da_props = a->props;
		duns.da_chunk_size = a->attr.da_chunk_size;
		duns.da_oclass_id = a->attr.da_oclass_id;
		duns.da_dir_oclass_id = a->attr.da_dir_oclass_id;
		duns.da_file_oclass_id = a->attr.da_file_oclass_id;
		memcpy(duns.da_hints, a->attr.da_hints, sizeof(duns.da_hints));
		rc = duns_create_path(s->poh, s->new_path, &duns);
		*creation = (struct daos_cont_creation){.cc_poh = s->poh};
		uuid_copy(creation->cc_uuid, duns.da_cuuid);
		uuid_unparse_lower(duns.da_cuuid, creation->cc_name);
		return daos_errno_to_der(rc);
	}
	if (a->layout == DAOS_PROP_CO_LAYOUT_POSIX)
		return daos_errno_to_der(dfs_cont_creation_begin(s->poh, NULL, &a->attr, creation));
	return daos_cont_creation_begin(s->poh, a->props, creation);
}

/** The service refuses a redundancy factor that the pool can't keep with a number only. */
static int
say_create_failed(struct cli *cli, const struct create_args *a, int rc)
{
	uint64_t rf = prop_list_num(a->props, DAOS_PROP_CO_REDUN_FAC, 0);

	if (rc == -DER_INVAL && rf > 0)
		return cli_fail(
			cli, CLI_FAILED, rc,
			"create container %s: rf:%u requires a pool with ranks in %u fault domains (hosts, or fault_path values)",
			a->label ? a->label : "", (unsigned)rf, (unsigned)rf + 1);
	if (rc == -DER_NOSPACE)
		return cli_fail(cli, CLI_FAILED, rc,
				"create container %s: the pool or its service is full (DER_NOSPACE); `dmg status` says which, and "
				"what to do",
				a->label ? a->label : "");
	return daos_cli_error(cli, "create container", a->label ? a->label : "", rc);
}

static int
create(struct cli *cli, struct create_args *a)
{
	struct daos_cli *s = cli->data;
	struct daos_cont_creation creation;
	int              rc = parse_create(cli, a);

	if (rc != CLI_OK)
		return rc;
	rc = create_begin(cli, a, &creation);
	if (rc != 0)
		return say_create_failed(cli, a, rc);
	rc = check_file_class(cli, a, creation.cc_name);
	if (rc == CLI_OK)
		rc = set_create_attrs(cli, creation.cc_name);
	if (rc == CLI_OK)
		rc = cont_user_give(cli, creation.cc_name, a->layout == DAOS_PROP_CO_LAYOUT_POSIX);
	if (rc != CLI_OK) /* A container that is not hidden stays, because others may be using it. */
		return creation.cc_is_hidden ? daos_cont_creation_end(&creation, rc) : rc;
	rc = daos_cont_creation_end(&creation, 0);
	if (rc != 0)
		return say_create_failed(cli, a, rc);
	s->cont = creation.cc_name;
	return cont_print_info(cli, true);
}

/** The pool is the first argument and the label the second, or --pool and then the label is first. */
static int
run_create(struct cli *cli)
{
	struct daos_cli   *s = cli->data;
	struct create_args a = {.layout = DAOS_PROP_CO_LAYOUT_UNKNOWN};
	int                rc;

	rc = daos_cli_open(cli, WANT_POOL | WANT_NEW_PATH, DAOS_PC_RW, 0);
	if (rc == CLI_OK) {
		a.label = cli_has(cli, "label") ? cli_get(cli, "label") : cli_arg(cli, s->arg_first);
		rc = create(cli, &a);
	}
	daos_prop_free(a.props);
	daos_cli_close(cli);
	return rc;
}

/* ---- query ---- */

void
cont_epoch_text(daos_handle_t coh, daos_epoch_t epoch, char *buf, size_t bytes)
{
	struct timespec ts = daos_cont_epoch_time(coh, epoch);
	struct tm       tm;
	char            date[32];

	gmtime_r(&ts.tv_sec, &tm);
	strftime(date, sizeof(date), "%Y-%m-%d %H:%M:%S", &tm);
	snprintf(buf, bytes, "%#llx (%s.%09ld +0000 UTC)", (unsigned long long)epoch, date, ts.tv_nsec);
}

static const char *
oclass_text(daos_oclass_id_t cid, char buf[16])
{
	if (cid == OC_UNKNOWN || daos_oclass_id2name(cid, buf) != 0)
		return "UNKNOWN";
	return buf;
}

static const char *
layout_text(uint64_t layout)
{
	const struct prop_word *w;

	for (w = prop_layout_words; w->word != NULL; w++)
		if (w->value == layout)
			return w->word;
	return "unknown";
}

struct cont_facts {
	daos_handle_t            coh;
	struct daos_history_info history;
	uint32_t         lacking_nr; /**< cells of each stripe of its files that have no node */
	daos_cont_info_t info;
	daos_prop_t     *props;
	uuid_t           pool;
	bool             posix;
	bool             asked; /**< the file system told its attributes */
	dfs_attr_t       attr;
	json_t          *reach; /**< reach_add() */
	enum daos_health         health;
};

static void
facts_free(struct cont_facts *f)
{
	daos_prop_free(f->props);
	json_decref(f->reach);
}

/** The attributes are in the super object. They are left out if it is unavailable, because asking would wait or fail. */
static int
gather_dfs(const struct daos_cli *s, struct cont_facts *f)
{
	const struct daos_prop_entry    *e = daos_prop_entry_get(f->props, DAOS_PROP_CO_ROOTS);
	const struct daos_prop_co_roots *roots = e != NULL ? e->dpe_val_ptr : NULL;
	enum daos_damage                 damage = DAOS_DAMAGE_NONE;
	dfs_t                           *dfs;
	int                              rc = roots == NULL ? 0 : daos_obj_query_damage(s->coh, roots->cr_oids[0], &damage);

	if (rc == 0 && roots != NULL && (damage != DAOS_DAMAGE_NONE || reach_lacks(s->coh, roots->cr_oids[0], f->reach)))
		return 0;
	rc = dfs_mount(s->poh, s->coh, O_RDONLY | DFS_BALANCED, &dfs);
	if (rc != 0)
		return daos_errno_to_der(rc);
	rc = daos_errno_to_der(dfs_query(dfs, &f->attr));
	dfs_umount(dfs);
	f->asked = rc == 0;
	return rc;
}

static int
gather(struct cli *cli, struct cont_facts *f)
{
	static const uint32_t types[] = {DAOS_PROP_CO_LABEL, DAOS_PROP_CO_LAYOUT_TYPE, DAOS_PROP_CO_REDUN_FAC, DAOS_PROP_CO_STATUS,
					 DAOS_PROP_CO_ROOTS};
	struct daos_cli      *s = cli->data;
	daos_pool_info_t      pool = {0};
	unsigned              i;
	int                   rc;

	f->props = daos_prop_alloc(ARRAY_NR(types));
	f->coh = s->coh;
	f->reach = json_object();
	if (f->props == NULL || f->reach == NULL)
		return -DER_NOMEM;
	for (i = 0; i < ARRAY_NR(types); i++)
		f->props->dpp_entries[i].dpe_type = types[i];
	rc = daos_cont_query(s->coh, &f->info, f->props, NULL);
	if (rc == 0)
		rc = daos_pool_query(s->poh, NULL, &pool, NULL, NULL);
	if (rc == 0)
		rc = reach_add(s->poh, f->reach);
	if (rc == 0 && (rc = daos_cont_query_history(s->coh, &f->history)) == -DER_NOTSUPPORTED) /* an earlier release */
		rc = 0;
	if (rc != 0)
		return rc;
	uuid_copy(f->pool, pool.pi_uuid);
	f->posix = prop_list_num(f->props, DAOS_PROP_CO_LAYOUT_TYPE, 0) == DAOS_PROP_CO_LAYOUT_POSIX;
	rc = f->posix ? gather_dfs(s, f) : 0;
	if (f->asked && pool.pi_ndisabled > 0)
		f->lacking_nr = reach_cells_lacking(s->poh, s->coh, f->attr.da_file_oclass_id, f->reach);
	return rc;
}

/** A new container has no data to examine. */
static enum daos_health
health_find(const struct daos_cli *s, const struct cont_facts *f, bool is_new)
{
	struct daos_co_status st = {0};

	daos_prop_val_2_co_status(prop_list_num(f->props, DAOS_PROP_CO_STATUS, 0), &st);
	if (st.dcs_status != DAOS_PROP_CO_HEALTHY)
		return DAOS_HEALTH_UNCLEAN;
	return is_new ? DAOS_HEALTH_HEALTHY : daos_cont_examine(s->poh, s->coh, DAOS_HEALTH_QUICK);
}

/** What of its data can be reached, if some ranks of the pool can't. Returns @buf: "" all is well. */
static const char *
reach_text(const struct cont_facts *f, char *buf, size_t bytes)
{
	char                  lost[256];
	bool                  has_all = prop_list_num(f->props, DAOS_PROP_CO_REDUN_FAC, 0) > 0;

	has_all = has_all && f->health != DAOS_HEALTH_UNCLEAN;
	buf[0] = '\0';
	if (f->health != DAOS_HEALTH_DAMAGED && pool_lost_ranks(f->reach, lost, sizeof(lost))[0] != '\0')
		snprintf(buf, bytes, has_all ? "all data, without %s" : "all except data stored only on %s; see `dmg pool query`",
			 lost);
	else if (f->health == DAOS_HEALTH_UNKNOWN)
		snprintf(buf, bytes, "not examined completely; `daos container set-prop POOL CONT status:healthy` does that");
	else if (f->health != DAOS_HEALTH_HEALTHY)
		snprintf(buf, bytes, "not all data; see `daos container list-damaged`");
	return buf;
}

/** Public DAOS has a date in the member @name, and leaves it out for the epoch 0. The number moves to "NAME_epoch". */
static void
epoch_member_convert(daos_handle_t coh, json_t *doc, const char *name)
{
	daos_epoch_t epoch = (daos_epoch_t)json_integer_value(json_object_get(doc, name));
	char         text[80], key[64], *date;

	snprintf(key, sizeof(key), "%s_epoch", name);
	json_object_set(doc, key, json_object_get(doc, name));
	cont_epoch_text(coh, epoch, text, sizeof(text));
	date = strchr(text, '(') + 1;
	if (epoch == 0)
		json_object_del(doc, name);
	else
		json_object_set_new(doc, name, json_stringn(date, strcspn(date, ")")));
}

static json_t *
facts_json(const struct cont_facts *f)
{
	char                  pool[37], cont[37], cls[16], reach[400];
	const char    *label = prop_list_str(f->props, DAOS_PROP_CO_LABEL);
	json_t        *doc;

	doc = json_pack("{s:s, s:s, s:s, s:I, s:i, s:i, s:i, s:I, s:I, s:s, s:s}", "pool_uuid", uuid_text(f->pool, pool),
			"container_uuid", uuid_text(f->info.ci_uuid, cont), "container_label", label ? label : "",
			"latest_snapshot", (json_int_t)f->info.ci_lsnapshot, "redundancy_factor",
			(int)prop_list_num(f->props, DAOS_PROP_CO_REDUN_FAC, 0), "num_handles", (int)f->info.ci_nhandles,
			"num_snapshots", (int)f->info.ci_nsnapshots, "open_time", (json_int_t)f->info.ci_md_otime,
			"close_modify_time", (json_int_t)f->info.ci_md_mtime, "container_type",
			layout_text(prop_list_num(f->props, DAOS_PROP_CO_LAYOUT_TYPE, 0)), "health", daos_health_str(f->health));
	json_object_update(doc, f->reach);
	history_add_json(doc, &f->history);
	json_object_set_new(doc, "reachable", json_string(reach_text(f, reach, sizeof(reach))[0] != '\0' ? reach : "all data"));
	if (f->asked) {
		json_object_set_new(doc, "chunk_size", json_integer((json_int_t)f->attr.da_chunk_size));
		json_object_set_new(doc, "object_class", json_string(oclass_text(f->attr.da_oclass_id, cls)));
		json_object_set_new(doc, "dir_object_class", json_string(oclass_text(f->attr.da_dir_oclass_id, cls)));
		json_object_set_new(doc, "file_object_class", json_string(oclass_text(f->attr.da_file_oclass_id, cls)));
		json_object_set_new(doc, "file_cells_lacking", json_integer(f->lacking_nr));
		json_object_set_new(doc, "cons_mode", json_integer(f->attr.da_mode));
		json_object_set_new(doc, "hints", json_string(f->attr.da_hints));
	}
	if (!ctl_json_is_legacy()) {
		ctl_json_ranks_convert(doc);
		epoch_member_convert(f->coh, doc, "latest_snapshot");
		epoch_member_convert(f->coh, doc, "open_time");
		epoch_member_convert(f->coh, doc, "close_modify_time");
	}
	return doc;
}

static void
facts_print(const struct cont_facts *f, bool verbose)
{
	char        a[37], b[256], reach[400];
	const char *label = prop_list_str(f->props, DAOS_PROP_CO_LABEL);

	printf("  Container UUID              : %s\n", uuid_text(f->info.ci_uuid, a));
	if (label != NULL && label[0] != '\0')
		printf("  Container Label             : %s\n", label);
	printf("  Container Type              : %s\n", layout_text(prop_list_num(f->props, DAOS_PROP_CO_LAYOUT_TYPE, 0)));
	if (!verbose)
		return;
	printf("  Pool UUID                   : %s\n", uuid_text(f->pool, a));
	printf("  Container redundancy factor : %u\n", (unsigned)prop_list_num(f->props, DAOS_PROP_CO_REDUN_FAC, 0));
	printf("  Number of open handles      : %u\n", f->info.ci_nhandles);
	cont_epoch_text(f->coh, f->info.ci_md_otime, b, sizeof(b));
	printf("  Latest open time            : %s\n", b);
	cont_epoch_text(f->coh, f->info.ci_md_mtime, b, sizeof(b));
	printf("  Latest close/modify time    : %s\n", b);
	printf("  Number of snapshots         : %u\n", f->info.ci_nsnapshots);
	if (f->info.ci_lsnapshot != 0) {
		cont_epoch_text(f->coh, f->info.ci_lsnapshot, b, sizeof(b));
		printf("  Latest Persistent Snapshot  : %s\n", b);
	}
	history_print(&f->history);
	if (reach_text(f, reach, sizeof(reach))[0] != '\0')
		printf("  Available data              : %s\n", reach);
	if (!f->asked)
		return;
	printf("  Object Class                : %s\n", oclass_text(f->attr.da_oclass_id, a));
	printf("  Dir Object Class            : %s\n", oclass_text(f->attr.da_dir_oclass_id, a));
	printf("  File Object Class           : %s\n", oclass_text(f->attr.da_file_oclass_id, a));
	if (f->lacking_nr > 0)
		printf("  Redundancy of files         : reduced: too few fault domains remain, and each stripe lacks %u of its "
		       "cells\n",
		       f->lacking_nr);
	if (f->attr.da_hints[0] != '\0')
		printf("  Hints                       : %s\n", f->attr.da_hints);
	printf("  Chunk Size                  : %s\n", text_ibytes(f->attr.da_chunk_size, b, sizeof(b)));
}

int
cont_print_info(struct cli *cli, bool created)
{
	struct daos_cli  *s = cli->data;
	struct cont_facts f = {0};
	int               rc = 0;

	if (!daos_handle_is_valid(s->coh))
		rc = daos_cont_open(s->poh, s->cont, DAOS_COO_RO | DAOS_COO_RO_MDSTATS, &s->coh, NULL, NULL);
	if (rc == 0)
		rc = gather(cli, &f);
	if (rc != 0) {
		facts_free(&f);
		return daos_cli_error(cli, "container", s->cont, rc);
	}
	f.health = health_find(s, &f, created);
	if (!cli->json) {
		if (created)
			printf("Successfully created container %s type %s\n", prop_list_str(f.props, DAOS_PROP_CO_LABEL) ?: s->cont,
			       layout_text(prop_list_num(f.props, DAOS_PROP_CO_LAYOUT_TYPE, 0)));
		facts_print(&f, !created || cli_has(cli, "verbose"));
	}
	rc = daos_cli_json(cli, facts_json(&f));
	facts_free(&f);
	return rc < 0 ? CLI_OK : rc;
}

static int
run_query(struct cli *cli)
{
	int rc = daos_cli_open(cli, WANT_POOL | WANT_CONT, DAOS_PC_RO, DAOS_COO_RO | DAOS_COO_RO_MDSTATS);

	if (rc == CLI_OK)
		rc = cont_print_info(cli, false);
	daos_cli_close(cli);
	return rc;
}

/* ---- destroy, attributes ---- */

static bool
is_uri(const char *path)
{
	return strncmp(path, "daos:", strlen("daos:")) == 0;
}

/** The path itself stands for a container; it does not just lie in one. */
static int
check_link(const char *path)
{
	struct duns_attr_t attr = {.da_flags = DUNS_NO_REVERSE_LOOKUP};
	int                rc   = duns_resolve_path(path, &attr);

	if (rc == 0 && is_uri(path) && attr.da_rel_path != NULL && attr.da_rel_path[strspn(attr.da_rel_path, "/")] != '\0')
		rc = EINVAL; /* The flag does not apply to a URI. */
	duns_destroy_attr(&attr);
	return daos_errno_to_der(rc);
}

static int
run_destroy(struct cli *cli)
{
	struct daos_cli *s = cli->data;
	int              rc = daos_cli_open(cli, WANT_POOL | WANT_CONT, DAOS_PC_RW, 0);

	if (rc == CLI_OK && s->path != NULL && check_link(s->path) != 0)
		rc = cli_fail(
			cli, CLI_FAILED, -DER_INVAL,
			"path %s is inside container %s, not a link to a container; to destroy that container, specify it by name",
			s->path, s->cont);
	if (rc == CLI_OK) {
		int err = daos_cont_destroy(s->poh, s->cont, cli_has(cli, "force"), NULL);

		/* A mount shows the link as an empty directory now. */
		if (err == 0 && s->path != NULL && !is_uri(s->path) && remove(s->path) != 0)
			err = daos_errno_to_der(errno);
		if (err != 0)
			rc = history_explain_error(cli, "destroy container", err);
		else if (!cli->json)
			printf("Successfully destroyed container %s\n", s->path ? s->path : s->cont);
		if (err == 0 && cli->json)
			cli_json_out(cli, NULL, NULL, 0);
	}
	daos_cli_close(cli);
	return rc;
}

static int
run_attr(struct cli *cli)
{
	enum attr_verb               verb = cli->path[cli->depth - 1]->data;
	bool                         write = verb == ATTR_SET || verb == ATTR_DEL;
	struct daos_cli             *s = cli->data;
	int                          rc;

	rc = daos_cli_open(cli, WANT_POOL | WANT_CONT, write ? DAOS_PC_RW : DAOS_PC_RO, write ? DAOS_COO_RW : DAOS_COO_RO);
	if (rc == CLI_OK)
		rc = attr_run(cli, verb, &attr_ops_of_cont, s->coh, "container", s->cont);
	daos_cli_close(cli);
	return rc;
}

static const struct cli_opt create_opts[] = {
	{"type", 't', CLI_VALUE, "TYPE", "container type, such as POSIX or HDF5 (default: none)"},
	{"chunk-size", 'z', CLI_VALUE, "SIZE", "chunk size of files (default 1 MiB)"},
	{"oclass", 'o', CLI_VALUE, "CLASS", "object class, such as SX"},
	{"dir-oclass", 'd', CLI_VALUE, "CLASS", "object class of directories"},
	{"file-oclass", 'f', CLI_VALUE, "CLASS", "object class of files"},
	{"hints", 'H', CLI_VALUE, "HINTS", "file:single|max,dir:single|max"},
	{"properties", 0, CLI_VALUE, "NAME:VALUE,...", "container properties", .adds = true},
	{"mode", 'M', CLI_VALUE, "MODE", "consistency mode: relaxed or balanced"},
	{"acl-file", 'A', CLI_VALUE, "PATH", "file with the access control list"},
	{"user", 'u', CLI_VALUE, "USER", "owner of the container and its root directory, who also gets access to the pool"},
	{"group", 'g', CLI_VALUE, "GROUP@", "owner group"},
	{"attrs", 'a', CLI_VALUE, "KEY:VAL,...", "attributes to set", .adds = true},
	{"label", 'l', CLI_VALUE, "LABEL", "label (older form of the argument)", .hidden = true},
	POOL_CONT_OPTS,
	{0},
};
static const struct cli_opt opts[] = {{"verbose", 'v', CLI_FLAG, NULL, "show more detail"}, POOL_CONT_OPTS, {0}};
static const struct cli_opt destroy_opts[] = {
	{"force", 'f', CLI_FLAG, NULL, "destroy the container even if it is open"},
	POOL_CONT_OPTS,
	{0},
};
static const struct cli_opt attr_opts[] = {
	{"attr", 'a', CLI_VALUE, "NAME", "", .hidden = true},
	{"value", 'v', CLI_VALUE, "TEXT", "", .hidden = true},
	{"verbose", 'V', CLI_FLAG, NULL, "also show the values"},
	POOL_CONT_OPTS,
	{0},
};
static const struct cli_opt snap_opts[] = {
	{"snap", 's', CLI_VALUE, "NAME", "name of the new snapshot"},
	{"at", 0, CLI_VALUE, "TIME", "keep this moment of the history instead of the current state"},
	POOL_CONT_OPTS,
	{0},
};
static const struct cli_opt unsnap_opts[] = {
	{"snap", 's', CLI_VALUE, "NAME", "name of the snapshot"},
	{"epc", 'e', CLI_VALUE, "EPOCH", "epoch of the snapshot, as shown by list-snaps"},
	{"epcrange", 'r', CLI_VALUE, "FIRST-LAST", "all snapshots in this range of epochs"},
	POOL_CONT_OPTS,
	{0},
};
static const struct cli_opt prop_opts[] = {
	{"properties", 0, CLI_VALUE, "NAMES", "which", .hidden = true},
	{"prop", 0, CLI_VALUE, "NAMES", "", .hidden = true},
	POOL_CONT_OPTS,
	{0},
};
static const struct cli_opt get_acl_opts[] = {
	{"outfile", 'O', CLI_VALUE, "PATH", "write the output to this file"},
	{"force", 'f', CLI_FLAG, NULL, "overwrite the file if it exists"},
	{"verbose", 'V', CLI_FLAG, NULL, "explain each entry in a comment"},
	POOL_CONT_OPTS,
	{0},
};
static const struct cli_opt set_acl_opts[] = {
	{"acl-file", 'f', CLI_VALUE, "PATH", "file with one entry per line"},
	{"entry", 'e', CLI_VALUE, "ACE", "a single entry, such as A::bob@:rw"},
	{"principal", 'P', CLI_VALUE, "NAME", "principal, such as u:bob@, g:staff@ or OWNER@"},
	POOL_CONT_OPTS,
	{0},
};
static const struct cli_opt delete_acl_opts[] = {
	{"principal", 'P', CLI_VALUE, "NAME", "principal, such as u:bob@, g:staff@ or OWNER@", .required = true},
	POOL_CONT_OPTS,
	{0},
};
static const struct cli_opt owner_opts[] = {
	{"user", 'u', CLI_VALUE, "USER@", "new owner"},
	{"group", 'g', CLI_VALUE, "GROUP@", "new owner group"},
	{"no-check", 0, CLI_FLAG, NULL, "do not check that the user and group exist on this host"},
	{"uid", 0, CLI_VALUE, "NUMBER", "with --no-check: numeric user ID for the files"},
	{"gid", 0, CLI_VALUE, "NUMBER", "with --no-check: numeric group ID for the files"},
	POOL_CONT_OPTS,
	{0},
};

static const struct cli_opt key_opts[] = {
	{"key-file", 0, CLI_VALUE, "PATH", "file that contains the new secret"},
	{"key-command", 0, CLI_VALUE, "COMMAND", "command that prints the new secret"},
	POOL_CONT_OPTS,
	{0},
};

static const struct cli_opt evict_opts[] = {
	{"all", 'a', CLI_FLAG, NULL, "evict the handles of all users, not just your own"},
	POOL_CONT_OPTS,
	{0},
};
static const struct cli_opt link_opts[] = {{"path", 'p', CLI_VALUE, "PATH", "path to create", .required = true}, {0}};

static const struct cli_opt objects_opts[] = {
	{"epc", 'e', CLI_VALUE, "EPOCH", "use the snapshot with this epoch instead of the current state"},
	POOL_CONT_OPTS,
	{0},
};
static const struct cli_opt check_opts[] = {
	{"epc", 'e', CLI_VALUE, "EPOCH", "use the snapshot with this epoch instead of the current state"},
	POOL_CONT_OPTS,
	{0},
};
static const struct cli_opt damaged_opts[] = {
	{"all", 'a', CLI_FLAG, NULL, "also list files of which only the size is in doubt"},
	POOL_CONT_OPTS,
	{0},
};
static const struct cli_opt accept_loss_opts[] = {
	{"old-copies", 0, CLI_FLAG, NULL, "only make hidden old copies readable"},
	{"skip-names", 0, CLI_FLAG, NULL, "do not look for names that old copies have restored"},
	{"force", 'f', CLI_FLAG, NULL, "accept the loss; without this option the command only explains it"},
	POOL_CONT_OPTS,
	{0},
};
static const struct cli_opt rollback_opts[] = {
	{"snap", 's', CLI_VALUE, "NAME", "name of the snapshot"},
	{"epc", 'e', CLI_VALUE, "EPOCH", "epoch of the snapshot, as shown by list-snaps"},
	{"to", 0, CLI_VALUE, "TIME", "a time in the history, such as 14:02 or \"10 minutes ago\""},
	{"evict", 0, CLI_FLAG, NULL, "close the handles of all other clients first"},
	{"force", 'f', CLI_FLAG, NULL, "has no effect: a rollback needs no free space"},
	{"abandon", 0, CLI_FLAG, NULL, "keep the mixed content that an interrupted rollback of an earlier release has left"},
	POOL_CONT_OPTS,
	{0},
};
static const struct cli_opt clone_opts[] = {
	{"src", 'S', CLI_VALUE, "SOURCE", "source: daos://POOL/CONTAINER, or a path that is linked to a container",
	 .required = true},
	{"dst", 'D', CLI_VALUE, "COPY", "destination: daos://POOL[/LABEL], or a path to create", .required = true},
	{0},
};

#define ENDPOINT_OPT \
	{ \
		"endpoint", 0, CLI_VALUE, "URL", "URL of the S3 server (default: AWS_ENDPOINT_URL, or Amazon S3)" \
	}
static const struct cli_opt backup_opts[] = {
	{"to", 't', CLI_VALUE, "LOCATION",
	 "a folder, or s3://BUCKET/PREFIX with keys in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY", .required = true},
	{"full", 0, CLI_FLAG, NULL, "write a full backup instead of an incremental one"},
	{"snap", 's', CLI_VALUE, "NAME", "back up this snapshot instead of the current state"},
	{"epc", 'e', CLI_VALUE, "EPOCH", "epoch of the snapshot, as shown by list-snaps"},
	{"salvage", 0, CLI_FLAG, NULL, "write a full backup without the files that are damaged", .whole = true},
	{"no-base", 0, CLI_FLAG, NULL, "leave no snapshot in the container; the next backup is then a full one"},
	{"workers", 0, CLI_VALUE, "N", "number of parallel requests (default: 8)"},
	{"follow", 0, CLI_FLAG, NULL, "keep running, and keep the copy --to daos://POOL/LABEL current", .whole = true},
	{"via", 0, CLI_VALUE, "COMMAND", "with --follow: runs a program on the other system, such as 'ssh HOST'", .whole = true},
	{"interval", 0, CLI_VALUE, "PERIOD", "with --follow: pause between two transfers (default: 2s)"},
	{"timeout", 0, CLI_VALUE, "PERIOD", "with --follow: reconnect after this much silence (default: 30s)", .whole = true},
	{"metrics", 0, CLI_VALUE, "HOST:PORT", "with --follow: serve Prometheus metrics on this address"},
	ENDPOINT_OPT,
	POOL_CONT_OPTS,
	{0},
};
static const struct cli_opt promote_opts[] = {
	{"force", 'f', CLI_FLAG, NULL, "disconnect the follower and all readers"},
	POOL_CONT_OPTS,
	{0},
};
static const struct cli_opt restore_opts[] = {
	{"from", 'f', CLI_VALUE, "LOCATION", "folder or s3://BUCKET/PREFIX that holds the backups", .required = true},
	{"number", 'n', CLI_VALUE, "N", "number of the backup to restore (default: the latest)"},
	{"salvage", 0, CLI_FLAG, NULL, "leave out the files that are damaged beyond repair, and name them", .whole = true},
	{"workers", 0, CLI_VALUE, "N", "number of parallel requests (default: 8)"},
	ENDPOINT_OPT,
	{"pool", 0, CLI_VALUE, "POOL", "pool (older form of the argument)", .hidden = true},
	{0},
};
static const struct cli_opt list_backups_opts[] = {
	{"from", 'f', CLI_VALUE, "LOCATION", "folder or s3://BUCKET/PREFIX that holds the backups", .required = true},
	ENDPOINT_OPT,
	{0},
};
static const struct cli_opt verify_backup_opts[] = {
	{"from", 'f', CLI_VALUE, "LOCATION", "folder or s3://BUCKET/PREFIX that holds the backups", .required = true},
	{"number", 'n', CLI_VALUE, "N", "verify only this backup and those that it builds on (default: all)"},
	{"repair", 0, CLI_FLAG, NULL, "rewrite the damaged files from their parity", .whole = true},
	ENDPOINT_OPT,
	{0},
};

#define CONT_ARGS "<pool> <container>"
const struct cli_cmd daos_cont_cmds[] = {
	{"create", NULL, "Create a container", "<pool> [<label>]", 0, 2, create_opts, .run = run_create},
	{"list", "ls", "List the containers of a pool", "<pool>", 0, 1, opts, .run = daos_pool_run_list_cont},
	{"link", NULL, "Create a path that links to a container", CONT_ARGS, 0, 2, link_opts, .run = cont_run_link},
	{"evict", NULL, "Close the handles that clients hold on a container", CONT_ARGS, 0, 2, evict_opts, .run = cont_run_evict},
	{"destroy", NULL, "Destroy a container and all its data", CONT_ARGS, 0, 2, destroy_opts, .run = run_destroy},
	{"query", NULL, "Show information about a container", CONT_ARGS, 0, 2, opts, .run = run_query},
	{"get-prop", "getprop", "Print properties", CONT_ARGS " [key[,key...]]", 0, 3, prop_opts, .run = cont_run_get_prop},
	{"set-prop", "setprop", "Set properties", CONT_ARGS " <key:val[,key:val...]>", 0, 3, prop_opts, .run = cont_run_set_prop},
	{"list-attr", "list-attrs,lsattr", "List the names of attributes", CONT_ARGS, 0, 2, attr_opts, .run = run_attr,
	 .data = ATTR_LIST},
	{"get-attr", "getattr", "Print the values of attributes", CONT_ARGS " [key[,key...]]", 0, 3, attr_opts, .run = run_attr,
	 .data = ATTR_GET},
	{"set-attr", "setattr", "Set attributes", CONT_ARGS " <key:val[,key:val...]>", 0, 3, attr_opts, .run = run_attr,
	 .data = ATTR_SET},
	{"del-attr", "delattr", "Delete attributes", CONT_ARGS " <key[,key...]>", 0, 3, attr_opts, .run = run_attr,
	 .data = ATTR_DEL},
	{"create-snap", "snap,create-snapshot", "Create a snapshot of a container", CONT_ARGS, 0, 2, snap_opts,
	 .run = cont_run_snap, .data = SNAP_CREATE},
	{"list-snap", "list-snaps,list-snapshots", "Snapshots", CONT_ARGS, 0, 2, opts, .run = cont_run_snap, .data = SNAP_LIST},
	{"destroy-snap", "destroy-snapshot", "Destroy a snapshot, or a range of snapshots", CONT_ARGS, 0, 2, unsnap_opts,
	 .run = cont_run_snap, .data = SNAP_DESTROY},
	{"rollback", NULL, "Roll the whole container back to a snapshot, or to a time in its history", CONT_ARGS, 0, 2,
	 rollback_opts, .run = cont_run_rollback},
	{"list-objects", "list-obj", "List the IDs of all objects", CONT_ARGS, 0, 2, objects_opts, .run = cont_run_list_objects},
	{"list-damaged", NULL, "List the files and objects that are lost, or that wait for excluded ranks", CONT_ARGS, 0, 2,
	 damaged_opts, .run = cont_run_list_damaged},
	{"accept-loss", NULL, "End the errors after a loss, and continue with the remaining data", CONT_ARGS, 0, 2,
	 accept_loss_opts, .run = cont_run_accept_loss},
	{"stat", NULL, "Count the objects of each class", CONT_ARGS, 0, 2, objects_opts, .run = cont_run_stat},
	{"check", NULL, "Compare the replicas of each object", CONT_ARGS, 0, 2, check_opts, .run = cont_run_check},
	{"clone", NULL, "Copy a container of any type, with all its data", .opts = clone_opts, .run = cont_run_clone},
	{"backup", NULL, "Write a full or incremental backup to a folder or an S3 server", CONT_ARGS, 0, 2, backup_opts,
	 .run = cont_run_backup},
	{"restore", NULL, "Create a container from a backup", "<pool> [<label>]", 0, 2, restore_opts, .run = cont_run_restore},
	{"list-backups", NULL, "List the backups in a folder or on an S3 server", .opts = list_backups_opts,
	 .run = cont_run_list_backups},
	{"verify-backup", NULL, "Read all files of backups, and find or repair damage", .opts = verify_backup_opts,
	 .run = cont_run_verify_backup},
	{"promote", NULL, "Make the copy of `backup --follow` a writable container", CONT_ARGS, 0, 2, promote_opts,
	 .run = cont_run_promote},
	{"receive", NULL, "Write the copy for `backup --follow`, which runs this command", "<pool> <label>", 2, 2,
	 .run = cont_run_receive},
	{"get-acl", NULL, "Print the access control list", CONT_ARGS, 0, 2, get_acl_opts, .run = cont_run_get_acl},
	{"overwrite-acl", "replace", "Replace the access control list", CONT_ARGS, 0, 2, set_acl_opts,
	 .run = cont_run_overwrite_acl},
	{"update-acl", NULL, "Add or change entries of the access control list", CONT_ARGS, 0, 2, set_acl_opts,
	 .run = cont_run_update_acl},
	{"delete-acl", NULL, "Delete a principal's entry from the access control list", CONT_ARGS, 0, 2, delete_acl_opts,
	 .run = cont_run_delete_acl},
	{"set-owner", "chown", "Change the owner", CONT_ARGS, 0, 2, owner_opts, .run = cont_run_set_owner},
	{"set-key", NULL, "Change the secret of an encrypted container", CONT_ARGS, 0, 2, key_opts, .run = cont_run_set_key},
	{0},
};
