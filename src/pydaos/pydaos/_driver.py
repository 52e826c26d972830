# SPDX-License-Identifier: BSD-2-Clause-Patent
"""The operations of a C library, as methods that take and return plain Python values and handles.

No pointer crosses this interface, so _sharing.py can carry each call to another process.
Operations on dictionaries and arrays raise PyDError. Operations on files raise OSError."""
from __future__ import annotations

import collections
import ctypes
import enum
import errno
import itertools
import os
import time
import weakref
from collections.abc import Iterator, Sequence
from ctypes import byref, c_char_p, c_int, c_uint32, c_uint64, c_void_p
from typing import Any, NamedTuple

from ._native import (EXIST, KEY2BIG, Anchor, Cont, NativeAppend, NativeAttrs, NativeMoment, NativeNewFile, NativeStat, NativeXattr,
                      address, check, decode, text, unfilled_bytes)

ATOMIC_APPEND_BYTES = 16 << 20  # half of what a transaction can hold
APPEND_PATIENCE_SECONDS = 10
KEYS_PER_PAGE = 512
STOP_WAIT_SECONDS = 10
Buffer = bytes | memoryview


class Access(enum.IntEnum):
    """enum pydaos_access"""
    READ = 0
    WRITE = 1
    WRITE_IF_ALLOWED = 2
    CREATE = 3


class State(enum.Enum):
    RUNNING = enum.auto()
    STOPPED = enum.auto()


class Stat(NamedTuple):
    size: int
    ino: int
    mtime: float
    mode: int
    uid: int
    gid: int


class Attrs(NamedTuple):
    """What a file takes along to another container."""
    st: bytes  # a NativeStat, which has the time to the nanosecond
    xattrs: list[tuple[bytes, bytes]]


class NewFile(NamedTuple):
    """struct pydaos_new_file"""
    oclass: str = 'OC_UNKNOWN'
    chunk_size: int = 0
    mode: int = 0o666
    umask: int = 0
    is_exclusive: bool = False
    imposes_mode: bool = False


class Moment(NamedTuple):
    epoch: int
    name: str  # keeps its meaning, unlike a relative time
    warning: str  # not empty if the history has only a moment before the one that was asked for


def _atomic_pieces(data: memoryview, row_bytes: int) -> Iterator[memoryview]:
    """Each piece has whole rows, or a part of one row."""
    step = max(ATOMIC_APPEND_BYTES // row_bytes, 1) * row_bytes
    for first in range(0, len(data), step):
        rows = data[first:first + step]
        yield from (rows[at:at + ATOMIC_APPEND_BYTES] for at in range(0, len(rows), ATOMIC_APPEND_BYTES))


def _stat(st: NativeStat) -> Stat:
    return Stat(st.size, st.ino, st.mtime + st.mtime_ns / 1e9, st.mode, st.uid, st.gid)


def _native_attrs(attrs: Attrs) -> NativeAttrs:
    """It points into `attrs`, which the caller must keep."""
    xattrs = [NativeXattr(name, address(memoryview(value)), len(value)) for name, value in attrs.xattrs]
    return NativeAttrs(NativeStat.from_buffer_copy(attrs.st), (NativeXattr * len(xattrs))(*xattrs), len(xattrs))


def _check_errno(rc: int, path: str | None = None) -> None:
    if rc == errno.ESTALE:
        raise OSError(rc, 'Another client has removed, replaced or truncated the file', path)
    if rc != 0:
        raise OSError(rc, os.strerror(rc), path)


class Handle:
    """Something that is open in a driver. It is closed with its last reference, so no thread can close what another is using."""

    def __init__(self, driver: Driver, value: Any, closer: str | None, parent: Handle | None = None) -> None:
        self.driver, self.value, self.closer = driver, value, closer
        self._parent = parent  # is closed after this one
        self._is_finalized = False

    def is_usable(self) -> bool:
        """The garbage collector finalizes a cycle in any order, so another finalizer can meet a closed handle."""
        return not self._is_finalized and self.driver.is_live()

    def __del__(self) -> None:
        self._is_finalized = True
        if self.closer is not None and self.driver.is_live():
            self.driver.release(self)


class Driver:
    """A started library. It serves the process that started it, and not that process's children."""

    def __init__(self, lib: Any) -> None:
        self._lib, self._pid, self._state = lib, os.getpid(), State.RUNNING
        self._handles: weakref.WeakValueDictionary[int, Handle] = weakref.WeakValueDictionary()  # by the order of opening
        self._numbers = itertools.count()
        self._parents: dict[int, Handle | None] = {}  # by the child's id(); a parent is thus never garbage together with its child
        self._in_flight: collections.deque[None] = collections.deque()  # has an item for each running call

    def is_live(self, _getpid: Any = os.getpid, _running: State = State.RUNNING) -> bool:
        """Destructors call this while the interpreter exits and clears global names, so it uses none."""
        return self._state is _running and self._pid == _getpid()

    def stop(self) -> None:
        """Closes all handles, and stops the library. If another thread stays in a call, the library keeps running."""
        self._state = State.STOPPED
        deadline = time.monotonic() + STOP_WAIT_SECONDS
        while self._in_flight:
            if time.monotonic() > deadline:
                return
            time.sleep(0.01)
        for _, handle in sorted(self._handles.items(), reverse=True):
            getattr(self._lib, f'pydaos_{handle.closer}')(handle.value)
        self._lib.pydaos_stop()

    def release(self, handle: Handle) -> None:
        """Every write is durable when its call returns, so a failure to close loses nothing."""
        self._call(str(handle.closer), handle.value)
        self._parents.pop(id(handle), None)

    def _call(self, function: str, *args: Any) -> int:
        self._in_flight.append(None)
        try:
            if self._state is not State.RUNNING:
                return errno.ESHUTDOWN
            rc: int = getattr(self._lib, 'pydaos_' + function)(*args)
            return rc
        finally:
            self._in_flight.pop()

    def _opened(self, value: Any, closer: str, parent: Handle | None = None) -> Handle:
        handle = self._handles[next(self._numbers)] = Handle(self, value, closer, parent)
        self._parents[id(handle)] = parent
        return handle

    def _take_buffer(self, buf: c_void_p, size: c_uint64) -> bytes:
        """Copies and frees memory that the library has allocated."""
        data = ctypes.string_at(buf, size.value) if buf else b''
        self._lib.pydaos_free(1, byref(buf))
        return data

    # ---- containers of type PYTHON ----

    def cont_open(self, pool: str, name: str, create: bool) -> Handle:
        cont = Cont()
        rc = self._call('cont_open', text(pool), text(name), create, cont)
        check(f'daos://{pool}/{name} cannot be opened as a container of type PYTHON', rc)
        return self._opened(cont, 'cont_close')

    def cont_open_path(self, path: str) -> Handle:
        cont = Cont()
        check(f'{path} cannot be opened as a container of type PYTHON', self._call('cont_open_path', text(path), cont))
        return self._opened(cont, 'cont_close')

    def cont_names(self, cont: Handle) -> Handle:
        """The dictionary that has an entry for each name in the container."""
        return Handle(self, cont.value.names, None, cont)

    def make(self, cont: Handle, name: str, cid: str, entry: bytes) -> bytes:
        """Returns `entry` with the ID of the new object."""
        buf = ctypes.create_string_buffer(entry, len(entry))
        check(f"'{name}' cannot be created", self._call('make', cont.value, text(name), text(cid), buf, len(entry)))
        return buf.raw

    def unmake(self, cont: Handle, name: str, entry: bytes) -> None:
        check(f"'{name}' cannot be removed", self._call('unmake', cont.value, text(name), entry))

    def object_open(self, cont: Handle, name: str, kind: str, entry: bytes) -> Handle:
        """`kind` is 'dict' or 'array'."""
        oh = c_uint64()
        check(f"'{name}' cannot be opened", self._call(kind + '_open', cont.value, entry, byref(oh)))
        return self._opened(oh.value, kind + '_close', cont)

    # ---- past states ----

    def keep_history(self, cont: Handle, seconds: int) -> None:
        check('the length of the history cannot be set', self._call('keep_history', cont.value, seconds))

    def moment(self, cont: Handle, when: str | None) -> Moment:
        """Finds a snapshot or a time. Without `when`, it gives the present state a name."""
        found = NativeMoment()
        rc = self._call('moment', cont.value, None if when is None else text(when), found)
        check(decode(found.message), rc)
        return Moment(found.epoch, decode(found.name), decode(found.message))

    def past_open(self, cont: Handle, epoch: int) -> Handle:
        past = Cont()
        check('the past state cannot be opened', self._call('past_open', cont.value, epoch, past))
        return self._opened(past, 'past_close', cont)

    def undo(self, cont: Handle, name: str, epoch: int, steps: Sequence[tuple[bytes | None, bytes | None]]) -> str | None:
        """Each step has the entry and the key for pydaos_undo(). Returns the name of the state before the first change."""
        before = NativeMoment()
        for entry, key in steps:
            rc = self._call('undo', cont.value, epoch, entry, key, before)
            way_back = f' completely (the state before is {decode(before.name)})' if before.epoch else ''
            check(decode(before.message) or f"'{name}' cannot be restored{way_back}", rc)
        return decode(before.name) or None

    def rollback(self, cont: Handle, epoch: int) -> None:
        check('the container cannot be rolled back', self._call('rollback', cont.value, epoch))

    # ---- dictionaries ----

    def dict_put(self, handle: Handle, name: str, keys: Sequence[bytes], values: Sequence[bytes]) -> None:
        nr = len(keys)
        rc = self._call('dict_put', handle.value, nr, (c_char_p * nr)(*keys), (c_char_p * nr)(*values), (c_uint64 * nr)(*map(len, values)))
        check(f"values of '{name}' cannot be stored", rc)

    def dict_get(self, handle: Handle, name: str, keys: Sequence[bytes], value_size: int) -> list[bytes | None]:
        nr = len(keys)
        values, sizes = (c_void_p * nr)(), (c_uint64 * nr)()
        try:
            rc = self._call('dict_get', handle.value, nr, (c_char_p * nr)(*keys), value_size, values, sizes)
            check(f"values of '{name}' cannot be read", rc)
            return [ctypes.string_at(at, size) if at else None for at, size in zip(values[:], sizes[:])]
        finally:
            self._lib.pydaos_free(nr, values)

    def dict_list(self, handle: Handle, position: bytes) -> tuple[list[str], bytes | None]:
        """One page of keys, and the position of the next page, or None after the last. The first position is empty."""
        anchor = Anchor.from_buffer_copy(position) if position else Anchor()
        lens, is_end, room = (c_uint64 * KEYS_PER_PAGE)(), c_int(0), 16384
        while True:
            buf, nr = ctypes.create_string_buffer(room), c_uint32(KEYS_PER_PAGE)
            rc = self._call('dict_list', handle.value, anchor, byref(nr), lens, buf, room, byref(is_end))
            if rc != KEY2BIG:
                break
            room = max(2 * room, lens[0])
        check('keys cannot be listed', rc)
        data, ends = buf.raw, list(itertools.accumulate(lens[:nr.value], initial=0))
        return [decode(data[start:end]) for start, end in zip(ends, ends[1:])], None if is_end.value else bytes(anchor)

    # ---- arrays. `ranges` holds two 64-bit numbers for each range: its first cell, and its number of cells. ----

    def array_size(self, handle: Handle, name: str) -> int:
        cells = c_uint64()
        check(f"the length of '{name}' cannot be read", self._call('array_size', handle.value, byref(cells)))
        return cells.value

    def array_resize(self, handle: Handle, name: str, row_cells: int, rows: int) -> None:
        check(f"'{name}' cannot be resized", self._call('array_resize', handle.value, row_cells, rows * row_cells))

    def array_read(self, handle: Handle, name: str, ranges: bytes, out: memoryview) -> None:
        """The caller has filled `out` with zeros, which stay where nothing was written."""
        check(f"'{name}' cannot be read", self._call('array_read', handle.value, len(ranges) // 16, ranges, address(out), out.nbytes))

    def array_write(self, handle: Handle, name: str, ranges: bytes, data: Buffer) -> None:
        view = memoryview(data)
        rc = self._call('array_write', handle.value, len(ranges) // 16, ranges, address(view), view.nbytes)
        check(f"'{name}' cannot be written", rc)

    def array_append(self, handle: Handle, name: str, row_cells: int, rows: int, data: Buffer) -> None:
        view, append = memoryview(data).cast('B'), NativeAppend(row_cells, APPEND_PATIENCE_SECONDS)
        try:
            for piece in _atomic_pieces(view, len(view) // rows):
                self._array_grow(handle, name, append, piece)
        except BaseException:
            self._call('array_take_back', handle.value, byref(append))
            raise

    def _array_grow(self, handle: Handle, name: str, append: NativeAppend, piece: memoryview) -> None:
        rc = self._call('array_grow', handle.value, byref(append), address(piece), len(piece))
        if rc == EXIST:
            check(f"another process has changed the length of '{name}' while a long row was written; add that row again", rc)
        check(f"'{name}' cannot be written", rc)

    # ---- mounts of POSIX containers ----

    def pool_list(self, pool: str) -> list[str]:
        buf, size = c_void_p(), c_uint64()
        _check_errno(self._call('pool_list', text(pool), byref(buf), byref(size)), f'daos://{pool}')
        return decode(self._take_buffer(buf, size)).split('\0')[:-1]

    def fs_connect(self, pool: str, cont: str, access: Access) -> Handle:
        fs = c_void_p()
        _check_errno(self._call('fs_connect', text(pool), text(cont), access, byref(fs)), f'daos://{pool}/{cont}')
        return self._opened(fs, 'fs_disconnect')

    def fs_describe(self, fs: Handle) -> bytes:
        size = c_uint64()
        _check_errno(self._call('fs_describe', fs.value, None, byref(size)))
        buf = ctypes.create_string_buffer(size.value)
        _check_errno(self._call('fs_describe', fs.value, buf, byref(size)))
        return buf.raw[:size.value]

    def fs_attach(self, description: bytes, writable: bool) -> Handle:
        fs = c_void_p()
        _check_errno(self._call('fs_attach', description, len(description), writable, byref(fs)))
        return self._opened(fs, 'fs_disconnect')

    def fs_parts(self, fs: Handle, path: str) -> int:
        parts = c_uint32()
        _check_errno(self._call('fs_parts', fs.value, text(path), byref(parts)), path)
        return parts.value

    def fs_list(self, fs: Handle, path: str, part: int) -> list[tuple[str, Stat]]:
        buf, size = c_void_p(), c_uint64()
        _check_errno(self._call('fs_list', fs.value, text(path), part, byref(buf), byref(size)), path)
        data, at, entries = self._take_buffer(buf, size), 0, []
        while at < len(data):
            st = NativeStat.from_buffer_copy(data, at)
            at += ctypes.sizeof(st) + st.name_bytes
            entries.append((decode(data[at - st.name_bytes:at]), _stat(st)))
        return entries

    def fs_stat(self, fs: Handle, path: str, follow: bool) -> Stat:
        st = NativeStat()
        _check_errno(self._call('fs_stat', fs.value, text(path), follow, st), path)
        return _stat(st)

    def fs_get_attrs(self, fs: Handle, path: str) -> Attrs:
        attrs = NativeAttrs()
        _check_errno(self._call('fs_get_attrs', fs.value, text(path), attrs), path)
        try:
            return Attrs(bytes(attrs.st), [(one.name, ctypes.string_at(one.value, one.size)) for one in attrs.xattrs[:attrs.xattr_nr]])
        finally:
            self._lib.pydaos_attrs_fini(attrs)

    def fs_set_attrs(self, fs: Handle, path: str, attrs: Attrs) -> None:
        _check_errno(self._call('fs_set_attrs', fs.value, text(path), _native_attrs(attrs)), path)

    def fs_mkdir(self, fs: Handle, path: str, umask: int) -> None:
        _check_errno(self._call('fs_mkdir', fs.value, text(path), umask), path)

    def fs_rename(self, fs: Handle, path: str, new_path: str) -> None:
        _check_errno(self._call('fs_rename', fs.value, text(path), text(new_path)), path)

    def fs_remove(self, fs: Handle, path: str, recursive: bool) -> None:
        _check_errno(self._call('fs_remove', fs.value, text(path), recursive), path)

    def fs_remove_if(self, fs: Handle, path: str, ino: int, copied: Attrs) -> None:
        _check_errno(self._call('fs_remove_if', fs.value, text(path), ino, NativeStat.from_buffer_copy(copied.st)), path)

    def fs_rmdir(self, fs: Handle, path: str) -> None:
        _check_errno(self._call('fs_rmdir', fs.value, text(path)), path)

    # ---- open files ----

    def _file_opened(self, function: str, fs: Handle, path: str, *more: Any) -> tuple[Handle, Stat]:
        file, st = c_void_p(), NativeStat()
        _check_errno(self._call(function, fs.value, text(path), *more, byref(file), st), path)
        return self._opened(file, 'file_close', fs), _stat(st)

    def file_open(self, fs: Handle, path: str) -> tuple[Handle, Stat]:
        return self._file_opened('file_open', fs, path)

    def file_open_to_append(self, fs: Handle, path: str, umask: int) -> tuple[Handle, Stat]:
        return self._file_opened('file_open_to_append', fs, path, umask)

    def file_create(self, fs: Handle, path: str, how: NewFile) -> tuple[Handle, Stat]:
        return self._file_opened('file_create', fs, path, NativeNewFile(text(how.oclass), *how[1:]))

    def file_publish(self, file: Handle, attrs: Attrs | None) -> None:
        _check_errno(self._call('file_publish', file.value, None if attrs is None else _native_attrs(attrs)))

    def files_read(self, fs: Handle, paths: Sequence[str]) -> list[bytes]:
        return [self.file_read_slice(fs, path, None, None) for path in paths]

    def file_read_slice(self, fs: Handle, path: str, start: int | None, end: int | None) -> bytes:
        """If another client replaces the file meanwhile, the slice is of the old file or of the new one."""
        while True:
            file, st = self.file_open(fs, path)
            first, last, _ = slice(start, end).indices(st.size)
            try:
                return self.file_read(file, first, last - first)
            except OSError as e:
                if e.errno != errno.ESTALE or self.fs_stat(fs, path, True).ino == st.ino:
                    e.filename = path
                    raise

    def file_read(self, file: Handle, offset: int, size: int) -> bytes:
        if size <= 0:
            return b''
        data = unfilled_bytes(size)
        _check_errno(self._call('file_read', file.value, offset, data, size))
        return data

    def file_write(self, file: Handle, offset: int, data: Buffer) -> None:
        view = memoryview(data)
        _check_errno(self._call('file_write', file.value, offset, address(view), view.nbytes))

    def file_append(self, file: Handle, data: Buffer) -> None:
        view = memoryview(data)
        _check_errno(self._call('file_append', file.value, address(view), view.nbytes))

    # ---- changes of files ----

    def fs_moment(self, fs: Handle, when: str) -> Moment:
        found = NativeMoment()
        rc = self._call('fs_moment', fs.value, text(when), found)
        check(decode(found.message), rc)
        return Moment(found.epoch, decode(found.name), decode(found.message))

    def fs_stalled(self, fs: Handle) -> list[str]:
        """Returns a warning for each client whose files the present state may lack."""
        buf, size = c_void_p(), c_uint64()
        rc = self._call('fs_stalled', fs.value, byref(buf), byref(size))
        lines = self._take_buffer(buf, size)
        _check_errno(rc)
        return decode(lines).splitlines()

    def diff_open(self, fs: Handle, epoch: int, follows: bool) -> Handle:
        cursor = c_void_p()
        _check_errno(self._call('diff_open', fs.value, epoch, follows, byref(cursor)))
        return self._opened(cursor, 'diff_close', fs)

    def diff_next(self, cursor: Handle, epoch: int) -> bytes:
        """Returns a sequence of struct pydaos_change."""
        buf, size = c_void_p(), c_uint64()
        rc = self._call('diff_next', cursor.value, epoch, byref(buf), byref(size))
        changes = self._take_buffer(buf, size)
        if rc == errno.ESTALE:
            raise OSError(rc, 'The container no longer keeps one of the two states')
        if rc == errno.ENODATA:
            raise OSError(rc, 'The list would be incomplete, because data may be lost or on excluded ranks')
        _check_errno(rc)
        return changes
