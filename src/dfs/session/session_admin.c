/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Lists and evicts the sessions of other clients. */
#include "dfs/session/session_internal.h"

#include <daos_fs_session.h>

#define TRY_NR 8 /* of CONT_SESSION_CALL_S each, which outlasts an election */

_Static_assert((int)DFS_CLIENT_SILENT == CONT_STATUS_SILENT && (int)DFS_CLIENT_FENCED == CONT_STATUS_FENCED, "the same states");

struct listing {
	dfs_client_cb_t cb;
	void           *arg;
	int             cb_rc;
};

static int
client_report(struct listing *listing, struct cont_session_info *info, const uint64_t *locked)
{
	struct cont_session_owner *owner = &info->owner;
	dfs_client_t client = {info->id, owner->host, owner->user, owner->program, owner->pid, .dc_state = info->status};

	owner->host[sizeof(owner->host) - 1] = owner->user[sizeof(owner->user) - 1] = '\0';
	owner->program[sizeof(owner->program) - 1] = '\0';
	client.dc_silent_s = info->silent_s;
	client.dc_open_nr = info->open_nr;
	client.dc_waiting_nr = info->waiting_nr;
	client.dc_locked_nr = info->locked_nr;
	client.dc_locked = locked;
	return listing->cb(listing->arg, &client);
}

static int
list_replied(const struct cont_session_out *out, void *arg)
{
	struct listing          *listing = arg;
	struct cont_session_info info;
	uint32_t                 file_nr = 0;

	for (size_t at = 0; out->rc == 0 && listing->cb_rc == 0 && at + sizeof(info) <= out->text.iov_len; at += sizeof(info)) {
		memcpy(&info, (const char *)out->text.iov_buf + at, sizeof(info));
		if (info.status > CONT_STATUS_FENCED || info.locked_nr > out->files.nr - file_nr)
			return -DER_PROTO;
		listing->cb_rc = client_report(listing, &info, info.locked_nr == 0 ? NULL : out->files.v + file_nr);
		file_nr += info.locked_nr;
	}
	return out->rc;
}

static int
service_ask(const struct dc_cont_session_args *args)
{
	int rc = -DER_AGAIN;

	for (unsigned i = 0; i < TRY_NR && daos_rc_ask_again(rc); i++)
		rc = client_run(dc_cont_session, args, sizeof(*args), NULL);
	return rc == -DER_UNREG ? ENOTSUP : daos_der2errno(rc);
}

int
dfs_clients_list(daos_handle_t coh, dfs_client_cb_t cb, void *arg)
{
	struct cont_session_in in = {.step = CONT_SESSION_LIST};
	struct listing         listing = {cb, arg};
	int rc = cb == NULL ? EINVAL : service_ask(&(struct dc_cont_session_args){coh, &in, list_replied, &listing});

	return rc != 0 ? rc : listing.cb_rc;
}

int
dfs_client_evict(daos_handle_t coh, uint64_t id)
{
	struct cont_session_in in = {.step = CONT_SESSION_EVICT, .id = id};

	return service_ask(&(struct dc_cont_session_args){coh, &in});
}
