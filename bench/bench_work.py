#!/usr/bin/env python3
# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Counts the work of each fetch and update, and compares it with the stored baseline or with another build.

    bench_work.py FILE       prints the counts, and appends the instructions to FILE (make bench BENCH=work)
    bench_work.py --check    fails if a count has risen by more than 5 % (make check-all)
    bench_work.py --store    makes the counts the new baseline

docs/internals/counting-work.md describes the method, and the variables WORK_ROWS, WORK_PROPS and BEFORE."""
import dataclasses
import fnmatch
import itertools
import json
import os
import pathlib
import platform
import re
import shutil
import subprocess
import sys

from measure import record, top
import cluster
from work_report import COUNTS, Rows, print_counts, profile_text, rises
from work_system import CLIENT, PRELOAD, CountedSystem, Work

BASELINE = top / 'bench/work_baseline.json'
SIZES = {'64': 64, '4k': 4096, '1m': 1 << 20}
CLASSES = {'S1': 'S1', 'RP_2': 'RP_2G1', 'RP_3': 'RP_3G1', 'EC_2P1': 'EC_2P1G1'}
VERBS = ('update', 'fetch')
BATCH_NR = 3  # periodic tasks add work to some batches, so the lowest count is used
LINGER_S = {'update': 0.15, 'fetch': 0.0}  # commits, and the write of a value to its final place, follow the reply within this time
SETTLE_S = 1.5  # the timers that one row has started expire within this time, and do not count for the next row
CONNECT_S = 5  # an endpoint polls a new connection for the first seconds


@dataclasses.dataclass
class Case:
    """The updates and the fetches of one object."""
    object_id: int
    size: str
    kind: str
    in_flight: int

    @property
    def op_nr(self) -> int:
        """The operations in one batch."""
        if self.size == '1m':
            return 16
        return 32 if self.in_flight == 1 else 128

    def row(self, verb: str) -> str:
        return f'{verb}.{self.size}.{self.kind}.{self.in_flight}'

    def command(self, verb: str, batch: int) -> str:
        return f'{verb} {CLASSES[self.kind]} {self.object_id} {SIZES[self.size]} {self.in_flight} {batch * self.op_nr} {self.op_nr}'


CASES = [Case(nr, *choice) for nr, choice in enumerate(itertools.product(SIZES, CLASSES, (1, 16)), 1)]


def selected_rows() -> set[str]:
    names = [case.row(verb) for case in CASES for verb in VERBS]
    selected = set()
    for pattern in (os.environ.get('WORK_ROWS') or '*').split(','):
        if not (matches := fnmatch.filter(names, pattern)):
            sys.exit(f'bench_work.py: "{pattern}" in WORK_ROWS matches no row. The rows are {", ".join(names)}')
        selected.update(matches)
    return selected


def count_row(system: CountedSystem, case: Case, verb: str) -> list[Work]:
    system.execute(case.command(verb, 0), LINGER_S[verb])  # creates the object, and warms the allocators
    if verb == 'update':
        system.lockstep.run_for(CONNECT_S)  # the first write of a kind can make a target call a service
    batches = [system.count(case.command(verb, batch), LINGER_S[verb]) for batch in range(1, BATCH_NR + 1)]
    if verb == 'update':
        system.lockstep.run_for(SETTLE_S)
    return batches


def warm_up(system: CountedSystem) -> None:
    """Connects the client to all targets, so that the first row meets the same state as a later one."""
    for in_flight in (16, 1):
        system.execute(f'update RP_3G1 0 4096 {in_flight} {in_flight * 32} 32', 0)
        system.execute(f'update SX 0 64 {in_flight} {in_flight * 32} 32', 0)
    system.execute(f'update RP_3G1 0 {1 << 20} 1 0 1', 0)  # members learn the address of the client's memory
    system.lockstep.run_for(CONNECT_S)


def count_build(build: pathlib.Path, selected: set[str], properties: str) -> tuple[Rows, Rows]:
    """Returns the counts and the instructions of each function, both for one operation."""
    counts: Rows = {}
    profiles: Rows = {}
    print(f'counting {len(selected)} rows of {build} {properties}', flush=True)
    with CountedSystem(build) as system:
        system.begin(properties)
        warm_up(system)
        for case in (case for case in CASES if any(case.row(verb) in selected for verb in VERBS)):
            for verb in VERBS if case.row('fetch') in selected else ('update',):
                batches, row = count_row(system, case, verb), case.row(verb)
                if row not in selected:
                    continue
                counts[row] = {name: round(min(work.counts[name] for work in batches) / case.op_nr, 3) for name in COUNTS}
                least = min(batches, key=lambda work: work.functions.total())
                profiles[row] = {name: value / case.op_nr for name, value in least.functions.items()}
                require_plausible(row, counts[row])
                print(f'  counted {row}', flush=True)
    return counts, profiles


def require_plausible(row: str, counts: dict[str, float]) -> None:
    """A count that has lost its hook in the product must not pass as an improvement."""
    for name, value in counts.items():
        if value == 0 and (row.startswith('update') or name not in ('engines.flushes', 'engines.bytes')):
            raise RuntimeError(f'{row}: {name} is 0. Check that work_preload.c and work_system.py know the calls of this build.')


def toolchain() -> str:
    """Names all that the number of instructions depends on, apart from the sources."""
    comment = subprocess.check_output(['readelf', '-p', '.comment', cluster.bindir / 'daos_engine'], text=True)
    compilers = ' and '.join(' '.join(found) for found in re.findall(r'(GCC|clang).*?(\d+\.\d+)', comment))
    options = json.loads((cluster.build / 'meson-info/intro-buildoptions.json').read_text())
    level = next(option['value'] for option in options if option['name'] == 'optimization')
    return f'{platform.machine()}, {compilers} -O{level}, {" ".join(platform.libc_ver())}'


def baseline_load() -> Rows:
    stored = json.loads(BASELINE.read_text())
    names = set(COUNTS)
    if stored['toolchain'] != toolchain():
        print(f'Instructions are not compared: the baseline is for {stored["toolchain"]}, and this build is for {toolchain()}.')
        names -= {'client.instructions', 'engines.instructions'}
    return {row: {name: value for name, value in zip(stored['counts'], values) if name in names}
            for row, values in stored['rows'].items()}


def baseline_store(counts: Rows) -> None:
    """Keeps the rows that were not counted, unless they come from another toolchain."""
    merged = {row: values for row, values in baseline_load().items() if len(values) == len(COUNTS)} | counts
    rows = ',\n'.join(f'  "{row}": {json.dumps([merged[row][name] for name in COUNTS])}' for row in sorted(merged))
    BASELINE.write_text(f'{{"toolchain": "{toolchain()}",\n "counts": {json.dumps(COUNTS, indent=2)},\n "rows": {{\n{rows}\n}}}}\n')


def check_counts(counts: Rows, reference: Rows) -> bool:
    op_nr = {case.row(verb): case.op_nr for case in CASES for verb in VERBS}
    found = {row: rises(counts[row], reference[row], op_nr[row]) for row in counts if row in reference}
    for row in sorted(counts.keys() - found.keys()):
        print(f'skipped {row}: it has no baseline. Run `bench/bench_work.py --store`.')
    for row, problems in found.items():
        print(f'not ok {row}: {"; ".join(problems)}' if problems else f'ok {row}')
    if any(found.values()):
        print(f'See {cluster.build}/work-profile.txt. If the rise is intended, run `bench/bench_work.py --store`.')
    return not any(found.values())


def record_instructions(out: str, counts: Rows, reference: Rows) -> None:
    for row in counts:
        ours, theirs = ([sum(rows.get(row, {}).get(f'{side}.instructions', 0) for side in ('client', 'engines'))]
                        for rows in (counts, reference))
        record(out, f'work.{row}', 'instr', ours, theirs, '<=1.05')


def main() -> int:
    if len(sys.argv) != 2 or (sys.argv[1].startswith('-') and sys.argv[1] not in ('--check', '--store')):
        sys.exit(__doc__)
    action, selected, before = sys.argv[1], selected_rows(), os.environ.get('BEFORE')
    if action == '--store' and any(os.environ.get(name) for name in ('WORK_PROPS', 'BEFORE')):
        sys.exit('bench_work.py: the baseline is for this build with the default properties. Unset WORK_PROPS and BEFORE.')
    if before and not pathlib.Path(before, 'bin/daos_engine').exists():
        sys.exit(f'bench_work.py: BEFORE must name a build directory, but {before}/bin/daos_engine does not exist.')
    if shutil.which('valgrind') is None:
        print('bench_work.py: nothing is counted, because valgrind is missing. Run `apt-get install valgrind`.', file=sys.stderr)
        return int(action.startswith('--') or bool(os.environ.get('BENCH')))  # a run of all benchmarks continues
    os.environ.pop('DAOS_CHECK_INVARIANTS', None)  # The release check sets it, and users run without those instructions.
    cluster.isolate()
    subprocess.run(['ninja', '-C', cluster.build, '--quiet', CLIENT, PRELOAD], check=True)
    counts, profiles = count_build(cluster.build.resolve(), selected, os.environ.get('WORK_PROPS', ''))
    if action == '--store':
        baseline_store(counts)
    if before:
        reference, old_profiles = count_build(pathlib.Path(before).resolve(), selected, os.environ.get('BEFORE_PROPS', ''))
    else:
        reference, old_profiles = baseline_load(), {}
    (cluster.build / 'work-profile.txt').write_text(profile_text(profiles, old_profiles))
    print_counts(counts, reference, before or 'the baseline')
    if action == '--check':
        return 0 if check_counts(counts, reference) else 1
    if action != '--store':
        record_instructions(action, counts, reference)
    return 0


if __name__ == '__main__':
    sys.exit(main())
