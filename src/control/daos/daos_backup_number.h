/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The numbers of backups: which is the latest, and which the next one gets. Errors come with a text in @why. */
#pragma once

#include "control/daos/daos_backup.h"

/** Reads the file "latest". @ret_nr is 0 unless it is found. */
enum backup_found backup_latest_stated(struct store *store, uint32_t *ret_nr, char why[BACKUP_WHY]) MUST_CHECK;
/** Returns the highest number of a folder with a description. 0: there is none, the store refuses a listing, or @why is set. */
uint32_t backup_highest(struct store *store, char why[BACKUP_WHY]);
/** Returns the number in the file "latest", or without that file the highest one. 0: there is none, or @why is set. */
uint32_t backup_latest(struct store *store, char why[BACKUP_WHY]);

/** Chooses a number above @last that no other backup has or gets. */
bool backup_claim_number(struct store *store, uint32_t last, uint32_t *ret_nr, char why[BACKUP_WHY]) MUST_CHECK;
/** Has a writer claimed @nr, and not written its description? After an error, the answer is no. */
bool backup_is_unfinished(struct store *store, uint32_t nr);
/** Stores @nr in the file "latest", or the number of a later backup that has ended meanwhile. */
bool backup_set_latest(struct store *store, uint32_t nr, char why[BACKUP_WHY]) MUST_CHECK;
