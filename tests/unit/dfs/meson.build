# SPDX-License-Identifier: BSD-2-Clause-Patent
test('dfs/pure',
  executable('dfs_pure_test', 'dfs_pure_test.c', include_directories: inc, dependencies: [dfs_dep, cmocka_dep]),
  suite: 'dfs', protocol: 'exitcode', timeout: 60)

if is_variable('testcluster_dep')
  plain_env = {'DFS_PLAIN_LAYOUT': '1'}
  foreach name : ['cluster', 'files', 'sys']
    program = executable('dfs_' + name + '_test', 'dfs_' + name + '_test.c', include_directories: inc,
      dependencies: [dfs_dep, testcluster_dep])
    test('dfs/' + name, program, suite: 'dfs', protocol: 'exitcode', timeout: 300)
    if name != 'sys'
      test('dfs/' + name + '_plain', program, env: plain_env, suite: 'dfs', protocol: 'exitcode', timeout: 300)
    endif
    if name == 'cluster'
      test('dfs/cluster_sealed', program, env: sealed_env, suite: 'dfs', protocol: 'exitcode', timeout: 300)
    endif
  endforeach
  foreach name : ['answers', 'claims', 'diff', 'holes', 'links', 'mounts', 'objects', 'paths', 'pins', 'repair', 'sorted', 'tree', 'undo',
                  'xattrs']
    program = executable('dfs_' + name + '_test', 'dfs_' + name + '_test.c', 'dfs_mounted.c', include_directories: inc,
      dependencies: [dfs_dep, testcluster_dep])
    test('dfs/' + name, program, suite: 'dfs', protocol: 'exitcode', timeout: 120)
    if name in ['diff', 'holes', 'repair']
      test('dfs/' + name + '_plain', program, env: plain_env, suite: 'dfs', protocol: 'exitcode', timeout: 120)
    endif
  endforeach
  test('dfs/damage',
    executable('dfs_damage_test', 'dfs_damage_test.c', include_directories: inc, dependencies: [dfs_dep, testcluster_dep]),
    suite: 'dfs', protocol: 'exitcode', timeout: 300, priority: long_test)
  test('dfs/progressive',
    executable('dfs_progressive_test', 'dfs_progressive_test.c', include_directories: inc, dependencies: [dfs_dep, testcluster_dep],
      link_args: '-Wl,--wrap=dc_req_create'), suite: 'dfs', protocol: 'exitcode', timeout: 300)
  foreach name : ['split', 'split_repair']
    test('dfs/' + name,
      executable(f'dfs_@name@_test', f'dfs_@name@_test.c', 'dfs_split_world.c', include_directories: inc,
        dependencies: [dfs_dep, testcluster_dep], link_args: '-Wl,--wrap=dc_req_create,--wrap=obj_split_admit'),
      suite: 'dfs', protocol: 'exitcode', timeout: 300)
  endforeach
  foreach name, more : {'read_leases': '', 'rotation': ',--wrap=vos_obj_query_key',
                        'truncation': ',--wrap=dc_obj_grps,--wrap=daos_tx_commit'}
    test('dfs/' + name,
      executable(f'dfs_@name@_test', f'dfs_@name@_test.c', include_directories: inc, dependencies: [dfs_dep, testcluster_dep],
        link_args: '-Wl,--wrap=dc_req_create' + more), suite: 'dfs', protocol: 'exitcode', timeout: 300)
  endforeach
  test('dfs/ds3',
    executable('ds3_test', 'ds3_test.c', include_directories: inc, dependencies: [dfs_dep, testcluster_dep],
      link_args: '-Wl,--wrap=daos_cont_get_attr,--wrap=dfs_lookup_rel,--wrap=dfs_open,--wrap=dfs_write'),
    suite: 'dfs', protocol: 'exitcode', timeout: 120)
  test('dfs/quota',
    executable('dfs_quota_test', 'dfs_quota_test.c', 'dfs_mounted.c', include_directories: inc, dependencies: [dfs_dep, testcluster_dep],
      link_args: '-Wl,--wrap=dc_task_create'), suite: 'dfs', protocol: 'exitcode', timeout: 300)
  test('dfs/clients',
    executable('dfs_clients_test', 'dfs_clients_test.c', 'dfs_mounted.c', include_directories: inc,
      dependencies: [dfs_dep, testcluster_dep], link_args: '-Wl,--wrap=dc_task_create'),
    suite: 'dfs', protocol: 'exitcode', timeout: 300)
  test('dfs/orphans',
    executable('dfs_orphans_test', 'dfs_orphans_test.c', 'dfs_mounted.c', include_directories: inc,
      dependencies: [dfs_dep, testcluster_dep],
      link_args: ['-Wl,--wrap=dfs_session_find_open,--wrap=dc_cont_session',
                  '-Wl,--wrap=daos_tx_commit,--wrap=daos_array_write,--wrap=daos_obj_fetch']),
    suite: 'dfs', protocol: 'exitcode', timeout: 300)
  test('dfs/journal',
    executable('dfs_journal_test', 'dfs_journal_test.c', 'dfs_mounted.c', include_directories: inc,
      dependencies: [dfs_dep, testcluster_dep],
      link_args: '-Wl,--wrap=daos_array_write,--wrap=daos_tx_commit,--wrap=daos_obj_fetch,--wrap=daos_obj_list_akey,--wrap=malloc'),
    suite: 'dfs', protocol: 'exitcode', timeout: 120)
  test('dfs/voucher',
    executable('dfs_voucher_test', 'dfs_voucher_test.c', include_directories: inc, dependencies: [dfs_dep, testcluster_dep],
      link_args: '-Wl,--wrap=crt_req_send'), suite: 'dfs', protocol: 'exitcode', timeout: 120)
  test('dfs/faults',
    executable('dfs_faults_test', 'dfs_faults_test.c', include_directories: inc, dependencies: [dfs_dep, testcluster_dep],
      link_args: '-Wl,--wrap=dc_task_create'), suite: 'dfs', protocol: 'exitcode', timeout: 600)
endif
