# SPDX-License-Identifier: BSD-2-Clause-Patent
# Tests above this layer run once more with it: tc_env_props().
sealed_env = {'TEST_CONT_PROPS': 'compression:zstd,encryption:aes-gcm256'}

test('seal/parcels', executable('seal_test', 'seal_test.c', include_directories: inc, dependencies: [sealer_dep, cmocka_dep]),
  suite: 'seal', protocol: 'exitcode', timeout: 120)
