# SPDX-License-Identifier: BSD-2-Clause-Patent
rsvc_lib = static_library('daos_rsvc', 'rsvc.c', 'rsvc_ops.c', include_directories: inc, pic: true, dependencies: rdb_dep)
rsvc_dep = declare_dependency(link_with: rsvc_lib, dependencies: rdb_dep)

# daos_engine holds the core libraries whole and exports them: modules bring none of their own.
daos_engine_exe = executable('daos_engine', engine_main_src, include_directories: inc,
  link_whole: [base_lib, platform_lib, ult_lib, tse_lib, na_lib, bio_lib, security_lib, seal_lib, placement_lib, cart_lib,
    umem_lib, drpc_lib, vos_lib, engine_lib, rdb_lib, rsvc_lib],
  link_with: engine_options_lib, dependencies: [rsvc_dep, jansson_dep], export_dynamic: true, install: true)
