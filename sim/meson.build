# SPDX-License-Identifier: BSD-2-Clause-Patent
# Built instead of everything above the services with -Dsim=true: scripts/sim does that in a directory of its own.
sim_commit_h = vcs_tag(command: ['git', 'describe', '--always', '--dirty'], input: 'sim_commit.h.in', output: 'sim_commit.h',
  replace_string: '@COMMIT@', fallback: 'unknown')
daos_sim = executable('daos_sim', sim_commit_h, 'sim_bugs.c', 'sim_cli.c', 'sim_client.c', 'sim_control.c', 'sim_cores.c', 'sim_crowd.c', 'sim_director.c',
  'sim_engine.c', 'sim_equal.c', 'sim_fault.c', 'sim_handles.c', 'sim_history.c', 'sim_limits.c', 'sim_load.c', 'sim_lose.c',
  'sim_main.c', 'sim_pools.c', 'sim_raft.c', 'sim_scale.c',
  'sim_scale_tree.c', 'sim_seal.c', 'sim_serial.c', 'sim_work.c',
  'sim_work_array.c', 'sim_work_bank.c', 'sim_work_files.c', 'sim_work_full.c', 'sim_work_keys.c',
  'sim_work_leases.c', 'sim_work_life.c', 'sim_work_map.c', 'sim_work_stripes.c', 'sim_world.c', 'sim_years.c',
  'sim_mount.c', 'sim_tasks.c', 'sim_tree_model.c', 'sim_work_cached.c', 'sim_work_sessions.c', 'sim_work_tree.c', 'sim_work_turns.c',
  'sim_arbiter.c', files('../src/control/server/pools/server_arbiter.c', '../src/control/server/sysdb/ms_db.c',
    '../src/control/server/sysdb/ms_codec.c'),
  'sim_census.c', 'sim_count_files.c', 'sim_counts.c', 'sim_disaster.c', 'sim_events.c', 'sim_hosts.c', 'sim_judge.c', 'sim_values.c',
  'sim_stories.c',
  'sim_work_past.c', 'sim_members.c', '../src/control/server/members/server_members.c',
  'sim_clocks.c', '../src/control/server/host/clock_vote.c',
  'sim_io500.c', 'sim_rot.c', 'sim_tally.c',
  'sim_partial.c',
  include_directories: inc, link_args: [sim_wraps, '-Wl,--wrap=dc_req_create,--wrap=engine_devs_find',
    '-Wl,--wrap=vos_dtx_end,--wrap=pl_obj_layout,--wrap=pl_dims,--wrap=pl_first_draw_of'],
  dependencies: [engine_dep, rdb_dep, rsvc_dep, mgmt_dep, pool_dep, container_dep, rebuild_dep, client_dep, dfs_dep,
    boost_context_dep, jansson_dep])
