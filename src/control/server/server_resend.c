/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/server/server_resend.h"

#include <daos_errno.h>
#include <string.h>

#include "cli/cli_text.h"
#include "control/server/sysdb/server_change.h"
#include "control/server/sysdb/server_lead.h"

struct server_request {
	struct server_request *next;
	const char            *id;
};

/** Returns the link to the running request @id, or the end of the list. With the lock. */
static struct server_request **
find_request(struct server *srv, const char *id)
{
	struct server_request **link = &srv->requests;

	while (*link != NULL && strcmp((*link)->id, id) != 0)
		link = &(*link)->next;
	return link;
}

/** Sets a->subject. Returns whether an earlier attempt has left a receipt. */
static bool
find_subject(const struct ms_db *db, json_t *req, struct answer *a)
{
	const struct ms_receipt *receipt = ms_db_receipt(db, a->request_id);
	const struct ms_pool    *pool = ms_db_pool(db, db_str(req, "id"));

	if (receipt == NULL) {
		snprintf(a->subject, sizeof(a->subject), "%s", pool != NULL ? pool->uuid : "");
		return false;
	}
	snprintf(a->subject, sizeof(a->subject), "%s", receipt->subject);
	json_object_set_new(req, "id", json_string(a->subject));
	return true;
}

static int
run_once(struct server *srv, server_method_t run, server_method_t resume, json_t *req, struct answer *a)
{
	struct server_request self = {.id = db_str(req, "request_id")};
	bool                  has_receipt;
	int                   rc;

	if (!text_is_uuid(self.id))
		return answer_fail(a, -DER_INVAL, "request_id must be a UUID, and a new one for each command");
	a->request_id = self.id;
	pthread_mutex_lock(&srv->lock);
	while (*find_request(srv, self.id) != NULL) /* an attempt whose connection broke is still running */
		pthread_cond_wait(&srv->changed, &srv->lock);
	*find_request(srv, self.id) = &self;
	has_receipt = find_subject(srv->db->now, req, a);
	pthread_mutex_unlock(&srv->lock);
	rc = server_leads(srv) ? (has_receipt ? resume : run)(srv, req, a) : -DER_NOTLEADER;
	pthread_mutex_lock(&srv->lock);
	*find_request(srv, self.id) = self.next;
	pthread_cond_broadcast(&srv->changed);
	pthread_mutex_unlock(&srv->lock);
	a->request_id = NULL;
	return rc;
}

int
server_request_run(struct server *srv, server_method_t run, server_method_t resume, json_t *req, struct answer *a)
{
	uint64_t term = __atomic_load_n(&srv->lead_term, __ATOMIC_ACQUIRE);
	bool     is_named = resume != NULL && json_object_get(req, "request_id") != NULL;
	int      rc = is_named ? run_once(srv, run, resume, req, a) : run(srv, req, a);

	if (rc == 0 || (rc != -DER_NOTLEADER && server_leads(srv) && __atomic_load_n(&srv->lead_term, __ATOMIC_ACQUIRE) == term))
		return rc;
	/* The failure may come from an outdated database, or from a step of the next leader. Only that leader knows the result. */
	json_decref(a->response);
	server_ms_redirect(srv, a);
	json_object_set_new(a->response, "interrupted", json_true());
	return -DER_NOTLEADER;
}

int
resume_nothing(struct server *srv, json_t *req, struct answer *a)
{
	return 0;
}
