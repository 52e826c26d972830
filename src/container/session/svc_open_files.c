/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Finds out which files are open, before a client frees orphans. An open sends no request. Instead, the service passes each
 * *question* to all sessions, and waits for their answers. A fenced session cannot answer, so its last report counts.
 */
#include <daos_errno.h>
#include "base/planted.h"
#include "container/session/svc_session.h"

#define WAIT_NS       NSEC_PER_SEC /* for the answers; the client then asks again later */
#define REPLY_FILE_NR (16 * CONT_SESSION_ASK_NR_MAX)

struct svc_question {
	d_list_t             link;
	uint64_t             nr, asker;
	struct crt_u64_array files;
	bool                 is_open[CONT_SESSION_ASK_NR_MAX];
};

static void
question_mark(struct svc_question *question, struct crt_u64_array open)
{
	for (uint32_t i = 0; i < question->files.nr && open.nr > 0; i++)
		question->is_open[i] |=
			bsearch(&question->files.v[i], open.v, open.nr, sizeof(*open.v), cont_files_compare) != NULL;
}

static int
report_take(struct svc_session *session, struct crt_u64_array report)
{
	uint64_t *copy = report.nr > CONT_SESSION_FILE_NR_MAX ? NULL : calloc(report.nr + 1, sizeof(*copy));

	if (copy == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < report.nr; i++)
		copy[i] = report.v[i];
	free(session->report.v);
	session->report = (struct crt_u64_array){.nr = report.nr, .v = copy};
	return 0;
}

int
svc_answers_take(struct svc_request *req, struct svc_session *session)
{
	const struct cont_session_in *in = req->in;
	struct svc_question          *question;

	if (in->serial > req->roster->question_nr)
		return -DER_INVAL;
	if (in->serial > session->answered_nr) {
		d_list_for_each(question, &req->roster->questions, link)
			if (question->nr <= in->serial)
				question_mark(question, in->files);
		session->answered_nr = in->serial;
		ult_cond_broadcast(&req->roster->answered);
	}
	return in->flags & CONT_RENEW_REPORTS ? report_take(session, in->report) : 0;
}

static bool
owes_answer(const struct svc_session *session, const void *arg)
{
	const struct svc_question *question = arg;

	return session->answered_nr < question->nr && session->id != question->asker && !D_PLANTED(D_PLANTED_OPEN_UNASKED);
}

int
svc_questions_reply(struct svc_request *req, const struct svc_session *session)
{
	struct crt_u64_array *files = &req->out->files;
	struct svc_question  *question;
	uint32_t              room = 0;

	d_list_for_each(question, &req->roster->questions, link)
		if (owes_answer(session, question) && room < REPLY_FILE_NR)
			room += question->files.nr;
	if (room == 0)
		return 0;
	files->v = crt_req_alloc(req->rpc, room * sizeof(*files->v));
	if (files->v == NULL)
		return -DER_NOMEM;
	d_list_for_each(question, &req->roster->questions, link) {
		if (!owes_answer(session, question) || files->nr == room)
			continue;
		memcpy(files->v + files->nr, question->files.v, question->files.nr * sizeof(*files->v));
		files->nr += question->files.nr;
		req->out->serial = question->nr;
	}
	return 0;
}

/** Errors: AGAIN an answer is missing | BUSY it is that of a silent session */
static int
answers_check(struct svc_roster *roster, const struct svc_question *question)
{
	struct svc_session *session;

	d_list_for_each(session, &roster->sessions, link)
		if (owes_answer(session, question) && session->state != SVC_SESSION_FENCED)
			return svc_session_is_silent(session) ? -DER_BUSY : -DER_AGAIN;
	return 0;
}

MAY_YIELD static int
answers_await(struct svc_roster *roster, struct svc_question *question)
{
	struct svc_session *session;
	uint64_t            until_ns = plat_now_ns() + WAIT_NS;
	int                 rc;

	d_list_for_each(session, &roster->sessions, link)
		if (owes_answer(session, question))
			svc_session_wake(roster, session);
	svc_sessions_urge(roster, owes_answer, question);
	while ((rc = answers_check(roster, question)) == -DER_AGAIN) {
		rc = plat_now_ns() < until_ns ? svc_roster_wait(roster, &roster->answered) : -DER_BUSY;
		if (rc != 0)
			return rc;
	}
	d_list_for_each(session, &roster->sessions, link)
		if (owes_answer(session, question) && plat_boot_ns() - session->heard_ns < CONT_SESSION_KEEP_NS)
			question_mark(question, session->report);
	return rc;
}

MAY_YIELD int
svc_question_serve(struct svc_request *req)
{
	struct svc_question   question = {.asker = req->in->id, .files = req->in->files};
	struct crt_u64_array *open = &req->out->files;
	int                   rc;

	if (question.files.nr == 0 || question.files.nr > CONT_SESSION_ASK_NR_MAX)
		return -DER_INVAL;
	open->v = crt_req_alloc(req->rpc, question.files.nr * sizeof(*open->v));
	if (open->v == NULL)
		return -DER_NOMEM;
	question.nr = ++req->roster->question_nr;
	d_list_add_tail(&question.link, &req->roster->questions);
	rc = answers_await(req->roster, &question);
	d_list_del(&question.link);
	for (uint32_t i = 0; i < question.files.nr; i++)
		if (question.is_open[i])
			open->v[open->nr++] = question.files.v[i];
	return rc;
}
