# SPDX-License-Identifier: BSD-2-Clause-Patent
rdb_deps = [engine_dep, raft_dep]
rdb_lib = static_library('daos_rdb', 'rdb_entry.c', 'rdb_io.c', 'rdb_member.c', 'rdb_message.c', 'rdb_module.c', 'rdb_raft.c',
  'rdb_fork.c', 'rdb_recover.c', 'rdb_scrub.c', 'rdb_store.c', 'rdb_tree.c', 'rdb_tx.c',
  include_directories: inc, pic: true, dependencies: rdb_deps)
rdb_dep = declare_dependency(link_with: rdb_lib, dependencies: rdb_deps)
