# SPDX-License-Identifier: BSD-2-Clause-Patent
# The programs of the control plane use the probe, also in a build without the server.
bio_probe_lib = static_library('daos_bio_probe', 'bio_description.c', 'bio_probe.c', include_directories: inc, pic: true,
  dependencies: blkid_dep)
blkid_link_dep = blkid_dep.partial_dependency(link_args: true, links: true)
bio_probe_dep = declare_dependency(link_with: bio_probe_lib, dependencies: [base_dep, blkid_link_dep])
if not has_server
  subdir_done()
endif

bio_sources = get_option('sim') ? ['bio_sim.c'] : ['bio_ram.c', 'bio_uring.c']
bio_lib = static_library('daos_bio', 'bio_alone.c', 'bio_buf.c', 'bio_cache.c', 'bio_dev.c', 'bio_fault.c', 'bio_file.c',
  'bio_group.c', 'bio_huge.c', 'bio_io.c', 'bio_reg.c', 'bio_super.c', 'bio_table.c', 'bio_thread.c', 'bio_timeout.c', 'vea.c',
  'bio_abandon.c', 'bio_scrub.c', 'bio_successor.c', bio_sources,
  include_directories: inc, pic: true, dependencies: [uring_dep, threads_dep])
bio_dep = declare_dependency(link_with: bio_lib, dependencies: [bio_probe_dep, ult_dep, platform_dep, base_dep, uring_dep])
