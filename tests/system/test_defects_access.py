# SPDX-License-Identifier: BSD-2-Clause-Patent
"""The right results for rights that should have ended (docs/reference/known-defects.md)."""
import pytest
from cluster import expect_right
from installed import Installed


@pytest.mark.known_defect('clients-trust-a-removed-server')
def test_dmg_refuses_a_removed_server():
    with Installed(hosts=2, targets=1, disk='256MiB') as c:
        c.up().dmg('system', 'remove', '--ranks', '1', check=True)
        expect_right(c.dmg('-l', c.address_of(1), 'network', 'scan').rc != 0, 'dmg accepts its certificate')
