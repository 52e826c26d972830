# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Two of five disks are lost. The intact files can be read and backed up, and the others never read as zeros."""
import os, random, types
import pytest
from cluster import expect_right, store, wait_until, Cluster
from defects import outcome
from file_trees import write_at
from test_loss import damaged, wait_for_pool

CHUNK = 65536
SIZES = [100, CHUNK + 5, 2 * CHUNK, 5 * CHUNK + 7]
FILES = {f'f{n}': random.Random(n).randbytes(SIZES[n % 4]) for n in range(80)}


def read_all(c, cont='home', *options):
    m = c.mount('tank', cont, *options)
    found = {name: outcome((m / name).read_bytes) for name in FILES}
    c.umount(m)
    return {name: 'right' if data == FILES[name] else data if isinstance(data, str) else 'wrong' for name, data in found.items()}


def listed(c, kind):
    return {row['path'][1:] for row in damaged(c) if row['type'] == kind}


def expected(lost, error):
    return {name: error if name in lost else 'right' for name in FILES}


@pytest.fixture(scope='module')
def seen():
    """What users see before the loss is accepted, afterwards, and when they have restored the files."""
    with Cluster(engines=5, targets=1, disk='512MiB') as c:
        c.up()
        c.pool('tank', '1500MB', '--properties=rd_fac:1')
        c.cont('tank', 'home', '--oclass=RP_3G1', '--dir-oclass=RP_3G1', '--file-oclass=RP_2G2', f'--chunk-size={CHUNK}')
        old_mount = c.mount('tank', 'home', '--disable-caching', name='old')
        for name, data in FILES.items():
            (old_mount / name).write_bytes(data)
        for i in 3, 4:
            c.lose(i)
        for i in 3, 4:
            c.start_server(i)
            c.dmg('-l', f'localhost:{10001 + i}', 'storage', 'format', '--replace', check=True)
        wait_for_pool(c, 'lost', [])
        s = types.SimpleNamespace(lost=listed(c, 'file'), doubted=listed(c, 'size'), salvaged=read_all(c, 'home', '-o', 'salvage'))
        s.refusal = c.daos('cont', 'backup', 'tank', 'home', f'--to={c.dir}/backups')
        s.backup = c.daos('cont', 'backup', 'tank', 'home', f'--to={c.dir}/backups', '--salvage')

        c.dmg('pool', 'accept-loss', 'tank', '--force', check=True)
        wait_until('the redundancy is back', lambda: 'Data redundancy: normal' in c.dmg('pool', 'query', 'tank').out, 240)
        s.on_old_mount = {outcome((old_mount / name).read_bytes) for name in s.lost}
        s.copied = [name for name in s.lost if c.run('cp', old_mount / name, c.dir / 'copy').rc == 0]
        c.umount(old_mount)
        c.dmg('system', 'stop', check=True)
        c.dmg('system', 'start', check=True)
        s.kept, s.accepted = listed(c, 'file'), read_all(c)
        c.daos('cont', 'restore', 'tank', 'restored', f'--from={c.dir}/backups', check=True)
        s.restored = read_all(c, 'restored')
        c.daos('cont', 'clone', '--src=daos://tank/home', '--dst=daos://tank/clone', check=True)
        s.cloned = read_all(c, 'clone')

        m = c.mount()
        for n, name in enumerate(sorted(s.lost)):
            if n % 3 == 0:
                os.unlink(m / name)
            with open(os.open(m / name, os.O_WRONLY | os.O_CREAT | os.O_TRUNC * (n % 2)), 'wb') as f:
                f.write(FILES[name])
        for n in range(30):
            (m / f'empty{n}').touch()
            write_at(m / f'sparse{n}', 4 * CHUNK - 1, b'\0')
        store(m)
        c.umount(m)
        m = c.mount('tank', 'home', '--disable-caching')
        s.new = {outcome((m / f'{kind}{n}').read_bytes) for kind in ('empty', 'sparse') for n in range(30)}
        c.umount(m)
        s.left, s.repaired = damaged(c), read_all(c)
    return s


def test_files_whose_own_bytes_are_intact_can_be_read(seen):
    assert seen.lost and seen.doubted and seen.salvaged == expected(seen.lost, 'EIO')


def test_a_backup_has_the_intact_files_and_names_the_others(seen):
    assert seen.refusal.rc != 0 and '--salvage' in seen.refusal.err, seen.refusal
    assert all(f'Left out: /{name}\n' in seen.backup.err for name in seen.lost), seen.backup
    assert seen.restored == expected(seen.lost, 'ENOENT')


def test_an_accepted_loss_stays_listed_and_gives_errors(seen):
    assert seen.kept == seen.lost and seen.accepted == expected(seen.lost, 'EIO')
    assert seen.on_old_mount == {'EIO'} and seen.copied == []


def test_restored_and_new_files_are_not_affected(seen):
    assert seen.left == [] and seen.repaired == expected([], None) and seen.new == {b'', bytes(4 * CHUNK)}


@pytest.mark.known_defect('accepted-loss-reads-as-zeros')
def test_a_clone_has_no_zeros_in_place_of_lost_data(seen):
    expect_right('wrong' not in seen.cloned.values(), 'lost files have wrong contents in a clone')
