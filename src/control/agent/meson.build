# SPDX-License-Identifier: BSD-2-Clause-Patent
executable('daos_agent', 'agent_main.c', 'agent_attach.c', 'agent_follow.c', 'agent_join.c', 'agent_renew.c', 'agent_watch.c',
  include_directories: inc, install: true,
  dependencies: [ctl_common_dep, ctl_cred_dep, ctl_fabric_dep, drpc_dep, base_dep, platform_dep, security_dep, na_dep, openssl_dep, uuid_dep, threads_dep])
