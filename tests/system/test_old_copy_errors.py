# SPDX-License-Identifier: BSD-2-Clause-Patent
"""After an accepted loss, the disk with the only old copy of a file has bad blocks."""
import os, subprocess
import pytest
from cluster import Cluster, wait_until
from defects import outcome, write_synced
from file_trees import write_at
from test_disk_faults import bad_disk  # noqa: F401
from test_scrub import BLOCK, blocks_on, turn_bits, write_file
from test_shrinking import lose_two_disks_and_use_rank_3, pool_led_by_rank_0, ranks_of, retire_rank_3

CHUNK_BLOCKS, FILE_BLOCKS = 16, 64
FAILED_READS = {5: 10 ** 9, 21: 1, 37: 30}  # by block; one in each of three chunks
CORRUPT = 63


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
        disk, real, mnt = c.dir / 'disk3', c.dir / 'real', c.dir / 'bad'
        places = blocks_on(disk)
        first = next(first for first in files if first in places and ranks_of(c, m / str(first)) == {1, 2})
        c.umount(m)
        turn_bits(disk, [places[first + CORRUPT]])
        (c.dir / 'real.sectors').write_text(''.join(f'{places[first + nr]} {count}\n' for nr, count in FAILED_READS.items()))
        disk.rename(real)
        mnt.mkdir()
        disk.symlink_to(mnt / 'disk')
        with subprocess.Popen([bad_disk, real, mnt], stderr=subprocess.DEVNULL) as daemon:
            try:
                wait_until('the disk is there', disk.exists)
                lose_two_disks_and_use_rank_3(c)
                with open(c.mount('tank', 'home', '--disable-caching') / str(first), 'rb', buffering=0) as file:
                    got = [outcome(os.pread, file.fileno(), BLOCK, nr * BLOCK) for nr in range(FILE_BLOCKS)]
            finally:
                c.down()
                daemon.terminate()
        wrong = {nr: found for nr, found in enumerate(got) if found != files[first][nr * BLOCK:][:BLOCK]}
        assert wrong == {nr: 'EIO' for nr in range(FILE_BLOCKS) if nr // unit in (5 // unit, CORRUPT // unit)}
