# SPDX-License-Identifier: BSD-2-Clause-Patent
dfs_sources = files(
  'dfs_acl.c', 'dfs_bucket.c', 'dfs_class.c', 'dfs_connect.c', 'dfs_feature.c', 'dfs_file.c', 'dfs_format.c', 'dfs_loss.c',
  'dfs_mount.c', 'dfs_mtime.c', 'dfs_obj.c', 'dfs_open.c', 'dfs_progressive.c', 'dfs_reopen.c', 'dfs_share.c', 'dfs_snap.c',
  'dfs_stat.c', 'dfs_sys.c', 'dfs_walk.c', 'dfs_xattr.c',
  'check/check_lost.c', 'check/check_marks.c', 'check/check_shared.c', 'check/dfs_check.c', 'check/dfs_chunks.c',
  'check/dfs_claims.c', 'check/dfs_damage.c', 'check/dfs_drop.c', 'check/dfs_health.c', 'check/dfs_repair.c',
  'check/dfs_scan.c', 'check/dfs_tree.c',
  'diff/diff_catalog.c', 'diff/diff_collect.c', 'diff/diff_compare.c', 'diff/diff_cursor.c', 'diff/diff_graph.c',
  'diff/diff_hint.c', 'diff/diff_locate.c', 'diff/diff_moment.c', 'diff/diff_report.c',
  'dir/dfs_dir.c', 'dir/dfs_filter.c', 'dir/dfs_listing.c', 'dir/dfs_names.c', 'dir/dfs_sorted.c', 'dir/dfs_split.c',
  'dir/dfs_types.c',
  'names/dfs_confirm.c', 'names/dfs_entry.c', 'names/dfs_item.c', 'names/dfs_link.c', 'names/dfs_place.c', 'names/dfs_receipt.c',
  'names/dfs_voucher.c',
  'names/dfs_outbox.c', 'names/dfs_record.c', 'names/dfs_rename.c', 'names/dfs_table.c', 'names/dfs_txn.c',
  'orphans/orphan_list.c', 'orphans/orphan_reaper.c',
  'quota/quota_admin.c', 'quota/quota_charge.c', 'quota/quota_intent.c', 'quota/quota_ledger.c',
  'session/dfs_path_lease.c', 'session/dfs_session.c', 'session/read_leases.c', 'session/read_memo.c', 'session/session_admin.c',
  'session/session_locks.c', 'session/session_pins.c',
  'undo/undo_attrs.c', 'undo/undo_bucket.c', 'undo/undo_file.c', 'undo/undo_install.c', 'undo/undo_moment.c', 'undo/undo_node.c',
  'undo/undo_object.c', 'undo/undo_run.c', 'undo/undo_space.c', 'undo/undo_tree.c',
  'writeback/wb_batch.c', 'writeback/wb_cache.c', 'writeback/wb_conflict.c', 'writeback/wb_files.c', 'writeback/wb_journal.c',
  'writeback/wb_lease.c', 'writeback/wb_loss.c', 'writeback/wb_names.c', 'writeback/wb_quota.c', 'writeback/wb_replay.c',
  'writeback/wb_space.c')
duns_sources = files('duns.c', 'duns_path.c')
ds3_sources = files('ds3/ds3_bucket.c', 'ds3/ds3_object.c', 'ds3/ds3_pool.c', 'ds3/ds3_upload.c', 'ds3/ds3_user.c')

# For tests and programs that hold everything themselves.
dfs_lib = static_library('daos_dfs', dfs_sources, duns_sources, ds3_sources, include_directories: inc, pic: true)
dfs_dep = declare_dependency(link_with: dfs_lib, dependencies: [client_dep])

# The library programs link with: one copy of all layers, that shows what the public headers declare and calls its own
# functions directly.
if client_ready
  exports = files('libdaos_exports.py')
  libdaos_map = custom_target('libdaos.map', output: 'libdaos.map', depfile: 'libdaos.map.d',
    command: [find_program('python3'), exports, 'map', meson.project_source_root() / 'include', '@OUTPUT@', '@DEPFILE@',
              cc.cmd_array()])
  # libdaos_embed shares the list, so it has names that libdaos lacks. lld refuses that by default.
  allow_undefined = cc.get_supported_link_arguments('-Wl,--undefined-version')
  libdaos = shared_library('daos', version: '2', soversion: '2',
    link_whole: [dfs_lib, gurt_lib, libcart_lib, client_lib] + client_whole, dependencies: client_deps,
    link_args: ['-Wl,--version-script,' + libdaos_map.full_path(), '-Wl,-Bsymbolic-functions', allow_undefined],
    link_depends: libdaos_map, install: true)
  libdaos_dep = declare_dependency(link_with: libdaos)
  # Files, paths and what <gurt/...> declares are in it, too. The other libraries are for programs that name them: -ldfs
  # links libdaos, and libdfs.so.2 brings it.
  foreach name : ['dfs', 'duns', 'ds3', 'gurt', 'cart', 'daos_common']
    shared_library(name, 'libdfs.c', name_suffix: 'so.2', link_with: libdaos,
      link_args: ['-Wl,--push-state,--no-as-needed', libdaos.full_path(), '-Wl,--pop-state'], install: true, install_rpath: '$ORIGIN')
    run_command('ln', '-sfn', 'libdaos.so.2', meson.current_build_dir() / 'lib' + name + '.so', check: true)
    install_symlink('lib' + name + '.so', pointing_to: 'libdaos.so.2', install_dir: get_option('libdir'))
  endforeach
  # Binaries that were built for public DAOS name these two. meson wants a new name for each target, hence 'gurt.so'.
  foreach name, source : {'gurt': gurt_public_source, 'cart': 'libdfs.c'}
    shared_library(name + '.so', source, name_suffix: '4', include_directories: inc, link_with: libdaos,
      link_args: ['-Wl,--push-state,--no-as-needed', libdaos.full_path(), '-Wl,--pop-state'], install: true, install_rpath: '$ORIGIN')
  endforeach
  import('pkgconfig').generate(name: 'daos', filebase: 'daos',
    description: 'DAOS, the distributed asynchronous object store: objects, arrays, files',
    libraries: ['-L${libdir}', '-ldaos', '-ldfs', '-lduns'])
endif
