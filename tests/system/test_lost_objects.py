# SPDX-License-Identifier: BSD-2-Clause-Patent
"""A host with unreplicated objects fails. Neither a program nor a copy takes them for empty."""
import sys
import pytest
import cluster
from cluster import Cluster, wait_until
from test_loss import damaged, status, wait_for_pool

PROGRAM = """if True:
    import sys, pydaos
    cont = pydaos.DCont('tank', 'things')
    for name in map(str, range(20)):
        try:
            print(eval(sys.argv[1]))
        except Exception as e:
            print('lost' if 'DATA_LOSS' in str(e) else type(e).__name__)"""


def for_each(c, expression):
    return set(c.run(sys.executable, '-c', PROGRAM, expression, check=True).out.split())


@pytest.mark.parametrize('end', ['new-disk', 'accept-loss', 'exclude'])
def test_weak_objects_are_missed(end):
    with Cluster(engines=3, targets=1, disk='256MiB') as c:
        c.env['PYTHONPATH'] = str(cluster.build / 'python')
        c.up().pool('tank', '300MB', '--properties=rd_fac:1')
        for cont in 'things', 'strong':
            c.daos('cont', 'create', 'tank', cont, '--type', 'PYTHON', check=True)
        for_each(c, "cont.dict(name, {'key': 'value'}, cid='OC_S1')")

        def backup(cont='things'):
            return c.daos('cont', 'backup', 'tank', cont, '--to', c.dir / cont)
        assert backup().rc == 0
        c.lose(2)
        wait_for_pool(c, 'available', [2])
        for r in backup(), c.daos('cont', 'clone', '--src=daos://tank/things', '--dst=daos://tank/clone'):
            assert r.rc == 1 and 'may lack objects' in r.err, r
        assert backup('strong').rc == 0

        if end == 'new-disk':
            c.start_server(2)
            c.dmg('-l', 'localhost:10003', 'storage', 'format', '--replace', check=True)
            wait_for_pool(c, 'available', [])
        else:
            c.dmg('pool', 'rebuild', 'start', 'tank', '--wait', check=True, timeout=240)
            c.dmg('pool', end, 'tank', '--ranks=2', '--force', check=True)
        wait_until('all groups take writes', lambda: for_each(c, "cont[name].put('new', 'written')") == {'None'}, 120)
        assert for_each(c, "cont[name]['new']") == {"b'written'"}
        assert for_each(c, "cont[name]['key']") == {"b'value'", 'lost'} and for_each(c, 'len(cont[name])') == {'2', 'lost'}
        assert {(row['state'], row['type']) for row in damaged(c, 'things')} == {('lost', 'object')}
        assert 'daos container accept-loss' in backup().err and backup('strong').rc == 0
        assert (status(c, 'things'), status(c, 'strong')) == ('UNCLEAN', 'HEALTHY')

        accept = 'cont', 'accept-loss', 'tank', 'things', '--force'
        c.daos('cont', 'update-acl', 'tank', 'things', '--entry=A::OWNER@:rtaA', check=True)
        assert 'NO_PERM' in c.daos(*accept).err
        c.daos('cont', 'update-acl', 'tank', 'things', '--entry=A::OWNER@:rwdtTaAo', check=True)
        c.daos(*accept, check=True)
        assert for_each(c, 'len(cont[name])') == {'2', '1'}
        assert status(c, 'things') == 'HEALTHY' and damaged(c, 'things') == [] and backup().rc == 0


def test_engines_can_read_an_accepted_loss_as_release_3_did():
    with Cluster(engines=3, targets=1, disk='256MiB') as c:
        c.env |= {'PYTHONPATH': str(cluster.build / 'python'), 'DAOS_COMPAT': '3'}
        c.up().pool('tank', '300MB', '--properties=rd_fac:1')
        c.daos('cont', 'create', 'tank', 'things', '--type', 'PYTHON', check=True)
        for_each(c, "cont.dict(name, {'key': 'value'}, cid='OC_S1')")
        c.lose(2)
        wait_for_pool(c, 'available', [2])
        c.dmg('pool', 'rebuild', 'start', 'tank', '--wait', check=True, timeout=240)
        c.dmg('pool', 'accept-loss', 'tank', '--ranks=2', '--force', check=True)
        wait_until('all groups take writes', lambda: for_each(c, "cont[name].put('new', 'written')") == {'None'}, 120)
        assert for_each(c, 'len(cont[name])') == {'2', '1'}
