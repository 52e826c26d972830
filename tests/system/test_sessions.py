# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Client sessions on an installed system: locks, their queue, fencing, elections, and `daos filesystem clients`."""
import concurrent.futures, contextlib, errno, fcntl, mmap, os, signal, sqlite3, struct, subprocess, sys, time
import pytest
import cluster
from cluster import daemon_of, stopped, wait_until
from configurations import NAME, System
from defects import outcome, paused
from partial import CLIENTS, dropping, thread_paused
from test_outage import begin_or_finish_call, ready

LOGS_WAITS = {'D_LOG_MASK': 'INFO'}
SERVICE_PORT = 31416  # of each engine's first xstream


@cluster.shared
def system():
    c = System().up()
    c.pool()
    c.cont()
    c.one, c.two = c.mount(name='one'), c.mount(name='two')
    return c


@pytest.fixture
def c():
    return system()


@pytest.fixture
def stack():
    with contextlib.ExitStack() as stack:
        yield stack


@pytest.fixture
def mount(c, stack, request):
    def mount(*options, env=None):
        stack.callback(c.umount, mnt := c.mount('tank', 'home', *options, name=request.node.name, env=env))
        return mnt
    return mount


@pytest.fixture
def file(stack, request):
    """Opens this test's file on a mount. The error of a close must not hide the result of the test."""
    def close(fd):
        with contextlib.suppress(OSError):
            os.close(fd)

    def file(mnt, suffix='', flags=os.O_RDWR | os.O_CREAT):
        stack.callback(close, fd := os.open(mnt / (request.node.name + suffix), flags))
        os.fsync(fd)
        return fd
    return file


def gets(fd):
    with contextlib.suppress(BlockingIOError):
        fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
        return True
    return False


def store(fd, data):
    os.pwrite(fd, data, 0)
    os.fsync(fd)


def assert_write_is_refused(fd):
    with pytest.raises(OSError) as failure:
        store(fd, b'stale')
    assert failure.value.errno == errno.EIO


def client_of(c, mnt):
    clients = c.daos('-j', 'filesystem', 'clients', 'tank', 'home', check=True).json['response']['clients']
    return next((client for client in clients if client['program'] == f'dfuse {mnt}'), None)


def evict(c, mnt):
    c.daos('filesystem', 'clients', 'tank', 'home', '--evict', client_of(c, mnt)['id'], check=True)
    wait_until('it has noticed, and has joined again', lambda: client_of(c, mnt)['state'] == 'active')


EVALUATOR = """import ctypes, errno, fcntl, mmap, os, sys
fd = os.open(sys.argv[1], os.O_RDWR)
twin = os.dup(fd)
for line in sys.stdin:
    try:
        print(eval(line), flush=True)
    except OSError as e:
        print(errno.errorcode[e.errno], flush=True)"""


@contextlib.contextmanager
def intercepted(c, path):
    """A program with libioil has @path open as `fd` and `twin`. Yields a function that has it evaluate an expression."""
    def call(expression):
        print(expression, file=p.stdin, flush=True)
        return p.stdout.readline().strip()
    env = {**c.env, 'LD_PRELOAD': str(cluster.build.resolve() / 'src/intercept/libioil.so'), 'D_IL_EAGER': '1'}
    with subprocess.Popen([sys.executable, '-c', EVALUATOR, path], stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=env, text=True) as p:
        yield call


def test_a_read_only_mount_takes_part(c, mount, file):
    writer, reader = file(c.one), file(mount('-o', 'ro'), flags=os.O_RDONLY)
    assert gets(reader) and not gets(writer)
    fcntl.flock(reader, fcntl.LOCK_UN)
    assert gets(writer) and not gets(reader)


def test_a_lone_mount_locks_without_the_engines(c, file):
    fd = file(c.one)
    assert gets(fd)
    with c.engines_stopped():
        fcntl.flock(fd, fcntl.LOCK_UN)
        for offset in range(20):
            fcntl.lockf(fd, fcntl.LOCK_EX, 1, 2 * offset)
    other = file(c.two)
    assert gets(other)
    fcntl.lockf(other, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, 1)
    with pytest.raises(BlockingIOError):
        fcntl.lockf(other, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, 38)


def test_waiters_get_the_lock_in_the_order_of_their_arrival(c, file):
    mounts, order = [c.two, c.one, c.one, c.two], []
    holder, fds = file(c.one), [file(mnt) for mnt in mounts]

    def take_turn(nr):
        fcntl.flock(fds[nr], fcntl.LOCK_EX)
        order.append(nr)
        fcntl.flock(fds[nr], fcntl.LOCK_UN)
    assert gets(holder)
    with concurrent.futures.ThreadPoolExecutor(len(mounts)) as threads:
        try:
            for nr, mnt in enumerate(mounts):
                threads.submit(take_turn, nr)
                wait_until('it waits', lambda nr=nr, mnt=mnt: client_of(c, mnt)['waiting'] == mounts[:nr + 1].count(mnt))
        finally:
            fcntl.flock(holder, fcntl.LOCK_UN)
    assert order == [0, 1, 2, 3]


def test_a_silent_mount_loses_only_the_lock_that_another_one_wants(c, mount, file):
    slow = mount('--lock-timeout', 4)
    wanted, unwanted, rival, idle_rival = file(slow), file(slow, '.2'), file(c.one), file(c.one, '.2')
    assert gets(wanted) and gets(unwanted)
    store(wanted, b'older')
    with stopped(daemon_of(slow)):
        fcntl.flock(rival, fcntl.LOCK_EX)
        store(rival, b'newer')
    assert outcome(os.pread, wanted, 9, 0) == 'EIO'  # or a reader would mix two versions
    assert outcome(os.copy_file_range, wanted, unwanted, 5, 0, 0) == 'EIO' and os.pread(idle_rival, 5, 0) == b''
    assert_write_is_refused(wanted)
    store(unwanted, b'still mine')
    assert os.pread(unwanted, 10, 0) == b'still mine'
    assert os.pread(rival, 9, 0) == b'newer' and not gets(idle_rival)
    for fd in wanted, rival:
        fcntl.flock(fd, fcntl.LOCK_UN)
    assert gets(wanted)


WAL_WRITER = """import sqlite3, sys
db = sqlite3.connect(sys.argv[1], isolation_level=None)
db.executescript('pragma journal_mode=wal; create table t(x); insert into t values(1); pragma synchronous=off')
print(flush=True), input()
db.execute('insert into t values(0)')
print(flush=True), input()
try:
    db.execute('insert into t values(0)')
except sqlite3.OperationalError:
    print('refused')"""


def test_a_mount_that_has_lost_a_database_does_not_overwrite_its_log(c, mount):
    """SQLite locks DATABASE-shm, and writes DATABASE-wal."""
    slow = mount('--lock-timeout', 2)
    with subprocess.Popen([sys.executable, '-c', WAL_WRITER, slow / 'db'], stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as old:
        try:
            assert old.stdout.readline()
            cluster.store(slow)
            old.stdin.write(b'\n')
            assert old.stdout.readline()
            with stopped(daemon_of(slow)):
                new = sqlite3.connect(c.one / 'db', isolation_level=None)
                new.execute('insert into t values(2)')
                log = (c.two / 'db-wal').read_bytes()
            c.run('sync', '-f', slow)
            assert old.communicate(b'\n')[0] == b'refused\n'
        finally:
            old.kill()
    with contextlib.closing(new):
        assert (c.two / 'db-wal').read_bytes() == log


def test_a_commit_fails_after_the_loss_of_its_lock_and_does_not_wait(c, mount, request):
    """SQLite takes ENOLCK for a busy database. It would keep its lost lock until its timeout, and no program here could use the file."""
    mnt = mount()
    with contextlib.closing(sqlite3.connect(mnt / request.node.name, isolation_level=None)) as db:
        db.execute('CREATE TABLE t (n)')
        db.execute('BEGIN IMMEDIATE')
        db.execute('INSERT INTO t VALUES (1)')
        evict(c, mnt)
        with pytest.raises(sqlite3.OperationalError, match='disk I/O error'):
            db.execute('COMMIT')
        db.rollback()
        db.execute('INSERT INTO t VALUES (2)')
        assert db.execute('SELECT n FROM t').fetchall() == [(2,)]


@pytest.mark.parametrize('locks_late', [False, True])
def test_an_intercepted_read_fails_after_the_loss_of_its_lock(c, mount, file, request, locks_late):
    mnt, rival = mount(), file(c.one)
    store(rival, b'older')
    with intercepted(c, mnt / request.node.name) as call:
        if locks_late:
            assert call('os.pread(fd, 5, 0)') == "b'older'"
        assert call('fcntl.flock(fd, fcntl.LOCK_SH)') == 'None'
        assert call('os.pread(fd, 5, 0)') == "b'older'"
        evict(c, mnt)
        assert gets(rival)
        store(rival, b'newer')
        assert call('os.read(fd, 5)') == 'EIO' and call('os.lseek(fd, 0, os.SEEK_CUR)') == '0'
        assert call('fcntl.flock(fd, fcntl.LOCK_UN)') == 'None'
        assert call('os.read(fd, 5)') == "b'newer'"


@contextlib.contextmanager
def evicted_unawares(c, mnt):
    """Pauses the thread that renews the session, so that only the engines can tell. Yields a list for the futures of calls.
    The thread continues when those have ended, or when a mount with LOGS_WAITS reports a long wait."""
    def long_wait_nr():
        return (c.dir / 'client.log').read_text().count(' has waited ')

    client, before, calls = client_of(c, mnt)['id'], long_wait_nr(), []
    with thread_paused(daemon_of(mnt), 'dfs-session'):
        c.daos('filesystem', 'clients', 'tank', 'home', '--evict', client, check=True)
        yield calls
        wait_until('the calls end, or one waits', lambda: all(call.done() for call in calls) or long_wait_nr() > before)


def test_a_mount_that_has_not_heard_of_its_eviction_reads_nothing_of_the_next_holder(c, mount, file, request):
    mnt, rival, rival_cut, other = mount(env=LOGS_WAITS), file(c.one), file(c.one, '.cut'), file(c.one, '.2')
    for fd in rival, rival_cut:
        store(fd, b'older')
    cached, direct, cut, unlocked = file(mnt), file(mnt, flags=os.O_RDWR | os.O_DIRECT), file(mnt, '.cut'), file(mnt, '.2')
    with intercepted(c, mnt / request.node.name) as call, concurrent.futures.ThreadPoolExecutor(5) as pool:
        assert gets(cached) and gets(cut)
        assert os.pread(cached, 5, 0) == os.pread(cut, 5, 0) == b'older' and call('os.pread(fd, 5, 0)') == "b'older'"
        with evicted_unawares(c, mnt) as reads:
            assert gets(rival) and gets(rival_cut)
            store(rival, b'newer')
            os.ftruncate(rival_cut, 0)
            store(other, b'shared')
            assert os.pread(unlocked, 6, 0) == b'shared'
            reads += [pool.submit(outcome, os.pread, fd, 5, 0) for fd in (cached, direct, cut)]
            reads += [pool.submit(call, 'os.pread(fd, 5, 0)'), pool.submit(outcome, os.copy_file_range, cached, unlocked, 5, 0, 0)]
        assert [read.result() for read in reads] == ['EIO'] * 5 and os.pread(other, 6, 0) == b'shared'
    assert os.fstat(cut).st_size == os.stat(mnt / f'{request.node.name}.cut').st_size == 0
    assert outcome(os.pread, cut, 5, 0) == outcome(os.lseek, cached, 0, os.SEEK_HOLE) == 'EIO'


def test_a_fenced_mount_that_has_lost_its_rights_does_not_wait(c, stack):
    c.cont('tank', 'taken')
    stack.callback(c.umount, mnt := c.mount('tank', 'taken', '--disable-caching', name='taken'))
    (c.dir / 'acl').write_text('A:G:nogroup@:rwtT\n')
    with ready(mnt, 'import fcntl; fd = os.open("file", os.O_RDWR | os.O_CREAT); os.write(fd, b"older"); fcntl.flock(fd, fcntl.LOCK_EX)',
               'for call in lambda: os.pread(fd, 5, 0), lambda: os.pwrite(fd, b"newer", 0):\n'
               '    try: sys.exit(call())\n    except PermissionError: pass') as program:
        [client] = c.daos('-j', 'filesystem', 'clients', 'tank', 'taken', check=True).json['response']['clients']
        with thread_paused(daemon_of(mnt), 'dfs-session'):
            c.daos('filesystem', 'clients', 'tank', 'taken', '--evict', client['id'], check=True)
            c.daos('cont', 'overwrite-acl', 'tank', 'taken', '--acl-file', c.dir / 'acl', check=True)
        begin_or_finish_call(program)
        try:
            assert program.wait(60) == 0
        finally:
            c.daos('cont', 'update-acl', 'tank', 'taken', '-e', 'A::OWNER@:rwdtTaAo', check=True)


@pytest.mark.skipif(NAME == 'one-host', reason='the clients use shared memory')
def test_a_locked_file_stays_readable_without_the_pool_service(c, mount, file, request):
    def read_for(seconds):
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            assert os.pread(direct, 5, 0) == b'bytes' and call('os.pread(fd, 5, 0)') == "b'bytes'"

    mnt = mount('--lock-timeout', 2)
    store(file(mnt), b'bytes')
    direct = file(mnt, flags=os.O_RDWR | os.O_DIRECT)
    with intercepted(c, mnt / request.node.name) as call, concurrent.futures.ThreadPoolExecutor() as pool:
        assert gets(direct) and call('os.pread(fd, 5, 0)') == "b'bytes'"
        with dropping(CLIENTS, f'tcp sport {SERVICE_PORT}'):
            pool.submit(read_for, 2).result(30)  # The mount could trust its last renewal for 1 s.


@pytest.mark.parametrize('locks_first', [False, True])
def test_an_intercepted_read_notices_a_lost_lock_after_an_upgrade(c, mount, file, request, locks_first):
    mnt, rival = mount(), file(c.one)
    store(rival, b'older')
    with intercepted(c, mnt / request.node.name) as call:
        assert call('os.pread(fd, 5, 0)') == "b'older'"
        if locks_first:
            assert call('fcntl.flock(fd, fcntl.LOCK_SH)') == 'None'
        c.run('dfuse', '--upgrade', mnt, check=True)
        assert call('os.pread(fd, 5, 0)') == "b'older'"
        if not locks_first:
            assert call('fcntl.flock(fd, fcntl.LOCK_SH)') == 'None'
        evict(c, mnt)
        assert gets(rival)
        assert call('os.pread(fd, 5, 0)') == 'EIO'


@pytest.mark.parametrize('history', ['none', 'reopened', 'upgraded'])
def test_an_intercepted_read_of_a_log_fails_after_the_loss_of_its_database(c, mount, file, request, history):
    mnt, log, rival = mount(), file(c.one, '-wal'), file(c.one, '-shm')
    store(log, b'older')
    with intercepted(c, mnt / f'{request.node.name}-wal') as call:
        assert call('os.pread(fd, 5, 0)') == "b'older'"
        if history == 'reopened':  # The library does not see this close, and the mount forgets the inode.
            number, inode = call('fd'), call('os.fstat(fd).st_ino')
            assert call('os.close(twin), ctypes.CDLL("libc.so.6").close(fd)') == '(None, 0)'
            c.daos('filesystem', 'evict', mnt / f'{request.node.name}-wal', check=True)
            wait_until('the inode is forgotten', lambda: not c.daos(
                '-j', 'filesystem', 'query', mnt, '--inode', inode, check=True).json['response']['resident'])
            assert call('os.open(sys.argv[1], os.O_RDWR)') == number
        if history == 'upgraded':
            c.run('dfuse', '--upgrade', mnt, check=True)
            assert call('os.pread(fd, 5, 0)') == "b'older'"
        assert call('fcntl.flock(os.open(sys.argv[1][:-3] + "shm", os.O_RDWR), fcntl.LOCK_SH)') == 'None'
        evict(c, mnt)
        assert gets(rival)
        assert call('os.pread(fd, 5, 0)') == 'EIO'


def lose_a_page(c, mnt, rival, call):
    """The page gets dirty after the lock is lost, so no write-back can store it. A file named *-shm gives no SIGBUS then."""
    assert call('fcntl.flock(fd, fcntl.LOCK_EX)') == 'None'
    assert call('(mapping := mmap.mmap(fd, 5))[:]') == "b'older'"
    evict(c, mnt)
    assert gets(rival)
    assert call('mapping.write(b"lost!")') == '5'


@pytest.mark.parametrize('transfer', ['os.pread(fd, 5, 0)', 'os.pwrite(fd, b"x", 0)'], ids=['read', 'write'])
@pytest.mark.parametrize('is_first, sync, options', [(False, 'fsync', []), (True, 'fsync', []), (False, 'fdatasync', []),
                                                     (False, 'fsync', ['--disable-wb-cache']), (False, 'fsync', ['-o', 'sync']),
                                                     (False, 'fsync', ['--export'])])
def test_fsync_reports_a_lost_page_after_an_intercepted_call(c, mount, file, request, transfer, is_first, sync, options):
    mnt, rival = mount(*options), file(c.one, '-shm')
    store(rival, b'older')
    without_library = file(mnt, '-shm')
    with intercepted(c, mnt / f'{request.node.name}-shm') as call:
        if not is_first:
            assert call('os.pread(fd, 5, 0), os.pread(twin, 5, 0)') == "(b'older', b'older')"
        lose_a_page(c, mnt, rival, call)
        if is_first:  # The kernel has the error before the library sees the descriptor.
            assert call('os.fsync(os.open(sys.argv[1], os.O_RDONLY))') == 'EIO'
        for each in transfer, transfer.replace('fd', 'twin'), transfer:
            call(each)
        assert call(f'os.{sync}(fd)') == 'EIO'
        assert call('fcntl.flock(fd, fcntl.LOCK_UN)') == 'None'
        assert call('os.fdatasync(fd)') == 'None' and call('os.fsync(fd)') == 'None'
        assert outcome(os.fdatasync, without_library) == 'EIO'  # from the kernel
        os.fdatasync(without_library)


@pytest.mark.parametrize('transfer', ['os.pread(fd, 5, 0)', 'os.pwrite(fd, b"x", 0)'], ids=['read', 'write'])
def test_fsync_reports_a_lost_page_after_an_intercepted_call_and_an_upgrade(c, mount, file, request, transfer):
    mnt, rival = mount(), file(c.one, '-shm')
    store(rival, b'older')
    with intercepted(c, mnt / f'{request.node.name}-shm') as call:
        assert call('os.pread(fd, 5, 0)') == "b'older'"
        lose_a_page(c, mnt, rival, call)
        call(transfer)
        c.run('dfuse', '--upgrade', mnt, check=True)
        assert call('os.fsync(fd)') == 'EIO'


CONVERTER = """import fcntl, mmap, sys
file = open(sys.argv[1], 'r+b')
fcntl.flock(file, fcntl.LOCK_SH)
mapping = mmap.mmap(file.fileno(), 3)
mapping[:] = b'new'
fcntl.flock(file, fcntl.LOCK_EX)"""


def test_a_conversion_that_waits_stores_what_was_written_under_the_shared_lock(c, file, request):
    other = file(c.two)
    store(other, b'old')
    fcntl.flock(other, fcntl.LOCK_SH)
    with subprocess.Popen([sys.executable, '-c', CONVERTER, c.one / request.node.name]):
        try:
            wait_until('it has given up its lock, and waits', lambda: client_of(c, c.one)['waiting'] == 1)
            assert os.pread(other, 3, 0) == b'new'
        finally:
            fcntl.flock(other, fcntl.LOCK_UN)


def test_the_locks_of_a_killed_mount_end_without_a_timeout(c, mount, file):
    doomed = mount('--lock-timeout', 1000)
    held, rival = file(doomed), file(c.one)
    assert gets(held) and not gets(rival)
    os.kill(daemon_of(doomed), signal.SIGKILL)
    wait_until('the lock is free', lambda: gets(rival))


def test_locks_outlive_the_leader(c, file):
    shared, delegated, rival, late_rival = file(c.one), file(c.one, '.2'), file(c.two), file(c.two, '.2')
    assert gets(shared) and gets(delegated) and not gets(rival)
    c.dmg('system', 'stop', '--force', check=True)
    c.dmg('system', 'start', check=True)
    assert not gets(late_rival) and not gets(rival)
    for fd in shared, delegated:
        store(fd, b'still mine')
        fcntl.flock(fd, fcntl.LOCK_UN)
    assert gets(rival) and gets(late_rival)


def test_a_client_is_listed_and_evicted(c, mount, file):
    hung = mount()
    held, unlocked, rival = file(hung), file(hung, '.2'), file(c.one)
    assert gets(held)
    wait_until('its open files are reported', lambda: client_of(c, hung)['open_files'] == 2)
    client = client_of(c, hung)
    assert client['locked_inodes'] == [os.fstat(rival).st_ino] and client['host'] and client['user']
    assert client['id'] in c.daos('filesystem', 'clients', 'tank', 'home', check=True).out
    for wrong, text in ('12', '16 hexadecimal digits'), ('0' * 16, 'no such client'):
        assert text in c.daos('filesystem', 'clients', 'tank', 'home', '--evict', wrong).err
    assert c.daos('-j', 'filesystem', 'clients', 'tank', 'home', '--evict', client['id']).json['status'] == 0
    assert gets(rival)
    assert_write_is_refused(held)
    store(unlocked, b'goes on')


@pytest.mark.parametrize('options', [(), ('--disable-caching',)], ids=['cached', 'uncached'])
def test_a_waiting_write_fails_if_its_file_was_freed(c, mount, request, options):
    """The engines accept the write when its mount has joined again. Only then can the mount know of its eviction."""
    def objects():
        return set(c.daos('cont', 'list-objects', 'tank', 'home', check=True).out.split())

    hung, name = mount(*options), request.node.name
    client, others = client_of(c, hung)['id'], objects()
    prepare = f'fd = os.open("{name}", os.O_RDWR | os.O_CREAT); os.write(fd, b"older"); os.fsync(fd)'
    with ready(hung, prepare, 'try: os.pwrite(fd, b"new", 0); os.fsync(fd)\nexcept OSError as e: sys.exit(e.errno)') as writer:
        oid = c.daos('-j', 'filesystem', 'get-attr', 'tank', 'home', '--dfs-path', f'/{name}', check=True).json['response']['oid']
        assert oid in objects() - others
        with paused(daemon_of(hung)):
            begin_or_finish_call(writer)
            c.daos('filesystem', 'clients', 'tank', 'home', '--evict', client, check=True)
            os.unlink(c.one / name)
            wait_until('the file is freed', lambda: oid not in objects())
        assert writer.wait(60) == errno.ESTALE


@pytest.mark.skipif(NAME == 'aged', reason='with a quota, all writes go through the mount')
def test_an_intercepted_write_fails_if_its_file_was_freed(c, mount, file, request):
    """The program takes the part of the library, so that the eviction falls between the two requests around its write."""
    mnt, name = mount(), request.node.name
    (mnt / name).write_bytes(b'older')
    cluster.store(mnt)
    client = client_of(c, mnt)['id']
    oid = c.daos('-j', 'filesystem', 'get-attr', 'tank', 'home', '--dfs-path', f'/{name}', check=True).json['response']['oid']
    with intercepted(c, mnt / name) as call:
        assert call('fcntl.ioctl(fd, 0xa3e3)') == '0'  # DFUSE_IOCTL_BYPASS_MAY_WRITE
        with paused(daemon_of(mnt)):
            c.daos('filesystem', 'clients', 'tank', 'home', '--evict', client, check=True)
            os.unlink(c.one / name)
            wait_until('the file is freed', lambda: oid not in c.daos('cont', 'list-objects', 'tank', 'home', check=True).out.split())
        store(file(mnt, '-other'), b'The engines accept this once the mount has joined again.')
        assert call(f'fcntl.ioctl(fd, 0x4020a3e2, {struct.pack("4Q", 0, 3, 5, 0)})') == 'ESTALE'  # DFUSE_IOCTL_BYPASS_WROTE


@pytest.mark.skipif(NAME == 'aged', reason='with a quota, all writes go through the mount')
@pytest.mark.known_defect('intercepted-write-misses-an-eviction')
def test_an_intercepted_write_fails_before_its_mount_hears_that_the_file_was_freed(c, mount, request):
    mnt, name = mount(env=LOGS_WAITS), request.node.name
    (mnt / name).write_bytes(b'older')
    cluster.store(mnt)
    oid = c.daos('-j', 'filesystem', 'get-attr', 'tank', 'home', '--dfs-path', f'/{name}', check=True).json['response']['oid']
    with intercepted(c, mnt / name) as call, concurrent.futures.ThreadPoolExecutor() as pool:
        assert call('os.pwrite(fd, b"old", 0)') == '3'
        with evicted_unawares(c, mnt) as writes:
            os.unlink(c.one / name)
            wait_until('the file is freed', lambda: oid not in c.daos('cont', 'list-objects', 'tank', 'home', check=True).out.split())
            writes.append(pool.submit(call, 'os.pwrite(fd, b"new", 0)'))
        cluster.expect_right(writes[0].result() == 'ESTALE', 'the write succeeds')


def test_an_evicted_client_stays_listed_while_it_can_return(c, mount):
    """That keeps a check from freeing the data of its new files."""
    hung = mount()
    with stopped(daemon_of(hung)):
        c.daos('filesystem', 'clients', 'tank', 'home', '--evict', client_of(c, hung)['id'], check=True)
        client = client_of(c, hung)
    assert client['state'] == 'fenced'


def test_an_unmount_ends_the_session(c):
    mnt = c.mount(name='brief')
    assert client_of(c, mnt)
    c.umount(mnt)
    wait_until('it has left', lambda: client_of(c, mnt) is None)


KEEPS_A_FILE = '''
import ctypes, os, sys
lib, dfs, file = ctypes.CDLL(sys.argv[1]), ctypes.c_void_p(), ctypes.c_void_p()
assert lib.dfs_init() == 0 and lib.dfs_connect(b'tank', None, b'home', os.O_RDWR, None, ctypes.byref(dfs)) == 0
assert lib.dfs_open(dfs, None, b'kept', 0o100600, os.O_RDWR | os.O_CREAT, 0, 0, None, ctypes.byref(file)) == 0
assert lib.dfs_keep_open(file) == 0
'''


@pytest.mark.parametrize('end', ['pass', 'assert lib.daos_fini() == 0'], ids=['exit', 'fini'])
def test_a_program_ends_without_an_unmount(c, end):
    library = cluster.build.resolve() / 'src/dfs/libdaos.so.2'
    c.run(sys.executable, '-c', KEEPS_A_FILE + end, library, check=True)
    assert 'python' not in c.daos('filesystem', 'clients', 'tank', 'home', check=True).out


@pytest.mark.skipif(cluster.kernel_version() < (6, 6), reason='the kernel cannot map direct descriptors')
def test_an_unlock_stores_the_mapping_of_a_direct_descriptor(c, mount, file):
    fd, rival = file(mount('--disable-caching')), file(c.one)
    store(fd, b'old')
    with mmap.mmap(fd, 3) as memory:
        fcntl.flock(fd, fcntl.LOCK_EX)
        memory[:] = b'new'
        fcntl.flock(fd, fcntl.LOCK_UN)
        fcntl.flock(rival, fcntl.LOCK_EX)
        assert os.pread(rival, 3, 0) == b'new'
