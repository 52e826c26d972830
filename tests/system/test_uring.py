# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Mounts whose requests come through io_uring: queues that are full, signals, and ends."""
import contextlib, errno, fcntl, functools, mmap, os, pathlib, signal, typing
import pytest
import cluster
from cluster import wait_until
from configurations import System, kills_a_waiting_program

MIB = 1 << 20
pytestmark = pytest.mark.skipif(not os.access(cluster.URING_SWITCH, os.W_OK), reason=f'needs root and {cluster.URING_SWITCH}')


@cluster.shared
def system() -> cluster.Cluster:
    c = System()
    c.up().pool()
    c.cont()
    return c


class Mount:
    def __init__(self, name: str, *options: str, offered: str = 'Y') -> None:
        self.log = system().dir / f'{name}.log'
        self.path: pathlib.Path = system().mount('tank', 'home', *options, name=name, io_uring=offered,
                                                 env={'D_LOG_FILE': str(self.log), 'D_LOG_MASK': 'NOTE'})
        self.pid = next(int(p.parent.name) for p in pathlib.Path('/proc').glob('[0-9]*/cmdline') if f'\0{self.path}\0' in text_of(p))

    def transport(self) -> str:
        wait_until('the log names the transport', lambda: 'requests come through' in self.log.read_text())
        return self.log.read_text().split('requests come through ')[1].split('\n')[0]


def text_of(path: typing.Union[str, pathlib.Path]) -> str:
    with contextlib.suppress(OSError):
        return pathlib.Path(path).read_text()
    return ''


@contextlib.contextmanager
def stopped(pid: int) -> typing.Iterator[None]:
    os.kill(pid, signal.SIGSTOP)
    try:
        wait_until('it stops', lambda: all(') T ' in text_of(p) for p in pathlib.Path(f'/proc/{pid}/task').glob('*/stat')))
        yield
    finally:
        with contextlib.suppress(ProcessLookupError):  # a test may have killed it, and the init of a pod reaps it at once
            os.kill(pid, signal.SIGCONT)


def child(fn: typing.Callable[[], object], *places: str) -> int:
    """Runs on the same core as all other children. Returns once it waits for the mount, or at one of these places in the kernel."""
    pid = os.fork()
    if pid == 0:
        try:
            os.sched_setaffinity(0, {min(os.sched_getaffinity(0))})
            fn()
            os._exit(0)
        except OSError as e:
            os._exit(e.errno or 1)
        finally:
            os._exit(1)
    wait_until('it waits for the mount', lambda: any(word in text_of(f'/proc/{pid}/wchan') for word in places or ('request_wait', 'fuse')))
    return pid


def end_of(pid: int) -> int:
    wait_until(f'process {pid} ends', lambda: ') Z ' in text_of(f'/proc/{pid}/stat'))
    return os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])


def test_the_log_says_which_way_requests_come() -> None:
    for name, options, offered, way in (('ring', ['-t', '3'], 'Y', 'io_uring'), ('off', [], 'N', '/dev/fuse: io_uring needs'),
                                        ('refused', ['-o', 'no_io_uring'], 'Y', '/dev/fuse, as the options')):
        m, data, cores = Mount(name, *options, '--disable-caching', offered=offered), os.urandom(3 * MIB + 5), os.sched_getaffinity(0)
        assert m.transport().startswith(way), m.transport()
        for core in sorted(cores)[:4]:
            os.sched_setaffinity(0, {core})
            (m.path / name).write_bytes(data)
            assert (m.path / name).read_bytes() == data
        os.sched_setaffinity(0, cores)
        system().umount(m.path)
        wait_until('dfuse ends', lambda: text_of(f'/proc/{m.pid}/cmdline') == '')


def test_an_unlock_behind_a_full_queue_of_waiters() -> None:
    m = Mount('full')
    holder, *others = [os.open(m.path / 'full', os.O_CREAT | os.O_RDWR) for _ in range(21)]
    fcntl.flock(holder, fcntl.LOCK_EX)
    with stopped(m.pid):
        pids = [child(functools.partial(fcntl.flock, fd, fcntl.LOCK_SH)) for fd in others]
        pids.append(child(lambda: fcntl.flock(holder, fcntl.LOCK_UN)))
    assert [end_of(pid) for pid in pids] == [0] * len(pids)
    for fd in [holder, *others]:
        os.close(fd)


@kills_a_waiting_program
def test_a_signal_before_the_request_is_handed_out() -> None:
    m = Mount('early')
    holder, other = [os.open(m.path / 'early', os.O_CREAT | os.O_RDWR) for _ in range(2)]
    fcntl.flock(holder, fcntl.LOCK_EX)
    with stopped(m.pid):
        pid = child(lambda: fcntl.flock(other, fcntl.LOCK_EX))
        os.kill(pid, signal.SIGKILL)
        wait_until('it has seen the signal', lambda: ') D ' in text_of(f'/proc/{pid}/stat'))
    assert end_of(pid) == -signal.SIGKILL
    os.close(holder)
    os.close(other)


@kills_a_waiting_program
def test_the_write_of_a_killed_program_keeps_its_data() -> None:
    """The second write comes into the entry that the first had."""
    m, fds, pids = Mount('killed', '--disable-caching'), [], []
    for letter in 'ab':
        fds.append(os.open(m.path / letter, os.O_CREAT | os.O_RDWR))
    with system().engines_stopped():
        for letter, fd in zip(b'ab', fds):
            buffer = mmap.mmap(-1, MIB)
            buffer.write(bytes([letter]) * MIB)
            pids.append(child(functools.partial(os.write, fd, buffer)))
            if len(pids) == 1:
                os.kill(pids[0], signal.SIGKILL)
                assert end_of(pids[0]) == -signal.SIGKILL
    assert end_of(pids[1]) == 0
    wait_until('the first write ends', lambda: os.pread(fds[0], 1, MIB - 1))
    assert os.pread(fds[0], MIB, 0) == b'a' * MIB and os.pread(fds[1], MIB, 0) == b'b' * MIB
    for fd in fds:
        os.close(fd)


@kills_a_waiting_program
def test_the_read_ahead_of_a_killed_program_leaves_its_entry_alone() -> None:
    """The read-ahead waits for a buffered write, and is answered early. The next read comes into the entry that it had."""
    def read_ahead_and_linger() -> None:
        os.posix_fadvise(fd, 0, 1 << 16, os.POSIX_FADV_WILLNEED)
        os.pwrite(busy, b'y', 0)  # no signal ends the wait for the inode's lock, so dfuse sees that this program is dying

    def read() -> None:
        assert memory[:4096] == data[:4096]

    m, data = Mount('ahead'), os.urandom(MIB)
    for name in ('ahead', 'busy'):
        (m.path / name).write_bytes(data)
    cluster.store(m.path)
    fd, busy = os.open(m.path / 'ahead', os.O_RDWR), os.open(m.path / 'busy', os.O_RDWR | os.O_DIRECT)
    os.pwrite(fd, b'first', MIB)
    os.fsync(fd)
    os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
    with mmap.mmap(fd, MIB, prot=mmap.PROT_READ) as memory:
        with system().engines_stopped():
            os.pwrite(fd, b'buffered', MIB)
            holder = child(lambda: os.pwrite(busy, b'x', 0))
            killed = child(read_ahead_and_linger, 'rwsem', 'down_write', 'fuse')
            reader = child(read, 'folio', 'page')
            os.kill(killed, signal.SIGKILL)
            wait_until('the kernel reads the page again', lambda: 'request_wait' in text_of(f'/proc/{reader}/wchan'))
        assert [end_of(pid) for pid in (holder, killed, reader)] == [0, -signal.SIGKILL, 0]
    assert os.pread(fd, 2 * MIB, 0) == data + b'buffered'
    os.close(fd)
    os.close(busy)


def test_programs_go_on_when_dfuse_ends() -> None:
    for sig in (signal.SIGTERM, signal.SIGKILL):
        m = Mount(f'ends{sig}', '--enable-local-flock')
        with stopped(m.pid):
            pid = child(lambda: os.stat(m.path / 'nothing'))
            os.kill(m.pid, sig)
        error = end_of(pid)
        assert error in (errno.ENOENT, errno.ENOTCONN, errno.ECONNABORTED, errno.ECANCELED), error
        wait_until('dfuse ends', lambda: text_of(f'/proc/{m.pid}/cmdline') == '')
        assert (str(m.path) in text_of('/proc/self/mounts')) == (sig == signal.SIGKILL)
        if sig == signal.SIGTERM:
            system().mounts.remove(m.path)
