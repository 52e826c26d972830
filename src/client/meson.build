# SPDX-License-Identifier: BSD-2-Clause-Patent
client_deps = [base_dep, platform_dep, ult_dep, tse_dep, cart_dep, dc_dep, security_dep, placement_dep, uuid_dep]
client_whole = [base_lib, platform_lib, ult_lib, tse_lib, security_lib, placement_lib, dc_lib]
client_parts = ['pool_client_dep', 'container_client_dep', 'object_client_dep']
client_ready = true
foreach part : client_parts
  if is_variable(part)
    client_deps += get_variable(part)
  else
    client_ready = false
  endif
endforeach

client_lib = static_library('daos_client', 'client_abi.c', 'client_api.c', 'client_array.c', 'client_array_append.c',
  'client_array_io.c', 'client_array_map.c', 'client_array_plan.c', 'client_array_size.c', 'client_changes.c', 'client_unreadable.c',
  'client_reader.c', 'client_cont.c', 'client_filter.c', 'client_init.c',
  'client_creation.c', 'client_history.c', 'client_time.c',
  'client_kv.c', 'client_layout.c', 'client_mgmt.c', 'client_oit.c', 'client_oit_make.c', 'client_perms.c', 'client_pipe.c', 'client_pipe_local.c', 'client_task.c', 'client_verify.c',
  'client_array_tail.c', 'client_walk.c', include_directories: inc, pic: true, dependencies: client_deps)
client_dep = declare_dependency(link_with: client_lib, dependencies: client_deps)

# libdaos.so holds libdfs, too, so it is made there; programs that use a build directory look for it here.
if client_ready
  foreach name : ['libdaos.so', 'libdaos.so.2']
    custom_target(name + ' link', output: name, command: ['ln', '-sfn', '../dfs/libdaos.so.2', '@OUTPUT@'],
      build_by_default: true)
  endforeach
endif
