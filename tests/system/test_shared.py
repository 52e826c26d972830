# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Programs that share files, on one machine and on two, and what they do when an engine is away."""
import errno, os, signal, sqlite3, subprocess, sys
from cluster import has_stopped, wait_until
from configurations import OneHost, System, kills_a_waiting_program


def state_of(pid):
    """The letter in /proc/PID/stat: D while a program waits and cannot be ended."""
    with open(f'/proc/{pid}/stat') as f:
        return f.read().rsplit(')', 1)[1].split()[0]


@kills_a_waiting_program
def test_programs_can_be_killed_while_an_engine_is_away():
    with System() as c:
        c.up()
        c.pool()
        c.cont()
        m = c.mount()
        # a file for each: a program that looks up a name waits for another one's answer, and the kernel lets nobody end that
        files = [m / f'f{i}' for i in range(4)]
        for f in files:
            f.write_text('x')
        c.umount(m)
        m = c.mount()
        engines = c.engine_pids()
        for engine in engines:
            os.kill(engine, signal.SIGSTOP)
        wait_until('the engines have stopped', lambda: all(map(has_stopped, engines)))
        # a signal that a program handles is no reason to fail
        patient = subprocess.Popen([sys.executable, '-c', f"""import signal
signal.signal(signal.SIGALRM, lambda *a: None)
signal.setitimer(signal.ITIMER_REAL, 0.05, 0.05)
print(open({str(files[3])!r}).read())
signal.setitimer(signal.ITIMER_REAL, 0)  # Python takes the handler away before it ends"""], stdout=subprocess.PIPE, text=True)
        killed = [subprocess.Popen(['cat', str(f)], stdout=subprocess.DEVNULL) for f in files[:3]]
        try:
            for p in killed:
                wait_until('it waits for the engine', lambda p=p: state_of(p.pid) in 'DS' and
                           'cat' in open(f'/proc/{p.pid}/comm').read())
            for p, sig in zip(killed, (signal.SIGKILL, signal.SIGINT, signal.SIGTERM)):
                p.send_signal(sig)
                assert p.wait(10) == -sig
            assert patient.poll() is None
        finally:
            for engine in engines:
                os.kill(engine, signal.SIGCONT)
        out, _ = patient.communicate(timeout=60)
        assert patient.returncode == 0 and out == 'x\n', (patient.returncode, out)
        assert files[0].read_text() == 'x'


def test_a_database_with_a_shared_log_works_without_caching():
    """SQLite's WAL mode maps a file that its programs share."""
    with System() as c:
        c.up()
        c.pool()
        c.cont()
        m = c.mount('tank', 'home', '--disable-caching')
        if tuple(int(x) for x in os.uname().release.split('.')[:2]) < (6, 6):
            print('# this kernel maps no file that it does not cache')
            return
        db = sqlite3.connect(m / 'db')
        assert db.execute('pragma journal_mode=wal').fetchone() == ('wal',)
        db.execute('create table t(who, nr)')
        db.commit()
        insert = f"""import sqlite3, sys
db = sqlite3.connect({str(m / 'db')!r}, timeout=60)
for i in range(10):
    db.execute('insert into t values(?, ?)', (sys.argv[1], i))
    db.commit()"""
        for p in [subprocess.Popen([sys.executable, '-c', insert, str(i)]) for i in range(3)]:
            assert p.wait(120) == 0
        assert db.execute('select count(*) from t').fetchone() == (30,)
        assert db.execute('pragma integrity_check').fetchone() == ('ok',)
        db.close()


def test_machines_append_to_one_log():
    """With and without caching, at the same time: no line is lost or torn."""
    with System() as c:
        c.up()
        c.pool()
        c.cont()
        mounts = [c.mount(name='a'), c.mount(name='b'), c.mount('tank', 'home', '--disable-caching', name='c')]
        append = """import os, sys
for i in range(100):
    fd = os.open(sys.argv[1], os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o644)
    os.write(fd, f'{sys.argv[2]} {i} {"x" * (i * 37 % 300)}\\n'.encode())
    os.close(fd)"""
        ps = [subprocess.Popen([sys.executable, '-c', append, m / 'log', str(i)]) for i, m in enumerate(mounts * 2)]
        assert [p.wait(120) for p in ps] == [0] * 6
        for m in mounts:
            seen = [0] * 6
            for line in (m / 'log').read_text().splitlines():
                who, nr, *rest = line.split(' ')
                assert int(nr) == seen[int(who)], line
                assert len(rest[0]) == int(nr) * 37 % 300, line
                seen[int(who)] += 1
            assert seen == [100] * 6, seen


def test_space_is_told_as_it_is():
    """What df calls available can be written, and more than that is refused; a sparse file takes what is in it."""
    with OneHost() as c:
        c.up()
        c.pool()
        c.cont()
        m = c.mount()

        def free():
            st = os.statvfs(m)
            return st.f_bavail * st.f_frsize
        before = free()
        with open(m / 'sparse', 'wb') as f:
            f.truncate(300 << 20)
            f.seek(200 << 20)
            f.write(b'end')
        c.run('cp', m / 'sparse', m / 'copy', check=True)
        assert os.stat(m / 'copy').st_size == 300 << 20
        assert int(c.run('du', '-k', m / 'copy', check=True).out.split()[0]) < 100
        assert before - free() < 2 << 20, (before, free())
        with open(m / 'big', 'wb') as f:
            try:
                os.posix_fallocate(f.fileno(), 0, before + (10 << 20))
                raise AssertionError('more was allocated than there is')
            except OSError as e:
                assert e.errno == errno.ENOSPC, e
            chunk, left = os.urandom(1 << 20), free() - (4 << 20)
            while left > 0:
                left -= f.write(chunk)
            os.fsync(f.fileno())


def test_a_mount_that_is_killed_while_it_tells_the_kernel_ends():
    """Each lock is granted after the kernel has got the file's new size."""
    grow = 'import sys\nf = open(sys.argv[1], "ab", 0)\nwhile f.write(b"x"): pass'
    lock = 'import fcntl, sys\nf = open(sys.argv[1], "rb")\nwhile 1: fcntl.flock(f, fcntl.LOCK_EX); fcntl.flock(f, fcntl.LOCK_UN)'
    with System() as c:
        c.up().pool()
        c.cont()
        other = c.mount()
        for n in range(2):
            mnt, file = c.dir / f'killed{n}', other / str(n)
            mnt.mkdir()
            file.touch()
            dfuse = c.start('dfuse', 'dfuse', '-f', mnt, 'tank', 'home')
            wait_until('mounted', mnt.is_mount)
            c.start('grow', sys.executable, '-c', grow, file)
            program = c.start('lock', sys.executable, '-c', lock, mnt / file.name)
            try:
                wait_until('it has granted locks', lambda mnt=mnt: c.daos('-j', 'fs', 'query', mnt).json['response']['statistics'].get('setlkw', 0) > 10)
                dfuse.kill()
                dfuse.wait(20)
                assert program.wait(20) != 0
            finally:
                c.run('umount', '--force', '--lazy', '--no-canonicalize', mnt)
                c.stop('grow')
