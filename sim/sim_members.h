/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Membership as daos_server decides it. Unless sim_members_init() was called, these functions change nothing in a run. */
#pragma once

#include "sim.h"

/** Before the first engine starts. */
void sim_members_init(void);
bool sim_members_in_use(void);
/** From the director's thread, when faults begin. */
void sim_members_start(void);
/** Does the engine belong in the next version of the group? A process that has just started begins to join. */
bool sim_members_in_group(const struct sim_engine *se);
/** The engine's process has ended. True: the control plane does not hear of that, so the other engines have to find out. */
bool sim_members_end_is_silent(const struct sim_engine *se);

/** For na_sim_policy: it sees each message, and is then asked whether a firewall drops that message. */
void sim_members_message_seen(void *arg, uint32_t from, uint32_t to, const void *data, size_t bytes);
bool sim_members_firewall_drops(uint32_t from, uint32_t to);
