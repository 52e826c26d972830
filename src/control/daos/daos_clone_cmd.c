/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** daos container: clone. It copies the objects of a snapshot, whatever the container's type. */
#include <daos_uns.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/errno_map.h"
#include "base/prop_table.h"
#include "control/daos/daos_cont_cmd.h"
#include "control/daos/daos_fs_cmd.h"
#include "control/daos/daos_like.h"
#include "control/daos/daos_obj_copy.h"
#include "control/daos/daos_salvage.h"
#include "control/daos/daos_settings.h"
#include "control/daos/daos_table.h"
#include "control/daos/daos_times.h"
#include "control/daos/daos_unfinished.h"

struct end {
	struct duns_attr_t attr;
	daos_handle_t      poh, coh;
	const char        *link; /**< a path to be made for it */
	bool               has_files;
	int                times_rc; /**< why the modification times could not be read */
};

static void
end_close(struct end *e)
{
	if (daos_handle_is_valid(e->coh))
		(void)daos_cont_close(e->coh, NULL);
	if (daos_handle_is_valid(e->poh))
		(void)daos_pool_disconnect(e->poh, NULL);
	duns_destroy_attr(&e->attr);
}

/**
 * Make the destination like the source, and open it. The snapshot must exist already: the properties say which object IDs are
 * in use, and the copy would hand out again an ID that was allocated between this query and a later snapshot.
 */
static int
create(struct end *src, struct end *dst, uuid_t ret_uuid)
{
	const char  *label = dst->attr.da_cont;
	daos_prop_t *props;
	int          rc = like_props(src->coh, &props);

	if (rc != 0)
		return rc;
	dst->has_files = prop_list_num(props, DAOS_PROP_CO_LAYOUT_TYPE, 0) == DAOS_PROP_CO_LAYOUT_POSIX;
	rc = like_set_label(&props, label);
	if (rc == 0)
		rc = unfinished_create(dst->poh, props, CONT_UNFINISHED_CLONE, ret_uuid, &dst->coh);
	daos_prop_free(props);
	return rc;
}

static int
copy_attrs(daos_handle_t from, daos_handle_t to)
{
	json_t  *settings = json_object();
	uint64_t layout;
	int      rc = settings_read(from, settings, &layout) ?: settings_set_attrs(to, settings, SETTINGS_ALL_ATTRS);

	json_decref(settings);
	return rc;
}

static int
copy_one(daos_obj_id_t oid, void *arg)
{
	return obj_copy_run(arg, oid);
}

/** A damaged file system is cloned all the same, for example to try a repair on the copy. */
static int
copy_times(struct end *src, struct end *dst, daos_epoch_t epoch)
{
	struct file_times times = {0};
	int               rc = 0;

	src->times_rc = file_times_read(src->poh, src->coh, epoch, &times);
	if (src->times_rc == 0)
		rc = file_times_write(dst->poh, dst->coh, &times);
	free(times.v);
	return rc;
}

static int
copy_content(struct end *src, struct end *dst, struct obj_table *t)
{
	struct obj_copy c = {.src = src->coh, .th = t->th, .dst = dst->coh};
	bool            has_open_loss = false;
	int             rc = copy_attrs(src->coh, dst->coh);

	if (rc == 0)
		rc = table_each(t, copy_one, &c) ?: salvage_doubts_source(src->coh, t->epoch, &has_open_loss);
	if (rc == 0 && has_open_loss)
		salvage_settle_copy(dst->poh, dst->coh);
	if (rc == 0 && dst->has_files)
		rc = copy_times(src, dst, t->epoch);
	return rc != 0 ? rc : unfinished_clear(dst->coh);
}

static int
copy_fail(struct cli *cli, int err, const char *why)
{
	if (why[0] != '\0')
		return cli_fail(cli, CLI_FAILED, err, "%s: %s", cli_get(cli, "src"), why);
	return daos_cli_error(cli, "copy to", cli_get(cli, "dst"), err);
}

/** Make and fill the destination. After an error nothing of it is left. An exit code. */
static int
copy_to_new(struct cli *cli, struct end *src, struct end *dst, struct obj_table *t, char ret_uuid[37], bool *ret_has_open_loss)
{
	uuid_t made = {0};
	uint64_t examined = 0;
	char     why[512] = "";
	int      err = salvage_check_source(src->poh, src->coh, t->epoch, &examined, why, sizeof(why));

	if (err != 0)
		return copy_fail(cli, err, why);
	err = daos_pool_connect(dst->attr.da_pool, cli_get(cli, "sys-name"), DAOS_PC_RW, &dst->poh, NULL, NULL);
	if (err == 0)
		err = create(src, dst, made);
	if (err != 0)
		return daos_cli_error(cli, "destination", cli_get(cli, "dst"), err);
	uuid_text(made, ret_uuid);
	err = copy_content(src, dst, t);
	if (err == 0) /* A loss may have been accepted meanwhile. */
		err = salvage_check_source(src->poh, src->coh, t->epoch, &examined, why, sizeof(why));
	if (err == 0)
		err = salvage_doubts_source(src->coh, t->epoch, ret_has_open_loss);
	if (err == 0 && dst->link != NULL)
		err = daos_errno2der(duns_link_cont(dst->poh, ret_uuid, dst->link));
	if (err == 0)
		return CLI_OK;
	(void)daos_cont_close(dst->coh, NULL);
	dst->coh = DAOS_HDL_INVAL;
	(void)daos_cont_destroy(dst->poh, ret_uuid, 1, NULL);
	return copy_fail(cli, err, why);
}

static bool
names_a_file(const struct duns_attr_t *attr)
{
	return attr->da_rel_path != NULL && attr->da_rel_path[strspn(attr->da_rel_path, "/")] != '\0';
}

/** A destination that is no path yet becomes one, in the pool of the source. */
static int
resolve(struct cli *cli, struct end *src, struct end *dst)
{
	const char *from = cli_get(cli, "src"), *to = cli_get(cli, "dst");
	int         err = duns_resolve_path(from, &src->attr);

	if (err != 0 || src->attr.da_cont[0] == '\0')
		return cli_fail(cli, CLI_USAGE, err ? daos_errno2der(err) : -DER_INVAL,
				"--src=%s: expected daos://POOL/CONTAINER, or a path that is linked to a container", from);
	if (names_a_file(&src->attr))
		return cli_fail(
			cli, CLI_USAGE, -DER_INVAL,
			"--src=%s is inside a container, but only a whole container can be cloned; use `daos filesystem copy`",
			from);
	if (strncmp(to, "daos://", 7) == 0) {
		err = duns_resolve_path(to, &dst->attr);
		if (err == 0 && names_a_file(&dst->attr))
			err = EINVAL;
		return err == 0 ? CLI_OK
				: cli_fail(cli, CLI_USAGE, daos_errno2der(err),
					   "--dst=%s: expected daos://POOL[/LABEL] or a new path", to);
	}
	snprintf(dst->attr.da_pool, sizeof(dst->attr.da_pool), "%s", src->attr.da_pool);
	dst->link = to;
	return CLI_OK;
}

static int
clone_cont(struct cli *cli, struct end *src, struct end *dst)
{
	struct obj_table t;
	char             uuid[37];
	bool             incomplete, has_open_loss = false;
	json_t          *doc;
	int              err, rc = resolve(cli, src, dst);

	if (rc != CLI_OK)
		return rc;
	err = daos_pool_connect(src->attr.da_pool, cli_get(cli, "sys-name"), DAOS_PC_RW, &src->poh, NULL, NULL);
	if (err == 0)
		err = daos_cont_open(src->poh, src->attr.da_cont, DAOS_COO_RW, &src->coh, NULL, NULL);
	if (err == -DER_RF)
		return unfinished_explain(cli, src->poh, src->attr.da_pool, src->attr.da_cont);
	if (err == 0)
		err = table_may_lack_objects(src->coh, &incomplete) ?: table_open(src->coh, 0, &t);
	if (err != 0)
		return daos_cli_error(cli, "source", cli_get(cli, "src"), err);
	json_decref(fs_warn_of_stalled(src->coh));
	rc = copy_to_new(cli, src, dst, &t, uuid, &has_open_loss);
	if (rc == CLI_OK && !incomplete) /* ranks may have failed while the objects were read */
		err = table_may_lack_objects(src->coh, &incomplete);
	if (err != 0)
		rc = daos_cli_error(cli, "the copy was written, but it may lack objects. Query of", cli_get(cli, "src"), err);
	err = table_close(&t);
	if (rc != CLI_OK && err != 0)
		fprintf(stderr, "Warning: a temporary snapshot is left in %s; see `daos container list-snaps`\n",
			cli_get(cli, "src"));
	if (rc != CLI_OK)
		return rc;
	if (err != 0)
		return daos_cli_error(cli, "the copy is complete, but a temporary snapshot is left in", cli_get(cli, "src"), err);
	if (incomplete)
		return cli_fail(cli, CLI_FAILED, -DER_RF,
				"container %s was written, but it may lack objects: more ranks have failed than the source's "
				"weakest objects survive",
				uuid);
	if (has_open_loss)
		return cli_fail(cli, CLI_FAILED, -DER_DATA_LOSS, "container %s was written, but it " SALVAGE_DOUBT_TEXT, uuid);
	if (src->times_rc != 0)
		return cli_fail(cli, CLI_FAILED, src->times_rc,
				"container %s was written, but its files have new modification times: those of the source "
				"cannot be listed (%s)",
				uuid, d_errstr(src->times_rc));
	if (!cli->json)
		printf("Successfully copied to destination container %s\n",
		       dst->attr.da_cont[0] != '\0' ? dst->attr.da_cont : uuid);
	doc = json_pack("{s:s, s:s, s:s, s:s}", "src_pool", src->attr.da_pool, "src_cont", src->attr.da_cont, "dst_pool",
			dst->attr.da_pool, "dst_cont", dst->attr.da_cont[0] != '\0' ? dst->attr.da_cont : uuid);
	rc = daos_cli_json(cli, doc);
	return rc < 0 ? CLI_OK : rc;
}

int
cont_run_clone(struct cli *cli)
{
	struct end src = {0}, dst = {0};
	int        err = daos_init(), rc;

	if (err != 0)
		return daos_cli_error(cli, "start", "the DAOS client", err);
	rc = clone_cont(cli, &src, &dst);
	end_close(&dst);
	end_close(&src);
	(void)daos_fini();
	return rc;
}
