# SPDX-License-Identifier: BSD-2-Clause-Patent
foreach name, source : {'ult': 'test_ult', 'join': 'ult_join_test', 'gather': 'ult_gather_test',
  'account': 'ult_account_test', 'crew': 'ult_crew_test', 'sched': 'ult_sched_test'}
  test('ult/' + name, executable(source, source + '.c', include_directories: inc,
    dependencies: [ult_dep, cmocka_dep]), suite: 'ult', protocol: 'exitcode')
endforeach

# For tests of whole services in one thread.
jumptime = static_library('jumptime', '../jumptime.c', include_directories: inc, dependencies: platform_dep)
jumptime_dep = declare_dependency(link_with: jumptime, include_directories: include_directories('..'), dependencies: ult_dep,
  link_args: ['-Wl,--wrap=plat_now_ns', '-Wl,--wrap=plat_boot_ns', '-Wl,--wrap=plat_pollset_wait'])
