/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The requests with which clients keep a moment of the history from going away. cont_svc_pin.c explains them. */
#pragma once

#include "base/hlc.h"
#include "platform/platform.h"

enum cont_pin_action {
	/** The handle reads the moment, for @seconds or with 0 until it is released or closed. The same @id renews the pin. */
	CONT_PIN_READ,
	CONT_PIN_COMPARE,    /**< As before, but the reader restores nothing, so no snapshot outlives the pin. */
	CONT_PIN_RELEASE,    /**< Ends the pin @id. */
	CONT_PIN_SNAPSHOT,   /**< The moment becomes the user's snapshot @name. */
	CONT_PIN_UNDO_BEGIN, /**< The moment becomes a snapshot "pinned-...". ALREADY: it is a lasting snapshot */
	CONT_PIN_UNDO_END,   /**< Destroys that snapshot, if the history still has the moment. */
	CONT_PIN_ACTION_NR,
};

/** Moments are full seconds. Other epochs need no pin. */
static inline bool
cont_epoch_is_second(uint64_t epoch)
{
	return epoch % hlc_span_from_ns(NSEC_PER_SEC) == 0;
}
