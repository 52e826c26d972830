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


# ---- restore --salvage ----

def tree(top):
    return {f'/{path.relative_to(top)}': (path.read_bytes(), path.stat().st_mtime_ns) for path in top.rglob('*') if path.is_file()}


def salvage(c, place, label, env=None):
    """Returns the result, {path: kind} of what it has left out, and the files of the new container."""
    r = c.daos('-j', 'cont', 'restore', 'tank', label, '--from', place, '--salvage', env=env)
    rows = r.json['response'].get('left_out', [])
    assert r.rc == bool(rows), r
    m = c.mount(cont=label, name=label, env=env)
    files = tree(m)
    c.umount(m)
    return r, {row.get('path') or row['object']: row['kind'] for row in rows}, files


def ruin(part, text):
    """Damages the block with `text`, and all of the parity but its checksums."""
    overwrite(part, part.read_bytes().index(text), b'rot')
    parity = part.with_name(part.name + '.parity')
    overwrite(parity, 1000, bytes(parity.stat().st_size - 1000))


def padded(text):
    """No block with `text` has bytes of another file."""
    return bytes(20_000) + text + bytes(20_000)


def test_large_damage_in_one_file_spares_the_others(c):
    place = chain(c, 'nightly', large_mib=2)
    m = c.mount(cont='nightly', name='nightly')
    os.link(m / 'large', m / 'link')
    backup(c, 'nightly')
    wanted = tree(m)
    c.umount(m)
    r, left_out, files = salvage(c, place, 'whole')
    assert left_out == {} and files == wanted
    overwrite(place / '000001/data.000000', 1_400_000, bytes(200_000))
    r = c.daos('cont', 'restore', 'tank', 'morning', '--from', place)
    assert r.rc == 1 and '--salvage' in r.err and 'morning' not in c.daos('cont', 'list', 'tank').out, r
    r, left_out, files = salvage(c, place, 'morning')
    assert left_out == {'/large': 'file', '/link': 'file'} and 'Left out: /large\n' in r.err and '000001/data.000000' in r.err, r
    assert files == {name: wanted[name] for name in ('/0', '/1', '/2')}
    c.daos('fs', 'check', 'tank', 'morning', '--flags=relink', check=True)
    assert tree(c.mount(cont='morning', name='morning')) == files


def test_a_salvage_follows_damaged_files_through_the_increments(c):
    c.cont('tank', 'changing')
    m, place = c.mount(cont='changing', name='changing'), c.dir / 'changing.backups'
    for name in 'renamed', 'removed', 'patched', 'stale', 'intact':
        (m / name).write_bytes(padded(f'first {name}'.encode()))
    backup(c, 'changing')
    (m / 'renamed').rename(m / 'new name')
    (m / 'removed').unlink()
    overwrite(m / 'patched', 0, b'patch')
    (m / 'stale').write_bytes(padded(b'second stale'))
    (m / 'later').write_bytes(padded(b'second later'))
    backup(c, 'changing')
    wanted = tree(m)
    c.umount(m)
    for name in b'renamed', b'removed', b'patched':
        ruin(place / '000001/data.000000', b'first ' + name)
    ruin(place / '000002/data.000000', b'second stale')
    r, left_out, files = salvage(c, place, 'changed')
    assert list(left_out.values()).count('object') <= 1  # the removed file, if the mount had not freed it yet
    assert {name for name in left_out if left_out[name] != 'object'} == {'/new name', '/patched', '/stale'}
    assert files == {name: wanted[name] for name in ('/intact', '/later')}
    for path in place.glob('000002/changed.*'):
        path.unlink()
    r = c.daos('cont', 'restore', 'tank', 'unindexed', '--from', place, '--salvage')
    assert r.rc == 1 and '--number 1' in r.err and 'unindexed' not in c.daos('cont', 'list', 'tank').out, r


def test_a_salvage_keeps_the_files_of_a_damaged_directory_and_of_a_damaged_table(c):
    c.cont('tank', 'names')
    m, place = c.mount(cont='names', name='names'), c.dir / 'names.backups'
    (m / 'dir').mkdir()
    for name in 'dir/inner', 'linked', 'plain':
        (m / name).write_text(name)
        os.setxattr(m / name, 'user.mark', padded(f'entry of {name}'.encode()))
    os.link(m / 'linked', m / 'link')
    (m / 'dir/below').mkdir()
    (m / 'dir/below/damaged').write_bytes(padded(b'entry of none'))
    os.link(m / 'dir/below/damaged', m / 'dir/below/its link')
    (m / 'dir/below/intact').write_text('intact')
    backup(c, 'names')
    c.umount(m)
    for name in b'dir/inner', b'linked', b'none':
        ruin(place / '000001/data.000000', b'entry of ' + name)
    r = c.daos('cont', 'restore', 'tank', 'nameless', '--from', place, '--salvage')
    assert r.rc == 1 and all(text in r.err for text in ('the names in /dir\n', ': /link\n', ': /linked\n', 'relink')), r
    c.daos('fs', 'check', 'tank', 'nameless', '--flags=relink', check=True)
    m = c.mount(cont='nameless', name='nameless')
    assert sorted(data for data, _ in tree(m).values()) == [b'dir/inner', b'intact', b'linked', b'plain']


def test_a_salvage_trusts_no_checksums_of_another_file(c):
    place, other = chain(c, 'ours'), chain(c, 'theirs')
    overwrite(other / '000001/data.000000', 400_000, bytes(200_000))
    for path in other.glob('000001/data.*'):
        shutil.copy(path, place / '000001')
    r = c.daos('cont', 'restore', 'tank', 'mixed', '--from', place, '--salvage')
    assert r.rc == 1 and 'superblock' in r.err and 'mixed' not in c.daos('cont', 'list', 'tank').out, r


def test_a_salvage_without_a_file_of_an_encrypted_backup_and_without_its_times(c):
    env = secret(c, 'key')
    place = chain(c, 'sealed', '--properties', 'encryption:aes-gcm256', large_mib=33, env=env)
    overwrite(place / '000001/data.000001', 0, bytes(MIB))
    for path in place.glob('000001/times.*'):
        path.unlink()
    r, left_out, files = salvage(c, place, 'unsealed', env)
    assert left_out == {'/large': 'file', '/': 'times'} and sorted(files) == ['/0', '/1', '/2'], r


def test_a_lost_list_of_changed_objects_costs_no_backup(c):
    place = chain(c, 'listless')
    for path in place.glob('000002/changed.*'):
        path.unlink()
    assert verify(c, place) == (1, {'000002/changed.000000': 'lost'}, [])
    assert salvage(c, place, 'listless-again')[1] == {}


@pytest.mark.known_defect('large-damage-ends-a-chain')
def test_large_damage_to_the_superblock_spares_the_files(c):
    place = chain(c, 'headless')
    ruin(place / '000001/data.000000', b'DFS_MAGIC')
    c.daos('cont', 'restore', 'tank', 'headless-again', '--from', place, '--salvage')
    expect_right(c.daos('fs', 'get-attr', 'tank', 'headless-again', '--dfs-path', '/2').rc == 0, 'the backup restores nothing')
