# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Runs the systems of two builds side by side: this build, and the one whose directory BEFORE names."""
import os
import pathlib
import re
import sys
from typing import Any

import measure  # noqa: F401 (it makes `cluster` importable)
import cluster

PORT_SHIFT = 50  # the ports of a system's engines are 100 apart


def shifted_port(found: re.Match[str]) -> str:
    return found[1] + str(int(found[2]) + PORT_SHIFT)


class BuildSystem(cluster.BareCluster):
    """A system that uses the programs and libraries of one build."""

    def __init__(self, label: str, build: pathlib.Path, **options: Any) -> None:
        self.label, self.build = label, build
        super().__init__(**options)
        self.env['PATH'] = f'{build}/bin:{os.environ["PATH"]}'

    def configure(self) -> None:
        super().configure()
        for path in self.dir.glob('*.yml') if self.label else ():
            text: str = path.read_text()
            path.write_text(re.sub(r'(localhost:|port: )(\d+)', shifted_port, text))

    def library_env(self, program: pathlib.Path) -> dict[str, str]:
        """Returns the variables with which @program loads the libdaos of this system's build."""
        folder = next(self.build.glob('src/*/libdaos.so')).resolve().parent
        env = {'LD_LIBRARY_PATH': str(folder)}
        if f'{folder}/libdaos.so' not in self.run('ldd', program, env=env, check=True).out:
            sys.exit(f'{program} does not load the libdaos in {folder}.')
        return env


def selected_builds(*programs: str) -> dict[str, pathlib.Path]:
    """Maps a label to each build directory. The label is a part of the names of rows, and is empty for this build."""
    builds = {'': cluster.build}
    if os.environ.get('BEFORE'):
        builds['before.'] = pathlib.Path(os.environ['BEFORE']).resolve()
        for program in ('bin/daos_engine', *programs):
            if not (builds['before.'] / program).exists():
                sys.exit(f'BEFORE must name a complete build directory, but {builds["before."] / program} does not exist.')
    return builds
