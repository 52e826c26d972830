# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Disks that fail writes or hang become faulty by themselves. bad_disk.c stands between an engine and its file."""
import contextlib, os, pathlib, subprocess
import pytest
import cluster
from cluster import wait_until
from test_deletions import SERVICE, blobs_of, mark_as_unfinished


@pytest.fixture(scope='module')
def bad_disk(tmp_path_factory):
    program = tmp_path_factory.mktemp('bin') / 'bad_disk'
    flags = subprocess.check_output(['pkg-config', '--cflags', '--libs', 'fuse3'], text=True).split()
    subprocess.run(['cc', '-o', program, pathlib.Path(__file__).with_name('bad_disk.c'), *flags], check=True)
    return program


class System(cluster.Cluster):
    """Each engine has two disks with a target on each. The first disk also has the replica of the pool's service."""

    def __init__(self, engines):
        super().__init__(engines=engines, targets=2, disk='512MiB')
        self.env['DAOS_BDEV_TIMEOUT'] = '5'

    def server_config(self, i):
        return super().server_config(i).replace(f'{self.dir}/disk{i}', f'{self.dir}/disk{i}, {self.dir}/disk{i}b')

    def server_of(self, rank):
        return next(i for i in range(self.engines) if f'joined as rank {rank}' in self.console(f'server{i}'))

    @contextlib.contextmanager
    def first_disk_behind(self, program, rank):
        """Yields a function that gives the file which switches a kind of trouble on."""
        i = self.server_of(rank)
        disk, real, mnt = self.dir / f'disk{i}', self.dir / 'real', self.dir / 'bad'
        self.dmg('system', 'stop', f'--ranks={rank}', check=True)
        disk.rename(real)
        mnt.mkdir()
        disk.symlink_to(mnt / 'disk')
        daemon = subprocess.Popen([program, real, mnt], stderr=subprocess.DEVNULL)
        try:
            wait_until('the disk is there', disk.exists)
            self.dmg('system', 'start', f'--ranks={rank}', check=True)
            yield lambda trouble: self.dir / f'real.{trouble}'
        finally:
            (self.dir / 'real.hang').unlink(missing_ok=True)
            self.down()
            daemon.terminate()
            daemon.wait()

    def restart(self, rank):
        self.dmg('system', 'stop', f'--ranks={rank}', '--force', check=True)
        self.dmg('system', 'start', f'--ranks={rank}', check=True)

    def query(self):
        r = self.dmg('-j', 'pool', 'query', 'tank')
        return r.json['response'] if r.rc == 0 else {}

    def wait_whole(self):
        wait_until('all targets serve', lambda: [self.query().get(k) for k in ('disabled_targets', 'state')] == [0, 'Ready'], 120)

    def faulty(self):
        hosts = self.dmg('-j', 'storage', 'query', 'list-devices', check=True).json['response']['host_responses']
        return [d for h in hosts.values() for d in h['bdevs'] if d['state'] != 'ok']

    def fault_events(self):
        events = self.dmg('-j', 'system', 'events', check=True).json['response']['events']
        return [e['msg'] for e in events if e['id'] == 'device_set_faulty']


def content(n):
    return f'{n} '.encode() * 20000


def write(m, numbers):
    for n in numbers:
        with open(m / f'file{n}', 'wb') as f:
            f.write(content(n))
            f.flush()
            os.fsync(f.fileno())


def check(m, nr):
    for n in range(nr):
        assert (m / f'file{n}').read_bytes() == content(n), n


@pytest.mark.parametrize('rank, trouble, cause', [(2, 'fail', 'a write failed'), (0, 'hang', 'it does not answer')])
def test_writes_go_on_without_the_disk(bad_disk, rank, trouble, cause):
    """Rank 0 leads the pool's service."""
    with System(engines=3) as c:
        c.up()
        with c.first_disk_behind(bad_disk, rank) as switch:
            c.pool('tank', '900MB', '--properties=rd_fac:1')
            c.cont()
            assert c.query()['svc_ldr'] == 0
            m = c.mount()
            write(m, range(10))
            switch(trouble).touch()
            c.cont('tank', 'second')  # the service writes to its log
            write(m, range(10, 30))
            check(c.mount(name='other'), 30)
            assert [d['state'] for d in c.faulty()] == ['faulty']
            assert [cause in e for e in c.fault_events()] == [True]
            assert c.query()['disabled_targets'] == 1
            wait_until('the pool names the cause', lambda: f'Rank {rank} has a faulty disk' in c.dmg('pool', 'query', 'tank').out)
            c.daos('cont', 'destroy', 'tank', 'second', check=True)

            switch(trouble).unlink()
            c.restart(rank)
            c.wait_whole()
            check(c.mount(name='third'), 30)


def test_a_slow_disk_raises_an_event_and_stays_in_service(bad_disk):
    with System(engines=1) as c:
        c.env['DAOS_BDEV_TIMEOUT'] = '60'
        c.up()
        with c.first_disk_behind(bad_disk, 0) as switch:
            c.pool('tank', '400MB')
            c.cont()

            def slow_events():
                c.daos('cont', 'set-attr', 'tank', 'home', 'name:value', check=True)  # the service writes to its log
                events = c.dmg('-j', 'system', 'events', check=True).json['response']['events']
                return [e for e in events if e['id'] == 'device_slow']
            switch('slow').touch()
            [event] = wait_until('the disk is reported', slow_events, 300)
            wait_until('dmg status names it', lambda: '"disk_slow"' in c.dmg('-j', 'status').out, 120)
            switch('slow').unlink()
            assert f'device {c.dir}/disk0 is slow' in event['msg'] and event['rank'] == 0, event
            assert c.faulty() == []


def test_a_disk_that_fails_at_the_start_is_left_out_and_replaced(bad_disk):
    with System(engines=3) as c:
        c.up()
        with c.first_disk_behind(bad_disk, 2) as switch:
            c.pool('tank', '900MB', '--properties=rd_fac:1')
            c.cont()
            m = c.mount()
            write(m, range(10))
            switch('fail').touch()
            c.restart(2)
            write(m, range(10, 20))
            [old] = c.faulty()
            pathlib.Path(old['path']).unlink()
            storage = ('-l', f'localhost:{10001 + c.server_of(2)}', 'storage')
            new = c.dmg('-j', *storage, 'nvme-add-device', '-a', old['path'], '-e', '0', check=True).json['response']['uuid']
            c.dmg(*storage, 'replace', 'nvme', '--old-uuid', old['uuid'], '--new-uuid', new, check=True)
            c.wait_whole()
            check(c.mount(name='other'), 20)


def test_a_full_file_system_loses_nothing_of_a_pool_without_redundancy(bad_disk):
    with System(engines=1) as c:
        c.up()
        with c.first_disk_behind(bad_disk, 0) as switch:
            c.pool('tank', '400MB')
            c.cont()
            m = c.mount()
            write(m, range(10))
            c.umount(m)
            switch('full').touch()
            c.restart(0)
            wait_until('the event names the cause', lambda: any('is full' in e for e in c.fault_events()))
            switch('full').unlink()
            c.restart(0)
            assert c.faulty() == []
            m = c.mount()
            write(m, range(10, 20))
            check(m, 20)


@pytest.mark.parametrize('is_repaired', [True, False])
def test_a_mark_on_a_disk_that_has_failed_erases_no_shards_of_a_later_extension(bad_disk, is_repaired):
    """The write of the mark of unfinished shards has failed, but the mark has reached the disk."""
    with System(engines=2) as c:
        pool, good = c.up().pool('tank', '200MB', '--ranks=0')['uuid'], c.dir / f'disk{c.server_of(1)}b'
        with c.first_disk_behind(bad_disk, 1) as switch:
            switch('fail').touch()
            c.dmg('pool', 'extend', 'tank', '--ranks=1')
            c.dmg('pool', 'extend', 'tank', '--ranks=1', '--wait', check=True)
            c.dmg('system', 'stop', '--force', check=True)
            shards = blobs_of(good, pool)
            assert {0, 1} <= {target for target, _ in shards}
            if is_repaired:
                switch('fail').unlink()
            mark_as_unfinished(c.dir / 'real', pool)
            c.dmg('system', 'start', check=True)
            assert shards.items() <= blobs_of(good, pool).items()
            assert ((SERVICE, 4) not in blobs_of(c.dir / 'real', pool)) == is_repaired
            c.wait_whole()


def test_a_faulty_disk_with_unfinished_shards_keeps_its_rank_out_of_that_pool_alone(bad_disk):
    def extend():
        return c.dmg('pool', 'extend', 'tank', '--ranks=1', '--wait')
    with System(engines=2) as c:
        pool = c.up().pool('tank', '200MB', '--ranks=0')['uuid']
        with c.first_disk_behind(bad_disk, 1) as switch:
            switch('slow').touch()
            first = c.start('extend', 'dmg', '-o', c.dir / 'dmg.yml', 'pool', 'extend', 'tank', '--ranks=1')
            wait_until('a shard is begun', lambda: len(blobs_of(c.dir / 'real', pool)) > 1)
            switch('fail').touch()
            switch('slow').unlink()
            assert first.wait() == 1
            c.restart(1)
            assert 'replace or remove the disk' in extend().err
            c.pool('pond', '100MB', '--ranks=1')
            [disk] = c.faulty()
            c.dmg('storage', 'remove', 'disk', '-l', f'localhost:{10001 + c.server_of(1)}', disk['uuid'], check=True)
            assert extend().rc == 0
            c.restart(1)
            c.wait_whole()
