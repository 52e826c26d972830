# SPDX-License-Identifier: BSD-2-Clause-Patent
"""How many requests common calls send to the engines, and that the saved ones hide no change of another mount."""
import contextlib, csv, os, re, sqlite3
import pytest
import cluster
from cluster import Cluster


@cluster.shared
def system():
    c = Cluster(disk='1200MiB').up()
    c.pool('tank', '600MB', '--tier-ratio', '30')  # with less metadata space there are no write leases
    c.daos('cont', 'create', 'tank', 'home', '--type', 'POSIX', check=True)
    c.one, c.two = (c.mount('tank', 'home', name=name) for name in ('one', 'two'))
    c.direct = c.mount('tank', 'home', '-o', 'dirsync', name='direct')  # it has no write leases
    return c


@pytest.fixture
def c():
    return system()


@pytest.fixture
def name(c, request):
    """A new directory."""
    (c.direct / request.node.name).mkdir()
    return request.node.name


def cost_of(c, function):
    def served():
        out = c.run('daos_metrics', '-C', '--socket_dir', c.dir / 'socket0', '--path', 'pool', check=True).out
        return sum(int(row[1]) for row in csv.reader(out.splitlines()) if re.search(r'/ops/\w+/', row[0]))
    before = served()
    function()
    return served() - before


def fill(dirs, nr):
    for i in range(nr):
        (dirs[i % len(dirs)] / str(i)).write_bytes(b'x' * 100)


def examine(dir, nr):
    assert {(dir / str(i)).stat().st_size for i in range(nr)} == {100}


def append(path, data):
    with open(path, 'ab', buffering=0) as file:
        file.write(data)


def test_a_lookup_takes_one_request(c, name):
    fill([c.direct / name], 100)
    (c.one / name).stat()
    assert cost_of(c, lambda: examine(c.one / name, 100)) <= 105


def test_a_file_in_a_shared_directory_takes_four_requests(c, name):
    assert cost_of(c, lambda: fill([c.one / name, c.two / name], 200)) <= 4 * 200
    examine(c.one / name, 200)


def test_a_new_name_leaves_the_others_cached(c, name):
    fill([c.direct / name], 300)
    examine(c.two / name, 300)
    for mount in (c.one, c.direct):
        assert not (c.two / name / mount.name).exists()
        (mount / name / 'temporary').write_bytes(b'new')
        (mount / name / 'temporary').rename(mount / name / mount.name)
        assert cost_of(c, lambda: examine(c.two / name, 300)) <= 10
        assert (c.two / name / mount.name).read_bytes() == b'new'


def test_a_file_that_was_never_read_is_recalled_from_its_creator(c, name):
    for i in range(20):
        with open(c.direct / name / str(i), 'wb') as file:
            assert os.fstat(file.fileno()).st_size == 0
            if i % 2 == 0:
                append(c.two / name / str(i), b'abc')
                assert os.fstat(file.fileno()).st_size == 3
            (c.two / name / str(i)).chmod(0o604)
            assert os.fstat(file.fileno()).st_mode & 0o777 == 0o604


def test_a_lone_append_takes_one_request(c, name):
    def run():
        for i in range(1, 201):
            append(c.one / name / '0', b'y')
            assert (c.one / name / '0').stat().st_size == 100 + i
    fill([c.direct / name], 1)
    assert cost_of(c, run) <= 250  # once a second, the mount asks for the blocks of a file that it changes


@pytest.mark.parametrize('changer', ['one', 'two'])
def test_an_append_follows_an_end_that_has_moved_to_another_chunk(c, name, changer):
    """The engines would accept it at the old end, because that chunk is unchanged."""
    path, other = c.one / name / '0', getattr(c, changer) / name / '0'
    fill([c.direct / name], 1)
    for size in (3 << 20, (6 << 20) - 2, 0, 9 << 20):
        os.truncate(other, size)
        append(path, b'a')
        append(path, b'b')
        assert (c.direct / name / '0').stat().st_size == size + 2


@pytest.mark.parametrize('options', [[], ['--supervise']], ids=['alone', 'supervised'])
def test_an_sqlite_commit_takes_eight_requests(options):
    """It has a system of its own, because the journals are freed in the background. The unmount waits for that."""
    def run():
        with contextlib.closing(sqlite3.connect(mount / 'db', isolation_level=None)) as db:
            db.execute('create table t(a)')
            for _ in range(100):
                db.execute('insert into t values(1)')
        c.umount(mount)
    if options and cluster.kernel_version() < (6, 9):
        pytest.skip('--supervise needs Linux 6.9')
    with Cluster(disk='1200MiB') as c:
        c.up().pool('tank', '600MB', '--tier-ratio', '30')
        c.daos('cont', 'create', 'tank', 'home', '--type', 'POSIX', check=True)
        # The requests of the timer follow the clock, and not the commits.
        mount = c.mount('tank', 'home', *options, env={'DFS_TEST_NO_FLUSH_TIMER': '1'})
        cost = cost_of(c, run)
        print(f'{cost / 101:.2f} requests for a commit')
        assert cost <= 8 * 101
