# SPDX-License-Identifier: BSD-2-Clause-Patent
test('dfuse/pure',
  executable('dfuse_pure_test', 'dfuse_pure_test.c', include_directories: inc, dependencies: [dfuse_dep, cmocka_dep]),
  suite: 'dfuse', protocol: 'exitcode', timeout: 60)
test('dfuse/state',
  executable('dfuse_state_test', 'dfuse_state_test.c', include_directories: inc, dependencies: [dfuse_dep, cmocka_dep]),
  suite: 'dfuse', protocol: 'exitcode', timeout: 60)

if is_variable('testcluster_dep')
  foreach name : ['data', 'locks', 'mount', 'posix', 'shared']
    program = executable('dfuse_' + name + '_test', 'dfuse_' + name + '_test.c', 'mount_util.c', include_directories: inc,
      dependencies: [dfuse_dep, testcluster_dep])
    test('dfuse/' + name, program, suite: 'dfuse', protocol: 'exitcode', timeout: 300)
    test('dfuse/' + name + '_leases', program, args: 'leases', suite: 'dfuse', protocol: 'exitcode', timeout: 300)
    if name in ['data', 'locks', 'mount', 'shared']
      test('dfuse/' + name + '_io_uring', program, args: 'io_uring', suite: 'dfuse', protocol: 'exitcode', timeout: 300)
    endif
  endforeach
  test('dfuse/behind',
    executable('dfuse_behind_test', 'dfuse_behind_test.c', 'mount_util.c', include_directories: inc,
      link_args: '-Wl,--wrap=dfs_write,--wrap=dfs_session_confirm_pin,--wrap=dfuse_op_setattr,--wrap=dfs_size_set',
      dependencies: [dfuse_dep, testcluster_dep]),
    suite: 'dfuse', protocol: 'exitcode', timeout: 300)
endif
