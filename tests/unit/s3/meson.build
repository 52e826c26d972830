# SPDX-License-Identifier: BSD-2-Clause-Patent
if is_variable('s3_text_dep')
  test('s3/data', executable('s3_data_test', 's3_data_test.c', include_directories: inc, dependencies: [s3_text_dep, cmocka_dep]),
    suite: 's3', protocol: 'exitcode', timeout: 60)
  test('s3/text', executable('s3_text_test', 's3_text_test.c', include_directories: inc, dependencies: [s3_text_dep, cmocka_dep]),
    suite: 's3', protocol: 'exitcode', timeout: 60)
  test('s3/key', executable('s3_key_test', 's3_key_test.c', include_directories: inc, dependencies: [s3_text_dep, cmocka_dep]),
    suite: 's3', protocol: 'exitcode', timeout: 60)
  test('s3/strict', executable('s3_strict_test', 's3_strict_test.c', include_directories: inc, dependencies: [s3_text_dep, cmocka_dep]),
    suite: 's3', protocol: 'exitcode', timeout: 60)
endif
if is_variable('s3_text_dep') and is_variable('testcluster_dep')
  test('s3/list',
    executable('s3_list_test', 's3_list_test.c', '../dfs/dfs_mounted.c', '../../../src/s3/s3_list.c', include_directories: inc,
      dependencies: [s3_text_dep, dfs_dep, testcluster_dep], link_args: '-Wl,--wrap=dc_task_create'),
    suite: 's3', protocol: 'exitcode', timeout: 120)
  test('s3/access', executable('s3_access_test', 's3_access_test.c', include_directories: inc, dependencies: [s3_text_dep, cmocka_dep]),
    suite: 's3', protocol: 'exitcode', timeout: 60)
endif
