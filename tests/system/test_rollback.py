# SPDX-License-Identifier: BSD-2-Clause-Patent
"""daos container rollback: it restores every kind of change, copies only differences, and is safe when it cannot finish."""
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
    system.stop('rollback', signal.SIGKILL)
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


def free_data_bytes(c):
    return c.dmg('-j', 'pool', 'query', 'tank', check=True).json['response']['tier_stats'][1]['free']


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
    assert '; 0 objects had changed' in rollback(c, check=True).out
    assert list(snapshots(c)) == ['good']


def test_only_differences_take_space(c):
    c.cont('tank', 'home', '--properties', 'rd_fac:0')
    wanted = snapshot(c, lambda m: write(m / 'large', random.randbytes(40 * MIB)))
    edit(c, lambda m: write(m / 'large', b'changed', 20 * MIB))
    free = free_data_bytes(c)
    rollback(c, check=True)
    assert free - free_data_bytes(c) < MIB
    assert edit(c) == wanted


def test_without_space_nothing_changes(c):
    c.cont('tank', 'home', '--properties', 'rd_fac:1')
    wanted = snapshot(c, lambda m: write(m / 'large', random.randbytes(30 * MIB)))
    before = edit(c, lambda m: os.truncate(m / 'large', 10))
    filler = fill_pool(c)
    r = rollback(c)
    assert r.rc == 1 and 'not enough space' in r.err and 'Nothing was changed' in r.err, r
    assert edit(c) == before and list(snapshots(c)) == ['good']
    c.umount(filler)
    c.daos('cont', 'destroy', 'tank', 'filler', '--force', check=True)
    wait_until('the rollback has space', lambda: rollback(c).rc == 0)
    assert edit(c) == wanted


def begin_slow_rollback(c):
    """Returns the states of the snapshot and before the rollback, and the process, which has written a part."""
    c.cont('tank', 'home', '--properties', 'rd_fac:0')
    wanted = snapshot(c, lambda m: write(m / 'large', random.randbytes(48 * MIB)))
    before = edit(c, lambda m: (m / 'large').unlink() or (m / 'newer').write_text('newer'))
    c.dmg('pool', 'set-prop', 'tank', 'max_bw:4MiB', check=True)
    free = free_data_bytes(c)
    p = c.start('rollback', 'daos', 'cont', 'rollback', 'tank', 'home', '--snap', 'good')
    wait_until('the rollback writes', lambda: free - free_data_bytes(c) > MIB or p.poll() is not None)
    p.send_signal(signal.SIGSTOP)
    assert p.poll() is None, c.console('rollback')
    c.dmg('pool', 'set-prop', 'tank', 'max_bw:0', check=True)
    return wanted, before, p


@pytest.mark.parametrize('way_out', ['finish', 'undo', 'abandon'])
def test_a_killed_rollback_is_not_silent(c, way_out):
    wanted, before, _ = begin_slow_rollback(c)
    assert 'a rollback is running' in c.daos('cont', 'query', 'tank', 'home').err
    c.stop('rollback', signal.SIGKILL)
    wait_until('its handle is evicted', lambda: 'a rollback was interrupted' in c.daos('cont', 'query', 'tank', 'home').err)
    assert c.run('dfuse', '-m', c.dir / 'mnt-home', '--pool', 'tank', '--container', 'home').rc != 0
    assert c.daos('cont', 'backup', 'tank', 'home', '--to', c.dir / 'backup').rc == 1
    assert c.daos('cont', 'clone', '--src', 'daos://tank/home', '--dst', 'daos://tank/copy').rc == 1
    assert 'home: Unclean' in c.daos('health', 'check', '-v').out
    assert 'finish the rollback first' in c.daos('cont', 'destroy-snap', 'tank', 'home', '--snap', 'good').err
    undo, = (epoch for name, epoch in snapshots(c).items() if name != 'good')
    assert f'--epc {undo:#x}' in c.daos('cont', 'query', 'tank', 'home').err
    if way_out == 'abandon':
        rollback(c, '--abandon', check=True)
        assert len(snapshots(c)) == 2 and c.daos('cont', 'query', 'tank', 'home').rc == 0
        assert rollback(c, '--abandon').rc == 1
        return
    rollback(c, *(('--epc', undo) if way_out == 'undo' else ()), check=True)
    assert edit(c) == (before if way_out == 'undo' else wanted)
    assert list(snapshots(c)) == ['good']


def test_a_rollback_is_undone_when_another_client_fills_the_pool(c):
    _, before, p = begin_slow_rollback(c)
    fill_pool(c)
    p.send_signal(signal.SIGCONT)
    assert p.wait(120) == 1 and 'It was undone' in c.console('rollback'), c.console('rollback')
    assert edit(c) == before and list(snapshots(c)) == ['good']


def test_a_rollback_outlasts_the_restart_of_an_engine(c):
    wanted, _, p = begin_slow_rollback(c)
    joins = c.join_nr()[1]
    os.kill(c.engine_pid(1), signal.SIGKILL)
    p.send_signal(signal.SIGCONT)
    wait_until('the engine has restarted', lambda: c.join_nr()[1] > joins)
    assert p.wait(120) == 0, c.console('rollback')
    assert edit(c) == wanted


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
    assert '; 0 objects had changed' in rollback(c, '--epc', epoch, check=True).out
    assert values() == wanted
