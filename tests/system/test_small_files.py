# SPDX-License-Identifier: BSD-2-Clause-Patent
"""The progressive layout: the upgrade to it, the balance of targets, what a listing costs on a mount, and the tools that copy files."""
import ctypes, errno, os, pathlib, random, struct
import pytest
import cluster
from cluster import Cluster
from defects import run_tree_oracle
from test_backup import everything
from test_requests import sent

CHUNK = 1 << 20


@pytest.fixture(scope='module')
def c():
    with Cluster(disk='1600MiB') as c:
        c.up()
        c.pool('tank', '600MB', '--tier-ratio', '30')
        yield c


def unmount(c: Cluster, mount: pathlib.Path, label: str) -> None:
    c.umount(mount)
    c.wait_closed('tank', label)


def fill(top: pathlib.Path) -> None:
    rng = random.Random(1)
    (top / 'dir').mkdir()
    for size in 0, 1000, CHUNK, CHUNK + 1, 3 * CHUNK + 5:
        (top / f'dir/{size}').write_bytes(rng.randbytes(size))
    with open(top / 'sparse', 'wb') as f:
        f.seek(2 * CHUNK)
        f.write(b'end')
    (top / 'cut').write_bytes(rng.randbytes(2 * CHUNK))
    os.truncate(top / 'cut', 10)


def contents(top: pathlib.Path) -> dict[str, bytes]:
    return {str(p.relative_to(top)): p.read_bytes() for p in top.rglob('*') if p.is_file()}


def test_the_upgrade_keeps_old_files_and_refuses_what_it_must(c):
    c.daos('cont', 'create', 'tank', 'old', '--type', 'POSIX', env={'DFS_PLAIN_LAYOUT': '1'}, check=True)
    m = c.mount('tank', 'old', name='old')
    (m / 'before').write_bytes(b'x' * (CHUNK + 1))
    assert c.daos('fs', 'upgrade', 'tank', 'old').rc != 0, 'the container is mounted'
    unmount(c, m, 'old')
    assert 'is upgraded' in c.daos('fs', 'upgrade', 'tank', 'old', check=True).out
    assert 'needs no upgrade' in c.daos('fs', 'upgrade', 'tank', 'old', check=True).out
    m = c.mount('tank', 'old', name='old')
    (m / 'after').write_bytes((m / 'before').read_bytes())
    assert (m / 'after').read_bytes() == b'x' * (CHUNK + 1)
    unmount(c, m, 'old')
    shown = {name: c.daos('fs', 'get-attr', 'tank', 'old', '--dfs-path', f'/{name}', check=True).out for name in ('before', 'after')}
    assert 'First Chunk' not in shown['before'] and '\nObject Class = S2\n' in shown['after'], shown
    assert '\nFirst Chunk Object Class = S1\nLater Chunks OID = ' in shown['after'], shown
    after = c.daos('-j', 'fs', 'get-attr', 'tank', 'old', '--dfs-path', '/after', check=True).json['response']
    for member, group_nr in ('oid', 1), ('later_chunks_oid', 2):
        assert len(c.daos('-j', 'object', 'query', 'tank', 'old', after[member], check=True).json['response']['shards']) == group_nr
    c.cont('tank', 'named', '--file-oclass', 'S2')
    r = c.daos('fs', 'upgrade', 'tank', 'named')
    assert r.rc != 0 and 'is used as named' in r.err, r


@pytest.fixture
def empty_pool(c):
    """A mount of the pool `empty`. Each of its two targets has 140 MB for data."""
    c.pool('empty', '400MB', '--tier-ratio', '30')
    c.cont('empty')
    m = c.mount('empty', name='empty')
    yield m
    c.umount(m)
    c.dmg('pool', 'destroy', 'empty', '--recursive', '--force', check=True)


@pytest.mark.parametrize('file_bytes', [CHUNK // 4, CHUNK])
def test_the_files_of_one_directory_fill_all_targets(c, empty_pool, file_bytes):
    data = random.Random(1).randbytes(file_bytes)
    (empty_pool / 'dir').mkdir()
    for i in range(190 * CHUNK // file_bytes):
        (empty_pool / f'dir/file{i}').write_bytes(data)
    cluster.store(empty_pool)
    space = c.dmg('-j', 'pool', 'query', 'empty', check=True).json['response']['tier_stats'][1]
    assert space['free'] < 90e6 and space['max'] - space['min'] < 48 * CHUNK, space


def test_one_full_target_does_not_fail_all_files_of_a_directory(c, empty_pool):
    """The first files of a directory are on its own target. Of 16 directories, some are on the full one."""
    def is_stored(path):
        try:
            with open(path, 'ab', buffering=0) as f:
                return f.write(bytes(CHUNK // 2)) == CHUNK // 2
        except OSError as e:
            assert e.errno == errno.ENOSPC
            return False

    c.daos('fs', 'set-attr', '--path', empty_pool / 'filler', '--oclass', 'S1', check=True)
    while is_stored(empty_pool / 'filler'):
        pass
    stored_nrs = set()
    for folder in (empty_pool / f'dir{i}' for i in range(16)):
        folder.mkdir()
        stored_nrs.add(sum(is_stored(folder / str(i)) for i in range(4)))
    assert stored_nrs == {2, 4}


@pytest.mark.skipif(cluster.kernel_version() < (6, 16), reason='older kernels ask for one page of names at a time')
def test_a_cold_recursive_listing_takes_few_requests(c):
    c.cont('tank', 'tree')
    for name in 'dfuse-attr-time', 'dfuse-dentry-time', 'dfuse-dentry-dir-time':  # nothing expires on a slow machine
        c.daos('cont', 'set-attr', 'tank', 'tree', f'{name}:1h', check=True)
    m = c.mount('tank', 'tree', name='tree')
    sizes = {'top': 0, 'top/a': 30, 'top/a/deep': 500, 'top/b': 150, 'top/b/empty': 0, 'top/c': 5}
    for folder, file_nr in sizes.items():
        (m / folder).mkdir()
        for i in range(file_nr):
            (m / folder / f'file{i}.c').write_bytes(b'x' * i)
    (m / 'top/c/link').symlink_to('file1.c')
    unmount(c, m, 'tree')

    def listing(*options: str, env: dict[str, str] | None = None) -> tuple[list[str], pathlib.Path]:
        mount = c.mount('tank', 'tree', *options, name='tree', env=env)
        os.stat(mount / 'top')
        return ['ls', '-lR', '--full-time', str(mount / 'top')], mount

    log = c.dir / 'requests.txt'
    command, m = listing(env={'D_LOG_FILE': str(log), 'D_LOG_MASK': 'ERR,rpc=DEBUG', 'D_LOG_FLUSH': 'DEBUG'})
    before = sent(log)
    listed = c.run(*command, check=True).out
    request_nr = sent(log) - before
    unmount(c, m, 'tree')
    assert len(sizes) <= request_nr <= sum(sizes.values()) // 100 + 2 * len(sizes), request_nr
    command, m = listing('--disable-caching')  # here each name is looked up
    assert c.run(*command, check=True).out == listed
    assert listed.count(' file') == sum(sizes.values()) + 1
    unmount(c, m, 'tree')


def test_copies_snapshots_and_the_check_follow_the_layout(c):
    c.cont('tank', 'source')
    m = c.mount('tank', 'source', name='source')
    fill(m)
    unmount(c, m, 'source')
    c.daos('cont', 'create-snap', 'tank', 'source', '--snap', 'first', check=True)
    c.daos('cont', 'backup', 'tank', 'source', '--to', c.dir / 'backup', check=True)
    m = c.mount('tank', 'source', name='source')
    first = everything(m)
    (m / 'dir/1000').write_bytes(b'y' * (2 * CHUNK))
    os.truncate(m / f'dir/{3 * CHUNK + 5}', 7)
    (m / f'dir/{CHUNK + 1}').unlink()
    unmount(c, m, 'source')
    c.daos('cont', 'backup', 'tank', 'source', '--to', c.dir / 'backup', check=True)
    c.daos('cont', 'restore', 'tank', 'restored', '--from', c.dir / 'backup', check=True)
    c.daos('cont', 'clone', '--src', 'daos://tank/source', '--dst', 'daos://tank/cloned', check=True)
    (c.dir / 'copied').mkdir()
    c.daos('fs', 'copy', '--src', 'daos://tank/source', '--dst', c.dir / 'copied', check=True)
    assert 'leaked OIDs in namespace = 0' in c.daos('fs', 'check', 'tank', 'source', '--flags', 'remove', check=True).out
    m = c.mount('tank', 'source', name='source')
    second = contents(m)
    unmount(c, m, 'source')
    assert len(second['dir/1000']) == 2 * CHUNK and contents(c.dir / 'copied') == second
    for label in 'restored', 'cloned':
        m = c.mount('tank', label, name=label)
        assert contents(m) == second, label
        c.umount(m)
    c.wait_closed('tank', 'source')
    c.daos('cont', 'rollback', 'tank', 'source', '--snap', 'first', check=True)
    m = c.mount('tank', 'source', name='source')
    assert {name: row[3::3] for name, row in everything(m).items()} == {name: row[3::3] for name, row in first.items()}
    os.truncate(m / 'dir/1000', 3 * CHUNK)
    assert (m / 'dir/1000').read_bytes()[1000:] == bytes(3 * CHUNK - 1000), 'bytes from before the rollback are back'
    c.umount(m)


def test_an_exported_file_has_a_handle_that_outlives_the_mount(c):
    libc = ctypes.CDLL(None, use_errno=True)
    handle = ctypes.create_string_buffer(struct.pack('Ii', 128, 0), 136)
    c.cont('tank', 'exported')
    m = c.mount('tank', 'exported', '--export', name='exported')
    (m / 'file').write_text('text')
    assert libc.name_to_handle_at(-100, bytes(m / 'file'), handle, ctypes.byref(ctypes.c_int()), 0) == 0, ctypes.get_errno()
    unmount(c, m, 'exported')
    m = c.mount('tank', 'exported', '--export', name='exported')
    root = os.open(m, os.O_RDONLY)
    fd = libc.open_by_handle_at(root, handle, os.O_RDONLY)
    os.close(root)
    assert fd >= 0, ctypes.get_errno()
    with open(fd) as f:
        assert f.read() == 'text'
    c.umount(m)


def test_random_calls_on_mounts_give_the_results_of_a_local_directory(c):
    c.cont('tank', 'oracle')
    mounts = [c.mount('tank', 'oracle', '--disable-caching', name='uncached'),
              c.mount('tank', 'oracle', '--disable-caching', '-o', 'dirsync', name='no_leases')]
    r = run_tree_oracle(c, 'sequential', 1, 1, 300, 'oracle', mounts)
    assert r.rc == 0 and {'list', 'read', 'write', 'truncate'} <= set(r.out.split()), r
    for m in mounts:
        c.umount(m)
