# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Metrics: of three servers on one host, read by daos_metrics, dmg and Prometheus; alert rules and the dashboard work on them."""
import json, re, urllib.request

import pytest
import cluster
from cluster import wait_until

PORT = 9191


class Measured(cluster.Cluster):
    """Each server gives its metrics at a port of its own."""

    def server_config(self, i):
        return f'telemetry_port: {PORT + i}\n' + super().server_config(i)


def scrape(i=0, args=''):
    with urllib.request.urlopen(f'http://localhost:{PORT + i}/metrics{args}') as r:
        assert r.headers['Content-Type'].startswith('text/plain; version=0.0.4')
        return r.read().decode()


def samples(text, name):
    """{labels: value} of a set."""
    found = {}
    for labels, value in re.findall(rf'^{name}(?:{{(.*)}})? (\S+)$', text, re.M):
        found[labels] = float(value)
    return found


def total(name, nr=1, where=''):
    return sum(v for i in range(nr) for labels, v in samples(scrape(i), name).items() if where in labels)


def promtool(c, *args, **kw):
    return c.run('promtool', *args, **kw)


def test_three_servers_of_one_host():
    """Prometheus reads them with the configuration that dmg writes, and every query of the dashboard has an answer."""
    with Measured(engines=3) as c:
        c.up()
        c.pool()
        c.cont()
        uuid = c.dmg('-j', 'pool', 'query', 'tank').json['response']['uuid']
        c.dmg('telemetry', 'config', env={'HOME': str(c.dir)}, check=True)
        targets = ''.join(f"    - 'localhost:{PORT + i}'\n" for i in range(3))
        config = (c.dir / '.prometheus.yml').read_text()
        assert config.count("'localhost:9191'") == 3, config
        config = config.replace("    - 'localhost:9191'\n" * 3, targets).replace('5s', '1s')
        (c.dir / 'prometheus.yml').write_text(config)
        c.start('prometheus', 'prometheus', f'--config.file={c.dir}/prometheus.yml', f'--storage.tsdb.path={c.dir}/prometheus',
                '--web.listen-address=localhost:9090')
        m = c.mount()
        missing = queries()

        def answered():
            (m / 'f').write_bytes(bytes(4 << 20))
            (m / 'f').read_bytes()
            for query in list(missing):
                r = promtool(c, 'query', 'instant', 'http://localhost:9090', query.replace('$__rate_interval', '10s').replace('$pool', uuid))
                if r.rc == 0 and r.out.strip():
                    missing.remove(query)
            return not missing
        try:
            wait_until('all queries of the dashboard to be answered', answered, 90)
        except AssertionError:
            raise AssertionError(f'without an answer: {missing}')
        # A scrape times out after its interval of 1 s, and its server then counts as down until the next one.
        wait_until('all three servers are up',
                   lambda: '=> 3 @' in promtool(c, 'query', 'instant', 'http://localhost:9090', 'sum(up)', check=True).out)
        c.stop('prometheus')


def queries():
    dashboard = json.loads((cluster.top / 'utils/prometheus/daos_dashboard.json').read_text())
    found = [t['expr'] for panel in dashboard['panels'] for t in panel['targets']]
    assert len(found) > 15
    return found


def test_text_for_prometheus():
    with Measured(engines=2) as c:
        c.up()
        c.pool()
        c.cont()
        m = c.mount()
        (m / 'f').write_bytes(bytes(8 << 20))
        c.umount(m)
        uuid = c.dmg('-j', 'pool', 'query', 'tank').json['response']['uuid']
        texts = [scrape(i) for i in range(2)]
        ranks = [set(re.findall(r'rank="(\d+)"', t)) for t in texts]
        assert sorted(ranks, key=str) == [{'0'}, {'1'}], ranks
        for text in texts:
            r = promtool(c, 'check', 'metrics', input=text)
            assert r.rc == 0 and r.out + r.err == '', r
        assert total('engine_pool_xferred_update', 2, uuid) >= 8 << 20
        assert total('engine_pool_latency_update_seconds_count', 2, uuid) == total('engine_pool_ops_update', 2, uuid) > 0
        assert total('engine_pool_ops_cont_create', 2, uuid) == 1
        assert all(samples(t, 'daos_pool_info') == {f'pool="{uuid}",label="tank"': 1} for t in texts)
        wait_until('the space of the pool to be looked at', lambda: total('engine_pool_vos_space_nvme_used', 2, uuid) >= 8 << 20)
        wait_until('who leads the service to be looked at', lambda: total('engine_pool_svc_total_ranks', 2, uuid) == 2)
        assert '# TYPE engine_pool_ops_update counter' in scrape(0, '?typed=1') and '# TYPE engine_pool_ops_update untyped' in texts[0]
        # What is gone is not shown: a pool, an engine.
        c.dmg('pool', 'destroy', 'tank', '--force', '--recursive', check=True)
        assert not samples(scrape(0) + scrape(1), 'engine_pool_ops_update')
        c.dmg('system', 'stop', '--ranks', '1', check=True)
        other = next(i for i in range(2) if 'rank="1"' in texts[i])
        assert samples(scrape(other), 'daos_server_engine_up') == {'engine="0"': 0} and 'rank="1"' not in scrape(other)
        for path, status in (('/', 200), ('/nosuch', 404)):
            r = c.run('curl', '-s', '-o', '/dev/null', '-w', '%{http_code}', f'http://localhost:{PORT}{path}')
            assert r.out == str(status), (path, r)
        assert c.run('curl', '-s', '-o', '/dev/null', '-w', '%{http_code}', '-d', 'x', f'http://localhost:{PORT}/metrics').out == '405'


def test_a_management_port_without_tls_is_not_taken_for_metrics():
    with Measured(security=cluster.INSECURE) as c:
        c.start_server()
        r = c.dmg('telemetry', 'metrics', 'list', '-p', '10001')
        assert r.rc != 0 and 'not the telemetry_port' in r.err, r


@pytest.mark.quick
def test_commands():
    with Measured() as c:
        c.up()
        c.pool()
        c.cont()
        m = c.mount()
        (m / 'f').write_bytes(bytes(1 << 20))
        uuid = c.dmg('-j', 'pool', 'query', 'tank').json['response']['uuid']
        at = ('--socket_dir', c.dir / 'socket0')

        rows = csv(c, *at, '-c', '-p', f'/pool/{uuid}/xferred/update')
        assert len(rows) == c.targets and sum(int(r[1]) for r in rows.values()) >= 1 << 20, rows
        whole = csv(c, *at)
        assert whole['ID: 0/rank'][1] == '0' and 'ID: 0/started_at' in whole
        latency = f'ID: 0/pool/{uuid}/latency/update/tgt_0'
        assert float(whole[f'{latency}/p50'][1]) <= float(whole[f'{latency}/p99.9'][1])
        tree = c.run('daos_metrics', *at, '-M', '-T', '-p', 'pool', check=True).out
        assert f'    {uuid}\n        ops\n' in tree and 'type: counter, tgt_0: ' in tree and ', desc: Bytes written, units: bytes' in tree
        assert c.run('daos_metrics', *at, '-i', '2', '-D', '0', '-t', check=True).out.count('started_at') == 2
        c.umount(m)
        c.run('daos_metrics', *at, '-e', '-p', 'pool', check=True)
        assert all(r[1] == '0' for r in csv(c, *at, '-c', '-p', f'pool/{uuid}/xferred/update').values())  # a mount that ends still disconnects
        for args, rc, why in ((('-S', '7', *at), 1, 'does it run'), (('-S', 'x'), 2, 'not a number'), (('-j', 'job'), 2, 'clients keep no'),
                              (('word',), 2, 'not an option'), (('--nosuch',), 2, 'Usage')):
            r = c.run('daos_metrics', *args)
            assert r.rc == rc and why in r.err, (args, r)

        listed = c.dmg('-j', 'telemetry', 'metrics', 'list').json['response']['available_metric_sets']
        assert {'name': 'engine_pool_ops_update', 'type': 'counter', 'description': 'Requests for objects that were processed',
                'metrics': None} in listed
        sets = c.dmg('-j', 'telemetry', 'metrics', 'query', '-m', 'engine_pool_svc_leader,engine_pool_latency_fetch_seconds').json['response']['metric_sets']
        assert [s['type'] for s in sets] == ['histogram', 'gauge'] and sets[1]['metrics'][0]['labels'] == {'pool': uuid, 'rank': '0'}, sets
        assert sets[0]['metrics'][0]['buckets'][-1]['upper_bound'] == '+Inf'
        text = c.dmg('telemetry', 'metrics', 'query', '-m', 'daos_server_leads', check=True).out
        assert '- Metric Set: daos_server_leads (Type: Gauge)' in text and re.search(r'Gauge +N/A +1', text), text
        for args, why in ((('query', '-m', 'nosuch'), "no metric set 'nosuch'"), (('list', '-p', '10001'), 'pass that port with --port'),
                          (('list', '-p', '9999'), 'telemetry_port'), (('list', '-p', '0'), 'not a valid port')):
            r = c.dmg('telemetry', 'metrics', *args)
            assert r.rc != 0 and why in r.err, (args, r)

        home = {'HOME': str(c.dir)}
        for _ in range(2):
            c.dmg('telemetry', 'config', '-i', c.dir, env=home, check=True)  # replaces its own
        (c.dir / '.prometheus.yml').write_text('mine: 1\n')
        r = c.dmg('telemetry', 'config', env=home)
        assert r.rc == 1 and 'left unchanged' in r.err and (c.dir / '.prometheus.yml').read_text() == 'mine: 1\n', r


def csv(c, *args):
    """{path: fields} of daos_metrics."""
    lines = c.run('daos_metrics', '-C', *args, check=True).out.splitlines()
    assert lines[0] == 'name,value,min,max,mean,sample_size,sum,std_dev', lines[0]
    return {line.split(',')[0]: line.split(',') for line in lines[1:]}


def test_a_port_that_another_server_has():
    with Measured(engines=2) as c:
        c.start_server(0)
        c.server_yml(1).write_text(c.server_config(1).replace(f'telemetry_port: {PORT + 1}', f'telemetry_port: {PORT}'))
        p = c.start_server(1, wait=False)
        assert p.wait(60) == 1 and f'cannot listen on telemetry_port {PORT}' in c.console('server1'), c.console('server1')


def test_alert_rules():
    with cluster.Cluster() as c:
        rules = c.dir / 'rules.yml'
        text = (cluster.top / 'tests/system/alerts_test.yml').read_text()
        rules.write_text(text.replace('RULES', str(cluster.top / 'utils/prometheus/daos_alerts.yml')))
        r = promtool(c, 'test', 'rules', rules)
        assert r.rc == 0, r
