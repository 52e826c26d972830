/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** See obj_order.h. A small write enters and leaves without yielding, so the list is usually empty. */
#include "object/server/obj_order.h"

#include "base/iov.h"
#include "object/server/obj_server.h"
#include "ult/ult_wait.h"

struct waiter {
	d_list_t            link;
	struct ult_eventual left;
};

void
obj_order_enter(struct obj_call *call, const daos_key_t *dkey)
{
	call->pending.dkey = dkey;
	call->pending.has_waited = false;
	d_list_init(&call->pending.waiters);
	d_list_add_tail(&call->pending.link, &call->tls->pending);
}

void
obj_order_leave(struct obj_call *call)
{
	struct waiter *waiter;

	if (call->pending.link.next == NULL)
		return;
	d_list_del(&call->pending.link);
	call->pending.link.next = NULL;
	while ((waiter = d_list_first(&call->pending.waiters, struct waiter, link)) != NULL) {
		d_list_del(&waiter->link);
		ult_eventual_set(&waiter->left, 0);
	}
}

/** Returns the latest of the earlier writes, so that in a queue of conditional writes each one wakes only the next. */
static struct obj_call *
predecessor_of(const struct obj_call *call, const daos_key_t *dkey, bool is_conditional)
{
	for (d_list_t *link = call->tls->pending.prev; link != &call->tls->pending; link = link->prev) {
		struct obj_call *other = d_list_entry(link, struct obj_call, pending.link);

		if ((is_conditional || other->pending.has_waited) && other->epoch < call->epoch &&
		    other->hdl->sch_vos == call->hdl->sch_vos &&
		    memcmp(&other->in->oid, &call->in->oid, sizeof(call->in->oid)) == 0 &&
		    (dkey == NULL || other->pending.dkey == NULL || d_iov_equal(other->pending.dkey, dkey)))
			return other;
	}
	return NULL;
}

MAY_YIELD void
obj_order_wait(struct obj_call *call, const daos_key_t *dkey, bool is_conditional)
{
	struct obj_call *other;

	while ((other = predecessor_of(call, dkey, is_conditional)) != NULL) {
		struct waiter waiter;

		call->pending.has_waited = true;
		ult_eventual_init(&waiter.left);
		d_list_add_tail(&waiter.link, &other->pending.waiters);
		(void)ult_eventual_wait_patiently(&waiter.left);
	}
}
