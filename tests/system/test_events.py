# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Events of ranks and pools: in the logs, and in `dmg system events`."""
import os, signal
import pytest
from cluster import Cluster, wait_until

os.environ['DAOS_REBUILD_AFTER'] = '1'


def events(c, *args):
    r = c.dmg('-j', 'system', 'events', *args)
    return r.json['response']['events'] if r.rc == 0 else []


def ids(c, *args):
    return [e['id'] for e in events(c, *args)]


def test_a_rank_is_lost_and_its_data_copied():
    with Cluster(engines=3, targets=1, disk='2GiB') as c:
        c.up()
        joined = [e for e in events(c) if e['id'] == 'swim_rank_alive']
        assert sorted(e['rank'] for e in joined) == [0, 1, 2], joined
        uuid = c.pool('tank', '2400MB', '--properties=rd_fac:1')['uuid']
        wait_until('the service has a leader', lambda: sorted(ids(c, '--pool=tank')) == ['pool_created', 'pool_leader_changed'])
        c.lose(2)
        wait_until('its data is elsewhere', lambda: 'pool_rebuild_finished' in ids(c, '--pool=tank'), 120)
        told = ids(c)
        assert told.index('swim_rank_dead') < told.index('pool_rebuild_finished') and told.count('swim_rank_dead') == 1, told
        dead = next(e for e in events(c) if e['id'] == 'swim_rank_dead')
        assert (dead['rank'], dead['severity'], dead['type']) == (2, 'ERROR', 'STATE_CHANGE'), dead
        done = next(e for e in events(c) if e['id'] == 'pool_rebuild_finished')
        assert (done['pool_uuid'], done['pool_label']) == (uuid, 'tank'), done
        assert f'id: [swim_rank_dead] ts: [{dead["timestamp"]}] host: [{dead["hostname"]}]' in c.console('server0')
        assert f'pool: [{uuid}]' in c.console('server0')

        c.stop('server0')
        c.start_server(0)
        c.wait_joined(2)
        wait_until('they are kept over a restart', lambda: ids(c)[:len(told)] == told)
        assert len(events(c, '--last=1')) == 1
        text = c.dmg('system', 'events', '-n', '3', check=True).out
        assert text.splitlines()[0].split() == ['Time', 'Severity', 'Event', 'Pool', 'Message'] and len(text.splitlines()) == 5, text
        assert c.dmg('system', 'events', '--last=few').rc == 2


def test_an_engine_dies_on_another_host():
    with Cluster(engines=2, targets=1) as c:
        c.up()
        os.kill(c.engine_pid(1), signal.SIGKILL)
        died = wait_until('its server says so', lambda: [e for e in events(c) if e['id'] == 'engine_died'])
        assert (died[0]['rank'], died[0]['severity']) == (1, 'ERROR') and 'killed by signal 9' in died[0]['msg'], died


@pytest.mark.quick
def test_a_pool_gets_full():
    with Cluster(targets=2) as c:
        c.up()
        c.pool('tank', '500MB')
        c.cont()
        m = c.mount()
        for i in range(30):
            (m / f'file{i}').write_bytes(b'x' * 10_000_000)
            assert 'pool_space_low' not in ids(c)
        for i in range(30, 40):  # 85 %, which fits however the files are placed
            (m / f'file{i}').write_bytes(b'x' * 10_000_000)
        low = wait_until('a warning', lambda: [e for e in events(c) if e['id'] == 'pool_space_low'])
        assert len(low) == 1 and low[0]['severity'] == 'WARNING' and '80 % full' in low[0]['msg'], low
