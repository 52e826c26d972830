/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/server/status/status_calls.h"

#include <daos_errno.h>
#include <string.h>

#include "platform/platform.h"

#define THREAD_MAX   32
#define CONNECT_MS   4000                /* with the TLS handshake */
#define LAST_CALL_NS (15 * NSEC_PER_SEC) /* calls that have not begun by then are skipped */

struct call_queue {
	const struct ctl_transport *transport;
	struct status_call         *calls;
	size_t                      nr, next;
	uint64_t                    end_ns;
};

int64_t
status_now_ms(void)
{
	return (int64_t)(plat_realtime_ns() / NSEC_PER_MSEC);
}

static enum status_reply
reply_of(int rc)
{
	switch (rc) {
	case 0:
		return STATUS_REPLIED;
	case -DER_NONEXIST:
		return STATUS_OUTDATED;
	case -DER_MISMATCH:
		return STATUS_FOREIGN;
	case -DER_BAD_CERT:
	case -DER_NO_CERT:
	case -DER_NO_PERM:
		return STATUS_TLS_FAILED;
	default:
		return STATUS_FAILED;
	}
}

static void
run_call(const struct ctl_transport *transport, struct status_call *call)
{
	struct ctl_http *http = NULL;
	int              rc = ctl_http_open(transport, 0, &http, call->error, sizeof(call->error));

	call->sent_ms = status_now_ms();
	call->sent_boot_ns = plat_boot_ns();
	if (rc == 0) {
		ctl_http_set_timeout(http, CONNECT_MS, call->timeout_ms);
		rc = ctl_http_call(http, call->addr, CTL_PORT_DEFAULT, call->method, call->request, &call->response, call->error,
				   sizeof(call->error));
	}
	call->replied_ms = status_now_ms();
	call->replied_boot_ns = plat_boot_ns();
	ctl_http_close(http);
	call->rc = rc;
	call->reply = reply_of(rc);
	if (rc == -DER_TIMEDOUT || rc == -DER_UNREACH)
		strcpy(call->error, rc == -DER_TIMEDOUT ? "the request timed out" : "the connection failed");
}

static void
drain_queue(void *arg)
{
	struct call_queue *queue = arg;

	for (;;) {
		size_t i = __atomic_fetch_add(&queue->next, 1, __ATOMIC_RELAXED);

		if (i >= queue->nr)
			return;
		queue->calls[i].reply = STATUS_SKIPPED;
		if (queue->calls[i].addr != NULL && plat_now_ns() < queue->end_ns)
			run_call(queue->transport, &queue->calls[i]);
	}
}

void
status_calls_run(const struct ctl_transport *transport, struct status_call *calls, size_t nr)
{
	struct call_queue   queue = {.transport = transport, .calls = calls, .nr = nr, .end_ns = plat_now_ns() + LAST_CALL_NS};
	struct plat_thread *threads[THREAD_MAX];
	size_t              thread_nr = 0;

	while (thread_nr + 1 < nr && thread_nr < THREAD_MAX &&
	       plat_thread_create("status-call", drain_queue, &queue, &threads[thread_nr]) == 0)
		thread_nr++;
	drain_queue(&queue);
	while (thread_nr > 0)
		plat_thread_join(threads[--thread_nr]);
}

void
status_calls_release(struct status_call *calls, size_t nr)
{
	for (size_t i = 0; i < nr; i++) {
		json_decref(calls[i].request);
		json_decref(calls[i].response);
		calls[i].request = calls[i].response = NULL;
	}
}
