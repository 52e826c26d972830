# SPDX-License-Identifier: BSD-2-Clause-Patent
"""A supervised mount outlives its daemon: after a crash or an upgrade, programs go on and nothing is lost or done twice."""
import concurrent.futures, contextlib, ctypes, errno, fcntl, io, mmap, os, pathlib, random, shutil, signal, sqlite3, subprocess
import sys, time
import pytest
import cluster
from cluster import wait_until
from configurations import System
from defects import paused, write_synced

pytestmark = pytest.mark.skipif(cluster.kernel_version() < (6, 9), reason='the kernel cannot repeat requests')
AT_FDCWD, RENAME_EXCHANGE, PUNCH_HOLE = -100, 2, 3
SYNC_FILE_RANGE_WRITE, MADV_POPULATE_WRITE = 2, 23
libc = ctypes.CDLL(None, use_errno=True)


class Supervised:
    """A supervised mount in the foreground."""

    def __init__(self, c, name, *args, program='dfuse'):
        self.c, self.name, self.mnt = c, name, c.dir / name
        self.mnt.mkdir(exist_ok=True)
        self.supervisor = c.start(name, program, '-f', '--supervise', self.mnt, *args)
        wait_until('it is mounted', lambda: is_mounted(self.mnt))
        os.statvfs(self.mnt)

    def daemon(self):
        """The process that has just answered a request. Daemons that cannot exit yet have no command line."""
        os.statvfs(self.mnt)
        pid = self.supervisor.pid
        children = pathlib.Path(f'/proc/{pid}/task/{pid}/children').read_text().split()
        return next(int(child) for child in reversed(children) if text_of(f'/proc/{child}/cmdline'))

    def crash(self, sig=signal.SIGKILL):
        pid = self.daemon()
        os.kill(pid, sig)
        wait_until('the daemon is dead', lambda: not text_of(f'/proc/{pid}/cmdline'))

    def upgrade(self):
        before = self.daemon()
        self.c.run('dfuse', '--upgrade', self.mnt, check=True)
        assert self.daemon() != before

    def open_nr(self):
        return self.c.daos('-j', 'fs', 'query', self.mnt, check=True).json['response']['open_files']

    def __enter__(self):
        return self

    def __exit__(self, *exc):
        self.c.stop(self.name)


@pytest.fixture(scope='module')
def c():
    with System() as c:
        c.up().pool()
        c.cont()
        yield c


@pytest.fixture(scope='module')
def other(c):
    return c.mount('tank', 'home', '--disable-caching', name='other')


@pytest.fixture(scope='module')
def m(c):
    with Supervised(c, 'supervised', 'tank', 'home', '--thread-count', '2') as m:
        yield m


@pytest.fixture
def there(request, other):
    """The directory of this test, as another client sees it."""
    (other / request.node.name).mkdir()
    return other / request.node.name


@pytest.fixture
def here(m, there):
    return m.mnt / there.name


@pytest.fixture(params=['crash', 'upgrade'])
def restart(request, m):
    return getattr(m, request.param)


def text_of(path):
    with contextlib.suppress(OSError):
        return pathlib.Path(path).read_text()
    return ''


def target_of(link):
    with contextlib.suppress(OSError):
        return os.readlink(link)
    return ''


def is_mounted(mnt):
    return f' {mnt} ' in text_of('/proc/mounts')


def errno_of(call, *args):
    try:
        call(*args)
    except OSError as e:
        return e.errno
    return 0


def is_locked(c, path):
    return c.run('flock', '--nonblock', '-E', '7', path, 'true').rc == 7


# ---- what programs hold ----

def test_descriptors_and_working_directories_go_on(here, there, restart):
    (here / 'dir').mkdir()
    (here / 'dir/link').symlink_to('../dirty')
    os.rename(here / 'dir', here / 'moved')
    shell = subprocess.Popen(['sh', '-c', 'read line; echo made > new; readlink link; ls'], cwd=here / 'moved', text=True,
                             stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    with open(here / 'dirty', 'w+b', buffering=0) as dirty, open(here / 'log', 'ab', buffering=0) as log:
        dirty.write(b'd' * 10000)
        log.write(b'one ')
        numbers = [os.stat(here / name).st_ino for name in ('dirty', 'log', 'moved')]
        with mmap.mmap(dirty.fileno(), 10000) as memory:
            memory[:4] = b'map1'
            restart()
            memory[5000:5004] = b'map2'
        log.write(b'two')
        dirty.write(b'end')
        os.fsync(dirty.fileno())
        assert [os.stat(here / name).st_ino for name in ('dirty', 'log', 'moved')] == numbers
    assert shell.communicate('\n')[0].split() == ['../dirty', 'link', 'new']
    assert (there / 'dirty').read_bytes() == b'map1' + b'd' * 4996 + b'map2' + b'd' * 4996 + b'end'
    assert (there / 'log').read_text() == 'one two' and (there / 'moved/new').read_text() == 'made\n'


def test_files_without_a_name_go_on(here, there, restart):
    with open(here / 'removed', 'w+b', buffering=0) as removed:
        unnamed = os.open(here, os.O_TMPFILE | os.O_RDWR, 0o640)
        os.unlink(here / 'removed')
        for fd in (removed.fileno(), unnamed):
            os.pwrite(fd, b'data', 1 << 20)
            os.setxattr(fd, 'user.a', b'b')
            os.fsync(fd)
            os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
        restart()
        for fd in (removed.fileno(), unnamed):
            assert os.pread(fd, 2 << 20, 0) == bytes(1 << 20) + b'data' and os.getxattr(fd, 'user.a') == b'b'
            assert os.fstat(fd).st_nlink == 0
        name_give(unnamed, here / 'named')
        restart()
        os.close(unnamed)
    assert os.listdir(there) == ['named'] and (there / 'named').read_bytes()[-4:] == b'data'
    assert os.getxattr(there / 'named', 'user.a') == b'b'


def test_a_listing_goes_on(here, there, m):
    names = {f'{i:0200}' for i in range(400)}
    for name in names:
        (there / name).touch()
    with os.scandir(here) as listing:
        seen = [next(listing).name for _ in range(10)]
        for name in seen:
            os.unlink(here / name)
        m.crash()
        seen += [entry.name for entry in listing]
    assert sorted(seen) == sorted(names)


def test_locks_and_their_waiters_go_on(c, here, there, restart):
    with open(here / 'whole', 'w') as whole, open(here / 'range', 'w') as part:
        fcntl.flock(whole, fcntl.LOCK_EX)
        fcntl.lockf(part, fcntl.LOCK_EX, 10)
        waiter = subprocess.Popen(['flock', here / 'whole', 'true'])
        wait_until('it waits', lambda: target_of(f'/proc/{waiter.pid}/fd/3').endswith('/whole'))
        restart()
        assert is_locked(c, here / 'whole') and is_locked(c, there / 'whole') and waiter.poll() is None
        with open(there / 'range', 'r+') as theirs:
            assert errno_of(fcntl.lockf, theirs, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, 9) == errno.EAGAIN
            fcntl.lockf(part, fcntl.LOCK_UN)
            fcntl.lockf(theirs, fcntl.LOCK_EX | fcntl.LOCK_NB)
    assert waiter.wait(60) == 0
    wait_until('closing has released it', lambda: not is_locked(c, there / 'whole'))


def test_what_others_change_during_a_restart_is_seen(here, there, m):
    for name in ('open', 'closed'):
        (here / name).write_bytes(b'o' * 10000)
    with open(here / 'open', 'rb') as reader, open(here / 'closed', 'rb') as closed:
        reader.read(), closed.read(), closed.close()
        pid = m.daemon()
        os.kill(pid, signal.SIGSTOP)
        for name in ('open', 'closed'):
            (there / name).write_bytes(b'new')
        os.kill(pid, signal.SIGKILL)
        assert [(here / name).read_bytes() for name in ('open', 'closed')] == [b'new'] * 2


def test_a_mapping_sees_other_clients_after_a_restart(here, there, restart):
    (there / 'f').write_bytes(b'old')
    with open(here / 'f', 'rb') as f, mmap.mmap(f.fileno(), 0, prot=mmap.PROT_READ) as memory, open(there / 'f', 'r+b', 0) as theirs:
        assert memory[:] == b'old'
        restart()
        theirs.write(b'new')
        wait_until('the mapping has the new bytes', lambda: memory[:] == b'new')


def test_other_containers_and_snapshots_go_on(c):
    for name in ('kept', 'destroyed'):
        c.cont('tank', name)
    with Supervised(c, 'pool', '--pool', 'tank') as m:
        for name in ('destroyed', 'kept'):
            (m.mnt / name / 'f').write_text('old')
        c.daos('cont', 'create-snap', 'tank', 'kept', '--snap', 'then', check=True)
        (m.mnt / 'kept/f').write_text('new')
        fds = [os.open(m.mnt / path, os.O_RDONLY | os.O_DIRECT) for path in ('kept/f', 'kept/.snapshots/then/f', 'destroyed/f')]
        number, listed = os.fstat(fds[1]).st_ino, os.listdir(m.mnt / 'kept/.snapshots')
        assert 'then' in listed
        c.daos('cont', 'destroy', '--force', 'tank', 'destroyed', check=True)
        m.crash()
        assert [os.read(fd, 10) for fd in fds[:2]] == [b'new', b'old'] and errno_of(os.read, fds[2], 10) == errno.ESTALE
        assert os.stat(m.mnt / 'kept/.snapshots/then/f').st_ino == number and os.listdir(m.mnt / 'kept/.snapshots') == listed
        for fd in fds:
            errno_of(os.close, fd)


def test_an_exporting_mount_goes_on(c, there):
    with Supervised(c, 'exported', '--export', 'tank', 'home') as m, open(m.mnt / there.name / 'f', 'wb', buffering=0) as f:
        f.write(b'one ')
        m.crash()
        f.write(b'two')
    assert (there / 'f').read_text() == 'one two'


# ---- requests in flight ----

def name_give(fd, path):
    os.link(f'/proc/self/fd/{fd}', path, src_dir_fd=fd, follow_symlinks=True)


def exchange(a, b):
    assert libc.renameat2(AT_FDCWD, bytes(a), AT_FDCWD, bytes(b), RENAME_EXCHANGE) == 0, os.strerror(ctypes.get_errno())


# Each call works in a directory that has the files a and b, both open, and the directory d. None may succeed twice.
CALLS = {
    'create': lambda dir, fds: os.close(os.open(dir / 'new', os.O_CREAT | os.O_EXCL)),
    'mkdir': lambda dir, fds: os.mkdir(dir / 'new'),
    'symlink': lambda dir, fds: os.symlink('a', dir / 'new'),
    'link': lambda dir, fds: os.link(dir / 'a', dir / 'new'),
    'link_unnamed': lambda dir, fds: name_give(fds['unnamed'], dir / 'new'),
    'unlink': lambda dir, fds: os.unlink(dir / 'a'),
    'rmdir': lambda dir, fds: os.rmdir(dir / 'd'),
    'rename': lambda dir, fds: os.rename(dir / 'a', dir / 'b'),
    'exchange': lambda dir, fds: exchange(dir / 'a', dir / 'b'),
    'append': lambda dir, fds: os.write(fds['a'], b'more'),
    'extend': lambda dir, fds: os.ftruncate(fds['a'], 3 << 20),
    'open_truncating': lambda dir, fds: os.close(os.open(dir / 'b', os.O_WRONLY | os.O_TRUNC)),
    'setxattr': lambda dir, fds: os.setxattr(fds['a'], 'user.new', b'v', os.XATTR_CREATE),
    'removexattr': lambda dir, fds: os.removexattr(fds['a'], 'user.old'),
}


def outcome_of(dir, call, observed, during=lambda call: call()):
    """Makes the call in a new directory. Returns what the descriptors show afterwards, and what is stored after their close."""
    (dir / 'd').mkdir(parents=True)
    fds = {name: os.open(dir / name, os.O_CREAT | os.O_RDWR | os.O_APPEND) for name in 'ab'}
    fds['unnamed'] = os.open(dir, os.O_TMPFILE | os.O_RDWR | os.O_APPEND)
    for name, fd in fds.items():
        os.write(fd, name.encode())
    os.setxattr(fds['a'], 'user.old', b'v')
    during(lambda: call(dir, fds))
    held = {}
    for name, fd in fds.items():
        os.fchmod(fd, 0o600)
        held[name] = os.pread(fd, 100, 0), os.fstat(fd).st_nlink
        os.close(fd)
    return held, cluster.tree(observed), {path.name: sorted(os.listxattr(path)) for path in observed.iterdir()}


@pytest.mark.parametrize('kind', CALLS)
def test_a_call_that_meets_a_crash_takes_effect_once(here, there, m, kind):
    """The kills are spread over the time that the call takes. Wherever one lands, the result must be that of an undisturbed call."""
    def timed(call):
        begin = time.monotonic()
        call()
        seconds.append(time.monotonic() - begin)

    def with_crash(call):
        pid = m.daemon()
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            result = pool.submit(call)
            time.sleep(min(seconds[0], 0.1) * (round + 0.5) / round_nr)
            os.kill(pid, signal.SIGKILL)
            result.result()

    seconds, round_nr = [], int(os.environ.get('RESTART_ROUNDS', 3))
    expected = outcome_of(here / 'calm', CALLS[kind], there / 'calm', timed)
    for round in range(round_nr):
        assert outcome_of(here / str(round), CALLS[kind], there / str(round), with_crash) == expected


def test_a_name_that_another_client_made_during_a_crash_is_not_taken_for_ours(c, here, there, m):
    """Programs use mkdir as a lock."""
    os.stat(here)
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        for round in range(3):
            pid = m.daemon()
            ours = pool.submit(errno_of, os.mkdir, here / str(round))
            os.kill(pid, signal.SIGKILL)
            assert {errno_of(os.mkdir, there / str(round)), ours.result()} == {0, errno.EEXIST}


@pytest.fixture(scope='module')
def uncached(c):
    """Other clients need not wait for the leases of its dead daemon."""
    with Supervised(c, 'uncached', 'tank', 'home', '--disable-caching') as m:
        yield m


def daemon_stop(daemon):
    os.kill(daemon, signal.SIGSTOP)
    wait_until('the daemon has stopped', lambda: cluster.has_stopped(daemon), first_pause=0.001)


def turns_take(m, daemon, result, has_taken_effect):
    """The stopped daemon and the engines take turns, so the daemon sees no reply before the test has looked."""
    def step():
        with paused(*engines):
            os.kill(daemon, signal.SIGCONT)
            concurrent.futures.wait([result], timeout=0.02)
            daemon_stop(daemon)
        assert not result.done(), 'no crash came within the call'
        return any(has_taken_effect() for _ in range(10))

    engines = m.c.engine_pids()
    wait_until('the call has taken effect', step, first_pause=0)


def crash_before_reply(m, call, has_taken_effect, meanwhile):
    """Kills the daemon when the engines have carried the call out, and runs meanwhile() before the restart. Returns the call's errno."""
    daemon = m.daemon()
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        with paused(m.supervisor.pid):
            try:
                daemon_stop(daemon)
                result = pool.submit(errno_of, call)
                turns_take(m, daemon, result, has_taken_effect)
            finally:
                os.kill(daemon, signal.SIGKILL)
            meanwhile()
        return result.result()


@pytest.mark.parametrize('source', ['named', 'unnamed'])
def test_a_link_that_another_client_moves_during_a_restart_is_not_repeated(uncached, there, source):
    """A mail reader moves a message that was just delivered."""
    here = uncached.mnt / there.name
    fd = os.open(here, os.O_TMPFILE | os.O_RDWR) if source == 'unnamed' else os.open(here / 'tmp', os.O_CREAT | os.O_RDWR)
    os.write(fd, b'mail')
    error = crash_before_reply(uncached, lambda: name_give(fd, here / 'new'), (there / 'new').exists,
                               lambda: os.rename(there / 'new', there / 'cur'))
    os.close(fd)
    assert error == 0
    assert not (there / 'new').exists() and (there / 'cur').read_text() == 'mail'


@pytest.mark.parametrize('names', [[], ['tmp'], ['tmp', 'second']], ids=len)
def test_a_link_that_another_client_removes_during_a_restart_stays_removed(uncached, there, names):
    here = uncached.mnt / there.name
    fd = os.open(here / 'tmp', os.O_CREAT | os.O_RDWR) if names else os.open(here, os.O_TMPFILE | os.O_RDWR)
    for name in names[1:]:
        os.link(here / 'tmp', here / name)
    error = crash_before_reply(uncached, lambda: name_give(fd, here / 'new'), (there / 'new').exists, (there / 'new').unlink)
    os.close(fd)
    assert (error, set(os.listdir(there))) == (0, set(names))


def test_a_link_that_replaces_the_first_name_during_a_restart_is_not_repeated(uncached, there):
    here = uncached.mnt / there.name
    (there / 'tmp').touch()
    error = crash_before_reply(uncached, lambda: os.link(here / 'tmp', here / 'new'), (there / 'new').exists,
                               lambda: (os.rename(there / 'new', there / 'cur'), os.unlink(there / 'tmp')))
    assert (error, os.listdir(there)) == (0, ['cur'])


@pytest.mark.parametrize('change', ['move', 'move_back', 'remove'])
def test_a_rename_succeeds_once_whatever_another_client_does_during_a_restart(uncached, there, change):
    here, names = uncached.mnt / there.name, {'move': ['cur'], 'move_back': ['tmp'], 'remove': []}[change]
    (there / 'tmp').touch()
    error = crash_before_reply(uncached, lambda: os.rename(here / 'tmp', here / 'new'), (there / 'new').exists,
                               lambda: os.rename(there / 'new', there / names[0]) if names else os.unlink(there / 'new'))
    assert (error, os.listdir(there)) == (0, names)


@pytest.mark.parametrize('kind, is_in_root', [('mkdir', False), ('mkdir', True), ('create', False), ('symlink', False)])
def test_a_new_name_that_another_client_removes_during_a_restart_stays_removed(uncached, there, kind, is_in_root):
    """The call cannot succeed, because the kernel needs the new file for that."""
    dir = '' if is_in_root else there.name
    new = there.parent / dir / 'new'
    error = crash_before_reply(uncached, lambda: CALLS[kind](uncached.mnt / dir, {}), lambda: os.path.lexists(new),
                               new.rmdir if kind == 'mkdir' else new.unlink)
    assert (error, os.path.lexists(new)) == (errno.EIO, False)


def test_a_name_that_another_client_restores_during_a_restart_is_not_removed_again(uncached, there):
    (there / 'a').touch()
    os.link(there / 'a', there / 'b')
    error = crash_before_reply(uncached, (uncached.mnt / there.name / 'b').unlink, lambda: not (there / 'b').exists(),
                               lambda: os.link(there / 'a', there / 'b'))
    assert (error, sorted(os.listdir(there))) == (0, ['a', 'b'])


TRUNCATIONS = {
    'truncate': lambda path: os.truncate(path, 0),
    'open': lambda path: os.close(os.open(path, os.O_WRONLY | os.O_TRUNC)),
    'create': lambda path: os.close(os.open(path, os.O_WRONLY | os.O_TRUNC | os.O_CREAT)),
}


@pytest.mark.parametrize('change', ['append', 'replace'])
@pytest.mark.parametrize('how', TRUNCATIONS)
def test_a_truncation_keeps_what_another_client_writes_after_it_during_a_restart(uncached, there, how, change):
    """The new bytes are as many as the old ones."""
    def write():
        with open(there / ('f' if change == 'append' else 'next'), 'ab') as file:
            file.write(b'new')
        if change == 'replace':
            os.rename(there / 'next', there / 'f')

    if how != 'create':
        write_synced(there / 'f', b'old')
    error = crash_before_reply(uncached, lambda: TRUNCATIONS[how](uncached.mnt / there.name / 'f'),
                               lambda: (there / 'f').exists() and (there / 'f').stat().st_size == 0, write)
    assert (there / 'f').read_bytes() == b'new'
    assert error == 0 or (error == errno.EIO and change == 'replace' and how != 'truncate')


@pytest.mark.parametrize('how', ['truncate', 'open'])
def test_a_truncation_succeeds_after_a_restart_if_nobody_has_written(uncached, there, how):
    write_synced(there / 'f', b'old')
    path = uncached.mnt / there.name / 'f'
    assert crash_before_reply(uncached, lambda: TRUNCATIONS[how](path), lambda: (there / 'f').stat().st_size == 0, lambda: None) == 0
    assert path.read_bytes() == b''


def test_an_extension_spares_a_file_that_takes_the_name_during_a_restart(uncached, there):
    def replace():
        write_synced(there / 'next', b'new')
        os.truncate(there / 'f', 0)
        os.rename(there / 'next', there / 'f')

    write_synced(there / 'f', b'')
    error = crash_before_reply(uncached, lambda: os.truncate(uncached.mnt / there.name / 'f', 100),
                               lambda: (there / 'f').stat().st_size == 100, replace)
    assert (error, (there / 'f').read_bytes()) == (0, b'new')


@pytest.mark.parametrize('size', [100, 3 << 20])
@pytest.mark.parametrize('how', ['truncate', 'fallocate'])
def test_a_file_that_another_client_shortens_during_a_restart_stays_short(uncached, there, how, size):
    write_synced(there / 'f', b'old')
    with open(uncached.mnt / there.name / 'f', 'r+b', 0) as f:
        error = crash_before_reply(uncached, lambda: f.truncate(size) if how == 'truncate' else os.posix_fallocate(f.fileno(), 0, size),
                                   lambda: (there / 'f').stat().st_size == size, lambda: os.truncate(there / 'f', 3))
    assert (error, (there / 'f').read_bytes()) == (0, b'old')


def test_a_truncation_continues_after_a_crash_between_its_steps(uncached, there):
    """Its first step stores a zero as the new last byte."""
    with open(there / 'f', 'w+b', 0) as f:
        os.pwrite(f.fileno(), b'far', 5 << 20)
        error = crash_before_reply(uncached, lambda: os.truncate(uncached.mnt / there.name / 'f', 2 << 20),
                                   lambda: os.lseek(f.fileno(), 0, os.SEEK_DATA) < 2 << 20, lambda: None)
    assert (error, (there / 'f').stat().st_size, any((there / 'f').read_bytes())) == (0, 2 << 20, False)


def hole_punch(fd, offset, size):
    assert libc.fallocate(fd, PUNCH_HOLE, ctypes.c_long(offset), ctypes.c_long(size)) == 0, os.strerror(ctypes.get_errno())


# Each call changes the first bytes of a file that contains "one.". The second member is what the file contains afterwards.
OVERWRITES = {
    'write': (lambda fd, source: os.write(fd, b'two'), b'two.'),
    'buffered': (lambda fd, source: (os.pwrite(fd, b't', 0), os.pwrite(fd, b'o', 2), os.fsync(fd)), b'tno.'),
    'mapped': (lambda fd, source: os.fsync(fd), b'two.'),
    'copy': (lambda fd, source: os.copy_file_range(source, fd, 3), b'two.'),
    'hole': (lambda fd, source: hole_punch(fd, 0, 3), b'\0\0\0.'),
    'last_hole': (lambda fd, source: hole_punch(fd, 0, 9), bytes(4)),
}


@pytest.mark.parametrize('how', OVERWRITES)
def test_a_write_keeps_what_another_client_writes_after_it_during_a_restart(request, there, how):
    m, (call, result) = request.getfixturevalue('m' if how in ('buffered', 'mapped') else 'uncached'), OVERWRITES[how]
    write_synced(there / 'f', b'one.')
    write_synced(there / 'source', b'two')
    here = m.mnt / there.name
    with open(here / 'f', 'r+b', 0) as f, open(here / 'source', 'rb', 0) as source, open(there / 'f', 'r+b', 0) as other:
        memory = mmap.mmap(f.fileno(), 0) if how == 'mapped' else io.BytesIO()
        memory.write(b'two')
        error = crash_before_reply(m, lambda: call(f.fileno(), source.fileno()), lambda: os.pread(other.fileno(), 9, 0) == result,
                                   lambda: other.write(b'newer'))
        memory.close()
    assert (error, (there / 'f').read_bytes()) == (0, b'newer')


def test_a_long_copy_continues_after_a_crash(uncached, there):
    """It has more pieces than lanes, and ends in a hole. The other client changes the first piece, which is stored.

    That piece is short, so an engine needs no second turn of the daemon to store it.
    """
    here, at, data = uncached.mnt / there.name, (1 << 20) - 9, random.Random(1).randbytes(11 << 20) + bytes(1 << 20)
    write_synced(there / 'source', data)
    with open(here / 'f', 'wb', 0) as f, open(here / 'source', 'rb', 0) as source, open(there / 'f', 'r+b', 0) as other:
        error = crash_before_reply(uncached, lambda: os.copy_file_range(source.fileno(), f.fileno(), len(data), 0, at),
                                   lambda: os.pread(other.fileno(), 9, at) == data[:9], lambda: os.pwrite(other.fileno(), b'new', at))
    is_right = (there / 'f').read_bytes() == bytes(at) + b'new' + data[3:]
    assert error == 0 and is_right


@contextlib.contextmanager
def daemon_reads(daemon, size):
    """Waits at its end until the daemon has read requests with that many bytes."""
    def read_bytes():
        return int(text_of(f'/proc/{daemon}/io').split()[1])

    before = read_bytes()
    yield
    wait_until('the daemon has the requests', lambda: read_bytes() >= before + size, first_pause=0.001)


def test_a_direct_write_outlasts_older_pages_that_are_written_back_after_a_crash(uncached, there):
    """The kernel repeats requests in the order of a hash. Each run of dirty pages is a request, so that some precede the write.

    A run is so long that an engine must fetch it from the daemon, which is dead by then.
    """
    def pages_send(offset, size):
        assert libc.sync_file_range(fd, ctypes.c_long(offset), ctypes.c_long(size), SYNC_FILE_RANGE_WRITE) == 0

    def pages_dirty():
        for offset in range(0, size, run + page):
            assert libc.madvise(ctypes.c_void_p(address + offset), ctypes.c_size_t(run), MADV_POPULATE_WRITE) == 0
        pages_send(0, size)

    m, page, run, run_nr = uncached, mmap.PAGESIZE, 32 << 10, 24
    size = run_nr * (run + page)
    write_synced(there / 'f', b'o' * 2 * size)
    with open(m.mnt / there.name / 'f', 'r+b', 0) as f, open(there / 'f', 'rb', 0) as other, mmap.mmap(f.fileno(), 0) as memory, \
            concurrent.futures.ThreadPoolExecutor(3) as pool:
        fd, address, daemon = f.fileno(), ctypes.addressof(ctypes.c_char.from_buffer(memory)), m.daemon()
        os.pwrite(fd, b'o', 0)  # Only the first write asks for capabilities.
        memory.madvise(mmap.MADV_RANDOM)
        memory[-1:] = b'm'
        with paused(m.supervisor.pid):
            try:
                with paused(*m.c.engine_pids()):
                    with daemon_reads(daemon, page):  # The write waits for this page, so the read of the others overtakes it.
                        pages_send(2 * size - page, page)
                    with daemon_reads(daemon, size):
                        write = pool.submit(os.pwrite, fd, b'W' * size, 0)
                    memory.madvise(mmap.MADV_WILLNEED, 0, size)
                    daemon_stop(daemon)
                # A read waits for a write that the engine has fetched in part, and the turns must go on meanwhile.
                probe = pool.submit(wait_until, 'the write is stored', lambda: os.pread(other.fileno(), 1, 0) == b'W', 60, 0.001)
                turns_take(m, daemon, concurrent.futures.Future(), lambda: concurrent.futures.wait([probe], timeout=0.03).done)
                dirtying = pool.submit(pages_dirty)
                if concurrent.futures.wait([dirtying], timeout=2).done:  # On a busy machine, the read can be late.
                    with paused(*m.c.engine_pids()):
                        with daemon_reads(daemon, run_nr * run):
                            os.kill(daemon, signal.SIGCONT)
                        daemon_stop(daemon)
            finally:
                os.kill(daemon, signal.SIGKILL)
        dirtying.result()
        assert write.result() == size
        os.fsync(fd)
        assert os.pread(other.fileno(), size, 0).count(b'W') == size


@pytest.mark.parametrize('size', [0, (17 << 20) + 9])
@pytest.mark.parametrize('kind', ['data', 'hole'])
def test_a_copy_ends_where_another_client_cuts_its_source_during_a_restart(uncached, there, kind, size):
    """The crash comes within the first 17 MiB. The first piece is short, so an engine needs no second turn of the daemon to store it."""
    def copy():
        copied.append(os.copy_file_range(source.fileno(), f.fileno(), whole, 0, at))

    here, whole, at, copied = uncached.mnt / there.name, 19 << 20, (1 << 20) - 4, []
    data = b'head' + bytes((17 << 20) - 4) + b'tail' * 9 + bytes((2 << 20) - 36) if kind == 'data' else bytes(whole)
    with open(there / 'source', 'wb', 0) as source:
        for offset in (0, 17 << 20) if kind == 'data' else ():
            os.pwrite(source.fileno(), data[offset:offset + 36], offset)
        source.truncate(whole + 1)
    write_synced(there / 'f', b'D' * (at + whole + 1))
    with open(here / 'f', 'r+b', 0) as f, open(here / 'source', 'rb', 0) as source, open(there / 'f', 'rb', 0) as other:
        error = crash_before_reply(uncached, copy, lambda: os.pread(other.fileno(), 4, at) == data[:4],
                                   lambda: os.truncate(there / 'source', size))
    result, untouched = (there / 'f').read_bytes()[at:], max(size, 17 << 20)
    assert (error, copied) == (0, [size])
    is_right = result[:size] == data[:size] and result[untouched:] == b'D' * (whole + 1 - untouched)
    assert is_right


@pytest.mark.known_defect('restart-repeats-an-attribute')
def test_a_mode_that_another_client_sets_during_a_restart_stays(uncached, there):
    (there / 'f').touch(0o644)
    error = crash_before_reply(uncached, lambda: os.chmod(uncached.mnt / there.name / 'f', 0o666),
                               lambda: (there / 'f').stat().st_mode & 0o777 == 0o666, lambda: os.chmod(there / 'f', 0o600))
    assert error == 0
    cluster.expect_right((there / 'f').stat().st_mode & 0o777 == 0o600, 'the older mode is back')


def test_busy_programs_notice_nothing(here, there, m):
    def write_and_verify(flags):
        generator, blocks = random.Random(flags), {}
        fd = os.open(here / f'data{flags}', os.O_CREAT | os.O_RDWR | flags)
        while running:
            at = generator.randrange(64) * 65536
            blocks[at] = generator.randbytes(65536)
            os.pwrite(fd, blocks[at], at)
            os.fsync(fd)
            os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
            at = generator.choice(list(blocks))
            assert os.pread(fd, 65536, at) == blocks[at]
            steps[flags] += 1
        os.close(fd)
        stored = (there / f'data{flags}').read_bytes()
        assert all(stored[at:at + 65536] == block for at, block in blocks.items())

    def commit_rows():
        with contextlib.closing(sqlite3.connect(here / 'db', isolation_level=None)) as db:
            db.execute('create table t(n)')
            while running:
                db.execute('insert into t values (1)')
                steps['rows'] += 1
        with contextlib.closing(sqlite3.connect(there / 'db')) as db:
            assert db.execute('select count(*) from t').fetchone() == (steps['rows'],)

    def append_lines():
        while running:
            with open(here / 'log', 'a') as log:
                log.write(f'{steps["lines"]}\n')
            steps['lines'] += 1
        assert (there / 'log').read_text().split() == [str(n) for n in range(steps['lines'])]

    def all_have_gone_on():
        return any(job.done() for job in jobs) or all(steps[name] > before[name] for name in steps)

    running, steps, open_nr = True, dict.fromkeys((0, os.O_DIRECT, 'rows', 'lines'), 0), m.open_nr()
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        jobs = [pool.submit(write_and_verify, 0), pool.submit(write_and_verify, os.O_DIRECT), pool.submit(commit_rows),
                pool.submit(append_lines)]
        try:
            for restart in [m.crash, m.crash, m.upgrade] * int(os.environ.get('RESTART_ROUNDS', 3)):
                before = dict(steps)
                wait_until('all programs go on', all_have_gone_on)
                restart()
        finally:
            running = False
    for job in jobs:
        job.result()
    wait_until('no handle has leaked', lambda: m.open_nr() <= open_nr)


@contextlib.contextmanager
def sizes_are_told(c, here, there):
    """One mount appends to a file that is locked again and again on the supervised one. No byte may be lost."""
    grow = 'import select, sys\nf = open(sys.argv[1], "ab", 0)\nwhile not select.select([0], [], [], 0)[0]: f.write(b"x"); print()'
    lock = 'import fcntl, sys\nf = open(sys.argv[1], "rb")\nwhile 1: fcntl.flock(f, fcntl.LOCK_EX); fcntl.flock(f, fcntl.LOCK_UN)'
    (there / 'f').touch()
    with open(c.dir / 'appends', 'w') as appends:
        grower = subprocess.Popen([sys.executable, '-c', grow, there / 'f'], stdin=subprocess.PIPE, stdout=appends)
    locker = c.start('locker', sys.executable, '-c', lock, here / 'f')
    try:
        yield
        assert locker.poll() is None
    finally:
        grower.communicate()
        c.stop('locker')
    assert (here / 'f').read_bytes() == (there / 'f').read_bytes() == b'x' * os.path.getsize(c.dir / 'appends')


def test_a_crash_while_the_kernel_is_told_a_size_cuts_nothing(c, here, there, m):
    with sizes_are_told(c, here, there):
        for _ in range(3):
            pid = m.daemon()
            size = os.path.getsize(here / 'f')
            wait_until('the kernel knows a larger size', lambda size=size: os.path.getsize(here / 'f') > size)
            os.kill(pid, signal.SIGKILL)
        m.daemon()


# ---- the supervisor ----

def test_an_upgrade_runs_the_installed_program_or_falls_back(c, there):
    def install(write):
        write(c.dir / 'new')
        os.chmod(c.dir / 'new', 0o755)
        os.rename(c.dir / 'new', program)

    program = c.dir / 'dfuse'
    shutil.copy(cluster.bindir / 'dfuse', program)
    with Supervised(c, 'upgraded', 'tank', 'home', program=program) as m, open(m.mnt / there.name / 'f', 'w') as f:
        install(lambda path: shutil.copy(program, path))
        m.upgrade()
        assert os.path.samefile(f'/proc/{m.daemon()}/exe', program)
        install(lambda path: path.write_text('#!/bin/sh\nexit 1\n'))
        refused = c.run('dfuse', '--upgrade', m.mnt)
        assert refused.rc == 1 and 'keeps working' in refused.err
        f.write('text')
    assert (there / 'f').read_text() == 'text'


def test_an_upgrade_says_why_it_is_refused(c):
    with c.mounted(sharing=['--dump-handles', c.dir / 'handles']) as mounts:
        assert 'shares its handles' in c.run('dfuse', '--upgrade', mounts['sharing']).err
    assert 'not a dfuse mount' in c.run('dfuse', '--upgrade', c.dir).err


def test_a_restart_waits_for_the_agent(c, there):
    with Supervised(c, 'patient', 'tank', 'home') as m, concurrent.futures.ThreadPoolExecutor(1) as pool:
        c.stop('agent')
        try:
            m.crash()
            made = pool.submit((m.mnt / there.name / 'f').touch)
            wait_until('a daemon has failed to start', lambda: f'{m.mnt} exited with status 1' in text_of(c.dir / 'client.log'))
        finally:
            c.start_agent()
        made.result()


@pytest.mark.parametrize('how', ['unmount', 'signal'])
def test_the_mount_ends_as_usual_after_a_restart(c, there, how):
    with Supervised(c, 'ending', 'tank', 'home') as m:
        fd = os.open(m.mnt / there.name / 'f', os.O_CREAT | os.O_WRONLY)
        os.write(fd, b'dirty')
        m.crash()
        if how == 'unmount':
            os.close(fd)
            c.run('fusermount3', '-u', m.mnt, check=True)
        else:
            m.supervisor.terminate()
        assert m.supervisor.wait(60) == 0 and not is_mounted(m.mnt)
        if how == 'signal':
            errno_of(os.close, fd)
    assert (there / 'f').read_text() == 'dirty'


def has_session(c, m, cont='home'):
    clients = c.daos('-j', 'fs', 'clients', 'tank', cont, check=True).json['response']['clients']
    return any(client['program'] == f'dfuse {str(m.mnt)[:117]}' for client in clients)


def test_a_daemon_that_keeps_crashing_is_given_up(c):
    with Supervised(c, 'crashing', 'tank', 'home') as m:
        for _ in range(5):
            m.crash(signal.SIGUSR1)
        assert m.supervisor.wait(60) == 1 and not is_mounted(m.mnt)
        assert not has_session(c, m)


def test_a_mount_whose_handles_were_evicted_ends_its_session(c):
    c.cont('tank', 'evicted')
    with Supervised(c, 'evicted', 'tank', 'evicted') as m:
        assert has_session(c, m, 'evicted')
        c.daos('container', 'evict', '--all', 'tank', 'evicted', check=True)
        m.supervisor.terminate()
        m.supervisor.wait(60)
        assert not has_session(c, m, 'evicted')


def test_a_supervised_mount_starts_in_the_background_or_says_why_not(c):
    failed = c.run('dfuse', '--supervise', c.dir, 'tank', 'missing')
    assert failed.rc == 1 and 'container missing' in failed.err
    mnt = c.mount('tank', 'home', '-o', 'supervise')
    os.listdir(mnt)
    c.run('dfuse', '--upgrade', mnt, check=True)
    c.umount(mnt)
