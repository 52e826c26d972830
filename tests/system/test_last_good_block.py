# SPDX-License-Identifier: BSD-2-Clause-Patent
"""A rank returns with the only readable copy of some blocks. The other replica has merged its extents meanwhile."""
import errno, os, random, time
from concurrent.futures import ThreadPoolExecutor
import pytest
from cluster import Cluster, expect_right, wait_until
from defects import outcome
from disk_images import blocks_with
from file_trees import write_at
from test_scrub import BLOCK, MARK, blocks_on, turn_bits

PIECE_BLOCKS, FILE_BLOCKS = 8, 32
MARGIN_S = 1  # A rank may have missed writes that are so much older than the first one without it (dtx_witness.c).
rng = random.Random(1)


def blocks(first, nr):
    return b''.join((MARK + i.to_bytes(4, 'big')).ljust(32) + rng.randbytes(BLOCK - 32) for i in range(first, first + nr))


def append_in_pieces(path, first, nr=FILE_BLOCKS):
    data = blocks(first, nr)
    for at in range(0, len(data), PIECE_BLOCKS * BLOCK):
        write_at(path, at, data[at:at + PIECE_BLOCKS * BLOCK])
    return data


def aggregate_now(mnt):
    """A target that runs out of space aggregates without its usual delay."""
    with pytest.raises(OSError) as full:
        for n in range(1000):
            write_at(mnt / 'filler', n << 20, bytes([1]) * (1 << 20))
    assert full.value.errno == errno.ENOSPC
    os.unlink(mnt / 'filler')


def test_a_returning_rank_repairs_the_source_but_never_with_outdated_bytes():
    with Cluster(engines=2, targets=1, disk='384MiB') as c:
        c.up()
        c.pool('tank', '200MB', '--properties=rd_fac:1')
        c.cont('tank', 'home', '--file-oclass=RP_2G1')
        mnt = c.mount('tank', 'home', '--disable-caching')
        files = {name: append_in_pieces(mnt / name, 100 * n) for n, name in enumerate(('first', 'last', 'grown', 'changed'))}
        away = 1 - c.dmg('-j', 'pool', 'query', 'tank').json['response']['svc_reps'][0]
        server = next(i for i in range(2) if f'joined as rank {away}' not in c.console(f'server{i}'))
        c.dmg('system', 'stop', f'--ranks={away}', check=True)
        c.dmg('pool', 'exclude', 'tank', f'--ranks={away}', check=True)
        more = blocks(200 + FILE_BLOCKS, PIECE_BLOCKS)
        write_at(mnt / 'grown', len(files['grown']), more)
        files['grown'] += more
        write_at(mnt / 'changed', 0, blocks(400, PIECE_BLOCKS))
        aggregate_now(mnt)
        c.umount(mnt)

        disk = c.dir / f'disk{server}'
        places = blocks_on(disk)
        turn_bits(disk, [places[n] for n in (0, 9, 10, 100 + FILE_BLOCKS - 1, 203, 402)])
        c.dmg('system', 'stop', check=True)  # which empties the engine's cache of blocks
        c.dmg('system', 'start', check=True)
        c.dmg('pool', 'reintegrate', 'tank', f'--ranks={away}', check=True)
        wait_until('it has caught up', lambda: c.dmg('-j', 'pool', 'query', 'tank').json['response']['state'] == 'Ready')

        mnt = c.mount('tank', 'home', '--disable-caching')
        for name in 'first', 'last', 'grown':
            assert (mnt / name).read_bytes() == files[name], name
        with open(mnt / 'changed', 'rb', buffering=0) as f:
            assert os.pread(f.fileno(), BLOCK, PIECE_BLOCKS * BLOCK) == files['changed'][PIECE_BLOCKS * BLOCK:][:BLOCK]
            with pytest.raises(OSError) as lost:
                os.pread(f.fileno(), BLOCK, 2 * BLOCK)
            assert lost.value.errno == errno.EIO


@pytest.mark.parametrize('engines', [2, 3], ids=['resync', 'migration'])
def test_a_read_waits_for_the_intact_replica_that_is_catching_up(engines):
    """The replicas have the same extents, so the returning rank repairs nothing before it is in service."""
    def query():
        return c.dmg('-j', 'pool', 'query', 'tank').json['response']

    with Cluster(engines=engines, targets=1, disk='384MiB') as c:
        c.up()
        c.pool('tank', '400MB', '--properties=rd_fac:1')
        c.cont('tank', 'home', '--file-oclass=RP_2G1')
        mnt = c.mount('tank', 'home', '--disable-caching')
        files = {100 * n: blocks(100 * n, PIECE_BLOCKS) for n in range(8)}
        for first, data in files.items():
            write_at(mnt / str(first), 0, data)
        c.umount(mnt)
        away = (query()['svc_reps'][0] + 1) % engines
        c.dmg('system', 'stop', check=True)  # which writes the blocks to their places, and empties the cache
        disks = {i: blocks_on(c.dir / f'disk{i}') for i in range(engines)}
        intact = disks.pop(next(i for i in disks if f'joined as rank {away}' in c.console(f'server{i}')))
        damaged = [first for first in files if first in intact]
        assert damaged
        for i, places in disks.items():
            turn_bits(c.dir / f'disk{i}', [places[first] for first in damaged if first in places])
        c.dmg('system', 'start', check=True)
        c.dmg('pool', 'exclude', 'tank', f'--ranks={away}', check=True)
        wait_until('its data is rebuilt', lambda: engines == 2 or query()['rebuild']['state'] == 'done')
        mnt = c.mount('tank', 'home', '--disable-caching')
        for n in range(12):  # The catch-up takes a while.
            write_at(mnt / f'missed{n}', 0, bytes([1]) * (4 << 20))
        assert outcome((mnt / str(damaged[0])).read_bytes) == 'EIO'

        with ThreadPoolExecutor() as pool:
            reintegration = pool.submit(c.dmg, 'pool', 'reintegrate', 'tank', f'--ranks={away}', check=True)
            wait_until('the rank begins to catch up', lambda: query()['disabled_targets'] == 0)
            assert [first for first in damaged if outcome((mnt / str(first)).read_bytes) != files[first]] == []
            reintegration.result()


@pytest.mark.parametrize('used, has_checksum, grows', [
    (BLOCK, True, True), (2, True, True), (2, False, False),
    pytest.param(2, False, True, marks=pytest.mark.known_defect('lost-mark-replaces-good-block'))])
def test_a_returning_rank_keeps_a_block_that_the_others_have_stored_as_lost(used, has_checksum, grows):
    """One rank has corrupt blocks, and another has copied them as lost. The third returns with them while the first is away."""
    def state(rank):
        return c.dmg('-j', 'pool', 'query-targets', 'tank', f'--rank={rank}').json['response']['infos'][0]['target_state']

    def exclude(rank):
        c.dmg('pool', 'exclude', 'tank', f'--ranks={rank}', '--force', check=True)

    def reintegrate(rank):
        c.dmg('pool', 'reintegrate', 'tank', f'--ranks={rank}', check=True)
        wait_until('it has caught up', lambda: state(rank) == 'up_in')

    def disk_of(rank):
        return next(c.dir / f'disk{i}' for i in range(3) if f'joined as rank {rank}' in c.console(f'server{i}'))

    def unreadable():
        with open(mnt / 'file', 'rb', buffering=0) as f:
            got = [outcome(os.pread, f.fileno(), BLOCK, n * BLOCK) for n in range(FILE_BLOCKS)]
        assert all(block in ('EIO', data[n * BLOCK:][:BLOCK]) for n, block in enumerate(got))
        return [n for n, block in enumerate(got) if block == 'EIO']

    def overwrite(numbers):  # Only the last bytes of these blocks stay in use. Their pieces cannot be merged afterwards.
        for at in (n * BLOCK for n in numbers if used < BLOCK):
            data[at:at + BLOCK - used] = bytes([2]) * (BLOCK - used)
            write(at, data[at:at + BLOCK - used])

    def write(at, part):
        wait_until('the space of the filler is free', lambda: outcome(write_at, mnt / 'file', at, part) != 'ENOSPC')

    def are_neighbours(places, a, b):
        return places[b] - places[a] == (b - a) * BLOCK

    corrupt, marked, intact = range(3)
    damaged = list(range(3, FILE_BLOCKS, PIECE_BLOCKS))  # One in each piece, because only neighbours on the disk are merged.
    with Cluster(engines=3, targets=1, disk='384MiB') as c:
        c.up()
        # With 64 MiB free, a target would zero blocks ahead of small writes, and put those elsewhere meanwhile (vos_prepare.c).
        c.pool('tank', '180MB', '--properties=rd_fac:2')
        c.cont('tank', 'home', '--file-oclass=RP_3G1')
        mnt = c.mount('tank', 'home', '--disable-caching')
        exclude(marked)
        data = bytearray(append_in_pieces(mnt / 'file', 0, FILE_BLOCKS if grows else FILE_BLOCKS // 2))
        if not grows:  # Only the intact rank merges the first half, and only the others merge the second.
            exclude(corrupt)
            aggregate_now(mnt)
            reintegrate(corrupt)
            for n in range(FILE_BLOCKS // 2, FILE_BLOCKS, PIECE_BLOCKS):
                data += blocks(n, PIECE_BLOCKS)
                write(n * BLOCK, data[n * BLOCK:])
            written = time.monotonic()
            wait_until('the writes are certain to precede the absence', lambda: time.monotonic() > written + MARGIN_S)
        exclude(intact)
        if grows:  # A merged extent gets the epoch of this write, which the intact rank has missed.
            write_at(mnt / 'file', len(data), blocks(FILE_BLOCKS, PIECE_BLOCKS))
        unmerged = [] if grows else damaged[:2]
        overwrite(unmerged)
        aggregate_now(mnt)
        overwrite(damaged[len(unmerged):])
        c.umount(mnt)

        assert set(damaged) <= set(blocks_on(disk_of(intact)))
        places = blocks_on(disk_of(corrupt))
        if grows:
            assert are_neighbours(places, damaged[-1], FILE_BLOCKS), 'the missed write cannot have been merged'
        else:
            assert are_neighbours(blocks_on(disk_of(intact)), *damaged[:2]), 'the returning rank cannot have merged its pieces'
        turn_bits(disk_of(corrupt), [places[n] for n in damaged], first=BLOCK - 2)
        if not has_checksum:  # Rot in the unused bytes spoils it. Earlier releases stored none at all.
            for n in damaged:
                write_at(disk_of(corrupt), places[n] + 100, b'rotten bytes')
        c.dmg('system', 'stop', check=True)  # which empties the engine's cache of blocks
        c.dmg('system', 'start', check=True)
        reintegrate(marked)
        mnt = c.mount('tank', 'home', '--disable-caching')
        assert state(intact) != 'up_in' and unreadable() == damaged
        exclude(corrupt)
        reintegrate(intact)
        reintegrate(corrupt)
        expect_right(unreadable() == [], 'the last intact copy of a block is gone')


def test_replicas_that_have_merged_differently_are_not_copied():
    def query():
        return c.dmg('-j', 'pool', 'query', 'tank').json['response']

    with Cluster(engines=2, targets=1, disk='384MiB') as c:
        c.up()
        c.pool('tank', '200MB', '--properties=rd_fac:1')
        c.cont('tank', 'home', '--file-oclass=RP_2G1')
        mnt = c.mount('tank', 'home', '--disable-caching')
        files = {mnt / str(n): append_in_pieces(mnt / str(n), 100 * n) for n in range(8)}
        away = 1 - query()['svc_reps'][0]
        c.dmg('system', 'stop', f'--ranks={away}', check=True)
        c.dmg('pool', 'exclude', 'tank', f'--ranks={away}', check=True)
        files[mnt / '0'] = append_in_pieces(mnt / '0', 900)
        aggregate_now(mnt)
        wait_until('the space of the filler is free', lambda: outcome(write_at, mnt / 'probe', 0, bytes(4 << 20)) != 'ENOSPC')
        disk = next(c.dir / f'disk{i}' for i in range(2) if f'joined as rank {away}' in c.console(f'server{i}'))
        c.dmg('system', 'start', f'--ranks={away}', check=True)
        c.dmg('pool', 'reintegrate', 'tank', f'--ranks={away}', check=True)
        wait_until('it has caught up', lambda: query()['state'] == 'Ready')
        # A copy leaves the old blocks behind in free space. Only the overwritten file may have two sets.
        assert len(list(blocks_with(disk, MARK))) <= 9 * FILE_BLOCKS
        c.dmg('pool', 'exclude', 'tank', f'--ranks={1 - away}', check=True)
        assert all(path.read_bytes() == data for path, data in files.items())
