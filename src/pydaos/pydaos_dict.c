/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Dictionaries: many keys a call, some of them on their way at a time. */
#include <stdlib.h>
#include <string.h>

#include "base/util.h"
#include "pydaos/pydaos_native.h"

#define IN_FLIGHT 32

int
pydaos_dict_open(const struct pydaos_cont *c, const struct pydaos_entry *entry, uint64_t *ret_oh)
{
	daos_handle_t oh;
	int           rc = daos_kv_open(c->coh, entry->oid, DAOS_OO_RW, &oh, NULL);

	*ret_oh = rc == 0 ? oh.cookie : 0;
	return rc;
}

int
pydaos_dict_close(uint64_t oh)
{
	return daos_kv_close((daos_handle_t){oh}, NULL);
}

/* ---- many at a time ---- */

struct slot {
	daos_event_t ev; /* first: a completed event is its slot */
	uint64_t     idx;
	daos_size_t  size;
	char        *buf; /* of a get */
	uint64_t     room;
};

struct batch {
	daos_handle_t      oh;
	uint64_t           nr;
	const char *const *keys;
	/** Send the request of a slot's key. */
	int (*send)(struct batch *b, struct slot *s);
	/** It succeeded, or with -DER_REC2BIG did not. Set *again to send it once more. */
	int (*done)(struct batch *b, struct slot *s, int rc, bool *again);
	const char *const *put_values;
	const uint64_t    *put_sizes;
	uint64_t           guess;
	char             **get_values;
	uint64_t          *get_sizes;
};

/** After the first error nothing more is sent, and what is under way is waited for. */
static int
batch_run(struct batch *b)
{
	struct slot   slots[IN_FLIGHT] = {0};
	daos_event_t *evs[IN_FLIGHT];
	daos_handle_t eq;
	uint64_t      sent = 0, slot_nr = MIN_OF(b->nr, (uint64_t)IN_FLIGHT), busy = 0;
	int           got, rc = daos_eq_create(&eq);

	if (rc != 0)
		return rc;
	for (uint64_t i = 0; i < slot_nr && rc == 0; i++) {
		rc = daos_event_init(&slots[i].ev, eq, NULL);
		slots[i].idx = sent++;
		if (rc == 0)
			rc = b->send(b, &slots[i]);
		busy += rc == 0;
	}
	while (busy > 0) {
		got = daos_eq_poll(eq, 1, DAOS_EQ_WAIT, IN_FLIGHT, evs);
		if (got < 0) {
			rc = got;
			break;
		}
		for (int i = 0; i < got; i++) {
			struct slot *s = (struct slot *)evs[i];
			bool         again = false;
			int          err = b->done(b, s, s->ev.ev_error, &again);

			busy--;
			rc = rc != 0 ? rc : err;
			if (rc != 0 || (!again && sent == b->nr))
				continue;
			if (!again)
				s->idx = sent++;
			rc = b->send(b, s);
			busy += rc == 0;
		}
	}
	for (uint64_t i = 0; i < slot_nr; i++)
		free(slots[i].buf);
	got = daos_eq_destroy(eq, DAOS_EQ_DESTROY_FORCE);
	return rc != 0 ? rc : got;
}

static int
put_send(struct batch *b, struct slot *s)
{
	if (b->put_sizes[s->idx] == 0)
		return daos_kv_remove(b->oh, DAOS_TX_NONE, 0, b->keys[s->idx], &s->ev);
	return daos_kv_put(b->oh, DAOS_TX_NONE, 0, b->keys[s->idx], b->put_sizes[s->idx], b->put_values[s->idx], &s->ev);
}

static int
put_done(struct batch *b, struct slot *s, int rc, bool *again)
{
	return rc;
}

int
pydaos_dict_put(uint64_t oh, uint64_t nr, const char *const *keys, const char *const *values, const uint64_t *sizes)
{
	struct batch b = {
		.oh = {oh}, .nr = nr, .keys = keys, .send = put_send, .done = put_done, .put_values = values, .put_sizes = sizes};

	return nr == 0 ? 0 : batch_run(&b);
}

static int
get_send(struct batch *b, struct slot *s)
{
	if (s->buf == NULL) {
		s->room = b->guess;
		s->buf = malloc(s->room);
		if (s->buf == NULL)
			return -DER_NOMEM;
	}
	s->size = s->room;
	return daos_kv_get(b->oh, DAOS_TX_NONE, 0, b->keys[s->idx], &s->size, s->buf, &s->ev);
}

static int
get_done(struct batch *b, struct slot *s, int rc, bool *again)
{
	if (rc == -DER_REC2BIG && s->size > s->room) {
		free(s->buf);
		s->room = s->size;
		s->buf = malloc(s->room);
		*again = true;
		return s->buf == NULL ? -DER_NOMEM : 0;
	}
	if (rc != 0 || s->size == 0)
		return rc;
	b->get_values[s->idx] = malloc(s->size);
	if (b->get_values[s->idx] == NULL)
		return -DER_NOMEM;
	memcpy(b->get_values[s->idx], s->buf, s->size);
	b->get_sizes[s->idx] = s->size;
	return 0;
}

int
pydaos_dict_get(uint64_t oh, uint64_t nr, const char *const *keys, uint64_t guess, char **values, uint64_t *sizes)
{
	struct batch b = {.oh = {oh},
			  .nr = nr,
			  .keys = keys,
			  .send = get_send,
			  .done = get_done,
			  .guess = MAX_OF(guess, (uint64_t)1),
			  .get_values = values,
			  .get_sizes = sizes};

	memset(values, 0, nr * sizeof(*values));
	memset(sizes, 0, nr * sizeof(*sizes));
	return nr == 0 ? 0 : batch_run(&b);
}

void
pydaos_free(uint64_t nr, char **values)
{
	for (uint64_t i = 0; i < nr; i++)
		free(values[i]);
}

/* ---- listing ---- */

int
pydaos_dict_list(uint64_t oh, daos_anchor_t *anchor, uint32_t *nr, uint64_t *lens, char *buf, uint64_t bytes, int *is_end)
{
	daos_key_desc_t *kds = calloc(*nr, sizeof(*kds));
	d_iov_t          iov;
	d_sg_list_t      sgl = {.sg_nr = 1, .sg_iovs = &iov};
	int              rc;

	if (kds == NULL)
		return -DER_NOMEM;
	d_iov_set(&iov, buf, bytes);
	rc = daos_kv_list((daos_handle_t){oh}, DAOS_TX_NONE, nr, kds, &sgl, anchor, NULL);
	for (uint32_t i = 0; i < (rc == -DER_KEY2BIG ? 1 : rc == 0 ? *nr
								   : 0);
	     i++)
		lens[i] = kds[i].kd_key_len;
	*is_end = daos_anchor_is_eof(anchor);
	free(kds);
	return rc;
}
