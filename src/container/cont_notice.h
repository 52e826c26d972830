/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A *notice* tells all clients that have a container open for writing to read its settings again. The service gives their handles
 * a new number, and waits until the engines have dropped their copies. The reply to each later change carries that number.
 */
#pragma once

#include <daos_task.h>

#define CONT_NOTICE_MAX    255u                               /**< Numbers begin with 1, and wrap around. */
#define CONT_NOTICE_SHIFT  56                                 /**< in cont_hdl_df.flags */
#define CONT_NOTICE_REPLY  (UINT32_MAX - 1 - CONT_NOTICE_MAX) /**< This plus the number replaces the map version of a reply. */
#define CONT_NOTICE_CHANGE 100 /**< The request is CONT_ACL_CHANGE of this kind, and needs the same right. */

/** The task's argument is a container handle. Errors: INVAL the service or a writing client is of a release without notices */
int dc_cont_notify(tse_task_t *task);
