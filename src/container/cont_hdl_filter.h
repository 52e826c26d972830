/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Selects the container handles that an engine has to drop. */
#pragma once

#include <stdint.h>
#include <uuid/uuid.h>

enum cont_hdl_filter_kind {
	CONT_HDLS_NAMED,       /**< the listed handles */
	CONT_HDLS_ALL_BUT,     /**< all handles that are not listed; the list is sorted by cont_uuids_sort() */
	CONT_HDLS_OF_POOL_HDL, /**< the handles that were opened with a listed pool handle */
	CONT_HDLS_OF_CONT,     /**< the handles of a listed container */
};

struct cont_hdl_filter {
	enum cont_hdl_filter_kind kind;
	const void               *uuids; /**< borrowed */
	uint32_t                  nr;
};

static inline struct cont_hdl_filter
cont_hdl_filter_of_cont(const uuid_t cont)
{
	return (struct cont_hdl_filter){.kind = CONT_HDLS_OF_CONT, .uuids = cont, .nr = 1};
}

static inline const unsigned char *
cont_hdl_filter_uuid(const struct cont_hdl_filter *filter, uint32_t idx)
{
	return (const unsigned char *)filter->uuids + idx * sizeof(uuid_t);
}

/** A @pool_hdl of NULL is not known yet, and matches any pool handle. */
bool cont_hdl_filter_matches(const struct cont_hdl_filter *filter, const uuid_t cont, const uuid_t hdl,
			     const unsigned char *pool_hdl);
void cont_uuids_sort(uuid_t *uuids, uint32_t nr);
