# SPDX-License-Identifier: BSD-2-Clause-Patent
"""The system of `make run ENGINES=3` survives the loss of its first server. With ENGINES=5 it gets two more, and its pool is
extended, drained and reintegrated while files are written. FILES: so many are there before; from 10,000 on it is also looked
whether targets are filled evenly."""
import concurrent.futures
import contextlib
import os
import pathlib
import re
import shutil
import signal
import subprocess

import cluster
import copier as copies
from cluster import wait_until

FILES = int(os.environ.get('FILES', '200'))
FILE_BYTES = 64 << 10


class Run:
    def __init__(self, c):
        self.c, self.state = c, c.dir / 'run'
        self.env = {'BUILD': str(cluster.build), 'DAOS_RUN_DIR': str(self.state), 'DAOS_RUN_GIB': '3', 'D_LOG_FILE': ''}

    def make(self, engines):
        return self.c.run(cluster.top / 'scripts/run', env=self.env | {'ENGINES': str(engines)}, check=True, timeout=800).out

    def dmg(self, *words):
        return self.c.run('dmg', '-o', self.state / 'dmg.yml', *words, check=True, timeout=600)

    def lose(self, i):
        server = int((self.state / f'pid/server{i}').read_text())
        children = [int(pid) for task in pathlib.Path(f'/proc/{server}/task').iterdir() for pid in (task / 'children').read_text().split()]
        for pid in server, *children:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        shutil.rmtree(self.state / f'engine{i}')

    def unevenness(self):
        """By how much the data of a target in service differs from their mean, at most."""
        infos = [t for rank in range(5) for t in self.dmg('-j', 'pool', 'query-targets', 'tank', f'--rank={rank}').json['response']['infos']]
        used = [t['space'][1]['total'] - t['space'][1]['free'] for t in infos if t['target_state'] == 'up_in']
        return max(abs(one * len(used) / sum(used) - 1) for one in used)


@contextlib.contextmanager
def three_engines():
    with cluster.Cluster() as c:  # for its directory
        run = Run(c)
        run.state.mkdir()
        (run.state / 'random.1g').write_bytes(b'a few bytes')  # little to copy; test_user.py has it copy everything
        c.run('mount', '--bind', cluster.top / 'include', '/usr/include', check=True)
        try:
            assert 'identical' in run.make(3)
            (run.state / 'mnt/files').mkdir()
            yield run, run.state / 'mnt/files'
        finally:
            c.run(cluster.top / 'scripts/stop', env=run.env, check=True)
            c.run('umount', '/usr/include')


def goes_on(copier):
    n = len(copier.synced)
    wait_until('more files', lambda: len(copier.synced) > n + 10 or copier.error, 120)
    assert not copier.error, f'the program saw {copier.error}'


def test_a_stop_spares_a_program_that_has_got_a_recorded_pid():
    with cluster.Cluster() as c, subprocess.Popen(['cat'], stdin=subprocess.PIPE) as stranger:
        run = Run(c)
        (run.state / 'pid').mkdir(parents=True)
        (run.state / 'pid/server0').write_text(f'{stranger.pid}\n')
        c.run(cluster.top / 'scripts/stop', env=run.env, check=True)
        assert stranger.poll() is None


def test_the_first_server_may_be_lost():
    with three_engines() as (run, root):
        copier = copies.Copier(run.c, root, 1)
        goes_on(copier)
        run.lose(0)
        goes_on(copier)
        copier.stop()
        copies.check(root, copier)
        run.c.run('diff', '-r', '/usr/include', run.state / 'mnt/demo/include', check=True)
        assert 'degraded' in run.dmg('pool', 'query', 'tank').out
        print(f'{len(copier.synced)} files, a pause of {copier.pause_s} s', flush=True)


def test_two_engines_are_added_under_load():
    with three_engines() as (run, root), concurrent.futures.ThreadPoolExecutor(8) as threads:
        old = [root.parent / f'old{i}' for i in range(FILES)]
        list(threads.map(lambda i: old[i].write_bytes(copies.content(i, FILE_BYTES)), range(FILES)))
        copier = copies.Copier(run.c, root, 1)
        assert '5 engine(s) have joined, 3 before' in run.make(5)
        for config in ((run.state / f'server{i}.yml').read_text() for i in range(5)):
            assert all(line in config for line in ('fabric_security: signed', 'fabric_iface: lo', 'class: file')), config
            assert all(path.startswith(str(run.state)) for path in re.findall(r'/\S+', config)), config
        for name, ranks in ('extend', '3,4'), ('drain', '1'), ('reintegrate', '1'):
            run.dmg('pool', name, 'tank', f'--ranks={ranks}', '--wait')
            goes_on(copier)
            if FILES >= 10000:
                wait_until('what has moved away is freed', lambda: run.unevenness() <= 0.1, 120)
                print(f'{name}: within {100 * run.unevenness():.1f} % of even', flush=True)
        copier.stop()
        assert not copier.error, f'the program saw {copier.error}'
        copies.check(root, copier)
        assert all(threads.map(lambda i: old[i].read_bytes() == copies.content(i, FILE_BYTES), range(FILES)))
