# SPDX-License-Identifier: BSD-2-Clause-Patent
foreach name : ['codec', 'check', 'ec', 'pack', 'resend']
  test('object/' + name,
    executable('object_' + name + '_test', 'object_' + name + '_test.c',
      include_directories: inc, dependencies: [object_wire_dep, placement_dep, uuid_dep, cmocka_dep]),
    suite: 'object', protocol: 'exitcode', timeout: 120)
endforeach

object_calls = static_library('object_calls', 'object_calls.c', include_directories: inc,
  dependencies: [object_client_dep, cmocka_dep])
object_calls_dep = declare_dependency(link_with: object_calls, include_directories: include_directories('.'),
  dependencies: [object_client_dep, cmocka_dep])

foreach name : ['path', 'restart']
  test('object/' + name,
    executable('object_' + name + '_test', 'object_' + name + '_test.c', 'object_fakes.c',
      include_directories: inc, dependencies: [engine_testlib_dep, object_calls_dep, object_dep]),
    suite: 'object', protocol: 'exitcode', timeout: 300)
endforeach

if is_variable('testcluster_dep')
  two_engines_test = executable('two_engines_test', 'two_engines_test.c', include_directories: inc,
    dependencies: [testcluster_dep, object_calls_dep])
  foreach name, provider : {'self': 'self', 'tcp': 'ofi+tcp;ofi_rxm'}
    test('object/two_engines_' + name, two_engines_test, args: [provider], suite: 'object',
      protocol: 'exitcode', timeout: 300)
  endforeach
  two_networks_test = executable('two_networks_test', 'two_networks_test.c', include_directories: inc,
    dependencies: [testcluster_dep, object_calls_dep])
  foreach name, provider : {'self': 'self', 'tcp': 'ofi+tcp;ofi_rxm'}
    test('object/two_networks_' + name, two_networks_test, args: [provider], suite: 'object',
      protocol: 'exitcode', timeout: 300)
  endforeach
  test('object/two_devices', executable('two_devices_test', 'two_devices_test.c', include_directories: inc,
    dependencies: [testcluster_dep, object_calls_dep]), suite: 'object', protocol: 'exitcode', timeout: 300)
  test('object/full_pool', executable('full_pool_test', 'full_pool_test.c', include_directories: inc,
    link_args: '-Wl,--wrap=vos_dtx_begin',
    dependencies: [testcluster_dep, object_calls_dep]), suite: 'object', protocol: 'exitcode', timeout: 300)
  test('object/full_metadata', executable('full_metadata_test', 'full_metadata_test.c', include_directories: inc,
    dependencies: [testcluster_dep, object_calls_dep]), suite: 'object', protocol: 'exitcode', timeout: 300, priority: long_test)
  test('object/busy_list', executable('busy_list_test', 'busy_list_test.c', include_directories: inc,
    dependencies: [testcluster_dep]), suite: 'object', protocol: 'exitcode', timeout: 300)
  test('object/cond_race', executable('cond_race_test', 'cond_race_test.c', include_directories: inc,
    dependencies: [testcluster_dep]), suite: 'object', protocol: 'exitcode', timeout: 300)
  test('object/tx', executable('tx_test', 'tx_test.c', include_directories: inc, dependencies: [testcluster_dep]), suite: 'object',
    protocol: 'exitcode', timeout: 300)
  test('object/replica_read', executable('replica_read_test', 'replica_read_test.c', include_directories: inc,
    link_args: '-Wl,--wrap=crt_bulk_transfer',
    dependencies: [testcluster_dep, engine_testlib_dep]), suite: 'object', protocol: 'exitcode', timeout: 300)
  foreach name : ['sealed', 'sealed_ec']
    test('object/' + name, executable(name + '_test', name + '_test.c', include_directories: inc,
      link_args: name == 'sealed_ec' ? ['-Wl,--wrap=obj_ec_update_run', '-Wl,--wrap=ds_cont_reclaim_history']
        : ['-Wl,--wrap=dss_rpc_send'],
      dependencies: [testcluster_dep]), suite: 'object', protocol: 'exitcode', timeout: 300, priority: long_test)
  endforeach
  test('object/snapshot', executable('snapshot_test', 'snapshot_test.c', include_directories: inc,
    dependencies: [testcluster_dep]), suite: 'object', protocol: 'exitcode', timeout: 300)
endif

test('object/pace', executable('obj_pace_test', 'obj_pace_test.c', '../../../src/object/server/obj_pace.c', include_directories: inc,
  dependencies: [base_dep, platform_dep, ult_dep, jumptime_dep, cmocka_dep]), suite: 'object', protocol: 'exitcode', timeout: 120)

test('object/crowd', executable('obj_crowd_test', 'obj_crowd_test.c', '../../../src/object/server/obj_crowd.c', include_directories: inc,
  dependencies: [base_dep, object_wire_dep, cmocka_dep]), suite: 'object', protocol: 'exitcode', timeout: 120)

test('object/change', executable('obj_change_test', 'obj_change_test.c', '../vos/vos_test_util.c', include_directories: inc,
  dependencies: [object_dep, cmocka_dep]), suite: 'object', protocol: 'exitcode', timeout: 120)
