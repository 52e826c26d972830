# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Programs that test_intercept.py runs with libioil loaded: intercepted.py NAME DIRECTORY [ARGUMENT]."""
import contextlib, ctypes, errno, fcntl, mmap, os, random, resource, signal, struct, subprocess, sys, tempfile, threading
from collections.abc import Callable

KIB, MIB = 1 << 10, 1 << 20
rand = random.Random(int(os.environ.get('SEED', 1)))
libc = ctypes.CDLL(None, use_errno=True)
libc.fopen.restype = ctypes.c_void_p
PLAIN = {**os.environ, 'LD_PRELOAD': ''}


def create(name: str, flags: int = 0) -> int:
    return os.open(name, os.O_RDWR | os.O_CREAT | os.O_TRUNC | flags, 0o644)


def content(name: str) -> bytes:
    """As a program without the library sees it."""
    return subprocess.run(['cat', name], env=PLAIN, stdout=subprocess.PIPE, check=True).stdout


def fails(code: int, call: Callable[..., object], *args: object) -> None:
    try:
        call(*args)
    except OSError as e:
        assert e.errno == code, e
    else:
        raise AssertionError(f'{call} succeeds')


def descriptors() -> set[int]:
    return {int(n) for n in os.listdir('/proc/self/fd') if os.path.lexists(f'/proc/self/fd/{n}')}


def random_calls() -> None:
    """The same calls on a local file give the same results, whichever way each takes."""
    def scatter(fd: int, at: int) -> object:
        parts = [bytearray(size // 3), bytearray(), bytearray(size)]
        return os.readv(fd, parts) if at < 0 else os.preadv(fd, parts, at), parts

    def through_kernel(fd: int) -> object:
        part = bytearray(size)
        return os.preadv(fd, [part], at, os.RWF_HIPRI), part

    calls: list[Callable[[int], object]] = [
        lambda fd: os.write(fd, data), lambda fd: os.pwrite(fd, data, at), lambda fd: os.writev(fd, [data[:77], b'', data[77:]]),
        lambda fd: os.pwritev(fd, [data, data[:5000]], at), lambda fd: os.pwritev(fd, [data], at, os.RWF_HIPRI),
        lambda fd: os.read(fd, size), lambda fd: os.pread(fd, size, at), lambda fd: scatter(fd, -1), lambda fd: scatter(fd, at),
        through_kernel, lambda fd: os.lseek(fd, at, os.SEEK_SET), lambda fd: os.lseek(fd, 0, os.SEEK_END),
        lambda fd: os.ftruncate(fd, at), lambda fd: os.fstat(fd).st_size]
    with tempfile.NamedTemporaryFile() as local:
        pairs = [(create('random'), create(local.name)) for _ in range(2)]
        pairs.append((os.dup(pairs[0][0]), os.dup(pairs[0][1])))
        for step in range(int(os.environ.get('STEPS', 250))):
            size = rand.choice([0, 1, 4096, 8192, rand.randrange(20000), rand.randrange(300 * KIB)])
            at = rand.randrange(rand.choice([40 * KIB, 1200 * KIB])) & rand.choice([~0, ~4095])
            data, call, (here, there) = rand.randbytes(size), rand.choice(calls), rand.choice(pairs)
            assert call(here) == call(there), f'step {step}: call {calls.index(call)}, {size} bytes at {at}'
            assert os.lseek(here, 0, os.SEEK_CUR) == os.lseek(there, 0, os.SEEK_CUR), f'step {step}: position'
        assert content('random') == local.read()


def streams() -> None:
    def read(f: ctypes.c_void_p) -> object:
        buf = ctypes.create_string_buffer(3 * size)
        return libc.fread(buf, 3, size, f), buf.raw

    def peek(f: ctypes.c_void_p) -> object:
        return libc.fgetc(f) != -1 and libc.ungetc(ord('?'), f), read(f)

    reads = [read, read, peek, libc.fgetc]
    writes = [lambda f: libc.fwrite(data, 1, size, f), lambda f: libc.fputs(b'a line\n', f)]
    with tempfile.NamedTemporaryFile() as local:
        both = [ctypes.c_void_p(libc.fopen(name.encode(), b'w+')) for name in ('stream', local.name)]
        for step in range(30):
            where = rand.choice([(rand.randrange(MIB), os.SEEK_SET), (0, os.SEEK_CUR), (0, os.SEEK_END)])
            assert [libc.fseek(f, *where) for f in both] == [0, 0]
            for call in rand.choices(reads if step % 2 else writes, k=4):
                size = rand.choice([10, 128 * KIB, 150001])
                data = rand.randbytes(size)
                here, there = [(call(f), libc.ftell(f), libc.feof(f), libc.ferror(f)) for f in both]
                assert here == there, f'step {step}: {here[1:]} for {there[1:]}'
        assert [libc.fclose(f) for f in both] == [0, 0]
        assert content('stream') == local.read()


def mapped() -> None:
    fd = create('mapped')
    os.write(fd, b'a' * MIB)
    with mmap.mmap(fd, MIB) as memory:
        assert memory[:] == b'a' * MIB
        os.pwrite(fd, b'b' * 8192, 4096)
        assert memory[4095:4097] == b'ab'
        memory[5000:5003] = b'xyz'
        assert os.pread(fd, 5, 4999) == b'bxyzb'
        os.pwrite(fd, b'c', 6000)  # the page is being modified, so the kernel must merge this write
        assert memory[6000:6001] == b'c'
    with mmap.mmap(fd, MIB) as memory:  # as the memory of calls: the kernel's
        copy = create('copy')
        assert os.write(copy, memory) == MIB and os.preadv(copy, [memory], 0) == MIB
    assert content('copy') == content('mapped')


def family() -> None:
    """Threads, a child and a program that is started share one position."""
    size = 20001

    def write(letter: bytes) -> None:
        for _ in range(8):
            assert os.write(fd, letter * size) == size

    fd = create('family')
    write(b'a')
    threads = [threading.Thread(target=write, args=(letter,)) for letter in (b'b', b'c')]
    for thread in threads:
        thread.start()
    child = os.fork()
    if child == 0:
        write(b'd')
        os.dup2(fd, 1)
        os.execvp('dd', ['dd', 'if=/dev/zero', f'bs={size}', 'count=8', 'status=none'])
    for thread in threads:
        thread.join()
    assert os.waitpid(child, 0)[1] == 0
    write(b'e')
    data = content('family')
    assert sorted(data[i:i + size] for i in range(0, len(data), size)) == [bytes([b]) * size for b in b'\0abcde' for _ in range(8)]


def failing_neighbour() -> None:
    """Writes that fail move no record of a thread that shares their position."""
    def fail() -> None:
        while not done.is_set():
            libc.write(fd, None, 4096)

    fd, done, records = create('neighbour'), threading.Event(), [bytes([n]) * 4096 for n in range(1, 101)]
    other = threading.Thread(target=fail)
    os.write(fd, records[0])  # While one thread starts the client, the calls of others go through the kernel.
    other.start()
    try:
        for record in records[1:]:
            assert os.write(fd, record) == len(record)
    finally:
        done.set()
        other.join()
    assert content('neighbour') == b''.join(records)


def lost_write() -> None:
    """The quota refuses the bytes only when dfuse stores them. The library leaves a call with a flag to the kernel."""
    writer = os.open('file', os.O_RDWR)
    assert os.pwritev(writer, [b'lost'], 5 << 30, os.RWF_HIPRI) == 4
    os.fstat(writer)
    latecomer = os.open('file', os.O_RDWR)
    for fd in (latecomer, writer):
        with contextlib.suppress(OSError):
            os.pwrite(fd, b'S', 0)
        fails(errno.EDQUOT, os.fsync, fd)
    assert os.pread(writer, 100, 1) == b'tored'


def two_hosts() -> None:
    """The writes keep the file from having a read lease. The library leaves a call with a flag to the kernel."""
    fd, page = create('two-hosts'), bytearray(4096)
    os.write(fd, bytes(2 * MIB))
    os.pwritev(fd, [b'own'], MIB, os.RWF_HIPRI)  # after this, dfuse shows no new time within a read
    other = os.open(f'{sys.argv[3]}/two-hosts', os.O_WRONLY)
    for n in range(1, 100):
        os.pwritev(other, [bytes([n])], 0, os.RWF_HIPRI)
        os.pwrite(fd, b'own', MIB)
        assert os.preadv(fd, [page], 0, os.RWF_HIPRI) == 4096 and page[0] == n, (n, page[0])


def growing() -> None:
    """The size is right after each write, while another thread's writes make the kernel drop pages."""
    def overwrite() -> None:
        while not done.is_set():
            os.pwrite(fd, bytes(4096), 0)

    fd, done = create('growing'), threading.Event()
    os.write(fd, bytes(4096))
    other = threading.Thread(target=overwrite)
    other.start()
    try:
        for page in range(2, 60):
            os.write(fd, bytes(4096))
            assert os.lseek(fd, 0, os.SEEK_END) == page * 4096
    finally:
        done.set()
        other.join()


def killed() -> None:
    os.write(create('killed'), b'k' * MIB)
    os.kill(os.getpid(), signal.SIGKILL)


def own_descriptors() -> None:
    def handlers() -> int:
        with open('/proc/self/status') as status:
            return next(int(line.split()[1], 16) for line in status if line.startswith('SigCgt')) & 0x7fffffff

    fd = create('own')
    before, caught = descriptors(), handlers()
    os.write(fd, b'a' * MIB)
    hidden = descriptors() - before
    assert min(hidden) > 255 and handlers() == caught, {n: os.readlink(f'/proc/self/fd/{n}') for n in hidden}
    fails(errno.EBADF, os.close, min(hidden))
    os.dup2(fd, max(hidden) + 20)
    libc.closefrom(fd + 1)
    assert max(hidden) + 20 not in descriptors()
    os.write(fd, b'b' * MIB)
    os.closerange(fd, fd + 1)
    assert create('next') == fd  # the number is another file's now
    os.write(fd, b'c' * MIB)
    for number in hidden:
        os.dup2(fd, number)
    os.write(min(hidden), b'd' * MIB)
    assert content('own') == b'a' * MIB + b'b' * MIB and content('next') == b'c' * MIB + b'd' * MIB


def refusals() -> None:
    page = b'p' * 4096
    fd = create('refusals')
    os.write(fd, page)
    reader = os.open('refusals', os.O_RDONLY)
    assert os.read(reader, 4096) == page
    fails(errno.EBADF, os.write, reader, page)
    fails(errno.EBADF, os.read, os.open('refusals', os.O_WRONLY), 1)
    fails(errno.EBADF, os.read, os.open('refusals', os.O_PATH), 1)
    fails(errno.EINVAL, os.pwrite, fd, page, -1)
    fails(errno.EINVAL, os.pread, fd, 4096, 2**63 - 1)
    assert libc.write(fd, None, 4096) == -1 and ctypes.get_errno() == errno.EFAULT and os.lseek(fd, 0, os.SEEK_CUR) == 4096
    wrote = 0x4020a3e2  # DFUSE_IOCTL_BYPASS_WROTE
    fails(errno.EBADF, fcntl.ioctl, reader, wrote, struct.pack('QQ16x', 0, 1))
    fails(errno.EINVAL, fcntl.ioctl, fd, wrote, struct.pack('QQ16x', 1, 2**63))
    os.write(os.open('refusals', os.O_WRONLY | os.O_APPEND), page)
    assert os.fstat(fd).st_size == 8192
    resource.setrlimit(resource.RLIMIT_FSIZE, (MIB, MIB))
    fails(errno.EFBIG, os.pwrite, fd, page, MIB)


def times() -> None:
    fd = create('times')
    os.write(fd, bytes(MIB))
    os.utime(fd, (1000, 1000))
    os.pwrite(fd, bytes(MIB), 0)
    assert os.fstat(fd).st_mtime > 1000
    os.write(fd, bytes(MIB))
    os.utime(fd, (2000, 2000))
    os.close(fd)
    assert os.stat('times').st_mtime == 2000 and os.stat('times').st_size == 2 * MIB


def without_a_name() -> None:
    fd, data = create('nameless'), rand.randbytes(MIB)
    os.unlink('nameless')
    assert os.write(fd, data) == os.fstat(fd).st_size == MIB and os.pread(fd, 2 * MIB, 0) == data


def beside_libdaos() -> None:
    fd, daos = create('beside'), ctypes.CDLL(sys.argv[3], ctypes.RTLD_GLOBAL)
    assert daos.daos_init() == 0
    os.write(fd, bytes(MIB))
    assert daos.daos_fini() == 0
    os.write(fd, bytes(MIB))


if __name__ == '__main__':
    os.chdir(sys.argv[2])
    globals()[sys.argv[1]]()
