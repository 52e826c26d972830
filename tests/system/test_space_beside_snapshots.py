# SPDX-License-Identifier: BSD-2-Clause-Patent
"""What no snapshot contains takes no space, and backups still learn that it has been there."""
import os
from cluster import wait_until
from configurations import System

FILE_NR = 500
LEFT_BYTES_MAX = (128 << 10) + 200 * FILE_NR  # The first files cost some fixed space. Each takes about 9,000 bytes until it is reclaimed.


def metadata_used(c):
    tier = c.dmg('-j', 'pool', 'query', 'tank', check=True).json['response']['tier_stats'][0]
    return tier['total'] - tier['free']


def churn(folder):
    fd = os.open(folder, os.O_RDONLY)
    for name in (folder / f'job-{i:08}' for i in range(FILE_NR)):
        name.write_bytes(b'x' * 50)
        os.fsync(fd)
        name.unlink()
    os.fsync(fd)
    os.close(fd)


def test_temporary_files_under_a_quota_leave_only_the_time_of_their_directory():
    with System() as c:
        c.up()
        c.pool()
        c.cont()
        c.daos('fs', 'set-quota', 'tank', 'home', '--bytes', '1GB', check=True)
        mnt = c.mount()
        (mnt / 'tmp').mkdir()
        c.daos('cont', 'backup', 'tank', 'home', '--to', c.dir / 'backups', check=True)
        before = metadata_used(c)
        churn(mnt / 'tmp')
        changed = (mnt / 'tmp').stat().st_mtime_ns
        wait_until('the space returns', lambda: metadata_used(c) - before < LEFT_BYTES_MAX, 120)
        c.daos('cont', 'backup', 'tank', 'home', '--to', c.dir / 'backups', check=True)
        c.daos('cont', 'restore', 'tank', 'restored', '--from', c.dir / 'backups', check=True)
        assert (c.mount('tank', 'restored', name='restored') / 'tmp').stat().st_mtime_ns == changed
