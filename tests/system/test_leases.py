# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Mounts with leases: what others see, what is durable, and what becomes of it when holders and engines fail."""
import concurrent.futures, contextlib, ctypes, errno, fcntl, os, pathlib, random, shutil, signal, struct, subprocess, sys, threading, time
import pytest
import cluster
from cluster import Cluster, daemon_of, wait_until
from test_console import PASSWORD, ConsoleCluster, Visitor
from wrong_clock import WrongClocks

LEASE_S = 4
LONG_AGO = 1000000
MODE_710 = struct.pack('<I' + 'HHi' * 3, 2, 0x01, 7, -1, 0x04, 1, -1, 0x20, 0, -1)


def start(c, size='700MB', cached=()):
    c.up()
    c.pool('tank', size, '--tier-ratio', '30')
    c.cont()
    for name in cached:
        c.daos('container', 'set-attr', 'tank', 'home', f'dfuse-{name}-time:3600', check=True)


def leased(c, name='mnt'):
    return c.mount(name=name)


def without_timer(c):
    """A call would wait for a batch that the timer has sent to a stopped engine."""
    return c.mount(env={'DFS_TEST_NO_FLUSH_TIMER': '1'})


def plain(c, name='plain'):
    """Each call asks the engines."""
    return c.mount('tank', 'home', '--disable-caching', name=name)


def unmount(c, mnt):
    pid = daemon_of(mnt)
    c.umount(mnt)
    wait_until('the daemon has ended', lambda: not os.path.exists(f'/proc/{pid}/fd/0'))


def sync(path):
    fd = os.open(path, os.O_RDONLY)
    try:
        os.fsync(fd)
    finally:
        os.close(fd)


def state(top):
    """All that is below, with modes, and the times that were set."""
    found = {}
    for dir, dirs, files in os.walk(top):
        for path in (pathlib.Path(dir, name) for name in dirs + files):
            st = path.lstat()
            content = os.readlink(path) if path.is_symlink() else None if path.is_dir() else path.read_bytes()
            found[str(path.relative_to(top))] = (st.st_mode, min(st.st_mtime, LONG_AGO), content)
    return found


def random_call(rng):
    """One that can be made below any top."""
    def path():
        return '/'.join(rng.choice('abc') for _ in range(rng.randint(1, 3))) + rng.choice(('', '', '.1', '.2'))

    a, b, data = path(), path(), rng.randbytes(rng.choice((0, 10, 5000, 300000)))
    near, when, mode = a[:-1] + '3', rng.randrange(LONG_AGO), 0o700 | rng.randrange(0o100)

    def append(top):
        with open(top / a, 'ab') as f:
            f.write(data)

    def cut(top):
        if (top / a).stat().st_size != 7:
            return os.truncate(top / a, 7)
        with open(top / a, 'r+b') as f:  # truncate(2) to the same size leaves the time of any FUSE file with write-back
            return f.truncate(7)

    return rng.choice((lambda top: (top / a).write_bytes(data), lambda top: (top / a).write_bytes(data), append,
                       lambda top: (top / a).mkdir(), lambda top: (top / a).mkdir(), lambda top: (top / a).rmdir(),
                       lambda top: (top / a).unlink(), lambda top: (top / a).rename(top / b), lambda top: (top / a).rename(top / near),
                       lambda top: (top / near).rename(top / a), lambda top: (top / a).chmod(mode),
                       lambda top: os.utime(top / a, (1, when)), lambda top: os.utime((top / a).parent, (1, when)), lambda top: sync(top / a),
                       cut, lambda top: os.link(top / a, top / b),
                       lambda top: shutil.rmtree(top / a), lambda top: (top / f'{a}.link').symlink_to('nowhere')))


def outcome(call, top):
    try:
        call(top)
    except OSError as e:
        return e.errno
    return 0


def test_who_looks_sees_what_the_holder_has_done():
    """Random calls, as on a local disk; with two copies, where the other mount may ask either."""
    seed = int(os.environ.get('SEED', '1'))
    with Cluster(engines=2) as c:
        start(c)
        one, other, local, rng = leased(c), plain(c), c.dir / 'local', random.Random(seed)
        local.mkdir()
        for n in range(int(os.environ.get('ROUNDS', '40'))):
            for top in (other if n % 3 == 2 else one, local):
                (top / str(n)).mkdir()
            for call in [random_call(rng) for _ in range(100 if n % 3 == 2 else 0)]:  # the holder finds files that it has not made
                assert outcome(call, other / str(n)) == outcome(call, local / str(n)), f'seed {seed}, round {n}'
            for _ in range(rng.choice((5, 50, 300))):
                call = random_call(rng)
                assert outcome(call, one / str(n)) == outcome(call, local / str(n)), f'seed {seed}, round {n}'
            for top in (other, one):
                apart = state(top / str(n)).items() ^ state(local / str(n)).items()
                assert not apart, f'seed {seed}, round {n}, {top.name}: {sorted((name, st[:2]) for name, st in apart)}'


def test_a_new_directory_is_listed_without_its_engine():
    with Cluster() as c:
        start(c, cached=('attr', 'dentry'))
        one = without_timer(c)
        (one / 'd').mkdir()
        os.stat(one / 'd')
        with cluster.stopped(c.engine_pid()):
            (one / 'd/dir').mkdir()
            (one / 'd/link').symlink_to('nowhere')
            for name in ('file', 'gone'):
                os.close(os.open(one / 'd' / name, os.O_CREAT | os.O_EXCL))
            (one / 'd/gone').unlink()
            listed = {e.name: (e.inode(), e.is_dir(), e.is_symlink()) for e in os.scandir(one / 'd')}
        assert listed == {e.name: (e.inode(), e.is_dir(), e.is_symlink()) for e in os.scandir(plain(c) / 'd')} and len(listed) == 3


def test_a_listing_stays_in_memory_when_attributes_change_at_the_engine():
    with Cluster() as c:
        start(c, cached=('attr', 'dentry'))
        log = c.dir / 'requests.txt'
        one = c.mount(env={'D_LOG_FILE': str(log), 'D_LOG_MASK': 'ERR,rpc=DEBUG', 'D_LOG_FLUSH': 'DEBUG'})

        def listing(top):
            before = log.read_text().count('obj_pipe id')
            listed = {e.name: (e.inode(), e.is_dir()) for e in os.scandir(top / 'd')}
            return listed, log.read_text().count('obj_pipe id') > before

        (one / 'd/dir').mkdir(parents=True)
        for name in ('file', 'moved'):
            (one / 'd' / name).touch()
        for name in ('dir', 'file', 'moved'):
            os.setxattr(one / 'd' / name, 'user.a', b'b')
        listed, asked = listing(one)
        assert len(listed) == 3 and not asked, listed
        os.setxattr(one / 'd/moved', 'user.a', b'c')
        os.rename(one / 'd/moved', one / 'moved')
        del listed['moved']
        assert listing(one) == (listed, True) and listing(plain(c))[0] == listed


def test_times_are_those_of_the_calls_and_stay():
    with Cluster() as c:
        start(c)
        one, other = leased(c), plain(c)
        (one / 'd').mkdir()
        (one / 'd/set').write_text('x')
        os.utime(one / 'd/set', ns=(5, 1234567890123456789))
        (one / 'd/written').write_text('x')
        before = (one / 'd').stat().st_mtime_ns
        assert (other / 'd/set').stat().st_mtime_ns == 1234567890123456789
        assert abs((other / 'd/written').stat().st_mtime_ns - (one / 'd/written').stat().st_mtime_ns) < 50e6  # the kernel's is coarse
        assert (other / 'd').stat().st_mtime_ns == before


def test_attributes_of_what_was_sent_change_without_the_engine():
    """As tar sets those of a directory when it has left it; cp -p sets the mode by an access control list."""
    with Cluster() as c:
        start(c, cached=('attr', 'dentry'))
        one, other = without_timer(c), plain(c)
        timed, marked = ('top/file1', 'top/dir1'), ('top/file2', 'top/dir2')  # a second call might find its name in a batch
        for file, dir in (timed, marked):
            (one / dir / 'inner').mkdir(parents=True)
            (one / file).touch()
            os.utime(one / dir, (3, 4))
            sync(one / dir)
        sync(one / 'top')
        before = (one / 'top').stat().st_mtime_ns
        with cluster.stopped(c.engine_pid()):
            for name in timed:
                os.utime(one / name, (1, 2))
            for name in marked:
                os.setxattr(one / name, 'system.posix_acl_access', MODE_710)
        assert [(st.st_atime, st.st_mtime) for st in (os.stat(other / name) for name in timed)] == [(1, 2)] * 2
        assert [os.stat(other / name).st_mode & 0o777 for name in marked] == [0o710] * 2
        assert (other / 'top').stat().st_mtime_ns == before


def test_directories_whose_times_are_sent_at_once_stay_in_memory():
    with Cluster() as c, concurrent.futures.ThreadPoolExecutor(8) as threads:
        start(c, cached=('attr', 'dentry'))
        one = without_timer(c)
        dirs = [one / 'top' / str(i) for i in range(16)]
        for dir in dirs:
            (dir / 'inner').mkdir(parents=True)
            os.utime(dir, (3, 4))
        list(threads.map(sync, dirs))
        with cluster.stopped(c.engine_pid()):
            for dir in dirs:
                dir.chmod(0o710)
        assert [(st.st_mode & 0o777, st.st_mtime) for st in map(os.stat, (plain(c) / 'top').iterdir())] == [(0o710, 4)] * 16


def test_attributes_of_old_files_change_in_memory_and_the_rest_stays():
    def attributes(top):
        return {path.name: (st.st_mode, st.st_atime, st.st_mtime, st.st_size, os.listxattr(path, follow_symlinks=False))
                for path in top.iterdir() for st in [path.lstat()]}

    def make(top):
        (top / 'dir').mkdir(parents=True)
        (top / 'symlink').symlink_to('nowhere')
        os.mkfifo(top / 'fifo')
        for name in ('file', 'marked', 'linked'):
            (top / name).write_text(name)
        os.setxattr(top / 'marked', 'user.a', b'b')
        os.link(top / 'linked', top / 'link')
        os.utime(top, (3, 4))

    with Cluster() as c:
        start(c, cached=('attr', 'dentry'))
        one, other, local = leased(c) / 'top', plain(c) / 'top', c.dir / 'local'
        make(other)
        make(local)
        for top in (local, one):
            for path in list(top.iterdir()):
                os.utime(path, (1, 2), follow_symlinks=False)
                if not path.is_symlink():
                    path.chmod(0o710)
        (one / 'fifo').chmod(0o710)
        sync(one)
        with cluster.stopped(c.engine_pid()):  # of the others the engine is asked for the size
            for top in (local, one):
                (top / 'fifo').chmod(0o604)
        assert attributes(other) == attributes(local)
        assert other.stat().st_mtime == 4


def test_attributes_that_were_synced_outlive_their_mount():
    with Cluster() as c:
        start(c)
        one, other = leased(c), plain(c)
        (one / 'd').mkdir()
        for name, size in (('small', 10), ('large', 3 << 20)):
            (one / 'd' / name).write_bytes(bytes(size))
        for path in (one / 'd/large', one / 'd/small', one / 'd'):
            os.utime(path, (1, 2))
            path.chmod(0o710)
            sync(path)
        os.kill(daemon_of(one), signal.SIGKILL)
        c.run('fusermount3', '-uz', one)
        c.mounts.remove(one)
        assert {(mode & 0o777, when) for mode, when, _ in state(other).values()} == {(0o710, 2)}


def test_what_is_written_after_chmod_never_has_the_old_mode():
    with Cluster() as c:
        start(c)
        one, other = leased(c), plain(c)
        (other / 'f').write_text('public')
        (one / 'first').touch()
        pid, fd = daemon_of(one), os.open(one / 'f', os.O_WRONLY | os.O_APPEND)
        os.fchmod(fd, 0o600)
        os.write(fd, b', secret')
        os.kill(pid, signal.SIGKILL)
        outcome(os.close, fd)
        c.run('fusermount3', '-uz', one)
        c.mounts.remove(one)
        assert ((other / 'f').read_text(), (other / 'f').stat().st_mode & 0o777) == ('public, secret', 0o600)


def test_what_a_library_writes_after_chmod_never_has_the_old_mode():
    with Cluster() as c:
        start(c)
        one, other = leased(c), plain(c)
        (other / 'f').write_text('public')
        (one / 'first').touch()
        code = f"""import os
fd = os.open('{one}/f', os.O_WRONLY | os.O_DIRECT)
os.pwrite(fd, b'P', 0)
os.fchmod(fd, 0o600)
os.pwrite(fd, b'secret', 0)
os.kill({daemon_of(one)}, 9)"""
        library = cluster.build.resolve() / 'src/intercept/libioil.so'
        c.run(sys.executable, '-c', code, env={'LD_PRELOAD': str(library), 'D_IL_EAGER': '1'})
        c.run('fusermount3', '-uz', one)
        c.mounts.remove(one)
        assert ((other / 'f').read_text(), (other / 'f').stat().st_mode & 0o777) == ('secret', 0o600)


def test_what_is_moved_into_a_new_directory_is_not_hidden_from_those_that_have_it_open():
    """They follow it there, and never use the leased directory."""
    def exchange(old, new):
        new.touch()
        assert ctypes.CDLL(None).renameat2(-1, bytes(new), -1, bytes(old), 2) == 0

    def moved(name, make, move):
        make(other / name)
        fd = os.open(other / name, os.O_RDONLY)
        stack.callback(os.close, fd)
        (other / f'{name}.top').mkdir()
        (one / f'{name}.top/new').mkdir()
        move(one / name, path := one / f'{name}.top/new/moved')
        path.stat()
        return fd, path

    with Cluster() as c, contextlib.ExitStack() as stack:
        start(c)
        one, other, modes = leased(c), plain(c), {}
        for name, make, move in (('file', pathlib.Path.touch, os.rename), ('dir', os.mkdir, os.rename), ('swap', pathlib.Path.touch, exchange)):
            fd, path = moved(name, make, move)
            os.fchmod(fd, 0o700)
            modes[name] = path.stat().st_mode & 0o777
        fd, path = moved('linked', lambda path: path.write_text('kept'), os.rename)
        os.fstat(fd)
        os.link(str(fd), other / 'keep', src_dir_fd=(fds := os.open('/proc/self/fd', os.O_RDONLY)))
        os.close(fds)
        stack.close()
        path.unlink()
        unmount(c, one)
        assert (modes, (other / 'keep').stat().st_nlink, (other / 'keep').read_text()) == (dict.fromkeys(modes, 0o700), 1, 'kept')


def test_a_name_is_made_by_one_of_those_that_fight_for_it():
    with Cluster(engines=2) as c:
        start(c)
        mounts, won = [leased(c, 'one'), leased(c, 'two'), plain(c)], []

        def make(idx):
            for i in range(300):
                try:
                    fd = os.open(mounts[idx] / f'f{i}', os.O_CREAT | os.O_EXCL | os.O_WRONLY)
                except FileExistsError:
                    continue
                os.write(fd, str(idx).encode())
                os.close(fd)
                won.append((i, idx))

        threads = [threading.Thread(target=make, args=(idx,)) for idx in range(len(mounts))]
        for t in threads:
            t.start()
        for t in threads:
            t.join()
        assert sorted(i for i, _ in won) == list(range(300))
        assert all((mounts[2] / f'f{i}').read_text() == str(idx) for i, idx in won)


@pytest.mark.quick
def test_what_was_synced_outlives_its_mount_and_the_engine():
    with Cluster() as c:
        start(c)
        one, other = leased(c), plain(c)
        pid, engine = daemon_of(one), c.engine_pid()
        (one / 'a/b/c').mkdir(parents=True)
        (one / 'a/b/c/synced').write_text('old')
        sync(one / 'a/b/c/synced')
        fd = os.open(one / 'a/at_once', os.O_CREAT | os.O_WRONLY | os.O_APPEND | os.O_DSYNC)
        os.write(fd, b'at once')
        os.close(fd)
        (one / 'a/b/c/next').write_text('new')
        (one / 'a/b/c/next').rename(one / 'a/b/c/synced')
        os.kill(pid, signal.SIGKILL)
        os.kill(engine, signal.SIGKILL)
        c.run('fusermount3', '-uz', one)
        c.mounts.remove(one)
        assert (other / 'a/b/c/synced').read_text() in ('old', 'new')
        assert (other / 'a/at_once').read_text() == 'at once'


def test_a_holder_loses_nothing_when_its_engine_starts_again():
    with Cluster() as c:
        start(c)
        one, other = leased(c), plain(c)
        (one / 'd').mkdir()
        engine = c.engine_pid()
        for i in range(1500):
            (one / f'd/{i}').write_text(str(i))
            if i % 3 == 1:
                (one / f'd/{i - 1}').unlink()
            if i == 700:
                os.kill(engine, signal.SIGKILL)
        sync(one / 'd')
        assert {p.name: p.read_text() for p in (other / 'd').iterdir()} == {str(i): str(i) for i in range(1500) if i % 3 != 0}


def test_a_system_that_is_stopped_has_what_its_mounts_held():
    """The mount never gets another chance, as when all hosts are switched off."""
    with Cluster(engines=2) as c:
        start(c)
        for how in ('dmg', 'signal'):
            one = leased(c, how)
            pid = daemon_of(one)
            (one / how).mkdir()
            for i in range(20):
                (one / how / str(i)).write_text(str(i))
            if how == 'dmg':
                c.dmg('system', 'stop', check=True)
            else:
                c.stop('server0')
            os.kill(pid, signal.SIGKILL)
            c.run('fusermount3', '-uz', one)
            c.mounts.remove(one)
            if how == 'dmg':
                c.dmg('system', 'start', check=True)
            else:
                c.start_server(0)
            other = plain(c)
            assert {p.name: p.read_text() for p in (other / how).iterdir()} == {str(i): str(i) for i in range(20)}, how
            c.umount(other)
            wait_until('the pool is whole', lambda: c.dmg('-j', 'pool', 'query', 'tank').json['response']['state'] == 'Ready')


def stalled(c, one, change, meanwhile, may_wait=False):
    """The holder has not sent @change when it stops for longer than its lease. Returns what its fsync says then, as an errno.
    @may_wait: it is many calls, which on a busy machine may meet a batch; then some are sent."""
    for top in ('kept', 'theirs'):
        (one / top).write_text(top)
    sync(one)
    pid, engine, fd = daemon_of(one), c.engine_pid(), os.open(one, os.O_RDONLY)
    (one / 'fresh').mkdir()
    os.listdir(one)  # looks all names up
    try:
        with cluster.stopped(engine, may_wait):
            change()
            os.kill(pid, signal.SIGSTOP)
            wait_until('the holder has stopped', lambda: cluster.has_stopped(pid), first_pause=0.0005)
        meanwhile()
    finally:
        os.kill(pid, signal.SIGCONT)
    result = outcome(os.fsync, fd)
    os.fsync(fd)  # a loss is told once
    os.close(fd)
    return result


def test_a_holder_that_was_away_sends_what_nobody_has_touched():
    with Cluster() as c:
        start(c, cached=('attr', 'dentry'))
        one, other = leased(c), plain(c)
        assert stalled(c, one, (one / 'kept').unlink, lambda: (other / 'new').write_text('new')) == 0
        assert sorted(os.listdir(other)) == ['fresh', 'new', 'theirs']


def test_a_holder_that_was_away_removes_nothing_that_others_have_made():
    def replace():
        (other / 'new').write_text('new')
        (other / 'new').rename(other / 'theirs')

    with Cluster() as c:
        start(c, cached=('attr', 'dentry'))
        one, other = leased(c), plain(c)
        assert stalled(c, one, (one / 'theirs').unlink, replace) == errno.EIO
        assert (other / 'theirs').read_text() == 'new'
        wait_until('the holder sees it', lambda: (one / 'theirs').exists())


def test_a_holder_that_was_away_frees_no_file_that_others_have_written():
    def remove_and_replace():
        (one / 'kept').unlink()
        (one / 'theirs').unlink()
        (one / 'new').rename(one / 'data')

    def append():
        for name in ('theirs', 'data'):
            with open(other / name, 'a') as file:
                file.write(', synced')
                file.flush()
                os.fsync(file.fileno())

    class Skewed(WrongClocks, Cluster):
        pass

    with Skewed() as c:
        start(c, cached=('attr', 'dentry'))
        c.set_clock('fast', 3600)  # The holder must judge by the epochs of the engines.
        one, other = c.mount(env={'DFS_TEST_NO_FLUSH_TIMER': '1', **c.clock_env('fast')}), plain(c)
        for name in ('data', 'new'):
            (one / name).write_text(name)
        result = stalled(c, one, remove_and_replace, append)
        found = {path.name.split('-')[0]: path.read_text() for path in other.iterdir() if path.is_file()}
        assert (result, found) == (errno.EIO, {'theirs': 'theirs, synced', 'data': 'data, synced', 'data.conflict': 'new'})


def test_a_snapshot_names_the_mount_whose_closed_files_it_may_lack():
    def named(*command):
        done = c.daos('-j', 'cont', *command, 'tank', 'home', check=True)
        clients = done.json['response'].get('stalled_clients', [])
        assert all(f'process {client["pid"]} on host {client["host"]}' in done.err for client in clients), done
        return [(client['pid'], client['host'], client['state']) for client in clients]

    def warnings():
        """Those of the web console, of Python, and of a list of changes."""
        status, answer = ann.ask('POST', '/api/snapshots?pool=tank&cont=home', {'name': str(time.time_ns())})
        assert status == 200, answer
        program = 'import pydaos; pydaos.diff("tank", "home", "whole")'
        return [' '.join(answer['warnings']),
                c.run('/usr/bin/python3', '-c', program, env={'PYTHONPATH': str(cluster.build / 'python')}, check=True).err,
                c.daos('fs', 'diff', 'tank', 'home', '--from=whole', check=True).err]

    with ConsoleCluster() as c:
        start(c)
        ann = Visitor(c)
        assert ann.login(user='ann', password=PASSWORD)[0] == 200
        c.dmg('pool', 'update-acl', 'tank', '-e', 'A::ann@:rw', check=True)
        c.daos('cont', 'update-acl', 'tank', 'home', '-e', 'A::ann@:rwt', check=True)
        one, other = without_timer(c), plain(c)
        daemon, host = daemon_of(one), c.daos('-j', 'fs', 'clients', 'tank', 'home').json['response']['clients'][0]['host']
        (other / 'dir').mkdir()  # the recall of a lease keeps the next one of its directory away
        (one / 'dir/early').write_text('text')
        assert named('create-snap', '--snap=whole') == [] and (other / '.snapshots/whole/dir/early').exists()
        assert warnings() == [''] * 3
        (one / 'closed').write_text('text')
        os.kill(daemon, signal.SIGSTOP)
        try:
            assert named('create-snap') == [(daemon, host, 'silent')]
            assert [client[:2] for client in named('backup', f'--to={c.dir}/backups')] == [(daemon, host)]
            assert [f'process {daemon} on host {host}' in text for text in warnings()] == [True] * 3
            c.start('follower', 'daos', 'cont', 'backup', 'tank', 'home', '--follow', '--to=daos://tank/copy', '--interval=1')
            wait_until('the follower warns', lambda: f'process {daemon} on host {host}' in c.console('follower'))
        finally:
            os.kill(daemon, signal.SIGCONT)
        sync(one)
        wait_until('the follower is content', lambda: c.console('follower').endswith('the copy follows the source\n'))
        assert c.console('follower').count(f'process {daemon}') == 1
        # The mount could as well have returned between a snapshot and the question about it.
        assert [client[:2] for client in named('create-snap')] == [(daemon, host)]


@pytest.mark.known_defect('snapshot-omits-a-stalled-mount')
def test_a_snapshot_has_the_closed_files_of_a_stalled_mount_or_fails():
    with Cluster() as c:
        start(c)
        one = without_timer(c)
        (one / 'dir').mkdir()
        (one / 'dir/closed').write_text('text')
        daemon = daemon_of(one)
        os.kill(daemon, signal.SIGSTOP)
        try:
            taken = c.daos('cont', 'create-snap', 'tank', 'home', '--snap=stalled')
        finally:
            os.kill(daemon, signal.SIGCONT)
        snapshot = plain(c) / '.snapshots/stalled'
        assert taken.rc != 0 or snapshot.is_dir()
        cluster.expect_right(taken.rc != 0 or (snapshot / 'dir/closed').exists(), 'the snapshot lacks a closed file')


def test_names_are_stored_before_another_mount_gets_the_lock():
    """A look would recall the names, so each holder is killed first."""
    def lockf(file, kind):
        fcntl.lockf(file, kind, 1)

    cases = {'unlock': (lockf, fcntl.LOCK_UN), 'weaken': (lockf, fcntl.LOCK_SH), 'close': (lockf, None), 'flock': (fcntl.flock, None)}
    with Cluster() as c:
        start(c)
        for name, (lock, then) in cases.items():
            c.cont('tank', name)  # the read leases of a killed mount keep out write leases
            other = c.mount('tank', name, '--disable-caching', name=name)
            (other / 'dir').mkdir()
            one = c.mount('tank', name, env={'DFS_TEST_NO_FLUSH_TIMER': '1'})
            with open(other / 'lock', 'w+') as theirs, open(one / 'lock', 'r+') as ours:
                fcntl.lockf(theirs, fcntl.LOCK_EX, 1, 1)  # another byte, so that the file is shared
                lock(ours, fcntl.LOCK_EX)
                (one / 'dir/made').mkdir()
                ours.close() if then is None else lock(ours, then)
                lock(theirs, fcntl.LOCK_SH)
                os.kill(daemon_of(one), signal.SIGKILL)
                outcome(type(ours).close, ours)
            c.run('fusermount3', '-uz', one)
            c.mounts.remove(one)
        assert [name for name in cases if not (c.dir / name / 'dir/made').exists()] == []


def test_a_holder_that_was_away_changes_no_attributes_of_what_others_have_made():
    def replace():
        os.mkfifo(other / 'new', 0o600)
        (other / 'new').rename(other / 'old')

    with Cluster() as c:
        start(c, cached=('attr', 'dentry'))
        one, other = leased(c), plain(c)
        os.mkfifo(other / 'old')
        (one / 'first').touch()
        (one / 'old').chmod(0o640)
        assert stalled(c, one, lambda: (one / 'old').chmod(0o666), replace) == errno.EIO
        assert (other / 'old').stat().st_mode & 0o777 == 0o600


def calls_that_meet(who):
    """Those that a holder makes in memory, and those that only others make."""
    def create(top, name):
        with open(top / name, 'x') as f:
            f.write(who)

    mode, when = (0o600, 1000) if who == 'holder' else (0o604, 2000)
    return {
        'unlink': lambda top: (top / 'f').unlink(),
        'rmdir': lambda top: (top / 'd').rmdir(),
        'rename': lambda top: (top / 'f').rename(top / 'new'),
        'replace': lambda top: (top / 'g').rename(top / 'f'),
        'create': lambda top: create(top, 'new'),
        'fill': lambda top: create(top, f'd/{who}'),
        'mkdir': lambda top: (top / 'new').mkdir(),
        'chmod': lambda top: (top / 'f').chmod(mode),
        'utime': lambda top: os.utime(top / 'f', (1, when)),
        'chmod a directory': lambda top: (top / 'd').chmod(mode | 0o100),
    }, {
        'move': lambda top: (top / 'f').rename(top / 'd/f'),
        'move a directory': lambda top: (top / 'd').rename(top / 'new'),
        'link': lambda top: os.link(top / 'f', top / 'link'),
        'write': lambda top: (top / 'f').write_text(who),
    }


def test_each_call_of_a_holder_that_is_away_meets_each_call_of_others():
    """The end is that of one after the other. Or the holder's is dropped or gets another name, and its fsync says so."""
    def begin(top):
        (top / 'd').mkdir(parents=True)
        for name in 'fg':
            (top / name).write_text(name)
        return top

    def local_end(name, *calls):
        top = begin(c.dir / 'local' / name)
        return [outcome(call, top) for call in calls], state(top)

    ours, theirs = calls_that_meet('holder')[0], {name: call for some in calls_that_meet('other') for name, call in some.items()}
    cases = {f'{a}, {b}': (ours[a], theirs[b]) for a in ours for b in theirs}
    with Cluster() as c:
        start(c, cached=('attr', 'dentry'))
        one, other = leased(c), plain(c)
        fds = {name: [os.open(path, os.O_RDONLY) for path in (begin(one / name), one / name / 'd')] for name in cases}
        for name in cases:
            os.fsync(fds[name][0])
        said = {}
        stalled(c, one, lambda: [call(one / name) for name, (call, _) in cases.items()],
                lambda: said.update({name: outcome(call, other / name) for name, (_, call) in cases.items()}), may_wait=True)
        told = {name: errno.EIO in [outcome(os.fsync, fd) for fd in fds[name]] for name in cases}
        for fd in (fd for pair in fds.values() for fd in pair):
            os.close(fd)
        unmount(c, one)
        wrong = {}
        for name, (first, second) in cases.items():
            for kept in list((other / name).glob('*.conflict-*')):
                assert told[name], name
                if first in (ours['rename'], ours['replace']):
                    kept.rename(kept.with_name('f' if first is ours['rename'] else 'g'))
                elif first is ours['mkdir']:
                    kept.rmdir()
                else:
                    assert kept.read_text() == 'holder', name
                    kept.unlink()
            end = state(other / name)
            allowed = [local_end(f'{name} 1', first, second)]
            (theirs_said, ours_said), reverse = local_end(f'{name} 2', second, first)
            if ours_said == 0 or (ours_said == errno.ENOENT and first in (ours['unlink'], ours['rmdir'])):
                allowed.append(([0, theirs_said], reverse))
            if told[name]:
                allowed.append(([0, theirs_said], local_end(f'{name} 3', second)[1]))
            if ([0, said[name]], end) not in allowed:
                wrong[name] = (said[name], told[name], end)
        assert not wrong, wrong


def test_a_holder_that_was_away_does_not_answer_from_memory():
    """Not even a call that has waited for it, and so comes before any word of the engines."""
    with Cluster() as c:
        start(c, cached=('attr', 'dentry'))
        one, other, asking = leased(c), plain(c), []

        def meanwhile():
            (other / 'fresh/new').touch()
            asking.append(subprocess.Popen(['test', '-e', one / 'fresh/new']))
            stat = pathlib.Path(f'/proc/{asking[0].pid}/stat')
            wait_until('it waits for the mount', lambda: stat.read_text().split()[2] == 'S')

        stalled(c, one, (one / 'kept').unlink, meanwhile)
        assert asking[0].wait() == 0


def test_an_engine_that_starts_again_waits_until_its_leases_have_run_out():
    with Cluster() as c:
        start(c)
        one, other = leased(c), plain(c)
        pid = daemon_of(one)
        (one / 'lent').mkdir()
        os.kill(pid, signal.SIGSTOP)
        try:
            begin = time.monotonic()
            os.kill(c.engine_pid(), signal.SIGKILL)
            (other / 'new').mkdir()
            assert time.monotonic() - begin >= LEASE_S
        finally:
            os.kill(pid, signal.SIGCONT)


def test_a_file_whose_removal_is_lost_keeps_its_bytes():
    with Cluster() as c:
        start(c, cached=('attr', 'dentry'))
        one, other = leased(c), plain(c)
        with contextlib.ExitStack() as stack:
            def open_and_unlink():  # the write-back cache has all of this file, so neither call needs the engine
                stack.enter_context(open(one / 'kept'))
                (one / 'kept').unlink()
            assert stalled(c, one, open_and_unlink, lambda: (other / 'kept').chmod(0o600)) == errno.EIO
        with open(one / 'kept', 'r+') as file:
            assert file.read() == 'kept'
        unmount(c, one)
        c.daos('fs', 'check', 'tank', 'home', '--flags', 'remove', check=True)
        assert (other / 'kept').read_text() == 'kept'


def test_a_snapshot_has_what_programs_had_finished():
    with Cluster() as c:
        start(c)
        one = without_timer(c)
        (one / 'd').mkdir()
        (one / 'd/f').write_text('finished')
        c.daos('container', 'create-snap', 'tank', 'home', '--snap', 'now', check=True)
        assert (one / '.snapshots/now/d/f').read_text() == 'finished'
        (one / 'e').mkdir()
        (one / 'e/f').write_text('finished')
        begin = time.monotonic()
        os.kill(c.engine_pid(), signal.SIGKILL)
        c.daos('container', 'create-snap', 'tank', 'home', '--snap', 'restarted', check=True)
        took_s = time.monotonic() - begin
        assert (one / '.snapshots/restarted/e/f').read_text() == 'finished'
        assert took_s >= LEASE_S  # a slower holder has that long to claim its lease
        (one / 'd/g').mkdir()
        with cluster.stopped(daemon_of(one)):  # a silent holder only delays it
            c.daos('container', 'create-snap', 'tank', 'home', '--snap', 'stalled', check=True)


def test_an_unmount_sends_all_and_removing_leaves_no_objects():
    with Cluster() as c:
        start(c)
        one = leased(c)
        for name in ('stays', 'goes'):
            subprocess.run(['cp', '-r', '/usr/include/linux', one / name], check=True)
        subprocess.run(['rm', '-r', one / 'goes'], check=True)
        unmount(c, one)
        other = plain(c)
        subprocess.run(['diff', '-r', '/usr/include/linux', other / 'stays'], check=True)
        unmount(c, other)
        c.daos('filesystem', 'check', 'tank', 'home', '--flags', 'relink', check=True)
        assert list(c.mount().glob('lost+found/*/*')) == []


def test_a_pool_that_fills_says_so_to_the_program():
    """Nothing that was acknowledged is lost for want of room."""
    with Cluster() as c:
        start(c, '400MB')
        one, other, data, nr = leased(c), plain(c), os.urandom(200000), 0
        while (result := outcome(lambda top, nr=nr: (top / str(nr)).write_bytes(data), one)) == 0:
            nr += 1
        assert result in (errno.ENOSPC, errno.EIO) and nr > 500, (result, nr)
        sync(one)
        assert all((other / str(i)).stat().st_size == len(data) for i in range(nr))


def test_one_full_target_among_empty_ones_says_so_to_the_program():
    """Whichever target is full, one of the directories is likely to be on another."""
    with Cluster(targets=4) as c:
        start(c, '800MB')
        other, data = plain(c), os.urandom(200000)
        dirs = [f'd{i}' for i in range(6)]
        for name in ('filler', *dirs):
            (other / name).mkdir()
        c.daos('filesystem', 'set-attr', '--path', other / 'filler/big', '--oclass', 'S1', check=True)
        with open(other / 'filler/big', 'ab', buffering=0) as f:
            for piece in (bytes(1 << 20), data):
                while outcome(f.write, piece) == 0:
                    pass
        one = leased(c)
        for name in dirs:
            made = [i for i in range(12) if outcome(lambda path: path.write_bytes(data), one / name / str(i)) == 0]
            sync(one / name)
            assert made and all((other / name / str(i)).read_bytes() == data for i in made)


def test_a_renamed_empty_directory_keeps_its_time():
    """Its new place is the first write to its object. Some of the directories are on another engine than their parent."""
    with Cluster(engines=2) as c:
        start(c)
        one, other = leased(c), plain(c)
        (other / 'top').mkdir()
        for n in range(8):
            (other / f'top/{n}').mkdir()
            os.utime(other / f'top/{n}', (1, 5))
            if n % 2:
                (other / f'top/{n}.new').mkdir()
            top = (one if n < 4 else other) / 'top'
            (top / str(n)).rename(top / f'{n}.new')
        assert {path.stat().st_mtime for path in (other / 'top').iterdir()} == {5}
