# SPDX-License-Identifier: BSD-2-Clause-Patent
"""The service of a pool keeps its replicas: engines that have one are lost one after the other, and others take their place."""
import os, signal
from cluster import Cluster, wait_until


def replicas(c):
    """As the service knows them; none while it does not answer."""
    r = c.dmg('-j', 'pool', 'query', 'tank')
    return sorted(r.json['response']['svc_reps']) if r.rc == 0 else []


def known(c):
    """As the system database has them."""
    return sorted(c.dmg('-j', 'pool', 'list', '--no-query', check=True).json['response']['pools'][0]['svc_reps'])


def wait_replicas(c, nr, without=()):
    def there():
        now = replicas(c)
        return len(now) == nr and not set(now) & set(without) and known(c) == now
    wait_until(f'{nr} replicas, none on {without}', there, 120)


def serves(c, value):
    c.daos('pool', 'set-attr', 'tank', f'last:{value}', check=True)
    assert value in c.daos('pool', 'get-attr', 'tank', 'last', check=True).out


def test_lost_replicas_are_replaced():
    os.environ['CLUSTER_LOG'] = 'NOTE'
    with Cluster(engines=5, targets=1) as c:
        c.up()
        c.pool('tank', '2GB', '--nsvc=3', '--properties=rd_fac:2')
        lost = []
        for round in range(2):
            i = next(r for r in replicas(c) if r > 0) # server 0 has the system database
            engine = c.engine_pid(i)
            c.stop(f'server{i}', signal.SIGKILL)
            os.kill(engine, signal.SIGKILL)
            lost.append(i)
            wait_replicas(c, 3, lost)
            serves(c, f'round{round}')
        for i in lost: # they come back with what they had, and have no vote any more
            c.start_server(i)
        c.wait_joined()
        wait_until('they keep copies, which do not vote',
                   lambda: sorted(c.dmg('-j', 'pool', 'query', 'tank', check=True).json['response']['svc_copies']) == sorted(lost), 120)
        wait_replicas(c, 3, lost)
        serves(c, 'back')
        c.dmg('pool', 'exclude', 'tank', '--ranks', '0', check=True)
        wait_replicas(c, 3, [0])
        serves(c, 'excluded')


def test_as_many_as_the_property_says():
    with Cluster(engines=3, targets=1) as c:
        c.up()
        c.pool('tank', '1GB', '--properties=svc_rf:0')
        assert len(replicas(c)) == 1
        c.dmg('pool', 'set-prop', 'tank', 'svc_rf:1', check=True)  # as `dmg status` advises
        wait_replicas(c, 3)
        before = c.dmg('pool', 'get-prop', 'tank', check=True).out
        for change, reason in ('svc_rf:0', 'svc_rf can only be raised'), ('perf_domain:group', 'perf_domain cannot be changed'):
            refused = c.dmg('pool', 'set-prop', 'tank', f'space_rb:7,{change}')
            assert refused.rc != 0 and reason in refused.err, refused
        assert c.dmg('pool', 'get-prop', 'tank', check=True).out == before
        c.dmg('system', 'stop', '--ranks', '0', '--force', check=True)
        serves(c, 'raised')


def test_a_pool_that_grows_gets_more():
    with Cluster(engines=3, targets=1) as c:
        c.up()
        c.pool('tank', '400MB', '--ranks=1')
        assert replicas(c) == [1]
        c.dmg('pool', 'extend', 'tank', '--ranks=0,2', check=True)
        wait_replicas(c, 3)
        serves(c, 'more')
