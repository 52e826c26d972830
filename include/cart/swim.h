/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Who of a group is alive. Groups of <cart/api.h> find that out after crt_swim_init(), and crt_rank_state_get() tells.
 * The functions here are the protocol for a program that keeps the members and carries the messages itself:
 *
 *     a request (id, to) arrives from F    swim_updates_parse(F, F); then
 *         id is self: a ping               reply with swim_updates_prepare(F, F)
 *         else: F asks to ping id          swim_ipings_suspend(F, id, the request), swim_updates_send(id, id)
 *     a good reply to (id, to) arrives     swim_updates_parse(to, id), swim_ipings_reply(to, 0)
 *     several times in a period            swim_progress()
 *
 * swim_init() reads SWIM_PROTOCOL_PERIOD_LEN (1000), SWIM_PING_TIMEOUT (900) and SWIM_SUSPECT_TIMEOUT (8000), all in ms, and
 * SWIM_SUBGROUP_SIZE (2). Any thread may call. Results are 0 or -DER_*, those of callbacks included.
 */
#ifndef __SWIM_H__
#define __SWIM_H__

#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

#define SWIM_ID_INVALID ((uint64_t)-1)
typedef uint64_t swim_id_t;

enum swim_member_status {
	SWIM_MEMBER_ALIVE = 0,
	SWIM_MEMBER_SUSPECT,
	SWIM_MEMBER_DEAD,
	SWIM_MEMBER_INACTIVE /**< not heard of yet */
};
/** A letter for each. */
#define SWIM_STATUS_CHARS "ASDI"

struct swim_member_state {
	uint64_t                sms_incarnation;
	enum swim_member_status sms_status;
	uint32_t                sms_delay; /**< 0 */
};

struct swim_member_update {
	uint64_t                 smu_id;
	struct swim_member_state smu_state;
};

struct swim_context;

/** All are needed. The two that send may call any function here, the others only swim_data() and swim_self_get(). */
struct swim_ops {
	/** Ask @to whether @id lives. If it returns 0 it has taken @upds, to free() them. */
	int (*send_request)(struct swim_context *ctx, swim_id_t id, swim_id_t to, struct swim_member_update *upds, size_t nupds);
	/** Answer what was given to swim_ipings_suspend(). @param rc  0: @to lives */
	int (*send_reply)(struct swim_context *ctx, swim_id_t from, swim_id_t to, int rc, void *args);
	/** Whom to ping: in turn all others that are not dead; SWIM_ID_INVALID: nobody. */
	swim_id_t (*get_dping_target)(struct swim_context *ctx);
	/** The same, for whom to ask about a member that is silent. */
	swim_id_t (*get_iping_target)(struct swim_context *ctx);
	/** Of any member, self included. NONEXIST */
	int (*get_member_state)(struct swim_context *ctx, swim_id_t id, struct swim_member_state *state);
	int (*set_member_state)(struct swim_context *ctx, swim_id_t id, struct swim_member_state *state);
	/** Give *state a greater incarnation: others doubt that self lives. */
	void (*new_incarnation)(struct swim_context *ctx, swim_id_t id, struct swim_member_state *state);
};

/** @param self_id  SWIM_ID_INVALID: nothing happens until swim_self_set(). NULL: no memory, or a callback is missing */
struct swim_context *
swim_init(swim_id_t self_id, struct swim_ops *swim_ops, void *data);
/** Suspended requests are answered with -DER_SHUTDOWN. */
void
swim_fini(struct swim_context *ctx);
void *
swim_data(struct swim_context *ctx);
swim_id_t
swim_self_get(struct swim_context *ctx);
void
swim_self_set(struct swim_context *ctx, swim_id_t self_id);

/** Take in a message of @from, which shows that @id lives. NONEXIST: @from is no member, or dead, and is not believed */
int
swim_updates_parse(struct swim_context *ctx, swim_id_t from, swim_id_t id, struct swim_member_update *upds, size_t nupds);
/** For a message to @to about @id: the states of both and of self, and news. @param pupds  to free(). INVAL | NONEXIST | NOMEM */
int
swim_updates_prepare(struct swim_context *ctx, swim_id_t id, swim_id_t to, struct swim_member_update **pupds, size_t *pnupds);
/** The reply of a member that has no ID in @ctx yet: it lives, as @self_id. @param upds_out  to free(). NOMEM */
int
swim_updates_short(struct swim_context *ctx, swim_id_t self_id, uint64_t self_incarnation, swim_id_t from_id, swim_id_t id,
		   struct swim_member_update *upds_in, size_t nupds_in, struct swim_member_update **upds_out, size_t *nupds_out);
/** swim_updates_prepare(), then send_request(). */
int
swim_updates_send(struct swim_context *ctx, swim_id_t id, swim_id_t to);

/** Keep a request until @to_id answers, or fails to (-DER_TIMEDOUT). ALREADY: one like it waits, this one is not kept | NOMEM */
int
swim_ipings_suspend(struct swim_context *ctx, swim_id_t from_id, swim_id_t to_id, void *args);
/** The ping of @from_id has ended with @ret_rc: answer the requests that wait for it. */
int
swim_ipings_reply(struct swim_context *ctx, swim_id_t from_id, int ret_rc);

/** Do what is due. It never waits, so it needs none of the time that @timeout allows. INVAL | NOMEM */
int
swim_progress(struct swim_context *ctx, int64_t timeout);
/** Give @id @delay ms more to answer; if @id is self, give them to all. */
int
swim_net_glitch_update(struct swim_context *ctx, swim_id_t id, uint64_t delay);
/** Forget pings, suspicions and news of @id. */
void
swim_member_del(struct swim_context *ctx, swim_id_t id) __asm__("cart_swim_member_del");
/** The same, for a member that has started anew. */
void
swim_member_reset(struct swim_context *ctx, swim_id_t id);

#ifdef __cplusplus
}
#endif

#endif /* __SWIM_H__ */
