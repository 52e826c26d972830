# SPDX-License-Identifier: BSD-2-Clause-Patent
"""What dictionaries and arrays share: the entry under their name, and a handle that each process opens for itself."""
from __future__ import annotations

import contextlib
import enum
import struct
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple, Protocol, TypeVar

from ._driver import Handle
from ._native import INVAL, PyDError

_ENTRY = struct.Struct('=QQII40x')  # struct pydaos_entry
Self = TypeVar('Self', bound='DObject')


class Kind(enum.IntEnum):
    """enum pydaos_type"""
    DICT = 0
    ARRAY = 1
    NDARRAY = 2


class Entry(NamedTuple):
    lo: int
    hi: int
    kind: Kind
    typecode: str
    description: bytes  # of an NDARRAY

    @classmethod
    def unpack(cls, name: str, stored: bytes) -> Entry:
        try:
            lo, hi, kind, cell = _ENTRY.unpack_from(stored)
            return cls(lo, hi, Kind(kind), chr(cell), stored[_ENTRY.size:])
        except (struct.error, ValueError, OverflowError):
            raise PyDError(f"'{name}' is damaged, or was created by a later release of pydaos", INVAL) from None

    def pack(self) -> bytes:
        return _ENTRY.pack(self.lo, self.hi, self.kind, ord(self.typecode)) + self.description


class Container(Protocol):
    @property
    def handle(self) -> Handle:
        ...

    def adopt(self, child: DObject) -> None:
        ...


@contextlib.contextmanager
def undone_on_error(undo: Callable[[], None]) -> Iterator[None]:
    """The caller sees the first error, also if `undo` fails too."""
    try:
        yield
    except BaseException:
        with contextlib.suppress(PyDError, OSError):
            undo()
        raise


def list_keys(handle: Handle) -> Iterator[str]:
    position: bytes | None = b''
    while position is not None:
        keys, position = handle.driver.dict_list(handle, position)
        yield from keys


class DObject:
    """A dictionary or an array. It keeps its container open. It can be pickled, and used after fork()."""

    def __init__(self, name: str, cont: Container, entry: Entry) -> None:
        self.name, self.cont, self._entry = name, cont, entry
        self.hi, self.lo = entry.hi, entry.lo
        self._handle: Handle | None = None

    @property
    def oh(self) -> Handle:
        """The handle of this process, which is opened when it is first needed."""
        handle = self._handle
        if handle is None or not handle.driver.is_live():
            cont = self.cont.handle
            kind = 'dict' if self._entry.kind == Kind.DICT else 'array'
            handle = self._handle = cont.driver.object_open(cont, self.name, kind, self._entry.pack())
            self.cont.adopt(self)
        return handle

    def close(self) -> None:
        """Releases the handle. The next use opens another, unless the container is closed."""
        self._handle = None

    def __enter__(self: Self) -> Self:
        return self

    def __exit__(self, *exception: Any) -> None:
        self.close()

    def __getstate__(self) -> dict[str, Any]:
        return {**self.__dict__, '_handle': None}

    def __str__(self) -> str:
        return self.name

    def __repr__(self) -> str:
        return f'[{self.hi:#x}:{self.lo:#x}]'
