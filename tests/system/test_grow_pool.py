# SPDX-License-Identifier: BSD-2-Clause-Patent
"""dmg pool grow, on added and on enlarged disks."""
import errno
import os
import signal
import pytest
from cluster import Cluster, store, tree, wait_until
from copier import content
from life_cycle import under_load, wait_redundant


def sizes(c):
    """The metadata and the data of all ranks, in bytes."""
    return [tier['total'] for tier in c.dmg('-j', 'pool', 'query', 'tank', check=True).json['response']['tier_stats']]


def reconfigure(c, i, old, new):
    joins = c.join_nr()[i]
    c.stop(f'server{i}')
    c.server_yml(i).write_text(c.server_yml(i).read_text().replace(old, new))
    c.start_server(i)
    wait_until('the engine joins again', lambda: c.join_nr()[i] > joins, 120)
    wait_redundant(c)


def write_synced(path, mib):
    with open(path, 'wb', buffering=0) as f:
        for i in range(mib):
            f.write(content(i, 1 << 20))
        os.fsync(f.fileno())


def test_a_pool_doubles_on_added_disks_under_load():
    with Cluster(engines=3, targets=2, disk='1GiB') as c:
        c.up()
        c.pool('tank', '2400MB', '--properties=rd_fac:1')
        c.cont()
        before = sizes(c)
        for args, rc, message in ((('-z', '4800MB'), 1, 'have room for a pool of about'), (('-z', '1GB'), 1, 'cannot shrink'),
                                  (('--meta-size', '0'), 1, 'cannot shrink'), (('-z', 'much'), 2, 'not a valid size'),
                                  ((), 2, 'give either')):
            refused = c.dmg('pool', 'grow', 'tank', *args)
            assert refused.rc == rc and message in refused.err, refused
        with under_load(c):
            for i in range(3):
                reconfigure(c, i, f'/disk{i}]', f'/disk{i}, {c.dir}/added{i}]')
            c.dmg('pool', 'grow', 'tank', '-z', '4800MB', check=True, timeout=600)
        assert all(1.9 < now / was < 2.2 for now, was in zip(sizes(c), before)), (before, sizes(c))
        again = c.dmg('pool', 'grow', 'tank', '-z', '4800MB', check=True)
        assert 'restarts' not in again.out


def test_a_full_pool_without_redundancy_grows_across_a_crash():
    with Cluster(engines=1, targets=2, disk='256MiB') as c:
        c.up()
        c.pool('tank', '100MB', '--tier-ratio=20')
        c.cont()
        mnt = c.mount()
        write_synced(mnt / 'kept', 30)
        for i in range(100):
            (mnt / f'small{i}').write_bytes(content(i, 100 * i))
        store(mnt)
        files = tree(mnt)
        with pytest.raises(OSError) as full:
            write_synced(mnt / 'too large', 150)
        assert full.value.errno == errno.ENOSPC
        c.umount(mnt)
        meta, data = sizes(c)

        reconfigure(c, 0, '256MiB', '768MiB')
        old_engine = c.engine_pid()
        c.start('grow', 'dmg', '-o', c.dir / 'dmg.yml', 'pool', 'grow', 'tank', '-z', '500MB')
        wait_until('the engine restarts', lambda: c.engine_pid() not in (None, old_engine), 120)
        c.stop('server0', signal.SIGKILL)
        c.stop('grow', signal.SIGKILL)
        c.start_server(0)
        c.dmg('pool', 'grow', 'tank', '-z', '500MB', check=True, timeout=300)
        mnt = c.mount()
        write_synced(mnt / 'fits now', 150)
        c.dmg('pool', 'grow', 'tank', '--meta-size', '160MB', check=True, timeout=300)
        assert sizes(c)[0] > 7 * meta and 4.5 * data < sizes(c)[1] < 5.5 * data
        assert files.items() <= tree(mnt).items()
