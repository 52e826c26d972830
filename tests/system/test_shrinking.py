# SPDX-License-Identifier: BSD-2-Clause-Patent
"""A pool has fewer usable ranks than it had, or than a request needs."""
import mmap, os, random, struct, time
from cluster import Cluster, store, wait_until
from defects import outcome
from disk_images import blocks_with
from installed import Installed
from test_check import crc32c
from test_loss import damaged, metric_sum, power_off, wait_for_pool


def query(c):
    return c.dmg('-j', 'pool', 'query', 'tank').json['response'] or {}


def pool_led_by_rank_0(c):
    """The service stays available, whatever happens to the other ranks."""
    c.up().pool('tank', f'{100 * c.engines}MB', '--properties=rd_fac:1,svc_rf:0')
    assert query(c)['svc_reps'] == [0]


def write_files(c, cont, nr, size):
    files, m = {f'f{n}': random.Random(n).randbytes(size) for n in range(nr)}, c.mount('tank', cont, '--disable-caching')
    for name, data in files.items():
        with mmap.mmap(-1, size) as pages:  # an aligned buffer reaches the engines as whole stripes
            pages[:] = data
            (m / name).write_bytes(pages)
    store(m)
    c.umount(m)
    return files


def wrong_files(c, cont, files):
    m = c.mount('tank', cont, '--disable-caching')
    wrong = [name for name, data in files.items() if (m / name).read_bytes() != data]
    c.umount(m)
    return wrong


def test_a_pool_grows_during_a_drain_and_then_survives_a_failure():
    with Cluster(engines=4, targets=1, disk='512MiB') as c:
        c.up().pool('tank', '300MB', '--ranks=1-3', '--properties=rd_fac:1')
        for oclass in 'EC_4P1GX', 'RP_4G1', 'RP_2G4':
            refused = c.daos('cont', 'create', 'tank', 'home', '--type=POSIX', f'--file-oclass={oclass}')
            assert refused.rc == 1 and f'too few hosts or targets for files of class {oclass}' in refused.err, refused
        c.cont('tank', 'home', '--file-oclass=RP_2GX')
        files = write_files(c, 'home', 10, 5000)
        c.dmg('pool', 'rebuild', 'stop', 'tank', check=True)
        c.dmg('pool', 'drain', 'tank', '--ranks=3', check=True)
        c.dmg('pool', 'grow', 'tank', '-z', '450MB', check=True, timeout=240)
        c.dmg('pool', 'rebuild', 'start', 'tank', check=True)
        wait_for_pool(c, 'available', [3])
        c.dmg('system', 'remove', '--ranks=3', check=True, timeout=240)
        wait_until('one voter is left', lambda: len(query(c).get('svc_reps', [])) == 1)
        wait_until('it has a mirror', lambda: 'any 1 host' in c.dmg('pool', 'query', 'tank').out)
        leader = query(c)['svc_ldr']
        power_off(c, leader)
        wait_for_pool(c, 'available', [leader])
        assert not wrong_files(c, 'home', files)


def test_a_pool_from_one_host_gets_redundancy():
    def status():
        pool = c.dmg('-j', 'status').json['response']['pools'][0]
        return pool.get('rd_fac'), pool.get('survives')
    with Installed(hosts=1, spares=2, targets=1) as c:
        c.up().pool('tank', '100MB')
        c.cont('tank', 'old')
        for i in 1, 2:
            c.join(i)
        c.dmg('pool', 'extend', 'tank', '--ranks=1,2', '--wait', check=True, timeout=240)
        c.cont('tank', 'home', '--properties=rd_fac:1')
        files = write_files(c, 'home', 10, 5000)
        assert status() == (0, 0)
        assert 'too few nodes' in c.dmg('pool', 'drain', 'tank', '--ranks=1,2').err
        c.daos('cont', 'destroy', 'tank', 'old', check=True)
        wait_until('the pool survives a host', lambda: status() == (1, 1))
        power_off(c, 0)
        wait_for_pool(c, 'available', [0])
        assert not wrong_files(c, 'home', files)


def test_a_drain_resumes_after_a_restart_unless_it_is_cancelled():
    def state_of(rank):
        return c.dmg('-j', 'pool', 'query-targets', 'tank', f'--rank={rank}', check=True).json['response']['infos'][0]['target_state']
    with Cluster(engines=4, targets=1, disk='256MiB') as c:
        pool_led_by_rank_0(c)
        c.cont('tank', 'home')
        files = write_files(c, 'home', 10, 5000)
        c.dmg('pool', 'rebuild', 'stop', 'tank', check=True)
        c.dmg('pool', 'drain', 'tank', '--ranks=2,3', check=True)
        for rank in 2, 3:
            c.stop(f'server{rank}')
            wait_until('it is excluded', lambda: query(c).get('disabled_ranks') == [rank])
            if rank == 2:
                c.dmg('pool', 'exclude', 'tank', '--ranks=2', check=True)
            c.start_server(rank)
            if rank == 2:
                c.wait_joined()
                c.dmg('pool', 'reintegrate', 'tank', '--ranks=2', check=True)
            wait_until('it is back', lambda: query(c).get('disabled_ranks') == [] and state_of(rank) != 'up')
        assert (state_of(2), state_of(3)) == ('up_in', 'drain')
        c.dmg('pool', 'rebuild', 'start', 'tank', check=True)
        wait_for_pool(c, 'available', [3])
        assert not wrong_files(c, 'home', files)


def test_a_pool_without_redundancy_drains_beside_a_dead_rank():
    with Cluster(engines=3, targets=1, disk='256MiB') as c:
        c.up().pool('tank', '300MB', '--properties=rd_fac:0,svc_rf:0')
        c.cont('tank', 'home')
        files = write_files(c, 'home', 30, 5000)
        c.stop('server1')
        c.dmg('pool', 'exclude', 'tank', '--ranks=1', '--force', check=True)
        c.dmg('pool', 'drain', 'tank', '--ranks=2', check=True)
        wait_for_pool(c, 'waiting', [1, 2])
        c.stop('server2')
        c.start_server(1)
        c.wait_joined(2)
        c.dmg('pool', 'reintegrate', 'tank', '--ranks=1', check=True)
        wait_for_pool(c, 'available', [2])
        assert not wrong_files(c, 'home', files)


def ranks_of(c, path):
    oid = c.daos('-j', 'fs', 'get-attr', '--path', path, check=True).json['response']['oid']
    layout = c.daos('-j', 'object', 'query', 'tank', 'home', oid, check=True).json['response']
    return {member['rank'] for member in layout['shards'][0]['replicas']}


def test_degraded_reads_continue_without_the_service():
    """The excluded rank runs, and so can confirm that it has not taken over."""
    with Cluster(engines=3, targets=1, disk='256MiB') as c:
        pool_led_by_rank_0(c)
        c.cont('tank', 'home', '--oclass=RP_2G1')
        files, m = write_files(c, 'home', 40, 1 << 16), c.mount('tank', 'home', '--disable-caching', '--read-only')
        name = next(name for name in files if ranks_of(c, m / name) == {1, 2})
        c.dmg('pool', 'rebuild', 'stop', 'tank', check=True)
        c.dmg('pool', 'exclude', 'tank', '--ranks=2', check=True)
        with open(m / name, 'rb') as file:
            def reads_after(moment):
                began = time.monotonic()
                assert os.pread(file.fileno(), 4096, 0) == files[name][:4096]
                return began > moment
            assert reads_after(0)
            c.dmg('system', 'stop', '--ranks=0', '--force', check=True)
            lease_end = time.monotonic() + 3
            wait_until('a read begins after the last lease of the service', lambda: reads_after(lease_end))
            c.dmg('system', 'start', '--ranks=0', check=True)


def status_property(c, cont):
    return c.daos('cont', 'get-prop', 'tank', cont, '--properties=status', check=True).out.split()[-1]


def test_stripes_without_enough_hosts_stay_lost():
    with Cluster(engines=3, targets=1, disk='256MiB') as c:
        pool_led_by_rank_0(c)
        c.cont('tank', 'home', '--oclass=RP_3G1', '--file-oclass=EC_2P1GX')
        write_files(c, 'home', 2, 1 << 18)
        refused = c.dmg('pool', 'drain', 'tank', '--ranks=2')
        assert refused.rc == 1 and 'erasure-coded' in refused.err, refused
        c.dmg('pool', 'exclude', 'tank', '--ranks=1,2', '--force', check=True)
        c.dmg('pool', 'accept-loss', 'tank', '--ranks=1,2', '--force', check=True)
        wait_until('the status names the class', lambda: 'Stripes of class EC_2P1' in c.dmg('status').out)
        wait_for_pool(c, 'lost', [1, 2])
        wait_until('the metric shows the stripes', lambda: metric_sum(c, 'svc/data_lost') == 1)
        c.daos('cont', 'create', 'tank', 'later', check=True)
        assert [status_property(c, cont) for cont in ('home', 'later')] == ['UNCLEAN', 'HEALTHY']
        c.daos('cont', 'destroy', 'tank', 'home', '--force', check=True)
        wait_for_pool(c, 'available', [1, 2])
        wait_until('the metric falls', lambda: metric_sum(c, 'svc/data_lost') == 0)


def retire_rank_3(c):
    c.stop('server3')
    wait_for_pool(c, 'available', [3])
    c.dmg('pool', 'rebuild', 'start', 'tank', '--wait', check=True, timeout=240)


def lose_two_disks(c):
    """Rank 3 then returns with its old copies."""
    for i in 1, 2:
        c.lose(i)
    for i in 1, 2:
        c.start_server(i)
        c.dmg('-l', f'localhost:{10001 + i}', 'storage', 'format', '--replace', check=True)
    wait_for_pool(c, 'lost', [3])
    assert 'may have old copies' in c.dmg('status').out
    c.start_server(3)
    wait_for_pool(c, 'lost', [])


def lose_two_disks_and_use_rank_3(c, *options):
    lose_two_disks(c)
    c.dmg('pool', 'accept-loss', 'tank', '--force', *options, check=True)
    wait_for_pool(c, 'available', [])


def test_a_retired_host_supplies_replicas_and_cells():
    """Each file had a part on three of four hosts. One host is rebuilt and returns, and two others lose their disks."""
    with Cluster(engines=4, targets=1, disk='256MiB') as c:
        pool_led_by_rank_0(c)
        c.cont('tank', 'home', '--properties=cksum:crc32', '--oclass=RP_4G1', '--file-oclass=EC_2P1G1')
        files, m = write_files(c, 'home', 40, (1 << 18) + 4096), c.mount()
        for name in list(files):
            if not {0, 3} <= ranks_of(c, m / name):
                del files[name]
        c.umount(m)
        retire_rank_3(c)
        lose_two_disks_and_use_rank_3(c)
        c.stop('server3')
        assert files and not wrong_files(c, 'home', files)


def test_an_old_copy_restores_no_deleted_data():
    with Cluster(engines=4, targets=1, disk='256MiB') as c:
        pool_led_by_rank_0(c)
        c.cont('tank', 'home', '--oclass=RP_4G1', '--file-oclass=RP_2G1')
        c.cont('tank', 'names', '--oclass=RP_4G1', '--dir-oclass=RP_4G1')
        c.daos('fs', 'set-attr', 'tank', 'names', '--dfs-path=/', '--oclass=RP_2G1', check=True)
        files, names = write_files(c, 'home', 80, 5000), c.mount('tank', 'names', '--disable-caching', name='names')
        for name in files:
            (names / name).mkdir()
            (names / name / 'link').symlink_to('old')
        retire_rank_3(c)
        m = c.mount('tank', 'home', '--disable-caching')
        for name in files:
            os.truncate(m / name, 0)
            os.unlink(names / name / 'link')
        c.umount(m)
        lose_two_disks_and_use_rank_3(c, '--hide-old-copies')
        m = c.mount('tank', 'home', '--disable-caching')
        assert {outcome((m / name).read_bytes) for name in files} == {b'', 'EIO'}
        assert {outcome(os.readlink, names / name / 'link') for name in files} == {'ENOENT', 'EIO'}
        assert {str(outcome(os.listdir, names / name)) for name in files} == {'[]', 'EIO'}

        replaced, patched, *old = [name for name in files if (m / name).stat().st_size > 0]
        (m / replaced).write_bytes(b'new')
        os.truncate(m / patched, 8192)
        assert (m / replaced).read_bytes() == b'new' and outcome((m / patched).read_bytes) == 'EIO'
        assert {row['state'] for row in damaged(c) if row['path'][1:] in old} == {'lost'}
        c.daos('cont', 'accept-loss', 'tank', 'home', '--old-copies', '--force', check=True)
        assert all((m / name).read_bytes() == files[name] for name in old)
        assert {row['state'] for row in damaged(c) if row['path'][1:] in old} == {'reverted'}


def shift_heap_formats(disk, by):
    """Changes the version in the header of each heap, as if another release had written it."""
    with open(disk, 'r+b') as file, mmap.mmap(file.fileno(), 0) as data:
        for at, _ in list(blocks_with(disk, b'ddaometa')):
            struct.pack_into('<II', data, at + 8, struct.unpack_from('<I', data, at + 8)[0] + by, 0)
            struct.pack_into('<I', data, at + 12, crc32c(data[at:at + 4096]))


def test_shards_that_do_not_open_are_absent():
    def restart(by):
        for i in 1, 2:
            c.stop(f'server{i}')
        for i in 1, 2:
            shift_heap_formats(c.dir / f'disk{i}', by)
            c.start_server(i)
    with Cluster(engines=3, targets=1, disk='256MiB') as c:
        pool_led_by_rank_0(c)
        c.cont('tank', 'home', '--oclass=RP_2G1')
        files = write_files(c, 'home', 20, 5000)
        restart(100)
        wait_until('the status names both', lambda: c.dmg('status').out.count('Pool tank does not open on target 0') == 2)
        assert 'ncompatible' in c.dmg('status').out
        wait_for_pool(c, 'waiting', [1, 2])
        restart(-100)
        wait_for_pool(c, 'available', [])
        assert not wrong_files(c, 'home', files)
