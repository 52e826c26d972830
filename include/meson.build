# SPDX-License-Identifier: BSD-2-Clause-Patent
install_headers('daos.h', 'daos_api.h', 'daos_array.h', 'daos_changes.h', 'daos_cont.h', 'daos_damage.h', 'daos_errno.h',
  'daos_event.h', 'daos_fs.h', 'daos_fs_flags.h', 'daos_fs_quota.h', 'daos_fs_session.h', 'daos_fs_sys.h', 'daos_kv.h', 'daos_mgmt.h', 'daos_obj.h',
  'daos_fs_diff.h', 'daos_history.h', 'daos_obj_class.h', 'daos_pipeline.h', 'daos_pool.h',
  'daos_prop.h', 'daos_s3.h', 'daos_security.h', 'daos_task.h', 'daos_types.h', 'daos_uns.h', 'daos_version.h',
  'daos_undo.h', 'daos_creation.h', 'dfuse_ioctl.h')
install_headers('cart/api.h', 'cart/fields.h', 'cart/iv.h', 'cart/swim.h', 'cart/types.h', subdir: 'cart')
install_headers('gurt/atomic.h', 'gurt/common.h', 'gurt/debug.h', 'gurt/debug_setup.h', 'gurt/dlog.h',
  'gurt/fault_inject.h', 'gurt/hash.h', 'gurt/heap.h', 'gurt/list.h', 'gurt/slab.h',
  'gurt/telemetry_common.h', 'gurt/telemetry_consumer.h', 'gurt/types.h', subdir: 'gurt')
install_headers('daos/debug.h', 'daos/dfs_lib_int.h', 'daos/object.h', 'daos/tse.h', subdir: 'daos')
