# SPDX-License-Identifier: BSD-2-Clause-Patent
"""After two accidents, an administrator does only what `dmg status` prints. Once it says healthy, the loss of any host is harmless.
PAIRS is the number of random pairs, and SEED that of the first."""
import contextlib, filecmp, os, random, re, shutil, signal
import pytest
from cluster import bytes_of, wait_until
from installed import Installed

SEED, PAIRS = int(os.environ.get('SEED', 1)), int(os.environ.get('PAIRS', 1))


class Site(Installed):
    """Pool tank is on the hosts 0 to 2, and holds files. Spare hosts join when the advice asks for one."""

    def __init__(self, spares=2):
        super().__init__(spares=spares, disk='400MiB', targets=1)
        self.env['DAOS_REBUILD_AFTER'] = '5'
        self.lost, self.folders = set(), []

    def open(self):
        self.up()
        self.pool('tank', '500MB')
        self.cont()
        self.write('before')
        wait_until('health', lambda: self.report()['verdict'] == 'healthy')

    def report(self):
        return self.dmg('-j', 'status').json['response']

    def write(self, folder):
        (self.dir / folder).mkdir()
        for n in range(8):
            (self.dir / folder / str(n)).write_bytes(os.urandom(n * 200_000))
        self.daos('fs', 'copy', '--src', self.dir / folder, '--dst', 'daos://tank/home/', check=True)
        self.folders.append(folder)

    def verify(self):
        for folder in self.folders:
            back, names = self.dir / 'back', os.listdir(self.dir / folder)
            back.mkdir()
            self.daos('fs', 'copy', '--src', f'daos://tank/home/{folder}', '--dst', back, check=True)
            assert filecmp.cmpfiles(self.dir / folder, back / folder, names, shallow=False)[0] == names
            shutil.rmtree(back)

    def running(self):
        return [i for i in range(self.nr) if f'server{i}' in self.procs]

    def power_off(self, i):
        engine = self.engine_pid(i)
        self.stop(f'server{i}', signal.SIGKILL)
        if engine:
            with contextlib.suppress(ProcessLookupError):
                os.kill(engine, signal.SIGKILL)

    def attempt(self, command):
        """The product may refuse a mistake, or advice that the previous command has outdated."""
        result = self.dmg(*command.split())
        print(f'dmg {command}: {result.rc} {result.err.strip()}', flush=True)
        return result

    def blank_disk(self):
        path = self.dir / 'blank'
        path.touch()
        os.truncate(path, bytes_of(self.disk))
        return str(path)

    def follow(self, problem):
        """The administrator knows only which hosts are lost permanently. She takes the first remedy that works."""
        host = int(problem['subject'][-1]) if problem['id'] == 'host_down' else None
        if host is not None and host not in self.lost:
            if host not in self.running():
                assert any('systemctl restart daos_server' in text for text in problem['advice'])
                self.start_server(host)
            return
        if problem['id'] == 'rank_removed':
            lose_host(self, int(problem['subject'][-1]))
        for text in problem['advice']:
            if 'NEW_RANKS' in text and self.engines < self.nr:
                self.join(self.engines)
                return
            commands = re.findall(r'`dmg ([^`]*)`', text.replace('NEW_DISK', self.blank_disk()))
            commands = [command for command in commands if not re.search(r'\b[A-Z_]+\b| query', command)]
            if commands and all(self.attempt(command).rc == 0 for command in commands):
                return

    def recover(self):
        def is_healthy():
            problems = self.report()['problems']
            print([problem['summary'] for problem in problems], flush=True)
            for problem in problems:
                self.follow(problem)
            return not problems
        wait_until('the advice leads to health', is_healthy, 240)


def lose_host(c, i):
    c.power_off(i)
    c.lost.add(i)


def mark_disk_faulty(c, i):
    listed = c.dmg('-l', c.address_of(i), 'storage', 'query', 'list-devices').out
    for uuid in re.findall(r'[0-9a-f-]{36}', listed)[:1]:
        c.attempt(f'-l {c.address_of(i)} storage set nvme-faulty --force --uuid {uuid}')


def mistake(command):
    return lambda c, i: c.attempt(command.format(rank=i, host=c.address_of(i)))


# A pool with rd_fac:1 promises nothing after two of these, so a pair has at most one.
LOSSES = {'lost host': lose_host, 'faulty disk': mark_disk_faulty}
MISHAPS = {'power cut': Site.power_off} | {command: mistake(command) for command in (
    'system stop --ranks {rank}', 'system stop --ranks {rank} --force', 'system stop', 'system exclude --ranks {rank} --force',
    'system drain --ranks {rank}', 'system remove --ranks {rank}', 'pool exclude tank --ranks {rank}', 'pool rebuild stop tank')}


@pytest.mark.parametrize('seed', range(SEED, SEED + PAIRS))
def test_a_pair_of_accidents(seed):
    rng, accidents = random.Random(seed), LOSSES | MISHAPS
    with Site() as c:
        c.open()
        for name in rng.choice([*LOSSES, *accidents]), rng.choice(list(MISHAPS)):
            host = rng.choice(c.running())
            print(f'host{host}: {name}', flush=True)
            accidents[name](c, host)
        c.recover()
        members = c.dmg('-j', 'system', 'query', check=True).json['response']['members']
        c.power_off(rng.choice([i for i in c.running() if any(m['addr'].startswith(f'{c.address_of(i)}:') for m in members)]))
        c.write('after')
        c.verify()


def test_the_guard_and_the_figure():
    with Site(spares=0) as c:
        c.open()
        assert '1 failed host' in c.dmg('status', check=True).out
        assert 'last copy' in c.attempt('system stop --ranks 1,2').err
        c.dmg('system', 'stop', '--ranks=1', check=True)
        for command in 'system stop --ranks 2', 'system stop --ranks 0,2':
            assert 'last copy' in c.attempt(command).err
        wait_until('the exclusion', lambda: 'Disabled ranks' in c.dmg('pool', 'query', 'tank').out)
        for command in 'system drain --ranks 2', 'system remove --ranks 2':
            assert c.attempt(command).rc == 1
        assert c.report()['pools'][0]['survives'] == 0
        c.verify()
        c.dmg('system', 'stop', '--ranks=2', '--force', check=True)
        c.dmg('system', 'stop', check=True)
        c.recover()


def test_a_removal_does_not_wait_for_a_stopped_rebuild():
    with Site(spares=0) as c:
        c.open()
        c.dmg('pool', 'rebuild', 'stop', 'tank', check=True)
        assert 'dmg pool rebuild start tank' in c.attempt('system remove --ranks 2').err


def test_a_host_with_too_few_targets_is_named():
    with Installed(hosts=1, spares=1, disk='400MiB') as c:
        c.up()
        c.pool('tank', '200MB')
        c.targets = 1
        c.join(1)
        assert 'needs 2 targets on each rank, but rank 1 has 1' in c.dmg('pool', 'extend', 'tank', '--ranks=1').err
        c.dmg('status', check=True)  # the pool was created without redundancy
        c.stop('server1')
        c.server_yml(1).write_text(c.server_yml(1).read_text().replace('targets: 1', 'targets: 2'))
        c.start_again(1)
        c.dmg('pool', 'extend', 'tank', '--ranks=1', check=True)
