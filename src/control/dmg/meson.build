# SPDX-License-Identifier: BSD-2-Clause-Patent
executable('dmg', 'dmg_main.c', 'dmg_check.c', 'dmg_console.c', 'dmg_fault.c', 'dmg_host.c', 'dmg_json.c',
  'dmg_pool_grow.c', 'dmg_pool_scrub.c', 'dmg_replicas.c', 'dmg_steps.c',
  'dmg_system.c', 'dmg_system_ranks.c', 'dmg_pool.c', 'dmg_pool_loss.c', 'dmg_storage.c', 'dmg_telemetry.c', 'dmg_wait.c',
  'dmg_key.c', 'dmg_token.c',
  'dmg_status.c',
  include_directories: inc, dependencies: [ctl_common_dep, security_dep], install: true)
