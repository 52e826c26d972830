#!/usr/bin/env python3
# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Erasure code: large writes and reads of EC_2P1 beside those of RP_2 on the same disk, and encoding beside ISA-L alone. Both sides in
turn in each round; medians of five rounds. docs/plan/erasure-coding.md"""
import json
import os
import subprocess
import sys
import typing

os.environ.setdefault('ROUNDS', '5')
from measure import ROUNDS, record  # noqa: E402
import cluster  # noqa: E402

MIB = int(os.environ.get('EC_BENCH_MIB', '160'))
CLASSES = ('EC_2P1G1', 'RP_2G1')


def output(name: str, *args: object, **options: typing.Any) -> typing.Any:
    command = [str(c) for c in (cluster.build / 'bench' / name, *args)]
    return json.loads(subprocess.run(command, check=True, stdout=subprocess.PIPE, timeout=600, **options).stdout)


def encoding(out: str) -> None:
    for data, parity in ((2, 1), (8, 2)):
        rounds = [output('ec_bench', data, parity) for _ in range(ROUNDS)]
        for what, goal in (('encode', '>= 0.8'), ('summed', '')):
            record(out, f'ec.{what}.{data}P{parity}', 'MiB/s', [r[what] for r in rounds], [r['isal'] for r in rounds], goal)


def transfers(out: str) -> None:
    print(f'  settings: three engines on one disk, {MIB} updates of 1 MiB, each durable when it is answered; reference: RP_2')
    with cluster.BareCluster(engines=3, targets=1, disk='6GiB') as system:
        system.up()
        system.pool('tank', '15GB', '--properties=rd_fac:1')
        system.run('daos', 'container', 'create', 'tank', 'bench', check=True)
        for in_flight in (1, 4):
            rounds: dict[str, list[typing.Any]] = {kind: [] for kind in CLASSES}
            for n in range(ROUNDS):
                for kind in CLASSES if n % 2 == 0 else reversed(CLASSES):
                    rounds[kind].append(output('obj_bench', 'tank', 'bench', kind, 1 << 20, in_flight, MIB, env=system.env))
            for what, goal in (('update', '>= 1.15'), ('fetch', '')):
                ours, reference = ([r[what] for r in rounds[kind]] for kind in CLASSES)
                record(out, f'ec.{what}1m.x{in_flight}', 'MiB/s', ours, reference, goal)


cluster.isolate()
encoding(sys.argv[1])
transfers(sys.argv[1])
