/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The code of libgurt.so.4, which a binary for public DAOS loads. src/base has other functions of these names, so libdaos.so
 * exports the public ones as gurt_*. This file must not become a part of libdaos.so.
 */
#include "compat/gurt/gurt_wrap.h"

typeof(gurt_rank_list_dup)  d_rank_list_dup;
typeof(gurt_rank_list_find) d_rank_list_find;
typeof(gurt_rank_list_del)  d_rank_list_del;
typeof(gurt_log_setmasks)   d_log_setmasks;
typeof(gurt_log_getmasks)   d_log_getmasks;

int
d_rank_list_dup(d_rank_list_t **dst, const d_rank_list_t *src)
{
	return gurt_rank_list_dup(dst, src);
}

bool
d_rank_list_find(d_rank_list_t *list, d_rank_t rank, int *idx)
{
	return gurt_rank_list_find(list, rank, idx);
}

int
d_rank_list_del(d_rank_list_t *list, d_rank_t rank)
{
	return gurt_rank_list_del(list, rank);
}

int
d_log_setmasks(const char *masks, int len)
{
	return gurt_log_setmasks(masks, len);
}

int
d_log_getmasks(char *buf, int discard, int len, int unterm)
{
	return gurt_log_getmasks(buf, discard, len, unterm);
}
