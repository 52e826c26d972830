# SPDX-License-Identifier: BSD-2-Clause-Patent
"""A system with its default settings finds and reports corruption."""
import os, threading
from concurrent.futures import ThreadPoolExecutor
from cluster import Cluster, wait_until
from defects import outcome
from disk_images import places_of
from installed import Installed
from test_scrub import BLOCK, blocks_at, blocks_on, corrupt_blocks, damage, small_files, turn_bits, write_file
from test_status import wait_healthy, wait_named

SUPERBLOCKS, TABLES = [0, 512 << 10], [1 << 20, 2 << 20]


def test_a_scrub_on_request_repairs_a_disk_and_the_status_names_bad_disks():
    with Installed(disk='512MiB', targets=1) as c:
        c.up()
        c.pool('tank', '300MB')
        c.cont('tank', 'home', '--file-oclass=RP_3G1')
        assert wait_healthy(c)['pools'][0]['scrubs']
        c.dmg('pool', 'set-prop', 'tank', 'scrub:off', check=True)
        c.dmg(*wait_named(c, 'scrub_off', 'tank')['advice'][0].split('`')[1].split()[1:], check=True)
        wait_healthy(c)

        mnt = c.mount('tank', 'home', '--disable-caching')
        write_file(mnt / 'file', 128)
        c.umount(mnt)
        disk = c.disks_of(1)[0]
        unrepaired = corrupt_blocks(disk, range(60))
        for data_nr, others in (60, SUPERBLOCKS + TABLES[1:]), (0, SUPERBLOCKS[:1] + TABLES[:1]):
            before = blocks_at(disk, others)
            turn_bits(disk, others)
            assert f' {data_nr} blocks repaired, 0 damaged' in c.dmg('pool', 'scrub', 'tank', '--wait', check=True).out
            assert blocks_at(disk, others) == before and not unrepaired()
        wait_named(c, 'disk_corrupts', 'rank 1', '65 corrupt blocks')

        c.run('fallocate', '--punch-hole', '--length=512MiB', disk, check=True)
        wait_named(c, 'disk_faulty', 'rank 1', 'erased')
        os.unlink(c.disks_of(2)[0])
        wait_named(c, 'disk_faulty', 'rank 2', 'deleted')


def test_a_bad_block_starts_a_scrub_of_the_other_pools_on_its_disk():
    with Cluster(engines=1, targets=2, disk='512MiB') as c:
        c.up()
        for pool, block_nr in ('tank', 16), ('other', 8):
            c.pool(pool, '100MB')
            c.cont(pool, 'home')
            path = c.mount(pool, 'home', '--disable-caching', name=pool) / 'file'
            write_file(path, block_nr)
            turn_bits(c.dir / 'disk0', [blocks_on(c.dir / 'disk0')[block_nr - 1]])
        assert damage(c) == (0, 0)
        assert outcome(path.read_bytes) == 'EIO'
        wait_until('the block that nobody has read is found', lambda: damage(c) == (0, 1))
        failed = c.dmg('pool', 'scrub', 'tank', '--wait')
        assert failed.rc != 0 and 'ranks [0] have damage' in failed.err, failed


def test_a_page_that_parity_repairs_is_reported_and_starts_a_scrub():
    with Cluster(engines=1, targets=1, disk='256MiB') as c:
        c.up()
        c.pool('tank', '100MB')
        c.cont()
        mnt, disk = c.mount('tank', 'home', '--disable-caching'), c.dir / 'disk0'
        write_file(mnt / 'file', 256)
        files = small_files(mnt)
        c.umount(mnt)
        c.stop('server0')
        pages = {at // BLOCK * BLOCK for at in places_of(disk, files['file0'][:24])}
        turn_bits(disk, [*pages, blocks_on(disk)[255]])
        c.start_server(0)
        wait_until('an event names the page', lambda: 'corrupt pages of metadata on target 0' in c.dmg('system', 'events').out)
        wait_until('the block that nobody has read is found', lambda: damage(c) == (0, 1))
        mnt = c.mount('tank', 'home', '--disable-caching')
        assert {name: (mnt / name).read_bytes() for name in files} == files


def test_a_pool_that_is_always_busy_gets_its_pass():
    def keep_busy():
        while not done.is_set():
            os.stat(path)

    done = threading.Event()
    with Cluster(engines=1, targets=1, disk='256MiB') as c, ThreadPoolExecutor() as threads:
        c.up()
        c.pool('tank', '100MB')
        c.cont()
        path = c.mount('tank', 'home', '--disable-caching') / 'file'
        write_file(path, 256)
        turn_bits(c.dir / 'disk0', [blocks_on(c.dir / 'disk0')[255]])
        load = threads.submit(keep_busy)
        try:
            c.dmg('pool', 'set-prop', 'tank', 'scrub_freq:3', check=True)
            wait_until('the pass reaches the last block', lambda: damage(c) == (0, 1))
        finally:
            done.set()
        load.result()
