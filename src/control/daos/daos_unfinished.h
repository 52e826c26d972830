/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Setting, reading and explaining the mark of container/cont_unfinished.h. */
#pragma once

#include "base/util.h"
#include "container/cont_unfinished.h"
#include "control/daos/daos_cli.h"

/** Creates and opens a container that no other client ever sees without the mark. */
int unfinished_create(daos_handle_t poh, daos_prop_t *props, enum cont_unfinished_kind kind, uuid_t ret_uuid,
		      daos_handle_t *ret_coh) MUST_CHECK;
/** Without a mark, the kind is CONT_FINISHED. DF_INVAL: this release does not understand the mark */
int unfinished_read(daos_handle_t coh, struct cont_unfinished_df *ret_mark) MUST_CHECK;
int unfinished_clear(daos_handle_t coh) MUST_CHECK;

/** What the user can do about an unfinished rollback, as sentences in @buf. Returns @buf. */
const char *unfinished_rollback_advice(const char *pool, const char *cont, const struct cont_unfinished_df *mark, char *buf,
				       size_t buf_bytes);
/** daos_cont_open() has returned -DER_RF: print why, and what to do. An exit code. */
int unfinished_explain(struct cli *cli, daos_handle_t poh, const char *pool, const char *cont);
