# SPDX-License-Identifier: BSD-2-Clause-Patent
has_xxh3_dispatch = cc.has_function('XXH3_64bits_dispatch', prefix: '#include <xxh_x86dispatch.h>', dependencies: xxhash_dep)
umem_lib = static_library('daos_umem', 'umem.c', 'umem_cache.c', 'umem_carry.c', 'umem_check.c', 'umem_ckpt.c', 'umem_guest.c', 'umem_defer.c',
  'umem_header.c', 'umem_heap.c', 'umem_heap_load.c', 'umem_log.c', 'umem_open.c', 'umem_page.c', 'umem_read.c', 'umem_redo.c',
  'umem_batch.c', 'umem_loss.c', 'umem_replay.c', 'umem_grow.c', 'umem_parity.c', 'umem_scrub.c', 'umem_stripe.c', 'umem_table.c', 'umem_tray.c', 'umem_tx.c',
  include_directories: inc, c_args: hot_args + (has_xxh3_dispatch ? ['-DHAVE_XXH3_DISPATCH'] : []), pic: true, dependencies: xxhash_dep)
umem_dep = declare_dependency(link_with: umem_lib, dependencies: [bio_dep, ult_dep, platform_dep, base_dep])
