/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Prometheus's text format, from engines' metrics and from others.
 *
 * A family has a name and samples, which labels tell apart: pool/<uuid>/ops/update/tgt_3 of rank 1 is a sample of
 * engine_pool_ops_update{pool="<uuid>",target="3",rank="1"}. The names are those of public DAOS. Prometheus wants the suffix
 * `_total` of counters, and of nothing else; names that differ are declared untyped, unless typed text is asked for.
 */
#pragma once

#include <stddef.h>
#include <stdint.h>
#include "base/util.h"

struct d_tm;
struct prom;

enum prom_type { PROM_COUNTER, PROM_GAUGE, PROM_HISTOGRAM };

int  prom_create(struct prom **ret_prom) MUST_CHECK;
void prom_destroy(struct prom *prom);
/** @param labels  `rank="1"`, values escaped by prom_escape(); NULL: none. What finds no memory is told by prom_text(). */
void prom_add(struct prom *prom, enum prom_type type, const char *name, const char *help, const char *labels, double value);
/** All metrics of an engine. */
void prom_add_engine(struct prom *prom, struct d_tm *tm, uint32_t rank);
/** @ret_text: taken, free(). Errors: NOMEM */
int  prom_text(struct prom *prom, bool typed, char **ret_text, size_t *ret_bytes) MUST_CHECK;

/** A value of a label. Returns @buf. */
char *prom_escape(const char *value, char *buf, size_t bytes);
#define PROM_NAME_BYTES  320
#define PROM_LABEL_BYTES 512
/** Name and labels of an engine's metric; false: they don't fit. */
bool prom_name(const char *path, uint32_t rank, char name[PROM_NAME_BYTES], char labels[PROM_LABEL_BYTES]);
