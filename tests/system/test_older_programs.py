# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Programs that were written for an earlier release, or that load the libraries of public DAOS by name, work unchanged."""
import pathlib, sys
import pytest
import cluster
from cluster import Cluster
from test_install import examples as OUTPUTS

LIBRARIES = cluster.build / 'src/dfs'
ARCHIVES = cluster.top / 'tests/api/examples'


class WithOlderEngine(Cluster):
    def server_config(self, i):
        return super().server_config(i).replace('  storage:', '  env_vars: [DAOS_COMPAT=3480b63]\n  storage:')


@cluster.shared
def system() -> Cluster:
    c = WithOlderEngine(targets=1)
    c.up()
    c.pool()
    return c


def examples_of_all_releases(c: Cluster) -> dict[bytes, pathlib.Path]:
    """Each distinct program once. save_file.c is left out, because it shows an internal interface."""
    found = {}
    for line in (cluster.top / 'tests/formats/release').read_text().splitlines():
        folder = c.dir / line[:7]
        folder.mkdir()
        c.run('tar', '-x', '-f', ARCHIVES / f'{folder.name}.tar.zst', '-C', folder, check=True)
        headers = b''.join(path.read_bytes() for path in sorted(folder.glob('examples/*.h')))
        for source in sorted(folder.glob('examples/*.c')):
            text = source.read_bytes()
            if source.name != 'save_file.c':
                found[text + (headers if b'#include "' in text else b'')] = source
    return found


def compiled(c: Cluster, source: pathlib.Path, folder: pathlib.Path, *libraries: str) -> pathlib.Path:
    program = source.with_suffix('')
    c.run('gcc', '-Wall', '-Werror', f'-I{cluster.top}/include', source, '-o', program, f'-L{folder}', f'-Wl,-rpath,{folder}',
          *libraries, '-luuid', check=True)
    return program


@pytest.mark.quick
def test_the_examples_of_each_release_compile_and_run():
    c = system()
    sources = examples_of_all_releases(c).values()
    assert {source.stem for source in sources} == {*OUTPUTS, 'embedded'}
    for nr, source in enumerate(sources):
        if source.stem == 'embedded':
            program = compiled(c, source, cluster.build / 'src/embed', '-ldaos_embed')
            assert c.run(program, c.dir / f'store{nr}', check=True).out == 'run 1\n'
        else:
            c.cont('tank', f'example{nr}')
            program = compiled(c, source, LIBRARIES, '-ldaos', '-ldfs')
            assert c.run(program, 'tank', f'example{nr}', check=True).out == OUTPUTS[source.stem], source


# It uses the file names and the symbol names of public DAOS, without the renaming that its headers do.
BINDING = '''
import ctypes, sys, uuid
from ctypes import byref, c_int, c_uint64, c_void_p
daos, dfs, duns, ds3 = (ctypes.CDLL(f'{sys.argv[1]}/{name}') for name in ('libdaos.so.2', 'libdfs.so', 'libduns.so', 'libds3.so'))
assert duns.duns_resolve_path and ds3.ds3_connect
version = [c_int() for _ in range(3)]
assert daos.daos_version_get(*map(byref, version)) == 0 and [v.value for v in version] == [2, 8, 0]
assert daos.daos_version_get(None, None, None) == -1003

READ_WRITE, KV_HASHED = 2, 8
pool, cont, fs, made, oid = c_uint64(), c_uint64(), c_void_p(), ctypes.create_string_buffer(16), (c_uint64 * 2)(1, 0)
assert daos.daos_init() == 0
assert daos.daos_pool_connect(b'tank', None, READ_WRITE, byref(pool), None, None) == 0
assert daos.daos_cont_create(pool, made, None, None) == 0
name = str(uuid.UUID(bytes=made.raw)).encode()
assert daos.daos_cont_open(pool, name, READ_WRITE, byref(cont), None, None) == 0
assert daos.daos_obj_generate_oid(cont, oid, KV_HASHED, 0, 0, 0) == 0 and oid[1] >> 56 == KV_HASHED
assert daos.daos_tx_local2global(c_uint64(), None) == -1010
assert daos.daos_cont_close(cont, None) == 0
assert daos.daos_cont_destroy(pool, name, 0, None) == 0
assert daos.daos_cont_open(pool, name, READ_WRITE, byref(cont), None, None) == -1005

assert daos.daos_cont_open(pool, b'bound', READ_WRITE, byref(cont), None, None) == 0
assert dfs.dfs_mount(pool, cont, READ_WRITE, byref(fs)) == 0  # a handle of one library is valid in the others
assert dfs.dfs_mkdir(fs, None, b'made', 0o755, 0) == 0
assert dfs.dfs_umount(fs) == 0 and daos.daos_cont_close(cont, None) == 0
assert daos.daos_pool_disconnect(pool, None) == 0 and daos.daos_fini() == 0
'''


@pytest.mark.quick
def test_a_binding_finds_the_names_of_public_daos():
    c = system()
    c.cont('tank', 'bound')
    c.run(sys.executable, '-c', BINDING, LIBRARIES, check=True)


# It declares the functions as the headers of public DAOS do, so it asks the loader for their plain names.
PUBLIC_BINARY = '''
typedef struct { unsigned *ranks, nr; } list_t;
list_t *d_rank_list_alloc(unsigned nr);
int d_rank_list_dup(list_t **dst, const list_t *src), d_rank_list_del(list_t *list, unsigned rank);
_Bool d_rank_list_find(list_t *list, unsigned rank, int *idx);
int main(void)
{
    list_t *copy;
    int at;
    return d_rank_list_dup(&copy, d_rank_list_alloc(3)) || d_rank_list_del(copy, 0) || !d_rank_list_find(copy, 2, &at) || at != 1;
}
'''


@pytest.mark.quick
def test_a_binary_for_public_daos_finds_its_libraries():
    c = system()
    source = c.dir / 'public.c'
    source.write_text(PUBLIC_BINARY)
    names = ['libgurt.so.4', 'libcart.so.4', 'libgurt.so.2', 'libdaos.so.2']
    program = compiled(c, source, LIBRARIES, '-Wl,--no-as-needed', *(f'-l:{name}' for name in names))
    needed = c.run('readelf', '-d', program, check=True).out
    assert all(f'[{name}]' in needed for name in names)
    c.run(program, check=True)


def test_commands_act_as_in_the_release_that_the_variable_names():
    c = system()
    old = {'DAOS_COMPAT': '3480b63'}
    c.daos('container', 'create', 'tank', 'old', '--type', 'POSIX', env=old, check=True)
    c.daos('container', 'set-attr', 'tank', 'old', 'colour:blue', check=True)
    assert c.daos('-j', 'container', 'get-attr', 'tank', 'old', 'colour', env=old, check=True).json['response'][0]['value'] == 'blue'
    assert c.dmg('-j', 'pool', 'query', 'tank', env=old, check=True).json['response']['disabled_ranks'] == ''
    for release, ranks in (('1', ''), ('2', ''), ('3', []), ('d558e95', []), ('4', [])):
        assert c.dmg('-j', 'pool', 'query', 'tank', env={'DAOS_COMPAT': release}, check=True).json['response']['disabled_ranks'] == ranks

    c.cont('tank', 'new')
    (c.dir / 'file').write_text('x')
    for cont, is_progressive in (('old', False), ('new', True)):
        c.daos('filesystem', 'copy', '--src', c.dir / 'file', '--dst', f'daos://tank/{cont}', check=True)
        attrs = c.daos('-j', 'filesystem', 'get-attr', 'tank', cont, '--dfs-path', '/file', check=True).out
        assert ('later_chunks_oid' in attrs) == is_progressive, attrs

    c.daos('container', 'backup', 'tank', 'old', '--to', c.dir / 'backups', env=old, check=True)
    assert not c.daos('-j', 'container', 'list-snaps', 'tank', 'old', check=True).json['response']

    mistyped = {'DAOS_COMPAT': '3480', 'D_LOG_FILE': ''}
    binding = f'import ctypes; exit(ctypes.CDLL("{LIBRARIES}/libdaos.so.2").daos_init() != 0)'
    for r in (c.dmg('pool', 'list', env=mistyped), c.run(sys.executable, '-c', binding, env=mistyped)):
        assert r.rc != 0 and 'DAOS_COMPAT names no release' in r.err, r


def test_no_data_sync_has_no_effect_on_an_engine_with_the_variable():
    c = system()
    c.cont('tank', 'written')
    c.dmg('pool', 'set-prop', 'tank', 'reintegration:no_data_sync', check=True)
    try:
        c.daos('kv', 'put', 'tank', 'written', 'key', 'value', check=True)
    finally:
        c.dmg('pool', 'set-prop', 'tank', 'reintegration:data_sync', check=True)
