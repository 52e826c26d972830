# SPDX-License-Identifier: BSD-2-Clause-Patent
# The module's own object files; what they call of other modules is in dtx_world*.c.
dtx_test_deps = [base_dep, platform_dep, ult_dep, placement_dep, uuid_dep, cmocka_dep, jumptime_dep]
dtx_world = static_library('dtx_world', 'dtx_world.c', 'dtx_world_net.c', 'dtx_world_vos.c', include_directories: inc,
  objects: dtx_lib.extract_all_objects(recursive: false), dependencies: dtx_test_deps)
foreach name : ['fill', 'ids', 'lead', 'parts', 'rewind', 'settle', 'storm', 'witness']
  test('dtx/' + name,
    executable('dtx_' + name + '_test', 'dtx_' + name + '_test.c', include_directories: inc, link_with: dtx_world,
      link_args: '-Wl,--wrap=ult_create', dependencies: dtx_test_deps), suite: 'dtx', protocol: 'exitcode', timeout: 120)
endforeach
