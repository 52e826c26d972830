# SPDX-License-Identifier: BSD-2-Clause-Patent
backup_sources = files('daos_backup_key.c', 'daos_backup_write.c', 'daos_copy_times.c', 'daos_delta.c', 'daos_export.c',
  'daos_follow_cmd.c', 'daos_follow_metrics.c', 'daos_import.c', 'daos_link.c', 'daos_promote_cmd.c', 'daos_receive_cmd.c',
  'daos_record.c', 'daos_salvage.c', 'daos_series.c', 'daos_standby.c', 'daos_workers.c',
  'daos_backup_number.c', 'daos_bucket.c', 'daos_copy_acl.c', 'daos_linked.c', 'daos_listing.c', 'daos_parity.c', 'daos_part.c',
  'daos_left_out.c', 'daos_verify_cmd.c')
backup_dep = declare_dependency(sources: backup_sources, dependencies: [sealer_dep, http_dep, expat_dep],
  compile_args: microhttpd_dep.found() ? ['-DHAS_MICROHTTPD'] : [])
executable('daos', 'daos_main.c', 'daos_pool_cmd.c', 'daos_cont_cmd.c', 'daos_cont_user.c',
  'daos_cont_prop_cmd.c', 'daos_moment.c', 'daos_undo_cmd.c',
  'daos_attr.c', 'daos_attr_cmd.c', 'daos_obj_copy.c', 'daos_object_cmd.c', 'daos_objects_cmd.c', 'daos_kv_cmd.c', 'daos_reach.c', 'daos_snap_cmd.c', 'daos_system_cmd.c',
  'daos_backup.c', 'daos_settings.c', 'daos_backup_cmd.c', 'daos_like.c', 'daos_restore.c', 'daos_store.c', 'daos_stream.c', 'daos_times.c',
  'daos_damage_cmd.c', '../../client/client_reader.c', '../../placement/pl_shape.c',
  'daos_history_text.c', 'daos_locked_versions.c', 'daos_rollback_cmd.c', 'daos_unfinished.c',
  'daos_autotest.c', 'daos_capture.c', 'daos_clients_cmd.c', 'daos_clone_cmd.c', 'daos_cont_use_cmd.c', 'daos_copy.c', 'daos_copy_cmd.c', 'daos_fault_cmd.c', 'daos_fs_cmd.c', 'daos_fs_table.c', 'daos_health_cmd.c', 'daos_mount_cmd.c', 'daos_place.c', 'daos_quota_cmd.c', 'daos_table.c', 'daos_target_cmd.c',
  'daos_diff_cmd.c', 'daos_path_text.c', 'daos_copy_s3.c',
  include_directories: inc, install: true, install_rpath: program_rpath,
  dependencies: [ctl_common_dep, libdaos_dep, base_dep, platform_dep, openssl_dep, curl_dep, backup_dep])
