# SPDX-License-Identifier: BSD-2-Clause-Patent
dtx_deps = [placement_dep, vos_dep, engine_dep, container_dep]
dtx_lib = static_library('daos_dtx', 'dtx_fill.c', 'dtx_ids.c', 'dtx_lead.c', 'dtx_lease.c', 'dtx_marks.c', 'dtx_member.c', 'dtx_module.c', 'dtx_news.c', 'dtx_part.c', 'dtx_place.c', 'dtx_rpc.c',
  'dtx_receipt.c', 'dtx_rewind.c', 'dtx_settle.c', 'dtx_widest.c', 'dtx_witness.c', include_directories: inc, pic: true, dependencies: dtx_deps)
dtx_dep = declare_dependency(link_with: dtx_lib, dependencies: dtx_deps)

# The module daos_engine loads: own objects only, all else is in the engine, or in the modules below.
dtx_srv = shared_library('daos_srv_dtx', objects: [dtx_lib.extract_all_objects(recursive: false)],
  link_with: [container_srv, pool_srv], install_rpath: '$ORIGIN', override_options: ['b_lundef=false'],
  install: true, install_dir: get_option('libdir') / 'daos_srv')
