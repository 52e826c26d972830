# SPDX-License-Identifier: BSD-2-Clause-Patent
control_test_util = static_library('control_test_util', 'control_file.c', include_directories: inc,
  dependencies: [cmocka_dep])
# What of daos_server can be tested without running one is compiled in.
control_tests = {
  'cli': [],
  'text': [],
  'config': [],
  'acl': [],
  'hostlist': [],
  'yaml_limits': [],
  'disk_name': [],
  'password': [],
  'server_config': files('../../../src/control/server/server_config.c', '../../../src/control/server/server_fabric.c'),
  'prom': files('../../../src/control/server/server_prom.c'),
  'server_members': files('../../../src/control/server/server_members.c'),
  'server_db': files('../../../src/control/server/server_db.c'),
  'server_notes': files('../../../src/control/server/server_notes.c', '../../../src/control/server/server_db.c'),
  'server_events': files('../../../src/control/server/server_events.c', '../../../src/control/server/server_db.c'),
  'server_found': files('../../../src/control/server/server_found.c', '../../../src/control/server/server_log.c',
    '../../../src/control/server/server_db.c'),
  'server_arbiter': files('../../../src/control/server/server_arbiter.c', '../../../src/control/server/server_survival.c',
    '../../../src/control/server/server_db.c'),
  'server_group': files('../../../src/control/server/server_group.c', '../../../src/control/server/server_db.c'),
  'attach': files('../../../src/control/server/server_attach.c', '../../../src/control/server/server_config.c',
    '../../../src/control/server/server_fabric.c', '../../../src/control/server/server_db.c',
    '../../../src/control/agent/agent_attach.c'),
}
# The certificates are those that daos_server makes.
test('control/cred', executable('control_cred_test', 'control_cred_test.c', '../../../src/control/server/server_cert.c',
  include_directories: inc, dependencies: [ctl_common_dep, ctl_cred_dep, na_dep, openssl_dep, cmocka_dep]), suite: 'control', protocol: 'exitcode', timeout: 60)
test('control/watch', executable('control_watch_test', 'control_watch_test.c', '../../../src/control/agent/agent_watch.c',
  include_directories: inc, dependencies: [ctl_common_dep, base_dep, platform_dep, uuid_dep, cmocka_dep]), suite: 'control',
  protocol: 'exitcode', timeout: 60)
control_server = '../../../src/control/server'
test('control/status', executable('control_status_test', 'control_status_test.c', control_server / 'status/status_rules.c',
  include_directories: inc, dependencies: [ctl_common_dep, placement_dep, cmocka_dep]), suite: 'control', protocol: 'exitcode')
test('control/server_raft', executable('control_server_raft_test', 'control_server_raft_test.c', control_server / 'server_raft.c', control_server / 'server_raft_io.c',
  control_server / 'server_replica_set.c',
  control_server / 'server_message.c', control_server / 'server_log.c', control_server / 'server_db.c', include_directories: inc,
  link_with: control_test_util, dependencies: [ctl_common_dep, raft_dep, threads_dep, cmocka_dep]), suite: 'control',
  protocol: 'exitcode', timeout: 120)
foreach name, sources : control_tests
  exe = executable('control_' + name + '_test', ['control_' + name + '_test.c', sources], include_directories: inc,
    link_with: control_test_util, dependencies: [ctl_common_dep, security_dep, drpc_dep, na_dep, cmocka_dep],
    c_args: ['-DSOURCE_DIR="' + meson.project_source_root() + '"'])
  test('control/' + name, exe, suite: 'control', protocol: 'exitcode', timeout: 120)
endforeach
