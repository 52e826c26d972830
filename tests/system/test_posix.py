# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Programs that need more than plain files: hard links, and locks between processes and mounts, some of which die."""
import concurrent.futures, contextlib, errno, fcntl, os, pathlib, signal, sqlite3, subprocess, sys
import pytest
import cluster
from cluster import wait_until
from configurations import System


@contextlib.contextmanager
def system():
    with System() as c:
        c.up()
        c.pool()
        c.cont()
        yield c


def errno_of(fn, *args):
    try:
        fn(*args)
    except OSError as e:
        return e.errno
    return 0


def gets(file):
    return errno_of(fcntl.lockf, file, fcntl.LOCK_EX | fcntl.LOCK_NB) == 0


@contextlib.contextmanager
def holder(path, then='input()', env=None):
    """A process that has byte 0 locked."""
    code = f'import fcntl, os\nf = open({str(path)!r}, "r+b", 0)\nfcntl.lockf(f, fcntl.LOCK_EX, 1)\nprint(flush=True)\n{then}'
    with subprocess.Popen([sys.executable, '-c', code], env=env, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True) as p:
        try:
            assert p.stdout.readline() == '\n'
            yield p
        finally:
            p.kill()


@pytest.mark.quick
def test_locks_between_processes():
    with system() as c:
        one, two = c.mount(), c.mount(name='two')
        (one / 'f').touch()
        for mount in one, two:
            with holder(one / 'f') as p, open(mount / 'f', 'r+b') as f:
                assert not gets(f)
                p.kill()
                fcntl.lockf(f, fcntl.LOCK_EX)
        with open(one / 'f', 'r+b') as f:
            fcntl.lockf(f, fcntl.LOCK_EX, 1, 1)
            with holder(one / 'f', 'fcntl.lockf(f, fcntl.LOCK_EX, 1, 1)') as p:
                assert errno_of(fcntl.lockf, f, fcntl.LOCK_EX, 1) == errno.EDEADLK or 'deadlock' in p.stdout.read()

        def wait():
            with open(one / 'f') as f:
                fcntl.flock(f, fcntl.LOCK_SH)
        with concurrent.futures.ThreadPoolExecutor(150) as pool, open(one / 'f') as f:  # more than a worker has room for
            fcntl.flock(f, fcntl.LOCK_EX)
            waiters = [pool.submit(wait) for _ in range(150)]
            assert c.run('flock', '--wait', '0.1', '-E', '7', two / 'f', 'true').rc == 7, 'a signal ends the wait'
            alone = c.mount('tank', 'home', '--enable-local-flock', name='alone')
            c.run('flock', '--nonblock', alone / 'f', 'true', check=True)
            assert not any(w.done() for w in waiters)
        assert [w.result() for w in waiters] == [None] * 150


def test_locks_end_with_their_mount():
    with system() as c:
        stays, fails = c.mount(), c.dir / 'fails'
        (stays / 'f').write_text('old')
        fails.mkdir()
        dfuse = c.start('dfuse', 'dfuse', '-f', '--lock-timeout=4', fails, 'tank', 'home')
        wait_until('mounted', fails.is_mount)
        c.mounts.append(fails)
        past = {'LD_PRELOAD': str(cluster.build.resolve() / 'src/intercept/libioil.so'), **c.env}
        (stays / 'g').write_text('old')
        with holder(fails / 'f', 'input(); f.write(b"new"); os.fsync(f)') as p, open(stays / 'f', 'r+b') as f, \
                holder(fails / 'g', 'input(); f.write(bytes(1 << 20))', past) as q, open(stays / 'g', 'r+b') as g:
            dfuse.send_signal(signal.SIGSTOP)
            try:
                wait_until('the locks time out', lambda: gets(f) and gets(g))
            finally:
                dfuse.send_signal(signal.SIGCONT)
            assert 'Input/output error' in p.communicate('\n')[0]
            assert 'Input/output error' in q.communicate('\n')[0]
        assert (stays / 'f').read_text() == (stays / 'g').read_text() == 'old'
        with holder(fails / 'f'), open(stays / 'f', 'r+b') as f:
            c.stop('dfuse', signal.SIGKILL)
            wait_until('the lock times out', lambda: gets(f))


def count_up(path, mode):
    with contextlib.closing(sqlite3.connect(path, timeout=120, isolation_level=None)) as db:
        if mode != 'wal':  # which the database remembers
            db.execute(f'pragma journal_mode={mode}')
        for _ in range(10):
            db.executescript('begin immediate; insert into t select count(*), randomblob(5000) from t; commit')


def test_sqlite_from_two_mounts():
    with system() as c:
        one, two = c.mount(), c.mount(name='two')
        for mode in 'delete', 'truncate', 'persist', 'memory', 'off', 'wal':
            with contextlib.closing(sqlite3.connect(one / mode)) as db:
                assert db.execute(f'pragma journal_mode={mode}').fetchall() == [(mode,)]
                db.execute('create table t(nr primary key, data)')
            with concurrent.futures.ProcessPoolExecutor(3) as pool:
                list(pool.map(count_up, [one / mode, one / mode, (one if mode == 'wal' else two) / mode], [mode] * 3))
            with contextlib.closing(sqlite3.connect(two / mode, timeout=120)) as db:
                assert db.execute('pragma integrity_check').fetchall() == [('ok',)], mode
                assert db.execute('select count(*), max(nr) from t').fetchall() == [(30, 29)], mode


def test_hard_links_are_kept():
    with system() as c:
        m = c.mount('tank', 'home', '--export')  # so that the check meets its rows, too
        (m / 'repo').mkdir()
        (m / 'repo/file').write_text('text')
        os.link(m / 'repo/file', m / 'link')
        for words in 'init', 'add file', 'commit -m first', 'clone . ../clone':
            c.run('git', '-C', m / 'repo', '-c', 'user.name=A', '-c', 'user.email=a@localhost', *words.split(), check=True)
        c.daos('cont', 'create-snap', 'tank', 'home', '--snap', 'then', check=True)
        c.daos('cont', 'backup', 'tank', 'home', '--to', c.dir / 'backup', check=True)
        os.link(m / 'repo/.git/HEAD', m / 'head')
        os.link(m / 'link', m / 'third')
        c.daos('cont', 'backup', 'tank', 'home', '--to', c.dir / 'backup', check=True)
        c.umount(m)
        c.wait_closed('tank', 'home')
        assert 'leaked OIDs in namespace = 0' in c.daos('fs', 'check', 'tank', 'home', '--flags', 'remove', check=True).out
        assert 'damaged' not in c.daos('fs', 'scan', 'tank', 'home', check=True).out
        c.daos('cont', 'restore', 'tank', 'restored', '--from', c.dir / 'backup', check=True)
        c.daos('cont', 'clone', '--src', 'daos://tank/home', '--dst', 'daos://tank/cloned', check=True)
        c.daos('fs', 'copy', '--src', 'daos://tank/home/link', '--dst', c.dir / 'copy', check=True)
        assert (c.dir / 'copy').read_text() == 'text'
        places = [(c.mount('tank', cont, name=cont), 3) for cont in ('home', 'restored', 'cloned')]
        for place, link_nr in places + [(c.dir / 'home/.snapshots/then', 2)]:
            assert (place / 'link').samefile(place / 'repo/file') and (place / 'link').stat().st_nlink == link_nr
            assert (place / 'repo/.git/HEAD').stat().st_nlink == link_nr - 1
            c.run('git', '-C', place / 'clone', 'fsck', check=True)


def test_each_option_of_the_manual_mounts():
    listed = (cluster.top / 'docs/man/dfuse.8').read_text().partition('As mount(8) gives them:')[2].partition('\n')[0]
    options = [word for word in listed.replace(',', ' ').split() if not word.endswith('=')]
    assert 'nodiratime' in options, options
    with System() as c:
        c.up().pool()
        c.cont()
        for option in options:
            mnt = c.mount('tank', 'home', '-o', f'{option},fsname=tank/home')
            assert f'tank/home {mnt} ' in pathlib.Path('/proc/mounts').read_text(), option
            c.umount(mnt)
