# SPDX-License-Identifier: BSD-2-Clause-Patent
if is_variable('dfuse')
  executable('dfuse_planted', 'dfuse_planted.c', objects: dfuse.extract_all_objects(recursive: false), include_directories: inc,
    link_args: ['-Wl,--wrap=readlease_slot_recall', '-Wl,--wrap=readlease_entry_cache', '-Wl,--wrap=readlease_flush'],
    dependencies: dfuse_dep)
endif
if not is_variable('daos_s3')
  subdir_done()
endif
s3_planted_args = []
foreach name : ['dfs_item_open', 'dfs_item_read_whole', 'dfs_txn_create', 'dfs_txn_read_fence', 'dfs_dir_require',
                'dfs_record_establish']
  s3_planted_args += '-Wl,--wrap=' + name
endforeach
executable('daos_s3_planted', 's3_planted.c', objects: daos_s3.extract_all_objects(recursive: false), include_directories: inc,
  link_args: s3_planted_args, dependencies: daos_s3_deps)
s3_gated_args = []
foreach name : ['dfs_mount', 'dfs_umount', 'dfs_item_open', 'dfs_txn_remove', 'dfs_txn_set_xattr', 's3_commit_delete', 'time',
    's3_time_bounds']
  s3_gated_args += '-Wl,--wrap=' + name
endforeach
executable('daos_s3_gated', 's3_gated.c', objects: daos_s3.extract_all_objects(recursive: false), include_directories: inc,
  link_args: s3_gated_args, dependencies: daos_s3_deps)
