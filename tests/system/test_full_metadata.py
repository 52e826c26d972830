# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Files can be deleted through a mount after their metadata has filled the pool."""
import errno, os, shutil
import pytest
import cluster


def fill(top):
    """The pool has no data tier, so extended attributes fill the metadata. Returns the number of files."""
    top.mkdir()
    with pytest.raises(OSError) as full:
        for nr in range(100000):
            (top / str(nr)).touch()
            for i in range(4):
                os.setxattr(top / str(nr), f'user.{i}.' + 'n' * 200, b'v' * 12000)
    assert full.value.errno == errno.ENOSPC
    return nr


def test_files_are_deleted():
    with cluster.Cluster(engines=2, targets=1) as c:
        c.up()
        c.dmg('pool', 'create', 'tank', '--scm-size', '16MiB', '--properties', 'rd_fac:1', check=True)
        c.cont()
        m = c.mount()
        nr = fill(m / 'first')
        shutil.rmtree(m / 'first')
        assert os.listdir(c.mount(name='other')) == []
        assert fill(m / 'second') > nr / 2
