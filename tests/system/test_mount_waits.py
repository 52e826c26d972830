# SPDX-License-Identifier: BSD-2-Clause-Patent
"""A new mount that cannot read its root directory says what it waits for."""
from cluster import wait_until
from test_absent_disks import TwoDisks


def test_a_new_mount_names_the_target_that_it_waits_for():
    """The root directory is spread over all targets, and the pool's service keeps its quorum."""
    with TwoDisks(targets=1) as c:
        c.up().pool('tank', '600MB', '--properties=rd_fac:1')
        c.cont('tank', 'home', '--properties=rd_fac:0', '--dir-oclass=SX')
        c.power_off(2)
        c.wait_disabled(1)
        (mnt := c.dir / 'mnt').mkdir()
        dfuse = c.start('dfuse', 'dfuse', '-m', mnt, '--pool', 'tank', '--container', 'home', env={'D_LOG_FILE': ''})
        wait_until('dfuse names the target', lambda: 'rank 2 target 0 (excluded)' in c.console('dfuse'))
        assert '`dmg status`' in c.console('dfuse') and dfuse.poll() is None
        c.power_on(2)
        assert dfuse.wait(120) == 0
        c.mounts.append(mnt)
        assert list(mnt.iterdir()) == []
