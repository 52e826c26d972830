/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** list-attr, get-attr, set-attr, del-attr: the same for pools and containers. */
#pragma once

#include "control/daos/daos_attr.h"
#include "control/daos/daos_cli.h"

enum attr_verb { ATTR_LIST, ATTR_GET, ATTR_SET, ATTR_DEL };
int attr_run(struct cli *cli, enum attr_verb verb, const struct attr_ops *ops, daos_handle_t hdl, const char *what,
	     const char *name);
/** The same with the text given, instead of the command's argument. */
int attr_run_text(struct cli *cli, enum attr_verb verb, const struct attr_ops *ops, daos_handle_t hdl, const char *what,
		  const char *name, const char *text);
