# SPDX-License-Identifier: BSD-2-Clause-Patent
ult_args = cc.has_header('valgrind/valgrind.h') ? ['-DHAVE_VALGRIND'] : []
ult_lib = static_library('daos_ult', 'ult_context.c', 'ult_crew.c', 'ult_switch.c', 'ult_offload.c', 'ult_sched.c', 'ult_sync.c',
  'ult_timer.c', 'ult_xs.c', include_directories: inc, pic: true, c_args: ult_args + hot_args,
  dependencies: [platform_dep, boost_context_dep])
ult_dep = declare_dependency(link_with: ult_lib, dependencies: [platform_dep, boost_context_dep])
