# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Hosts with a faulty network, and hosts that exist twice, are kept out of the system, and do not harm the others."""
import os, shutil, signal, socket
from cluster import INSECURE, Cluster, stopped, wait_until
from hosts import Hosts, sh

SWIM = {'SWIM_PROTOCOL_PERIOD_LEN': '500', 'SWIM_SUSPECT_TIMEOUT': '4000', 'SWIM_PING_TIMEOUT': '450'}


def members(c):
    return {m['rank']: m for m in c.dmg('-j', 'system', 'query', check=True).json['response']['members']}


def events(c, id):
    return [e for e in c.dmg('-j', 'system', 'events', check=True).json['response']['events'] if e['id'] == id]


def disabled_ranks(c):
    r = c.dmg('-j', 'pool', 'query', 'tank')
    return r.json['response']['disabled_ranks'] if r.rc == 0 else None


class Network(Hosts):
    """Hosts with jumbo frames, of which the first has the system database. Host i is rank i."""

    def __init__(self, nr):
        super().__init__(replicas=1, nr=nr)
        self.env['DAOS_LOCAL_SHM'] = '0'
        for i in range(nr):
            sh(f'ip -n host{i} link set eth0 mtu 9000 gso_max_segs 1')  # a bridge passes unsegmented packets of any size
            self.set_switch_mtu(i, 9000)

    def set_switch_mtu(self, i, mtu):
        sh(f'ip link set port{i} mtu {mtu}')

    def block_port(self, i, tag, verb='add'):
        """No other host can connect to one port of host i."""
        for other in set(range(self.nr)) - {i}:
            sh(f'ip -n host{other} rule {verb} to 10.0.0.{i + 1} ipproto tcp dport {31416 + 100 * i + tag} blackhole')

    def cut_fabric(self, i, other, verb='add'):
        """The engine of host i sends nothing to that of the other host. Their servers still reach each other."""
        for kind, host in ('dport', other), ('sport', i):
            sh(f'ip -n host{i} rule {verb} to 10.0.0.{other + 1} ipproto tcp {kind} {31416 + 100 * host}-{31418 + 100 * host} blackhole')

    def add_host(self, i):
        self.start_server(i)
        return self.dmg('-l', f'10.0.0.{i + 1}', 'storage', 'format', timeout=300)

    def let_in(self, rank):
        self.dmg('system', 'start', f'--ranks={rank}', check=True)
        assert members(self)[rank]['state'] == 'Joined'


def test_a_host_with_a_closed_port_is_refused():
    with Network(nr=2) as c:
        assert c.add_host(0).rc == 0
        c.block_port(1, tag=2)
        r = c.add_host(1)
        why = 'rank 0 (10.0.0.1:10001) cannot reach port 31518 of rank 1 at 10.0.0.2'
        assert r.rc == 1 and why in r.out and 'open the ports 31516-31518' in r.out, r
        assert [why in e['msg'] for e in events(c, 'engine_join_failed')] == [True]
        wait_until('the reason is shown', lambda: members(c)[1]['state'] == 'Errored' and why in members(c)[1]['info'])
        c.block_port(1, tag=2, verb='del')
        c.let_in(1)
        assert events(c, 'swim_rank_dead') == events(c, 'engine_died') == []


def test_a_start_does_not_give_the_refusal_of_an_earlier_attempt():
    """The first engine is frozen during the test of its ports, so that its attempt fails although the network is repaired."""
    with Network(nr=2) as c:
        assert c.add_host(0).rc == 0
        c.start_server(1)
        closed_port = 'to 10.0.0.1 ipproto tcp sport 31518 blackhole'
        sh(f'ip -n host1 rule add {closed_port}')
        c.start('format', 'dmg', '-o', c.dir / 'dmg.yml', '-l', '10.0.0.2', 'storage', 'format')
        wait_until('the port is tested', lambda: ':31518' in c.run(*c.on_host(0), 'ss', '-tn', 'state', 'syn-sent').out)
        os.kill(wait_until('the engine runs', lambda: c.engine_pid(1)), signal.SIGSTOP)
        sh(f'ip -n host1 rule del {closed_port}')
        c.let_in(1)


def test_a_host_that_cannot_connect_to_the_others_is_refused():
    with Network(nr=2) as c:
        assert c.add_host(0).rc == 0
        c.block_port(0, tag=2)
        r = c.add_host(1)
        assert r.rc == 1 and 'rank 1 (10.0.0.2:10001) cannot reach port 31418 of rank 0' in r.out, r
        assert members(c)[0]['state'] == 'Joined'


def test_a_small_mtu_is_found_at_the_join_and_later():
    with Network(nr=2) as c:
        assert c.add_host(0).rc == 0
        c.set_switch_mtu(1, 6000)
        r = c.add_host(1)
        assert r.rc == 1 and 'large messages are lost between rank 0' in r.out and 'MTU' in r.out, r
        c.set_switch_mtu(1, 9000)
        c.let_in(1)

        c.set_switch_mtu(1, 6000)
        event = wait_until('the link is reported', lambda: events(c, 'link_drops_large_messages'), 300)[0]
        assert 'rank 0' in event['msg'] and 'rank 1' in event['msg'] and 'MTU' in event['msg'], event
        c.set_switch_mtu(1, 9000)
        wait_until('the link works again', lambda: events(c, 'link_restored'), 300)
        assert events(c, 'swim_rank_dead') == []


def test_a_host_that_loses_the_fabric_gets_no_other_host_excluded():
    """The server of host 2 still reaches the management service. Its engine takes the others for dead."""
    with Network(nr=3) as c:
        c.env.update(SWIM)
        assert [c.add_host(i).rc for i in range(3)] == [0, 0, 0]
        c.pool('tank', '900MB', '--properties=rd_fac:1')
        engines = [c.engine_pid(i) for i in (0, 1)]
        for i in 0, 1:
            c.cut_fabric(i, 2)
        wait_until('the host is excluded', lambda: events(c, 'swim_rank_dead'), 300)
        wait_until('the pool excludes it', lambda: disabled_ranks(c) == [2], 300)
        assert [e['rank'] for e in events(c, 'swim_rank_dead')] == [2]
        assert [c.engine_pid(i) for i in (0, 1)] == engines


def test_one_report_against_a_healthy_rank_is_not_believed():
    """The test itself reports, as the server of a rank with a faulty network would."""
    with Cluster(engines=3, targets=1) as c:
        c.up()
        assert c.post('host/probe', {'to': 'x'}, 'server')['status'] == -1003  # DER_INVAL
        assert c.post('system/dead', {'rank': 1, 'by': 2}, 'server')['status'] == -1013  # DER_AGAIN
        assert c.joined() == 3


def test_a_death_during_an_outage_of_the_service_is_recorded_afterwards():
    """Rank 0 stays out, because an engine that starts would report the death as new."""
    with Cluster(engines=3, targets=1, disk='256MiB') as c:
        c.env.update(SWIM)
        c.up()
        rank_of = {int(m['addr'][-1]) - 1: rank for rank, m in members(c).items()}
        c.dmg('system', 'exclude', f'--ranks={rank_of[0]}', check=True)
        c.stop('server0')
        c.lose(2)
        wait_until('the report has failed', lambda: f'SWIM marked rank {rank_of[2]} as dead' in c.console('server1'))
        c.start_server(0)
        wait_until('the death is recorded', lambda: events(c, 'swim_rank_dead'), 90)
        assert [members(c)[rank_of[i]]['state'] for i in (1, 2)] == ['Joined', 'Excluded']


def test_a_half_that_is_excluded_later_learns_of_it():
    """The service has accepted the reports of both halves, because rank 0 was frozen when the fabric split."""
    def is_marked(rank):
        return 'found dead' in members(c)[rank]['info']
    with Network(nr=2) as c:
        c.env.update(SWIM)
        assert [c.add_host(i).rc for i in range(2)] == [0, 0]
        c.dmg('system', 'set-prop', 'self_heal:none', check=True)
        first = c.engine_pid(0)
        os.kill(first, signal.SIGSTOP)
        try:
            wait_until('rank 0 is found dead', lambda: is_marked(0))
            c.cut_fabric(0, 1)
        finally:
            os.kill(first, signal.SIGCONT)
        wait_until('rank 1 is found dead', lambda: is_marked(1))
        c.dmg('system', 'set-prop', 'self_heal:exclude;pool_exclude;pool_rebuild', check=True)
        c.dmg('system', 'self-heal', 'eval', check=True)
        assert any('rank 1 does not answer, and is excluded' in e['msg'] for e in events(c, 'swim_rank_dead'))
        wait_until('its engine exits', lambda: 'restarting it' in c.console('server1'))
        c.cut_fabric(0, 1, verb='del')
        c.let_in(1)
        assert c.engine_pid(0) == first


def test_a_silent_rank_counts_again_although_no_engine_reports_its_return():
    """Engines of release 3 report deaths alone. Here the engines notice neither."""
    with Cluster(engines=2, targets=1, disk='256MiB') as c:
        c.env['SWIM_SUSPECT_TIMEOUT'] = '600000'
        c.up().dmg('system', 'set-prop', 'self_heal:none', check=True)
        rank = next(rank for rank, m in members(c).items() if m['addr'].endswith(':10002'))
        with stopped(c.engine_pid(1)):
            assert c.post('system/dead', {'rank': rank, 'by': 1 - rank}, 'server')['status'] == 0
            assert 'found dead' in members(c)[rank]['info']
        wait_until('the mark has ended', lambda: members(c)[rank]['info'] == '', 30)


def test_a_new_pool_leaves_out_a_host_that_has_died_unnoticed():
    with Cluster(engines=4, targets=1) as c:
        c.env.update(SWIM)
        c.up()
        rank_of = {int(m['addr'][-1]) - 1: rank for rank, m in members(c).items()}
        c.lose(3)
        pool = c.pool('tank', '300MB')
        assert pool['tgt_ranks'] == sorted(rank_of[i] for i in range(3)), pool
        assert f'lacks rank {rank_of[3]},' in pool['warning'], pool

        c.dmg('system', 'set-prop', 'self_heal:none', check=True)
        c.lose(2)
        for label in 'pond', 'lake':  # The second creation finds the rank marked as silent.
            pool = c.pool(label, '30%')
            assert pool['tgt_ranks'] == sorted(rank_of[i] for i in range(2)) and 'and 1 more' in pool['warning'], pool


def test_an_engine_serves_commands_as_soon_as_it_is_shown_as_joined():
    """Both requests are sent at once, because the moment is short. The server answers them in their order."""
    def ask():
        requests = ('system/query', '{}', 'keep-alive'), ('pool/create', '{"label": "?"}', 'close')
        with socket.create_connection(('localhost', 10001)) as server:
            server.sendall(''.join(f'POST /v1/{method} HTTP/1.1\r\nHost: localhost\r\nConnection: {then}\r\n'
                                   f'Content-Length: {len(body)}\r\n\r\n{body}' for method, body, then in requests).encode())
            return server.makefile().read()
    with Cluster(targets=1, disk='256MiB', security=INSECURE) as c:
        c.up()
        for _ in range(10):
            c.dmg('system', 'stop', check=True)
            c.run('curl', '-s', '--noproxy', '*', 'http://localhost:10001/v1/host/start-ranks', '-d', '{"no_wait": true}', check=True)
            answers = next(text for text in (ask() for _ in range(100000)) if '"Joined"' in text)
            assert 'not a valid label' in answers, answers


def test_a_clone_is_refused_and_a_host_that_moved_is_not():
    with Cluster(engines=3, targets=1, disk='512MiB') as c:
        for i in 0, 1:
            c.start_server(i)
            c.dmg('-l', f'localhost:{10001 + i}', 'storage', 'format', check=True)
        original, engine = members(c)[1], c.engine_pid(1)
        shutil.copytree(c.dir / 'engine1', c.dir / 'engine2')
        c.run('cp', '--sparse=always', c.dir / 'disk1', c.dir / 'disk2', check=True)
        c.start_server(2)
        wait_until('the clone stops', lambda: 'engine 0 (rank 1) stopped' in c.console('server2'))
        [event] = events(c, 'engine_join_failed')
        assert f'has a copy of the storage of rank 1, which is running on {original["addr"]}' in event['msg'], event
        c.stop('server2')
        assert members(c)[1] == original and c.engine_pid(1) == engine

        c.stop('server1', signal.SIGKILL)
        c.start_server(2)
        wait_until('the copy takes over', lambda: 'joined as rank 1' in c.console('server2'))
        assert members(c)[1]['addr'].endswith(':10003')


def test_a_reinstalled_host_uses_its_disk_again():
    with Cluster(engines=2, targets=1, disk='512MiB') as c:
        def recover(i):
            return c.run('daos_server', 'storage', 'recover', '-o', c.server_yml(i))
        c.up()
        c.pool('tank', '400MB', '--properties=rd_fac:0')
        c.daos('cont', 'create', 'tank', 'kv', check=True)
        for n in range(8):
            c.daos('kv', 'put', 'tank', 'kv', f'key{n}', f'value{n}', check=True)
        before = {rank: m['uuid'] for rank, m in members(c).items()}
        assert 'nothing to recover' in recover(1).out
        c.stop('server1')
        shutil.rmtree(c.dir / 'engine1')

        (c.dir / 'disk1').rename(c.dir / 'away')
        r = recover(1)
        assert r.rc == 1 and f'{c.dir}/disk1 is missing' in r.err and not (c.dir / 'engine1').exists(), r
        (c.dir / 'away').rename(c.dir / 'disk1')
        assert 'Engine 0 is recovered' in recover(1).out
        c.start_server(1)
        c.wait_joined()
        assert {rank: m['uuid'] for rank, m in members(c).items()} == before
        for n in range(8):
            assert c.daos('kv', 'get', 'tank', 'kv', f'key{n}', check=True).out.strip() == f'value{n}'

        c.stop('server1')
        c.stop('server0')
        for i in 0, 1:  # the system database goes too, so the disks are those of another system now
            shutil.rmtree(c.dir / f'engine{i}')
        assert recover(0).rc == 0
        c.start_server(0)
        wait_until('the engine is refused', lambda: 'which this system does not know' in c.console('server0'))
        assert members(c) == {}
