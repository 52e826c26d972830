# SPDX-License-Identifier: BSD-2-Clause-Patent
"""After an accepted loss, old copies bring back the former names of files, and rows of the list of orphans."""
import os
from cluster import Cluster, shared
from defects import outcome
from test_shrinking import lose_two_disks_and_use_rank_3, pool_led_by_rank_0, retire_rank_3, write_files, wrong_files

MOVED = 'removed', 'checked', 'accepted', 'copied'
FOLDERS = [f'd{n}' for n in range(24)]


def unnamed_file(folder, text):
    fd = os.open(folder, os.O_TMPFILE | os.O_RDWR)
    os.write(fd, text.encode())
    os.fsync(fd)
    return fd


def name_and_close(c, fd, path):
    c.run('ln', '-L', f'/proc/{os.getpid()}/fd/{fd}', path, check=True)
    os.close(fd)


@shared
def after_a_loss():
    """In each container of MOVED, all files went from dNAME/f to NAME after the old copies were made.
    In the container "nameless", the old copies of FOLDERS have no names."""
    c = Cluster(engines=4, targets=1, disk='512MiB')
    pool_led_by_rank_0(c)
    c.roots = {}
    for cont in MOVED:
        limit = ['--properties=max_snapshot:1'] * (cont == 'accepted')
        c.cont('tank', cont, '--oclass=RP_4G1', '--dir-oclass=RP_4G1', '--file-oclass=RP_4G1', *limit)
        c.files = write_files(c, cont, 40, 5000)
        c.daos('fs', 'set-attr', 'tank', cont, '--dfs-path=/', '--oclass=RP_2G1', check=True)
        m = c.roots[cont] = c.mount('tank', cont, '--disable-caching', name=cont)
        for name in c.files:
            (m / f'd{name}').mkdir()
            (m / name).rename(m / f'd{name}/f')
    for cont in 'unnamed', 'nameless':
        c.cont('tank', cont, '--dir-oclass=RP_4G1', '--file-oclass=RP_4G1')  # The list of orphans has two replicas.
    mounts = [c.mount('tank', 'unnamed', '--disable-caching', name=f'm{n}') for n in range(16)]  # Each uses one part of it.
    fds = [unnamed_file(m, 'data') for m in mounts]
    m = c.mount('tank', 'nameless', name='first')
    (m / 'new').mkdir()  # Files that are created here have four replicas.
    c.umount(m)
    c.daos('fs', 'set-attr', 'tank', 'nameless', '--dfs-path=/', '--oclass=RP_2G1', check=True)
    writers = [c.mount('tank', 'nameless', '--disable-caching', name=f'w{n}') for n in range(8)]
    late_files = {}
    for n, folder in enumerate(FOLDERS):
        (path := writers[n % len(writers)] / folder).mkdir()
        late_files[path] = unnamed_file(path.parent / 'new', f'{folder}/linked')
    retire_rank_3(c)
    for m in c.roots.values():
        for name in c.files:
            (m / f'd{name}/f').rename(m / name)
    for m, fd in zip(mounts, fds):
        name_and_close(c, fd, m / m.name)
        c.umount(m)
    for path, fd in late_files.items():
        name_and_close(c, fd, path / 'linked')
        (created := path.parent / 'new/created').write_text(f'{path.name}/created')
        created.rename(path / 'created')
    for m in writers:
        c.umount(m)
    lose_two_disks_and_use_rank_3(c)
    c.pool('other', '400MB')
    return c


def former_names(c, root):
    return [path for name in c.files if (path := root / f'd{name}/f').exists()]


def test_the_removal_of_a_returned_name_spares_the_moved_file():
    c = after_a_loss()
    assert None in [outcome(os.unlink, c.roots['removed'] / f'd{name}/f') for name in c.files]
    c.umount(c.roots['removed'])
    assert wrong_files(c, 'removed', c.files) == []
    c.daos('fs', 'check', 'tank', 'removed', '--flags=remove', check=True)  # frees the listed orphans
    assert wrong_files(c, 'removed', c.files) == []


def test_a_check_keeps_files_whose_names_are_lost():
    c = after_a_loss()
    check = 'fs', 'check', 'tank', 'nameless'
    kept = c.daos(*check, '--flags=remove')
    c.daos(*check, '--flags=relink', '--dir-name=found', check=True)
    c.daos('cont', 'accept-loss', 'tank', 'nameless', '--force', check=True)
    c.daos(*check, '--flags=remove', check=True)
    root = c.mount('tank', 'nameless', name='nameless')
    found = sorted(path.read_text() for path in root.rglob('*') if path.is_file())
    assert found == sorted(f'{folder}/{name}' for folder in FOLDERS for name in ('created', 'linked')), kept
    assert kept.rc == 1 and '--flags relink' in kept.err, kept
    assert f' {len(os.listdir(root / "lost+found/found"))} objects without a name stay' in kept.out, kept


def test_a_check_names_and_removes_returned_names():
    c = after_a_loss()
    root = c.roots['checked']
    returned = former_names(c, root)
    for path in returned:
        os.utime(path)  # The former name now has the newer ctime.
    r = c.daos('fs', 'check', 'tank', 'checked')
    assert returned and r.rc == 1 and 'former names' in r.err, r
    assert all(f' /{path.relative_to(root)} ' in r.out for path in returned), r
    c.daos('fs', 'check', 'tank', 'checked', '--flags=relink', check=True)
    assert former_names(c, root) == [] and wrong_files(c, 'checked', c.files) == []


def test_the_acceptance_removes_returned_names_and_frees_removed_files():
    c = after_a_loss()
    root = c.roots['accepted']
    returned = former_names(c, root)
    removed = next(name for name in c.files if root / f'd{name}/f' not in returned)
    oid = c.daos('-j', 'fs', 'get-attr', f'--path={root / removed}', check=True).json['response']['oid']
    (root / removed).unlink()

    def is_stored():
        return oid in c.daos('cont', 'list-objects', 'tank', 'accepted', check=True).out
    assert returned and is_stored()
    c.daos('cont', 'create-snap', 'tank', 'accepted', '--snap=only', check=True)
    r = c.daos('cont', 'accept-loss', 'tank', 'accepted', '--force')
    assert r.rc == 1 and 'one more snapshot' in r.err and '--skip-names' in r.err, r
    c.daos('cont', 'destroy-snap', 'tank', 'accepted', '--snap=only', check=True)
    r = c.daos('cont', 'accept-loss', 'tank', 'accepted', '--force', check=True)
    assert r.err.count('Removed the name') == len(returned), r
    assert former_names(c, root) == [] and not is_stored()
    assert wrong_files(c, 'accepted', {name: data for name, data in c.files.items() if name != removed}) == []


def copies_of(c, cont):
    """Both are in a pool that does not know of the loss."""
    r = c.daos('cont', 'clone', f'--src=daos://tank/{cont}', f'--dst=daos://other/{cont}-clone')
    assert 'was written' in r.err and 'Warning' not in r.err, r
    assert 'was written' in c.daos('cont', 'backup', 'tank', cont, f'--to={c.dir}/{cont}-backups').err
    c.daos('cont', 'restore', 'other', f'{cont}-restored', f'--from={c.dir}/{cont}-backups', check=True)
    for copy in f'{cont}-clone', f'{cont}-restored':
        c.daos('fs', 'check', 'other', copy, '--flags=remove', check=True)
        yield c.mount('other', copy, name=copy)


def test_a_copy_has_no_returned_names():
    c = after_a_loss()
    assert former_names(c, c.roots['copied'])
    for root in copies_of(c, 'copied'):
        assert former_names(c, root) == []
        assert all((root / name).read_bytes() == data for name, data in c.files.items())
    c.daos('cont', 'accept-loss', 'tank', 'copied', '--force', '--skip-names', check=True)
    assert former_names(c, c.roots['copied'])


def test_a_copy_keeps_files_that_had_no_name_in_an_old_copy():
    c = after_a_loss()
    roots = list(copies_of(c, 'unnamed'))
    c.daos('cont', 'accept-loss', 'tank', 'unnamed', '--force', check=True)
    c.daos('cont', 'clone', '--src=daos://tank/unnamed', '--dst=daos://other/unnamed', check=True)
    c.daos('fs', 'check', 'other', 'unnamed', '--flags=remove', check=True)
    for root in *roots, c.mount('other', 'unnamed', name='unnamed'):
        assert {(root / f'm{n}').read_bytes() for n in range(16)} == {b'data'}
