# SPDX-License-Identifier: BSD-2-Clause-Patent
# libdaos over objects in memory: its own object files, with the services replaced.
client_test_deps = [base_dep, platform_dep, tse_dep, cart_dep, dc_dep, security_dep, placement_dep,
  object_wire_dep, uuid_dep, cmocka_dep]
client_fake_lib = static_library('client_fake', 'client_fake.c', include_directories: inc,
  objects: client_lib.extract_all_objects(recursive: false), dependencies: client_test_deps)
foreach name : ['api', 'array', 'kv', 'types']
  exe = executable('client_' + name + '_test', 'client_' + name + '_test.c', include_directories: inc,
    link_with: client_fake_lib, dependencies: client_test_deps)
  test('client/' + name, exe, suite: 'client', protocol: 'exitcode', timeout: 120)
endforeach
if is_variable('testcluster_dep')
  foreach name : ['changes', 'compat', 'conts', 'lists', 'pipe', 'results', 'share', 'verify', 'walk']
    program = executable('client_' + name + '_test', 'client_' + name + '_test.c', include_directories: inc,
      dependencies: [dfs_dep, testcluster_dep])
    test('client/' + name, program, suite: 'client', protocol: 'exitcode', timeout: 300)
    if name in ['pipe', 'walk']
      test('client/' + name + '_sealed', program, env: sealed_env, suite: 'client', protocol: 'exitcode', timeout: 300)
    endif
  endforeach
endif
if get_option('b_sanitize') == 'none' # they are the same there
  if is_variable('libdaos')
    test('client/exports', find_program('python3'), suite: 'client', protocol: 'exitcode', depends: libdaos,
      args: [exports, 'check', meson.project_source_root() / 'include', libdaos.full_path(), cc.cmd_array()], timeout: 120)
  endif
  client_cxx = find_program('c++', 'g++', 'clang++', required: false)
  test('client/headers', find_program('client_headers_test.sh'), suite: 'client', protocol: 'exitcode',
    args: [meson.project_source_root() / 'include', cc.cmd_array()[-1],
           client_cxx.found() ? client_cxx.full_path() : ''], timeout: 120)
endif
