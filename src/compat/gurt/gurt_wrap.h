/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The functions of <gurt/...> whose names src/base also uses, declared under their linker names. */
#pragma once

#include <gurt/types.h>

int  gurt_rank_list_dup(d_rank_list_t **dst, const d_rank_list_t *src);
bool gurt_rank_list_find(d_rank_list_t *list, d_rank_t rank, int *idx);
int  gurt_rank_list_del(d_rank_list_t *list, d_rank_t rank);
int  gurt_log_setmasks(const char *masks, int len);
int  gurt_log_getmasks(char *buf, int discard, int len, int unterm);
/** Sets the levels of a program's own facilities (gurt_facility.c). */
void gurt_facilities_set(const char *masks);
/**
 * Reports that the log was opened or closed, or that its levels changed. Priorities are those of DLOG_PRI(), from 0 (debug) to 8.
 */
void gurt_facilities_follow(bool open, int client_prio, int stderr_prio, const char *host);
/** Makes the log call gurt_facilities_follow() from now on. */
void gurt_log_watch(void);
void gurt_log_write(int prio, const char *file, int line, const char *func, const char *text);
