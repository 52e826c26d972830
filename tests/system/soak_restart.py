# SPDX-License-Identifier: BSD-2-Clause-Patent
"""fio, a shell and PostgreSQL work on a supervised mount while its daemon is killed and upgraded. None of them is restarted.

It needs root and the packages of `scripts/deps soak`. The name of this file keeps it out of the two tiers; `make soak` runs it."""
import contextlib, glob, os, pathlib, re, shutil, signal
import pytest
import cluster
from cluster import Cluster, wait_until
from test_mount_restart import Supervised

pytestmark = pytest.mark.skipif(cluster.kernel_version() < (6, 9), reason='the kernel cannot repeat requests')


class Program:
    """It runs in a directory of the mount. progress() is a number that grows while it works.
    check() ends it, and compares what it was told with what another mount finds in its directory."""

    def __init__(self, c, name, here):
        self.c, self.name, self.dir = c, name, here / name
        self.dir.mkdir()

    def require_running(self, name):
        assert self.c.procs[name].poll() is None, f'{name} has ended:\n{self.c.console(name)[-3000:]}'


class Fio(Program):
    """Writes blocks in random order, and verifies them as it goes. No block is written twice, so a lost write leaves a hole."""
    ERROR, READ_KIB, WRITTEN_KIB = 4, 5, 46  # fields of the terse output

    def __init__(self, c, name, here, *options):
        super().__init__(c, name, here)
        with open(self.dir / 'data', 'wb') as data:
            data.truncate(3 << 30)  # fio would replace a shorter file before it verifies
        self.job = [f'--aux-path={c.dir}', '--minimal', f'--name={name}', '--rw=randwrite', '--bs=12k', '--size=3g',
                    '--fallocate=none', '--verify=crc32c', '--verify_fatal=1']
        c.start(name, 'fio', f'--trigger-file={c.dir}/{name}.end', '--status-interval=1', *self.job, f'--filename={data.name}',
                '--verify_backlog=16', '--rate_iops=,100', *options)

    def field(self, text, index):
        lines = re.findall(r'^3;fio.*\n', text, re.M)
        return int(lines[-1].split(';')[index]) if lines else 0

    def progress(self):
        self.require_running(self.name)
        return min(self.field(self.c.console(self.name), index) for index in (self.READ_KIB, self.WRITTEN_KIB))

    def check(self, there):
        (self.c.dir / f'{self.name}.end').touch()  # a signal would make fio exit with an error
        assert self.c.procs[self.name].wait(60) == 0 and self.field(self.c.console(self.name), self.ERROR) == 0
        written = self.field(self.c.console(self.name), self.WRITTEN_KIB)
        verified = self.c.run('fio', *self.job, f'--filename={there}/data', '--verify_only', f'--io_size={written}k', check=True).out
        assert self.field(verified, self.ERROR) == 0 and self.field(verified, self.READ_KIB) == written > 0
        print(f'fio, {self.name}: {written} KiB verified')


class Shell(Program):
    """Uses only its working directory and a descriptor that it opened at the start."""
    SCRIPT = '''cd "$1"; exec 3>log; trap 'ending=1' TERM
        for ((n = 1; !ending; n++)); do
            echo $n >new; mv new last; echo $n >&3
            [ "$(cat last)" = $n ]; [ "$(ls -m)" = 'last, log' ]; [ "$(env pwd -P)" = "$1" ]
            echo $n
        done'''

    def __init__(self, c, name, here):
        super().__init__(c, name, here)
        c.start(name, 'bash', '-ec', self.SCRIPT, 'shell', self.dir)

    def progress(self):
        self.require_running(self.name)
        return self.c.console(self.name).count('\n')

    def check(self, there):
        assert self.c.stop(self.name) == 0
        rounds = self.c.console(self.name).split()
        assert rounds == [str(n + 1) for n in range(len(rounds))] == (there / 'log').read_text().split()
        assert (there / 'last').read_text().split() == rounds[-1:]
        print(f'shell: {len(rounds)} rounds')


class Postgres(Program):
    """pgbench with two connections. The server has few buffers, so that it reads and writes its tables all the time."""

    def __init__(self, c, name, here):
        super().__init__(c, name, here)
        self.bin = pathlib.Path(max(glob.glob('/usr/lib/postgresql/*/bin')))
        sockets = c.dir / 'sockets'
        sockets.mkdir()
        for path in (self.dir, sockets):
            shutil.chown(path, 'nobody')
        self.env = {'PGHOST': str(sockets), 'PGUSER': 'nobody', 'PGDATABASE': 'postgres', 'LC_ALL': 'C'}
        self.run('initdb', '--data-checksums', '--no-sync', self.dir)
        c.start(name, *self.command('postgres', '-D', self.dir, '-k', sockets, '-h', '', '-c', 'shared_buffers=1MB'), env=self.env)
        wait_until('PostgreSQL listens', lambda: self.require_running(name) or 'ready to accept connections' in c.console(name))
        self.run('pgbench', '--initialize', '--quiet')
        c.start('pgbench', *self.command('pgbench', '--client=2', '--time=86400', '--no-vacuum'), env=self.env)

    def command(self, program, *args):
        return ['setpriv', '--reuid=nobody', '--regid=nogroup', '--clear-groups', 'env', '-C', '/', self.bin / program, *args]

    def run(self, *command):
        return self.c.run(*self.command(*command), env=self.env, check=True, timeout=600).out

    def numbers(self, sql):
        return [int(word) for word in self.run('psql', '-XAtq', '-v', 'ON_ERROR_STOP=1', '-c', sql).split()]

    def progress(self):
        self.require_running('pgbench')
        return self.numbers('checkpoint; select count(*) from pgbench_history')[0]

    def check(self, there):
        assert self.c.stop('pgbench', signal.SIGALRM) == 0  # as if its time were over
        committed = int(re.search(r'actually processed: (\d+)', self.c.console('pgbench'))[1])
        assert self.numbers('select count(*) from pgbench_history') == [committed]
        sums = self.numbers('''select sum(delta) from pgbench_history; select sum(abalance) from pgbench_accounts;
                               select sum(tbalance) from pgbench_tellers; select sum(bbalance) from pgbench_branches''')
        assert sums == sums[:1] * 4
        self.run('pg_amcheck', '--install-missing', '--heapallindexed', '--table=pgbench_*')
        assert self.c.stop(self.name, signal.SIGINT) == 0
        log = self.c.console(self.name)
        assert log.count('ready to accept connections') == 1 and not re.search('WARNING|ERROR|FATAL|PANIC|could not', log), log
        self.run('pg_checksums', '--check', there)
        print(f'PostgreSQL: {committed} transactions')


def test_programs_go_on_after_crashes_and_upgrades():
    def wait_for_progress():
        for program, before in [(program, program.progress()) for program in programs]:
            wait_until(f'{program.name} goes on', lambda program=program, before=before: program.progress() > before, 120)

    def end_programs():
        for name in ('pgbench', *(program.name for program in programs)):
            c.stop(name, signal.SIGINT)

    with Cluster(disk='4GiB') as c, contextlib.ExitStack() as stack:
        c.dir.chmod(0o755)
        c.up().pool(size='3GB')
        c.cont()
        m = stack.enter_context(Supervised(c, 'supervised', '--multi-user', 'tank', 'home'))
        m.mnt.chmod(0o755)
        programs = []
        stack.callback(end_programs)
        programs.append(Postgres(c, 'postgres', m.mnt))
        programs.append(Fio(c, 'cached', m.mnt, '--fsync=8'))
        programs.append(Fio(c, 'direct', m.mnt, '--direct=1', '--ioengine=libaio', '--iodepth=4'))
        programs.append(Shell(c, 'shell', m.mnt))
        wait_for_progress()
        for restart in [m.crash, m.upgrade] * int(os.environ.get('RESTART_ROUNDS', 3)):
            restart()
            m.daemon()
            wait_for_progress()
            wait_for_progress()  # fio reports once a second, so its first step can be from before the restart
        other = c.mount('tank', 'home', '--multi-user', '--disable-caching', name='other')
        for program in reversed(programs):
            program.check(other / program.name)
