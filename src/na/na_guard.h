/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** A network that only engines and bearers of a pass can use, over any provider. The theory is in na_guard.c. */
#pragma once

#include "na/na.h"
#include "na/na_pass.h"

/** One of @secrets and @pass is given; it is copied. */
struct na_guard_attr {
	const struct na_secrets *secrets; /**< of an engine */
	const struct na_pass    *pass;    /**< of a client */
	/** The pass is getting old: somebody shall call na_guard_pass_set(). Under the endpoint's lock. NULL: nobody can. */
	void (*renew)(void *arg);
	void *arg;
};

/** Takes @inner, also if it fails; na_close() closes both. Errors: INVAL | NOMEM */
int na_guard_open(struct na *inner, const struct na_guard_attr *attr, struct na **ret_na) MUST_CHECK;
/** A newer pass of the same user. Any thread. */
void na_guard_pass_set(struct na *na, const struct na_pass *pass);
