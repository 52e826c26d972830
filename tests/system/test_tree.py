# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Several mounts and libdfs share one tree. SEED, ROUNDS and CALLS make the random tests longer (make soak)."""
import contextlib, ctypes, os, pathlib, struct, sys
import pytest
from configurations import System
from defects import run_tree_oracle

SEED, ROUNDS = os.environ.get('SEED', '1'), int(os.environ.get('ROUNDS', '2'))


@pytest.fixture(scope='module')
def c():
    with System(disk='1200MiB') as c:
        c.up()
        c.pool('tank', '600MB', '--tier-ratio', '30')  # with less metadata space there are no leases
        c.cont()
        yield c


@pytest.fixture(scope='module')
def mounts(c):
    with c.mounted(one=[], two=[], uncached=['--disable-caching'], no_leases=['--disable-caching', '-o', 'dirsync']) as mounts:
        yield mounts


@pytest.fixture
def top(request, mounts):
    """top('two') is the directory of this test as that mount shows it."""
    (mounts['no_leases'] / request.node.name).mkdir()
    return lambda mount: mounts[mount] / request.node.name


@pytest.fixture
def opened():
    with contextlib.ExitStack() as stack:
        def open_until_the_end(path, flags=os.O_RDONLY):
            fd = os.open(path, flags, 0o644)
            stack.callback(os.close, fd)
            return fd
        yield open_until_the_end


# ---- random calls ----

def oracle(c, mode, call_nr, *paths, **options):
    """Returns the kinds of calls that have succeeded."""
    r = run_tree_oracle(c, mode, SEED, ROUNDS, os.environ.get('CALLS', call_nr), 'home', paths, **options)
    assert r.rc == 0, r.err
    return set(r.out.split())


@pytest.mark.parametrize('names', [('one', 'two'), ('uncached', 'no_leases')], ids=['cached', 'uncached'])
def test_calls_in_turn_give_the_results_of_a_local_directory(c, mounts, names):
    assert oracle(c, 'sequential', '400', *(mounts[name] for name in names)) >= {
        'mkdir', 'open_dir', 'open_file', 'rename', 'link', 'remove', 'list', 'describe', 'read', 'write', 'chmod', 'truncate'}


@pytest.mark.quick
def test_a_short_run_of_the_oracle(c):
    with c.mounted(first=[], second=[]) as mounts:
        assert oracle(c, 'sequential', '100', *mounts.values()) >= {'mkdir', 'open_file', 'rename', 'remove'}


@pytest.mark.skipif(pathlib.Path('/proc/self/uid_map').read_text().split()[2] == '1', reason='needs root')
def test_calls_of_several_users_with_locks_mappings_and_busy_neighbours(c):
    with c.mounted(**{f'host{nr}': ['--multi-user'] for nr in range(3)}) as mounts:
        assert oracle(c, 'shared', '150', *mounts.values()) >= {'save', 'flock', 'lock_range', 'swap_mapped', 'chown', 'rename'}


def test_a_single_mount_gives_the_results_of_a_local_directory(c, mounts):
    assert oracle(c, 'alone', '200', mounts['one'], avoid=()) >= {'mkdir', 'open_file', 'rename', 'remove', 'list', 'read', 'write'}


def test_concurrent_calls_lose_no_file(c, mounts):
    assert oracle(c, 'concurrent', '80', mounts['one'], mounts['two'], mounts['no_leases']) >= {'mkdir', 'open_dir', 'store', 'rename'}


# ---- renames by another mount ----

@pytest.mark.parametrize('mount', ['one', 'uncached'])
def test_a_log_is_rotated_while_it_is_open(top, opened, mount):
    fd = opened(top(mount) / 'log', os.O_CREAT | os.O_RDWR)
    os.write(fd, b'first\n')
    os.fsync(fd)
    os.rename(top('two') / 'log', top('two') / 'log.1')
    (top('two') / 'log').write_text('new log')
    os.truncate(top(mount) / 'log', 3)
    os.write(fd, b'second\n')
    os.fsync(fd)
    os.fchmod(fd, 0o600)
    os.ftruncate(fd, 9)
    assert (top(mount) / 'log').read_text() == 'new'
    assert (top('no_leases') / 'log.1').read_text() == 'first\nsec'
    assert [os.stat(top('no_leases') / name).st_mode & 0o777 for name in ('log.1', 'log')] == [0o600, 0o644]


@pytest.mark.parametrize('mount', ['one', 'uncached'])
def test_a_working_directory_is_moved(top, opened, mount):
    for name in ('out', 'old'):
        (top('two') / name).mkdir()
    cwd = opened(top(mount) / 'out')
    os.rename(top('two') / 'out', top('two') / 'old/out')
    (top('two') / 'out').mkdir()
    (top(mount) / 'out/by_path').mkdir()
    os.mkdir('by_descriptor', dir_fd=cwd)
    os.fchmod(cwd, 0o700)
    assert os.listdir(cwd) == os.listdir(top('no_leases') / 'old/out') == ['by_descriptor']
    assert os.listdir(top('no_leases') / 'out') == ['by_path']


def test_a_directory_that_was_made_anew_is_found(top):
    (top('one') / 'out').mkdir()
    os.listdir(top('two') / 'out')
    (top('one') / 'out').rmdir()
    (top('one') / 'out').mkdir()
    (top('one') / 'out/result').write_text('done')
    assert (top('two') / 'out/result').read_text() == 'done'


@pytest.mark.parametrize('call', [lambda path: os.chmod(path, 0o600), os.utime, lambda path: os.truncate(path, 1),
                                  lambda path: os.setxattr(path, 'user.a', b'1'), lambda path: os.link(path, f'{path}.2')],
                         ids=['chmod', 'utime', 'truncate', 'setxattr', 'link'])
def test_a_name_that_was_replaced_is_not_missing(top, call):
    for name in ('state', 'new'):
        (top('no_leases') / name).write_text('contents')
    os.stat(top('two') / 'state')
    before = os.stat(top('no_leases') / 'new')
    os.rename(top('no_leases') / 'new', top('no_leases') / 'state')
    call(top('two') / 'state')
    assert os.stat(top('two') / 'state').st_ino == before.st_ino


# ---- files without a name ----

def free_orphans(c):
    c.daos('fs', 'check', 'tank', 'home', '--flags', 'remove', check=True)


@pytest.mark.parametrize('remover', ['one', 'no_leases'])
def test_an_open_file_outlives_its_replacement_on_another_mount(c, top, opened, remover):
    for name in ('old', 'new'):
        (top('no_leases') / name).write_text(name)
    os.setxattr(top('no_leases') / 'old', 'user.a', b'1')
    fd = opened(top('uncached') / 'old', os.O_RDWR)
    os.rename(top(remover) / 'new', top(remover) / 'old')
    free_orphans(c)
    os.pwrite(fd, b'er', 3)
    os.fchmod(fd, 0o600)
    st = os.fstat(fd)
    assert (os.pread(fd, 9, 0), st.st_nlink, st.st_mode & 0o777, os.getxattr(fd, 'user.a')) == (b'older', 0, 0o600, b'1')
    assert (top('uncached') / 'old').read_bytes() == b'new'


def test_a_read_only_mount_keeps_a_removed_file_and_shows_no_link(c, top):
    """Programs that remove their lock file test its link count once they have the lock."""
    (top('no_leases') / 'f').write_bytes(old := b'o' * (2 << 20))
    with c.mounted(reader=['--read-only']) as mounts, open(mounts['reader'] / top('one').name / 'f', 'rb') as file:
        (top('one') / 'f').unlink()
        assert os.fstat(file.fileno()).st_nlink == 0
        free_orphans(c)
        assert file.read() == old


def test_the_remover_keeps_its_open_file_when_another_mount_closes_it(c, top, opened):
    (top('no_leases') / 'f').write_bytes(b'old')
    with open(top('uncached') / 'f'):
        fd = opened(top('one') / 'f', os.O_RDWR | os.O_DIRECT)
        (top('one') / 'f').unlink()
        free_orphans(c)
    free_orphans(c)
    assert os.pread(fd, 9, 0) == b'old'


@pytest.mark.parametrize('mount', ['one', 'no_leases'])
def test_an_open_file_keeps_its_attributes_without_a_name(top, opened, mount):
    fds = [opened(top(mount) / name, os.O_CREAT | os.O_RDWR) for name in ('removed', 'replaced')]
    for fd in fds:
        os.setxattr(fd, 'user.sum', b'1234')
    os.unlink(top(mount) / 'removed')
    (top(mount) / 'new').touch()
    os.rename(top(mount) / 'new', top(mount) / 'replaced')
    assert [(os.listxattr(fd), os.getxattr(fd, 'user.sum')) for fd in fds] == [(['user.sum'], b'1234')] * 2


def test_a_removed_working_directory_is_empty(c, top):
    (top('one') / 'cwd').mkdir()
    code = 'import os, sys; os.chdir(sys.argv[1]); os.rmdir(sys.argv[1]); print(os.listdir("."))'
    assert c.run(sys.executable, '-c', code, top('one') / 'cwd', check=True).out == '[]\n'


# ---- listings ----

def read_piece(path, offset):
    """Lists as an NFS server does, with a new descriptor. Returns (name, offset of the next name) pairs."""
    buffer, fd = ctypes.create_string_buffer(1024), os.open(path, os.O_RDONLY)
    os.lseek(fd, offset, os.SEEK_SET)
    size, at, names = ctypes.CDLL(None).getdents64(fd, buffer, len(buffer)), 0, []
    os.close(fd)
    while at < size:
        _, offset, length = struct.unpack_from('QqH', buffer, at)
        names.append((buffer[at + 19:at + length].split(b'\0')[0].decode(), offset))
        at += length
    return names


def test_offsets_hold_across_descriptors_mounts_and_removals(top):
    names = [f'file{i}' for i in range(150)]
    for name in names:
        (top('one') / name).touch()
    assert read_piece(top('one'), 0) == read_piece(top('two'), 0)
    listed, offset = [], 0
    while piece := read_piece(top('two' if len(listed) % 3 else 'one'), offset):
        listed += [name for name, _ in piece]
        offset = piece[-1][1]
        for name in {name for name, _ in piece} - {'.', '..'}:
            os.unlink(top('one') / name)
    assert sorted(listed) == sorted(['.', '..', *names])
