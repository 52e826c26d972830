# SPDX-License-Identifier: BSD-2-Clause-Patent
"""What scripts for public DAOS take from `dmg -j` and `daos -j`, and the older forms that DAOS_JSON_LEGACY=1 keeps."""
import base64, datetime, re
import cluster
from cluster import Cluster

LEGACY = {'DAOS_JSON_LEGACY': '1'}


@cluster.shared
def system() -> Cluster:
    c = Cluster(engines=2, targets=2)
    c.up()
    c.pool('tank', '400MB', '--properties=ec_cell_sz:4128')
    c.cont()
    return c


def answer(run, *args, env=None):
    return run('-j', *args, check=True, env=env).json['response']


def by_host(host_map: dict) -> dict:
    return {entry['hosts']: entry['storage'] for entry in host_map.values()}


def test_sets_of_ranks_are_arrays():
    c = system()
    c.pool('halved', '200MB')
    for run in (c.dmg, c.daos):
        pool = answer(run, 'pool', 'query', 'halved', '--show-enabled')
        assert (pool['enabled_ranks'], pool['disabled_ranks'], pool['dead_ranks']) == ([0, 1], [], []), pool
        assert {'enabled_engines', 'disabled_engines', 'space'} <= set(pool['query_mask'].split(','))
    c.dmg('pool', 'exclude', 'halved', '--ranks=0-1', '--target-idx=0', '--force', check=True)
    for rank in '01':
        targets = answer(c.dmg, 'pool', 'query-targets', 'halved', '--rank', rank)
        assert [t['target_state'].startswith('down') for t in targets['Infos']] == [True, False] and targets['status'] == 0
    for run in (c.dmg, c.daos):
        assert [p['disabled_ranks'] for p in answer(run, 'pool', 'list')['pools'] if p['label'] == 'halved'] == [[0, 1]]
        assert answer(run, 'pool', 'query', 'halved', env=LEGACY)['disabled_ranks'] == '[0-1]'
        assert '- Disabled ranks: [0-1]' in run('pool', 'query', 'halved', check=True).out
    assert sorted(p['disabled_ranks'] for p in answer(c.daos, 'health', 'check')['pools'].values()) == [[], [0, 1]]
    c.dmg('pool', 'destroy', 'halved', '--force', '--recursive', check=True)


def test_storage_and_networks_are_maps_of_hosts():
    c = system()
    listed = answer(c.dmg, 'storage', 'query', 'list-devices')
    hosts = by_host(listed['host_storage_map'])
    assert hosts.keys() == listed['host_responses'].keys() == {'localhost:10001', 'localhost:10002'}
    for host, storage in hosts.items():
        [device], [bdev] = storage['smd_info']['devices'], listed['host_responses'][host]['bdevs']
        assert (device['uuid'], device['rank'], device['tgt_ids']) == (bdev['uuid'], bdev['rank'], [0, 1]), device
        assert (device['roles'], device['role_bits'], device['ctrlr']['dev_state']) == ('data,meta,wal', 7, 'NORMAL'), device
        health = by_host(answer(c.dmg, 'storage', 'query', 'device-health', '-u', device['uuid'])['host_storage_map'])
        assert health[host]['smd_info']['devices'][0]['ctrlr']['health_stats']['checksum_errs'] == 0

    uuid = answer(c.dmg, 'pool', 'query', 'tank')['uuid']
    for storage in by_host(answer(c.dmg, 'storage', 'query', 'list-pools')['host_storage_map']).values():
        assert [shards['tgt_ids'] for shards in storage['smd_info']['pools'][uuid]] == [[0, 1]]
    scanned = by_host(answer(c.dmg, 'storage', 'scan')['HostStorage'])['localhost:10001']
    assert scanned['nvme_devices'][0]['namespaces'][0]['size'] == 1 << 30 and scanned['mem_info']['mem_total_kb'] > 0
    used = by_host(answer(c.dmg, 'storage', 'query', 'usage')['HostStorage'])['localhost:10001']
    for space in (used['scm_namespaces'][0]['mount'], used['nvme_devices'][0]['smd_devices'][0]):
        assert 0 < space['avail_bytes'] < space['total_bytes'], used
    fabrics = {e['HostSet']: e['HostFabric'] for e in answer(c.dmg, 'network', 'scan')['HostFabrics'].values()}
    assert 'lo' in [i['Device'] for i in fabrics['localhost:10001']['Interfaces']]

    failed = c.dmg('-j', '-l', 'localhost:10001,localhost:10009', 'storage', 'scan').json['response']
    assert list(failed['host_errors'].values()) == ['localhost:10009'], failed


def test_properties_that_count_are_numbers():
    c = system()
    of_pool = {p['name']: p for p in answer(c.dmg, 'pool', 'get-prop', 'tank')}
    assert [of_pool[name]['value'] for name in ('ec_cell_sz', 'rd_fac', 'space_rb', 'reclaim')] == [4128, 1, 5, 'lazy']
    assert of_pool['space_rb']['text'] == '5%' and of_pool['svc_list']['value'] == answer(c.dmg, 'pool', 'query', 'tank')['svc_reps']
    assert answer(c.dmg, 'pool', 'get-prop', 'tank', 'rd_fac', env=LEGACY)[0]['value'] == '1'
    of_cont = {p['name']: p['value'] for p in answer(c.daos, 'cont', 'get-prop', 'tank', 'home')}
    assert (of_cont['ec_cell_sz'], of_cont['cksum_size'], of_cont['label']) == (4128, 32768, 'home')
    assert of_cont['acl'] == answer(c.daos, 'cont', 'get-acl', 'tank', 'home')['entries']
    acl = answer(c.dmg, 'pool', 'get-acl', 'tank')
    assert acl['ACL']['entries'] == acl['entries'] != [] and acl['ACL']['owner_user'].endswith('@')


def test_values_of_attributes_are_in_base64():
    c = system()
    c.daos('cont', 'set-attr', 'tank', 'home', 'a:one,b:two', check=True)
    one, two = (base64.b64encode(value).decode() for value in (b'one', b'two'))
    assert answer(c.daos, 'cont', 'get-attr', 'tank', 'home', 'a')['value'] == one
    assert [a['value'] for a in answer(c.daos, 'cont', 'get-attr', 'tank', 'home', 'a,b')] == [one, two]
    assert answer(c.daos, 'cont', 'list-attr', 'tank', 'home', '--verbose') == {'a': one, 'b': two}
    assert answer(c.daos, 'cont', 'get-attr', 'tank', 'home', 'a', env=LEGACY) == [{'name': 'a', 'value': 'one'}]


def test_times_are_dates():
    c = system()
    c.cont('tank', 'dated')
    assert 'latest_snapshot' not in answer(c.daos, 'cont', 'query', 'tank', 'dated')
    snapshot = answer(c.daos, 'cont', 'create-snap', 'tank', 'dated')
    taken = datetime.datetime.fromisoformat(snapshot['timestamp'])
    cont = answer(c.daos, 'cont', 'query', 'tank', 'dated')
    assert cont['latest_snapshot'].startswith(f'{taken:%Y-%m-%d %H:%M:%S}.') and cont['latest_snapshot_epoch'] == snapshot['epoch']
    assert all(re.fullmatch(r'[-\d]{10} [:\d]{8}\.\d+ \+0000 UTC', cont[key]) for key in ('open_time', 'close_modify_time')), cont
    assert answer(c.daos, 'cont', 'query', 'tank', 'dated', env=LEGACY)['latest_snapshot'] == snapshot['epoch']


def test_no_data_sync_makes_a_pool_read_only():
    c = system()
    c.daos('kv', 'put', 'tank', 'home', 'key', 'before', check=True)
    c.dmg('pool', 'set-prop', 'tank', 'reintegration:no_data_sync', check=True)
    assert c.daos('-j', 'kv', 'put', 'tank', 'home', 'key', 'refused').json['status'] == -1001
    assert answer(c.daos, 'kv', 'get', 'tank', 'home', 'key')['value'] == 'before'
    c.dmg('pool', 'set-prop', 'tank', 'reintegration:data_sync', check=True)
    c.daos('kv', 'put', 'tank', 'home', 'key', 'after', check=True)


def test_the_system_and_its_ranks():
    with Cluster(targets=1) as c:
        c.up()
        assert answer(c.dmg, 'server-version')['version'] == answer(c.dmg, 'version')['version']
        assert answer(c.dmg, 'system', 'query')['members'][0]['secondary_fabric_uris'] == []
        assert [u['rank'] for u in answer(c.daos, 'system', 'query')['access_point_rank_uris']] == [0]
        [stopped] = answer(c.dmg, 'system', 'stop')['Results']
        assert (stopped['Rank'], stopped['Action'], stopped['Errored'], stopped['state']) == (0, 'stop', False, 'stopped')
        c.dmg('check', 'enable', check=True)
        assert answer(c.dmg, 'check', 'query')['reports'] is None
