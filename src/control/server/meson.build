# SPDX-License-Identifier: BSD-2-Clause-Patent
server_sources = files(
  'server_config.c',
  'server_fabric.c',
  'server_fan.c',
  'server_http.c',
  'server_methods.c',
  'server_relay.c',
  'server_resend.c',
)
foreach folder : ['sysdb', 'members', 'pools', 'host', 'setup', 'keys', 'check', 'status']
  subdir(folder)
endforeach
server_deps = [ctl_common_dep, ctl_cred_dep, ctl_fabric_dep, ctl_peer_dep, drpc_dep, raft_dep, base_dep, platform_dep, security_dep, na_dep,
  http_dep, gnutls_dep, openssl_dep, placement_dep, pool_rpc_dep, threads_dep, dependency('libzstd', version: '>=1.5')]
# Unit tests link this library too.
server_dep = declare_dependency(dependencies: server_deps,
  link_with: static_library('server', server_sources, include_directories: inc, dependencies: server_deps))
executable('daos_server', 'server_main.c', include_directories: inc, install: true, dependencies: server_dep)
