# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Incremental backups miss no kind of change and build only on a safe base.
Clones, restores and file copies are complete, or say that they are not."""
import fcntl, json, os, re, shutil, signal, stat
import pytest
import cluster
from cluster import wait_until

MIB = 1 << 20


@pytest.fixture(scope='module')
def c():
    with cluster.Cluster(targets=4) as c:
        c.up()
        c.pool()
        yield c


def sync(*paths):
    for path in paths:
        fd = os.open(path, os.O_RDONLY)
        os.fsync(fd)
        os.close(fd)


def mount_new(c, label, *options):
    c.cont('tank', label, *options)
    return c.mount(cont=label, name=label)


def backup(c, label, *more):
    r = c.daos('-j', 'cont', 'backup', 'tank', label, '--to', c.dir / f'{label}.backups', *more, check=True)
    return {**r.json['response'], 'notes': r.err}


def settle(c, label):
    """A change shortly before a backup may be written again by the next one."""
    wait_until('a backup finds no change', lambda: backup(c, label)['changed'] == 0)


def mount_restored(c, label):
    c.daos('cont', 'restore', 'tank', f'{label}-restored', '--from', c.dir / f'{label}.backups', check=True)
    return c.mount(cont=f'{label}-restored', name=f'{label}-restored')


def attributes(path):
    st = path.stat()
    return stat.filemode(st.st_mode), st.st_uid, st.st_gid, st.st_mtime_ns, {n: os.getxattr(path, n) for n in os.listxattr(path)}


def test_changes_of_attributes(c):
    """Each file has a directory of its own, so that no change hides another one."""
    changes = {
        'mode': lambda p: os.chmod(p, 0o600),
        'new xattr': lambda p: os.setxattr(p, 'user.added', b'new'),
        'changed xattr': lambda p: os.setxattr(p, 'user.state', b'new'),
        'removed xattr': lambda p: os.removexattr(p, 'user.state'),
        'time': lambda p: os.utime(p, ns=(10**18, 10**18)),
    }
    if '4294967295' in open('/proc/self/uid_map').read():  # a user namespace has only one user
        changes['owner'] = lambda p: os.chown(p, 1234, 5678)
    m = mount_new(c, 'attrs')
    for name in changes:
        (m / name).mkdir()
        (m / name / 'file').write_text(name)
        os.setxattr(m / name / 'file', 'user.state', b'old')
    settle(c, 'attrs')
    for name, change in changes.items():
        change(m / name / 'file')
    os.chmod(m, 0o711)
    assert backup(c, 'attrs')['since'] != 0
    copy = mount_restored(c, 'attrs')
    for name in '.', *(f'{name}/file' for name in changes):
        assert attributes(copy / name) == attributes(m / name), name


def test_deletions_that_the_engine_has_forgotten(c):
    """Once a target has reclaimed the only chunk that it had of a file, it has no record of the change. That can happen only
    without the base snapshot. test_backup_changes.py punches holes while the base exists."""
    def free_bytes():
        return c.dmg('-j', 'pool', 'query', 'tank', check=True).json['response']['tier_stats'][1]['free']
    m = mount_new(c, 'cut', '--file-oclass', 'SX')
    for i in range(8):
        (m / str(i)).write_bytes(b'x' * 2 * MIB)
    backup(c, 'cut', '--no-base')
    free = free_bytes()
    for i in range(8):
        c.run('fallocate', '--punch-hole', '--offset', 0, '--length', MIB, m / str(i), check=True)
    wait_until('the space is reclaimed', lambda: free_bytes() - free > 7.5 * MIB, 120)
    assert backup(c, 'cut')['since'] == 0
    copy = mount_restored(c, 'cut')
    assert [i for i in range(8) if (copy / str(i)).read_bytes() != bytes(MIB) + b'x' * MIB] == []


def test_no_backup_builds_on_one_of_an_earlier_release(c):
    m, place = mount_new(c, 'old'), c.dir / 'old.backups'
    (m / 'file').write_text('text')
    backup(c, 'old')
    backup(c, 'old', '--full')
    second = json.loads((place / '000001/backup.json').read_text())  # such an increment lists the objects of earlier backups
    (place / '000002/backup.json').write_text(json.dumps({**second, 'since': 1, 'data': {'bytes': 0, 'crc32c': []}}))
    for name in 'objects.000000', 'times.000000':
        shutil.copy(place / '000001' / name, place / '000002')
    later_members = 'object_count', 'incomplete', 'checksum'
    for path in place.glob('*/backup.json'):
        path.write_text(json.dumps({k: v for k, v in json.loads(path.read_text()).items() if k not in later_members}))
    assert 'Warning: backup 2 is an increment' in c.daos('cont', 'restore', 'tank', 'doubtful', '--from', place, check=True).err
    assert (c.mount(cont='doubtful', name='doubtful') / 'file').read_text() == 'text'
    r = backup(c, 'old')
    assert r['since'] == 0 and r['changed'] == r['objects'] and 'an earlier release' in r['notes'], r
    listed = c.daos('-j', 'cont', 'list-backups', '--from', place, check=True).json['response']
    assert ['warning' in one for one in listed] == [False, True, False]
    assert backup(c, 'old')['since'] == 3


def test_a_place_with_missing_files_or_another_writer(c):
    m, place = mount_new(c, 'gaps'), c.dir / 'gaps.backups'
    (m / 'file').write_text('text')
    settle(c, 'gaps')
    for folder in sorted(place.glob('0*'))[:-1]:
        shutil.rmtree(folder)
    r = backup(c, 'gaps')
    assert r['since'] == 0 and 'is missing' in r['notes'], r
    for damage in (lambda folder: os.truncate(folder / 'data.000000', 1), lambda folder: (folder / 'objects.000000').unlink(),
                   shutil.rmtree):
        damage(place / f'{r["number"]:06}')
        c.daos('cont', 'list-backups', '--from', place, check=True)
        r = backup(c, 'gaps')
        assert r['since'] == 0 and 'is missing' in r['notes'], r
    (place / 'latest').write_text(json.dumps({'number': r['number'] - 1}))
    assert backup(c, 'gaps')['number'] == r['number'] + 1, 'a backup was overwritten'
    (place / 'latest').unlink()
    assert backup(c, 'gaps')['number'] == r['number'] + 2, 'the numbers begin again'
    assert (mount_restored(c, 'gaps') / 'file').read_text() == 'text'
    with open(place / 'lock') as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        assert 'another backup is writing' in c.daos('cont', 'backup', 'tank', 'gaps', '--to', place).err


def test_a_place_with_a_damaged_description(c):
    m, place = mount_new(c, 'rotten'), c.dir / 'rotten.backups'
    c.cont('tank', 'stranger')
    (m / 'file').write_text('text')
    backup(c, 'rotten')
    (place / '000001/backup.json').rename(place / 'saved')
    (place / '000001/backup.json.parity').unlink()
    (place / '000001/backup.json').write_text('')
    assert 'use --full' in c.daos('cont', 'backup', 'tank', 'stranger', '--to', place).err
    (place / 'saved').rename(place / '000001/backup.json')
    for back, text in (0, '{"format": 1, "epo'), (0, ''), (0, '{}'), (1, '[]'):
        last = backup(c, 'rotten')['number']
        damaged = place / f'{last - back:06}/backup.json'
        damaged.with_suffix('.json.parity').unlink()
        damaged.write_text(text)
        listed = c.daos('cont', 'list-backups', '--from', place)
        assert listed.rc != 0 and str(damaged.relative_to(place)) in listed.err and re.search(r'^ *1 ', listed.out, re.M), listed
        assert 'another container' in c.daos('cont', 'backup', 'tank', 'stranger', '--to', place).err
        r = backup(c, 'rotten')
        assert (r['number'], r['since']) == (last + 1, 0) and 'is damaged' in r['notes'], r
        assert damaged.read_text() == text, 'somebody may still repair it'
    (place / 'latest').write_text('{"num')
    assert (mount_restored(c, 'rotten') / 'file').read_text() == 'text'
    assert backup(c, 'rotten')['number'] == last + 2


def test_linked_containers_are_named(c):
    def linked(response):
        return {link['name']: link['target'][-36:] for link in response.get('linked_containers', [])}

    def link(label, name):
        return c.cont('tank', label, '--path', m / name)['container_uuid']
    m = mount_new(c, 'tree')
    links = {'project': link('project', 'project'), 'gone': link('gone', 'gone')}
    r = backup(c, 'tree')
    assert linked(r) == links and "'project' is a link to another container" in r['notes'], r
    c.daos('cont', 'destroy', '--path', m / 'gone', '--force', check=True)
    del links['gone']
    links['größer'] = link('later', 'größer')
    r = backup(c, 'tree')
    assert r['since'] == 1 and 'größer' in linked(r), r
    r = c.daos('-j', 'cont', 'restore', 'tank', 'tree2', '--from', c.dir / 'tree.backups', check=True)
    assert linked(r.json['response']) == links and "'größer' is a link" in r.err, r
    c.start('follower', 'daos', 'cont', 'backup', 'tank', 'tree', '--follow', '--to', 'daos://tank/tree3')
    wait_until('the follower names the link', lambda: "'project' is a link" in c.console('follower'))
    c.stop('follower')


def test_a_clone_keeps_times(c):
    m = mount_new(c, 'original')
    (m / 'dir').mkdir()
    (m / 'dir/file').write_text('text')
    for name in 'dir/file', 'dir':
        os.utime(m / name, ns=(10**18, 10**18 + 3))
    c.daos('cont', 'clone', '--src', 'daos://tank/original', '--dst', 'daos://tank/clone', check=True)
    copy = c.mount(cont='clone', name='clone')
    for name in 'dir/file', 'dir':
        assert attributes(copy / name) == attributes(m / name), name
    assert c.daos('-j', 'cont', 'list-snaps', 'tank', 'original', check=True).json['response'] == []


def test_a_killed_clone_or_restore_cannot_be_opened(c):
    m = mount_new(c, 'source')
    (m / 'large').write_bytes(os.urandom(8 * MIB))
    sync(m / 'large', m)
    backup(c, 'source')
    data = c.dir / 'source.backups/000001/data.000000'
    data.unlink()
    os.mkfifo(data)  # the restore waits for it
    c.daos('cont', 'set-prop', 'tank', 'source', 'max_bw:1MiB', check=True)
    for verb, *how in (('clone', '--src', 'daos://tank/source', '--dst', 'daos://tank/half-clone'),
                       ('restore', 'tank', 'half-restore', '--from', c.dir / 'source.backups')):
        c.start(verb, 'daos', 'cont', verb, *how)
        wait_until(f'the {verb} writes', lambda: f'the {verb} that' in c.daos('cont', 'query', 'tank', f'half-{verb}').err)
        c.stop(verb, signal.SIGKILL)
        assert 'is incomplete' in c.daos('cont', 'query', 'tank', f'half-{verb}').err
        c.daos('cont', 'destroy', 'tank', f'half-{verb}', '--force', check=True)


def test_a_file_is_not_copied_onto_itself(c):
    uuid = c.cont('tank', 'self')['container_uuid']
    (c.dir / 'local').write_text('text')
    (c.dir / 'alias').symlink_to('local')
    c.daos('fs', 'copy', '--src', c.dir / 'local', '--dst', 'daos://tank/self/file', check=True)
    assert c.daos('fs', 'copy', '--src', c.dir / 'local', '--dst', c.dir / 'alias').rc == 1
    assert c.daos('fs', 'copy', '--src', 'daos://tank/self/file', '--dst', f'daos://tank/{uuid}/file').rc == 1
    assert (c.dir / 'local').read_text() == (c.mount(cont='self', name='self') / 'file').read_text() == 'text'


def test_a_copy_does_not_run_as_whoever_copied_it(c):
    if '4294967295' not in open('/proc/self/uid_map').read():
        pytest.skip('a user namespace has only one user')
    m = mount_new(c, 'setuid')
    (c.dir / 'program').write_text('text')
    os.chown(c.dir / 'program', 1234, os.getgid())
    os.chmod(c.dir / 'program', 0o6755)
    c.daos('fs', 'copy', '--src', c.dir / 'program', '--dst', 'daos://tank/setuid/program', check=True)
    assert stat.S_IMODE((m / 'program').stat().st_mode) == 0o2755
