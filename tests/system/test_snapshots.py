# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Snapshots of file systems: by command, on a mount of their own, in .snapshots, and through libdfs."""
import errno, os, sys
import pytest
import cluster
from cluster import tree
from configurations import System


@cluster.shared
def system():
    """A container whose state of monday, tuesday and now differ."""
    c = System(disk='2GiB').up()
    c.pool(size='1g')
    c.cont(may_be_aged=False)
    m = c.mount()
    (m / 'dir').mkdir()
    (m / 'dir/file').write_bytes(b'monday' * 100000)
    (m / 'gone').write_text('soon')
    c.monday = tree(m)
    c.epoch = snap(c, '--snap', 'monday')
    (m / 'dir/file').write_bytes(b'tuesday' * 1000)
    (m / 'gone').unlink()
    c.tuesday = tree(m)
    c.second = snap(c)
    (m / 'dir/new').write_text('now')
    return c


def snap(c, *args):
    return c.daos('-j', 'cont', 'create-snap', 'tank', 'home', *args, check=True).json['response']['epoch']


def test_names():
    c = system()
    listed = c.daos('-j', 'cont', 'list-snap', 'tank', 'home', check=True).json['response']
    assert [(s['epoch'], s['name']) for s in listed] == [(c.epoch, 'monday'), (c.second, '')], listed
    assert 'monday' in c.daos('cont', 'list-snaps', 'tank', 'home', check=True).out
    r = c.daos('cont', 'create-snap', 'tank', 'home', '--snap', 'monday')
    assert r.rc == 1 and 'DER_EXIST' in r.err, r
    snap(c, '-s', 'short-lived')
    c.daos('cont', 'destroy-snap', 'tank', 'home', '--snap', 'short-lived', check=True)
    assert c.daos('cont', 'destroy-snap', 'tank', 'home', '--snap', 'short-lived').rc == 1
    assert len(c.daos('-j', 'cont', 'list-snap', 'tank', 'home', check=True).json['response']) == 2


def test_a_mount_of_a_snapshot():
    c = system()
    for option, want in ((['--snap', 'monday'], c.monday), ([f'--snap-epoch={c.second:#x}'], c.tuesday), (['-s', 'monday'], c.monday)):
        m = c.mount('tank', 'home', *option, name='then')
        assert tree(m) == want, (option, tree(m))
        for change in (lambda: (m / 'x').touch(), lambda: (m / 'dir/file').write_text('x'), lambda: (m / 'dir/file').unlink()):
            try:
                change()
                raise AssertionError('a snapshot was changed')
            except OSError as e:
                assert e.errno in (errno.EROFS, errno.EACCES), e
        c.umount(m)
    r = c.run('dfuse', '-m', c.dir / 'then', '--pool', 'tank', '--container', 'home', '--snap', 'friday')
    assert r.rc == 1 and 'no such snapshot' in r.err, r


@pytest.mark.quick
def test_snapshots_in_the_mount():
    c = system()
    m = c.dir / 'mnt'
    assert '.snapshots' not in os.listdir(m)
    found = sorted(os.listdir(m / '.snapshots'))
    assert len(found) == 2 and found[1] == 'monday' and found[0].startswith('20') and found[0].endswith('Z'), found
    assert tree(m / '.snapshots/monday') == c.monday
    assert tree(m / '.snapshots' / found[0]) == c.tuesday
    assert not (m / '.snapshots/friday').exists() and not (m / 'dir/.snapshots').exists()
    (m / 'dir/file').write_bytes((m / '.snapshots/monday/dir/file').read_bytes())
    assert tree(m)['dir/file'] == c.monday['dir/file'], 'a file of a snapshot cannot be taken back'
    c.daos('fs', 'copy', '--src', m / '.snapshots/monday/gone', '--dst', c.dir / 'back', check=True)
    assert (c.dir / 'back').read_text() == 'soon'


def test_snapshots_through_the_library():
    c = system()
    program = f'''
import ctypes
d = ctypes.CDLL({str(cluster.build / 'src/dfs/libdaos.so.2')!r})
fs, obj, st = ctypes.c_void_p(), ctypes.c_void_p(), ctypes.create_string_buffer(256)
assert d.dfs_init() == 0
epoch = ctypes.c_uint64({c.epoch})
assert d.dfs_connect_snap(b'tank', None, b'home', 0, epoch, None, ctypes.byref(fs)) == 0
size = ctypes.c_uint64()
assert d.dfs_lookup(fs, b'/dir/file', 0, ctypes.byref(obj), None, None) == 0
assert d.dfs_get_size(fs, obj, ctypes.byref(size)) == 0 and size.value == 600000, size.value
assert d.dfs_lookup(fs, b'/dir/new', 0, ctypes.byref(st), None, None) == 2
d.dfs_release(obj)
assert d.dfs_disconnect(fs) == 0
assert d.dfs_connect_snap(b'tank', None, b'home', 0, ctypes.c_uint64(0), b'friday', ctypes.byref(fs)) == 2
assert d.dfs_fini() == 0
'''
    c.run(sys.executable, '-c', program, check=True)


def test_mounts_that_share_handles():
    c = system()
    before = c.daos('-j', 'cont', 'query', 'tank', 'home', check=True).json['response']['num_handles']
    first = c.mount('tank', 'home', '--dump-handles', c.dir / 'handles', name='first')
    second = c.dir / 'second'
    second.mkdir()
    c.run('dfuse', '-m', second, '--read-handles', c.dir / 'handles', check=True)
    c.mounts.append(second)
    assert c.daos('-j', 'cont', 'query', 'tank', 'home', check=True).json['response']['num_handles'] == before + 1
    (second / 'shared').write_text('x')
    assert (first / 'shared').read_text() == 'x'
    assert (c.dir / 'handles').stat().st_mode & 0o77 == 0
    c.umount(second)
    assert (first / 'shared').read_text() == 'x'
    c.umount(first)
    (c.dir / 'wrong').write_text('x' * 100)
    assert c.run('dfuse', '-m', second, '--read-handles', c.dir / 'wrong').rc == 1
