#!/usr/bin/env python3
# SPDX-License-Identifier: BSD-2-Clause-Patent
"""sim/sim_mix.py SECONDS: runs new seeds of the simulation, each with options that its seed chooses. `scripts/sim build` comes first."""
import concurrent.futures
import os
import pathlib
import random
import subprocess
import sys
import time

PROGRAM = pathlib.Path(__file__).resolve().parent.parent / os.environ.get('BUILD', 'build') / 'sim/sim/daos_sim'
# Under these profiles an administrator may also exclude, drain and add ranks.
WITH_MAP = ('storm', 'storm', 'storm', 'network', 'crash', 'outage', 'memory', 'default')
OTHER_PROFILES = ('disk', 'rot', 'wear', 'ruin', 'cable', 'partial', 'members', 'full')
# These can destroy a replica of the pool service or exclude its rank. Only --disasters simulates the mirror of two hosts.
NEED_THREE_NODES = ('partial', 'ruin', 'cable')
EVENTS = 'away die blackout lose rewind hang slow oneway large full clock rot disk'.split()
OF_MOUNTS = ('turns', 'tree', 'cached', 'sessions', 'leases')
OF_OBJECTS = ('keys', 'array', 'files', 'life', 'bank', 'stripes', 'past', 'attr')


def workloads(dice: random.Random, profile: str) -> list[str]:
    """Mounts exclude ranks by themselves, which the profile `partial` would take for a fault. Their models know no full pool."""
    if profile not in ('partial', 'full') and dice.random() < 0.35:
        names = dice.sample(OF_MOUNTS, dice.choice([1, 2]))
        return ['--work', ','.join(names), '--seconds', dice.choice(['30', '60']), '--cache', '65536']
    more = ['full'] if profile == 'full' else []
    if profile in WITH_MAP and dice.random() < 0.6:
        more.append('map')
    return ['--work', ','.join(dice.sample(OF_OBJECTS, dice.choice([1, 2, 3])) + more), '--seconds', dice.choice(['60', '100', '150'])]


def disaster(dice: random.Random, data_cells: int) -> list[str]:
    """A few kinds of events on the fewest hosts meet each other far more often than in a default run."""
    if dice.random() < 0.3:
        return ['--disasters']
    rd_fac = dice.choice([1, 1, 1, 2])
    hosts = rd_fac + data_cells + dice.choice([0, 0, 1])
    events = ','.join(dice.sample(EVENTS, dice.choice([1, 2, 2, 3])))
    return f'--disasters --hosts {hosts} --nodes {hosts * dice.choice([1, 1, 2])} --rf {rd_fac} --only {events}'.split()


def options_of(seed: int) -> list[str]:
    dice = random.Random(seed)
    data_cells = dice.choice([1, 1, 1, 2])
    options = ['--seed', str(seed), *(['--ec', str(data_cells)] if data_cells > 1 else [])]
    if dice.random() < 0.35:
        return options + disaster(dice, data_cells)
    profile, rd_fac = dice.choice(WITH_MAP + OTHER_PROFILES), dice.choice([1, 1, 1, 2])
    nodes = max(rd_fac + data_cells + dice.choice([0, 0, 1, 2]), 3 if profile in NEED_THREE_NODES else 2)
    targets = 2 if profile == 'cable' else dice.choice([1, 1, 2])
    options += f'--faults {profile} --rf {rd_fac} --nodes {nodes} --targets {targets} --clients {dice.choice([3, 4])}'.split()
    if profile == 'full':  # With a small cache, filling the pool takes minutes.
        options += ['--cache', '65536']
    return options + workloads(dice, profile) + (['--seal'] if dice.random() < 0.25 else [])


def run_until(end: float) -> list[bool]:
    results: list[bool] = []
    while not results or time.monotonic() < end:
        options = options_of(random.randrange(1 << 40))
        done = subprocess.run([str(PROGRAM), '--no-shrink', *options], capture_output=True, text=True, errors='replace')
        results.append(done.returncode == 0)
        if done.returncode != 0:
            print(*options, '\n', (done.stdout + done.stderr)[-2000:], flush=True)
    return results


def main() -> int:
    if len(sys.argv) != 2 or not sys.argv[1].isdigit():
        sys.exit(__doc__)
    jobs = int(os.environ.get('JOBS', os.cpu_count() or 1))
    with concurrent.futures.ThreadPoolExecutor(jobs) as pool:
        results = [result for each in pool.map(run_until, [time.monotonic() + int(sys.argv[1])] * jobs) for result in each]
    print(f'{len(results)} seeds, {results.count(False)} failed')
    return int(not all(results))


if __name__ == '__main__':
    sys.exit(main())
