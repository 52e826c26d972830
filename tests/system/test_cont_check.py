# SPDX-License-Identifier: BSD-2-Clause-Patent
"""`daos container check` finds copies that differ, and none where a rank is away or was."""
import pathlib, re, signal
import cluster
from cluster import wait_until


def test_check_compares_copies():
    """Copies are alike, also while a rank is away; what one of them lost is reported with the object, and the log says where."""
    with cluster.Cluster(engines=2, targets=1) as c:
        c.up()
        c.pool()
        c.cont('tank', 'home', '--properties=rd_fac:1')
        for i in range(20):
            c.daos('kv', 'put', 'tank', 'home', f'key{i}', f'value {i}', check=True)
        r = c.daos('cont', 'check', 'tank', 'home', check=True)
        counts = dict(re.findall(r'^(checked|skipped|inconsistent): (\d+)$', r.out, re.M))
        assert int(counts['checked']) > 1 and counts['skipped'] == counts['inconsistent'] == '0', r
        assert re.search(r'^check container home started at: .+\n\ncheck container home completed at: .+\n\nchecked', r.out), r
        assert re.search(r'^run_time: \d+ seconds\nscan_speed: \d+ objs/sec$', r.out, re.M), r
        assert c.daos('-j', 'cont', 'list-snap', 'tank', 'home', check=True).json['response'] == [], 'its own snapshot is gone'
        snap = re.search('0x[0-9a-f]+', c.daos('cont', 'create-snap', 'tank', 'home', check=True).out)[0]
        assert c.daos('-j', 'cont', 'check', '--epc', snap, 'tank', 'home', check=True).json['response']['inconsistent'] == 0
        assert c.daos('cont', 'check', '--epc', '5', 'tank', 'home').rc == 1
        assert c.daos('cont', 'check', '--epc', 'x', 'tank', 'home').rc == 2
        c.dmg('pool', 'set-prop', 'tank', 'self_heal:rebuild', check=True) # a rank that was out would be filled, and be right again
        for name in 'server0', 'server1', 'agent':
            c.stop(name)
        ddb = cluster.build / 'bin/ddb'
        tree = c.run(ddb, '-R', 'ls -r', c.dir / 'disk1', check=True).out.split(' key7\n')[0].splitlines()
        obj = [line for line in tree if re.match(r'  \[', line)][-1].split()[1]
        c.run(ddb, '-w', '-R', f'rm /[0]/{obj}/key7', c.dir / 'disk1', check=True)
        c.up(format=False)
        r = c.daos('cont', 'check', 'tank', 'home')
        assert r.rc == 1 and '\ninconsistent: 1\n' in r.out, r
        as_json = c.daos('-j', 'cont', 'check', 'tank', 'home')
        assert as_json.rc == 1 and as_json.json['status'] != 0 and as_json.json['response']['inconsistent'] == 1, as_json
        hi, lo = (int(part, 16) for part in obj.split('.')[:2])
        assert f'found data inconsistency for object: {hi}.{lo}' in r.err, (r, obj)
        log = pathlib.Path(c.env['D_LOG_FILE']).read_text()
        assert re.search(r'in the list of dkeys rank 0 target 0 has \S+ where rank 1 target 0 has', log), log
        c.daos('kv', 'put', 'tank', 'home', 'key7', 'again', check=True)
        c.dmg('pool', 'set-prop', 'tank', 'self_heal:exclude;rebuild', check=True)
        c.stop('server1', signal.SIGKILL)
        wait_until('the pool goes on without the rank', lambda: 'Disabled ranks: [1]' in c.dmg('pool', 'query', 'tank', check=True).out)
        assert c.daos('-j', 'cont', 'check', 'tank', 'home', check=True).json['response']['inconsistent'] == 0
        c.daos('kv', 'put', 'tank', 'home', 'key8', 'old', check=True)
        snap = re.search('0x[0-9a-f]+', c.daos('cont', 'create-snap', 'tank', 'home', check=True).out)[0]
        c.daos('kv', 'put', 'tank', 'home', 'key8', 'new', check=True)
        c.start_server(1)
        wait_until('all have all', lambda: 'Data redundancy: normal' in c.dmg('pool', 'query', 'tank', check=True).out)
        for more in (), ('--epc', snap):
            r = c.daos('-j', 'cont', 'check', 'tank', 'home', *more, check=True).json['response']
            assert r['checked'] > 1 and r['inconsistent'] == 0, (more, r)
