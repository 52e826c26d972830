#!/usr/bin/env python3
# SPDX-License-Identifier: BSD-2-Clause-Patent
"""CPU time of an engine for 100,000 updates that are stored once, against that of an earlier release; BEFORE names its build
directory. The same program is the client of both, each time with the libdaos of that release. docs/reference/performance.md"""
import os
import pathlib
import sys

from measure import compare
import cluster

NUMBER = 100_000
SIZES = {'64': 64, '4k': 4096}
IN_FLIGHT = (1, 16)


def cpu_s(pid: int) -> float:
    """Of all its threads, in the kernel too."""
    fields = pathlib.Path(f'/proc/{pid}/stat').read_text().rsplit(')', 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf('SC_CLK_TCK')


def updates_s(build: pathlib.Path, size: int, in_flight: int) -> float:
    library = next(build.glob('src/*/libdaos.so.2'))
    with cluster.BareCluster(targets=1, disk='2GiB') as system:
        system.env['PATH'] = f'{build}/bin:{os.environ["PATH"]}'
        system.up()
        system.pool('tank', '1500MB', '--tier-ratio', '20')
        system.daos('container', 'create', 'tank', 'bench', check=True)
        engine = system.engine_pid()
        before = cpu_s(engine)
        system.run(cluster.build / 'bench/kvput_bench', 'tank', 'bench', NUMBER, in_flight, size, check=True, timeout=600,
                   env={'LD_LIBRARY_PATH': str(library.parent)})
        return cpu_s(engine) - before


def measure(build: pathlib.Path) -> dict[str, float]:
    return {f'update{label}.{nr}': updates_s(build, size, nr) for label, size in SIZES.items() for nr in IN_FLIGHT}


def main() -> None:
    if not os.path.isdir(os.environ.get('BEFORE', '')):
        print('cpu: left out, BEFORE names no build directory of an earlier release')
        return
    earlier = pathlib.Path(os.environ['BEFORE']).resolve()
    cluster.isolate()
    goals = {f'update{label}.{nr}': '<=1' for label in SIZES for nr in IN_FLIGHT}
    compare(sys.argv[1], 'cpu', lambda name: 's', lambda n: measure(cluster.build), lambda n: measure(earlier), goals)


main()
