/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What the disks of an engine record about each other (engine_roster.c), and about replicas that have moved (engine_vacate.c). */
#pragma once

#include "bio/bio_df.h"
#include "engine/engine_internal.h"

/** Merges the rosters of the engine's disks. */
void engine_roster_read(const struct engine *eng, struct bio_roster_df *ret_roster);
/** NULL: the roster does not name the disk. */
const struct bio_roster_entry_df *engine_roster_find(const struct bio_roster_df *roster, const struct bio_dev *dev);
/** Returns the entry of the disk, which it adds if necessary. */
struct bio_roster_entry_df *engine_roster_add(struct bio_roster_df *roster, const struct bio_dev *dev);
/** Adds the engine's present devices to @roster, and stores that on each disk that works. Blocks. */
void engine_roster_write(const struct engine *eng, struct bio_roster_df *roster);
/**
 * At the start: closes retired disks, and adds forgotten ones as absent. eng->devs has room for BIO_ROSTER_MAX more.
 * Errors, which are logged: EXIST all disks are retired | NOMEM
 */
int  engine_roster_apply(struct engine *eng, const uuid_t owner, bool *ret_has_added) MUST_CHECK;

/** At the start: destroys the replicas that have moved away from a disk which is back. */
int  engine_vacated_settle(struct engine *eng) MUST_CHECK;
