# SPDX-License-Identifier: BSD-2-Clause-Patent
bio_sources = get_option('sim') ? ['bio_sim.c'] : ['bio_ram.c', 'bio_uring.c']
bio_lib = static_library('daos_bio', 'bio_alone.c', 'bio_buf.c', 'bio_cache.c', 'bio_dev.c', 'bio_file.c', 'bio_huge.c', 'bio_io.c', 'bio_reg.c', 'bio_super.c',
  'bio_group.c', 'bio_table.c', 'bio_thread.c', 'vea.c', bio_sources,
  include_directories: inc, pic: true, dependencies: [uring_dep, threads_dep])
bio_dep = declare_dependency(link_with: bio_lib, dependencies: [ult_dep, platform_dep, base_dep, uring_dep])
