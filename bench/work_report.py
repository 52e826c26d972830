# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Prints and compares the counts of bench_work.py."""
from collections.abc import Iterable

Rows = dict[str, dict[str, float]]  # the figures of each row, for one operation

COUNTS = ('client.instructions', 'client.syscalls', 'client.messages', 'client.wakeups',
          'engines.instructions', 'engines.syscalls', 'engines.messages', 'engines.wakeups', 'engines.flushes', 'engines.bytes')
RISE_MAX = 0.05
# A timer may expire just inside or just outside a batch. A rise by this much in a whole batch is therefore not a regression.
SLACK = {'instructions': 0, 'syscalls': 12, 'messages': 2, 'wakeups': 3, 'flushes': 1, 'bytes': 4096}
FUNCTION_NR = 40


def rises(counts: dict[str, float], reference: dict[str, float], op_nr: int) -> list[str]:
    """Describes each count that is too high. A batch has @op_nr operations."""
    return [f'{name} rose from {old} to {counts[name]}' for name, old in reference.items()
            if counts[name] > old * (1 + RISE_MAX) and round((counts[name] - old) * op_nr) > SLACK[name.partition('.')[2]]]


def change_text(new: float, old: float | None) -> str:
    if old is None:
        return '?'
    if new == old:
        return '='
    return f'{new / old - 1:+.1%}' if old else 'was 0'


def print_line(title: str, cells: Iterable[str]) -> None:
    print(f'{title:20}' + ''.join(cell.rjust(13 if name.endswith('instructions') else 10) for name, cell in zip(COUNTS, cells)))


def print_counts(counts: Rows, reference: Rows, reference_name: str) -> None:
    print(f'\nThe work of one operation, and below it the change from {reference_name}:')
    print_line('', (name.partition('.')[0] for name in COUNTS))
    print_line('', (name.partition('.')[2] for name in COUNTS))
    for row, values in counts.items():
        print_line(row, (f'{values[name]:.{0 if values[name] >= 100 else 3}f}' for name in COUNTS))
        print_line('', (change_text(values[name], reference.get(row, {}).get(name)) for name in COUNTS))


def largest_lines(functions: dict[str, float], total: float) -> list[str]:
    largest = sorted(functions, key=lambda name: -abs(functions[name]))[:FUNCTION_NR]
    return [f'{functions[name]:10.0f} {functions[name] / total:6.1%}  {name}' for name in largest if abs(functions[name]) >= 1]


def profile_text(profiles: Rows, old_profiles: Rows) -> str:
    lines = []
    for row, new in profiles.items():
        lines += [f'{row}: instructions of one operation, by function', *largest_lines(new, sum(new.values())), '']
        if old := old_profiles.get(row):
            changes = {name: new.get(name, 0) - old.get(name, 0) for name in new | old}
            lines += [f'{row}: changes from the other build', *largest_lines(changes, sum(old.values())), '']
    return '\n'.join(lines)
