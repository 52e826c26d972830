# SPDX-License-Identifier: BSD-2-Clause-Patent
"""dmg system remove: a running host, and a host that is lost."""
from cluster import wait_until
from life_cycle import MovingHosts, addr, under_load


def ranks(c):
    return sorted(m['rank'] for m in c.dmg('-j', 'system', 'query', check=True).json['response']['members'])


def wait_healthy(c, engines):
    def is_healthy():
        pool = c.dmg('-j', 'pool', 'query', 'tank').json['response']
        return pool and (pool['state'], pool['disabled_targets'], pool['total_engines']) == ('Ready', 0, engines)
    wait_until('the pool misses nothing', is_healthy, 120)
    wait_until('clients see a healthy pool', lambda: 'tank: Healthy' in c.daos('health', 'check').out, 120)


def test_hosts_are_removed_under_load():
    with MovingHosts(spread=True, replicas=1, nr=4, disk='2GiB') as c:
        c.add(0, 1, 2)
        c.wait_replicas(0, 1, 2)
        c.add(3)
        c.start_agent()
        c.dmg('pool', 'create', 'tank', '-z', '5GB', '--ranks=0-3', '--properties=rd_fac:1', check=True)
        c.cont()
        for which, message in (('0-3', 'no rank would remain'), ('0-2', 'too few nodes'), ('7', '7')):
            refused = c.dmg('system', 'remove', f'--ranks={which}')
            assert refused.rc == 1 and message in refused.err, refused
        with under_load(c):
            c.dmg('system', 'remove', '--rank-hosts=10.0.0.1', check=True, timeout=400)
            c.stop('server0')
        assert ranks(c) == [1, 2, 3]
        c.wait_replicas(1, 2, 3)
        wait_healthy(c, 3)

        c.start_server(0)
        wait_until('the old engine is refused', lambda: 'was removed from the system' in c.console('server0'))
        wait_until('the old engine ends', lambda: c.engine_pid(0) is None)
        c.dmg('-l', addr(0), 'storage', 'format', '--force', check=True)
        assert ranks(c) == [1, 2, 3, 4]

        with under_load(c, 'later'):
            c.lose(3)
            wait_until('the pool excludes the lost rank', lambda: 'disabled=1' in c.dmg('pool', 'query', 'tank').out, 120)
            wait_until('a lost rank needs force', lambda: '--force' in c.dmg('system', 'remove', '--ranks=3').err)
            c.dmg('system', 'remove', '--ranks=3', '--force', check=True, timeout=400)
        assert ranks(c) == [1, 2, 4]
        c.wait_replicas(0, 1, 2)
        wait_healthy(c, 2)
