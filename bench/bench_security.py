#!/usr/bin/env python3
# SPDX-License-Identifier: BSD-2-Clause-Patent
"""What fabric_security costs over TCP: three systems of one engine side by side, measured in turn. docs/plan/security.md"""
import contextlib
import json
import sys

from measure import ROUNDS, record
import cluster

LEVELS = ('none', 'signed', 'encrypted')
# name, bytes, in flight, updates, fetches
CASES = (('64', 64, 1, 2000, 20000), ('4k', 4096, 16, 5000, 50000), ('1m', 1 << 20, 4, 200, 1000))


class Beside(cluster.BareCluster):
    """With ports of its own."""

    def __init__(self, nr: int, level: str) -> None:
        self.nr = nr
        super().__init__(targets=1, disk='3GiB', security=level)
        self.env['DAOS_LOCAL_SHM'] = '0'

    def configure(self) -> None:
        super().configure()
        for path in self.dir.glob('*.yml'):
            path.write_text(path.read_text().replace('10001', str(10001 + self.nr)).replace('31416', str(31416 + 100 * self.nr)))


def main() -> None:
    cluster.isolate()
    figures: dict[tuple[str, str, str], list[float]] = {}
    with contextlib.ExitStack() as stack:
        systems = [stack.enter_context(Beside(nr, level)) for nr, level in enumerate(LEVELS)]
        for system in systems:
            system.up()
            system.pool('tank', '2500MB')
            system.run('daos', 'container', 'create', 'tank', 'bench', check=True)
        for _ in range(ROUNDS):
            for name, *numbers in CASES:
                for level, system in zip(LEVELS, systems):
                    out = system.run(cluster.build / 'bench/obj_bench', 'tank', 'bench', 'S1', *numbers, check=True).out
                    for kind, rate in json.loads(out).items():
                        figures.setdefault((kind, name, level), []).append(rate)
    for (kind, name, level), rates in figures.items():
        if level != 'none':
            record(sys.argv[1], f'security.{level}.{kind}{name}', '1/s', rates, figures[kind, name, 'none'])


main()
