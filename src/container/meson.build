# SPDX-License-Identifier: BSD-2-Clause-Patent
cont_rpc_lib = static_library('daos_cont_rpc', 'cont_rpc.c', 'cont_lockset.c', include_directories: inc, pic: true,
  dependencies: [cart_dep, pool_rpc_dep])
cont_rpc_dep = declare_dependency(link_with: cont_rpc_lib, dependencies: [cart_dep, pool_rpc_dep])
container_client_deps = [cont_rpc_dep, pool_client_dep, dc_dep, sealer_dep]
container_client_lib = static_library('daos_container_client', 'cont_client.c', 'cont_client_key.c', 'cont_client_list.c', 'cont_client_ops.c', 'cont_client_seal.c', 'cont_client_share.c', 'cont_client_tx.c',
  'cont_client_calendar.c', 'cont_client_eviction.c', 'cont_client_history.c', 'cont_client_losses.c', 'cont_client_session.c',
  include_directories: inc, pic: true, dependencies: container_client_deps)
container_client_dep = declare_dependency(link_with: container_client_lib, dependencies: container_client_deps)
if not has_server
  subdir_done()
endif

container_lib = static_library('daos_container', 'cont_agg.c', 'cont_drpc.c', 'cont_drpc_tgts.c', 'cont_hdl_filter.c', 'cont_iv.c',
  'cont_rules.c', 'cont_server.c', 'cont_svc.c', 'cont_svc_copy.c',
  'cont_svc_db.c', 'cont_svc_gone.c', 'cont_svc_losses.c', 'cont_tgt_losses.c', 'cont_svc_holders.c',
  'cont_svc_label.c', 'cont_svc_limit.c', 'cont_svc_list.c', 'cont_svc_props.c', 'cont_svc_seal.c', 'cont_svc_snap.c',
  'cont_svc_access.c', 'cont_svc_creation.c', 'cont_svc_pin.c', 'cont_svc_history.c', 'cont_svc_prune.c', 'cont_svc_rollback.c', 'cont_tgt_history.c', 'cont_timeline.c',
  'cont_svc_calendar.c', 'cont_svc_recover.c', 'cont_svc_tgts.c', 'cont_target.c', 'cont_tgt_limit.c', 'cont_tgt_rpc.c',
  'session/svc_exemptions.c',
  'session/svc_locks.c', 'session/svc_open_files.c', 'session/svc_releases.c', 'session/svc_roster.c', 'session/svc_session.c',
  include_directories: inc, pic: true, dependencies: [cont_rpc_dep, pool_dep])
container_dep = declare_dependency(link_with: container_lib, dependencies: [cont_rpc_dep, pool_dep, seal_dep])

# The module daos_engine loads: own objects only, all else is in the engine, or in the modules below.
container_srv = shared_library('daos_srv_cont',
  objects: [container_lib.extract_all_objects(recursive: false), cont_rpc_lib.extract_all_objects(recursive: false)],
  link_with: [pool_srv, mgmt_srv], install_rpath: '$ORIGIN', override_options: ['b_lundef=false'],
  install: true, install_dir: get_option('libdir') / 'daos_srv')
