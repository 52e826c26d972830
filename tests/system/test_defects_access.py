# SPDX-License-Identifier: BSD-2-Clause-Patent
"""The right results for rights that should have ended (docs/reference/known-defects.md)."""
import pytest
from cluster import expect_right
from defects import outcome, write_synced
from installed import Installed


@pytest.fixture(scope='module')
def c():
    with Installed(hosts=2, targets=1, disk='256MiB') as c:
        yield c.up()


@pytest.mark.known_defect('open-handle-keeps-its-rights')
def test_a_changed_acl_applies_to_a_mount(c):
    c.pool('tank', '100MB', '--ranks', '0')
    c.cont()
    mnt = c.mount('tank', 'home', '--disable-caching')
    write_synced(mnt / 'file', b'allowed')
    c.daos('cont', 'update-acl', 'tank', 'home', '--entry', 'A::OWNER@:rt', check=True)
    outcome(lambda: write_synced(mnt / 'file', b'refused'))
    expect_right((mnt / 'file').read_bytes() == b'allowed', 'the mount still writes')


@pytest.mark.known_defect('removed-host-keeps-its-keys')
def test_a_removed_host_cannot_manage_the_system(c):
    def manages():
        return c.run(*c.on_host(1), 'dmg', '-l', c.address_of(0), 'system', 'set-attr', 'colour:blue').rc == 0
    assert manages()
    c.dmg('system', 'remove', '--ranks', '1', check=True)
    expect_right(not manages(), 'its certificate still works')
