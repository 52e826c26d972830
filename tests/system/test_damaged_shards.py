# SPDX-License-Identifier: BSD-2-Clause-Patent
"""A shard with damaged metadata is erased only when the other ranks have all that it holds."""
import os, re
from cluster import Cluster, wait_until
from test_scrub import all_serve, blocks_on, small_files, turn_bits_of_small_values, write_file

ERASED = 'being rebuilt from replicas'


def events(c):
    return c.dmg('system', 'events').out


def damage_metadata(c, value):
    c.stop('server1')
    turn_bits_of_small_values(c.dir / 'disk1', value)
    c.start_server(1)


def flip(disk, at):
    with open(disk, 'r+b') as f:
        f.seek(at)
        byte = f.read(1)[0]
        f.seek(at)
        f.write(bytes([byte ^ 1]))
        f.flush()
        os.fsync(f.fileno())


def test_a_shard_is_kept_while_another_rank_has_damage():
    with Cluster(engines=2, targets=1, disk='256MiB') as c:
        c.up().pool('tank', '200MB', '--properties=rd_fac:1')
        c.cont()
        mnt = c.mount('tank', 'home', '--disable-caching')
        files, data = small_files(mnt), write_file(mnt / 'large', 128)
        bad_bit = blocks_on(c.dir / 'disk0')[7] + 100
        c.stop('server1')
        flip(c.dir / 'disk0', bad_bit)
        damage_metadata(c, files['file0'])
        wait_until('the engine decides', lambda: 'another rank has damaged data too' in events(c) or ERASED in events(c))
        assert ERASED not in events(c)
        flip(c.dir / 'disk0', bad_bit)
        wait_until('the shard is erased once the other rank is intact', lambda: ERASED in events(c))
        wait_until('all serve', lambda: all_serve(c, 2))
        assert (mnt / 'large').read_bytes() == data


def test_a_shard_with_unreplicated_objects_is_kept_through_a_rebuild():
    with Cluster(engines=3, targets=2, disk='256MiB') as c:
        c.up().pool('tank', '300MB', '--properties=rd_fac:1')
        c.cont()
        c.cont('tank', 'scratch', '--properties=rd_fac:0')
        mnt = c.mount('tank', 'home', '--disable-caching')
        files = small_files(mnt)
        c.stop('server1')
        stored = (c.dir / 'disk1').read_bytes()
        damage_metadata(c, next(data for data in files.values() if data in stored))
        wait_until('the engine decides', lambda: 'too little redundancy' in events(c) or ERASED in events(c))
        target, rank = re.search(r'metadata of target (\d+) of rank (\d+)', events(c)).groups()
        c.dmg('pool', 'exclude', 'tank', '--ranks', rank, '--target-idx', target, '--force', check=True)
        wait_until('the other target of the rank returns', lambda: all_serve(c, 5))
        wait_until('the replicas have moved', lambda: 'rebuild completed' in events(c) and all_serve(c, 5))
        assert ERASED not in events(c)
        assert {name: (mnt / name).read_bytes() for name in files} == files
        c.daos('cont', 'destroy', 'tank', 'scratch', check=True)
        wait_until('the shard is erased', lambda: ERASED in events(c))
        wait_until('all serve', lambda: all_serve(c, 6))
        assert {name: (mnt / name).read_bytes() for name in files} == files
