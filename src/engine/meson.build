# SPDX-License-Identifier: BSD-2-Clause-Patent
# The program is linked in src/rsvc, after the last library it holds.
engine_deps = [base_dep, platform_dep, ult_dep, tse_dep, bio_dep, umem_dep, vos_dep, cart_dep, drpc_dep, uuid_dep, dl_dep,
  threads_dep]
engine_lib = static_library('daos_engine', 'engine_cast.c', 'engine_device.c', 'engine_drpc.c', 'engine_find.c', 'engine_format.c', 'engine_known.c', 'engine_metrics.c', 'engine_module.c',
  'engine_net.c', 'engine_ras.c', 'engine_replace.c', 'engine_room.c', 'engine_sched.c', 'engine_slow.c', 'engine_start.c',
  'engine_roster.c', 'engine_stall.c', 'engine_watchdog.c',
  'engine_swim.c', 'engine_task.c', 'engine_ult.c', 'engine_vacate.c', 'engine_watch.c', 'engine_xs.c',
  c_args: '-DENGINE_LIBDIR="@0@"'.format(get_option('libdir')),
  include_directories: inc, pic: true, dependencies: engine_deps)
engine_dep = declare_dependency(link_with: engine_lib, dependencies: engine_deps)
engine_options_lib = static_library('engine_options', 'engine_options.c', include_directories: inc,
  dependencies: [engine_dep, jansson_dep])
engine_main_src = files('engine_main.c')
