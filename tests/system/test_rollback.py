# SPDX-License-Identifier: BSD-2-Clause-Patent
"""daos container rollback: it restores every kind of change, needs no space, and keeps later snapshots."""
import errno, itertools, os, random, signal, stat, sys
import pytest
import cluster
from cluster import wait_until

sys.path.insert(0, str(cluster.top / 'tests/formats'))
import stored
from stored_features import sync

MIB = 1 << 20


@pytest.fixture(scope='module')
def system():
    with cluster.Cluster(engines=3, disk='768MiB') as c:
        yield c.up()


@pytest.fixture
def c(system):
    """A new pool for each test, because several tests fill theirs."""
    system.pool('tank', '300MB')
    yield system
    for m in list(system.mounts):
        system.umount(m)
    system.dmg('pool', 'destroy', 'tank', '--recursive', '--force', check=True)


def state(top):
    """Everything but times."""
    found = {}
    for p in [top, *top.rglob('*')]:
        st = p.lstat()
        content = os.readlink(p) if p.is_symlink() else p.read_bytes() if p.is_file() else None
        xattrs = {} if p.is_symlink() else {name: os.getxattr(p, name) for name in os.listxattr(p)}
        found[str(p.relative_to(top))] = (stat.filemode(st.st_mode), st.st_uid, st.st_gid, st.st_nlink, xattrs, hash(content))
    return found


def edit(c, change=None, cont='home'):
    """Mounts the container, applies the change, and returns the state that is stored then."""
    m = c.mount(cont=cont, name=f'mnt-{cont}')
    if change:
        change(m)
    sync(m, *(p for p in m.rglob('*') if not p.is_symlink()))
    found = state(m)
    pid = cluster.daemon_of(m)
    c.umount(m)
    wait_until('the mount has closed the container', lambda: not os.path.exists(f'/proc/{pid}/fd/0'))
    return found


def snapshot(c, change):
    found = edit(c, change)
    c.daos('cont', 'create-snap', 'tank', 'home', '--snap', 'good', check=True)
    return found


def snapshots(c):
    return {s['name']: s['epoch'] for s in c.daos('-j', 'cont', 'list-snaps', 'tank', 'home', check=True).json['response']}


def rollback(c, *how, **kw):
    return c.daos('cont', 'rollback', 'tank', 'home', *(how or ('--snap', 'good')), **kw)


def write(path, data, at=0):
    with open(path, 'r+b' if path.exists() else 'wb') as f:
        f.seek(at)
        f.write(data)


def fill_pool(c):
    c.cont('tank', 'filler', '--properties', 'rd_fac:0', '--file-oclass', 'SX')
    m, failures = c.mount(cont='filler', name='filler'), 0
    for i in itertools.takewhile(lambda _: failures < 2, itertools.count()):
        try:
            with open(m / str(i), 'wb', 0) as f:
                for _ in range(8):
                    f.write(bytes(MIB))
                os.fsync(f.fileno())
        except OSError as e:
            assert e.errno == errno.ENOSPC
            failures += 1
    return m


def first_files(m):
    (m / 'dir/sub').mkdir(parents=True)
    for name in 'mode', 'owner', 'xattr', 'deleted', 'dir/renamed', 'linked':
        (m / name).write_text(name)
    os.setxattr(m / 'xattr', 'user.changed', b'old')
    os.setxattr(m / 'xattr', 'user.removed', b'old')
    for name in 'patched', 'cut', 'grown':
        write(m / name, random.Random(name).randbytes(3 * MIB + 5))
    write(m / 'sparse', b'end', 2 * MIB)
    (m / 'link').symlink_to('mode')


def change_attributes(m):
    os.chmod(m / 'mode', 0o4777)
    os.chmod(m / 'dir/sub', 0o700)
    os.chmod(m, 0o711)
    os.setxattr(m / 'xattr', 'user.changed', b'new')
    os.setxattr(m / 'xattr', 'user.added', b'new')
    if '4294967295' in open('/proc/self/uid_map').read():  # a user namespace has only one user
        os.chown(m / 'owner', 1234, 5678)


def change_content(m):
    os.removexattr(m / 'xattr', 'user.removed')
    (m / 'deleted').unlink()
    (m / 'dir/renamed').rename(m / 'elsewhere')
    (m / 'second name').hardlink_to(m / 'linked')
    write(m / 'patched', b'x' * 100_000, MIB - 7)
    os.truncate(m / 'cut', 5000)
    write(m / 'grown', b'y' * MIB, 3 * MIB)
    write(m / 'sparse', b'in the hole', 70_000)
    (m / 'link').unlink()
    (m / 'link').mkdir()
    write(m / 'link/new', b'z' * 2 * MIB)


@pytest.mark.parametrize('options', [
    ('--properties', 'rd_fac:1'),
    ('--properties', 'rd_fac:1,cksum:crc32,compression:zstd', '--file-oclass', 'EC_2P1GX'),
], ids=['replicated', 'erasure_coded'])
def test_every_change_is_rolled_back(c, options):
    c.cont('tank', 'home', *options)
    wanted = snapshot(c, first_files)
    for change in change_attributes, change_content:
        assert edit(c, change) != wanted
        rollback(c, check=True)
        assert edit(c) == wanted
    assert list(snapshots(c)) == ['good']


def test_a_full_pool_is_rolled_back_and_gets_its_space_back(c):
    c.cont('tank', 'home', '--properties', 'rd_fac:1')
    wanted = snapshot(c, lambda m: write(m / 'large', random.randbytes(30 * MIB)))
    edit(c, lambda m: write(m / 'large', random.randbytes(30 * MIB)))
    filler = fill_pool(c)
    rollback(c, check=True)
    assert edit(c) == wanted
    write(filler / 'more', bytes(20 * MIB))
    sync(filler / 'more')
    assert edit(c) == wanted


def test_a_rollback_can_be_rolled_back_after_all_engines_were_killed(c):
    c.cont('tank', 'home', '--properties', 'rd_fac:1')
    first = snapshot(c, first_files)
    second = edit(c, change_content)
    c.daos('cont', 'create-snap', 'tank', 'home', '--snap', 'later', check=True)
    rollback(c, check=True)
    c.daos('cont', 'destroy-snap', 'tank', 'home', '--snap', 'good', check=True)
    joins = c.join_nr()
    for pid in [c.engine_pid(i) for i in range(3)]:
        os.kill(pid, signal.SIGKILL)
    wait_until('the engines have restarted', lambda: all(c.join_nr()[i] > joins[i] for i in range(3)))
    assert edit(c) == first
    edit(c, change_attributes)
    rollback(c, '--snap', 'later', check=True)
    assert edit(c) == second


def test_a_rank_with_the_only_copies_learns_of_the_rollback_when_it_returns(c):
    c.cont('tank', 'home', '--properties', 'rd_fac:0')
    wanted = snapshot(c, first_files)
    edit(c, change_content)
    c.stop('server1')
    wait_until('the rank is excluded', lambda: 'Disabled ranks: [1]' in c.dmg('pool', 'query', 'tank').out)
    rollback(c, check=True)
    c.start_server(1)
    wait_until('the rank is back', lambda: 'Data redundancy: normal' in c.dmg('pool', 'query', 'tank').out)
    assert edit(c) == wanted


def test_a_refused_rollback_evicts_nobody(c):
    c.cont('tank', 'home')
    snapshot(c, None)
    m = c.mount(cont='home', name='busy')
    assert 'in use' in rollback(c).err
    assert rollback(c, '--snap', 'other', '--evict').rc == 1
    assert rollback(c, '--to', '1 minute ago', '--evict').rc == 1
    write(m / 'new', b'new')
    sync(m / 'new')


MARK_PROGRAM = """
import ctypes, struct, sys
lib, pool, cont = ctypes.CDLL(sys.argv[1]), ctypes.c_uint64(), ctypes.c_uint64()
ref, mark = ctypes.byref, struct.pack('<QQQ', 1, int(sys.argv[2]), 0)
assert lib.daos_init() == lib.daos_pool_connect2(b'tank', None, 2, ref(pool), None, None) == 0
assert lib.daos_cont_open2(pool, b'home', 2, ref(cont), None, None) == 0
name, value = ctypes.c_char_p(b'daos.internal.unfinished'), ctypes.c_char_p(mark)
assert lib.daos_cont_set_attr(cont, 1, ref(name), ref(value), ref(ctypes.c_size_t(len(mark))), None) == 0
assert lib.daos_cont_close(cont, None) == lib.daos_pool_disconnect(pool, None) == lib.daos_fini() == 0
"""


@pytest.mark.parametrize('way_out', ['finish', 'abandon'])
def test_the_mark_of_an_interrupted_copying_rollback_still_counts(c, way_out):
    c.cont('tank', 'home', '--properties', 'rd_fac:0')
    wanted = snapshot(c, lambda m: write(m / 'file', b'old'))
    mixed = edit(c, lambda m: write(m / 'file', b'new'))
    c.run(sys.executable, '-c', MARK_PROGRAM, cluster.build / 'src/dfs/libdaos.so.2', snapshots(c)['good'], check=True)
    assert 'a rollback was interrupted' in c.daos('cont', 'query', 'tank', 'home').err
    assert c.run('dfuse', '-m', c.dir / 'mnt-home', '--pool', 'tank', '--container', 'home').rc != 0
    assert c.daos('cont', 'backup', 'tank', 'home', '--to', c.dir / 'backup').rc == 1
    assert c.daos('cont', 'clone', '--src', 'daos://tank/home', '--dst', 'daos://tank/copy').rc == 1
    assert 'home: Unclean' in c.daos('health', 'check', '-v').out
    assert 'finish the rollback first' in c.daos('cont', 'destroy-snap', 'tank', 'home', '--snap', 'good').err
    rollback(c, *(['--abandon'] if way_out == 'abandon' else []), check=True)
    assert edit(c) == (mixed if way_out == 'abandon' else wanted)
    assert rollback(c, '--abandon').rc == 1


def test_objects_of_every_kind(c):
    """The program writes objects, takes a snapshot and changes them. A backup lists all their keys and values."""
    def values(*which):
        place = c.dir / f'values{len(list(c.dir.glob("values*")))}'
        c.daos('cont', 'backup', 'tank', 'home', '--to', place, *which, check=True)
        return (place / '000001/data.000000').read_bytes()
    c.daos('cont', 'create', 'tank', 'home', '--properties', 'rd_fac:0', check=True)
    c.run(stored.objects_program(c), 'write', 'tank', 'home', check=True)
    epoch, = snapshots(c).values()
    wanted = values('--epc', epoch)
    assert values() != wanted
    rollback(c, '--epc', epoch, check=True)
    assert values() == wanted
