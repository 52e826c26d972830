# SPDX-License-Identifier: BSD-2-Clause-Patent
tse_lib = static_library('daos_tse', 'tse_arg.c', 'tse_sched.c', 'tse_task.c',
  include_directories: inc, c_args: hot_args, pic: true, dependencies: [platform_dep, threads_dep])
tse_dep = declare_dependency(link_with: tse_lib, dependencies: [platform_dep, threads_dep])
