/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Snapshots of a container. Epochs travel as hexadecimal text, because a number of JavaScript has only 53 bits. */
#include <daos_history.h>
#include <stdlib.h>
#include <string.h>
#include <daos_errno.h>

#include "console/console_open.h"
#include "console/console_ops.h"
#include "dfs/session/dfs_stalled.h"

#define BATCH 64

static int
list_snapshots(daos_handle_t coh, json_t *list)
{
	daos_anchor_t anchor = {0};
	int           rc = 0;

	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		char            texts[BATCH][DAOS_SNAPSHOT_MAX_LEN], *names[BATCH];
		daos_epoch_t    epochs[BATCH] = {0};
		struct timespec taken;
		int             nr = BATCH;

		for (int i = 0; i < BATCH; i++)
			names[i] = texts[i];
		rc = daos_cont_list_snap(coh, &nr, epochs, names, &anchor, NULL);
		for (int i = 0; rc == 0 && i < BATCH && epochs[i] != 0; i++) {
			taken = daos_cont_epoch_time(coh, epochs[i]);
			json_array_append_new(list, json_pack("{s:o, s:o?, s:I}", "epoch",
							      json_sprintf("%llx", (unsigned long long)epochs[i]), "name",
							      json_string(names[i]), "taken", (json_int_t)taken.tv_sec));
		}
	}
	return rc;
}

/** ?pool&cont */
int
con_run_snap_list(struct con_req *r)
{
	struct con_place p;
	int              rc = con_open_cont(r, con_arg(r, "pool"), con_arg(r, "cont"), DAOS_COO_RO, &p);

	if (rc == 0) {
		r->out = json_pack("{s:[]}", "snapshots");
		rc = list_snapshots(p.coh, json_object_get(r->out, "snapshots"));
	}
	con_close(&p);
	return rc;
}

static int
warning_add(void *warnings, const dfs_client_t *client, const char *text)
{
	return json_array_append_new(warnings, json_string(text)) == 0 ? 0 : ENOMEM;
}

/** ?pool&cont, {"name"} */
int
con_run_snap_create(struct con_req *r)
{
	const char      *name = con_text(r, "name");
	struct con_place p;
	daos_epoch_t     epoch;
	int              rc;

	if (name[0] == '\0' || strlen(name) >= DAOS_SNAPSHOT_MAX_LEN || strchr(name, '/') != NULL)
		return con_fail(r, -DER_INVAL, "the name of a snapshot has 1 to %d bytes, and no slash", DAOS_SNAPSHOT_MAX_LEN - 1);
	rc = con_open_cont(r, con_arg(r, "pool"), con_arg(r, "cont"), DAOS_COO_RW, &p);
	if (rc == 0) {
		rc = daos_cont_create_snap(p.coh, &epoch, (char *)name, NULL);
		rc = rc == 0 ? 0 : con_fail_der(r, name, rc);
	}
	if (rc == 0) {
		r->out = json_pack("{s:[]}", "warnings");
		stalled_each(p.coh, warning_add, json_object_get(r->out, "warnings"));
	}
	con_close(&p);
	return rc;
}

/** ?pool&cont&epoch */
int
con_run_snap_destroy(struct con_req *r)
{
	const char      *text = con_arg(r, "epoch");
	char            *end;
	daos_epoch_t     epoch = strtoull(text, &end, 16);
	struct con_place p;
	int              rc;

	if (epoch == 0 || epoch == DAOS_EPOCH_MAX || *end != '\0')
		return con_fail(r, -DER_INVAL, "'%.40s' is not the epoch of a snapshot", text);
	rc = con_open_cont(r, con_arg(r, "pool"), con_arg(r, "cont"), DAOS_COO_RW, &p);
	if (rc == 0) {
		rc = daos_cont_destroy_snap(p.coh, (daos_epoch_range_t){epoch, epoch}, NULL);
		rc = rc == 0 ? 0 : con_fail_der(r, text, rc);
	}
	con_close(&p);
	return rc;
}
