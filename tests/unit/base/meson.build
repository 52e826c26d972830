# SPDX-License-Identifier: BSD-2-Clause-Patent
foreach name : ['base', 'containers', 'telemetry']
  test('base/' + name, executable('test_base_' + name, 'test_' + name + '.c', include_directories: inc,
    dependencies: [base_dep, cmocka_dep]), suite: 'base', protocol: 'exitcode')
endforeach
test('base/spin', executable('spin_test', 'spin_test.c', include_directories: inc, dependencies: [base_dep, cmocka_dep]),
  suite: 'base', protocol: 'exitcode')
test('base/invariants', executable('invariants_test', 'invariants_test.c', include_directories: inc,
  dependencies: [base_dep, cmocka_dep]), suite: 'base', protocol: 'exitcode')
test('base/moment', executable('moment_test', 'moment_test.c', include_directories: inc, dependencies: [base_dep, cmocka_dep]),
  suite: 'base', protocol: 'exitcode')
test('base/text_parse', executable('text_parse_test', 'text_parse_test.c', include_directories: inc,
  dependencies: [base_dep, cmocka_dep]), suite: 'base', protocol: 'exitcode')
test('base/calendar', executable('calendar_test', 'calendar_test.c', include_directories: inc,
  dependencies: [base_dep, cmocka_dep]), suite: 'base', protocol: 'exitcode')
