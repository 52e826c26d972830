# SPDX-License-Identifier: BSD-2-Clause-Patent
foreach name : ['dev', 'io', 'vea']
  exe = executable('test_bio_' + name, 'test_' + name + '.c', include_directories: inc,
    dependencies: [bio_dep, base_dep, cmocka_dep])
  test('bio/' + name, exe, suite: 'bio', protocol: 'exitcode', timeout: 300)
endforeach

test('bio/alone', executable('bio_alone_test', 'bio_alone_test.c', include_directories: inc,
  dependencies: [bio_dep, base_dep, cmocka_dep]), suite: 'bio', protocol: 'exitcode', timeout: 300)
test('bio/cache', executable('bio_cache_test', 'bio_cache_test.c', include_directories: inc,
  dependencies: [bio_dep, base_dep, cmocka_dep]), suite: 'bio', protocol: 'exitcode')
test('bio/probe', executable('bio_probe_test', 'bio_probe_test.c', include_directories: inc,
  dependencies: [bio_dep, base_dep, cmocka_dep]), suite: 'bio', protocol: 'exitcode')
test('bio/fault', executable('bio_fault_test', 'bio_fault_test.c', include_directories: inc,
  dependencies: [bio_dep, base_dep, cmocka_dep]), suite: 'bio', protocol: 'exitcode', timeout: 120)
test('bio/writeback', executable('bio_writeback_test', 'bio_writeback_test.c', include_directories: inc,
  link_args: ['-Wl,--wrap=open64,--wrap=sync_file_range'],
  dependencies: [bio_dep, base_dep, cmocka_dep]), suite: 'bio', protocol: 'exitcode')
