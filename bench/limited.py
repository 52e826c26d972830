# SPDX-License-Identifier: BSD-2-Clause-Patent
"""A control group with little memory, below the one that this process is in."""
import contextlib
import os
import pathlib
import typing
import uuid


class Limited:
    """Needs the right to make one: OSError."""

    def __init__(self, limit_bytes: int) -> None:
        own = dict(line.split(':', 2)[1:] for line in pathlib.Path('/proc/self/cgroup').read_text().splitlines())
        self.v1 = 'memory' in own
        self.home = pathlib.Path('/sys/fs/cgroup' + ('/memory' + own['memory'] if self.v1 else own['']))
        # In version 2 a group that has processes cannot limit those below it.
        self.dir = (self.home if self.v1 else self.home.parent) / f'daos-bench-{uuid.uuid4().hex[:8]}'
        self.dir.mkdir()
        try:
            (self.dir / ('memory.limit_in_bytes' if self.v1 else 'memory.max')).write_text(str(limit_bytes))
        except OSError:
            self.dir.rmdir()
            raise

    @contextlib.contextmanager
    def inside(self) -> typing.Iterator[None]:
        """What is started meanwhile stays in it."""
        (self.dir / 'cgroup.procs').write_text(str(os.getpid()))
        try:
            yield
        finally:
            (self.home / 'cgroup.procs').write_text(str(os.getpid()))

    def __enter__(self) -> 'Limited':
        return self

    def __exit__(self, *failure: object) -> None:
        with contextlib.suppress(OSError):
            self.dir.rmdir()
