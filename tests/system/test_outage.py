# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Mounts while the network, the engines or the agent are away."""
import concurrent.futures, contextlib, errno, fcntl, os, pathlib, re, signal, subprocess, sys, tempfile, time
import pytest
import cluster
from cluster import Cluster, wait_until
from defects import outcome
from hosts import Hosts

NO_RETRIES = {'DAOS_OBJ_RETRY_S': '0'}
PUNCH_HOLE = 'CDLL(None).fallocate(fd, 3, c_long(0), c_long(3))'
MANUAL = pathlib.Path(__file__).parents[2] / 'docs/use/mount.md'


class ServerAndClient(Hosts):
    """Host 0 is the server, and host 1 runs a mount."""

    def __init__(self):
        super().__init__(replicas=1, nr=2)

    def configure(self):
        self.engines = self.nr = 1
        super().configure()
        self.nr = 2

    def shell(self, command):
        """A new child would close its copies of the test's open files, and wait for the mount. So one shell runs all commands."""
        if 'shell' not in self.procs:
            self.procs['shell'] = subprocess.Popen(['sh', '-e'], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        print(f'{command}; echo end', file=self.procs['shell'].stdin, flush=True)
        lines = []
        while (line := self.procs['shell'].stdout.readline()) != 'end\n':
            assert line, f'{command} has failed'
            lines.append(line)
        return ''.join(lines)

    @contextlib.contextmanager
    def cut(self):
        """The switch drops all packets, and neither host notices."""
        self.shell('bridge link set dev port1 state 0')
        try:
            yield
        finally:
            self.shell('bridge link set dev port1 state 3')

    def backoff(self):
        """How often TCP has doubled its pause on the client's most silent connection."""
        return max(map(int, re.findall(r'backoff:(\d+)', self.shell('ip netns exec host1 ss -tin state established'))), default=0)

    def await_backoff(self, nr):
        """Returns just after a retransmission, at least the one with this number."""
        nr = max(nr, self.backoff() + 1)
        wait_until('TCP has backed off', lambda: self.backoff() >= nr)


@cluster.shared
def system():
    c = ServerAndClient().up()
    c.pool('tank', '500MB')
    c.cont()
    c.shell('true')
    return c


@contextlib.contextmanager
def far_mount(c, *options, env=None):
    """A mount on the host that c.cut() applies to."""
    mnt = pathlib.Path(tempfile.mkdtemp(dir=c.dir))
    c.run('nsenter', '--net=/run/netns/host1', 'dfuse', *options, mnt, 'tank', 'home', check=True,
          env={'DAOS_LOCAL_SHM': '0', **(env or {})})
    c.mounts.append(mnt)
    yield mnt
    c.umount(mnt)


@contextlib.contextmanager
def far_daemon(c, *options, env=None):
    """Like far_mount(), but also yields the process of dfuse, for a test that ends it."""
    mnt = pathlib.Path(tempfile.mkdtemp(dir=c.dir))
    process = c.start(mnt.name, 'nsenter', '--net=/run/netns/host1', 'dfuse', '-f', *options, mnt, 'tank', 'home',
                      env={'DAOS_LOCAL_SHM': '0', **(env or {})})
    wait_until('it is mounted', mnt.is_mount)
    try:
        yield mnt, process
    finally:
        c.stop(mnt.name)


def stored_file(path, flags=0):
    fd = os.open(path, os.O_CREAT | os.O_RDWR | flags)
    os.write(fd, b'start\n')
    os.fsync(fd)
    return fd


def create(c, name, data=b''):
    """A file that the mount has created itself would be in its write-back cache, and not have a write-behind buffer."""
    with c.mounted(near=['--disable-caching']) as mounts:
        (mounts['near'] / name).write_bytes(data)


def stored(c, name):
    with c.mounted(judge=['--disable-caching']) as mounts:
        return (mounts['judge'] / name).read_bytes()


def test_a_mount_waits_through_a_cut_and_goes_on_at_once():
    """TCP's next retransmission is 12 s away when the network returns."""
    c = system()
    with far_mount(c, '-o', 'hard', env=NO_RETRIES) as mnt, concurrent.futures.ThreadPoolExecutor(4) as threads:
        create(c, 'old', b'old')
        create(c, 'buffered')
        buffered, log = stored_file(mnt / 'buffered'), stored_file(mnt / 'log', os.O_APPEND)
        with c.cut():
            assert threads.submit(os.write, buffered, b'accepted\n').result(5) == 9
            calls = [threads.submit(os.fsync, buffered), threads.submit(os.write, log, b'once\n'),
                     threads.submit((mnt / 'old').read_bytes), threads.submit((mnt / 'new').write_bytes, b'new')]
            c.await_backoff(6)
            assert not any(call.done() for call in calls[:3])
        back = time.monotonic()
        assert [call.result(60) for call in calls] == [None, 5, b'old', 3]
        pause = time.monotonic() - back
        print(f'the mount went on after {pause:.1f} s')
        os.close(buffered)
        os.close(log)
        assert pause < 10
        cluster.store(mnt)
        assert [stored(c, name) for name in ('buffered', 'log', 'new')] == [b'start\naccepted\n', b'start\nonce\n', b'new']


@pytest.mark.parametrize('name', ['soft', 'soft-private'])
def test_a_soft_mount_fails_calls_but_keeps_what_it_has_accepted(name):
    """A cached change of the mode has to be stored before the write."""
    c = system()
    with far_mount(c, env={**NO_RETRIES, 'DFS_TEST_NO_FLUSH_TIMER': '1'}) as mnt:
        create(c, name)
        fd = stored_file(mnt / name)
        if name == 'soft-private':
            (mnt / 'lease').touch()
            os.chmod(mnt / name, 0o600)
        c.stop('server0', signal.SIGTERM if name == 'soft' else signal.SIGKILL)
        try:
            os.write(fd, b'accepted\n')
            with pytest.raises(OSError) as failure:
                os.fsync(fd)
            assert failure.value.errno == errno.EIO
            with pytest.raises(OSError):
                os.close(fd)
        finally:
            c.start_again(0)

        wait_until('the write is stored', lambda: stored(c, name) == b'start\naccepted\n', 30)


def test_a_soft_mount_keeps_a_write_to_a_new_file_whose_lease_has_expired():
    c = system()
    with far_mount(c, env={**NO_RETRIES, 'DFS_TEST_NO_FLUSH_TIMER': '1'}) as mnt:
        fd = os.open(mnt / 'expired', os.O_CREAT | os.O_WRONLY)
        os.write(fd, b'start\n')
        c.stop('server0', signal.SIGKILL)
        try:
            expiry = time.monotonic() + 5
            wait_until('the lease has expired', lambda: time.monotonic() > expiry)
            os.write(fd, b'accepted\n')
            assert outcome(os.fsync, fd) == 'EIO'
        finally:
            outcome(os.close, fd)
            c.start_again(0)
    assert stored(c, 'expired') == b'start\naccepted\n'


@pytest.mark.parametrize('cut', ['short', 'long'])
def test_a_write_does_not_outlive_its_lock(cut):
    """After a short cut, TCP delivers the first copy of the write. After a long one, the mount reconnects and could resend it."""
    c = system()
    with far_mount(c, '--disable-caching', '--lock-timeout=2') as mnt, c.mounted(near=['--disable-caching']) as near, \
            concurrent.futures.ThreadPoolExecutor(1) as threads:
        fd = stored_file(mnt / cut)
        fcntl.flock(fd, fcntl.LOCK_EX)
        with c.cut():
            late = threads.submit(os.pwrite, fd, b'stale', 0)
            with open(near['near'] / cut, 'r+b', buffering=0) as f:
                fcntl.flock(f, fcntl.LOCK_EX)
                f.write(b'newer')
            if cut == 'long':
                c.await_backoff(5)
        with pytest.raises(OSError) as failure:
            late.result(60)
        assert failure.value.errno == errno.EIO
        with contextlib.suppress(OSError):
            os.close(fd)
        assert (near['near'] / cut).read_bytes() == b'newer\n'


def waits_in_fuse(pid):
    return pathlib.Path(f'/proc/{pid}/wchan').read_text().startswith(('request_wait_answer', 'fuse_'))


def python(script, *args):
    return subprocess.Popen([sys.executable, '-c', 'import os, signal, sys\n' + script, *map(str, args)], stdin=subprocess.PIPE,
                            stdout=subprocess.PIPE, text=True)


def begin_call(program):
    """The program has printed a line, and makes its call when it gets one."""
    print(file=program.stdin, flush=True)
    wait_until('it waits for dfuse', lambda: waits_in_fuse(program.pid))


def test_a_write_of_a_program_that_dfuse_cannot_see_is_not_interrupted():
    """dfuse has a PID namespace of its own. The read of a second program shows when it stops waiting for such programs."""
    c = system()
    mnt = c.dir / 'pod'
    mnt.mkdir()
    c.start('pod', 'unshare', '--pid', '--fork', 'dfuse', '-f', '--disable-caching', mnt, 'tank', 'home')
    wait_until('it is mounted', mnt.is_mount)
    c.mounts.append(mnt)
    (mnt / 'other').write_bytes(b'other')
    start = 'fd = os.open(sys.argv[1], os.O_CREAT | os.O_RDWR | os.O_APPEND)\nsignal.signal(signal.SIGUSR1, lambda *_: None)\n' \
            'print(flush=True)\ninput()\n'
    writer, reader = python(start + 'os.write(fd, b"pay\\n")', mnt / 'ledger'), python(start + 'os.read(fd, 5)', mnt / 'other')
    assert writer.stdout.readline() and reader.stdout.readline()
    engine = c.engine_pid()
    os.kill(engine, signal.SIGSTOP)
    try:
        threads = list(pathlib.Path(f'/proc/{engine}/task').glob('*/stat'))
        wait_until('the engine has stopped', lambda: all(') T ' in thread.read_text() for thread in threads))
        begin_call(writer)
        writer.send_signal(signal.SIGUSR1)
        begin_call(reader)
        reader.kill()
        reader.wait(60)
    finally:
        os.kill(engine, signal.SIGCONT)
    assert writer.wait(60) == 0
    c.umount(mnt)
    assert c.procs.pop('pod').wait(60) == 0
    assert stored(c, 'ledger') == b'pay\n'


def test_the_write_of_a_killed_program_does_not_overwrite_a_later_one():
    c = system()
    with far_mount(c, '--disable-caching') as mnt:
        script = 'fd = os.open(sys.argv[1], os.O_CREAT | os.O_WRONLY)\nos.write(fd, b"start")\nprint(flush=True)\ninput()\n' \
                 'os.pwrite(fd, sys.argv[2].encode(), 0)'
        pairs = [(python(script, mnt / f'job{n}', 'first'), python(script, mnt / f'job{n}', 'again')) for n in range(6)]
        assert all(program.stdout.readline() for pair in pairs for program in pair)
        with c.cut():
            for first, _ in pairs:
                begin_call(first)
            c.await_backoff(4)
            for first, again in pairs:
                first.kill()
                begin_call(again)
        assert [(first.wait(60), again.wait(60)) for first, again in pairs] == [(-signal.SIGKILL, 0)] * 6
    assert [stored(c, f'job{n}') for n in range(6)] == [b'again'] * 6


def test_a_killed_copy_does_not_overwrite_a_later_write():
    c = system()
    with far_mount(c, '--disable-caching') as mnt:
        (mnt / 'source').write_bytes(b'first')
        start = 'fd, source = os.open(sys.argv[1], os.O_CREAT | os.O_WRONLY), os.open(sys.argv[2], os.O_RDONLY)\n' \
                'os.pwrite(fd, b"start", 0)\nprint(flush=True)\ninput()\n'
        first, again = (python(start + call, mnt / 'target', mnt / 'source')
                        for call in ('os.copy_file_range(source, fd, 5)', 'os.pwrite(fd, b"again", 0)'))
        assert first.stdout.readline() and again.stdout.readline()
        with c.cut():
            begin_call(first)
            first.kill()
            first.wait(60)
            begin_call(again)
        assert again.wait(60) == 0
    assert stored(c, 'target') == b'again'


def ready(directory, preparation, call):
    """Returns a program that waits for begin_call()."""
    program = python(f'os.chdir(sys.argv[1])\n{preparation}\nprint(flush=True)\ninput()\n{call}', directory)
    assert program.stdout.readline()
    return program


def kill_in_call(program):
    """A dying program loses its command line before it closes its files, which may have to wait."""
    begin_call(program)
    program.kill()
    wait_until('its call has returned', lambda: not pathlib.Path(f'/proc/{program.pid}/cmdline').read_bytes())


def begin_or_finish_call(program):
    """The caches may suffice for the call. Otherwise it waits for a reply, a page or a lock."""
    def waits():
        return waits_in_fuse(program.pid) or ') D ' in pathlib.Path(f'/proc/{program.pid}/stat').read_text()
    print(file=program.stdin, flush=True)
    wait_until('it has ended, or waits', lambda: program.poll() is not None or waits())


def stored_directory(c, *files):
    with c.mounted(near=['--disable-caching']) as mounts:
        directory = pathlib.Path(tempfile.mkdtemp(dir=mounts['near']))
        for name in files:
            (directory / name).write_bytes(b'start')
    return directory.name


@contextlib.contextmanager
def cut_after_a_killed_close(c, directory):
    """Nobody has the file open any more, and its write-behind buffer has b'later'."""
    killed = ready(directory, 'fd = os.open("file", os.O_WRONLY)\nos.write(fd, b"first")\nos.fsync(fd)',
                   'os.pwrite(fd, b"later", 0)\nprint(flush=True)\ninput()\nos.close(fd)')
    with c.cut():
        print(file=killed.stdin, flush=True)
        assert killed.stdout.readline()
        kill_in_call(killed)
        killed.wait(60)
        yield


def test_sync_of_the_file_system_stores_the_writes_of_a_killed_program():
    c = system()
    name = stored_directory(c, 'file')
    with far_daemon(c) as (mnt, process):
        sync = ready(mnt, 'os.stat(".")', 'os.open(".", os.O_RDONLY | os.O_NONBLOCK)')  # as sync(1) does
        with cut_after_a_killed_close(c, mnt / name):
            begin_or_finish_call(sync)
            c.await_backoff(2)
            assert sync.poll() is None
        assert sync.wait(60) == 0
    assert stored(c, f'{name}/file') == b'later'


@pytest.mark.skipif(os.uname().machine != 'x86_64', reason='this architecture may have no ustat(2)')
@pytest.mark.parametrize('option', ['rw', 'dirsync'])
def test_an_unmount_waits_for_the_writes_of_a_killed_program(option):
    c = system()
    name = stored_directory(c, 'file')
    with far_daemon(c, '-o', option) as (mnt, process):
        with cut_after_a_killed_close(c, mnt / name):
            unmount = subprocess.Popen(['fusermount3', '-u', mnt])
            wait_until('the mount is detached', lambda: f' {mnt} ' not in pathlib.Path('/proc/mounts').read_text())
            c.await_backoff(2)
            assert unmount.poll() is None
        assert (unmount.wait(60), process.wait(60)) == (0, 0)
    assert stored(c, f'{name}/file') == b'later'


def replace_daemon(supervisor):
    children = pathlib.Path(f'/proc/{supervisor.pid}/task/{supervisor.pid}/children')
    first = children.read_text()
    os.kill(int(first), signal.SIGKILL)
    wait_until('the next daemon runs', lambda: children.read_text() not in ('', first))


@pytest.mark.parametrize('daemon', ['serving', 'resuming'])
def test_sigterm_waits_as_long_as_a_slow_link_makes_progress(daemon):
    """The buffers take 13 s, and dfuse gives up after 10 s without progress."""
    if daemon == 'resuming' and cluster.kernel_version() < (6, 9):
        pytest.skip('--supervise needs Linux 6.9')
    c = system()
    name, piece, offsets = stored_directory(c, 'file'), b'x' * 16384, range(0, 80 << 20, 1 << 20)
    with far_daemon(c, *['--supervise'] * (daemon == 'resuming')) as (mnt, process):
        fd = os.open(mnt / name / 'file', os.O_WRONLY)
        c.shell('ip netns exec host1 tc qdisc add dev eth0 root tbf rate 800kbit burst 16kb limit 4mb')
        try:
            for at in offsets:
                os.pwrite(fd, piece, at)
            if daemon == 'resuming':
                replace_daemon(process)
            process.terminate()
            assert process.wait(120) == 0
        finally:
            c.shell('ip netns exec host1 tc qdisc del dev eth0 root')
            outcome(os.close, fd)
    with c.mounted(judge=['--disable-caching']) as mounts, open(mounts['judge'] / name / 'file', 'rb', 0) as file:
        assert all(os.pread(file.fileno(), len(piece), at) == piece for at in offsets)


@pytest.mark.parametrize('daemon', ['serving', 'resuming'])
def test_sigterm_waits_for_one_batch_over_a_slow_link(daemon, tmp_path):
    """The new files of one directory take over 15 s."""
    if daemon == 'resuming' and cluster.kernel_version() < (6, 9):
        pytest.skip('--supervise needs Linux 6.9')
    c = system()
    name, data = stored_directory(c), b'x' * 8192
    env = {'DFS_TEST_NO_FLUSH_TIMER': '1', 'DFUSE_UNSAVED_DIR': str(tmp_path)}
    with far_daemon(c, *['--supervise'] * (daemon == 'resuming'), env=env) as (mnt, process):
        (mnt / name / 'first').touch()  # takes the lease, and learns that the pool has space
        c.run('sync', mnt / name, check=True)
        c.shell('ip netns exec host1 tc qdisc add dev eth0 root tbf rate 800kbit burst 16kb limit 4mb')
        try:
            (mnt / name / 'new').mkdir()
            for nr in range(200):
                (mnt / name / 'new' / str(nr)).write_bytes(data)
            if daemon == 'resuming':
                replace_daemon(process)
            process.terminate()
            assert process.wait(120) == 0
        finally:
            c.shell('ip netns exec host1 tc qdisc del dev eth0 root')
    with c.mounted(judge=['--disable-caching']) as mounts:
        assert [path.read_bytes() for path in (mounts['judge'] / name / 'new').iterdir()] == [data] * 200


@pytest.mark.parametrize('lists', [False, True])
@pytest.mark.parametrize('call', ['unlink("file")', 'rename("file", "other")', 'rename("other", "file")'])
def test_a_killed_change_of_a_name_does_not_take_a_later_write_away(call, lists):
    """A listing gives names to the kernel, as a lookup does."""
    c = system()
    name = stored_directory(c, 'file', 'other')
    with far_mount(c) as mnt:
        later = ready(mnt / name, '', 'os.listdir()\n' * lists + 'os.write(os.open("file", os.O_CREAT | os.O_WRONLY), b"later")')
        killed = ready(mnt / name, 'os.stat("file"), os.stat("other")', f'os.{call}')
        with c.cut():
            kill_in_call(killed)
            begin_or_finish_call(later)
        assert (killed.wait(60), later.wait(60)) == (-signal.SIGKILL, 0)
    with c.mounted(judge=['--disable-caching']) as mounts:
        found = outcome((mounts['judge'] / name / 'file').read_bytes)
    assert found == b'later'


@pytest.mark.parametrize('call', ['rename("file", "new")', 'mkdir("new")'])
def test_the_mount_shows_a_name_that_a_killed_call_has_made(call):
    c = system()
    name = stored_directory(c, 'file')
    with far_mount(c, '-o', 'dirsync') as mnt:
        killed = ready(mnt / name, 'os.stat("file"), os.path.exists("new"), os.stat(".")', f'os.{call}')
        with c.cut():
            kill_in_call(killed)
        killed.wait(60)
        c.run('sync', mnt / name, check=True)  # waits for the killed call
        is_shown = (mnt / name / 'new').exists()
    with c.mounted(judge=['--disable-caching']) as mounts:
        is_stored = (mounts['judge'] / name / 'new').exists()
    assert is_shown == is_stored


def cached_and_stored_after_killing(c, call, *options):
    """Another program reads the file while the killed call is pending."""
    name = stored_directory(c, 'file')
    with far_mount(c, *options) as mnt, open(mnt / name / 'file', 'rb', buffering=0) as file:
        reader = ready(mnt / name, 'fd = os.open("file", os.O_RDONLY)', 'os.read(fd, 5)')
        killed = ready(mnt / name, 'from ctypes import CDLL, c_long\nfd = os.open("file", os.O_RDWR | os.O_DSYNC)\n'
                       'os.pwrite(fd, b"start", 0)\nos.pread(fd, 5, 0)', call)
        assert (mnt / name / 'file').read_bytes() == b'start'
        with c.cut():
            kill_in_call(killed)
            begin_or_finish_call(reader)
        assert (killed.wait(60), reader.wait(60)) == (-signal.SIGKILL, 0)
        os.fsync(file.fileno())  # waits for the killed call
        cached = os.pread(file.fileno(), 5, 0)
    return cached, stored(c, f'{name}/file')


@pytest.mark.parametrize('call', ['os.pwrite(fd, b"newer", 0)', PUNCH_HOLE], ids=['write', 'hole'])
def test_the_cache_shows_what_a_killed_call_has_stored(call):
    cached, right = cached_and_stored_after_killing(system(), call)
    assert cached == right


@pytest.mark.parametrize('lock, call, is_killed', [('flock', 'os.ftruncate(fd, 0)', False), ('flock', 'os.pwrite(fd, b"stale", 0)', True),
                                                   ('lockf', 'os.pwrite(fd, b"stale", 0)', True)])
def test_a_call_under_a_lost_lock_changes_nothing(lock, call, is_killed):
    """A truncation waits in a read, and writes only afterwards. A killed program gives its lock up while its write waits."""
    c, name = system(), f'{lock}{is_killed}'
    with c.mounted(near=['--disable-caching']) as near:
        with far_mount(c, '--disable-caching', '--lock-timeout=4') as mnt:
            program = python('import fcntl\nfd = os.open(sys.argv[1], os.O_CREAT | os.O_RDWR)\nos.write(fd, b"start")\n'
                             f'fcntl.{lock}(fd, fcntl.LOCK_EX)\nprint(flush=True)\ninput()\n{call}', mnt / name)
            assert program.stdout.readline()
            with c.cut():
                begin_call(program)
                with open(near['near'] / name, 'r+b', buffering=0) as f:
                    getattr(fcntl, lock)(f, fcntl.LOCK_EX)
                    f.write(b'newer')
                if is_killed:
                    program.kill()
                c.await_backoff(5)
            assert program.wait(60) != 0
            wait_until('the old connection has ended, or has delivered its data', lambda: c.backoff() == 0)
        assert (near['near'] / name).read_bytes() == b'newer'


def fstab_options():
    options = re.search(r'^dfuse \S+ fuse3 (\S+)', MANUAL.read_text(), re.M)[1]
    assert 'requires=' not in options, 'systemd would unmount whenever the agent restarts'
    return options.replace('container=projects', 'container=home')


@pytest.mark.parametrize('more', ['', ',supervise'])
def test_the_fstab_line_mounts_before_the_servers_and_outlives_the_agent(more):
    if more and cluster.kernel_version() < (6, 9):
        pytest.skip('--supervise needs Linux 6.9')
    with Cluster(targets=1) as c:
        c.up()
        c.pool()
        c.cont()
        mnt, unused, table = c.dir / 'mnt', c.dir / 'unused', c.dir / 'fstab'
        mnt.mkdir()
        unused.mkdir()
        misspelt = c.run('dfuse', mnt, '-o', f'bg,pool=tank,container=hmoe{more}')
        assert misspelt.rc == 1 and 'hmoe' in misspelt.err and not mnt.is_mount(), misspelt
        c.down()

        table.write_text(''.join(f'{cluster.bindir}/dfuse {at} fuse3 {fstab_options()}{more} 0 0\n' for at in (mnt, unused)))
        for at in mnt, unused:
            c.run('mount', '-T', table, at, check=True)
        c.mounts.append(mnt)
        job = python('open(sys.argv[1], "w").write("early")', mnt / 'job')
        wait_until('the program waits', lambda: waits_in_fuse(job.pid))
        c.run('umount', '-c', unused, check=True)
        wait_until('its dfuse has ended', lambda: not c.run('pgrep', '-f', f'dfuse.* {unused}').out)

        c.up(format=False)
        assert job.wait(60) == 0
        c.stop('agent')
        (mnt / 'without').write_text('agent')
        c.start_agent()
        (mnt / 'with').write_text('agent')
        c.umount(mnt)
        assert list(mnt.iterdir()) == []
        assert [stored(c, name) for name in ('job', 'without', 'with')] == [b'early', b'agent', b'agent']
