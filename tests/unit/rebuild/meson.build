# SPDX-License-Identifier: BSD-2-Clause-Patent
# The driver's tests are in tests/unit/pool/pool_heal_test.c, beside the service that it needs.
test('rebuild/plan',
  executable('rebuild_plan_test', 'rebuild_plan_test.c', include_directories: inc, dependencies: [rebuild_svc_dep, cmocka_dep]),
  suite: 'rebuild', protocol: 'exitcode', timeout: 60)
test('rebuild/clean',
  executable('rebuild_clean_test', 'rebuild_clean_test.c', objects: rebuild_lib.extract_objects('rebuild_clean.c'),
    include_directories: inc, dependencies: [base_dep, uuid_dep, cmocka_dep]), suite: 'rebuild', protocol: 'exitcode', timeout: 60)
test('rebuild/lost',
  executable('rebuild_lost_test', 'rebuild_lost_test.c', include_directories: inc, c_args: '-ffunction-sections',
    link_args: '-Wl,--gc-sections,--wrap=vos_lost_get,--wrap=vos_lost_set,--wrap=vos_pool_lost_nr,--wrap=vos_iterate',
    dependencies: [vos_dep, cmocka_dep]), suite: 'rebuild', protocol: 'exitcode', timeout: 60)
test('rebuild/salvage',
  executable('rebuild_salvage_test', 'rebuild_salvage_test.c', objects: rebuild_lib.extract_objects('rebuild_salvage.c'),
    include_directories: inc, dependencies: [base_dep, uuid_dep, cmocka_dep]), suite: 'rebuild', protocol: 'exitcode', timeout: 60)
test('rebuild/object',
  executable('rebuild_object_test', 'rebuild_object_test.c', include_directories: inc, c_args: '-ffunction-sections',
    link_args: '-Wl,--gc-sections', dependencies: [base_dep, uuid_dep, cmocka_dep]), suite: 'rebuild', protocol: 'exitcode', timeout: 60)
test('rebuild/kept',
  executable('rebuild_kept_test', 'rebuild_kept_test.c', include_directories: inc, c_args: '-ffunction-sections',
    link_args: '-Wl,--gc-sections', dependencies: [base_dep, uuid_dep, cmocka_dep]), suite: 'rebuild', protocol: 'exitcode', timeout: 60)
