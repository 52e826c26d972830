# SPDX-License-Identifier: BSD-2-Clause-Patent
gurt_lib = static_library('daos_gurt', 'gurt_clock.c', 'gurt_env.c', 'gurt_facility.c', 'gurt_fault.c', 'gurt_handle.c', 'gurt_hash.c', 'gurt_heap.c', 'gurt_log.c', 'gurt_mem.c',
  'gurt_ranks.c', 'gurt_slab.c', 'gurt_telemetry.c', 'gurt_telemetry_print.c', 'gurt_tm_read.c', 'gurt_tm_tree.c', 'gurt_util.c', 'gurt_wrap.c',
  include_directories: inc, pic: true, dependencies: [base_dep, platform_dep])
gurt_public_source = files('gurt_public.c')
gurt_dep = declare_dependency(link_with: gurt_lib, dependencies: [base_dep])
