# SPDX-License-Identifier: BSD-2-Clause-Patent
"""The paths that have changed in a POSIX container."""
from __future__ import annotations

import datetime
import io
import stat
import struct
import time
import warnings
from collections.abc import Generator, Iterator
from typing import NamedTuple

from ._client import Pool
from ._driver import Access, Handle
from ._native import decode

_HEAD, _RANGE = struct.Struct('=4Q3I4x'), struct.Struct('=QQ')  # struct pydaos_change, and one of its ranges
_KINDS = ('removed', 'created', 'renamed', 'modified')  # enum dfs_change_kind
_TYPES = {stat.S_IFREG: 'file', stat.S_IFDIR: 'directory', stat.S_IFLNK: 'symlink'}
_DATA, _ATTRIBUTES = 1, 2  # enum dfs_change_part
_NOW = 0
_FOLLOW_PERIOD_SECONDS = 0.9  # a little less than a second, so that no moment is skipped


class Change(NamedTuple):
    """One changed path. The fields are those of `daos -j filesystem diff`."""
    change: str
    type: str
    path: str
    old_path: str | None
    data: bool
    attributes: bool
    size: int
    ranges: list[tuple[int, int]]  # offsets and lengths


def _unpack(packed: bytes) -> Iterator[Change]:
    source = io.BytesIO(packed)
    while head := source.read(_HEAD.size):
        size, range_nr, path_bytes, old_path_bytes, kind, parts, mode = _HEAD.unpack(head)
        path, old_path = decode(source.read(path_bytes)), decode(source.read(old_path_bytes))
        ranges = [(offset, length) for offset, length in _RANGE.iter_unpack(source.read(range_nr * _RANGE.size))]
        yield Change(_KINDS[kind], _TYPES.get(stat.S_IFMT(mode), 'special'), path, old_path or None, bool(parts & _DATA),
                     bool(parts & _ATTRIBUTES), size, ranges)


def _mount(pool: str, cont: str) -> Handle:
    try:
        return Pool.named(pool).driver().fs_connect(pool, cont, Access.WRITE_IF_ALLOWED)
    except OSError as e:
        raise OSError(e.errno, f'daos://{pool}/{cont} cannot be opened as a container of type POSIX: {e.strerror}') from None


def _epoch(mount: Handle, when: str | datetime.datetime) -> int:
    if isinstance(when, datetime.datetime):
        when = when.astimezone(datetime.timezone.utc).isoformat(timespec='seconds')
    if not isinstance(when, str):
        raise TypeError(f'a snapshot or a time must be a string or a datetime, not {type(when).__name__}')
    moment = mount.driver.fs_moment(mount, when)
    if moment.warning:
        warnings.warn(moment.warning, stacklevel=3)
    return moment.epoch


def diff(pool: str, cont: str, since: str | datetime.datetime, until: str | datetime.datetime | None = None) -> list[Change]:
    """Returns the changes between two snapshots or times, in the order of their paths. By default, the later state is now."""
    mount = _mount(pool, cont)
    first, last = _epoch(mount, since), _NOW if until is None else _epoch(mount, until)
    if last != _NOW and last < first:
        raise ValueError(f"'{since}' is later than '{until}'")
    packed = mount.driver.diff_next(mount.driver.diff_open(mount, first, False), last)
    for warning in mount.driver.fs_stalled(mount) if last == _NOW else []:
        warnings.warn(warning, stacklevel=2)
    return list(_unpack(packed))


def _changes_from(cursor: Handle) -> Generator[Change, None, None]:
    while True:
        due = time.monotonic() + _FOLLOW_PERIOD_SECONDS
        yield from _unpack(cursor.driver.diff_next(cursor, _NOW))
        time.sleep(max(0.0, due - time.monotonic()))


def follow(pool: str, cont: str, since: str | datetime.datetime | None = None) -> Generator[Change, None, None]:
    """Yields changes as they happen, until the generator is closed or dropped. By default, it begins when this call returns."""
    mount = _mount(pool, cont)
    return _changes_from(mount.driver.diff_open(mount, _NOW if since is None else _epoch(mount, since), True))
