# SPDX-License-Identifier: BSD-2-Clause-Patent
na_lib = static_library('daos_na', 'na_class.c', get_option('sim') ? 'na_sim.c' : 'na_self.c', 'na_ip.c', 'na_net.c',
  'na_net_copy.c', 'na_net_cut.c', 'tcp/na_tcp.c', 'tcp/na_tcp_conn.c', 'tcp/na_tcp_connect.c', 'tcp/na_tcp_recv.c', 'tcp/na_tcp_send.c',
  'na_ofi.c', 'na_ofi_env.c', 'na_ofi_ep.c', 'na_ofi_addr.c', 'na_ofi_msg.c', 'na_ofi_cq.c', 'na_ofi_lib.c', 'na_ofi_mr.c',
  'na_ofi_rma.c', 'na_ofi_shm.c', 'na_ring.c',
  'na_local.c', 'na_local_shake.c', 'na_local_io.c', 'na_local_rma.c',
  'auth/na_ticket.c', 'auth/na_keyring.c', 'auth/na_secure.c', 'auth/na_secure_channel.c', 'auth/na_secure_handshake.c',
  'auth/na_secure_rma.c', 'auth/na_secure_cipher.c', 'auth/na_secure_legacy.c', 'auth/na_secure_stage.c', 'auth/na_tls.c',
  include_directories: inc, pic: true, dependencies: [base_dep, platform_dep, fabric_headers_dep, dl_dep, openssl_dep])
na_dep = declare_dependency(link_with: na_lib, dependencies: [base_dep, platform_dep, fabric_headers_dep, dl_dep, openssl_dep])
