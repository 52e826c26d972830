# SPDX-License-Identifier: BSD-2-Clause-Patent
"""The right results for the known defects of mounts (docs/reference/known-defects.md)."""
import concurrent.futures, contextlib, ctypes, fcntl, mmap, os, pathlib, signal, sqlite3, threading
import pytest
import cluster
from cluster import Cluster, daemon_of, expect_right, wait_until
from defects import attempts, outcome, paused, run_tree_oracle, write_synced
from test_health import NO_URING
from test_mount_restart import Supervised, is_mounted, text_of

libc = ctypes.CDLL(None, use_errno=True)


@cluster.shared
def system():
    c = Cluster(disk='1200MiB').up()
    c.pool('tank', '600MB', '--tier-ratio', '30')  # with less metadata space there are no write leases
    c.cont()
    c.one, c.two, c.plain = c.mount(name='one'), c.mount(name='two'), c.mount('tank', 'home', '--disable-caching', name='plain')
    return c


@pytest.fixture
def c():
    return system()


@pytest.fixture
def stack():
    with contextlib.ExitStack() as stack:
        yield stack


@pytest.fixture
def mount(c, stack):
    """Makes a further mount, which ends with the test."""
    def mount(name, *options):
        stack.callback(c.umount, mnt := c.mount('tank', 'home', *options, name=name))
        return mnt
    return mount


@pytest.fixture
def name(request):
    """A name that no other test uses."""
    return request.node.name


@contextlib.contextmanager
def unbuffered(path, mode='r+b'):
    """An error of the close must not hide the result of a test."""
    file = open(path, mode, buffering=0)
    try:
        yield file
    finally:
        outcome(file.close)


def children_of(pid):
    return [int(child) for task in pathlib.Path(f'/proc/{pid}/task').iterdir() for child in text_of(task / 'children').split()]


# ---- random calls ----

@pytest.mark.known_defect('library-loses-removed-file')
def test_the_tree_oracle_passes_without_keeping_files_open(c):
    c.cont('tank', 'oracle')
    mounts = [c.mount('tank', 'oracle', name=f'oracle{i}') for i in range(2)]
    for nr in attempts():
        r = run_tree_oracle(c, 'sequential', nr + 1, 1, 400, 'oracle', mounts, avoid=['moved-directory-says-stale'])
        expect_right('in the local directory' not in r.err, r.err[-500:])
        assert r.rc == 0, r


# ---- pages ----

def test_mounts_with_no_read_leases_write_different_records(c, mount, name):
    mounts = [mount(f'timed{i}', '-o', 'no_read_leases') for i in range(2)]
    for _ in range(3):
        write_synced(c.plain / name, b'..')
        with unbuffered(mounts[0] / name) as first, unbuffered(mounts[1] / name) as second:
            for at, file in enumerate((first, second)):
                fcntl.lockf(file, fcntl.LOCK_EX, 1, at)
                os.pwrite(file.fileno(), b'x', at)
            for file in first, second:
                os.fsync(file.fileno())
        expect_right((c.plain / name).read_bytes() == b'xx', 'a synced record is lost')


@pytest.mark.parametrize('maker, size', [('plain', 60), ('one', 20000), ('one', 3 << 20)])
def test_two_mounts_write_to_a_mapping_in_turn(c, name, maker, size):
    """The turns are so quick that the target refuses leases for a while."""
    (getattr(c, maker) / name).write_bytes(b'.' * size)
    with unbuffered(c.one / name) as one, unbuffered(c.two / name) as two, \
            mmap.mmap(one.fileno(), 0) as first, mmap.mmap(two.fileno(), 0) as second:
        for at, mapping in enumerate((first, second) * 30, size - 60):
            mapping[at] = ord('x')
            mapping.flush()
    assert (c.plain / name).read_bytes()[-60:] == b'x' * 60


def test_sqlite_in_wal_mode_admits_one_mount_at_a_time(c, name):
    def connection(mnt):
        return contextlib.closing(sqlite3.connect(mnt / name, isolation_level=None))
    with connection(c.two) as second:
        with connection(c.one) as first:
            first.executescript('pragma journal_mode=wal; pragma synchronous=off; create table t(x); insert into t values(1)')
            c.run('python3', '-c', f'import sqlite3; sqlite3.connect("{c.one / name}").executescript("insert into t values(2)")', check=True)
            with pytest.raises(sqlite3.OperationalError, match='locking protocol'):
                second.execute('insert into t values(0)')
            first.execute('insert into t values(3)')
        assert second.execute('select x from t').fetchall() == [(1,), (2,), (3,)]


def test_sendfile_sees_a_finished_write(c, name):
    write_synced(c.plain / name, b'old')
    with unbuffered(c.one / name, 'rb') as file, unbuffered(c.dir / 'sent', 'w+b') as sent, unbuffered(c.plain / name) as writer:
        assert file.read() == b'old'
        for nr in range(30):
            os.pwrite(writer.fileno(), b'%3d' % nr, 0)
            os.sendfile(sent.fileno(), file.fileno(), 0, 3)
            assert os.pread(sent.fileno(), 3, 3 * nr) == b'%3d' % nr


def test_two_mounts_store_to_different_pages_at_once(c, name):
    """Each write-back waits for a recall from a mount that is writing back too."""
    def count(mnt, at):
        with unbuffered(mnt / name) as file, mmap.mmap(file.fileno(), 0) as mapping:
            for _ in range(50):
                mapping[at] += 1
                mapping.flush()
    write_synced(c.plain / name, bytes(2 * mmap.PAGESIZE))
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        list(pool.map(count, (c.one, c.two), (0, mmap.PAGESIZE)))
    assert list((c.plain / name).read_bytes()[::mmap.PAGESIZE]) == [50, 50]


# ---- old answers ----

def test_a_busy_mount_sees_finished_changes(c, name, stack):
    def make_temporary_files(path):
        while not is_over.wait(0.005):
            path.touch()
            path.unlink()
    (c.plain / name).mkdir()
    is_over, neighbours = threading.Event(), stack.enter_context(concurrent.futures.ThreadPoolExecutor(4))
    stack.callback(is_over.set)
    for i in range(4):
        neighbours.submit(make_temporary_files, c.two / name / str(i))
    for _ in range(100):
        (c.one / name / 'result').write_bytes(b'42')
        expect_right(outcome((c.two / name / 'result').read_bytes) == b'42', 'a closed file is missing')
        (c.one / name / 'result').unlink()
        expect_right(not (c.two / name / 'result').exists(), 'a removed file is still there')


def test_a_mount_that_is_paused_with_its_children_gives_no_old_data(c, mount, name):
    mnt = mount('frozen')
    for _ in range(1):
        write_synced(c.plain / name, b'old')
        with unbuffered(mnt / name, 'rb') as file, concurrent.futures.ThreadPoolExecutor(1) as reader:
            assert [os.pread(file.fileno(), 3, 0) for _ in range(2)] == [b'old'] * 2
            with paused(daemon := daemon_of(mnt), *children_of(daemon)):
                with unbuffered(c.plain / name) as writer:
                    writer.write(b'new')
                read = reader.submit(os.pread, file.fileno(), 3, 0)
                concurrent.futures.wait([read], 2)  # the right read waits for dfuse
            expect_right(read.result() == b'new', 'the kernel answers from its cache')


def test_a_mount_in_another_pid_namespace_opens_the_new_file(c, name, stack):
    def read(_):
        together.wait()
        return outcome((mnt / name).read_bytes)
    mnt, together = c.dir / 'pod', threading.Barrier(8)
    mnt.mkdir()
    pod = c.start('pod', 'unshare', '--pid', '--fork', '--kill-child', 'dfuse', '-f', '-o', 'no_read_leases', mnt, 'tank', 'home')
    wait_until('it is mounted', lambda: is_mounted(mnt))
    c.mounts.append(mnt)
    stack.callback(pod.wait, 60)
    stack.callback(c.umount, mnt)
    readers = stack.enter_context(concurrent.futures.ThreadPoolExecutor(8))
    for nr in range(20):
        write_synced(c.plain / f'{name}.new', b'%6d' % nr)
        os.rename(c.plain / f'{name}.new', c.plain / name)
        expect_right(set(readers.map(read, range(8))) == {b'%6d' % nr}, 'a program has opened the replaced file')


# ---- writes that are not stored yet ----

@pytest.mark.known_defect('sync-stores-nothing')
def test_syncfs_stores_what_was_written(c, name):
    for _ in attempts():
        write_synced(c.plain / name, b'old')
        with unbuffered(c.one / name) as file:
            file.write(b'new')
            assert libc.syncfs(file.fileno()) == 0
            expect_right((c.plain / name).read_bytes() == b'new', 'the write is still in the memory of dfuse')


@pytest.mark.parametrize('options', [
    pytest.param((), id='default'), pytest.param(('-o', 'leases'), id='leases', marks=pytest.mark.known_defect('leases-outlast-an-unmount'))])
def test_an_unmount_loses_nothing_on_a_host_without_ustat(c, name, options):
    """A seccomp filter stands for the architectures that lack the call. The host goes down as soon as the unmount has returned."""
    launcher, mnt = [], c.dir / f'{name}.mnt'
    if os.uname().machine == 'x86_64':
        launcher = [c.dir / 'without_ustat']
        c.run('gcc', '-xc', '-', '-o', *launcher, input=NO_URING.replace('__NR_io_uring_setup', '__NR_ustat'), check=True)
    mnt.mkdir()
    for nr in range(2):
        (c.plain / f'{name}{nr}').mkdir()
        daemon = c.start('no_ustat', *launcher, 'dfuse', '-f', *options, mnt, 'tank', 'home')
        wait_until('it is mounted', lambda: is_mounted(mnt))
        for file in 'abc':
            (mnt / f'{name}{nr}' / file).write_text('closed')
        with paused(daemon.pid), concurrent.futures.ThreadPoolExecutor(1) as pool:
            unmount = pool.submit(libc.umount, os.fsencode(mnt))
            if not concurrent.futures.wait([unmount], 5).done:  # the right unmount waits for dfuse
                daemon.send_signal(signal.SIGCONT)
            has_succeeded = unmount.result() == 0
            c.stop('no_ustat', signal.SIGKILL)
        if has_succeeded:
            expect_right(len(os.listdir(c.plain / f'{name}{nr}')) == 3, 'closed files are lost after an unmount')
        else:
            c.run('umount', '-cl', mnt, check=True)


# ---- appends ----

def test_o_append_by_fcntl_keeps_all_records(c, mount, name):
    mounts = [mount(f'timed{i}', '-o', 'no_read_leases') for i in range(2)]
    for _ in range(3):
        write_synced(c.plain / name, b'')
        with unbuffered(mounts[0] / name) as one, unbuffered(mounts[1] / name) as two:
            for file in one, two:
                fcntl.fcntl(file, fcntl.F_SETFL, os.O_APPEND)
            for file in (one, two) * 2:
                file.write(b'record')
        expect_right((c.plain / name).read_bytes() == b'record' * 4, 'a record has overwritten another one')


@pytest.mark.skipif(cluster.kernel_version() < (6, 9), reason='the kernel cannot repeat requests')
def test_an_append_survives_a_crash_while_another_client_appends_the_same(c, name, stack):
    def append_until(is_over, path):
        """Returns how many appends have succeeded."""
        with unbuffered(path, 'ab') as file:
            done_nr = 0
            while not is_over.is_set():
                done_nr += file.write(b'x')
            return done_nr
    m = stack.enter_context(Supervised(c, 'supervised', 'tank', 'home', '--disable-caching'))  # no lease delays the other
    pool = stack.enter_context(concurrent.futures.ThreadPoolExecutor(1))
    for nr in range(int(os.environ.get('RESTART_ROUNDS', 3))):
        path, is_over, daemon = c.plain / f'{name}{nr}', threading.Event(), m.daemon()
        path.touch()
        stack.callback(is_over.set)
        appended = pool.submit(append_until, is_over, m.mnt / path.name)
        wait_until('it appends', lambda: path.stat().st_size > 3)
        with paused(m.supervisor.pid):
            os.kill(daemon, signal.SIGKILL)
            is_over.set()
            wait_until('the daemon is dead', lambda: not text_of(f'/proc/{daemon}/cmdline'))
            with unbuffered(path, 'ab') as file:
                file.write(b'x')
        assert appended.result() + 1 == path.stat().st_size


# ---- locks ----

@contextlib.contextmanager
def crash_in_batch(c, name, make, is_stored):
    """Yields a directory on another mount, while the daemon that was storing the names of make(fd) in it is dead.

    The daemon never sees the reply to its first request. That is the commit, except in the first batch of a new directory.
    """
    if cluster.kernel_version() < (6, 9):
        pytest.skip('the kernel cannot repeat requests')
    with Supervised(c, 'doubted', 'tank', 'home') as m, concurrent.futures.ThreadPoolExecutor(1) as pool:
        for nr in range(10):  # until the crash comes at the wanted step
            here, there = (mnt / f'{name}{nr}' for mnt in (m.mnt, c.plain))
            here.mkdir()
            if is_stored:
                write_synced(here / 'earlier', b'')
                (here / 'earlier').unlink()
            daemon, fd = m.daemon(), os.open(here, os.O_RDONLY)
            os.fstat(fd)
            with paused(m.supervisor.pid):
                with cluster.stopped(c.engine_pid(), may_wait=True):
                    make(fd)
                    concurrent.futures.wait([synced := pool.submit(outcome, os.fsync, fd)], timeout=0.5)
                    os.kill(daemon, signal.SIGSTOP)
                    wait_until('the daemon has stopped', lambda: cluster.has_stopped(daemon))
                is_hit = bool(os.listdir(there)) == is_stored and not synced.done()
                os.kill(daemon, signal.SIGKILL)
                if is_hit:
                    yield there
            synced.result()
            os.close(fd)
            if is_hit:
                return
    pytest.fail('no crash came within a batch')


def create(fd, *names):
    for name in names:
        os.close(os.open(name, os.O_CREAT | os.O_WRONLY, dir_fd=fd))


def test_a_conflict_during_a_restart_spares_other_names(c, name):
    with crash_in_batch(c, name, lambda fd: create(fd, 'contested', 'bystander'), is_stored=False) as there:
        write_synced(there / 'contested', b'theirs')
    assert {path.name.split('-')[0]: path.read_text() for path in there.iterdir()} == {
        'bystander': '', 'contested': 'theirs', 'contested.conflict': ''}


@pytest.mark.parametrize('how', ['rename', 'link', 'open'])
def test_a_file_that_loses_its_name_during_a_restart_does_not_get_it_again(c, name, stack, how):
    with crash_in_batch(c, name, lambda fd: create(fd, 'old'), is_stored=True) as there:
        if how == 'open':
            stack.enter_context(unbuffered(there / 'old'))
        else:
            getattr(os, how)(there / 'old', there / 'new')
        (there / 'old').unlink(missing_ok=True)
    assert os.listdir(there) == ([] if how == 'open' else ['new'])


def test_a_directory_that_is_removed_during_a_restart_stays_removed(c, name):
    with crash_in_batch(c, name, lambda fd: os.mkdir('sub', dir_fd=fd), is_stored=True) as there:
        (there / 'sub').rmdir()
    assert not os.listdir(there)


def test_a_database_that_has_lost_its_lock_leaves_the_next_journal(c, name, mount, stack):
    slow = mount('slow', '--lock-timeout=2')
    first, second = (stack.enter_context(contextlib.closing(sqlite3.connect(mnt / name, isolation_level=None, timeout=120)))
                     for mnt in (slow, c.two))
    first.execute('CREATE TABLE t (v)')
    first.executescript('BEGIN IMMEDIATE; INSERT INTO t VALUES (1)')
    with paused(daemon_of(slow)):
        second.executescript('BEGIN IMMEDIATE; INSERT INTO t VALUES (2)')
    with pytest.raises(sqlite3.OperationalError):
        first.execute('COMMIT')
    first.rollback()
    assert (c.two / f'{name}-journal').exists()
    second.execute('COMMIT')
    assert first.execute('SELECT v FROM t').fetchall() == [(2,)]
    first.execute('INSERT INTO t VALUES (3)')
    assert not (c.two / f'{name}-journal').exists()


@pytest.mark.known_defect('late-removal-takes-a-journal')
def test_a_removal_that_outlasts_its_lock_leaves_the_next_journal(c, name, mount, stack):
    slow, journal = mount('slow', '--lock-timeout=2'), f'{name}-journal'
    first, second = (stack.enter_context(unbuffered(mnt / name, 'a+b')) for mnt in (slow, c.two))
    fcntl.lockf(first, fcntl.LOCK_EX)
    write_synced(slow / journal, b'first')
    with concurrent.futures.ThreadPoolExecutor() as pool, paused(daemon_of(slow)):
        pool.submit(os.unlink, slow / journal)
        fcntl.lockf(second, fcntl.LOCK_EX)
        os.unlink(c.two / journal)
        write_synced(c.two / journal, b'second')
    expect_right((c.plain / journal).exists(), 'the journal of the next transaction is gone')
