# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Data disks in freshly installed hosts: docs/operate/import.md."""
import contextlib, fcntl, os, random, shutil, signal
import pytest
from cluster import Cluster, wait_until
from installed import Installed
from s3_http import Connection
from test_s3 import Gateway

FILES = {f'file{n}': random.Random(n).randbytes(n * 300_000) for n in range(8)}


class Moving(Installed):
    """Each host has a blank spare, with another name and address."""

    def __init__(self, hosts, disks=1):
        super().__init__(hosts=hosts, spares=hosts, disks=disks, disk='400MiB', targets=disks)

    def fill(self):
        self.pool('tank', '30%')
        self.cont()
        (self.dir / 'files').mkdir()
        for name, data in FILES.items():
            (self.dir / 'files' / name).write_bytes(data)
        self.daos('filesystem', 'copy', '--src', self.dir / 'files', '--dst', 'daos://tank/home/', check=True)
        gateway = Gateway(self, '--address', '127.0.0.1')
        self.keys = gateway.user('ann')
        with contextlib.closing(Connection(gateway.url, self.keys)) as s3:
            s3.make_bucket('bucket')
            s3.must('PUT', '/bucket/key', FILES['file7'])
        self.stop('web')

    def check_data(self):
        (self.dir / 'back').mkdir()
        self.daos('filesystem', 'copy', '--src', 'daos://tank/home/files', '--dst', self.dir / 'back', check=True)
        assert {file.name: file.read_bytes() for file in (self.dir / 'back/files').iterdir()} == FILES
        with contextlib.closing(Connection(Gateway(self, '--address', '127.0.0.1', name='web-after').url, self.keys)) as s3:
            assert s3.must('GET', '/bucket/key').body == FILES['file7']
            s3.must('PUT', '/bucket/new', b'new')

    def destroy(self, *hosts):
        """Cuts the power, and leaves nothing but the data disks."""
        for pid in [*(self.procs[f'server{i}'].pid for i in hosts), *(self.engine_pid(i) for i in hosts)]:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        for i in hosts:
            self.stop(f'server{i}', signal.SIGKILL)
            shutil.rmtree(self.server_yml(i).parent)
            shutil.rmtree(self.state_of(i))
            for path in self.disks_of(i):
                with open(path, 'rb') as disk:
                    fcntl.flock(disk, fcntl.LOCK_EX)  # until the engine is gone

    def bay(self, i):
        return self.dir / f'bay{i}'

    def move_disks(self, old, new):
        self.bay(new).mkdir()
        for disk, name in zip(self.disks_of(old), 'zyx'):
            disk.rename(self.bay(new) / name)

    def command(self, i, *words):
        return [*self.on_host(i), 'daos_server', 'import', *words, '--storage', self.bay(i)]

    def import_host(self, i, *words):
        return self.set_up(self.command(i, *words), 'daos_server', lambda: f'server{i}' in self.procs or self.start_server(i))

    def refusal(self, i, *words):
        r = self.run(*self.command(i, *words), input='')
        assert r.rc == 1 and not os.listdir(self.server_yml(i).parent) and not os.listdir(self.state_of(i)), r
        return r.err

    def follow(self, i, token):
        """The administrator and the client get the new certificates."""
        self.stop('agent')
        for folder in 'certs', 'client/etc/daos', 'agent':
            shutil.rmtree(self.dir / folder, ignore_errors=True)
        shutil.copytree(self.server_yml(i).with_name('certs'), self.dir / 'certs')
        self.configure_dmg()
        self.set_up([*self.with_folders_of('client'), 'daos_agent', 'join', token], 'daos_agent', lambda: self.configure_agent('agent'))
        self.start_agent()

    def description(self, i, put=None):
        with open(self.disks_of(i)[0], 'r+b') as disk:
            return disk.write(put) if put else disk.read(1 << 20)


def test_one_host_returns_with_a_pool_that_it_created_last():
    with Moving(1, disks=2) as c:
        c.up().fill()
        c.pool('last', '100MB')
        c.destroy(0)
        c.move_disks(0, 1)
        assert 'daos_server import' in c.run(*c.on_host(1), 'daos_server', 'init', '--storage', c.bay(1) / 'z').err
        (c.bay(1) / 'z').rename(c.bay(1) / 'disk0')
        assert 'daos_server import' in c.run(*c.on_host(1), 'daos_server', 'init', '--storage', c.bay(1)).err
        (c.bay(1) / 'y').rename(c.dir / 'away')
        assert f'another disk, which was at {c.disks_of(0)[1]}' in c.refusal(1)
        (c.dir / 'away').rename(c.bay(1) / 'y')
        with open(c.bay(1) / 'y', 'rb') as disk:
            (c.bay(1) / 'clone').write_bytes(disk.read(1 << 20))
        assert 'copies of one disk' in c.refusal(1)
        (c.bay(1) / 'clone').write_text('not a disk')
        c.follow(1, c.import_host(1)['client_token'])
        c.check_data()
        c.cont('last')
        assert c.import_host(1)['ranks'] == [0]


def test_a_single_host_gets_a_lost_database_back_from_its_disks():
    with Moving(1) as c:
        c.up().fill()
        c.stop('server0')
        c.db(0).unlink()
        c.run(*c.on_host(0), 'daos_server', 'storage', 'recover', check=True)
        c.start_server(0)
        c.wait_joined(1)
        c.check_data()


@pytest.mark.parametrize('lost', ['daos_system.json', '*.json'])
def test_a_recovery_without_a_bad_disk_names_it_and_uses_the_others(lost):
    with Moving(1, disks=2) as c:
        c.up().pool('tank', '200MB')
        c.stop('server0')
        bad = c.disks_of(0)[0]
        os.truncate(bad, 0)
        for path in c.db(0).parent.glob(lost):
            path.unlink()
        recover = *c.on_host(0), 'daos_server', 'storage', 'recover'
        assert str(bad) in c.run(*recover).err and not c.db(0).exists()
        r = c.run(*recover, '--missing-disks', check=True)
        assert str(bad) in r.err and 'system database is recovered' in r.out, r
        c.start_again(0)
        assert '"tank"' in c.db(0).read_text() and c.rank_of(0) == 0 and bad.stat().st_size == 0


def test_a_configured_host_does_not_pretend_to_import_further_disks():
    with Moving(3) as c:
        token = c.up().token('storage')
        c.destroy(2)
        c.disks_of(2)[0].rename(c.state_of(1) / 'moved')
        r = c.run(*c.on_host(1), 'daos_server', 'import', token, input='\n' * 9)
        assert r.rc == 1 and '/var/lib/daos/moved belongs to an engine' in r.err, r


def test_an_import_after_a_removal_accepts_its_new_keys():
    with Moving(2) as c:
        c.up().dmg('system', 'remove', '--ranks=1', check=True)
        c.stop('server1')
        c.fill()
        c.destroy(0)
        c.move_disks(0, 2)
        c.follow(2, c.import_host(2)['client_token'])
        c.dmg('key', 'rotate', check=True)
        c.check_data()


def test_a_hand_configured_host_returns_with_its_data_disk_alone():
    with Cluster(targets=1, disk='256MiB') as c:
        c.up()
        for n in range(8):  # more than a disk takes
            c.dmg('system', 'set-attr', f'large{n}:{random.Random(n).randbytes(60_000).hex()}', check=True)
        c.pool(size='100MB')
        assert c.dmg('system', 'events').out.count('the system attributes do not fit') == 1
        c.down()
        shutil.rmtree(c.dir / 'engine0')
        c.start_server()
        c.stop('server0')
        c.run('daos_server', 'storage', 'recover', '-o', c.server_yml(0), check=True)
        c.start_server()
        c.wait_joined()
        c.dmg('pool', 'query', 'tank', check=True)


def test_three_hosts_return_although_the_first_has_an_old_copy():
    with Moving(3) as c:
        c.up()
        c.pool('gone', '200MB')
        old = c.description(2)
        c.dmg('pool', 'destroy', 'gone', check=True)
        c.fill()
        c.destroy(0, 1, 2)
        c.description(2, put=old)
        for old_host, new_host in (2, 3), (0, 4), (1, 5):
            c.move_disks(old_host, new_host)
        first = c.import_host(3)
        assert first['waits_for'] == 'rank 0 (host0), rank 1 (host1)'
        assert c.import_host(4, first['storage_token'])['waits_for'] == 'rank 1 (host1)'
        [problem] = c.run(*c.on_host(3), 'dmg', '-j', 'status').json['response']['problems']
        assert (problem['id'], problem['subject']) == ('import_waits', 'rank 1') and 'import TOKEN' in problem['advice'][0]
        assert 'joined as rank' not in c.console('server3') + c.console('server4')
        assert c.import_host(5, first['storage_token'])['ranks'] == [1]
        c.follow(3, first['client_token'])
        c.check_data()
        assert [pool['label'] for pool in c.dmg('-j', 'pool', 'list').json['response']['pools']] == ['tank']
        assert len(c.dmg('-j', 'system', 'leader-query').json['response']['replicas']) == 3
        wait_until('the system is healthy', lambda: c.dmg('status').rc == 0)


def test_a_running_system_is_not_split_and_a_lost_host_is_not_awaited_for_ever():
    with Moving(3) as c:
        c.up().fill()
        c.destroy(2)
        c.move_disks(2, 3)
        assert 'a server runs at 10.0.0.1' in c.refusal(3)
        c.destroy(0, 1)
        c.move_disks(1, 4)
        first = c.import_host(3)
        assert c.import_host(4, first['storage_token'])['waits_for'] == 'rank 0 (host0)'
        assert c.import_host(3, '--missing-hosts')['ranks'] == [2]
        c.follow(3, first['client_token'])
        c.check_data()


def test_a_host_returns_to_its_system_with_a_replaced_disk_and_without_a_lost_one():
    with Moving(3, disks=2) as c:
        c.up().fill()
        lost, replaced = c.disks_of(2)
        c.bay(3).mkdir()
        c.dmg('-l', c.address_of(2), 'storage', 'replace', 'disk', c.bay(3) / 'new', '--old', replaced, '--force', check=True)
        token = c.token('storage')
        c.destroy(2)
        replaced.rename(c.bay(3) / 'replaced')
        assert f'another disk, which was at {lost} ' in c.refusal(3, token)
        assert c.import_host(3, token, '--missing-disks')['ranks'] == [2]
        assert 'replaced' not in c.server_yml(3).read_text()
        c.check_data()
        c.configure_dmg()
        c.dmg('-l', c.address_of(3), 'storage', 'replace', 'disk', c.bay(3) / 'newer', check=True)
