# SPDX-License-Identifier: BSD-2-Clause-Patent
"""The files that the fsspec file system opens."""
from __future__ import annotations

import contextlib
import errno
import io
import os
import stat
from collections.abc import Callable, Iterator
from typing import Any

from fsspec.spec import AbstractBufferedFile  # type: ignore[import]

from ._driver import Handle, Stat

Opener = Callable[[], tuple[Handle, Stat]]


def details_of(path: str, st: Stat) -> dict[str, Any]:
    """The attributes of a file, as fsspec's info() returns them."""
    kind = {stat.S_IFREG: 'file', stat.S_IFDIR: 'directory'}.get(stat.S_IFMT(st.mode), 'other')
    return {'name': path, 'size': st.size if kind == 'file' else 0, 'type': kind, 'mtime': st.mtime, 'mode': st.mode, 'uid': st.uid,
            'gid': st.gid, 'ino': st.ino, 'islink': stat.S_ISLNK(st.mode)}


@contextlib.contextmanager
def errors_naming(path: str) -> Iterator[None]:
    """Puts the whole URL into errors. The driver knows only the path within the container."""
    try:
        yield
    except OSError as e:
        if e.errno is not None and not str(e.filename).startswith('daos://'):
            e.filename = f'daos://{path}'
        raise


class DaosFile(AbstractBufferedFile):  # type: ignore[misc]
    """
    A file for reading ('rb'), writing ('wb', 'xb') or appending ('ab'). A written file appears whole when it is closed. If its
    `with` block raises an exception or a write fails, it does not appear, and an older file of that name stays.
    """
    DEFAULT_BLOCK_SIZE = 4 << 20
    READ_BLOCK_SIZE = 1 << 20
    _handle: Handle | None = None  # None after the file was closed, published or discarded
    _failure: OSError | None = None  # of a write; all later ones fail in the same way
    _pid = 0
    buffer: io.BytesIO  # what was written and not yet sent

    def __init__(self, fs: Any, path: str, mode: str, opener: Opener, block_size: Any = None, **options: Any) -> None:
        self._opener, self._is_exclusive, self._pid = opener, mode == 'xb', os.getpid()
        self._handle, self._stat = opener()
        if mode == 'rb':
            block_size = self.READ_BLOCK_SIZE if block_size in (None, 'default') else block_size
            options['size'] = self._stat.size
        super().__init__(fs, path, 'wb' if mode == 'xb' else mode, block_size or 'default', **options)
        self._details = details_of(path, self._stat) if mode == 'rb' else None
        if mode == 'ab':
            self.loc = self._stat.size

    def _reading_handle(self) -> Handle:
        """A forked child opens the file again. It must find the same file."""
        if self._handle is None or not self._handle.driver.is_live():
            handle, st = self._opener()
            if st.ino != self._stat.ino:
                raise OSError(errno.ESTALE, 'Another client has replaced the file')
            self._handle = handle
        return self._handle

    def _writing_handle(self) -> Handle:
        if self._failure is not None:
            raise self._failure
        if self._handle is None or not self._handle.driver.is_live():
            raise OSError(errno.EBADF, 'The file cannot be written: it was discarded, the client has stopped, or another process opened it')
        return self._handle

    def _fetch_range(self, start: int, end: int) -> bytes:
        with errors_naming(self.path):
            handle = self._reading_handle()
            return handle.driver.file_read(handle, start, min(end, self.size) - start)

    def _upload_chunk(self, final: bool = False) -> bool:
        try:
            with errors_naming(self.path), self.buffer.getbuffer() as data:
                handle = self._writing_handle()
                if len(data) > 0 and self.mode == 'ab':
                    handle.driver.file_append(handle, data)
                elif len(data) > 0:
                    handle.driver.file_write(handle, self.offset, data)
        except BaseException as e:
            self._failure = e if isinstance(e, OSError) else OSError(errno.EINTR, 'A write was interrupted', f'daos://{self.path}')
            self.discard()
            raise
        if final and self.autocommit:
            self.commit()
        return True

    def flush(self, force: bool = False) -> None:
        """Bytes that were appended are durable and visible afterwards. A new file still has no name."""
        if self.mode == 'ab' and not force and not self.closed and self.buffer.tell() > 0:
            self._upload_chunk()
            self.buffer = io.BytesIO()
        super().flush(force)

    def commit(self) -> None:
        """Gives a new file its name. close() calls this, unless an fsspec transaction is open."""
        if self._handle is None and self._failure is None:
            return  # it was published or discarded before
        try:
            with errors_naming(self.path):
                handle = self._writing_handle()
                if self.mode == 'wb':
                    handle.driver.file_publish(handle, self._is_exclusive)
        finally:
            self._handle = None

    def discard(self) -> None:
        self._handle = None

    def _abandon(self) -> None:
        self.discard()
        self.closed = True

    def close(self) -> None:
        if self.mode != 'rb' and self._pid != os.getpid():
            self._abandon()  # the buffered bytes are the parent's to write
        try:
            super().close()
        except BaseException:
            self._abandon()
            raise
        if self.mode == 'rb' and self.closed:
            self._handle = None

    def seekable(self) -> bool:
        """A text file asks only a seekable file for its position. It must know that, or it appends another byte order mark."""
        return bool(self.mode != 'wb')

    def __exit__(self, kind: Any, *rest: Any) -> None:
        if kind is not None and self.mode == 'wb':
            self._abandon()
        self.close()


class DaosTextFile(io.TextIOWrapper):
    """Passes the exception of its `with` block on to the DaosFile."""

    def __exit__(self, kind: Any, *rest: Any) -> None:  # type: ignore[override]
        if kind is not None and self.buffer.mode == 'wb':
            self.buffer.__exit__(kind, *rest)
        self.close()
