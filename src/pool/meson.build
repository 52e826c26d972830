# SPDX-License-Identifier: BSD-2-Clause-Patent
pool_rpc_lib = static_library('daos_pool_rpc', 'pool_rpc.c', 'pool_losses.c', include_directories: inc, pic: true, dependencies: [cart_dep])
pool_rpc_dep = declare_dependency(link_with: pool_rpc_lib, dependencies: [cart_dep, placement_dep])
pool_client_deps = [pool_rpc_dep, placement_dep, mgmt_client_dep, dc_dep]
pool_client_lib = static_library('daos_pool_client', 'pool_client.c', 'pool_client_attr.c', 'pool_client_share.c', 'pool_client_svc.c',
  include_directories: inc, pic: true, dependencies: pool_client_deps)
pool_client_dep = declare_dependency(link_with: pool_client_lib, dependencies: pool_client_deps)
if not has_server
  subdir_done()
endif

pool_deps = [pool_rpc_dep, placement_dep, security_dep, mgmt_dep, drpc_dep, engine_dep]
foreach dep : ['vos_dep', 'rdb_dep', 'rsvc_dep']
  if is_variable(dep)
    pool_deps += get_variable(dep)
  endif
endforeach
pool_lib = static_library('daos_pool', 'pool_bad_keys.c', 'pool_svc_losses.c', 'pool_call.c', 'pool_create.c', 'pool_drpc.c', 'pool_drpc_map.c', 'pool_drpc_scrub.c', 'pool_failover.c', 'pool_svc_recover.c',
  'pool_stall_plan.c', 'pool_svc_stall.c', 'pool_tgt_paths.c',
  'pool_grow_plan.c', 'pool_tgt_grow.c', 'pool_tgt_health.c', 'pool_metrics.c', 'pool_moves.c', 'pool_replica.c', 'pool_room.c',
  'pool_rules.c', 'pool_scrub.c', 'pool_server.c', 'pool_svc.c', 'pool_svc_conn.c', 'pool_svc_consent.c',
  'pool_svc_drains.c',
  'pool_svc_db.c', 'pool_svc_disk.c', 'pool_svc_exclude.c', 'pool_svc_map.c', 'pool_svc_record.c', 'pool_svc_news.c', 'pool_svc_outlook.c', 'pool_svc_ops.c',
  'pool_svc_plan.c', 'pool_svc_policy.c', 'pool_svc_prop.c', 'pool_svc_replicas.c', 'pool_svc_tgts.c', 'pool_suppliers.c', 'pool_target.c', 'pool_tgt_damage.c', 'pool_tgt_disk.c', 'pool_tgt_forget.c', 'pool_tgt_witness.c', 'pool_tgt_make.c', 'pool_tgt_replace.c', 'pool_tgt_rpc.c', 'pool_tgt_worn.c',
  'pool_tgt_missing.c', 'pool_svc_rewound.c', 'pool_tgt_rewound.c', 'pool_svc_status.c', include_directories: inc, pic: true, dependencies: pool_deps)
pool_dep = declare_dependency(link_with: pool_lib, dependencies: pool_deps)

# The module daos_engine loads: own objects only, all else is in the engine, or in the modules below.
pool_srv = shared_library('daos_srv_pool',
  objects: [pool_lib.extract_all_objects(recursive: false), pool_rpc_lib.extract_all_objects(recursive: false)],
  link_with: [mgmt_srv], install_rpath: '$ORIGIN', override_options: ['b_lundef=false'],
  install: true, install_dir: get_option('libdir') / 'daos_srv')
