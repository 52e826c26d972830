# SPDX-License-Identifier: BSD-2-Clause-Patent
# The driver needs only the pool service, so tests can run it without targets.
rebuild_svc_lib = static_library('daos_rebuild_svc', 'rebuild_forget.c', 'rebuild_plan.c', 'rebuild_ranks.c', 'rebuild_svc.c',
  include_directories: inc, pic: true, dependencies: [pool_dep])
rebuild_svc_dep = declare_dependency(link_with: rebuild_svc_lib, dependencies: [pool_dep])

rebuild_deps = [rebuild_svc_dep, object_dep, xxhash_dep]
rebuild_lib = static_library('daos_rebuild', 'rebuild_clean.c', 'rebuild_content.c', 'rebuild_digest.c', 'rebuild_job.c', 'rebuild_kept.c',
  'rebuild_keys.c', 'rebuild_lost.c', 'rebuild_module.c', 'rebuild_object.c', 'rebuild_offer.c', 'rebuild_pull.c', 'rebuild_round.c',
  'rebuild_scan.c', 'rebuild_salvage.c', 'rebuild_values.c', 'rebuild_work.c', include_directories: inc, pic: true, dependencies: rebuild_deps)
rebuild_dep = declare_dependency(link_with: rebuild_lib, dependencies: rebuild_deps)

# The module daos_engine loads: own objects only, all else is in the engine, or in the modules below.
rebuild_srv = shared_library('daos_srv_rebuild',
  objects: [rebuild_lib.extract_all_objects(recursive: false), rebuild_svc_lib.extract_all_objects(recursive: false)],
  dependencies: [uuid_dep, xxhash_dep], link_with: [object_srv, dtx_srv, container_srv, pool_srv],
  override_options: ['b_lundef=false'], install: true, install_dir: get_option('libdir') / 'daos_srv', install_rpath: '$ORIGIN')
