# SPDX-License-Identifier: BSD-2-Clause-Patent
"""dmg check: finds and repairs what disagrees between the system database, pools, containers and targets."""
import json, pathlib
import pytest
from cluster import Cluster, wait_until


# Of enum check_class and enum check_action
ON_MS, ON_ENGINE, LABEL, DOWN, CONT = 4, 5, 7, 9, 11
INTERACT, IGNORE, DISCARD, READD, TRUST_MS, TRUST_PS = range(1, 7)


def crc32c(data):
    crc = 0xffffffff
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82f63b78 if crc & 1 else 0)
    return crc ^ 0xffffffff


def write_database(path, db):
    text = json.dumps(db, sort_keys=True, separators=(',', ':'), ensure_ascii=False).encode()
    path.write_text(json.dumps({'crc32c': crc32c(text), 'db': db}, ensure_ascii=False))


class edited:
    """The system database, to be changed while no server runs."""

    def __init__(self, c):
        self.c = c
        status = c.run('daos_server', '-j', 'ms', 'status', '-o', c.server_yml(0), check=True).json['response']
        self.path = pathlib.Path(status['path'])

    def __enter__(self):
        for i in range(self.c.engines):
            self.c.stop(f'server{i}')
        self.db = json.loads(self.path.read_text())['db']
        return self.db

    def __exit__(self, *exc):
        write_database(self.path, self.db)
        for i in range(self.c.engines):
            self.c.start_server(i)
        self.c.wait_joined()


def check(c, *args):
    c.dmg('check', 'start', *args, check=True)
    r = c.dmg('-j', 'check', 'query', check=True).json['response']
    assert r['status'] == 'COMPLETED' and r['scan_phase'] == 'DONE', r
    return {(x['class'], x['pool_uuid']): x for x in r['reports'] or []}


def check_pools(c, *args):
    """Servers are stopped one after the other: on a slow machine a pool has time to exclude the first."""
    return {key: x for key, x in check(c, *args).items() if key[0] != DOWN}


def labels(c):
    return sorted(p['label'] for p in c.dmg('-j', 'pool', 'list', check=True).json['response']['pools'])


@pytest.mark.quick
def test_pools_the_database_lost_or_invented():
    with Cluster(engines=2, disk='2GiB') as c:
        c.up()
        kept, named = c.pool('kept', '300MB')['uuid'], c.pool('named', '300MB')['uuid']
        c.cont('kept', 'home')
        c.daos('kv', 'put', 'kept', 'home', 'key', 'value', check=True)
        r = c.dmg('check', 'start')
        assert r.rc == 1 and 'dmg check enable' in r.err, r
        c.dmg('check', 'enable', check=True)
        assert c.dmg('check', 'enable').rc == 1
        assert check_pools(c) == {}

        ghost = '01234567-89ab-cdef-0123-456789abcdef'
        with edited(c) as db:
            old = {p['label']: p for p in db['pools']}
            old['named']['label'] = 'wrong'
            svc = old['named']['svc_reps']
            old['named']['svc_reps'] = [1 - svc[0]] # its service will say who has it
            db['pools'] = [old['named'], {**old['kept'], 'uuid': ghost, 'label': 'ghost'}]
        assert c.daos('pool', 'query', 'kept').rc == 1
        wait_until('the database knows the service', lambda: [p['svc_reps'] for p in c.dmg(
            '-j', 'pool', 'list', '--no-query', check=True).json['response']['pools'] if p['label'] == 'wrong'] == [svc])
        r = check_pools(c, '--dry-run')
        assert {k: (x['action'], x['result']) for k, x in r.items()} == {
            (ON_MS, kept): (READD, 1), (ON_ENGINE, ghost): (DISCARD, 1), (LABEL, named): (TRUST_PS, 1)}, r
        assert labels(c) == ['ghost', 'wrong'], 'a dry run changes nothing'

        assert c.dmg('check', 'set-policy', 'POOL_BAD_LABEL:READD').rc == 1
        c.dmg('check', 'set-policy', 'POOL_BAD_LABEL:INTERACT', check=True)
        assert 'POOL_BAD_LABEL:INTERACT' in c.dmg('-j', 'check', 'get-policy', check=True).json['response']['policies']
        r = check_pools(c)
        assert {k: x['result'] for k, x in r.items() if k[0] != LABEL} == {(ON_MS, kept): 0, (ON_ENGINE, ghost): 0}, r
        assert labels(c) == ['kept', 'wrong']
        assert c.daos('kv', 'get', 'kept', 'home', 'key', check=True).out.strip() == 'value'

        asked = r[LABEL, named]
        assert asked['action'] == INTERACT and asked['act_choices'] == [TRUST_PS, TRUST_MS, IGNORE], asked
        text = c.dmg('check', 'query', check=True).out
        assert 'Action Required' in text and '1: Use the label in the system database' in text, text
        assert c.dmg('check', 'repair', asked['seq'], 7).rc == 1
        c.dmg('check', 'repair', hex(asked['seq']), 1, check=True)
        assert c.daos('-j', 'pool', 'query', 'wrong', check=True).json['response']['uuid'] == named
        assert c.dmg('check', 'repair', asked['seq'], 1).rc == 1, 'it is repaired'
        assert check_pools(c) == {}
        c.dmg('check', 'disable', check=True)
        c.dmg('pool', 'destroy', 'kept', '--recursive', check=True)


def test_containers_that_a_rank_still_has():
    with Cluster(engines=2, disk='2GiB') as c:
        c.up()
        pool = c.pool(size='300MB')
        gone, home = (c.cont('tank', name)['container_uuid'] for name in ('gone', 'home'))
        away = 1 - pool['svc_reps'][0]
        c.dmg('pool', 'exclude', 'tank', '--ranks', away, '--force', check=True)
        c.dmg('system', 'stop', '--ranks', away, check=True)
        c.daos('cont', 'destroy', 'tank', 'gone', check=True)
        c.dmg('check', 'enable', check=True)   # starts it again
        c.wait_joined()
        reports = check(c)
        assert set(reports) == {(DOWN, pool['uuid']), (CONT, pool['uuid'])}, reports
        left = reports[CONT, pool['uuid']]
        assert (left['cont_uuid'], left['rank'], left['action']) == (gone, away, INTERACT), left
        c.dmg('check', 'repair', left['seq'], left['act_choices'].index(DISCARD), check=True)
        reports = check(c, '-p', 'ENGINE_DOWN_IN_MAP:READD')
        assert set(reports) == {(DOWN, pool['uuid'])}, reports
        assert check(c) == {}
        assert c.daos('-j', 'cont', 'query', 'tank', 'home', check=True).json['response']['container_uuid'] == home


def test_a_discard_whose_record_was_lost_succeeds_again():
    """The next leader finds the report unresolved, and gets the same request."""
    def discard_all():
        for report in reports.values():
            c.dmg('check', 'repair', report['seq'], report['act_choices'].index(DISCARD), check=True)
    with Cluster(targets=1, disk='512MiB') as c:
        c.up().pool('tank', '100MB')
        c.dmg('check', 'enable', check=True)
        with edited(c) as db:
            db['pools'][0]['uuid'] = '11111111-2222-3333-4444-555555555555'
        reports = check(c, '-p', 'POOL_NONEXIST_ON_MS:INTERACT,POOL_NONEXIST_ON_ENGINE:INTERACT')
        assert {kind for kind, _ in reports} == {ON_MS, ON_ENGINE}
        discard_all()
        with edited(c) as db:
            db['check']['reports'] = list(reports.values())
        discard_all()
        assert [report['action'] for report in c.dmg('-j', 'check', 'query').json['response']['reports']] == [DISCARD] * 2


class LastLogIsFull(Cluster):
    """A replica on rank 2 stores no entry, so it never gets its vote."""

    def start(self, name, *args, env=None, **kw):
        faults = {'DAOS_FAULTS': 'rdb_append=error:-1007,prob=1000000'} if name == 'server2' else {}
        return super().start(name, *args, env={**(env or {}), **faults}, **kw)


def test_a_replica_that_is_being_filled_is_known():
    with LastLogIsFull(engines=3, targets=1, disk='256MiB') as c:
        c.up()
        c.pool('tank', '80MB', '--ranks=0,1')
        c.dmg('pool', 'extend', 'tank', '--ranks=2', check=True)

        def recorded():
            return c.dmg('-j', 'pool', 'list', '--no-query', check=True).json['response']['pools'][0]['svc_reps']
        wait_until('the system database lists the new replica', lambda: sorted(recorded()) == [0, 1, 2])
        assert 2 not in c.dmg('-j', 'pool', 'query', 'tank', check=True).json['response']['svc_reps']
        c.dmg('check', 'enable', check=True)
        assert check(c) == {}
        assert 2 in recorded()
