# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Hosts, clients and gateways with wrong clocks (docs/internals/clocks.md). `daos_sim --clocks` covers the combinations."""
import datetime, json, os, re, time
import pytest
from cluster import INSECURE, Cluster, expect_right, wait_until
from defects import write_synced
from installed import Installed
from test_check import write_database
from test_history import synced_second, utc
from test_outage import begin_call, ready
from test_s3 import Gateway, code
from wrong_clock import DAY, WrongClocks


class Clocks(WrongClocks):
    def restart_with(self, host, ahead_s):
        joins = self.join_nr()[host]
        self.stop(f'server{host}')
        self.set_clock(f'server{host}', ahead_s)
        self.start_server(host)
        wait_until('the host has joined again', lambda: self.join_nr()[host] > joins)
        wait_until('the pool serves', lambda: self.daos('cont', 'list', 'tank').rc == 0)

    def await_event(self, words):
        wait_until(f'an event says "{words}"', lambda: words in self.dmg('system', 'events').out)

    def problems(self):
        return {problem['id'] for problem in self.dmg('-j', 'status').json['response']['problems']}


class Local(Clocks, Cluster):
    pass


class Joined(Clocks, Installed):
    pass


def record(mnt, text):
    """Returns the time of the only moment in which `report` has @text."""
    write_synced(mnt / 'report', text)
    moment = utc(synced_second(mnt))
    write_synced(mnt / 'report', b'a mistake')
    return moment


def report_at(mnt, moment):
    return (mnt / f'.snapshots/@{moment}/report').read_bytes()


def assert_true_times(c, mnt):
    began = time.time()
    moment = record(mnt, b'good text')
    assert began - 1 < (mnt / 'report').stat().st_mtime < time.time() + 1
    c.daos('fs', 'undo', mnt / 'report', '--to', moment, check=True)
    assert (mnt / 'report').read_bytes() == b'good text'


def test_a_wrong_host_is_outvoted_and_named():
    with Joined(hosts=3, targets=1) as c:
        c.up().pool('tank', '300MB')
        c.cont('tank', 'home', '--properties=history:1h,history_lock:on')
        mnt = c.mount('tank', 'home', '--disable-caching')
        first = record(mnt, b'first')
        c.restart_with(2, -1100 * DAY)
        c.await_event('behind the system time')
        wait_until('only the clock is wrong', lambda: c.problems() == {'clock_wrong'})
        assert_true_times(c, mnt)
        c.set_clock('server2', 40 * DAY)
        assert_true_times(c, mnt)
        c.restart_with(2, 800 * DAY)
        wait_until('only the clock is wrong', lambda: c.problems() == {'clock_wrong'})
        assert_true_times(c, mnt)
        assert report_at(mnt, first) == b'first'
        c.set_clock('server2', 0)
        c.await_event('agrees with the system time again')
        assert not c.problems() and 'epochs_ahead' not in c.dmg('system', 'events').out


def test_a_wrong_client_is_served_and_named():
    with Local(targets=1) as c:
        c.up().pool('tank', '100MB')
        c.stop('agent')
        c.set_clock('agent', -3 * DAY)
        c.start_agent()
        c.cont()
        c.await_event('the clock of client')
        assert 'client_clock_wrong' in c.problems()


def test_a_mount_whose_clock_is_ahead_shows_the_stored_times():
    with Local(targets=1) as c:
        c.up().pool('tank', '100MB')
        c.cont()
        c.set_clock('mount', 60)
        ahead, other = c.mount('tank', 'home', '-o', 'dirsync', env=c.clock_env('mount')), c.mount(name='other')
        (ahead / 'dir').mkdir()
        (ahead / 'dir/file').write_text('text')
        shown, stored = ([(mnt / path).stat().st_mtime_ns for path in ('dir', 'dir/file')] for mnt in (ahead, other))
        assert shown == stored


@pytest.mark.parametrize('ahead_s', [3 * DAY, -1100 * DAY])
def test_the_only_host_boots_with_a_wrong_clock(ahead_s):
    with Local(targets=1) as c:
        c.up().pool('tank', '200MB')
        c.cont('tank', 'home', '--properties=history:1h,history_lock:on')
        mnt = c.mount('tank', 'home', '--disable-caching')
        before = record(mnt, b'before')
        c.restart_with(0, ahead_s)
        write_synced(mnt / 'meanwhile', b'text')
        written = time.time()
        c.daos('cont', 'set-prop', 'tank', 'home', 'history:2h', check=True)  # That gives up all that has expired.
        if ahead_s > 0:
            c.set_clock('server0', 0)
            c.await_event('epochs_ahead')
            wait_until('the file shows its true time', lambda: abs((mnt / 'meanwhile').stat().st_mtime - written) < 5)
            assert_true_times(c, mnt)
        c.restart_with(0, 0)
        assert report_at(mnt, before) == b'before'
        assert_true_times(c, mnt)
        assert_true_times(c, c.mount(name='cached'))


def test_writes_outlast_an_outage_that_ends_their_ticket():
    """The servers return three days later. Until then, the agent gives the waiting mount the ticket that it has cached."""
    with Local(targets=1) as c:
        c.up().pool('tank', '200MB')
        c.cont()
        with ready(c.mount(), 'fd = os.open("file", os.O_WRONLY | os.O_CREAT); os.fsync(fd)',
                   'os.write(fd, b"buffered"); os.fsync(fd)') as writer:
            c.stop('server0')
            begin_call(writer)
            wait_until('the agent answers from its cache', lambda: 'the last known addresses' in c.console('agent'))
            c.set_clock('server0', 3 * DAY)
            c.start_server()
            assert writer.wait(120) == 0
        assert (c.mount(name='other') / 'file').read_bytes() == b'buffered'


def test_no_client_adds_to_a_lead():
    """A client that remembers a larger lead is slightly ahead of the engine. This one has a clock that shows the same."""
    with Local(targets=1) as c:
        c.up().pool('tank', '200MB')
        c.cont()
        c.restart_with(0, DAY)
        c.set_clock('server0', 0)
        c.await_event('epochs_ahead')
        mnt = c.mount('tank', 'home', '--disable-caching')
        c.set_clock('client', int(re.search(r'epochs are (\d+) s ahead', c.dmg('system', 'events').out)[1]) + 0.7)
        c.run('daos', 'cont', 'query', 'tank', 'home', env=c.clock_env('client'), check=True)
        write_synced(mnt / 'report', b'text')
        assert (mnt / 'report').stat().st_mtime < time.time() + 0.1


def test_fast_clocks_end_no_retention_and_apply_no_rule():
    """The gateway is ahead by less than a signature allows, and then the only host is too."""
    def rule(prefix, date):
        return {'ID': prefix, 'Status': 'Enabled', 'Filter': {'Prefix': prefix}, 'Expiration': {'Date': date}}
    with Local(targets=1) as c:
        c.up().pool('tank', '200MB')
        c.set_clock('web', 0)
        s3 = Gateway(c, '--lifecycle-interval', 1).boto('alice')
        now = datetime.datetime.now(datetime.timezone.utc)
        s3.call('create_bucket', Bucket='vault', ObjectLockEnabledForBucket=True)
        version = s3.call('put_object', Bucket='vault', Key='key', Body=b'x', ObjectLockMode='COMPLIANCE',
                          ObjectLockRetainUntilDate=now + datetime.timedelta(minutes=8))['VersionId']
        today = now.replace(hour=0, minute=0, second=0, microsecond=0)
        s3.call('create_bucket', Bucket='logs')
        s3.call('put_object', Bucket='logs', Key='kept', Body=b'x')
        rules = [rule('kept', today + datetime.timedelta(days=2)), rule('expired', today - datetime.timedelta(days=1))]
        s3.call('put_bucket_lifecycle_configuration', Bucket='logs', LifecycleConfiguration={'Rules': rules})
        c.set_clock('web', 12 * 60)
        assert code(lambda: s3.call('delete_object', Bucket='vault', Key='key', VersionId=version)) == 'AccessDenied'
        c.restart_with(0, 3 * DAY)
        assert code(lambda: s3.call('delete_object', Bucket='vault', Key='key', VersionId=version)) == 'AccessDenied'
        s3.call('put_object_lock_configuration', Bucket='vault', ObjectLockConfiguration={
            'ObjectLockEnabled': 'Enabled', 'Rule': {'DefaultRetention': {'Mode': 'COMPLIANCE', 'Days': 1}}})
        s3.call('put_object', Bucket='vault', Key='default', Body=b'x')
        assert s3.call('head_object', Bucket='vault', Key='default')['ObjectLockRetainUntilDate'] < now + datetime.timedelta(days=2)
        c.set_clock('web', 3 * DAY)
        mnt = c.mount('tank', 'logs', '--disable-caching')
        for _ in range(2):  # The first pass may have begun before the jump.
            write_synced(mnt / 'expired', b'x')
            wait_until('the rules are applied', lambda: not (mnt / 'expired').exists())
        assert (mnt / 'kept').exists()
        assert 'dmg pool confirm-time tank' in c.dmg('status').out
        c.dmg('pool', 'confirm-time', 'tank', check=True)
        wait_until('the date applies', lambda: not (mnt / 'kept').exists())
        c.restart_with(0, 3 * DAY)
        assert c.dmg('-j', 'pool', 'query', 'tank').json['response'].get('date_delay_s', 0) < DAY


def test_a_slow_mount_makes_no_file_old():
    """Lifecycle rules count from the times of change."""
    with Local(targets=1) as c:
        c.up().pool('tank', '100MB')
        c.cont()
        began, right = time.time(), c.mount('tank', 'home', '--disable-caching', name='right')
        for name, options in ('cached', ()), ('direct', ('--disable-caching',)):
            c.set_clock(name, -40 * DAY)
            (top := c.mount('tank', 'home', *options, name=name, env=c.clock_env(name)) / name).mkdir()
            for file in 'created', 'old', 'linked', 'copied', 'marked':
                (top / file).touch()
            (top / 'old').rename(top / 'moved')
            os.link(top / 'linked', top / 'link')
            os.setxattr(top / 'marked', 'user.mark', b'x')
            (top / 'dir').mkdir()
            write_synced(top / 'copied', b'text')
            os.utime(top / 'copied', (0, 0))
            c.umount(top.parent)
            changed = {path.name: path.stat().st_ctime for path in (right / name).iterdir()}
            assert len(changed) == 7 and all(began - 1 < when < time.time() + 1 for when in changed.values()), changed
        c.set_clock('once-fast', 40 * DAY)
        mnt = c.mount('tank', 'home', name='once-fast', env=c.clock_env('once-fast'))
        c.set_clock('once-fast', 0)
        (mnt / 'dir').mkdir()
        assert (mnt / 'dir').stat().st_ctime < time.time() + 1


def test_a_slow_system_time_shortens_no_retention():
    """The only host is set to 1970, and the gateway is slow too."""
    with Local(targets=1) as c:
        c.set_clock('server0', 0)
        c.set_clock('web', 0)
        c.up().pool('tank', '200MB')
        s3 = Gateway(c).boto('alice')
        s3.call('create_bucket', Bucket='vault', ObjectLockEnabledForBucket=True)
        s3.call('put_object_lock_configuration', Bucket='vault', ObjectLockConfiguration={
            'ObjectLockEnabled': 'Enabled', 'Rule': {'DefaultRetention': {'Mode': 'COMPLIANCE', 'Days': 30}}})
        c.set_clock('web', -12 * 60)  # A signature allows no more.
        c.set_clock('server0', DAY - time.time())
        c.await_event('epochs_ahead')
        began = time.time()
        s3.call('put_object', Bucket='vault', Key='key', Body=b'x')
        head = s3.call('head_object', Bucket='vault', Key='key')
        assert began - 5 < head['ObjectLockRetainUntilDate'].timestamp() - 30 * DAY < time.time() + 5
        assert began - 5 < (c.mount('tank', 'vault', '--read-only') / 'key').stat().st_ctime < time.time() + 5
        assert c.dmg('system', 'events').out.count('epochs_ahead') == 1


@pytest.mark.known_defect('slow-boot-dates-files-early')
def test_a_host_that_boots_with_the_time_of_its_shutdown_makes_no_file_old():
    """The host was off for ten days, in which its clock stood still. The mount runs on it too."""
    with Local(targets=1) as c:
        c.set_clock('server0', -10 * DAY)
        c.up().pool('tank', '100MB')
        c.cont()
        c.stop('server0')
        for file in c.dir.rglob('daos_clock.json'):
            write_database(file, {**json.loads(file.read_text())['db'], 'boot_id': 'earlier'})
        c.start_server(0)
        wait_until('the pool serves', lambda: c.daos('cont', 'list', 'tank').rc == 0)
        began, mnt = time.time(), c.mount('tank', 'home', '--disable-caching', env=c.clock_env('server0'))
        write_synced(mnt / 'file', b'text')
        expect_right((mnt / 'file').stat().st_ctime > began - 5, 'lifecycle rules take the new file for ten days old')


@pytest.mark.parametrize('hosts, delays', [(1, {2: 2}), (2, {2: 2, 42: 40})])
def test_clocks_that_boot_ahead_bring_no_date_forward(hosts, delays):
    """@delays has the days on which the hosts boot, and by how many days dates are then late."""
    with Joined(hosts=hosts, targets=1) as c:
        c.up().pool('tank', '200MB')
        last_day = 0
        for day, delay in delays.items():
            wait_until('the servers have stored their time', lambda: hosts == sum(
                json.loads(file.read_text())['db']['time_ns'] / 1e9 > time.time() + (last_day - 1) * DAY
                for file in c.dir.rglob('daos_clock.json')))
            c.dmg('-j', 'pool', 'confirm-time', 'tank', check=True)  # This stores the calendar.
            for host in range(hosts):
                c.stop(f'server{host}')
            for file in c.dir.rglob('daos_clock.json'):
                write_database(file, {**json.loads(file.read_text())['db'], 'boot_id': 'earlier'})
            for host in range(hosts):
                c.set_clock(f'server{host}', day * DAY)
                c.start_server(host)
            pool = wait_until('the pool serves', lambda: c.dmg('-j', 'pool', 'query', 'tank', '--health-only').json['response'])
            assert round(pool.get('date_delay_s', 0) / DAY) == delay
            last_day = day


def test_a_calendar_that_begins_with_a_fast_clock_ends_no_retention():
    """Only the client knows better."""
    with Local(targets=1) as c:
        c.set_clock('server0', 12 * 60)
        c.set_clock('web', 0)
        c.up().pool('tank', '200MB')
        s3 = Gateway(c).boto('alice')
        until = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(minutes=8)
        s3.call('create_bucket', Bucket='vault', ObjectLockEnabledForBucket=True)
        version = s3.call('put_object', Bucket='vault', Key='key', Body=b'x', ObjectLockMode='COMPLIANCE',
                          ObjectLockRetainUntilDate=until)['VersionId']
        c.set_clock('web', 12 * 60)
        assert code(lambda: s3.call('delete_object', Bucket='vault', Key='key', VersionId=version)) == 'AccessDenied'


def test_a_retention_ends_while_the_server_is_stopped():
    with Local(targets=1) as c:
        c.up().pool('tank', '200MB')
        s3 = Gateway(c).boto('alice')
        s3.call('create_bucket', Bucket='vault', ObjectLockEnabledForBucket=True)
        wait_until('the server has stored its time', lambda: any(c.dir.rglob('daos_clock.json')))
        until = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(seconds=10)
        version = s3.call('put_object', Bucket='vault', Key='key', Body=b'x', ObjectLockMode='COMPLIANCE',
                          ObjectLockRetainUntilDate=until)['VersionId']
        c.stop('server0')
        wait_until('the date has come', lambda: time.time() > until.timestamp() + 1)
        c.start_server(0)
        wait_until('the pool serves', lambda: c.daos('cont', 'list', 'tank').rc == 0)
        s3.call('delete_object', Bucket='vault', Key='key', VersionId=version)


@pytest.mark.skipif('OLD' not in os.environ, reason='OLD names the programs of an earlier release')
@pytest.mark.parametrize('before_s, after_s', [(3 * DAY, 0), (0, 3 * DAY)])
def test_an_upgrade_with_a_fast_clock(before_s, after_s):
    """The agent of release 3 does not learn the servers' time, so it cannot authenticate while that is days away from its own."""
    with Local(targets=1, security=INSECURE) as c:
        path, c.env['PATH'] = c.env['PATH'], f'{os.environ["OLD"]}:{os.environ["PATH"]}'
        c.set_clock('server0', before_s)
        began = time.time()
        c.up().pool('tank', '200MB')
        c.cont()
        write_synced((mnt := c.mount('tank', 'home', '--disable-caching')) / 'kept', b'text')
        c.umount(mnt)
        c.env['PATH'] = path
        c.restart_with(0, after_s)
        mnt = c.mount('tank', 'home', '--disable-caching')
        assert began - 2 < (mnt / 'kept').stat().st_mtime < time.time() + 2
        c.set_clock('web', 0)
        rules = [{'ID': name, 'Status': 'Enabled', 'Filter': {'Prefix': name}, 'Expiration': when}
                 for name, when in (('kept', {'Days': 1}), ('expired', {'Date': datetime.datetime(2020, 1, 1)}))]
        Gateway(c, '--lifecycle-interval', 1).boto('alice').call('put_bucket_lifecycle_configuration', Bucket='home',
                                                                 LifecycleConfiguration={'Rules': rules})
        c.set_clock('web', after_s)
        for _ in range(3):  # One whole pass lies between the first and the last.
            write_synced(mnt / 'expired', b'x')
            wait_until('the rules are applied', lambda: not (mnt / 'expired').exists())
        assert (mnt / 'kept').exists()


def test_a_moment_is_complete_while_another_pool_changes():
    """After a running rank has left a pool, the next transaction in that pool must not move the engine's clock ahead."""
    def work():
        (busy / 'a/file').rename(busy / 'b/file')
        (busy / 'b/file').rename(busy / 'a/file')
        (mnt / (name := str(time.time()))).touch()
        last_of_second[int(time.time()) + 1] = name
    with Cluster(engines=2, targets=1, disk='512MiB') as c:
        c.up().pool('tank', '100MB', '--ranks=0')
        c.pool('other', '200MB', '--properties=rd_fac:1')
        c.cont('tank', 'home', '--properties=history:1d')
        c.cont('other', 'home')
        mnt, busy = (c.mount(pool, 'home', '--disable-caching', '-o', 'dirsync', name=pool) for pool in ('tank', 'other'))
        for name in 'ab':
            (busy / name).mkdir()
        (busy / 'a/file').touch()
        for nr in range(2):
            last_of_second, verb = {}, ('exclude', 'reintegrate')[nr % 2]
            change = c.start('dmg', 'dmg', '-o', c.dir / 'dmg.yml', 'pool', verb, 'other', '--ranks=1', '--wait')
            while change.poll() is None or len(last_of_second) < 2:
                work()
            wait_until('the last moment has begun', lambda: time.time() > max(last_of_second) + 1.1)
            for second, name in last_of_second.items():
                assert name in os.listdir(mnt / f'.snapshots/@{utc(second)}'), 'a moment lacks an acknowledged file'
