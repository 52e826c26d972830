/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Moves the system database to other hosts while it is in service. A request only stores the wanted hosts in the database. A thread
 * of the leader then changes the replica set by one host at a time, so the next leader continues a move that a crash has
 * interrupted.
 */
#pragma once

#include "control/server/server.h"

int  server_mover_start(struct server *srv) MUST_CHECK;
void server_mover_stop(struct server *srv);
/** Tells the thread that this host has begun to lead, or that the members have changed. With the lock. */
void server_mover_wake(struct server *srv);
/** Takes the group @map, which the thread gives to all hosts with a serving engine (server_catch_up.h). With the lock. */
void server_mover_deliver(struct server *srv, json_t *map);
/**
 * Starts to move the database off the hosts @leaving, which is {address: true}. Without the lock.
 * Errors: INPROGRESS one of them still has a replica; ask again | as method_set_replicas()
 */
int  server_mover_vacate(struct server *srv, const json_t *leaving, struct answer *a) MUST_CHECK;

/** {"hosts"}: starts a move. Errors: INVAL | NONEXIST | AGAIN a host is down | NOTSUPPORTED a server is of an earlier release */
int method_set_replicas(struct server *srv, json_t *req, struct answer *a);
/** Answers {"replicas", "moving_to", "obstacle"}. */
int method_get_replicas(struct server *srv, json_t *req, struct answer *a);
