# SPDX-License-Identifier: BSD-2-Clause-Patent
"""The right results for the known defects after an accepted loss (docs/reference/known-defects.md)."""
import os
import pytest
from cluster import Cluster, expect_right, shared
from defects import outcome
from test_shrinking import lose_two_disks_and_use_rank_3, pool_led_by_rank_0, retire_rank_3, write_files

CHUNK = 4096


@shared
def after_a_loss():
    """Only the files of `home` have old copies."""
    c = Cluster(engines=4, targets=1, disk='256MiB')
    pool_led_by_rank_0(c)
    c.cont('tank', 'home', '--oclass=RP_4G1', '--file-oclass=RP_2G1')
    c.cont('tank', 'sparse', '--oclass=RP_4G1', '--file-oclass=RP_2G2', f'--chunk-size={CHUNK}')
    for cont in 'names', 'copied':
        c.cont('tank', cont, '--oclass=RP_4G1', '--dir-oclass=RP_4G1')
        c.daos('fs', 'set-attr', 'tank', cont, '--dfs-path=/', '--oclass=RP_2G1', check=True)
    c.names = write_files(c, 'home', 80, 5000)
    c.roots = {cont: c.mount('tank', cont, '--disable-caching', name=cont) for cont in ('home', 'sparse', 'names', 'copied')}
    retire_rank_3(c)
    for n, name in enumerate(c.names):
        os.truncate(c.roots['home'] / name, 0)
        for cont in 'names', 'copied':
            (c.roots[cont] / name).mkdir()
            (c.roots[cont] / name / 'link').symlink_to('target')
        with open(c.roots['sparse'] / name, 'wb', buffering=0) as file:
            file.write(b'head')
            os.pwrite(file.fileno(), b'tail', (2 + n % 8) * CHUNK)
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


@pytest.mark.known_defect('lost-names-give-no-error')
def test_a_directory_is_whole_or_fails():
    sizes = outcomes('names', lambda path: len(os.listdir(path)))
    expect_right(sizes <= {1, 'EIO'}, f'directories are empty: {sizes}')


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
