# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Mounts with read leases: what they need not ask for, and that they see all changes of other clients, also after failures.
SEED, ROUNDS and CALLS make the random tests longer."""
import collections, concurrent.futures, contextlib, csv, errno, fcntl, os, pathlib, re, signal, struct, subprocess, sys, threading
import pytest
import cluster
from cluster import Cluster, daemon_of, wait_until
from defects import run_tree_oracle
from s3_http import Connection
from test_s3 import Gateway

SEED, ROUNDS, CALLS = os.environ.get('SEED', '1'), int(os.environ.get('ROUNDS', '2')), os.environ.get('CALLS', '300')


def leased(c, name, *options, cont='home', env=None):
    return c.mount('tank', cont, *options, name=name, env=env)


def plain(c, name='plain'):
    return c.mount('tank', 'home', '--disable-caching', name=name)


@cluster.shared
def system():
    c = Cluster(disk='1200MiB').up()
    c.pool('tank', '600MB', '--tier-ratio', '30')  # with less metadata space there are no write leases
    c.cont()
    c.one, c.two, c.plain = leased(c, 'one'), leased(c, 'two'), plain(c)
    return c


@contextlib.contextmanager
def mounted(c, mount):
    try:
        yield mount
    finally:
        c.umount(mount)


def tree_make(top, file_nr=3):
    for dir in (top, top / 'dir', top / 'dir/sub'):
        dir.mkdir()
        for i in range(file_nr):
            (dir / f'file{i}').write_bytes(bytes([i]) * 300 * i)
    (top / 'symlink').symlink_to('dir/file1')
    os.link(top / 'file1', top / 'dir/hard_link')


def tree_read(top):
    """Uses each kind of cache, as tar(1) or a compiler would. Returns all that it has seen."""
    found = {'missing': (top / 'missing').exists()}
    for name in os.listdir(top):
        path, st = top / name, (top / name).lstat()
        content = os.readlink(path) if path.is_symlink() else tree_read(path) if path.is_dir() else path.read_bytes()
        found[name] = st.st_mode, st.st_nlink, st.st_size, st.st_mtime_ns, content
    return found


# ---- requests ----

def requests(c, mount):
    """Counts the requests for objects that the engines have served, and those of the kernel. Renewals count as neither."""
    counts = collections.Counter(c.daos('-j', 'fs', 'query', mount, check=True).json['response']['statistics'])
    for i in (i for i in range(c.engines) if f'server{i}' in c.procs):
        out = c.run('daos_metrics', '-C', '--socket_dir', c.dir / f'socket{i}', '--path', 'pool', check=True).out
        counts['engines'] += sum(int(row[1]) for row in csv.reader(out.splitlines()) if re.search(r'/ops/\w+/', row[0]))
    return counts


def cost_of(c, mount, function):
    """Returns the requests that the function causes. Counting runs other programs on the mount, which is subtracted."""
    requests(c, mount)
    first, second = requests(c, mount), requests(c, mount)
    function()
    return (requests(c, mount) - second) - (second - first)


def await_cached(c, mount, top):
    wait_until('reading the tree needs no engine', lambda: cost_of(c, mount, lambda: tree_read(top))['engines'] == 0)


def second_reading_cost(c, name, options, is_enough):
    with mounted(c, c.mount('tank', 'home', *options, name='reader')) as mount:
        seen = []
        first, second = (cost_of(c, mount, lambda: seen.append(tree_read(mount / name))) for _ in range(2))
    assert seen == [tree_read(c.plain / name)] * 2
    assert first['engines'] > 100, first
    assert is_enough(second), second


@pytest.fixture
def large_tree():
    c = system()
    if not (c.plain / 'large').exists():
        tree_make(c.plain / 'large', 60)
    return c


@pytest.mark.parametrize('options', ['ro', 'defaults', 'no_read_leases', 'export'])
def test_a_second_reading_sends_no_request(large_tree, options):
    second_reading_cost(large_tree, 'large', ['-o', options], lambda cost: not any(cost[kind] for kind in ('engines', 'read', 'readlink')))


def test_a_second_archive_sends_no_request(large_tree):
    c = large_tree
    with mounted(c, leased(c, 'reader')) as mount:
        _, cost = (cost_of(c, mount, lambda: c.run('tar', '-C', mount, '-cf', c.dir / 'tar', 'large', check=True)) for _ in range(2))
    assert not any(cost[kind] for kind in ('engines', 'read', 'readlink')), cost


def test_an_open_directory_lists_a_new_name_although_its_time_is_the_same():
    c = system()
    (c.plain / 'same_time').mkdir()
    os.utime(c.plain / 'same_time', (1, 2))
    fd = os.open(c.one / 'same_time', os.O_RDONLY)
    for nr in range(3):
        assert len(os.listdir(fd)) == len(os.listdir(c.one / 'same_time')) == nr
        (c.plain / f'same_time/{nr}').touch()
        os.utime(c.plain / 'same_time', (1, 2))
    os.close(fd)


@pytest.mark.skipif(cluster.kernel_version() < (6, 9), reason='the kernel cannot repeat requests')
def test_a_supervised_mount_answers_from_its_memory(large_tree):
    second_reading_cost(large_tree, 'large', ['-o', 'read_leases,supervise'], lambda cost: cost['engines'] == cost['read'] == 0)


def test_a_snapshot_is_cached_without_leases(large_tree):
    """The root of a snapshot is cached for a second only."""
    large_tree.daos('cont', 'create-snap', 'tank', 'home', '--snap', 'then', check=True)
    second_reading_cost(large_tree, 'large', ['--snap', 'then'], lambda cost: cost['getattr'] <= 2 and not any(
        cost[kind] for kind in ('engines', 'lookup', 'read', 'readlink', 'readdir', 'readdirplus')))
    large_tree.daos('cont', 'destroy-snap', 'tank', 'home', '--snap', 'then', check=True)


def is_met_on_a_new_mount(c, function, is_enough):
    with mounted(c, leased(c, 'cold')) as mount:
        cost = cost_of(c, mount, lambda: function(mount))
    assert is_enough(cost), cost


def test_a_cold_recursive_listing_takes_a_request_for_100_names_and_two_for_a_directory():
    c, file_nrs = system(), {'top': 0, 'top/a': 30, 'top/a/large': 1300, 'top/b': 150, 'top/b/empty': 0, 'top/c': 5}
    for dir, file_nr in file_nrs.items():
        (c.two / dir).mkdir()
        for i in range(file_nr):
            (c.two / dir / f'file{i}.c').write_bytes(b'x' * (i % 50))
    expected = c.run('ls', '-lR', '--full-time', c.plain / 'top', check=True).out.replace(str(c.plain), '')
    request_nr_max = sum(file_nrs.values()) // 100 + 2 * len(file_nrs)

    def listing(mount):
        assert c.run('ls', '-lR', '--full-time', mount / 'top', check=True).out.replace(str(mount), '') == expected

    is_met_on_a_new_mount(c, listing, lambda cost: len(file_nrs) <= cost['engines'] <= request_nr_max)
    is_met_on_a_new_mount(c, lambda mount: [listing(mount) for _ in range(2)], lambda cost: cost['engines'] <= request_nr_max)


def test_small_contents_come_with_open_and_ahead_of_it(large_tree):
    def read(mount, nr):
        files = [entry.path for entry in os.scandir(mount / 'large/dir/sub') if entry.stat().st_size > 0]
        for path in files[:nr]:
            number = int(path.rpartition('file')[2])
            assert pathlib.Path(path).read_bytes() == bytes([number]) * 300 * number

    def read_in_order(mount):
        before = requests(large_tree, mount)['engines']
        read(mount, 2)
        wait_until('the next files are fetched', lambda: requests(large_tree, mount)['engines'] >= before + 18)

    is_met_on_a_new_mount(large_tree, lambda mount: read(mount, 1), lambda cost: cost['read'] == 0 and cost['engines'] < 18)
    is_met_on_a_new_mount(large_tree, lambda mount: read(mount, 60), lambda cost: cost['read'] == 0)
    is_met_on_a_new_mount(large_tree, read_in_order, lambda cost: cost['engines'] < 40)


def test_the_cached_files_have_a_limit(large_tree):
    c = large_tree
    with mounted(c, leased(c, 'limited', '-o', 'max_inodes=100')) as mount, open(mount / 'large/dir/sub/file1', 'rb') as file:
        assert tree_read(mount / 'large') == tree_read(c.two / 'large')
        wait_until('the kernel has forgotten files', lambda: c.daos('-j', 'fs', 'query', mount).json['response']['inodes'] <= 100)
        assert os.readlink(f'/proc/self/fd/{file.fileno()}') == file.name and file.read() == b'\1' * 300
    assert 'must be a number from 100' in c.run('dfuse', '-o', 'max_inodes=1k', c.dir, 'tank', 'home').err


# ---- changes by other clients ----

def overwrite(path, data, mode='r+b'):
    with open(path, mode) as f:
        f.write(data)


def replace(path):
    path.with_name('new').write_text('replaced')
    path.with_name('new').rename(path)


CHANGES = {
    'create': lambda top: (top / 'dir/missing').write_text('new'),
    'overwrite': lambda top: overwrite(top / 'file2', b'other'),
    'append': lambda top: overwrite(top / 'file2', b'more', 'ab'),
    'write far': lambda top: os.truncate(top / 'dir/file2', 3 << 20) or overwrite(top / 'dir/file2', b'end', 'ab'),
    'truncate': lambda top: os.truncate(top / 'dir/file2', 5),
    'write a hard link': lambda top: overwrite(top / 'file1', b'linked', 'ab'),
    'chmod a hard link': lambda top: (top / 'file1').chmod(0o600),
    'chmod a directory': lambda top: (top / 'dir/sub').chmod(0o700),
    'utime': lambda top: os.utime(top / 'dir/sub/file1', (1, 2)),
    'link': lambda top: os.link(top / 'dir/sub/file2', top / 'missing'),
    'replace': lambda top: replace(top / 'dir/file1'),
    'unlink': lambda top: (top / 'dir/hard_link').unlink(),
    'symlink': lambda top: (top / 'symlink').unlink() or (top / 'symlink').symlink_to('elsewhere'),
    'mkdir': lambda top: (top / 'dir/sub/missing').mkdir(),
    'move a directory': lambda top: (top / 'dir/sub').rename(top / 'moved'),
    'rmdir': lambda top: (top / 'moved/missing').rmdir(),
}


def check_changes(c, reader, writer, name, changes=CHANGES):
    """The reader looks first after each change, so that no other client's request helps it."""
    for change in changes:
        tree_read(reader / name)
        CHANGES[change](writer / name)
        assert tree_read(reader / name) == tree_read(c.plain / name), change


@pytest.mark.parametrize('writer', ['plain', 'two'])
def test_each_kind_of_change_is_seen_at_once(writer):
    c = system()
    tree_make(c.plain / writer)
    check_changes(c, c.one, getattr(c, writer), writer)


@pytest.mark.parametrize('option', ['--read-only', '--supervise', '--export', '-ono_read_leases'])
def test_other_kinds_of_mounts_see_changes_too(option):
    c, name = system(), option.strip('-')
    tree_make(c.plain / name)
    with mounted(c, leased(c, name, option)) as reader:
        check_changes(c, reader, c.plain, name)
        with open(reader / name / 'file2', 'rb', buffering=0) as f:
            for data in (b'long' * 3000, b'short', b'equal'):
                (c.plain / name / 'file2').write_bytes(data)
                assert os.pread(f.fileno(), 20000, 0) == data and os.fstat(f.fileno()).st_size == len(data)


def test_a_whole_pool_with_cache_times_caches_and_sees_changes():
    c = system()
    c.cont('tank', 'times')
    c.daos('cont', 'set-attr', 'tank', 'times', 'dfuse-attr-time:1h,dfuse-dentry-time:1h,dfuse-ndentry-time:1h', check=True)
    (pool := c.dir / 'whole_pool').mkdir()
    c.run('dfuse', '--pool', 'tank', pool, check=True)
    c.mounts.append(pool)
    with mounted(c, pool), mounted(c, leased(c, 'writer', '--disable-caching', cont='times')) as writer:
        tree_make(writer / 'top')
        await_cached(c, pool / 'times', pool / 'times/top')
        for change in CHANGES.values():
            change(writer / 'top')
            assert tree_read(pool / 'times/top') == tree_read(writer / 'top')


def test_the_tail_of_a_progressive_file_is_recalled():
    """After the first write beyond the first chunk, further ones change only the file's second object."""
    c = system()
    c.cont('tank', 'progressive')
    with mounted(c, leased(c, 'reader', cont='progressive')) as reader, mounted(c, leased(c, 'writer', cont='progressive')) as writer:
        data = b''
        for piece in (b'head', bytes(5 << 20), b'tail', b'more'):
            overwrite(writer / 'file', piece, 'ab')
            data += piece
            assert os.listdir(reader) == ['file'] and (reader / 'file').stat().st_size == len(data)
            assert (reader / 'file').read_bytes() == data


def test_a_file_that_this_mount_has_spread_is_recalled():
    """The targets of the tail have served no read of the small file, so they have granted no lease for it."""
    c = system()
    (c.plain / 'spread').write_bytes(b'head')
    with open(c.one / 'spread', 'r+b', buffering=0) as mine, open(c.plain / 'spread', 'r+b', buffering=0) as theirs:
        os.pwrite(mine.fileno(), b'mine', 1 << 20)
        os.fsync(mine.fileno())
        for chunk in range(2, 10):
            os.pwrite(theirs.fileno(), b'theirs', chunk << 20)
            assert os.fstat(mine.fileno()).st_size == (chunk << 20) + 6


@pytest.mark.parametrize('writer', ['plain', 'reader'])
def test_a_listing_in_progress_shows_later_changes(writer):
    """dfuse reads more names and sizes than the kernel has asked for, and keeps the rest for the next requests."""
    c, name = system(), f'listed_{writer}'
    (c.two / name).mkdir()
    for i in range(500):
        (c.two / name / str(i)).write_bytes(b'old')
    order = os.listdir(c.plain / name)
    with mounted(c, leased(c, 'reader')) as reader, os.scandir(reader / name) as entries:
        next(entries)
        overwrite((reader if writer == 'reader' else c.plain) / name / order[-1], b' and new', 'ab')
        assert {entry.name: entry.stat().st_size for entry in entries if entry.stat().st_size != 3} == {order[-1]: 11}


def test_prefetched_contents_are_recalled():
    c = system()
    (c.plain / 'ahead').mkdir()
    for i in range(8):
        (c.plain / f'ahead/{i}').write_bytes(b'old')
    order = os.listdir(c.one / 'ahead')
    assert [(c.one / 'ahead' / name).read_bytes() for name in order[:3]] == [b'old'] * 3
    for name, data in zip(order[3:], (b'new', b'n', b'longer', b'')):
        (c.plain / 'ahead' / name).write_bytes(data)
        assert (c.one / 'ahead' / name).read_bytes() == data


@pytest.mark.parametrize('mine', [b'', b'mine', b'mine!!'])
@pytest.mark.parametrize('then', [lambda fd: None, lambda fd: os.fchmod(fd, 0o600), lambda fd: os.pwrite(fd, b't', 0)])
def test_a_removed_file_keeps_what_another_client_wrote(mine, then):
    c = system()
    (c.plain / 'removed').write_bytes(mine)
    with open(c.one / 'removed', 'r+b', buffering=0) as f:
        assert f.read() == mine
        overwrite(c.plain / 'removed', b'theirs')
        (c.one / 'removed').unlink()
        then(f.fileno())
        assert os.pread(f.fileno(), 100, 0) == b'theirs'


def test_the_attributes_of_the_root_are_recalled():
    c = system()
    for mode in (0o775, 0o755):
        c.one.stat()
        c.plain.chmod(mode)
        assert c.one.stat().st_mode & 0o777 == mode


def test_what_was_made_under_a_write_lease_is_recalled():
    """The engines have never served these empty objects to the mount, so they cannot know that it has them cached."""
    c = system()
    (c.plain / 'made').mkdir()
    (c.one / 'made/dir').mkdir()
    (c.one / 'made/dir/file').touch()
    assert (c.one / 'made/dir/file').read_bytes() == b'' and not (c.one / 'made/dir/other').exists()
    overwrite(c.plain / 'made/dir/file', b'filled')
    (c.plain / 'made/dir/other').touch()
    assert (c.one / 'made/dir/file').read_bytes() == b'filled' and (c.one / 'made/dir/other').exists()


@pytest.mark.parametrize('leaves', [False, True])
def test_a_mapping_of_a_file_that_was_made_under_a_write_lease_is_recalled(leaves):
    """With @leaves, the file moves out of the directory while the lease lasts."""
    code = '''import mmap, os, sys
made, ours, theirs = sys.argv[1:]
fd = os.open(made, os.O_CREAT | os.O_RDWR)
os.write(fd, b'old')
memory = mmap.mmap(fd, 3, prot=mmap.PROT_READ)
assert memory[:] == b'old'
if made != ours:
    os.rename(made, ours)
    assert memory[:] == b'old'
other = os.open(theirs, os.O_WRONLY)
os.write(other, b'new')
os.fsync(other)
print(memory[:])'''
    c = system()
    c.daos('cont', 'create', 'tank', cont := f'mapped{leaves:d}', '--type', 'POSIX', check=True)
    with (mounted(c, leased(c, 'mapper', cont=cont, env={'DFS_TEST_NO_FLUSH_TIMER': '1'})) as one,
          mounted(c, leased(c, 'writer', '--disable-caching', cont=cont)) as other):
        for dir in ('made', 'moved'):
            (other / dir).mkdir()
        (one / 'made/first').touch()
        name = 'moved/file' if leaves else 'made/file'
        assert c.run(sys.executable, '-c', code, one / 'made/file', one / name, other / name, check=True).out == "b'new'\n"


def test_a_recall_leaves_mount_points_and_working_directories_alone():
    c = system()
    (c.plain / 'outer/inner').mkdir(parents=True)
    subprocess.run(['mount', '-t', 'tmpfs', 'none', c.one / 'outer/inner'], check=True)
    try:
        with contextlib.chdir(c.one / 'outer'):
            (c.plain / 'outer/new').touch()
            (c.plain / 'beside_outer').touch()
            assert (c.one / 'outer/new').exists() and os.path.ismount('inner') and os.getcwd() == str(c.one / 'outer')
    finally:
        subprocess.run(['umount', c.one / 'outer/inner'], check=True)


def test_objects_of_the_s3_gateway_are_seen_at_once():
    c = system()
    gateway = Gateway(c)
    with contextlib.closing(Connection(gateway.url, gateway.user('ann'))) as s3:
        s3.make_bucket('bucket')
        with mounted(c, leased(c, 'bucket', cont='bucket')) as mount:
            for data in (b'first', b'the second'):
                assert not (mount / 'dir' / data.hex()).exists()
                for key in ('key', data.hex()):
                    s3.must('PUT', f'/bucket/dir/{key}', data)
                    assert (mount / 'dir' / key).read_bytes() == data
            s3.must('DELETE', '/bucket/dir/key')
            assert not (mount / 'dir/key').exists() and len(os.listdir(mount / 'dir')) == 2
    c.stop(gateway.name)


def test_two_mounts_change_one_directory_at_once():
    """Each call holds the kernel's lock of the directory while it waits for a recall of that directory from the other mount."""
    c = system()
    (c.plain / 'shared').mkdir()

    def work(mine, other, prefix):
        for i in range(40):
            (mine / f'{prefix}{i}').mkdir()
            assert (other / f'{prefix}{i}').is_dir()
            (mine / f'{prefix}{i}').rmdir()

    one, two = c.one / 'shared', c.two / 'shared'
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        list(pool.map(work, (one, two), (two, one), 'ab'))
    assert os.listdir(one) == os.listdir(two) == []


@pytest.mark.parametrize('lock', [fcntl.flock, fcntl.lockf])
def test_mounts_take_turns_at_the_end_of_a_file(lock):
    """After some quick turns the engine grants no more leases for the file. Every fifth turn makes the file shorter."""
    c, name, size = system(), f'turns_{lock.__name__}', 0
    with open(c.one / name, 'w+b', buffering=0) as one, open(c.two / name, 'r+b', buffering=0) as two:
        for turn, f in enumerate([one, two] * 30):
            lock(f, fcntl.LOCK_EX)
            assert f.seek(0, os.SEEK_END) == size, turn
            size = f.truncate(size - 3) if turn % 5 == 4 else size + f.write(b'record')
            lock(f, fcntl.LOCK_UN)


def test_a_mapping_reaches_as_far_as_an_append_after_that_of_another_client():
    c = system()
    with open(c.one / 'mapped', 'w+b') as reader, open(c.one / 'mapped', 'ab', buffering=0) as appender:
        overwrite(c.plain / 'mapped', b'x' * 150000)
        appender.write(b'end')
        code = 'import mmap; print(mmap.mmap(0, 0, prot=mmap.PROT_READ)[149999:])'
        assert subprocess.run([sys.executable, '-c', code], stdin=reader, capture_output=True).stdout == b"b'xend'\n"


def meanwhile(work, *loops):
    """Calls each of the loops again and again, in threads of their own, until work() has returned."""
    done = threading.Event()

    def repeat(loop):
        while not done.is_set():
            loop()

    with concurrent.futures.ThreadPoolExecutor(len(loops)) as pool:
        repeating = [pool.submit(repeat, loop) for loop in loops]
        try:
            work()
        finally:
            done.set()
    for future in repeating:
        future.result()


@pytest.mark.parametrize('mount', ['two', 'plain'])
def test_following_a_growing_file_reads_no_zeros(mount):
    c, folder = system(), f'follow-{mount}'
    (c.plain / folder).mkdir()
    with open(c.one / folder / 'log', 'wb', buffering=0) as writer, open(getattr(c, mount) / folder / 'log', 'rb', buffering=0) as reader:
        def write():
            for i in range(200):
                writer.write(b'x' * (1 + i * 997 % 3000))
                os.fsync(writer.fileno())

        def follow():
            assert b'\0' not in reader.read(1 << 20)

        meanwhile(write, follow, lambda: (os.listdir(c.two / folder), os.stat(c.two / folder / 'log')))


def test_a_name_that_is_replaced_again_and_again_never_seems_missing():
    c = system()
    (c.plain / 'published').mkdir()
    path = c.two / 'published/file'
    path.touch()
    meanwhile(lambda: [replace(c.one / 'published/file') for _ in range(100)], path.stat, lambda: os.close(os.open(path, os.O_RDONLY)))


@pytest.mark.parametrize('writer', ['one', 'two'])
def test_a_file_that_is_replaced_again_and_again_is_always_read_whole(writer):
    c, name = system(), f'whole_{writer}/file'
    (c.one / name).parent.mkdir()
    replace(c.one / name)

    def read():
        assert (c.one / name).read_text() == 'replaced'

    meanwhile(lambda: [replace(getattr(c, writer) / name) for _ in range(150)], read, read)


def test_creating_succeeds_while_another_mount_removes_the_name():
    c = system()
    (c.plain / 'removing').mkdir()
    theirs = c.one / 'removing/file'
    meanwhile(lambda: [open(theirs, 'a').close() or theirs.unlink() for _ in range(100)],
              lambda: os.close(os.open(c.two / 'removing/file', os.O_WRONLY | os.O_CREAT | os.O_APPEND)))


def test_the_acl_of_a_hard_link_is_recalled():
    c, name = system(), 'system.posix_acl_access'
    (c.plain / 'acl').touch()
    os.link(c.plain / 'acl', c.plain / 'acl_link')
    assert name not in os.listxattr(c.one / 'acl_link')
    with pytest.raises(OSError):
        os.getxattr(c.one / 'acl_link', name)
    for rights in 7, 4, 0:
        acl = struct.pack('<I' + 'HHi' * 5, 2, 1, 7, -1, 2, rights, 0, 4, 5, -1, 16, 7, -1, 32, 0, -1)
        os.setxattr(c.plain / 'acl', name, acl)
        assert os.getxattr(c.one / 'acl_link', name) == acl


# ---- random calls ----

def oracle(c, mode, mounts, seed=SEED, round_nr=ROUNDS, call_nr=CALLS, cont='home'):
    return run_tree_oracle(c, mode, seed, round_nr, call_nr, cont, mounts)


def test_calls_in_turn_give_the_results_of_a_local_directory():
    c = system()
    r = oracle(c, 'cached', [c.one, c.two])
    assert r.rc == 0, r.err
    assert set(r.out.split()) >= {'mkdir', 'open_file', 'rename', 'remove', 'list', 'examine', 'describe', 'read', 'write', 'truncate'}


def test_concurrent_calls_lose_no_file():
    c = system()
    r = oracle(c, 'concurrent', [c.one, c.two], call_nr=os.environ.get('CALLS', 60))
    assert r.rc == 0, r.err


@pytest.mark.parametrize('bug', ['missed_recall', 'stale_kernel'])
@pytest.mark.planted
def test_the_oracle_finds_a_planted_bug(bug):
    c = system()
    c.cont('tank', bug)
    (c.dir / bug).mkdir()
    (c.dir / bug / 'dfuse').symlink_to(cluster.build.resolve() / 'tests/system/dfuse_planted')
    env = {'PATH': f'{c.dir / bug}:{os.environ["PATH"]}', 'DFUSE_PLANTED': bug}
    with mounted(c, leased(c, f'{bug}1', cont=bug, env=env)) as one, mounted(c, leased(c, f'{bug}2', cont=bug, env=env)) as two:
        r = oracle(c, 'cached', [one, two], 1, 10, 300, bug)
    assert r.rc != 0 and 'in the local directory' in r.err, r


# ---- failures ----

def state_of(pid):
    return pathlib.Path(f'/proc/{pid}/stat').read_text().rsplit(')', 1)[1].split()[0]


@pytest.mark.parametrize('option', ['--enable-caching', '--supervise'])
def test_a_stopped_mount_delays_a_writer_and_shows_nothing_old(option):
    c, name = system(), f'stopped{option}'
    tree_make(c.plain / name)
    with mounted(c, leased(c, name, option)) as mount:
        await_cached(c, mount, mount / name)
        pid = daemon_of(mount)
        if option == '--supervise':
            pid = int(pathlib.Path(f'/proc/{pid}/task/{pid}/children').read_text().split()[-1])
        path, looked = mount / name / 'dir/file1', c.dir / f'{name}.out'
        path.stat()
        with cluster.stopped(pid):
            (c.plain / name / 'dir/file1').unlink()
            with open(looked, 'w') as out:  # only the kernel can answer now, so the program must block
                stat = subprocess.Popen(['stat', path], stdout=out, stderr=out)
            wait_until('stat has ended or waits', lambda: stat.poll() is not None or state_of(stat.pid) == 'S')
        assert stat.wait() == 1, looked.read_text()
        assert tree_read(mount / name) == tree_read(c.plain / name)
        await_cached(c, mount, mount / name)


def test_a_killed_mount_delays_a_writer_and_shows_nothing_old():
    c = system()
    tree_make(c.plain / 'killed')
    with mounted(c, leased(c, 'killed')) as mount:
        await_cached(c, mount, mount / 'killed')
        (mount / 'killed/dir/file1').stat()
        os.kill(daemon_of(mount), signal.SIGKILL)
        (c.plain / 'killed/dir/file1').unlink()
        for path in (mount, mount / 'killed/dir/file1'):
            with pytest.raises(OSError) as e:
                path.stat()
            assert e.value.errno == errno.ENOTCONN


def test_changes_are_seen_across_restarts_of_an_engine():
    c = system()
    tree_make(c.plain / 'restart')
    await_cached(c, c.one, c.one / 'restart')
    join_nr = c.join_nr()
    os.kill(c.engine_pid(), signal.SIGKILL)
    check_changes(c, c.one, c.plain, 'restart', ['create', 'overwrite'])
    wait_until('the engine has joined again', lambda: c.join_nr() > join_nr)
    await_cached(c, c.one, c.one / 'restart')
    c.dmg('system', 'stop', check=True)
    c.dmg('system', 'start', check=True)
    check_changes(c, c.one, c.plain, 'restart', ['append', 'replace'])
    await_cached(c, c.one, c.one / 'restart')
    check_changes(c, c.one, c.plain, 'restart', ['unlink'])


def test_changes_are_seen_across_changes_of_the_pool_map():
    with Cluster(engines=3, targets=1, disk='1200MiB') as c:
        c.up().pool('tank', '900MB', '--tier-ratio', '30', '--properties', 'rd_fac:1')
        c.cont('tank', 'home', '--properties', 'rd_fac:1')
        reader, c.plain = leased(c, 'reader'), plain(c)
        tree_make(c.plain / 'top')
        changes = list(CHANGES)
        for step, command in enumerate(('exclude', 'reintegrate')):
            await_cached(c, reader, reader / 'top')
            c.dmg('pool', command, 'tank', '--rank', '1', check=True)
            check_changes(c, reader, c.plain, 'top', changes[8 * step:][:4])
            wait_until('the rebuild has ended', lambda: c.dmg('-j', 'pool', 'query', 'tank').json['response']['rebuild']['state'] != 'busy')
            await_cached(c, reader, reader / 'top')
            check_changes(c, reader, c.plain, 'top', changes[8 * step:][4:8])
