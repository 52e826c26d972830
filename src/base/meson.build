# SPDX-License-Identifier: BSD-2-Clause-Patent
base_lib = static_library('daos_base', 'address.c', 'arena.c', 'assert.c', 'binheap.c', 'crc32c.c', 'descriptors.c',
  'errno_map.c', 'fault.c', 'file.c', 'handle.c', 'hash.c', 'hlc.c', 'invariants.c', 'iov.c', 'log.c', 'planted.c',
  'prop_codec.c',
  'prop_list.c', 'prop_table.c', 'prop_text.c', 'rank_list.c', 'telemetry.c', 'telemetry_own.c', 'telemetry_read.c',
  'calendar.c', 'moment.c', 'release.c', 'text_parse.c', 'uuid_text.c', 'version.c',
  include_directories: inc, pic: true, dependencies: [threads_dep, isal_dep, xxhash_dep, m_dep])
base_dep = declare_dependency(link_with: base_lib, dependencies: [threads_dep, isal_dep, xxhash_dep, m_dep])
