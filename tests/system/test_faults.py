# SPDX-License-Identifier: BSD-2-Clause-Patent
"""dmg faults and daos faults: what they break is found by the checker, and repaired."""
import json
from cluster import Cluster


# Of enum check_class and enum check_action
ON_MS, ON_ENGINE, SVCL, POOL_LABEL, CONT, CONT_LABEL = 4, 5, 6, 7, 11, 12
INTERACT, IGNORE, DISCARD, READD, TRUST_MS, TRUST_PS, TRUST_TARGET = range(1, 8)


def check(c, *args):
    """{(class, pool or container): report}; all is repaired by the next time."""
    c.dmg('check', 'start', *args, check=True)
    r = c.dmg('-j', 'check', 'query', check=True).json['response']
    assert r['status'] == 'COMPLETED', r
    return {(x['class'], x.get('cont_uuid', x['pool_uuid'])): x for x in r['reports'] or []}


def start(c):
    c.env['CRT_CTL_ENABLE'] = '1'
    c.up()
    c.dmg('check', 'enable', check=True)


def labels(c):
    return sorted(p['label'] for p in c.dmg('-j', 'pool', 'list', check=True).json['response']['pools'])


def test_of_the_system_database():
    with Cluster(engines=2, disk='2GiB') as c:
        start(c)
        pool = c.pool('tank', '300MB')['uuid']
        assert check(c) == {}

        c.dmg('faults', 'mgmt-svc', 'pool', 'tank', 'POOL_BAD_LABEL', check=True)
        assert labels(c) == ['tank-fault']
        assert check(c)[POOL_LABEL, pool]['action'] == TRUST_PS and labels(c) == ['tank']
        c.dmg('faults', 'ms', 'pool', pool, 'CIC_POOL_BAD_LABEL', '--label', 'other', check=True)
        assert labels(c) == ['other']
        assert set(check(c, '-p', 'POOL_BAD_LABEL:TRUST_MS')) == {(POOL_LABEL, pool)} and labels(c) == ['other']
        assert check(c) == {}

        svc = lambda: [p['svc_reps'] for p in c.dmg('-j', 'pool', 'list', '--no-query', check=True).json['response']['pools']]
        [right] = svc()
        wrong = [1 - right[0]]
        c.dmg('faults', 'mgmt-svc', 'pool', 'other', 'POOL_BAD_SVCL', '--svcl', wrong[0], check=True)
        assert svc() == [wrong]
        assert set(check(c)) == {(SVCL, pool)} and svc() == [right]

        c.dmg('faults', 'mgmt-svc', 'pool', 'other', 'POOL_NONEXIST_ON_MS', check=True)
        assert labels(c) == []
        assert check(c)[ON_MS, pool]['action'] == READD and labels(c) == ['other']

        r = c.dmg('faults', 'mgmt-svc', 'pool', 'other', 'POOL_NONEXIST_ON_ENGINE')
        assert r.rc == 1 and 'POOL_BAD_SVCL' in r.err, r
        assert c.dmg('faults', 'mgmt-svc', 'pool', 'nowhere', 'POOL_BAD_LABEL').rc == 1
        assert 'NONSENSE' in c.dmg('faults', 'mgmt-svc', 'pool', 'other', 'NONSENSE').err


def test_of_the_engines():
    with Cluster(engines=2, disk='2GiB') as c:
        start(c)
        pool = c.pool('tank', '300MB')['uuid']
        prop = lambda: c.dmg('-j', 'pool', 'get-prop', 'tank', 'label', check=True).json['response'][0]['value']
        c.dmg('faults', 'pool-svc', 'tank', 'POOL_BAD_LABEL', '-l', 'other', check=True)
        assert labels(c) == ['tank'] and prop() == 'other'
        assert set(check(c, '-p', 'POOL_BAD_LABEL:TRUST_MS')) == {(POOL_LABEL, pool)} and prop() == 'tank'
        c.dmg('faults', 'ps', 'tank', 'POOL_NONEXIST_ON_ENGINE', check=True)
        assert c.daos('pool', 'query', 'tank').rc == 1
        assert check(c)[ON_ENGINE, pool]['action'] == DISCARD and labels(c) == []


def test_reports():
    with Cluster(engines=1) as c:
        start(c)
        c.dmg('faults', 'add-checker-report', '--class', 'POOL_BAD_LABEL', check=True)
        query = lambda: c.dmg('-j', 'check', 'query', check=True).json['response']['reports']
        [report] = query()
        assert (report['class'], report['action'], report['act_choices']) == (POOL_LABEL, INTERACT, [TRUST_PS, TRUST_MS, IGNORE]), report
        path = c.dir / 'report.json'
        path.write_text(json.dumps({'class': CONT, 'action': IGNORE, 'pool_uuid': report['pool_uuid'], 'msg': 'from a file'}))
        c.dmg('faults', 'add-checker-report', '-f', path, check=True)
        assert [x['msg'] for x in query()][1] == 'from a file' and 'from a file' in c.dmg('check', 'query', '-v', check=True).out
        c.dmg('check', 'repair', report['seq'], 2, check=True)
        assert query()[0]['action'] == IGNORE
        for text in ('{"class": 99}', '{"class": "x"}', '{"class": 7, "msg": 1}', '{', '[]', '7'):
            path.write_text(text)
            r = c.dmg('faults', 'add-checker-report', '-f', path)
            assert r.rc == 1 and r.err.startswith('ERROR: dmg'), r
        assert c.dmg('faults', 'add-checker-report', '-f', c.dir / 'nowhere').rc == 1
        assert c.dmg('faults', 'add-checker-report').rc == 2
        assert len(query()) == 2


def test_of_containers():
    with Cluster(engines=2, disk='2GiB') as c:
        start(c)
        c.pool('tank', '300MB')
        gone, named, kept = (c.cont('tank', name)['container_uuid'] for name in ('gone', 'named', 'kept'))
        c.daos('faults', 'container', 'tank', 'gone', '--location', 'DAOS_CHK_CONT_ORPHAN', '--rank', 1, check=True)
        names = lambda: sorted(x['label'] for x in c.daos('-j', 'cont', 'list', 'tank', check=True).json['response'])
        assert names() == ['kept', 'named']
        report = check(c)
        assert set(report) == {(CONT, gone)} and report[CONT, gone]['rank'] == 1, report
        assert check(c)[CONT, gone]['action'] == INTERACT, 'by default, the checker erases no container'
        assert check(c, '-p', 'CONT_NONEXIST_ON_PS:DISCARD')[CONT, gone]['result'] == 0
        assert check(c) == {}

        c.daos('faults', 'container', 'tank', 'named', '-l', 'DAOS_CHK_CONT_BAD_LABEL', check=True)
        assert names() == ['kept', 'new-label']
        assert c.daos('cont', 'query', 'tank', 'new-label').rc == 1 and c.daos('cont', 'query', 'tank', 'named').rc == 0
        assert check(c)[CONT_LABEL, named]['action'] == TRUST_PS and names() == ['kept', 'named']
        c.daos('faults', 'container', 'tank', 'named', '-l', 'DAOS_CHK_CONT_BAD_LABEL', '-f', 'always', check=True)
        assert set(check(c, '-p', 'CONT_BAD_LABEL:TRUST_TARGET')) == {(CONT_LABEL, named)}
        assert c.daos('-j', 'cont', 'query', 'tank', 'new-label', check=True).json['response']['container_uuid'] == named
        assert check(c) == {}

        c.daos('cont', 'set-prop', 'tank', 'kept', 'label:free', check=True)  # no fault is left
        assert check(c) == {}


def test_set_param():
    with Cluster(engines=1) as c:
        start(c)
        c.pool('tank', '300MB')
        for name in 'abcd':
            c.cont('tank', name)
        param = lambda *args, **kw: c.daos('faults', 'set-param', *args, **kw)
        param('--location', 'DAOS_CONT_DESTROY_FAIL_CORPC', '--frequency', 2, '--value', 1007, check=True)
        for want in ('DER_NOSPACE', 'DER_NOSPACE', ''):
            r = c.daos('cont', 'destroy', 'tank', 'a')
            assert (r.rc == 0) == (want == '') and want in r.err, (want, r)
        param('-l', 'DAOS_CONT_DESTROY_FAIL_CORPC', '-f', 'always', '-r', 0, check=True)
        assert [c.daos('cont', 'destroy', 'tank', 'b').rc for _ in range(3)] == [1, 1, 1]
        param('--reset', check=True)
        assert 'run `daos container destroy` again' in c.daos('cont', 'query', 'tank', 'b').err
        c.daos('cont', 'destroy', 'tank', 'b', check=True)
        param('-l', 'DAOS_CONT_DESTROY_FAIL_CORPC', check=True)
        assert [c.daos('cont', 'destroy', 'tank', 'c').rc for _ in range(2)] == [1, 0]
        for wrong in (['-l', 'NOWHERE'], [], ['--reset', '-l', 'DAOS_CHK_CONT_ORPHAN'], ['-l', 'DAOS_CHK_CONT_ORPHAN', '-f', 'often'],
                      ['-l', 'DAOS_CHK_CONT_ORPHAN', '-r', 'x'], ['-l', 'DAOS_CHK_CONT_ORPHAN', '-v', '-3']):
            r = param(*wrong)
            assert r.rc == 2 and r.err.startswith('ERROR: daos'), (wrong, r)
        assert param('-l', 'DAOS_CHK_CONT_ORPHAN', '-r', 7).rc == 1


def test_refused_unless_allowed():
    """Nobody can break a system that was not started for it."""
    with Cluster(engines=1) as c:
        c.up()
        c.pool('tank', '300MB')
        c.cont('tank', 'home')
        for r in (c.dmg('faults', 'mgmt-svc', 'pool', 'tank', 'POOL_NONEXIST_ON_MS'), c.dmg('faults', 'pool-svc', 'tank', 'POOL_NONEXIST_ON_ENGINE'),
                  c.dmg('faults', 'add-checker-report', '-c', 'POOL_BAD_LABEL'),
                  c.daos('faults', 'set-param', '-l', 'DAOS_CHK_CONT_ORPHAN'),
                  c.daos('faults', 'container', 'tank', 'home', '-l', 'DAOS_CHK_CONT_ORPHAN')):
            assert r.rc == 1 and 'CRT_CTL_ENABLE' in r.err, r
        c.daos('cont', 'query', 'tank', 'home', check=True)
