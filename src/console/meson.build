# SPDX-License-Identifier: BSD-2-Clause-Patent
if not has_server or not client_ready
  subdir_done()
endif
pages = files('web/access.js', 'web/admin.js', 'web/api.js', 'web/app.js', 'web/chart.js', 'web/cont.js', 'web/dialog.js', 'web/dom.js',
  'web/files.js', 'web/hosts.js', 'web/layout.js', 'web/icon.svg', 'web/index.html', 'web/overview.js', 'web/pool.js', 'web/quotas.js',
  'web/past.js', 'web/snapshots.js', 'web/status.js', 'web/style.css')
console_assets = custom_target('console_assets.c', output: 'console_assets.c', input: ['console_assets.py', pages],
  command: [find_program('python3'), '@INPUT0@', '@OUTPUT@', pages])
# It is a client for each user, so it has its own copy of what is below the public interface.
console_deps = [dfs_dep, ctl_common_dep, ctl_cred_dep, ctl_peer_dep, http_dep]
console_exe = executable('daos_console', console_assets,
  'console_access.c', 'console_admin.c', 'console_call.c', 'console_client.c', 'console_cont.c',
  'console_file.c', 'console_http.c', 'console_load.c', 'console_main.c', 'console_metrics.c', 'console_open.c', 'console_ops.c', 'console_path.c',
  'console_quota.c', 'console_s3.c', 'console_session.c', 'console_snap.c', 'console_undo.c',
  include_directories: inc, install: true, dependencies: console_deps)
