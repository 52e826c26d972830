# SPDX-License-Identifier: BSD-2-Clause-Patent
cart_lib = static_library('daos_cart', 'crt_init.c', 'crt_context.c', 'crt_progress.c', 'crt_peer.c',
  'crt_rpc.c', 'crt_msg.c', 'crt_server.c', 'crt_proc.c', 'crt_print.c', 'crt_bulk.c', 'crt_group.c', 'crt_uri.c',
  'crt_internal_proto.c', 'crt_fault.c', 'crt_hook.c', 'crt_metrics.c', 'crt_subgroup.c', 'crt_link.c', 'crt_bundle.c',
  'crt_path.c', 'crt_relay.c', 'crt_relay_rma.c',
  # to many ranks, and about them
  'crt_tree.c', 'crt_corpc.c', 'crt_corpc_node.c', 'crt_barrier.c',
  'swim/swim.c', 'swim/swim_send.c', 'swim/swim_run.c', 'crt_swim.c', 'crt_iv.c', 'crt_iv_op.c', 'crt_iv_sync.c', 'crt_st_server.c', 'crt_st_client.c', 'crt_ctl.c',
  include_directories: inc, pic: true, dependencies: [base_dep, platform_dep, na_dep])
cart_dep = declare_dependency(link_with: cart_lib, dependencies: [base_dep, platform_dep, na_dep])
