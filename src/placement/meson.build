# SPDX-License-Identifier: BSD-2-Clause-Patent
placement_lib = static_library('daos_placement', 'pool_map.c', 'pl_class.c', 'pl_shape.c', 'placement.c',
  'pool_history.c', 'pool_verdict.c', 'pl_replay.c', 'pl_groups.c',
  include_directories: inc, c_args: hot_args, pic: true, dependencies: [base_dep, xxhash_dep])
placement_dep = declare_dependency(link_with: placement_lib, dependencies: [base_dep, xxhash_dep])
