# SPDX-License-Identifier: BSD-2-Clause-Patent
"""A system is upgraded from an earlier release. OLD is the folder with the programs of that release; without it, hosts are
restarted with the same programs. tests/formats/release names the tests for each release, and scripts/soak runs them."""
import concurrent.futures
import contextlib, os, shutil, signal, subprocess, sys, time
import pytest
import cluster
from cluster import wait_until
from copier import Copier, check
from defects import paused
from hosts import Hosts

sys.path.insert(0, str(cluster.top / 'tests/formats'))
import stored, stored_features
from life_cycle import wait_redundant
from test_import import Moving
from test_mount_restart import Supervised, is_locked

OLD = os.environ.get('OLD', str(cluster.bindir))


class Releases(Hosts):
    """Starts programs of the earlier release until `new` is set."""
    new = False

    def start(self, name, *cmd, env=None):
        return super().start(name, *cmd, env={**(env or {}), **({} if self.new else self.old_env())})

    def old_env(self):
        return {'PATH': f'{OLD}:{os.environ["PATH"]}'}


def redundant(c):
    return 'Data redundancy: normal' in c.dmg('pool', 'query', 'tank').out


def new_client_writes(c, mnt):
    (c.dir / 'by a new client').write_text('new')
    c.daos('fs', 'copy', '--src', c.dir / 'by a new client', '--dst', 'daos://tank/home', check=True)
    assert (mnt / 'by a new client').read_text() == 'new'


def new_client_reads(c, mnt):
    """Engines of 8d816ae refuse each transaction of a later client, and a copy into a container needs one."""
    with open(mnt / 'by an old client', 'w') as file:
        print('old', file=file, flush=True)
        os.fsync(file.fileno())
    c.daos('fs', 'copy', '--src', 'daos://tank/home/by an old client', '--dst', c.dir, check=True)
    assert (c.dir / 'by an old client').read_text() == 'old\n'


def upgrade_under_load(c, new_client=new_client_writes):
    """Hosts get the new release one by one, while a program writes files."""
    c.daos('cont', 'create', 'tank', 'home', '--type', 'POSIX', env={'DFS_PLAIN_LAYOUT': '1'}, check=True)
    root = c.mount(env=c.old_env()) / 'files'
    root.mkdir()
    copier = Copier(c, root, int(os.environ.get('SEED', '1')))
    c.new = True
    for i in range(3):
        n, begin = len(copier.synced), time.monotonic()
        c.stop(f'server{i}')
        c.start_again(i)
        wait_until('the program goes on', lambda: len(copier.synced) > n + 20 or copier.error, 120)
        wait_until('copies of everything', lambda: redundant(c), 120)
        print(f'host {i} is upgraded: a pause of {copier.pause_since(begin):.1f} s', flush=True)
        if i == 0: # clients of both releases, engines of both
            new_client(c, root.parent)
    c.stop('agent', signal.SIGTERM)
    c.start_agent()
    n = len(copier.synced)
    wait_until('a client of the earlier release goes on', lambda: len(copier.synced) > n + 20 or copier.error, 120)
    copier.stop()
    assert not copier.error, f'the program saw {copier.error}'
    check(root, copier)
    c.umount(root.parent)
    c.wait_closed('tank', 'home')
    check(c.mount(name='other') / 'files', copier)


def test_one_by_one():
    if 'OLD' not in os.environ:
        pytest.skip('without OLD, test_with_all_features covers this')
    with Releases(disk='2GiB', security='none') as c:
        c.up()
        c.pool('tank', '4800MB', '--properties=rd_fac:1')
        upgrade_under_load(c, new_client_reads)


def test_with_all_features_of_the_fabric():
    """Both releases authenticate each other over the network, whichever of them calls."""
    if 'OLD' not in os.environ:
        pytest.skip('needs the programs of an earlier release')
    with Releases(disk='2GiB', security='encrypted') as c:
        c.up()
        c.pool('tank', '4800MB', '--properties=rd_fac:1')
        upgrade_under_load(c)


def test_with_all_features():
    with Releases(disk='2GiB') as c:
        c.up()
        c.pool('tank', '4800MB', '--properties=rd_fac:1')
        stored_features.write(c, c.old_env())
        upgrade_under_load(c)
        stored_features.check_containers(c, c.old_env())
        stored_features.check(c)


def test_backups_between_releases():
    """A new `daos` gets no wrong answer from old engines, and an old one restores what a new one wrote."""
    if 'OLD' not in os.environ:
        pytest.skip('needs the programs of an earlier release')
    with stored.new_cluster() as c:
        new, c.env['PATH'] = {'PATH': c.env['PATH']}, f'{OLD}:{os.environ["PATH"]}'
        c.up()
        c.pool(size='100MB')
        c.cont()
        m = c.mount()
        (m / 'file').write_text('text')
        c.daos('cont', 'create-snap', 'tank', 'home', '--snap', 'first', check=True)
        for env, mode in (None, 0o600), (new, 0o640), (new, 0o604):
            (m / 'file').chmod(mode)
            c.daos('cont', 'backup', 'tank', 'home', '--to', c.dir / 'backup', check=True, env=env)
        c.daos('cont', 'restore', 'tank', 'copy', '--from', c.dir / 'backup', check=True)
        c.daos('cont', 'backup', 'tank', 'home', '--to', c.dir / 'backup', check=True)
        assert '4 of 4 backups' in c.daos('cont', 'verify-backup', '--from', c.dir / 'backup', check=True, env=new).out
        assert (c.mount(cont='copy', name='copy') / 'file').stat().st_mode & 0o777 == 0o604
        c.umount(m)
        wait_until('the mount has closed the container', lambda: 'Done!' in c.daos('fs', 'check', 'tank', 'home').out)
        r = c.daos('cont', 'rollback', 'tank', 'home', '--snap', 'first', env=new)
        assert r.rc == 0 or 'Finish the upgrade first' in r.err, r
        assert (c.mount() / 'file').stat().st_mode & 0o777 == (0o644 if r.rc == 0 else 0o604)


def test_upgraded_layout_between_releases():
    """Old engines serve the progressive layout. Old clients are refused with a message, and their check removes nothing."""
    if 'OLD' not in os.environ:
        pytest.skip('needs the programs of an earlier release')
    with stored.new_cluster() as c:
        new, c.env['PATH'] = {'PATH': c.env['PATH']}, f'{OLD}:{os.environ["PATH"]}'
        c.up()
        c.pool(size='100MB')
        c.cont()
        m = c.mount()
        (m / 'old').write_text('text')
        c.umount(m)
        c.repeat_while('it is in use', 'daos', 'fs', 'upgrade', 'tank', 'home', env=new)  # The old dfuse closes it late.
        files = {'old': b'text', 'small': b'small', 'large': os.urandom(3 << 20)}
        m = c.mount(env=new)
        for name in 'small', 'large':
            (m / name).write_bytes(files[name])
        c.umount(m)
        wait_until('the mount has closed the container', lambda: 'Done!' in c.daos('fs', 'check', 'tank', 'home', env=new).out)
        for nr, command in enumerate((('daos', 'fs', 'check', 'tank', 'home', '--flags', 'remove'), ('dfuse', m, 'tank', 'home'))):
            log = c.dir / f'refusal{nr}.txt'
            r = c.run(*command, env={'D_LOG_FILE': str(log)})
            assert r.rc != 0 and 'layout version 3075; this library knows' in r.err + log.read_text(), r
        m = c.mount(env=new)
        assert {p.name: p.read_bytes() for p in m.iterdir()} == files


def test_new_containers_between_releases():
    """Old clients are refused by a new container, unless it was created for them. Such a container can be upgraded later."""
    if 'OLD' not in os.environ:
        pytest.skip('needs the programs of an earlier release')
    with stored.new_cluster() as c:
        old = {'PATH': f'{OLD}:{os.environ["PATH"]}'}
        c.up()
        c.pool(size='100MB')
        c.cont()
        log = c.dir / 'refusal.txt'
        (c.dir / 'refused').mkdir()
        r = c.run('dfuse', c.dir / 'refused', 'tank', 'home', env={**old, 'D_LOG_FILE': str(log)})
        assert r.rc != 0 and 'layout version 3075; this library knows' in r.err + log.read_text(), r
        c.daos('cont', 'create', 'tank', 'shared', '--type', 'POSIX', env={'DFS_PLAIN_LAYOUT': '1'}, check=True)
        files = {'by_old': os.urandom(3 << 20), 'by_new': os.urandom(3 << 20)}
        for name, env in ('by_new', None), ('by_old', old):
            m = c.mount(cont='shared', name=name, env=env)
            (m / name).write_bytes(files[name])
            stored_features.sync(m, m / name)
            assert (m / 'by_new').read_bytes() == files['by_new']
            c.umount(m)
            c.wait_closed('tank', 'shared')
        wait_until('the upgrade succeeds', lambda: 'is upgraded' in c.daos('fs', 'upgrade', 'tank', 'shared').out)
        assert {p.name: p.read_bytes() for p in c.mount(cont='shared').iterdir()} == files


def test_mounts_between_releases():
    """They would not see each other's locks, so the second one is refused, and a message names the host to upgrade."""
    if 'OLD' not in os.environ:
        pytest.skip('needs the programs of an earlier release')
    with stored.new_cluster() as c:
        old, refused, host = {'PATH': f'{OLD}:{os.environ["PATH"]}'}, c.dir / 'refused', os.uname().nodename.split('.')[0]
        refused.mkdir()
        c.up()
        c.pool(size='100MB')
        c.daos('cont', 'create', 'tank', 'home', '--type', 'POSIX', env=old, check=True)
        m = c.mount(env=old)
        r = c.run('dfuse', refused, 'tank', 'home', env={'D_LOG_FILE': ''})
        assert r.rc != 0 and 'earlier release' in r.err and f"'{host}" in r.err, r
        c.umount(m)
        c.wait_closed('tank', 'home')
        (c.mount() / 'file').write_text('new')
        assert c.run('dfuse', refused, 'tank', 'home', env=old).rc != 0
        assert any(f"upgrade host '{host}" in log.read_text() for log in c.dir.glob('*.log'))
        assert (c.mount('tank', 'home', '--read-only', name='reader', env=old) / 'file').read_text() == 'new'


def test_an_idle_old_mount_waits_for_the_new_one():
    """After a restart of the servers, its handle looks like that of a crashed host, until it is used."""
    if 'OLD' not in os.environ:
        pytest.skip('needs the programs of an earlier release')
    with stored.new_cluster() as c, concurrent.futures.ThreadPoolExecutor() as pool:
        env, refused = {'PATH': f'{OLD}:{os.environ["PATH"]}'}, c.dir / 'refused'
        refused.mkdir()
        c.up()
        c.pool(size='100MB')
        c.daos('cont', 'create', 'tank', 'home', '--type', 'POSIX', env=env, check=True)
        old = c.mount('tank', 'home', '--disable-caching', name='old', env=env)
        c.dmg('system', 'stop', check=True)
        c.dmg('system', 'start', check=True)
        new = c.mount()
        write = pool.submit((old / 'file').write_text, 'old')
        cluster.wait_until('the old mount is refused', lambda: any('upgrade host' in log.read_text() for log in c.dir.glob('*.log')))
        assert not write.done() and os.listdir(new) == []
        c.umount(new)
        assert write.result() == 3 and (old / 'file').read_text() == 'old'
        assert 'earlier release' in c.run('dfuse', refused, 'tank', 'home').err


@contextlib.contextmanager
def old_supervised_mounts(*options):
    """Yields a system, and one mount of the earlier release for each of @options. The package has been upgraded under them."""
    if 'OLD' not in os.environ or cluster.kernel_version() < (6, 9):
        pytest.skip('needs the programs of an earlier release, and Linux 6.9')
    with stored.new_cluster() as c, contextlib.ExitStack() as stack:
        c.up()
        c.pool(size='100MB')
        c.run(f'{OLD}/daos', 'cont', 'create', 'tank', 'home', '--type', 'POSIX', check=True)
        program = shutil.copy(f'{OLD}/dfuse', c.dir)
        mounts = [stack.enter_context(Supervised(c, f'old{nr}', 'tank', 'home', '-t', '2', '-o', option, program=program))
                  for nr, option in enumerate(options)]
        os.rename(shutil.copy(cluster.bindir / 'dfuse', c.dir / 'new'), program)
        yield c, *mounts


WRITER = """import fcntl, os
with open('locked', 'w+b', 0) as locked, open('removed', 'w+b', 0) as removed:
    os.unlink('removed')
    fcntl.flock(locked, fcntl.LOCK_EX)
    for f in locked, removed:
        f.write(b'before')
    print(flush=True)
    input()
    for f in locked, removed:
        f.write(b' after')
        os.fsync(f.fileno())
        os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        assert os.pread(f.fileno(), 100, 0) == b'before after', f.name
"""


@contextlib.contextmanager
def files_in_use(mnt):
    """Another process keeps the dirty files open, because each command that this one starts would flush them."""
    writer = subprocess.Popen([sys.executable, '-c', WRITER], cwd=mnt, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    try:
        assert writer.stdout.readline()
        yield
        writer.communicate(b'\n', 60)
        assert writer.returncode == 0
    finally:
        writer.kill()


@pytest.mark.parametrize('restart', [Supervised.crash, Supervised.upgrade])
def test_old_supervised_mount_is_taken_over(restart):
    with old_supervised_mounts('read_leases') as (c, m), files_in_use(m.mnt):
        restart(m)
        assert os.path.samefile(f'/proc/{m.daemon()}/exe', c.dir / 'dfuse')
        m.upgrade()  # under the old supervisor
        assert is_locked(c, c.mount() / 'locked')


def test_old_supervised_mount_with_write_back_keeps_its_release():
    with old_supervised_mounts('rw', 'rw') as (c, m, other):
        with files_in_use(m.mnt):
            m.crash()
            refused = c.run('dfuse', '--upgrade', m.mnt)
            assert refused.rc == 1 and 'keeps working' in refused.err and 'mount it again' in refused.err, refused
            assert 'write-back cache' in (c.dir / 'client.log').read_text()
            assert is_locked(c, other.mnt / 'locked')
        assert (other.mnt / 'locked').read_text() == 'before after'


def test_old_supervised_mount_loses_nothing_while_it_is_refused():
    """The way around the defect old-mount-cannot-restart."""
    with old_supervised_mounts('rw') as (c, m), files_in_use(m.mnt):
        with paused(m.supervisor.pid):
            m.crash()
            c.wait_closed('tank', 'home')
            new = c.mount()
        wait_until('the old daemon is refused', lambda: 'cannot resume' in (c.dir / 'client.log').read_text())
        c.umount(new)


def test_mounts_older_than_the_servers():
    """Earlier servers have not recorded that these clients are of this release."""
    if 'OLD' not in os.environ:
        pytest.skip('needs the programs of an earlier release')

    def gets_lock(mnt):
        return c.run('flock', '-n', mnt / 'file', 'true').rc == 0
    with Releases(replicas=1, nr=1) as c:
        c.up()
        c.pool(size='100MB')
        c.daos('cont', 'create', 'tank', 'home', '--type', 'POSIX', env=c.old_env(), check=True)
        c.new = True
        mounts = [c.mount(name=name) for name in ('one', 'two')]
        c.stop('server0')
        c.start_again(0)
        wait_until('both mounts can lock', lambda: all(map(gets_lock, mounts)), 30)
        assert gets_lock(c.mount(name='three'))


def test_all_at_once():
    """For a release whose engines cannot work together with later ones."""
    with stored.new_cluster() as c:
        new_path, c.env['PATH'] = c.env['PATH'], f'{OLD}:{os.environ["PATH"]}'
        c.up()
        c.pool(size='100MB')
        c.cont()
        m = c.mount()
        stored.write_tree(m)
        stored_features.sync(m, *(p for p in m.rglob('*') if not p.is_symlink()))
        c.umount(m)
        c.dmg('system', 'stop', check=True)
        c.down()
        c.env['PATH'] = new_path
        c.up(format=False)
        assert stored.differences(c.mount()) == []


def test_import_after_one_start():
    """The disks of a system that the earlier release made are enough once this release has started on them."""
    if 'OLD' not in os.environ:
        pytest.skip('needs the programs of an earlier release')
    with Moving(3) as c:
        new_path, c.env['PATH'] = c.env['PATH'], f'{OLD}:{c.env["PATH"]}'
        c.up().fill()
        c.env['PATH'] = new_path
        for i in range(3):
            c.stop(f'server{i}')
            c.start_again(i)
        wait_until('the disks describe the system', lambda: all(b'soaddesc' in c.description(i) for i in range(3)), 120)
        wait_redundant(c)
        c.destroy(0, 1, 2)
        for old_host, new_host in (1, 3), (2, 4), (0, 5):
            c.move_disks(old_host, new_host)
        first = c.import_host(3)
        for i in 4, 5:
            c.import_host(i, first['storage_token'])
        c.follow(3, first['client_token'])
        c.check_data()
