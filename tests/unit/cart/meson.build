# SPDX-License-Identifier: BSD-2-Clause-Patent
cart_test_util = static_library('cart_test_util', 'crt_test_util.c', include_directories: inc,
  dependencies: [cart_dep, cmocka_dep])
crt_rpc_test = executable('crt_rpc_test', 'crt_rpc_test.c', include_directories: inc,
  link_with: cart_test_util, dependencies: [cart_dep, cmocka_dep])
crt_bulk_test = executable('crt_bulk_test', 'crt_bulk_test.c', include_directories: inc,
  link_with: cart_test_util, dependencies: [cart_dep, cmocka_dep])
crt_thread_test = executable('crt_thread_test', 'crt_thread_test.c', include_directories: inc,
  link_with: cart_test_util, dependencies: [cart_dep, cmocka_dep])
# local: tcp until local links take over
executable('crt_trace', 'crt_trace.c', include_directories: inc, link_with: cart_test_util,
  dependencies: [cart_dep, cmocka_dep])
foreach name, provider : {'self': 'self', 'tcp': 'ofi+tcp;ofi_rxm', 'shm': 'ofi+shm', 'local': 'ofi+tcp;ofi_rxm',
    'net': 'ofi+net'}
  foreach part, exe : {'rpc': crt_rpc_test, 'bulk': crt_bulk_test, 'thread': crt_thread_test}
    test('cart/' + part + '_' + name, exe, args: [provider], suite: 'cart', protocol: 'exitcode', timeout: 120,
      # what libfabric's net provider leaks now and then is not seen to be libfabric's
      env: ['DAOS_LOCAL_SHM=' + (name == 'local' ? '1' : '0')] +
           (name == 'net' ? ['ASAN_OPTIONS=detect_leaks=0:detect_stack_use_after_return=0'] : []))
  endforeach
endforeach
foreach name : ['link', 'proc', 'group', 'membership', 'control', 'tree', 'chaos', 'path']
  exe = executable('crt_' + name + '_test', 'crt_' + name + '_test.c', include_directories: inc,
    link_with: cart_test_util, dependencies: [cart_dep, cmocka_dep])
  test('cart/' + name, exe, suite: 'cart', protocol: 'exitcode', timeout: 120)
endforeach
swim_core_test = executable('swim_test', 'swim_test.c', include_directories: inc,
  dependencies: [cart_dep, cmocka_dep])
test('cart/swim_core', swim_core_test, suite: 'cart', protocol: 'exitcode', timeout: 300)
cart_many_util = static_library('cart_many_util', 'crt_many_util.c', include_directories: inc,
  dependencies: [cart_dep, cmocka_dep])
foreach name : ['corpc', 'swim', 'iv', 'st', 'barrier']
  exe = executable('crt_' + name + '_test', 'crt_' + name + '_test.c', include_directories: inc,
    link_with: cart_many_util, dependencies: [cart_dep, cmocka_dep])
  test('cart/' + name, exe, suite: 'cart', protocol: 'exitcode', timeout: 120)
endforeach
test('cart/bundle', executable('crt_bundle_test', 'crt_bundle_test.c', include_directories: inc, link_with: cart_many_util,
  link_args: '-Wl,--wrap=na_msg_send', dependencies: [cart_dep, cmocka_dep]), suite: 'cart', protocol: 'exitcode', timeout: 120)
save_file = executable('save_file', files('../../../examples/save_file.c'), include_directories: inc, dependencies: [cart_dep])
foreach name, provider : {'tcp': 'ofi+tcp', 'net': 'ofi+net', 'shm': 'ofi+shm'}
  test('cart/example_' + name, find_program('save_file_test.sh'), args: [save_file, provider], suite: 'cart', protocol: 'exitcode')
endforeach
test('cart/relay', executable('crt_relay_test', 'crt_relay_test.c', include_directories: inc, link_with: cart_many_util,
  dependencies: [cart_dep, cmocka_dep]), suite: 'cart', protocol: 'exitcode', timeout: 120)
