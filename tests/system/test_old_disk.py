# SPDX-License-Identifier: BSD-2-Clause-Patent
"""A host that starts from an older image of its disk is detected, serves no old data, and is brought up to date."""
import json, os
import pytest
import cluster
from cluster import wait_until
from installed import Installed
from test_check import write_database
from test_service_recovery import System

NAMES = [f'f{n}' for n in range(30)]


def write_all(mounts, text):
    for n, name in enumerate(NAMES):
        with open(mounts[n % 2] / name, 'w') as f:
            f.write(f'{text} {name}\n' * 1000)
            f.flush()
            os.fsync(f.fileno())


def assert_all_read(c, text):
    mount = c.mount(name='reader')
    assert [name for name in NAMES if (mount / name).read_text() != f'{text} {name}\n' * 1000] == []
    c.umount(mount)


def is_whole(c):
    text = c.dmg('pool', 'query', 'tank').out
    return 'Data redundancy: normal' in text and 'Disabled ranks' not in text and 'Rebuild busy' not in text


def rewound_events(c):
    return [line for line in c.dmg('system', 'events', check=True).out.splitlines() if 'has gone back in time' in line]


def test_old_image_after_a_restart_of_all_hosts():
    with cluster.Cluster(engines=3, targets=1, disk='512MiB') as c:
        c.up().pool(size='900MB')
        c.cont()
        write_all([c.mount(name='a'), c.mount(name='b')], 'old')
        c.down()
        c.run('cp', '--sparse=always', c.dir / 'disk2', c.dir / 'image', check=True)
        c.up(format=False)
        wait_until('the pool is whole', lambda: is_whole(c), 180)
        write_all([c.mount(name='a'), c.mount(name='b')], 'new')
        assert rewound_events(c) == []

        c.down()
        os.replace(c.dir / 'image', c.dir / 'disk2')
        c.up(format=False)
        assert_all_read(c, 'new')
        wait_until('the event is raised', lambda: rewound_events(c), 180)
        wait_until('the pool is whole', lambda: is_whole(c), 180)

        # The updated host now has the only copy of some files, and its replica of the pool service is needed for a majority.
        c.stop('server1')
        assert_all_read(c, 'new')
        assert len(rewound_events(c)) == 1


def take_image(c, *names):
    """Returns the function that goes back to it."""
    paths = [(c.dir / name).resolve() for name in names]
    for path in paths:
        c.run('cp', '-a', '--sparse=always', path, f'{path}.image', check=True)

    def go_back():
        for path in paths:
            path.rename(f'{path}.lost')
            os.rename(f'{path}.image', path)
    return go_back


class ThreeReplicas(cluster.Cluster):
    def server_config(self, i):
        return super().server_config(i).replace('["localhost:10001"]', '["localhost:10001", "localhost:10002", "localhost:10003"]')

    def attributes(self):
        return wait_until('a leader answers', lambda: (r := self.dmg('system', 'get-attr')).rc == 0 and r, 120).out

    def lose_a_change(self, *names):
        """Hosts 0 and 2 store a change. Then only hosts 1 and 2 start, and the files @names are from before it."""
        self.up()
        self.stop('server2')
        go_back = take_image(self, *names)
        self.stop('server1')
        self.start_server(2)
        wait_until('the engine joins', lambda: self.console('server2').count('joined as rank') == 2, 120)
        self.wait_replica_down('localhost:10002')
        self.dmg('system', 'set-attr', 'colour:blue', check=True)
        self.pool('tank', '100MB', '--nranks=1')  # this waits for the copies on the disks
        self.down()
        go_back()
        for i in 1, 2:
            self.start_server(i)


def test_an_old_system_disk_does_not_elect_a_leader_that_lacks_a_change():
    with ThreeReplicas(engines=3, targets=1, disk='256MiB') as c:
        c.lose_a_change('engine2')
        assert 'no_leader' in c.dmg('-j', 'status').out and 'lacks recent changes' in c.console('server2')
        c.start_server(0)
        assert 'blue' in c.attributes()


def saved_after_a_loss(c, pattern):
    """Waits for the event, and returns the content of the files in which a host has saved the lost changes."""
    wait_until('the loss is reported', lambda: 'went back in time' in c.dmg('system', 'events').out, 120)
    return b''.join(path.read_bytes() for path in c.dir.glob(pattern))


def test_a_host_that_returns_saves_the_change_that_an_old_image_has_lost():
    with ThreeReplicas(engines=3, targets=1, disk='256MiB') as c:
        c.lose_a_change('engine2', 'disk2')
        assert 'blue' not in c.attributes()
        c.start_server(0)
        assert b'blue' in saved_after_a_loss(c, 'engine0/daos_system.lost-*.json')
        c.stop('server1')
        c.wait_replica_down('localhost:10002', 120)
        c.dmg('system', 'set-attr', 'shape:round', check=True)  # The returned host counts for the quorum.
        assert 'blue' not in c.attributes()


@pytest.mark.parametrize('hosts, names', [(1, ['engine0']), (2, ['engine0', 'disk0'])])
def test_the_only_replica_of_the_database_continues_with_a_newer_copy(hosts, names):
    with Installed(hosts=hosts, disk='256MiB', targets=1) as c:
        c.up().stop('server0')
        go_back = take_image(c, *names)
        c.start_again(0)
        c.pool('tank', '100MB', f'--ranks={hosts - 1}')
        c.stop('server0')
        go_back()
        c.start_again(0)
        c.cont()


def test_a_running_leader_that_lacks_changes_reports_them():
    """To the leader, a copy from its own future looks as if its machine had been resumed from a snapshot."""
    with cluster.Cluster(engines=2, targets=1, disk='256MiB') as c:
        c.up()
        copy = c.dir / 'engine1/daos_system.copy.json'
        wait_until('the host has a copy', copy.exists)
        c.stop('server1')
        assert 'back in time' not in c.dmg('system', 'events', check=True).out
        doc = json.loads(copy.read_text())['db']
        write_database(copy, doc | {'serial': doc['serial'] + 1000, 'attrs': {'colour': 'blue'}})
        c.start_server(1)
        wait_until('the host reports its file', lambda: 'daos_system.lost-' in c.dmg('system', 'events').out)
        assert b'blue' in saved_after_a_loss(c, 'engine1/daos_system.lost-*.json')
        wait_until('it follows the leader', lambda: 'blue' not in copy.read_text())


def lose_a_container(c, *ranks):
    """Leaves all ranks stopped. The disks of @ranks are from before the container's creation."""
    c.dmg('system', 'stop', check=True)
    go_back = take_image(c, *(f'disk{rank}' for rank in ranks))
    c.dmg('system', 'start', check=True)
    c.daos('cont', 'create', 'tank', 'home', check=True)
    c.daos('pool', 'set-attr', 'tank', 'name:a later change', check=True)  # It tells the replicas of the earlier commits.
    for rank in set(range(c.engines)) - set(ranks):
        wait_until('the replica has it', lambda: c.run('grep', '-q', 'a later change', c.dir / f'disk{rank}').rc == 0)
    c.dmg('system', 'stop', check=True)
    go_back()


def test_the_mirror_takes_over_from_an_old_image_of_the_only_voter():
    with System(engines=2, targets=1, disk='256MiB') as c:
        c.begin(db_host=1)
        lose_a_container(c, *c.pool('tank', '200MB')['svc_reps'])
        c.dmg('system', 'start', check=True)
        wait_until('the service answers', c.query, 90)
        assert c.containers() == ['home']


def test_an_old_image_of_the_mirror_does_not_take_over():
    def service():
        return json.loads((c.dir / 'engine2/daos_system.json').read_text())['db']['pools'][0]['service']

    with System(engines=3, targets=1, disk='256MiB') as c:
        c.begin(db_host=2)
        c.pool('tank', '200MB', '--ranks=0,1')
        c.dmg('system', 'stop', check=True)
        go_back = take_image(c, 'disk1')
        c.dmg('system', 'start', check=True)
        c.await_survival(hosts=1)
        c.daos('cont', 'create', 'tank', 'home', check=True)
        before = service()['mirror_index']
        c.daos('pool', 'set-attr', 'tank', 'name:a later change', check=True)
        wait_until('the system database hears of it', lambda: service()['mirror_index'] > before)
        c.power_off(0)
        c.power_off(1)
        go_back()
        c.start_server(1)
        wait_until('an event gives the remedy', lambda: 'mirror of the pool service does not take over' in c.dmg('system', 'events').out, 120)
        c.start_server(0)
        wait_until('the service answers', c.query, 90)
        assert c.containers() == ['home']


def test_a_copy_keeps_an_old_image_of_the_only_voter_from_leading():
    with System(engines=3, targets=1, disk='256MiB') as c:
        c.begin(db_host=0)
        pool = c.pool('tank', '300MB', '--properties=svc_rf:0')
        [voter] = pool['svc_reps']
        lose_a_container(c, voter)
        for rank in *pool['svc_copies'], voter:
            c.dmg('system', 'start', f'--ranks={rank}', check=True)
        wait_until('an event gives the remedy', lambda: 'run `dmg pool recover-service`' in c.dmg('system', 'events').out)
        assert c.recover().rc == 0
        assert c.containers() == ['home']


@pytest.mark.parametrize('meanwhile', ['nothing', 'compaction', 'removal'])
def test_a_replica_that_returns_saves_the_container_that_old_images_have_lost(meanwhile):
    with System(engines=4 if meanwhile == 'removal' else 3, targets=1, disk='256MiB') as c:
        c.env.update(RDB_ELECTION_TIMEOUT='1000', RDB_COMPACT_THRESHOLD='256' if meanwhile == 'nothing' else '4')
        c.begin(db_host=0)
        assert 0 in c.pool('tank', '300MB')['svc_reps']
        lose_a_container(c, *range(1, c.engines))
        c.dmg('system', 'start', f'--ranks=1-{c.engines - 1}', check=True)
        for _ in range(1 if meanwhile == 'nothing' else 12):
            assert c.containers() == []
        if meanwhile == 'removal':
            c.dmg('pool', 'exclude', 'tank', '--ranks=0', check=True)
            wait_until('the replica is removed', lambda: 0 not in c.query().get('svc_reps', [0]))
        c.dmg('system', 'start', '--ranks=0', check=True)
        assert b'home' in saved_after_a_loss(c, 'engine0/lost-*')
        assert c.containers() == []
