# SPDX-License-Identifier: BSD-2-Clause-Patent
"""One file, used in several ways at once: mappings, and cached, write-only, appending and direct descriptors.
The kernel's part in this differs between versions, so scripts/soak also runs these tests on Debian's kernel."""
import concurrent.futures, contextlib, ctypes, fcntl, mmap, os, pathlib, random, signal, subprocess, sys, threading
import pytest
import cluster
from cluster import expect_right, wait_until
from configurations import System
from defects import attempts, paused

PAGE = mmap.PAGESIZE
SEED, STEP_NR = int(os.environ.get('SEED', '1')), int(os.environ.get('WAYS_STEPS', '250'))
MODES = {'default': (), 'unbuffered': ('--disable-wb-cache',), 'export': ('--export',),
         'uncached': ('--disable-caching',)}
WAYS = {'read-write': os.O_RDWR, 'write-only': os.O_WRONLY, 'append': os.O_WRONLY | os.O_APPEND, 'direct': os.O_RDWR | os.O_DIRECT,
        'read-only': os.O_RDONLY}


@cluster.shared
def system():
    c = System().up()
    c.pool()
    c.cont()
    c.other, c.by_mode = c.mount('tank', 'home', '--disable-caching', name='other'), {}
    return c


def mount_of(mode):
    c = system()
    if mode not in c.by_mode:
        c.by_mode[mode] = c.mount('tank', 'home', *MODES[mode], name=mode)
    return c.by_mode[mode]


def can_map(mode):
    return mode != 'uncached' or cluster.kernel_version() >= (6, 6)


@contextlib.contextmanager
def opened(path, flags):
    fd = os.open(path, flags)
    try:
        yield fd
    finally:
        os.close(fd)


@pytest.fixture
def name(request):
    return request.node.name


class Ways:
    """All ways to one file. Each method is one step, and returns what a program sees of it."""

    def __init__(self, path, is_local, maps):
        self.path, self.mask, self.maps, self.mapping = path, ~os.O_DIRECT if is_local else ~0, maps, None
        self.fds = {way: os.open(path, flags & self.mask) for way, flags in WAYS.items()}

    def write(self, way, at, data):
        return os.pwrite(self.fds[way], data, at)

    def read(self, way, at, length):
        return os.pread(self.fds[way], length, at)

    def size(self, way):
        return os.lseek(self.fds[way], 0, os.SEEK_END), os.fstat(self.fds[way]).st_size

    def truncate(self, way, size):
        os.ftruncate(self.fds[way], size)

    def sync(self, way):
        os.fsync(self.fds[way])

    def reopen(self, way):
        os.close(self.fds[way])
        self.fds[way] = os.open(self.path, WAYS[way] & self.mask)

    def mapped(self, end):
        """The mapping stays for as long as it is large enough, so that its pages stay dirty across the other steps."""
        if self.mapping is None or len(self.mapping) < end:
            self.mapping = mmap.mmap(self.fds['read-write'], end)
        return self.mapping

    def store(self, at, data):
        if not self.maps:
            return self.write('read-write', at, data) and None
        self.mapped(at + len(data))[at:at + len(data)] = data

    def load(self, at, length):
        return self.mapped(at + length)[at:at + length] if self.maps else self.read('read-write', at, length)

    def close(self):
        if self.mapping is not None:
            self.mapping.close()
        self.sync('read-write')
        for fd in self.fds.values():
            os.close(fd)


def random_step(rng, size):
    length, at = rng.choice([1, 7, 100, PAGE, PAGE + 9]), rng.randrange(min(size, 4 * PAGE) + PAGE)
    inside = max(size - length, 0) if rng.random() < 0.3 else rng.randrange(max(size - length, 0) + 1)
    at = rng.choice([at, inside])
    steps = [(8, ('write', rng.choice(['read-write', 'write-only', 'append', 'direct']), at, rng.randbytes(length))),
             (5, ('read', rng.choice(['read-write', 'read-only', 'direct']), at, rng.choice([length, 10 * PAGE]))),
             (1, ('size', rng.choice(list(WAYS)))), (1, ('sync', rng.choice(list(WAYS)))), (1, ('reopen', rng.choice(list(WAYS)))),
             (1, ('truncate', rng.choice(['read-write', 'write-only', 'direct']), rng.randrange(4 * PAGE)))]
    if size >= length:
        steps += [(8, ('store', inside, rng.randbytes(length))), (4, ('load', inside, length))]
    return rng.choices([step for _, step in steps], [weight for weight, _ in steps])[0]


@pytest.mark.parametrize('mode', MODES)
def test_random_steps_give_what_a_local_file_gives(mode, name, tmp_path):
    rng, paths, done = random.Random(SEED), (tmp_path / name, mount_of(mode) / name), []
    for path in paths:
        path.write_bytes(b'.' * 5000)
    with contextlib.closing(Ways(paths[0], True, True)) as local, contextlib.closing(Ways(paths[1], False, can_map(mode))) as ours:
        for nr in range(STEP_NR):
            verb, *args = random_step(rng, paths[0].stat().st_size)
            done.append((verb, *[len(arg) if isinstance(arg, bytes) else arg for arg in args]))
            is_equal = getattr(ours, verb)(*args) == getattr(local, verb)(*args)
            assert is_equal, f'SEED={SEED}, step {nr}; the last steps: {done[-15:]}'
    is_equal = (system().other / name).read_bytes() == paths[0].read_bytes()
    assert is_equal, f'SEED={SEED}: the stored file differs'


@contextlib.contextmanager
def busy_with(mapping):
    """Another process keeps making the first page dirty, and writes it back now and then."""
    child = os.fork()
    if child == 0:
        try:
            for nr in range(1 << 62):
                mapping[0] = nr % 255 + 1
                os.sched_yield()
                if nr % 50 == 0:
                    mapping.flush()
        finally:
            os._exit(1)
    try:
        wait_until('the other process stores', lambda: mapping[0] != 0)
        yield
    finally:
        os.kill(child, signal.SIGKILL)
        os.waitpid(child, 0)


@pytest.mark.parametrize('way', ['write-only', 'append', 'direct'])
@pytest.mark.parametrize('mode', ['default', 'uncached'])
def test_a_busy_mapping_undoes_no_write_to_its_page(mode, way, name):
    if not can_map(mode):
        pytest.skip('the kernel cannot map an uncached file')
    path, first, nr = mount_of(mode) / name, 100, 100
    path.write_bytes(bytes(first if way == 'append' else first + nr))
    with opened(path, os.O_RDWR) as fd, mmap.mmap(fd, first) as mapping, opened(path, WAYS[way]) as writer:
        with busy_with(mapping):
            for at in range(first, first + nr):
                assert os.pwrite(writer, b'W', at) == 1
        assert os.pread(fd, PAGE, first) == b'W' * nr
        os.fsync(fd)
    assert (system().other / name).read_bytes()[first:] == b'W' * nr


def with_write_back_behind(mode, fd, call, *args):
    """Returns the result of the call. The kernel begins to write the dirty pages of @fd while the call's request is queued."""
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        wchan = pathlib.Path(f'/proc/self/task/{pool.submit(threading.get_native_id).result()}/wchan')
        with paused(cluster.daemon_of(mount_of(mode))):
            result = pool.submit(call, *args)
            wait_until('the call waits for dfuse', lambda: wchan.read_text().startswith(('request_wait_answer', 'fuse_', 'folio_')))
            assert ctypes.CDLL(None).sync_file_range(fd, ctypes.c_long(0), ctypes.c_long(0), 2) == 0  # SYNC_FILE_RANGE_WRITE
        return result.result()


@pytest.mark.parametrize('call', ['read', 'write', 'unlock'])
def test_a_call_waits_for_a_page_that_the_kernel_is_writing(call, name):
    """Before Linux 6.16, such a page counts as clean. There are many, so that a call which does not wait overtakes the last one."""
    path, theirs, size = mount_of('unbuffered') / name, system().other / name, 256 * PAGE
    theirs.write_bytes(bytes(size))
    with opened(path, os.O_RDWR) as fd, mmap.mmap(fd, size) as mapping, opened(path, WAYS['direct']) as direct, \
            opened(theirs, os.O_RDONLY) as their_fd:
        for byte in (bytes([nr]) for nr in range(1, 6)):
            fcntl.flock(fd, fcntl.LOCK_EX)
            mapping[:] = byte * size
            if call == 'read':
                assert with_write_back_behind('unbuffered', fd, os.pread, direct, 1, size - 1) == byte
            elif call == 'write':
                with_write_back_behind('unbuffered', fd, os.pwrite, direct, b'W', size - 1)
                os.fsync(fd)
            else:
                with_write_back_behind('unbuffered', fd, fcntl.flock, fd, fcntl.LOCK_UN)
            assert os.pread(their_fd, 1, size - 1) == (b'W' if call == 'write' else byte)


@contextlib.contextmanager
def deadlock_guard(mode):
    """No signal ends a wait for a locked page. A forced unmount does, and makes the calls fail."""
    rescue = threading.Timer(30, ctypes.CDLL(None).umount2, (os.fsencode(mount_of(mode)), 1))
    rescue.start()
    try:
        yield
    finally:
        rescue.cancel()


@pytest.mark.parametrize('way', ['write-only', 'read-write'])
@pytest.mark.parametrize('mode', ['default', 'unbuffered'])
def test_o_append_can_be_set_later(mode, way, name):
    """make(1) does so with its output, and fdopen(3) with the mode "a"."""
    theirs, records = system().other / name, b''
    theirs.touch()
    with deadlock_guard(mode), opened(mount_of(mode) / name, WAYS[way]) as fd, opened(theirs, WAYS['append']) as their_fd:
        fcntl.fcntl(fd, fcntl.F_SETFL, os.O_APPEND)
        for nr, writer in enumerate([fd, fd, their_fd, fd, fd, their_fd, their_fd, fd] * 3):
            record = bytes([65 + nr]) * (7, 2 * PAGE, 100)[nr % 3]
            assert os.write(writer, record) == len(record)
            records += record
            if mode == 'default' and nr % 4 == 3:
                assert (mount_of(mode) / name).read_bytes() == records
    assert theirs.read_bytes() == records


def test_setting_the_size_keeps_a_last_byte_that_another_host_writes(name):
    """The ranks of a parallel program each size a shared file, and then write their part."""
    c = system()
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        for nr in range(60):
            theirs = c.other / f'{name}.{nr}'
            theirs.write_bytes(b'head')
            with opened(mount_of('uncached') / theirs.name, os.O_WRONLY) as fd, opened(theirs, os.O_WRONLY) as their_fd:
                sizing = pool.submit(os.ftruncate, fd, 100)
                for _ in range(nr % 12):
                    os.fstat(their_fd)
                os.pwrite(their_fd, b'x', 99)
                sizing.result()
            assert theirs.read_bytes()[99:] == b'x'


@pytest.mark.known_defect('kernel-hides-an-append')
def test_a_single_write_can_ask_to_be_appended(name):
    theirs = system().other / name
    theirs.touch()
    with opened(mount_of('default') / name, WAYS['write-only']) as fd, opened(theirs, WAYS['append']) as their_fd:
        os.write(their_fd, b'theirs')
        os.pwritev(fd, [b'ours'], 0, os.RWF_APPEND)
    expect_right(theirs.read_bytes() == b'theirsours', 'one append has overwritten the other')


@pytest.mark.known_defect('unseen-writer-waits', under='pod')
def test_a_killed_program_does_not_hold_up_a_mapping(name):
    """Its unlock waits until the dirty pages are written, one after the other. So the second page must not wait for the unlock."""
    path = mount_of('default') / name
    (system().other / name).write_bytes(b'.' * 3 * PAGE)
    script = 'import fcntl, sys\nf = open(sys.argv[1])\nfcntl.flock(f, fcntl.LOCK_EX)\nprint(flush=True)\ninput()\n' \
             'fcntl.flock(f, fcntl.LOCK_UN)'
    program = subprocess.Popen([sys.executable, '-c', script, path], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    proc = pathlib.Path(f'/proc/{program.pid}')
    assert program.stdout.readline()
    with deadlock_guard('default'), opened(path, os.O_RDWR) as fd, mmap.mmap(fd, 0) as mapping:
        mapping[0] = mapping[2 * PAGE] = ord('m')
        with system().engines_stopped(failure=cluster.WrongResult):
            os.write(program.stdin.fileno(), b'\n')
            wait_until('it waits for dfuse', lambda: (proc / 'wchan').read_text().startswith(('request_wait_answer', 'fuse_')))
            program.kill()
            wait_until('its call is given up', lambda: (proc / 'cmdline').read_text() == '')
        os.fsync(fd)
        program.wait(60)
    assert (system().other / name).read_bytes() == b'm'.ljust(2 * PAGE, b'.') + b'm'.ljust(PAGE, b'.')


def cached_page_nr(mapping):
    flags = ctypes.create_string_buffer(len(mapping) // PAGE)
    assert ctypes.CDLL(None).mincore(ctypes.byref(ctypes.c_char.from_buffer(mapping)), ctypes.c_size_t(len(mapping)), flags) == 0
    return sum(flag & 1 for flag in flags.raw)


@pytest.mark.parametrize('way', ['write-only', 'append', 'direct'])
def test_a_small_write_leaves_the_other_pages_cached(way, name):
    path = mount_of('default') / name
    (system().other / name).write_bytes(b'.' * 256 * PAGE)
    with opened(path, WAYS[way]) as writer, opened(path, os.O_RDWR) as fd, mmap.mmap(fd, 0) as mapping:
        assert mapping[:].count(b'.') == 256 * PAGE
        os.pwrite(writer, b'commit', 16)
        assert cached_page_nr(mapping) > 128


# ---- another client changes the size ----

def copied(copy, fd):
    """What sendfile(2) or copy_file_range(2) takes from @fd."""
    path, at = mount_of('default') / 'copy', 0
    with opened(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC) as to:
        while length := copy(fd, to, at):
            at += length
    return path.read_bytes()


def by_sendfile(fd):
    return copied(lambda source, to, at: os.sendfile(to, source, at, 1 << 20), fd)


def by_copy_file_range(fd):
    return copied(lambda source, to, at: os.copy_file_range(source, to, 1 << 20, at), fd)


def by_mapping(fd):
    with mmap.mmap(fd, os.fstat(fd).st_size, prot=mmap.PROT_READ) as mapping:
        return mapping[:]


def by_threads(fd):
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        results = set(pool.map(lambda _: os.pread(fd, 1 << 20, 0), range(4)))
    return results.pop() if len(results) == 1 else results


CALLS = {'read': lambda fd: os.pread(fd, 1 << 20, 0), 'threads': by_threads, 'mmap': by_mapping,
         'lseek': lambda fd: b'n' * os.lseek(fd, 0, os.SEEK_END), 'fstat': lambda fd: b'n' * os.fstat(fd).st_size,
         'fstat and sendfile': lambda fd: os.fstat(fd) and by_sendfile(fd),
         'fstat and copy_file_range': lambda fd: os.fstat(fd) and by_copy_file_range(fd)}


@pytest.mark.parametrize('call', CALLS)
@pytest.mark.parametrize('way', ['read-only', 'read-write'])
def test_the_next_call_has_the_size_that_another_client_has_set(way, call, name):
    theirs = system().other / name
    theirs.write_bytes(b'o' * 70000)
    with opened(mount_of('default') / name, WAYS[way]) as fd:
        os.pread(fd, 1 << 20, 0)
        for size in [5000, 300000, 2 * PAGE, 1, 70000, 69999, 5000]:
            theirs.write_bytes(b'n' * size)
            is_equal = CALLS[call](fd) == b'n' * size
            assert is_equal, f'the file has {size} bytes'


@pytest.mark.parametrize('way', ['append', 'direct', 'write-only'])
def test_the_end_is_where_another_client_has_cut_the_file(way, name):
    theirs = system().other / name
    theirs.write_bytes(b'o' * 70000)
    with opened(mount_of('default') / name, WAYS[way]) as fd:
        for size in [60000, 5000, 0]:
            os.truncate(theirs, size)
            assert os.lseek(fd, 0, os.SEEK_END) == size
            os.write(fd, b'new')
            assert os.lseek(fd, 0, os.SEEK_END) == size + 3
            os.fsync(fd)
            assert theirs.read_bytes() == b'o' * size + b'new'


@pytest.mark.parametrize('mode', ['default', 'export'])
def test_an_append_follows_a_cut_by_another_client(mode, name):
    theirs = system().other / name
    theirs.write_bytes(b'o' * 70000)
    with opened(mount_of(mode) / name, WAYS['append']) as fd, opened(mount_of(mode) / name, os.O_RDONLY) as reader:
        os.pread(reader, 1 << 20, 0)
        os.truncate(theirs, 10)
        os.write(fd, b'new')
        assert os.pread(reader, 1 << 20, 0) == theirs.read_bytes() == b'o' * 10 + b'new'


@pytest.mark.parametrize('take', [by_sendfile, by_copy_file_range])
@pytest.mark.parametrize('way', ['read-only', 'read-write'])
def test_a_copy_of_a_file_that_was_cut_has_no_padding(way, take, name):
    """These calls do not ask for the size. The file has no cached pages, so the kernel learns of its end while it reads."""
    theirs = system().other / name
    for size in [5000, 2 * PAGE, 200000]:
        theirs.write_bytes(b'o' * 900000)
        with opened(mount_of('default') / name, WAYS[way]) as fd:
            os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
            os.truncate(theirs, size)
            assert len(take(fd)) == size


@pytest.mark.parametrize('way', ['read-only', 'read-write'])
@pytest.mark.parametrize('mode', ['default', 'export'])
def test_a_read_does_not_pad_a_file_that_was_cut(mode, way, name):
    theirs = system().other / name
    theirs.write_bytes(b'o' * 900000)
    with opened(mount_of(mode) / name, WAYS[way]) as fd:
        os.truncate(theirs, 5000)
        assert os.pread(fd, 1 << 20, 0) == b'o' * 5000


@pytest.mark.known_defect('pages-follow-late')
def test_sendfile_alone_sees_that_another_client_has_appended(name):
    theirs = system().other / name
    theirs.write_bytes(b'o' * 5000)
    with opened(mount_of('default') / name, os.O_RDONLY) as fd:
        os.pread(fd, 1 << 20, 0)
        for nr in attempts():  # dfuse checks the file once a second, which can be just after an append
            with open(theirs, 'ab') as f:
                f.write(b'new')
            cluster.expect_right(len(by_copy_file_range(fd)) == len(by_sendfile(fd)) == 5003 + 3 * nr, 'the copy ends at the old size')


def test_sendfile_alone_follows_a_growing_file(name):
    theirs = system().other / name
    theirs.write_bytes(b'o' * 5000)
    with opened(mount_of('default') / name, os.O_RDONLY) as fd, opened(theirs, WAYS['append']) as their_fd:
        for nr in 1, 2:
            os.write(their_fd, b'new')
            wait_until('the kernel has the new size', lambda nr=nr: by_sendfile(fd) == b'o' * 5000 + b'new' * nr)
