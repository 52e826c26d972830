# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Corruption in the replicas of a pool service is repaired."""
import os
from cluster import wait_until
from disk_images import places_of
from test_scrub import BLOCK
from test_service_recovery import System

VALUE = 'a value in the service' * 4000


def fill_service(c):
    """The values take more pages than parity restores."""
    c.begin(db_host=0)
    c.pool('tank', '120MB')
    for n in range(8):
        c.daos('pool', 'set-attr', 'tank', f'name{n}:{VALUE}', check=True)


def corrupt_values(disk):
    blocks = {at // BLOCK for at in places_of(disk, VALUE[:44].encode())}
    with open(disk, 'r+b', buffering=0) as file:
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)  # Only the changed blocks are written back.
        for block in blocks:
            os.pwrite(file.fileno(), b'x' * BLOCK, block * BLOCK)
        os.fsync(file.fileno())


def has_values(c):
    return all(VALUE in c.daos('pool', 'get-attr', 'tank', f'name{n}', check=True).out for n in (0, 7))


def test_a_scrub_repairs_the_only_replica():
    with System(engines=1, targets=2, disk='256MiB') as c:
        fill_service(c)
        c.dmg('pool', 'scrub', 'tank', '--wait', check=True)
        c.daos('pool', 'set-attr', 'tank', f'logged:{VALUE}', check=True)
        corrupt_values(c.dir / 'disk0')
        c.dmg('pool', 'scrub', 'tank', '--wait', check=True)
        wait_until('an event tells', lambda: 'corrupt pages of the pool service' in c.dmg('system', 'events').out)
        c.dmg('system', 'stop', '--force', check=True)
        c.dmg('system', 'start', check=True)
        assert has_values(c)


def test_a_replica_beyond_repair_is_replaced():
    with System(engines=3, targets=1, disk='256MiB') as c:
        fill_service(c)
        c.dmg('system', 'stop', '--ranks=2', check=True)
        corrupt_values(c.dir / 'disk2')
        c.dmg('system', 'start', '--ranks=2', check=True)
        wait_until('an event tells', lambda: 'on rank 2 is corrupt' in c.dmg('system', 'events').out)
        wait_until('it is replaced', lambda: 'now has 3 replicas' in c.dmg('system', 'events').out)
        c.await_survival(hosts=1)
        c.dmg('system', 'stop', '--ranks=0', check=True)
        assert has_values(c)
