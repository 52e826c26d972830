# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Containers of type PYTHON, which give names to dictionaries and arrays."""
from __future__ import annotations

import builtins
import copy
import datetime
import importlib
import operator
import warnings
import weakref
from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING, Any

from ._array import DArray, NeedsNumpy, as_cells, as_numpy
from ._client import Pool, cluster_driver
from ._dict import DDict, Value
from ._driver import Handle, Moment
from ._native import INVAL, NONEXIST, PyDError, text
from ._object import DObject, Entry, Kind, list_keys, undone_on_error

if TYPE_CHECKING:
    from ._ndarray import DNdArray

ENTRY_BYTES = 1024  # a longer entry takes a second request
When = str | datetime.datetime  # a snapshot or a time


def _numpy_arrays() -> Any:
    """The module _ndarray. It is imported late, because the rest of the package works without NumPy."""
    return importlib.import_module('._ndarray', __package__)


class DObjNotFound(Exception):
    """The container has nothing of that name."""

    def __init__(self, name: str) -> None:
        self.name = name
        super().__init__(f"Failed to open '{name}'")

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), (self.name,)


class DCont:
    """
    A container of type PYTHON, given by the labels or UUIDs of pool and container, or by a path that is linked to it. It maps
    names to dictionaries and arrays. With `create`, a missing container is created; that is the default in an embedded system.
    It can be pickled, used after fork(), and used in a `with` statement, which closes it.
    """
    _past: Moment | None = None  # of a result of at()

    def __init__(self, pool: str | None = None, cont: str | None = None, path: str | None = None, create: bool | None = None) -> None:
        if path is None and (pool is None or cont is None):
            raise PyDError('either a pool and a container or a path is required', INVAL)
        if path is not None and create:
            raise PyDError('create needs a pool and a container, not a path', INVAL)
        self.pool, self.cont, self._path = pool, cont, path
        self._pool = Pool.named(pool or '')
        self._is_closed = False
        self._children: weakref.WeakValueDictionary[int, DObject] = weakref.WeakValueDictionary()
        self._handle: Handle | None = self._open(self._pool.folder is not None if create is None else create)

    def _open(self, create: bool) -> Handle:
        if self._path is not None:
            handle = cluster_driver().cont_open_path(self._path)
        else:
            handle = self._pool.driver().cont_open(self._pool.name, self.cont or '', create)
        return handle if self._past is None else handle.driver.past_open(handle, self._past.epoch)

    @property
    def handle(self) -> Handle:
        """The handle of this process. A forked child and an unpickled copy open their own."""
        handle = self._handle
        if self._is_closed:
            raise ValueError(f'{self!r} is closed')
        if handle is None or not handle.driver.is_live():
            handle = self._handle = self._open(create=False)
        return handle

    def adopt(self, child: DObject) -> None:
        """Notes a dictionary or array that close() has to close."""
        self._children[id(child)] = child

    def close(self) -> None:
        """Closes the container with its dictionaries and arrays. Otherwise that happens when nothing refers to any of them."""
        self._is_closed = True
        for child in list(self._children.values()):
            child.close()
        self._handle = None

    def __enter__(self) -> DCont:
        return self

    def __exit__(self, *exception: Any) -> None:
        self.close()

    def __getstate__(self) -> builtins.dict[str, Any]:
        return {**self.__dict__, '_handle': None, '_children': None}

    def __setstate__(self, state: builtins.dict[str, Any]) -> None:
        self.__dict__.update(state, _children=weakref.WeakValueDictionary())

    def _names(self) -> Handle:
        handle = self.handle
        return handle.driver.cont_names(handle)

    def _stored_entry(self, name: str) -> bytes | None:
        names = self._names()
        return names.driver.dict_get(names, repr(self), [text(name)], ENTRY_BYTES)[0]

    def _entry(self, name: str) -> Entry:
        stored = self._stored_entry(name)
        if stored is None:
            raise DObjNotFound(name)
        return Entry.unpack(name, stored)

    def get(self, name: str) -> DDict | DArray | DNdArray:
        """The dictionary or array of this name. Raises DObjNotFound."""
        entry = self._entry(name)
        if entry.kind == Kind.NDARRAY:
            found: DNdArray = _numpy_arrays().DNdArray(name, self, entry)
            return found
        return DDict(name, self, entry) if entry.kind == Kind.DICT else DArray(name, self, entry)

    def __getitem__(self, name: str) -> DDict | DArray | DNdArray:
        return self.get(name)

    def __contains__(self, name: str) -> bool:
        return self._stored_entry(name) is not None

    def __iter__(self) -> Iterator[str]:
        return list_keys(self._names())

    def __len__(self) -> int:
        return sum(1 for _ in self)

    def __bool__(self) -> bool:
        return True

    def __delitem__(self, name: str) -> None:
        """Removes a dictionary or array with all its contents."""
        entry, handle = self._entry(name), self.handle
        handle.driver.unmake(handle, name, entry.pack())

    def _make(self, name: str, cid: str, kind: Kind, typecode: str = '\0', description: bytes = b'') -> Entry:
        handle = self.handle
        return Entry.unpack(name, handle.driver.make(handle, name, cid, Entry(0, 0, kind, typecode, description).pack()))

    def dict(self, name: str, v: Mapping[Any, Value] | None = None, cid: str = '0') -> DDict:
        """A new dictionary with the contents of `v`. `cid` is its object class, such as 'OC_RP_2GX'."""
        new = DDict(name, self, self._make(name, cid, Kind.DICT))
        with undone_on_error(lambda: self.__delitem__(name)):
            new.bput(v)
        return new

    def array(self, name: str, v: Any = None, cid: str = '0', typecode: str | None = None) -> DArray | DNdArray:
        """
        A new array of the numbers in `v`. `typecode` is their type, as a letter of Python's module array. By default, a NumPy array
        or an array.array keeps its type, other integers get 'q', and all else gets 'd'. If `v` has several dimensions, or a type
        that the module array lacks, the result is that of ndarray().
        """
        if isinstance(v, Iterator):
            v = list(v)  # it may be read twice
        try:
            typecode, cells = as_cells([] if v is None else v, typecode)
        except NeedsNumpy:
            return self.ndarray(name, v, cid, dtype=typecode)
        new = DArray(name, self, self._make(name, cid, Kind.ARRAY, typecode))
        with undone_on_error(lambda: self.__delitem__(name)):
            new.extend(cells)
        return new

    def ndarray(self, name: str, v: Any = None, cid: str = '0', shape: Any = None, dtype: Any = None) -> DNdArray:
        """A new array for NumPy. It has the values `v`, or it has `shape` and is full of zeros, which take no space."""
        arrays = _numpy_arrays()
        if (v is None) == (shape is None):
            raise TypeError('pass either values or a shape')
        if v is None:
            shape = tuple(map(operator.index, shape if hasattr(shape, '__iter__') else [shape]))
            sample = arrays.np.zeros(0, dtype)  # a type such as '3f4' adds axes
            shape, dtype = shape + sample.shape[1:], sample.dtype
        else:
            v = as_numpy(v, dtype)
            shape, dtype = v.shape, v.dtype
        new: DNdArray = arrays.DNdArray(name, self, self._make(name, cid, Kind.NDARRAY, 'B', arrays.describe(dtype, shape)))
        with undone_on_error(lambda: self.__delitem__(name)):
            if v is None:
                new.resize(shape[0])
            else:
                new.extend(v)
        return new

    def _present_handle(self) -> Handle:
        if self._past is not None:
            raise ValueError(f'this is {self!r} as it was at {self._past.name}. Use the container itself')
        return self.handle

    def keep_history(self, period: datetime.timedelta) -> None:
        """Sets for how long the state of every second is kept. A shorter period discards the older states."""
        if period.days < 0 or period.microseconds != 0:
            raise ValueError('the period must be whole seconds, and not negative')
        handle = self._present_handle()
        handle.driver.keep_history(handle, int(period.total_seconds()))

    def mark(self) -> str:
        """Returns a name for the present state. It waits for the next second of the history, or takes a snapshot without one."""
        handle = self._present_handle()
        return handle.driver.moment(handle, None).name

    def _moment(self, when: When, exact: bool) -> Moment:
        if isinstance(when, datetime.datetime):
            when = when.astimezone(datetime.timezone.utc).isoformat(timespec='seconds')
        if not isinstance(when, str):
            raise TypeError(f'a snapshot or a time must be a string or a datetime, not {type(when).__name__}')
        handle = self._present_handle()
        moment = handle.driver.moment(handle, when)
        if moment.warning and exact:
            raise PyDError(moment.warning, NONEXIST)
        if moment.warning:
            warnings.warn(moment.warning, stacklevel=3)
        return moment

    def _view(self, moment: Moment) -> DCont:
        view, handle = copy.copy(self), self.handle
        view._past, view._handle = moment, handle.driver.past_open(handle, moment.epoch)
        return view

    def at(self, when: When) -> DCont:
        """The container as it was in a snapshot, or at a time such as '14:02' or '10 minutes ago'. It can only be read."""
        return self._view(self._moment(when, exact=False))

    def undo(self, name: str, to: When, key: str | bytes | None = None) -> str | None:
        """
        Restores a dictionary or an array, also a deleted one, or one key of a dictionary. Returns the `to` of the state before,
        or None if nothing had changed. Raises DObjNotFound if the name did not exist then.
        """
        moment = self._moment(to, exact=True)
        with self._view(moment) as past:
            entry = past._entry(name)
        then, now = entry.pack(), self._stored_entry(name)
        steps: list[tuple[bytes | None, bytes | None]] = [(then, None), (None, text(name))]
        if key is not None:
            if entry.kind != Kind.DICT or now != then:
                raise PyDError(f"'{name}' is not a dictionary, or was deleted since then. Restore it without a key", INVAL)
            steps = [(then, text(key))]
        elif now is not None and now != then:
            steps.append((Entry.unpack(name, now).pack(), None))  # frees the later object that had the name
        return self.handle.driver.undo(self.handle, name, moment.epoch, steps)

    def rollback(self, to: When) -> None:
        """Returns the whole container to a past state, atomically. No other DCont or process may have it open."""
        moment = self._moment(to, exact=True)
        for child in list(self._children.values()):
            child.close()
        self.handle.driver.rollback(self.handle, moment.epoch)

    def __str__(self) -> str:
        return f'{self.pool}/{self.cont}'

    def __repr__(self) -> str:
        return self._path or f'daos://{self.pool}/{self.cont}'
