# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Mounts, the S3 gateway and the console continue after `daos container rollback --evict`, and show the result."""
import concurrent.futures, contextlib, errno, fcntl, itertools, mmap, os, pathlib, re, signal, subprocess, sys, threading
import pytest
import cluster
from cluster import wait_until
from s3_http import Connection
from test_console import PASSWORD, ConsoleCluster, Visitor
from test_mount_restart import Supervised
from test_s3 import Gateway

GOOD = {'changed': b'good' * 3000, 'mapped': b'good' * 3000, 'removed': b'r', 'held': b'h' * 50000, 'dir/file': b'f'}
numbers = itertools.count()


@pytest.fixture(scope='module')
def system():
    with ConsoleCluster().up() as c:
        c.pool()
        yield c


@pytest.fixture
def c(system):
    """The system with a new container, c.label, whose snapshot "good" has the files of GOOD."""
    c, c.label = system, f'cont{next(numbers)}'
    c.cont('tank', c.label)
    m = mount(c, 'fill', '--disable-caching')
    (m / 'dir').mkdir()
    for name, content in GOOD.items():
        (m / name).write_bytes(content)
    c.umount(m)
    c.daos('cont', 'create-snap', 'tank', c.label, '--snap', 'good', check=True)
    yield c
    for m in list(c.mounts):
        c.umount(m)


def mount(c, name, *options, **more):
    return c.mount('tank', c.label, *options, name=f'{c.label}-{name}', **more)


def roll_back(c):
    c.daos('cont', 'rollback', 'tank', c.label, '--snap', 'good', '--evict', check=True)


def files(top):
    return {str(p.relative_to(top)): p.read_bytes() for p in top.rglob('*') if not p.is_dir()}


def error_of(call, *args):
    try:
        call(*args)
    except OSError as e:
        return e.errno
    return 0


def await_files(top, wanted=GOOD):
    def shows_them():
        with contextlib.suppress(OSError):
            return files(top) == wanted
    wait_until(f'{top} shows the files', shows_them)


def damage(m):
    (m / 'changed').write_bytes(b'bad')
    (m / 'removed').unlink()
    (m / 'dir').rename(m / 'moved')
    (m / 'new').write_bytes(b'bad')


@contextlib.contextmanager
def unfinished_changes(m):
    """Leaves dirty pages, a lock and a removed open file. The block must end after the mount has noticed a rollback."""
    written, mapped, held = fds = [os.open(m / name, os.O_RDWR) for name in ('changed', 'mapped', 'held')]
    pages = mmap.mmap(mapped, 0)
    try:
        fcntl.flock(written, fcntl.LOCK_EX)
        (m / 'held').unlink()

        def dirty():
            os.write(written, b'late')
            pages[:4] = b'late'
        yield dirty
        error_of(os.write, written, b'later')
        assert error_of(os.fsync, mapped) != 0
        wait_until('the old file is stale', lambda: error_of(os.pread, held, 1, 0) == errno.ESTALE)
    finally:
        pages.close()
        for fd in fds:
            error_of(os.close, fd)


def roll_back_after(c, change):
    """Starting a program closes its copies of our descriptors, which stores dirty pages. So the command starts first."""
    go = c.dir / f'go{next(numbers)}'
    os.mkfifo(go)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        done = pool.submit(c.run, 'sh', '-c', f'cat {go}; daos cont rollback tank {c.label} --snap good --evict', check=True)
        with open(go, 'w'):
            change()
        done.result()


@contextlib.contextmanager
def load(*steps):
    """Repeats each step on a thread of its own."""
    stop = threading.Event()

    def repeat(step):
        while not stop.wait(0.005):
            step()
    with concurrent.futures.ThreadPoolExecutor(len(steps)) as pool:
        running = [pool.submit(repeat, step) for step in steps]
        try:
            yield
        finally:
            stop.set()
        for thread in running:
            thread.result()


def test_two_mounts_continue(c):
    busy, idle = mount(c, 'busy'), mount(c, 'idle')
    number = (idle / 'changed').stat().st_ino
    damage(busy)
    await_files(idle, files(busy))
    assert not (idle / 'removed').exists() and not (idle / 'dir').exists()
    root = os.open(busy, os.O_RDONLY)
    with unfinished_changes(busy) as dirty:
        roll_back_after(c, lambda: (dirty(), (busy / 'cached').mkdir(), (busy / 'cached/name').write_bytes(b'late')))
        wait_until('a name that was missing is back', (idle / 'removed').exists)
        assert files(idle) == GOOD and not (idle / 'new').exists()
        await_files(busy)
        with open(idle / 'changed') as f:
            fcntl.flock(f, fcntl.LOCK_EX | fcntl.LOCK_NB)
    assert error_of(os.fsync, root) == errno.ESTALE
    assert os.stat('changed', dir_fd=root).st_ino == number
    os.close(root)
    assert files(idle / '.snapshots/good') == GOOD
    (busy / 'after').write_bytes(b'after')
    c.umount(busy)
    await_files(idle, GOOD | {'after': b'after'})
    assert files(mount(c, 'fresh')) == GOOD | {'after': b'after'}


def test_a_stopped_mount_shows_nothing_old_after_the_command(c):
    mnt = mount(c, 'stopped')
    mnt.chmod(0o700)
    assert mnt.stat().st_mode & 0o777 == 0o700
    with cluster.stopped(cluster.daemon_of(mnt)):
        roll_back(c)
        stat = subprocess.Popen(['stat', '-c', '%a', mnt], stdout=subprocess.PIPE)
        wait_until('stat has ended or waits', lambda: stat.poll() is not None or ') S ' in pathlib.Path(f'/proc/{stat.pid}/stat').read_text())
    assert stat.communicate()[0] != b'700\n'


def test_repeated_rollbacks_under_load(c):
    daemon = c.start(c.label, 'dfuse', '-f', '--thread-count=3', c.dir / f'{c.label}-fill', 'tank', c.label)
    one, other = c.dir / f'{c.label}-fill', mount(c, 'other', '--disable-caching')
    await_files(one)
    c.mounts.append(one)

    def read(m):
        assert error_of(os.listdir, m) in (0, errno.ESTALE, errno.EIO)
        assert error_of((m / 'dir/file').read_bytes) in (0, errno.ESTALE, errno.EIO)

    def write():
        name = one / f'new{next(numbers) % 20}'
        error_of(name.write_bytes, b'x' * 9000)
        error_of(name.rename, one / 'dir/renamed')
    with load(lambda: read(one), lambda: read(other), write):
        for _ in range(int(os.environ.get('ROLLBACK_ROUNDS', 2))):
            wait_until('the writer works', lambda: error_of(os.stat, other / 'dir/renamed') == 0)
            roll_back(c)
    roll_back(c)
    await_files(one)
    await_files(other)
    c.umount(one)
    assert daemon.wait(60) in (0, 1) and 'have not answered' not in c.console(c.label)
    del c.procs[c.label]


def test_mounts_of_a_pool_and_of_a_snapshot_continue(c):
    pool, snap = c.dir / f'{c.label}-fill', mount(c, 'snap', '--snap', 'good')
    c.run('dfuse', '-m', pool, '--pool', 'tank', check=True)
    c.mounts.append(pool)
    damage(pool / c.label)
    assert (snap / 'dir').is_dir()
    roll_back(c)
    await_files(pool / c.label)
    (pool / c.label / 'after').write_bytes(b'after')
    await_files(snap)


EVICT_AND_EXIT = """
import ctypes, os, sys
lib, poh, coh = ctypes.CDLL(sys.argv[1]), ctypes.c_uint64(), ctypes.c_uint64()
EX, EVICT_ALL, FOR_ROLLBACK = 1 << 2, 1 << 6, 1 << 24
os._exit(bool(lib.daos_init() or lib.daos_pool_connect2(b'tank', None, 2, ctypes.byref(poh), None, None) or
              lib.daos_cont_open2(poh, sys.argv[2].encode(), EX | EVICT_ALL | FOR_ROLLBACK, ctypes.byref(coh), None, None)))
"""


def test_mounts_continue_after_a_rollback_that_fails(c):
    """The program evicts as the command does, and dies before the rollback."""
    mounts = mount(c, 'default'), mount(c, 'idle', '--disable-caching')
    (mounts[1] / 'new').write_bytes(b'kept')
    opened = os.open(mounts[0] / 'new', os.O_RDONLY)
    c.run(sys.executable, '-c', EVICT_AND_EXIT, cluster.build / 'src/dfs/libdaos.so.2', c.label, check=True)
    wait_until('the mount was evicted', lambda: error_of(os.fstat, opened) == errno.ESTALE)
    os.close(opened)
    for m in mounts:
        await_files(m, GOOD | {'new': b'kept'})


def test_an_eviction_without_a_rollback_lasts(c):
    roll_back(c)
    mounts = mount(c, 'default'), mount(c, 'uncached', '--disable-caching')
    assert [files(m) for m in mounts] == [GOOD, GOOD]
    c.daos('cont', 'evict', 'tank', c.label, '--all', check=True)
    for m in mounts:
        wait_until('the mount is evicted', lambda: error_of(os.listdir, m) == errno.EINVAL)
    roll_back(c)
    assert [error_of(os.listdir, m) for m in mounts] == [errno.EINVAL] * 2
    c.daos('cont', 'destroy', 'tank', c.label, check=True)


@pytest.mark.parametrize('option', ['--export', '--disable-caching'])
def test_an_interception_library_does_not_revive_an_old_descriptor(c, option):
    """The first write, which has a flag, goes through the mount. So the library connects only after the rollback."""
    code = f'''import os, subprocess
fd = os.open("{mount(c, 'old', option)}/changed", os.O_WRONLY)
os.pwritev(fd, [b"bad"], 0, os.RWF_HIPRI)
os.fsync(fd)
subprocess.run("daos cont rollback tank {c.label} --snap good --evict".split(), env=os.environ | dict(LD_PRELOAD=""), check=True)
print("rolled back")
os.write(fd, b"late")'''
    r = c.run(sys.executable, '-c', code, env={'LD_PRELOAD': str(cluster.build.resolve() / 'src/intercept/libioil.so'), 'D_IL_EAGER': '1'})
    assert files(mount(c, 'fresh')) == GOOD
    assert 'rolled back' in r.out and 'OSError' in r.err, r


@pytest.mark.skipif(cluster.kernel_version() < (6, 9), reason='the kernel cannot repeat requests')
@pytest.mark.parametrize('has_noticed', [False, True])
def test_the_next_daemon_does_not_finish_old_changes(c, has_noticed):
    with Supervised(c, c.label, 'tank', c.label) as s:
        damage(s.mnt)
        daemon = s.daemon()
        with unfinished_changes(s.mnt) as dirty:
            roll_back_after(c, dirty)
            if has_noticed:
                await_files(s.mnt)
            os.kill(daemon, signal.SIGKILL)
            await_files(s.mnt)
        s.upgrade()
        (s.mnt / 'after').write_bytes(b'after')
    assert files(mount(c, 'fresh')) == GOOD | {'after': b'after'}


def test_the_gateway_gives_only_errors_that_clients_retry(c):
    gateway = Gateway(c, '--address', '127.0.0.1')
    keys, path = gateway.user('ann'), f'/{c.label}'
    s3, slow = Connection(gateway.url, keys), Connection(gateway.url, keys)
    s3.must('PUT', f'{path}/changed', b'bad')
    s3.must('DELETE', f'{path}/removed')
    assert s3.must('GET', f'{path}/changed').body == b'bad'
    slow.begin('PUT', f'{path}/slow', b'x', {'Content-Length': 2})  # This request keeps the evicted bucket in use.

    def requests(*request, is_right=lambda body: True):
        connection = Connection(gateway.url, keys)

        def step():
            reply = connection.send(*request)
            assert reply.status in (500, 503) or (reply.status == 200 and is_right(reply.body)), reply
        return step
    with load(requests('GET', f'{path}/changed', is_right=lambda body: body in (b'bad', GOOD['changed'])),
              requests('GET', path, is_right=lambda body: {b'held', b'dir/file'} <= set(re.findall(b'<Key>(.*?)<', body))),
              requests('PUT', f'{path}/dir/load', b'load')):
        roll_back(c)
        wait_until('the bucket is back', lambda: s3.send('HEAD', f'{path}/held').status == 200)
        assert {name: s3.must('GET', f'{path}/{name}').body for name in GOOD} == GOOD
    slow.http.send(b'x')
    assert slow.reply().status in (500, 503)
    assert s3.send('GET', f'{path}/slow').status == 404
    s3.must('PUT', f'{path}/dir/after', b'after')
    assert c.stop(gateway.name) == 0


def test_the_console_asks_to_try_again(c):
    c.dmg('pool', 'update-acl', 'tank', '-e', 'A::ann@:rw', check=True)
    c.daos('cont', 'update-acl', 'tank', c.label, '-e', 'A::ann@:rwdtTaAo', check=True)
    ann, query = Visitor(c), f'pool=tank&cont={c.label}&path=/'
    assert ann.login(user='ann', password=PASSWORD)[0] == 200
    assert ann.ask('PUT', f'/api/file?{query}new', b'bad')[0] == 200

    def list_folder():
        status, answer = ann.ask('GET', f'/api/dir?{query}')
        assert (status == 200 and 'held' in str(answer)) or (status == 409 and 'try again' in answer['error']), answer
    with load(list_folder, list_folder, list_folder):
        roll_back(c)
    assert ann.ask('GET', f'/api/file?{query}new')[0] == 404
    assert ann.ask('GET', f'/api/file?{query}changed') == (200, GOOD['changed'])
