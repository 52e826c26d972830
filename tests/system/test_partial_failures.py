# SPDX-License-Identifier: BSD-2-Clause-Patent
"""I/O continues while a host has failed in part (docs/internals/partial-failures.md)."""
import concurrent.futures, contextlib, mmap, os, re, signal, socket, struct, time
import pytest
import cluster
from cluster import wait_until
from installed import Installed
from partial import CLIENTS, dropping, losing_packets, stop_thread

PAUSE_LIMIT_S = 30
HOSTS = range(4)
FABRIC = 'tcp dport != 10001 tcp sport != 10001'
FILES = [(f'{kind}/f{n}', size) for kind, sizes in (('replicated', [4096, 4096, 65536] * 4), ('coded', [1 << 20] * 2))
         for n, size in enumerate(sizes)]


class System(Installed):
    stalled = None  # A rank that has been excluded once.

    def query(self):
        return self.dmg('-j', 'pool', 'query', 'tank', '--health-only', check=True).json['response']

    def exclusions(self):
        return [line for i in HOSTS for line in (self.dir / f'engine{i}.log').read_text().splitlines() if 'was excluded' in line]

    def others(self):
        """The ranks that do not lead the pool's service."""
        return sorted(set(HOSTS) - {self.query()['svc_ldr']})

    def use_file(self, name, size):
        data, back = os.urandom(size), mmap.mmap(-1, size)
        with open(os.open(self.mnt / name, os.O_RDWR | os.O_CREAT | os.O_DIRECT), 'r+b', buffering=0) as file:
            file.write(data)
            os.fsync(file.fileno())
            assert os.preadv(file.fileno(), [back], 0) == size and back[:] == data

    def use_files(self, limit=PAUSE_LIMIT_S):
        """Writes and reads on all targets at once. Returns the seconds that this took, which `pytest -s` shows."""
        begin = time.monotonic()
        list(self.threads.map(self.use_file, *zip(*FILES), timeout=limit))
        print(f'the files took {time.monotonic() - begin:.1f} s')
        return time.monotonic() - begin

    def use_new_container(self):
        self.cont('tank', 'new')
        self.daos('cont', 'create-snap', 'tank', 'new', check=True, timeout=PAUSE_LIMIT_S)
        self.daos('cont', 'destroy', 'tank', 'new', check=True, timeout=PAUSE_LIMIT_S)

    def await_health(self, ends_holds=True):
        def is_healthy():  # The tests break the links of the same ranks again and again, so these get holds.
            status = self.dmg('status')
            for rank in set(re.findall(r'Rank (\d+) has excluded targets, because it has stalled repeatedly', status.out)):
                if ends_holds:
                    self.dmg('pool', 'reintegrate', 'tank', '--ranks', rank, check=True)
            return status.rc == 0
        wait_until('the system is healthy', is_healthy, 90)
        self.use_files()


class Unsigned(System):
    def start_again(self, i):
        self.server_yml(i).write_text(re.sub(r'(?m)^fabric_security:.*\n', '', self.server_yml(i).read_text()) + 'fabric_security: none\n')
        return super().start_again(i)


@cluster.shared
def system():
    return with_files(System(hosts=len(HOSTS)))


def with_files(c):
    c.up().pool('tank', '1200MB', '--properties=rd_fac:1')
    c.cont()
    c.mnt, c.threads = c.mount(env={'D_LOG_MASK': 'WARN'}), concurrent.futures.ThreadPoolExecutor(len(FILES))
    for kind, oclass in ('replicated', 'RP_2G1'), ('coded', 'EC_2P1G1'):
        (c.mnt / kind).mkdir()
        cluster.store(c.mnt)
        c.daos('fs', 'set-attr', '--path', c.mnt / kind, '--oclass', oclass, check=True)
    c.use_files(120)
    return c


@contextlib.contextmanager
def excluding(c, nr, ends_holds=True):
    """Expects so many exclusions, and that all targets return afterwards. One more would be a target that has flapped."""
    before = len(c.exclusions())
    yield
    c.await_health(ends_holds)
    assert len(c.exclusions()) == before + nr, '\n'.join(sorted(c.exclusions()))


def await_exclusion(c):
    def excluded():
        c.use_files()
        return c.query()['disabled_ranks']
    [rank] = wait_until('a rank is excluded', excluded)
    return rank


def test_two_hosts_cannot_reach_each_other():
    c, (_, a, b) = system(), system().others()
    with excluding(c, 1), dropping(a, f'ip saddr {c.address_of(b)}'), dropping(b, f'ip saddr {c.address_of(a)}'):
        c.stalled = await_exclusion(c)
        assert c.stalled in (a, b)
        c.use_new_container()
        assert 'gets no reply from' in c.dmg('status').out


def test_a_host_does_not_hear_the_leader_of_the_service():
    """After the test above, the rank stalls for the second time. It returns by itself when its hold of 15 s has ended."""
    c, others = system(), system().others()
    deaf = c.stalled if c.stalled in others else others[-1]
    with excluding(c, 1, ends_holds=False), dropping(deaf, f'ip saddr {c.address_of(c.query()["svc_ldr"])}'):
        assert await_exclusion(c) == deaf
        c.use_new_container()


def test_a_host_loses_packets():
    c, lossy = system(), system().others()[-1]
    with excluding(c, 1), losing_packets(lossy):
        assert await_exclusion(c) == lossy
        c.use_files()
        assert f'Rank {lossy} has excluded targets' in c.dmg('status').out


@pytest.mark.parametrize('thread', ['daos_tgt_0', 'daos_sys'])
def test_a_thread_is_stuck(thread):
    c, host = system(), system().query()['svc_ldr']
    joins = c.join_nr()[host]
    stop_thread(c.engine_pid(host), thread)
    c.use_files()
    wait_until('the engine is restarted', lambda: c.join_nr()[host] > joins)
    assert f'xstream {thread} is stuck' in (c.dir / f'engine{host}.log').read_text()
    c.await_health()


def test_a_client_cannot_reach_a_host():
    c = system()
    with excluding(c, 0), dropping(c.query()['svc_ldr'], f'ip saddr {CLIENTS} tcp dport != 10001'):
        c.use_files()
        c.use_files()
        c.use_new_container()


@pytest.mark.parametrize('direction', ['requests', 'replies'])
def test_a_link_of_a_client_loses_packets(direction):
    c, host = system(), system().others()[direction == 'requests']
    at, source = (host, CLIENTS) if direction == 'requests' else (CLIENTS, c.address_of(host))
    before = len((c.dir / 'client.log').read_text())

    def is_avoided_and_named():
        c.use_files(60)
        return (re.search(f'rank {host} .* go through', (c.dir / 'client.log').read_text()[before:]) and
                f'lost between the client {CLIENTS} and rank {host}' in c.dmg('status').out)
    with excluding(c, 0), dropping(at, f'ip saddr {source} {FABRIC} numgen random mod 100 < 30'):
        # Probing begins only when chance drops enough packets in a row to make a request late.
        wait_until('the client takes a detour, and the status names the link', is_avoided_and_named, 300)
        c.use_files()


@pytest.mark.parametrize('option', ['--properties=rd_fac:0', '--file-oclass=SX'], ids=['container', 'files'])
def test_a_container_without_redundancy_does_not_hold_up_the_others(option):
    c, (_, a, b) = system(), system().others()
    c.cont('tank', 'scratch', option)
    data = os.urandom(8 << 20)
    (c.dir / 'weak').write_bytes(data)
    c.daos('fs', 'copy', '--src', c.dir / 'weak', '--dst', 'daos://tank/scratch', check=True)
    with excluding(c, 0), dropping(a, f'ip saddr {c.address_of(b)}'), dropping(b, f'ip saddr {c.address_of(a)}'):
        c.use_files()
        assert 'cannot connect to port' in c.dmg('status').out
        c.use_files()
        c.use_new_container()
        c.daos('fs', 'copy', '--src', 'daos://tank/scratch/weak', '--dst', c.dir / 'back', check=True, timeout=PAUSE_LIMIT_S)
    assert (c.dir / 'back').read_bytes() == data
    c.daos('cont', 'destroy', 'tank', 'scratch', check=True)


def test_a_link_breaks_while_a_host_is_out_of_service():
    with System(hosts=len(HOSTS)) as c:
        out, a, b = with_files(c).others()
        c.cont('tank', 'strong', '--properties', 'rd_fac:2')
        data = os.urandom(8 << 20)
        (c.dir / 'strong').write_bytes(data)
        c.dmg('pool', 'rebuild', 'stop', 'tank', check=True)
        c.dmg('pool', 'exclude', 'tank', '--ranks', out, check=True)
        with dropping(a, f'ip saddr {c.address_of(b)}'), dropping(b, f'ip saddr {c.address_of(a)}'):
            c.use_files()
            c.daos('fs', 'copy', '--src', c.dir / 'strong', '--dst', 'daos://tank/strong', check=True, timeout=PAUSE_LIMIT_S)
            c.daos('fs', 'copy', '--src', 'daos://tank/strong/strong', '--dst', c.dir / 'again', check=True, timeout=PAUSE_LIMIT_S)
            assert (c.dir / 'again').read_bytes() == data and c.query()['disabled_ranks'] == [out]


def a_server_says(c, text):
    return any(text in log.read_text() for log in c.dir.glob('*.console'))


def test_a_failed_creation_of_a_pool_leaves_nothing():
    c = system()
    leader = c.dmg('-j', 'system', 'leader-query', check=True).json['response']['current_leader']
    [creator] = (i for i in HOSTS if leader.startswith(f'{c.address_of(i)}:'))
    cut = max(set(c.others()) - {creator})
    before = c.dmg('storage', 'query', 'usage', check=True).out
    with contextlib.ExitStack() as faults:
        for host in set(HOSTS) - {cut}:  # Any of them may lead by now. The port of SWIM stays open.
            faults.enter_context(dropping(host, f'ip saddr {c.address_of(cut)} {FABRIC} tcp dport != 31417 tcp sport != 31417'))
        result = c.dmg('pool', 'create', 'second', '-z', '400MB', timeout=90)
        assert result.rc != 0 and re.search(f'on rank {cut}: rank . gets no reply', result.err), result
        wait_until('a clean-up fails', lambda: a_server_says(c, f'stay for now on rank {cut}'))
    wait_until('the clean-up is repeated', lambda: a_server_says(c, f'were removed from rank {cut}'))
    c.await_health()
    wait_until('the space is free', lambda: c.dmg('storage', 'query', 'usage').out == before)


def test_a_slow_rank_that_must_stay_is_named():
    c, lossy = system(), system().others()[-1]
    c.dmg('pool', 'set-prop', 'tank', 'self_heal:rebuild', check=True)

    def is_named():
        c.use_files(300)
        return 'are slow: ' in c.dmg('status').out
    with excluding(c, 0):
        with dropping(lossy, f'ip saddr != {CLIENTS} {FABRIC} numgen random mod 100 < 30'):
            wait_until('the status names the rank', is_named, 90)
        wait_until('the paths are good', lambda: 'are slow: ' not in c.dmg('status').out)
        c.dmg('pool', 'set-prop', 'tank', 'self_heal:exclude;rebuild', check=True)


def test_a_host_without_power_is_excluded_before_swim_reports_it():
    c, host = system(), system().others()[-1]
    before = c.exclusions()
    with dropping(host, ''):
        c.use_files()
        [line] = set(c.exclusions()) - set(before)  # Later the engine may log that the system has excluded it too.
    assert f'rank {host} was excluded, because' in line
    c.await_health()


def test_a_restarted_engine_returns_after_its_old_leases():
    c, host = system(), system().others()[-1]
    joins = c.join_nr()[host]
    os.kill(c.engine_pid(host), signal.SIGKILL)
    killed = time.monotonic()
    wait_until('the rank is back', lambda: c.use_files() and c.join_nr()[host] > joins and c.query()['state'] == 'Ready')
    assert time.monotonic() - killed > 5, 'the rank is in service while it has to delay writes'
    c.await_health()


def test_an_unsigned_transfer_gives_way_to_a_detour():
    """The host still gets the writes that it leads, and begins to read their bytes from the client."""
    with Unsigned(hosts=len(HOSTS)) as c, contextlib.ExitStack() as files:
        host, data = with_files(c).others()[-1], os.urandom(1 << 20)
        fds = [os.open(c.mnt / f'replicated/large{n}', os.O_RDWR | os.O_CREAT | os.O_DIRECT) for n in range(len(FILES))]
        for fd in fds:
            files.callback(os.close, fd)

        def write_all():
            list(c.threads.map(lambda fd: (os.pwrite(fd, data, 0), os.fsync(fd)), fds, timeout=PAUSE_LIMIT_S))
        write_all()
        with excluding(c, 0), dropping(CLIENTS, f'ip saddr {c.address_of(host)} {FABRIC}'):
            write_all()


def test_the_excluded_half_returns_after_a_split(monkeypatch):
    """Each half sees half of the ranks, so neither takes itself for cut off. Only one reaches the management service."""
    def have_reported(hosts, ranks):
        logs = [(c.dir / f'engine{host}.log').read_text() for host in hosts]
        return all('could not be reported' in log and re.search(rf'rank {rank} \(incarnation \d+\) is dead', log)
                   for log in logs for rank in ranks)

    def excluded():
        consoles = ''.join(c.console(f'server{host}') for host in HOSTS)
        return tuple(sorted(map(int, re.findall(r'rank (\d) does not answer rank \d, and is excluded', consoles))))

    def members():
        return [member['state'] for member in c.dmg('-j', 'system', 'query', check=True).json['response']['members']]
    monkeypatch.setenv('CLUSTER_LOG', 'WARN')
    with System(hosts=len(HOSTS)) as c:
        c.up()
        wait_until('three hosts have the database', lambda: len(c.dmg('-j', 'system', 'leader-query').json['response']['replicas']) == 3)
        halves, joins = ((0, 1), (2, 3)), sum(c.join_nr())
        with contextlib.ExitStack() as faults:
            for own, other in halves, halves[::-1]:
                for host in own:
                    faults.enter_context(dropping(host, 'ip saddr { %s }' % ', '.join(map(c.address_of, other))))
            wait_until('a half is excluded', lambda: excluded() in halves, 120)
            kept = set(HOSTS) - set(excluded())
            wait_until('its reports have failed', lambda: have_reported(excluded(), kept), 120)
        wait_until('both have joined again', lambda: sum(c.join_nr()) == joins + 2 and members() == ['Joined'] * 4, 150)


def test_a_server_serves_its_engine_while_a_report_waits_for_the_management_service(monkeypatch):
    """A frozen server accepts connections, so the report waits for its reply. Each connection to a pool needs such an upcall."""
    def log():
        return (c.dir / 'engine1.log').read_text()
    ask_for_credentials = bytes.fromhex('0804 109203')  # module 4, method 402
    monkeypatch.setenv('CLUSTER_LOG', 'WARN')
    with cluster.Cluster(engines=3, targets=1, disk='256MiB') as c, socket.socket(socket.AF_UNIX) as upcalls:
        c.up()
        os.kill(c.procs['server0'].pid, signal.SIGSTOP)
        try:
            c.lose(2)
            wait_until('the engine has seen the death', lambda: ') is dead' in log())
            upcalls.settimeout(PAUSE_LIMIT_S)
            upcalls.connect(str(c.dir / 'socket1/daos_server.sock'))
            upcalls.sendall(struct.pack('<I', len(ask_for_credentials)) + ask_for_credentials)
            assert len(upcalls.recv(65536)) > 16
            assert 'could not be reported' not in log()
        finally:
            os.kill(c.procs['server0'].pid, signal.SIGCONT)
        wait_until('the report has ended', lambda: 'SWIM marked rank' in c.console('server1'))
        wait_until('the death is recorded', lambda: 'and is excluded' in c.console('server0'))
