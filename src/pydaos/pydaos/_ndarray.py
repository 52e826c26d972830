# SPDX-License-Identifier: BSD-2-Clause-Patent
"""NumPy arrays of any number of dimensions. The bytes are stored in C order, and they go to and from NumPy's own memory."""
from __future__ import annotations

import ast
import importlib
import math
import operator
from collections.abc import Iterator
from typing import Any, NamedTuple

from ._array import as_numpy
from ._native import INVAL, PyDError
from ._object import Container, DObject, Entry

np: Any = importlib.import_module('numpy')
RANGES_PER_CALL = 4096
ITERATION_BYTES = 4 << 20


def describe(dtype: Any, shape: tuple[int, ...]) -> bytes:
    """What is stored with the name of an array: its type as in NumPy's .npy files, and the shape of one row."""
    if dtype.hasobject or dtype.itemsize == 0:
        raise TypeError(f'an array cannot hold the type {dtype}. Convert it to numbers, times or strings of a fixed length')
    if not shape or shape[0] < 0 or min(shape[1:], default=1) <= 0:
        raise ValueError(f'an array cannot have the shape {shape}. It needs a dimension, and only the first may have the length 0')
    if math.prod(shape) * dtype.itemsize >= 2 ** 63:
        raise ValueError(f'an array of the shape {shape} would exceed 2**63 bytes')
    return repr({'descr': np.lib.format.dtype_to_descr(dtype), 'row_shape': shape[1:]}).encode()


def _bytes_of(values: Any) -> memoryview:
    """The memory of a contiguous array."""
    return memoryview(values.reshape(-1).view(np.uint8))


class _Selection(NamedTuple):
    """What an index selects."""
    positions: list[Any]    # for each axis, the positions in ascending order: a range, or an array for the first axis
    view: tuple[Any, ...]   # turns the block of these positions into the result: it drops, adds and reverses axes
    row_order: Any          # None, or for each row of the result its number in the block


def _expand_ellipsis(index: Any, ndim: int) -> list[Any]:
    parts = list(index) if isinstance(index, tuple) else [index]
    ellipses = [i for i, part in enumerate(parts) if part is Ellipsis]
    axes = sum(part is not None and part is not Ellipsis for part in parts)
    if len(ellipses) > 1 or axes > ndim:
        raise IndexError(f'too many indices or ellipses for an array with {ndim} dimensions')
    at = ellipses[0] if ellipses else len(parts)
    parts[at:at + 1] = [slice(None)] * (ndim - axes)
    return parts


def _rows_of(part: Any, length: int) -> Any:
    """The row numbers of a list of indices or of a mask."""
    rows = np.asarray(part)
    if rows.dtype == bool and rows.shape == (length,):
        return np.flatnonzero(rows)
    if rows.ndim != 1 or (rows.size and rows.dtype.kind not in 'iu'):
        raise IndexError(f'an index must be an integer, a slice, a list of integers, or a mask of {length} booleans')
    if rows.size and not -length <= int(rows.min()) <= int(rows.max()) < length:
        raise IndexError(f'an index is out of range for axis 0 with size {length}')
    return rows.astype(np.int64) % max(length, 1)


def _select(index: Any, shape: tuple[int, ...]) -> _Selection:
    positions: list[Any] = []
    view: list[Any] = []
    row_order = None
    for part in _expand_ellipsis(index, len(shape)):
        if part is None:
            view.append(None)
            continue
        axis, length = len(positions), shape[len(positions)]
        if isinstance(part, slice):
            wanted = range(*part.indices(length))
            positions.append(wanted if wanted.step > 0 else wanted[::-1])
            view.append(slice(None, None, 1 if wanted.step > 0 else -1))
        elif np.ndim(part) == 0 and not isinstance(part, (bool, np.bool_)):
            position = operator.index(part)
            if not -length <= position < length:
                raise IndexError(f'index {position} is out of range for axis {axis} with size {length}')
            positions.append(range(position % length, position % length + 1))
            view.append(0)
        elif view:
            raise IndexError('only the first index may be a list or a mask. Read a slice, and index that with NumPy')
        else:
            rows, row_order = np.unique(_rows_of(part, length), return_inverse=True)
            positions.append(rows)
            view.append(slice(None))
    return _Selection(positions, tuple(view), row_order)


def _byte_ranges(positions: list[Any], shape: tuple[int, ...], itemsize: int) -> Iterator[tuple[bytes, slice]]:
    """Batches of the stored ranges that hold a selection, each with the place of its bytes in the selected block."""
    strides = [math.prod(shape[axis + 1:]) * itemsize for axis in range(len(shape))]
    outer, start, run_bytes = list(positions), 0, itemsize
    # The last axes form one run of bytes, as far as they are selected without gaps.
    while outer and run_bytes == strides[len(outer) - 1] and isinstance(outer[-1], range) and (outer[-1].step == 1 or len(outer[-1]) == 1):
        inner = outer.pop()
        start += inner.start * run_bytes
        run_bytes *= len(inner)
    run_nr = math.prod(map(len, outer))
    for first in range(0, run_nr, RANGES_PER_CALL):
        numbers = np.arange(first, min(first + RANGES_PER_CALL, run_nr))
        ranges = np.tile(np.array([start, run_bytes], np.int64), (len(numbers), 1))
        for axis in reversed(range(len(outer))):
            numbers, steps = np.divmod(numbers, len(outer[axis]))
            selected = outer[axis].start + steps * outer[axis].step if isinstance(outer[axis], range) else outer[axis][steps]
            ranges[:, 0] += selected * strides[axis]
        yield ranges.tobytes(), slice(first * run_bytes, (first + len(ranges)) * run_bytes)


class DNdArray(DObject):
    """
    An array that is indexed like a NumPy array, and whose parts come as NumPy arrays. Only the selected elements are transferred,
    so processes can write different parts at the same time. The first axis can grow. Elements that were never written are 0.
    """

    def __init__(self, name: str, cont: Container, entry: Entry) -> None:
        super().__init__(name, cont, entry)
        try:
            description = ast.literal_eval(entry.description.decode())
            self.dtype = np.lib.format.descr_to_dtype(description['descr'])
            self._row_shape = tuple(map(operator.index, description['row_shape']))
            describe(self.dtype, (0, *self._row_shape))  # refuses types that hold pointers
        except (ValueError, TypeError, KeyError, SyntaxError, IndexError) as e:
            raise PyDError(f"the description of the array '{name}' is damaged ({e})", INVAL) from None
        self._row_bytes: int = math.prod(self._row_shape) * self.dtype.itemsize
        self.ndim = 1 + len(self._row_shape)

    def __len__(self) -> int:
        handle = self.oh
        return handle.driver.array_size(handle, self.name) // self._row_bytes

    @property
    def shape(self) -> tuple[int, ...]:
        return (len(self), *self._row_shape)

    @property
    def size(self) -> int:
        return math.prod(self.shape)

    @property
    def nbytes(self) -> int:
        return len(self) * self._row_bytes

    def __getitem__(self, index: Any) -> Any:
        shape, handle = self.shape, self.oh
        selection = _select(index, shape)
        block = np.zeros(tuple(map(len, selection.positions)), self.dtype)
        if block.size:
            memory = _bytes_of(block)
            for ranges, place in _byte_ranges(selection.positions, shape, self.dtype.itemsize):
                handle.driver.array_read(handle, self.name, ranges, memory[place])
        result = block[selection.view]
        return result if selection.row_order is None else result[selection.row_order]

    def __setitem__(self, index: Any, values: Any) -> None:
        shape = self.shape
        selection = _select(index, shape)
        block_shape = tuple(map(len, selection.positions))
        values = as_numpy(values, self.dtype)
        result_shape = np.broadcast_to(False, block_shape)[selection.view + (Ellipsis,)].shape
        is_reversed = any(isinstance(part, slice) and part.step == -1 for part in selection.view)
        if values.shape == result_shape and values.flags.c_contiguous and not is_reversed and selection.row_order is None:
            block = values
        else:
            block = np.zeros(block_shape, self.dtype)
            block[selection.view + (Ellipsis,)][Ellipsis if selection.row_order is None else selection.row_order] = values
        if block.size:
            memory, handle = _bytes_of(block), self.oh
            for ranges, place in _byte_ranges(selection.positions, shape, self.dtype.itemsize):
                handle.driver.array_write(handle, self.name, ranges, memory[place])

    def extend(self, rows: Any) -> None:
        """Adds rows at the end. Several processes can do that at once."""
        rows = as_numpy(rows, self.dtype)
        if rows.ndim == 0 or (len(rows) > 0 and rows.shape[1:] != self._row_shape):
            raise ValueError(f"cannot add an array of the shape {rows.shape} to '{self.name}', whose rows have the shape {self._row_shape}")
        if len(rows) > 0:
            handle = self.oh
            handle.driver.array_append(handle, self.name, self._row_bytes, len(rows), _bytes_of(np.ascontiguousarray(rows)))

    def append(self, row: Any) -> None:
        self.extend(as_numpy(row, self.dtype)[None])

    def resize(self, rows: int) -> None:
        """Sets the length of the first axis. New rows are zeros."""
        describe(self.dtype, (operator.index(rows), *self._row_shape))
        handle = self.oh
        handle.driver.array_resize(handle, self.name, self._row_bytes, operator.index(rows))

    def __iter__(self) -> Iterator[Any]:
        step = max(ITERATION_BYTES // self._row_bytes, 1)
        for first in range(0, len(self), step):
            yield from self[first:first + step]

    def __eq__(self, other: object) -> Any:
        return self[:] == other

    def __ne__(self, other: object) -> Any:
        return self[:] != other

    __hash__ = None  # type: ignore[assignment]

    def __array__(self, dtype: Any = None, copy: bool | None = None) -> Any:
        return np.asarray(self[:], dtype)
