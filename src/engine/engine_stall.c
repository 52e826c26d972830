/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** All limits here follow SWIM's suspect timeout, so an administrator who raises that makes the whole engine more patient. */
#define D_LOGFAC LOG_FAC_SERVER
#include "base/telemetry.h"
#include "cart/crt_path.h"
#include "cart/crt_swim.h"
#include "engine/engine_internal.h"
#include "platform/platform.h"

#define CLIENT_SHOWN_NR 10u /**< Ticks for which a client stays named. Its probes may need several seconds to get through. */

/* ---- paths to other ranks ---- */

void
dss_paths_fn_set(struct engine *eng, dss_paths_fn_t fn)
{
	eng->stall.paths_fn = fn;
}

static void
on_suspect(void *arg)
{
	struct engine *eng = arg;
	dss_paths_fn_t fn = eng->stall.paths_fn;

	if (fn != NULL && eng->state == ENGINE_RUNNING)
		fn(eng);
}

/** One client for each tick is enough. */
static void
on_lossy_client(void *arg, const char *host)
{
	struct engine_stall *stall = &((struct engine *)arg)->stall;

	if (!atomic_compare_exchange_strong(&stall->client_state, &(enum engine_client_state){ENGINE_CLIENT_NONE},
					    ENGINE_CLIENT_WRITING))
		return;
	snprintf(stall->lossy_client, sizeof(stall->lossy_client), "%s", host);
	stall->client_state = ENGINE_CLIENT_WRITTEN;
}

void
engine_stall_init(struct engine *eng)
{
	struct swim_config swim;
	uint64_t           suspect_ns;

	crt_swim_config_env(&swim);
	suspect_ns = MAX_OF(swim.suspect_timeout_ns, SWIM_SUSPECT_TIMEOUT_MS_DEFAULT * NSEC_PER_MSEC);
	eng->stall.stuck_tick_nr = 2 * suspect_ns / NSEC_PER_SEC;
	/* A large probe could block the connections of SWIM: see mgmt/mgmt_probe.c. */
	crt_paths_enable(dss_crt(eng), &(struct crt_path_config){.silent_ns = suspect_ns / 4 * 5,
								 .cut_ns = suspect_ns / 8 * 3,
								 .spared_tag = DSS_TAG_MON,
								 .suspect = on_suspect,
								 .lossy_client = on_lossy_client,
								 .arg = eng});
}

/* ---- slow requests ---- */

void
dss_request_is_slow(struct engine *eng, d_rank_t rank)
{
	eng->stall.slow_peer = rank + 1ull;
	dss_wait_has_reason();
}

struct broken {
	uint64_t silent_peer, lossy_peer;
};

static void
broken_note(const struct crt_path_info *path, void *arg)
{
	struct broken *broken = arg;

	if (path->state == CRT_PATH_SILENT && path->has_replied)
		broken->silent_peer = path->to.ep_rank + 1ull;
	else if (path->state == CRT_PATH_LOSSY)
		broken->lossy_peer = path->to.ep_rank + 1ull;
}

static void
gauge_set(struct engine *eng, struct d_tm_node **node, const char *name, const char *what, uint64_t value)
{
	if (*node == NULL && value != 0)
		(void)!d_tm_add_metric(eng->tm, node, D_TM_GAUGE, what, "", "net/%s", name);
	d_tm_set_gauge(*node, value);
}

static void
client_publish(struct engine *eng)
{
	struct engine_stall *stall = &eng->stall;
	struct d_tm_node    *node = NULL;

	if (stall->client_shown_nr > 0 && --stall->client_shown_nr == 0)
		(void)!d_tm_remove(eng->tm, "net/lossy_client");
	if (stall->client_state != ENGINE_CLIENT_WRITTEN)
		return;
	if (stall->client_shown_nr == 0) {
		memcpy(stall->shown_client, stall->lossy_client, sizeof(stall->shown_client));
		(void)!d_tm_add_metric(eng->tm, &node, D_TM_GAUGE, "packets to this client are lost", "", "net/lossy_client/%s",
				       stall->shown_client);
		d_tm_set_gauge(node, 1);
	}
	if (strcmp(stall->shown_client, stall->lossy_client) == 0)
		stall->client_shown_nr = CLIENT_SHOWN_NR;
	stall->client_state = ENGINE_CLIENT_NONE;
}

void
engine_stall_publish(struct engine *eng)
{
	struct engine_stall *stall = &eng->stall;
	struct broken        broken = {0};

	client_publish(eng);
	if (engine_watchdog_overdue(eng) != NULL)
		stall->slow_peer = crt_rank_self(dss_crt(eng)) + 1ull;
	crt_paths_foreach(dss_crt(eng), broken_note, &broken);
	gauge_set(eng, &stall->tm_silent, "silent_peer", "1 + a rank that does not answer, or 0", broken.silent_peer);
	gauge_set(eng, &stall->tm_lossy, "lossy_peer", "1 + a rank to which packets are lost, or 0", broken.lossy_peer);
	gauge_set(eng, &stall->tm_slow, "slow_peer", "1 + a rank for which requests wait, or 0",
		  atomic_exchange(&stall->slow_peer, 0));
}
