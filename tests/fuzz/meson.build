# SPDX-License-Identifier: BSD-2-Clause-Patent
# Each target is linked with a main() that replays its corpus, or with libFuzzer (scripts/fuzz).
fuzz_targets = {
  'cart_decode': [[], [cart_dep]],
  'cart_rpc': [[], [cart_dep]],
  'na_handshake': [[], [na_dep]],
  'na_key_file': [[], [na_dep]],
  'na_link': [[], [na_dep]],
  'na_tcp_stream': [[], [na_dep]],
  'device_input': [[], [engine_dep]],
  'disk_description': [[], [server_dep]],
  'drpc_decode': [[], [drpc_dep]],
  'replica_set': [files('../../src/control/server/sysdb/server_replica_set.c', '../../src/control/server/sysdb/server_file.c'), [ctl_common_dep]],
  'system_db': [files('../../src/control/server/sysdb/ms_codec.c'), [ctl_common_dep]],
  'cli_words': [[], [ctl_common_dep]],
  'typed_values': [files('../../src/placement/pl_shape.c'), [base_dep]],
  'pool_calendar': [[], [base_dep]],
  'admin_lists': [[], [ctl_common_dep, security_dep]],
  'backup_records': [files('../../src/control/daos/daos_link.c', '../../src/control/daos/daos_record.c'), [ctl_common_dep]],
  'backup_files': [files('../../src/control/daos/daos_listing.c', '../../src/control/daos/daos_parity.c'), [ctl_common_dep, expat_dep]],
  'join_token': [[], [ctl_common_dep]],
  'metrics_text': [[], [ctl_common_dep]],
  'yaml_config': [files('../../src/control/server/server_config.c', '../../src/control/server/server_fabric.c'), [ctl_common_dep, na_dep]],
  'rpc_bodies': [[], [rdb_dep, cont_rpc_dep, mgmt_rpc_dep, object_wire_dep, rebuild_dep]],
  'state_decode': [[], [dfs_dep, rsvc_dep, placement_dep, security_dep]],
  'handle_decode': [[], [client_test_deps, cont_rpc_dep, declare_dependency(link_with: [client_fake_lib, dfs_lib],
    include_directories: include_directories('../unit/client'))]],
}
if is_variable('s3_text_dep')
  fuzz_targets += {'s3_data': [[], [s3_text_dep]]}
  fuzz_targets += {'s3_input': [[], [s3_text_dep]]}
  fuzz_targets += {'s3_key': [[], [s3_text_dep]]}
  fuzz_targets += {'s3_access': [[], [s3_text_dep]]}
endif
fuzz_links = get_option('fuzz') ? ['-fsanitize=fuzzer'] : []
foreach name, of : fuzz_targets
  exe = executable(name, [name + '.c', 'fuzz_replay.c', of[0]], include_directories: inc, dependencies: of[1],
    c_args: get_option('fuzz') ? ['-DFUZZ_LIBFUZZER'] : [], link_args: fuzz_links, build_by_default: not get_option('fuzz'))
  test('fuzz/' + name, exe, args: [meson.current_source_dir() / 'corpus' / name], suite: 'fuzz', protocol: 'exitcode',
    timeout: 240)
endforeach
