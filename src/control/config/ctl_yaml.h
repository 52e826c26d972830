/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Checks a YAML file against a schema of libcyaml before libcyaml reads it: with the line, the key and what is wanted in words for
 * people, and strictly where it is not. It takes `010` for 8, `1_000` for 1 and passes over what follows a second `---`.
 */
#pragma once

#include <cyaml/cyaml.h>
#include <stddef.h>
#include <stdint.h>

/** Of a number in the schema: 0 is not the same as leaving it out, and wrong. */
#define CTL_FLAG_NOT_ZERO ((enum cyaml_flag)(1 << 24))
/** Of a string in the schema: it is a number of seconds, or a period with units. */
#define CTL_FLAG_PERIOD ((enum cyaml_flag)(1 << 25))

/** The value of such a string, after ctl_yaml_check() has accepted it. NULL gives 0. */
uint32_t ctl_yaml_seconds(const char *text);

/**
 * @param data    the content of the file, followed by a NUL
 * @param errors  "line 4: port: 'many' is no whole number"
 * Errors: INVAL | NOMEM
 */
int ctl_yaml_check(const char *data, size_t bytes, const cyaml_schema_value_t *schema, char *errors, size_t errors_bytes)
	__attribute__((warn_unused_result));
