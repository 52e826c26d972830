# SPDX-License-Identifier: BSD-2-Clause-Patent
if get_option('sim')
  subdir_done()
endif

# The client, which is loaded when it is needed. It shows one symbol.
shared_library('daos_il', 'il_store.c', name_suffix: 'so.2', include_directories: inc, dependencies: dfs_dep,
  gnu_symbol_visibility: 'hidden', link_args: '-Wl,--exclude-libs,ALL', install: true)

# What is loaded into every program needs the C library alone.
intercept_sources = files('il_client.c', 'il_descriptors.c', 'il_file.c', 'il_io.c', 'il_memory.c', 'il_options.c', 'il_report.c')
intercept_sources += files('il_marks.c', 'ioil_posix.c', 'ioil_stdio.c', '../base/invariants.c')
foreach name, more : {'ioil': [], 'pil4dfs': files('il_dir.c', 'il_names.c', 'pil4dfs_stat.c')}
  shared_library(name, intercept_sources, more, c_args: '-DIL_LIBRARY="lib@0@"'.format(name), soversion: '2', include_directories: inc,
    dependencies: [threads_dep, dl_dep], gnu_symbol_visibility: 'hidden', build_rpath: '$ORIGIN', install_rpath: '$ORIGIN', install: true)
endforeach
