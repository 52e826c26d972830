# SPDX-License-Identifier: BSD-2-Clause-Patent
dfuse_sources = files('dfuse_args.c', 'dfuse_caching.c', 'dfuse_cont.c', 'dfuse_dirs.c', 'dfuse_files.c', 'dfuse_handles.c',
  'dfuse_inode.c', 'dfuse_interrupt.c', 'dfuse_io.c', 'dfuse_ioctl.c', 'dfuse_itable.c', 'dfuse_loop.c', 'dfuse_names.c', 'dfuse_pages.c', 'dfuse_quota.c', 'dfuse_session.c',
  'dfuse_moment.c', 'dfuse_snap.c', 'dfuse_space.c', 'dfuse_xattrs.c')
dfuse_sources += files('dfuse_acl.c', 'dfuse_copy.c', 'dfuse_export.c', 'dfuse_groups.c', 'dfuse_leases.c',
  'dfuse_locks.c', 'dfuse_marks.c', 'dfuse_ring.c', 'dfuse_subdirs.c', 'dfuse_tmpfile.c')
dfuse_sources += files('dfuse_behind.c', 'dfuse_direct.c', 'dfuse_gate.c', 'dfuse_prefetch.c', 'dfuse_readdir.c', 'dfuse_stale.c',
  'dfuse_permit.c', 'dfuse_prune.c', 'dfuse_reopen.c', 'dfuse_rollback.c', 'dfuse_wal.c', 'dfuse_writeback.c')
dfuse_sources += files('dfuse_early.c', 'dfuse_guard.c', 'dfuse_squash.c', 'dfuse_top.c', 'dfuse_unsaved.c')
dfuse_sources += files('restart/restart_intents.c', 'restart/restart_requests.c', 'restart/restart_resume.c', 'restart/restart_save.c',
  'restart/restart_dirty.c', 'restart/restart_state.c', 'restart/restart_supervisor.c', 'restart/restart_upgrade.c')
dfuse_sources += files('readlease/readlease_cache.c', 'readlease/readlease_kernel.c', 'readlease/readlease_names.c',
  'readlease/readlease_pages.c', 'readlease/readlease_sessions.c')

# For tests: all but main(), on libraries that hold everything themselves.
dfuse_lib = static_library('daos_dfuse', dfuse_sources, include_directories: inc,
  dependencies: [fuse_dep, uring_dep, uuid_dep])
dfuse_dep = declare_dependency(link_with: dfuse_lib, dependencies: [dfs_dep, fuse_dep, uring_dep, uuid_dep])

if client_ready # it uses more than the public interface, so it has its own copy of what is below
  dfuse = executable('dfuse', 'dfuse_main.c', include_directories: inc, dependencies: dfuse_dep, install: true)
  install_symlink('ufuse', pointing_to: 'dfuse', install_dir: get_option('bindir')) # another name that scripts use
endif
