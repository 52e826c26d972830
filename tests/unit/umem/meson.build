# SPDX-License-Identifier: BSD-2-Clause-Patent
foreach name : ['heap', 'redo', 'durable', 'damage', 'data', 'parity', 'scrub', 'cache']
  exe = executable('test_umem_' + name, 'test_' + name + '.c', include_directories: inc,
    link_args: name == 'parity' ? ['-Wl,--wrap=bio_ram_readv'] : [], dependencies: [umem_dep, base_dep, cmocka_dep])
  test('umem/' + name, exe, suite: 'umem', protocol: 'exitcode', timeout: 300)
  if name in ['durable', 'damage', 'data', 'parity', 'scrub']
    test('umem/' + name + '_paged', exe, suite: 'umem', protocol: 'exitcode', timeout: 300,
      env: {'TEST_CACHE_BYTES': name == 'data' ? '4096' : '49152', 'UMEM_SEEDS': '60', 'UMEM_SPARSE': '4'})
  endif
endforeach
# Every bit: `make soak`; here a sample.
umem_damage_all = executable('umem_damage_all', 'umem_damage_all.c', include_directories: inc,
  dependencies: [umem_dep, base_dep, cmocka_dep])
test('umem/damage_all', umem_damage_all, args: '151', suite: 'umem', protocol: 'exitcode', timeout: 300)
test('umem/damage_all_paged', umem_damage_all, args: '601', suite: 'umem', protocol: 'exitcode', timeout: 300,
  env: {'TEST_CACHE_BYTES': '49152'})
