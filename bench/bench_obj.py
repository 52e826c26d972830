#!/usr/bin/env python3
# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Objects: what an update costs beside the request and the flushes it consists of, what copies cost, and what other replicated stores do
on the same disk. Both sides in turn in each round; medians of five rounds. docs/reference/performance.md"""
import contextlib
import json
import os
import subprocess
import sys
import typing

os.environ.setdefault('ROUNDS', '5')
from measure import ROUNDS, record  # noqa: E402
import cluster  # noqa: E402
from builds import BuildSystem, selected_builds  # noqa: E402
from others import Ceph, Redis  # noqa: E402

KINDS = ((1, 'S1'), (2, 'RP_2G1'), (3, 'RP_3G1'))
SIZES = {'64': 64, '4k': 4096}
# Blocks of log that an update writes, and blocks that it keeps. A value of 4 KiB is one; what says whose it is takes another.
LEAST = {'least': (1, 0), 'least4k': (2, 0), 'kept4k': (2, 1)}
NUMBER = int(os.environ.get('OBJ_BENCH_NUMBER', '3000'))
Figures = dict[str, list[float]]


def output(command: list[object], **options: typing.Any) -> typing.Any:
    return json.loads(subprocess.run([str(c) for c in command], check=True, stdout=subprocess.PIPE, timeout=600, **options).stdout)


def note(figures: Figures, name: str, value: float) -> None:
    figures.setdefault(name, []).append(value)


class Ours:
    def __init__(self, system: BuildSystem) -> None:
        self.system, self.label = system, system.label

    def rates(self, kind: str, size: int, in_flight: int = 1, number: int = NUMBER, fetches: int = 0) -> typing.Any:
        return output([self.system.build / 'bench/obj_bench', 'tank', 'bench', kind, size, in_flight, number, fetches],
                      env=self.system.env)


def flush_us(system: cluster.BareCluster, writers: int) -> float:
    """Of so many programs that write 4 KiB and flush, each in turn, all at the same time."""
    commands = [[str(cluster.build / 'bench/raw_bench'), 'write', str(system.dir / f'raw{i}'), '4096', '1', str(NUMBER), '1'] for i in range(writers)]
    running = [subprocess.Popen(c, stdout=subprocess.PIPE) for c in commands]
    return sum(1e6 / json.loads(p.communicate()[0])['rate'] for p in running) / writers


def least_us(system: cluster.BareCluster, copies: int, blocks: int, kept: int) -> float:
    """Of a client, a leader and members that only pass the word, write blocks of 4 KiB and flush; the better of two ways to wait."""
    files = [system.dir / f'raw{i}' for i in range(copies)]
    return 1e6 / max(float(output([cluster.build / 'bench/least_bench', waiting, blocks * 4096, kept * 4096, NUMBER, *files])['update'])
                     for waiting in ('poll', 'sleep'))


def rpc_us() -> float:
    """Both ends on this machine, as the client and its engines are."""
    return output([cluster.build / 'bench/rpc_bench', 'local', 'rtt'])['rtt']


def in_turn(builds: list[Ours], round_nr: int) -> list[Ours]:
    """The builds take turns to go first, because a run can leave background work behind."""
    return builds[::-1] if round_nr % 2 else builds


def measure_round(builds: list[Ours], figures: Figures) -> None:
    """What is compared runs close together."""
    request, host = rpc_us(), min(builds, key=lambda ours: ours.label).system
    for copies, kind in KINDS:
        for ours in builds:
            note(figures, f'{ours.label}update64.{kind}', 1e6 / ours.rates(kind, 64)['update'])
        note(figures, f'bare{copies}', request + flush_us(host, copies))
        for ours in builds:
            note(figures, f'{ours.label}update4k.{kind}', 1e6 / ours.rates(kind, 4096)['update'])
        for ours in builds if copies == 2 else ():
            note(figures, f'{ours.label}pair', 1e6 / ours.rates('pair', 64)['update'])
        for name, blocks in LEAST.items() if copies > 1 else ():
            note(figures, f'{name}{copies}', least_us(host, copies, *blocks))
    for label, size in SIZES.items():
        for ours in builds:
            for (_, kind), rate in zip(KINDS, ours.rates('turns', size, fetches=NUMBER * 20)):
                note(figures, f'{ours.label}fetch{label}.{kind}', rate)


def record_costs(out: str, build: str, figures: Figures) -> None:
    for label in SIZES:
        update, fetch = f'{build}update{label}', f'{build}fetch{label}'
        for copies, kind in KINDS:
            goal = '<= 1.3' if copies > 1 or label == '4k' else '<= 1.15'
            record(out, f'obj.{update}.{kind[:4].rstrip("G")}', 'us', figures[f'{update}.{kind}'], figures[f'bare{copies}'], goal)
            if copies > 1:
                record(out, f'obj.{fetch}.{kind[:4]}', '1/s', figures[f'{fetch}.{kind}'], figures[f'{fetch}.S1'], '>= 0.9')
    record(out, f'obj.{build}transaction', 'us', figures[f'{build}pair'], figures[f'{build}update64.RP_2G1'], '<= 1.8')


def costs(out: str, builds: list[Ours]) -> None:
    figures: Figures = {}
    print('  settings: one value in flight, each durable when it is answered; '
          'bare: an RPC plus programs that write 4 KiB and flush at once')
    flush_us(builds[0].system, 3)  # makes the files, which would slow down the first round's writers
    for n in range(ROUNDS):
        measure_round(in_turn(builds, n), figures)
    for ours in builds:
        record_costs(out, ours.label, figures)
    for copies in (2, 3):
        for name in LEAST:
            record(out, f'obj.{name}.RP_{copies}', 'us', figures[f'{name}{copies}'], figures[f'bare{copies}'])


def against_redis(out: str, builds: list[Ours]) -> None:
    print(f'  settings of Redis: {Redis.SETTINGS}')
    figures: Figures = {}
    for n in range(ROUNDS):
        for in_flight in (1, 16):
            with Redis(builds[0].system.dir / 'redis') as redis:
                rate = output([cluster.build / 'bench/redis_bench', redis.port, 64, in_flight, NUMBER * in_flight // 4])['update']
            note(figures, f'redis{in_flight}', rate)
            for ours in in_turn(builds, n):
                note(figures, f'{ours.label}ours{in_flight}', ours.rates('RP_2G1', 64, in_flight, NUMBER * in_flight)['update'])
    for ours in builds:
        for in_flight, goal in ((1, '>= 2'), (16, '>= 1')):
            record(out, f'obj.{ours.label}redis.{in_flight}', '1/s', figures[f'{ours.label}ours{in_flight}'],
                   figures[f'redis{in_flight}'], goal)


def against_ceph(out: str, builds: list[Ours]) -> None:
    print(f'  settings of Ceph: {Ceph.SETTINGS}')
    figures: Figures = {}
    with Ceph(builds[0].system.dir / 'ceph') as ceph:
        for n in range(ROUNDS):
            note(figures, 'ceph.write', ceph.rados_bench('write', 5, '-b', '4096', '--no-cleanup'))
            note(figures, 'ceph.read', ceph.rados_bench('rand', 5))
            reads_each = figures['ceph.read'][-1] / figures['ceph.write'][-1]  # both sides read a value equally often
            for ours in in_turn(builds, n):
                rates = ours.rates('RP_2GX', 4096, 16, NUMBER * 10, int(NUMBER * 10 * reads_each))
                note(figures, f'{ours.label}ours.write', rates['update'])
                note(figures, f'{ours.label}ours.read', rates['fetch'])
    for ours in builds:
        for kind, goal in (('write', '>= 8'), ('read', '>= 6')):
            record(out, f'obj.{ours.label}ceph.{kind}', '1/s', figures[f'{ours.label}ours.{kind}'], figures[f'ceph.{kind}'], goal)


def main() -> None:
    out = sys.argv[1]
    only = [name for name in os.environ.get('OBJ_BENCH', '').split(',') if name]
    cluster.isolate()
    with contextlib.ExitStack() as stack:
        systems = [stack.enter_context(BuildSystem(label, build, engines=3, targets=1, disk='4GiB'))
                   for label, build in selected_builds('bench/obj_bench').items()]
        for system in systems:
            system.up()
            system.pool('tank', '10GB')
            system.run('daos', 'container', 'create', 'tank', 'bench', check=True)
        for name, part in (('costs', costs), ('redis', against_redis), ('ceph', against_ceph)):
            if not only or name in only:
                print(name, flush=True)
                part(out, [Ours(system) for system in systems])


main()
