# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Tells whether code runs as the clean-up for an exception.

pandas, gzip and fsspec.open() close a file also when an exception has ended its writing, and do not tell it so. A program that
catches an exception and then closes its file means what it does. sys.exc_info() is the same in both cases. The difference is in
the code that handles the exception: the first raises it again."""
from __future__ import annotations

import contextlib
import dis
import functools
import inspect
import sys
from types import FrameType

_RAISES = {'RERAISE', 'RAISE_VARARGS'}
_AWAITS = {'SEND', 'YIELD_FROM', 'YIELD_VALUE'}
_ENDS_HANDLING = {'POP_EXCEPT', 'RETURN_VALUE', 'RETURN_CONST'}


def handled_exception() -> BaseException | None:
    return sys.exc_info()[1]


def exception_given_to_fsspec() -> type[BaseException] | None:
    """Is a block of fsspec.open() ending with an exception? An ExitStack can pass it one that is no longer being handled."""
    core = sys.modules.get('fsspec.core')
    frame: FrameType | None = sys._getframe()
    while core is not None and frame is not None:
        if frame.f_code is core.OpenFile.__exit__.__code__:
            _, rest, _, values = inspect.getargvalues(frame)
            return values[rest][0] if rest and values[rest] else None
        frame = frame.f_back
    return None


def is_freeing_exception() -> bool:
    """Is a finalizer running because an `except` or `with` block has ended, and only its exception had kept the object alive?"""
    frame: FrameType | None = sys._getframe()
    while frame is not None and not _frees_exception(frame):
        frame = frame.f_back
    return frame is not None


def _frees_exception(frame: FrameType) -> bool:
    """These instructions call nothing but finalizers. `except ... as e` ends with `e = None; del e`."""
    current = dis.opname[frame.f_code.co_code[frame.f_lasti]]
    if not current.startswith('STORE_'):
        return current == 'POP_EXCEPT'
    code = [instruction for instruction in dis.get_instructions(frame.f_code) if instruction.opname != 'EXTENDED_ARG']
    now = sum(instruction.offset < frame.f_lasti for instruction in code)
    around = [instruction.opname for instruction in code[max(now - 2, 0):now + 2]]
    return around == ['POP_EXCEPT', 'LOAD_CONST', current, current.replace('STORE_', 'DELETE_')]


def is_unwinding(exception: BaseException) -> bool:
    """Is the handled `exception` leaving a `with` block, or will its `finally` or `except` block raise on every path?"""
    try:
        return exception.__traceback__ is None or _always_raises(exception.__traceback__.tb_frame)
    except (LookupError, ValueError):  # A handler in an extension module has no bytecode. In doubt, the old file must stay.
        return True


@functools.cache
def understands_bytecode() -> bool:
    """Bytecode changes with each version of Python. Is is_unwinding() right about one handler of each kind?"""
    answers: list[bool] = []

    def ask() -> None:
        exception = handled_exception()
        answers.append(exception is not None and is_unwinding(exception))

    with contextlib.suppress(Exception):
        try:
            raise ArithmeticError
        except ArithmeticError:
            ask()
        try:
            with contextlib.ExitStack() as stack:
                stack.callback(ask)
                raise ArithmeticError
        except ArithmeticError:
            ask()
            raise
        finally:
            ask()
    return answers == [False, True, True, True]


def _always_raises(handler: FrameType) -> bool:
    code = list(dis.get_instructions(handler.f_code))
    index_at = {instruction.offset: i for i, instruction in enumerate(code)}
    now = max(i for offset, i in index_at.items() if offset <= handler.f_lasti)
    if code[now].opname in _AWAITS:  # `async with` awaits what WITH_EXCEPT_START has returned
        call = max((i for i in range(now) if code[i].opname == 'GET_AWAITABLE'), default=now + 1) - 1
    else:
        call = now
    if code[call].opname == 'WITH_EXCEPT_START':
        return True
    todo, seen = [now], set()
    while todo:
        i = todo.pop()
        if i in seen or (i < len(code) and code[i].opname in _RAISES):
            continue
        if i == len(code) or code[i].opname in _ENDS_HANDLING:
            return False
        seen.add(i)
        name = code[i].opname
        if code[i].opcode in dis.hasjrel + dis.hasjabs and not name.startswith('SETUP_'):
            todo.append(index_at[code[i].argval])
        if not name.startswith('JUMP') or '_IF_' in name:
            todo.append(i + 1)
    return True
