# SPDX-License-Identifier: BSD-2-Clause-Patent
test('container/rules',
  executable('cont_rules_test', 'cont_rules_test.c', include_directories: inc, dependencies: [container_dep, cmocka_dep]),
  suite: 'container', protocol: 'exitcode', timeout: 60)

if is_variable('testcluster_dep')
  test('container/service',
    executable('cont_service_test', 'cont_service_test.c', include_directories: inc, dependencies: [testcluster_dep]),
    suite: 'container', protocol: 'exitcode', timeout: 300)
  test('container/targets',
    executable('cont_targets_test', 'cont_targets_test.c', include_directories: inc, dependencies: [testcluster_dep],
      link_args: ['-Wl,--wrap=obj_call_warm']),
    suite: 'container', protocol: 'exitcode', timeout: 60)
  foreach name : ['creation', 'full', 'recovery', 'rollbacks']
    test('container/' + name, executable('cont_' + name + '_test', 'cont_' + name + '_test.c', include_directories: inc,
      dependencies: [dfs_dep, testcluster_dep]), suite: 'container', protocol: 'exitcode', timeout: 120)
  endforeach
endif

# The services without engines: tests/unit/pool/svc_world.h.
foreach name : ['bytes', 'calls', 'destroy', 'faults', 'holders', 'props', 'rights']
  test('container/' + name, executable('cont_' + name + '_test', 'cont_' + name + '_test.c', include_directories: inc,
    dependencies: svc_world_dep, link_args: name == 'holders' ? ['-Wl,--wrap=calloc'] : []),
    suite: 'container', protocol: 'exitcode', timeout: 120)
endforeach
foreach name : ['iv', 'space', 'timeline']
  test('container/' + name, executable('cont_' + name + '_test', 'cont_' + name + '_test.c', include_directories: inc,
    dependencies: [container_dep, jumptime_dep, cmocka_dep]), suite: 'container', protocol: 'exitcode', timeout: 60)
endforeach
