# SPDX-License-Identifier: BSD-2-Clause-Patent
"""What commands do that no other script is about; scripts/check-commands finds those without a test."""
import os, signal, subprocess
import cluster
from cluster import Cluster, wait_until

os.environ['DAOS_REBUILD_AFTER'] = '1'


@cluster.shared
def system():
    c = Cluster(disk='3GiB').up()
    c.pool(size='1g')
    c.cont()
    return c


def answer(run, *args):
    return run('-j', *args, check=True).json['response']


def test_attributes_of_the_system():
    c = system()
    c.dmg('system', 'set-attr', 'colour:red,shape:round', check=True)
    found = lambda *keys: answer(c.dmg, 'system', 'get-attr', *keys)['attributes']
    assert found() == {'colour': 'red', 'shape': 'round'} and found('shape') == {'shape': 'round'}
    assert 'red' in c.dmg('system', 'get-attr', 'colour', check=True).out
    c.dmg('system', 'set-attr', 'colour:blue', check=True)
    c.dmg('system', 'del-attr', 'shape', check=True)
    assert found() == {'colour': 'blue'}
    assert c.dmg('system', 'get-attr', 'shape').rc == 1
    c.stop('server0')
    c.start_server(0)
    c.wait_joined()
    assert found() == {'colour': 'blue'}


def test_properties_of_the_system():
    c = system()
    found = lambda *keys: {p['key']: p['value'] for p in answer(c.dmg, 'system', 'get-prop', *keys)}
    before = found()
    assert before['self_heal'] == 'exclude;pool_exclude;pool_rebuild', before
    c.dmg('system', 'set-prop', 'self_heal:exclude', check=True)
    shown = c.dmg('-j', 'system', 'get-prop', 'self_heal', check=True).json['response']
    assert [(p['key'], p['value']) for p in shown] == [('self_heal', 'exclude')]
    c.dmg('system', 'set-prop', f'self_heal:{before["self_heal"]}', check=True)
    assert found() == before


def test_pools_of_the_system():
    c = system()
    pool = answer(c.daos, 'pool', 'query', 'tank')['uuid']
    assert [(p['label'], p['uuid']) for p in answer(c.dmg, 'system', 'list-pools')['pools']] == [('tank', pool)]
    assert 'tank' in c.dmg('system', 'list-pools', '-n', check=True).out and pool in c.dmg('system', 'list-pools', '-v', check=True).out


def test_owners_that_an_administrator_gives():
    c = system()
    (c.dir / 'acl').write_text('A::OWNER@:rwdtTaAo\nA::root@:rwdtTaAo\n')
    c.cont('tank', 'given', '--acl-file', c.dir / 'acl')
    c.dmg('container', 'set-owner', 'tank', 'given', '--user', 'daemon@', '--group', 'games@', check=True)
    acl = answer(c.daos, 'cont', 'get-acl', 'tank', 'given')
    assert (acl['owner_user'], acl['owner_group']) == ('daemon@', 'games@'), acl
    assert c.dmg('cont', 'set-owner', 'tank', 'nowhere', '-u', 'daemon@').rc == 1


def test_access_lists_are_replaced():
    c = system()
    c.cont('tank', 'replaced')
    (c.dir / 'list').write_text('A::OWNER@:rwdtTaAo\nA::bob@:r\n')
    c.daos('container', 'overwrite-acl', 'tank', 'replaced', '--acl-file', c.dir / 'list', check=True)
    assert answer(c.daos, 'cont', 'get-acl', 'tank', 'replaced')['entries'] == ['A::OWNER@:rwdtTaAo', 'A::bob@:r']
    (c.dir / 'list').write_text('A::bob@:r\nnonsense\n')
    assert c.daos('cont', 'overwrite-acl', 'tank', 'replaced', '--acl-file', c.dir / 'list').rc != 0
    assert len(answer(c.daos, 'cont', 'get-acl', 'tank', 'replaced')['entries']) == 2


def test_attributes_of_a_pool():
    c = system()
    c.daos('pool', 'set-attr', 'tank', 'a:1,b:two', check=True)
    assert answer(c.daos, 'pool', 'list-attr', 'tank') == ['a', 'b']
    c.daos('pool', 'del-attr', 'tank', 'a', check=True)
    assert answer(c.daos, 'pool', 'list-attr', 'tank') == ['b'] and 'two' in c.daos('pool', 'list-attr', 'tank', '-V', check=True).out
    assert c.daos('pool', 'get-attr', 'tank', 'a').rc == 1


def test_where_an_object_is():
    c = system()
    c.daos('kv', 'put', 'tank', 'home', 'key', 'value', check=True)
    for oid in c.daos('cont', 'list-objects', 'tank', 'home', check=True).out.split():
        r = answer(c.daos, 'object', 'query', 'tank', 'home', oid)
        assert r['oid'] == oid and r['class'][0] == 'S' and all(s['rank'] == 0 for g in r['shards'] for s in g['replicas']), r
    assert c.daos('object', 'query', 'tank', 'home', 'nonsense').rc == 2


def test_interfaces_of_a_host():
    c = system()
    found = answer(lambda *a, **kw: c.run('daos_server', *a, **kw), 'network', 'scan', '--provider', 'ofi+tcp')
    assert 'lo' in str(found) and 'ofi+tcp' in str(found), found
    assert 'lo' in c.run('daos_server', 'network', 'scan', check=True).out


def test_versions():
    c = system()
    want = answer(c.daos, 'version')['version']
    assert want in c.dmg('version', check=True).out and want in c.run('daos_server', 'version', check=True).out
    assert want in c.run('daos_agent', 'version', check=True).out and want in c.dmg('server-version', check=True).out
    assert '.SS dmg pool create' in c.dmg('manpage', check=True).out


def test_programs_and_packages_name_one_release():
    c = system()
    doc = answer(c.daos, 'version')
    name = f'{doc["version"]}+{doc["release"]}'
    assert doc['version'] == '2.8.0' and answer(c.dmg, 'server-version')['release'] == doc['release']
    printed = [c.dmg('server-version'), c.run('dfuse', '--version'), c.run('daos_engine', '--version'),
               *(c.run(program, 'version') for program in ('daos', 'dmg', 'daos_server', 'daos_agent', 'daos_s3'))]
    assert [r for r in printed if name not in r.out] == []
    assert (cluster.top / 'debian/changelog').read_text().startswith(f'daos ({name})')
    assert f"version: '{name}'" in (cluster.top / 'meson.build').read_text()


def test_agents():
    """One that is started by name serves clients, and says so."""
    c = system()
    c.stop('agent')
    assert c.daos('pool', 'query', 'tank').rc == 1
    before = c.console('agent').count('listening on')
    p = c.start('agent', 'daos_agent', 'start', '-o', c.dir / 'agent.yml')
    wait_until('it listens', lambda: p.poll() is not None or c.console('agent').count('listening on') > before)
    c.daos('pool', 'query', 'tank', check=True)


def test_a_pool_rebuilds_when_told():
    with Cluster(engines=4, targets=1) as c:
        c.up()
        c.pool('tank', '700MB', '--properties=rd_fac:1')
        pool = lambda: answer(c.dmg, 'pool', 'query', 'tank')
        c.dmg('system', 'set-prop', 'self_heal:exclude;pool_exclude', check=True)
        c.dmg('system', 'stop', '--ranks=3', '--force', check=True)
        c.dmg('pool', 'exclude', 'tank', '--ranks=3', '--force', check=True)
        wait_until('it is degraded', lambda: pool()['rebuild']['degraded'])
        c.dmg('pool', 'rebuild', 'start', 'tank', '--wait', check=True)
        assert pool()['state'] == 'Ready', pool()
        c.dmg('pool', 'rebuild', 'stop', 'tank', check=True)
        assert c.dmg('pool', 'rebuild', 'stop', 'nowhere').rc == 1


def test_a_check_is_stopped():
    """Between two pools: the service of the first is slow to answer."""
    with Cluster(engines=2, disk='3GiB') as c:
        c.up()
        for name in ('one', 'two', 'three'):
            c.pool(name, '300MB')
        c.dmg('check', 'enable', check=True)
        status = lambda: answer(c.dmg, 'check', 'query')['status']
        engine = c.engine_pid(1)
        os.kill(engine, signal.SIGSTOP)
        p = subprocess.Popen(['dmg', '-o', c.dir / 'dmg.yml', 'check', 'start'], env=c.env, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL)
        wait_until('it runs', lambda: status() == 'RUNNING')
        c.dmg('check', 'stop', check=True)
        os.kill(engine, signal.SIGCONT)
        assert p.wait(120) == 0 and status() == 'STOPPED', status()
        c.dmg('check', 'start', check=True)
        assert status() == 'COMPLETED'
