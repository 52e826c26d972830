# SPDX-License-Identifier: BSD-2-Clause-Patent
"""With write-back the kernel has sizes and times of its own. What programs have seen of them is what is stored, and stays."""
import concurrent.futures, contextlib, itertools, mmap, os, pathlib, subprocess, time
from cluster import shared, wait_until
from configurations import System

LARGE = 3 << 20
CLOCK_REALTIME_COARSE = 5
LABEL_NRS = itertools.count()


@shared
def system():
    c = System().up()
    c.pool()
    return c


@contextlib.contextmanager
def mounts(*options):
    """One with write-back, and one that asks the engines at each call."""
    c, label = system(), f'home{next(LABEL_NRS)}'
    c.cont('tank', label)
    both = c.mount('tank', label, *options, name=label), c.mount('tank', label, '--disable-caching', name=f'{label}-plain')
    try:
        yield both
    finally:
        for mnt in both:
            c.umount(mnt)


def write(path, size=100, flags=0, before_close=lambda fd: None):
    fd = os.open(path, os.O_WRONLY | os.O_CREAT | flags)
    os.write(fd, b'x' * size)
    before_close(fd)
    os.close(fd)


def write_twice(path):
    write(path, before_close=lambda fd: (os.fsync(fd), os.write(fd, b'more'), os.fsync(fd)))


def next_tick():
    """The kernel's clock for files passes this moment."""
    now = time.time_ns()
    wait_until('the clock ticks', lambda: time.clock_gettime_ns(CLOCK_REALTIME_COARSE) > now)


def write_mapped(path):
    write(path)
    next_tick()
    with open(path, 'r+b') as file, mmap.mmap(file.fileno(), 0) as memory:
        memory[:4] = b'more'


def write_and_rename(path):
    write(f'{path}.new', before_close=os.fsync)
    os.rename(f'{path}.new', path)


CHANGES = {
    'small': write,
    'large': lambda p: write(p, LARGE),
    'cut first': lambda p: write(p, flags=os.O_TRUNC),
    'appended': lambda p: write(p, flags=os.O_APPEND),
    'synced': write_twice,
    'mode before close': lambda p: write(p, before_close=lambda fd: os.fchmod(fd, 0o600)),
    'mode': lambda p: (write(p), os.chmod(p, 0o600)),
    'time before close': lambda p: write(p, before_close=lambda fd: os.utime(fd, (5, 6))),
    'touched before close': lambda p: write(p, before_close=os.utime),
    'mapped': write_mapped,
    'size': lambda p: (write(p), os.truncate(p, 5)),
}
# The kernel takes the time of these changes when it has the answer.
LATE_CHANGES = {
    'renamed': write_and_rename,
    'renamed before close': lambda p: write(f'{p}.new', before_close=lambda fd: os.rename(f'{p}.new', p)),
    'linked': lambda p: (write(p), os.link(p, f'{p}.link')),
    'attribute': lambda p: (write(p), os.setxattr(p, 'user.a', b'b')),
}


def times_stay(*options):
    with mounts(*options) as (mnt, plain):
        for top in ('new', 'old'):
            (plain / top).mkdir()
        for name in CHANGES | LATE_CHANGES:
            write(plain / 'old' / name)
        next_tick()
        seen = {}
        for top in ('new', 'old'):
            for name, change in (CHANGES | LATE_CHANGES).items():
                change(mnt / top / name)
                seen[pathlib.Path(top, name)] = os.stat(mnt / top / name)
        stored = {path: os.stat(plain / path) for path in seen}
        moved = [f'mtime of {path}' for path in seen if seen[path].st_mtime_ns != stored[path].st_mtime_ns]
        moved += [f'ctime of {path}' for path in seen if path.name in CHANGES.keys() - {'appended'}
                  and seen[path].st_ctime_ns != stored[path].st_ctime_ns]
        assert not moved, moved


def test_times_stay_under_leases():
    times_stay()


def test_times_stay_without_leases():
    times_stay('-o', 'dirsync,local_locks')


def test_a_write_ends_a_time_in_the_future():
    with mounts('-o', 'dirsync') as (mnt, plain):
        write(mnt / 'f')
        os.utime(mnt / 'f', (0, time.time() + 3600))
        write(mnt / 'f')
        assert os.stat(mnt / 'f').st_mtime_ns == os.stat(plain / 'f').st_mtime_ns


def test_closing_leaves_what_others_did_since():
    with mounts() as (mnt, plain):
        for change in (lambda p: os.utime(p, (5, 6)), lambda p: write(p, flags=os.O_APPEND), lambda p: os.chmod(p, 0o600)):
            write(plain / 'f')
            with open(mnt / 'f', 'r+b', buffering=0) as file:
                file.write(b'ours')
                os.fsync(file.fileno())
                before = os.stat(plain / 'f')
                change(plain / 'f')
                theirs = os.stat(plain / 'f')
            after = os.stat(plain / 'f')
            assert after.st_ctime_ns == theirs.st_ctime_ns
            assert after.st_mtime_ns == theirs.st_mtime_ns or theirs.st_mtime_ns == before.st_mtime_ns


def test_attributes_are_changed_after_others_wrote():
    """The kernel takes neither size nor time from the answer, and sends the time that it has."""
    changes = {'mode': lambda fd: os.fchmod(fd, 0o600), 'owner': lambda fd: os.fchown(fd, 0, 0),
               'set': lambda fd: os.setxattr(fd, 'user.b', b'c'), 'removed': lambda fd: os.removexattr(fd, 'user.a')}
    with mounts() as (mnt, plain):
        written = {}
        for name, change in changes.items():
            write(plain / name)
            os.setxattr(plain / name, 'user.a', b'b')
            with open(mnt / name, 'rb') as file:
                write(plain / name, flags=os.O_APPEND)
                written[name] = os.stat(plain / name).st_mtime_ns
                change(file.fileno())
        for name in changes:
            assert os.stat(plain / name).st_mtime_ns == written[name], name
            assert len((mnt / name).read_bytes()) == 200, name
            wait_until(f'the time of "{name}" is seen', lambda name=name: os.stat(mnt / name).st_mtime_ns == written[name])


def test_a_time_that_others_set_is_seen_where_it_was_written():
    with mounts() as (mnt, plain):
        (plain / 'd').mkdir()
        write(plain / 'd' / 'f')
        with open(plain / 'd' / 'f', 'rb') as file:
            directory = os.open(plain / 'd', os.O_RDONLY)
            try:
                for name in ('d/f', 'd'):
                    os.utime(mnt / name, (5, 6))
                assert (os.fstat(file.fileno()).st_mtime, os.fstat(directory).st_mtime) == (6, 6)
            finally:
                os.close(directory)


def test_a_file_that_grows_past_the_cache_never_seems_shorter():
    """Each stat makes dfuse tell the kernel a time and a size, while the next write is under way."""
    def grow(fd):
        block = mmap.mmap(-1, 4096)
        for end in range(4096, 3000 * 4096, 4096):
            os.write(fd, block)
            written[0] = end

    with mounts() as (mnt, _), concurrent.futures.ThreadPoolExecutor() as pool:
        for flag in (os.O_DIRECT, os.O_APPEND):
            fd, written, short = os.open(mnt / str(flag), os.O_WRONLY | os.O_CREAT | flag), [0], 0
            writer = pool.submit(grow, fd)
            while not writer.done():
                short += written[0] > os.fstat(fd).st_size
            writer.result()
            os.close(fd)
            assert short == 0, short


def test_reading_from_the_cache_shows_its_access_time_at_once():
    def access_time(path):
        return subprocess.check_output(['stat', '-c', '%.9X', path])  # asks for that alone

    with mounts('-o', 'relatime') as (mnt, _):
        for name in range(10):
            path = mnt / str(name)
            write(path)
            made = access_time(path)
            path.read_bytes()
            assert access_time(path) > made, name
