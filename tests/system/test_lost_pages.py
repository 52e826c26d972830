# SPDX-License-Identifier: BSD-2-Clause-Patent
"""A page of metadata that parity cannot restore costs its own keys, and only if no other replica has them."""
import os
import pytest
from cluster import Cluster, wait_until
from defects import outcome
from disk_images import flip_bits, places_of
from file_trees import write_at
from installed import Installed
from test_damaged_shards import ERASED, SHARD_MB, events
from test_last_good_block import aggregate_now
from test_scrub import BLOCK, STRIPE_MAGIC, all_serve, corrupt_blocks, damage, turn_bits_of_small_values, write_file

REPAIRED = 'It lacks no keys now'


def value_in_its_own_page(mnt, name='marked'):
    """Returns bytes of an attribute whose neighbours in the heap are attributes too, so that no file needs its page."""
    mark = f'the middle of an attribute of {name}'.encode()
    (mnt / name).touch()
    for n in range(24):
        os.setxattr(mnt / name, f'user.{n}', (mark if n == 14 else b'').center(3000))
    return mark


def attributes(path):
    return [outcome(lambda: os.getxattr(path, f'user.{n}')) for n in range(24)]


def holds(disk, mark):
    return bool(places_of(disk, mark))


def start(c, hosts, *options):
    c.up().pool('tank', f'{hosts * SHARD_MB}MB', '--properties=rd_fac:1')
    c.cont('tank', 'home', *options)
    return c.mount('tank', 'home', '--disable-caching')


@pytest.mark.parametrize('options', ['--file-oclass=RP_2G1', '--properties=cksum:crc32'])
def test_lost_pages_on_two_hosts_cost_no_value(options):
    with Installed(hosts=2, targets=1, disk='512MiB') as c:
        mnt = start(c, 2, options)
        marks = {name: value_in_its_own_page(mnt, name) for name in ('one', 'two')}
        right = {name: attributes(mnt / name) for name in marks}
        c.dmg('system', 'stop', check=True)
        for host, mark in enumerate(marks.values()):
            turn_bits_of_small_values(c.disks_of(host)[0], mark)
        c.dmg('system', 'start', check=True)
        wait_until('both shards are complete', lambda: events(c).count(REPAIRED) >= 2 and all_serve(c, 2))
        c.dmg('pool', 'exclude', 'tank', '--ranks=0', check=True)
        assert {name: attributes(mnt / name) for name in marks} == right
        assert ERASED not in events(c)


def test_a_rebuild_passes_a_lost_page_and_a_retired_host_restores_its_keys():
    with Installed(hosts=3, targets=1, disk='512MiB') as c:
        mnt = start(c, 3, '--oclass=RP_2G1', '--dir-oclass=RP_2G1')
        mark = value_in_its_own_page(mnt)
        right = attributes(mnt / 'marked')
        damaged, away = (host for host in range(3) if holds(c.disks_of(host)[0], mark))
        c.dmg('pool', 'rebuild', 'stop', 'tank', check=True)
        c.dmg('pool', 'exclude', 'tank', f'--ranks={away}', check=True)
        c.dmg('system', 'stop', check=True)
        turn_bits_of_small_values(c.disks_of(damaged)[0], mark)
        c.dmg('system', 'start', check=True)
        c.dmg('pool', 'rebuild', 'start', 'tank', check=True)
        wait_until('the new replica has the lost range too', lambda: events(c).count('It has lost some keys') == 2)
        wait_until('the rebuild ends', lambda: 'rebuild completed' in events(c))
        now = attributes(mnt / 'marked')
        assert now[14] == 'EIO' and now.count('EIO') <= 3 and all(got in (want, 'EIO') for got, want in zip(now, right))
        assert 'is damaged' in c.dmg('status').out
        assert '1 unreadable' in c.daos('cont', 'list-damaged', 'tank', 'home').out
        c.dmg('pool', 'reintegrate', 'tank', f'--ranks={away}', check=True)
        wait_until('no shard lacks keys', lambda: events(c).count(REPAIRED) >= 2 and all_serve(c, 3))
        c.dmg('pool', 'exclude', 'tank', f'--ranks={away}', check=True)
        assert attributes(mnt / 'marked') == right


def test_the_last_copy_keeps_the_blocks_beside_a_lost_write():
    head, mark = os.urandom(1 << 16), b'the middle of a small write'
    with Installed(hosts=1, targets=1, disk='512MiB') as c:
        c.up().pool('tank', f'{SHARD_MB}MB')
        c.cont('tank', 'home')
        path = c.mount('tank', 'home', '--disable-caching') / 'file'
        write_at(path, 0, head)
        for n in range(24):
            write_at(path, (1 << 17) + n * 8192, (mark if n == 14 else b'').center(3000))
        c.dmg('system', 'stop', check=True)
        turn_bits_of_small_values(c.disks_of(0)[0], mark)
        c.dmg('system', 'start', check=True)
        wait_until('the cut is refused', lambda: 'It keeps serving readable data' in events(c))
        with open(path, 'rb', buffering=0) as file:
            assert file.read(len(head)) == head


def restart_without_page(c, mark, event):
    turn_bits_of_small_values(c.dir / 'disk0', mark)
    c.dmg('system', 'start', check=True)
    wait_until('the shard is open again', lambda: event in events(c))


def start_alone(c, *options):
    c.up().pool('tank', f'{SHARD_MB}MB', *options)
    c.cont()
    return c.mount('tank', 'home', '--disable-caching')


@pytest.mark.parametrize('is_cut', [True, False])
def test_a_shard_that_opens_again_still_scrubs(is_cut):
    """The pool map does not change, so the service does not send the properties again."""
    with Cluster(engines=1, targets=1, disk='512MiB') as c:
        mnt = start_alone(c, '--properties=scrub:timed,scrub_freq:1')
        write_file(mnt / 'file', 16)
        mark = value_in_its_own_page(mnt)
        if not is_cut:  # The lost version gets a readable successor.
            c.daos('cont', 'create-snap', 'tank', 'home', check=True)
            os.setxattr(mnt / 'marked', 'user.14', b'new')
        c.dmg('system', 'stop', check=True)
        restart_without_page(c, mark, 'It has lost some keys' if is_cut else 'It keeps serving readable data')
        corrupt_blocks(c.dir / 'disk0', [3])
        wait_until('the scrubber finds the block', lambda: damage(c) == (0, 1))


def write_small_files(mnt):
    marks = [f'the start of file {n:02}'.encode() for n in range(24)]
    for n, mark in enumerate(marks):
        write_at(mnt / str(n), 0, mark.ljust(3000, b'x'))
    return marks


def file_in_two_pages(disk, marks):
    """The heap lies before the log, so the first place counts."""
    return next(n for n in range(8, 16) if any(at % BLOCK > BLOCK - 2900 for at in places_of(disk, marks[n])[:1]))


def start_and_end(path):
    with open(path, 'rb', buffering=0) as file:
        return [outcome(os.pread, file.fileno(), 100, at) for at in (0, 2900)]


def test_the_last_copy_keeps_the_end_of_a_write_that_begins_in_a_lost_page():
    with Cluster(engines=1, targets=1, disk='512MiB') as c:
        mnt = start_alone(c)
        marks = write_small_files(mnt)
        c.dmg('system', 'stop', check=True)
        n = file_in_two_pages(c.dir / 'disk0', marks)
        restart_without_page(c, marks[n], 'is damaged')
        assert start_and_end(mnt / str(n)) == ['EIO', b'x' * 100]


def test_another_replica_completes_a_write_that_begins_in_a_lost_page():
    with Installed(hosts=2, targets=1, disk='512MiB') as c:
        mnt = start(c, 2, '--file-oclass=RP_2G1')
        marks = write_small_files(mnt)
        c.dmg('system', 'stop', check=True)
        turn_bits_of_small_values(c.disks_of(0)[0], marks[file_in_two_pages(c.disks_of(0)[0], marks)])
        c.dmg('system', 'start', check=True)
        wait_until('the shard is complete', lambda: REPAIRED in events(c) and all_serve(c, 2))
        c.dmg('pool', 'exclude', 'tank', '--ranks=1', check=True)
        assert all((mnt / str(n)).read_bytes() == mark.ljust(3000, b'x') for n, mark in enumerate(marks))


def test_a_drain_moves_the_end_of_a_write_that_begins_in_a_lost_page():
    with Installed(hosts=2, targets=1, disk='512MiB') as c:
        c.up().pool('tank', f'{SHARD_MB}MB', '--ranks=0', '--properties=rd_fac:0')
        c.cont('tank', 'home')
        mnt = c.mount('tank', 'home', '--disable-caching')
        marks = write_small_files(mnt)
        c.dmg('system', 'stop', check=True)
        n = file_in_two_pages(c.disks_of(0)[0], marks)
        turn_bits_of_small_values(c.disks_of(0)[0], marks[n])
        c.dmg('system', 'start', check=True)
        wait_until('the page is cut out', lambda: 'It has lost some keys' in events(c))
        c.dmg('pool', 'extend', 'tank', '--ranks=1', '--wait', check=True)
        c.dmg('pool', 'drain', 'tank', '--ranks=0', '--wait', check=True)
        assert start_and_end(mnt / str(n)) == ['EIO', b'x' * 100]


def test_a_container_without_redundancy_does_not_delay_the_repair_of_others():
    with Installed(hosts=2, targets=1, disk='512MiB') as c:
        c.up().pool('tank', f'{2 * SHARD_MB}MB', '--properties=rd_fac:0')
        c.cont('tank', 'home', '--properties=rd_fac:1')
        c.cont('tank', 'scratch')
        mnt, scratch = (c.mount('tank', name, '--disable-caching', name=name) for name in ('home', 'scratch'))
        marks = write_small_files(scratch)
        mark = value_in_its_own_page(mnt)
        right = attributes(mnt / 'marked')
        c.dmg('system', 'stop', check=True)
        turn_bits_of_small_values(c.disks_of(0)[0], mark)
        c.dmg('system', 'start', check=True)

        def is_complete():  # Reads of the only replica wait while its target is away.
            assert all((scratch / str(n)).read_bytes() == mark.ljust(3000, b'x') for n, mark in enumerate(marks))
            return REPAIRED in events(c) and all_serve(c, 2)

        wait_until('the page is cut out', lambda: 'It has lost some keys' in events(c))
        wait_until('the shard is complete', is_complete)
        c.dmg('pool', 'exclude', 'tank', '--ranks=1', '--force', check=True)
        assert attributes(mnt / 'marked') == right


def test_a_returning_host_does_not_undo_a_truncation_in_a_lost_page():
    """The leader has missed the truncation too, and has caught up when no trace of it was left."""
    def exclude(rank):
        c.dmg('pool', 'exclude', 'tank', f'--ranks={rank}', '--force', check=True)

    def reintegrate(rank, serving):
        c.dmg('pool', 'reintegrate', 'tank', f'--ranks={rank}', check=True)
        wait_until('it has caught up', lambda: all_serve(c, serving))

    def files():
        return [outcome((mnt / str(n)).read_bytes) for n in range(24)]

    leader, outdated, current = range(3)
    with Installed(hosts=3, targets=1, disk='384MiB') as c:
        c.up().pool('tank', '300MB', '--properties=rd_fac:2')
        c.cont('tank', 'home', '--file-oclass=RP_3G1')
        mnt = c.mount('tank', 'home', '--disable-caching')
        marks = write_small_files(mnt)
        right = [data[:3000 if n % 2 else 2999] for n, data in enumerate(files())]
        exclude(leader)
        for n in range(1, 24, 2):  # These files will be as the leader has left them, so it needs none of their versions.
            write_at(mnt / str(n), 3000, b'appended')
        exclude(outdated)
        for n, data in enumerate(right):
            os.truncate(mnt / str(n), len(data))
        aggregate_now(mnt)
        reintegrate(leader, 2)
        exclude(current)
        c.dmg('system', 'stop', check=True)
        disk = c.disks_of(leader)[0]
        flip_bits(disk, [at for mark in (marks[10], marks[15], STRIPE_MAGIC) for at in places_of(disk, mark)])
        c.dmg('system', 'start', check=True)
        wait_until('the page is cut out', lambda: 'It has lost some keys' in events(c))
        reintegrate(outdated, 2)
        assert [n for n, got in enumerate(files()) if got not in (right[n], 'EIO')] == []
        reintegrate(current, 3)
        wait_until('the files are repaired', lambda: 'EIO' not in files())
        assert files() == right


def stripe_with_a_lost_and_an_absent_cell(c, *sizes):
    """The cells lie in the metadata. Returns the mount, the right contents and the absent rank, when the rebuild has ended."""
    c.up().dmg('pool', 'create', 'tank', *sizes, '--properties=rd_fac:1,data_thresh:8KiB', check=True)
    c.cont('tank', 'home', '--file-oclass=EC_2P1G1', '--dir-oclass=RP_3G1', '--properties=ec_cell_sz:4KiB')
    mnt = c.mount('tank', 'home', '--disable-caching')
    marks = [[f'cell {slot} of file {n:02}'.encode() for slot in range(2)] for n in range(24)]
    right = [b''.join((b' ' * 1500 + mark).ljust(BLOCK) for mark in stripe) for stripe in marks]
    for n, data in enumerate(right):
        write_at(mnt / str(n), 0, data)
    (damaged,), (away,) = ([host for host in range(4) if holds(c.disks_of(host)[0], mark)] for mark in marks[14])
    c.dmg('pool', 'rebuild', 'stop', 'tank', check=True)
    c.dmg('pool', 'exclude', 'tank', f'--ranks={away}', check=True)
    c.dmg('system', 'stop', check=True)
    turn_bits_of_small_values(c.disks_of(damaged)[0], marks[14][0])
    c.dmg('system', 'start', check=True)
    wait_until('the page is cut out', lambda: 'It has lost some keys' in events(c))
    c.dmg('pool', 'rebuild', 'start', 'tank', '--wait', check=True)
    wait_until('a resync has followed the rebuild', lambda: events(c).count('rebuild completed') >= 2 and all_serve(c, 3))
    return mnt, right, away


def reintegrate(c, rank):
    c.dmg('pool', 'reintegrate', 'tank', f'--ranks={rank}', '--wait', check=True)
    wait_until('the pool is healthy', lambda: c.dmg('status').rc == 0 and all_serve(c, 4))


def contents(mnt):
    return [outcome((mnt / str(n)).read_bytes) for n in range(24)]


@pytest.mark.parametrize('has_data_tier', [True, False])
def test_a_returning_cell_restores_a_stripe_that_has_lost_another_one(has_data_tier):
    """While the host is away, the stripe cannot be reconstructed. The rebuild must not take it for an overwritten one."""
    with Installed(hosts=4, targets=1, disk='512MiB') as c:
        mnt, right, away = stripe_with_a_lost_and_an_absent_cell(c, f'--size={4 * SHARD_MB}MB' if has_data_tier else '--scm-size=64MiB')
        if has_data_tier:  # A lost block stands for the cell. Otherwise its range stays.
            wait_until('the lost range is filled', lambda: REPAIRED in events(c) and all_serve(c, 3))
        assert outcome((mnt / '14').read_bytes) == 'EIO' and '/14' in c.daos('cont', 'list-damaged', 'tank', 'home').out
        reintegrate(c, away)
        c.dmg('pool', 'exclude', 'tank', f'--ranks={away}', check=True)
        assert contents(mnt) == right
