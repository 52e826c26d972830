# SPDX-License-Identifier: BSD-2-Clause-Patent
project('daos', 'c',
  version: '2.8.0+4',
  license: 'BSD-2-Clause-Patent',
  meson_version: '>=1.0.0',
  # gnu2x is C23 with GNU extensions. Debian 12's meson lacks the name gnu23.
  default_options: ['c_std=gnu2x', 'warning_level=2', 'werror=true', 'buildtype=debugoptimized',
                    'b_ndebug=false'])

cc = meson.get_compiler('c')
compiler_minimum = {'gcc': '16', 'clang': '22'}
if cc.get_id() not in compiler_minimum or cc.version().version_compare('<' + compiler_minimum[cc.get_id()])
  error('DAOS needs GCC 16 or clang 22, or a later release, but the compiler is @0@ @1@. `make` installs and chooses one, or name it in CC.'.format(
    cc.get_id(), cc.version()))
endif
fs = import('fs')
add_project_arguments(cc.get_supported_arguments([
  '-D_GNU_SOURCE', '-fno-omit-frame-pointer', '-fno-strict-aliasing', '-Wno-missing-field-initializers',
  '-Wstrict-prototypes', '-Wmissing-prototypes', '-Wundef', '-Wno-sign-compare', '-Wno-unused-parameter',
  '-Wvla', '-Wno-format-truncation']), language: 'c')
# Without this, GCC leaves old bytes in padding and behind the first member of a union, even after `= {0}`.
# Such structures go to disks and peers, and are hashed and compared as bytes. clang clears them by default.
add_project_arguments(cc.get_id() == 'gcc' ? ['-fzero-init-padding-bits=all'] : [], language: 'c')
# Object files do not name the checkout, so that ccache can give them to other checkouts too.
add_project_arguments('-fdebug-prefix-map=' + meson.current_build_dir() + '=build', language: 'c')
# Nothing replaces our functions when they are loaded, so the compiler may inline those of one file into each other.
add_project_arguments(cc.get_supported_arguments('-fno-semantic-interposition'), language: 'c')

if get_option('buildtype') == 'debugoptimized' and not get_option('debug_variables')
  add_project_arguments('-g1', language: 'c')
endif

# A build with a sanitizer compiles much faster without optimization. So only the libraries in which tests spend most time get it.
hot_args = get_option('b_sanitize') != 'none' and get_option('optimization') == '0' ? ['-O1'] : []

if get_option('sim')
  add_project_arguments('-DPLATFORM_SIM', language: 'c')
  if get_option('planted_bugs')
    add_project_arguments('-DD_PLANTED_BUGS', language: 'c')
  endif
endif

inc = include_directories('include', 'src')
has_server = get_option('server')
has_tests = get_option('tests') and has_server
# Installed programs find the libraries beside them, under whatever prefix.
program_rpath = '$ORIGIN/..' / get_option('libdir')

# The minimum versions are those of Debian 12, the oldest that the tests cover.
threads_dep = dependency('threads')
dl_dep = cc.find_library('dl', required: false)
m_dep = cc.find_library('m', required: false)
uuid_dep = dependency('uuid', version: '>=2.38')
fabric_dep = dependency('libfabric', version: '>=1.17')
# The product loads libfabric at its first use: src/na/na_ofi_lib.h says why.
fabric_headers_dep = fabric_dep.partial_dependency(compile_args: true, includes: true)
uring_dep = dependency('liburing', version: '>=2.3')
blkid_dep = dependency('blkid', version: '>=2.38')
isal_dep = dependency('libisal', version: '>=2.30')
protobuf_c_dep = dependency('libprotobuf-c', version: '>=1.4')
protoc_c = find_program('protoc-c')
microhttpd_dep = dependency('libmicrohttpd', version: '>=0.9.75', required: has_server)
curl_dep = dependency('libcurl', version: '>=7.88')
expat_dep = dependency('expat', version: '>=2.5')
jansson_dep = dependency('jansson', version: '>=2.14')
openssl_dep = dependency('openssl', version: '>=3.0')
gnutls_dep = dependency('gnutls', version: '>=3.7', required: has_server)
cyaml_dep = [dependency('libcyaml', version: '>=1.3'), dependency('yaml-0.1', version: '>=0.2')]
fuse_dep = dependency('fuse3', version: '>=3.14')
xxhash_dep = dependency('libxxhash', version: '>=0.8')
long_test = 1 # This priority starts a test first, so that it does not run alone at the end.
# Tests are most of the lines to compile, and little of the time to run, so they are compiled with less optimization.
# Linking 200 test programs is a fifth of the build, and gold does it four times as fast. The product uses the default linker.
use_gold = not meson.is_cross_build() and not get_option('fuzz') and not get_option('sim') and cc.get_linker_id() != 'ld.lld'
test_link_args = use_gold ? cc.get_supported_link_arguments('-fuse-ld=gold') : []
cmocka_dep = declare_dependency(dependencies: dependency('cmocka', required: has_tests or get_option('sim')),
  compile_args: get_option('sim') ? [] : ['-O0', '-g1'], link_args: test_link_args)
# On x86-64, src/ult switches stacks by itself. Other processors need a function that newer releases of Boost hide.
needs_boost = host_machine.cpu_family() != 'x86_64'
boost_context_dep = cc.find_library('boost_context', required: needs_boost)
has_fcontext = boost_context_dep.found() and cc.has_function('jump_fcontext', dependencies: boost_context_dep)
assert(has_fcontext or not needs_boost, 'libboost_context does not export jump_fcontext: use Boost 1.86 or older')

# Layers, lowest first: a folder may use only what stands before it (scripts/check-layers).
folders = ['base', 'platform', 'ult', 'tse', 'na', 'bio', 'security', 'seal', 'placement', 'cart', 'umem',
  'drpc', 'vos', 'engine', 'raft', 'rdb', 'rsvc', 'dc', 'mgmt', 'pool', 'container', 'dtx', 'object', 'rebuild',
  'client', 'compat', 'dfs', 'dfuse', 'intercept', 'cli', 'http', 'control', 'embed', 'pydaos', 's3', 'console', 'tools']
# The other folders of an engine have a server's part after the client's.
server_folders = ['umem', 'vos', 'engine', 'raft', 'rdb', 'rsvc', 'dtx', 'rebuild', 'embed']
foreach folder : folders
  skip = get_option('sim') and folder in ['pydaos', 'dfuse', 'cli', 'http', 'control', 'embed', 's3', 'console', 'tools']
  skip = skip or (not has_server and folder in server_folders)
  if not skip and fs.exists('src' / folder / 'meson.build')
    subdir('src' / folder)
  endif
endforeach
if get_option('sim')
  subdir('sim')
  subdir_done()
endif
add_test_setup('default', env: ['DAOS_CHECK_INVARIANTS=1'], is_default: true)
foreach folder : has_tests ? folders : []
  if fs.exists('tests/unit' / folder / 'meson.build')
    subdir('tests/unit' / folder)
  endif
endforeach
foreach top : (has_tests ? ['tests/fuzz', 'tests/run', 'tests/system', 'bench'] : []) + ['include', 'docs/man', 'utils']
  if fs.exists(top / 'meson.build')
    subdir(top)
  endif
endforeach

# Programs side by side in bin/, as they are installed: so that they find each other, and scripts find them.
run_command('mkdir', '-p', meson.current_build_dir() / 'bin', check: true)
foreach program : ['src/rsvc/daos_engine', 'src/control/server/daos_server', 'src/control/agent/daos_agent',
    'src/control/dmg/dmg', 'src/control/daos/daos', 'src/dfuse/dfuse', 'src/s3/daos_s3', 'src/console/daos_console',
    'src/tools/ddb', 'src/tools/self_test', 'src/tools/cart_ctl', 'src/tools/obj_ctl',
    'src/tools/daos_metrics', 'src/tools/daos_perf', 'src/tools/daos_racer']
  run_command('ln', '-sfn', '../' + program, meson.current_build_dir() / 'bin', check: true)
endforeach
run_command('ln', '-sfn', 'dfuse', meson.current_build_dir() / 'bin/ufuse', check: true)
