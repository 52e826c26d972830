# SPDX-License-Identifier: BSD-2-Clause-Patent
# All of libdaos, and an engine. Without libfabric: its drivers take a fifth of a second to load.
embed_deps = client_deps + [engine_dep, pool_dep, container_dep, rebuild_dep, ctl_cred_dep, jansson_dep]
embed_lib = static_library('daos_embed_core', 'embed_api.c', 'embed_engine.c', 'embed_folder.c', 'embed_pools.c',
  '../control/server/sysdb/ms_codec.c', '../control/server/sysdb/ms_db.c', '../control/server/sysdb/server_db.c',
  '../control/server/sysdb/server_file.c', include_directories: inc, dependencies: embed_deps, pic: true)
embed_dep = declare_dependency(link_with: embed_lib, dependencies: embed_deps)
# Whoever links embed_dep compiles this file with -DNA_SELF_ONLY. It takes the place of the one that knows all providers.
embed_na_class = files('../na/na_class.c')

libdaos_embed = shared_library('daos_embed', embed_na_class, c_args: '-DNA_SELF_ONLY', include_directories: inc,
  version: '2', soversion: '2', link_whole: [embed_lib, dfs_lib, gurt_lib, libcart_lib, client_lib] + client_whole,
  dependencies: embed_deps,
  link_args: ['-Wl,--version-script,' + libdaos_map.full_path(), '-Wl,-Bsymbolic-functions'], link_depends: libdaos_map, install: true)
libdaos_embed_dep = declare_dependency(link_with: libdaos_embed)
import('pkgconfig').generate(name: 'daos_embed', description: 'DAOS in a folder, inside the process of a program',
  libraries: ['-L${libdir}', '-ldaos_embed'])
install_headers('../../include/daos_embed.h')
