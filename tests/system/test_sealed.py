# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Containers with checksums, compression and encryption, through mounts and commands."""
import os, pathlib, random
import pytest
from cluster import Cluster, store
from disk_images import flip_bits, places_of

rnd = random.Random(int(os.environ.get('SEED', '1')))
MIB = 1 << 20


def secret(c: Cluster, name: str) -> pathlib.Path:
    path = c.dir / name
    path.write_text(rnd.randbytes(32).hex() + '\n')
    return path


def pieces_in(disk: pathlib.Path, files: list[bytes]) -> int:
    """How many 8 bytes at a multiple of 8 of the disk are somewhere in the files. Each piece of 16 bytes, wherever it is, has such."""
    words = {w for data in files for at in range(8) for w in memoryview(data[at:][:(len(data) - at) // 8 * 8]).cast('Q')}
    zeroes, found = bytes(MIB), 0
    with open(disk, 'rb') as f:
        while part := f.read(MIB):
            if part != zeroes:
                found += len(words.intersection(memoryview(part).cast('Q')))
    return found


@pytest.mark.quick
def test_storage_holds_nothing_of_encrypted_files():
    """Small files are in heap and log, large ones on the data blob. A plain container shows that the search finds what is there."""
    with Cluster(targets=1, disk='512MiB') as c:
        c.up()
        c.pool('tank', '300MB')
        key = secret(c, 'key')
        c.env['DAOS_KEY_FILE'] = str(key)
        written = {}
        for label, props in (('plain', 'cksum:crc32'), ('xts', 'encryption:aes-xts256'), ('gcm', 'encryption:aes-gcm128,compression:lz4')):
            c.cont('tank', label, '--properties', props)
            mnt = c.mount('tank', label, '--disable-caching', name=label)
            written[label] = [rnd.randbytes(size) for size in (40, 3000, 9000, 70001)]
            for i, data in enumerate(written[label]):
                (mnt / str(i)).write_bytes(data)
            store(mnt)
            os.setxattr(mnt / '0', 'user.note', written[label][0][::-1])
            assert [(mnt / name).read_bytes() for name in sorted(os.listdir(mnt))] == written[label]
            written[label].append(os.getxattr(mnt / '0', 'user.note'))
            c.umount(mnt)
        c.down()
        assert pieces_in(c.dir / 'disk0', written['plain']) >= sum(map(len, written['plain'])) // 8 - 20
        assert pieces_in(c.dir / 'disk0', [*written['xts'], *written['gcm'], key.read_bytes()]) == 0


def test_a_secret_is_changed_and_a_clone_is_encrypted_too():
    with Cluster(targets=1, disk='512MiB') as c:
        c.up()
        c.pool('tank', '300MB')
        old, new = {'DAOS_KEY_FILE': str(secret(c, 'old'))}, {'DAOS_KEY_COMMAND': f'cat {secret(c, "new")}'}
        create = ('cont', 'create', 'tank', 'home', '--type=POSIX', '--properties=encryption:aes-gcm256,compression:zstd')
        r = c.daos(*create)
        assert r.rc == 1 and 'DAOS_KEY_FILE' in r.err, r
        c.daos(*create, env=old, check=True)
        mnt = c.mount(env=old)
        (mnt / 'file').write_text('kept')
        r = c.daos('cont', 'set-key', 'tank', 'home', '--key-file', c.dir / 'new')
        assert r.rc == 1 and 'current secret' in r.err, r
        c.daos('cont', 'set-key', 'tank', 'home', '--key-file', c.dir / 'new', env=old, check=True)
        assert (mnt / 'file').read_text() == 'kept'
        c.umount(mnt)
        for env in {}, old:
            assert c.run('dfuse', '-m', mnt, '--pool', 'tank', '--container', 'home', env=env).rc != 0
        c.daos('cont', 'clone', '--src', 'daos://tank/home', '--dst', 'daos://tank/copy', env=new, check=True)
        shown = c.daos('cont', 'get-prop', 'tank', 'copy', check=True).out
        assert 'aes-gcm256' in shown and 'zstd' in shown, shown
        for label in 'home', 'copy':
            mnt = c.mount('tank', label, env=new)
            assert (mnt / 'file').read_text() == 'kept'
            c.umount(mnt)
        c.wait_closed('tank', 'copy', env=new)
        c.daos('cont', 'destroy', 'tank', 'copy', check=True)


def spoil(disk: pathlib.Path, found_by: bytes) -> None:
    """Turn a bit of the block that has these bytes, if one has."""
    flip_bits(disk, places_of(disk, found_by)[:1])


def test_parcels_move_to_another_rank_as_they_are():
    """With a snapshot, chunks that were cut by later writes, and a chunk that is lost: which stays so, and holds up nothing."""
    with Cluster(engines=2, targets=1, disk='512MiB') as c:
        c.up()
        c.pool('tank', '200MB', '--properties=rd_fac:0', '--ranks=0')
        c.env['DAOS_KEY_FILE'] = str(secret(c, 'key'))
        c.cont('tank', 'home', '--properties=encryption:aes-xts128,compression:deflate,cksum:sha256')
        c.cont('tank', 'summed', '--properties=cksum:crc64')
        mnt, summed = c.mount('tank', 'home', '--disable-caching'), c.mount('tank', 'summed', '--disable-caching', name='summed')
        first = rnd.randbytes(MIB) + rnd.randbytes(MIB // 2).hex().encode()
        data = bytearray(first)
        (mnt / 'file').write_bytes(first)
        c.daos('cont', 'create-snap', 'tank', 'home', '--snap=first', check=True)
        with open(mnt / 'file', 'r+b', buffering=0) as f:
            for at in rnd.sample(range(len(data) - 100), 400):
                data[at:at + 100] = rnd.randbytes(100)
                os.pwrite(f.fileno(), data[at:at + 100], at)
        other = rnd.randbytes(8 * 32768)
        with open(summed / 'file', 'wb', buffering=0) as f:
            f.write(other)
        for disk in c.dir.glob('disk?'):
            spoil(disk, other[3 * 32768 + 5000:][:32])
        c.dmg('pool', 'extend', 'tank', '--ranks=1', '--wait', check=True, timeout=300)
        c.dmg('pool', 'drain', 'tank', '--ranks=0', '--wait', check=True, timeout=300)
        assert (mnt / 'file').read_bytes() == data
        assert (mnt / '.snapshots/first/file').read_bytes() == first
        with open(summed / 'file', 'r+b', buffering=0) as f:
            assert os.pread(f.fileno(), 3 * 32768, 0) + os.pread(f.fileno(), MIB, 4 * 32768) == other[:3 * 32768] + other[4 * 32768:]
            try:
                raise AssertionError(f'{len(os.pread(f.fileno(), 1, 3 * 32768))} lost bytes were read')
            except OSError:
                os.pwrite(f.fileno(), other[3 * 32768:4 * 32768], 3 * 32768)
        assert (summed / 'file').read_bytes() == other
