/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The Prometheus metrics of a follower. A thread of its own serves them, so they stay current while a transfer hangs. */
#pragma once

#include "control/daos/daos_cli.h"

struct follow_metrics {
	char               labels[640];
	_Atomic uint64_t   copied_epoch; /**< the state of the source that the copy has; 0: none, or not known yet */
	_Atomic uint64_t   copied_time;  /**< its time of day, in the units of an epoch */
	_Atomic uint64_t   transfer_nr, failure_nr, sent_bytes;
	_Atomic bool       is_connected;
	struct MHD_Daemon *server;
};

/** Listens on the address of --metrics, if that is given. Prints errors, and returns an exit code. */
int  follow_metrics_start(struct cli *cli, struct follow_metrics *metrics);
void follow_metrics_stop(struct follow_metrics *metrics);
