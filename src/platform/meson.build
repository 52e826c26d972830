# SPDX-License-Identifier: BSD-2-Clause-Patent
if get_option('sim')
  # What pthread's locks are here, and the clock of log lines; the rest of the seam is platform.h.
  sim_wraps = []
  foreach name : ['pthread_mutex_init', 'pthread_mutex_destroy', 'pthread_mutex_lock', 'pthread_mutex_trylock',
      'pthread_mutex_unlock', 'pthread_cond_init', 'pthread_cond_destroy', 'pthread_cond_wait',
      'pthread_cond_timedwait', 'pthread_cond_signal', 'pthread_cond_broadcast']
    sim_wraps += '-Wl,--wrap=' + name
  endforeach
  platform_sources = ['platform_sim.c', 'platform_sim_mem.c', 'platform_sim_wait.c']
else
  platform_sources = ['platform_real.c', 'platform_wait.c', 'platform_cgroup.c', 'platform_memory.c', 'platform_numa.c',
    'platform_look.c', 'platform_time.c']
endif
platform_lib = static_library('daos_platform', platform_sources, include_directories: inc, pic: true,
  dependencies: [base_dep, threads_dep])
platform_dep = declare_dependency(link_with: platform_lib, dependencies: [base_dep, threads_dep])
