# SPDX-License-Identifier: BSD-2-Clause-Patent
if is_variable('s3_text_dep')
  test('s3/text', executable('s3_text_test', 's3_text_test.c', include_directories: inc, dependencies: [s3_text_dep, cmocka_dep]),
    suite: 's3', protocol: 'exitcode', timeout: 60)
  test('s3/strict', executable('s3_strict_test', 's3_strict_test.c', include_directories: inc, dependencies: [s3_text_dep, cmocka_dep]),
    suite: 's3', protocol: 'exitcode', timeout: 60)
endif
