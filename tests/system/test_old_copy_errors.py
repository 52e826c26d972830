# SPDX-License-Identifier: BSD-2-Clause-Patent
"""After an accepted loss, the disk with the only old copy of a file has bad blocks."""
import contextlib, os, re, subprocess
import pytest
from cluster import Cluster, wait_until
from defects import outcome, write_synced
from file_trees import write_at
from test_disk_faults import bad_disk  # noqa: F401
from test_scrub import BLOCK, blocks_on, turn_bits, write_file
from test_shrinking import lose_two_disks, lose_two_disks_and_use_rank_3, pool_led_by_rank_0, ranks_of, retire_rank_3

CHUNK_BLOCKS, FILE_BLOCKS = 16, 64
FAILED_READS = {5: 10 ** 9, 21: 1, 37: 30}  # by block; one in each of three chunks
CORRUPT = 63


@contextlib.contextmanager
def failing_reads(c, bad_disk, counts):  # noqa: F811
    """Rank 3 is stopped. The first reads at each offset of its disk will fail, as often as the yielded file says."""
    disk, real, mnt, sectors = c.dir / 'disk3', c.dir / 'real', c.dir / 'bad', c.dir / 'real.sectors'
    sectors.write_text(''.join(f'{offset} {count}\n' for offset, count in counts.items()))
    disk.rename(real)
    mnt.mkdir()
    disk.symlink_to(mnt / 'disk')
    with subprocess.Popen([bad_disk, real, mnt], stderr=subprocess.DEVNULL) as daemon:
        try:
            wait_until('the disk is there', disk.exists)
            yield sectors
        finally:
            c.down()
            daemon.terminate()


@pytest.mark.parametrize('properties, unit', [([], 1), (['--properties=cksum:crc32,cksum_size:8192'], 2)], ids=['plain', 'cksum'])
def test_only_blocks_that_stay_unreadable_are_lost(bad_disk, properties, unit):  # noqa: F811
    with Cluster(engines=4, targets=1, disk='256MiB') as c:
        pool_led_by_rank_0(c)
        c.cont('tank', 'home', '--oclass=RP_4G1', '--file-oclass=RP_2G1', f'--chunk-size={CHUNK_BLOCKS * BLOCK}', *properties)
        m = c.mount('tank', 'home', '--disable-caching')
        for first in range(0, 6000, 100):  # The older bytes of a bad block must not show through.
            write_synced(m / str(first), b'o' * FILE_BLOCKS * BLOCK)
        c.daos('cont', 'create-snap', 'tank', 'home', check=True)
        files = {first: write_file(c.dir / 'local', FILE_BLOCKS, first) for first in range(0, 6000, 100)}
        for first, data in files.items():
            write_at(m / str(first), 0, data)
        retire_rank_3(c)
        disk = c.dir / 'disk3'
        places = blocks_on(disk)
        first = next(first for first in files if first in places and ranks_of(c, m / str(first)) == {1, 2})
        c.umount(m)
        turn_bits(disk, [places[first + CORRUPT]])
        with failing_reads(c, bad_disk, {places[first + nr]: count for nr, count in FAILED_READS.items()}):
            lose_two_disks_and_use_rank_3(c)
            with open(c.mount('tank', 'home', '--disable-caching') / str(first), 'rb', buffering=0) as file:
                got = [outcome(os.pread, file.fileno(), BLOCK, nr * BLOCK) for nr in range(FILE_BLOCKS)]
        wrong = {nr: found for nr, found in enumerate(got) if found != files[first][nr * BLOCK:][:BLOCK]}
        assert wrong == {nr: 'EIO' for nr in range(FILE_BLOCKS) if nr // unit in (5 // unit, CORRUPT // unit)}


def test_a_host_keeps_the_old_copies_that_it_could_not_supply(bad_disk):  # noqa: F811
    """The pool has grown, so some of the groups do not return to the host with their old copies."""
    def read_whole(mnt, first):
        with open(mnt / str(first), 'rb', buffering=0) as file:
            return b''.join(os.pread(file.fileno(), BLOCK, nr * BLOCK) for nr in range(4))

    def notes():
        return c.dmg('pool', 'query', 'tank', check=True).out
    with Cluster(engines=5, targets=1, disk='256MiB') as c:
        c.up().pool('tank', '400MB', '--ranks=0-3', '--properties=rd_fac:1,svc_rf:0')
        c.cont('tank', 'home', '--oclass=RP_4G1', '--file-oclass=RP_2G1')
        m = c.mount('tank', 'home', '--disable-caching')
        files = {first: write_file(m / str(first), 4, first) for first in range(0, 500, 4)}
        c.umount(m)
        retire_rank_3(c)
        places, on_rank_0 = blocks_on(c.dir / 'disk3'), blocks_on(c.dir / 'disk0')
        firsts = [first for first in files if first in places and first not in on_rank_0][:16]
        with failing_reads(c, bad_disk, {places[first + 1]: 10 ** 9 for first in firsts}) as sectors:
            lose_two_disks(c)
            c.dmg('pool', 'extend', 'tank', '--ranks=4', check=True)
            c.dmg('pool', 'accept-loss', 'tank', '--force', check=True)
            wait_until('the pool names the host', lambda: re.search(r'3 (is|are) keeping old copies', notes()), 90)
            m = c.mount('tank', 'home', '--disable-caching')
            moved = [first for first in firsts if 3 not in ranks_of(c, m / str(first))]
            assert moved and all(outcome(read_whole, m, first) == 'EIO' for first in moved)
            sectors.write_text('')
            c.dmg('pool', 'drain', 'tank', '--ranks=4', '--wait', check=True, timeout=240)
            back = [first for first in moved if 3 in ranks_of(c, m / str(first))]
            assert back and [first for first in back if outcome(read_whole, m, first) != files[first]] == []
            for first in moved:
                os.truncate(m / str(first), 0)
            c.umount(m)
            wait_until('no host keeps anything', lambda: 'keeping old copies' not in notes(), 120)
