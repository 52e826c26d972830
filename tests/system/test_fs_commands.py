# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Commands of `daos filesystem`: each is judged by what it changed, seen through a mount."""
import os, shutil, stat, sys
import pytest
import cluster
from cluster import tree
from configurations import System


@cluster.shared
def system():
    """One system with a pool, a container and a mount of it."""
    c = System(disk='3GiB').up()
    c.pool(size='1g')
    c.cont()
    c.mount()
    return c


def fs(c, *args, **kw):
    return c.daos('filesystem', *args, **kw)


def fs_json(c, *args):
    return c.daos('-j', 'fs', *args, check=True).json['response']


def make_tree(top):
    (top / 'a/b').mkdir(parents=True)
    (top / 'a/b/file').write_bytes(os.urandom(3 << 20))
    (top / 'a/empty').touch()
    (top / 'a/link').symlink_to('b/file')
    (top / 'a/name with spaces é').write_text('text')
    with open(top / 'a/sparse', 'wb') as f:
        f.truncate(20 << 20)
        f.seek(10 << 20)
        f.write(b'middle')
    (top / 'a/b/file').chmod(0o640)


def test_attributes_of_what_is_made_in_a_directory():
    c = system()
    m = c.dir / 'mnt'
    (m / 'like').mkdir()
    at = ('tank', 'home', '--dfs-path', '/like')
    fs(c, 'set-attr', '--path', m / 'like', '--chunk-size', '4MiB', '--oclass', 'S1', check=True)
    got = fs_json(c, 'get-attr', *at)
    assert got['directory'] == {'dir_oclass': 'S1', 'file_oclass': 'S1', 'chunk_size': 4 << 20}, got
    (m / 'like/file').write_text('x')
    by_path = fs_json(c, 'get-attr', '--path', m / 'like/file')
    assert (by_path['oclass'], by_path['chunk_size']) == ('S1', 4 << 20), by_path
    assert by_path == fs_json(c, 'get-attr', 'tank', 'home', '--dfs-path', f'{m}/like/file', '--dfs-prefix', m)
    assert 'Object Chunk Size = 4194304' in fs(c, 'get-attr', '--path', m / 'like/file', check=True).out
    fs(c, 'reset-chunk-size', *at, check=True)
    assert fs_json(c, 'get-attr', *at)['directory']['chunk_size'] == 1 << 20
    fs(c, 'reset-oclass', *at, check=True)
    assert fs_json(c, 'get-attr', *at)['directory']['file_oclass'] != 'S1'
    fs(c, 'set-attr', *at, '-z', '2MiB', '-o', 'S1', check=True)
    fs(c, 'reset-attr', *at, check=True)
    got = fs_json(c, 'get-attr', *at)['directory']
    assert got['chunk_size'] == 1 << 20 and got['file_oclass'] != 'S1', got
    fs(c, 'set-attr', 'tank', 'home', '-H', '/like/made', '-o', 'S1', check=True)
    assert (m / 'like/made').stat().st_size == 0 and fs_json(c, 'get-attr', '-p', m / 'like/made')['oclass'] == 'S1'
    for words, why in ((['tank', 'home'], 'specify the file'), (['tank', 'home', '-H', 'like', '-o', 'S1'], "must begin with '/'"),
                       (['--path', m, '-H', '/like', '-o', 'S1'], '--path already identifies'), ([*at], 'specify --chunk-size')):
        r = fs(c, 'set-attr', *words, *([] if '-o' in words or words == [*at] else ['-o', 'S1']))
        assert r.rc == 2 and why in r.err, (words, r)


def test_permissions():
    c = system()
    m = c.dir / 'mnt'
    (m / 'mode').touch()
    fs(c, 'chmod', 'tank', 'home', '--dfs-path', '/mode', '--mode', '4711', check=True)
    assert fs(c, 'chmod', '--path', m / 'mode', '-m', '9').rc == 2
    m2 = c.mount(name='fresh')
    assert stat.S_IMODE((m2 / 'mode').stat().st_mode) == 0o4711
    c.umount(m2)


@pytest.mark.quick
def test_copies_in_out_and_between():
    c = system()
    src = c.dir / 'src'
    src.mkdir()
    make_tree(src)
    want = tree(src / 'a')
    r = fs_json(c, 'copy', '--src', src / 'a', '--dst', 'daos://tank/copied')
    assert r['copy_stats'] == {'num_dirs': 2, 'num_files': 4, 'num_links': 1} and r['dst_cont'] == 'copied', r
    m = c.mount('tank', 'copied', name='copied')
    assert tree(m / 'a') == want
    assert stat.S_IMODE((m / 'a/b/file').stat().st_mode) == 0o640
    assert (m / 'a/sparse').stat().st_blocks * 512 < 12 << 20, 'holes were written'
    fs(c, 'copy', '--src', 'daos://tank/copied', '--dst', 'daos://tank/again', check=True)
    fs(c, 'copy', '--src', 'daos://tank/again/a', '--dst', c.dir / 'back', check=True)
    assert tree(c.dir / 'back') == want
    out = fs(c, 'copy', '-s', m / 'a/b/file', '-d', c.dir / 'one', check=True).out
    assert 'Successfully copied to POSIX' in out and (c.dir / 'one').read_bytes() == (src / 'a/b/file').read_bytes()
    for words, why in (((src, src / 'a/deeper'), 'the source is inside the destination'), ((src / 'none', c.dir / 'x'), 'No such file'),
                       (('daos://tank', c.dir / 'x'), '--src=daos://tank'), ((src / 'a', c.dir / 'one'), 'Not a directory')):
        r = fs(c, 'copy', '--src', words[0], '--dst', words[1])
        assert r.rc != 0 and why in r.err, (words, r)
    c.umount(m)


def test_a_copy_onto_another_path_of_its_source_keeps_it():
    c = system()
    c.cont('tank', 'twins')
    whole = c.mount('tank', 'twins', name='twins')
    (whole / 'sub').mkdir()
    (whole / 'sub/f').write_bytes(data := os.urandom(9 << 20))
    os.setxattr(whole / 'sub/f', 'user.s3', b'{}')
    c.daos('cont', 'create-snap', 'tank', 'twins', '--snap=then', check=True)
    part, links = c.mount('tank', 'twins', '-o', 'subdir=sub', name='part'), c.dir / 'links/sub'
    links.mkdir(parents=True)
    (links / 'f').symlink_to(whole / 'sub/f')
    for src, dst in ('daos://tank/twins/sub/f', part / 'f'), (part / 'f', 'daos://tank/twins/sub/f'), (whole / 'sub', links.parent):
        fs(c, 'copy', '--src', src, '--dst', dst, check=True)
        assert (whole / 'sub/f').read_bytes() == data and os.getxattr(whole / 'sub/f', 'user.s3') == b'{}', (src, dst)
    shutil.copytree(links, whole / 'links/sub', symlinks=True)
    for src in links, whole / 'links/sub':
        assert fs(c, 'copy', '--src', src, '--dst', whole).rc == 1, 'a link replaces its own target'
        assert (whole / 'sub/f').read_bytes() == data
    for changed in data[:-1] + bytes([data[-1] ^ 1]), data[:-1], data + b'more':  # A snapshot has the inode numbers of the present.
        (whole / 'sub/f').write_bytes(changed)
        fs(c, 'copy', '--src', whole / '.snapshots/then/sub/f', '--dst', 'daos://tank/twins/sub/f', check=True)
        assert (whole / 'sub/f').read_bytes() == data
    c.umount(part)
    c.umount(whole)


def test_a_copy_of_the_parent_stays_in_its_destination():
    c = system()
    for name in 'up/src/below', 'up/dst/backup':
        (c.dir / name).mkdir(parents=True)
    (c.dir / 'up/src/f').write_text('new')
    (c.dir / 'up/dst/f').write_text('old')
    fs(c, 'copy', '--src', c.dir / 'up/src/below/..', '--dst', c.dir / 'up/dst/backup', check=True)
    assert (c.dir / 'up/dst/f').read_text() == 'old' and (c.dir / 'up/dst/backup/f').read_text() == 'new'


def test_a_copy_names_the_linked_containers_that_it_omits():
    c = system()
    c.cont('tank', 'linking')
    mnt, plain = c.mount('tank', 'linking', name='linking'), c.dir / 'plain/scratch'
    c.daos('cont', 'create', 'tank', 'linked', '--type', 'POSIX', f'--path={mnt}/scratch', check=True)
    (mnt / 'own').write_text('own')
    plain.mkdir(parents=True)
    (plain / 'hidden').touch()
    link = 'daos://tank/linking/scratch'
    for src, dst in (mnt, c.dir / 'out'), (plain, mnt), (link, c.dir / 'out'), (plain / 'hidden', link):
        r = fs(c, 'copy', '--src', src, '--dst', dst)
        assert r.rc == 1 and '/scratch is a link to another container' in r.err, r
    assert (c.dir / 'out/own').read_text() == 'own' and (c.dir / 'out/scratch').is_dir()
    assert fs(c, 'copy', '--ignore-unsupported', '--src', plain / 'hidden', '--dst', link).rc == 1
    fs(c, 'copy', '--ignore-unsupported', '--src', mnt, '--dst', c.dir / 'out', check=True)
    c.umount(mnt)


def test_a_copy_sees_a_file_system_that_is_mounted_within_a_container():
    c = system()
    covered = c.mounts[0] / 'covered'
    covered.mkdir()
    c.run('mount', '-t', 'tmpfs', 'none', covered, check=True)
    (covered / 'f').write_text('above')
    result = fs(c, 'copy', '--src', covered, '--dst', c.dir / 'uncovered')
    c.run('umount', covered, check=True)
    assert result.rc == 0 and (c.dir / 'uncovered/f').read_text() == 'above', result


def test_scan_counts_files():
    c = system()
    c.cont('tank', 'counted')
    m = c.mount('tank', 'counted', name='counted')
    make_tree(m)
    c.umount(m)
    got = fs_json(c, 'scan', 'tank', 'counted')
    want = {'files': 4, 'symlinks': 1, 'directories': 2, 'max_tree_depth': 3, 'scanned_objects': 7, 'entries_in_the_largest_directory': 5,
            'bytes_is_largest_file_size': 20 << 20}
    assert {k: got[k] for k in want} == want, got
    assert fs_json(c, 'scan', 'tank', 'counted', '-n', '/a/b')['files'] == 1
    assert 'DFS scanner: 4 files' in fs(c, 'scan', 'tank', 'counted', check=True).out
    assert fs(c, 'scan', 'tank', 'counted', '-n', '/none').rc == 1


@pytest.mark.quick
def test_repairs():
    c = system()
    c.cont('tank', 'broken', '--chunk-size', '2MiB')
    m = c.mount('tank', 'broken', name='broken')
    (m / 'file').write_bytes(b'x' * (5 << 20))
    r = fs(c, 'fix-sb', 'tank', 'broken')
    assert r.rc == 1 and 'in use' in r.err, r
    c.umount(m)
    c.wait_closed('tank', 'broken')
    for wrong in '1MiB', '4MiB':
        r = fs(c, 'fix-sb', 'tank', 'broken', '--chunk-size', wrong)
        assert r.rc == 1 and f'--chunk-size={2 << 20}' in r.err, r
    fs(c, 'fix-sb', 'tank', 'broken', check=True)
    assert c.daos('-j', 'cont', 'query', 'tank', 'broken', check=True).json['response']['chunk_size'] == 2 << 20
    fs(c, 'fix-sb', 'tank', 'broken', '--chunk-size', '4MiB', '--force', '--mode', 'relaxed', check=True)
    assert c.daos('-j', 'cont', 'query', 'tank', 'broken', check=True).json['response']['chunk_size'] == 4 << 20
    assert 'is intact' in fs(c, 'fix-root', 'tank', 'broken', check=True).out
    fs(c, 'fix-entry', 'tank', 'broken', '-H', '/file', '--type', '--chunk-size', '2MiB', check=True)
    m = c.mount('tank', 'broken', name='broken')
    assert (m / 'file').read_bytes() == b'x' * (5 << 20)
    c.umount(m)
    c.wait_closed('tank', 'broken')
    assert fs(c, 'fix-entry', 'tank', 'broken', '-H', '/file').rc == 2


# Takes names away from /dir as a crash might: what they stood for stays.
LOSE = """
import ctypes, sys
from ctypes import byref, c_uint64, c_size_t, c_char_p, c_void_p
class Handle(ctypes.Structure): _fields_ = [('cookie', c_uint64)]
class Oid(ctypes.Structure): _fields_ = [('lo', c_uint64), ('hi', c_uint64)]
class Iov(ctypes.Structure): _fields_ = [('buf', c_char_p), ('buf_len', c_size_t), ('len', c_size_t)]
def ok(rc): assert rc == 0, rc
lib, fs, obj, oid, coh, oh = ctypes.CDLL(sys.argv[1]), c_void_p(), c_void_p(), Oid(), Handle(), Handle()
ok(lib.dfs_init())
ok(lib.dfs_connect(b'tank', None, b'leaky', 2, None, byref(fs)))
ok(lib.dfs_lookup(fs, b'/dir', 2, byref(obj), None, None))
ok(lib.dfs_obj2id(obj, byref(oid)))
ok(lib.dfs_cont_get(fs, byref(coh)))
ok(lib.daos_obj_open(coh, oid, 4, byref(oh), None))
for name in sys.argv[2:]:
    key = name.encode()
    ok(lib.daos_obj_punch_dkeys(oh, Handle(), c_uint64(0), 1, byref(Iov(key, len(key), len(key))), None))
ok(lib.daos_obj_close(oh, None))
ok(lib.dfs_cont_put(fs, coh))
ok(lib.dfs_release(obj))
ok(lib.dfs_disconnect(fs))
ok(lib.dfs_fini())
"""


def test_what_no_name_leads_to():
    c = system()
    c.cont('tank', 'leaky', '--chunk-size', '128KiB')
    m = c.mount('tank', 'leaky', name='leaky')
    (m / 'dir/sub').mkdir(parents=True)
    big, inner = os.urandom(500_000), os.urandom(70_000)
    (m / 'dir/kept').write_text('kept')
    (m / 'dir/big').write_bytes(big)
    (m / 'dir/sub/inner').write_bytes(inner)
    assert 'leaked OIDs in namespace = 0' in fs(c, 'check', 'tank', 'leaky', check=True).out, 'while it is mounted'
    c.umount(m)
    c.wait_closed('tank', 'leaky')
    assert 'leaked OIDs in namespace = 0' in fs(c, 'check', 'tank', 'leaky', check=True).out

    c.run(sys.executable, '-c', LOSE, cluster.build / 'src/dfs/libdaos.so.2', 'big', 'sub', check=True)
    found = fs(c, 'check', 'tank', 'leaky', '--flags', 'print')
    assert found.rc == 1 and 'has orphans' in found.err, found
    out = found.out
    assert 'leaked OIDs in namespace = 3' in out and out.count('oid[') == 3, out
    out = fs(c, 'check', 'tank', 'leaky', '--flags', 'relink', '--dir-name', 'found', check=True).out
    assert 'leaked OIDs in namespace = 2' in out, out
    m = c.mount('tank', 'leaky', name='leaky')
    found = {p.is_dir(): p for p in (m / 'lost+found/found').iterdir()}
    assert found[False].read_bytes() == big and (found[True] / 'inner').read_bytes() == inner
    assert [p.name for p in (m / 'dir').iterdir()] == ['kept']
    c.umount(m)
    c.wait_closed('tank', 'leaky')
    assert fs(c, 'check', 'tank', 'leaky', '--flags', 'relink', '--dir-name', 'found').rc == 1, 'there is such a directory'

    c.run(sys.executable, '-c', LOSE, cluster.build / 'src/dfs/libdaos.so.2', 'kept', check=True)
    objects = c.daos('-j', 'cont', 'stat', 'tank', 'leaky', check=True).json['response']['objects']
    assert 'leaked OIDs in namespace = 1' in fs(c, 'check', 'tank', 'leaky', '--flags', 'remove', check=True).out
    assert c.daos('-j', 'cont', 'stat', 'tank', 'leaky', check=True).json['response']['objects'] == objects - 1
    assert fs(c, 'check', 'tank', 'leaky', '--flags', 'remove,relink').rc == 2
    assert 'failed data consistency check = 0' in fs(c, 'check', 'tank', 'leaky', '--flags', 'verify', check=True).out


def test_memory_of_a_mount():
    c = system()
    m = c.dir / 'mnt'
    (m / 'seen').write_text('x')
    ino = (m / 'seen').stat().st_ino
    got = fs_json(c, 'query', m / 'seen')
    assert got['containers'] == 1 and got['pools'] == 1 and got['inodes'] >= 2 and got['statistics']['lookup'] > 0, got
    assert fs_json(c, 'query', m, '--inode', str(ino))['resident'] is True
    assert fs_json(c, 'evict', m / 'seen')['inode'] == ino
    cluster.wait_until('the inode is forgotten', lambda: fs_json(c, 'query', m, '--inode', str(ino))['resident'] is False)
    assert (m / 'seen').read_text() == 'x'
    r = fs(c, 'query', c.dir)
    assert r.rc == 1 and 'not in a dfuse mount' in r.err, r
