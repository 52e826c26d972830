# SPDX-License-Identifier: BSD-2-Clause-Patent
"""The right results for the known defects after an accepted loss (docs/reference/known-defects.md)."""
import os, sys
import pytest
from cluster import Cluster, build, expect_right, shared
from defects import outcome
from s3_clients import Boto
from test_s3 import Gateway, code
from test_shrinking import lose_two_disks_and_use_rank_3, pool_led_by_rank_0, retire_rank_3, write_files

CHUNK = 4096


@shared
def after_a_loss():
    """Only the files of `home` have old copies."""
    c = Cluster(engines=4, targets=1, disk='256MiB')
    pool_led_by_rank_0(c)
    c.cont('tank', 'home', '--oclass=RP_4G1', '--file-oclass=RP_2G1')
    c.cont('tank', 'sparse', '--oclass=RP_4G1', '--file-oclass=RP_2G2', f'--chunk-size={CHUNK}')
    for cont in 'names', 'copied', 'reused':
        c.cont('tank', cont, '--oclass=RP_4G1', '--dir-oclass=RP_4G1')
        c.daos('fs', 'set-attr', 'tank', cont, '--dfs-path=/', '--oclass=RP_2G1', check=True)
    c.names = write_files(c, 'home', 80, 5000)
    c.roots = {cont: c.mount('tank', cont, '--disable-caching', name=cont) for cont in ('home', 'sparse', 'names', 'copied', 'reused')}
    retire_rank_3(c)
    for n, name in enumerate(c.names):
        os.truncate(c.roots['home'] / name, 0)
        for cont in 'names', 'copied', 'reused':
            (c.roots[cont] / name).mkdir()
            (c.roots[cont] / name / 'link').symlink_to('target')
        with open(c.roots['sparse'] / name, 'wb', buffering=0) as file:
            file.write(b'head')
            os.pwrite(file.fileno(), b'tail', (2 + n % 8) * CHUNK)
    c.daos('cont', 'create-snap', 'tank', 'names', '--snap=whole', check=True)
    lose_two_disks_and_use_rank_3(c)
    return c


def outcomes(cont, read):
    c = after_a_loss()
    return {outcome(read, c.roots[cont] / name) for name in c.names}


@pytest.mark.known_defect('old-copy-restores-deleted-data')
def test_truncated_files_stay_empty():
    sizes = outcomes('home', lambda path: len(path.read_bytes()))
    expect_right(sizes <= {0, 'EIO'}, f'truncated files have their data again: {sizes}')


@pytest.mark.known_defect('lost-end-gives-no-error')
def test_a_sparse_file_is_whole_or_fails():
    ends = outcomes('sparse', lambda path: path.read_bytes()[-4:])
    expect_right(ends <= {b'tail', 'EIO'}, f'files are shorter: {ends}')


def test_a_directory_is_whole_or_fails():
    sizes = outcomes('names', lambda path: len(os.listdir(path)))
    assert sizes == {1, 'EIO'}


def test_an_undo_does_not_take_a_lost_name_for_a_new_one():
    def undo(path, *more):
        return c.daos('fs', 'undo', f'daos://tank/names/{path}', '--to=whole', *more)

    c = after_a_loss()
    root = c.roots['names']
    by_loss = {outcome(os.listdir, root / name) == 'EIO': name for name in c.names}
    lost, new = f'{by_loss[True]}/link', f'{by_loss[False]}/new'
    for path in lost, new:
        (root / path).symlink_to('later')
    for r in undo(lost, '--remove'), undo(lost):
        assert r.rc == 1 and 'did not exist then' not in r.err and (root / lost).is_symlink(), r
    assert undo(new, '--remove').rc == 0 and not (root / new).is_symlink()


def test_a_gateway_refuses_to_list_a_lost_folder():
    c = after_a_loss()
    user = c.run('daos_s3', '-j', 'user', 'add', 'tank', 'admin', '--admin', check=True).json['response']
    s3 = Gateway(c, '--address=127.0.0.1').client(Boto, (user['access_key'], user['secret_key']))
    by_loss = {outcome(os.listdir, c.roots['names'] / name) == 'EIO': name for name in c.names}
    s3.call('list_objects_v2', Bucket='names', Prefix=f'{by_loss[False]}/')
    assert code(lambda: s3.call('list_objects_v2', Bucket='names', Prefix=f'{by_loss[True]}/')) == 'InternalError'
    assert code(lambda: s3.call('list_objects_v2', Bucket='names', Prefix=f'{by_loss[True]}/subfolder/')) == 'InternalError'


def test_a_directory_lists_its_remaining_names_before_the_error():
    def by_python(call='ls'):
        return c.run(sys.executable, '-c', f'from pydaos.filesystem import DaosFileSystem as F; F().{call}("tank/reused/{lost}")',
                     env={'PYTHONPATH': str(build / 'python')})

    c = after_a_loss()
    root, new = c.roots['reused'], {f'new{n}' for n in range(300)}
    lost, replaced, *_ = (name for name in c.names if outcome(os.listdir, root / name) == 'EIO')
    for name in new:
        (root / lost / name).touch()
    mounts = root, c.mount('tank', 'reused', name='cached')
    for mnt in mounts * 2:
        r = c.run('ls', mnt / lost)
        assert set(r.out.split()) == new and 'Input/output error' in r.err, r
    assert 'Errno 5' in by_python().err and 'Errno 5' in by_python('find').err
    assert set(os.listdir(c.mount('tank', 'reused', '-o', 'salvage', name='salvaged') / lost)) == new
    (root / replaced).rmdir()
    (root / replaced).mkdir()
    assert os.listdir(root / replaced) == []
    c.daos('fs', 'check', 'tank', 'reused', '--flags=relink', check=True)

    c.daos('cont', 'accept-loss', 'tank', 'reused', '--force', check=True)
    assert all(set(os.listdir(mnt / lost)) == new for mnt in mounts) and by_python().rc == 0


def test_copies_warn_until_the_container_accepts_the_loss():
    c = after_a_loss()
    backup = 'cont', 'backup', 'tank', 'copied', f'--to={c.dir}/backups'

    def copies(name):
        return [c.daos(*backup), c.daos('cont', 'clone', '--src=daos://tank/copied', f'--dst=daos://tank/{name}'),
                c.daos('fs', 'copy', '--src=daos://tank/copied', f'--dst={c.dir}/{name}')]
    c.daos('cont', 'create-snap', 'tank', 'copied', '--snap=doubted', check=True)
    for r in copies('doubted'):
        assert r.rc == 1 and 'was written, but it may lack names' in r.err, r
    assert set(os.listdir(c.dir / 'doubted')) == set(c.names)
    assert 'may lack names' in c.daos('cont', 'restore', 'tank', 'restored', f'--from={c.dir}/backups', check=True).err
    c.daos('fs', 'copy', '--src=daos://tank/restored', f'--dst={c.dir}/younger', check=True)

    c.daos('cont', 'accept-loss', 'tank', 'copied', '--force', check=True)
    for r in copies('accepted'):
        assert r.rc == 0, r
    r = c.daos(*backup, '--snap=doubted')
    assert r.rc == 1 and 'may lack names' in r.err, r
