# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Engines call a client at its port when they send it cells. An earlier program may have had that port."""
import os
from installed import Installed
from long_life.clients import NOBODY
from test_names_and_users import needs_users

SAME_PORTS = {'FI_TCP_PORT_LOW_RANGE': '20000', 'FI_TCP_PORT_HIGH_RANGE': '20100'}  # in the test's own network namespace


@needs_users
def test_programs_of_two_users_read_cells_at_the_same_port():
    with Installed() as c:
        c.up().pool('tank', '300MB')
        c.daos('cont', 'create', 'tank', 'home', '--type', 'POSIX', '--file-oclass', 'EC_2P1G1', check=True)
        c.dmg('pool', 'update-acl', 'tank', '-e', 'A::nobody@:rw', check=True)
        c.daos('cont', 'update-acl', 'tank', 'home', '-e', 'A::nobody@:rwta', check=True)
        (c.dir / 'file').write_bytes(data := os.urandom(2 << 20))
        c.daos('fs', 'copy', '--src', c.dir / 'file', '--dst', 'daos://tank/home/', check=True)
        for nr, user in enumerate([NOBODY, (), NOBODY]):
            (copy := c.dir / f'copy{nr}').mkdir()
            c.run(*user, 'daos', 'fs', 'copy', '--src', 'daos://tank/home/file', '--dst', copy, env=SAME_PORTS, check=True)
            assert (copy / 'file').read_bytes() == data
