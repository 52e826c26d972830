# SPDX-License-Identifier: BSD-2-Clause-Patent
"""A host whose clock is days ahead, and the history of a container."""
import pathlib
import pytest
from cluster import Cluster, expect_right, wait_until
from test_history import synced_second, utc

AHEAD_S = 3 * 86400


class Clocked(Cluster):
    """The clock of the last host is ahead while the file `ahead` exists."""
    def up(self):
        self.ahead = self.dir / 'ahead'
        self.run('cc', '-shared', '-fPIC', '-o', self.dir / 'clock.so', pathlib.Path(__file__).with_name('wrong_clock.c'), check=True)
        return super().up()

    def start(self, name, *cmd, env=None):
        if name == f'server{self.engines - 1}':
            env = {**env, 'LD_PRELOAD': str(self.dir / 'clock.so'), 'WRONG_CLOCK': str(self.ahead), 'WRONG_CLOCK_S': str(AHEAD_S)}
        return super().start(name, *cmd, env=env)

    def record_moment(self):
        """Returns the time of a moment in which `report` is good. It is overwritten afterwards."""
        self.up().pool('tank', '200MB')
        self.cont('tank', 'home', '--properties=history:1h,history_lock:on')
        mnt = self.mount()
        (mnt / 'report').write_text('good')
        moment = utc(synced_second(mnt))
        (mnt / 'report').write_text('a mistake')
        self.umount(mnt)
        return moment

    def boot_ahead(self):
        last = self.engines - 1
        self.stop(f'server{last}')
        self.ahead.touch()
        self.start_server(last)
        wait_until('the host has joined again', lambda: self.join_nr()[last] == 2)
        wait_until('the pool serves', lambda: self.daos('cont', 'list', 'tank').rc == 0)

    def report_at(self, moment):
        """Setting a property of the history makes the service give up all that has expired."""
        self.daos('cont', 'set-prop', 'tank', 'home', 'history:2h', check=True)
        path = self.mount(name='past') / f'.snapshots/@{moment}/report'
        return path.read_text() if path.exists() else None


def test_a_clock_that_jumps_expires_nothing():
    with Clocked(engines=1) as c:
        moment = c.record_moment()
        c.ahead.touch()
        assert c.report_at(moment) == 'good'


def test_one_host_that_boots_with_a_fast_clock_expires_nothing():
    with Clocked(engines=2) as c:
        moment = c.record_moment()
        c.boot_ahead()
        wait_until('both ranks serve', lambda: c.dmg('-j', 'pool', 'query', 'tank', check=True).json['response']['state'] == 'Ready')
        assert c.report_at(moment) == 'good'


@pytest.mark.known_defect('lone-fast-clock')
def test_the_only_host_boots_with_a_fast_clock():
    with Clocked(engines=1) as c:
        moment = c.record_moment()
        c.boot_ahead()
        expect_right(c.report_at(moment) == 'good', 'a locked history of an hour has lost the moment of some seconds ago')
