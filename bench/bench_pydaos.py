#!/usr/bin/env python3
# SPDX-License-Identifier: BSD-2-Clause-Patent
"""A dictionary of 100,000 entries: stored in bulk by pydaos, and by a program in C with as many requests on their way. docs/reference/performance.md"""
import os
import subprocess
import sys

from measure import compare
import cluster

NUMBER = 100_000
IN_FLIGHT = 64
PROGRAM = f'''
import pydaos, time
names = pydaos.DCont('tank', 'bench').dict('d%d' % time.time_ns())
values = {{f'key{{i}}': f'key{{i}}' for i in range({NUMBER})}}
begin = time.monotonic()
names.bput(values)
print({NUMBER} / (time.monotonic() - begin))
'''


def rate(system: cluster.BareCluster, *command: object) -> dict[str, float]:
    env = {**system.env, 'PYTHONPATH': str(cluster.build / 'python')}
    run = subprocess.run([str(c) for c in command], check=True, stdout=subprocess.PIPE, timeout=600, text=True, env=env)
    return {'bput': float(run.stdout)}


def main() -> None:
    cluster.isolate()
    with cluster.BareCluster(engines=1, targets=2, disk='4GiB') as system:
        system.up()
        system.pool('tank', '3GB', '--tier-ratio=50,50')  # small values are metadata
        system.run('daos', 'container', 'create', 'tank', 'bench', '--type', 'PYTHON', check=True)
        python = os.environ.get('PYTHON', '/usr/bin/python3')  # the one that the package is built for
        compare(sys.argv[1], 'pydaos', lambda name: '1/s', lambda n: rate(system, python, '-c', PROGRAM),
                lambda n: rate(system, cluster.build / 'bench/kvput_bench', 'tank', 'bench', NUMBER, IN_FLIGHT), {'bput': '>= 0.5'})


main()
