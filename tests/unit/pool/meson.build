# SPDX-License-Identifier: BSD-2-Clause-Patent
test('pool/properties',
  executable('pool_prop_test', 'pool_prop_test.c', include_directories: inc, dependencies: [base_dep, security_dep, cmocka_dep]),
  suite: 'pool', protocol: 'exitcode', timeout: 60)

test('pool/rules',
  executable('pool_rules_test', 'pool_rules_test.c', include_directories: inc, dependencies: [pool_dep, cmocka_dep]),
  suite: 'pool', protocol: 'exitcode', timeout: 60)

test('pool/plan',
  executable('pool_plan_test', 'pool_plan_test.c', include_directories: inc, dependencies: [pool_dep, cmocka_dep]),
  suite: 'pool', protocol: 'exitcode', timeout: 60)

test('pool/stall',
  executable('pool_stall_test', 'pool_stall_test.c', include_directories: inc, dependencies: [pool_dep, cmocka_dep]),
  suite: 'pool', protocol: 'exitcode', timeout: 60)

test('pool/moves',
  executable('pool_moves_test', 'pool_moves_test.c', include_directories: inc, dependencies: [pool_dep, cmocka_dep]),
  suite: 'pool', protocol: 'exitcode', timeout: 60)

test('pool/attributes',
  executable('pool_attrs_test', 'pool_attrs_test.c', include_directories: inc, dependencies: [pool_client_dep, cmocka_dep]),
  suite: 'pool', protocol: 'exitcode', timeout: 60)

if is_variable('testcluster_dep')
  test('pool/guard',
    executable('pool_guard_test', 'pool_guard_test.c', include_directories: inc, dependencies: [testcluster_dep]),
    suite: 'pool', protocol: 'exitcode', timeout: 300)
  test('pool/service',
    executable('pool_service_test', 'pool_service_test.c', include_directories: inc, dependencies: [testcluster_dep]),
    suite: 'pool', protocol: 'exitcode', timeout: 300)
  test('pool/ops',
    executable('pool_ops_test', 'pool_ops_test.c', include_directories: inc, dependencies: [testcluster_dep]),
    suite: 'pool', protocol: 'exitcode', timeout: 300)
  test('pool/inside',
    executable('pool_inside_test', 'pool_inside_test.c', include_directories: inc, dependencies: [testcluster_dep]),
    suite: 'pool', protocol: 'exitcode', timeout: 60)
  test('pool/start',
    executable('pool_start_test', 'pool_start_test.c', include_directories: inc, dependencies: [testcluster_dep]),
    suite: 'pool', protocol: 'exitcode', timeout: 120)
  test('pool/replicas',
    executable('pool_replicas_test', 'pool_replicas_test.c', include_directories: inc, dependencies: [testcluster_dep]),
    suite: 'pool', protocol: 'exitcode', timeout: 120)
  test('pool/map',
    executable('pool_map_test', 'pool_map_test.c', include_directories: inc, dependencies: [testcluster_dep]),
    suite: 'pool', protocol: 'exitcode', timeout: 300)
endif

# Services of pools and containers without engines.
if is_variable('container_lib')
  svc_world = static_library('svc_world', 'svc_world.c', 'svc_world_engine.c', 'svc_world_rdb.c', include_directories: inc,
    dependencies: [rebuild_svc_dep, container_dep, security_dep, jumptime_dep, cmocka_dep])
  svc_world_dep = declare_dependency(link_with: svc_world, include_directories: include_directories('.'),
    link_args: '-Wl,--wrap=bio_dev_space',
    dependencies: [rebuild_svc_dep, container_dep, security_dep, jumptime_dep, cmocka_dep])
  foreach name : ['calls', 'drpc', 'heal', 'ids', 'make', 'return', 'rights', 'room', 'status']
    test('pool/' + name, executable('pool_' + name + '_test', 'pool_' + name + '_test.c', include_directories: inc,
      dependencies: svc_world_dep), suite: 'pool', protocol: 'exitcode', timeout: 120)
  endforeach
endif
