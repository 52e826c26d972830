# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Parity repairs the damaged files of a backup, and daos container verify-backup finds all damage."""
import json, os, random, shutil, subprocess
import pytest
import cluster
from cluster import expect_right, wait_until
from test_backup import same
from test_backup_changes import SEED, backup, contents, restored, secret
from test_disk_faults import bad_disk  # noqa: F401

MIB = 1 << 20
FILE_NR = int(os.environ.get('BACKUP_DAMAGE_FILES', 100))
ROUNDS = int(os.environ.get('BACKUP_DAMAGE_ROUNDS', 20))


@pytest.fixture(scope='module')
def c():
    with cluster.Cluster(disk='2GiB') as c:
        c.up().pool(size='1500MB')
        yield c


def chain(c, label, *options, file_nr=3, large_mib=1, env=None):
    """Returns the folder of a full backup and two increments."""
    c.daos('cont', 'create', 'tank', label, '--type', 'POSIX', *options, check=True, env=env)
    m, rng = c.mount(cont=label, name=label, env=env), random.Random(SEED)
    (m / 'large').write_bytes(rng.randbytes(large_mib * MIB))
    for night in range(3):
        for i in range(night, file_nr, 3):
            (m / str(i)).write_bytes(rng.randbytes(rng.randrange(1, 3000)))
        assert backup(c, label, env=env)['since'] == night
    c.umount(m)
    return c.dir / f'{label}.backups'


def verify(c, place, *more):
    """Returns the exit status, {file: state}, and the backups that cannot be restored."""
    r = c.daos('-j', 'cont', 'verify-backup', '--from', place, *more)
    response = r.json['response']
    return (r.rc, {row['file']: row['state'] for row in response['damaged']},
            [row['number'] for row in response['backups'] if not row['restorable']])


def files_of(place):
    return {str(path.relative_to(place)): path.read_bytes() for path in sorted(place.glob('*/*'))}


def overwrite(path, off, data):
    with open(path, 'r+b') as f:
        f.seek(off)
        f.write(data)


def flip_bits(place, good, rng, bit_nr):
    """Returns the names of the files that it has changed."""
    for name in rng.choices(list(good), k=bit_nr):
        off = rng.randrange(len(good[name]))
        overwrite(place / name, off, bytes([good[name][off] ^ 1 << rng.randrange(8)]))
    return {name for name, data in files_of(place).items() if data != good[name]}


@pytest.mark.parametrize('label', ['plain', 'encrypted'])
def test_ten_bad_bits_cost_nothing(c, label):
    env = secret(c, 'key') if label == 'encrypted' else None
    place = chain(c, label, *(['--properties', 'encryption:aes-gcm256'] if env else []), file_nr=FILE_NR, large_mib=17, env=env)
    good, rng = files_of(place), random.Random(SEED)
    assert verify(c, place) == (0, {}, [])
    for nr in range(ROUNDS):
        hit = flip_bits(place, good, rng, 10)
        if nr == 0:
            same(restored(c, label, 3, env), contents(c, label, env))
        status, damaged, broken = verify(c, place)
        assert (status, set(damaged.values()), broken) == (1, {'repairable'}, [])
        assert set(damaged) == hit
        assert verify(c, place, '--repair')[0] == 0 and files_of(place) == good


def test_a_restore_names_the_file_that_it_has_recovered(c):
    place = chain(c, 'named')
    wanted = contents(c, 'named')
    overwrite(place / '000001/data.000000', 500_000, bytes(8 * 4096))
    description = place / '000003/backup.json'
    description.write_text(description.read_text().replace('"since": 2', '"since": 0'))
    r = c.daos('cont', 'restore', 'tank', 'named-again', '--from', place, check=True)
    assert [r.err.count(name) for name in ('000001/data.000000', '000003/backup.json', 'verify-backup')] == [1, 1, 2], r
    same(contents(c, 'named-again'), wanted)
    r = backup(c, 'named')
    assert r['since'] == 3 and '000003/backup.json is damaged' in r['notes'], r


def test_files_of_another_length_and_missing_ones(c):
    place = chain(c, 'lengths')
    good = files_of(place)
    os.truncate(place / '000001/data.000000', len(good['000001/data.000000']) - 30_000)
    (place / '000001/times.000000').write_bytes(good['000001/times.000000'] + b'more')
    (place / '000001/objects.000000').unlink()
    (place / '000002/backup.json').write_bytes(b'')
    (place / '000003/data.000000.parity').unlink()
    (place / '000003/backup.json').unlink()
    (place / '000001/backup.json').write_bytes(good['000001/backup.json'].replace(b'checksum', b'checksul').replace(b'e": 0', b'e": 1'))
    status, damaged, broken = verify(c, place, '--repair')
    assert (status, list(damaged.values()), broken) == (0, ['repaired'] * 7, []) and files_of(place) == good


def test_a_bad_sector_of_the_destination(c, bad_disk):  # noqa: F811
    place = chain(c, 'sector')
    part, real, mnt = place / '000001/data.000000', c.dir / 'real', c.dir / 'bad'
    part.rename(real)
    mnt.mkdir()
    part.symlink_to(mnt / 'disk')
    (c.dir / 'real.sectors').write_text(''.join(f'{off} 1000\n' for off in range(50_000, 1_000_000, 100_000)))
    daemon = subprocess.Popen([bad_disk, real, mnt], stderr=subprocess.DEVNULL)
    try:
        wait_until('the file is there', part.exists)
        same(restored(c, 'sector', 3), contents(c, 'sector'))
        assert verify(c, place, '--repair') == (0, {'000001/data.000000': 'repaired'}, [])
        assert not part.is_symlink() and part.read_bytes() == real.read_bytes()
    finally:
        daemon.terminate()
        daemon.wait()


def test_damage_beyond_repair_is_named_and_left_alone(c):
    place = chain(c, 'ruined')
    backup(c, 'ruined', '--full')
    overwrite(place / '000001/data.000000', 0, bytes(100_000))
    ruined = files_of(place)
    assert verify(c, place, '--repair') == (1, {'000001/data.000000': 'lost'}, [1, 2, 3]) and files_of(place) == ruined
    assert verify(c, place, '--number', 2) == (1, {'000001/data.000000': 'lost'}, [1, 2])
    assert verify(c, place, '--number', 4) == (0, {}, [])
    r = c.daos('cont', 'verify-backup', '--from', place)
    assert 'data.000000: lost' in r.out and 'backup 3 cannot be restored' in r.out and '--full' in r.err, r
    shutil.rmtree(place / '000001')
    assert verify(c, place) == (1, {}, [2, 3])
    for nr in 2, 3:
        shutil.rmtree(place / f'{nr:06}')
    assert verify(c, place) == (0, {}, [])
    shutil.rmtree(place / '000004')
    assert verify(c, place) == (1, {'000004/backup.json': 'lost'}, [4])
    r = c.daos('cont', 'verify-backup', '--from', c.dir / 'mistyped')
    assert r.rc == 1 and 'there are no backups' in r.err, r


def test_an_unreadable_file_or_a_failed_repair_does_not_end_the_verification(c):
    place = chain(c, 'unreadable')
    (place / '000002/data.000000').unlink()
    (place / '000002/data.000000').mkdir()
    (place / '000001/data.000000.new').mkdir()
    for nr in 1, 3:
        overwrite(place / f'{nr:06}/data.000000', 50, b'rot')
    states = {'000001/data.000000': 'repairable', '000002/data.000000': 'unreadable', '000003/data.000000': 'repaired'}
    assert verify(c, place, '--repair') == (1, states, [2, 3])


def test_parity_of_another_file_gives_no_wrong_bytes(c):
    place = chain(c, 'exchanged')
    shutil.copy(place / '000001/times.000000.parity', place / '000001/objects.000000.parity')
    (place / '000001/objects.000000').write_bytes(b'')
    assert verify(c, place, '--repair') == (1, {'000001/objects.000000': 'lost'}, [1, 2, 3])


def test_a_wrong_number_in_the_file_latest(c):
    place = chain(c, 'number')
    (place / 'latest').write_text('{"number": 2}')
    assert 'backup 3 exists too' in c.daos('cont', 'restore', 'tank', 'number-2', '--from', place, check=True).err
    assert verify(c, place) == (1, {'latest': 'repairable'}, [])
    assert verify(c, place, '--repair')[0] == 0 and json.loads((place / 'latest').read_text()) == {'number': 3}


def test_backups_without_parity_are_verified_too(c):
    place = chain(c, 'earlier')
    for path in place.glob('*/*.parity'):
        path.unlink()
    for path in place.glob('*/backup.json'):
        path.write_text(json.dumps({k: v for k, v in json.loads(path.read_text()).items() if k != 'checksum'}))
    assert verify(c, place) == (0, {}, []) and backup(c, 'earlier')['since'] == 3
    overwrite(place / '000002/data.000000', 50, b'rot')
    assert verify(c, place) == (1, {'000002/data.000000': 'lost'}, [2, 3, 4])


def test_a_repair_by_root_keeps_the_owner(c):
    if '4294967295' not in open('/proc/self/uid_map').read():
        pytest.skip('a user namespace has only one user')
    place = chain(c, 'owned')
    part = place / '000001/data.000000'
    for path in place, part:
        os.chown(path, 1234, 5678)
    part.chmod(0o640)
    overwrite(part, 50, b'rot')
    for name in 'lock', 'latest':
        (place / name).unlink()
    assert verify(c, place, '--repair')[0] == 0 and part.stat().st_mode & 0o777 == 0o640
    assert {(path.stat().st_uid, path.stat().st_gid) for path in (part, place / 'lock', place / 'latest')} == {(1234, 5678)}


@pytest.mark.known_defect('large-damage-ends-a-chain')
def test_large_damage_in_one_file_spares_the_others(c):
    place = chain(c, 'nightly')
    overwrite(place / '000001/data.000000', 400_000, bytes(200_000))
    is_noticed = backup(c, 'nightly')['since'] == 0
    c.daos('cont', 'restore', 'tank', 'morning', '--from', place)
    has_file = c.daos('fs', 'get-attr', 'tank', 'morning', '--dfs-path', '/2').rc == 0
    expect_right(is_noticed or has_file, 'a backup that has succeeded restores nothing')
