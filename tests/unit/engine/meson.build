# SPDX-License-Identifier: BSD-2-Clause-Patent
engine_testlib = static_library('engine_testlib', 'engine_testlib.c', include_directories: inc,
  dependencies: [engine_dep, cmocka_dep])
engine_testlib_dep = declare_dependency(link_with: engine_testlib, include_directories: include_directories('.'),
  dependencies: [engine_dep, cmocka_dep])
test('engine/engine', executable('test_engine', 'test_engine.c', include_directories: inc,
  link_with: engine_options_lib, dependencies: [engine_testlib_dep, jansson_dep]), suite: 'engine', protocol: 'exitcode', timeout: 120)
test('engine/drpc', executable('test_engine_drpc', 'test_engine_drpc.c', include_directories: inc,
  dependencies: engine_testlib_dep), suite: 'engine', protocol: 'exitcode', timeout: 60)
test('engine/cast', executable('test_cast', 'test_cast.c', include_directories: inc, link_args: '-Wl,--wrap=crt_req_create',
  dependencies: engine_testlib_dep), suite: 'engine', protocol: 'exitcode', timeout: 120)
test('engine/watch', executable('test_engine_watch', 'test_engine_watch.c', include_directories: inc,
  dependencies: engine_testlib_dep), suite: 'engine', protocol: 'exitcode', timeout: 120)
test('engine/stall', executable('engine_stall_test', 'engine_stall_test.c', include_directories: inc,
  link_args: '-Wl,--wrap=fdatasync,--wrap=plat_thread_look', dependencies: engine_testlib_dep),
  suite: 'engine', protocol: 'exitcode', timeout: 120)
test('engine/slow', executable('engine_slow_test', 'engine_slow_test.c', '../../../src/engine/engine_slow.c',
  include_directories: inc, dependencies: [bio_dep, cmocka_dep]), suite: 'engine', protocol: 'exitcode', timeout: 60)
test('engine/task', executable('test_engine_task', 'test_engine_task.c', include_directories: inc,
  dependencies: engine_testlib_dep), suite: 'engine', protocol: 'exitcode', timeout: 60)
test('engine/find', executable('engine_find_test', 'engine_find_test.c', include_directories: inc,
  dependencies: [engine_dep, cmocka_dep]), suite: 'engine', protocol: 'exitcode', timeout: 120)

# Whole systems in the test's process, for the folders from here on.
if is_variable('container_dep') and is_variable('client_ready') and client_ready
  testcluster_lib = static_library('testcluster', '../testcluster.c', include_directories: inc,
    dependencies: [engine_dep, pool_dep, container_dep, rebuild_dep, client_dep, cmocka_dep])
  testcluster_dep = declare_dependency(link_with: testcluster_lib, include_directories: include_directories('..'),
    dependencies: [engine_dep, pool_dep, container_dep, rebuild_dep, client_dep, cmocka_dep])
  test('engine/messages', executable('engine_messages_test', 'engine_messages_test.c', include_directories: inc,
    dependencies: testcluster_dep), args: meson.project_source_root() / 'tests/formats/messages.txt',
    suite: 'engine', protocol: 'exitcode', timeout: 60)
endif
