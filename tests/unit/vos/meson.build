# SPDX-License-Identifier: BSD-2-Clause-Patent
vos_test_util = static_library('vos_test_util', 'vos_test_util.c', include_directories: inc,
  dependencies: [vos_dep, cmocka_dep])
few_pages = {'TEST_CACHE_BYTES': '49152'}
vos_timeline_test = executable('vos_timeline_test', 'vos_timeline_test.c', include_directories: inc, link_with: vos_test_util,
  dependencies: [vos_dep, cmocka_dep])
test('vos/timeline', vos_timeline_test, suite: 'vos', protocol: 'exitcode', timeout: 300)
test('vos/timeline_paged', vos_timeline_test, suite: 'vos', protocol: 'exitcode', timeout: 300, env: few_pages)
foreach name : ['paged', 'btree', 'evtree', 'model', 'ops', 'crash', 'dtx', 'power', 'prepare', 'mend', 'shelf', 'lend', 'draft', 'full',
  'surplus']
  exe = executable('test_vos_' + name, 'test_vos_' + name + '.c', include_directories: inc,
    link_with: vos_test_util, dependencies: [vos_dep, cmocka_dep], link_args: name == 'mend' ? ['-Wl,--wrap=bio_ram_readv'] : [],
    c_args: name == 'model' ? ['-O2'] : []) # the model computes much
  test('vos/' + name, exe, suite: 'vos', protocol: 'exitcode', timeout: 300)
  if name in ['model', 'ops', 'dtx', 'power', 'mend', 'draft']
    test('vos/' + name + '_paged', exe, suite: 'vos', protocol: 'exitcode', timeout: 300, env: few_pages)
  endif
endforeach
test('vos/excise', executable('test_vos_excise', 'test_vos_excise.c', include_directories: inc, link_with: vos_test_util,
  link_args: '-Wl,--wrap=bio_ram_readv', dependencies: [vos_dep, cmocka_dep]), suite: 'vos', protocol: 'exitcode', timeout: 300)
test('vos/grow', executable('vos_grow_test', 'vos_grow_test.c', include_directories: inc, link_with: vos_test_util,
  dependencies: [vos_dep, cmocka_dep]), suite: 'vos', protocol: 'exitcode', timeout: 600)
test('vos/burst', executable('vos_burst_test', 'vos_burst_test.c', include_directories: inc, link_with: vos_test_util,
  link_args: '-Wl,--wrap=umem_alloc', dependencies: [vos_dep, cmocka_dep]), suite: 'vos', protocol: 'exitcode', timeout: 300)
vos_changes_test = executable('vos_changes_test', 'vos_changes_test.c', include_directories: inc, link_with: vos_test_util,
  dependencies: [vos_dep, cmocka_dep])
test('vos/changes', vos_changes_test, suite: 'vos', protocol: 'exitcode', timeout: 300)
test('vos/changes_paged', vos_changes_test, suite: 'vos', protocol: 'exitcode', timeout: 300, env: few_pages)

# The model checker, also with bugs planted (option planted_bugs): both are programs of their own.
model_sources = files('model_alloc.c', 'model_read.c', 'model_ref.c', 'model_run.c', 'model_write.c', 'vos_model.c')
model_wraps = ['-Wl,--wrap=malloc', '-Wl,--wrap=calloc', '-Wl,--wrap=realloc', '-Wl,--wrap=umem_alloc',
  '-Wl,--wrap=umem_alloc_flags']
vos_model = executable('vos_model', model_sources, include_directories: inc, dependencies: vos_dep, link_args: model_wraps)
test('vos/model_seeds', vos_model, args: ['--seeds', '1..150'], suite: 'vos', protocol: 'exitcode', timeout: 300)
test('vos/model_seeds_paged', vos_model, args: ['--seeds', '1..60'], suite: 'vos', protocol: 'exitcode', timeout: 300,
  env: few_pages)
test('vos/model_more_seeds', vos_model, args: ['--seeds', '151..400'], suite: 'vos', protocol: 'exitcode', timeout: 300)
if get_option('planted_bugs')
  vos_bugs_lib = static_library('daos_vos_bugs', vos_sources, include_directories: inc, c_args: '-DVOS_PLANTED_BUGS',
    dependencies: [xxhash_dep, uuid_dep])
  vos_model_bugs = executable('vos_model_bugs', model_sources, include_directories: inc, c_args: '-DVOS_PLANTED_BUGS',
    link_with: vos_bugs_lib, link_args: model_wraps,
    dependencies: [umem_dep, bio_dep, ult_dep, base_dep, seal_dep, xxhash_dep, uuid_dep])
  test('vos/model_finds_bugs', find_program('vos_model_bugs.sh'), args: vos_model_bugs, suite: 'vos', protocol: 'exitcode',
    timeout: 300)
endif
