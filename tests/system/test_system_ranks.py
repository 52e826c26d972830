# SPDX-License-Identifier: BSD-2-Clause-Patent
"""`dmg system` about ranks and all pools: exclude, drain, reintegrate, rebuild, self-heal and cleanup."""
import contextlib, os, signal, socket
import pytest
from cluster import Cluster, stopped, store, wait_until

os.environ['DAOS_REBUILD_AFTER'] = '1'


def states(c):
    r = c.dmg('-j', 'system', 'query')
    return {m['rank']: m['state'] for m in r.json['response']['members']} if r.rc == 0 else {}


def pool(c, label='tank'):
    return c.dmg('-j', 'pool', 'query', label, check=True).json['response']


def refused(r, *words):
    assert r.rc == 1, r
    for word in words:
        assert word in r.err, r


def test_excluded_ranks_stay_out():
    with Cluster(engines=3, targets=1) as c:
        c.up()
        c.pool('tank', '700MB', '--properties=rd_fac:1')
        assert c.dmg('system', 'exclude').rc == 2
        assert c.dmg('system', 'exclude', '--ranks=1', '--rank-hosts=localhost').rc == 2
        refused(c.dmg('system', 'exclude', '--ranks=1,7'), 'invalid rank(s): 7')
        refused(c.dmg('system', 'exclude', '--rank-hosts=elsewhere'), 'invalid host(s): elsewhere')
        assert states(c) == {0: 'Joined', 1: 'Joined', 2: 'Joined'}

        r = c.dmg('system', 'exclude', '--ranks=1', check=True)
        assert r.out == 'updated ranks: 1\n', r
        assert states(c)[1] == 'AdminExcluded'
        wait_until('the pool goes on without it', lambda: pool(c)['disabled_ranks'] == [1])
        refused(c.dmg('system', 'start', '--ranks=1'), 'excluded by an administrator', 'clear-exclude --ranks 1')
        refused(c.dmg('system', 'drain', '--ranks=1'), 'excluded by an administrator')
        c.dmg('system', 'start', '--ranks=1', '--ignore-admin-excluded', check=True)
        c.stop('server1')
        c.start_server(1)
        wait_until('its engine is refused', lambda: 'engine 0 is stopping' in c.console('server1'))
        assert states(c)[1] == 'AdminExcluded'
        assert 'AdminExcluded' in c.dmg('system', 'query', '--with-states=adminexcluded').out

        r = c.dmg('-j', 'system', 'clear-exclude', '--ranks=1', check=True).json['response']['results']
        assert [(x['rank'], x['state'], x['errored']) for x in r] == [(1, 'excluded', False)], r
        wait_until('it is back', lambda: states(c)[1] == 'Joined')
        wait_until('in the pool, too', lambda: pool(c)['state'] == 'Ready')


def test_ranks_leave_all_pools_and_return():
    with Cluster(engines=4, targets=1, disk='2GiB') as c:
        c.up()
        c.pool('tank', '1600MB', '--properties=rd_fac:1')
        c.pool('pond', '800MB', '--properties=rd_fac:0', '--ranks=0,1')
        c.pool('lake', '800MB', '--properties=rd_fac:0', '--ranks=0,3')
        m = c.mount(cont=c.cont()['container_uuid'])
        (m / 'file').write_bytes(b'x' * 100000)
        store(m)

        r = c.dmg('-j', 'system', 'drain', '--ranks=1,2', check=True).json['response']['responses']
        assert {x['id']: [y['rank'] for y in x['results']] for x in r} == {'tank': [1, 2], 'pond': [1]}, r
        wait_until('they are empty', lambda: pool(c)['disabled_ranks'] == [1, 2] and pool(c, 'pond')['disabled_ranks'] == [1])
        assert pool(c, 'lake')['disabled_ranks'] == []
        refused(c.dmg('system', 'drain', '--ranks=1,2'), 'no pool has')

        r = c.dmg('system', 'drain', '--ranks=0')
        refused(r, 'rank 0 failed on pool')
        assert 'FAIL' in r.out and 'too few nodes' in r.out, r
        rows = c.dmg('system', 'reint', '--ranks=1-3', check=True).out.splitlines()
        assert [x.split()[:3] for x in rows[2:4]] == [['tank', '1-2', 'OK'], ['pond', '1', 'OK']], rows
        wait_until('they are back', lambda: pool(c)['disabled_ranks'] == [] and pool(c, 'pond')['disabled_ranks'] == [])
        assert (m / 'file').read_bytes() == b'x' * 100000


def test_the_system_heals_as_its_property_says():
    with Cluster(engines=4, targets=1) as c:
        c.up()
        c.pool('tank', '700MB', '--properties=rd_fac:1')
        refused(c.dmg('system', 'set-prop', 'self_heal:rebuild'), 'exclude;pool_exclude;pool_rebuild')
        c.dmg('system', 'set-prop', 'self_heal:none', check=True)
        assert 'self_heal flags disabled: exclude, pool_exclude, pool_rebuild' in c.dmg('system', 'query').out

        silent = c.engine_pid(2)
        members = c.dmg('-j', 'system', 'query', check=True).json['response']['members']
        rank = next(m['rank'] for m in members if m['addr'].endswith(':10003'))
        os.kill(silent, signal.SIGSTOP)
        wait_until('all others have reported it',
                   lambda: all(f'SWIM marked rank {rank} as dead' in c.console(f'server{i}') for i in (0, 1, 3)))
        assert 'does not exclude it' in c.dmg('system', 'query', '-v').out
        assert states(c)[rank] == 'Joined'
        assert (pool(c)['disabled_ranks'], pool(c)['dead_ranks']) == ([], [rank])
        refused(c.dmg('system', 'stop', '--ranks', (rank + 1) % 4), 'pool tank')
        c.dmg('system', 'set-prop', 'self_heal:exclude;pool_exclude', check=True, timeout=30) # it does not wait for who is silent
        assert states(c)[rank] == 'Joined'
        assert c.dmg('system', 'self-heal', 'eval', check=True).out == 'System self-heal eval request succeeded\n'
        assert states(c)[rank] == 'Excluded'
        wait_until('the pool excludes it', lambda: pool(c)['disabled_ranks'] == [rank])
        assert pool(c)['rebuild']['degraded']

        r = c.dmg('system', 'rebuild', 'start', '-v', check=True).out
        assert 'requested for 1 pool\n' in r and '(tank)' in r, r
        wait_until('all copies are there', lambda: pool(c)['state'] == 'Ready')
        os.kill(silent, signal.SIGKILL)
        r = c.dmg('-j', 'system', 'rebuild', 'stop', check=True).json['response']['results']
        assert r == [{'id': 'tank', 'op_code': 2, 'errored': False, 'msg': ''}], r


def test_handles_of_a_machine_are_closed():
    with Cluster() as c:
        c.up()
        c.pool()
        c.cont()
        m = c.mount()
        assert c.dmg('system', 'cleanup').rc == 2
        assert c.dmg('system', 'cleanup', 'elsewhere', check=True).out == 'No handles cleaned up\n'
        (m / 'file').write_bytes(b'still there')
        store(m)
        r = c.dmg('-j', 'system', 'cleanup', socket.gethostname(), check=True).json['response']['results']
        assert len(r) == 1 and r[0]['status'] == 0 and r[0]['count'] >= 1, r


@pytest.mark.parametrize('command', [('drain', '--wait'), ('remove',)], ids=['drain', 'remove'])
def test_a_rank_that_lacks_a_target_in_one_pool_is_drained_in_all(command):
    with Cluster(engines=3, targets=2) as c:
        c.up()
        for label in 'tank', 'other':
            c.pool(label, '400MB', '--properties=rd_fac:0')
        c.cont()
        files, mnt = {f'file{nr}': os.urandom(5000) for nr in range(40)}, c.mount()
        for name, data in files.items():
            (mnt / name).write_bytes(data)
        c.umount(mnt)
        c.dmg('pool', 'drain', 'tank', '--ranks=2', '--target-idx=0', '--wait', check=True)
        refused(c.dmg('system', 'stop', '--ranks=2'), 'last copy')
        c.dmg('system', *command, '--ranks=2', check=True, timeout=120)
        assert pool(c)['active_targets'] == 4
        assert {path.name: path.read_bytes() for path in c.mount().iterdir()} == files


@contextlib.contextmanager
def system_that_keeps_frozen_rank_3():
    with Cluster(engines=4, targets=1) as c:
        c.up().pool('tank', '700MB', '--properties=rd_fac:1,svc_rf:0')
        c.dmg('system', 'set-prop', 'self_heal:pool_rebuild', check=True)
        engine = c.engine_pid(3)
        os.kill(engine, signal.SIGSTOP)
        try:
            wait_until('it is found dead', lambda: 'does not exclude it' in c.dmg('system', 'query', '-v').out)
            yield c
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.kill(engine, signal.SIGCONT)


def test_a_dead_rank_that_stays_in_the_system_counts_again_when_it_answers():
    with system_that_keeps_frozen_rank_3() as c:
        os.kill(c.engine_pid(3), signal.SIGCONT)
        wait_until('the system knows', lambda: 'rank 3 answers again' in c.dmg('system', 'events').out, 30)
        assert 'found dead' not in c.dmg('system', 'query', '-v').out
        c.dmg('system', 'stop', '--ranks=2', check=True)  # The pool can rely on rank 3.


def test_a_removal_drains_a_rank_whose_return_nobody_has_reported():
    """The engines notice nothing, and the removal may come before the leader's next ping."""
    with Cluster(engines=2, targets=1) as c:
        c.env['SWIM_SUSPECT_TIMEOUT'] = '600000'
        c.up().pool('tank', '300MB', '--properties=rd_fac:0,svc_rf:0')
        c.daos('cont', 'create', 'tank', 'keys', check=True)
        for key in 'abcdefgh':
            c.daos('kv', 'put', 'tank', 'keys', key, key, check=True)
        c.dmg('system', 'set-prop', 'self_heal:pool_rebuild', check=True)
        with stopped(c.engine_pid(1)):
            assert c.post('system/dead', {'rank': 1, 'by': 0}, 'server')['status'] == 0
            assert 'found dead' in c.dmg('system', 'query', '-v').out
        c.dmg('system', 'remove', '--ranks=1', check=True, timeout=120)
        assert list(states(c)) == [0]
        assert [c.daos('kv', 'get', 'tank', 'keys', key, check=True).out.strip() for key in 'abcdefgh'] == list('abcdefgh')


@pytest.mark.parametrize('is_draining', [False, True])
def test_a_removal_does_not_wait_for_a_dead_rank_that_stays_in_the_system(is_draining):
    with system_that_keeps_frozen_rank_3() as c:
        if is_draining:
            c.dmg('pool', 'drain', 'tank', '--ranks=3', check=True)
        refused(c.dmg('system', 'remove', '--ranks=3', timeout=40), 'cannot be drained')
        c.dmg('system', 'remove', '--ranks=3', '--force', check=True, timeout=120)
        assert list(states(c)) == [0, 1, 2] and pool(c)['state'] == 'Ready'
