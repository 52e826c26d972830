/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** A call of a pool's service, for an engine that must tell a missing service from a reply of its leader. */
#pragma once

#include "pool/pool_svc.h"

/** As ds_pool_svc_call(), but returns @gone_rc instead of NONEXIST if none of @ranks has a replica. */
MAY_YIELD int ds_pool_svc_call_or(int gone_rc, const d_rank_list_t *ranks, crt_opcode_t opc, const void *in, size_t in_bytes,
				  uint32_t timeout_s, crt_rpc_t **ret_rpc) MUST_CHECK;
