# SPDX-License-Identifier: BSD-2-Clause-Patent
"""One-dimensional arrays of the types that Python's module array has. They need no NumPy."""
from __future__ import annotations

import array
import importlib
import operator
import struct
from collections.abc import Iterable, Iterator
from typing import Any

from ._object import Container, DObject, Entry

TYPECODES = 'bBhHiIqQfd'
_RANGE = struct.Struct('=QQ')  # daos_range_t


class NeedsNumpy(TypeError):
    """The values have several dimensions, or a type that Python's module array lacks."""


def as_numpy(values: Any, dtype: Any) -> Any:
    numpy = importlib.import_module('numpy')
    if isinstance(values, numpy.ma.MaskedArray) and numpy.ma.is_masked(values):
        raise TypeError('a mask cannot be stored with its array. Store the filled() data and the mask as two arrays')
    return numpy.asarray(values, dtype)


def _cells_of_list(values: list[Any], typecode: str | None) -> array.array[Any]:
    """Integers stay integers, also those of NumPy, because a double would round large ones."""
    if typecode is not None:
        return array.array(typecode, values)
    if any(isinstance(value, (list, tuple, complex)) or getattr(value, 'ndim', 0) > 0 for value in values):
        raise NeedsNumpy('expected real numbers, got sequences or complex numbers')
    try:
        integers = [operator.index(value) for value in values]
    except TypeError:
        return array.array('d', values)
    if not integers:
        return array.array('d')
    return array.array('q' if max(integers) < 2 ** 63 else 'Q', integers)


def as_cells(values: Any, typecode: str | None) -> tuple[str, memoryview]:
    """The type code of some numbers, and their bytes. A contiguous buffer of the right type is not copied."""
    if typecode is not None and (len(typecode) != 1 or typecode not in TYPECODES):
        raise TypeError(f"typecode '{typecode}' is not one of {TYPECODES}")
    if hasattr(values, '__array__'):
        values = as_numpy(values, None)
        if values.dtype.kind == 'O':
            values = values.tolist()
    try:
        view = memoryview(values)
    except TypeError:
        view = memoryview(_cells_of_list(list(values), typecode))
    except ValueError as e:  # NumPy's times have no buffer
        raise NeedsNumpy(str(e)) from None
    kind = {'l': 'q', 'L': 'Q'}.get(view.format, view.format)
    if view.ndim != 1 or len(kind) != 1 or kind not in TYPECODES:
        raise NeedsNumpy(f'expected one dimension and a type in {TYPECODES}, got {view.ndim} dimensions and type {view.format!r}')
    if typecode is not None and typecode != kind:
        return typecode, memoryview(array.array(typecode, view.tolist()))
    return kind, view if view.c_contiguous else memoryview(view.tobytes()).cast(kind)


class DArray(DObject):
    """
    An array of numbers. Its parts are read and written like those of a list, and slices come as array.array.
    numpy.asarray() reads all of it. Cells that were never written are 0.
    """

    def __init__(self, name: str, cont: Container, entry: Entry) -> None:
        super().__init__(name, cont, entry)
        self.typecode = entry.typecode

    def __len__(self) -> int:
        handle = self.oh
        return handle.driver.array_size(handle, self.name)

    def _read(self, first: int, nr: int) -> array.array[Any]:
        cells, handle = array.array(self.typecode, [0]) * nr, self.oh
        if nr > 0:
            handle.driver.array_read(handle, self.name, _RANGE.pack(first, nr), memoryview(cells).cast('B'))
        return cells

    def _write(self, first: int, cells: memoryview) -> None:
        handle = self.oh
        handle.driver.array_write(handle, self.name, _RANGE.pack(first, len(cells)), cells)

    def _position(self, idx: Any) -> int:
        position, nr = operator.index(idx), len(self)
        if not -nr <= position < nr:
            raise IndexError(f'index {position} is out of range for an array of {nr} cells')
        return position % nr

    def __getitem__(self, idx: Any) -> Any:
        if not isinstance(idx, slice):
            return self._read(self._position(idx), 1)[0]
        wanted = range(*idx.indices(len(self)))
        if not wanted:
            return array.array(self.typecode)
        cells = self._read(min(wanted[0], wanted[-1]), abs(wanted[-1] - wanted[0]) + 1)
        return cells if wanted.step == 1 else cells[::wanted.step]

    def __setitem__(self, idx: Any, v: Any) -> None:
        if not isinstance(idx, slice):
            self._write(self._position(idx), memoryview(array.array(self.typecode, [v])))
            return
        wanted = range(*idx.indices(len(self)))
        _, cells = as_cells(v, self.typecode)
        if wanted.step != 1:
            raise ValueError('cannot assign to a slice with a step; an array from DCont.ndarray() allows that')
        if len(cells) != len(wanted):
            raise ValueError(f'cannot assign {len(cells)} values to {len(wanted)} cells; use extend() to grow the array')
        self._write(wanted.start, cells)

    def extend(self, v: Iterable[float]) -> None:
        """Adds numbers at the end. Several processes can do that at once."""
        _, cells = as_cells(v, self.typecode)
        if len(cells) > 0:
            handle = self.oh
            handle.driver.array_append(handle, self.name, 1, len(cells), cells)

    def append(self, v: float) -> None:
        self.extend([v])

    def resize(self, nr: int) -> None:
        """Cuts the array, or makes it longer by zeros."""
        if nr < 0:
            raise ValueError(f'an array cannot have {nr} cells')
        handle = self.oh
        handle.driver.array_resize(handle, self.name, 1, operator.index(nr))

    def __iter__(self) -> Iterator[float]:
        nr, step = len(self), 65536
        for first in range(0, nr, step):
            yield from self._read(first, min(step, nr - first))

    def __array__(self, dtype: Any = None, copy: bool | None = None) -> Any:
        return importlib.import_module('numpy').asarray(memoryview(self[:]), dtype=dtype)
