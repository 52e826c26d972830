# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Redundancy is restored on the engines that are left: they are lost one after the other, and not replaced."""
import json, os, random
import pytest
import copier as copies
from cluster import Cluster, store, wait_until
from file_trees import write_at

os.environ['DAOS_REBUILD_AFTER'] = '1'


def query(c):
    return json.loads(c.dmg('-j', 'pool', 'query', 'tank', check=True).out)['response']


def wait_rebuilt(c, disabled):
    def rebuilt():
        pool = query(c)
        return pool['disabled_ranks'] == disabled and pool['rebuild']['state'] == 'done' and pool['state'] != 'Degraded'
    wait_until('other ranks have all copies', rebuilt, 120)


def content(n):
    return f'{n} '.encode() * (n % 7 * 4000 + 1)


def write(m, numbers):
    for n in numbers:
        (m / f'file{n}').write_bytes(content(n))
    store(m)


def check(m, number):
    for n in range(number):
        assert (m / f'file{n}').read_bytes() == content(n), n


def test_engines_are_lost_one_after_the_other():
    with Cluster(engines=4, targets=1, disk='2GiB') as c:
        c.up()
        c.pool('tank', '6400MB', '--properties=rd_fac:1')
        c.cont()
        m = c.mount()
        write(m, range(150))
        c.lose(1)
        write(m, range(150, 200))
        wait_rebuilt(c, [1])
        c.lose(3)
        write(m, range(200, 250))
        wait_rebuilt(c, [1, 3])
        check(m, 250)


def test_a_rank_is_drained_and_comes_back():
    with Cluster(engines=3, targets=1, disk='2GiB') as c:
        c.up()
        c.pool('tank', '4800MB', '--properties=rd_fac:1')
        c.cont()
        m = c.mount()
        write(m, range(150))
        c.dmg('pool', 'drain', 'tank', '--ranks=2', check=True)
        write(m, range(150, 200))
        wait_rebuilt(c, [2])
        check(m, 200)
        assert 'too few nodes' in c.dmg('pool', 'drain', 'tank', '--ranks=1').err
        c.dmg('pool', 'reintegrate', 'tank', '--ranks=2', check=True)
        write(m, range(200, 250))
        wait_rebuilt(c, [])
        c.lose(1)
        check(m, 250)


def test_a_rank_returns_whose_extents_were_merged_differently():
    """Aggregation merges extents that are neighbours on its own disk, so the replicas of a file end up with different extents."""
    with Cluster(engines=3, targets=1) as c:
        c.up()
        c.pool('tank', '2GB', '--properties=rd_fac:1')
        c.cont('tank', 'home', '--file-oclass=RP_2GX')
        m, rng, files = c.mount(), random.Random(1), {f'log{n}': b'' for n in range(6)}
        for _ in range(120):
            name, data = rng.choice(list(files)), rng.randbytes(32 << 10)
            write_at(m / name, len(files[name]), data)
            files[name] += data
        free = query(c)['tier_stats'][1]['free']
        for n in range(8):
            write_at(m / f'filler{n}', 0, rng.randbytes(1 << 20))
            os.truncate(m / f'filler{n}', 0)
        c.umount(m)
        wait_until('aggregation has passed all writes', lambda: query(c)['tier_stats'][1]['free'] > free - (1 << 19), 120)
        for rank in range(3):
            c.dmg('system', 'stop', f'--ranks={rank}', check=True)
            c.dmg('pool', 'exclude', 'tank', f'--ranks={rank}', check=True)
            wait_rebuilt(c, [rank])
            c.dmg('system', 'start', f'--ranks={rank}', check=True)
            c.dmg('pool', 'reintegrate', 'tank', f'--ranks={rank}', check=True)
            wait_rebuilt(c, [])
        m = c.mount(name='again')
        assert [name for name in files if (m / name).read_bytes() != files[name]] == []


@pytest.mark.quick
def test_a_pool_grows():
    with Cluster(engines=4, targets=2, disk='3GiB') as c:
        c.up()
        c.pool('tank', '3200MB', '--properties=rd_fac:1', '--ranks=0,1')
        c.cont()
        m = c.mount()
        write(m, range(200))
        assert 'already has rank 1' in c.dmg('pool', 'extend', 'tank', '--ranks=1').err
        assert 'has not joined' in c.dmg('pool', 'extend', 'tank', '--ranks=9').err
        c.dmg('pool', 'extend', 'tank', '--ranks=2,3', check=True)
        write(m, range(200, 260))
        wait_rebuilt(c, [])
        pool = query(c)
        assert pool['total_targets'] == 8 and pool['active_targets'] == 8, pool
        check(m, 260)
        wait_until('the service has replicas on new ranks', lambda: len(query(c)['svc_reps']) >= 3, 60)
        c.lose(1)
        write(m, range(260, 300))
        wait_rebuilt(c, [1])
        check(m, 300)


def test_what_is_stored_once_moves_while_files_are_written():
    """To ranks that are added, off one that is drained, and back."""
    with Cluster(engines=3, targets=1, disk='3GiB') as c:
        c.up()
        c.pool('tank', '4800MB', '--properties=rd_fac:0', '--ranks=0,1')
        c.cont()
        root = c.mount() / 'files'
        root.mkdir()
        copier = copies.Copier(c, root, 1)
        for command in ('extend --ranks=2', 'drain --ranks=1', 'reintegrate --ranks=1'):
            name, ranks = command.split()
            n = len(copier.synced)
            c.dmg('pool', name, 'tank', ranks, '--wait', check=True, timeout=300)
            wait_until('more files', lambda: len(copier.synced) > n + 10 or copier.error, 120)
            assert not copier.error, f'{command}: the program saw {copier.error}'
        copier.stop()
        assert not copier.error, f'the program saw {copier.error}'
        copies.check(root, copier)
        c.cont('tank', 'wide', '--file-oclass=SX')
        wide = c.mount(cont='wide', name='wide')
        (wide / 'file').write_text('on all ranks')
        assert 'Object Class = S3' in c.daos('fs', 'get-attr', '--path', wide / 'file', check=True).out
