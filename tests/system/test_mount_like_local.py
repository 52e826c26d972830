# SPDX-License-Identifier: BSD-2-Clause-Patent
"""What programs expect of a local file system: one inode for a file, ordered times, security attributes and mount options."""
import ctypes, errno, os, pathlib, select, shutil, struct, subprocess, threading
import pytest
import cluster
from cluster import wait_until
from configurations import System

IN_MODIFY, IN_ALL_EVENTS, MNT_DETACH = 0x2, 0xfff, 2
NET_RAW = struct.pack('<5I', 0x02000001, 1 << 13, 0, 0, 0)
libc = ctypes.CDLL(None, use_errno=True)


@pytest.fixture(scope='module')
def c():
    with System() as c:
        c.up().pool()
        c.cont()
        yield c


@pytest.fixture(scope='module')
def mounts(c):
    with c.mounted(default=[], no_leases=['-o', 'dirsync'], uncached=['--disable-caching']) as mounts:
        yield mounts


@pytest.fixture
def top(request, mounts):
    """top('default') is the directory of this test as that mount shows it."""
    (mounts['uncached'] / request.node.name).mkdir()
    return lambda mount: mounts[mount] / request.node.name


def errno_of(call, *args):
    try:
        call(*args)
    except OSError as e:
        return e.errno
    return 0


def append(path, text):
    with open(path, 'a') as f:
        f.write(text)


def watch(path, mask):
    fd = libc.inotify_init()
    assert libc.inotify_add_watch(fd, bytes(path), mask) >= 0
    return fd


def take_events(fd):
    return os.read(fd, 65536) if select.select([fd], [], [], 0)[0] else b''


def look_up_again(path):
    """The kernel does not trust its cached name for an exclusive create."""
    assert errno_of(os.open, path, os.O_CREAT | os.O_EXCL) == errno.EEXIST


def options_of(mnt):
    return next(line.split()[3].split(',') for line in pathlib.Path('/proc/mounts').read_text().splitlines() if f' {mnt} ' in line)


# ---- inodes and times ----

@pytest.mark.parametrize('mount', ['default', 'no_leases'])
def test_a_file_keeps_its_inode_after_appends(mounts, top, mount):
    path = top(mount) / 'log'
    path.touch()
    held, of_file, of_root = os.open(path, os.O_PATH), watch(path, IN_MODIFY), watch(mounts[mount], IN_ALL_EVENTS)
    for _ in range(3):
        append(path, 'line\n')
        assert take_events(of_file)
        look_up_again(path)
        assert os.readlink(f'/proc/self/fd/{held}') == str(path)
    assert os.fstat(held).st_mtime_ns == os.stat(top('uncached') / 'log').st_mtime_ns
    assert take_events(of_root) == b'', 'dfuse updates the kernel without events in the root'
    for fd in (held, of_file, of_root):
        os.close(fd)


@pytest.mark.skipif(cluster.kernel_version() < (6, 13), reason="the kernel's clock for files cannot be advanced")
@pytest.mark.parametrize('mount', ['default', 'no_leases'])
def test_what_is_written_later_is_not_older(top, mount):
    source, target = top(mount) / 'source', top(mount) / 'target'
    target.touch()
    with open(target, 'r+b', buffering=0) as cached:
        for change in [lambda: append(source, 'line\n'), source.unlink, source.touch, source.unlink, source.mkdir, source.rmdir] * 5:
            change()
            cached.write(b'made')
            assert os.fstat(cached.fileno()).st_mtime_ns >= os.stat(source if source.exists() else source.parent).st_mtime_ns


def test_a_reader_sees_a_time_that_another_client_sets(top):
    (top('uncached') / 'f').write_text('text')
    with open(top('default') / 'f') as f:
        os.utime(top('uncached') / 'f', (5, 6))
        wait_until('the time is seen', lambda: os.fstat(f.fileno()).st_mtime == 6)


# ---- files that another client shortens ----

def test_a_file_with_an_idle_writer_becomes_shorter(top):
    (top('uncached') / 'f').write_bytes(b'o' * 10000)
    with open(top('default') / 'f', 'r+b', buffering=0) as idle:
        idle.write(b'ours')
        os.fsync(idle.fileno())
        (top('uncached') / 'f').write_bytes(b'new')
        wait_until('the size is seen', lambda: os.fstat(idle.fileno()).st_size == 3)
        os.pwrite(idle.fileno(), b'er', 3)
    assert (top('uncached') / 'f').read_bytes() == b'newer'


def test_learning_of_a_shorter_file_loses_no_cached_write(top):
    """Each write comes after the other client's truncate has ended, and races with the open that makes dfuse tell the kernel."""
    here, there = top('default') / 'f', top('uncached') / 'f'
    there.touch()
    with open(here, 'r+b', buffering=0) as writer:
        for round in range(100):
            os.pwrite(writer.fileno(), bytes(20000), 0)
            os.fsync(writer.fileno())
            os.truncate(there, 3)
            opener = threading.Thread(target=lambda: open(here).close())
            opener.start()
            for _ in range(round * 3):
                os.sched_yield()
            os.pwrite(writer.fileno(), b'kept', 10000)
            opener.join()
            os.fsync(writer.fileno())
            assert there.read_bytes()[10000:10004] == b'kept', round


def test_a_mount_that_left_its_first_path_shows_new_sizes(c, top):
    first, bound = c.mount('tank', 'home', name='first'), c.dir / 'with space'
    bound.mkdir(exist_ok=True)
    c.run('mount', '--bind', first / top('uncached').name, bound, check=True)
    c.umount(first)
    try:
        (top('uncached') / 'f').write_bytes(b'o' * 10000)
        with open(bound / 'f', 'rb') as reader:
            (top('uncached') / 'f').write_bytes(b'new')
            wait_until('the size is seen', lambda: os.fstat(reader.fileno()).st_size == 3)
    finally:
        c.run('umount', bound)


# ---- holes ----

@pytest.mark.parametrize('grow', [os.ftruncate, lambda fd, size: os.posix_fallocate(fd, 0, size)], ids=['truncate', 'allocate'])
def test_a_file_that_was_only_made_longer_has_no_data(top, grow):
    size = 4 << 20
    with open(top('default') / 'f', 'w+b', buffering=0) as f:
        grow(f.fileno(), size)
        assert errno_of(os.lseek, f.fileno(), 0, os.SEEK_DATA) == errno.ENXIO
        assert os.lseek(f.fileno(), size - 1, os.SEEK_HOLE) == size - 1
    with open(top('uncached') / 'f', 'r+b', buffering=0) as f:
        os.pwrite(f.fileno(), b'x', size - 1)
        assert os.lseek(f.fileno(), 0, os.SEEK_DATA) == size - 1


# ---- security attributes ----

def test_security_attributes_are_stored(top):
    (top('default') / 'f').touch()
    (top('default') / 'd').mkdir()
    (top('default') / 'l').symlink_to('f')
    for name in 'fdl':
        assert errno_of(lambda: os.getxattr(top('default') / name, 'security.NTACL', follow_symlinks=False)) == errno.ENODATA
        os.setxattr(top('default') / name, 'security.NTACL', name.encode(), follow_symlinks=False)
        os.rename(top('default') / name, top('default') / f'{name}2')
        for mount in ('default', 'no_leases'):
            assert os.getxattr(top(mount) / f'{name}2', 'security.NTACL', follow_symlinks=False) == name.encode()
        os.removexattr(top('no_leases') / f'{name}2', 'security.NTACL', follow_symlinks=False)
        assert os.listxattr(top('default') / f'{name}2', follow_symlinks=False) == []


def test_a_missing_security_attribute_needs_no_engine(c, top):
    (top('uncached') / 'f').touch()
    with open(top('uncached') / 'f') as f, c.engines_stopped():
        assert errno_of(os.getxattr, f.fileno(), 'security.selinux') == errno.ENODATA


@pytest.mark.parametrize('mount, mode', [('default', 'r+'), ('default', 'a'), ('default', 'w'), ('uncached', 'r+')])
def test_a_write_removes_file_capabilities(top, mount, mode):
    path = top(mount) / 'program'
    path.write_text('old')
    for _ in range(2):
        os.setxattr(path, 'security.capability', NET_RAW)
        assert os.getxattr(top('uncached') / 'program', 'security.capability') == NET_RAW
        with open(path, mode) as f:
            f.write('new')
        assert errno_of(os.getxattr, top('uncached') / 'program', 'security.capability') == errno.ENODATA


# ---- overlayfs ----

def test_a_mount_holds_the_upper_layer_of_an_overlay(c, top):
    script = """
        mkdir -p lower/dir upper work merged
        for name in moved linked removed changed dir/inner; do echo old > lower/$name; done
        mount -t overlay none -o lowerdir=lower,upperdir=upper,workdir=work merged
        cd merged
        ln linked second; mv linked changed; mv moved new; rm -r removed dir; mkdir dir; echo more >> new
        find . -type f | sort | xargs cat; ls -A . dir"""
    shown = c.run('unshare', '--mount', f'--wd={top("default")}', 'sh', '-ec', script, check=True).out.split()
    assert shown == ['old', 'old', 'more', 'old', '.:', 'changed', 'dir', 'new', 'second', 'dir:']
    for name in ('moved', 'linked', 'removed'):
        whiteout = top('uncached') / 'upper' / name
        assert whiteout.is_char_device() and whiteout.stat().st_rdev == 0 and os.listxattr(whiteout) == []


# ---- mounting ----

@pytest.mark.parametrize('options, user', [('suid', '4711'), ('dev,suid,allow_suid', '4711'), ('dev,suid', '0')])
def test_set_user_id_programs_work_only_if_asked_for(c, top, options, user):
    """mount.fuse3 passes "dev,suid" although nobody asked."""
    mnt = c.mount('tank', 'home', '-o', f'multi_user,{options}')
    program = shutil.copy('/usr/bin/id', mnt / top('uncached').name)
    os.chown(program, 4711, -1)
    os.chmod(program, 0o4755)
    assert c.run(program, '-u').out.strip() == user
    c.umount(mnt)


def test_the_option_nosymfollow(c, top):
    with c.mounted(no_links=['--disable-caching', '-o', 'nosymfollow']) as mounts:
        dir = mounts['no_links'] / top('uncached').name
        (dir / 'f').write_text('text')
        (dir / 'l').symlink_to('f')
        error = errno_of((dir / 'l').read_text)
    assert error == errno.ELOOP


def test_options_for_access_times(c, mounts, top):
    assert 'noatime' in options_of(mounts['default'])
    mnt = c.mount('tank', 'home', '--disable-caching', '-o', 'nosymfollow,strictatime,lazytime,acl')
    dir = mnt / top('uncached').name
    (dir / 'f').write_text('text')
    times = [((dir / 'f').read_text(), os.stat(top('uncached') / 'f').st_atime_ns)[1] for _ in range(3)]
    assert times[0] < times[1] < times[2]
    c.umount(mnt)


def test_a_read_only_mount_stays_so_after_a_remount(c):
    mnt = c.mount('tank', 'home', '--read-only')
    c.run('mount', '-i', '-o', 'remount,rw', mnt, check=True)
    assert errno_of((mnt / 'new').mkdir) == errno.EROFS
    c.umount(mnt)


def test_mounting_a_named_line_of_fstab_again_changes_nothing(c):
    mnt = c.mount('tank', 'home', '-o', 'fsname=tank/home')
    again = c.run('dfuse', mnt, '-o', 'pool=tank,container=home,fsname=tank/home', check=True)
    assert 'already' in again.err and pathlib.Path('/proc/mounts').read_text().count(f' {mnt} ') == 1
    assert c.run('dfuse', mnt, '-o', 'pool=tank,container=home,fsname=other').rc == 1
    c.umount(mnt)


def test_the_mount_point_can_be_a_mounted_descriptor(c, top):
    point = c.dir / 'descriptor'
    point.mkdir(exist_ok=True)
    assert 'not an open /dev/fuse' in c.run('dfuse', '/dev/fd/0', 'tank', 'home').err
    device = os.open('/dev/fuse', os.O_RDWR)
    assert libc.mount(b'dfuse', bytes(point), b'fuse', 0, b'fd=%d,rootmode=40000,user_id=0,group_id=0' % device) == 0
    dfuse = subprocess.Popen(['dfuse', '-f', f'/dev/fd/{device}', 'tank', 'home'], pass_fds=[device], env=c.env)
    os.close(device)
    try:
        (point / top('uncached').name / 'f').write_text('text')
    finally:
        libc.umount2(bytes(point), MNT_DETACH)
    assert dfuse.wait(60) == 0
    assert (top('uncached') / 'f').read_text() == 'text'
