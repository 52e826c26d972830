# SPDX-License-Identifier: BSD-2-Clause-Patent
"""One target of a pool is full, and the others are not."""
import errno, itertools, os, pathlib, time
import pytest
from cluster import Cluster, wait_until
from defects import outcome

MIB = 1 << 20


def first_rank_of(c, cont, path):
    attrs = c.daos('-j', 'fs', 'get-attr', '--path', path, check=True).json['response']
    oid = attrs.get('object', attrs)['oid']
    return c.daos('-j', 'object', 'query', 'tank', cont, oid, check=True).json['response']['shards'][0]['replicas'][0]['rank']


def new_on(c, cont, mnt, rank, make=pathlib.Path.touch):
    """Returns a new file or directory whose group that rank leads."""
    for path in (mnt / f'{rank}.{nr}' for nr in itertools.count()):
        make(path)
        if first_rank_of(c, cont, path) == rank:
            return path


def append(path, mib_nr):
    with open(path, 'r+b', buffering=0) as f:
        f.seek(0, os.SEEK_END)  # O_APPEND would make each write a transaction
        for _ in range(mib_nr):
            f.write(b'x' * MIB)
            os.fsync(f.fileno())


def await_next_moment():
    second = int(time.time()) + 1
    wait_until('the next second has begun', lambda: time.time() > second + 0.01)


def test_a_full_member_costs_its_leader_no_history():
    with Cluster(engines=2, targets=1, disk='256MiB') as c:
        c.up().pool('tank', '200MB', '--properties=rd_fac:0')
        mounts = {}
        for name, oclass in ('past', 'S1'), ('bulk', 'S1'), ('both', 'RP_2G1'):
            c.cont('tank', name, f'--file-oclass={oclass}', '--dir-oclass=S1')
            mounts[name] = c.mount('tank', name, '--disable-caching', name=name)
        leader = first_rank_of(c, 'past', mounts['past'])
        old, both = (new_on(c, name, mounts[name], leader) for name in ('past', 'both'))
        with pytest.raises(OSError) as full:
            append(new_on(c, 'bulk', mounts['bulk'], 1 - leader), 200)
        assert full.value.errno == errno.ENOSPC

        def history_bytes():
            return c.daos('-j', 'cont', 'query', 'tank', 'past', check=True).json['response']['history']['bytes']

        append(old, 4)
        c.daos('cont', 'set-prop', 'tank', 'past', 'history:1d', check=True)
        await_next_moment()
        with open(old, 'r+b') as f:
            f.write(b'y' * 4 * MIB)
        wait_until('the history has the old bytes', lambda: history_bytes() >= 4 * MIB, 20)
        with pytest.raises(OSError) as full:
            append(both, 20)
        assert full.value.errno == errno.ENOSPC
        assert history_bytes() >= 4 * MIB and 'history_shortened' not in c.dmg('system', 'events', check=True).out


@pytest.mark.parametrize('full_rank', [0, 1])
def test_a_rename_makes_a_full_target_give_up_history(full_rank):
    with Cluster(engines=2, targets=1, disk='256MiB') as c:
        c.up().dmg('pool', 'create', 'tank', '--scm-size', '16MiB', '--properties=rd_fac:0', check=True)
        mounts = {}
        for name, more in ('past', ['--properties=history:1d,history_lock:on']), ('home', []):
            c.cont('tank', name, '--file-oclass=S1', '--dir-oclass=S1', *more)
            mounts[name] = c.mount('tank', name, '--disable-caching', name=name)
        source, goal = (new_on(c, 'home', mounts['home'], rank, os.mkdir) for rank in (1 - full_rank, full_rank))
        (source / 'file').touch()
        for nr in range(40):
            os.setxattr(source / 'file', f'user.{nr}', b'v' * 12000)
        filler = new_on(c, 'past', mounts['past'], full_rank, os.mkdir) / 'file'
        filler.touch()
        with pytest.raises(OSError) as full:
            for _ in range(100):
                for nr in range(400):
                    os.setxattr(filler, f'user.{nr}', b'v' * 12000)
                await_next_moment()
        assert full.value.errno == errno.ENOSPC
        c.dmg('cont', 'unlock-history', 'tank', 'past', check=True)
        (source / 'file').rename(goal / 'file')
        assert len(os.listxattr(goal / 'file')) == 40


def test_a_returning_rank_gets_space_from_a_later_file():
    """While it is away, the youngest file is emptied, and the older ones grow into its space."""
    def pool():
        return c.dmg('-j', 'pool', 'query', 'tank', check=True).json['response']

    with Cluster(engines=3, targets=1, disk='256MiB') as c:
        c.up().pool('tank', '300MB', '--properties=rd_fac:1')
        c.cont('tank', 'home', '--file-oclass=RP_3G1', '--dir-oclass=RP_3G1')
        mnt = c.mount('tank', 'home', '--disable-caching')
        *older, youngest = (mnt / str(nr) for nr in range(41))
        for path in *older, youngest:
            path.touch()
        append(youngest, 70)
        c.stop('server2')
        os.truncate(youngest, 1)
        for path in older:
            append(path, 1)
        c.start_server(2)
        wait_until('the rank is in service', lambda: not pool()['disabled_ranks'] and pool()['state'] == 'Ready', 90)
        c.stop('server0')
        assert [path.stat().st_size for path in (*older, youngest)] == [MIB] * len(older) + [1]


def test_a_truncation_that_fails_leaves_no_zeros():
    with Cluster(engines=2, targets=1, disk='256MiB') as c:
        c.up().pool('tank', '200MB', '--properties=rd_fac:0')
        c.cont('tank', 'home', '--file-oclass=S2', '--dir-oclass=S1')
        mnt = c.mount('tank', 'home', '--disable-caching', env={'DAOS_OBJ_RETRY_S': '0'})
        (mnt / 'file').write_bytes(b'x' * 16 * MIB)
        rank = 1 - first_rank_of(c, 'home', mnt)
        host = next(i for i in range(2) if f'joined as rank {rank}' in c.console(f'server{i}'))
        with open(mnt / 'file', 'r+b', 0) as file:
            c.stop(f'server{host}')
            assert outcome(file.truncate, 0) == 'EIO'
            c.start_server(host)
        assert (c.mount(name='again') / 'file').read_bytes() in (b'', b'x' * 16 * MIB)
