# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Decides whether the history of one S3 key is linearizable: can its operations be put into an order that respects real time, and
in which a single copy of the key gives the same results? The search is that of Wing and Gong, with Lowe's memory of visited states.

The state of a key is a tuple of versions, the newest first. A version is a pair of a value and a tag. Each write has a value of its
own, a positive number. A delete marker has a negative one. A bucket without versions keeps at most one version."""
import dataclasses, math

UNKNOWN = 'unknown'  # the result of a change that got no answer: it may take effect at any later time, or never
ABSENT, REFUSED, DONE = 'absent', 'refused', 'done'
STATE_NR_MAX = 1_000_000


@dataclasses.dataclass
class Operation:
    kind: str
    argument: object = None
    condition: object = None  # None, ABSENT, or the value that must be current
    result: object = UNKNOWN
    begin: float = 0
    end: float = math.inf
    client: str = ''


def current(state):
    return state[0] if state and state[0][0] > 0 else None


def change(state, op, has_versions):
    """A put or a delete."""
    now = current(state)
    if op.condition not in (None, ABSENT) and now is None:
        return state, ABSENT
    if op.condition is not None and op.condition != (now[0] if now else ABSENT):
        return state, REFUSED
    if has_versions:
        return ((op.argument, None), *state), DONE
    return (((op.argument, None),) if op.kind == 'put' else ()), DONE


def apply(state, op, has_versions):
    """Returns the next state and the result of @op."""
    now = current(state)
    if op.kind in ('put', 'delete'):
        return change(state, op, has_versions)
    if op.kind == 'delete version':
        return tuple(version for version in state if version[0] != op.argument), DONE
    if op.kind == 'get version':
        return state, op.argument if any(version[0] == op.argument for version in state) else ABSENT
    if op.kind == 'list versions':  # a listing does not tell markers apart
        return state, tuple(max(version[0], 0) for version in state)
    if now is None:
        return state, ABSENT
    if op.kind == 'tag':
        return ((now[0], op.argument), *state[1:]), DONE
    return state, {'get': now[0], 'list': now[0], 'get tag': now[1]}[op.kind]


def is_in_order(state, ids):
    """A listing sorts versions by their IDs, so a new version must have a lower ID than the one before it."""
    return len(state) < 2 or state[0][0] not in ids or state[1][0] not in ids or ids[state[0][0]] < ids[state[1][0]]


def is_linearizable(history, has_versions, ids=None):
    """@ids maps values to version IDs. Without them, the search must try every order of concurrent versions."""
    ops = sorted(history, key=lambda op: op.begin)
    answered = sum(1 << i for i, op in enumerate(ops) if op.result != UNKNOWN)
    stack, visited = [(0, ())], set()
    while stack:
        placed, state = stack.pop()
        assert len(visited) < STATE_NR_MAX, f'this history has too many possible orders:\n{describe(history)}'
        if placed & answered == answered:
            return True
        first_end = math.inf  # an operation that began after another had ended cannot come before it
        for i, op in enumerate(ops):
            if op.begin > first_end:
                break
            if placed >> i & 1:
                continue
            first_end = min(first_end, op.end)
            after, result = apply(state, op, has_versions)
            if len(after) > len(state) and not is_in_order(after, ids or {}):
                continue
            if (op.result == result or op.result == UNKNOWN) and (placed | 1 << i, after) not in visited:
                visited.add((placed | 1 << i, after))
                stack.append((placed | 1 << i, after))
    return False


def describe(history):
    zero = min(op.begin for op in history)
    return '\n'.join(f'{op.begin - zero:9.4f} {op.end - zero:9.4f} {op.client:9} {op.kind} {op.argument} if {op.condition}: {op.result}'
                     for op in sorted(history, key=lambda op: op.begin))
