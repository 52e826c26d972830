# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Single disks of engines fail: their targets leave the pools, and the data is copied to others."""
import os
import pytest
from cluster import Cluster, store, wait_until

os.environ['DAOS_REBUILD_AFTER'] = '1'


class TwoDisks(Cluster):
    """Engines with two disks and a target on each; the first one has the pools' services, too."""

    def __init__(self, **kw):
        super().__init__(targets=2, disk='1GiB', **kw)

    def server_config(self, i):
        return super().server_config(i).replace(f'{self.dir}/disk{i}', f'{self.dir}/disk{i}, {self.dir}/disk{i}b')

    def device(self, i, name):
        """UUID of the disk with that name, of server @i."""
        hosts = self.dmg('-j', '-l', f'localhost:{10001 + i}', 'storage', 'query', 'list-devices', check=True).json['response']
        return next(d['uuid'] for h in hosts['host_responses'].values() for d in h['bdevs'] if d['path'].endswith(f'/{name}'))

    def fail(self, i, name):
        self.dmg('-l', f'localhost:{10001 + i}', 'storage', 'set', 'nvme-faulty', '--force', '--uuid', self.device(i, name), check=True)


def pool(c):
    r = c.dmg('-j', 'pool', 'query', 'tank')
    return r.json['response'] if r.rc == 0 else {'disabled_targets': None, 'state': 'Unknown'}


def write(m, numbers):
    for n in numbers:
        (m / f'file{n}').write_bytes(f'{n} '.encode() * 30000)
    store(m)


def check(m, nr):
    for n in range(nr):
        assert (m / f'file{n}').read_bytes() == f'{n} '.encode() * 30000, n


def lose_disk(name, rank):
    with TwoDisks(engines=4) as c:
        c.up()
        c.pool('tank', '2400MB', '--properties=rd_fac:1')
        c.cont()
        m = c.mount()
        write(m, range(40))
        uuid = c.device(rank, name)
        c.fail(rank, name)
        write(m, range(40, 60))
        wait_until('its target is out, and all copies are there', lambda: pool(c)['disabled_targets'] == 1 and pool(c)['state'] == 'Ready', 120)
        check(m, 60)
        if name == f'disk{rank}':
            wait_until('the spare rank or the other disk has taken its replica of the service',
                       lambda: len(reps := pool(c).get('svc_reps', [])) == 3 and (rank not in reps or any(c.dir.glob('engine*/devices.*.*'))))
        events = c.dmg('-j', 'system', 'events', check=True).json['response']['events']
        failed = [e for e in events if e['id'] == 'device_set_faulty']
        assert [(e['rank'], e['hw_id'], e['severity']) for e in failed] == [(rank, uuid, 'ERROR')], failed

        c.dmg('system', 'stop', f'--ranks={rank}', '--force', check=True)
        c.dmg('system', 'start', f'--ranks={rank}', check=True)
        wait_until('the disk works again, and is filled', lambda: pool(c)['disabled_targets'] == 0 and pool(c)['state'] == 'Ready', 120)
        check(m, 60)


def test_a_disk_fails():
    lose_disk('disk1b', 1)


class Disks(Cluster):
    """An engine whose list of disks changes when it is started again."""
    disks = ['a']

    def server_config(self, i):
        return super().server_config(i).replace(f'{self.dir}/disk{i}', ', '.join(f'{self.dir}/disk-{d}' for d in self.disks))

    def restart(self, *disks, wait=True):
        self.stop('server0')
        self.disks = disks
        self.configure()
        self.start_server(0, wait=wait)
        if wait:
            self.wait_joined(1)


def test_a_disk_is_added():
    """In front of the old one: what is there is found, and new pools use both."""
    with Disks(engines=1, targets=2, disk='1GiB') as c:
        c.up()
        c.pool('tank', '700MB')
        c.cont()
        m = c.mount()
        write(m, range(10))
        assert 'DER_NOSPACE' in c.dmg('pool', 'create', 'second', '-z', '700MB').err
        c.umount(m)
        c.restart('b', 'a')
        check(c.mount(), 10)
        c.pool('second', '700MB')
        c.cont('second')
        write(c.mount('second', name='second'), range(10))
        for mount in list(c.mounts):
            c.umount(mount)

        (c.dir / 'disk-a').rename(c.dir / 'away')
        c.restart('a', 'b', wait=False)
        wait_until('the engine says which disk is missing', lambda: 'disk-a is missing' in c.logs(), 60)
        assert not (c.dir / 'disk-a').exists()
        (c.dir / 'away').rename(c.dir / 'disk-a')
        c.restart('a', 'b')
        check(c.mount(), 10)
        check(c.mount('second', name='second'), 10)
        c.dmg('pool', 'destroy', 'tank', '--force', '--recursive', check=True)
        c.dmg('pool', 'destroy', 'second', '--force', '--recursive', check=True)
        c.pool('third', '1400MB')


def replace_disk(name, rank):
    """While the engine serves, and files are written."""
    with TwoDisks(engines=4) as c:
        c.up()
        c.pool('tank', '2400MB', '--properties=rd_fac:1')
        c.cont()
        m = c.mount()
        write(m, range(40))
        dmg = lambda *args: c.dmg('-l', f'localhost:{10001 + rank}', 'storage', *args)
        old, path, engine = c.device(rank, name), c.dir / name, c.engine_pid(rank)
        refused = dmg('nvme-add-device', '-a', path, '-e', '0')
        assert refused.rc == 1 and 'is in use and not faulty' in refused.err, refused
        c.fail(rank, name)
        wait_until('its target is out', lambda: pool(c)['disabled_targets'] == 1)
        refused = dmg('nvme-add-device', '-a', path, '-e', '0')
        assert refused.rc == 1 and 'not empty' in refused.err, refused
        path.unlink()
        new = dmg('-j', 'nvme-add-device', '-a', path, '-e', '0').json['response']['uuid']
        refused = dmg('replace', 'nvme', '--old-uuid', old, '--new-uuid', old)
        assert refused.rc == 1 and 'not added as a replacement' in refused.err, refused
        r = dmg('replace', 'nvme', '--old-uuid', old, '--new-uuid', new)
        assert r.rc == 0 and 'is being rebuilt' in r.out, r
        write(m, range(40, 60))
        wait_until('its target is filled', lambda: pool(c)['disabled_targets'] == 0 and pool(c)['state'] == 'Ready', 120)
        assert c.device(rank, name) == new and c.engine_pid(rank) == engine
        check(m, 60)

        other = next(i for i in (1, 2, 3) if i != rank)
        c.lose(other)
        check(m, 60)
        c.dmg('system', 'stop', f'--ranks={rank}', '--force', check=True)
        c.dmg('system', 'start', f'--ranks={rank}', check=True)
        check(m, 60)


@pytest.mark.quick
def test_a_disk_is_replaced():
    replace_disk('disk1b', 1)


def test_the_disk_of_services_is_replaced():
    replace_disk('disk0', 0)


def test_the_disk_of_services_fails():
    with TwoDisks(engines=1) as c:
        c.up()
        c.pool()
        c.fail(0, 'disk0b')
        wait_until('the pool cannot go on without it', lambda: 'cannot work without them' in (c.dir / 'engine0.log').read_text())
        assert pool(c)['disabled_targets'] == 0
    lose_disk('disk0', 0)
