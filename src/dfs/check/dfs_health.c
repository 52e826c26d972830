/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Whether a container has unreadable data although all its redundancy groups are active. */
#include <daos/dfs_lib_int.h>
#include "client/client_layout.h"
#include "client/client_unreadable.h"
#include "container/cont_client.h"
#include "dfs/dfs_internal.h"
#include "dfs/dfs_loss.h"
#include "placement/pool_history.h"
#include "platform/platform.h"
#include "pool/pool_losses.h"

#define TARGET_WAIT_NS (10 * NSEC_PER_SEC)

struct facts {
	struct daos_co_status status;
	bool                  has_files;
	daos_epoch_t          lost_at;    /**< of the newest accepted loss that exceeded the container's redundancy, or 0 */
	bool                  is_suspect; /**< it existed then, and nobody has confirmed its health since */
	bool                  is_open;    /**< the container has not accepted such a loss */
};

/** Returns the container's record of @loss, or NULL if that has not touched the container. */
static const struct cont_loss *
record_if_hit(const struct cont_losses *own, const struct accepted_loss *loss)
{
	const struct cont_loss *record = cont_losses_find(own, loss->epoch);

	if (record == NULL || record->accepted_at == CONT_LOSS_EARLIER)
		return NULL;
	return pool_map_verdict(loss->map, own->weakest) != POOL_DATA_SERVED ? record : NULL;
}

/** The client must have a new pool map, which comes with the losses. */
static int
facts_query(daos_handle_t coh, daos_epoch_t epoch, struct facts *ret_facts)
{
	struct daos_prop_entry      entries[] = {{.dpe_type = DAOS_PROP_CO_STATUS}, {.dpe_type = DAOS_PROP_CO_LAYOUT_TYPE}};
	const struct accepted_loss *loss = client_cont_losses(coh).accepted;
	struct cont_losses          own = {0};
	int rc = daos_cont_query(coh, NULL, &(daos_prop_t){.dpp_nr = ARRAY_NR(entries), .dpp_entries = entries}, NULL);

	*ret_facts = (struct facts){.has_files = entries[1].dpe_val == DAOS_PROP_CO_LAYOUT_POSIX};
	daos_prop_val_2_co_status(entries[0].dpe_val, &ret_facts->status);
	if (rc == 0 && loss != NULL)
		rc = client_cont_losses_ask(coh, CONT_LOSSES_QUERY, &own);
	for (; loss != NULL; loss = loss->older) {
		const struct cont_loss *record = record_if_hit(&own, loss);

		if (record == NULL)
			continue;
		ret_facts->lost_at = MAX_OF(ret_facts->lost_at, loss->epoch);
		ret_facts->is_suspect |= ret_facts->status.dcs_pm_ver <= pool_map_version(loss->map);
		ret_facts->is_open |= cont_loss_is_open(record, epoch);
	}
	free(own.v);
	return daos_der2errno(rc);
}

int
dfs_loss_is_open(daos_handle_t coh, daos_epoch_t epoch, bool *ret_is_open)
{
	const struct accepted_loss *loss = client_cont_losses(coh).accepted;
	struct cont_losses          own = {0};
	int                         rc;

	if (ret_is_open == NULL || !daos_handle_is_valid(coh))
		return EINVAL;
	rc = loss == NULL ? 0 : client_cont_losses_ask(coh, CONT_LOSSES_QUERY, &own);
	for (*ret_is_open = false; loss != NULL; loss = loss->older) {
		const struct cont_loss *record = record_if_hit(&own, loss);

		*ret_is_open |= record != NULL && cont_loss_is_open(record, epoch);
	}
	free(own.v);
	return daos_der2errno(rc);
}

struct lost_objects {
	const struct accepted_loss *loss;
	daos_obj_id_cb_t            cb;
	void                       *arg;
};

static int
report_if_lost(daos_obj_id_t oid, void *arg)
{
	const struct lost_objects *list = arg;
	struct pl_layout          *layout = NULL;
	int                        rc = daos_errno2der(dfs_loss_layout(list->loss, oid, &layout));

	if (layout != NULL)
		rc = list->cb(oid, list->arg);
	free(layout);
	return rc;
}

int
daos_cont_list_lost(daos_handle_t coh, daos_obj_id_cb_t cb, void *arg, bool *may_lack_objects)
{
	struct client_losses of_pool = client_cont_losses(coh);
	struct cont_losses   own = {0};
	int                  rc;

	if (cb == NULL || may_lack_objects == NULL)
		return -DER_INVAL;
	*may_lack_objects = false;
	rc = client_cont_losses_ask(coh, CONT_LOSSES_QUERY, &own);
	for (const struct accepted_loss *loss = of_pool.accepted; loss != NULL && rc == 0; loss = loss->older) {
		const struct cont_loss *record = record_if_hit(&own, loss);

		if (record == NULL || !cont_loss_is_open(record, of_pool.epoch))
			continue;
		*may_lack_objects = true;
		rc = daos_cont_list_objects(coh, DAOS_TX_NONE, report_if_lost, &(struct lost_objects){loss, cb, arg});
	}
	free(own.v);
	return rc;
}

/** @arg is the buffer for the path, and may be empty. */
static int
stop_at_lost_file(const struct dfs_damage *damage, void *arg)
{
	const d_iov_t *path = arg;

	if (damage->dd_reverted || damage->dd_part == DFS_DAMAGE_FILE_SIZE || damage->dd_damage == DAOS_DAMAGE_WAITING)
		return 0;
	snprintf(path->iov_buf, path->iov_buf_len, "%s", damage->dd_path);
	return ENODATA;
}

int
dfs_find_lost_file(daos_handle_t poh, daos_handle_t coh, daos_epoch_t epoch, uint64_t *examined, char *path, size_t path_bytes)
{
	struct facts  facts = {0};
	daos_handle_t snap;
	int           rc;

	if (epoch == 0 || examined == NULL || path == NULL)
		return EINVAL;
	rc = daos_der2errno(daos_pool_query(poh, NULL, &(daos_pool_info_t){0}, NULL, NULL));
	if (rc == 0 && client_cont_losses(coh).accepted != NULL)
		rc = facts_query(coh, epoch, &facts);
	if (rc == 0 && !facts.has_files && facts.is_open) {
		snprintf(path, path_bytes, "%s", "");
		return ENODATA;
	}
	if (rc == 0)
		client_cont_checks_files(coh);
	if (rc == 0 && !facts.has_files)
		*examined = facts.lost_at;
	if (rc != 0 || facts.lost_at <= *examined)
		return rc;
	rc = daos_der2errno(dc_cont_at_snap(client_current(), coh, epoch, &snap));
	if (rc != 0)
		return rc;
	rc = dfs_damage_walk(poh, snap, UINT64_MAX, stop_at_lost_file, &(d_iov_t){.iov_buf = path, .iov_buf_len = path_bytes});
	(void)daos_cont_close(snap, NULL);
	if (rc == 0)
		*examined = facts.lost_at;
	return rc;
}

static int
stop_at_object(daos_obj_id_t oid, void *arg)
{
	return -DER_CSUM;
}

struct stripe_search {
	const struct accepted_loss *losses;
	uint64_t                    left_nr;
};

/** Only a read of all its values could tell whether such an object still has stripes with too few cells. */
static int
stop_at_lost_cells(daos_obj_id_t oid, void *arg)
{
	struct stripe_search *search = arg;
	int                   rc = search->left_nr-- == 0 ? -DER_TRUNC : 0;

	for (const struct accepted_loss *loss = search->losses; loss != NULL && rc == 0; loss = loss->older) {
		struct pl_layout *layout = NULL;

		if (dfs_loss_layout(loss, oid, &layout) != 0 || (layout != NULL && layout->data_nr != 0))
			rc = -DER_TRUNC;
		free(layout);
	}
	return rc;
}

enum daos_health
daos_cont_examine(daos_handle_t poh, daos_handle_t coh, uint64_t name_nr_max)
{
	struct facts facts;
	int          rc;

	if (daos_pool_query(poh, NULL, &(daos_pool_info_t){0}, NULL, NULL) != 0 || facts_query(coh, DAOS_EPOCH_MAX, &facts) != 0)
		return DAOS_HEALTH_UNKNOWN;
	if (facts.status.dcs_status != DAOS_PROP_CO_HEALTHY)
		return DAOS_HEALTH_UNCLEAN;
	if (!facts.has_files && facts.is_open)
		return DAOS_HEALTH_DAMAGED;
	rc = client_list_unreadable(coh, TARGET_WAIT_NS, stop_at_object, NULL);
	if (rc == 0 && facts.is_suspect && facts.has_files)
		rc = dfs_damage_walk(poh, coh, name_nr_max, stop_at_lost_file, &(d_iov_t){0});
	else if (rc == 0 && facts.is_suspect)
		rc = daos_cont_list_objects(coh, DAOS_TX_NONE, stop_at_lost_cells,
					    &(struct stripe_search){client_cont_losses(coh).accepted, name_nr_max});
	if (rc == -DER_CSUM || rc == ENODATA)
		return DAOS_HEALTH_DAMAGED;
	return rc == 0 ? DAOS_HEALTH_HEALTHY : DAOS_HEALTH_UNKNOWN;
}

int
daos_cont_confirm_health(daos_handle_t poh, daos_handle_t coh, enum daos_health *ret_health)
{
	struct daos_prop_entry status = {.dpe_type = DAOS_PROP_CO_STATUS};
	daos_pool_info_t       before = {0};
	int                    rc = ret_health == NULL ? -DER_INVAL : daos_pool_query(poh, NULL, &before, NULL, NULL);

	if (rc != 0)
		return rc;
	*ret_health = daos_cont_examine(poh, coh, UINT64_MAX);
	if (*ret_health != DAOS_HEALTH_HEALTHY || client_cont_losses(coh).accepted == NULL)
		return 0;
	status.dpe_val = DAOS_PROP_CO_STATUS_VAL(DAOS_PROP_CO_HEALTHY, 0, before.pi_map_ver);
	return daos_cont_set_prop(coh, &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &status}, NULL);
}

const char *
daos_health_str(enum daos_health health)
{
	if (health == DAOS_HEALTH_UNCLEAN || health == DAOS_HEALTH_DAMAGED)
		return "UNCLEAN";
	return health == DAOS_HEALTH_HEALTHY ? "HEALTHY" : "UNKNOWN";
}
