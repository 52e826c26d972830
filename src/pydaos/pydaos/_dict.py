# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Dictionaries."""
from __future__ import annotations

import itertools
from collections.abc import ItemsView, Iterator, Mapping, MutableMapping, ValuesView
from typing import Any

from ._native import text
from ._object import DObject, list_keys

BATCH_KEYS = 512
Value = str | bytes | bytearray | memoryview | None
_NO_DEFAULT: Any = object()


def _encode(value: Value) -> bytes:
    if isinstance(value, bytes):
        return value
    if value is None:
        return b''
    return value.encode() if isinstance(value, str) else bytes(memoryview(value))


class DDict(DObject, MutableMapping[Any, Any]):
    """
    A MutableMapping with strings or bytes as keys and values. Keys are read as strings, and values as bytes.
    bput(), bget(), update(), items() and values() have many requests in flight, so they are much faster than single accesses.

    It differs from dict where programs for public DAOS rely on it: storing None or an empty value removes the key, get() without a
    default raises KeyError, and `del` and pop() accept a missing key.
    """
    value_size = 4096  # read at once; a longer value takes a second request

    def _lookup(self, key: str | bytes) -> bytes | None:
        value: bytes | None = self.bget({key: None})[key]
        return value

    def get(self, key: str | bytes, default: Any = _NO_DEFAULT) -> Any:  # type: ignore[override]
        """The value of a key. If there is none, returns `default`, or raises KeyError if no default is given."""
        value = self._lookup(key)
        if value is None and default is _NO_DEFAULT:
            raise KeyError(key)
        return default if value is None else value

    def __getitem__(self, key: str | bytes) -> Any:
        return self.get(key)

    def put(self, key: str | bytes, val: Value) -> None:
        self.bput({key: val})

    def __setitem__(self, key: str | bytes, val: Value) -> None:
        self.put(key, val)

    def __delitem__(self, key: str | bytes) -> None:
        self.put(key, None)

    def pop(self, key: str | bytes, default: Any = None) -> Any:  # type: ignore[override]
        """Removes a key and returns its value, or returns `default`. Two processes that pop one key may both get the value."""
        value = self._lookup(key)
        if value is None:
            return default
        del self[key]
        return value

    def setdefault(self, key: str | bytes, default: Value = None) -> Any:  # type: ignore[override]
        value = self._lookup(key)
        if value is None and _encode(default):
            value = self[key] = _encode(default)
        return value

    def update(self, other: Any = (), /, **more: Any) -> None:  # type: ignore[override]
        self.bput(dict(other.items() if isinstance(other, DDict) else other, **more))

    def clear(self) -> None:
        for keys in self._key_batches():
            self.bput(dict.fromkeys(keys))

    def bget(self, d: dict[Any, Any], value_size: int | None = None) -> dict[Any, Any]:
        """Sets the values of `d` to those of its keys here, and to None where there is no such key. Returns `d`."""
        if d:
            handle = self.oh
            d.update(zip(list(d), handle.driver.dict_get(handle, self.name, list(map(text, d)), value_size or self.value_size)))
        return d

    def bput(self, d: Mapping[Any, Value] | None) -> None:
        """Stores all of `d`. Keys whose value is None or empty are removed."""
        if d:
            handle = self.oh
            handle.driver.dict_put(handle, self.name, list(map(text, d)), list(map(_encode, d.values())))

    def _key_batches(self) -> Iterator[list[str]]:
        keys = iter(self)
        while batch := list(itertools.islice(keys, BATCH_KEYS)):
            yield batch

    def _pairs(self) -> Iterator[tuple[str, bytes]]:
        """Leaves out keys that another process removes meanwhile."""
        for keys in self._key_batches():
            yield from ((key, value) for key, value in self.bget(dict.fromkeys(keys)).items() if value is not None)

    def items(self) -> ItemsView[Any, Any]:
        return _Items(self)

    def values(self) -> ValuesView[Any]:
        return _Values(self)

    def dump(self) -> dict[str, bytes]:
        """All keys and values."""
        return dict(self._pairs())

    def __iter__(self) -> Iterator[str]:
        return list_keys(self.oh)

    def __len__(self) -> int:
        return sum(1 for _ in self)

    def __bool__(self) -> bool:
        return next(iter(self), None) is not None

    def __contains__(self, key: object) -> bool:
        return isinstance(key, (str, bytes)) and self._lookup(key) is not None

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, Mapping):
            return NotImplemented
        return self.dump() == {k: v.encode() if isinstance(v, str) else v for k, v in other.items()}

    __hash__ = None  # type: ignore[assignment]


class _Items(ItemsView[Any, Any]):
    _mapping: DDict

    def __iter__(self) -> Iterator[tuple[Any, Any]]:
        return self._mapping._pairs()


class _Values(ValuesView[Any]):
    _mapping: DDict

    def __iter__(self) -> Iterator[Any]:
        return (value for _, value in self._mapping._pairs())
