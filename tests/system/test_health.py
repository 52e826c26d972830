# SPDX-License-Identifier: BSD-2-Clause-Patent
"""What an operator asks says what is out of reach, promises nothing that is not there, and takes nothing away unasked."""
import os, re, shutil, signal, time
import pytest
from cluster import build, Cluster, stopped, wait_until


def refuses(r, *words):
    assert r.rc in (1, 2), r
    for w in words:
        assert w.lower() in (r.err + r.out).lower(), f'{w!r} is not in {r}'


def says(r, *words):
    assert r.rc == 0, r
    for w in words:
        assert w in r.out, f'{w!r} is not in {r}'


def test_dead_rank_is_shown():
    """By dmg and by daos, of pool and container, at once and again when it is back."""
    with Cluster(engines=3, targets=1) as c:
        c.up()
        c.pool('tank', '1GB', '--properties=rd_fac:0')
        c.cont()
        says(c.dmg('pool', 'query', 'tank'), 'state=Ready', 'Data redundancy: normal')
        members = c.dmg('-j', 'system', 'query', check=True).json['response']['members']
        rank = next(m['rank'] for m in members if m['addr'].endswith(':10003'))
        c.stop('server2')
        wait_until('the system knows', lambda: c.joined() == 2)
        lost = f'dead ranks [{rank}]'
        says(c.dmg('pool', 'query', 'tank'), 'state=Degraded', f'Dead ranks: [{rank}]', f'data stored only on {lost}')
        says(c.dmg('pool', 'list'), 'Degraded', f'data stored only on {lost}')
        wait_until('the agent knows, too', lambda: f'Dead ranks: [{rank}]' in c.daos('pool', 'query', 'tank').out)
        says(c.daos('pool', 'query', 'tank'), 'state=Degraded')
        assert c.daos('-j', 'cont', 'query', 'tank', 'home', check=True).json['response']['dead_ranks'] == [rank]
        says(c.daos('cont', 'query', 'tank', 'home'), f'on {lost}')
        c.start_server(2)
        c.wait_joined(3)
        says(c.dmg('pool', 'query', 'tank'), 'state=Ready', 'Data redundancy: normal')
        wait_until('the agent knows', lambda: 'Available data' not in c.daos('cont', 'query', 'tank', 'home', check=True).out)


def test_a_silent_host_does_not_change_the_status_of_a_redundant_container():
    with Cluster(engines=3, targets=2, disk='512MiB') as c:
        c.up().pool('tank', '600MB', '--properties=rd_fac:1,self_heal:none')
        c.daos('cont', 'create', 'tank', 'home', check=True)  # The read of a superblock would wait for an exclusion.
        host = 1 if c.dmg('-j', 'pool', 'query', 'tank', check=True).json['response']['svc_ldr'] == 2 else 2
        with stopped(c.engine_pid(host)):
            says(c.daos('cont', 'get-prop', 'tank', 'home', '--properties=status'), 'HEALTHY')
        c.stop(f'server{host}')
        assert c.daos('-j', 'cont', 'query', 'tank', 'home', check=True).json['response']['health'] == 'HEALTHY'
        c.stop('agent')
        c.start_agent()  # It now gives clients no address for that rank.
        assert c.daos('-j', 'cont', 'query', 'tank', 'home', check=True).json['response']['health'] == 'HEALTHY'


def test_containers_wait_for_a_stopped_host_side_by_side():
    """Each of them waits for 10 s, in one pool or in several."""
    with Cluster(engines=2, targets=1, disk='2GiB') as c:
        pools = ['tank', *(f'pool{nr}' for nr in range(6))]
        c.up()
        for pool in pools:
            c.pool(pool, '200MB', '--properties=rd_fac:0,self_heal:none', '--nsvc=1')
        boxes = ['tank'] * 7 + pools
        for nr, pool in enumerate(boxes):
            c.daos('cont', 'create', pool, f'box{nr}', check=True)
        rank = 1 - c.dmg('-j', 'pool', 'query', 'tank', check=True).json['response']['svc_ldr']
        c.dmg('system', 'stop', f'--ranks={rank}', '--force', check=True)
        c.stop('agent')
        c.start_agent()  # It now gives clients no address for that rank.
        says(within(60, lambda: c.daos('health', 'check')), *(f'box{nr}: Unknown' for nr in range(len(boxes))))


@pytest.mark.parametrize('is_frozen', [False, True], ids=['stopped', 'frozen'])
def test_a_health_check_waits_for_a_host_only_once(is_frozen):
    """It examines 64 containers at a time."""
    with Cluster(engines=2, targets=1) as c:
        c.up().pool('tank', '200MB', '--properties=rd_fac:0,self_heal:none', '--nsvc=1')
        c.dmg('system', 'set-prop', 'self_heal:none', check=True)
        c.run('/usr/bin/python3', '-c', 'import pydaos\nfor nr in range(257): pydaos.DCont("tank", f"box{nr}", create=True).close()',
              env={'PYTHONPATH': str(build / 'python')}, check=True)
        rank = 1 - c.dmg('-j', 'pool', 'query', 'tank', check=True).json['response']['svc_ldr']
        engine = c.engine_pid(rank)
        if is_frozen:
            os.kill(engine, signal.SIGSTOP)
        else:
            c.dmg('system', 'stop', f'--ranks={rank}', '--force', check=True)
            c.stop('agent')
            c.start_agent()  # It now gives clients no address for that rank.
        try:
            assert within(40, lambda: c.daos('health', 'check')).out.count(': Unknown') == 257
        finally:
            if is_frozen:
                os.kill(engine, signal.SIGCONT)


def test_all_pools_wait_for_a_frozen_host_side_by_side():
    def waiting():
        return set(re.findall(r'pool (\S+): rank 1 did not report its space: DER_TIMEDOUT', (c.dir / 'engine0.log').read_text()))
    with Cluster(engines=2, targets=1, disk='3500MiB') as c:
        c.env['SWIM_SUSPECT_TIMEOUT'] = '600000'  # Nobody waits for a rank that was found dead.
        c.up()
        for nr in range(17):
            c.pool(f'pool{nr}', '50MB', '--properties=rd_fac:0', '--nsvc=1')
        c.dmg('server', 'set-logmasks', 'WARN', check=True)
        with stopped(c.engine_pid(1)):
            check = c.start('health', 'daos', 'health', 'check')
            wait_until('all pools have waited in the first round', lambda: len(waiting()) == 17, 14)
        assert check.wait(60) == 0 and c.console('health').count('No containers in pool') == 17


@pytest.mark.parametrize('has_shrunk', [False, True], ids=['whole', 'shrunk'])
def test_a_query_waits_for_a_frozen_host_at_the_leader(has_shrunk):
    """The client gives up a short attempt, hears that the leader works on it, and makes a long one.
    A shrunken pool also asks its ranks for the classes in use."""
    with Cluster(engines=3, targets=1) as c:
        c.env['SWIM_SUSPECT_TIMEOUT'] = '600000'
        c.up().pool('tank', '300MB', '--properties=rd_fac:0', '--nsvc=1' if has_shrunk else '--nsvc=3')
        leader = c.dmg('-j', 'pool', 'query', 'tank', check=True).json['response']['svc_ldr']
        if has_shrunk:
            c.dmg('pool', 'drain', 'tank', f'--ranks={(leader + 2) % 3}', '--wait', check=True)
        c.dmg('server', 'set-logmasks', 'WARN', check=True)
        log = c.dir / 'query.log'
        with stopped(c.engine_pid((leader + 1) % 3)):
            says(c.daos('pool', 'query', 'tank', env={'D_LOG_FILE': str(log), 'D_LOG_MASK': 'ERR,rpc=DEBUG'}), 'Pool space info')
            assert re.findall(r'pool_query id \w+ to rank (\d+) .* bits=3 ', log.read_text()) == 3 * [str(leader)]
            assert (c.dir / f'engine{leader}.log').read_text().count('did not report its space') == 2


def test_the_status_waits_for_the_address_of_a_rank_that_has_returned():
    with Cluster(engines=2, targets=1) as c:
        c.up().pool('tank', '200MB', '--properties=rd_fac:0', '--nsvc=1')
        c.daos('cont', 'create', 'tank', 'home', check=True)
        rank = 1 - c.dmg('-j', 'pool', 'query', 'tank', check=True).json['response']['svc_ldr']
        c.dmg('system', 'stop', f'--ranks={rank}', '--force', check=True)
        c.stop('agent')
        c.start_agent()
        c.daos('system', 'query', check=True)  # The agent caches that the rank has no address.
        c.dmg('system', 'start', f'--ranks={rank}', check=True)
        says(c.daos('cont', 'get-prop', 'tank', 'home', '--properties=status'), 'HEALTHY')


def test_lost_redundancy_is_shown():
    """By the pool, and by containers that lost more than their redundancy factor allows; all is well when the rank is back."""
    with Cluster(engines=3, targets=1) as c:
        c.up()
        c.pool(size='1GB')
        c.cont()
        c.cont('tank', 'once', '--properties=rf:0')
        c.stop('server2')
        wait_until('the pool goes on without the rank', lambda: 'Disabled ranks: [2]' in c.dmg('pool', 'query', 'tank', check=True).out)
        wait_until('the container without redundancy waits',
                   lambda: 'some data is unavailable' in c.dmg('pool', 'query', 'tank').out)
        says(c.dmg('pool', 'query', 'tank'), 'state=Degraded', 'Data redundancy: degraded', 'data stored only on disabled ranks [2]')
        says(c.dmg('pool', 'query', 'tank'), 'Rank 2 is excluded; the rebuild starts in 5 min')
        says(c.dmg('pool', 'list'), 'tank: Rank 2 is excluded')
        says(c.dmg('system', 'query'), 'Rank 2 does not answer')
        says(c.daos('cont', 'query', 'tank', 'home'), 'Available data              : all data, without disabled ranks [2]')
        says(c.daos('cont', 'query', 'tank', 'once'), 'all except data stored only on disabled ranks [2]')
        says(c.daos('cont', 'get-prop', 'tank', 'home', '--properties=status'), 'HEALTHY')
        says(c.daos('cont', 'get-prop', 'tank', 'once', '--properties=status'), 'UNCLEAN')
        c.start_server(2)
        wait_until('the rank is back', lambda: 'Data redundancy: normal' in c.dmg('pool', 'query', 'tank', check=True).out)
        says(c.dmg('pool', 'query', 'tank'), 'state=Ready', 'disabled=0')
        says(c.daos('cont', 'get-prop', 'tank', 'once', '--properties=status'), 'HEALTHY')


def test_excluding_what_holds_data_wants_force():
    """More than the redundancy factor of the pool allows."""
    with Cluster(engines=2, targets=1) as c:
        c.up()
        c.pool('tank', '1GB', '--properties=rd_fac:0')
        refuses(c.dmg('pool', 'exclude', 'tank', '--ranks', '1'), '--force', 'unavailable')
        says(c.dmg('pool', 'query', 'tank'), 'disabled=0')
        c.dmg('pool', 'exclude', 'tank', '--ranks', '1', '--force', check=True)
        says(c.dmg('pool', 'query', 'tank'), 'disabled=1', 'Disabled ranks: [1]', 'data stored only on disabled ranks [1]')
        c.dmg('pool', 'reintegrate', 'tank', '--ranks', '1', check=True)
        says(c.dmg('pool', 'query', 'tank'), 'disabled=0')


def test_properties_without_effect_are_refused():
    """Each with its reason; what is as by default passes."""
    with Cluster(disk='2GiB') as c:
        c.up()
        c.pool()
        for prop, why in (('encryption:aes-cbc256', 'aes-gcm256'), ('dedup:hash', 'deduplicated')):
            refuses(c.daos('cont', 'create', 'tank', 'x', '--properties', prop), prop.split(':')[0], 'no effect', why)
        c.daos('cont', 'create', 'tank', 'x', '--properties', 'cksum:off,srv_cksum:off', '--properties', 'compression:off,encryption:off',
               '--properties=dedup:off,rf:0', check=True)
        refuses(c.daos('cont', 'create', 'tank', 'y', '--properties=rf:0', '--properties=rd_fac:0'), 'twice')
        refuses(c.daos('cont', 'create', 'tank', 'y', '--properties=rf:1'), 'rf:1', '2 fault domains')
        refuses(c.dmg('pool', 'create', 'p2', '-z', '100MB', '--properties=rd_fac:0', '--properties=rf:0'), 'rd_fac', 'twice')
        c.dmg('pool', 'create', 'p2', '-z', '100MB', '--properties=rd_fac:0', '--properties=space_rb:3', check=True)
        props = {p['name']: p['value'] for p in c.dmg('-j', 'pool', 'get-prop', 'p2', check=True).json['response']}
        assert props['rd_fac'] == 0 and props['space_rb'] == 3, props


def test_fuller_tier_is_what_counts():
    """Small values fill the metadata, though the data tier is empty."""
    with Cluster(targets=1) as c:
        c.up()
        c.pool(size='700MB')
        c.cont()
        m = c.mount()
        for i in range(60):
            (m / str(i)).write_bytes(b'x' * 3000)
        c.umount(m)  # stores all files, so that both lists see the same usage
        pool = c.dmg('-j', 'pool', 'list', check=True).json['response']['pools'][0]
        used = [int((u['size'] - u['free']) * 100 / u['size']) for u in pool['usage']]
        assert used[0] > used[1], used
        says(c.dmg('pool', 'list'), f' {used[0]}% ')


def test_all_of_the_space():
    """100% is what fits beside the pool's service, on small disks and with several targets; what is said to be usable is."""
    for disk, targets in (('256MiB', 1), ('1GiB', 3)):
        with Cluster(disk=disk, targets=targets) as c:
            c.up()
            engine = next(iter(c.dmg('-j', 'storage', 'query', 'usage', check=True).json['response']['host_responses'].values()))['engines'][0]
            usable = engine['scm_usable'] + engine['nvme_usable']
            made = c.dmg('-j', 'pool', 'create', 'tank', '-z', '100%', check=True).json['response']['tier_bytes']
            assert usable > 0 and abs(sum(made) - usable) < 1 << 20, (usable, made)
            refuses(c.dmg('pool', 'create', 'more', '-z', '100%'), 'no space for another pool')
            c.cont()
            (c.mount() / 'f').write_text('x')


def rank_of(c, i):
    """The rank of server @i, which has joined."""
    members = c.dmg('-j', 'system', 'query', check=True).json['response']['members']
    return next(m['rank'] for m in members if m['addr'].endswith(f':{10001 + i}') and m['state'] == 'Joined')


def pools_of(c, i):
    """UUIDs of the pools that server @i stores a part of."""
    r = c.dmg('-j', '-l', f'localhost:{10001 + i}', 'storage', 'query', 'list-pools')
    return {p['uuid'] for host in r.json['response']['host_responses'].values() for p in host['pools']} if r.rc == 0 else None


def test_pool_of_a_lost_rank_is_destroyed():
    """With --force at once, without it when the system has excluded the rank; what is left there goes when it comes back."""
    with Cluster(engines=3, targets=1) as c:
        c.up()
        for label in ('tank', 'soon', 'kept'):
            c.pool(label, size='300MB')
        rank = rank_of(c, 2)
        c.stop('server2', signal.SIGKILL)
        says(c.dmg('pool', 'destroy', 'soon', '--force'), f'rank {rank}', 'when it rejoins')
        wait_until('the system knows', lambda: c.joined() == 2)
        says(c.dmg('pool', 'destroy', 'tank'), f'rank {rank}', 'when it rejoins')
        c.start_server(2)
        c.wait_joined(3)
        kept = c.dmg('-j', 'pool', 'query', 'kept', check=True).json['response']['uuid']
        wait_until('what was left is gone', lambda: pools_of(c, 2) == {kept})
        wait_until('the log says it', lambda: c.console('server0').count(f'removed from rank {rank}') == 2)


def test_pool_that_lost_its_service_is_destroyed():
    """Nobody can say whether it is in use, so --force is needed."""
    with Cluster(engines=3, targets=1) as c:
        c.up()
        svc = rank_of(c, 2)
        c.pool('tank', '300MB', '--ranks', f'{svc}', '--nsvc', '1')
        c.pool('wide', '300MB')
        c.cont()
        c.stop('server2', signal.SIGKILL)
        wait_until('the system knows', lambda: c.joined() == 2)
        refuses(c.dmg('pool', 'destroy', 'tank', '--recursive'), '1 of 1 replicas', '--force')
        c.dmg('pool', 'destroy', 'tank', '--force', check=True)
        c.stop('server1', signal.SIGKILL)
        wait_until('the system knows', lambda: c.joined() == 1)
        refuses(c.dmg('-l', 'localhost:10001', 'pool', 'destroy', 'wide'), '2 of 3 replicas', '--force')
        c.dmg('pool', 'destroy', 'wide', '--force', check=True)
        assert pools_of(c, 0) == set() and 'No pools' in c.dmg('pool', 'list', check=True).out


def within(seconds, ask):
    """Far less than the minutes after which a program gives up on one that is silent."""
    begin = time.monotonic()
    r = ask()
    assert time.monotonic() - begin < seconds, (time.monotonic() - begin, r)
    return r


def test_lost_service_is_told_soon():
    """By dmg and by daos, with the cause: the rank that had it is away, or its device is faulty."""
    with Cluster(engines=3, targets=1) as c:
        c.up()
        gone, faulty = rank_of(c, 2), rank_of(c, 1)
        c.pool('tank', '300MB', '--ranks', f'{gone}', '--nsvc', '1')
        c.pool('sick', '300MB', '--ranks', f'{faulty}', '--nsvc', '1')
        for pool in ('tank', 'sick'):
            c.cont(pool)
        c.stop('server2', signal.SIGKILL)
        hosts = c.dmg('-j', '-l', 'localhost:10002', 'storage', 'query', 'list-devices', check=True).json['response']['host_responses']
        dev = next(d['uuid'] for h in hosts.values() for d in h['bdevs'])
        c.dmg('-l', 'localhost:10002', 'storage', 'set', 'nvme-faulty', '--force', '--uuid', dev, check=True)
        wait_until('the system knows', lambda: c.joined() == 2)
        refuses(within(30, lambda: c.daos('cont', 'query', 'sick', 'home')), 'faulty', 'list-devices')
        refuses(within(30, lambda: c.dmg('pool', 'query', 'sick')), 'faulty', 'list-devices')
        refuses(within(30, lambda: c.daos('cont', 'query', 'tank', 'home')), 'dmg system query')
        refuses(within(30, lambda: c.dmg('pool', 'query', 'tank')), '1 of 1 replicas', f'rank {gone} at 127.0.0.1:10003 is not running')
        says(within(30, lambda: c.dmg('pool', 'list')), '1 of 1 replicas', 'faulty')


def lose_storage(c, i):
    """Server @i starts again on empty disks."""
    c.stop(f'server{i}', signal.SIGKILL)
    shutil.rmtree(c.dir / f'engine{i}')
    (c.dir / f'disk{i}').unlink()
    c.start_server(i)


def test_lost_storage_is_replaced():
    """--replace keeps the rank. Without it there is a new one, and the old one, which seemed alive, is in nobody's way."""
    with Cluster(engines=3, targets=1) as c:
        def members():
            return {m['rank']: (m['state'], m['uuid']) for m in c.dmg('-j', 'system', 'query', check=True).json['response']['members']}
        c.up()
        rank, before = rank_of(c, 2), members()
        lose_storage(c, 2)
        c.dmg('-l', 'localhost:10003', 'storage', 'format', '--replace', check=True)
        after = members()
        assert sorted(after) == [0, 1, 2] and after[rank][0] == 'Joined' and after[rank][1] != before[rank][1], (before, after)
        c.pool('one', size='300MB')
        lose_storage(c, 2)
        c.dmg('-l', 'localhost:10003', 'storage', 'format', check=True)
        after = members()
        assert after[rank][0] == 'Excluded' and after[3][0] == 'Joined', after
        c.pool('two', size='300MB')


NO_URING = r"""
#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <stddef.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>
int main(int argc, char **argv)
{
	struct sock_filter f[] = {BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
				  BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, __NR_io_uring_setup, 0, 1),
				  BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EPERM), BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW)};
	struct sock_fprog p = {4, f};

	if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0 || prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &p) != 0)
		return 1;
	execvp(argv[1], argv + 1);
	return 1;
}
"""


def test_refused_io_uring_is_told():
    """As containers refuse it by default: everything works, and who asks why it is slow finds out."""
    with Cluster() as c:
        (c.dir / 'no_uring.c').write_text(NO_URING)
        c.run('gcc', c.dir / 'no_uring.c', '-o', c.dir / 'no_uring', check=True)
        p = c.start('server0', c.dir / 'no_uring', 'daos_server', 'start', '-o', c.server_yml(0), env={'D_LOG_FILE': ''})
        wait_until('the server listens', lambda: p.poll() is not None or 'listening on' in c.console('server0'))
        c.start_agent()
        c.dmg('storage', 'format', check=True)
        says(c.dmg('storage', 'scan'), 'the kernel refuses io_uring (Operation not permitted)')
        wait_until('the log says it', lambda: 'refuses io_uring' in c.console('server0'))
        c.pool()
        c.cont()


def test_metadata_larger_than_memory():
    """Refused when the pool is made, not when it has filled up."""
    with Cluster(disk='1GiB') as c:
        c.up()
        refuses(c.dmg('pool', 'create', 'tank', '--scm-size', '900TB', '--nvme-size', '10MB'), 'kept in memory', '--scm-size')
        refuses(c.dmg('pool', 'create', 'tank', '-z', '1PB'), 'No space', 'the largest pool that fits')


def test_another_system_than_is_named():
    """Its name, where a configuration gives one, is compared; where none does, the agent's system is meant."""
    with Cluster() as c:
        c.server_yml(0).write_text(c.server_config(0).replace('name: daos_server', 'name: alpha'))
        c.up()
        c.pool()
        c.daos('cont', 'create', 'tank', 'home', check=True)
        yml = c.dir / 'dmg.yml'
        yml.write_text(yml.read_text() + 'name: beta\n')
        refuses(c.dmg('pool', 'list'), "'alpha'", "'beta'")
        yml.write_text(yml.read_text().replace('beta', 'alpha'))
        c.dmg('pool', 'list', check=True)


def test_ipv6_alone():
    """Management, engines and clients over an interface that has no other addresses."""
    with Cluster() as c:
        for cmd in ('ip link add six0 type veth peer name six1', 'ip addr add fd00::1/64 dev six0 nodad', 'ip link set six0 up', 'ip link set six1 up'):
            c.run(*cmd.split(), check=True)
        wait_until('the address can be used', lambda: 'tentative' not in c.run('ip', '-6', 'addr', 'show', 'dev', 'six0').out)
        c.server_yml(0).write_text(c.server_config(0).replace('localhost:10001', '[fd00::1]:10001').replace('fabric_iface: lo', 'fabric_iface: six0'))
        for name in ('dmg.yml', 'agent.yml'):
            (c.dir / name).write_text((c.dir / name).read_text().replace('localhost:10001', '[fd00::1]:10001'))
        c.up()
        member = c.dmg('-j', 'system', 'query', check=True).json['response']['members'][0]
        assert member['addr'] == '[fd00::1]:10001' and '://[fd00::1]:' in member['fabric_uri'], member
        assert c.dmg('-j', 'system', 'query', '--rank-hosts', 'fd00::1', check=True).json['response']['members'], 'it is found by its host'
        assert c.dmg('-l', 'fd00::1', 'system', 'query').rc == 0
        c.pool()
        c.cont()
        m = c.mount()
        (m / 'f').write_bytes(b'6' * 1000000)
        assert (m / 'f').read_bytes() == b'6' * 1000000


def test_new_clients_while_the_database_host_is_down():
    """Pools are found on the other hosts, also one that nobody asked for there; and what is missing is seen."""
    with Cluster(engines=3, targets=1) as c:
        c.up()
        c.pool(size='1GB')
        c.cont()
        c.stop('server0', signal.SIGKILL)
        says(c.daos('pool', 'query', 'tank'), 'state=Degraded', 'Data redundancy: degraded')
        assert c.daos('-j', 'cont', 'list', 'tank', check=True).json['response'][0]['label'] == 'home'
        refuses(c.dmg('pool', 'list'), 'localhost:10001')
