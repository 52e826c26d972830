# SPDX-License-Identifier: BSD-2-Clause-Patent
test('console/session',
  executable('console_session_test', 'console_session_test.c',
    objects: console_exe.extract_objects('console_call.c', 'console_client.c', 'console_session.c'),
    include_directories: inc, dependencies: [console_deps, cmocka_dep], link_args: '-Wl,--wrap=plat_now_ns'),
  suite: 'console', protocol: 'exitcode')
