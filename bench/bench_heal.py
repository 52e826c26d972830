#!/usr/bin/env python3
# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Restoring copies: how fast beside what the disk and the network carry, what users notice of it, and what memory it takes.
docs/reference/performance.md"""
import json
import os
import pathlib
import subprocess
import sys
import threading
import time
import typing

os.environ.setdefault('ROUNDS', '3')
from measure import ROUNDS, record  # noqa: E402
import cluster  # noqa: E402

ENGINES = 4
VALUE_MIB = 1
VALUES = int(os.environ.get('HEAL_BENCH_MIB', '1500'))
USE_SECONDS, USE_RATE = 5, 200
SMALL_OBJECTS = int(os.environ.get('HEAL_BENCH_OBJECTS', '100000'))
SMALL_BYTES, LIGHT_RATE = 4096, 30


def output(*command: object, **options: typing.Any) -> typing.Any:
    return json.loads(subprocess.run([str(c) for c in command], check=True, stdout=subprocess.PIPE, timeout=600, **options).stdout)


def program(name: str) -> pathlib.Path:
    return cluster.build / 'bench' / name


class System:
    """A pool with two copies of everything, on several engines of this machine."""

    def __init__(self, objects: int, value_bytes: int) -> None:
        self.cluster = cluster.BareCluster(engines=ENGINES, targets=1, disk='3GiB')
        self.cluster.up()
        self.cluster.pool('tank', '9GB', '--properties=rd_fac:1')
        self.cluster.run('daos', 'container', 'create', 'tank', 'bench', check=True)
        subprocess.run([program('heal_bench'), 'fill', 'tank', 'bench', str(objects), str(value_bytes)], env=self.cluster.env, check=True, timeout=600)
        os.sync()  # or the disk is busy with that for a while

    def __enter__(self) -> 'System':
        return self

    def __exit__(self, *what: object) -> None:
        self.cluster.close()

    def use(self, seconds: int = USE_SECONDS) -> dict[str, float]:
        return output(program('heal_bench'), 'use', 'tank', 'bench', seconds, USE_RATE, env=self.cluster.env)

    def exclude(self, rank: int) -> None:
        self.cluster.dmg('pool', 'exclude', 'tank', f'--ranks={rank}', check=True)

    def rebuild(self) -> dict[str, typing.Any]:
        return self.cluster.dmg('-j', 'pool', 'query', 'tank', check=True).json['response']['rebuild']

    def wait(self) -> float:
        """MiB that were copied in a second."""
        cluster.wait_until('copying begins', lambda: self.rebuild()['state'] == 'busy', 60)
        begun = time.monotonic()
        cluster.wait_until('copies are restored', lambda: self.rebuild()['state'] == 'done', 300)
        return self.rebuild()['bytes'] / (1 << 20) / (time.monotonic() - begun)

    def restart(self) -> None:
        """Or engines would give back during the rebuild what filling them took."""
        self.cluster.dmg('system', 'stop', check=True)
        self.cluster.dmg('system', 'start', check=True)
        cluster.wait_until('all ranks serve', lambda: self.query().get('state') == 'Ready', 120)

    def query(self) -> dict[str, typing.Any]:
        return self.cluster.dmg('-j', 'pool', 'query', 'tank').json['response'] or {}

    def heap_bytes(self) -> int:
        """Of the ranks in service."""
        tier = self.query()['tier_stats'][0]
        return tier['total'] - tier['free']

    def memory(self) -> int:
        """Bytes that the engines use, but for files they map."""
        total = 0
        for i in range(ENGINES):
            for line in pathlib.Path(f'/proc/{self.cluster.engine_pid(i)}/status').read_text().splitlines():
                if line.startswith('RssAnon'):
                    total += int(line.split()[1]) * 1024
        return total


def disk_mib(folder: pathlib.Path) -> float:
    """What as many programs as there are sources read, while as many write, each 1 MiB at a time."""
    def start(kind: str, i: int) -> 'subprocess.Popen[bytes]':
        command = [program('raw_bench'), kind, folder / f'{kind}{i}', 1 << 20, 4, 1000]
        return subprocess.Popen([str(c) for c in command], stdout=subprocess.PIPE)
    running = [start(kind, i) for i in range(ENGINES - 1) for kind in ('read', 'write')]
    return min(sum(json.loads(p.communicate()[0])['rate'] for p in running[kind::2]) for kind in range(2))


def speed(out: str) -> None:
    ours, bare = [], []
    for _ in range(ROUNDS):
        with System(VALUES, VALUE_MIB << 20) as system:
            disk_mib(system.cluster.dir)  # makes the files
            bare.append(min(disk_mib(system.cluster.dir), output(program('rpc_bench'), 'local')['get1m']))
            system.exclude(ENGINES - 1)
            ours.append(system.wait())
            print(f'  {ours[-1]:.0f} MiB/s, bare {bare[-1]:.0f}', flush=True)
    record(out, 'heal.speed', 'MiB/s', ours, bare, '>= 0.6')


def users(out: str) -> None:
    beside, alone = [], []
    for _ in range(ROUNDS):
        with System(VALUES * 8 // 5, VALUE_MIB << 20) as system:
            system.use(2)
            alone.append(system.use()['p99'])
            system.exclude(ENGINES - 1)
            cluster.wait_until('copying begins', lambda: system.rebuild()['state'] == 'busy', 60)
            beside.append(system.use()['p99'])
            assert system.rebuild()['state'] != 'done', 'it ended too soon to tell: set HEAL_BENCH_MIB higher'
    record(out, 'heal.users_p99', 'us', beside, alone, '<= 2')


def small_objects_rate(with_traffic: bool) -> float:
    """Objects that are rebuilt in a second. The time includes finding them."""
    with System(SMALL_OBJECTS, SMALL_BYTES) as system:
        if with_traffic:
            user = system.cluster.start('user', program('heal_bench'), 'use', 'tank', 'bench', 3600, LIGHT_RATE)
        system.exclude(ENGINES - 1)
        begun = time.monotonic()
        cluster.wait_until('copies are restored', lambda: system.rebuild()['state'] == 'done', 3000)
        seconds = time.monotonic() - begun
        assert not with_traffic or user.poll() is None, system.cluster.console('user')
        objects = system.rebuild()['objects']
        assert objects > SMALL_OBJECTS // ENGINES, f'only {objects} objects were rebuilt'
        return objects / seconds


def small(out: str) -> None:
    beside, alone = [], []
    for _ in range(ROUNDS):
        alone.append(small_objects_rate(with_traffic=False))
        beside.append(small_objects_rate(with_traffic=True))
        print(f'  {alone[-1]:.0f} objects/s alone, {beside[-1]:.0f} beside {LIGHT_RATE} operations/s', flush=True)
    record(out, 'heal.small_objects_light_traffic', '1/s', beside, alone, '>= 0.7')


class Peak(threading.Thread):
    """The most memory that a system has used while this ran."""

    def __init__(self, system: System) -> None:
        super().__init__()
        self.system, self.top, self.over = system, 0, threading.Event()

    def run(self) -> None:
        while not self.over.wait(0.02):
            self.top = max(self.top, self.system.memory())

    def end(self) -> int:
        self.over.set()
        self.join()
        return self.top


def memory(out: str) -> None:
    """What all engines have at most meanwhile, less what they had before and what the new copies take in their heaps."""
    used = []
    for objects in (60000, 240000):  # with fewer the logs' buffers do not reach their limit
        with System(objects, 64) as system:
            system.restart()
            stays, before = system.heap_bytes() * (ENGINES - 1) / ENGINES, system.memory()
            peak = Peak(system)
            peak.start()
            system.exclude(ENGINES - 1)
            system.wait()
            copies = system.heap_bytes() - stays
            used.append((peak.end() - before - copies) / (1 << 20))
            print(f'  {objects} objects: {before >> 20} MiB before, {copies / (1 << 20):.0f} for copies, {used[-1]:.0f} beside them', flush=True)
    record(out, 'heal.memory_4x_objects', 'MiB', [used[1]], [used[0]], '<= 1.2')


def main() -> None:
    only = [name for name in os.environ.get('HEAL_BENCH', '').split(',') if name]
    cluster.isolate()
    for name, part in (('speed', speed), ('users', users), ('small', small), ('memory', memory)):
        if not only or name in only:
            print(name, flush=True)
            part(sys.argv[1])


main()
