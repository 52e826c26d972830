/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Lists and evicts the sessions of other clients, and finds those that a snapshot could not wait for. */
#include "dfs/session/session_internal.h"

#include <daos_fs_session.h>
#include "base/grow.h"

#define TRY_NR 8 /* of CONT_SESSION_CALL_S each, which outlasts an election */

static_assert((int)DFS_CLIENT_SILENT == CONT_STATUS_SILENT && (int)DFS_CLIENT_FENCED == CONT_STATUS_FENCED, "the same states");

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

/* ---- stalled clients ---- */

struct suspect {
	struct cont_session_info info;
	bool                     is_stalled;
};

struct suspects {
	struct suspect *v;
	size_t          nr, capacity;
	bool            has_silent;
};

/** Just after an election, all sessions are listed as silent. */
static int
suspects_replied(const struct cont_session_out *out, void *arg)
{
	struct suspects         *all = arg;
	struct cont_session_info info;

	all->nr = 0;
	all->has_silent = false;
	for (size_t at = 0; out->rc == 0 && at + sizeof(info) <= out->text.iov_len; at += sizeof(info)) {
		bool is_silent;

		memcpy(&info, (const char *)out->text.iov_buf + at, sizeof(info));
		if (info.status > CONT_STATUS_FENCED)
			return -DER_PROTO;
		if (LIST_MAKE_ROOM(all) != 0)
			return -DER_NOMEM;
		is_silent = info.status == CONT_STATUS_SILENT && info.silent_s >= CONT_SESSION_QUIET_NS / NSEC_PER_SEC;
		info.locked_nr = 0;
		all->v[all->nr++] = (struct suspect){info, is_silent || info.status == CONT_STATUS_FENCED};
		all->has_silent |= is_silent;
	}
	return out->rc;
}

static int
late_replied(const struct cont_session_out *out, void *arg)
{
	struct suspects *all = arg;

	for (uint32_t k = 0; out->rc == 0 && k < out->files.nr; k++)
		for (size_t i = 0; i < all->nr; i++)
			all->v[i].is_stalled |= session_late_number(all->v[i].info.id) == out->files.v[k];
	return out->rc;
}

/** A mount can reach the service but not a target, or may have just returned. Only it knows that. BUSY: an answer is missing */
static int
suspects_ask(daos_handle_t coh, struct suspects *all)
{
	uint64_t                    numbers[CONT_SESSION_ASK_NR_MAX];
	struct cont_session_in      in = {.step = CONT_SESSION_ASK, .files.v = numbers};
	struct dc_cont_session_args args = {coh, &in, late_replied, all};
	int                         rc = 0;

	for (size_t at = 0; rc == 0 && at < all->nr;) {
		for (in.files.nr = 0; in.files.nr < ARRAY_NR(numbers) && at < all->nr; at++)
			numbers[in.files.nr++] = session_late_number(all->v[at].info.id);
		rc = client_run(dc_cont_session, &args, sizeof(args), NULL);
	}
	return rc;
}

/** A client that does not answer is listed as silent a few seconds later. */
static int
suspects_find(daos_handle_t coh, struct suspects *all)
{
	struct cont_session_in in = {.step = CONT_SESSION_LIST};

	for (unsigned i = 0; i < TRY_NR; i++) {
		int rc = service_ask(&(struct dc_cont_session_args){coh, &in, suspects_replied, all});

		if (rc != 0 || all->has_silent) /* A question would get the silent one fenced, without any conflict. */
			return rc;
		rc = suspects_ask(coh, all);
		if (rc == 0)
			return 0;
		if (rc != -DER_BUSY && !daos_rc_ask_again(rc))
			return daos_der2errno(rc);
	}
	return EAGAIN;
}

int
dfs_clients_list_stalled(daos_handle_t coh, dfs_client_cb_t cb, void *arg)
{
	struct suspects all = {0};
	int             rc = cb == NULL ? EINVAL : suspects_find(coh, &all);

	for (size_t i = 0; rc == 0 && i < all.nr; i++)
		if (all.v[i].is_stalled)
			rc = client_report(&(struct listing){cb, arg}, &all.v[i].info, NULL);
	free(all.v);
	return rc;
}
