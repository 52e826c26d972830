# SPDX-License-Identifier: BSD-2-Clause-Patent
"""The system database moves and spreads in service. No configuration file is ever updated."""
import signal
from cluster import wait_until
from hosts import sh
from life_cycle import MovingHosts, addr, under_load


def test_the_database_moves_under_load():
    with MovingHosts(replicas=1, nr=4, disk='2GiB') as c:
        c.add(0, 1, 2, 3)
        c.start_agent()
        c.pool('tank', '4GB', '--ranks=1-3', '--properties=rd_fac:1')
        c.cont()
        for hosts, message in (('10.0.0.[1-2]', 'expected 1, 3 or 5'), ('10.0.0.1,10.0.0.2,10.0.0.9', '10.0.0.9')):
            refused = c.dmg('system', 'set-replicas', hosts)
            assert refused.rc == 1 and message in refused.err, refused
        old_image = c.db(0).read_bytes()
        with under_load(c):
            c.move(1, 2, 3)
        wait_until('the first host retires its replica', lambda: not c.db(0).exists())

        for name in list(c.procs):
            c.stop(name, signal.SIGKILL)
        for i in (1, 2, 3):
            c.start_server(i)
        c.start_agent()
        c.wait_replicas(1, 2, 3)
        wait_until('clients connect without the first host', lambda: c.daos('cont', 'list', 'tank').rc == 0, 120)
        refused = c.dmg('system', 'set-replicas', addr(0))
        assert refused.rc == 1 and 'host that is down' in refused.err, refused

        c.db(0).write_bytes(old_image)
        c.db(0).with_name('daos_system.hosts.json').unlink()
        c.start_server(0)
        wait_until('a database from before the move is retired', lambda: not c.db(0).exists())
        c.move(0)
        assert 'tank' in c.dmg('pool', 'list', '--no-query', check=True).out


def test_a_move_survives_crashes():
    """The new host cannot store its replica at first, so the move is certain to be unfinished when all servers are killed."""
    with MovingHosts(replicas=3, nr=4) as c:
        c.add(0, 1, 2, 3)
        c.dmg('system', 'set-attr', 'colour:blue', check=True)
        obstacle = c.db(3).with_name('daos_system.json.new')
        obstacle.mkdir()
        c.start('move', 'dmg', '-o', c.dir / 'dmg.yml', 'system', 'set-replicas', '10.0.0.[2-4]')
        told = c.db(3).with_name('daos_system.hosts.json')
        wait_until('the new host is a standby', lambda: told.exists() and addr(3) in told.read_text())
        c.wait_replicas(0, 1, 2)
        for name in list(c.procs):
            c.stop(name, signal.SIGKILL)
        obstacle.rmdir()
        for i in (1, 2, 3):
            c.start_server(i)
        c.wait_replicas(1, 2, 3)
        c.start_server(0)
        wait_until('the host that missed its removal retires its replica', lambda: not c.db(0).exists())

        c.stop('server3')
        sh('ip -n host3 addr del 10.0.0.4/24 dev eth0')
        sh('ip -n host3 addr add 10.0.0.8/24 dev eth0')
        c.start_server(3)
        c.wait_replicas(1, 2, 7)

        c.stop_servers()
        c.ms(2, 'recover', '--force')
        for i in (1, 3):
            c.start_server(i)
        c.dmg('system', 'set-attr', 'shape:round', check=True)
        late = c.run('nsenter', '--net=/run/netns/host2', 'daos_server', 'start', '-o', c.server_yml(2))
        assert late.rc == 1 and 'runs with the earlier one' in late.out, late
        c.db(2).unlink()
        c.start_server(2)
        wait_until('the host has the replica of the others', lambda: c.db(2).exists() and 'round' in c.db(2).read_text())

        c.stop_servers()
        c.ms(2, 'recover', '--force')
        for i in (2, 0, 1, 3):
            c.start_server(i)
        c.wait_replicas(2)
        wait_until('the recovery retires the other replicas', lambda: not c.db(1).exists() and not c.db(3).exists())
        assert 'blue' in c.dmg('system', 'get-attr', check=True).out


def test_the_database_spreads_to_three_and_five_hosts():
    with MovingHosts(spread=True, replicas=1, nr=5) as c:
        c.add(0, 1)
        c.wait_replicas(0)
        c.add(2)
        c.wait_replicas(0, 1, 2)
        c.add(3)
        c.wait_replicas(0, 1, 2)
        c.add(4)
        c.wait_replicas(0, 1, 2, 3, 4)
        refused = c.dmg('system', 'set-replicas', addr(1))
        assert refused.rc == 1 and 'mgmt_svc_spread' in refused.err, refused
        c.start_agent()
        wait_until('an agent without clients learns the hosts', (c.dir / 'agent' / 'hosts.json').exists, 150)

        c.lose(0)
        c.dmg('system', 'set-attr', 'colour:blue', check=True)
        c.start_server(0)  # as after a reinstall; its file tells it to begin a new system
        wait_until('the first host gets the real database back', lambda: 'now keeps a replica' in c.console('server0'))
        c.wait_replicas(0, 1, 2, 3, 4)
        assert 'blue' in c.dmg('system', 'get-attr', check=True).out
