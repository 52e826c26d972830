# SPDX-License-Identifier: BSD-2-Clause-Patent
"""df(1) on a mount promises no more than fits."""
import os
import pytest
from cluster import Cluster, expect_right
from configurations import ThreeHosts
from defects import outcome

MIB = 1 << 20


def test_df_deducts_replicas():
    with Cluster(engines=2, targets=1, disk='400MiB') as c:
        c.up()
        c.pool('tank', '300MB', '--tier-ratio', '30')
        c.cont('tank', 'home', '--properties', 'rd_fac:1')
        mnt = c.mount()
        st = os.statvfs(mnt)
        promised = st.f_bavail * st.f_frsize // MIB
        with open(mnt / 'f', 'ab', buffering=0) as f:
            for _ in range(promised):
                assert f.write(bytes(MIB)) == MIB
        st = os.statvfs(mnt)
        assert promised > 50 and st.f_bavail * st.f_frsize < promised * MIB // 4


def write_zeros(path, size):
    with open(path, 'wb') as f:
        for _ in range(size // MIB):
            f.write(bytes(MIB))
        f.flush()
        os.fsync(f.fileno())


@pytest.mark.known_defect('one-file-cannot-fill-the-pool')
def test_one_file_takes_what_df_promises_on_three_hosts():
    with ThreeHosts(disk='500MiB') as c:
        c.up().pool(size='300MB')
        c.cont()
        mnt = c.mount()
        st = os.statvfs(mnt)
        error = outcome(write_zeros, mnt / 'f', st.f_bavail * st.f_frsize - 4 * MIB)
        assert error in (None, 'ENOSPC')
        expect_right(error is None, 'the file does not fit')
