# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Bits turn on the disk of an engine that runs: nobody reads a wrong byte, and the blocks get their bytes back from other copies."""
import errno, os, random, re
import pytest
import cluster
from cluster import store, wait_until
from disk_images import blocks_with, flip_bits, places_of, spans_of

BLOCK, MARK = 4096, b'a block of a file'
STRIPE_MAGIC = b'daStripe'
rnd = random.Random(int(os.environ.get('SEED', '1')))


def write_file(path, block_nr, first=0):
    data = b''.join((MARK + i.to_bytes(4, 'big')).ljust(32) + rnd.randbytes(BLOCK - 32) for i in range(first, first + block_nr))
    with open(path, 'wb', buffering=0) as f:
        for at in range(0, len(data), 128 * BLOCK):  # the kernel would cut longer writes in the middle of a block
            f.write(data[at:at + 128 * BLOCK])
        os.fsync(f.fileno())
    return data


def copies_on(disk):
    """The number and the place of each block of the file. A write that was repeated leaves a second copy in free space."""
    return [(int.from_bytes(block[len(MARK):len(MARK) + 4], 'big'), at) for at, block in blocks_with(disk, MARK)]


def blocks_on(disk):
    """Where each block of the file is, by its number."""
    return dict(copies_on(disk))


def turn_bits(disk, places, first=32):
    with open(disk, 'r+b', buffering=0) as f:
        os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)  # whole blocks are written back, and no others
        os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_RANDOM)
        for at in places:
            block = bytearray(os.pread(f.fileno(), BLOCK, at))
            block[rnd.randrange(first, BLOCK)] ^= 1 << rnd.randrange(8)
            os.pwrite(f.fileno(), block, at)
        os.fsync(f.fileno())


def blocks_at(disk, places):
    with open(disk, 'rb') as f:
        os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        return [os.pread(f.fileno(), BLOCK, at) for at in places]


def corrupt_blocks(disk, numbers):
    """Hits all copies, because only the engine knows which one is in use. Returns a function that gives the unrepaired blocks."""
    numbers = set(numbers)
    found, places = zip(*((nr, at) for nr, at in copies_on(disk) if nr in numbers))
    assert set(found) == numbers
    before = blocks_at(disk, places)
    turn_bits(disk, places)
    return lambda: numbers - {nr for nr, was, now in zip(found, before, blocks_at(disk, places)) if now == was}


def damage(c):
    """Mended, left."""
    m = re.search(r'Damaged blocks: (\d+) repaired from other replicas, (\d+) left', c.dmg('pool', 'query', 'tank').out)
    return (int(m[1]), int(m[2])) if m else (0, 0)


def thousand_bits(*cont_options):
    with cluster.Cluster(engines=2, targets=1, disk='512MiB') as c:
        c.up()
        c.pool('tank', '400MB', '--properties=rd_fac:1,scrub:off')
        c.cont('tank', 'home', *cont_options)
        path = c.mount('tank', 'home', '--disable-caching') / 'file'
        data = write_file(path, 2048)
        disk = c.dir / 'disk1'
        numbers, places = zip(*copies_on(disk))
        assert len(set(numbers)) == 2048
        corrupt_blocks(disk, rnd.sample(range(2048), 1000))
        with open(path, 'rb', buffering=0) as f:  # the rest is the scrubber's to find
            assert f.read(2 << 20) == data[:2 << 20]
        c.dmg('pool', 'set-prop', 'tank', 'scrub:timed,scrub_thresh:500', check=True)
        wait_until('a pass of a week begins', lambda: 'Scrubbing on 2 targets' in c.dmg('pool', 'query', 'tank').out)
        c.dmg('pool', 'set-prop', 'tank', 'scrub:lazy', check=True)
        wait_until('it ends, and all is mended', lambda: damage(c) == (1000, 0), 300)
        assert set(blocks_at(disk, places)) >= {data[at:at + BLOCK] for at in range(0, len(data), BLOCK)}
        assert path.read_bytes() == data
        wait_until('an event says so', lambda: re.search('1000 repaired', c.dmg('system', 'events').out))
        wait_until('and that no other could take its data', lambda: 'scrub_thresh, and stays in service' in c.dmg('system', 'events').out)


@pytest.mark.quick
def test_a_thousand_bits_are_found_and_mended():
    thousand_bits()


def test_a_thousand_bits_are_mended_in_a_container_with_checksums():
    thousand_bits('--properties=cksum:crc32')


def test_a_target_is_drained_at_the_threshold_that_the_system_gives_its_pools():
    def scrubbing(pool):
        return [p['text'] for p in c.dmg('-j', 'pool', 'get-prop', pool, 'scrub,scrub_thresh').json['response']]

    def states(rank):
        return [t['target_state'] for t in c.dmg('-j', 'pool', 'query-targets', 'tank', f'--rank={rank}').json['response']['infos']]

    with cluster.Cluster(engines=3, targets=1, disk='512MiB') as c:
        c.up()
        c.pool('tank', '300MB', '--properties=rd_fac:1,scrub:off')
        c.cont()
        path = c.mount('tank', 'home', '--disable-caching') / 'file'
        data = write_file(path, 2048)
        rank, places = max(enumerate(blocks_on(c.dir / f'disk{i}') for i in range(3)), key=lambda found: len(found[1]))
        corrupt_blocks(c.dir / f'disk{rank}', rnd.sample(list(places), 20))
        refused = c.dmg('system', 'set-prop', 'pool_scrub_mode:often')
        assert refused.rc != 0 and 'lazy' in refused.err, refused
        c.dmg('system', 'set-prop', 'pool_scrub_mode:lazy,pool_scrub_thresh:20', check=True)
        c.pool('later', '150MB', '--properties=scrub:off')
        assert (scrubbing('tank'), scrubbing('later')) == (['lazy', '20'], ['off', '20'])
        wait_until('an event says so', lambda: 'scrub_thresh, and is drained' in c.dmg('system', 'events').out)
        wait_until('its data is elsewhere', lambda: sorted(states(r) for r in range(3)) == [['down_out'], ['up_in'], ['up_in']])
        assert path.read_bytes() == data


def test_a_block_that_is_lost_holds_up_no_copying():
    """It is lost on the new place, too, and nothing else is."""
    with cluster.Cluster(engines=2, targets=1, disk='512MiB') as c:
        c.up()
        c.pool('tank', '200MB', '--properties=rd_fac:0', '--ranks=0')
        c.cont()
        path = c.mount('tank', 'home', '--disable-caching') / 'file'
        data = write_file(path, 256)
        for disk in c.dir.glob('disk?'):
            turn_bits(disk, [at for i, at in blocks_on(disk).items() if i == 100])
        c.dmg('pool', 'extend', 'tank', '--ranks=1', '--wait', check=True, timeout=300)
        c.dmg('pool', 'drain', 'tank', '--ranks=0', '--wait', check=True, timeout=300)
        assert damage(c)[1] >= 1
        with open(path, 'r+b', buffering=0) as f:
            assert os.pread(f.fileno(), 100 * BLOCK, 0) == data[:100 * BLOCK]
            assert os.pread(f.fileno(), len(data), 101 * BLOCK) == data[101 * BLOCK:]
            try:
                raise AssertionError(f'{len(os.pread(f.fileno(), BLOCK, 100 * BLOCK))} lost bytes were read')
            except OSError as e:
                assert e.errno == errno.EIO, e
            os.pwrite(f.fileno(), data[100 * BLOCK:101 * BLOCK], 100 * BLOCK)
        assert path.read_bytes() == data


def all_serve(c, target_nr):
    pool = c.dmg('-j', 'pool', 'query', 'tank').json['response']
    return pool['active_targets'] == target_nr and pool['rebuild']['state'] != 'busy'


def small_files(mnt):
    files = {f'file{i}': b'a small value' + rnd.randbytes(100) for i in range(40)}
    for name, data in files.items():
        (mnt / name).write_bytes(data)
    store(mnt)
    return files


def turn_bits_of_small_values(disk, only):
    """In heap and log, of the values that contain these bytes. All parity is destroyed too, so those pages are lost."""
    places = places_of(disk, only)
    assert places
    flip_bits(disk, places + places_of(disk, STRIPE_MAGIC))


def flip_in_shards(disk, pattern, shard_nr=None):
    """Flips a bit behind each match in the first shards of the disk, and destroys all parity. A second call undoes the flips."""
    heaps, spans = [at for at, _ in blocks_with(disk, b'ddaometa') if at % (1 << 20) == 0], spans_of(disk, pattern)
    shards = [[end for start, end in spans if heap <= start < after] for heap, after in zip(heaps, heaps[1:] + [disk.stat().st_size])]
    places = sum([shard for shard in shards if shard][:shard_nr], [])
    assert places
    flip_bits(disk, places + places_of(disk, STRIPE_MAGIC))


def lose_roots(disk, shard_nr=None):
    """Such shards do not open, and cannot be repaired in place."""
    flip_in_shards(disk, b'daospool', shard_nr)


def test_an_engine_with_damaged_metadata_is_filled_anew():
    with cluster.Cluster(engines=2, targets=2, disk='256MiB') as c:
        c.up()
        c.pool('tank', '200MB', '--properties=rd_fac:1')
        c.cont()
        mnt = c.mount('tank', 'home', '--disable-caching')
        files = small_files(mnt)
        for shard_nr in 1, 2:
            before = c.dmg('system', 'events').out.count('being rebuilt from replicas')
            c.stop('server1')
            lose_roots(c.dir / 'disk1', shard_nr)
            c.start_server(1)
            wait_until('its shards are emptied',
                       lambda: c.dmg('system', 'events').out.count('being rebuilt from replicas') == before + shard_nr)
            wait_until('all serve', lambda: all_serve(c, 4))
        c.dmg('pool', 'exclude', 'tank', '--ranks=0', check=True)
        assert {name: (mnt / name).read_bytes() for name in files} == files


def test_damaged_metadata_without_a_copy_is_left_alone():
    with cluster.Cluster(engines=1, targets=2, disk='256MiB') as c:
        c.up()
        c.pool('tank', '100MB')
        c.cont()
        mnt = c.mount('tank', 'home', '--disable-caching')
        files = small_files(mnt)
        c.umount(mnt)
        c.stop('server0')
        lose_roots(c.dir / 'disk0', 1)
        c.start_server(0)
        wait_until('an event says so', lambda: 'because the pool has too few replicas' in c.dmg('system', 'events').out)
        c.stop('server0')
        lose_roots(c.dir / 'disk0', 1)  # back
        c.start_server(0)
        c.wait_joined()
        mnt = c.mount('tank', 'home', '--disable-caching')
        assert {name: (mnt / name).read_bytes() for name in files} == files


def beyond_the_cache(c, *properties, in_key=False):
    """Files in pages that the last engine does not read when it starts; one of them is damaged."""
    c.env['DAOS_META_CACHE_MB'] = '1'
    c.up()
    c.pool('tank', '100MB', '--tier-ratio=30,70', *properties)
    c.cont()
    mnt = c.mount('tank', 'home', '--disable-caching')
    files = {f'file{i}': b'a small value' + rnd.randbytes(3000) for i in range(500)}
    for name, data in files.items():
        (mnt / name).write_bytes(data)
    c.umount(mnt)
    last = c.engines - 1
    c.stop(f'server{last}')
    turn_bits_of_small_values(c.dir / f'disk{last}', b'file250' if in_key else files['file250'][:100])
    c.start_server(last)
    wait_until('it has joined again', lambda: c.join_nr()[last] == 2)
    return files, c.mount('tank', 'home', '--disable-caching')


def test_a_damaged_page_is_found_by_the_scrubber_and_its_keys_are_copied():
    with cluster.Cluster(engines=2, targets=1, disk='256MiB') as c:
        files, mnt = beyond_the_cache(c, '--properties=rd_fac:1')
        assert {name: (mnt / name).read_bytes() for name in files} == files
        wait_until('the restarted rank serves', lambda: all_serve(c, 2))
        c.dmg('pool', 'scrub', 'tank', check=True)
        wait_until('its shard is complete', lambda: 'It lacks no keys now' in c.dmg('system', 'events').out)
        wait_until('all serve', lambda: all_serve(c, 2))
        c.dmg('pool', 'exclude', 'tank', '--ranks=0', check=True)
        assert {name: (mnt / name).read_bytes() for name in files} == files


def test_a_scrub_names_the_ranks_that_it_omits():
    with cluster.Cluster(engines=2, targets=1, disk='256MiB') as c:
        c.up().pool('tank', '100MB', '--properties=rd_fac:1')
        assert c.dmg('pool', 'scrub', 'tank', '--wait', check=True).err == ''
        c.dmg('pool', 'exclude', 'tank', '--ranks=1', check=True)
        assert 'ranks [1] are out of service' in c.dmg('pool', 'scrub', 'tank', '--wait', check=True).err
        assert c.dmg('-j', 'pool', 'scrub', 'tank', check=True).json['response']['absent_ranks'] == [1]


def test_a_damaged_page_without_a_copy_takes_only_what_it_holds():
    with cluster.Cluster(engines=1, targets=1, disk='256MiB') as c:
        files, mnt = beyond_the_cache(c)
        lost = []
        for name, data in files.items():
            try:
                assert (mnt / name).read_bytes() == data
            except OSError as error:
                assert error.errno == errno.EIO
                lost.append(name)
        assert 'file250' in lost and len(lost) <= 3, lost
        wait_until('an event says so', lambda: 'It has lost some keys' in c.dmg('system', 'events').out)
        (mnt / 'new').write_text('written')
        assert (mnt / 'new').read_text() == 'written'
        listed = c.daos('cont', 'list-damaged', 'tank', 'home', check=True).out
        for name in lost:
            assert name in listed
            assert (mnt / name).stat().st_size == len(files[name])
            (mnt / name).unlink()
        wait_until('nothing is unreadable', lambda: 'unreadable ' not in c.daos('cont', 'list-damaged', 'tank', 'home', check=True).out)


class OneEngineGarblesCells(cluster.Cluster):
    """A bit of each cell flips in the memory of rank 3, before its blocks get their checksums."""

    def start(self, name, *args, env=None):
        faults = {'DAOS_FAULTS': 'obj_cells=corrupt:1,prob=1000000'} if name == 'server3' else {}
        return super().start(name, *args, env={**(env or {}), **faults})


@pytest.mark.parametrize('oclass, is_proved', [('EC_2P2G1', True), ('EC_2P1G1', False)])
def test_a_spare_parity_overrules_the_wrong_checksum_of_a_corrupt_cell(oclass, is_proved):
    with OneEngineGarblesCells(engines=4, targets=1, disk='256MiB') as c:
        c.up().pool('tank', '400MB', '--properties=rd_fac:1,scrub:off')
        c.cont('tank', 'home', f'--file-oclass={oclass}', '--properties=ec_cell_sz:64KiB')
        m, disk = c.mount('tank', 'home', '--disable-caching'), c.dir / 'disk3'
        data = b''.join(write_file(m / str(n), 96, 96 * n) for n in range(12))
        c.umount(m)
        c.dmg('system', 'stop', check=True)  # which writes the blocks to their places
        right = {data[at:at + 32]: data[at:at + BLOCK] for at in range(0, len(data), BLOCK)}
        wrong = {at: right[block[:32]] for at, block in blocks_with(disk, MARK) if right.get(block[:32], block) != block}
        assert wrong
        turn_bits(disk, wrong)
        c.dmg('system', 'start', check=True)
        scrub = c.dmg('pool', 'scrub', 'tank', '--wait')
        assert (scrub.rc == 0) == is_proved, scrub
        assert (blocks_at(disk, wrong) == list(wrong.values())) == is_proved
