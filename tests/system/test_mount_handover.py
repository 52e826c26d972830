# SPDX-License-Identifier: BSD-2-Clause-Patent
"""What a daemon has acknowledged reaches the next one: through the journal after a crash, and on every mount in an upgrade."""
import concurrent.futures, contextlib, errno, fcntl, mmap, os, pathlib, random, shutil, signal, subprocess, tarfile
import pytest
import cluster
from cluster import Cluster, wait_until
from defects import outcome, paused
from test_mount_loss import caches_data
from test_mount_restart import Supervised, errno_of, is_locked, is_mounted, libc, text_of
from test_quota import usage
from test_read_leases import cost_of

ROUNDS = int(os.environ.get('RESTART_ROUNDS', 3))
IOCTL_IL, IOCTL_EVICT, MNT_FORCE, MNT_DETACH = 0x8040a3c1, 0x8030a3cc, 1, 2
needs_resend = pytest.mark.skipif(cluster.kernel_version() < (6, 9), reason='the kernel cannot repeat requests')


@cluster.shared
def system():
    c = Cluster(disk='1600MiB').up()
    c.pool('tank', '600MB', '--tier-ratio', '30')  # with less metadata space there are no write leases
    c.cont()
    c.other = c.mount('tank', 'home', '--disable-caching', name='other')
    return c


@pytest.fixture
def c():
    return system()


@pytest.fixture
def there(c, request):
    (c.other / request.node.name).mkdir()
    return c.other / request.node.name


def handle_nr(c, cont):
    return c.daos('-j', 'cont', 'query', 'tank', cont, check=True).json['response']['num_handles']


@contextlib.contextmanager
def unsupervised(c, subdir, *wrapper):
    """Yields the mount point and the process of `dfuse -f`."""
    mnt = c.dir / subdir.name
    mnt.mkdir()
    process = c.start(mnt.name, *wrapper, 'dfuse', '-f', '-t', '2', '-o', f'no_io_uring,subdir={subdir.name}', mnt, 'tank', 'home')
    wait_until('it is mounted', lambda: is_mounted(mnt))
    try:
        yield mnt, process
    finally:
        c.run('umount', '--force', '--lazy', mnt)
        c.stop(mnt.name)


def contents(top):
    def content(path):
        return os.readlink(path) if path.is_symlink() else contents(path) if path.is_dir() else path.read_bytes()
    return {path.name: (path.lstat().st_mode, content(path)) for path in top.iterdir()}


def write_at(path, data, at, flags=0):
    fd = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_NOFOLLOW | flags, 0o644)
    os.pwrite(fd, data, at)
    os.close(fd)


def change_at_random(generator, tops):
    """Makes the same call below each of @tops. The names of files and of directories differ."""
    dir = pathlib.Path(*generator.choices('de', k=generator.randrange(3)))
    a, b = (dir / generator.choice('fgh') for _ in range(2))
    data, mode = generator.randbytes(generator.choice([1, 100, 9000])), generator.choice([0o600, 0o755])
    call = generator.choice([lambda top: write_at(top / a, data, 0), lambda top: write_at(top / a, data, 0, os.O_EXCL),
                             lambda top: write_at(top / a, data, 0, os.O_APPEND), lambda top: os.truncate(top / a, 50),
                             lambda top: os.rename(top / a, top / b), lambda top: os.unlink(top / a),
                             lambda top: os.chmod(top / a, mode), lambda top: os.symlink('no/where', top / a),
                             lambda top: os.makedirs(top / dir), lambda top: shutil.rmtree(top / dir / 'd')])
    assert len({errno_of(call, top) for top in tops}) == 1


def restarts_change_nothing(c, here, there, restarts):
    """A program changes a tree and a local copy of it, and keeps writing to an old file."""
    def work():
        generator = random.Random(int(os.environ.get('SEED', 1)))
        with open(here / 'old', 'r+b', 0) as ours, open(local / 'old', 'r+b', 0) as copy:
            while is_running:
                change_at_random(generator, (here, local))
                data, at = generator.randbytes(300), generator.randrange(3 << 20)
                steps.append([os.pwrite(f.fileno(), data, at) for f in (ours, copy)])

    local, is_running, steps = c.dir / f'{there.name}.local', True, []
    local.mkdir()
    for top in (there, local):
        (top / 'old').touch()
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        job = pool.submit(work)
        try:
            for restart in restarts:
                steps.clear()
                wait_until('the program goes on', lambda: len(steps) > 30 or job.done())
                restart()
        finally:
            is_running = False
    job.result()
    assert contents(there) == contents(local) == contents(here)


def daemon_kill(m):
    """Unlike Supervised.crash(), this sends no request that would store the changes."""
    pid = int(text_of(f'/proc/{m.supervisor.pid}/task/{m.supervisor.pid}/children').split()[-1])
    os.kill(pid, signal.SIGKILL)
    wait_until('the daemon is dead', lambda: not text_of(f'/proc/{pid}/cmdline'))


# ---- crashes ----

@needs_resend
def test_crashes_lose_no_cached_change(c, there):
    with Supervised(c, 'supervised', 'tank', 'home', '-t', '2') as m:
        restarts_change_nothing(c, m.mnt / there.name, there, [lambda: daemon_kill(m)] * 3 * ROUNDS)


@needs_resend
@pytest.mark.parametrize('leases', ['valid', 'expired'])
def test_the_next_daemon_stores_the_journal(c, there, leases):
    with Supervised(c, 'supervised', 'tank', 'home') as m, open(m.mnt / there.name / 'temporary', 'w+b', 0) as temporary:
        here = m.mnt / there.name
        with paused(m.supervisor.pid):
            os.unlink(temporary.name)
            temporary.write(b'unnamed')
            (here / 'a/b').mkdir(parents=True)
            (here / 'a/b/draft').write_text('text')
            (here / 'a/b/draft').rename(here / 'a/b/f')
            for name in ('a/b/f', 'a/b'):
                os.utime(here / name, (7, 7))
            daemon_kill(m)
            if leases == 'expired':
                (there / 'theirs').touch()
        os.posix_fadvise(temporary.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        assert os.pread(temporary.fileno(), 100, 0) == b'unnamed'
        assert os.listdir(there / 'a/b') == ['f'] and (there / 'a/b/f').read_text() == 'text'
        assert [(there / name).stat().st_mtime for name in ('a/b/f', 'a/b')] == [7, 7] and not (there / 'temporary').exists()


@needs_resend
@pytest.mark.parametrize('company', ['alone', 'beside-a-mount'])
def test_a_check_spares_the_data_whose_names_are_in_the_journal(c, company, monkeypatch):
    c.cont('tank', company)
    monkeypatch.setitem(c.env, 'DFS_TEST_NO_FLUSH_TIMER', '1')
    data = random.randbytes(3 << 20)
    with contextlib.ExitStack() as stack:
        if company != 'alone':
            stack.callback(c.umount, c.mount('tank', company, name='company'))
        m = stack.enter_context(Supervised(c, 'supervised', 'tank', company, '--lock-timeout=2'))
        with paused(m.supervisor.pid):
            (m.mnt / 'f').write_bytes(data)
            daemon_kill(m)
            wait_until('the handle is closed', lambda: handle_nr(c, company) == (1 if company == 'alone' else 2))
            r = c.daos('fs', 'check', 'tank', company, '--flags', 'remove')
        assert (m.mnt / 'f').read_bytes() == data, r


@needs_resend
@pytest.mark.parametrize('event', ['crash', 'upgrade'])
def test_the_next_daemon_reports_each_file_that_has_lost_a_conflict(c, there, event, monkeypatch):
    monkeypatch.setitem(c.env, 'DFS_TEST_NO_FLUSH_TIMER', '1')
    with Supervised(c, 'supervised', 'tank', 'home') as m:
        pid = m.supervisor.pid if event == 'crash' else m.daemon()
        fds = {name: os.open(m.mnt / there.name / name, os.O_RDWR | os.O_CREAT) for name in 'abc'}
        for fd in fds.values():
            os.write(fd, b'mine')
        with paused(pid):
            if event == 'crash':
                daemon_kill(m)
            for name in fds:
                (there / name).write_text('theirs')
        if event == 'upgrade':
            assert outcome(os.fsync, fds['a']) == 'EIO'
            m.upgrade()
        assert {(outcome(os.fsync, fd), outcome(os.close, fd)) for fd in fds.values()} == {('EIO', 'EIO')}
    assert sorted(path.read_text() for path in there.iterdir()) == ['mine'] * 3 + ['theirs'] * 3


@needs_resend
def test_a_later_daemon_reports_no_conflict_of_a_file_that_was_closed(c, there, monkeypatch):
    monkeypatch.setitem(c.env, 'DFS_TEST_NO_FLUSH_TIMER', '1')
    with Supervised(c, 'supervised', 'tank', 'home') as m:
        here, idle_nr = m.mnt / there.name, m.open_nr()
        (here / 'f').write_text('mine')
        with paused(m.supervisor.pid):
            daemon_kill(m)
            (there / 'f').write_text('theirs')
        wait_until('the file is closed', lambda: m.open_nr() == idle_nr)  # The kernel tells dfuse later, perhaps only after the crash.
        m.crash()
        kept, = here.glob('f.conflict-*')
        with open(kept, 'r+b', 0) as file:
            assert [outcome(os.fsync, file.fileno()) for _ in range(2)] == ['EIO', None], 'the directory reports it once'
            m.crash()
            os.fsync(file.fileno())
        assert c.run('sync', here).rc == 1
        m.crash()
        assert [c.run('sync', '-f', m.mnt).rc for _ in range(2)] == [1, 0], 'no fsync uses this error up'
        m.crash()
        cluster.store(m.mnt)


@needs_resend
def test_the_next_daemon_reports_each_file_that_no_longer_fits(c, monkeypatch):
    c.pool('tight', '300MB', '--tier-ratio', '50')
    c.cont('tight', 'home')
    monkeypatch.setitem(c.env, 'DFS_TEST_NO_FLUSH_TIMER', '1')
    with Supervised(c, 'supervised', 'tight', 'home') as m, contextlib.ExitStack() as stack:
        stack.callback(c.umount, other := c.mount('tight', 'home', '--disable-caching', name='filler'))
        (other / 'dir').mkdir()
        filler = stack.enter_context(open(other / 'filler', 'wb', 0))
        fds = [os.open(m.mnt / 'dir' / name, os.O_RDWR | os.O_CREAT) for name in ('a', 'b', 'removed')]
        for fd in fds:
            os.write(fd, bytes(200_000))
        os.unlink(m.mnt / 'dir/removed')
        with paused(m.supervisor.pid):
            daemon_kill(m)
            for size in 4 << 20, 1 << 20, 100_000:
                wait_until('the pool is full', lambda: outcome(filler.write, bytes(size)) == 'ENOSPC', first_pause=0)
        results = [(outcome(os.fsync, fd), outcome(os.close, fd), (other / 'dir' / name).exists()) for fd, name in zip(fds, 'abc')]
    assert all(result[:2] == ('EIO', 'EIO') or result[2] for result in results[:2]) and results[2][:2] == ('EIO', 'EIO'), results


@needs_resend
def test_a_check_frees_the_data_of_a_dead_supervisor_when_it_evicts(c, monkeypatch):
    c.cont('tank', 'abandoned')
    monkeypatch.setitem(c.env, 'DFS_TEST_NO_FLUSH_TIMER', '1')
    m = Supervised(c, 'abandoned', 'tank', 'abandoned')
    with paused(m.supervisor.pid):
        (m.mnt / 'f').write_bytes(random.randbytes(3 << 20))
        daemon_kill(m)
        m.supervisor.kill()
    libc.umount2(os.fsencode(m.mnt), MNT_DETACH)
    assert 'leaked OIDs in namespace = 1' in c.daos('fs', 'check', 'tank', 'abandoned', '--flags', 'remove,evict', check=True).out
    assert c.daos('-j', 'fs', 'clients', 'tank', 'abandoned', check=True).json['response']['clients'] == []


@needs_resend
def test_a_write_survives_a_kill_while_the_daemon_reads_it(c, there):
    """The kernel fails a request if its copy needs a new page of a dying process. So the kill comes when the daemon's memory grows."""
    def page_nr():
        return int(text_of(f'/proc/{pid}/statm').split()[1])

    (there / 'f').touch()
    with Supervised(c, 'supervised', 'tank', 'home') as m, open(m.mnt / there.name / 'f', 'r+b', 0) as f, \
            concurrent.futures.ThreadPoolExecutor(1) as pool:
        for round in range(2 * ROUNDS):
            pid, data = m.daemon(), bytes([round]) * (1 << 20)
            before = page_nr()
            written = pool.submit(os.pwrite, f.fileno(), data, 0)
            while page_nr() < before + 32 and not written.done():
                pass
            os.kill(pid, signal.SIGKILL)
            assert written.result() == len(data)
    assert (there / 'f').read_bytes() == data


@needs_resend
def test_a_supervised_mount_with_a_quota_unpacks_with_few_requests(c, monkeypatch):
    monkeypatch.setitem(c.env, 'DFS_TEST_NO_FLUSH_TIMER', '1')  # test_quota.py counts the batches that follow the clock
    c.cont('tank', 'limited')
    c.daos('fs', 'set-quota', 'tank', 'limited', '--bytes', '1TB', check=True)
    names = [f'top/{i // 100}/{i}' for i in range(400)]
    with tarfile.open(c.dir / 'tree.tar', 'w') as archive, open('/dev/urandom', 'rb') as source:
        for member in map(tarfile.TarInfo, names):
            member.size = 3000
            archive.addfile(member, source)

    def unpack():
        c.run('tar', '-xf', c.dir / 'tree.tar', '-C', m.mnt, check=True)
        os.statvfs(m.mnt)  # stores the cached changes
    with Supervised(c, 'supervised', 'tank', 'limited') as m:
        request_nr = cost_of(c, m.mnt, unpack)['engines']
        for round in range(ROUNDS):  # the journal has the charges too
            (m.mnt / str(round)).mkdir()
            (m.mnt / str(round) / 'f').write_bytes(bytes(3000))
            daemon_kill(m)
        m.daemon()
    counted = usage(c, 'tank', 'limited')
    c.daos('fs', 'recount-quota', 'tank', 'limited', check=True)
    assert counted == usage(c, 'tank', 'limited') and counted['/'][0] == 3000 * (len(names) + ROUNDS)
    print(f'{request_nr / len(names):.2f} requests for a name')
    assert request_nr <= 1.5 * len(names)


@needs_resend
def test_receipts_of_appends_are_no_data(c, there):
    with Supervised(c, 'supervised', 'tank', 'home') as m:
        for data in (b'a' * 1000000, b'b' * 100000, b'c'):
            write_at(m.mnt / there.name / 'log', data, 0, os.O_APPEND)
    assert (there / 'log').read_bytes() == b'a' * 1000000 + b'b' * 100000 + b'c'
    for size in (1 << 20, 5, 0):
        os.truncate(there / 'log', size)
        assert (there / 'log').stat().st_size == len((there / 'log').read_bytes()) == size


@needs_resend
def test_a_write_error_is_kept_until_it_is_reported(c):
    c.cont('tank', 'refusing')
    c.daos('fs', 'set-quota', 'tank', 'refusing', '--bytes', '1TB', check=True)
    with Supervised(c, 'supervised', 'tank', 'refusing') as m:
        (m.mnt / 'f').touch()
        m.upgrade()  # the file leaves the cache of new files, which would refuse the write at once
        with open(m.mnt / 'f', 'r+b', 0) as f:
            os.pwrite(f.fileno(), b'beyond the quota', 1 << 41)
            daemon_kill(m)
            m.upgrade()
            assert errno_of(os.fsync, f.fileno()) == errno.EDQUOT
        m.upgrade()
        with open(m.mnt / 'f', 'r+b', 0) as f:
            f.write(b'within')
            os.fsync(f.fileno())


@needs_resend
def test_a_rollback_discards_the_journal(c):
    c.cont('tank', 'undone')
    whole = c.mount('tank', 'undone', '--disable-caching', name='whole')
    (whole / 'team').mkdir()
    c.umount(whole)
    c.daos('cont', 'create-snap', 'tank', 'undone', '--snap', 'empty', check=True)
    with Supervised(c, 'supervised', 'tank', 'undone', '-o', 'subdir=team') as m:
        with paused(m.supervisor.pid):
            (m.mnt / 'a').mkdir()
            (m.mnt / 'a/f').write_text('text')
            daemon_kill(m)
            c.daos('cont', 'rollback', 'tank', 'undone', '--snap', 'empty', '--evict', check=True)
        m.upgrade()
        assert os.listdir(m.mnt) == []


@needs_resend
@pytest.mark.parametrize('permission', ['returns', 'stays-away'])
def test_a_daemon_that_may_not_write_keeps_the_journal(c, permission, monkeypatch):
    """A new child would close its copy of the open file, and wait for the dead daemon. So the command starts early."""
    permit = f'daos cont update-acl tank {permission} -e A::OWNER@:'
    c.cont('tank', permission)
    monkeypatch.setitem(c.env, 'DFS_TEST_NO_FLUSH_TIMER', '1')
    with Supervised(c, 'supervised', 'tank', permission) as m:
        withdrawal = subprocess.Popen(f'read line && {permit}rt', shell=True, stdin=subprocess.PIPE, env=c.env)
        top = os.open(m.mnt, os.O_RDONLY)
        wait_until('data is cached', lambda: caches_data(c, m.mnt, pathlib.Path.write_text))
        fd = os.open(m.mnt / 'f', os.O_CREAT | os.O_WRONLY)
        os.write(fd, permission.encode())
        with paused(m.supervisor.pid):
            daemon_kill(m)
            withdrawal.communicate(b'\n')
        assert withdrawal.returncode == 0
        results = [outcome(os.fsync, fd), outcome(os.fsync, fd), outcome(os.close, fd), outcome(os.fsync, top)]
        os.close(top)
        assert results == ['EIO'] * 4 and c.run('sync', '-f', m.mnt).rc == 1
        assert permission in [path.read_text() for path in c.dir.glob('dfuse-unsaved-*')]
        if permission == 'returns':
            c.run(*f'{permit}rwdtTaAo'.split(), check=True)
            m.upgrade()
            assert (m.mnt / 'f').read_text() == permission
        m.supervisor.terminate()
        assert m.supervisor.wait(60) == (0 if permission == 'returns' else 1)


@needs_resend
def test_a_supervisor_that_gives_up_keeps_the_cached_files_on_the_host(c, monkeypatch):
    c.cont('tank', 'given-up')
    monkeypatch.setitem(c.env, 'DFS_TEST_NO_FLUSH_TIMER', '1')
    with Supervised(c, 'supervised', 'tank', 'given-up') as m:
        wait_until('data is cached', lambda: caches_data(c, m.mnt, pathlib.Path.write_text))
        with paused(m.supervisor.pid):
            (m.mnt / 'f').write_text('only in the journal')
            daemon_kill(m)
            libc.umount2(os.fsencode(m.mnt), MNT_FORCE | MNT_DETACH)
        assert m.supervisor.wait(60) == 1
    assert 'only in the journal' in [path.read_text() for path in c.dir.glob('dfuse-unsaved-*')]


@needs_resend
@pytest.mark.parametrize('daemon', ['running', 'dead'])
def test_a_rollback_gives_a_mount_no_other_subdirectory(c, daemon):
    c.cont('tank', daemon)
    whole = c.mount('tank', daemon, '--disable-caching', name='whole')
    (whole / 'team/secret').mkdir(parents=True)
    c.daos('cont', 'create-snap', 'tank', daemon, '--snap', 'predecessor', check=True)
    (whole / 'team').rename(whole / 'former')
    (whole / 'team').mkdir()
    c.umount(whole)
    with Supervised(c, 'confined', 'tank', daemon, '-o', 'subdir=team') as m:
        with paused(m.supervisor.pid):
            if daemon == 'dead':
                daemon_kill(m)
            c.daos('cont', 'rollback', 'tank', daemon, '--snap', 'predecessor', '--evict', check=True)
        assert errno_of(os.stat, m.mnt / 'secret') != 0
        if daemon == 'dead':
            assert c.procs.pop(m.name).wait(60) == 1


# ---- mounts without a supervisor ----

def test_every_mount_can_be_upgraded_on_an_old_kernel(c, there):
    """With this version number, dfuse never asks the kernel to repeat requests."""
    def upgrade():
        assert f'process {process.pid}\n' not in c.run('dfuse', '--upgrade', here, check=True).out

    with unsupervised(c, there, 'setarch', '--uname-2.6') as (here, process):
        (here / 'busy').mkdir()
        with open(here / 'lock', 'w') as lock, open(here / 'temporary', 'w+b', 0) as temporary:
            os.unlink(temporary.name)
            temporary.write(b'unnamed')
            fcntl.flock(lock, fcntl.LOCK_EX)
            waiter = subprocess.Popen(['flock', here / 'lock', 'true'])
            wait_until('it waits', lambda: c.daos('-j', 'fs', 'query', here, check=True).json['response']['statistics']['setlkw'] == 2)
            restarts_change_nothing(c, here / 'busy', there / 'busy', [upgrade] * ROUNDS)
            assert is_locked(c, there / 'lock') and waiter.poll() is None
            os.posix_fadvise(temporary.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
            assert os.pread(temporary.fileno(), 100, 0) == b'unnamed'
        assert waiter.wait(60) == 0
        (here / 'last').write_text('text')
        process.terminate()
        assert process.wait(60) == 0 and not is_mounted(here) and (there / 'last').read_text() == 'text'


def waits_for_pages(pid):
    return any('\nState:\tD' in text_of(task / 'status') and any(word in text_of(task / 'wchan') for word in ('folio', 'fuse', 'page'))
               for task in pathlib.Path(f'/proc/{pid}/task').iterdir())


@pytest.mark.parametrize('has_abort_file', [True, False])
def test_a_daemon_that_is_killed_while_it_drops_pages_ends(c, there, has_abort_file):
    """dfuse does not know the number of a mount that its caller has made, and so cannot find its file in fusectl."""
    mnt = c.dir / there.name
    mnt.mkdir()
    (there / 'f').write_bytes(b'.' * 4096)
    own_mount = 'exec 9<>/dev/fuse; mount -i -t fuse.daos -o fd=9,rootmode=40000,user_id=0,group_id=0 dfuse "$0"; '
    script = 'exec dfuse -f "$0" tank home' if has_abort_file else own_mount + 'exec dfuse -f /dev/fd/9 tank home'
    daemon = c.start(mnt.name, 'sh', '-ec', script, mnt)
    wait_until('it is mounted', lambda: is_mounted(mnt))
    with concurrent.futures.ThreadPoolExecutor(1) as pool, contextlib.ExitStack() as stack:
        fd = os.open(mnt / there.name / 'f', os.O_RDWR)
        stack.callback(errno_of, os.close, fd)
        stack.enter_context(mmap.mmap(fd, 0))[0] = 1
        stack.callback(libc.umount2, bytes(mnt), MNT_FORCE | MNT_DETACH)
        with c.engines_stopped():
            evicted = pool.submit(errno_of, fcntl.ioctl, fd, IOCTL_EVICT, bytes(256))
            wait_until('dfuse waits for the dirty page', lambda: waits_for_pages(daemon.pid))
            daemon.kill()
        assert c.procs.pop(mnt.name).wait(60) == -signal.SIGKILL
        assert evicted.result(60) in (errno.ENOTCONN, errno.ECONNABORTED)


def test_an_intercepted_file_stays_unbuffered_after_an_upgrade(c, there):
    """The library reads from the engines, and tells dfuse so only once."""
    mnt = c.mount('tank', 'home', '-o', 'no_io_uring', name='intercepted')
    with open(mnt / there.name / 'file', 'w+b', 0) as file:
        fcntl.ioctl(file, IOCTL_IL, bytes(64))
        c.run('dfuse', '--upgrade', mnt, check=True)
        for data in b'one', b'two':
            os.pwrite(file.fileno(), data, 0)
            assert (there / 'file').read_bytes() == data
    c.umount(mnt)
