# SPDX-License-Identifier: BSD-2-Clause-Patent
dfuse_sources = files(
  'dfuse_args.c', 'dfuse_cont.c', 'dfuse_groups.c', 'dfuse_handles.c', 'dfuse_inode.c', 'dfuse_itable.c', 'dfuse_marks.c',
  'dfuse_moment.c', 'dfuse_quota.c', 'dfuse_reopen.c', 'dfuse_rollback.c', 'dfuse_snap.c', 'dfuse_squash.c', 'dfuse_stale.c',
  'dfuse_top.c', 'dfuse_wal.c',
  'cache/dfuse_behind.c', 'cache/dfuse_caching.c', 'cache/dfuse_direct.c', 'cache/dfuse_leases.c', 'cache/dfuse_pages.c',
  'cache/dfuse_prefetch.c', 'cache/dfuse_prune.c', 'cache/dfuse_syncfs.c', 'cache/dfuse_unsaved.c', 'cache/dfuse_writeback.c',
  'kernel/dfuse_early.c', 'kernel/dfuse_gate.c', 'kernel/dfuse_guard.c', 'kernel/dfuse_interrupt.c', 'kernel/dfuse_io.c',
  'kernel/dfuse_loop.c', 'kernel/dfuse_ring.c', 'kernel/dfuse_session.c',
  'ops/dfuse_acl.c', 'ops/dfuse_copy.c', 'ops/dfuse_dirs.c', 'ops/dfuse_export.c', 'ops/dfuse_files.c', 'ops/dfuse_ioctl.c',
  'ops/dfuse_locks.c', 'ops/dfuse_names.c', 'ops/dfuse_permit.c', 'ops/dfuse_readdir.c', 'ops/dfuse_space.c',
  'ops/dfuse_subdirs.c', 'ops/dfuse_tmpfile.c', 'ops/dfuse_xattrs.c',
  'readlease/readlease_cache.c', 'readlease/readlease_kernel.c', 'readlease/readlease_names.c', 'readlease/readlease_pages.c',
  'readlease/readlease_loans.c', 'readlease/readlease_sessions.c',
  'restart/restart_abandon.c', 'restart/restart_dirty.c', 'restart/restart_intents.c', 'restart/restart_requests.c', 'restart/restart_resume.c',
  'restart/restart_save.c', 'restart/restart_state.c', 'restart/restart_supervisor.c', 'restart/restart_upgrade.c')

# For tests: all but main(), on libraries that hold everything themselves.
dfuse_lib = static_library('daos_dfuse', dfuse_sources, include_directories: inc,
  dependencies: [fuse_dep, uring_dep, uuid_dep])
dfuse_dep = declare_dependency(link_with: dfuse_lib, dependencies: [dfs_dep, fuse_dep, uring_dep, uuid_dep])

if client_ready # it uses more than the public interface, so it has its own copy of what is below
  dfuse = executable('dfuse', 'dfuse_main.c', include_directories: inc, dependencies: dfuse_dep, install: true)
  install_symlink('ufuse', pointing_to: 'dfuse', install_dir: get_option('bindir')) # another name that scripts use
endif
