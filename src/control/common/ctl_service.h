/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Starts the daemons of this host: through systemd if it runs, and otherwise in the background. */
#pragma once

#include "control/common/ctl_why.h"

enum ctl_service { CTL_SERVICE_SERVER, CTL_SERVICE_AGENT };

/** Starts the daemon unless it runs, waits until it is ready, and enables its unit for the next boot. Errors: MISC */
int ctl_service_start(enum ctl_service service, char *why) MUST_CHECK;
/** Stops the daemon if it runs, and waits for its end. Errors: MISC */
int ctl_service_stop(enum ctl_service service, char *why) MUST_CHECK;
