/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A client and an engine open a secure channel, and the input changes, repeats, reflects and drops their messages. The engine must
 * never deliver anything but the client's text under the client's name, and a transfer that succeeds must have the right bytes.
 *
 * The first byte of the input says which end calls. Each message in flight then consumes one struct edit. The client sends the rest
 * of the input as a protected message of a transfer.
 */
#include <stdlib.h>
#include "base/log.h"
#include "fuzz_replay.h"
#include "na/auth/na_secure_int.h"

#define TEXT         "a request"
#define MEMORY_BYTES (64u << 10)
#define EDIT_NR_MAX  12u

enum action { PASS, DROP, REPEAT, REFLECT, CHANGE_BYTE, CHANGE_KIND, CUT_BODY, ACTION_NR };

struct edit {
	uint8_t  action, value;
	uint16_t at;
};

struct end {
	struct na    *na;
	struct na_ep *ep;
};

static struct end      client, engine;
static struct na_class tapped_class;
static const uint8_t  *input;
static size_t          input_bytes, edit_nr;
static char            memory[MEMORY_BYTES], copy[MEMORY_BYTES];
static uint32_t        delivered_nr, copied_nr;

/* ---- the network ---- */

static na_addr_t
addr_of(struct na_ep *from, struct na_ep *to)
{
	size_t      bytes;
	const void *name = na_ep_name(to, &bytes);
	na_addr_t   addr;

	if (na_addr_insert_name(from, name, bytes, &addr) != 0)
		abort();
	return addr;
}

static struct na_msg *
msg_of(struct na_ep *ep, const void *bytes, size_t len)
{
	struct na_msg *msg = na_msg_get(ep);

	if (msg == NULL)
		abort();
	memcpy(msg->data, bytes, len);
	msg->len = len;
	return msg;
}

static void
tapped_send(struct na_ep *ep, na_addr_t to, struct na_msg *msg)
{
	struct edit        edit = {PASS};
	struct secure_tail tail;
	uint32_t           body_bytes = msg->len - sizeof(tail);

	if (input_bytes >= sizeof(edit) && edit_nr++ < EDIT_NR_MAX) {
		memcpy(&edit, input, sizeof(edit));
		input += sizeof(edit);
		input_bytes -= sizeof(edit);
	}
	edit.action %= ACTION_NR;
	memcpy(&tail, msg->data + body_bytes, sizeof(tail));
	if (edit.action == REPEAT || edit.action == REFLECT)
		na_self_class.msg_send(ep, edit.action == REPEAT ? to : addr_of(ep, ep), msg_of(ep, msg->data, msg->len));
	if (edit.action == CHANGE_KIND)
		tail.kind = edit.value;
	if (edit.action == CUT_BODY)
		body_bytes = edit.at % (body_bytes + 1);
	memcpy(msg->data + body_bytes, &tail, sizeof(tail));
	msg->len = body_bytes + sizeof(tail);
	if (edit.action == CHANGE_BYTE)
		((uint8_t *)msg->data)[edit.at % msg->len] ^= edit.value;
	if (edit.action == DROP)
		na_msg_put(ep, msg);
	else
		na_self_class.msg_send(ep, to, msg);
}

static void
network_settle(void)
{
	while (na_ep_progress(client.ep, 8) + na_ep_progress(engine.ep, 8) > 0) {
		secure_ep_check_invariants(secure_ep_of(client.ep));
		secure_ep_check_invariants(secure_ep_of(engine.ep));
	}
}

/* ---- the two ends ---- */

static void
on_recv(void *arg, struct na_msg *msg)
{
	if (arg != &engine || ++delivered_nr > 1 || msg->user != na_user_of("alice@") || msg->len != sizeof(TEXT) ||
	    memcmp(msg->data, TEXT, sizeof(TEXT)) != 0)
		abort();
	na_msg_put(engine.ep, msg);
}

static void
on_failed(void *arg, const struct na_msg *msg, na_addr_t to, int rc)
{
}

static void
on_copied(struct na_rma *rma, int rc)
{
	copied_nr += rc == 0;
}

static void
end_open(struct end *end)
{
	if (na_ep_open(end->na, &(struct na_ep_attr){.recv = on_recv, .send_failed = on_failed, .arg = end}, &end->ep) != 0)
		abort();
	end->ep->inner->cls = &tapped_class;
}

static void
network_open(struct end *end, struct na_self_world *world, struct na_secure_attr attr)
{
	if (na_open(&(struct na_attr){.provider = "self", .world = world}, &end->na) != 0 ||
	    na_secure_open(end->na, &attr, &end->na) != 0)
		abort();
	end->na->has_rdma = true;
}

void
fuzz_start(void)
{
	struct na_secrets        secrets = {.level = NA_SECURE_SIGNED, .nr = 1, .keys = {"the secret"}};
	struct na_session_ticket agent_key, session;
	struct na_self_world    *world;

	if (d_log_init() != 0 || d_log_setmasks("CRIT") != 0 || na_self_world_create(&world) != 0 ||
	    na_ticket_issue(&secrets, UINT32_MAX, 1, &agent_key) != 0 ||
	    na_ticket_for_user(&agent_key, na_user_of("alice@"), &session) != 0)
		abort();
	network_open(&engine, world, (struct na_secure_attr){.secrets = &secrets});
	network_open(&client, world, (struct na_secure_attr){.session = &session});
	tapped_class = na_self_class;
	tapped_class.msg_send = tapped_send;
	memset(memory, 'm', sizeof(memory));
}

static void
rest_send(void)
{
	struct secure_ep      *g = secure_ep_of(client.ep);
	struct secure_channel *ch = d_list_first(&g->channels, struct secure_channel, link);

	edit_nr = EDIT_NR_MAX;
	if (ch == NULL || ch->state != SECURE_UP || input_bytes == 0)
		return;
	if (secure_channel_put(g, ch, SECURE_READ + input[0] % (SECURE_TAKEN - SECURE_READ + 1),
			       msg_of(client.ep, input + 1, MIN_OF(input_bytes - 1, SECURE_BODY_BYTES_MAX)),
			       (struct secure_source){0}) != 0)
		abort();
	network_settle();
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
	struct na_rma       rma = {.kind = NA_RMA_READ, .local = copy, .bytes = sizeof(copy), .done = on_copied};
	struct na_mr_remote remote;
	struct na_mr       *mr;

	if (bytes == 0)
		return 0;
	input = data + 1;
	input_bytes = bytes - 1;
	edit_nr = delivered_nr = copied_nr = 0;
	memset(copy, 0, sizeof(copy));
	end_open(&client);
	end_open(&engine);
	if (na_mr_create(client.ep, memory, sizeof(memory), NA_MR_PEER_READS, &mr, &remote) != 0)
		abort();
	rma.peer = addr_of(engine.ep, client.ep);
	rma.key = remote.key;
	if (data[0] % 2 == 0)
		na_msg_send(client.ep, addr_of(client.ep, engine.ep), msg_of(client.ep, TEXT, sizeof(TEXT)));
	else
		na_rma_start(engine.ep, &rma);
	network_settle();
	if ((copied_nr > 0 && memcmp(copy, memory, sizeof(copy)) != 0) || (edit_nr == 0 && delivered_nr + copied_nr != 1))
		abort();
	rest_send();
	na_mr_destroy(client.ep, mr);
	na_ep_close(client.ep);
	na_ep_close(engine.ep);
	return 0;
}

void
fuzz_seeds(const char *dir)
{
	const struct edit changes[] = {{REPEAT}, {PASS, 1, 50}, {CHANGE_BYTE, 1, 60}, {PASS, 1, 10}, {REFLECT}};
	const struct edit fallback[] = {{PASS}, {CHANGE_KIND, SECURE_UNKNOWN}, {CHANGE_BYTE, 1, 32}, {PASS}, {PASS}};
	struct __attribute__((packed)) {
		struct edit         edits[5];
		uint8_t             kind;
		struct secure_offer offer;
	} own_offer = {
		{[4] = {DROP}}, SECURE_OFFER - SECURE_READ, {.piece = {.op = 1, .bytes = MEMORY_BYTES}, .kind = SECURE_BYTES}};

	fuzz_seed(dir, "undisturbed", "\0", 1, "", 0);
	fuzz_seed(dir, "client_calls", "\0", 1, changes, sizeof(changes));
	fuzz_seed(dir, "fallback", "\1", 1, fallback, sizeof(fallback));
	fuzz_seed(dir, "own_offer", "\1", 1, &own_offer, sizeof(own_offer));
}
