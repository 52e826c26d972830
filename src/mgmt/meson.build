# SPDX-License-Identifier: BSD-2-Clause-Patent
mgmt_rpc_lib = static_library('daos_mgmt_rpc', 'mgmt_rpc.c', include_directories: inc, pic: true, dependencies: [cart_dep])
mgmt_rpc_dep = declare_dependency(link_with: mgmt_rpc_lib, dependencies: [cart_dep])
mgmt_client_lib = static_library('daos_mgmt_client', 'mgmt_client.c', 'mgmt_client_sys.c', include_directories: inc, pic: true,
  dependencies: [mgmt_rpc_dep, dc_dep])
mgmt_client_dep = declare_dependency(link_with: mgmt_client_lib, dependencies: [mgmt_rpc_dep, dc_dep])
if not has_server
  subdir_done()
endif

mgmt_lib = static_library('daos_mgmt', 'mgmt_engine_client.c', 'mgmt_fault.c', 'mgmt_probe.c', 'mgmt_resolver.c',
  'mgmt_server.c', 'mgmt_system.c',
  include_directories: inc, pic: true, dependencies: [mgmt_rpc_dep, security_dep, drpc_dep, engine_dep, dc_dep])
mgmt_dep = declare_dependency(link_with: mgmt_lib, dependencies: [mgmt_rpc_dep, security_dep, drpc_dep, engine_dep, dc_dep])

# The module daos_engine loads: own objects, and the client core for clients inside it; all else is in the engine.
mgmt_srv = shared_library('daos_srv_mgmt',
  objects: [mgmt_lib.extract_all_objects(recursive: false), mgmt_rpc_lib.extract_all_objects(recursive: false),
    dc_lib.extract_all_objects(recursive: false)],
  override_options: ['b_lundef=false'], install: true, install_dir: get_option('libdir') / 'daos_srv')
