#!/usr/bin/env python3
# SPDX-License-Identifier: BSD-2-Clause-Patent
"""The access patterns of the IO500 list through libdfs and through a mount, beside the local disk and CephFS.
docs/reference/performance.md describes the phases and the variables."""
import contextlib
import functools
import itertools
import os
import pathlib
import shutil
import statistics
import sys
import time
from collections.abc import Callable, Iterator

from measure import ROUNDS, record
import cluster
from builds import BuildSystem, selected_builds
from others import CephFS

Rates = dict[str, float]
Place = list[str | pathlib.Path]  # the last arguments of io500_bench
Attach = Callable[[], contextlib.AbstractContextManager[Place]]


def setting(name: str, default: int, least: int = 1) -> int:
    text = os.environ.get(name, str(default))
    if not text.isdecimal() or int(text) < least:
        sys.exit(f'bench_io500.py: {name} must be a whole number of at least {least}, but is "{text}".')
    return int(text)


PROCESSES = setting('IO500_PROCESSES', 4)
MIB, RECORDS, FILES = setting('IO500_MIB', 128), setting('IO500_RECORDS', 1000), setting('IO500_FILES', 2000)
COLD = setting('IO500_COLD', 1, least=0)
PHASES = {'ior_easy_write': MIB, 'mdtest_easy_write': FILES, 'ior_hard_write': RECORDS, 'mdtest_hard_write': FILES, 'find': FILES,
          'ior_easy_read': MIB, 'mdtest_easy_stat': FILES, 'ior_hard_read': RECORDS, 'mdtest_hard_stat': FILES,
          'mdtest_easy_delete': FILES, 'mdtest_hard_read': FILES, 'mdtest_hard_delete': FILES}
INTERFACES, REFERENCES = ('dfs', 'mount'), ('local', 'cephfs')
PROGRAM = cluster.build / 'bench/io500_bench'
DROP_CACHES = pathlib.Path('/proc/sys/vm/drop_caches')
URING = os.environ.get('FUSE_URING', 'Y') if os.access(cluster.URING_SWITCH, os.W_OK) else None


def run_phases(system: BuildSystem, attach: Attach) -> Rates:
    """Each phase gets a new mount, so that no client has cached the data of an earlier phase."""
    rates, env = {}, system.library_env(PROGRAM)
    for phase, number in {'prepare': 1, **PHASES}.items():
        if COLD:
            DROP_CACHES.write_text('3')
        with attach() as place:
            done = system.run(PROGRAM, phase, PROCESSES, number, *place, env=env, check=True, timeout=3600)
        rates[phase] = float(done.out)
    return rates


@contextlib.contextmanager
def container_named(system: cluster.BareCluster) -> Iterator[Place]:
    yield ['tank', 'home']


@contextlib.contextmanager
def dfuse_mounted(system: cluster.BareCluster) -> Iterator[Place]:
    mnt = system.mount(io_uring=URING)
    yield [mnt]
    system.umount(mnt)
    system.wait_closed('tank', 'home')


@contextlib.contextmanager
def cephfs_mounted(system: cluster.BareCluster, ceph: CephFS) -> Iterator[Place]:
    mnt = system.dir / 'other'
    mnt.mkdir(exist_ok=True)
    ceph.mount(mnt)
    try:
        (mnt / 'io500').mkdir(exist_ok=True)
        yield [mnt / 'io500']
    finally:
        system.run('umount', mnt, check=True)


@contextlib.contextmanager
def local_folder(system: cluster.BareCluster) -> Iterator[Place]:
    (system.dir / 'local').mkdir(exist_ok=True)
    yield [system.dir / 'local']


def round_in_container(system: BuildSystem, attach: Attach) -> Rates:
    system.cont('tank', 'home')
    rates = run_phases(system, attach)
    system.daos('container', 'destroy', 'tank', 'home', check=True)
    return rates


def round_in_folder(system: BuildSystem, attach: Attach) -> Rates:
    rates = run_phases(system, attach)
    with attach() as [folder]:
        shutil.rmtree(folder)
    return rates


def selected_systems() -> list[str]:
    known = [*INTERFACES, *REFERENCES]
    asked = os.environ.get('IO500_SYSTEMS', '')
    names = asked.split(',') if asked else known
    if not set(names) <= set(known):
        sys.exit(f'bench_io500.py: IO500_SYSTEMS must list some of {",".join(known)}, but is "{asked}".')
    if 'cephfs' in names and not all(shutil.which(f'ceph-{part}') for part in ('mon', 'mgr', 'osd', 'mds', 'fuse')):
        print('  CephFS is left out, because it is not installed. `scripts/deps bench` installs it.')
        return [name for name in names if name != 'cephfs']
    return names


def start_systems(stack: contextlib.ExitStack, names: list[str]) -> dict[str, Callable[[], Rates]]:
    """Returns a function for each system, which runs one round on it."""
    pool_gib = 1 + 4 * PROCESSES * ((MIB << 20) + RECORDS * 47008 + FILES * 16384) // (1 << 30)
    systems = [stack.enter_context(BuildSystem(label, build, disk=f'{pool_gib + 1}GiB'))
               for label, build in selected_builds('bin/dfuse').items()]
    runners: dict[str, Callable[[], Rates]] = {}
    for system in systems:
        system.up()
        system.pool('tank', f'{pool_gib}GB', '--tier-ratio', '30')
    for name, attach in zip(INTERFACES, (container_named, dfuse_mounted)):
        for system in systems if name in names else ():
            runners[system.label + name] = functools.partial(round_in_container, system, functools.partial(attach, system))
    host = systems[0]
    if 'local' in names:
        runners['local'] = lambda: round_in_folder(host, lambda: local_folder(host))
    if 'cephfs' in names:
        print(f'  settings of CephFS: {CephFS.SETTINGS}')
        ceph = stack.enter_context(CephFS(host.dir / 'cephfs'))
        runners['cephfs'] = lambda: round_in_folder(host, lambda: cephfs_mounted(host, ceph))
    return runners


def run_rounds(runners: dict[str, Callable[[], Rates]]) -> dict[str, list[Rates]]:
    """Runs all systems in turn in each round, because the speed of the machine drifts."""
    results: dict[str, list[Rates]] = {name: [] for name in runners}
    for number in range(1, ROUNDS + 1):
        for name, runner in runners.items():
            begin = time.monotonic()
            results[name].append(runner())
            print(f'  round {number} of {name}: {time.monotonic() - begin:.0f} s', flush=True)
    return results


def unit_of(phase: str) -> str:
    return 'MiB/s' if phase.startswith('ior') else '1/s'


def report(results: dict[str, list[Rates]], out: str) -> None:
    """Prints the medians of all systems side by side, and records their ratios."""
    rates = {(name, phase): [one[phase] for one in rounds] for name, rounds in results.items() for phase in PHASES}
    print(f'{"phase":19}{"unit":6}' + ''.join(f'{name:>13}' for name in results))
    for phase in PHASES:
        print(f'{phase:19}{unit_of(phase):6}' + ''.join(f'{statistics.median(rates[name, phase]):13,.0f}' for name in results))
    for reference, name, phase in itertools.product(results, results, PHASES):
        if reference in REFERENCES and name not in REFERENCES:
            record(out, f'io500.{name}.{reference}.{phase}', unit_of(phase), rates[name, phase], rates[reference, phase],
                   '>=3' if reference == 'cephfs' else '')


def main() -> None:
    if COLD and not os.access(DROP_CACHES, os.W_OK):
        sys.exit("bench_io500.py: dropping the kernel's caches needs root. IO500_COLD=0 runs with warm caches.")
    cluster.isolate()
    with contextlib.ExitStack() as stack:
        report(run_rounds(start_systems(stack, selected_systems())), sys.argv[1])


main()
