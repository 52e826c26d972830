# SPDX-License-Identifier: BSD-2-Clause-Patent
object_wire_lib = static_library('daos_object_wire', 'obj_rpc.c', 'obj_check.c', 'obj_pack.c', 'obj_pipe.c', 'obj_resend.c',
  'obj_changes.c', 'obj_split.c', 'ec/ec.c', 'csum/csum_late.c', 'csum/csum_wire.c',
  include_directories: inc, pic: true, dependencies: [base_dep, cart_dep, m_dep])
object_wire_dep = declare_dependency(link_with: object_wire_lib, dependencies: [base_dep, cart_dep, seal_dep, m_dep])

object_client_deps = [object_wire_dep, placement_dep, platform_dep, dc_dep, sealer_dep]
foreach dep : ['pool_client_dep', 'container_client_dep']
  if is_variable(dep)
    object_client_deps += get_variable(dep)
  endif
endforeach
object_client_lib = static_library('daos_object_client',
  'client/obj_client.c', 'client/obj_client_changes.c', 'client/obj_client_cond.c', 'client/obj_client_draft.c',
  'client/obj_client_enum.c', 'client/obj_client_io.c', 'client/obj_client_keys.c', 'client/obj_client_map.c',
  'client/obj_client_members.c', 'client/obj_client_own.c', 'client/obj_client_pipe.c', 'client/obj_client_split.c',
  'client/obj_client_survey.c', 'client/obj_client_tx.c', 'client/obj_client_voucher.c', 'client/obj_op.c', 'client/obj_place.c',
  'csum/csum_client.c',
  'ec/ec_client.c',
  'session/obj_client_holder.c', 'session/obj_client_lease.c', 'session/obj_client_read_lease.c',
  include_directories: inc, pic: true, dependencies: object_client_deps)
object_client_dep = declare_dependency(link_with: object_client_lib, dependencies: object_client_deps)

if not has_server
  subdir_done()
endif

object_deps = [object_wire_dep, placement_dep, engine_dep]
if is_variable('container_dep')
  object_deps += [container_dep, dtx_dep]
endif
object_lib = static_library('daos_object',
  'csum/csum_chunks.c', 'csum/csum_peer.c', 'csum/csum_server.c', 'csum/csum_server_late.c',
  'ec/ec_aggregate.c', 'ec/ec_cells.c', 'ec/ec_offload.c', 'ec/ec_read.c', 'ec/ec_repair.c', 'ec/ec_write.c',
  'server/obj_change.c', 'server/obj_crowd.c', 'server/obj_metrics.c', 'server/obj_order.c', 'server/obj_pace.c',
  'server/obj_peer.c', 'server/obj_server.c', 'server/obj_server_changes.c', 'server/obj_server_draft.c',
  'server/obj_server_enum.c', 'server/obj_server_io.c', 'server/obj_server_limit.c', 'server/obj_server_loss.c',
  'server/obj_server_map.c', 'server/obj_server_pipe.c', 'server/obj_server_repair.c', 'server/obj_server_split.c',
  'server/obj_server_survey.c', 'server/obj_server_tx.c', 'server/obj_server_warm.c',
  'session/obj_lease.c', 'session/obj_read_lease.c',
  include_directories: inc, pic: true, dependencies: object_deps)
object_dep = declare_dependency(link_with: object_lib, dependencies: object_deps)

# The module daos_engine loads: own objects only, all else is in the engine, or in the modules below.
object_srv_links = []
if is_variable('container_srv')
  object_srv_links += [container_srv, dtx_srv]
endif
object_srv = shared_library('daos_srv_obj',
  objects: [object_lib.extract_all_objects(recursive: false), object_wire_lib.extract_all_objects(recursive: false)],
  dependencies: [uuid_dep, m_dep], link_with: object_srv_links, override_options: ['b_lundef=false'],
  install: true, install_dir: get_option('libdir') / 'daos_srv', install_rpath: '$ORIGIN')
