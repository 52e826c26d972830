# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Wrong wall clocks for single processes of a test. The machine's clock is never set."""
import os, pathlib, sys

DAY = 86400


class WrongClocks:
    """A base class in front of a Cluster. A process has a clock of its own if set_clock() has named it before its start."""

    def set_clock(self, name, ahead_s):
        if not (self.dir / 'clock.so').exists():
            self.run('cc', '-shared', '-fPIC', '-o', self.dir / 'clock.so', pathlib.Path(__file__).with_suffix('.c'), check=True)
        with open(os.open(self.dir / f'{name}.clock', os.O_WRONLY | os.O_CREAT, 0o644), 'wb') as file:
            file.write(round(ahead_s * 10**9).to_bytes(8, sys.byteorder, signed=True))

    def clock_env(self, name):
        return {'LD_PRELOAD': str(self.dir / 'clock.so'), 'WRONG_CLOCK': str(self.dir / f'{name}.clock')}

    def start(self, name, *cmd, env=None):
        if (self.dir / f'{name}.clock').exists():
            env = {**(env or {}), **self.clock_env(name)}
        return super().start(name, *cmd, env=env)
