# SPDX-License-Identifier: BSD-2-Clause-Patent
"""An engine starts with the disks that it has. The others return, or are replaced or removed."""
import os, signal, subprocess
import pytest
from cluster import wait_until
from installed import Installed
from life_cycle import addr, wait_redundant
from test_disk_contents import Host, disks, files, loop, tool  # noqa: F401
from test_disk_faults import System, bad_disk, check, write  # noqa: F401
from test_health import NO_URING
from test_import import Moving


class TwoDisks(Installed):
    """The first disk of each host has target 0 and the replica of the pool's service."""

    def __init__(self, targets=2):
        super().__init__(disks=2, disk='512MiB', targets=targets)

    def fill(self):
        self.up().pool('tank', '600MB', '--properties=rd_fac:1')
        self.cont()
        mnt = self.mount()
        write(mnt, range(20))
        return mnt

    def power_off(self, i):
        engine = self.engine_pid(i)
        self.procs[f'server{i}'].send_signal(signal.SIGSTOP)
        os.kill(engine, signal.SIGKILL)
        self.stop(f'server{i}', signal.SIGKILL)

    def power_on(self, i):
        joins = self.join_nr()[i]
        self.start_server(i)
        wait_until('the engine joins', lambda: self.join_nr()[i] > joins, 60)

    def query(self):
        return self.dmg('-j', 'pool', 'query', 'tank').json['response'] or {}

    def wait_disabled(self, nr):
        def is_so():
            pool = self.query()
            return pool.get('disabled_targets') == nr and pool['rebuild']['state'] != 'busy'
        wait_until(f'{nr} targets are out', is_so, 90)

    def storage(self, i, *words, **options):
        return self.dmg('-l', addr(i), 'storage', *words, **options)

    def states(self, i):
        [host] = self.storage(i, 'scan', '-j', check=True).json['response']['host_responses'].values()
        return [disk['state'] for disk in host['bdevs']]


@pytest.mark.parametrize('nr, keeps_list, remedy', [(0, True, 'remove'), (1, False, 'replace')])
def test_the_other_disk_serves_until_the_dead_one_is_given_up(nr, keeps_list, remedy):
    with TwoDisks() as c:
        mnt, disk = c.fill(), c.disks_of(2)[nr]
        c.power_off(2)
        c.wait_disabled(2)
        write(mnt, range(20, 30))
        disk.unlink()
        if not keeps_list:
            (c.dir / 'engine2/devices').unlink()
        c.power_on(2)
        c.wait_disabled(1)
        assert c.states(2)[nr] == 'faulty' and not disk.exists()
        assert all(tier['min'] > 0 for tier in c.query()['tier_stats']), 'a missing target counts as full'
        write(mnt, range(30, 40))
        c.storage(2, remedy, 'disk', disk, check=True)
        wait_redundant(c)
        c.power_off(2)
        c.power_on(2)
        assert c.states(2) == ['ok'] * (1 if remedy == 'remove' else 2)
        wait_redundant(c)
        wait_until('the service has its replicas', lambda: len(c.query().get('svc_reps', ())) == 3)
        c.power_off(1)
        check(c.mount(name='other'), 40)


@pytest.mark.parametrize('targets', [1, 2])
def test_a_disk_with_a_loose_cable_brings_the_only_copy_back(targets):
    """With one target, the engine has no trace of the pool meanwhile."""
    with TwoDisks(targets) as c:
        mnt, disk = c.fill(), c.disks_of(2)[0]
        c.cont('tank', 'single', '--properties=rd_fac:0')
        write(c.mount('tank', 'single', name='single'), range(30))
        c.power_off(2)
        disk.rename(c.dir / 'away')
        c.power_on(2)
        c.wait_disabled(1)
        write(mnt, range(20, 30))
        refused = c.storage(2, 'remove', 'disk', disk)
        assert refused.rc == 1 and 'may have the last copy' in refused.err, refused
        c.power_off(2)
        (c.dir / 'away').rename(disk)
        c.power_on(2)
        wait_redundant(c)
        assert c.query()['data_state'] != 'lost'
        check(c.mount('tank', 'single', name='again'), 30)
        check(c.mount(name='other'), 30)


def test_an_import_goes_on_without_the_disk_that_had_a_replica_of_the_service():
    with Moving(3, disks=2) as c:
        c.up().fill()
        c.destroy(0, 1, 2)
        for i in range(3):
            c.move_disks(i, i + 3)
        (c.bay(5) / 'z').unlink()
        first = c.import_host(3)
        c.import_host(4, first['storage_token'])
        c.import_host(5, first['storage_token'], '--missing-disks')
        c.follow(3, first['client_token'])
        c.check_data()
        c.dmg('-l', addr(5), 'storage', 'replace', 'disk', c.bay(5) / 'new', check=True)
        wait_redundant(c)


class SplitRoles(System):
    def server_config(self, i):
        tier = f'{{class: file, bdev_size: 512MiB, bdev_list: [{self.dir}/disk{i}%s], bdev_roles: [%s]}}'
        head = super().server_config(i).split('storage:')[0]
        return f'{head}storage: [{{class: ram, scm_mount: {self.dir}/engine{i}}}, {tier % ("", "wal, meta")}, {tier % ("b", "data")}]\n'


def test_a_disk_with_only_some_roles_is_replaced():
    """The other disk keeps useless parts of the shards."""
    with SplitRoles(engines=3) as c:
        c.up().pool('tank', '600MB', '--properties=rd_fac:1')
        c.cont()
        write(c.mount(), range(20))
        for rank, suffix in (1, 'b'), (2, ''):
            i = c.server_of(rank)
            (disk := c.dir / f'disk{i}{suffix}').unlink()
            c.restart(rank)
            c.dmg('-l', f'localhost:{10001 + i}', 'storage', 'replace', 'disk', disk, check=True)
            c.wait_whole()
        check(c.mount(name='other'), 20)


class OwnLogDisk(System):
    def server_config(self, i):
        tier = f'{{class: file, bdev_size: 512MiB, bdev_list: [{self.dir}/disk{i}%s], bdev_roles: [%s]}}'
        head = super().server_config(i).split('storage:')[0]
        head = head.replace('log_mask: ERR', 'log_mask: NOTE')
        return f'{head}storage: [{{class: ram, scm_mount: {self.dir}/engine{i}}}, {tier % ("", "wal")}, {tier % ("b", "meta, data")}]\n'


def test_a_replica_of_the_service_returns_after_its_log_disk_is_replaced():
    with OwnLogDisk(engines=3) as c:
        c.up().pool('tank', '600MB', '--properties=rd_fac:1')
        i = c.server_of(2)
        (disk := c.dir / f'disk{i}').unlink()
        c.restart(2)
        c.dmg('-l', f'localhost:{10001 + i}', 'storage', 'replace', 'disk', disk, check=True)
        c.wait_whole()
        wait_until('the remnant is replaced', lambda: 'gives way to a new one' in (c.dir / f'engine{i}.log').read_text())
        wait_until('the service has three voters', lambda: len(c.query().get('svc_reps', [])) == 3)
        c.wait_whole()
        c.dmg('system', 'stop', '--ranks', '1', check=True)
        c.cont()


class Hanging(System):
    def __init__(self, engines, uring):
        self.launcher = []
        super().__init__(engines=engines)
        if not uring:
            self.launcher = [self.dir / 'no_uring']
            self.run('gcc', '-xc', '-', '-o', *self.launcher, input=NO_URING, check=True)

    def server_command(self, i):
        return *self.launcher, *super().server_command(i)


@pytest.mark.parametrize('remedy, uring', [('replace', True), ('remove', False)])
def test_a_disk_is_given_up_while_its_reads_and_writes_hang(bad_disk, remedy, uring):  # noqa: F811
    with Hanging(3, uring) as c:
        c.up()
        with c.first_disk_behind(bad_disk, 2) as switch:
            c.pool('tank', '600MB', '--properties=rd_fac:1')
            c.cont()
            mnt = c.mount('tank', 'home', '--disable-caching')
            write(mnt, range(30))
            switch('hang').touch()
            c.daos('pool', 'set-attr', 'tank', 'name:value', check=True)  # the service writes to its log
            check(mnt, 30)
            wait_until('the disk is faulty', c.faulty)
            i = c.server_of(2)
            c.dmg('-l', f'localhost:{10001 + i}', 'storage', remedy, 'disk', c.dir / ('new' if remedy == 'replace' else f'disk{i}'), check=True)
            c.wait_whole()
            switch('hang').unlink()  # the kernel now returns the abandoned requests
            write(mnt, range(30, 40))
            check(mnt, 40)
            assert c.faulty() == []


@pytest.mark.parametrize('uring', [True, False])
def test_a_pool_is_destroyed_and_the_engine_restarts_while_reads_hang(bad_disk, uring):  # noqa: F811
    with Hanging(1, uring) as c:
        c.up()
        with c.first_disk_behind(bad_disk, 0) as switch:
            c.pool('tank', '200MB')
            gone = c.pool('gone', '100MB')['uuid']
            c.cont()
            mnt = c.mount('tank', 'home', '--disable-caching')
            write(mnt, range(10))
            switch('hang').touch()
            with subprocess.Popen(['cat', *(mnt / f'file{n}' for n in range(10))], stdout=subprocess.DEVNULL):
                wait_until('the disk is faulty', c.faulty)
                c.dmg('pool', 'destroy', 'gone', '--force', '--recursive', check=True)
                lingering = c.engine_pid(0)
                restart_after(c, lambda: None)
                assert os.path.exists(f'/proc/{lingering}') and len(c.faulty()) == 1
                switch('hang').unlink()
                wait_until('the old process ends', lambda: not os.path.exists(f'/proc/{lingering}'))
                restart_after(c, lambda: None)
            check(c.mount(name='other'), 10)
            wait_until('the space of the pool is freed', lambda: gone not in stored_pools(c))


def test_an_engine_starts_while_a_disk_hangs(bad_disk):  # noqa: F811
    with System(engines=1) as c:
        c.up()
        with c.first_disk_behind(bad_disk, 0) as switch:
            c.dmg('system', 'stop', check=True)
            switch('hang').touch()
            c.dmg('system', 'start', check=True)
            assert [disk['path'] for disk in c.faulty()] == [str(c.dir / 'disk0')]
            c.pool('tank', '200MB')


def test_an_idle_disk_that_dies_is_noticed_and_keeps_its_serial_number(loop):  # noqa: F811
    with Host() as c:
        good, bad = loop(), loop()
        number = os.stat(bad).st_rdev
        sysfs = c.dir / f'sys/dev/block/{os.major(number)}:{os.minor(number)}/device'
        sysfs.mkdir(parents=True)
        (sysfs / 'model').write_text('Disk 3000   \n')
        (sysfs / 'vpd_pg80').write_bytes(b'\0\x80\0\x0a   S123456')
        c.env['SYSFS_PATH'] = str(c.dir / 'sys')
        c.serve(disks(good, bad))
        c.dmg('storage', 'format', check=True)
        assert c.devices()[1]['serial'] == 'S123456'
        os.truncate(tool('losetup', '--noheadings', '--output=BACK-FILE', bad), 0)
        tool('losetup', '--set-capacity', bad)
        sysfs.rename(c.dir / 'gone')
        wait_until('the death is noticed', lambda: 'lost its capacity' in c.dmg('system', 'events').out)
        c.serve(disks(good, bad))
        wait_until('the engine starts without it', lambda: c.states() == ['ok', 'faulty'])
        assert f'{bad} Model:Disk 3000 Serial:S123456' in c.dmg('storage', 'query', 'list-devices').out
        wait_until('the status names the disk', lambda: 'serial number S123456' in c.dmg('status').out)


def test_disks_of_a_single_host_are_removed():
    with Host() as c:
        used, empty, deleted = (c.dir / name for name in 'abc')
        c.serve(files(used, empty, deleted))
        c.dmg('storage', 'format', check=True)
        deleted.unlink()
        c.pool('tank', '100MB')
        wait_until('the deletion is noticed', lambda: c.states() == ['ok', 'ok', 'faulty'])
        c.dmg('storage', 'remove', 'disk', deleted, check=True)
        assert 'is not faulty' in c.dmg('storage', 'remove', 'disk', empty).err
        assert 'cannot do without' in c.dmg('storage', 'remove', 'disk', used, '--force').err
        c.dmg('storage', 'remove', 'disk', empty, '--force', check=True)
        assert 'no other working disk' in c.dmg('storage', 'remove', 'disk', used, '--force').err
        c.dmg('pool', 'grow', 'tank', '--size', '140MB', check=True)  # this restarts the engine
        assert c.states() == ['ok'] and not deleted.exists()


def stored_pools(c):
    return c.dmg('storage', 'query', 'list-pools', check=True).out


def restart_after(c, change):
    c.dmg('system', 'stop', check=True)
    change()
    c.dmg('system', 'start', check=True)


def test_an_absent_disk_with_a_whole_pool_is_kept_until_the_pool_is_destroyed():
    with Host() as c:
        disk, away = c.dir / 'a', c.dir / 'away'
        c.serve(files(disk, c.dir / 'b'))
        c.dmg('storage', 'format', check=True)
        pool = c.pool('tank', '100MB')['uuid']
        assert pool in stored_pools(c)
        restart_after(c, lambda: disk.rename(away))
        assert 'last copy of a whole pool' in c.dmg('storage', 'remove', 'disk', disk).err
        assert c.dmg('pool', 'destroy', 'tank').rc == 1
        assert c.dmg('-j', 'pool', 'destroy', 'tank', '--recursive', check=True).json['response']['skipped_ranks'] == [0]
        restart_after(c, lambda: away.rename(disk))
        wait_until('the space of the pool is freed', lambda: pool not in stored_pools(c))


def test_a_forgotten_disk_is_absent_and_returns_with_its_pool():
    with Host() as c:
        both = files(c.dir / 'a', c.dir / 'b')
        c.serve(both)
        c.dmg('storage', 'format', check=True)
        c.pool('tank', '100MB')
        (c.dir / 'engine0/devices').unlink()
        c.serve(files(c.dir / 'b'))
        wait_until('the engine misses the disk', lambda: c.states() == ['ok', 'faulty'])
        c.serve(both)
        c.wait_joined()
        c.dmg('pool', 'query', 'tank', check=True)


def test_a_removed_disk_does_not_bring_its_old_shards_back():
    with TwoDisks() as c:
        c.up().pool('tank', '600MB', '--properties=rd_fac:1')
        disk, obstacle = c.disks_of(2)[0], c.dir / 'engine2/devices.new'
        obstacle.mkdir()
        assert 'scm_mount is writable' in c.storage(2, 'remove', 'disk', disk, '--force').err
        obstacle.rmdir()
        c.storage(2, 'remove', 'disk', disk, check=True)
        wait_redundant(c)
        c.power_off(2)
        (c.dir / 'engine2/devices').unlink()
        c.power_on(2)
        assert c.states(2) == ['ok']


def test_no_last_copy_is_given_up_by_an_exclusion():
    with TwoDisks() as c:
        c.up().pool('tank', '600MB', '--properties=rd_fac:1')
        c.cont('tank', 'single', '--properties=rd_fac:0')
        c.power_off(2)
        c.disks_of(2)[0].rename(c.dir / 'away')
        c.power_on(2)
        c.wait_disabled(1)
        for options in ['--force'], []:  # the last command counts
            c.dmg('pool', 'exclude', 'tank', '--ranks=2', '--target-idx=0', *options, check=True)
        assert 'may have the last copy' in c.storage(2, 'remove', 'disk', c.disks_of(2)[0]).err
        c.dmg('pool', 'accept-loss', 'tank', '--ranks=2', '--force', check=True)
        c.storage(2, 'replace', 'disk', c.dir / 'new', check=True)
        c.wait_disabled(0)


def test_a_disk_of_a_pool_without_redundancy_is_given_up_as_the_refusal_says():
    with System(engines=1) as c:
        c.up().pool('tank', '400MB')
        c.cont()
        restart_after(c, (c.dir / 'disk0b').unlink)
        assert 'dmg pool exclude' in c.dmg('storage', 'replace', 'disk', c.dir / 'new').err
        c.dmg('pool', 'exclude', 'tank', '--ranks=0', '--target-idx=1', '--force', check=True)
        c.dmg('storage', 'replace', 'disk', c.dir / 'new', check=True)
        assert c.query()['data_state'] == 'lost'
        c.dmg('pool', 'accept-loss', 'tank', '--force', check=True)
        c.wait_whole()


def test_replicas_of_the_service_move_to_the_other_disk():
    """One disk is absent, and one fails in service. Both return with their old replicas."""
    def wait_moved(i):
        wait_until('the replica moves', lambda: list(c.dir.glob(f'engine{i}/devices.*.{pool}')) and len(c.query().get('svc_reps', ())) == 3, 90)
        c.cont('tank', f'after{i}')
    with TwoDisks() as c:
        pool = c.up().pool('tank', '600MB', '--properties=rd_fac:2')['uuid']
        c.power_off(2)
        c.disks_of(2)[0].rename(c.dir / 'away')
        c.power_on(2)
        wait_moved(2)
        [host] = c.storage(1, 'scan', '-j', check=True).json['response']['host_responses'].values()
        c.storage(1, 'set', 'nvme-faulty', '--force', '--uuid', host['bdevs'][0]['uuid'], check=True)
        wait_moved(1)
        (c.dir / 'away').rename(c.disks_of(2)[0])
        next(c.dir.glob(f'engine1/devices.*.{pool}')).unlink()  # as after an import
        for i in 1, 2:
            c.power_off(i)
            c.power_on(i)
            assert c.states(i) == ['ok', 'ok']
        c.power_off(0)
        wait_until('the new replicas serve', lambda: 'after1' in c.daos('cont', 'list', 'tank').out, 90)


def test_a_format_ends_the_attempts_to_start_without_any_disk():
    """A pipe in the place of the engine's list of disks makes one attempt last."""
    with Host() as c:
        c.serve(files(c.dir / 'a'))
        c.dmg('storage', 'format', check=True)
        for name in 'a', 'engine0/devices':
            (c.dir / name).unlink()
        os.mkfifo(c.dir / 'engine0/devices')
        os.kill(first := c.engine_pid(0), signal.SIGKILL)
        wait_until('the next attempt begins', lambda: c.engine_pid(0) not in (None, first))
        c.dmg('storage', 'format', '--force', '--replace', check=True)
