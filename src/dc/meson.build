# SPDX-License-Identifier: BSD-2-Clause-Patent
dc_lib = static_library('dc', 'dc_agent.c', 'dc_client.c', 'dc_context.c', 'dc_ending.c', 'dc_eq.c', 'dc_event.c',
  'dc_svc.c', 'dc_task.c', 'dc_watch.c', 'dc_xs.c', include_directories: inc, pic: true,
  dependencies: [base_dep, platform_dep, tse_dep, cart_dep, ult_dep, drpc_dep, threads_dep, uuid_dep])
dc_dep = declare_dependency(link_with: dc_lib,
  dependencies: [base_dep, platform_dep, tse_dep, cart_dep, ult_dep, drpc_dep, threads_dep, uuid_dep])
