# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Appends that cross the border of a chunk, by several mounts. Asynchronous writes beyond the end of a file."""
import concurrent.futures, contextlib, ctypes, errno, mmap, os, platform, struct
import pytest
import cluster
from cluster import Cluster, daemon_of, expect_right, wait_until
from defects import outcome, paused, write_synced
from test_mount_handover import daemon_kill, needs_resend
from test_mount_restart import Supervised, libc

RECORD_BYTES = 900_001
MIB = 1 << 20
BEYOND_THE_QUOTA = 1 << 41
IO_SETUP, IO_DESTROY, IO_SUBMIT, IO_GETEVENTS = (206, 207, 209, 208) if platform.machine() == 'x86_64' else (0, 1, 2, 4)


@cluster.shared
def system():
    c = Cluster(engines=3, disk='400MiB').up()
    c.pool('tank', '600MB')
    return c


def append(path, letter, nr):
    with open(path, 'ab', buffering=0) as file:
        for _ in range(nr):
            assert file.write(letter * RECORD_BYTES) == RECORD_BYTES


@pytest.mark.parametrize('name, options', [('coded', ['--file-oclass', 'EC_2P1GX', '--properties', 'rd_fac:1']),
                                           ('sealed', ['--properties', 'rd_fac:1,cksum:crc32,compression:lz4'])])
def test_a_paused_append_stays_in_one_piece(name, options):
    """One mount appends while the other one is stopped in the middle of its appends. Then both go on."""
    c = system()
    c.daos('cont', 'create', 'tank', name, '--type', 'POSIX', *options, check=True)
    one, two = (c.mount('tank', name, name=f'{name}{i}') for i in range(2))
    daemon = daemon_of(one)
    append(two / 'log', b'b', 1)
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        slow = pool.submit(append, one / 'log', b'a', 12)
        while not slow.done() and (two / 'log').stat().st_size == RECORD_BYTES:
            pass
        with paused(daemon):
            append(two / 'log', b'b', 1)
        append(two / 'log', b'b', 6)
        slow.result()
    data = (two / 'log').read_bytes()
    letters = data[::RECORD_BYTES]
    is_whole = data == b''.join(bytes([letter]) * RECORD_BYTES for letter in letters)
    assert is_whole and bytes(sorted(letters)) == b'a' * 12 + b'b' * 8


@needs_resend
@pytest.mark.parametrize('name, options', [('parity', ['--file-oclass', 'EC_2P1GX', '--properties', 'rd_fac:1']),
                                           ('secret', ['--properties', 'rd_fac:1,encryption:aes-gcm256'])])
def test_receipts_decide_appends_after_a_crash(name, options, monkeypatch):
    def work():
        with open(m.mnt / 'log', 'ab', buffering=0) as file:
            while is_running:
                record = bytes([len(records) % 256]) * (RECORD_BYTES if len(records) < 3 else 1001)
                assert file.write(record) == len(record)
                records.append(record)

    c, records, is_running = system(), [], True
    (c.dir / 'key').touch(0o600)
    (c.dir / 'key').write_text(os.urandom(32).hex())
    monkeypatch.setitem(c.env, 'DAOS_KEY_FILE', str(c.dir / 'key'))
    c.daos('cont', 'create', 'tank', name, '--type', 'POSIX', *options, check=True)
    with Supervised(c, name, 'tank', name, '-t', '2') as m, concurrent.futures.ThreadPoolExecutor(1) as pool:
        job = pool.submit(work)
        try:
            for _ in range(4):
                nr = len(records)
                wait_until('it appends', lambda: len(records) > nr + 1 or job.done())
                daemon_kill(m)
        finally:
            is_running = False
        job.result()
        is_whole = (m.mnt / 'log').read_bytes() == b''.join(records)
        assert is_whole
        for size in (1 << 20, 5, 0):  # the receipts are no data
            os.truncate(m.mnt / 'log', size)
            m.crash()
            assert (m.mnt / 'log').stat().st_size == size


# ---- asynchronous writes ----

@pytest.fixture(scope='module')
def limited():
    """Two mounts of a container with a quota."""
    c = system()
    c.cont('tank', 'limited')
    c.daos('fs', 'set-quota', 'tank', 'limited', '--bytes', '1TB', check=True)
    return [c.mount('tank', 'limited', '-t', '4', name=f'limited{i}') for i in range(2)]


@pytest.fixture(scope='module')
def submit():
    """Writes through io_submit(2), and returns the count or the negative errno. Without @data the buffer is a bad address."""
    def submit(fd, data, at=0):
        memory, event = aligned(data or bytes(4096)), ctypes.create_string_buffer(32)
        address = ctypes.addressof(ctypes.c_char.from_buffer(memory)) if data else 4096
        iocb = ctypes.create_string_buffer(struct.pack('QQHhIQQq16x', 0, 0, 1, 0, fd, address, len(memory), at))
        assert libc.syscall(IO_SUBMIT, context, one, ctypes.byref(ctypes.pointer(iocb))) == 1
        assert libc.syscall(IO_GETEVENTS, context, one, one, event, None) == 1
        return struct.unpack('QQqq', event)[2]

    context, one = ctypes.c_ulong(), ctypes.c_long(1)
    assert libc.syscall(IO_SETUP, 1, ctypes.byref(context)) == 0
    yield submit
    libc.syscall(IO_DESTROY, context)


def aligned(data):
    memory = mmap.mmap(-1, len(data))
    memory.write(data)
    return memory


@contextlib.contextmanager
def direct(path, flags=0, direct_flag=os.O_DIRECT):
    fd = os.open(path, os.O_CREAT | os.O_WRONLY | direct_flag | flags)
    try:
        yield fd
    finally:
        os.close(fd)


def test_a_failed_asynchronous_write_keeps_the_bytes_of_another_host(limited, submit):
    ours, theirs = (mnt / 'failed' for mnt in limited)
    with direct(ours) as fd:
        write_synced(theirs, b'theirs')
        assert submit(fd, bytes(2 * MIB), BEYOND_THE_QUOTA) == -errno.EDQUOT
        assert theirs.read_bytes() == b'theirs'
        os.ftruncate(fd, 3)
        assert theirs.read_bytes() == b'the'


def test_a_failed_asynchronous_append_keeps_the_bytes_of_another_host(limited, submit):
    """Newer kernels undo it even without O_DIRECT."""
    ours, theirs = (mnt / 'small' / 'log' for mnt in limited)
    ours.parent.mkdir()
    system().daos('fs', 'set-quota', '--path', ours.parent, '--bytes', '4096', check=True)
    with direct(ours, os.O_APPEND, direct_flag=0) as fd:
        write_synced(theirs, b'theirs')
        assert submit(fd, bytes(8192)) == -errno.EDQUOT
        assert theirs.read_bytes() == b'theirs'


@pytest.mark.known_defect('bad-buffer-truncates-a-file')
def test_an_asynchronous_write_from_a_bad_address_keeps_the_bytes_of_another_host(limited, submit):
    ours, theirs = (mnt / 'faulted' for mnt in limited)
    with direct(ours) as fd:
        write_synced(theirs, b'theirs')
        assert submit(fd, None, MIB) == -errno.EFAULT
    expect_right(theirs.read_bytes() == b'theirs', 'the kernel has truncated the file')


def test_a_program_can_truncate_after_its_direct_write_has_failed(limited):
    ours, theirs = (mnt / 'undone' for mnt in limited)
    with direct(ours) as fd:
        os.write(fd, aligned(bytes(8192)))
        assert outcome(os.pwrite, fd, aligned(bytes(4096)), BEYOND_THE_QUOTA) == 'EDQUOT'
        os.ftruncate(fd, 4096)
    assert theirs.stat().st_size == 4096


def pieces(first, nr):
    return b''.join(bytes([(first + i) % 256]) * MIB for i in range(nr))


def test_the_pieces_of_an_asynchronous_append_keep_their_order(limited, submit):
    ours, theirs = (mnt / 'ordered' for mnt in limited)
    with direct(ours, os.O_APPEND) as fd:
        for first in (0, 8, 16):
            assert submit(fd, pieces(first, 8)) == 8 * MIB
    assert list(theirs.read_bytes()[::MIB]) == list(range(24))
    theirs.unlink()


@needs_resend
def test_the_pieces_of_an_asynchronous_append_keep_their_order_after_a_crash(limited, submit):
    theirs = limited[1] / 'resent'
    with Supervised(system(), 'resending', 'tank', 'limited', '-t', '2') as m, direct(m.mnt / 'resent', os.O_APPEND) as fd, \
            concurrent.futures.ThreadPoolExecutor(1) as pool:
        job = pool.submit(submit, fd, pieces(0, 24))
        wait_until('it appends', lambda: theirs.stat().st_size > 0, first_pause=0)
        daemon_kill(m)
        assert job.result() == 24 * MIB
    assert list(theirs.read_bytes()[::MIB]) == list(range(24))
    theirs.unlink()
