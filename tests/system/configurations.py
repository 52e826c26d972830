# SPDX-License-Identifier: BSD-2-Clause-Patent
"""The default system of the tests, and its named configurations. CONFIGURATION=NAME runs the same tests under another one.

A test that uses System() must hold for any number of hosts. docs/internals/testing.md describes the configurations."""
import ctypes, itertools, math, os, pathlib, random, shutil, subprocess
import pytest
import cluster
from cluster import bytes_of
from installed import Installed

SERVICE_MIB = 128  # any disk may get a replica of the pool service


class ThreeHosts(Installed):
    """Sizes of disks and pools count one copy of the data, in the whole system. So a test has the same room in each configuration."""
    HOSTS, DISKS, COPIES = 3, 1, 2

    def __init__(self, disk='1GiB'):
        mib = math.ceil(bytes_of(disk) * self.COPIES / (self.HOSTS * self.DISKS) / 2**20) + SERVICE_MIB
        super().__init__(hosts=self.HOSTS, disks=self.DISKS, disk=f'{mib}MiB')

    def pool(self, label='tank', size='700MB', *more, may_be_aged=True):
        """Mounts take write leases only if each target has 16 MiB of free metadata space. Pools of users have that, and so must these."""
        ratio = () if '--tier-ratio' in more else ('--tier-ratio', 10)
        return super().pool(label, bytes_of(size) * self.COPIES, *ratio, *more)

    def cont(self, pool='tank', label='home', *more, may_be_aged=True):
        """A test passes may_be_aged=False if its subject is an empty pool, or a container without quotas, snapshots or a history."""
        return super().cont(pool, label, *more)


class OneHost(ThreeHosts):
    """The server is in the network namespace of its clients, so they reach its engine through shared memory."""
    HOSTS, COPIES = 1, 1

    def address_of(self, i):
        return '10.0.0.100'

    def on_host(self, i):
        return self.with_folders_of(f'host{i}')


class FiveHosts(ThreeHosts):
    """From five hosts on, file systems use erasure coding by default. Each of the ten targets keeps reserves, hence the third copy."""
    HOSTS, DISKS, COPIES = 5, 2, 3


class Aged(ThreeHosts):
    """Pools are 70 % full, with scattered free space. Containers have an old snapshot, a history and a quota."""
    COPIES = 4
    FULL = 0.7

    def pool(self, label='tank', *more, may_be_aged=True, **options):
        pool = super().pool(label, *more, **options)
        if not may_be_aged:
            return pool
        Installed.cont(self, label, 'Old_files')  # this label is not the name of a bucket, so S3 does not list it
        mnt = self.mount(label, 'Old_files', name='old-files')
        dice = random.Random(1)
        for nr in itertools.takewhile(lambda _: self.share_used(label) < self.FULL, itertools.count()):
            files = [mnt / f'{nr}.{i}' for i in range(32)]
            for file in files:
                file.write_bytes(dice.randbytes(64) * dice.choice((2, 100, 5000, 40000)))
            cluster.store(mnt)
            for file in files[::8]:
                file.unlink()
        self.umount(mnt)
        self.age(label, 'Old_files')
        return pool

    def share_used(self, label):
        data = self.dmg('-j', 'pool', 'query', label, check=True).json['response']['tier_stats'][1]
        return 1 - data['free'] / data['total']

    def cont(self, pool='tank', label='home', *more, may_be_aged=True):
        cont = super().cont(pool, label, *more)
        if may_be_aged:
            self.age(pool, label, has_files='--type' not in more)
        return cont

    def age(self, pool, label, has_files=True):
        """A quota counts holes, and tests have sparse files of terabytes."""
        if has_files:
            self.daos('filesystem', 'set-quota', pool, label, '--bytes', '1PB', check=True)
        self.daos('container', 'create-snap', pool, label, '--snap', 'long-ago', check=True)
        self.daos('container', 'set-prop', pool, label, 'history:1d', check=True)


class Pod(ThreeHosts):
    """dfuse has its own PID and mount namespaces, as in a CSI driver. It cannot see the programs that use its mounts."""

    def configure(self):
        super().configure()
        self.run('mount', '--bind', '--make-shared', self.dir, self.dir, check=True)
        pod = self.keep_namespaces('pod', '--pid', '--kill-child', '--mount-proc', '--propagation=unchanged', 'sh', '-c', 'echo booted; cat; :')
        self.pids = f'/proc/{pod}/ns/pid_for_children'
        self.replace_program('dfuse', f'exec nsenter ${{IN_POD:+--no-fork}} --pid={self.pids} --mount=/proc/{pod}/ns/mnt '
                                      f'env -C "$PWD" "{cluster.bindir}/dfuse" "$@"')

    def start(self, name, *cmd, env=None):
        """nsenter would fork, and the test's signals would not reach dfuse."""
        if cmd[0] != 'dfuse':
            return super().start(name, *cmd, env=env)
        with open('/proc/self/ns/pid') as own, open(self.pids) as pods:
            assert ctypes.CDLL(None).setns(pods.fileno(), 0) == 0
            try:
                return super().start(name, *cmd, env={**(env or {}), 'IN_POD': '1'})
            finally:
                assert ctypes.CDLL(None).setns(own.fileno(), 0) == 0

    def remove_files(self):
        subprocess.run(['umount', '--lazy', self.dir], check=True)
        super().remove_files()


class Sanitized(ThreeHosts):
    """The daemons come from the build with a sanitizer that scripts/check makes. Any report fails the test that ends the system."""
    BUILD = ''

    def configure(self):
        super().configure()
        for name in 'daos_server', 'daos_s3', 'dfuse':
            program = pathlib.Path(f'{cluster.build}-{self.BUILD}/bin/{name}')
            assert program.exists(), f'{program} is missing: run CHECK={self.BUILD} make check'
            (self.dir / 'bin' / name).symlink_to(program)
        log = f'log_path={self.dir}/report'
        self.env |= {'ASAN_OPTIONS': f'{log}:detect_stack_use_after_return=0',
                     'TSAN_OPTIONS': f'{log}:suppressions={cluster.top}/tests/system/tsan.supp',
                     'UBSAN_OPTIONS': f'{log}:print_stacktrace=1:suppressions={cluster.top}/tests/unit/ubsan.supp'}

    def down(self):
        super().down()
        reports = [report.read_text(errors='replace')[:6000] for report in self.dir.glob('report.*')]
        assert not reports, '\n'.join(reports)


class UnderASan(Sanitized):
    BUILD = 'asan'


class UnderTSan(Sanitized):
    """The engines are those of the ordinary build. A server takes the engine that lies beside its own file."""
    BUILD = 'tsan'

    def configure(self):
        super().configure()
        server = self.dir / 'bin/daos_server'
        shutil.copy(server, server.with_suffix('.copy')).rename(server)
        server.with_name('daos_engine').symlink_to(cluster.bindir / 'daos_engine')


CONFIGURATIONS = {'three-hosts': ThreeHosts, 'one-host': OneHost, 'five-hosts': FiveHosts, 'aged': Aged, 'pod': Pod, 'asan': UnderASan,
                  'tsan': UnderTSan}
NAME = os.environ.get('CONFIGURATION') or 'three-hosts'
if NAME not in CONFIGURATIONS:
    raise ValueError(f'CONFIGURATION names no configuration "{NAME}"; there are {", ".join(CONFIGURATIONS)}')
System = CONFIGURATIONS[NAME]
kills_a_waiting_program = pytest.mark.skipif(NAME == 'pod', reason='the known defect unseen-writer-waits')
