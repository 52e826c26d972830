# SPDX-License-Identifier: BSD-2-Clause-Patent
"""`dmg status` names each fault and exits with 1, and the commands of its advice end the fault.
NAMED_WITHIN is the limit in seconds. It is 60 on an idle machine; the default allows for a loaded one."""
import contextlib, errno, os, re, signal, time, urllib.request
import pytest
import cluster, test_disk_faults
from cluster import wait_until
from hosts import Hosts, sh
from test_membership import Network
from wrong_clock import WrongClocks

NAMED_WITHIN = int(os.environ.get('NAMED_WITHIN', 240))
META_HEADER_MAGIC = b'ddaometa'
bad_disk = test_disk_faults.bad_disk


class Named(Hosts):
    """Server i runs on a host called node<i>, and is rank i."""

    def start(self, name, *cmd, env=None):
        if name.startswith('server'):
            cmd = ('unshare', '--uts', 'sh', '-c', f'hostname node{name[-1]} && exec "$@"', 'sh', *cmd)
        return super().start(name, *cmd, env=env)

    def server_config(self, i):
        return 'telemetry_port: 9191\n' + super().server_config(i)

    def up(self):
        for i in range(self.nr):
            self.start_server(i)
        for i in range(self.nr):
            self.dmg('-l', f'10.0.0.{i + 1}', 'storage', 'format', check=True)
        wait_healthy(self)

    def power_off(self, i):
        engine = self.engine_pid(i)
        self.cut_off(i)
        self.stop(f'server{i}', signal.SIGKILL)
        with contextlib.suppress(ProcessLookupError):
            os.kill(engine, signal.SIGKILL)


class NamedNetwork(Named, Network):
    pass


def wait_for_report(c, what, condition, limit):
    last, begin = None, time.monotonic()

    def is_met():
        nonlocal last
        last = c.dmg('-j', 'status')
        report = last.json['response']
        assert last.rc == (0 if report and report['verdict'] == 'healthy' else 1), last
        return report and condition(report)
    try:
        found = wait_until(what, is_met, limit)
    except AssertionError as e:
        raise AssertionError(f'{e}\n{last.out}')
    print(f'{what}: after {time.monotonic() - begin:.0f} s')
    return found


def wait_healthy(c):
    return wait_for_report(c, 'healthy', lambda report: report['verdict'] == 'healthy' and not report['problems'] and report, 300)


def wait_named(c, id, *phrases):
    def find(report):
        return next((p for p in report['problems'] if p['id'] == id and all(w in p['summary'] for w in phrases)), None)
    return wait_for_report(c, id, find, NAMED_WITHIN)


def advice(problem, opening):
    [text] = [text for text in problem['advice'] if text.startswith(opening)]
    return text


def follow(c, problem, opening):
    """Runs the commands in the piece of advice that begins with @opening. Returns the output of the last one."""
    text, out = advice(problem, opening), ''
    commands = re.findall('`(.*?)`', text)
    assert commands, text
    for command in commands:
        command = command.replace('NEW_DISK', str(c.dir / 'new-disk'))
        program, *args = command.replace('CONTAINER', 'home').split()
        if command == 'systemctl restart daos_server':
            i = int(re.search(r'on node(\d)', text)[1])
            c.stop(f'server{i}')
            c.start_server(i)
        elif program == 'daos_server':
            c.run('sh', '-c', command, check=True)
        elif 'list-damaged' in args:  # It changes nothing, and can meet a rebuild.
            out = wait_until(command, lambda: (r := c.daos(*args)).rc == 0 and r, 120).out
        else:
            out = getattr(c, program)(*args, check=True).out
    return out


def metrics(i):
    return urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f'http://10.0.0.{i + 1}:9191/metrics').read().decode()


def test_dead_host():
    """It is the first host of dmg's list."""
    with Named() as c:
        c.up()
        c.pool('tank', '900MB', '--properties=rd_fac:1')
        assert '/node2' in c.dmg('system', 'query', '-v', check=True).out
        c.power_off(0)
        problem = wait_named(c, 'host_down', 'Host node0')
        wait_named(c, 'pool_degraded', 'tank')
        r = wait_until('the status for monitoring', lambda: (r := c.dmg('status', '--nagios')).rc == 2 and r)
        assert r.out.startswith('Status:   critical') and advice(problem, 'Then run') in r.out, r
        query = wait_until('the pool responds', lambda: c.dmg('pool', 'query', 'tank').out)
        assert 'Degraded' in query and 'unavailable' not in query, query
        wanted = {'daos_health_status 2', 'daos_health_problem{problem="host_down",severity="critical",subject="node0"} 1'}
        wait_until('the metrics agree', lambda: wanted <= set(metrics(1).splitlines()), 120)
        c.cut_off(0, False)
        follow(c, problem, 'Then run')
        wait_healthy(c)
        wait_until('the metrics agree', lambda: re.findall('^daos_health.*', metrics(1), re.M) == ['daos_health_status 0'], 120)


def test_the_only_configured_host_is_down_after_the_database_has_spread():
    with Named(replicas=1) as c:
        c.up()
        (c.dir / 'dmg.yml').write_text(f'hostlist: [10.0.0.1]\ndiscover_hosts: true\n{c.transport("admin")}\n')
        c.pool('tank', '400MB')
        follow(c, wait_named(c, 'pool_at_risk', 'system database'), 'To keep the system database on 3')
        wait_healthy(c)
        wait_until('dmg learns the hosts', lambda: c.dmg('system', 'query').rc == 0)
        c.stop('server0')
        wait_named(c, 'host_down', 'node0')
        wait_for_report(c, 'a new leader', lambda report: report['leader'] in ('node1', 'node2'), 240)


def test_a_host_of_another_system():
    """It has the same name and certificates."""
    with Named(replicas=1, nr=2) as c:
        c.up()
        c.lose(1)
        c.server_yml(1).write_text(c.server_yml(1).read_text().replace('10.0.0.1', '10.0.0.2'))
        c.start_server(1)
        c.dmg('-l', '10.0.0.2', 'storage', 'format', check=True)
        wait_named(c, 'host_foreign', '10.0.0.2')


def test_lost_quorum():
    """One server hangs, and another has ended."""
    with Named() as c:
        c.up()
        c.stop('server1')
        c.procs['server0'].send_signal(signal.SIGSTOP)
        try:
            problem = wait_named(c, 'quorum_lost', 'No response from node0, node1')
            wait_until('errors name the host', lambda: re.search('no response from [^;]*10.0.0.2', c.dmg('pool', 'list').err), 120)
            assert advice(problem, 'Start at least 1 of these hosts')
            c.start_server(1)
            wait_for_report(c, 'a leader', lambda report: report['leader'], 240)
        finally:
            c.procs['server0'].send_signal(signal.SIGCONT)
        wait_healthy(c)


@pytest.mark.parametrize('trouble', ['fail', 'hang'])
def test_dead_or_hung_disk(bad_disk, trouble):
    with test_disk_faults.System(engines=3) as c:
        c.up()
        with c.first_disk_behind(bad_disk, 2) as switch:
            disk = c.dir / f'disk{c.server_of(2)}'
            c.pool('tank', '900MB', '--properties=rd_fac:1')
            c.cont()
            m = c.mount()
            switch(trouble).touch()
            c.cont('tank', 'second')
            test_disk_faults.write(m, range(10))
            if trouble == 'fail':
                problem = wait_named(c, 'disk_faulty', f'{disk} of rank 2', 'a write failed')
                follow(c, problem, 'If the disk is broken')
            else:
                problem = wait_named(c, 'disk_hung', f'{disk} of rank 2')
                assert advice(problem, 'First reset the disk')
                switch(trouble).unlink()
                follow(c, problem, 'Only if the same disk works again')
            wait_healthy(c)
            test_disk_faults.check(c.mount(name='other'), 10)


def test_the_check_itself_finds_a_dead_disk_of_an_idle_pool(bad_disk):
    with test_disk_faults.System(engines=1) as c:
        c.up()
        with c.first_disk_behind(bad_disk, 0) as switch:
            c.pool('tank', '200MB')
            assert wait_healthy(c)['pools'][0]['scrubs']
            assert not c.daos('-j', 'cont', 'list', 'tank', check=True).json['response']
            switch('fail').touch()
            assert 'a write failed' in c.dmg('status').out


def test_a_damaged_shard_is_named_before_and_after_a_restart():
    with cluster.Cluster(targets=1, disk='256MiB') as c:
        c.up()
        c.pool('tank', '100MB')
        wait_healthy(c)
        with open(c.dir / 'disk0', 'r+b', buffering=0) as disk:
            headers = [at for at in range(0, 256 << 20, 1 << 20) if os.pread(disk.fileno(), 8, at) == META_HEADER_MAGIC]
            os.pwrite(disk.fileno(), bytes(8192), headers[0])  # the shard was created before the service
            os.fsync(disk.fileno())
        assert 'fails a test write or read on rank 0' in c.dmg('status').out
        c.dmg('system', 'stop', check=True)
        c.dmg('system', 'start', check=True)
        assert advice(wait_named(c, 'shard_damaged', 'tank on target 0 of rank 0'), 'It is kept')
        c.stop('server0')
        c.start_server()
        events = wait_until('the events', lambda: c.dmg('system', 'events').out)
        assert 'stops all ranks' in events and 'shut down with its server' in events


def test_full_pool():
    """The pool also holds as much as the report has promised."""
    with cluster.Cluster(engines=2, targets=1) as c:
        c.up()
        c.pool('tank', '300MB', '--properties=rd_fac:1,space_rb:20')
        c.cont()
        [pool] = wait_healthy(c)['pools']
        path, written = c.mount() / 'file', 0
        with pytest.raises(OSError) as error, open(path, 'wb', buffering=0) as f:
            while written < 300e6:
                written += f.write(b'x' * (1 << 20))
                os.fsync(f.fileno())
        assert error.value.errno == errno.ENOSPC and 0.95 < written / pool['available_bytes'] < 1.1, (written, pool)
        assert 'delete files' in advice(wait_named(c, 'pool_full', 'tank', 'no data space'), 'Destroy snapshots')
        assert 'probe_' not in c.dmg('-j', 'status').out
        path.unlink()
        wait_healthy(c)


def test_closed_port():
    with NamedNetwork(nr=2) as c:
        c.up()
        c.block_port(1, tag=2)
        problem = wait_named(c, 'port_closed', 'node0 cannot connect to port 31518 of rank 1 on node1')
        assert advice(problem, 'Open the TCP ports 31516-31518 of node1')
        c.block_port(1, tag=2, verb='del')
        wait_healthy(c)

        descriptors = f'/proc/{c.engine_pid(1)}/fd'
        before = len(os.listdir(descriptors))
        for _ in range(20):
            c.dmg('status')
        wait_until('the engine closes the connections of the checks', lambda: len(os.listdir(descriptors)) < before + 15)


def test_small_mtu():
    with NamedNetwork(nr=2) as c:
        c.up()
        c.set_switch_mtu(1, 6000)
        problem = wait_named(c, 'mtu_too_small', 'node0', 'node1')
        assert 'the MTU that `ip link` shows' in advice(problem, 'Give the switch ports')
        c.set_switch_mtu(1, re.search(r'mtu (\d+)', c.run('ip', '-n', 'host1', 'link', 'show', 'eth0').out)[1])
        follow(c, problem, 'If the problem remains')
        wait_healthy(c)


def test_wrong_clock():
    class Clocked(WrongClocks, Named):
        pass
    with Clocked(replicas=1) as c:
        c.set_clock('server2', 0)
        c.up()
        wait_healthy(c)
        c.set_clock('server2', 60)
        problem = wait_named(c, 'clock_wrong', 'The clock of node2', 's ahead of')
        assert advice(problem, 'Run `timedatectl set-ntp true` on node2')
        c.set_clock('server2', 0)
        wait_healthy(c)


def test_expiring_certificate():
    with Named(replicas=1, nr=1) as c:
        c.up()
        certs = c.dir / 'certs'
        c.stop('server0')
        sh(f'openssl x509 -x509toreq -copy_extensions copy -in {certs}/server.crt -key {certs}/server.key -out {c.dir}/request')
        sh(f'openssl x509 -req -copy_extensions copy -in {c.dir}/request -CA {certs}/daosCA.crt -CAkey {certs}/daosCA.key -days 10 '
           f'-out {certs}/short.crt')
        (certs / 'short.crt').rename(certs / 'server.crt')
        (certs / 'daosCA.key').rename(c.dir / 'safe.key')
        c.start_server(0)
        problem = wait_named(c, 'certificate_expires', 'node0', f'{certs}/server.crt')
        assert problem['severity'] == 'warning'
        assert advice(problem, 'In the directory that has daosCA.key')
        (c.dir / 'safe.key').rename(certs / 'daosCA.key')
        problem = wait_named(c, 'certificate_expires', 'node0', f'{certs}/server.crt')
        follow(c, problem, 'Run')
        follow(c, problem, 'Then run')
        wait_healthy(c)


def test_lost_data():
    """A container without redundancy loses a disk."""
    with cluster.Cluster(engines=3, targets=1) as c:
        c.up()
        c.pool('tank', '900MB', '--properties=rd_fac:1')
        c.cont('tank', 'home', '--properties=rd_fac:0', '--oclass=RP_2G1', '--dir-oclass=RP_2G1', '--file-oclass=S1')
        m = c.mount()
        test_disk_faults.write(m, range(60))
        c.umount(m)
        c.lose(2)
        c.start_server(2)
        follow(c, wait_named(c, 'engine_unformatted', 'rank 2'), 'If it has new disks')
        problem = wait_named(c, 'data_lost', 'tank')
        assert '/file' in follow(c, problem, 'For each container')
        follow(c, problem, 'If no old disk')
        wait_healthy(c)


def test_the_states_of_one_engine():
    with cluster.Cluster(targets=1) as c:
        r = c.dmg('status')
        assert r.rc == 1 and 'the status is unknown' in r.err and c.dmg('status', '--nagios').rc == 3, r
        c.start_server()
        follow(c, wait_named(c, 'engine_unformatted', 'engine 0'), 'If the host is new')
        c.pool()
        wait_healthy(c)

        os.kill(c.engine_pid(), signal.SIGSTOP)
        follow(c, wait_named(c, 'engine_unresponsive', 'rank 0'), 'If this lasts')
        wait_healthy(c)

        c.dmg('system', 'stop', check=True)
        wait_named(c, 'engine_stopped', 'rank 0')
        (c.dir / 'disk0').rename(c.dir / 'renamed')
        assert c.dmg('system', 'start').rc == 1
        problem = wait_named(c, 'engine_failed', f'device {c.dir}/disk0 is missing')
        (c.dir / 'renamed').rename(c.dir / 'disk0')
        follow(c, problem, 'Correct that cause')
        wait_healthy(c)
