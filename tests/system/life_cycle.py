# SPDX-License-Identifier: BSD-2-Clause-Patent
"""What the tests of changes in service share: a load that must see no error, and hosts whose files name only the first ones."""
import contextlib
import copier
from cluster import wait_until
from hosts import Hosts


@contextlib.contextmanager
def under_load(c, folder='load'):
    """Writes and syncs files in tank/home all through the block. A new mount then compares them."""
    mnt = c.mount()
    (mnt / folder).mkdir()
    writer = copier.Copier(c, mnt / folder, 1)
    try:
        wait_until('files are written', lambda: len(writer.synced) > 20, 120)
        yield mnt
        before = len(writer.synced)
        wait_until('files are still written', lambda: writer.error or len(writer.synced) > before + 5, 120)
    finally:
        writer.stop()
    assert not writer.error
    c.umount(mnt)
    copier.check(c.mount() / folder, writer)
    c.umount(mnt)


def wait_redundant(c):
    def is_redundant():
        pool = c.dmg('-j', 'pool', 'query', 'tank').json['response']
        return pool and pool['state'] == 'Ready' and pool['disabled_targets'] == 0 and pool['rebuild']['state'] != 'busy'
    wait_until('the pool has all its replicas', is_redundant, 240)


def addr(i):
    return f'10.0.0.{i + 1}:10001'


class MovingHosts(Hosts):
    """The files of dmg and of the agent name only the first host."""

    def __init__(self, spread=False, **options):
        self.spread = spread
        super().__init__(**options)

    def configure(self):
        super().configure()
        for conf in (self.dir / 'dmg.yml', self.dir / 'agent.yml'):
            conf.write_text(conf.read_text().replace(self.hosts, '"10.0.0.1"'))

    def server_config(self, i):
        return ('mgmt_svc_spread: true\n' if self.spread else '') + super().server_config(i)

    def add(self, *hosts):
        """Host i gets rank i."""
        for i in hosts:
            self.start_server(i)
        for i in hosts:
            self.dmg('-l', addr(i), 'storage', 'format', check=True)
            self.wait_joined(i + 1)

    def move(self, *hosts):
        moved = self.dmg('-j', 'system', 'set-replicas', ','.join(map(addr, hosts)), check=True, timeout=200)
        assert sorted(moved.json['response']['replicas']) == [addr(i) for i in hosts]

    def wait_replicas(self, *hosts):
        def all_answer():
            state = self.dmg('-j', 'system', 'leader-query').json['response']
            return state and sorted(state['replicas']) == [addr(i) for i in hosts] and not state['down_replicas']
        wait_until(f'the system database is on hosts {hosts}', all_answer, 120)
