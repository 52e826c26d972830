#!/usr/bin/env python3
# SPDX-License-Identifier: BSD-2-Clause-Patent
"""The access patterns of the IO500 list through libdfs and through a mount, beside the local disk and CephFS.
docs/reference/performance.md describes the phases and the variables."""
import contextlib
import functools
import os
import pathlib
import shutil
import sys
from collections.abc import Callable, Iterator

from measure import ROUNDS, record
import cluster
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
DROP_CACHES = pathlib.Path('/proc/sys/vm/drop_caches')
URING = os.environ.get('FUSE_URING', 'Y') if os.access(cluster.URING_SWITCH, os.W_OK) else None


def run_phases(system: cluster.Cluster, attach: Attach) -> Rates:
    """Each phase gets a new mount, so that no client has cached the data of an earlier phase."""
    rates = {}
    for phase, number in {'prepare': 1, **PHASES}.items():
        if COLD:
            DROP_CACHES.write_text('3')
        with attach() as place:
            done = system.run(cluster.build / 'bench/io500_bench', phase, PROCESSES, number, *place, check=True, timeout=3600)
        rates[phase] = float(done.out)
    return rates


@contextlib.contextmanager
def dfuse_mounted(system: cluster.Cluster) -> Iterator[Place]:
    mnt = system.mount(io_uring=URING)
    yield [mnt]
    system.umount(mnt)
    system.wait_closed('tank', 'home')


@contextlib.contextmanager
def cephfs_mounted(system: cluster.Cluster, ceph: CephFS) -> Iterator[Place]:
    mnt = system.dir / 'other'
    mnt.mkdir(exist_ok=True)
    ceph.mount(mnt)
    try:
        (mnt / 'io500').mkdir(exist_ok=True)
        yield [mnt / 'io500']
    finally:
        system.run('umount', mnt, check=True)


@contextlib.contextmanager
def local_folder(system: cluster.Cluster) -> Iterator[Place]:
    (system.dir / 'local').mkdir(exist_ok=True)
    yield [system.dir / 'local']


def round_in_container(system: cluster.Cluster, attach: Attach) -> Rates:
    system.cont('tank', 'home')
    rates = run_phases(system, attach)
    system.daos('container', 'destroy', 'tank', 'home', check=True)
    return rates


def round_in_folder(system: cluster.Cluster, attach: Attach) -> Rates:
    rates = run_phases(system, attach)
    with attach() as [folder]:
        shutil.rmtree(folder)
    return rates


def compare_systems(system: cluster.Cluster, ours: dict[str, Attach], references: dict[str, Attach], out: str) -> None:
    """Runs all systems in turn in each round, because the speed of the machine drifts."""
    rounds = [{**{name: round_in_container(system, attach) for name, attach in ours.items()},
               **{name: round_in_folder(system, attach) for name, attach in references.items()}} for _ in range(ROUNDS)]
    for reference in references:
        for name in ours:
            for phase in PHASES:
                record(out, f'io500.{name}.{reference}.{phase}', 'MiB/s' if phase.startswith('ior') else '1/s',
                       [rates[name][phase] for rates in rounds], [rates[reference][phase] for rates in rounds],
                       '>=3' if reference == 'cephfs' else '')


def main() -> None:
    if COLD and not os.access(DROP_CACHES, os.W_OK):
        sys.exit("bench_io500.py: dropping the kernel's caches needs root. IO500_COLD=0 runs with warm caches.")
    cluster.isolate()
    pool_gib = 1 + 4 * PROCESSES * ((MIB << 20) + RECORDS * 47008 + FILES * 16384) // (1 << 30)
    with cluster.Cluster(disk=f'{pool_gib + 1}GiB') as system, contextlib.ExitStack() as stack:
        system.up()
        system.pool('tank', f'{pool_gib}GB', '--tier-ratio', '30')
        container: Place = ['tank', 'home']
        ours: dict[str, Attach] = {'dfs': lambda: contextlib.nullcontext(container), 'mount': lambda: dfuse_mounted(system)}
        references: dict[str, Attach] = {'local': lambda: local_folder(system)}
        if all(shutil.which(f'ceph-{part}') for part in ('mon', 'mgr', 'osd', 'mds', 'fuse')):
            print(f'  settings of CephFS: {CephFS.SETTINGS}')
            references['cephfs'] = functools.partial(cephfs_mounted, system, stack.enter_context(CephFS(system.dir / 'cephfs')))
        else:
            print('  CephFS is left out, because it is not installed. `scripts/deps bench` installs it.')
        compare_systems(system, ours, references, sys.argv[1])


main()
