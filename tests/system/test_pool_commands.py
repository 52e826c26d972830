# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Commands of `daos pool` and `daos health`: what they say is what the system is."""
import cluster
from cluster import Cluster


@cluster.shared
def system():
    c = Cluster(engines=2, disk='2GiB').up()
    c.pool(size='1g')
    return c


def acl(c, text):
    path = c.dir / 'acl'
    path.write_text(text + '\n')
    return path


def test_targets_of_a_rank():
    c = system()
    got = c.daos('-j', 'pool', 'query-targets', 'tank', '--rank', '1', check=True).json['response']
    want = c.dmg('-j', 'pool', 'query-targets', 'tank', '--rank', '1', '--target-idx', '0-1', check=True).json['response']['infos']
    assert len(got) == c.targets and [t['target_state'] for t in got] == ['up_in'] * c.targets, got
    assert [s['total'] for t in got for s in t['space']] == [s['total'] for t in want for s in t['space']], (got, want)
    c.pool('lame', '300MB')
    c.dmg('pool', 'exclude', 'lame', '--ranks', '1', '--target-idx', '1', '--force', check=True)
    one = c.daos('-j', 'pool', 'query-targets', 'lame', '--rank', '1', '--target-idx', '1', check=True).json['response']
    assert len(one) == 1 and one[0]['target_state'].startswith('down'), one
    assert 'Target: state' in c.daos('pool', 'query-targets', 'tank', '--rank', '0', check=True).out
    assert c.daos('pool', 'query-targets', 'tank', '--rank', '7').rc == 1
    assert c.daos('pool', 'query-targets', 'tank').rc == 2


def test_a_pool_tests_itself():
    c = system()
    steps = c.daos('-j', 'pool', 'autotest', 'tank', '-D', '1', check=True).json['response']
    assert all(s['status'] == 'PASS' for s in steps), steps
    done = {s['operation']: s['done'] for s in steps}
    assert done['Inserting 128B values'] == done['Reading 128B values back'] > 100, steps
    assert c.daos('-j', 'pool', 'list-cont', 'tank', check=True).json['response'] == []
    out = c.daos('pool', 'autotest', 'tank', '-D', '1', '--skip-big', check=True).out
    assert 'All steps passed' in out and out.count('SKIP') == 3, out


def test_the_network_is_measured():
    c = system()
    r = c.daos('-j', 'health', 'net-test', '-c', '100', '-s', '1KiB', check=True).json['response']
    assert '"rpcs": 100' in str(r).replace("'", '"'), r
    out = c.daos('health', 'net-test', '--ranks', '1', '-c', '100', '-s', '1MiB', check=True).out
    assert 'b1048576' in out and 'RPC Failures: 0' in out and '1:0 - ' in out and '0:0 - ' not in out, out


def test_pools_one_may_use():
    c = system()
    c.pool('closed', '300MB')
    c.dmg('pool', 'overwrite-acl', 'closed', '-a', acl(c, 'A::OWNER@:\nA:G:GROUP@:'), check=True)
    listed = {p['label']: p for p in c.daos('-j', 'pool', 'list', check=True).json['response']['pools']}
    assert 'tank' in listed and 'closed' not in listed, listed.keys()
    of_dmg = next(p for p in c.dmg('-j', 'pool', 'list', check=True).json['response']['pools'] if p['label'] == 'tank')
    for key in ('uuid', 'state', 'svc_reps', 'total_targets', 'disabled_targets'):
        assert listed['tank'][key] == of_dmg[key], key
    assert [t['size'] for t in listed['tank']['usage']] == [t['size'] for t in of_dmg['usage']]
    assert c.daos('pool', 'list', check=True).out.split('\n')[0].split() == ['Pool', 'Size', 'State', 'Used', 'Imbalance', 'Disabled']
    names = c.daos('-j', 'pool', 'list', '--no-query', check=True).json['response']['pools']
    assert set(names[0]) == {'uuid', 'label', 'state', 'svc_reps'}
    assert 'SvcReps' in c.daos('pool', 'ls', '-v', check=True).out


def test_health_of_all_there_is():
    c = system()
    c.cont('tank', 'well')
    version = c.daos('-j', 'version', check=True).json['response']['version']
    assert c.daos('-j', 'server-version', check=True).json['response'] == {'name': 'DAOS Control Server', 'version': version}
    assert c.daos('server-version', check=True).out == f'DAOS Control Server v{version}\n'
    found = c.daos('-j', 'health', 'check', check=True).json['response']
    assert found['component_build_info']['server']['version'] == version and found['system_info']['system_name'] == 'daos_server'
    pool = next(u for u, p in found['pools'].items() if p['label'] == 'tank')
    assert {x['container_label']: x['health'] for x in found['pool_containers'][pool]}['well'] == 'HEALTHY'
    out = c.daos('health', 'check', check=True).out
    assert 'tank: Healthy (' in out and 'well: Healthy\n' in out, out
