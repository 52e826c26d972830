/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** How long the pool service waits for its engines. Its clients must wait longer. */
#pragma once

/** An engine that doesn't answer keeps whoever waits for the others this long. */
#define POOL_TELL_TIMEOUT_S 5
/** A question to all engines can take this long, because the ranks behind a silent relay are asked again. */
#define POOL_SURVEY_S (2 * POOL_TELL_TIMEOUT_S)
/** So many engines are asked without relays (ENGINE_RELAY_NR_MIN). */
#define POOL_DIRECT_NR_MAX 24
