# SPDX-License-Identifier: BSD-2-Clause-Patent
"""The system database on three hosts, each with a network namespace of its own: whichever is lost, the system goes on."""
import contextlib
import os
import pathlib
import re
import signal
import pytest
from cluster import wait_until
from hosts import Hosts

SOON = float(os.environ.get('SOON', 30))  # seconds until the others have taken over: 3 on a machine that does nothing else


def goes_on(c, lost, label, joins=None):
    """Within SOON a client connects, and a leader misses the lost host. Then a pool is made, and the stopped rank @joins joins."""
    wait_until('clients connect', lambda: c.daos('cont', 'list', f'on{(lost + 1) % 3}').rc == 0, SOON)
    c.wait_replica_down(f'10.0.0.{lost + 1}:10001', SOON)
    c.pool(label, '100MB', '--properties=rd_fac:0')
    if joins is not None:
        c.dmg('system', 'start', f'--ranks={joins}', check=True)


def silent(c):
    return c.dmg('-j', 'system', 'leader-query', check=True).json['response']['down_replicas']


@pytest.mark.quick
def test_any_host_may_be_lost():
    """Each in turn, then all, then the leader is cut off. Meanwhile another rank is stopped, and started when the host is lost."""
    with Hosts() as c:
        c.up()
        for i in range(3):
            c.pool(f'on{i}', '100MB', f'--ranks={c.rank_of(i)}', '--properties=rd_fac:0')
        made = ['on0', 'on1', 'on2']
        for i in range(3):
            stopped = c.rank_of((i + 2) % 3)
            c.dmg('system', 'stop', f'--ranks={stopped}', '--force', check=True)
            c.stop(f'server{i}', signal.SIGKILL)
            made.append(f'without{i}')
            goes_on(c, i, made[-1], stopped)
            assert c.leader() != i
            c.start_again(i)
        for i in range(3):
            c.stop(f'server{i}', signal.SIGKILL)
        before = [c.console(f'server{i}').count('joined as rank') for i in range(3)]
        for i in (2, 0, 1):
            c.start_server(i)
        wait_until('all join again', lambda: all(c.console(f'server{i}').count('joined as rank') > before[i] for i in range(3)), 90)
        assert c.pools() == sorted(made), c.pools()
        lost = c.leader()
        c.cut_off(lost)
        goes_on(c, lost, 'meanwhile')
        assert c.leader() != lost and silent(c) == [f'10.0.0.{lost + 1}:10001']
        c.cut_off(lost, False)
        wait_until('all replicas answer', lambda: not silent(c))
        assert c.pools() == sorted(made + ['meanwhile']), c.pools()


def has_pending(pid, sig):
    status = pathlib.Path(f'/proc/{pid}/status').read_text()
    return int(re.search('ShdPnd:\\s*(.*)', status)[1], 16) >> (sig - 1) & 1


def ask_in_vain(c):
    """The process `ask` has the leader stop an engine that stands still. Returns the leader, and the pid of that engine."""
    leader = c.leader()
    other = (leader + 1) % 3
    engine = c.engine_pid(other)
    os.kill(engine, signal.SIGSTOP)
    c.start('ask', 'dmg', '-o', c.dir / 'dmg.yml', 'system', 'stop', f'--ranks={c.rank_of(other)}')
    wait_until('the engine is told to end', lambda: has_pending(engine, signal.SIGTERM))
    return leader, engine


def test_a_server_ends_while_it_asks_another():
    """What it asks for takes long, or gets no answer: then nobody waits for that."""
    with Hosts() as c:
        c.up()
        leader, engine = ask_in_vain(c)
        c.stop(f'server{leader}', limit=20)
        with contextlib.suppress(ProcessLookupError):  # its server kills the engine once the other ranks report it dead
            os.kill(engine, signal.SIGCONT)


def test_a_question_under_way_outlives_a_leader_that_is_cut_off():
    """Nothing tells the one who asks that there will be no answer."""
    with Hosts() as c:
        c.up()
        leader, engine = ask_in_vain(c)
        c.cut_off(leader)
        os.kill(engine, signal.SIGCONT)
        wait_until('another leader has answered', lambda: c.procs['ask'].poll() is not None, 30)
        assert c.procs['ask'].returncode == 0, c.console('ask')
        c.cut_off(leader, False)


def test_one_host_becomes_three():
    """Its database is taken over. A lost copy is made anew, and one copy is enough to begin again."""
    with Hosts(replicas=1) as c:
        c.up()
        c.pool('tank', '100MB', '--properties=rd_fac:0')
        c.stop_servers()
        c.replicas = 3
        c.configure()
        for i in (2, 1):
            c.start_server(i)
        wait_until('they say whom they wait for', lambda: 'waiting for 10.0.0.1:10001' in c.console('server1'))
        c.start_server(0)
        c.wait_joined()
        assert c.pools() == ['tank']
        c.stop('server2')
        c.db(2).unlink()
        c.start_again(2)
        wait_until('the copy is made anew', c.db(2).exists)
        c.pool('later', '100MB', '--properties=rd_fac:0')
        c.stop_servers()
        assert 'later' in c.ms(2, 'status')
        c.replicas = 1
        c.configure()
        refused = c.run(*c.on_host(0), *c.server_command(0))
        assert refused.rc == 1 and 'daos_server ms recover' in refused.out, refused
        c.replicas = 3
        c.configure()
        c.ms(2, 'recover', '--force')
        for i in (0, 1):
            c.db(i).unlink()
        for i in range(3):
            c.start_server(i)
        c.wait_joined()
        assert c.pools() == ['later', 'tank']
