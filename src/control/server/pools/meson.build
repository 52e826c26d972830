# SPDX-License-Identifier: BSD-2-Clause-Patent
server_sources += files(
  'ms_pool_plan.c',
  'server_arbiter.c',
  'server_guard.c',
  'server_known.c',
  'server_pool_call.c',
  'server_pool_clean.c',
  'server_pool_create.c',
  'server_pool_destroy.c',
  'server_pool_grow.c',
  'server_pool_prop.c',
  'server_pool_query.c',
  'server_pool_room.c',
  'server_pool_service.c',
  'server_pool_targets.c',
  'server_survival.c',
  'server_system_pools.c',
)
