# SPDX-License-Identifier: BSD-2-Clause-Patent
test('embed/embed', executable('embed_test', 'embed_test.c', include_directories: inc, dependencies: [libdaos_embed_dep, cmocka_dep]),
  suite: 'embed', protocol: 'exitcode', timeout: 300)
test('embed/exports', find_program('python3'), suite: 'embed', protocol: 'exitcode', depends: libdaos_embed,
  args: [exports, 'check', meson.project_source_root() / 'include', libdaos_embed.full_path(), cc.cmd_array()], timeout: 120)
