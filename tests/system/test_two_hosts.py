# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Mounts on two hosts append, lock, create and rename in one container, and are killed in turn while they have leases. ROUNDS, SEED."""
import os, random, sys
import sharer
from cluster import wait_until
from hosts import Hosts


class Life:
    """A mount on a host, and its program."""

    def __init__(self, c, host, nr):
        self.c, self.host, self.mnt, self.journal = c, host, c.dir / f'mnt{nr}', c.dir / f'journal{nr}'
        self.mnt.mkdir()
        self.journal.touch()
        c.start(f'dfuse{host}', 'nsenter', f'--net=/run/netns/host{host}', 'dfuse', '-f', '--lock-timeout=6', self.mnt, 'tank', 'home')
        wait_until('it is mounted', self.mnt.is_mount)
        c.mounts.append(self.mnt)
        self.program = c.start(f'program{host}', sys.executable, sharer.__file__, self.mnt, host, nr, self.journal)

    def go_on(self, step_nr):
        goal = self.journal.read_text().count('step') + step_nr
        wait_until('the program goes on', lambda: self.program.poll() is not None or self.journal.read_text().count('step') >= goal, 120)
        assert self.program.poll() is None, self.c.console(f'program{self.host}')

    def kill(self):
        self.c.procs[f'dfuse{self.host}'].kill()
        self.c.run('umount', '--force', '--lazy', '--no-canonicalize', self.mnt)  # dfuse(8): it may be waiting for itself
        self.c.mounts.remove(self.mnt)
        self.c.stop(f'dfuse{self.host}')
        assert self.program.wait(60) != 0

    def end(self):
        assert self.c.stop(f'program{self.host}') == 0, self.c.console(f'program{self.host}')


def test_what_mounts_share_stays_whole_when_they_are_killed():
    seed = int(os.environ.get('SEED', '1'))
    rng = random.Random(seed)
    with Hosts(replicas=1, nr=2) as c:
        c.up()
        c.pool('tank', '1400MB', '--tier-ratio', '30')
        c.cont()
        judge = c.mount('tank', 'home', '--disable-caching')
        sharer.prepare(judge)
        lives = [Life(c, host, 1000 * seed + host) for host in range(2)]
        for nr in range(2, 2 + int(os.environ.get('ROUNDS', '2'))):
            for life in lives:
                life.go_on(rng.randrange(30, 100))
            host = nr % 2
            lives[host].kill()
            lives[host] = Life(c, host, 1000 * seed + nr)
        for life in lives:
            life.go_on(30)
            life.end()
        sharer.check(judge, c.dir.glob('journal*'))
