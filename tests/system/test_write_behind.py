# SPDX-License-Identifier: BSD-2-Clause-Patent
"""The write-behind buffer of a default mount: what it saves, who sees the buffered bytes, and who learns that they were lost."""
import contextlib, errno, fcntl, mmap, os, random, signal, sqlite3, subprocess, sys
import pytest
import cluster
from cluster import Cluster, wait_until
from test_mount_loss import errno_of, is_mounted
from test_read_leases import cost_of

MIB, GIB = 1 << 20, 1 << 30


@cluster.shared
def system():
    c = Cluster(disk='1200MiB').up()
    c.pool('tank', '600MB', '--tier-ratio', '30')
    c.cont()
    c.one, c.plain = c.mount(name='one'), c.mount('tank', 'home', '--disable-caching', name='plain')
    return c


@contextlib.contextmanager
def opened(path, flags=os.O_RDWR):
    fd = os.open(path, flags)
    try:
        yield fd
    finally:
        with contextlib.suppress(OSError):
            os.close(fd)


@pytest.fixture
def name(request):
    """An empty file that the engines have, so that no write lease caches its data."""
    (system().plain / request.node.name).touch()
    return request.node.name


@pytest.mark.quick
def test_small_writes_are_merged(name):
    c = system()

    def write():
        with open(c.one / name, 'r+b', buffering=0) as f:
            for i in range(2000):
                f.write(b'%99d\n' % i)

    assert cost_of(c, c.one, write)['engines'] < 100
    assert (c.plain / name).read_bytes() == b''.join(b'%99d\n' % i for i in range(2000))


@pytest.mark.parametrize('turn', [1, 3, 60])
def test_interleaved_records_share_requests(name, turn):
    """Four writers take turns, as in IOR, and each writes @turn records in its turn. Another client owns each fifth record."""
    c, size, row_nr = system(), 47008, 60
    model = bytearray(random.randbytes(5 * row_nr * size))
    (c.plain / name).write_bytes(model)
    places = [(5 * row + writer) * size for first in range(0, row_nr, turn) for writer in (2, 0, 3, 1)
              for row in range(first, first + turn)]

    def write():
        with opened(c.one / name) as fd:
            for at in places:
                model[at:at + size] = random.randbytes(size)
                os.pwrite(fd, model[at:at + size], at)

    assert cost_of(c, c.one, write)['engines'] < len(places) / 2
    assert (c.plain / name).read_bytes() == model


def test_reads_between_writes_come_from_the_page_cache(name):
    c = system()
    (c.plain / name).write_bytes(bytes(MIB))
    with opened(c.one / name) as fd:
        def work():
            for i in range(100):
                os.pwrite(fd, b'%4096d' % i, 0)
                assert os.pread(fd, 4, 4096 * (i + 1)) == bytes(4)

        os.pread(fd, MIB, 0)
        assert cost_of(c, c.one, work)['read'] < 50


@pytest.mark.parametrize('step', ['fsync', 'close', 'unlock', 'close another descriptor', 'nothing'])
@pytest.mark.parametrize('flags', [os.O_RDWR, os.O_WRONLY])
def test_another_client_sees_the_bytes_after(name, step, flags):
    c = system()
    with opened(c.one / name, flags) as fd:
        fcntl.lockf(fd, fcntl.LOCK_EX)
        os.pwrite(fd, b'buffered', 0)
        {'fsync': lambda: os.fsync(fd), 'close': lambda: os.close(os.dup(fd)), 'unlock': lambda: fcntl.lockf(fd, fcntl.LOCK_UN),
         'close another descriptor': lambda: os.close(os.open(c.one / name, os.O_RDONLY)),
         'nothing': lambda: wait_until('the buffer is stored', lambda: (c.plain / name).stat().st_size > 0)}[step]()
        assert (c.plain / name).read_bytes() == b'buffered'


def test_the_end_of_a_shared_lock_stores_the_bytes_too(name):
    c = system()
    with opened(c.one / name) as fd:
        fcntl.flock(fd, fcntl.LOCK_SH)
        os.pwrite(fd, b'buffered', 0)
        fcntl.flock(fd, fcntl.LOCK_UN)
        assert (c.plain / name).read_bytes() == b'buffered'


@pytest.mark.parametrize('lock', [fcntl.flock, fcntl.lockf])
def test_the_end_of_a_shared_lock_stores_a_mapping(name, lock):
    c = system()
    with opened(c.one / name) as fd:
        os.pwrite(fd, b'old', 0)
        os.fsync(fd)
        with mmap.mmap(fd, 3) as mapping:
            lock(fd, fcntl.LOCK_SH)
            mapping[:] = b'new'
            lock(fd, fcntl.LOCK_UN)
            assert (c.plain / name).read_bytes() == b'new'


@pytest.mark.known_defect('unlock-keeps-a-shared-mapping')
def test_the_end_of_a_shared_lock_stores_the_mapping_of_another_process(name):
    c = system()
    (c.plain / name).write_bytes(b'old')
    script = 'import mmap\nm = mmap.mmap(%d, 3)\nm[:] = b"new"\nprint(flush=True)\ninput()'
    with opened(c.one / name) as fd:
        fcntl.lockf(fd, fcntl.LOCK_SH)
        with subprocess.Popen([sys.executable, '-c', script % fd], stdin=subprocess.PIPE, stdout=subprocess.PIPE, pass_fds=[fd]) as p:
            p.stdout.readline()
            fcntl.lockf(fd, fcntl.LOCK_UN)
            found = (c.plain / name).read_bytes()
            p.communicate(b'\n')
    cluster.expect_right(found == b'new', 'the other host reads the old bytes')


@pytest.mark.parametrize('journal', ['delete', 'wal'])
def test_queries_of_sqlite_keep_its_mapped_pages(name, journal):
    c = system()
    with contextlib.closing(sqlite3.connect(c.one / name, isolation_level=None)) as db:
        db.executescript(f'pragma journal_mode={journal}; pragma mmap_size=1000000; create table t(a); insert into t values(1)')
        cost = cost_of(c, c.one, lambda: [db.execute('select * from t').fetchall() for _ in range(100)])
    assert cost['read'] < 50 and cost['engines'] < 50, cost


def test_the_end_of_a_shared_lock_keeps_the_pages_of_a_program_without_a_mapping(name):
    """Each query of SQLite takes such a lock."""
    c = system()
    (c.plain / name).write_bytes(bytes(4096))
    with opened(c.one / name) as fd:
        def work():
            for _ in range(100):
                fcntl.lockf(fd, fcntl.LOCK_SH)
                os.pread(fd, 4, 0)
                fcntl.lockf(fd, fcntl.LOCK_UN)

        assert cost_of(c, c.one, work)['read'] < 50


def test_a_reader_on_the_same_mount_sees_each_write_of_a_write_only_descriptor(name):
    """These writes pass the page cache, from which the reader reads."""
    c = system()
    with opened(c.one / name, os.O_WRONLY) as writer, opened(c.one / name, os.O_RDONLY) as reader:
        for i in range(1, 20):
            os.pwrite(writer, b'%d' % (i % 10) * i, 0)
            assert os.pread(reader, 100, 0) == b'%d' % (i % 10) * i


@pytest.mark.parametrize('flags', [os.O_RDWR, os.O_WRONLY])
def test_a_lookup_or_listing_does_not_shorten_a_buffered_file(name, flags):
    c = system()
    with opened(c.one / name, flags) as fd:
        for size in range(1, 30):
            os.write(fd, b'x')
            (c.plain / f'{name}.{size}').touch()  # this recalls the directory, so the next calls ask the engines
            if size % 2:
                os.listdir(c.one)
            os.access(c.one / name, os.R_OK)
            assert os.lseek(fd, 0, os.SEEK_END) == size
        shown = os.stat(c.one / name)
    assert (shown.st_size, shown.st_mtime_ns) == (29, (c.plain / name).stat().st_mtime_ns)


def test_a_file_without_a_name_has_its_buffered_bytes(name):
    c = system()
    with opened(c.one / name) as removed, opened(c.one, os.O_RDWR | os.O_TMPFILE) as temporary:
        (c.one / name).unlink()
        for fd in removed, temporary:
            for size in range(1, 10):
                os.write(fd, b'x')
                assert os.lseek(fd, 0, os.SEEK_END) == size
            assert os.pread(fd, 100, 0) == b'x' * 9
        os.write(temporary, b'end')
        with opened(c.one, os.O_RDONLY) as root:
            os.link(f'/proc/self/fd/{temporary}', name, dst_dir_fd=root)
        assert (c.plain / name).read_bytes() == b'x' * 9 + b'end'


def test_two_mounts_write_different_bytes_of_one_page(name):
    c = system()
    two = c.mount(name='two')
    with opened(c.one / name) as even, opened(two / name) as odd:
        for at in range(0, 200, 2):
            os.pwrite(even, b'e', at)
            os.pwrite(odd, b'o', at + 1)
    assert [(mount / name).read_bytes() for mount in (c.one, two, c.plain)] == [b'eo' * 100] * 3
    c.umount(two)


def test_overlapping_writes_are_stored_in_their_order(name):
    c, rng, model = system(), random.Random(int(os.environ.get('SEED', '1'))), bytearray(3 * MIB)
    with opened(c.one / name) as fd:
        os.ftruncate(fd, len(model))
        for _ in range(1500):
            data = rng.randbytes(rng.choice([1, 100, 4096, 5000, 70000]) if rng.random() < 0.99 else MIB + 1)
            at = rng.choice([0, MIB - 100000]) + rng.randrange(200000)
            os.pwrite(fd, data, at)
            model[at:at + len(data)] = data
    assert (c.plain / name).read_bytes() == model


def test_sigterm_stores_the_buffers(name):
    c = system()
    mount = c.dir / 'stopped'
    mount.mkdir()
    process = c.start('stopped', 'dfuse', '-f', mount, 'tank', 'home')
    wait_until('it is mounted', lambda: is_mounted(mount))
    with opened(mount / name) as fd:
        os.write(fd, b'buffered')
        process.send_signal(signal.SIGTERM)
        assert process.wait(60) == 0
    assert (c.plain / name).read_bytes() == b'buffered'


def mount_with_quota(cont, data):
    """dfuse buffers nothing within 1 GiB of a quota. No write lease caches the file with @data."""
    c = system()
    c.cont('tank', cont)
    c.daos('fs', 'set-quota', 'tank', cont, '--bytes', str(2 * GIB + MIB // 2), check=True)
    mount = c.mount('tank', cont, '--disable-caching', name=cont)
    (mount / 'file').write_bytes(data)
    c.umount(mount)
    return c.mount('tank', cont, name=cont)


def test_a_write_beyond_the_quota_spares_its_neighbours():
    c = system()
    mount = mount_with_quota('tight', b'stored')
    with opened(mount / 'file') as fd:
        os.pwrite(fd, b'kept', 2 * GIB)
        os.pwrite(fd, b'lost', 2 * GIB + 900_000)
        assert errno_of(os.fsync, fd) == errno.EDQUOT
    with opened(mount / 'file') as fd:
        assert os.pread(fd, 100, 2 * GIB) == b'kept'
    c.umount(mount)


def test_each_descriptor_learns_of_a_lost_write_once():
    """The quota refuses the bytes only when dfuse stores them."""
    c = system()
    mount = mount_with_quota('limited', b'stored')
    with opened(mount / 'file') as writer, opened(mount / 'file') as bystander:
        assert os.pwrite(writer, b'lost', 5 * GIB) == 4
        assert os.fstat(writer).st_size == 6 and os.pread(writer, 100, 0) == b'stored'
        assert errno_of(os.pwrite, writer, b'S', 0) == errno.EDQUOT
        with opened(mount / 'file', os.O_RDONLY) as latecomer:  # as the checkpointer of PostgreSQL
            assert [errno_of(os.fsync, fd) for fd in (latecomer, writer, bystander) * 2] == [errno.EDQUOT] * 3 + [0] * 3
        assert errno_of(os.pwrite, writer, b'lost', 5 * GIB) == errno.EDQUOT
        os.pwrite(writer, b'S', 0)
        os.pwrite(writer, b'lost', 5 * GIB)
        assert [errno_of(os.close, os.dup(writer)) for _ in range(2)] == [errno.EDQUOT] * 2  # as a forked child and its parent
        assert errno_of(os.fsync, writer) == errno.EDQUOT and errno_of(os.close, os.dup(writer)) == 0
    assert (mount / 'file').read_bytes() == b'Stored'
    c.umount(mount)
