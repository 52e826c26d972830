# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Blocks rot on all hosts. A byte is lost only if every copy of it is, and then the system remembers and names its file."""
import os, re, struct
import pytest
from cluster import Cluster, wait_until
from defects import outcome
from file_trees import write_at
from installed import Installed
from test_last_good_block import aggregate_now, blocks
from test_loss import damaged, status
from test_scrub import BLOCK, beyond_the_cache, copies_on, turn_bits, turn_bits_of_small_values
from test_status import wait_healthy, wait_named

CONTAINERS = {'plain': ['--file-oclass=RP_2G1'], 'summed': ['--file-oclass=RP_2G1', '--properties=cksum:crc32'],
              'coded': ['--file-oclass=EC_2P1G1', '--properties=ec_cell_sz:64KiB']}
FILE_BLOCKS, CELL_BLOCKS = 64, 16


def fill(c):
    """Returns the content of each container's file. The blocks of container n have the numbers from 1000 * n on."""
    c.up()
    c.pool('tank', '240MB')
    files = {}
    for n, (name, options) in enumerate(CONTAINERS.items()):
        c.cont('tank', name, *options)
        mnt = c.mount('tank', name, '--disable-caching')
        files[name] = blocks(1000 * n, FILE_BLOCKS)
        write_at(mnt / 'file', 0, files[name])
        write_at(mnt / 'intact', 0, bytes([1]) * 50_000)
        if name == 'plain':
            os.setxattr(mnt / 'intact', 'user.value', files.setdefault('value', blocks(5000, 8)))
        c.umount(mnt)
    return files


def rot(c, is_hit):
    for host in range(3):
        disk = c.disks_of(host)[0]
        turn_bits(disk, [at for nr, at in copies_on(disk) if is_hit(host, nr)])


def test_a_read_is_put_together_from_the_intact_blocks_of_all_replicas():
    with Installed(disk='512MiB', targets=1) as c:
        files = fill(c)
        c.dmg('pool', 'set-prop', 'tank', 'scrub:off', check=True)  # The readers are to find the damage.
        for name in CONTAINERS:
            c.daos('cont', 'create-snap', 'tank', name, '--snap=before', check=True)
        for options in ['--snap=before'], []:
            rot(c, lambda host, nr: nr % 1000 % CELL_BLOCKS % 3 == host)
            for name in CONTAINERS:
                mnt = c.mount('tank', name, '--disable-caching', *options)
                assert (mnt / 'file').read_bytes() == files[name], name
                assert name != 'plain' or os.getxattr(mnt / 'intact', 'user.value') == files['value']
                c.umount(mnt)
            assert ' 0 damaged' in c.dmg('pool', 'scrub', 'tank', '--wait', check=True).out


def test_a_lost_block_is_remembered_and_named_until_it_is_overwritten_or_deleted():
    def listed():
        return {name: [(row['state'], row['type'], row['path']) for row in damaged(c, name)] for name in CONTAINERS}

    with Installed(disk='512MiB', targets=1) as c:
        files = fill(c)
        rot(c, lambda host, nr: nr in (3, 1003, 2003, 2003 + CELL_BLOCKS))
        scrub = c.dmg('pool', 'scrub', 'tank', '--wait')
        assert scrub.rc != 0 and ' 6 damaged' in scrub.out, scrub
        for host in range(3):  # as systemd-logind does, or an engine in another container with the same /dev/shm
            c.run(*c.on_host(host), 'sh', '-c', 'rm /dev/shm/daos_engine_*', check=True)
        assert sum(map(int, re.findall(r'not repaired: (\d+) in all', c.dmg('-j', 'status').out))) == 6
        c.dmg('system', 'stop', check=True)
        c.dmg('system', 'start', check=True)
        wait_named(c, 'blocks_corrupt')
        assert listed() == {name: [('unreadable', 'file', '/file')] for name in CONTAINERS}
        assert {status(c, name) for name in CONTAINERS} == {'UNCLEAN'} and 'coded: Unclean' in c.daos('health', 'check').out
        assert 'UNCLEAN' in c.daos('cont', 'get-prop', 'tank', 'plain', '--properties=status', check=True).out
        assert 'list-damaged' in c.daos('cont', 'set-prop', 'tank', 'plain', 'status:healthy', check=True).err

        mounts = {name: c.mount('tank', name, '--disable-caching', name=name) for name in CONTAINERS}
        assert {outcome((mnt / 'file').read_bytes) for mnt in mounts.values()} == {'EIO'}
        write_at(mounts['plain'] / 'file', 3 * BLOCK, files['plain'][3 * BLOCK:][:BLOCK])
        write_at(mounts['coded'] / 'file', 0, files['coded'])
        os.unlink(mounts['summed'] / 'file')
        assert all((mounts[name] / 'file').read_bytes() == files[name] for name in ('plain', 'coded'))
        wait_until('nothing is listed', lambda: not any(listed().values()))
        assert {status(c, name) for name in CONTAINERS} == {'HEALTHY'}
        c.daos('cont', 'create', 'tank', 'filler', '--type=POSIX', '--file-oclass=RP_3G1', check=True)
        aggregate_now(mnt := c.mount('tank', 'filler', '--disable-caching'))
        c.umount(mnt)
        c.daos('cont', 'destroy', '--force', 'tank', 'filler', check=True)
        wait_healthy(c)


def write_and_corrupt(c, mnt):
    write_at(mnt / 'file', 0, blocks(0, FILE_BLOCKS))
    turn_bits(c.dir / 'disk0', [at for nr, at in copies_on(c.dir / 'disk0') if nr == 3])
    assert outcome((mnt / 'file').read_bytes) == 'EIO'


def test_the_report_ends_although_the_engine_restarts_before_it_frees_the_block():
    with Cluster(engines=1, targets=1, disk='256MiB') as c:
        c.up().pool('tank', '100MB')
        c.cont()
        write_and_corrupt(c, mnt := c.mount('tank', 'home', '--disable-caching'))
        wait_named(c, 'blocks_corrupt')
        os.unlink(mnt / 'file')
        c.umount(mnt)
        c.wait_closed('tank', 'home')
        c.dmg('system', 'stop', check=True)
        c.dmg('system', 'start', check=True)
        wait_healthy(c)


@pytest.mark.parametrize('options', [[], ['--properties=cksum:crc32']], ids=['plain', 'cksum'])
def test_a_scrub_reports_only_blocks_that_a_reader_needs(options):
    def scrub():
        return c.dmg('pool', 'scrub', 'tank', '--wait')

    with Cluster(engines=1, targets=1, disk='256MiB') as c:
        c.up().pool('tank', '100MB', '--properties=reclaim:disabled')
        c.cont('tank', 'home', *options)
        mnt = c.mount('tank', 'home', '--disable-caching')
        write_at(mnt / 'file', 0, blocks(0, FILE_BLOCKS))
        c.daos('cont', 'create-snap', 'tank', 'home', '--snap=old', check=True)
        write_at(mnt / 'file', 0, blocks(100, FILE_BLOCKS))
        c.umount(mnt)
        c.dmg('system', 'stop', check=True)  # The engine forgets the snapshot.
        turn_bits(c.dir / 'disk0', [at for nr, at in copies_on(c.dir / 'disk0') if nr == 3])
        c.dmg('system', 'start', check=True)
        assert ' 1 damaged' in scrub().out
        c.daos('cont', 'destroy-snap', 'tank', 'home', '--snap=old', check=True)
        assert (ended := scrub()).rc == 0, ended
        assert 'blocks_corrupt' not in c.dmg('-j', 'status').out


def wait_event(c, text):
    wait_until(f'the event "{text}"', lambda: text in c.dmg('system', 'events').out)


def test_a_list_that_may_lack_files_fails():
    """A lost page of metadata may hide owners of corrupt blocks. The search continues behind it, and the shard stays in service."""
    with Cluster(engines=1, targets=1, disk='256MiB') as c:
        c.up().pool('tank', '100MB', '--tier-ratio=30,70')
        c.cont()
        c.cont('tank', 'other')
        mnt = c.mount('tank', 'other', '--disable-caching', name='other')
        extents = [(n * 1001, n * 1001 + 7) for n in range(1000)]
        for start, end in extents:
            write_at(mnt / 'sparse', start, b'x' * (end - start))
        c.umount(mnt)
        c.stop('server0')
        # A page in the middle of a chunk's index is never cut out, because the other extents are readable.
        turn_bits_of_small_values(c.dir / 'disk0', struct.pack('<QQ', *extents[500]))
        c.start_server(0)
        wait_event(c, 'It keeps serving readable data')
        write_and_corrupt(c, c.mount('tank', 'other', '--disable-caching', name='other'))
        r = c.daos('cont', 'list-damaged', 'tank', 'other')
        assert r.rc == 1 and 'the list may lack files' in r.err and ' /file\n' in r.out, r
        assert (status(c, 'other'), status(c)) == ('UNCLEAN', 'UNKNOWN')

        # A write that reaches the page within its transaction stops the heap, and so would aggregation.
        (mnt / 'intact').write_text('data')
        assert outcome(write_at, mnt / 'sparse', 0, bytes(1 << 20)) == 'EIO'
        wait_until('the shard is open again', lambda: outcome((mnt / 'intact').read_text) == 'data')
        aggregate_now(mnt)
        assert (mnt / 'intact').read_text() == 'data'


def test_the_list_is_complete_after_a_lost_page_is_cut_out():
    with Cluster(engines=1, targets=1, disk='256MiB') as c:
        _, mnt = beyond_the_cache(c, in_key=True)
        assert outcome((mnt / 'file250').read_bytes) == 'EIO'
        wait_event(c, 'It has lost some keys')
        c.cont('tank', 'other')
        write_and_corrupt(c, c.mount('tank', 'other', '--disable-caching', name='other'))
        assert [row['path'] for row in damaged(c, 'other')] == ['/file']
        assert ('directory', '/') in [(row['type'], row['path']) for row in damaged(c)]
        assert (status(c, 'other'), status(c)) == ('UNCLEAN', 'UNCLEAN')
