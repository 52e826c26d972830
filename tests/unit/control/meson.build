# SPDX-License-Identifier: BSD-2-Clause-Patent
control_test_util = static_library('control_test_util', 'control_file.c', include_directories: inc, dependencies: [cmocka_dep])
# Each test, with the sources that no library has.
control_tests = {
  'acl': [],
  'attach': files('../../../src/control/agent/agent_attach.c'),
  'cli': [],
  'clock_vote': [],
  'config': [],
  'cred': [],
  'disk_name': [],
  'hostlist': [],
  'keys': [],
  'password': [],
  'plans': [],
  'prom': [],
  'server_arbiter': [],
  'server_config': [],
  'server_db': [],
  'server_events': [],
  'server_found': [],
  'server_group': [],
  'server_members': [],
  'server_notes': [],
  'server_raft': [],
  'status': [],
  'text': [],
  'watch': files('../../../src/control/agent/agent_watch.c'),
  'yaml_limits': [],
}
foreach name, sources : control_tests
  exe = executable('control_' + name + '_test', ['control_' + name + '_test.c', sources], include_directories: inc,
    link_with: control_test_util, dependencies: [server_dep, cmocka_dep],
    c_args: ['-DSOURCE_DIR="' + meson.project_source_root() + '"'])
  test('control/' + name, exe, suite: 'control', protocol: 'exitcode', timeout: 120, priority: name == 'server_raft' ? long_test : 0)
endforeach

if is_variable('testcluster_dep')
  copy_sources = []
  foreach name : ['attr', 'copy', 'copy_s3', 'like', 'place', 'settings', 'table']
    copy_sources += f'../../../src/control/daos/daos_@name@.c'
  endforeach
  test('control/copy',
    executable('control_copy_test', 'control_copy_test.c', '../dfs/dfs_mounted.c', copy_sources, include_directories: inc,
      dependencies: [ctl_common_dep, dfs_dep, testcluster_dep],
      link_args: ['-Wl,--wrap=dfs_sys_stat,--wrap=dfs_sys_getxattr,--wrap=daos_cont_list_attr,--wrap=daos_cont_get_attr',
                  '-Wl,--wrap=daos_cont_query,--wrap=daos_cont_query_damage']),
    suite: 'control', protocol: 'exitcode', timeout: 120)
endif
