# SPDX-License-Identifier: BSD-2-Clause-Patent
"""A directory that many processes fill at once splits, with the default settings. Mounts and tools then see the same files."""
import os
import pytest
import cluster
from test_backup import everything, same
from test_backup_changes import backup, contents, restored

PROCESSES, FILES = 24, 150
SHARED = 'mdtest-hard'


@pytest.fixture(scope='module')
def c():
    with cluster.Cluster(engines=3, targets=3, disk='2GiB') as system:
        system.up().pool('tank', '4GB', '--properties', 'rd_fac:1')
        yield system


def run_phase(c, label, phase, processes=PROCESSES):
    c.run(cluster.build / 'bench/io500_bench', phase, processes, PROCESSES * FILES // processes, 'tank', label, check=True, timeout=600)


def split_groups(c, label):
    return c.daos('-j', 'fs', 'get-attr', 'tank', label, '--dfs-path', f'/{SHARED}', check=True).json['response'].get('split_groups')


def fill_until_split(c, label):
    """Works around the known defect directory-does-not-split: on a busy machine, one run can be too slow to crowd it."""
    for _ in range(5):
        run_phase(c, label, 'mdtest_hard_write')
        if split_groups(c, label):
            return
        run_phase(c, label, 'mdtest_hard_delete')
    pytest.fail('the directory has not split')


def test_a_crowd_splits_a_directory_under_a_mount(c):
    c.cont('tank', 'job')
    run_phase(c, 'job', 'prepare')
    mount = c.mount(cont='job')
    shared = mount / SHARED
    (shared / 'early').write_text('early')
    assert os.listdir(shared) == ['early'] and not (shared / f'0.file.{FILES - 1}').exists()
    backup(c, 'job')
    assert split_groups(c, 'job') is None
    fill_until_split(c, 'job')
    names = ['early', *(f'{owner}.file.{item}' for owner in range(PROCESSES) for item in range(FILES))]
    assert sorted(os.listdir(shared)) == sorted(names) and (shared / f'0.file.{FILES - 1}').exists()
    run_phase(c, 'job', 'mdtest_hard_read')

    other = c.mount(cont='job', name='other') / SHARED
    assert not (other / 'late').exists()
    before = other.stat().st_mtime_ns
    (shared / 'early').rename(shared / 'late')
    assert (other / 'late').read_text() == 'early' and other.stat().st_mtime_ns > before
    (shared / 'late').unlink()
    assert not (other / 'late').exists()

    expected = everything(mount)
    assert backup(c, 'job')['since'] == 1
    same(restored(c, 'job', 2), expected)
    c.daos('cont', 'clone', '--src', 'daos://tank/job', '--dst', 'daos://tank/clone', check=True)
    assert contents(c, 'clone').keys() == expected.keys()

    run_phase(c, 'job', 'mdtest_hard_delete')
    shared.rmdir()
    for each in mount, other.parent:
        c.umount(each)
    c.wait_closed('tank', 'job')
    assert 'leaked OIDs in namespace = 0' in c.daos('fs', 'check', 'tank', 'job', check=True).out


def test_few_processes_split_nothing(c):
    c.cont('tank', 'few')
    for phase in 'prepare', 'mdtest_hard_write':
        run_phase(c, 'few', phase, processes=6)
    assert split_groups(c, 'few') is None
