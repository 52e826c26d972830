/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Raft's messages between replicas. All have one shape, that of struct raft_msg; the opcode's index is its type less one,
 * so faults can be injected by kind. Bodies:
 *
 *     append    = { term(8) type(2) len(4) data }...
 *     snapshot  = nr(4) { id(8) role(4) }[nr] data
 *
 * The reply tells that the message was handled; raft's answer is a message of its own.
 */
#pragma once

#include "cart/crt.h"

#define RDB_PROTO_VERSION 2
/** To the leader: does its history have the committed entry `index` of `log_term`? `flags` is its checksum, or 0. */
#define RDB_OPC_HAS CRT_OPC(CRT_MOD_RDB, RDB_PROTO_VERSION, 6)

#define RDB_MSG_IN(F)                                                                              \
	F(uuid, db) F(uint64_t, from) F(uint64_t, term) F(uint64_t, index) F(uint64_t, log_term)   \
	F(uint64_t, extra) F(uint64_t, stamp) F(uint32_t, flags) F(iov, body)
#define RDB_MSG_OUT(F) F(int32_t, rc)
CRT_RPC_DECLARE(rdb_msg, RDB_MSG_IN, RDB_MSG_OUT)

extern const struct crt_proto rdb_proto;
