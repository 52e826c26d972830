# SPDX-License-Identifier: BSD-2-Clause-Patent
# What needs no key, for engines and clients; and what only clients do.
seal_lib = static_library('daos_seal', 'seal.c', 'seal_conf.c', include_directories: inc, pic: true, dependencies: [base_dep, openssl_dep])
seal_dep = declare_dependency(link_with: seal_lib, dependencies: [base_dep, openssl_dep])
sealer_deps = [seal_dep, uuid_dep, dependency('liblz4', version: '>=1.9'), dependency('libzstd', version: '>=1.5')]
sealer_lib = static_library('daos_sealer', 'seal_cipher.c', 'seal_codec.c', 'seal_key.c', 'sealer.c', include_directories: inc, pic: true,
  dependencies: sealer_deps)
sealer_dep = declare_dependency(link_with: sealer_lib, dependencies: sealer_deps)
