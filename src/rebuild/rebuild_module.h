/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The engine module that restores the redundancy of pools. It needs the modules pool, cont, dtx and obj. */
#pragma once

#include "engine/engine.h"

extern const struct dss_module dss_module_rebuild;
