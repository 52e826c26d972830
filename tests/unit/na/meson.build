# SPDX-License-Identifier: BSD-2-Clause-Patent
na_test = executable('na_test', 'na_test.c', include_directories: inc, dependencies: [na_dep, cmocka_dep])
foreach name, provider : {'self': 'self', 'tcp': 'ofi+tcp;ofi_rxm', 'shm': 'ofi+shm', 'net': 'ofi+net', 'sockets': 'ofi+sockets'}
  test('na/' + name, na_test, args: [provider], suite: 'na', protocol: 'exitcode', timeout: 120,
    env: name == 'net' ? ['ASAN_OPTIONS=detect_leaks=0:detect_stack_use_after_return=0'] : [])
endforeach
foreach side, name : {'0': 'from_libfabric', '1': 'to_libfabric'}
  test('na/tcp_' + name, na_test, args: ['ofi+tcp;ofi_rxm', 'libfabric', side], suite: 'na', protocol: 'exitcode', timeout: 120)
endforeach
test('na/tcp_connections', executable('na_tcp_test', 'na_tcp_test.c', include_directories: inc, dependencies: [na_dep, cmocka_dep]),
  suite: 'na', protocol: 'exitcode', timeout: 120)
test('na/ipv6', na_test, args: ['ofi+tcp;ofi_rxm', '::1'], suite: 'na', protocol: 'exitcode', timeout: 120)
test('na/link', na_test, args: ['ofi+tcp;ofi_rxm', 'link'], suite: 'na', protocol: 'exitcode', timeout: 120)
na_link_test = executable('na_link_test', 'na_link_test.c', include_directories: inc, dependencies: [na_dep, cmocka_dep])
test('na/links', na_link_test, suite: 'na', protocol: 'exitcode', timeout: 120)
test('na/provider', executable('na_provider_test', 'na_provider_test.c', include_directories: inc,
  dependencies: [na_dep, fabric_dep, cmocka_dep]), suite: 'na', protocol: 'exitcode')
test('na/env', executable('na_env_test', 'na_env_test.c', include_directories: inc,
  dependencies: [na_dep, fabric_dep, cmocka_dep]),
  suite: 'na', protocol: 'exitcode', timeout: 120)
na_guard_test = executable('na_guard_test', 'na_guard_test.c', include_directories: inc, dependencies: [na_dep, cmocka_dep])
foreach name, provider : {'self': 'self', 'tcp': 'ofi+tcp;ofi_rxm'}
  test('na/guard_' + name, na_guard_test, args: [provider], suite: 'na', protocol: 'exitcode', timeout: 240)
endforeach
test('na/pass', executable('na_pass_test', 'na_pass_test.c', include_directories: inc, dependencies: [na_dep, cmocka_dep]),
  suite: 'na', protocol: 'exitcode')
