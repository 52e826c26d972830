/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Pools and properties as people read them; dmg and daos print the same. Input: JSON of docs/reference/management-api.md. */
#pragma once

#include <jansson.h>
#include <stdio.h>

void pool_print_query(const json_t *pool, FILE *f);
void pool_print_list(const json_t *pools, bool verbose, bool no_query, FILE *f);
void pool_print_target(const json_t *info, FILE *f);
/** "dead ranks [3], disabled ranks [0-1]": data that only they hold is out of reach; "" when all ranks serve. Returns @buf. */
const char *pool_lost_ranks(const json_t *pool, char *buf, size_t bytes);
/** "data" or "metadata" if a target of the pool has so little of that space left that writes fail; else NULL. */
const char *pool_full_tier(const json_t *pool);
/** The "derived_state" of public DAOS: @state, or "stopping", "stopped", "failing" or "failed" if @status is an error. */
const char *pool_rebuild_derived_state(const char *state, int status);
/** "some data is lost" or "some data is unavailable", according to "data_state"; NULL: all data is available. */
const char *pool_data_trouble(const json_t *pool);
/** "notes", a line each after @prefix. */
void notes_print(const char *prefix, const json_t *notes, FILE *f);
/** [{"description","name","value"}] as a table under @title. */
void props_print(const char *title, const json_t *props, FILE *f);
