/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Surveys: one request lists the dkeys of an object with some of their values, and tells where the arrays end that those values
 * refer to. A target answers only for arrays that have one redundancy group, of which it is a complete member.
 * docs/internals/small-files.md says how a file system uses this.
 */
#pragma once

#include <daos_task.h>
#include <stdckdint.h>
#include "base/util.h"

#define OBJ_SURVEY_NR_MAX 2048u      /**< dkeys, and separately named arrays, in one request */
#define OBJ_SURVEY_NO_REF UINT32_MAX /**< as `ref_at`: the values refer to no arrays */

/** The end of one array. On the wire, these are six numbers in this order. */
struct obj_array_end {
	uint64_t is_known;  /**< 0: the target did not answer for this array, and the other members are 0 */
	uint64_t dkey;      /**< of the last cell; 0: the array is empty */
	uint64_t end;       /**< the index behind the last cell, within that dkey */
	uint64_t used;      /**< as dc_obj_query_used_task() counts */
	uint64_t newest;    /**< the epoch of the newest change, or 0 */
	uint64_t is_leased; /**< the target has granted the client a read lease for the array */
};
#define OBJ_ARRAY_END_WORDS 6u

/** The question and the answer. dc_obj_survey_fini() frees the answer, also after an error. */
struct dc_obj_survey {
	daos_handle_t  oh;     /**< its leader is asked first. It must have one group. */
	uint32_t       nr_max; /**< dkeys to list; 0: none */
	daos_anchor_t *anchor; /**< [in, out] if @nr_max > 0 */
	daos_key_t     dkey;   /**< with @nr_max 1: this one is listed, even if it is missing. Engines of release 3 list none. */
	uint32_t       iod_nr;
	daos_iod_t    *iods;   /**< what to fetch of each dkey */
	uint32_t       ref_at; /**< the offset of an object ID (lo 8, hi 8, little-endian) in the first value of a dkey */
	uint32_t       id_nr;
	daos_obj_id_t *ids;  /**< further arrays to examine */
	daos_key_t     akey; /**< that holds the cells of the arrays */

	uint32_t              nr;     /**< dkeys that were listed */
	daos_key_desc_t      *kds;    /**< [nr] */
	char                 *keys;   /**< one after the other */
	uint64_t             *sizes;  /**< [nr][iod_nr] of the records; 0: there is no such value */
	char                 *values; /**< one after the other; obj_survey_value_bytes() tells the length of each */
	struct obj_array_end *ends;   /**< [nr + id_nr] */
	daos_epoch_t          newest; /**< the newest change of the listed object, if @nr_max > 0 */
};

/**
 * The argument is a pointer to a struct dc_obj_survey.
 * Errors: NOTSUPPORTED the object has several groups, the engines cannot read the container's values, or the engine is too old
 */
int  dc_obj_survey_task(tse_task_t *task);
void dc_obj_survey_fini(struct dc_obj_survey *survey);

/** The bytes that a value with records of @size takes in an answer. UINT64_MAX: that overflows */
static inline uint64_t
obj_survey_value_bytes(const daos_iod_t *iod, uint64_t size)
{
	uint64_t record_nr = iod->iod_type == DAOS_IOD_ARRAY ? 0 : 1, bytes;

	for (uint32_t i = 0; iod->iod_type == DAOS_IOD_ARRAY && i < iod->iod_nr; i++)
		record_nr += iod->iod_recxs[i].rx_nr;
	return ckd_mul(&bytes, size, record_nr) ? UINT64_MAX : bytes;
}
