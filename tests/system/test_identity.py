# SPDX-License-Identifier: BSD-2-Clause-Patent
"""A system is known by its UUID, and a host by its storage. Neither an empty host nor an address stands for them."""
import os, re, shutil, signal, socket
import pytest
from cluster import Cluster, wait_until
from hosts import sh
from installed import Installed
from life_cycle import wait_redundant
from test_membership import SWIM, members


class Renumbered(Installed):
    def __init__(self, **options):
        self.numbers = [1, 2, 3, 4]
        super().__init__(disk='400MiB', targets=1, **options)

    def address_of(self, i):
        return f'10.0.0.{self.numbers[i]}'

    def renumber(self, *numbers):
        """All storage hosts lose power, and return with these addresses. Their names follow them."""
        self.numbers = numbers
        for i in range(self.nr):
            self.stop(f'server{i}', signal.SIGKILL)
            sh(f'ip -n host{i} addr flush dev eth0')
            sh(f'ip -n host{i} addr add {self.address_of(i)}/24 dev eth0')
        sh('ip neigh flush dev eth0')
        for name in self.booted:
            (self.dir / name / 'etc/hosts').write_text(
                '127.0.0.1 localhost\n' + ''.join(f'{self.address_of(i)} host{i}\n' for i in range(self.nr)))
        self.configure_dmg()
        before = self.join_nr()
        for i in range(self.nr):
            self.start_server(i)
        wait_until('all engines join', lambda: all(now > was for now, was in zip(self.join_nr(), before)), 120)

    def start(self, name, *cmd, env=None):
        """The agent resolves names as the client host does."""
        return super().start(name, *(self.with_folders_of('client') if name == 'agent' else ()), *cmd, env=env)

    def wait_replicas(self, *hosts):
        def all_answer():
            state = self.dmg('-j', 'system', 'leader-query').json['response']
            return state and not state['down_replicas'] and set(state['replicas']) == {f'{self.address_of(i)}:10001' for i in hosts}
        wait_until(f'the system database is on hosts {hosts}', all_answer, 120)

    def write_files(self):
        self.pool('tank', '300MB', '--properties=rd_fac:1')
        self.cont()
        mnt = self.mount('tank', 'home', '--disable-caching')
        files = {mnt / str(i): os.urandom(5000) for i in range(8)}
        for path, data in files.items():
            path.write_bytes(data)
        return files


@pytest.mark.parametrize('nr, replicas', [(2, [0]), (3, [0, 1, 2])])
def test_a_mount_follows_hosts_with_exchanged_and_new_addresses(nr, replicas):
    with Renumbered(hosts=nr) as c:
        files = c.up().write_files()
        for numbers in [*range(2, nr + 1), 1], [11, 12, 13]:
            c.renumber(*numbers)
            c.wait_replicas(*replicas)
            assert {path: path.read_bytes() for path in files} == files


def test_a_new_host_takes_the_rank_and_the_vote_of_a_dead_one():
    def refusal(rank):
        r = c.run(*c.on_host(3), 'daos_server', 'join', token, '--replace', rank)
        assert r.rc != 0, r
        return r.err
    with Renumbered(spares=1) as c:
        c.env.update(SWIM)
        files, token = c.up().write_files(), c.token('storage')
        with pytest.raises(AssertionError, match='is on the running host'):
            c.set_up_storage(3, 'join', token, '--replace', '2')
        assert 'there is no rank 7' in refusal('7') and '--replace' in refusal('two')
        c.cont('tank', 'single', '--properties=rd_fac:0')
        c.cut_off(2)
        c.stop('server2', signal.SIGKILL)
        wait_until('the rank is found dead', lambda: members(c)[2]['state'] == 'Excluded', 120)
        wait_until('the pool misses data', lambda: 'Some data is unavailable' in c.dmg('pool', 'query', 'tank').out, 120)
        assert 'may have the last copy of some data, because pool tank lacks' in refusal('2')
        c.daos('container', 'destroy', 'tank', 'single', check=True)
        wait_until('the pool misses nothing', lambda: 'Some data is unavailable' not in c.dmg('pool', 'query', 'tank').out)
        c.server_yml(3).write_text(re.sub(r'targets: \d+', 'targets: 3', c.server_yml(3).read_text()))  # as with more cores
        joined = c.set_up([*c.on_host(3), 'daos_server', 'join', token, '--replace', '2'], 'daos_server', lambda: c.start_again(3))
        assert joined['ranks'] == [2] and 'targets: 1' in c.server_yml(3).read_text()
        c.wait_replicas(0, 1, 3)
        wait_redundant(c)
        c.stop('server0', signal.SIGKILL)
        assert {path: path.read_bytes() for path in files} == files


@pytest.mark.parametrize('targets', [1, 2], ids=['whole', 'with a drained target'])
def test_a_rank_of_a_pool_without_redundancy_is_replaced_only_by_force(targets):
    with Installed(hosts=2, spares=1, disk='300MiB', targets=targets) as c:
        c.up().pool('tank', '200MB', '--properties=rd_fac:0')
        if targets > 1:
            c.dmg('pool', 'drain', 'tank', '--ranks=1', '--target-idx=0', '--wait', check=True)
        c.stop('server1')
        wait_until('the rank is out', lambda: members(c)[1]['state'] != 'Joined')
        join = 'join', c.token('storage'), '--replace', '1'
        with pytest.raises(AssertionError, match='may have the last copy'):
            c.set_up_storage(2, *join)
        assert c.set_up([*c.on_host(2), 'daos_server', *join, '--force'], 'daos_server', lambda: c.start_again(2))['ranks'] == [1]


def test_a_rank_rejoins_although_its_system_disk_takes_no_file():
    with Cluster(engines=2) as c:
        c.up()
        (c.dir / 'engine1/superblock.json.new').mkdir()
        [rank] = (rank for rank, member in members(c).items() if member['addr'].endswith(':10002'))
        c.dmg('system', 'stop', '--ranks', rank, check=True)
        c.dmg('system', 'start', '--ranks', rank, check=True, timeout=40)
        c.wait_joined(2)


def test_an_unreadable_file_is_not_called_damaged():
    with Cluster(targets=1, disk='256MiB') as c:
        files = [c.dir / f'engine0/daos_system.{name}.json' for name in ('id', 'hosts')]
        for path in files:
            path.mkdir(parents=True)  # Even root cannot read this.
        c.start_server(0)
        assert all(f'{path} cannot be read' in c.console('server0') for path in files) and 'damaged' not in c.console('server0')
        c.stop('server0')
        for path in files:
            path.rmdir()
            path.write_text('{')
        c.start_server(0)
        assert all(f'{path} is damaged' in c.console('server0') for path in files)


def test_a_boot_does_not_found_a_system():
    with Installed(hosts=1, disk='300MiB', targets=1) as c:
        c.up().stop('server0')
        shutil.rmtree(c.state_of(0) / 'engine0')
        os.truncate(c.disks_of(0)[0], 0)
        c.start_server(0)
        for command in ('pool', 'list'), ('storage', 'format'):
            refused = c.dmg(*command)
            assert refused.rc == 1 and 'has no system database' in refused.out + refused.err, refused
        assert c.dmg('status').rc != 0 and not c.db(0).exists()
        c.stop('server0')
        assert c.set_up_storage(0, 'init')['ranks'] == [0]


def test_a_boot_before_the_mount_makes_no_new_rank():
    with Installed(hosts=2, disk='300MiB', targets=1) as c:
        c.up().stop('server1')
        state, disk = c.state_of(1), c.disks_of(1)[0]
        for path in state, disk:
            path.rename(f'{path}.unmounted')
        state.mkdir()

        def boot():
            c.start_server(1)
            wait_until('the host has decided', lambda: 'engine 0:' in c.console('server1').rsplit('listening on')[-1])
            assert 'mount it' in c.console('server1').rsplit('listening on')[-1] and not disk.exists()
        boot()
        c.stop('server1')
        with pytest.raises(AssertionError, match='has not joined.*mount it'):
            c.set_up([*c.on_host(1), 'daos_server', 'join', c.token('storage')], 'daos_server', boot)
        c.stop('server1')
        shutil.rmtree(state)
        for path in state, disk:
            os.rename(f'{path}.unmounted', path)
        c.start_again(1)
        assert list(members(c)) == [0, 1] and c.rank_of(1) == 1

        c.stop('server1')  # This time the storage is lost.
        shutil.rmtree(state)
        disk.unlink()
        wait_until('the system misses the rank', lambda: c.joined() == 1)
        assert c.set_up_storage(1, 'join', c.token('storage'), '--replace', '1')['ranks'] == [1]


def test_an_emptied_first_host_returns_to_its_system():
    with Renumbered() as c:
        c.up().pool('tank', '300MB', '--properties=rd_fac:1')
        c.stop('server0')
        shutil.rmtree(c.state_of(0) / 'engine0')
        os.truncate(c.disks_of(0)[0], 0)
        c.cut_off(0)
        c.start_server(0)
        wait_until('the host declines to format', lambda: 'nothing was formatted' in c.console('server0'))
        c.cut_off(0, False)
        c.wait_replicas(0, 1, 2)
        wait_until('the host has a replica', c.db(0).exists)
        c.dmg('-l', c.address_of(0), 'storage', 'format', '--replace', check=True)
        assert c.rank_of(0) == 0 and c.pools() == ['tank']


def test_two_systems_do_not_mix():
    with Cluster(engines=2, targets=1, disk='256MiB') as c:
        c.up().pool('tank', '200MB')
        refused = c.post('host/stop-ranks', {'sys_uuid': '00000000-0000-4000-8000-000000000000'}, 'server')
        assert 'belongs to another system' in refused['error'] and c.joined() == 2
        copy = c.dir / 'engine1/daos_system.copy.json'
        wait_until('the other host has a copy', lambda: copy.exists() and 'tank' in copy.read_text())
        c.stop('server0')
        shutil.rmtree(c.dir / 'engine0')
        (c.dir / 'disk0').unlink()
        c.start_server(0)
        refused = c.dmg('-l', 'localhost:10001', 'storage', 'format', '--force', '--replace')
        assert refused.rc == 1 and 'ms recover' in refused.out + refused.err and not (c.dir / 'disk0').exists(), refused
        c.dmg('-l', 'localhost:10001', 'storage', 'format', check=True)
        status = c.dmg('-l', 'localhost:10002', 'status')
        assert status.rc != 0 and 'tank' in status.out, status


def test_an_engine_that_misses_a_group_map_catches_up():
    def has_map():
        """An engine refuses to probe with an older map than the given one."""
        reply = c.post('host/probe', {'rank': 1, 'incarnation': incarnation, 'to': 1, 'map_version': version}, 'server', '10.0.0.2')
        return reply['status'] == 0
    with Installed(disk='300MiB', targets=1) as c:
        c.env.update(DAOS_LOCAL_SHM='0', SWIM_SUSPECT_TIMEOUT='600000')
        incarnation = members(c.up())[1]['incarnation']
        version = max(map(int, re.findall(r'"map_version": ?(\d+)', c.db(0).read_text())))
        wait_until('the engine has the present map', has_map)
        version += 1
        assert not has_map()
        for end in 'sport', 'dport':
            sh(f'ip -n host0 rule add to 10.0.0.2 ipproto tcp {end} 31416-31430 blackhole')
        c.start('exclude', 'dmg', '-o', c.dir / 'dmg.yml', 'system', 'exclude', '--ranks=2')
        wait_until('the engine has the new map', has_map, 120)
        for end in 'sport', 'dport':
            sh(f'ip -n host0 rule del to 10.0.0.2 ipproto tcp {end} 31416-31430 blackhole')


def test_a_host_serves_on_the_address_that_lasts():
    with Installed(hosts=2, disk='300MiB', targets=1) as c:
        c.address_of = lambda i: f'[fd00::{i + 1}]:10001'
        sh('ip addr add fd00::100/64 dev eth0 nodad')
        for i in range(2):
            for words in 'flush', f'add fd00::{i + 1}/64 nodad', f'add fd00::7{i}/64 nodad valid_lft 900 preferred_lft {600 * i}':
                sh(f'ip -n host{i} addr {words} dev eth0')
        for rank, member in members(c.up()).items():
            assert member['addr'] == c.address_of(rank) and f'[fd00::{rank + 1}]' in member['fabric_uri']


def test_the_group_of_a_server_may_write_its_keys():
    with Cluster(targets=1, disk='256MiB') as c:
        for key in (c.dir / 'certs').glob('*.key'):
            key.chmod(0o660)
        c.up()
        (c.dir / 'certs/admin.key').chmod(0o664)
        assert 'accessible to other users' in c.dmg('system', 'query').err


def test_the_hosts_of_an_erased_system_form_the_next_one():
    with Installed(disk='300MiB', targets=1) as c:
        c.up()
        for command in ('system', 'stop'), ('system', 'erase'), ('storage', 'format'):
            c.dmg(*command, check=True)
        c.wait_joined()
        assert len(c.pool('tank', '300MB')['tgt_ranks']) == 3


def test_a_gateway_on_all_addresses_serves_both_families():
    with Cluster(targets=1, disk='256MiB') as c:
        c.up().pool('tank', '100MB')
        c.start('s3', 'daos_s3', 'start', '--address', '::', '--port', '0', 'tank')
        port = wait_until('the gateway listens', lambda: re.search(r' is at http://\[::\]:(\d+)', c.console('s3')))[1]
        for host in '127.0.0.1', '::1':
            socket.create_connection((host, int(port))).close()
        assert c.stop('s3') == 0
