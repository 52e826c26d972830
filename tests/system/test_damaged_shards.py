# SPDX-License-Identifier: BSD-2-Clause-Patent
"""A shard that cannot be repaired in place is erased only when the other ranks have all that it holds."""
import sys
import pytest
from cluster import Cluster, build, wait_until
from defects import outcome
from disk_images import flip_bits
from file_trees import write_at
from installed import Installed
from test_last_good_block import blocks
from test_scrub import all_serve, blocks_on, copies_on, corrupt_blocks, flip_in_shards, lose_roots, small_files, write_file

ERASED = 'being rebuilt from replicas'
SHARD_MB = 240  # In a smaller shard, the bitmap of the blocks shares its pages with small values.
OBJECT_LEAF = rb'\x1e\x00\x01\x00{3}(?:.{14}[^\x00].{13}\x00{4}){12}'  # A node of full size: IDs and offsets.


def events(c):
    return c.dmg('system', 'events').out


def damage_metadata(c):
    c.stop('server1')
    lose_roots(c.dir / 'disk1', 1)
    c.start_server(1)


def test_a_shard_is_kept_while_another_rank_has_damage():
    with Cluster(engines=2, targets=1, disk='256MiB') as c:
        c.up().pool('tank', '200MB', '--properties=rd_fac:1')
        c.cont()
        mnt = c.mount('tank', 'home', '--disable-caching')
        data = write_file(mnt / 'large', 128)
        bad_bits = [at + 100 for nr, at in copies_on(c.dir / 'disk0') if nr == 7]
        c.stop('server1')
        for at in bad_bits:
            flip_bits(c.dir / 'disk0', [at])
        corrupt_blocks(c.dir / 'disk1', [7])  # Otherwise the shard would supply the block.
        damage_metadata(c)
        wait_until('the engine decides', lambda: 'another rank has damaged data too' in events(c) or ERASED in events(c))
        assert ERASED not in events(c)
        for at in bad_bits:
            flip_bits(c.dir / 'disk0', [at])
        wait_until('the shard is erased once the other rank is intact', lambda: ERASED in events(c))
        wait_until('all serve', lambda: all_serve(c, 2))
        assert (mnt / 'large').read_bytes() == data


@pytest.mark.parametrize('rd_fac', [0, 1])
def test_a_shard_with_unreplicated_objects_is_kept_through_a_rebuild(rd_fac):
    with Cluster(engines=3, targets=2, disk='256MiB') as c:
        c.up().pool('tank', '300MB', '--properties=rd_fac:1')
        c.cont()
        c.daos('cont', 'create', 'tank', 'scratch', '--type=PYTHON', f'--properties=rd_fac:{rd_fac}', check=True)
        c.run(sys.executable, '-c', "import pydaos; pydaos.DCont('tank', 'scratch').dict('d', {'key': 'value'}, cid='OC_S1')",
              env={'PYTHONPATH': str(build / 'python')}, check=True)
        mnt = c.mount('tank', 'home', '--disable-caching')
        files = small_files(mnt)
        damage_metadata(c)
        wait_until('the engine decides', lambda: 'too little redundancy' in events(c) or ERASED in events(c))
        wait_until('the other target of the rank returns', lambda: all_serve(c, 5))
        wait_until('the replicas have moved', lambda: 'rebuild completed' in events(c) and all_serve(c, 5))
        assert ERASED not in events(c)
        assert {name: (mnt / name).read_bytes() for name in files} == files
        c.daos('cont', 'destroy', 'tank', 'scratch', check=True)
        wait_until('the shard is erased', lambda: ERASED in events(c))
        wait_until('all serve', lambda: all_serve(c, 6))
        assert {name: (mnt / name).read_bytes() for name in files} == files


def lose_a_page(c, host):
    c.stop(f'server{host}')
    flip_in_shards(c.disks_of(host)[0], OBJECT_LEAF)


def container_with_an_index(c):
    """Its objects fill whole nodes, so that its index has pages that no other container needs."""
    c.cont('tank', 'crowd')
    mnt = c.mount('tank', 'crowd', '--disable-caching', name='crowd')
    for n in range(60):
        (mnt / str(n)).write_bytes(bytes([1]) * 5000)
    c.umount(mnt)


@pytest.mark.parametrize('hosts, options', [(2, '--file-oclass=RP_2G1'), (2, '--properties=cksum:crc32'),
                                            (3, '--file-oclass=EC_2P1G1 --dir-oclass=RP_3G1 --properties=ec_cell_sz:64KiB')])
def test_a_shard_with_a_lost_page_supplies_the_last_copy_of_a_block(hosts, options):
    with Installed(hosts=hosts, targets=1, disk='512MiB') as c:
        c.up().pool('tank', f'{hosts * SHARD_MB}MB', '--properties=rd_fac:1,scrub:off')
        c.cont('tank', 'home', *options.split())
        mnt = c.mount('tank', 'home', '--disable-caching')
        container_with_an_index(c)
        data = write_file(mnt / 'thesis', 128)
        rotten = next(host for host in range(hosts) if 50 in blocks_on(c.disks_of(host)[0]))
        supplier = max(set(range(hosts)) - {rotten})
        lose_a_page(c, supplier)
        corrupt_blocks(c.disks_of(rotten)[0], [50])
        c.start_server(supplier)
        wait_until('the shard is erased', lambda: ERASED in events(c))
        assert 'another rank has damaged data too' in events(c)
        assert (mnt / 'thesis').read_bytes() == data


@pytest.mark.parametrize('options', ['--file-oclass=RP_2G1', '--properties=cksum:crc32'])
def test_a_shard_supplies_no_outdated_block(options):
    with Installed(hosts=2, targets=1, disk='512MiB') as c:
        c.up().pool('tank', f'{2 * SHARD_MB}MB', '--properties=rd_fac:1,scrub:off')
        c.cont('tank', 'home', options)
        mnt = c.mount('tank', 'home', '--disable-caching')
        container_with_an_index(c)
        old = write_file(mnt / 'kept', 64)
        write_at(mnt / 'changed', 0, blocks(1000, 8))
        lose_a_page(c, 1)
        write_at(mnt / 'changed', 0, blocks(2000, 8))
        corrupt_blocks(c.disks_of(0)[0], [50, 2003])
        c.start_server(1)
        wait_until('the unchanged block is repaired', lambda: '1 repaired from replicas, 1 left' in events(c))
        assert (mnt / 'kept').read_bytes() == old
        assert outcome((mnt / 'changed').read_bytes) == 'EIO'
        c.cont('tank', 'other')
        c.daos('cont', 'create-snap', 'tank', 'home', check=True)
        c.daos('cont', 'destroy', 'tank', 'other', check=True)
        assert ERASED not in events(c)


def test_the_only_copy_of_a_small_shard_opens_without_its_lost_page():
    with Installed(hosts=1, targets=1, disk='512MiB') as c:
        c.up().pool('tank', f'{SHARD_MB}MB')
        c.cont()
        mnt = c.mount('tank', 'home', '--disable-caching')
        container_with_an_index(c)
        data = write_file(mnt / 'thesis', 8)
        lose_a_page(c, 0)
        c.start_server(0)
        wait_until('the engine decides', lambda: 'It keeps serving readable data' in events(c))
        assert (mnt / 'thesis').read_bytes() == data
        assert c.daos('cont', 'list-objects', 'tank', 'crowd').rc != 0
        assert 'is damaged' in c.dmg('status').out
