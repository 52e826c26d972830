# SPDX-License-Identifier: BSD-2-Clause-Patent
"""What the tests of networks and disks share."""
import os, random, subprocess
from cluster import Cluster, wait_until

PATIENCE = 300  # seconds; the emulated processor is slow


def sh(command):
    return subprocess.run(command, shell=True, check=True, text=True, stdout=subprocess.PIPE).stdout.strip()


def content(n):
    """Small files travel inside of requests, and large files as bulk data."""
    return random.Random(n).randbytes((100, 9000, 70000, 1200000)[n % 4])


def write(mnt, numbers):
    for n in numbers:
        with open(mnt / f'file{n}', 'wb') as f:
            f.write(content(n))
            f.flush()
            os.fsync(f.fileno())


class System(Cluster):
    """Each engine has one target. `tiers` replaces the file of some engines: {index of the engine: tier}."""

    def __init__(self, tiers, **options):
        self.tiers = tiers
        super().__init__(targets=1, disk='400MiB', **options)
        self.env['DAOS_REBUILD_AFTER'] = '1'

    def server_config(self, i):
        start, file_tier = super().server_config(i).rsplit('- ', 1)
        return f'{start}- {self.tiers.get(i, file_tier)}\n'

    def rank_of(self, i):
        return int(self.console(f'server{i}').split('joined as rank ')[1][0])

    def check(self, file_nr):
        """Reads through a new mount, which has nothing in its cache."""
        with self.mounted(reader=()) as mounts:
            assert [n for n in range(file_nr) if (mounts['reader'] / f'file{n}').read_bytes() != content(n)] == []

    def wait_pool(self, what, condition):
        def holds():
            r = self.dmg('-j', 'pool', 'query', 'tank')
            return r.rc == 0 and condition(r.json['response'])
        wait_until(what, holds, PATIENCE)

    def wait_rebuilt_without_one_target(self):
        self.wait_pool('the rebuild ends', lambda pool: pool['disabled_targets'] == 1 and pool['rebuild']['state'] == 'done'
                       and pool['state'] != 'Degraded')

    def wait_whole(self):
        self.wait_pool('all targets serve', lambda pool: pool['disabled_targets'] == 0 and pool['state'] == 'Ready'
                       and pool['rebuild']['state'] != 'busy')
