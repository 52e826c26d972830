# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Two of five disks are lost. The intact files can be read and backed up, and the others never read as zeros."""
import os, random, re, sys, types
import pytest
from cluster import build, store, wait_until, Cluster
from defects import outcome
from file_trees import write_at
from s3_clients import Boto, Refused
from test_loss import damaged, status, wait_for_pool
from test_s3 import Gateway, code

CHUNK = 65536
SIZES = [100, CHUNK + 5, 2 * CHUNK, 5 * CHUNK + 7]
FILES = {f'f{n}': random.Random(n).randbytes(SIZES[n % 4]) for n in range(80)}


def read_all(c, cont='home', *options):
    m = c.mount('tank', cont, *options)
    found = {name: outcome((m / name).read_bytes) for name in FILES}
    c.umount(m)
    return {name: 'right' if data == FILES[name] else data if isinstance(data, str) else 'wrong' for name, data in found.items()}


def use_gateway(c, user, name, *options):
    """Returns the results of reading all objects, and of deleting a missing one."""
    def get(key):
        try:
            return 'right' if s3.call('get_object', Bucket='home', Key=key)['Body'].read() == FILES[key] else 'wrong'
        except Refused:
            return 'refused'
    s3 = Gateway(c, '--address=127.0.0.1', *options, name=name).client(Boto, (user['access_key'], user['secret_key']))
    assert {o['Key'] for o in s3.call('list_objects_v2', Bucket='home')['Contents']} >= set(FILES)
    assert code(lambda: s3.call('get_object', Bucket='home', Key='dir/none')) == 'NoSuchKey'
    found = {key: get(key) for key in FILES}, code(lambda: s3.call('delete_object', Bucket='home', Key='none'))
    c.stop(name)
    return found


def follow(c, name, *options, source=('tank', 'home'), to='copy'):
    c.start(name, 'daos', 'cont', 'backup', *source, '--follow', f'--to=daos://tank/{to}', *options)
    verdict = wait_until('the follower decides', lambda: re.search('has lost data|may lack names|with --full|the copy follows', c.console(name)))[0]
    c.stop(name)
    return verdict


def statuses_of_large_containers(c):
    """A query examines only 2,000 names."""
    for cont in 'home', 'clone':
        m = c.mount('tank', cont)
        for n in range(2000):
            os.symlink('f0', m / f'link{n}')
        c.umount(m)
    found = {'new': status(c, 'clone'), 'repaired': status(c)}
    c.daos('cont', 'set-prop', 'tank', 'home', 'status:healthy', check=True)
    found['confirmed'] = status(c)
    c.daos('cont', 'rollback', 'tank', 'home', '--snap=damaged', '--force', check=True)
    found['rolled back'] = status(c)
    c.daos('cont', 'set-prop', 'tank', 'home', 'status:healthy', check=True)
    c.cont('tank', 'closed')
    c.daos('cont', 'update-acl', 'tank', 'closed', '--entry=A::OWNER@:t', check=True)
    unread = c.daos('cont', 'get-prop', 'tank', 'closed', 'status', check=True).out.split()[-1]
    return {**found, 'only declared': status(c), 'without the right to read': unread}


def accept_as_owner(c, name):
    """The file @name is wholly lost."""
    accept, backup = ('cont', 'accept-loss', 'tank', 'home'), ('cont', 'backup', 'tank', 'home', f'--to={c.dir}/accepted')
    m = c.mount('tank', 'home', '--disable-caching')
    found = {'without force': (c.daos(*accept).rc, outcome((m / name).read_bytes))}
    c.daos(*accept, '--force', check=True)
    found['accepted'] = outcome((m / name).read_bytes), status(c), damaged(c), c.daos(*backup).rc
    found['snapshot'] = c.daos(*backup, '--snap=damaged').rc
    c.umount(m)
    c.wait_closed('tank', 'home')
    c.daos('cont', 'rollback', 'tank', 'home', '--snap=damaged', '--force', check=True)
    return {**found, 'rolled back': outcome((c.mount() / name).read_bytes)}


def append(path):
    with open(path, 'ab', buffering=0) as f:
        f.write(b'more')


def change_and_read(path):
    """Writes each readable chunk again."""
    def rewrite(off):
        with open(path, 'r+b', buffering=0) as f:
            os.pwrite(f.fileno(), os.pread(f.fileno(), CHUNK, off), off)
    for chunk in range(6):
        outcome(rewrite, chunk * CHUNK)
    os.utime(path)
    return outcome(path.read_bytes)


def grows(path):
    data = FILES[path.name]
    write_at(path, 12 * CHUNK, b'x')
    found = outcome(path.read_bytes)
    os.truncate(path, len(data))
    return found == data.ljust(12 * CHUNK, b'\0') + b'x'


def last_bytes_found(fds, names, copy):
    """Seeks and copies the last byte of files that were opened before the loss."""
    with open(copy, 'wb') as to:
        found = {(outcome(os.lseek, fds[name], last, os.SEEK_DATA), outcome(os.copy_file_range, fds[name], to.fileno(), 1, last), last)
                 for name in names for last in [len(FILES[name]) - 1]}
    copy.unlink()
    return {'right' if at == last else at for at, _, last in found}, {'right' if nr == 1 else nr for _, nr, _ in found}


def listed(c, kind):
    return {row['path'][1:] for row in damaged(c) if row['type'] == kind}


def expected(lost, error):
    return {name: error if name in lost else 'right' for name in FILES}


@pytest.fixture(scope='module')
def seen():
    """What users see before the loss is accepted, afterwards, and when they have restored the files."""
    with Cluster(engines=5, targets=1, disk='1GiB') as c:
        c.up()
        c.pool('tank', '1500MB', '--properties=rd_fac:2')  # The users of S3 survive.
        user = c.run('daos_s3', '-j', 'user', 'add', 'tank', 'admin', '--admin', check=True).json['response']
        c.cont('tank', 'home', '--properties=rd_fac:1', '--oclass=RP_3G1', '--dir-oclass=RP_3G1', '--file-oclass=RP_2G2', f'--chunk-size={CHUNK}')
        old_mount = c.mount('tank', 'home', '--disable-caching', name='old')
        (old_mount / 'dir').mkdir()
        for name, data in FILES.items():
            (old_mount / name).write_bytes(data)
        fds = {name: os.open(old_mount / name, os.O_RDONLY) for name in FILES}
        followed = [follow(c, 'intact')]
        c.pool('safe', '200MB', '--ranks=0-2', '--properties=rd_fac:1')
        c.daos('cont', 'create', 'safe', 'keys', check=True)
        for to in 'resent', 'promoted':
            follow(c, to, source=('safe', 'keys'), to=to)
        for i in 3, 4:
            c.lose(i)
        for i in 3, 4:
            c.start_server(i)
            c.dmg('-l', f'localhost:{10001 + i}', 'storage', 'format', '--replace', check=True)
        wait_for_pool(c, 'lost', [])
        s = types.SimpleNamespace(lost=listed(c, 'file'), doubted=listed(c, 'size'), salvaged=read_all(c, 'home', '-o', 'salvage'))
        s.by_salvaging_gateway = use_gateway(c, user, 'salvaging', '--salvage')
        s.doubted_read = {outcome((old_mount / name).read_bytes) for name in s.doubted}
        s.advice = c.dmg('status').out
        s.log = (c.dir / 'client.log').read_text()
        s.refusal = c.daos('cont', 'backup', 'tank', 'home', f'--to={c.dir}/backups')
        s.backup = c.daos('cont', 'backup', 'tank', 'home', f'--to={c.dir}/backups', '--salvage')

        c.dmg('pool', 'accept-loss', 'tank', '--force', check=True)
        wait_until('the redundancy is back', lambda: 'Data redundancy: normal' in c.dmg('pool', 'query', 'tank').out, 240)
        s.sought, s.copied_ranges = last_bytes_found(fds, s.lost, old_mount / 'dir/copy')
        for fd in fds.values():
            os.close(fd)
        s.on_old_mount = {outcome((old_mount / name).read_bytes) for name in s.lost}
        s.copied = [name for name in s.lost if c.run('cp', old_mount / name, c.dir / 'copy').rc == 0]
        for n in range(30):
            (old_mount / f'empty{n}').touch()
        c.umount(old_mount)
        c.wait_closed('tank', 'home')  # A handle that stays open would prevent the rollbacks.
        c.dmg('system', 'stop', check=True)
        c.dmg('system', 'start', check=True)
        s.kept, s.accepted = listed(c, 'file'), read_all(c)
        c.daos('cont', 'restore', 'tank', 'restored', f'--from={c.dir}/backups', check=True)
        s.restored = read_all(c, 'restored')
        s.by_gateway, s.statuses = use_gateway(c, user, 'ordinary'), [status(c), status(c, 'restored')]
        clone = 'cont', 'clone', '--src=daos://tank/home', '--dst=daos://tank/clone'
        c.daos('cont', 'create-snap', 'tank', 'home', '--snap=damaged', check=True)
        s.copies = [c.daos(*clone), c.daos('cont', 'backup', 'tank', 'home', f'--to={c.dir}/backups')]
        followed.append(follow(c, 'damaged'))
        s.resent = [follow(c, 'hit', source=('safe', 'keys'), to='resent')]
        c.daos('cont', 'accept-loss', 'tank', 'resent', '--force', check=True)
        s.resent += [follow(c, f'resent{nr}', *more, source=('safe', 'keys'), to='resent') for nr, more in enumerate([[], ['--full'], []])]
        s.promotion = c.daos('cont', 'promote', 'tank', 'promoted', '--force')

        m = c.mount('tank', 'home', '--disable-caching')
        wholly_lost = min(name for name in s.lost if len(FILES[name]) < CHUNK)
        s.renamed = outcome(lambda: (m / wholly_lost).rename(m / 'renamed').read_bytes())
        outcome(os.rename, m / 'renamed', m / wholly_lost)
        s.appended, s.changed = outcome(append, m / wholly_lost), {change_and_read(m / name) for name in s.lost}
        s.by_python = c.run(sys.executable, '-c', f'from pydaos.filesystem import DaosFileSystem as F; F().open("tank/home/{wholly_lost}").read()',
                            env={'PYTHONPATH': str(build / 'python')}).err
        s.grown = {grows(m / name) for name in s.doubted}
        c.umount(m)

        m = c.mount()
        for n, name in enumerate(sorted(s.lost)):
            if n % 3 == 0:
                os.unlink(m / name)
            with open(os.open(m / name, os.O_WRONLY | os.O_CREAT | os.O_TRUNC * (n % 2)), 'wb') as f:
                f.write(FILES[name])
                if n % 3 != 0 and n % 2 == 0:  # Nobody knows how far the lost data went.
                    f.truncate()
        for n in range(30):
            write_at(m / f'sparse{n}', 4 * CHUNK - 1, b'\0')
        store(m)
        c.umount(m)
        m = c.mount('tank', 'home', '--disable-caching')
        s.new = {outcome((m / f'{kind}{n}').read_bytes) for kind in ('empty', 'sparse') for n in range(30)}
        c.umount(m)
        s.left, s.repaired = damaged(c), read_all(c)
        s.statuses.append(status(c))
        followed.append(follow(c, 'doubted', '--full'))
        c.daos('cont', 'accept-loss', 'tank', 'home', '--force', check=True)
        s.followed = [*followed, follow(c, 'repaired'), follow(c, 'anew', '--full')]
        s.copies.append(c.daos('cont', 'backup', 'tank', 'home', f'--to={c.dir}/past', '--snap=damaged'))
        m = c.mount('tank', 'home', '--disable-caching')
        of_each_size = {len(FILES[name]): name for name in sorted(s.lost)}.values()
        s.undone = [c.daos('fs', 'undo', m / name, '--to=damaged', '--no-snapshot') for name in of_each_size]
        c.umount(m)
        c.daos(*clone, check=True)
        s.cloned = read_all(c, 'clone')
        s.large = statuses_of_large_containers(c)
        s.owner = accept_as_owner(c, wholly_lost)
    return s


def test_files_whose_own_bytes_are_intact_can_be_read(seen):
    assert seen.lost and seen.doubted and seen.salvaged == expected(seen.lost, 'EIO')
    assert seen.by_salvaging_gateway == (expected(seen.lost, 'refused'), 'AccessDenied')
    assert 'EIO' in seen.doubted_read and '`dfuse -o salvage`' in seen.log and 'option salvage' in ' '.join(seen.advice.split())


def test_a_backup_has_the_intact_files_and_names_the_others(seen):
    assert seen.refusal.rc != 0 and '--salvage' in seen.refusal.err, seen.refusal
    assert all(f'Left out: /{name}\n' in seen.backup.err for name in seen.lost), seen.backup
    assert seen.restored == expected(seen.lost, 'ENOENT')


def test_an_accepted_loss_stays_listed_and_gives_errors(seen):
    assert seen.kept == seen.lost and seen.accepted == expected(seen.lost, 'EIO')
    assert seen.on_old_mount == {'EIO'} and seen.copied == [] and seen.by_gateway == (expected(seen.lost, 'refused'), None)
    assert '[Errno 5]' in seen.by_python, seen.by_python
    assert seen.statuses == ['UNCLEAN', 'HEALTHY', 'HEALTHY']


def test_an_open_file_does_not_end_where_its_data_is_lost(seen):
    assert (seen.sought - {'right'}, seen.copied_ranges - {'right'}) == ({'EIO'}, {'EIO'})


def test_a_large_container_is_healthy_if_it_is_new_or_was_examined(seen):
    assert seen.large == {'new': 'HEALTHY', 'repaired': 'UNKNOWN', 'confirmed': 'HEALTHY', 'rolled back': 'UNCLEAN',
                          'only declared': 'UNCLEAN', 'without the right to read': 'HEALTHY'}


def test_restored_and_new_files_are_not_affected(seen):
    assert seen.left == [] and seen.repaired == expected([], None) and seen.new == {b'', bytes(4 * CHUNK)}


def test_a_copy_that_the_loss_has_hit_does_not_pass_for_its_source(seen):
    assert seen.resent == ['with --full', 'with --full', 'the copy follows', 'the copy follows']
    assert seen.promotion.rc == 1 and 'may lack data' in seen.promotion.err, seen.promotion


def test_no_copy_has_zeros_in_place_of_lost_data(seen):
    assert all(r.rc == 1 and 'has lost data' in r.err for r in seen.copies), seen.copies
    assert seen.followed == ['the copy follows', 'has lost data', 'may lack names', 'with --full', 'the copy follows']
    assert all(r.rc == 1 and 'Input/output error' in r.err for r in seen.undone), seen.undone
    assert seen.cloned == expected([], None)


def test_a_renamed_file_keeps_its_error(seen):
    assert seen.renamed == 'EIO'


def test_a_lost_range_outlives_other_changes_of_its_file(seen):
    assert seen.changed == {'EIO'} and seen.appended == 'EIO'


def test_intact_files_grow_into_lost_groups(seen):
    assert seen.grown == {True}


def test_the_owner_ends_the_errors_of_the_present_state(seen):
    assert seen.owner == {'without force': (1, 'EIO'), 'accepted': (b'', 'HEALTHY', [], 0), 'snapshot': 1, 'rolled back': 'EIO'}
