# SPDX-License-Identifier: BSD-2-Clause-Patent
server_sources += files(
  'ms_join_plan.c',
  'ms_removal_plan.c',
  'server_attach.c',
  'server_catch_up.c',
  'server_exclude.c',
  'server_group.c',
  'server_leave.c',
  'server_members.c',
  'server_ms.c',
  'server_remove.c',
  'server_replace.c',
  'server_select.c',
  'server_witness.c',
)
